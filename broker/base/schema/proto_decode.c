/* proto_decode.c - passes a Protobuf record to a visitor, in the form that proto_json.h describes. */
#include "broker/base/schema/proto_json.h"
#include "broker/base/schema/proto_message_name.h"
#include "broker/base/schema/proto_scan.h"
#include "broker/base/schema/proto_steps.h"

#include "common/utf8.h"

#include <inttypes.h>

enum { PARTS_MAX = 6 };

struct decoder {
    const struct proto_schema *schema;
    struct proto_scan scan;
    struct schema_visitor *visitor;
    struct avro_error error;
    struct buf text; /* Of the last map key or well-known type. */
    int depth;
};

/* The runs of a well-known type's or a map entry's fields, which have the numbers 1, 2 and so on. */
struct parts {
    struct proto_run of[PARTS_MAX];
    bool has_unknown;
};

static void put_message(struct decoder *decoder, const struct proto_message *message, struct proto_run all,
                        const struct avro_path *path);

/* Reports an error of the scan. Any error ends the scan, and with it all loops. */
static bool is_sound(struct decoder *decoder, const struct avro_path *path)
{
    if (decoder->scan.err == ERR_LIMIT)
        avro_exceed(&decoder->error, path, "the record cannot be read, because %s", decoder->scan.reason);
    else if (decoder->scan.err)
        avro_refuse(&decoder->error, path, "the record cannot be read, because %s", decoder->scan.reason);

    if (decoder->error.err && !decoder->scan.err) {
        decoder->scan.err = decoder->error.err;
        decoder->scan.reason = "of an earlier error";
    }
    return !decoder->error.err;
}

static void relay_refusal(struct decoder *decoder, const struct avro_path *path)
{
    avro_relay_refusal(&decoder->error, path, decoder->visitor);
    is_sound(decoder, path);
}

/* The visitor is told nothing after an error. */
static void emit(struct decoder *decoder, const struct schema_value *value, const struct avro_path *path)
{
    if (is_sound(decoder, path) && !decoder->visitor->value(decoder->visitor, value))
        relay_refusal(decoder, path);
}

static void emit_kind(struct decoder *decoder, enum value_kind kind, const struct avro_path *path)
{
    emit(decoder, &(struct schema_value){.kind = kind}, path);
}

static void emit_string(struct decoder *decoder, struct str text, const struct avro_path *path)
{
    emit(decoder, &(struct schema_value){.kind = VALUE_STRING, .text = text}, path);
}

static void emit_member(struct decoder *decoder, int32_t key, struct str name, const struct avro_path *path)
{
    if (is_sound(decoder, path) && !decoder->visitor->member(decoder->visitor, key, name))
        relay_refusal(decoder, path);
}

static void emit_end(struct decoder *decoder, enum value_kind kind, const struct avro_path *path)
{
    if (is_sound(decoder, path) && !decoder->visitor->end(decoder->visitor, kind))
        relay_refusal(decoder, path);
}

static struct schema_value enum_value(const struct proto_field *field, int32_t number)
{
    const struct proto_constant *constant = proto_constant_by_number(field->enumeration, number);
    if (proto_is_null_enum(field))
        return (struct schema_value){.kind = VALUE_NULL};
    if (constant)
        return (struct schema_value){.kind = VALUE_STRING, .text = constant->name};
    return (struct schema_value){.kind = VALUE_INTEGER, .integer = number};
}

static struct schema_value integer_value(struct proto_integer integer)
{
    uint64_t bits = integer.is_negative ? 0 - integer.magnitude : integer.magnitude;
    bool is_signed = integer.is_negative || bits <= INT64_MAX;
    return (struct schema_value){.kind = is_signed ? VALUE_INTEGER : VALUE_UNSIGNED,
                                 .integer = (int64_t)bits};
}

static struct schema_value scalar_value(const struct proto_field *field, const struct proto_wire *wire)
{
    switch (field->type) {
    case PROTO_DOUBLE:
        return (struct schema_value){.kind = VALUE_DOUBLE,
                                     .real = proto_real_of_bits(field->type, wire->bits)};
    case PROTO_FLOAT:
        return (struct schema_value){.kind = VALUE_FLOAT,
                                     .real = proto_real_of_bits(field->type, wire->bits)};
    case PROTO_BOOL: return (struct schema_value){.kind = VALUE_BOOLEAN, .integer = wire->bits != 0};
    case PROTO_BYTES: return (struct schema_value){.kind = VALUE_BYTES, .text = wire->bytes};
    case PROTO_STRING: return (struct schema_value){.kind = VALUE_STRING, .text = wire->bytes};
    case PROTO_ENUM: return enum_value(field, (int32_t)wire->bits);
    default: return integer_value(proto_integer_of_bits(field->type, wire->bits));
    }
}

static void check_string(struct decoder *decoder, const struct proto_field *field,
                         const struct proto_wire *wire, const struct avro_path *path)
{
    if (field->type == PROTO_STRING && !utf8_is_valid(wire->bytes))
        avro_refuse(&decoder->error, path, "the string is not UTF-8");
}

static void put_scalar(struct decoder *decoder, const struct proto_field *field,
                       const struct proto_wire *wire, const struct avro_path *path)
{
    struct schema_value value = scalar_value(field, wire);
    check_string(decoder, field, wire, path);
    emit(decoder, &value, path);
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

    emit_kind(decoder, VALUE_LIST, path);
    for (struct proto_items items = {.run = run}; proto_scan_item(scan, field, &items, &wire); item.index++) {
        if (field->message)
            put_message(decoder, field->message, proto_scan_open(scan, field->message, wire.bytes), &item);
        else
            put_scalar(decoder, field, &wire, &item);
    }
    emit_end(decoder, VALUE_LIST, path);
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

/* Opens the entry at `index`, and writes its key as text into decoder->text. */
static struct parts open_entry(struct decoder *decoder, const struct proto_message *entry, size_t index,
                               struct proto_run *all, const struct avro_path *path)
{
    const struct proto_field *key = entry->by_number.items[0];
    *all = proto_scan_open(&decoder->scan, entry, proto_scan_at(&decoder->scan, index).bytes);
    struct parts parts = split(decoder, entry, *all);
    struct proto_wire wire = proto_scan_last(&decoder->scan, parts.of[0]);

    decoder->text.size = 0;
    if (key->type == PROTO_STRING)
        buf_put_str(&decoder->text, wire.bytes);
    else if (key->type == PROTO_BOOL)
        buf_put_str(&decoder->text, wire.bits ? STR("true") : STR("false"));
    else
        proto_put_integer(&decoder->text, proto_integer_of_bits(key->type, wire.bits));

    check_string(decoder, key, &wire, path);
    is_sound(decoder, path);
    return parts;
}

/* Of the entries with one key, the last counts. */
static void put_map(struct decoder *decoder, const struct proto_message *entry, struct proto_run run,
                    const struct avro_path *path)
{
    struct map last = {0}; /* A key as text -> its index, in `indexes`. */
    size_t *indexes = mem_alloc((run.end - run.first + 1) * sizeof *indexes), *index = indexes;
    struct proto_run all;

    for (size_t i = run.first; i < run.end && !decoder->error.err; i++, index++) {
        open_entry(decoder, entry, i, &all, path);
        proto_scan_close(&decoder->scan, all);
        *index = i;
        map_put_str(&last, buf_text(&decoder->text), index);
    }

    struct str key;
    emit_kind(decoder, VALUE_MAP, path);
    for (size_t at = 0; !decoder->error.err && map_next_key(&last, &at, &key, (void *)&index);) {
        struct avro_path inner = proto_path_to(path, key);
        struct parts parts = open_entry(decoder, entry, *index, &all, path);
        emit_member(decoder, MEMBER_BY_NAME, key, path);
        put_single(decoder, entry->by_number.items[1], parts.of[1], &inner);
        proto_scan_close(&decoder->scan, all);
    }
    emit_end(decoder, VALUE_MAP, path);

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
    emit_member(decoder, MEMBER_BY_NAME, STR(PROTO_UNKNOWN_KEY), path);
    emit_kind(decoder, VALUE_LIST, path);

    for (size_t i = run.first; i < run.end && is_sound(decoder, path); i++) {
        struct proto_wire wire = proto_scan_at(&decoder->scan, i);
        struct schema_value value = {.kind = VALUE_UNSIGNED, .integer = (int64_t)wire.bits};
        if (wire.type == PROTO_WIRE_BYTES || wire.type == PROTO_WIRE_GROUP)
            value = (struct schema_value){.kind = VALUE_BYTES, .text = wire.bytes};

        emit_kind(decoder, VALUE_RECORD, path);
        emit_member(decoder, MEMBER_BY_NAME, STR("number"), path);
        emit(decoder, &(struct schema_value){.kind = VALUE_INTEGER, .integer = wire.number}, path);
        emit_member(decoder, MEMBER_BY_NAME, str_of(proto_wire_key(wire.type)), path);
        emit(decoder, &value, path);
        emit_end(decoder, VALUE_RECORD, path);
    }
    emit_end(decoder, VALUE_LIST, path);
}

static void put_members(struct decoder *decoder, const struct proto_message *message, struct proto_run rest,
                        const struct avro_path *path)
{
    struct proto_run run;
    for (const struct proto_field *field; (field = proto_scan_field(&decoder->scan, message, &rest, &run));) {
        struct avro_path inner = proto_path_to(path, field->key);
        if (!is_left_out(decoder, field, run)) {
            emit_member(decoder, field->number, field->key, &inner);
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
    const struct proto_message *message = utf8_is_valid(url) ? proto_any_type(decoder->schema, url) : NULL;
    if (!message)
        return false;

    emit_kind(decoder, VALUE_RECORD, path);
    emit_member(decoder, MEMBER_BY_NAME, STR(PROTO_TYPE_KEY), path);
    emit_string(decoder, url, path);

    struct proto_run all =
        proto_scan_open(&decoder->scan, message, proto_scan_last(&decoder->scan, parts->of[1]).bytes);
    if (message->known) {
        emit_member(decoder, MEMBER_BY_NAME, STR("value"), path);
        put_message(decoder, message, all, path);
    } else {
        put_members(decoder, message, all, path);
        proto_scan_close(&decoder->scan, all);
    }

    emit_end(decoder, VALUE_RECORD, path);
    return true;
}

static bool put_mask(struct decoder *decoder, struct proto_run paths)
{
    for (size_t i = paths.first; i < paths.end; i++) {
        buf_put(&decoder->text, ",", i > paths.first);
        if (!proto_mask_put(proto_scan_at(&decoder->scan, i).bytes, &decoder->text))
            return false;
    }
    return true;
}

static bool put_text(struct decoder *decoder, enum proto_known known, const struct parts *parts,
                     const struct avro_path *path)
{
    struct proto_wire wires[PROTO_TEXT_PARTS];
    for (size_t i = 0; i < PROTO_TEXT_PARTS; i++)
        wires[i] = proto_scan_last(&decoder->scan, parts->of[i]);

    if (known == PROTO_KNOWN_TIMESTAMP) {
        struct schema_value value = {
            .kind = VALUE_INSTANT, .integer = (int64_t)wires[0].bits, .nanos = (int32_t)wires[1].bits};
        bool is_valid = proto_timestamp_is_valid(value.integer, value.nanos);
        if (is_valid)
            emit(decoder, &value, path);
        return is_valid;
    }

    decoder->text.size = 0;
    bool has_text = known == PROTO_KNOWN_FIELD_MASK ? put_mask(decoder, parts->of[0])
                                                    : proto_text_put(known, wires, &decoder->text);
    if (has_text)
        emit_string(decoder, buf_text(&decoder->text), path);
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
    emit_kind(decoder, VALUE_NULL, path);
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
        return put_text(decoder, known, &parts, path);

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
        emit_kind(decoder, VALUE_RECORD, path);
        put_members(decoder, message, all, path);
        emit_end(decoder, VALUE_RECORD, path);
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

const struct proto_message *proto_message_of(const struct schema *schema, struct str payload)
{
    if (schema->type != SCHEMA_PROTOBUF)
        return NULL;

    struct buf ignored = {0};
    struct decoder decoder = {.schema = (const struct proto_schema *)schema, .error = {.why = &ignored}};
    struct cursor in = proto_cursor(payload);
    const struct proto_message *message = read_indexes(&decoder, &in);
    buf_free(&ignored);
    return message;
}

struct str proto_message_name(const struct schema *schema, struct str payload)
{
    const struct proto_message *message = proto_message_of(schema, payload);
    return message ? message->full_name : STR("");
}

enum err proto_decode(const struct schema *schema, struct str payload, struct schema_visitor *visitor,
                      struct buf *why)
{
    struct decoder decoder = {.schema = (const struct proto_schema *)schema,
                              .scan = {.in = payload},
                              .visitor = visitor,
                              .error = {.why = why}};
    if (payload.size > SCHEMA_DECODED_MAX) {
        avro_exceed(&decoder.error, NULL, "the record has more than %d bytes", SCHEMA_DECODED_MAX);
        return decoder.error.err;
    }

    struct cursor in = proto_cursor(payload);
    const struct proto_message *message = read_indexes(&decoder, &in);
    if (message) {
        struct str bytes = {(const char *)in.at, (int32_t)cursor_left(&in)};
        put_message(&decoder, message, proto_scan_open(&decoder.scan, message, bytes), NULL);
    }

    buf_free(&decoder.text);
    vec_free(&decoder.scan.occurrences);
    return decoder.error.err;
}
