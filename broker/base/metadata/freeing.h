/* freeing.h - a large image is freed in a loop iteration of its own. */
#ifndef BROKER_METADATA_FREEING_H
#define BROKER_METADATA_FREEING_H

#include "broker/base/metadata/image.h"
#include "common/env.h"

/* Takes the image. A small one is freed at once. */
void image_free_soon(struct env *env, struct image *image);

#endif
