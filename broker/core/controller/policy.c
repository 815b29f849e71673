/* policy.c - see policy.h. */
#include "broker/core/controller/policy.h"

#include "broker/base/metadata/deleted_topics.h"

struct next_topic next_topic_of(const struct controller *controller, enum topic_action action,
                                struct str name)
{
    struct next_topic next = {.action = action, .image = controller->image, .name = name, .new_name = name};
    const struct topic *topic = image_any_topic(controller->image, name);

    if (topic && topic->partition_count > 0) {
        next.partition_count = topic->partition_count;
        next.replication_factor = topic->partitions[0].replicas.count - topic->partitions[0].removing.count;
        next.former_factor = next.replication_factor;
    }
    return next;
}

struct str next_topic_config(const struct next_topic *next, const char *key)
{
    for (int32_t i = next->edit_count; i-- > 0;)
        if (str_is(next->edits[i].key, key))
            return next->edits[i].value;
    return next->action == TOPIC_CREATE ? STR_NULL
                                        : str_of(image_config(next->image, RESOURCE_TOPIC, next->name, key));
}

static int16_t check_lags(const struct next_topic *next, struct buf *why)
{
    struct str least = next_topic_config(next, "min.compaction.lag.ms");
    struct str most = next_topic_config(next, "max.compaction.lag.ms");
    if (least.size <= 0 || most.size <= 0 || config_number(least) <= config_number(most))
        return KE_NONE;

    buf_printf(why,
               "conflict topic config setting min.compaction.lag.ms (%lld) > max.compaction.lag.ms (%lld)",
               (long long)config_number(least), (long long)config_number(most));
    return KE_INVALID_CONFIG;
}

int16_t policies_check_topic(const struct controller *controller, const struct next_topic *next,
                             struct arena *arena, struct str *message)
{
    struct buf why = {0};
    int16_t error = KE_NONE;

    if (next->action == TOPIC_CREATE || next->action == TOPIC_ALTER_CONFIGS) {
        error = check_lags(next, &why);
        policies_ask(error, controller, check_configs, next, &why);
    }
    policies_ask(error, controller, check_topic, next, &why);

    if (error)
        *message = arena_str(arena, (struct str){(char *)why.data, (int32_t)why.size});
    buf_free(&why);
    return error;
}
