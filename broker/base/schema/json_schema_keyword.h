/* json_schema_keyword.h - the keywords of JSON Schema, their drafts, and the values that they take. PURE. */
#ifndef BROKER_SCHEMA_JSON_SCHEMA_KEYWORD_H
#define BROKER_SCHEMA_JSON_SCHEMA_KEYWORD_H

#include "broker/base/schema/json_doc.h"

enum json_draft { DRAFT_4, DRAFT_6, DRAFT_7, DRAFT_2019_09, DRAFT_2020_12 };

/* false: `url` is not that of a draft's meta-schema. */
bool json_draft_of_url(struct str url, enum json_draft *draft);
bool json_is_meta_schema_url(struct str url); /* Of a draft, or of one of its vocabularies. */

/* Sorted by their names. */
enum json_keyword {
    KW_ANCHOR,
    KW_DEFS,
    KW_DYNAMIC_ANCHOR,
    KW_DYNAMIC_REF,
    KW_ID,
    KW_RECURSIVE_ANCHOR,
    KW_RECURSIVE_REF,
    KW_REF,
    KW_ADDITIONAL_ITEMS,
    KW_ADDITIONAL_PROPERTIES,
    KW_ALL_OF,
    KW_ANY_OF,
    KW_CONST,
    KW_CONTAINS,
    KW_DEFAULT,
    KW_DEFINITIONS,
    KW_DEPENDENCIES,
    KW_DEPENDENT_REQUIRED,
    KW_DEPENDENT_SCHEMAS,
    KW_DEPRECATED,
    KW_DESCRIPTION,
    KW_ELSE,
    KW_ENUM,
    KW_EXAMPLES,
    KW_EXCLUSIVE_MAXIMUM,
    KW_EXCLUSIVE_MINIMUM,
    KW_FORMAT,
    KW_DRAFT_4_ID,
    KW_IF,
    KW_ITEMS,
    KW_MAX_CONTAINS,
    KW_MAX_ITEMS,
    KW_MAX_LENGTH,
    KW_MAX_PROPERTIES,
    KW_MAXIMUM,
    KW_MIN_CONTAINS,
    KW_MIN_ITEMS,
    KW_MIN_LENGTH,
    KW_MIN_PROPERTIES,
    KW_MINIMUM,
    KW_MULTIPLE_OF,
    KW_NOT,
    KW_ONE_OF,
    KW_PATTERN,
    KW_PATTERN_PROPERTIES,
    KW_PREFIX_ITEMS,
    KW_PROPERTIES,
    KW_PROPERTY_NAMES,
    KW_READ_ONLY,
    KW_REQUIRED,
    KW_THEN,
    KW_TITLE,
    KW_TYPE,
    KW_UNEVALUATED_ITEMS,
    KW_UNEVALUATED_PROPERTIES,
    KW_UNIQUE_ITEMS,
    KW_WRITE_ONLY,
    KW_UNKNOWN,
};

enum json_takes {
    TAKES_DATA, /* Any value, in which there are no schemas. */
    TAKES_ANYTHING,
    TAKES_ARRAY,
    TAKES_BOOLEAN,
    TAKES_STRING,
    TAKES_STRINGS,
    TAKES_STRINGS_BY_NAME,
    TAKES_NUMBER,
    TAKES_COUNT,
    TAKES_DIVISOR,
    TAKES_EXCLUSIVE_BOUND, /* A boolean in draft 4, and a number in the others. */
    TAKES_TYPES,
    TAKES_PATTERN,
    TAKES_URI,
    TAKES_SCHEMA,
    TAKES_SCHEMAS,
    TAKES_SCHEMA_OR_SCHEMAS,
    TAKES_SCHEMAS_BY_NAME,
    TAKES_SCHEMAS_BY_PATTERN,
    TAKES_DEFINITIONS, /* Schemas by name, which are checked only if something refers to them. */
    TAKES_DEPENDENCIES,
};

/* What a keyword is about. The first six are also the types of values. */
enum json_kind {
    KIND_NULL,
    KIND_BOOLEAN,
    KIND_NUMBER,
    KIND_STRING,
    KIND_ARRAY,
    KIND_OBJECT,
    KIND_ENUM,
    KIND_CONST,
    KIND_NOT,
    KIND_CONDITION,
    KIND_REF,
    KIND_ALL_OF,
    KIND_ANY_OF,
    KIND_ONE_OF,
    KIND_FALSE,
    KIND_EMPTY, /* Annotations, and "type", whose value decides. */
};

struct json_keyword_info {
    const char *name;
    enum json_takes takes;
    enum json_kind kind;
    enum json_draft first, last;
};

extern const struct json_keyword_info json_keywords[KW_UNKNOWN + 1];

/* KW_UNKNOWN also for a keyword of another draft. */
enum json_keyword json_keyword_of(struct str name, enum json_draft draft);

/* NULL: `schema` lacks the keyword, or `draft` does. */
const struct doc *json_keyword_get(const struct doc *schema, enum json_keyword keyword,
                                   enum json_draft draft);

/* The kind that a value of "type" names: KIND_NUMBER also for "integer". false: there is no such type. */
bool json_kind_of_type(struct str type, enum json_kind *kind);

#endif
