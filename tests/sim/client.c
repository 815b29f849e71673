/* client.c - see client.h. */
#include "tests/sim/client.h"

#include "tests/sim/aimed/aimed.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/group/mixed_commits.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/registry/schemas.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/storage/undelete.h"
#include "tests/sim/tier/tier.h"

#include <stdio.h>

enum { CALL_MS = 5000, REFRESH_MS = 2000, RETRY_MS = 100 };

int64_t client_now(const struct client *client)
{
    return process_now_ms(&client->process);
}

int32_t client_any_node(struct client *client)
{
    struct world *world = client->process.world;
    return world->plan.nodes - (int32_t)world_draw(world, (uint64_t)world->plan.brokers);
}

struct peer *client_peer(struct client *client, int32_t node)
{
    struct peer *peer = &client->peers[node];
    verify(node >= 1 && node <= client->process.world->plan.nodes);
    if (!peer->port)
        peer_init(peer, &client->process.env, &client->timers, &client->scratch,
                  client->process.world->machines[node].host, BROKER_PORT, client->process.machine->host);
    return peer;
}

/* ---- metadata ---- */

static struct known *find_known(struct client *client, struct place place)
{
    for (size_t i = 0; i < client->partitions.count; i++)
        if (memcmp(&client->partitions.items[i]->place, &place, sizeof place) == 0)
            return client->partitions.items[i];
    return NULL;
}

/* A broker that is behind may tell of an older leader: the epoch says so. */
static void learn(struct client *client, const struct metadata_response_topic *topic)
{
    undelete_check_metadata(client->process.world, topic);
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct metadata_response_partition *partition = &topic->partitions.items[i];
        struct place place = {topic->topic_id, partition->partition_index};
        if (truth_is_deleted(client->process.world, place))
            continue;
        struct known *known = find_known(client, place);
        if (!known) {
            known = mem_zalloc(sizeof *known);
            known->place = place;
            snprintf(known->topic, sizeof known->topic, "%.*s", STR_ARG(topic->name));
            known->epoch = -1;
            known->state = client->ops->meet ? client->ops->meet(client, known) : NULL;
            vec_push(&client->partitions, known);
        }
        if (partition->leader_epoch >= known->epoch) {
            known->epoch = partition->leader_epoch;
            known->leader = partition->leader_id;
        }
    }
}

static void forget(struct client *client, size_t i)
{
    struct known *known = client->partitions.items[i];
    if (client->ops->leave)
        client->ops->leave(client, known);
    vec_remove(&client->partitions, i);
    mem_free(known);
}

static void on_metadata(void *context, enum err err, void *body, struct arena *arena)
{
    struct client *client = context;
    const struct metadata_response *response = body;
    (void)arena;
    client->asking = false;
    if (client->process.dead)
        return;
    if (!err)
        brokers_told(client->process.world, client->asked, client->asked_us, response);
    for (int32_t i = 0; !err && i < response->topics.count; i++)
        if (!response->topics.items[i].is_internal && response->topics.items[i].name.size > 0 &&
            plan_has_topic(response->topics.items[i].name.data))
            learn(client, &response->topics.items[i]);
    client_refresh(client, err ? RETRY_MS : REFRESH_MS);
}

static void on_refresh(struct timer *timer)
{
    struct client *client = container_of(timer, struct client, refresh);
    struct arena arena = {0};
    struct metadata_request *request = wire_new(&arena, metadata_request);
    request->topics.count = -1;
    request->allow_auto_topic_creation = false;
    client->asking = true;
    client->asked = client_any_node(client);
    client->asked_us = client->process.world->now_us;
    peer_call(client_peer(client, client->asked),
              &(struct call){on_metadata, client, API_METADATA, 12, CALL_MS}, request);
    arena_free(&arena);
}

void client_refresh(struct client *client, int64_t in_ms)
{
    int64_t at = client_now(client) + in_ms;
    if (!client->asking && (!timer_is_set(&client->refresh) || client->refresh.at_ms > at))
        timer_set(&client->timers, &client->refresh, at);
}

/* ---- life ---- */

int client_last_member(const struct world *world)
{
    const struct plan *plan = &world->plan;
    return plan->nodes + plan->producers + plan->readers + 1 + plan->members;
}

int client_prober_machine(const struct world *world)
{
    int schema_clients = plan_has(&world->plan, WITH_SCHEMAS) ? SCHEMA_CLIENTS : 0;
    return client_last_member(world) + world->plan.takers + schema_clients + 1;
}

const struct role *client_role(const struct machine *machine)
{
    const struct plan *plan = &machine->world->plan;
    int client = machine->number - plan->nodes;
    if (mirror_role(machine))
        return mirror_role(machine);
    if (plan_has(plan, WITH_UNCLEAN_ELECTIONS) && client == plan->producers)
        return &unclean_role;
    if (plan->tier.is_tiered && client == plan->producers + plan->readers)
        return &tier_client_role;
    if (plan_has(plan, WITH_AIMED_FAULTS) && machine->number == client_prober_machine(machine->world))
        return &prober_role;
    if (plan_has(plan, WITH_MIXED_COMMITS) && machine->number >= client_prober_machine(machine->world))
        return &committer_role;
    if (plan_has(plan, WITH_SCHEMAS) && machine->number > client_last_member(machine->world) + plan->takers)
        return &schema_client_role;
    if (machine->number > client_last_member(machine->world))
        return &taker_role;
    return client <= plan->producers                       ? &writer_role
           : client <= plan->producers + plan->readers     ? &reader_role
           : client <= plan->producers + plan->readers + 1 ? &admin_role
                                                           : &member_role;
}

struct client *client_admin(const struct world *world)
{
    int number = world->plan.nodes + 1;
    while (client_role(&world->machines[number]) != &admin_role)
        number++;
    return (struct client *)(void *)world->machines[number].process;
}

bool writers_are_done(const struct world *world, struct buf *why)
{
    for (int i = world->plan.nodes + 1; i <= world->machine_count; i++)
        if (client_role(&world->machines[i]) == &writer_role &&
            !writer_role.is_done(&world->machines[i], why))
            return false;
    return true;
}

static void turn(struct process *process)
{
    struct client *client = (struct client *)(void *)process;
    timers_fire(&client->timers, client_now(client));
    for (size_t i = client->partitions.count; i > 0; i--) {
        struct place place = client->partitions.items[i - 1]->place;
        if (truth_is_deleted(process->world, place) &&
            !(client->awaits_topics && truth_is_awaited(process->world, place)))
            forget(client, i - 1);
    }
    if (client->ops->turn)
        client->ops->turn(client);
}

static int64_t next_ms(const struct process *process)
{
    return timers_next(&((const struct client *)(const void *)process)->timers);
}

static void destroy(struct process *process)
{
    struct client *client = (struct client *)(void *)process;
    for (int i = 0; i <= MACHINES_MAX; i++)
        if (client->peers[i].port)
            peer_free(&client->peers[i]);
    while (client->partitions.count)
        forget(client, client->partitions.count - 1);
    if (client->ops->destroy)
        client->ops->destroy(client);
    vec_free(&client->partitions);
    vec_free(&client->timers.heap);
    mem_free(client);
}

void client_start(struct client *client, struct machine *machine, const struct client_ops *ops)
{
    static const struct process_ops process_ops = {NULL, turn, next_ms, destroy, NULL};
    client->ops = ops;
    client->refresh.fire = on_refresh;
    process_start(&client->process, machine, &process_ops);
    client_refresh(client, 0);
}

bool client_error_passes(int16_t error)
{
    switch (error) {
    case KE_NETWORK_EXCEPTION:
    case KE_NOT_COORDINATOR:
    case KE_COORDINATOR_NOT_AVAILABLE:
    case KE_COORDINATOR_LOAD_IN_PROGRESS:
    case KE_CONCURRENT_TRANSACTIONS:
    case KE_NOT_LEADER_OR_FOLLOWER:
    case KE_UNKNOWN_TOPIC_OR_PARTITION:
    case KE_NOT_ENOUGH_REPLICAS:
    case KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case KE_OFFSET_NOT_AVAILABLE:
    case KE_KAFKA_STORAGE_ERROR:
    case KE_REQUEST_TIMED_OUT: return true;
    default: return false;
    }
}

/* The first config of a tiered topic, a backup or a table raises cairn.version, which all nodes have to
 * support. */
bool client_awaits_nodes(struct str error_message)
{
    bool needs_level = str_contains_any_case(error_message, STR("needs cairn.version")) ||
                       str_contains_any_case(error_message, STR("need cairn.version"));
    return excused(needs_level, "A1: a config needs all nodes to have registered");
}
