/*
 * run.h - one run of a table, which commits what its topic has so far, and then does one step of upkeep.
 *
 *     LOADING --> FETCHING --> WRITING --> COMMITTING --> PUBLISHING --> SWEEPING --> the end
 *                    |            ^                            |
 *                    \------------+--------- upkeep -----------/
 *
 * While the table's files are being converted, a run only does upkeep.
 *
 *     DELETING --> COMMITTING --> the end                      for a table that is dropping
 *
 * A step with nothing to do is skipped, and a failure ends the run. A run waits for exactly one job, call or
 * timer at a time, and is freed only when that returns. Offsets and files are committed together, so a run
 * that ends anywhere leaves only objects that a sweep deletes.
 *
 * OWNER: struct tables. THREAD: the control loop; a job has the run's `access`, `commit` and `copy` to
 * itself.
 */
#ifndef BROKER_TABLE_RUN_H
#define BROKER_TABLE_RUN_H

#include "broker/services/table/tables.h"

enum run_step {
    RUN_LOADING,
    RUN_FETCHING,
    RUN_WRITING,
    RUN_COMMITTING,
    RUN_PUBLISHING,
    RUN_SWEEPING,
    RUN_DELETING
};

enum source_need { NEEDS_RECORDS, NEEDS_START, NEEDS_END, NEEDS_EPOCH, NEEDS_NOTHING };

struct run_source { /* One partition. */
    enum source_need need;
    int64_t end_offset;     /* Its last stable offset when this run first saw it, or -1. */
    bool asks_leader;       /* A replica in this broker's rack could not answer. */
    bool is_asked;          /* It is in the request in flight. */
    int64_t checked_offset; /* Its position when the leader last confirmed its epoch, or 0. */
    int64_t led_offset;     /* Its position when it was last the first partition of a request... */
    int misses;             /* ...and how often in a row that had not advanced. */
};

struct table_run {
    struct tables *tables;
    struct written_table *table; /* NULL: this broker no longer writes it. */
    int slot;
    enum run_step step;
    int64_t begun_ms;
    bool is_small; /* See run_size.c. */

    enum err err; /* Of the job. */
    struct job job;
    struct table_access access;
    struct loaded_state *loaded; /* NULL: the table has no commit. */
    struct next_commit commit;
    enum upkeep_kind upkeep;
    bool is_upkeep;                    /* The rows are committed, and a failure is that of the upkeep. */
    struct table_state_snapshot floor; /* Of its sweep. */
    struct timer timer;                /* Set while it waits for the metadata to show its commit. */

    /* For run_fetch.c: */
    struct table_copy copy;
    struct run_source *sources;
    int32_t next_partition, asked_broker;
    struct peer_response response;
    const struct fetch_response_topic *fetched;
    enum copy_result copied;
    int32_t copied_count; /* Of the partitions in `fetched`. */
    bool is_full;
    struct timer pause;  /* Set while a leader searches the remote store for the end of an epoch. */
    int64_t searched_ms; /* The sum of those pauses since a search last ended. */
    bool is_repeating;   /* The next request follows such a pause, and is no miss. */
    struct buf problem;  /* Why a partition was left behind. */
};

/* ---- run.c ---- */

void run_start(struct tables *tables, struct written_table *table, int slot);
void run_on_metadata(struct table_run *run);
void run_on_fetched(struct table_run *run); /* The copy has all that it is going to get. */
void run_submit(struct table_run *run, void (*work)(struct job *job), void (*done)(struct job *job));
void run_ask_controller(struct table_run *run, struct update_table_request *request);
void run_free(struct table_run *run);

/* These return whether the run has ended. */
bool run_ends_if_abandoned(struct table_run *run);
bool run_ends_after_job(struct table_run *run);
bool run_ends_without_claim(struct table_run *run);

/* ---- run_configs.c ---- */

struct str run_topic(const struct table_run *run); /* Its present name. */
struct table_ages run_ages(const struct table_run *run);
/* A table without files takes the mode of the configs. false: it has another, and `access.why` says so. */
bool run_choose_mode(struct table_run *run);

/* ---- run_drop.c ---- */

void run_drop(struct table_run *run);

/* ---- run_fetch.c ---- */

void run_fetch(struct table_run *run); /* The next request, or run_on_fetched(). */
void run_copy_response(struct table_run *run);

/* ---- run_schemas.c ---- */

void run_ask_schema(struct table_run *run); /* Then it copies the rest of the response. */

/* ---- run_positions.c ---- */

void run_positions_begin(struct table_run *run, int32_t partition_count);
bool run_positions_are_news(const struct table_run *run); /* Is there anything to commit? */
int64_t *run_positions_list(const struct table_state *state, struct arena *arena); /* Their offsets. */

/* ---- run_size.c ---- */

void run_size_measure(struct table_run *run); /* When it has fetched its records. */
/* Is this upkeep too large for the run? Then the next one begins at once, and does it. */
bool run_size_defers(struct table_run *run, enum upkeep_kind kind);

/* ---- tables.c ---- */

void tables_on_room(struct tables *tables); /* A run has ended, or has turned out to be small. */
struct peer *tables_link(struct tables *tables, int32_t broker_id);

#endif
