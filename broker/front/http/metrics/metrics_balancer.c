/* metrics_balancer.c - the balancer's state, moves and stalls. Only the active controller has them. */
#include "broker/base/metadata/balancing.h"
#include "broker/base/telemetry/exposition.h"
#include "broker/core/quorum/balancing.h"
#include "broker/front/http/metrics/metrics.h"

#define STATE "cairn_balancer_state"
#define RUNNING "cairn_balancer_running_moves"
#define WAITING "cairn_balancer_waiting_moves"
#define REMAINING "cairn_balancer_remaining_bytes"
#define STALLED "cairn_balancer_stalled_partitions"

static void put_labelled(struct buf *out, const char *name, const char *label, struct str text, int64_t value)
{
    struct buf labels = {0};
    label_put(&labels, label, text);
    metric_put(out, name, &labels, value);
    buf_free(&labels);
}

static void put_state(const struct describe_balancer_response *status, struct buf *out)
{
    static const char *const states[] = {"off", "paused", "idle", "moving", "stalled"};

    metric_begin(out, STATE, "gauge", "1 for the state that the balancer is in, and 0 for the others");
    for (size_t i = 0; i < countof(states); i++)
        put_labelled(out, STATE, "state", str_of(states[i]), str_is(status->state, states[i]));

    metric_gauge(out, "cairn_balancer_enabled", "1 if balancer.enable is true", status->is_enabled);
    metric_gauge(out, "cairn_balancer_paused", "1 if the balancer is enabled but paused",
                 status->is_enabled && status->is_paused);
}

/* Every reason has its series, also while nothing moves for it. */
static void put_moves(const struct describe_balancer_response *status, struct buf *out)
{
    struct describe_balancer_response_reason moves[MOVE_REASONS] = {0};
    for (enum move_reason reason = 0; reason < MOVE_REASONS; reason++) {
        moves[reason].reason = str_of(move_reason_name(reason));
        for (int32_t i = 0; i < status->reasons.count; i++)
            if (str_eq(status->reasons.items[i].reason, moves[reason].reason))
                moves[reason] = status->reasons.items[i];
    }

    metric_begin(out, RUNNING, "gauge", "Partitions that are being reassigned, by reason");
    for (size_t i = 0; i < countof(moves); i++)
        put_labelled(out, RUNNING, "reason", moves[i].reason, moves[i].running_count);

    metric_begin(out, WAITING, "gauge", "Moves that the balancer has planned but not started, by reason");
    for (size_t i = 0; i < countof(moves); i++)
        put_labelled(out, WAITING, "reason", moves[i].reason, moves[i].waiting_count);

    metric_begin(out, REMAINING, "gauge",
                 "Bytes that running and waiting moves still copy, by reason; absent while unknown");
    for (size_t i = 0; i < countof(moves); i++)
        if (moves[i].bytes_left >= 0)
            put_labelled(out, REMAINING, "reason", moves[i].reason, moves[i].bytes_left);
}

static bool have_same_labels(const struct describe_balancer_response_stall *one,
                             const struct describe_balancer_response_stall *other)
{
    return str_eq(one->cause, other->cause) && one->is_temporary == other->is_temporary;
}

/* Stalls of one cause may differ in their reason, broker or topic. */
static void put_stalls(const struct describe_balancer_response *status, struct buf *out)
{
    VEC(struct describe_balancer_response_stall) sums = {0};
    for (int32_t i = 0; i < status->stalls.count; i++) {
        const struct describe_balancer_response_stall *stall = &status->stalls.items[i];
        size_t at = 0;
        while (at < sums.count && !have_same_labels(&sums.items[at], stall))
            at++;
        if (at < sums.count)
            sums.items[at].partition_count += stall->partition_count;
        else
            vec_push(&sums, *stall);
    }

    if (sums.count)
        metric_begin(
            out, STALLED, "gauge",
            "Partitions whose move does not start or finish, by cause; a temporary one ends by itself");
    for (size_t i = 0; i < sums.count; i++) {
        struct buf labels = {0};
        label_put(&labels, "cause", sums.items[i].cause);
        label_put(&labels, "temporary", str_of(sums.items[i].is_temporary ? "true" : "false"));
        metric_put(out, STALLED, &labels, sums.items[i].partition_count);
        buf_free(&labels);
    }
    vec_free(&sums);
}

static void put_brokers(const struct describe_balancer_response *status, struct buf *out)
{
    int64_t removing = 0, in_maintenance = 0;
    for (int32_t i = 0; i < status->brokers.count; i++) {
        removing += status->brokers.items[i].is_removing;
        in_maintenance += status->brokers.items[i].is_in_maintenance;
    }

    metric_gauge(out, "cairn_balancer_removing_brokers", "Brokers that are being removed", removing);
    metric_gauge(out, "cairn_balancer_maintenance_brokers", "Brokers that are in maintenance",
                 in_maintenance);
}

void metrics_of_balancer(const struct admin *admin, struct buf *out)
{
    if (!admin->quorum->controller)
        return;

    struct arena arena = {0};
    struct describe_balancer_response *status = wire_new(&arena, describe_balancer_response);
    balancing_describe(admin->quorum, 0, &arena, status);

    put_state(status, out);
    put_moves(status, out);
    put_stalls(status, out);
    put_brokers(status, out);
    arena_free(&arena);
}
