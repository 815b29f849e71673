/* state_dir.h - where a node keeps what has to outlast a rollback of its volumes, by the XDG convention. */
#ifndef BROKER_SERVER_STATE_DIR_H
#define BROKER_SERVER_STATE_DIR_H

/* $XDG_STATE_HOME/cairn, or .local/state/cairn in the user's home. It may not exist yet. NULL: there is none.
 */
const char *state_dir_find(void);

#endif
