/* late.c - see late.h. */
#include "tests/sim/late.h"

#include "tests/sim/balancer/balancer.h"
#include "tests/sim/broker.h"
#include "tests/sim/calls.h"
#include "tests/sim/client.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/loops.h"
#include "tests/sim/storage/deletions.h"
#include "tests/sim/txn/markers.h"

enum { COPIES_MAX = 32 /* Of each API. */, COORDINATOR_KILLS_MAX = 3 };
enum { CALL_MS = 5000, TICK_US = 20000, PHASE_US = 15000000 };

/* Of 100 requests, how many are duplicated and how many are held. */
static const struct api_rule {
    int16_t key;
    int duplicated, held;
} rules[] = {
    {API_ALTER_PARTITION, 60, 40},       {API_WRITE_TXN_MARKERS, 30, 3},
    {API_ADD_PARTITIONS_TO_TXN, 10, 3},  {API_VOTE, 30, 0},
    {API_BEGIN_QUORUM_EPOCH, 30, 0},     {API_END_QUORUM_EPOCH, 100, 0},
    {API_ALLOCATE_PRODUCER_IDS, 50, 25}, {API_UPDATE_TIER, 20, 5},
};

struct late_copy {
    int16_t key, version;
    int from, to, port;
    bool held, was_critical;
    int64_t sent_us, due_us;
    int64_t broker_epochs[MACHINES_MAX + 1]; /* The latest of each broker when it was sent. */
    struct buf bytes;
    struct arena arena;
    void *request; /* Decoded from `bytes` into `arena`. */
};

struct late {
    struct world *world;
    struct prng prng;
    struct timer tick;
    VEC(struct late_copy *) copies;
    struct peer peers[MACHINES_MAX + 1][2]; /* By node: its broker and its controller listener. */
    int in_flight, coordinator_kills;
    bool holds_proposals; /* Every AlterPartition request is held, and none is delivered. */
};

struct delivery {
    struct late *late;
    int from;
    VEC(const char *) stale; /* For each partition of an AlterPartition request; see find_stale(). */
};

/* ---- what is stale ---- */

/* By the committed metadata, and so for good. NULL: nothing is. */
static const char *find_stale(const struct world *world, const struct late_copy *copy, struct uuid topic_id,
                              const struct alter_partition_request_partition *change)
{
    const struct image *image = brokers_image(world);
    const struct meta_partition *state =
        topic_partition(image_topic_by_id(image, topic_id), change->partition_index);
    if (state && change->leader_epoch < state->leader_epoch)
        return "leader epoch";
    if (state && change->partition_epoch < state->partition_epoch)
        return "partition epoch";
    /* The leader is one of them. The epochs in the request are not trusted: it may lack them. */
    for (int32_t i = 0; i < change->new_isr_with_epochs.count; i++) {
        const struct alter_partition_request_new_isr_with_epoch *member =
            &change->new_isr_with_epochs.items[i];
        const struct meta_broker *broker = image_broker(image, member->broker_id);
        if (broker && broker->epoch > copy->broker_epochs[broker->id] && broker->epoch > member->broker_epoch)
            return "broker epoch";
    }
    return NULL;
}

static void list_stale(const struct world *world, const struct late_copy *copy, struct delivery *delivery)
{
    const struct alter_partition_request *request = copy->request;
    for (int32_t t = 0; t < request->topics.count; t++) {
        const struct alter_partition_request_topic *topic = &request->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++)
            vec_push(&delivery->stale, find_stale(world, copy, topic->topic_id, &topic->partitions.items[p]));
    }
}

static bool is_all_stale(const struct world *world, const struct late_copy *copy)
{
    struct delivery delivery = {0};
    bool all = true;
    list_stale(world, copy, &delivery);
    for (size_t i = 0; i < delivery.stale.count; i++)
        all &= delivery.stale.items[i] != NULL;
    vec_free(&delivery.stale);
    return all;
}

static enum lateness lateness_of(const struct world *world, const struct late_copy *copy)
{
    /* A leader that got INELIGIBLE_REPLICA forgets its proposal; a duplicate may find the replica eligible.
     */
    if (copy->key == API_ALTER_PARTITION)
        return excused(!copy->held && !is_all_stale(world, copy),
                       "P7: a duplicate AlterPartition request waited for a stale epoch")
                   ? LATE_UNGUARDED
                   : LATE_GUARDED;
    if (copy->key != API_WRITE_TXN_MARKERS)
        return LATE_GUARDED;
    const struct write_txn_markers_request *request = copy->request;
    verify(request->markers.count == 1);
    /* Kafka has no defence against a marker from before KIP-890 until a later epoch fences it. */
    enum lateness lateness = markers_lateness(world, &request->markers.items[0]);
    if (lateness == LATE_UNGUARDED)
        excuses_note("T6: a late marker waited until the protocol could fence it");
    return lateness;
}

/* ---- delivering ---- */

static void check_rejected(const struct delivery *delivery, const struct alter_partition_response *response)
{
    const struct world *world = delivery->late->world;
    size_t index = 0;
    for (int32_t t = 0; !response->error_code && t < response->topics.count; t++) {
        const struct alter_partition_response_topic *topic = &response->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            struct place place = {topic->topic_id, topic->partitions.items[p].partition_index};
            verify(index < delivery->stale.count);
            const char *stale = delivery->stale.items[index++];
            if (stale && topic->partitions.items[p].error_code == KE_NONE)
                world_fail(world, "P17",
                           "%s: a late AlterPartition request of n%d is accepted with a stale %s",
                           truth_name(world, place), delivery->from, stale);
        }
    }
}

static void on_response(void *context, enum err err, void *response, struct arena *arena)
{
    struct delivery *delivery = context;
    (void)arena;
    if (!err && delivery->stale.count)
        check_rejected(delivery, response);
    delivery->late->in_flight--;
    vec_free(&delivery->stale);
    mem_free(delivery);
}

/* The node that is responsible for the request by now, if that is known; otherwise the one it was sent to. */
static int current_addressee(const struct world *world, const struct late_copy *copy)
{
    const struct history *metadata = &world->truth->metadata;
    if ((copy->key == API_ALTER_PARTITION || copy->key == API_UPDATE_TIER) && metadata->leaders.count)
        return vec_last(&metadata->leaders);
    if (copy->key != API_WRITE_TXN_MARKERS)
        return copy->to;
    const struct write_txn_markers_request *request = copy->request;
    const struct write_txn_markers_request_topic *first = &request->markers.items[0].topics.items[0];
    const struct meta_partition *state =
        topic_partition(image_topic(brokers_image(world), first->name), first->partition_indexes.items[0]);
    return state && state->leader > 0 ? state->leader : copy->to;
}

static void deliver(struct late *late, const struct late_copy *copy, int to)
{
    struct world *world = late->world;
    struct process *process = world->machines[world->plan.nodes + 1].process; /* A producer: it never dies. */
    struct client *client = (struct client *)(void *)process;
    struct peer *peer = &late->peers[to][copy->port == CONTROLLER_PORT];
    if (!process)
        return;
    struct delivery *delivery = mem_zalloc(sizeof *delivery);
    *delivery = (struct delivery){.late = late, .from = copy->from};
    if (copy->key == API_ALTER_PARTITION)
        list_stale(world, copy, delivery);
    if (!peer->port)
        peer_init(peer, &process->env, &client->timers, &client->scratch, world->machines[to].host,
                  copy->port, "late");
    world_say(world, "--- %s %s request of n%d goes to n%d, %lld ms late",
              copy->held ? "a held" : "a duplicate", wire_apis[copy->key].name, copy->from, to,
              (long long)(world->now_us - copy->sent_us) / 1000);
    late->in_flight++;
    peer_call(peer, &(struct call){on_response, delivery, copy->key, copy->version, CALL_MS}, copy->request);
    process_wake(process, 1);
}

static void drop_copy(struct late *late, size_t index)
{
    struct late_copy *copy = late->copies.items[index];
    vec_remove(&late->copies, index);
    arena_free(&copy->arena);
    buf_free(&copy->bytes);
    mem_free(copy);
}

static int64_t draw_due_us(struct late *late)
{
    static const uint64_t most_ms[] = {100, 1000, 5000, 30000};
    uint64_t most_us = 1000 * most_ms[prng_below(&late->prng, countof(most_ms))];
    return late->world->now_us + (int64_t)prng_below(&late->prng, most_us);
}

/* Each copy is also delivered once at a critical moment: these are too short to be hit by chance. */
static bool goes_now(const struct world *world, struct late_copy *copy)
{
    bool due = copy->due_us <= world->now_us || world->mended;
    if (!due && (copy->key != API_WRITE_TXN_MARKERS || copy->was_critical))
        return false;
    enum lateness lateness = lateness_of(world, copy);
    copy->was_critical |= lateness == LATE_CRITICAL;
    return lateness == LATE_CRITICAL || (due && lateness == LATE_GUARDED);
}

/* When the faults end, whatever may be delivered is, and the rest is dropped. */
static void on_tick(struct timer *timer)
{
    struct late *late = container_of(timer, struct late, tick);
    struct world *world = late->world;
    for (size_t i = late->copies.count; i > 0; i--) {
        struct late_copy *copy = late->copies.items[i - 1];
        bool goes = goes_now(world, copy);
        if (goes)
            deliver(late, copy, prng_below(&late->prng, 4) ? current_addressee(world, copy) : copy->to);
        if (world->mended || (goes && prng_below(&late->prng, 3)))
            drop_copy(late, i - 1);
        else if (goes)
            copy->due_us = draw_due_us(late);
    }
    if (!world->mended)
        timer_set(&world->events, timer, world->now_us + TICK_US);
}

void late_on_txn_batch(struct world *world)
{
    if (world->late && !world->mended)
        timer_set(&world->events, &world->late->tick, world->now_us + 1);
}

/* ---- copying ---- */

/* Drops a random copy of this API if there are too many. */
static void make_room(struct late *late, int16_t key)
{
    size_t indexes[COPIES_MAX], count = 0;
    for (size_t i = 0; i < late->copies.count; i++)
        if (late->copies.items[i]->key == key)
            indexes[count++] = i;
    if (count == COPIES_MAX)
        drop_copy(late, indexes[prng_below(&late->prng, count)]);
}

static struct late_copy *add_copy(struct late *late, const struct peer *peer, const struct call *call,
                                  const void *request)
{
    const struct world *world = late->world;
    const struct wire_message *message = wire_apis[call->key].request;
    struct late_copy *copy = mem_zalloc(sizeof *copy);
    *copy = (struct late_copy){.key = call->key,
                               .version = call->version,
                               .from = process_of(peer->env)->machine->number,
                               .port = peer->port,
                               .sent_us = world->now_us,
                               .due_us = draw_due_us(late)};
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct meta_broker *broker = image_broker(brokers_image(world), i);
        copy->broker_epochs[i] = broker ? broker->epoch : -1;
        if (strcmp(world->machines[i].host, peer->host) == 0)
            copy->to = i;
    }
    verify(copy->to > 0);
    wire_encode(message, call->version, request, &copy->bytes, NULL);
    struct cursor in = cursor_of(copy->bytes.data, copy->bytes.size);
    enum err err = wire_decode(message, call->version, &in, &copy->arena, &copy->request);
    verify(!err);
    make_room(late, call->key);
    vec_push(&late->copies, copy);
    return copy;
}

static void intercept(struct late *late, struct peer *peer, const struct call *call, const void *request)
{
    bool forced = late->holds_proposals && call->key == API_ALTER_PARTITION;
    const struct api_rule *rule = NULL;
    for (size_t i = 0; i < countof(rules); i++)
        rule = rules[i].key == call->key ? &rules[i] : rule;
    if (!rule || !peer->port || (late->world->mended && !forced))
        return;
    int drawn = (int)prng_below(&late->prng, 100);
    bool held = forced || drawn < rule->held;
    if (held || drawn < rule->held + rule->duplicated)
        add_copy(late, peer, call, request)->held = held;
    if (held)
        peer_give_up(peer);
    /* The next coordinator sends the marker again, and the held one has a stale coordinator epoch. */
    if (held && call->key == API_WRITE_TXN_MARKERS && late->coordinator_kills < COORDINATOR_KILLS_MAX) {
        late->coordinator_kills++;
        late->world->targets |= TARGET_COORDINATOR;
    }
}

void __real_peer_call(struct peer *peer, const struct call *call, const void *request);
void __wrap_peer_call(struct peer *peer, const struct call *call, const void *request);

void __wrap_peer_call(struct peer *peer, const struct call *call, const void *request)
{
    const struct process *process = process_of(peer->env);
    const struct world *world = process->world;
    bool of_node = !process->dead && process->machine->number <= world->plan.nodes;
    if (of_node && call->key == API_WRITE_TXN_MARKERS)
        markers_sent(process->machine, request);
    if (of_node && world->late)
        intercept(world->late, peer, call, request);
    if (process->machine->number > world->plan.nodes) {
        deletions_on_request(process->world, call->key, request);
        balancer_truth_on_request(process->world, call->key, request);
    }
    struct call watched = calls_watch(peer, call, request);
    __real_peer_call(peer, &watched, request);
}

void late_begin(struct world *world)
{
    if (!world->plan.late_seed)
        return;
    struct late *late = mem_zalloc(sizeof *late);
    late->world = world;
    late->prng.state = world->plan.late_seed;
    late->tick.fire = on_tick;
    timer_set(&world->events, &late->tick, world->now_us + TICK_US);
    world->late = late;
}

void late_end(struct world *world)
{
    struct late *late = world->late;
    if (!late)
        return;
    world->late = NULL;
    timer_cancel(&world->events, &late->tick);
    for (int i = 1; i <= world->plan.nodes; i++)
        for (size_t listener = 0; listener < countof(late->peers[i]); listener++)
            if (late->peers[i][listener].port)
                peer_free(&late->peers[i][listener]);
    while (late->copies.count)
        drop_copy(late, late->copies.count - 1);
    vec_free(&late->copies);
    mem_free(late);
}

/* ---- a broker that registers again while it is proposed ---- */

/* Does a held request propose this broker in a later epoch than `epoch`? */
static bool is_proposed(const struct late *late, int32_t id, int64_t epoch)
{
    for (size_t i = 0; i < late->copies.count; i++) {
        const struct alter_partition_request *request = late->copies.items[i]->request;
        const struct alter_partition_request_partition *change =
            &request->topics.items[0].partitions.items[0];
        for (int32_t m = 0; request->broker_id != id && m < change->new_isr_with_epochs.count; m++)
            if (change->new_isr_with_epochs.items[m].broker_id == id &&
                change->new_isr_with_epochs.items[m].broker_epoch > epoch)
                return true;
    }
    return false;
}

static bool is_unfenced(const struct late *late, int32_t id, int64_t epoch)
{
    const struct meta_broker *broker = image_broker(brokers_image(late->world), id);
    return broker->epoch > epoch && !broker->fenced;
}

/* Kills the broker, which starts again by itself. false: `is_back` did not come true in time. */
static bool restart_broker(struct late *late, int32_t id,
                           bool (*is_back)(const struct late *, int32_t, int64_t))
{
    struct world *world = late->world;
    int64_t epoch = image_broker(brokers_image(world), id)->epoch, until_us = world->now_us + PHASE_US;
    process_kill(&world->machines[id]);
    while (!is_back(late, id, epoch) && world->now_us < until_us)
        world_run(world, world->now_us + TICK_US);
    return is_back(late, id, epoch);
}

bool late_reregister(struct world *world)
{
    struct late *late = world->late;
    if (!late || !world->plan.reregisters)
        return false;
    int32_t id = world->plan.nodes - (int32_t)prng_below(&late->prng, (uint64_t)world->plan.brokers);
    world_say(world, "--- all AlterPartition requests are held, and n%d restarts twice", id);
    verify(late->copies.count == 0);
    late->holds_proposals = true;
    if (restart_broker(late, id, is_proposed))
        restart_broker(late, id, is_unfenced);
    for (size_t i = 0; i < late->copies.count; i++)
        deliver(late, late->copies.items[i], current_addressee(world, late->copies.items[i]));
    while (late->in_flight)
        world_run(world, world->now_us + TICK_US);
    late->holds_proposals = false;
    return true;
}
