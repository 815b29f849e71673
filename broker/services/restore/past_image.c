/*
 * past_image.c - the metadata of a restore to a time; see past.h.
 *
 * Topics, configs and quotas go back. What describes the nodes and their protection does not, since the
 * nodes are restored with their present files. Nor do the counters, whose later values clients remember.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/resources.h"
#include "broker/services/restore/past.h"

/* ---- what stays as in the newest metadata ---- */

static void note_difference(struct restore_past *past, const struct meta_record *record)
{
    bool is_named = record->config.type == RESOURCE_BROKER && !dynamic_is_mark(record->config.key);
    if (is_named)
        findings_differ(
            past->notes, "the dynamic config %.*s of %s%.*s was changed since, and does not go back",
            STR_ARG(record->config.key), str_empty(record->config.name) ? "all brokers" : "broker ",
            STR_ARG(record->config.name));
}

static struct str value_in(const struct image *image, const struct meta_record *record)
{
    const struct config_set *set = image_config_set(image, record->config.type, record->config.name);
    return str_of(set ? map_get_str(&set->values, record->config.key) : NULL);
}

/* For a record of either image. */
static void take_newest_config(struct restore_past *past, const struct meta_record *record)
{
    const struct resource_key config = {.name = record->config.name, .key = record->config.key};
    struct meta_record newest = *record;
    newest.config.value = value_in(past_image_of(&past->backups.items[0]), record);
    if (!resource_row(record->config.type).stays_newest(config) ||
        str_eq(value_in(past->metadata.image, record), newest.config.value))
        return;

    note_difference(past, record);
    image_apply(past->metadata.image, &newest);
}

static void on_earlier_record(void *context, const struct meta_record *record)
{
    struct restore_past *past = context;

    if (record->type == META_CONFIG)
        take_newest_config(past, record);
    else if (record->type == META_BROKER)
        image_apply(past->metadata.image,
                    &(struct meta_record){.type = META_BROKER_GONE, .broker.id = record->broker.id});
}

static void on_newest_record(void *context, const struct meta_record *record)
{
    struct restore_past *past = context;
    struct image *image = past->metadata.image;

    if (record->type == META_CONFIG) {
        take_newest_config(past, record);
    } else if (record->type == META_BROKER || record->type == META_PRODUCER_IDS) {
        image_apply(image, record);
    } else if (record->type == META_FEATURE) {
        /* The records of both images have to be valid at the level. */
        if (record->feature.level >
            image_feature(image, arena_str(&past->restore->arena, record->feature.name).data))
            image_apply(image, record);
    } else if (record->type == META_PARTITION && record->partition.leader_epoch > image->fresh_epoch) {
        image->fresh_epoch = record->partition.leader_epoch;
    }
}

static void take_newest(struct restore_past *past)
{
    const struct image *newest = past_image_of(&past->backups.items[0]);
    struct image *image = past->metadata.image;

    image->next_offset = newest->next_offset;
    image->fresh_epoch = newest->fresh_epoch;
    image_each_record(past_image_of(&vec_last(&past->backups)), on_earlier_record, past);
    image_each_record(newest, on_newest_record, past);
}

/* ---- topics and partitions that were created or deleted just before the time ---- */

static void copy_configs(struct image *image, const struct config_set *set, struct str name)
{
    const char *value;
    struct str key;

    for (size_t at = 0; set && map_next_key(&set->values, &at, &key, &value);)
        image_apply(image, &(struct meta_record){.type = META_CONFIG,
                                                 .config = {set->type, name, key, str_of(value)}});
}

static bool was_deleted_by_time(const struct restore_past *past, const struct image *later,
                                const struct topic *topic)
{
    return topic->is_deleted && image_deleted_topic(later, topic).time_ms <= past->at_ms;
}

static struct str name_at_time(const struct restore_past *past, const struct image *later,
                               const struct topic *topic)
{
    return was_deleted_by_time(past, later, topic) ? str_of(topic->name) : topic_public_name(later, topic);
}

/* A topic that can be undeleted has the time of its deletion, so it does not return under its name. */
static void take_deletions(struct restore_past *past, const struct image *later)
{
    struct image *image = past->metadata.image;
    const struct topic *topic;

    for (size_t at = 0; map_next(&later->deleted, &at, &topic);) {
        struct str name = str_of(topic->name);
        if (!image_visible_topic(image, topic->id) || !was_deleted_by_time(past, later, topic))
            continue;

        image_apply(image, &(struct meta_record){.type = META_TOPIC_RENAMED, .topic = {topic->id, name}});
        copy_configs(image, image_config_set(later, RESOURCE_DELETED_TOPIC, name), name);
    }
}

static void add_topic(struct restore_past *past, const struct topic_backup *later, const struct topic *topic)
{
    const struct image *source = past_image_of(later);
    struct image *image = past->metadata.image;
    struct str name = name_at_time(past, source, topic);
    const struct topic *former = image_topic(image, name);
    char time[TIME_TEXT];

    if (former)
        image_apply(image, &(struct meta_record){.type = META_TOPIC_GONE, .topic.id = former->id});
    image_apply(image, &(struct meta_record){.type = META_TOPIC, .topic = {topic->id, name}});

    copy_configs(image, image_config_set(source, RESOURCE_TOPIC, str_of(topic->name)), name);
    copy_configs(image, image_config_set(source, RESOURCE_MIRROR_TOPIC, str_of(topic->name)), name);
    if (topic_name_is_reserved(name))
        copy_configs(image, image_config_set(source, RESOURCE_DELETED_TOPIC, name), name);
    else if (!topic_is_internal(name) && !topic_is_registry_managed(image, name))
        findings_differ(past->notes,
                        "topic %.*s was created after that checkpoint, and has its configs of %s",
                        STR_ARG(name), restore_time_print(later->cut.stamp.written_ms, time));
}

/* Timestamps are the producers' own, so they do not outweigh uploads that show the former topic at the time.
 */
static bool replaces_former(struct restore_past *past, const struct topic *former, enum past_records records)
{
    if (records != PAST_RECORDS)
        return false;
    if (!past_is_covered(past, former))
        return true;

    findings_differ(past->notes,
                    "topic %s was deleted and created again near that time. The earlier one is restored, and "
                    "`cairn backup read` reads the other by its id",
                    former->name);
    return false;
}

/* Where the store cannot show that it was empty, the partition is added, and its cut says what is lacking. */
static bool is_wanted(struct restore_past *past, const struct topic_backup *later, const struct topic *topic,
                      int32_t first)
{
    const struct image *image = past_image_of(later);
    struct str name = name_at_time(past, image, topic);
    const struct topic *former = first ? NULL : image_topic(past->metadata.image, name);
    if (!image_is_uploaded(image, topic))
        return !former && (topic_is_internal(name) || topic_is_registry_managed(image, name));

    enum past_records records = past_find_records(past, later, topic, first);
    return former ? replaces_former(past, former, records) : records != PAST_NO_RECORDS;
}

static void take_earlier_changes(struct restore_past *past, const struct topic_backup *later)
{
    struct image *image = past->metadata.image;
    const struct topic *topic;

    take_deletions(past, past_image_of(later));
    for (size_t at = 0; map_next(&past_image_of(later)->topics, &at, &topic);) {
        const struct topic *known = image_topic_by_id(image, topic->id);
        int32_t first = known ? known->partition_count : 0;
        if (first >= topic->partition_count || !is_wanted(past, later, topic, first))
            continue;

        if (!known)
            add_topic(past, later, topic);
        for (int32_t i = first; i < topic->partition_count; i++)
            image_apply(image,
                        &(struct meta_record){.type = META_PARTITION, .partition = topic->partitions[i]});
    }
}

static void note_later_topics(struct restore_past *past)
{
    const struct image *newest = past_image_of(&past->backups.items[0]);
    const struct topic *topic;

    for (size_t at = 0; image_next_visible(newest, &at, &topic);)
        if (!image_topic_by_id(past->metadata.image, topic->id) && !topic_is_internal(str_of(topic->name)))
            findings_differ(past->notes, "%s %s was created since, and is left out",
                            image_topic(past->metadata.image, str_of(topic->name)) ? "another topic"
                                                                                   : "topic",
                            topic->name);
}

void past_image_make(struct restore_past *past)
{
    const struct topic_backup *before = &vec_last(&past->backups);
    char time[TIME_TEXT], newest[TIME_TEXT];
    past->metadata = (struct tier_checkpoint){
        .kind = CHECKPOINT_METADATA, .stamp = before->cut.stamp, .image = image_clone(past_image_of(before))};
    findings_differ(past->notes,
                    "topics and configs are those of the checkpoint of %s. Users, ACLs and delegation tokens "
                    "are compared with the last one, of %s",
                    restore_time_print(before->cut.stamp.written_ms, time),
                    restore_time_print(past->backups.items[0].cut.stamp.written_ms, newest));

    take_newest(past);
    for (size_t i = past->backups.count - 1; i-- > 1;)
        take_earlier_changes(past, &past->backups.items[i]);
    note_later_topics(past);
}
