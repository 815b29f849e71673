/*
 * tier_client.c - the client of a seed with tiered storage. It reads from random offsets with read_committed,
 * asks for offsets by time and for the earliest one, and switches the topics' tiered storage on and off.
 */
#include "tests/sim/api/feed.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/tier/tier.h"

enum { CALL_MS = 20000, PAUSE_MS = 600, SWITCH_MS = 5000 };

struct position {
    struct lane lane; /* First. */
    int64_t furthest; /* Every later leader has all below it. */
};

struct tier_client {
    struct client client; /* First. */
    struct feed feed;
    struct timer probe, change;
};

/* ---- ListOffsets ---- */

struct question {
    struct world *world;
    struct place place;
    int32_t leader_epoch;
    int64_t timestamp, end; /* `end` was committed when it was asked. */
};

/* The first whole batch from the partition's start on with such a time; INT64_MAX: there is none. */
static int64_t first_batch_at(const struct question *question)
{
    const struct world *world = question->world;
    int64_t start = tier_start(world, question->place, 0);
    for (const struct committed *batch = truth_batch(world, question->place, start);
         batch && batch->next <= question->end; batch = truth_batch(world, question->place, batch->next))
        if (batch->base >= start && batch->max_timestamp >= question->timestamp)
            return batch->next - 1;
    return INT64_MAX;
}

static bool is_right(const struct question *question, const struct list_offsets_response_partition *answer)
{
    if (question->timestamp == OFFSET_EARLIEST)
        return answer->offset <= tier_start(question->world, question->place, 0);
    if (answer->offset < 0)
        return first_batch_at(question) == INT64_MAX;
    const struct committed *batch = truth_batch(question->world, question->place, answer->offset);
    return answer->offset <= first_batch_at(question) && answer->timestamp >= question->timestamp &&
           (!batch || answer->timestamp <= batch->max_timestamp);
}

static void on_offset(void *context, enum err err, void *body, struct arena *arena)
{
    struct question question = *(struct question *)context;
    const struct list_offsets_response *response = body;
    const struct world *world = question.world;
    (void)arena;
    mem_free(context);
    if (err)
        return;
    const struct list_offsets_response_partition *answer = &response->topics.items[0].partitions.items[0];
    const char *topic = truth_topic(world, question.place);
    /* A former leader lacks what later ones have committed. */
    if (answer->error_code || !topic ||
        excused(
            image_topic(brokers_image(world), str_of(topic))->partitions[question.place.index].leader_epoch !=
                question.leader_epoch,
            "O3: the leader changed during ListOffsets"))
        return;
    if (!is_right(&question, answer))
        world_fail(world, "O3", "ListOffsets for %lld finds %lld of %s, which starts at %lld",
                   (long long)question.timestamp, (long long)answer->offset,
                   truth_name(world, question.place), (long long)tier_start(world, question.place, 0));
}

static void ask_offset(struct client *client, const struct known *known, int64_t timestamp)
{
    struct world *world = client->process.world;
    struct arena arena = {0};
    struct list_offsets_request *request = wire_new(&arena, list_offsets_request);
    request->replica_id = -1;
    wire_array(&arena, &request->topics, list_offsets_request_topic, 1);
    request->topics.items[0].name = str_of(known->topic);
    wire_array(&arena, &request->topics.items[0].partitions, list_offsets_request_partition, 1);
    request->topics.items[0].partitions.items[0] = (struct list_offsets_request_partition){
        .partition_index = known->place.index, .current_leader_epoch = known->epoch, .timestamp = timestamp};
    struct question question = {world, known->place, known->epoch, timestamp, truth_end(world, known->place)};
    peer_call(client_peer(client, known->leader),
              &(struct call){on_offset, mem_copy(&question, sizeof question), API_LIST_OFFSETS, 7, CALL_MS},
              request);
    arena_free(&arena);
}

static void on_probe(struct timer *timer)
{
    struct client *client = &container_of(timer, struct tier_client, probe)->client;
    struct world *world = client->process.world;
    timer_set(&client->timers, timer, client_now(client) + 1 + (int64_t)world_draw(world, PAUSE_MS));
    if (!client->partitions.count || world->quiet)
        return;
    const struct known *known = client->partitions.items[world_draw(world, client->partitions.count)];
    struct position *position = known->state;
    int64_t offset = world_between(world, 0, position->furthest), choice = (int64_t)world_draw(world, 8);
    const struct committed *batch = truth_batch(world, known->place, offset);
    if (choice < 3)
        position->lane.next = choice ? offset : position->furthest;
    else if (known->leader > 0 && batch)
        ask_offset(client, known,
                   choice == 3 ? OFFSET_EARLIEST : batch->max_timestamp + world_between(world, -1, 1));
}

/* ---- configs ---- */

static void on_changed(void *context, enum err err, void *body, struct arena *arena)
{
    const struct incremental_alter_configs_response *response = body;
    (void)arena;
    if (!err && response->responses.items[0].error_code == KE_INVALID_CONFIG &&
        !client_awaits_nodes(response->responses.items[0].error_message))
        world_fail(context, "A1", "tiered storage cannot be switched: %.*s",
                   STR_ARG(response->responses.items[0].error_message));
}

void tier_client_switch(struct client *client, const char *topic, enum tiering wanted)
{
    enum { SET, DELETE };
    struct world *world = client->process.world;
    bool stops = wanted == TIERING_PAUSED, disables = wanted == TIERING_OFF;
    struct incremental_alter_configs_request_config configs[] = {
        {STR("remote.storage.enable"), SET, disables ? STR("false") : STR("true")},
        {STR("remote.log.delete.on.disable"), SET, STR("true")},
        {STR("remote.log.copy.disable"), SET, stops ? STR("true") : STR("false")},
        {STR("local.retention.bytes"), stops ? SET : DELETE, STR("-2")},
        {STR("local.retention.ms"), stops ? SET : DELETE, STR("-2")}};
    struct incremental_alter_configs_request_resource resource = {.resource_type = RESOURCE_TOPIC,
                                                                  .resource_name = str_of(topic),
                                                                  .configs = {configs, countof(configs)}};
    world_say(world, "%s: %s tiered storage of %s", client->process.machine->host,
              disables ? "disable"
              : stops  ? "pause"
                       : "enable",
              resource.resource_name.data);
    peer_call(client_peer(client, client_any_node(client)),
              &(struct call){on_changed, world, API_INCREMENTAL_ALTER_CONFIGS, 1, CALL_MS},
              &(struct incremental_alter_configs_request){.resources = {&resource, 1}});
}

static void on_change(struct timer *timer)
{
    struct client *client = &container_of(timer, struct tier_client, change)->client;
    struct world *world = client->process.world;
    timer_set(&client->timers, timer, client_now(client) + 1 + (int64_t)world_draw(world, SWITCH_MS));
    if (world->quiet || world->mended)
        return;

    uint64_t choice = world_draw(world, 6);
    enum tiering wanted = choice > 3 && world->plan.trim ? TIERING_OFF : TIERING_ON;
    const char *topic = plan_topic((int)world_draw(world, (uint64_t)world->plan.topics));
    tier_client_switch(client, topic, choice == 0 ? TIERING_PAUSED : wanted);
}

/* ---- life ---- */

static void on_batch(struct feed *feed, struct lane *lane, const struct record_batch *batch)
{
    struct position *position = (struct position *)(void *)lane;
    (void)feed;
    if (batch_next_offset(batch) > position->furthest)
        position->furthest = batch_next_offset(batch);
}

static void *meet(struct client *client, struct known *known)
{
    struct position *position = mem_zalloc(sizeof *position);
    (void)client;
    position->lane.known = known;
    return position;
}

static void leave(struct client *client, struct known *known)
{
    (void)client;
    mem_free(known->state);
}

static void turn(struct client *client)
{
    if (!client->process.world->quiet)
        feed_turn(&((struct tier_client *)(void *)client)->feed);
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    (void)machine;
    (void)why;
    return true;
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {meet, leave, turn, NULL};
    struct tier_client *self = mem_zalloc(sizeof *self);
    client_start(&self->client, machine, &ops);
    self->feed = (struct feed){.client = &self->client, .committed_only = true, .on_batch = on_batch};
    self->probe.fire = on_probe;
    self->change.fire = on_change;
    timer_set(&self->client.timers, &self->probe, client_now(&self->client) + PAUSE_MS);
    if (machine->world->plan.tier.switches)
        timer_set(&self->client.timers, &self->change, client_now(&self->client) + SWITCH_MS / 2);
}

const struct role tier_client_role = {start, is_done, false};
