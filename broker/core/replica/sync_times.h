/*
 * sync_times.h - how long records wait for the disk of a log directory, and whether that stays slow.
 *
 * A SYNC here is a journal write or a log flush that an acknowledgement needs, with its wait for a thread.
 * Once a second, the syncs that have ended give one sample. A STREAK adds up the time of samples above a
 * limit, and takes off the time of the others. It is on from when it is full until it is empty again. So one
 * slow sync never turns it on, and a disk that recovers is trusted only after as long as it was slow.
 *
 *     streak      samples of at least   full after                 while it is on
 *     slow        100 ms                15 s                       `cairn doctor` reports it
 *     very slow   1 s                   replica.lag.time.max.ms    DISK_SLOW: see isr.h
 *
 * Without a sync for replica.lag.time.max.ms, nothing is known of the disk, and both are emptied.
 *
 * PURE. OWNER: struct dir_journal. THREAD: the control loop, unless it says otherwise.
 */
#ifndef BROKER_REPLICA_SYNC_TIMES_H
#define BROKER_REPLICA_SYNC_TIMES_H

#include "broker/base/loop/loops.h"
#include "broker/core/replica/isr.h"
#include "common/quantiles.h"

struct sync_streak {
    int64_t total_ms;
    bool is_on;
};

struct sync_times {
    struct quantiles *_Atomic of_loops[DATA_LOOPS_MAX + 1]; /* In microseconds. NULL: it has had no sync. */
    _Atomic int64_t count, sum_us, longest_us;              /* Since the last sample. */
    _Atomic enum disk_speed speed;                          /* For any thread. */

    int64_t sampled_ms;     /* When the last sample was taken. */
    int64_t slow_sample_ms; /* The value of the last slow sample. */
    struct sync_streak slow, very_slow;
};

/* For the thread of `loop`. */
void sync_times_note(struct sync_times *times, int loop, int64_t duration_us, int64_t now_ms);

/* Once a second. true: `speed` has changed. */
bool sync_times_sample(struct sync_times *times, int64_t now_ms, int64_t lag_ms);

void sync_times_sum(const struct sync_times *times, int64_t now_ms, struct quantiles *sum);
void sync_times_free(struct sync_times *times);

#endif
