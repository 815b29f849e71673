/* record_batch.c - see record_batch.h. */
#include "protocol/record_batch.h"

#include "common/crc32c.h"

enum err batch_view(const void *data, size_t size, struct record_batch *batch)
{
    *batch = (struct record_batch){.data = data};
    if (size < BATCH_PREFIX)
        return ERR_RANGE;
    const uint8_t *at = data;
    batch->base_offset = (int64_t)get_be64(at);
    int32_t rest = (int32_t)get_be32(at + 8);
    if (batch->base_offset < 0 || rest < 0 || rest > INT32_MAX - BATCH_PREFIX)
        return ERR_CORRUPT;
    batch->size = rest + BATCH_PREFIX;
    if (size > 16 && at[16] != 2)
        return at[16] < 2 ? ERR_UNSUPPORTED : ERR_CORRUPT;
    if (batch->size < BATCH_HEADER)
        return ERR_CORRUPT;
    if (size < BATCH_HEADER)
        return ERR_RANGE;
    batch->leader_epoch = (int32_t)get_be32(at + 12);
    batch->crc = get_be32(at + BATCH_CRC_AT);
    batch->attributes = (int16_t)get_be16(at + BATCH_ATTRIBUTES_AT);
    batch->last_offset_delta = (int32_t)get_be32(at + 23);
    batch->base_timestamp = (int64_t)get_be64(at + 27);
    batch->max_timestamp = (int64_t)get_be64(at + 35);
    batch->producer_id = (int64_t)get_be64(at + 43);
    batch->producer_epoch = (int16_t)get_be16(at + 51);
    batch->base_sequence = (int32_t)get_be32(at + 53);
    batch->count = (int32_t)get_be32(at + 57);
    if (batch->last_offset_delta < 0 || batch->count < 0 ||
        batch->base_offset > INT64_MAX - batch->last_offset_delta - 1)
        return ERR_CORRUPT;
    return (size_t)batch->size > size ? ERR_RANGE : OK;
}

bool batch_crc_ok(const struct record_batch *batch)
{
    return crc32c(0, batch->data + BATCH_ATTRIBUTES_AT, (size_t)batch->size - BATCH_ATTRIBUTES_AT) ==
           batch->crc;
}

void batch_stamp(uint8_t *data, int64_t base_offset, int32_t leader_epoch)
{
    put_be64(data, (uint64_t)base_offset);
    put_be32(data + BATCH_EPOCH_AT, (uint32_t)leader_epoch);
}

static void set_crc(uint8_t *data)
{
    size_t size = get_be32(data + 8) + BATCH_PREFIX;
    put_be32(data + BATCH_CRC_AT, crc32c(0, data + BATCH_ATTRIBUTES_AT, size - BATCH_ATTRIBUTES_AT));
}

void batch_set_times(uint8_t *data, int64_t max_timestamp, bool append_time)
{
    uint16_t attributes = get_be16(data + BATCH_ATTRIBUTES_AT);
    put_be16(data + BATCH_ATTRIBUTES_AT,
             (uint16_t)(append_time ? attributes | BATCH_APPEND_TIME : attributes & ~BATCH_APPEND_TIME));
    put_be64(data + 35, (uint64_t)max_timestamp);
    set_crc(data);
}

void batch_rewrite(const struct record_batch *batch, const struct batch_change *change, struct buf *out)
{
    size_t start = out->size;
    buf_put(out, batch->data, BATCH_HEADER);
    codec_pack((enum codec)(change->attributes & BATCH_CODEC), change->codec_level, change->records,
               change->size, out);
    uint8_t *at = out->data + start;
    put_be32(at + 8, (uint32_t)(out->size - start - BATCH_PREFIX));
    put_be16(at + BATCH_ATTRIBUTES_AT, (uint16_t)change->attributes);
    put_be64(at + 27, (uint64_t)change->base_timestamp);
    put_be64(at + 35, (uint64_t)change->max_timestamp);
    put_be32(at + 57, (uint32_t)change->count);
    set_crc(at);
}

static void put_bytes(struct buf *out, struct bytes bytes)
{
    buf_put_varint(out, bytes.size < 0 ? -1 : bytes.size);
    buf_put(out, bytes.data, bytes.size > 0 ? (size_t)bytes.size : 0);
}

void batch_add_at(struct batch_writer *writer, int32_t offset_delta, const struct record_data *record)
{
    verify(writer->count == 0 || offset_delta > writer->last_offset_delta);
    if (writer->count == 0)
        writer->base_timestamp = writer->max_timestamp = record->timestamp;
    if (record->timestamp > writer->max_timestamp)
        writer->max_timestamp = record->timestamp;

    struct buf body = {0};
    buf_put_u8(&body, 0); /* Attributes: none are defined. */
    /* Readers add it in the same way: any two timestamps have a difference, if only modulo 2^64. */
    buf_put_varint(&body, (int64_t)((uint64_t)record->timestamp - (uint64_t)writer->base_timestamp));
    buf_put_varint(&body, offset_delta);
    put_bytes(&body, record->key);
    put_bytes(&body, record->value);
    buf_put_varint(&body, record->header_count);
    for (int32_t i = 0; i < record->header_count; i++) {
        const struct record_header *header = &record->headers[i];
        put_bytes(&body, (struct bytes){(const uint8_t *)header->key.data, header->key.size});
        put_bytes(&body, header->value);
    }
    buf_put_varint(&writer->records, (int64_t)body.size);
    buf_put(&writer->records, body.data, body.size);
    buf_free(&body);
    writer->last_offset_delta = offset_delta;
    writer->count++;
}

void batch_add(struct batch_writer *writer, const struct record_data *record)
{
    batch_add_at(writer, writer->count ? writer->last_offset_delta + 1 : 0, record);
}

void batch_finish(struct batch_writer *writer, const struct batch_meta *meta, struct buf *out)
{
    size_t start = out->size;
    buf_put_zero(out, BATCH_HEADER);
    codec_pack((enum codec)(meta->attributes & BATCH_CODEC), CODEC_LEVEL_DEFAULT, writer->records.data,
               writer->records.size, out);
    uint8_t *at = out->data + start;
    put_be32(at + 8, (uint32_t)(out->size - start - BATCH_PREFIX));
    batch_stamp(at, meta->base_offset, meta->leader_epoch);
    at[16] = 2;
    put_be16(at + BATCH_ATTRIBUTES_AT, (uint16_t)meta->attributes);
    put_be32(at + 23, (uint32_t)writer->last_offset_delta);
    put_be64(at + 27, (uint64_t)writer->base_timestamp);
    put_be64(at + 35, (uint64_t)writer->max_timestamp);
    put_be64(at + 43, (uint64_t)meta->producer_id);
    put_be16(at + 51, (uint16_t)meta->producer_epoch);
    put_be32(at + 53, (uint32_t)meta->base_sequence);
    put_be32(at + 57, (uint32_t)writer->count);
    set_crc(at);
    struct buf records = writer->records;
    records.size = 0;
    *writer = (struct batch_writer){.records = records};
}
