/*
 * generator_wire.h - the requests that generator.c sends, and the checks of their responses.
 *
 * WHY. The generator shares no code with the broker, so it builds in a second and measures any
 * version of it. It speaks Produce v7, Fetch v11 without a session, and ListOffsets v1.
 *
 * A malformed or unexpected response ends the process with a message and status 1.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    WIRE_PARTITIONS_MAX = 64, /* In one request. */
    WIRE_BATCH_HEADER_SIZE = 61,
};

struct wire_bytes {
    uint8_t *data;
    size_t size;
};

/* What all requests of a run have in common. */
struct wire_load {
    const char *topic;
    struct wire_bytes batch;
    int32_t record_count; /* In the batch. */
    int16_t acks;
};

/* The partitions that every request of one connection names. */
struct wire_partitions {
    int count;
    int32_t ids[WIRE_PARTITIONS_MAX];
};

/* The start of a response, after its size field. */
struct wire_response {
    const uint8_t *data;
    size_t size;
    int32_t correlation_id; /* The one that it must have. */
};

_Noreturn void wire_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* An uncompressed batch of records with values of 1 KiB. The caller owns every result. */
struct wire_bytes wire_batch(int32_t record_count);
struct wire_bytes wire_produce(const struct wire_load *load, const struct wire_partitions *to);
/* Asks for exactly one batch of each partition. */
struct wire_bytes wire_fetch(const struct wire_load *load, const struct wire_partitions *from);
/* Asks for the high watermarks. */
struct wire_bytes wire_list_offsets(const struct wire_load *load, const struct wire_partitions *of);

void wire_set_correlation_id(uint8_t *frame, int32_t id);
void wire_set_fetch_offset(uint8_t *frame, const struct wire_load *load, int index, int64_t offset);
/* The size of the frame that starts here, with its size field. */
size_t wire_frame_size(const uint8_t *frame);

/* Each stores one offset for each partition, in the order of the request. */
void wire_read_produce(struct wire_response response, const struct wire_partitions *to,
                       int64_t *base_offsets);
/* `response` may end after the header of its last batch. */
void wire_read_fetch(struct wire_response response, const struct wire_load *load,
                     const struct wire_partitions *from, int64_t *base_offsets);
/* Returns the first error code, or 0. */
int wire_read_list_offsets(struct wire_response response, const struct wire_partitions *of,
                           int64_t *end_offsets);
