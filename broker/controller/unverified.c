/* unverified.c - see unverified.h. */
#include "broker/controller/unverified.h"

#include "broker/controller/registry_ids.h"
#include "broker/metadata/levels.h"
#include "broker/metadata/registry_topic.h"

#include <stdio.h>

#define SET_NAME "unverified"
#define KEY_ROLLBACK "metadata"

static const struct config_set *set_of(const struct image *image)
{
    return image_config_set(image, RESOURCE_DIRECTORIES, STR(SET_NAME));
}

static bool has_topic(const struct image *image, struct uuid topic_id)
{
    char key[UUID_TEXT];
    return image_config(image, RESOURCE_DIRECTORIES, STR(SET_NAME), uuid_print(topic_id, key)) != NULL;
}

/*
 * Without eligible leader replicas, the last member of the ISR stays in it when it crashes. A blank replica
 * counts, as it has nothing to set aside when unclean.leader.election.enable elects another one.
 */
static bool follows_crash(const struct controller *controller, const struct meta_partition *before,
                          int32_t leader)
{
    if (ids_has(&before->eligible, leader))
        return false;
    if (ids_has(&before->isr, leader))
        return before->leader < 0 && ids_has(&before->last_eligible, leader);

    for (int32_t i = 0; i < before->last_eligible.count; i++) {
        int32_t id = before->last_eligible.ids[i];
        if (controller_is_able(controller, before, id) || ids_has(&before->blank, id))
            return true;
    }
    return false;
}

/* Each of the last eligible replicas had all committed records, so one verified log is enough. */
static bool has_verified_log(const struct controller *controller, const struct meta_partition *before,
                             int32_t leader)
{
    const idle_log *elected = controller_reported_log(controller, before, leader);

    for (int32_t i = 0; elected && i < before->last_eligible.count; i++) {
        int32_t id = before->last_eligible.ids[i];
        const idle_log *log = controller_reported_log(controller, before, id);
        if (log && log->is_verified && controller_is_able(controller, before, id) &&
            !controller_log_is_better(log, elected))
            return true;
    }
    return false;
}

bool unverified_on_election(struct controller *controller, const struct meta_partition *before,
                            int32_t leader)
{
    if (leader < 0 || leader == before->leader || !image_checks_nodes(controller->image) ||
        !follows_crash(controller, before, leader))
        return false;
    if (has_verified_log(controller, before, leader))
        return true;

    const struct topic *topic = image_topic_by_id(controller->image, before->topic_id);
    if (strcmp(topic->name, REGISTRY_TOPIC) == 0)
        controller_fork_registry(controller);
    if (has_topic(controller->image, topic->id))
        return false;

    char key[UUID_TEXT], value[sizeof "-2147483648"];
    (void)snprintf(value, sizeof value, "%d", before->index);
    controller_set_config(controller, RESOURCE_DIRECTORIES, STR(SET_NAME),
                          str_of(uuid_print(before->topic_id, key)), str_of(value));

    log_event(controller->logger, LOG_WARN, "controller",
              "no replica of a partition can show that it still has its last records, as "
              "after a power failure or a rollback; see cairn doctor",
              "topic=%s partition=%d", topic->name, before->index);
    return false;
}

void unverified_on_rollback(struct controller *controller)
{
    log_event(controller->logger, LOG_WARN, "controller",
              "the cluster continues from an older copy of its metadata, without what was written after it; "
              "see cairn doctor",
              "offset=%lld", (long long)controller->image->next_offset);
    if (!image_checks_nodes(controller->image))
        return;

    controller_set_config(controller, RESOURCE_DIRECTORIES, STR(SET_NAME), STR(KEY_ROLLBACK), STR("true"));
    if (image_topic(controller->image, STR(REGISTRY_TOPIC)))
        controller_fork_registry(controller);
}

bool unverified_has_rollback(const struct image *image)
{
    return image_config(image, RESOURCE_DIRECTORIES, STR(SET_NAME), KEY_ROLLBACK) != NULL;
}

bool unverified_next(const struct image *image, size_t *at, const struct topic **topic)
{
    const struct config_set *set = set_of(image);
    struct str key;
    const char *value;
    struct uuid id;

    while (set && map_next_key(&set->values, at, &key, &value)) {
        *topic = uuid_parse(key, &id) ? image_topic_by_id(image, id) : NULL;
        if (*topic)
            return true;
    }
    return false;
}

bool unverified_confirm(struct controller *controller)
{
    const struct config_set *set = set_of(controller->image);
    const struct topic *topic;
    bool was_reported = unverified_has_rollback(controller->image) ||
                        unverified_next(controller->image, &(size_t){0}, &topic);

    struct arena arena = {0};
    VEC(struct str) keys = {0};
    struct str key;
    const char *value;
    for (size_t at = 0; set && map_next_key(&set->values, &at, &key, &value);)
        vec_push(&keys, arena_str(&arena, key));

    for (size_t i = 0; i < keys.count; i++)
        controller_set_config(controller, RESOURCE_DIRECTORIES, STR(SET_NAME), keys.items[i], STR_NULL);
    vec_free(&keys);
    arena_free(&arena);
    return was_reported;
}
