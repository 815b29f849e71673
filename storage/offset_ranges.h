/* offset_ranges.h - a set of offsets, as ascending ranges that do not touch. PURE. */
#ifndef STORAGE_OFFSET_RANGES_H
#define STORAGE_OFFSET_RANGES_H

#include "common/check.h"
#include "common/vec.h"

#include <stdbool.h>
#include <stdint.h>

struct offset_range {
    int64_t from, to; /* The second is not part of it. */
};
typedef VEC(struct offset_range) offset_ranges;

/* Adds a range, which may be empty, after all others. */
static inline void offset_ranges_add(offset_ranges *ranges, int64_t from, int64_t to)
{
    if (from >= to)
        return;

    verify(ranges->count == 0 || vec_last(ranges).to <= from);
    if (ranges->count && vec_last(ranges).to == from)
        vec_last(ranges).to = to;
    else
        vec_push(ranges, ((struct offset_range){from, to}));
}

/* The first range that ends after `offset`; NULL: none does. */
static inline const struct offset_range *offset_ranges_next(const offset_ranges *ranges, int64_t offset)
{
    size_t low = 0, high = ranges->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (ranges->items[middle].to > offset)
            high = middle;
        else
            low = middle + 1;
    }
    return low < ranges->count ? &ranges->items[low] : NULL;
}

static inline bool offset_ranges_have(const offset_ranges *ranges, int64_t offset)
{
    const struct offset_range *next = offset_ranges_next(ranges, offset);
    return next && next->from <= offset;
}

#endif
