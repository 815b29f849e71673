/* rest_topics_usage.c - the offsets and sizes of partitions, from all brokers; see rest_topics.h. */
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/records_offsets.h"
#include "broker/front/http/routes/rest_topics.h"
#include "messages.h"

struct usage_answer {
    struct usage_answer *next;
    const struct rest_answer *answer;
};

static void prepare(struct arena *arena, struct topic_usage *usage)
{
    if (usage->partitions)
        return;
    usage->partitions = arena_alloc(arena, (size_t)usage->count * sizeof *usage->partitions);
    for (int32_t i = 0; i < usage->count; i++) {
        int32_t count = usage->topic->partitions[usage->first + i].replicas.count;
        struct replica_usage *replicas = arena_alloc(arena, (size_t)count * sizeof *replicas);
        for (int32_t r = 0; r < count; r++)
            replicas[r] = (struct replica_usage){-1, STR_NULL};
        usage->partitions[i] = (struct partition_usage){{-1, -1, -1}, replicas};
    }
}

static void keep(struct rest_call *call, struct usage_query *query, const struct rest_answer *answer)
{
    struct usage_answer *kept = arena_alloc(&call->arena, sizeof *kept);
    *kept = (struct usage_answer){query->answers, answer};
    query->answers = kept;
}

static void ask_leaders(struct rest_call *call, struct usage_query *query, enum usage_offset kind)
{
    struct offset_query offsets = {.timestamp = kind == USAGE_START ? OFFSET_EARLIEST : OFFSET_LATEST,
                                   .read_committed = kind == USAGE_STABLE};
    for (size_t t = 0; t < query->count; t++)
        offsets.count += (size_t)query->topics[t].count;
    offsets.items = query->lookups[kind] =
        arena_alloc(&call->arena, (offsets.count + 1) * sizeof *offsets.items);

    for (size_t t = 0, at = 0; t < query->count; t++) {
        const struct topic_usage *usage = &query->topics[t];
        for (int32_t i = usage->first; i < usage->first + usage->count; i++)
            offsets.items[at++] = offsets_lookup((struct topic_partition_id){str_of(usage->topic->name), i},
                                                 usage->topic->partitions[i].leader);
    }
    records_offsets_ask(call, &offsets, &call->arena, &query->pending);
}

void usage_ask_offsets(struct rest_call *call, struct usage_query *query)
{
    call->timeout_ms = REST_USAGE_MS;
    for (size_t t = 0; t < query->count; t++)
        prepare(&call->arena, &query->topics[t]);
    /* In this order, so that start <= last stable offset <= end while records arrive. */
    for (enum usage_offset kind = USAGE_START; kind < USAGE_OFFSETS; kind++)
        if (kind != USAGE_STABLE || query->wants_stable)
            ask_leaders(call, query, kind);
}

static void ask_replicas(struct rest_call *call, struct usage_query *query, int32_t broker)
{
    struct arena arena = {0};
    struct describe_log_dirs_request request = {0};
    wire_array(&arena, &request.topics, describe_log_dirs_request_topic, (int32_t)query->count);
    request.topics.count = 0;
    for (size_t t = 0; t < query->count; t++) {
        const struct topic_usage *usage = &query->topics[t];
        int32_t *indexes = arena_alloc(&arena, (size_t)usage->count * sizeof *indexes), count = 0;
        for (int32_t i = usage->first; i < usage->first + usage->count; i++)
            if (ids_has(&usage->topic->partitions[i].replicas, broker))
                indexes[count++] = i;
        if (count > 0)
            request.topics.items[request.topics.count++] =
                (struct describe_log_dirs_request_topic){str_of(usage->topic->name), {indexes, count}};
    }
    if (request.topics.count > 0)
        keep(call, query, rest_ask(call, broker, API_DESCRIBE_LOG_DIRS, 4, &request));
    arena_free(&arena);
}

void usage_ask_sizes(struct rest_call *call, struct usage_query *query)
{
    const struct image_broker *broker;
    call->timeout_ms = REST_USAGE_MS;
    for (size_t t = 0; t < query->count; t++)
        prepare(&call->arena, &query->topics[t]);
    if (!rest_may(call, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME, true))
        return;
    for (size_t at = 0; map_next(&call->admin->view->image->brokers, &at, &broker);)
        ask_replicas(call, query, broker->info.id);
}

/* ---- the responses ---- */

static struct partition_usage *partition_of(const struct topic_usage *usage, int32_t index)
{
    return usage && index >= usage->first && index - usage->first < usage->count
               ? &usage->partitions[index - usage->first]
               : NULL;
}

static void take_offsets(struct usage_query *query)
{
    records_offsets_take(&query->pending);
    for (enum usage_offset kind = USAGE_START; kind < USAGE_OFFSETS; kind++) {
        for (size_t t = 0, at = 0; query->lookups[kind] && t < query->count; t++)
            for (int32_t i = 0; i < query->topics[t].count; i++)
                query->topics[t].partitions[i].offsets[kind] = query->lookups[kind][at++].offset;
        query->lookups[kind] = NULL;
    }
}

static void take_sizes(const struct map *by_name, const struct describe_log_dirs_response_result *dir,
                       int32_t broker)
{
    for (int32_t t = 0; t < dir->topics.count; t++) {
        const struct describe_log_dirs_response_topic *topic = &dir->topics.items[t];
        const struct topic_usage *usage = map_get_str(by_name, topic->name);
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct describe_log_dirs_response_partition *found = &topic->partitions.items[p];
            struct partition_usage *partition = partition_of(usage, found->partition_index);
            if (!partition || found->is_future_key)
                continue;
            const struct id_list *replicas = &usage->topic->partitions[found->partition_index].replicas;
            for (int32_t r = 0; r < replicas->count; r++)
                if (replicas->ids[r] == broker)
                    partition->replicas[r] = (struct replica_usage){found->partition_size, dir->log_dir};
        }
    }
}

/* A sum with an unknown part is unknown. */
static int64_t add_known(int64_t sum, int64_t part)
{
    return sum < 0 || part < 0 ? -1 : sum_capped(sum, part);
}

static void add_up(struct topic_usage *usage)
{
    usage->bytes = usage->records = 0;
    for (int32_t i = 0; i < usage->count; i++) {
        const struct partition_usage *partition = &usage->partitions[i];
        int64_t start = partition->offsets[USAGE_START], end = partition->offsets[USAGE_END];
        usage->records = add_known(usage->records, start < 0 || end < 0 ? -1 : end - start);
        for (int32_t r = 0; r < usage->topic->partitions[usage->first + i].replicas.count; r++)
            usage->bytes = add_known(usage->bytes, partition->replicas[r].bytes);
    }
}

void usage_collect(struct usage_query *query)
{
    struct map by_name = {0};
    for (size_t t = 0; t < query->count; t++)
        map_put_str(&by_name, str_of(query->topics[t].topic->name), &query->topics[t]);
    for (const struct usage_answer *kept = query->answers; kept; kept = kept->next) {
        const struct describe_log_dirs_response *dirs = kept->answer->response;
        for (int32_t d = 0; dirs && d < dirs->results.count; d++)
            take_sizes(&by_name, &dirs->results.items[d], kept->answer->broker);
    }
    take_offsets(query);
    query->answers = NULL;
    map_free(&by_name);
    for (size_t t = 0; t < query->count; t++)
        add_up(&query->topics[t]);
}
