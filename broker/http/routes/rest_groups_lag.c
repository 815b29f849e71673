/*
 * rest_groups_lag.c - lag in records and in time, from the leaders of the partitions; see rest_groups.h.
 *
 * The lag in time is the age of the first record that is not consumed, as in `cairn group describe`.
 * SearchRecords returns its timestamp without its contents, and reads it on a background thread.
 */
#include "broker/http/routes/rest_groups.h"
#include "common/sort.h"
#include "protocol/list_offsets.h"

#include <stdlib.h>

enum { LOOKUPS_AT_ONCE = 2000, SEARCHES_AT_ONCE = 32, SEARCH_BYTES = 64 * 1024, SEARCH_MS = 500 };

/* ---- ListOffsets ---- */

static int32_t leader_of(const struct rest_call *call, struct topic_partition_id id)
{
    const struct meta_partition *partition =
        topic_partition(image_topic(call->admin->view->image, id.topic), id.index);
    return partition ? partition->leader : -1;
}

/* For the lookups from `*at` on that this broker leads, as many as fit into one request. */
static void ask_leader(struct rest_call *call, struct offset_lookups *lookups, const int32_t *leaders,
                       int32_t broker, size_t *at, int64_t timestamp)
{
    struct list_offsets_request_partition *partitions = mem_alloc(LOOKUPS_AT_ONCE * sizeof *partitions);
    VEC(struct list_offsets_request_topic) topics = {0};
    for (int32_t count = 0; *at < lookups->count && count < LOOKUPS_AT_ONCE; ++*at) {
        struct topic_partition_id id = lookups->items[*at].id;
        if (leaders[*at] != broker)
            continue;
        if (!topics.count || !str_eq(vec_last(&topics).name, id.topic))
            vec_push(&topics, ((struct list_offsets_request_topic){id.topic, {&partitions[count], 0}}));
        partitions[count++] = (struct list_offsets_request_partition){id.index, -1, timestamp};
        vec_last(&topics).partitions.count++;
    }
    struct list_offsets_request request = {.replica_id = -1, .topics = {topics.items, (int32_t)topics.count}};
    if (topics.count)
        lookups->answers[lookups->answer_count++] =
            group_query_ask(call, broker, API_LIST_OFFSETS, 6, &request);
    vec_free(&topics);
    mem_free(partitions);
}

void offset_lookups_ask(struct rest_call *call, struct offset_lookups *lookups, int64_t timestamp)
{
    struct rest_answers brokers = rest_list_brokers(call);
    int32_t *leaders = mem_alloc((lookups->count + 1) * sizeof *leaders);
    lookups->answers = arena_alloc(&call->arena, (brokers.count + lookups->count / LOOKUPS_AT_ONCE + 1) *
                                                     sizeof *lookups->answers);
    lookups->answer_count = 0;
    for (size_t i = 0; i < lookups->count; i++) {
        lookups->items[i].offset = -1;
        lookups->items[i].error = KE_LEADER_NOT_AVAILABLE;
        leaders[i] = leader_of(call, lookups->items[i].id);
    }
    for (size_t b = 0; b < brokers.count; b++)
        for (size_t at = 0; at < lookups->count;)
            ask_leader(call, lookups, leaders, brokers.items[b]->broker, &at, timestamp);
    mem_free(leaders);
}

static struct offset_lookup *find_lookup(const struct offset_lookups *lookups, struct topic_partition_id id)
{
    return sort_find(&id, lookups->items, lookups->count, sizeof *lookups->items, compare_partition_ids);
}

void offset_lookups_take(struct rest_call *call, struct offset_lookups *lookups)
{
    for (size_t a = 0; a < lookups->answer_count; a++) {
        const struct list_offsets_response *response = group_query_take(call, lookups->answers[a]);
        for (int32_t t = 0; response && t < response->topics.count; t++)
            for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
                const struct list_offsets_response_partition *found =
                    &response->topics.items[t].partitions.items[p];
                struct offset_lookup *lookup =
                    find_lookup(lookups, (struct topic_partition_id){response->topics.items[t].name,
                                                                     found->partition_index});
                if (!lookup)
                    continue;
                lookup->error = found->error_code;
                lookup->offset = found->error_code || found->offset < 0 ? -1 : found->offset;
            }
    }
}

/* ---- in records ---- */

int64_t group_lag(const struct described_group *group, struct str topic)
{
    int64_t sum = -1;
    for (size_t i = 0; i < group->partitions.count; i++) {
        const struct group_partition *partition = &group->partitions.items[i];
        if (partition->committed < 0 || (topic.size >= 0 && !str_eq(partition->id.topic, topic)))
            continue;
        if (partition->lag < 0)
            return -1;
        sum = sum_capped(sum < 0 ? 0 : sum, partition->lag);
    }
    return sum;
}

static void on_ends(struct rest_call *call)
{
    struct group_query *query = call->state;
    offset_lookups_take(call, &query->ends);
    for (size_t g = 0; g < query->list.count; g++)
        for (size_t p = 0; p < query->list.items[g].partitions.count; p++) {
            struct group_partition *partition = &query->list.items[g].partitions.items[p];
            partition->end = find_lookup(&query->ends, partition->id)->offset;
            /* A share group may be done with records after its start offset, so its coordinator counts. */
            if (query->list.items[g].type != GROUP_TYPE_SHARE && partition->end >= 0 &&
                partition->committed >= 0)
                partition->lag =
                    partition->end > partition->committed ? partition->end - partition->committed : 0;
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
    size_t count = group_query_count_offsets(query), kept = 0;
    struct offset_lookup *ends = arena_alloc(&call->arena, (count + 1) * sizeof *ends);
    for (size_t g = 0, i = 0; g < query->list.count; g++)
        for (size_t p = 0; p < query->list.items[g].partitions.count; p++)
            ends[i++].id = query->list.items[g].partitions.items[p].id;
    qsort(ends, count, sizeof *ends, compare_partition_ids);
    for (size_t i = 0; i < count; i++)
        if (!kept || compare_partition_ids(&ends[kept - 1], &ends[i]))
            ends[kept++].id = ends[i].id;
    query->ends = (struct offset_lookups){.items = ends, .count = kept};
    query->next = next;
    call->timeout_ms = REST_BRIEF_TIMEOUT_MS;
    offset_lookups_ask(call, &query->ends, OFFSET_LATEST);
    rest_then(call, on_ends);
}

/* ---- in time ---- */

static void take_first_record(struct rest_call *call, const struct group_request *search)
{
    const struct search_records_response *response = group_query_take(call, search->answer);
    int64_t now_ms = env_wall(call->admin->runtime->env);
    if (!response || response->error_code)
        return;
    int64_t written_ms = response->records.count > 0 ? response->records.items[0].timestamp : -1;
    if (written_ms >= 0)
        search->partition->age_ms = now_ms > written_ms ? now_ms - written_ms : 0;
    else if (response->records.count <= 0 && response->next_offset >= search->partition->end)
        search->partition->age_ms = 0; /* Only transaction markers are left. */
}

static int highest_lag_first(const void *a, const void *b)
{
    return compare_ints(((const struct group_request *)b)->partition->lag,
                        ((const struct group_request *)a)->partition->lag);
}

static struct rest_answer *ask_first_record(struct rest_call *call, const struct group_partition *partition)
{
    const struct topic *topic = image_topic(call->admin->view->image, partition->id.topic);
    struct search_records_request *request = wire_new(&call->arena, search_records_request);
    if (!topic)
        return NULL;
    request->topic = partition->id.topic;
    request->topic_id = topic->id;
    request->partition = partition->id.index;
    request->begin_offset = partition->committed;
    request->isolation_level = 0;
    request->max_records = 1;
    request->max_bytes = SEARCH_BYTES;
    request->max_field_bytes = 1;
    request->max_scan_bytes = SEARCH_BYTES;
    request->max_time_ms = SEARCH_MS;
    return group_query_ask(call, leader_of(call, partition->id), API_SEARCH_RECORDS, 0, request);
}

/* A few at a time, since a broker limits the searches of all its clients together. */
static void search_more(struct rest_call *call)
{
    struct group_query *query = call->state;
    struct group_request *searches = query->requests.items;
    bool has_time = env_now(call->admin->runtime->env) < query->ages.deadline_ms;
    for (; query->ages.taken < query->ages.sent; query->ages.taken++)
        take_first_record(call, &searches[query->ages.taken]);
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
            struct group_partition *partition = &query->list.items[g].partitions.items[p];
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
