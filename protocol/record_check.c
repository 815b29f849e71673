/*
 * record_check.c - records_check(): what a producer claims of its records, held against them.
 *
 * A batch that says ten records and holds nine would break every consumer of the partition for ever,
 * so it is refused here, where only its producer suffers.
 */
#include "protocol/record_iter.h"

#include "protocol/kafka_error.h"
#include "protocol/record_judge.h"
#include "protocol/record_skim.h"

enum { WINDOW = 8 * 1024 };
static const char TOO_MUCH[] = "the decompressed records exceed the broker's size limit";
static const char TOO_LARGE[] =
    "Invalid record size: a record exceeds the configured maximum record size; see "
    "max.decompressed.message.bytes";

struct walker {
    struct unpacker *unpacker;
    const uint8_t *at, *end; /* In `window`, or in the batch itself when it is not compressed. */
    size_t passed, limit;    /* Bytes unpacked so far, and how many may be. */
    int64_t record_max;      /* Of a record without its length, as Kafka counts it. */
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

/* ---- what a judge gets to see ---- */

struct heads {
    const struct record_judge *judge;
    struct str parts[RECORD_PARTS], headers[RECORD_PARTS]; /* Null: the record has none. */
    /* Those of a record that is not contiguous in memory point here. */
    char part_copies[RECORD_PARTS][RECORD_HEAD_MAX], header_copies[RECORD_PARTS][RECORD_HEAD_MAX];
};

/* RECORD_PARTS: it stands in for none. */
static enum record_part part_of_header(const struct record_judge *judge, struct str name)
{
    enum record_part part = RECORD_KEY;
    while (part < RECORD_PARTS && !str_eq(name, judge->header_names[part]))
        part++;
    return part;
}

/* Skips a field, and yields its first bytes in `copy`. */
static struct str read_head(struct walker *w, int64_t size, int64_t *left, char copy[RECORD_HEAD_MAX])
{
    int32_t got = 0;
    if (size < 0)
        return STR_NULL;

    for (; size <= *left && got < size && got < RECORD_HEAD_MAX; got++)
        copy[got] = (char)next_byte(w);
    *left -= got;
    skip(w, size - got, left);
    return (struct str){copy, got};
}

/* In these two functions `heads` is NULL if there is no judge. */
static inline int64_t read_part(struct walker *w, int64_t *left, struct heads *heads, enum record_part part)
{
    int64_t size = next_varint(w, left);

    if (heads)
        heads->parts[part] = read_head(w, size, left, heads->part_copies[part]);
    else
        skip(w, size > 0 ? size : 0, left);
    return size;
}

static inline void read_header(struct walker *w, int64_t *left, struct heads *heads)
{
    enum record_part part = RECORD_PARTS;
    char copy[RECORD_HEAD_MAX];

    int64_t size = next_varint(w, left);
    if (size < 0 && !w->broken)
        w->broken = "a record header has a null key";
    if (heads && size <= RECORD_HEAD_MAX)
        part = part_of_header(heads->judge, read_head(w, size, left, copy));
    else
        skip(w, size, left);

    size = next_varint(w, left);
    if (heads && part < RECORD_PARTS)
        heads->headers[part] = read_head(w, size, left, heads->header_copies[part]);
    else
        skip(w, size > 0 ? size : 0, left);
}

static inline struct str field_before(const uint8_t *end, int64_t size)
{
    return size < 0 ? STR_NULL : (struct str){(const char *)end - size, (int32_t)size};
}

/* Of a record that record_skim() has accepted, and that ends at `end`. */
static inline void skim_heads(const struct record_fields *fields, const uint8_t *end, struct heads *heads)
{
    const uint8_t *at = fields->headers;
    int64_t size;

    heads->parts[RECORD_KEY] = field_before(fields->key_end, fields->key_size);
    heads->parts[RECORD_VALUE] = field_before(fields->value_end, fields->value_size);
    while (at < end && skim_bytes(&at, end, &size)) {
        enum record_part part = part_of_header(heads->judge, field_before(at, size));
        if (skim_bytes(&at, end, &size) && part < RECORD_PARTS)
            heads->headers[part] = field_before(at, size);
    }
}

static inline const char *judge_part(struct record_judge *judge, const struct heads *heads,
                                     enum record_part part, int32_t number)
{
    enum { SHORTEST = 5 }; /* A comparison of a constant size needs no call. */
    const struct record_head *passed = &judge->passed[part];
    if (!judge->wants[part] || heads->parts[part].size < 0)
        return NULL;

    struct str head = heads->headers[part].size < 0 ? heads->parts[part] : heads->headers[part];
    bool is_repeat = passed->size && head.size >= passed->size &&
                     memcmp(head.data, passed->bytes, SHORTEST) == 0 &&
                     (passed->size == SHORTEST || memcmp(head.data, passed->bytes, passed->size) == 0);
    return is_repeat ? NULL : judge->examine(judge, part, head, number);
}

/* ---- records ---- */

/* Reads any record, also across windows. Sets w->broken if it is malformed. */
__attribute__((noinline)) static struct record_fields read_record(struct walker *w, struct heads *heads)
{
    int64_t left = 10;
    left = next_varint(w, &left);
    if (left < 0 && !w->broken)
        w->broken = "a record has a negative size";
    if (left > w->record_max && !w->broken)
        w->broken = TOO_LARGE;
    if (w->unpacker && left > (int64_t)(w->limit - w->passed) + (w->end - w->at) && !w->broken)
        w->broken = TOO_MUCH; /* Before all of it is unpacked, which takes its time. */
    skip(w, 1, &left);
    int64_t delta = next_number(w, &left, 64);
    int64_t offset_delta = next_varint(w, &left);
    int64_t key = read_part(w, &left, heads, RECORD_KEY);
    read_part(w, &left, heads, RECORD_VALUE);
    int64_t headers = next_varint(w, &left);
    if (headers < 0 && !w->broken)
        w->broken = "a record has a negative number of headers";
    for (; headers > 0 && !w->broken; headers--)
        read_header(w, &left, heads);
    if (left != 0 && !w->broken)
        w->broken = "a record is longer than its fields";
    return (struct record_fields){.timestamp_delta = delta, .offset_delta = offset_delta, .key_size = key};
}

/* It is compiled twice, so that the walk without a judge, where `heads` is NULL, has none of its code. */
__attribute__((always_inline)) static inline void
check_record(struct walker *w, const struct record_batch *batch, int32_t number,
             const struct record_rules *rules, struct record_report *report, struct heads *heads)
{
    struct record_fields fields;
    const uint8_t *next = record_skim(w->at, w->end, &fields);
    if (next && next - w->at > w->record_max) /* The general reader knows the size without the length. */
        next = NULL;
    if (next && heads)
        skim_heads(&fields, next, heads);
    if (next)
        w->at = next;
    else
        fields = read_record(w, heads);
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

__attribute__((noinline)) static void judge_records(struct walker *w, const struct record_batch *batch,
                                                    const struct record_rules *rules,
                                                    struct record_report *report)
{
    struct heads heads = {.judge = rules->judge};

    for (int32_t i = 0; i < batch->count; i++) {
        heads.headers[RECORD_KEY] = heads.headers[RECORD_VALUE] = STR_NULL;
        check_record(w, batch, i, rules, report, &heads);
        if (w->broken)
            return;

        const char *reason = judge_part(rules->judge, &heads, RECORD_KEY, i);
        if (!reason)
            reason = judge_part(rules->judge, &heads, RECORD_VALUE, i);
        if (reason)
            refuse(report, KE_INVALID_RECORD, i, reason);
    }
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
    w.record_max = batch_codec(batch) != CODEC_NONE && rules->record_max > 0 ? rules->record_max : INT64_MAX;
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
    if (rules->judge)
        judge_records(&w, batch, rules, report);
    else
        for (int32_t i = 0; i < batch->count && !w.broken; i++)
            check_record(&w, batch, i, rules, report, NULL);
    if (!w.broken && (w.at != w.end || refill(&w)))
        w.broken = "the batch holds more records than its header declares";
    if (w.broken) {
        refuse_batch(report, KE_INVALID_RECORD, w.broken);
        report->too_many = w.broken == TOO_MUCH;
    }
    report->unpacked = w.passed;
    unpacker_close(w.unpacker);
}
