/*
 * fetcher_steps.c - a large fetch response is appended over several loop iterations; see net/bulk.h.
 *
 * WHY. A follower that catches up gets replica.fetch.response.max.bytes at a time, and to check and write
 * them would hold up the loop's other requests. So a response with more than replica.fetch.max.bytes of
 * records is kept, and each step appends whole partitions of it up to that size.
 *
 *     kept --its first step--> appending --no partition is left--> fetcher_deliver()
 *
 * Each partition is checked against its log in its own step, so it may change roles meanwhile. One that needs
 * a checkpoint is left to fetcher_deliver(). The fetcher sends no request while it is appending, and a
 * response or error that comes meanwhile waits behind the kept one.
 */
#include "broker/core/replication/fetcher.h"
#include "common/minmax.h"

struct kept_response {
    struct list link; /* In fetcher->kept. */
    enum err err;
    struct fetch_response *response; /* NULL: the call failed. */
    struct peer_response memory;
    int32_t topic_index, partition_index; /* Where the next step begins. */
};

static struct bulk *bulk_of(const struct fetcher *fetcher)
{
    return &fetcher->peer.scratch->bulk;
}

static int64_t records_bytes(const struct fetch_response_partition *answer)
{
    return max_of(answer->records.size, 0);
}

static bool is_large(const struct fetcher *fetcher, const struct fetch_response *response)
{
    int64_t bytes = 0;
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++)
            bytes += records_bytes(&response->topics.items[t].partitions.items[p]);
    return bytes > fetcher->step_bytes;
}

static void kept_free(struct kept_response *kept)
{
    list_unlink(&kept->link);
    peer_response_free(&kept->memory);
    mem_free(kept);
}

/* Afterwards the response names a partition that does not exist in its place. */
static void append_partition(struct fetcher *fetcher, struct uuid topic_id,
                             struct fetch_response_partition *answer)
{
    struct fetch_response_topic topic = {.topic_id = topic_id, .partitions = {answer, 1}};
    fetcher_take(fetcher, &(struct fetch_response){.topics = {&topic, 1}});
    answer->partition_index = -1;
    answer->records.size = 0;
}

/* false: a partition is left for the next step. */
static bool append_some(struct fetcher *fetcher, struct kept_response *kept)
{
    int64_t bytes = 0;
    if (!fetcher->is_appending)
        fetcher_begin_response(fetcher, kept->response);

    for (; kept->topic_index < kept->response->topics.count; kept->topic_index++) {
        const struct fetch_response_topic *topic = &kept->response->topics.items[kept->topic_index];
        for (; kept->partition_index < topic->partitions.count; kept->partition_index++) {
            struct fetch_response_partition *answer = &topic->partitions.items[kept->partition_index];
            if (records_bytes(answer) == 0 || fetcher_needs_checkpoint(fetcher, topic->topic_id, answer))
                continue;
            if (bytes > 0 && bytes + records_bytes(answer) > fetcher->step_bytes)
                return false;

            bytes += records_bytes(answer);
            append_partition(fetcher, topic->topic_id, answer);
        }
        kept->partition_index = 0;
    }
    return true;
}

static void take_step(struct bulk_worker *worker)
{
    struct fetcher *fetcher = container_of(worker, struct fetcher, appender);
    verify(!list_empty(&fetcher->kept));
    struct kept_response *kept = container_of(fetcher->kept.next, struct kept_response, link);

    /* Records must not overtake a response that waits for the control loop. */
    bool is_divisible = !kept->err && !kept->response->error_code && fetcher->deferred_count == 0;
    if (!is_divisible || append_some(fetcher, kept)) {
        fetcher_deliver(fetcher, kept->err, kept->response);
        kept_free(kept);
    }

    bulk_spend(bulk_of(fetcher), worker, BULK_STEP_BYTES);
    if (!list_empty(&fetcher->kept))
        bulk_wait(bulk_of(fetcher), worker);
}

void fetcher_steps_init(struct fetcher *fetcher)
{
    list_init(&fetcher->kept);
    fetcher->appender = (struct bulk_worker){.kind = BULK_REPLICATION, .resume = take_step};
    fetcher->peer.stream.worker.kind = BULK_REPLICATION;
}

bool fetcher_keeps(struct fetcher *fetcher, enum err err, struct fetch_response *response,
                   struct arena *arena)
{
    if (list_empty(&fetcher->kept) && (err || !is_large(fetcher, response)))
        return false;

    struct kept_response *kept = mem_alloc(sizeof *kept);
    *kept = (struct kept_response){.err = err, .response = response};
    if (!err)
        kept->memory = peer_response_take(arena);

    list_push(&fetcher->kept, &kept->link);
    bulk_wait(bulk_of(fetcher), &fetcher->appender);
    return true;
}

void fetcher_steps_free(struct fetcher *fetcher)
{
    list_unlink(&fetcher->appender.link);
    list_each_safe(&fetcher->kept, link)
        kept_free(container_of(link, struct kept_response, link));
}
