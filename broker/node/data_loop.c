/* data_loop.c - see data_loop.h. */
#include "broker/node/data_loop.h"

#include "broker/base/net/local_call.h"
#include "broker/base/net/migration.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/coordinators/coordinator/owners.h"
#include "broker/coordinators/group/group.h"
#include "broker/coordinators/group/matches.h"
#include "broker/coordinators/txn/txn.h"
#include "broker/core/cluster/limits.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/visits.h"
#include "broker/front/api/api.h"

#include <stdio.h>

struct data_loop {
    struct loop loop;
    struct loop_body body;
    struct runtime runtime;
    struct server server;
    struct peers peers;
    struct replication replication;
    struct coordinators coordinators;
    struct visits visits;
    struct apis *apis;
};

static struct data_loop *data_loop_at(const struct node *node, int number)
{
    return container_of(node->loops.at[number], struct data_loop, loop);
}

/* ---- iterations ---- */

static void settle_parts(struct data_loop *self)
{
    do {
        replicas_settle_loop(&self->loop);
        api_settle(self->apis);
    } while (!list_empty(&self->loop.touched));
    server_flush(&self->server);
}

static int64_t settle(struct loop_body *body)
{
    struct data_loop *self = container_of(body, struct data_loop, body);
    struct timers *timers = &self->runtime.timers;
    int64_t now = env_now(self->runtime.env);
    __atomic_store_n(&self->loop.iterations, self->loop.iterations + 1, __ATOMIC_RELAXED);
    if (timers_next(timers) <= now)
        timers_fire(timers, now);
    local_calls_serve_client(&self->server);
    settle_parts(self);
    if (turns_go_on(&self->server))
        settle_parts(self);
    while (local_calls_deliver(&self->server))
        settle_parts(self);
    coordinators_publish(&self->coordinators);
    migration_settle(&self->server);
    server_reap(&self->server);
    return server_has_waiting(&self->server) || local_calls_are_due(&self->server) ? 0 : timers_next(timers);
}

/* ---- the start ---- */

static void on_closed(struct conn *conn)
{
    api_on_closed(container_of(conn->server, struct data_loop, server)->apis, conn);
}

static void meet(struct env *env, const struct meta_broker *broker)
{
    for (int32_t i = 0; i < broker->endpoint_count; i++) {
        char host[HOST_MAX];
        (void)snprintf(host, sizeof host, "%.*s", STR_ARG(broker->endpoints[i].host));
        env_meet(env, host);
    }
}

static void wire_coordinators(struct data_loop *self, const struct coordinators *control)
{
    self->coordinators = (struct coordinators){.loop = &self->loop,
                                               .env = self->runtime.env,
                                               .timers = &self->runtime.timers,
                                               .logger = &self->runtime.logger,
                                               .replicas = control->replicas,
                                               .settings = control->settings,
                                               .acl_rules = control->acl_rules,
                                               .budget = &self->server.budget,
                                               .last_epoch = control->last_epoch,
                                               .node = &self->peers,
                                               .ask_broker = ask_broker};
    memcpy(self->coordinators.kinds, control->kinds, sizeof control->kinds);
    self->loop.coordinators = &self->coordinators;
}

static void wire(struct data_loop *self, struct node *node, struct env *env)
{
    struct runtime *runtime = &self->runtime;
    struct buf why = {0};
    self->peers = (struct peers){
        .runtime = runtime, .view = &node->view, .server = &self->server, .control = &node->peers};
    self->peers.last_sender = runtime_init(runtime, env, node->runtime.config);
    verify(peers_open(&self->peers, &why) == OK); /* The control loop has read the same configs. */
    server_init(&self->server, env, &runtime->timers, &runtime->logger, &node->server.limits);
    self->server.loop = &self->loop;
    self->server.on_closed = on_closed;
    audit_open(&self->server.audit, &runtime->logger, runtime->config);
    server_join(&self->server, &node->server);
    self->replication = (struct replication){.runtime = runtime,
                                             .view = &node->view,
                                             .peers = &self->peers,
                                             .replicas = &node->replicas,
                                             .loop = &self->loop};
    self->loop.server = &self->server;
    self->loop.replication = &self->replication;
    wire_coordinators(self, &node->coordinators);
    self->apis = api_new_for_loop(&(struct api_parts){.runtime = runtime,
                                                      .view = &node->view,
                                                      .server = &self->server,
                                                      .auth = &node->auth,
                                                      .coordinators = &self->coordinators,
                                                      .replication = &self->replication,
                                                      .peers = &self->peers,
                                                      .replicas = &node->replicas});
}

static struct loop *start(struct loops *loops, int number)
{
    struct node *node = container_of(loops, struct node, loops);
    struct data_loop *self = mem_zalloc(sizeof *self);
    self->body.settle = settle;
    struct env *env = node->runtime.env->ops->start_loop(node->runtime.env, number, &self->body);
    if (!env) {
        log_event(
            &node->runtime.logger, LOG_WARN, "broker",
            "cannot start as many data loops as num.io.threads asks for; raise the limits on open files "
            "and threads (ulimit -n, ulimit -u)",
            "wanted=%d started=%d", loops->wanted, loops->started);
        mem_free(self);
        return NULL;
    }
    loop_init(&self->loop, loops, number, env);
    wire(self, node, env);
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&node->view.image->brokers, &at, &broker);)
        meet(env, &broker->info);
    visits_start(&self->visits, &node->replicas, &self->loop, &self->runtime.timers);
    stalls_start(&node->registration.stalls);
    return &self->loop;
}

void data_loops_init(struct node *node)
{
    loops_init(&node->loops, node->runtime.env, &node->runtime.timers);
    node->loops.start = start;
    node->loops.control.server = &node->server;
    node->loops.control.replication = &node->replication;
    node->loops.control.coordinators = &node->coordinators;
    node->server.loop = node->replication.loop = node->coordinators.loop = &node->loops.control;
    node->replicas.loops = &node->loops;
}

/* ---- what the control loop passes on ---- */

/* Partitions follow within a second, each in a moment when no write is waiting on it. */
void data_loops_configure(struct node *node)
{
    struct loops *loops = &node->loops;
    loops_pause_all(loops);
    loops->wanted = loops_wanted(&node->view);
    for (int number = 0; number <= loops->started; number++) {
        loops->at[number]->server->admission.reserved = node->server.admission.reserved;
        fetchers_configure(loops->at[number]->replication);
        if (number != CONTROL_LOOP)
            visits_configure(&data_loop_at(node, number)->visits);
    }
}

void data_loops_on_broker(struct node *node, const struct meta_broker *broker)
{
    loops_pause_all(&node->loops);
    for (int number = 1; number <= node->loops.started; number++) {
        struct data_loop *self = data_loop_at(node, number);
        meet(self->runtime.env, broker);
        fetchers_readdress(&self->replication);
    }
}

void data_loops_settle(struct node *node)
{
    struct loops *loops = &node->loops;
    bool is_outdated = node->quorum.unapplied_ms && loops->is_stuck;
    if (is_outdated != loops->is_outdated)
        loops->is_outdated = is_outdated;
    __atomic_store_n(&loops->informed_until_ms, quorum_fresh_until_ms(&node->quorum), __ATOMIC_RELAXED);
    for (int number = 1; loops->paused_count && number <= loops->started; number++) {
        struct data_loop *self = data_loop_at(node, number);
        if (!self->loop.paused)
            continue;
        self->runtime.logger = node->runtime.logger; /* Its levels may have changed. */
        self->runtime.logger.env = self->runtime.env;
        self->runtime.logger.budget = NULL;
    }
    coordinators_publish(&node->coordinators);
    loops_resume(loops);
}

/* ---- the end ---- */

void data_loops_close_conns(struct node *node)
{
    node->loops.closing = true;
    loops_pause_all(&node->loops);
    for (int number = 1; number <= node->loops.started; number++) {
        data_loop_at(node, number)->runtime.closing = true;
        server_close_all(&data_loop_at(node, number)->server);
    }
    loops_drain(&node->loops);
}

void data_loops_fail_calls(struct node *node)
{
    loops_drain(&node->loops);
    for (int number = 0; number <= node->loops.started; number++)
        local_calls_close(node->loops.at[number]->server);
    loops_drain(&node->loops);
}

void data_loops_close(struct node *node)
{
    for (int number = 1; number <= node->loops.started; number++) {
        struct data_loop *self = data_loop_at(node, number);
        visits_stop(&self->visits);
        api_close_loop(self->apis);
        fetchers_free(&self->replication);
        colleagues_free(&self->peers);
        coordinators_free(&self->coordinators);
        matches_free(&self->coordinators);
    }
    loops_drain(&node->loops);
}

void data_loops_free(struct node *node)
{
    data_loops_fail_calls(node);
    for (int number = 1; number <= node->loops.started; number++) {
        struct data_loop *self = data_loop_at(node, number);
        peers_close(&self->peers);
        api_free(self->apis);
        runtime_free(&self->runtime);
        mem_free(self);
    }
    node->loops.started = node->loops.paused_count = 0;
    timer_cancel(&node->runtime.timers, &node->loops.retried);
    timer_cancel(&node->runtime.timers, &node->loops.hold_end);
}

void data_loop_check(const struct loop *loop)
{
    const struct data_loop *self = container_of(loop, struct data_loop, loop);
    verify(list_empty(&loop->touched));
    verify(list_empty(&self->server.dead));
    migration_check(&self->server);
    replication_check(&self->replication);
    local_calls_check(&self->server);
    coordinators_check(&self->coordinators);
    groups_check(&self->coordinators);
    txns_check(&self->coordinators);
    api_check_loop(self->apis);
}
