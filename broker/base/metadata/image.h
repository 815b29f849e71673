/*
 * image.h - the cluster's metadata: what the records of the metadata log add up to.
 *
 * Every node has one of the committed records. The active controller has a second one that runs ahead
 * with records that are not committed yet, made by image_clone() and thrown away when it steps down,
 * which is how everything uncommitted is undone (R10).
 *
 * Topics and brokers are counted objects that never change while somebody else holds them: a clone
 * costs a pointer for each, and a change costs the topic that it changes.
 */
#ifndef BROKER_METADATA_IMAGE_H
#define BROKER_METADATA_IMAGE_H

#include "broker/base/metadata/tokens.h"
#include "common/map.h"

enum { TOPIC_NAME_MAX = 249 };
#define METADATA_TOPIC "__cluster_metadata"

struct topic {
    int refs;
    struct uuid id;
    char *name;
    uint64_t look;   /* See topic_look(). */
    bool is_deleted; /* Its name is a reserved one: see deleted_topics.h. */
    int32_t partition_count;
    size_t partition_cap;
    struct meta_partition *partitions;
};

struct image_broker {
    int refs;
    struct meta_broker info;
    struct arena memory; /* Of what `info` points to. */
};

/* Each has a row in resources.c. */
enum resource_type {
    RESOURCE_TOPIC = 2,
    RESOURCE_BROKER = 4, /* An empty name: all brokers. */
    RESOURCE_BROKER_LOGGER = 8,
    RESOURCE_CLIENT_METRICS = 16,
    RESOURCE_GROUP = 32,
    RESOURCE_QUOTA = 100, /* In the metadata only: see quota/quota.h. */
    RESOURCE_SCRAM =
        101, /* The same: a user, and for each mechanism what sasl/scram.h needs of his password. */
    RESOURCE_SECRET = 103,        /* The same: what only nodes may know. It has no name. */
    RESOURCE_CONTROLLER = 104,    /* The same: see controller/features.c and controller/roster.h. */
    RESOURCE_UNREGISTERED = 105,  /* The same: the disks that a broker had, see controller/brokers.c. */
    RESOURCE_SCRAM_DELETED = 106, /* The same: a user's deleted mechanisms, see cluster/scram_fallback.h. */
    RESOURCE_MIRROR = 107,        /* The same: see mirrors.h. */
    RESOURCE_MIRROR_TOPIC = 108,
    RESOURCE_MIRROR_ACL = 109, /* The same: the ACLs that a mirror has made. */
    RESOURCE_TIER = 110,       /* The same: see tiers.h. */
    RESOURCE_TIER_CLUSTER = 111,
    RESOURCE_TIER_DELETED = 112,
    RESOURCE_BALANCER = 113,      /* The same: see balancing.h. */
    RESOURCE_BACKUP = 114,        /* The same: see backups.h. */
    RESOURCE_LEVEL_HOLD = 115,    /* The same: see policies/node_checks.h. */
    RESOURCE_DIRECTORIES = 116,   /* The same, as are those up to 125: see directories.h. */
    RESOURCE_NODE_CONFIGS = 117,  /* See rules.h and reach.h. */
    RESOURCE_CLUSTER_RULES = 118, /* See rules.h. */
    RESOURCE_NODE_OWNERS = 119,   /* See policies/owners.h. */
    RESOURCE_CLOCKS = 120,        /* See safety/clocks.c. */
    RESOURCE_DELETED_TOPIC = 121, /* See deleted_topics.h. */
    RESOURCE_TABLE = 122,         /* See tables.h. */
    RESOURCE_STORE_HOLDS = 123,   /* See store_holds.h and policies/places.h. */
    RESOURCE_GROWING_TOPIC = 125, /* See controller/default_factor.h. */
    RESOURCE_CLIENT = 102,        /* Nowhere but in DescribeConfigs: see api/admin/telemetry.c. */
};

#define SECRET_SALTS "salts" /* Of RESOURCE_SECRET: see sasl/sasl.h. */

struct image {
    char *cluster_id;    /* NULL: the quorum has not named it yet. */
    int64_t next_offset; /* Of the metadata log: all below it is in here. */
    int32_t epoch;       /* Of the last record. */
    int64_t next_producer_id;
    /*
     * The leader epoch with which partitions begin, above those of all topics that were deleted. Clients go
     * by names: when a topic is made anew, librdkafka takes a lower epoch for old news, for ever.
     */
    int32_t fresh_epoch;
    struct map topics; /* Name -> struct topic. */
    struct map topics_by_id;
    struct map deleted;  /* The same for those that are deleted, and can be undeleted. */
    int64_t renamed_end; /* No topic has lost a name at this metadata offset or later. */
    struct map brokers;  /* Id -> struct image_broker. */
    struct map configs;  /* Type, name -> struct config_set. */
    struct map features; /* Name -> level plus one. */
    struct acls acls;
    struct map tokens;         /* Id -> struct token. */
    struct map current_tables; /* Topic id -> struct uuid, the id of its table; see tables.h. */
    int64_t partition_count;
    int64_t quota_count; /* Entities that have quotas. */
    int64_t mirror_count;
    int64_t broker_configs; /* Brokers, or all of them together, that have settings in here. */
    /* Rises when topics or partitions come or go, or when it may have changed who sees them. */
    uint64_t topics_version;
};

struct config_set {
    int32_t type;
    char *name;
    struct map values; /* Key -> char *. */
};

struct image *image_new(void);
struct image *image_clone(const struct image *image);
void image_free(struct image *image);

/* Could a controller have decided this after all that is in the image? Ask before applying what was read. */
bool image_fits(const struct image *image, const struct meta_record *record);
/* Makes one record true, which fits. */
void image_apply(struct image *image, const struct meta_record *record);

/* All of it as records, for a snapshot. Strings are borrowed from the image. */
void image_each_record(const struct image *image,
                       void (*each)(void *context, const struct meta_record *record), void *context);

struct topic *image_topic(const struct image *image, struct str name); /* NULL: none, or a deleted one. */
struct topic *image_topic_by_id(const struct image *image, struct uuid id); /* Also a deleted one. */
const struct meta_broker *image_broker(const struct image *image, int32_t id);
/* Registered and not fenced. */
bool image_broker_alive(const struct image *image, int32_t id);
/* The value that was set for this very resource; NULL: none. */
const char *image_config(const struct image *image, int32_t type, struct str name, const char *key);
const struct config_set *image_config_set(const struct image *image, int32_t type, struct str name);
int32_t image_feature(const struct image *image, const char *name); /* 0: not finalized. */
struct token *image_token(const struct image *image, struct str id);

/* NULL: there is no such partition, or no topic. */
static inline const struct meta_partition *topic_partition(const struct topic *topic, int32_t index)
{
    return topic && index >= 0 && index < topic->partition_count ? &topic->partitions[index] : NULL;
}

/* For a request that may name a partition only once. Notes it in `seen`; true: it was there. */
bool topic_partition_again(struct map *seen, const struct topic *topic, int32_t index);
/* The same number for valid names that differ only in '.' and '_', and almost never for others. */
uint64_t topic_look(struct str name);

struct topic *topic_ref(struct topic *topic);
void topic_unref(struct topic *topic);

#endif
