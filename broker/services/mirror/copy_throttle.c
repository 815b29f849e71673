/*
 * copy_throttle.c - mirror.replication.throttled.rate, for the lanes of all loops together; see copy.h.
 *
 * WHY. A response has at least one batch, however little was asked for. So a lane that is behind reserves
 * what it may get before it asks, like a replica fetcher. One that has caught up only waits for the debt,
 * since its long poll would block the others.
 *
 * A reservation is granted if the rate has saved up enough for all earlier ones. It is not taken from the
 * rate, because verification sleeps for as long as the debt says.
 *
 * The lane that has waited longest goes first. A race between loops can only change that order.
 */
#include "broker/services/mirror/copy.h"

enum { MS_PER_S = 1000, QUEUED_MAX_MS = POLL_MS };

bool lane_keep_place(struct lane *lane, int64_t now)
{
    struct mirror *mirror = lane->copier->mirror;
    if (now < mirror->first_until_ms && mirror->first_queued_ms < lane->queued_ms)
        return false;

    mirror->first_queued_ms = lane->queued_ms;
    mirror->first_until_ms = now + QUEUED_MAX_MS;
    return true;
}

void lane_leave_queue(struct lane *lane)
{
    struct mirror *mirror = lane->copier->mirror;
    if (lane->queued_ms && mirror->first_queued_ms == lane->queued_ms)
        mirror->first_until_ms = 0;
    lane->queued_ms = 0;
}

bool lane_reserve(struct lane *lane, int64_t bytes, int64_t now)
{
    struct mirror *mirror = lane->copier->mirror;
    verify(lane->reserved == 0 && mirror->rate_limit > 0);
    if (!lane->queued_ms)
        lane->queued_ms = now + 1;
    if (!lane_keep_place(lane, now))
        return false;

    int64_t earlier = __atomic_fetch_add(&mirror->reserved, bytes, __ATOMIC_ACQUIRE);
    int64_t earlier_ms = earlier * MS_PER_S / mirror->rate_limit;
    lane->reserved = bytes;
    if ((double)earlier_ms > mirror->rate.saved_ms ||
        shared_rate_wait_ms(&mirror->rate, now - earlier_ms) > 0) {
        lane_release(lane);
        return false;
    }

    lane_leave_queue(lane);
    return true;
}

void lane_release(struct lane *lane)
{
    if (!lane->reserved)
        return;
    int64_t left = __atomic_sub_fetch(&lane->copier->mirror->reserved, lane->reserved, __ATOMIC_RELEASE);
    verify(left >= 0);
    lane->reserved = 0;
}
