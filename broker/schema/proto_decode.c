/* proto_decode.c - shows a Protobuf record in the JSON form of proto_json.h. */
#include "broker/schema/proto_json.h"
#include "broker/schema/proto_message_name.h"
#include "broker/schema/proto_scan.h"
#include "broker/schema/proto_steps.h"

#include "broker/schema/json_number.h"
#include "common/crypto.h"
#include "common/printable.h"
#include "common/utf8.h"

#include <inttypes.h>

enum { PARTS_MAX = 6 };

struct decoder {
    const struct proto_schema *schema;
    struct proto_scan scan;
    struct buf *out;
    size_t out_size_max;
    struct avro_error error;
    int depth;
};

/* The runs of a well-known type's or a map entry's fields, which have the numbers 1, 2 and so on. */
struct parts {
    struct proto_run of[PARTS_MAX];
    bool has_unknown;
};

static void put_message(struct decoder *decoder, const struct proto_message *message, struct proto_run all,
                        const struct avro_path *path);

static void put(const struct decoder *decoder, const char *text)
{
    proto_put_text(decoder->out, str_of(text));
}

static void put_comma(const struct decoder *decoder)
{
    uint8_t last = decoder->out->data[decoder->out->size - 1];
    buf_put(decoder->out, ",", last != '{' && last != '[');
}

/* Reports an error of the scan, or too much output. Any error ends the scan, and with it all loops. */
static bool is_sound(struct decoder *decoder, const struct avro_path *path)
{
    if (decoder->scan.err == ERR_LIMIT)
        avro_exceed(&decoder->error, path, "the record cannot be read, because %s", decoder->scan.reason);
    else if (decoder->scan.err)
        avro_refuse(&decoder->error, path, "the record cannot be read, because %s", decoder->scan.reason);
    else if (decoder->out->size > decoder->out_size_max)
        avro_exceed(&decoder->error, path, "the record has more than %d bytes as JSON", SCHEMA_DECODED_MAX);

    if (decoder->error.err && !decoder->scan.err) {
        decoder->scan.err = decoder->error.err;
        decoder->scan.reason = "of an earlier error";
    }
    return !decoder->error.err;
}

static bool is_utf8(struct str text)
{
    for (int32_t pos = 0, size = 0; pos < text.size; pos += size) {
        size = utf8_size((struct str){text.data + pos, text.size - pos});
        if (!size)
            return false;
    }
    return true;
}

static void put_base64(const struct decoder *decoder, struct str bytes)
{
    put(decoder, "\"");
    buf_put_base64(decoder->out, bytes.data, (size_t)bytes.size);
    put(decoder, "\"");
}

static void put_enum(const struct decoder *decoder, const struct proto_field *field, int32_t number)
{
    const struct proto_constant *constant = proto_constant_by_number(field->enumeration, number);
    if (proto_is_null_enum(field))
        put(decoder, "null");
    else if (constant)
        printable_put_json(decoder->out, constant->name);
    else
        buf_put_decimal(decoder->out, number);
}

static void put_scalar(struct decoder *decoder, const struct proto_field *field,
                       const struct proto_wire *wire, const struct avro_path *path)
{
    struct buf *out = decoder->out;
    switch (field->type) {
    case PROTO_DOUBLE: json_number_put_double(out, proto_real_of_bits(field->type, wire->bits)); break;
    case PROTO_FLOAT: json_number_put_float(out, (float)proto_real_of_bits(field->type, wire->bits)); break;
    case PROTO_BOOL: put(decoder, wire->bits ? "true" : "false"); break;
    case PROTO_BYTES: put_base64(decoder, wire->bytes); break;
    case PROTO_ENUM: put_enum(decoder, field, (int32_t)wire->bits); break;
    case PROTO_STRING:
        if (is_utf8(wire->bytes))
            printable_put_json(out, wire->bytes);
        else
            avro_refuse(&decoder->error, path, "the string is not UTF-8");
        break;
    default: proto_put_integer(out, proto_integer_of_bits(field->type, wire->bits));
    }
    is_sound(decoder, path);
}

/* An empty run is the field's zero, or an empty message. */
static void put_single(struct decoder *decoder, const struct proto_field *field, struct proto_run run,
                       const struct avro_path *path)
{
    if (field->message) {
        put_message(decoder, field->message, proto_scan_merge(&decoder->scan, field->message, run), path);
        return;
    }

    struct proto_wire wire = proto_scan_last(&decoder->scan, run);
    put_scalar(decoder, field, &wire, path);
}

static void put_list(struct decoder *decoder, const struct proto_field *field, struct proto_run run,
                     const struct avro_path *path)
{
    struct proto_scan *scan = &decoder->scan;
    struct avro_path item = proto_path_at(path, 0);
    struct proto_wire wire;

    put(decoder, "[");
    for (struct proto_items items = {.run = run}; proto_scan_item(scan, field, &items, &wire); item.index++) {
        put_comma(decoder);
        if (field->message)
            put_message(decoder, field->message, proto_scan_open(scan, field->message, wire.bytes), &item);
        else
            put_scalar(decoder, field, &wire, &item);
    }
    put(decoder, "]");
    is_sound(decoder, path);
}

static struct parts split(const struct decoder *decoder, const struct proto_message *message,
                          struct proto_run all)
{
    struct parts parts = {0};
    struct proto_run run;
    for (const struct proto_field *field; (field = proto_scan_field(&decoder->scan, message, &all, &run));) {
        verify(field->number >= 1 && field->number <= PARTS_MAX);
        parts.of[field->number - 1] = run;
    }

    parts.has_unknown = !proto_run_is_empty(all);
    return parts;
}

/* Opens the entry at `index`, and appends its key. */
static struct parts put_key(struct decoder *decoder, const struct proto_message *entry, size_t index,
                            struct proto_run *all, const struct avro_path *path)
{
    const struct proto_field *key = entry->by_number.items[0];
    *all = proto_scan_open(&decoder->scan, entry, proto_scan_at(&decoder->scan, index).bytes);
    struct parts parts = split(decoder, entry, *all);

    put(decoder, key->type == PROTO_STRING ? "" : "\"");
    put_single(decoder, key, parts.of[0], path);
    put(decoder, key->type == PROTO_STRING ? "" : "\"");
    return parts;
}

/* Of the entries with one key, the last counts. */
static void put_map(struct decoder *decoder, const struct proto_message *entry, struct proto_run run,
                    const struct avro_path *path)
{
    struct buf *out = decoder->out;
    struct map last = {0}; /* A key as JSON -> its index, in `indexes`. */
    size_t *indexes = mem_alloc((run.end - run.first + 1) * sizeof *indexes), *index = indexes;
    struct proto_run all;

    for (size_t i = run.first, start = out->size; i < run.end && !decoder->error.err; i++, index++) {
        put_key(decoder, entry, i, &all, path);
        proto_scan_close(&decoder->scan, all);
        *index = i;
        map_put(&last, out->data + start, out->size - start, index);
        out->size = start;
    }

    struct str key;
    put(decoder, "{");
    for (size_t at = 0; !decoder->error.err && map_next_key(&last, &at, &key, (void *)&index);) {
        struct avro_path inner = proto_path_to(path, (struct str){key.data + 1, key.size - 2});
        put_comma(decoder);
        struct parts parts = put_key(decoder, entry, *index, &all, path);
        put(decoder, ":");
        put_single(decoder, entry->by_number.items[1], parts.of[1], &inner);
        proto_scan_close(&decoder->scan, all);
    }
    put(decoder, "}");

    map_free(&last);
    mem_free(indexes);
}

static void put_field(struct decoder *decoder, const struct proto_field *field, struct proto_run run,
                      const struct avro_path *path)
{
    if (proto_is_map(field) && field->message->by_number.items[1]->type != PROTO_UNRESOLVED)
        put_map(decoder, field->message, run, path);
    else if (field->is_repeated)
        put_list(decoder, field, run, path);
    else
        put_single(decoder, field, run, path);
}

static bool is_left_out(struct decoder *decoder, const struct proto_field *field, struct proto_run run)
{
    struct proto_wire wire;
    if (field->is_repeated)
        return !proto_scan_item(&decoder->scan, field, &(struct proto_items){.run = run}, &wire);
    if (field->has_presence)
        return false;

    wire = proto_scan_last(&decoder->scan, run);
    return proto_wire_is_zero(field->type, &wire);
}

static void put_unknown(struct decoder *decoder, struct proto_run run, const struct avro_path *path)
{
    put_comma(decoder);
    put(decoder, "\"" PROTO_UNKNOWN_KEY "\":[");
    for (size_t i = run.first; i < run.end && is_sound(decoder, path); i++) {
        struct proto_wire wire = proto_scan_at(&decoder->scan, i);
        put_comma(decoder);
        buf_printf(decoder->out, "{\"number\":%d,\"%s\":", wire.number, proto_wire_key(wire.type));
        if (wire.type == PROTO_WIRE_BYTES || wire.type == PROTO_WIRE_GROUP)
            put_base64(decoder, wire.bytes);
        else
            proto_put_integer(decoder->out, (struct proto_integer){false, wire.bits});
        put(decoder, "}");
    }
    put(decoder, "]");
}

static void put_members(struct decoder *decoder, const struct proto_message *message, struct proto_run rest,
                        const struct avro_path *path)
{
    struct proto_run run;
    for (const struct proto_field *field; (field = proto_scan_field(&decoder->scan, message, &rest, &run));) {
        struct avro_path inner = proto_path_to(path, field->key);
        if (!is_left_out(decoder, field, run)) {
            put_comma(decoder);
            printable_put_json(decoder->out, field->key);
            put(decoder, ":");
            put_field(decoder, field, run, &inner);
        }
        is_sound(decoder, &inner);
    }

    if (!proto_run_is_empty(rest))
        put_unknown(decoder, rest, path);
}

static bool put_any(struct decoder *decoder, const struct parts *parts, const struct avro_path *path)
{
    struct str url = proto_scan_last(&decoder->scan, parts->of[0]).bytes;
    const struct proto_message *message = is_utf8(url) ? proto_any_type(decoder->schema, url) : NULL;
    if (!message)
        return false;

    put(decoder, "{\"" PROTO_TYPE_KEY "\":");
    printable_put_json(decoder->out, url);
    struct proto_run all =
        proto_scan_open(&decoder->scan, message, proto_scan_last(&decoder->scan, parts->of[1]).bytes);
    if (message->known) {
        put(decoder, ",\"value\":");
        put_message(decoder, message, all, path);
    } else {
        put_members(decoder, message, all, path);
        proto_scan_close(&decoder->scan, all);
    }

    put(decoder, "}");
    return true;
}

static bool put_mask(struct decoder *decoder, struct proto_run paths)
{
    for (size_t i = paths.first; i < paths.end; i++) {
        put(decoder, i > paths.first ? "," : "");
        if (!proto_mask_put(proto_scan_at(&decoder->scan, i).bytes, decoder->out))
            return false;
    }
    return true;
}

static bool put_text(struct decoder *decoder, enum proto_known known, const struct parts *parts)
{
    struct proto_wire wires[PROTO_TEXT_PARTS];
    for (size_t i = 0; i < PROTO_TEXT_PARTS; i++)
        wires[i] = proto_scan_last(&decoder->scan, parts->of[i]);

    size_t start = decoder->out->size;
    put(decoder, "\"");
    bool has_text = known == PROTO_KNOWN_FIELD_MASK ? put_mask(decoder, parts->of[0])
                                                    : proto_text_put(known, wires, decoder->out);
    put(decoder, "\"");

    if (!has_text)
        decoder->out->size = start;
    return has_text;
}

static void put_json_value(struct decoder *decoder, const struct proto_message *message,
                           const struct parts *parts, const struct avro_path *path)
{
    for (size_t i = 0; i < PARTS_MAX; i++) {
        if (!proto_run_is_empty(parts->of[i])) {
            put_single(decoder, message->by_number.items[i], parts->of[i], path);
            return;
        }
    }
    put(decoder, "null");
}

/* false: the message has to be shown as an object with its fields. */
static bool put_known(struct decoder *decoder, const struct proto_message *message, struct proto_run all,
                      const struct avro_path *path)
{
    enum proto_known known = message->known;
    struct parts parts = split(decoder, message, all);

    /* For these three, any object would be taken for their contents. */
    bool is_json = known == PROTO_KNOWN_STRUCT || known == PROTO_KNOWN_LIST || known == PROTO_KNOWN_VALUE;
    if (parts.has_unknown && is_json)
        avro_refuse(&decoder->error, path, "the %.*s has an unknown field", STR_ARG(message->full_name));
    if (parts.has_unknown)
        return is_json;

    if (known == PROTO_KNOWN_ANY)
        return put_any(decoder, &parts, path);
    if (!is_json && known != PROTO_KNOWN_WRAPPER)
        return put_text(decoder, known, &parts);

    if (known == PROTO_KNOWN_VALUE)
        put_json_value(decoder, message, &parts, path);
    else
        put_field(decoder, message->by_number.items[0], parts.of[0], path);
    return true;
}

/* It closes `all`. */
static void put_message(struct decoder *decoder, const struct proto_message *message, struct proto_run all,
                        const struct avro_path *path)
{
    if (++decoder->depth > SCHEMA_DEPTH_MAX)
        avro_exceed(&decoder->error, path, "the messages are nested more than %d levels deep",
                    SCHEMA_DEPTH_MAX);

    if (is_sound(decoder, path) && !(message->known && put_known(decoder, message, all, path))) {
        put(decoder, "{");
        put_members(decoder, message, all, path);
        put(decoder, "}");
    }

    decoder->depth--;
    proto_scan_close(&decoder->scan, all);
    is_sound(decoder, path);
}

/*
 * A serializer that works from protoc's descriptor also counts the entry messages of maps, which a text does
 * not have. Its index is still clear if only one message is declared.
 */
static const struct proto_message *nested_at(const struct proto_message *scope, int64_t index)
{
    bool has_no_choice = index > 0 && (uint64_t)index < scope->messages.count && !proto_nested_at(scope, 1);
    return proto_nested_at(scope, has_no_choice ? 0 : index);
}

/* The indexes are a count and a path, in zigzag varints. The count 0 stands for the first message. */
static const struct proto_message *read_indexes(struct decoder *decoder, struct cursor *in)
{
    const struct proto_message *message = proto_record_scope(decoder->schema);
    int64_t count = cursor_varint(in), level = 0;
    in->bad |= count < 0;

    do {
        int64_t index = count ? cursor_varint(in) : 0;
        if (in->bad) {
            avro_refuse(&decoder->error, NULL, "the record does not begin with Protobuf's message indexes");
            return NULL;
        }

        const struct proto_message *scope = message;
        message = nested_at(scope, index);
        if (!message)
            avro_refuse(&decoder->error, NULL,
                        "the record has the message index %" PRId64 ", but %.*s has no such message", index,
                        STR_ARG(scope->parent ? scope->full_name : STR("the schema")));
    } while (message && ++level < count);
    return message;
}

struct str proto_message_name(const struct schema *schema, struct str payload)
{
    if (schema->type != SCHEMA_PROTOBUF)
        return STR("");

    struct buf ignored = {0};
    struct decoder decoder = {.schema = (const struct proto_schema *)schema, .error = {.why = &ignored}};
    struct cursor in = proto_cursor(payload);
    const struct proto_message *message = read_indexes(&decoder, &in);
    buf_free(&ignored);
    return message ? message->full_name : STR("");
}

enum err proto_decode(const struct schema *schema, struct str payload, struct buf *out, struct buf *why)
{
    struct decoder decoder = {.schema = (const struct proto_schema *)schema,
                              .scan = {.in = payload},
                              .out = out,
                              .out_size_max = out->size + SCHEMA_DECODED_MAX,
                              .error = {.why = why}};
    if (payload.size > SCHEMA_DECODED_MAX) {
        avro_exceed(&decoder.error, NULL, "the record has more than %d bytes", SCHEMA_DECODED_MAX);
        return decoder.error.err;
    }

    struct cursor in = proto_cursor(payload);
    const struct proto_message *message = read_indexes(&decoder, &in);
    if (message) {
        struct str bytes = {(const char *)in.at, (int32_t)cursor_left(&in)};
        buf_reserve(out, 1);
        put_message(&decoder, message, proto_scan_open(&decoder.scan, message, bytes), NULL);
    }

    vec_free(&decoder.scan.occurrences);
    return decoder.error.err;
}
