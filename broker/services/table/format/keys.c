/* keys.c - see keys.h. */
#define _GNU_SOURCE
#include "broker/services/table/format/keys.h"

#include "broker/base/schema/schema_id.h"
#include "common/siphash.h"

enum { PARTITION_BITS = 20, TIMESTAMP_BITS = 44, HASH_BITS = 64, BUCKET_BITS_MAX = 16 };

_Static_assert(sizeof(struct key_entry) == 4 * sizeof(uint64_t), "an entry has no padding");

static struct str without_schema(struct str key)
{
    const struct str head = STR("{\"schema\":"), payload = STR(",\"payload\":");
    struct schema_id id;
    if (schema_id_read(key, &id))
        return id.rest;

    bool has_head = key.size > head.size && memcmp(key.data, head.data, (size_t)head.size) == 0;
    const char *found =
        has_head ? memmem(key.data, (size_t)key.size, payload.data, (size_t)payload.size) : NULL;
    if (!found || key.data[key.size - 1] != '}')
        return key;

    const char *first = found + payload.size;
    return (struct str){first, (int32_t)(key.data + key.size - 1 - first)};
}

struct key_entry key_entry_of(const struct key_hasher *hasher, struct str key, int32_t partition,
                              int64_t timestamp)
{
    bool has_time = timestamp >= 0 && timestamp < INT64_C(1) << TIMESTAMP_BITS;
    struct key_entry entry = {.origin = (has_time ? (uint64_t)timestamp << PARTITION_BITS : 0) |
                                        ((uint64_t)partition & ((1U << PARTITION_BITS) - 1))};
    uint64_t secret[2];
    if (hasher->mode == TABLE_UPSERTS_DEBEZIUM)
        key = without_schema(key);

    memcpy(secret, hasher->secret.bytes, sizeof secret);
    siphash128(secret, key.data, (size_t)key.size, entry.hash);
    return entry;
}

int64_t key_timestamp(const struct key_entry *entry)
{
    return (int64_t)(entry->origin >> PARTITION_BITS);
}

bool key_replaces(const struct key_entry *next, const struct key_entry *last)
{
    bool has_same_partition = (next->origin ^ last->origin) << TIMESTAMP_BITS == 0;
    return has_same_partition || key_timestamp(next) >= key_timestamp(last);
}

/* ---- sorting ---- */

/* A merge sort, whose `spare` has room for half of the entries. */
static void sort_stably(struct key_entry *entries, size_t count, struct key_entry *spare)
{
    size_t half = count / 2, left = 0, right = half;
    if (count < 2)
        return;

    sort_stably(entries, half, spare);
    sort_stably(entries + half, count - half, spare);
    if (key_compare(&entries[half - 1], &entries[half]) <= 0)
        return;

    memcpy(spare, entries, half * sizeof *entries);
    for (struct key_entry *out = entries; left < half; out++)
        *out = right < count && key_compare(&entries[right], &spare[left]) < 0 ? entries[right++]
                                                                               : spare[left++];
}

/* Hashes are spread evenly, so one pass by their first bits leaves only a few to be compared. */
void keys_sort(key_list *keys)
{
    int bits = 1;
    if (keys->count < 2)
        return;
    while (bits < BUCKET_BITS_MAX && keys->count >> bits > 1)
        bits++;

    size_t buckets = (size_t)1 << bits;
    uint32_t *ends = mem_zalloc((buckets + 1) * sizeof *ends);
    struct key_entry *sorted = mem_alloc(keys->count * sizeof *sorted);
    for (size_t i = 0; i < keys->count; i++)
        ends[1 + (keys->items[i].hash[0] >> (HASH_BITS - bits))]++;
    for (size_t i = 0; i < buckets; i++)
        ends[i + 1] += ends[i];
    for (size_t i = 0; i < keys->count; i++)
        sorted[ends[keys->items[i].hash[0] >> (HASH_BITS - bits)]++] = keys->items[i];

    for (size_t i = 0, first = 0; i < buckets; first = ends[i++])
        sort_stably(sorted + first, ends[i] - first, keys->items);

    mem_free(ends);
    mem_free(keys->items);
    keys->items = sorted;
    keys->cap = keys->count;
}

key_list keys_merge(const key_list *older, const key_list *newer)
{
    key_list merged = {.cap = older->count + newer->count + 1};
    size_t old = 0;
    merged.items = mem_alloc(merged.cap * sizeof *merged.items);

    for (size_t i = 0; i < newer->count; i++) {
        while (old < older->count && key_compare(&older->items[old], &newer->items[i]) < 0)
            merged.items[merged.count++] = older->items[old++];
        old += old < older->count && key_compare(&older->items[old], &newer->items[i]) == 0;
        merged.items[merged.count++] = newer->items[i];
    }

    while (old < older->count)
        merged.items[merged.count++] = older->items[old++];
    return merged;
}
