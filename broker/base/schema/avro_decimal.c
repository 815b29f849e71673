/* avro_decimal.c - converts Avro's decimals to text and back, without rounding. See avro_logical.h. */
#include "broker/base/schema/avro_logical.h"

/* Both conversions handle nine digits at a time. */
enum { GROUP_DIGITS = 9, GROUP = 1000000000, DIGITS_MAX = AVRO_DECIMAL_DIGITS_MAX + 2 * GROUP_DIGITS };

_Static_assert((8 * AVRO_DECIMAL_SIZE_MAX - 1) * 30102 >= AVRO_DECIMAL_DIGITS_MAX * 100000,
               "the highest precision must fit");
_Static_assert(8 * AVRO_DECIMAL_SIZE_MAX * 30103 / 100000 + 1 + GROUP_DIGITS <= DIGITS_MAX,
               "the digits of the longest value must fit");

static void negate(uint8_t *bytes, int32_t size)
{
    unsigned carry = 1;
    for (int32_t i = size - 1; i >= 0; i--) {
        carry += (uint8_t)~bytes[i];
        bytes[i] = (uint8_t)carry;
        carry >>= 8;
    }
}

/* How many bytes at the front only repeat the sign. */
static int32_t count_padding(const uint8_t *bytes, int32_t size)
{
    int32_t count = 0;
    while (count + 1 < size && bytes[count] == (bytes[count + 1] & 0x80 ? 0xff : 0))
        count++;
    return count;
}

/* Returns the remainder. */
static uint64_t divide_by_group(uint8_t *bytes, int32_t size)
{
    uint64_t rest = 0;
    for (int32_t i = 0; i < size; i++) {
        rest = rest << 8 | bytes[i];
        bytes[i] = (uint8_t)(rest / GROUP);
        rest %= GROUP;
    }
    return rest;
}

bool avro_decimal_put(const struct avro_type *type, struct str bytes, struct buf *out)
{
    uint8_t magnitude[AVRO_DECIMAL_SIZE_MAX];
    int32_t padding = count_padding((const uint8_t *)bytes.data, bytes.size), size = bytes.size - padding;
    if (size > AVRO_DECIMAL_SIZE_MAX)
        return false;

    if (size > 0)
        memcpy(magnitude, bytes.data + padding, (size_t)size);
    if (size > 0 && magnitude[0] & 0x80) {
        negate(magnitude, size);
        buf_put_u8(out, '-');
    }

    /* The least significant digit comes first. */
    uint8_t digits[DIGITS_MAX] = {0};
    int32_t count = 0;
    for (int32_t first = 0; first < size;) {
        uint64_t group = divide_by_group(magnitude + first, size - first);
        for (int i = 0; i < GROUP_DIGITS; i++, group /= 10)
            digits[count++] = (uint8_t)(group % 10);
        while (first < size && !magnitude[first])
            first++;
    }

    while (count > 0 && !digits[count - 1])
        count--;
    for (int32_t i = count > type->scale ? count - 1 : type->scale; i >= 0; i--) {
        buf_put_u8(out, (uint8_t)('0' + digits[i]));
        if (i == type->scale && i > 0)
            buf_put_u8(out, '.');
    }
    return true;
}

/* A number as its digits, without zeros at either end, times ten to the `exponent`. */
struct decimal {
    uint8_t digits[AVRO_DECIMAL_DIGITS_MAX];
    int64_t count, exponent;
    bool is_negative;
};

static bool read_exponent(const char *at, const char *end, int64_t *exponent)
{
    bool is_negative = at < end && *at == '-';
    at += at < end && (*at == '-' || *at == '+');
    if (at == end || end - at > GROUP_DIGITS)
        return false;

    int64_t value = 0;
    for (; at < end && char_is_digit(*at); at++)
        value = value * 10 + (*at - '0');

    *exponent += is_negative ? -value : value;
    return at == end;
}

static bool read_digits(struct str text, struct decimal *number)
{
    const char *at = text.data, *end = at + text.size;
    number->is_negative = at < end && *at == '-';
    at += at < end && (*at == '-' || *at == '+');

    bool has_point = false, has_digit = false;
    int64_t zeros = 0; /* Since the last other digit. */
    for (; at < end && (char_is_digit(*at) || (*at == '.' && !has_point)); at++) {
        if (*at == '.') {
            has_point = true;
            continue;
        }

        has_digit = true;
        number->exponent -= has_point;
        if (*at == '0') {
            zeros += number->count > 0;
            continue;
        }

        number->count += zeros + 1;
        zeros = 0;
        if (number->count > AVRO_DECIMAL_DIGITS_MAX)
            return false;
        number->digits[number->count - 1] = (uint8_t)(*at - '0');
    }

    number->exponent += zeros;
    if (!has_digit || at == end)
        return has_digit;
    return (*at == 'e' || *at == 'E') && read_exponent(at + 1, end, &number->exponent);
}

bool avro_decimal_read(const struct avro_type *type, struct str text, struct avro_unscaled *unscaled)
{
    struct decimal number = {0};
    if (!read_digits(text, &number))
        return false;

    int64_t count = number.count ? number.count + number.exponent + type->scale : 0;
    if (count < number.count || count > type->precision)
        return false;

    /* A byte holds more than two digits. */
    int32_t size = count / 2 + 2 < AVRO_DECIMAL_SIZE_MAX ? (int32_t)count / 2 + 2 : AVRO_DECIMAL_SIZE_MAX;
    uint8_t *bytes = memset(unscaled->bytes, 0, (size_t)size);
    for (int64_t next = 0; next < count;) {
        uint64_t factor = 1, carry = 0;
        for (; next < count && factor < GROUP; factor *= 10)
            carry = carry * 10 + number.digits[next++];

        for (int32_t i = size - 1; i >= 0; i--, carry >>= 8) {
            carry += bytes[i] * factor;
            bytes[i] = (uint8_t)carry;
        }
    }

    if (number.is_negative)
        negate(bytes, size);
    int32_t padding = count_padding(bytes, size);
    unscaled->size = size - padding;
    memmove(bytes, bytes + padding, (size_t)unscaled->size);
    return true;
}
