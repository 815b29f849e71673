/* registry_topic.c - see registry_topic.h. */
#include "broker/controller/registry_topic.h"

#include "broker/metadata/levels.h"

static bool is_true(const struct topic_configs *configs, const char *key)
{
    return str_is(configs->get(configs, key), "true");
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
    return NULL;
}

/* AlterConfigs deletes every config that it does not name, and would turn on retention as it lifts the guard.
 */
static int16_t check_release(const struct controller *controller, const struct topic_configs *configs,
                             struct buf *why)
{
    if (!topic_is_registry_managed(controller->image, configs->topic) ||
        str_is(configs->get(configs, "cleanup.policy"), "compact"))
        return KE_NONE;

    buf_printf(why,
               "This request would delete or change both " REGISTRY_MANAGED " and cleanup.policy=compact, so "
               "retention could delete schemas. Keep cleanup.policy=compact in it, or use "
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
    if (is_true(configs, REGISTRY_MANAGED))
        controller_raise_level(controller, CAIRN_SCHEMAS);
}
