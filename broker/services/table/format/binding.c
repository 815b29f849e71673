/* binding.c - see binding.h. */
#include "broker/services/table/format/binding.h"

#include "broker/base/schema/visitor.h"
#include "broker/services/table/format/column_names.h"
#include "broker/services/table/format/column_types.h"
#include "common/map.h"
#include "common/minmax.h"
#include "common/sort.h"
#include "common/utf8.h"

enum { SOURCE_SIZE_MAX = 1100, INTEGER_DIGITS_MAX = 18 };

enum match { BY_IDENTITY, BY_LATEST_NAME, BY_ANY_NAME, BY_NAME_IN_ANY_CASE, MATCHES };

struct binder {
    struct columns *columns;
    struct arena *arena;
    const struct binding_request *request;
    int32_t schema_id;
    bool has_changed, has_converted;
};

/* A struct's shape, and the columns that its members go to. */
struct members {
    const struct shape *shape;
    struct column *parent;
    bool are_of_key;
    struct column **found; /* For each member. */
    struct map taken;      /* By their ids. */
};

static void bind(struct binder *binder, struct binding *binding, struct column *column);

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
            column_take_name(binder->columns, column);
            binder->has_changed = true;
            return;
        }
}

/* ---- owners ---- */

static bool is_branch(struct str identity)
{
    return identity.size > 0 && identity.data[0] == SHAPE_BRANCH_MARK;
}

/* Returns the part of an identity up to its mark, or an empty text for a name. */
static struct str scope_of(struct str source)
{
    const char *mark = source.size > 0 ? memchr(source.data, '#', (size_t)source.size) : NULL;
    return (struct str){source.data, mark ? (int32_t)(mark - source.data) + 1 : 0};
}

/* Release 1.2.0 has noted no owners, but Protobuf's identities name them. */
static bool has_other_owner(const struct column *column, const struct shape *type, const struct shape *field)
{
    struct str scope = scope_of(field->identity);
    for (int32_t i = 0; scope.size > 0 && i < column->source_count; i++)
        if (scope_of(column->sources[i]).size > 0 && !str_eq(scope_of(column->sources[i]), scope))
            return true;

    bool is_own =
        str_empty(column->owner) || str_eq(column->owner, utf8_front(type->type_name, SOURCE_SIZE_MAX));
    for (int32_t i = 0; i < type->type_alias_count; i++)
        is_own |= str_eq(column->owner, type->type_aliases[i]);
    return !is_own;
}

/* Whether the column has values of another record type than this one. */
static bool serves_others(const struct column *column, const struct shape *type, const struct shape *field)
{
    return column->is_shared || has_other_owner(column, type, field);
}

/*
 * The schema with the highest id names the column, in whichever order the records come. Among schemas without
 * an id, only a name that the column has not had renames it, so that old and new records can alternate.
 */
static void note_sources(struct binder *binder, struct column *column, const struct shape *type,
                         const struct shape *field)
{
    bool is_shared = serves_others(column, type, field);
    binder->has_changed |= is_shared != column->is_shared;
    column->is_shared = is_shared;
    if (str_empty(column->owner))
        column->owner = arena_str(&binder->columns->arena, utf8_front(type->type_name, SOURCE_SIZE_MAX));

    bool is_new_name = add_source(binder, column, field->name);
    if (binder->schema_id > column->named_by || (binder->schema_id == column->named_by && is_new_name)) {
        if (!is_shared)
            rename_column(binder, column, field->name);
        column->named_by = binder->schema_id;
    }

    if (!str_empty(field->identity))
        add_source(binder, column, field->identity);
    for (int32_t i = 0; i < field->alias_count && column->source_count < COLUMN_SOURCES_MAX / 2; i++)
        add_source(binder, column, field->aliases[i]);
}

/* ---- matching ---- */

/* Does the column belong to another field of the same Protobuf message, or to another branch? */
static bool has_identity_beside(const struct column *column, struct str identity)
{
    struct str scope = scope_of(identity);
    for (int32_t i = 0; scope.size > 0 && i < column->source_count; i++)
        if (str_eq(scope_of(column->sources[i]), scope))
            return true;
    return false;
}

static bool has_alias(const struct column *column, const struct shape *field)
{
    for (int32_t i = 0; i < field->alias_count; i++)
        if (has_source(column, field->aliases[i]))
            return true;
    return false;
}

static bool has_identity(const struct column *column, const struct shape *field)
{
    bool has_former = is_branch(field->identity) && has_alias(column, field);
    return has_former || (!str_empty(field->identity) && has_source(column, field->identity));
}

static bool matches(const struct column *column, const struct shape *type, const struct shape *field,
                    enum match match)
{
    if (match == BY_IDENTITY)
        return has_identity(column, field) &&
               (has_source(column, field->name) || !serves_others(column, type, field));
    if (match == BY_LATEST_NAME)
        return is_source(column, 0, field->name) && !has_identity_beside(column, field->identity);

    bool is_named = match == BY_NAME_IN_ANY_CASE
                        ? column_names_clash(column->sources[0], field->name)
                        : has_source(column, field->name) || (!column->is_shared && has_alias(column, field));
    return is_named && !has_identity_beside(column, field->identity) && !has_other_owner(column, type, field);
}

static bool is_free(const struct members *members, const struct column *column)
{
    return column->source_count > 0 && column->is_of_key == members->are_of_key &&
           !map_get_int(&members->taken, column->id);
}

static void take(struct members *members, int32_t index, struct column *column)
{
    members->found[index] = column;
    map_put_int(&members->taken, column->id, column);
}

static void match_members(struct members *members, enum match match, enum type_fit worst)
{
    const struct shape *type = members->shape;
    for (int32_t i = 0; i < type->child_count; i++) {
        const struct shape *field = &type->children[i];
        struct column *column = members->parent->first_child;
        for (; column && !members->found[i]; column = column->next) {
            if (column->source_count == 0 || !matches(column, type, field, match) ||
                !is_free(members, column))
                continue;

            enum type_fit fit = column_fit(column, field);
            if (fit == FIT_ALIKE || (fit <= worst && !serves_others(column, type, field)))
                take(members, i, column);
        }
    }
}

/* ---- a field with several columns ---- */

static bool is_namesake(const struct column *a, const struct column *b)
{
    return a->source_count > 0 && a->is_of_key == b->is_of_key && str_eq(a->sources[0], b->sources[0]);
}

/* A new column succeeds those that the field had under another name. Without ids, it is the newest. */
static void note_predecessors(const struct binder *binder, const struct members *members, int32_t index)
{
    const struct shape *field = &members->shape->children[index];
    struct column *added = members->found[index];

    for (struct column *old = members->parent->first_child; old; old = old->next) {
        if (!is_free(members, old))
            continue;

        if (is_namesake(old, added) && binder->schema_id == 0)
            added->named_by = max_of(added->named_by, old->named_by);
        if (!is_namesake(old, added) && !old->moved_to && (has_identity(old, field) || has_alias(old, field)))
            old->moved_to = added->id;
    }
}

/* Returns the namesake that is to have the plain name. */
static struct column *choose_heir(const struct members *members, int32_t index)
{
    const struct shape *field = &members->shape->children[index];
    struct column *column = members->found[index], *newest = column, *holder = NULL;
    bool has_several_types = false;

    for (struct column *other = members->parent->first_child; other; other = other->next) {
        if (!is_namesake(other, column))
            continue;

        has_several_types |= serves_others(other, members->shape, field);
        if (!holder || column_has_plain_name(other))
            holder = other;
        if (other->named_by > newest->named_by ||
            (other->named_by == newest->named_by && other->id > newest->id))
            newest = other;
    }
    return has_several_types ? holder : newest;
}

static void settle_namesakes(struct binder *binder, const struct members *members, int32_t index)
{
    struct column *heir = choose_heir(members, index);
    for (struct column *other = members->parent->first_child; other; other = other->next) {
        if (other == heir || !is_namesake(other, heir) || other->moved_to == heir->id)
            continue;

        if (column_has_plain_name(other)) {
            struct str plain = other->name;
            other->name = heir->name;
            heir->name = plain;
        }
        other->moved_to = heir->id;
        heir->moved_to = 0;
        binder->has_changed = true;
    }
}

/* ---- binding ---- */

static struct column *add_column(struct binder *binder, struct column *parent, struct str name,
                                 const struct shape *shape)
{
    struct column *column = columns_add(binder->columns, parent, name, shape->kind);
    column->precision = shape->precision;
    column->scale = shape->scale;
    column->unit = shape->is_time_of_day ? UNIT_TIME_OF_DAY : UNIT_NONE;
    column->is_integer =
        binder->request->is_typed && shape->kind == SHAPE_DECIMAL && shape->precision <= INTEGER_DIGITS_MAX;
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

/* A column whose name differs only in its case becomes a namesake, since readers cannot tell the two apart.
 */
static void adopt_case(struct binder *binder, const struct members *members, const struct shape *field)
{
    for (struct column *old = members->parent->first_child; old; old = old->next)
        if (is_free(members, old) && column_names_clash(old->sources[0], field->name) &&
            !serves_others(old, members->shape, field) && add_source(binder, old, field->name))
            rename_column(binder, old, field->name);
}

static void add_member(struct binder *binder, struct members *members, int32_t index)
{
    const struct shape *field = &members->shape->children[index];
    adopt_case(binder, members, field);

    struct column *column = add_column(binder, members->parent, STR(""), field);
    column->is_of_key = members->are_of_key;
    take(members, index, column);

    note_sources(binder, column, members->shape, field);
    column_take_name(binder->columns, column);
    note_predecessors(binder, members, index);
}

/* All renames come first, so that a new field can have the name that another one has given up. */
static void bind_members(struct binder *binder, struct binding *binding, struct column *parent)
{
    const struct shape *shape = binding->shape;
    size_t size = (size_t)shape->child_count * sizeof(void *);
    struct members members = {.shape = shape,
                              .parent = parent,
                              .are_of_key = binder->request->is_key && !parent->parent,
                              .found = (struct column **)arena_zalloc(binder->arena, size)};

    for (int match = 0; match < MATCHES; match++) {
        match_members(&members, (enum match)match, FIT_ALIKE);
        match_members(&members, (enum match)match, FIT_NARROWER);
        if (binder->request->is_typed)
            match_members(&members, (enum match)match, FIT_CONVERTED);
    }
    for (int32_t i = 0; i < shape->child_count; i++)
        if (members.found[i])
            note_sources(binder, members.found[i], shape, &shape->children[i]);

    binding->by_name = (const struct binding **)arena_alloc(binder->arena, size);
    for (int32_t i = 0; i < shape->child_count; i++) {
        if (!members.found[i])
            add_member(binder, &members, i);
        if (!shape->is_union)
            settle_namesakes(binder, &members, i);

        binding->by_name[i] = &binding->children[i];
        bind(binder, &binding->children[i], members.found[i]);
    }

    sort_items((void *)binding->by_name, shape->child_count, sizeof(void *), by_name);
    map_free(&members.taken);
}

static void bind(struct binder *binder, struct binding *binding, struct column *column)
{
    const struct shape *shape = binding->shape;
    binding->column = column;

    if (column_is_leaf(column)) {
        bool is_converted = column_fit(column, shape) == FIT_CONVERTED;
        binder->has_converted |= is_converted;
        binder->has_changed |= column_widen(column, shape);
        column->is_integer |= is_converted && column->kind == SHAPE_DECIMAL;
        return;
    }

    binding->children = arena_zalloc(binder->arena, (size_t)shape->child_count * sizeof *binding->children);
    for (int32_t i = 0; i < shape->child_count; i++)
        binding->children[i].shape = &shape->children[i];

    if (shape->kind == SHAPE_STRUCT)
        bind_members(binder, binding, column);
    else
        bind(binder, binding->children, column_items(column));
}

enum binding_result binding_make(struct columns *columns, const struct binding_request *request,
                                 struct arena *arena, const struct binding **binding)
{
    const struct shape *shape = request->shape;
    struct binder binder = {
        .columns = columns, .arena = arena, .request = request, .schema_id = shape->schema_id};
    struct binding *root = arena_zalloc(arena, sizeof *root);
    root->shape = shape;

    if (shape->kind != SHAPE_STRUCT) {
        struct shape *pair = arena_zalloc(arena, 2 * sizeof *pair);
        pair[0] = (struct shape){
            .kind = SHAPE_STRUCT, .type_name = STR("value"), .children = &pair[1], .child_count = 1};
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
    return binder.has_converted ? BINDING_CONVERTED : BINDING_EVOLVED;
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
