/* record_filter.c - see record_filter.h. */
#define _GNU_SOURCE
#include "protocol/record_filter.h"

static bool has_part(const void *data, int64_t size, struct bytes part)
{
    return part.size <= 0 || (size >= part.size && memmem(data, (size_t)size, part.data, (size_t)part.size));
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
    bool has_text = has_part(record->key.data, record->key.size, filter->contains) ||
                    has_part(record->value.data, record->value.size, filter->contains);
    while (!(has_header && has_text) && record_next_header(&rest, &header)) {
        has_header = has_header || (is_equal(header.key.data, header.key.size, filter->header_name) &&
                                    is_equal(header.value.data, header.value.size, filter->header_value));
        has_text = has_text || has_part(header.key.data, header.key.size, filter->contains) ||
                   has_part(header.value.data, header.value.size, filter->contains);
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
    return has_rare_part(records, size, part);
}
