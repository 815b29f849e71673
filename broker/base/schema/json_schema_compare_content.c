/*
 * json_schema_compare_content.c - the properties of objects and the items of arrays; see
 * json_schema_compare.h.
 *
 * A content model says what may be there besides the declared properties, or after the items of a tuple:
 * anything (open), nothing (closed), or what a schema allows (partially open). If only one side declares a
 * property or an item, the other side's content model takes its place.
 */
#include "broker/base/schema/json_schema_compare.h"

/* One side of a pair. Each schema is NULL if it is absent. */
struct content {
    struct json_part *part;
    const struct doc *declared; /* The value of "properties", or the schemas of a tuple. */
    const struct doc *patterns;
    struct json_part *each;       /* The schema of all items. */
    struct json_part *additional; /* Never the schema `true` or `false`. */
    struct json_part *unevaluated;
    bool is_closed;
    struct map required;
};

struct contents {
    struct content writer, reader;
    const struct content_rules *rules;
    const struct json_path *path;
    bool is_lenient;
};

struct content_rules {
    const char *additional, *unevaluated; /* Keywords. */
    const char *additional_removed, *additional_narrowed, *unevaluated_removed, *unevaluated_narrowed;
    const char *removed_from_closed, *removed_not_covered, *added_not_covered;
};

static const struct content_rules PROPERTY_RULES = {
    .additional = "additionalProperties",
    .unevaluated = "unevaluatedProperties",
    .additional_removed = "ADDITIONAL_PROPERTIES_REMOVED",
    .additional_narrowed = "ADDITIONAL_PROPERTIES_NARROWED",
    .unevaluated_removed = "UNEVALUATED_PROPERTIES_REMOVED",
    .unevaluated_narrowed = "UNEVALUATED_PROPERTIES_NARROWED",
    .removed_from_closed = "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
    .removed_not_covered = "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
    .added_not_covered = "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
};

static const struct content_rules ITEM_RULES = {
    .additional = "additionalItems",
    .unevaluated = "unevaluatedItems",
    .additional_removed = "ADDITIONAL_ITEMS_REMOVED",
    .additional_narrowed = "ADDITIONAL_ITEMS_NARROWED",
    .unevaluated_removed = "UNEVALUATED_ITEMS_REMOVED",
    .unevaluated_narrowed = "UNEVALUATED_ITEMS_NARROWED",
    .removed_from_closed = "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
    .removed_not_covered = "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
    .added_not_covered = "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
};

#define ADDED_TO_OPEN "constrains what may have any value in the open content model of"

static bool report(struct json_comparer *comparer, const struct json_path *path, const char *rule,
                   const char *phrase)
{
    return json_compare_report(comparer, path, (struct json_rule){rule, phrase});
}

static uint32_t count_of(const struct doc *list)
{
    return list ? list->count : 0;
}

static bool is_kind(const struct json_part *part, enum json_kind kind)
{
    return part && part->kind == kind;
}

static struct json_part *child(struct json_comparer *comparer, const struct content *side,
                               const struct doc *doc)
{
    return json_part_child(&comparer->parts, side->part, doc);
}

static void set_additional(struct json_comparer *comparer, struct content *side, const struct doc *doc)
{
    side->is_closed = doc_is(doc, DOC_FALSE);
    side->additional = doc_is(doc, DOC_OBJECT) ? child(comparer, side, doc) : NULL;
}

static bool is_open(const struct content *side)
{
    return !side->is_closed && !side->additional && !count_of(side->patterns) &&
           (!side->unevaluated || side->unevaluated->kind == KIND_EMPTY);
}

/* The schema that a partially open content model has for a property, or NULL. Items have no patterns. */
static struct json_part *find_cover(struct json_comparer *comparer, const struct content *side,
                                    struct str name)
{
    struct json_budget *budget = &comparer->parts.budget;
    for (uint32_t i = 0; i < count_of(side->patterns) && json_spend_on(budget, side->patterns->items[i].name);
         i++) {
        const struct doc *member = &side->patterns->items[i];
        enum json_match match =
            json_pattern_find(map_get_str(&side->part->schema->patterns, member->name), name, budget);
        if (match == JSON_MATCH_FOUND)
            return child(comparer, side, member);
        if (match == JSON_MATCH_UNKNOWN)
            budget->left = -1;
    }

    if (side->additional || side->is_closed)
        return side->additional;
    return is_kind(side->unevaluated, KIND_FALSE) || is_kind(side->unevaluated, KIND_EMPTY)
               ? NULL
               : side->unevaluated;
}

/* Only the writer declares the property or the item at the end of `path`. */
static bool compare_removed(struct json_comparer *comparer, const struct contents *contents,
                            struct json_part *written, const struct json_path *path)
{
    if (is_open(&contents->reader))
        return true;

    struct json_part *cover = find_cover(comparer, &contents->reader, path->name);
    if (!cover)
        return written->kind == KIND_FALSE || contents->is_lenient ||
               report(comparer, path, contents->rules->removed_from_closed,
                      "has a closed content model that lacks what is declared in");

    if (json_compare_parts(comparer, (struct json_pair){written, cover, path}))
        return true;
    return !contents->is_lenient && report(comparer, path, contents->rules->removed_not_covered,
                                           "has a partially open content model that does not cover what is "
                                           "declared in");
}

/* Only the reader declares it, and the writer's content model is not open. */
static bool compare_added(struct json_comparer *comparer, const struct contents *contents,
                          struct json_part *read, const struct json_path *path)
{
    struct json_part *cover = find_cover(comparer, &contents->writer, path->name);
    if (!cover || json_compare_parts(comparer, (struct json_pair){cover, read, path}))
        return true;
    return !contents->is_lenient && report(comparer, path, contents->rules->added_not_covered,
                                           "allows less than the partially open content model of");
}

static bool compare_additional(struct json_comparer *comparer, const struct contents *contents)
{
    const struct content *writer = &contents->writer, *reader = &contents->reader;
    const struct json_path *path = JSON_PATH(contents->path, str_of(contents->rules->additional));
    if (writer->is_closed || (!reader->is_closed && !reader->additional))
        return true;
    if (writer->additional && reader->additional)
        return json_compare_parts(comparer, (struct json_pair){writer->additional, reader->additional, path});

    if (contents->is_lenient)
        return true;
    if (reader->is_closed)
        return report(comparer, path, contents->rules->additional_removed,
                      "has a closed content model, unlike");
    return report(comparer, path, contents->rules->additional_narrowed, ADDED_TO_OPEN);
}

static bool compare_unevaluated(struct json_comparer *comparer, const struct contents *contents)
{
    struct json_part *writer = contents->writer.unevaluated, *reader = contents->reader.unevaluated;
    const struct json_path *path = JSON_PATH(contents->path, str_of(contents->rules->unevaluated));
    if (!reader || is_kind(writer, KIND_FALSE) || (writer && reader->kind == KIND_EMPTY))
        return true;

    if (reader->kind == KIND_FALSE)
        return contents->is_lenient || report(comparer, path, contents->rules->unevaluated_removed,
                                              "has a closed content model, unlike");
    if (!writer || writer->kind == KIND_EMPTY)
        return contents->is_lenient ||
               report(comparer, path, contents->rules->unevaluated_narrowed, ADDED_TO_OPEN);
    return json_compare_parts(comparer, (struct json_pair){writer, reader, path});
}

/* ---- objects ---- */

static struct content read_object(struct json_comparer *comparer, struct json_part *part)
{
    struct content side = {.part = part,
                           .declared = json_part_get(part, KW_PROPERTIES),
                           .patterns = json_part_get(part, KW_PATTERN_PROPERTIES)};
    set_additional(comparer, &side, json_part_get(part, KW_ADDITIONAL_PROPERTIES));
    side.unevaluated = child(comparer, &side, json_part_get(part, KW_UNEVALUATED_PROPERTIES));

    const struct doc *required = json_part_get(part, KW_REQUIRED);
    for (uint32_t i = 0; i < count_of(required); i++)
        if (json_spend_on(&comparer->parts.budget, required->items[i].text))
            map_put_str(&side.required, required->items[i].text, part);
    return side;
}

/* Confluent sees no default next to a lone $ref, and from 2019-09 on none that is null. */
static bool has_default(const struct json_part *part)
{
    const struct doc *value = json_subschema_get(part->at, KW_DEFAULT);
    return value && part->kind != KIND_REF && !(value->kind == DOC_NULL && json_part_is_modern(part));
}

static bool compare_added_property(struct json_comparer *comparer, const struct contents *contents,
                                   struct json_part *read, const struct json_path *path)
{
    bool is_required = map_get_str(&contents->reader.required, path->name) != NULL;
    bool must_be_written = is_required && !has_default(read);
    if (!is_open(&contents->writer)) {
        bool is_covered = compare_added(comparer, contents, read, path);
        if (must_be_written)
            return report(comparer, path, "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL",
                          "requires a property that has no default and is not declared in");
        return is_covered;
    }

    if (read->kind == KIND_EMPTY || (contents->is_lenient && !must_be_written))
        return true;
    if (!is_required)
        return report(comparer, path, "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", ADDED_TO_OPEN);
    return report(comparer, path,
                  must_be_written ? "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"
                                  : "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL",
                  ADDED_TO_OPEN);
}

/* "required" counts only for declared properties. */
static bool compare_read_property(struct json_comparer *comparer, const struct contents *contents,
                                  const struct doc *member)
{
    struct str name = member->name;
    const struct json_path *path = JSON_PATH(JSON_PATH(contents->path, STR("properties")), name);
    struct json_part *read = child(comparer, &contents->reader, member);
    struct json_part *written = child(comparer, &contents->writer, doc_find(contents->writer.declared, name));
    if (!written)
        return compare_added_property(comparer, contents, read, path);

    bool is_compatible = true;
    if (map_get_str(&contents->reader.required, name) && !map_get_str(&contents->writer.required, name) &&
        !has_default(read))
        is_compatible =
            report(comparer, JSON_PATH(JSON_PATH(contents->path, STR("required")), name),
                   "REQUIRED_ATTRIBUTE_ADDED", "requires a property that has no default and is optional in");
    return json_compare_goes_on(comparer, is_compatible) &&
           json_compare_parts(comparer, (struct json_pair){written, read, path}) && is_compatible;
}

static bool compare_properties(struct json_comparer *comparer, const struct contents *contents)
{
    const struct doc *written = contents->writer.declared, *read = contents->reader.declared;
    bool is_compatible = true;
    for (uint32_t i = 0; i < count_of(read) && json_compare_goes_on(comparer, is_compatible); i++) {
        json_spend_on(&comparer->parts.budget, read->items[i].name);
        is_compatible &= compare_read_property(comparer, contents, &read->items[i]);
    }

    for (uint32_t i = 0; i < count_of(written) && json_compare_goes_on(comparer, is_compatible); i++) {
        const struct doc *member = &written->items[i];
        const struct json_path *path = JSON_PATH(JSON_PATH(contents->path, STR("properties")), member->name);
        json_spend_on(&comparer->parts.budget, member->name);
        if (!doc_find(read, member->name))
            is_compatible &=
                compare_removed(comparer, contents, child(comparer, &contents->writer, member), path);
    }
    return is_compatible;
}

/* The names that `part` requires, or the schema that it applies, if the property `name` is present. */
static const struct doc *find_dependency(const struct json_part *part, struct str name, bool is_list)
{
    enum json_keyword keyword = is_list ? KW_DEPENDENT_REQUIRED : KW_DEPENDENT_SCHEMAS;
    const struct doc *found =
        doc_find(json_part_get(part, json_part_is_modern(part) ? keyword : KW_DEPENDENCIES), name);
    if (!found || is_list != (found->kind == DOC_ARRAY))
        return NULL;
    return is_list && !found->count ? NULL : found;
}

static bool compare_dependency(struct json_comparer *comparer, const struct contents *contents,
                               const struct doc *read)
{
    const struct json_path *path = JSON_PATH(JSON_PATH(contents->path, STR("dependencies")), read->name);
    bool is_list = read->kind == DOC_ARRAY;
    if (!json_spend_on(&comparer->parts.budget, read->name) || (is_list && !read->count))
        return true;

    const struct doc *written = find_dependency(contents->writer.part, read->name, is_list);
    if (!written)
        return report(comparer, path, is_list ? "DEPENDENCY_ARRAY_ADDED" : "DEPENDENCY_SCHEMA_ADDED",
                      "has a dependency that is not in");
    if (!is_list)
        return json_compare_parts(comparer,
                                  (struct json_pair){child(comparer, &contents->writer, written),
                                                     child(comparer, &contents->reader, read), path});
    if (json_compare_is_subset(comparer, read, written))
        return true;

    bool is_extended = json_compare_is_subset(comparer, written, read);
    return report(comparer, path, is_extended ? "DEPENDENCY_ARRAY_EXTENDED" : "DEPENDENCY_ARRAY_CHANGED",
                  "depends on a property that is not needed in");
}

bool json_compare_objects(struct json_comparer *comparer, struct json_pair pair)
{
    static const enum json_keyword DEPENDENCIES[] = {KW_DEPENDENCIES, KW_DEPENDENT_REQUIRED,
                                                     KW_DEPENDENT_SCHEMAS};
    struct contents contents = {.writer = read_object(comparer, pair.writer),
                                .reader = read_object(comparer, pair.reader),
                                .rules = &PROPERTY_RULES,
                                .path = pair.path,
                                .is_lenient = comparer->comparison->is_lenient};

    bool is_compatible = compare_properties(comparer, &contents);
    for (size_t k = 0; k < countof(DEPENDENCIES); k++) {
        const struct doc *all = json_part_get(pair.reader, DEPENDENCIES[k]);
        for (uint32_t i = 0; i < count_of(all) && json_compare_goes_on(comparer, is_compatible); i++)
            is_compatible &= compare_dependency(comparer, &contents, &all->items[i]);
    }
    is_compatible &= compare_additional(comparer, &contents);
    is_compatible &= compare_unevaluated(comparer, &contents);

    map_free(&contents.writer.required);
    map_free(&contents.reader.required);
    return is_compatible;
}

/* ---- arrays ---- */

static struct content read_array(struct json_comparer *comparer, struct json_part *part)
{
    struct content side = {.part = part, .declared = json_part_get(part, KW_PREFIX_ITEMS)};
    const struct doc *items = json_part_get(part, KW_ITEMS);
    side.unevaluated = child(comparer, &side, json_part_get(part, KW_UNEVALUATED_ITEMS));
    if (!json_part_is_modern(part) || doc_is(items, DOC_ARRAY))
        set_additional(comparer, &side, json_part_get(part, KW_ADDITIONAL_ITEMS));

    /* From 2019-09 on, "items" has the role of "additionalItems" if it is a boolean or follows a tuple. */
    bool is_rest = !doc_is(items, DOC_OBJECT) || count_of(json_subschema_get(part->at, KW_PREFIX_ITEMS));
    if (doc_is(items, DOC_ARRAY)) {
        side.declared = items;
    } else if (json_part_is_modern(part) && is_rest) {
        set_additional(comparer, &side, items);
    } else if (items) {
        side.each = child(comparer, &side, items);
        side.is_closed = false;
    }
    return side;
}

static bool compare_tuple_item(struct json_comparer *comparer, const struct contents *contents,
                               uint32_t index)
{
    const struct content *writer = &contents->writer, *reader = &contents->reader;
    const struct json_path path = {JSON_PATH(contents->path, STR("items")), STR_NULL, index};
    json_spend(&comparer->parts.budget, 1);
    if (index >= count_of(reader->declared))
        return compare_removed(comparer, contents, child(comparer, writer, &writer->declared->items[index]),
                               &path);

    struct json_part *read = child(comparer, reader, &reader->declared->items[index]);
    if (index < count_of(writer->declared)) {
        struct json_part *written = child(comparer, writer, &writer->declared->items[index]);
        return json_compare_parts(comparer, (struct json_pair){written, read, &path});
    }

    if (!is_open(writer))
        return compare_added(comparer, contents, read, &path);
    return read->kind == KIND_EMPTY ||
           report(comparer, &path, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL", ADDED_TO_OPEN);
}

/* The lenient policy is only about properties. */
bool json_compare_arrays(struct json_comparer *comparer, struct json_pair pair)
{
    struct contents contents = {.writer = read_array(comparer, pair.writer),
                                .reader = read_array(comparer, pair.reader),
                                .rules = &ITEM_RULES,
                                .path = pair.path};
    struct json_pair each = {contents.writer.each, contents.reader.each, JSON_PATH(pair.path, STR("items"))};
    bool is_compatible = true;
    if (each.reader)
        is_compatible = each.writer
                            ? json_compare_parts(comparer, each)
                            : report(comparer, each.path, "SCHEMA_ADDED", "has a schema that is not in");

    uint32_t written = count_of(contents.writer.declared), read = count_of(contents.reader.declared);
    for (uint32_t i = 0; (i < written || i < read) && json_compare_goes_on(comparer, is_compatible); i++)
        is_compatible &= compare_tuple_item(comparer, &contents, i);

    is_compatible &= compare_additional(comparer, &contents);
    is_compatible &= compare_unevaluated(comparer, &contents);
    return is_compatible;
}
