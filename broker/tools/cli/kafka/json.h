/*
 * json.h - JSON files that Kafka's commands take, like {"partitions":[{"topic":"t","partition":0}]}.
 *
 * jansson parses them. As in Kafka (Jackson's readTree), the last of two equal keys counts and reading ends
 * with the first value.
 */
#ifndef BROKER_CLI_KAFKA_JSON_H
#define BROKER_CLI_KAFKA_JSON_H

#include "common/arena.h"

#include <jansson.h>

struct json_file {
    json_t *root;      /* NULL: it is not JSON. The caller releases it with json_decref(). */
    struct str error;  /* Then "line 7, column 12: ...". */
    int trailing_line; /* Where text follows the value and is ignored; 0: there is none. */
};

/* `text` is UTF-8 without a byte order mark: see text_file.h. */
struct json_file json_read(struct arena *arena, struct str text);
/* A copy of a string. Null: it is none. `json` may be NULL. */
struct str json_text(struct arena *arena, const json_t *json);
/* false: it is no whole number within these limits. `json` may be NULL. */
bool json_int(const json_t *json, int64_t min, int64_t max, int64_t *value);

#endif
