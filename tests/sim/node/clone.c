/*
 * clone.c - a second process with a broker's id, on a machine of its own; see mistakes.h.
 *
 * It is the real code, with a copy of the broker's disk or an empty one. A supervisor starts it again
 * whenever it exits, also while the broker itself restarts. No checker looks into it: it must never get that
 * far.
 */
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/node/mistakes.h"

#include <stdio.h>

enum { STEP_US = 100000, REFUSAL_US = 90000000, RESTART_US = 4000000, CLONE_HOST_NUMBER = 99 };

struct clone {
    struct process process; /* First. */
    struct config config;
    struct node *node;
};

static void turn(struct process *process)
{
    struct node *node = ((struct clone *)(void *)process)->node;
    timers_fire(&node->runtime.timers, process_now_ms(process));
    if (!node->runtime.failed)
        node_settle(node);

    if (node->replicas.broker_epoch >= 0)
        world_fail(process->world, "X1", "a clone of n%d is registered, and takes over its replicas",
                   node->runtime.id);
    process->dead |= node->runtime.failed;
}

static int64_t next_ms(const struct process *process)
{
    return node_next_ms(((const struct clone *)(const void *)process)->node);
}

static void destroy(struct process *process)
{
    struct clone *clone = (struct clone *)(void *)process;
    if (clone->node)
        node_destroy(clone->node);
    config_free(&clone->config);
    mem_free(clone);
}

static void ignore_loop(struct process *process, int number, bool settled)
{
    (void)process;
    (void)number;
    (void)settled;
}

static void ignore_end(struct machine *machine)
{
    (void)machine;
}

static const struct process_ops ops = {
    .turn = turn, .next_ms = next_ms, .destroy = destroy, .loop_ran = ignore_loop};

static void start(struct machine *machine, const struct machine *original)
{
    struct clone *clone = mem_zalloc(sizeof *clone);
    struct buf settings = {0}, why = {0};
    world_say(machine->world, "%s starts as a clone of %s", machine->host, original->host);

    broker_settings(original, &settings);
    buf_printf(&settings, "listeners=PLAINTEXT://%s:%d", machine->host, BROKER_PORT);
    if (original->number <= machine->world->plan.controllers)
        buf_printf(&settings, ",CONTROLLER://%s:%d", machine->host, CONTROLLER_PORT);
    buf_printf(&settings, "\n");

    process_start(&clone->process, machine, &ops);
    verify(!config_parse(&clone->config, (struct str){(char *)settings.data, (int32_t)settings.size}, &why));
    clone->process.dead = node_create(&clone->process.env, &clone->config, &clone->node, &why) != OK;
    process_reap(machine);

    buf_free(&settings);
    buf_free(&why);
}

static void copy_disk(struct machine *machine, const struct machine *original)
{
    const struct inode *volume;
    struct str name;

    for (size_t at = 0; map_next_key(&original->disk.root->names, &at, &name, &volume);) {
        char path[SEGMENT_PATH_MAX];
        snprintf(path, sizeof path, "/%.*s", STR_ARG(name));
        sim_disk_replace(&machine->disk, path, sim_disk_copy(&machine->disk, volume));
    }
}

static void wait_for_refusal(struct machine *machine, const struct machine *original)
{
    struct world *world = machine->world;
    int64_t until_us = world->now_us + REFUSAL_US;

    start(machine, original);
    while (machine->process && world->now_us < until_us)
        mistakes_write_for(world, STEP_US);
    if (machine->process)
        world_fail(world, "X1", "a clone of %s does not give up", original->host);
}

static void restart_original(struct machine *machine, struct machine *original)
{
    struct world *world = machine->world;
    mistakes_take_down(original, world_draw(world, 2));

    for (int64_t until_us = world->now_us + world_between(world, 1, RESTART_US); world->now_us < until_us;) {
        if (!machine->process)
            start(machine, original);
        world_run(world, world->now_us + STEP_US);
    }
    mistakes_start(original);
}

void clone_ending(struct world *world, get_well_function *get_well)
{
    struct machine *original = mistakes_any_broker(world);

    /* A clone of the only voter is a quorum by itself, which no node of the cluster ever contacts. */
    if (world->machine_count == MACHINES_MAX || (world->plan.controllers == 1 && original->number == 1)) {
        excuses_note("X1: no clone, as it would be of the only voter, or no machine is free");
        return;
    }

    get_well(world);
    struct machine *machine = &world->machines[world->machine_count + 1];
    *machine = (struct machine){
        .world = world, .number = world->machine_count + 1, .powered = true, .on_end = ignore_end};
    snprintf(machine->host, sizeof machine->host, "c%d", CLONE_HOST_NUMBER);
    sim_disk_init(&machine->disk, machine);
    if (world_draw(world, 2))
        copy_disk(machine, original);

    wait_for_refusal(machine, original);
    restart_original(machine, original);
    get_well(world);

    process_kill(machine);
    sim_disk_free(&machine->disk);
    world_exercise(world, WITH_CLONED_NODE);
}
