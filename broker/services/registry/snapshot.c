/* snapshot.c - see snapshot.h. */
#include "broker/services/registry/snapshot.h"

#include "broker/services/registry/state_parts.h"

struct registry_snapshot {
    struct registry_sources *sources; /* It holds the schemas, and its arena has the other texts. */
    VEC(struct registry_record) settings;
    VEC(struct registry_version) versions;
};

static void keep_setting(void *context, const struct registry_record *record)
{
    struct registry_snapshot *snapshot = context;
    struct arena *arena = &snapshot->sources->arena;

    vec_push(&snapshot->settings,
             ((struct registry_record){arena_str(arena, record->key), arena_str(arena, record->value)}));
}

struct taking {
    const struct registry_state *state;
    struct registry_snapshot *snapshot;
};

static void keep_version(void *context, const struct registry_version *version)
{
    const struct taking *taking = context;
    if (state_is_contested(taking->state, version))
        return;

    struct registry_snapshot *snapshot = taking->snapshot;
    struct registry_version copy = *version;
    bool is_same_subject =
        snapshot->versions.count && str_eq(vec_last(&snapshot->versions).subject, copy.subject);

    copy.subject = is_same_subject ? vec_last(&snapshot->versions).subject
                                   : arena_str(&snapshot->sources->arena, copy.subject);
    sources_hold(snapshot->sources, copy.schema);
    vec_push(&snapshot->versions, copy);
}

struct registry_snapshot *registry_snapshot_take(const struct registry_state *state)
{
    struct registry_snapshot *snapshot = mem_zalloc(sizeof *snapshot);

    snapshot->sources = registry_sources_new();
    state_export_settings(state, keep_setting, snapshot);
    registry_state_each(state, keep_version, &(struct taking){state, snapshot});
    return snapshot;
}

void registry_snapshot_free(struct registry_snapshot *snapshot)
{
    if (!snapshot)
        return;

    registry_sources_free(snapshot->sources);
    vec_free(&snapshot->settings);
    vec_free(&snapshot->versions);
    mem_free(snapshot);
}

void registry_snapshot_export(const struct registry_snapshot *snapshot,
                              void (*visit)(void *context, const struct registry_record *record),
                              void *context)
{
    struct buf key = {0}, value = {0};

    for (size_t i = 0; i < snapshot->settings.count; i++)
        visit(context, &snapshot->settings.items[i]);

    for (size_t i = 0; i < snapshot->versions.count; i++) {
        const struct registry_version *version = &snapshot->versions.items[i];
        const struct entry entry = {.key = {ENTRY_SCHEMA, subject_split(version->subject), version->number},
                                    .id = version->id,
                                    .is_deleted = version->is_deleted,
                                    .schema = *version->schema};

        key.size = value.size = 0;
        entry_put_key(&key, &entry.key);
        entry_put_value(&value, &entry);
        visit(context, &(struct registry_record){buf_text(&key), buf_text(&value)});
    }
    buf_free(&key);
    buf_free(&value);
}
