/* locks.h - one process for each log directory. */
#ifndef BROKER_SHELL_LOCKS_H
#define BROKER_SHELL_LOCKS_H

#include "common/config.h"

/* Creates and locks log.dirs and metadata.log.dir. The locks last until the process exits. */
enum err lock_dirs(struct config *config, struct buf *why);
/* The same for one directory. false: `why` says why not. A failed disk is left for its first write to find.
 */
bool lock_dir(const char *dir, struct buf *why);

#endif
