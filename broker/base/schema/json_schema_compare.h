/*
 * json_schema_compare.h - whether a reader's JSON Schema accepts what a writer's allows, by Confluent's
 * rules.
 *
 * The rules go keyword by keyword, and are no proof. Like Confluent's, they do not look at "format",
 * "if", "propertyNames", the schema of "contains", or changes of "patternProperties" themselves.
 *
 * Each function returns whether its pair is compatible, and reports the differences unless the comparison is
 * quiet. Once the budget has run out, what it returns does not count. PURE.
 */
#ifndef BROKER_SCHEMA_JSON_SCHEMA_COMPARE_H
#define BROKER_SCHEMA_JSON_SCHEMA_COMPARE_H

#include "broker/base/schema/json_schema_part.h"

struct json_comparer {
    struct schema_comparison *comparison;
    struct json_parts parts;
    struct map verdicts;                /* The addresses of two parts -> struct json_verdict. */
    VEC(struct json_verdict *) settled; /* Those that were found compatible, in that order. */
    int depth;
    int quiet; /* Above 0, an alternative is being tried, whose differences are not reported. */
};

/* One step of a path such as #/properties/a/items/0. NULL is the root. */
struct json_path {
    const struct json_path *parent;
    struct str name; /* Null: the step is `index`. */
    uint32_t index;
};

#define JSON_PATH(parent, name) (&(struct json_path){parent, name, 0})

struct json_pair {
    struct json_part *writer, *reader;
    const struct json_path *path;
};

/* A message reads "At path P, the new schema <phrase> the old schema", with new and old as they apply. */
struct json_rule {
    const char *name;
    const char *phrase;
};

/* Reports a difference, and returns false. */
bool json_compare_report(struct json_comparer *comparer, const struct json_path *path, struct json_rule rule);

/* Whether a loop should go on to look for more differences. */
static inline bool json_compare_goes_on(const struct json_comparer *comparer, bool is_compatible)
{
    bool is_reporting = !comparer->quiet && comparer->comparison->difference_count < SCHEMA_DIFFERENCES_MAX;
    return comparer->parts.budget.left >= 0 && (is_compatible || is_reporting);
}

bool json_compare_parts(struct json_comparer *comparer, struct json_pair pair);

/* Whether each value in the array `some` is in the array `all`. */
bool json_compare_is_subset(struct json_comparer *comparer, const struct doc *some, const struct doc *all);

/* ---- json_schema_compare_values.c ---- */

/* The bounds of any kind, and all other keywords of numbers, strings, enums and constants. */
bool json_compare_values(struct json_comparer *comparer, struct json_pair pair);

/* ---- json_schema_compare_content.c ---- */

bool json_compare_objects(struct json_comparer *comparer, struct json_pair pair);
bool json_compare_arrays(struct json_comparer *comparer, struct json_pair pair);

#endif
