/* generator_wire.c - encodes the generator's requests and decodes their responses. */
#include "tests/bench/generator_wire.h"

#include <isa-l/crc.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum {
    API_PRODUCE = 0,
    API_FETCH = 1,
    API_LIST_OFFSETS = 2,
    VALUE_SIZE = 1024,
    CORRELATION_ID_POS = 8,
    BATCH_LENGTH_POS = 8,
    BATCH_CRC_POS = 17,
    /* Of a Fetch request: the bytes before its first partition, without the topic's name. */
    FETCH_HEAD_SIZE = 14 + 25 + 10,
    FETCH_PARTITION_SIZE = 28,
};

void wire_fail(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    fputs("generator: ", stderr);
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
    exit(1);
}

/* ---- encoding ---- */

static void store(uint8_t *at, int size, int64_t value)
{
    for (int i = 0; i < size; i++)
        at[i] = (uint8_t)((uint64_t)value >> (8 * (size - 1 - i)));
}

static uint8_t *extend(struct wire_bytes *out, size_t size)
{
    uint8_t *data = realloc(out->data, out->size + size);

    if (!data)
        wire_fail("out of memory for a request of %zu bytes", out->size + size);
    out->data = data;
    out->size += size;
    return data + out->size - size;
}

static void put(struct wire_bytes *out, int size, int64_t value)
{
    store(extend(out, size), size, value);
}

/* `value` is not negative. */
static void put_varint(struct wire_bytes *out, int32_t value)
{
    uint32_t rest = (uint32_t)value << 1;

    for (; rest >= 0x80; rest >>= 7)
        put(out, 1, rest | 0x80);
    put(out, 1, rest);
}

static void put_bytes(struct wire_bytes *out, const void *data, size_t size)
{
    memcpy(extend(out, size), data, size);
}

static void put_record(struct wire_bytes *out, int32_t offset_delta)
{
    struct wire_bytes record = {0};

    put(&record, 2, 0); /* Attributes, timestamp delta. */
    put_varint(&record, offset_delta);
    put(&record, 1, 1); /* The varint -1: no key. */
    put_varint(&record, VALUE_SIZE);
    memset(extend(&record, VALUE_SIZE), 'a' + offset_delta % 26, VALUE_SIZE);
    put_varint(&record, 0); /* No headers. */
    put_varint(out, (int32_t)record.size);
    put_bytes(out, record.data, record.size);
    free(record.data);
}

struct wire_bytes wire_batch(int32_t record_count)
{
    struct wire_bytes out = {0};
    int64_t now_ms = (int64_t)time(NULL) * 1000;

    put(&out, 8, 0);  /* Base offset. */
    put(&out, 4, 0);  /* Length, set below. */
    put(&out, 4, -1); /* Leader epoch. */
    put(&out, 1, 2);  /* Magic. */
    put(&out, 4, 0);  /* CRC, set below. */
    put(&out, 2, 0);  /* Attributes. */
    put(&out, 4, record_count - 1);
    put(&out, 8, now_ms);
    put(&out, 8, now_ms);
    put(&out, 8, -1); /* Producer id. */
    put(&out, 2, -1); /* Producer epoch. */
    put(&out, 4, -1); /* Base sequence. */
    put(&out, 4, record_count);
    for (int32_t i = 0; i < record_count; i++)
        put_record(&out, i);

    size_t covered = BATCH_CRC_POS + 4;
    uint32_t crc = ~crc32_iscsi(out.data + covered, (int)(out.size - covered), ~0u);

    store(out.data + BATCH_LENGTH_POS, 4, (int64_t)out.size - BATCH_LENGTH_POS - 4);
    store(out.data + BATCH_CRC_POS, 4, crc);
    return out;
}

static struct wire_bytes begin_request(int api_key, int version)
{
    struct wire_bytes out = {0};

    put(&out, 4, 0); /* Size, set by end_request(). */
    put(&out, 2, api_key);
    put(&out, 2, version);
    put(&out, 4, 0);  /* Correlation id. */
    put(&out, 2, -1); /* No client id. */
    return out;
}

static struct wire_bytes end_request(struct wire_bytes out)
{
    store(out.data, 4, (int64_t)out.size - 4);
    return out;
}

static void put_topic(struct wire_bytes *out, const char *topic, int partition_count)
{
    put(out, 4, 1);
    put(out, 2, (int64_t)strlen(topic));
    put_bytes(out, topic, strlen(topic));
    put(out, 4, partition_count);
}

struct wire_bytes wire_produce(const struct wire_load *load, const struct wire_partitions *to)
{
    struct wire_bytes out = begin_request(API_PRODUCE, 7);

    put(&out, 2, -1); /* No transactional id. */
    put(&out, 2, load->acks);
    put(&out, 4, 30000); /* Timeout in ms. */
    put_topic(&out, load->topic, to->count);
    for (int i = 0; i < to->count; i++) {
        put(&out, 4, to->ids[i]);
        put(&out, 4, (int64_t)load->batch.size);
        put_bytes(&out, load->batch.data, load->batch.size);
    }
    return end_request(out);
}

struct wire_bytes wire_fetch(const struct wire_load *load, const struct wire_partitions *from)
{
    struct wire_bytes out = begin_request(API_FETCH, 11);

    put(&out, 4, -1);  /* Replica id: a consumer. */
    put(&out, 4, 500); /* Maximum wait in ms. */
    put(&out, 4, 1);   /* Minimum bytes. */
    put(&out, 4, INT32_MAX);
    put(&out, 1, 0);  /* read_uncommitted. */
    put(&out, 4, 0);  /* Session id. */
    put(&out, 4, -1); /* Session epoch: no session. */
    put_topic(&out, load->topic, from->count);
    for (int i = 0; i < from->count; i++) {
        put(&out, 4, from->ids[i]);
        put(&out, 4, -1); /* Leader epoch. */
        put(&out, 8, 0);  /* Fetch offset. */
        put(&out, 8, -1); /* Log start offset. */
        put(&out, 4, (int64_t)load->batch.size);
    }
    put(&out, 4, 0); /* No forgotten topics. */
    put(&out, 2, 0); /* No rack. */
    return end_request(out);
}

struct wire_bytes wire_list_offsets(const struct wire_load *load, const struct wire_partitions *of)
{
    struct wire_bytes out = begin_request(API_LIST_OFFSETS, 1);

    put(&out, 4, -1); /* Replica id: a consumer. */
    put_topic(&out, load->topic, of->count);
    for (int i = 0; i < of->count; i++) {
        put(&out, 4, of->ids[i]);
        put(&out, 8, -1); /* The latest offset. */
    }
    return end_request(out);
}

void wire_set_correlation_id(uint8_t *frame, int32_t id)
{
    store(frame + CORRELATION_ID_POS, 4, id);
}

void wire_set_fetch_offset(uint8_t *frame, const struct wire_load *load, int index, int64_t offset)
{
    size_t pos = FETCH_HEAD_SIZE + strlen(load->topic) + (size_t)index * FETCH_PARTITION_SIZE;

    store(frame + pos + 8, 8, offset);
}

/* ---- decoding ---- */

static void skip(struct wire_response *in, int64_t size)
{
    if (size < 0 || (size_t)size > in->size)
        wire_fail("the response to request %d is too short", in->correlation_id);
    in->data += size;
    in->size -= size;
}

static int64_t get(struct wire_response *in, int size)
{
    const uint8_t *at = in->data;

    skip(in, size);

    uint64_t value = at[0] & 0x80 ? UINT64_MAX : 0;

    for (int i = 0; i < size; i++)
        value = value << 8 | at[i];
    return (int64_t)value;
}

static void expect(struct wire_response *in, int size, int64_t wanted, const char *field)
{
    int64_t found = get(in, size);

    if (found != wanted)
        wire_fail("the response to request %d has %s %lld, expected %lld", in->correlation_id, field,
                  (long long)found, (long long)wanted);
}

static void get_topic(struct wire_response *in, int partition_count)
{
    expect(in, 4, 1, "topic count");
    skip(in, get(in, 2));
    expect(in, 4, partition_count, "partition count");
}

/* Reads a partition id. A broker may list partitions in any order, but each only once. */
static int get_index(struct wire_response *in, const struct wire_partitions *of, uint64_t *seen)
{
    int64_t id = get(in, 4);

    for (int i = 0; i < of->count; i++) {
        if (of->ids[i] == id && !(*seen >> i & 1)) {
            *seen |= (uint64_t)1 << i;
            return i;
        }
    }
    wire_fail("the response to request %d has an unexpected partition %lld", in->correlation_id,
              (long long)id);
}

size_t wire_frame_size(const uint8_t *frame)
{
    struct wire_response in = {.data = frame, .size = 4};

    return 4 + (size_t)(uint32_t)get(&in, 4);
}

void wire_read_produce(struct wire_response in, const struct wire_partitions *to, int64_t *base_offsets)
{
    uint64_t seen = 0;

    expect(&in, 4, in.correlation_id, "correlation id");
    get_topic(&in, to->count);
    for (int i = 0; i < to->count; i++) {
        int index = get_index(&in, to, &seen);

        expect(&in, 2, 0, "Produce error code");
        base_offsets[index] = get(&in, 8);
        skip(&in, 8 + 8); /* Log append time, log start offset. */
    }
    expect(&in, 4, 0, "throttle time");
}

void wire_read_fetch(struct wire_response in, const struct wire_load *load,
                     const struct wire_partitions *from, int64_t *base_offsets)
{
    uint64_t seen = 0;

    expect(&in, 4, in.correlation_id, "correlation id");
    expect(&in, 4, 0, "throttle time");
    expect(&in, 2, 0, "Fetch error code");
    skip(&in, 4); /* Session id. */
    get_topic(&in, from->count);
    for (int i = 0; i < from->count; i++) {
        int index = get_index(&in, from, &seen);

        expect(&in, 2, 0, "Fetch error code");
        skip(&in, 8 + 8 + 8); /* High watermark, last stable offset, log start offset. */
        if (get(&in, 4) > 0)
            wire_fail("the response to request %d has aborted transactions", in.correlation_id);
        expect(&in, 4, -1, "preferred read replica");
        expect(&in, 4, (int64_t)load->batch.size, "records size");
        base_offsets[index] = get(&in, 8);
        expect(&in, 4, (int64_t)load->batch.size - BATCH_LENGTH_POS - 4, "batch length");
        if (i + 1 < from->count)
            skip(&in, (int64_t)load->batch.size - BATCH_LENGTH_POS - 4);
    }
}

int wire_read_list_offsets(struct wire_response in, const struct wire_partitions *of, int64_t *end_offsets)
{
    uint64_t seen = 0;

    expect(&in, 4, in.correlation_id, "correlation id");
    get_topic(&in, of->count);
    for (int i = 0; i < of->count; i++) {
        int index = get_index(&in, of, &seen);
        int error = (int)get(&in, 2);

        if (error)
            return error;
        skip(&in, 8); /* Timestamp. */
        end_offsets[index] = get(&in, 8);
    }
    return 0;
}
