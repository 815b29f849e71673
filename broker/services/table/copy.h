/*
 * copy.h - turns fetched batches into the data files of one commit.
 *
 * A schema that changes the columns ends the present file, and one for which the files have to be converted
 * ends the commit. PURE: a node calls it in a job.
 */
#ifndef BROKER_TABLE_COPY_H
#define BROKER_TABLE_COPY_H

#include "broker/services/table/decoding.h"
#include "broker/services/table/format/keys.h"
#include "broker/services/table/format/upkeep.h"

struct data_file {
    struct table_state_file entry;
    struct buf bytes;
};

struct table_copy {
    /* The owner sets these. The state is the next commit's, and lives in the arena. */
    struct table_state *state;
    struct arena *arena;
    struct decoding decoding; /* Its `next_columns` are left if the table's files have to be converted. */
    struct table_limits limits;
    struct uuid table_id;

    VEC(struct data_file) files;
    key_list changes; /* For an upsert table: each record with a key, in their order. */

    /* Private. */
    struct rows *rows; /* NULL: no file is open. */
    int64_t finished_size, finished_rows, lookups;
};

enum copy_result {
    COPY_DONE,
    COPY_FULL,         /* The commit has enough. */
    COPY_WANTS_SCHEMA, /* Give `decoding.wanting` what it wants, and call again. */
    COPY_CORRUPT,      /* A batch has a wrong checksum. */
};

int32_t fetched_first_epoch(const struct fetch_response_partition *fetched); /* -1: it has no whole batch. */

/* It begins at the partition's position in the state, and advances that. */
enum copy_result copy_fetched(struct table_copy *copy, const struct fetch_response_partition *fetched);

int64_t copy_size(const struct table_copy *copy); /* The bytes that it holds, roughly. */
void copy_end_file(struct table_copy *copy);      /* If one is open. */
void table_copy_free(struct table_copy *copy);

#endif
