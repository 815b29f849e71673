/*
 * offsets.h - ListOffsets for a set of partitions, with one request to each leader.
 *
 * The caller names the partitions and their leaders, sends the request of each batch, and passes the
 * responses to offsets_take(). To retry, it updates the leaders and calls offsets_plan() again.
 *
 * PURE. The caller chooses the API version and the time-out.
 */
#ifndef BROKER_OPERATIONS_OFFSETS_H
#define BROKER_OPERATIONS_OFFSETS_H

#include "common/arena.h"
#include "messages.h"
#include "protocol/list_offsets.h"

struct topic_partition_id {
    struct str topic;
    int32_t index;
};

/* For qsort() and bsearch(), also of structs that begin with one. */
int compare_partition_ids(const void *a, const void *b);

struct offset_lookup {
    struct topic_partition_id id;
    int32_t leader; /* With -1, the partition is not asked for. */

    int16_t error;  /* It is LEADER_NOT_AVAILABLE until a leader has answered. */
    int64_t offset; /* It is -1 after an error, and if there is no such record. */
};

struct offset_query {
    struct offset_lookup *items; /* They may be in any order, and may repeat a partition. */
    size_t count;
    int64_t timestamp; /* In ms, or OFFSET_EARLIEST and its like. */
    bool read_committed;
    size_t batch_max; /* The most partitions in one request, or 0 for no limit. */
};

struct offset_batch {
    struct offset_batch *next;
    int32_t leader;
    struct list_offsets_request request;
    void *context; /* It is the caller's, for example for the pending response. */

    struct offset_lookup **lookups; /* They point into the query's items, sorted by partition. */
    size_t count;
};

/* Returns a lookup that has no result yet. */
struct offset_lookup offsets_lookup(struct topic_partition_id id, int32_t leader);

/* Returns the list of requests for the lookups that have a leader and an error, or NULL if there are none. */
struct offset_batch *offsets_plan(const struct offset_query *query, struct arena *arena);

/* Stores the results in the batch's lookups. It ignores other partitions, and a response that is NULL. */
void offsets_take(const struct offset_batch *batch, const struct list_offsets_response *response);

#endif
