/* proto_options.c - see proto_options.h. */
#include "broker/base/schema/proto_options.h"

#include "broker/base/schema/proto_scan.h"
#include "broker/base/schema/proto_steps.h"
#include "common/sort.h"

#include <float.h>
#include <math.h>
#include <stdlib.h>

static const char *const MESSAGE_NAMES[] = {
    [PROTO_IN_FILE] = "google.protobuf.FileOptions",
    [PROTO_IN_MESSAGE] = "google.protobuf.MessageOptions",
    [PROTO_IN_FIELD] = "google.protobuf.FieldOptions",
    [PROTO_IN_ONEOF] = "google.protobuf.OneofOptions",
    [PROTO_IN_RANGE] = "google.protobuf.ExtensionRangeOptions",
    [PROTO_IN_ENUM] = "google.protobuf.EnumOptions",
    [PROTO_IN_CONSTANT] = "google.protobuf.EnumValueOptions",
    [PROTO_IN_SERVICE] = "google.protobuf.ServiceOptions",
    [PROTO_IN_METHOD] = "google.protobuf.MethodOptions",
};

/* A value with the field that its name stands for, which is NULL if there is none. */
struct member {
    const struct proto_value *value;
    const struct proto_field *field;
    int32_t rank;
};

PROTO_LIST(members, member);

struct decoder {
    struct proto_scan scan;
    struct arena *arena;
    size_t indentation; /* Bytes that printing the values adds. */
};

void proto_codec_deinit(struct proto_codec *codec)
{
    proto_free(codec->standard);
    codec->standard = NULL;
}

static const struct proto_message *standard_message(struct proto_codec *codec, enum proto_place place)
{
    if (!codec->standard) {
        const struct schema_source source = {.type = SCHEMA_PROTOBUF,
                                             .text = STR("import \"google/protobuf/descriptor.proto\";")};
        enum err err = OK;
        struct buf why = {0};
        codec->standard = proto_load(&source, SCHEMA_STORED, &err, &why);
        verify(codec->standard);
    }
    return map_get_str(&codec->standard->messages, str_of(MESSAGE_NAMES[place]));
}

/* The same message in the schema itself, where it has the extensions. NULL: the schema does not import it. */
static const struct proto_message *extended_message(const struct proto_codec *codec, enum proto_place place)
{
    return map_get_str(&codec->schema->messages, str_of(MESSAGE_NAMES[place]));
}

static bool read_bool(struct str text, uint64_t *bits)
{
    *bits = str_is(text, "true") || str_is(text, "True") || str_is(text, "t") || str_is(text, "1");
    return *bits || str_is(text, "false") || str_is(text, "False") || str_is(text, "f") || str_is(text, "0");
}

/* false: the value does not fit the field. */
static bool scalar_to_wire(const struct proto_field *field, const struct proto_value *value,
                           struct proto_wire *wire)
{
    *wire = (struct proto_wire){field->number, proto_wire_type_of(field->type), 0, STR("")};
    if (field->type == PROTO_STRING || field->type == PROTO_BYTES) {
        wire->bytes = value->text;
        return value->kind == PROTO_VALUE_STRING;
    }
    if (!proto_is_packable(field->type) ||
        (value->kind != PROTO_VALUE_NUMBER && value->kind != PROTO_VALUE_WORD))
        return false;
    if (field->type == PROTO_BOOL)
        return read_bool(value->text, &wire->bits);

    if (field->type == PROTO_DOUBLE || field->type == PROTO_FLOAT) {
        double real = 0;
        bool is_real = proto_read_real(value->text, &real);
        wire->bits = proto_real_to_bits(field->type, real);
        return is_real;
    }

    if (field->type == PROTO_ENUM && value->kind == PROTO_VALUE_WORD) {
        const struct proto_constant *constant = proto_constant_by_name(field->enumeration, value->text);
        wire->bits = constant ? (uint64_t)(int64_t)constant->number : 0;
        return constant;
    }

    struct proto_integer integer;
    return proto_read_integer(value->text, &integer) &&
           proto_integer_to_bits(field->type, integer, &wire->bits);
}

static struct str real_text(struct arena *arena, enum proto_type type, uint64_t bits)
{
    double real = proto_real_of_bits(type, bits);
    if (isnan(real))
        return STR("nan");

    bool is_float = type == PROTO_FLOAT;
    struct str text = arena_printf(arena, "%.*g", is_float ? FLT_DIG : DBL_DIG, real);
    if (proto_real_to_bits(type, strtod(text.data, NULL)) == bits)
        return text;
    return arena_printf(arena, "%.*g", is_float ? FLT_DECIMAL_DIG : DBL_DECIMAL_DIG, real);
}

static void scalar_of_wire(struct arena *arena, const struct proto_field *field,
                           const struct proto_wire *wire, struct proto_value *value)
{
    const struct proto_constant *constant =
        field->enumeration ? proto_constant_by_number(field->enumeration, (int32_t)wire->bits) : NULL;

    value->kind = constant || field->type == PROTO_BOOL ? PROTO_VALUE_WORD : PROTO_VALUE_NUMBER;
    if (constant) {
        value->text = arena_str(arena, constant->name);
    } else if (field->type == PROTO_BOOL) {
        value->text = str_of(wire->bits ? "true" : "false");
    } else if (field->type == PROTO_STRING || field->type == PROTO_BYTES) {
        value->kind = PROTO_VALUE_STRING;
        value->text = arena_str(arena, wire->bytes);
    } else if (field->type == PROTO_DOUBLE || field->type == PROTO_FLOAT) {
        value->text = real_text(arena, field->type, wire->bits);
    } else {
        struct proto_integer integer = proto_integer_of_bits(field->type, wire->bits);
        value->text = arena_printf(arena, "%s%llu", integer.is_negative ? "-" : "",
                                   (unsigned long long)integer.magnitude);
    }
}

struct proto_value *proto_normal_default(const struct proto_field *field, struct arena *arena)
{
    struct proto_wire wire;
    if (!field->default_value || field->is_repeated || !scalar_to_wire(field, field->default_value, &wire))
        return NULL;

    /* An enum's default stays the name that it is, because several names may have its number. */
    if (field->type == PROTO_ENUM)
        return field->default_value->kind == PROTO_VALUE_WORD ? field->default_value : NULL;

    struct proto_value *value = proto_new(arena, proto_value);
    value->name = STR("default");
    scalar_of_wire(arena, field, &wire, value);
    return value;
}

static const struct proto_field *field_of(const struct proto_message *message,
                                          const struct proto_value *value)
{
    if (!value->is_extension)
        return proto_field_by_key(message, value->name);
    return value->extension && value->extension->extend->message == message ? value->extension : NULL;
}

static int by_rank(const void *a, const void *b)
{
    return compare_ints(((const struct member *)a)->rank, ((const struct member *)b)->rank);
}

static void add_member(struct arena *arena, struct members *members, struct member member)
{
    struct member *copy = proto_new(arena, member);
    *copy = member;
    proto_push(arena, members, copy);
}

static bool encode_member(struct arena *arena, const struct member *member, struct buf *out);

static bool encode_item(struct arena *arena, const struct proto_field *field, const struct proto_value *value,
                        struct buf *out)
{
    if (!field->message) {
        struct proto_wire wire;
        bool fits = scalar_to_wire(field, value, &wire);
        if (fits)
            proto_wire_put(out, &wire);
        return fits;
    }

    struct members members = {0};
    for (size_t i = 0; i < value->items.count; i++) {
        const struct proto_field *inner = field_of(field->message, value->items.items[i]);
        add_member(arena, &members, (struct member){value->items.items[i], inner, inner ? inner->number : 0});
    }
    proto_sort(arena, &members, by_rank);

    bool fits = value->kind == PROTO_VALUE_MESSAGE || value->kind == PROTO_VALUE_PATH;
    struct proto_wire_block block = proto_wire_begin(out, field->number, proto_wire_type_of(field->type));
    for (size_t i = 0; fits && i < members.count; i++)
        fits = encode_member(arena, members.items[i], out);
    proto_wire_end(out, block);
    return fits;
}

static bool encode_member(struct arena *arena, const struct member *member, struct buf *out)
{
    const struct proto_value *value = member->value;
    if (!member->field)
        return false;
    if (value->kind != PROTO_VALUE_LIST)
        return encode_item(arena, member->field, value, out);

    bool fits = member->field->is_repeated;
    for (size_t i = 0; fits && i < value->items.count; i++)
        fits = encode_item(arena, member->field, value->items.items[i], out);
    return fits;
}

/* As protoc does, it writes the standard options by number, and then the extensions as they were written. */
static struct proto_values encode_known(struct proto_codec *codec, const struct proto_options *options,
                                        struct arena *arena, struct buf *out)
{
    const struct proto_message *standard = standard_message(codec, options->place);
    const struct proto_message *extended = extended_message(codec, options->place);

    struct members members = {0};
    for (size_t i = 0; i < options->values.count; i++) {
        const struct proto_value *value = options->values.items[i];
        const struct proto_field *field = field_of(value->is_extension ? extended : standard, value);
        add_member(arena, &members,
                   (struct member){value, field, field && !field->extend ? field->number : INT32_MAX});
    }
    proto_sort(arena, &members, by_rank);

    struct proto_values others = {0};
    for (size_t i = 0; i < members.count; i++) {
        size_t size = out->size;
        if (encode_member(arena, members.items[i], out))
            continue;

        struct proto_value *other = proto_new(arena, proto_value);
        *other = *members.items[i]->value;
        proto_push(arena, &others, other);
        out->size = size;
    }
    return others;
}

void proto_options_encode(struct proto_codec *codec, const struct proto_options *options, struct buf *out)
{
    struct arena arena = {0};
    encode_known(codec, options, &arena, out);
    arena_free(&arena);
}

static struct proto_value *add_value(struct decoder *decoder, struct proto_values *list,
                                     const struct proto_field *field, int depth)
{
    decoder->indentation += 4 * (size_t)depth;
    bool is_too_large = decoder->arena->total + decoder->indentation > PROTO_MEMORY_MAX;
    if (!decoder->scan.err && (depth > SCHEMA_DEPTH_MAX || is_too_large)) {
        decoder->scan.err = ERR_LIMIT;
        decoder->scan.reason = "it is too large, or nested too deeply";
    }

    struct proto_value *value = proto_new(decoder->arena, proto_value);
    proto_push(decoder->arena, list, value);
    value->is_extension = field->extend;
    value->name = arena_str(decoder->arena, field->extend ? proto_extension_name(field) : field->name);
    value->extension = field->extend ? field : NULL;
    return value;
}

static void decode_members(struct decoder *decoder, const struct proto_message *message, struct proto_run all,
                           struct proto_value *value, int depth);

static void decode_items(struct decoder *decoder, const struct proto_field *field, struct proto_run run,
                         struct proto_values *list, int depth)
{
    struct proto_scan *scan = &decoder->scan;
    struct proto_wire wire;
    for (struct proto_items items = {.run = run}; proto_scan_item(scan, field, &items, &wire);) {
        struct proto_value *item = add_value(decoder, list, field, depth);
        if (field->message)
            decode_members(decoder, field->message, proto_scan_open(scan, field->message, wire.bytes), item,
                           depth);
        else
            scalar_of_wire(decoder->arena, field, &wire, item);
    }
}

static void decode_single(struct decoder *decoder, const struct proto_field *field, struct proto_run run,
                          struct proto_values *list, int depth)
{
    if (field->message) {
        struct proto_value *value = add_value(decoder, list, field, depth);
        decode_members(decoder, field->message, proto_scan_merge(&decoder->scan, field->message, run), value,
                       depth);
        return;
    }

    struct proto_wire wire = proto_scan_last(&decoder->scan, run);
    if (field->has_presence || field->scope->is_map_entry || !proto_wire_is_zero(field->type, &wire))
        scalar_of_wire(decoder->arena, field, &wire, add_value(decoder, list, field, depth));
}

/* In Confluent's stored texts, the precision and the scale of a decimal have their value before their key. */
static void order_parameter(const struct proto_message *message, struct proto_values *members)
{
    if (members->count != 2 || !str_is(message->full_name, "confluent.Meta.ParamsEntry"))
        return;

    struct proto_value *key = members->items[0];
    if (str_is(key->text, "precision") || str_is(key->text, "scale")) {
        members->items[0] = members->items[1];
        members->items[1] = key;
    }
}

static void decode_members(struct decoder *decoder, const struct proto_message *message, struct proto_run all,
                           struct proto_value *value, int depth)
{
    value->kind = PROTO_VALUE_MESSAGE;

    struct proto_run rest = all, run;
    for (const struct proto_field *field; (field = proto_scan_field(&decoder->scan, message, &rest, &run));) {
        if (!field->is_repeated) {
            decode_single(decoder, field, run, &value->items, depth + 1);
            continue;
        }

        struct proto_value *list = add_value(decoder, &value->items, field, depth + 1);
        list->kind = PROTO_VALUE_LIST;
        decode_items(decoder, field, run, &list->items, depth + 2);
    }

    proto_scan_close(&decoder->scan, all);
    order_parameter(message, &value->items);
}

/* Each item of a repeated option is an option of its own. */
static void decode_options(struct decoder *decoder, const struct proto_message *message,
                           bool wants_extensions, struct proto_values *list, int depth)
{
    struct proto_run all = proto_scan_open(&decoder->scan, message, decoder->scan.in), rest = all, run;
    for (const struct proto_field *field; (field = proto_scan_field(&decoder->scan, message, &rest, &run));) {
        if ((field->extend != NULL) != wants_extensions)
            continue;

        if (field->is_repeated)
            decode_items(decoder, field, run, list, depth);
        else
            decode_single(decoder, field, run, list, depth);
    }
    proto_scan_close(&decoder->scan, all);
}

/* As in Confluent's stored texts, the standard options are in the order in which they are declared. */
static struct proto_values decode_all(struct proto_codec *codec, const struct proto_options *options,
                                      struct decoder *decoder)
{
    const struct proto_message *standard = standard_message(codec, options->place);
    const struct proto_message *extended = extended_message(codec, options->place);
    struct proto_values by_number = {0}, values = {0};
    decode_options(decoder, standard, false, &by_number, options->scope->depth);

    for (size_t i = 0; i < standard->fields.count; i++) {
        for (size_t j = 0; j < by_number.count; j++) {
            if (str_eq(by_number.items[j]->name, standard->fields.items[i]->name))
                proto_push(decoder->arena, &values, by_number.items[j]);
        }
    }

    if (extended)
        decode_options(decoder, extended, true, &values, options->scope->depth);
    vec_free(&decoder->scan.occurrences);
    return values;
}

void proto_options_decode(struct proto_codec *codec, struct proto_build *build, struct proto_options *options)
{
    struct decoder decoder = {.scan = {.in = options->encoded}, .arena = build->arena};
    options->values = decode_all(codec, options, &decoder);

    if (decoder.scan.err == ERR_LIMIT)
        proto_fail_limit(build, 0, "an option of the descriptor cannot be read: %s", decoder.scan.reason);
    else if (decoder.scan.err)
        proto_fail(build, 0, "an option of the descriptor cannot be read: %s", decoder.scan.reason);
    proto_charge(build, decoder.indentation);
}

struct proto_values proto_options_normalize(struct proto_codec *codec, const struct proto_options *options,
                                            struct arena *arena)
{
    struct buf encoded = {0};
    struct proto_values others = encode_known(codec, options, arena, &encoded);
    struct decoder decoder = {.scan = {.in = buf_text(&encoded)}, .arena = arena};
    struct proto_values values = decode_all(codec, options, &decoder);
    buf_free(&encoded);

    if (decoder.scan.err) {
        values = (struct proto_values){0};
        others = options->values;
    }
    for (size_t i = 0; i < others.count; i++)
        proto_push(arena, &values, others.items[i]);
    return values;
}
