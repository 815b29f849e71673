/* balancer.c - see balancer.h. */
#include "broker/front/operations/balancer.h"

typedef struct describe_balancer_response_stall status_stall;

_Static_assert(REPLICAS_MAX == 12, "a message below names the limit");
_Static_assert(MAINTENANCE_MS_MAX == 7 * 24 * 60 * 60 * 1000, "a message below names the limit");
_Static_assert(BALANCER_PENDING_MS_MAX == 30 * 1000, "BALANCER_UNDECIDED names the limit");

/* ---- AlterBalancer ---- */

static const char *fill_broker(const struct balancer_change *change, struct alter_balancer_request *request)
{
    if (change->broker_id < 0 || change->broker_id > INT32_MAX)
        return "a broker id must be from 0 to 2147483647";

    request->broker_id = (int32_t)change->broker_id;
    return NULL;
}

static const char *fill_rack(const struct balancer_change *change, struct alter_balancer_request *request)
{
    if (str_empty(change->rack))
        return "the name of a rack must not be empty";

    request->rack = change->rack;
    return NULL;
}

static const char *fill_maintenance(const struct balancer_change *change,
                                    struct alter_balancer_request *request)
{
    request->duration_ms = change->has_duration ? change->duration_ms : MAINTENANCE_MS_DEFAULT;
    request->force = change->force;
    if (request->duration_ms <= 0 || request->duration_ms > MAINTENANCE_MS_MAX)
        return "the duration of a maintenance must be more than 0 and at most 7 days";

    return balancer_action_is_of_rack(change->action) ? fill_rack(change, request)
                                                      : fill_broker(change, request);
}

static const char *fill_replication(const struct balancer_change *change,
                                    struct alter_balancer_request *request)
{
    const char *fault = topic_name_fault(change->topic);
    if (fault)
        return fault;
    if (change->replication_factor < 1 || change->replication_factor > REPLICAS_MAX)
        return "a replication factor must be from 1 to 12";

    request->topic = change->topic;
    request->replication_factor = (int32_t)change->replication_factor;
    return NULL;
}

const char *balancer_change_request(const struct balancer_change *change,
                                    struct alter_balancer_request *request)
{
    verify(change->action < BALANCER_ACTIONS);
    *request =
        (struct alter_balancer_request){.action = (int8_t)change->action, .broker_id = -1, .topic = STR("")};

    switch (change->action) {
    case BALANCER_REMOVE_BROKER:
    case BALANCER_CANCEL_REMOVAL:
    case BALANCER_RELEASE_ID:
    case BALANCER_END_MAINTENANCE: return fill_broker(change, request);
    case BALANCER_END_RACK_MAINTENANCE: return fill_rack(change, request);
    case BALANCER_BEGIN_RACK_MAINTENANCE:
    case BALANCER_BEGIN_MAINTENANCE: return fill_maintenance(change, request);
    case BALANCER_SET_REPLICATION: return fill_replication(change, request);
    default: return NULL;
    }
}

enum balancer_outcome balancer_change_outcome(const struct alter_balancer_response *response,
                                              int64_t waited_ms)
{
    if (response->error_code)
        return BALANCER_REFUSED;
    if (!response->is_pending)
        return BALANCER_ACCEPTED;
    return waited_ms < BALANCER_PENDING_MS_MAX ? BALANCER_ASK_AGAIN : BALANCER_TIMED_OUT;
}

/* ---- DescribeBalancer ---- */

const struct describe_balancer_response_broker *
balancer_status_broker(const struct describe_balancer_response *status, int32_t broker_id)
{
    for (int32_t i = 0; i < status->brokers.count; i++)
        if (status->brokers.items[i].broker_id == broker_id)
            return &status->brokers.items[i];
    return NULL;
}

static bool is_reason(struct str name, enum move_reason reason)
{
    return str_is(name, move_reason_name(reason));
}

static const status_stall *graver(const status_stall *first, const status_stall *second)
{
    return !first || (first->is_temporary && !second->is_temporary) ? second : first;
}

/* A stall may name the broker that is to be left, a target, or none. */
static bool holds_up_removal(const struct describe_balancer_response *status, const status_stall *stall,
                             int32_t broker_id)
{
    if (stall->broker_id == broker_id && is_reason(stall->reason, MOVE_REPAIR))
        return true;
    if (!is_reason(stall->reason, MOVE_REMOVE))
        return false;

    const struct describe_balancer_response_broker *named = balancer_status_broker(status, stall->broker_id);
    return stall->broker_id == broker_id || !named || !named->is_removing;
}

/* A broker's bytes count running moves as complete, so what these still lack is added. */
static int64_t bytes_to_drain(const struct describe_balancer_response *status,
                              const struct describe_balancer_response_broker *broker)
{
    if (broker->replica_count == 0)
        return 0;
    if (broker->bytes < 0)
        return -1;

    int64_t left = broker->bytes;
    for (int32_t m = 0; m < status->moves.count; m++) {
        const struct describe_balancer_response_move *move = &status->moves.items[m];
        for (int32_t r = 0; r < move->removing.count; r++) {
            if (move->removing.items[r] != broker->broker_id)
                continue;
            if (move->bytes_left < 0)
                return -1;
            left += move->bytes_left;
        }
    }
    return left;
}

struct removal_progress removal_progress_of(const struct describe_balancer_response *status,
                                            int32_t broker_id)
{
    verify(!status->error_code);
    const struct describe_balancer_response_broker *broker = balancer_status_broker(status, broker_id);
    if (!broker)
        return (struct removal_progress){.state = REMOVAL_GONE};

    struct removal_progress progress = {.state = REMOVAL_NONE,
                                        .is_voter = broker->is_voter,
                                        .is_fenced = broker->is_fenced,
                                        .replicas_left = broker->replica_count,
                                        .bytes_left = bytes_to_drain(status, broker)};
    if (!broker->is_removing)
        return progress;
    if (broker->replica_count == 0) {
        progress.state = broker->is_voter ? REMOVAL_VOTER : REMOVAL_SAFE;
        return progress;
    }

    for (int32_t i = 0; i < status->stalls.count; i++)
        if (holds_up_removal(status, &status->stalls.items[i], broker_id))
            progress.stall = graver(progress.stall, &status->stalls.items[i]);
    progress.state = progress.stall && !progress.stall->is_temporary ? REMOVAL_STALLED : REMOVAL_DRAINING;
    return progress;
}

const char *removal_state_name(enum removal_state state)
{
    static const char *const names[] = {
        [REMOVAL_NONE] = "not_removing", [REMOVAL_DRAINING] = "draining", [REMOVAL_STALLED] = "stalled",
        [REMOVAL_VOTER] = "still_voter", [REMOVAL_SAFE] = "safe_to_stop", [REMOVAL_GONE] = "unregistered"};

    verify(state < countof(names));
    return names[state];
}

static const struct describe_balancer_response_replication *
replication_of(const struct describe_balancer_response *status, struct str topic)
{
    for (int32_t i = 0; i < status->replications.count; i++)
        if (str_eq(status->replications.items[i].topic, topic))
            return &status->replications.items[i];
    return NULL;
}

struct factor_progress factor_progress_of(const struct describe_balancer_response *status, struct str topic)
{
    verify(!status->error_code);
    const struct describe_balancer_response_replication *change = replication_of(status, topic);
    if (!change)
        return (struct factor_progress){.state = FACTOR_SETTLED};

    struct factor_progress progress = {.replication_factor = change->replication_factor,
                                       .partitions_left = change->partitions_left,
                                       .bytes_left = -1};
    for (int32_t i = 0; i < status->reasons.count && status->replications.count == 1; i++)
        if (is_reason(status->reasons.items[i].reason, MOVE_REPLICATION))
            progress.bytes_left = status->reasons.items[i].bytes_left;

    for (int32_t i = 0; i < status->stalls.count; i++) {
        const status_stall *stall = &status->stalls.items[i];
        if (is_reason(stall->reason, MOVE_REPLICATION) &&
            (str_empty(stall->topic) || str_eq(stall->topic, topic)))
            progress.stall = graver(progress.stall, stall);
    }
    progress.state = progress.stall && !progress.stall->is_temporary ? FACTOR_STALLED : FACTOR_CHANGING;
    return progress;
}
