/*
 * restored.c - which brokers a restored cluster admits.
 *
 * A directory from before the restore has other records at the same offsets and epochs, so it may not even
 * follow. A broker that has skipped the restore has to stay restorable while it has a last replica. PURE.
 */
#include "broker/core/controller/controller.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/restored_brokers.h"
#include "broker/base/metadata/tiers.h"
#include "common/bugs.h"

static const char *topic_of(const struct image *image, const struct meta_partition *partition)
{
    return image_topic_by_id(image, partition->topic_id)->name;
}

static bool is_in_checkpoints(const struct image *image, struct str topic)
{
    return topic_is_registry_managed(image, topic) || str_is(topic, "__share_group_state");
}

/* All other topics come back empty. */
static bool is_restored(const struct image *image, const struct meta_partition *partition)
{
    struct str topic = str_of(topic_of(image, partition));
    return image_is_tiered(image, topic) || image_is_backed_up(image, topic) ||
           is_in_checkpoints(image, topic) || str_is(topic, BACKUP_OFFSETS_TOPIC);
}

static bool is_last_replica(const struct image *image, const struct meta_partition *partition,
                            int32_t broker_id)
{
    if (partition->leader >= 0 || !ids_has(&partition->replicas, broker_id))
        return false;

    for (int32_t i = 0; i < partition->replicas.count; i++) {
        int32_t other = partition->replicas.ids[i];
        bool is_empty = ids_has(&partition->blank, other) || ids_has(&partition->adding, other);
        if (other != broker_id && !is_empty && image_broker(image, other))
            return false;
    }
    return true;
}

/* A restored partition of which no other broker can have records; or NULL. */
static const struct meta_partition *find_last_replica(const struct image *image, int32_t broker_id)
{
    const struct topic *topic;

    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (is_last_replica(image, &topic->partitions[i], broker_id) &&
                is_restored(image, &topic->partitions[i]))
                return &topic->partitions[i];
    return NULL;
}

bool restored_is_skipped(const struct image *image, const struct broker_registration_request *request)
{
    if (!restored_broker_is_awaited(image_broker(image, request->broker_id)))
        return false;

    for (int32_t i = 0; i < request->log_dirs.count; i++)
        if (restored_broker_has_directory(image, request->broker_id, request->log_dirs.items[i]))
            return false;
    return true;
}

/* A rejected broker tries again many times a second. One that the cluster does not know gets no state. */
static bool is_new_reason(struct controller *controller, int32_t broker_id, struct uuid reason)
{
    struct live_broker *live = map_get_int(&controller->live, broker_id);
    if (!live || uuid_eq(live->rejected_for, reason))
        return false;

    live->rejected_for = reason;
    return true;
}

/* A restore aborts transactions at their offsets and leader epochs, so replication would see no difference.
 */
static bool rejects_directory(struct controller *controller, int32_t broker_id, struct uuid directory)
{
    char key[SOURCE_DIRECTORY_KEY], id[UUID_TEXT];
    if (!image_config(controller->image, RESOURCE_TIER_CLUSTER, STR(""),
                      source_directory_key(directory, key)))
        return false;

    if (is_new_reason(controller, broker_id, directory))
        log_event(
            controller->logger, LOG_WARN, "controller",
            "rejected a broker registration: the broker has a log directory from before the restore; move "
            "its content away",
            "broker=%d directory_id=%s", broker_id, uuid_print(directory, id));
    return true;
}

bool restored_rejects(struct controller *controller, const struct broker_registration_request *request)
{
    const struct image *image = controller->image;
    int32_t id = request->broker_id;

    for (int32_t i = 0; i < request->log_dirs.count; i++)
        if (rejects_directory(controller, id, request->log_dirs.items[i]) && !has_bug(BUG_OLD_DISK_RESTORED))
            return true;
    if (!restored_is_skipped(image, request))
        return false;

    const struct meta_partition *partition = find_last_replica(image, id);
    if (partition && is_new_reason(controller, id, partition->topic_id))
        log_event(
            controller->logger, LOG_WARN, "controller",
            "rejected a broker registration: the broker was not restored, and has a partition's last "
            "replica; restore it as the others, with `cairn restore`, or delete the topic with --permanent",
            "broker=%d topic=%s partition=%d", id, topic_of(image, partition), partition->index);
    return partition != NULL;
}
