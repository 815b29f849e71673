/*
 * lifecycle.c - how a broker enters the cluster, stays in it, and leaves.
 *
 * STARTING --registered--> FENCED --has the metadata, controller agrees--> RUNNING
 * RUNNING --SIGTERM--> LEAVING --others lead what they can--> STOPPED
 * Whenever the controller does not know it any more, it registers again.
 *
 * A node that is only a controller is RUNNING at once. What it says of itself is in enrol.c.
 */
#include "broker/node/node.h"
#include "broker/replica/strays.h"

#include "broker/cluster/stored_configs.h"

enum {
    SOON_MS = 50,
    REFUSED_AGAIN_MS = 10000,
    CALL_TIMEOUT_MS = 4000,
    LEAVE_WITHOUT_WORD_MS = 4000,
    PARTING_MS = 50
};

static void again_in(struct node *node, int64_t ms)
{
    timer_set(&node->timers, &node->heartbeat, env_now(node->env) + ms);
}

/* ---- registration ---- */

static void on_registered(void *context, enum err err, void *body, struct arena *arena)
{
    struct node *node = context;
    const struct broker_registration_response *response = body;
    (void)arena;
    node->registering = false;
    if (!err && response->error_code == KE_NONE) {
        node->broker_epoch = node->replicas.broker_epoch = response->broker_epoch;
        node->state = NODE_FENCED;
        log_event(&node->logger, LOG_INFO, "broker", "registered", "epoch=%lld",
                  (long long)node->broker_epoch);
        again_in(node, 0);
        return;
    }
    int64_t now = env_now(node->env);
    if (!err && response->error_code != KE_NOT_CONTROLLER && now >= node->refusal_ms) {
        node->refusal_ms = now + REFUSED_AGAIN_MS;
        log_event(&node->logger, LOG_WARN, "broker",
                  response->error_code == KE_DUPLICATE_BROKER_REGISTRATION
                      ? "the controller refuses this broker: another one with its node.id is in service"
                      : "the controller refuses this broker",
                  "error=%s", kafka_error_name(response->error_code));
    }
    again_in(node, SOON_MS);
}

static void register_broker(struct node *node)
{
    struct arena arena = {0};
    struct broker_registration_request *request = wire_new(&arena, broker_registration_request);
    request->broker_id = node->id;
    request->cluster_id = str_of(node->image->cluster_id);
    request->incarnation_id = node->incarnation;
    request->rack = str_of(config_given(node->config, "broker.rack"));
    request->previous_broker_epoch = node->previous_epoch;
    wire_array(&arena, &request->listeners, broker_registration_request_listener, node->listeners.count);
    int32_t count = 0;
    for (int i = 0; i < node->listeners.count; i++) {
        const struct listener *listener = &node->listeners.list[i];
        if (!listener->controller)
            request->listeners.items[count++] = (struct broker_registration_request_listener){
                str_of(listener->name), str_of(node_host(node, listener)),
                (uint16_t)listener->advertised_port, (int16_t)listener->security};
    }
    request->listeners.count = count;
    wire_array(&arena, &request->features, broker_registration_request_feature, (int32_t)feature_count);
    for (size_t i = 0; i < feature_count; i++)
        request->features.items[i] = (struct broker_registration_request_feature){
            str_of(features[i].name), features[i].min, features[i].max};
    request->log_dirs.items = arena_alloc(&arena, node->dirs.count * sizeof(struct uuid));
    for (size_t i = 0; i < node->dirs.count; i++)
        if (!node->dirs.items[i]->failed)
            request->log_dirs.items[request->log_dirs.count++] = node->dirs.items[i]->id;
    node->registering = true;
    channel_call(node,
                 &(struct call){.on_reply = on_registered,
                                .context = node,
                                .key = API_BROKER_REGISTRATION,
                                .version = 4,
                                .timeout_ms = CALL_TIMEOUT_MS},
                 request);
    arena_free(&arena);
}

/* ---- heartbeats ---- */

/* Others have taken over. Clients that still wait here are told so before the disks get all attention. */
static void finish(struct node *node)
{
    if (node->parting || node->state == NODE_STOPPED)
        return;
    log_event(&node->logger, LOG_INFO, "broker", "stopping in good order", "epoch=%lld",
              (long long)node->broker_epoch);
    raft_resign(&node->quorum.raft, env_now(node->env));
    node->parting = true;
    again_in(node, PARTING_MS);
}

/*
 * The record that lets this broker serve stands behind all that clients were told before: who would begin
 * when the controller says so, and not when it has come this far, could deny topics that have just been made.
 */
static void begin_service(struct node *node)
{
    const struct meta_broker *self = image_broker(node->image, node->id);
    if (node->state != NODE_FENCED || !node->published || !self || self->fenced ||
        self->epoch != node->broker_epoch)
        return;
    node->state = NODE_RUNNING;
    log_event(&node->logger, LOG_INFO, "broker", "in service: Transitioning from RECOVERY to RUNNING",
              "epoch=%lld", (long long)node->broker_epoch);
    first_topics_begin(node);
    internal_growth_start(node);
}

static void on_reported(void *context, enum err err, void *body, struct arena *arena)
{
    struct node *node = context;
    const struct broker_heartbeat_response *response = body;
    (void)arena;
    node->reporting = false;
    if (node->state == NODE_STOPPED || node->parting)
        return;
    int16_t error = err ? KE_NETWORK_EXCEPTION : response->error_code;
    if (!error)
        node->replicas.answered_ms = env_now(node->env);
    if (error == KE_STALE_BROKER_EPOCH || error == KE_BROKER_ID_NOT_REGISTERED) {
        if (node->state == NODE_LEAVING) {
            finish(node);
            return;
        }
        log_event(&node->logger, LOG_WARN, "broker", "the controller does not know this broker any more",
                  "error=%s", kafka_error_name(error));
        uint8_t random[16];
        node->env->ops->random(node->env, random, sizeof random);
        node->incarnation = uuid_make(random);
        node->previous_epoch = node->broker_epoch; /* It has not lost anything. */
        node->broker_epoch = node->replicas.broker_epoch = -1;
        node->state = NODE_STARTING;
    } else if (error) {
        again_in(node, SOON_MS);
        return;
    } else if (node->state == NODE_LEAVING) {
        if (response->should_shut_down)
            finish(node);
    } else if (response->is_fenced) {
        node->state = NODE_FENCED;
    } else {
        begin_service(node);
    }
    bool untold = node->cordons_untold || (node->replicas.logs_untold && node->state == NODE_RUNNING);
    again_in(node, untold                        ? 0
                   : node->state == NODE_RUNNING ? config_int(node->config, "broker.heartbeat.interval.ms")
                                                 : SOON_MS);
}

static bool is_idle(const struct partition *partition)
{
    return partition->log && meta_needs_logs(&partition->state);
}

static idle_log describe_log(const struct partition *partition)
{
    const struct plog *log = partition->log;
    int64_t watermark = partition->isr.high_watermark, old = partition->old_watermark;
    return (idle_log){.topic_id = partition->topic_id,
                      .partition_index = partition->index,
                      .leader_epoch = partition->state.leader_epoch,
                      .last_epoch = epochs_at(&log->epochs, log->end_offset - 1),
                      .end_offset = log->end_offset,
                      .high_watermark = watermark > old ? watermark : old};
}

/* For controller/recovery.c. In every report, since a new controller knows nothing of the earlier ones. */
static void tell_logs(struct node *node, struct arena *arena, struct broker_heartbeat_request *request)
{
    const struct partition *partition;
    size_t count = 0;
    for (size_t at = 0; map_next(&node->replicas.partitions, &at, &partition);)
        count += is_idle(partition);
    request->idle_logs.items = arena_alloc(arena, count * sizeof(idle_log));
    request->idle_logs.count = 0;
    for (size_t at = 0; count && map_next(&node->replicas.partitions, &at, &partition);)
        if (is_idle(partition))
            request->idle_logs.items[request->idle_logs.count++] = describe_log(partition);
    node->replicas.logs_untold = false;
}

static void report(struct node *node)
{
    struct arena arena = {0};
    struct broker_heartbeat_request *request = wire_new(&arena, broker_heartbeat_request);
    request->broker_id = node->id;
    request->broker_epoch = node->broker_epoch;
    request->current_metadata_offset = node->image->next_offset - 1;
    request->want_fence = !node->published;
    request->want_shut_down = node->state == NODE_LEAVING;
    if (image_feature(node->image, "metadata.version") >= METADATA_CORDONS) {
        request->cordoned_log_dirs.items = arena_alloc(&arena, node->dirs.count * sizeof(struct uuid));
        request->cordoned_log_dirs.count = 0;
        for (size_t i = 0; i < node->dirs.count; i++)
            if (node->dirs.items[i]->cordoned)
                request->cordoned_log_dirs.items[request->cordoned_log_dirs.count++] =
                    node->dirs.items[i]->id;
    }
    tell_logs(node, &arena, request);
    node->cordons_untold = false;
    node->reporting = true;
    channel_call(node,
                 &(struct call){.on_reply = on_reported,
                                .context = node,
                                .key = API_BROKER_HEARTBEAT,
                                .version = 2,
                                .timeout_ms = CALL_TIMEOUT_MS},
                 request);
    arena_free(&arena);
}

static void publish(struct node *node)
{
    struct topic *topic;
    node->published = true;
    stored_configs_log_all(node);
    replicas_set_rates(&node->replicas);
    shards_configure(&node->replicas.shards, &node->settings, env_cores(node->env));
    limits_apply(node);
    strays_sort_out(&node->replicas);
    for (size_t at = 0; map_next(&node->image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            replicas_update(&node->replicas, &topic->partitions[i]);
    replicas_drop_strays(&node->replicas);
}

static void on_timer(struct timer *timer)
{
    struct node *node = container_of(timer, struct node, heartbeat);
    int64_t now = env_now(node->env);
    if (node->state == NODE_STOPPED)
        return;
    if (node->parting) {
        node->state = NODE_STOPPED;
        return;
    }
    if (node->state == NODE_LEAVING && now - node->leaving_ms > LEAVE_WITHOUT_WORD_MS) {
        finish(node); /* There is no controller to hand anything over. */
        return;
    }
    if (node->state == NODE_STARTING) {
        /* The cluster's name is the first record of its metadata. */
        if (node->image->cluster_id && !node->registering)
            register_broker(node);
        else if (!node->registering)
            again_in(node, SOON_MS);
        return;
    }
    if (!node->published && node->image->next_offset > node->broker_epoch)
        publish(node);
    if (node->replicas.offline_changed || node->dirs_untold) /* Before the controller might count on them. */
        dirs_report(&node->replicas);
    if (!node->reporting)
        report(node);
    if (node->state == NODE_LEAVING)
        again_in(node, SOON_MS);
}

void lifecycle_start(struct node *node)
{
    node->heartbeat.fire = on_timer;
    if (node->roles.broker)
        again_in(node, 0);
    else
        node->state = NODE_RUNNING;
}

void lifecycle_report_soon(struct node *node)
{
    node->cordons_untold = true;
    if (node->roles.broker && node->state == NODE_RUNNING && !node->reporting)
        again_in(node, 0);
}

void lifecycle_applied(struct node *node)
{
    begin_service(node);
    const struct meta_broker *self = image_broker(node->image, node->id);
    /* The controller took it for dead. The sooner he hears that it is not, the better. */
    bool mistaken = node->state == NODE_RUNNING && !node->reporting && self && self->fenced &&
                    self->epoch == node->broker_epoch;
    bool asked = node->state == NODE_RUNNING && !node->reporting && node->replicas.logs_untold;
    bool waiting = (node->state == NODE_STARTING && !node->registering && node->image->cluster_id) ||
                   (node->state == NODE_FENCED && !node->published) || mistaken || asked;
    if (node->roles.broker && waiting)
        again_in(node, 0);
}

void lifecycle_leave(struct node *node)
{
    if (node->state == NODE_LEAVING || node->state == NODE_STOPPED)
        return;
    bool hand_over = node->roles.broker && node->state == NODE_RUNNING &&
                     config_bool(node->config, "controlled.shutdown.enable");
    node->state = NODE_LEAVING;
    node->leaving_ms = env_now(node->env);
    if (hand_over)
        again_in(node, 0);
    else
        finish(node);
}
