/* json_schema_part.c - see json_schema_part.h. */
#include "broker/base/schema/json_schema_part.h"

/* A part costs more than a step, so that the budget also limits the memory. */
enum { STEPS_PER_PART = 4 };

/* The parts of one subschema so far. No two are of one kind, but for $ref, $dynamicRef and a list of types.
 */
struct grouping {
    struct json_parts *parts;
    struct json_part whole; /* Only `schema` and `at` are set. */
    struct json_part *found[KIND_EMPTY + 2];
    uint32_t count;
};

static uint64_t bit(enum json_keyword keyword)
{
    return UINT64_C(1) << keyword;
}

static struct json_part *new_part(struct grouping *grouping, enum json_kind kind, uint64_t keywords)
{
    struct json_part *part = arena_alloc(&grouping->parts->arena, sizeof *part);
    json_spend(&grouping->parts->budget, STEPS_PER_PART);
    *part = grouping->whole;
    part->kind = kind;
    part->keywords = keywords;
    return part;
}

static void add(struct grouping *grouping, struct json_part *part)
{
    verify(grouping->count < countof(grouping->found));
    grouping->found[grouping->count++] = part;
}

static void set_members(struct json_parts *parts, struct json_part *combination,
                        struct json_part *const *members, size_t count)
{
    combination->members = arena_alloc(&parts->arena, count * sizeof(struct json_part *));
    combination->count = (uint32_t)count;
    for (size_t i = 0; i < count; i++)
        combination->members[i] = members[i];
}

/* From 2019-09 on, the parts of a member become members themselves, even of an anyOf or a oneOf. */
static struct json_part *new_combination(struct grouping *grouping, enum json_keyword keyword,
                                         const struct doc *list)
{
    struct json_part *combination = new_part(grouping, json_keywords[keyword].kind, bit(keyword));
    VEC(struct json_part *) members = {0};

    for (uint32_t i = 0; i < list->count && grouping->parts->budget.left >= 0; i++) {
        struct json_part *member = json_part_child(grouping->parts, combination, &list->items[i]);
        bool is_flattened = json_part_is_modern(member) && member->is_implied && member->kind == KIND_ALL_OF;
        for (uint32_t k = 0; is_flattened && k < member->count; k++)
            vec_push(&members, member->members[k]);
        if (!is_flattened)
            vec_push(&members, member);
    }

    set_members(grouping->parts, combination, members.items, members.count);
    vec_free(&members);
    return combination;
}

static struct json_part *new_type_part(struct grouping *grouping, const struct doc *type)
{
    enum json_kind kind = KIND_ANY_OF;
    verify(type->kind == DOC_ARRAY || json_kind_of_type(type->text, &kind));
    struct json_part *part = new_part(grouping, kind, 0);
    part->is_implied = type->kind == DOC_ARRAY;
    part->is_typed = type->kind == DOC_STRING;
    part->is_integer = str_is(doc_string(type), "integer");

    if (type->count)
        part->members = arena_alloc(&grouping->parts->arena, type->count * sizeof(struct json_part *));
    for (; part->count < type->count && grouping->parts->budget.left >= 0; part->count++)
        part->members[part->count] = new_type_part(grouping, &type->items[part->count]);
    return part;
}

/* Whether a keyword is enough for a part of its kind. From 2019-09 on, some only add to one. */
static bool makes_part(const struct grouping *grouping, enum json_keyword keyword, const struct doc *value)
{
    if (!json_part_is_modern(&grouping->whole))
        return true;
    if (keyword == KW_PROPERTIES || keyword == KW_PATTERN_PROPERTIES)
        return value->count > 0;
    return keyword != KW_FORMAT && keyword != KW_THEN && keyword != KW_ELSE && keyword != KW_MIN_CONTAINS &&
           keyword != KW_MAX_CONTAINS && keyword != KW_ADDITIONAL_ITEMS;
}

/* Each type takes all the keywords of its kind, and each kind that is left over is a part. */
static void group_by_kind(struct grouping *grouping)
{
    struct json_subschema at = grouping->whole.at;
    uint64_t of_kind[KIND_EMPTY] = {0};
    bool needs_part[KIND_EMPTY] = {0};
    for (uint32_t i = 0; i < at.doc->count; i++) {
        const struct doc *value = &at.doc->items[i];
        enum json_keyword keyword = json_keyword_of(value->name, at.resource->draft);
        enum json_kind kind = json_keywords[keyword].kind;

        if (kind <= KIND_OBJECT || kind == KIND_CONDITION) {
            of_kind[kind] |= bit(keyword);
            needs_part[kind] |= makes_part(grouping, keyword, value);
        } else if (kind == KIND_ALL_OF || kind == KIND_ANY_OF || kind == KIND_ONE_OF) {
            add(grouping, new_combination(grouping, keyword, value));
        } else if (kind != KIND_EMPTY) {
            add(grouping, new_part(grouping, kind, bit(keyword)));
        }
    }

    const struct doc *type = json_subschema_get(at, KW_TYPE);
    if (type) {
        struct json_part *part = new_type_part(grouping, type);
        for (uint32_t i = 0; i < (part->is_implied ? part->count : 1); i++) {
            struct json_part *typed = part->is_implied ? part->members[i] : part;
            typed->keywords = of_kind[typed->kind];
            needs_part[typed->kind] = false;
        }
        add(grouping, part);
    }

    for (int kind = 0; kind < KIND_EMPTY; kind++)
        if (needs_part[kind])
            add(grouping, new_part(grouping, (enum json_kind)kind, of_kind[kind]));
}

static struct json_part *build(struct grouping *grouping)
{
    struct json_subschema at = grouping->whole.at;
    if (at.doc->kind != DOC_OBJECT || !json_spend(&grouping->parts->budget, at.doc->count))
        return new_part(grouping, at.doc->kind == DOC_FALSE ? KIND_FALSE : KIND_EMPTY, 0);
    if (json_subschema_is_only_ref(at))
        return new_part(grouping, KIND_REF, bit(KW_REF));

    group_by_kind(grouping);
    if (grouping->count == 1)
        return grouping->found[0];

    struct json_part *all = new_part(grouping, grouping->count ? KIND_ALL_OF : KIND_EMPTY, 0);
    all->is_implied = grouping->count > 0;
    set_members(grouping->parts, all, grouping->found, grouping->count);
    return all;
}

struct json_part *json_part_of(struct json_parts *parts, const struct json_schema *schema,
                               struct json_subschema at)
{
    struct json_part *part = map_get_int(&parts->built, json_address(at.doc));
    if (part)
        return part;

    part = build(&(struct grouping){.parts = parts, .whole = {.schema = schema, .at = at}});
    part->is_whole = true;
    map_put_int(&parts->built, json_address(at.doc), part);
    return part;
}

struct json_part *json_part_child(struct json_parts *parts, const struct json_part *parent,
                                  const struct doc *doc)
{
    return doc ? json_part_of(parts, parent->schema, json_schema_enter(parent->schema, parent->at, doc))
               : NULL;
}

struct json_part *json_part_resolve(struct json_parts *parts, struct json_part *part)
{
    /* A cycle meets `mark` again, which moves ahead after 1, 2, 4, ... links (Brent's method). */
    const struct json_part *mark = NULL;
    for (size_t links = 1; part->kind == KIND_REF && part != mark && json_spend(&parts->budget, 1); links++) {
        if (!(links & (links - 1)))
            mark = part;

        const struct doc *ref = json_part_get(part, part->keywords & bit(KW_REF) ? KW_REF : KW_DYNAMIC_REF);
        part = json_part_of(parts, part->schema, json_schema_target(part->schema, ref));
    }
    return part;
}

static void put_key(struct json_parts *parts, const struct json_part *part, struct buf *key)
{
    const struct doc *doc = part->at.doc;
    buf_printf(key, "(%d %d %d", (int)part->kind, part->is_typed, part->is_integer);

    for (uint32_t i = 0; doc->kind == DOC_OBJECT && i < doc->count; i++) {
        const struct doc *member = doc->sorted[i];
        enum json_keyword keyword = json_keyword_of(member->name, part->at.resource->draft);
        bool is_annotation = json_keywords[keyword].kind == KIND_EMPTY && keyword != KW_TYPE;
        if (!json_spend_on(&parts->budget, member->name))
            return;

        if (part->keywords & bit(keyword) || (part->is_whole && is_annotation)) {
            doc_print_string(member->name, key);
            json_value_put_key(member, key, &parts->budget);
        }
    }

    for (uint32_t i = 0; part->is_implied && i < part->count && parts->budget.left >= 0; i++)
        put_key(parts, part->members[i], key);
    buf_put_u8(key, ')');
}

void json_part_dedupe(struct json_parts *parts, struct json_part *combination)
{
    if (combination->distinct_count)
        return;

    struct map seen = {0};
    struct buf key = {0};
    for (uint32_t i = 0; i < combination->count; i++) {
        struct json_part *member = combination->members[i];
        key.size = 0;
        put_key(parts, member, &key);
        if (map_put(&seen, key.data, key.size, member))
            continue;

        combination->members[i] = combination->members[combination->distinct_count];
        combination->members[combination->distinct_count++] = member;
    }

    map_free(&seen);
    buf_free(&key);
}

void json_parts_free(struct json_parts *parts)
{
    arena_free(&parts->arena);
    map_free(&parts->built);
}
