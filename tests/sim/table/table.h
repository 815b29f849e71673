/*
 * table.h - Iceberg tables: an admin client that switches and drops them, and what must hold (W1 to W9).
 *
 * The plan's topics, mirrored ones and that of unclean.h have tables, in a second store like that of store.h.
 * Each commit is checked when its metadata record is committed. The checkers find a snapshot's files as a
 * reader does, from its manifest list, and read each row's partition and offset from them.
 *
 * With upserts or table-schemas the plan's topics have the records of table_records.h, and each metadata.json
 * is read too. iceberg.retention.ms is at least an hour, so the nodes take it for microseconds.
 */
#ifndef TESTS_SIM_TABLE_H
#define TESTS_SIM_TABLE_H

#include "broker/base/metadata/tables.h"
#include "broker/services/table/claim.h"
#include "common/store.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/node/moves.h"
#include "tests/sim/table/table_files.h"
#include "tests/sim/table/table_records.h"

struct table_row {
    int32_t partition;
    int64_t offset;
    int64_t time_ms;          /* The retention counts from this time. */
    int64_t deleted_sequence; /* Of the last commit whose delete files have named it. */
};

struct table_rows {
    VEC(struct table_row) list;
};

struct deleted_row {
    struct named_object *file;
    int64_t pos;
};

struct named_object { /* One that a commit has named. */
    char *key;
    int64_t first_sequence, last_sequence; /* Of the commits that need it. */
    struct table_rows rows;                /* Of a data file. */
    VEC(struct deleted_row) deletes;       /* Of a delete file. */
    VEC(struct named_object *) members;    /* Of a manifest list: its manifests and their files. */
    int64_t listed_sequence;               /* Of a data file, by its entry in the manifest. */
    uint32_t schema_crc;                   /* Of the last schema that it was read with. */
};

struct checked_commit {
    int64_t nonce;
    int64_t oldest_sequence;         /* Of the snapshots that it keeps. */
    const struct named_object *list; /* Of its current snapshot. */
};

struct checked_table {
    struct table_record record; /* The latest. A table that is gone stays as dropping. */
    char prefix[STORE_KEY_MAX]; /* Of its keys, with a slash at the end. */
    VEC(struct checked_commit) commits;
    int64_t published_sequence; /* The highest that has had a metadata.json. */
    bool was_dropping;
    bool is_shared;        /* Another copy of the cluster may need its files. */
    int64_t held_sequence; /* Of its commit at the last move, or 0. */

    struct arena arena;
    const struct table_state *state;  /* Of the last commit, in the arena. NULL: there was none. */
    VEC(struct named_object *) files; /* The data files of its current snapshot. */

    struct map keys;         /* See table_upserts.c. */
    bool has_unseen_records; /* It has passed offsets that the checkers had not seen, so `keys` is incomplete.
                              */
};

static inline bool table_row_is_live(const struct checked_table *table, const struct table_row *row)
{
    return row->deleted_sequence != table->record.commit.sequence;
}

struct table_truth {
    struct move_watch move;
    struct world *world;
    struct map tables;  /* Id -> struct checked_table. */
    struct map objects; /* Key -> struct named_object. */
    struct prng prng;   /* Of the admin client. */
    struct timer change;
    struct table_records *records; /* NULL: the seed has neither upserts nor table-schemas. */

    char claim_key[STORE_KEY_MAX];  /* The last one that was put. */
    bool has_other_copy;            /* The store has got a claim that the cluster has not made... */
    int64_t lost_generation;        /* ...of this generation. */
    struct table_claim other_claim; /* The last one of that copy. */
    bool has_lost_claim; /* The cluster's own last claim of that generation was put with the nonce 0. */
};

/* ---- table_truth.c; all do nothing in a seed without tables ---- */

void table_truth_begin(struct world *world);
void table_truth_end(struct world *world);

/* The record is committed, and brokers_image() does not have it yet. */
void table_on_metadata(struct world *world, const struct meta_record *record);
/* A node's put or remove is about to take effect. `bytes` is NULL for a remove. */
void table_on_object(struct world *world, const char *key, const struct buf *bytes, int machine);
void table_check_restored(const struct world *world, const struct image *restored);

bool table_hold_may_last(const struct world *world); /* Beyond the run. It counts as an exception. */
bool tables_are_well(const struct world *world, struct buf *why); /* All have caught up, and are published. */
int64_t tables_position_sum(const struct world *world);           /* A measure of progress. */

/* ---- table_claims.c ---- */

void table_on_claim(struct world *world, const char *key, bool is_put);
void table_claim_as_other_copy(struct world *world);
void table_renew_other_claim(struct world *world);
void table_leave_lost_claim(struct world *world); /* As another copy that gives up the present generation. */
bool table_claim_is_well(const struct world *world, struct buf *why);

/* ---- table_shared.c ---- */

void table_shared_ending(struct world *world,
                         void (*get_well)(struct world *world)); /* Nothing may follow. */

/* ---- table_places.c ---- */

void table_on_move(const struct world *world); /* All nodes are about to start in new places. */
void table_watch_move(const struct world *world, const struct meta_record *record);
void table_on_confirmation(const struct world *world);
void table_check_dropping(const struct world *world, const struct checked_table *table);
void table_check_held(const struct world *world, const struct checked_table *table, const char *key,
                      struct object_name name); /* It is removed. */

/* ---- table_snapshots.c ---- */

/* The commit in `table->record` names this object. */
struct named_object *table_need(struct world *world, const struct checked_table *table,
                                struct object_name name);
/* Reads the commit's current snapshot, and checks its rows. Returns its manifest list. */
const struct named_object *table_check_snapshot(struct world *world, struct checked_table *table,
                                                const struct table_state *state);
void table_read_rows(const struct world *world, const char *key, struct table_rows *rows);

/* ---- table_rows.c ---- */

/* These compare a commit with `table->state`, the one before it. */
void table_check_appended(struct world *world, struct checked_table *table, const struct table_state *next,
                          const struct table_rows *added);
void table_check_replaced(const struct world *world, const struct checked_table *table,
                          struct table_rows *removed, struct table_rows *added); /* It sorts both. */
void table_check_expired(const struct world *world, const struct checked_table *table,
                         const struct table_rows *removed);
int table_compare_rows(const void *one, const void *other);
bool table_clock_may_be_back(const struct world *world); /* It counts as an exception. */

/* ---- table_upserts.c ---- */

/* The commit passes this record. Unless `is_certain`, it is a tombstone that compaction may have removed. */
void table_map_take(struct checked_table *table, struct table_row at, const struct sent_record *sent,
                    bool is_certain);
void table_map_free(struct checked_table *table);
void table_check_live_rows(struct world *world, struct checked_table *table);
void table_await_erasure(struct world *world, void (*get_well)(struct world *world));

/* ---- table_values.c ---- */

void table_check_published(struct world *world, const struct checked_table *table,
                           const struct checked_commit *commit, const struct buf *metadata);

/* ---- table_mirrored.c ---- */

bool table_mirrored_allows(const struct source_partition *source, int64_t offset, bool has_row);
/* Returns the first offset from this one on at which any history has a batch, or INT64_MAX. */
int64_t table_mirrored_next(const struct source_partition *source, int64_t offset);

/* ---- table_admin.c ---- */

void table_admin_begin(struct world *world);
void table_admin_switch(struct table_truth *self, const char *topic, const char *value);
void table_admin_drop(struct table_truth *self, const struct table_record *record);
void table_admin_send(struct world *world, const struct call *call, const void *request); /* To any broker. */
void table_admin_add_configs(const struct plan *plan, struct arena *arena,
                             struct create_topics_request_topic *topic);

#endif
