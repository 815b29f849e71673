/*
 * state_conflicts.c - records that give an id a second schema; see state_parts.h.
 *
 * Two leaders of another registry, or an import that went wrong, can leave such a record. Consumers have read
 * by the first schema, so the id keeps that one, as on Confluent.
 *
 * RETIRED IDS. If the id has lost its last version before such a record, the record is applied, but its
 * version is contested: the id names no schema, and the leader writes a tombstone for the version.
 *
 * The mode IMPORT may reuse an id, and compaction may hide that mode from a broker that has read the id's
 * first schema. But Cairn records a context's highest id before it reuses one, and the last such record
 * outlasts compaction. That record ends every contest in its context, so brokers agree at the end of the log.
 */
#include "broker/services/registry/state_parts.h"

static bool has_reference(const struct registry_schema *schema, struct str context,
                          const struct registry_reference *wanted)
{
    for (size_t i = 0; i < schema->reference_count; i++) {
        const struct registry_reference *own = &schema->references[i];
        bool is_same_version = own->version == wanted->version || own->version == -1 || wanted->version == -1;

        if (is_same_version && str_eq(own->name, wanted->name) &&
            !subject_cmp(subject_within(context, own->subject), subject_within(context, wanted->subject)))
            return true;
    }
    return false;
}

/* Their order and the spelling of their subjects do not count. */
static bool has_same_references(const struct registry_schema *first, const struct entry *entry)
{
    const struct registry_schema *second = &entry->schema;
    struct str context = entry->key.subject.context;

    if (entry_same_references(first, second))
        return true;
    if (first->reference_count > SCHEMA_REFERENCES_MAX || second->reference_count > SCHEMA_REFERENCES_MAX)
        return false;

    for (size_t i = 0; i < first->reference_count; i++)
        if (!has_reference(second, context, &first->references[i]))
            return false;
    for (size_t i = 0; i < second->reference_count; i++)
        if (!has_reference(first, context, &second->references[i]))
            return false;
    return true;
}

static bool normalize(struct schema_source source, struct str text, struct buf *out)
{
    struct schema *schema = NULL;
    struct buf why = {0};

    source.text = text;
    bool is_parsed = schema_parse(&source, SCHEMA_STORED, &schema, &why) == OK;
    if (is_parsed) {
        schema_print(schema, SCHEMA_FORM_NORMALIZED, out);
        schema_free(schema);
    }
    buf_free(&why);
    return is_parsed;
}

/* Releases of a registry print one schema in different ways, above all for Protobuf. */
static bool is_same_schema(const struct registry_state *state, const struct registry_version *holder,
                           struct str text)
{
    struct registry_sources *sources = registry_sources_new();
    struct buf why = {0}, first = {0}, second = {0};

    const struct schema_source *source = registry_sources_add(sources, state, holder, &why);
    bool is_same = source && normalize(*source, holder->schema->text, &first) &&
                   normalize(*source, text, &second) && str_eq(buf_text(&first), buf_text(&second));

    buf_free(&second);
    buf_free(&first);
    buf_free(&why);
    registry_sources_free(sources);
    return is_same;
}

enum id_conflict state_check_id(const struct registry_state *state, struct entry *entry, struct arena *arena,
                                struct buf *why)
{
    if (entry->key.kind != ENTRY_SCHEMA || entry->is_tombstone)
        return CONFLICT_NONE;

    const struct registry_version *holder =
        state_holder_after(state_id_holders(state, entry->key.subject.context, entry->id), STATE_START);
    if (!holder)
        return CONFLICT_NONE;

    bool may_be_same =
        holder->schema->type == entry->schema.type && has_same_references(holder->schema, entry);
    if (may_be_same && str_eq(holder->schema->text, entry->schema.text))
        return CONFLICT_NONE;

    if (may_be_same && is_same_schema(state, holder, entry->schema.text)) {
        entry->schema.text = arena_str(arena, holder->schema->text);
        if (!entry->schema.has_stored_guid)
            entry_set_guid(&entry->schema);
        return CONFLICT_OF_TEXT;
    }

    buf_printf(why, "Version %d of subject " SUBJECT_FORMAT " has the id %d, which names another schema.",
               entry->key.version, SUBJECT_ARG(entry->key.subject), entry->id);
    return CONFLICT_OF_SCHEMA;
}

static size_t retired_size(const struct stored_schema *schema)
{
    enum { MAP_ENTRY_SIZE = 96 }; /* About what a map and the allocator add to an entry. */
    return schema->size + MAP_ENTRY_SIZE;
}

static void release_retired(struct registry_state *state, struct stored_schema *schema)
{
    state->retired_bytes -= retired_size(schema);
    state_release_schema(schema);
}

static bool is_only_holder(const struct registry_state *state, const struct registry_version *version)
{
    struct state_holders holders = state_id_holders(state, state_name_of(version).context, version->id);

    return state_holder_after(holders, STATE_START) == version &&
           !state_holder_after(holders, state_position_of(version));
}

void state_retire_id(struct registry_state *state, const struct registry_version *version)
{
    struct stored_context *context = state_context(state, state_name_of(version).context);
    struct stored_schema *schema = state_stored_schema(version->schema);
    verify(context != NULL);
    if (version->id <= context->recorded_id || map_get_int(&context->retired, version->id) ||
        !is_only_holder(state, version) ||
        state->retired_bytes + retired_size(schema) > STATE_RETIRED_BYTES_MAX)
        return;

    __atomic_add_fetch(&schema->refs, 1, __ATOMIC_RELAXED);
    map_put_int(&context->retired, version->id, schema);
    state->retired_bytes += retired_size(schema);
}

static bool may_have_retired_id(const struct registry_state *state, const struct registry_version *version,
                                const struct entry *entry, const struct registry_schema *first)
{
    /* Versions that share an id have one schema, so the verdict on the earlier ones holds. */
    if (!is_only_holder(state, version))
        return false;
    if (state_mode_in_scope(state, entry->key.subject) == SUBJECT_IMPORT)
        return true;

    return first->type == entry->schema.type && has_same_references(first, entry) &&
           (str_eq(first->text, entry->schema.text) || is_same_schema(state, version, first->text));
}

bool state_claim_id(struct registry_state *state, const struct entry *entry, struct buf *why)
{
    struct stored_context *context = state_context(state, entry->key.subject.context);
    verify(context != NULL);
    const struct stored_schema *first = map_get_int(&context->retired, entry->id);
    if (!first)
        return true;

    const struct registry_version *version =
        state_version(state_subject(state, entry->key.subject), entry->key.version);
    verify(version != NULL);
    if (may_have_retired_id(state, version, entry, &first->schema)) {
        release_retired(state, map_remove_int(&context->retired, entry->id));
        return true;
    }

    map_put_int(&state->contested, (intptr_t)version, (void *)version);
    buf_printf(why, "Version %d of subject " SUBJECT_FORMAT " has the id %d, which has named another schema.",
               entry->key.version, SUBJECT_ARG(entry->key.subject), entry->id);
    return false;
}

void state_forget_retired(struct registry_state *state, struct stored_context *context)
{
    struct stored_schema *schema = NULL;
    if (!context->retired.count)
        return;

    for (size_t at = 0; map_next(&context->retired, &at, (void *)&schema);)
        release_retired(state, schema);
    map_free(&context->retired);

    struct map others = {0};
    const struct registry_version *version = NULL;
    for (size_t at = 0; map_next(&state->contested, &at, (void *)&version);)
        if (!str_eq(state_name_of(version).context, context->name))
            map_put_int(&others, (intptr_t)version, (void *)version);
    map_free(&state->contested);
    state->contested = others;
}
