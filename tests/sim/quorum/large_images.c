/* large_images.c - see large_images.h. */
#include "tests/sim/quorum/large_images.h"

#include "broker/base/metadata/large.h"

static bool is_on; /* NOLINT(cppcoreguidelines-avoid-non-const-global-variables) */

bool wrapped_image_is_large(const struct image *image) __asm__("__wrap_image_is_large");
bool wrapped_snapshot_is_large(int64_t size) __asm__("__wrap_image_snapshot_is_large");

bool wrapped_image_is_large(const struct image *image)
{
    return is_on && image->partition_count > 0;
}

bool wrapped_snapshot_is_large(int64_t size)
{
    return is_on && size > 0;
}

void large_images_begin(struct world *world)
{
    is_on = plan_has(&world->plan, WITH_LARGE_IMAGES);
    if (is_on)
        world->exercised |= FEATURE_BIT(WITH_LARGE_IMAGES);
}
