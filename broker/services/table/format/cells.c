/* cells.c - see cells.h. */
#include "broker/services/table/format/cells.h"

#include "broker/base/schema/avro_logical.h"
#include "broker/base/schema/json_number.h"
#include "broker/base/schema/proto_json.h"
#include "common/date.h"

#define WRONG_TYPE "the value does not have the type that the schema gives"
#define WRONG_YEAR "the year is not from 1 to 9999"
#define TOO_MANY_DIGITS "the decimal has more digits than its precision allows"

__extension__ typedef __int128 int128;

enum { SECOND_MICROS = 1000000, DAY_MS = 86400000, DAYS_TO_YEAR_1 = -719162, DAYS_TO_YEAR_10000 = 2932897 };

static const char *put_bits(struct buf *out, int64_t bits, size_t size)
{
    cell_put_bits(out, (uint64_t)bits, size);
    return NULL;
}

/* ---- times ---- */

static int64_t floor_divide(int64_t value, int64_t divisor)
{
    return value / divisor - (value % divisor < 0);
}

static bool is_valid_day(int64_t days)
{
    return days >= DAYS_TO_YEAR_1 && days < DAYS_TO_YEAR_10000;
}

/* false: it does not fit. */
static bool avro_micros(const struct schema_value *value, int64_t *micros)
{
    if (value->type->scale == 3)
        return !__builtin_mul_overflow(value->integer, 1000, micros);

    *micros = value->type->scale == 6 ? value->integer : floor_divide(value->integer, 1000);
    return true;
}

/* date_parse() stops at milliseconds. */
static bool text_micros(struct str text, int64_t *micros)
{
    struct date date;
    if (date_parse(text, &date) != DATE_OK || !date.has_zone)
        return false;

    const char *point = memchr(text.data, '.', (size_t)text.size), *end = text.data + text.size;
    *micros = date.ms * 1000;
    for (int place = 1, unit = 100; point && point + place < end && unit > 0; place++) {
        if (point[place] < '0' || point[place] > '9')
            break;
        if (place > 3) {
            *micros += (int64_t)(point[place] - '0') * unit;
            unit /= 10;
        }
    }
    return true;
}

static const char *put_timestamp(const struct schema_value *value, struct buf *out)
{
    int64_t micros = 0;
    switch (value->kind) {
    case VALUE_INSTANT: micros = value->integer * SECOND_MICROS + value->nanos / 1000; break;
    case VALUE_TIME:
        if (!avro_micros(value, &micros))
            return WRONG_YEAR;
        break;
    case VALUE_STRING:
        if (!text_micros(value->text, &micros))
            return "the string is not a date and time with a zone, as in 2026-01-31T12:30:05Z";
        break;
    default: return WRONG_TYPE;
    }

    return is_valid_day(floor_divide(micros, INT64_C(1000) * DAY_MS)) ? put_bits(out, micros, 8) : WRONG_YEAR;
}

static const char *put_date(const struct schema_value *value, struct buf *out)
{
    int64_t days = value->integer;
    if (value->kind == VALUE_STRING) {
        struct date date;
        if (value->text.size > (int32_t)strlen("2026-01-31") || date_parse(value->text, &date) != DATE_OK)
            return "the string is not a date, as in 2026-01-31";
        days = floor_divide(date.ms, DAY_MS);
    } else if (value->kind != VALUE_TIME) {
        return WRONG_TYPE;
    }

    return is_valid_day(days) ? put_bits(out, days, 4) : WRONG_YEAR;
}

/* ---- numbers ---- */

static const char *put_long(const struct schema_value *value, struct buf *out)
{
    int64_t micros = 0;
    struct proto_integer integer;

    switch (value->kind) {
    case VALUE_INTEGER: return put_bits(out, value->integer, 8);
    case VALUE_TIME: return avro_micros(value, &micros) ? put_bits(out, micros, 8) : WRONG_TYPE;
    case VALUE_NUMBER:
        if (!proto_json_integer(value->text, &integer) ||
            integer.magnitude > (uint64_t)INT64_MAX + integer.is_negative)
            return "the number is not an integer of 64 bits";
        return put_bits(out, (int64_t)(integer.is_negative ? 0 - integer.magnitude : integer.magnitude), 8);
    default: return WRONG_TYPE;
    }
}

static const char *put_real(const struct column *column, const struct schema_value *value, struct buf *out)
{
    double real = value->real;
    if (value->kind == VALUE_NUMBER) {
        if (!json_number_read_double(&(struct doc){.kind = DOC_NUMBER, .text = value->text}, &real))
            return "the number is too large for a double";
    } else if (value->kind != VALUE_FLOAT && value->kind != VALUE_DOUBLE) {
        return WRONG_TYPE;
    }

    if (column->kind == SHAPE_FLOAT)
        buf_put(out, &(float){(float)real}, sizeof(float));
    else
        buf_put(out, &real, sizeof real);
    return NULL;
}

int32_t cell_decimal_size(int32_t precision)
{
    static const double BITS_PER_DIGIT = 3.3219280948873623;
    return ((int32_t)(precision * BITS_PER_DIGIT) + 1) / 8 + 1;
}

static const char *put_decimal(const struct column *column, const struct schema_value *value, struct buf *out)
{
    int128 limit = 1, unscaled = value->integer;
    for (int32_t i = 0; i < column->precision; i++)
        limit *= 10;

    if (value->kind == VALUE_UNSIGNED)
        unscaled = (uint64_t)value->integer;
    else if (value->kind == VALUE_DECIMAL)
        unscaled = value->text.size > 0 && value->text.data[0] & 0x80 ? -1 : 0;
    else if (value->kind != VALUE_INTEGER)
        return WRONG_TYPE;

    for (int32_t i = 0; value->kind == VALUE_DECIMAL && i < value->text.size; i++) {
        if (unscaled > limit / 256 || unscaled < -(limit / 256) - 1)
            return TOO_MANY_DIGITS;
        unscaled = unscaled * 256 + (uint8_t)value->text.data[i];
    }
    if (unscaled >= limit || unscaled <= -limit)
        return TOO_MANY_DIGITS;

    for (int32_t i = cell_decimal_size(column->precision); i-- > 0;)
        buf_put_u8(out, (uint8_t)(unscaled >> (8 * i)));
    return NULL;
}

/* ---- texts ---- */

static const char *put_text(struct str text, struct buf *out)
{
    cell_put_bits(out, (uint32_t)text.size, sizeof(uint32_t));
    buf_put(out, text.data, (size_t)text.size);
    return NULL;
}

/* An integer is a number that a Protobuf enum lacks. */
static const char *put_string(const struct schema_value *value, struct buf *out)
{
    if (value->kind == VALUE_STRING)
        return put_text(value->text, out);
    if (value->kind != VALUE_INTEGER && value->kind != VALUE_DECIMAL)
        return WRONG_TYPE;

    size_t start = cell_begin_text(out);
    if (value->kind == VALUE_INTEGER)
        buf_put_decimal(out, value->integer);
    else if (!avro_decimal_put(value->type, value->text, out))
        return TOO_MANY_DIGITS;

    cell_end_text(out, start);
    return NULL;
}

const char *cell_put(const struct column *column, const struct schema_value *value, struct buf *out)
{
    switch (column->kind) {
    case SHAPE_BOOLEAN: return value->kind == VALUE_BOOLEAN ? put_bits(out, value->integer, 1) : WRONG_TYPE;
    case SHAPE_INT: return value->kind == VALUE_INTEGER ? put_bits(out, value->integer, 4) : WRONG_TYPE;
    case SHAPE_LONG: return put_long(value, out);
    case SHAPE_FLOAT:
    case SHAPE_DOUBLE: return put_real(column, value, out);
    case SHAPE_DECIMAL: return put_decimal(column, value, out);
    case SHAPE_DATE: return put_date(value, out);
    case SHAPE_INSTANT:
    case SHAPE_LOCAL_TIMESTAMP: return put_timestamp(value, out);
    case SHAPE_STRING: return put_string(value, out);
    case SHAPE_BYTES: return value->kind == VALUE_BYTES ? put_text(value->text, out) : WRONG_TYPE;
    default: return WRONG_TYPE;
    }
}
