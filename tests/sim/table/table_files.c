/* table_files.c - reads as much of Avro and Parquet as the checkers need, without the product's code. */
#include "common/compress.h"
#include "common/cursor.h"
#include "tests/sim/table/table.h"

enum { LENGTH_SIZE = 2, MAGIC_SIZE = 4, PAGE_SIZE_MAX = 1 << 28, US_PER_MS = 1000 };

/* ---- Avro ---- */

/* The files are not compressed, and a URL is so long that its length takes two bytes. */
void table_read_keys(const struct buf *avro, struct arena *arena, table_keys *keys)
{
    const size_t root_size = strlen(TABLE_STORE_URL);

    for (size_t at = LENGTH_SIZE; at + root_size <= avro->size; at++) {
        if (avro->data[at] != TABLE_STORE_URL[0] || memcmp(avro->data + at, TABLE_STORE_URL, root_size) != 0)
            continue;

        struct cursor length = cursor_of(avro->data + at - LENGTH_SIZE, LENGTH_SIZE);
        size_t size = (size_t)cursor_varint(&length);
        verify(size > root_size && at + size <= avro->size);

        struct str key = {(const char *)avro->data + at + root_size, (int32_t)(size - root_size)};
        vec_push(keys, arena_str(arena, key).data);
        at += size;
    }
}

/* ---- Parquet ---- */

struct page {
    struct buf bytes;
    const uint8_t *values;
    int64_t count;
    size_t width; /* Of a value. */
};

/* In Thrift's compact protocol a byte precedes each field. */
static int64_t read_field(struct cursor *in)
{
    (void)cursor_u8(in);
    return cursor_varint(in);
}

static uint64_t little_endian(const uint8_t *at, size_t size)
{
    uint64_t value = 0;
    while (size > 0)
        value = value << 8 | at[--size];
    return value;
}

/* The page has definition levels, and then values of one width without a null. */
static bool read_page(struct cursor *in, struct page *page)
{
    enum { TYPE, UNPACKED_SIZE, PACKED_SIZE, CRC, HEADER_FIELDS, ENCODINGS = 3, STRUCT_ENDS = 2 };
    int64_t header[HEADER_FIELDS];
    for (int i = 0; i < HEADER_FIELDS; i++)
        header[i] = read_field(in);

    (void)cursor_u8(in);
    page->count = read_field(in);
    for (int i = 0; i < ENCODINGS; i++)
        (void)read_field(in);
    (void)cursor_take(in, STRUCT_ENDS);

    const uint8_t *packed = cursor_take(in, (size_t)header[PACKED_SIZE]);
    page->bytes.size = 0;
    if (!packed || page->count <= 0 ||
        codec_unpack(CODEC_ZSTD, packed, (size_t)header[PACKED_SIZE], PAGE_SIZE_MAX, &page->bytes) ||
        (int64_t)page->bytes.size != header[UNPACKED_SIZE] || page->bytes.size < sizeof(uint32_t))
        return false;

    size_t start = sizeof(uint32_t) + little_endian(page->bytes.data, sizeof(uint32_t));
    page->values = page->bytes.data + start;
    page->width = (page->bytes.size - start) / (size_t)page->count;
    return start + page->width * (size_t)page->count == page->bytes.size;
}

static int64_t value_at(const struct page *page, int64_t index)
{
    return (int64_t)little_endian(page->values + (size_t)index * page->width, page->width);
}

/* The pages of _partition are followed by those of _offset and _timestamp, whose values are wider. */
bool table_read_rows(const struct buf *parquet, struct table_rows *rows)
{
    struct cursor in = cursor_of(parquet->data, parquet->size);
    struct page page = {0};
    size_t wide_count = 0;
    (void)cursor_take(&in, MAGIC_SIZE);

    bool is_good = read_page(&in, &page);
    for (; is_good && page.width == sizeof(int32_t); is_good = read_page(&in, &page))
        for (int64_t i = 0; i < page.count; i++)
            vec_push(&rows->list, ((struct table_row){(int32_t)value_at(&page, i), -1}));

    while (is_good && page.width == sizeof(int64_t)) {
        for (int64_t i = 0; i < page.count; i++, wide_count++)
            if (wide_count < rows->list.count)
                rows->list.items[wide_count].offset = value_at(&page, i);
            else if (value_at(&page, i) / US_PER_MS > rows->newest_ms)
                rows->newest_ms = value_at(&page, i) / US_PER_MS;
        is_good = wide_count < 2 * rows->list.count && read_page(&in, &page);
    }

    buf_free(&page.bytes);
    return wide_count > 0 && wide_count == 2 * rows->list.count;
}
