/* deleted_epochs_test.c - what a log says after a crash of the epoch of records that it has deleted. */
#include "storage/plog.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>

#define EPOCHS_PATH "d/t-0/leader-epoch-checkpoint"

static struct plog *open_after_crash(struct disk *disk)
{
    static const struct logger quiet;
    static const struct plog_config config = {.segment_bytes = 2000,
                                              .segment_ms = INT64_MAX,
                                              .index_interval_bytes = 200,
                                              .segment_index_bytes = 1 << 20};
    struct plog_how how = {.disk = disk, .logger = &quiet, .dir = "d/t-0", .config = &config};
    struct plog *log;

    cr_assert_eq(plog_open(&how, &log), OK);
    return log;
}

static void append_record(struct plog *log, int32_t epoch)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf bytes = {0};

    meta.base_offset = log->end_offset;
    meta.leader_epoch = epoch;
    batch_add(&writer, &(struct record_data){.timestamp = 1000, .key = {NULL, -1}, .value = {NULL, -1}});
    batch_finish(&writer, &meta, &bytes);
    cr_assert_eq(plog_append(log, bytes.data, bytes.size, 0), OK);

    buf_free(&writer.records);
    buf_free(&bytes);
}

/* Returns the epoch of offset 1, which had epoch 5 and is deleted. The list had only epoch 3 before that. */
static int32_t deleted_epoch(int32_t next_epoch, bool list_is_undone)
{
    struct disk *disk = disk_begin(1);
    struct plog *log = open_after_crash(disk);
    struct buf old_list = {0};

    append_record(log, 3);
    cr_assert_eq(plog_roll(log), OK);
    plog_save_epochs(log);
    buf_put(&old_list, disk_file(EPOCHS_PATH)->data, disk_file(EPOCHS_PATH)->size);

    append_record(log, 5);
    cr_assert_eq(plog_roll(log), OK);
    plog_cut_start(log, 2);
    append_record(log, next_epoch);
    plog_close(log);

    if (list_is_undone)
        cr_assert_eq(plog_write_file(disk, EPOCHS_PATH, old_list.data, old_list.size, NULL), OK);
    log = open_after_crash(disk);
    int32_t epoch = epochs_at(&log->epochs, 1);
    cr_expect_eq(epochs_at(&log->epochs, 2), next_epoch);

    plog_close(log);
    buf_free(&old_list);
    disk_end();
    return epoch;
}

Test(deleted_epochs, are_kept_if_the_next_record_confirms_the_list)
{
    cr_expect_eq(deleted_epoch(5, false), 5);
}

/* A tiered leader compares that epoch with the store's, and drops its whole log if they differ. */
Test(deleted_epochs, are_unknown_if_a_power_failure_has_undone_the_list)
{
    cr_expect_eq(deleted_epoch(5, true), -1);
    cr_expect_eq(deleted_epoch(6, true), -1);
}
