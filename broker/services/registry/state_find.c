/* state_find.c - the orders of the state's trees, and the look-ups in them. See state_parts.h. */
#include "broker/services/registry/state_parts.h"

#include "common/sort.h"

#define ITEM_OF(node, type, member) ((node) ? container_of(node, type, member) : NULL)

enum { SCOPES_MAX = 3 };

static int position_cmp(struct state_position a, struct state_position b)
{
    int order = subject_cmp(a.subject, b.subject);
    return order ? order : compare_ints(a.number, b.number);
}

struct state_position state_position_of(const struct registry_version *version)
{
    return (struct state_position){state_name_of(version), version->number};
}

struct link_position state_link_position(const struct stored_link *link)
{
    struct link_position at = {.from = state_position_of(&link->from->version),
                               .index = link - link->from->links};
    const struct registry_reference *reference = &link->from->version.schema->references[at.index];
    at.target.subject = subject_within(at.from.subject.context, reference->subject);
    at.target.number = reference->version;
    return at;
}

int state_by_subject(const void *key, const struct tree_node *node)
{
    return subject_cmp(*(const struct subject_name *)key,
                       container_of(node, struct stored_subject, node)->name);
}

int state_by_context(const void *key, const struct tree_node *node)
{
    return str_cmp(*(const struct str *)key, container_of(node, struct stored_context, node)->name);
}

int state_by_scope(const void *key, const struct tree_node *node)
{
    return subject_cmp(*(const struct subject_name *)key,
                       container_of(node, struct stored_scope, node)->name);
}

int state_by_number(const void *key, const struct tree_node *node)
{
    return compare_ints(*(const int64_t *)key,
                        container_of(node, struct stored_version, in_subject)->version.number);
}

int state_by_live_number(const void *key, const struct tree_node *node)
{
    return compare_ints(*(const int64_t *)key,
                        container_of(node, struct stored_version, in_live)->version.number);
}

int state_by_id_holder(const void *key, const struct tree_node *node)
{
    const struct stored_version *holder = container_of(node, struct stored_version, in_id);
    return position_cmp(*(const struct state_position *)key, state_position_of(&holder->version));
}

int state_by_guid_holder(const void *key, const struct tree_node *node)
{
    const struct stored_version *holder = container_of(node, struct stored_version, in_guid);
    return position_cmp(*(const struct state_position *)key, state_position_of(&holder->version));
}

int state_by_link(const void *key, const struct tree_node *node)
{
    const struct link_position *a = key,
                               b = state_link_position(container_of(node, struct stored_link, node));
    int order = position_cmp(a->target, b.target);
    order = order ? order : position_cmp(a->from, b.from);
    return order ? order : compare_ints(a->index, b.index);
}

struct stored_subject *state_subject(const struct registry_state *state, struct subject_name name)
{
    struct tree_node *node = tree_find(state->subjects, &name, state_by_subject);
    return ITEM_OF(node, struct stored_subject, node);
}

struct stored_subject *state_subject_from(const struct registry_state *state, struct state_position at)
{
    struct tree_node *node = at.number ? NULL : tree_find(state->subjects, &at.subject, state_by_subject);
    node = node ? node : tree_after(state->subjects, &at.subject, state_by_subject);
    return ITEM_OF(node, struct stored_subject, node);
}

struct stored_subject *state_subject_after(const struct registry_state *state,
                                           const struct stored_subject *subject)
{
    return state_subject_from(state, (struct state_position){subject->name, STATE_BEYOND});
}

static const struct registry_version *version_at(const struct tree_node *node, bool with_deleted)
{
    if (!node)
        return NULL;
    if (with_deleted)
        return &container_of(node, struct stored_version, in_subject)->version;
    return &container_of(node, struct stored_version, in_live)->version;
}

const struct registry_version *state_version(const struct stored_subject *subject, int64_t number)
{
    return subject ? version_at(tree_find(subject->versions, &number, state_by_number), true) : NULL;
}

const struct registry_version *state_version_after(const struct stored_subject *subject, int64_t number,
                                                   bool with_deleted)
{
    if (!subject)
        return NULL;
    if (with_deleted)
        return version_at(tree_after(subject->versions, &number, state_by_number), true);
    return version_at(tree_after(subject->live, &number, state_by_live_number), false);
}

const struct registry_version *state_version_before(const struct stored_subject *subject, int64_t number,
                                                    bool with_deleted)
{
    if (!subject)
        return NULL;
    if (with_deleted)
        return version_at(tree_before(subject->versions, &number, state_by_number), true);
    return version_at(tree_before(subject->live, &number, state_by_live_number), false);
}

struct state_holders state_id_holders(const struct registry_state *state, struct str context, int32_t id)
{
    const struct stored_context *stored = state_context(state, context);
    return (struct state_holders){.root = stored ? map_get_int(&stored->ids, id) : NULL};
}

struct state_holders state_guid_holders(const struct registry_state *state, const uint8_t *guid)
{
    const struct stored_guid *stored = map_get(&state->guids, guid, SCHEMA_GUID_SIZE);
    return (struct state_holders){.root = stored ? stored->holders : NULL, .is_of_guid = true};
}

const struct registry_version *state_holder_after(struct state_holders holders, struct state_position at)
{
    const struct tree_node *node =
        tree_after(holders.root, &at, holders.is_of_guid ? state_by_guid_holder : state_by_id_holder);
    if (!node)
        return NULL;
    if (holders.is_of_guid)
        return &container_of(node, struct stored_version, in_guid)->version;
    return &container_of(node, struct stored_version, in_id)->version;
}

const struct registry_version *state_holder_within(struct state_holders holders, struct state_position at)
{
    const struct registry_version *holder = state_holder_after(holders, at);
    return holder && !subject_cmp(state_name_of(holder), at.subject) ? holder : NULL;
}

const struct registry_version *state_next_referrer(const struct registry_state *state,
                                                   struct link_position *at)
{
    const struct tree_node *node = tree_after(state->links, at, state_by_link);
    if (!node)
        return NULL;

    const struct stored_link *link = container_of(node, struct stored_link, node);
    struct link_position next = state_link_position(link);
    if (subject_cmp(next.target.subject, at->target.subject))
        return NULL;

    *at = next;
    return &link->from->version;
}

const struct registry_version *state_resolve(const struct registry_state *state, struct str context,
                                             const struct registry_reference *reference)
{
    const struct stored_subject *subject = state_subject(state, subject_within(context, reference->subject));
    if (reference->version == -1)
        return state_version_before(subject, STATE_BEYOND, false);
    return state_version(subject, reference->version);
}

struct stored_context *state_context(const struct registry_state *state, struct str name)
{
    struct tree_node *node = tree_find(state->contexts, &name, state_by_context);
    return ITEM_OF(node, struct stored_context, node);
}

struct stored_context *state_context_after(const struct registry_state *state, struct str name)
{
    struct tree_node *node = tree_after(state->contexts, &name, state_by_context);
    return ITEM_OF(node, struct stored_context, node);
}

struct stored_scope *state_scope(const struct registry_state *state, struct subject_name name)
{
    struct tree_node *node = tree_find(state->scopes, &name, state_by_scope);
    return ITEM_OF(node, struct stored_scope, node);
}

struct stored_scope *state_scope_after(const struct registry_state *state, struct subject_name name)
{
    struct tree_node *node = tree_after(state->scopes, &name, state_by_scope);
    return ITEM_OF(node, struct stored_scope, node);
}

bool state_has(const struct registry_state *state, const struct entry_key *key)
{
    if (key->kind == ENTRY_SCHEMA || key->kind == ENTRY_DELETE_SUBJECT) {
        const struct stored_subject *subject = state_subject(state, key->subject);
        if (key->kind == ENTRY_SCHEMA)
            return state_version(subject, key->version) != NULL;
        return subject && subject->has_delete;
    }

    if (key->kind == ENTRY_CONFIG || key->kind == ENTRY_MODE) {
        const struct stored_scope *scope = state_scope(state, key->subject);
        return scope &&
               (key->kind == ENTRY_CONFIG ? scope->config != NULL : scope->mode != SUBJECT_MODE_UNSET);
    }

    verify(key->kind == ENTRY_CONTEXT || key->kind == ENTRY_HIGHEST_ID);
    const struct stored_context *context = state_context(state, key->subject.context);
    return context && (key->kind == ENTRY_CONTEXT ? context->has_record : context->has_id_record);
}

/* The subject, its context and .__GLOBAL. What Confluent calls global belongs to the default context. */
static void find_scopes(const struct registry_state *state, struct subject_name name,
                        const struct stored_scope *scopes[SCOPES_MAX])
{
    scopes[0] = state_scope(state, name);
    scopes[1] = state_scope(state, (struct subject_name){name.context, STR("")});
    scopes[2] = state_scope(state, (struct subject_name){STR(SUBJECT_GLOBAL_CONTEXT), STR("")});
}

struct subject_name state_follow_alias(const struct registry_state *state, struct subject_name subject)
{
    const struct stored_scope *scope = subject.name.size ? state_scope(state, subject) : NULL;
    if (!scope || !scope->config)
        return subject;

    struct subject_name target = subject_within(subject.context, scope->config->values[SETTING_ALIAS]);
    return target.name.size ? target : subject;
}

struct settings state_config_in_scope(const struct registry_state *state, struct subject_name name,
                                      struct str default_level)
{
    const struct stored_scope *scopes[SCOPES_MAX];
    find_scopes(state, name, scopes);

    const struct compatibility_level *level = str_empty(default_level) ? NULL : settings_level(default_level);
    struct settings config = settings_empty();
    config.values[SETTING_LEVEL] = level ? str_of(level->name) : STR("BACKWARD");
    for (int i = SCOPES_MAX - 1; i >= 0; i--) {
        for (enum setting j = 0; scopes[i] && scopes[i]->config && j < SETTING_COUNT; j++) {
            struct str value = scopes[i]->config->values[j];

            /* An alias is not inherited, and the defaults and overrides all come from the nearest config. */
            if (j <= SETTING_ALIAS_FOR_DEKS ? i == 0 : (value.size >= 0 || j >= SETTING_DEFAULT_METADATA))
                config.values[j] = value;
        }
    }
    return config;
}

enum subject_mode state_mode_in_scope(const struct registry_state *state, struct subject_name name)
{
    const struct stored_scope *scopes[SCOPES_MAX];
    find_scopes(state, name, scopes);

    enum subject_mode mode = SUBJECT_READWRITE;
    for (int i = SCOPES_MAX - 1; i >= 0 && mode != SUBJECT_READONLY_OVERRIDE; i--)
        if (scopes[i] && scopes[i]->mode)
            mode = scopes[i]->mode;
    return mode;
}
