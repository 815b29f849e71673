/* backups.c - see backups.h. */
#include "broker/core/controller/policies/backups.h"

#include "broker/base/metadata/levels.h"

#include <stdio.h>

enum { CLOCK_SKEW_MS = 10000 };

static void set_cluster_key(struct controller *controller, const char *key, const char *value)
{
    controller_update_config(controller, RESOURCE_BACKUP, STR(""), str_of(key), str_of(value));
}

static const char *wall_text(const struct controller *controller, char text[NUMBER_TEXT])
{
    int64_t cut_ms = controller->wall_ms + controller->cut_ahead_ms;
    snprintf(text, NUMBER_TEXT, "%lld", (long long)(cut_ms > 0 ? cut_ms : 1));
    return text;
}

/* ---- topics that join the cut ---- */

void controller_review_cut_role(struct controller *controller, struct str name, enum cut_role before)
{
    char text[NUMBER_TEXT];
    enum cut_role role = topic_cut_role(&controller->settings, name);

    if (role != CUT_ROLE_NONE && role != before && image_backup_since_ms(controller->image))
        controller_set_config(controller, RESOURCE_BACKUP, name, STR(BACKUP_KEY_JOINED),
                              str_of(wall_text(controller, text)));
}

/* A change of the brokers' defaults lists these topics before, and reviews and frees the list afterwards. */
typedef VEC(struct uuid) topics_outside_cut;

static topics_outside_cut list_outside_cut(const struct controller *controller)
{
    topics_outside_cut outside = {0};
    const struct topic *topic;
    if (!image_backup_since_ms(controller->image))
        return outside;

    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);)
        if (topic_cut_role(&controller->settings, str_of(topic->name)) == CUT_ROLE_NONE)
            vec_push(&outside, topic->id);
    return outside;
}

static void review_outside_cut(struct controller *controller, topics_outside_cut *outside)
{
    for (size_t i = 0; i < outside->count; i++) {
        const struct topic *topic = image_topic_by_id(controller->image, outside->items[i]);
        controller_review_cut_role(controller, str_of(topic->name), CUT_ROLE_NONE);
    }
    vec_free(outside);
}

static void forget_joins(struct controller *controller)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);)
        if (image_joined_cut_ms(controller->image, str_of(topic->name)))
            controller_set_config(controller, RESOURCE_BACKUP, str_of(topic->name), STR(BACKUP_KEY_JOINED),
                                  STR_NULL);
}

/* ---- beginning and ending ---- */

static void begin_backup(struct controller *controller)
{
    char text[NUMBER_TEXT];
    if (image_backup_since_ms(controller->image))
        return;

    controller_raise_level(controller, CAIRN_BACKUP);
    controller_ensure_generation(controller);
    set_cluster_key(controller, BACKUP_KEY_SINCE, wall_text(controller, text));
    log_event(controller->logger, LOG_INFO, "backup", "the backup to the remote store begins", "since_ms=%s",
              text);
}

static int16_t check_configs(const struct controller *controller, const struct next_topic *next,
                             struct buf *why)
{
    struct str value = next_topic_config(next, BACKUP_ENABLE);
    if (value.size < 0)
        return KE_NONE;

    bool has_store = image_backup_since_ms(controller->image) ||
                     config_bool(controller->settings.config, "remote.log.storage.system.enable");
    if (topic_is_internal(next->name))
        buf_printf(why,
                   BACKUP_ENABLE " cannot be set on an internal topic. Group offsets are backed up along "
                                 "with any other topic.");
    else if (!has_store && str_is_any_case(value, "true"))
        buf_printf(why, BACKUP_ENABLE " needs a remote store. Set remote.log.storage.system.enable=true and "
                                      "remote.log.storage.url on all nodes.");
    else if (controller_supports_level(controller, CAIRN_BACKUP, why))
        return KE_NONE;
    return KE_INVALID_CONFIG;
}

static void prepare_configs(struct controller *controller, const struct next_topic *next)
{
    struct str value = next_topic_config(next, BACKUP_ENABLE);
    if (value.size >= 0)
        controller_raise_level(controller, CAIRN_BACKUP);
    if (str_is_any_case(value, "true"))
        begin_backup(controller);
}

static void end_backup(struct controller *controller, struct str name)
{
    controller_drop_remote(controller, name, RESOURCE_BACKUP);
    log_event(controller->logger, LOG_INFO, "backup",
              "the topic is tiered or no longer backed up; the objects of its backup are deleted",
              "topic=%.*s", STR_ARG(name));
}

static bool any_broker_asks(const struct image *image)
{
    const struct image_broker *broker;
    char key[BACKUP_BROKER_KEY];
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        if (image_config(image, RESOURCE_BACKUP, STR(""), backup_broker_key(broker->info.id, key)))
            return true;
    return false;
}

static bool any_topic_asks(const struct image *image)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        if (str_is_any_case(str_of(image_config(image, RESOURCE_TOPIC, str_of(topic->name), BACKUP_ENABLE)),
                            "true"))
            return true;
    return false;
}

/* Changes a key that decides which topics are backed up, and ends the backups of those that it leaves out. */
static void clear_cluster_key(struct controller *controller, const char *key)
{
    VEC(char *) names = {0};
    const struct topic *topic;
    if (!image_config(controller->image, RESOURCE_BACKUP, STR(""), key))
        return;

    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);)
        if (image_is_backed_up(controller->image, str_of(topic->name)))
            vec_push(&names, mem_copy_str(str_of(topic->name)));
    set_cluster_key(controller, key, NULL);

    for (size_t i = 0; i < names.count; i++) {
        if (!image_is_backed_up(controller->image, str_of(names.items[i])))
            end_backup(controller, str_of(names.items[i]));
        mem_free(names.items[i]);
    }
    vec_free(&names);

    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);)
        controller_review_former_backup(controller, str_of(topic->name));
}

/* Only remote.backup.enable=false ends the default, so the others take it over from a broker that is gone. */
static void pass_default_on(struct controller *controller)
{
    const struct image_broker *broker;
    char key[BACKUP_BROKER_KEY];
    if (any_broker_asks(controller->image))
        return;

    for (size_t at = 0; map_next(&controller->image->brokers, &at, &broker);)
        set_cluster_key(controller, backup_broker_key(broker->info.id, key), "true");
}

/* The cluster's backup ends if nothing asks for it any more. */
static void review_backups(struct controller *controller)
{
    if (image_config(controller->image, RESOURCE_BACKUP, STR(""), BACKUP_KEY_DEFAULT)) {
        pass_default_on(controller);
        return;
    }
    if (!image_backup_since_ms(controller->image) || any_topic_asks(controller->image))
        return;

    clear_cluster_key(controller, BACKUP_KEY_SINCE);
    set_cluster_key(controller, BACKUP_KEY_POINT, NULL);
    forget_joins(controller);
    log_event(controller->logger, LOG_WARN, "backup",
              "the backup to the remote store ends, as no broker and no topic asks for it", "setting=%s",
              BACKUP_ENABLE);
}

void controller_remove_topic(struct controller *controller, const struct topic *topic)
{
    bool had_config = image_config(controller->image, RESOURCE_TOPIC, str_of(topic->name), BACKUP_ENABLE);

    policies_call(controller, before_removal, topic);
    controller_decide(controller, &(struct meta_record){.type = META_TOPIC_GONE, .topic.id = topic->id});
    if (had_config)
        review_backups(controller);
}

/* ---- UpdateTier ---- */

static void take_default(struct controller *controller, int32_t broker_id, bool is_enabled)
{
    char key[BACKUP_BROKER_KEY];
    if (!controller_supports_level(controller, CAIRN_BACKUP, NULL))
        return;

    if (is_enabled) {
        topics_outside_cut outside = list_outside_cut(controller);
        begin_backup(controller);
        set_cluster_key(controller, BACKUP_KEY_DEFAULT, "true");
        review_outside_cut(controller, &outside);
    }
    set_cluster_key(controller, backup_broker_key(broker_id, key), is_enabled ? "true" : NULL);
    if (!any_broker_asks(controller->image))
        clear_cluster_key(controller, BACKUP_KEY_DEFAULT);
    review_backups(controller);
}

static void take_state(struct controller *controller, int32_t broker_id,
                       const struct update_tier_request_backup *report)
{
    const struct topic *topic = image_topic_by_id(controller->image, report->topic_id);
    const struct meta_partition *partition = topic_partition(topic, report->index);
    if (!partition || partition->leader != broker_id || partition->leader_epoch != report->leader_epoch ||
        !image_is_backed_up(controller->image, str_of(topic->name)))
        return;

    struct backup_state next;
    char key[TIER_INDEX_KEY];
    int64_t version = image_backup_state(controller->image, str_of(topic->name), report->index).version;
    if (backup_state_parse(report->state, &next) && next.version == version + 1)
        controller_set_config(controller, RESOURCE_BACKUP, str_of(topic->name),
                              tier_index_key(report->index, key), report->state);
}

static void take_point(struct controller *controller, struct str text)
{
    struct restore_point point;
    int64_t since_ms = image_backup_since_ms(controller->image);
    int64_t stored_ms = image_restore_point(controller->image).examined_ms;

    /* A report from before the backup was switched off and on again is about objects that are deleted. */
    if (!since_ms || !restore_point_parse(text, &point) || point.examined_ms < since_ms)
        return;

    /* A late report must not replace a newer one, unless a clock has been set back since that. */
    if (point.examined_ms >= stored_ms ||
        stored_ms > controller->wall_ms + controller->cut_ahead_ms + CLOCK_SKEW_MS)
        controller_set_config(controller, RESOURCE_BACKUP, STR(""), STR(BACKUP_KEY_POINT), text);
}

void controller_update_backups(struct controller *controller, const struct update_tier_request *request)
{
    if (request->backup_default >= 0)
        take_default(controller, request->broker_id, request->backup_default > 0);
    if (request->restore_point.size > 0)
        take_point(controller, request->restore_point);

    for (int32_t i = 0; i < request->backups.count && !controller_is_full(controller); i++)
        take_state(controller, request->broker_id, &request->backups.items[i]);
}

/* ---- the policy ---- */

struct note {
    bool was_backed_up, had_config;
    enum cut_role role;
    topics_outside_cut outside;
};

static void *before_alter(const struct controller *controller, int32_t type, struct str name,
                          struct arena *arena)
{
    struct note *note = arena_zalloc(arena, sizeof *note);
    if (type == RESOURCE_BROKER && str_empty(name))
        note->outside = list_outside_cut(controller);

    if (type == RESOURCE_TOPIC) {
        note->was_backed_up = image_is_backed_up(controller->image, name);
        note->had_config = image_config(controller->image, RESOURCE_TOPIC, name, BACKUP_ENABLE) != NULL;
        note->role = topic_cut_role(&controller->settings, name);
    }
    return note;
}

static void after_alter(struct controller *controller, int32_t type, struct str name, void *note)
{
    struct note *before = note;
    if (before->was_backed_up && !image_is_backed_up(controller->image, name))
        end_backup(controller, name);
    if (before->had_config)
        review_backups(controller);

    if (type == RESOURCE_TOPIC) {
        controller_review_former_backup(controller, name);
        controller_review_cut_role(controller, name, before->role);
    }
    review_outside_cut(controller, &before->outside);
}

static void after_unregister(struct controller *controller, int32_t broker_id)
{
    (void)broker_id;
    review_backups(controller);
}

static int32_t level_in_use(const struct image *image)
{
    return image_has_backup_records(image) ? CAIRN_BACKUP : 0;
}

const struct policy backups_policy = {.check_configs = check_configs,
                                      .prepare_configs = prepare_configs,
                                      .before_alter = before_alter,
                                      .after_alter = after_alter,
                                      .after_unregister = after_unregister,
                                      .level_in_use = level_in_use};
