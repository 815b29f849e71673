/*
 * fetch_sessions.h - what clients read: partitions that are remembered from one Fetch to the next (KIP-227).
 *
 * Each partition has a slot that watches it; when something moves there the slot becomes ready, and only
 * ready slots are looked at. So a poll of ten thousand idle partitions costs nothing, and neither does a
 * follower's.
 *
 * OWNER: struct fetch_api. Nobody but fetch.c looks in here.
 */
#ifndef BROKER_API_DATA_FETCH_SESSIONS_H
#define BROKER_API_DATA_FETCH_SESSIONS_H

#include "broker/api/data/fetch_api.h"
#include "broker/replica/partition.h"
#include "messages.h"

struct slot {
    struct partition_watch watch; /* First. */
    struct list ready;
    bool is_ready;
    struct fetch_session *session;
    struct uuid topic_id;
    struct str topic; /* Of requests that go by names; borrowed from the request. */
    int32_t index;
    int64_t offset, start_offset; /* The latter of a follower's log. */
    int32_t leader_epoch, last_epoch, max_bytes;
    int64_t told_watermark, told_start; /* As the client last heard them; -2: never. */
};

struct fetch_session {
    struct list link; /* First: in sessions->all. */
    struct fetch_api *api;
    int32_t id; /* 0: ends with its request. */
    int32_t epoch;
    struct map slots;
    struct list ready; /* Slots that may have something. */
    struct list woken; /* In sessions->woken. */
    bool is_woken;
    struct request *request; /* That waits; NULL: none. */
    bool follower;
    const struct conn *conn; /* Of a follower, who begins anew on the next one. */
    int64_t used_ms;
    int64_t expires_ms; /* When the request that waits gets its answer, whatever there is. */
    int64_t look_ms;    /* Then, or when throttled partitions go on. */
};

/* With its place in the map. */
enum { SLOT_BYTES = sizeof(struct slot) + 128 };

struct fetch_sessions {
    struct list all;
    size_t slot_count; /* Of all of them. */
    struct map by_id;  /* Those that outlive their request. */
    struct list woken;
    struct list proofs; /* Answers that wait: fetch_proofs.h. */
};

void fetch_slot_ready(struct slot *slot); /* It may have something. */

struct fetch_session *fetch_session_new(struct fetch_api *api, const struct request *request, bool follower);
/* From now on it ends with its request. */
void fetch_session_unlist(struct fetch_session *session);
void fetch_session_free(struct fetch_session *session);
/* A partition that the client wants from now on, or wants otherwise than before. */
void fetch_session_put(struct fetch_session *session, struct str name, struct uuid topic_id,
                       const struct fetch_request_partition *asked);
void fetch_session_forget(struct fetch_session *session, const struct fetch_request *asked);
/* A client may name as many partitions as he likes, be they there or not. They take memory from the requests.
 * Consumers' sessions that nobody uses make room. false: there is none for this one to stay. */
bool fetch_session_fits(const struct fetch_session *session);

#endif
