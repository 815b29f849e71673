/* wall_clock.h - for a node without another clock to compare with. replicas.h has the rest of wall_clock.c.
 */
#ifndef BROKER_REPLICA_WALL_CLOCK_H
#define BROKER_REPLICA_WALL_CLOCK_H

#include <stdint.h>

struct plog;
struct replicas;

/*
 * A process has seen no jump from before its start. So if the clock is over a day past `believed_ms`, the
 * last time that the node went by, it goes on from there. After a long downtime this only delays deletions.
 */
void wall_clock_resume(struct replicas *replicas, int64_t believed_ms);

/*
 * replicas_wall() for a log on a full disk, which may be the reason why no quorum agrees on a time. This
 * node's clock stands in if it is confirmed or at most a day past the log's newest record. Otherwise that
 * record's time does.
 */
int64_t wall_clock_if_full(const struct replicas *replicas, const struct plog *log);

#endif
