/* report.c - what people see of a table; see tables.h. */
#include "broker/services/table/tables.h"

#include "common/utf8.h"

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

void tables_describe(const struct tables *tables, const struct table_record *record, bool is_whole,
                     struct arena *arena, struct describe_tables_response_table *out)
{
    const struct image *image = tables->view->image;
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
        .problem = STR_NULL};
    buf_free(&location);

    const struct written_table *table = map_get(&tables->by_id, &record->id, sizeof record->id);
    if (!table)
        return;

    const struct table_trouble *trouble = table_worst_trouble(table);
    out->has_report = true;
    out->lag_ms = table_lag_ms(tables, table);
    out->problem = trouble ? arena_str(arena, str_of(trouble->why)) : STR_NULL;
    if (is_whole && table->loaded) {
        describe_columns(table->loaded->columns, arena, out);
        describe_gaps(table->loaded->state, arena, out);
    }
}
