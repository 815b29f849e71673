/*
 * remote_deletions.h - objects that the metadata has given up (RESOURCE_TIER_DELETED in tiers.h).
 *
 * A topic that becomes tiered is uploaded again. Its FORMER BACKUP keeps its states and its objects until the
 * remote segments reach as far, so that a restore has the records meanwhile.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_REMOTE_DELETIONS_H
#define BROKER_METADATA_REMOTE_DELETIONS_H

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/tiers.h"

/* In a deletion's text before the partitions, where older releases do not look. */
#define DELETION_OF_BACKUP " backup"

const char *image_deletion_of(const struct image *image, struct uuid topic_id); /* NULL: there is none. */
/* The topic's objects of earlier leader epochs are given up. 0: it has no deletion. */
int32_t image_deleted_epoch(const struct image *image, struct uuid topic_id);
/* Of a tiered partition. It is all zero if there is none, or if the remote segments have replaced it. */
struct backup_state image_former_backup(const struct image *image, const struct topic *topic, int32_t index);
bool image_needs_former_backup(const struct image *image, const struct topic *topic); /* It may be NULL. */
/* Does the store keep records that the partition has lost? The operator cannot drop an internal topic's. */
bool image_keeps_lost_records(const struct image *image, const struct topic *topic, int32_t index);

#endif
