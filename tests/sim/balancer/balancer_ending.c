/*
 * balancer_ending.c - the end of the faults, and then one task of an operator; see balancer.h.
 *
 * Each task begins with a cluster that is well and at rest, so that every move is due to the task.
 */
#include "tests/sim/balancer/balancer.h"

#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/faults.h"

enum { WRITING_US = 10000000 }; /* Throttled replicas can take minutes to catch up with a load. */

struct task {
    struct balancer_truth *truth;
    struct world *world;
    void (*get_well)(struct world *world);
    int id; /* Of the broker that it is about. */
};

static void run_for(struct world *world, int64_t us)
{
    world_run(world, world->now_us + us);
}

static void write_for(struct world *world, int64_t us)
{
    world->quiet = false;
    run_for(world, us);
    world->quiet = true;
}

static int64_t threshold_us(const struct world *world)
{
    return (int64_t)world->plan.balancer.threshold_ms * 1000;
}

static void demand(struct balancer_truth *truth, struct alter_balancer_request request)
{
    if (!balancer_admin_ask(truth, request))
        world_fail(truth->world, "A1", "AlterBalancer refuses the action %d in a calm cluster: %s",
                   request.action, truth->admin.message);
}

static struct alter_balancer_request request_for(enum balancer_action action, int id)
{
    return (struct alter_balancer_request){.action = (int8_t)action, .broker_id = id, .topic = STR("")};
}

/* ---- taking everything back ---- */

static bool has_planned_factor(const struct world *world, const struct topic *topic)
{
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (meta_target(&topic->partitions[i]).count != world->plan.replicas)
            return false;
    return !image_wanted_factor(brokers_image(world), str_of(topic->name));
}

static void end_holds(struct balancer_truth *truth)
{
    const struct image *image = brokers_image(truth->world);

    demand(truth, request_for(BALANCER_RESUME, -1));
    for (int id = 1; id <= truth->world->plan.nodes; id++)
        if (image_broker(image, id) && image_broker(image, id)->repairs_held_until_ms)
            balancer_admin_ask(truth, request_for(BALANCER_END_MAINTENANCE, id));
}

/* A removed broker that starts again stays empty until its removal is cancelled. */
static void await_registrations(struct world *world)
{
    int64_t until_us = world->now_us + BALANCER_PATIENCE_US;
    for (int id = world->plan.nodes - world->plan.brokers + 1; id <= world->plan.nodes; id++)
        while (!image_broker_alive(brokers_image(world), id) && world->now_us < until_us)
            run_for(world, BALANCER_STEP_US);
}

static void restore(const struct task *task)
{
    struct balancer_truth *truth = task->truth;
    struct world *world = task->world;
    const struct image *image = brokers_image(world);

    balancer_disks_enlarge(truth);
    balancer_faults_mend(truth);
    await_registrations(world);
    for (int id = 1; id <= world->plan.nodes; id++)
        if (image_broker(image, id) && image_broker(image, id)->removing)
            balancer_admin_ask(truth, request_for(BALANCER_CANCEL_REMOVAL, id));
    balancer_goals_await(truth);

    for (int i = 0; i < world->plan.topics; i++) {
        const struct topic *topic = image_topic(image, str_of(plan_topic(i)));
        if (topic && !has_planned_factor(world, topic))
            demand(truth, (struct alter_balancer_request){.action = BALANCER_SET_REPLICATION,
                                                          .topic = str_of(plan_topic(i)),
                                                          .replication_factor = world->plan.replicas});
    }
    balancer_goals_await(truth);
    task->get_well(world);

    balancer_goals_await_rest(truth);
    task->get_well(world);
    balancer_goals_check_spread(truth);
    balancer_admin_check_status(truth);
}

/* ---- the tasks ---- */

static void kill_controller(struct world *world)
{
    struct machine *controller = balancer_faults_controller(world);
    if (!controller || !faults_may_kill(world))
        return;

    world_say(world, "--- the controller %s is killed", controller->host);
    process_kill(controller);
}

static void lose(const struct task *task)
{
    balancer_faults_lose(task->truth, task->id);
    process_kill(&task->world->machines[task->id]);
}

/* The controller fails before the repair or during it. */
static void lose_broker(const struct task *task)
{
    struct world *world = task->world;
    int64_t noticed_us = (int64_t)world->plan.session_ms * 1000;

    lose(task);
    write_for(world, world_between(world, 1, noticed_us + threshold_us(world) * 3 / 2));
    kill_controller(world);
    balancer_goals_await(task->truth);
}

static void remove_broker(const struct task *task)
{
    struct world *world = task->world;

    demand(task->truth, request_for(BALANCER_REMOVE_BROKER, task->id));
    if (!image_broker(brokers_image(world), task->id)->removing)
        world_fail(world, "A1", "the removal of n%d is acknowledged and not committed", task->id);

    write_for(world, world_between(world, 1, threshold_us(world)));
    if (world_draw(world, 2))
        kill_controller(world);
    balancer_goals_await(task->truth);

    balancer_faults_lose(task->truth, task->id);
    broker_stop(&world->machines[task->id]);
    balancer_goals_await(task->truth);
}

static void check_leaders_moved(const struct world *world, int id)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&brokers_image(world)->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (topic->partitions[i].leader == id && topic->partitions[i].isr.count > 1)
                world_fail(world, "A1", "n%d is in maintenance, and still leads %s-%d", id, topic->name, i);
}

/* A hold ends by the agreed time, which can go back an hour when a node's clock stops counting. */
static int64_t hold_left_ms(const struct task *task)
{
    const struct world *world = task->world;
    int64_t skew_ms = INT64_MAX;
    for (int id = 1; id <= world->plan.nodes; id++)
        if (id != task->id && world->machines[id].skew_ms < skew_ms)
            skew_ms = world->machines[id].skew_ms;

    int64_t until_ms = image_broker(brokers_image(task->world), task->id)->repairs_held_until_ms;
    return until_ms - world_wall_ms(world) - skew_ms;
}

/* The broker is down for longer than the threshold. It returns during the hold, or not at all. */
static void maintain_broker(const struct task *task)
{
    struct world *world = task->world;
    struct alter_balancer_request request = request_for(BALANCER_BEGIN_MAINTENANCE, task->id);
    int64_t down_us = balancer_goals_rest_us(world);

    request.duration_ms = (down_us + threshold_us(world)) / 1000;
    if (!balancer_admin_ask(task->truth, request)) {
        request.force = true;
        demand(task->truth, request);
    }
    check_leaders_moved(world, task->id);

    balancer_faults_lose(task->truth, task->id);
    broker_stop(&world->machines[task->id]);
    write_for(world, threshold_us(world));
    run_for(world, down_us - threshold_us(world));
    if (world_draw(world, 2) && !excused(hold_left_ms(task) > request.duration_ms,
                                         "B1: a clock that is behind may prolong a maintenance"))
        balancer_goals_await(task->truth);
    end_holds(task->truth);
}

/* Returns false if the broker was fenced for so long that a repair is allowed. */
static bool restart(const struct task *task, int id, int64_t quiet_us)
{
    struct world *world = task->world;
    struct machine *machine = &world->machines[id];
    int64_t until_us = world->now_us + BALANCER_PATIENCE_US;
    bool is_broker = id > world->plan.nodes - world->plan.brokers;

    machine->stays_down = true;
    broker_stop(machine);
    while (machine->process && world->now_us < until_us)
        run_for(world, BALANCER_STEP_US / 10);
    machine->stays_down = false;
    timer_set(&world->events, &machine->start,
              world->now_us + world_between(world, 1, threshold_us(world) / 2));

    do {
        run_for(world, BALANCER_STEP_US / 10);
        world->quiet |= world->now_us > quiet_us;
        if (world->now_us > until_us)
            world_fail(world, "P15", "the cluster does not recover from a restart of %s", machine->host);
        if (is_broker &&
            world->now_us - task->truth->brokers[id].alive_us > threshold_us(world) - BALANCER_STEP_US)
            return false;
    } while (!truth_is_redundant(world) || (is_broker && !image_broker_alive(brokers_image(world), id)));
    return true;
}

/* Clients go on at first, unless their records or their changes of topics could be a reason to move. */
static void roll(const struct task *task)
{
    struct world *world = task->world;
    int64_t quiet_us = world->now_us + WRITING_US;
    bool is_in_time = true;

    task->truth->is_rolling = true;
    task->truth->bytes_at_roll = balancer_disks_used(world);
    task->truth->records_at_roll = balancer_records_written(world);
    world->quiet = world->plan.balancer.evens_any_load || world->plan.admin;
    for (int id = 1; id <= world->plan.nodes && is_in_time; id++)
        is_in_time = restart(task, id, quiet_us);
    world->quiet = true;

    if (is_in_time)
        run_for(world, balancer_goals_rest_us(world));
    else
        excuses_note("B3: a rolling restart outlasted the threshold");
    world_say(world, "--- the rolling restart %s", is_in_time ? "has ended" : "took too long");
    task->truth->is_rolling = false;
}

/* The controller has to know the new sizes before anything gives it a reason to move. */
static void fill_disks(const struct task *task)
{
    struct balancer_truth *truth = task->truth;
    struct world *world = task->world;

    balancer_disks_tighten(truth);
    balancer_goals_await_rest(truth);
    balancer_disks_note_sizes(truth);
    balancer_goals_await_rest(truth);

    uint64_t way = world->plan.balancer.is_enabled ? world_draw(world, 3) : 0;
    if (way == 0)
        balancer_admin_ask(truth, request_for(BALANCER_REMOVE_BROKER, task->id));
    else if (way == 1)
        balancer_disks_crowd(truth, task->id);
    else
        lose(task);
    run_for(world, (int64_t)world->plan.session_ms * 1000);
    balancer_goals_await_rest(truth);
}

void balancer_ending(struct world *world, void (*get_well)(struct world *world))
{
    static void (*const tasks[])(const struct task *task) = {lose_broker, remove_broker, maintain_broker,
                                                             roll, fill_disks};
    struct task task = {world->truth->balancer, world, get_well, 0};
    if (!task.truth)
        return;

    balancer_disks_enlarge(task.truth);
    balancer_admin_await_late(task.truth);
    end_holds(task.truth);
    balancer_goals_await(task.truth);
    restore(&task);

    /* The only voter cannot be spared. */
    do
        task.id = world->plan.nodes - (int)world_draw(world, (uint64_t)world->plan.brokers);
    while (task.id == 1 && world->plan.controllers == 1);

    if (!faults_may_kill(world))
        return;
    tasks[world_draw(world, countof(tasks))](&task);
    restore(&task);
}
