/*
 * moves.c - degraded reassignments, and changes that are undone at once; see aimed.h.
 *
 * While a move is degraded, the admin clients send their commands quickly, and for its partition.
 *
 * A broker that misses a change and its reversal may catch up by a snapshot, in which only the leader epoch
 * shows that anything has happened. controller/new_epochs.c checks that it does.
 */
#include "tests/sim/aimed/aimed.h"

#include "tests/sim/backup/backup.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/faults.h"
#include "tests/sim/tier/tier.h"

enum { CALL_MS = 3000, POLL_US = 5000, STEP_US = 400000, REST_US = 10000000, UNDO_US = 300000 };

enum undone { CHANGE_REPLICAS, CHANGE_BACKUP, CHANGE_TIERING, CHANGES };

struct aimed_moves {
    struct world *world;
    struct timer degrade, change;
    struct place degraded;
    int losses_left; /* Of its replicas in the ISR. */

    enum undone kind;
    const char *topic;
    struct meta_partition before;
};

static const struct meta_partition *state_of(const struct world *world, struct place place)
{
    return topic_partition(image_topic_by_id(brokers_image(world), place.topic_id), place.index);
}

/* ---- requests ---- */

/* The checkers judge what a request has done by the metadata. */
static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    (void)context;
    (void)err;
    (void)body;
    (void)arena;
}

static void send_request(struct world *world, int32_t node, int16_t key, const void *request)
{
    struct client *client = client_admin(world);

    peer_call(client_peer(client, node), &(struct call){on_response, NULL, key, 0, CALL_MS}, request);
    process_wake(&client->process, 1);
}

void aimed_reassign(struct world *world, int32_t node, const char *name, struct meta_partition wanted)
{
    struct alter_partition_reassignments_request_partition partition = {
        wanted.index, {wanted.replicas.ids, wanted.replicas.count ? wanted.replicas.count : -1}};
    struct alter_partition_reassignments_request_topic topic = {str_of(name), {&partition, 1}};

    send_request(
        world, node, API_ALTER_PARTITION_REASSIGNMENTS,
        &(struct alter_partition_reassignments_request){.timeout_ms = CALL_MS, .topics = {&topic, 1}});
}

static bool is_moving(const struct meta_partition *state)
{
    return state->adding.count > 0 || state->removing.count > 0;
}

bool aimed_elect_another(struct world *world, struct place place)
{
    const struct meta_partition *state = state_of(world, place);
    const char *topic = truth_topic(world, place);
    if (!state || !topic || state->isr.count < 2 || is_moving(state) || !client_admin(world))
        return false;

    int32_t next = state->isr.ids[state->isr.ids[0] == state->leader];
    struct meta_partition wanted = {.index = state->index};
    ids_add(&wanted.replicas, next);
    for (int32_t i = 0; i < state->replicas.count; i++)
        if (state->replicas.ids[i] != next)
            ids_add(&wanted.replicas, state->replicas.ids[i]);

    aimed_reassign(world, next, topic, wanted);
    send_request(world, next, API_ELECT_LEADERS,
                 &(struct elect_leaders_request){.topic_partitions.count = -1, .timeout_ms = CALL_MS});
    return true;
}

/* ---- degraded moves ---- */

static const struct meta_partition *find_move(const struct world *world)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&brokers_image(world)->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (is_moving(&topic->partitions[i]))
                return &topic->partitions[i];
    return NULL;
}

/* A broker that is no voter goes first, since commands need the quorum. */
static void take_away(struct world *world, const struct id_list *ids)
{
    int32_t id = 0;
    for (int32_t i = 0; i < ids->count; i++)
        if (ids->ids[i] > id && (id <= world->plan.controllers || world_draw(world, 2)))
            id = ids->ids[i];
    if (!id)
        return;

    world_say(world, "--- n%d is taken from a move", id);
    if (world_draw(world, 3) == 0 || !faults_may_kill(world))
        faults_isolate_from_nodes(&world->machines[id], world_between(world, 1, REST_US));
    else if (world_draw(world, 2))
        broker_stop(&world->machines[id]);
    else
        faults_crash(&world->machines[id], false);
}

static void on_degrade(struct timer *timer)
{
    struct aimed_moves *self = container_of(timer, struct aimed_moves, degrade);
    struct world *world = self->world;
    const struct meta_partition *state =
        self->losses_left ? state_of(world, self->degraded) : find_move(world);
    int64_t pause_us = POLL_US;
    if (world->mended)
        return;

    if (!state || !is_moving(state)) {
        self->losses_left = 0;
    } else if (!self->losses_left) {
        self->degraded = (struct place){state->topic_id, state->index};
        self->losses_left = (int)world_between(world, 1, state->replicas.count);
        take_away(world, &state->adding);
        pause_us = world_between(world, 1, STEP_US);
    } else {
        take_away(world, &state->isr);
        self->losses_left--;
        pause_us = world_between(world, 1, self->losses_left ? STEP_US : 2 * REST_US);
    }
    timer_set(&world->events, timer, world->now_us + pause_us);
}

const struct meta_partition *aimed_degraded_move(const struct world *world)
{
    if (!world->aimed_moves || world->mended)
        return NULL;

    const struct meta_partition *state = state_of(world, world->aimed_moves->degraded);
    return state && is_moving(state) && state->isr.count < world->plan.min_isr ? state : NULL;
}

#define MARK_COMMAND(api, features, name)                                       \
    do {                                                                        \
        mark_if(key == (api) && state->leader >= 0, "degraded-moves," features, \
                name " meets a move below the minimum ISR");                    \
        mark_if(key == (api) && state->leader < 0, "degraded-moves," features,  \
                name " meets a move without a leader");                         \
    } while (0)

void aimed_moves_on_request(struct world *world, int16_t key)
{
    const struct meta_partition *state = aimed_degraded_move(world);
    if (!state)
        return;

    world_exercise(world, WITH_DEGRADED_MOVES);
    mark_if(!state->isr.count && state->eligible.count, "degraded-moves,reassignment",
            "a move has only eligible replicas");
    MARK_COMMAND(API_ALTER_PARTITION_REASSIGNMENTS, "reassignment", "AlterPartitionReassignments");
    MARK_COMMAND(API_ELECT_LEADERS, "reassignment", "ElectLeaders");
    MARK_COMMAND(API_CREATE_PARTITIONS, "reassignment", "CreatePartitions");
    MARK_COMMAND(API_INCREMENTAL_ALTER_CONFIGS, "reassignment", "IncrementalAlterConfigs");
    MARK_COMMAND(API_DELETE_TOPICS, "reassignment,topic-deletion", "DeleteTopics");
    MARK_COMMAND(API_DELETE_RECORDS, "reassignment,delete-records", "DeleteRecords");
    MARK_COMMAND(API_ALTER_REPLICA_LOG_DIRS, "reassignment,disks", "AlterReplicaLogDirs");
    MARK_COMMAND(API_ALTER_BALANCER, "balancer", "AlterBalancer");
}

/* ---- changes that are undone ---- */

static bool is_allowed(const struct plan *plan, enum undone kind)
{
    if (kind == CHANGE_BACKUP)
        return plan->backup.switches;
    if (kind == CHANGE_TIERING)
        return plan->tier.switches && plan->trim;
    return plan_has(plan, WITH_REASSIGNMENT);
}

/* `absent` is the broker that misses the change. 0 undoes it. */
static void send_change(struct aimed_moves *self, int32_t absent)
{
    struct world *world = self->world;
    struct client *client = client_admin(world);
    struct meta_partition wanted = self->before;

    for (int32_t id = world->plan.nodes; absent && id > world->plan.nodes - world->plan.brokers; id--)
        if (ids_has(&wanted.replicas, absent) && !ids_has(&wanted.replicas, id)) {
            ids_remove(&wanted.replicas, absent);
            ids_add(&wanted.replicas, id);
        }

    if (self->kind == CHANGE_REPLICAS)
        aimed_reassign(world, client_any_node(client), self->topic, wanted);
    else if (self->kind == CHANGE_BACKUP)
        backup_admin_switch(world, self->topic, absent ? "false" : "true");
    else
        tier_client_switch(client, self->topic, absent ? TIERING_OFF : TIERING_ON);
    process_wake(&client->process, 1);
}

static void on_change(struct timer *timer);

static void on_undo(struct timer *timer)
{
    struct aimed_moves *self = container_of(timer, struct aimed_moves, change);
    struct world *world = self->world;

    send_change(self, 0);
    world_exercise(world, WITH_UNDONE_CHANGES);
    timer->fire = on_change;
    timer_set(&world->events, timer, world->now_us + world_between(world, 1, REST_US));
}

static void on_change(struct timer *timer)
{
    struct aimed_moves *self = container_of(timer, struct aimed_moves, change);
    struct world *world = self->world;
    if (world->mended)
        return;

    self->kind = (enum undone)world_draw(world, CHANGES);
    self->topic = plan_topic((int)world_draw(world, (uint64_t)world->plan.topics));
    timer_set(&world->events, timer, world->now_us + world_between(world, 1, UNDO_US));

    const struct meta_partition *state =
        topic_partition(image_topic(brokers_image(world), str_of(self->topic)), 0);
    if (!state || is_moving(state) || !is_allowed(&world->plan, self->kind))
        return;

    int32_t absent = state->replicas.ids[world_draw(world, (uint64_t)state->replicas.count)];
    world_say(world, "--- n%d misses a change of %s that is undone", absent, self->topic);
    faults_isolate_from_nodes(&world->machines[absent], UNDO_US * world_between(world, 1, 10));

    self->before = *state;
    send_change(self, absent);
    timer->fire = on_undo;
}

/* ---- life ---- */

void aimed_moves_begin(struct world *world)
{
    struct aimed_moves *self = world->aimed_moves = mem_alloc(sizeof *self);
    *self = (struct aimed_moves){.world = world, .degrade.fire = on_degrade, .change.fire = on_change};

    if (plan_has(&world->plan, WITH_DEGRADED_MOVES))
        timer_set(&world->events, &self->degrade, world->now_us + POLL_US);
    if (plan_has(&world->plan, WITH_UNDONE_CHANGES))
        timer_set(&world->events, &self->change, world_between(world, 1, REST_US / 2));
}

void aimed_moves_end(struct world *world)
{
    timer_cancel(&world->events, &world->aimed_moves->degrade);
    timer_cancel(&world->events, &world->aimed_moves->change);
    mem_free(world->aimed_moves);
    world->aimed_moves = NULL;
}
