/* process.c - turns, jobs and the end of a process; see world.h. */
#include "tests/sim/loops.h"
#include "tests/sim/node/disk_calls.h"
#include "tests/sim/node/moves.h"
#include "tests/sim/tier/store.h"
#include "tests/sim/world.h"

#include <stdio.h>

enum { MOST_ALONE = 50000 }; /* Turns. Who hears nothing has little to do. */

struct task {
    struct list link; /* First. In process->tasks or finished. */
    struct timer timer;
    struct process *process;
    struct job *job;
    int loop;
    bool worked;
};

/* ---- what the environment gives ---- */

static struct process *own(struct env *env)
{
    return process_of(env);
}

int64_t process_now_ms(const struct process *process)
{
    return (process->world->now_us - process->machine->born_us) / 1000;
}

static int64_t now_ms(struct env *env)
{
    return process_now_ms(own(env));
}

static int64_t now_ns(struct env *env)
{
    return (own(env)->world->now_us - own(env)->machine->born_us) * 1000;
}

static int64_t machine_wall_ms(const struct machine *machine)
{
    return world_wall_ms(machine->world) + machine->skew_ms + machine->wrong_clock_ms;
}

static int64_t wall_ms(struct env *env)
{
    return machine_wall_ms(own(env)->machine);
}

static void random_bytes(struct env *env, void *data, size_t size)
{
    for (uint8_t *at = data; size > 0;) {
        uint64_t word = prng_next(&own(env)->prng);
        size_t part = size < sizeof word ? size : sizeof word;
        memcpy(at, &word, part);
        at += part;
        size -= part;
    }
}

static void log_line(struct env *env, const char *line, size_t size)
{
    const struct process *process = own(env);
    const char *text = memchr(line, ' ', size); /* The time is in the trace. */
    if (process->dead || !text)
        return;
    process->machine->told += flaw_is_told(&process->machine->flaw, text, size - (size_t)(text - line));
    world_say(process->world, "%s%.*s", process->machine->host, (int)(size - (size_t)(text - line)), text);
}

/* ---- jobs ---- */

/* The serial job of the same lane that has to end first, or NULL. */
static const struct task *predecessor_of(struct task *task)
{
    if (!task->job->is_serial)
        return NULL;

    for (struct list *link = task->link.prev; link != &task->process->tasks; link = link->prev) {
        const struct task *other = (struct task *)(void *)link;
        if (other->job->lane == task->job->lane)
            return other;
    }
    return NULL;
}

static void on_task(struct timer *timer)
{
    struct task *task = container_of(timer, struct task, timer);
    struct process *process = task->process;
    struct world *world = process->world;
    const struct task *predecessor = predecessor_of(task);
    if (process->machine->paused_until_us > world->now_us) {
        timer_set(&world->events, timer, process->machine->paused_until_us);
    } else if (task->job->lane && task->job->lane == process->machine->stalled_lane && !task->worked) {
        timer_set(&world->events, timer, world->now_us + world->plan.sync_max_us);
    } else if (predecessor) {
        timer_set(&world->events, timer, predecessor->timer.at_ms + 1);
    } else if (!task->worked) {
        task->worked = process->is_working = true;
        task->job->work(task->job);
        process->is_working = false;
        timer_set(&world->events, timer,
                  world->now_us + 1 + (int64_t)world_draw(world, 200) + store_spent_us(world));
    } else {
        list_unlink(&task->link);
        list_push(&process->finished, &task->link);
        process_wake(process, 1);
    }
}

static void submit(struct env *env, struct job *job)
{
    struct process *process = own(env);
    struct world *world = process->world;
    struct task *task = mem_zalloc(sizeof *task);
    *task = (struct task){
        .timer = {.fire = on_task}, .process = process, .job = job, .loop = loop_number_of(env)};
    list_push(&process->tasks, &task->link);
    timer_set(&world->events, &task->timer,
              world->now_us + world_between(world, world->plan.sync_min_us, world->plan.sync_max_us) +
                  process->machine->slow_us + store_wait_us(process, job));
}

static void host_name(struct env *env, char *name, size_t size)
{
    snprintf(name, size, "%s", own(env)->machine->host);
}

static const struct env_ops env_ops = {.now_ms = now_ms,
                                       .wall_ms = wall_ms,
                                       .random = random_bytes,
                                       .connect = net_connect,
                                       .submit = submit,
                                       .log = log_line,
                                       .host_name = host_name,
                                       .now_ns = now_ns,
                                       .start_loop = sim_start_loop,
                                       .post = sim_post,
                                       .pause_loops = sim_pause_loops,
                                       .busy_since_ms = sim_busy_since_ms,
                                       .resume_loop = sim_resume_loop,
                                       .current_loop = sim_current_loop};

/* ENV_NO_LOOP: those of all loops. */
static void report_jobs(struct process *process, int loop)
{
    struct list now;
    list_init(&now);
    list_each_safe(&process->finished, link) {
        if (loop != ENV_NO_LOOP && ((struct task *)(void *)link)->loop != loop)
            continue;
        list_unlink(link);
        list_push(&now, link);
    }
    while (!list_empty(&now)) {
        struct task *task = (struct task *)(void *)now.next;
        struct job *job = task->job;
        list_unlink(&task->link);
        mem_free(task);
        job->done(job);
    }
}

void process_report(struct process *process, int loop)
{
    net_report(process, loop);
    report_jobs(process, loop);
    sim_deliver(process, loop);
}

bool process_has_events(struct process *process, int loop)
{
    list_each(&process->finished, link)
        if (((struct task *)(void *)link)->loop == loop)
            return true;
    return net_has_news(process, loop);
}

/* ---- the end ---- */

static void end_jobs_and_messages(struct process *process)
{
    do
        report_jobs(process, ENV_NO_LOOP);
    while (sim_loops_flush(process));
}

/* Its code still gives back what it holds, but nothing of that reaches the world. */
static void bury(struct process *process, bool power)
{
    struct world *world = process->world;
    struct machine *machine = process->machine;
    world_say(world, "%s %s", machine->host, power ? "lost its power" : "ended");
    world_note(world, (uint64_t)machine->number << 8 | power);
    process->dead = true;
    process->current_loop = ENV_NO_LOOP;
    net_drop(process, power);
    for (end_jobs_and_messages(process); !list_empty(&process->tasks); end_jobs_and_messages(process)) {
        struct task *task = (struct task *)(void *)process->tasks.next;
        timer_cancel(&world->events, &task->timer);
        if (!task->worked)
            task->job->work(task->job);
        list_unlink(&task->link);
        list_push(&process->finished, &task->link);
    }
    timer_cancel(&world->events, &process->turn);
    struct sim_loops *loops = process->loops;
    process->ops->destroy(process);
    sim_loops_free(loops);
    machine->process = NULL;
    machine->stalled_lane = NULL;
    machine->fuse = 0;
    machine->power_fuse = false;
    machine->bad_sync = SYNC_GOOD;
    machine->sync_failed = false;
    if (power) {
        machine->powered = false;
        sim_disk_power_off(&machine->disk, &world->prng, world->plan.garbage);
    }
    machine->on_end(machine);
    machine->blown = false;
}

void process_kill(struct machine *machine)
{
    if (machine->process)
        bury(machine->process, false);
}

void process_reap(struct machine *machine)
{
    if (machine->process && machine->process->dead)
        bury(machine->process, machine->power_fuse);
}

void machine_power_off(struct machine *machine)
{
    if (machine->process)
        bury(machine->process, true);
    else if (machine->powered) {
        machine->powered = false;
        sim_disk_power_off(&machine->disk, &machine->world->prng, machine->world->plan.garbage);
    }
}

void machine_power_on(struct machine *machine)
{
    if (machine->powered)
        return;
    machine->powered = true;
    machine->boots++;
    machine->born_us = machine->world->now_us - (int64_t)world_draw(machine->world, 1000000000);
    net_power_on(machine);
}

bool machine_disk_op(struct machine *machine)
{
    struct process *process = machine->process;
    if (process->dead)
        return false;
    if (machine->fuse == 0 || --machine->fuse > 0)
        return true;
    process->dead = machine->blown = true;
    return false;
}

/* A disk that hangs before it fails gets its process killed: then nobody hears of it. */
bool machine_sync_fails(struct machine *machine)
{
    enum bad_sync how = machine->bad_sync;
    if (how == SYNC_GOOD || machine->process->dead)
        return false;
    machine->bad_sync = SYNC_GOOD;
    machine->sync_failed = true;
    machine->process->dead = machine->blown = how == SYNC_FAILS_UNHEARD;
    world_say(machine->world, "a sync fails on %s%s", machine->host,
              how == SYNC_FAILS_UNHEARD ? ", and its process never hears of it" : "");
    return true;
}

/* ---- turns ---- */

static void on_turn(struct timer *timer)
{
    struct process *process = container_of(timer, struct process, turn);
    struct world *world = process->world;
    struct machine *machine = process->machine;
    if (machine->paused_until_us > world->now_us) {
        timer_set(&world->events, timer, machine->paused_until_us);
        return;
    }
    world->turns++;
    if (++process->turns_alone > MOST_ALONE)
        world_fail(world, "P16", "%s works in circles: %d turns, and no word from anybody", machine->host,
                   MOST_ALONE);
    /* Who was halted finds that all is late before he reads what came meanwhile. */
    process->current_loop = 0;
    if (!machine->paused_until_us || world_draw(world, 2))
        process_report(process, 0);
    machine->paused_until_us = 0;
    process->ops->turn(process);
    process->current_loop = ENV_NO_LOOP;
    sim_loops_run(process);
    if (process->dead) {
        process_reap(machine);
        return;
    }
    process->busy_until_us =
        world->now_us + world_between(world, world->plan.turn_min_us, world->plan.turn_max_us);
    int64_t next_us = process->ops->next_ms(process);
    if (next_us != INT64_MAX)
        next_us = next_us * 1000 + machine->born_us - world->now_us;
    int64_t loops_us = sim_loops_next_us(process);
    if (loops_us != INT64_MAX && loops_us - world->now_us < next_us)
        next_us = loops_us - world->now_us;
    if (process_has_events(process, 0) || next_us < 1)
        next_us = 1;
    if (next_us != INT64_MAX)
        process_wake(process, next_us);
}

void process_wake(struct process *process, int64_t in_us)
{
    struct world *world = process->world;
    int64_t at = world->now_us + in_us;
    if (at < process->busy_until_us)
        at = process->busy_until_us;
    if (!timer_is_set(&process->turn) || process->turn.at_ms > at)
        timer_set(&world->events, &process->turn, at);
}

static uint32_t identify_file(struct disk *disk, const char *path)
{
    (void)path;
    return container_of(disk, struct sim_disk, disk)->reboots + 1;
}

static uint32_t identify_on_flawed(struct disk *disk, const char *path)
{
    return identify_file(container_of(disk, struct flaw, disk)->below, path);
}

void process_start(struct process *process, struct machine *machine, const struct process_ops *ops)
{
    struct world *world = machine->world;
    verify(machine->powered && !machine->process);
    process->started_us = world->now_us;
    machine->disk.disk.may_wait = machine->flaw.disk.may_wait = machine->world->plan.cold_percent > 0;
    disk_calls_attach(machine);
    machine->disk.wall_ms = world->plan.source_brokers ? machine_wall_ms : NULL;
    process->env = (struct env){&env_ops, machine->flaw.kind ? &machine->flaw.disk : &machine->disk.disk,
                                store_of(machine), NULL, table_store_of(machine)};
    if (moves_are_identified(world))
        process->env.identify_file = machine->flaw.kind ? identify_on_flawed : identify_file;
    process->control.process = process;
    process->current_loop = ENV_NO_LOOP;
    process->world = world;
    process->machine = machine;
    process->ops = ops;
    process->prng.state = prng_next(&world->prng);
    process->turn.fire = on_turn;
    list_init(&process->sockets);
    list_init(&process->ready);
    list_init(&process->tasks);
    list_init(&process->finished);
    machine->process = process;
    process_wake(process, 1);
}
