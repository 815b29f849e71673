/*
 * table_positions.h - up to which offset a table has each partition, so that all replicas can wait for it.
 *
 * They are Config records of RESOURCE_TABLE with the name TABLE_POSITIONS_NAME, which the controller writes
 * with each commit from CAIRN_JOURNAL on. The key is "TABLE_ID/N", and the value lists the offsets of the
 * TABLE_POSITIONS_PER_KEY partitions from N on. So a commit to a large topic writes only those that changed.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_TABLE_POSITIONS_H
#define BROKER_METADATA_TABLE_POSITIONS_H

#include "broker/base/metadata/tables.h"

#define TABLE_POSITIONS_NAME "positions"

enum { TABLE_POSITIONS_PER_KEY = 64 };

struct table_positions_key {
    char text[UUID_TEXT + NUMBER_TEXT];
};

bool image_has_table_positions(const struct image *image);
struct table_positions_key table_positions_key(struct uuid table_id, int32_t partition);

int64_t image_table_position(const struct image *image, struct uuid table_id, int32_t partition); /* Or 0. */

/* The first offset that the topic's table lacks. INT64_MAX: no table is written, or the level is too low. */
int64_t image_table_needs(const struct image *image, const struct topic *topic, int32_t partition);

/* Likewise for a table with upserts, also while it is disabled: without a tombstone it would keep the row. */
int64_t image_table_needs_tombstones(const struct image *image, struct uuid topic_id, int32_t partition);

#endif
