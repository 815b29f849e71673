/*
 * crash_test.c - a log that dies at any moment keeps what it promised, and nothing that it never had.
 *
 * Chance writes, cuts, flushes and checkpoints; now and then the process dies at some disk operation, a sync
 * fails, or the power goes. What the log holds afterwards must be a history that it once had, whole up to
 * what was flushed, and its producers must be those of its records.
 */
#include "common/prng.h"
#include "storage/log_dir.h"
#include "storage/plog.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { PRODUCERS = 4 };

struct written { /* A batch as it was appended. */
    int64_t offset, next;
    int32_t epoch;
    uint32_t crc;
};

struct history {
    VEC(struct written) batches;
};

struct world {
    struct prng prng;
    struct disk *disk;
    struct plog *log;
    struct history now;  /* What the log should hold... */
    struct history ever; /* ...and all that it ever held. */
    int64_t safe;        /* Up to here it is on the platter. */
    int32_t epoch, sequences[PRODUCERS];
    int16_t producer_epochs[PRODUCERS];
    uint64_t seed;
    int step;
    const char *did;
};

static const struct logger quiet;

static uint64_t draw(struct world *world, uint64_t limit)
{
    return prng_below(&world->prng, limit);
}

static const char *where(const struct world *world)
{
    static char text[80];
    snprintf(text, sizeof text, "seed %llu, step %d, after %s", (unsigned long long)world->seed, world->step,
             world->did);
    return text;
}

/* ---- a process ---- */

static void open_log(struct world *world)
{
    static const struct plog_config config = {.segment_bytes = 1500,
                                              .segment_ms = INT64_MAX,
                                              .index_interval_bytes = 200,
                                              .segment_index_bytes = 1 << 20,
                                              .retention_ms = -1,
                                              .retention_bytes = -1};
    struct log_dir *dir;
    struct buf why = {0};
    cr_assert_eq(log_dir_open(world->disk, &quiet, "/d", 1, UUID_ZERO, &dir, &why), OK, "%s: %.*s",
                 where(world), (int)why.size, (char *)why.data);
    struct plog_how how = {.disk = world->disk,
                           .logger = &quiet,
                           .dir = "/d/t-0",
                           .config = &config,
                           .recovery_point = log_dir_offset(dir, CHECKPOINT_RECOVERY, "t-0", 0),
                           .clean = dir->clean};
    enum err err = plog_open(&how, &world->log);
    cr_assert_eq(err, OK, "%s: %s", where(world), err_text(err));
    log_dir_close(dir);
}

static bool checkpoint(struct world *world, int64_t recovery_point)
{
    struct log_dir dir = {.disk = world->disk, .path = (char *)(uintptr_t) "/d"};
    struct checkpoint_entry entry = {.topic = "t", .offset = recovery_point};
    return log_dir_checkpoint(&dir, CHECKPOINT_RECOVERY, &entry, 1) == OK;
}

static void flush(struct world *world, bool active)
{
    struct plog_flush flush;
    plog_flush_begin(world->log, &flush, active);
    plog_flush_work(&flush);
    bool good = !flush.err;
    plog_flush_end(world->log, &flush);
    if (good)
        world->safe = world->log->recovery_point;
}

/* ---- what it does ---- */

static void make_batch(struct world *world, struct buf *out)
{
    uint64_t producer = draw(world, PRODUCERS);
    struct batch_writer writer = {0};
    struct batch_meta meta = {.base_offset = world->log->end_offset,
                              .leader_epoch = world->epoch,
                              .producer_id = (int64_t)producer,
                              .producer_epoch = world->producer_epochs[producer],
                              .base_sequence = world->sequences[producer]};
    if (draw(world, 5) == 0) {
        struct txn_marker marker = {draw(world, 2) == 0, 1};
        txn_marker_write(meta.producer_id, meta.producer_epoch, marker, world->log->end_offset, out);
        batch_stamp(out->data, meta.base_offset, meta.leader_epoch);
        return;
    }
    int32_t count = 1 + (int32_t)draw(world, 4);
    uint64_t noise[8];
    for (int32_t i = 0; i < count; i++) {
        for (size_t n = 0; n < countof(noise); n++)
            noise[n] = prng_next(&world->prng);
        batch_add(&writer, &(struct record_data){.timestamp = world->log->end_offset + i,
                                                 .key = {NULL, -1},
                                                 .value = {(uint8_t *)noise, 8 + (int32_t)draw(world, 50)}});
    }
    if (producer % 2)
        meta.attributes = BATCH_TRANSACTIONAL;
    world->sequences[producer] += count;
    batch_finish(&writer, &meta, out);
    buf_free(&writer.records);
}

static void append(struct world *world)
{
    struct buf bytes = {0};
    struct record_batch batch;
    make_batch(world, &bytes);
    cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
    struct written written = {batch.base_offset, batch_next_offset(&batch), batch.leader_epoch, batch.crc};
    vec_push(&world->ever.batches, written);
    if (!plog_append(world->log, bytes.data, bytes.size, 0))
        vec_push(&world->now.batches, written);
    buf_free(&bytes);
}

static void cut(struct world *world)
{
    size_t count = world->now.batches.count;
    if (count == 0)
        return;
    size_t gone = 1 + (size_t)draw(world, draw(world, 4) && count > 3 ? 3 : count);
    int64_t offset =
        world->now.batches.items[count - gone].offset; /* Leaders and followers part between batches. */
    if (offset < world->safe)                          /* From here on, whatever happens to the cut. */
        world->safe = offset;
    /* The node lowers the mark first, as here, or the next start would miss what it claims. */
    enum err err = offset < world->log->recovery_point && !checkpoint(world, offset)
                       ? ERR_IO
                       : plog_cut_end(world->log, offset);
    if (!err && world->log->end_offset < world->safe)
        world->safe = world->log->end_offset;
    while (!err && world->now.batches.count && vec_last(&world->now.batches).next > world->log->end_offset)
        world->now.batches.count--;
    world->epoch++; /* Another leader's records follow. */
}

/* ---- what it finds ---- */

static bool was_written(const struct world *world, const struct record_batch *batch)
{
    for (size_t i = world->ever.batches.count; i > 0; i--) {
        const struct written *one = &world->ever.batches.items[i - 1];
        if (one->offset == batch->base_offset && one->epoch == batch->leader_epoch && one->crc == batch->crc)
            return true;
    }
    return false;
}

static void check_producers(struct world *world, const struct producers *expected)
{
    const struct producers *found = &world->log->producers;
    struct producer *a, *b;
    cr_assert_eq(found->by_id.count, expected->by_id.count, "%s", where(world));
    for (size_t at = 0; map_next(&expected->by_id, &at, &a);) {
        b = producers_find(found, a->id);
        cr_assert_not_null(b);
        cr_assert(a->epoch == b->epoch && a->coordinator_epoch == b->coordinator_epoch &&
                      a->txn_first_offset == b->txn_first_offset && a->batch_count == b->batch_count,
                  "%s: producer %lld", where(world), (long long)a->id);
        for (int32_t i = 0; i < a->batch_count; i++)
            cr_assert(a->batches[i].first_sequence == b->batches[i].first_sequence &&
                      a->batches[i].last_sequence == b->batches[i].last_sequence &&
                      a->batches[i].last_offset == b->batches[i].last_offset);
        world->sequences[a->id] = a->batch_count ? a->batches[a->batch_count - 1].last_sequence + 1 : 0;
    }
}

static void check_aborted(struct world *world, const aborted_list *expected)
{
    aborted_list found = {0};
    cr_assert_eq(plog_aborted(world->log, 0, INT64_MAX, &found), OK);
    cr_assert_eq(found.count, expected->count, "%s: %zu aborted transactions, not %zu", where(world),
                 found.count, expected->count);
    for (size_t i = 0; i < found.count; i++)
        cr_assert(found.items[i].first_offset == expected->items[i].first_offset &&
                  found.items[i].last_offset == expected->items[i].last_offset);
    vec_free(&found);
}

/* Reads all of it. What it holds becomes what it should hold. */
static void check(struct world *world, bool exact)
{
    struct plog *log = world->log;
    struct producers producers = {0};
    aborted_list aborted = {0};
    size_t count = 0;
    int32_t epoch = 0;
    int64_t next = 0;
    cr_assert_geq(log->end_offset, world->safe, "%s: ends at %lld, %lld were safe", where(world),
                  (long long)log->end_offset, (long long)world->safe);
    for (struct buf bytes = {0}; next < log->end_offset; buf_free(&bytes)) {
        struct record_batch batch;
        struct ended_txn ended;
        enum err err =
            plog_read_into(log, &(struct plog_want){next, INT64_MAX, 1, .whole_batch = true}, &bytes);
        cr_assert_eq(err, OK, "%s: %s at %lld", where(world), err_text(err), (long long)next);
        cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
        cr_assert(batch_crc_ok(&batch) && batch.base_offset == next && was_written(world, &batch), "%s",
                  where(world));
        cr_assert_geq(batch.leader_epoch, epoch, "%s", where(world));
        bool same = count < world->now.batches.count && world->now.batches.items[count].crc == batch.crc;
        cr_assert(same || (!exact && batch_next_offset(&batch) > world->safe), "%s: offset %lld",
                  where(world), (long long)next);
        if (producers_note(&producers, &batch, 0, &ended) && ended.aborted)
            vec_push(&aborted, ((struct aborted_txn){ended.producer_id, ended.first_offset, ended.last_offset,
                                                     ended.stable_offset}));
        if (!same) {
            world->now.batches.count = count;
            vec_push(&world->now.batches,
                     ((struct written){next, batch_next_offset(&batch), batch.leader_epoch, batch.crc}));
        }
        count++;
        epoch = batch.leader_epoch;
        next = batch_next_offset(&batch);
    }
    cr_assert(!exact || count == world->now.batches.count, "%s", where(world));
    world->now.batches.count = count;
    check_producers(world, &producers);
    check_aborted(world, &aborted);
    producers_clear(&producers);
    vec_free(&aborted);
}

static void restart(struct world *world)
{
    bool power = draw(world, 3) == 0, clean = draw(world, 4) == 0 && !disk_has_failed();
    if (clean && !plog_save(world->log)) {
        flush(world, true);
        checkpoint(world, world->log->recovery_point);
        struct log_dir dir = {.disk = world->disk, .path = (char *)(uintptr_t) "/d"};
        clean = !disk_has_failed() && !log_dir_mark_clean(&dir, 7);
    }
    plog_close(world->log);
    bool died = disk_is_dead();
    disk_restart(power);
    open_log(world);
    check(world, !died && !power);
    world->epoch++;
}

static void run(uint64_t seed)
{
    struct world world = {.prng = {seed}, .seed = seed, .disk = disk_begin(seed), .did = "the start"};
    open_log(&world);
    for (; world.step < 150; world.step++) {
        uint64_t what = draw(&world, 100);
        if (draw(&world, 12) == 0)
            disk_die_after(1 + (int)draw(&world, 12));
        if (draw(&world, 12) == 0)
            disk_fail_sync();
        if (what < 70)
            world.did = "append", append(&world);
        else if (what < 78)
            world.did = "flush", flush(&world, draw(&world, 2));
        else if (what < 84)
            world.did = "checkpoint", checkpoint(&world, world.log->recovery_point);
        else if (what < 90)
            world.did = "cut", cut(&world);
        else if (what < 92 && plog_roll(world.log))
            world.did = "roll";
        else if (what == 92 || what == 93)
            world.did = "idling", plog_close_idle(world.log), plog_close_idle(world.log);
        if (disk_is_dead() || disk_has_failed() || what >= 94)
            restart(&world);
    }
    plog_close(world.log);
    vec_free(&world.now.batches);
    vec_free(&world.ever.batches);
    disk_end();
}

Test(crash, leaves_what_was_promised)
{
    static const uint64_t once_broken[] = {248, 291, 377, 600, 3040, 6409};
    for (size_t i = 0; i < countof(once_broken); i++)
        run(once_broken[i]);
    for (uint64_t seed = 0; seed < 200; seed++)
        run(seed);
}
