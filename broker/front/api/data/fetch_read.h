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

#endif
