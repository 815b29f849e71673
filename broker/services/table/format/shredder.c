/* shredder.c - see shredder.h. */
#include "broker/services/table/format/shredder.h"

#include "broker/base/schema/avro_logical.h"
#include "broker/services/table/format/cells.h"
#include "broker/services/table/format/rows.h"
#include "common/map.h"

enum { MISFITS_SHOWN_MAX = 3 };

static struct shredder *shredder_of(struct schema_visitor *visitor)
{
    return container_of(visitor, struct shredder, visitor);
}

/* ---- leaves ---- */

static void put_levels(struct shredder *self, const struct column *column, struct parquet_level level)
{
    for (int32_t i = column->first_leaf; i < column->leaf_end; i++) {
        struct buf *levels = &self->leaves[i].levels;
        buf_reserve(levels, sizeof level);
        memcpy(levels->data + levels->size, &level, sizeof level);
        levels->size += sizeof level;
    }
    self->row_size += (size_t)(column->leaf_end - column->first_leaf) * sizeof level;
}

static void put_null(struct shredder *self, const struct column *column, uint8_t repetition)
{
    put_levels(self, column, (struct parquet_level){repetition, (uint8_t)(column->definition - 1)});
}

void shredder_put_empty(struct shredder *shredder, const struct column *column, uint8_t repetition)
{
    put_levels(shredder, column, (struct parquet_level){repetition, column->definition});
}

/* `shape` is NULL if the value is not in one of Kafka Connect's forms. */
static const char *put_cell(struct shredder *shredder, const struct column *column, const struct shape *shape,
                            uint8_t repetition, const struct schema_value *value)
{
    if (value->kind == VALUE_NULL) {
        put_null(shredder, column, repetition);
        return NULL;
    }

    struct buf *values = &shredder->leaves[column->first_leaf].values;
    size_t size = values->size;
    const char *reason =
        shape ? cell_put_form(column, shape, value, values) : cell_put(column, value, values);
    values->size = reason ? size : values->size;

    shredder->row_size += values->size - size;
    if (!reason)
        put_levels(shredder, column, (struct parquet_level){repetition, column->definition});
    return reason;
}

const char *shredder_put(struct shredder *shredder, const struct column *column, uint8_t repetition,
                         const struct schema_value *value)
{
    return put_cell(shredder, column, NULL, repetition, value);
}

static void note_misfit(struct shredder *self, const struct column *column, const char *reason)
{
    if (self->misfit_count++ >= MISFITS_SHOWN_MAX)
        return;

    buf_printf(&self->misfits, "%s%s", self->misfits.size ? " " : "", column->parent ? "Column '" : "Record");
    if (column->parent)
        column_put_path(column, &self->misfits);
    buf_printf(&self->misfits, "%s: %s.", column->parent ? "'" : "", reason);
}

/* Writes the next value, or a null if that does not fit. The root has no null of its own. */
static void put_next(struct shredder *self, const struct shape *shape, const struct schema_value *value)
{
    const struct column *column = self->next->column;
    const char *reason = NULL;
    if (column->parent)
        reason = put_cell(self, column, shape, self->next_repetition, value);
    else if (value->kind != VALUE_NULL)
        reason = "the value does not have the type that the schema gives";

    if (reason)
        note_misfit(self, column, reason);
    if (reason && column->parent)
        put_null(self, column, self->next_repetition);
}

static void take_back_column(struct shredder *self, const struct column *column)
{
    for (int32_t i = column->first_leaf; i < column->leaf_end; i++) {
        self->leaves[i].levels.size = self->marks[i].levels;
        self->leaves[i].values.size = self->marks[i].values;
    }
    self->stamps[column->index] = 0;
}

static void put_zero(struct shredder *self, const struct binding *field, uint8_t repetition)
{
    static const enum value_kind KINDS[SHAPE_KINDS] = {
        [SHAPE_BOOLEAN] = VALUE_BOOLEAN, [SHAPE_INT] = VALUE_INTEGER,   [SHAPE_LONG] = VALUE_INTEGER,
        [SHAPE_FLOAT] = VALUE_FLOAT,     [SHAPE_DOUBLE] = VALUE_DOUBLE, [SHAPE_DECIMAL] = VALUE_INTEGER,
        [SHAPE_STRING] = VALUE_STRING,   [SHAPE_BYTES] = VALUE_BYTES};

    const struct schema_value zero = {.kind = KINDS[field->shape->kind], .text = field->shape->zero_text};
    if (!column_is_leaf(field->column)) {
        shredder_put_empty(self, field->column, repetition);
        return;
    }

    const char *reason = shredder_put(self, field->column, repetition, &zero);
    verify(!reason);
}

/* ---- containers ---- */

static void open_frame(struct shredder *self)
{
    const struct binding *binding = self->next;
    struct shredder_frame *frame = &self->frames[self->depth++];
    verify(self->depth <= COLUMN_DEPTH_MAX);

    *frame = (struct shredder_frame){.binding = binding,
                                     .repetition = self->next_repetition,
                                     .stamp = binding->column->parent ? ++self->last_stamp : self->row_stamp,
                                     .keys_pos = self->leaves[binding->column->first_leaf].values.size};
    self->next = binding->children;
}

static void put_missing(struct shredder *self, const struct column *parent, uint64_t stamp,
                        uint8_t repetition)
{
    for (const struct column *column = parent->first_child; column; column = column->next)
        if (self->stamps[column->index] != stamp)
            put_null(self, column, repetition);
}

static void close_struct(struct shredder *self, const struct shredder_frame *frame)
{
    const struct binding *binding = frame->binding;
    for (int32_t i = 0; self->format == SCHEMA_PROTOBUF && i < binding->shape->child_count; i++) {
        const struct binding *field = &binding->children[i];
        if (field->shape->has_zero && self->stamps[field->column->index] != frame->stamp) {
            self->stamps[field->column->index] = frame->stamp;
            put_zero(self, field, frame->repetition);
        }
    }

    if (binding->column->parent)
        put_missing(self, binding->column, frame->stamp, frame->repetition);
}

/* A value is complete. It ends a union around it, or is followed by another item. */
static void finish_value(struct shredder *self)
{
    self->mode = SHRED_COLUMNS;
    if (self->depth > 0 && self->frames[self->depth - 1].binding->shape->is_union)
        close_struct(self, &self->frames[--self->depth]);

    bool is_at_top = self->depth == 0 || !self->frames[self->depth - 1].binding->column->parent;
    if (self->spoiled && is_at_top) {
        take_back_column(self, self->spoiled);
        self->spoiled = NULL;
    }
    if (self->depth == 0)
        return;

    struct shredder_frame *frame = &self->frames[self->depth - 1];
    if (frame->binding->shape->kind == SHAPE_STRUCT)
        return;

    frame->item_count++;
    self->next = frame->binding->children;
    self->next_repetition = self->next->column->repetition;
}

static struct str next_key(const struct buf *keys, size_t *pos)
{
    int32_t size;
    memcpy(&size, keys->data + *pos, sizeof size);
    *pos += sizeof size + (size_t)size;
    return (struct str){(const char *)keys->data + *pos - size, size};
}

/* Only Avro's encoding lets a key through twice, which DuckDB refuses. */
static bool has_repeated_key(const struct shredder *self, const struct shredder_frame *frame)
{
    enum { COMPARED_MAX = 16 };
    const struct buf *keys = &self->leaves[frame->binding->column->first_leaf].values;
    struct str first[COMPARED_MAX];
    struct map seen = {0};
    bool is_repeated = false;
    size_t pos = frame->keys_pos;

    for (int64_t i = 0; i < frame->item_count && !is_repeated; i++) {
        struct str key = next_key(keys, &pos);
        if (frame->item_count > COMPARED_MAX) {
            is_repeated = map_put_str(&seen, key, &seen) != NULL;
            continue;
        }

        first[i] = key;
        for (int64_t other = 0; other < i; other++)
            is_repeated |= str_eq(first[other], key);
    }

    map_free(&seen);
    return is_repeated;
}

/* The map's values are written already, so its whole top-level column becomes null. */
static void spoil_map(struct shredder *self, const struct column *map)
{
    note_misfit(self, map, "the map has a key twice");
    for (self->spoiled = map; self->spoiled->parent->parent;)
        self->spoiled = self->spoiled->parent;
}

static void select_member(struct shredder *self, const struct binding *member)
{
    const struct shredder_frame *frame = &self->frames[self->depth - 1];
    self->stamps[member->column->index] = frame->stamp;
    self->next = member;
    self->next_repetition = frame->repetition;
}

/* ---- values that go to a column of JSON text, or nowhere ---- */

static bool relay(struct shredder *self, bool is_accepted)
{
    return is_accepted ||
           visitor_refuse(&self->visitor, self->json.visitor.err, "%s", self->json.visitor.reason);
}

static void begin_json(struct shredder *self)
{
    struct buf *values = &self->leaves[self->next->column->first_leaf].values;
    self->mode = SHRED_AS_JSON;
    self->json_start = cell_begin_text(values);
    json_visitor_init(&self->json, self->format, values);
}

static void take_decimal_part(struct shredder *self, const struct schema_value *value)
{
    const struct shape base64 = {.form = FORM_BASE64};
    struct doc number = {.kind = DOC_NUMBER, .text = value->text};

    if (value->kind == VALUE_INTEGER)
        self->decimal_scale = value->integer;
    else if (value->kind == VALUE_NUMBER && !doc_int64(&number, &self->decimal_scale))
        self->decimal_scale = -1;
    else if ((value->kind == VALUE_BYTES || value->kind == VALUE_STRING) && !self->decimal_bytes.size)
        cell_put_form(self->columns->of_record[COLUMN_RAW], &base64, value, &self->decimal_bytes);
}

static void end_decimal(struct shredder *self)
{
    bool is_whole = self->decimal_bytes.size > 0 && self->decimal_scale >= 0 &&
                    self->decimal_scale <= AVRO_DECIMAL_DIGITS_MAX;
    const struct shape form = {.form = FORM_UNSCALED, .form_digits = (int32_t)self->decimal_scale};
    struct schema_value value = {.kind = VALUE_RECORD};

    if (is_whole)
        value = (struct schema_value){.kind = VALUE_BYTES, .text = cell_text(buf_text(&self->decimal_bytes))};
    put_next(self, &form, &value);
}

static void leave_inner_value(struct shredder *self)
{
    if (self->inner_depth > 0)
        return;

    if (self->mode == SHRED_AS_DECIMAL)
        end_decimal(self);
    if (self->mode == SHRED_AS_JSON) {
        cell_end_text(self->json.out, self->json_start);
        self->row_size += self->json.out->size - self->json_start;
        put_levels(self, self->next->column,
                   (struct parquet_level){self->next_repetition, self->next->column->definition});
    }
    finish_value(self);
}

static bool on_inner_value(struct shredder *self, const struct schema_value *value)
{
    if (self->mode == SHRED_AS_JSON && !relay(self, self->json.visitor.value(&self->json.visitor, value)))
        return false;

    if (self->mode == SHRED_AS_DECIMAL)
        take_decimal_part(self, value);

    self->inner_depth += value->kind >= VALUE_RECORD;
    leave_inner_value(self);
    return true;
}

/* ---- the visitor ---- */

static bool has_room(struct shredder *self)
{
    return self->row_size <= ROW_SIZE_MAX ||
           visitor_refuse(&self->visitor, ERR_LIMIT, "the record takes more than %d bytes in its columns",
                          ROW_SIZE_MAX);
}

static bool is_container_of(const struct schema_value *value, enum shape_kind kind)
{
    return (value->kind == VALUE_RECORD && kind == SHAPE_STRUCT) ||
           (value->kind == VALUE_LIST && kind == SHAPE_LIST) ||
           (value->kind == VALUE_MAP && kind == SHAPE_MAP);
}

static bool on_value(struct schema_visitor *visitor, const struct schema_value *value)
{
    struct shredder *self = shredder_of(visitor);
    if (self->mode == SHRED_COLUMNS && self->next->column->kind == SHAPE_JSON && value->kind != VALUE_NULL)
        begin_json(self);
    if (self->mode != SHRED_COLUMNS)
        return on_inner_value(self, value) && has_room(self);

    const struct column *column = self->next->column;
    if (is_container_of(value, column->kind)) {
        open_frame(self);
        return true;
    }

    const struct shape *shape = self->next->shape;
    bool is_container = value->kind >= VALUE_RECORD;
    if (value->kind == VALUE_RECORD && shape->form == FORM_WITH_SCALE) {
        self->mode = SHRED_AS_DECIMAL;
        self->decimal_scale = -1;
        self->decimal_bytes.size = 0;
    } else {
        put_next(self, shape->form ? shape : NULL, value);
        self->mode = SHRED_NOWHERE;
    }

    self->inner_depth = is_container;
    if (!is_container)
        finish_value(self);
    return has_room(self);
}

static bool on_member(struct schema_visitor *visitor, int32_t key, struct str name)
{
    struct shredder *self = shredder_of(visitor);
    if (self->mode != SHRED_COLUMNS)
        return self->mode != SHRED_AS_JSON ||
               relay(self, self->json.visitor.member(&self->json.visitor, key, name));

    const struct binding *parent = self->frames[self->depth - 1].binding;
    if (parent->column->kind == SHAPE_MAP) {
        shredder_put(self, parent->column->first_child, self->next_repetition,
                     &(struct schema_value){.kind = VALUE_STRING, .text = name});
        return true;
    }

    const struct binding *member = binding_member(parent, key, name);
    if (member) {
        select_member(self, member);
    } else {
        self->mode = SHRED_NOWHERE;
        self->has_unknown_field = true;
    }
    return true;
}

static bool on_end(struct schema_visitor *visitor, enum value_kind kind)
{
    struct shredder *self = shredder_of(visitor);
    if (self->mode == SHRED_AS_JSON && !relay(self, self->json.visitor.end(&self->json.visitor, kind)))
        return false;
    if (self->mode != SHRED_COLUMNS) {
        self->inner_depth--;
        leave_inner_value(self);
        return has_room(self);
    }

    const struct shredder_frame *frame = &self->frames[--self->depth];
    if (kind == VALUE_RECORD)
        close_struct(self, frame);
    else if (frame->item_count == 0)
        shredder_put_empty(self, frame->binding->column, frame->repetition);
    else if (kind == VALUE_MAP && self->format == SCHEMA_AVRO && has_repeated_key(self, frame))
        spoil_map(self, frame->binding->column);

    finish_value(self);
    return has_room(self);
}

static bool on_branch(struct schema_visitor *visitor, const struct avro_type *type, int32_t index)
{
    struct shredder *self = shredder_of(visitor);
    if (self->mode == SHRED_AS_JSON)
        return relay(self, self->json.visitor.branch(&self->json.visitor, type, index));

    bool has_columns = self->mode == SHRED_COLUMNS && self->next->shape->is_union;
    const struct binding *member = has_columns ? binding_member(self->next, index, STR("")) : NULL;
    if (member) {
        open_frame(self);
        select_member(self, member);
    }
    return true;
}

static bool on_end_branch(struct schema_visitor *visitor, const struct avro_type *type, int32_t index)
{
    struct shredder *self = shredder_of(visitor);
    return self->mode != SHRED_AS_JSON ||
           relay(self, self->json.visitor.end_branch(&self->json.visitor, type, index));
}

/* ---- rows ---- */

void shredder_init(struct shredder *shredder, const struct columns *columns)
{
    *shredder =
        (struct shredder){.visitor = {.value = on_value,
                                      .member = on_member,
                                      .end = on_end,
                                      .branch = on_branch,
                                      .end_branch = on_end_branch},
                          .columns = columns,
                          .leaves = mem_zalloc((size_t)columns->leaf_count * sizeof *shredder->leaves),
                          .marks = mem_alloc((size_t)columns->leaf_count * sizeof *shredder->marks),
                          .stamps = mem_zalloc((size_t)columns->count * sizeof *shredder->stamps)};
}

void shredder_free(struct shredder *shredder)
{
    for (int32_t i = 0; i < shredder->columns->leaf_count; i++)
        parquet_leaf_free(&shredder->leaves[i]);
    mem_free(shredder->leaves);
    mem_free(shredder->marks);
    mem_free(shredder->stamps);
    buf_free(&shredder->misfits);
    buf_free(&shredder->decimal_bytes);
}

void shredder_begin_row(struct shredder *shredder)
{
    shredder->row_stamp = ++shredder->last_stamp;
    shredder->row_size = 0;
}

void shredder_expect(struct shredder *shredder, const struct binding *binding, enum schema_type format)
{
    shredder->next = binding;
    shredder->next_repetition = 0;
    shredder->format = format;
    shredder->has_unknown_field = false;
    shredder->misfits.size = 0;
    shredder->misfit_count = 0;
    shredder_claim(shredder, binding->column);

    for (int32_t i = binding->column->first_leaf; i < binding->column->leaf_end; i++)
        shredder->marks[i] =
            (struct shredder_mark){shredder->leaves[i].levels.size, shredder->leaves[i].values.size};
}

void shredder_take_back(struct shredder *shredder, const struct binding *binding)
{
    if (binding->column->parent)
        take_back_column(shredder, binding->column);
    for (int32_t i = 0; !binding->column->parent && i < binding->shape->child_count; i++)
        take_back_column(shredder, binding->children[i].column);

    shredder->depth = shredder->inner_depth = 0;
    shredder->mode = SHRED_COLUMNS;
    shredder->spoiled = NULL;
}

void shredder_end_row(struct shredder *shredder)
{
    verify(shredder->depth == 0);
    verify(shredder->mode == SHRED_COLUMNS);
    put_missing(shredder, shredder->columns->root, shredder->row_stamp, 0);
}
