/* partition_set.c - see partition_set.h. */
#include "broker/coordinators/group/partition_set.h"

#include <stdlib.h>

int partition_order(const struct group_partition *a, const struct group_partition *b)
{
    int order = memcmp(a->topic_id.bytes, b->topic_id.bytes, sizeof a->topic_id.bytes);
    return order ? order : (a->index > b->index) - (a->index < b->index);
}

/* Where it is, or should be. */
static size_t place_of(const struct partition_set *set, const struct group_partition *partition)
{
    size_t low = 0, high = set->list.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (partition_order(&set->list.items[middle], partition) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_at(const struct partition_set *set, size_t place, const struct group_partition *partition)
{
    return place < set->list.count && partition_order(&set->list.items[place], partition) == 0;
}

const struct group_partition *pset_find(const struct partition_set *set, struct group_partition partition)
{
    size_t place = place_of(set, &partition);
    return is_at(set, place, &partition) ? &set->list.items[place] : NULL;
}

bool pset_has(const struct partition_set *set, struct group_partition partition)
{
    return pset_find(set, partition) != NULL;
}

int32_t pset_count_leading(const struct partition_set *set, struct uuid topic_id)
{
    struct group_partition partition = partition_of(topic_id, 0);
    size_t first = place_of(set, &partition), low = 0, high = set->list.count - first;

    /* Up to the first gap, and only so far, a partition's index is its distance from the first one. */
    while (low < high) {
        size_t middle = (low + high) / 2;
        partition.index = (int32_t)middle;
        if (is_at(set, first + middle, &partition))
            low = middle + 1;
        else
            high = middle;
    }
    return (int32_t)low;
}

void pset_add(struct partition_set *set, struct group_partition partition)
{
    size_t place = place_of(set, &partition);
    if (is_at(set, place, &partition))
        return;
    (void)vec_add(&set->list);
    memmove(&set->list.items[place + 1], &set->list.items[place],
            (set->list.count - 1 - place) * sizeof partition);
    set->list.items[place] = partition;
}

static int by_order(const void *a, const void *b)
{
    return partition_order(a, b);
}

void pset_sort(struct partition_set *set)
{
    size_t sorted = 1, kept = 0, count = set->list.count;
    while (sorted < count && partition_order(&set->list.items[sorted - 1], &set->list.items[sorted]) < 0)
        sorted++;
    if (sorted >= count)
        return;
    qsort(set->list.items, count, sizeof set->list.items[0], by_order);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || partition_order(&set->list.items[kept - 1], &set->list.items[i]) != 0)
            set->list.items[kept++] = set->list.items[i];
    set->list.count = kept;
}

void pset_remove(struct partition_set *set, struct group_partition partition)
{
    size_t place = place_of(set, &partition);
    if (is_at(set, place, &partition))
        vec_remove(&set->list, place);
}

bool pset_equal(const struct partition_set *a, const struct partition_set *b)
{
    if (a->list.count != b->list.count)
        return false;
    for (size_t i = 0; i < a->list.count; i++)
        if (partition_order(&a->list.items[i], &b->list.items[i]) != 0)
            return false;
    return true;
}

void pset_split(const struct partition_set *a, const struct partition_set *b, struct partition_set *common,
                struct partition_set *rest)
{
    for (size_t i = 0, j = 0; i < a->list.count; i++) {
        int order = 1;
        while (j < b->list.count && (order = partition_order(&b->list.items[j], &a->list.items[i])) < 0)
            j++;
        struct partition_set *to = order == 0 && j < b->list.count ? common : rest;
        if (to)
            vec_push(&to->list, a->list.items[i]);
    }
}

void pset_take(struct partition_set *set, struct partition_set *from)
{
    vec_free(&set->list);
    *set = *from;
    *from = (struct partition_set){0};
}

void pset_copy(struct partition_set *set, const struct partition_set *from)
{
    set->list.count = 0;
    for (size_t i = 0; i < from->list.count; i++)
        vec_push(&set->list, from->list.items[i]);
}

void pset_free(struct partition_set *set)
{
    vec_free(&set->list);
}

void pset_read(struct partition_set *set, const struct topic_partitions *topics, int32_t count)
{
    set->list.count = 0;
    for (int32_t t = 0; t < count; t++)
        for (int32_t p = 0; p < topics[t].partitions.count; p++)
            vec_push(&set->list, partition_of(topics[t].topic_id, topics[t].partitions.items[p]));
    pset_sort(set);
}

struct topic_partitions *pset_write(const struct partition_set *set, struct arena *arena, int32_t *count)
{
    struct topic_partitions *topics = arena_zalloc(arena, (set->list.count + 1) * sizeof *topics);
    int32_t *indexes = arena_alloc(arena, (set->list.count + 1) * sizeof *indexes);
    *count = 0;
    for (size_t i = 0; i < set->list.count; i++) {
        const struct group_partition *partition = &set->list.items[i];
        if (i == 0 || !uuid_eq(set->list.items[i - 1].topic_id, partition->topic_id)) {
            topics[*count].topic_id = partition->topic_id;
            topics[(*count)++].partitions.items = &indexes[i];
        }
        indexes[i] = partition->index;
        topics[*count - 1].partitions.count++;
    }
    return topics;
}

void pset_read_owned(struct partition_set *set, const struct owned_partitions *topics, int32_t count,
                     int32_t epoch)
{
    set->list.count = 0;
    for (int32_t t = 0; t < count; t++)
        for (int32_t p = 0; p < topics[t].topic.partitions.count; p++) {
            struct group_partition partition =
                partition_of(topics[t].topic.topic_id, topics[t].topic.partitions.items[p]);
            partition.since = p < topics[t].since.count ? topics[t].since.items[p] : epoch;
            vec_push(&set->list, partition);
        }
    pset_sort(set);
}

struct owned_partitions *pset_write_owned(const struct partition_set *set, struct arena *arena,
                                          int32_t *count)
{
    const struct topic_partitions *topics = pset_write(set, arena, count);
    struct owned_partitions *owned = arena_zalloc(arena, ((size_t)*count + 1) * sizeof *owned);
    int32_t *since = arena_alloc(arena, (set->list.count + 1) * sizeof *since);
    for (size_t i = 0; i < set->list.count; i++)
        since[i] = set->list.items[i].since;
    for (int32_t t = 0; t < *count; t++) {
        owned[t].topic = topics[t];
        owned[t].since.items = since;
        owned[t].since.count = topics[t].partitions.count;
        since += topics[t].partitions.count;
    }
    return owned;
}
