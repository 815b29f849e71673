/* json_line.c - see json_line.h. */
#include "broker/tools/cli/json_line.h"

#include "broker/front/operations/record_line.h"
#include "common/encoding.h"
#include "common/json_limit.h"
#include "common/printable.h"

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

static const char *advice_for(struct str text, enum doc_fault fault)
{
    int32_t start = 0;
    while (start < text.size - 1 && (text.data[start] == ' ' || text.data[start] == '\t'))
        start++;
    if (text.size > 0 && text.data[start] == '[')
        return as_lines;
    if (text.size > 0 && text.data[start] != '{')
        return as_values;

    switch (fault) {
    case DOC_CUT_OFF:
        return "the input was cut off, or the record has several lines, which jq -c . FILE joins";
    case DOC_TRAILING_TEXT: return "write one record on each line, and end lines with LF or CRLF";
    case DOC_NOT_UTF8: return "save the input as UTF-8, and write binary data as value_base64";
    case DOC_REPEATED_NAME:
        return "give each member once; repeated headers are a list of {\"name\": ..., \"value\": ...}";
    default: return "a line must look like {\"key\": \"k\", \"value\": \"v\"}";
    }
}

bool json_line_parse(struct json_line *line, struct str text, enum doc_syntax syntax, struct buf *error)
{
    struct doc_error failure;
    json_line_free(line);
    line->tree = doc_read(text, syntax, &line->arena, &failure);
    if (doc_is(line->tree, DOC_OBJECT))
        return true;

    if (doc_is(line->tree, DOC_ARRAY))
        buf_printf(error, "it is a JSON list, but each line must be one record; %s", as_lines);
    else if (line->tree)
        buf_printf(error, "it is not a JSON object; %s", as_values);
    else if (failure.fault == DOC_TOO_MANY)
        buf_printf(error, "it has more than %d JSON values; write one record on each line", JSON_VALUES_MAX);
    else
        buf_printf(error, "invalid JSON at column %d (%s); %s", failure.column, failure.reason,
                   advice_for(encoding_skip_mark(text), failure.fault));
    return false;
}

/* The HTTP API gives the full size of what it has shortened. */
static bool is_truncated(const struct doc *object)
{
    return doc_get(object, "offset") &&
           (doc_get(object, "keySize") || doc_get(object, "valueSize") || doc_get(object, "headerCount"));
}

static bool is_decoded(const struct doc *object)
{
    return doc_get(object, "key_decoded") || doc_get(object, "key_decode_error") ||
           doc_get(object, "value_decoded") || doc_get(object, "value_decode_error");
}

static void explain(const struct json_line *line, const struct record_json *reader, struct buf *error)
{
    if (is_truncated(line->tree)) {
        buf_printf(
            error,
            "the HTTP API has truncated this record; get all of it with `cairn consume TOPIC -o json`");
        return;
    }

    printable_put(error, reader->error);
    if (reader->has_unknown_member && is_decoded(line->tree))
        buf_printf(error, "; %s", as_decoded);
    else if (reader->has_unknown_member && !doc_get(line->tree, "value"))
        buf_printf(error, "; %s", as_values);
}

bool json_line_take(struct json_line *line, const struct doc *object, int64_t now_ms, struct buf *error)
{
    struct record_json reader = {
        .arena = &line->arena, .accepts_consumed = true, .record = {.timestamp = now_ms}, .partition = -1};
    if (!record_json_read(&reader, object)) {
        explain(line, &reader, error);
        return false;
    }

    line->record = reader.record;
    line->partition = reader.partition;
    return true;
}

bool json_line_read(struct json_line *line, struct str text, int64_t now_ms, struct buf *error)
{
    return json_line_parse(line, text, DOC_UNIQUE_NAMES, error) &&
           json_line_take(line, line->tree, now_ms, error);
}

void json_line_free(struct json_line *line)
{
    arena_free(&line->arena);
    *line = (struct json_line){0};
}
