/* maintenance.c - see maintenance.h. */
#include "broker/core/controller/maintenance.h"

#include "broker/base/metadata/reach.h"

bool maintenance_has(const struct image *image, int32_t broker_id)
{
    const struct meta_broker *broker = image_broker(image, broker_id);
    return broker && broker->in_maintenance;
}

/* Nobody could follow a leader that other brokers do not reach. */
static bool should_not_lead(const struct image *image, int32_t broker_id)
{
    return maintenance_has(image, broker_id) || broker_reach(image, broker_id) == REACH_NO;
}

void maintenance_spare_leader(const struct controller *controller, struct meta_partition *next)
{
    if (next->leader < 0 || !should_not_lead(controller->image, next->leader))
        return;

    for (int32_t i = 0; i < next->replicas.count; i++) {
        int32_t id = next->replicas.ids[i];
        if (ids_has(&next->isr, id) && controller_is_able(controller, next, id) &&
            !should_not_lead(controller->image, id)) {
            next->leader = id;
            return;
        }
    }
}

static void mark(struct controller *controller, int32_t broker_id, int64_t until_ms)
{
    struct meta_record record = {.type = META_BROKER, .broker = *image_broker(controller->image, broker_id)};
    record.broker.in_maintenance = until_ms > 0;
    record.broker.repairs_held_until_ms = until_ms;
    controller_decide(controller, &record);
}

/* With the broker out of maintenance, it can also take over from another one that is in it. */
static void hold_elections(struct controller *controller, int32_t broker_id)
{
    bool returns = !maintenance_has(controller->image, broker_id);
    struct topic *topic;

    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *now = &topic->partitions[i];
            bool is_preferred = returns && now->replicas.ids[0] == broker_id && now->leader != broker_id;
            if (!ids_has(&now->isr, broker_id) ||
                !(is_preferred || maintenance_has(controller->image, now->leader)))
                continue;

            struct meta_partition next = *now;
            controller_settle(controller, topic, &next, is_preferred ? ELECT_PREFERRED : ELECT_NEEDED);
            topic = image_topic_by_id(controller->image, next.topic_id);
        }
}

void maintenance_begin(struct controller *controller, int32_t broker_id, int64_t until_ms)
{
    verify(until_ms > 0);
    log_event(controller->logger, LOG_INFO, "controller",
              "a broker is in maintenance; moving its partition leadership to other brokers",
              "broker=%d duration_ms=%lld", broker_id, (long long)(until_ms - controller->wall_ms));

    mark(controller, broker_id, until_ms);
    hold_elections(controller, broker_id);
}

void maintenance_end(struct controller *controller, int32_t broker_id)
{
    log_event(controller->logger, LOG_INFO, "controller", "the maintenance of a broker has ended",
              "broker=%d", broker_id);

    mark(controller, broker_id, 0);
    hold_elections(controller, broker_id);
}
