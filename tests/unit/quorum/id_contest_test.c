/*
 * id_contest_test.c - which process keeps a node id;
 * tests/integration/quorum/test_node_ids.py has whole clusters.
 */
#include "broker/core/safety/id_contest.h"
#include "common/prng.h"

#include <criterion/criterion.h>

enum { SILENCE_MS = 2000, FETCH_WAIT_MS_MAX = 500, SEEDS = 2000, OWNER = 1 };

static enum contest_verdict fetch(struct id_contest *contest, int process, int rank, int64_t now_ms)
{
    return id_contest_on_fetch(
        contest, &(struct contest_fetch){{{(uint8_t)process, 1}}, rank, now_ms, SILENCE_MS, .delay_ms = 0});
}

static int64_t draw(struct prng *prng, int64_t limit)
{
    return (int64_t)prng_below(prng, (uint64_t)limit);
}

Test(id_contest, a_running_owner_keeps_its_id_and_each_challenger_is_refused)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct prng prng = {seed};
        struct id_contest contest = {0};
        int count = 2 + (int)draw(&prng, CONTEST_CHALLENGERS_MAX), rank = (int)draw(&prng, 4);
        int64_t due_ms[CONTEST_CHALLENGERS_MAX + 2] = {0};
        bool is_refused[CONTEST_CHALLENGERS_MAX + 2] = {0};

        for (int64_t now_ms = 1; now_ms < 6000; now_ms += 10)
            for (int process = OWNER; process <= count; process++) {
                if (now_ms < due_ms[process] || is_refused[process])
                    continue;

                enum contest_verdict verdict =
                    fetch(&contest, process, process == OWNER ? rank : (int)draw(&prng, rank + 1), now_ms);
                if ((verdict == CONTEST_ACCEPT) != (process == OWNER))
                    cr_assert_fail("seed %llu, process %d", (unsigned long long)seed, process);
                is_refused[process] = verdict == CONTEST_REFUSE;
                due_ms[process] = now_ms + draw(&prng, FETCH_WAIT_MS_MAX);
            }

        for (int process = OWNER + 1; process <= count; process++)
            cr_assert(is_refused[process], "seed %llu, process %d", (unsigned long long)seed, process);
    }
}

/* Its last fetches arrive in one burst, as after a cut link, at any time during its successor's start. */
Test(id_contest, a_dead_process_gets_no_successor_refused)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct prng prng = {seed};
        struct id_contest contest = {0};
        int64_t burst_ms = 10 * draw(&prng, 400), late = draw(&prng, 10);
        enum contest_verdict verdict = fetch(&contest, OWNER, 3, 0);
        contest.is_held = draw(&prng, 2);

        for (int64_t now_ms = 0; now_ms < 8000; now_ms += 10) {
            for (int64_t i = 0; now_ms == burst_ms && i < late; i++)
                fetch(&contest, OWNER, 3, now_ms);

            verdict = fetch(&contest, OWNER + 1, 0, now_ms);
            if (verdict == CONTEST_REFUSE)
                cr_assert_fail("seed %llu", (unsigned long long)seed);
        }
        cr_assert_eq(verdict, CONTEST_ACCEPT, "seed %llu", (unsigned long long)seed);
    }
}

Test(id_contest, the_owner_takes_the_id_from_a_process_that_a_new_leader_heard_first)
{
    struct id_contest contest = {0};
    enum contest_verdict verdict = fetch(&contest, OWNER + 1, 0, 0);
    cr_assert_eq(verdict, CONTEST_ACCEPT);

    for (int64_t now_ms = 100; now_ms < 2 * CONTEST_MS; now_ms += 100) {
        cr_assert_eq(fetch(&contest, OWNER, 3, now_ms), CONTEST_ACCEPT);
        verdict = fetch(&contest, OWNER + 1, 1, now_ms);
        cr_assert_neq(verdict, CONTEST_ACCEPT);
    }
    cr_assert_eq(verdict, CONTEST_REFUSE);
}

Test(id_contest, a_challenger_does_not_get_the_id_while_the_owner_restarts)
{
    struct id_contest contest = {0};
    for (int64_t now_ms = 0; now_ms <= 100; now_ms += 100) {
        cr_assert_eq(fetch(&contest, OWNER, 3, now_ms), CONTEST_ACCEPT);
        cr_assert_eq(fetch(&contest, OWNER + 1, 0, now_ms), CONTEST_WAIT);
    }

    contest.is_held = false;
    cr_assert_eq(fetch(&contest, OWNER + 1, 0, 200), CONTEST_WAIT);
    cr_assert_eq(fetch(&contest, OWNER + 2, 0, 300), CONTEST_ACCEPT);
}

Test(id_contest, a_delayed_process_gets_a_free_id_only_after_its_delay)
{
    struct id_contest contest = {0};
    struct contest_fetch delayed = {{{9}}, .now_ms = 100, .silence_ms = SILENCE_MS, .delay_ms = 5000};
    cr_assert_eq(id_contest_on_fetch(&contest, &delayed), CONTEST_WAIT);

    delayed.now_ms += delayed.delay_ms - 1;
    cr_assert_eq(id_contest_on_fetch(&contest, &delayed), CONTEST_WAIT);
    delayed.now_ms++;
    cr_assert_eq(id_contest_on_fetch(&contest, &delayed), CONTEST_ACCEPT);
}
