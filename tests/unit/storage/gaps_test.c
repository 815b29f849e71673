/* gaps_test.c - logs that Kafka compacted: their gaps are no damage, and later holes still are. */
#include "common/crc32c.h"
#include "common/cursor.h"
#include "storage/proof.h"
#include "storage/scrub.h"
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { SEEDS = 150, OFFSETS_MAX = 1000 };
enum fate { KEPT, EMPTIED, DROPPED };

static const struct logger quiet;

struct copy { /* Of the world's twin, in the directory "kafka". */
    struct world world;
    struct disk *disk;
    bool has_record[OFFSETS_MAX], has_batch[OFFSETS_MAX];
    bool txn_survives[PRODUCERS];
    int64_t size;
};

static void put_file(struct copy *copy, const char *name, const void *data, size_t size)
{
    char path[SEGMENT_PATH_MAX];
    cr_assert_gt(snprintf(path, sizeof path, "kafka/%s", name), 0);
    cr_assert_eq(plog_write_file(copy->disk, path, size ? data : "", size, NULL), OK);
}

static void put_segment_file(struct copy *copy, int64_t base, const char *ending, const struct buf *bytes)
{
    char name[64];
    cr_assert_gt(snprintf(name, sizeof name, "%020lld%s", (long long)base, ending), 0);
    put_file(copy, name, bytes->data, bytes->size);
}

static void put_emptied(const struct record_batch *batch, struct buf *out)
{
    buf_put(out, batch->data, BATCH_HEADER);
    uint8_t *header = out->data + out->size - BATCH_HEADER;
    put_be32(header + 8, BATCH_HEADER - BATCH_PREFIX);
    put_be16(header + BATCH_ATTRIBUTES_AT, (uint16_t)(batch->attributes & ~BATCH_CODEC));
    put_be32(header + BATCH_HEADER - 4, 0);
    put_be32(header + BATCH_CRC_AT,
             crc32c(0, header + BATCH_ATTRIBUTES_AT, BATCH_HEADER - BATCH_ATTRIBUTES_AT));
}

/* A marker stays as long as a batch of its transaction does. */
static void clean_batch(struct copy *copy, const struct record_batch *batch, enum fate fate, struct buf *out)
{
    bool control = batch->attributes & BATCH_CONTROL;
    if (batch->attributes & BATCH_TRANSACTIONAL) {
        bool *survives = &copy->txn_survives[batch->producer_id];
        fate = control && *survives ? KEPT : fate;
        *survives = !control && (*survives || fate != DROPPED);
    }
    if (fate == KEPT)
        buf_put(out, batch->data, (size_t)batch->size);
    if (fate == EMPTIED)
        put_emptied(batch, out);
    for (int64_t offset = batch->base_offset; offset < batch_next_offset(batch); offset++) {
        copy->has_batch[offset] = fate != DROPPED;
        copy->has_record[offset] = fate == KEPT;
    }
}

static void clean_segment(struct copy *copy, const struct segment *segment)
{
    struct buf bytes = {0}, cleaned = {0};
    struct record_batch batch;
    bool drop_all = draw(&copy->world, 4) == 0;
    cr_assert_eq(plog_read_file(copy->disk, segment->path, &bytes), OK);
    for (size_t at = 0; at < bytes.size; at += (size_t)batch.size) {
        cr_assert_eq(batch_view(bytes.data + at, bytes.size - at, &batch), OK);
        clean_batch(copy, &batch, drop_all ? DROPPED : (enum fate)draw(&copy->world, 3), &cleaned);
    }
    put_segment_file(copy, segment->base, ".log", &cleaned);
    copy->size += (int64_t)cleaned.size;
    if (draw(&copy->world, 2) && !copy->world.twin->tallied) { /* Preallocated, and never filled. */
        bytes.size = 0;
        buf_put_zero(&bytes, 240);
        put_segment_file(copy, segment->base, ".index", &bytes);
        put_segment_file(copy, segment->base, ".timeindex", &bytes);
    }
    buf_free(&bytes);
    buf_free(&cleaned);
}

static void reopen(struct copy *copy, bool clean, int64_t recovery_point)
{
    struct world *world = &copy->world;
    plog_close(world->log);
    struct plog_how how = {.disk = copy->disk,
                           .logger = &quiet,
                           .dir = "kafka",
                           .config = &world->config,
                           .recovery_point = recovery_point,
                           .clean = clean};
    cr_assert_eq(plog_open(&how, &world->log), OK);
}

/* Leaves the compacted copy open as the world's log. */
static void begin_copy(struct copy *copy, uint64_t seed)
{
    static const char epochs[] = "0\n1\n1 0\n";
    struct world *world = &copy->world;
    memset(copy, 0, sizeof *copy);
    begin_world(world, seed);
    copy->disk = &world->disk.disk;
    write_some(world, draw(world, 4) ? 80 : 8);
    settle(world);
    cr_assert_eq(copy->disk->ops->make_dir(copy->disk, "kafka"), OK);
    for (size_t i = 0; i < world->twin->segments.count; i++)
        clean_segment(copy, world->twin->segments.items[i]);
    put_file(copy, "leader-epoch-checkpoint", epochs, strlen(epochs));
    bool clean = draw(world, 2);
    reopen(copy, clean, draw(world, 2) ? world->twin->end_offset : 0);
    cr_assert_eq(world->log->end_offset, world->twin->end_offset, "seed %d", (int)seed);
    /* One empty batch is added if the log ended in a gap. */
    bool *last = &copy->has_batch[world->twin->end_offset - 1];
    cr_assert_eq(plog_size(world->log), copy->size + (*last ? 0 : BATCH_HEADER), "seed %d", (int)seed);
    *last = true;
}

/* Each offset yields the batch that holds it, or the next one, and the batches lead to the log's end. */
static void check_reads(struct copy *copy, bool exact)
{
    struct plog *log = copy->world.log;
    struct buf bytes = {0};
    struct record_batch batch;
    for (int64_t offset = 0; offset < log->end_offset; offset++) {
        bytes.size = 0;
        struct plog_want want = {offset, INT64_MAX, 1, .whole_batch = true, .careful = offset % 2};
        cr_assert_eq(plog_read_into(log, &want, &bytes), OK, "offset %d", (int)offset);
        cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK, "offset %d", (int)offset);
        cr_assert(batch_crc_ok(&batch) && batch_next_offset(&batch) > offset);
        for (int64_t passed = offset; exact && passed < batch.base_offset; passed++)
            cr_assert_not(copy->has_batch[passed]);
    }
    buf_free(&bytes);
    cr_assert_eq(scrub_all(&copy->world, NULL), 0);
}

static void check_records(struct copy *copy)
{
    seen_list all = {0}, left = {0};
    size_t count = 0;
    read_committed(copy->world.twin, 0, &all);
    read_committed(copy->world.log, 0, &left);
    for (size_t i = 0; i < all.count; i++) {
        if (!copy->has_record[all.items[i].offset])
            continue;
        cr_assert_lt(count, left.count);
        cr_assert_eq(left.items[count].offset, all.items[i].offset);
        cr_assert_eq(left.items[count++].value, all.items[i].value);
        struct plog_time found;
        cr_assert_eq(plog_find_time(copy->world.log, all.items[i].timestamp, INT64_MAX, &found), OK);
        cr_assert(found.offset >= 0 && found.offset <= all.items[i].offset && copy->has_record[found.offset]);
    }
    cr_assert_eq(count, left.count);
    vec_free(&all);
    vec_free(&left);
}

static void last_values(struct plog *log, int values[KEYS])
{
    seen_list seen = {0};
    read_committed(log, 0, &seen);
    for (int key = 0; key < KEYS; key++)
        values[key] = TOMBSTONE;
    for (size_t i = 0; i < seen.count; i++)
        values[seen.items[i].key] = seen.items[i].value;
    vec_free(&seen);
}

Test(gaps, are_served_after_any_restart_and_after_compaction)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct copy copy;
        struct world *world = &copy.world;
        int before[KEYS], after[KEYS];
        begin_copy(&copy, seed);
        for (int life = 0; life < 3; life++) {
            check_reads(&copy, true);
            check_records(&copy);
            if (life == 1)
                cr_assert_eq(plog_save(world->log), OK);
            reopen(&copy, life == 1, 0);
        }
        last_values(world->log, before);
        compact_all(world, world->log);
        check_reads(&copy, false);
        reopen(&copy, false, 0);
        check_reads(&copy, false);
        last_values(world->log, after);
        cr_assert_arr_eq(before, after, sizeof before);
        cr_assert_eq(world->log->end_offset, world->twin->end_offset);
        end_world(world);
    }
}

Test(gaps, a_log_is_truncated_anywhere)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct copy copy;
        struct world *world = &copy.world;
        begin_copy(&copy, seed);
        int64_t offset = draw(world, (int)world->log->end_offset);
        if (draw(world, 2))
            offset = world->log->segments.items[plog_segment_at(world->log, offset)]->base;
        cr_assert_eq(plog_cut_end(world->log, offset), OK);
        cr_assert_leq(world->log->end_offset, offset);
        cr_assert_leq(world->log->gaps_end, plog_active(world->log)->base);
        int64_t end = world->log->end_offset;
        check_reads(&copy, true);
        reopen(&copy, false, 0);
        cr_assert_eq(world->log->end_offset, end, "seed %d", (int)seed);
        check_reads(&copy, true);
        end_world(world);
    }
}

/* As after a power failure: a segment that this broker wrote has lost all it had, and its digest. */
Test(gaps, a_later_hole_is_not_taken_for_one)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct copy copy;
        struct world *world = &copy.world;
        begin_copy(&copy, seed);
        int64_t end = world->log->end_offset;
        for (int i = 0; i < 2; i++) {
            write_some(world, 1);
            cr_assert_eq(plog_roll(world->log), OK);
        }
        put_segment_file(&copy, end, ".log", &(struct buf){0});
        put_segment_file(&copy, end, ".digest", &(struct buf){0});
        reopen(&copy, false, 0);
        cr_assert_eq(world->log->end_offset, end);
        check_reads(&copy, true);
        end_world(world);
    }
}

Test(gaps, the_last_batch_before_one_is_repaired)
{
    int repaired = 0;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct copy copy;
        struct buf good = {0};
        struct file *file;
        bool all;
        begin_copy(&copy, seed);
        struct plog *log = copy.world.log;
        struct segment *first = log->segments.items[0];
        if (first->size > 0 && !copy.has_batch[log->segments.items[1]->base - 1]) {
            cr_assert_eq(plog_read_file(copy.disk, first->path, &good), OK);
            cr_assert_eq(segment_file(first, false, &file), OK);
            cr_assert_eq(file->ops->write(file, first->size - 1, "?", 1), OK);
            cr_assert_eq(scrub_all(&copy.world, NULL), 1);
            struct rot rot = log->rotten.items[0];
            cr_assert_eq(plog_mend(log, &rot, good.data + rot.pos, good.size - (size_t)rot.pos, &all), OK);
            cr_assert(all);
            check_reads(&copy, true);
            repaired++;
        }
        buf_free(&good);
        end_world(&copy.world);
    }
    cr_assert_gt(repaired, 0);
}

Test(gaps, a_damaged_checkpoint_of_them_is_rebuilt)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct copy copy;
        begin_copy(&copy, seed);
        put_file(&copy, plog_gaps_name, "fourteen bytes", 14);
        reopen(&copy, false, 0);
        cr_assert_eq(copy.world.log->end_offset, copy.world.twin->end_offset);
        check_reads(&copy, true);
        end_world(&copy.world);
    }
}

/* ---- what a read costs ---- */

/* Without them each read would scan the segment from its start. */
Test(gaps, a_saved_index_is_loaded_with_all_of_its_entries)
{
    struct world world;
    begin_world(&world, 1);
    write_some(&world, 100);
    settle(&world);
    struct segment *segment = world.log->segments.items[0];
    size_t count = segment->index.count;
    cr_assert_gt(count, 0);

    plog_close_idle(world.log);
    plog_close_idle(world.log);
    cr_assert(!segment->indexed);

    cr_assert_eq(segment_load_index(segment, world.config.index_interval_bytes), OK);
    cr_expect_eq(segment->index.count, count);
    end_world(&world);
}

static void append_at(struct plog *log, int64_t offset, bool is_corrupt)
{
    struct batch_writer writer = {0};
    struct buf batch = {0};
    batch_add(&writer, &(struct record_data){0});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);
    batch_stamp(batch.data, offset, 1);
    batch.data[batch.size - 1] ^= is_corrupt;

    cr_assert_eq(plog_append(log, batch.data, batch.size, 0), OK);
    buf_free(&writer.records);
    buf_free(&batch);
}

/* The read runs on an event loop, and looks only at headers. */
Test(gaps, a_read_leaves_the_checksum_before_a_gap_to_its_proof)
{
    struct world world;
    struct plog_slice slice;
    begin_world(&world, 1);
    append_at(world.log, 0, true);
    append_at(world.log, 5, false);
    cr_assert_eq(
        plog_read(world.log, &(struct plog_want){.offset = 2, .limit = 6, .max_bytes = 1000}, &slice), OK);

    struct proof proof;
    proof_begin(&proof, world.log, 2, &slice);
    cr_expect(!proof_work(&proof, &(int64_t){1 << 20}));
    cr_expect_eq(proof.err, ERR_CORRUPT);

    proof_free(&proof);
    file_unref(slice.file);
    end_world(&world);
}
