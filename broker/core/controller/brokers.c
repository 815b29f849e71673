/*
 * brokers.c - who is in the cluster, and who of them is alive.
 *
 * A broker registers, catches up with the metadata while it is fenced, and is then let in. A fenced one
 * leads nothing and is in no ISR (M3). It is fenced when it does not report for a session, much sooner when
 * it does not react at all (silence.c), and at once when its process is known to have ended.
 */
#include "broker/core/controller/controller.h"
#include "broker/core/controller/policy.h"

#include "broker/core/controller/directories.h"
#include "broker/core/controller/replica_changes.h"
#include "common/bugs.h"
#include "common/minmax.h"
#include "common/timers.h"

#include <stdio.h>

static struct live_broker *live_broker(struct controller *controller, int32_t id)
{
    struct live_broker *live = map_get_int(&controller->live, id);
    if (!live) {
        live = mem_zalloc(sizeof *live);
        live->id = id;
        live->fenced_offset =
            controller->image->next_offset - 1; /* An earlier controller may have done it. */
        map_put_int(&controller->live, id, live);
    }
    return live;
}

static bool leave_isr(struct controller *controller, struct meta_partition *next, int32_t id)
{
    (void)controller;
    bool concerned = ids_has(&next->isr, id) || next->leader == id;
    ids_remove(&next->isr, id);
    return concerned;
}

/* For a broker whose directories have no numbers: see directories.h for all others. */
enum disks {
    DISKS_SAME,
    DISKS_LESS, /* One that was taken away took its replicas along, however orderly the last process ended. */
    DISKS_NEW,  /* All were replaced, or they are not mounted... */
    DISKS_BACK, /* ...and now they are. */
};

/* After a crash it may have lost what it had: nobody may count on it (KIP-966). */
static bool forget(struct controller *controller, struct meta_partition *next, int32_t id)
{
    (void)controller;
    bool concerned = ids_has(&next->isr, id) || ids_has(&next->eligible, id);
    ids_remove(&next->isr, id);
    ids_remove(&next->eligible, id);
    if (concerned) { /* The latest one comes last. */
        ids_remove(&next->last_eligible, id);
        ids_add(&next->last_eligible, id);
    }
    return concerned;
}

bool controller_note_blank(struct controller *controller, struct meta_partition *next, int32_t id)
{
    bool concerned = forget(controller, next, id) || !ids_has(&next->blank, id);
    ids_add(&next->blank, id);
    return concerned;
}

/* It has again what it lacked, and lacks what it got since. */
static bool swap_all(struct controller *controller, struct meta_partition *next, int32_t id)
{
    bool lacked = ids_has(&next->blank, id);
    controller_note_blank(controller, next, id);
    if (lacked)
        ids_remove(&next->blank, id);
    return true;
}

/* A new process may lack what the last one had. */
static void doubt_replicas(struct controller *controller, int32_t id, enum disks disks)
{
    controller_each_replica(controller, id,
                            disks == DISKS_NEW    ? controller_note_blank
                            : disks == DISKS_BACK ? swap_all
                                                  : forget);
}

static bool lacks_leader(struct controller *controller, struct meta_partition *next, int32_t id)
{
    (void)controller;
    (void)id;
    return next->leader < 0;
}

bool controller_hand_over(struct controller *controller, struct meta_partition *next, int32_t id)
{
    for (int32_t i = 0; i < next->isr.count; i++) {
        const struct meta_broker *other = image_broker(controller->image, next->isr.ids[i]);
        if (other && other->id != id && !other->fenced && !other->in_shutdown)
            return leave_isr(controller, next, id);
    }
    return false;
}

static void set_state(struct controller *controller, const struct meta_broker *broker, bool fenced,
                      bool in_shutdown)
{
    struct meta_record record = {.type = META_BROKER, .broker = *broker};
    record.broker.fenced = fenced;
    record.broker.in_shutdown = in_shutdown;
    controller_decide(controller, &record);
}

/* These are what clients miss, so who reads the log has to see them beside the cause. */
static void tell_leaderless(struct controller *controller, int32_t id, const struct leaderless *leaderless)
{
    log_event(controller->logger, LOG_WARN, "controller",
              "partitions are offline: they have no leader without this broker",
              "broker=%d partitions=%lld like=%s-%d", id, (long long)leaderless->count,
              image_topic_by_id(controller->image, leaderless->first_topic_id)->name,
              leaderless->first_index);
}

void controller_fence(struct controller *controller, int32_t id, const char *why)
{
    const struct meta_broker *broker = image_broker(controller->image, id);
    if (!broker || broker->fenced)
        return;
    log_event(controller->logger, broker->in_shutdown ? LOG_INFO : LOG_WARN, "controller", "Fencing broker",
              "broker=%d reason=\"%s%s\"", id, broker->in_shutdown ? "controlled shutdown: " : "", why);
    live_broker(controller, id)->fenced_offset = controller->image->next_offset;
    set_state(controller, broker, true, false);
    struct leaderless leaderless = {0};
    if (!has_bug(BUG_FENCED_LEAD))
        leaderless = controller_each_replica(controller, id, leave_isr);
    directories_record_stamps(controller, id);
    if (leaderless.count)
        tell_leaderless(controller, id, &leaderless);
}

void controller_cut_off(struct controller *controller, int32_t id)
{
    live_broker(controller, id)->cut_off = true;
}

static enum disks compare_disks(const struct meta_broker *old,
                                const struct broker_registration_request *request)
{
    int32_t count = 0;
    for (int32_t i = 0; i < old->directory_count; i++)
        count += uuid_is_among(old->directories[i], request->log_dirs.items, request->log_dirs.count);

    if (count == old->directory_count)
        return DISKS_SAME;
    if (count)
        return DISKS_LESS;
    return uuid_is_among(old->former, request->log_dirs.items, request->log_dirs.count) ? DISKS_BACK
                                                                                        : DISKS_NEW;
}

/* Of a broker that was unregistered its disks are remembered, a setting for each: another may come with its
 * id. */
static struct str name_of(int32_t id, char text[static 16])
{
    return (struct str){text, snprintf(text, 16, "%d", id)};
}

static void remember_disks(struct controller *controller, const struct meta_broker *broker)
{
    char name[16], disk[UUID_TEXT];
    for (int32_t i = 0; i < broker->directory_count; i++)
        controller_set_config(controller, RESOURCE_UNREGISTERED, name_of(broker->id, name),
                              str_of(uuid_print(broker->directories[i], disk)), STR("disk"));
}

/* Forgets them, but for one in `former`. A broker that is really new is in no partition. */
static enum disks recall_disks(struct controller *controller,
                               const struct broker_registration_request *request, struct uuid *former)
{
    char name[16], disk[UUID_TEXT];
    struct str id = name_of(request->broker_id, name), key;
    bool any = false, same = false;
    for (int32_t i = 0; i < request->log_dirs.count; i++)
        same |= image_config(controller->image, RESOURCE_UNREGISTERED, id,
                             uuid_print(request->log_dirs.items[i], disk)) != NULL;
    for (const struct config_set *set; (set = image_config_set(controller->image, RESOURCE_UNREGISTERED, id));
         any = true) {
        size_t at = 0;
        char *value;
        if (!map_next_key(&set->values, &at, &key, &value))
            break;
        char *copy = mem_copy_str(key);
        if (!same && !uuid_parse(key, former))
            *former = UUID_ZERO;
        controller_set_config(controller, RESOURCE_UNREGISTERED, id, (struct str){copy, key.size}, STR_NULL);
        mem_free(copy);
    }
    return any && !same ? DISKS_NEW : DISKS_SAME;
}

/* The name of a feature whose level in this cluster a broker does not know; NULL: it knows them all. */
static const char *find_lacking(const struct controller *controller, const struct broker_feature *known,
                                int32_t count)
{
    for (size_t i = 0; i < feature_count; i++) {
        int32_t level = image_feature(controller->image, features[i].name);
        bool good = level == 0;
        for (int32_t j = 0; j < count; j++)
            good |= str_is(known[j].name, features[i].name) && level >= known[j].min && level <= known[j].max;
        if (!good)
            return features[i].name;
    }
    return NULL;
}

/* M2: two processes with one id. The older one must be gone before the newer one may come. */
static bool is_twin(const struct controller *controller, const struct meta_broker *old,
                    const struct live_broker *live, int64_t now_ms)
{
    return !old->fenced && !old->in_shutdown && now_ms - live->heard_ms < controller->session_ms &&
           live->applied_offset > 0 && !live->cut_off && !has_bug(BUG_TWIN_ADMITTED);
}

static void take_endpoints(const struct broker_registration_request *request, struct endpoint *endpoints)
{
    for (int32_t i = 0; i < request->listeners.count; i++) {
        const struct broker_registration_request_listener *listener = &request->listeners.items[i];
        endpoints[i] =
            (struct endpoint){listener->name, listener->host, listener->port, listener->security_protocol};
    }
}

static void take_features(const struct broker_registration_request *request, struct broker_feature *supported)
{
    for (int32_t i = 0; i < request->features.count; i++)
        supported[i] = (struct broker_feature){request->features.items[i].name,
                                               request->features.items[i].min_supported_version,
                                               request->features.items[i].max_supported_version};
}

/* A running broker has added or removed a listener. It keeps its epoch and its partitions. */
static void amend_endpoints(struct controller *controller, const struct meta_broker *old,
                            const struct broker_registration_request *request)
{
    struct endpoint endpoints[BROKER_ENDPOINTS_MAX];
    struct meta_record record = {.type = META_BROKER, .broker = *old};
    take_endpoints(request, endpoints);
    if (meta_broker_has_endpoints(old, endpoints, request->listeners.count))
        return;
    record.broker.endpoints = endpoints;
    record.broker.endpoint_count = request->listeners.count;
    log_event(controller->logger, LOG_INFO, "controller", "updated the listeners of a broker",
              "broker=%d listeners=%d", old->id, request->listeners.count);
    controller_decide(controller, &record);
}

/* Sets `former` to a directory that the broker had before its disks were replaced, if there is one. */
static enum disks review_disks(struct controller *controller, const struct meta_broker *old,
                               const struct broker_registration_request *request, struct uuid *former)
{
    if (!old)
        return recall_disks(controller, request, former);
    if (restored_is_skipped(controller->image, request))
        return DISKS_NEW;

    enum disks disks = compare_disks(old, request);
    *former = disks >= DISKS_NEW ? old->directories[0] : old->former;
    return disks;
}

static void begin_session(struct controller *controller, struct live_broker *live, int64_t now_ms)
{
    live->heard_ms = now_ms;
    controller_hears(controller, live->id, now_ms);
    live->applied_offset = live->stuck_ms = 0;
    live->cut_off = false;
    live->met = true;
}

int16_t controller_register(struct controller *controller, const struct broker_registration_request *request,
                            int64_t now_ms, int64_t *epoch)
{
    const struct meta_broker *old = image_broker(controller->image, request->broker_id);
    if (request->broker_id < 0 || request->listeners.count > BROKER_ENDPOINTS_MAX ||
        request->log_dirs.count > BROKER_DIRECTORIES_MAX || request->features.count > BROKER_FEATURES_MAX ||
        request->listeners.count < 1)
        return KE_INVALID_REGISTRATION;
    struct live_broker *live = old ? live_broker(controller, request->broker_id) : NULL;
    if (old && uuid_eq(old->incarnation, request->incarnation_id)) {
        *epoch = old->epoch; /* The answer was lost, or the listeners have changed. */
        amend_endpoints(controller, old, request);
        return KE_NONE;
    }
    if (old && is_twin(controller, old, live, now_ms))
        return KE_DUPLICATE_BROKER_REGISTRATION;
    if (restored_rejects(controller, request))
        return KE_LOG_DIR_NOT_FOUND;

    struct endpoint endpoints[BROKER_ENDPOINTS_MAX];
    take_endpoints(request, endpoints);
    struct broker_feature supported[BROKER_FEATURES_MAX];
    take_features(request, supported);
    const char *lacking = find_lacking(controller, supported, request->features.count);
    if (lacking) {
        log_event(controller->logger, LOG_WARN, "controller",
                  "rejected a broker registration: the broker does not support a finalized feature level; "
                  "run a version that supports it",
                  "broker=%d feature=%s feature_level=%d", request->broker_id, lacking,
                  image_feature(controller->image, lacking));
        return KE_UNSUPPORTED_VERSION;
    }
    /* Of one that was unregistered nobody knows how it has ended. */
    struct uuid former = UUID_ZERO;
    enum disks disks = review_disks(controller, old, request, &former);
    bool clean = (old && request->previous_broker_epoch == old->epoch && disks == DISKS_SAME) ||
                 has_bug(BUG_CRASH_FORGIVEN);
    bool known = old != NULL, cordoned = known && old->cordoned; /* Fencing it frees `old`. */
    const struct meta_broker marks = known ? *old : (struct meta_broker){0};
    live = live_broker(controller, request->broker_id); /* Nothing is kept of a stranger who is refused. */
    controller_forget_logs(live);
    if (old && !has_bug(BUG_REGISTERED_OVER))
        controller_fence(controller, request->broker_id, "it restarted and is registering again");
    controller_note_signer(controller, request->broker_id, request->incarnation_id);
    struct directory_change change = directories_number(controller, request);
    *epoch = controller->image->next_offset;
    struct meta_record record = {
        .type = META_BROKER,
        .broker = {.id = request->broker_id,
                   .incarnation = request->incarnation_id,
                   .epoch = *epoch,
                   .endpoints = endpoints,
                   .endpoint_count = request->listeners.count,
                   .rack = request->rack,
                   .directories = request->log_dirs.items,
                   .directory_count = request->log_dirs.count > 0 ? request->log_dirs.count : 0,
                   .former = former,
                   .features = supported,
                   .feature_count = request->features.count > 0 ? request->features.count : 0,
                   .fenced = true,
                   .cordoned = cordoned,
                   .removing = marks.removing,
                   .repairs_held_until_ms = marks.repairs_held_until_ms}};
    memcpy(record.broker.directory_numbers, change.numbers, sizeof change.numbers);
    policies_call(controller, before_register, &record.broker);
    controller_decide(controller, &record);
    begin_session(controller, live, now_ms);
    directories_review_replicas(controller, request->broker_id, &change);
    if (!clean) /* An election that this brings about waits for it. */
        doubt_replicas(controller, request->broker_id, change.is_known ? DISKS_SAME : disks);
    log_event(controller->logger, LOG_INFO, "controller", "Registered broker",
              "broker=%d epoch=%lld known=%d clean=%d", request->broker_id, (long long)*epoch, known, clean);
    return KE_NONE;
}

/* Its directories are cordoned, or not any more. Null: the broker does not say. */
static void note_cordoned(struct controller *controller, const struct meta_broker *broker,
                          const struct broker_heartbeat_request *request)
{
    int32_t count = request->cordoned_log_dirs.count, cordoned = 0;
    if (count < 0 || image_feature(controller->image, "metadata.version") < METADATA_CORDONS)
        return;
    for (int32_t i = 0; i < broker->directory_count; i++)
        for (int32_t j = 0; j < count; j++)
            if (uuid_eq(broker->directories[i], request->cordoned_log_dirs.items[j])) {
                cordoned++;
                break;
            }
    bool all = cordoned > 0 && cordoned == broker->directory_count;
    if (all == broker->cordoned)
        return;
    log_event(controller->logger, LOG_INFO, "controller",
              all ? "a broker gets no new replicas: all its log directories are cordoned"
                  : "a broker is uncordoned: it can get new replicas again",
              "broker=%d", broker->id);
    struct meta_record record = {.type = META_BROKER, .broker = *broker};
    record.broker.cordoned = all;
    controller_decide(controller, &record);
}

int16_t controller_heartbeat(struct controller *controller, const struct broker_heartbeat_request *request,
                             int64_t now_ms, struct broker_heartbeat_response *response)
{
    int32_t id = request->broker_id;
    const struct meta_broker *broker = image_broker(controller->image, id);
    if (!broker)
        return KE_BROKER_ID_NOT_REGISTERED;
    if (has_bug(BUG_OLD_EPOCH_HEARD) ? broker->epoch < request->broker_epoch
                                     : broker->epoch != request->broker_epoch)
        return KE_STALE_BROKER_EPOCH;
    struct live_broker *live = live_broker(controller, id);
    live->heard_ms = controller->report_ms = now_ms;
    /* Who can speak and not hear goes on reporting. To have fenced him was no false alarm. */
    if (!live->hung || request->current_metadata_offset >= live->fenced_offset)
        controller_hears(controller, id, now_ms);
    live->cut_off = false;
    live->met = true;
    controller_note_logs(live, request);
    directories_on_heartbeat(controller, live, request, now_ms);
    policies_call(controller, on_heartbeat, request);
    bool stands = request->current_metadata_offset == live->applied_offset &&
                  live->applied_offset < controller->image->next_offset - 1;
    live->stuck_ms = !stands ? 0 : live->stuck_ms ? live->stuck_ms : now_ms;
    live->applied_offset = request->current_metadata_offset;
    /* Who has not heard yet that others lead would go on as before: it has to know that it was fenced. */
    response->is_caught_up = live->applied_offset >= broker->epoch &&
                             (live->applied_offset >= live->fenced_offset || has_bug(BUG_UNFENCED_EARLY));
    note_cordoned(controller, broker, request);
    broker = image_broker(controller->image, id);
    if (request->want_shut_down && !broker->fenced) {
        if (!broker->in_shutdown) {
            log_event(
                controller->logger, LOG_INFO, "controller",
                "a broker requested controlled shutdown; moving its partition leadership to other brokers",
                "broker=%d", id);
            set_state(controller, broker, false, true);
        }
        controller_each_replica(controller, id, controller_hand_over);
        /* To wait would help nothing that it still leads: nobody joins the ISR of a leader who leaves. */
        response->should_shut_down = true;
    } else if (request->want_shut_down) {
        response->should_shut_down = true;
    } else if (broker->fenced && !request->want_fence && response->is_caught_up) {
        set_state(controller, broker, false, false);
        controller_each_replica(controller, id, lacks_leader);
        log_event(controller->logger, LOG_INFO, "controller", "Unfencing broker", "broker=%d", id);
    }
    controller_review_logs(controller, live);
    if (live->mute) /* It does not say for which partitions it waits. */
        controller_each_replica(controller, id, lacks_leader);
    broker = image_broker(controller->image, id);
    response->is_fenced = broker->fenced;
    policies_call(controller, after_heartbeat, request, now_ms);
    return KE_NONE;
}

void controller_keeps_waiting(struct controller *controller, int32_t id, bool waits, int64_t now_ms)
{
    struct live_broker *live = map_get_int(&controller->live, id);
    if (!live)
        return;
    if (live->stuck_ms && live->waits) /* Nor could it get what was not committed. */
        live->stuck_ms += now_ms - live->heard_ms;
    live->waits = waits;
    live->heard_ms = now_ms;
}

/* Nobody waits for it any more. */
static bool give_up(struct controller *controller, struct meta_partition *next, int32_t id)
{
    return forget(controller, next, id) || next->leader < 0;
}

int16_t controller_unregister(struct controller *controller, int32_t id)
{
    const struct meta_broker *broker = image_broker(controller->image, id);
    if (!broker)
        return KE_BROKER_ID_NOT_REGISTERED;
    int64_t epoch = broker->epoch;
    bool gone = broker->fenced; /* One that lives registers again at once. */
    remember_disks(controller, broker);
    controller_fence(controller, id, "it was unregistered");
    controller_note_signer(controller, id, UUID_ZERO);
    controller_decide(controller,
                      &(struct meta_record){.type = META_BROKER_GONE, .broker = {.id = id, .epoch = epoch}});
    policies_call(controller, after_unregister, id);
    controller_forget_logs(live_broker(controller, id));
    mem_free(map_remove_int(&controller->live, id));
    if (gone)
        controller_each_replica(controller, id, give_up);
    return KE_NONE;
}

static int64_t balance_pause_ms(const struct config *config)
{
    int64_t seconds = config_int(config, "leader.imbalance.check.interval.seconds");
    return seconds < FOR_EVER_MS / 1000 ? seconds * 1000 : FOR_EVER_MS;
}

void controller_tick(struct controller *controller, int64_t now_ms)
{
    struct live_broker *live;
    for (size_t at = 0; map_next(&controller->live, &at, &live);)
        if (!live->waits && now_ms - live->heard_ms >= controller->session_ms)
            controller_fence(controller, live->id, "its session has timed out (broker.session.timeout.ms)");
    controller_fence_hanging(controller, now_ms);
    if (controller->review_due)
        controller_review_leaders(controller);
    controller->review_due = false;
    const struct config *config = controller->settings.config;
    int64_t pause = balance_pause_ms(config);
    if (now_ms - controller->balance_ms >= pause) { /* Also if there is nothing to do: see the deadline. */
        controller->balance_ms = now_ms;
        if (config_bool(config, "auto.leader.rebalance.enable") && controller_balance(controller))
            controller->balance_ms = now_ms - pause + 1000; /* The next brokers follow in a second. */
    }
    controller_review_tokens(controller, now_ms);
    policies_call(controller, tick, now_ms);
}

int64_t controller_deadline(const struct controller *controller)
{
    const struct config *config = controller->settings.config;
    int64_t next = controller->balance_ms + balance_pause_ms(config);
    struct live_broker *live;
    for (size_t at = 0; map_next(&controller->live, &at, &live);)
        if (!live->waits && image_broker_alive(controller->image, live->id) &&
            live->heard_ms + controller->session_ms < next)
            next = live->heard_ms + controller->session_ms;
    policies_each(row, controller, deadline)
        next = min_of(next, (*row)->deadline(controller));
    next = min_of(next, controller_silence_deadline(controller));
    return min_of(next, controller_tokens_deadline(controller));
}
