/* wall_clock.h - the times of deletion by age and of the backup. replicas.h has the rest of wall_clock.c. */
#ifndef BROKER_REPLICA_WALL_CLOCK_H
#define BROKER_REPLICA_WALL_CLOCK_H

#include "broker/base/metadata/time_gaps.h"
#include "common/time_span.h"

struct partition;
struct plog;
struct replicas;

/* How far this node's clock is ahead of the other nodes', or behind if negative. 0: it is not known to be
 * off. */
int64_t wall_clock_error_ms(const struct replicas *replicas);

/* The gaps that are open at `wall_ms`, without what clock.confirmed.ms confirms. */
struct time_gaps wall_clock_open_gaps(const struct replicas *replicas, int64_t wall_ms);
/* replicas_wall(), less the open gaps within this retention. It is only for comparing with that retention. */
int64_t wall_clock_for_retention(const struct replicas *replicas, int64_t retention_ms);
/* The same for a partition's records, also less the times for which its topic was deleted. */
int64_t wall_clock_for_topic(const struct partition *partition, int64_t retention_ms);
/* Those times alone, as far as this retention reaches back to them. */
int64_t wall_clock_deleted_ms(const struct partition *partition, int64_t wall_ms, int64_t retention_ms);

/*
 * The time for a log on a full disk, which waits for no gap. The disk may be the reason why no quorum agrees
 * on a time. Then this node's clock stands in, unless it started over a day past both the log's newest record
 * and clock.confirmed.ms. If it did, the time goes on from the later of those.
 */
int64_t wall_clock_if_full(const struct replicas *replicas, const struct plog *log);

struct cut_times {
    int64_t wall_ms; /* For what the controller writes and a restore does not compare. */
    int64_t cut_ms;  /* replicas_cut_time() */
};

struct cut_times wall_clock_cut_times(const struct replicas *replicas);
int64_t
wall_clock_cut_ahead_ms(const struct replicas *replicas); /* Above 0 after the clocks were set back. */

/*
 * Clocks that were far ahead leave timestamps in the future, and markers go on getting such ones
 * (cut_clock.h). Those age by the time of the cut. Returns the ones that have outlived this retention.
 */
struct time_span wall_clock_expired_ahead(const struct replicas *replicas, int64_t retention_ms);

/* These raise the bound of cut_clock.h: to one time, and to all that a cluster with a remote store knows. */
void wall_clock_note_reached(struct replicas *replicas, int64_t reached_ms);
void wall_clock_review_cut(struct replicas *replicas);

#endif
