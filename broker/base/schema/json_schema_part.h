/*
 * json_schema_part.h - a subschema as Confluent's compatibility rules see it.
 *
 * WHY. The rules compare only schemas of one kind: a string with a string, an enum with an enum. A subschema
 * that mixes kinds counts as the allOf of its parts, and a list of types as their anyOf. For example,
 * {"type": ["string", "null"], "maxLength": 5, "enum": [...]} is allOf(enum, anyOf(string, null)). Verdicts
 * depend on this grouping, which does not depend on the order of the keywords. PURE.
 */
#ifndef BROKER_SCHEMA_JSON_SCHEMA_PART_H
#define BROKER_SCHEMA_JSON_SCHEMA_PART_H

#include "broker/base/schema/json_schema.h"

_Static_assert(KW_UNKNOWN < 64, "A set of keywords has a bit for each.");

struct json_part {
    enum json_kind kind;
    bool is_typed, is_integer; /* By "type". */
    bool is_implied;           /* A combination that was not written as one. */
    bool is_whole;             /* It stands for all of `at`, so it has the annotations too. */
    uint64_t keywords;         /* The members of `at` that belong to this part. */
    const struct json_schema *schema;
    struct json_subschema at;

    struct json_part **members; /* Of a combination. */
    uint32_t count;
    uint32_t
        distinct_count; /* The members before it are all different. 0: json_part_dedupe() was not called. */
};

/* Parts are built when they are first needed. */
struct json_parts {
    struct arena arena;
    struct map built; /* The address of a subschema -> struct json_part. */
    struct json_budget budget;
};

void json_parts_free(struct json_parts *parts);

struct json_part *json_part_of(struct json_parts *parts, const struct json_schema *schema,
                               struct json_subschema at);

/* `doc` is a schema among the keywords of `parent`. NULL gives NULL. */
struct json_part *json_part_child(struct json_parts *parts, const struct json_part *parent,
                                  const struct doc *doc);

/* What a chain of $ref leads to. If it is a cycle, the result is still a $ref. */
struct json_part *json_part_resolve(struct json_parts *parts, struct json_part *part);

/* Sets `distinct_count`, and moves the first of equal members to the front. */
void json_part_dedupe(struct json_parts *parts, struct json_part *combination);

/* NULL: the keyword is absent, or belongs to another part. */
static inline const struct doc *json_part_get(const struct json_part *part, enum json_keyword keyword)
{
    return part->keywords >> keyword & 1 ? doc_get(part->at.doc, json_keywords[keyword].name) : NULL;
}

static inline bool json_part_is_combination(const struct json_part *part)
{
    return part->kind == KIND_ALL_OF || part->kind == KIND_ANY_OF || part->kind == KIND_ONE_OF;
}

static inline bool json_part_is_modern(const struct json_part *part)
{
    return part->at.resource->draft >= DRAFT_2019_09;
}

#endif
