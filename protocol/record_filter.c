/* record_filter.c - see record_filter.h. */
#define _GNU_SOURCE
#include "protocol/record_filter.h"

#include "common/utf8.h"

#define ESCAPE_START ((struct bytes){(const uint8_t *)"\\u", 2})
enum { ESCAPE_SIZE = 6 };

static bool has_part(const void *data, int64_t size, struct bytes part)
{
    return part.size <= 0 || (size >= part.size && memmem(data, (size_t)size, part.data, (size_t)part.size));
}

/* No JSON encoder escapes letters or digits of ASCII, or these separators, so most searches decode nothing.
 */
static bool may_be_escaped(struct bytes part)
{
    for (int32_t i = 0; i < part.size; i++) {
        int byte = part.data[i], lower = byte | 0x20;
        bool is_alphanumeric = (lower >= 'a' && lower <= 'z') || (byte >= '0' && byte <= '9');
        if (!is_alphanumeric && !strchr(" -_.,:", byte))
            return true;
    }
    return false;
}

/* Returns the UTF-16 unit of the escape that begins there, or -1. */
static int32_t escaped_unit(struct bytes text, int32_t at)
{
    if (text.size - at < ESCAPE_SIZE || text.data[at] != '\\' || text.data[at + 1] != 'u')
        return -1;

    int32_t unit = 0;
    for (int32_t i = at + 2; i < at + ESCAPE_SIZE; i++) {
        int digit = hex_digit_value((char)text.data[i]);
        if (digit < 0)
            return -1;
        unit = 16 * unit + digit;
    }
    return unit;
}

static void put_unescaped(struct buf *out, struct bytes text)
{
    for (int32_t at = 0; at < text.size;) {
        int32_t unit = escaped_unit(text, at);
        if (unit < 0) {
            /* An escaped backslash begins no escape. */
            int32_t size = text.data[at] == '\\' && at + 1 < text.size ? 2 : 1;
            buf_put(out, text.data + at, (size_t)size);
            at += size;
            continue;
        }

        at += ESCAPE_SIZE;
        int32_t low = unit >= 0xd800 && unit < 0xdc00 ? escaped_unit(text, at) : -1;
        if (low >= 0xdc00 && low < 0xe000) {
            unit = 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00);
            at += ESCAPE_SIZE;
        }
        utf8_put(out, (uint32_t)unit);
    }
}

static bool has_text_in(const void *data, int32_t size, struct bytes part)
{
    if (has_part(data, size, part))
        return true;
    if (!may_be_escaped(part) || !has_part(data, size, ESCAPE_START))
        return false;

    struct buf text = {0};
    put_unescaped(&text, (struct bytes){data, size});
    bool has_text = has_part(text.data, (int64_t)text.size, part);
    buf_free(&text);
    return has_text;
}

static bool is_equal(const void *data, int32_t size, struct bytes wanted)
{
    return wanted.size < 0 ||
           (size == wanted.size && (size == 0 || memcmp(data, wanted.data, (size_t)size) == 0));
}

bool record_filter_passes(const struct record_filter *filter, const struct record *record)
{
    if (!is_equal(record->key.data, record->key.size, filter->key))
        return false;
    struct record rest = *record; /* Reading headers uses them up. */
    struct record_header header;
    bool has_header = filter->header_name.size < 0;
    bool has_text = has_text_in(record->key.data, record->key.size, filter->contains) ||
                    has_text_in(record->value.data, record->value.size, filter->contains);
    while (!(has_header && has_text) && record_next_header(&rest, &header)) {
        has_header = has_header || (is_equal(header.key.data, header.key.size, filter->header_name) &&
                                    is_equal(header.value.data, header.value.size, filter->header_value));
        has_text = has_text || has_text_in(header.key.data, header.key.size, filter->contains) ||
                   has_text_in(header.value.data, header.value.size, filter->contains);
    }
    return has_header && has_text;
}

typedef uint8_t block __attribute__((vector_size(16)));
enum { BLOCK = sizeof(block), STRIDE = 4 * BLOCK };

static inline block load(const uint8_t *at)
{
    block bytes;
    __builtin_memcpy(&bytes, at, BLOCK);
    return bytes;
}

/*
 * has_part(), several times as fast for a short part. It compares the part's first, middle and last byte at
 * 64 positions at a time, and calls memmem() only where all three fit. Where they often do, that gets the
 * rest.
 */
static bool has_rare_part(const uint8_t *data, size_t size, struct bytes part)
{
    if (part.size < 2 || part.size > BLOCK)
        return has_part(data, (int64_t)size, part);
    const size_t last = (size_t)part.size - 1, middle = last / 2;
    const block zero = {0}, firsts = zero + part.data[0], middles = zero + part.data[middle],
                lasts = zero + part.data[last];
    size_t at = 0;
    for (size_t misses = 0; at + STRIDE + last <= size && misses <= 8 + at / STRIDE / 4; at += STRIDE) {
        union {
            block bytes;
            uint64_t words[2];
        } fits = {zero};
#pragma GCC unroll 4
        for (size_t i = 0; i < STRIDE; i += BLOCK)
            fits.bytes |=
                (block)((load(data + at + i) == firsts) & (load(data + at + i + middle) == middles) &
                        (load(data + at + i + last) == lasts));
        if (!(fits.words[0] | fits.words[1]))
            continue;
        if (has_part(data + at, (int64_t)(STRIDE + last), part))
            return true;
        misses++;
    }
    return size > at && has_part(data + at, (int64_t)(size - at), part);
}

static struct bytes longer(struct bytes a, struct bytes b)
{
    return a.size >= b.size ? a : b;
}

bool record_filter_may_pass(const struct record_filter *filter, const uint8_t *records, size_t size)
{
    struct bytes part = longer(filter->contains, filter->key);
    if (filter->header_name.size >= 0)
        part = longer(part, longer(filter->header_name, filter->header_value));
    return has_rare_part(records, size, part) ||
           (may_be_escaped(filter->contains) && has_rare_part(records, size, ESCAPE_START));
}
