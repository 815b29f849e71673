/*
 * tables.h - this broker's part in Iceberg tables.
 *
 * The leader of a topic's partition 0 writes its table. It reads all partitions as a read_committed consumer
 * does, so nothing here touches a log or the Produce path.
 *
 *     tables.c   which tables this broker writes, and when
 *     run.h      one run of a table: fetch, commit, upkeep
 *     claim.h    whether another copy of the cluster uses the tables
 *     report.c   what people see
 *     erasure.h  how long a deleted key's values stay
 *     copy.h     from batches to data files
 *     commit.h   the objects of a commit
 *     objects.h  reading, publishing and deleting
 *     format/    Parquet and Iceberg
 *
 * Nothing is buffered between two runs, and at most TABLE_RUNS_MAX go on at once. Most of them only wait for
 * the store: all but TABLE_LARGE_RUNS_MAX are known to be small (run_size.c). That bounds the memory, however
 * many tables there are. A broker without tables sets no timer.
 *
 * A table waits for its timer, then in the list `due` for a slot, and then has a run. A commit reviews only
 * its own table; other changes of the metadata review all, once in an iteration.
 *
 * A cluster has one store. A broker writes and deletes nothing at another URL than that of a table's commits,
 * and begins no table while its URL differs from that of the others.
 *
 * OWNER: struct node. THREAD: the control loop.
 */
#ifndef BROKER_TABLE_TABLES_H
#define BROKER_TABLE_TABLES_H

#include "broker/core/cluster/peers.h"
#include "broker/services/table/claim.h"
#include "broker/services/table/commit.h"

struct quorum;
struct registry;
struct replicas;
struct table_run;

#define TABLE_WRONG_URL "has another iceberg.url than the one that tables were written with"
#define TABLE_WRONG_URL_CURE                                                     \
    "Correct it. To move to another store, forget each table with " TABLE_ENABLE \
    "=false and `cairn table drop TOPIC --keep-files`"

enum { TABLE_RUNS_MAX = 16, TABLE_LARGE_RUNS_MAX = 2 };
enum { TABLE_FAILING_MS = 3000 }; /* The failures of a restart or a failover pass sooner. */

struct table_trouble { /* Of the attempts since the last that succeeded. */
    char *why;         /* NULL: none has failed. */
    int64_t since_ms, retry_ms, backoff_ms;
    bool is_lasting; /* Attempts have failed for TABLE_FAILING_MS. Only then is it reported. */
};

struct written_table { /* One that this broker writes or deletes. Times are monotonic. */
    struct tables *tables;
    struct timer timer; /* Set until its next run is due. */
    struct list in_due; /* In tables->due from then until that run begins. */
    struct table_record record;
    struct loaded_state *loaded; /* Of a commit that is published. NULL: the next run reads it. */
    struct table_run *run;       /* NULL: none goes on. */
    uint64_t review;             /* The last one that found it in the metadata. */

    int64_t interval_ms;
    int64_t begun_ms; /* Of the last run. */
    int64_t
        complete_ms; /* It has all that was committed then. At first, when this broker became its writer. */
    bool has_run, has_more;
    bool awaits_claim;      /* Its last run has ended for that reason. */
    int32_t next_partition; /* With which the next run begins. */
    struct table_trouble trouble, upkeep_trouble;
    uint64_t
        leaders; /* Changes when a broker comes or goes, or a partition of the topic gets a new leader. */

    int64_t swept_sequence, swept_ms;
};

struct tables {
    struct runtime *runtime;
    struct cluster_view *view;
    struct peers *peers;
    struct replicas *replicas;
    struct quorum *quorum;
    struct registry *registry;

    struct table_limits limits;
    struct buf url; /* Of the store, for readers. It ends with a slash, or is empty. */
    int64_t url_crc;
    bool is_store_used;       /* The cluster has committed to it. */
    bool has_inherited_files; /* It has files of an inherited table. */
    bool has_wrong_url;       /* A topic's table was written with another iceberg.url than this broker's. */
    struct map by_id;         /* struct written_table */
    struct map links;         /* Broker id -> struct peer. */
    struct timer timer;
    bool needs_review;
    VEC(struct uuid) committed; /* The tables to review, unless all need it. */
    uint64_t review;
    struct list due;
    struct table_run *runs[TABLE_RUNS_MAX];        /* The address of each is the lane of its jobs. */
    struct written_table *started[TABLE_RUNS_MAX]; /* That of each run, until it is scheduled again. */
    bool is_merging;
    struct claimer claimer;
};

NODISCARD enum err tables_check_config(const struct config *config, struct buf *why);

struct tables *tables_new(const struct tables *wired); /* `wired` has the pointers to components. */
void tables_close(struct tables *tables);              /* Its calls to brokers fail. */
void tables_free(struct tables *tables);               /* After all other calls have ended. */
void tables_check(const struct tables *tables);        /* Its invariants; see node_check(). */

void tables_on_record(struct tables *tables, const struct meta_record *record);
void table_trouble_clear(struct table_trouble *trouble);
void tables_refresh(struct tables *tables); /* Any of the metadata may have changed. */

/* ---- report.c ---- */

/* For how long a table has lacked records, beyond its commit interval. */
int64_t table_lag_ms(const struct tables *tables, const struct written_table *table);
const struct table_trouble *table_worst_trouble(const struct written_table *table); /* NULL: it has none. */

struct table_notes {
    struct str *items;
    int32_t count;
};

/* Sentences on fields that have several columns. Beyond `count_max`, one more says how many are left out. */
struct table_notes table_notes_of(const struct written_table *table, int32_t count_max, struct arena *arena);

/* `is_whole`: with its columns, gaps and all notes, if this broker writes it. */
void tables_describe(const struct tables *tables, const struct table_record *record, bool is_whole,
                     struct arena *arena, struct describe_tables_response_table *out);

#endif
