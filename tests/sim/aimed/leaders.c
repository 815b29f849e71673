/* leaders.c - picks a log or a request, waits for its moment, and makes a fault; see aimed.h. */
#include "tests/sim/aimed/aimed.h"

#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/faults.h"
#include "tests/sim/replica/log_dirs.h"

enum { WAIT_US = 1500000, REST_US = 5000000, HOLD_US = 300000, SWAP_OPERATIONS = 20 };

enum moment {
    MOMENT_APPENDED,   /* The leader has records above its high watermark. */
    MOMENT_REPLICATED, /* A follower has them too. */
    MOMENT_COMMITTED,  /* The high watermark has risen, and the acknowledgements are leaving. */
    MOMENT_REQUESTED,  /* One of the requests below is under way. */
    MOMENTS,
};

enum action {
    ACTION_DEPOSE,
    ACTION_ISOLATE,
    ACTION_PAUSE,
    ACTION_CRASH,
    ACTION_DESERT,
    ACTION_FILL,
    ACTIONS
};

static const char *const moment_names[MOMENTS] = {"an append", "a replication", "a commit", "a request"};
static const char *const action_names[ACTIONS] = {
    "deposed", "isolated", "paused", "killed", "left by the other brokers", "out of space or descriptors"};

/* NULL stands for all other topics. */
static const char *const topics[] = {METADATA_TOPIC,        "__consumer_offsets", "__transaction_state",
                                     "__share_group_state", "_schemas",           NULL};

/* Each is one step of a change that takes several. */
static const int16_t keys[] = {API_JOIN_GROUP,
                               API_SYNC_GROUP,
                               API_WRITE_TXN_MARKERS,
                               API_TXN_OFFSET_COMMIT,
                               API_INITIALIZE_SHARE_GROUP_STATE,
                               API_READ_SHARE_GROUP_STATE,
                               API_DELETE_SHARE_GROUP_STATE,
                               API_ALTER_SHARE_GROUP_OFFSETS,
                               API_CREATE_TOPICS,
                               API_DELETE_TOPICS,
                               API_DELETE_RECORDS};

struct aimed {
    struct world *world;
    struct timer next, strike;
    bool is_waiting, may_crash_swap;
    enum moment moment;
    const char *topic;
    uint64_t key_bits;             /* By index in `keys`. */
    struct map ends;               /* struct place -> 1 + the committed end when the wait began. */
    struct machine *target;        /* Once the moment has come. */
    const struct history *history; /* NULL for a request. */
};

/* ---- the fault ---- */

static void delay_followers(struct world *world, int leader)
{
    for (int i = 1; i <= world->plan.nodes; i++)
        if (i != leader)
            world->links[i][leader].slow_us = world_between(world, HOLD_US / 10, HOLD_US);
    faults_heal_in(world, HOLD_US);
}

/* The leader learns of its successor while requests still wait for the commit. */
static void depose(const struct aimed *self)
{
    struct world *world = self->world;
    delay_followers(world, self->target->number);

    if (!(self->history && aimed_elect_another(world, self->history->place)) && faults_may_kill(world))
        broker_stop(self->target);
}

/* Its ISRs fall below the minimum, while a majority of the voters stays. */
static void desert(struct machine *leader)
{
    struct world *world = leader->world;
    int spare_voters = (world->plan.controllers - 1) / 2;

    for (int i = world->plan.nodes; i > world->plan.nodes - world->plan.brokers; i--)
        if (i != leader->number && (i > world->plan.controllers || spare_voters-- > 0))
            faults_crash(&world->machines[i], false);
}

static void mark_log(const struct aimed *self, const char *topic)
{
    mark_if(self->history == &self->world->truth->metadata, "aimed-faults", "a fault is aimed at the quorum");
    mark_if(plan_has_topic(topic), "aimed-faults", "a fault is aimed at a partition");
    mark_if(topic_is_internal(str_of(topic)), "aimed-faults,groups", "a fault is aimed at a coordinator");
    mark_if(strcmp(topic, "_schemas") == 0, "aimed-faults,schemas", "a fault is aimed at _schemas");
}

static void on_strike(struct timer *timer)
{
    struct aimed *self = container_of(timer, struct aimed, strike);
    struct world *world = self->world;
    struct machine *target = self->target;
    if (world->mended || !target->process)
        return;

    enum action action =
        (enum action)world_draw(world, target->flaw.kind == FLAW_DEVICE ? ACTION_FILL : ACTIONS);
    int64_t lasting_us = world_between(world, 1, 2000 * (int64_t)world->plan.session_ms);
    world_say(world, "--- %s is %s after %s %s", target->host, action_names[action],
              moment_names[self->moment], self->history ? self->history->name : "");
    world_exercise(world, WITH_AIMED_FAULTS);
    if (self->history) {
        mark_log(self, self->history->topic);
        prober_follow(world, self->history, target->number);
    }

    if (action == ACTION_DEPOSE)
        depose(self);
    else if (action == ACTION_ISOLATE)
        faults_isolate_from_nodes(target, lasting_us);
    else if (action == ACTION_PAUSE)
        target->paused_until_us = world->now_us + lasting_us;
    else if (action == ACTION_CRASH)
        faults_crash(target, world_draw(world, 4) == 0);
    else if (action == ACTION_DESERT)
        desert(target);
    else
        log_dirs_fill(target);
}

static void strike_in(struct aimed *self, int target, const struct history *history, int64_t us)
{
    struct world *world = self->world;
    self->is_waiting = false;
    self->target = &world->machines[target];
    self->history = history;

    timer_set(&world->events, &self->strike, world->now_us + us);
    timer_set(&world->events, &self->next, world->now_us + us + world_between(world, 1, REST_US));
}

/* ---- the moment ---- */

static bool is_wanted(const struct aimed *self, const char *topic)
{
    size_t i = 0;
    while (topics[i] && strcmp(topics[i], topic) != 0)
        i++;
    return topics[i] == self->topic;
}

static bool has_committed(struct aimed *self, const struct history *history)
{
    intptr_t mark = (intptr_t)history->end + 1;
    intptr_t before = (intptr_t)map_put(&self->ends, &history->place, sizeof history->place, (void *)mark);
    return before && before < mark;
}

static void watch_log(struct aimed *self, int machine, const struct history *history, const struct plog *log)
{
    if (!history || !history->leaders.count)
        return;

    int32_t leader = vec_last(&history->leaders);
    bool has_come =
        self->moment == MOMENT_COMMITTED ? has_committed(self, history) : log->end_offset > history->end;
    if (has_come && history->leads[leader] >= 0 && (machine != leader) == (self->moment == MOMENT_REPLICATED))
        strike_in(self, leader, history, 1);
}

void aimed_watch(struct machine *machine)
{
    struct world *world = machine->world;
    struct aimed *self = world->aimed;
    interruptions_watch(machine);
    if (!self)
        return;

    prober_watch(world);
    if (!self->is_waiting || self->moment == MOMENT_REQUESTED)
        return;

    const struct node *node = broker_node(machine);
    if (is_wanted(self, METADATA_TOPIC))
        watch_log(self, machine->number, &world->truth->metadata, node->quorum.log);

    const struct partition *partition;
    for (size_t at = 0; self->is_waiting && map_next(&node->replicas.partitions, &at, &partition);) {
        struct place place = {partition->topic_id, partition->index};
        if (partition->log && is_wanted(self, partition->topic))
            watch_log(self, machine->number, map_get(&world->truth->partitions, &place, sizeof place),
                      partition->log);
    }
}

void aimed_on_call(struct world *world, int from, int to, int16_t key)
{
    struct aimed *self = world->aimed;
    if (!self || !self->is_waiting || self->moment != MOMENT_REQUESTED || !to)
        return;

    for (size_t i = 0; i < countof(keys); i++)
        if (keys[i] == key && (self->key_bits >> i & 1)) {
            int target = from <= world->plan.nodes && world_draw(world, 2) ? from : to;
            strike_in(self, target, NULL, world_between(world, 1, world->plan.delay_max_us));
        }
}

/* A compacted segment takes the place of others in several renames. */
static void on_rename(struct machine *machine, const char *to)
{
    struct aimed *self = machine->world->aimed;
    if (self && text_ends_with(to, ".log.swap") && self->may_crash_swap && !machine->fuse &&
        !machine->world->mended && faults_may_kill(machine->world)) {
        mark_reached("aimed-faults,compaction", "a crash is aimed at the end of a compaction");
        self->may_crash_swap = false;
        machine->fuse = (int)world_between(machine->world, 1, SWAP_OPERATIONS);
    }
}

/* ---- choosing ---- */

static const char *draw_topic(struct world *world)
{
    for (;;) {
        size_t i = world_draw(world, countof(topics));
        if (i == 0 || !topics[i] || image_topic(brokers_image(world), str_of(topics[i])))
            return topics[i];
    }
}

static void on_next(struct timer *timer)
{
    struct aimed *self = container_of(timer, struct aimed, next);
    struct world *world = self->world;

    map_free(&self->ends);
    self->is_waiting = !world->mended;
    if (!self->is_waiting)
        return;

    self->moment = (enum moment)world_draw(world, MOMENTS);
    self->topic = draw_topic(world);
    self->key_bits = prng_next(&world->prng);
    self->may_crash_swap = self->key_bits >> 62 == 0;
    timer_set(&world->events, timer, world->now_us + WAIT_US);
}

void aimed_begin(struct world *world)
{
    if (!plan_has(&world->plan, WITH_AIMED_FAULTS))
        return;

    for (int i = 1; i <= world->plan.nodes; i++) {
        world->machines[i].disk.on_rename = on_rename;
        if (!world->machines[i].flaw.kind)
            world->machines[i].flaw.kind = FLAW_SCARCE;
    }

    world->aimed = mem_alloc(sizeof *world->aimed);
    *world->aimed = (struct aimed){.world = world, .next.fire = on_next, .strike.fire = on_strike};
    timer_set(&world->events, &world->aimed->next, world_between(world, 1, REST_US));
}

void aimed_end(struct world *world)
{
    if (!world->aimed)
        return;

    timer_cancel(&world->events, &world->aimed->next);
    timer_cancel(&world->events, &world->aimed->strike);
    map_free(&world->aimed->ends);
    mem_free(world->aimed);
    world->aimed = NULL;
}
