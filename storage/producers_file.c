/*
 * producers_file.c - the snapshot of a partition's producers, in Kafka's format.
 *
 * int16 version 1, uint32 CRC-32C of what follows, int32 count, then of each producer: its last
 * batch, its coordinator's epoch and the start of its open transaction.
 *
 * Kafka keeps one line for a producer. We write one for each of its last batches, oldest first: a leader
 * that was started again must know all that a producer may send twice. Kafka takes the last line.
 *
 * A line without any epoch, which files of 1.1.0 and earlier can have, describes no producer and is skipped.
 */
#include "storage/producers.h"

#include "common/bugs.h"
#include "common/crc32c.h"
#include "common/cursor.h"

enum { SNAPSHOT_VERSION = 1, SNAPSHOT_BODY = 6 };

static void put_line(const struct producer *producer, const struct producer_batch *batch, int64_t last_ms,
                     struct buf *out)
{
    buf_put_u64(out, (uint64_t)producer->id);
    buf_put_u16(out, (uint16_t)producer->epoch);
    buf_put_u32(out, (uint32_t)batch->last_sequence);
    buf_put_u64(out, (uint64_t)batch->last_offset);
    buf_put_u32(out, (uint32_t)batch->offset_delta);
    buf_put_u64(out, (uint64_t)last_ms);
    buf_put_u32(out, (uint32_t)producer->coordinator_epoch);
    buf_put_u64(out, (uint64_t)producer->txn_first_offset);
}

void producers_save(const struct producers *producers, struct buf *out)
{
    static const struct producer_batch none = {-1, -1, -1, 0, -1};
    size_t start = out->size;
    uint32_t lines = 0;
    buf_put_zero(out, SNAPSHOT_BODY + 4);
    const struct producer *producer;
    for (size_t at = 0; map_next(&producers->by_id, &at, &producer); lines++) {
        for (int32_t i = 0; i + 1 < producer->batch_count; i++, lines++)
            put_line(producer, &producer->batches[i], producer->batches[i].timestamp, out);
        put_line(producer, producer->batch_count ? &producer->batches[producer->batch_count - 1] : &none,
                 producer->last_ms, out);
    }
    uint8_t *at = out->data + start;
    put_be16(at, SNAPSHOT_VERSION);
    put_be32(at + SNAPSHOT_BODY, lines);
    put_be32(at + 2, crc32c(0, at + SNAPSHOT_BODY, out->size - start - SNAPSHOT_BODY));
}

static void take_line(struct producers *producers, const struct producer *read, int64_t txn_first_offset)
{
    struct producer *producer = producers_find(producers, read->id);
    if (!producer) {
        producer = mem_copy(read, sizeof *read);
        map_put_int(&producers->by_id, read->id, producer);
        if (txn_first_offset >= 0)
            producers_open_txn(producers, producer, txn_first_offset);
    } else if (read->epoch == producer->epoch && read->batch_count &&
               producer->batch_count < PRODUCER_WINDOW && !has_bug(BUG_ONE_BATCH_LOADED)) {
        producer->batches[producer->batch_count++] = read->batches[0];
        producer->last_ms = read->last_ms;
    }
}

enum err producers_load(struct producers *producers, const void *data, size_t size)
{
    struct cursor in = cursor_of(data, size);
    uint16_t version = cursor_u16(&in);
    uint32_t crc = cursor_u32(&in);
    if (in.bad || version != SNAPSHOT_VERSION || crc != crc32c(0, in.at, cursor_left(&in)))
        return ERR_CORRUPT;
    uint32_t count = cursor_u32(&in);
    for (uint32_t i = 0; i < count && !in.bad; i++) {
        struct producer read = {.txn_first_offset = -1};
        struct producer_batch last = {0};
        read.id = (int64_t)cursor_u64(&in);
        read.epoch = (int16_t)cursor_u16(&in);
        last.last_sequence = (int32_t)cursor_u32(&in);
        last.last_offset = (int64_t)cursor_u64(&in);
        last.offset_delta = (int32_t)cursor_u32(&in);
        read.last_ms = last.timestamp = (int64_t)cursor_u64(&in);
        read.coordinator_epoch = (int32_t)cursor_u32(&in);
        int64_t txn_first_offset = (int64_t)cursor_u64(&in);
        if (last.last_sequence >= 0) {
            int64_t first = (int64_t)last.last_sequence - last.offset_delta;
            last.first_sequence = (int32_t)(first < 0 ? first + INT32_MAX + 1 : first);
            read.batches[read.batch_count++] = last;
        }
        bool forgotten = read.epoch == -1 && read.coordinator_epoch == -1 && last.last_sequence < 0 &&
                         txn_first_offset < 0 && read.id >= 0 && read.id < INT64_MAX;
        if (!in.bad && !forgotten)
            take_line(producers, &read, txn_first_offset);
    }
    return in.bad || in.at != in.end ? ERR_CORRUPT : OK;
}
