/* start_marker_test.c - a log without a checkpoint keeps its log start offset, and never gets a higher one.
 */
#include "storage/plog.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>

enum { SEEDS = 200, OPERATIONS_MAX = 80, END = 8, START = 6, RESTART = 2 };

static struct plog *open_moved(struct disk *disk)
{
    static const struct logger quiet;
    static const struct plog_config config = {
        .segment_bytes = 1 << 20, .segment_ms = INT64_MAX, .segment_index_bytes = 1 << 20};
    struct plog_how how = {.disk = disk,
                           .logger = &quiet,
                           .dir = "/t-0",
                           .config = &config,
                           .keeps_range = true,
                           .lacks_start = true};

    struct plog *log;
    cr_assert_eq(plog_open(&how, &log), OK);
    return log;
}

static enum err fill(struct plog *log, int32_t epoch)
{
    enum err err = OK;
    while (!err && log->end_offset < END) {
        struct batch_writer writer = {0};
        struct batch_meta meta = BATCH_META_NONE;
        struct buf bytes = {0};
        meta.base_offset = log->end_offset;
        meta.leader_epoch = epoch;
        batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {NULL, -1}});
        batch_finish(&writer, &meta, &bytes);

        err = plog_append(log, bytes.data, bytes.size, 0);
        buf_free(&writer.records);
        buf_free(&bytes);
    }
    return err ? err : plog_flush_now(log, true);
}

static struct plog *with_deleted_records(struct disk *disk)
{
    struct plog *log = open_moved(disk);
    cr_assert_eq(fill(log, 1), OK);
    plog_cut_start(log, START - 1);
    plog_cut_start(log, START);
    cr_assert_eq(plog_flush_now(log, true), OK);
    return log;
}

Test(start_marker, deleted_records_do_not_return_after_a_power_failure)
{
    for (int seed = 1; seed <= SEEDS; seed++) {
        struct disk *disk = disk_begin((uint64_t)seed);
        plog_close(with_deleted_records(disk));
        disk_restart(true);

        struct plog *log = open_moved(disk);
        cr_assert(log->start_offset == START && log->end_offset == END, "seed %d", seed);
        plog_close(log);
        disk_end();
    }
}

Test(start_marker, it_deletes_no_record_that_follows_a_truncation_below_it)
{
    for (int seed = 1; seed <= SEEDS; seed++) {
        struct disk *disk = disk_begin((uint64_t)seed);
        struct plog *log = with_deleted_records(disk);
        disk_die_after(1 + seed / 2 % OPERATIONS_MAX);
        bool is_flushed = !plog_cut_end(log, RESTART) && !fill(log, 2);
        plog_close(log);
        disk_restart(seed % 2);

        log = open_moved(disk);
        if (is_flushed || epochs_last(&log->epochs) == 2)
            cr_assert_eq(log->start_offset, RESTART, "seed %d", seed);
        if (is_flushed)
            cr_assert_eq(log->end_offset, END, "seed %d", seed);
        plog_close(log);
        disk_end();
    }
}
