/* metrics_loops.h - what the event loops of a node count each for itself, added up. */
#ifndef BROKER_HTTP_METRICS_LOOPS_H
#define BROKER_HTTP_METRICS_LOOPS_H

#include "broker/front/http/admin.h"

/* For the control loop. None of these pauses a data loop. */

/* false: no request of this kind was answered yet. */
bool loops_request_times(const struct admin *admin, int kind, struct quantiles *sum);
int64_t loops_connections(const struct admin *admin, int listener); /* Below 0: of all listeners. */
uint64_t loops_dropped(const struct admin *admin, enum dropped why);
/* CPU time of the threads that handle Produce and Fetch, and how many there are. */
int64_t loops_cpu_ns(const struct admin *admin, int *count);
void metrics_of_loops(const struct admin *admin, struct buf *out);

/* Of one loop. false: it has had no such request. */
bool loop_request_times(const struct loop *loop, int kind, struct quantiles *copy);

#endif
