/*
 * rewrite.c - writes the rows of some files that are not deleted to one file with the present columns; see
 * commit.h.
 *
 * One source is in memory at a time, and of that one page of each column is unpacked.
 */
#include "broker/services/table/format/cells.h"
#include "broker/services/table/key_index.h"
#include "common/bugs.h"
#include "common/minmax.h"

enum { MICROS_PER_MS = 1000 };

struct rewriting {
    struct next_commit *commit;
    struct table_state_file result;
    struct rows *rows;
    key_list keys; /* Of the result's rows, for an upsert table. */
    struct buf scratch;
};

struct source {
    const struct table_state_file *file;
    struct arena arena;
    struct columns *columns;
    struct cursor *chunks; /* What is left of each leaf. */
    struct parquet_leaf *leaves;
    uint8_t *is_deleted;
};

/* ---- a source ---- */

static enum err read_deleted(struct next_commit *commit, struct source *source)
{
    const struct table_state_file *file = source->file;
    int32_t count = file->deletes.count - (has_bug(BUG_UPSERT_REVIVES) && file->deletes.count > 1);
    row_list rows = {0};
    enum err err = OK;
    for (int32_t i = 0; !err && i < count; i++)
        err = upsert_read_deletes(commit, file, i, &rows);

    source->is_deleted = arena_zalloc(&source->arena, (size_t)file->rows);
    for (size_t i = 0; !err && i < rows.count; i++)
        source->is_deleted[rows.items[i]] = true;
    vec_free(&rows);
    return err;
}

static enum err open_source(struct next_commit *commit, struct source *source)
{
    const struct table_state_file *file = source->file;
    struct table_state *index = NULL;
    enum err err = commit_read_index(commit, file, &source->arena, &index);
    if (err)
        return err;

    source->columns = columns_read(index);
    if (!source->columns || source->columns->leaf_count != index->chunks.count)
        return objects_report_damage(commit->access, object_of_file(file));

    size_t count = (size_t)index->chunks.count;
    struct iovec *parts = arena_alloc(&source->arena, count * sizeof *parts);
    source->chunks = arena_alloc(&source->arena, count * sizeof *source->chunks);
    source->leaves = arena_zalloc(&source->arena, count * sizeof *source->leaves);
    for (size_t i = 0; i < count; i++) {
        size_t size = (size_t)index->chunks.items[i].size;
        parts[i] = (struct iovec){arena_alloc(&source->arena, size), size};
        source->chunks[i] = cursor_of(parts[i].iov_base, size);
    }

    err = commit_read_chunks(commit, file, index, parts);
    return err ? err : read_deleted(commit, source);
}

static void close_source(struct source *source)
{
    for (int32_t i = 0; source->leaves && i < source->columns->leaf_count; i++)
        parquet_leaf_free(&source->leaves[i]);
    columns_free(source->columns);
    arena_free(&source->arena);
}

/* All columns end their pages at the same rows. Returns those of the next ones, or -1 if they are damaged. */
static int64_t read_pages(struct source *source, struct buf *scratch)
{
    int64_t rows = 0;
    for (int32_t i = 0; i < source->columns->leaf_count; i++) {
        int64_t own =
            parquet_read_page(source->columns->leaves[i], &source->chunks[i], &source->leaves[i], scratch);
        if (own < 0 || (i > 0 && own != rows))
            return -1;
        rows = own;
    }
    return rows;
}

/* ---- keys ---- */

struct cell_reader { /* Of one of the record's own columns that does not repeat. */
    const struct parquet_level *levels;
    struct cursor values;
    int32_t size;
};

static struct cell_reader cells_of(const struct stored_rows *stored, enum record_column which)
{
    const struct column *column = stored->columns->of_record[which];
    const struct parquet_leaf *leaf = &stored->leaves[column->first_leaf];
    return (struct cell_reader){(const struct parquet_level *)leaf->levels.data,
                                cursor_of(leaf->values.data, leaf->values.size), cell_size(column)};
}

/* It is empty for a null. */
static struct str next_cell(struct cell_reader *reader)
{
    return (reader->levels++)->definition ? cell_take(&reader->values, reader->size) : STR("");
}

static void list_keys(struct rewriting *self, const struct stored_rows *stored)
{
    const struct key_hasher hasher = commit_hasher(self->commit);
    struct cell_reader keys = cells_of(stored, COLUMN_KEY), partitions = cells_of(stored, COLUMN_PARTITION),
                       times = cells_of(stored, COLUMN_TIMESTAMP);
    int32_t row = (int32_t)rows_size_of(self->rows).count;

    for (int64_t i = 0; i < stored->count; row += !stored->is_deleted[i++]) {
        struct str key = next_cell(&keys), partition_cell = next_cell(&partitions),
                   time_cell = next_cell(&times);
        int32_t partition = 0;
        int64_t micros = 0;
        if (stored->is_deleted[i] || key.size == 0)
            continue;

        memcpy(&partition, partition_cell.data, (size_t)partition_cell.size);
        memcpy(&micros, time_cell.data, (size_t)time_cell.size);
        struct key_entry entry = key_entry_of(&hasher, cell_text(key), partition, micros / MICROS_PER_MS);
        entry.file_id = self->result.id;
        entry.row = row;
        vec_push(&self->keys, entry);
    }
}

/* ---- the result ---- */

static enum err copy_source(struct rewriting *self, const struct table_state_file *file)
{
    struct source source = {.file = file};
    enum err err = open_source(self->commit, &source);

    for (int64_t done = 0; !err && done < file->rows;) {
        const struct stored_rows stored = {source.columns, source.leaves, read_pages(&source, &self->scratch),
                                           source.is_deleted + done};
        bool is_intact = stored.columns && stored.count > 0 && stored.count <= file->rows - done;
        if (is_intact && state_has_upserts(&self->commit->state))
            list_keys(self, &stored);
        if (!is_intact || !rows_add_stored(self->rows, &stored))
            err = objects_report_damage(self->commit->access, object_of_file(file));
        done += stored.count;
    }

    close_source(&source);
    return err;
}

/* The result is as old as its sources, for retention. */
static enum err write_result(struct rewriting *self, const struct merge_plan *plan)
{
    struct next_commit *commit = self->commit;
    struct table_state_file *result = &self->result;
    struct buf bytes = {0};
    rows_finish(self->rows, &commit->arena, result, &bytes);

    result->oldest_ms = INT64_MAX;
    result->newest_ms = INT64_MIN;
    for (int32_t i = 0; i < plan->count; i++) {
        const struct table_state_file *file = &commit->state.files.items[plan->indexes[i]];
        result->oldest_ms = min_of(result->oldest_ms, file->oldest_ms);
        result->newest_ms = max_of(result->newest_ms, file->newest_ms);
        result->level = max_of(result->level, file->level);
    }

    enum err err = objects_put(commit->access, object_of_file(result), &bytes);
    buf_free(&bytes);
    if (err || self->keys.count == 0 || has_bug(BUG_UPSERT_LOSES_TRACK))
        return err;

    keys_sort(&self->keys);
    return key_index_add(commit, &self->keys, false);
}

enum err rewrite_files(struct next_commit *commit, const struct merge_plan *plan)
{
    struct table_state *state = &commit->state;
    struct rewriting self = {.commit = commit,
                             .result = {.sequence = state->sequence,
                                        .nonce = state->nonce,
                                        .number = commit->object_count++,
                                        .id = state_has_upserts(state) ? ++state->last_file_id : 0},
                             .rows = rows_new(commit->columns)};
    enum err err = OK;
    verify(plan->count > 0);

    for (int32_t i = 0; !err && i < plan->count; i++) {
        const struct table_state_file *file = &state->files.items[plan->indexes[i]];
        if (file_deleted_rows(file) < file->rows)
            err = copy_source(&self, file);
    }

    bool has_rows = rows_size_of(self.rows).count > 0;
    if (!err && has_rows)
        err = write_result(&self, plan);
    if (!err)
        commit_replace(commit, plan, has_rows ? &self.result : NULL);

    rows_free(self.rows);
    vec_free(&self.keys);
    buf_free(&self.scratch);
    return err;
}
