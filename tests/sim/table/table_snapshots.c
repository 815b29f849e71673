/*
 * table_snapshots.c - finds which rows a commit adds, deletes and removes, as a reader would; see table.h.
 *
 * It notes each object that the commit names for W3, and hands the rows to the checkers of W1 and W8.
 */
#include "common/minmax.h"
#include "common/sort.h"
#include "tests/sim/table/table.h"
#include "tests/sim/tier/store.h"

enum { US_PER_MS = 1000, DELETES_PATH_ID = 2147483546, DELETES_POS_ID = 2147483545 };

struct snapshot {
    struct world *world;
    struct checked_table *table;
    int64_t sequence; /* Of the commit, which may have added no snapshot. */
    struct arena arena;
    struct named_object *list;
    listed_files files;
    struct table_rows added, removed; /* The latter lacks rows that were deleted before. */
    bool removes_files;
};

/* ---- objects ---- */

static struct named_object *need(struct world *world, const struct checked_table *table, const char *key)
{
    struct map *objects = &world->truth->tables->objects;
    struct named_object *object = map_get_str(objects, str_of(key));
    if (!object && (!table_store_peek(world, key) || !text_starts_with(key, table->prefix)))
        world_fail(world, "W3", "commit %lld of %s names %s, which that table does not have",
                   (long long)table->record.commit.sequence, table->prefix, key);

    if (!object) {
        object = mem_zalloc(sizeof *object);
        object->key = mem_copy_str(str_of(key));
        object->first_sequence = table->record.commit.sequence;
        map_put_str(objects, str_of(key), object);
    }
    object->last_sequence = table->record.commit.sequence;
    return object;
}

struct named_object *table_need(struct world *world, const struct checked_table *table,
                                struct object_name name)
{
    char key[STORE_KEY_MAX];
    verify(table != NULL);
    text_join(key, sizeof key, str_of(table->prefix), object_key_of(name).text);
    return need(world, table, key);
}

static struct named_object *need_member(const struct snapshot *self, const char *key)
{
    struct named_object *object = need(self->world, self->table, key);
    if (self->list->first_sequence == self->sequence)
        vec_push(&self->list->members, object);
    return object;
}

static const struct buf *bytes_of(const struct world *world, const char *key)
{
    const struct buf *bytes = table_store_peek(world, key);
    if (!bytes)
        world_fail(world, "W3", "a commit names %s, which has been removed", key);
    return bytes;
}

static void expect_read(const struct world *world, const char *key, bool is_read)
{
    if (!is_read)
        world_fail(world, "W1", "%s cannot be read", key);
}

static void list_files(struct snapshot *self, const struct table_state *state)
{
    const struct table_state_snapshot *current = &state->snapshots.items[state->snapshots.count - 1];
    struct world *world = self->world;
    listed_files manifests = {0};

    self->list = table_need(world, self->table,
                            (struct object_name){OBJECT_MANIFEST_LIST, current->sequence, current->id, 0});
    expect_read(world, self->list->key,
                table_read_manifest_list(bytes_of(world, self->list->key), &self->arena, &manifests));

    for (size_t i = 0; i < manifests.count; i++) {
        const char *key = need_member(self, manifests.items[i].key)->key;
        size_t first = self->files.count;
        expect_read(world, key, table_read_manifest(bytes_of(world, key), &self->arena, &self->files));
        for (size_t f = first; f < self->files.count; f++)
            expect_read(world, key, self->files.items[f].has_deletes == manifests.items[i].has_deletes);
    }
    vec_free(&manifests);

    for (int32_t i = 0; i < state->manifests.count; i++)
        table_need(world, self->table, object_of_manifest(&state->manifests.items[i], OBJECT_FILE_LIST));
    for (int32_t i = 0; i < state->key_parts.count; i++)
        table_need(world, self->table, object_of_keys(&state->key_parts.items[i]));
}

/* ---- data files ---- */

void table_read_rows(const struct world *world, const char *key, struct table_rows *rows)
{
    struct stored_file file;
    expect_read(world, key, stored_file_open(&file, bytes_of(world, key)));

    struct stored_column *partitions = stored_column_by_name(&file, "_kafka_partition"),
                         *offsets = stored_column_by_name(&file, "_offset"),
                         *times = stored_column_by_name(&file, "_timestamp");
    expect_read(world, key,
                stored_column_read(&file, partitions) && stored_column_read(&file, offsets) &&
                    stored_column_read(&file, times));

    for (int64_t i = 0; i < file.rows; i++)
        vec_push(&rows->list, ((struct table_row){.partition = (int32_t)stored_number(partitions, i),
                                                  .offset = stored_number(offsets, i),
                                                  .time_ms = stored_number(times, i) / US_PER_MS}));
    stored_file_close(&file);
}

static struct named_object *take_file(const struct snapshot *self, const struct listed_file *entry)
{
    const struct named_object *known = map_get_str(&self->world->truth->tables->objects, str_of(entry->key));
    if (known && known->last_sequence != self->sequence - 1)
        world_fail(self->world, "W1", "%s is listed twice, or has come back", known->key);
    return need_member(self, entry->key);
}

static void add_rows(struct table_rows *all, const struct table_rows *more, int64_t last_sequence)
{
    for (size_t i = 0; i < more->list.count; i++)
        if (more->list.items[i].deleted_sequence == 0 ||
            more->list.items[i].deleted_sequence != last_sequence)
            vec_push(&all->list, more->list.items[i]);
}

static void take_data_files(struct snapshot *self)
{
    struct checked_table *table = self->table;
    size_t old_count = table->files.count;

    for (size_t i = 0; i < self->files.count; i++) {
        const struct listed_file *entry = &self->files.items[i];
        if (entry->has_deletes)
            continue;

        struct named_object *file = take_file(self, entry);
        if (file->first_sequence == self->sequence) {
            table_read_rows(self->world, file->key, &file->rows);
            add_rows(&self->added, &file->rows, 0);
        }
        expect_read(self->world, file->key, (int64_t)file->rows.list.count == entry->rows);
        file->listed_sequence = entry->sequence;
        vec_push(&table->files, file);
    }

    for (size_t i = 0; i < old_count; i++)
        if (table->files.items[i]->last_sequence != self->sequence) {
            add_rows(&self->removed, &table->files.items[i]->rows, self->sequence - 1);
            self->removes_files = true;
        }

    table->files.count -= old_count;
    for (size_t i = 0; i < table->files.count; i++)
        table->files.items[i] = table->files.items[old_count + i];
}

/* A timestamp in the future counts as the time of the commit that has added its row. `removed` is sorted. */
static void date_new_rows(const struct snapshot *self, int64_t commit_ms)
{
    for (size_t f = 0; f < self->table->files.count; f++) {
        const struct named_object *file = self->table->files.items[f];

        for (size_t i = 0; file->first_sequence == self->sequence && i < file->rows.list.count; i++) {
            struct table_row *row = &file->rows.list.items[i];
            const struct table_row *former = sort_find(
                row, self->removed.list.items, self->removed.list.count, sizeof *row, table_compare_rows);
            row->time_ms = min_of(row->time_ms, former ? former->time_ms : commit_ms);
        }
    }
}

/* ---- delete files ---- */

static void read_deletes(struct snapshot *self, struct named_object *object)
{
    struct stored_file file;
    expect_read(self->world, object->key, stored_file_open(&file, bytes_of(self->world, object->key)));

    struct stored_column *paths = stored_column_by_id(&file, DELETES_PATH_ID),
                         *positions = stored_column_by_id(&file, DELETES_POS_ID);
    expect_read(self->world, object->key,
                stored_column_read(&file, paths) && stored_column_read(&file, positions));

    for (int64_t i = 0; i < file.rows; i++) {
        const char *key = table_key_of_url(paths->cells[i], &file.arena);
        struct deleted_row row = {key ? map_get_str(&self->world->truth->tables->objects, str_of(key)) : NULL,
                                  stored_number(positions, i)};
        bool is_in_order = i == 0 || row.pos > vec_last(&object->deletes).pos;
        if (!row.file || row.pos < 0 || row.pos >= (int64_t)row.file->rows.list.count || !is_in_order)
            world_fail(self->world, "W8", "entry %lld of %s names no row, or is out of order", (long long)i,
                       object->key);
        vec_push(&object->deletes, row);
    }
    stored_file_close(&file);
}

/* Readers apply a delete file to no data file with a higher sequence number. */
static void apply_deletes(struct snapshot *self, const struct listed_file *entry)
{
    struct named_object *object = take_file(self, entry);
    if (object->first_sequence == self->sequence)
        read_deletes(self, object);

    for (size_t i = 0; i < object->deletes.count; i++) {
        const struct deleted_row *row = &object->deletes.items[i];
        if (row->file->listed_sequence <= entry->sequence)
            row->file->rows.list.items[row->pos].deleted_sequence = self->sequence;
    }
}

/* ---- the rows ---- */

static void check_count(const struct snapshot *self)
{
    const struct checked_table *table = self->table;
    int64_t count = 0;
    for (size_t f = 0; f < table->files.count; f++)
        for (size_t i = 0; i < table->files.items[f]->rows.list.count; i++)
            count += table_row_is_live(table, &table->files.items[f]->rows.list.items[i]);

    if (count != table->record.commit.rows)
        world_fail(self->world, "W1", "%s has %lld rows, and its record says %lld", table->prefix,
                   (long long)count, (long long)table->record.commit.rows);
}

/* The map is compared first, so that a wrong rewrite of an upsert table is reported by the row that it
 * affects. */
static void check_rows(struct snapshot *self, const struct table_state *state)
{
    struct world *world = self->world;
    struct checked_table *table = self->table;
    bool has_upserts = state_has_upserts(state);
    bool wants_upserts = plan_has(&world->plan, WITH_UPSERTS) && plan_has_topic(table->record.first_name);
    if (wants_upserts && !has_upserts)
        world_fail(world, "W8", "%s appends, and its topic has " TABLE_UPSERT "=true", table->prefix);

    table_check_appended(world, table, state, self->removes_files ? &(struct table_rows){0} : &self->added);
    if (has_upserts)
        table_check_live_rows(world, table);

    if (self->removes_files && (has_upserts || self->added.list.count > 0))
        table_check_replaced(world, table, &self->removed, &self->added);
    else if (self->removes_files)
        table_check_expired(world, table, &self->removed);
    check_count(self);
}

const struct named_object *table_check_snapshot(struct world *world, struct checked_table *table,
                                                const struct table_state *state)
{
    struct snapshot self = {.world = world, .table = table, .sequence = table->record.commit.sequence};
    list_files(&self, state);
    take_data_files(&self);
    for (size_t i = 0; i < self.files.count; i++)
        if (self.files.items[i].has_deletes)
            apply_deletes(&self, &self.files.items[i]);

    check_rows(&self, state);
    date_new_rows(&self, state->time_ms);

    vec_free(&self.added.list);
    vec_free(&self.removed.list);
    vec_free(&self.files);
    arena_free(&self.arena);
    return self.list;
}
