/* avro_type.c - the names of Avro's types, and which kinds of JSON value stand for each. See avro.h. */
#include "broker/base/schema/avro_logical.h"

#include "common/sort.h"

static const char *const KIND_NAMES[AVRO_KINDS] = {"null",   "boolean", "int",    "long",  "float",
                                                   "double", "bytes",   "string", "array", "map",
                                                   "union",  "record",  "enum",   "fixed"};

const char *avro_kind_name(enum avro_kind kind)
{
    return KIND_NAMES[kind];
}

enum avro_kind avro_kind_of(struct str name)
{
    int kind = 0;
    while (kind < AVRO_KINDS && !str_is(name, KIND_NAMES[kind]))
        kind++;
    return (enum avro_kind)kind;
}

const char *avro_order_name(enum avro_order order)
{
    static const char *const NAMES[AVRO_ORDERS] = {"ascending", "descending", "ignore"};
    return NAMES[order];
}

struct avro_name avro_name_split(struct str full)
{
    int32_t start = full.size;
    while (start > 0 && full.data[start - 1] != '.')
        start--;

    return (struct avro_name){.full = full,
                              .space = {full.data, start ? start - 1 : 0},
                              .simple = {full.data + start, full.size - start}};
}

struct str avro_type_name(const struct avro_type *type)
{
    return avro_is_named(type) ? type->name.full : str_of(KIND_NAMES[type->kind]);
}

static int by_text(const void *a, const void *b)
{
    return str_cmp(**(const struct str *const *)a, **(const struct str *const *)b);
}

const struct str *avro_names_sort(struct avro_names *names, struct arena *arena)
{
    names->sorted = arena_alloc(arena, (size_t)names->count * sizeof(const struct str *));
    for (int32_t i = 0; i < names->count; i++)
        names->sorted[i] = &names->items[i];
    sort_items((void *)names->sorted, names->count, sizeof(const struct str *), by_text);

    for (int32_t i = 1; i < names->count; i++) {
        if (str_eq(*names->sorted[i - 1], *names->sorted[i]))
            return names->sorted[i];
    }
    return NULL;
}

int32_t avro_names_find(const struct avro_names *names, struct str name)
{
    const struct str *wanted = &name;
    const struct str *const *found = sort_find((const void *)&wanted, (const void *)names->sorted,
                                               (size_t)names->count, sizeof(const struct str *), by_text);
    return found ? (int32_t)(*found - names->items) : AVRO_NONE;
}

static enum doc_kind shown_as(const struct avro_type *type)
{
    static const enum doc_kind SHOWN[AVRO_KINDS] = {
        [AVRO_NULL] = DOC_NULL,    [AVRO_BOOLEAN] = DOC_TRUE,  [AVRO_INT] = DOC_NUMBER,
        [AVRO_LONG] = DOC_NUMBER,  [AVRO_FLOAT] = DOC_NUMBER,  [AVRO_DOUBLE] = DOC_NUMBER,
        [AVRO_BYTES] = DOC_STRING, [AVRO_STRING] = DOC_STRING, [AVRO_ARRAY] = DOC_ARRAY,
        [AVRO_MAP] = DOC_OBJECT,   [AVRO_RECORD] = DOC_OBJECT, [AVRO_ENUM] = DOC_STRING,
        [AVRO_FIXED] = DOC_STRING};

    verify(type->kind != AVRO_UNION);
    return avro_is_time(type) ? DOC_STRING : SHOWN[type->kind];
}

enum avro_fit avro_type_fit(const struct avro_type *type, enum doc_kind kind)
{
    if (shown_as(type) == (kind == DOC_FALSE ? DOC_TRUE : kind))
        return AVRO_FIT_SHOWN;

    bool takes_nan = kind == DOC_STRING && (type->kind == AVRO_FLOAT || type->kind == AVRO_DOUBLE);
    bool takes_number = kind == DOC_NUMBER && (avro_is_time(type) || avro_is_decimal(type));
    return takes_nan || takes_number ? AVRO_FIT_ACCEPTED : AVRO_FIT_NONE;
}

void avro_union_find_only_branches(struct avro_type *type)
{
    for (int kind = 0; kind < AVRO_DOC_KINDS; kind++) {
        enum avro_fit best = AVRO_FIT_NONE;
        type->only_branch[kind] = AVRO_NONE;

        for (int32_t i = 0; i < type->members.count; i++) {
            enum avro_fit fit = avro_type_fit(type->branches[i], (enum doc_kind)kind);
            if (fit < best)
                continue;

            type->only_branch[kind] = fit > best ? i : AVRO_NONE;
            best = fit;
        }
    }
}
