/*
 * commands.c - AlterBalancer: removals, maintenance, replication factors, cancelling and resuming.
 *
 * A command only sets or clears a mark, and the plans do the work. One that needs fresh facts opens an
 * inquiry, and is answered `is_pending` until they are there. It is not held back instead, because the
 * heartbeats that bring the facts may share its connection.
 */
#include "broker/core/balancer/state.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/core/controller/default_factor.h"
#include "broker/core/controller/lost_records.h"
#include "broker/core/controller/maintenance.h"
#include "broker/core/controller/policies/owners.h"
#include "broker/core/controller/policies/store_holds.h"
#include "broker/core/controller/policy.h"
#include "common/marks.h"
#include "common/minmax.h"

/* Another command takes over an inquiry whose own has not been repeated for so long. */
enum { ABANDONED_MS = 2000 };
/* A report may follow a heartbeat that is under way and the one that is asked for it. Each may take a
 * session. */
enum { REPORT_SESSIONS = 3 };

struct command {
    struct balancer *balancer;
    struct controller *controller;
    const struct balancer_call *call;
    const struct alter_balancer_request *request;
    struct alter_balancer_response *response;
};

static void refuse(const struct command *command, int16_t error, struct str message)
{
    command->response->error_code = error;
    command->response->error_message = message;
}

bool broker_has_replicas(const struct image *image, int32_t id)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (ids_has(&topic->partitions[i].replicas, id))
                return true;
    return false;
}

static bool supports(const struct command *command, int16_t level)
{
    struct buf why = {0};
    bool is_supported = controller_supports_level(command->controller, level, &why);

    if (!is_supported)
        refuse(command, KE_UNSUPPORTED_VERSION,
               arena_str(command->call->arena, (struct str){(char *)why.data, (int32_t)why.size}));
    buf_free(&why);
    return is_supported;
}

static bool has_level(const struct command *command)
{
    return supports(command, CAIRN_BALANCER);
}

/* Before a mark changes. */
static void prepare_mark(const struct command *command)
{
    controller_raise_level(command->controller, CAIRN_BALANCER);
    command->balancer->may_have_work = true;
    balancer_invalidate(command->balancer);
}

/*
 * A partition with fewer replicas than min.insync.replicas takes writes while all of them are in sync. An
 * adding replica ends that until it has caught up, as in Kafka. This looks at the partitions that have a
 * replica on `broker_id`, or else fewer than `factor`.
 */
static bool keeps_writable(const struct command *command, const struct topic *topic, int32_t broker_id,
                           int32_t factor)
{
    int64_t min_isr = 0;
    for (int32_t i = 0; i < topic->partition_count && !topic->is_deleted; i++) {
        const struct meta_partition *state = &topic->partitions[i];
        bool grows = ids_has(&state->replicas, broker_id) || state->replicas.count < factor;
        if (!grows || state->isr.count < state->replicas.count || state->leader < 0)
            continue;

        if (!min_isr)
            min_isr = min_isr_config(&command->controller->settings, str_of(topic->name));
        if (min_isr == MIN_ISR_UNSET || state->replicas.count >= min_isr)
            continue;

        refuse(command, KE_NOT_ENOUGH_REPLICAS,
               arena_printf(command->call->arena,
                            "Partition %s-%d has fewer replicas than min.insync.replicas=%lld, so it would "
                            "reject writes with acks=all "
                            "until it is copied. First run `cairn config set min.insync.replicas=%d --topic "
                            "%s`, and undo that afterwards.",
                            topic->name, i, (long long)min_isr, state->replicas.count, topic->name));
        return false;
    }
    return true;
}

static bool drain_keeps_writable(const struct command *command, int32_t broker_id)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&command->controller->image->topics, &at, &topic);)
        if (!keeps_writable(command, topic, broker_id, 0))
            return false;
    return true;
}

/* ---- inquiries ---- */

bool inquiry_needs_trial(const struct balancer *balancer)
{
    const struct inquiry *inquiry = &balancer->inquiry;
    return inquiry->is_open && inquiry->action != BALANCER_BEGIN_MAINTENANCE && !inquiry->verdict;
}

void inquiry_close(struct balancer *balancer)
{
    balancer_plan_free(balancer->inquiry.verdict);
    balancer->inquiry = (struct inquiry){.number = balancer->inquiry.number + 1};
}

/* Returns false while another command has the inquiry. */
static bool inquire(const struct command *command, struct inquiry wanted)
{
    struct inquiry *inquiry = &command->balancer->inquiry;
    int64_t now_ms = command->call->now_ms;
    bool is_same = inquiry->is_open && inquiry->action == wanted.action &&
                   inquiry->broker_id == wanted.broker_id && inquiry->factor == wanted.factor &&
                   inquiry->is_of_rack == wanted.is_of_rack && uuid_eq(inquiry->topic_id, wanted.topic_id);
    bool is_fresh = inquiry->is_open && now_ms - inquiry->asked_ms < ABANDONED_MS;

    command->response->is_pending = true;
    if (!is_same && is_fresh)
        return false;

    if (!is_same || (!is_fresh && wanted.action == BALANCER_BEGIN_MAINTENANCE)) {
        inquiry_close(command->balancer);
        wanted.number = inquiry->number;
        *inquiry = wanted;
        inquiry->is_open = true;
        inquiry->opened_ms = now_ms;
    }
    inquiry->asked_ms = now_ms;
    return true;
}

static void end_inquiry(const struct command *command)
{
    command->response->is_pending = false;
    inquiry_close(command->balancer);
}

/* A manual reassignment only delays the command. */
static const struct stall *find_objection(const struct balancer *balancer, enum move_reason reason)
{
    const struct inquiry *inquiry = &balancer->inquiry;
    for (size_t i = 0; i < inquiry->verdict->stalls.count; i++) {
        const struct stall *stall = &inquiry->verdict->stalls.items[i];
        bool is_own = reason == MOVE_REMOVE ? stall->broker_id == inquiry->broker_id
                                            : uuid_eq(stall->first.topic_id, inquiry->topic_id);
        if (is_own && stall->reason == reason && stall->cause != STALL_MANUAL_REASSIGNMENT)
            return stall;
    }
    return NULL;
}

/* Whether a plan has shown that the command can be carried out. */
static bool passes_trial(const struct command *command, struct inquiry wanted, enum move_reason reason)
{
    struct balancer *balancer = command->balancer;
    struct inquiry *inquiry = &balancer->inquiry;
    if (!inquire(command, wanted) || !inquiry->verdict)
        return false;

    const struct stall *objection = find_objection(balancer, reason);
    bool awaits_report =
        objection && objection->cause == STALL_WAITING_FOR_SIZES &&
        (command->call->now_ms - inquiry->opened_ms) / REPORT_SESSIONS < command->controller->session_ms;
    if (inquiry->verdict->changes != balancer->changes || awaits_report) {
        balancer_plan_free(inquiry->verdict);
        inquiry->verdict = NULL;
        return false;
    }

    if (objection) {
        struct describe_balancer_response_stall text = {0};
        stall_describe(balancer, objection, command->call->arena, &text);
        refuse(command, KE_INVALID_REPLICA_ASSIGNMENT,
               arena_printf(command->call->arena, "%.*s %.*s", STR_ARG(text.message),
                            STR_ARG(text.remedy.size > 0 ? text.remedy : STR("Try again later."))));
    }

    end_inquiry(command);
    return !command->response->error_code;
}

/* ---- brokers ---- */

static const struct meta_broker *find_broker(const struct command *command)
{
    int32_t id = command->request->broker_id;
    const struct meta_broker *broker = image_broker(command->controller->image, id);

    if (!broker)
        refuse(command, KE_BROKER_ID_NOT_REGISTERED,
               arena_printf(command->call->arena,
                            "Broker %d is not registered; `cairn cluster describe` lists the brokers.", id));
    return broker;
}

static void set_removing(const struct command *command, const struct meta_broker *broker, bool removing)
{
    struct meta_record record = {.type = META_BROKER, .broker = *broker};
    if (broker->removing == removing)
        return;

    log_event(command->controller->logger, LOG_INFO, "balancer",
              removing ? "removing a broker: it is cordoned, and its replicas move to other brokers"
                       : "the removal of a broker is cancelled",
              "broker=%d", broker->id);
    mark_if(!removing, "balancer", "the removal of a broker is cancelled");
    record.broker.removing = removing;
    prepare_mark(command);
    controller_decide(command->controller, &record);
}

/* Returns false for an id that is registered, or never was. */
static bool answer_unregistered(const struct command *command)
{
    const struct image *image = command->controller->image;
    struct arena *arena = command->call->arena;
    int32_t id = command->request->broker_id;
    if (image_broker(image, id))
        return false;

    if (broker_has_replicas(image, id))
        refuse(command, KE_BROKER_ID_NOT_REGISTERED,
               arena_printf(arena,
                            "Broker %d is not registered, but partitions still have replicas on it. "
                            "Replace them with `cairn rebalance --repair-only --execute`.",
                            id));
    else if (ids_has(&command->call->voters->all, id))
        refuse(command, KE_BROKER_ID_NOT_REGISTERED,
               arena_printf(arena,
                            "Node %d is a voter, and is not registered as a broker. Remove it with `cairn "
                            "quorum remove %d`.",
                            id, id));
    else if (image_config_set(image, RESOURCE_UNREGISTERED, arena_printf(arena, "%d", id)))
        command->response->warning = arena_printf(arena, "Broker %d has been removed already.", id);
    else
        return false;
    return true;
}

static void remove_broker(const struct command *command)
{
    int32_t id = command->request->broker_id;
    const struct meta_broker *broker = answer_unregistered(command) ? NULL : find_broker(command);
    struct inquiry inquiry = {.action = BALANCER_REMOVE_BROKER, .broker_id = id};
    if (!broker || !has_level(command))
        return;
    if (!broker->removing &&
        !(passes_trial(command, inquiry, MOVE_REMOVE) && drain_keeps_writable(command, id)))
        return;

    set_removing(command, broker, true);
    if (ids_has(&command->call->voters->all, id))
        command->response->warning = arena_printf(
            command->call->arena,
            "Node %d is a voter of the metadata quorum. Run `cairn quorum remove %d` before you stop it.", id,
            id);
}

static void cancel_removal(const struct command *command)
{
    const struct meta_broker *broker = find_broker(command);
    if (broker && !broker->removing)
        command->response->warning =
            arena_printf(command->call->arena, "Broker %d is not being removed.", broker->id);
    else if (broker)
        set_removing(command, broker, false);
}

/* For a rack, `broker_id` becomes its lowest one. Returns false after it has refused the command. */
static bool find_scope(const struct command *command, struct maintenance_scope *scope)
{
    const struct alter_balancer_request *request = command->request;
    const struct image *image = command->controller->image;
    if (!balancer_action_is_of_rack(request->action)) {
        *scope = (struct maintenance_scope){.broker_id = request->broker_id};
        return find_broker(command) != NULL;
    }

    const struct image_broker *broker;
    *scope = (struct maintenance_scope){.broker_id = -1, .rack = request->rack};
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        bool is_lower = scope->broker_id < 0 || broker->info.id < scope->broker_id;
        if (is_lower && maintenance_covers(image, *scope, broker->info.id))
            scope->broker_id = broker->info.id;
    }

    if (scope->broker_id < 0)
        refuse(command, KE_BROKER_ID_NOT_REGISTERED,
               STR("No broker is registered in that rack; `cairn cluster describe` lists the racks."));
    return scope->broker_id >= 0 && supports(command, CAIRN_JOURNAL);
}

/* A broker that is down has stopped already, and is only given the time. */
static bool may_stop(const struct command *command, struct maintenance_scope scope)
{
    struct inquiry inquiry = {.action = BALANCER_BEGIN_MAINTENANCE,
                              .broker_id = scope.broker_id,
                              .is_of_rack = !str_empty(scope.rack)};
    struct str why = STR_NULL;
    if (stop_has_happened(command->controller, command->call, scope))
        return true;
    if (!inquire(command, inquiry))
        return false;

    enum stop_verdict verdict =
        stop_check(command->controller, command->call, scope, command->balancer->inquiry.opened_ms, &why);
    if (verdict == STOP_UNKNOWN)
        return false;

    end_inquiry(command);
    if (verdict == STOP_UNSAFE && command->request->force)
        command->response->warning = arena_printf(command->call->arena, "%.*s", STR_ARG(why));
    else if (verdict == STOP_UNSAFE)
        refuse(command, KE_NOT_ENOUGH_REPLICAS,
               arena_printf(command->call->arena, "%.*s Or accept that with --force.", STR_ARG(why)));
    return !command->response->error_code;
}

static void begin_maintenance(const struct command *command)
{
    int64_t duration_ms = command->request->duration_ms;
    if (duration_ms <= 0 || duration_ms > MAINTENANCE_MS_MAX) {
        refuse(command, KE_INVALID_REQUEST,
               STR("A maintenance must last more than 0 ms and at most 7 days."));
        return;
    }

    struct maintenance_scope scope;
    if (!find_scope(command, &scope) || !has_level(command) || !may_stop(command, scope))
        return;

    prepare_mark(command);
    maintenance_begin(command->controller, scope, command->controller->wall_ms + duration_ms);
}

static void end_maintenance(const struct command *command)
{
    struct maintenance_scope scope;
    if (find_scope(command, &scope) && !maintenance_end(command->controller, scope))
        command->response->warning =
            str_empty(scope.rack)
                ? arena_printf(command->call->arena, "Broker %d is not in maintenance.", scope.broker_id)
                : STR("No broker of that rack is in maintenance.");
}

static void release_id(const struct command *command)
{
    int32_t id = command->request->broker_id;
    if (!owners_release(command->controller, id))
        command->response->warning = arena_printf(
            command->call->arena, "Node id %d has no refused process and no unfinished replacement.", id);
}

/* ---- topics ---- */

static void confirm_recovery(const struct command *command)
{
    if (!lost_records_confirm(command->controller))
        command->response->warning = STR("There is no recovery to confirm.");
}

static void confirm_store(const struct command *command)
{
    if (!holds_end_all(command->controller))
        command->response->warning = STR("No objects wait for their deletion after a reboot or a move.");
}

static bool lowers_factor(const struct topic *topic, int32_t factor)
{
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (meta_origin(&topic->partitions[i]).count > factor)
            return true;
    return false;
}

static bool is_factor_allowed(const struct command *command, const struct topic *topic)
{
    int32_t factor = command->request->replication_factor;
    int64_t min_isr =
        min_isr_for(min_isr_config(&command->controller->settings, str_of(topic->name)), factor);
    size_t brokers = command->controller->image->brokers.count;

    if (factor < 1 || factor > REPLICAS_MAX)
        refuse(
            command, KE_INVALID_REPLICATION_FACTOR,
            arena_printf(command->call->arena, "The replication factor must be from 1 to %d.", REPLICAS_MAX));
    else if ((size_t)factor > brokers)
        refuse(command, KE_INVALID_REPLICATION_FACTOR,
               arena_printf(command->call->arena,
                            "A replication factor of %d needs as many brokers, and %zu are registered.",
                            factor, brokers));
    else if (lowers_factor(topic, factor) && factor < min_isr)
        refuse(command, KE_INVALID_REPLICATION_FACTOR,
               arena_printf(
                   command->call->arena,
                   "Topic %s has min.insync.replicas=%lld, which a replication factor of %d cannot meet. "
                   "Lower that config first.",
                   topic->name, (long long)min_isr, factor));
    return !command->response->error_code;
}

static bool passes_policies(const struct command *command, const struct topic *topic)
{
    struct next_topic next = next_topic_of(command->controller, TOPIC_REASSIGN, str_of(topic->name));
    next.replication_factor = command->request->replication_factor;
    next.former_factor = 0;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct meta_partition *partition = &topic->partitions[i];
        int32_t factor = min_of(meta_origin(partition).count, meta_target(partition).count);
        next.former_factor = max_of(next.former_factor, factor);
    }

    command->response->error_code = policies_check_topic(command->controller, &next, command->call->arena,
                                                         &command->response->error_message);
    return !command->response->error_code;
}

static bool has_factor(const struct topic *topic, int32_t factor)
{
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (topic->partitions[i].replicas.count != factor || meta_is_moving(&topic->partitions[i]))
            return false;
    return true;
}

static void set_replication(const struct command *command)
{
    struct controller *controller = command->controller;
    const struct topic *topic = image_topic(controller->image, command->request->topic);
    int32_t factor = command->request->replication_factor;
    if (!topic) {
        refuse(command, KE_UNKNOWN_TOPIC_OR_PARTITION,
               STR("The topic does not exist; `cairn topic list` lists the topics."));
        return;
    }

    int32_t wanted = image_wanted_factor(controller->image, str_of(topic->name));
    if (!is_factor_allowed(command, topic) || wanted == factor || !passes_policies(command, topic))
        return;
    if (!wanted && has_factor(topic, factor)) {
        default_factor_unmark(controller, command->request->topic);
        command->response->warning =
            STR("No replica changes: the topic has this replication factor already.");
        return;
    }

    struct inquiry inquiry = {
        .action = BALANCER_SET_REPLICATION, .broker_id = -1, .factor = factor, .topic_id = topic->id};
    if (!has_level(command) || !passes_trial(command, inquiry, MOVE_REPLICATION) ||
        !keeps_writable(command, topic, -1, factor))
        return;

    if (factor == 1 && lowers_factor(topic, factor))
        command->response->warning = STR("With one replica, the loss of a disk loses records.");

    log_event(controller->logger, LOG_INFO, "balancer", "changing the replication factor of a topic",
              "topic=%s factor=%d", topic->name, factor);
    prepare_mark(command);
    default_factor_unmark(controller, command->request->topic);
    controller_set_config(controller, RESOURCE_BALANCER, str_of(topic->name), STR(BALANCER_FACTOR),
                          arena_printf(command->call->arena, "%d", factor));
}

/* ---- the whole balancer ---- */

/* A broker that is empty already may be stopped at any time, and stays removed. */
static void cancel_marks(const struct command *command)
{
    struct controller *controller = command->controller;
    const struct image_broker *broker;
    const struct topic *topic;

    for (size_t at = 0; map_next(&controller->image->brokers, &at, &broker);)
        if (broker->info.removing && broker_has_replicas(controller->image, broker->info.id))
            set_removing(command, &broker->info, false);

    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);)
        if (image_wanted_factor(controller->image, str_of(topic->name)))
            controller_set_config(controller, RESOURCE_BALANCER, str_of(topic->name), STR(BALANCER_FACTOR),
                                  STR_NULL);
}

static void cancel_all(const struct command *command)
{
    struct controller *controller = command->controller;
    struct buf why = {0};

    if (image_feature(controller->image, CAIRN_FEATURE) >= CAIRN_BALANCER) {
        cancel_marks(command);
        moves_cancel_all(command->balancer);
        balancer_set_flag(command->balancer, BALANCER_EVENING, false);
    }

    /* Before all nodes have the level, the balancer moves nothing that would have to be paused. */
    if (balancer_settings_of(&controller->settings).is_enabled &&
        balancer_raise_level(command->balancer, &why))
        balancer_set_flag(command->balancer, BALANCER_PAUSED, true);
    buf_free(&why);
    balancer_invalidate(command->balancer);
}

static void resume(const struct command *command)
{
    if (!balancer_settings_of(&command->controller->settings).is_enabled)
        command->response->warning =
            STR("The balancer is off. To switch it on: cairn config set balancer.enable=true --all-brokers");
    balancer_set_flag(command->balancer, BALANCER_PAUSED, false);
}

void balancer_alter(struct balancer *balancer, const struct balancer_call *call,
                    const struct alter_balancer_request *request, struct alter_balancer_response *response)
{
    static void (*const actions[BALANCER_ACTIONS])(const struct command *command) = {
        [BALANCER_REMOVE_BROKER] = remove_broker,
        [BALANCER_CANCEL_REMOVAL] = cancel_removal,
        [BALANCER_BEGIN_MAINTENANCE] = begin_maintenance,
        [BALANCER_END_MAINTENANCE] = end_maintenance,
        [BALANCER_BEGIN_RACK_MAINTENANCE] = begin_maintenance,
        [BALANCER_END_RACK_MAINTENANCE] = end_maintenance,
        [BALANCER_SET_REPLICATION] = set_replication,
        [BALANCER_CANCEL_ALL] = cancel_all,
        [BALANCER_RESUME] = resume,
        [BALANCER_RELEASE_ID] = release_id,
        [BALANCER_CONFIRM_RECOVERY] = confirm_recovery,
        [BALANCER_CONFIRM_STORE] = confirm_store};
    const struct command command = {balancer, balancer->controller, call, request, response};

    if (request->action < 0 || request->action >= BALANCER_ACTIONS)
        refuse(&command, KE_INVALID_REQUEST,
               arena_printf(call->arena, "The balancer has no action %d.", request->action));
    else
        actions[request->action](&command);
    verify(implies(response->is_pending, !response->error_code));
}
