/*
 * backlog.h - replicas are created and deleted off the event loop.
 *
 * WHY. One metadata batch can create or delete thousands of replicas. Each takes a dozen system calls, and on
 * a busy disk any of them can block. The batch is applied to the image at once. The file system work waits
 * here and is done by a background job, a few dozen replicas at a time, while the loop serves heartbeats,
 * votes and clients. Only the first replicas of an internal topic are created at once: see
 * replicas_apply_update().
 *
 * A replica that waits for its creation has no struct partition. A client's request waits for it
 * (api/new_partitions.h). To other nodes the broker looks as if it had not applied that record yet: they get
 * NOT_LEADER_OR_FOLLOWER, and nothing is reported offline. The replica starts in the state that the image has
 * by then, if that still assigns it here.
 *
 * A deleted replica loses its struct partition at once. Closing its files and renaming its directory wait.
 *
 * The job handles only the plain case. After an error, or if the name is taken, home.c repeats the step on
 * the loop and reports what it finds.
 *
 * INVARIANTS (backlog_check). There is one job at a time, and the queue is served in order, so a directory is
 * renamed before another replica takes its name. Nothing waits before the replicas have their first metadata.
 *
 * OWNER: struct replicas, by value. THREAD: the one that applies metadata; the job uses only its own entries.
 */
#ifndef BROKER_REPLICA_BACKLOG_H
#define BROKER_REPLICA_BACKLOG_H

#include "broker/core/replica/partition.h"
#include "common/timers.h"

struct slice { /* The work of one event loop iteration. All zero: it has not begun. */
    int32_t count;
    int64_t start_ns;
};

/* Counts one more step, such as creating a replica. false: the slice is full, and the step has to wait. */
bool slice_take(struct slice *slice, const struct replicas *replicas);

struct backlog {
    struct list queue;       /* struct backlog_entry, oldest first; without those of the job. */
    struct map creations;    /* struct partition_key -> its entry, in the queue or in the job. */
    struct backlog_job *job; /* NULL: none is in progress. */
    struct slice slice;
    struct timer timer; /* In the next iteration: ends the slice, and starts the job if there is work. */
    int32_t slice_max;  /* Steps in any slice or job, however little time they take. Tests lower it. */
    struct checkpoint_wait checkpoint; /* For the first creation in the queue. */
    bool stopping;                     /* The broker is shutting down, so no job is started. */
};

void backlog_init(struct replicas *replicas);
void backlog_free(struct replicas *replicas);

/* May the caller create or delete one replica at once? After the start only urgent ones may, a slice of them.
 */
bool backlog_admit(struct replicas *replicas, bool is_urgent);
/* Otherwise it calls one of these. A creation that waits already keeps its place. */
void backlog_add_creation(struct replicas *replicas, struct uuid topic_id, int32_t index, uint32_t rank);
/* `name` is TOPIC-N. Takes `log`, which may be NULL. */
void backlog_add_deletion(struct replicas *replicas, struct log_dir *dir, const char *name, struct plog *log);

/* Before a shutdown, since the next start would keep their directories as strays. Waits for the disk. */
void backlog_finish_deletions(struct replicas *replicas);
/* Is the job creating logs? Nothing syncs them, so the shutdown cannot count as clean. */
bool backlog_is_creating(const struct replicas *replicas);
/* Is any work left that metadata records below `offset` have caused? */
bool backlog_has_work_below(const struct replicas *replicas, int64_t offset);
int64_t backlog_oldest_ms(const struct replicas *replicas); /* When its oldest work came; INT64_MIN: none. */
bool backlog_has_creation(const struct replicas *replicas, struct uuid topic_id, int32_t index);
void backlog_check(const struct replicas *replicas);

#endif
