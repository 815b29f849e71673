/*
 * rest_groups.h - the steps that the routes about groups share.
 *
 * A call's state begins with a struct group_query, and its on_free calls group_query_free(). Each step adds
 * to the groups in it, and then runs `next`:
 *
 *   list or find_one  ->  describe (part of find_one)  ->  find_lags  ->  find_ages
 *
 * A topic that the principal may not describe is left out everywhere. A broker that has not responded is not
 * asked again in the same call, and what it knows is -1.
 */
#ifndef BROKER_HTTP_ROUTES_REST_GROUPS_H
#define BROKER_HTTP_ROUTES_REST_GROUPS_H

#include "broker/front/http/routes/rest_cluster.h"
#include "broker/front/operations/groups.h"

enum {
    GROUP_AGES_MAX = 256, /* Partitions in which one call reads a record. */
    GROUP_OFFSETS_MAX =
        200000, /* Of several groups whose lag one call finds: it sorts them on the control loop. */
};

struct offset_lookups {
    struct offset_lookup *items; /* Sorted; each partition once. */
    size_t count;
    struct offset_batch *batches;
};

struct group_request { /* That is under way. */
    struct rest_answer *answer;
    int16_t key;
    struct described_partition *partition; /* Of a search. */
};

struct group_query {
    VEC(struct described_group) list; /* By id. */
    VEC(int32_t) unreachable;

    /* Private. */
    rest_step *next, *found;
    VEC(struct group_request) requests;
    struct offset_lookups starts, ends;
    struct {
        size_t sent, taken; /* Of `requests`. */
        int64_t deadline_ms;
    } ages;
    int retries;
    bool is_asked_again;
};

void group_query_free(struct rest_call *call);
void rest_put_group_identity(struct json_out *out, const struct described_group *group);
void rest_put_lag_bounds(struct json_out *out, struct lag_bounds bounds);

/* ---- rest_groups_describe.c ---- */
void group_query_list(struct rest_call *call, rest_step *next); /* All that the principal may describe. */
void group_query_describe(struct rest_call *call, rest_step *next);
/* Adds the group of the path with its coordinator; -1: the cluster has no groups yet, and `create` is false.
 */
void group_query_find_coordinator(struct rest_call *call, bool create, rest_step *next);
/* Adds the group of the path and describes it. Without `is_described` it does not exist. */
void group_query_find_one(struct rest_call *call, rest_step *next);
/* true: the coordinator has moved or is loading, and `again` will run; or the call has ended with 503. */
bool group_query_retry(struct rest_call *call, const struct rest_answer *answer, int16_t error,
                       rest_step *again);
/* Like rest_ask(). NULL: the broker is among the unreachable ones. */
struct rest_answer *group_query_ask(struct rest_call *call, int32_t broker, int16_t key, int16_t version,
                                    const void *request);
void *group_query_take(struct rest_call *call, const struct rest_answer *answer); /* Its response, or NULL. */

/* ---- rest_groups_lag.c ---- */
size_t group_query_count_offsets(const struct group_query *query); /* Assigned or committed, of all groups. */
void group_query_find_lags(struct rest_call *call, rest_step *next);
void group_query_find_ages(struct rest_call *call, rest_step *next);
/* ListOffsets at the leaders. The caller has set `items` and `count`. */
void offset_lookups_ask(struct rest_call *call, struct offset_lookups *lookups, int64_t timestamp);
void offset_lookups_take(struct rest_call *call, struct offset_lookups *lookups);

/* ---- the handlers ---- */
rest_step rest_list_groups, rest_reset_offsets, rest_send_back;

#endif
