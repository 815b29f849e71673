/* schema_cache.c - see schema_cache.h. */
#include "broker/base/schema/schema_cache.h"

#include "broker/base/schema/json_doc.h"
#include "broker/base/schema/proto_message_name.h"
#include "common/map.h"
#include "common/utf8.h"

enum {
    PARSED_WEIGHT = 4, /* A parsed schema counts as so many times the texts that it was made from. */
    MESSAGE_MAX = 1000,
    HTTP_OK = 200,
};

/* The registry's response to one target. */
struct entry {
    struct arena arena;
    struct buf failure; /* Not empty: the schema cannot be used. */
    int32_t id;
    struct str context_subject; /* Its subject, if that is not in the default context. */
    bool is_reported;           /* A result has named that subject in `why`. */
    struct schema_source source;
    struct schema_reference *references;
    struct str *targets; /* Of the references. */
    size_t linked_count; /* So many references have their source. */
    size_t total_size;   /* Of its text and those of the linked references, up to SCHEMA_TOTAL_MAX. */
    struct schema *parsed;
};

struct schema_cache {
    struct map entries; /* Target -> struct entry. */
    size_t bytes;
    struct buf wanted;
    struct buf root;                 /* The target for which the last schemas were wanted... */
    size_t root_count, root_bytes;   /* ...and how many responses and bytes that has brought. */
    struct buf target, joined_bytes; /* Scratch space. */
};

static void set_text(struct buf *buf, struct str text)
{
    buf->size = 0;
    buf_put(buf, text.data, (size_t)text.size);
}

void schema_put_segment(struct buf *target, struct str segment)
{
    for (int32_t i = 0; i < segment.size; i++) {
        uint8_t c = (uint8_t)segment.data[i];
        bool is_letter = (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
        if (is_letter || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.')
            buf_put_u8(target, c);
        else
            buf_printf(target, "%%%02X", c);
    }
}

/* ---- entries ---- */

struct schema_cache *schema_cache_new(void)
{
    return mem_zalloc(sizeof(struct schema_cache));
}

static void forget_all(struct schema_cache *cache)
{
    struct entry *entry;
    for (size_t at = 0; map_next(&cache->entries, &at, (void *)&entry);) {
        schema_free(entry->parsed);
        buf_free(&entry->failure);
        arena_free(&entry->arena);
        mem_free(entry);
    }

    map_free(&cache->entries);
    cache->entries = (struct map){0};
    cache->bytes = 0;
}

void schema_cache_free(struct schema_cache *cache)
{
    if (!cache)
        return;

    forget_all(cache);
    buf_free(&cache->wanted);
    buf_free(&cache->root);
    buf_free(&cache->target);
    buf_free(&cache->joined_bytes);
    mem_free(cache);
}

struct str schema_cache_wanted(const struct schema_cache *cache)
{
    return buf_text(&cache->wanted);
}

/* The part of ":.name:subject" that names the context, or an empty text. */
static struct str context_of(struct str subject)
{
    if (subject.size < 3 || memcmp(subject.data, ":.", 2) != 0)
        return STR("");

    const char *end = memchr(subject.data + 2, ':', (size_t)subject.size - 2);
    return end ? (struct str){subject.data, (int32_t)(end - subject.data) + 1} : STR("");
}

/* A reference without a context is in that of the schema that has it. */
static bool read_reference(struct entry *entry, size_t index, const struct doc *reference, struct str context)
{
    struct str name = doc_string(doc_get(reference, "name"));
    struct str subject = doc_string(doc_get(reference, "subject"));
    int64_t version;
    if (name.size < 0 || subject.size < 0 || !doc_int64(doc_get(reference, "version"), &version))
        return false;

    struct buf target = {0};
    buf_printf(&target, "/subjects/");
    if (str_empty(context_of(subject)))
        schema_put_segment(&target, context);
    schema_put_segment(&target, subject);
    buf_printf(&target, "/versions/%lld?deleted=true", (long long)version);

    entry->references[index].name = arena_str(&entry->arena, name);
    entry->targets[index] = arena_str(&entry->arena, buf_text(&target));
    buf_free(&target);
    return true;
}

static bool read_schema(struct entry *entry, const struct doc *body)
{
    struct str text = doc_string(doc_get(body, "schema")), type = doc_string(doc_get(body, "schemaType"));
    if (text.size < 0 || (type.size > 0 && !schema_type_parse(type, &entry->source.type)))
        return false;

    int64_t id;
    if (doc_int64(doc_get(body, "id"), &id) && id >= 0 && id <= INT32_MAX)
        entry->id = (int32_t)id;
    entry->source.text = arena_str(&entry->arena, text);
    entry->total_size = (size_t)text.size;

    struct str subject = doc_string(doc_get(body, "subject")), context = context_of(subject);
    if (!str_empty(context))
        entry->context_subject = arena_str(&entry->arena, subject);

    const struct doc *references = doc_get(body, "references");
    size_t count = doc_is(references, DOC_ARRAY) ? references->count : 0;
    if (count == 0 || count > SCHEMA_REFERENCES_MAX)
        return count == 0;

    entry->references = arena_zalloc(&entry->arena, count * sizeof *entry->references);
    entry->targets = arena_zalloc(&entry->arena, count * sizeof *entry->targets);
    entry->source.references = entry->references;
    entry->source.reference_count = count;

    for (size_t i = 0; i < count; i++)
        if (!read_reference(entry, i, &references->items[i], context))
            return false;
    return true;
}

static void read_response(struct entry *entry, int status, struct str body)
{
    struct arena arena = {0};
    struct buf ignored = {0};
    enum err err;
    const struct doc *json = status ? doc_parse(body, DOC_STRICT, &arena, &err, &ignored) : NULL;
    struct str message = status ? doc_string(doc_get(json, "message")) : body;

    if (status != HTTP_OK && message.size > 0)
        buf_printf(&entry->failure, "%.*s", STR_ARG(utf8_front(message, MESSAGE_MAX)));
    if (status != HTTP_OK && !entry->failure.size)
        buf_printf(&entry->failure, "The schema registry responded with status %d.", status);
    if (status == HTTP_OK && !read_schema(entry, json))
        buf_printf(&entry->failure, "The schema registry's response has no valid schema.");

    buf_free(&ignored);
    arena_free(&arena);
}

void schema_cache_put(struct schema_cache *cache, int status, struct str body)
{
    struct str target = schema_cache_wanted(cache);
    verify(target.size > 0);
    verify(!map_get_str(&cache->entries, target));

    struct entry *entry = mem_zalloc(sizeof *entry);
    entry->id = -1;
    read_response(entry, status, body);
    map_put_str(&cache->entries, target, entry);

    size_t size = entry->arena.total + entry->failure.size + (size_t)target.size;
    cache->bytes += size;
    cache->root_bytes += entry->total_size;
    cache->root_count++;
    cache->wanted.size = 0;
}

/* ---- resolving references ---- */

static enum schema_outcome want(struct schema_cache *cache, struct str target, struct buf *why)
{
    if (cache->root_count > SCHEMA_REFERENCES_MAX || cache->root_bytes > SCHEMA_TOTAL_MAX) {
        buf_printf(why, "The schema has more than %d references, or more than %d bytes with them.",
                   SCHEMA_REFERENCES_MAX, SCHEMA_TOTAL_MAX);
        return SCHEMA_FAILED;
    }

    set_text(&cache->wanted, target);
    return SCHEMA_WANTED;
}

/* A cycle ends at the depth limit. What is linked stays so, so each reference is followed once. */
static enum schema_outcome link_entry(struct schema_cache *cache, struct entry *entry, int depth,
                                      struct buf *why)
{
    if (entry->failure.size) {
        buf_put(why, entry->failure.data, entry->failure.size);
        return SCHEMA_FAILED;
    }
    if (depth > SCHEMA_DEPTH_MAX) {
        buf_printf(why, "The references form a cycle, or a chain of more than %d.", SCHEMA_DEPTH_MAX);
        return SCHEMA_FAILED;
    }

    for (; entry->linked_count < entry->source.reference_count; entry->linked_count++) {
        struct str target = entry->targets[entry->linked_count];
        struct entry *referred = map_get_str(&cache->entries, target);
        if (!referred)
            return want(cache, target, why);

        enum schema_outcome outcome = link_entry(cache, referred, depth + 1, why);
        if (outcome != SCHEMA_DONE)
            return outcome;

        entry->references[entry->linked_count].source = &referred->source;
        entry->total_size += referred->total_size;
        if (entry->total_size > SCHEMA_TOTAL_MAX)
            entry->total_size = SCHEMA_TOTAL_MAX;
    }
    return SCHEMA_DONE;
}

static void begin_root(struct schema_cache *cache, struct str target)
{
    if (str_eq(buf_text(&cache->root), target))
        return;

    set_text(&cache->root, target);
    cache->root_count = 0;
    cache->root_bytes = 0;
}

/* Finds the parsed schema of cache->target. */
static enum schema_outcome find_schema(struct schema_cache *cache, struct entry **found, struct buf *why)
{
    struct str target = buf_text(&cache->target);
    struct entry *entry = map_get_str(&cache->entries, target);
    *found = entry;
    if (entry && entry->parsed)
        return SCHEMA_DONE;

    begin_root(cache, target);
    if (!entry) {
        if (cache->entries.count >= SCHEMA_CACHE_ENTRIES_MAX || cache->bytes > SCHEMA_CACHE_BYTES_MAX)
            forget_all(cache);
        return want(cache, target, why);
    }

    enum schema_outcome outcome = link_entry(cache, entry, 0, why);
    if (outcome == SCHEMA_DONE && schema_parse(&entry->source, SCHEMA_STORED, &entry->parsed, why))
        outcome = SCHEMA_FAILED;
    if (outcome == SCHEMA_DONE)
        cache->bytes += PARSED_WEIGHT * entry->total_size;
    if (outcome == SCHEMA_FAILED)
        set_text(&entry->failure, buf_text(why));
    return outcome;
}

/* ---- records ---- */

void schema_result_free(struct schema_result *result)
{
    buf_free(&result->data);
    buf_free(&result->why);
    buf_free(&result->message);
    buf_free(&result->context_subject);
}

static void begin_result(struct schema_result *result)
{
    result->data.size = 0;
    result->why.size = 0;
    result->message.size = 0;
    result->context_subject.size = 0;
    result->type = SCHEMA_AVRO;
    result->id = -1;
}

/* The subject lets the registry find an id in another context than the default one. */
static void name_target(struct buf *target, const struct schema_field *field, const struct schema_id *id)
{
    target->size = 0;
    if (id->is_guid) {
        char guid[SCHEMA_GUID_TEXT_SIZE];
        schema_guid_print(id->guid, guid);
        buf_printf(target, "/schemas/guids/%s?withId=true", guid);
        return;
    }

    buf_printf(target, "/schemas/ids/%d?subject=", id->id);
    schema_put_segment(target, field->topic);
    buf_printf(target, "%s", field->is_key ? "-key" : "-value");
}

/* With a header, Protobuf's message indexes are in the header and the message is in the data. */
static struct str payload_after_header(struct schema_cache *cache, struct str indexes, struct str data)
{
    if (indexes.size == 0)
        return data;

    set_text(&cache->joined_bytes, indexes);
    buf_put(&cache->joined_bytes, data.data, (size_t)data.size);
    return buf_text(&cache->joined_bytes);
}

/*
 * A record does not say in which context its id was given. So each result names another context's subject,
 * and the first one has a caveat in `why`, although the outcome is SCHEMA_DONE.
 */
static void report_context(struct entry *entry, struct schema_result *result)
{
    set_text(&result->context_subject, entry->context_subject);
    if (str_empty(entry->context_subject) || entry->is_reported)
        return;

    buf_printf(&result->why,
               "id %d is decoded by the subject %.*s, which is wrong for records that got this id in the "
               "default context",
               result->id, STR_ARG(utf8_front(entry->context_subject, MESSAGE_MAX)));
    entry->is_reported = true;
}

bool schema_field_id(const struct schema_field *field, struct schema_id *id)
{
    return field->data.size >= 0 && (schema_id_read(field->header, id) || schema_id_read(field->data, id));
}

struct str schema_cache_payload(struct schema_cache *cache, const struct schema_field *field,
                                const struct schema_id *id)
{
    struct schema_id in_header;
    return schema_id_read(field->header, &in_header) ? payload_after_header(cache, id->rest, field->data)
                                                     : id->rest;
}

enum schema_outcome schema_cache_find(struct schema_cache *cache, const struct schema_field *field,
                                      struct schema_found *found, struct buf *why)
{
    struct schema_id id;
    struct entry *entry;
    if (!schema_field_id(field, &id))
        return SCHEMA_ABSENT;

    name_target(&cache->target, field, &id);
    enum schema_outcome outcome = find_schema(cache, &entry, why);
    *found = (struct schema_found){.id = id.id};
    if (outcome == SCHEMA_DONE)
        *found = (struct schema_found){entry->parsed, id.is_guid ? entry->id : id.id};
    return outcome;
}

enum schema_outcome schema_cache_choose(struct schema_cache *cache, const struct schema_choice *choice,
                                        struct schema_found *found, struct buf *why)
{
    cache->target.size = 0;
    buf_put_str(&cache->target, STR("/subjects/"));
    schema_put_segment(&cache->target, choice->subject);
    buf_put_str(&cache->target, STR("/versions/"));
    buf_put_decimal(&cache->target, choice->version);

    struct entry *entry;
    enum schema_outcome outcome = find_schema(cache, &entry, why);
    *found = (struct schema_found){.id = -1};
    if (outcome == SCHEMA_DONE)
        *found = (struct schema_found){entry->parsed, entry->id};
    return outcome;
}

enum schema_outcome schema_cache_decode(struct schema_cache *cache, const struct schema_field *field,
                                        struct schema_result *result)
{
    begin_result(result);
    struct schema_id id;
    if (!schema_field_id(field, &id))
        return SCHEMA_ABSENT;

    result->id = id.id;
    name_target(&cache->target, field, &id);
    struct entry *entry;
    enum schema_outcome outcome = find_schema(cache, &entry, &result->why);
    if (outcome != SCHEMA_DONE)
        return outcome;

    result->type = entry->source.type;
    struct str payload = schema_cache_payload(cache, field, &id);
    if (schema_decode(entry->parsed, payload, &result->data, &result->why)) {
        result->data.size = 0;
        return SCHEMA_FAILED;
    }

    set_text(&result->message, proto_message_name(entry->parsed, payload));
    if (!id.is_guid)
        report_context(entry, result);
    return SCHEMA_DONE;
}

enum schema_outcome schema_cache_encode(struct schema_cache *cache, const struct schema_choice *choice,
                                        const struct schema_input *input, struct schema_result *result)
{
    begin_result(result);
    struct schema_found found;
    enum schema_outcome outcome = schema_cache_choose(cache, choice, &found, &result->why);
    if (outcome != SCHEMA_DONE)
        return outcome;
    if (found.id < 0) {
        buf_printf(&result->why, "The schema registry's response has no schema id.");
        return SCHEMA_FAILED;
    }

    verify(found.schema != NULL);
    result->type = found.schema->type;
    result->id = found.id;
    if (input->message.size > 0 && result->type != SCHEMA_PROTOBUF) {
        buf_printf(&result->why, "A message name is only for Protobuf, but the schema is of type %s.",
                   schema_type_name(result->type));
        return SCHEMA_FAILED;
    }

    buf_put_u8(&result->data, 0);
    buf_put_u32(&result->data, (uint32_t)found.id);
    if (!schema_encode(found.schema, input, &result->data, &result->why))
        return SCHEMA_DONE;

    result->data.size = 0;
    return SCHEMA_FAILED;
}
