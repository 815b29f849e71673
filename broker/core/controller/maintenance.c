/* maintenance.c - see maintenance.h. */
#include "broker/core/controller/maintenance.h"

#include "broker/base/metadata/reach.h"
#include "common/vec.h"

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
    if (until_ms > 0)
        log_event(controller->logger, LOG_INFO, "controller",
                  "a broker is in maintenance; moving its partition leadership to other brokers",
                  "broker=%d duration_ms=%lld", broker_id, (long long)(until_ms - controller->wall_ms));
    else
        log_event(controller->logger, LOG_INFO, "controller", "the maintenance of a broker has ended",
                  "broker=%d", broker_id);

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

bool maintenance_covers(const struct image *image, struct maintenance_scope scope, int32_t broker_id)
{
    if (str_empty(scope.rack))
        return broker_id == scope.broker_id;

    const struct meta_broker *broker = image_broker(image, broker_id);
    return broker && str_eq(broker->rack, scope.rack);
}

/* All brokers are marked before any election, so that no leadership moves from one of them to another. */
static bool mark_all(struct controller *controller, struct maintenance_scope scope, int64_t until_ms)
{
    VEC(int32_t) ids = {0};
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&controller->image->brokers, &at, &broker);) {
        bool changes = until_ms > 0 || broker->info.repairs_held_until_ms > 0;
        if (changes && maintenance_covers(controller->image, scope, broker->info.id))
            vec_push(&ids, broker->info.id);
    }

    for (size_t i = 0; i < ids.count; i++)
        mark(controller, ids.items[i], until_ms);
    for (size_t i = 0; i < ids.count; i++)
        hold_elections(controller, ids.items[i]);

    bool has_marked = ids.count > 0;
    vec_free(&ids);
    return has_marked;
}

void maintenance_begin(struct controller *controller, struct maintenance_scope scope, int64_t until_ms)
{
    verify(until_ms > 0);
    mark_all(controller, scope, until_ms);
}

bool maintenance_end(struct controller *controller, struct maintenance_scope scope)
{
    return mark_all(controller, scope, 0);
}
