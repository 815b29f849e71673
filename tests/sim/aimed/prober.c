/*
 * prober.c - a client that reads from a leader that has just had a fault, and from the next one; see aimed.h.
 *
 * It learns of the next leader as soon as the election is committed, which is sooner than the brokers do.
 */
#include "tests/sim/aimed/aimed.h"

#include "tests/sim/controller/brokers.h"
#include "tests/sim/group/mixed_commits.h"
#include "tests/sim/registry/schemas.h"
#include "tests/sim/storage/undelete.h"

enum { CALL_MS = 3000, FOLLOW_US = 8000000, PAUSE_MS_MAX = 200, FETCH_BYTES = 4096 };

struct prober {
    struct client client; /* First. */
    struct timer next;
    const struct history *history;
    int32_t old_leader, new_leader;
    int64_t end;      /* What was committed at the fault. */
    int64_t until_us; /* When it stops. */
    int64_t pause_ms; /* It grows until the leader changes. */
};

struct probe {
    struct world *world;
    const struct history *history;
    int32_t node;
    int64_t end, asked_us;
};

static void send_probe(struct prober *self, int32_t node, struct call call, const void *request)
{
    struct probe probe = {self->client.process.world, self->history, node, self->end,
                          self->client.process.world->now_us};

    call.context = mem_copy(&probe, sizeof probe);
    call.timeout_ms = CALL_MS;
    peer_call(client_peer(&self->client, node), &call, request);
}

static struct probe take_probe(void *context)
{
    struct probe probe = *(struct probe *)context;
    mem_free(context);
    return probe;
}

static const struct meta_partition *state_of(const struct world *world, struct place place)
{
    return topic_partition(image_topic_by_id(brokers_image(world), place.topic_id), place.index);
}

/* ---- records ---- */

static void on_fetched(void *context, enum err err, void *body, struct arena *arena)
{
    struct probe probe = take_probe(context);
    const struct fetch_response *response = body;
    struct place place = probe.history->place;
    (void)arena;
    if (err || response->topics.count != 1 || response->topics.items[0].partitions.items[0].error_code)
        return;

    const struct fetch_response_partition *result = &response->topics.items[0].partitions.items[0];
    const struct records *records = &result->records;
    struct record_batch batch;
    truth_told(probe.world, place, result->high_watermark, "the prober");

    for (int32_t at = 0;
         at < records->size && !batch_view(records->data + at, (size_t)(records->size - at), &batch);
         at += batch.size)
        if (batch_crc_ok(&batch))
            truth_read(probe.world, place, batch.base_offset, &batch, "the prober gets");
        else
            rot_check_sent(probe.world, place, probe.asked_us);
}

static void fetch(struct prober *self, int32_t node, struct arena *arena)
{
    struct fetch_request *request = wire_new(arena, fetch_request);
    wire_array(arena, &request->topics, fetch_request_topic, 1);

    struct fetch_request_topic *topic = &request->topics.items[0];
    topic->topic_id = self->history->place.topic_id;
    wire_array(arena, &topic->partitions, fetch_request_partition, 1);
    topic->partitions.items[0].partition = self->history->place.index;
    topic->partitions.items[0].fetch_offset = self->end;
    topic->partitions.items[0].partition_max_bytes = FETCH_BYTES;
    send_probe(self, node, (struct call){.on_reply = on_fetched, .key = API_FETCH, .version = 17}, request);
}

static void on_latest(void *context, enum err err, void *body, struct arena *arena)
{
    struct probe probe = take_probe(context);
    const struct list_offsets_response *response = body;
    (void)arena;
    if (err || response->topics.items[0].partitions.items[0].error_code)
        return;

    /* ListOffsets goes by the name, which another topic may have by now. */
    if (undelete_is_kept(probe.world, probe.history->place.topic_id))
        return;

    int64_t latest = response->topics.items[0].partitions.items[0].offset;
    truth_told(probe.world, probe.history->place, latest, "the prober");
    if (latest < probe.end)
        world_fail(probe.world, "P5", "n%d says that %s ends at %lld, and %lld were committed before",
                   probe.node, probe.history->name, (long long)latest, (long long)probe.end);
}

static void ask_latest(struct prober *self, const struct meta_partition *state)
{
    struct list_offsets_request_partition partition = {
        .partition_index = state->index, .current_leader_epoch = state->leader_epoch, .timestamp = -1};
    struct list_offsets_request_topic topic = {.name = str_of(self->history->topic),
                                               .partitions = {&partition, 1}};

    send_probe(self, state->leader,
               (struct call){.on_reply = on_latest, .key = API_LIST_OFFSETS, .version = 7},
               &(struct list_offsets_request){.replica_id = -1, .topics = {&topic, 1}});
}

/* ---- metadata ---- */

static void check_topic(const struct probe *probe, const struct metadata_response_topic *topic)
{
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct metadata_response_partition *told = &topic->partitions.items[i];
        struct place place = {topic->topic_id, told->partition_index};
        const struct meta_partition *state = state_of(probe->world, place);

        if (state && told->leader_epoch > state->leader_epoch &&
            !excused(probe->history->unseen, "M1: a controller may have committed unseen records"))
            world_fail(probe->world, "M1", "n%d tells of leader epoch %d of %s, which is not committed",
                       probe->node, told->leader_epoch, truth_name(probe->world, place));
    }
}

static void on_metadata(void *context, enum err err, void *body, struct arena *arena)
{
    struct probe probe = take_probe(context);
    const struct metadata_response *response = body;
    (void)arena;

    for (int32_t i = 0; !err && i < response->topics.count; i++)
        check_topic(&probe, &response->topics.items[i]);
}

/* ---- life ---- */

static void read_from(struct prober *self, int32_t node)
{
    struct world *world = self->client.process.world;
    const struct meta_partition *state = state_of(world, self->history->place);
    bool is_broker = node > world->plan.nodes - world->plan.brokers;
    if (!is_broker || peer_asked_ms(client_peer(&self->client, node)) != INT64_MAX)
        return;

    struct arena arena = {0};
    if (self->history == &world->truth->metadata)
        send_probe(self, node, (struct call){.on_reply = on_metadata, .key = API_METADATA, .version = 12},
                   &(struct metadata_request){.topics.count = -1});
    else if (strcmp(self->history->topic, "_schemas") == 0)
        schema_client_read(&self->client, node);
    else if (strcmp(self->history->topic, "__consumer_offsets") == 0 && world->truth->mixed_commits)
        mixed_commits_read(&self->client, node);
    else if (state && state->leader == node && world_draw(world, 2))
        ask_latest(self, state);
    else
        fetch(self, node, &arena);
    arena_free(&arena);
}

static void on_next(struct timer *timer)
{
    struct prober *self = container_of(timer, struct prober, next);
    if (self->client.process.world->now_us > self->until_us)
        return;

    read_from(self, self->old_leader);
    read_from(self, self->new_leader);

    timer_set(&self->client.timers, timer, client_now(&self->client) + self->pause_ms);
    if (self->pause_ms < PAUSE_MS_MAX)
        self->pause_ms += 1 + self->pause_ms / 2;
}

static void hurry(struct prober *self, int32_t new_leader)
{
    self->new_leader = new_leader;
    self->pause_ms = 1;
    timer_set(&self->client.timers, &self->next, client_now(&self->client));
    process_wake(&self->client.process, 1);
}

static struct prober *prober_of(const struct world *world)
{
    return (struct prober *)(void *)world->machines[client_prober_machine(world)].process;
}

void prober_follow(struct world *world, const struct history *history, int32_t old_leader)
{
    struct prober *self = prober_of(world);

    /* The history of a mirrored partition lacks the source's batches. */
    if (!self || history->mirrored)
        return;

    self->history = history;
    self->old_leader = old_leader;
    self->end = history->end;
    self->until_us = world->now_us + FOLLOW_US;
    hurry(self, old_leader);
}

void prober_watch(struct world *world)
{
    struct prober *self = prober_of(world);
    if (!self || world->now_us > self->until_us)
        return;

    const struct meta_partition *state = state_of(world, self->history->place);
    int32_t leader = state ? state->leader : vec_last(&self->history->leaders);
    if (leader != self->new_leader)
        hurry(self, leader);
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    (void)machine;
    (void)why;
    return true;
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {0};
    struct prober *self = mem_zalloc(sizeof *self);

    self->next.fire = on_next;
    client_start(&self->client, machine, &ops);
}

const struct role prober_role = {start, is_done, false};
