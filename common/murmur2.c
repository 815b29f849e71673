/* murmur2.c - see murmur2.h. */
#include "common/murmur2.h"

static uint32_t murmur2(const uint8_t *data, uint32_t size)
{
    const uint32_t m = 0x5bd1e995;
    uint32_t hash = 0x9747b28c ^ size;
    for (; size >= 4; data += 4, size -= 4) {
        uint32_t word = __builtin_bswap32(get_be32(data)) * m;
        hash = hash * m ^ (word ^ word >> 24) * m;
    }
    for (uint32_t i = size; i > 0; i--)
        hash ^= (uint32_t)data[i - 1] << (i - 1) * 8;
    if (size)
        hash *= m;
    hash = (hash ^ hash >> 13) * m;
    return hash ^ hash >> 15;
}

int32_t murmur2_partition(struct bytes key, int32_t count)
{
    return (int32_t)(murmur2(key.data, (uint32_t)key.size) & INT32_MAX) % count;
}
