/* address_checks.c - see address_checks.h. */
#include "broker/core/safety/address_checks.h"

#include "common/bugs.h"
#include "common/version.h"
#include "protocol/kafka_error.h"
#include "protocol/wire.h"

enum {
    CALL_TIMEOUT_MS = 3000,
    RETRY_MS = 200, /* A broker that has just been unfenced may not listen yet. */
    FAILURES_MAX = 5,
    AFTER_FAILURE_MS = 2000,
    AFTER_SUCCESS_MS = 30000,
};

static struct runtime *runtime_of(const struct address_check *check)
{
    return check->checks->peers->runtime;
}

static void wake_in(struct address_check *check, int64_t ms)
{
    timer_set(&runtime_of(check)->timers, &check->timer, env_now(runtime_of(check)->env) + ms);
}

static void close_peer(struct address_check *check)
{
    if (!check->peer)
        return;

    check->is_waiting = false;
    peer_free(check->peer);
    mem_free(check->peer);
    check->peer = NULL;
}

/* ---- one check ---- */

static const char *inter_broker_listener(const struct cluster_view *view)
{
    return view->listeners.list[view->listeners.inter_broker].name;
}

/* Nobody here can connect as a client does, but two brokers never have one address. */
static bool shares_client_address(const struct cluster_view *view, int32_t id)
{
    const struct meta_broker *broker = image_broker(view->image, id);
    for (int32_t i = 0; broker && i < broker->endpoint_count; i++)
        if (!str_is(broker->endpoints[i].listener, inter_broker_listener(view)) &&
            broker_sharing_address(view->image, id, &broker->endpoints[i]) >= 0)
            return true;
    return false;
}

static void note_attempt(struct address_check *check, bool is_reached)
{
    enum reach before = check->result;
    if (is_reached) {
        bool is_shared = shares_client_address(check->checks->peers->view, check->broker_id);
        check->result = is_shared ? REACH_SHARED : REACH_YES;
        check->failures = 0;
    } else if (check->failures < FAILURES_MAX) {
        check->failures++;
    }

    if (check->failures == FAILURES_MAX)
        check->result = REACH_NO;
    if (check->result != before)
        check->checks->on_result(check->checks);
}

/* A peer cannot be freed in its own callback, so the timer does that. */
static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct address_check *check = context;
    const struct api_versions_response *response = body;
    (void)arena;
    if (!check->is_waiting)
        return;

    check->is_waiting = false;
    note_attempt(check, !err && response->error_code == KE_NONE);
    wake_in(check, 0);
}

static void send_request(struct address_check *check)
{
    struct peers *peers = check->checks->peers;
    struct api_versions_request request = {.client_software_name = STR("cairn"),
                                           .client_software_version = STR(CAIRN_VERSION),
                                           .cluster_id = str_of(peers->view->image->cluster_id),
                                           .node_id = check->broker_id + has_bug(BUG_OTHER_ID_EXPECTED)};
    check->peer = mem_zalloc(sizeof *check->peer);
    node_peer_init(peers, check->peer, REMOTE_BROKER, "cairn-address-check");
    peer_to_broker(peers, check->peer, check->broker_id);

    check->is_waiting = true;
    peer_call(check->peer, &(struct call){on_response, check, API_API_VERSIONS, 5, CALL_TIMEOUT_MS},
              &request);
}

static int64_t pause_ms(const struct address_check *check)
{
    if (check->failures > 0 && check->failures < FAILURES_MAX)
        return RETRY_MS;
    return check->result == REACH_YES ? AFTER_SUCCESS_MS : AFTER_FAILURE_MS;
}

static void on_timer(struct timer *timer)
{
    struct address_check *check = container_of(timer, struct address_check, timer);
    if (check->peer) {
        close_peer(check);
        wake_in(check, pause_ms(check));
    } else if (runtime_of(check)->state == NODE_RUNNING) {
        send_request(check);
    } else {
        wake_in(check, AFTER_FAILURE_MS);
    }
}

static void end_check(struct address_check *check)
{
    if (!check->checks)
        return;

    close_peer(check);
    timer_cancel(&runtime_of(check)->timers, &check->timer);
    *check = (struct address_check){0};
}

/* ---- which brokers ---- */

/* The checked broker with the next higher id, or else the one with the lowest. NULL: there is none. */
static const struct meta_broker *next_broker(const struct image *image, int32_t after)
{
    const struct meta_broker *next = NULL;
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        uint32_t distance = (uint32_t)broker->info.id - (uint32_t)after - 1;
        if ((!next || distance < (uint32_t)next->id - (uint32_t)after - 1) &&
            broker_is_checked(image, broker->info.id))
            next = &broker->info;
    }
    return next;
}

static bool is_about(const struct address_check *check, const struct meta_broker *broker)
{
    return check->checks && broker && check->broker_id == broker->id && check->broker_epoch == broker->epoch;
}

static void begin_check(struct address_checks *checks, const struct meta_broker *broker)
{
    struct address_check *check = checks->slots;
    while (check->checks)
        check++;

    *check = (struct address_check){
        .checks = checks, .broker_id = broker->id, .broker_epoch = broker->epoch, .timer.fire = on_timer};
    wake_in(check, 0);
}

void address_checks_update(struct address_checks *checks)
{
    const struct runtime *runtime = checks->peers->runtime;
    const struct image *image = checks->peers->view->image;
    const struct meta_broker *wanted[REACH_CHECKS_MAX] = {0};
    bool takes_part = runtime->state == NODE_RUNNING && broker_is_checked(image, runtime->id);
    for (size_t i = 0; takes_part && i < REACH_CHECKS_MAX; i++) {
        const struct meta_broker *next = next_broker(image, i ? wanted[i - 1]->id : runtime->id);
        if (next->id == runtime->id)
            break;
        wanted[i] = next;
    }

    for (size_t slot = 0; slot < REACH_CHECKS_MAX; slot++) {
        size_t i = 0;
        while (i < REACH_CHECKS_MAX && !is_about(&checks->slots[slot], wanted[i]))
            i++;

        if (i < REACH_CHECKS_MAX)
            wanted[i] = NULL;
        else
            end_check(&checks->slots[slot]);
    }

    for (size_t i = 0; i < REACH_CHECKS_MAX; i++)
        if (wanted[i])
            begin_check(checks, wanted[i]);
}

void address_checks_put(const struct address_checks *checks, struct arena *arena,
                        struct broker_heartbeat_request *request)
{
    int32_t count = 0;
    wire_array(arena, &request->reached_brokers, broker_heartbeat_request_reached_broker, REACH_CHECKS_MAX);
    for (size_t i = 0; i < REACH_CHECKS_MAX; i++) {
        const struct address_check *check = &checks->slots[i];
        if (check->result != REACH_UNKNOWN)
            request->reached_brokers.items[count++] = (struct broker_heartbeat_request_reached_broker){
                check->broker_id, check->broker_epoch, (int8_t)check->result};
    }
    request->reached_brokers.count = count;
}

void address_checks_free(struct address_checks *checks)
{
    for (size_t i = 0; i < REACH_CHECKS_MAX; i++)
        end_check(&checks->slots[i]);
}
