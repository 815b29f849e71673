/* isr_test.c - what a leader counts as committed, and whom it wants to have in sync. */
#include "broker/core/replica/isr.h"

#include "common/check.h"

#include <criterion/criterion.h>

enum { LAG_MS = 1000 };

/* Leader 1 with followers 2 and 3, of which `members` are in sync. */
static struct isr leader(struct id_list members, int32_t min)
{
    struct meta_partition state = {.replicas = {3, {1, 2, 3}}, .isr = members, .leader = 1};
    struct isr isr = {.min = min};
    isr_set(&isr, &state, 1, true, 0);
    return isr;
}

static void fetch(struct isr *isr, int32_t id, int64_t offset, int64_t leader_end, int64_t now_ms)
{
    isr_on_fetch(
        isr, &(struct isr_fetch){
                 .id = id, .offset = offset, .broker_epoch = 10, .leader_end = leader_end, .now_ms = now_ms});
}

static bool propose(struct isr *isr, int64_t leader_end, int64_t now_ms, struct id_list able,
                    struct id_list *members)
{
    struct isr_proposal proposal = {0};
    bool any = isr_propose(isr, &(struct isr_moment){now_ms, LAG_MS, leader_end, 7, &able}, &proposal);
    *members = proposal.members;
    return any;
}

static const struct id_list all = {3, {1, 2, 3}}, two = {2, {1, 2}}, alone = {1, {1}};

Test(isr, commits_what_all_members_have_while_they_are_enough)
{
    static const struct {
        const struct id_list *members;
        int32_t min;
        int64_t second, third, committed; /* Of the leader's 10. */
    } cases[] = {
        {&all, 1, 5, 8, 5},   {&all, 3, 10, 10, 10}, {&two, 1, 5, 2, 5},
        {&two, 2, 9, 2, 9},   {&two, 3, 9, 9, 0},    {&alone, 1, 0, 0, 10},
        {&alone, 2, 9, 9, 0}, {&all, 9, 5, 8, 5},    {&all, 1, -1, 8, 0},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct isr isr = leader(*cases[i].members, cases[i].min);
        if (cases[i].second >= 0)
            fetch(&isr, 2, cases[i].second, 10, 0);
        fetch(&isr, 3, cases[i].third, 10, 0);
        cr_assert_eq(isr_advance(&isr, 10), cases[i].committed > 0, "case %zu", i);
        cr_assert_eq(isr.high_watermark, cases[i].committed, "case %zu", i);
    }
}

/* P4: the controller may have taken it in, whatever the leader has heard. */
Test(isr, whoever_was_proposed_counts_until_it_was_refused)
{
    struct isr isr = leader(two, 1);
    struct id_list members;
    fetch(&isr, 2, 10, 10, 0);
    fetch(&isr, 3, 10, 10, 0);
    isr_advance(&isr, 10);
    cr_assert(propose(&isr, 10, 0, all, &members) && ids_eq(&members, &all));
    cr_assert_not(propose(&isr, 10, 0, all, &members), "One at a time.");
    fetch(&isr, 2, 20, 20, 0);
    cr_assert_not(isr_advance(&isr, 20));
    isr_refused(&isr);
    cr_assert(isr_advance(&isr, 20));
}

/* The first question may still lie before a controller that stands still, when the second one is answered. */
Test(isr, a_refusal_says_nothing_of_what_was_asked_before)
{
    struct isr isr = leader(two, 1);
    struct id_list members;
    fetch(&isr, 2, 10, 10, 0);
    fetch(&isr, 3, 10, 10, 0);
    cr_assert(propose(&isr, 10, 0, all, &members));
    isr_uncertain(&isr);
    cr_assert(propose(&isr, 10, 0, all, &members));
    isr_refused(&isr);
    fetch(&isr, 2, 20, 20, 0);
    isr_advance(&isr, 20);
    cr_assert_eq(isr.high_watermark, 10);
}

/* Otherwise nothing would be committed before it is back. */
Test(isr, who_was_proposed_and_has_gone_is_taken_back)
{
    struct isr isr = leader(two, 1);
    struct id_list members;
    fetch(&isr, 2, 10, 10, 0);
    fetch(&isr, 3, 10, 10, 0);
    cr_assert(propose(&isr, 10, 0, all, &members));
    isr_uncertain(&isr);
    fetch(&isr, 2, 20, 20, 0);
    isr_advance(&isr, 20);
    cr_assert_eq(isr.high_watermark, 10);
    cr_assert(propose(&isr, 20, 0, two, &members) && ids_eq(&members, &two));
    struct meta_partition state = {.replicas = all, .isr = two, .leader = 1};
    isr_set(&isr, &state, 1, false, 0);
    cr_assert(isr_advance(&isr, 20));
    cr_assert_not(propose(&isr, 20, 0, two, &members));
}

/* The controller's own file may ask for more replicas in sync than the leader's: then it lets 3 lead. */
Test(isr, commits_nothing_while_others_may_lead)
{
    struct meta_partition state = {.replicas = all, .isr = two, .eligible = {1, {3}}, .leader = 1};
    struct isr isr = {.min = 1};
    isr_set(&isr, &state, 1, true, 0);
    fetch(&isr, 2, 10, 10, 0);
    cr_assert(!isr_suffices(&isr) && !isr_advance(&isr, 10));
    state.eligible.count = 0;
    isr_set(&isr, &state, 1, false, 0);
    cr_assert(isr_suffices(&isr) && isr_advance(&isr, 10));
}

Test(isr, who_is_to_leave_counts_until_the_controller_has_said_so)
{
    struct isr isr = leader(all, 1);
    struct id_list members;
    fetch(&isr, 2, 10, 10, 0);
    fetch(&isr, 3, 10, 10, 0);
    isr_advance(&isr, 10);
    fetch(&isr, 2, 20, 20, LAG_MS);
    fetch(&isr, 2, 20, 20, 2 * LAG_MS);
    cr_assert_not(propose(&isr, 20, LAG_MS, all, &members), "It has had no time yet.");
    cr_assert(propose(&isr, 20, 2 * LAG_MS, all, &members) && ids_eq(&members, &two));
    cr_assert_not(isr_advance(&isr, 20));
    struct meta_partition state = {.replicas = all, .isr = two, .leader = 1};
    isr_set(&isr, &state, 1, false, 2 * LAG_MS);
    cr_assert(isr_advance(&isr, 20));
    cr_assert_eq(isr.high_watermark, 20);
}

Test(isr, a_follower_joins_with_all_that_counts)
{
    static const struct {
        int64_t offset, watermark, epoch_start;
        bool able, joins;
    } cases[] = {
        {10, 10, 0, true, true}, {10, 11, 0, true, false}, {10, 5, 11, true, false},
        {10, 5, 10, true, true}, {10, 5, 0, false, false},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct isr isr = leader(two, 1);
        struct id_list members;
        isr.high_watermark = cases[i].watermark;
        isr.epoch_start = cases[i].epoch_start;
        fetch(&isr, 2, 12, 12, 0);
        fetch(&isr, 3, cases[i].offset, 12, 0);
        cr_assert_eq(propose(&isr, 12, 0, cases[i].able ? all : two, &members), cases[i].joins, "case %zu",
                     i);
    }
}

/* Nothing is committed while too few are in sync, so the watermark alone would let in anybody, again and
 * again. */
Test(isr, who_would_have_to_leave_at_once_does_not_join)
{
    struct isr isr = leader(alone, 2);
    struct id_list members;
    int64_t now = 2 * LAG_MS;
    fetch(&isr, 2, 40, 90, now);
    fetch(&isr, 3, 90, 90, now);
    cr_assert(propose(&isr, 100, now, all, &members));
    cr_assert(ids_has(&members, 3) && !ids_has(&members, 2));
    isr_refused(&isr);
    fetch(&isr, 2, 100, 100, now);
    cr_assert(propose(&isr, 100, now, all, &members) && ids_eq(&members, &all));
}

Test(isr, an_old_fetch_says_nothing)
{
    struct isr isr = leader(two, 1);
    fetch(&isr, 2, 10, 10, 0);
    fetch(&isr, 2, 7, 10, 0);
    isr_on_fetch(&isr,
                 &(struct isr_fetch){
                     .id = 2, .offset = 50, .broker_epoch = 9, .leader_end = 50}); /* Of its last life. */
    isr_advance(&isr, 50);
    cr_assert_eq(isr.high_watermark, 10);
    isr_on_fetch(&isr, &(struct isr_fetch){.id = 2,
                                           .offset = 3,
                                           .broker_epoch = 11,
                                           .leader_end = 50}); /* It lost some, and the watermark stays. */
    cr_assert_not(isr_advance(&isr, 50));
    cr_assert_eq(isr.high_watermark, 10);
}

/* It goes on copying while the controller does not know it, and its next life may have lost all that. */
Test(isr, who_is_not_registered_does_not_join)
{
    struct isr isr = leader(alone, 1);
    struct id_list members;
    isr_on_fetch(&isr, &(struct isr_fetch){.id = 2, .offset = 10, .broker_epoch = -1, .leader_end = 10});
    cr_assert_not(propose(&isr, 10, 0, all, &members));
    fetch(&isr, 2, 10, 10, 0);
    cr_assert(propose(&isr, 10, 0, all, &members) && ids_eq(&members, &two));
}

/* Ten records come in each of its rounds, and the member has them before it. */
static struct isr with_slow_follower(void)
{
    struct isr isr = leader(two, 2);
    for (int64_t round = 1; round <= 2; round++) {
        fetch(&isr, 2, 10 * round, 10 * round, 100 * round);
        cr_assert(isr_advance(&isr, 10 * round));
        for (int again = 0; again < 3; again++)
            fetch(&isr, 3, 10 * round - 10, 10 * round, 100 * round);
    }
    fetch(&isr, 2, 30, 30, 300);
    return isr;
}

Test(isr, a_follower_that_is_always_a_round_behind_is_waited_for_and_joins)
{
    struct isr isr = with_slow_follower();
    struct id_list members;
    isr_let_go(&isr, &(struct isr_moment){300, LAG_MS, 30, 7, &all});
    cr_assert_not(isr_advance(&isr, 30));
    fetch(&isr, 3, 20, 30, 300);
    cr_assert_not(isr_advance(&isr, 30));
    cr_assert(propose(&isr, 30, 300, all, &members) && ids_eq(&members, &all));
}

Test(isr, nobody_is_waited_for_who_is_fenced_or_silent_or_falls_short)
{
    struct isr fenced = with_slow_follower(), silent = fenced, short_of_it = fenced;
    isr_let_go(&fenced, &(struct isr_moment){300, LAG_MS, 30, 7, &two});
    isr_let_go(&silent, &(struct isr_moment){101 + LAG_MS, LAG_MS, 30, 7, &all});
    fetch(&short_of_it, 3, 15, 30, 300);
    cr_assert(isr_advance(&fenced, 30) && isr_advance(&silent, 30) && isr_advance(&short_of_it, 30));
}

Test(isr, those_who_write_wait_for_no_follower_that_takes_long)
{
    struct isr late = with_slow_follower(), rare = late, early = leader(two, 2);
    isr_let_go(&late, &(struct isr_moment){4200, 30000, 30, 7, &all});
    cr_assert_not(isr_advance(&late, 30));
    isr_let_go(&late, &(struct isr_moment){4201, 30000, 30, 7, &all});
    cr_assert(isr_advance(&late, 30));

    fetch(&rare, 3, 20, 30, 2201);
    cr_assert(isr_advance(&rare, 30));

    early.epoch_start = 30; /* It is beyond the watermark, which a new leader has not moved yet. */
    fetch(&early, 3, 1, 30, 0);
    fetch(&early, 3, 2, 30, 1);
    fetch(&early, 2, 30, 30, 2);
    cr_assert(isr_advance(&early, 30) && early.high_watermark == 30);
}
