/*
 * json_line.h - a record as one line of JSON, which `cairn consume -o json` prints and `cairn produce --input
 * json` reads. A record that is printed and read again has the same bytes. PURE.
 */
#ifndef BROKER_CLI_JSON_LINE_H
#define BROKER_CLI_JSON_LINE_H

#include "broker/front/operations/record_json.h"
#include "protocol/record_iter.h"

/* Appends the line with its LF. */
void json_line_put(struct buf *out, const char *topic, int32_t partition, const struct record *record);

/* A line that was read. It starts zeroed, and owns what its record points to. */
struct json_line {
    struct record_data record;
    int32_t partition; /* It is -1 if the line names none. */
    const struct doc *tree;
    struct arena arena;
};

/*
 * Replaces the last record. One without a timestamp gets `now_ms`. Returns false after it has appended the
 * reason to `error`, as printable text.
 */
NODISCARD bool json_line_read(struct json_line *line, struct str text, int64_t now_ms, struct buf *error);
void json_line_free(struct json_line *line);

/* The two steps of json_line_read(), for a caller that reads a changed copy of the tree as `object`. */
NODISCARD bool json_line_parse(struct json_line *line, struct str text, enum doc_syntax syntax,
                               struct buf *error);
NODISCARD bool json_line_take(struct json_line *line, const struct doc *object, int64_t now_ms,
                              struct buf *error);

#endif
