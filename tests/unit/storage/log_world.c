/* log_world.c - see log_world.h. */
#include "tests/unit/storage/log_world.h"

#include "protocol/record_iter.h"
#include "storage/cleaner.h"
#include "storage/proof.h"
#include "storage/scrub.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

static const struct logger silent = {0};

int draw(struct world *world, int limit)
{
    return (int)prng_below(&world->prng, (uint64_t)limit);
}

enum err open_log(struct world *world, const char *dir, int64_t recovery_point, struct plog **log)
{
    struct plog_how how = {.disk = &world->disk.disk,
                           .logger = &silent,
                           .dir = dir,
                           .config = &world->config,
                           .recovery_point = recovery_point};
    return plog_open(&how, log);
}

void begin_world(struct world *world, uint64_t seed)
{
    *world = (struct world){.prng = {seed}, .wall_ms = 1000000, .epoch = 1};
    world->config = (struct plog_config){.segment_bytes = 300 + draw(world, 3000),
                                         .segment_ms = INT64_MAX,
                                         .index_interval_bytes = draw(world, 300),
                                         .segment_index_bytes = 1 << 20,
                                         .retention_ms = -1,
                                         .retention_bytes = -1,
                                         .delete_retention_ms = RETENTION_MS,
                                         .max_compaction_lag_ms = INT64_MAX,
                                         .compact = true};
    memory_disk_init(&world->disk);
    cr_assert_eq(open_log(world, "log", 0, &world->log), OK);
    cr_assert_eq(open_log(world, "twin", 0, &world->twin), OK);
}

void end_world(struct world *world)
{
    plog_close(world->log);
    plog_close(world->twin);
    memory_disk_free(&world->disk);
}

/* ---- writing ---- */

static void append(struct world *world, struct buf *batch)
{
    batch_stamp(batch->data, world->log->end_offset, world->epoch);
    world->disk.room = world->tight ? draw(world, 400) : -1;
    enum err err = plog_append(world->log, batch->data, batch->size, 0);
    world->disk.room = -1;
    cr_assert(!err || (world->tight && err == ERR_FULL));
    world->refused += err != OK;
    if (err)
        cr_assert_eq(plog_append(world->log, batch->data, batch->size, 0), OK);
    cr_assert_eq(plog_append(world->twin, batch->data, batch->size, 0), OK);
    batch->size = 0;
}

static void write_records(struct world *world, int number, struct buf *batch)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    int count = 1 + draw(world, 4);
    for (int i = 0; i < count; i++) {
        char key[16], value[16];
        int key_size = snprintf(key, sizeof key, "key-%d", draw(world, KEYS));
        int value_size = snprintf(value, sizeof value, "%d", world->next_value++);
        bool tombstone = draw(world, 5) == 0;
        batch_add(&writer, &(struct record_data){.timestamp = world->wall_ms + draw(world, 100),
                                                 .key = {(uint8_t *)key, key_size},
                                                 .value = {(uint8_t *)value, tombstone ? -1 : value_size}});
    }
    meta.attributes = (int16_t)(draw(world, 3) ? CODEC_NONE : draw(world, CODEC_COUNT));
    if (number > 0) {
        meta.producer_id = number;
        meta.producer_epoch = world->producers[number].epoch;
        meta.base_sequence = world->producers[number].sequence;
        world->producers[number].sequence += count;
    }
    if (number >= FIRST_TRANSACTIONAL) {
        meta.attributes |= BATCH_TRANSACTIONAL;
        world->producers[number].open = true;
    }
    batch_finish(&writer, &meta, batch);
    buf_free(&writer.records);
    append(world, batch);
}

static void end_txn(struct world *world, int number, struct buf *batch)
{
    if (draw(world, 2)) { /* As transactions of version 2 do. */
        world->producers[number].epoch++;
        world->producers[number].sequence = 0;
    }
    txn_marker_write(number, world->producers[number].epoch, (struct txn_marker){draw(world, 2), 1},
                     world->wall_ms, batch);
    world->producers[number].open = false;
    append(world, batch);
}

void write_some(struct world *world, int batches)
{
    struct buf batch = {0};
    while (batches-- > 0) {
        int number = draw(world, PRODUCERS);
        world->wall_ms += draw(world, 50);
        if (world->producers[number].open && draw(world, 3) == 0)
            end_txn(world, number, &batch);
        else
            write_records(world, number, &batch);
    }
    buf_free(&batch);
}

void settle(struct world *world)
{
    struct buf batch = {0};
    for (int i = 0; i < PRODUCERS; i++)
        if (world->producers[i].open)
            end_txn(world, i, &batch);
    buf_free(&batch);
    cr_assert_eq(plog_roll(world->log), OK);
    cr_assert_eq(plog_roll(world->twin), OK);
}

int64_t stable_offset(struct plog *log)
{
    producers_replicated(&log->producers, log->end_offset);
    int64_t unstable = producers_first_unstable(&log->producers);
    return unstable < log->end_offset ? unstable : log->end_offset;
}

/* ---- reading ---- */

static int by_first_offset(const void *a, const void *b)
{
    const struct aborted_txn *left = a, *right = b;
    return (left->first_offset > right->first_offset) - (left->first_offset < right->first_offset);
}

static void see_batch(const struct record_batch *batch, int64_t from, seen_list *seen)
{
    struct record_iter iter;
    struct record record;
    cr_assert_eq(record_iter_init(&iter, batch, 1 << 20), OK);
    int32_t count = 0;
    for (; record_next(&iter, &record); count++) {
        char text[16] = {0};
        if (record.offset < from)
            continue;
        struct seen one = {.offset = record.offset, .timestamp = record.timestamp, .value = TOMBSTONE};
        memcpy(text, record.key.data, (size_t)record.key.size);
        one.key = atoi(text + 4);
        memset(text, 0, sizeof text);
        if (record.value.size >= 0) {
            memcpy(text, record.value.data, (size_t)record.value.size);
            one.value = atoi(text);
        }
        cr_assert_leq(one.timestamp, batch->max_timestamp);
        cr_assert(seen->count == 0 || vec_last(seen).offset < one.offset);
        vec_push(seen, one);
    }
    cr_assert_eq(count, batch->count);
    cr_assert_not(iter.in.bad);
    record_iter_free(&iter);
}

/* A piece of the log, and what a broker says of the transactions in it. */
static void read_piece(struct plog *log, const struct plog_want *want, struct buf *bytes,
                       aborted_list *aborted)
{
    struct plog_slice slice;
    size_t got;
    bytes->size = aborted->count = 0;
    cr_assert_eq(plog_read(log, want, &slice), OK);
    if (slice.size == 0)
        return;
    buf_reserve(bytes, (size_t)slice.size);
    cr_assert_eq(slice.file->ops->read(slice.file, slice.pos, bytes->data, (size_t)slice.size, &got), OK);
    bytes->size = got;
    int64_t end = plog_slice_end(log, want->offset, &slice, want->limit);
    cr_assert_eq(plog_aborted(log, want->offset, end, aborted), OK);
    if (aborted->count)
        qsort(aborted->items, aborted->count, sizeof aborted->items[0], by_first_offset);
    file_unref(slice.file);
}

void read_committed(struct plog *log, int64_t from, seen_list *seen)
{
    struct buf bytes = {0};
    struct map aborting = {0};
    aborted_list aborted = {0};
    int64_t limit = stable_offset(log), next = from;
    seen->count = 0;
    while (next < limit) {
        struct plog_want want = {next, limit, 1000, .whole_batch = true};
        struct record_batch batch;
        size_t begun = 0;
        read_piece(log, &want, &bytes, &aborted);
        map_free(&aborting);
        if (bytes.size == 0)
            break;
        for (size_t at = 0; at < bytes.size && !batch_view(bytes.data + at, bytes.size - at, &batch);
             at += (size_t)batch.size) {
            cr_assert(batch_crc_ok(&batch));
            for (; begun < aborted.count && aborted.items[begun].first_offset <= batch_last_offset(&batch);
                 begun++)
                map_put_int(&aborting, aborted.items[begun].producer_id, seen);
            struct txn_marker marker;
            if (batch.attributes & BATCH_CONTROL) {
                if (txn_marker_read(&batch, &marker) && !marker.commit)
                    map_remove_int(&aborting, batch.producer_id);
            } else if (!(batch.attributes & BATCH_TRANSACTIONAL) ||
                       !map_get_int(&aborting, batch.producer_id)) {
                see_batch(&batch, from, seen);
            }
            next = batch_next_offset(&batch);
        }
    }
    vec_free(&aborted);
    map_free(&aborting);
    buf_free(&bytes);
}

/* What passes from `offset` on, in pieces of any size; nothing: an error. */
static void read_proved(struct world *world, int64_t offset, int32_t max_bytes, struct buf *out)
{
    struct plog_slice slice;
    struct proof proof;
    out->size = 0;
    if (plog_read(world->log, &(struct plog_want){offset, INT64_MAX, max_bytes, .whole_batch = true},
                  &slice) ||
        !slice.size)
        return;
    proof_begin(&proof, world->log, offset, &slice);
    while (proof_work(&proof, &(int64_t){draw(world, 300)}))
        ;
    cr_assert_eq(proof.good == proof.end, proof.err == OK);
    buf_reserve(out, (size_t)slice.size);
    cr_assert_eq(slice.file->ops->read(slice.file, slice.pos, out->data, (size_t)(proof.good - proof.first),
                                       &out->size),
                 OK);
    proof_free(&proof);
    file_unref(slice.file);
}

int64_t consume(struct world *world, int64_t next, int32_t max_bytes)
{
    struct buf got = {0}, good = {0};
    struct record_batch batch;
    do {
        read_proved(world, next, max_bytes, &got);
        for (size_t at = 0; at < got.size && !batch_view(got.data + at, got.size - at, &batch);
             at += (size_t)batch.size) {
            good.size = 0;
            if (plog_read_into(world->twin, &(struct plog_want){next, INT64_MAX, 1, .whole_batch = true},
                               &good) ||
                good.size != (size_t)batch.size || memcmp(good.data, batch.data, good.size) != 0)
                cr_assert_fail("a wrong batch at %lld has passed for %lld", (long long)batch.base_offset,
                               (long long)next);
            next = batch_next_offset(&batch);
        }
    } while (got.size);
    buf_free(&got);
    buf_free(&good);
    return next;
}

/* ---- what goes on in the background ---- */

int scrub_all(struct world *world, void (*between)(struct world *world))
{
    struct scrub scrub;
    const struct rot *found;
    int count = 0;
    scrub_begin(&scrub, world->log, 0, INT64_MAX);
    for (bool more = true; more;) {
        more = scrub_next(&scrub, world->log, &found);
        count += found != NULL;
        if (more)
            scrub_work(&scrub);
        if (more && between)
            between(world);
    }
    cr_assert_eq(scrub.err, OK);
    scrub_free(&scrub);
    return count;
}

enum err try_compaction(struct world *world, struct plog *log)
{
    struct clean_need need;
    struct clean_how how = {
        .wall_ms = world->wall_ms, .map_bytes = 100000, .map_load = 1, .write_bytes = 1000, .secret = {1, 2}};
    struct cleaner *cleaner;
    cr_assert_eq(cleaner_look(log, stable_offset(log), world->wall_ms, &need), OK);
    if (need.from >= need.to)
        return OK;
    cr_assert_eq(cleaner_begin(log, &need, &how, &cleaner), OK);
    while (cleaner_next(cleaner, log))
        cleaner_work(cleaner);
    enum err err = cleaner->err;
    cleaner_free(cleaner, log);
    return err;
}

void compact_all(struct world *world, struct plog *log)
{
    cr_assert_eq(try_compaction(world, log), OK);
}
