/* proto_json.c - see proto_json.h. */
#include "broker/base/schema/proto_json.h"

#include "broker/base/schema/avro_logical.h"
#include "common/date.h"

#include <time.h>

enum { SECOND_NANOS = 1000000000, UINT64_DIGITS = 20 };

static const int64_t YEAR_1_SECONDS = -62135596800, YEAR_10000_SECONDS = 253402300800;
static const int64_t DURATION_SECONDS_MAX = 315576000000;

const char *proto_wire_key(enum proto_wire_type type)
{
    static const char *const KEYS[] = {"varint", "fixed64", "bytes", "group", NULL, "fixed32"};
    return KEYS[type];
}

static void put_fraction(struct buf *out, int32_t nanos)
{
    if (nanos % 1000)
        buf_printf(out, ".%09d", nanos);
    else if (nanos % 1000000)
        buf_printf(out, ".%06d", nanos / 1000);
    else if (nanos)
        buf_printf(out, ".%03d", nanos / 1000000);
}

bool proto_timestamp_is_valid(int64_t seconds, int32_t nanos)
{
    return seconds >= YEAR_1_SECONDS && seconds < YEAR_10000_SECONDS && nanos >= 0 && nanos < SECOND_NANOS;
}

static bool put_timestamp(int64_t seconds, int32_t nanos, struct buf *out)
{
    struct tm parts;
    time_t instant = (time_t)seconds;
    if (!proto_timestamp_is_valid(seconds, nanos) || !gmtime_r(&instant, &parts))
        return false;

    buf_printf(out, "%04d-%02d-%02dT%02d:%02d:%02d", parts.tm_year + 1900, parts.tm_mon + 1, parts.tm_mday,
               parts.tm_hour, parts.tm_min, parts.tm_sec);
    put_fraction(out, nanos);
    buf_put_u8(out, 'Z');
    return true;
}

static bool put_duration(int64_t seconds, int32_t nanos, struct buf *out)
{
    bool is_negative = seconds < 0 || nanos<0, is_positive = seconds> 0 || nanos > 0;
    if (seconds < -DURATION_SECONDS_MAX || seconds > DURATION_SECONDS_MAX || nanos <= -SECOND_NANOS ||
        nanos >= SECOND_NANOS || (is_negative && is_positive))
        return false;

    buf_put(out, "-", is_negative);
    buf_put_decimal(out, is_negative ? -seconds : seconds);
    put_fraction(out, is_negative ? -nanos : nanos);
    buf_put_u8(out, 's');
    return true;
}

bool proto_text_put(enum proto_known known, const struct proto_wire parts[PROTO_TEXT_PARTS], struct buf *out)
{
    if (known == PROTO_KNOWN_TIMESTAMP)
        return put_timestamp((int64_t)parts[0].bits, (int32_t)parts[1].bits, out);
    if (known == PROTO_KNOWN_DURATION)
        return put_duration((int64_t)parts[0].bits, (int32_t)parts[1].bits, out);

    verify(known == PROTO_KNOWN_DECIMAL);
    const struct avro_type type = {.scale = (int32_t)parts[2].bits};
    return type.scale >= 0 && type.scale <= AVRO_DECIMAL_DIGITS_MAX &&
           avro_decimal_put(&type, parts[0].bytes, out);
}

static void put_unless_zero(struct buf *out, int32_t number, int64_t value)
{
    if (value)
        proto_wire_put_varint(out, number, value);
}

/* Reads a point and its digits, if they are there. Nothing is rounded. */
static int32_t read_fraction(struct cursor *in)
{
    if (!cursor_left(in) || (*in->at != '.' && *in->at != ','))
        return 0;

    int32_t nanos = 0, unit = SECOND_NANOS;
    for (in->at++; cursor_left(in) && char_is_digit((char)*in->at); in->at++) {
        unit /= 10;
        in->bad |= !unit && *in->at != '0';
        nanos += (*in->at - '0') * unit;
    }

    in->bad |= unit == SECOND_NANOS;
    return nanos;
}

static bool read_timestamp(struct str text, struct buf *out)
{
    struct date date;
    if (date_parse(text, &date) != DATE_OK || !date.has_zone)
        return false;

    struct cursor in = proto_cursor(text);
    while (cursor_left(&in) && *in.at != '.' && *in.at != ',')
        in.at++;

    int64_t seconds = date.ms / 1000 - (date.ms % 1000 < 0);
    put_unless_zero(out, 1, seconds);
    put_unless_zero(out, 2, read_fraction(&in));
    return !in.bad && seconds >= YEAR_1_SECONDS && seconds < YEAR_10000_SECONDS;
}

static bool read_duration(struct str text, struct buf *out)
{
    struct cursor in = proto_cursor(text);
    int64_t sign = cursor_left(&in) && *in.at == '-' ? -1 : 1, seconds = 0;
    in.at += sign < 0;

    in.bad = !cursor_left(&in) || !char_is_digit((char)*in.at);
    while (cursor_left(&in) && char_is_digit((char)*in.at) && seconds <= DURATION_SECONDS_MAX)
        seconds = seconds * 10 + (*in.at++ - '0');

    put_unless_zero(out, 1, sign * seconds);
    put_unless_zero(out, 2, sign * read_fraction(&in));
    return cursor_u8(&in) == 's' && !cursor_left(&in) && seconds <= DURATION_SECONDS_MAX;
}

/* As in Java's BigDecimal, the scale is the number of digits after the point, and the precision that of all.
 */
static bool read_decimal(struct str text, struct buf *out)
{
    int32_t scale = 0, precision = 0;
    bool has_point = false;
    for (int32_t i = 0; i < text.size; i++) {
        char c = text.data[i];
        if (c == 'e' || c == 'E')
            return false;

        scale += has_point;
        precision += char_is_digit(c) && (precision || c != '0');
        has_point |= c == '.';
    }

    struct avro_unscaled unscaled;
    const struct avro_type type = {.precision = AVRO_DECIMAL_DIGITS_MAX, .scale = scale};
    if (scale > AVRO_DECIMAL_DIGITS_MAX || !avro_decimal_read(&type, text, &unscaled))
        return false;

    proto_wire_put_bytes(out, 1, (struct str){(const char *)unscaled.bytes, unscaled.size});
    proto_wire_put_varint(out, 2, precision ? precision : 1);
    put_unless_zero(out, 3, scale);
    return true;
}

static bool is_path_character(char c)
{
    return (c >= 'a' && c <= 'z') || char_is_digit(c) || c == '.';
}

bool proto_mask_put(struct str path, struct buf *out)
{
    for (int32_t i = 0; i < path.size; i++) {
        char c = path.data[i];
        if (c == '_' && i + 1 < path.size && path.data[i + 1] >= 'a' && path.data[i + 1] <= 'z')
            buf_put_u8(out, (uint8_t)(path.data[++i] - 'a' + 'A'));
        else if (is_path_character(c))
            buf_put_u8(out, (uint8_t)c);
        else
            return false;
    }
    return path.size > 0;
}

static bool read_mask(struct str text, struct buf *out)
{
    for (int32_t i = 0; text.size && i <= text.size; i++) {
        struct proto_wire_block block = proto_wire_begin(out, 1, PROTO_WIRE_BYTES);
        for (; i < text.size && text.data[i] != ','; i++) {
            char c = text.data[i];
            bool is_capital = c >= 'A' && c <= 'Z';
            if (!is_capital && !is_path_character(c))
                return false;

            buf_put(out, "_", is_capital);
            buf_put_u8(out, (uint8_t)(is_capital ? c - 'A' + 'a' : c));
        }

        if (out->size == block.start)
            return false;
        proto_wire_end(out, block);
    }
    return true;
}

bool proto_text_read(enum proto_known known, struct str text, struct buf *out)
{
    switch (known) {
    case PROTO_KNOWN_TIMESTAMP: return read_timestamp(text, out);
    case PROTO_KNOWN_DURATION: return read_duration(text, out);
    case PROTO_KNOWN_DECIMAL: return read_decimal(text, out);
    default: return read_mask(text, out);
    }
}

bool proto_json_integer(struct str text, struct proto_integer *integer)
{
    struct avro_unscaled unscaled;
    if (!avro_decimal_read(&(struct avro_type){.precision = UINT64_DIGITS}, text, &unscaled))
        return false;

    bool is_negative = unscaled.bytes[0] & 0x80;
    __uint128_t magnitude = 0;
    for (int32_t i = 0; i < unscaled.size; i++)
        magnitude = magnitude << 8 | (uint8_t)(is_negative ? ~unscaled.bytes[i] : unscaled.bytes[i]);
    magnitude += is_negative;

    *integer = (struct proto_integer){is_negative, (uint64_t)magnitude};
    return magnitude <= UINT64_MAX;
}

const struct proto_message *proto_any_type(const struct proto_schema *schema, struct str url)
{
    int32_t start = url.size;
    while (start > 0 && url.data[start - 1] != '/')
        start--;
    return start > 0 ? map_get_str(&schema->messages, (struct str){url.data + start, url.size - start})
                     : NULL;
}
