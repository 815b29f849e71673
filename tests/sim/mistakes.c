/* mistakes.c - see mistakes.h. */
#include "tests/sim/mistakes.h"

#include "broker/http/node_health.h"
#include "tests/sim/broker.h"
#include "tests/sim/brokers.h"
#include "tests/sim/ghost.h"
#include "tests/sim/tier.h"

enum { STEP_US = 100000, TIMEOUT_US = 120000000 };

void mistakes_begin(struct world *world)
{
    if (plan_has(&world->plan, WITH_WRONG_VOLUMES))
        volumes_begin(world);
}

void mistakes_end(struct world *world)
{
    if (world->truth->volumes)
        volumes_end(world);
}

void mistakes_ending(struct world *world, get_well_function *get_well)
{
    if (world->truth->volumes)
        volumes_ending(world, get_well);
}

void mistakes_free(struct world *world)
{
    volumes_free(world);
}

/* The metadata has a volume of its own, so that the mistakes can strike every broker at once. */
void mistakes_settings(const struct machine *machine, struct buf *out)
{
    if (plan_has(&machine->world->plan, WITH_WRONG_VOLUMES))
        buf_printf(out, "metadata.log.dir=/meta\n");
}

bool mistakes_explain_exit(const struct machine *machine)
{
    return volumes_are_foreign(machine);
}

/* ---- the operator ---- */

void mistakes_write_for(struct world *world, int64_t us)
{
    world->quiet = false;
    world_run(world, world->now_us + us);
    world->quiet = true;
}

struct machine *mistakes_any_broker(struct world *world)
{
    return &world->machines[world->plan.nodes - (int)world_draw(world, (uint64_t)world->plan.brokers)];
}

void mistakes_take_down(struct machine *machine, bool is_clean)
{
    struct world *world = machine->world;
    machine->stays_down = true;
    if (is_clean)
        broker_stop(machine);

    for (int64_t until_us = world->now_us + TIMEOUT_US;
         is_clean && machine->process && world->now_us < until_us;)
        world_run(world, world->now_us + STEP_US);
    process_kill(machine);
}

void mistakes_start(struct machine *machine)
{
    machine->stays_down = false;
    if (!machine->process)
        timer_set(&machine->world->events, &machine->start, machine->world->now_us + 1);
}

static const struct meta_partition *state_of(const struct world *world, struct place place)
{
    return topic_partition(image_topic_by_id(brokers_image(world), place.topic_id), place.index);
}

/* Every broker of it is in service with the process that runs. */
static bool are_back(const struct world *world, const struct meta_partition *state)
{
    for (int32_t i = 0; i < state->replicas.count; i++) {
        const struct meta_broker *broker = image_broker(brokers_image(world), state->replicas.ids[i]);
        const struct node *node = broker_node(&world->machines[state->replicas.ids[i]]);
        if (!broker || broker->fenced || !node || node->replicas.broker_epoch != broker->epoch)
            return false;
    }
    return true;
}

static void request_election(struct world *world, const struct meta_partition *state)
{
    struct ghost ghost;
    int32_t index = state->index;
    const char *name = image_topic_by_id(brokers_image(world), state->topic_id)->name;
    world_say(world, "--- the operator accepts the loss in %s-%d", name, index);

    ghost_init(&ghost, mistakes_any_broker(world), BROKER_PORT);
    struct elect_leaders_request_topic_partition asked = {arena_str(&ghost.arena, str_of(name)), {&index, 1}};
    struct elect_leaders_request request = {
        .election_type = 1, .topic_partitions = {&asked, 1}, .timeout_ms = 1000};
    ghost_is_refused(&ghost, (struct call){.key = API_ELECT_LEADERS, .version = 2}, &request, KE_NONE);
    ghost_free(&ghost);
}

void mistakes_accept_loss(struct world *world, struct place place)
{
    for (int64_t until_us = world->now_us + TIMEOUT_US; world->now_us < until_us;) {
        const struct meta_partition *state = state_of(world, place);
        if (!state || (are_back(world, state) && state->leader >= 0))
            return;

        if (are_back(world, state))
            request_election(world, state);
        world_run(world, world->now_us + STEP_US);
    }
}

/* ---- X1 ---- */

/* A leader without the records is not offline, so `cairn doctor` has no reason to fail. */
void mistakes_watch(const struct machine *machine, const struct partition *partition,
                    const struct history *history)
{
    const struct world *world = machine->world;
    if (!volumes_are_wrong(world) || partition->role != PARTITION_LEADER || history->mirrored)
        return;

    bool is_latest = (size_t)partition->state.leader_epoch + 1 >= history->leaders.count;
    if (is_latest && partition->log->end_offset < history->end)
        world_fail(world, "X1", "%s: after a mistake %s leads with %lld of %lld acknowledged records",
                   history->name, machine->host, (long long)partition->log->end_offset,
                   (long long)history->end);
}

static bool waits_for_directory(const struct meta_partition *state)
{
    for (int32_t i = 0; state->leader < 0 && i < state->blank.count; i++) {
        struct replica_directory directory = replica_directory_of(state, state->blank.ids[i]);
        if (directory_is_recorded(directory) && !directory.is_filling)
            return true;
    }
    return false;
}

static void check_doctor(const struct world *world, const struct node *node, const char *topic, int32_t index)
{
    struct arena arena = {0};
    struct describe_node_response *response = wire_new(&arena, describe_node_response);
    directory_health_describe(node->admin, &arena, response);

    if (response->findings.count == 0)
        world_fail(world, "X1",
                   "%s-%d is offline after a mistake, and n%d names no directory to `cairn doctor`", topic,
                   index, node->runtime.id);
    arena_free(&arena);
}

void mistakes_check_offline(struct world *world)
{
    const struct node *node = broker_node(mistakes_any_broker(world));
    const struct topic *topic;

    for (size_t at = 0; node && map_next(&node->view.image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (waits_for_directory(&topic->partitions[i])) {
                check_doctor(world, node, topic->name, i);
                return;
            }
}
