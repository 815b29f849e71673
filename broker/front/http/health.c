/*
 * health.c - can clients be sent to this node, and what is not as it should be?
 *
 * Only what another node would do better makes a node unready: taking one out of service since a disk of its
 * own has failed, or while it loads the groups of a neighbour that has just died, would make things worse.
 */
#include "broker/base/sasl/provider.h"
#include "broker/base/sasl/sasl.h"
#include "broker/coordinators/coordinator/owners.h"
#include "broker/core/quorum/voter_checks.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/node_health.h"
#include "broker/front/http/replica_health.h"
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

static const char *service_problem(const struct admin *admin)
{
    if (admin->runtime->state == NODE_LEAVING || admin->runtime->state == NODE_STOPPED)
        return "this node is shutting down";
    if (!admin->runtime->roles.broker)
        return "";
    if (admin->runtime->state == NODE_STARTING)
        return "the broker has not registered with the controller yet";
    if (admin->replicas->loops->is_stuck)
        return "a data loop has been stalled for broker.session.timeout.ms, so the broker sends no "
               "heartbeats";
    if (admin->runtime->state == NODE_FENCED || !image_broker_alive(admin->view->image, admin->runtime->id))
        return "the controller has fenced this broker";
    return "";
}

static const char *quorum_problem(const struct quorum *quorum)
{
    if (founding_is_blocked(quorum) && quorum->founding.is_forbidden)
        return "no leader of the metadata quorum is known; this empty controller forms no cluster, because "
               "one has been formed before. Check that its data volume is mounted";
    if (founding_is_blocked(quorum))
        return "no leader of the metadata quorum is known; this empty controller waits for the existing "
               "cluster that has contacted it";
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
    if (founding_has_conflict(quorum))
        return "nodes of another cluster take this node for one of their controllers";
    if (founding_config_is_outdated(quorum))
        return "the config names no other controller; list all in controller.quorum.bootstrap.servers, "
               "without controller.quorum.voters";
    return "";
}

/* Until then a broker does not know its partitions, so the checks of them have nothing to examine. */
static bool awaits_metadata(const struct admin *admin)
{
    return admin->runtime->roles.broker && !admin->runtime->published;
}

bool health_awaits_store(const struct admin *admin)
{
    return admin->remote->store && admin->runtime->roles.broker && !admin->remote->probe.has_run &&
           !remote_problem(admin->remote);
}

int64_t health_stalled_loop_ms(const struct admin *admin)
{
    const struct loop *loop = loops_most_stalled(admin->replicas->loops);
    return loop && loop->stalled_ms >= LOOP_STALL_REPORTED_MS ? loop->stalled_ms : 0;
}

static void check_dirs(struct report *report, const struct admin *admin)
{
    struct buf problem = {0};
    for (size_t i = 0; i < admin->log_dirs->dirs.count; i++)
        if (admin->log_dirs->dirs.items[i]->failed)
            buf_printf(&problem, "%s%s", problem.size ? ", " : "log directories offline: ",
                       admin->log_dirs->dirs.items[i]->path);
    for (size_t i = 0; i < admin->log_dirs->dirs.count; i++)
        if (admin->log_dirs->dirs.items[i]->full)
            buf_printf(&problem, "%s%s is full", problem.size ? "; " : "",
                       admin->log_dirs->dirs.items[i]->path);
    buf_put_u8(&problem, 0);
    check(report, "directories", false, (char *)problem.data);
    buf_free(&problem);
}

bool health_is_corrupt(const struct partition *partition)
{
    return partition->log ? partition_figures(partition).corrupt_ranges > 0 : partition->damaged;
}

static void check_records(struct report *report, const struct admin *admin)
{
    struct buf problem = {0};
    const struct partition *partition;
    int64_t count = admin->quorum->scrubber.damaged > 0;
    if (count)
        buf_printf(&problem, "corrupt records on disk: %s-0", METADATA_TOPIC);
    for (size_t at = 0; map_next(&admin->replicas->partitions, &at, &partition);)
        if (health_is_corrupt(partition) && count++ < NAMED_MOST)
            buf_printf(&problem, "%s%s-%d",
                       problem.size ? ", " : "corrupt records on disk: ", partition->topic, partition->index);
    if (count > NAMED_MOST)
        buf_printf(&problem, " and %lld more", (long long)(count - NAMED_MOST));
    buf_put_u8(&problem, 0);
    check(report, "records", false, (char *)problem.data);
    buf_free(&problem);
}

static void check_coordinators(struct report *report, const struct admin *admin)
{
    char problem[96] = "";
    int loading = coordinators_loading(admin->coordinators);
    if (loading)
        snprintf(problem, sizeof problem, "coordinator partitions still loading groups or transactions: %d",
                 loading);
    check(report, "coordinators", false, awaits_metadata(admin) ? not_checked : problem);
}

static void check_certificates(struct report *report, const struct admin *admin)
{
    struct buf problem = {0};
    for (int i = 0; i < admin->auth->certificate_count; i++) {
        const struct certificate *one = &admin->auth->certificates[i];
        double days = certificate_days(one, admin->runtime->env);
        if (days <= 0)
            buf_printf(&problem, "%sTLS certificate of listener %s has expired", problem.size ? ", " : "",
                       one->listener);
        else if (certificate_is_due(one, admin->runtime->env))
            buf_printf(&problem, "%sTLS certificate of listener %s expires in %.1f days",
                       problem.size ? ", " : "", one->listener, days);
    }
    buf_put_u8(&problem, 0);
    check(report, "certificates", false, (char *)problem.data);
    buf_free(&problem);
}

static void check_listeners(struct report *report, const struct admin *admin)
{
    struct buf problems = {0};
    listener_health_put_problems(admin, &problems);
    if (!problems.size)
        return;

    buf_put_u8(&problems, 0);
    check(report, "listeners", listener_health_rejects_brokers(admin), (char *)problems.data);
    buf_free(&problems);
}

/* A listener that is added to all running brokers must not take them all out of a load balancer. */
static void check_oauth(struct report *report, const struct admin *admin)
{
    struct buf problems = {0};
    bool is_used = false, needed = false;

    for (int i = 0; i < admin->view->listeners.count; i++) {
        const struct listener *listener = &admin->view->listeners.list[i];
        const struct sasl_door *door = admin->auth->doors[i];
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

static void list_certificates(const struct admin *admin, struct buf *out)
{
    for (int i = 0; i < admin->auth->certificate_count; i++)
        buf_printf(out, "%s{\"listener\":\"%s\",\"days\":%.1f}", i ? "," : "",
                   admin->auth->certificates[i].listener,
                   certificate_days(&admin->auth->certificates[i], admin->runtime->env));
}

/*
 * Paces a rolling restart: the next broker may stop once this one is back in its ISRs. After that the check
 * always passes, or followers that lag under load could take all brokers out of a load balancer at once.
 */
static void check_isr(struct report *report, struct admin *admin)
{
    enum { PROBLEM_SIZE = 96 };
    char problem[PROBLEM_SIZE] = "";
    const struct partition *partition;
    int32_t id = admin->runtime->id;
    int behind = 0;
    for (size_t at = 0; !admin->rejoined_isr && map_next(&admin->replicas->partitions, &at, &partition);) {
        const struct meta_partition *state = &partition->state;
        behind += state->leader >= 0 && is_out_of_sync(state, id);
    }
    if (behind)
        snprintf(problem, sizeof problem, "replicas that have not rejoined the ISR since the start: %d",
                 behind);
    check(report, "isr", true, awaits_metadata(admin) ? not_checked : problem);
    admin->rejoined_isr |= report->ready;
}

bool health_report(struct admin *admin, struct health_query query, struct buf *out)
{
    bool json = query.json;
    static const char *const states[] = {"starting", "fenced", "running", "leaving", "stopped"};
    struct report report = {.out = out, .json = json, .ready = true};
    if (json)
        buf_printf(out, "{\"node\":%d,\"state\":\"%s\",\"checks\":[", admin->runtime->id,
                   states[admin->runtime->state]);
    check_quorum(&report, admin->quorum);
    check(&report, "metadata", true,
          awaits_metadata(admin) ? "the broker is still catching up with the cluster metadata" : "");
    check(&report, "service", true, service_problem(admin));
    if (admin->runtime->roles.controller)
        check(&report, "controller", false, controller_problem(admin->quorum));
    check(&report, "loops", false,
          health_stalled_loop_ms(admin) ? "a data loop is stalled; check the disks" : "");
    check_dirs(&report, admin);
    check_records(&report, admin);
    check_coordinators(&report, admin);
    check_certificates(&report, admin);
    check_listeners(&report, admin);
    check_oauth(&report, admin);
    if (health_awaits_store(admin))
        check(&report, "store", false, not_checked);
    else if (admin->remote->store || remote_lacks_store(admin->remote))
        check(&report, "store", false, remote_problem(admin->remote) ? remote_problem(admin->remote) : "");
    if (query.isr)
        check_isr(&report, admin);
    if (json) {
        buf_printf(out, "],\"certificates\":[");
        list_certificates(admin, out);
        buf_printf(out, "],\"ready\":%s}\n", report.ready ? "true" : "false");
    } else if (report.ready) {
        buf_printf(out, "ok\n");
    }
    return report.ready;
}
