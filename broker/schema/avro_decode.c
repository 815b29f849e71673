/*
 * avro_decode.c - shows a record in Avro's binary encoding as JSON.
 *
 * Bytes are base64, and logical types are the strings of avro_logical.h. A time that has no such text is
 * shown as its number. A union's value stands alone if no other branch takes that kind of JSON value.
 * Otherwise it is wrapped as in Avro's JSON encoding, {"long": 1}, so that avro_encode.c finds the same
 * branch again.
 */
#include "broker/schema/avro_logical.h"

#include "broker/schema/json_number.h"
#include "common/crypto.h"
#include "common/cursor.h"
#include "common/printable.h"

#include <inttypes.h>

/* A null or an empty record takes no bytes, so the payload's size does not bound their number. */
enum { EMPTY_VALUES_MAX = 100000 };

struct decoder {
    struct cursor in;
    struct buf *out;
    size_t out_size_max;
    struct avro_error error;
    int depth;
    int empty_count;

    /* The name of the member of the last object, if it had exactly one. Otherwise null. */
    struct str only_key;
};

static bool decode_value(struct decoder *decoder, const struct avro_type *type, const struct avro_path *path);

static void put(struct decoder *decoder, const char *text)
{
    buf_put(decoder->out, text, strlen(text));
}

static bool has_room(struct decoder *decoder, const struct avro_path *path, size_t size)
{
    return decoder->out->size + size <= decoder->out_size_max ||
           avro_exceed(&decoder->error, path, "the record has more than %d bytes as JSON",
                       SCHEMA_DECODED_MAX);
}

static bool refuse_end(struct decoder *decoder, const struct avro_path *path)
{
    return avro_refuse(&decoder->error, path, "the record ends too early");
}

static bool read_long(struct decoder *decoder, const struct avro_path *path, int64_t *number)
{
    size_t left = cursor_left(&decoder->in);
    *number = cursor_varint(&decoder->in);
    if (!decoder->in.bad)
        return true;

    return left < 10 ? refuse_end(decoder, path)
                     : avro_refuse(&decoder->error, path, "a number has more than 64 bits");
}

static bool read_fixed(struct decoder *decoder, const struct avro_path *path, int64_t size, struct str *bytes)
{
    if (size < 0)
        return avro_refuse(&decoder->error, path, "the length %" PRId64 " is negative", size);
    if ((uint64_t)size > cursor_left(&decoder->in))
        return refuse_end(decoder, path);

    *bytes = (struct str){(const char *)cursor_take(&decoder->in, (size_t)size), (int32_t)size};
    return has_room(decoder, path, (size_t)size);
}

static bool read_bytes(struct decoder *decoder, const struct avro_path *path, struct str *bytes)
{
    int64_t size = 0;
    return read_long(decoder, path, &size) && read_fixed(decoder, path, size, bytes);
}

static bool read_index(struct decoder *decoder, const struct avro_type *type, const struct avro_path *path,
                       int32_t *index)
{
    int64_t number = 0;
    if (!read_long(decoder, path, &number))
        return false;
    if (number < 0 || number >= type->members.count)
        return avro_refuse(&decoder->error, path, "the index is %" PRId64 ", but the %s has %d %s", number,
                           avro_kind_name(type->kind), type->members.count,
                           type->kind == AVRO_ENUM ? "symbols" : "branches");

    *index = (int32_t)number;
    return true;
}

static bool decode_string(struct decoder *decoder, const struct avro_path *path, struct str *text)
{
    if (!read_bytes(decoder, path, text))
        return false;

    for (int32_t pos = 0, size = 0; pos < text->size; pos += size) {
        size = utf8_size((struct str){text->data + pos, text->size - pos});
        if (!size)
            return avro_refuse(&decoder->error, path, "byte %d of a string is not UTF-8", pos + 1);
    }

    printable_put_json(decoder->out, *text);
    return true;
}

static bool put_bytes(struct decoder *decoder, const struct avro_type *type, const struct avro_path *path,
                      struct str bytes)
{
    put(decoder, "\"");
    if (type->logical == AVRO_UUID)
        avro_uuid_put((const uint8_t *)bytes.data, decoder->out);
    else if (type->logical == AVRO_DURATION)
        avro_duration_put((const uint8_t *)bytes.data, decoder->out);
    else if (!avro_is_decimal(type))
        buf_put_base64(decoder->out, bytes.data, (size_t)bytes.size);
    else if (!avro_decimal_put(type, bytes, decoder->out))
        return avro_exceed(&decoder->error, path, "the decimal has more than %d digits",
                           AVRO_DECIMAL_DIGITS_MAX);

    put(decoder, "\"");
    return true;
}

static bool decode_integer(struct decoder *decoder, const struct avro_type *type,
                           const struct avro_path *path)
{
    int64_t number = 0;
    if (!read_long(decoder, path, &number))
        return false;
    if (type->kind == AVRO_INT && (number < INT32_MIN || number > INT32_MAX))
        return avro_refuse(&decoder->error, path, "%" PRId64 " does not fit into an int", number);

    if (avro_is_time(type)) {
        put(decoder, "\"");
        if (avro_time_put(type, number, decoder->out)) {
            put(decoder, "\"");
            return true;
        }
        decoder->out->size--;
    }

    buf_put_decimal(decoder->out, number);
    return true;
}

static bool decode_floating(struct decoder *decoder, const struct avro_type *type,
                            const struct avro_path *path)
{
    if (type->kind == AVRO_FLOAT) {
        uint32_t bits = __builtin_bswap32(cursor_u32(&decoder->in));
        float number;
        memcpy(&number, &bits, sizeof number);
        json_number_put_float(decoder->out, number);
    } else {
        uint64_t bits = __builtin_bswap64(cursor_u64(&decoder->in));
        double number;
        memcpy(&number, &bits, sizeof number);
        json_number_put_double(decoder->out, number);
    }
    return !decoder->in.bad || refuse_end(decoder, path);
}

static bool decode_boolean(struct decoder *decoder, const struct avro_path *path)
{
    uint8_t byte = cursor_u8(&decoder->in);
    if (decoder->in.bad)
        return refuse_end(decoder, path);

    put(decoder, byte ? "true" : "false");
    return byte <= 1 || avro_refuse(&decoder->error, path, "a boolean is %d, and neither 0 nor 1", byte);
}

static bool decode_enum(struct decoder *decoder, const struct avro_type *type, const struct avro_path *path)
{
    int32_t index = 0;
    if (!read_index(decoder, type, path, &index))
        return false;

    printable_put_json(decoder->out, type->members.items[index]);
    return true;
}

/* A field, an item or the whole record. */
static bool decode_member(struct decoder *decoder, const struct avro_type *type, const struct avro_path *path)
{
    const uint8_t *start = decoder->in.at;
    if (!decode_value(decoder, type, path))
        return false;

    if (decoder->in.at == start && ++decoder->empty_count > EMPTY_VALUES_MAX)
        return avro_exceed(&decoder->error, path, "the record has more than %d values that take no bytes",
                           EMPTY_VALUES_MAX);
    return has_room(decoder, path, 0);
}

static bool decode_record(struct decoder *decoder, const struct avro_type *type,
                          const struct avro_path *parent)
{
    put(decoder, "{");
    for (int32_t i = 0; i < type->members.count; i++) {
        struct avro_path path = {parent, type->members.items[i], AVRO_NONE};
        put(decoder, i ? "," : "");
        printable_put_json(decoder->out, path.name);
        put(decoder, ":");
        if (!decode_member(decoder, type->fields[i].type, &path))
            return false;
    }
    put(decoder, "}");

    decoder->only_key = type->members.count == 1 ? type->members.items[0] : STR_NULL;
    return true;
}

/* A negative count is followed by the size of its block in bytes, which only serves to skip the block. */
static bool read_block_count(struct decoder *decoder, const struct avro_path *path, uint64_t *count)
{
    int64_t number = 0, size = 0;
    if (!read_long(decoder, path, &number) || (number < 0 && !read_long(decoder, path, &size)))
        return false;

    *count = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
    return true;
}

static bool decode_items(struct decoder *decoder, const struct avro_type *type,
                         const struct avro_path *parent)
{
    bool is_map = type->kind == AVRO_MAP;
    struct avro_path path = {parent, STR_NULL, 0};
    struct str only_key = STR_NULL;
    put(decoder, is_map ? "{" : "[");

    for (uint64_t left = 0;; left--, path.index++) {
        if (!left && !read_block_count(decoder, parent, &left))
            return false;
        if (!left)
            break;

        put(decoder, path.index ? "," : "");
        if (is_map && !decode_string(decoder, parent, &path.name))
            return false;
        put(decoder, is_map ? ":" : "");
        if (!decode_member(decoder, type->items, &path))
            return false;

        /* A key that is repeated counts once. */
        only_key = !path.index || str_eq(only_key, path.name) ? path.name : STR_NULL;
    }

    put(decoder, is_map ? "}" : "]");
    decoder->only_key = only_key;
    return true;
}

static enum doc_kind kind_by_first_byte(uint8_t byte)
{
    switch (byte) {
    case 'n': return DOC_NULL;
    case 'f': return DOC_FALSE;
    case 't': return DOC_TRUE;
    case '"': return DOC_STRING;
    case '[': return DOC_ARRAY;
    case '{': return DOC_OBJECT;
    default: return DOC_NUMBER;
    }
}

static void wrap(struct buf *out, size_t start, struct str name)
{
    struct buf prefix = {0};
    buf_put_u8(&prefix, '{');
    printable_put_json(&prefix, name);
    buf_put_u8(&prefix, ':');

    buf_reserve(out, prefix.size);
    memmove(out->data + start + prefix.size, out->data + start, out->size - start);
    memcpy(out->data + start, prefix.data, prefix.size);
    out->size += prefix.size;
    buf_put_u8(out, '}');
    buf_free(&prefix);
}

static bool decode_union(struct decoder *decoder, const struct avro_type *type, const struct avro_path *path)
{
    int32_t index = 0;
    size_t start = decoder->out->size;
    if (!read_index(decoder, type, path, &index) || !decode_value(decoder, type->branches[index], path))
        return false;

    enum doc_kind kind = kind_by_first_byte(decoder->out->data[start]);
    bool looks_wrapped =
        kind == DOC_OBJECT && avro_names_find(&type->members, decoder->only_key) != AVRO_NONE;
    if (type->only_branch[kind] != index || looks_wrapped)
        wrap(decoder->out, start, type->members.items[index]);
    return true;
}

static bool decode_container(struct decoder *decoder, const struct avro_type *type,
                             const struct avro_path *path)
{
    if (decoder->depth >= SCHEMA_DEPTH_MAX)
        return avro_exceed(&decoder->error, path, "the values are nested more than %d levels deep",
                           SCHEMA_DEPTH_MAX);

    decoder->depth++;
    bool is_valid =
        type->kind == AVRO_RECORD ? decode_record(decoder, type, path) : decode_items(decoder, type, path);
    decoder->depth--;
    return is_valid;
}

static bool decode_value(struct decoder *decoder, const struct avro_type *type, const struct avro_path *path)
{
    struct str bytes = STR("");
    switch (type->kind) {
    case AVRO_NULL: put(decoder, "null"); return true;
    case AVRO_BOOLEAN: return decode_boolean(decoder, path);
    case AVRO_INT:
    case AVRO_LONG: return decode_integer(decoder, type, path);
    case AVRO_FLOAT:
    case AVRO_DOUBLE: return decode_floating(decoder, type, path);
    case AVRO_STRING: return decode_string(decoder, path, &bytes);
    case AVRO_BYTES: return read_bytes(decoder, path, &bytes) && put_bytes(decoder, type, path, bytes);
    case AVRO_FIXED:
        return read_fixed(decoder, path, type->size, &bytes) && put_bytes(decoder, type, path, bytes);
    case AVRO_ENUM: return decode_enum(decoder, type, path);
    case AVRO_UNION: return decode_union(decoder, type, path);
    default: return decode_container(decoder, type, path);
    }
}

enum err avro_decode(const struct avro_type *type, struct str payload, struct buf *out, struct buf *why)
{
    if (str_empty(payload))
        payload = STR("");
    struct decoder decoder = {.in = cursor_of(payload.data, (size_t)payload.size),
                              .out = out,
                              .out_size_max = out->size + SCHEMA_DECODED_MAX,
                              .error = {.why = why}};

    /* Confluent's serializers write top-level bytes without their length. */
    if (type->kind == AVRO_BYTES) {
        if (read_fixed(&decoder, NULL, payload.size, &payload) && put_bytes(&decoder, type, NULL, payload))
            has_room(&decoder, NULL, 0);
    } else if (decode_member(&decoder, type, NULL) && cursor_left(&decoder.in)) {
        size_t left = cursor_left(&decoder.in);
        avro_refuse(&decoder.error, NULL, "%zu %s left over after the record", left,
                    left == 1 ? "byte is" : "bytes are");
    }
    return decoder.error.err;
}
