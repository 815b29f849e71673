/*
 * map.c - see map.h.
 *
 * `slots` is an open-addressed table of entry numbers, each with its hash, so that a probe touches no entry
 * but the right one; the entries stand in a plain array. A removed entry leaves a hole, and both tables are
 * built anew when holes or load make it worth while.
 */
#include "common/map.h"

#include "common/check.h"
#include "common/mem.h"

struct map_entry {
    void *value;
    char *key; /* NULL for short keys, which stand in `inside`. */
    uint32_t hash, key_size;
    bool live;       /* false: a hole. */
    char inside[23]; /* A topic id and a partition's index fit. */
};

struct map_slot {
    uint32_t hash, number; /* Of the entry, plus one; 0: free. */
};

static const char *key_of(const struct map_entry *entry)
{
    return entry->key_size <= sizeof entry->inside ? entry->inside : entry->key;
}

static uint64_t mix(uint64_t a, uint64_t b)
{
    __uint128_t product = (__uint128_t)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

/* Up to eight bytes as a number. Which of them come twice depends on the size alone. */
static uint64_t few_bytes(const char *at, size_t size)
{
    uint32_t first = 0, last = 0;
    if (size >= 4) {
        memcpy(&first, at, 4);
        memcpy(&last, at + size - 4, 4);
    } else if (size) {
        first = (uint32_t)(uint8_t)at[0] << 16 | (uint32_t)(uint8_t)at[size / 2] << 8 | (uint8_t)at[size - 1];
    }
    return (uint64_t)first << 32 | last;
}

static uint32_t hash_of(const void *key, size_t size)
{
    static const char place;
    const uint64_t seed = (uint64_t)(uintptr_t)&place;
    const uint64_t k0 = 0xa0761d6478bd642fULL, k1 = 0xe7037ed1a0b428dbULL;
    const char *at = key;
    uint64_t hash = seed ^ mix(seed ^ k0, size ^ k1);
    for (; size > 8; at += 8, size -= 8) {
        uint64_t word;
        memcpy(&word, at, 8);
        hash = mix(hash ^ word ^ k0, k1);
    }
    return (uint32_t)mix(hash ^ few_bytes(at, size) ^ k1, k0);
}

void map_free(struct map *map)
{
    for (size_t i = 0; i < map->used; i++)
        mem_free(map->entries[i].key);
    mem_free(map->entries);
    mem_free(map->slots);
    *map = (struct map){0};
}

void map_free_with_values(struct map *map)
{
    void *value;
    for (size_t at = 0; map_next(map, &at, &value);)
        mem_free(value);
    map_free(map);
}

static struct map_slot *find_slot(const struct map *map, uint32_t hash, const void *key, size_t size)
{
    size_t mask = map->slot_count - 1;
    for (size_t i = hash & mask;; i = (i + 1) & mask) {
        struct map_slot *slot = &map->slots[i];
        if (slot->number == 0)
            return slot;
        if (slot->hash != hash)
            continue;
        const struct map_entry *entry = &map->entries[slot->number - 1];
        if (entry->live && entry->key_size == size && (size == 0 || memcmp(key_of(entry), key, size) == 0))
            return slot;
    }
}

static void rebuild(struct map *map)
{
    size_t live = 0;
    for (size_t i = 0; i < map->used; i++)
        if (map->entries[i].live)
            map->entries[live++] = map->entries[i];
    map->used = live;

    size_t slot_count = 16;
    while (slot_count < (live + 1) * 2)
        slot_count *= 2;
    mem_free(map->slots);
    map->slots = mem_zalloc(slot_count * sizeof *map->slots);
    map->slot_count = slot_count;
    for (size_t i = 0; i < live; i++) {
        size_t at = map->entries[i].hash & (slot_count - 1);
        while (map->slots[at].number)
            at = (at + 1) & (slot_count - 1);
        map->slots[at] = (struct map_slot){map->entries[i].hash, (uint32_t)i + 1};
    }
}

void *map_get(const struct map *map, const void *key, size_t size)
{
    if (map->count == 0)
        return NULL;
    uint32_t number = find_slot(map, hash_of(key, size), key, size)->number;
    return number ? map->entries[number - 1].value : NULL;
}

void *map_put(struct map *map, const void *key, size_t size, void *value)
{
    verify(size < UINT32_MAX && value != NULL);
    uint32_t hash = hash_of(key, size);
    struct map_slot *slot = map->slot_count ? find_slot(map, hash, key, size) : NULL;
    if (slot && slot->number) { /* Nothing moves: callers may be stepping through the map. */
        struct map_entry *entry = &map->entries[slot->number - 1];
        void *old = entry->value;
        entry->value = value;
        return old;
    }
    if (!slot || (map->used + 1) * 4 > map->slot_count * 3) {
        rebuild(map);
        slot = find_slot(map, hash, key, size);
    }
    map->entries = mem_grow(map->entries, &map->cap, map->used + 1, sizeof *map->entries);
    struct map_entry *entry = &map->entries[map->used++];
    *entry = (struct map_entry){.hash = hash, .value = value, .key_size = (uint32_t)size, .live = true};
    if (size > sizeof entry->inside)
        entry->key = mem_copy(key, size);
    else if (size)
        memcpy(entry->inside, key, size);
    *slot = (struct map_slot){hash, (uint32_t)map->used};
    map->count++;
    return NULL;
}

void *map_remove(struct map *map, const void *key, size_t size)
{
    if (map->count == 0)
        return NULL;
    uint32_t number = find_slot(map, hash_of(key, size), key, size)->number;
    if (number == 0)
        return NULL;
    struct map_entry *entry = &map->entries[number - 1];
    mem_free(entry->key);
    entry->key = NULL;
    entry->live = false; /* The slot goes on pointing here, so that longer probes pass by. */
    map->count--;
    return entry->value;
}

bool map_next_key(const struct map *map, size_t *at, struct str *key, void *value_out)
{
    while (*at < map->used) {
        const struct map_entry *entry = &map->entries[(*at)++];
        if (!entry->live)
            continue;
        if (key)
            *key = (struct str){key_of(entry), (int32_t)entry->key_size};
        memcpy(value_out, &entry->value, sizeof entry->value);
        return true;
    }
    return false;
}

bool map_next(const struct map *map, size_t *at, void *value_out)
{
    return map_next_key(map, at, NULL, value_out);
}
