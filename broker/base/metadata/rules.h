/*
 * rules.h - the configs that decide access, deletion and durability, and that all nodes must agree on.
 *
 * Each node reports which of them its file sets. From the reports and the dynamic configs the controller
 * derives one value of each for the cluster (policies/cluster_rules.h). While nodes disagree that is the
 * safest value, so a rolling change takes effect when it is complete, and a missing line weakens nothing.
 *
 * All values are in the form that rule_normalize() gives them, so equal values are equal texts.
 *
 *   RESOURCE_NODE_CONFIGS
 *     "roles"    node id -> "broker", "controller" or "broker,controller", for each node that has reported
 *     NODE ID    config -> value, for what that node's file sets
 *     "differs"  broker id -> a config in which that broker differs from the cluster
 *   RESOURCE_CLUSTER_RULES
 *     ""         config -> the value in force, unless a topic has its own
 *     "agreed"   config -> the value that all nodes had before they began to disagree
 *     "kept"     config -> the value in the brokers' files, if it keeps more than the default. It outlasts
 *                the line in the file of the only broker, and a restore.
 *     "access"   the three configs of the authorizer, for nodes whose files have none
 *
 * PURE.
 */
#ifndef BROKER_METADATA_RULES_H
#define BROKER_METADATA_RULES_H

#include "broker/base/metadata/settings.h"
#include "common/arena.h"

#define RULES_ROLES "roles"
#define RULES_DIFFERS "differs"
#define RULES_IN_FORCE ""
#define RULES_AGREED "agreed"
#define RULES_KEPT "kept"
#define RULES_ACCESS "access"

#define AUTHORIZER_CONFIG "authorizer.class.name"
#define SUPER_USERS_CONFIG "super.users"
#define ALLOW_EVERYONE_CONFIG "allow.everyone.if.no.acl.found"
#define WRITE_CACHING "write.caching"
#define LOG_WRITE_CACHING "log.write.caching"
#define POLICY_MIN_FACTOR "topic.policy.min.replication.factor"
#define POLICY_MAX_PARTITIONS "topic.policy.max.partitions"
#define POLICY_MAX_RETENTION "topic.policy.max.retention.ms"

/* A longer list of super users is reported without its last entries. */
enum { RULE_VALUE_MAX = 32000 };

/* The type of a config, and which of two values is the safer one. */
enum rule_kind {
    RULE_LIMIT,       /* The larger, where -1 is unlimited. */
    RULE_LOCAL_LIMIT, /* The same, and -2 is the limit of both tiers. */
    RULE_LARGEST,
    RULE_SMALLEST,
    RULE_MIN_ISR, /* The larger, where MIN_ISR_UNSET_TEXT is between 1 and 2: see min_isr.h. */
    RULE_POLICY,  /* The items that both have. */
    RULE_USERS,   /* The same. */
    RULE_FLAG,    /* false. */
    RULE_WORD,    /* Neither is safer. */
};

/* On which nodes a config has an effect. */
enum rule_scope { RULE_ON_BROKERS, RULE_ON_CONTROLLERS, RULE_ON_AUTHORIZERS, RULE_ON_ALL };

enum rule_effect {
    RULE_COMPARED, /* Each node uses its own value. */
    RULE_SHARED,   /* All nodes use the safest value. */
    RULE_KEEPS,    /* The same, and it decides what is deleted. */
    RULE_VETOED,   /* Each node uses its own value, unless another one says false. */
};

struct cluster_rule {
    const char *name;       /* Of the broker config. */
    const char *topic_name; /* NULL: it is not the default of a topic config. */
    const char *fallback;   /* The default. NULL: min_isr_fallback(). */
    enum rule_kind kind;
    enum rule_scope scope;
    enum rule_effect effect;
};

enum { RULE_COUNT = 25 };
extern const struct cluster_rule cluster_rules[RULE_COUNT];

const struct cluster_rule *rule_named(struct str name); /* NULL: there is none. */
/* Below this cairn.version some nodes may not know the config, so each one uses its own value. */
int32_t rule_level(const struct cluster_rule *rule);

/* ---- values ---- */

const char *rule_normalize(const struct cluster_rule *rule, struct str value,
                           struct arena *arena); /* NULL: it is not valid. */
/* NULL stands for no value, and yields the other one. */
const char *rule_safer(const struct cluster_rule *rule, const char *a, const char *b, struct arena *arena);
/* What a static config sets, also under an older name or in another unit. NULL: nothing. */
const char *rule_in_file(const struct cluster_rule *rule, const struct config *config, struct arena *arena);

/* ---- rules_image.c: reports ---- */

struct rule_node {
    int32_t id;
    bool is_broker, is_controller;
    bool has_authorizer; /* In its file. */
    int32_t level;       /* The cluster's cairn.version. */
};

struct rule_nodes {
    struct rule_node *items; /* In the order of their ids. */
    size_t count;
};

struct id_text {
    char text[sizeof "-2147483648"];
};

struct id_text id_as_text(int32_t id);

const char *rules_roles_text(bool is_broker, bool is_controller);
bool node_has_report(const struct image *image, int32_t id);
/* false: this node has to report its configs. */
bool node_report_is_current(const struct image *image, int32_t id, const char *roles,
                            const struct config *config);
struct rule_nodes rule_nodes_of(const struct image *image, struct arena *arena); /* Those with a report. */

bool rule_applies(const struct cluster_rule *rule, const struct rule_node *node);
const char *rule_reported(const struct image *image, const struct cluster_rule *rule, int32_t id);
const char *rule_dynamic(const struct image *image, const struct cluster_rule *rule, int32_t id,
                         struct arena *arena);
/* What that node would use by itself: a dynamic config, its file, or the default. Never NULL. */
const char *rule_on_node(const struct image *image, const struct cluster_rule *rule, int32_t id,
                         struct arena *arena);

/* ---- rules_image.c: what the controller has derived ---- */

const char *rules_value(const struct image *image, const char *set, const char *name); /* NULL: none. */
/* Of a broker config. NULL: this node's own value holds. */
const char *rule_in_force(const struct settings *settings, const char *name);
int64_t cluster_setting_int(const struct settings *settings, const char *name); /* That, or its own. */
/* In settings.c. Also while compaction waits for the brokers to agree, if this broker would compact. */
bool topic_requires_keys(const struct settings *settings, struct str topic);

const char *broker_differs_in(const struct image *image, int32_t id); /* A config's name, or NULL. */
/* It differs from the cluster, or its address is wrong. */
bool broker_is_misconfigured(const struct image *image, int32_t id);

#endif
