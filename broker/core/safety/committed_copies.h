/*
 * committed_copies.h - a controller keeps copies of `committed-batch` outside its metadata volume.
 *
 * WHY. A volume that is rolled back takes its own `committed-batch` along. The voter would then help a
 * lagging one to form a quorum without committed topics, configs and ACLs. A copy on another volume tells it
 * how far the log has to reach: it votes for no shorter one, and an only voter does not start.
 *
 * There is one in each log directory other than the metadata's, and one beside the formation marker. A copy
 * counts only for the metadata directory that it was written for, so an empty or restored node ignores it.
 * Jobs write them. One that is late or cannot be written claims less, which is still true.
 *
 * INVARIANT. A copy names only a batch that this node has flushed, so no crash leaves it ahead of the log.
 *
 * OWNER: struct committed_batch. THREAD: the control loop.
 */
#ifndef BROKER_SAFETY_COMMITTED_COPIES_H
#define BROKER_SAFETY_COMMITTED_COPIES_H

#include "broker/core/safety/committed_batch.h"

struct quorum;

struct committed_copies *committed_copies_open(struct quorum *quorum);
void committed_copies_free(struct committed_copies *copies);

/* The latest batch that a copy named at the start, and that copy's path. The offset is -1 without one. */
struct batch_mark committed_copies_latest(const struct committed_copies *copies, const char **path);
void committed_copies_save(struct committed_copies *copies, struct batch_mark mark);

#endif
