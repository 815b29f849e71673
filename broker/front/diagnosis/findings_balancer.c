/*
 * findings_balancer.c - what the balancer does, and why it is stalled; see findings.h.
 *
 * Only a stall that needs an operator is a finding. Moves, waits, and what an operator has asked for are
 * notes.
 */
#include "broker/front/diagnosis/findings.h"
#include "broker/front/operations/balancer.h"
#include "common/size_text.h"

enum { SECOND_MS = 1000, MINUTE_MS = 60000, REPLICATIONS_LISTED = 5 };

#define TEXT(...) arena_printf(&diagnosis->arena, __VA_ARGS__)
#define NOTE(...) vec_push(&diagnosis->notes, TEXT(__VA_ARGS__))

/* ---- the status ---- */

bool balancer_status_is_incomplete(const struct describe_balancer_response *status)
{
    if (!status || status->error_code || status->is_current)
        return false;

    bool has_plans = (status->is_enabled && !status->is_paused) || status->replications.count > 0;
    for (int32_t i = 0; i < status->brokers.count; i++)
        has_plans |= status->brokers.items[i].is_removing && status->brokers.items[i].replica_count > 0;
    return has_plans;
}

void diagnosis_set_balancer(struct diagnosis *diagnosis, const struct describe_balancer_response *status)
{
    if (status && status->error_code == KE_UNSUPPORTED_VERSION)
        vec_push(&diagnosis->unchecked, STR("the balancer: the version of the active controller has none"));
    else if (!status || status->error_code)
        diagnose_failed_check(diagnosis, STR("the balancer"), diagnosis_error_of(status));
    else
        diagnosis->balancer = status;

    if (balancer_status_is_incomplete(status))
        vec_push(&diagnosis->unchecked,
                 STR("whether the balancer is stalled: the active controller has no recent plan; try again"));
}

/* ---- brokers that are down ---- */

static const struct describe_balancer_response_broker *status_of_broker(const struct diagnosis *diagnosis,
                                                                        int32_t id)
{
    return diagnosis->balancer ? balancer_status_broker(diagnosis->balancer, id) : NULL;
}

bool diagnosis_is_in_maintenance(const struct diagnosis *diagnosis, int32_t id)
{
    const struct describe_balancer_response_broker *broker = status_of_broker(diagnosis, id);
    return broker && broker->is_in_maintenance;
}

bool diagnosis_is_leaving(const struct diagnosis *diagnosis, int32_t id)
{
    const struct describe_balancer_response_broker *broker = status_of_broker(diagnosis, id);
    return broker && broker->is_removing;
}

bool diagnosis_is_removed(const struct diagnosis *diagnosis, int32_t id)
{
    return diagnosis->balancer && removal_progress_of(diagnosis->balancer, id).state == REMOVAL_SAFE;
}

static int32_t count_usable_brokers(const struct diagnosis *diagnosis)
{
    int32_t count = 0;
    for (size_t i = 0; i < diagnosis->brokers.count; i++) {
        const struct diagnosed_broker *broker = &diagnosis->brokers.items[i];
        count += !broker->is_fenced && !diagnosis_is_leaving(diagnosis, broker->id);
    }
    return count;
}

struct str diagnosis_cure_for_down(struct diagnosis *diagnosis, const struct diagnosed_broker *down)
{
    int32_t id = down->id;
    const struct describe_balancer_response_broker *broker = status_of_broker(diagnosis, id);
    const char *start =
        TEXT(down->is_fenced ? "restart broker %d" : "start broker %d and check its log", id).data;

    if (broker && broker->is_removing)
        return TEXT("broker %d is being removed; to follow that: cairn rebalance --status", id);
    if (down->has_offline || diagnosis->lacks_quorum)
        return TEXT("%s; its replicas cannot move while %s", start,
                    down->has_offline ? "some have no leader to copy from" : "there is no active controller");
    if (down->factor_max > count_usable_brokers(diagnosis))
        return TEXT(
            "%s; if it is permanently lost, add a broker, as the others are too few to take its replicas",
            start);
    if (!broker || !down->is_fenced)
        return TEXT("%s; if it is permanently lost: cairn rebalance --exclude-broker %d --execute", start,
                    id);
    return TEXT("%s; if it is permanently lost: cairn broker remove %d", start, id);
}

/* ---- notes and findings ---- */

static const char *duration_text(struct diagnosis *diagnosis, int64_t ms)
{
    if (ms > 2 * (int64_t)MINUTE_MS)
        return TEXT("%lld minutes", (long long)((ms - 1) / MINUTE_MS + 1)).data;
    return TEXT("%lld %s", COUNTED((ms + SECOND_MS - 1) / SECOND_MS, "second", "seconds")).data;
}

static const char *bytes_left_text(struct diagnosis *diagnosis, int64_t bytes)
{
    char size[SIZE_TEXT];
    return bytes < 0 ? "" : TEXT(", %s left to copy", size_print(bytes, size)).data;
}

static const char *purpose_of(struct diagnosis *diagnosis, struct str reason)
{
    static const char *const purposes[MOVE_REASONS] = {
        [MOVE_MANUAL] = "by manual reassignment",   [MOVE_REPAIR] = "to replace lost replicas",
        [MOVE_REMOVE] = "to remove a broker",       [MOVE_REPLICATION] = "to change a replication factor",
        [MOVE_DISK] = "to relieve a full disk",     [MOVE_RACK] = "to spread replicas over racks",
        [MOVE_BALANCE] = "to even out the brokers",
    };

    for (enum move_reason known = 0; known < MOVE_REASONS; known++)
        if (str_is(reason, move_reason_name(known)))
            return purposes[known];
    return TEXT("for the reason '%.*s'", STR_ARG(reason)).data;
}

static void note_moves(struct diagnosis *diagnosis, const struct describe_balancer_response *status)
{
    for (int32_t i = 0; i < status->reasons.count; i++) {
        const struct describe_balancer_response_reason *moves = &status->reasons.items[i];
        NOTE("moves %s: %lld running, %lld waiting%s", purpose_of(diagnosis, moves->reason),
             (long long)moves->running_count, (long long)moves->waiting_count,
             bytes_left_text(diagnosis, moves->bytes_left));
    }

    for (int32_t i = 0; i < status->replications.count && i < REPLICATIONS_LISTED; i++) {
        const struct describe_balancer_response_replication *change = &status->replications.items[i];
        NOTE("the replication factor of topic %.*s is changing to %d; %lld %s left", STR_ARG(change->topic),
             change->replication_factor, COUNTED(change->partitions_left, "partition is", "partitions are"));
    }
    if (status->replications.count > REPLICATIONS_LISTED)
        NOTE("the replication factors of %d more topics are changing: cairn rebalance --status",
             status->replications.count - REPLICATIONS_LISTED);
}

static void note_removal(struct diagnosis *diagnosis, int32_t id)
{
    struct removal_progress removal = removal_progress_of(diagnosis->balancer, id);

    if (removal.state == REMOVAL_VOTER)
        NOTE("broker %d is being removed and has no replicas, but is a voter: cairn quorum remove %d", id,
             id);
    else if (removal.state == REMOVAL_SAFE && removal.is_fenced)
        NOTE("broker %d was removed and has stopped; it is about to be unregistered", id);
    else if (removal.state == REMOVAL_SAFE)
        NOTE("broker %d is being removed and has no replicas; it is safe to stop", id);
    else
        NOTE("broker %d is being removed and still has %lld %s", id,
             COUNTED(removal.replicas_left, "replica", "replicas"));
}

static void note_broker(struct diagnosis *diagnosis, const struct describe_balancer_response_broker *broker)
{
    int32_t id = broker->broker_id;

    if (broker->is_removing)
        note_removal(diagnosis, id);
    if (broker->is_in_maintenance)
        NOTE("broker %d is in maintenance, for at most %s more. To end that: cairn broker maintenance %d "
             "--end",
             id, duration_text(diagnosis, broker->repairs_held_ms), id);
    if (broker->repair_in_ms > 0)
        NOTE("the balancer starts to replace the offline replicas of broker %d in %s, unless they return", id,
             duration_text(diagnosis, broker->repair_in_ms));
}

static void report_stall(struct diagnosis *diagnosis, const struct describe_balancer_response_stall *stall)
{
    if (stall->is_temporary) {
        NOTE("the balancer is waiting: %.*s", STR_ARG(stall->message));
        return;
    }

    struct str remedy = str_empty(stall->remedy) ? STR("cairn rebalance --status") : stall->remedy;
    diagnosis_add(
        diagnosis, TEXT("the balancer is stalled: %.*s", STR_ARG(stall->message)),
        TEXT("Moves that are needed %s do not start or do not finish.", purpose_of(diagnosis, stall->reason))
            .data,
        remedy);
}

void diagnose_balancer(struct diagnosis *diagnosis)
{
    const struct describe_balancer_response *status = diagnosis->balancer;
    if (!status) {
        if (diagnosis->reassigned)
            NOTE("%lld %s being reassigned",
                 COUNTED(diagnosis->reassigned, "partition is", "partitions are"));
        return;
    }

    if (status->is_enabled && status->is_paused)
        NOTE("the balancer is paused, and replaces no lost replicas. To resume it: cairn rebalance --resume");
    note_moves(diagnosis, status);
    for (int32_t i = 0; i < status->brokers.count; i++)
        note_broker(diagnosis, &status->brokers.items[i]);
    for (int32_t i = 0; i < status->stalls.count; i++)
        report_stall(diagnosis, &status->stalls.items[i]);
}
