/*
 * upkeep.h - which of a table's files are merged or dropped, and which snapshots expire.
 *
 * A file's LEVEL counts how often its rows were merged. Small files of one schema and one level are merged
 * when there are enough of them, so each row is rewritten only a few times. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_UPKEEP_H
#define BROKER_TABLE_FORMAT_UPKEEP_H

#include "broker/services/table/format/state.h"

enum { MERGED_FILES_MAX = 60, REWRITTEN_FILES = 8 };

/* Readers see the last SNAPSHOTS_LISTED_MAX. Some earlier ones are kept, as sweeps go by the oldest. */
enum { SNAPSHOTS_LISTED_MAX = 100, SNAPSHOTS_MAX = SNAPSHOTS_LISTED_MAX + 20 };

struct table_limits {
    int64_t file_size;      /* A new file ends at about this size, and a file of this size is not merged. */
    int64_t merged_size;    /* A merged file is at most so large. */
    int32_t merged_files;   /* So many files make one, up to MERGED_FILES_MAX. */
    int32_t manifest_files; /* With so many, most files of the newest manifest move to a full one. */

    /* These are for upsert tables. */
    int32_t file_rows;    /* Of one commit, and of a rewritten file. Up to FILE_ROWS_MAX. */
    int32_t part_keys;    /* With more, a node of the key index passes its keys down. Up to FILE_ROWS_MAX. */
    int32_t skipped_size; /* One request reads two blocks of the index if they are at most so far apart. */
};

#define TABLE_LIMITS                                                                                      \
    ((struct table_limits){32 << 20, 128 << 20, MERGED_FILES_MAX, 1000, FILE_ROWS_MAX, FILE_ROWS_MAX / 2, \
                           16 << 10})

enum { REMOTE_SKIPPED_SIZE = 1 << 20 }; /* A request to S3 takes about as long as reading so much. */

struct table_ages {
    int64_t retention_ms;        /* -1: files are kept. */
    int64_t files_before_ms;     /* A file whose records are all older has expired. */
    int64_t snapshots_before_ms; /* A snapshot that was superseded before has expired. */
    int64_t erased_before_ms;    /* A file with a row that was deleted before has to be rewritten. */
};

struct merge_plan {
    int32_t indexes[MERGED_FILES_MAX]; /* In the state's files, ascending. */
    int32_t count;                     /* 0: nothing is to be merged. */
};

struct merge_plan upkeep_plan_merge(const struct table_state *state, const struct table_limits *limits,
                                    const struct table_ages *ages);
/* Describes the result, but for its key, its size and its index. */
struct table_state_file upkeep_merged_file(const struct table_state *state, const struct merge_plan *plan,
                                           struct arena *arena);
/* `merged` is NULL if the files had only deleted rows. */
void upkeep_replace(struct table_state *state, struct arena *arena, const struct merge_plan *plan,
                    const struct table_state_file *merged);

/*
 * The files of an upsert table that are rewritten as one: those that are half deleted or have rows to erase,
 * or else REWRITTEN_FILES small ones of one level. Unlike for a merge, one file is enough.
 */
struct merge_plan upkeep_plan_rewrite(const struct table_state *state, const struct table_limits *limits,
                                      const struct table_ages *ages);

/*
 * Takes the files for a full manifest out of the state, and returns a state that has only them: none, unless
 * the newest manifest has enough. The newest small files stay, because no others are ever merged.
 */
struct table_state upkeep_split_files(struct table_state *state, struct arena *arena,
                                      const struct table_limits *limits);

/* Returns the index of the first full manifest with an expired file, or -1. */
int32_t upkeep_expired_manifest(const struct table_state *state, const struct table_ages *ages);
bool upkeep_has_expired_files(const struct table_state *state, const struct table_ages *ages);
void upkeep_drop_files(struct table_state *state, struct arena *arena, const struct table_ages *ages,
                       struct removals *removals);

/* Have all snapshots but the current one expired? Until then, those of an idle table stay. */
bool upkeep_has_only_expired_snapshots(const struct table_state *state, const struct table_ages *ages);
void upkeep_expire_snapshots(struct table_state *state, const struct table_ages *ages);
/* For the state's own sequence, nonce and time. Above SNAPSHOTS_MAX, the least useful one is left out. */
void upkeep_add_snapshot(struct table_state *state, struct arena *arena, enum table_operation operation,
                         const struct removals *removals);

/* Moves the times of the state, its snapshots and its deletes to before `now_ms`, and keeps their order. */
void upkeep_take_back_times(struct table_state *state, struct arena *arena, int64_t now_ms);

/*
 * Returns the index of the first snapshot that readers see. From there on each is the parent of the next:
 * across a hole, an incremental read would miss rows, and a query as of a time would get an earlier state.
 */
int32_t upkeep_first_listed_snapshot(const struct table_state *state);

#endif
