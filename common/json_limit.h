/*
 * json_limit.h - whether a JSON text is small enough to be parsed.
 *
 * WHY. A value of 3 bytes takes up to 230 when it is parsed, so the text's size alone is no useful limit.
 */
#ifndef COMMON_JSON_LIMIT_H
#define COMMON_JSON_LIMIT_H

#include "common/str.h"

enum { JSON_VALUES_MAX = 250000 };

/* Counts the members and the items, and one more for each empty object or array. */
bool json_limit_is_exceeded(struct str text);

#endif
