/* large.h - what code needs whose work grows with all partitions of the cluster. */
#ifndef BROKER_METADATA_LARGE_H
#define BROKER_METADATA_LARGE_H

#include "broker/base/metadata/image.h"

/* With fewer partitions, one loop iteration has the time to copy or encode all of them. */
enum { LARGE_IMAGE_PARTITIONS = 20000 };

bool image_is_large(const struct image *image);
bool image_snapshot_is_large(int64_t size); /* A background job syncs and decodes one of this size. */

/* gcc drops a call of a function that only prefetches, unless it is inlined first. */
static inline __attribute__((always_inline)) void prefetch_range(const void *begin, const void *end)
{
    enum { CACHE_LINE = 64 };
    for (const char *at = begin; at < (const char *)end; at += CACHE_LINE)
        __builtin_prefetch(at);
    __builtin_prefetch((const char *)end - 1);
}

/* Prefetches a list of the usual three brokers, which may lie in two cache lines. */
static inline __attribute__((always_inline)) void ids_prefetch(const struct id_list *list)
{
    __builtin_prefetch(&list->count);
    __builtin_prefetch(&list->ids[2]);
}

/*
 * Returns a partition to a loop over all of them, and prefetches the replicas of a later one. Partitions lie
 * too far apart for the CPU to do that, so such a loop would mostly wait for memory.
 */
static inline const struct meta_partition *topic_scan(const struct topic *topic, int32_t index)
{
    enum { AHEAD = 16 };
    for (int32_t i = 1; index == 0 && i < AHEAD && i < topic->partition_count; i++)
        ids_prefetch(&topic->partitions[i].replicas);
    if (index < topic->partition_count - AHEAD)
        ids_prefetch(&topic->partitions[index + AHEAD].replicas);
    return &topic->partitions[index];
}

/* The same for a loop that also reads each leader and its epochs. */
static inline const struct meta_partition *topic_scan_leaders(const struct topic *topic, int32_t index)
{
    enum { AHEAD = 12 };
    if (index < topic->partition_count - AHEAD) {
        __builtin_prefetch(&topic->partitions[index + AHEAD].leader);
        __builtin_prefetch(&topic->partitions[index + AHEAD].partition_epoch);
    }
    return topic_scan(topic, index);
}

#endif
