/*
 * visits.h - the regular work that each loop does on its own partitions, by its own timers.
 *
 * Once a second: flushes that are due, followers that lag, stalled disks, files that were deleted. Less
 * often: retention, and whether compaction is due. A data loop reports what it finds (ownership.h), so it is
 * paused only when something is wrong or has to be done. replicas_jobs.c has the control loop's timers.
 */
#ifndef BROKER_REPLICA_VISITS_H
#define BROKER_REPLICA_VISITS_H

#include "broker/core/replica/replicas.h"

enum { REGULAR_MS = 1000 };
enum { VISITS_PER_STEP = 4 }; /* Of a slice. A visit costs far less than creating a replica. */

struct visits { /* Of one data loop. */
    struct replicas *replicas;
    struct loop *loop;
    struct timers *timers;
    struct timer regular, retention, compaction;
    struct regular_pass pass;
    size_t left; /* Partitions that the pass has yet to visit. */
};

void visits_start(struct visits *visits, struct replicas *replicas, struct loop *loop, struct timers *timers);
void visits_configure(struct visits *visits); /* The broker's configs have changed. */
void visits_stop(struct visits *visits);

/* Before each slice of a pass, whose timer has fired `late_ms` after its time. */
void pass_note_time(struct regular_pass *pass, const struct replicas *replicas, int64_t late_ms);
int64_t retention_next_ms(const struct replicas *replicas); /* When retention is due again. */

/* For the owner of a partition that has a log. */
void partition_visit(struct partition *partition, struct regular_pass *pass, int64_t now);
void partition_expire(struct partition *partition, int64_t producer_expiration_ms);
/* The same, or for the control loop after a report. */
void partition_review_lag(struct partition *partition);
void partition_review_flush(struct partition *partition);

#endif
