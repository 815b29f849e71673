/* cleaner_power_test.c - what a power failure leaves of a compaction that has ended. */
#include "storage/cleaner.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>

enum { SEGMENTS = 4 };

static struct plog *open_compacted(struct disk *disk, int64_t recovery_point)
{
    static const struct logger quiet;
    static const struct plog_config config = {.segment_bytes = 150,
                                              .segment_ms = INT64_MAX,
                                              .segment_index_bytes = 1 << 20,
                                              .max_compaction_lag_ms = INT64_MAX,
                                              .compact = true};
    struct plog_how how = {
        .disk = disk, .logger = &quiet, .dir = "d/t-0", .config = &config, .recovery_point = recovery_point};
    struct plog *log;

    cr_assert_eq(plog_open(&how, &log), OK);
    return log;
}

static void append_segment(struct plog *log)
{
    static const uint8_t value[40];
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf bytes = {0};

    meta.base_offset = log->end_offset;
    meta.leader_epoch = 0;
    batch_add(&writer,
              &(struct record_data){.timestamp = 1000, .key = {value, 1}, .value = {value, sizeof value}});
    batch_finish(&writer, &meta, &bytes);
    cr_assert_eq(plog_append(log, bytes.data, bytes.size, 0), OK);
    cr_assert_eq(plog_roll(log), OK);

    buf_free(&writer.records);
    buf_free(&bytes);
}

static void compact(struct plog *log)
{
    struct clean_how how = {.wall_ms = 2000, .map_bytes = 10000, .map_load = 1, .write_bytes = 1000};
    struct clean_need need;
    struct cleaner *cleaner;

    cr_assert_eq(cleaner_look(log, log->end_offset, how.wall_ms, &need), OK);
    cr_assert_eq(cleaner_begin(log, &need, &how, &cleaner), OK);
    while (cleaner_next(cleaner, log))
        cleaner_work(cleaner);

    cr_assert_eq(cleaner->err, OK);
    cleaner_free(cleaner, log);
}

/* The cleaner's checkpoint may be durable by then, and no later compaction looks at those keys again. */
Test(cleaner_power, brings_no_replaced_value_back)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct disk *disk = disk_begin(seed);
        struct plog *log = open_compacted(disk, 0);
        for (int i = 0; i < SEGMENTS; i++)
            append_segment(log);
        cr_assert_eq(plog_flush_now(log, true), OK);
        cr_assert_eq(disk->ops->sync_dir(disk, "/"), OK);

        int64_t written = plog_size(log);
        compact(log);
        int64_t compacted = plog_size(log);
        cr_assert_lt(compacted, written);
        plog_close(log);

        disk_restart(true);
        log = open_compacted(disk, SEGMENTS);
        cr_expect_eq(plog_size(log), compacted, "seed %d", (int)seed);
        plog_close(log);
        disk_end();
    }
}
