/* records_offsets.h - ListOffsets for some partitions of a topic, with one request to each leader. */
#ifndef BROKER_HTTP_ROUTES_RECORDS_OFFSETS_H
#define BROKER_HTTP_ROUTES_RECORDS_OFFSETS_H

#include "broker/http/rest.h"
#include "broker/metadata/image.h"
#include "common/vec.h"

struct records_offset {
    int32_t partition;
    int64_t timestamp; /* Or OFFSET_EARLIEST, OFFSET_LATEST. */
    /* The result: */
    int16_t error;
    int64_t offset; /* -1: no record is that late. */
    /* Private. */
    struct rest_answer *answer;
    int32_t place;
};

/* No partition may be there twice. records_offsets_take() has to follow in the next step. */
void records_offsets_ask(struct rest_call *call, const struct topic *topic, bool read_committed,
                         struct records_offset *const *offsets, size_t count);
void records_offsets_take(struct records_offset *offset);
int16_t records_error_of(const struct rest_answer *answer); /* Kafka's code for a missing response. */
int32_t records_leader(const struct topic *topic, int32_t partition); /* -1: none. */

#endif
