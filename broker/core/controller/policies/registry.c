/*
 * registry.c - records what metadata/registry_ids.h describes, and keeps _schemas fit for the schema registry
 * that manages it. These are two policies, since their records have different places in the order. PURE.
 */
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/registry_ids.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/rules.h"
#include "broker/core/controller/policies/policies.h"

#include <stdio.h>

/* ---- schema ids ---- */

static void set_number(struct controller *controller, const char *key, int64_t number)
{
    char text[sizeof "-9223372036854775808"];

    snprintf(text, sizeof text, "%lld", (long long)number);
    controller_set_config(controller, RESOURCE_CONTROLLER, STR(REGISTRY_IDS), str_of(key), str_of(text));
}

/* _schemas is deleted, begins or ceases to be managed, or gets a leader that may lack records. */
static void fork_ids(struct controller *controller)
{
    if (!image_checks_nodes(controller->image))
        return;

    set_number(controller, REGISTRY_IDS_KEY_FLOOR,
               image_registry_id(controller->image, REGISTRY_IDS_KEY_HIGHEST));
    set_number(controller, REGISTRY_IDS_KEY_FORK, controller->image->next_offset);
}

/* A broker reports the highest id by IncrementalAlterConfigs, on the set that holds it. */
static bool is_id_report(const struct controller *controller, const config_resource *resource)
{
    (void)controller;
    return resource->resource_type == RESOURCE_CONTROLLER && str_is(resource->resource_name, REGISTRY_IDS);
}

static int16_t take_id_report(struct controller *controller, const config_resource *resource,
                              bool validate_only, struct buf *why)
{
    const struct incremental_alter_configs_request_config *config = resource->configs.items;
    int32_t id = 0;
    (void)why;

    if (!controller_may(controller, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return KE_CLUSTER_AUTHORIZATION_FAILED;
    if (!image_checks_nodes(controller->image))
        return KE_UNSUPPORTED_VERSION;
    if (resource->configs.count != 1 || !str_is(config->name, REGISTRY_IDS_KEY_HIGHEST) ||
        str_empty(config->value) || !item_number(config->value, &id))
        return KE_INVALID_REQUEST;

    int32_t known_id = image_registry_id(controller->image, REGISTRY_IDS_KEY_HIGHEST);
    if (id == 0 || id < known_id)
        return KE_INVALID_CONFIG;

    if (!validate_only && id > known_id)
        set_number(controller, REGISTRY_IDS_KEY_HIGHEST, id);
    return KE_NONE;
}

static void on_data_loss(struct controller *controller, struct str topic)
{
    if (str_is(topic, REGISTRY_TOPIC))
        fork_ids(controller);
}

static void before_removal(struct controller *controller, const struct topic *topic)
{
    if (topic->partition_count == 1)
        on_data_loss(controller, str_of(topic->name));
}

const struct policy registry_ids_policy = {.owns_resource = is_id_report,
                                           .alter_resource = take_id_report,
                                           .before_removal = before_removal,
                                           .on_data_loss = on_data_loss};

/* ---- the topic ---- */

static bool is_true(const struct next_topic *next, const char *key)
{
    return str_is(next_topic_config(next, key), "true");
}

static int64_t number_before(const struct image *image, const char *key)
{
    return config_number(str_of(image_config(image, RESOURCE_TOPIC, STR(REGISTRY_TOPIC), key)));
}

/* With two replicas, min.insync.replicas=1 is the only way to take changes while a broker is down. */
static const char *why_less_durable(const struct image *image, const struct next_topic *next)
{
    const struct topic *topic = image_topic(image, next->name);
    const char *flush = "flush.messages", *min_isr = "min.insync.replicas";

    if (!topic || !topic_is_registry_managed(image, next->name))
        return NULL;

    if (number_before(image, flush) == 1 && config_number(next_topic_config(next, flush)) != 1)
        return "keeps flush.messages=1, without which an older release could lose a schema id in a power "
               "failure. To change it anyway, first delete " REGISTRY_MANAGED;

    bool has_spare_replica = topic->partitions[0].replicas.count > 2;
    if (has_spare_replica && number_before(image, min_isr) > 1 &&
        config_number(next_topic_config(next, min_isr)) < 2)
        return "keeps min.insync.replicas above 1, because one failed disk could lose a schema id. To change "
               "it "
               "anyway, first delete " REGISTRY_MANAGED;
    return NULL;
}

/* The topic's own cleanup.policy counts, since a broker's default can change. It also rules out tiering. */
static const char *why_unfit(const struct controller *controller, const struct next_topic *next)
{
    struct mirrored_topic mirrored = image_mirrored_topic(controller->image, next->name);

    if (!str_is(next->name, REGISTRY_TOPIC))
        return "is only valid for the topic " REGISTRY_TOPIC;
    if (mirrored_is_read_only(&mirrored))
        return "cannot be set while the topic is mirrored. Promote it first";
    if (next->partition_count > 1)
        return "needs a topic with one partition";
    if (!str_is(next_topic_config(next, "cleanup.policy"), "compact"))
        return "needs the topic config cleanup.policy=compact, because retention would delete schemas";
    if (is_true(next, "unclean.leader.election.enable"))
        return "needs unclean.leader.election.enable=false, because a schema id could be given twice";
    if (is_true(next, WRITE_CACHING))
        return "needs " WRITE_CACHING "=false, because a power failure could lose a schema id";
    return why_less_durable(controller->image, next);
}

/* AlterConfigs deletes every config that it does not name, and would turn on retention as it lifts the guard.
 */
static int16_t check_release(const struct controller *controller, const struct next_topic *next,
                             struct buf *why)
{
    if (!topic_is_registry_managed(controller->image, next->name))
        return KE_NONE;

    if (str_is(next_topic_config(next, "cleanup.policy"), "compact")) {
        const char *reason = why_less_durable(controller->image, next);
        if (reason)
            buf_printf(why, REGISTRY_MANAGED "=true %s, in a request of its own.", reason);
        return reason ? KE_INVALID_CONFIG : KE_NONE;
    }

    buf_printf(why,
               "This request would delete or change both " REGISTRY_MANAGED " and cleanup.policy=compact, so "
               "retention could delete schemas. Keep the topic's other configs in it, or use "
               "IncrementalAlterConfigs to change one config at a time.");
    return KE_INVALID_CONFIG;
}

static int16_t check_configs(const struct controller *controller, const struct next_topic *next,
                             struct buf *why)
{
    if (!is_true(next, REGISTRY_MANAGED))
        return check_release(controller, next, why);

    const char *reason = why_unfit(controller, next);
    if (reason) {
        buf_printf(why, REGISTRY_MANAGED "=true %s.", reason);
        return KE_INVALID_CONFIG;
    }
    return controller_supports_level(controller, CAIRN_SCHEMAS, why) ? KE_NONE : KE_INVALID_CONFIG;
}

static void prepare_configs(struct controller *controller, const struct next_topic *next)
{
    bool is_managed = is_true(next, REGISTRY_MANAGED);
    if (is_managed)
        controller_raise_level(controller, CAIRN_SCHEMAS);

    bool exists = image_topic(controller->image, next->name) != NULL;
    if (exists && is_managed != topic_is_registry_managed(controller->image, next->name))
        fork_ids(controller);

    /* The config decides whether an unclean election is allowed. */
    bool had_config = image_config(controller->image, RESOURCE_TOPIC, next->name, REGISTRY_MANAGED) != NULL;
    for (int32_t i = 0; exists && i < next->edit_count; i++)
        if (str_is(next->edits[i].key, REGISTRY_MANAGED))
            controller->review_due |= had_config || next->edits[i].value.size >= 0;
}

static int16_t check_topic(const struct controller *controller, const struct next_topic *next,
                           struct buf *why)
{
    if (next->action != TOPIC_ADD_PARTITIONS || !topic_is_registry_managed(controller->image, next->name))
        return KE_NONE;

    buf_printf(why, "The schema registry needs exactly one partition.");
    return KE_INVALID_PARTITIONS;
}

static const char *why_no_loss(const struct controller *controller, struct str topic)
{
    if (!topic_is_registry_managed(controller->image, topic))
        return NULL;
    return "This could lose schemas that records refer to. To do it anyway, first delete the topic's "
           "config " REGISTRY_MANAGED ".";
}

static const char *why_no_unclean_election(const struct controller *controller, struct str topic,
                                           const struct meta_partition *requested)
{
    /* Before this level, the registry would not learn that it has to skip ids. */
    bool may_accept_loss = requested && (image_checks_nodes(controller->image) || requested->blank.count > 0);
    return may_accept_loss ? NULL : why_no_loss(controller, topic);
}

static int32_t level_in_use(const struct image *image)
{
    return topic_is_registry_managed(image, STR(REGISTRY_TOPIC)) ? CAIRN_SCHEMAS : 0;
}

const struct policy registry_policy = {.check_topic = check_topic,
                                       .check_configs = check_configs,
                                       .prepare_configs = prepare_configs,
                                       .why_no_deletion = why_no_loss,
                                       .why_no_unclean_election = why_no_unclean_election,
                                       .level_in_use = level_in_use};
