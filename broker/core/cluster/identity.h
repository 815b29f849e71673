/* identity.h - the cluster id, as the directories and the metadata state it; see identity.c. */
#ifndef BROKER_CLUSTER_IDENTITY_H
#define BROKER_CLUSTER_IDENTITY_H

#include "broker/core/cluster/dirs.h"

struct peer;
struct replicas;
struct request;

const char *node_cluster_id(const struct log_dirs *log_dirs); /* NULL: it belongs to none yet. */
/* Does a request come from another cluster? Then this is told as well. */
bool node_is_stranger(struct log_dirs *log_dirs, struct str cluster_id, const struct request *request);
void node_turned_away(struct log_dirs *log_dirs, struct peer *by); /* This node is the stranger. */
/* ERR_INVALID: the data directories are not of one cluster, or not of the one that was given. */
NODISCARD enum err node_check_dirs(const struct log_dirs *log_dirs, struct buf *why);
void node_join_cluster(struct log_dirs *log_dirs,
                       struct replicas *replicas); /* Its metadata has told the cluster's id. */

#endif
