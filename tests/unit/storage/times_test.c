/* times_test.c - records are found by their time, in whatever order the times come; see plog_read.c. */
#include "common/prng.h"
#include "storage/plog.h"
#include "tests/sim/disk.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>

enum { RECORDS = 400, AHEAD = 3000 };

static const struct logger quiet;

static void append(struct plog *log, int64_t timestamp)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf batch = {0};
    batch_add(&writer, &(struct record_data){.timestamp = timestamp, .key = {NULL, -1}, .value = {NULL, -1}});
    meta.base_offset = log->end_offset;
    batch_finish(&writer, &meta, &batch);
    cr_assert_eq(plog_append(log, batch.data, batch.size, 0), OK);
    buf_free(&writer.records);
    buf_free(&batch);
}

static struct plog *open_log(struct disk *disk, const struct plog_config *config, int64_t start, bool clean)
{
    struct plog *log;
    struct plog_how how = {.disk = disk,
                           .logger = &quiet,
                           .dir = "/t-0",
                           .config = config,
                           .start_offset = start,
                           .clean = clean};
    cr_assert_eq(plog_open(&how, &log), OK);
    return log;
}

static void check(struct plog *log, const int64_t *times)
{
    for (int64_t wanted = 0; wanted < RECORDS * 10 + AHEAD + 100; wanted += 7) {
        struct plog_time found;
        int64_t offset = log->start_offset;
        while (offset < log->end_offset && times[offset] < wanted)
            offset++;
        cr_assert_eq(plog_find_time(log, wanted, log->end_offset, &found), OK);
        cr_assert_eq(found.offset, offset < log->end_offset ? offset : -1, "%lld", (long long)wanted);
    }
}

Test(times, the_first_record_that_is_late_enough_is_found)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct prng prng = {seed};
        int64_t times[RECORDS];
        struct disk *disk = disk_begin(seed);
        struct plog_config config = {.segment_bytes = 1000 + (int64_t)prng_below(&prng, 20000),
                                     .segment_ms = INT64_MAX,
                                     .index_interval_bytes = (int64_t)prng_below(&prng, 600),
                                     .segment_index_bytes = 1 << 20};
        struct plog *log = open_log(disk, &config, 0, false);
        for (int64_t end = RECORDS / 2; log->end_offset < RECORDS; end = RECORDS) {
            while (log->end_offset < end) { /* Some clocks are fast. */
                int64_t time = log->end_offset * 10 + (int64_t)prng_below(&prng, 100);
                times[log->end_offset] =
                    time + (prng_below(&prng, 50) ? 0 : (int64_t)prng_below(&prng, AHEAD));
                append(log, times[log->end_offset]);
            }
            check(log, times);
            cr_assert_eq(plog_cut_end(log, log->end_offset - (int64_t)prng_below(&prng, 50)), OK);
            plog_cut_start(log, (int64_t)prng_below(&prng, RECORDS / 4));
            check(log, times);
            bool clean = prng_below(&prng, 2);
            cr_assert_eq(plog_save(log), OK);
            int64_t start = log->start_offset;
            plog_close(log);
            log = open_log(disk, &config, start, clean);
            check(log, times);
            if (end == RECORDS)
                break;
        }
        plog_close(log);
        disk_end();
    }
}

/* Everybody would wait while a gigabyte is read. */
Test(times, one_record_from_the_future_does_not_hide_the_others)
{
    struct disk *disk = disk_begin(1);
    struct plog_config config = {.segment_bytes = 4 << 20,
                                 .segment_ms = INT64_MAX,
                                 .index_interval_bytes = 4096,
                                 .segment_index_bytes = 1 << 20};
    struct plog *log = open_log(disk, &config, 0, false);
    append(log, 1000);
    while (plog_size(log) < 2 << 20)
        append(log, 1);
    int64_t late = log->end_offset;
    for (int i = 0; i < 1000; i++)
        append(log, 3000);
    int64_t before = ((struct sim_disk *)(void *)disk)->reads;
    struct plog_time found;
    cr_assert_eq(plog_find_time(log, 2000, log->end_offset, &found), OK);
    cr_expect_eq(found.offset, late);
    cr_expect_lt(((struct sim_disk *)(void *)disk)->reads - before, 10, "each reads up to 64 KiB");
    plog_close(log);
    disk_end();
}

/* It named the first offset of a batch, and has the last one since. */
Test(times, an_index_of_an_older_version_hides_nothing)
{
    enum { BATCHES = 100, EACH = 10 };
    struct disk *disk = disk_begin(1);
    struct plog_config config = {.segment_bytes = 1 << 20,
                                 .segment_ms = INT64_MAX,
                                 .index_interval_bytes = 1000,
                                 .segment_index_bytes = 1 << 20};
    struct plog *log = open_log(disk, &config, 0, false);
    struct plog_time found;
    for (int64_t i = 0; i < BATCHES; i++) {
        struct batch_writer writer = {0};
        struct batch_meta meta = BATCH_META_NONE;
        struct buf batch = {0};
        for (int j = 0; j < EACH; j++)
            batch_add(&writer, &(struct record_data){.timestamp = i, .key = {NULL, -1}, .value = {NULL, -1}});
        meta.base_offset = log->end_offset;
        batch_finish(&writer, &meta, &batch);
        cr_assert_eq(plog_append(log, batch.data, batch.size, 0), OK);
        buf_free(&writer.records);
        buf_free(&batch);
    }
    struct segment *segment = log->segments.items[0];
    cr_assert_gt(segment->index.count, 3);
    for (size_t i = 0; i < segment->index.count; i++)
        segment->index.items[i].offset -= EACH - 1;
    for (int64_t i = 0; i < BATCHES; i++) {
        cr_assert_eq(plog_find_time(log, i, log->end_offset, &found), OK);
        cr_expect_eq(found.offset, i * EACH);
    }
    plog_close(log);
    disk_end();
}
