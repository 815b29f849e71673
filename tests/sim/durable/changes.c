/*
 * changes.c - write.caching of a topic and cairn.version change under load; see durable.h.
 *
 *   off --a request to cache is sent--> on --one to stop succeeds--> ending --all is flushed--> off
 *
 * plan.flush is false from the first request on, until each replica is durable again.
 */
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/rules.h"
#include "tests/sim/broker.h"
#include "tests/sim/client.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/durable/durable.h"
#include "tests/sim/faults.h"
#include "tests/sim/node/mistakes.h"

enum { CALL_MS = 5000, BETWEEN_US = 4000000, AGAIN_US = 100000, PATIENCE_US = 200000 };
enum { UPGRADE = 1, SAFE_DOWNGRADE };

static void send_request(struct durable *self, struct call call, const void *request)
{
    struct client *client = client_admin(self->world);
    self->asked_us = self->world->now_us;
    peer_call(client_peer(client, client_any_node(client)), &call, request);
    process_wake(&client->process, 1);
}

/* ---- write.caching ---- */

/* A node that gets no response in time passes the request on again. */
static void on_caching_begun(void *context, enum err err, void *body, struct arena *arena)
{
    struct durable *self = context;
    (void)body;
    (void)arena;
    self->may_come_late |=
        err || self->world->now_us - self->asked_us > PATIENCE_US + 4 * self->world->plan.sync_max_us;
    self->asked_us = 0;
}

static void on_caching_ended(void *context, enum err err, void *body, struct arena *arena)
{
    struct durable *self = context;
    const struct incremental_alter_configs_response *response = body;
    (void)arena;
    self->asked_us = 0;
    if (!err && !response->responses.items[0].error_code)
        self->caching = CACHING_ENDING;
}

static void set_caching(struct durable *self, bool caches)
{
    const char *topic = plan_topic(self->topic);
    struct incremental_alter_configs_request_config config = {STR(WRITE_CACHING), 0,
                                                              str_of(caches ? "true" : "false")};
    struct incremental_alter_configs_request_resource resource = {
        RESOURCE_TOPIC, str_of(topic), {&config, 1}};

    world_say(self->world, "--- %s is to have write.caching=%.*s", topic, STR_ARG(config.value));
    send_request(self,
                 (struct call){caches ? on_caching_begun : on_caching_ended, self,
                               API_INCREMENTAL_ALTER_CONFIGS, 1, CALL_MS},
                 &(struct incremental_alter_configs_request){.resources = {&resource, 1}});
}

static void begin_caching(struct durable *self)
{
    struct world *world = self->world;
    for (int i = 1; i <= world->plan.nodes; i++)
        if (world->machines[i].power_fuse)
            return;

    world->plan.flush = false;
    self->caching = CACHING_ON;
    self->topic = (int)world_draw(world, (uint64_t)world->plan.topics);
    set_caching(self, true);
}

static bool is_all_durable(struct world *world)
{
    if (!truth_is_redundant(world))
        return false;

    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        const struct partition *partition;
        if (!node || node->view.image->next_offset < brokers_image(world)->next_offset)
            return false;

        for (size_t at = 0; map_next(&node->replicas.partitions, &at, &partition);)
            if (!partition->flush_marker.is_wanted || partition->flush_marker.state != FLUSH_MARKER_PRESENT)
                return false;
    }
    return true;
}

static void end_caching(struct durable *self)
{
    self->caching = CACHING_OFF;
    world_exercise(self->world, WITH_CACHING_CHANGES);
    if (self->may_come_late) {
        excuses_note("S1: a request for write caching may come late");
        return;
    }

    world_say(self->world, "--- all replicas are durable again");
    self->world->plan.flush = true;
}

/* ---- cairn.version ---- */

static void on_version(void *context, enum err err, void *body, struct arena *arena)
{
    struct durable *self = context;
    const struct update_features_response *response = body;
    (void)arena;
    self->asked_us = 0;
    if (!err && !response->error_code)
        world_exercise(self->world, WITH_VERSION_CHANGES);
}

static void change_version(struct durable *self)
{
    int32_t level = image_feature(brokers_image(self->world), CAIRN_FEATURE);
    bool falls = level == CAIRN_JOURNAL;
    struct update_features_request_feature_update update = {.feature = STR(CAIRN_FEATURE),
                                                            .max_version_level = CAIRN_JOURNAL - falls,
                                                            .upgrade_type = falls ? SAFE_DOWNGRADE : UPGRADE};
    if (level < CAIRN_NODE_CHECKS)
        return;

    world_say(self->world, "--- cairn.version is to be %d", update.max_version_level);
    send_request(self, (struct call){on_version, self, API_UPDATE_FEATURES, 2, CALL_MS},
                 &(struct update_features_request){.timeout_ms = CALL_MS, .feature_updates = {&update, 1}});
}

/* ---- what to do next ---- */

static void change_something(struct durable *self)
{
    struct world *world = self->world;
    if (self->caching == CACHING_ON)
        set_caching(self, false);
    else if (self->caching == CACHING_ENDING && is_all_durable(world))
        end_caching(self);
    else if (world->quiet)
        return;
    else if (plan_has(&world->plan, WITH_VERSION_CHANGES) && world_draw(world, 2))
        change_version(self);
    else if (plan_has(&world->plan, WITH_CACHING_CHANGES) && self->caching == CACHING_OFF && !world->mended &&
             truth_is_redundant(world))
        begin_caching(self);
}

static void on_change(struct timer *timer)
{
    struct durable *self = container_of(timer, struct durable, change);
    struct world *world = self->world;
    if (!self->asked_us && client_admin(world))
        change_something(self);

    bool is_waiting = self->caching == CACHING_ENDING && !plan_has(&world->plan, WITH_VERSION_CHANGES);
    timer_set(&world->events, timer,
              world->now_us + world_between(world, 1, is_waiting ? AGAIN_US : BETWEEN_US));
}

void durable_changes_begin(struct durable *self)
{
    const struct plan *plan = &self->world->plan;
    self->change.fire = on_change;
    if (plan_has(plan, WITH_CACHING_CHANGES) || plan_has(plan, WITH_VERSION_CHANGES))
        timer_set(&self->world->events, &self->change,
                  self->world->now_us + world_between(self->world, 1, BETWEEN_US));
}

/* ---- a truncation that is not flushed ---- */

static const struct partition *find_caching_leader(const struct durable *self)
{
    const struct world *world = self->world;
    const struct meta_partition *state =
        topic_partition(image_topic(brokers_image(world), str_of(plan_topic(self->topic))), 0);
    const struct node *node =
        state && state->leader > 0 ? broker_node(&world->machines[state->leader]) : NULL;
    const struct partition *partition = node ? replicas_find(&node->replicas, state->topic_id, 0) : NULL;

    return partition && partition->log && !partition->durable ? partition : NULL;
}

/* Its uncommitted tail is on the platter. Its checkpoints go on while its flushes stall. */
static void depose_and_cut(struct world *world, const struct partition *leader)
{
    enum { CHECKPOINT_US = 7000000 };
    struct machine *machine = &world->machines[leader->replicas->node_id];
    const struct log_dir *dir = leader->dir;
    const struct process *process = machine->process;
    int64_t isolated_us = (world->plan.session_ms + 2 * world->plan.leader_ms) * (int64_t)1000;

    world_say(world, "--- %s is isolated, and then its flushes stall", machine->host);
    faults_isolate_from_nodes(machine, isolated_us);
    mistakes_write_for(world, isolated_us);
    if (machine->process != process)
        return;

    sim_disk_write_back(&machine->disk);
    machine->stalled_lane = dir;
    mistakes_write_for(world, CHECKPOINT_US);
    faults_crash(machine, true);
    machine->stalled_lane = NULL;
}

void durable_cut_truncation(struct durable *self, void (*get_well)(struct world *world))
{
    struct world *world = self->world;
    if (world->plan.min_isr < 2 || self->asked_us || self->caching != CACHING_OFF)
        return;

    timer_cancel(&world->events, &self->change);
    begin_caching(self);
    mistakes_write_for(world, BETWEEN_US / 2);
    get_well(world);

    const struct partition *leader = find_caching_leader(self);
    if (leader)
        depose_and_cut(world, leader);
    durable_changes_begin(self);
    get_well(world);
}
