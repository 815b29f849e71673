/* deleted_topics.c - see deleted_topics.h. */
#include "broker/base/metadata/deleted_topics.h"

#include "broker/base/metadata/fields.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/rules.h"
#include "common/minmax.h"
#include "common/timers.h"

#include <stdio.h>
#include <stdlib.h>

/* So much of a name is kept, which leaves room for the partition and the endings of directory names. */
enum { PREFIX_MAX = 150 };

/* ---- names ---- */

struct reserved_name reserved_name_of(struct str name, struct uuid id)
{
    struct reserved_name reserved;
    char text[UUID_TEXT];
    int32_t size = topic_name_is_reserved(name) ? name.size - UUID_TEXT : name.size;

    (void)snprintf(reserved.text, sizeof reserved.text, "%.*s+%s", min_of(size, PREFIX_MAX), name.data,
                   uuid_print(id, text));
    return reserved;
}

bool topic_has_valid_name(const struct topic *topic)
{
    struct str name = str_of(topic->name);
    if (!topic->is_deleted)
        return !topic_name_fault(name);

    return !topic_name_fault((struct str){name.data, name.size - UUID_TEXT}) &&
           str_is(name, reserved_name_of(name, topic->id).text);
}

struct topic *image_any_topic(const struct image *image, struct str name)
{
    if (!topic_name_is_reserved(name))
        return image_topic(image, name);

    struct uuid id;
    struct str text = {name.data + name.size - (UUID_TEXT - 1), UUID_TEXT - 1};
    return uuid_parse(text, &id) ? image_topic_by_id(image, id) : NULL;
}

const struct topic *image_topic_of_offset(const struct image *image, struct str name, struct uuid id)
{
    return uuid_is_zero(id) ? image_topic(image, name) : image_topic_by_id(image, id);
}

/* ---- what clients see ---- */

struct topic *image_visible_topic(const struct image *image, struct uuid id)
{
    struct topic *topic = image_topic_by_id(image, id);
    return topic && !topic->is_deleted ? topic : NULL;
}

bool image_next_visible(const struct image *image, size_t *at, void *topic)
{
    const struct topic *next;

    while (map_next(&image->topics, at, (void *)&next))
        if (!next->is_deleted) {
            *(const struct topic **)topic = next;
            return true;
        }
    return false;
}

int64_t image_visible_topic_count(const struct image *image)
{
    return (int64_t)(image->topics.count - image->deleted.count);
}

int64_t image_visible_partition_count(const struct image *image)
{
    const struct topic *topic;
    int64_t count = image->partition_count;

    for (size_t at = 0; map_next(&image->deleted, &at, (void *)&topic);)
        count -= topic->partition_count;
    return count;
}

/* ---- deletions ---- */

static const char *value_of(const struct image *image, const struct topic *topic, const char *key)
{
    return image_config(image, RESOURCE_DELETED_TOPIC, str_of(topic->name), key);
}

struct deleted_topic image_deleted_topic(const struct image *image, const struct topic *topic)
{
    const char *name = value_of(image, topic, DELETED_KEY_NAME);
    const char *principal = value_of(image, topic, DELETED_KEY_PRINCIPAL);
    const char *time = value_of(image, topic, DELETED_KEY_TIME);

    /* Without a time it never expires. */
    return (struct deleted_topic){.topic = topic,
                                  .name = str_of(name ? name : topic->name),
                                  .principal = str_of(principal ? principal : ""),
                                  .time_ms = time ? span_of(fields_number(time)) : FOR_EVER_MS};
}

static int by_time(const void *a, const void *b)
{
    const struct deleted_topic *left = a;
    const struct deleted_topic *right = b;

    if (left->time_ms != right->time_ms)
        return left->time_ms < right->time_ms ? -1 : 1;
    return strcmp(left->topic->name, right->topic->name);
}

deleted_topic_list image_deleted_topics(const struct image *image)
{
    deleted_topic_list list = {0};
    const struct topic *topic;

    for (size_t at = 0; map_next(&image->deleted, &at, (void *)&topic);)
        vec_push(&list, image_deleted_topic(image, topic));
    if (list.count)
        qsort(list.items, list.count, sizeof *list.items, by_time);
    return list;
}

bool deleted_key_is_name(struct str key)
{
    struct str prefix = STR(DELETED_KEY_HAD);
    return key.size > prefix.size && str_eq((struct str){key.data, prefix.size}, prefix);
}

void deleted_topics_note_config(struct image *image, struct str key, struct str value)
{
    char text[NUMBER_TEXT];
    if (!deleted_key_is_name(key) || value.size < 0 || value.size >= NUMBER_TEXT)
        return;

    text_join(text, sizeof text, value, "");
    int64_t offset = span_of(fields_number(text));
    if (offset >= image->renamed_end)
        image->renamed_end = offset + 1;
}

struct str topic_public_name(const struct image *image, const struct topic *topic)
{
    return topic->is_deleted ? image_deleted_topic(image, topic).name : str_of(topic->name);
}

static int64_t parse_retention(const struct image *image, const char *value)
{
    if (!value)
        value = image_config(image, RESOURCE_DELETED_TOPIC, STR(""), DELETED_KEY_DEFAULT);
    return span_of(fields_number(value));
}

int64_t deleted_retention_ms(const struct settings *settings)
{
    const struct image *image = settings->image;
    if (!image_checks_nodes(image))
        return 0;

    const struct cluster_rule *rule = rule_named(STR(DELETED_RETENTION));
    struct arena arena = {0};
    struct rule_nodes nodes = rule_nodes_of(image, &arena);
    int64_t largest = parse_retention(image, broker_setting_given(settings, DELETED_RETENTION));

    for (size_t i = 0; i < nodes.count; i++) {
        const char *value = rule_dynamic(image, rule, nodes.items[i].id, &arena);
        int64_t ms = parse_retention(image, value ? value : rule_reported(image, rule, nodes.items[i].id));
        if (nodes.items[i].is_controller && ms > largest)
            largest = ms;
    }

    arena_free(&arena);
    return largest;
}
