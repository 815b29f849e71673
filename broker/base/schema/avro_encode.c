/*
 * avro_encode.c - turns the JSON of avro_decode.c into Avro's binary encoding.
 *
 * It also takes a number for a decimal or a time, and a wrapped value for any union. A value that is not
 * wrapped and could belong to several branches goes to the first that it fits. A whole number may have a
 * point or an exponent, but then an int or a long takes it only if no other branch does.
 *
 * A missing field takes its default. Defaults are written differently: bytes as characters up to U+00FF,
 * logical types as their underlying type, and unions never wrapped.
 */
#include "broker/base/schema/avro_logical.h"

#include "broker/base/schema/json_number.h"
#include "common/crypto.h"

/* Trying branches and expanding defaults can take exponential time, so the work is counted. */
enum { BYTES_PER_STEP = 16, STEPS_PER_REFUSAL = 8 };

struct encoder {
    struct buf *out;
    size_t out_size_max;
    struct buf bytes; /* The value of a bytes or a fixed. */
    struct avro_error error;
    size_t steps;
    int depth;
    bool is_default;
    bool needs_plain_integers; /* An int or a long does not take 41.0 or 1e3. */
};

static bool encode_value(struct encoder *encoder, const struct avro_type *type, const struct doc *value,
                         const struct avro_path *path);

static void put_expected(const struct encoder *encoder, const struct avro_type *type, struct buf *text)
{
    enum avro_logical logical = encoder->is_default ? AVRO_PLAIN : type->logical;
    struct str name = utf8_front(avro_type_name(type), 200);

    if (logical == AVRO_DECIMAL && avro_is_decimal(type)) {
        buf_printf(text, "a decimal with at most %d digits before the point and %d after it",
                   type->precision - type->scale, type->scale);
    } else if (logical == AVRO_UUID) {
        buf_printf(text, "a UUID such as \"123e4567-e89b-12d3-a456-426614174000\"");
    } else if (logical == AVRO_DURATION) {
        buf_printf(text, "a duration such as \"P1M2DT3.004S\"");
    } else if (logical >= AVRO_DATE) {
        buf_printf(text, "a number or a %s such as \"", doc_get(type->json, "logicalType")->text.data);
        avro_time_put(type, 0, text);
        buf_printf(text, "\"");
    } else if (type->kind == AVRO_BYTES || type->kind == AVRO_FIXED) {
        if (type->kind == AVRO_FIXED)
            buf_printf(text, "%d ", type->size);
        buf_printf(text, "bytes%s", encoder->is_default ? "" : " in base64");
    } else if (type->kind == AVRO_ENUM) {
        buf_printf(text, "a symbol of the enum %.*s", STR_ARG(name));
    } else if (type->kind == AVRO_UNION) {
        buf_printf(text, "a value of the union [");
        for (int32_t i = 0; i < type->members.count && text->size < 300; i++)
            buf_printf(text, "%s%.*s", i ? ", " : "", AVRO_QUOTE(type->members.items[i]));
        buf_printf(text, "%s]", text->size < 300 ? "" : " ...");
    } else {
        buf_printf(text, "a value of type %.*s", STR_ARG(name));
    }
}

static bool refuse_value(struct encoder *encoder, const struct avro_type *type, const struct doc *value,
                         const struct avro_path *path)
{
    struct buf text = {0};
    buf_printf(&text, "expected ");
    put_expected(encoder, type, &text);
    buf_printf(&text, ", but %s ", encoder->is_default ? "the schema's default is" : "found");

    struct doc shown = *value;
    shown.text = utf8_front(value->text, 100);
    if (value->kind == DOC_ARRAY || value->kind == DOC_OBJECT)
        buf_printf(&text, "an %s", value->kind == DOC_ARRAY ? "array" : "object");
    else
        doc_print(&shown, DOC_AS_WRITTEN, &text);

    avro_refuse(&encoder->error, path, "%.*s", (int)text.size, (const char *)text.data);
    buf_free(&text);
    return false;
}

static bool has_room(struct encoder *encoder, const struct avro_path *path, size_t size)
{
    return encoder->out->size + size <= encoder->out_size_max ||
           avro_exceed(&encoder->error, path, "the encoded record has more than %d bytes",
                       SCHEMA_DECODED_MAX);
}

/* ---- scalars: false means that the value does not fit the type, unless a limit has been reported ---- */

static void put_sized(struct encoder *encoder, const void *data, size_t size)
{
    buf_put_varint(encoder->out, (int64_t)size);
    buf_put(encoder->out, data, size);
}

/* The digits are read exactly, since a double would round a long. */
static bool read_whole_number(const struct encoder *encoder, const struct doc *value, int64_t *number)
{
    enum { INT64_DIGITS = 19, SIGN_BIT = 0x80, BYTE_BITS = 8 };

    if (doc_int64(value, number))
        return true;

    struct avro_unscaled unscaled;
    if (encoder->needs_plain_integers || value->kind != DOC_NUMBER ||
        !avro_decimal_read(&(struct avro_type){.precision = INT64_DIGITS}, value->text, &unscaled) ||
        unscaled.size > (int32_t)sizeof *number)
        return false;

    uint64_t bits = unscaled.bytes[0] & SIGN_BIT ? UINT64_MAX : 0;
    for (int32_t i = 0; i < unscaled.size; i++)
        bits = bits << BYTE_BITS | unscaled.bytes[i];
    *number = (int64_t)bits;
    return true;
}

static bool encode_integer(struct encoder *encoder, const struct avro_type *type, const struct doc *value)
{
    int64_t number = 0;
    bool is_text = value->kind == DOC_STRING && avro_is_time(type) && !encoder->is_default;
    if (is_text ? !avro_time_read(type, value->text, &number) : !read_whole_number(encoder, value, &number))
        return false;

    buf_put_varint(encoder->out, number);
    return type->kind == AVRO_LONG || (number >= INT32_MIN && number <= INT32_MAX);
}

static bool encode_float(struct encoder *encoder, const struct doc *value)
{
    float number = 0;
    uint32_t bits;
    bool is_valid = json_number_read_float(value, &number);
    memcpy(&bits, &number, sizeof bits);
    buf_put_u32(encoder->out, __builtin_bswap32(bits));
    return is_valid;
}

static bool encode_double(struct encoder *encoder, const struct doc *value)
{
    double number = 0;
    uint64_t bits;
    bool is_valid = json_number_read_double(value, &number);
    memcpy(&bits, &number, sizeof bits);
    buf_put_u64(encoder->out, __builtin_bswap64(bits));
    return is_valid;
}

static bool encode_string(struct encoder *encoder, const struct avro_type *type, const struct doc *value)
{
    uint8_t uuid[AVRO_UUID_SIZE];
    bool needs_uuid = type->logical == AVRO_UUID && !encoder->is_default;
    if (value->kind != DOC_STRING || (needs_uuid && !avro_uuid_read(value->text, uuid)))
        return false;

    put_sized(encoder, value->text.data, (size_t)value->text.size);
    return true;
}

static bool encode_enum(struct encoder *encoder, const struct avro_type *type, const struct doc *value)
{
    int32_t index = avro_names_find(&type->members, doc_string(value));
    buf_put_varint(encoder->out, index);
    return index != AVRO_NONE;
}

static bool read_latin1(struct str text, struct buf *bytes)
{
    while (text.size > 0) {
        uint32_t code = utf8_code(text);
        int32_t size = utf8_size(text);
        if (code > 0xff || !size)
            return false;

        buf_put_u8(bytes, (uint8_t)code);
        text = (struct str){text.data + size, text.size - size};
    }
    return true;
}

static bool read_decimal(struct encoder *encoder, const struct avro_type *type, struct str text)
{
    struct avro_unscaled unscaled;
    if (!avro_decimal_read(type, text, &unscaled) || !has_room(encoder, NULL, (size_t)type->size))
        return false;

    /* A fixed is filled up with the sign. */
    for (int32_t i = unscaled.size; i < type->size; i++)
        buf_put_u8(&encoder->bytes, unscaled.bytes[0] & 0x80 ? 0xff : 0);
    buf_put(&encoder->bytes, unscaled.bytes, (size_t)unscaled.size);

    encoder->steps += encoder->bytes.size / BYTES_PER_STEP + (size_t)unscaled.size;
    return true;
}

/* It fills `encoder->bytes`. */
static bool read_bytes(struct encoder *encoder, const struct avro_type *type, const struct doc *value)
{
    struct buf *bytes = &encoder->bytes;
    bytes->size = 0;

    bool is_decimal = avro_is_decimal(type) && !encoder->is_default;
    if (value->kind != DOC_STRING && !(is_decimal && value->kind == DOC_NUMBER))
        return false;
    if (encoder->is_default)
        return read_latin1(value->text, bytes);
    if (is_decimal)
        return read_decimal(encoder, type, value->text);

    if (type->logical == AVRO_UUID || type->logical == AVRO_DURATION) {
        buf_put_zero(bytes, (size_t)type->size);
        return type->logical == AVRO_UUID ? avro_uuid_read(value->text, bytes->data)
                                          : avro_duration_read(value->text, bytes->data);
    }

    buf_reserve(bytes, (size_t)value->text.size);
    return base64_read(value->text, bytes->data, bytes->cap, &bytes->size);
}

static bool encode_bytes(struct encoder *encoder, const struct avro_type *type, const struct doc *value)
{
    if (!read_bytes(encoder, type, value))
        return false;

    if (type->kind == AVRO_BYTES)
        buf_put_varint(encoder->out, (int64_t)encoder->bytes.size);
    buf_put(encoder->out, encoder->bytes.data, encoder->bytes.size);
    return type->kind == AVRO_BYTES || encoder->bytes.size == (size_t)type->size;
}

static bool encode_scalar(struct encoder *encoder, const struct avro_type *type, const struct doc *value)
{
    switch (type->kind) {
    case AVRO_NULL: return value->kind == DOC_NULL;
    case AVRO_BOOLEAN:
        buf_put_u8(encoder->out, value->kind == DOC_TRUE);
        return value->kind == DOC_TRUE || value->kind == DOC_FALSE;
    case AVRO_INT:
    case AVRO_LONG: return encode_integer(encoder, type, value);
    case AVRO_FLOAT: return encode_float(encoder, value);
    case AVRO_DOUBLE: return encode_double(encoder, value);
    case AVRO_STRING: return encode_string(encoder, type, value);
    case AVRO_ENUM: return encode_enum(encoder, type, value);
    default: return encode_bytes(encoder, type, value);
    }
}

/* ---- records, arrays, maps and unions ---- */

static bool encode_default(struct encoder *encoder, const struct avro_field *field,
                           const struct avro_path *path)
{
    if (!field->default_value)
        return avro_refuse(&encoder->error, path, "it is missing and has no default");

    bool was_default = encoder->is_default;
    encoder->is_default = true;
    bool is_valid = encode_value(encoder, field->type, field->default_value, path);
    encoder->is_default = was_default;
    return is_valid;
}

/* Most records list their fields in the schema's order, which spares a search by name. */
static bool is_in_place(const struct avro_type *type, const struct doc *value, uint32_t index)
{
    bool is_in_both = index < value->count && index < (uint32_t)type->members.count;
    return is_in_both && str_eq(value->items[index].name, type->members.items[index]);
}

static bool encode_record(struct encoder *encoder, const struct avro_type *type, const struct doc *value,
                          const struct avro_path *parent)
{
    for (uint32_t i = 0; !encoder->is_default && i < value->count; i++, encoder->steps++) {
        struct avro_path path = {parent, value->items[i].name, AVRO_NONE};
        if (!is_in_place(type, value, i) && avro_names_find(&type->members, path.name) == AVRO_NONE)
            return avro_refuse(&encoder->error, &path, "the record %.*s has no such field",
                               AVRO_QUOTE(type->name.full));
    }

    for (int32_t i = 0; i < type->members.count; i++) {
        struct avro_path path = {parent, type->members.items[i], AVRO_NONE};
        const struct doc *given =
            is_in_place(type, value, (uint32_t)i) ? &value->items[i] : doc_find(value, path.name);
        bool is_valid = given ? encode_value(encoder, type->fields[i].type, given, &path)
                              : encode_default(encoder, &type->fields[i], &path);
        if (!is_valid)
            return false;
    }
    return true;
}

static bool encode_items(struct encoder *encoder, const struct avro_type *type, const struct doc *value,
                         const struct avro_path *parent)
{
    if (value->count)
        buf_put_varint(encoder->out, value->count);

    for (uint32_t i = 0; i < value->count; i++) {
        struct avro_path path = {parent, STR_NULL, i};
        if (type->kind == AVRO_MAP) {
            path.name = value->items[i].name;
            put_sized(encoder, path.name.data, (size_t)path.name.size);
            encoder->steps += (size_t)path.name.size / BYTES_PER_STEP;
        }
        if (!encode_value(encoder, type->items, &value->items[i], &path))
            return false;
    }

    buf_put_u8(encoder->out, 0);
    return true;
}

static bool encode_container(struct encoder *encoder, const struct avro_type *type, const struct doc *value,
                             const struct avro_path *path)
{
    if (avro_type_fit(type, value->kind) == AVRO_FIT_NONE)
        return false;
    if (encoder->depth >= SCHEMA_DEPTH_MAX)
        return avro_exceed(&encoder->error, path, "the values are nested more than %d levels deep",
                           SCHEMA_DEPTH_MAX);

    encoder->depth++;
    bool is_valid = type->kind == AVRO_RECORD ? encode_record(encoder, type, value, path)
                                              : encode_items(encoder, type, value, path);
    encoder->depth--;
    return is_valid;
}

/* Takes back all that the branch has written if the value does not fit. Only an exceeded limit remains. */
static bool try_branch(struct encoder *encoder, const struct avro_type *type, int32_t index,
                       const struct doc *value)
{
    size_t out_size = encoder->out->size, why_size = encoder->error.why->size;
    buf_put_varint(encoder->out, index);
    if (encode_value(encoder, type->branches[index], value, NULL))
        return true;

    if (encoder->error.err == ERR_INVALID) {
        encoder->out->size = out_size;
        encoder->error.why->size = why_size;
        encoder->error.err = OK;
        encoder->steps += STEPS_PER_REFUSAL;
    }
    return false;
}

static bool try_branches(struct encoder *encoder, const struct avro_type *type, const struct doc *value,
                         enum avro_fit fit)
{
    for (int32_t i = 0; i < type->members.count && !encoder->error.err; i++, encoder->steps++) {
        enum avro_fit own = avro_type_fit(type->branches[i], value->kind);
        bool is_candidate = encoder->is_default ? own >= fit : own == fit;
        if (is_candidate && try_branch(encoder, type, i, value))
            return true;
    }
    return false;
}

static bool try_all_branches(struct encoder *encoder, const struct avro_type *type, const struct doc *value)
{
    return (!encoder->is_default && try_branches(encoder, type, value, AVRO_FIT_SHOWN)) ||
           try_branches(encoder, type, value, AVRO_FIT_ACCEPTED);
}

static bool choose_branch(struct encoder *encoder, const struct avro_type *type, const struct doc *value)
{
    if (encoder->needs_plain_integers)
        return try_all_branches(encoder, type, value);

    encoder->needs_plain_integers = true;
    bool fits = try_all_branches(encoder, type, value);
    encoder->needs_plain_integers = false;
    return fits || try_all_branches(encoder, type, value);
}

static bool encode_union(struct encoder *encoder, const struct avro_type *type, const struct doc *value,
                         const struct avro_path *path)
{
    if (encoder->is_default)
        return choose_branch(encoder, type, value);

    int32_t index = AVRO_NONE;
    if (value->kind == DOC_OBJECT && value->count == 1)
        index = avro_names_find(&type->members, value->items[0].name);

    if (index != AVRO_NONE)
        value = &value->items[0];
    else
        index = type->only_branch[value->kind];

    if (index == AVRO_NONE)
        return choose_branch(encoder, type, value);

    buf_put_varint(encoder->out, index);
    return encode_value(encoder, type->branches[index], value, path);
}

static bool encode_value(struct encoder *encoder, const struct avro_type *type, const struct doc *value,
                         const struct avro_path *path)
{
    encoder->steps += 1 + (size_t)value->text.size / BYTES_PER_STEP;
    if (encoder->steps > SCHEMA_STEPS_MAX)
        return avro_exceed(&encoder->error, path, "the record is too large or complex to encode in %d steps",
                           SCHEMA_STEPS_MAX);

    bool is_valid;
    if (type->kind == AVRO_UNION)
        is_valid = encode_union(encoder, type, value, path);
    else if (avro_is_container(type))
        is_valid = encode_container(encoder, type, value, path);
    else
        is_valid = encode_scalar(encoder, type, value);

    if (is_valid)
        return has_room(encoder, path, 0);
    return !encoder->error.err && refuse_value(encoder, type, value, path);
}

/* Confluent's serializers write top-level bytes without their length. */
static void encode_bare_bytes(struct encoder *encoder, const struct avro_type *type, const struct doc *value)
{
    if (!read_bytes(encoder, type, value))
        refuse_value(encoder, type, value, NULL);
    else if (has_room(encoder, NULL, encoder->bytes.size))
        buf_put(encoder->out, encoder->bytes.data, encoder->bytes.size);
}

enum err avro_encode(const struct avro_type *type, const struct doc *value, struct buf *out, struct buf *why)
{
    struct encoder encoder = {
        .out = out, .out_size_max = out->size + SCHEMA_DECODED_MAX, .error = {.why = why}};
    if (type->kind == AVRO_BYTES)
        encode_bare_bytes(&encoder, type, value);
    else
        encode_value(&encoder, type, value, NULL);

    buf_free(&encoder.bytes);
    return encoder.error.err;
}
