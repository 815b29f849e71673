/* columns.c - see columns.h. */
#include "broker/services/table/format/columns.h"

#include "common/utf8.h"

/* Spark refuses a column named _partition, because Iceberg has a metadata column of that name. */
static const struct {
    const char *name;
    enum shape_kind kind;
} RECORD[RECORD_COLUMNS] = {
    [COLUMN_PARTITION] = {"_kafka_partition", SHAPE_INT},
    [COLUMN_OFFSET] = {"_offset", SHAPE_LONG},
    [COLUMN_TIMESTAMP] = {"_timestamp", SHAPE_INSTANT},
    [COLUMN_KEY] = {"_key", SHAPE_BYTES},
    [COLUMN_HEADERS] = {"_headers", SHAPE_LIST},
    [COLUMN_SCHEMA_ID] = {"_schema_id", SHAPE_INT},
    [COLUMN_VALUE] = {"_value", SHAPE_STRING},
    [COLUMN_RAW] = {"_raw", SHAPE_BYTES},
    [COLUMN_ERROR] = {"_error", SHAPE_STRING},
};

/* ---- building ---- */

struct column *columns_add(struct columns *columns, struct column *parent, struct str name,
                           enum shape_kind kind)
{
    struct column *column = arena_zalloc(&columns->arena, sizeof *column);
    column->id = parent ? ++columns->last_id : 0;
    column->name = arena_str(&columns->arena, name);
    column->kind = kind;
    column->parent = parent;

    struct column **link = parent ? &parent->first_child : &columns->root;
    while (*link)
        link = &(*link)->next;
    *link = column;
    columns->count++;
    return column;
}

static void lay_out(struct columns *columns, struct column *column, int32_t *index)
{
    column->index = (*index)++;
    column->first_leaf = columns->leaf_count;
    if (column_is_leaf(column))
        columns->leaves[columns->leaf_count++] = column;

    bool repeats = column->kind == SHAPE_LIST || column->kind == SHAPE_MAP;
    for (struct column *child = column->first_child; child; child = child->next) {
        child->definition = (uint8_t)(column->definition + repeats + column_is_optional(child));
        child->repetition = (uint8_t)(column->repetition + repeats);
        lay_out(columns, child, index);
    }
    column->leaf_end = columns->leaf_count;
}

void columns_lay_out(struct columns *columns)
{
    int32_t index = 0;
    columns->leaves =
        (const struct column **)arena_alloc(&columns->arena, (size_t)columns->count * sizeof(void *));
    columns->leaf_count = 0;
    lay_out(columns, columns->root, &index);

    const struct column *column = columns->root->first_child;
    for (int i = 0; i < RECORD_COLUMNS && column; i++, column = column->next)
        columns->of_record[i] = column;
}

struct columns *columns_new(void)
{
    struct columns *columns = mem_zalloc(sizeof *columns);
    struct column *root = columns_add(columns, NULL, STR("table"), SHAPE_STRUCT);

    for (int i = 0; i < RECORD_COLUMNS; i++) {
        struct column *column = columns_add(columns, root, str_of(RECORD[i].name), RECORD[i].kind);
        if (i != COLUMN_HEADERS)
            continue;

        struct column *header = columns_add(columns, column, STR("element"), SHAPE_STRUCT);
        columns_add(columns, header, STR("key"), SHAPE_STRING);
        columns_add(columns, header, STR("value"), SHAPE_BYTES);
    }

    columns_lay_out(columns);
    return columns;
}

void columns_free(struct columns *columns)
{
    if (columns)
        arena_free(&columns->arena);
    mem_free(columns);
}

/* ---- in a state ---- */

static void write_column(const struct column *column, struct arena *arena, struct table_state *state)
{
    struct table_state_column *stored = &state->columns.items[column->index];
    stored->id = column->id;
    stored->name = arena_str(arena, column->name);
    stored->kind = (int8_t)column->kind;
    stored->precision = (int8_t)column->precision;
    stored->scale = (int8_t)column->scale;
    stored->named_by = column->named_by;
    stored->owner = arena_str(arena, column->owner);
    stored->is_shared = column->is_shared;
    stored->is_of_key = column->is_of_key;
    stored->is_integer = column->is_integer;
    stored->unit = (int8_t)column->unit;
    stored->moved_to = column->moved_to;

    stored->sources.count = column->source_count;
    stored->sources.items = arena_alloc(arena, (size_t)(column->source_count + 1) * sizeof(struct str));
    for (int32_t i = 0; i < column->source_count; i++)
        stored->sources.items[i] = arena_str(arena, column->sources[i]);

    for (const struct column *child = column->first_child; child; child = child->next) {
        stored->child_count++;
        write_column(child, arena, state);
    }
}

void columns_write(const struct columns *columns, struct arena *arena, struct table_state *state)
{
    state->schema_id = columns->schema_id;
    state->last_column_id = columns->last_id;
    wire_array(arena, &state->columns, table_state_column, columns->count);
    write_column(columns->root, arena, state);
}

static bool is_well_formed(const struct table_state_column *stored)
{
    if (stored->sources.count > COLUMN_SOURCES_MAX || utf8_valid_size(stored->name) != stored->name.size)
        return false;

    switch (stored->kind) {
    case SHAPE_STRUCT: return stored->child_count > 0;
    case SHAPE_LIST: return stored->child_count == 1;
    case SHAPE_MAP: return stored->child_count == 2;
    case SHAPE_DECIMAL:
        return stored->child_count == 0 && stored->precision > 0 && stored->precision <= SHAPE_DIGITS_MAX &&
               stored->scale >= 0 && stored->scale <= stored->precision;
    default: return stored->child_count == 0 && stored->kind >= 0 && stored->kind < SHAPE_KINDS;
    }
}

static bool read_column(struct columns *columns, const struct table_state *state, struct column *parent,
                        int depth)
{
    if (columns->count >= state->columns.count || depth >= COLUMN_DEPTH_MAX)
        return false;

    const struct table_state_column *stored = &state->columns.items[columns->count];
    if (!is_well_formed(stored))
        return false;

    struct column *column = columns_add(columns, parent, stored->name, (enum shape_kind)stored->kind);
    column->id = stored->id;
    column->precision = (uint8_t)stored->precision;
    column->scale = (uint8_t)stored->scale;
    column->named_by = stored->named_by;
    column->owner = arena_str(&columns->arena, stored->owner);
    column->is_shared = stored->is_shared;
    column->is_of_key = stored->is_of_key;
    column->is_integer = stored->is_integer;
    column->unit = (enum column_unit)stored->unit;
    column->moved_to = stored->moved_to;
    for (int32_t i = 0; i < stored->sources.count; i++)
        column->sources[column->source_count++] = arena_str(&columns->arena, stored->sources.items[i]);

    for (int32_t i = 0; i < stored->child_count; i++)
        if (!read_column(columns, state, column, depth + 1))
            return false;
    return !column_is_map_key(column) || column->kind == SHAPE_STRING;
}

static bool has_record_columns(const struct table_state *state)
{
    struct columns *fresh = columns_new();
    struct table_state expected = {0};
    columns_write(fresh, &fresh->arena, &expected);

    bool has_them =
        state->columns.count >= expected.columns.count && state->columns.items[0].kind == SHAPE_STRUCT;
    for (int32_t i = 1; has_them && i < expected.columns.count; i++) {
        const struct table_state_column *a = &state->columns.items[i], *b = &expected.columns.items[i];
        has_them = a->kind == b->kind && a->child_count == b->child_count && a->sources.count == 0;
    }

    columns_free(fresh);
    return has_them;
}

/* No column is ever removed, so the ids go from the root's 0 to the last one without a gap. */
static bool has_each_id_once(const struct table_state *state)
{
    bool is_taken[COLUMNS_MAX] = {0};
    for (int32_t i = 0; i < state->columns.count; i++) {
        int32_t id = state->columns.items[i].id;
        if (id < 0 || id >= state->columns.count || is_taken[id])
            return false;
        is_taken[id] = true;
    }
    return state->last_column_id == state->columns.count - 1;
}

struct columns *columns_read(const struct table_state *state)
{
    struct columns *columns = mem_zalloc(sizeof *columns);
    bool is_valid = state->columns.count <= COLUMNS_MAX && has_each_id_once(state) &&
                    state->schema_id < INT32_MAX && has_record_columns(state) &&
                    read_column(columns, state, NULL, 0) && columns->count == state->columns.count;
    if (!is_valid) {
        columns_free(columns);
        return NULL;
    }

    columns->last_id = state->last_column_id;
    columns->schema_id = state->schema_id;
    columns_lay_out(columns);
    return columns;
}

struct columns *columns_clone(const struct columns *columns)
{
    struct arena arena = {0};
    struct table_state state = {0};
    columns_write(columns, &arena, &state);

    struct columns *clone = columns_read(&state);
    verify(clone != NULL);
    arena_free(&arena);
    return clone;
}

bool columns_have_integer_decimals(const struct columns *columns)
{
    for (int32_t i = 0; i < columns->leaf_count; i++)
        if (columns->leaves[i]->is_integer)
            return true;
    return false;
}

const struct column *columns_first_field(const struct columns *columns)
{
    const struct column *column = columns->of_record[RECORD_COLUMNS - 1]->next;
    while (column && column->is_of_key)
        column = column->next;
    return column;
}

void columns_note_rows_without_fields(struct columns *columns)
{
    struct column *text = columns->root->first_child;
    while (text != columns->of_record[COLUMN_VALUE])
        text = text->next;
    text->moved_to = columns_first_field(columns)->id;
}

/* ---- as text ---- */

static void put_primitive(const struct column *column, struct buf *out)
{
    static const char *const NAMES[SHAPE_STRUCT] = {
        [SHAPE_BOOLEAN] = "boolean",     [SHAPE_INT] = "int",
        [SHAPE_LONG] = "long",           [SHAPE_FLOAT] = "float",
        [SHAPE_DOUBLE] = "double",       [SHAPE_DATE] = "date",
        [SHAPE_INSTANT] = "timestamptz", [SHAPE_LOCAL_TIMESTAMP] = "timestamp",
        [SHAPE_STRING] = "string",       [SHAPE_BYTES] = "binary",
        [SHAPE_JSON] = "string"};

    if (column->kind == SHAPE_DECIMAL)
        buf_printf(out, "decimal(%d, %d)", column->precision, column->scale);
    else
        buf_printf(out, "%s", NAMES[column->kind]);
}

static void put_json_type(const struct column *column, struct buf *out);

static void put_json_fields(const struct column *column, struct buf *out)
{
    buf_printf(out, "\"type\":\"struct\",\"fields\":[");
    for (const struct column *child = column->first_child; child; child = child->next) {
        buf_printf(out, "{\"id\":%d,\"name\":", child->id);
        buf_put_json(out, child->name);
        buf_printf(out, ",\"required\":false,\"type\":");
        put_json_type(child, out);
        buf_printf(out, "}%s", child->next ? "," : "");
    }
    buf_put_u8(out, ']');
}

static void put_json_type(const struct column *column, struct buf *out)
{
    const struct column *child = column->first_child;
    if (column_is_leaf(column)) {
        buf_put_u8(out, '"');
        put_primitive(column, out);
        buf_put_u8(out, '"');
        return;
    }

    buf_put_u8(out, '{');
    if (column->kind == SHAPE_STRUCT) {
        put_json_fields(column, out);
    } else if (column->kind == SHAPE_LIST) {
        buf_printf(out,
                   "\"type\":\"list\",\"element-id\":%d,\"element-required\":false,\"element\":", child->id);
        put_json_type(child, out);
    } else {
        buf_printf(out, "\"type\":\"map\",\"key-id\":%d,\"key\":\"string\",", child->id);
        buf_printf(out, "\"value-id\":%d,\"value-required\":false,\"value\":", child->next->id);
        put_json_type(child->next, out);
    }
    buf_put_u8(out, '}');
}

void columns_put_json(const struct columns *columns, struct buf *out)
{
    buf_printf(out, "{\"schema-id\":%d,", columns->schema_id);
    put_json_fields(columns->root, out);
    buf_put_u8(out, '}');
}

void column_put_type(const struct column *column, struct buf *out)
{
    static const char *const NAMES[] = {
        [SHAPE_STRUCT] = "struct", [SHAPE_LIST] = "list", [SHAPE_MAP] = "map"};
    if (column_is_leaf(column)) {
        put_primitive(column, out);
        return;
    }

    buf_printf(out, "%s<", NAMES[column->kind]);
    for (const struct column *child = column->first_child; child; child = child->next) {
        if (column->kind == SHAPE_STRUCT)
            buf_printf(out, "%.*s: ", STR_ARG(child->name));
        column_put_type(child, out);
        buf_printf(out, "%s", child->next ? ", " : ">");
    }
}

void column_put_path(const struct column *column, struct buf *out)
{
    if (column->parent && column->parent->parent) {
        column_put_path(column->parent, out);
        buf_put_u8(out, '.');
    }
    buf_put_str(out, column->name);
}

/* The last column that the field has moved to. Each step of a cycle in a damaged state counts. */
static const struct column *successor_of(const struct column *column)
{
    for (int steps = 0; column->moved_to && steps < COLUMNS_MAX; steps++) {
        const struct column *next = column->parent->first_child;
        while (next && next->id != column->moved_to)
            next = next->next;
        if (!next)
            break;
        column = next;
    }
    return column;
}

static void put_notes(const struct column *parent, struct buf *out)
{
    for (const struct column *column = parent->first_child; column; column = column->next) {
        const struct column *successor = successor_of(column);
        if (successor != column && column->source_count == 0) {
            buf_printf(out,
                       "The columns of fields lack the rows from before the first schema. Their values are "
                       "in _raw or _value.%c",
                       0);
        } else if (successor != column) {
            bool has_same_field_name =
                successor->source_count > 0 && str_eq(successor->sources[0], column->sources[0]);
            buf_printf(out, "The column ");
            column_put_path(successor, out);
            buf_printf(out, " lacks the values that were written %s. They are in the column ",
                       has_same_field_name ? "with another type or field number" : "under an earlier name");
            column_put_path(column, out);
            buf_printf(out, ".%c", 0);
        }
        put_notes(column, out);
    }
}

void columns_put_notes(const struct columns *columns, struct buf *out)
{
    put_notes(columns->root, out);
}
