/*
 * state_parts.h - the structure of the state, for the files that implement state.h and call.h.
 *
 * INVARIANT. The state depends only on the last record of each key and on their order, so compaction does not
 * change it. Stale keys (spellings.h), the highest id and records that give an id a second schema
 * (state_conflicts.c) are the exceptions. The leader writes records for these before it changes anything
 * else.
 *
 * LIMIT. CLEAR_SUBJECT acts on what is soft-deleted at its offset. If a subject's DELETE_SUBJECT has several
 * spellings whose versions fall, compaction can change what that is. No one registry writes such a log.
 *
 * Replay takes O(log n) for each record, in whatever order they come.
 */
#ifndef BROKER_REGISTRY_STATE_PARTS_H
#define BROKER_REGISTRY_STATE_PARTS_H

#include "broker/services/registry/records.h"
#include "broker/services/registry/skipped.h"
#include "broker/services/registry/spellings.h"
#include "broker/services/registry/tree.h"
#include "common/vec.h"

enum { STATE_RETIRED_BYTES_MAX = 32 * 1024 * 1024 };

struct stored_schema {
    struct registry_schema schema;
    int refs;         /* Atomic: one for the state, and one for each use in a registry_sources. */
    int is_canonical; /* Atomic: a job has seen that parsing and printing give the same text. */
    int64_t holders;  /* The versions that have it. */
    size_t size;
    struct stored_schema *next; /* With the same GUID. */
};

struct stored_guid {
    struct stored_schema *schemas; /* More than one only if their types differ, or MD5 collides. */
    struct tree_node *holders;
};

/* One reference of one version. */
struct stored_link {
    struct tree_node node;
    const struct stored_version *from;
};

struct stored_version {
    struct registry_version version;
    struct stored_subject *subject;
    bool is_marked; /* Its own record says "deleted", whatever DELETE_SUBJECT says. */
    struct tree_node in_subject, in_live, in_id, in_guid;
    struct stored_link links[];
};

/* It exists while it has a version or a DELETE_SUBJECT record. */
struct stored_subject {
    struct tree_node node;
    struct subject_name name;
    struct tree_node *versions, *live;
    bool has_delete;
    int32_t deleted_up_to;
    int32_t size;
    char text[];
};

/* It is never removed, because its highest id must last. */
struct stored_context {
    struct tree_node node;
    struct str name;
    struct map ids;     /* An id -> the root of the versions that have it. */
    struct map retired; /* An id that has lost its last version -> the struct stored_schema that it named. */
    int32_t highest_id, recorded_id;
    int32_t promoted_epoch; /* Of the last promotion after which it has skipped ids. */
    int32_t fork;           /* The same for the last fork. */
    bool has_record, has_id_record;
    char text[];
};

/* The config and the mode of a subject or a context. It exists while it has either. */
struct stored_scope {
    struct tree_node node;
    struct subject_name name;
    enum subject_mode mode;
    struct settings *config; /* Or NULL. */
    size_t config_size;
    char text[];
};

struct registry_state {
    struct tree_node *subjects, *contexts, *scopes, *links;
    struct map guids; /* A GUID -> struct stored_guid. */
    struct spellings spellings;
    struct registry_counts counts; /* Its bytes lack those of the spellings. */
    int64_t context_count;
    int32_t highest_id; /* Of all contexts. */

    /* The versions whose key has a later record with another text, as a set of their addresses. */
    struct map overwritten;

    /* The versions that give a retired id another schema, as a set of their addresses. */
    struct map contested;
    size_t retired_bytes;
    struct skipped_records skipped;

    uint64_t removals;
};

static inline const struct stored_version *state_stored(const struct registry_version *version)
{
    return container_of(version, struct stored_version, version);
}

static inline struct subject_name state_name_of(const struct registry_version *version)
{
    return state_stored(version)->subject->name;
}

static inline struct stored_schema *state_stored_schema(const struct registry_schema *schema)
{
    return container_of(schema, struct stored_schema, schema);
}

/* ---- state_find.c. Each of these returns NULL if there is none. ---- */

/* A place in the order of subjects and versions. */
struct state_position {
    struct subject_name subject;
    int64_t number;
};

#define STATE_START ((struct state_position){{STR(""), STR("")}, 0})
#define STATE_BEYOND INT64_MAX /* After every version. */

struct link_position {
    struct state_position target, from;
    ptrdiff_t index; /* Of the reference. */
};

tree_compare state_by_subject, state_by_context, state_by_scope, state_by_number, state_by_live_number,
    state_by_id_holder, state_by_guid_holder, state_by_link;

struct state_position state_position_of(const struct registry_version *version);
struct link_position state_link_position(const struct stored_link *link);

struct stored_subject *state_subject(const struct registry_state *state, struct subject_name name);

/* The subject of `at` if its number is 0, and otherwise the next one. */
struct stored_subject *state_subject_from(const struct registry_state *state, struct state_position at);
struct stored_subject *state_subject_after(const struct registry_state *state,
                                           const struct stored_subject *subject);

/* `subject` may be NULL. Soft-deleted versions count for state_version(), and else only `with_deleted`. */
const struct registry_version *state_version(const struct stored_subject *subject, int64_t number);
const struct registry_version *state_version_after(const struct stored_subject *subject, int64_t number,
                                                   bool with_deleted);
const struct registry_version *state_version_before(const struct stored_subject *subject, int64_t number,
                                                    bool with_deleted);

/* The versions that have one id or one GUID. */
struct state_holders {
    struct tree_node *root;
    bool is_of_guid;
};

struct state_holders state_id_holders(const struct registry_state *state, struct str context, int32_t id);
struct state_holders state_guid_holders(const struct registry_state *state, const uint8_t *guid);
const struct registry_version *state_holder_after(struct state_holders holders, struct state_position at);

/* The next one in the subject of `at`. */
const struct registry_version *state_holder_within(struct state_holders holders, struct state_position at);

/* The next reference to any version of the subject `at->target`. `at` moves to it. */
const struct registry_version *state_next_referrer(const struct registry_state *state,
                                                   struct link_position *at);

/* The version that a reference in this context names. The version -1 is the latest. */
const struct registry_version *state_resolve(const struct registry_state *state, struct str context,
                                             const struct registry_reference *reference);

struct stored_context *state_context(const struct registry_state *state, struct str name);
struct stored_context *state_context_after(const struct registry_state *state,
                                           struct str name); /* Null: all. */

struct stored_scope *state_scope(const struct registry_state *state, struct subject_name name);
struct stored_scope *state_scope_after(const struct registry_state *state, struct subject_name name);

bool state_has(const struct registry_state *state, const struct entry_key *key);

/* What an alias stands for, or `subject` itself. It points into the state. */
struct subject_name state_follow_alias(const struct registry_state *state, struct subject_name subject);

/*
 * What applies to a subject or a context, with what it inherits. The level and the mode are always set. An
 * empty `default_level` is BACKWARD.
 */
struct settings state_config_in_scope(const struct registry_state *state, struct subject_name name,
                                      struct str default_level);
enum subject_mode state_mode_in_scope(const struct registry_state *state, struct subject_name name);

/* ---- state_versions.c ---- */

void state_put_version(struct registry_state *state, const struct entry *entry);
void state_remove_version(struct registry_state *state, const struct registry_version *version);
void state_delete_subject(struct registry_state *state, const struct entry *entry);
void state_free_subjects(struct registry_state *state);
void state_release_schema(struct stored_schema *stored); /* On any thread. */

struct stored_context *state_add_context(struct registry_state *state, struct str name); /* Or finds it. */

/* ---- state_conflicts.c ---- */

enum id_conflict {
    CONFLICT_NONE,
    CONFLICT_OF_TEXT,   /* The id has this schema in another text, which the entry has been given. */
    CONFLICT_OF_SCHEMA, /* The id has another schema, and `why` says so. */
};

/* Compares an entry with the versions that have its id. It parses schemas only if their texts differ. */
enum id_conflict state_check_id(const struct registry_state *state, struct entry *entry, struct arena *arena,
                                struct buf *why);

/* Precedes the removal of a version. If it is the last one with its id, the id's schema is remembered. */
void state_retire_id(struct registry_state *state, const struct registry_version *version);

/* Follows the addition of a version. false: it is contested, and `why` says so. */
bool state_claim_id(struct registry_state *state, const struct entry *entry, struct buf *why);

/* Forgets the retired ids of a context, so that none of its versions is contested. */
void state_forget_retired(struct registry_state *state, struct stored_context *context);

/* The id of a contested version names no schema. */
static inline bool state_is_contested(const struct registry_state *state,
                                      const struct registry_version *version)
{
    return map_get_int(&state->contested, (intptr_t)version) != NULL;
}

/* ---- state_visit.c ---- */

struct entry state_entry_of(const struct registry_version *version);

/* registry_state_export() without the versions. */
void state_export_settings(const struct registry_state *state,
                           void (*visit)(void *context, const struct registry_record *record), void *context);

/* ---- sources.c ---- */

struct registry_sources {
    struct arena arena;
    struct map known; /* The address of a version -> struct schema_source. */
    VEC(struct stored_schema *) held;
    VEC(const struct registry_version *) versions; /* Each before its references. Valid as the state is. */
    size_t count, bytes;
};

/* Keeps a schema of the state alive. */
void sources_hold(struct registry_sources *sources, const struct registry_schema *schema);

/* At least the bytes that parsing a result of registry_sources_add() reads. */
size_t sources_weight(const struct schema_source *source);

/* Appends bytes that are equal for two sources, while both live, only if they hold the same schemas. */
void sources_put_identity(const struct registry_sources *sources, struct buf *out);

#endif
