/* wall_clock.h - a clock that jumps or cannot be compared. replicas.h has the rest of wall_clock.c. */
#ifndef BROKER_REPLICA_WALL_CLOCK_H
#define BROKER_REPLICA_WALL_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

struct plog;
struct replicas;

/*
 * A process has seen no jump from before its start. So if the clock is over a day from `believed_ms`, the
 * last time that the node went by, it goes on from there. After a long downtime this only delays deletions.
 */
void wall_clock_resume(struct replicas *replicas, int64_t believed_ms);
int64_t wall_clock_believed(const struct replicas *replicas); /* Its own, without such a jump. */
bool wall_clock_is_confirmed(const struct replicas *replicas, int64_t wall_ms); /* By clock.confirmed.ms. */

/* replicas_wall(), less the gaps of metadata/time_gaps.h within this retention. */
int64_t wall_clock_for_retention(const struct replicas *replicas, int64_t retention_ms);

/*
 * The same for a log on a full disk, which may be the reason why no quorum agrees on a time. This
 * node's clock stands in if it is confirmed or at most a day past the log's newest record. Otherwise that
 * record's time does.
 */
int64_t wall_clock_if_full(const struct replicas *replicas, const struct plog *log);

struct cut_times {
    int64_t wall_ms; /* For what the controller writes and a restore does not compare. */
    int64_t cut_ms;  /* replicas_cut_time() */
};

struct cut_times wall_clock_cut_times(const struct replicas *replicas);

/* These raise the bound of cut_clock.h: to one time, and to all that a cluster with a remote store knows. */
void wall_clock_note_reached(struct replicas *replicas, int64_t reached_ms);
void wall_clock_review_cut(struct replicas *replicas);

#endif
