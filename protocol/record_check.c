/*
 * record_check.c - records_check(): what a producer claims of its records, held against them.
 *
 * A batch that says ten records and holds nine would break every consumer of the partition for ever,
 * so it is refused here, where only its producer suffers.
 */
#include "protocol/record_iter.h"

#include "protocol/kafka_error.h"
#include "protocol/record_skim.h"

enum { WINDOW = 8 * 1024 };
static const char TOO_MUCH[] = "the decompressed records exceed the broker's size limit";

struct walker {
    struct unpacker *unpacker;
    const uint8_t *at, *end; /* In `window`, or in the batch itself when it is not compressed. */
    size_t passed, limit;    /* Bytes unpacked so far, and how many may be. */
    const char *broken;
    uint8_t window[WINDOW];
};

static bool refill(struct walker *w)
{
    size_t got = 0;
    if (w->unpacker && !w->broken) {
        enum err err = unpacker_read(w->unpacker, w->window, sizeof w->window, &got);
        if (err)
            w->broken = "the compressed records are corrupt";
        else if ((w->passed += got) > w->limit)
            w->broken = TOO_MUCH;
    }
    if (w->broken || got == 0)
        return false;
    w->at = w->window;
    w->end = w->window + got;
    return true;
}

static uint8_t next_byte(struct walker *w)
{
    if (w->at == w->end && !refill(w)) {
        if (!w->broken)
            w->broken = "the record batch is truncated";
        return 0;
    }
    return *w->at++;
}

static int64_t next_long_varint(struct walker *w, int64_t *left, unsigned bits)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < bits && !w->broken; shift += 7) {
        uint8_t byte = next_byte(w);
        --*left;
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (!(byte & 0x80) && (bits == 64 || value <= UINT32_MAX))
            return (int64_t)(value >> 1) ^ -(int64_t)(value & 1);
    }
    if (!w->broken)
        w->broken = "a varint in a record is too long";
    return 0;
}

/* `left` counts down the bytes that the record still has. Most have one byte. No Java reader takes more
 * `bits`. */
static inline int64_t next_number(struct walker *w, int64_t *left, unsigned bits)
{
    if (w->at == w->end || (*w->at & 0x80) || w->broken)
        return next_long_varint(w, left, bits);
    uint8_t byte = *w->at++;
    --*left;
    return (int64_t)(byte >> 1) ^ -(int64_t)(byte & 1);
}

static inline int64_t next_varint(struct walker *w, int64_t *left)
{
    return next_number(w, left, 32);
}

static void skip_far(struct walker *w, int64_t size, int64_t *left)
{
    if (!w->broken && size > *left)
        w->broken = "a field's length exceeds the size of its record";
    if (w->broken)
        return;
    *left -= size;
    while (size > 0 && !w->broken) {
        if (w->at == w->end && !refill(w)) {
            if (!w->broken)
                w->broken = "the record batch is truncated";
            return;
        }
        int64_t part = w->end - w->at < size ? w->end - w->at : size;
        w->at += part;
        size -= part;
    }
}

static inline void skip(struct walker *w, int64_t size, int64_t *left)
{
    if (w->broken || size > *left || w->end - w->at < size) {
        skip_far(w, size, left);
        return;
    }
    w->at += size;
    *left -= size;
}

static void refuse_batch(struct record_report *report, int16_t error, const char *reason)
{
    report->error = error;
    report->reason = reason;
    report->bad = (struct bad_records){0};
}

static void refuse(struct record_report *report, int16_t error, int32_t record, const char *reason)
{
    struct bad_records *bad = &report->bad;
    if (!report->error) {
        refuse_batch(report, error, reason);
        bad->first = record;
    }
    int32_t place = record - bad->first;
    if (reason != report->reason || place / 8 >= (int32_t)sizeof bad->marks)
        return;
    bad->marks[place / 8] |= (uint8_t)(1 << place % 8);
    bad->count++;
}

/* Reads any record, also across windows. Sets w->broken if it is malformed. */
static struct record_fields read_record(struct walker *w)
{
    int64_t left = 10;
    left = next_varint(w, &left);
    if (left < 0 && !w->broken)
        w->broken = "a record has a negative size";
    if (w->unpacker && left > (int64_t)(w->limit - w->passed) + (w->end - w->at) && !w->broken)
        w->broken = TOO_MUCH; /* Before all of it is unpacked, which takes its time. */
    skip(w, 1, &left);
    int64_t delta = next_number(w, &left, 64);
    int64_t offset_delta = next_varint(w, &left);
    int64_t key = next_varint(w, &left);
    skip(w, key > 0 ? key : 0, &left);
    int64_t value = next_varint(w, &left);
    skip(w, value > 0 ? value : 0, &left);
    int64_t headers = next_varint(w, &left);
    if (headers < 0 && !w->broken)
        w->broken = "a record has a negative number of headers";
    for (; headers > 0 && !w->broken; headers--) {
        int64_t name = next_varint(w, &left);
        if (name < 0 && !w->broken)
            w->broken = "a record header has a null key";
        skip(w, name, &left);
        int64_t header_value = next_varint(w, &left);
        skip(w, header_value > 0 ? header_value : 0, &left);
    }
    if (left != 0 && !w->broken)
        w->broken = "a record is longer than its fields";
    return (struct record_fields){.timestamp_delta = delta, .offset_delta = offset_delta, .key_size = key};
}

static void check_record(struct walker *w, const struct record_batch *batch, int32_t number,
                         const struct record_rules *rules, struct record_report *report)
{
    struct record_fields fields;
    const uint8_t *next = record_skim(w->at, w->end, &fields);
    if (next)
        w->at = next;
    else
        fields = read_record(w);
    if (w->broken)
        return;
    int64_t timestamp = (int64_t)((uint64_t)batch->base_timestamp + (uint64_t)fields.timestamp_delta);
    if (fields.offset_delta != number)
        refuse(report, KE_INVALID_RECORD, number,
               "the offset deltas in the batch are not consecutive from 0");
    else if (rules->keys_required && fields.key_size < 0)
        refuse(report, KE_INVALID_RECORD, number, "a compacted topic requires every record to have a key");
    else if (timestamp != -1 && (timestamp < rules->min_timestamp || timestamp > rules->max_timestamp))
        refuse(report, KE_INVALID_TIMESTAMP, number,
               "the timestamp is out of range; see message.timestamp.before.max.ms and "
               "message.timestamp.after.max.ms");
    if (number == 0 || timestamp > report->max_timestamp)
        report->max_timestamp = timestamp;
}

/* liblz4 reads more than Java's consumers do: blocks that depend on each other or on a dictionary. */
static bool is_plain_lz4(const uint8_t *frame, size_t size)
{
    enum { INDEPENDENT = 0x20, DICTIONARY = 0x01 };
    return size > 4 && memcmp(frame, "\x04\x22\x4d\x18", 4) == 0 &&
           (frame[4] & (INDEPENDENT | DICTIONARY)) == INDEPENDENT;
}

void records_check(const struct record_batch *batch, const struct record_rules *rules, size_t limit,
                   struct record_report *report)
{
    *report = (struct record_report){.max_timestamp = -1};
    const uint8_t *records = batch->data + BATCH_HEADER;
    size_t size = (size_t)batch->size - BATCH_HEADER;
    struct walker w;
    w.unpacker = NULL;
    w.broken = NULL;
    w.passed = 0;
    w.limit = limit;
    w.at = w.end = records;
    if (batch_codec(batch) == CODEC_NONE) {
        w.end = records + size;
    } else if (batch_codec(batch) == CODEC_LZ4 && !is_plain_lz4(records, size)) {
        refuse_batch(report, KE_INVALID_RECORD, "the records must be an LZ4 frame of independent blocks");
        return;
    } else if (!(w.unpacker = unpacker_open(batch_codec(batch), records, size, rules->spare))) {
        refuse_batch(report, KE_UNSUPPORTED_COMPRESSION_TYPE, "unknown compression type");
        return;
    }
    for (int32_t i = 0; i < batch->count && !w.broken; i++)
        check_record(&w, batch, i, rules, report);
    if (!w.broken && (w.at != w.end || refill(&w)))
        w.broken = "the batch holds more records than its header declares";
    if (w.broken) {
        refuse_batch(report, KE_INVALID_RECORD, w.broken);
        report->too_many = w.broken == TOO_MUCH;
    }
    report->unpacked = w.passed;
    unpacker_close(w.unpacker);
}
