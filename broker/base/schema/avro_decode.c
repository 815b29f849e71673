/* avro_decode.c - passes a record in Avro's binary encoding to a visitor. */
#include "broker/base/schema/avro_logical.h"

#include "common/cursor.h"

#include <inttypes.h>

/* A null or an empty record takes no bytes, so the payload's size does not bound their number. */
enum { EMPTY_VALUES_MAX = 100000 };

struct decoder {
    struct cursor in;
    struct schema_visitor *visitor;
    struct avro_error error;
    struct buf text; /* Of the last UUID or duration. */
    int depth;
    int empty_count;
};

static bool decode_value(struct decoder *decoder, const struct avro_type *type, const struct avro_path *path);

/* `is_accepted` is what a function of the visitor has returned. */
static bool check(struct decoder *decoder, const struct avro_path *path, bool is_accepted)
{
    return is_accepted || avro_relay_refusal(&decoder->error, path, decoder->visitor);
}

static bool emit(struct decoder *decoder, const struct avro_path *path, const struct schema_value *value)
{
    return check(decoder, path, decoder->visitor->value(decoder->visitor, value));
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
    return true;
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

static bool read_string(struct decoder *decoder, const struct avro_path *path, struct str *text)
{
    if (!read_bytes(decoder, path, text))
        return false;

    int32_t valid_size = utf8_valid_size(*text);
    return valid_size == text->size ||
           avro_refuse(&decoder->error, path, "byte %d of a string is not UTF-8", valid_size + 1);
}

static bool emit_bytes(struct decoder *decoder, const struct avro_type *type, const struct avro_path *path,
                       struct str bytes)
{
    if (type->logical != AVRO_UUID && type->logical != AVRO_DURATION) {
        enum value_kind kind = avro_is_decimal(type) ? VALUE_DECIMAL : VALUE_BYTES;
        return emit(decoder, path, &(struct schema_value){.kind = kind, .text = bytes, .type = type});
    }

    decoder->text.size = 0;
    if (type->logical == AVRO_UUID)
        avro_uuid_put((const uint8_t *)bytes.data, &decoder->text);
    else
        avro_duration_put((const uint8_t *)bytes.data, &decoder->text);

    struct str text = {(const char *)decoder->text.data, (int32_t)decoder->text.size};
    return emit(decoder, path, &(struct schema_value){.kind = VALUE_STRING, .text = text});
}

static bool decode_integer(struct decoder *decoder, const struct avro_type *type,
                           const struct avro_path *path)
{
    int64_t number = 0;
    if (!read_long(decoder, path, &number))
        return false;
    if (type->kind == AVRO_INT && (number < INT32_MIN || number > INT32_MAX))
        return avro_refuse(&decoder->error, path, "%" PRId64 " does not fit into an int", number);

    enum value_kind kind = avro_is_time(type) ? VALUE_TIME : VALUE_INTEGER;
    return emit(decoder, path, &(struct schema_value){.kind = kind, .integer = number, .type = type});
}

static bool decode_floating(struct decoder *decoder, const struct avro_type *type,
                            const struct avro_path *path)
{
    struct schema_value value = {.kind = VALUE_DOUBLE};
    if (type->kind == AVRO_FLOAT) {
        uint32_t bits = __builtin_bswap32(cursor_u32(&decoder->in));
        float number;
        memcpy(&number, &bits, sizeof number);
        value = (struct schema_value){.kind = VALUE_FLOAT, .real = number};
    } else {
        uint64_t bits = __builtin_bswap64(cursor_u64(&decoder->in));
        memcpy(&value.real, &bits, sizeof value.real);
    }
    return decoder->in.bad ? refuse_end(decoder, path) : emit(decoder, path, &value);
}

static bool decode_boolean(struct decoder *decoder, const struct avro_path *path)
{
    uint8_t byte = cursor_u8(&decoder->in);
    if (decoder->in.bad)
        return refuse_end(decoder, path);
    if (byte > 1)
        return avro_refuse(&decoder->error, path, "a boolean is %d, and neither 0 nor 1", byte);

    return emit(decoder, path, &(struct schema_value){.kind = VALUE_BOOLEAN, .integer = byte});
}

static bool decode_enum(struct decoder *decoder, const struct avro_type *type, const struct avro_path *path)
{
    int32_t index = 0;
    return read_index(decoder, type, path, &index) &&
           emit(decoder, path,
                &(struct schema_value){.kind = VALUE_STRING, .text = type->members.items[index]});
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
    return true;
}

static bool decode_record(struct decoder *decoder, const struct avro_type *type,
                          const struct avro_path *parent)
{
    struct schema_visitor *visitor = decoder->visitor;
    if (!emit(decoder, parent, &(struct schema_value){.kind = VALUE_RECORD}))
        return false;

    for (int32_t i = 0; i < type->members.count; i++) {
        struct avro_path path = {parent, type->members.items[i], AVRO_NONE};
        if (!check(decoder, &path, visitor->member(visitor, i, path.name)) ||
            !decode_member(decoder, type->fields[i].type, &path))
            return false;
    }
    return check(decoder, parent, visitor->end(visitor, VALUE_RECORD));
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
    struct schema_visitor *visitor = decoder->visitor;
    enum value_kind kind = type->kind == AVRO_MAP ? VALUE_MAP : VALUE_LIST;
    struct avro_path path = {parent, STR_NULL, 0};
    if (!emit(decoder, parent, &(struct schema_value){.kind = kind}))
        return false;

    for (uint64_t left = 0;; left--, path.index++) {
        if (!left && !read_block_count(decoder, parent, &left))
            return false;
        if (!left)
            break;

        if (kind == VALUE_MAP &&
            !(read_string(decoder, parent, &path.name) &&
              check(decoder, parent, visitor->member(visitor, MEMBER_BY_NAME, path.name))))
            return false;
        if (!decode_member(decoder, type->items, &path))
            return false;
    }
    return check(decoder, parent, visitor->end(visitor, kind));
}

static bool decode_union(struct decoder *decoder, const struct avro_type *type, const struct avro_path *path)
{
    struct schema_visitor *visitor = decoder->visitor;
    int32_t index = 0;

    return read_index(decoder, type, path, &index) &&
           check(decoder, path, visitor->branch(visitor, type, index)) &&
           decode_value(decoder, type->branches[index], path) &&
           check(decoder, path, visitor->end_branch(visitor, type, index));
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
    case AVRO_NULL: return emit(decoder, path, &(struct schema_value){.kind = VALUE_NULL});
    case AVRO_BOOLEAN: return decode_boolean(decoder, path);
    case AVRO_INT:
    case AVRO_LONG: return decode_integer(decoder, type, path);
    case AVRO_FLOAT:
    case AVRO_DOUBLE: return decode_floating(decoder, type, path);
    case AVRO_STRING:
        return read_string(decoder, path, &bytes) &&
               emit(decoder, path, &(struct schema_value){.kind = VALUE_STRING, .text = bytes});
    case AVRO_BYTES: return read_bytes(decoder, path, &bytes) && emit_bytes(decoder, type, path, bytes);
    case AVRO_FIXED:
        return read_fixed(decoder, path, type->size, &bytes) && emit_bytes(decoder, type, path, bytes);
    case AVRO_ENUM: return decode_enum(decoder, type, path);
    case AVRO_UNION: return decode_union(decoder, type, path);
    default: return decode_container(decoder, type, path);
    }
}

enum err avro_decode(const struct avro_type *type, struct str payload, struct schema_visitor *visitor,
                     struct buf *why)
{
    if (str_empty(payload))
        payload = STR("");
    struct decoder decoder = {
        .in = cursor_of(payload.data, (size_t)payload.size), .visitor = visitor, .error = {.why = why}};

    /* Confluent's serializers write top-level bytes without their length. */
    if (type->kind == AVRO_BYTES) {
        emit_bytes(&decoder, type, NULL, payload);
    } else if (decode_member(&decoder, type, NULL) && cursor_left(&decoder.in)) {
        size_t left = cursor_left(&decoder.in);
        avro_refuse(&decoder.error, NULL, "%zu %s left over after the record", left,
                    left == 1 ? "byte is" : "bytes are");
    }

    buf_free(&decoder.text);
    return decoder.error.err;
}
