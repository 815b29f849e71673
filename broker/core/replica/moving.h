/*
 * moving.h - a broker's part in the balancer's moves: the throttle, the disk, and what was moved away.
 *
 * THROTTLE. The mark on a reassignment is the throttle, so no config is written and none is left behind. The
 * replicas that are moving in share balancer.throttle.bytes.per.second equally. Each fetches little at a
 * time and then pauses, on a connection that no replica in the ISR uses, so that producers do not queue
 * behind a large response. Where batches are large, the replicas take turns. One that has reached the high
 * watermark does not pause, because its leader may be waiting for it.
 *
 * OWNER: struct replicas. THREAD: the control loop changes all of this with the data loops paused.
 */
#ifndef BROKER_REPLICA_MOVING_H
#define BROKER_REPLICA_MOVING_H

#include <stdbool.h>
#include <stdint.h>

struct log_dir;
struct meta_partition;
struct partition;
struct plog;
struct plog_slice;
struct replicas;

struct moves_in {
    int64_t bytes_per_second; /* -1: there is no throttle. */
    int32_t count;            /* Partitions that have `moves_in`. Atomic. */
    int64_t turn_us;          /* The end of the last turn that was given to a large fetch. Atomic. */
};

struct move_pace {       /* Of one replica, in its fetcher. */
    double paid_ms;      /* The time at which its share of the rate has paid for all that it has received. */
    double bytes_per_ms; /* That share, when `paid_ms` was set. */
    double turn_ms;      /* How much later than `paid_ms` its turn comes. */
};

struct freed_replica { /* It was removed, and its files may still be on the disk. */
    const struct log_dir *dir;
    int64_t bytes, gone_ms;
    int64_t replica_count, segment_count;
};

/* Whether the balancer is moving a replica to this broker that is not in sync yet. */
bool move_is_filling(const struct meta_partition *state, int32_t broker_id);
void moving_take_state(struct partition *partition);
void moving_leave(struct partition *partition); /* It is about to be freed. */

/* For the fetcher of a partition that has `moves_in`. */
int32_t move_pace_fetch_bytes(const struct move_pace *pace, const struct partition *partition, int32_t most,
                              int64_t now_ms);
void move_pace_count(struct move_pace *pace, const struct partition *partition, int64_t bytes,
                     int64_t now_ms);
/* 0: it may fetch. */
int64_t move_pace_wait_ms(struct move_pace *pace, const struct partition *partition, int64_t now_ms);

/* For the leader: ends a slice from `offset` between two batches, so that no part is sent twice. */
void moving_trim_slice(struct plog *log, int64_t offset, struct plog_slice *slice);

/* The open directory with the most room below balancer.disk.max.load; NULL: there is none. */
struct log_dir *moving_choose_dir(const struct replicas *replicas);

void moving_note_freed(struct replicas *replicas, const struct log_dir *dir, const struct plog *log);
/* The sum of those whose files are yet to be deleted. */
struct freed_replica moving_freeing(struct replicas *replicas, const struct log_dir *dir);

#endif
