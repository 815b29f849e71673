/* unreplicated_test.c - transactions whose ends are replicated take no memory: see producers.h. */
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>

enum { MANY = 1000, FEW = 100 };

/* One segment without a snapshot, in which many have ended. */
static struct producers *begin(struct world *world)
{
    begin_world(world, 1);
    world->log->config.segment_bytes = world->twin->config.segment_bytes = INT32_MAX;
    while (world->log->producers.unreplicated.count < MANY)
        write_some(world, 10);
    cr_assert_eq(world->log->segments.count, 1);
    return &world->log->producers;
}

Test(unreplicated, give_their_room_back)
{
    struct world world;
    struct producers *producers = begin(&world);
    struct ended_txn last = vec_last(&producers->unreplicated);
    producers_replicated(producers, last.last_offset);
    cr_expect_lt(producers->unreplicated.cap, FEW);
    cr_assert_eq(producers->unreplicated.count, 1);
    cr_expect_eq(producers->unreplicated.items[0].first_offset, last.first_offset);
    end_world(&world);
}

Test(unreplicated, are_not_listed_again_by_a_cut)
{
    struct world world;
    struct producers *producers = begin(&world);
    int64_t end = world.log->end_offset;
    producers_replicated(producers, end);
    write_some(&world, 1);
    cr_assert_eq(plog_cut_end(world.log, end), OK);
    cr_assert_eq(plog_cut_end(world.twin, end), OK);
    cr_expect_lt(producers->unreplicated.cap, FEW);
    write_some(&world, 100);
    cr_expect_gt(producers->unreplicated.count, 0, "later ones are");
    end_world(&world);
}
