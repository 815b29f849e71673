/*
 * fetch_read.h - one partition's part of a Fetch response, as the loop that owns the partition reads it.
 *
 * It needs neither the request nor the session, which may be on another loop: see fetch_posted.h.
 */
#ifndef BROKER_API_DATA_FETCH_READ_H
#define BROKER_API_DATA_FETCH_READ_H

#include "broker/front/api/data/fetch_sessions.h"

/* So long a consumer's response waits for records that are coming from a disk, whatever its own time is. */
enum { COLD_MS = 500 };

struct proof;

struct part_query {
    struct read_want want;
    struct str rack; /* Of a consumer that may be sent to another replica; empty: it may not. */
    bool follower;
    bool knows_zstd;
    bool awaits_disk; /* The response should wait for records that are not in the page cache. */
};

struct part {
    struct slot *slot;
    struct topic_traffic *traffic; /* NULL: the partition is not here. */
    struct read_result read;
    struct proof *proof; /* Owned. Begun by another loop, if `read.unproved`; otherwise NULL. */
    bool hides_end;      /* Its error lasts, so it does not hasten the response. */
    bool fills;          /* The response has no room for its records. */
    bool is_behind;  /* The reader is not in the last segment, so the response does not wait for min_bytes. */
    int32_t backlog; /* Bytes that the partition has for the reader, up to its partition_max_bytes. */
    int32_t preferred;
    int64_t awaited_ms; /* Until when the response waits for its disk; 0: it does not. */
    int64_t again_ms;   /* When a throttled follower may have more; 0: it is not throttled. */
};

static inline struct read_result read_failure(int16_t error)
{
    return (struct read_result){
        .error = error, .high_watermark = -1, .stable_offset = -1, .start_offset = -1};
}

/* For the session's loop. Of the request that waits; the rack points into it. */
struct part_query part_query_of(const struct slot *slot);
int16_t slot_check_access(const struct slot *slot);
int32_t session_room(const struct fetch_session *session); /* Bytes of records in the response, at most. */

/* For the owner. `first`: the response has no records so far. Leaves part->slot alone. */
void part_read(struct fetch_api *api, struct partition *partition, const struct part_query *query,
               int32_t room, bool first, struct part *part);

/* For any loop. `partition` is NULL, or that of a follower's records, which were not sent after all. */
void part_drop_records(struct part *part, struct partition *partition);

/* ---- fetch_racks.c ---- */

/* Only if api->has_rack. `bytes` of records are in the response to this request. */
void fetch_count_for_rack(const struct fetch_api *api, const struct request *request, int64_t bytes);

/* ---- fetch_idle.c ---- */

/* For a partition of another loop. true: the slot has nothing to read, and is woken when that may change. */
bool slot_find_idle(struct slot *slot, const struct partition *partition);
/* Fills in what that has found. false: the slot was not idle. */
bool slot_take_idle(struct slot *slot, const struct partition *partition, struct part *part);

void idle_watches_check(const struct fetch_api *api);

/* ---- fetch_proofs.c ---- */

struct fetch_proofs;

/* The records of `part` stand in `out`. *proofs is NULL before the first one. */
void fetch_proofs_add(struct fetch_proofs **proofs, struct part *part, struct fetch_response_partition *out);
/* Takes over `proofs`, and replies, mostly later. `response` must point to nothing that ends before the
 * request. */
void fetch_proofs_begin(struct fetch_proofs *proofs, struct request *request,
                        const struct fetch_response *response);
void fetch_proofs_free(struct fetch_api *api); /* When all connections are closed. */

#endif
