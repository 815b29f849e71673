/* decommission.c - unregisters a broker without stranding a partition. PURE. */

#include "broker/base/metadata/cordons.h"
#include "broker/core/controller/policy.h"

/* A replica that a reassignment is still filling does not count, nor does one on an unregistered broker. */
static bool is_only_replica(const struct image *image, const struct meta_partition *partition, int32_t id)
{
    for (int32_t i = 0; i < partition->replicas.count; i++) {
        int32_t other = partition->replicas.ids[i];
        bool is_filling = ids_has(&partition->adding, other) && !meta_counts_on(partition, other);
        if (other != id && !is_filling && image_broker(image, other))
            return false;
    }
    return ids_has(&partition->replicas, id);
}

static int64_t count_only_replicas(const struct image *image, int32_t id)
{
    const struct topic *topic;
    int64_t count = 0;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            count += is_only_replica(image, &topic->partitions[i], id);
    return count;
}

void decommission_unregister(struct controller *controller, const struct unregister_broker_request *request,
                             struct arena *arena, struct unregister_broker_response *response)
{
    int32_t id = request->broker_id;
    const struct meta_broker *broker = image_broker(controller->image, id);
    int64_t stranded = broker ? count_only_replicas(controller->image, id) : 0;
    if (stranded) {
        response->error_code = KE_INVALID_REQUEST;
        response->error_message =
            arena_printf(arena,
                         "Broker %d has the only replica of %lld partitions. Start it and run `cairn broker "
                         "remove %d`. If its disk is lost, delete those topics with --permanent, also "
                         "deleted ones, or start it with an "
                         "empty one.",
                         id, (long long)stranded, id);
        return;
    }

    /* A later node with this id does not inherit the cordon. A running one registers again, and keeps it. */
    if (broker && (broker->fenced || broker->in_shutdown) && broker_has_cordon_config(controller->image, id))
        controller_set_config(controller, RESOURCE_BROKER, arena_printf(arena, "%d", id), STR(CORDON_CONFIG),
                              STR_NULL);

    if (broker)
        policies_call(controller, before_unregister, broker);
    response->error_code = controller_unregister(controller, id);
}
