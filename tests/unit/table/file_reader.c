/* file_reader.c - see file_reader.h. */
#include "tests/unit/table/file_reader.h"

#include "broker/services/table/format/bounds.h"
#include "broker/services/table/format/cells.h"
#include "broker/services/table/format/parquet.h"
#include "broker/services/table/format/state.h"
#include "common/compress.h"
#include "common/crc32c.h"
#include "common/cursor.h"
#include "common/utf8.h"

struct leaf {
    const struct column *column;
    struct buf repetitions, definitions; /* A byte for each value, also a missing one. */
    struct buf values;                   /* As cells.h writes them. */
};

struct opened_file {
    struct arena arena;
    const struct table_state *index;
    struct columns *columns;
    const uint8_t *chunks;
};

/* ---- pages ---- */

static uint32_t read_size(struct cursor *in)
{
    return __builtin_bswap32(cursor_u32(in));
}

/* The fields of a page header have consecutive numbers. */
static int64_t read_i32_field(struct cursor *in)
{
    verify(cursor_u8(in) == 0x15);
    return cursor_varint(in);
}

static void read_levels(struct cursor *page, struct buf *levels)
{
    uint32_t size = read_size(page);
    struct cursor in = cursor_of(cursor_take(page, size), size);

    while (cursor_left(&in)) {
        uint64_t header = cursor_uvarint(&in);
        uint8_t level = cursor_u8(&in);
        verify(!in.bad && header % 2 == 0);

        buf_reserve(levels, header / 2);
        memset(levels->data + levels->size, level, header / 2);
        levels->size += header / 2;
    }
}

static void read_page_body(struct cursor in, size_t count, struct leaf *leaf)
{
    size_t first = leaf->definitions.size, present = 0;
    if (leaf->column->repetition)
        read_levels(&in, &leaf->repetitions);
    else
        buf_put_zero(&leaf->repetitions, count);
    read_levels(&in, &leaf->definitions);

    verify(!in.bad);
    verify(leaf->repetitions.size == first + count && leaf->definitions.size == first + count);
    verify(leaf->repetitions.data[first] == 0);
    if (leaf->column->kind != SHAPE_BOOLEAN) {
        buf_put(&leaf->values, in.at, cursor_left(&in));
        return;
    }

    for (size_t i = first; i < first + count; i++)
        present += leaf->definitions.data[i] == leaf->column->definition;
    verify(cursor_left(&in) == (present + 7) / 8);
    for (size_t i = 0; i < present; i++)
        buf_put_u8(&leaf->values, in.at[i / 8] >> i % 8 & 1);
}

static void read_page(struct cursor *in, struct leaf *leaf)
{
    enum { STRUCT_FIELD = 0x1c, ENCODINGS = 3 };
    verify(read_i32_field(in) == 0);
    size_t size = (size_t)read_i32_field(in), packed_size = (size_t)read_i32_field(in);
    uint32_t crc = (uint32_t)read_i32_field(in);

    verify(cursor_u8(in) == STRUCT_FIELD);
    size_t count = (size_t)read_i32_field(in);
    for (int i = 0; i < ENCODINGS; i++)
        read_i32_field(in);
    verify(cursor_u16(in) == 0);

    const uint8_t *packed = cursor_take(in, packed_size);
    struct buf body = {0};
    verify(packed && count > 0 && crc32_legacy(0, packed, packed_size) == crc);
    verify(!codec_unpack(CODEC_ZSTD, packed, packed_size, size, &body) && body.size == size);

    read_page_body(cursor_of(body.data, body.size), count, leaf);
    buf_free(&body);
}

/* ---- leaves ---- */

static void open_file(struct opened_file *file, const struct table_state_file *entry, const struct buf *bytes)
{
    verify((int64_t)bytes->size == entry->size);
    verify(memcmp(bytes->data, PARQUET_MAGIC, PARQUET_MAGIC_SIZE) == 0);
    verify(memcmp(bytes->data + bytes->size - PARQUET_MAGIC_SIZE, PARQUET_MAGIC, PARQUET_MAGIC_SIZE) == 0);

    *file = (struct opened_file){.chunks = bytes->data + PARQUET_MAGIC_SIZE};
    file->index = state_decode((struct bytes){bytes->data + entry->index_pos, entry->index_size},
                               object_of_file(entry), &file->arena);
    verify(file->index && file->index->schema_id == entry->schema_id);

    file->columns = columns_read(file->index);
    verify(file->columns && file->columns->leaf_count == file->index->chunks.count);
}

static void close_file(struct opened_file *file)
{
    columns_free(file->columns);
    arena_free(&file->arena);
}

static struct leaf read_leaf(const struct opened_file *file, int32_t index)
{
    const struct table_state_chunk *chunks = file->index->chunks.items;
    struct leaf leaf = {.column = file->columns->leaves[index]};
    const uint8_t *at = file->chunks;
    for (int32_t i = 0; i < index; i++)
        at += chunks[i].size;

    for (struct cursor in = cursor_of(at, (size_t)chunks[index].size); cursor_left(&in);)
        read_page(&in, &leaf);
    verify((int64_t)leaf.definitions.size == chunks[index].value_count);
    return leaf;
}

static void leaf_free(struct leaf *leaf)
{
    buf_free(&leaf->repetitions);
    buf_free(&leaf->definitions);
    buf_free(&leaf->values);
}

static struct str next_value(struct cursor *in, const struct column *column)
{
    size_t size = 8;
    switch (column->kind) {
    case SHAPE_BOOLEAN: size = 1; break;
    case SHAPE_INT:
    case SHAPE_FLOAT:
    case SHAPE_DATE: size = 4; break;
    case SHAPE_DECIMAL: size = (size_t)cell_size(column); break;
    case SHAPE_STRING:
    case SHAPE_BYTES:
    case SHAPE_JSON: size = read_size(in); break;
    default: break;
    }

    struct str value = {(const char *)cursor_take(in, size), (int32_t)size};
    verify(!in->bad);
    return value;
}

/* ---- checking ---- */

/* Returns the number of missing values. */
static int64_t check_values(const struct leaf *leaf, int64_t rows)
{
    const struct column *column = leaf->column;
    struct cursor in = cursor_of(leaf->values.data, leaf->values.size);
    bool is_text = column->kind == SHAPE_STRING || column->kind == SHAPE_JSON;
    int64_t missing = 0;

    for (size_t i = 0; i < leaf->definitions.size; i++) {
        verify(leaf->repetitions.data[i] <= column->repetition);
        verify(leaf->definitions.data[i] <= column->definition);
        rows -= leaf->repetitions.data[i] == 0;
        if (leaf->definitions.data[i] < column->definition) {
            missing++;
            continue;
        }

        struct str value = next_value(&in, column);
        verify(implies(is_text, utf8_valid_size(value) == value.size));
    }

    verify(rows == 0);
    verify(cursor_left(&in) == 0);
    return missing;
}

static void check_bounds(const struct table_state_file *entry, const struct leaf *leaf, int64_t missing)
{
    for (int32_t i = 0; i < entry->bounds.count; i++) {
        const struct table_state_bound *stored = &entry->bounds.items[i];
        if (stored->column_id != leaf->column->id)
            continue;

        struct table_state_bound bound = bound_empty(leaf->column);
        bound_add_values(&bound, &leaf->values, missing);
        verify(bound.lower == stored->lower && bound.upper == stored->upper);
        verify(bound.null_count == stored->null_count && bound.has_nan == stored->has_nan);
    }
}

/* Appends what the leaf's levels say of one of the columns around it. */
static void put_outline(const struct leaf *leaf, const struct column *outer, struct buf *out)
{
    int repeats = outer->kind != SHAPE_STRUCT, most = outer->definition + repeats;
    for (size_t i = 0; i < leaf->definitions.size; i++)
        if (leaf->repetitions.data[i] <= outer->repetition + repeats) {
            buf_put_u8(out, leaf->repetitions.data[i]);
            buf_put_u8(out, (uint8_t)(leaf->definitions.data[i] < most ? leaf->definitions.data[i] : most));
        }
}

static void check_neighbours(const struct leaf *left, const struct leaf *right)
{
    const struct column *outer = right->column;
    struct buf a = {0}, b = {0};
    while (outer->first_leaf > left->column->first_leaf)
        outer = outer->parent;

    put_outline(left, outer, &a);
    put_outline(right, outer, &b);
    verify(a.size > 0 && a.size == b.size && memcmp(a.data, b.data, a.size) == 0);
    buf_free(&a);
    buf_free(&b);
}

void file_reader_check(const struct table_state_file *entry, const struct buf *bytes)
{
    struct opened_file file;
    struct leaf last = {0};
    open_file(&file, entry, bytes);

    for (int32_t i = 0; i < file.columns->leaf_count; i++) {
        struct leaf leaf = read_leaf(&file, i);
        check_bounds(entry, &leaf, check_values(&leaf, entry->rows));
        if (last.column)
            check_neighbours(&last, &leaf);

        leaf_free(&last);
        last = leaf;
    }

    leaf_free(&last);
    close_file(&file);
}

/* ---- printing ---- */

static void print_bytes(struct str value, struct buf *out)
{
    for (int32_t i = 0; i < value.size; i++)
        buf_printf(out, "%02x", (uint8_t)value.data[i]);
}

static void print_value(const struct column *column, struct str value, struct buf *out)
{
    union {
        int32_t narrow;
        int64_t wide;
        float single;
        double real;
    } number = {.wide = 0};
    memcpy(&number, value.data, value.size < 8 ? (size_t)value.size : 8);

    switch (column->kind) {
    case SHAPE_BOOLEAN: buf_printf(out, "%s", number.narrow ? "true" : "false"); break;
    case SHAPE_INT:
    case SHAPE_DATE: buf_put_decimal(out, number.narrow); break;
    case SHAPE_FLOAT: buf_printf(out, "%g", number.single); break;
    case SHAPE_DOUBLE: buf_printf(out, "%g", number.real); break;
    case SHAPE_DECIMAL:
    case SHAPE_BYTES: print_bytes(value, out); break;
    case SHAPE_STRING:
    case SHAPE_JSON: buf_put(out, value.data, (size_t)value.size); break;
    default: buf_put_decimal(out, number.wide);
    }
}

static void print_leaf(const struct leaf *leaf, struct buf *out)
{
    struct cursor in = cursor_of(leaf->values.data, leaf->values.size);
    for (size_t i = 0; i < leaf->definitions.size; i++) {
        uint8_t definition = leaf->definitions.data[i];
        buf_put(out, leaf->repetitions.data[i] ? "," : " ", i > 0);

        if (definition == leaf->column->definition)
            print_value(leaf->column, next_value(&in, leaf->column), out);
        else
            buf_printf(out, "-%.0d", definition);
    }
}

void file_reader_print(const struct table_state_file *entry, const struct buf *bytes, int32_t id,
                       struct buf *out)
{
    struct opened_file file;
    int32_t index = 0;
    open_file(&file, entry, bytes);
    while (index < file.columns->leaf_count && file.columns->leaves[index]->id != id)
        index++;

    if (index < file.columns->leaf_count) {
        struct leaf leaf = read_leaf(&file, index);
        print_leaf(&leaf, out);
        leaf_free(&leaf);
    } else {
        for (int64_t row = 0; row < entry->rows; row++)
            buf_printf(out, "%s-", row ? " " : "");
    }
    close_file(&file);
}
