/* table_parquet.c - data files and delete files; see table_files.h. */
#include "common/compress.h"
#include "common/cursor.h"
#include "tests/sim/table/table_files.h"

enum { MAGIC_SIZE = 4, PAGE_SIZE_MAX = 1 << 28, BYTE_BITS = 8 };

/* ---- Thrift's compact protocol ---- */

enum { THRIFT_FALSE = 2, THRIFT_BINARY = 8, THRIFT_LIST = 9, THRIFT_STRUCT = 12, FIELDS = 11, NIBBLE = 15 };

struct thrift {
    bool is_set;
    int64_t number; /* For a list, its length. */
    struct str text;
    struct thrift *items; /* A struct has them by their field ids. */
};

static struct thrift read_thrift(struct cursor *in, int type, struct arena *arena)
{
    struct thrift value = {.is_set = true};

    if (type == THRIFT_STRUCT) {
        value.items = arena_zalloc(arena, FIELDS * sizeof value);
        for (int id = 0, head; (head = cursor_u8(in)) != 0;) {
            struct thrift field = read_thrift(in, head & NIBBLE, arena);
            id += head >> 4;
            if (id < FIELDS)
                value.items[id] = field;
        }
    } else if (type == THRIFT_LIST) {
        int head = cursor_u8(in);
        value.number = head >> 4 == NIBBLE ? (uint16_t)cursor_uvarint(in) : head >> 4;
        value.items = arena_alloc(arena, ((size_t)value.number + 1) * sizeof value);
        for (int64_t i = 0; i < value.number; i++)
            value.items[i] = read_thrift(in, head & NIBBLE, arena);
    } else if (type == THRIFT_BINARY) {
        size_t size = cursor_uvarint(in);
        value.text = (struct str){(const char *)cursor_take(in, size), (int32_t)size};
    } else if (type > THRIFT_FALSE) {
        value.number = cursor_varint(in);
    }
    return value;
}

static uint64_t little_endian(const uint8_t *at, size_t size)
{
    uint64_t value = 0;
    while (at && size > 0)
        value = value << BYTE_BITS | at[--size];
    return value;
}

/* ---- the footer ---- */

enum { FILE_SCHEMA = 2, FILE_ROWS = 3, FILE_GROUPS = 4, GROUP_CHUNKS = 1 };
enum { CHUNK_META = 3, META_PATH = 3, META_SIZE = 7, META_POS = 9 };
enum {
    ELEMENT_TYPE = 1,
    ELEMENT_SIZE,
    ELEMENT_REPETITION,
    ELEMENT_NAME,
    ELEMENT_CHILDREN,
    ELEMENT_MEANING,
    ELEMENT_SCALE,
    ELEMENT_PRECISION,
    ELEMENT_ID,
};

static struct stored_column column_of(const struct thrift *element, const struct thrift *meta)
{
    const struct thrift *meaning = &element[ELEMENT_MEANING];
    return (struct stored_column){.id = (int32_t)element[ELEMENT_ID].number,
                                  .name = element[ELEMENT_NAME].text,
                                  .type = (int32_t)element[ELEMENT_TYPE].number,
                                  .meaning = meaning->is_set ? (int32_t)meaning->number : MEANS_NOTHING,
                                  .fixed_size = (int32_t)element[ELEMENT_SIZE].number,
                                  .precision = (int32_t)element[ELEMENT_PRECISION].number,
                                  .scale = (int32_t)element[ELEMENT_SCALE].number,
                                  .is_optional = element[ELEMENT_REPETITION].number != 0,
                                  .pos = meta[META_POS].number,
                                  .size = meta[META_SIZE].number};
}

/* The chunks are in the order of the schema's leaves. */
static bool take_columns(struct stored_file *file, const struct thrift *schema, const struct thrift *chunks)
{
    int64_t leaf = 0;
    for (int64_t i = 0; i < schema->number; i++) {
        const struct thrift *element = schema->items[i].items;
        if (element[ELEMENT_CHILDREN].is_set)
            continue;
        if (leaf == chunks->number)
            return false;

        const struct thrift *meta = chunks->items[leaf++].items[CHUNK_META].items;
        if (meta[META_PATH].number == 1)
            vec_push(&file->columns, column_of(element, meta));
    }
    return leaf == chunks->number;
}

bool stored_file_open(struct stored_file *file, const struct buf *parquet)
{
    const size_t tail_size = sizeof(uint32_t) + MAGIC_SIZE;
    *file = (struct stored_file){.bytes = parquet};
    if (parquet->size < tail_size)
        return false;

    size_t end = parquet->size - tail_size, size = little_endian(parquet->data + end, sizeof(uint32_t));
    if (size > end)
        return false;

    struct cursor in = cursor_of(parquet->data + end - size, size);
    const struct thrift *footer = read_thrift(&in, THRIFT_STRUCT, &file->arena).items;
    file->rows = footer[FILE_ROWS].number;
    return !in.bad && file->rows > 0 && footer[FILE_GROUPS].number == 1 &&
           take_columns(file, &footer[FILE_SCHEMA], &footer[FILE_GROUPS].items[0].items[GROUP_CHUNKS]);
}

void stored_file_close(struct stored_file *file)
{
    vec_free(&file->columns);
    arena_free(&file->arena);
}

struct stored_column *stored_column_by_id(const struct stored_file *file, int32_t id)
{
    for (size_t i = 0; i < file->columns.count; i++)
        if (file->columns.items[i].id == id)
            return &file->columns.items[i];
    return NULL;
}

struct stored_column *stored_column_by_name(const struct stored_file *file, const char *name)
{
    for (size_t i = 0; i < file->columns.count; i++)
        if (str_is(file->columns.items[i].name, name))
            return &file->columns.items[i];
    return NULL;
}

/* ---- pages ---- */

static struct str read_cell(struct cursor *in, const struct stored_column *column)
{
    size_t size = column->type == STORED_INT32 ? sizeof(int32_t) : sizeof(int64_t);
    if (column->type == STORED_FIXED)
        size = (size_t)column->fixed_size;
    if (column->type == STORED_BYTES)
        size = little_endian(cursor_take(in, sizeof(uint32_t)), sizeof(uint32_t));
    return (struct str){(const char *)cursor_take(in, size), (int32_t)size};
}

/* The definition levels are in runs, and never bit-packed. */
static bool read_cells(struct str page, const struct stored_column *column, struct str *cells, int64_t count)
{
    struct cursor in = cursor_of(page.data, (size_t)page.size), levels = {0};
    if (column->is_optional) {
        size_t size = little_endian(cursor_take(&in, sizeof(uint32_t)), sizeof(uint32_t));
        levels = cursor_of(cursor_take(&in, size), size);
    }

    uint64_t left = column->is_optional ? 0 : (uint64_t)count;
    bool is_defined = true;
    for (int64_t i = 0; i < count; i++, left--) {
        if (left == 0) {
            left = cursor_uvarint(&levels) >> 1;
            is_defined = cursor_u8(&levels) != 0;
        }
        cells[i] = is_defined ? read_cell(&in, column) : STR_NULL;
    }
    return !in.bad && !levels.bad && left == 0 && cursor_left(&in) == 0;
}

/* Returns the page's rows, or 0 if it is malformed. */
static int64_t read_page(struct stored_file *file, const struct stored_column *column, struct cursor *in,
                         struct str *cells, int64_t room)
{
    enum { PAGE_SIZE = 2, PAGE_PACKED_SIZE = 3, PAGE_DATA = 5, DATA_COUNT = 1 };
    const struct thrift *header = read_thrift(in, THRIFT_STRUCT, &file->arena).items;
    size_t packed_size = (size_t)header[PAGE_PACKED_SIZE].number;
    const uint8_t *packed = cursor_take(in, packed_size);
    int64_t count = header[PAGE_DATA].is_set ? header[PAGE_DATA].items[DATA_COUNT].number : 0;
    struct buf page = {0};

    bool is_good = packed && count > 0 && count <= room &&
                   !codec_unpack(CODEC_ZSTD, packed, packed_size, PAGE_SIZE_MAX, &page) &&
                   (int64_t)page.size == header[PAGE_SIZE].number &&
                   read_cells(arena_str(&file->arena, buf_text(&page)), column, cells, count);
    buf_free(&page);
    return is_good ? count : 0;
}

bool stored_column_read(struct stored_file *file, struct stored_column *column)
{
    if (!column || column->pos < 0 || column->size < 0 ||
        (size_t)(column->pos + column->size) > file->bytes->size)
        return false;

    struct cursor in = cursor_of(file->bytes->data + column->pos, (size_t)column->size);
    struct str *cells = arena_alloc(&file->arena, (size_t)file->rows * sizeof *cells);
    column->cells = cells;

    for (int64_t done = 0, count; done < file->rows; done += count) {
        count = read_page(file, column, &in, cells + done, file->rows - done);
        if (count == 0)
            return false;
    }
    return cursor_left(&in) == 0;
}

int64_t stored_number(const struct stored_column *column, int64_t row)
{
    const uint8_t *data = (const uint8_t *)column->cells[row].data;
    int32_t size = column->cells[row].size;
    if (column->type == STORED_INT32)
        return (int32_t)little_endian(data, sizeof(int32_t));
    if (column->type == STORED_INT64)
        return (int64_t)little_endian(data, sizeof(int64_t));

    uint64_t value = size > 0 && (int8_t)data[0] < 0 ? UINT64_MAX : 0;
    for (int32_t i = 0; i < size; i++)
        value = value << BYTE_BITS | data[i];
    return (int64_t)value;
}
