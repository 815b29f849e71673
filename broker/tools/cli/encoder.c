/* encoder.c - see encoder.h. */
#include "broker/tools/cli/encoder.h"

#include "broker/base/schema/schema_id.h"
#include "broker/tools/cli/registry_client.h"
#include "common/printable.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEY, VALUE, FIELDS, NAME_SIZE = 32 };

static const char *const FIELD_NAMES[FIELDS] = {"key", "value"};
static const char *const HEADER_NAMES[FIELDS] = {SCHEMA_KEY_HEADER, SCHEMA_VALUE_HEADER};

struct field {
    struct schema_choice choice; /* Its subject is null if the field is not encoded. */
    struct str message;          /* From the arguments. */
    struct str line_message;     /* From the JSON line that is being read. */
    bool is_protobuf;
    struct schema_result result;
};

struct encoder {
    struct registry_client registry;
    struct schema_cache *cache;
    struct field fields[FIELDS];
};

static bool is_encoded(const struct field *field)
{
    return field->choice.subject.size >= 0;
}

/* ---- the arguments ---- */

static struct field read_field(const struct args *args, const char *name)
{
    char subject[NAME_SIZE], version[NAME_SIZE], message[NAME_SIZE];
    snprintf(subject, sizeof subject, "--%s-subject", name);
    snprintf(version, sizeof version, "--%s-version", name);
    snprintf(message, sizeof message, "--%s-message", name);

    const char *given = arg_text(args, subject, NULL);
    if (given ? !*given : arg_text(args, version, NULL) || arg_text(args, message, NULL)) {
        fprintf(stderr, "cairn: %s must name a subject, such as TOPIC-%s\n", subject, name);
        exit(2);
    }

    return (struct field){
        .choice = {given ? str_of(given) : STR_NULL, (int32_t)arg_int(args, version, -1, 1, INT32_MAX)},
        .message = str_of(arg_text(args, message, ""))};
}

/* A wrong subject ends the command before it creates the topic. All records get the same version. */
static void fix_version(struct encoder *encoder, struct field *field)
{
    struct schema_choice *choice = &field->choice;
    struct buf target = {0};
    buf_printf(&target, "/subjects/");
    schema_put_segment(&target, choice->subject);
    buf_printf(&target, "/versions/%d", choice->version);

    struct registry_reply reply = registry_client_ask(
        &encoder->registry, (struct registry_question){"GET", buf_text(&target), STR("")});
    buf_free(&target);
    if (registry_client_complain(&reply, "cannot get the schema of subject", choice->subject.data))
        exit(1);

    int64_t version = 0;
    client_expect(doc_int64(doc_get(reply.json, "version"), &version));
    choice->version = (int32_t)version;
    field->is_protobuf =
        str_is(doc_string(doc_get(reply.json, "schemaType")), schema_type_name(SCHEMA_PROTOBUF));
}

struct encoder *encoder_new(const struct args *args)
{
    struct field key = read_field(args, "key"), value = read_field(args, "value");
    if (!is_encoded(&key) && !is_encoded(&value))
        return NULL;

    bool has_keys = arg_text(args, "--key-separator", NULL) || !strcmp(arg_text(args, "--input", ""), "json");
    if (is_encoded(&key) && !has_keys) {
        fprintf(stderr, "cairn: --key-subject needs keys: add --key-separator or --input json\n");
        exit(2);
    }

    struct encoder *encoder = mem_alloc(sizeof *encoder);
    *encoder = (struct encoder){.cache = schema_cache_new(), .fields = {key, value}};
    registry_client_open(&encoder->registry, args);
    for (int i = 0; i < FIELDS; i++)
        if (is_encoded(&encoder->fields[i]))
            fix_version(encoder, &encoder->fields[i]);
    return encoder;
}

void encoder_free(struct encoder *encoder)
{
    if (!encoder)
        return;

    for (int i = 0; i < FIELDS; i++)
        schema_result_free(&encoder->fields[i].result);
    schema_cache_free(encoder->cache);
    registry_client_close(&encoder->registry);
    mem_free(encoder);
}

/* ---- records ---- */

static bool encode(struct encoder *encoder, int index, struct bytes *bytes, struct buf *error)
{
    struct field *field = &encoder->fields[index];
    if (!is_encoded(field) || bytes->size < 0)
        return true;

    bool line_chooses = str_empty(field->message) && field->is_protobuf;
    const struct schema_input input = {{(const char *)bytes->data, bytes->size},
                                       line_chooses ? field->line_message : field->message};
    enum schema_outcome outcome;
    while ((outcome = schema_cache_encode(encoder->cache, &field->choice, &input, &field->result)) ==
           SCHEMA_WANTED)
        registry_client_supply(&encoder->registry, encoder->cache);

    if (outcome == SCHEMA_DONE) {
        *bytes = (struct bytes){field->result.data.data, (int32_t)field->result.data.size};
        return true;
    }

    buf_printf(error, "cannot encode the %s by version %d of subject ", FIELD_NAMES[index],
               field->choice.version);
    printable_put(error, field->choice.subject);
    buf_printf(error, ": ");
    printable_put(error, buf_text(&field->result.why));
    return false;
}

bool encoder_run(struct encoder *encoder, struct record_data *record, struct buf *error)
{
    return encode(encoder, KEY, &record->key, error) && encode(encoder, VALUE, &record->value, error);
}

/* ---- JSON lines ---- */

static bool is_named(const struct doc *member, int index, const char *suffix)
{
    char name[NAME_SIZE];
    snprintf(name, sizeof name, "%s%s", FIELD_NAMES[index], suffix);
    return str_is(member->name, name);
}

static const struct doc *decoded_of(const struct doc *object, int index)
{
    return doc_get(object, index == KEY ? "key_decoded" : "value_decoded");
}

static void put_name(struct buf *out, struct str name)
{
    if (out->size > 1)
        buf_put_u8(out, ',');
    doc_print_string(name, out);
    buf_put_u8(out, ':');
}

static void put_as_text(struct buf *out, int index, const struct doc *value)
{
    struct buf text = {0};
    doc_print(value, DOC_AS_WRITTEN, &text);

    put_name(out, str_of(FIELD_NAMES[index]));
    doc_print_string(buf_text(&text), out);
    buf_free(&text);
}

/* Returns false if the member is not about this field, or needs no change. */
static bool put_field_member(const struct encoder *encoder, int index, const struct doc *object,
                             const struct doc *member, struct buf *out)
{
    bool encodes = is_encoded(&encoder->fields[index]);
    if (encodes && member == decoded_of(object, index)) {
        put_as_text(out, index, member);
        return true;
    }
    if (is_named(member, index, "_decoded") || is_named(member, index, "_schema_id") ||
        is_named(member, index, "_decode_error") || is_named(member, index, "_message"))
        return true;

    bool is_plain = is_named(member, index, "");
    if (!encodes || (!is_plain && !is_named(member, index, "_base64")))
        return false;
    if (decoded_of(object, index))
        return true;
    if (!is_plain || member->kind == DOC_STRING || member->kind == DOC_NULL)
        return false;

    put_as_text(out, index, member);
    return true;
}

/* Writes the line as json_line_read() takes it, with the JSON to encode in strings. */
static void put_plain_line(const struct encoder *encoder, const struct doc *object, struct buf *out)
{
    buf_put_u8(out, '{');
    for (uint32_t i = 0; i < object->count; i++) {
        const struct doc *member = &object->items[i];
        if (put_field_member(encoder, KEY, object, member, out) ||
            put_field_member(encoder, VALUE, object, member, out))
            continue;

        put_name(out, member->name);
        doc_print(member, DOC_AS_WRITTEN, out);
    }
    buf_put_u8(out, '}');
}

/* Such a header would take precedence over the schema id in the new key or value. */
static void drop_schema_headers(const struct encoder *encoder, struct json_line *line)
{
    struct record_data *record = &line->record;
    if (record->header_count <= 0)
        return;

    struct record_header *kept = arena_alloc(&line->arena, (size_t)record->header_count * sizeof *kept);
    int32_t count = 0;
    for (int32_t i = 0; i < record->header_count; i++) {
        bool is_stale = false;
        for (int index = 0; index < FIELDS; index++)
            is_stale |=
                is_encoded(&encoder->fields[index]) && str_is(record->headers[i].key, HEADER_NAMES[index]);
        if (!is_stale)
            kept[count++] = record->headers[i];
    }

    record->headers = kept;
    record->header_count = count;
}

bool encoder_read_line(struct encoder *encoder, struct json_line *line, struct str text, int64_t now_ms,
                       struct buf *error)
{
    struct arena arena = {0};
    struct buf plain = {0}, ignored = {0};
    enum err err;
    const struct doc *object = doc_parse(text, DOC_STRICT, &arena, &err, &ignored);
    if (doc_is(object, DOC_OBJECT))
        put_plain_line(encoder, object, &plain);

    /* json_line_read() explains what is wrong with a line that is no object. */
    bool is_read = json_line_read(line, plain.size ? buf_text(&plain) : text, now_ms, error);
    buf_free(&plain);
    buf_free(&ignored);

    if (is_read) {
        encoder->fields[KEY].line_message = doc_string(doc_get(object, "key_message"));
        encoder->fields[VALUE].line_message = doc_string(doc_get(object, "value_message"));
        drop_schema_headers(encoder, line);
        is_read = encoder_run(encoder, &line->record, error);
    }

    encoder->fields[KEY].line_message = encoder->fields[VALUE].line_message = STR_NULL;
    arena_free(&arena);
    return is_read;
}
