/* plog_test.c - the log of a partition: what comes back after reads, cuts, crashes and damage. */
#include "common/prng.h"
#include "storage/plog.h"
#include "tests/sim/disk.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>
#include <stdio.h>

static const struct logger quiet;
static struct plog_config config = {.segment_bytes = 2000,
                                    .segment_ms = INT64_MAX,
                                    .index_interval_bytes = 200,
                                    .segment_index_bytes = 1 << 20,
                                    .retention_ms = -1,
                                    .retention_bytes = -1,
                                    .remove = true};

static enum err open_log_from(struct disk *disk, int64_t start, int64_t recovery_point, bool clean,
                              struct plog **log)
{
    return plog_open(&(struct plog_how){.disk = disk,
                                        .logger = &quiet,
                                        .dir = "d/t-0",
                                        .config = &config,
                                        .start_offset = start,
                                        .recovery_point = recovery_point,
                                        .clean = clean},
                     log);
}

static enum err open_log(struct disk *disk, int64_t recovery_point, bool clean, struct plog **log)
{
    return open_log_from(disk, 0, recovery_point, clean, log);
}

/* Appends a batch that begins at `offset`. */
static void append_at(struct plog *log, int64_t offset, int32_t epoch, int32_t count)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf bytes = {0};
    for (int32_t i = 0; i < count; i++)
        batch_add(&writer, &(struct record_data){
                               .timestamp = 1000 + offset + i,
                               .key = {NULL, -1},
                               .value = {(const uint8_t *)"0123456789012345678901234567890123456789", 40}});
    meta.base_offset = offset;
    meta.leader_epoch = epoch;
    batch_finish(&writer, &meta, &bytes);
    cr_assert_eq(plog_append(log, bytes.data, bytes.size, 0), OK);
    buf_free(&writer.records);
    buf_free(&bytes);
}

static void append(struct plog *log, int32_t epoch, int batches)
{
    for (int i = 0; i < batches; i++)
        append_at(log, log->end_offset, epoch, 5);
}

/* The offset of the first batch that a reader of `offset` gets; -1: nothing. */
static int64_t first_at(struct plog *log, int64_t offset)
{
    struct buf bytes = {0};
    struct record_batch batch;
    cr_assert_eq(plog_read_into(log, &(struct plog_want){offset, INT64_MAX, 1, .whole_batch = true}, &bytes),
                 OK);
    int64_t first = -1;
    if (bytes.size) {
        cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
        cr_assert(batch_crc_ok(&batch));
        first = batch.base_offset;
    }
    buf_free(&bytes);
    return first;
}

Test(plog, finds_every_offset_whichever_way)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    append(log, 1, 200);
    cr_assert_gt(log->segments.count, 10);
    for (int round = 0; round < 3; round++) { /* As written, after an orderly end, and after a crash. */
        for (int64_t offset = 0; offset < 1000; offset++)
            cr_assert_eq(first_at(log, offset), offset / 5 * 5, "round %d", round);
        cr_assert_eq(first_at(log, 1000), -1);
        struct plog_slice slice;
        cr_assert_eq(plog_read(log, &(struct plog_want){1001, INT64_MAX, 1, .whole_batch = true}, &slice),
                     ERR_RANGE);
        if (round == 0)
            cr_assert_eq(plog_save(log), OK);
        plog_close(log);
        cr_assert_eq(open_log(disk, 0, round == 0, &log), OK);
    }
    plog_close(log);
    disk_end();
}

/* A follower of a compacted log has gaps. Who asks for an offset in one gets what comes next. */
Test(plog, an_offset_in_a_gap_yields_what_follows_it)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    for (int64_t offset = 0; offset < 1000; offset += 10)
        append_at(log, offset, 1, 5);
    for (int round = 0; round < 2; round++) {
        for (int64_t offset = 0; offset < 995; offset++)
            cr_assert_eq(first_at(log, offset), offset % 10 < 5 ? offset / 10 * 10 : (offset / 10 + 1) * 10,
                         "offset %lld, round %d", (long long)offset, round);
        plog_close(log);
        cr_assert_eq(open_log(disk, 0, false, &log), OK);
    }
    plog_close(log);
    disk_end();
}

Test(plog, damage_is_cut_off_or_told_as_the_checkpoint_has_it)
{
    for (int64_t checkpoint = 0; checkpoint <= 800; checkpoint += 200)
        for (int64_t damaged = 2; damaged < 800; damaged += 99) {
            struct disk *disk = disk_begin(1);
            struct plog *log;
            cr_assert_eq(open_log(disk, 0, false, &log), OK);
            append(log, 1, 160);
            struct plog_slice slice;
            cr_assert_eq(
                plog_read(log, &(struct plog_want){damaged, INT64_MAX, 1, .whole_batch = true}, &slice), OK);
            struct segment *segment = log->segments.items[plog_segment_at(log, damaged)];
            disk_file(segment->path)->data[slice.pos + 70] ^= 4;
            file_unref(slice.file);
            int64_t first_checked = log->segments.items[plog_segment_at(log, checkpoint)]->base;
            plog_close(log);
            enum err err = open_log(disk, checkpoint, false, &log);
            if (damaged < first_checked) {
                cr_assert_eq(err, OK); /* Nobody has looked there; readers check what they get. */
                cr_assert_eq(log->end_offset, 800);
            } else {
                cr_assert_eq(err, damaged / 5 * 5 < checkpoint ? ERR_CORRUPT : OK);
                cr_assert(err || log->end_offset == damaged / 5 * 5);
            }
            if (!err)
                plog_close(log);
            disk_end();
        }
}

/* DeleteRecords leaves them in the first segment. */
Test(plog, damage_in_deleted_records_harms_nobody)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    append(log, 1, 5);
    disk_file(log->segments.items[0]->path)->data[70] ^= 4;
    plog_close(log);
    cr_assert_eq(open_log_from(disk, 4, 25, false, &log), ERR_CORRUPT);
    cr_assert_eq(open_log_from(disk, 5, 25, false, &log), OK);
    cr_assert(log->start_offset == 5 && log->end_offset == 25);
    cr_assert_eq(first_at(log, 5), 5);
    plog_close(log);
    disk_end();
}

static void flush(struct plog *log)
{
    struct plog_flush flush;
    plog_flush_begin(log, &flush, true);
    plog_flush_work(&flush);
    cr_assert_eq(flush.err, OK);
    plog_flush_end(log, &flush);
    cr_assert_eq(log->recovery_point, log->end_offset);
}

/* What the file says of records that are checked anyway gives way to them. */
Test(plog, epochs_come_from_the_records_after_a_crash)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    append(log, 1, 60);
    append(log, 3, 60);
    flush(log);
    plog_close(log);
    static const char *const stale[] = {
        "0\n2\n1 0\n3 570\n", "0\n3\n1 0\n2 20\n4 30\n", "0\n0\n", "0\n2\n1 0\n", "", "x"};
    for (size_t i = 0; i < countof(stale); i++) {
        struct buf *file = disk_file("d/t-0/leader-epoch-checkpoint");
        file->size = 0;
        buf_put(file, stale[i], strlen(stale[i]));
        cr_assert_eq(open_log(disk, 0, false, &log), OK);
        cr_assert_eq(log->epochs.list.count, 2, "case %zu", i);
        cr_assert_eq(log->epochs.list.items[1].epoch, 3);
        cr_assert_eq(log->epochs.list.items[1].offset, 300, "case %zu", i);
        plog_close(log);
    }
    disk_end();
}

static void check_epochs_file(const char *wanted)
{
    const struct buf *file = disk_file("d/t-0/leader-epoch-checkpoint");
    size_t size = strlen(wanted) - 1, blanks = strcmp(wanted, "0\n0\n") == 0 ? 0 : 32; /* Its checksum. */
    cr_assert(file->size == size + blanks + 1 && memcmp(file->data, wanted, size) == 0 &&
                  file->data[file->size - 1] == '\n' &&
                  strspn((const char *)file->data + size, " \t") == blanks,
              "%.*s, not %s", (int)file->size, (const char *)file->data, wanted);
}

/* One who has others in their place has to hear of it. */
Test(plog, the_epoch_of_the_last_deleted_records_is_remembered)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    append(log, 1, 4);
    append(log, 2, 1);
    plog_cut_start(log, 25);
    plog_begin_epoch(log, 3);
    cr_assert_eq(epochs_end_of(&log->epochs, 1, log->end_offset).offset, 20);
    cr_assert_eq(epochs_end_of(&log->epochs, 2, log->end_offset).offset, 25);
    plog_close(log);
    disk_end();
}

/* The log's start is written down once a minute, the list of epochs at once. */
Test(plog, deleted_records_that_a_crash_brings_back_have_their_epochs)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    append(log, 1, 1);
    append(log, 2, 30); /* Several segments. */
    flush(log);
    plog_cut_start(log, 12);
    check_epochs_file("0\n1\n2 5\n");
    plog_close(log);
    for (int clean = 0; clean < 2; clean++) {
        cr_assert_eq(open_log_from(disk, clean ? 12 : 0, 155, clean, &log), OK);
        cr_assert_eq(log->epochs.list.count, clean ? 1 : 2);
        plog_close(log);
    }
    disk_end();
}

/* It told its leader of an epoch that never had a record, and was sent back to where that began. */
Test(plog, claims_no_epoch_after_a_crash_when_all_records_are_deleted)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    append(log, 6, 1);
    plog_begin_epoch(log, 7);
    plog_cut_start(log, 5);
    cr_assert_eq(plog_save(log), OK);
    cr_assert_eq(plog_cut_end(log, 5), OK);
    append(log, 8, 1);
    cr_assert_eq(plog_roll(log), OK);
    plog_cut_start(log, 10);
    plog_close(log);
    cr_assert_eq(open_log_from(disk, 10, 0, false, &log), OK);
    cr_assert_eq(epochs_last(&log->epochs), -1);
    plog_close(log);
    disk_end();
}

/* A thousand partitions that get a leader at once would be a thousand files. */
Test(plog, epochs_are_written_down_before_a_recovery_point_passes_their_records)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    append(log, 1, 1);
    flush(log);
    check_epochs_file("0\n1\n1 0\n");
    plog_begin_epoch(log, 3);
    flush(log);
    cr_assert_eq(epochs_last(&log->epochs), 3);
    check_epochs_file("0\n1\n1 0\n");
    append(log, 3, 1);
    check_epochs_file("0\n1\n1 0\n");
    flush(log);
    check_epochs_file("0\n2\n1 0\n3 5\n");
    plog_close(log);
    disk_end();
}

/* Others had records of the epoch before that this log never got. They are not of the later one. */
Test(plog, an_epoch_without_records_is_forgotten_before_others_come)
{
    for (int clean = 0; clean < 2; clean++) {
        struct disk *disk = disk_begin(1);
        struct plog *log;
        cr_assert_eq(open_log(disk, 0, false, &log), OK);
        append(log, 1, 1);
        flush(log);
        plog_begin_epoch(log, 3);
        cr_assert_eq(plog_save(log), OK);
        check_epochs_file("0\n2\n1 0\n3 5\n");
        plog_close(log);
        cr_assert_eq(open_log(disk, 5, clean, &log), OK);
        cr_assert_eq(epochs_last(&log->epochs), 1);
        append(log, 1, 1);
        flush(log);
        check_epochs_file("0\n1\n1 0\n");
        plog_close(log);
        disk_end();
    }
}

/* Compaction takes the first records of an epoch, too, or all of them. Then only the file knows where it
 * began. */
Test(plog, an_epoch_begins_before_the_first_record_that_is_left_of_it)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    append_at(log, 0, 1, 5);
    append_at(log, 20, 3, 5);
    flush(log);
    plog_close(log);
    static const struct {
        const char *file;
        int64_t begin;
    } cases[] = {{"0\n2\n1 0\n3 7\n", 7},   {"0\n2\n1 0\n3 5\n", 5},      {"0\n2\n1 0\n3 3\n", 20},
                 {"0\n2\n1 0\n3 21\n", 20}, {"0\n3\n1 0\n2 7\n3 9\n", 7}, {"0\n1\n1 0\n", 20}};
    for (size_t i = 0; i < countof(cases); i++) {
        struct buf *file = disk_file("d/t-0/leader-epoch-checkpoint");
        file->size = 0;
        buf_put(file, cases[i].file, strlen(cases[i].file));
        cr_assert_eq(open_log(disk, 0, false, &log), OK);
        cr_assert_eq(epochs_end_of(&log->epochs, 1, log->end_offset).offset, cases[i].begin, "case %zu", i);
        plog_close(log);
    }
    disk_end();
}

Test(plog, a_lost_segment_is_no_shorter_way)
{
    for (int flushed = 0; flushed < 2; flushed++) {
        struct disk *disk = disk_begin(1);
        struct plog *log;
        cr_assert_eq(open_log(disk, 0, false, &log), OK);
        append(log, 1, 160);
        size_t lost = log->segments.count / 2;
        int64_t from = log->segments.items[lost]->base, to = log->segments.items[lost + 1]->base;
        cr_assert_eq(disk->ops->remove(disk, log->segments.items[lost]->path), OK);
        plog_close(log);
        cr_assert_eq(open_log(disk, flushed ? 790 : 0, false, &log), OK);
        struct plog_slice slice = {0};
        if (flushed) {
            for (int64_t offset = from; offset < to; offset++)
                cr_assert_eq(
                    plog_read(log, &(struct plog_want){offset, INT64_MAX, 1, .whole_batch = true}, &slice),
                    ERR_CORRUPT);
            cr_assert_eq(first_at(log, from - 1), from - 5);
            cr_assert_eq(first_at(log, to), to);
        } else {
            cr_assert_eq(log->end_offset, from);
        }
        plog_close(log);
        disk_end();
    }
}

Test(plog, indexes_are_made_anew_when_they_cannot_be_right)
{
    struct disk *disk = disk_begin(1);
    struct prng prng = {3};
    for (int round = 0; round < 60; round++) {
        struct plog *log;
        cr_assert_eq(open_log(disk, 0, false, &log), OK);
        append(log, 1, round ? 0 : 160);
        cr_assert_eq(plog_save(log), OK);
        struct segment *segment = log->segments.items[prng_below(&prng, log->segments.count)];
        char path[SEGMENT_PATH_MAX];
        segment_path(segment, ".digest", path); /* As of Kafka, which has none. */
        cr_assert(!disk_file(path) || !disk->ops->remove(disk, path));
        segment_path(segment, round % 2 ? ".index" : ".timeindex", path);
        plog_close(log);
        struct buf *index = disk_file(path);
        if (round % 3 == 0 ||
            round % 2 == 0) /* Wrong times cannot be told from right ones, but their lack can. */
            cr_assert_eq(disk->ops->remove(disk, path), OK);
        else if (index->size && round % 3 == 1)
            index->size = (size_t)prng_below(&prng, index->size);
        else if (index->size)
            memset(index->data + prng_below(&prng, index->size), 0x80 >> round % 7, 1);
        cr_assert_eq(open_log(disk, 0, true, &log), OK);
        for (int64_t offset = 0; offset < 800; offset += 7) {
            struct plog_time found;
            cr_assert_eq(first_at(log, offset), offset / 5 * 5, "round %d", round);
            cr_assert_eq(plog_find_time(log, 1000 + offset, 800, &found), OK);
            cr_assert(found.offset == offset && found.epoch == 1, "round %d: %lld, not %lld", round,
                      (long long)found.offset, (long long)offset);
        }
        plog_close(log);
    }
    disk_end();
}

/* When a leader dies, many logs may be cut in one turn of the node. */
/* No checksum covers where a batch begins. Its log seems to go on far above the leader's, and is cut to that.
 */
Test(plog, a_cut_in_a_gap_leaves_no_hole)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    append(log, 1, 5);
    struct buf *file = disk_file(log->segments.items[0]->path);
    file->data[file->size / 5 * 4 + 5] ^= 64;
    plog_close(log);
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    cr_assert_eq(log->end_offset, (64 << 16) + 25);
    cr_assert_eq(plog_cut_end(log, 90), OK);
    cr_assert_eq(log->end_offset, 20);
    plog_close(log);
    disk_end();
}

Test(plog, a_length_that_has_grown_takes_no_memory)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    struct batch_scan scan;
    struct record_batch batch;
    config.segment_bytes = 16 << 20;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    while (plog_size(log) < 9 << 20)
        append(log, 1, 1);
    disk_file(plog_active(log)->path)->data[9] ^= 0x80;
    cr_assert_eq(segment_scan(plog_active(log), 0, config.index_interval_bytes, true, &scan), OK);
    cr_expect_eq(scan_next(&scan, &batch), ERR_CORRUPT);
    cr_expect_lt(scan.window.size, 1 << 20);
    scan_free(&scan);
    plog_close(log);
    disk_end();
}

Test(plog, a_cut_does_not_read_a_whole_segment)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    config.segment_bytes = 4 << 20;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    while (plog_size(log) < 3 << 20)
        append(log, 1, 1);
    int64_t before = ((struct sim_disk *)(void *)disk)->reads, end = log->end_offset - 20;
    cr_assert_eq(plog_cut_end(log, end), OK);
    cr_expect_lt(((struct sim_disk *)(void *)disk)->reads - before, 20, "each reads up to 64 KiB");
    cr_assert_eq(log->segments.count, 1);
    for (int64_t offset = end - 100; offset < end; offset++) {
        struct plog_time found;
        cr_assert_eq(first_at(log, offset), offset / 5 * 5);
        cr_assert_eq(plog_find_time(log, 1000 + offset, end, &found), OK);
        cr_assert_eq(found.offset, offset);
    }
    cr_assert_eq(first_at(log, end), -1);
    plog_close(log);
    disk_end();
}

static int count_indexed(const struct plog *log)
{
    int count = 0;
    for (size_t i = 0; i < log->segments.count; i++)
        count += log->segments.items[i]->indexed;
    return count;
}

/* A log can be larger than the memory by far, and each segment has an index. */
Test(plog, only_indexes_in_use_are_in_memory)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    struct plog_time found;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    append(log, 1, 200);
    cr_assert_eq(plog_save(log), OK);
    plog_close(log);
    cr_assert_eq(open_log(disk, 0, true, &log), OK);
    cr_assert_eq(plog_find_time(log, 1000 + 990, 1000, &found), OK);
    cr_assert_eq(found.offset, 990);
    cr_assert_eq(plog_find_latest(log, 1000, &found), OK);
    cr_assert_eq(found.offset, 999);
    cr_assert_leq(count_indexed(log), 2); /* Not those of all segments before it. */
    for (int round = 0; round < 3; round++) {
        for (int64_t offset = 0; offset < 1000; offset += 3) {
            cr_assert_eq(first_at(log, offset), offset / 5 * 5);
            cr_assert_eq(plog_find_time(log, 1000 + offset, 1000, &found), OK);
            cr_assert_eq(found.offset, offset);
        }
        cr_assert_eq(count_indexed(log), log->segments.count);
        if (round == 1) /* As if its file had been found damaged. */
            cr_assert_eq(segment_rebuild_index(log->segments.items[3], 200), OK);
        plog_close_idle(log);
        plog_close_idle(log);
        cr_assert_eq(count_indexed(log), 1);
    }
    plog_close(log);
    disk_end();
}

static void abort_transaction(struct plog *log, int64_t producer_id)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf bytes = {0};
    batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {(const uint8_t *)"x", 1}});
    meta.attributes = BATCH_TRANSACTIONAL;
    meta.producer_id = producer_id;
    meta.producer_epoch = 0;
    meta.base_sequence = 0;
    batch_finish(&writer, &meta, &bytes);
    batch_stamp(bytes.data, log->end_offset, 1);
    cr_assert_eq(plog_append(log, bytes.data, bytes.size, 0), OK);
    bytes.size = 0;
    txn_marker_write(producer_id, 0, (struct txn_marker){false, 1}, 0, &bytes);
    batch_stamp(bytes.data, log->end_offset, 1);
    cr_assert_eq(plog_append(log, bytes.data, bytes.size, 0), OK);
    buf_free(&writer.records);
    buf_free(&bytes);
}

/* Or each small piece that somebody reads would come with a list of all that were ever aborted behind it. */
Test(plog, a_piece_comes_with_its_own_aborted_transactions)
{
    enum { COUNT = 500 };
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    for (int64_t id = 1; id <= COUNT; id++)
        abort_transaction(log, id);
    cr_expect_leq(log->dirty.count, 5 * log->segments.count, "each abort holds a descriptor");
    for (int64_t offset = 0; offset < log->end_offset; offset += 7) {
        struct plog_slice slice;
        aborted_list aborted = {0};
        cr_assert_eq(
            plog_read(log, &(struct plog_want){offset, log->end_offset, 300, .whole_batch = true}, &slice),
            OK);
        int64_t end = plog_slice_end(log, offset, &slice, log->end_offset);
        cr_assert_eq(plog_aborted(log, offset, end, &aborted), OK);
        cr_assert(aborted.count > 0 && aborted.count < 20);
        cr_assert_eq(aborted.items[0].first_offset, offset / 2 * 2);
        vec_free(&aborted);
        file_unref(slice.file);
    }
    plog_close(log);
    disk_end();
}

/* A log is read piece by piece, and the edge of one may lie between a marker's header and what it says. */
Test(plog, a_start_misses_no_end_of_a_transaction)
{
    enum { COUNT = 500 };
    config.segment_bytes = 1 << 30;
    for (int32_t shift = 1; shift <= 30; shift++) {
        struct disk *disk = disk_begin(1);
        struct plog *log;
        aborted_list aborted = {0};
        cr_assert_eq(open_log(disk, 0, false, &log), OK);
        append_at(log, 0, 1, shift);
        for (int64_t id = 1; id <= COUNT; id++)
            abort_transaction(log, id);
        plog_close(log);
        cr_assert_eq(open_log(disk, 0, false, &log), OK);
        cr_assert_eq(log->producers.open.count, 0, "behind %d records", shift);
        cr_assert_eq(plog_aborted(log, 0, log->end_offset, &aborted), OK);
        cr_assert_eq(aborted.count, COUNT);
        vec_free(&aborted);
        plog_close(log);
        disk_end();
    }
}

/* A marker that is not replicated may be cut away again, and what it ended is open then. */
Test(plog, readers_wait_for_ends_that_are_not_replicated)
{
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(open_log(disk, 0, false, &log), OK);
    for (int64_t id = 1; id <= 3; id++) {
        abort_transaction(log, id);
        cr_assert_eq(plog_roll(log), OK); /* Leaves a snapshot of the producers. */
    }
    cr_assert_eq(plog_cut_end(log, 4), OK);
    cr_assert_eq(producers_first_unstable(&log->producers), 0);
    plog_close(log);
    cr_assert_eq(open_log(disk, 0, true, &log), OK);
    cr_assert_eq(plog_find_unreplicated(log, 4), OK);
    cr_assert_eq(producers_first_unstable(&log->producers), INT64_MAX);
    cr_assert_eq(plog_find_unreplicated(log, 3), OK);
    cr_assert_eq(producers_first_unstable(&log->producers), 2);
    plog_close(log);
    disk_end();
}
