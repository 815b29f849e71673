/* dlq_batch.c - see dlq_batch.h. */
#include "broker/coordinators/share/dlq_batch.h"

#include "common/check.h"

#include <stdio.h>

static const struct bytes absent = {NULL, -1};

struct builder {
    const struct dlq_spec *spec;
    struct dlq_batch *out;
    struct batch_writer writer;
    size_t run;
    int64_t next; /* The offset to add next. INT64_MAX: all are added, or the batch is full. */
};

static struct record_header header(const char *name, struct str value)
{
    return (struct record_header){str_of(name), {(const uint8_t *)value.data, value.size}};
}

static struct str decimal(int64_t number, char text[static 24])
{
    return (struct str){text, snprintf(text, 24, "%lld", (long long)number)};
}

/* false: the batch would exceed `limit` bytes, and is unchanged. */
static bool try_add(struct builder *builder, struct bytes key, struct bytes value, int64_t limit)
{
    const struct dlq_spec *spec = builder->spec;
    const struct share_run *run = &spec->runs[builder->run];
    char partition[24], offset[24], deliveries[24];
    const struct record_header headers[] = {
        header("__dlq.errors.topic", spec->topic),
        header("__dlq.errors.partition", decimal(spec->partition, partition)),
        header("__dlq.errors.offset", decimal(builder->next, offset)),
        header("__dlq.errors.group", spec->group),
        header("__dlq.errors.delivery.count", decimal(run->batch.deliveries, deliveries)),
        header("__dlq.errors.message",
               str_of(run->rejected ? "Offset rejected by client."
                                    : "Offset delivery count exceeded the threshold."))};
    struct batch_writer *writer = &builder->writer, before = *writer;
    if ((int64_t)key.size + value.size > limit)
        return false;
    batch_add(writer, &(struct record_data){spec->timestamp, key, value, headers, countof(headers)});
    if (BATCH_HEADER + (int64_t)writer->records.size <= limit)
        return true;
    writer->records.size = before.records.size;
    before.records = writer->records;
    *writer = before;
    return false;
}

static void advance(struct builder *builder)
{
    const struct dlq_spec *spec = builder->spec;
    builder->out->last = builder->next;
    if (builder->next < spec->runs[builder->run].batch.last)
        builder->next++;
    else
        builder->next = ++builder->run < spec->run_count ? spec->runs[builder->run].batch.first : INT64_MAX;
}

static void add(struct builder *builder, struct bytes key, struct bytes value)
{
    bool is_first = builder->writer.count == 0;
    if (try_add(builder, key, value, is_first ? builder->spec->record_bytes : builder->spec->batch_bytes)) {
        advance(builder);
    } else if (is_first) {
        verify(try_add(builder, absent, absent, INT64_MAX));
        builder->out->uncopied += key.size >= 0 || value.size >= 0;
        advance(builder);
    } else {
        builder->next = INT64_MAX;
    }
}

/* Adds the offsets below `end` without key and value. */
static void add_below(struct builder *builder, int64_t end)
{
    while (builder->next < end)
        add(builder, absent, absent);
}

/* false: the batch is corrupt. */
static bool copy_batch(struct builder *builder, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    if (!batch_crc_ok(batch) || batch->base_offset >= INT64_MAX - INT32_MAX)
        return false;
    if (batch_last_offset(batch) < builder->next)
        return true;
    enum err err = record_iter_init(&iter, batch, builder->spec->unpacked_max);
    while (!err && !(batch->attributes & BATCH_CONTROL) && builder->next <= batch_last_offset(batch) &&
           record_next(&iter, &record)) {
        add_below(builder, record.offset);
        if (record.offset == builder->next && builder->next != INT64_MAX)
            add(builder, record.key, record.value);
    }
    record_iter_free(&iter);
    /* The checksum is right, so no other replica has a more readable copy. */
    int32_t before = builder->writer.count;
    add_below(builder, batch_next_offset(batch));
    builder->out->uncopied += err ? builder->writer.count - before : 0;
    return true;
}

void dlq_batch_build(const struct dlq_spec *spec, struct dlq_batch *out)
{
    verify(spec->run_count > 0);
    verify(spec->batch_bytes <= spec->record_bytes);
    struct builder builder = {.spec = spec, .out = out, .next = spec->runs[0].batch.first};
    struct record_batch batch;
    *out = (struct dlq_batch){.last = -1};
    add_below(&builder, spec->copy_from);
    for (int32_t at = 0; at < spec->source.size && builder.next != INT64_MAX; at += batch.size)
        if (batch_view(spec->source.data + at, (size_t)(spec->source.size - at), &batch) ||
            !copy_batch(&builder, &batch))
            break;
    out->count = builder.writer.count;
    if (out->count)
        batch_finish(&builder.writer, &(struct batch_meta)BATCH_META_NONE, &out->bytes);
    buf_free(&builder.writer.records);
}
