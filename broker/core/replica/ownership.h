/*
 * ownership.h - which event loop owns a partition, and what the control loop does for the others.
 *
 * The owner appends, reads, flushes, advances the high watermark and does the regular work (visits.h). The
 * control loop does the rest (roles, compaction, truncation, ISR changes) with the owner paused. What an
 * owner cannot do itself it reports, and the control loop sees to it at its next pause.
 *
 * Partitions with the same preferred leader go to the loops in turn. Every broker counts them the same way as
 * a rule, so a follower's loop usually fetches from one loop of the leader. Nothing but speed depends on
 * that.
 *
 * INVARIANTS (ownership_check). The schema registry's topic is on the control loop. A partition changes loops
 * only while nothing is pinned to it and no background job of its loop is under way.
 */
#ifndef BROKER_REPLICA_OWNERSHIP_H
#define BROKER_REPLICA_OWNERSHIP_H

#include "broker/core/replica/replicas.h"

/* ---- for any loop ---- */

/* Pauses nothing. Of another loop's partition only what the control loop sets may be read: see loops.h. */
struct partition *replicas_peek(const struct replicas *replicas, struct uuid topic_id, int32_t index);
struct partition *replicas_peek_named(const struct replicas *replicas, struct str topic, int32_t index);

/* It stays on its loop until partition_unpin(), which gets what this yields. */
uint64_t partition_pin(struct partition *partition);
void partition_unpin(struct partition *partition, uint64_t pin); /* NULL is fine. */

/* partition_fail_proof() on the control loop, or at once if `from` owns the partition. */
void partition_post_failed_proof(struct loop *from, struct partition *partition, const struct proof *proof);

/* ---- for the owner ---- */

struct env *partition_env(const struct partition *partition); /* For jobs that end on its loop. */
/* replicas_dir_failed() for its directory. The partition takes and acknowledges nothing from here on. */
void partition_fail_dir(struct partition *partition, enum err err);
/* true: the caller is a data loop, and the control loop is going to look at partition->report. */
bool partition_defers(struct partition *partition);
/* true: the directory is given up later, when the control loop has paused all loops. */
bool replicas_defer_dir_failure(struct replicas *replicas, struct log_dir *dir, enum err err);
void replicas_settle_loop(struct loop *loop); /* At the end of each iteration of a data loop. */

/* ---- for the control loop ---- */

/* loops_try_pause(), loops_defer_job() and loops_defer_timer() for its owner. `partition` may be NULL. */
NODISCARD bool partition_try_pause(const struct partition *partition);
NODISCARD bool partition_defer_job(const struct partition *partition, struct job *job);
NODISCARD bool partition_defer_timer(const struct partition *partition, struct timer *timer);
void partition_pause(const struct partition *partition);
void replicas_pause_all(const struct replicas *replicas);
void replicas_settle_paused(struct replicas *replicas);
bool replicas_have_work(const struct replicas *replicas); /* replicas_settle() has more to do. */

/* The metadata tells of a partition, on this broker or not. Yields its place in the order above. */
uint32_t replicas_draw_rank(struct replicas *replicas, const struct meta_partition *state);
void replicas_return_ranks(struct replicas *replicas, const struct topic *topic); /* It is deleted. */
/* Moves it to the loop that it should be on, unless it is busy or some loop cannot be paused. */
void partition_place(struct partition *partition);

void ownership_check(const struct replicas *replicas); /* Its invariants; see node_check(). */

#endif
