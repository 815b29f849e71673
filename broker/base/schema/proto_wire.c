/* proto_wire.c - see proto_wire.h. */
#include "broker/base/schema/proto_wire.h"

#include <inttypes.h>

static bool read_field(struct cursor *in, struct proto_wire *wire, int depth);

uint64_t proto_wire_read_bits(struct cursor *in, enum proto_wire_type type)
{
    if (type == PROTO_WIRE_FIXED64)
        return __builtin_bswap64(cursor_u64(in));
    return type == PROTO_WIRE_FIXED32 ? __builtin_bswap32(cursor_u32(in)) : cursor_uvarint(in);
}

static void read_group(struct cursor *in, struct proto_wire *wire, int depth)
{
    in->bad |= depth >= SCHEMA_DEPTH_MAX;

    struct proto_wire inner;
    const uint8_t *start = in->at;
    for (const uint8_t *end = start; read_field(in, &inner, depth + 1); end = in->at) {
        if (inner.type == PROTO_WIRE_GROUP_END) {
            in->bad |= inner.number != wire->number;
            wire->bytes = (struct str){(const char *)start, (int32_t)(end - start)};
            return;
        }
    }
}

static bool read_field(struct cursor *in, struct proto_wire *wire, int depth)
{
    uint64_t tag = cursor_uvarint(in);
    in->bad |= tag >> 3 == 0 || tag >> 3 > PROTO_NUMBER_MAX || (tag & 7) > PROTO_WIRE_FIXED32;
    if (in->bad)
        return false;

    *wire = (struct proto_wire){(int32_t)(tag >> 3), (enum proto_wire_type)(tag & 7), 0, STR("")};
    if (wire->type == PROTO_WIRE_BYTES) {
        uint64_t size = cursor_uvarint(in);
        const uint8_t *data = cursor_take(in, size);
        if (data)
            wire->bytes = (struct str){(const char *)data, (int32_t)size};
    } else if (wire->type == PROTO_WIRE_GROUP) {
        read_group(in, wire, depth);
    } else if (wire->type == PROTO_WIRE_GROUP_END) {
        in->bad |= depth == 0;
    } else {
        wire->bits = proto_wire_read_bits(in, wire->type);
    }
    return !in->bad;
}

bool proto_wire_next(struct cursor *in, struct proto_wire *wire)
{
    return cursor_left(in) && read_field(in, wire, 0);
}

enum proto_wire_type proto_wire_type_of(enum proto_type type)
{
    switch (type) {
    case PROTO_DOUBLE:
    case PROTO_FIXED64:
    case PROTO_SFIXED64: return PROTO_WIRE_FIXED64;
    case PROTO_FLOAT:
    case PROTO_FIXED32:
    case PROTO_SFIXED32: return PROTO_WIRE_FIXED32;
    case PROTO_UNRESOLVED:
    case PROTO_STRING:
    case PROTO_BYTES:
    case PROTO_MESSAGE: return PROTO_WIRE_BYTES;
    case PROTO_GROUP: return PROTO_WIRE_GROUP;
    default: return PROTO_WIRE_VARINT;
    }
}

bool proto_is_packable(enum proto_type type)
{
    return type != PROTO_GROUP && proto_wire_type_of(type) != PROTO_WIRE_BYTES;
}

void proto_wire_put_tag(struct buf *out, int32_t number, enum proto_wire_type type)
{
    buf_put_uvarint(out, (uint64_t)(uint32_t)number << 3 | type);
}

void proto_wire_put_bits(struct buf *out, enum proto_wire_type type, uint64_t bits)
{
    if (type == PROTO_WIRE_FIXED64)
        buf_put_u64(out, __builtin_bswap64(bits));
    else if (type == PROTO_WIRE_FIXED32)
        buf_put_u32(out, __builtin_bswap32((uint32_t)bits));
    else
        buf_put_uvarint(out, bits);
}

void proto_wire_put(struct buf *out, const struct proto_wire *wire)
{
    proto_wire_put_tag(out, wire->number, wire->type);
    if (wire->type == PROTO_WIRE_BYTES) {
        buf_put_uvarint(out, (uint64_t)wire->bytes.size);
        buf_put_str(out, wire->bytes);
    } else if (wire->type == PROTO_WIRE_GROUP) {
        buf_put_str(out, wire->bytes);
        proto_wire_put_tag(out, wire->number, PROTO_WIRE_GROUP_END);
    } else {
        proto_wire_put_bits(out, wire->type, wire->bits);
    }
}

void proto_wire_put_varint(struct buf *out, int32_t number, int64_t value)
{
    proto_wire_put(out, &(struct proto_wire){.number = number, .bits = (uint64_t)value});
}

void proto_wire_put_bytes(struct buf *out, int32_t number, struct str bytes)
{
    proto_wire_put(out, &(struct proto_wire){.number = number, .type = PROTO_WIRE_BYTES, .bytes = bytes});
}

struct proto_wire_block proto_wire_begin(struct buf *out, int32_t number, enum proto_wire_type type)
{
    proto_wire_put_tag(out, number, type);
    return (struct proto_wire_block){number, type, out->size};
}

void proto_wire_end(struct buf *out, struct proto_wire_block block)
{
    if (block.type == PROTO_WIRE_GROUP) {
        proto_wire_put_tag(out, block.number, PROTO_WIRE_GROUP_END);
        return;
    }

    /* The size is appended, and then moved in front of the contents. */
    size_t size = out->size - block.start;
    buf_put_uvarint(out, size);

    uint8_t prefix[10], *start = out->data + block.start;
    size_t prefix_size = out->size - block.start - size;
    memcpy(prefix, start + size, prefix_size);
    memmove(start + prefix_size, start, size);
    memcpy(start, prefix, prefix_size);
}

static bool is_unsigned(enum proto_type type)
{
    return type == PROTO_UINT32 || type == PROTO_UINT64 || type == PROTO_FIXED32 || type == PROTO_FIXED64;
}

static bool is_zigzag(enum proto_type type)
{
    return type == PROTO_SINT32 || type == PROTO_SINT64;
}

static bool has_32_bits(enum proto_type type)
{
    return type == PROTO_INT32 || type == PROTO_UINT32 || type == PROTO_SINT32 || type == PROTO_ENUM ||
           proto_wire_type_of(type) == PROTO_WIRE_FIXED32;
}

bool proto_integer_to_bits(enum proto_type type, struct proto_integer integer, uint64_t *bits)
{
    bool is_negative = integer.is_negative && integer.magnitude;
    *bits = is_negative ? 0 - integer.magnitude : integer.magnitude;
    if (is_zigzag(type))
        *bits = integer.magnitude * 2 - is_negative;

    uint64_t max = has_32_bits(type) ? UINT32_MAX : UINT64_MAX;
    if (is_unsigned(type))
        return !is_negative && integer.magnitude <= max;
    return integer.magnitude <= max / 2 + is_negative;
}

struct proto_integer proto_integer_of_bits(enum proto_type type, uint64_t bits)
{
    if (has_32_bits(type))
        bits = (uint32_t)bits;
    if (is_zigzag(type))
        return (struct proto_integer){bits & 1, (bits >> 1) + (bits & 1)};
    if (is_unsigned(type))
        return (struct proto_integer){false, bits};

    int64_t value = has_32_bits(type) ? (int32_t)bits : (int64_t)bits;
    return (struct proto_integer){value < 0, value < 0 ? 0 - (uint64_t)value : (uint64_t)value};
}

void proto_put_integer(struct buf *out, struct proto_integer integer)
{
    if (integer.is_negative)
        buf_put_u8(out, '-');

    if (integer.magnitude <= INT64_MAX)
        buf_put_decimal(out, (int64_t)integer.magnitude);
    else
        buf_printf(out, "%" PRIu64, integer.magnitude);
}

uint64_t proto_real_to_bits(enum proto_type type, double real)
{
    uint64_t bits = 0;
    if (type == PROTO_DOUBLE) {
        memcpy(&bits, &real, sizeof bits);
        return bits;
    }

    float narrow = (float)real;
    uint32_t narrow_bits = 0;
    memcpy(&narrow_bits, &narrow, sizeof narrow_bits);
    return narrow_bits;
}

double proto_real_of_bits(enum proto_type type, uint64_t bits)
{
    double real = 0;
    if (type == PROTO_DOUBLE) {
        memcpy(&real, &bits, sizeof real);
        return real;
    }

    uint32_t narrow_bits = (uint32_t)bits;
    float narrow = 0;
    memcpy(&narrow, &narrow_bits, sizeof narrow);
    return narrow;
}

bool proto_wire_is_zero(enum proto_type type, const struct proto_wire *wire)
{
    return wire->bytes.size <= 0 && (has_32_bits(type) ? (uint32_t)wire->bits : wire->bits) == 0;
}

static int base64_digit(char c)
{
    if (c >= 'A' && c <= 'Z')
        return c - 'A';
    if (c >= 'a' && c <= 'z')
        return c - 'a' + 26;
    if (c >= '0' && c <= '9')
        return c - '0' + 52;
    if (c == '+' || c == '-')
        return 62;
    return c == '/' || c == '_' ? 63 : -1;
}

bool proto_read_base64(struct str text, struct buf *out)
{
    int32_t end = text.size;
    while (end > 0 && text.size - end < 2 && text.data[end - 1] == '=')
        end--;

    uint32_t bits = 0;
    for (int32_t i = 0; i < end; i++) {
        int digit = base64_digit(text.data[i]);
        if (digit < 0)
            return false;

        bits = bits << 6 | (uint32_t)digit;
        if (i % 4)
            buf_put_u8(out, (uint8_t)(bits >> (6 - i % 4 * 2)));
    }
    return end % 4 != 1;
}
