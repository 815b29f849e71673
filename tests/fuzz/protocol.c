/* protocol.c - what comes in through sockets, and in the records of internal topics; see fuzz.h. */
#include "broker/base/schema/schema_id.h"
#include "broker/base/telemetry/figures.h"
#include "broker/front/api/data/batch_ids.h"
#include "common/crc32c.h"
#include "messages.h"
#include "protocol/kafka_error.h"
#include "protocol/record_iter.h"
#include "tests/fuzz/fuzz.h"

enum { UNPACKED_MAX = 1 << 20 };

/*
 * The corpus picks messages by number, so later ones come in later passes: Cairn's own APIs and the records
 * of Kafka's metadata log in the second, and its APIs from UpdateTier on and a table's state in the third.
 * NULL: this one is not in this pass.
 */
static const struct wire_message *message_at(size_t i, size_t pass)
{
    if (i >= (size_t)WIRE_API_COUNT * 2) {
        const struct wire_message *message = wire_data[i - (size_t)WIRE_API_COUNT * 2];
        bool is_kafkas = strncmp(message->name, "kafka_", strlen("kafka_")) == 0;
        size_t own_pass = message == &table_state_message ? 2 : is_kafkas;
        return own_pass == pass ? message : NULL;
    }
    const struct wire_api *api = &wire_apis[i / 2];
    size_t own_pass = i / 2 >= API_UPDATE_TIER ? 2 : i / 2 >= WIRE_KAFKA_API_COUNT;
    if (!api->name || own_pass != pass)
        return NULL;
    return i % 2 ? api->response : api->request;
}

/* All versions of all messages, numbered. NULL: there are not so many. */
static const struct wire_message *pick(uint16_t number, int16_t *version)
{
    size_t count = (size_t)WIRE_API_COUNT * 2 + wire_data_count;
    for (size_t i = 0; i < 3 * count; i++) {
        const struct wire_message *message = message_at(i % count, i / count);
        int versions = message ? message->max_version - message->min_version + 1 : 0;
        if (number < versions) {
            *version = (int16_t)(message->min_version + number);
            return message;
        }
        number = (uint16_t)(number - versions);
    }
    return NULL;
}

static struct buf encode(const struct wire_message *message, int16_t version, const void *body)
{
    struct buf out = {0};
    wire_encode(message, version, body, &out, NULL);
    return out;
}

void fuzz_message(const uint8_t *data, size_t size)
{
    struct cursor in = cursor_of(data, size);
    int16_t version;
    const struct wire_message *message = pick(cursor_u16(&in), &version);
    struct arena arena = {.limit = 64 * 1024 + size * 16}, again = {0};
    void *body;
    if (!message || in.bad)
        return;
    enum err err = wire_decode(message, version, &in, &arena, &body);
    verify(arena.total <= arena.limit + message->fields->size + 16);
    if (!err) {
        struct buf first = encode(message, version, body), text = {0};
        struct cursor back = cursor_of(first.data, first.size);
        wire_print(message, version, body, NULL, &text);
        verify(wire_decode(message, version, &back, &again, &body) == OK);
        struct buf second = encode(message, version, body);
        verify(first.size == second.size &&
               (first.size == 0 || memcmp(first.data, second.data, first.size) == 0));
        buf_free(&first);
        buf_free(&second);
        buf_free(&text);
    }
    arena_free(&arena);
    arena_free(&again);
}

void fuzz_sign(uint8_t *batch, size_t size)
{
    put_be32(batch + 8, (uint32_t)(size - BATCH_PREFIX));
    batch[16] = 2;
    put_be32(batch + BATCH_CRC_AT, crc32c(0, batch + BATCH_ATTRIBUTES_AT, size - BATCH_ATTRIBUTES_AT));
}

uint8_t *fuzz_sign_all(const uint8_t *data, size_t size)
{
    uint8_t *copy = mem_copy(data, size);
    struct record_batch batch;
    for (size_t at = 0; at + BATCH_HEADER <= size && !batch_view(copy + at, size - at, &batch);
         at += (size_t)batch.size)
        fuzz_sign(copy + at, (size_t)batch.size);
    return copy;
}

/* What a leader has taken in must be readable for everybody. */
static void read_all(const struct record_batch *batch, bool good)
{
    struct record_iter iter;
    struct record record;
    struct record_header header;
    int32_t count = 0;
    enum err err = record_iter_init(&iter, batch, UNPACKED_MAX);
    verify(!good || err == OK);
    while (!err && record_next(&iter, &record)) {
        verify(!good || (record.offset_delta == count && record.header_count >= 0));
        int32_t headers = record.header_count, read = 0;
        while (record_next_header(&record, &header))
            read++;
        verify(!good || read == headers);
        count++;
    }
    verify(!good || (count == batch->count && !iter.in.bad));
    record_iter_free(&iter);
}

static bool has_id(const struct batch_ids *ids, enum record_part part, struct str head)
{
    struct schema_id id;

    verify(schema_id_read(head, &id));
    head.size -= id.rest.size;
    for (size_t i = 0; i < ids->ids.count; i++)
        if (ids->ids.items[i].part == part && str_eq(named_id_bytes(&ids->ids.items[i]), head))
            return true;
    return false;
}

/* A batch that passes validation is sound, and has no value whose schema id was overlooked. */
static void validate(const struct record_batch *batch, struct record_rules rules, bool is_sound)
{
    struct record_report report;
    struct record_iter iter;
    struct record record;
    struct record_header header;
    struct batch_ids ids;

    batch_ids_init(&ids, false, true);
    rules.judge = &ids.judge;
    records_check(batch, &rules, UNPACKED_MAX, &report);
    verify(is_sound || report.error);

    enum err err = record_iter_init(&iter, batch, UNPACKED_MAX);
    while (!err && !report.error && record_next(&iter, &record)) {
        struct bytes named = {NULL, -1};
        while (record_next_header(&record, &header))
            if (str_is(header.key, SCHEMA_VALUE_HEADER))
                named = header.value;
        named = named.size < 0 ? record.value : named;
        verify(record.value.size < 0 ||
               has_id(&ids, RECORD_VALUE, (struct str){(const char *)named.data, named.size}));
    }
    record_iter_free(&iter);
    batch_ids_free(&ids);
}

void fuzz_batch(const uint8_t *data, size_t size)
{
    struct record_batch batch;
    if (batch_view(data, size, &batch) == OK)
        batch_crc_ok(&batch);
    if (size < BATCH_HEADER)
        return;
    uint8_t *copy = mem_copy(data, size);
    fuzz_sign(copy, size);
    if (batch_view(copy, size, &batch) == OK) {
        struct record_rules rules = {.min_timestamp = INT64_MIN, .max_timestamp = INT64_MAX};
        struct record_report report;
        records_check(&batch, &rules, UNPACKED_MAX, &report);
        read_all(&batch, report.error == KE_NONE && batch.last_offset_delta == batch.count - 1);
        validate(&batch, rules, report.error == KE_NONE);
    }
    mem_free(copy);
}

/* All at once and piece by piece must come to the same. */
void fuzz_unpack(const uint8_t *data, size_t size)
{
    if (size < 2)
        return;
    enum codec codec = (enum codec)(data[0] % CODEC_COUNT);
    size_t piece = 1 + data[1], at = 0, got = 1;
    struct buf whole = {0};
    enum err err = codec_unpack(codec, data + 2, size - 2, UNPACKED_MAX, &whole), part = OK;
    struct unpacker *unpacker = unpacker_open(codec, data + 2, size - 2, NULL);
    while (!part && got && at < whole.size) {
        uint8_t bytes[256];
        part = unpacker_read(unpacker, bytes, piece, &got);
        verify(got <= piece);
        size_t same = got < whole.size - at ? got : whole.size - at;
        verify(part || memcmp(bytes, whole.data + at, same) == 0);
        at += got;
    }
    verify(err || (part == OK && at == whole.size));
    unpacker_close(unpacker);
    buf_free(&whole);
}

/* The first byte says how it is packed, and how much of it may be kept. */
void fuzz_telemetry(const uint8_t *data, size_t size)
{
    struct cursor in = cursor_of(data, size);
    uint8_t how = cursor_u8(&in);
    struct figures figures = {.count = 0};
    size_t room = how & 64 ? 1000 : 1 << 20, at = 0;
    enum err err =
        figures_read((enum codec)(how % CODEC_COUNT), (struct bytes){in.at, (int32_t)cursor_left(&in)},
                     UNPACKED_MAX, room, &figures);
    verify(err == OK || err == ERR_CORRUPT || err == ERR_LIMIT);
    verify(figures.packed.size <= room);
    struct client_figure figure;
    int32_t count = 0;
    for (; figure_next(&figures, &at, &figure); count++) {
        verify(*figure.name && figure.value == figure.value);
        while (figure.labels > 0) {
            const char *name, *value;
            figure_label(&figure, &name, &value);
            verify(*name && value);
        }
    }
    verify(count == figures.count);
    figures_free(&figures);
}
