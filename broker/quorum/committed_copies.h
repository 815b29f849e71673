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
 * Without a marker, one of several voters has a DEFAULT COPY in the machine's state directory. The
 * operator may not know of that file, so it yields when all voters are restored (raft/rollback.c). An only
 * voter has a SOLE COPY there, which stops nothing. `cairn doctor` reports a rollback that either shows.
 *
 * A snapshot of the whole machine takes the copies back too. So a copy has a second line, which is valid only
 * in that very file and until the machine reboots. A voter that finds none is unverified (raft/unverified.c),
 * and writes no copy until that has ended.
 *
 * OWNER: struct committed_batch. THREAD: the control loop.
 */
#ifndef BROKER_QUORUM_COMMITTED_COPIES_H
#define BROKER_QUORUM_COMMITTED_COPIES_H

#include "broker/quorum/committed_batch.h"

struct committed_copies;

struct committed_copies *committed_copies_open(struct quorum *quorum);
void committed_copies_free(struct committed_copies *copies);

/* The latest batch that a copy named at the start, and that copy's path. The offset is -1 without one. */
struct batch_mark committed_copies_latest(const struct committed_copies *copies, const char **path);
/* The same for the default copy, which the former leaves out. */
struct batch_mark committed_copies_default(const struct committed_copies *copies, const char **path);
/* Whether the default or the sole copy named a batch from this offset on at the start. It says so once. */
bool committed_copies_take_rollback(struct committed_copies *copies, int64_t end_offset);
/* Whether a copy had a valid second line at the start. */
bool committed_copies_are_current(const struct committed_copies *copies);
void committed_copies_save(struct committed_copies *copies, struct batch_mark mark);

#endif
