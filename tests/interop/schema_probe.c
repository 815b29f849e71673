/*
 * schema_probe.c - broker/base/schema as a filter, so that tests can compare it with the reference libraries.
 *
 * Each line of the input is a JSON object, and gets one line of output. A SOURCE is
 *
 *   {"type": "AVRO", "text": "...", "references": [{"name": "...", "text": "...", "references": [...]}]}
 *
 * A reference without a type has that of its parent, and equal references are one source. A schema is parsed
 * as a new one, unless its SOURCE has "stored": true.
 *
 *   Input                                Output
 *   "schema": SOURCE                     "name"; or only "error" and "limit" (true for ERR_LIMIT)
 *   "print": true                        "stored", "normalized", "serialized" and "resolved"
 *   "writer": SOURCE, "lenient": true    "compatible", "differences" and "steps", with "schema" as the new
 *                                        reader; or "error" and "limit"
 *   "decode": [BASE64, ...]              "decoded": [{"json": TEXT} or {"error", "limit"}, ...]
 *   "encode": [TEXT, ...], "message"     "encoded": [{"base64": ...} or {"error", "limit"}, ...]
 */
#include "broker/base/schema/json_doc.h"
#include "broker/base/schema/schema.h"
#include "common/crypto.h"
#include "common/map.h"
#include "common/printable.h"

#include <stdio.h>

struct probe {
    struct arena arena;
    struct map sources; /* The JSON of a source, without its name -> struct schema_source. */
    struct buf out, result, why;
};

static struct str text_of(const struct buf *buf)
{
    return (struct str){(const char *)buf->data, (int32_t)buf->size};
}

static void put_member(struct probe *probe, const char *name)
{
    bool is_first = probe->out.data[probe->out.size - 1] == '{';
    buf_printf(&probe->out, "%s\"%s\":", is_first ? "" : ",", name);
}

/* It empties `text`. */
static void put_text(struct probe *probe, const char *name, struct buf *text)
{
    put_member(probe, name);
    printable_put_json(&probe->out, text_of(text));
    text->size = 0;
}

static void put_error(struct probe *probe, enum err err)
{
    put_text(probe, "error", &probe->why);
    buf_printf(&probe->out, ",\"limit\":%s", err == ERR_LIMIT ? "true" : "false");
    probe->result.size = 0;
}

static const struct schema_source *read_source(struct probe *probe, const struct doc *json,
                                               enum schema_type type)
{
    const struct doc *text = doc_get(json, "text"), *list = doc_get(json, "references");
    verify(doc_is(text, DOC_STRING));
    verify(!doc_get(json, "type") || schema_type_parse(doc_string(doc_get(json, "type")), &type));

    struct buf key = {0};
    buf_put_u8(&key, (uint8_t)type);
    doc_print(text, DOC_SORTED, &key);
    if (list && list->count)
        doc_print(list, DOC_SORTED, &key);

    struct schema_source *source = map_get_str(&probe->sources, text_of(&key));
    if (!source) {
        size_t count = list ? list->count : 0;
        struct schema_reference *references = arena_alloc(&probe->arena, count * sizeof *references);
        for (size_t i = 0; i < count; i++)
            references[i] = (struct schema_reference){doc_string(doc_get(&list->items[i], "name")),
                                                      read_source(probe, &list->items[i], type)};

        source = arena_alloc(&probe->arena, sizeof *source);
        *source = (struct schema_source){type, text->text, references, count};
        map_put_str(&probe->sources, text_of(&key), source);
    }

    buf_free(&key);
    return source;
}

/* NULL: the error is in the output. */
static struct schema *parse(struct probe *probe, const struct doc *json)
{
    enum schema_origin origin = doc_is(doc_get(json, "stored"), DOC_TRUE) ? SCHEMA_STORED : SCHEMA_NEW;
    struct schema *schema = NULL;
    enum err err = schema_parse(read_source(probe, json, SCHEMA_AVRO), origin, &schema, &probe->why);
    if (err)
        put_error(probe, err);
    return err ? NULL : schema;
}

static void print_forms(struct probe *probe, const struct schema *schema)
{
    static const char *const NAMES[] = {"stored", "normalized", "serialized", "resolved"};

    for (size_t form = 0; form < countof(NAMES); form++) {
        schema_print(schema, (enum schema_form)form, &probe->result);
        put_text(probe, NAMES[form], &probe->result);
    }
}

static void put_verdict(struct probe *probe, const struct schema_comparison *comparison)
{
    buf_printf(&probe->out, ",\"compatible\":%s,\"steps\":%zu,\"differences\":[",
               comparison->difference_count ? "false" : "true", comparison->steps);

    for (size_t pos = 0; pos < comparison->differences.size;) {
        struct str difference = str_of((const char *)comparison->differences.data + pos);
        if (pos)
            buf_put_u8(&probe->out, ',');
        printable_put_json(&probe->out, difference);
        pos += (size_t)difference.size + 1;
    }
    buf_put_u8(&probe->out, ']');
}

static void compare(struct probe *probe, const struct schema *reader, const struct doc *request)
{
    struct schema *writer = parse(probe, doc_get(request, "writer"));
    if (!writer)
        return;

    struct schema_comparison comparison = {.reader = reader,
                                           .writer = writer,
                                           .reader_is_new = true,
                                           .is_lenient = doc_is(doc_get(request, "lenient"), DOC_TRUE)};
    enum err err = schema_compare(&comparison, &probe->why);
    if (err)
        put_error(probe, err);
    else
        put_verdict(probe, &comparison);

    buf_free(&comparison.differences);
    schema_free(writer);
}

static void decode_all(struct probe *probe, const struct schema *schema, const struct doc *list)
{
    buf_printf(&probe->out, ",\"decoded\":[");
    for (uint32_t i = 0; i < list->count; i++) {
        struct str base64 = list->items[i].text;
        size_t size = 0;
        char *payload = arena_alloc(&probe->arena, (size_t)base64.size);
        verify(base64_read(base64, payload, (size_t)base64.size, &size));

        buf_printf(&probe->out, "%s{", i ? "," : "");
        enum err err =
            schema_decode(schema, (struct str){payload, (int32_t)size}, &probe->result, &probe->why);
        if (err)
            put_error(probe, err);
        else
            put_text(probe, "json", &probe->result);
        buf_put_u8(&probe->out, '}');
    }
    buf_put_u8(&probe->out, ']');
}

static void encode_all(struct probe *probe, const struct schema *schema, const struct doc *request)
{
    const struct doc *list = doc_get(request, "encode"), *message = doc_get(request, "message");

    buf_printf(&probe->out, ",\"encoded\":[");
    for (uint32_t i = 0; i < list->count; i++) {
        struct schema_input input = {.json = list->items[i].text,
                                     .message = message ? message->text : STR("")};
        buf_printf(&probe->out, "%s{", i ? "," : "");

        enum err err = schema_encode(schema, &input, &probe->result, &probe->why);
        if (err) {
            put_error(probe, err);
        } else {
            buf_printf(&probe->out, "\"base64\":\"");
            buf_put_base64(&probe->out, probe->result.data, probe->result.size);
            buf_put_u8(&probe->out, '"');
            probe->result.size = 0;
        }
        buf_put_u8(&probe->out, '}');
    }
    buf_put_u8(&probe->out, ']');
}

static void respond(struct probe *probe, struct str line)
{
    enum err err = OK;
    const struct doc *request = doc_parse(line, DOC_STRICT, &probe->arena, &err, &probe->why);
    verify(doc_is(request, DOC_OBJECT));

    struct schema *schema = parse(probe, doc_get(request, "schema"));
    if (!schema)
        return;

    put_member(probe, "name");
    printable_put_json(&probe->out, schema_name(schema));
    if (doc_is(doc_get(request, "print"), DOC_TRUE))
        print_forms(probe, schema);
    if (doc_get(request, "writer"))
        compare(probe, schema, request);
    if (doc_get(request, "decode"))
        decode_all(probe, schema, doc_get(request, "decode"));
    if (doc_get(request, "encode"))
        encode_all(probe, schema, request);
    schema_free(schema);
}

static bool read_line(struct buf *line)
{
    line->size = 0;
    for (int c = getchar_unlocked(); c != EOF && c != '\n'; c = getchar_unlocked())
        buf_put_u8(line, (uint8_t)c);
    return line->size > 0;
}

int main(void)
{
    struct buf line = {0};
    while (read_line(&line)) {
        struct probe probe = {0};
        buf_put_u8(&probe.out, '{');
        respond(&probe, text_of(&line));
        buf_put(&probe.out, "}\n", 2);
        verify(fwrite(probe.out.data, 1, probe.out.size, stdout) == probe.out.size && !fflush(stdout));

        arena_free(&probe.arena);
        map_free(&probe.sources);
        buf_free(&probe.out);
        buf_free(&probe.result);
        buf_free(&probe.why);
    }

    buf_free(&line);
    return 0;
}
