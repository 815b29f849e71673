/*
 * window.h - in a cluster with a backup, a tiered partition can be read as of any time within
 * remote.backup.delete.delay.ms. That takes two waits:
 *
 * OBJECTS of segments that have left the list stay in the store for the delay. Every replica notes when it
 * has seen the list begin later, by its monotonic clock, so a new leader goes on where the last one stopped.
 * A new process has no such notes, and waits for the whole delay again.
 *
 * DELETERECORDS waits for the upload of its records, for the times of replica/backed_up.h.
 *
 * THREAD: the control loop. Only window_allowed_start() needs the partition's loop paused.
 */
#ifndef BROKER_TIER_WINDOW_H
#define BROKER_TIER_WINDOW_H

#include "common/vec.h"

#include <stdint.h>

struct list_start { /* The first_* fields of a struct tier_state. */
    int64_t sequence, base, bytes_before;
    int64_t seen_ms; /* The metadata had them by then. */
};

struct tier_window {
    struct list_start released;     /* The objects before it may be deleted. */
    VEC(struct list_start) waiting; /* Later ones, oldest first. */
    int64_t merging_until_ms; /* Until then the next one replaces the last, which bounds their number. */

    int64_t purge_offset; /* A DeleteRecords up to this offset waits for the upload; 0: none does. */
    int64_t purge_ms;     /* When that wait began. */
};

struct tier_work;

void window_review(struct tier_work *work); /* In each pass, and when the state has changed. */
/* The part of tiered.wanted_start that the controller may be told of. It begins and ends the wait. */
int64_t window_allowed_start(struct tier_work *work);
void window_free(struct tier_window *window);

#endif
