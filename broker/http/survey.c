/* survey.c - see survey.h. */
#include "broker/http/survey.h"

#include "messages.h"
#include "protocol/list_offsets.h"

#include <stdlib.h>

enum { CALL_MS = 2000, FRESH_MS = 1000, GROUPS_AT_ONCE = 100, PARTITIONS_AT_ONCE = 1000 };

struct question {
    struct survey *survey;
    int32_t broker;
};

static void go_on(struct survey *survey);

static void ask(struct survey *survey, int32_t broker, int16_t key, int16_t version, const void *request,
                void (*on_reply)(void *context, enum err err, void *response, struct arena *arena))
{
    struct peer *peer = map_get_int(&survey->peers, broker);
    struct question *question = mem_alloc(sizeof *question);
    *question = (struct question){survey, broker};
    survey->open++; /* Before the broker is found to have moved, which fails what it was asked there. */
    if (!peer) {
        peer = mem_zalloc(sizeof *peer);
        node_peer_init(survey->node_peers, peer, REMOTE_BROKER, "cairn-admin");
        map_put_int(&survey->peers, broker, peer);
    }
    peer_to_broker(survey->node_peers, peer, broker);
    peer_call(peer, &(struct call){on_reply, question, key, version, CALL_MS}, request);
}

/* The question that an answer belongs to; the caller ends with go_on(). */
static struct question take(void *context)
{
    struct question question = *(struct question *)context;
    mem_free(context);
    question.survey->open--;
    return question;
}

/* ---- where partitions end ---- */

static void on_ends(void *context, enum err err, void *body, struct arena *arena)
{
    struct survey *survey = take(context).survey;
    const struct list_offsets_response *response = body;
    (void)arena;
    for (int32_t t = 0; !err && t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct list_offsets_response_partition *found =
                &response->topics.items[t].partitions.items[p];
            struct buf key = {0};
            buf_printf(&key, "%.*s-%d", STR_ARG(response->topics.items[t].name), found->partition_index);
            struct partition_end *end = map_get(&survey->ends, key.data, key.size);
            if (end && !found->error_code)
                end->end = found->offset;
            buf_free(&key);
        }
    go_on(survey);
}

static void ask_leader(struct survey *survey, int32_t leader)
{
    struct partition_end *end;
    struct arena arena = {0};
    struct list_offsets_request *request = NULL;
    int32_t count = 0;
    for (size_t at = 0; map_next(&survey->ends, &at, &end);) {
        if (end->leader != leader)
            continue;
        if (!request) {
            request = wire_new(&arena, list_offsets_request);
            request->replica_id = -1;
            wire_array(&arena, &request->topics, list_offsets_request_topic, PARTITIONS_AT_ONCE);
        }
        struct list_offsets_request_topic *topic = &request->topics.items[count++];
        topic->name = end->topic;
        wire_array(&arena, &topic->partitions, list_offsets_request_partition, 1);
        topic->partitions.items[0] =
            (struct list_offsets_request_partition){end->partition, -1, OFFSET_LATEST};
        request->topics.count = count;
        if (count == PARTITIONS_AT_ONCE) {
            ask(survey, leader, API_LIST_OFFSETS, 6, request, on_ends);
            request = NULL;
            count = 0;
        }
    }
    if (request)
        ask(survey, leader, API_LIST_OFFSETS, 6, request, on_ends);
    arena_free(&arena);
}

static const struct partition_end *end_of(struct survey *survey, struct str topic, int32_t partition)
{
    struct buf key = {0};
    buf_printf(&key, "%.*s-%d", STR_ARG(topic), partition);
    struct partition_end *end = map_get(&survey->ends, key.data, key.size);
    if (!end) {
        const struct meta_partition *known =
            topic_partition(image_topic(survey->view->image, topic), partition);
        end = arena_alloc(&survey->memory, sizeof *end);
        *end = (struct partition_end){arena_str(&survey->memory, topic), partition,
                                      known ? known->leader : -1, -1};
        map_put(&survey->ends, key.data, key.size, end);
    }
    buf_free(&key);
    return end;
}

/* ---- groups ---- */

static struct surveyed_group *find(struct survey *survey, struct str id)
{
    size_t number = (size_t)map_get_str(&survey->by_id, id);
    return number ? &survey->groups.items[number - 1] : NULL;
}

static int by_place(const void *a, const void *b)
{
    const struct partition_end *one = ((const struct group_place *)a)->at;
    const struct partition_end *other = ((const struct group_place *)b)->at;
    int32_t shared = one->topic.size < other->topic.size ? one->topic.size : other->topic.size;
    int order = memcmp(one->topic.data, other->topic.data, (size_t)shared);
    order = order ? order : one->topic.size - other->topic.size;
    return order ? order : (one->partition > other->partition) - (one->partition < other->partition);
}

static void on_offsets(void *context, enum err err, void *body, struct arena *arena)
{
    struct survey *survey = take(context).survey;
    const struct offset_fetch_response *response = body;
    (void)arena;
    for (int32_t g = 0; !err && g < response->groups.count; g++) {
        const struct offset_fetch_response_group *from = &response->groups.items[g];
        struct surveyed_group *group = find(survey, from->group_id);
        int32_t count = 0;
        for (int32_t t = 0; t < from->topics.count; t++)
            count += from->topics.items[t].partitions.count;
        if (!group || from->error_code)
            continue;
        group->places = arena_alloc(&survey->memory, ((size_t)count + 1) * sizeof *group->places);
        for (int32_t t = 0; t < from->topics.count; t++)
            for (int32_t p = 0; p < from->topics.items[t].partitions.count; p++) {
                const struct offset_fetch_response_group_topic_partition *place =
                    &from->topics.items[t].partitions.items[p];
                if (!place->error_code && place->committed_offset >= 0)
                    group->places[group->place_count++] = (struct group_place){
                        end_of(survey, from->topics.items[t].name, place->partition_index),
                        place->committed_offset};
            }
        qsort(group->places, (size_t)group->place_count, sizeof *group->places, by_place);
    }
    go_on(survey);
}

static void describe(struct survey *survey, struct str id, int16_t error, int32_t members, struct str reasons)
{
    struct surveyed_group *group = find(survey, id);
    if (!group || error)
        return;
    group->members = members;
    group->reasons = arena_str(&survey->memory, reasons);
}

/* What each protocol's coordinator says of its groups has the same names everywhere. */
#define DESCRIBE(survey, response)                                                                 \
    for (int32_t i = 0; i < (response)->groups.count; i++)                                         \
    describe(survey, (response)->groups.items[i].group_id, (response)->groups.items[i].error_code, \
             (response)->groups.items[i].members.count, (response)->groups.items[i].error_message)

static void on_classic(void *context, enum err err, void *body, struct arena *arena)
{
    struct survey *survey = take(context).survey;
    (void)arena;
    if (!err)
        DESCRIBE(survey, (const struct describe_groups_response *)body);
    go_on(survey);
}

static void on_consumer(void *context, enum err err, void *body, struct arena *arena)
{
    struct survey *survey = take(context).survey;
    (void)arena;
    if (!err)
        DESCRIBE(survey, (const struct consumer_group_describe_response *)body);
    go_on(survey);
}

static void on_streams(void *context, enum err err, void *body, struct arena *arena)
{
    struct survey *survey = take(context).survey;
    (void)arena;
    if (!err)
        DESCRIBE(survey, (const struct streams_group_describe_response *)body);
    go_on(survey);
}

static void on_share(void *context, enum err err, void *body, struct arena *arena)
{
    struct survey *survey = take(context).survey;
    (void)arena;
    if (!err)
        DESCRIBE(survey, (const struct share_group_describe_response *)body);
    go_on(survey);
}

/* Of some groups of one coordinator, from number `first` on. */
static void ask_about(struct survey *survey, size_t first, size_t count)
{
    struct arena arena = {0};
    int32_t coordinator = survey->groups.items[first].coordinator;
    struct offset_fetch_request *offsets = wire_new(&arena, offset_fetch_request);
    struct describe_groups_request *classic = wire_new(&arena, describe_groups_request);
    struct consumer_group_describe_request *consumer = wire_new(&arena, consumer_group_describe_request);
    struct streams_group_describe_request *streams = wire_new(&arena, streams_group_describe_request);
    struct share_group_describe_request *share = wire_new(&arena, share_group_describe_request);
    wire_array(&arena, &offsets->groups, offset_fetch_request_group, (int32_t)count);
    classic->groups.items = arena_alloc(&arena, count * sizeof(struct str));
    consumer->group_ids.items = arena_alloc(&arena, count * sizeof(struct str));
    streams->group_ids.items = arena_alloc(&arena, count * sizeof(struct str));
    share->group_ids.items = arena_alloc(&arena, count * sizeof(struct str));
    for (size_t i = 0; i < count; i++) {
        const struct surveyed_group *group = &survey->groups.items[first + i];
        offsets->groups.items[i].group_id = group->id;
        offsets->groups.items[i].topics.count = -1;
        if (str_is(group->type, "consumer"))
            consumer->group_ids.items[consumer->group_ids.count++] = group->id;
        else if (str_is(group->type, "streams"))
            streams->group_ids.items[streams->group_ids.count++] = group->id;
        else if (str_is(group->type, "share"))
            share->group_ids.items[share->group_ids.count++] = group->id;
        else
            classic->groups.items[classic->groups.count++] = group->id;
    }
    ask(survey, coordinator, API_OFFSET_FETCH, 9, offsets, on_offsets);
    if (classic->groups.count)
        ask(survey, coordinator, API_DESCRIBE_GROUPS, 6, classic, on_classic);
    if (consumer->group_ids.count)
        ask(survey, coordinator, API_CONSUMER_GROUP_DESCRIBE, 1, consumer, on_consumer);
    if (streams->group_ids.count)
        ask(survey, coordinator, API_STREAMS_GROUP_DESCRIBE, 0, streams, on_streams);
    if (share->group_ids.count)
        ask(survey, coordinator, API_SHARE_GROUP_DESCRIBE, 1, share, on_share);
    arena_free(&arena);
}

static void on_listed(void *context, enum err err, void *body, struct arena *arena)
{
    struct question question = take(context);
    struct survey *survey = question.survey;
    const struct list_groups_response *response = body;
    size_t first = survey->groups.count;
    (void)arena;
    for (int32_t i = 0; !err && i < response->groups.count; i++) {
        const struct list_groups_response_group *from = &response->groups.items[i];
        if (find(survey, from->group_id))
            continue; /* It is moving to another coordinator. */
        vec_push(&survey->groups,
                 ((struct surveyed_group){.id = arena_str(&survey->memory, from->group_id),
                                          .state = arena_str(&survey->memory, from->group_state),
                                          .type = arena_str(&survey->memory, from->group_type),
                                          .reasons = STR_NULL,
                                          .members = -1,
                                          .coordinator = question.broker}));
        map_put_str(&survey->by_id, from->group_id, (void *)survey->groups.count);
    }
    for (size_t at = first; at < survey->groups.count; at += GROUPS_AT_ONCE)
        ask_about(survey, at,
                  survey->groups.count - at < GROUPS_AT_ONCE ? survey->groups.count - at : GROUPS_AT_ONCE);
    go_on(survey);
}

/* ---- the whole ---- */

static void forget(struct survey *survey)
{
    vec_free(&survey->groups);
    map_free(&survey->by_id);
    map_free(&survey->ends);
    arena_free(&survey->memory);
}

static void start(struct survey *survey)
{
    struct image_broker *broker;
    struct list_groups_request request = {0};
    forget(survey);
    survey->running = true;
    survey->asked_ends = false;
    for (size_t at = 0; map_next(&survey->view->image->brokers, &at, &broker);)
        if (!broker->info.fenced && (survey->everywhere || broker->info.id == survey->runtime->id))
            ask(survey, broker->info.id, API_LIST_GROUPS, 5, &request, on_listed);
    go_on(survey);
}

static void go_on(struct survey *survey)
{
    struct image_broker *broker;
    if (survey->open || !survey->running)
        return;
    if (!survey->asked_ends) {
        survey->asked_ends = true;
        for (size_t at = 0; map_next(&survey->view->image->brokers, &at, &broker);)
            ask_leader(survey, broker->info.id);
        if (survey->open)
            return;
    }
    survey->running = false;
    survey->done_ms = env_now(survey->runtime->env);
    list_each_safe(&survey->waits, link) {
        list_unlink(link);
        ((struct survey_wait *)(void *)link)->done((struct survey_wait *)(void *)link);
    }
}

void survey_init(struct survey *survey, struct peers *peers, bool everywhere)
{
    *survey = (struct survey){.runtime = peers->runtime,
                              .view = peers->view,
                              .node_peers = peers,
                              .everywhere = everywhere,
                              .done_ms = INT64_MIN / 2};
    list_init(&survey->waits);
}

void survey_ask(struct survey *survey, struct survey_wait *wait)
{
    if (!survey->running && env_now(survey->runtime->env) - survey->done_ms < FRESH_MS) {
        wait->done(wait);
        return;
    }
    list_push(&survey->waits, &wait->link);
    if (!survey->running)
        start(survey);
}

void survey_free(struct survey *survey)
{
    struct peer *peer;
    survey->running = false; /* Whoever has not answered yet is let go. */
    for (size_t at = 0; map_next(&survey->peers, &at, &peer);) {
        peer_free(peer);
        mem_free(peer);
    }
    map_free(&survey->peers);
    forget(survey);
}
