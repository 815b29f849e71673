/* copy.c - see copy.h. */
#include "broker/services/table/copy.h"

#include "broker/core/cluster/aborted_list.h"
#include "common/bugs.h"
#include "common/minmax.h"

enum {
    FILES_MAX = 32,
    LOOKUPS_MAX = 2000, /* Of schemas, for one commit. */
    UNPACKED_IN_PACKED =
        8, /* A file also ends when its rows take so many times its size before compression. */
};

/* ---- files ---- */

void copy_end_file(struct table_copy *copy)
{
    /* Events that delete their rows open a file, and add nothing to it. */
    if (!copy->rows || rows_size_of(copy->rows).count == 0) {
        rows_free(copy->rows);
        copy->rows = NULL;
        return;
    }

    struct data_file *file = vec_add(&copy->files);
    file->entry = (struct table_state_file){.sequence = copy->state->sequence,
                                            .nonce = copy->state->nonce,
                                            .number = (int32_t)copy->files.count - 1,
                                            .newest_ms = copy->state->time_ms};
    if (state_has_upserts(copy->state))
        file->entry.id = ++copy->state->last_file_id;

    rows_finish(copy->rows, copy->arena, &file->entry, &file->bytes);
    copy->finished_size += file->entry.size;
    copy->finished_rows += file->entry.rows;

    rows_free(copy->rows);
    copy->rows = NULL;
}

int64_t copy_size(const struct table_copy *copy)
{
    struct rows_size size = copy->rows ? rows_size_of(copy->rows) : (struct rows_size){0};
    return copy->finished_size + size.unpacked + (int64_t)(copy->changes.count * sizeof *copy->changes.items);
}

static bool is_full(const struct table_copy *copy)
{
    struct rows_size size = copy->rows ? rows_size_of(copy->rows) : (struct rows_size){0};
    int64_t changes = max_of(copy->finished_rows + size.count, (int64_t)copy->changes.count);
    return copy->finished_size + size.packed >= copy->limits.file_size ||
           size.unpacked >= UNPACKED_IN_PACKED * copy->limits.file_size || copy->files.count >= FILES_MAX ||
           copy->lookups >= LOOKUPS_MAX ||
           (state_has_upserts(copy->state) && changes >= copy->limits.file_rows);
}

/* ---- records ---- */

static enum copy_result prepare_row(struct table_copy *copy, struct row *row)
{
    for (;;) {
        switch (decoding_prepare(&copy->decoding, row)) {
        case DECODING_READY: return COPY_DONE;
        case DECODING_WANTS_SCHEMA: copy->lookups++; return COPY_WANTS_SCHEMA;
        case DECODING_CONVERTS: return COPY_FULL;
        case DECODING_EVOLVES: break;
        }

        bool had_fields = columns_first_field(copy->decoding.columns) != NULL;
        copy_end_file(copy);
        decoding_take_columns(&copy->decoding);

        bool has_rows = copy->finished_rows > 0 || state_totals(copy->state).rows > 0;
        if (has_rows && !had_fields && columns_first_field(copy->decoding.columns))
            columns_note_rows_without_fields(copy->decoding.columns);
    }
}

static void note_change(struct table_copy *copy, const struct row *row, bool has_row)
{
    const struct key_hasher hasher = {copy->table_id, (enum table_mode)copy->state->mode};
    struct key_entry change =
        key_entry_of(&hasher, str_of_bytes(row->record->key), row->partition, row->record->timestamp);

    if (has_row) {
        change.file_id = copy->state->last_file_id + 1;
        change.row = (int32_t)rows_size_of(copy->rows).count - 1;
    }
    vec_push(&copy->changes, change);
}

static enum copy_result copy_record(struct table_copy *copy, int32_t partition, const struct record *record)
{
    struct row row = {.partition = partition, .record = record};
    enum copy_result result = is_full(copy) ? COPY_FULL : prepare_row(copy, &row);
    if (result)
        return result;

    bool has_row = !row.needs_key || record->value.size >= 0;
    if (has_row && !copy->rows)
        copy->rows = rows_new(copy->decoding.columns);
    has_row = has_row && rows_add(copy->rows, &row);

    if (row.needs_key && record->key.size >= 0)
        note_change(copy, &row, has_row);
    return COPY_DONE;
}

static enum copy_result copy_batch(struct table_copy *copy, int32_t partition,
                                   const struct record_batch *batch)
{
    struct table_state_position *position = &copy->state->positions.items[partition];
    struct record_iter iter = {0};
    struct record record;
    enum copy_result result = COPY_DONE;

    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && !result && record_next(&iter, &record)) {
        if (record.offset < position->offset)
            continue;

        result = copy_record(copy, partition, &record);
        if (!result)
            position_advance(position, copy->arena, record.offset + 1, batch->leader_epoch);
    }

    /* Its checksum is right, so every replica has these bytes, and no consumer can read them either. */
    if (!result && (err || iter.in.bad) && position->offset < batch_next_offset(batch)) {
        int64_t first = max_of(position->offset, batch->base_offset);
        state_add_gap(copy->state, copy->arena,
                      &(struct table_state_gap){partition, first, batch_next_offset(batch), GAP_UNREADABLE,
                                                copy->state->time_ms});
    }

    record_iter_free(&iter);
    return result;
}

static enum copy_result copy_batches(struct table_copy *copy, const struct fetch_response_partition *fetched,
                                     struct aborted_filter *filter)
{
    struct table_state_position *position = &copy->state->positions.items[fetched->partition_index];
    size_t size = fetched->records.size > 0 ? (size_t)fetched->records.size : 0;
    struct record_batch batch;

    for (size_t at = 0; at < size; at += (size_t)batch.size) {
        enum err err = batch_view(fetched->records.data + at, size - at, &batch);
        if (err == ERR_RANGE)
            return COPY_DONE;
        if (err)
            return COPY_CORRUPT;

        bool is_shown = aborted_filter_shows(filter, &batch) ||
                        (has_bug(BUG_TABLE_SHOWS_ABORTED) && !(batch.attributes & BATCH_CONTROL));
        if (batch_last_offset(&batch) < position->offset)
            continue;
        if (!batch_crc_ok(&batch))
            return COPY_CORRUPT;
        if (batch_last_offset(&batch) >= fetched->last_stable_offset)
            return COPY_DONE;

        enum copy_result result = is_shown ? copy_batch(copy, fetched->partition_index, &batch) : COPY_DONE;
        if (result)
            return result;
        position_advance(position, copy->arena, batch_next_offset(&batch), batch.leader_epoch);
    }
    return COPY_DONE;
}

int32_t fetched_first_epoch(const struct fetch_response_partition *fetched)
{
    struct record_batch batch;
    if (fetched->records.size <= 0 ||
        batch_view(fetched->records.data, (size_t)fetched->records.size, &batch))
        return -1;
    return batch.leader_epoch;
}

enum copy_result copy_fetched(struct table_copy *copy, const struct fetch_response_partition *fetched)
{
    verify(fetched->partition_index >= 0);
    verify(fetched->partition_index < copy->state->positions.count);

    aborted_list aborted = aborted_list_of(fetched);
    struct aborted_filter filter = aborted_filter_of(&aborted);
    enum copy_result result = copy_batches(copy, fetched, &filter);

    aborted_filter_free(&filter);
    vec_free(&aborted);
    return result;
}

void table_copy_free(struct table_copy *copy)
{
    for (size_t i = 0; i < copy->files.count; i++)
        buf_free(&copy->files.items[i].bytes);
    vec_free(&copy->files);

    rows_free(copy->rows);
    vec_free(&copy->changes);
    decoding_free(&copy->decoding);
    *copy = (struct table_copy){0};
}
