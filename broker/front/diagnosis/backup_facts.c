/* backup_facts.c - what the metadata says about the backup's status; see backup_status.h. */
#include "broker/front/diagnosis/backup_status.h"

#include "broker/base/metadata/copy_lag.h"
#include "broker/base/metadata/drill.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/tiers.h"
#include "common/sort.h"

static enum backup_exclusion exclusion_of_tiered(const struct settings *settings, struct str name)
{
    if (topic_setting_bool(settings, name, "remote.log.copy.disable"))
        return EXCLUDED_COPY_DISABLED;
    return copy_lag_delays(topic_copy_lag(settings, name)) ? EXCLUDED_COPY_LAG : BACKUP_INCLUDED;
}

enum backup_exclusion backup_exclusion_of(const struct settings *settings, const struct topic *topic)
{
    const struct image *image = settings->image;
    struct str name = str_of(topic->name);
    if (topic_is_internal(name))
        return BACKUP_INCLUDED;

    if (image_is_tiered(image, name))
        return exclusion_of_tiered(settings, name);

    /* The checkpoints have the schemas, and are written once the cluster has a generation. */
    bool is_in_checkpoints =
        topic_is_registry_managed(image, name) && image_tier_generations(image).count > 0;
    return is_in_checkpoints || image_is_backed_up(image, name) ? BACKUP_INCLUDED : EXCLUDED_NOT_ENABLED;
}

static void count_topics(const struct settings *settings, struct describe_node_response_backup *facts)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&settings->image->topics, &at, &topic);) {
        if (backup_exclusion_of(settings, topic))
            facts->excluded++;
        else if (!topic_is_internal(str_of(topic->name)))
            facts->included++;
    }
}

void backup_facts_collect(const struct settings *settings, struct arena *arena,
                          struct describe_node_response_backup *facts)
{
    const struct image *image = settings->image;
    const struct restore_point point = image_restore_point(image);
    const struct topic *topic = image_topic_by_id(image, point.topic_id);
    const struct meta_partition *partition = topic_partition(topic, point.index);

    *facts = (struct describe_node_response_backup){
        .is_known = true,
        .is_asked = broker_setting_bool(settings, BACKUP_ENABLE),
        .is_default = image_config(image, RESOURCE_BACKUP, STR(""), BACKUP_KEY_DEFAULT) != NULL,
        .interval_ms = broker_setting_int(settings, "remote.log.upload.interval.ms"),
        .delete_delay_ms = backup_delete_delay_ms(settings),
        .since_ms = image_is_drill(image) ? 0 : image_backup_since_ms(image),
        .examined_ms = point.examined_ms,
        .cut_ms = point.cut_ms,
        .bytes = point.bytes,
        .uncovered = point.uncovered,
        .limit = (int8_t)point.limit,
        .limit_topic = partition ? arena_str(arena, str_of(topic->name)) : STR(""),
        .limit_partition = point.index,
        .limit_leader = partition ? partition->leader : -1};
    count_topics(settings, facts);
}

static int by_name(const void *a, const void *b)
{
    const struct describe_node_response_excluded_topic *one = a;
    const struct describe_node_response_excluded_topic *other = b;
    return str_cmp(one->name, other->name);
}

void backup_facts_list_excluded(const struct settings *settings, struct arena *arena,
                                struct describe_node_response_backup *facts)
{
    VEC(struct describe_node_response_excluded_topic) all = {0};
    const struct topic *topic;
    for (size_t at = 0; map_next(&settings->image->topics, &at, &topic);) {
        enum backup_exclusion exclusion = backup_exclusion_of(settings, topic);
        if (exclusion)
            vec_push(&all, ((struct describe_node_response_excluded_topic){str_of(topic->name),
                                                                           (int8_t)exclusion}));
    }
    sort_array(&all, by_name);

    int32_t count = all.count < BACKUP_EXCLUDED_LISTED_MAX ? (int32_t)all.count : BACKUP_EXCLUDED_LISTED_MAX;
    wire_array(arena, &facts->excluded_topics, describe_node_response_excluded_topic, count);
    for (int32_t i = 0; i < count; i++) {
        facts->excluded_topics.items[i].name = arena_str(arena, all.items[i].name);
        facts->excluded_topics.items[i].reason = all.items[i].reason;
    }
    vec_free(&all);
}
