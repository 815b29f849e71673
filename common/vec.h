/*
 * vec.h - a growing array of any type: VEC(struct thing) things = {0};
 */
#ifndef COMMON_VEC_H
#define COMMON_VEC_H

#include "common/mem.h"

#include <string.h>

#define VEC(type)     \
    struct {          \
        type *items;  \
        size_t count; \
        size_t cap;   \
    }

/* Makes room for one more item, zeroes it, and yields a pointer to it. */
#define vec_add(vec)                                                                             \
    ((vec)->items = mem_grow((vec)->items, &(vec)->cap, (vec)->count + 1, sizeof *(vec)->items), \
     memset(&(vec)->items[(vec)->count], 0, sizeof *(vec)->items), &(vec)->items[(vec)->count++])

#define vec_push(vec, item) ((void)(*vec_add(vec) = (item)))

/* Takes item `i` out and closes the gap; the order stays. */
#define vec_remove(vec, i)                                           \
    (memmove(&(vec)->items[i], &(vec)->items[(i) + 1],               \
             ((vec)->count - (size_t)(i)-1) * sizeof *(vec)->items), \
     (vec)->count--)

/* Of a queue whose items before `*first` are done with: they go once they are half of it. */
#define vec_shed(vec, first)                                                                     \
    do {                                                                                         \
        if (*(first) > 0 && *(first) >= (vec)->count / 2) {                                      \
            (vec)->count -= *(first);                                                            \
            memmove((vec)->items, (vec)->items + *(first), (vec)->count * sizeof *(vec)->items); \
            *(first) = 0;                                                                        \
        }                                                                                        \
    } while (0)

#define vec_free(vec) (mem_free((vec)->items), (vec)->items = NULL, (vec)->count = 0, (vec)->cap = 0)

/* For a VEC of pointers: it frees each item too, with mem_free(). */
#define vec_free_with_items(vec)                                 \
    do {                                                         \
        for (size_t vec_at = 0; vec_at < (vec)->count; vec_at++) \
            mem_free((vec)->items[vec_at]);                      \
        vec_free(vec);                                           \
    } while (0)

#define vec_last(vec) ((vec)->items[(vec)->count - 1])

#endif
