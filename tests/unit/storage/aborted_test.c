/* aborted_test.c - lists of aborted transactions get lost or spoiled, and no reader sees what was aborted. */
#include "storage/cleaner.h"
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>

enum { ENTRY = 34 };
enum harm { HARM_REMOVED, HARM_CUT, HARM_BIT, HARM_COUNT };

static const char checkpoint[] = "log/aborted-txn-checkpoint";

static void spoil(struct world *world, const char *path, enum harm harm)
{
    struct disk *disk = &world->disk.disk;
    struct buf bytes = {0};
    cr_assert_eq(plog_read_file(disk, path, &bytes), OK);
    if (harm == HARM_CUT)
        bytes.size = (size_t)draw(world, (int)bytes.size) / ENTRY * ENTRY;
    if (harm == HARM_BIT)
        bytes.data[draw(world, (int)bytes.size)] ^= (uint8_t)(1 << draw(world, 8));
    cr_assert_eq(harm == HARM_REMOVED ? disk->ops->remove(disk, path)
                                      : plog_write_file(disk, path, bytes.data, bytes.size, NULL),
                 OK);
    buf_free(&bytes);
}

/* The .txnindex of some segment that has one, and nothing else. */
static void spoil_list(struct world *world, enum harm harm)
{
    char path[SEGMENT_PATH_MAX];
    const struct plog *log = world->log;
    size_t first = (size_t)draw(world, (int)log->segments.count);
    for (size_t i = 0; i < log->segments.count; i++) {
        struct segment *segment = log->segments.items[(first + i) % log->segments.count];
        cr_assert_eq(segment_load_aborted(segment), OK);
        segment_path(segment, ".txnindex", path);
        if (segment->aborted.count) {
            spoil(world, path, harm);
            return;
        }
    }
}

static void stop(struct world *world, bool clean)
{
    if (clean)
        cr_assert_eq(plog_save(world->log), OK);
    cr_assert_eq(plog_flush_now(world->log, true), OK);
}

/* true: it had to go through the records. */
static bool start(struct world *world, bool clean)
{
    struct plog_how how = {.disk = &world->disk.disk,
                           .logger = world->log->logger,
                           .dir = "log",
                           .config = &world->config,
                           .recovery_point = world->log->recovery_point,
                           .clean = clean};
    int64_t clean_offset = world->log->clean_offset;
    plog_close(world->log);
    cr_assert_eq(plog_open(&how, &world->log), OK);
    world->log->clean_offset = clean_offset;
    return world->log->producers.from < plog_active(world->log)->base;
}

static void check_like_twin(struct world *world, uint64_t seed)
{
    seen_list seen = {0}, wanted = {0};
    read_committed(world->log, 0, &seen);
    read_committed(world->twin, 0, &wanted);
    cr_assert_eq(seen.count, wanted.count, "seed %d: %zu records, not %zu", (int)seed, seen.count,
                 wanted.count);
    for (size_t i = 0; i < seen.count; i++)
        cr_assert_eq(seen.items[i].offset, wanted.items[i].offset, "seed %d", (int)seed);
    vec_free(&seen);
    vec_free(&wanted);
}

/* It is given up after `swaps` of them. */
static void compact(struct world *world, struct plog *log, uint32_t swaps)
{
    struct clean_need need;
    struct clean_how how = {
        .wall_ms = world->wall_ms, .map_bytes = 100000, .map_load = 1, .write_bytes = 1000, .secret = {1, 2}};
    struct cleaner *cleaner;
    uint32_t before = log->swaps;
    cr_assert_eq(cleaner_look(log, stable_offset(log), world->wall_ms, &need), OK);
    if (need.from >= need.to)
        return;
    cr_assert_eq(cleaner_begin(log, &need, &how, &cleaner), OK);
    while (cleaner_next(cleaner, log) && log->swaps - before < swaps)
        cleaner_work(cleaner);
    cr_assert_eq(cleaner->err, OK);
    cleaner_free(cleaner, log);
}

Test(aborted, a_list_that_is_spoiled_alone_is_made_anew)
{
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct world world;
        begin_world(&world, seed);
        for (int i = 0; i < 4; i++) {
            bool clean = draw(&world, 2);
            write_some(&world, 1 + draw(&world, 60));
            stop(&world, clean);
            spoil_list(&world, (enum harm)draw(&world, HARM_COUNT));
            start(&world, clean);
            check_like_twin(&world, seed);
        }
        end_world(&world);
    }
}

/* Without one, as in a directory of Kafka's, the lists are believed once, and watched from then on. */
Test(aborted, the_checkpoint_can_be_lost_or_spoiled_itself)
{
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct world world;
        enum harm harm = (enum harm)(seed % HARM_COUNT);
        begin_world(&world, seed);
        write_some(&world, 200);
        stop(&world, true);
        spoil(&world, checkpoint, harm);
        if (harm == HARM_REMOVED)
            cr_assert_not(start(&world, true));
        spoil_list(&world, HARM_REMOVED);
        start(&world, true);
        check_like_twin(&world, seed);
        end_world(&world);
    }
}

Test(aborted, good_lists_cost_a_start_no_records)
{
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct world world;
        begin_world(&world, seed);
        for (int i = 0; i < 6; i++) {
            bool clean = draw(&world, 2);
            write_some(&world, 1 + draw(&world, 60));
            settle(&world);
            if (draw(&world, 2))
                compact(&world, world.log, 1 + (uint32_t)draw(&world, 10));
            stop(&world, clean);
            cr_assert_not(start(&world, clean), "seed %d", (int)seed);
        }
        end_world(&world);
    }
}

/* The end of a transaction that has no records here. */
static void append_marker(struct world *world, struct plog *log)
{
    struct buf batch = {0};
    txn_marker_write(PRODUCERS, 0, (struct txn_marker){true, 1}, world->wall_ms, &batch);
    batch_stamp(batch.data, log->end_offset, world->epoch);
    cr_assert_eq(plog_append(log, batch.data, batch.size, 0), OK);
    buf_free(&batch);
}

/* A snapshot of producers from before may tell of a transaction whose end is gone. */
Test(aborted, no_transaction_opens_again_where_compaction_was_interrupted)
{
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct world world;
        char path[SEGMENT_PATH_MAX];
        begin_world(&world, seed);
        write_some(&world, 60);
        settle(&world);
        struct plog *log = world.log;
        producers_expire(&log->producers, INT64_MAX, INT64_MAX);
        log->config.segment_bytes = 1; /* None are joined. */
        for (int i = 0; i < 2; i++)
            append_marker(&world, log);
        for (int i = 0; i < 3; i++, world.wall_ms += 2 * RETENTION_MS)
            compact(&world, log, (uint32_t)log->segments.count - 2);
        stop(&world, true);
        segment_path(log->segments.items[draw(&world, (int)log->segments.count)], ".txnindex", path);
        cr_assert_eq(plog_write_file(log->disk, path, (uint8_t[ENTRY]){0}, ENTRY, NULL), OK);
        start(&world, true);
        cr_assert_eq(stable_offset(world.log), world.log->end_offset, "seed %d", (int)seed);
        end_world(&world);
    }
}

Test(aborted, a_log_without_any_has_no_file_for_them)
{
    struct world world;
    begin_world(&world, 1);
    for (int i = 0; i < 100; i++) {
        append_marker(&world, world.log);
        stop(&world, i % 2);
        cr_assert_not(start(&world, i % 2));
    }
    cr_assert_gt(world.log->segments.count, 1);
    cr_assert_eq(
        memory_disk_count(&world.disk, "txn-checkpoint") + memory_disk_count(&world.disk, ".txnindex"), 0);
    end_world(&world);
}

static const struct disk_ops *real_ops;

static enum err open_all_but_checkpoint(struct disk *disk, const char *path, int flags, struct file **file)
{
    return strcmp(path, checkpoint) == 0 ? ERR_SCARCE : real_ops->open(disk, path, flags, file);
}

Test(aborted, a_log_does_not_open_while_its_lists_cannot_be_checked)
{
    struct world world;
    begin_world(&world, 1);
    write_some(&world, 100);
    settle(&world);
    stop(&world, true);
    cr_assert_gt(memory_disk_count(&world.disk, "txn-checkpoint"), 0);

    struct plog *log;
    struct plog_how how = {.disk = &world.disk.disk,
                           .logger = world.log->logger,
                           .dir = "log",
                           .config = &world.config,
                           .clean = true};
    struct disk_ops ops = *(real_ops = world.disk.disk.ops);
    ops.open = open_all_but_checkpoint;
    world.disk.disk.ops = &ops;
    cr_expect_eq(plog_open(&how, &log), ERR_SCARCE);

    world.disk.disk.ops = real_ops;
    end_world(&world);
}
