/* balancing.c - see balancing.h. */
#include "broker/core/quorum/balancing.h"

#include "broker/core/balancer/balancer.h"
#include "broker/core/balancer/plan.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/replicas.h"

struct plan_job {
    struct job job; /* First. */
    struct quorum *quorum;
    struct balancer_plan *plan;
    int32_t epoch; /* Of the controller that it is for. */
};

static int64_t now_of(const struct quorum *quorum)
{
    return env_now(quorum->runtime->env);
}

/* Tells the controller the time and the voters. */
static struct voter_health prepare(struct quorum *quorum)
{
    const struct raft *raft = &quorum->raft;
    struct voter_health voters = {0};

    for (size_t i = 0; i < raft->voters.count && i < REPLICAS_MAX; i++) {
        const struct raft_voter *voter = &raft->voters.items[i];
        bool is_self = voter->id == quorum->runtime->id;
        voters.caught_up_ms[voters.all.count] = is_self ? now_of(quorum) : voter->caught_up_ms;
        ids_add(&voters.all, voter->id);
    }

    quorum->controller->voters = voters.all;
    quorum_brief_time(quorum);
    return voters;
}

static void tick_by(struct quorum *quorum, int64_t at_ms)
{
    if (!timer_is_set(&quorum->balancer_timer) || quorum->balancer_timer.at_ms > at_ms)
        timer_set(&quorum->runtime->timers, &quorum->balancer_timer, at_ms);
}

static void plan_work(struct job *job)
{
    balancer_plan_run(container_of(job, struct plan_job, job)->plan);
}

static void plan_done(struct job *job)
{
    struct plan_job *done = container_of(job, struct plan_job, job);
    struct quorum *quorum = done->quorum;

    if (quorum->balancer && quorum->seen_epoch == done->epoch && !quorum->runtime->closing) {
        balancer_take_plan(quorum->balancer, done->plan, now_of(quorum));
        tick_by(quorum, now_of(quorum));
    } else {
        balancer_plan_free(done->plan);
    }
    mem_free(done);
}

static void start_plan(struct quorum *quorum)
{
    struct balancer_plan *plan = balancer_begin_plan(quorum->balancer, now_of(quorum));
    if (!plan)
        return;

    struct plan_job *job = mem_alloc(sizeof *job);
    *job = (struct plan_job){.job = {.work = plan_work, .done = plan_done, .lane = &quorum->balancer},
                             .quorum = quorum,
                             .plan = plan,
                             .epoch = quorum->seen_epoch};
    quorum->runtime->env->ops->submit(quorum->runtime->env, &job->job);
}

static void on_timer(struct timer *timer)
{
    struct quorum *quorum = container_of(timer, struct quorum, balancer_timer);
    int64_t end;
    if (!quorum_still_leads(quorum))
        return;

    prepare(quorum);
    int64_t next_ms = balancer_tick(quorum->balancer, now_of(quorum));
    quorum_append_decided(quorum, &end);

    start_plan(quorum);
    if (next_ms != INT64_MAX)
        tick_by(quorum, next_ms);
}

void balancing_wake(struct quorum *quorum)
{
    if (!timer_is_set(&quorum->balancer_timer) && balancer_is_active(quorum->balancer, now_of(quorum)))
        tick_by(quorum, now_of(quorum));
}

void balancing_start(struct quorum *quorum)
{
    verify(!quorum->balancer);
    quorum->balancer = balancer_new(quorum->controller, now_of(quorum));
    quorum->balancer_timer.fire = on_timer;
    balancing_wake(quorum);
}

void balancing_stop(struct quorum *quorum)
{
    balancer_free(quorum->balancer);
    quorum->balancer = NULL;
    timer_cancel(&quorum->runtime->timers, &quorum->balancer_timer);
}

int32_t balancing_on_heartbeat(struct quorum *quorum, const struct broker_heartbeat_request *request)
{
    balancing_wake(quorum);
    return balancer_on_heartbeat(quorum->balancer, request, now_of(quorum));
}

void balancing_alter(struct quorum *quorum, const struct alter_balancer_request *request, struct arena *arena,
                     struct alter_balancer_response *response)
{
    struct voter_health voters = prepare(quorum);
    balancer_alter(quorum->balancer, &(struct balancer_call){&voters, arena, now_of(quorum)}, request,
                   response);
    tick_by(quorum, now_of(quorum));
}

void balancing_describe(struct quorum *quorum, int32_t moves_max, struct arena *arena,
                        struct describe_balancer_response *response)
{
    struct voter_health voters = prepare(quorum);
    balancer_describe(quorum->balancer, &(struct balancer_call){&voters, arena, now_of(quorum)}, moves_max,
                      response);
}
