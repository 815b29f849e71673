/* records.c - see records.h. */
#include "broker/services/registry/records.h"

#include "broker/services/registry/contract.h"
#include "broker/services/registry/text.h"
#include "common/crypto.h"
#include "common/md5.h"

static const char *const KEY_TYPES[ENTRY_OTHER] = {
    [ENTRY_SCHEMA] = "SCHEMA",
    [ENTRY_CONFIG] = "CONFIG",
    [ENTRY_MODE] = "MODE",
    [ENTRY_DELETE_SUBJECT] = "DELETE_SUBJECT",
    [ENTRY_CLEAR_SUBJECT] = "CLEAR_SUBJECT",
    [ENTRY_CONTEXT] = "CONTEXT",
    [ENTRY_HIGHEST_ID] = "NOOP",
};

void entry_set_guid(struct registry_schema *schema)
{
    struct buf rest = {0};
    for (size_t i = 0; i < schema->reference_count; i++) {
        buf_put_str(&rest, schema->references[i].name);
        buf_put_str(&rest, schema->references[i].subject);
        buf_put_u32(&rest, (uint32_t)schema->references[i].version);
    }
    contract_put_hashed(schema->metadata, &rest);
    contract_put_hashed(schema->rule_set, &rest);

    const struct str parts[] = {schema->text, buf_text(&rest)};
    md5_of(parts, countof(parts), schema->guid);
    schema->has_stored_guid = false;
    buf_free(&rest);
}

bool entry_same_references(const struct registry_schema *a, const struct registry_schema *b)
{
    if (a->reference_count != b->reference_count)
        return false;

    for (size_t i = 0; i < a->reference_count; i++) {
        const struct registry_reference *x = &a->references[i], *y = &b->references[i];
        if (x->version != y->version || !str_eq(x->name, y->name) || !str_eq(x->subject, y->subject))
            return false;
    }
    return true;
}

bool entry_same_content(const struct registry_schema *a, const struct registry_schema *b)
{
    return a->type == b->type && str_eq(a->text, b->text) && str_eq(a->metadata, b->metadata) &&
           str_eq(a->rule_set, b->rule_set) && entry_same_references(a, b);
}

static const char *read_references(const struct doc *list, struct arena *arena,
                                   struct registry_schema *schema)
{
    if (!list)
        return NULL;
    if (list->kind != DOC_ARRAY)
        return "references must be a list";

    struct registry_reference *references = arena_alloc(arena, list->count * sizeof *references);
    for (uint32_t i = 0; i < list->count; i++) {
        struct registry_reference *reference = &references[i];
        reference->name = doc_string(doc_get(&list->items[i], "name"));
        reference->subject = doc_string(doc_get(&list->items[i], "subject"));
        if (reference->name.size < 0 || reference->subject.size < 0 ||
            !text_int32(doc_get(&list->items[i], "version"), -1, &reference->version))
            return "each reference needs a name, a subject and a version";
    }

    schema->references = references;
    schema->reference_count = list->count;
    return NULL;
}

const char *entry_read_schema(const struct doc *object, struct arena *arena, struct registry_schema *schema)
{
    const struct doc *type = text_member(object, "schemaType"), *text = text_member(object, "schema");
    *schema = (struct registry_schema){.type = SCHEMA_AVRO, .text = doc_string(text)};
    if (type && !str_is(doc_string(type), "") && !schema_type_parse(doc_string(type), &schema->type))
        return "schemaType must be AVRO, JSON or PROTOBUF";
    if (text && text->kind != DOC_STRING)
        return "the member schema must be a string that holds the schema's text";

    const char *fault = read_references(text_member(object, "references"), arena, schema);
    if (!fault)
        fault = contract_read(CONTRACT_METADATA, doc_get(object, "metadata"), arena, &schema->metadata);
    if (!fault)
        fault = contract_read(CONTRACT_RULES, doc_get(object, "ruleSet"), arena, &schema->rule_set);
    return fault;
}

/* Confluent stores the GUID if it has encrypted properties. Records in topics name the schema by that one. */
static void read_stored_guid(struct str base64, struct registry_schema *schema)
{
    uint8_t guid[SCHEMA_GUID_SIZE];
    size_t size = 0;
    if (str_empty(base64) || !base64_read(base64, guid, sizeof guid, &size) || size != sizeof guid)
        return;

    schema->has_stored_guid = memcmp(schema->guid, guid, sizeof guid) != 0;
    memcpy(schema->guid, guid, sizeof guid);
}

static const char *read_version(const struct doc *value, struct arena *arena, struct entry *entry)
{
    if (!text_int32(doc_get(value, "id"), 0, &entry->id))
        return "it has no id";

    const char *fault = entry_read_schema(value, arena, &entry->schema);
    if (fault || entry->schema.text.size < 0)
        return fault ? fault : "it has no schema";

    entry->is_deleted = doc_is(doc_get(value, "deleted"), DOC_TRUE);
    entry_set_guid(&entry->schema);
    read_stored_guid(doc_string(doc_get(value, "md5")), &entry->schema);
    return NULL;
}

static const char *read_config(const struct doc *value, struct arena *arena, struct settings *config)
{
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        const char *fault = settings_read(i, doc_get(value, settings_name(i)), arena, &config->values[i]);
        if (fault)
            return arena_printf(arena, "%s is invalid: %s", settings_name(i), fault).data;
    }
    return NULL;
}

static const char *read_value(const struct doc *value, struct arena *arena, struct entry *entry)
{
    if (value->kind != DOC_OBJECT)
        return "it is no JSON object";

    switch (entry->key.kind) {
    case ENTRY_SCHEMA: return read_version(value, arena, entry);
    case ENTRY_CONFIG: return read_config(value, arena, &entry->config);
    case ENTRY_MODE:
        /* A mode that Cairn does not have, such as FORWARD, must not permit changes. */
        entry->mode = settings_mode(doc_string(doc_get(value, "mode")));
        entry->mode = entry->mode ? entry->mode : SUBJECT_READONLY;
        return NULL;
    case ENTRY_DELETE_SUBJECT:
        return text_int32(doc_get(value, "version"), 0, &entry->deleted_up_to) ? NULL : "it has no version";
    case ENTRY_HIGHEST_ID:
        text_int32(doc_get(value, "promotedEpoch"), 0, &entry->promoted_epoch);
        text_int32(doc_get(value, "fork"), 0, &entry->fork);
        return text_int32(doc_get(value, "id"), 0, &entry->id) ? NULL : "it has no id";
    default: return NULL;
    }
}

static const char *read_key(const struct doc *object, struct entry_key *key)
{
    struct str type = doc_string(doc_get(object, "keytype"));
    if (type.size < 0)
        return "it has no keytype";

    enum entry_kind kind = 0;
    while (kind < ENTRY_OTHER && !str_is(type, KEY_TYPES[kind]))
        kind++;

    struct str subject = doc_string(doc_get(object, "subject"));
    struct str context = doc_string(doc_get(object, kind == ENTRY_CONTEXT ? "context" : "highestIdOf"));
    if (kind == ENTRY_OTHER || (kind == ENTRY_HIGHEST_ID && context.size < 0))
        return NULL;

    bool is_of_context = kind == ENTRY_CONTEXT || kind == ENTRY_HIGHEST_ID;
    key->subject = subject_split(is_of_context ? STR_NULL : subject);
    if (is_of_context && (context.size < 0 || !subject_parse_context(context, &key->subject.context)))
        return "it has no valid context";
    if (kind == ENTRY_SCHEMA && !text_int32(doc_get(object, "version"), 1, &key->version))
        return "it has no version";

    key->kind = kind;
    return NULL;
}

/* Redpanda writes the offset that it expects into the key. At another offset, the write has lost a race. */
static bool has_lost_race(const struct doc *key, int64_t offset)
{
    int64_t expected = 0;
    return doc_int64(doc_get(key, "seq"), &expected) && expected != offset;
}

static const struct doc *parse_part(const char *part, struct str text, struct arena *arena, struct buf *why)
{
    enum err err = OK;
    struct buf reason = {0};
    const struct doc *value = doc_parse(text.size < 0 ? STR("") : text, DOC_STRICT, arena, &err, &reason);
    if (!value)
        buf_printf(why, "The %s cannot be read. %.*s", part, STR_ARG(buf_text(&reason)));
    buf_free(&reason);
    return value;
}

bool entry_read(const struct registry_record *record, int64_t offset, struct arena *arena,
                struct entry *entry, struct buf *why)
{
    *entry = (struct entry){.key.kind = ENTRY_OTHER, .is_tombstone = true};
    const struct doc *key = parse_part("key", record->key, arena, why);
    const char *fault = key ? read_key(key, &entry->key) : NULL;
    if (fault)
        buf_printf(why, "The key cannot be read: %s.", fault);
    if (!key || fault)
        return false;

    if (record->value.size >= 0 && has_lost_race(key, offset))
        entry->key.kind = ENTRY_OTHER;
    if (record->value.size < 0 || entry->key.kind == ENTRY_OTHER)
        return true;

    const struct doc *value = parse_part("value", record->value, arena, why);
    fault = value ? read_value(value, arena, entry) : NULL;
    if (fault)
        buf_printf(why, "The value of a %s record cannot be read: %s.", KEY_TYPES[entry->key.kind], fault);
    entry->is_tombstone = !value || fault;
    return !entry->is_tombstone;
}

static void put_context(struct buf *out, const char *name, struct str context)
{
    struct buf text = {0};
    text_put(&text, ".");
    buf_put_str(&text, context);
    text_put_string(out, name, buf_text(&text));
    buf_free(&text);
}

static bool is_global(const struct entry_key *key)
{
    return key->kind != ENTRY_SCHEMA && key->kind != ENTRY_DELETE_SUBJECT && !key->subject.context.size &&
           !key->subject.name.size;
}

/* The members that a key and its value share. */
static void put_identity(struct buf *out, const struct entry_key *key)
{
    if (key->kind == ENTRY_CONTEXT) {
        text_put_string(out, "tenant", STR("default"));
        put_context(out, "context", key->subject.context);
    } else if (key->kind != ENTRY_HIGHEST_ID) {
        text_put_name(out, "subject");
        if (is_global(key))
            text_put(out, "null");
        else
            subject_put_json(out, key->subject);
    }

    if (key->kind == ENTRY_SCHEMA)
        text_put_number(out, "version", key->version);
}

void entry_put_key(struct buf *out, const struct entry_key *key)
{
    verify(key->kind < ENTRY_OTHER);
    text_put(out, "{");
    text_put_string(out, "keytype", str_of(KEY_TYPES[key->kind]));
    put_identity(out, key);
    text_put_number(out, "magic", key->kind == ENTRY_SCHEMA);
    if (key->kind == ENTRY_HIGHEST_ID)
        put_context(out, "highestIdOf", key->subject.context);
    text_put(out, "}");
}

void entry_put_schema(struct buf *out, const struct registry_schema *schema)
{
    if (schema->reference_count) {
        text_put_json(out, "references", STR("["));
        for (size_t i = 0; i < schema->reference_count; i++) {
            text_put_comma(out);
            text_put(out, "{");
            text_put_string(out, "name", schema->references[i].name);
            text_put_string(out, "subject", schema->references[i].subject);
            text_put_number(out, "version", schema->references[i].version);
            text_put(out, "}");
        }
        text_put(out, "]");
    }

    text_put_json(out, "metadata", schema->metadata);
    text_put_json(out, "ruleSet", schema->rule_set);
    text_put_string(out, "schema", schema->text);
}

static void put_version(struct buf *out, const struct entry *entry)
{
    text_put_number(out, "id", entry->id);
    if (entry->schema.has_stored_guid) {
        text_put_json(out, "md5", STR("\""));
        buf_put_base64(out, entry->schema.guid, SCHEMA_GUID_SIZE);
        text_put(out, "\"");
    }
    if (entry->schema.type != SCHEMA_AVRO)
        text_put_string(out, "schemaType", str_of(schema_type_name(entry->schema.type)));

    entry_put_schema(out, &entry->schema);
    text_put_json(out, "deleted", entry->is_deleted ? STR("true") : STR("false"));
}

void entry_put_value(struct buf *out, const struct entry *entry)
{
    text_put(out, "{");
    if (!is_global(&entry->key) || entry->key.kind == ENTRY_CONTEXT)
        put_identity(out, &entry->key);

    switch (entry->key.kind) {
    case ENTRY_SCHEMA: put_version(out, entry); break;
    case ENTRY_CONFIG: settings_put(out, &entry->config, settings_name(SETTING_LEVEL)); break;
    case ENTRY_MODE: text_put_string(out, "mode", str_of(settings_mode_name(entry->mode))); break;
    case ENTRY_DELETE_SUBJECT: text_put_number(out, "version", entry->deleted_up_to); break;
    case ENTRY_HIGHEST_ID:
        text_put_number(out, "id", entry->id);
        if (entry->promoted_epoch)
            text_put_number(out, "promotedEpoch", entry->promoted_epoch);
        if (entry->fork)
            text_put_number(out, "fork", entry->fork);
        break;
    default: break;
    }
    text_put(out, "}");
}
