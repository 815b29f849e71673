/* parquet_read.c - reads the pages that parquet.c writes, and no others; see parquet.h. */
#include "broker/services/table/format/parquet.h"
#include "broker/services/table/format/rows.h"
#include "common/compress.h"
#include "common/crc32c.h"

/* Each field of a page's header has the next number, and is an i32 or a struct. */
enum { NEXT_I32 = 0x15, NEXT_STRUCT = 0x1c, ENCODINGS = 3, BYTE_BITS = 8 };

/* A page has at most one row beyond a few megabytes, and that row at most two values of a record's size. */
enum { PAGE_SIZE_MAX = 512 * 1024 * 1024, LEVELS_MAX = 2 * ROW_SIZE_MAX };

static int64_t read_i32(struct cursor *in)
{
    in->bad |= cursor_u8(in) != NEXT_I32;
    return cursor_varint(in);
}

/* Unpacks the page's body. Returns how many levels it has, or -1. */
static int64_t unpack_page(struct cursor *chunk, struct buf *body)
{
    read_i32(chunk);
    int64_t size = read_i32(chunk), packed_size = read_i32(chunk);
    uint32_t crc = (uint32_t)read_i32(chunk);

    chunk->bad |= cursor_u8(chunk) != NEXT_STRUCT;
    int64_t count = read_i32(chunk);
    for (int i = 0; i < ENCODINGS; i++)
        read_i32(chunk);
    chunk->bad |= cursor_u16(chunk) != 0;

    const uint8_t *packed = cursor_take(chunk, (size_t)packed_size);
    if (chunk->bad || size < 0 || size > PAGE_SIZE_MAX || count <= 0 || count > LEVELS_MAX)
        return -1;

    body->size = 0;
    bool is_intact = crc32_legacy(0, packed, (size_t)packed_size) == crc &&
                     !codec_unpack(CODEC_ZSTD, packed, (size_t)packed_size, (size_t)size, body);
    return is_intact ? count : -1;
}

/* `levels` points at one member of the first struct parquet_level. None may exceed `highest`. */
static bool read_levels(struct cursor *page, uint8_t highest, uint8_t *levels, size_t count)
{
    if (highest == 0)
        return true;

    uint32_t size = __builtin_bswap32(cursor_u32(page));
    const uint8_t *runs = cursor_take(page, size);
    struct cursor in = cursor_of(runs, runs ? size : 0);
    size_t done = 0;

    while (cursor_left(&in)) {
        uint64_t header = cursor_uvarint(&in);
        uint8_t level = cursor_u8(&in);
        if (in.bad || header % 2 || header / 2 > count - done || level > highest)
            return false;

        for (uint64_t i = 0; i < header / 2; i++)
            levels[done++ * sizeof(struct parquet_level)] = level;
    }
    return done == count;
}

static bool read_values(const struct column *column, struct cursor *page, size_t count, struct buf *values)
{
    values->size = 0;
    if (column->kind != SHAPE_BOOLEAN) {
        buf_put(values, page->at, cursor_left(page));
        return true;
    }

    const uint8_t *bits = cursor_take(page, (count + BYTE_BITS - 1) / BYTE_BITS);
    for (size_t i = 0; bits && i < count; i++)
        buf_put_u8(values, bits[i / BYTE_BITS] >> i % BYTE_BITS & 1);
    return !page->bad;
}

int64_t parquet_read_page(const struct column *column, struct cursor *chunk, struct parquet_leaf *leaf,
                          struct buf *scratch)
{
    int64_t count = unpack_page(chunk, scratch);
    if (count < 0)
        return -1;

    struct cursor page = cursor_of(scratch->data, scratch->size);
    leaf->levels.size = 0;
    buf_put_zero(&leaf->levels, (size_t)count * sizeof(struct parquet_level));
    struct parquet_level *levels = (struct parquet_level *)leaf->levels.data;
    if (!read_levels(&page, column->repetition,
                     leaf->levels.data + offsetof(struct parquet_level, repetition), (size_t)count) ||
        !read_levels(&page, column->definition,
                     leaf->levels.data + offsetof(struct parquet_level, definition), (size_t)count))
        return -1;

    int64_t rows = 0;
    size_t value_count = 0;
    for (int64_t i = 0; i < count; i++) {
        rows += levels[i].repetition == 0;
        value_count += levels[i].definition == column->definition;
    }
    return levels[0].repetition == 0 && read_values(column, &page, value_count, &leaf->values) ? rows : -1;
}
