/* stalls.c - see stalls.h. */
#include "broker/core/lifecycle/stalls.h"

#include "common/bugs.h"

enum { WATCH_MS = 500, WARN_AGAIN_MS = 60000 };

static void on_timer(struct timer *timer)
{
    struct stalls *stalls = container_of(timer, struct stalls, timer);
    struct runtime *runtime = stalls->runtime;
    int64_t now = env_now(runtime->env),
            session_ms = config_int(runtime->config, "broker.session.timeout.ms");

    loops_watch(stalls->loops, WATCH_MS);
    const struct loop *loop = loops_most_stalled(stalls->loops);
    bool is_stuck = loop && (loop->stalled_ms >= session_ms || has_bug(BUG_STALL_FENCES_EARLY));

    if (is_stuck && !stalls->loops->is_stuck) {
        log_event(&runtime->logger, LOG_ERROR, "broker",
                  "an event loop has been stalled for broker.session.timeout.ms; stopping heartbeats so that "
                  "other replicas take over. Check the disks",
                  "loop=%d ms=%lld", loop->number, (long long)loop->stalled_ms);
    } else if (!is_stuck && stalls->loops->is_stuck) {
        log_event(&runtime->logger, LOG_INFO, "broker",
                  "the stalled event loop runs again; resuming heartbeats", "loops=%d",
                  stalls->loops->started);
    } else if (loop && loop->stalled_ms >= LOOP_STALL_REPORTED_MS && now >= stalls->warn_ms) {
        stalls->warn_ms = now + WARN_AGAIN_MS;
        log_event(&runtime->logger, LOG_WARN, "broker",
                  "an event loop is stalled; its partitions and all metadata changes wait. Check the disks",
                  "loop=%d ms=%lld", loop->number, (long long)loop->stalled_ms);
    }

    stalls->loops->is_stuck = is_stuck && !has_bug(BUG_STALL_IGNORED);
    timer_set(&runtime->timers, timer, now + WATCH_MS);
}

void stalls_start(struct stalls *stalls)
{
    stalls->timer.fire = on_timer;
    timer_set(&stalls->runtime->timers, &stalls->timer, env_now(stalls->runtime->env) + WATCH_MS);
}
