/* deleted_topics.c - deleting a topic, and ending its wait; see deleted_topics.h. */
#include "broker/core/controller/policies/deleted_topics.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/core/controller/policies/backups.h"
#include "broker/core/controller/policies/deleted_acls.h"
#include "common/bugs.h"

#include <stdio.h>

enum { REVIEW_MS = 1000, EXPIRIES_PER_REVIEW = 100, PRINCIPAL_SIZE_MAX = 512 };

static void set_key(struct controller *controller, struct str topic, const char *key, struct str value)
{
    controller_set_config(controller, RESOURCE_DELETED_TOPIC, topic, str_of(key), value);
}

void controller_keep_deleted_by_default(struct controller *controller)
{
    if (image_checks_nodes(controller->image))
        set_key(controller, STR(""), DELETED_KEY_DEFAULT, STR(DELETED_RETENTION_DEFAULT));
}

/* ---- deleting ---- */

const char *controller_why_not_kept(const struct controller *controller, const struct topic *topic)
{
    struct str name = str_of(topic->name);
    struct mirrored_topic mirrored = image_mirrored_topic(controller->image, name);

    if (topic_is_internal(name) || str_is(name, REGISTRY_TOPIC))
        return "it is an internal topic";
    if (mirrored_is_read_only(&mirrored))
        return "it is mirrored";
    if (topic->partition_count > DELETED_PARTITIONS_MAX)
        return "it has more than 10,000 partitions";
    return deleted_retention_ms(&controller->settings) > 0 ? NULL : DELETED_RETENTION " is 0";
}

void controller_delete_permanently(struct controller *controller, const struct topic *topic,
                                   const char *reason)
{
    char id[UUID_TEXT];
    log_event(controller->logger, LOG_INFO, "controller", "deleted a topic",
              "topic=%.*s id=%s permanent=true reason=\"%s\"",
              STR_ARG(topic_public_name(controller->image, topic)), uuid_print(topic->id, id), reason);

    controller_remove_topic(controller, topic);
}

static void note_deletion(struct controller *controller, struct str name)
{
    char text[sizeof DELETED_KEY_HAD + PRINCIPAL_SIZE_MAX];
    char number[NUMBER_TEXT];

    set_key(controller, name, DELETED_KEY_NAME, name);
    (void)snprintf(number, sizeof number, "%lld", (long long)controller->deletions.stamp_ms);
    set_key(controller, name, DELETED_KEY_TIME, str_of(number));

    struct str user = controller->deletions.user;
    if (user.size > 0 && user.size <= PRINCIPAL_SIZE_MAX && !str_has_nul(user))
        set_key(controller, name, DELETED_KEY_PRINCIPAL, user);

    (void)snprintf(text, sizeof text, DELETED_KEY_HAD "%.*s", STR_ARG(name));
    (void)snprintf(number, sizeof number, "%lld", (long long)controller->image->next_offset);
    set_key(controller, name, text, str_of(number));
}

void controller_delete_topic(struct controller *controller, const struct topic *topic)
{
    const char *reason = controller_why_not_kept(controller, topic);
    verify(!topic->is_deleted);
    if (reason) {
        controller_delete_permanently(controller, topic, reason);
        return;
    }

    char id[UUID_TEXT];
    struct reserved_name reserved = reserved_name_of(str_of(topic->name), topic->id);
    struct meta_record record = {.type = META_TOPIC_RENAMED, .topic = {topic->id, str_of(reserved.text)}};
    log_event(controller->logger, LOG_INFO, "controller", "deleted a topic", "topic=%s id=%s kept_ms=%lld",
              topic->name, uuid_print(topic->id, id), (long long)deleted_retention_ms(&controller->settings));

    note_deletion(controller, str_of(topic->name));
    controller_record_acls(controller, str_of(topic->name));
    controller_decide(controller, &record);
    verify(image_is_deleted(controller->image, record.topic.id));
}

/* ---- ending the wait ---- */

static int64_t deadline(const struct controller *controller)
{
    bool has_work = controller->image->deleted.count > 0 || controller_has_recorded_acls(controller);
    return has_work ? controller->deletions.reviewed_ms + REVIEW_MS : INT64_MAX;
}

static bool has_expired(const struct controller *controller, const struct deleted_topic *deleted,
                        int64_t retention_ms)
{
    int64_t now_ms = controller->deletions.expiry_ms;
    return retention_ms == 0 || has_bug(BUG_WAIT_SKIPPED) ||
           (now_ms > deleted->time_ms && now_ms - deleted->time_ms >= retention_ms);
}

static void tick(struct controller *controller, int64_t now_ms)
{
    if (now_ms < deadline(controller))
        return;

    const struct image *image = controller->image;
    deleted_topic_list list = image_deleted_topics(image);
    int64_t retention_ms = deleted_retention_ms(&controller->settings);
    int64_t partitions = image->partition_count - image_visible_partition_count(image);
    controller->deletions.reviewed_ms = now_ms;

    for (size_t i = 0; i < list.count && i < EXPIRIES_PER_REVIEW; i++) {
        const struct deleted_topic *deleted = &list.items[i];
        bool is_expired = has_expired(controller, deleted, retention_ms);
        if (!is_expired && partitions <= DELETED_PARTITIONS_MAX)
            break;

        if (!is_expired)
            log_event(
                controller->logger, LOG_WARN, "controller",
                "a deleted topic can no longer be undeleted, since deleted topics have too many partitions",
                "topic=%.*s partitions=%lld limit=%d", STR_ARG(deleted->name), (long long)partitions,
                DELETED_PARTITIONS_MAX);
        partitions -= deleted->topic->partition_count;
        controller_delete_permanently(controller, deleted->topic,
                                      is_expired ? DELETED_RETENTION " has passed" : "too many partitions");
    }
    controller_sweep_acls(controller);
    vec_free(&list);
}

static bool has_replica_on(const struct topic *topic, int32_t broker_id)
{
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (ids_has(&topic->partitions[i].replicas, broker_id))
            return true;
    return false;
}

struct str controller_why_no_room(const struct controller *controller, const struct topic *replaced,
                                  int32_t freed_partitions, struct arena *arena)
{
    const struct image *image = controller->image;
    const struct live_broker *live;

    int64_t kept = image->partition_count - image_visible_partition_count(image);
    if (kept - freed_partitions + replaced->partition_count > DELETED_PARTITIONS_MAX)
        return STR("deleted topics would have over 10,000 partitions");

    for (size_t at = 0; map_next(&controller->live, &at, (void *)&live);)
        if (live->has_full_disk && has_replica_on(replaced, live->id))
            return arena_printf(arena, "a disk of broker %d is over %d %% full", live->id,
                                DELETED_DISK_PERCENT_MAX);
    return STR("");
}

/* Deletes the topics that the broker has named for lack of space. */
static void free_disks(struct controller *controller, const struct broker_heartbeat_request *request,
                       int64_t now_ms)
{
    (void)now_ms;
    struct live_broker *live = map_get_int(&controller->live, request->broker_id);
    if (live)
        live->has_full_disk = request->has_full_disk;

    for (int32_t i = 0; i < request->disk_space_topics.count && i < EXPIRIES_PER_REVIEW; i++) {
        const struct topic *topic = image_topic_by_id(controller->image, request->disk_space_topics.items[i]);
        if (!topic || !topic->is_deleted || !has_replica_on(topic, request->broker_id))
            continue;

        struct str name = topic_public_name(controller->image, topic);
        struct buf text = {0};
        buf_printf(&text,
                   "Topic '%.*s' was deleted permanently, because a disk of broker %d was over %d %% full.",
                   STR_ARG(name), request->broker_id, DELETED_DISK_PERCENT_MAX);
        log_event(controller->logger, LOG_WARN, "controller",
                  "a deleted topic can no longer be undeleted, since a disk is nearly full",
                  "topic=%.*s broker=%d limit_percent=%d", STR_ARG(name), request->broker_id,
                  DELETED_DISK_PERCENT_MAX);

        set_key(controller, STR(""), DELETED_KEY_FULL_DISK,
                (struct str){(char *)text.data, (int32_t)text.size});
        controller_delete_permanently(controller, topic, "a disk is nearly full");
        buf_free(&text);
    }
}

/* ---- DescribeDeletedTopics ---- */

static int32_t count_offline(const struct topic *topic)
{
    int32_t count = 0;
    for (int32_t i = 0; i < topic->partition_count; i++)
        count += topic->partitions[i].leader < 0;
    return count;
}

void controller_describe_deleted(const struct controller *controller, struct arena *arena,
                                 struct describe_deleted_topics_response *response)
{
    deleted_topic_list list = image_deleted_topics(controller->image);
    struct deleted_acls_reader rights = controller_former_rights(controller);
    response->retention_ms = deleted_retention_ms(&controller->settings);
    if (controller_may_quietly(controller, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME))
        response->full_disk =
            str_of(image_config(controller->image, RESOURCE_DELETED_TOPIC, STR(""), DELETED_KEY_FULL_DISK));

    wire_array(arena, &response->topics, describe_deleted_topics_response_topic, (int32_t)list.count);
    response->topics.count = 0;
    for (size_t i = 0; i < list.count; i++) {
        const struct deleted_topic *deleted = &list.items[i];
        if (!former_rights_allow(&rights, deleted->topic, ACL_DESCRIBE) ||
            !controller_may_quietly(controller, ACL_DESCRIBE, ACL_TOPIC, deleted->name))
            continue;

        response->topics.items[response->topics.count++] = (struct describe_deleted_topics_response_topic){
            .name = deleted->name,
            .topic_id = deleted->topic->id,
            .partition_count = deleted->topic->partition_count,
            .offline_count = count_offline(deleted->topic),
            .deleted_ms = deleted->time_ms,
            .expires_ms = deleted->time_ms + response->retention_ms,
            .principal = deleted->principal};
    }
    deleted_acls_reader_free(&rights);
    vec_free(&list);
}

static int32_t level_in_use(const struct image *image)
{
    return image->deleted.count > 0 ? CAIRN_NODE_CHECKS : 0;
}

const struct policy deleted_topics_policy = {.delete_topic = controller_delete_topic,
                                             .after_heartbeat = free_disks,
                                             .tick = tick,
                                             .deadline = deadline,
                                             .level_in_use = level_in_use};
