/* state_versions.c - adds, soft-deletes and removes versions, and keeps their indexes. See state_parts.h. */
#include "broker/services/registry/state_parts.h"

#include "broker/services/registry/text.h"

enum { INDEX_ENTRY_SIZE = 96 }; /* About what a map and the allocator add for an id or a GUID. */

struct stored_context *state_add_context(struct registry_state *state, struct str name)
{
    struct stored_context *context = state_context(state, name);
    if (context)
        return context;

    size_t size = sizeof *context + text_size(name);
    context = mem_zalloc(size);
    char *at = context->text;
    context->name = text_place(&at, name);

    tree_insert(&state->contexts, &context->node, &name, state_by_context);
    state->context_count++;
    state->counts.bytes += (int64_t)size;
    return context;
}

static struct stored_subject *add_subject(struct registry_state *state, struct subject_name name)
{
    struct stored_subject *subject = state_subject(state, name);
    if (subject)
        return subject;

    struct buf text = {0};
    subject_put(&text, name);
    subject = mem_zalloc(sizeof *subject + text.size);
    char *at = subject->text;
    subject->size = (int32_t)text.size;
    subject->name = subject_split(text_place(&at, buf_text(&text)));
    buf_free(&text);

    verify(subject_cmp(subject->name, name) == 0);
    tree_insert(&state->subjects, &subject->node, &name, state_by_subject);
    state->counts.bytes += (int64_t)sizeof *subject + subject->size;
    return subject;
}

static void drop_subject_if_unused(struct registry_state *state, struct stored_subject *subject)
{
    if (subject->versions || subject->has_delete)
        return;

    tree_remove(&state->subjects, &subject->name, state_by_subject);
    state->counts.bytes -= (int64_t)sizeof *subject + subject->size;
    mem_free(subject);
}

/* One allocation holds the struct, the references and all texts. */
static struct stored_schema *copy_schema(const struct registry_schema *schema)
{
    size_t size = sizeof(struct stored_schema) + text_size(schema->text) + text_size(schema->metadata) +
                  text_size(schema->rule_set);
    for (size_t i = 0; i < schema->reference_count; i++)
        size += sizeof *schema->references + text_size(schema->references[i].name) +
                text_size(schema->references[i].subject);

    struct stored_schema *stored = mem_alloc(size);
    struct registry_reference *references = (void *)(stored + 1);
    char *at = (char *)(references + schema->reference_count);
    *stored = (struct stored_schema){.schema = *schema, .refs = 1, .size = size};
    stored->schema.references = references;
    stored->schema.text = text_place(&at, schema->text);
    stored->schema.metadata = text_place(&at, schema->metadata);
    stored->schema.rule_set = text_place(&at, schema->rule_set);

    for (size_t i = 0; i < schema->reference_count; i++) {
        references[i].name = text_place(&at, schema->references[i].name);
        references[i].subject = text_place(&at, schema->references[i].subject);
        references[i].version = schema->references[i].version;
    }
    return stored;
}

void state_release_schema(struct stored_schema *stored)
{
    if (__atomic_sub_fetch(&stored->refs, 1, __ATOMIC_ACQ_REL) == 0)
        mem_free(stored);
}

static void share_schema(struct registry_state *state, struct stored_version *holder,
                         const struct registry_schema *schema)
{
    struct stored_guid *guid = map_get(&state->guids, schema->guid, SCHEMA_GUID_SIZE);
    if (!guid) {
        guid = mem_zalloc(sizeof *guid);
        map_put(&state->guids, schema->guid, SCHEMA_GUID_SIZE, guid);
    }

    struct stored_schema *stored = guid->schemas;
    while (stored && !entry_same_content(&stored->schema, schema))
        stored = stored->next;
    if (!stored) {
        stored = copy_schema(schema);
        stored->next = guid->schemas;
        guid->schemas = stored;
        state->counts.schemas[schema->type]++;
        state->counts.bytes += (int64_t)stored->size + INDEX_ENTRY_SIZE;
    }

    struct state_position at = state_position_of(&holder->version);
    stored->holders++;
    holder->version.schema = &stored->schema;
    tree_insert(&guid->holders, &holder->in_guid, &at, state_by_guid_holder);
}

static void unshare_schema(struct registry_state *state, const struct stored_version *holder)
{
    struct stored_schema *stored = state_stored_schema(holder->version.schema);
    struct stored_guid *guid = map_get(&state->guids, stored->schema.guid, SCHEMA_GUID_SIZE);
    struct state_position at = state_position_of(&holder->version);
    verify(guid != NULL);
    tree_remove(&guid->holders, &at, state_by_guid_holder);
    if (--stored->holders)
        return;

    struct stored_schema **place = &guid->schemas;
    while (*place != stored)
        place = &(*place)->next;
    *place = stored->next;
    if (!guid->schemas)
        mem_free(map_remove(&state->guids, stored->schema.guid, SCHEMA_GUID_SIZE));

    state->counts.schemas[stored->schema.type]--;
    state->counts.bytes -= (int64_t)stored->size + INDEX_ENTRY_SIZE;
    state_release_schema(stored);
}

static void set_deleted(struct registry_state *state, struct stored_version *stored, bool is_deleted)
{
    if (stored->version.is_deleted == is_deleted)
        return;

    struct stored_subject *subject = stored->subject;
    int64_t number = stored->version.number;
    state->counts.subjects -= subject->live != NULL;
    if (is_deleted)
        tree_remove(&subject->live, &number, state_by_live_number);
    else
        tree_insert(&subject->live, &stored->in_live, &number, state_by_live_number);

    stored->version.is_deleted = is_deleted;
    state->counts.subjects += subject->live != NULL;
    state->counts.versions += is_deleted ? -1 : 1;
    state->counts.deleted_versions += is_deleted ? 1 : -1;
    state->removals += is_deleted;
}

static size_t version_size(const struct registry_schema *schema)
{
    return sizeof(struct stored_version) + schema->reference_count * sizeof(struct stored_link);
}

void state_put_version(struct registry_state *state, const struct entry *entry)
{
    struct stored_subject *subject = add_subject(state, entry->key.subject);
    struct state_position at = {subject->name, entry->key.version};
    struct stored_version *stored = mem_zalloc(version_size(&entry->schema));
    stored->subject = subject;
    stored->is_marked = entry->is_deleted;
    stored->version = (struct registry_version){.subject = {subject->text, subject->size},
                                                .number = entry->key.version,
                                                .id = entry->id,
                                                .is_deleted = true};
    tree_insert(&subject->versions, &stored->in_subject, &at.number, state_by_number);
    share_schema(state, stored, &entry->schema);

    struct stored_context *context = state_add_context(state, subject->name.context);
    struct tree_node *holders = map_get_int(&context->ids, entry->id);
    tree_insert(&holders, &stored->in_id, &at, state_by_id_holder);
    map_put_int(&context->ids, entry->id, holders);

    for (size_t i = 0; i < entry->schema.reference_count; i++) {
        stored->links[i].from = stored;
        struct link_position link = state_link_position(&stored->links[i]);
        tree_insert(&state->links, &stored->links[i].node, &link, state_by_link);
    }

    state->counts.deleted_versions++;
    state->counts.bytes += (int64_t)version_size(&entry->schema) + INDEX_ENTRY_SIZE;
    set_deleted(state, stored, entry->is_deleted);
}

static struct stored_version *writable(const struct registry_version *version)
{
    return container_of(version, struct stored_version, version);
}

void state_remove_version(struct registry_state *state, const struct registry_version *version)
{
    struct stored_version *stored = writable(version);
    struct stored_subject *subject = stored->subject;
    struct state_position at = state_position_of(version);
    set_deleted(state, stored, true);
    map_remove_int(&state->overwritten, (intptr_t)version);
    map_remove_int(&state->contested, (intptr_t)version);
    state->counts.deleted_versions--;
    state->counts.bytes -= (int64_t)version_size(version->schema) + INDEX_ENTRY_SIZE;

    for (size_t i = 0; i < version->schema->reference_count; i++) {
        struct link_position link = state_link_position(&stored->links[i]);
        tree_remove(&state->links, &link, state_by_link);
    }

    struct stored_context *context = state_context(state, subject->name.context);
    verify(context != NULL);
    struct tree_node *holders = map_get_int(&context->ids, version->id);
    tree_remove(&holders, &at, state_by_id_holder);
    if (holders)
        map_put_int(&context->ids, version->id, holders);
    else
        map_remove_int(&context->ids, version->id);

    unshare_schema(state, stored);
    tree_remove(&subject->versions, &at.number, state_by_number);
    mem_free(stored);
    drop_subject_if_unused(state, subject);
}

/* Only the last DELETE_SUBJECT survives compaction, so what only an earlier one has deleted comes back. */
void state_delete_subject(struct registry_state *state, const struct entry *entry)
{
    struct stored_subject *subject = add_subject(state, entry->key.subject);
    int32_t up_to = entry->is_tombstone ? 0 : entry->deleted_up_to;

    const struct registry_version *version = state_version_after(subject, up_to, true);
    for (; version && version->number <= subject->deleted_up_to;
         version = state_version_after(subject, version->number, true))
        set_deleted(state, writable(version), state_stored(version)->is_marked);

    while ((version = state_version_after(subject, 0, false)) && version->number <= up_to)
        set_deleted(state, writable(version), true);

    subject->has_delete = !entry->is_tombstone;
    subject->deleted_up_to = up_to;
    drop_subject_if_unused(state, subject);
}

static void free_versions(struct tree_node *node)
{
    if (!node)
        return;

    free_versions(node->child[0]);
    free_versions(node->child[1]);
    mem_free(container_of(node, struct stored_version, in_subject));
}

static void free_subjects(struct tree_node *node)
{
    if (!node)
        return;

    struct stored_subject *subject = container_of(node, struct stored_subject, node);
    free_subjects(node->child[0]);
    free_subjects(node->child[1]);
    free_versions(subject->versions);
    mem_free(subject);
}

void state_free_subjects(struct registry_state *state)
{
    free_subjects(state->subjects);

    struct stored_guid *guid = NULL;
    for (size_t at = 0; map_next(&state->guids, &at, (void *)&guid);) {
        while (guid->schemas) {
            struct stored_schema *stored = guid->schemas;
            guid->schemas = stored->next;
            state_release_schema(stored);
        }
        mem_free(guid);
    }
    map_free(&state->guids);
}
