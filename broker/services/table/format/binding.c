/* binding.c - see binding.h. */
#include "broker/services/table/format/binding.h"

#include "broker/base/schema/visitor.h"
#include "common/letter_case.h"
#include "common/map.h"
#include "common/printable.h"
#include "common/sort.h"
#include "common/utf8.h"

enum { NAME_SIZE_MAX = 200, SOURCE_SIZE_MAX = 1100 };

enum match { BY_IDENTITY, BY_LATEST_NAME, BY_ANY_NAME, MATCHES };

struct binder {
    struct columns *columns;
    struct arena *arena;
    int32_t schema_id;
    bool has_changed;
};

static void bind(struct binder *binder, struct binding *binding, struct column *column);

/* ---- names ---- */

/* Readers take a dot for a path, and some of them fail on other punctuation. */
static void put_safe_name(struct buf *out, struct str name)
{
    name = utf8_front(name, NAME_SIZE_MAX);
    for (int32_t pos = 0, size = 0; pos < name.size; pos += size) {
        char c = name.data[pos];
        bool is_plain = (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
        size = printable_size((struct str){name.data + pos, name.size - pos});

        if (is_plain || size > 1)
            buf_put(out, name.data + pos, (size_t)size);
        else
            buf_put_u8(out, '_');
        size += size == 0;
    }
    if (out->size == 0)
        buf_put_u8(out, '_');
}

/* Some letters, such as the Kelvin sign and K, have only their lower case in common. */
static void fold_case(struct buf *folded, struct str name)
{
    struct buf lower = {0};
    (void)letter_case_put_lower(&lower, name);

    folded->size = 0;
    letter_case_put_upper(folded, buf_text(&lower));
    buf_free(&lower);
}

/* Readers compare names without their case. Spark has columns of its own with the reserved names. */
static struct str unique_name(struct binder *binder, const struct column *parent,
                              const struct column *renamed, struct str wanted)
{
    static const char *const RESERVED[] = {
        "_FILE", "_POS", "_SPEC_ID", "_DELETED", "_PARTITION", "_ROW_ID", "_LAST_UPDATED_SEQUENCE_NUMBER"};
    struct map taken = {0};
    struct buf name = {0}, folded = {0};

    for (size_t i = 0; i < countof(RESERVED) && !parent->parent; i++)
        map_put_str(&taken, str_of(RESERVED[i]), &taken);
    for (const struct column *other = parent->first_child; other; other = other->next) {
        fold_case(&folded, other->name);
        if (other != renamed)
            map_put_str(&taken, buf_text(&folded), &taken);
    }

    put_safe_name(&name, wanted);
    size_t stem_size = name.size;
    fold_case(&folded, buf_text(&name));
    for (int suffix = 2; map_get_str(&taken, buf_text(&folded)); suffix++) {
        name.size = stem_size;
        buf_printf(&name, "_%d", suffix);
        fold_case(&folded, buf_text(&name));
    }

    struct str unique = arena_str(&binder->columns->arena, buf_text(&name));
    map_free(&taken);
    buf_free(&name);
    buf_free(&folded);
    return unique;
}

/* ---- sources ---- */

static bool is_source(const struct column *column, int32_t index, struct str text)
{
    return str_eq(column->sources[index], utf8_front(text, SOURCE_SIZE_MAX));
}

static bool has_source(const struct column *column, struct str text)
{
    for (int32_t i = 0; i < column->source_count; i++)
        if (is_source(column, i, text))
            return true;
    return false;
}

/* false: it has the source already, or no room for it. */
static bool add_source(struct binder *binder, struct column *column, struct str text)
{
    if (has_source(column, text) || column->source_count == COLUMN_SOURCES_MAX)
        return false;

    column->sources[column->source_count++] =
        arena_str(&binder->columns->arena, utf8_front(text, SOURCE_SIZE_MAX));
    binder->has_changed = true;
    return true;
}

static void rename_column(struct binder *binder, struct column *column, struct str name)
{
    for (int32_t i = 1; i < column->source_count; i++)
        if (is_source(column, i, name)) {
            struct str latest = column->sources[i];
            column->sources[i] = column->sources[0];
            column->sources[0] = latest;
            column->name = unique_name(binder, column->parent, column, name);
            binder->has_changed = true;
            return;
        }
}

/*
 * The schema with the highest id names the column, in whichever order the records come. Among schemas without
 * an id, only a name that the column has not had renames it, so that old and new records can alternate.
 */
static void note_sources(struct binder *binder, struct column *column, const struct shape *field)
{
    bool is_new_name = add_source(binder, column, field->name);
    if (binder->schema_id > column->named_by || (binder->schema_id == column->named_by && is_new_name)) {
        rename_column(binder, column, field->name);
        column->named_by = binder->schema_id;
    }

    if (!str_empty(field->identity))
        add_source(binder, column, field->identity);
    for (int32_t i = 0; i < field->alias_count && column->source_count < COLUMN_SOURCES_MAX / 2; i++)
        add_source(binder, column, field->aliases[i]);
}

/* ---- matching ---- */

static enum shape_kind widest(enum shape_kind kind)
{
    if (kind == SHAPE_INT)
        return SHAPE_LONG;
    return kind == SHAPE_FLOAT ? SHAPE_DOUBLE : kind;
}

static struct column *items_of(const struct column *column)
{
    return column->kind == SHAPE_MAP ? column->first_child->next : column->first_child;
}

static bool is_compatible(const struct column *column, const struct shape *shape)
{
    while (column->kind == shape->kind && (shape->kind == SHAPE_LIST || shape->kind == SHAPE_MAP)) {
        column = items_of(column);
        shape = shape->children;
    }
    return widest(column->kind) == widest(shape->kind) && column->scale == shape->scale;
}

/* Does the column belong to a field of the same Protobuf message? */
static bool has_number_in(const struct column *column, struct str identity)
{
    const char *mark = str_empty(identity) ? NULL : memchr(identity.data, '#', (size_t)identity.size);
    int32_t size = mark ? (int32_t)(mark - identity.data) + 1 : 0;

    for (int32_t i = 0; mark && i < column->source_count; i++)
        if (column->sources[i].size > size &&
            memcmp(column->sources[i].data, identity.data, (size_t)size) == 0)
            return true;
    return false;
}

static bool matches(const struct column *column, const struct shape *field, enum match match)
{
    if (match == BY_IDENTITY)
        return !str_empty(field->identity) && has_source(column, field->identity);
    if (column->source_count == 0 || has_number_in(column, field->identity))
        return false;
    if (match == BY_LATEST_NAME)
        return is_source(column, 0, field->name);

    for (int32_t i = 0; i < field->alias_count; i++)
        if (has_source(column, field->aliases[i]))
            return true;
    return has_source(column, field->name);
}

/* Sets found[i] to the column of the shape's member i, if there is one. */
static void match_members(const struct column *parent, const struct shape *shape, struct column **found)
{
    struct map taken = {0};
    for (int match = 0; match < MATCHES; match++)
        for (int32_t i = 0; i < shape->child_count; i++)
            for (struct column *column = parent->first_child; column && !found[i]; column = column->next) {
                const struct shape *field = &shape->children[i];
                if (matches(column, field, (enum match)match) && is_compatible(column, field) &&
                    !map_put_int(&taken, column->id, column))
                    found[i] = column;
            }
    map_free(&taken);
}

/* ---- binding ---- */

static struct column *add_column(struct binder *binder, struct column *parent, struct str name,
                                 const struct shape *shape)
{
    struct column *column = columns_add(binder->columns, parent, name, shape->kind);
    column->precision = shape->precision;
    column->scale = shape->scale;
    binder->has_changed = true;

    if (shape->kind == SHAPE_MAP)
        columns_add(binder->columns, column, STR("key"), SHAPE_STRING);
    if (shape->kind == SHAPE_MAP || shape->kind == SHAPE_LIST)
        add_column(binder, column, shape->kind == SHAPE_MAP ? STR("value") : STR("element"), shape->children);
    return column;
}

static int by_name(const void *a, const void *b)
{
    return str_cmp((*(const struct binding *const *)a)->shape->name,
                   (*(const struct binding *const *)b)->shape->name);
}

/* All renames come first, so that a new field can have the name that another one has given up. */
static void bind_members(struct binder *binder, struct binding *binding, struct column *parent)
{
    const struct shape *shape = binding->shape;
    size_t size = (size_t)shape->child_count * sizeof(void *);
    struct column **found = (struct column **)arena_zalloc(binder->arena, size);
    match_members(parent, shape, found);

    for (int32_t i = 0; i < shape->child_count; i++)
        if (found[i])
            note_sources(binder, found[i], &shape->children[i]);

    binding->by_name = (const struct binding **)arena_alloc(binder->arena, size);
    for (int32_t i = 0; i < shape->child_count; i++) {
        const struct shape *field = &shape->children[i];
        if (!found[i]) {
            found[i] = add_column(binder, parent, unique_name(binder, parent, NULL, field->name), field);
            note_sources(binder, found[i], field);
        }

        binding->by_name[i] = &binding->children[i];
        bind(binder, &binding->children[i], found[i]);
    }
    sort_items((void *)binding->by_name, shape->child_count, sizeof(void *), by_name);
}

static void bind(struct binder *binder, struct binding *binding, struct column *column)
{
    const struct shape *shape = binding->shape;
    binding->column = column;

    if (column_is_leaf(column)) {
        bool is_wider = shape->kind > column->kind || shape->precision > column->precision;
        if (is_wider) {
            column->kind = shape->kind;
            column->precision = shape->precision;
            binder->has_changed = true;
        }
        return;
    }

    binding->children = arena_zalloc(binder->arena, (size_t)shape->child_count * sizeof *binding->children);
    for (int32_t i = 0; i < shape->child_count; i++)
        binding->children[i].shape = &shape->children[i];

    if (shape->kind == SHAPE_STRUCT)
        bind_members(binder, binding, column);
    else
        bind(binder, binding->children, items_of(column));
}

_Static_assert(SHAPE_LONG > SHAPE_INT && SHAPE_DOUBLE > SHAPE_FLOAT, "the wider kind has the higher number");

enum binding_result binding_make(struct columns *columns, const struct shape *shape, struct arena *arena,
                                 const struct binding **binding)
{
    struct binder binder = {columns, arena, shape->schema_id, false};
    struct binding *root = arena_zalloc(arena, sizeof *root);
    root->shape = shape;

    if (shape->kind != SHAPE_STRUCT) {
        struct shape *pair = arena_zalloc(arena, 2 * sizeof *pair);
        pair[0] = (struct shape){.kind = SHAPE_STRUCT, .children = &pair[1], .child_count = 1};
        pair[1] = *shape;
        pair[1].name = STR("value");
        root->shape = pair;
    }

    bind(&binder, root, columns->root);
    *binding = shape->kind == SHAPE_STRUCT ? root : root->children;
    if (!binder.has_changed)
        return BINDING_FITS;
    if (columns->count > COLUMNS_MAX)
        return BINDING_TOO_WIDE;

    columns->schema_id++;
    columns_lay_out(columns);
    return BINDING_EVOLVED;
}

/* ---- looking up ---- */

static int has_name(const void *name, const void *member)
{
    return str_cmp(*(const struct str *)name, (*(const struct binding *const *)member)->shape->name);
}

static int has_key(const void *key, const void *member)
{
    return compare_ints(*(const int32_t *)key, ((const struct binding *)member)->shape->key);
}

const struct binding *binding_member(const struct binding *parent, int32_t key, struct str name)
{
    int32_t count = parent->shape->child_count;
    if (key == MEMBER_BY_NAME) {
        const struct binding *const *found = (const struct binding *const *)sort_find(
            &name, (const void *)parent->by_name, (size_t)count, sizeof(void *), has_name);
        return found ? *found : NULL;
    }

    /* Avro counts from 0, and Protobuf usually from 1. */
    int32_t guess = key - parent->children[0].shape->key;
    if (guess >= 0 && guess < count && parent->children[guess].shape->key == key)
        return &parent->children[guess];
    return sort_find(&key, parent->children, (size_t)count, sizeof *parent->children, has_key);
}
