/* state.c - replays the records of _schemas. See state.h and state_parts.h. */
#include "broker/services/registry/state_parts.h"

#include "broker/services/registry/text.h"
#include "common/minmax.h"

struct registry_state *registry_state_new(void)
{
    struct registry_state *state = mem_zalloc(sizeof *state);
    spellings_init(&state->spellings);
    return state;
}

void registry_state_free(struct registry_state *state)
{
    if (!state)
        return;

    map_free(&state->contested);
    state_free_subjects(state);
    while (state->scopes) {
        struct stored_scope *scope = container_of(state->scopes, struct stored_scope, node);
        tree_remove(&state->scopes, &scope->name, state_by_scope);
        mem_free(scope->config);
        mem_free(scope);
    }
    while (state->contexts) {
        struct stored_context *context = container_of(state->contexts, struct stored_context, node);
        tree_remove(&state->contexts, &context->name, state_by_context);
        state_forget_retired(state, context);
        map_free(&context->ids);
        map_free(&context->retired);
        mem_free(context);
    }

    spellings_free(&state->spellings);
    map_free(&state->overwritten);
    skipped_free(&state->skipped);
    mem_free(state);
}

static size_t scope_size(struct subject_name name)
{
    return sizeof(struct stored_scope) + text_size(name.context) + text_size(name.name);
}

static struct stored_scope *add_scope(struct registry_state *state, struct subject_name name)
{
    struct stored_scope *scope = state_scope(state, name);
    if (scope)
        return scope;

    scope = mem_zalloc(scope_size(name));
    char *at = scope->text;
    scope->name.context = text_place(&at, name.context);
    scope->name.name = text_place(&at, name.name);

    tree_insert(&state->scopes, &scope->node, &name, state_by_scope);
    state->counts.bytes += (int64_t)scope_size(name);
    return scope;
}

/* `config` may be NULL. */
static void set_config(struct registry_state *state, struct stored_scope *scope,
                       const struct settings *config)
{
    state->counts.bytes -= (int64_t)scope->config_size;
    mem_free(scope->config);
    scope->config = NULL;
    scope->config_size = 0;
    if (!config)
        return;

    scope->config_size = sizeof *config;
    for (int i = 0; i < SETTING_COUNT; i++)
        scope->config_size += text_size(config->values[i]);

    scope->config = mem_alloc(scope->config_size);
    char *at = (char *)(scope->config + 1);
    for (int i = 0; i < SETTING_COUNT; i++)
        scope->config->values[i] = text_place(&at, config->values[i]);
    state->counts.bytes += (int64_t)scope->config_size;
}

static bool changes_alias(const struct registry_state *state, const struct entry *entry)
{
    const struct stored_scope *scope = state_scope(state, entry->key.subject);
    struct str before = scope && scope->config ? scope->config->values[SETTING_ALIAS] : STR_NULL;

    return !str_eq(before, entry->is_tombstone ? STR_NULL : entry->config.values[SETTING_ALIAS]);
}

static void apply_to_scope(struct registry_state *state, const struct entry *entry)
{
    if (entry->key.kind == ENTRY_CONFIG && changes_alias(state, entry))
        state->removals++;

    struct stored_scope *scope = add_scope(state, entry->key.subject);
    if (entry->key.kind == ENTRY_CONFIG)
        set_config(state, scope, entry->is_tombstone ? NULL : &entry->config);
    else
        scope->mode = entry->is_tombstone ? SUBJECT_MODE_UNSET : entry->mode;

    if (!scope->config && !scope->mode) {
        tree_remove(&state->scopes, &scope->name, state_by_scope);
        state->counts.bytes -= (int64_t)scope_size(scope->name);
        mem_free(scope);
    }
}

static void apply_to_context(struct registry_state *state, const struct entry *entry)
{
    if (entry->is_tombstone && !state_has(state, &entry->key))
        return;

    struct stored_context *context = state_add_context(state, entry->key.subject.context);
    if (entry->key.kind == ENTRY_CONTEXT) {
        context->has_record = !entry->is_tombstone;
    } else {
        context->has_id_record = !entry->is_tombstone;
        context->recorded_id = entry->id;
        context->promoted_epoch = entry->is_tombstone ? 0 : entry->promoted_epoch;
        context->fork = entry->is_tombstone ? 0 : entry->fork;
        if (!entry->is_tombstone)
            state_forget_retired(state, context);
    }
}

static void note_spelling(struct registry_state *state, const struct entry_key *key,
                          struct spelling_change change)
{
    struct buf text = {0};
    entry_put_key(&text, key);
    change.key = buf_text(&text);
    spellings_apply(&state->spellings, &change);
    buf_free(&text);
}

static void clear_subject(struct registry_state *state, struct stored_subject *subject)
{
    const struct registry_version *version = state_version_after(subject, 0, true);
    while (version) {
        /* The subject is freed with its last version, and then there is no next one. */
        const struct registry_version *next = state_version_after(subject, version->number, true);
        if (version->is_deleted) {
            note_spelling(state, &(struct entry_key){ENTRY_SCHEMA, subject->name, version->number},
                          (struct spelling_change){.text = STR_NULL, .was_present = true});
            state_remove_version(state, version);
        }
        version = next;
    }
}

/* CLEAR_SUBJECT removes the soft-deleted versions of a subject or a context, but leaves their records. */
static void clear_subjects(struct registry_state *state, struct subject_name scope)
{
    struct stored_subject *subject = state_subject_from(state, (struct state_position){scope, 0});
    while (subject && state->counts.deleted_versions && str_eq(subject->name.context, scope.context) &&
           (!scope.name.size || str_eq(subject->name.name, scope.name))) {
        struct stored_subject *next = state_subject_after(state, subject);
        clear_subject(state, subject);
        subject = next;
    }
}

static void apply_entry(struct registry_state *state, const struct entry *entry, bool was_present)
{
    const struct entry_key *key = &entry->key;
    if (key->kind == ENTRY_SCHEMA) {
        if (was_present) {
            const struct registry_version *old =
                state_version(state_subject(state, key->subject), key->version);
            state_retire_id(state, old);
            state_remove_version(state, old);
        }
        if (!entry->is_tombstone)
            state_put_version(state, entry);
    } else if (key->kind == ENTRY_DELETE_SUBJECT) {
        state_delete_subject(state, entry);
    } else if (key->kind == ENTRY_CONFIG || key->kind == ENTRY_MODE) {
        apply_to_scope(state, entry);
    } else {
        apply_to_context(state, entry);
    }

    if (entry->id > 0) {
        struct stored_context *context = state_add_context(state, key->subject.context);
        context->highest_id = max_of(entry->id, context->highest_id);
        state->highest_id = max_of(entry->id, state->highest_id);
    }
}

/* The log has a record that the state does not follow. The leader will replace it, or write a tombstone. */
static void note_conflict(struct registry_state *state, const struct entry_key *key)
{
    const struct registry_version *version = state_version(state_subject(state, key->subject), key->version);

    if (version)
        map_put_int(&state->overwritten, (intptr_t)version, (void *)version);
    else
        note_spelling(state, key, (struct spelling_change){.text = STR_NULL, .was_present = true});
}

/* A value that cannot be read still replaces the one before it, as compaction will have it do. */
bool registry_state_apply(struct registry_state *state, int64_t offset, const struct registry_record *record,
                          struct buf *why)
{
    struct arena arena = {0};
    struct entry entry;
    bool is_read = entry_read(record, offset, &arena, &entry, why);
    enum id_conflict conflict = state_check_id(state, &entry, &arena, why);

    if (entry.key.kind == ENTRY_CLEAR_SUBJECT) {
        if (!entry.is_tombstone)
            clear_subjects(state, entry.key.subject);
    } else if (entry.key.kind != ENTRY_OTHER) {
        bool was_present = state_has(state, &entry.key);
        note_spelling(state, &entry.key,
                      (struct spelling_change){.text = record->key,
                                               .was_present = was_present,
                                               .is_present = !entry.is_tombstone});
        if (conflict != CONFLICT_OF_SCHEMA)
            apply_entry(state, &entry, was_present);
        if (conflict != CONFLICT_NONE)
            note_conflict(state, &entry.key);
    }

    bool is_used = is_read && conflict != CONFLICT_OF_SCHEMA;
    if (is_used && entry.key.kind == ENTRY_SCHEMA && !entry.is_tombstone)
        is_used = state_claim_id(state, &entry, why);
    skipped_note(&state->skipped, record, is_read && !is_used);

    arena_free(&arena);
    return is_used;
}
