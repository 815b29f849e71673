/*
 * commit.h - writes the objects of one commit: all but its metadata.json, which follows once it is committed.
 *
 * THREAD: these functions block on the store, so a node calls them in a job.
 */
#ifndef BROKER_TABLE_COMMIT_H
#define BROKER_TABLE_COMMIT_H

#include "broker/services/table/copy.h"
#include "broker/services/table/objects.h"

struct next_commit {
    struct table_access *access;
    struct table_limits limits;
    struct table_ages ages;
    struct arena arena;
    struct table_state state; /* It begins as the last commit's, whose arrays it shares. */
    const struct columns *columns;
    int32_t manifest_count; /* The full ones that it has written. */

    struct loaded_state *written; /* The result. */
};

enum upkeep_kind { UPKEEP_NONE, UPKEEP_DROP_FILES, UPKEEP_MERGE, UPKEEP_EXPIRE_SNAPSHOTS };

enum upkeep_kind commit_choose_upkeep(const struct table_state *state, const struct table_limits *limits,
                                      const struct table_ages *ages);

NODISCARD enum err commit_append(struct next_commit *commit, struct table_copy *copy);
NODISCARD enum err commit_upkeep(struct next_commit *commit, enum upkeep_kind kind);
void commit_free(struct next_commit *commit);

/* ---- merge.c ---- */

/* Writes one file with the rows of the plan's, and replaces them in the state. */
NODISCARD enum err merge_files(struct next_commit *commit, const struct merge_plan *plan);

#endif
