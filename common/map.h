/*
 * map.h - a dictionary from byte strings to pointers.
 *
 * WHY ITS ORDER MATTERS. The simulator needs every run of a seed to be the same, so iteration goes
 * by insertion and never by hash.
 *
 * WHO CHOOSES THE KEYS. Clients do, mostly. Where a hash is known, they could choose such that all meet in
 * one place, and each would be held against all others. So it depends on where the program lies in memory,
 * which is elsewhere each time (PIE).
 *
 * Keys are copied; values are borrowed.
 */
#ifndef COMMON_MAP_H
#define COMMON_MAP_H

#include "common/str.h"

#include <stddef.h>

struct map_entry;
struct map_slot;

struct map {
    struct map_entry *entries; /* In order of insertion, with holes. */
    size_t used, cap;          /* Entries in use, holes included. */
    size_t count;              /* Live entries. */
    struct map_slot *slots;    /* From hashes to entries. */
    size_t slot_count;         /* A power of two. */
};

void map_free(struct map *map);             /* All zero is an empty one, ready for use. */
void map_free_with_values(struct map *map); /* It frees each value too, with mem_free(). */

void *map_get(const struct map *map, const void *key, size_t size);        /* NULL: not there. */
void *map_put(struct map *map, const void *key, size_t size, void *value); /* Yields what it replaced. */
void *map_remove(struct map *map, const void *key, size_t size);           /* Yields what was there. */

/*
 * Steps through all entries: size_t at = 0; while (map_next(&map, &at, &value)) ...
 * Removing any entry while stepping is fine, adding one is not.
 */
bool map_next(const struct map *map, size_t *at, void *value_out);
/* The same with the key, which stays valid until the entry goes. */
bool map_next_key(const struct map *map, size_t *at, struct str *key, void *value_out);

static inline void *map_get_str(const struct map *map, struct str key)
{
    return map_get(map, key.data, key.size > 0 ? (size_t)key.size : 0);
}

static inline void *map_put_str(struct map *map, struct str key, void *value)
{
    return map_put(map, key.data, key.size > 0 ? (size_t)key.size : 0, value);
}

static inline void *map_remove_str(struct map *map, struct str key)
{
    return map_remove(map, key.data, key.size > 0 ? (size_t)key.size : 0);
}

static inline void *map_get_int(const struct map *map, int64_t key)
{
    return map_get(map, &key, sizeof key);
}

static inline void *map_put_int(struct map *map, int64_t key, void *value)
{
    return map_put(map, &key, sizeof key, value);
}

static inline void *map_remove_int(struct map *map, int64_t key)
{
    return map_remove(map, &key, sizeof key);
}

#endif
