/*
 * table_values.c - reads a published metadata.json as a reader does; see table.h.
 *
 *   W1  its schema can read every file of every snapshot that it lists, and shows each of a record's values
 *       in the column of its field. A value with another topic's schema is in _raw
 *   W8  its current snapshot is the one that was compared with the topic, and all listed ones are kept
 */
#include "common/crc32c.h"
#include "tests/sim/table/table.h"
#include "tests/sim/tier/store.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

enum { US_PER_MS = 1000, DECIMAL_BASE = 10 };

struct shown_column { /* A primitive one of the reader's schema. */
    int32_t id;
    const char *name, *type;
    int32_t precision, scale;     /* The first is 0 unless it is a decimal. */
    struct stored_column *stored; /* In the open file, or NULL. */
};

struct reader {
    struct world *world;
    const struct checked_table *table;
    VEC(struct shown_column) columns;
    uint32_t schema_crc;

    const struct named_object *file; /* The open one. */
    int64_t row;
};

/* ---- the schema ---- */

static void add_column(struct reader *self, const json_t *field)
{
    struct shown_column column = {.id = (int32_t)json_integer_value(json_object_get(field, "id")),
                                  .name = json_string_value(json_object_get(field, "name")),
                                  .type = json_string_value(json_object_get(field, "type"))};
    if (!column.type)
        return;

    if (text_starts_with(column.type, "decimal(")) {
        char *comma;
        column.precision = (int32_t)strtol(column.type + strlen("decimal("), &comma, DECIMAL_BASE);
        column.scale = (int32_t)strtol(comma + 1, NULL, DECIMAL_BASE);
    }

    vec_push(&self->columns, column);
    self->schema_crc = crc32c(self->schema_crc, &column.id, sizeof column.id);
    self->schema_crc = crc32c(self->schema_crc, column.name, strlen(column.name) + 1);
    self->schema_crc = crc32c(self->schema_crc, column.type, strlen(column.type) + 1);
}

static const json_t *find_item(const json_t *array, const char *name, const json_t *value)
{
    for (size_t i = 0; i < json_array_size(array); i++)
        if (json_equal(json_object_get(json_array_get(array, i), name), value))
            return json_array_get(array, i);
    return NULL;
}

static const struct shown_column *column_named(const struct reader *self, const char *name)
{
    for (size_t i = 0; i < self->columns.count; i++)
        if (strcmp(self->columns.items[i].name, name) == 0)
            return &self->columns.items[i];
    return NULL;
}

/* Iceberg's readers promote int to long and a decimal to a higher precision, and nothing else here. */
static bool can_read(const struct shown_column *shown, const struct stored_column *stored)
{
    static const struct {
        const char *name;
        int32_t type, meaning;
    } READABLE[] = {{"int", STORED_INT32, MEANS_NOTHING},  {"long", STORED_INT32, MEANS_NOTHING},
                    {"long", STORED_INT64, MEANS_NOTHING}, {"timestamptz", STORED_INT64, MEANS_MICROS},
                    {"string", STORED_BYTES, MEANS_TEXT},  {"binary", STORED_BYTES, MEANS_NOTHING}};

    for (size_t i = 0; i < countof(READABLE); i++)
        if (strcmp(shown->type, READABLE[i].name) == 0 && stored->type == READABLE[i].type &&
            stored->meaning == READABLE[i].meaning)
            return true;
    return stored->meaning == MEANS_DECIMAL && stored->scale == shown->scale &&
           stored->precision <= shown->precision;
}

/* ---- a row ---- */

static struct str cell_of(const struct reader *self, const struct shown_column *column)
{
    return column && column->stored ? column->stored->cells[self->row] : STR_NULL;
}

static bool has_text(const struct reader *self, const struct shown_column *column, struct str text)
{
    struct str cell = cell_of(self, column);
    return cell.size == text.size && (cell.size < 0 || str_eq(cell, text));
}

static bool has_number(const struct reader *self, const struct shown_column *column, int64_t number)
{
    return cell_of(self, column).size >= 0 && stored_number(column->stored, self->row) == number;
}

static void expect(const struct reader *self, bool is_right, const char *what)
{
    const struct table_row *row = &self->file->rows.list.items[self->row];
    if (!is_right)
        world_fail(self->world, "W1", "a reader of %s gets a wrong %s for offset %lld of partition %d",
                   self->file->key, what, (long long)row->offset, row->partition);
}

static bool is_text(const struct shown_column *column)
{
    return column && strcmp(column->type, "string") == 0;
}

/*
 * A renamed field keeps its column if it has an alias. Of a field's two types the newer one has the name: by
 * the registry's ids that is the string, and without ids it depends on the order of reading.
 */
static const struct shown_column *column_for(const struct reader *self, const struct sent_field *field)
{
    bool has_ids = self->world->plan.tables.uses_registry;
    const struct shown_column *own = column_named(self, field->name), *title = column_named(self, "title");
    if (has_ids && title && strcmp(field->name, "name") == 0)
        return title;

    bool is_string = field->type == FIELD_STRING;
    bool is_displaced = strcmp(field->name, "code") == 0 && is_text(own) != is_string;
    return is_displaced && !(has_ids && is_string) ? column_named(self, "code_2") : own;
}

static bool has_field(const struct reader *self, const struct sent_field *field)
{
    const struct shown_column *column = column_for(self, field);
    if (!column || is_text(column) != (field->type == FIELD_STRING) || column->scale < field->scale)
        return false;
    if (field->type == FIELD_STRING)
        return has_text(self, column, str_of(field->text));

    int64_t number = field->number;
    for (int32_t scale = field->scale; scale < column->scale; scale++)
        number *= DECIMAL_BASE;
    return has_number(self, column, number);
}

static void check_key(const struct reader *self, const struct sent_record *sent)
{
    struct str number = sent->key;
    expect(self, has_text(self, column_named(self, "_key"), sent->key), "_key");

    if (str_take_prefix(&number, JSON_KEY_HEAD))
        expect(self, has_number(self, column_named(self, "_key_id"), strtol(number.data, NULL, DECIMAL_BASE)),
               "_key_id");
}

/*
 * A table that began under a later name of its topic takes the first name's subject for another topic's,
 * while a topic has that name.
 */
static bool is_decoded(const struct reader *self, const struct sent_record *sent)
{
    bool may_be_foreign =
        self->world->plan.tables.uses_registry && !plan_has_topic(self->table->record.first_name);
    if (!sent->made || sent->made->is_foreign)
        return false;
    return !may_be_foreign || cell_of(self, column_named(self, "_raw")).size < 0;
}

static void check_value(const struct reader *self, const struct sent_record *sent)
{
    const struct shown_column *text = column_named(self, "_value"), *raw = column_named(self, "_raw");
    bool has_error = cell_of(self, column_named(self, "_error")).size >= 0;
    struct sent_fields fields = {0};

    if (is_decoded(self, sent)) {
        fields = table_fields_of(&self->world->plan.tables, sent->made);
        bool lacks_key = state_has_upserts(self->table->state) && sent->key.size < 0;
        expect(self, has_error == lacks_key, "_error");
        world_exercise(self->world, WITH_TABLE_SCHEMAS);
    } else if (sent->made) {
        expect(self, has_text(self, raw, sent->value) && has_error, "_raw");
    } else {
        expect(self, has_text(self, cell_of(self, raw).size < 0 ? text : raw, sent->value), "_value");
    }

    int count = 0;
    for (int i = 0; i < fields.count; i++)
        expect(self, has_field(self, &fields.items[i]), fields.items[i].name);
    for (size_t i = 0; i < self->columns.count; i++)
        count += self->columns.items[i].name[0] != '_' && cell_of(self, &self->columns.items[i]).size >= 0;
    expect(self, count == fields.count, "number of values");
}

/* ---- files ---- */

static void bind_columns(struct reader *self, struct stored_file *file)
{
    size_t count = 0;
    for (size_t i = 0; i < self->columns.count; i++) {
        struct shown_column *column = &self->columns.items[i];
        column->stored = stored_column_by_id(file, column->id);
        count += column->stored != NULL;

        if (column->stored && !(can_read(column, column->stored) && stored_column_read(file, column->stored)))
            world_fail(self->world, "W1", "%s of %s cannot be read as %s", column->name, self->file->key,
                       column->type);
    }

    if (count != file->columns.count)
        world_fail(self->world, "W1", "%s has a column that readers do not see", self->file->key);
}

static void check_file(struct reader *self, const struct named_object *object)
{
    struct stored_file file;
    bool is_open = stored_file_open(&file, table_store_peek(self->world, object->key));
    verify(is_open);
    self->file = object;
    bind_columns(self, &file);

    for (self->row = 0; self->row < file.rows; self->row++) {
        const struct table_row *row = &object->rows.list.items[self->row];
        const struct sent_record *sent = table_sent_record(
            self->world, (struct place){self->table->record.topic_id, row->partition}, row->offset);
        if (!sent)
            continue;

        expect(self, has_number(self, column_named(self, "_timestamp"), sent->timestamp * US_PER_MS),
               "_timestamp");
        check_key(self, sent);
        check_value(self, sent);
    }
    stored_file_close(&file);
}

/* W3 keeps the object in the store from here on. Returns NULL if this schema has read it before. */
static struct named_object *visit(const struct reader *self, const char *key, int64_t oldest_sequence)
{
    struct named_object *object = map_get_str(&self->world->truth->tables->objects, str_of(key));
    if (!object || object->last_sequence < oldest_sequence || !table_store_peek(self->world, key))
        world_fail(self->world, "W8", "a listed snapshot needs %s, which is not kept", key);
    if (object->schema_crc == self->schema_crc)
        return NULL;

    object->schema_crc = self->schema_crc;
    return object;
}

static void check_snapshot(struct reader *self, const char *list_key, int64_t oldest_sequence)
{
    const struct named_object *list = visit(self, list_key, oldest_sequence);

    for (size_t i = 0; list && i < list->members.count; i++) {
        const struct named_object *member = visit(self, list->members.items[i]->key, oldest_sequence);
        if (member && member->rows.list.count > 0)
            check_file(self, member);
    }
}

static const char *list_key_of(const json_t *snapshot, struct arena *arena)
{
    const char *url = json_string_value(json_object_get(snapshot, "manifest-list"));
    const char *key = url ? table_key_of_url(str_of(url), arena) : NULL;
    return key ? key : "no manifest list";
}

void table_check_published(struct world *world, const struct checked_table *table,
                           const struct checked_commit *commit, const struct buf *metadata)
{
    struct reader self = {.world = world, .table = table};
    struct arena arena = {0};
    json_t *json = json_loadb((const char *)metadata->data, metadata->size, 0, NULL);
    const json_t *snapshots = json_object_get(json, "snapshots");

    const json_t *current = find_item(snapshots, "snapshot-id", json_object_get(json, "current-snapshot-id"));
    if (strcmp(list_key_of(current, &arena), commit->list->key) != 0)
        world_fail(world, "W8", "readers get %s instead of %s", list_key_of(current, &arena),
                   commit->list->key);

    const json_t *schema =
        find_item(json_object_get(json, "schemas"), "schema-id", json_object_get(json, "current-schema-id"));
    const json_t *fields = json_object_get(schema, "fields");
    for (size_t i = 0; i < json_array_size(fields); i++)
        add_column(&self, json_array_get(fields, i));
    if (self.columns.count == 0)
        world_fail(world, "W1", "the metadata of %s lacks its current schema", table->prefix);

    for (size_t i = 0; i < json_array_size(snapshots); i++)
        check_snapshot(&self, list_key_of(json_array_get(snapshots, i), &arena), commit->oldest_sequence);

    vec_free(&self.columns);
    arena_free(&arena);
    json_decref(json);
}
