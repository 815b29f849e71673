/*
 * rebalance_throttle.c - sets the throttle of `cairn rebalance`, and puts back what was there before.
 *
 * The topics' lists record what was changed (throttle_list.h). They are written before the brokers' rates and
 * restored after them, so that an interruption at any point leaves enough for the next command.
 */
#include "broker/base/metadata/image.h"
#include "broker/tools/cli/rebalance.h"
#include "broker/tools/cli/throttle_list.h"

#include <stdio.h>
#include <stdlib.h>

enum side { SIDE_LEADER, SIDE_FOLLOWER, SIDES };

static const char *const list_names[SIDES] = {"leader.replication.throttled.replicas",
                                              "follower.replication.throttled.replicas"};
static const char *const rate_names[SIDES] = {"leader.replication.throttled.rate",
                                              "follower.replication.throttled.rate"};

struct topic_throttle {
    struct str name;
    int16_t error; /* Why its lists could not be read. */
    struct throttle_list list;
    struct buf wanted; /* The entries for the moves. */
};

struct throttling { /* One side of the throttle. */
    struct rebalance *it;
    enum side side;
    VEC(struct topic_throttle) topics;
    struct map places;               /* A topic's place in `topics`, plus one. */
    VEC(struct rate_change) changes; /* Those of all lists. */
};

/* ---- reading ---- */

static struct describe_configs_request *configs_request(struct arena *arena, int32_t resource_count,
                                                        const char *key)
{
    struct describe_configs_request *request = wire_new(arena, describe_configs_request);
    struct str *keys = arena_alloc(arena, sizeof *keys);
    *keys = str_of(key);

    wire_array(arena, &request->resources, describe_configs_request_resource, resource_count);
    for (int32_t i = 0; i < resource_count; i++) {
        request->resources.items[i].configuration_keys.items = keys;
        request->resources.items[i].configuration_keys.count = 1;
    }
    return request;
}

/* Null unless the value comes from `source`. */
static struct str own_value(const struct describe_configs_response_result *result, int8_t source)
{
    bool is_set = result->configs.count > 0 && result->configs.items[0].config_source == source;
    return is_set ? result->configs.items[0].value : STR_NULL;
}

static struct throttling read_lists(struct rebalance *it, enum side side)
{
    struct throttling all = {.it = it, .side = side};
    struct describe_configs_request *request =
        configs_request(&it->arena, it->balance.topic_count, list_names[side]);
    struct describe_configs_request_resource *resource = request->resources.items;
    struct str name;
    void *ignored;
    for (size_t at = 0; map_next_key(&it->topics, &at, &name, &ignored); resource++) {
        resource->resource_type = RESOURCE_TOPIC;
        resource->resource_name = name;
    }

    const struct describe_configs_response *response =
        client_must_ask(it->client, ANY_BROKER, API_DESCRIBE_CONFIGS, 4, request, &it->arena);
    for (int32_t i = 0; i < response->results.count; i++) {
        const struct describe_configs_response_result *result = &response->results.items[i];
        struct topic_throttle topic = {.name = result->resource_name,
                                       .error = result->error_code,
                                       .list =
                                           throttle_list_parse(own_value(result, SETTING_TOPIC), &it->arena)};
        vec_push(&all.topics, topic);
        map_put_str(&all.places, topic.name, (void *)all.topics.count);
        for (size_t c = 0; c < topic.list.changes.count; c++)
            vec_push(&all.changes, topic.list.changes.items[c]);
    }
    return all;
}

static void free_lists(struct throttling *all)
{
    for (size_t i = 0; i < all->topics.count; i++) {
        vec_free(&all->topics.items[i].list.changes);
        buf_free(&all->topics.items[i].wanted);
    }
    vec_free(&all->topics);
    vec_free(&all->changes);
    map_free(&all->places);
}

/* Only a broker itself describes its configs. Returns false if it does not. `rate` gets -1 for none. */
static bool read_rate(const struct throttling *all, const struct carrier *carrier, int64_t *rate)
{
    struct rebalance *it = all->it;
    struct describe_configs_request *request = configs_request(&it->arena, 1, rate_names[all->side]);
    request->resources.items[0].resource_type = RESOURCE_BROKER;
    request->resources.items[0].resource_name = arena_printf(&it->arena, "%d", carrier->id);

    void *response;
    if (!carrier->has_responded ||
        client_ask(it->client, carrier->id, API_DESCRIBE_CONFIGS, 4, request, &it->arena, &response))
        return false;

    const struct describe_configs_response_result *result =
        client_first(((const struct describe_configs_response *)response)->results);
    if (client_complain("cannot read the replication throttle of broker", result->resource_name,
                        result->error_code, result->error_message))
        exit(1);

    struct str value = own_value(result, SETTING_BROKER);
    *rate = str_empty(value) ? -1 : strtoll(arena_str(&it->arena, value).data, NULL, 10);
    return true;
}

/* The latest change that gave the broker this rate, or with -1 any rate. NULL: there is none. */
static const struct rate_change *find_change(const struct throttling *all, int32_t broker, int64_t given)
{
    for (size_t i = all->changes.count; i-- > 0;)
        if (all->changes.items[i].broker == broker && (given < 0 || all->changes.items[i].given == given))
            return &all->changes.items[i];
    return NULL;
}

/* ---- writing ---- */

static int write_config(struct rebalance *it, int8_t type, struct str name, struct config_change change)
{
    config_answer *answer = cluster_alter(it->client, &it->arena, type, name, &change, 1);
    if (answer->error_code == KE_UNKNOWN_TOPIC_OR_PARTITION)
        return 0;

    return client_complain(type == RESOURCE_TOPIC ? "cannot change the replication throttle of topic"
                                                  : "cannot change the replication throttle of broker",
                           name, answer->error_code, answer->error_message);
}

static int write_list(const struct throttling *all, struct str topic, struct str value)
{
    return write_config(all->it, RESOURCE_TOPIC, topic,
                        (struct config_change){str_of(list_names[all->side]), value});
}

static int write_rate(const struct throttling *all, int32_t broker, int64_t rate)
{
    struct arena *arena = &all->it->arena;
    struct str value = rate < 0 ? STR_NULL : arena_printf(arena, "%lld", (long long)rate);
    return write_config(all->it, RESOURCE_BROKER, arena_printf(arena, "%d", broker),
                        (struct config_change){str_of(rate_names[all->side]), value});
}

/* ---- setting it ---- */

static void want_entry(struct topic_throttle *topic, int32_t partition, int32_t broker)
{
    buf_printf(&topic->wanted, "%s%d:%d", topic->wanted.size ? "," : "", partition, broker);
}

/* "*" cannot stand beside the command's entries, so the replicas that it stands for are spelled out. */
static void want_all_replicas(struct rebalance *it, struct topic_throttle *topic)
{
    const struct balance_partition *partition;
    for (int32_t p = 0; (partition = rebalance_find(it, topic->name, p)); p++)
        for (int32_t r = 0; r < partition->before.count; r++)
            want_entry(topic, p, it->carriers.items[partition->before.ids[r]].id);
}

/* What giving a broker the rate changes. NULL: it is down, so it copies nothing and is left alone. */
static struct rate_change *plan_change(const struct throttling *all, int32_t broker, int64_t rate)
{
    size_t place = (size_t)(intptr_t)map_get_int(&all->it->ids, broker);
    int64_t current;
    if (!place || !read_rate(all, &all->it->carriers.items[place - 1], &current))
        return NULL;

    const struct rate_change *earlier = current < 0 ? NULL : find_change(all, broker, current);
    struct rate_change *change = arena_alloc(&all->it->arena, sizeof *change);
    *change = (struct rate_change){broker, earlier ? earlier->former : current, rate};
    return change;
}

static void note_change(struct throttle_list *list, const struct rate_change *change)
{
    for (size_t i = 0; i < list->changes.count; i++)
        if (list->changes.items[i].broker == change->broker &&
            list->changes.items[i].given == change->given) {
            list->changes.items[i] = *change;
            return;
        }
    vec_push(&list->changes, *change);
}

/* `brokers` maps an id to its struct rate_change. */
static void want_copy(struct throttling *all, const struct copy *copy, int64_t rate, struct map *brokers)
{
    size_t place = (size_t)(intptr_t)map_get_str(&all->places, copy->topic);
    if (!place || copy->to_count == 0)
        return;

    struct topic_throttle *topic = &all->topics.items[place - 1];
    if (topic->list.was_all && !topic->wanted.size)
        want_all_replicas(all->it, topic);

    bool leads = all->side == SIDE_LEADER;
    const int32_t *ids = leads ? copy->from : copy->to;
    for (int32_t r = 0; r < (leads ? copy->from_count : copy->to_count); r++) {
        if (!leads || !topic->list.was_all)
            want_entry(topic, copy->partition, ids[r]);

        struct rate_change *change = map_get_int(brokers, ids[r]);
        if (!change)
            change = plan_change(all, ids[r], rate);
        if (!change)
            continue;
        map_put_int(brokers, ids[r], change);
        note_change(&topic->list, change);
    }
}

static int set_side(struct throttling *all, const struct copy *copies, size_t count, int64_t rate)
{
    struct map brokers = {0};
    for (size_t i = 0; i < count; i++)
        want_copy(all, &copies[i], rate, &brokers);

    int status = 0;
    for (size_t i = 0; i < all->topics.count && !status; i++) {
        struct topic_throttle *topic = &all->topics.items[i];
        if (!topic->wanted.size || topic->error == KE_UNKNOWN_TOPIC_OR_PARTITION)
            continue;
        topic->list.own = (struct str){(const char *)topic->wanted.data, (int32_t)topic->wanted.size};
        status = client_complain("cannot read the replication throttle of topic", topic->name, topic->error,
                                 STR_NULL) ||
                 write_list(all, topic->name, throttle_list_print(&topic->list, &all->it->arena));
    }

    struct rate_change *change;
    for (size_t at = 0; !status && map_next(&brokers, &at, &change);)
        status = write_rate(all, change->broker, rate);
    map_free(&brokers);
    return status;
}

int rebalance_throttle(struct rebalance *it, const struct copy *copies, size_t count)
{
    int status = 0;
    for (enum side side = 0; side < SIDES && it->throttle >= 0 && count && !status; side++) {
        struct throttling all = read_lists(it, side);
        status = set_side(&all, copies, count, it->throttle);
        free_lists(&all);
    }
    return status;
}

/* ---- taking it back ---- */

/* A rate that is not the one it was given has been set by the operator since, and stays. */
static int restore_rate(const struct throttling *all, const struct carrier *carrier)
{
    const struct rate_change *change = find_change(all, carrier->id, -1);
    if (!change || !client_peer(all->it->client, carrier->id))
        return 0;

    int64_t current;
    if (read_rate(all, carrier, &current))
        change = current < 0 ? NULL : find_change(all, carrier->id, current);
    return change ? write_rate(all, carrier->id, change->former) : 0;
}

/* `other` gets a topic that has a throttle of the operator's. */
static int lift_side(const struct throttling *all, struct str *other)
{
    int status = 0;
    for (size_t i = 0; i < all->it->carriers.count && !status; i++)
        status = restore_rate(all, &all->it->carriers.items[i]);

    for (size_t i = 0; i < all->topics.count && !status; i++) {
        const struct topic_throttle *topic = &all->topics.items[i];
        struct str rest = throttle_list_operators(&topic->list);
        if (!str_empty(rest))
            *other = topic->name;
        if (topic->list.is_marked)
            status = write_list(all, topic->name, rest);
    }
    return status;
}

int rebalance_lift_throttle(struct rebalance *it)
{
    int status = 0;
    struct str other = STR_NULL;
    for (enum side side = 0; side < SIDES; side++) {
        struct throttling all = read_lists(it, side);
        status |= lift_side(&all, &other);
        free_lists(&all);
    }

    if (!str_empty(other))
        fprintf(
            stderr,
            "Replication throttles that this command did not set are kept; see `cairn config list --topic "
            "%.*s`.\n",
            STR_ARG(other));
    return status;
}
