/*
 * tables.h - what the metadata says of Iceberg tables.
 *
 * Each table is one Config record of RESOURCE_TABLE without a name, whose key is the table's id. It outlasts
 * its topic. The record names the last commit, whose state is in the table store. It needs CAIRN_NODE_CHECKS.
 *
 * A topic has one CURRENT table, which the controller adds when the topic gets iceberg.enable=true. A restore
 * makes all tables INHERITED, as it may give their offsets to other records; so does a lost claim. A table is
 * WAITING from its drop until the end of its hold (store_holds.h), and then DROPPING until its files are
 * deleted.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_TABLES_H
#define BROKER_METADATA_TABLES_H

#include "broker/base/metadata/image.h"
#include "common/table_mode.h"

#define TABLE_ENABLE "iceberg.enable"
#define TABLE_ENVELOPE "iceberg.envelope"
#define TABLE_INTERVAL "iceberg.commit.interval.ms"
#define TABLE_RETENTION "iceberg.retention.ms"
#define TABLE_SNAPSHOT_RETENTION "iceberg.snapshot.retention.ms"
#define TABLE_UPSERT "iceberg.upsert"

enum { TABLES_MAX = 10000, TABLE_RECORD_TEXT = 640, TABLE_RETENTION_MS_MIN = 3600000 };

/* With this owned_offset, release 1.2.0 deletes no rows of a table. It knows no holds of tables. */
enum { TABLE_NOT_OWNED = -1 };

enum table_role { TABLE_CURRENT = 'c', TABLE_INHERITED = 'i', TABLE_WAITING = 'w', TABLE_DROPPING = 'd' };

struct table_commit { /* All zero: there has been none. */
    int64_t sequence, nonce;
    int64_t state_size;
    int64_t time_ms;
    int64_t rows, files, bytes;
    int64_t gaps, gap_ms; /* How many there have been, and when the last one was found. */
    int64_t url_crc;      /* The CRC-32C of the writer's iceberg.url. */
    enum table_mode mode;
};

struct table_record {
    struct uuid id, topic_id;
    enum table_role role;
    bool was_inherited;   /* Of one that is waiting or dropping. */
    int64_t owned_offset; /* The offset in the metadata log of its last commit, or TABLE_NOT_OWNED. */
    struct table_commit commit;
    char first_name[TOPIC_NAME_MAX + 1]; /* Of its topic. It is a part of the table's location. */
};

static inline bool table_has_own_commits(const struct table_record *table)
{
    return table->commit.sequence > 0 && table->role != TABLE_INHERITED && !table->was_inherited;
}

/* Otherwise it takes the mode of its topic's configs. */
static inline bool table_has_fixed_mode(const struct table_record *table)
{
    return table->commit.rows > 0 || table->commit.files > 0;
}

static inline bool table_is_listed(const struct table_record *table)
{
    return table->role != TABLE_WAITING;
}

static inline void table_inherit(struct table_record *table)
{
    table->role = TABLE_INHERITED;
    table->owned_offset = TABLE_NOT_OWNED;
}

const char *table_record_print(const struct table_record *table, char text[TABLE_RECORD_TEXT]);

size_t image_table_count(const struct image *image);
bool image_next_table(const struct image *image, size_t *at, struct table_record *table); /* As map_next(). */
bool image_table(const struct image *image, struct uuid id, struct table_record *table);
bool image_current_table(const struct image *image, struct uuid topic_id, struct table_record *table);
bool table_id_of_record(const struct meta_record *record, struct uuid *id);     /* false: it is no table's. */
void tables_note_config(struct image *image, struct str key, struct str value); /* For image.c, before it. */

/* These numbers are in DescribeTables. */
enum table_status {
    TABLE_ACTIVE,
    TABLE_DISABLED,
    TABLE_TOPIC_DELETED,
    TABLE_BEFORE_RESTORE,
    TABLE_BEING_DROPPED,
    TABLE_STATUSES
};

enum table_status table_status_of(const struct image *image, const struct table_record *table);
const char *table_status_name(int status);

struct str table_name_of(const struct image *image,
                         const struct table_record *table); /* Its topic's latest. */

/* The broker that writes an active table, or deletes one that is dropping; -1: none. */
int32_t table_writer_of(const struct image *image, const struct table_record *table);

bool topic_wants_table(const struct image *image, struct str topic);
enum table_mode topic_table_mode(const struct image *image, struct str topic); /* By its configs. */

static inline bool is_table_config(const char *key)
{
    return strncmp(key, "iceberg.", strlen("iceberg.")) == 0;
}

#endif
