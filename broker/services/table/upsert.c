/*
 * upsert.c - deletes the rows that a commit's records replace; see commit.h.
 *
 * Every record with a value has a row in the commit's files by now, also one that a later record replaces.
 */
#include "broker/services/table/key_index.h"
#include "common/marks.h"
#include "common/sort.h"

/* A new delete file takes in the last ones while they have at most so many times its rows. */
enum { ABSORBED_RATIO = 3 };

struct upserting {
    struct next_commit *commit;
    struct map index_by_id; /* A file's id -> its place in `deleted`. */
    row_list *deleted;      /* For each of the state's files. */
};

static void delete_row(struct upserting *self, const struct key_entry *entry)
{
    row_list *rows = entry->file_id > NO_FILE ? map_get_int(&self->index_by_id, entry->file_id) : NULL;
    if (rows)
        vec_push(rows, entry->row);
}

static key_list distinct_keys(const key_list *changes)
{
    key_list keys = {mem_alloc((changes->count + 1) * sizeof(struct key_entry)), 0, changes->count + 1};
    for (size_t i = 0; i < changes->count; i++) {
        if (i == 0 || key_compare(&changes->items[i - 1], &changes->items[i]) != 0) {
            keys.items[keys.count] = changes->items[i];
            keys.items[keys.count++].file_id = UNKNOWN_FILE;
        }
    }
    return keys;
}

/* Turns each key's entry into that of its latest record. */
static void apply_changes(struct upserting *self, const key_list *changes, key_list *keys)
{
    struct key_entry *current = keys->items;
    for (size_t i = 0; i < changes->count; i++) {
        const struct key_entry *change = &changes->items[i];
        current += key_compare(current, change) != 0;

        bool wins = current->file_id == UNKNOWN_FILE || key_replaces(change, current);
        mark_if(!wins, "tables,upserts", "a key's record is older than its row from another partition");
        delete_row(self, wins ? current : change);
        if (wins)
            *current = *change;
    }
}

enum err upsert_read_deletes(struct next_commit *commit, const struct table_state_file *file, int32_t index,
                             row_list *rows)
{
    const struct table_state_delete *deletes = &file->deletes.items[index];
    const struct iovec chunk = {mem_alloc((size_t)deletes->chunk_size), (size_t)deletes->chunk_size};

    enum err err = objects_get(commit->access, object_of_deletes(deletes), deletes->chunk_pos, &chunk, 1);
    if (!err &&
        !deletes_read((struct bytes){chunk.iov_base, (int32_t)chunk.iov_len}, deletes, file->rows, rows))
        err = objects_report_damage(commit->access, object_of_deletes(deletes));
    mem_free(chunk.iov_base);
    return err;
}

/* So a data file has few delete files, and a deleted row is written again only a few times. */
static enum err absorb_deletes(struct next_commit *commit, struct table_state_file *file, row_list *rows)
{
    struct table_state_file removed = *file;
    enum err err = OK;
    while (!err && file->deletes.count > 0 &&
           vec_last(&file->deletes).rows <= ABSORBED_RATIO * (int64_t)rows->count)
        err = upsert_read_deletes(commit, &removed, --file->deletes.count, rows);

    removed.deletes.count -= file->deletes.count;
    if (removed.deletes.count > 0) {
        removed.deletes.items += file->deletes.count;
        vec_push(&commit->removals.deletes, removed);
    }
    return err;
}

static enum err write_deletes(struct next_commit *commit, struct table_state_file *file, row_list *rows)
{
    struct table_state_delete deletes = {
        .sequence = commit->state.sequence, .nonce = commit->state.nonce, .number = commit->object_count++};
    if (file->deletes.count == 0)
        file->deleted_ms = commit->state.time_ms;

    enum err err = absorb_deletes(commit, file, rows);
    if (err)
        return err;

    struct buf url = {0}, bytes = {0};
    buf_printf(&url, "%.*s/%s", STR_ARG(commit->state.location), object_key_of(object_of_file(file)).text);
    sort_array(rows, sort_by_int32);
    deletes_put(buf_text(&url), rows, &deletes, &bytes);
    err = objects_put(commit->access, object_of_deletes(&deletes), &bytes);

    *state_add(&commit->arena, &file->deletes) = deletes;
    buf_free(&url);
    buf_free(&bytes);
    return err;
}

enum err upsert_commit(struct next_commit *commit, key_list *changes, bool is_complete, bool *has_deleted)
{
    struct table_state *state = &commit->state;
    struct upserting self = {commit,
                             .deleted = mem_zalloc(((size_t)state->files.count + 1) * sizeof(row_list))};
    state->files.items =
        state_grow(&commit->arena, state->files.items, state->files.count, sizeof *state->files.items);
    for (int32_t i = 0; i < state->files.count; i++)
        map_put_int(&self.index_by_id, state->files.items[i].id, &self.deleted[i]);

    keys_sort(changes);
    key_list keys = distinct_keys(changes);
    enum err err = key_index_find(commit, &keys);
    if (!err)
        apply_changes(&self, changes, &keys);
    vec_free(changes);

    for (int32_t i = 0; i < state->files.count; i++) {
        *has_deleted |= self.deleted[i].count > 0;
        if (!err && self.deleted[i].count > 0)
            err = write_deletes(commit, &state->files.items[i], &self.deleted[i]);
        vec_free(&self.deleted[i]);
    }
    if (!err)
        err = key_index_add(commit, &keys, is_complete);

    vec_free(&keys);
    map_free(&self.index_by_id);
    mem_free(self.deleted);
    return err;
}
