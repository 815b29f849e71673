/* murmur2.h - the partition of a key as Kafka's Java producer chooses it, so that all writers agree. */
#ifndef COMMON_MURMUR2_H
#define COMMON_MURMUR2_H

#include "common/buf.h"

/* The key is not null, and `count` is above zero. */
int32_t murmur2_partition(struct bytes key, int32_t count);

#endif
