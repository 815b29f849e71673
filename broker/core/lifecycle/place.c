/* place.c - see place.h. */
#include "broker/core/lifecycle/place.h"

#include "broker/base/metadata/image.h"
#include "common/crc32c.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

/*
 * A snapshot of a volume keeps the identity of each file, but has another device or path. A copy that is
 * unpacked into the same directory keeps that one's identity, but not that of the metadata log's.
 */
uint32_t place_crc_of(const struct env *env, struct disk *disk, const char *dir)
{
    char log_dir[PATH_MAX];
    if (!env->identify_file ||
        snprintf(log_dir, sizeof log_dir, "%s/" METADATA_TOPIC "-0", dir) >= (int)sizeof log_dir)
        return 0;

    const uint32_t identities[] = {env->identify_file(disk, dir), env->identify_file(disk, log_dir)};
    if (!identities[0] || !identities[1])
        return 0;

    int64_t device = disk->ops->device ? disk->ops->device(disk, dir) : 0;
    uint32_t crc = crc32c(crc32c(0, identities, sizeof identities), &device, sizeof device);
    return crc32c(crc, dir, strlen(dir)) | 1;
}
