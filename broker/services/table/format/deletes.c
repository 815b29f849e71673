/* deletes.c - see deletes.h. */
#include "broker/services/table/format/deletes.h"

#include "broker/services/table/format/cells.h"
#include "broker/services/table/format/iceberg.h"
#include "broker/services/table/format/parquet.h"

enum { PATH_LEAF, POS_LEAF, LEAVES };
enum { PAGE_ROWS = 16384 };

static struct columns *new_columns(void)
{
    struct columns *columns = mem_zalloc(sizeof *columns);
    struct column *root = columns_add(columns, NULL, STR("table"), SHAPE_STRUCT);
    struct column *path = columns_add(columns, root, STR("file_path"), SHAPE_STRING);
    struct column *pos = columns_add(columns, root, STR("pos"), SHAPE_LONG);

    path->id = DELETE_PATH_ID;
    pos->id = DELETE_POS_ID;
    path->is_required = pos->is_required = true;
    columns_lay_out(columns);
    return columns;
}

static struct table_state_chunk put_chunk(const struct column *column, struct str data_url,
                                          const row_list *rows, struct buf *out)
{
    struct parquet_leaf leaf = {0};
    struct buf scratch = {0};

    for (size_t i = 0; i < rows->count; i++) {
        const struct schema_value path = {.kind = VALUE_STRING, .text = data_url};
        if (column->kind == SHAPE_STRING)
            cell_put(column, &path, &leaf.values);
        else
            cell_put_bits(&leaf.values, (uint64_t)rows->items[i], sizeof(int64_t));

        buf_put_u16(&leaf.levels, 0);
        if ((i + 1) % PAGE_ROWS == 0 || i + 1 == rows->count)
            parquet_close_page(column, &leaf, &scratch);
    }

    const struct table_state_chunk chunk = {.size = (int64_t)leaf.pages.size,
                                            .unpacked_size = leaf.unpacked_size,
                                            .value_count = leaf.value_count};
    buf_put(out, leaf.pages.data, leaf.pages.size);
    parquet_leaf_free(&leaf);
    buf_free(&scratch);
    return chunk;
}

void deletes_put(struct str data_url, const row_list *rows, struct table_state_delete *deletes,
                 struct buf *out)
{
    struct columns *columns = new_columns();
    struct table_state_chunk chunks[LEAVES];
    struct table_state index = {.chunks = {chunks, LEAVES}};
    struct table_state_file file = {.rows = (int64_t)rows->count};
    verify(rows->count > 0);

    buf_put(out, PARQUET_MAGIC, PARQUET_MAGIC_SIZE);
    for (int i = 0; i < LEAVES; i++)
        chunks[i] = put_chunk(columns->leaves[i], data_url, rows, out);
    parquet_finish(columns, &index, &file, &columns->arena, out);

    deletes->rows = file.rows;
    deletes->size = file.size;
    deletes->chunk_pos = PARQUET_MAGIC_SIZE + chunks[PATH_LEAF].size;
    deletes->chunk_size = chunks[POS_LEAF].size;
    columns_free(columns);
}

bool deletes_read(struct bytes chunk, const struct table_state_delete *deletes, int64_t file_rows,
                  row_list *rows)
{
    const struct column column = {.kind = SHAPE_LONG};
    struct cursor in = cursor_of(chunk.data, (size_t)chunk.size);
    struct parquet_leaf leaf = {0};
    struct buf scratch = {0};
    int64_t left = deletes->rows;
    bool is_valid = true;

    while (is_valid && cursor_left(&in)) {
        int64_t count = parquet_read_page(&column, &in, &leaf, &scratch);
        is_valid = count > 0 && count <= left && leaf.values.size == (size_t)count * sizeof(int64_t);
        left -= count;

        for (int64_t i = 0, row; is_valid && i < count; i++) {
            memcpy(&row, leaf.values.data + (size_t)i * sizeof row, sizeof row);
            is_valid = row >= 0 && row < file_rows;
            vec_push(rows, (int32_t)row);
        }
    }

    parquet_leaf_free(&leaf);
    buf_free(&scratch);
    return is_valid && left == 0;
}
