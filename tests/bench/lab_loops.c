/* lab_loops.c - data loops in the lab. They run one after the other, and a message arrives in the next turn.
 */
#include "tests/bench/lab.h"
#include "tests/bench/lab_parts.h"

static struct lab_loop *loop_of(struct env *env)
{
    return container_of(env, struct lab_loop, env);
}

struct env *lab_start_loop(struct env *control, int number, struct loop_body *body)
{
    struct place *place = loop_of(control)->place;
    if (number > LAB_LOOPS_MAX)
        return NULL;
    verify(number == ++place->loop_count);
    place->loops[number] = (struct lab_loop){.env = *control, .place = place, .number = number, .body = body};
    return &place->loops[number].env;
}

void lab_submit(struct env *env, struct job *job)
{
    struct job **place = &loop_of(env)->jobs;

    /* The latest job runs first, unless it has to follow others of its lane. */
    for (struct job *other = *place; other && job->is_serial; other = other->next)
        if (other->lane == job->lane)
            place = &other->next;

    job->next = *place;
    *place = job;
}

void lab_post(struct env *from, struct env *to, struct job *job)
{
    struct lab_loop *loop = loop_of(to);
    (void)from;
    job->next = NULL;
    *(loop->messages ? &loop->last_message->next : &loop->messages) = job;
    loop->last_message = job;
}

void lab_pause_loops(struct loop_pause *pauses, size_t count, int64_t wait_ms)
{
    (void)wait_ms;
    for (size_t i = 0; i < count; i++) {
        verify(loop_of(pauses[i].loop)->place->current_loop == 0);
        pauses[i].stopped = true;
    }
}

int64_t lab_busy_since_ms(struct env *env)
{
    (void)env;
    return -1;
}

void lab_resume_loop(struct env *env)
{
    loop_of(env)->next_ms = 0;
}

int lab_current_loop(struct env *env)
{
    return loop_of(env)->place->current_loop;
}

bool lab_is_in_job;

bool lab_run_jobs(struct lab_loop *loop)
{
    struct job *jobs = loop->jobs, *messages = loop->messages, *next;
    loop->jobs = loop->messages = NULL;
    for (struct job *job = jobs; job; job = next) {
        next = job->next;
        lab_is_in_job = true;
        (lab_hooks.work ? lab_hooks.work : job->work)(job);
        lab_is_in_job = false;
        job->done(job);
    }
    for (struct job *job = messages; job; job = next) {
        next = job->next;
        job->done(job);
    }
    return jobs || messages;
}

void lab_end_jobs(struct place *place)
{
    place->current_loop = ENV_NO_LOOP;
    for (bool any = true; any;) {
        any = false;
        for (int number = 0; number <= place->loop_count; number++)
            any |= lab_run_jobs(&place->loops[number]);
    }
}

bool lab_turn_loops(struct place *place, int64_t now_ms, bool (*report_tubes)(struct place *place))
{
    bool any = false;
    for (int number = 1; number <= place->loop_count; number++) {
        struct lab_loop *loop = &place->loops[number];
        place->current_loop = number;
        bool has_work = report_tubes(place);
        has_work |= lab_run_jobs(loop);
        if (has_work || loop->next_ms <= now_ms)
            loop->next_ms = loop->body->settle(loop->body);
        any |= has_work || loop->messages || place->loops[0].messages;
    }
    place->current_loop = 0;
    return any;
}

int64_t lab_loops_next_ms(const struct place *place, int64_t next_ms)
{
    for (int number = 0; number <= place->loop_count; number++) {
        const struct lab_loop *loop = &place->loops[number];
        if (loop->messages || loop->jobs)
            return 0;
        if (number && loop->next_ms < next_ms)
            next_ms = loop->next_ms;
    }
    return next_ms;
}
