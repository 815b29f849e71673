/*
 * table_records.h - the records of the plan's topics in a seed with upserts or table-schemas.
 *
 * With upserts they have keys and tombstones. Most keys belong to one partition, and some go to any.
 *
 * With table-schemas most values have a schema: the registry's in Avro, or one that JsonConverter would
 * embed. It passes through SCHEMA_VERSIONS during the faults, each with one more change, in an order that the
 * seed draws. Some records still have an earlier version, none, or the schema of another topic.
 */
#ifndef TESTS_SIM_TABLE_RECORDS_H
#define TESTS_SIM_TABLE_RECORDS_H

#include "tests/sim/client.h"

#define JSON_KEY_HEAD "{\"id\":" /* With both features, a key is this, a number and a brace. */

enum { SENT_FIELDS_MAX = 5 };

enum field_type { FIELD_INT, FIELD_LONG, FIELD_DECIMAL, FIELD_STRING };

struct sent_field {
    const char *name, *alias; /* The alias is its former name, or NULL. */
    enum field_type type;
    int32_t precision, scale;
    int64_t number; /* A decimal's is unscaled. */
    char text[24];
};

struct sent_fields {
    struct sent_field items[SENT_FIELDS_MAX];
    int count;
};

struct sent_value { /* One that was made with a schema. */
    int version;
    int64_t serial;
    bool is_foreign; /* Its schema is that of another topic. */
};

struct sent_record { /* One that is committed. */
    struct str key, value;
    int64_t timestamp;
    const struct sent_value *made; /* NULL: it has no schema. */
};

struct table_records {
    struct world *world;
    struct prng prng;
    struct arena arena;
    struct map values;     /* Its bytes -> struct sent_value. */
    struct map partitions; /* struct place -> its records by offset. */
    struct buf key, value; /* Of the last record. */

    struct timer next_call;
    bool is_calling;
    int subject; /* Of that call: a topic's index, or TOPICS_MAX for the other topic. */
    struct {
        bool is_configured;
        int count;
        int32_t ids[SCHEMA_VERSIONS];
    } subjects[TOPICS_MAX + 1];
};

/* ---- table_records.c; these do nothing in a seed that has neither feature ---- */

void table_records_begin(struct world *world);
void table_records_end(struct world *world);

/* Replaces parts of a producer's record, by bytes that live until the next call. `key` is a random number. */
void table_change_record(struct world *world, const struct known *known, int key, bool is_first,
                         struct record_data *record);
void table_note_batch(struct world *world, const struct history *history, const struct record_batch *batch);
/* NULL: no record was seen there. */
const struct sent_record *table_sent_record(const struct world *world, struct place place, int64_t offset);

/* ---- table_schemas.c ---- */

void table_schemas_begin(struct table_records *self);
/* Puts a value into `self->value`. false: the record is to have no schema. */
bool table_schemas_make(struct table_records *self, int topic, struct sent_value *made);
struct sent_fields table_fields_of(const struct table_plan *plan, const struct sent_value *made);

#endif
