/*
 * lifecycle.c - how a broker enters the cluster, stays in it, and leaves.
 *
 * STARTING --registered--> FENCED --has the metadata, controller agrees--> RUNNING
 * RUNNING --SIGTERM--> LEAVING --others lead what they can--> STOPPED
 * With a backup, FENCED goes the same way.
 * Whenever the controller does not know it any more, it registers again.
 *
 * A node that is only a controller is RUNNING at once. What it says of itself is in enrol.c.
 */
#include "broker/core/lifecycle/lifecycle.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/rules.h"
#include "broker/core/cluster/config_reports.h"
#include "broker/core/cluster/dirs.h"
#include "broker/core/cluster/login_report.h"
#include "broker/core/controller/controller.h"
#include "broker/core/controller/policies/login_rules.h"
#include "broker/core/lifecycle/disk_space.h"
#include "broker/core/lifecycle/place.h"
#include "broker/core/lifecycle/publishing.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/safety/safety.h"

enum {
    SOON_MS = 50,
    REFUSED_AGAIN_MS = 10000,
    CALL_TIMEOUT_MS = 4000,
    LEAVE_WITHOUT_WORD_MS = 4000,
    HAND_OVER_DELAY_MS_MAX = 1500,
    CLOSING_MS = 10,
    PARTING_MS = 50
};

static void again_in(struct registration *registration, int64_t ms)
{
    timer_set(&registration->runtime->timers, &registration->heartbeat,
              env_now(registration->runtime->env) + ms);
}

/* true: not all loops can be paused. The timer fires when a late one has stopped. */
static bool awaits_loops(struct registration *registration, struct timer *timer)
{
    return loops_defer_timer(registration->replicas->loops, ALL_LOOPS, timer);
}

static bool is_ending(const struct registration *registration)
{
    return registration->runtime->state == NODE_LEAVING || registration->runtime->state == NODE_STOPPED;
}

/* ---- registration ---- */

static void on_accepted(struct timer *timer)
{
    struct registration *registration = container_of(timer, struct registration, accepted);
    registration->registering = awaits_loops(registration, timer);
    if (registration->registering || registration->runtime->state == NODE_STOPPED)
        return;

    registration->replicas->broker_epoch = registration->accepted_epoch;
    registration->runtime->state = NODE_FENCED;
    log_event(&registration->runtime->logger, LOG_INFO, "broker", "Successfully registered broker",
              "epoch=%lld", (long long)registration->replicas->broker_epoch);
    again_in(registration, 0);
}

static const char *describe_rejection(int16_t error)
{
    if (error == KE_DUPLICATE_BROKER_REGISTRATION)
        return "the controller rejected the broker registration: another active broker has the same node.id";
    if (error == KE_LOG_DIR_NOT_FOUND)
        return "the controller rejected the broker registration: its directories were not restored, and lack "
               "a partition's last replica or have logs from before the restore. Stop it, move their "
               "content away, and restore it as the others, with `cairn restore`";
    if (error == KE_OFFSET_OUT_OF_RANGE)
        return "the controller rejected the broker registration: a log directory is newer than the metadata. "
               "See \"A controller was rolled back\" in docs/operate/recovery.md";
    if (error == KE_INVALID_CONFIG)
        return "the controller rejected the broker registration: a TLS listener has no ssl.client.auth, "
               "or a listener lacks another login config that it has elsewhere in the cluster, or had here. "
               "Add the line, or state its default if that is intended, and restart "
               "(docs/operate/cluster-rules.md). Check listener.security.protocol.map too";
    return "the controller rejected the broker registration";
}

static void log_rejection(const struct registration *registration, int16_t error)
{
    const struct logger *logger = &registration->runtime->logger;
    struct arena arena = {0};
    struct client_auth_gap gap = {.requiring_id = -1};
    if (error == KE_INVALID_CONFIG)
        gap = login_report_find_gap(registration->view, registration->view->image, false, &arena);

    if (gap.requiring_id >= 0)
        log_event(logger, LOG_WARN, "broker", describe_rejection(error), "error=%s listener=%.*s config=%.*s",
                  kafka_error_name(error), STR_ARG(gap.listener), STR_ARG(gap.config));
    else
        log_event(logger, LOG_WARN, "broker", describe_rejection(error), "error=%s", kafka_error_name(error));
    arena_free(&arena);
}

static void on_registered(void *context, enum err err, void *body, struct arena *arena)
{
    struct registration *registration = context;
    const struct broker_registration_response *response = body;
    (void)arena;
    registration->registering = false;
    if (!err)
        id_claim_on_registration(registration->quorum, response->error_code);
    if (!err && response->error_code == KE_NONE) {
        registration->accepted_epoch = response->broker_epoch;
        on_accepted(&registration->accepted);
        return;
    }
    int64_t now = env_now(registration->runtime->env);
    bool may_pass =
        err || response->error_code == KE_NOT_CONTROLLER || response->error_code == KE_REQUEST_TIMED_OUT;
    if (!may_pass && now >= registration->refusal_ms) {
        registration->refusal_ms = now + REFUSED_AGAIN_MS;
        log_rejection(registration, response->error_code);
    }
    again_in(registration, SOON_MS);
}

static int32_t list_endpoints(const struct cluster_view *view, struct endpoint endpoints[LISTENERS_MAX])
{
    int32_t count = 0;
    for (int i = 0; i < view->listeners.count; i++) {
        const struct listener *listener = &view->listeners.list[i];
        if (!listener->controller && !listener->removed)
            endpoints[count++] = (struct endpoint){str_of(listener->name), str_of(node_host(view, listener)),
                                                   listener->advertised_port, listener->security};
    }
    return count;
}

static void send_registration(struct registration *registration,
                              void (*on_reply)(void *context, enum err err, void *body, struct arena *arena))
{
    struct endpoint endpoints[LISTENERS_MAX];
    struct arena arena = {0};
    struct broker_registration_request *request = wire_new(&arena, broker_registration_request);
    request->broker_id = registration->runtime->id;
    request->cluster_id = str_of(registration->view->image->cluster_id);
    request->incarnation_id = registration->runtime->incarnation;
    request->rack = str_of(config_given(registration->runtime->config, "broker.rack"));
    request->previous_broker_epoch = registration->previous_epoch;
    int32_t count = list_endpoints(registration->view, endpoints);
    wire_array(&arena, &request->listeners, broker_registration_request_listener, count);
    for (int32_t i = 0; i < count; i++)
        request->listeners.items[i] = (struct broker_registration_request_listener){
            endpoints[i].listener, endpoints[i].host, (uint16_t)endpoints[i].port,
            (int16_t)endpoints[i].security};
    wire_array(&arena, &request->features, broker_registration_request_feature, (int32_t)feature_count);
    for (size_t i = 0; i < feature_count; i++)
        request->features.items[i] = (struct broker_registration_request_feature){
            str_of(features[i].name), features[i].min, features[i].max};
    request->log_dirs.items = arena_alloc(&arena, registration->log_dirs->dirs.count * sizeof(struct uuid));
    for (size_t i = 0; i < registration->log_dirs->dirs.count; i++)
        if (!registration->log_dirs->dirs.items[i]->failed)
            request->log_dirs.items[request->log_dirs.count++] = registration->log_dirs->dirs.items[i]->id;
    stamps_put_registration(registration->log_dirs, &arena, request);
    config_reports_put_broker(registration->view, &arena, request);
    channel_call(registration->quorum,
                 &(struct call){.on_reply = on_reply,
                                .context = registration,
                                .key = API_BROKER_REGISTRATION,
                                .version = 4,
                                .timeout_ms = CALL_TIMEOUT_MS},
                 request);
    arena_free(&arena);
}

static void register_broker(struct registration *registration)
{
    registration->registering = true;
    send_registration(registration, on_registered);
}

/* The metadata shows whether it has worked. If not, it is sent again with the next heartbeat. */
static void on_amended(void *context, enum err err, void *body, struct arena *arena)
{
    struct registration *registration = context;
    (void)err;
    (void)body;
    (void)arena;
    registration->amending = false;
}

/*
 * The same incarnation registers again when its listeners have changed, or the metadata lacks its configs. An
 * older controller ignores that.
 */
static void amend_registration(struct registration *registration)
{
    const struct meta_broker *self = image_broker(registration->view->image, registration->runtime->id);
    struct endpoint endpoints[LISTENERS_MAX];
    if (registration->amending || registration->runtime->state == NODE_LEAVING || !self ||
        self->epoch != registration->replicas->broker_epoch ||
        (meta_broker_has_endpoints(self, endpoints, list_endpoints(registration->view, endpoints)) &&
         !config_reports_is_due(registration->view)))
        return;
    registration->amending = true;
    send_registration(registration, on_amended);
}

/* ---- heartbeats ---- */

/* Others have taken over. Clients that still wait here are told so before the disks get all attention. */
/* The time that this takes does not count against the time for saving the logs. */
static bool is_closed(struct registration *registration)
{
    int64_t now = env_now(registration->runtime->env);
    if (registration->may_part(registration->owner)) {
        registration->leaving_ms += registration->closing_ms ? now - registration->closing_ms : 0;
        return true;
    }

    if (!registration->closing_ms)
        registration->closing_ms = now + 1;
    again_in(registration, CLOSING_MS);
    return false;
}

static void finish(struct registration *registration)
{
    if (registration->parting || registration->runtime->state == NODE_STOPPED || !is_closed(registration))
        return;
    log_event(&registration->runtime->logger, LOG_INFO, "broker", "shutting down cleanly", "epoch=%lld",
              (long long)registration->replicas->broker_epoch);
    raft_resign(&registration->quorum->raft, env_now(registration->runtime->env));
    registration->parting = true;
    registration->replicas->backlog.stopping = true;
    again_in(registration, PARTING_MS);
}

/*
 * The record that lets this broker serve stands behind all that clients were told before: who would begin
 * when the controller says so, and not when it has come this far, could deny topics that have just been made.
 */
static void begin_service(struct registration *registration)
{
    const struct meta_broker *self = image_broker(registration->view->image, registration->runtime->id);
    if (registration->runtime->state != NODE_FENCED || !registration->runtime->published || !self ||
        self->fenced || self->epoch != registration->replicas->broker_epoch)
        return;
    if (awaits_loops(registration, &registration->unfenced))
        return;
    registration->runtime->state = NODE_RUNNING;
    log_event(&registration->runtime->logger, LOG_INFO, "broker",
              "The broker has been unfenced. Transitioning from RECOVERY to RUNNING", "epoch=%lld",
              (long long)registration->replicas->broker_epoch);
    registration->on_running(registration->owner);
    address_checks_update(&registration->address_checks);
    internal_growth_start(&registration->internal_growth);
}

static void on_unfenced(struct timer *timer)
{
    begin_service(container_of(timer, struct registration, unfenced));
}

static void on_rejected(struct timer *timer)
{
    struct registration *registration = container_of(timer, struct registration, rejected);
    registration->reporting = awaits_loops(registration, timer);
    if (registration->reporting || is_ending(registration))
        return;

    log_event(&registration->runtime->logger, LOG_WARN, "broker",
              "the controller no longer accepts this broker's registration; registering again", "error=%s",
              kafka_error_name(registration->rejection));
    runtime_new_incarnation(registration->runtime);
    registration->previous_epoch = registration->replicas->broker_epoch; /* It has not lost anything. */
    registration->replicas->broker_epoch = -1;
    registration->runtime->state = NODE_STARTING;
    again_in(registration, SOON_MS);
}

/*
 * A controller that has lost its disk and formed a second cluster knows no broker. To register again on its
 * word would take this broker out of every ISR. So the metadata has to agree, until the session has ended
 * anyway.
 */
static bool is_registration_lost(const struct registration *registration, int16_t error)
{
    if (error != KE_STALE_BROKER_EPOCH && error != KE_BROKER_ID_NOT_REGISTERED)
        return false;

    const struct runtime *runtime = registration->runtime;
    const struct meta_broker *self = image_broker(registration->view->image, runtime->id);
    int64_t unanswered_ms = env_now(runtime->env) - registration->replicas->answered_ms;
    return runtime->state != NODE_RUNNING || !self || self->epoch != registration->replicas->broker_epoch ||
           unanswered_ms > config_int(runtime->config, "broker.session.timeout.ms");
}

static void on_reported(void *context, enum err err, void *body, struct arena *arena)
{
    struct registration *registration = context;
    const struct broker_heartbeat_response *response = body;
    (void)arena;
    registration->reporting = false;
    if (registration->runtime->state == NODE_STOPPED || registration->parting || registration->closing_ms)
        return;
    int16_t error = err ? KE_NETWORK_EXCEPTION : response->error_code;
    usage_on_response(&registration->usage, error ? -1 : response->usage_wanted);
    if (!error)
        registration->replicas->answered_ms = env_now(registration->runtime->env);
    if (is_registration_lost(registration, error)) {
        if (registration->runtime->state == NODE_LEAVING) {
            finish(registration);
            return;
        }
        registration->rejection = error;
        on_rejected(&registration->rejected);
        return;
    }
    if (error) {
        again_in(registration, SOON_MS);
        return;
    }
    registration->is_caught_up = response->is_caught_up;
    if (registration->runtime->state == NODE_LEAVING) {
        if (response->should_shut_down && registration->may_leave(registration->owner, true))
            finish(registration);
        if (registration->closing_ms)
            return;
    } else if (response->is_fenced) {
        registration->runtime->state = NODE_FENCED;
    } else {
        begin_service(registration);
    }
    bool untold = registration->cordons_untold ||
                  ((registration->replicas->logs_untold || registration->usage.is_wanted) &&
                   registration->runtime->state == NODE_RUNNING);
    again_in(registration, untold ? 0
                           : registration->runtime->state == NODE_RUNNING
                               ? config_int(registration->runtime->config, "broker.heartbeat.interval.ms")
                               : SOON_MS);
}

static bool is_idle(const struct partition *partition)
{
    return (partition->log || partition->assignment.is_absent) && meta_needs_logs(&partition->state);
}

static idle_log describe_log(const struct partition *partition)
{
    struct partition_figures figures =
        partition->log ? partition_figures(partition) : (struct partition_figures){.end_epoch = -1};
    int64_t old = partition->old_watermark;
    int64_t watermark = figures.high_watermark > old ? figures.high_watermark : old;

    return (idle_log){.topic_id = partition->topic_id,
                      .partition_index = partition->index,
                      .leader_epoch = partition->state.leader_epoch,
                      .last_epoch = figures.end_epoch,
                      .end_offset = figures.end_offset,
                      .high_watermark = watermark,
                      .is_verified = partition->log && figures.end_offset >= watermark,
                      .has_flushed_all = flush_marker_holds(partition)};
}

/* For controller/recovery.c. In every report, since a new controller knows nothing of the earlier ones. */
static void tell_logs(struct registration *registration, struct arena *arena,
                      struct broker_heartbeat_request *request)
{
    const struct partition *partition;
    size_t count = 0;
    for (size_t at = 0; map_next(&registration->replicas->partitions, &at, &partition);)
        count += is_idle(partition);
    request->idle_logs.items = arena_alloc(arena, count * sizeof(idle_log));
    request->idle_logs.count = 0;
    for (size_t at = 0; count && map_next(&registration->replicas->partitions, &at, &partition);)
        if (is_idle(partition))
            request->idle_logs.items[request->idle_logs.count++] = describe_log(partition);
    registration->replicas->logs_untold = false;
}

static bool wants_shut_down(const struct registration *registration)
{
    return registration->runtime->state == NODE_LEAVING &&
           !stamps_delay_shutdown(&registration->stamps, registration->leaving_ms) &&
           (registration->may_leave(registration->owner, false) ||
            env_now(registration->runtime->env) - registration->leaving_ms > HAND_OVER_DELAY_MS_MAX);
}

/* The controller must know which replicas are blank before it may elect one of them. */
static bool wants_fence(const struct registration *registration)
{
    return !registration->runtime->published ||
           (registration->runtime->state == NODE_FENCED &&
            (stamps_delay_start(&registration->stamps) || assignments_are_pending(registration->replicas) ||
             replicas_await_first_flushes(registration->replicas)));
}

static void report(struct registration *registration, bool shuts_down)
{
    struct arena arena = {0};
    struct broker_heartbeat_request *request = wire_new(&arena, broker_heartbeat_request);
    request->broker_id = registration->runtime->id;
    request->broker_epoch = registration->replicas->broker_epoch;
    request->current_metadata_offset = registration->view->image->next_offset - 1;
    request->want_fence = wants_fence(registration);
    request->want_shut_down = shuts_down;
    request->place_crc = registration->place_crc;
    if (image_feature(registration->view->image, "metadata.version") >= METADATA_CORDONS) {
        request->cordoned_log_dirs.items =
            arena_alloc(&arena, registration->log_dirs->dirs.count * sizeof(struct uuid));
        request->cordoned_log_dirs.count = 0;
        for (size_t i = 0; i < registration->log_dirs->dirs.count; i++)
            if (registration->log_dirs->dirs.items[i]->cordoned)
                request->cordoned_log_dirs.items[request->cordoned_log_dirs.count++] =
                    registration->log_dirs->dirs.items[i]->id;
    }
    tell_logs(registration, &arena, request);
    stamps_put_heartbeat(registration->log_dirs, &arena, request);
    disk_space_put_heartbeat(registration->replicas, &arena, request);
    address_checks_put(&registration->address_checks, &arena, request);
    if (registration->runtime->state == NODE_RUNNING)
        usage_put_page(&registration->usage, registration->replicas, request);
    registration->cordons_untold = false;
    registration->reporting = true;
    channel_call(registration->quorum,
                 &(struct call){.on_reply = on_reported,
                                .context = registration,
                                .key = API_BROKER_HEARTBEAT,
                                .version = 2,
                                .timeout_ms = CALL_TIMEOUT_MS},
                 request);
    arena_free(&arena);
}

/* The other voters hear of a resignation once it is in quorum-state. */
static bool awaits_resignation(const struct quorum *quorum, int64_t now)
{
    enum { WAIT_MS_MAX = 1000 };
    return quorum->raft.outbox.count > 0 && state_writer_is_awaited(quorum) &&
           now - quorum->writer.begun_ms < WAIT_MS_MAX;
}

static void on_timer(struct timer *timer)
{
    struct registration *registration = container_of(timer, struct registration, heartbeat);
    int64_t now = env_now(registration->runtime->env);
    if (registration->runtime->state == NODE_STOPPED)
        return;
    if (registration->parting && awaits_resignation(registration->quorum, now)) {
        again_in(registration, PARTING_MS);
        return;
    }
    if (registration->parting) {
        registration->runtime->state = NODE_STOPPED;
        return;
    }
    if (registration->runtime->state == NODE_LEAVING &&
        (registration->closing_ms || now - registration->leaving_ms > LEAVE_WITHOUT_WORD_MS)) {
        finish(registration); /* There is no controller to hand anything over. */
        return;
    }
    if (registration->runtime->state == NODE_STARTING) {
        /* The cluster's name is the first record of its metadata. */
        if (registration->view->image->cluster_id && registration->quorum->is_accepted &&
            !registration->registering)
            register_broker(registration);
        else if (!registration->registering)
            again_in(registration, SOON_MS);
        return;
    }
    if (publishing_step(registration)) {
        again_in(registration, 1);
        return;
    }
    if (registration->replicas->offline_changed ||
        registration->dirs_untold) /* Before the controller might count on them. */
        dirs_report(registration);
    /* Without heartbeats the controller fences this broker, and other replicas take over. */
    bool is_stuck = registration->replicas->loops->is_stuck || state_writer_hangs(registration->quorum);
    if (is_stuck && registration->runtime->state != NODE_LEAVING) {
        again_in(registration, SOON_MS);
        return;
    }
    amend_registration(registration);
    stamps_raise(&registration->stamps);
    bool shuts_down = wants_shut_down(registration);
    if (!registration->reporting)
        report(registration, shuts_down);
    if (registration->runtime->state == NODE_LEAVING)
        again_in(registration, SOON_MS);
}

/* Of the life before: the controller trusts this broker's replicas if it ended in order (KIP-966). */
static int64_t previous_epoch(const struct registration *registration, bool trusted)
{
    int64_t epoch = trusted ? registration->log_dirs->dirs.items[0]->broker_epoch : -1;
    for (size_t i = 0; i < registration->log_dirs->dirs.count; i++)
        if (registration->log_dirs->dirs.items[i]->broker_epoch != epoch)
            return -1;
    return epoch;
}

static void on_address_checked(struct address_checks *checks)
{
    lifecycle_report_soon(container_of(checks, struct registration, address_checks));
}

void lifecycle_start(struct registration *registration, bool trusted)
{
    const struct log_dir *dir = registration->log_dirs->metadata_dir;
    registration->place_crc = place_crc_of(registration->runtime->env, dir->disk, dir->path);
    registration->previous_epoch = previous_epoch(registration, trusted);
    registration->internal_growth = (struct internal_growth){
        .runtime = registration->runtime, .view = registration->view, .quorum = registration->quorum};
    dirs_init_stamps(registration);
    registration->address_checks =
        (struct address_checks){.peers = registration->quorum->node_peers, .on_result = on_address_checked};
    registration->heartbeat.fire = on_timer;
    registration->accepted.fire = on_accepted;
    registration->rejected.fire = on_rejected;
    registration->unfenced.fire = on_unfenced;
    registration->stalls =
        (struct stalls){.runtime = registration->runtime, .loops = registration->replicas->loops};
    if (registration->runtime->roles.broker)
        again_in(registration, 0);
    else
        registration->runtime->state = NODE_RUNNING;
}

void lifecycle_report_soon(struct registration *registration)
{
    registration->cordons_untold = true;
    if (registration->runtime->roles.broker && registration->runtime->state == NODE_RUNNING &&
        !registration->reporting)
        again_in(registration, 0);
}

void lifecycle_report_now(struct registration *registration)
{
    bool has_heartbeats =
        registration->runtime->state != NODE_STARTING && registration->runtime->state != NODE_STOPPED;
    registration->cordons_untold = true; /* If a heartbeat is under way, the next one follows it at once. */
    if (has_heartbeats && !registration->reporting && !registration->parting && !registration->closing_ms)
        again_in(registration, 0);
}

void lifecycle_applied(struct registration *registration)
{
    begin_service(registration);
    address_checks_update(&registration->address_checks);
    if (image_checks_nodes(registration->view->image) &&
        !node_has_report(registration->view->image, registration->runtime->id))
        amend_registration(registration); /* The level has just been set. */
    const struct meta_broker *self = image_broker(registration->view->image, registration->runtime->id);
    /* The controller took it for dead. The sooner he hears that it is not, the better. */
    bool mistaken = registration->runtime->state == NODE_RUNNING && !registration->reporting && self &&
                    self->fenced && self->epoch == registration->replicas->broker_epoch;
    bool asked = registration->runtime->state == NODE_RUNNING && !registration->reporting &&
                 registration->replicas->logs_untold;
    bool waiting = (registration->runtime->state == NODE_STARTING && !registration->registering &&
                    registration->view->image->cluster_id) ||
                   (registration->runtime->state == NODE_FENCED && !registration->runtime->published) ||
                   mistaken || asked;
    if (registration->runtime->roles.broker && waiting)
        again_in(registration, 0);
}

void lifecycle_leave(struct registration *registration)
{
    if (is_ending(registration))
        return;

    /* A fenced broker may have the only complete replica, which a backup needs. */
    bool has_last_uploads = registration->runtime->state == NODE_FENCED && registration->runtime->published &&
                            image_backup_since_ms(registration->view->image);
    bool hand_over = registration->runtime->roles.broker &&
                     (registration->runtime->state == NODE_RUNNING || has_last_uploads) &&
                     config_bool(registration->runtime->config, "controlled.shutdown.enable");
    registration->runtime->state = NODE_LEAVING;
    registration->leaving_ms = env_now(registration->runtime->env);
    if (hand_over)
        again_in(registration, 0);
    else
        finish(registration);
}

void lifecycle_free(struct registration *registration)
{
    timer_cancel(&registration->runtime->timers, &registration->heartbeat);
    timer_cancel(&registration->runtime->timers, &registration->accepted);
    timer_cancel(&registration->runtime->timers, &registration->rejected);
    timer_cancel(&registration->runtime->timers, &registration->unfenced);
    timer_cancel(&registration->runtime->timers, &registration->internal_growth.timer);
    timer_cancel(&registration->runtime->timers, &registration->stalls.timer);
    timer_cancel(&registration->runtime->timers, &registration->assignments.timer);
    usage_free(&registration->usage);
    lifecycle_drop_assigned(registration);
}
