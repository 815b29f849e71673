/*
 * health.c - can clients be sent to this node, and what is not as it should be?
 *
 * Only what another node would do better makes a node unready: taking one out of service since a disk of its
 * own has failed, or while it loads the groups of a neighbour that has just died, would make things worse.
 */
#include "broker/front/health/health.h"
#include "broker/base/sasl/provider.h"
#include "broker/base/sasl/sasl.h"
#include "broker/coordinators/coordinator/owners.h"
#include "broker/core/quorum/voter_checks.h"
#include "broker/front/health/node_health.h"
#include "broker/front/health/replica_health.h"
#include "common/printable.h"

#include <stdarg.h>
#include <stdio.h>

enum { NAMED_MOST = 5 };

static const char not_checked[] = "not checked yet";

struct report {
    struct buf *out;
    bool json, ready;
    int count;
};

/* `problem` may be empty: all is well. */
static void check(struct report *report, const char *name, bool needed, const char *problem)
{
    bool good = !*problem;
    report->ready &= good || !needed;
    if (report->json) {
        buf_printf(report->out,
                   "%s{\"name\":\"%s\",\"ok\":%s,\"needed\":%s,\"problem\":", report->count++ ? "," : "",
                   name, good ? "true" : "false", needed ? "true" : "false");
        printable_put_json(report->out, good ? STR_NULL : str_of(problem));
        buf_printf(report->out, "}");
    } else if (!good) {
        buf_printf(report->out, "%s: %s%s\n", name, problem, needed ? "" : " (does not affect readiness)");
    }
}

static const char *service_problem(const struct health *health)
{
    if (health->runtime->state == NODE_LEAVING || health->runtime->state == NODE_STOPPED)
        return "this node is shutting down";
    if (!health->runtime->roles.broker)
        return "";
    if (health->runtime->state == NODE_STARTING)
        return "the broker has not registered with the controller yet";
    if (health->replicas->loops->is_stuck)
        return "a data loop has been stalled for broker.session.timeout.ms, so the broker sends no "
               "heartbeats";
    if (health->runtime->state == NODE_FENCED ||
        !image_broker_alive(health->view->image, health->runtime->id))
        return "the controller has fenced this broker";
    return "";
}

static const char *quorum_problem(const struct quorum *quorum)
{
    struct safety_status status = safety_status(quorum);
    if (status.is_blocked)
        return status.blocked_problem;
    if (raft_known_leader(&quorum->raft) < 0)
        return "no leader of the metadata quorum is known";

    const char *problem = voters_vote_problem(quorum);
    return problem ? problem : "";
}

static void check_quorum(struct report *report, const struct quorum *quorum)
{
    struct arena arena = {0};
    struct str voters = voter_checks_describe(quorum, false, &arena);
    const char *problem = quorum_problem(quorum);
    if (voters.size > 0)
        problem = arena_printf(&arena, "%s: %.*s", problem, STR_ARG(voters)).data;

    check(report, "quorum", true, problem);
    arena_free(&arena);
}

static const char *controller_problem(const struct quorum *quorum)
{
    struct safety_status status = safety_status(quorum);
    if (status.has_conflict)
        return "nodes of another cluster take this node for one of their controllers";
    if (status.config_is_outdated)
        return "the config names no other controller; list all in controller.quorum.bootstrap.servers, "
               "without controller.quorum.voters";
    return "";
}

/* Until then a broker does not know its partitions, so the checks of them have nothing to examine. */
static bool awaits_metadata(const struct health *health)
{
    return health->runtime->roles.broker && !health->runtime->published;
}

bool health_awaits_store(const struct health *health)
{
    return health->remote->store && health->runtime->roles.broker && !health->remote->probe.has_run &&
           !remote_problem(health->remote);
}

int64_t health_stalled_loop_ms(const struct health *health)
{
    const struct loop *loop = loops_most_stalled(health->replicas->loops);
    return loop && loop->stalled_ms >= LOOP_STALL_REPORTED_MS ? loop->stalled_ms : 0;
}

static void check_dirs(struct report *report, const struct health *health)
{
    struct buf problem = {0};
    for (size_t i = 0; i < health->log_dirs->dirs.count; i++)
        if (health->log_dirs->dirs.items[i]->failed)
            buf_printf(&problem, "%s%s", problem.size ? ", " : "log directories offline: ",
                       health->log_dirs->dirs.items[i]->path);
    for (size_t i = 0; i < health->log_dirs->dirs.count; i++)
        if (health->log_dirs->dirs.items[i]->full)
            buf_printf(&problem, "%s%s is full", problem.size ? "; " : "",
                       health->log_dirs->dirs.items[i]->path);
    buf_put_u8(&problem, 0);
    check(report, "directories", false, (char *)problem.data);
    buf_free(&problem);
}

bool health_is_corrupt(const struct partition *partition)
{
    return partition->log ? partition_figures(partition).corrupt_ranges > 0 : partition->damaged;
}

static void check_records(struct report *report, const struct health *health)
{
    struct buf problem = {0};
    const struct partition *partition;
    int64_t count = health->quorum->scrubber.damaged > 0;
    if (count)
        buf_printf(&problem, "corrupt records on disk: %s-0", METADATA_TOPIC);
    for (size_t at = 0; map_next(&health->replicas->partitions, &at, &partition);)
        if (health_is_corrupt(partition) && count++ < NAMED_MOST)
            buf_printf(&problem, "%s%s-%d",
                       problem.size ? ", " : "corrupt records on disk: ", partition->topic, partition->index);
    if (count > NAMED_MOST)
        buf_printf(&problem, " and %lld more", (long long)(count - NAMED_MOST));
    buf_put_u8(&problem, 0);
    check(report, "records", false, (char *)problem.data);
    buf_free(&problem);
}

static void check_coordinators(struct report *report, const struct health *health)
{
    char problem[96] = "";
    int loading = coordinators_loading(health->coordinators);
    if (loading)
        snprintf(problem, sizeof problem, "coordinator partitions still loading groups or transactions: %d",
                 loading);
    check(report, "coordinators", false, awaits_metadata(health) ? not_checked : problem);
}

static void check_certificates(struct report *report, const struct health *health)
{
    struct buf problem = {0};
    for (int i = 0; i < health->auth->certificate_count; i++) {
        const struct certificate *one = &health->auth->certificates[i];
        double days = certificate_days(one, health->runtime->env);
        if (days <= 0)
            buf_printf(&problem, "%sTLS certificate of listener %s has expired", problem.size ? ", " : "",
                       one->listener);
        else if (certificate_is_due(one, health->runtime->env))
            buf_printf(&problem, "%sTLS certificate of listener %s expires in %.1f days",
                       problem.size ? ", " : "", one->listener, days);
    }
    buf_put_u8(&problem, 0);
    check(report, "certificates", false, (char *)problem.data);
    buf_free(&problem);
}

static void check_listeners(struct report *report, const struct health *health)
{
    struct buf problems = {0};
    listener_health_put_problems(health, &problems);
    if (!problems.size)
        return;

    buf_put_u8(&problems, 0);
    check(report, "listeners", listener_health_rejects_brokers(health), (char *)problems.data);
    buf_free(&problems);
}

/* A listener that is added to all running brokers must not take them all out of a load balancer. */
static void check_oauth(struct report *report, const struct health *health)
{
    struct buf problems = {0};
    bool is_used = false, needed = false;

    for (int i = 0; i < health->view->listeners.count; i++) {
        const struct listener *listener = &health->view->listeners.list[i];
        const struct sasl_door *door = health->auth->doors[i];
        if (listener->removed || !door || !door->has[SASL_OAUTHBEARER])
            continue;

        const struct sasl_provider *provider = door->providers[SASL_OAUTHBEARER];
        struct buf problem = {0};
        is_used = true;
        needed |= !provider->check_health(provider, &problem) && !listener->added;
        if (problem.size)
            buf_printf(&problems, "%slistener %s %.*s", problems.size ? "; " : "", listener->name,
                       (int)problem.size, (char *)problem.data);
        buf_free(&problem);
    }

    buf_put_u8(&problems, 0);
    if (is_used)
        check(report, "oauth", needed, (char *)problems.data);
    buf_free(&problems);
}

static void list_certificates(const struct health *health, struct buf *out)
{
    for (int i = 0; i < health->auth->certificate_count; i++)
        buf_printf(out, "%s{\"listener\":\"%s\",\"days\":%.1f}", i ? "," : "",
                   health->auth->certificates[i].listener,
                   certificate_days(&health->auth->certificates[i], health->runtime->env));
}

/*
 * Paces a rolling restart: the next broker may stop once this one is back in its ISRs. After that the check
 * always passes, or followers that lag under load could take all brokers out of a load balancer at once.
 */
static void check_isr(struct report *report, struct health *health)
{
    enum { PROBLEM_SIZE = 96 };
    char problem[PROBLEM_SIZE] = "";
    const struct partition *partition;
    int32_t id = health->runtime->id;
    int behind = 0;
    for (size_t at = 0; !health->rejoined_isr && map_next(&health->replicas->partitions, &at, &partition);) {
        const struct meta_partition *state = &partition->state;
        behind += state->leader >= 0 && is_out_of_sync(state, id);
    }
    if (behind)
        snprintf(problem, sizeof problem, "replicas that have not rejoined the ISR since the start: %d",
                 behind);
    check(report, "isr", true, awaits_metadata(health) ? not_checked : problem);
    health->rejoined_isr |= report->ready;
}

bool health_report(struct health *health, struct health_query query, struct buf *out)
{
    bool json = query.json;
    static const char *const states[] = {"starting", "fenced", "running", "leaving", "stopped"};
    struct report report = {.out = out, .json = json, .ready = true};
    if (json)
        buf_printf(out, "{\"node\":%d,\"state\":\"%s\",\"checks\":[", health->runtime->id,
                   states[health->runtime->state]);
    check_quorum(&report, health->quorum);
    check(&report, "metadata", true,
          awaits_metadata(health) ? "the broker is still catching up with the cluster metadata" : "");
    check(&report, "service", true, service_problem(health));
    if (health->runtime->roles.controller)
        check(&report, "controller", false, controller_problem(health->quorum));
    check(&report, "loops", false,
          health_stalled_loop_ms(health) ? "a data loop is stalled; check the disks" : "");
    check_dirs(&report, health);
    check_records(&report, health);
    check_coordinators(&report, health);
    check_certificates(&report, health);
    check_listeners(&report, health);
    check_oauth(&report, health);
    if (health_awaits_store(health))
        check(&report, "store", false, not_checked);
    else if (health->remote->store || remote_lacks_store(health->remote))
        check(&report, "store", false, remote_problem(health->remote) ? remote_problem(health->remote) : "");
    if (query.isr)
        check_isr(&report, health);
    if (json) {
        buf_printf(out, "],\"certificates\":[");
        list_certificates(health, out);
        buf_printf(out, "],\"ready\":%s}\n", report.ready ? "true" : "false");
    } else if (report.ready) {
        buf_printf(out, "ok\n");
    }
    return report.ready;
}
