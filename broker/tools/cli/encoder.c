/* encoder.c - see encoder.h. */
#include "broker/tools/cli/encoder.h"

#include "broker/base/schema/schema_id.h"
#include "broker/tools/cli/registry_client.h"
#include "broker/tools/cli/schema_file.h"
#include "common/printable.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEY, VALUE, FIELDS, NAME_SIZE = 32 };

static const struct str FIELD_NAMES[FIELDS] = {{"key", sizeof "key" - 1}, {"value", sizeof "value" - 1}};
static const char *const HEADER_NAMES[FIELDS] = {SCHEMA_KEY_HEADER, SCHEMA_VALUE_HEADER};

struct field {
    struct schema_choice choice; /* Its subject is null if the field is not encoded. */
    struct str message;          /* From the arguments. */
    bool is_protobuf;
    struct schema_result result;

    /* These are from the JSON line that is being read. */
    struct str line_message;
    const struct doc *line_value; /* NULL: the record's own bytes are the JSON to encode. */
    struct doc held;              /* A member that `line_value` may point to. */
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

    struct str type = doc_string(doc_get(reply.json, "schemaType"));
    field->is_protobuf = str_is(type, schema_type_name(SCHEMA_PROTOBUF));
    if (type.size < 0 || str_is(type, schema_type_name(SCHEMA_AVRO)))
        schema_file_warn_of_avro(choice->subject.data, doc_string(doc_get(reply.json, "schema")));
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
    if (!is_encoded(field) || (bytes->size < 0 && !field->line_value))
        return true;

    bool line_chooses = str_empty(field->message) && field->is_protobuf;
    const struct schema_input input = {{(const char *)bytes->data, bytes->size},
                                       line_chooses ? field->line_message : field->message,
                                       field->line_value};
    enum schema_outcome outcome;
    while ((outcome = schema_cache_encode(encoder->cache, &field->choice, &input, &field->result)) ==
           SCHEMA_WANTED)
        registry_client_supply(&encoder->registry, encoder->cache);

    if (outcome == SCHEMA_DONE) {
        *bytes = (struct bytes){field->result.data.data, (int32_t)field->result.data.size};
        return true;
    }

    buf_printf(error, "cannot encode the %s by version %d of subject ", FIELD_NAMES[index].data,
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

/* Returns what follows "key" or "value" in the member's name, or null if that begins otherwise. */
static struct str suffix_of(const struct doc *member, int index)
{
    struct str name = member->name, prefix = FIELD_NAMES[index];
    bool is_about_field = name.size >= prefix.size && str_eq((struct str){name.data, prefix.size}, prefix);
    return is_about_field ? (struct str){name.data + prefix.size, name.size - prefix.size} : STR_NULL;
}

/* Notes what `cairn consume --decode` has added about the field. Returns false for any other member. */
static bool take_addition(struct field *field, const struct doc *member, struct str suffix)
{
    if (suffix.size <= 0)
        return false;

    if (str_is(suffix, "_decoded"))
        field->line_value = is_encoded(field) ? member : NULL;
    else if (str_is(suffix, "_message"))
        field->line_message = doc_string(member);
    else
        return str_is(suffix, "_schema_id") || str_is(suffix, "_decode_error");
    return true;
}

/* A key or value that is decoded, or is JSON outside a string, is encoded without being parsed again. */
static void take_value(struct field *field, struct doc *member, struct str suffix)
{
    bool is_plain = suffix.size == 0;
    bool is_json = is_plain && member->kind != DOC_STRING && member->kind != DOC_NULL;
    bool is_replaced = field->line_value && (is_plain || str_is(suffix, "_base64"));
    if (!is_encoded(field) || !(is_json || is_replaced))
        return;

    if (!is_replaced) {
        field->held = *member;
        field->line_value = &field->held;
    }
    member->kind = DOC_NULL;
}

/* Returns the line as json_line_take() reads it, without what the fields have taken. */
static struct doc take_members(struct encoder *encoder, struct json_line *line)
{
    const struct doc *tree = line->tree;
    struct doc *kept = arena_alloc(&line->arena, (tree->count + 1) * sizeof *kept);
    uint32_t count = 0;
    for (uint32_t i = 0; i < tree->count; i++) {
        const struct doc *member = &tree->items[i];
        if (!take_addition(&encoder->fields[KEY], member, suffix_of(member, KEY)) &&
            !take_addition(&encoder->fields[VALUE], member, suffix_of(member, VALUE)))
            kept[count++] = *member;
    }

    for (uint32_t i = 0; i < count; i++)
        for (int index = 0; index < FIELDS; index++)
            take_value(&encoder->fields[index], &kept[i], suffix_of(&kept[i], index));

    /* A decoded key or value is enough for a record. */
    if (!count && (encoder->fields[KEY].line_value || encoder->fields[VALUE].line_value))
        kept[count++] = (struct doc){.kind = DOC_NULL, .name = FIELD_NAMES[VALUE]};
    return (struct doc){.kind = DOC_OBJECT, .count = count, .items = kept};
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
    if (!json_line_parse(line, text, DOC_STRICT, error))
        return false;

    const struct doc object = take_members(encoder, line);
    bool is_read = json_line_take(line, &object, now_ms, error);
    if (is_read) {
        drop_schema_headers(encoder, line);
        is_read = encoder_run(encoder, &line->record, error);
    }

    for (int index = 0; index < FIELDS; index++) {
        encoder->fields[index].line_message = STR_NULL;
        encoder->fields[index].line_value = NULL;
    }
    return is_read;
}
