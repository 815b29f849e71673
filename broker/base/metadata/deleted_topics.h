/*
 * deleted_topics.h - a deleted topic stays in the metadata under a reserved name, so that it can be
 * undeleted.
 *
 * WHY. It remains an ordinary topic for replication, the balancer, tiered storage and the backup. They keep
 * its records as safe as they were, and need no second path.
 *
 * The reserved name is NAME+ID. No valid topic name has a plus sign, and image_topic() finds none of them.
 * image_topic_by_id() and image->topics have all topics, so what serves clients uses the functions below.
 *
 *   RESOURCE_DELETED_TOPIC, under the topic's present name
 *     "name", "time.ms", "principal"   of the deletion, while the topic is deleted
 *     "had:NAME"                       the metadata offset at which it lost this name; see txn/namesakes.c
 *   RESOURCE_DELETED_TOPIC, without a name
 *     "default.ms"                     the default of deleted.topic.retention.ms; only new clusters have one
 *     "full.disk"                      the last topic whose wait a full disk has ended, as a sentence
 *
 * All of this needs CAIRN_NODE_CHECKS, and a deleted topic keeps that level from being lowered.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_DELETED_TOPICS_H
#define BROKER_METADATA_DELETED_TOPICS_H

#include "broker/base/metadata/settings.h"
#include "common/vec.h"

#define DELETED_RETENTION "deleted.topic.retention.ms"
#define DELETED_RETENTION_DEFAULT "86400000"

#define DELETED_KEY_NAME "name"
#define DELETED_KEY_TIME "time.ms"
#define DELETED_KEY_PRINCIPAL "principal"
#define DELETED_KEY_HAD "had:"
#define DELETED_KEY_DEFAULT "default.ms"
#define DELETED_KEY_FULL_DISK "full.disk"

enum {
    DELETED_PARTITIONS_MAX = 10000, /* Above it, the oldest topics are deleted permanently. */
    DELETED_DISK_PERCENT_MAX = 85,  /* Likewise, for the topics in a log directory. */
};

enum deleted_topic_action { /* Of AlterDeletedTopic. */
                            DELETED_TOPIC_UNDELETE,
                            DELETED_TOPIC_DELETE_PERMANENTLY,
};

/* ---- names ---- */

struct reserved_name {
    char text[TOPIC_NAME_MAX + 1];
};

/* For the topic that has this name and id. A reserved name stays as it is. */
struct reserved_name reserved_name_of(struct str name, struct uuid id);

static inline bool topic_name_is_reserved(struct str name)
{
    return name.size >= UUID_TEXT && name.data[name.size - UUID_TEXT] == '+';
}

bool topic_has_valid_name(const struct topic *topic); /* Or a reserved one that was made from such a name. */

/* By a name or, if that is reserved, by the id in it. So it also finds a topic that was undeleted since. */
struct topic *image_any_topic(const struct image *image, struct str name);

/* The topic of a group's offset: by its id, or by the name if it has none. */
const struct topic *image_topic_of_offset(const struct image *image, struct str name, struct uuid id);

/* ---- what clients see ---- */

static inline bool image_is_deleted(const struct image *image, struct uuid id)
{
    return image->deleted.count > 0 && map_get(&image->deleted, &id, sizeof id);
}

struct topic *image_visible_topic(const struct image *image, struct uuid id); /* NULL: none, or deleted. */
bool image_next_visible(const struct image *image, size_t *at, void *topic);  /* As map_next(). */
int64_t image_visible_topic_count(const struct image *image);
int64_t image_visible_partition_count(const struct image *image);

/* ---- deletions ---- */

struct deleted_topic { /* It borrows from the image. */
    const struct topic *topic;
    struct str name; /* The one that it had. */
    struct str principal;
    int64_t time_ms;
};

typedef VEC(struct deleted_topic) deleted_topic_list;

struct deleted_topic image_deleted_topic(const struct image *image, const struct topic *topic);
deleted_topic_list image_deleted_topics(const struct image *image); /* The oldest first; to be freed. */

bool deleted_key_is_name(struct str key); /* Does it begin with DELETED_KEY_HAD? */
void deleted_topics_note_config(struct image *image, struct str key, struct str value); /* For image.c. */

/* The name by which people know a topic, whether it is deleted or not. */
struct str topic_public_name(const struct image *image, const struct topic *topic);

/* The largest value that any controller has, so that one file cannot shorten it. 0: topics are not kept. */
int64_t deleted_retention_ms(const struct settings *settings);

#endif
