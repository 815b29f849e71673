/* loops.c - see loops.h. */
#include "broker/loop/loops.h"

enum { SINGLE_PAUSES_MAX = 2 };

static void on_call(struct job *job)
{
    struct loop *loop = container_of(job, struct loop, call);
    loops_pause(loop->loops, loop->number);
    loop->calling = false;
}

void loop_init(struct loop *loop, struct loops *loops, int number, struct env *env)
{
    *loop = (struct loop){.loops = loops, .number = number, .env = env, .call = {.done = on_call}};
    list_init(&loop->touched);
    list_init(&loop->reported);
}

void loops_init(struct loops *loops, struct env *env)
{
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
        loops->paused_count++;
        loops->at[++loops->started] = loop;
    }
}

/* ---- pauses ---- */

static bool on_control_loop(const struct loops *loops)
{
    return env_current_loop(loops->control.env) == CONTROL_LOOP;
}

bool loops_may_use(const struct loops *loops, int number)
{
    if (!loops_exist(loops))
        return number == CONTROL_LOOP;
    int current = env_current_loop(loops->control.env);
    return current == number || current == ENV_NO_LOOP ||
           (current == CONTROL_LOOP && loops->at[number]->paused);
}

/* All are asked before any is waited for, so that they stop at the same time. */
static void pause_range(struct loops *loops, int first, int last)
{
    struct env *running[DATA_LOOPS_MAX];
    size_t count = 0;
    verify(first > CONTROL_LOOP && last <= loops->started);
    for (int number = first; number <= last; number++) {
        struct loop *loop = loops->at[number];
        if (!loop->paused)
            running[count++] = loop->env;
        loop->paused = true;
    }
    loops->paused_count += (int)count;
    if (count)
        loops->control.env->ops->pause_loops(running, count);
}

void loops_pause(struct loops *loops, int number)
{
    if (number == CONTROL_LOOP || !on_control_loop(loops) || loops->at[number]->paused)
        return;
    /* Those that are paused would otherwise stand still while all others are waited for, one by one. */
    if (loops->paused_count >= SINGLE_PAUSES_MAX)
        pause_range(loops, 1, loops->started);
    else
        pause_range(loops, number, number);
}

void loops_pause_all(struct loops *loops)
{
    if (loops_exist(loops) && on_control_loop(loops) && loops->paused_count < loops->started)
        pause_range(loops, 1, loops->started);
}

void loops_resume(struct loops *loops)
{
    for (int number = 1; loops && loops->paused_count; number++) {
        struct loop *loop = loops->at[number];
        if (!loop->paused)
            continue;
        loop->paused = false;
        loops->paused_count--;
        loop->env->ops->resume_loop(loop->env);
    }
}

/* ---- messages ---- */

void loop_post(struct loop *from, int to, struct job *job)
{
    struct loops *loops = from->loops;
    verify(to >= CONTROL_LOOP && to <= loops->started);
    verify(loops_may_use(loops, from->number));
    from->messages++;
    if (!loops->closing) {
        from->env->ops->post(from->env, loops->at[to]->env, job);
        return;
    }
    job->next = NULL;
    *(loops->undelivered ? &loops->last_undelivered->next : &loops->undelivered) = job;
    loops->last_undelivered = job;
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
    verify(loops->paused_count == 0);
    verify(loops->wanted >= 0 && loops->wanted <= DATA_LOOPS_MAX);
    for (int number = 0; number <= loops->started; number++) {
        const struct loop *loop = loops->at[number];
        verify(loop->number == number);
        verify(!loop->paused);
        verify(loop->clients >= 0);
        verify(list_empty(&loop->reported) || loop->calling);
    }
}
