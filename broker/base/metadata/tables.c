/* tables.c - see tables.h. */
#include "broker/base/metadata/tables.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/fields.h"
#include "broker/base/metadata/mirrors.h"

#include <stdio.h>

/* The text is the topic's id, the role's letter, these numbers, and the first name. */
static const struct fields NUMBERS = FIELDS(
    table_record, FIELDS_LENIENT, FIELD(table_record, was_inherited), FIELD(table_record, owned_offset),
    FIELD(table_record, commit.sequence), FIELD(table_record, commit.nonce),
    FIELD(table_record, commit.state_size), FIELD(table_record, commit.time_ms),
    FIELD(table_record, commit.rows), FIELD(table_record, commit.files), FIELD(table_record, commit.bytes),
    FIELD(table_record, commit.gaps), FIELD(table_record, commit.gap_ms),
    FIELD(table_record, commit.url_crc));

const char *table_record_print(const struct table_record *table, char text[TABLE_RECORD_TEXT])
{
    char id[UUID_TEXT], numbers[TABLE_RECORD_TEXT];
    (void)snprintf(text, TABLE_RECORD_TEXT, "%s %c %s %s", uuid_print(table->topic_id, id), table->role,
                   fields_text(&NUMBERS, table, numbers, sizeof numbers), table->first_name);
    return text;
}

static bool parse_record(struct str key, const char *text, struct table_record *table)
{
    enum { ROLE_AT = UUID_TEXT };
    if (!uuid_parse(key, &table->id) || strlen(text) <= ROLE_AT + 1 ||
        !uuid_parse((struct str){text, UUID_TEXT - 1}, &table->topic_id))
        return false;

    struct str rest = str_of(text + ROLE_AT + 1);
    table->role = (enum table_role)text[ROLE_AT];
    fields_take(&NUMBERS, &rest, table);

    str_take_prefix(&rest, " ");
    text_join(table->first_name, sizeof table->first_name, rest, "");
    return !topic_name_fault(rest);
}

static const struct map *all_tables(const struct image *image)
{
    static const struct map none;
    const struct config_set *set = image_config_set(image, RESOURCE_TABLE, STR(""));
    return set ? &set->values : &none;
}

size_t image_table_count(const struct image *image)
{
    return all_tables(image)->count;
}

bool image_next_table(const struct image *image, size_t *at, struct table_record *table)
{
    const char *text;
    struct str key;

    while (map_next_key(all_tables(image), at, &key, (void *)&text))
        if (parse_record(key, text, table))
            return true;
    return false;
}

bool image_table(const struct image *image, struct uuid id, struct table_record *table)
{
    char key[UUID_TEXT];
    const char *text = map_get_str(all_tables(image), str_of(uuid_print(id, key)));
    return text && parse_record(str_of(key), text, table);
}

bool image_current_table(const struct image *image, struct uuid topic_id, struct table_record *table)
{
    const struct map *tables = all_tables(image);
    const char *text;
    struct str key;
    char id[UUID_TEXT];

    uuid_print(topic_id, id);
    for (size_t at = 0; map_next_key(tables, &at, &key, (void *)&text);)
        if (strncmp(text, id, UUID_TEXT - 1) == 0 && parse_record(key, text, table) &&
            table->role == TABLE_CURRENT)
            return true;
    return false;
}

bool topic_wants_table(const struct image *image, struct str topic)
{
    return str_is_any_case(str_of(image_config(image, RESOURCE_TOPIC, topic, TABLE_ENABLE)), "true");
}

enum table_status table_status_of(const struct image *image, const struct table_record *table)
{
    if (table->role != TABLE_CURRENT)
        return table->role == TABLE_INHERITED ? TABLE_BEFORE_RESTORE : TABLE_BEING_DROPPED;

    const struct topic *topic = image_visible_topic(image, table->topic_id);
    if (!topic)
        return TABLE_TOPIC_DELETED;
    return topic_wants_table(image, str_of(topic->name)) ? TABLE_ACTIVE : TABLE_DISABLED;
}

const char *table_status_name(int status)
{
    static const char *const NAMES[TABLE_STATUSES] = {"active", "disabled", "topic-deleted", "before-restore",
                                                      "dropping"};
    return status >= 0 && status < TABLE_STATUSES ? NAMES[status] : "unknown";
}

struct str table_name_of(const struct image *image, const struct table_record *table)
{
    const struct topic *topic = image_topic_by_id(image, table->topic_id);
    return topic ? topic_public_name(image, topic) : str_of(table->first_name);
}

int32_t table_writer_of(const struct image *image, const struct table_record *table)
{
    enum table_status status = table_status_of(image, table);
    if (table->role == TABLE_DROPPING)
        return mirror_sync_broker(image);

    const struct meta_partition *first = topic_partition(image_topic_by_id(image, table->topic_id), 0);
    return status == TABLE_ACTIVE && first ? first->leader : -1;
}
