/* split_share_state.c - split.h for the requests to share coordinators, whose ids are nested in topics. */
#include "broker/front/api/split.h"

#include "broker/front/api/common/group_lookup.h"

struct flat_question { /* The same request with one topic entry for each partition. */
    struct share_question body;
    struct share_question *original;
};

/* `item` is a topic with one partition. */
static int loop_of(const struct coordinators *coordinators, const void *body, const void *item)
{
    const struct share_topic *topic = item;
    struct share_id id = {((const struct share_question *)body)->group_id, topic->topic_id,
                          *(const int32_t *)topic->partitions.items};
    if (id.group.size > GROUP_ID_MAX)
        return NO_COORDINATOR;

    struct arena arena = {0};
    int loop = coordinator_loop(coordinators, COORDINATOR_SHARE, share_id_key(id, &arena));
    arena_free(&arena);
    return loop;
}

int share_state_loop(const struct coordinators *coordinators, const struct share_question *body)
{
    if (body->topics.count != 1 || body->topics.items[0].partitions.count != 1)
        return NO_COORDINATOR;
    return loop_of(coordinators, body, &body->topics.items[0]);
}

/* The topics are the last field of a message, and the partitions that of a topic. */
static size_t partition_size(const struct wire_message *message)
{
    const struct wire_struct *topic = message->fields->fields[message->fields->field_count - 1].fields;
    return wire_value_size(&topic->fields[topic->field_count - 1]);
}

static void group_by_topic(struct request *request, void *response)
{
    const struct share_question *asked = container_of(request->body, struct flat_question, body)->original;
    struct share_topics *results = &((struct share_answer *)response)->results;
    const struct share_topic *next = results->items;
    size_t size = partition_size(wire_apis[request->key].response);

    results->count = asked->topics.count;
    results->items = arena_alloc(&request->arena, (size_t)results->count * sizeof *results->items);
    for (int32_t t = 0; t < results->count; t++) {
        struct share_topic *topic = &results->items[t];
        *topic = asked->topics.items[t];
        topic->partitions.items = arena_alloc(&request->arena, (size_t)topic->partitions.count * size + 1);
        for (int32_t p = 0; p < topic->partitions.count; p++)
            memcpy((char *)topic->partitions.items + (size_t)p * size, (next++)->partitions.items, size);
    }
}

static void flatten(struct request *request, struct share_question *flat)
{
    const struct share_question *asked = request->body;
    size_t size = partition_size(wire_apis[request->key].request), count = 0;
    for (int32_t t = 0; t < asked->topics.count; t++)
        count += (size_t)asked->topics.items[t].partitions.count;

    *flat = (struct share_question){
        asked->group_id, {arena_alloc(&request->arena, count * sizeof(struct share_topic) + 1), 0}};
    for (int32_t t = 0; t < asked->topics.count; t++) {
        const struct share_topic *topic = &asked->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++)
            flat->topics.items[flat->topics.count++] = (struct share_topic){
                topic->topic_id, {(char *)topic->partitions.items + (size_t)p * size, 1}};
    }
}

bool share_state_split(struct request *request)
{
    static const struct split_shape shape = {COORDINATOR_SHARE, "topics",      "results", NULL,
                                             loop_of,           group_by_topic};
    struct flat_question *flat = arena_alloc(&request->arena, sizeof *flat);
    flat->original = request->body;
    flatten(request, &flat->body);

    request->body = &flat->body;
    if (request_split(request, &shape))
        return true;

    request->body = flat->original;
    return false;
}
