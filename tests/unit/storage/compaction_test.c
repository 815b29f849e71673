/* compaction_test.c - random logs, held against what a reader must see before and after compaction. */
#include "common/siphash.h"
#include "storage/cleaner.h"
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>
#include <stdio.h>

/* ---- the model ---- */

enum {
    EXACTLY = 1,    /* All that could be compacted is. Otherwise a part of it may still be as it was. */
    TOMBSTONES = 2, /* The last tombstones are still there. */
    NO_TOMBSTONES = 4,
};

/* The number of the last record of each key below `end`; -1: none. */
static void find_last(const seen_list *seen, int64_t end, int last[KEYS])
{
    for (int key = 0; key < KEYS; key++)
        last[key] = -1;
    for (size_t i = 0; i < seen->count && seen->items[i].offset < end; i++)
        last[seen->items[i].key] = (int)i;
}

static void check_segments(struct plog *log)
{
    plog_check(log);
    for (size_t i = 0; i + 1 < log->segments.count; i++) {
        struct segment *segment = log->segments.items[i];
        struct batch_scan scan;
        struct record_batch batch;
        struct file *file;
        int64_t next = segment->base;
        cr_assert_eq(segment_file(segment, false, &file), OK);
        cr_assert_eq(segment->size, file->ops->size(file));
        scan_init(&scan, file, 0, segment->size, true);
        for (; !scan_next(&scan, &batch); next = batch_next_offset(&batch))
            cr_assert_geq(batch.base_offset, next);
        cr_assert_eq(scan.pos, scan.end);
        cr_assert_eq(next, log->segments.items[i + 1]->base, "a hole, as if records were lost");
        scan_free(&scan);
    }
}

/* Is the log what compaction may make of its twin? */
static void check_log(struct world *world, int how)
{
    seen_list all = {0}, left = {0};
    int last[KEYS], last_clean[KEYS];
    size_t at = 0;
    int64_t clean = world->log->clean_offset;
    check_segments(world->log);
    read_committed(world->twin, world->twin->start_offset, &all);
    read_committed(world->log, world->log->start_offset, &left);
    find_last(&all, INT64_MAX, last);
    find_last(&all, clean, last_clean);
    for (int i = 0; i < (int)all.count; i++) {
        const struct seen *old = &all.items[i], *new = at < left.count ? &left.items[at] : NULL;
        bool found = new &&new->offset == old->offset;
        if (found)
            cr_assert(new->key == old->key &&new->value == old->value &&new->timestamp == old->timestamp);
        at += found;
        bool tombstone = old->value == TOMBSTONE, old_part = old->offset < clean;
        if (last[old->key] == i && (!tombstone || (how & TOMBSTONES)))
            cr_assert(found, "the last record of key %d is gone, offset %lld", old->key,
                      (long long)old->offset);
        if ((how & EXACTLY) && !old_part)
            cr_assert(found, "a new record is gone, offset %lld", (long long)old->offset);
        if ((how & EXACTLY) && old_part &&
            (last_clean[old->key] != i || (tombstone && (how & NO_TOMBSTONES))))
            cr_assert(!found, "offset %lld is still there, clean up to %lld", (long long)old->offset,
                      (long long)clean);
    }
    cr_assert_eq(at, left.count, "there is a record that nobody wrote");
    vec_free(&all);
    vec_free(&left);
}

static void check_producers(struct world *world)
{
    for (int i = 1; i < PRODUCERS; i++) {
        const struct producer *producer = producers_find(&world->log->producers, i);
        if (world->producers[i].sequence == 0 && world->producers[i].epoch == 0)
            continue;
        cr_assert_not_null(producer);
        cr_assert_eq(producer->epoch, world->producers[i].epoch);
        cr_assert_eq(producer->txn_first_offset >= 0, world->producers[i].open);
        if (world->producers[i].sequence)
            cr_assert_eq(producer->batches[producer->batch_count - 1].last_sequence,
                         world->producers[i].sequence - 1);
    }
}

/* ---- compaction ---- */

static bool wall_doubted;

static enum err clean(struct world *world, size_t keys, void (*between)(struct world *world))
{
    struct clean_need need;
    struct clean_how how = {.wall_ms = world->wall_ms,
                            .wall_doubted = wall_doubted,
                            .map_bytes = (keys + 1) * sizeof(struct key_slot),
                            .map_load = 1,
                            .write_bytes = (size_t)draw(world, 2000),
                            .secret = {1, 2}};
    struct cleaner *cleaner;
    cr_assert_eq(cleaner_look(world->log, stable_offset(world->log), world->wall_ms, &need), OK);
    if (need.from >= need.to)
        return ERR_MISSING;
    enum err err = cleaner_begin(world->log, &need, &how, &cleaner);
    if (err)
        return err;
    while (cleaner_next(cleaner, world->log)) {
        bool enough = world->disk.room < 0;
        world->disk.room =
            enough ? cleaner_needs(cleaner) : world->disk.room; /* What it asks for has to do. */
        cleaner_work(cleaner);
        cr_assert(!enough || cleaner->err != ERR_FULL);
        world->disk.room = enough ? -1 : world->disk.room;
        if (between)
            between(world);
    }
    err = cleaner->err;
    cleaner_free(cleaner, err == ERR_IO ? NULL : world->log);
    return err;
}

static void clean_all(struct world *world, size_t keys)
{
    enum err err;
    while (!(err = clean(world, keys, NULL)))
        plog_check(world->log);
    cr_assert_eq(err, ERR_MISSING);
    cr_assert_eq(memory_disk_count(&world->disk, ".cleaned") + memory_disk_count(&world->disk, ".swap"), 0);
}

/* As after a crash of the process. */
static void reopen(struct world *world, int64_t recovery_point)
{
    int64_t clean_offset = world->log->clean_offset;
    plog_close(world->log);
    cr_assert_eq(open_log(world, "log", recovery_point, &world->log), OK);
    world->log->clean_offset = clean_offset;
}

Test(compaction, keeps_the_last_record_of_each_key_and_nothing_else)
{
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct world world;
        begin_world(&world, seed);
        for (int round = 0; round < 3; round++) {
            write_some(&world, 10 + draw(&world, 150));
            if (draw(&world, 2))
                settle(&world);
            clean_all(&world, (size_t)(draw(&world, 4) ? KEYS : 1 + draw(&world, KEYS)));
            check_log(&world, EXACTLY | TOMBSTONES);
            if (draw(&world, 2)) /* Even without its snapshots. */
                plog_keep_snapshots(world.log, INT64_MAX, INT64_MAX);
            reopen(&world, draw(&world, (int)world.log->end_offset + 1));
            check_log(&world, EXACTLY | TOMBSTONES);
            check_producers(&world);
        }
        end_world(&world);
    }
}

/* The last batch of a segment stays in any case, though it may be empty. */
static int count_markers(struct plog *log)
{
    int count = 0;
    struct buf bytes = {0};
    struct record_batch batch;
    for (int64_t next = 0; next < log->end_offset; next = batch_next_offset(&batch)) {
        bytes.size = 0;
        cr_assert_eq(
            plog_read_into(log, &(struct plog_want){next, INT64_MAX, 0, .whole_batch = true}, &bytes), OK);
        cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
        count += (batch.attributes & BATCH_CONTROL) != 0;
    }
    buf_free(&bytes);
    return count;
}

static void clean_again(struct world *world)
{
    world->log->clean_offset = 0;
    clean_all(world, KEYS);
}

Test(compaction, forgets_tombstones_and_markers_when_their_time_has_come)
{
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct world world;
        begin_world(&world, seed);
        write_some(&world, 200);
        settle(&world);
        clean_again(&world);
        world.wall_ms += RETENTION_MS - 1;
        clean_again(&world);
        check_log(&world, EXACTLY | TOMBSTONES);
        world.wall_ms += 1;
        clean_again(&world);
        check_log(&world, EXACTLY | NO_TOMBSTONES);
        for (int turn = 0; turn < 2; turn++) {
            world.wall_ms += RETENTION_MS;
            clean_again(&world);
        }
        if (seed % 2)
            plog_keep_snapshots(world.log, INT64_MAX, INT64_MAX);
        reopen(&world, world.log->end_offset);
        check_producers(&world);
        /* Once the producers are forgotten, markers go as well: first the data, then a horizon, then they. */
        producers_expire(&world.log->producers, INT64_MAX, INT64_MAX);
        for (int turn = 0; turn < 3; turn++) {
            world.wall_ms += RETENTION_MS;
            clean_again(&world);
        }
        cr_assert_leq(count_markers(world.log),
                      (int)world.log->segments.count + KEYS); /* Live data has one. */
        /* No older snapshot brings a transaction back that nothing would end any more. */
        plog_keep_snapshots(world.log, 0, world.log->end_offset - 1);
        reopen(&world, world.log->end_offset);
        cr_assert_eq(stable_offset(world.log), world.log->end_offset);
        check_log(&world, EXACTLY | NO_TOMBSTONES);
        end_world(&world);
    }
}

/* ---- in the middle of other things ---- */

static void follow(const seen_list *seen, size_t count, int values[KEYS])
{
    for (size_t i = 0; i < count; i++)
        values[seen->items[i].key] = seen->items[i].value;
}

/* Whoever read some of the old log and goes on in the new one ends with the same values. */
Test(compaction, nobody_who_reads_along_misses_a_deletion)
{
    for (uint64_t seed = 1; seed <= 100; seed++) {
        enum err err;
        struct world world;
        seen_list before = {0}, after = {0};
        begin_world(&world, seed);
        write_some(&world, 200);
        settle(&world);
        size_t keys = (size_t)(4 + draw(&world, KEYS));
        do {
            int expected[KEYS], got[KEYS];
            memset(expected, TOMBSTONE, sizeof expected);
            memset(got, TOMBSTONE, sizeof got);
            world.wall_ms += RETENTION_MS;
            read_committed(world.log, 0, &before);
            size_t read = (size_t)draw(&world, (int)before.count);
            follow(&before, before.count, expected);
            follow(&before, read, got);
            err = clean(&world, keys, NULL);
            read_committed(world.log, before.items[read].offset, &after);
            follow(&after, after.count, got);
            cr_assert_arr_eq(got, expected, sizeof got);
        } while (!err);
        cr_assert_eq(err, ERR_MISSING);
        vec_free(&before);
        vec_free(&after);
        end_world(&world);
    }
}

static void disturb(struct world *world)
{
    struct plog *logs[2] = {world->log, world->twin};
    int what = draw(world, 10);
    int64_t size = world->log->end_offset - world->log->start_offset;
    int64_t start = world->log->start_offset + draw(world, (int)size / 4 + 1);
    if (world->log->segments.count > 1 && draw(world, 2))
        start = world->log->segments.items[1]->base; /* Just one segment goes. */
    int64_t restart = draw(world, 20) ? -1 : world->log->end_offset + draw(world, 100);
    if (what < 2)
        write_some(world, 1 + draw(world, 10));
    for (int i = 0; i < 2; i++) {
        if (what == 2)
            plog_cut_start(logs[i], start);
        if (what == 3)
            plog_close_idle(logs[i]);
        if (what == 4 && restart >= 0)
            cr_assert_eq(plog_restart(logs[i], restart), OK);
    }
    if (what == 4 && restart >= 0)
        memset(world->producers, 0, sizeof world->producers);
}

Test(compaction, goes_on_or_gives_up_when_the_log_changes)
{
    int finished = 0, given_up = 0;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct world world;
        begin_world(&world, seed);
        write_some(&world, 200);
        for (int round = 0; round < 5; round++) {
            enum err err = clean(&world, KEYS, disturb);
            cr_assert(!err || err == ERR_CLOSED || err == ERR_MISSING);
            finished += !err;
            given_up += err == ERR_CLOSED;
            check_log(&world, TOMBSTONES);
        }
        cr_assert_eq(memory_disk_count(&world.disk, ".cleaned"), 0);
        end_world(&world);
    }
    cr_assert(finished > 100 && given_up > 5, "%d %d", finished, given_up);
}

Test(compaction, survives_a_crash_at_any_point)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        bool done = false;
        for (int64_t point = 1; !done; point++) {
            struct world world;
            begin_world(&world, seed);
            write_some(&world, 60);
            settle(&world);
            clean_all(&world, KEYS); /* What is left is small enough for several segments to become one. */
            write_some(&world, 30);
            settle(&world);
            int64_t end = world.log->end_offset;
            world.disk.last = world.disk.changes + point;
            done = clean(&world, KEYS, NULL) == OK;
            plog_close(world.log);
            /* The next start may be cut short as well. */
            world.disk.last = draw(&world, 2) ? world.disk.changes + 1 + draw(&world, 10) : 0;
            if (open_log(&world, "log", end, &world.log) == OK)
                plog_close(world.log);
            world.disk.last = 0;
            cr_assert_eq(open_log(&world, "log", end, &world.log), OK);
            cr_assert_eq(world.log->end_offset, end);
            check_log(&world, TOMBSTONES);
            check_producers(&world);
            clean_all(&world, KEYS);
            check_log(&world, EXACTLY | TOMBSTONES);
            end_world(&world);
        }
    }
}

static void rename_file(struct world *world, const char *from, const char *to)
{
    cr_assert_eq(world->disk.disk.ops->rename(&world->disk.disk, from, to), OK);
}

/* Kafka splits a segment into several; without all of them the old one must stay. */
Test(compaction, an_unfinished_swap_of_kafka_is_undone)
{
    struct world world;
    begin_world(&world, 1);
    write_some(&world, 10);
    settle(&world);
    int64_t middle = world.log->end_offset;
    write_some(&world, 10);
    settle(&world);
    char from[100], to[100];
    snprintf(from, sizeof from, "twin/%020lld.log", (long long)middle);
    snprintf(to, sizeof to, "log/%020lld.log.swap", (long long)middle - 1);
    rename_file(&world, from, to);
    rename_file(&world, "twin/00000000000000000000.log", "log/00000000000000000000.log.cleaned");
    reopen(&world, world.log->end_offset);
    check_segments(world.log);
    cr_assert_eq(memory_disk_count(&world.disk, ".swap") + memory_disk_count(&world.disk, ".cleaned"), 0);
    end_world(&world);
}

Test(compaction, a_full_disk_changes_nothing)
{
    struct world world;
    begin_world(&world, 1);
    write_some(&world, 200);
    settle(&world);
    world.disk.room = 100;
    cr_assert_eq(clean(&world, KEYS, NULL), ERR_FULL);
    cr_assert_eq(memory_disk_count(&world.disk, ".cleaned"), 0);
    check_log(&world, EXACTLY | TOMBSTONES);
    world.disk.room = -1;
    clean_all(&world, KEYS);
    check_log(&world, EXACTLY | TOMBSTONES);
    end_world(&world);
}

/* ---- when ---- */

Test(compaction, waits_for_dirt_and_for_age)
{
    struct world world;
    struct clean_need need;
    begin_world(&world, 1);
    write_some(&world, 300);
    settle(&world);
    clean_all(&world, KEYS);
    int64_t first = world.wall_ms;
    world.log->config.min_dirty_ratio = 0.999;
    write_some(&world, 50);
    settle(&world);
    int64_t end = world.log->end_offset;
    cr_assert_eq(cleaner_look(world.log, end, world.wall_ms, &need), OK);
    cr_assert(!need.due && need.to == end);
    world.log->config.min_dirty_ratio = 0.01;
    cr_assert_eq(cleaner_look(world.log, end, world.wall_ms, &need), OK);
    cr_assert(need.due);
    /* Nothing younger than the minimum, whatever the ratio. */
    world.log->config.min_compaction_lag_ms = 1000000;
    cr_assert_eq(cleaner_look(world.log, end, world.wall_ms, &need), OK);
    cr_assert(!need.due && need.to <= need.from);
    cr_assert_eq(cleaner_look(world.log, end, world.wall_ms + 1000100, &need), OK);
    cr_assert(need.due && need.to == end);
    /* Nothing older than the maximum, whatever the ratio. */
    world.log->config.min_compaction_lag_ms = 0;
    world.log->config.min_dirty_ratio = 0.999;
    world.log->config.max_compaction_lag_ms = 100000;
    cr_assert_eq(cleaner_look(world.log, end, first + 100000, &need), OK);
    cr_assert(!need.due);
    cr_assert_eq(cleaner_look(world.log, end, world.wall_ms + 100200, &need), OK);
    cr_assert(need.due);
    /* Nothing that is not committed. */
    cr_assert_eq(cleaner_look(world.log, need.from, world.wall_ms + 100200, &need), OK);
    cr_assert(!need.due && need.to <= need.from);
    end_world(&world);
}

/* That time may be long past, and readers would not get theirs. */
Test(compaction, does_not_count_the_time_of_tombstones_from_one_that_is_in_doubt)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct world world;
        begin_world(&world, seed);
        write_some(&world, 300);
        settle(&world);
        wall_doubted = true;
        clean_all(&world, KEYS);
        wall_doubted = false;
        world.wall_ms += 2 * world.log->config.delete_retention_ms;
        write_some(&world, 1);
        settle(&world);
        clean_all(&world, KEYS);
        check_log(&world, TOMBSTONES);
        end_world(&world);
    }
}

Test(siphash, gives_the_published_values)
{
    const uint64_t secret[2] = {0x0706050403020100ULL, 0x0f0e0d0c0b0a0908ULL};
    const uint8_t data[1] = {0}, none[16] = {0xa3, 0x81, 0x7f, 0x04, 0xba, 0x25, 0xa8, 0xe6,
                                             0x6d, 0xf6, 0x72, 0x14, 0xc7, 0x55, 0x02, 0x93};
    const uint8_t one[16] = {0xda, 0x87, 0xc1, 0xd8, 0x6b, 0x99, 0xaf, 0x44,
                             0x34, 0x76, 0x59, 0x11, 0x9b, 0x22, 0xfc, 0x45};
    uint64_t hash[2];
    siphash128(secret, data, 0, hash);
    cr_assert_arr_eq(hash, none, sizeof hash);
    siphash128(secret, data, 1, hash);
    cr_assert_arr_eq(hash, one, sizeof hash);
}

/* No checksum covers it, and what is written anew would look good. */
static void rot_in_header(int64_t pos)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct world world;
        struct file *file;
        begin_world(&world, seed);
        write_some(&world, 100);
        settle(&world);
        cr_assert_eq(segment_file(world.log->segments.items[0], false, &file), OK);
        cr_assert_eq(file->ops->write(file, pos, "\1", 1), OK);
        cr_expect_eq(clean(&world, KEYS, NULL), ERR_CORRUPT);
        cr_expect_eq(world.log->swaps, 0);
        end_world(&world);
    }
}

Test(compaction, stops_at_an_offset_that_has_rotted)
{
    enum { IN_OFFSET = 5 };
    rot_in_header(IN_OFFSET);
}

Test(compaction, stops_at_an_epoch_that_has_rotted)
{
    enum { IN_EPOCH = 13 };
    rot_in_header(IN_EPOCH);
}
