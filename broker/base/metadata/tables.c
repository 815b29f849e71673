/* tables.c - see tables.h. */
#include "broker/base/metadata/tables.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/fields.h"
#include "broker/base/metadata/mirrors.h"

#include <stdio.h>

#define MODE_PREFIX " mode="

/*
 * The text is the topic's id, the role's letter, these numbers, the first name, and the mode unless that is
 * TABLE_APPENDS. Release 1.2.0 skips a record with a mode.
 */
static const struct fields NUMBERS = FIELDS(
    table_record, FIELDS_LENIENT, FIELD(table_record, was_inherited), FIELD(table_record, owned_offset),
    FIELD(table_record, commit.sequence), FIELD(table_record, commit.nonce),
    FIELD(table_record, commit.state_size), FIELD(table_record, commit.time_ms),
    FIELD(table_record, commit.rows), FIELD(table_record, commit.files), FIELD(table_record, commit.bytes),
    FIELD(table_record, commit.gaps), FIELD(table_record, commit.gap_ms),
    FIELD(table_record, commit.url_crc));

const char *table_record_print(const struct table_record *table, char text[TABLE_RECORD_TEXT])
{
    char id[UUID_TEXT], numbers[TABLE_RECORD_TEXT], mode[sizeof MODE_PREFIX + NUMBER_TEXT] = "";
    if (table->commit.mode != TABLE_APPENDS)
        (void)snprintf(mode, sizeof mode, MODE_PREFIX "%d", (int)table->commit.mode);

    (void)snprintf(text, TABLE_RECORD_TEXT, "%s %c %s %s%s", uuid_print(table->topic_id, id), table->role,
                   fields_text(&NUMBERS, table, numbers, sizeof numbers), table->first_name, mode);
    return text;
}

/* Takes it off the end of `text`. */
static enum table_mode take_mode(struct str *text)
{
    int32_t at = str_find(*text, MODE_PREFIX);
    struct str digit = at < 0 ? STR("") : str_after(*text, at + (int32_t)strlen(MODE_PREFIX));
    int mode = digit.size == 1 ? digit.data[0] - '0' : TABLE_APPENDS;
    if (mode <= TABLE_APPENDS || mode >= TABLE_MODES)
        return TABLE_APPENDS;

    text->size = at;
    return (enum table_mode)mode;
}

static bool parse_record(struct str key, struct str text, struct table_record *table)
{
    enum { ROLE_AT = UUID_TEXT };
    if (!uuid_parse(key, &table->id) || text.size <= ROLE_AT + 1 ||
        !uuid_parse((struct str){text.data, UUID_TEXT - 1}, &table->topic_id))
        return false;

    struct str rest = str_after(text, ROLE_AT + 1);
    table->role = (enum table_role)text.data[ROLE_AT];
    fields_take(&NUMBERS, &rest, table);

    str_take_prefix(&rest, " ");
    table->commit.mode = take_mode(&rest);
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
        if (parse_record(key, str_of(text), table))
            return true;
    return false;
}

bool image_table(const struct image *image, struct uuid id, struct table_record *table)
{
    char key[UUID_TEXT];
    const char *text = map_get_str(all_tables(image), str_of(uuid_print(id, key)));
    return text && parse_record(str_of(key), str_of(text), table);
}

bool image_current_table(const struct image *image, struct uuid topic_id, struct table_record *table)
{
    const struct uuid *id = map_get(&image->current_tables, &topic_id, sizeof topic_id);
    return id && image_table(image, *id, table);
}

/* While a restore replaces a topic's table, the image may get the new record before it loses the old one. */
void tables_note_config(struct image *image, struct str key, struct str value)
{
    struct map *index = &image->current_tables;
    struct table_record table;

    if (parse_record(key, str_of(map_get_str(all_tables(image), key)), &table)) {
        const struct uuid *id = map_get(index, &table.topic_id, sizeof table.topic_id);
        if (id && uuid_eq(*id, table.id))
            mem_free(map_remove(index, &table.topic_id, sizeof table.topic_id));
    }

    if (parse_record(key, value, &table) && table.role == TABLE_CURRENT)
        mem_free(
            map_put(index, &table.topic_id, sizeof table.topic_id, mem_copy(&table.id, sizeof table.id)));
}

bool table_id_of_record(const struct meta_record *record, struct uuid *id)
{
    return record->type == META_CONFIG && record->config.type == RESOURCE_TABLE &&
           str_empty(record->config.name) && uuid_parse(record->config.key, id);
}

bool topic_wants_table(const struct image *image, struct str topic)
{
    return str_is_any_case(str_of(image_config(image, RESOURCE_TOPIC, topic, TABLE_ENABLE)), "true");
}

enum table_mode topic_table_mode(const struct image *image, struct str topic)
{
    return table_mode_of(str_of(image_config(image, RESOURCE_TOPIC, topic, TABLE_UPSERT)),
                         str_of(image_config(image, RESOURCE_TOPIC, topic, TABLE_ENVELOPE)));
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
