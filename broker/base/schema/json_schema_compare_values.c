/* json_schema_compare_values.c - the keywords that have no subschemas; see json_schema_compare.h. */
#include "broker/base/schema/json_schema_compare.h"

#define NEW_CONSTRAINT "has a constraint that is not in"

static const struct bound {
    enum json_keyword keyword;
    int stricter; /* The direction in which it allows less. */
    const char *added, *tightened;
} BOUNDS[] = {
    {KW_MAX_LENGTH, -1, "MAX_LENGTH_ADDED", "MAX_LENGTH_DECREASED"},
    {KW_MIN_LENGTH, 1, "MIN_LENGTH_ADDED", "MIN_LENGTH_INCREASED"},
    {KW_MAXIMUM, -1, "MAXIMUM_ADDED", "MAXIMUM_DECREASED"},
    {KW_MINIMUM, 1, "MINIMUM_ADDED", "MINIMUM_INCREASED"},
    {KW_EXCLUSIVE_MAXIMUM, -1, "EXCLUSIVE_MAXIMUM_ADDED", "EXCLUSIVE_MAXIMUM_DECREASED"},
    {KW_EXCLUSIVE_MINIMUM, 1, "EXCLUSIVE_MINIMUM_ADDED", "EXCLUSIVE_MINIMUM_INCREASED"},
    {KW_MAX_PROPERTIES, -1, "MAX_PROPERTIES_ADDED", "MAX_PROPERTIES_DECREASED"},
    {KW_MIN_PROPERTIES, 1, "MIN_PROPERTIES_ADDED", "MIN_PROPERTIES_INCREASED"},
    {KW_MAX_ITEMS, -1, "MAX_ITEMS_ADDED", "MAX_ITEMS_DECREASED"},
    {KW_MIN_ITEMS, 1, "MIN_ITEMS_ADDED", "MIN_ITEMS_INCREASED"},
    {KW_MAX_CONTAINS, -1, "MAX_CONTAINS_ADDED", "MAX_CONTAINS_DECREASED"},
    {KW_MIN_CONTAINS, 1, "MIN_CONTAINS_ADDED", "MIN_CONTAINS_INCREASED"},
};

static bool report(struct json_comparer *comparer, struct json_pair pair, enum json_keyword keyword,
                   struct json_rule rule)
{
    return json_compare_report(comparer, JSON_PATH(pair.path, str_of(json_keywords[keyword].name)), rule);
}

/* Null: there is none. The boolean exclusiveMaximum and exclusiveMinimum of draft 4 do not count. */
static struct str number_of(const struct json_part *part, enum json_keyword keyword)
{
    const struct doc *value = json_part_get(part, keyword);
    if (keyword != KW_MIN_CONTAINS && keyword != KW_MAX_CONTAINS)
        return doc_is(value, DOC_NUMBER) ? value->text : STR_NULL;

    if (json_part_is_modern(part)) {
        if (!json_part_get(part, KW_CONTAINS))
            return STR_NULL;
        if (!value && keyword == KW_MIN_CONTAINS)
            return STR("1");
    } else if (part->is_whole) {
        /* Confluent compares these two even in the drafts that do not have them. */
        value = doc_get(part->at.doc, json_keywords[keyword].name);
    }
    return doc_is(value, DOC_NUMBER) ? value->text : STR_NULL;
}

static bool compare_bound(struct json_comparer *comparer, struct json_pair pair, const struct bound *bound)
{
    struct str read = number_of(pair.reader, bound->keyword);
    if (read.size < 0)
        return true;

    struct str written = number_of(pair.writer, bound->keyword);
    if (written.size < 0)
        return report(comparer, pair, bound->keyword, (struct json_rule){bound->added, NEW_CONSTRAINT});
    return json_decimal_compare(read, written, &comparer->parts.budget) != bound->stricter ||
           report(comparer, pair, bound->keyword,
                  (struct json_rule){bound->tightened, "has a stricter bound than"});
}

static bool compare_divisors(struct json_comparer *comparer, struct json_pair pair)
{
    struct str written = number_of(pair.writer, KW_MULTIPLE_OF),
               read = number_of(pair.reader, KW_MULTIPLE_OF);
    struct json_budget *budget = &comparer->parts.budget;
    if (read.size < 0)
        return true;
    if (written.size < 0)
        return report(comparer, pair, KW_MULTIPLE_OF,
                      (struct json_rule){"MULTIPLE_OF_ADDED", NEW_CONSTRAINT});
    if (json_decimal_is_multiple(written, read, budget))
        return true;

    const char *rule =
        json_decimal_is_multiple(read, written, budget) ? "MULTIPLE_OF_EXPANDED" : "MULTIPLE_OF_CHANGED";
    return report(comparer, pair, KW_MULTIPLE_OF,
                  (struct json_rule){rule, "has a number that does not divide that of"});
}

static bool compare_numbers(struct json_comparer *comparer, struct json_pair pair)
{
    bool is_compatible = compare_divisors(comparer, pair);
    if (pair.reader->is_integer && !pair.writer->is_integer)
        return json_compare_report(comparer, pair.path,
                                   (struct json_rule){"TYPE_NARROWED", "allows only integers, unlike"});
    return is_compatible;
}

static bool compare_patterns(struct json_comparer *comparer, struct json_pair pair)
{
    const struct doc *written = json_part_get(pair.writer, KW_PATTERN);
    const struct doc *read = json_part_get(pair.reader, KW_PATTERN);
    if (!read)
        return true;
    if (!written)
        return report(comparer, pair, KW_PATTERN, (struct json_rule){"PATTERN_ADDED", NEW_CONSTRAINT});
    return json_value_equal(written, read, &comparer->parts.budget) ||
           report(comparer, pair, KW_PATTERN,
                  (struct json_rule){"PATTERN_CHANGED", "has another pattern than"});
}

bool json_compare_is_subset(struct json_comparer *comparer, const struct doc *some, const struct doc *all)
{
    struct json_budget *budget = &comparer->parts.budget;
    struct map values = {0};
    struct buf key = {0};
    for (uint32_t i = 0; i < all->count && budget->left >= 0; i++, key.size = 0) {
        json_value_put_key(&all->items[i], &key, budget);
        map_put(&values, key.data, key.size, comparer);
    }

    bool is_subset = true;
    for (uint32_t i = 0; is_subset && i < some->count && budget->left >= 0; i++, key.size = 0) {
        json_value_put_key(&some->items[i], &key, budget);
        is_subset = map_get(&values, key.data, key.size) != NULL;
    }

    map_free(&values);
    buf_free(&key);
    return is_subset;
}

static bool compare_enums(struct json_comparer *comparer, struct json_pair pair)
{
    const struct doc *written = json_part_get(pair.writer, KW_ENUM),
                     *read = json_part_get(pair.reader, KW_ENUM);
    if (json_compare_is_subset(comparer, written, read))
        return true;

    const char *rule =
        json_compare_is_subset(comparer, read, written) ? "ENUM_ARRAY_NARROWED" : "ENUM_ARRAY_CHANGED";
    return report(comparer, pair, KW_ENUM, (struct json_rule){rule, "lacks a value of"});
}

static bool compare_others(struct json_comparer *comparer, struct json_pair pair)
{
    const struct json_part *writer = pair.writer, *reader = pair.reader;
    switch (writer->kind) {
    case KIND_NUMBER: return compare_numbers(comparer, pair);
    case KIND_STRING: return compare_patterns(comparer, pair);
    case KIND_ENUM: return compare_enums(comparer, pair);
    case KIND_CONST:
        return json_value_equal(json_part_get(writer, KW_CONST), json_part_get(reader, KW_CONST),
                                &comparer->parts.budget) ||
               report(comparer, pair, KW_CONST,
                      (struct json_rule){"ENUM_ARRAY_CHANGED", "has another value than"});
    case KIND_ARRAY:
        return !doc_is(json_part_get(reader, KW_UNIQUE_ITEMS), DOC_TRUE) ||
               doc_is(json_part_get(writer, KW_UNIQUE_ITEMS), DOC_TRUE) ||
               report(comparer, pair, KW_UNIQUE_ITEMS,
                      (struct json_rule){"UNIQUE_ITEMS_ADDED", NEW_CONSTRAINT});
    default: return true;
    }
}

bool json_compare_values(struct json_comparer *comparer, struct json_pair pair)
{
    bool is_compatible = true;
    for (size_t i = 0; i < countof(BOUNDS); i++)
        if (json_keywords[BOUNDS[i].keyword].kind == pair.writer->kind)
            is_compatible &= compare_bound(comparer, pair, &BOUNDS[i]);
    return compare_others(comparer, pair) && is_compatible;
}
