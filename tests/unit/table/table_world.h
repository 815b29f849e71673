/*
 * table_world.h - one table of a topic with one partition, written without a node to a store in memory.
 *
 * In all JSON that these functions take or return, ' stands for ". Texts live until table_world_end().
 */
#ifndef TESTS_UNIT_TABLE_TABLE_WORLD_H
#define TESTS_UNIT_TABLE_TABLE_WORLD_H

#include "broker/services/table/commit.h"
#include "protocol/record_batch.h"
#include "tests/unit/registry/avro_tools.h"

struct table_world {
    struct table_limits limits;
    int64_t now_ms, retention_ms, snapshot_ms, erased_before_ms;
    enum table_mode mode;
    bool is_typed;
    int32_t key_subject_id, value_subject_id; /* The latest schemas of the topic's subjects, or 0. */

    struct map objects;  /* Key -> struct buf. */
    int64_t moved_bytes; /* That were put into the store, or got from it. */
    struct table_access access;
    struct loaded_state *loaded; /* Of the last commit. */

    struct buf log; /* The batches since the last commit. */
    int64_t end_offset;
};

extern struct table_world table_world;

void table_world_begin(void);
void table_world_end(void);

/* Both return the schema's id. The second makes an Avro record of the fields. */
int32_t table_register(enum schema_type type, const char *text);
int32_t table_register_fields(const char *fields);

/* Each appends a batch of one record to the log. */
void table_produce(const struct record_data *record);
void table_produce_value(struct str value);
void table_produce_keyed(const char *key, const char *value); /* Either may be NULL. */
void table_produce_payload(int32_t schema_id, struct str payload);
void table_produce_json(int32_t schema_id, const char *json); /* It has to be valid by the schema. */

/* Commits the log, and checks the new files. */
void table_append(void);
bool table_append_some(void); /* One commit of it. Returns whether that had all. */
/* Does one step of upkeep if one is due, and then a sweep. `err` may be NULL if the step has to succeed. */
enum upkeep_kind table_upkeep(enum err *err);

struct buf *table_object(struct object_name name); /* NULL: the store lacks it. */

const char *table_columns(void);                     /* Those of the values: "id: long, tags: list<string>" */
const struct column *table_column(const char *path); /* Such as "tags.element". It has to exist. */
/* A leaf in all files of the last commit, as file_reader_print() gives it. */
const char *table_values(const char *path);
/* The same without the deleted rows, for an upsert table and a leaf whose values have no spaces. */
const char *table_live_values(const char *path);
const char *table_notes(void); /* Shortened: "a lacks a_2; b lacks b_2" */

#endif
