/* json_schema_value.c - see json_schema_value.h. */
#include "broker/base/schema/json_schema_value.h"

#include "common/minmax.h"
#include "common/printable.h"
#include "common/sort.h"
#include "common/utf8.h"

enum { EXCERPT_MAX = 120, POINTER_MAX = 600 };

/* A larger exponent counts as this one. No reader of JSON has numbers that come near it. */
#define EXPONENT_MAX INT64_C(1000000000000000)

/* Its value is its digits, read as an integer, times 10 to the power of `exponent`. */
struct decimal {
    bool is_negative;
    const char *first;  /* The first digit that is not 0. */
    const char *point;  /* The decimal point, if it comes after `first`. */
    int64_t count;      /* Digits from `first` to the last one that is not 0. The number 0 has none. */
    int64_t zero_count; /* Zeros that are written after them. */
    int64_t exponent;
};

static int64_t read_exponent(const char *at, const char *end)
{
    bool is_negative = at < end && *at == '-';
    int64_t exponent = 0;
    for (; at < end; at++)
        if (*at >= '0' && *at <= '9' && exponent < EXPONENT_MAX)
            exponent = exponent * 10 + (*at - '0');

    if (exponent > EXPONENT_MAX)
        exponent = EXPONENT_MAX;
    return is_negative ? -exponent : exponent;
}

static struct decimal read_decimal(struct str text)
{
    const char *at = text.data, *end = at + text.size;
    struct decimal number = {.is_negative = *at == '-'};
    bool is_fraction = false;

    for (at += number.is_negative; at < end && *at != 'e' && *at != 'E'; at++) {
        if (*at == '.') {
            is_fraction = true;
            number.point = number.first ? at : NULL;
            continue;
        }

        number.exponent -= is_fraction;
        if (*at == '0') {
            number.zero_count += number.first != NULL;
            continue;
        }

        if (!number.first)
            number.first = at;
        number.count += number.zero_count + 1;
        number.zero_count = 0;
    }

    number.exponent += number.zero_count + (at < end ? read_exponent(at + 1, end) : 0);
    number.is_negative &= number.count > 0;
    return number;
}

/* Zeros follow the last digit. */
static int digit_at(const struct decimal *number, int64_t index)
{
    if (index >= number->count)
        return 0;

    const char *at = number->first + index;
    return at[number->point && at >= number->point] - '0';
}

static int compare_magnitudes(const struct decimal *a, const struct decimal *b)
{
    if (!a->count || !b->count)
        return compare_ints(a->count, b->count);

    int order = compare_ints(a->count + a->exponent, b->count + b->exponent);
    for (int64_t i = 0; !order && (i < a->count || i < b->count); i++)
        order = compare_ints(digit_at(a, i), digit_at(b, i));
    return order;
}

int json_decimal_compare(struct str a, struct str b, struct json_budget *budget)
{
    if (!json_spend(budget, 1 + ((int64_t)a.size + b.size) / 16))
        return 0;

    struct decimal left = read_decimal(a), right = read_decimal(b);
    if (left.is_negative != right.is_negative)
        return left.is_negative ? -1 : 1;
    return left.is_negative ? compare_magnitudes(&right, &left) : compare_magnitudes(&left, &right);
}

bool json_decimal_is_integer(struct str number)
{
    struct decimal decimal = read_decimal(number);
    return !decimal.count || decimal.exponent >= 0;
}

bool json_decimal_is_zero(struct str number)
{
    return !read_decimal(number).count;
}

static void subtract(int8_t *from, const int8_t *digits, size_t count)
{
    int borrow = 0;
    for (size_t i = count; i-- > 0;) {
        int digit = from[i] - digits[i] - borrow;
        borrow = digit < 0;
        from[i] = (int8_t)(digit + 10 * borrow);
    }
}

/* Long division of the first `count` digits of `number` by the digits of `divisor`. */
static bool divides(const struct decimal *divisor, const struct decimal *number, int64_t count)
{
    size_t width = (size_t)divisor->count + 1;
    int8_t *rest = mem_zalloc(2 * width), *digits = rest + width;
    for (size_t i = 1; i < width; i++)
        digits[i] = (int8_t)digit_at(divisor, (int64_t)i - 1);

    for (int64_t i = 0; i < count; i++) {
        memmove(rest, rest + 1, width - 1);
        rest[width - 1] = (int8_t)digit_at(number, i);
        while (memcmp(rest, digits, width) >= 0)
            subtract(rest, digits, width);
    }

    bool has_rest = false;
    for (size_t i = 0; i < width; i++)
        has_rest |= rest[i] != 0;
    mem_free(rest);
    return !has_rest;
}

bool json_decimal_is_multiple(struct str number, struct str divisor, struct json_budget *budget)
{
    if (!json_spend(budget, 1 + ((int64_t)number.size + divisor.size) / 16))
        return false;

    struct decimal a = read_decimal(number), b = read_decimal(divisor);
    if (!a.count)
        return true;
    if (!b.count || a.exponent < b.exponent)
        return false;

    /* A divisor has fewer than four factors of 2 or 5 for each digit, so more zeros change nothing. */
    int64_t zeros = a.exponent - b.exponent;
    int64_t count = a.count + min_of(zeros, 4 * b.count);
    return json_spend(budget, count * (1 + b.count / 4)) && divides(&b, &a, count);
}

static void put_digits(const struct decimal *number, int64_t from, int64_t to, struct buf *out)
{
    for (int64_t i = from; i < to; i++)
        buf_put_u8(out, (uint8_t)('0' + (i < 0 ? 0 : digit_at(number, i))));
}

void json_decimal_print_stored(struct str number, struct buf *out)
{
    struct decimal decimal = read_decimal(number);
    int64_t count = decimal.count ? decimal.count + decimal.zero_count : 1;
    int64_t before_point = count + decimal.exponent - decimal.zero_count;
    if (before_point > INT32_MAX || before_point < INT32_MIN) {
        buf_put(out, number.data, (size_t)number.size);
        return;
    }

    bool is_plain = before_point <= count && before_point > -6;
    int64_t point = is_plain ? before_point : 1;
    if (decimal.is_negative)
        buf_put_u8(out, '-');
    put_digits(&decimal, point > 0 ? 0 : point - 1, point, out);

    if (point < count) {
        buf_put_u8(out, '.');
        put_digits(&decimal, point, count, out);
    }
    if (!is_plain)
        buf_printf(out, "E%+lld", (long long)before_point - 1);
}

static void print_canonical(struct str number, struct buf *out)
{
    struct decimal decimal = read_decimal(number);
    if (decimal.is_negative)
        buf_put_u8(out, '-');

    put_digits(&decimal, 0, decimal.count, out);
    buf_put_u8(out, 'E');
    buf_put_decimal(out, decimal.count ? decimal.exponent : 0);
}

void json_value_put_key(const struct doc *value, struct buf *out, struct json_budget *budget)
{
    size_t before = out->size;
    if (budget->left >= 0)
        doc_print_with(value, DOC_SORTED, print_canonical, out);
    json_spend(budget, 1 + (int64_t)(out->size - before) / 32);
}

bool json_value_equal(const struct doc *a, const struct doc *b, struct json_budget *budget)
{
    if (!json_spend(budget, 1) || a->kind != b->kind || a->count != b->count)
        return false;
    if (a->kind == DOC_NUMBER)
        return json_decimal_compare(a->text, b->text, budget) == 0;
    if (a->kind == DOC_STRING)
        return json_spend(budget, a->text.size / 256) && str_eq(a->text, b->text);

    for (uint32_t i = 0; i < a->count; i++) {
        const struct doc *left = a->kind == DOC_OBJECT ? a->sorted[i] : &a->items[i];
        const struct doc *right = a->kind == DOC_OBJECT ? b->sorted[i] : &b->items[i];
        json_spend(budget, left->name.size / 256);
        if (!str_eq(left->name, right->name) || !json_value_equal(left, right, budget))
            return false;
    }
    return true;
}

void json_put_excerpt(struct str text, struct buf *out)
{
    printable_put(out, utf8_front(text, EXCERPT_MAX));
    if (text.size > EXCERPT_MAX)
        buf_printf(out, "...");
}

/* The number of steps from `from` to `value`, or -1. The index of each step is put into `way`. */
static int find_way(const struct doc *from, const struct doc *value, uint32_t *way)
{
    if (from == value)
        return 0;

    for (uint32_t i = 0; i < from->count; i++) {
        int below = find_way(&from->items[i], value, way + 1);
        if (below >= 0) {
            *way = i;
            return below + 1;
        }
    }
    return -1;
}

void json_value_put_pointer(const struct doc *root, const struct doc *value, struct buf *out)
{
    uint32_t way[DOC_DEPTH_MAX + 1];
    int count = find_way(root, value, way);
    size_t before = out->size;

    buf_put_u8(out, '#');
    for (int i = 0; i < count; i++) {
        buf_put_u8(out, '/');
        if (out->size - before > POINTER_MAX) {
            buf_printf(out, "...");
            return;
        }

        if (root->kind == DOC_OBJECT)
            json_put_excerpt(root->items[way[i]].name, out);
        else
            buf_put_decimal(out, way[i]);
        root = &root->items[way[i]];
    }
}
