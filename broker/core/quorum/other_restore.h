/*
 * other_restore.h - a restored node contacts the original cluster, or the result of another restore.
 *
 * WHY. They all have one cluster id and the same node ids. A file that still names the original's voters
 * would let the node take part in that quorum's elections, and pass for the original's node with its id.
 *
 * So each request of a restored node names its restore (cluster/restored.h), and a node of another cluster
 * rejects it before Raft sees it. The sender exits if that quorum has a leader and its own has had none.
 * Otherwise it goes on, since the other may be a single node that was left out of the restore.
 *
 * OWNER: struct quorum. THREAD: the control loop.
 */
#ifndef BROKER_QUORUM_OTHER_RESTORE_H
#define BROKER_QUORUM_OTHER_RESTORE_H

#include "messages.h"

struct quorum;
struct request;

int64_t other_restore_own(const struct quorum *quorum); /* For `restored_generation` in a request. */
/* Whether the request has to be rejected with INCONSISTENT_CLUSTER_ID. That is logged. */
bool other_restore_rejects(struct quorum *quorum, const struct request *request, int64_t generation);
/* The same for a fetch. true: it has responded. */
bool other_restore_on_fetch(struct quorum *quorum, struct request *request);
void other_restore_on_response(struct quorum *quorum, const struct fetch_response *response);

#endif
