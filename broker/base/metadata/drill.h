/*
 * drill.h - a cluster from `cairn restore --drill`.
 *
 * It has a cluster id of its own, so its nodes and the original's reject each other. It reads the original's
 * remote segments. It makes no claim on the store, and so writes and deletes nothing there.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_DRILL_H
#define BROKER_METADATA_DRILL_H

#include "broker/base/metadata/image.h"

#define TIER_KEY_DRILL_OF "drill.of" /* In RESOURCE_TIER_CLUSTER: the original's cluster id. */

bool image_is_drill(const struct image *image);
const char *image_store_cluster_id(const struct image *image); /* The one in the keys of objects. */

#endif
