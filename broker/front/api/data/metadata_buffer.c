/* metadata_buffer.c - see metadata_buffer.h. */
#include "broker/front/api/data/metadata_buffer.h"

#include "common/job_lanes.h"

enum { EXPIRY_MS = 1000, PAGE_BYTES = 4096 };

static void allocate(struct job *job)
{
    struct metadata_buffer *buffer = container_of(job, struct metadata_buffer, job);
    buf_reserve(&buffer->memory, buffer->size);
    for (size_t at = 0; at < buffer->size; at += PAGE_BYTES)
        buffer->memory.data[at] = 0;
}

static void on_expired(struct timer *timer)
{
    metadata_buffer_free(container_of(timer, struct metadata_buffer, expiry));
}

static void on_allocated(struct job *job)
{
    struct metadata_buffer *buffer = container_of(job, struct metadata_buffer, job);
    buffer->is_allocating = false;
    buffer->expiry.fire = on_expired;
    timer_set(&buffer->runtime->timers, &buffer->expiry, env_now(buffer->runtime->env) + EXPIRY_MS);
}

bool metadata_buffer_is_ready(struct metadata_buffer *buffer, size_t size)
{
    verify(size > 0);
    if (buffer->is_allocating)
        return false;
    if (buffer->size >= size && buffer->size / 2 <= size) /* A small response must not hold a large buffer. */
        return true;

    metadata_buffer_free(buffer);
    buffer->size = size;
    buffer->is_allocating = true;
    buffer->job = (struct job){.work = allocate, .done = on_allocated, .lane = &job_lane_cpu};
    buffer->runtime->env->ops->submit(buffer->runtime->env, &buffer->job);
    return false;
}

void metadata_buffer_take(struct metadata_buffer *buffer, struct buf *out)
{
    if (buffer->is_allocating || buffer->size == 0)
        return;

    struct buf old = *out;
    *out = buffer->memory;
    buf_put(out, old.data, old.size);

    buffer->memory = old;
    metadata_buffer_free(buffer);
}

void metadata_buffer_free(struct metadata_buffer *buffer)
{
    verify(!buffer->is_allocating);
    timer_cancel(&buffer->runtime->timers, &buffer->expiry);
    buf_free(&buffer->memory);
    buffer->size = 0;
}
