/* tier_end.c - see tier_end.h. */
#include "storage/tier_end.h"

#include "common/minmax.h"
#include "protocol/record_iter.h"

enum { LAST_OFFSET_DELTA_AT = 23 };

bool tier_end_keeps(const struct tier_end *end, const struct record_batch *batch)
{
    return batch_next_offset(batch) <= (batch->attributes & BATCH_TRANSACTIONAL ? end->end : end->late);
}

/* The records keep their bytes, so the new batch has the base offset and base timestamp of the old one. */
static void put_shorter(const struct record_batch *batch, const struct batch_change *change, int64_t next,
                        struct buf *out)
{
    size_t start = out->size;
    batch_rewrite(batch, change, out);

    put_be32(out->data + start + LAST_OFFSET_DELTA_AT, (uint32_t)(next - 1 - batch->base_offset));
    batch_set_times(out->data + start, change->max_timestamp, batch->attributes & BATCH_APPEND_TIME);
}

enum err tier_end_put_rest(const struct tier_end *end, const struct record_batch *batch, struct buf *out)
{
    struct batch_change change = {.attributes = (int16_t)(batch->attributes & ~BATCH_CODEC),
                                  .base_timestamp = batch->base_timestamp,
                                  .max_timestamp = -1};
    struct record_iter records;
    struct record record;
    if (batch->base_offset >= end->late || (batch->attributes & BATCH_TRANSACTIONAL))
        return OK;

    enum err err = record_iter_init(&records, batch, BATCH_UNPACKED_MAX);
    const uint8_t *first = records.in.at;
    while (!err && record_next(&records, &record) && record.offset < end->late) {
        change.count++;
        change.records = first;
        change.size = (size_t)(records.in.at - first);
        if (record.timestamp > change.max_timestamp)
            change.max_timestamp = record.timestamp;
    }

    if (!err && records.in.bad)
        err = ERR_CORRUPT;
    if (!err && change.count)
        put_shorter(batch, &change, end->late, out);
    record_iter_free(&records);
    return err;
}

enum err tier_list_span(struct tier_access *access, struct offset_span span, struct tier_state *part)
{
    const struct tier_state *list = &access->state;
    int64_t from = max_of(list->start, list->first_base);
    int64_t to = min_of(span.to, list->head.end);
    struct remote_segment first;
    struct remote_segment last;

    from = max_of(span.from, from);
    *part = (struct tier_state){0};
    if (tier_segment_count(list) == 0 || from >= to)
        return OK;

    enum err err = tier_find_offset(&access->walk, from, &first);
    if (!err)
        err = tier_find_offset(&access->walk, to - 1, &last);
    if (!err)
        *part = (struct tier_state){.version = list->version,
                                    .start = from,
                                    .first_sequence = first.sequence,
                                    .first_base = first.base,
                                    .first_bytes_before = first.bytes_before,
                                    .head = last};
    return err;
}
