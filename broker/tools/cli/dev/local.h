/*
 * local.h - the nodes of a cluster that `cairn dev` made, as processes of this machine.
 *
 * DIR/N/ holds node N: server.properties (to be read, changed and used by hand), its data, its log and its
 * process id. A directory whose lock is held belongs to a living node.
 *
 * The file says where the data was when it was written. DIR may have been moved or copied since, and earlier
 * versions named it as seen from where they ran. So a node is told at each start where its data is now.
 */
#ifndef BROKER_CLI_LOCAL_H
#define BROKER_CLI_LOCAL_H

#include "common/buf.h"

#include <sys/types.h>

enum { LOCAL_NODES_MAX = 9, LOCAL_PATH = 1024 };

void local_path(const char *dir, int id, const char *name, char path[LOCAL_PATH]);
/* The same from the root, if DIR is there. */
void local_full_path(const char *dir, int id, const char *name, char path[LOCAL_PATH]);
void local_store_url(const char *dir, char url[LOCAL_PATH]); /* Of DIR/store, for `cairn dev --tiered`. */
bool local_is_tiered(const char *dir, int id);
bool local_is_plaintext(const char *dir, int id); /* The listener of local_address() has no TLS or SASL. */
pid_t local_pid(const char *dir, int id);         /* 0: it does not run. */
/* By its server.properties; what it says goes to its log. 0: there is no process for it; stderr says why. */
pid_t local_start(const char *dir, int id);
/* The same where all nodes are new, so that it need not listen for an existing cluster. */
pid_t local_start_first(const char *dir, int id);
/* Appends HOST:PORT, where clients reach it. false: it is no broker; stderr says why. */
bool local_address(const char *dir, int id, struct buf *out);
/* Nobody else listens where its server.properties says. false: stderr says where somebody does. */
bool local_can_listen(const char *dir, int id);
/* Appends http://HOST:PORT. false: it has none. */
bool local_console(const char *dir, int id, struct buf *out);

#endif
