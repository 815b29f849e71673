/*
 * records.h - the keys and values of _schemas, in Confluent's format.
 *
 * Cairn adds one record for each context, with its highest id, because compaction may remove the version that
 * had it. Its key is a NOOP with one more member, so other registries skip it:
 *
 *     {"keytype":"NOOP","magic":0,"highestIdOf":"."} -> {"id":17}
 *
 * The value also has "promotedEpoch" once the context has skipped the ids that a promotion may have missed,
 * and "fork" once it has done so after a fork; see id_gaps.h.
 *
 * PURE.
 */
#ifndef BROKER_REGISTRY_RECORDS_H
#define BROKER_REGISTRY_RECORDS_H

#include "broker/services/registry/settings.h"
#include "broker/services/registry/state.h"
#include "broker/services/registry/subject.h"

enum entry_kind {
    ENTRY_SCHEMA,
    ENTRY_CONFIG,
    ENTRY_MODE,
    ENTRY_DELETE_SUBJECT,
    ENTRY_CLEAR_SUBJECT,
    ENTRY_CONTEXT,
    ENTRY_HIGHEST_ID,
    ENTRY_OTHER, /* A NOOP, an unknown type, or a record of Redpanda's that lost a race. */
};

struct entry_key {
    enum entry_kind kind;
    struct subject_name subject; /* ENTRY_CONTEXT and ENTRY_HIGHEST_ID use only its context. */
    int32_t version;             /* Of ENTRY_SCHEMA. */
};

/* A record after parsing. The kind of its key decides which of the other fields are used. */
struct entry {
    struct entry_key key;
    bool is_tombstone;

    int32_t id;      /* Of ENTRY_SCHEMA and ENTRY_HIGHEST_ID. It is also set if the rest cannot be read. */
    bool is_deleted; /* Of ENTRY_SCHEMA. */
    struct registry_schema schema;
    struct settings config;
    enum subject_mode mode;
    int32_t deleted_up_to;  /* The version of ENTRY_DELETE_SUBJECT. */
    int32_t promoted_epoch; /* Of ENTRY_HIGHEST_ID; 0: none. */
    int32_t fork;           /* The same. */
};

/* false: `why` has the reason. The entry is then a tombstone if its key can be read, and else ENTRY_OTHER. */
bool entry_read(const struct registry_record *record, int64_t offset, struct arena *arena,
                struct entry *entry, struct buf *why);

void entry_put_key(struct buf *out, const struct entry_key *key);
void entry_put_value(struct buf *out, const struct entry *entry);

/* These read and write what a record and the REST API have in common. A text says what is wrong. */
const char *entry_read_schema(const struct doc *object, struct arena *arena, struct registry_schema *schema);
void entry_put_schema(struct buf *out, const struct registry_schema *schema); /* Without its type. */

void entry_set_guid(struct registry_schema *schema);
bool entry_same_references(const struct registry_schema *a, const struct registry_schema *b);
bool entry_same_content(const struct registry_schema *a, const struct registry_schema *b); /* Not the GUID. */

#endif
