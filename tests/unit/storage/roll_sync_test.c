/* roll_sync_test.c - which rolls of a segment wait for the disk. */
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>

/* As after an unclean start whose rebuilding of indexes has used up the first flush. */
Test(roll_sync, only_the_first_roll_after_an_unclean_start_flushes)
{
    struct world world;
    begin_world(&world, 1);
    write_some(&world, 3);
    cr_assert_eq(plog_flush_now(world.log, true), OK);
    world.log->may_be_truncated = true;
    write_some(&world, 3);
    cr_assert_eq(plog_roll(world.log), OK);
    int64_t flushed = world.log->recovery_point;
    cr_expect(!world.log->may_be_truncated);
    write_some(&world, 3);
    cr_assert_eq(plog_roll(world.log), OK);
    cr_expect_eq(world.log->recovery_point, flushed);
    cr_expect_lt(flushed, world.log->end_offset);
    end_world(&world);
}
