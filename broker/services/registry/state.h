/*
 * state.h - what the records of _schemas add up to: subjects, versions, ids, configs and modes.
 *
 * It changes only by replaying committed records, in Confluent's format. Replay parses a schema only
 * if its id has another text.
 *
 * SUBJECTS are qualified: "orders-value" in the default context, and ":.name:orders-value" in another one.
 *
 * PURE. THREAD: the control loop, or whichever thread owns the state. Pointers into it are valid until the
 * next record is applied.
 */
#ifndef BROKER_REGISTRY_STATE_H
#define BROKER_REGISTRY_STATE_H

#include "broker/base/schema/schema.h"
#include "broker/base/schema/schema_id.h"

#define REGISTRY_TOPIC "_schemas"

struct registry_state;

struct registry_record {
    struct str key, value; /* A null value is a tombstone. */
};

struct registry_state *registry_state_new(void);
void registry_state_free(struct registry_state *state);

/*
 * false: `why` says that the record gives an id a second schema, which the id does not take, or that it
 * cannot be read. If its key can, it then counts as a tombstone.
 */
bool registry_state_apply(struct registry_state *state, int64_t offset, const struct registry_record *record,
                          struct buf *why);

void registry_state_check(const struct registry_state *state); /* It reads the whole state. */

/*
 * Visits records that rebuild the state in an empty topic, with the highest id of each context. Equal states
 * give equal records. Each record is valid only during its visit.
 */
void registry_state_export(const struct registry_state *state,
                           void (*visit)(void *context, const struct registry_record *record), void *context);

struct registry_counts {
    int64_t subjects;                   /* That have a version which is not deleted. */
    int64_t versions, deleted_versions; /* The first does not include the second. */
    int64_t schemas[SCHEMA_TYPES];      /* Different ones, also those of soft-deleted versions. */
    int64_t bytes;                      /* An estimate of the state's memory. */
};

struct registry_counts registry_state_counts(const struct registry_state *state);

/* ---- Versions ---- */

struct registry_reference {
    struct str name, subject; /* As stored: an unqualified subject is in the context of the referrer. */
    int32_t version;
};

/* It is immutable, and all versions with this content share it. */
struct registry_schema {
    enum schema_type type;
    struct str text;
    struct str metadata, rule_set; /* JSON, or null. */
    const struct registry_reference *references;
    size_t reference_count;
    uint8_t guid[SCHEMA_GUID_SIZE];
    bool has_stored_guid; /* Its record has a GUID that is not the MD5 of the above. */
};

struct registry_version {
    struct str subject;
    int32_t number, id;
    bool is_deleted; /* Softly. */
    const struct registry_schema *schema;
};

typedef void registry_version_visit(void *context, const struct registry_version *version);

/* In the order of subjects and then of versions, with the soft-deleted ones. */
void registry_state_each(const struct registry_state *state, registry_version_visit *visit, void *context);

/* ---- Schemas for a job ---- */

/* It keeps texts alive without copying them, also beyond the state. Any one thread may use and free it. */
struct registry_sources;

struct registry_sources *registry_sources_new(void);
void registry_sources_free(struct registry_sources *sources); /* It may be NULL. */

/*
 * Returns what schema_parse() needs for a version, with all that it refers to. The result lives as long as
 * `sources`. The state must not change between two calls with the same `sources`.
 *
 * NULL: a reference is missing, or `sources` holds REGISTRY_SOURCES_MAX schemas and references. `why` says
 * which.
 */
const struct schema_source *registry_sources_add(struct registry_sources *sources,
                                                 const struct registry_state *state,
                                                 const struct registry_version *version, struct buf *why);

enum { REGISTRY_SOURCES_MAX = 50000 };

#endif
