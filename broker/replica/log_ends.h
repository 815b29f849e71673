/*
 * log_ends.h - whether a log still has all that this broker wrote to it before it crashed.
 *
 * WHY. After a crash of all replicas, the best log leads (controller/recovery.c). If only the processes
 * crashed, it lacks nothing. After a power failure, or a rollback to a snapshot that has the last stamp, it
 * may lack acknowledged records, and nothing on the volume shows that. So each log's end is also kept in
 * memory that outlives the process, but not the machine's boot (struct kept_memory).
 *
 * A log is VERIFIED if it is known to have all that its broker has answered for:
 *
 *   opened --after a controlled shutdown, or it reaches the kept end--> verified
 *   opened --otherwise--> unverified --it leads, or is in the ISR of a leader--> verified
 *
 * Each log directory has a table, with an entry for each log. A table counts only if it has seen the
 * directory's stamp, since the volume may have been used on another machine in between.
 *
 * INVARIANTS. The entry of a verified log is updated before a record is acknowledged. That of an unverified
 * log has an end that no log reaches.
 *
 * THREAD: the control loop; a partition's owner calls log_ends_update().
 */
#ifndef BROKER_REPLICA_LOG_ENDS_H
#define BROKER_REPLICA_LOG_ENDS_H

#include "common/vec.h"

#include <stdbool.h>
#include <stdint.h>

struct log_dir;
struct partition;
struct replicas;

typedef VEC(struct log_ends *) log_ends_list;

struct partition_end {
    struct log_end *entry; /* NULL: the machine keeps no memory, or has no room. */
    int64_t lost_end;      /* The end that an unverified log is known to have had; 0: it is not known. */
    bool is_verified;
};

void log_ends_on_open(struct partition *partition);  /* It has a new `log`. */
void log_ends_on_state(struct partition *partition); /* It has a new `state`. */
void log_ends_update(struct partition *partition);   /* The end of its log may have changed. */
void log_ends_forget(struct partition *partition);   /* Its log leaves the log directory. */
void log_ends_on_move(struct partition *partition);  /* It has another `dir`, after log_ends_forget(). */

/* Before this stamp is written. */
void log_ends_on_stamp(struct replicas *replicas, const struct log_dir *dir, int64_t stamp);
/* Whether a controlled shutdown would make the next process take an unverified log for a verified one. */
bool log_ends_forbid_clean_mark(const struct partition *partition);
/* The directory is marked as shut down cleanly, so its table is not needed any more. */
void log_ends_discard(struct replicas *replicas, const struct log_dir *dir);
void log_ends_free(struct replicas *replicas);

#endif
