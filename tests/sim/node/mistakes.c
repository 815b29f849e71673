/* mistakes.c - see mistakes.h. */
#include "tests/sim/node/mistakes.h"

#include "broker/base/metadata/clock_record.h"
#include "broker/base/metadata/rules.h"
#include "broker/core/replica/aside.h"
#include "broker/front/health/node_health.h"
#include "broker/front/http/admin.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/controller/ghost.h"
#include "tests/sim/excuses.h"
#include "tests/sim/faults.h"

enum { STEP_US = 100000, TIMEOUT_US = 120000000, SETTLED_US = 1000000 };

#define MONTH_MS (INT64_C(30) * 24 * 60 * 60 * 1000)

/* ---- a wrong clock ---- */

static bool knows_several_nodes(const struct world *world)
{
    int count = 0;
    for (int id = 1; id <= world->plan.nodes; id++)
        count += node_has_report(brokers_image(world), id);
    return count > 1;
}

/* The checkers of the stores and of full disks go by the true time, which a single node cannot know. */
static bool may_step_alone(const struct world *world)
{
    const struct plan *plan = &world->plan;
    bool has_store = plan_has(plan, WITH_TIERS) || plan_has(plan, WITH_BACKUP) || plan_has(plan, WITH_TABLES);
    return plan->nodes == 1 && !has_store && !plan_has(plan, WITH_FULL_DISKS) &&
           image_recorded_ms(brokers_image(world));
}

/* Nothing outvotes the clock of the only node, also not one that has yet to register. Its step is a gap. */
static void on_wrong_clock(struct timer *timer)
{
    struct world *world = container_of(timer, struct truth, wrong_clock)->world;
    if (!knows_several_nodes(world) && !may_step_alone(world)) {
        excuses_note("D1: no wrong clock while one node has a store, a full disk or others to come");
        if (world->plan.nodes > 1)
            timer_set(&world->events, timer, world->now_us + SETTLED_US);
        return;
    }

    struct machine *machine = &world->machines[1 + world_draw(world, (uint64_t)world->plan.nodes)];
    bool boots = world_draw(world, 2) && faults_may_kill(world);
    world_say(world, "--- %s %s a month ahead", machine->host, boots ? "boots with its clock" : "jumps");
    if (boots)
        process_kill(machine);
    machine->wrong_clock_ms = MONTH_MS;
    world->truth->wrong_clock_us = world->now_us;
    world_exercise(world, WITH_WRONG_CLOCK);
}

static void correct_clocks(struct world *world)
{
    timer_cancel(&world->events, &world->truth->wrong_clock);
    for (int i = 1; i <= world->plan.nodes; i++)
        world->machines[i].wrong_clock_ms = 0;
}

int64_t mistakes_wall_ms(const struct machine *machine)
{
    const struct world *world = machine->world;
    int64_t skew_ms = machine->skew_ms;

    /* A gap shields only what is older. The clients' clocks are right, so all their records seem to be. */
    int64_t since_step_ms = (world->now_us - world->truth->wrong_clock_us + 999) / 1000;
    if (world->plan.nodes == 1 && since_step_ms >= world->plan.retention_ms)
        return world_wall_ms(world) + skew_ms + machine->wrong_clock_ms;

    for (int i = 1; machine->wrong_clock_ms && i <= world->plan.nodes; i++)
        if (world->machines[i].skew_ms > skew_ms)
            skew_ms = world->machines[i].skew_ms;
    return world_wall_ms(world) + skew_ms;
}

/* ---- all of them ---- */

void mistakes_begin(struct world *world)
{
    if (plan_has(&world->plan, WITH_WRONG_VOLUMES))
        volumes_begin(world);
    if (plan_has(&world->plan, WITH_DIFFERING_FILE))
        files_begin(world);

    world->truth->wrong_clock.fire = on_wrong_clock;
    if (plan_has(&world->plan, WITH_WRONG_CLOCK))
        timer_set(&world->events, &world->truth->wrong_clock,
                  world_between(world, SETTLED_US, (int64_t)world->plan.chaos_ms * 1000));
}

void mistakes_end(struct world *world)
{
    if (world->truth->volumes)
        volumes_end(world);
    if (world->truth->files)
        files_end(world);
    correct_clocks(world);
}

void mistakes_ending(struct world *world, get_well_function *get_well)
{
    if (world->truth->volumes)
        volumes_ending(world, get_well);
    if (world->truth->volumes)
        old_metadata_ending(world, get_well);
    if (world->truth->files)
        files_ending(world, get_well);
    if (plan_has(&world->plan, WITH_CLONED_NODE))
        clone_ending(world, get_well);
}

void mistakes_free(struct world *world)
{
    mem_free(world->truth->volumes);
    mem_free(world->truth->files);
}

void mistakes_settings(const struct machine *machine, struct buf *out)
{
    /* The metadata has a volume of its own, so that a mistake can strike every broker at once. */
    if (plan_has(&machine->world->plan, WITH_WRONG_VOLUMES))
        buf_printf(out, "metadata.log.dir=/meta\n");

    /* A later timestamp would roll the internal topics' segments, and the cleaner would run in any plan. */
    if (plan_has(&machine->world->plan, WITH_WRONG_CLOCK) && !machine->world->plan.compact) {
        excuses_note("I5: a wrong clock rolls no segment in a plan without compaction");
        buf_printf(out, "log.roll.ms=%lld\n", (long long)(2 * MONTH_MS));
    }
    if (machine->world->truth->files)
        files_settings(machine, out);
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
    if (!volumes_are_wrong(world) || partition->role != PARTITION_LEADER ||
        excused(history->mirrored, "X1: the partition is mirrored"))
        return;

    bool is_latest = (size_t)partition->state.leader_epoch + 1 >= history->leaders.count;
    if (is_latest && partition->log->end_offset < history->end)
        world_fail(world, "X1", "%s: after a mistake %s leads with %lld of %lld acknowledged records",
                   history->name, machine->host, (long long)partition->log->end_offset,
                   (long long)history->end);
}

/* Records that are fetched again are compared later, and `cairn doctor` fails for all others. */
void mistakes_check_set_aside(const struct machine *machine, const struct partition *partition,
                              int64_t watermark)
{
    const struct asides *asides = &partition->replicas->asides;
    if (partition->log->end_offset >= watermark)
        return;

    for (size_t i = 0; i < asides->list.count; i++) {
        const struct aside *aside = asides->list.items[i];
        const struct aside_manifest *kept = &aside->manifest;
        bool has_last = uuid_eq(kept->topic_id, partition->topic_id) && kept->first_offset < watermark &&
                        kept->end_offset >= watermark;
        if (has_last && kept->state != ASIDE_UNCOMMITTED && sim_disk_find(&machine->disk, aside->path))
            return;
    }
    world_fail(machine->world, "X1", "%s-%d: %s erases the committed records from %lld to %lld",
               partition->topic, partition->index, machine->host, (long long)partition->log->end_offset,
               (long long)watermark);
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
    directory_health_describe(&node->admin->health, &arena, response);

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
