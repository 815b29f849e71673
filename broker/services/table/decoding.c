/* decoding.c - see decoding.h. */
#include "broker/services/table/decoding.h"

#include "broker/base/schema/connect_shape.h"
#include "broker/base/schema/proto_message_name.h"
#include "broker/services/table/format/envelope.h"
#include "common/encoding.h"

enum { BINDINGS_SIZE_MAX = 16 * 1024 * 1024, KEY_COLUMNS_MAX = 64 };

struct bound_schema { /* At most one of the two is set. */
    const struct binding *binding;
    struct str error;
};

/* Where a shape comes from. One of the three is set. */
struct shape_source {
    struct schema_found found;
    struct str payload;
    const struct doc *connect_schema;
    const struct doc *key;
};

static bool is_event(const struct decoding *self, const struct part_decoder *part)
{
    return self->mode == TABLE_UPSERTS_DEBEZIUM && !part->is_key;
}

/* ---- bindings ---- */

static void forget_bindings(struct decoding *self)
{
    map_free(&self->bindings);
    arena_free(&self->binding_arena);
    self->bindings = (struct map){0};
    self->value.last_bound = self->key.last_bound = NULL;
}

void decoding_take_columns(struct decoding *decoding)
{
    verify(decoding->next_columns != NULL);
    forget_bindings(decoding);
    columns_free(decoding->columns);
    decoding->columns = decoding->next_columns;
    decoding->next_columns = NULL;
}

/* NULL: `why` has the reason, or is empty if there is nothing to decode. */
static struct shape *shape_of(struct decoding *self, const struct part_decoder *part,
                              const struct shape_source *source, struct buf *why)
{
    const struct shape_request request = {source->found.schema, source->payload,
                                          self->mode == TABLE_UPSERTS_DEBEZIUM};
    if (source->key)
        return shape_of_json_key(source->key, &self->binding_arena);

    struct shape *shape = source->connect_schema
                              ? connect_shape(source->connect_schema, &self->binding_arena, why)
                              : schema_shape(&request, &self->binding_arena, why);
    if (shape && is_event(self, part) && !(shape = envelope_row_shape(shape)))
        buf_printf(why, NO_ENVELOPE);
    if (shape && source->found.id > 0)
        shape->schema_id = source->found.id;
    return shape;
}

/* Keys without a schema may have any members, and must leave room for the values' columns. */
static bool has_too_many_of_key(const struct columns *columns)
{
    int32_t count = 0;
    for (const struct column *column = columns->root->first_child; column; column = column->next)
        count += column->is_of_key;
    return count > KEY_COLUMNS_MAX;
}

/* The open file keeps its columns, so a clone is tried first. */
static enum decoding_result try_shape(struct decoding *self, const struct binding_request *request,
                                      struct buf *why)
{
    struct columns *clone = columns_clone(self->columns);
    struct arena arena = {0};
    const struct binding *binding;

    enum binding_result result = binding_make(clone, request, &arena, &binding);
    bool is_changed = result == BINDING_EVOLVED || result == BINDING_CONVERTED;
    if (result == BINDING_TOO_WIDE)
        buf_printf(why, "With this schema the table would have more than %d columns.", COLUMNS_MAX);
    else if (has_too_many_of_key(clone))
        buf_printf(why, "With this key the table would have more than %d columns for keys.", KEY_COLUMNS_MAX);
    else if (is_changed && binding_make(clone, request, &arena, &binding) != BINDING_FITS)
        buf_printf(why, "The schema's fields cannot be told apart by their names.");

    arena_free(&arena);
    if (!is_changed || why->size) {
        columns_free(clone);
        return DECODING_READY;
    }

    self->next_columns = clone;
    return result == BINDING_CONVERTED ? DECODING_CONVERTS : DECODING_EVOLVES;
}

static enum decoding_result bind_schema(struct decoding *self, const struct part_decoder *part,
                                        const struct shape_source *source, struct bound_schema *bound)
{
    struct buf why = {0};
    const struct binding_request request = {shape_of(self, part, source, &why), part->is_key, self->is_typed};
    enum decoding_result result = request.shape ? try_shape(self, &request, &why) : DECODING_READY;

    *bound = (struct bound_schema){.error = arena_str(&self->binding_arena, buf_text(&why))};
    if (request.shape && result == DECODING_READY && !why.size)
        binding_make(self->columns, &request, &self->binding_arena, &bound->binding);
    buf_free(&why);
    return result;
}

/* The name tells one schema from all others. It begins with a letter for the kind of source. */
static void begin_name(struct decoding *self, const struct part_decoder *part, char kind)
{
    self->name.size = 0;
    buf_put_u8(&self->name, (uint8_t)kind);
    buf_put_u8(&self->name, part->is_key);
}

static void use_last_binding(const struct decoding *self, const struct part_decoder *part,
                             struct row_part *out)
{
    out->binding = part->last_bound->binding;
    out->error = part->last_bound->error;
    out->is_event = is_event(self, part);
}

/* It binds the schema that has `self->name`. */
static enum decoding_result find_binding(struct decoding *self, struct part_decoder *part,
                                         const struct shape_source *source, struct row_part *out)
{
    struct str name = buf_text(&self->name);
    if (!part->last_bound || !str_eq(name, buf_text(&part->last_name))) {
        struct bound_schema *bound = map_get_str(&self->bindings, name);
        if (!bound) {
            bound = arena_alloc(&self->binding_arena, sizeof *bound);
            enum decoding_result result = bind_schema(self, part, source, bound);
            if (result != DECODING_READY)
                return result;

            /* The map keeps a copy of the name, which then counts toward the limit. */
            map_put_str(&self->bindings, arena_str(&self->binding_arena, name), bound);
        }

        part->last_bound = bound;
        part->last_name.size = part->connect_head.size = 0;
        buf_put_str(&part->last_name, name);
    }

    use_last_binding(self, part, out);
    return DECODING_READY;
}

/* ---- the registry ---- */

static enum decoding_result want_schema(struct decoding *self, struct part_decoder *part)
{
    /* The cache may have forgotten its schemas to make room. */
    part->last_found.schema = NULL;
    part->knows_subject = false;
    self->wanting = part->cache;
    return DECODING_WANTS_SCHEMA;
}

/* false: the cache wants a schema first. */
static bool find_subject(struct decoding *self, struct part_decoder *part)
{
    if (part->knows_subject || self->lacks_registry)
        return true;

    struct buf subject = {0}, ignored = {0};
    buf_printf(&subject, "%.*s-%s", STR_ARG(self->topic), part->is_key ? "key" : "value");
    enum schema_outcome outcome = schema_cache_choose(
        part->cache, &(struct schema_choice){buf_text(&subject), -1}, &part->latest, &ignored);

    part->knows_subject = outcome != SCHEMA_WANTED;
    part->has_subject = outcome == SCHEMA_DONE;
    if (part->has_subject && part->latest.schema->type != SCHEMA_JSON)
        part->latest.schema = NULL;

    buf_free(&subject);
    buf_free(&ignored);
    return part->knows_subject;
}

static bool is_last_id(const struct part_decoder *part, const struct schema_id *id)
{
    return part->last_found.schema && id->id == part->last_id.id && id->is_guid == part->last_id.is_guid &&
           (!id->is_guid || memcmp(id->guid, part->last_id.guid, SCHEMA_GUID_SIZE) == 0);
}

static enum decoding_result prepare_by_id(struct decoding *self, struct part_decoder *part,
                                          const struct schema_field *field, const struct schema_id *id,
                                          struct row_part *out)
{
    struct buf *why = part->is_key ? &self->key_why : &self->why;
    if (self->lacks_registry) {
        out->error = STR("The value names a schema, but the cluster has no schema registry.");
        return DECODING_READY;
    }

    if (!is_last_id(part, id)) {
        why->size = 0;
        part->last_id = *id;
        enum schema_outcome outcome = schema_cache_find(part->cache, field, &part->last_found, why);
        if (outcome == SCHEMA_WANTED)
            return want_schema(self, part);

        if (outcome != SCHEMA_DONE) {
            out->error = buf_text(why);
            part->knows_subject = false;
            return DECODING_READY;
        }
    }

    out->schema = part->last_found.schema;
    out->payload = schema_cache_payload(part->cache, field, id);
    const struct proto_message *message = proto_message_of(out->schema, out->payload);
    if (out->schema->type == SCHEMA_PROTOBUF && !message) {
        out->error = STR("The message indexes name no message of the schema.");
        return DECODING_READY;
    }

    begin_name(self, part, 'i');
    buf_put_u32(&self->name, (uint32_t)id->id);
    buf_put(&self->name, id->guid, id->is_guid ? SCHEMA_GUID_SIZE : 0);
    buf_put_str(&self->name, message ? proto_message_name(out->schema, out->payload) : STR(""));
    return find_binding(self, part,
                        &(struct shape_source){.found = part->last_found, .payload = out->payload}, out);
}

/* ---- JSON without the wire format ---- */

static bool begins_with(struct str text, struct str head)
{
    return head.size > 0 && text.size > head.size && memcmp(text.data, head.data, (size_t)head.size) == 0;
}

/* Only the first member's name is read, so that other JSON costs next to nothing. */
static bool may_be_from_connect(struct str text)
{
    const char *quote = memchr(text.data, '"', (size_t)text.size);
    const struct str rest = {quote, quote ? (int32_t)(text.data + text.size - quote) : 0};
    return begins_with(rest, STR("\"schema\"")) || begins_with(rest, STR("\"payload\""));
}

static bool may_be_json(struct str text)
{
    text = encoding_skip_mark(text);
    int32_t at = 0;
    while (at < text.size && (text.data[at] == ' ' || (text.data[at] >= '\t' && text.data[at] <= '\r')))
        at++;
    return at < text.size && (text.data[at] == '{' || text.data[at] == '[');
}

/* JsonConverter repeats a schema that is often ten times the payload's size, so it is parsed only once. */
static bool prepare_like_last(struct decoding *self, struct part_decoder *part, struct str text,
                              struct row_part *out)
{
    struct str head = buf_text(&part->connect_head);
    struct doc_error ignored;
    if (!part->last_bound || !begins_with(text, head) || text.data[text.size - 1] != '}')
        return false;

    struct str payload = {text.data + head.size, text.size - head.size - 1};
    out->json = doc_read(payload, DOC_STRICT, &part->json_arena, &ignored);
    if (out->json)
        use_last_binding(self, part, out);
    return out->json != NULL;
}

static enum decoding_result prepare_by_connect(struct decoding *self, struct part_decoder *part,
                                               struct str text, const struct doc *json, struct row_part *out)
{
    const struct str opening = STR("{\"schema\":"), closing = STR(",\"payload\":");
    const struct doc *schema = doc_get(json, "schema");
    out->json = doc_get(json, "payload");

    begin_name(self, part, 'c');
    size_t start = self->name.size;
    doc_print(schema, DOC_AS_WRITTEN, &self->name);
    enum decoding_result result =
        find_binding(self, part, &(struct shape_source){.connect_schema = schema}, out);
    if (result != DECODING_READY)
        return result;

    part->connect_head.size = 0;
    buf_put_str(&part->connect_head, opening);
    buf_put(&part->connect_head, self->name.data + start, self->name.size - start);
    buf_put_str(&part->connect_head, closing);
    if (!begins_with(text, buf_text(&part->connect_head)))
        part->connect_head.size = 0;
    return DECODING_READY;
}

static bool is_from_connect(const struct doc *json)
{
    return doc_is(json, DOC_OBJECT) && json->count == 2 && doc_get(json, "payload") &&
           doc_is(doc_get(doc_get(json, "schema"), "type"), DOC_STRING);
}

static enum decoding_result prepare_json_key(struct decoding *self, struct part_decoder *part,
                                             const struct doc *json, struct row_part *out)
{
    begin_name(self, part, 'k');
    for (uint32_t i = 0; i < json->count && i < SHAPE_KEY_MEMBERS_MAX; i++) {
        buf_put(&self->name, json->items[i].name.data, (size_t)json->items[i].name.size + 1);
        buf_put_u8(&self->name, (uint8_t)shape_kind_of_json(&json->items[i]));
    }

    out->json = json;
    return find_binding(self, part, &(struct shape_source){.key = json}, out);
}

/* Without a schema, an event's row is JSON text. */
static void prepare_json_event(struct decoding *self, const struct doc *json, struct row *row)
{
    const struct doc *after = envelope_row_json(json);
    row->is_delete = doc_is(after, DOC_NULL);
    if (!after)
        row->value.error = STR(NO_ENVELOPE);
    if (!after || row->is_delete)
        return;

    self->text.size = 0;
    doc_print(after, DOC_AS_WRITTEN, &self->text);
    row->text = buf_text(&self->text);
}

static enum decoding_result prepare_json(struct decoding *self, struct part_decoder *part, struct str text,
                                         struct row *row)
{
    struct row_part *out = part->is_key ? &row->key : &row->value;
    if (prepare_like_last(self, part, text, out))
        return DECODING_READY;

    bool may_be_connect = may_be_from_connect(text);
    struct doc_error error = {0};
    const struct doc *json = may_be_connect ? doc_read(text, DOC_STRICT, &part->json_arena, &error) : NULL;
    if (is_from_connect(json))
        return prepare_by_connect(self, part, text, json, out);
    if (!find_subject(self, part))
        return want_schema(self, part);

    const struct schema *schema = self->lacks_registry ? NULL : part->latest.schema;
    if (!may_be_connect && (schema || part->is_key || is_event(self, part)))
        json = doc_read(text, DOC_STRICT, &part->json_arena, &error);

    if (schema && json) {
        out->json = json;
        row->schema_id = part->is_key ? row->schema_id : part->latest.id;
        begin_name(self, part, 's');
        return find_binding(self, part, &(struct shape_source){.found = part->latest}, out);
    }
    if (part->is_key)
        return doc_is(json, DOC_OBJECT) ? prepare_json_key(self, part, json, out) : DECODING_READY;

    if (schema)
        out->error = arena_printf(&part->json_arena, "The value is not valid JSON: %s.", error.reason);
    else if (is_event(self, part))
        prepare_json_event(self, json, row);
    return DECODING_READY;
}

/* ---- records ---- */

static struct schema_field field_of(const struct decoding *self, bool is_key, const struct record *record)
{
    struct schema_field field = {.topic = self->topic,
                                 .is_key = is_key,
                                 .data = str_of_bytes(is_key ? record->key : record->value),
                                 .header = STR_NULL};
    struct record rest = *record;

    for (struct record_header header; record_next_header(&rest, &header);)
        if (str_eq(header.key, is_key ? STR(SCHEMA_KEY_HEADER) : STR(SCHEMA_VALUE_HEADER)))
            field.header = str_of_bytes(header.value);
    return field;
}

static enum decoding_result prepare_part(struct decoding *self, struct part_decoder *part, struct row *row)
{
    const struct schema_field field = field_of(self, part->is_key, row->record);
    struct schema_id id;
    if (field.data.size < 0)
        return DECODING_READY;

    if (!schema_field_id(&field, &id)) {
        if (!self->is_typed || !may_be_json(field.data)) {
            row->value.error = is_event(self, part) ? STR(NO_ENVELOPE) : row->value.error;
            return DECODING_READY;
        }

        arena_free(&part->json_arena);
        return prepare_json(self, part, field.data, row);
    }

    if (!part->is_key) {
        row->schema_id = id.id;
        row->text = STR_NULL;
        return prepare_by_id(self, part, &field, &id, &row->value);
    }

    if (!find_subject(self, part))
        return want_schema(self, part);
    bool has_schema = !self->lacks_registry && (part->has_subject || field.header.size >= 0);
    return has_schema ? prepare_by_id(self, part, &field, &id, &row->key) : DECODING_READY;
}

enum decoding_result decoding_prepare(struct decoding *decoding, struct row *row)
{
    verify(!decoding->next_columns);
    if (!decoding->value.cache) {
        decoding->value.cache = schema_cache_new();
        decoding->key = (struct part_decoder){.is_key = true, .cache = schema_cache_new()};
    }
    if (decoding->binding_arena.total > BINDINGS_SIZE_MAX)
        forget_bindings(decoding);

    *row = (struct row){.partition = row->partition,
                        .record = row->record,
                        .schema_id = -1,
                        .text = str_of_bytes(row->record->value),
                        .needs_key = decoding->mode >= TABLE_UPSERTS};
    enum decoding_result result = prepare_part(decoding, &decoding->value, row);

    bool has_key_columns = row->needs_key && row->record->value.size >= 0;
    return result == DECODING_READY && has_key_columns ? prepare_part(decoding, &decoding->key, row) : result;
}

static void part_decoder_free(struct part_decoder *part)
{
    schema_cache_free(part->cache);
    arena_free(&part->json_arena);
    buf_free(&part->last_name);
    buf_free(&part->connect_head);
}

void decoding_free(struct decoding *decoding)
{
    forget_bindings(decoding);
    part_decoder_free(&decoding->value);
    part_decoder_free(&decoding->key);
    columns_free(decoding->columns);
    columns_free(decoding->next_columns);

    buf_free(&decoding->name);
    buf_free(&decoding->why);
    buf_free(&decoding->key_why);
    buf_free(&decoding->text);
    *decoding = (struct decoding){0};
}
