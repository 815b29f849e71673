/* import_review.c - what Cairn cannot take from Kafka's metadata as it is; see import_metadata.h. */
#include "broker/base/metadata/resources.h"
#include "broker/tools/cli/migrate/import_metadata.h"

#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/validation.h"
#include "broker/core/controller/controller.h"
#include "common/minmax.h"

enum { METADATA_KAFKA_4_0 = 22, METADATA_KAFKA_SUBNETS = 32 };

struct review {
    struct image *image;
    struct findings *findings;
    struct arena arena;
    VEC(struct meta_record) changes; /* Applied at the end: a map must not change while it is iterated. */
};

/* ---- features ---- */

static void set_level(struct review *review, struct str name, int32_t level)
{
    vec_push(&review->changes, ((struct meta_record){.type = META_FEATURE,
                                                     .feature = {arena_str(&review->arena, name), level}}));
}

static void review_features(struct review *review, int16_t kraft_version)
{
    struct str name;
    void *value;
    for (size_t at = 0; map_next_key(&review->image->features, &at, &name, &value);)
        if (!feature_range(name)) {
            findings_differ(review->findings, "feature %.*s is not carried: Cairn does not have it",
                            STR_ARG(name));
            set_level(review, name, 0);
        }
    for (size_t i = 0; i < feature_count; i++) {
        const struct feature_range *range = &features[i];
        int32_t level = strcmp(range->name, "kraft.version") == 0 ? kraft_version
                        : strncmp(range->name, "cairn.", 6) == 0  ? range->initial
                                                                  : image_feature(review->image, range->name);
        int32_t supported = level < range->min ? range->min : min_of(level, range->max);
        if (supported != level)
            findings_differ(review->findings,
                            "feature %s is at level %d instead of %d: Cairn supports %d to %d", range->name,
                            supported, level, range->min, range->max);
        set_level(review, str_of(range->name), supported);
    }
    if (image_feature(review->image, "metadata.version") < METADATA_KAFKA_4_0)
        findings_differ(
            review->findings,
            "configs that are not set have the defaults of Kafka 4, not those of Kafka 3: for "
            "example, log.message.timestamp.after.max.ms rejects records over an hour in the future");
}

/* ---- configs ---- */

static const struct option *option_of(int32_t type, struct str key)
{
    const struct topic_option *owned = type == RESOURCE_TOPIC ? topic_option(key) : group_option(key);
    return type == RESOURCE_BROKER           ? broker_option(key)
           : type == RESOURCE_CLIENT_METRICS ? metrics_option(key)
           : owned                           ? &owned->option
                                             : NULL;
}

static void change_config(struct review *review, const struct config_set *set, struct str key,
                          struct str value)
{
    struct arena *arena = &review->arena;
    struct meta_record record = {.type = META_CONFIG};
    record.config.type = set->type;
    record.config.name = arena_str(arena, str_of(set->name));
    record.config.key = arena_str(arena, key);
    record.config.value = arena_str(arena, value);
    vec_push(&review->changes, record);
}

static void review_value(struct review *review, const struct config_set *set, const char *what,
                         struct str key, struct str given)
{
    const struct option *option = option_of(set->type, key);
    struct str value = controller_plain_value(set->type, key, given, &review->arena);
    struct buf why = {0};
    if (!option_check(option, value, &why))
        findings_refuse(review->findings, "%s: %.*s. Change or delete it in Kafka with kafka-configs", what,
                        BUF_ARG(why));
    else if (!str_eq(value, given))
        change_config(review, set, key, value);
    buf_free(&why);
}

static void review_broker_config(struct review *review, const struct config_set *set, const char *what,
                                 struct str key, const char *value)
{
    struct dynamic_config dynamic = dynamic_config_of(key);
    bool is_path = key.size > 14 && memcmp(key.data + key.size - 14, "store.location", 14) == 0;
    if (str_is(key, "cordoned.log.dirs") && *value && strcmp(value, "*") != 0) {
        findings_differ(review->findings,
                        "%s is not carried: it names Kafka's directories. Set it again after the start",
                        what);
        change_config(review, set, key, STR_NULL);
    } else if (dynamic.effect == DYNAMIC_READ_ONLY) {
        findings_differ(review->findings, "%s is not carried: it cannot be set dynamically", what);
        change_config(review, set, key, STR_NULL);
    } else if (dynamic.effect == DYNAMIC_APPLIED) {
        review_value(review, set, what, key, str_of(value));
        if (is_path && *value && *value != '/')
            findings_differ(review->findings,
                            "%s is a relative path: start Cairn in Kafka's working directory", what);
    } else if (dynamic.effect !=
               DYNAMIC_STATIC_ONLY) { /* Those go into server.properties: import_config.c. */
        findings_differ(review->findings, "%s is carried, but has no effect in Cairn", what);
    }
}

static void review_config(struct review *review, const struct config_set *set, struct str key,
                          const char *value)
{
    struct arena arena = {0};
    const char *what = arena_printf(&arena, "config %.*s of %s %s", STR_ARG(key), resource_noun(set->type),
                                    *set->name ? set->name : "<default>")
                           .data;
    const struct option *option = option_of(set->type, key);
    if (set->type == RESOURCE_BROKER) {
        review_broker_config(review, set, what, key, value);

        /* They go into one broker's file, but decide on every node whether the HTTP API needs a login. */
        if (dynamic_defines_listeners(key))
            change_config(review, set, arena_printf(&arena, DYNAMIC_MARK_PREFIX "%.*s", STR_ARG(key)),
                          STR(DYNAMIC_MARK_SUSPENDED));
    } else if (set->type == RESOURCE_TOPIC && str_is(key, "remote.storage.enable") &&
               str_is(controller_plain_value(set->type, key, str_of(value), &arena), "true")) {
        findings_refuse(
            review->findings,
            "topic %s uses tiered storage (remote.storage.enable=true), so not all of its records are "
            "on these disks. Move this cluster with `cairn mirror`",
            set->name);
    } else if (!option || (set->type == RESOURCE_TOPIC && topic_config_is_retired(key))) {
        findings_differ(review->findings, "%s is not carried: Cairn does not have it", what);
        change_config(review, set, key, STR_NULL);
    } else {
        review_value(review, set, what, key, str_of(value));
        if (option_is_inert(option))
            findings_differ(review->findings, "%s is carried, but has no effect in Cairn", what);
    }
    arena_free(&arena);
}

static void review_configs(struct review *review)
{
    const struct config_set *set;
    for (size_t at = 0; map_next(&review->image->configs, &at, &set);) {
        struct str key;
        const char *value;
        if (set->type == RESOURCE_QUOTA || set->type == RESOURCE_SCRAM)
            continue;
        for (size_t i = 0; map_next_key(&set->values, &i, &key, &value);)
            review_config(review, set, key, value);
    }
}

/* After the features and the configs. */
static void review_registry(struct review *review)
{
    bool has_topic = image_topic(review->image, STR(REGISTRY_TOPIC)) != NULL;
    bool validates = image_has_validation_configs(review->image);

    if (has_topic)
        findings_differ(
            review->findings,
            "topic " REGISTRY_TOPIC " still belongs to the schema registry that wrote it, and "
            "schema.registry.listeners serves it read-only. To take it over with the same ids, stop "
            "that registry and run `cairn config set --topic " REGISTRY_TOPIC
            " cleanup.policy=compact " REGISTRY_MANAGED
            "=true`. If its properties have schema.compatibility.level, set that on the brokers first");
    if (validates)
        set_level(review, STR(CAIRN_FEATURE), CAIRN_SCHEMAS);
    if (validates && !has_topic)
        findings_differ(
            review->findings,
            "the configs for schema validation are carried, but there is no topic " REGISTRY_TOPIC
            ", so topics that validate reject records until their schemas are registered in Cairn");
}

/* ---- partitions ---- */

static bool is_among(const struct id_list *list, const struct id_list *replicas)
{
    for (int32_t i = 0; i < list->count; i++)
        if (list->ids[i] == IMPORT_INVALID_REPLICA || !ids_has(replicas, list->ids[i]))
            return false;
    return true;
}

/*
 * Kafka also keeps the last leader in LastKnownElr while it is eligible. In Cairn that list has only replicas
 * that may have lost records.
 */
static void trim_eligible(struct meta_partition *partition)
{
    const struct id_list eligible = partition->eligible, last = partition->last_eligible;
    for (int32_t i = 0; i < eligible.count; i++)
        if (!ids_has(&partition->replicas, eligible.ids[i]) || ids_has(&partition->isr, eligible.ids[i]))
            ids_remove(&partition->eligible, eligible.ids[i]);
    for (int32_t i = 0; i < last.count; i++)
        if (!ids_has(&partition->replicas, last.ids[i]) || ids_has(&partition->isr, last.ids[i]) ||
            ids_has(&partition->eligible, last.ids[i]))
            ids_remove(&partition->last_eligible, last.ids[i]);
}

static const char *partition_fault(const struct meta_partition *partition)
{
    const struct id_list *replicas = &partition->replicas;
    if (!is_among(replicas, replicas))
        return "has more than 12 replicas, which is Cairn's limit. Reassign it in Kafka";
    bool consistent = is_among(&partition->isr, replicas) && is_among(&partition->adding, replicas) &&
                      is_among(&partition->removing, replicas) && partition->leader_epoch >= 0 &&
                      partition->partition_epoch >= 0 &&
                      (partition->leader == -1 || ids_has(&partition->isr, partition->leader));
    return consistent ? NULL : "has a leader, ISR or epoch that contradicts its replicas";
}

/* Returns a leader epoch above those of all partitions. */
static int32_t review_partitions(struct review *review)
{
    const struct topic *topic;
    int32_t fresh_epoch = review->image->fresh_epoch;
    for (size_t at = 0; map_next(&review->image->topics, &at, &topic);) {
        if (topic->partition_count == 0)
            findings_refuse(review->findings, "topic %s has no partitions in the metadata log", topic->name);
        for (int32_t i = 0; i < topic->partition_count; i++) {
            struct meta_record record = {.type = META_PARTITION, .partition = topic->partitions[i]};
            const char *fault = partition_fault(&record.partition);
            if (fault)
                findings_refuse(review->findings, "partition %s-%d %s", topic->name, i, fault);
            if (record.partition.leader_epoch >= fresh_epoch)
                fresh_epoch = record.partition.leader_epoch + 1;
            trim_eligible(&record.partition);
            image_apply(review->image, &record);
        }
    }
    return fresh_epoch;
}

/* ---- ACLs ---- */

static bool has_subnet(const struct acl *acl)
{
    return acl->host.size > 0 && memchr(acl->host.data, '/', (size_t)acl->host.size);
}

static void add_acl(struct review *review, const struct acl *acl)
{
    struct meta_record record = {.type = META_ACL, .acl = *acl};
    if (image_fits(review->image, &record))
        image_apply(review->image, &record);
}

/* Kafka 4.3 compares hosts as text, so a subnet matches no client there. After all other ACLs are added. */
static void review_subnet(struct review *review, struct acl acl)
{
    const char *what = arena_printf(&review->arena, "%.*s to %s on %s %.*s from %.*s", STR_ARG(acl.principal),
                                    acl_operation_name(acl.operation), acl_resource_name(acl.resource),
                                    STR_ARG(acl.name), STR_ARG(acl.host))
                           .data;
    if (acl.permission == ACL_DENY) {
        findings_differ(
            review->findings,
            "the ACL that denies %s takes effect: Kafka 4.3 has no subnets in ACLs, but Cairn has", what);
    } else if (map_get_str(&review->image->acls.sets[acl.resource][acl.pattern], acl.name)) {
        findings_differ(review->findings,
                        "the ACL that allows %s is not carried: it allows nothing in Kafka 4.3, which has no "
                        "subnets in ACLs. To allow the subnet, add the ACL again after the start",
                        what);
    } else {
        acl.host = STR("none");
        add_acl(review, &acl);
        findings_differ(
            review->findings,
            "the ACL that allows %s gets the host \"none\": it allows nothing in Kafka 4.3, which "
            "has no subnets in ACLs, and without any ACL allow.everyone.if.no.acl.found would "
            "apply. To allow the subnet, add the ACL again after the start",
            what);
    }
}

/*
 * An ACL that is left out could open a resource: it may deny, or be the only one that keeps
 * allow.everyone.if.no.acl.found from applying.
 */
static void review_acls(struct review *review, const struct map *acls)
{
    const struct acl *acl;
    bool had_subnets = image_feature(review->image, "metadata.version") >= METADATA_KAFKA_SUBNETS;
    for (size_t at = 0; map_next(acls, &at, &acl);) {
        const char *fault = acl_fault(acl);
        if (fault)
            findings_refuse(
                review->findings,
                "the ACL of %.*s from host %.*s on %s %.*s is not valid in Cairn: %s. Delete it in "
                "Kafka with kafka-acls",
                STR_ARG(acl->principal), STR_ARG(acl->host), acl_resource_name(acl->resource),
                STR_ARG(acl->name), fault);
        else if (had_subnets || !has_subnet(acl) || acl->permission == ACL_DENY)
            add_acl(review, acl);
    }
    for (size_t at = 0; map_next(acls, &at, &acl);)
        if (!had_subnets && has_subnet(acl) && !acl_fault(acl))
            review_subnet(review, *acl);
}

void import_review(struct kafka_metadata *metadata, const char *cluster_id, struct findings *findings)
{
    struct review review = {.image = metadata->image, .findings = findings};
    struct str what;
    const char *reason;
    if (metadata->migrating)
        findings_refuse(findings,
                        "the cluster is migrating from ZooKeeper. Finalize that migration first, or "
                        "move the cluster with `cairn mirror`");
    if (metadata->early.count > 0)
        findings_refuse(findings, "the metadata log lacks partitions of a topic: their indexes have a gap");
    if (metadata->torn_bytes > 0)
        findings_differ(findings,
                        "the last %lld bytes of the metadata log are an unfinished write, and are left out",
                        (long long)metadata->torn_bytes);
    if (metadata->pending.size > 0)
        findings_differ(findings, "an unfinished transaction at the end of the metadata log is aborted");
    for (size_t at = 0; map_next_key(&metadata->dropped, &at, &what, &reason);)
        findings_differ(findings, "%.*s is not carried: %s", STR_ARG(what), reason);
    review_features(&review, metadata->kraft_version);
    review_configs(&review);
    review_registry(&review);
    review_acls(&review, &metadata->acls);
    int32_t fresh_epoch = review_partitions(&review);
    vec_push(&review.changes,
             ((struct meta_record){.type = META_CLUSTER, .cluster = {str_of(cluster_id), fresh_epoch}}));
    for (size_t i = 0; i < review.changes.count; i++) {
        verify(image_fits(review.image, &review.changes.items[i]));
        image_apply(review.image, &review.changes.items[i]);
    }
    vec_free(&review.changes);
    arena_free(&review.arena);
}
