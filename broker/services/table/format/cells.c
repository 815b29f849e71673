/* cells.c - see cells.h. */
#include "broker/services/table/format/cells.h"

#include "broker/base/schema/avro_logical.h"
#include "broker/base/schema/json_number.h"
#include "broker/base/schema/proto_json.h"
#include "common/crypto.h"
#include "common/date.h"

#define WRONG_TYPE "the value does not have the type that the schema gives"
#define WRONG_YEAR "the year is not from 1 to 9999"
#define TOO_MANY_DIGITS "the decimal has more digits than its precision allows"

__extension__ typedef __int128 int128;

enum { INT_DIGITS = 9, LONG_DIGITS = 18 }; /* The decimals that they hold. */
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

/* Returns NULL, or why the value is no long. */
static const char *read_long(const struct schema_value *value, int64_t *number)
{
    struct proto_integer integer;
    *number = value->integer;

    switch (value->kind) {
    case VALUE_INTEGER: return NULL;
    case VALUE_TIME: return avro_micros(value, number) ? NULL : WRONG_TYPE;
    case VALUE_NUMBER:
        if (!proto_json_integer(value->text, &integer) ||
            integer.magnitude > (uint64_t)INT64_MAX + integer.is_negative)
            return "the number is not an integer of 64 bits";
        *number = (int64_t)(integer.is_negative ? 0 - integer.magnitude : integer.magnitude);
        return NULL;
    default: return WRONG_TYPE;
    }
}

static const char *put_integer(const struct column *column, const struct schema_value *value, struct buf *out)
{
    int64_t number;
    const char *reason = read_long(value, &number);
    if (reason)
        return reason;

    if (column->kind == SHAPE_LONG)
        return put_bits(out, number, sizeof(int64_t));
    return number == (int32_t)number ? put_bits(out, number, sizeof(int32_t))
                                     : "the number is not an integer of 32 bits";
}

static const char *put_real(const struct column *column, const struct schema_value *value, struct buf *out)
{
    double real = value->real;
    if (value->kind == VALUE_NUMBER) {
        if (!json_number_read_double(&(struct doc){.kind = DOC_NUMBER, .text = value->text}, &real))
            return "the number is too large for a double";
    } else if (value->kind == VALUE_INTEGER) {
        real = (double)value->integer;
    } else if (value->kind != VALUE_FLOAT && value->kind != VALUE_DOUBLE) {
        return WRONG_TYPE;
    }

    if (column->kind == SHAPE_FLOAT)
        buf_put(out, &(float){(float)real}, sizeof(float));
    else
        buf_put(out, &real, sizeof real);
    return NULL;
}

bool cell_is_integer(const struct column *decimal)
{
    return decimal->is_integer && decimal->precision <= LONG_DIGITS;
}

int32_t cell_size(const struct column *column)
{
    static const double BITS_PER_DIGIT = 3.3219280948873623;
    static const int8_t SIZES[SHAPE_KINDS] = {
        [SHAPE_BOOLEAN] = 1, [SHAPE_INT] = 4,  [SHAPE_LONG] = 8,    [SHAPE_FLOAT] = 4,
        [SHAPE_DOUBLE] = 8,  [SHAPE_DATE] = 4, [SHAPE_INSTANT] = 8, [SHAPE_LOCAL_TIMESTAMP] = 8};

    if (column->kind != SHAPE_DECIMAL)
        return SIZES[column->kind];
    if (cell_is_integer(column))
        return SIZES[column->precision <= INT_DIGITS ? SHAPE_INT : SHAPE_LONG];
    return ((int32_t)(column->precision * BITS_PER_DIGIT) + 1) / 8 + 1;
}

static int128 power_of_ten(int32_t exponent)
{
    int128 power = 1;
    while (exponent-- > 0)
        power *= 10;
    return power;
}

/* `scale` is at most the column's. */
static const char *put_unscaled(const struct column *column, int128 unscaled, int32_t scale, struct buf *out)
{
    int128 limit = power_of_ten(column->precision - (column->scale - scale));
    if (unscaled >= limit || unscaled <= -limit || scale > column->scale)
        return TOO_MANY_DIGITS;

    unscaled *= power_of_ten(column->scale - scale);
    if (cell_is_integer(column))
        return put_bits(out, (int64_t)unscaled, (size_t)cell_size(column));

    for (int32_t i = cell_size(column); i-- > 0;)
        buf_put_u8(out, (uint8_t)(unscaled >> (8 * i)));
    return NULL;
}

/* `bytes` is a big-endian two's complement. */
static const char *put_complement(const struct column *column, struct str bytes, int32_t scale,
                                  struct buf *out)
{
    const int128 limit = (int128)1 << (8 * (sizeof limit - 1) - 1);
    int128 unscaled = bytes.size > 0 && bytes.data[0] & 0x80 ? -1 : 0;

    for (int32_t i = 0; i < bytes.size; i++) {
        if (unscaled >= limit || unscaled < -limit)
            return TOO_MANY_DIGITS;
        unscaled = unscaled * 256 + (uint8_t)bytes.data[i];
    }
    return put_unscaled(column, unscaled, scale, out);
}

static const char *put_decimal(const struct column *column, const struct schema_value *value, struct buf *out)
{
    struct avro_unscaled read;
    switch (value->kind) {
    case VALUE_INTEGER: return put_unscaled(column, value->integer, 0, out);
    case VALUE_UNSIGNED: return put_unscaled(column, (uint64_t)value->integer, 0, out);
    case VALUE_DECIMAL: return put_complement(column, value->text, value->type->scale, out);
    case VALUE_NUMBER:
        if (!avro_decimal_read(&(struct avro_type){.precision = column->precision, .scale = column->scale},
                               value->text, &read))
            return TOO_MANY_DIGITS;
        return put_complement(column, (struct str){(const char *)read.bytes, read.size}, column->scale, out);
    default: return WRONG_TYPE;
    }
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
    case SHAPE_INT:
    case SHAPE_LONG: return put_integer(column, value, out);
    case SHAPE_FLOAT:
    case SHAPE_DOUBLE: return put_real(column, value, out);
    case SHAPE_DECIMAL: return put_decimal(column, value, out);
    case SHAPE_DATE: return put_date(value, out);
    case SHAPE_INSTANT:
    case SHAPE_LOCAL_TIMESTAMP: return put_timestamp(value, out);
    case SHAPE_STRING: return put_string(value, out);
    case SHAPE_BYTES: return value->kind == VALUE_BYTES ? put_text(value->text, out) : put_string(value, out);
    default: return WRONG_TYPE;
    }
}

/* ---- other forms ---- */

static const char *put_bytes_form(const struct column *column, const struct shape *shape, struct str bytes,
                                  struct buf *out)
{
    const struct avro_type type = {.precision = AVRO_DECIMAL_DIGITS_MAX, .scale = shape->form_digits};
    enum value_kind kind = shape->form == FORM_UNSCALED ? VALUE_DECIMAL : VALUE_BYTES;
    return cell_put(column, &(struct schema_value){.kind = kind, .text = bytes, .type = &type}, out);
}

const char *cell_put_form(const struct column *column, const struct shape *shape,
                          const struct schema_value *value, struct buf *out)
{
    if (shape->form == FORM_TICKS) {
        const struct avro_type type = {.scale = shape->form_digits};
        struct schema_value time = {.kind = VALUE_TIME, .type = &type};
        const char *reason = read_long(value, &time.integer);
        return reason ? reason : cell_put(column, &time, out);
    }

    bool has_bytes = shape->form == FORM_BASE64 || shape->form == FORM_UNSCALED;
    if (has_bytes && value->kind == VALUE_BYTES)
        return put_bytes_form(column, shape, value->text, out);
    if (shape->form >= FORM_UNSCALED && value->kind == VALUE_NUMBER && column->kind != SHAPE_DECIMAL)
        return put_text(value->text, out);
    if (!has_bytes || value->kind != VALUE_STRING)
        return cell_put(column, value, out);

    struct buf bytes = {0};
    const char *reason = "the string is not base64";
    buf_reserve(&bytes, (size_t)value->text.size + 1);
    if (base64_read(value->text, bytes.data, bytes.cap, &bytes.size))
        reason = put_bytes_form(column, shape, buf_text(&bytes), out);

    buf_free(&bytes);
    return reason;
}

/* ---- other columns ---- */

static int64_t integer_in(struct str cell)
{
    int32_t narrow;
    int64_t wide;
    if (cell.size == sizeof narrow)
        return *(int32_t *)memcpy(&narrow, cell.data, sizeof narrow);
    return *(int64_t *)memcpy(&wide, cell.data, sizeof wide);
}

const char *cell_convert(const struct column *column, const struct column *from, struct str cell,
                         struct buf *out)
{
    float single;
    switch (from->kind) {
    case SHAPE_INT:
    case SHAPE_LONG:
        return cell_put(column, &(struct schema_value){.kind = VALUE_INTEGER, .integer = integer_in(cell)},
                        out);
    case SHAPE_FLOAT:
        memcpy(&single, cell.data, sizeof single);
        return cell_put(column, &(struct schema_value){.kind = VALUE_FLOAT, .real = single}, out);
    case SHAPE_STRING:
        return cell_put(column, &(struct schema_value){.kind = VALUE_STRING, .text = cell_text(cell)}, out);
    case SHAPE_DECIMAL:
        if (column->kind != SHAPE_DECIMAL)
            return WRONG_TYPE;
        return cell_is_integer(from) ? put_unscaled(column, integer_in(cell), from->scale, out)
                                     : put_complement(column, cell, from->scale, out);
    default: return WRONG_TYPE;
    }
}
