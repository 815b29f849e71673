/*
 * fetch_sessions.h - what clients read: partitions that are remembered from one Fetch to the next (KIP-227).
 *
 * Each partition has a slot that watches it; when something moves there the slot becomes ready, and only
 * ready slots are looked at. So a poll of ten thousand idle partitions costs nothing, and neither does a
 * follower's.
 *
 * The limits on sessions and their memory hold for all event loops together. A loop that has no session to
 * evict asks another one, and its client gets a session with a later request.
 * A follower has sessions for each of its loops. They count as one, and are never evicted.
 *
 * OWNER: struct fetch_api. Only the files of Fetch look in here.
 */
#ifndef BROKER_API_DATA_FETCH_SESSIONS_H
#define BROKER_API_DATA_FETCH_SESSIONS_H

#include "broker/core/replica/partition.h"
#include "broker/front/api/data/fetch_api.h"
#include "messages.h"

struct gathered;
struct gathering;
struct posted_watch;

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
    int8_t disk_speed;                  /* Of a follower. */
    int64_t told_watermark, told_start; /* As the client last heard them; -2: never. */
    /* Of a partition on another loop: see fetch_posted.h. */
    struct posted_watch *posted_watch;
    struct gathered *gathered;
    bool stale;       /* The partition has moved since `gathered` was read. */
    bool crowded_out; /* What was read last did not fit into the response. */
    struct {          /* See fetch_idle.c. */
        struct list link;
        bool is_found; /* `offsets` are for the response that is being put together. */
        struct visible_offsets offsets;
    } idle;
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
    struct gathering *gathering; /* It waits for other loops; NULL: it does not. */
    bool look_again;             /* It was woken meanwhile. */
    struct request *request;     /* That waits; NULL: none. */
    bool follower;
    int *shared_count;       /* In totals->by_follower; NULL: it counts by itself. */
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
    struct list proofs; /* Answers that wait: fetch_proofs.c. */

    struct session_totals *totals; /* In the control loop's fetch_api. */
    size_t counted_slots;          /* The part of `slot_count` that is in the totals. */
    int cached;                    /* by_id.count, for other loops. Atomic. */
    bool asked;                    /* Another loop's request to evict a session is on its way. Atomic. */
    int asked_loop;                /* The loop that this one has last asked to evict a session. */
    int64_t ask_ms;                /* It does not ask again for a consumer before this time. */
};

/* The low bits of a session's id are the number of its loop. */
enum { SESSION_LOOP_MASK = 127 };

static inline int fetch_session_loop(int32_t id)
{
    return id & SESSION_LOOP_MASK;
}

void fetch_slot_ready(struct slot *slot); /* It may have something. */
void fetch_slot_wake(struct slot *slot);  /* The same, and a request that waits is looked at in this turn. */
void fetch_session_wake(struct fetch_session *session);
/* fetch.c: responds if there is enough, or if the client will wait no longer. */
void fetch_serve(struct fetch_session *session, bool expired);
void fetch_serve_gathered(struct fetch_session *session, bool expired); /* Without asking other loops. */

struct fetch_session *fetch_session_new(struct fetch_api *api, const struct request *request, bool follower);
/* From now on it ends with its request. */
void fetch_session_unlist(struct fetch_session *session);
void fetch_session_end(struct fetch_api *api, int32_t id); /* Unless it is unknown, or a request waits. */
void fetch_session_free(struct fetch_session *session);
/* A partition that the client wants from now on, or wants otherwise than before. */
void fetch_session_put(struct fetch_session *session, struct str name, struct uuid topic_id,
                       const struct fetch_request_partition *asked);
void fetch_session_forget(struct fetch_session *session, const struct fetch_request *asked);
/* A client may name as many partitions as he likes, be they there or not. They take memory from the requests.
 * Consumers' sessions that nobody uses make room. false: there is none for this one to stay. */
bool fetch_session_fits(const struct fetch_session *session);

#endif
