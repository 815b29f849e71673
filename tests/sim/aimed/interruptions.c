/*
 * interruptions.c - a controlled shutdown, a failed log directory or a cancelled move in a commit; see
 * aimed.h.
 *
 * It picks a kind of commit and a partition that takes part in it, which may be a coordinator's. It waits
 * until that partition's leader takes a step of such a commit: a request, an append, or a put into a store.
 * The fault comes a random number of the nodes' iterations later, so it can fall between any two later steps.
 * A move begins before the wait, and may be held back so that it is still under way.
 */
#include "tests/sim/aimed/aimed.h"

#include "broker/base/metadata/registry_topic.h"
#include "common/minmax.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/faults.h"
#include "tests/sim/replica/log_dirs.h"
#include "tests/sim/share/takings.h"

enum { WAIT_US = 2000000, REST_US = 4000000, RETRY_US = 20000, HOLD_US = 200000, FAILED_US = 4000000 };
enum { ITERATION_BITS = 6, DISK_OPERATIONS = 4, KEYS_MAX = 5, TOPICS_PER_KIND = 3 };

#define USERS "t"
#define MIRRORED "m"

static const struct kind {
    const char *name;
    uint64_t features; /* It needs one of them, if there are any. */
    const char *topics[TOPICS_PER_KIND];
    int key_count;
    int16_t keys[KEYS_MAX];
} kinds[] = {
    {"a produce", 0, {USERS}, 1, {API_PRODUCE}},
    {"an offset commit", FEATURE_BIT(WITH_GROUPS), {"__consumer_offsets"}, 1, {API_OFFSET_COMMIT}},
    {"a transaction",
     FEATURE_BIT(WITH_TRANSACTIONS),
     {"__transaction_state", "__consumer_offsets", USERS},
     4,
     {API_ADD_PARTITIONS_TO_TXN, API_TXN_OFFSET_COMMIT, API_END_TXN, API_WRITE_TXN_MARKERS}},
    {"an acknowledgement",
     FEATURE_BIT(WITH_SHARE_GROUPS),
     {"__share_group_state", TAKERS_DLQ, USERS},
     2,
     {API_SHARE_ACKNOWLEDGE, API_WRITE_SHARE_GROUP_STATE}},
    {"an upload", FEATURE_BIT(WITH_TIERS) | FEATURE_BIT(WITH_BACKUP), {USERS}, 1, {STEP_STORE_PUT}},
    {"a table's commit", FEATURE_BIT(WITH_TABLES), {USERS}, 1, {STEP_TABLE_PUT}},
    {"a registration", FEATURE_BIT(WITH_SCHEMAS), {REGISTRY_TOPIC}, 0, {0}},
    {"a mirror's append", FEATURE_BIT(WITH_MIRROR), {MIRRORED}, 0, {0}},
    {"a deletion",
     FEATURE_BIT(WITH_TOPIC_DELETION) | FEATURE_BIT(WITH_DELETE_RECORDS),
     {USERS},
     3,
     {API_DELETE_TOPICS, API_ALTER_DELETED_TOPIC, API_DELETE_RECORDS}},
};

enum action { ACTION_STOP, ACTION_FAIL_DIR, ACTION_CANCEL_MOVE, ACTION_CANCEL_DIR_MOVE, ACTIONS };

struct interruptions {
    struct world *world;
    struct timer next, mend;

    const struct kind *kind;
    enum action action;
    const struct history *history;
    int32_t node; /* Whose directory the replica is to leave... */
    int dir;      /* ...which is this one. */

    enum { PHASE_RESTING, PHASE_WAITING, PHASE_COUNTING } phase;
    bool awaits_append; /* Or one of the kind's keys. */
    int64_t iterations_left;

    struct machine *failed; /* NULL: no directory has. */
    enum flaw_kind former_flaw;
};

static const struct meta_partition *state_of(const struct interruptions *self)
{
    struct place place = self->history->place;
    return topic_partition(image_topic_by_id(brokers_image(self->world), place.topic_id), place.index);
}

static const struct partition *replica_on(const struct interruptions *self, int32_t id)
{
    const struct node *node = id > 0 ? broker_node(&self->world->machines[id]) : NULL;
    struct place place = self->history->place;
    const struct partition *partition =
        node ? replicas_find(&node->replicas, place.topic_id, place.index) : NULL;
    return partition && partition->log ? partition : NULL;
}

static int dir_of(const struct partition *partition)
{
    return strcmp(partition->dir->path, log_dirs_path(0)) != 0;
}

/* Mostly the leader. */
static int32_t draw_replica(struct world *world, const struct meta_partition *state)
{
    if (state->leader > 0 && world_draw(world, 3) > 0)
        return state->leader;
    return state->replicas.ids[world_draw(world, (uint64_t)state->replicas.count)];
}

/* ---- the faults ---- */

static void on_mend(struct timer *timer)
{
    struct interruptions *self = container_of(timer, struct interruptions, mend);
    struct flaw *flaw = &self->failed->flaw;

    world_say(self->world, "--- %s of %s works again", flaw->where, self->failed->host);
    faults_mend_disk(self->failed);
    flaw->kind = self->former_flaw;
    flaw->lasts = false;
    flaw->at = flaw->struck = 0;
    self->failed = NULL;
}

/* One of its next operations fails, and all after that. A node that loses its metadata log exits. */
static void fail_dir(struct interruptions *self, const struct partition *partition, struct machine *machine)
{
    struct world *world = self->world;
    struct flaw *flaw = &machine->flaw;
    int64_t left_us = (int64_t)world->plan.chaos_ms * 1000 - world->now_us - 1;
    bool has_other_flaw = flaw->kind == FLAW_DEVICE || (flaw->lasts && !flaw->mended);
    if (self->failed || has_other_flaw || left_us <= 0 || !faults_may_kill(world))
        return;

    self->failed = machine;
    self->former_flaw = flaw->kind;
    flaw->kind = FLAW_DEVICE;
    flaw->where = log_dirs_path(dir_of(partition));
    flaw->at = flaw->seen + world_between(world, 1, DISK_OPERATIONS);
    flaw->struck = 0;
    flaw->lasts = true;
    flaw->mended = false;

    world_say(world, "--- %s of %s fails", flaw->where, machine->host);
    mark_reached("interrupted-commits", "a log directory fails within a commit");
    timer_set(&world->events, &self->mend,
              world->now_us + min_of(world_between(world, 1, FAILED_US), left_us));
}

static void hold_back(struct world *world, int32_t from, int64_t us)
{
    for (int i = 1; i <= world->plan.nodes; i++)
        if (i != from)
            world->links[from][i].slow_us = us;
    faults_heal_in(world, WAIT_US);
}

static void interrupt(struct interruptions *self, const struct meta_partition *state)
{
    struct world *world = self->world;
    struct machine *machine = &world->machines[draw_replica(world, state)];
    const struct partition *partition = replica_on(self, machine->number);

    world_say(world, "--- %s is interrupted in %s", self->kind->name, self->history->name);
    world_exercise(world, WITH_INTERRUPTED_COMMITS);
    mark_if(self->action == ACTION_CANCEL_MOVE && state->adding.count, "interrupted-commits,reassignment",
            "a move is cancelled within a commit");

    if (self->action == ACTION_CANCEL_MOVE) {
        aimed_reassign(world, client_any_node(client_admin(world)), self->history->topic,
                       (struct meta_partition){.index = state->index});
    } else if (self->action == ACTION_CANCEL_DIR_MOVE) {
        log_dirs_move(world, self->history->topic, state->index, self->node, self->dir);
    } else if (self->action == ACTION_FAIL_DIR && partition) {
        fail_dir(self, partition, machine);
    } else if (self->action == ACTION_STOP && faults_may_kill(world)) {
        /* A shutdown takes several round trips, and would mostly come after the commit. */
        int32_t follower = state->replicas.ids[world_draw(world, (uint64_t)state->replicas.count)];
        if (follower != machine->number)
            hold_back(world, follower, world_between(world, 1, HOLD_US));
        broker_stop(machine);
    }
}

/* ---- the moment ---- */

static void on_choose(struct timer *timer);

static void go_on(struct interruptions *self, void (*step)(struct timer *timer), int64_t in_us)
{
    self->next.fire = step;
    timer_set(&self->world->events, &self->next, self->world->now_us + in_us);
}

static void on_strike(struct timer *timer)
{
    struct interruptions *self = container_of(timer, struct interruptions, next);

    if (!self->world->mended && state_of(self))
        interrupt(self, state_of(self));
    go_on(self, on_choose, world_between(self->world, 1, REST_US));
}

static void note_step(struct interruptions *self)
{
    if (self->action == ACTION_CANCEL_MOVE && !(state_of(self) && state_of(self)->adding.count))
        return;

    uint64_t most = (uint64_t)1 << world_draw(self->world, ITERATION_BITS + 1);
    self->iterations_left = (int64_t)world_draw(self->world, most);
    self->phase = PHASE_COUNTING;
}

void interruptions_on_call(struct world *world, int from, int to, int16_t key)
{
    struct interruptions *self = world->interruptions;
    if (!self || self->phase != PHASE_WAITING || self->awaits_append)
        return;

    int32_t leader = truth_leader(world, self->history->place);
    for (int i = 0; i < self->kind->key_count; i++)
        if (self->kind->keys[i] == key && leader && (from == leader || to == leader))
            note_step(self);
}

void interruptions_watch(const struct machine *machine)
{
    struct interruptions *self = machine->world->interruptions;
    if (!self)
        return;

    if (self->phase == PHASE_WAITING && self->awaits_append) {
        const struct partition *partition = replica_on(self, machine->number);
        if (partition && partition->role == PARTITION_LEADER &&
            partition->log->end_offset > partition->isr.high_watermark)
            note_step(self);
    }

    if (self->phase == PHASE_COUNTING && self->iterations_left-- == 0) {
        self->phase = PHASE_RESTING;
        go_on(self, on_strike, 1);
    }
}

/* ---- choosing ---- */

static bool is_of(const struct history *history, const char *topic)
{
    if (strcmp(topic, USERS) == 0)
        return plan_has_topic(history->topic);
    return strcmp(topic, MIRRORED) == 0 ? history->mirrored : strcmp(history->topic, topic) == 0;
}

/* NULL: there is none yet. */
static const struct history *draw_partition(struct world *world, const struct kind *kind)
{
    const char *topic = kind->topics[world_draw(world, TOPICS_PER_KIND)];
    const struct history *history, *drawn = NULL;
    uint64_t count = 0;

    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);)
        if (is_of(history, topic ? topic : kind->topics[0]) && !truth_is_deleted(world, history->place) &&
            world_draw(world, ++count) == 0)
            drawn = history;
    return drawn;
}

static bool begin_move(const struct interruptions *self, const struct meta_partition *state)
{
    struct world *world = self->world;
    struct meta_partition wanted = *state;
    int32_t added = client_any_node(client_admin(world));
    for (int i = 1; i < world->plan.brokers && ids_has(&state->replicas, added); i++)
        added = world->plan.nodes - (world->plan.nodes - added + 1) % world->plan.brokers;
    if (!plan_has(&world->plan, WITH_REASSIGNMENT) || ids_has(&state->replicas, added) ||
        state->adding.count || state->removing.count)
        return false;

    ids_remove(&wanted.replicas, draw_replica(world, state));
    ids_add(&wanted.replicas, added);
    aimed_reassign(world, state->leader, self->history->topic, wanted);
    if (world_draw(world, 4) > 0)
        hold_back(world, added, world_between(world, 1, 3 * HOLD_US));
    return true;
}

static bool begin_dir_move(struct interruptions *self, const struct meta_partition *state)
{
    self->node = draw_replica(self->world, state);
    const struct partition *partition = replica_on(self, self->node);
    if (!plan_has(&self->world->plan, WITH_DISKS) || !partition)
        return false;

    self->dir = dir_of(partition);
    log_dirs_move(self->world, self->history->topic, state->index, self->node, !self->dir);
    return true;
}

/* Returns false if what it has drawn is not possible. */
static bool choose(struct interruptions *self)
{
    struct world *world = self->world;
    self->kind = &kinds[world_draw(world, countof(kinds))];
    self->action = (enum action)world_draw(world, ACTIONS);
    if ((self->kind->features && !(self->kind->features & world->plan.features)) || !client_admin(world))
        return false;

    self->history = draw_partition(world, self->kind);
    const struct meta_partition *state = self->history ? state_of(self) : NULL;
    if (!state || state->leader < 0)
        return false;

    bool is_by_request = self->kind->key_count > 0 && self->kind->keys[0] >= 0;
    self->awaits_append = self->kind->key_count == 0 || (is_by_request && world_draw(world, 3) == 0);
    if (self->action == ACTION_CANCEL_MOVE)
        return begin_move(self, state);
    if (self->action == ACTION_CANCEL_DIR_MOVE)
        return begin_dir_move(self, state);
    return self->action == ACTION_STOP || !plan_has(&world->plan, WITH_ORDINARY);
}

static void on_choose(struct timer *timer)
{
    struct interruptions *self = container_of(timer, struct interruptions, next);
    self->phase = PHASE_RESTING;
    if (self->world->mended)
        return;

    bool has_chosen = choose(self);
    if (has_chosen)
        self->phase = PHASE_WAITING;
    go_on(self, on_choose, has_chosen ? WAIT_US : RETRY_US);
}

/* ---- life ---- */

void interruptions_begin(struct world *world)
{
    if (!plan_has(&world->plan, WITH_INTERRUPTED_COMMITS))
        return;

    /* Only a process that starts with a flaw can meet one later. */
    for (int i = 1; i <= world->plan.nodes; i++)
        if (!world->machines[i].flaw.kind)
            world->machines[i].flaw.kind = FLAW_SCARCE;

    world->interruptions = mem_alloc(sizeof *world->interruptions);
    *world->interruptions = (struct interruptions){.world = world, .mend.fire = on_mend};
    go_on(world->interruptions, on_choose, world_between(world, 1, REST_US));
}

void interruptions_end(struct world *world)
{
    if (!world->interruptions)
        return;

    timer_cancel(&world->events, &world->interruptions->next);
    timer_cancel(&world->events, &world->interruptions->mend);
    mem_free(world->interruptions);
    world->interruptions = NULL;
}
