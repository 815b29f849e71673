/* offsets.c - see offsets.h. */
#include "broker/front/operations/offsets.h"

#include "common/sort.h"
#include "protocol/kafka_error.h"

int compare_partition_ids(const void *a, const void *b)
{
    const struct topic_partition_id *one = a, *other = b;
    int order = str_cmp(one->topic, other->topic);
    return order ? order : compare_ints(one->index, other->index);
}

struct offset_lookup offsets_lookup(struct topic_partition_id id, int32_t leader)
{
    return (struct offset_lookup){.id = id, .leader = leader, .error = KE_LEADER_NOT_AVAILABLE, .offset = -1};
}

static int by_leader(const void *a, const void *b)
{
    const struct offset_lookup *const *one = a, *const *other = b;
    int order = compare_ints((*one)->leader, (*other)->leader);
    return order ? order : compare_partition_ids(*one, *other);
}

static void build_request(struct offset_batch *batch, const struct offset_query *query, struct arena *arena)
{
    struct list_offsets_request_topic *topics = arena_alloc(arena, batch->count * sizeof *topics);
    struct list_offsets_request_partition *partitions = arena_alloc(arena, batch->count * sizeof *partitions);
    int32_t count = 0;

    for (size_t i = 0; i < batch->count; i++) {
        struct topic_partition_id id = batch->lookups[i]->id;
        if (i > 0 && compare_partition_ids(&id, batch->lookups[i - 1]) == 0)
            continue; /* A broker rejects a partition that is named twice. */

        if (!count || !str_eq(topics[count - 1].name, id.topic))
            topics[count++] = (struct list_offsets_request_topic){id.topic, {partitions, 0}};
        *partitions++ = (struct list_offsets_request_partition){id.index, -1, query->timestamp};
        topics[count - 1].partitions.count++;
    }

    batch->request = (struct list_offsets_request){
        .replica_id = -1, .isolation_level = query->read_committed, .topics = {topics, count}};
}

struct offset_batch *offsets_plan(const struct offset_query *query, struct arena *arena)
{
    struct offset_lookup **open = arena_alloc(arena, (query->count + 1) * sizeof *open);
    size_t count = 0;
    for (size_t i = 0; i < query->count; i++)
        if (query->items[i].leader >= 0 && query->items[i].error)
            open[count++] = &query->items[i];
    sort_items(open, (int64_t)count, sizeof *open, by_leader);

    struct offset_batch *first = NULL, **link = &first;
    size_t batch_max = query->batch_max ? query->batch_max : count;
    for (size_t at = 0; at < count; link = &(*link)->next) {
        struct offset_batch *batch = *link = arena_alloc(arena, sizeof *batch);
        *batch = (struct offset_batch){.leader = open[at]->leader, .lookups = &open[at]};
        for (; at < count && open[at]->leader == batch->leader && batch->count < batch_max; at++)
            batch->count++;
        build_request(batch, query, arena);
    }
    return first;
}

static int compare_with_lookup(const void *id, const void *lookup)
{
    return compare_partition_ids(id, *(const struct offset_lookup *const *)lookup);
}

static void take_partition(const struct offset_batch *batch, struct str topic,
                           const struct list_offsets_response_partition *found)
{
    struct topic_partition_id id = {topic, found->partition_index};
    struct offset_lookup **at = sort_find(&id, batch->lookups, batch->count, sizeof *at, compare_with_lookup);
    if (!at)
        return;

    while (at > batch->lookups && compare_partition_ids(&id, at[-1]) == 0)
        at--;
    for (; at < batch->lookups + batch->count && compare_partition_ids(&id, *at) == 0; at++) {
        (*at)->error = found->error_code;
        (*at)->offset = found->error_code || found->offset < 0 ? -1 : found->offset;
    }
}

void offsets_take(const struct offset_batch *batch, const struct list_offsets_response *response)
{
    for (int32_t t = 0; response && t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++)
            take_partition(batch, response->topics.items[t].name,
                           &response->topics.items[t].partitions.items[p]);
}
