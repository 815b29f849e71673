/* loops.c - see loops.h. */
#include "tests/sim/loops.h"

#include "broker/base/loop/loops.h"

enum { UNREAD_MAX = 10000 };
enum { US_PER_MS = 1000, HOP_US = 100, HELD_UP_US = 20000 };
enum { LATE_PER_MILLE = 50, HELD_UP_PER_MILLE = 10, SKIPPED_PER_MILLE = 250, UNSETTLED_PER_MILLE = 100 };

struct message {
    struct job *job;
    int64_t at_us;
};

struct channel { /* From one loop to another. */
    VEC(struct message) messages;
    size_t first;
};

struct sim_loop {
    struct sim_env env; /* Unused for the control loop. */
    struct loop_body *body;
    struct channel from[SIM_LOOPS_MAX + 1];
    int64_t next_ms, held_until_us;
    int64_t blocked_us, blocked_until_us; /* In between it hangs, as in a write. */
    bool paused, unsettled;
    int unread; /* Iterations since it has read its sockets. */
};

struct sim_loops {
    struct sim_loop at[SIM_LOOPS_MAX + 1];
    int count;
};

struct process *process_of(struct env *env)
{
    return container_of(env, struct sim_env, env)->process;
}

int loop_number_of(struct env *env)
{
    return container_of(env, struct sim_env, env)->number;
}

static struct sim_loop *loop_of(struct env *env)
{
    return &process_of(env)->loops->at[loop_number_of(env)];
}

int sim_current_loop(struct env *env)
{
    return process_of(env)->current_loop;
}

struct env *sim_start_loop(struct env *control, int number, struct loop_body *body)
{
    struct process *process = process_of(control);
    if (number > SIM_LOOPS_MAX)
        return NULL;
    if (!process->loops)
        process->loops = mem_zalloc(sizeof *process->loops);
    verify(number == ++process->loops->count);
    struct sim_loop *loop = &process->loops->at[number];
    *loop = (struct sim_loop){.env = {*control, process, number}, .body = body, .paused = true};
    return &loop->env.env;
}

static bool is_blocked(struct env *env)
{
    return !process_of(env)->dead && process_of(env)->world->now_us < loop_of(env)->blocked_until_us;
}

void sim_block_loop(struct process *process, int number, int64_t us)
{
    struct sim_loop *loop = &process->loops->at[number];
    if (loop->paused || is_blocked(&loop->env.env))
        return;
    loop->blocked_us = process->world->now_us;
    loop->held_until_us = loop->blocked_until_us = loop->blocked_us + us;
}

int64_t sim_blocked_until_us(const struct process *process)
{
    int64_t until_us = 0;
    for (int i = 1; process->loops && i <= process->loops->count; i++)
        if (process->loops->at[i].blocked_until_us > until_us)
            until_us = process->loops->at[i].blocked_until_us;
    return until_us;
}

int64_t sim_busy_since_ms(struct env *env)
{
    return is_blocked(env) ? (loop_of(env)->blocked_us - process_of(env)->machine->born_us) / US_PER_MS : -1;
}

/* A late loop runs nothing more before it stops, so its report can be sent at once, with a later arrival. */
void sim_pause_loops(struct loop_pause *pauses, size_t count, int64_t wait_ms)
{
    for (size_t i = 0; i < count; i++) {
        struct env *env = pauses[i].loop;
        struct process *process = process_of(env);
        struct sim_loop *loop = loop_of(env);
        verify(process->current_loop == CONTROL_LOOP);

        struct world *world = process->world;
        bool may_block = world->plan.blocks && !process->dead;
        if (may_block && wait_ms < 0)
            world_fail(world, "E1", "%s waits for a data loop without a limit", process->machine->host);
        if (may_block && !world->mended && world_chance(world, LATE_PER_MILLE))
            sim_block_loop(process, loop_number_of(env), world_between(world, 1, HELD_UP_US));

        pauses[i].stopped = wait_ms < 0 || !is_blocked(env);
        if (!pauses[i].stopped && !loop->paused)
            vec_push(&process->loops->at[CONTROL_LOOP].from[loop_number_of(env)].messages,
                     ((struct message){pauses[i].on_late, loop->blocked_until_us}));
        loop->paused = true;
    }
}

void sim_resume_loop(struct env *env)
{
    verify(loop_of(env)->paused);
    loop_of(env)->paused = false;
    loop_of(env)->unsettled = true;
}

/* ---- messages ---- */

void sim_post(struct env *from, struct env *to, struct job *job)
{
    struct world *world = process_of(from)->world;
    struct channel *channel = &loop_of(to)->from[loop_number_of(from)];
    int64_t most_us = world_chance(world, HELD_UP_PER_MILLE) ? HELD_UP_US : HOP_US;
    vec_push(&channel->messages, ((struct message){job, world->now_us + world_between(world, 1, most_us)}));
}

static int64_t arrival_us(const struct channel *channel)
{
    return channel->first < channel->messages.count ? channel->messages.items[channel->first].at_us
                                                    : INT64_MAX;
}

static void deliver_one(struct channel *channel)
{
    struct job *job = channel->messages.items[channel->first++].job;
    if (channel->first == channel->messages.count)
        channel->first = channel->messages.count = 0;
    job->done(job);
}

void sim_deliver(struct process *process, int number)
{
    struct sim_loops *loops = process->loops;
    if (!loops)
        return;
    int senders = loops->count + 1, first = (int)world_draw(process->world, (uint64_t)senders);
    for (int i = 0; i < senders; i++) {
        struct channel *channel = &loops->at[number].from[(first + i) % senders];
        while (arrival_us(channel) <= process->world->now_us)
            deliver_one(channel);
    }
}

bool sim_loops_flush(struct process *process)
{
    bool any = false;
    for (int to = 0; process->loops && to <= process->loops->count; to++)
        for (int from = 0; from <= process->loops->count; from++)
            for (struct channel *channel = &process->loops->at[to].from[from];
                 arrival_us(channel) != INT64_MAX; any = true)
                deliver_one(channel);
    return any;
}

void sim_loops_free(struct sim_loops *loops)
{
    for (int to = 0; loops && to <= loops->count; to++)
        for (int from = 0; from <= loops->count; from++) {
            verify(arrival_us(&loops->at[to].from[from]) == INT64_MAX);
            vec_free(&loops->at[to].from[from].messages);
        }
    mem_free(loops);
}

/* ---- turns ---- */

static int64_t first_arrival_us(const struct sim_loops *loops, int number)
{
    int64_t first_us = INT64_MAX;
    for (int from = 0; from <= loops->count; from++) {
        int64_t at_us = arrival_us(&loops->at[number].from[from]);
        first_us = at_us < first_us ? at_us : first_us;
    }
    return first_us;
}

static int64_t work_us(struct process *process, int number)
{
    const struct sim_loop *loop = &process->loops->at[number];
    int64_t at_us = first_arrival_us(process->loops, number);
    if (loop->paused)
        return INT64_MAX;
    if (loop->unsettled || process_has_events(process, number))
        at_us = 0;
    else if (loop->next_ms < FOR_EVER_MS / US_PER_MS &&
             loop->next_ms * US_PER_MS + process->machine->born_us < at_us)
        at_us = loop->next_ms * US_PER_MS + process->machine->born_us;
    return at_us > loop->held_until_us ? at_us : loop->held_until_us;
}

int64_t sim_loops_next_us(struct process *process)
{
    int64_t next_us = process->loops ? first_arrival_us(process->loops, CONTROL_LOOP) : INT64_MAX;
    for (int number = 1; process->loops && number <= process->loops->count; number++) {
        int64_t at_us = work_us(process, number);
        next_us = at_us < next_us ? at_us : next_us;
    }
    return next_us;
}

static void run_loop(struct process *process, int number)
{
    struct world *world = process->world;
    struct sim_loop *loop = &process->loops->at[number];
    verify(!loop->paused);
    process->current_loop = number;
    /*
     * A thread reads its sockets only after it has finished the iteration in which it was paused. Here each
     * iteration follows one of the control loop, which may pause it every time; a real one would be asleep.
     */
    if (!loop->unsettled || ++loop->unread > UNREAD_MAX) {
        loop->unread = 0;
        if (!(world->exercised & FEATURE_BIT(WITH_LOOPS)) && net_has_news(process, number))
            world_exercise(world, WITH_LOOPS);
        process_report(process, number);
        loop->unsettled = world_chance(world, UNSETTLED_PER_MILLE);
    } else {
        loop->unsettled = false;
    }
    if (!loop->unsettled)
        loop->next_ms = loop->body->settle(loop->body);
    process->current_loop = ENV_NO_LOOP;
    if (!process->dead)
        process->ops->loop_ran(process, number, !loop->unsettled);
    if (world_chance(world, HELD_UP_PER_MILLE))
        loop->held_until_us = world->now_us + world_between(world, 1, HELD_UP_US);
}

void sim_loops_run(struct process *process)
{
    struct world *world = process->world;
    int count = process->loops ? process->loops->count : 0;
    int first = count ? (int)world_draw(world, (uint64_t)count) : 0;
    for (int i = 0; i < count && !process->dead; i++) {
        int number = 1 + (first + i) % count;
        if (work_us(process, number) <= world->now_us && !world_chance(world, SKIPPED_PER_MILLE))
            run_loop(process, number);
    }
}
