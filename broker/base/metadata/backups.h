/*
 * backups.h - what the metadata says of the continuous backup.
 *
 * It is kept in Config records of RESOURCE_BACKUP, which no request can name, from cairn.version 7 on:
 *
 *     name: a topic; key: a partition; value: its struct backup_state
 *     name: a topic; the key of cut_topics.h
 *     no name; the BACKUP_KEY_* below
 *
 * The metadata alone decides which topics are backed up, so that all brokers and a restore agree. Brokers may
 * differ in remote.backup.enable, as during a rolling restart: the default is on while any of them has it.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_BACKUPS_H
#define BROKER_METADATA_BACKUPS_H

#include "broker/base/metadata/settings.h"
#include "common/backup_state.h"

#define BACKUP_ENABLE "remote.backup.enable"
#define BACKUP_OFFSETS_TOPIC "__consumer_offsets"

#define BACKUP_KEY_BROKER "broker."  /* With an id: that broker has remote.backup.enable=true. */
#define BACKUP_KEY_DEFAULT "default" /* Some registered broker has. */
#define BACKUP_KEY_SINCE "since.ms"  /* Since when the default or some topic has asked for a backup. */
#define BACKUP_KEY_POINT "point"     /* struct restore_point */

enum { BACKUP_BROKER_KEY = sizeof BACKUP_KEY_BROKER + 11 };

/* Why a restore's cut is not later. The numbers are stored. */
enum cut_limit {
    LIMIT_CHECKPOINT,   /* The time of the last checkpoints. */
    LIMIT_UPLOAD,       /* The partition has records, or an open transaction, that are not uploaded. */
    LIMIT_NO_LEADER,    /* It has no leader. */
    LIMIT_FIRST_UPLOAD, /* Its uploads have never caught up. */
    LIMIT_NEW_BASE,     /* Its backup has begun again, and other partitions have not passed that time. */
    CUT_LIMITS
};

/* What one broker has found in the store's checkpoints, after its last round. Times are since 1970. */
struct restore_point {
    int64_t examined_ms;  /* 0: they have not been examined yet. */
    int64_t cut_ms;       /* The newest time to which all partitions can be restored; 0: there is none yet. */
    int64_t covered_ms;   /* No restore cuts before this time, so what only an earlier cut needs may go. */
    int64_t bytes;        /* Of the batches in the store, tiered topics included. */
    int64_t uncovered;    /* Partitions whose uploads have never caught up. */
    enum cut_limit limit; /* With the partition below, unless it is LIMIT_CHECKPOINT. */
    struct uuid topic_id;
    int32_t index;
};

int64_t image_backup_since_ms(const struct image *image); /* 0: the cluster has no backup. */
bool image_has_backup_records(const struct image *image); /* Any that need CAIRN_BACKUP. */
/* Has the topic, or the default, asked for a backup? A tiered topic has one by its own uploads. */
bool image_wants_backup(const struct image *image, struct str topic);
/* Do its partitions have a struct backup_state? Tiered topics and a managed _schemas do not. */
bool image_is_backed_up(const struct image *image, struct str topic);
struct backup_state image_backup_state(const struct image *image, struct str topic,
                                       int32_t index); /* Or 0. */
void backup_state_print(const struct backup_state *state, struct buf *out);
bool backup_state_parse(struct str text, struct backup_state *state); /* false: it is none. */

const char *backup_broker_key(int32_t broker_id, char key[BACKUP_BROKER_KEY]);
/* How long the store keeps what a backup no longer needs: remote.backup.delete.delay.ms. */
int64_t backup_delete_delay_ms(const struct settings *settings);

struct restore_point image_restore_point(const struct image *image); /* Or zero. */
void restore_point_print(const struct restore_point *point, struct buf *out);
bool restore_point_parse(struct str text, struct restore_point *point); /* false: it is none. */

#endif
