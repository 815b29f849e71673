/* quorum_stats.c - see quorum_stats.h. */
#include "broker/core/quorum/quorum_stats.h"

enum { MS_PER_SECOND = 1000, NS_PER_MS = 1000000 };

static struct windowed_sum advanced(const struct windowed_sum *sum, int64_t now_ms)
{
    int64_t window = now_ms / QUORUM_STATS_WINDOW_MS;
    if (window == sum->window)
        return *sum;
    return (struct windowed_sum){.window = window, .previous = window == sum->window + 1 ? sum->current : 0};
}

static double total(const struct windowed_sum *sum, int64_t now_ms)
{
    struct windowed_sum recent = advanced(sum, now_ms);
    return (double)(recent.current + recent.previous);
}

void windowed_sum_add(struct windowed_sum *sum, int64_t value, int64_t now_ms)
{
    *sum = advanced(sum, now_ms);
    sum->current += value;
}

double windowed_sum_per_second(const struct windowed_sum *sum, int64_t now_ms)
{
    int64_t covered_ms = QUORUM_STATS_WINDOW_MS + now_ms % QUORUM_STATS_WINDOW_MS;
    return total(sum, now_ms) * MS_PER_SECOND / (double)covered_ms;
}

void quorum_stats_time_batch(struct quorum_stats *stats, int32_t epoch, int64_t end_offset, int64_t now_ns)
{
    if (stats->timed_end_offset && stats->timed_epoch == epoch)
        return;
    stats->timed_end_offset = end_offset;
    stats->timed_since_ns = now_ns;
    stats->timed_epoch = epoch;
}

void quorum_stats_on_commit(struct quorum_stats *stats, int32_t epoch, int64_t high_watermark, int64_t now_ns)
{
    if (!stats->timed_end_offset || stats->timed_epoch != epoch || high_watermark < stats->timed_end_offset)
        return;
    windowed_sum_add(&stats->commits, 1, now_ns / NS_PER_MS);
    windowed_sum_add(&stats->commit_ns, now_ns - stats->timed_since_ns, now_ns / NS_PER_MS);
    stats->timed_end_offset = 0;
}

double quorum_stats_commit_ms(const struct quorum_stats *stats, int64_t now_ns)
{
    double commits = total(&stats->commits, now_ns / NS_PER_MS);
    return commits > 0 ? total(&stats->commit_ns, now_ns / NS_PER_MS) / commits / NS_PER_MS : 0;
}
