/*
 * copy.h - turns fetched batches into the data files of one commit.
 *
 * A schema that changes the columns ends the present file. PURE: a node calls it in a job.
 */
#ifndef BROKER_TABLE_COPY_H
#define BROKER_TABLE_COPY_H

#include "broker/base/schema/schema_cache.h"
#include "broker/services/table/format/rows.h"
#include "broker/services/table/format/upkeep.h"
#include "common/map.h"
#include "common/vec.h"

struct data_file {
    struct table_state_file entry;
    struct buf bytes;
};

struct table_copy {
    /* The owner sets these. The state is the next commit's, and lives in the arena. */
    struct table_state *state;
    struct arena *arena;
    struct columns *columns; /* The copy replaces and frees them. */
    struct str topic;
    int64_t file_size;
    bool lacks_registry; /* No schema is asked for. */

    VEC(struct data_file) files;
    struct schema_cache *cache;

    /* Private. */
    struct rows *rows; /* NULL: no file is open. */
    int64_t finished_size, lookups;
    struct arena binding_arena;
    struct map bindings; /* A schema's id and message -> struct bound_schema. */
    struct buf key, why;
    struct schema_id last_id;
    const struct schema *last_schema; /* Of that id. NULL: it has to be looked up. */
    const struct proto_message *last_message;
    const struct bound_schema *last_bound; /* Of that id and message, or NULL. */
};

enum copy_result {
    COPY_DONE,
    COPY_FULL,         /* The commit has enough. */
    COPY_WANTS_SCHEMA, /* Give the cache what it wants, and call again. */
    COPY_CORRUPT,      /* A batch has a wrong checksum. */
};

int32_t fetched_first_epoch(const struct fetch_response_partition *fetched); /* -1: it has no whole batch. */

/* It begins at the partition's position in the state, and advances that. */
enum copy_result copy_fetched(struct table_copy *copy, const struct fetch_response_partition *fetched);

void copy_end_file(struct table_copy *copy); /* If one is open. */
void table_copy_free(struct table_copy *copy);

#endif
