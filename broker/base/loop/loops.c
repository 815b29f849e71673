/* loops.c - see loops.h. */
#include "broker/base/loop/loops.h"

static void on_call(struct job *job)
{
    struct loop *loop = container_of(job, struct loop, call);
    if (!loops_defer_job(loop->loops, loop->number, job))
        loop->calling = false;
}

void loop_init(struct loop *loop, struct loops *loops, int number, struct env *env)
{
    *loop = (struct loop){.loops = loops, .number = number, .env = env, .call = {.done = on_call}};
    list_init(&loop->partitions);
    list_init(&loop->touched);
    list_init(&loop->reported);
}

void loops_init(struct loops *loops, struct env *env, struct timers *timers)
{
    loops->timers = timers;
    loop_init(&loops->control, loops, CONTROL_LOOP, env);
    loops->at[CONTROL_LOOP] = &loops->control;
}

void loops_start(struct loops *loops)
{
    verify(loops->wanted <= DATA_LOOPS_MAX);
    while (loops->started < loops->wanted) {
        loops_pause_all(loops);
        struct loop *loop = loops->start(loops, loops->started + 1);
        if (!loop) {
            loops->wanted = loops->started;
            return;
        }
        loop->paused = true;
        loop->paused_ns = env_now_ns(loop->env);
        loops->paused_count++;
        loops->at[++loops->started] = loop;
    }
}

bool loops_may_use(const struct loops *loops, int number)
{
    if (!loops_exist(loops))
        return number == CONTROL_LOOP;
    int current = env_current_loop(loops->control.env);
    return current == number || current == ENV_NO_LOOP ||
           (current == CONTROL_LOOP && loops->at[number]->paused);
}

/* ---- stalls ---- */

static bool is_busy_for(const struct loop *loop, int64_t ms)
{
    int64_t since_ms = loop->number == CONTROL_LOOP ? -1 : loop->env->ops->busy_since_ms(loop->env);
    return since_ms >= 0 && env_now(loop->env) - since_ms >= ms;
}

bool loop_is_stalled(const struct loop *loop)
{
    enum { STALLED_MS = 200 };
    return is_busy_for(loop, STALLED_MS);
}

bool loop_hangs(const struct loop *loop)
{
    return is_busy_for(loop, LOOP_STALL_REPORTED_MS);
}

/* It counts intervals and not the clock, so that a process that was suspended blames no loop. */
void loops_watch(struct loops *loops, int64_t interval_ms)
{
    for (int number = 1; number <= loops->started; number++) {
        struct loop *loop = loops->at[number];
        int64_t since_ms = loop->paused ? -1 : loop->env->ops->busy_since_ms(loop->env);
        bool is_same = since_ms >= 0 && since_ms == loop->seen_busy_ms;
        loop->stalled_ms = is_same ? loop->stalled_ms + interval_ms : 0;
        loop->seen_busy_ms = since_ms;
    }
}

const struct loop *loops_most_stalled(const struct loops *loops)
{
    const struct loop *worst = NULL;
    for (int number = 1; number <= loops->started; number++)
        if (loops->at[number]->stalled_ms > (worst ? worst->stalled_ms : 0))
            worst = loops->at[number];
    return worst;
}

/* ---- messages ---- */

void loop_post(struct loop *from, int to, struct job *job)
{
    struct loops *loops = from->loops;
    verify(loops->started > 0 && to >= CONTROL_LOOP && to <= loops->started);
    verify(loops_may_use(loops, from->number));
    __atomic_store_n(&from->messages, from->messages + 1, __ATOMIC_RELAXED);
    if (!loops->closing) {
        from->env->ops->post(from->env, loops->at[to]->env, job);
        return;
    }
    job->next = NULL;
    *(loops->undelivered ? &loops->last_undelivered->next : &loops->undelivered) = job;
    loops->last_undelivered = job;
}

void loop_run(struct loop *from, int to, struct job *job)
{
    if (to == from->number)
        job->done(job);
    else
        loop_post(from, to, job);
}

void loop_call_control(struct loop *loop)
{
    if (loop->calling)
        return;
    loop->calling = true;
    loop_post(loop, CONTROL_LOOP, &loop->call);
}

void loops_drain(struct loops *loops)
{
    verify(loops->closing);
    while (loops->undelivered) {
        struct job *job = loops->undelivered;
        loops->undelivered = job->next;
        job->done(job);
    }
}

void loops_check(const struct loops *loops)
{
    int paused = 0, late = 0;
    verify(loops->wanted >= 0 && loops->wanted <= DATA_LOOPS_MAX);
    for (int number = 0; number <= loops->started; number++) {
        const struct loop *loop = loops->at[number];
        verify(loop->number == number);
        verify(implies(loop->paused, loop->late || loop->held_until_ms));
        verify(implies(loop->deferred != NULL, loops->late_count > 0));
        verify(loop->clients >= 0);
        verify(list_empty(&loop->reported) || loop->calling);
        paused += loop->paused;
        late += loop->late;
    }
    verify(paused == loops->paused_count);
    verify(late == loops->late_count);
}
