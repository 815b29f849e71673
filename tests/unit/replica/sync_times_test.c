/* sync_times_test.c - when a disk counts as slow, and when its replica leaves the ISR. */
#include "broker/core/replica/sync_times.h"

#include <criterion/criterion.h>

enum { LAG_MS = 30000 };

static struct sync_times times;
static int64_t now_ms = 1000000;

static void free_times(void)
{
    sync_times_free(&times);
}

TestSuite(sync_times, .fini = free_times);

/* Syncs of `sync_ms` follow each other, and at most one ends in a second. 0: there are none. */
static void run(int seconds, int64_t sync_ms)
{
    for (int second = 1; second <= seconds; second++) {
        now_ms += 1000;
        if (sync_ms && (sync_ms < 1000 || second % (sync_ms / 1000) == 0))
            sync_times_note(&times, second % 2, sync_ms * 1000, now_ms);
        sync_times_sample(&times, now_ms, LAG_MS);
    }
}

Test(sync_times, single_slow_syncs_count_for_nothing)
{
    for (int i = 0; i < 100; i++) {
        run(20, 10);
        run(i ? 2 : 60, i ? 2000 : 60000);
        cr_assert(!times.slow.is_on && times.speed == DISK_FAST);
    }
}

Test(sync_times, syncs_below_a_second_are_only_reported)
{
    run(12, 200);
    cr_assert(!times.slow.is_on);
    run(100, 200);
    cr_assert(times.slow.is_on && times.slow_sample_ms == 200 && times.speed == DISK_UNCERTAIN);
}

Test(sync_times, a_disk_is_trusted_after_as_long_as_it_was_slow)
{
    run(25, 5000);
    cr_assert_eq(times.speed, DISK_UNCERTAIN);
    run(10, 5000);
    cr_assert_eq(times.speed, DISK_SLOW);

    run(29, 1);
    cr_assert_eq(times.speed, DISK_SLOW);
    run(1, 1);
    cr_assert_eq(times.speed, DISK_FAST);
}

Test(sync_times, an_idle_disk_gets_another_chance)
{
    run(60, 5000);
    run(30, 0);
    cr_assert_eq(times.speed, DISK_SLOW);
    run(1, 0);
    cr_assert(times.speed == DISK_FAST && !times.slow.is_on);
}

Test(sync_times, a_slow_replica_leaves_only_for_enough_fast_ones)
{
    static const struct {
        int32_t min;
        int8_t leader, other;
        bool drops, bars;
    } cases[] = {
        {2, DISK_FAST, DISK_FAST, true, true},   {2, DISK_FAST, DISK_UNCERTAIN, false, true},
        {2, DISK_FAST, DISK_SLOW, false, false}, {3, DISK_FAST, DISK_FAST, false, false},
        {1, DISK_SLOW, DISK_FAST, true, true},   {1, DISK_SLOW, DISK_SLOW, false, false},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct isr isr = {.min = cases[i].min,
                          .disk_speed = cases[i].leader,
                          .count = 2,
                          .followers = {{.member = true, .disk_speed = DISK_SLOW},
                                        {.member = true, .disk_speed = cases[i].other}}};
        cr_assert_eq(isr_drops_disk(&isr, DISK_SLOW, &(struct isr_moment){0}), cases[i].drops, "%zu", i);
        cr_assert_eq(isr_bars_disk(&isr, DISK_SLOW), cases[i].bars, "%zu", i);
    }
}

Test(sync_times, a_slow_follower_that_lags_stays_while_it_is_needed_and_advances)
{
    struct meta_partition state = {.replicas = {2, {1, 2}}, .isr = {2, {1, 2}}, .leader = 1};
    struct isr isr = {.min = 2};
    struct isr_proposal proposal;
    struct isr_moment moment = {.now_ms = 100000, .lag_ms = LAG_MS, .leader_end = 100, .able = &state.isr};
    struct isr_fetch fetch = {
        .id = 2, .offset = 5, .leader_end = 100, .now_ms = 90000, .disk_speed = DISK_SLOW};
    isr_set(&isr, &state, 1, true, 0);
    isr_on_fetch(&isr, &fetch);
    cr_assert(!isr_propose(&isr, &moment, &proposal));

    moment.now_ms = fetch.now_ms += LAG_MS + 1;
    isr_on_fetch(&isr, &fetch);
    cr_assert(isr_propose(&isr, &moment, &proposal) && proposal.members.count == 1);
}
