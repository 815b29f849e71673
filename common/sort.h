/*
 * sort.h - qsort() and bsearch() for arrays that may be empty or null.
 *
 * WHY. An empty VEC or wire array has no memory, and a null wire array has the count -1. The C library
 * takes neither, even where there is nothing to sort.
 */
#ifndef COMMON_SORT_H
#define COMMON_SORT_H

#include "common/str.h"

#include <stdint.h>
#include <stdlib.h>

typedef int (*sort_compare)(const void *, const void *);

static inline int compare_ints(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

static inline int sort_by_int32(const void *a, const void *b)
{
    return compare_ints(*(const int32_t *)a, *(const int32_t *)b);
}

static inline int sort_by_int64(const void *a, const void *b)
{
    return compare_ints(*(const int64_t *)a, *(const int64_t *)b);
}

static inline int sort_by_str(const void *a, const void *b)
{
    return str_cmp(*(const struct str *)a, *(const struct str *)b);
}

/* For items that are pointers to texts of C. */
static inline int sort_by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static inline void sort_items(void *items, int64_t count, size_t size, sort_compare compare)
{
    if (count > 1)
        qsort(items, (size_t)count, size, compare);
}

/* The item that equals `key`, or NULL. */
static inline void *sort_find(const void *key, const void *items, size_t count, size_t size,
                              sort_compare compare)
{
    return count ? bsearch(key, items, count, size, compare) : NULL;
}

/* For ids in any order. */
static inline bool ids_include(const int32_t *ids, int32_t count, int32_t id)
{
    for (int32_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

/* For a VEC, a wire array, or any other struct with `items` and `count`. */
#define sort_array(array, compare) \
    sort_items((array)->items, (int64_t)(array)->count, sizeof *(array)->items, compare)

#endif
