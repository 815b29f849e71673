/* registry_topic.c - see registry_topic.h. */
#include "broker/core/controller/registry_topic.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/rules.h"
#include "broker/core/controller/registry_ids.h"

#include <stdlib.h>

static bool is_true(const struct topic_configs *configs, const char *key)
{
    return str_is(configs->get(configs, key), "true");
}

/* Returns 0 for a config that the topic does not have. */
static long long number_of(struct str value)
{
    char text[64];

    if (value.size <= 0)
        return 0;
    text_join(text, sizeof text, value, "");
    return strtoll(text, NULL, 10);
}

static long long number_before(const struct image *image, const char *key)
{
    const char *value = image_config(image, RESOURCE_TOPIC, STR(REGISTRY_TOPIC), key);
    return value ? number_of(str_of(value)) : 0;
}

/* With two replicas, min.insync.replicas=1 is the only way to take changes while a broker is down. */
static const char *why_less_durable(const struct image *image, const struct topic_configs *configs)
{
    const struct topic *topic = image_topic(image, configs->topic);
    const char *flush = "flush.messages", *min_isr = "min.insync.replicas";

    if (!topic || !topic_is_registry_managed(image, configs->topic))
        return NULL;

    if (number_before(image, flush) == 1 && number_of(configs->get(configs, flush)) != 1)
        return "keeps flush.messages=1, without which an older release could lose a schema id in a power "
               "failure. To change it anyway, first delete " REGISTRY_MANAGED;

    bool has_spare_replica = topic->partitions[0].replicas.count > 2;
    if (has_spare_replica && number_before(image, min_isr) > 1 &&
        number_of(configs->get(configs, min_isr)) < 2)
        return "keeps min.insync.replicas above 1, because one failed disk could lose a schema id. To change "
               "it "
               "anyway, first delete " REGISTRY_MANAGED;
    return NULL;
}

/* The topic's own cleanup.policy counts, since a broker's default can change. It also rules out tiering. */
static const char *why_unfit(const struct controller *controller, const struct topic_configs *configs,
                             int32_t partition_count)
{
    struct mirrored_topic mirrored = image_mirrored_topic(controller->image, configs->topic);

    if (!str_is(configs->topic, REGISTRY_TOPIC))
        return "is only valid for the topic " REGISTRY_TOPIC;
    if (mirrored_is_read_only(&mirrored))
        return "cannot be set while the topic is mirrored. Promote it first";
    if (partition_count > 1)
        return "needs a topic with one partition";
    if (!str_is(configs->get(configs, "cleanup.policy"), "compact"))
        return "needs the topic config cleanup.policy=compact, because retention would delete schemas";
    if (is_true(configs, "unclean.leader.election.enable"))
        return "needs unclean.leader.election.enable=false, because a schema id could be given twice";
    if (is_true(configs, WRITE_CACHING))
        return "needs " WRITE_CACHING "=false, because a power failure could lose a schema id";
    return why_less_durable(controller->image, configs);
}

/* AlterConfigs deletes every config that it does not name, and would turn on retention as it lifts the guard.
 */
static int16_t check_release(const struct controller *controller, const struct topic_configs *configs,
                             struct buf *why)
{
    if (!topic_is_registry_managed(controller->image, configs->topic))
        return KE_NONE;

    if (str_is(configs->get(configs, "cleanup.policy"), "compact")) {
        const char *reason = why_less_durable(controller->image, configs);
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

int16_t controller_check_registry(const struct controller *controller, const struct topic_configs *configs,
                                  int32_t partition_count, struct buf *why)
{
    if (!is_true(configs, REGISTRY_MANAGED))
        return check_release(controller, configs, why);

    const char *reason = why_unfit(controller, configs, partition_count);
    if (reason) {
        buf_printf(why, REGISTRY_MANAGED "=true %s.", reason);
        return KE_INVALID_CONFIG;
    }
    return controller_supports_level(controller, CAIRN_SCHEMAS, why) ? KE_NONE : KE_INVALID_CONFIG;
}

void controller_prepare_registry(struct controller *controller, const struct topic_configs *configs)
{
    bool is_managed = is_true(configs, REGISTRY_MANAGED);
    if (is_managed)
        controller_raise_level(controller, CAIRN_SCHEMAS);

    bool exists = image_topic(controller->image, configs->topic) != NULL;
    if (exists && is_managed != topic_is_registry_managed(controller->image, configs->topic))
        controller_fork_registry(controller);
}
