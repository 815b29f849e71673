/* pauses_test.c - the control loop gets all data loops paused, also if each of them is always busy. */
#include "broker/base/loop/loops.h"
#include "common/prng.h"

#include <criterion/criterion.h>

enum { NS_PER_MS = 1000000, LOOPS_MAX = 16 };

struct busy_loop { /* It begins the next iteration as soon as it may. */
    struct env env;
    struct loop loop;
    int64_t end_ms; /* Of its iteration. */
    struct job *on_late;
};

static struct {
    struct env env;
    struct timers timers;
    struct loops loops;
    struct busy_loop busy[LOOPS_MAX];
    struct prng prng;
    int64_t now_ms, iteration_ms;
} node;

static int64_t now_ns(struct env *env)
{
    (void)env;
    return node.now_ms * NS_PER_MS;
}

static int current_loop(struct env *env)
{
    (void)env;
    return CONTROL_LOOP;
}

static int64_t draw_iteration_ms(void)
{
    return node.iteration_ms - (int64_t)(prng_next(&node.prng) % (uint64_t)(node.iteration_ms / 4));
}

static void pause_loops(struct loop_pause *pauses, size_t count, int64_t wait_ms)
{
    cr_assert_geq(wait_ms, 0);
    for (size_t i = 0; i < count; i++) {
        struct busy_loop *busy = container_of(pauses[i].loop, struct busy_loop, env);
        while (busy->end_ms < node.now_ms)
            busy->end_ms += draw_iteration_ms();
        pauses[i].stopped = busy->end_ms <= node.now_ms + wait_ms;
        busy->on_late = pauses[i].stopped ? NULL : pauses[i].on_late;
    }
    node.now_ms += wait_ms;
}

static void resume_loop(struct env *env)
{
    container_of(env, struct busy_loop, env)->end_ms = node.now_ms + draw_iteration_ms();
}

static void begin(uint64_t seed)
{
    static const struct env_ops ops = {.now_ns = now_ns,
                                       .current_loop = current_loop,
                                       .pause_loops = pause_loops,
                                       .resume_loop = resume_loop};
    memset(&node, 0, sizeof node);
    node.env.ops = &ops;
    node.prng = (struct prng){seed};
    node.iteration_ms = INT64_C(250) << prng_next(&node.prng) % 6;
    loops_init(&node.loops, &node.env, &node.timers);

    node.loops.started = 2 + (int)(prng_next(&node.prng) % (LOOPS_MAX - 1));
    for (int i = 0; i < node.loops.started; i++) {
        struct busy_loop *busy = &node.busy[i];
        busy->env.ops = &ops;
        busy->end_ms = (int64_t)(prng_next(&node.prng) % (uint64_t)node.iteration_ms);
        loop_init(&busy->loop, &node.loops, i + 1, &busy->env);
        node.loops.at[i + 1] = &busy->loop;
    }
}

/* Iterations of the control loop, until all loops are paused. false: they were not by `until_ms`. */
static bool pauses_all_by(int64_t until_ms)
{
    for (; node.now_ms < until_ms; node.now_ms += 5) {
        for (int i = 0; i < node.loops.started; i++) {
            struct job *report = node.busy[i].on_late;
            if (report && node.busy[i].end_ms <= node.now_ms) {
                node.busy[i].on_late = NULL;
                report->done(report);
            }
        }
        timers_fire(&node.timers, node.now_ms);
        if (loops_try_pause(&node.loops, ALL_LOOPS))
            return true;

        loops_resume(&node.loops);
        loops_check(&node.loops);
    }
    return false;
}

Test(pauses, slow_loops_are_all_paused_within_a_few_of_their_iterations)
{
    for (uint64_t seed = 1; seed <= 500; seed++) {
        begin(seed);
        cr_assert(pauses_all_by(5 * node.iteration_ms), "seed %llu", (unsigned long long)seed);
        loops_resume(&node.loops);
        cr_assert_eq(node.loops.paused_count, 0);
        vec_free(&node.timers.heap);
    }
}

Test(pauses, slow_loops_are_not_held_for_long_for_one_that_hangs)
{
    for (uint64_t seed = 1; seed <= 50; seed++) {
        begin(seed);
        node.busy[0].end_ms = FOR_EVER_MS;
        cr_assert_not(pauses_all_by(4 * node.iteration_ms));
        cr_assert_eq(node.loops.paused_count, 0, "seed %llu", (unsigned long long)seed);
        vec_free(&node.timers.heap);
    }
}
