/* rows.c - see rows.h. */
#include "broker/services/table/format/rows.h"

#include "broker/base/schema/proto_json.h"
#include "broker/services/table/format/bounds.h"
#include "broker/services/table/format/envelope.h"
#include "broker/services/table/format/leaf_copy.h"
#include "broker/services/table/format/shredder.h"
#include "common/minmax.h"

enum { OPEN_PAGES_SIZE_MAX = 4 * 1024 * 1024 };

struct rows {
    const struct columns *columns;
    struct shredder shredder;
    struct table_state_bound bounds[BOUNDS_MAX];
    int32_t bound_leaves[BOUNDS_MAX], bound_count;

    struct rows_size size;
    size_t open_size;  /* Of the open pages. */
    int64_t newest_ms; /* INT64_MAX: a record has no timestamp. */
    struct buf why, reason, scratch;
};

struct rows *rows_new(const struct columns *columns)
{
    struct rows *rows = mem_zalloc(sizeof *rows);
    rows->columns = columns;
    shredder_init(&rows->shredder, columns);

    for (int32_t i = 0; i < columns->leaf_count && rows->bound_count < BOUNDS_MAX; i++)
        if (column_can_have_bounds(columns->leaves[i])) {
            rows->bounds[rows->bound_count] = bound_empty(columns->leaves[i]);
            rows->bound_leaves[rows->bound_count++] = i;
        }
    return rows;
}

void rows_free(struct rows *rows)
{
    if (!rows)
        return;

    shredder_free(&rows->shredder);
    buf_free(&rows->why);
    buf_free(&rows->reason);
    buf_free(&rows->scratch);
    mem_free(rows);
}

struct rows_size rows_size_of(const struct rows *rows)
{
    return rows->size;
}

/* ---- pages ---- */

static void add_bounds(struct rows *rows, int32_t index)
{
    const struct parquet_leaf *leaf = &rows->shredder.leaves[rows->bound_leaves[index]];
    const struct parquet_level *levels = (const struct parquet_level *)leaf->levels.data;
    uint8_t definition = rows->columns->leaves[rows->bound_leaves[index]]->definition;

    int64_t null_count = 0;
    for (size_t i = 0; i < leaf->levels.size / sizeof *levels; i++)
        null_count += levels[i].definition < definition;
    bound_add_values(&rows->bounds[index], &leaf->values, null_count);
}

/* Each column's buffers could otherwise keep the size of the largest row that it has had. */
static void release_buffers(struct rows *rows)
{
    size_t kept = 0;
    for (int32_t i = 0; i < rows->columns->leaf_count; i++) {
        struct parquet_leaf *leaf = &rows->shredder.leaves[i];
        size_t size = leaf->levels.cap + leaf->values.cap;
        if (kept + size <= (size_t)4 * OPEN_PAGES_SIZE_MAX) {
            kept += size;
            continue;
        }

        buf_free(&leaf->levels);
        buf_free(&leaf->values);
    }
}

static void close_pages(struct rows *rows)
{
    for (int32_t i = 0; i < rows->bound_count; i++)
        add_bounds(rows, i);

    rows->size.packed = 0;
    for (int32_t i = 0; i < rows->columns->leaf_count; i++) {
        parquet_close_page(rows->columns->leaves[i], &rows->shredder.leaves[i], &rows->scratch);
        rows->size.packed += (int64_t)rows->shredder.leaves[i].pages.size;
    }

    rows->open_size = 0;
    release_buffers(rows);
}

static void count_rows(struct rows *rows, int64_t count, size_t size)
{
    rows->size.count += count;
    rows->size.unpacked += (int64_t)size;
    rows->open_size += size;
    if (rows->open_size >= OPEN_PAGES_SIZE_MAX)
        close_pages(rows);
}

/* ---- a row ---- */

static struct schema_value text_value(enum value_kind kind, struct str text)
{
    return (struct schema_value){.kind = text.size < 0 ? VALUE_NULL : kind, .text = text};
}

static void put(struct rows *rows, enum record_column which, struct schema_value value)
{
    const struct column *column = rows->columns->of_record[which];
    shredder_claim(&rows->shredder, column);

    const char *reason = shredder_put(&rows->shredder, column, 0, &value);
    verify(!reason);
}

static void add_error(struct rows *rows, struct str sentence)
{
    if (rows->why.size)
        buf_put_u8(&rows->why, ' ');
    buf_put(&rows->why, sentence.data, (size_t)sentence.size);
}

/* Returns false for an event without a row. */
static bool put_fields(struct rows *rows, const struct row_part *part)
{
    struct shredder *shredder = &rows->shredder;
    struct schema_visitor *visitor = &shredder->visitor;
    struct envelope_visitor envelope;
    if (part->is_event) {
        envelope_visitor_init(&envelope, visitor);
        visitor = &envelope.visitor;
    }

    rows->reason.size = 0;
    shredder_expect(shredder, part->binding, part->json ? SCHEMA_JSON : part->schema->type);
    enum err err = part->json ? json_visit(part->json, visitor, &rows->reason)
                              : schema_visit(part->schema, part->payload, visitor, &rows->reason);
    bool lacks_row = !err && part->is_event && !envelope.has_row;
    if (err || lacks_row)
        shredder_take_back(shredder, part->binding);

    if (err) {
        /* The buffers have grown all the same, and are released when the pages close. */
        rows->open_size += shredder->row_size;
        shredder->row_size = 0;
        shredder->has_unknown_field = false;
        add_error(rows, buf_text(&rows->reason));
    } else if (shredder->misfits.size) {
        add_error(rows, buf_text(&shredder->misfits));
    }
    return !lacks_row;
}

/* Returns false for an event that deletes its key's row. */
static bool put_value(struct rows *rows, const struct row *row)
{
    const struct row_part *part = &row->value;
    struct str value = str_of_bytes(row->record->value);
    if (value.size < 0)
        return true;

    bool has_row = part->binding ? put_fields(rows, part) : !row->is_delete;
    if (!has_row && row->record->key.size >= 0)
        return false;
    if (!has_row)
        add_error(rows, STR("The event has no row."));
    if (!str_empty(part->error))
        add_error(rows, part->error);

    bool is_text = row->text.size >= 0 && (part->json || utf8_is_valid(row->text));
    if (part->binding && rows->shredder.has_unknown_field)
        add_error(rows, is_text ? STR("The value has fields that its schema lacks. They are only in _value.")
                                : STR("The value has fields that its schema lacks. They are only in _raw."));
    if (!part->binding && !is_text && !rows->why.size)
        add_error(rows, STR("The value has no schema, and is not UTF-8."));

    if (rows->why.size || !part->binding)
        put(rows, is_text ? COLUMN_VALUE : COLUMN_RAW,
            is_text ? text_value(VALUE_STRING, row->text) : text_value(VALUE_BYTES, value));
    return true;
}

static void put_key(struct rows *rows, const struct row *row)
{
    put(rows, COLUMN_KEY, text_value(VALUE_BYTES, str_of_bytes(row->record->key)));
    if (row->key.binding)
        put_fields(rows, &row->key);
    if (!str_empty(row->key.error))
        add_error(rows, row->key.error);
    if (row->needs_key && row->record->key.size < 0)
        add_error(rows, STR("The record has no key, so no other one replaces its row."));
}

/* Each byte that is not UTF-8 becomes U+FFFD. The result lives in rows->scratch. */
static struct str as_utf8(struct rows *rows, struct str text)
{
    enum { REPLACEMENT = 0xfffd };
    rows->scratch.size = 0;

    while (text.size > 0) {
        int32_t size = utf8_valid_size(text);
        buf_put(&rows->scratch, text.data, (size_t)size);
        if (size < text.size) {
            utf8_put(&rows->scratch, REPLACEMENT);
            size++;
        }
        text = (struct str){text.data + size, text.size - size};
    }
    return (struct str){(const char *)rows->scratch.data, (int32_t)rows->scratch.size};
}

static void put_headers(struct rows *rows, const struct record *record)
{
    const struct column *list = rows->columns->of_record[COLUMN_HEADERS],
                        *key = list->first_child->first_child;
    struct record rest = *record;
    struct record_header header;
    bool has_bad_key = false;
    uint8_t repetition = 0;

    shredder_claim(&rows->shredder, list);
    for (; record_next_header(&rest, &header); repetition = key->repetition) {
        bool is_bad = utf8_valid_size(header.key) < header.key.size;
        struct schema_value name = text_value(VALUE_STRING, is_bad ? as_utf8(rows, header.key) : header.key);
        struct schema_value value = text_value(VALUE_BYTES, str_of_bytes(header.value));

        has_bad_key |= is_bad;
        shredder_put(&rows->shredder, key, repetition, &name);
        shredder_put(&rows->shredder, key->next, repetition, &value);
    }

    if (!repetition)
        shredder_put_empty(&rows->shredder, list, 0);
    if (has_bad_key)
        add_error(rows, STR("A header's key is not UTF-8."));
}

static void put_timestamp(struct rows *rows, int64_t ms)
{
    const struct schema_value value = {.kind = VALUE_INSTANT,
                                       .integer = ms / 1000 - (ms % 1000 < 0),
                                       .nanos = (int32_t)((ms % 1000 + 1000) % 1000) * 1000000};
    int64_t newest_ms = ms < 0 ? INT64_MAX : ms;
    rows->newest_ms = max_of(newest_ms, rows->newest_ms);

    if (!proto_timestamp_is_valid(value.integer, value.nanos)) {
        add_error(rows, STR("The timestamp's year is not from 1 to 9999:"));
        buf_printf(&rows->why, " it is %lld ms.", (long long)ms);
    } else if (ms != -1) {
        put(rows, COLUMN_TIMESTAMP, value);
    }
}

bool rows_add(struct rows *rows, const struct row *row)
{
    const struct record *record = row->record;
    rows->why.size = 0;
    shredder_begin_row(&rows->shredder);

    if (!put_value(rows, row))
        return false;

    put_key(rows, row);
    put(rows, COLUMN_PARTITION, (struct schema_value){.kind = VALUE_INTEGER, .integer = row->partition});
    put(rows, COLUMN_OFFSET, (struct schema_value){.kind = VALUE_INTEGER, .integer = record->offset});
    put_timestamp(rows, record->timestamp);
    put_headers(rows, record);

    if (row->schema_id >= 0)
        put(rows, COLUMN_SCHEMA_ID, (struct schema_value){.kind = VALUE_INTEGER, .integer = row->schema_id});
    if (rows->why.size)
        put(rows, COLUMN_ERROR, text_value(VALUE_STRING, as_utf8(rows, buf_text(&rows->why))));
    shredder_end_row(&rows->shredder);

    count_rows(rows, 1, rows->shredder.row_size);
    return true;
}

/* ---- rows of an earlier file ---- */

bool rows_add_stored(struct rows *rows, const struct stored_rows *stored)
{
    const struct column *by_id[COLUMNS_MAX] = {0};
    size_t size = 0;
    int64_t count = 0;
    leaf_copy_index(stored->columns->root, by_id);
    for (int64_t i = 0; i < stored->count; i++)
        count += !stored->is_deleted[i];

    for (int32_t i = 0; count > 0 && i < rows->columns->leaf_count; i++) {
        struct parquet_leaf *leaf = &rows->shredder.leaves[i];
        size_t before = leaf->levels.size + leaf->values.size;
        if (!leaf_copy(stored, by_id, rows->columns->leaves[i], leaf))
            return false;
        size += leaf->levels.size + leaf->values.size - before;
    }

    count_rows(rows, count, size);
    return true;
}

/* ---- the file ---- */

void rows_finish(struct rows *rows, struct arena *arena, struct table_state_file *file, struct buf *out)
{
    enum { FOOTER_SIZE_GUESS = 64 * 1024 };
    struct table_state index = {0};
    verify(rows->size.count > 0);
    close_pages(rows);

    out->cap = (size_t)rows->size.packed + FOOTER_SIZE_GUESS;
    out->data = mem_alloc(out->cap);
    buf_put(out, PARQUET_MAGIC, PARQUET_MAGIC_SIZE);

    wire_array(arena, &index.chunks, table_state_chunk, rows->columns->leaf_count);
    for (int32_t i = 0; i < rows->columns->leaf_count; i++) {
        struct parquet_leaf *leaf = &rows->shredder.leaves[i];
        index.chunks.items[i] = (struct table_state_chunk){.size = (int64_t)leaf->pages.size,
                                                           .unpacked_size = leaf->unpacked_size,
                                                           .value_count = leaf->value_count};
        buf_put(out, leaf->pages.data, leaf->pages.size);
        buf_free(&leaf->pages);
    }

    /* A timestamp in the future would keep the file beyond its retention. */
    file->newest_ms = min_of(rows->newest_ms, file->newest_ms);
    file->oldest_ms = file->newest_ms;
    file->schema_id = rows->columns->schema_id;
    file->rows = rows->size.count;
    wire_array(arena, &file->bounds, table_state_bound, rows->bound_count);
    memcpy(file->bounds.items, rows->bounds, (size_t)rows->bound_count * sizeof *rows->bounds);

    parquet_finish(rows->columns, &index, file, arena, out);
}
