/* json_number.c - see json_number.h. */
#include "broker/base/schema/json_number.h"

#include "common/minmax.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum precision { PRECISION_FLOAT, PRECISION_DOUBLE };

/* The magnitude of a value is d.ddd times ten to the `exponent`. */
struct digits {
    char text[24];
    int count, exponent;
};

static double read_back(const char *text, enum precision precision)
{
    return precision == PRECISION_FLOAT ? (double)strtof(text, NULL) : strtod(text, NULL);
}

/* false: no number of `count` digits reads back as `magnitude`. */
static bool try_digits(double magnitude, enum precision precision, int count, struct digits *digits)
{
    char text[40];
    snprintf(text, sizeof text, "%.*e", count - 1, magnitude);

    uint64_t whole = 0;
    const char *at = text;
    for (; *at != 'e'; at++) {
        if (*at >= '0' && *at <= '9')
            whole = whole * 10 + (uint64_t)(*at - '0');
    }
    int last_exponent = (int)strtol(at + 1, NULL, 10) - (count - 1);

    /* Above a power of two the values lie further apart, so the next number may fit if the nearest fails. */
    double nearest = read_back(text, precision);
    if (nearest < magnitude) {
        snprintf(text, sizeof text, "%" PRIu64 "e%d", ++whole, last_exponent);
        nearest = read_back(text, precision);
    }

    digits->count = snprintf(digits->text, sizeof digits->text, "%" PRIu64, whole);
    digits->exponent = whole ? last_exponent + digits->count - 1 : 0;
    while (digits->count > 1 && digits->text[digits->count - 1] == '0')
        digits->count--;
    return nearest == magnitude;
}

/* It starts the search with `count_min` digits if `value` is subnormal. */
static struct digits shortest_digits(double value, enum precision precision, int count_min)
{
    double magnitude = signbit(value) ? -value : value;
    bool is_float = precision == PRECISION_FLOAT;

    /* A normal value that needs fewer digits than its type always keeps is printed with zeros at its end. */
    int count = is_float ? FLT_DIG : DBL_DIG;
    if (magnitude < (is_float ? (double)FLT_MIN : DBL_MIN))
        count = count_min;

    struct digits digits, shorter;
    if (try_digits(magnitude, precision, count, &digits))
        return digits;

    /* `count` digits are too few and `enough` suffice, so the search halves the distance between them. */
    int most = is_float ? FLT_DECIMAL_DIG : DBL_DECIMAL_DIG, enough = most;
    while (enough - count > 1) {
        int middle = (count + enough) / 2;
        if (try_digits(magnitude, precision, middle, &shorter)) {
            digits = shorter;
            enough = middle;
        } else {
            count = middle;
        }
    }

    if (enough == most)
        verify(try_digits(magnitude, precision, most, &digits));
    return digits;
}

static void put_plain(struct buf *out, const struct digits *digits)
{
    int first = min_of(digits->exponent, 0);
    int end = max_of(digits->count, digits->exponent + 2);
    for (int i = first; i < end; i++) {
        buf_put_u8(out, i >= 0 && i < digits->count ? (uint8_t)digits->text[i] : '0');
        if (i == digits->exponent)
            buf_put_u8(out, '.');
    }
}

static void put_number(struct buf *out, double value, enum precision precision)
{
    if (isnan(value)) {
        buf_printf(out, "\"NaN\"");
        return;
    }
    if (isinf(value)) {
        buf_printf(out, "\"%sInfinity\"", value < 0 ? "-" : "");
        return;
    }

    struct digits digits = shortest_digits(value, precision, 1);
    if (signbit(value))
        buf_put_u8(out, '-');

    /* JavaScript changes to an exponent at the same sizes. */
    if (digits.exponent >= -6 && digits.exponent < 21)
        put_plain(out, &digits);
    else
        buf_printf(out, "%c%s%.*se%+d", digits.text[0], digits.count > 1 ? "." : "", digits.count - 1,
                   digits.text + 1, digits.exponent);
}

void json_number_put_double(struct buf *out, double value)
{
    put_number(out, value, PRECISION_DOUBLE);
}

void json_number_put_float(struct buf *out, float value)
{
    put_number(out, value, PRECISION_FLOAT);
}

void json_number_put_java(struct buf *out, double value)
{
    verify(isfinite(value));
    struct digits digits = shortest_digits(value, PRECISION_DOUBLE, 2);
    if (signbit(value))
        buf_put_u8(out, '-');

    int exponent = digits.exponent;
    bool is_plain = exponent >= -3 && exponent < 7;
    if (!is_plain)
        digits.exponent = 0;

    put_plain(out, &digits);
    if (!is_plain)
        buf_printf(out, "E%d", exponent);
}

static bool read_number(const struct doc *value, enum precision precision, double *number)
{
    if (doc_is(value, DOC_NUMBER)) {
        *number = read_back(value->text.data, precision);
        return isfinite(*number);
    }

    struct str text = doc_string(value);
    if (str_is(text, "NaN"))
        *number = NAN;
    else if (str_is(text, "Infinity"))
        *number = INFINITY;
    else if (str_is(text, "-Infinity"))
        *number = -INFINITY;
    else
        return false;
    return true;
}

bool json_number_read_double(const struct doc *value, double *number)
{
    return read_number(value, PRECISION_DOUBLE, number);
}

bool json_number_read_float(const struct doc *value, float *number)
{
    double wide = 0;
    bool is_read = read_number(value, PRECISION_FLOAT, &wide);
    *number = (float)wide;
    return is_read;
}
