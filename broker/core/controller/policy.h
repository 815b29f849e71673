/*
 * policy.h - how a feature takes part in the controller's decisions: it fills a `struct policy`.
 *
 * The controller calls the hooks in the order of the array that controller_new() gets, which is therefore the
 * order of the records. Any hook may be NULL. A check returns Kafka's error code, with its message in `why`.
 * A why_*() returns the message of a POLICY_VIOLATION, or NULL. The first refusal counts. PURE.
 */
#ifndef BROKER_CONTROLLER_POLICY_H
#define BROKER_CONTROLLER_POLICY_H

#include "broker/core/controller/controller.h"

enum { POLICIES_MAX = 32 };
enum topic_action { TOPIC_CREATE, TOPIC_ALTER_CONFIGS, TOPIC_ADD_PARTITIONS, TOPIC_REASSIGN, TOPIC_UNDELETE };

struct config_edit {
    struct str key, value; /* A null value deletes the config. */
    int8_t operation;
};

/* A topic as a request would leave it. The counts are checked later, so they may be invalid. */
struct next_topic {
    enum topic_action action;
    const struct image *image;
    struct str name;     /* Its name in the image. A deleted topic has a reserved one. */
    struct str new_name; /* The name that clients use afterwards. */
    int32_t partition_count;
    int32_t replication_factor; /* For TOPIC_REASSIGN, that of the partition that moves. */
    int32_t former_factor;      /* The same before the request. */
    const struct config_edit *edits;
    int32_t edit_count;
};

typedef struct incremental_alter_configs_request_resource config_resource;

struct policy {
    /* Checks every action on a topic, whoever asks for it. A limit on topics belongs here. */
    int16_t (*check_topic)(const struct controller *, const struct next_topic *, struct buf *why);

    /* For TOPIC_CREATE and TOPIC_ALTER_CONFIGS: a check, and calls before and after the records. */
    int16_t (*check_configs)(const struct controller *, const struct next_topic *, struct buf *why);
    void (*prepare_configs)(struct controller *, const struct next_topic *);
    void (*on_topic_configs)(struct controller *, struct str topic);

    /* Checks a change of a group's configs, unless a mirror copies them. */
    int16_t (*check_group)(const struct controller *, struct str group, const struct config_edit *edits,
                           int32_t count, struct buf *why);

    /* These enclose a change of any resource's configs. The second gets the note that the first returned. */
    void *(*before_alter)(const struct controller *, int32_t type, struct str name, struct arena *);
    void (*after_alter)(struct controller *, int32_t type, struct str name, void *note);
    void (*on_broker_configs)(struct controller *); /* Once after a request that names a broker. */

    /* A policy that owns a resource of IncrementalAlterConfigs authorizes, checks and decides it alone. */
    bool (*owns_resource)(const struct controller *, const config_resource *);
    int16_t (*alter_resource)(struct controller *, const config_resource *, bool validate_only,
                              struct buf *why);

    const char *(*why_no_create_partitions)(const struct controller *, struct str topic); /* By a client. */
    const char *(*why_no_deletion)(const struct controller *, struct str topic);
    void (*delete_topic)(struct controller *, const struct topic *);   /* Exactly one policy has this. */
    void (*before_removal)(struct controller *, const struct topic *); /* It is deleted permanently. */

    /* `requested` is the partition of an ElectLeaders, or NULL if unclean.leader.election.enable asks. */
    const char *(*why_no_unclean_election)(const struct controller *, struct str topic,
                                           const struct meta_partition *requested);
    void (*on_data_loss)(struct controller *, struct str topic); /* A new leader may lack records. */

    void (*before_register)(struct controller *, const struct meta_broker *next);
    /* These come before and after a heartbeat changes the broker's state and its partitions. */
    void (*on_heartbeat)(struct controller *, const struct broker_heartbeat_request *);
    void (*after_heartbeat)(struct controller *, const struct broker_heartbeat_request *, int64_t now_ms);
    void (*before_unregister)(struct controller *, const struct meta_broker *);
    void (*after_unregister)(struct controller *, int32_t broker_id);

    void (*tick)(struct controller *, int64_t now_ms);
    int64_t (*deadline)(const struct controller *); /* Of the next tick; INT64_MAX: none. */

    int32_t (*level_in_use)(const struct image *); /* cairn.version cannot be lowered below it. */
    void (*on_level_request)(struct controller *, int32_t former_level); /* UpdateFeatures changed it. */
};

/* Runs the next statement for each policy that has this hook, with `*row` as that policy. */
#define policies_each(row, controller, hook)                                          \
    for (const struct policy *const *(row) = (controller)->policies; *(row); (row)++) \
        if ((*(row))->hook)

#define policies_call(controller, hook, ...)       \
    do {                                           \
        policies_each(row, controller, hook)       \
            (*row)->hook(controller, __VA_ARGS__); \
    } while (0)

/* Calls the hooks as long as `refusal` is zero, and assigns their results to it. */
#define policies_ask(refusal, controller, hook, ...)                                   \
    do {                                                                               \
        policies_each(row, controller, hook)                                           \
            (refusal) = (refusal) ? (refusal) : (*row)->hook(controller, __VA_ARGS__); \
    } while (0)

/* The topic as it is. Its counts are 0 if it does not exist. */
struct next_topic next_topic_of(const struct controller *controller, enum topic_action action,
                                struct str name);
struct str next_topic_config(const struct next_topic *next, const char *key); /* Its own value, or null. */
/* Runs the checks that apply to the action. A refusal's message is put into `arena`. */
int16_t policies_check_topic(const struct controller *controller, const struct next_topic *next,
                             struct arena *arena, struct str *message);

#endif
