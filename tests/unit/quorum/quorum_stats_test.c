/* quorum_stats_test.c - the windows of the quorum's rates, and which batches count for commit latency. */
#include "broker/core/quorum/quorum_stats.h"

#include <criterion/criterion.h>

static const int64_t MS = 1000000, WINDOW = QUORUM_STATS_WINDOW_MS;

Test(quorum_stats, a_steady_rate_is_the_same_anywhere_in_a_window)
{
    struct windowed_sum sum = {0};
    for (int64_t now = 0; now < 4 * WINDOW; now += 1000) {
        if (now >= WINDOW)
            cr_assert_float_eq(windowed_sum_per_second(&sum, now), 7, 1e-9);
        windowed_sum_add(&sum, 7, now);
    }
}

Test(quorum_stats, a_value_is_forgotten_after_two_windows)
{
    struct windowed_sum sum = {0};
    windowed_sum_add(&sum, 60, 5 * WINDOW);
    cr_assert_gt(windowed_sum_per_second(&sum, 7 * WINDOW - 1), 0);
    cr_assert_eq(windowed_sum_per_second(&sum, 7 * WINDOW), 0);
}

Test(quorum_stats, commit_latency_is_the_average_of_the_timed_batches)
{
    struct quorum_stats stats = {0};
    quorum_stats_time_batch(&stats, 1, 10, 100 * MS);
    quorum_stats_time_batch(&stats, 1, 20, 101 * MS);
    quorum_stats_on_commit(&stats, 1, 9, 102 * MS);
    cr_assert_eq(quorum_stats_commit_ms(&stats, 102 * MS), 0);
    quorum_stats_on_commit(&stats, 1, 10, 104 * MS);
    quorum_stats_on_commit(&stats, 1, 20, 150 * MS);
    quorum_stats_time_batch(&stats, 1, 30, 200 * MS);
    quorum_stats_on_commit(&stats, 1, 30, 202 * MS);
    cr_assert_float_eq(quorum_stats_commit_ms(&stats, 300 * MS), 3, 1e-9);
    cr_assert_eq(quorum_stats_commit_ms(&stats, 2 * WINDOW * MS), 0);
}

Test(quorum_stats, a_batch_of_an_earlier_epoch_neither_counts_nor_blocks)
{
    struct quorum_stats stats = {0};
    quorum_stats_time_batch(&stats, 1, 10, 0);
    quorum_stats_on_commit(&stats, 2, 10, 500 * MS);
    quorum_stats_time_batch(&stats, 3, 12, 600 * MS);
    quorum_stats_on_commit(&stats, 3, 12, 601 * MS);
    cr_assert_float_eq(quorum_stats_commit_ms(&stats, 700 * MS), 1, 1e-9);
}
