/* json_schema_keyword.c - see json_schema_keyword.h. */
#include "broker/base/schema/json_schema_keyword.h"

#include <stdlib.h>

#define LATEST DRAFT_2020_12

/* Confluent reads 2019-09 as 2020-12, so $dynamicRef and prefixItems count in both. */
const struct json_keyword_info json_keywords[KW_UNKNOWN + 1] = {
    [KW_ANCHOR] = {"$anchor", TAKES_DATA, KIND_EMPTY, DRAFT_2019_09, LATEST},
    [KW_DEFS] = {"$defs", TAKES_SCHEMAS_BY_NAME, KIND_EMPTY, DRAFT_2019_09, LATEST},
    [KW_DYNAMIC_ANCHOR] = {"$dynamicAnchor", TAKES_STRING, KIND_EMPTY, DRAFT_2019_09, LATEST},
    [KW_DYNAMIC_REF] = {"$dynamicRef", TAKES_URI, KIND_REF, DRAFT_2019_09, LATEST},
    [KW_ID] = {"$id", TAKES_STRING, KIND_EMPTY, DRAFT_6, LATEST},
    [KW_RECURSIVE_ANCHOR] = {"$recursiveAnchor", TAKES_DATA, KIND_EMPTY, DRAFT_2019_09, DRAFT_2019_09},
    [KW_RECURSIVE_REF] = {"$recursiveRef", TAKES_URI, KIND_EMPTY, DRAFT_2019_09, DRAFT_2019_09},
    [KW_REF] = {"$ref", TAKES_URI, KIND_REF, DRAFT_4, LATEST},
    [KW_ADDITIONAL_ITEMS] = {"additionalItems", TAKES_SCHEMA, KIND_ARRAY, DRAFT_4, DRAFT_2019_09},
    [KW_ADDITIONAL_PROPERTIES] = {"additionalProperties", TAKES_SCHEMA, KIND_OBJECT, DRAFT_4, LATEST},
    [KW_ALL_OF] = {"allOf", TAKES_SCHEMAS, KIND_ALL_OF, DRAFT_4, LATEST},
    [KW_ANY_OF] = {"anyOf", TAKES_SCHEMAS, KIND_ANY_OF, DRAFT_4, LATEST},
    [KW_CONST] = {"const", TAKES_DATA, KIND_CONST, DRAFT_6, LATEST},
    [KW_CONTAINS] = {"contains", TAKES_SCHEMA, KIND_ARRAY, DRAFT_6, LATEST},
    [KW_DEFAULT] = {"default", TAKES_DATA, KIND_EMPTY, DRAFT_4, LATEST},
    [KW_DEFINITIONS] = {"definitions", TAKES_DEFINITIONS, KIND_EMPTY, DRAFT_4, LATEST},
    [KW_DEPENDENCIES] = {"dependencies", TAKES_DEPENDENCIES, KIND_OBJECT, DRAFT_4, DRAFT_7},
    [KW_DEPENDENT_REQUIRED] = {"dependentRequired", TAKES_STRINGS_BY_NAME, KIND_OBJECT, DRAFT_2019_09,
                               LATEST},
    [KW_DEPENDENT_SCHEMAS] = {"dependentSchemas", TAKES_SCHEMAS_BY_NAME, KIND_OBJECT, DRAFT_2019_09, LATEST},
    [KW_DEPRECATED] = {"deprecated", TAKES_BOOLEAN, KIND_EMPTY, DRAFT_2019_09, LATEST},
    [KW_DESCRIPTION] = {"description", TAKES_STRING, KIND_EMPTY, DRAFT_4, LATEST},
    [KW_ELSE] = {"else", TAKES_SCHEMA, KIND_CONDITION, DRAFT_7, LATEST},
    [KW_ENUM] = {"enum", TAKES_ARRAY, KIND_ENUM, DRAFT_4, LATEST},
    [KW_EXAMPLES] = {"examples", TAKES_DATA, KIND_EMPTY, DRAFT_4, LATEST},
    [KW_EXCLUSIVE_MAXIMUM] = {"exclusiveMaximum", TAKES_EXCLUSIVE_BOUND, KIND_NUMBER, DRAFT_4, LATEST},
    [KW_EXCLUSIVE_MINIMUM] = {"exclusiveMinimum", TAKES_EXCLUSIVE_BOUND, KIND_NUMBER, DRAFT_4, LATEST},
    [KW_FORMAT] = {"format", TAKES_STRING, KIND_STRING, DRAFT_4, LATEST},
    [KW_DRAFT_4_ID] = {"id", TAKES_STRING, KIND_EMPTY, DRAFT_4, DRAFT_4},
    [KW_IF] = {"if", TAKES_SCHEMA, KIND_CONDITION, DRAFT_7, LATEST},
    [KW_ITEMS] = {"items", TAKES_SCHEMA_OR_SCHEMAS, KIND_ARRAY, DRAFT_4, LATEST},
    [KW_MAX_CONTAINS] = {"maxContains", TAKES_COUNT, KIND_ARRAY, DRAFT_2019_09, LATEST},
    [KW_MAX_ITEMS] = {"maxItems", TAKES_COUNT, KIND_ARRAY, DRAFT_4, LATEST},
    [KW_MAX_LENGTH] = {"maxLength", TAKES_COUNT, KIND_STRING, DRAFT_4, LATEST},
    [KW_MAX_PROPERTIES] = {"maxProperties", TAKES_COUNT, KIND_OBJECT, DRAFT_4, LATEST},
    [KW_MAXIMUM] = {"maximum", TAKES_NUMBER, KIND_NUMBER, DRAFT_4, LATEST},
    [KW_MIN_CONTAINS] = {"minContains", TAKES_COUNT, KIND_ARRAY, DRAFT_2019_09, LATEST},
    [KW_MIN_ITEMS] = {"minItems", TAKES_COUNT, KIND_ARRAY, DRAFT_4, LATEST},
    [KW_MIN_LENGTH] = {"minLength", TAKES_COUNT, KIND_STRING, DRAFT_4, LATEST},
    [KW_MIN_PROPERTIES] = {"minProperties", TAKES_COUNT, KIND_OBJECT, DRAFT_4, LATEST},
    [KW_MINIMUM] = {"minimum", TAKES_NUMBER, KIND_NUMBER, DRAFT_4, LATEST},
    [KW_MULTIPLE_OF] = {"multipleOf", TAKES_DIVISOR, KIND_NUMBER, DRAFT_4, LATEST},
    [KW_NOT] = {"not", TAKES_SCHEMA, KIND_NOT, DRAFT_4, LATEST},
    [KW_ONE_OF] = {"oneOf", TAKES_SCHEMAS, KIND_ONE_OF, DRAFT_4, LATEST},
    [KW_PATTERN] = {"pattern", TAKES_PATTERN, KIND_STRING, DRAFT_4, LATEST},
    [KW_PATTERN_PROPERTIES] = {"patternProperties", TAKES_SCHEMAS_BY_PATTERN, KIND_OBJECT, DRAFT_4, LATEST},
    [KW_PREFIX_ITEMS] = {"prefixItems", TAKES_SCHEMAS, KIND_ARRAY, DRAFT_2019_09, LATEST},
    [KW_PROPERTIES] = {"properties", TAKES_SCHEMAS_BY_NAME, KIND_OBJECT, DRAFT_4, LATEST},
    [KW_PROPERTY_NAMES] = {"propertyNames", TAKES_SCHEMA, KIND_OBJECT, DRAFT_6, LATEST},
    [KW_READ_ONLY] = {"readOnly", TAKES_BOOLEAN, KIND_EMPTY, DRAFT_7, LATEST},
    [KW_REQUIRED] = {"required", TAKES_STRINGS, KIND_OBJECT, DRAFT_4, LATEST},
    [KW_THEN] = {"then", TAKES_SCHEMA, KIND_CONDITION, DRAFT_7, LATEST},
    [KW_TITLE] = {"title", TAKES_STRING, KIND_EMPTY, DRAFT_4, LATEST},
    [KW_TYPE] = {"type", TAKES_TYPES, KIND_EMPTY, DRAFT_4, LATEST},
    [KW_UNEVALUATED_ITEMS] = {"unevaluatedItems", TAKES_SCHEMA, KIND_ARRAY, DRAFT_2019_09, LATEST},
    [KW_UNEVALUATED_PROPERTIES] = {"unevaluatedProperties", TAKES_SCHEMA, KIND_OBJECT, DRAFT_2019_09, LATEST},
    [KW_UNIQUE_ITEMS] = {"uniqueItems", TAKES_BOOLEAN, KIND_ARRAY, DRAFT_4, LATEST},
    [KW_WRITE_ONLY] = {"writeOnly", TAKES_BOOLEAN, KIND_EMPTY, DRAFT_7, LATEST},
    [KW_UNKNOWN] = {"", TAKES_ANYTHING, KIND_EMPTY, DRAFT_4, LATEST},
};

static bool skip_site(struct str *url)
{
    return str_take_prefix(url, "http://json-schema.org/") ||
           str_take_prefix(url, "https://json-schema.org/");
}

bool json_draft_of_url(struct str url, enum json_draft *draft)
{
    static const struct {
        const char *path;
        enum json_draft draft;
    } DRAFTS[] = {{"schema", DRAFT_4},
                  {"draft-04/schema", DRAFT_4},
                  {"draft-06/schema", DRAFT_6},
                  {"draft-07/schema", DRAFT_7},
                  {"draft/2019-09/schema", DRAFT_2019_09},
                  {"draft/2020-12/schema", DRAFT_2020_12}};

    if (!skip_site(&url))
        return false;
    if (url.size > 0 && url.data[url.size - 1] == '#')
        url.size--;

    for (size_t i = 0; i < countof(DRAFTS); i++) {
        if (str_is(url, DRAFTS[i].path)) {
            *draft = DRAFTS[i].draft;
            return true;
        }
    }
    return false;
}

bool json_is_meta_schema_url(struct str url)
{
    enum json_draft draft = LATEST;
    if (json_draft_of_url(url, &draft))
        return true;
    return skip_site(&url) &&
           (str_take_prefix(&url, "draft/2019-09/meta/") || str_take_prefix(&url, "draft/2020-12/meta/"));
}

static bool is_in_draft(const struct json_keyword_info *info, enum json_draft draft)
{
    return draft >= info->first && draft <= info->last;
}

static int by_name(const void *name, const void *info)
{
    return str_cmp(*(const struct str *)name, str_of(((const struct json_keyword_info *)info)->name));
}

enum json_keyword json_keyword_of(struct str name, enum json_draft draft)
{
    const struct json_keyword_info *info = bsearch(&name, json_keywords, KW_UNKNOWN, sizeof *info, by_name);
    return info && is_in_draft(info, draft) ? (enum json_keyword)(info - json_keywords) : KW_UNKNOWN;
}

const struct doc *json_keyword_get(const struct doc *schema, enum json_keyword keyword, enum json_draft draft)
{
    return is_in_draft(&json_keywords[keyword], draft) ? doc_get(schema, json_keywords[keyword].name) : NULL;
}

bool json_kind_of_type(struct str type, enum json_kind *kind)
{
    static const char *const TYPES[] = {"null", "boolean", "number", "string", "array", "object", "integer"};

    for (size_t i = 0; i < countof(TYPES); i++) {
        if (str_is(type, TYPES[i])) {
            *kind = i <= KIND_OBJECT ? (enum json_kind)i : KIND_NUMBER;
            return true;
        }
    }
    return false;
}
