/*
 * offsets_unsynced.c - ListOffsets waits for the sync of what a partition's only replica has appended.
 *
 * WHY. With one replica, Kafka shows a record as soon as it has acknowledged it, also with acks=1. Here the
 * high watermark waits for the disk, so a client that produces and then reads up to the end would miss its
 * own records.
 *
 * LIMITS. A request waits only for the records that were there when it came, and for a second at most.
 * THREAD: the control loop.
 */
#include "broker/front/api/data/fetch_api.h"

#include "broker/core/replica/ownership.h"
#include "broker/front/api/common/seekers.h"

enum { PATIENCE_MS = 1000 };

struct unsynced { /* In the request's arena. */
    struct partition_key key;
    int64_t end_offset;
    struct unsynced *next;
};

struct sync_wait {
    struct unsynced *first;
    int64_t until_ms;
    void (*answer)(struct request *request);
};

static bool is_only_durable_replica(const struct partition *partition)
{
    return partition && partition->flush_marker.is_wanted && partition->state.replicas.count == 1 &&
           partition_peek_leader(partition, -1) == KE_NONE;
}

static bool are_synced(const struct request *request)
{
    struct sync_wait *wait = request->context;
    for (; wait->first; wait->first = wait->first->next) {
        const struct unsynced *unsynced = wait->first;
        const struct partition *partition =
            replicas_peek(fetch_api_of(request)->replicas, unsynced->key.id, unsynced->key.index);

        if (is_only_durable_replica(partition) &&
            partition_figures(partition).high_watermark < unsynced->end_offset)
            return false;
    }
    return true;
}

/* A data loop does not report its high watermarks, so they are looked at each millisecond. */
static void go_on(struct request *request)
{
    static const struct seeking pause = {are_synced, go_on, 1, true};
    struct fetch_api *api = fetch_api_of(request);
    const struct sync_wait *wait = request->context;
    if (!are_synced(request) && env_now(api->runtime->env) < wait->until_ms) {
        seek(api->common, request, &pause);
        return;
    }

    request->context = NULL;
    wait->answer(request);
}

static struct unsynced *find_unsynced(struct request *request)
{
    const struct list_offsets_request *asked = request->body;
    struct unsynced *first = NULL;

    for (int32_t t = 0; t < asked->topics.count; t++) {
        const struct list_offsets_request_topic *topic = &asked->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct list_offsets_request_partition *want = &topic->partitions.items[p];
            const struct partition *partition =
                replicas_peek_named(fetch_api_of(request)->replicas, topic->name, want->partition_index);
            if (want->timestamp == OFFSET_EARLIEST || !is_only_durable_replica(partition))
                continue;

            struct partition_figures figures = partition_figures(partition);
            if (figures.high_watermark >= figures.end_offset)
                continue;

            struct unsynced *unsynced = arena_alloc(&request->arena, sizeof *unsynced);
            *unsynced = (struct unsynced){{partition->topic_id, partition->index}, figures.end_offset, first};
            first = unsynced;
        }
    }
    return first;
}

void offsets_await_syncs(struct request *request, void (*answer)(struct request *request))
{
    struct unsynced *first = find_unsynced(request);
    if (!first) {
        answer(request);
        return;
    }

    struct sync_wait *wait = arena_alloc(&request->arena, sizeof *wait);
    int64_t now = env_now(fetch_api_of(request)->runtime->env);
    *wait = (struct sync_wait){.first = first, .until_ms = now + PATIENCE_MS, .answer = answer};
    request->context = wait;
    go_on(request);
}
