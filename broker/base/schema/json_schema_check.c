/*
 * json_schema_check.c - checks that each keyword has a value of its type, resolves $ref and compiles
 * patterns.
 *
 * As on Confluent, unknown keywords and unused "definitions" may hold anything. The target of a $ref is
 * queued, so the recursion is no deeper than the JSON, whatever the chains and cycles of $ref.
 */
#include "broker/base/schema/json_schema.h"

struct checker {
    struct json_loader *loader;
    struct map checked; /* The addresses of subschemas. */
};

/* Begins a message about `value`, which is inside `at`. */
static struct buf *locate(const struct checker *checker, struct json_subschema at, const struct doc *value)
{
    const struct json_resource *document = at.resource->document;
    struct buf *why = checker->loader->why;

    buf_printf(why, "The value at ");
    json_put_excerpt(document->name, why);
    json_value_put_pointer(document->root, value, why);
    return why;
}

static enum err expect(const struct checker *checker, struct json_subschema at, const struct doc *value,
                       bool is_right, const char *wanted)
{
    if (is_right)
        return OK;

    buf_printf(locate(checker, at, value), " must be %s.", wanted);
    return ERR_INVALID;
}

static enum err check_links(const struct checker *checker)
{
    if (checker->loader->links.left >= 0)
        return OK;

    buf_printf(checker->loader->why, "The schema's URIs and patterns need more than %d bytes.",
               JSON_SCHEMA_LINKS_MAX);
    return ERR_LIMIT;
}

static bool is_boolean(const struct doc *value)
{
    return value->kind == DOC_TRUE || value->kind == DOC_FALSE;
}

static enum err check_strings(const struct checker *checker, struct json_subschema at, const struct doc *list)
{
    bool is_right = list->kind == DOC_ARRAY;
    for (uint32_t i = 0; i < list->count; i++)
        is_right &= list->items[i].kind == DOC_STRING;
    return expect(checker, at, list, is_right, "an array of strings");
}

static enum err check_types(const struct checker *checker, struct json_subschema at, const struct doc *value)
{
    const struct doc *types = value->kind == DOC_ARRAY ? value->items : value;
    uint32_t count = value->kind == DOC_ARRAY ? value->count : 1;
    enum json_kind kind = KIND_NULL;
    enum err err = OK;

    for (uint32_t i = 0; !err && i < count; i++)
        err = expect(checker, at, &types[i], json_kind_of_type(doc_string(&types[i]), &kind),
                     "\"object\", \"array\", \"string\", \"number\", \"integer\", \"boolean\" or \"null\"");
    return err;
}

static enum err check_pattern(const struct checker *checker, struct json_subschema at,
                              const struct doc *value, struct str text)
{
    struct json_loader *loader = checker->loader;
    if (map_get_str(&loader->schema->patterns, text))
        return OK;

    struct buf reason = {0};
    struct json_pattern *pattern = json_pattern_new(text, &reason);
    if (!pattern) {
        buf_printf(locate(checker, at, value), " has an invalid regular expression: %.*s.",
                   STR_ARG(buf_text(&reason)));
        buf_free(&reason);
        return ERR_INVALID;
    }

    map_put_str(&loader->schema->patterns, text, pattern);
    json_spend(&loader->links, (int64_t)json_pattern_cost(pattern));
    return check_links(checker);
}

static enum err check_ref(const struct checker *checker, struct json_subschema at, const struct doc *ref)
{
    struct json_loader *loader = checker->loader;
    const struct json_subschema *target = json_schema_resolve(loader, at.resource, ref->text);
    if (target) {
        map_put_int(&loader->schema->targets, json_address(ref), (void *)target);
        vec_push(&loader->unchecked, *target);
        return OK;
    }
    if (loader->links.left < 0)
        return check_links(checker);

    struct buf *why = locate(checker, at, ref);
    buf_printf(why, " refers to \"");
    json_put_excerpt(ref->text, why);
    buf_printf(why, "\", which is neither in the schema nor in its references%s.",
               json_uri_without_fragment(ref->text).size ? "; nothing is fetched, so add a reference" : "");
    return ERR_INVALID;
}

static enum err check_schema(struct checker *checker, struct json_subschema at);

static enum err check_child(struct checker *checker, struct json_subschema at, const struct doc *child)
{
    return check_schema(checker, json_schema_enter(checker->loader->schema, at, child));
}

static enum err check_list(struct checker *checker, struct json_subschema at, const struct doc *list)
{
    enum err err = expect(checker, at, list, list->kind == DOC_ARRAY, "an array of schemas");
    for (uint32_t i = 0; !err && i < list->count; i++)
        err = check_child(checker, at, &list->items[i]);
    return err;
}

static enum err check_members(struct checker *checker, struct json_subschema at, const struct doc *object,
                              enum json_takes takes)
{
    enum err err = expect(checker, at, object, object->kind == DOC_OBJECT, "an object");
    for (uint32_t i = 0; !err && i < object->count; i++) {
        const struct doc *member = &object->items[i];
        enum json_keyword keyword = json_keyword_of(member->name, at.resource->draft);

        /* Some generators give "properties" itself an $id, which Confluent skips up to draft 7. */
        bool is_id = keyword == KW_ID || keyword == KW_DRAFT_4_ID;
        if (is_id && member->kind == DOC_STRING && at.resource->draft <= DRAFT_7 &&
            takes == TAKES_SCHEMAS_BY_NAME)
            continue;

        if (takes == TAKES_STRINGS_BY_NAME || (takes == TAKES_DEPENDENCIES && member->kind == DOC_ARRAY))
            err = check_strings(checker, at, member);
        else
            err = check_child(checker, at, member);
        if (!err && takes == TAKES_SCHEMAS_BY_PATTERN)
            err = check_pattern(checker, at, member, member->name);
    }
    return err;
}

static enum err check_number(const struct checker *checker, struct json_subschema at, const struct doc *value,
                             enum json_takes takes)
{
    enum json_draft draft = at.resource->draft;
    bool is_number = value->kind == DOC_NUMBER;
    if (takes == TAKES_EXCLUSIVE_BOUND && draft == DRAFT_4)
        return expect(checker, at, value, is_boolean(value), "a boolean in draft 4");
    if (takes == TAKES_COUNT && draft <= DRAFT_7)
        return expect(checker, at, value, is_number && json_decimal_is_integer(value->text), "an integer");
    if (takes == TAKES_DIVISOR && draft <= DRAFT_7)
        return expect(checker, at, value, is_number && !json_decimal_is_zero(value->text),
                      "a number other than 0");
    return expect(checker, at, value, is_number, "a number");
}

static enum err check_keyword(struct checker *checker, struct json_subschema at, const struct doc *value,
                              enum json_takes takes)
{
    bool takes_string = takes == TAKES_STRING || takes == TAKES_PATTERN || takes == TAKES_URI;
    if (takes_string && value->kind != DOC_STRING)
        return expect(checker, at, value, false, "a string");

    switch (takes) {
    case TAKES_ARRAY: return expect(checker, at, value, value->kind == DOC_ARRAY, "an array");
    case TAKES_BOOLEAN: return expect(checker, at, value, is_boolean(value), "a boolean");
    case TAKES_STRINGS: return check_strings(checker, at, value);
    case TAKES_NUMBER:
    case TAKES_COUNT:
    case TAKES_DIVISOR:
    case TAKES_EXCLUSIVE_BOUND: return check_number(checker, at, value, takes);
    case TAKES_TYPES: return check_types(checker, at, value);
    case TAKES_PATTERN: return check_pattern(checker, at, value, value->text);
    case TAKES_URI: return check_ref(checker, at, value);
    case TAKES_SCHEMA: return check_child(checker, at, value);
    case TAKES_SCHEMAS: return check_list(checker, at, value);
    case TAKES_SCHEMA_OR_SCHEMAS:
        if (value->kind != DOC_ARRAY)
            return check_child(checker, at, value);
        if (at.resource->draft == DRAFT_2020_12)
            return expect(checker, at, value, false,
                          "one schema, as draft 2020-12 has prefixItems for tuples");
        return check_list(checker, at, value);
    case TAKES_STRINGS_BY_NAME:
    case TAKES_SCHEMAS_BY_NAME:
    case TAKES_SCHEMAS_BY_PATTERN:
    case TAKES_DEPENDENCIES: return check_members(checker, at, value, takes);
    default: return OK;
    }
}

static enum err check_schema(struct checker *checker, struct json_subschema at)
{
    if (at.doc->kind != DOC_OBJECT)
        return expect(checker, at, at.doc, is_boolean(at.doc), "a schema, which is an object or a boolean");
    if (map_put_int(&checker->checked, json_address(at.doc), checker))
        return OK;

    bool is_only_ref = json_subschema_is_only_ref(at);
    enum err err = OK;
    for (uint32_t i = 0; !err && i < at.doc->count; i++) {
        enum json_keyword keyword = json_keyword_of(at.doc->items[i].name, at.resource->draft);
        const struct json_keyword_info *info = &json_keywords[keyword];
        bool is_annotation = info->kind == KIND_EMPTY && keyword != KW_TYPE;
        if (!is_only_ref || keyword == KW_REF || is_annotation)
            err = check_keyword(checker, at, &at.doc->items[i], info->takes);
    }
    return err;
}

enum err json_schema_check(struct json_loader *loader)
{
    struct checker checker = {.loader = loader};
    struct json_subschema root = loader->schema->root;
    const struct doc *dialect = doc_get(root.doc, "$schema");

    enum err err = check_links(&checker);
    if (!err && dialect)
        err = expect(&checker, root, dialect, dialect->kind == DOC_STRING, "a string");
    for (size_t i = 0; !err && i < loader->unchecked.count; i++)
        err = check_schema(&checker, loader->unchecked.items[i]);

    map_free(&checker.checked);
    return err;
}
