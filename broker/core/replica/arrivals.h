/*
 * arrivals.h - replicas that an operator has moved to another log directory while the broker was stopped.
 *
 * WHY. A replica is blank outside the directory that the metadata has for it, because it may be an old copy.
 * But Kafka's operators move a partition's files to even out disks, or to retire one. So a log that is found
 * elsewhere counts as the replica if it is not older:
 *
 *   the recorded directory is there   the log has to reach the offsets in that directory's checkpoints
 *   it is not                         the log has to have ARRIVED, and to reach the end that the broker's
 *                                     other directories recorded for it at the last shutdown
 *
 * A log has arrived if its directory is new, or was shut down cleanly and has no checkpoint of it. Its log
 * start offset comes with it in any case: see storage/start_marker.c.
 *
 * THREAD: the control loop.
 */
#ifndef BROKER_REPLICA_ARRIVALS_H
#define BROKER_REPLICA_ARRIVALS_H

#include "common/err.h"
#include "common/uuid.h"

#include <stdbool.h>

struct log_dir;
struct partition;
struct replicas;

enum arrival {
    ARRIVAL_NONE,     /* The log is not known to be new in its directory. */
    ARRIVAL_FROM_DIR, /* It comes from another of the broker's log directories. */
    ARRIVAL_UNKNOWN,  /* None of them has had it. */
};

/* At startup, before the log `name` is opened. It gets the checkpoints of the directory that it comes from.
 */
enum arrival arrivals_examine(const struct replicas *replicas, struct log_dir *dir, const char *name);

/* For any thread, once the log's topic id is known: are the directory's checkpoints of another topic? */
bool arrivals_has_foreign_offsets(const struct log_dir *dir, const char *name, struct uuid topic_id);

/* Then the log does without them, and is examined again. */
enum arrival arrivals_drop_foreign_offsets(const struct replicas *replicas, struct log_dir *dir,
                                           const char *name, struct uuid topic_id);

/* Whether a log that is not in its recorded directory is the replica all the same. */
bool arrivals_accept(const struct partition *partition);

/* In the job that saves a directory at a shutdown: records the ends of the logs in all the others. */
NODISCARD enum err arrivals_save_ends(const struct replicas *replicas, const struct log_dir *dir);

#endif
