/* rows.c - see rows.h. */
#include "broker/services/table/format/rows.h"

#include "broker/base/schema/proto_json.h"
#include "broker/services/table/format/bounds.h"
#include "broker/services/table/format/shredder.h"
#include "common/minmax.h"

enum { OPEN_PAGES_SIZE_MAX = 4 * 1024 * 1024 };

struct leaf_mark { /* The sizes of a leaf's open page before the present row. */
    size_t levels, values;
};

struct rows {
    const struct columns *columns;
    struct shredder shredder;
    struct leaf_mark *marks;
    struct table_state_bound bounds[BOUNDS_MAX];
    int32_t bound_leaves[BOUNDS_MAX], bound_count;

    struct rows_size size;
    size_t open_size;  /* Of the open pages. */
    int64_t newest_ms; /* INT64_MAX: a record has no timestamp. */
    struct buf why, scratch;
};

struct rows *rows_new(const struct columns *columns)
{
    struct rows *rows = mem_zalloc(sizeof *rows);
    rows->columns = columns;
    rows->marks = mem_alloc((size_t)columns->leaf_count * sizeof *rows->marks);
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
    buf_free(&rows->scratch);
    mem_free(rows->marks);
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

/* false: it has left nothing in the columns, and `why` has the reason. */
static bool put_fields(struct rows *rows, const struct row *row)
{
    struct shredder *shredder = &rows->shredder;
    for (int32_t i = 0; i < rows->columns->leaf_count; i++)
        rows->marks[i] = (struct leaf_mark){shredder->leaves[i].levels.size, shredder->leaves[i].values.size};

    shredder_expect(shredder, row->binding, row->schema->type);
    if (!schema_visit(row->schema, row->payload, &shredder->visitor, &rows->why))
        return true;

    for (int32_t i = 0; i < rows->columns->leaf_count; i++) {
        shredder->leaves[i].levels.size = rows->marks[i].levels;
        shredder->leaves[i].values.size = rows->marks[i].values;
    }

    /* The buffers have grown all the same, and are released when the pages close. */
    rows->open_size += shredder->row_size;
    shredder_begin_row(shredder);
    return false;
}

static void put_value(struct rows *rows, const struct row *row)
{
    struct str value = str_of_bytes(row->record->value);
    if (value.size < 0)
        return;

    if (!str_empty(row->error))
        add_error(rows, row->error);
    else if (!row->schema && utf8_valid_size(value) == value.size)
        put(rows, COLUMN_VALUE, text_value(VALUE_STRING, value));
    else if (!row->schema)
        add_error(rows, STR("The value has no schema, and is not UTF-8."));
    else if (put_fields(rows, row) && rows->shredder.has_unknown_field)
        add_error(rows, STR("The value has fields that its schema lacks. They are only in _raw."));

    if (rows->why.size)
        put(rows, COLUMN_RAW, text_value(VALUE_BYTES, value));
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

void rows_add(struct rows *rows, const struct row *row)
{
    const struct record *record = row->record;
    rows->why.size = 0;
    shredder_begin_row(&rows->shredder);

    /* The value comes first, because a failure takes back all that the row has. */
    put_value(rows, row);
    put(rows, COLUMN_PARTITION, (struct schema_value){.kind = VALUE_INTEGER, .integer = row->partition});
    put(rows, COLUMN_OFFSET, (struct schema_value){.kind = VALUE_INTEGER, .integer = record->offset});
    put(rows, COLUMN_KEY, text_value(VALUE_BYTES, str_of_bytes(record->key)));
    put_timestamp(rows, record->timestamp);
    put_headers(rows, record);

    if (row->schema_id >= 0)
        put(rows, COLUMN_SCHEMA_ID, (struct schema_value){.kind = VALUE_INTEGER, .integer = row->schema_id});
    if (rows->why.size)
        put(rows, COLUMN_ERROR, text_value(VALUE_STRING, as_utf8(rows, buf_text(&rows->why))));
    shredder_end_row(&rows->shredder);

    rows->size.count++;
    rows->size.unpacked += (int64_t)rows->shredder.row_size;
    rows->open_size += rows->shredder.row_size;
    if (rows->open_size >= OPEN_PAGES_SIZE_MAX)
        close_pages(rows);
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

    parquet_finish(rows->columns, &index, file, out);
}
