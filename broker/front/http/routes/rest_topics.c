/*
 * rest_topics.c - the list of topics and the description of one; see openapi/topics.json.
 *
 * Names, assignments and ISRs come from this node's metadata, for the topics that the principal may describe.
 * Brokers are asked only about the page that is shown, unless it is sorted by size.
 */
#include "broker/front/http/routes/rest_topics.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/front/health/replica_health.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/rest_routes.h"
#include "common/minmax.h"

#include <stdlib.h>

enum { PAGE_DEFAULT = 100, PAGE_MAX = 1000 };

enum sort_key { SORT_NAME, SORT_PARTITIONS, SORT_BYTES, SORT_HEALTH };

struct listing {
    VEC(struct topic_usage) topics;
    struct usage_query query;
    enum sort_key key;
    bool descending;
    size_t offset, limit;
};

struct topic *rest_existing_topic(struct rest_call *call, struct str name)
{
    struct topic *topic = image_topic(call->admin->view->image, name);
    if (!topic)
        rest_fail(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", "topic %.*s does not exist", STR_ARG(name));
    return call->ended ? NULL : topic;
}

struct topic *rest_topic_for(struct rest_call *call, enum acl_operation operation, struct str name)
{
    return !call->ended && rest_authorize(call, operation, ACL_TOPIC, name) ? rest_existing_topic(call, name)
                                                                            : NULL;
}

void rest_put_result(struct rest_call *call, int16_t error, struct str message)
{
    if (!error) {
        json_out_text(&call->out, "error", NULL);
        return;
    }
    json_out_object(&call->out, "error");
    json_out_text(&call->out, "code", kafka_error_name(error));
    json_out_str(&call->out, "message", rest_error_message(call, error, message));
    json_out_end(&call->out);
}

static void free_listing(struct rest_call *call)
{
    struct listing *listing = call->state;
    for (size_t i = 0; i < listing->topics.count; i++)
        topic_unref(listing->topics.items[i].topic);
    vec_free(&listing->topics);
}

static struct listing *new_listing(struct rest_call *call)
{
    call->state = arena_zalloc(&call->arena, sizeof(struct listing));
    call->on_free = free_listing;
    return call->state;
}

static struct topic_usage *add_topic(struct listing *listing, struct topic *topic)
{
    struct topic_usage usage = {.topic = topic_ref(topic), .count = topic->partition_count};
    for (int32_t i = 0; i < topic->partition_count; i++) {
        usage.offline += topic->partitions[i].leader < 0;
        usage.under_replicated += is_under_replicated(&topic->partitions[i]);
    }
    vec_push(&listing->topics, usage);
    return &vec_last(&listing->topics);
}

static void put_summary(struct json_out *out, const struct topic_usage *usage, const char *count_key)
{
    const struct meta_partition *first = topic_partition(usage->topic, 0);
    json_out_text(out, "name", usage->topic->name);
    json_out_int(out, count_key, usage->topic->partition_count);
    json_out_int(out, "replicationFactor", first ? first->replicas.count - first->removing.count : 0);
    json_out_int(out, "underReplicated", usage->under_replicated);
    json_out_int(out, "offline", usage->offline);
    json_out_bool(out, "internal", topic_is_internal(str_of(usage->topic->name)));
    json_out_count(out, "bytes", usage->bytes);
    json_out_count(out, "records", usage->records);
}

/* ---- the list ---- */

struct ranked {
    int64_t rank;
    struct topic_usage usage;
};

static int by_rank(const void *a, const void *b)
{
    const struct ranked *one = a, *other = b;
    int order = (one->rank > other->rank) - (one->rank < other->rank);
    return order ? order : strcmp(one->usage.topic->name, other->usage.topic->name);
}

static int64_t rank_of(const struct topic_usage *usage, enum sort_key key)
{
    switch (key) {
    case SORT_PARTITIONS: return usage->count;
    case SORT_BYTES: return usage->bytes;
    case SORT_HEALTH: return usage->offline ? 0 : usage->under_replicated ? 1 : 2;
    default: return 0;
    }
}

static void sort_topics(struct listing *listing)
{
    size_t count = listing->topics.count;
    struct ranked *ranked = mem_alloc((count + 1) * sizeof *ranked);
    bool reversed = listing->descending && listing->key == SORT_NAME;
    for (size_t i = 0; i < count; i++) {
        int64_t rank = rank_of(&listing->topics.items[i], listing->key);
        ranked[i] = (struct ranked){listing->descending ? -rank : rank, listing->topics.items[i]};
    }
    qsort(ranked, count, sizeof *ranked, by_rank);
    for (size_t i = 0; i < count; i++)
        listing->topics.items[i] = ranked[reversed ? count - 1 - i : i].usage;
    mem_free(ranked);
}

static void reply_page(struct rest_call *call)
{
    struct listing *listing = call->state;
    usage_collect(&listing->query);
    json_out_object(&call->out, NULL);
    json_out_int(&call->out, "total", (int64_t)listing->topics.count);
    json_out_array(&call->out, "topics");
    for (size_t i = 0; i < listing->query.count; i++) {
        json_out_object(&call->out, NULL);
        put_summary(&call->out, &listing->query.topics[i], "partitions");
        json_out_end(&call->out);
    }
    json_out_end(&call->out);
    json_out_end(&call->out);
    rest_reply(call, 200);
}

static void ask_about_page(struct rest_call *call)
{
    struct listing *listing = call->state;
    size_t left = listing->topics.count > listing->offset ? listing->topics.count - listing->offset : 0;
    usage_collect(&listing->query);
    sort_topics(listing);
    listing->query = (struct usage_query){.topics = left ? listing->topics.items + listing->offset : NULL,
                                          .count = min_of(left, listing->limit)};
    if (listing->key != SORT_BYTES)
        usage_ask_sizes(call, &listing->query);
    usage_ask_offsets(call, &listing->query);
    rest_then(call, reply_page);
}

static void read_sort(struct rest_call *call, struct listing *listing)
{
    static const struct {
        const char *name;
        enum sort_key key;
    } orders[] = {{"name", SORT_NAME},    {"-name", SORT_NAME},   {"partitions", SORT_PARTITIONS},
                  {"bytes", SORT_BYTES},  {"-bytes", SORT_BYTES}, {"-partitions", SORT_PARTITIONS},
                  {"health", SORT_HEALTH}};
    struct str sort = rest_query(call, "sort");
    for (size_t i = 0; i < countof(orders); i++)
        if (str_is(sort, orders[i].name)) {
            listing->key = orders[i].key;
            listing->descending = orders[i].name[0] == '-';
            return;
        }
    if (!str_empty(sort))
        rest_fail(call, 400, "INVALID_REQUEST",
                  "sort must be name, -name, partitions, -partitions, bytes, -bytes or health");
}

static void list_topics(struct rest_call *call)
{
    struct listing *listing = new_listing(call);
    struct str part = rest_query(call, "contains");
    bool internal = rest_query_bool(call, "internal", false);
    struct topic *topic;
    listing->offset = (size_t)rest_query_int(call, "offset", (struct rest_range){0, INT32_MAX, 0});
    listing->limit = (size_t)rest_query_int(call, "limit", (struct rest_range){1, PAGE_MAX, PAGE_DEFAULT});
    read_sort(call, listing);
    if (call->ended)
        return;
    for (size_t at = 0; image_next_visible(call->admin->view->image, &at, &topic);)
        if ((internal || !topic_is_internal(str_of(topic->name))) &&
            str_contains_any_case(str_of(topic->name), part) &&
            rest_may(call, ACL_DESCRIBE, ACL_TOPIC, str_of(topic->name), true))
            add_topic(listing, topic);
    if (listing->key != SORT_BYTES) {
        ask_about_page(call);
        return;
    }
    listing->query = (struct usage_query){.topics = listing->topics.items, .count = listing->topics.count};
    usage_ask_sizes(call, &listing->query);
    rest_then(call, ask_about_page);
}

/* ---- one topic ---- */

static void put_partition(struct json_out *out, const struct meta_partition *state,
                          const struct partition_usage *usage)
{
    json_out_object(out, NULL);
    json_out_int(out, "partition", state->index);
    json_out_count(out, "leader", state->leader);
    json_out_int(out, "leaderEpoch", state->leader_epoch);
    json_out_ints(out, "isr", state->isr.ids, state->isr.count);
    json_out_count(out, "startOffset", usage->offsets[USAGE_START]);
    json_out_count(out, "endOffset", usage->offsets[USAGE_END]);
    json_out_count(out, "lastStableOffset", usage->offsets[USAGE_STABLE]);
    json_out_array(out, "replicas");
    for (int32_t r = 0; r < state->replicas.count; r++) {
        json_out_object(out, NULL);
        json_out_int(out, "broker", state->replicas.ids[r]);
        json_out_bool(out, "inSync", ids_has(&state->isr, state->replicas.ids[r]));
        json_out_count(out, "bytes", usage->replicas[r].bytes);
        json_out_str(out, "logDir", usage->replicas[r].log_dir);
        json_out_end(out);
    }
    json_out_end(out);
    json_out_end(out);
}

static void reply_topic(struct rest_call *call)
{
    struct listing *listing = call->state;
    const struct topic_usage *usage = listing->topics.items;
    char id[UUID_TEXT];
    usage_collect(&listing->query);
    json_out_object(&call->out, NULL);
    put_summary(&call->out, usage, "partitionCount");
    json_out_text(&call->out, "id", uuid_print(usage->topic->id, id));
    json_out_array(&call->out, "partitions");
    for (int32_t i = 0; i < usage->count; i++)
        put_partition(&call->out, &usage->topic->partitions[usage->first + i], &usage->partitions[i]);
    json_out_end(&call->out);
    json_out_end(&call->out);
    rest_reply(call, 200);
}

static void describe_topic(struct rest_call *call)
{
    int64_t offset = rest_query_int(call, "offset", (struct rest_range){0, INT32_MAX, 0});
    int64_t limit =
        rest_query_int(call, "limit", (struct rest_range){1, REST_PARTITIONS_MAX, REST_PARTITIONS_MAX});
    struct topic *topic = rest_topic_for(call, ACL_DESCRIBE, call->params[0]);
    if (!topic)
        return;
    struct listing *listing = new_listing(call);
    struct topic_usage *usage = add_topic(listing, topic);
    usage->first = (int32_t)min_of(offset, usage->count);
    usage->count = (int32_t)min_of(limit, usage->count - usage->first);
    listing->query = (struct usage_query){.topics = usage, .count = 1, .wants_stable = true};
    usage_ask_sizes(call, &listing->query);
    usage_ask_offsets(call, &listing->query);
    rest_then(call, reply_topic);
}

const struct rest_route rest_topic_routes[] = {
    {"GET", "/v1/topics", list_topics},
    {"POST", "/v1/topics", rest_create_topic},
    {"GET", "/v1/topics/{topic}", describe_topic},
    {"DELETE", "/v1/topics/{topic}", rest_delete_topic},
    {"POST", "/v1/topics/{topic}/partitions", rest_add_partitions},
    {"POST", "/v1/topics/{topic}/elect-leaders", rest_elect_leaders},
    {"POST", "/v1/topics/{topic}/delete-records", rest_delete_records},
    {"GET", "/v1/topics/{topic}/producers", rest_describe_producers},
    {0},
};
