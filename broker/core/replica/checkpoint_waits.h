/*
 * checkpoint_waits.h - what must not happen before the offset checkpoints on disk say so.
 *
 * An event loop does not write those files. It asks for a round of offset_checkpoints.h, and goes on with
 * other work until that has ended. DeleteRecords waits before it responds, and a new replica before it takes
 * the name of a deleted one. A follower waits in two cases:
 *
 *   - Before a truncation. With a higher offset in a checkpoint, the next start would take the log for
 *     corrupt, or the records that follow for deleted, compacted or committed.
 *   - Before it tells its leader of a new log start offset, on which DeleteRecords relies.
 *
 * A mirror's leader truncates too, as does a replica that restarts from the remote store. They set the same
 * limits, and write the files themselves.
 *
 * INVARIANTS (checkpoint_waits_check). Each wait has a round in progress in its directory, or one is about to
 * begin. THREAD: the control loop. `done` runs with all data loops paused.
 */
#ifndef BROKER_REPLICA_CHECKPOINT_WAITS_H
#define BROKER_REPLICA_CHECKPOINT_WAITS_H

#include "common/list.h"
#include "common/timers.h"
#include "storage/log_dir.h"

struct partition;
struct replicas;

struct checkpoint_wait {
    struct list link; /* list_unlink() cancels it. */
    struct log_dir *dir;
    uint64_t round; /* The first one that has the offsets that it waits for. */
    void (*done)(struct checkpoint_wait *wait, enum err err);
};

struct checkpoint_waits {
    struct list list;
    struct timer timer; /* Begins the rounds, so that all waits of one iteration share them. */
    uint64_t rounds;    /* Those that have begun, in all directories. */
};

void checkpoint_waits_init(struct replicas *replicas);
void checkpoint_waits_free(struct replicas *replicas); /* Those that are left fail. */
void checkpoint_waits_check(const struct replicas *replicas);

/* Waits until the offsets of this moment are durable in `dir`. A pending wait begins again. */
void checkpoint_await(struct replicas *replicas, struct log_dir *dir, struct checkpoint_wait *wait);

/* The same for a new log start offset. It also waits until the log's own directory shows it durably. */
void checkpoint_await_start(struct partition *partition, struct checkpoint_wait *wait);

static inline bool checkpoint_is_awaited(const struct checkpoint_wait *wait)
{
    return wait->link.next != NULL;
}

/* For offset_checkpoints.c. A round that has not written all files ends with `round` 0, and is repeated. */
bool checkpoint_waits_are_due(const struct replicas *replicas, const struct log_dir *dir, uint64_t round);
void checkpoint_waits_end(struct replicas *replicas, const struct log_dir *dir, uint64_t round, enum err err);

/* ---- followers: the control loop changes this, with the owner paused ---- */

struct follower_checkpoint {
    struct checkpoint_wait truncation, start;
    bool has_limits;
    bool are_limits_saved;
    int64_t limit;          /* No checkpoint gets a higher offset until the truncation. */
    int64_t recovery_limit; /* For the recovery point and the high watermark, which say what is synced. */
    bool has_new_start;     /* Of a leader too. The next round waits for the changes of the log's files. */
    bool is_saving_start;
    int64_t saved_start; /* The log start offset before that began. */
};

/*
 * May the log be truncated to `offset`, with its recovery point coming down to `recovery_point`? false:
 * replicas->on_flushed() is called when the checkpoints allow it.
 */
bool follower_may_truncate(struct partition *partition, int64_t offset, int64_t recovery_point);
/* Is no offset in the checkpoints higher than this? */
bool follower_is_limited_to(const struct partition *partition, int64_t offset);

void checkpoint_set_limits(struct partition *partition, int64_t offset, int64_t recovery_point);
void checkpoint_drop_limits(struct partition *partition); /* After the truncation, or if none will come. */
int64_t checkpoint_limit_value(const struct partition *partition, enum checkpoint which, int64_t value);

void follower_save_start(struct partition *partition, int64_t old_start);
int64_t follower_saved_start(const struct partition *partition); /* For any thread that may use the log. */

#endif
