/* pauses.c - how the control loop stops data loops, and goes on without those that are late; see loops.h. */
#include "broker/base/loop/loops.h"

#include "common/bugs.h"
#include "common/minmax.h"

enum { SINGLE_PAUSES_MAX = 2, WAIT_MS = 10, NO_LIMIT = -1, HOLD_MS_MAX = 10000, NS_PER_MS = 1000000 };

/* A deferred timer is set to this time, which never comes. So its owner can move or cancel it as ever. */
#define DEFERRED_MS (FOR_EVER_MS - 1)

static bool can_pause(const struct loops *loops)
{
    return loops_exist(loops) && env_current_loop(loops->control.env) == CONTROL_LOOP;
}

static void note_paused(struct loop *loop, int64_t since_ns)
{
    verify(!loop->paused);
    loop->paused = true;
    loop->paused_ns = since_ns;
    loop->counts.pauses++;
    loop->loops->paused_count++;
}

/* ---- a late loop reports ---- */

static void on_wake(struct timer *timer)
{
    (void)timer; /* The iteration ends with loops_resume(). */
}

static void retry_timers(struct loops *loops, int64_t now)
{
    struct timers *timers = loops->timers;
    VEC(struct timer *) deferred = {0};
    for (size_t i = 0; i < timers->heap.count; i++)
        if (timers->heap.items[i].at_ms == DEFERRED_MS)
            vec_push(&deferred, timers->heap.items[i].timer);

    for (size_t i = 0; i < deferred.count; i++)
        timer_set(timers, deferred.items[i], now);
    vec_free(&deferred);

    loops->retried.fire = loops->hold_end.fire = on_wake;
    timer_set(timers, &loops->retried, now);
}

static void retry_jobs(struct loop *loop)
{
    struct job *job = loop->deferred;
    loop->deferred = NULL;
    while (job) {
        struct job *next = job->next;
        job->done(job);
        job = next;
    }
}

/* With a deadline each, some of many slow loops would always run again before the last one has stopped. */
static void hold_together(struct loops *loops)
{
    int64_t until_ms = 0;
    for (int number = 1; number <= loops->started; number++)
        if (loops->at[number]->held_until_ms > until_ms)
            until_ms = loops->at[number]->held_until_ms;

    for (int number = 1; number <= loops->started; number++)
        if (loops->at[number]->held_until_ms)
            loops->at[number]->held_until_ms = until_ms;
}

static void on_stopped(struct job *job)
{
    struct loop *loop = container_of(job, struct loop, stopped);
    struct loops *loops = loop->loops;
    int64_t now_ns = env_now_ns(loops->control.env), now = now_ns / NS_PER_MS;
    int64_t hold_ms = WAIT_MS + 2 * (now_ns - loop->asked_ns) / NS_PER_MS;

    verify(loop->late);
    loop->late = false;
    loops->late_count--;
    if (!loop->paused)
        note_paused(loop, now_ns);
    loop->held_until_ms = now + min_of(hold_ms, HOLD_MS_MAX);
    loop->stalled_ms = 0;
    hold_together(loops);

    loops->awaits_all = false;
    retry_timers(loops, now);
    retry_jobs(loop);
    retry_jobs(&loops->control);
}

/* ---- pausing ---- */

/* All are asked before any is waited for, so that they stop at the same time. */
static void pause_range(struct loops *loops, int first, int last, int64_t wait_ms)
{
    struct loop_pause pauses[DATA_LOOPS_MAX];
    size_t count = 0;
    verify(first > CONTROL_LOOP && last <= loops->started);
    for (int number = first; number <= last; number++) {
        struct loop *loop = loops->at[number];
        if (loop->paused || (loop->late && wait_ms == WAIT_MS))
            continue;
        loop->stopped.done = on_stopped;
        pauses[count++] = (struct loop_pause){.loop = loop->env, .on_late = &loop->stopped};
    }
    if (!count)
        return;

    int64_t asked_ns = env_now_ns(loops->control.env);
    loops->control.env->ops->pause_loops(pauses, count, wait_ms);

    for (size_t i = 0; i < count; i++) {
        struct loop *loop = container_of(pauses[i].on_late, struct loop, stopped);
        if (pauses[i].stopped) {
            note_paused(loop, asked_ns);
        } else if (!loop->late) {
            loop->late = true;
            loop->asked_ns = asked_ns;
            loop->counts.timeouts++;
            loops->late_count++;
        }
    }
}

static bool try_pause_all(struct loops *loops)
{
    if (loops->paused_count < loops->started && !loops->late_count)
        pause_range(loops, 1, loops->started, WAIT_MS);
    loops->awaits_all = loops->paused_count < loops->started;
    return !loops->awaits_all;
}

bool loops_try_pause(struct loops *loops, int number)
{
    if (number == CONTROL_LOOP || !can_pause(loops))
        return true;
    if (number == ALL_LOOPS)
        return try_pause_all(loops);

    const struct loop *loop = loops->at[number];
    if (loop->paused || loop->late)
        return loop->paused;

    /* Those that are paused would otherwise stand still while all others are waited for, one by one. */
    if (loops->paused_count >= SINGLE_PAUSES_MAX)
        pause_range(loops, 1, loops->started, WAIT_MS);
    else
        pause_range(loops, number, number, has_bug(BUG_PAUSE_UNLIMITED) ? -1 : WAIT_MS);
    return loop->paused;
}

bool loops_defer_job(struct loops *loops, int number, struct job *job)
{
    if (number == CONTROL_LOOP || !can_pause(loops))
        return false;
    struct loop *loop = number == ALL_LOOPS ? &loops->control : loops->at[number];
    if (!loop->deferred && loops_try_pause(loops, number))
        return false;

    job->next = NULL;
    *(loop->deferred ? &loop->last_deferred->next : &loop->deferred) = job;
    loop->last_deferred = job;
    return true;
}

bool loops_defer_timer(struct loops *loops, int number, struct timer *timer)
{
    if (loops_try_pause(loops, number))
        return false;
    timer_set(loops->timers, timer, DEFERRED_MS);
    return true;
}

bool loops_pause_all_within(struct loops *loops, int64_t wait_ms)
{
    if (!can_pause(loops))
        return true;
    pause_range(loops, 1, loops->started, wait_ms);
    return loops->paused_count == loops->started;
}

void loops_pause(struct loops *loops, int number)
{
    if (number != CONTROL_LOOP && can_pause(loops) && !loops->at[number]->paused)
        pause_range(loops, number, number, NO_LIMIT);
}

void loops_pause_all(struct loops *loops)
{
    if (can_pause(loops) && loops->paused_count < loops->started)
        pause_range(loops, 1, loops->started, NO_LIMIT);
}

/* ---- resuming ---- */

static bool stays_paused(const struct loop *loop, int64_t now)
{
    struct loops *loops = loop->loops;
    if (loop->late || (loop->held_until_ms && timer_is_set(&loops->retried)))
        return true;
    if (!loops->awaits_all || now >= loop->held_until_ms)
        return false;

    if (!timer_is_set(&loops->hold_end) || loops->hold_end.at_ms > loop->held_until_ms)
        timer_set(loops->timers, &loops->hold_end, loop->held_until_ms);
    return true;
}

void loops_resume(struct loops *loops)
{
    if (!loops || !loops->paused_count)
        return;

    int64_t now_ns = env_now_ns(loops->control.env);
    for (int number = 1; number <= loops->started; number++) {
        struct loop *loop = loops->at[number];
        if (!loop->paused || stays_paused(loop, now_ns / NS_PER_MS))
            continue;
        loop->paused = false;
        loop->held_until_ms = 0;
        loop->counts.paused_ns += now_ns - loop->paused_ns;
        loops->paused_count--;
        loop->env->ops->resume_loop(loop->env);
    }
}
