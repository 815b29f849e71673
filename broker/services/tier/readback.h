/*
 * readback.h - a replica reads remote segments back just before it deletes its local copy of them.
 *
 * WHY. A committed upload shows that the leader could write then. It does not show that this broker has the
 * same store, that it may read there, or that the objects still exist.
 *
 *     IDLE --local retention wants to delete--> WAITING --a thread is free--> READING --deletes--> IDLE
 *
 * It stays IDLE without the lease (fence.h), before the partition's first checkpoint, and for a while after
 * an error. The result is used at once and not kept.
 *
 * OWNER: struct tier_work. THREAD: the control loop.
 */
#ifndef BROKER_TIER_READBACK_H
#define BROKER_TIER_READBACK_H

#include "broker/services/tier/tiers.h"

struct readback {
    struct list in_waiting;
    uint64_t serial;     /* Of the job that is reading; 0: none. */
    int64_t next_offset; /* Where a range goes on that was too long for one job; 0: at its start. */
    int64_t due_ms, backoff_ms;
    struct buf problem; /* Why the last job failed. Ends with a NUL, or is empty. */
};

void readback_review(struct tier_work *work); /* After tiered_trim(). Its loop is paused. */
void readbacks_start(struct tiers *tiers);
void readback_free(struct readback *readback);

#endif
