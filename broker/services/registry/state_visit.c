/* state_visit.c - what reads the whole state: visits, the export and the check. See state.h. */
#include "broker/services/registry/state_parts.h"

static void visit_subject(const struct stored_subject *subject, registry_version_visit *visit, void *context)
{
    for (const struct registry_version *version = state_version_after(subject, 0, true); version;
         version = state_version_after(subject, version->number, true))
        visit(context, version);
}

void registry_state_each(const struct registry_state *state, registry_version_visit *visit, void *context)
{
    for (const struct stored_subject *subject = state_subject_from(state, STATE_START); subject;
         subject = state_subject_after(state, subject))
        visit_subject(subject, visit, context);
}

struct registry_counts registry_state_counts(const struct registry_state *state)
{
    struct registry_counts counts = state->counts;
    counts.bytes += state->spellings.bytes;
    return counts;
}

struct entry state_entry_of(const struct registry_version *version)
{
    return (struct entry){.key = {ENTRY_SCHEMA, state_name_of(version), version->number},
                          .id = version->id,
                          .is_deleted = version->is_deleted,
                          .schema = *version->schema};
}

struct exporter {
    const struct registry_state *state;
    void (*visit)(void *context, const struct registry_record *record);
    void *context;
    struct buf key, value;
};

static void export_entry(struct exporter *exporter, const struct entry *entry)
{
    exporter->key.size = exporter->value.size = 0;
    entry_put_key(&exporter->key, &entry->key);
    entry_put_value(&exporter->value, entry);
    exporter->visit(exporter->context,
                    &(struct registry_record){buf_text(&exporter->key), buf_text(&exporter->value)});
}

static void export_version(void *context, const struct registry_version *version)
{
    struct exporter *exporter = context;
    struct entry entry = state_entry_of(version);

    if (!state_is_contested(exporter->state, version))
        export_entry(exporter, &entry);
}

static void export_contexts(struct exporter *exporter, const struct registry_state *state)
{
    for (const struct stored_context *context = state_context_after(state, STR_NULL); context;
         context = state_context_after(state, context->name)) {
        struct subject_name name = {context->name, STR("")};
        if (context->highest_id)
            export_entry(exporter, &(struct entry){.key = {ENTRY_HIGHEST_ID, name, 0},
                                                   .id = context->highest_id,
                                                   .promoted_epoch = context->promoted_epoch,
                                                   .fork = context->fork});
        if (context->has_record)
            export_entry(exporter, &(struct entry){.key = {ENTRY_CONTEXT, name, 0}});
    }
}

static void export_scopes(struct exporter *exporter, const struct registry_state *state)
{
    for (const struct stored_scope *scope =
             state_scope_after(state, (struct subject_name){STR_NULL, STR_NULL});
         scope; scope = state_scope_after(state, scope->name)) {
        if (scope->config)
            export_entry(exporter,
                         &(struct entry){.key = {ENTRY_CONFIG, scope->name, 0}, .config = *scope->config});
        if (scope->mode)
            export_entry(exporter, &(struct entry){.key = {ENTRY_MODE, scope->name, 0}, .mode = scope->mode});
    }
}

void registry_state_export(const struct registry_state *state,
                           void (*visit)(void *context, const struct registry_record *record), void *context)
{
    struct exporter exporter = {.state = state, .visit = visit, .context = context};
    export_contexts(&exporter, state);
    registry_state_each(state, export_version, &exporter);
    export_scopes(&exporter, state);
    buf_free(&exporter.key);
    buf_free(&exporter.value);
}

void state_export_settings(const struct registry_state *state,
                           void (*visit)(void *context, const struct registry_record *record), void *context)
{
    struct exporter exporter = {.state = state, .visit = visit, .context = context};
    export_contexts(&exporter, state);
    export_scopes(&exporter, state);
    buf_free(&exporter.key);
    buf_free(&exporter.value);
}

struct state_totals {
    const struct registry_state *state;
    int64_t versions, deleted_versions;
    size_t links;
};

static void check_version(void *context, const struct registry_version *version)
{
    struct state_totals *totals = context;
    const struct stored_subject *subject = state_stored(version)->subject;
    const struct stored_context *stored = state_context(totals->state, subject->name.context);
    struct state_position before = {subject->name, version->number - 1};

    verify(stored && version->id <= stored->highest_id);
    verify(state_holder_after(state_id_holders(totals->state, stored->name, version->id), before) == version);
    verify(state_holder_after(state_guid_holders(totals->state, version->schema->guid), before) == version);
    verify((state_version_after(subject, before.number, false) != version) == version->is_deleted);
    verify(implies(state_stored(version)->is_marked, version->is_deleted));
    verify(state_stored_schema(version->schema)->holders > 0);

    totals->versions += !version->is_deleted;
    totals->deleted_versions += version->is_deleted;
    totals->links += version->schema->reference_count;
}

void registry_state_check(const struct registry_state *state)
{
    struct state_totals totals = {.state = state};
    int64_t subjects = 0;
    size_t versions = 0, live = 0;
    for (const struct stored_subject *subject = state_subject_from(state, STATE_START); subject;
         subject = state_subject_after(state, subject)) {
        verify(subject->versions || subject->has_delete);
        subjects += subject->live != NULL;
        versions += tree_check(subject->versions);
        live += tree_check(subject->live);
        visit_subject(subject, check_version, &totals);
    }

    verify(subjects == state->counts.subjects);
    verify(totals.versions == state->counts.versions && totals.versions == (int64_t)live);
    verify(totals.deleted_versions == state->counts.deleted_versions);
    verify(totals.versions + totals.deleted_versions == (int64_t)versions);
    verify(totals.links == tree_check(state->links));
    verify(state->context_count == (int64_t)tree_check(state->contexts));
    verify((int64_t)tree_check(state->subjects) >= subjects);
    verify(state->counts.bytes >= 0 && state->spellings.bytes >= 0);
}
