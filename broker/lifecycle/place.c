/* place.c - see place.h. */
#include "broker/lifecycle/place.h"

#include "common/crc32c.h"

#include <string.h>

/* A snapshot of a volume keeps the identity of each file, but has another device or path. */
uint32_t place_crc_of(const struct env *env, struct disk *disk, const char *dir)
{
    uint32_t identity = env->identify_file ? env->identify_file(disk, dir) : 0;
    if (!identity)
        return 0;

    int64_t device = disk->ops->device ? disk->ops->device(disk, dir) : 0;
    return crc32c(crc32c(identity, &device, sizeof device), dir, strlen(dir)) | 1;
}
