/*
 * partition_key.h - a topic's name and a partition as the key of a map.
 */
#ifndef BROKER_COORDINATOR_PARTITION_KEY_H
#define BROKER_COORDINATOR_PARTITION_KEY_H

#include "common/buf.h"

enum { PARTITION_KEY_MAX = 4 + INT16_MAX }; /* Names in requests have an int16 size. */

static inline size_t partition_key(struct str topic, int32_t partition, uint8_t key[PARTITION_KEY_MAX])
{
    size_t size = topic.size > 0 ? (size_t)topic.size : 0;
    size = size > INT16_MAX ? INT16_MAX : size;
    put_be32(key, (uint32_t)partition);
    memcpy(key + 4, topic.data ? topic.data : "", size);
    return 4 + size;
}

#endif
