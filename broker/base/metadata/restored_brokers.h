/*
 * restored_brokers.h - the brokers of a restored cluster, until each registers for the first time. PURE.
 *
 * `cairn restore` registers them without a process or directories. It derives the ids of the directories that
 * it fills from the new generation, so the controller can tell those from empty ones.
 */
#ifndef BROKER_METADATA_RESTORED_BROKERS_H
#define BROKER_METADATA_RESTORED_BROKERS_H

#include "broker/base/metadata/tiers.h"

#define RESTORED_LISTENER "RESTORED"

/* An id that every node of a restore derives alike. */
struct uuid restored_id(uint64_t generation, int32_t node_id, const char *role);
/* `number` counts from 0 in log.dirs. */
struct uuid restored_directory_id(uint64_t generation, int32_t node_id, size_t number, bool has_metadata);

/* Its registration is still the one that the restore has made. `broker` may be NULL. */
bool restored_broker_is_awaited(const struct meta_broker *broker);
/* Has the restore of this cluster filled that directory for the broker? */
bool restored_broker_has_directory(const struct image *image, int32_t broker_id, struct uuid directory);
bool restored_brokers_are_awaited(const struct image *image); /* Any of them. */

enum { SOURCE_DIRECTORY_KEY = sizeof TIER_KEY_SOURCE_DIRECTORY + UUID_TEXT };
const char *source_directory_key(struct uuid directory, char key[SOURCE_DIRECTORY_KEY]);

#endif
