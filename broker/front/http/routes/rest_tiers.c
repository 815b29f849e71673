/* rest_tiers.c - GET /v1/tiered-storage; see rest_cluster.h. Each broker reports the partitions that it
 * leads. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/tiers.h"
#include "broker/front/http/routes/rest_cluster.h"
#include "common/minmax.h"

#include <stdlib.h>

static int by_name(const void *a, const void *b)
{
    const struct describe_node_response_tiered_topic *one = a, *other = b;
    return str_cmp(one->name, other->name);
}

static void put_sum(struct json_out *out, const char *key, size_t field,
                    const struct describe_node_response_tiered_topic *parts, size_t count)
{
    int64_t sum = 0, value;
    for (size_t i = 0; i < count; i++) {
        memcpy(&value, (const char *)&parts[i] + field, sizeof value);
        sum = sum_capped(sum, max_of(value, 0));
    }
    json_out_int(out, key, sum);
}

static void put_topic(struct json_out *out, const struct topic *topic,
                      const struct describe_node_response_tiered_topic *parts, size_t count)
{
    int64_t partitions = 0, offline = 0;
    for (size_t i = 0; i < count; i++)
        partitions += parts[i].partitions;
    for (int32_t i = 0; topic && i < topic->partition_count; i++)
        offline += topic->partitions[i].leader < 0;

    json_out_object(out, NULL);
    json_out_str(out, "name", parts->name);
    json_out_int(out, "partitions", partitions);
    json_out_int(out, "offline", offline);
    json_out_int(out, "unreported", topic ? max_of(topic->partition_count - partitions, 0) : 0);
#define SUM(key, field) \
    put_sum(out, key, offsetof(struct describe_node_response_tiered_topic, field), parts, count)
    SUM("localBytes", local_bytes);
    SUM("remoteBytes", remote_bytes);
    SUM("remoteSegments", remote_segments);
    SUM("copyLagBytes", copy_lag_bytes);
    SUM("copyLagSegments", copy_lag_segments);
    SUM("deleteLagBytes", delete_lag_bytes);
    SUM("deleteLagSegments", delete_lag_segments);
#undef SUM
    json_out_end(out);
}

static void put_topics(struct json_out *out, const struct image *image, struct rest_answers nodes)
{
    VEC(struct describe_node_response_tiered_topic) all = {0};
    const struct topic *topic;

    /* An empty part keeps a topic in the list when none of its leaders reports. */
    for (size_t at = 0; image_next_visible(image, &at, &topic);)
        if (image_is_tiered(image, str_of(topic->name)))
            vec_push(&all, (struct describe_node_response_tiered_topic){.name = str_of(topic->name)});

    for (size_t n = 0; n < nodes.count; n++) {
        const struct describe_node_response *node = described_node(nodes.items[n]);
        for (int32_t i = 0; node && i < node->tiered_topics.count; i++)
            vec_push(&all, node->tiered_topics.items[i]);
    }
    if (all.count)
        qsort(all.items, all.count, sizeof *all.items, by_name);
    json_out_array(out, "topics");
    for (size_t begin = 0, end = 0; begin < all.count; begin = end) {
        while (end < all.count && str_eq(all.items[end].name, all.items[begin].name))
            end++;
        put_topic(out, image_topic(image, all.items[begin].name), &all.items[begin], end - begin);
    }
    json_out_end(out);
    vec_free(&all);
}

static void put_broker(struct json_out *out, const struct describe_node_response *node)
{
    json_out_object(out, NULL);
    json_out_int(out, "id", node->node_id);
    json_out_bool(out, "enabled", node->has_store);
    json_out_str(out, "problem", node->store_problem);
    json_out_array(out, "operations");
    for (int32_t i = 0; i < node->store_operations.count; i++) {
        const struct describe_node_response_store_operation *operation = &node->store_operations.items[i];
        json_out_object(out, NULL);
        json_out_str(out, "name", operation->name);
        json_out_int(out, "requests", operation->requests);
        json_out_int(out, "errors", operation->errors);
        json_out_int(out, "bytes", operation->bytes);
        json_out_end(out);
    }
    json_out_end(out);
    json_out_end(out);
}

static void reply_tiered_storage(struct rest_call *call)
{
    const struct rest_answers *nodes = call->state;
    struct json_out *out = &call->out;
    bool enabled = false;
    json_out_object(out, NULL);
    json_out_array(out, "brokers");
    for (size_t i = 0; i < nodes->count; i++) {
        const struct describe_node_response *node = described_node(nodes->items[i]);
        if (!node)
            continue;
        enabled |= node->has_store;
        put_broker(out, node);
    }
    json_out_end(out);
    json_out_bool(out, "enabled", enabled);
    put_topics(out, call->admin->view->image, *nodes);
    rest_put_unreachable(call, *nodes);
    json_out_end(out);
    rest_reply(call, 200);
}

void rest_get_tiered_storage(struct rest_call *call)
{
    struct rest_answers *nodes = call->state = arena_alloc(&call->arena, sizeof *nodes);
    if (!rest_authorize_cluster(call))
        return;
    *nodes = rest_ask_all(call, API_DESCRIBE_NODE, 0, &(struct describe_node_request){.include_tiers = true});
    rest_then(call, reply_tiered_storage);
}
