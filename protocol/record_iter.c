/* record_iter.c - see record_iter.h. */
#include "protocol/record_iter.h"

enum err record_iter_init(struct record_iter *iter, const struct record_batch *batch, size_t limit)
{
    *iter = (struct record_iter){.batch = batch, .left = batch->count};
    const uint8_t *records = batch->data + BATCH_HEADER;
    size_t size = (size_t)batch->size - BATCH_HEADER;
    if (batch_codec(batch) == CODEC_NONE) {
        iter->in = cursor_of(records, size);
        return OK;
    }
    enum err err = codec_unpack_stored(batch_codec(batch), records, size, limit, &iter->unpacked);
    iter->in = cursor_of(iter->unpacked.data, iter->unpacked.size);
    if (err)
        iter->left = 0;
    return err;
}

enum err record_iter_init_within(struct record_iter *iter, const struct record_batch *batch,
                                 int32_t record_max)
{
    enum err err = record_iter_init(iter, batch, BATCH_UNPACKED_MAX);
    if (err || record_max <= 0 || iter->unpacked.size <= (size_t)record_max)
        return err;

    /* Damage is left for record_next() to find. */
    struct cursor in = iter->in;
    for (int32_t i = 0; i < batch->count; i++) {
        int64_t size = cursor_varint(&in);
        if (size < 0 || !cursor_take(&in, (size_t)size))
            break;
        if (size > record_max) {
            iter->left = 0;
            return ERR_RECORD_SIZE;
        }
    }
    return OK;
}

static struct bytes read_bytes(struct cursor *in)
{
    int64_t size = cursor_varint(in);
    if (size < 0)
        return (struct bytes){NULL, -1};
    const uint8_t *data = size > INT32_MAX ? NULL : cursor_take(in, (size_t)size);
    if (!data)
        in->bad = true;
    return (struct bytes){data, data ? (int32_t)size : -1};
}

bool record_next(struct record_iter *iter, struct record *record)
{
    if (iter->left == 0 || iter->in.bad)
        return false;
    iter->left--;
    int64_t size = cursor_varint(&iter->in);
    const uint8_t *body = size < 0 ? NULL : cursor_take(&iter->in, (size_t)size);
    if (!body) {
        iter->in.bad = true;
        return false;
    }
    struct cursor in = cursor_of(body, (size_t)size);
    cursor_u8(&in);
    int64_t time_delta = cursor_varint(&in);
    int64_t offset_delta = cursor_varint(&in);
    if (offset_delta < 0 || offset_delta > iter->batch->last_offset_delta)
        in.bad = true;
    record->offset_delta = in.bad ? 0 : (int32_t)offset_delta;
    record->rest = (struct bytes){in.at, (int32_t)cursor_left(&in)};
    record->key = read_bytes(&in);
    record->value = read_bytes(&in);
    record->header_count = (int32_t)cursor_varint(&in);
    record->headers = in;
    record->offset = iter->batch->base_offset + record->offset_delta;
    record->timestamp = iter->batch->attributes & BATCH_APPEND_TIME
                            ? iter->batch->max_timestamp
                            : (int64_t)((uint64_t)iter->batch->base_timestamp + (uint64_t)time_delta);
    iter->in.bad = in.bad;
    return !in.bad;
}

bool record_next_header(struct record *record, struct record_header *header)
{
    if (record->header_count <= 0 || record->headers.bad)
        return false;
    record->header_count--;
    struct bytes key = read_bytes(&record->headers);
    header->key = (struct str){(const char *)key.data, key.size};
    header->value = read_bytes(&record->headers);
    return !record->headers.bad;
}

void record_iter_free(struct record_iter *iter)
{
    buf_free(&iter->unpacked);
}
