/*
 * fetcher_deferred.c - responses that a data loop leaves to the control loop.
 *
 * To truncate a log or to move its start takes a checkpoint of all partitions, which only the control loop
 * can begin. It handles such a response as a whole, with that data loop paused, and every later one of that
 * fetcher until none is left: so they keep their order. A fetcher has two requests in flight at most.
 */
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "broker/core/replication/fetcher.h"

#include <string.h>

struct deferred {
    struct job job;
    struct fetcher *fetcher;
    struct arena arena;
    struct fetch_response *response; /* NULL: the call failed. */
    enum err err;
};

static bool changes_checkpoint(const struct partition *partition,
                               const struct fetch_response_partition *answer)
{
    const struct plog *log = partition->log;
    bool may_restart =
        log->start_offset == log->end_offset && log->end_offset > 0 && answer->records.size > 0;
    bool moves_start = answer->log_start_offset > log->start_offset &&
                       !tiered_keeps_start(partition, answer->log_start_offset);
    return answer->diverging_epoch.epoch >= 0 || answer->error_code == KE_OFFSET_OUT_OF_RANGE ||
           partition->checkpoint.has_limits || (!answer->error_code && (moves_start || may_restart));
}

bool fetcher_needs_checkpoint(const struct fetcher *fetcher, struct uuid topic_id,
                              const struct fetch_response_partition *answer)
{
    const struct replication *replication = fetcher->replication;
    const struct partition *partition =
        replicas_peek(replication->replicas, topic_id, answer->partition_index);
    return partition && partition->loop == replication->loop->number && partition->log &&
           changes_checkpoint(partition, answer);
}

static bool needs_control(const struct fetcher *fetcher, const struct fetch_response *response)
{
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct fetch_response_partition *answer = &response->topics.items[t].partitions.items[p];
            if (fetcher_needs_checkpoint(fetcher, response->topics.items[t].topic_id, answer))
                return true;
        }
    return false;
}

static void *arena_copy(struct arena *arena, const void *data, size_t size)
{
    void *copy = arena_alloc(arena, size);
    if (size)
        memcpy(copy, data, size);
    return copy;
}

/* What a follower reads of it. */
static struct fetch_response *copy_response(struct arena *arena, const struct fetch_response *response)
{
    struct fetch_response *copy = wire_new(arena, fetch_response);
    copy->error_code = response->error_code;
    copy->session_id = response->session_id;
    wire_array(arena, &copy->topics, fetch_response_topic, response->topics.count);
    for (int32_t t = 0; t < response->topics.count; t++) {
        const struct fetch_response_topic *topic = &response->topics.items[t];
        struct fetch_response_topic *out = &copy->topics.items[t];
        out->topic_id = topic->topic_id;
        wire_array(arena, &out->partitions, fetch_response_partition, topic->partitions.count);
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            struct fetch_response_partition *answer = &out->partitions.items[p];
            *answer = topic->partitions.items[p];
            answer->aborted_transactions.count = -1;
            if (answer->records.size > 0)
                answer->records.data = arena_copy(arena, answer->records.data, (size_t)answer->records.size);
        }
    }
    return copy;
}

static void on_control(struct job *job)
{
    struct deferred *deferred = container_of(job, struct deferred, job);
    struct fetcher *fetcher = deferred->fetcher;
    const struct loop *loop = fetcher->replication->loop;
    if (loops_defer_job(loop->loops, loop->number, job))
        return;
    verify(fetcher->deferred_count > 0);
    fetcher->deferred_count--;
    fetcher_on_response(fetcher, deferred->err, deferred->response);
    arena_free(&deferred->arena);
    mem_free(deferred);
}

void fetcher_deliver(struct fetcher *fetcher, enum err err, const struct fetch_response *response)
{
    struct loop *loop = fetcher->replication->loop;
    if (loop->number == CONTROL_LOOP ||
        (!fetcher->deferred_count && (err || !needs_control(fetcher, response)))) {
        fetcher_on_response(fetcher, err, response);
        return;
    }

    struct deferred *deferred = mem_alloc(sizeof *deferred);
    *deferred = (struct deferred){.job = {.done = on_control}, .fetcher = fetcher, .err = err};
    if (!err)
        deferred->response = copy_response(&deferred->arena, response);
    fetcher->deferred_count++;
    loop_post(loop, CONTROL_LOOP, &deferred->job);
}
