/* large.c - see large.h. The simulator replaces these functions, so that small clusters take the same paths.
 */
#include "broker/base/metadata/large.h"

enum { LARGE_SNAPSHOT_BYTES = 1024 * 1024 };

bool image_is_large(const struct image *image)
{
    return image->partition_count >= LARGE_IMAGE_PARTITIONS;
}

bool image_snapshot_is_large(int64_t size)
{
    return size >= LARGE_SNAPSHOT_BYTES;
}
