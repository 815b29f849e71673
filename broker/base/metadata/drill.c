/* drill.c - see drill.h. */
#include "broker/base/metadata/drill.h"

static const char *original_of(const struct image *image)
{
    return image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_DRILL_OF);
}

bool image_is_drill(const struct image *image)
{
    return original_of(image) != NULL;
}

const char *image_store_cluster_id(const struct image *image)
{
    return image_is_drill(image) ? original_of(image) : image->cluster_id;
}
