/* report.c - what people see of a table; see tables.h. */
#include "broker/services/table/run.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/services/table/erasure.h"
#include "common/utf8.h"

enum { NOTE_SIZE_MAX = 500, NOTES_DESCRIBED_MAX = 100, NOTES_LISTED_MAX = 3 };

int64_t table_lag_ms(const struct tables *tables, const struct written_table *table)
{
    int64_t lag_ms = env_now(tables->runtime->env) - table->complete_ms - table->interval_ms;
    return lag_ms > 0 && table->record.role == TABLE_CURRENT ? lag_ms : 0;
}

const struct table_trouble *table_worst_trouble(const struct written_table *table)
{
    if (table->trouble.is_lasting)
        return &table->trouble;
    return table->upkeep_trouble.is_lasting ? &table->upkeep_trouble : NULL;
}

static struct str arena_text(struct arena *arena, const struct buf *text)
{
    return arena_str(arena, (struct str){(const char *)text->data, (int32_t)text->size});
}

static void describe_columns(const struct columns *columns, struct arena *arena,
                             struct describe_tables_response_table *out)
{
    enum { TYPE_SIZE_MAX = 4096 };
    struct buf type = {0};
    wire_array(arena, &out->columns, describe_tables_response_column, columns->count);
    out->columns.count = 0;

    for (const struct column *column = columns->root->first_child; column; column = column->next) {
        type.size = 0;
        column_put_type(column, &type);
        out->columns.items[out->columns.count++] = (struct describe_tables_response_column){
            arena_str(arena, column->name), utf8_front(arena_text(arena, &type), TYPE_SIZE_MAX)};
    }
    buf_free(&type);
}

static void describe_gaps(const struct table_state *state, struct arena *arena,
                          struct describe_tables_response_table *out)
{
    wire_array(arena, &out->gaps, describe_tables_response_gap, state->gaps.count);
    for (int32_t i = 0; i < state->gaps.count; i++) {
        const struct table_state_gap *gap = &state->gaps.items[i];
        out->gaps.items[i] =
            (struct describe_tables_response_gap){gap->partition, gap->first_offset, gap->end_offset,
                                                  str_of(gap_reason_name(gap->reason)), gap->time_ms};
    }
}

/* Between a commit and its publication, only the run has the state that the metadata names. */
static const struct loaded_state *state_shown(const struct written_table *table)
{
    const struct table_run *run = table->run;
    bool has_written =
        run && (run->step == RUN_COMMITTING || run->step == RUN_PUBLISHING) && run->commit.written;
    bool is_committed = has_written && run->commit.written->state->nonce == table->record.commit.nonce;
    return is_committed ? run->commit.written : table->loaded;
}

struct table_notes table_notes_of(const struct written_table *table, int32_t count_max, struct arena *arena)
{
    const struct loaded_state *loaded = state_shown(table);
    struct table_notes notes = {0};
    struct buf all = {0};
    int32_t left_out = 0;

    if (loaded && state_is_converting(loaded->state))
        buf_printf(&all,
                   "Its files are being converted to a wider type, and it takes no records until then.%c", 0);
    if (loaded)
        columns_put_notes(loaded->columns, &all);
    if (all.size)
        notes.items = arena_alloc(arena, ((size_t)count_max + 1) * sizeof *notes.items);

    for (size_t at = 0; at < all.size;) {
        struct str note = str_of((const char *)all.data + at);
        at += (size_t)note.size + 1;
        if (notes.count < count_max)
            notes.items[notes.count++] = arena_str(arena, utf8_front(note, NOTE_SIZE_MAX));
        else
            left_out++;
    }

    if (left_out)
        notes.items[notes.count++] = arena_printf(arena, "Notes that are not shown here: %d.", left_out);
    buf_free(&all);
    return notes;
}

static enum table_mode mode_of(const struct image *image, const struct table_record *record)
{
    bool follows_configs = !table_has_fixed_mode(record) && record->role == TABLE_CURRENT &&
                           image_visible_topic(image, record->topic_id);
    return follows_configs ? topic_table_mode(image, table_name_of(image, record)) : record->commit.mode;
}

void tables_describe(const struct tables *tables, const struct table_record *record, bool is_whole,
                     struct arena *arena, struct describe_tables_response_table *out)
{
    const struct image *image = tables->view->image;
    struct erasure erasure = erasure_of(&tables->view->settings, record);
    struct buf location = {0};
    buf_put(&location, tables->url.data, tables->url.size);
    table_put_path(record, &location);

    *out = (struct describe_tables_response_table){
        .name = arena_str(arena, table_name_of(image, record)),
        .table_id = record->id,
        .status = (int8_t)table_status_of(image, record),
        .location = tables->url.size ? arena_text(arena, &location) : STR_NULL,
        .writer_id = table_writer_of(image, record),
        .sequence = record->commit.sequence,
        .nonce = record->commit.nonce,
        .commit_ms = record->commit.sequence ? record->commit.time_ms : -1,
        .rows = record->commit.rows,
        .files = record->commit.files,
        .bytes = record->commit.bytes,
        .gap_count = record->commit.gaps,
        .lag_ms = -1,
        .problem = STR_NULL,
        .mode = (int8_t)mode_of(image, record),
        .erasure_ms = erasure.ms,
        .erasure_obstacle = erasure.obstacle ? str_of(erasure.obstacle) : STR("")};
    buf_free(&location);

    const struct written_table *table = map_get(&tables->by_id, &record->id, sizeof record->id);
    if (!table)
        return;

    const struct table_trouble *trouble = table_worst_trouble(table);
    out->has_report = true;
    out->lag_ms = table_lag_ms(tables, table);
    out->problem = trouble ? arena_str(arena, str_of(trouble->why)) : STR_NULL;

    struct table_notes notes =
        table_notes_of(table, is_whole ? NOTES_DESCRIBED_MAX : NOTES_LISTED_MAX, arena);
    out->notes.items = notes.items;
    out->notes.count = notes.count;

    const struct loaded_state *loaded = state_shown(table);
    if (is_whole && loaded) {
        describe_columns(loaded->columns, arena, out);
        describe_gaps(loaded->state, arena, out);
    }
}
