/*
 * json_schema_validate.c - validates a value by the specification of the schema's draft; see json_schema.h.
 *
 * "format" is an annotation and is not checked. When a limit is reached the budget is emptied, so every
 * function returns soon, and what it returns does not count.
 */
#include "broker/base/schema/json_schema.h"

#include <stdio.h>

struct failure {
    const struct doc *value;
    const struct doc *keyword; /* The member that it violates, or the schema `false`. */
    const struct doc *detail;  /* The property that is missing, or NULL. */
    const struct json_resource *resource;
    int level; /* How deep the value is in the record. */
};

struct validator {
    const struct json_schema *schema;
    struct json_budget budget;
    int depth;
    bool is_too_deep;
    struct str unknown_pattern; /* A pattern that gave no result, or null. */
    struct failure failure;     /* The last one. */
};

/* One subschema that is applied to one value. The chain of parents is the specification's dynamic scope. */
struct frame {
    const struct frame *parent;
    struct json_subschema at;
    const struct doc *value;
    int level;
    bool *evaluated; /* For each item or member of the value. NULL: no "unevaluated" keyword needs it. */
};

static bool validate(struct validator *validator, struct frame frame);

static bool fail(struct validator *validator, const struct frame *frame, const struct doc *keyword)
{
    validator->failure = (struct failure){frame->value, keyword, NULL, frame->at.resource, frame->level};
    return false;
}

static const struct doc *sibling(const struct frame *frame, enum json_keyword keyword)
{
    return json_subschema_get(frame->at, keyword);
}

/* Applies another schema to the same value. */
static bool apply_at(struct validator *validator, const struct frame *frame, struct json_subschema at)
{
    return validate(validator, (struct frame){frame, at, frame->value, frame->level, frame->evaluated});
}

static bool apply(struct validator *validator, const struct frame *frame, const struct doc *schema)
{
    return apply_at(validator, frame, json_schema_enter(validator->schema, frame->at, schema));
}

static bool apply_to(struct validator *validator, const struct frame *frame, const struct doc *schema,
                     const struct doc *child)
{
    struct json_subschema at = json_schema_enter(validator->schema, frame->at, schema);
    return validate(validator, (struct frame){frame, at, child, frame->level + 1, NULL});
}

/* Applies a schema to an item or a member, which then counts as evaluated. */
static bool evaluate(struct validator *validator, const struct frame *frame, const struct doc *schema,
                     uint32_t index)
{
    bool is_valid = apply_to(validator, frame, schema, &frame->value->items[index]);
    if (is_valid && frame->evaluated)
        frame->evaluated[index] = true;
    return is_valid;
}

static enum json_kind kind_of(const struct doc *value)
{
    static const enum json_kind KINDS[] = {
        [DOC_NULL] = KIND_NULL,     [DOC_FALSE] = KIND_BOOLEAN, [DOC_TRUE] = KIND_BOOLEAN,
        [DOC_NUMBER] = KIND_NUMBER, [DOC_STRING] = KIND_STRING, [DOC_ARRAY] = KIND_ARRAY,
        [DOC_OBJECT] = KIND_OBJECT};
    return KINDS[value->kind];
}

static bool has_type(struct validator *validator, const struct frame *frame, const struct doc *type)
{
    struct str text = frame->value->text;
    enum json_kind kind = KIND_NULL;
    if (!json_spend(&validator->budget, 1) || !json_kind_of_type(type->text, &kind) ||
        kind != kind_of(frame->value))
        return false;
    if (!str_is(type->text, "integer"))
        return true;

    json_spend(&validator->budget, text.size / 16);
    return frame->at.resource->draft == DRAFT_4 ? !strpbrk(text.data, ".eE") : json_decimal_is_integer(text);
}

static bool has_any_type(struct validator *validator, const struct frame *frame, const struct doc *types)
{
    for (uint32_t i = 0; i < types->count; i++)
        if (has_type(validator, frame, &types->items[i]))
            return true;
    return types->kind == DOC_STRING && has_type(validator, frame, types);
}

static bool is_among(struct validator *validator, const struct doc *value, const struct doc *list)
{
    for (uint32_t i = 0; i < list->count && validator->budget.left >= 0; i++)
        if (json_value_equal(value, &list->items[i], &validator->budget))
            return true;
    return false;
}

static int compare_count(struct validator *validator, int64_t count, const struct doc *bound)
{
    char text[24];
    snprintf(text, sizeof text, "%lld", (long long)count);
    return json_decimal_compare(str_of(text), bound->text, &validator->budget);
}

static int64_t count_characters(struct validator *validator, struct str text)
{
    int64_t count = 0;
    json_spend_on(&validator->budget, text);
    for (int32_t i = 0; i < text.size; i++)
        count += (text.data[i] & 0xc0) != 0x80;
    return count;
}

/* Whether the value is on the side `sign` of the bound. In draft 4, `flag` makes the bound exclusive. */
static bool is_within(struct validator *validator, const struct frame *frame, const struct doc *bound,
                      int sign, enum json_keyword flag)
{
    if (bound->kind != DOC_NUMBER)
        return true;

    const struct doc *exclusive = sibling(frame, flag);
    int order = sign * json_decimal_compare(frame->value->text, bound->text, &validator->budget);
    return exclusive == bound || doc_is(exclusive, DOC_TRUE) ? order > 0 : order >= 0;
}

static bool matches(struct validator *validator, struct str pattern, struct str text)
{
    if (!json_spend_on(&validator->budget, pattern))
        return false;

    const struct json_pattern *compiled = map_get_str(&validator->schema->patterns, pattern);
    verify(compiled);
    enum json_match match = json_pattern_find(compiled, text, &validator->budget);
    if (match == JSON_MATCH_UNKNOWN) {
        validator->unknown_pattern = pattern;
        validator->budget.left = -1;
    }
    return match == JSON_MATCH_FOUND;
}

static bool is_unique(struct validator *validator, const struct doc *list)
{
    struct map seen = {0};
    struct buf key = {0};
    bool is_repeated = false;
    for (uint32_t i = 0; i < list->count && !is_repeated && json_spend(&validator->budget, 2); i++) {
        key.size = 0;
        json_value_put_key(&list->items[i], &key, &validator->budget);
        is_repeated = map_put(&seen, key.data, key.size, validator) != NULL;
    }

    map_free(&seen);
    buf_free(&key);
    return !is_repeated;
}

/* The keywords that have no subschemas. */
static bool holds(struct validator *validator, const struct frame *frame, enum json_keyword keyword,
                  const struct doc *member)
{
    const struct doc *value = frame->value;
    switch (keyword) {
    case KW_TYPE: return has_any_type(validator, frame, member);
    case KW_ENUM: return is_among(validator, value, member);
    case KW_CONST: return json_value_equal(value, member, &validator->budget);
    case KW_MAXIMUM:
    case KW_EXCLUSIVE_MAXIMUM: return is_within(validator, frame, member, -1, KW_EXCLUSIVE_MAXIMUM);
    case KW_MINIMUM:
    case KW_EXCLUSIVE_MINIMUM: return is_within(validator, frame, member, 1, KW_EXCLUSIVE_MINIMUM);
    case KW_MULTIPLE_OF: return json_decimal_is_multiple(value->text, member->text, &validator->budget);
    case KW_MAX_LENGTH:
        return compare_count(validator, count_characters(validator, value->text), member) <= 0;
    case KW_MIN_LENGTH:
        return compare_count(validator, count_characters(validator, value->text), member) >= 0;
    case KW_PATTERN: return matches(validator, member->text, value->text);
    case KW_MAX_ITEMS:
    case KW_MAX_PROPERTIES: return compare_count(validator, value->count, member) <= 0;
    case KW_MIN_ITEMS:
    case KW_MIN_PROPERTIES: return compare_count(validator, value->count, member) >= 0;
    case KW_UNIQUE_ITEMS: return member->kind == DOC_FALSE || is_unique(validator, value);
    default: return true;
    }
}

/* ---- arrays ---- */

static bool check_tuple(struct validator *validator, const struct frame *frame, const struct doc *schemas)
{
    for (uint32_t i = 0; i < schemas->count && i < frame->value->count; i++)
        if (!evaluate(validator, frame, &schemas->items[i], i))
            return false;
    return true;
}

/* `tuple` has the schemas of the items before the rest, or is NULL. */
static bool check_rest(struct validator *validator, const struct frame *frame, const struct doc *schema,
                       const struct doc *tuple)
{
    for (uint32_t i = tuple ? tuple->count : 0; i < frame->value->count; i++)
        if (!evaluate(validator, frame, schema, i))
            return false;
    return true;
}

static bool check_contains(struct validator *validator, const struct frame *frame, const struct doc *schema)
{
    bool evaluates = frame->evaluated && frame->at.resource->draft == DRAFT_2020_12;
    int64_t count = 0;
    for (uint32_t i = 0; i < frame->value->count && validator->budget.left >= 0; i++) {
        bool is_match = apply_to(validator, frame, schema, &frame->value->items[i]);
        count += is_match;
        if (is_match && evaluates)
            frame->evaluated[i] = true;
    }

    const struct doc *least = sibling(frame, KW_MIN_CONTAINS), *most = sibling(frame, KW_MAX_CONTAINS);
    if (most && compare_count(validator, count, most) > 0)
        return fail(validator, frame, most);
    if (least)
        return compare_count(validator, count, least) >= 0 || fail(validator, frame, least);
    return count > 0 || fail(validator, frame, schema);
}

static bool check_unevaluated(struct validator *validator, const struct frame *frame,
                              const struct doc *schema)
{
    for (uint32_t i = 0; i < frame->value->count; i++)
        if (!frame->evaluated[i] && !evaluate(validator, frame, schema, i))
            return false;
    return true;
}

/* ---- objects ---- */

static const struct doc *find_member(struct validator *validator, const struct doc *object, struct str name)
{
    return json_spend_on(&validator->budget, name) ? doc_find(object, name) : NULL;
}

static bool check_required(struct validator *validator, const struct frame *frame, const struct doc *names)
{
    for (uint32_t i = 0; i < names->count; i++) {
        if (!find_member(validator, frame->value, names->items[i].text)) {
            fail(validator, frame, names);
            validator->failure.detail = &names->items[i];
            return false;
        }
    }
    return true;
}

static bool check_dependencies(struct validator *validator, const struct frame *frame, const struct doc *all)
{
    bool is_valid = true;
    for (uint32_t i = 0; is_valid && i < all->count; i++) {
        const struct doc *dependency = &all->items[i];
        if (find_member(validator, frame->value, dependency->name))
            is_valid = dependency->kind == DOC_ARRAY ? check_required(validator, frame, dependency)
                                                     : apply(validator, frame, dependency);
    }
    return is_valid;
}

static bool is_declared(struct validator *validator, const struct frame *frame, struct str name)
{
    if (find_member(validator, sibling(frame, KW_PROPERTIES), name))
        return true;

    const struct doc *patterns = sibling(frame, KW_PATTERN_PROPERTIES);
    for (uint32_t i = 0; patterns && i < patterns->count && validator->budget.left >= 0; i++)
        if (matches(validator, patterns->items[i].name, name))
            return true;
    return false;
}

static bool check_property(struct validator *validator, const struct frame *frame, enum json_keyword keyword,
                           const struct doc *member, uint32_t index)
{
    struct str name = frame->value->items[index].name;
    if (keyword == KW_PROPERTIES) {
        const struct doc *schema = find_member(validator, member, name);
        return !schema || evaluate(validator, frame, schema, index);
    }
    if (keyword == KW_ADDITIONAL_PROPERTIES)
        return is_declared(validator, frame, name) || evaluate(validator, frame, member, index);

    if (keyword == KW_PROPERTY_NAMES) {
        if (apply_to(validator, frame, member, &(struct doc){.kind = DOC_STRING, .text = name}))
            return true;
        fail(validator, frame, member);
        validator->failure.value = &frame->value->items[index];
        return false;
    }

    for (uint32_t i = 0; i < member->count && validator->budget.left >= 0; i++)
        if (matches(validator, member->items[i].name, name) &&
            !evaluate(validator, frame, &member->items[i], index))
            return false;
    return true;
}

static bool check_properties(struct validator *validator, const struct frame *frame,
                             enum json_keyword keyword, const struct doc *member)
{
    for (uint32_t i = 0; i < frame->value->count; i++)
        if (!json_spend(&validator->budget, 1) || !check_property(validator, frame, keyword, member, i))
            return false;
    return true;
}

/* ---- combinations and references ---- */

static bool check_all(struct validator *validator, const struct frame *frame, const struct doc *schemas)
{
    for (uint32_t i = 0; i < schemas->count; i++)
        if (!apply(validator, frame, &schemas->items[i]))
            return false;
    return true;
}

/* If no alternative fits, the one that failed deepest inside the value is most likely the intended one. */
static bool check_alternatives(struct validator *validator, const struct frame *frame,
                               const struct doc *schemas, bool is_exclusive)
{
    struct failure deepest = {frame->value, schemas, NULL, frame->at.resource, frame->level};
    uint32_t count = 0;
    for (uint32_t i = 0; i < schemas->count && validator->budget.left >= 0; i++) {
        if (apply(validator, frame, &schemas->items[i]))
            count++;
        else if (validator->failure.level > deepest.level)
            deepest = validator->failure;

        if (count && !is_exclusive && !frame->evaluated)
            break;
    }

    if (count > 1 && is_exclusive)
        return fail(validator, frame, schemas);
    validator->failure = deepest;
    return count > 0;
}

static bool check_condition(struct validator *validator, const struct frame *frame,
                            const struct doc *condition)
{
    const struct doc *branch = sibling(frame, apply(validator, frame, condition) ? KW_THEN : KW_ELSE);
    return !branch || apply(validator, frame, branch);
}

/* The subschema of `resource` that has the dynamic anchor `name`, or without a name the recursive anchor. */
static struct json_subschema find_dynamic(const struct validator *validator,
                                          const struct json_resource *resource, struct str name)
{
    struct json_subschema root = {resource->root, resource}, none = {NULL, resource};
    if (name.size < 0)
        return doc_is(json_subschema_get(root, KW_RECURSIVE_ANCHOR), DOC_TRUE) ? root : none;

    const struct json_subschema *found = json_schema_find_anchor(validator->schema, resource, name);
    return found && str_eq(doc_string(json_subschema_get(*found, KW_DYNAMIC_ANCHOR)), name) ? *found : none;
}

/* If the target has such an anchor, the outermost resource with the same anchor takes its place. */
static bool check_dynamic_ref(struct validator *validator, const struct frame *frame, const struct doc *ref,
                              struct str name)
{
    struct json_subschema target = json_schema_target(validator->schema, ref);
    verify(frame != NULL);
    verify(target.doc != NULL);
    if (find_dynamic(validator, target.resource, name).doc != target.doc)
        return apply_at(validator, frame, target);

    for (const struct frame *scope = frame; scope && json_spend_on(&validator->budget, name);
         scope = scope->parent) {
        struct json_subschema found = find_dynamic(validator, scope->at.resource, name);
        if (found.doc)
            target = found;
    }
    return apply_at(validator, frame, target);
}

static bool check_keyword(struct validator *validator, const struct frame *frame, enum json_keyword keyword,
                          const struct doc *member)
{
    switch (keyword) {
    case KW_REF: return apply_at(validator, frame, json_schema_target(validator->schema, member));
    case KW_DYNAMIC_REF:
        return json_spend_on(&validator->budget, member->text) &&
               check_dynamic_ref(validator, frame, member, json_uri_fragment(member->text));
    case KW_RECURSIVE_REF: return check_dynamic_ref(validator, frame, member, STR_NULL);
    case KW_ALL_OF: return check_all(validator, frame, member);
    case KW_ANY_OF:
    case KW_ONE_OF: return check_alternatives(validator, frame, member, keyword == KW_ONE_OF);
    case KW_NOT: return !apply(validator, frame, member) || fail(validator, frame, member);
    case KW_IF: return check_condition(validator, frame, member);
    case KW_PREFIX_ITEMS: return check_tuple(validator, frame, member);
    case KW_ITEMS:
        if (member->kind == DOC_ARRAY)
            return check_tuple(validator, frame, member);
        return check_rest(validator, frame, member, sibling(frame, KW_PREFIX_ITEMS));
    case KW_ADDITIONAL_ITEMS:
        return !doc_is(sibling(frame, KW_ITEMS), DOC_ARRAY) ||
               check_rest(validator, frame, member, sibling(frame, KW_ITEMS));
    case KW_CONTAINS: return check_contains(validator, frame, member);
    case KW_REQUIRED: return check_required(validator, frame, member);
    case KW_DEPENDENCIES:
    case KW_DEPENDENT_REQUIRED:
    case KW_DEPENDENT_SCHEMAS: return check_dependencies(validator, frame, member);
    case KW_PROPERTIES:
    case KW_PATTERN_PROPERTIES:
    case KW_ADDITIONAL_PROPERTIES:
    case KW_PROPERTY_NAMES: return check_properties(validator, frame, keyword, member);
    default: return holds(validator, frame, keyword, member) || fail(validator, frame, member);
    }
}

static bool check_keywords(struct validator *validator, const struct frame *frame)
{
    const struct doc *schema = frame->at.doc;
    if (json_subschema_is_only_ref(frame->at))
        return check_keyword(validator, frame, KW_REF, sibling(frame, KW_REF));

    for (uint32_t i = 0; i < schema->count; i++) {
        enum json_keyword keyword = json_keyword_of(schema->items[i].name, frame->at.resource->draft);
        enum json_kind kind = json_keywords[keyword].kind;
        bool applies = kind > KIND_OBJECT || kind == kind_of(frame->value);
        if (!json_spend(&validator->budget, 1) ||
            (applies && !check_keyword(validator, frame, keyword, &schema->items[i])))
            return false;
    }
    return true;
}

/* What a subschema has evaluated counts for its parent only if the value is valid by it. */
static bool check_with_annotations(struct validator *validator, struct frame *frame)
{
    uint32_t count = frame->value->count;
    bool is_array = frame->value->kind == DOC_ARRAY, *outer = frame->evaluated;
    const struct doc *rest = sibling(frame, is_array ? KW_UNEVALUATED_ITEMS : KW_UNEVALUATED_PROPERTIES);
    if (!count || (!rest && !outer))
        return check_keywords(validator, frame);
    if (!json_spend(&validator->budget, count / 4))
        return false;

    bool *evaluated = mem_zalloc(count * sizeof *evaluated);
    frame->evaluated = evaluated;
    bool is_valid = check_keywords(validator, frame) && (!rest || check_unevaluated(validator, frame, rest));
    for (uint32_t i = 0; is_valid && outer && i < count; i++)
        outer[i] |= evaluated[i];

    mem_free(evaluated);
    return is_valid;
}

static bool validate(struct validator *validator, struct frame frame)
{
    if (validator->depth >= JSON_SCHEMA_NESTING_MAX && validator->budget.left >= 0) {
        validator->is_too_deep = true;
        validator->budget.left = -1;
    }
    if (!json_spend(&validator->budget, 1))
        return false;
    if (frame.at.doc->kind != DOC_OBJECT)
        return frame.at.doc->kind != DOC_FALSE || fail(validator, &frame, frame.at.doc);

    validator->depth++;
    bool is_valid = check_with_annotations(validator, &frame);
    validator->depth--;
    return is_valid;
}

static void explain_limit(const struct validator *validator, struct buf *why)
{
    if (validator->is_too_deep) {
        buf_printf(why, "The validation enters more than %d nested schemas, or $ref forms a cycle.",
                   JSON_SCHEMA_NESTING_MAX);
    } else if (validator->unknown_pattern.size >= 0) {
        buf_printf(why, "The pattern \"");
        json_put_excerpt(validator->unknown_pattern, why);
        buf_printf(why, "\" is not supported, or takes too long for this record.");
    } else {
        buf_printf(why, "The record is too complex to validate in %d steps.",
                   JSON_SCHEMA_VALIDATION_STEPS_MAX);
    }
}

static void explain_failure(const struct failure *failure, const struct doc *record, struct buf *why)
{
    const struct json_resource *document = failure->resource->document;
    const struct doc *keyword = failure->keyword;
    struct buf text = {0};

    buf_printf(why, "The value at ");
    json_value_put_pointer(record, failure->value, why);
    if (failure->detail) {
        buf_printf(why, " lacks the property \"");
        json_put_excerpt(failure->detail->text, why);
        buf_printf(why, "\" that is required");
    } else if (keyword->kind == DOC_FALSE) {
        buf_printf(why, " is not allowed");
    } else {
        doc_print(keyword, DOC_AS_WRITTEN, &text);
        buf_printf(why, " violates \"%.*s\": ", STR_ARG(keyword->name));
        json_put_excerpt(buf_text(&text), why);
    }

    buf_printf(why, " (schema ");
    json_put_excerpt(document->name, why);
    json_value_put_pointer(document->root, keyword, why);
    buf_printf(why, ").");
    buf_free(&text);
}

enum err json_schema_validate(const struct json_schema *schema, const struct doc *value, struct buf *why)
{
    struct validator validator = {
        .schema = schema, .budget = {JSON_SCHEMA_VALIDATION_STEPS_MAX}, .unknown_pattern = STR_NULL};
    bool is_valid = validate(&validator, (struct frame){.at = schema->root, .value = value});

    if (validator.budget.left < 0) {
        explain_limit(&validator, why);
        return ERR_LIMIT;
    }
    if (!is_valid)
        explain_failure(&validator.failure, value, why);
    return is_valid ? OK : ERR_INVALID;
}
