/* segment_range_test.c - after any crash, a log tells removed segments from those that it has deleted itself.
 */
#include "common/prng.h"
#include "storage/plog_holes.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>

enum { SEEDS = 1500, STEPS = 60, OPERATIONS_MAX = 400 };

static const struct logger quiet;
static const struct plog_config config = {
    .segment_bytes = 200, .segment_ms = INT64_MAX, .segment_index_bytes = 1 << 20};

/* No checkpoint has been written. */
static enum err open_unchecked(struct disk *disk, struct plog **log)
{
    struct plog_how how = {
        .disk = disk, .logger = &quiet, .dir = "/t-0", .config = &config, .keeps_range = true};
    return plog_open(&how, log);
}

static enum err append(struct plog *log, int32_t epoch)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf bytes = {0};
    meta.base_offset = log->end_offset;
    meta.leader_epoch = epoch;
    batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {NULL, -1}});
    batch_finish(&writer, &meta, &bytes);

    enum err err = plog_append(log, bytes.data, bytes.size, 0);
    buf_free(&writer.records);
    buf_free(&bytes);
    return err;
}

static void work(struct plog *log, struct prng *prng)
{
    enum err err = OK;
    for (int step = 0; step < STEPS && !err && !disk_is_dead(); step++) {
        int64_t offset = log->start_offset +
                         (int64_t)prng_below(prng, (uint64_t)(log->end_offset - log->start_offset + 1));

        switch (prng_below(prng, 30)) {
        case 0: plog_cut_start(log, offset); break;
        case 1: err = plog_cut_end(log, offset); break;
        case 2: err = plog_restart(log, log->end_offset + step); break;
        case 3: err = plog_flush_now(log, true); break;
        default: err = append(log, step); break;
        }
    }
}

static void remove_segment(const struct segment *segment, int files)
{
    for (int i = 0; i < files; i++) {
        char path[SEGMENT_PATH_MAX];
        segment_path(segment, segment_endings[i], path);
        enum err err = segment->disk->ops->remove(segment->disk, path);
        cr_assert(!err || (err == ERR_MISSING && i > 0));
    }
}

Test(segment_range, no_crash_makes_a_segment_count_as_removed)
{
    for (int seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {(uint64_t)seed};
        struct disk *disk = disk_begin((uint64_t)seed);
        struct plog *log;
        cr_assert_eq(open_unchecked(disk, &log), OK);
        disk_die_after(1 + (int)prng_below(&prng, OPERATIONS_MAX));
        work(log, &prng);
        plog_close(log);

        disk_restart(seed % 2);
        cr_assert_eq(open_unchecked(disk, &log), OK, "seed %d", seed);
        cr_assert(!log->lacks_segments && !plog_is_hole(log, 0), "seed %d", seed);
        plog_close(log);
        disk_end();
    }
}

static void expect_hole_at_start(struct disk *disk, int64_t start, int64_t end, int seed)
{
    for (int run = 0; run < 2; run++) {
        struct plog *log;
        cr_assert_eq(open_unchecked(disk, &log), OK, "seed %d", seed);
        cr_assert(plog_is_hole(log, 0), "seed %d", seed);
        cr_assert(log->start_offset <= start && log->end_offset == end, "seed %d", seed);
        plog_close(log);
    }
}

Test(segment_range, any_removed_segment_is_noticed_without_a_checkpoint)
{
    for (int seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {(uint64_t)seed};
        struct disk *disk = disk_begin((uint64_t)seed);
        struct plog *log;
        cr_assert_eq(open_unchecked(disk, &log), OK);
        work(log, &prng);
        while (log->segments.count < 3)
            cr_assert_eq(append(log, STEPS), OK);
        plog_cut_start(log, log->start_offset);

        int64_t start = log->start_offset, end = log->end_offset;
        size_t removed = prng_below(&prng, log->segments.count);
        remove_segment(log->segments.items[removed], seed % 2 ? SEGMENT_FILES : 1);
        plog_close(log);

        if (removed == 0) {
            expect_hole_at_start(disk, start, end, seed);
        } else {
            cr_assert_eq(open_unchecked(disk, &log), ERR_CORRUPT, "seed %d", seed);
            cr_assert_eq(open_unchecked(disk, &log), ERR_CORRUPT, "seed %d", seed);
        }
        disk_end();
    }
}

/* Digests are not synced, so a power failure may take any of them. */
Test(segment_range, a_removed_flushed_segment_is_a_hole_without_digests)
{
    enum { SEGMENTS = 4, REMOVED = 2 };
    for (int run = 0; run < 4; run++) {
        struct disk *disk = disk_begin(1);
        struct plog *log;
        cr_assert_eq(open_unchecked(disk, &log), OK);
        while (log->segments.count < SEGMENTS)
            cr_assert_eq(append(log, 1), OK);
        cr_assert_eq(plog_flush_now(log, true), OK);

        bool keeps_first_digest = run & 1;
        for (size_t i = keeps_first_digest; i + 1 < SEGMENTS; i++) {
            char path[SEGMENT_PATH_MAX];
            segment_path(log->segments.items[i], ".digest", path);
            cr_assert_eq(disk->ops->remove(disk, path), OK);
        }
        int64_t base = log->segments.items[REMOVED]->base;
        struct plog_how how = {.disk = disk,
                               .logger = &quiet,
                               .dir = "/t-0",
                               .config = &config,
                               .recovery_point = log->end_offset,
                               .keeps_range = true};
        remove_segment(log->segments.items[REMOVED], run & 2 ? SEGMENT_FILES : 1);
        plog_close(log);

        cr_assert_eq(plog_open(&how, &log), OK, "run %d", run);
        cr_expect(plog_is_hole(log, REMOVED) && log->segments.items[REMOVED]->base == base, "run %d", run);
        cr_expect_eq(log->gaps_end, 0, "run %d", run);
        plog_close(log);
        disk_end();
    }
}

Test(segment_range, a_segment_that_the_name_lacks_does_not_hide_a_removed_one)
{
    enum { SEGMENTS = 5 };
    for (size_t removed = 1; removed < SEGMENTS - 1; removed++) {
        struct disk *disk = disk_begin(1);
        struct plog *log;
        cr_assert_eq(open_unchecked(disk, &log), OK);
        while (log->segments.count < SEGMENTS)
            cr_assert_eq(append(log, 1), OK);

        /* This is the name after a crash between the last roll's two renames. */
        segment_range_save(log, segment_range_of(log, 0, SEGMENTS - 1));
        remove_segment(log->segments.items[removed], SEGMENT_FILES);
        plog_close(log);

        cr_assert_eq(open_unchecked(disk, &log), ERR_CORRUPT, "segment %zu", removed);
        disk_end();
    }
}
