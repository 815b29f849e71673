/* fetch_api.h - Fetch, ListOffsets, OffsetForLeaderEpoch, DeleteRecords and DescribeProducers. */
#ifndef BROKER_API_DATA_FETCH_API_H
#define BROKER_API_DATA_FETCH_API_H

#include "broker/front/api/common/api_common.h"
#include "broker/front/api/data/search_records.h"

enum { FOLLOWER_COUNTS = 251 };

struct session_totals { /* Of the fetch sessions of all event loops. Atomic. */
    int64_t cached, slots;
    int by_follower[FOLLOWER_COUNTS]; /* Sessions that count as one in `cached`, by broker id, modulo. */
};

struct fetch_api {
    struct runtime *runtime;
    struct cluster_view *view;
    struct api_common *common;
    struct server *server;
    struct quorum *quorum;
    struct replicas *replicas;

    struct fetch_sessions *sessions;
    struct session_totals totals; /* Only the control loop's are used. */
    struct list findings;         /* Who looks for a time in many partitions, in api/data/offsets.c... */
    struct timer finding_turn;    /* ...and when one of them goes on. */
    struct record_searches searches;
    struct map idle_watches; /* By partition: see fetch_idle.c. They end with their partitions. */
    bool has_rack;           /* This broker has one, so it counts the bytes that it sends to each rack. */
};

static inline struct fetch_api *fetch_api_of(const struct request *request)
{
    return api_common_of(request)->families.fetch;
}

void handle_fetch(struct fetch_api *api, struct request *request);
void handle_list_offsets(struct fetch_api *api, struct request *request);
void handle_delete_records(struct fetch_api *api, struct request *request);
void handle_offset_for_leader_epoch(struct fetch_api *api, struct request *request);

int32_t fetch_replica(const struct request *request); /* As which broker it wants to copy; < 0: as none. */
bool fetch_is_for_metadata(const struct request *request);
void fetch_init(struct fetch_api *api);
void fetch_free(struct fetch_api *api);
void fetch_conn_closed(struct fetch_api *api, const struct conn *conn);
void fetch_settle(struct fetch_api *api);
void offsets_init(struct fetch_api *api);
void offsets_free(struct fetch_api *api);

void fetch_api_check(const struct fetch_api *api); /* Its invariants; see node_check(). */

/* ---- offsets_unsynced.c ---- */

/* Calls `answer` at once, or after that wait. Meanwhile it uses request->context, which is NULL again then.
 */
void offsets_await_syncs(struct request *request, void (*answer)(struct request *request));

#endif
