/*
 * balancing.h - what the metadata holds for the balancer, and the balancer's configs.
 *
 * All of it needs cairn.version 6, except the former order of a reassignment.
 *
 *     A broker's record   removing: it is cordoned and drained, and unregistered once it has stopped and is
 * no voter. in_maintenance: it leads only where no other replica can. This ends when it registers again, or
 * with the next field. repairs_held_until_ms: its replicas are not replaced before then. A partition's
 * move_reason: the reassignment is the balancer's, which throttles it. RESOURCE_BALANCER   no name; key
 * "paused": the balancer acts as if it were off. no name; key "evening": it goes on until the brokers are
 * even. a topic's name; key "replication.factor": the factor that it is being given.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_BALANCING_H
#define BROKER_METADATA_BALANCING_H

#include "broker/base/metadata/settings.h"

#define BALANCER_PAUSED "paused"
#define BALANCER_EVENING "evening"
#define BALANCER_FACTOR "replication.factor"

enum move_reason {                   /* The numbers are stored. The most urgent comes first. */
                   MOVE_MANUAL,      /* Not the balancer's, or nothing moves. */
                   MOVE_REPAIR,      /* A replica is on a broker that is down, or on a failed disk. */
                   MOVE_REMOVE,      /* Its broker is being removed. */
                   MOVE_REPLICATION, /* The topic's replication factor is being changed. */
                   MOVE_DISK,        /* Its disk is above the limit. */
                   MOVE_RACK,        /* It shares a rack with another replica without need. */
                   MOVE_BALANCE,     /* The brokers are uneven. */
                   MOVE_REASONS
};

enum balancer_action {                             /* Of AlterBalancer. Each can be repeated. */
                       BALANCER_REMOVE_BROKER,     /* broker_id. */
                       BALANCER_CANCEL_REMOVAL,    /* broker_id. */
                       BALANCER_BEGIN_MAINTENANCE, /* broker_id, duration_ms, and force to skip the check. */
                       BALANCER_END_MAINTENANCE,   /* broker_id. */
                       BALANCER_SET_REPLICATION,   /* topic, replication_factor. */
                       /* Cancels its moves, unfinished removals and changes of replication factors. Pauses it
                          if it is on. */
                       BALANCER_CANCEL_ALL,
                       BALANCER_RESUME,
                       BALANCER_RELEASE_ID,       /* broker_id: see policies/owners.h. */
                       BALANCER_CONFIRM_RECOVERY, /* See controller/lost_records.h. */
                       BALANCER_CONFIRM_STORE,    /* See policies/store_holds.h. */
                       /* As for a broker, but with `rack`. They need cairn.version 9. */
                       BALANCER_BEGIN_RACK_MAINTENANCE,
                       BALANCER_END_RACK_MAINTENANCE,
                       BALANCER_ACTIONS
};

static inline bool balancer_action_is_of_rack(int action)
{
    return action == BALANCER_BEGIN_RACK_MAINTENANCE || action == BALANCER_END_RACK_MAINTENANCE;
}

enum { MAINTENANCE_MS_DEFAULT = 60 * 60 * 1000, MAINTENANCE_MS_MAX = 7 * 24 * MAINTENANCE_MS_DEFAULT };

struct balancer_settings {
    bool is_enabled;
    bool evens_any_load;       /* ANY_UNEVEN_LOAD. */
    int64_t threshold_ms;      /* -1: never. */
    int64_t rack_threshold_ms; /* For a repair that leaves a partition in fewer racks; -1: never. */
    int64_t uneven_bytes_min;
    int64_t throttle_bytes; /* A second; -1: there is no throttle. */
    double disk_load_max;
    int32_t moves_max;
    const char *excluded_names, *excluded_prefixes; /* Lists, which live like broker_setting()'s texts. */
};

/* The cluster-wide dynamic value counts, then this node's file. In each, Cairn's name beats Confluent's. */
struct balancer_settings balancer_settings_of(const struct settings *settings);
bool is_balancer_config(struct str key); /* By either name. */
/* Whether this key of a node's file is a name of Confluent's that has no effect there. Then `why` says why.
 */
bool balancer_config_ignores(const struct config *config, const char *name, struct buf *why);

/* The bytes that a disk can take until that fraction of it is used. Negative: it is fuller. */
static inline int64_t disk_room_below(int64_t total_bytes, int64_t usable_bytes, double load)
{
    return usable_bytes - (int64_t)((double)total_bytes * (1 - load));
}

const char *move_reason_name(enum move_reason reason);

static inline bool meta_is_moving(const struct meta_partition *partition)
{
    return partition->adding.count > 0 || partition->removing.count > 0;
}

/* The replicas that the partition has when its reassignment has ended, and those that it began with. */
struct id_list meta_target(const struct meta_partition *partition);
struct id_list meta_origin(const struct meta_partition *partition);

bool image_has_balancer_flag(const struct image *image, const char *key);
int32_t image_wanted_factor(const struct image *image, struct str topic); /* 0: it is not being changed. */
bool image_has_balancer_marks(const struct image *image);                 /* It visits all partitions. */

#endif
