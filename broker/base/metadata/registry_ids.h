/*
 * registry_ids.h - what the metadata knows about schema ids, so that it outlasts the records of _schemas.
 *
 * A FORK is an event after which _schemas may lack ids that were given, here or in another copy of the
 * cluster: a restore, an operator's unclean election, a deletion of the topic, or a change of
 * schema.registry.managed, without which records may be deleted or unreadable. After each, the registry skips
 * ids: see registry/id_gaps.h. So is a loss that controller/lost_records.h records. A crash is none, since
 * every replica flushes a managed _schemas before an id is given.
 *
 * The controller or the restore writes the keys below, from CAIRN_NODE_CHECKS on. They belong to the set
 * REGISTRY_IDS of RESOURCE_CONTROLLER, which earlier releases keep and ignore. Without them, a restore shows
 * by TIER_KEY_RESTORED.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_REGISTRY_IDS_H
#define BROKER_METADATA_REGISTRY_IDS_H

#include "broker/base/metadata/image.h"

#define REGISTRY_IDS "schema-registry"
#define REGISTRY_IDS_KEY_HIGHEST                                                                       \
    "highest.id"                          /* The highest id of any context that a broker has reported. \
                                           */
#define REGISTRY_IDS_KEY_FLOOR "floor.id" /* What that was at the last fork that wrote these keys. */
#define REGISTRY_IDS_KEY_FORK "fork"      /* A text that is different for each such fork. */

/* Returns the id under one of the first two keys, or 0. */
int32_t image_registry_id(const struct image *image, const char *key);

/* Returns a positive number that changes with each fork, or 0 if there was none. */
int32_t image_registry_fork(const struct image *image);

#endif
