/*
 * outages.c - machines go down and come back, and time passes meanwhile; see ordinary.h.
 *
 * An outage strikes one machine, one voter after another, a majority of the voters, or all machines. Power is
 * cut only where faults.h allows it; otherwise the process crashes. On the calm cluster a bare majority of
 * the voters returns first, and has to serve without the others (H1).
 *
 * TIME. A long downtime and a step ahead both add to world->gap_ms, which moves the clients' clocks too. The
 * checkers need that time never to fall, so a step back changes only the skew of all nodes.
 */
#include "broker/base/metadata/time_gaps.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/faults.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/ordinary/ordinary.h"

enum { STEP_US = 50000, GRACE_US = 10000000, DOWN_US = 3000000, BETWEEN_US = 12000000 };
enum { WRITING_US = 1000000, ELECTION_US = 60000000, CALM_OUTAGES_MAX = 3 };

/* Brokers reject records from more than an hour ahead. */
enum { MINUTE_MS = 60 * 1000, HOUR_MS = 60 * MINUTE_MS, DAY_MS = 24 * HOUR_MS, BEHIND_MS_MAX = HOUR_MS / 2 };

enum ending {
    ENDING_RESTART,   /* SIGTERM. */
    ENDING_REBOOT,    /* SIGTERM, and the kernel writes its page cache back. A pod that moves is the same. */
    ENDING_CRASH,     /* SIGKILL. */
    ENDING_CONTAINER, /* SIGKILL, and the next process finds the same page cache in a new place. */
    ENDING_POWER_CUT,
    ENDINGS,
};

enum extent { EXTENT_ONE, EXTENT_VOTER_AFTER_VOTER, EXTENT_MAJORITY, EXTENT_ALL, EXTENTS };

struct outage {
    struct world *world;
    int order[MACHINES_MAX];        /* The nodes in a random order, with the voters first. */
    bool is_down[MACHINES_MAX + 1]; /* By number: this outage keeps it down. */
};

static void run_for(struct world *world, int64_t us)
{
    world_run(world, world->now_us + us);
}

static int majority_of(const struct plan *plan)
{
    return plan->controllers / 2 + 1;
}

static void shuffle(struct world *world, int *numbers, int count)
{
    for (int i = count - 1; i > 0; i--) {
        int other = (int)world_draw(world, (uint64_t)i + 1), number = numbers[i];
        numbers[i] = numbers[other];
        numbers[other] = number;
    }
}

static void draw_order(struct outage *outage)
{
    const struct plan *plan = &outage->world->plan;
    for (int i = 0; i < plan->nodes; i++)
        outage->order[i] = i + 1;

    shuffle(outage->world, outage->order, plan->controllers);
    shuffle(outage->world, outage->order + plan->controllers, plan->nodes - plan->controllers);
}

/* ---- time ---- */

static void pass_time(struct world *world)
{
    static const int64_t most_ms[] = {10 * MINUTE_MS, 3 * HOUR_MS, 3 * DAY_MS, INT64_C(28) * DAY_MS};
    int64_t ms = world_between(world, MINUTE_MS, most_ms[world_draw(world, countof(most_ms))]);

    /* A cluster that forms later has seen no gap, and rightly forgets a producer of older records. */
    if (excused(!image_time_gaps(brokers_image(world)).recorded_ms,
                "I2: no time passes before the cluster forms"))
        return;

    world_say(world, "--- all clocks advance by %lld s", (long long)ms / 1000);
    world->gap_ms += ms;
}

static void step_back(struct world *world)
{
    int64_t room_ms = BEHIND_MS_MAX + world->machines[1].skew_ms;
    if (room_ms <= 0 || excused(world->plan.backup.seed, "V2: no clock steps back beside a backup"))
        return;

    int64_t ms = world_between(world, 1, world_draw(world, 2) ? room_ms : 1 + room_ms / 100);
    world_say(world, "--- the clocks of all nodes step back by %lld ms", (long long)ms);
    for (int i = 1; i <= world->plan.nodes; i++)
        world->machines[i].skew_ms -= ms;
}

static void step_clocks(struct world *world)
{
    if (world_draw(world, 2))
        pass_time(world);
    else
        step_back(world);
}

/* ---- going down ---- */

static void await_exits(struct world *world, const int *numbers, int count)
{
    int64_t until_us = world->now_us + GRACE_US;
    for (int i = 0; i < count; i++)
        while (world->machines[numbers[i]].process && world->now_us < until_us)
            run_for(world, STEP_US);
}

static void end_node(struct machine *machine, enum ending ending)
{
    if (ending == ENDING_POWER_CUT)
        faults_crash(machine, true);
    process_kill(machine);

    if (ending == ENDING_CONTAINER)
        machine->disk.reboots++;
    if (ending == ENDING_REBOOT) {
        sim_disk_write_back(&machine->disk);
        machine_power_off(machine);
    }
}

/* A node that something else keeps down is left to that. */
static void take_down(struct outage *outage, const int *wanted, int wanted_count)
{
    static const char *const names[ENDINGS] = {"restart", "reboot", "crash", "new container", "power cut"};
    struct world *world = outage->world;
    enum ending ending = (enum ending)world_draw(world, ENDINGS);
    bool is_orderly = ending == ENDING_RESTART || ending == ENDING_REBOOT;
    int numbers[MACHINES_MAX], count = 0;
    if (!faults_may_kill(world))
        return;

    for (int i = 0; i < wanted_count; i++)
        if (!world->machines[wanted[i]].stays_down)
            numbers[count++] = wanted[i];
    if (ending == ENDING_POWER_CUT && count > 1 && !world->plan.flush)
        ending = ENDING_CRASH;

    for (int i = 0; i < count; i++) {
        struct machine *machine = &world->machines[numbers[i]];
        world_say(world, "--- outage of %s: %s", machine->host, names[ending]);
        outage->is_down[machine->number] = machine->stays_down = true;
        if (is_orderly)
            broker_stop(machine);
    }

    if (is_orderly)
        await_exits(world, numbers, count);
    for (int i = 0; i < count; i++)
        end_node(&world->machines[numbers[i]], ending);
}

static void begin_outage(struct outage *outage)
{
    struct world *world = outage->world;
    const struct plan *plan = &world->plan;
    enum extent extent = (enum extent)world_draw(world, EXTENTS);
    draw_order(outage);

    if (extent == EXTENT_ONE) {
        take_down(outage, &outage->order[world_draw(world, (uint64_t)plan->nodes)], 1);
    } else if (extent == EXTENT_VOTER_AFTER_VOTER) {
        for (int i = 0; i < majority_of(plan); i++) {
            take_down(outage, &outage->order[i], 1);
            run_for(world, world_between(world, 1, DOWN_US));
        }
    } else {
        take_down(outage, outage->order, extent == EXTENT_ALL ? plan->nodes : majority_of(plan));
    }

    run_for(world, world_between(world, 1, DOWN_US));
    if (world_draw(world, extent == EXTENT_ALL ? 2 : 6) == 0)
        pass_time(world);
}

/* ---- coming back ---- */

static void bring_back(struct outage *outage, int number)
{
    if (!outage->is_down[number])
        return;

    outage->is_down[number] = false;
    mistakes_start(&outage->world->machines[number]);
}

static void end_outage(struct outage *outage)
{
    struct world *world = outage->world;
    bool is_at_once = world_draw(world, 2);
    shuffle(world, outage->order, world->plan.nodes);

    for (int i = 0; i < world->plan.nodes; i++) {
        if (!is_at_once && outage->is_down[outage->order[i]])
            run_for(world, world_between(world, 1, DOWN_US / 2));
        bring_back(outage, outage->order[i]);
    }
}

/* ---- H1 ---- */

/* Any voters will do, also those that were the first to go down. */
static void bring_majority_back(struct outage *outage)
{
    struct world *world = outage->world;
    int missing = majority_of(&world->plan);
    for (int number = 1; number <= world->plan.controllers; number++)
        missing -= !outage->is_down[number];

    draw_order(outage);
    for (int i = 0; missing > 0; i++) {
        missing -= outage->is_down[outage->order[i]];
        bring_back(outage, outage->order[i]);
    }

    /* A broker without a vote has to find the new controller. */
    if (world->plan.nodes > world->plan.controllers)
        bring_back(outage, outage->order[world->plan.controllers]);
}

static bool is_in_service(const struct world *world, const struct node *node)
{
    const struct meta_broker *broker = image_broker(brokers_image(world), node->runtime.id);
    return broker && !broker->fenced && broker->epoch == node->replicas.broker_epoch;
}

/* A replica that confirms only what is on its disk may lead after a power cut. */
static bool has_leaders(const struct outage *outage)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&brokers_image(outage->world)->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *state = &topic->partitions[i];
            int32_t running = 0;
            for (int32_t r = 0; r < state->replicas.count; r++)
                running += broker_node(&outage->world->machines[state->replicas.ids[r]]) != NULL;

            bool has_one = state->leader > 0 && !outage->is_down[state->leader];
            if (!has_one && running > state->replicas.count - outage->world->plan.min_isr)
                return false;
        }
    return true;
}

/* Returns what is missing, or NULL. */
static const char *missing_service(const struct outage *outage)
{
    const struct world *world = outage->world;
    bool has_controller = false, has_brokers = true;

    for (int number = 1; number <= world->plan.nodes; number++) {
        const struct node *node = broker_node(&world->machines[number]);
        if (outage->is_down[number])
            continue;
        if (!node)
            return "a node does not start";

        has_controller |= node->quorum.controller != NULL;
        has_brokers &= !node->runtime.roles.broker || is_in_service(world, node);
    }

    if (!has_controller)
        return "there is no active controller";
    if (!has_brokers)
        return "a running broker is not registered and unfenced";

    bool is_durable = plan_has(&world->plan, WITH_DURABLE) && world->plan.flush;
    return !is_durable || has_leaders(outage) ? NULL : "a partition with enough replicas has no leader";
}

static void await_service(const struct outage *outage)
{
    struct world *world = outage->world;
    int64_t until_us = world->now_us + ELECTION_US;
    world_say(world, "--- a majority of the voters is up");

    for (const char *missing; (missing = missing_service(outage)); run_for(world, STEP_US))
        if (world->now_us > until_us)
            world_fail(world, "H1", "a majority of the voters has been up for %d s, and %s",
                       ELECTION_US / 1000000, missing);
}

/* ---- the course of a seed ---- */

void outages_run(struct world *world, int64_t until_us)
{
    while (ordinary_is_on(world)) {
        int64_t next_us = world->now_us + world_between(world, 1, BETWEEN_US);
        if (next_us > until_us)
            break;

        struct outage outage = {.world = world};
        world_run(world, next_us);
        if (world_draw(world, 4) == 0) {
            step_clocks(world);
        } else {
            begin_outage(&outage);
            end_outage(&outage);
        }
    }

    if (until_us >= world->now_us)
        world_run(world, until_us);
}

void outages_ending(struct world *world, void (*get_well)(struct world *world))
{
    if (!ordinary_is_on(world))
        return;

    for (int64_t left = world_between(world, 1, CALM_OUTAGES_MAX); left > 0; left--) {
        struct outage outage = {.world = world};
        world->quiet = false;
        run_for(world, world_between(world, 1, WRITING_US));
        if (world_draw(world, 4) == 0)
            step_clocks(world);

        begin_outage(&outage);
        world->quiet = true;
        bring_majority_back(&outage);
        await_service(&outage);

        mistakes_write_for(world, WRITING_US);
        end_outage(&outage);
        get_well(world);
        doctor_check(world);
    }
}
