/* recent_snapshots_test.c - when the producer snapshots of plog_recent.h exist, and where. */
#include "storage/plog_recent.h"
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>

static struct world world;

static void begin(void)
{
    begin_world(&world, 1);
    world.log->config.segment_bytes = 1 << 20;
    world.log->config.segment_ms = INT64_MAX;
    while (plog_size(world.log) < 1 << 18)
        write_some(&world, 10);
    cr_assert_eq(world.log->segments.count, 1);
}

static void end(void)
{
    end_world(&world);
}

TestSuite(recent_snapshots, .init = begin, .fini = end);

/* The offset of the snapshot that a truncation to `offset` would read on from. */
static int64_t snapshot_for(int64_t offset)
{
    struct producers producers = {0};
    cr_assert_eq(plog_replay_producers(world.log, offset, INT64_MAX, &producers), OK);

    int64_t from = producers.from;
    producers_clear(&producers);
    return from;
}

Test(recent_snapshots, an_append_writes_no_file_and_an_idle_log_drops_them)
{
    plog_close_idle(world.log);
    cr_assert_gt(snapshot_for(world.log->end_offset - 1), world.log->end_offset / 2);

    plog_close_idle(world.log);
    plog_close_idle(world.log);
    cr_assert_eq(snapshot_for(world.log->end_offset), 0);
}

Test(recent_snapshots, a_clean_shutdown_keeps_them)
{
    int64_t from = snapshot_for(world.log->end_offset - 1);
    plog_close_files(world.log);
    cr_assert_eq(plog_save(world.log), OK);

    plog_recent_free(world.log);
    cr_assert_gt(from, 0);
    cr_assert_eq(snapshot_for(world.log->end_offset - 1), from);
}

Test(recent_snapshots, a_truncation_drops_the_later_one)
{
    int64_t later = snapshot_for(world.log->end_offset), earlier = snapshot_for(later - 1);
    cr_assert_eq(plog_cut_end(world.log, later - 1), OK);
    cr_assert_eq(plog_recent_find(world.log, INT64_MAX)->offset, earlier);
}
