/*
 * commit.h - writes the objects of one commit: all but its metadata.json, which follows once it is committed.
 *
 * CONVERTING. A change of a type that Iceberg does not allow in place (format/column_types.h) takes several
 * commits, each of which rewrites some files. They add no snapshot and take no records, and readers keep the
 * former schema. The last one adds a snapshot without a parent, so none of the earlier ones is listed.
 *
 * THREAD: these functions block on the store, so a node calls them in a job.
 */
#ifndef BROKER_TABLE_COMMIT_H
#define BROKER_TABLE_COMMIT_H

#include "broker/services/table/copy.h"
#include "broker/services/table/format/deletes.h"
#include "broker/services/table/objects.h"

struct next_commit {
    struct table_access *access;
    struct table_limits limits;
    struct table_ages ages;
    struct arena arena;
    struct table_state state; /* It begins as the last commit's, whose arrays it shares. */
    const struct columns *columns;
    int32_t manifest_count; /* The full ones that it has written. */
    int32_t object_count;   /* The numbers that it has given to other objects. */
    struct removals removals;
    VEC(struct table_state_key_part) key_parts; /* For key_index.c. */

    struct loaded_state *written; /* The result. */
};

enum upkeep_kind {
    UPKEEP_NONE,
    UPKEEP_DROP_FILES,
    UPKEEP_MERGE,
    UPKEEP_EXPIRE_SNAPSHOTS,
    UPKEEP_REWRITE,
    UPKEEP_CONVERT,
};

enum upkeep_kind commit_choose_upkeep(const struct table_state *state, const struct table_limits *limits,
                                      const struct table_ages *ages);

/* `is_complete`: the copy has read every partition to its end. */
NODISCARD enum err commit_append(struct next_commit *commit, struct table_copy *copy, bool is_complete);
NODISCARD enum err commit_upkeep(struct next_commit *commit, enum upkeep_kind kind);
void commit_free(struct next_commit *commit);

static inline struct key_hasher commit_hasher(const struct next_commit *commit)
{
    return (struct key_hasher){commit->access->record.id, (enum table_mode)commit->state.mode};
}

/* ---- merge.c ---- */

/* Writes one file with the rows of the plan's, and replaces them in the state. */
NODISCARD enum err merge_files(struct next_commit *commit, const struct merge_plan *plan);

/* These read a data file, and check it. `parts` has the size of each chunk. */
NODISCARD enum err commit_read_index(struct next_commit *commit, const struct table_state_file *file,
                                     struct arena *arena, struct table_state **index);
NODISCARD enum err commit_read_chunks(struct next_commit *commit, const struct table_state_file *file,
                                      const struct table_state *index, const struct iovec *parts);
void commit_replace(struct next_commit *commit, const struct merge_plan *plan,
                    const struct table_state_file *result); /* As upkeep_replace(). */

/* ---- rewrite.c ---- */

/* The same as merge_files() for files of any columns, without their deleted rows. */
NODISCARD enum err rewrite_files(struct next_commit *commit, const struct merge_plan *plan);

/* ---- upsert.c ---- */

/* The state has the commit's files. It frees the changes, and sets `has_deleted` if any row goes. */
NODISCARD enum err upsert_commit(struct next_commit *commit, key_list *changes, bool is_complete,
                                 bool *has_deleted);
/* Appends the rows in one of the file's delete files. */
NODISCARD enum err upsert_read_deletes(struct next_commit *commit, const struct table_state_file *file,
                                       int32_t index, row_list *rows);

#endif
