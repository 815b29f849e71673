/* metrics_loops.h - what the event loops of a node count each for itself, added up. */
#ifndef BROKER_HEALTH_METRICS_LOOPS_H
#define BROKER_HEALTH_METRICS_LOOPS_H

#include "broker/front/health/health.h"

/* For the control loop. None of these pauses a data loop. */

/* false: no request of this kind was answered yet. */
bool loops_request_times(const struct health *health, int kind, struct quantiles *sum);
int64_t loops_connections(const struct health *health, int listener); /* Below 0: of all listeners. */
uint64_t loops_dropped(const struct health *health, enum dropped why);
/* CPU time of the threads that handle Produce and Fetch, and how many there are. */
int64_t loops_cpu_ns(const struct health *health, int *count);
void metrics_of_loops(const struct health *health, struct buf *out);

/* Of one loop. false: it has had no such request. */
bool loop_request_times(const struct loop *loop, int kind, struct quantiles *copy);

#endif
