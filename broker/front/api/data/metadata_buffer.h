/*
 * metadata_buffer.h - memory for a large Metadata response, which a background job allocates.
 *
 * WHY. The page faults in 50 MB of new memory take longer than writing the response. A job takes them, while
 * the request waits. The loop then writes the whole response in one step, so it shows one state of the image.
 *
 * A loop has one buffer at a time, so it writes such responses in separate iterations.
 */
#ifndef BROKER_API_DATA_METADATA_BUFFER_H
#define BROKER_API_DATA_METADATA_BUFFER_H

#include "broker/core/cluster/runtime.h"
#include "common/buf.h"

struct metadata_buffer {
    struct runtime *runtime;
    struct job job;
    bool is_allocating; /* The job is running, and owns the two fields below. */
    size_t size;
    struct buf memory;
    struct timer expiry; /* It frees a buffer that no request has taken. */
};

/* Is a buffer for a response of this size ready? If not, a later iteration of the loop should ask again. */
bool metadata_buffer_is_ready(struct metadata_buffer *buffer, size_t size);
/* Moves the content of `out` into the buffer, which becomes `out`. Does nothing if none is ready. */
void metadata_buffer_take(struct metadata_buffer *buffer, struct buf *out);
void metadata_buffer_free(struct metadata_buffer *buffer);

#endif
