/*
 * record_skim.h - the fast path of records_check(), for a well-formed record that is contiguous in memory.
 *
 * It rejects nothing. A record that is malformed, continues in the next window of decompressed bytes, or has
 * a varint of more than three bytes is left to the general reader in record_check.c, which names the error.
 *
 * PURE. Never reads at or after `end`.
 */
#ifndef PROTOCOL_RECORD_SKIM_H
#define PROTOCOL_RECORD_SKIM_H

#include "common/minmax.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct record_fields {
    int64_t timestamp_delta, offset_delta;
    int64_t key_size; /* Negative: the key is null. */
    /* Only record_skim() sets these. */
    int64_t value_size;
    const uint8_t *key_end, *value_end, *headers;
};

static inline bool skim_varint(const uint8_t **at, const uint8_t *end, int64_t *out)
{
    const uint8_t *bytes = *at;
    uint32_t value;
    if (bytes < end && bytes[0] < 0x80) {
        value = bytes[0];
        *at += 1;
    } else if (end - bytes > 1 && bytes[1] < 0x80) {
        value = (bytes[0] & 0x7fU) | (uint32_t)bytes[1] << 7;
        *at += 2;
    } else if (end - bytes > 2 && bytes[2] < 0x80) {
        value = (bytes[0] & 0x7fU) | (bytes[1] & 0x7fU) << 7 | (uint32_t)bytes[2] << 14;
        *at += 3;
    } else {
        return false;
    }
    *out = (int64_t)(value >> 1) ^ -(int64_t)(value & 1);
    return true;
}

/* Skips a length and that many bytes. A negative length stands for null. */
static inline bool skim_bytes(const uint8_t **at, const uint8_t *end, int64_t *size)
{
    if (!skim_varint(at, end, size) || *size > end - *at)
        return false;
    *at += max_of(*size, 0);
    return true;
}

/* Returns the end of the record at `at`, or NULL if the general reader has to look at it. */
__attribute__((always_inline)) static inline const uint8_t *record_skim(const uint8_t *at, const uint8_t *end,
                                                                        struct record_fields *fields)
{
    enum { PREFETCH_RECORDS = 8 };
    int64_t size, header_count;
    const uint8_t *begin = at;
    if (!skim_varint(&at, end, &size) || size < 1 || size > end - at)
        return NULL;
    /* Each record's position depends on the one before it, so cache misses do not overlap without a guess. */
    ptrdiff_t ahead = (at + size - begin) * PREFETCH_RECORDS;
    if (ahead < end - at)
        __builtin_prefetch(at + ahead);
    end = at + size;
    at++; /* The attributes. */
    if (!skim_varint(&at, end, &fields->timestamp_delta) || !skim_varint(&at, end, &fields->offset_delta) ||
        !skim_bytes(&at, end, &fields->key_size))
        return NULL;
    fields->key_end = at;
    if (!skim_bytes(&at, end, &fields->value_size))
        return NULL;
    fields->value_end = at;
    if (!skim_varint(&at, end, &header_count) || header_count < 0)
        return NULL;
    fields->headers = at;
    for (; header_count > 0; header_count--)
        if (!skim_bytes(&at, end, &size) || size < 0 || !skim_bytes(&at, end, &size))
            return NULL;
    return at == end ? end : NULL;
}

#endif
