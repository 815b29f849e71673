/* source_read.h - reading one partition of the source, for those who look at records and append none. */
#ifndef BROKER_MIRROR_SOURCE_READ_H
#define BROKER_MIRROR_SOURCE_READ_H

#include "broker/services/mirror/mirrors.h"

struct source_read {
    struct source_route route;
    struct str topic;
    int32_t index;
    int32_t leader_epoch; /* -1: not known. */
    int64_t offset;
    int32_t max_bytes, wait_ms;
    bool committed_only;
};

/* Each of these takes only the callback and its context from `call`. */
void source_ask_topics(struct source *source, struct call call);
void source_ask_leader(struct source *source, struct str topic, struct call call);
void source_ask_start(struct source *source, const struct source_read *read, struct call call);
void source_ask_records(struct source *source, const struct source_read *read, struct call call);

struct source_leader {
    int32_t broker_id;
    int16_t error; /* INCONSISTENT_TOPIC_ID: the topic was created again. */
    const char *why;
};

/* Also checks that it is the mirror's source cluster and topic, and takes the brokers' addresses. */
struct source_leader source_leader_in(struct source *source, const struct mirror *mirror,
                                      const struct source_read *read,
                                      const struct metadata_response *response);
struct list_offsets_response_partition source_start_in(const struct list_offsets_response *response);
struct fetch_response_partition source_records_in(const struct fetch_response *response);

/* Steps through the whole, valid batches at the front of `rest` that end at `limit` or before it. */
bool source_next_batch(struct bytes *rest, int64_t limit, struct record_batch *batch);

/* Counts a response against the mirror's throttle. Yields how long to wait before the next request. */
int64_t source_throttle(struct mirror *mirror, const struct fetch_response *response, int64_t now_ms);
int32_t source_chunk_bytes(const struct mirror *mirror); /* What one request may ask for. */

/* A partition without records in such a response may have some. A slow Cairn source responds so too. */
static inline bool source_withholds(const struct fetch_response *response)
{
    return response->throttle_time_ms > 0;
}

/* Counts responses without records. They alone prove no gap: see gap_probe.h. */
struct empty_responses {
    int64_t offset, since_ms;
    int count;
};

/* Takes note of one for `offset`. true: there have been enough of them, for long enough. */
bool empty_responses_add(struct empty_responses *empty, int64_t offset, int64_t now_ms);

#endif
