/*
 * json_schema_pattern.h - the regular expressions of "pattern" and "patternProperties".
 *
 * WHY. They are written for ECMAScript and checked by Java, so a schema must not be refused because PCRE2
 * spells something differently or lacks it. Common spellings are translated. A pattern that needs more is
 * accepted, and only a match with it fails. PURE.
 */
#ifndef BROKER_SCHEMA_JSON_SCHEMA_PATTERN_H
#define BROKER_SCHEMA_JSON_SCHEMA_PATTERN_H

#include "broker/base/schema/json_schema_value.h"

struct json_pattern;

/* NULL: it is malformed, and `why` has the reason. */
struct json_pattern *json_pattern_new(struct str text, struct buf *why);
void json_pattern_free(struct json_pattern *pattern);

/* Its bytes of memory, and more if it was slow to compile. */
size_t json_pattern_cost(const struct json_pattern *pattern);

enum json_match {
    JSON_MATCH_NONE,
    JSON_MATCH_FOUND,
    JSON_MATCH_UNKNOWN, /* The pattern is not supported, or needs too many steps or too much memory. */
};

/* Searches anywhere in `text`, which must be UTF-8. Threads may share a pattern. */
enum json_match json_pattern_find(const struct json_pattern *pattern, struct str text,
                                  struct json_budget *budget);

#endif
