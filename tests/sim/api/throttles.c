/* throttles.c - see throttles.h. */
#include "tests/sim/api/throttles.h"

#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/loops.h"

#include <stdlib.h>

enum { CALL_MS = 3000, TICK_MS = 200, RAISE_FACTOR = 16, SECOND_US = 1000000 };
enum rate_kind { RATE_PRODUCE, RATE_CONSUME, RATE_LEADER, RATE_FOLLOWER, RATE_KINDS };

static const char *const rate_keys[RATE_KINDS] = {"producer_byte_rate", "consumer_byte_rate",
                                                  "leader.replication.throttled.rate",
                                                  "follower.replication.throttled.rate"};
static const char *const replica_keys[RATE_KINDS] = {[RATE_LEADER] = "leader.replication.throttled.replicas",
                                                     [RATE_FOLLOWER] =
                                                         "follower.replication.throttled.replicas"};

struct meter {
    int64_t paid_us; /* When the rate has paid for all bytes that were counted. */
    int64_t begun_us;
    int64_t largest; /* The most bytes in one response. */
};

struct node_rate {
    int64_t per_second;                    /* By the committed records that the node has applied; 0: none. */
    int64_t since_us;                      /* When it got this rate. Earlier requests do not count. */
    struct meter meters[MACHINES_MAX + 1]; /* By client. Replication has the one at index 0. */
};

struct throttled_node {
    struct uuid incarnation;
    int64_t applied, applied_us; /* The end of its metadata, and when it got there. */
    int loops;
    int64_t moved_us; /* When their number last changed, or a blocked one runs again. */
    struct node_rate rates[RATE_KINDS];
};

struct throttles {
    struct client *client;
    struct timer tick;
    int64_t planned[RATE_KINDS]; /* 0: no limit. */
    struct throttled_node nodes[];
};

static int64_t rate_in(const struct image *image, enum rate_kind kind)
{
    const char *value = replica_keys[kind]
                            ? image_config(image, RESOURCE_BROKER, STR(""), rate_keys[kind])
                            : image_config(image, RESOURCE_QUOTA, STR("client-id*\n"), rate_keys[kind]);
    return value ? (int64_t)strtod(value, NULL) : 0;
}

/* ---- setting the rates ---- */

static void on_set(void *context, enum err err, void *response, struct arena *arena)
{
    struct throttles *throttles = context;
    struct client *client = throttles->client;
    (void)response;
    (void)arena;
    if (!client->process.dead)
        timer_set(&client->timers, &throttles->tick, client_now(client) + (err ? TICK_MS : TICK_MS / 4));
}

static void send_request(struct throttles *throttles, int16_t key, const void *request)
{
    peer_call(client_peer(throttles->client, client_any_node(throttles->client)),
              &(struct call){on_set, throttles, key, 1, CALL_MS}, request);
}

/* An empty `topic` stands for all brokers. */
static void set_config(struct throttles *throttles, struct str topic, const char *key, struct str value)
{
    struct incremental_alter_configs_request_config config = {.name = str_of(key), .value = value};
    struct incremental_alter_configs_request_resource resource = {
        topic.size ? RESOURCE_TOPIC : RESOURCE_BROKER, topic, {&config, 1}};
    send_request(throttles, API_INCREMENTAL_ALTER_CONFIGS,
                 &(struct incremental_alter_configs_request){.resources = {&resource, 1}});
}

static void set_rate(struct throttles *throttles, enum rate_kind kind, int64_t rate)
{
    if (replica_keys[kind]) {
        struct arena arena = {0};
        set_config(throttles, STR(""), rate_keys[kind], arena_printf(&arena, "%lld", (long long)rate));
        arena_free(&arena);
        return;
    }

    struct alter_client_quotas_request_entity entity = {STR("client-id"), STR_NULL};
    struct alter_client_quotas_request_op op = {.key = str_of(rate_keys[kind]), .value = (double)rate};
    struct alter_client_quotas_request_entry entry = {{&entity, 1}, {&op, 1}};
    send_request(throttles, API_ALTER_CLIENT_QUOTAS,
                 &(struct alter_client_quotas_request){.entries = {&entry, 1}});
}

/* Sends the first change that the committed metadata lacks. */
static void on_tick(struct timer *timer)
{
    struct throttles *throttles = container_of(timer, struct throttles, tick);
    const struct world *world = throttles->client->process.world;
    const struct image *image = brokers_image(world);

    for (enum rate_kind kind = 0; kind < RATE_KINDS; kind++) {
        int64_t wanted = throttles->planned[kind] * (world->mended ? RAISE_FACTOR : 1);
        if (rate_in(image, kind) != wanted) {
            set_rate(throttles, kind, wanted);
            return;
        }
    }

    for (enum rate_kind kind = RATE_LEADER; kind < RATE_KINDS && !world->quiet; kind++)
        for (int i = 0; throttles->planned[kind] && i < world->plan.topics; i++) {
            struct str topic = str_of(plan_topic(i));
            if (image_topic(image, topic) &&
                !image_config(image, RESOURCE_TOPIC, topic, replica_keys[kind])) {
                set_config(throttles, topic, replica_keys[kind], STR("*"));
                return;
            }
        }

    timer_set(&throttles->client->timers, timer, client_now(throttles->client) + TICK_MS);
}

void throttles_start(struct client *client)
{
    struct world *world = client->process.world;
    const struct plan *plan = &world->plan;
    if (!plan_has(plan, WITH_THROTTLES) || world->truth->throttles)
        return;

    struct throttles *throttles =
        mem_zalloc(sizeof *throttles + (size_t)(plan->nodes + 1) * sizeof(struct throttled_node));
    int64_t load = plan_producer_load(plan), total = load * plan->producers,
            sides = world_between(world, 1, 3);
    throttles->planned[RATE_PRODUCE] = load / world_between(world, 1, 3);
    throttles->planned[RATE_CONSUME] = total / world_between(world, 1, 4);
    throttles->planned[RATE_LEADER] = sides & 1 ? total >> world_draw(world, 4) : 0;
    throttles->planned[RATE_FOLLOWER] = sides & 2 ? total >> world_draw(world, 4) : 0;

    throttles->client = client;
    throttles->tick.fire = on_tick;
    timer_set(&client->timers, &throttles->tick, client_now(client) + TICK_MS);
    world->truth->throttles = throttles;
}

void throttles_free(struct world *world)
{
    mem_free(world->truth->throttles);
}

/* ---- measuring ---- */

void throttles_watch(const struct machine *machine)
{
    const struct world *world = machine->world;
    if (!world->truth->throttles)
        return;

    const struct node *node = broker_node(machine);
    struct throttled_node *seen = &world->truth->throttles->nodes[machine->number];
    if (seen->loops != node->loops.wanted && seen->moved_us < world->now_us)
        seen->moved_us = world->now_us;
    if (seen->moved_us < sim_blocked_until_us(machine->process))
        seen->moved_us = sim_blocked_until_us(machine->process);
    seen->loops = node->loops.wanted;

    bool restarted = !uuid_eq(seen->incarnation, node->runtime.incarnation);
    if (!restarted && seen->applied == node->view.image->next_offset)
        return;

    seen->incarnation = node->runtime.incarnation;
    seen->applied = node->view.image->next_offset;
    seen->applied_us = world->now_us;
    for (enum rate_kind kind = 0; kind < RATE_KINDS; kind++) {
        int64_t rate = rate_in(node->view.image, kind);
        if (restarted || rate != seen->rates[kind].per_second)
            seen->rates[kind] = (struct node_rate){.per_second = rate, .since_us = world->now_us};
    }
}

/* NULL: the node did not have one rate from the request to the response. */
static struct node_rate *steady_rate(const struct seen_call *call, int node, enum rate_kind kind)
{
    struct node_rate *rate = &call->world->truth->throttles->nodes[node].rates[kind];
    return broker_node(&call->world->machines[node]) && rate->per_second && rate->since_us < call->sent_us
               ? rate
               : NULL;
}

/* What was not used before `saved_since_us` has expired. */
static void count_bytes(struct meter *meter, const struct node_rate *rate, int64_t bytes,
                        int64_t saved_since_us)
{
    if (!meter->largest || meter->paid_us < saved_since_us)
        meter->paid_us = saved_since_us;
    meter->paid_us += bytes * SECOND_US / rate->per_second;
    meter->largest = bytes > meter->largest ? bytes : meter->largest;
}

static void check_client(const struct seen_call *call, enum rate_kind kind, int64_t bytes,
                         int32_t throttle_ms)
{
    struct world *world = call->world;
    struct node_rate *rate = steady_rate(call, call->to, kind);
    if (throttle_ms > 0)
        world_exercise(world, WITH_THROTTLES);

    /* A quota starts afresh when another event loop takes it over. */
    const struct throttled_node *seen = &world->truth->throttles->nodes[call->to];
    if (!rate || !bytes)
        return;
    if (excused(seen->moved_us && seen->moved_us + SECOND_US >= rate->meters[call->from].begun_us,
                "K4: a node's loops were blocked or changed in number"))
        rate->meters[call->from] = (struct meter){.begun_us = call->sent_us};

    /* A consumer pays for a response afterwards, and a producer by the pause that it is told. */
    struct meter *meter = &rate->meters[call->from];
    int64_t due_us = meter->paid_us;
    count_bytes(meter, rate, bytes, call->sent_us - (int64_t)QUOTA_WINDOWS * SECOND_US);
    if (kind == RATE_PRODUCE)
        due_us = meter->paid_us - (int64_t)throttle_ms * 1000;

    if (due_us > world->now_us)
        world_fail(world, "K4", "n%d lets %s get %lld ms ahead of %s=%lld", call->to,
                   world->machines[call->from].host, (long long)(due_us - world->now_us) / 1000,
                   rate_keys[kind], (long long)rate->per_second);
}

static bool is_throttled(const struct seen_call *call, enum rate_kind kind, struct place place)
{
    const struct image *image = brokers_image(call->world);
    const struct topic *topic = image_topic_by_id(image, place.topic_id);
    const struct meta_partition *state = topic_partition(topic, place.index);
    return state && !ids_has(&state->isr, call->from) &&
           image_config(image, RESOURCE_TOPIC, str_of(topic->name), replica_keys[kind]);
}

static int64_t fetched_bytes(const struct seen_call *call, enum rate_kind kind,
                             const struct fetch_response *response)
{
    int64_t bytes = 0;
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct fetch_response_partition *partition = &response->topics.items[t].partitions.items[p];
            struct place place = {response->topics.items[t].topic_id, partition->partition_index};
            if (partition->records.size > 0 && (kind == RATE_CONSUME || is_throttled(call, kind, place)))
                bytes += partition->records.size;
        }
    return bytes;
}

/* A response counts if it took less than a second, during which the node had all committed metadata. */
static void check_replica(const struct seen_call *call, enum rate_kind kind,
                          const struct fetch_response *response)
{
    const struct world *world = call->world;
    int node = kind == RATE_LEADER ? call->to : call->from;
    const struct throttled_node *seen = &world->truth->throttles->nodes[node];
    struct node_rate *rate = steady_rate(call, node, kind);
    if (!rate ||
        excused(seen->applied != world->truth->metadata.end || seen->applied_us >= call->sent_us,
                "K5: a node's metadata was not current") ||
        excused(world->now_us - call->sent_us > SECOND_US, "K5: a response took more than a second"))
        return;

    /* The window is a second, and the response may have been under way for another. */
    struct meter *meter = &rate->meters[0];
    count_bytes(meter, rate, fetched_bytes(call, kind, response), world->now_us - (int64_t)2 * SECOND_US);

    /* A leader may overdraw by one response. A follower may by one for each partition that it fetches. */
    int64_t responses = kind == RATE_LEADER ? 1 : brokers_image(world)->partition_count + 1;
    int64_t excess = (meter->paid_us - world->now_us) * rate->per_second / SECOND_US;
    if (excess > responses * meter->largest)
        world_fail(world, "K5", "n%d is %lld bytes ahead of %s=%lld, with responses of up to %lld bytes",
                   node, (long long)excess, rate_keys[kind], (long long)rate->per_second,
                   (long long)meter->largest);
}

void throttles_check(const struct seen_call *call, const void *response)
{
    if (!call->to || !call->world->truth->throttles)
        return;

    if (call->key == API_PRODUCE) {
        check_client(call, RATE_PRODUCE, (int64_t)call->request_size,
                     ((const struct produce_response *)response)->throttle_time_ms);
    } else if (call->from > call->world->plan.nodes) {
        check_client(call, RATE_CONSUME, fetched_bytes(call, RATE_CONSUME, response),
                     ((const struct fetch_response *)response)->throttle_time_ms);
    } else {
        check_replica(call, RATE_LEADER, response);
        check_replica(call, RATE_FOLLOWER, response);
    }
}
