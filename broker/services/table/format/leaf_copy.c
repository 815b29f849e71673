/* leaf_copy.c - see leaf_copy.h. */
#include "broker/services/table/format/leaf_copy.h"

#include "broker/services/table/format/cells.h"
#include "common/minmax.h"

void leaf_copy_index(const struct column *column, const struct column *by_id[COLUMNS_MAX])
{
    by_id[column->id] = column;
    for (const struct column *child = column->first_child; child; child = child->next)
        leaf_copy_index(child, by_id);
}

static const struct parquet_level *levels_of(const struct parquet_leaf *leaf, size_t *count)
{
    *count = leaf->levels.size / sizeof(struct parquet_level);
    return (const struct parquet_level *)leaf->levels.data;
}

static void put_level(struct parquet_leaf *leaf, struct parquet_level level)
{
    memcpy(leaf->levels.data + leaf->levels.size, &level, sizeof level);
    leaf->levels.size += sizeof level;
}

/*
 * The earlier file has the struct around `missing`, but not that member. Any leaf of that struct shows where
 * the struct repeats and where it is null.
 */
static void copy_as_nulls(const struct stored_rows *stored, const struct column *around,
                          const struct column *missing, struct parquet_leaf *leaf)
{
    size_t count;
    const struct parquet_level *levels = levels_of(&stored->leaves[around->first_leaf], &count);
    uint8_t null_level = (uint8_t)(missing->definition - 1);
    int64_t row = -1;

    buf_reserve(&leaf->levels, count * sizeof *levels);
    for (size_t i = 0; i < count; i++) {
        row += levels[i].repetition == 0;
        if (!stored->is_deleted[row] && levels[i].repetition <= missing->repetition)
            put_level(leaf, (struct parquet_level){levels[i].repetition,
                                                   (uint8_t)min_of(levels[i].definition, null_level)});
    }
}

static bool copy_cells(const struct stored_rows *stored, const struct column *from,
                       const struct column *column, struct parquet_leaf *leaf)
{
    const struct parquet_leaf *source = &stored->leaves[from->first_leaf];
    struct cursor in = cursor_of(source->values.data, source->values.size);
    size_t count;
    const struct parquet_level *levels = levels_of(source, &count);

    int32_t size = cell_size(from);
    bool is_same = from->kind == column->kind && from->scale == column->scale && size == cell_size(column) &&
                   cell_is_integer(from) == cell_is_integer(column);
    int64_t row = -1;

    buf_reserve(&leaf->levels, count * sizeof *levels);
    for (size_t i = 0; i < count; i++) {
        bool has_cell = levels[i].definition == from->definition;
        struct str cell = has_cell ? cell_take(&in, size) : STR("");
        row += levels[i].repetition == 0;
        if (in.bad)
            return false;
        if (stored->is_deleted[row])
            continue;

        put_level(leaf, levels[i]);
        if (is_same)
            buf_put_str(&leaf->values, cell);
        else if (has_cell && cell_convert(column, from, cell, &leaf->values))
            return false;
    }
    return true;
}

bool leaf_copy(const struct stored_rows *stored, const struct column *const by_id[COLUMNS_MAX],
               const struct column *column, struct parquet_leaf *leaf)
{
    const struct column *from = by_id[column->id];
    if (from)
        return column_is_leaf(from) && from->definition == column->definition &&
               from->repetition == column->repetition && copy_cells(stored, from, column, leaf);

    const struct column *missing = column;
    while (missing->parent->parent && !by_id[missing->parent->id])
        missing = missing->parent;

    const struct column *around =
        missing->parent->parent ? by_id[missing->parent->id] : stored->columns->root;
    copy_as_nulls(stored, around, missing, leaf);
    return true;
}
