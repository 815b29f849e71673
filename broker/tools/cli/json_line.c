/* json_line.c - see json_line.h. */
#include "broker/tools/cli/json_line.h"

#include "broker/front/operations/record_line.h"
#include "common/encoding.h"
#include "common/json_limit.h"
#include "common/printable.h"

#include <jansson.h>

/* ---- printing ---- */

void json_line_put(struct buf *out, const char *topic, int32_t partition, const struct record *record)
{
    record_line_begin(out, &(struct record_line){.topic = str_of(topic),
                                                 .partition = partition,
                                                 .offset = record->offset,
                                                 .timestamp = record->timestamp,
                                                 .key = record->key,
                                                 .value = record->value});

    struct record copy = *record; /* Reading headers uses them up. */
    for (struct record_header header; record_next_header(&copy, &header);) {
        struct bytes name = {(const uint8_t *)header.key.data, header.key.size};
        record_line_add_header(out, (struct record_line_header){name, header.value});
    }

    record_line_end(out);
    buf_put_u8(out, '\n');
}

/* ---- reading ---- */

static const char as_values[] = "to produce each line as a record's value, leave out --input json";
static const char as_decoded[] = "the line is from `cairn consume --decode`; add --value-subject to encode "
                                 "it, or consume without --decode";
static const char as_lines[] = "for a list of records, use the output of: jq -c '.[]' FILE";

static const char *advice_for(struct str text, const json_error_t *failure)
{
    int32_t start = 0;
    while (start < text.size - 1 && (text.data[start] == ' ' || text.data[start] == '\t'))
        start++;
    if (text.size > 0 && text.data[start] == '[')
        return as_lines;
    if (text.size > 0 && text.data[start] != '{')
        return as_values;

    switch (json_error_code(failure)) {
    case json_error_premature_end_of_input:
        return "the input was cut off, or the record has several lines, which jq -c . FILE joins";
    case json_error_end_of_input_expected:
        return "write one record on each line, and end lines with LF or CRLF";
    case json_error_invalid_utf8: return "save the input as UTF-8, and write binary data as value_base64";
    case json_error_duplicate_key:
        return "give each member once; repeated headers are a list of {\"name\": ..., \"value\": ...}";
    default: return "a line must look like {\"key\": \"k\", \"value\": \"v\"}";
    }
}

static bool parse(struct json_line *line, struct str text, struct buf *error)
{
    if (json_limit_is_exceeded(text)) {
        buf_printf(error, "it has more than %d JSON values; write one record on each line", JSON_VALUES_MAX);
        return false;
    }

    json_error_t failure;
    line->tree = json_loadb(text.data, (size_t)text.size, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &failure);
    if (json_is_object(line->tree))
        return true;
    if (line->tree) {
        buf_printf(error, "it is a JSON list, but each line must be one record; %s", as_lines);
        return false;
    }

    buf_printf(error, "invalid JSON at column %d (", failure.column);
    printable_put(error, str_of(failure.text));
    buf_printf(error, "); %s", advice_for(text, &failure));
    return false;
}

/* The HTTP API gives the full size of what it has shortened. */
static bool is_truncated(const json_t *object)
{
    return json_object_get(object, "offset") &&
           (json_object_get(object, "keySize") || json_object_get(object, "valueSize") ||
            json_object_get(object, "headerCount"));
}

static bool is_decoded(const json_t *object)
{
    return json_object_get(object, "key_decoded") || json_object_get(object, "key_decode_error") ||
           json_object_get(object, "value_decoded") || json_object_get(object, "value_decode_error");
}

bool json_line_read(struct json_line *line, struct str text, int64_t now_ms, struct buf *error)
{
    json_line_free(line);
    if (!parse(line, encoding_skip_mark(text), error))
        return false;
    if (is_truncated(line->tree)) {
        buf_printf(
            error,
            "the HTTP API has truncated this record; get all of it with `cairn consume TOPIC -o json`");
        return false;
    }

    struct record_json reader = {
        .arena = &line->arena, .accepts_consumed = true, .record = {.timestamp = now_ms}, .partition = -1};
    if (!record_json_read(&reader, line->tree)) {
        printable_put(error, reader.error);
        if (reader.has_unknown_member && is_decoded(line->tree))
            buf_printf(error, "; %s", as_decoded);
        else if (reader.has_unknown_member && !json_object_get(line->tree, "value"))
            buf_printf(error, "; %s", as_values);
        return false;
    }

    line->record = reader.record;
    line->partition = reader.partition;
    return true;
}

void json_line_free(struct json_line *line)
{
    json_decref(line->tree);
    arena_free(&line->arena);
    *line = (struct json_line){0};
}
