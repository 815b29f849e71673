/*
 * merge.c - merges data files; see commit.h.
 *
 * Each file is read with one request, which puts each of its chunks at its place in the result.
 */
#include "broker/services/table/commit.h"
#include "broker/services/table/format/parquet.h"
#include "common/crc32c.h"

enum { FOOTER_SIZE_GUESS = 1024 * 1024 };

struct merging {
    struct next_commit *commit;
    const struct merge_plan *plan;
    struct arena arena;
    struct table_state *indexes[MERGED_FILES_MAX];
    struct table_state whole; /* The result's index. */
    struct columns *columns;
    struct buf bytes;
};

static const struct table_state_file *source_at(const struct merging *self, int32_t i)
{
    return &self->commit->state.files.items[self->plan->indexes[i]];
}

enum err commit_read_index(struct next_commit *commit, const struct table_state_file *file,
                           struct arena *arena, struct table_state **index)
{
    enum err err = objects_get_state(commit->access, object_of_file(file),
                                     (struct object_range){file->index_pos, file->index_size}, arena, index);
    if (err)
        return err;

    int64_t left = file->index_pos - PARQUET_MAGIC_SIZE;
    for (int32_t i = 0; i < (*index)->chunks.count && left >= 0; i++)
        left = (*index)->chunks.items[i].size > 0 ? left - (*index)->chunks.items[i].size : -1;

    bool is_its_own = left == 0 && (*index)->schema_id == file->schema_id;
    return is_its_own ? OK : objects_report_damage(commit->access, object_of_file(file));
}

enum err commit_read_chunks(struct next_commit *commit, const struct table_state_file *file,
                            const struct table_state *index, const struct iovec *parts)
{
    struct object_name name = object_of_file(file);
    enum err err = objects_get(commit->access, name, PARQUET_MAGIC_SIZE, parts, index->chunks.count);
    for (int32_t c = 0; !err && c < index->chunks.count; c++)
        if (crc32c(0, parts[c].iov_base, parts[c].iov_len) != index->chunks.items[c].crc)
            err = objects_report_damage(commit->access, name);
    return err;
}

void commit_replace(struct next_commit *commit, const struct merge_plan *plan,
                    const struct table_state_file *result)
{
    for (int32_t i = 0; i < plan->count; i++)
        removals_add_file(&commit->removals, &commit->state.files.items[plan->indexes[i]]);
    upkeep_replace(&commit->state, &commit->arena, plan, result);
}

static enum err read_index(struct merging *self, int32_t i)
{
    const struct table_state_file *file = source_at(self, i);
    enum err err = commit_read_index(self->commit, file, &self->arena, &self->indexes[i]);
    if (err)
        return err;

    const struct table_state *index = self->indexes[i];
    if (i == 0) {
        self->columns = columns_read(index);
        wire_array(&self->arena, &self->whole.chunks, table_state_chunk, index->chunks.count);
    }
    if (!self->columns || index->chunks.count != self->columns->leaf_count)
        return objects_report_damage(self->commit->access, object_of_file(file));

    for (int32_t c = 0; c < index->chunks.count; c++) {
        struct table_state_chunk *sum = &self->whole.chunks.items[c];
        sum->size += index->chunks.items[c].size;
        sum->unpacked_size += index->chunks.items[c].unpacked_size;
        sum->value_count += index->chunks.items[c].value_count;
    }
    return OK;
}

/* `parts` point at where each column's last chunk went. */
static enum err read_chunks(struct merging *self, int32_t i, struct iovec *parts)
{
    const struct table_state *index = self->indexes[i];
    for (int32_t c = 0; c < index->chunks.count; c++)
        parts[c] = (struct iovec){(uint8_t *)parts[c].iov_base + parts[c].iov_len,
                                  (size_t)index->chunks.items[c].size};

    return commit_read_chunks(self->commit, source_at(self, i), index, parts);
}

static enum err join_chunks(struct merging *self)
{
    const struct table_state_chunk *chunks = self->whole.chunks.items;
    size_t size = PARQUET_MAGIC_SIZE;
    for (int32_t c = 0; c < self->whole.chunks.count; c++)
        size += (size_t)chunks[c].size;

    self->bytes = (struct buf){mem_alloc(size + FOOTER_SIZE_GUESS), 0, size + FOOTER_SIZE_GUESS};
    buf_put(&self->bytes, PARQUET_MAGIC, PARQUET_MAGIC_SIZE);
    struct iovec *parts = arena_alloc(&self->arena, (size_t)self->whole.chunks.count * sizeof *parts);
    for (int32_t c = 0; c < self->whole.chunks.count; c++) {
        parts[c] = (struct iovec){self->bytes.data + self->bytes.size, 0};
        self->bytes.size += (size_t)chunks[c].size;
    }

    enum err err = OK;
    for (int32_t i = 0; !err && i < self->plan->count; i++)
        err = read_chunks(self, i, parts);
    return err;
}

enum err merge_files(struct next_commit *commit, const struct merge_plan *plan)
{
    struct merging self = {.commit = commit, .plan = plan};
    struct table_state_file merged = upkeep_merged_file(&commit->state, plan, &commit->arena);
    enum err err = OK;
    verify(plan->count >= 2);

    for (int32_t i = 0; !err && i < plan->count; i++)
        err = read_index(&self, i);
    if (!err)
        err = join_chunks(&self);

    if (!err) {
        merged.sequence = commit->state.sequence;
        merged.nonce = commit->state.nonce;
        merged.number = 0;
        parquet_finish(self.columns, &self.whole, &merged, &commit->arena, &self.bytes);
        commit_replace(commit, plan, &merged);
        err = objects_put(commit->access, object_of_file(&merged), &self.bytes);
    }

    buf_free(&self.bytes);
    columns_free(self.columns);
    arena_free(&self.arena);
    return err;
}
