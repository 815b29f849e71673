/* scrub_test.c - bits flip on disk: all are found, nobody gets to read them, and a twin's bytes mend them. */
#include "broker/core/replica/partition.h"
#include "storage/scrub.h"
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>

enum { ALL_BYTES = 1 << 20 };

static void read_file(struct world *world, const char *path, struct buf *out)
{
    out->size = 0;
    cr_assert_eq(plog_read_file(&world->disk.disk, path, out), OK);
}

static void write_byte(struct world *world, const char *path, int64_t pos, uint8_t byte)
{
    struct file *file;
    cr_assert_eq(world->disk.disk.ops->open(&world->disk.disk, path, 0, &file), OK);
    cr_assert_eq(file->ops->write(file, pos, &byte, 1), OK);
    file_unref(file);
}

/* Goes through the log as far as it can be read; every batch that comes must be good. */
static int64_t read_good(struct plog *log)
{
    struct buf bytes = {0};
    int64_t next = log->start_offset;
    enum err err = OK;
    while (next < log->end_offset && !err) {
        struct record_batch batch;
        bytes.size = 0;
        err = plog_read_into(log, &(struct plog_want){next, INT64_MAX, 500, .whole_batch = true}, &bytes);
        for (size_t at = 0; !err && at < bytes.size && !batch_view(bytes.data + at, bytes.size - at, &batch);
             at += (size_t)batch.size) {
            cr_assert(batch_crc_ok(&batch), "a reader got what is rotten, at %lld",
                      (long long)batch.base_offset);
            next = batch_next_offset(&batch);
        }
    }
    cr_assert(!err || err == ERR_CORRUPT);
    buf_free(&bytes);
    return next;
}

static enum err mend(struct world *world)
{
    struct buf bytes = {0};
    const struct rot rot = world->log->rotten.items[0];
    struct plog_want want = {rot.offset, INT64_MAX, draw(world, 2) ? ALL_BYTES : draw(world, 500),
                             .whole_batch = true};
    bool all;
    cr_assert_eq(plog_read_into(world->twin, &want, &bytes), OK);
    enum err err = plog_mend(world->log, &rot, bytes.data, bytes.size, &all);
    cr_assert(err || all || vec_last(&world->log->rotten).pos > rot.pos,
              "the rest is not known to be rotten");
    buf_free(&bytes);
    return err;
}

static struct segment *any_segment(struct world *world)
{
    struct segment *segment;
    do
        segment = world->log->segments.items[draw(world, (int)world->log->segments.count)];
    while (segment->size == 0);
    return segment;
}

/* Yields its position. */
static size_t any_batch(struct world *world, const struct buf *bytes, struct record_batch *batch)
{
    size_t pos = 0;
    while (!batch_view(bytes->data + pos, bytes->size - pos, batch) &&
           pos + (size_t)batch->size < bytes->size && draw(world, 6))
        pos += (size_t)batch->size;
    return pos;
}

Test(scrub, finds_each_flipped_bit_and_mends_it)
{
    for (uint64_t seed = 0; seed < 400; seed++) {
        struct world world;
        struct buf good = {0}, now = {0};
        begin_world(&world, seed);
        world.log->config.compact = false;
        for (int i = 0; i < 3; i++, world.epoch++)
            write_some(&world, 1 + draw(&world, 30));
        cr_assert_eq(scrub_all(&world, NULL), 0);
        struct segment *segment = any_segment(&world);
        read_file(&world, segment->path, &good);
        int64_t first = draw(&world, (int)segment->size);
        int64_t last = draw(&world, 2) ? first : first + draw(&world, 700);
        for (int64_t pos = first; pos <= last && pos < segment->size; pos++)
            write_byte(&world, segment->path, pos, (uint8_t)(good.data[pos] ^ (1 << draw(&world, 8))));
        cr_assert_eq(scrub_all(&world, NULL), 1, "seed %d, byte %lld", (int)seed, (long long)first);
        cr_assert_eq(scrub_all(&world, NULL), 0, "it is told once");
        cr_assert_lt(read_good(world.log), world.log->end_offset);
        while (world.log->rotten.count) {
            cr_assert_eq(mend(&world), OK, "seed %d, bytes %lld to %lld", (int)seed, (long long)first,
                         (long long)last);
            scrub_all(&world, NULL);
        }
        read_file(&world, segment->path, &now);
        cr_assert(now.size == good.size && memcmp(now.data, good.data, good.size) == 0);
        cr_assert_eq(read_good(world.log), world.log->end_offset);
        buf_free(&good);
        buf_free(&now);
        end_world(&world);
    }
}

/* As a follower does who is not in sync, up to the first error. Each batch must be the twin's. */
static int64_t copy_carefully(struct world *world, int32_t max_bytes)
{
    struct buf got = {0}, good = {0};
    int64_t next = 0;
    size_t whole = 1;
    while (next < world->log->end_offset && whole) {
        struct record_batch batch;
        got.size = 0;
        if (plog_read_into(world->log, &(struct plog_want){next, INT64_MAX, max_bytes, true, .careful = true},
                           &got) ||
            batches_whole(got.data, got.size, &whole))
            break;
        for (size_t at = 0; at < whole && !batch_view(got.data + at, whole - at, &batch);
             at += (size_t)batch.size) {
            good.size = 0;
            cr_assert_eq(plog_read_into(world->twin,
                                        &(struct plog_want){next, INT64_MAX, 1, .whole_batch = true}, &good),
                         OK);
            if (good.size != (size_t)batch.size || memcmp(good.data, batch.data, good.size) != 0)
                cr_assert_fail("offset %lld of epoch %d was taken for %lld", (long long)batch.base_offset,
                               batch.leader_epoch, (long long)next);
            next = batch_next_offset(&batch);
        }
    }
    buf_free(&got);
    buf_free(&good);
    return next;
}

/* Nobody has scrubbed yet. */
Test(scrub, no_flipped_offset_or_epoch_is_copied)
{
    for (uint64_t seed = 0; seed < 3000; seed++) {
        struct world world;
        struct buf bytes = {0};
        struct record_batch batch;
        begin_world(&world, seed);
        for (int i = 0; i < 3; i++, world.epoch += 1 + draw(&world, 3))
            write_some(&world, 1 + draw(&world, 12));
        int32_t max_bytes = draw(&world, 2) ? 1 : draw(&world, 1000);
        cr_assert_eq(copy_carefully(&world, max_bytes), world.log->end_offset);
        struct segment *segment = any_segment(&world);
        read_file(&world, segment->path, &bytes);
        size_t pos = any_batch(&world, &bytes, &batch);
        pos += (size_t[]){7, 7, 7, 6, 3, 0, 15}[draw(&world, 7)];
        write_byte(&world, segment->path, (int64_t)pos, (uint8_t)(bytes.data[pos] ^ (1 << draw(&world, 8))));
        copy_carefully(&world, max_bytes);
        buf_free(&bytes);
        end_world(&world);
    }
}

Test(scrub, no_flipped_bit_passes_a_proof)
{
    for (uint64_t seed = 0; seed < 3000; seed++) {
        struct world world;
        struct buf bytes = {0};
        struct record_batch batch;
        begin_world(&world, seed);
        for (int i = 0; i < 3; i++, world.epoch += 1 + draw(&world, 3))
            write_some(&world, 1 + draw(&world, 20));
        int32_t max_bytes = draw(&world, 2) ? ALL_BYTES : draw(&world, 500);
        cr_assert_eq(consume(&world, 0, max_bytes), world.log->end_offset);
        struct segment *segment = any_segment(&world);
        read_file(&world, segment->path, &bytes);
        size_t pos = any_batch(&world, &bytes, &batch);
        pos +=
            (size_t)(int[]){7, 11, 26, draw(&world, BATCH_HEADER), draw(&world, batch.size)}[draw(&world, 5)];
        write_byte(&world, segment->path, (int64_t)pos, (uint8_t)(bytes.data[pos] ^ (1 << draw(&world, 8))));
        cr_assert_eq(consume(&world, 0, max_bytes), batch.base_offset, "seed %d", (int)seed);
        for (int64_t from = batch.base_offset; from <= batch_next_offset(&batch) + 2; from++)
            consume(&world, from, max_bytes);
        buf_free(&bytes);
        end_world(&world);
    }
}

Test(scrub, a_length_that_has_grown_is_not_taken_for_the_end_of_a_compacted_segment)
{
    struct world world;
    begin_world(&world, 1);
    write_some(&world, 30);
    settle(&world);
    write_some(&world, 3);
    world.log->clean_offset = plog_active(world.log)->base;
    cr_assert_eq(consume(&world, 0, ALL_BYTES), world.log->end_offset);
    write_byte(&world, world.log->segments.items[0]->path, 8, 1);
    cr_expect_eq(consume(&world, 0, ALL_BYTES), 0);
    end_world(&world);
}

Test(scrub, records_are_fresh_for_half_a_minute_at_least_and_a_whole_one_at_most)
{
    struct world world;
    struct buf bytes = {0};
    struct plog *log;
    int64_t offsets[100], times[100], now = 0;
    begin_world(&world, 1);
    write_some(&world, 300);
    cr_assert_eq(open_log(&world, "/third-0", 0, &log), OK);
    for (size_t i = 0; i < countof(times); i++) {
        bytes.size = 0;
        offsets[i] = log->end_offset;
        times[i] = now;
        cr_assert_eq(plog_read_into(world.twin,
                                    &(struct plog_want){offsets[i], INT64_MAX, 1, .whole_batch = true},
                                    &bytes),
                     OK);
        cr_assert_eq(plog_append(log, bytes.data, bytes.size, now), OK);
        now += draw(&world, draw(&world, 8) ? 9000 : 90000);
        for (size_t k = 0; k <= i; k++)
            cr_assert(plog_is_fresh(log, offsets[k], now) ? now - times[k] < 60000 : now - times[k] > 30000);
    }
    plog_close(log);
    buf_free(&bytes);
    end_world(&world);
}

/* No checksum covers it, and nobody would be given such a batch. */
Test(scrub, an_epoch_that_has_lost_its_sign_is_neither_taken_in_nor_kept_after_a_crash)
{
    struct world world;
    struct buf bytes = {0};
    begin_world(&world, 1);
    world.log->config.segment_bytes = ALL_BYTES;
    write_some(&world, 3);
    int64_t end = world.log->end_offset, pos = plog_active(world.log)->size;
    write_some(&world, 1);
    read_file(&world, plog_active(world.log)->path, &bytes);
    bytes.data[pos + 12] ^= 0x80;
    write_byte(&world, plog_active(world.log)->path, pos + 12, bytes.data[pos + 12]);
    char *dir = mem_copy_str(str_of(world.log->dir));
    struct plog_how how = {
        .disk = world.log->disk, .logger = world.log->logger, .dir = dir, .config = &world.config};
    how.start_offset = world.log->end_offset;
    write_some(&world, 1);
    int64_t all = world.log->end_offset;
    plog_close(world.log);
    cr_assert_eq(plog_open(&how, &world.log), OK);
    cr_expect_eq(world.log->end_offset, all, "it is deleted, and what stands behind it is good");
    plog_close(world.log);
    cr_assert_eq(open_log(&world, dir, 0, &world.log), OK);
    cr_expect_eq(world.log->end_offset, end);
    cr_expect_eq(plog_append(world.log, bytes.data + pos, bytes.size - (size_t)pos, 0), ERR_CORRUPT);
    mem_free(dir);
    buf_free(&bytes);
    end_world(&world);
}

Test(scrub, a_batch_whose_offset_has_fallen_out_of_its_segment_is_cut_away)
{
    for (int before = 0; before < 20; before++) {
        struct world world;
        begin_world(&world, 1);
        world.log->config.segment_bytes = ALL_BYTES;
        write_some(&world, 20);
        cr_assert_eq(plog_roll(world.log), OK);
        write_some(&world, before);
        int64_t end = world.log->end_offset, pos = plog_active(world.log)->size;
        write_some(&world, 1);
        cr_assert_lt(end, 256);
        write_byte(&world, plog_active(world.log)->path, pos + 7, 0);
        if (before % 2)
            cr_assert_eq(segment_rebuild_index(plog_active(world.log), 1), OK);
        cr_assert_eq(plog_cut_end(world.log, end), OK);
        cr_expect(world.log->end_offset == end && plog_active(world.log)->size == pos);
        end_world(&world);
    }
}

Test(scrub, what_has_rotted_in_front_of_the_start_holds_nobody_up)
{
    struct world world;
    struct buf bytes = {0};
    struct record_batch first;
    begin_world(&world, 1);
    world.log->config.segment_bytes = ALL_BYTES;
    write_some(&world, 5);
    read_file(&world, plog_active(world.log)->path, &bytes);
    cr_assert_eq(batch_view(bytes.data, bytes.size, &first), OK);
    plog_cut_start(world.log, batch_next_offset(&first));
    write_byte(&world, plog_active(world.log)->path, 6, 1);
    struct plog_want want = {world.log->start_offset, INT64_MAX, 1, true, true};
    cr_expect_eq(plog_read_into(world.log, &want, &bytes), OK);
    buf_free(&bytes);
    end_world(&world);
}

/* A gap makes a read check the batch before it, but nothing would repair one that is deleted. */
Test(scrub, a_corrupt_deleted_batch_does_not_stop_a_consumer_in_the_gap_after_it)
{
    struct world world;
    struct batch_writer writer = {0};
    struct buf bytes = {0};
    begin_world(&world, 1);
    world.log->config.segment_bytes = ALL_BYTES;

    for (struct batch_meta meta = BATCH_META_NONE; meta.base_offset <= 5; meta.base_offset += 5) {
        bytes.size = 0;
        batch_add(&writer, &(struct record_data){.timestamp = world.wall_ms});
        batch_finish(&writer, &meta, &bytes);
        cr_assert_eq(plog_append(world.log, bytes.data, bytes.size, 0), OK);
        cr_assert_eq(plog_append(world.twin, bytes.data, bytes.size, 0), OK);
    }

    write_byte(&world, plog_active(world.log)->path, BATCH_HEADER, 0xff);
    cr_expect_eq(consume(&world, 2, ALL_BYTES), 2);
    plog_cut_start(world.log, 1);
    cr_expect_eq(consume(&world, 2, ALL_BYTES), 6);

    buf_free(&writer.records);
    buf_free(&bytes);
    end_world(&world);
}

Test(scrub, what_has_rotted_at_the_start_is_known_until_it_is_deleted)
{
    struct world world;
    struct buf bytes = {0};
    struct record_batch first, second;
    begin_world(&world, 1);
    world.log->config.segment_bytes = ALL_BYTES;
    write_some(&world, 5);
    read_file(&world, plog_active(world.log)->path, &bytes);
    cr_assert_eq(batch_view(bytes.data, bytes.size, &first), OK);
    cr_assert_eq(batch_view(bytes.data + first.size, bytes.size - (size_t)first.size, &second), OK);
    plog_cut_start(world.log, second.base_offset);
    int64_t pos = first.size + second.size - 1;
    write_byte(&world, plog_active(world.log)->path, pos, (uint8_t)~bytes.data[pos]);
    cr_assert_eq(scrub_all(&world, NULL), 1);
    plog_retain(world.log, 0, 0);
    cr_expect_eq(world.log->rotten.count, 1);
    plog_cut_start(world.log, batch_next_offset(&second));
    cr_expect_eq(world.log->rotten.count, 0);
    buf_free(&bytes);
    end_world(&world);
}

/* Each replica begins its segments where it likes, and answers from one of them at a time. */
Test(scrub, mends_what_reaches_across_the_segments_of_the_twin)
{
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct world world;
        struct buf good = {0}, now = {0};
        begin_world(&world, seed);
        world.log->config.compact = false;
        world.log->config.segment_bytes = 4 * world.config.segment_bytes;
        write_some(&world, 200);
        struct segment *segment = any_segment(&world);
        read_file(&world, segment->path, &good);
        int64_t first = draw(&world, (int)segment->size), last = first + draw(&world, (int)segment->size);
        for (int64_t pos = first; pos <= last && pos < segment->size; pos++)
            write_byte(&world, segment->path, pos, (uint8_t)~good.data[pos]);
        while (scrub_all(&world, NULL) || world.log->rotten.count) {
            read_good(world.log);
            cr_assert_eq(mend(&world), OK, "seed %d", (int)seed);
        }
        read_file(&world, segment->path, &now);
        cr_assert(now.size == good.size && memcmp(now.data, good.data, good.size) == 0);
        buf_free(&good);
        buf_free(&now);
        end_world(&world);
    }
}

/* Of compacted logs each has batches of its own: what is put in must be what was there. */
Test(scrub, mends_compacted_logs_with_the_same_batches_only)
{
    int mended = 0, refused = 0, unseen = 0;
    for (uint64_t seed = 0; seed < 400; seed++) {
        struct world world;
        struct buf good = {0}, now = {0};
        begin_world(&world, seed);
        for (int i = 0; i < 4; i++) {
            write_some(&world, 1 + draw(&world, 30));
            settle(&world);
            if (draw(&world, 2))
                compact_all(&world, world.log);
            if (draw(&world, 2))
                compact_all(&world, world.twin);
        }
        cr_assert_eq(scrub_all(&world, NULL), 0);
        struct segment *segment = any_segment(&world);
        read_file(&world, segment->path, &good);
        int64_t pos = draw(&world, (int)segment->size);
        write_byte(&world, segment->path, pos, (uint8_t)(good.data[pos] ^ (1 << draw(&world, 8))));
        /* An offset may change and still be between those of its neighbours. */
        bool found = scrub_all(&world, NULL);
        unseen += !found;
        enum err err = found ? mend(&world) : ERR_INVALID;
        cr_assert(err == OK || err == ERR_INVALID);
        read_file(&world, segment->path, &now);
        cr_assert(err || memcmp(now.data, good.data, good.size) == 0, "seed %d, byte %lld", (int)seed,
                  (long long)pos);
        mended += err == OK;
        refused += err != OK;
        buf_free(&good);
        buf_free(&now);
        end_world(&world);
    }
    cr_assert_lt(unseen, 20);
    cr_assert_gt(mended, 50);
    cr_assert_gt(refused, 50);
}

/* The log goes on meanwhile. What is found in a file that it has left is no damage. */
static void change(struct world *world)
{
    int what = draw(world, 4);
    if (what == 0) {
        settle(world);
        compact_all(world, world->log);
    } else if (what == 1 && world->log->end_offset > world->log->start_offset) {
        plog_cut_start(world->log, world->log->start_offset +
                                       draw(world, (int)(world->log->end_offset - world->log->start_offset)));
    } else if (what == 2) {
        int64_t end = world->log->end_offset - draw(world, 20);
        cr_assert_eq(
            plog_cut_end(world->log, end > world->log->start_offset ? end : world->log->start_offset), OK);
        cr_assert_eq(plog_cut_end(world->twin, world->log->end_offset), OK);
    } else {
        write_some(world, draw(world, 10));
    }
}

Test(scrub, sees_no_damage_where_the_log_has_changed)
{
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct world world;
        begin_world(&world, seed);
        write_some(&world, 100);
        cr_assert_eq(scrub_all(&world, change), 0, "seed %d", (int)seed);
        end_world(&world);
    }
}

Test(scrub, times_of_a_removed_segment_stay_unknown_while_nobody_asks)
{
    struct world world;
    struct plog_time found;
    begin_world(&world, 1);
    while (world.log->segments.count < 2)
        write_some(&world, 10);
    plog_close_files(world.log);
    struct segment *first = world.log->segments.items[0];
    struct disk *disk = &world.disk.disk;
    for (int i = 1; i < SEGMENT_FILES; i++) {
        char path[SEGMENT_PATH_MAX];
        segment_path(first, segment_endings[i], path);
        disk->ops->remove(disk, path);
    }
    struct file *stump;
    cr_assert_eq(segment_file(first, false, &stump), OK);
    cr_assert_eq(stump->ops->truncate(stump, 1), OK);
    for (int i = 0; i < 3; i++) {
        cr_assert_neq(segment_load_index(first, 1), ERR_IO);
        cr_assert_eq(plog_find_time(world.log, 0, INT64_MAX, &found), ERR_CORRUPT, "round %d", i);
        plog_close_files(world.log);
    }
    end_world(&world);
}
