/* call_reads.c - the calls that read one schema: by id, by GUID, by version or by metadata. */
#include "broker/services/registry/call_parts.h"

void call_get_root(struct registry_call *call)
{
    text_put(&call->response.body, "{}");
}

void call_get_types(struct registry_call *call)
{
    text_put(&call->response.body, "[\"JSON\",\"PROTOBUF\",\"AVRO\"]");
}

/* Serializers ask this first. Without an association they derive the subject from the topic's name. */
void call_get_associations(struct registry_call *call)
{
    text_put(&call->response.body, "[]");
}

void call_refuse_associations(struct registry_call *call)
{
    call_fail(call, CALL_NOT_PERMITTED,
              "Associations are not supported. Name the subjects TOPIC-key and TOPIC-value instead.");
}

/* For referenceFormat=qualified. */
static void qualify_references(struct registry_schema *schema, struct str context, struct arena *arena)
{
    struct registry_reference *references = arena_alloc(arena, schema->reference_count * sizeof *references);
    for (size_t i = 0; i < schema->reference_count; i++) {
        struct subject_name subject = subject_within(context, schema->references[i].subject);
        references[i] = schema->references[i];
        references[i].subject = arena_printf(arena, SUBJECT_FORMAT, SUBJECT_ARG(subject));
    }
    schema->references = references;
}

void call_put_version(struct registry_call *call, const struct registry_version *version, enum call_view view)
{
    struct buf *out = &call->response.body;
    struct registry_schema schema = *version->schema;
    if (view == VIEW_TEXT) {
        buf_put_str(out, schema.text);
        return;
    }

    struct arena arena = {0};
    if (schema.reference_count && str_is(call_parameter(call, "referenceFormat"), "qualified"))
        qualify_references(&schema, subject_split(version->subject).context, &arena);

    char guid[SCHEMA_GUID_TEXT_SIZE];
    schema_guid_print(schema.guid, guid);
    buf_reserve(out, 256 + text_size(version->subject) + text_size(schema.text) * 3 / 2);

    text_put(out, "{");
    if (view == VIEW_REGISTERED)
        text_put_number(out, "id", version->id);
    if (view == VIEW_VERSION || view == VIEW_ID)
        text_put_string(out, "subject", version->subject);
    if (view != VIEW_GUID)
        text_put_number(out, "version", version->number);
    if (view == VIEW_VERSION || (view == VIEW_GUID && call_flag(call, "withId")))
        text_put_number(out, "id", version->id);

    text_put_string(out, "guid", str_of(guid));
    text_put_string(out, "schemaType", str_of(schema_type_name(schema.type)));
    entry_put_schema(out, &schema);
    if (view == VIEW_VERSION)
        text_put_json(out, "deleted", version->is_deleted ? STR("true") : STR("false"));
    if (call->max_id)
        text_put_number(out, "maxId", call->max_id);
    text_put(out, "}");
    arena_free(&arena);
}

static void fail_stored(struct registry_call *call, const struct registry_version *version,
                        const struct buf *why)
{
    call_fail(call, CALL_INVALID_SCHEMA, "Invalid schema stored under the id %d, details: %.*s", version->id,
              STR_ARG(buf_text(why)));
}

static void print_shown(struct registry_call *call)
{
    struct call_shown *shown = &call->shown;
    struct schema *parsed = NULL;
    struct buf text = {0}, why = {0};

    if (schema_parse(shown->source, SCHEMA_STORED, &parsed, &why)) {
        fail_stored(call, &shown->version, &why);
    } else {
        struct registry_schema schema = *shown->version.schema;
        struct registry_version version = shown->version;
        schema_print(parsed, shown->form, &text);
        schema.text = buf_text(&text);
        version.schema = &schema;
        call_put_version(call, &version, shown->view);
    }

    if (call->response.body.size > REGISTRY_RESPONSE_MAX)
        call_fail(call, CALL_TOO_LARGE, "The response would have more than %d bytes.", REGISTRY_RESPONSE_MAX);
    call->is_answered = true;
    schema_free(parsed);
    buf_free(&text);
    buf_free(&why);
}

/* A format that a type does not have gives the stored text, as on Confluent. */
static enum schema_form form_asked(const struct registry_call *call, const struct registry_schema *schema)
{
    struct str format = call_parameter(call, "format");
    if (schema->type == SCHEMA_PROTOBUF && str_is(format, "serialized"))
        return SCHEMA_FORM_SERIALIZED;
    if (schema->type == SCHEMA_AVRO && str_is(format, "resolved") && schema->reference_count)
        return SCHEMA_FORM_RESOLVED;
    return SCHEMA_FORM_STORED;
}

void call_show(struct registry_call *call, const struct registry_version *version, enum call_view view)
{
    enum schema_form form = form_asked(call, version->schema);
    if (form == SCHEMA_FORM_STORED) {
        call_put_version(call, version, view);
        return;
    }

    struct buf why = {0};
    struct call_shown *shown = &call->shown;
    registry_sources_free(shown->sources);
    *shown = (struct call_shown){
        .sources = registry_sources_new(), .version = *version, .view = view, .form = form};
    shown->version.subject = arena_str(&call->arena, version->subject);
    shown->source = registry_sources_add(shown->sources, call->state, version, &why);

    /* Only the resolved form shows what the references contain. */
    if (!shown->source)
        fail_stored(call, version, &why);
    else if (form != SCHEMA_FORM_RESOLVED || call_authorize_sources(call, shown->sources))
        call_start_work(call, print_shown);
    buf_free(&why);
}

/* The denial names no subject, but the audit log gets one. */
static void deny_holders(struct registry_call *call, struct state_holders holders)
{
    call_authorize(call, ACL_DESCRIBE, state_name_of(state_holder_after(holders, STATE_START)));
    call_fail(
        call, CALL_DENIED,
        "User is denied operation Describe on Schema: %.*s. It needs an ACL that allows Describe on the "
        "topic of a subject that has the schema.",
        STR_ARG(call->segment));
}

static const struct registry_version *find_readable(struct registry_call *call, struct state_holders holders)
{
    const struct registry_version *holder;
    while ((holder = state_holder_after(holders, call->list.at))) {
        if (call_may_read(call, state_name_of(holder)))
            return holder;

        call->list.at = (struct state_position){state_name_of(holder), STATE_BEYOND};
        if (!call_may_go_on(call))
            return NULL;
    }

    call->list.at = STATE_START;
    if (!call_need_current(call))
        return NULL;

    if (holders.root)
        deny_holders(call, holders);
    else
        call_fail(call, CALL_NO_SCHEMA, "Schema %.*s not found", STR_ARG(call->segment));
    return NULL;
}

static struct state_holders valid_holders(const struct registry_call *call, struct str context, int32_t id)
{
    struct state_holders holders = state_id_holders(call->state, context, id);
    bool is_contested = call->state->contested.count &&
                        state_is_contested(call->state, state_holder_after(holders, STATE_START));

    return is_contested ? (struct state_holders){0} : holders;
}

static const struct registry_version *holder_in(const struct registry_call *call, struct subject_name subject,
                                                int32_t id)
{
    return state_holder_within(valid_holders(call, subject.context, id), (struct state_position){subject, 0});
}

/* The parameter `subject` chooses the context. One without a context is looked for in all of them. */
const struct registry_version *call_find_id(struct registry_call *call)
{
    int32_t id = 0;
    if (!call_parse_int32(call->segment, &id)) {
        call_fail(call, CALL_NO_ROUTE, "HTTP 404 Not Found");
        return NULL;
    }

    struct subject_name hint = subject_within(call->context, call_parameter(call, "subject"));
    hint = call_follow_alias(call, hint);
    if (hint.name.size && call_may_read(call, hint)) {
        const struct registry_version *holder = holder_in(call, hint, id);
        const struct stored_context *other =
            hint.context.size ? NULL : state_context_after(call->state, STR(""));
        bool is_ambiguous = other != NULL;

        for (; other && !holder; other = state_context_after(call->state, other->name))
            holder = holder_in(call, (struct subject_name){other->name, hint.name}, id);
        if (holder || (is_ambiguous && !call_need_current(call)))
            return holder;
    }
    return find_readable(call, valid_holders(call, hint.context, id));
}

void call_get_id(struct registry_call *call)
{
    const struct registry_version *version = call_find_id(call);
    if (!version)
        return;

    if (call_flag(call, "fetchMaxId"))
        call->max_id = state_context(call->state, state_name_of(version).context)->highest_id;
    call_show(call, version, VIEW_ID);
}

void call_get_id_text(struct registry_call *call)
{
    const struct registry_version *version = call_find_id(call);
    if (version)
        call_show(call, version, VIEW_TEXT);
}

bool call_parse_guid(struct str text, uint8_t guid[SCHEMA_GUID_SIZE])
{
    int digits = 0;
    for (int32_t i = 0; i < text.size; i++) {
        if (text.data[i] == '-')
            continue;

        int value = hex_digit_value(text.data[i]);
        if (value < 0 || digits == 2 * SCHEMA_GUID_SIZE)
            return false;
        guid[digits / 2] = (uint8_t)(guid[digits / 2] << 4 | value);
        digits++;
    }
    return digits == 2 * SCHEMA_GUID_SIZE;
}

void call_get_guid(struct registry_call *call)
{
    uint8_t guid[SCHEMA_GUID_SIZE] = {0};
    if (!call_parse_guid(call->segment, guid)) {
        call_fail(call, CALL_NO_SCHEMA, "Schema %.*s not found", STR_ARG(call->segment));
        return;
    }

    const struct registry_version *version = find_readable(call, state_guid_holders(call->state, guid));
    if (version)
        call_show(call, version, VIEW_GUID);
}

const struct registry_version *call_find_version(struct registry_call *call, int32_t number,
                                                 bool with_deleted)
{
    const struct stored_subject *subject = state_subject(call->state, call->subject);
    const struct registry_version *latest = state_version_before(subject, STATE_BEYOND, false);
    if (!latest && with_deleted)
        latest = state_version_before(subject, STATE_BEYOND, true);

    const struct registry_version *version = number == -1 ? latest : state_version(subject, number);
    if (version && (with_deleted || !version->is_deleted))
        return version;

    if (latest)
        call_fail(call, CALL_NO_VERSION, "Version %d not found.", number);
    else
        call_fail_subject(call);
    return NULL;
}

/* A version that is referred to cannot be deleted. So consumers get references without a leader, as ids. */
static const struct registry_version *find_lasting(const struct registry_call *call, int32_t number)
{
    if (subject_cmp(call_follow_alias(call, call->named), call->named))
        return NULL;

    const struct registry_version *version = state_version(state_subject(call->state, call->named), number);
    if (!version || version->is_deleted)
        return NULL;

    struct link_position at = {.target = state_position_of(version), .from = STATE_START};
    bool is_referenced = state_next_referrer(call->state, &at) && at.target.number == number;
    return is_referenced ? version : NULL;
}

static void get_version(struct registry_call *call, enum call_view view)
{
    int32_t number = 0;
    if (!call_authorize(call, ACL_DESCRIBE, call->named) || !call_version_number(call, &number))
        return;

    const struct registry_version *version = call_is_current(call) ? NULL : find_lasting(call, number);
    if (!version && call_enter_subject(call, ACL_DESCRIBE)) {
        call_search_contexts(call);
        version = call_find_version(call, number, call_flag(call, "deleted"));
    }
    if (version)
        call_show(call, version, view);
}

void call_get_version(struct registry_call *call)
{
    get_version(call, VIEW_VERSION);
}

void call_get_version_text(struct registry_call *call)
{
    get_version(call, VIEW_TEXT);
}

/* The nth parameter `key` goes with the nth parameter `value`. */
static bool has_properties(struct registry_call *call, struct str metadata)
{
    struct arena arena = {0};
    bool has_all = metadata.size >= 0;
    int value = 0;
    for (int key = 0; has_all && key < call->parameter_count; key++) {
        if (!str_is(call->parameters[key].name, "key"))
            continue;
        while (value < call->parameter_count && !str_is(call->parameters[value].name, "value"))
            value++;
        if (value == call->parameter_count)
            break;

        struct str property = contract_property(metadata, call->parameters[key].value, &arena);
        has_all = str_eq(property, call->parameters[value++].value);
        call->effort += 4 + text_size(metadata) / 16;
    }

    arena_free(&arena);
    return has_all;
}

void call_get_by_metadata(struct registry_call *call)
{
    if (!call_authorize(call, ACL_DESCRIBE, call->named) || !call_enter_subject(call, ACL_DESCRIBE))
        return;

    const struct stored_subject *subject = state_subject(call->state, call->subject);
    bool with_deleted = call_flag(call, "deleted");
    int64_t *before = &call->list.at.number;
    const struct registry_version *version;
    while ((version = state_version_before(subject, *before ? *before : STATE_BEYOND, with_deleted))) {
        if (has_properties(call, version->schema->metadata)) {
            call_show(call, version, VIEW_VERSION);
            return;
        }

        *before = version->number;
        if (!call_may_go_on(call))
            return;
    }

    if (state_version_after(subject, 0, with_deleted))
        call_fail(call, CALL_NO_SCHEMA, "Schema not found");
    else
        call_fail_subject(call);
}
