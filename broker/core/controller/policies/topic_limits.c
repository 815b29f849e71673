/*
 * topic_limits.c - the configs topic.policy.*, in place of Kafka's policy plug-ins (KIP-108, KIP-133).
 *
 * One rule serves all three: a request is refused if it leaves the topic beyond a limit, and further beyond
 * it than the topic was. So an older topic can be changed in other ways, moved towards the limit, and
 * undeleted. PURE.
 */
#include "broker/base/metadata/registry_topic.h"
#include "broker/core/controller/policies/policies.h"

#define MIN_FACTOR "topic.policy.min.replication.factor"
#define MAX_PARTITIONS "topic.policy.max.partitions"
#define MAX_RETENTION "topic.policy.max.retention.ms"

static int64_t limit_of(const struct controller *controller, const char *name, int64_t otherwise)
{
    const char *value = broker_setting(&controller->settings, name);
    return value && *value ? config_number(str_of(value)) : otherwise;
}

static bool deletes_by_age(const struct controller *controller, const struct next_topic *topic)
{
    struct str own = next_topic_config(topic, "cleanup.policy"), item;
    if (own.size < 0)
        return topic_setting_has(&controller->settings, STR(""), "cleanup.policy", "delete");

    char *list = mem_copy_str(own);
    bool found = false;
    for (const char *at = list; !found && list_next(&at, &item);)
        found = str_is(item, "delete");

    mem_free(list);
    return found;
}

/* INT64_MAX: records can stay for ever. For a tiered topic, retention.ms covers the remote store too. */
static int64_t retention_of(const struct controller *controller, const struct next_topic *topic)
{
    struct str own = next_topic_config(topic, "retention.ms");
    int64_t ms = own.size >= 0 ? config_number(own)
                               : topic_setting_int(&controller->settings, STR(""), "retention.ms");

    return ms >= 0 && deletes_by_age(controller, topic) ? ms : INT64_MAX;
}

static bool has_too_few_replicas(const struct controller *controller, const struct next_topic *next,
                                 struct buf *why)
{
    int64_t limit = limit_of(controller, MIN_FACTOR, 0);
    bool is_lowered = next->action == TOPIC_CREATE || next->replication_factor < next->former_factor;
    bool is_valid = next->replication_factor > 0; /* Otherwise a later check has a better error. */
    if (!is_lowered || !is_valid || next->replication_factor >= limit)
        return false;

    buf_printf(why, "A replication factor of %d is below " MIN_FACTOR "=%lld.", next->replication_factor,
               (long long)limit);
    return true;
}

static bool has_too_many_partitions(const struct controller *controller, const struct next_topic *next,
                                    struct buf *why)
{
    int64_t limit = limit_of(controller, MAX_PARTITIONS, INT64_MAX);
    bool is_raised = next->action == TOPIC_CREATE || next->action == TOPIC_ADD_PARTITIONS;
    if (!is_raised || next->partition_count <= limit)
        return false;

    buf_printf(why, "%d partitions are more than " MAX_PARTITIONS "=%lld.", next->partition_count,
               (long long)limit);
    return true;
}

static bool keeps_too_long(const struct controller *controller, const struct next_topic *next,
                           struct buf *why)
{
    int64_t limit = limit_of(controller, MAX_RETENTION, INT64_MAX);
    if (limit == INT64_MAX)
        return false;

    struct next_topic former = next_topic_of(controller, TOPIC_ALTER_CONFIGS, next->name);
    int64_t ms = retention_of(controller, next);
    if (ms <= limit || (next->action != TOPIC_CREATE && ms <= retention_of(controller, &former)))
        return false;

    bool is_default = next_topic_config(next, "retention.ms").size < 0;
    if (!deletes_by_age(controller, next))
        buf_printf(why, "A cleanup.policy without delete");
    else
        buf_printf(why, "%sretention.ms=%lld", is_default ? "The default " : "",
                   ms == INT64_MAX ? -1LL : (long long)ms);
    buf_printf(why, " keeps records for longer than " MAX_RETENTION "=%lld.", (long long)limit);
    return true;
}

static int16_t check_topic(const struct controller *controller, const struct next_topic *next,
                           struct buf *why)
{
    bool is_internal = topic_is_internal(next->new_name) || str_is(next->new_name, REGISTRY_TOPIC);
    bool is_missing = next->action != TOPIC_CREATE && next->partition_count == 0;
    if (controller->serves_super_user || is_internal || is_missing)
        return KE_NONE;

    bool violates = has_too_few_replicas(controller, next, why) ||
                    has_too_many_partitions(controller, next, why) || keeps_too_long(controller, next, why);
    return violates ? KE_POLICY_VIOLATION : KE_NONE;
}

const struct policy topic_limits_policy = {.check_topic = check_topic};
