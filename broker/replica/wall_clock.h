/* wall_clock.h - for a node without another clock to compare with. replicas.h has the rest of wall_clock.c.
 */
#ifndef BROKER_REPLICA_WALL_CLOCK_H
#define BROKER_REPLICA_WALL_CLOCK_H

#include <stdint.h>

struct replicas;

/*
 * A process has seen no jump from before its start. So if the clock is over a day past `believed_ms`, the
 * last time that the node went by, it goes on from there until a day after `noticed_ms`, by its own clock.
 * That is 0 if no process has noticed a jump. After a long downtime this only delays deletions.
 */
void wall_clock_resume(struct replicas *replicas, int64_t believed_ms, int64_t noticed_ms);

#endif
