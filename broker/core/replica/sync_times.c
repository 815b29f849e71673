/* sync_times.c - see sync_times.h. */
#include "broker/core/replica/sync_times.h"

#include "common/check.h"
#include "common/mem.h"
#include "common/minmax.h"

#include <stdatomic.h>

enum { SLOW_MS = 100, SLOW_STREAK_MS = 15000, VERY_SLOW_MS = 1000 };
enum { SAMPLES_MIN = 6 }; /* It takes so many samples to fill a streak, however slow they are. */

/* Disks that are equally slow have all stopped being DISK_FAST before the first is DISK_SLOW. */
enum { FAST_STREAK_MS_MAX = 3000 };

struct sample {
    int64_t sync_ms;
    int64_t elapsed_ms; /* Since the previous sample. */
};

void sync_times_note(struct sync_times *times, int loop, int64_t duration_us, int64_t now_ms)
{
    verify(duration_us >= 0);
    if (!times->of_loops[loop])
        times->of_loops[loop] = mem_zalloc(sizeof(struct quantiles));
    quantiles_note(times->of_loops[loop], (uint64_t)duration_us, now_ms);

    int64_t longest_us = times->longest_us;
    while (duration_us > longest_us &&
           !atomic_compare_exchange_weak(&times->longest_us, &longest_us, duration_us))
        continue;
    times->sum_us += duration_us;
    times->count++;
}

static void extend(struct sync_streak *streak, int64_t elapsed_ms, bool is_slow, int64_t full_ms)
{
    int64_t step_ms = full_ms / SAMPLES_MIN + 1;
    if (!is_slow)
        streak->total_ms -= elapsed_ms;
    else
        streak->total_ms += min_of(elapsed_ms, step_ms);

    if (streak->total_ms <= 0)
        *streak = (struct sync_streak){0};
    else if (streak->total_ms >= full_ms)
        *streak = (struct sync_streak){.total_ms = full_ms, .is_on = true};
}

/* The mean, unless one sync took most of the time: many quick ones after a stall must not hide it. */
static struct sample take_sample(struct sync_times *times, int64_t now_ms)
{
    int64_t count = atomic_exchange(&times->count, 0);
    int64_t mean_ms = atomic_exchange(&times->sum_us, 0) / count / 1000;
    int64_t longest_ms = atomic_exchange(&times->longest_us, 0) / 1000;
    int64_t elapsed_ms = now_ms - times->sampled_ms;

    times->sampled_ms = now_ms;
    return (struct sample){.sync_ms = longest_ms > elapsed_ms / 2 ? longest_ms : mean_ms,
                           .elapsed_ms = elapsed_ms};
}

static enum disk_speed speed_of(const struct sync_times *times)
{
    if (times->very_slow.is_on)
        return DISK_SLOW;
    return times->slow.total_ms <= FAST_STREAK_MS_MAX ? DISK_FAST : DISK_UNCERTAIN;
}

bool sync_times_sample(struct sync_times *times, int64_t now_ms, int64_t lag_ms)
{
    if (times->count > 0) {
        struct sample sample = take_sample(times, now_ms);
        extend(&times->slow, sample.elapsed_ms, sample.sync_ms >= SLOW_MS, SLOW_STREAK_MS);
        extend(&times->very_slow, sample.elapsed_ms, sample.sync_ms >= VERY_SLOW_MS, lag_ms);
        if (sample.sync_ms >= SLOW_MS)
            times->slow_sample_ms = sample.sync_ms;
    } else if (now_ms - times->sampled_ms > lag_ms) {
        times->slow = times->very_slow = (struct sync_streak){0};
    }

    enum disk_speed speed = speed_of(times);
    return atomic_exchange(&times->speed, speed) != speed;
}

void sync_times_sum(const struct sync_times *times, int64_t now_ms, struct quantiles *sum)
{
    *sum = (struct quantiles){0};
    for (size_t loop = 0; loop < countof(times->of_loops); loop++) {
        struct quantiles copy;
        if (!times->of_loops[loop])
            continue;

        quantiles_copy(&copy, times->of_loops[loop]);
        quantiles_add(sum, &copy, now_ms);
    }
}

void sync_times_free(struct sync_times *times)
{
    for (size_t loop = 0; loop < countof(times->of_loops); loop++)
        mem_free(times->of_loops[loop]);
}
