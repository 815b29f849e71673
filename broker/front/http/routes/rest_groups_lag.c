/*
 * rest_groups_lag.c - lag in records and in time, from the leaders of the partitions; see rest_groups.h.
 *
 * The lag in time is the age of the first record that is not consumed, as in `cairn group describe`.
 * SearchRecords returns its timestamp without its contents, and reads it on a background thread.
 */
#include "broker/front/http/routes/rest_groups.h"
#include "common/sort.h"

#include <stdlib.h>

enum { LOOKUPS_AT_ONCE = 2000, SEARCHES_AT_ONCE = 32 };

/* ---- ListOffsets ---- */

static int32_t leader_of(const struct rest_call *call, struct topic_partition_id id)
{
    const struct meta_partition *partition =
        topic_partition(image_topic(call->admin->view->image, id.topic), id.index);
    return partition ? partition->leader : -1;
}

void offset_lookups_ask(struct rest_call *call, struct offset_lookups *lookups, int64_t timestamp)
{
    for (size_t i = 0; i < lookups->count; i++)
        lookups->items[i] = offsets_lookup(lookups->items[i].id, leader_of(call, lookups->items[i].id));

    struct offset_query query = {lookups->items, lookups->count, timestamp, .batch_max = LOOKUPS_AT_ONCE};
    lookups->batches = offsets_plan(&query, &call->arena);
    for (struct offset_batch *batch = lookups->batches; batch; batch = batch->next)
        batch->context = group_query_ask(call, batch->leader, API_LIST_OFFSETS, 6, &batch->request);
}

void offset_lookups_take(struct rest_call *call, struct offset_lookups *lookups)
{
    for (const struct offset_batch *batch = lookups->batches; batch; batch = batch->next)
        offsets_take(batch, group_query_take(call, batch->context));
}

/* ---- in records ---- */

static void on_ends(struct rest_call *call)
{
    struct group_query *query = call->state;
    offset_lookups_take(call, &query->starts);
    offset_lookups_take(call, &query->ends);
    for (size_t g = 0; g < query->list.count; g++) {
        group_take_starts(&query->list.items[g], query->starts.items, query->starts.count);
        group_take_ends(&query->list.items[g], query->ends.items, query->ends.count);
    }
    rest_then(call, query->next);
}

size_t group_query_count_offsets(const struct group_query *query)
{
    size_t count = 0;
    for (size_t g = 0; g < query->list.count; g++)
        count += query->list.items[g].partitions.count;
    return count;
}

void group_query_find_lags(struct rest_call *call, rest_step *next)
{
    struct group_query *query = call->state;
    struct offset_query ends = groups_end_lookups(query->list.items, query->list.count, &call->arena);
    query->ends = (struct offset_lookups){.items = ends.items, .count = ends.count};
    query->starts = query->ends;
    query->starts.items = arena_alloc(&call->arena, (ends.count + 1) * sizeof *ends.items);
    memcpy(query->starts.items, ends.items, ends.count * sizeof *ends.items);

    query->next = next;
    call->timeout_ms = REST_BRIEF_TIMEOUT_MS;
    offset_lookups_ask(call, &query->starts, OFFSET_EARLIEST);
    offset_lookups_ask(call, &query->ends, OFFSET_LATEST);
    rest_then(call, on_ends);
}

/* ---- in time ---- */

static int highest_lag_first(const void *a, const void *b)
{
    return compare_ints(((const struct group_request *)b)->partition->lag,
                        ((const struct group_request *)a)->partition->lag);
}

static struct rest_answer *ask_first_record(struct rest_call *call,
                                            const struct described_partition *partition)
{
    const struct topic *topic = image_topic(call->admin->view->image, partition->id.topic);
    if (!topic)
        return NULL;
    return group_query_ask(call, leader_of(call, partition->id), API_SEARCH_RECORDS, 0,
                           group_age_request(partition, topic->id, &call->arena));
}

/* A few at a time, since a broker limits the searches of all its clients together. */
static void search_more(struct rest_call *call)
{
    struct group_query *query = call->state;
    struct group_request *searches = query->requests.items;
    bool has_time = env_now(call->admin->runtime->env) < query->ages.deadline_ms;
    for (; query->ages.taken < query->ages.sent; query->ages.taken++) {
        const struct group_request *search = &searches[query->ages.taken];
        group_take_age(search->partition, group_query_take(call, search->answer),
                       env_wall(call->admin->runtime->env));
    }
    for (; has_time && query->ages.sent < query->requests.count &&
           query->ages.sent - query->ages.taken < SEARCHES_AT_ONCE;
         query->ages.sent++)
        searches[query->ages.sent].answer = ask_first_record(call, searches[query->ages.sent].partition);
    rest_then(call, query->ages.sent > query->ages.taken ? search_more : query->next);
}

void group_query_find_ages(struct rest_call *call, rest_step *next)
{
    struct group_query *query = call->state;
    call->timeout_ms = REST_BRIEF_TIMEOUT_MS;
    query->next = next;
    query->requests.count = 0;
    for (size_t g = 0; g < query->list.count; g++)
        for (size_t p = 0; p < query->list.items[g].partitions.count; p++) {
            struct described_partition *partition = &query->list.items[g].partitions.items[p];
            if (partition->lag == 0)
                partition->age_ms = 0;
            else if (partition->lag > 0 && rest_may(call, ACL_READ, ACL_TOPIC, partition->id.topic, true))
                vec_push(&query->requests, (struct group_request){.partition = partition});
        }
    if (query->requests.count)
        qsort(query->requests.items, query->requests.count, sizeof *query->requests.items, highest_lag_first);
    if (query->requests.count > GROUP_AGES_MAX)
        query->requests.count = GROUP_AGES_MAX;
    query->ages.deadline_ms = env_now(call->admin->runtime->env) + REST_BRIEF_TIMEOUT_MS;
    search_more(call);
}
