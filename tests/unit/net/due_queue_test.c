/* due_queue_test.c - the earliest deadline of a queue, judged by a scan, and what keeping it costs. */
#include "broker/base/net/due_queue.h"
#include "common/prng.h"

#include <criterion/criterion.h>

enum { SEEDS = 200, STEPS = 200, FEW = 12, MANY = 2000, TIMES = 20 };

static int64_t earliest_by_scan(const struct due_item *items)
{
    int64_t earliest_ms = INT64_MAX;
    for (int i = 0; i < FEW; i++)
        if (items[i].link.next && items[i].at_ms < earliest_ms)
            earliest_ms = items[i].at_ms;
    return earliest_ms;
}

static void change(struct prng *prng, struct list *queue, struct due_item *item)
{
    item->at_ms = (int64_t)prng_below(prng, TIMES);
    bool either = prng_below(prng, 2);

    if (!item->link.next)
        due_queue_insert(queue, either ? queue : queue->next, item);
    else if (either)
        due_queue_remove(queue, item);
    else
        due_queue_refresh(queue);
}

Test(due_queue, the_earliest_is_that_of_a_scan)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct prng prng = {seed};
        struct due_item items[FEW] = {0};
        struct list queue;
        list_init(&queue);

        for (int step = 0; step < STEPS; step++) {
            change(&prng, &queue, &items[prng_below(&prng, FEW)]);
            if (due_queue_earliest(&queue) != earliest_by_scan(items))
                cr_assert_fail("seed %d, step %d", (int)seed, step);
        }
    }
}

Test(due_queue, a_burst_of_calls_with_two_timeouts_costs_at_most_one_change_each)
{
    static struct due_item items[MANY];
    struct list queue;
    size_t changes = 0;
    list_init(&queue);

    for (int now_ms = 0; now_ms < MANY; now_ms++) {
        items[now_ms].at_ms = now_ms + (now_ms % 10 == 9 ? 3000 : 30000);
        changes += due_queue_insert(&queue, &queue, &items[now_ms]);
    }
    cr_assert_leq(changes, MANY);

    for (int i = 0; i < MANY; i++)
        cr_assert_eq(due_queue_remove(&queue, &items[i]), 0);
    cr_assert_eq(due_queue_earliest(&queue), INT64_MAX);
}
