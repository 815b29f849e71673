/* record_line.c - see record_line.h. */
#include "broker/front/operations/record_line.h"

#include "common/check.h"
#include "common/crypto.h"
#include "common/printable.h"
#include "common/utf8.h"

static void put_bytes(struct buf *out, char before, const char *name, struct bytes bytes)
{
    const struct str text = {(const char *)bytes.data, bytes.size};
    if (utf8_is_valid(text)) {
        buf_printf(out, "%c\"%s\":", before, name);
        printable_put_json(out, text);
        return;
    }

    buf_printf(out, "%c\"%s_base64\":\"", before, name);
    buf_put_base64(out, bytes.data, (size_t)bytes.size);
    buf_put_u8(out, '"');
}

void record_line_begin(struct buf *out, const struct record_line *record)
{
    buf_printf(out, "{\"topic\":\"%.*s\",\"partition\":%d,\"offset\":%lld,\"timestamp\":%lld",
               STR_ARG(record->topic), record->partition, (long long)record->offset,
               (long long)record->timestamp);
    put_bytes(out, ',', "key", record->key);
    put_bytes(out, ',', "value", record->value);
    buf_printf(out, ",\"headers\":[");
}

void record_line_add_header(struct buf *out, struct record_line_header header)
{
    verify(out->size > 0);
    if (out->data[out->size - 1] != '[')
        buf_put_u8(out, ',');

    put_bytes(out, '{', "name", header.name);
    put_bytes(out, ',', "value", header.value);
    buf_put_u8(out, '}');
}

void record_line_end(struct buf *out)
{
    buf_printf(out, "]}");
}

/* Unprintable characters can only be inside its strings, where an escape means the same. */
static void put_printable_json(struct buf *out, struct str json)
{
    for (int32_t at = 0; at < json.size;) {
        struct str rest = {json.data + at, json.size - at};
        int32_t size = printable_size(rest);
        if (size > 0) {
            buf_put(out, rest.data, (size_t)size);
        } else {
            size = utf8_size(rest);
            buf_printf(out, "\\u%04x", size > 0 ? utf8_code(rest) : 0xfffdU);
        }
        at += size > 0 ? size : 1;
    }
}

void record_line_add_decoded(struct buf *out, const char *name, enum schema_outcome outcome,
                             const struct schema_result *result)
{
    verify(out->size > 0 && out->data[out->size - 1] == '}');
    if (outcome == SCHEMA_ABSENT)
        return;

    out->size--;
    if (result->id >= 0)
        buf_printf(out, ",\"%s_schema_id\":%d", name, result->id);
    if (result->message.size) {
        buf_printf(out, ",\"%s_message\":", name);
        printable_put_json(out, buf_text(&result->message));
    }

    if (outcome == SCHEMA_DONE) {
        buf_printf(out, ",\"%s_decoded\":", name);
        put_printable_json(out, buf_text(&result->data));
    } else {
        buf_printf(out, ",\"%s_decode_error\":", name);
        printable_put_json(out, buf_text(&result->why));
    }
    buf_put_u8(out, '}');
}
