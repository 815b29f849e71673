/* parquet.c - see parquet.h. */
#include "broker/services/table/format/parquet.h"

#include "broker/services/table/format/cells.h"
#include "broker/services/table/format/state.h"
#include "common/compress.h"
#include "common/crc32c.h"
#include "common/minmax.h"

enum {
    THRIFT_TRUE = 1,
    THRIFT_FALSE = 2,
    THRIFT_I32 = 5,
    THRIFT_I64 = 6,
    THRIFT_BINARY = 8,
    THRIFT_LIST = 9,
    THRIFT_STRUCT = 12
};
enum {
    TYPE_BOOLEAN = 0,
    TYPE_INT32 = 1,
    TYPE_INT64 = 2,
    TYPE_FLOAT = 4,
    TYPE_DOUBLE = 5,
    TYPE_BYTES = 6,
    TYPE_FIXED = 7
};
enum {
    AS_NOTHING = -1,
    AS_UTF8 = 0,
    AS_MAP = 1,
    AS_LIST = 3,
    AS_DECIMAL = 5,
    AS_DATE = 6,
    AS_TIMESTAMP_MICROS = 10
};
enum { REQUIRED, OPTIONAL, REPEATED };
enum { ENCODING_PLAIN = 0, ENCODING_RLE = 3, COMPRESSION_ZSTD = 6, DATA_PAGE = 0, ZSTD_LEVEL = 1 };

static const struct {
    int8_t physical, converted;
} TYPES[SHAPE_KINDS] = {
    [SHAPE_BOOLEAN] = {TYPE_BOOLEAN, AS_NOTHING},
    [SHAPE_INT] = {TYPE_INT32, AS_NOTHING},
    [SHAPE_LONG] = {TYPE_INT64, AS_NOTHING},
    [SHAPE_FLOAT] = {TYPE_FLOAT, AS_NOTHING},
    [SHAPE_DOUBLE] = {TYPE_DOUBLE, AS_NOTHING},
    [SHAPE_DECIMAL] = {TYPE_FIXED, AS_DECIMAL},
    [SHAPE_DATE] = {TYPE_INT32, AS_DATE},
    [SHAPE_INSTANT] = {TYPE_INT64, AS_TIMESTAMP_MICROS},
    [SHAPE_LOCAL_TIMESTAMP] = {TYPE_INT64, AS_NOTHING},
    [SHAPE_STRING] = {TYPE_BYTES, AS_UTF8},
    [SHAPE_BYTES] = {TYPE_BYTES, AS_NOTHING},
    [SHAPE_JSON] = {TYPE_BYTES, AS_UTF8},
    [SHAPE_STRUCT] = {0, AS_NOTHING},
    [SHAPE_LIST] = {0, AS_LIST},
    [SHAPE_MAP] = {0, AS_MAP},
};

/* ---- Thrift's compact protocol ---- */

struct thrift { /* One open struct. */
    struct buf *out;
    int last_field;
};

static void put_field(struct thrift *at, int field, int type)
{
    verify(field > at->last_field && field - at->last_field < 16);
    buf_put_u8(at->out, (uint8_t)((field - at->last_field) << 4 | type));
    at->last_field = field;
}

static void put_i32(struct thrift *at, int field, int32_t value)
{
    put_field(at, field, THRIFT_I32);
    buf_put_varint(at->out, value);
}

static void put_i64(struct thrift *at, int field, int64_t value)
{
    put_field(at, field, THRIFT_I64);
    buf_put_varint(at->out, value);
}

static void put_binary(struct buf *out, struct str text)
{
    buf_put_uvarint(out, (uint64_t)text.size);
    buf_put(out, text.data, (size_t)text.size);
}

static void put_string(struct thrift *at, int field, struct str text)
{
    put_field(at, field, THRIFT_BINARY);
    put_binary(at->out, text);
}

static void put_list(struct thrift *at, int field, int type, int32_t count)
{
    put_field(at, field, THRIFT_LIST);
    buf_put_u8(at->out, (uint8_t)(min_of(count, 15) << 4 | type));
    if (count >= 15)
        buf_put_uvarint(at->out, (uint64_t)count);
}

static struct thrift begin_struct(struct thrift *at, int field)
{
    put_field(at, field, THRIFT_STRUCT);
    return (struct thrift){at->out, 0};
}

static void end_structs(const struct thrift *at, size_t count)
{
    buf_put_zero(at->out, count);
}

/* ---- pages ---- */

/* `levels` points at one member of the first struct parquet_level. Each run's level fits into a byte. */
static void put_levels(struct buf *out, const uint8_t *levels, size_t count)
{
    const size_t step = sizeof(struct parquet_level);
    size_t start = cell_begin_text(out);

    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && levels[end * step] == levels[first * step])
            end++;
        buf_put_uvarint(out, (end - first) << 1);
        buf_put_u8(out, levels[first * step]);
    }
    cell_end_text(out, start);
}

static void put_values(struct buf *out, const struct column *column, const struct buf *values)
{
    if (column->kind != SHAPE_BOOLEAN) {
        buf_put(out, values->data, values->size);
        return;
    }

    size_t start = out->size;
    buf_put_zero(out, (values->size + 7) / 8);
    for (size_t i = 0; i < values->size; i++)
        out->data[start + i / 8] |= (uint8_t)(values->data[i] << i % 8);
}

void parquet_leaf_free(struct parquet_leaf *leaf)
{
    buf_free(&leaf->levels);
    buf_free(&leaf->values);
    buf_free(&leaf->pages);
}

void parquet_close_page(const struct column *column, struct parquet_leaf *leaf, struct buf *scratch)
{
    size_t count = leaf->levels.size / sizeof(struct parquet_level), start = leaf->pages.size;
    struct buf packed = {0};
    if (!count)
        return;

    scratch->size = 0;
    if (column->repetition)
        put_levels(scratch, leaf->levels.data + offsetof(struct parquet_level, repetition), count);
    if (column->definition)
        put_levels(scratch, leaf->levels.data + offsetof(struct parquet_level, definition), count);
    put_values(scratch, column, &leaf->values);
    codec_pack(CODEC_ZSTD, ZSTD_LEVEL, scratch->data, scratch->size, &packed);

    struct thrift header = {&leaf->pages, 0};
    put_i32(&header, 1, DATA_PAGE);
    put_i32(&header, 2, (int32_t)scratch->size);
    put_i32(&header, 3, (int32_t)packed.size);
    put_i32(&header, 4, (int32_t)crc32_legacy(0, packed.data, packed.size));

    struct thrift page = begin_struct(&header, 5);
    put_i32(&page, 1, (int32_t)count);
    put_i32(&page, 2, ENCODING_PLAIN);
    put_i32(&page, 3, ENCODING_RLE);
    put_i32(&page, 4, ENCODING_RLE);
    end_structs(&page, 2);

    leaf->unpacked_size += (int64_t)(leaf->pages.size - start + scratch->size);
    leaf->value_count += (int64_t)count;
    buf_put(&leaf->pages, packed.data, packed.size);
    buf_free(&packed);
    leaf->levels.size = leaf->values.size = 0;
}

/* ---- the footer ---- */

static bool is_repeated(const struct column *column)
{
    return column->kind == SHAPE_LIST || column->kind == SHAPE_MAP;
}

/* Parquet has a repeated group between a list or a map and its children. */
static struct str group_name(const struct column *column)
{
    return column->kind == SHAPE_LIST ? STR("list") : STR("key_value");
}

static int32_t count_children(const struct column *column)
{
    int32_t count = 0;
    for (const struct column *child = column->first_child; child; child = child->next)
        count++;
    return count;
}

static int32_t count_elements(const struct column *column)
{
    int32_t count = 1 + is_repeated(column);
    for (const struct column *child = column->first_child; child; child = child->next)
        count += count_elements(child);
    return count;
}

static int32_t physical_type_of(const struct column *column)
{
    if (column->kind != SHAPE_DECIMAL || !cell_is_integer(column))
        return TYPES[column->kind].physical;
    return cell_size(column) == sizeof(int32_t) ? TYPE_INT32 : TYPE_INT64;
}

static void put_decimal_type(struct thrift *element, const struct column *column)
{
    struct thrift logical = begin_struct(element, 10), decimal = begin_struct(&logical, 5);
    put_i32(&decimal, 1, column->scale);
    put_i32(&decimal, 2, column->precision);
    end_structs(&decimal, 2);
}

static void put_timestamp_type(struct thrift *element, const struct column *column)
{
    struct thrift logical = begin_struct(element, 10), timestamp = begin_struct(&logical, 8);
    put_field(&timestamp, 1, column->kind == SHAPE_INSTANT ? THRIFT_TRUE : THRIFT_FALSE);

    struct thrift unit = begin_struct(&timestamp, 2), micros = begin_struct(&unit, 2);
    end_structs(&micros, 4);
}

static void put_element(struct buf *out, const struct column *column)
{
    struct thrift element = {out, 0};
    if (column_is_leaf(column))
        put_i32(&element, 1, physical_type_of(column));
    if (physical_type_of(column) == TYPE_FIXED)
        put_i32(&element, 2, cell_size(column));
    if (column->parent)
        put_i32(&element, 3, column_is_optional(column) ? OPTIONAL : REQUIRED);
    put_string(&element, 4, column->name);

    if (!column_is_leaf(column))
        put_i32(&element, 5, is_repeated(column) ? 1 : count_children(column));
    if (TYPES[column->kind].converted != AS_NOTHING)
        put_i32(&element, 6, TYPES[column->kind].converted);
    if (column->kind == SHAPE_DECIMAL) {
        put_i32(&element, 7, column->scale);
        put_i32(&element, 8, column->precision);
    }

    if (column->parent)
        put_i32(&element, 9, column->id);
    if (column->kind == SHAPE_INSTANT || column->kind == SHAPE_LOCAL_TIMESTAMP)
        put_timestamp_type(&element, column);
    if (column->kind == SHAPE_DECIMAL)
        put_decimal_type(&element, column);
    end_structs(&element, 1);
}

static void put_elements(struct buf *out, const struct column *column)
{
    put_element(out, column);
    if (is_repeated(column)) {
        struct thrift group = {out, 0};
        put_i32(&group, 3, REPEATED);
        put_string(&group, 4, group_name(column));
        put_i32(&group, 5, count_children(column));
        end_structs(&group, 1);
    }

    for (const struct column *child = column->first_child; child; child = child->next)
        put_elements(out, child);
}

static void put_path(struct thrift *meta, const struct column *leaf)
{
    struct str names[2 * COLUMN_DEPTH_MAX];
    int32_t count = 0;
    for (const struct column *column = leaf; column->parent; column = column->parent) {
        if (is_repeated(column))
            names[count++] = group_name(column);
        names[count++] = column->name;
    }

    put_list(meta, 3, THRIFT_BINARY, count);
    while (count > 0)
        put_binary(meta->out, names[--count]);
}

static void put_chunk(struct buf *out, const struct column *leaf, const struct table_state_chunk *chunk,
                      int64_t pos)
{
    struct thrift at = {out, 0};
    put_i64(&at, 2, pos);

    struct thrift meta = begin_struct(&at, 3);
    put_i32(&meta, 1, physical_type_of(leaf));
    put_list(&meta, 2, THRIFT_I32, 2);
    buf_put_varint(out, ENCODING_PLAIN);
    buf_put_varint(out, ENCODING_RLE);
    put_path(&meta, leaf);

    put_i32(&meta, 4, COMPRESSION_ZSTD);
    put_i64(&meta, 5, chunk->value_count);
    put_i64(&meta, 6, chunk->unpacked_size);
    put_i64(&meta, 7, chunk->size);
    put_i64(&meta, 9, pos);
    end_structs(&meta, 2);
}

static void put_footer(struct buf *out, const struct columns *columns, const struct table_state *index,
                       int64_t rows)
{
    struct thrift footer = {out, 0}, group = {out, 0};
    put_i32(&footer, 1, 1);
    put_list(&footer, 2, THRIFT_STRUCT, count_elements(columns->root));
    put_elements(out, columns->root);
    put_i64(&footer, 3, rows);

    int64_t pos = PARQUET_MAGIC_SIZE, unpacked_size = 0;
    put_list(&footer, 4, THRIFT_STRUCT, 1);
    put_list(&group, 1, THRIFT_STRUCT, columns->leaf_count);
    for (int32_t i = 0; i < columns->leaf_count; i++) {
        put_chunk(out, columns->leaves[i], &index->chunks.items[i], pos);
        pos += index->chunks.items[i].size;
        unpacked_size += index->chunks.items[i].unpacked_size;
    }
    put_i64(&group, 2, unpacked_size);
    put_i64(&group, 3, rows);
    end_structs(&group, 1);

    put_string(&footer, 6, STR("cairn version 1"));
    end_structs(&footer, 1);
}

void parquet_finish(const struct columns *columns, struct table_state *index, struct table_state_file *file,
                    struct arena *arena, struct buf *out)
{
    struct arena scratch = {0};
    verify(index->chunks.count == columns->leaf_count);

    const uint8_t *chunk = out->data + PARQUET_MAGIC_SIZE;
    for (int32_t i = 0; i < index->chunks.count; chunk += index->chunks.items[i++].size)
        index->chunks.items[i].crc = crc32c(0, chunk, (size_t)index->chunks.items[i].size);
    verify(chunk == out->data + out->size);

    struct table_state whole = {.sequence = file->sequence, .nonce = file->nonce, .chunks = index->chunks};
    columns_write(columns, &scratch, &whole);
    file->index_pos = (int64_t)out->size;
    state_encode(&whole, out);
    file->index_size = (int32_t)((int64_t)out->size - file->index_pos);

    size_t start = out->size;
    put_footer(out, columns, index, file->rows);
    cell_put_bits(out, out->size - start, sizeof(uint32_t));
    buf_put(out, PARQUET_MAGIC, PARQUET_MAGIC_SIZE);

    file->size = (int64_t)out->size;
    wire_array(arena, &file->sizes, table_state_size, min_of(columns->leaf_count, PARQUET_SIZES_MAX));
    for (int32_t i = 0; i < file->sizes.count; i++)
        file->sizes.items[i] = (struct table_state_size){columns->leaves[i]->id, index->chunks.items[i].size};
    arena_free(&scratch);
}
