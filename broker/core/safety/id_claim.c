/*
 * id_claim.c - this process claims its node id from the quorum leader, and gives up if another one has it.
 *
 * Each metadata fetch names the process. Until the leader has accepted one (id_holders.c), the process
 * neither registers nor asks for a change of the voters. One with the leader's own id cannot follow that
 * leader, so it sends its claim to the address that the other controllers give for it.
 *
 * A refused process exits, and leaves the file `id-in-use` beside its metadata log. No process starts from
 * that directory again until an operator deletes the file. So a supervisor cannot restart it at a moment when
 * the id's owner is down, and a copy of a voter's directory cannot vote then.
 */
#include "broker/core/cluster/dirs.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/safety/safety.h"
#include "protocol/kafka_error.h"

#include <stdio.h>

#define MARKER "id-in-use"

enum { WAITING_SILENT_MS = 2000, CALL_AGAIN_MS = 100, WAITING_LOGGED_MS = 10000 };

/* ---- describing this process ---- */

struct str id_claim_address(struct str host, int port, char text[static CLAIM_ADDRESS_MAX])
{
    snprintf(text, CLAIM_ADDRESS_MAX, "%.*s:%d", STR_ARG(host), port);
    return str_of(text);
}

/* A broker's first listener for clients, or else the controller's listener. */
static const struct listener *main_listener(const struct quorum *quorum)
{
    const struct listeners *listeners = &quorum->view->listeners;
    for (int i = 0; quorum->runtime->roles.broker && i < listeners->count; i++)
        if (!listeners->list[i].controller && !listeners->list[i].removed)
            return &listeners->list[i];
    return &listeners->list[quorum->runtime->roles.controller ? listeners->controller : 0];
}

struct str id_claim_own_address(const struct quorum *quorum, struct arena *arena)
{
    const struct listener *listener = main_listener(quorum);
    return id_claim_address(str_of(node_host(quorum->view, listener)), listener->advertised_port,
                            arena_alloc(arena, CLAIM_ADDRESS_MAX));
}

static void describe_fetch(const struct quorum *quorum, const struct safety_fetch *fetch)
{
    const struct runtime *runtime = quorum->runtime;
    struct fetch_request_caller *caller = &fetch->request->callers.items[0];

    caller->node_id = runtime->id;
    caller->process_id = quorum->safety->claim.process_id;
    caller->incarnation_id = runtime->incarnation;
    caller->address = id_claim_own_address(quorum, fetch->arena);
    caller->is_broker = runtime->roles.broker;
    caller->is_controller = runtime->roles.controller;
    caller->has_history = quorum->safety->claim.has_history;
    caller->was_accepted = quorum->is_accepted;

    for (size_t i = 0; i < quorum->log_dirs->dirs.count && uuid_is_zero(caller->log_dir_id); i++)
        if (!quorum->log_dirs->dirs.items[i]->failed)
            caller->log_dir_id = quorum->log_dirs->dirs.items[i]->id;
}

/* ---- calling ---- */

void id_claim_call_leader(struct quorum *quorum)
{
    const struct quorum_server *leader = quorum_server_of(quorum, quorum->raft.durable.leader_id);
    if (quorum->raft.role != RAFT_FOLLOWER || !leader)
        return;

    peer_move(&quorum->safety->claim.leader, leader->host, leader->port);
    quorum_introduce(quorum, &quorum->safety->claim.leader, NULL);
}

static void on_timer(struct timer *timer)
{
    struct safety *safety = container_of(timer, struct safety, claim.timer);
    if (raft_known_leader(&safety->quorum->raft) < 0)
        quorum_introduce(safety->quorum, &safety->claim.leader, NULL);
}

static void call_again_soon(struct quorum *quorum)
{
    struct id_claim *claim = &quorum->safety->claim;
    if (!timer_is_set(&claim->timer))
        timer_set(&quorum->runtime->timers, &claim->timer, env_now(quorum->runtime->env) + CALL_AGAIN_MS);
}

/* After a quick restart the others still name this node's last process, and the call only reaches this one.
 */
static void look_for_leader_with_own_id(struct quorum *quorum, const struct fetch_response *response)
{
    for (int32_t i = 0; i < response->node_endpoints.count; i++) {
        const struct fetch_response_node_endpoint *leader = &response->node_endpoints.items[i];
        bool is_address = leader->port > 0 && leader->host.size > 0 && leader->host.size < HOST_MAX;
        if (leader->node_id != quorum->runtime->id || !is_address ||
            peer_asked_ms(&quorum->safety->claim.leader) != INT64_MAX)
            continue;

        char host[HOST_MAX];
        text_join(host, sizeof host, leader->host, "");
        peer_move(&quorum->safety->claim.leader, host, leader->port);
        call_again_soon(quorum);
    }
}

/* ---- the leader's verdict ---- */

static void give_up(struct quorum *quorum)
{
    char path[SEGMENT_PATH_MAX];
    bool is_written = safety_write_marker(quorum, MARKER, path);

    const char *reason = quorum->runtime->roles.broker ? "another active broker has the same node.id"
                                                       : "another controller has the same node.id";
    log_event(
        &quorum->runtime->logger, LOG_ERROR, "broker",
        "shutting down because this node.id is in use by another process. Give this node its own node.id "
        "and empty log directories. To take the id over, stop the other node, run `cairn broker release "
        "ID`, and delete the marker file",
        "error=%s reason=\"%s\" marker=%s written=%d", kafka_error_name(KE_DUPLICATE_BROKER_REGISTRATION),
        reason, path, is_written);
    quorum->runtime->failed = true;
}

static void on_told_to_wait(struct quorum *quorum)
{
    struct id_claim *claim = &quorum->safety->claim;
    int64_t now_ms = env_now(quorum->runtime->env);
    if (claim->leader.port && raft_known_leader(&quorum->raft) < 0)
        call_again_soon(quorum);

    if (!claim->log_again_ms)
        claim->log_again_ms = now_ms + WAITING_SILENT_MS;
    if (now_ms < claim->log_again_ms)
        return;

    claim->log_again_ms = now_ms + WAITING_LOGGED_MS;
    log_event(&quorum->runtime->logger, LOG_INFO, "raft",
              "waiting while the quorum leader checks that no other process has this node.id", "node_id=%d",
              quorum->runtime->id);
}

static void on_response(struct quorum *quorum, const struct fetch_response *response)
{
    if (quorum->runtime->failed || quorum->raft.role == RAFT_LEADER)
        return;

    if (response->error_code == KE_DUPLICATE_BROKER_REGISTRATION)
        give_up(quorum);
    else if (response->error_code == KE_REQUEST_TIMED_OUT)
        on_told_to_wait(quorum);
    else if (!response->error_code && !quorum->is_accepted)
        look_for_leader_with_own_id(quorum, response);
}

static void on_accepted(struct quorum *quorum, const struct fetch_response *response, int64_t asked_ms)
{
    (void)response;
    (void)asked_ms;
    quorum->safety->claim.log_again_ms = 0;
}

/* A leader of an older release accepts every fetch, and only rejects the registration. */
void id_claim_on_registration(struct quorum *quorum, int16_t error)
{
    struct id_claim *claim = &quorum->safety->claim;
    const struct config *config = quorum->runtime->config;
    int64_t now_ms = env_now(quorum->runtime->env);
    if (error != KE_DUPLICATE_BROKER_REGISTRATION) {
        claim->rejected_ms = 0;
        return;
    }

    if (!claim->rejected_ms)
        claim->rejected_ms = now_ms + 1;
    int64_t waited_ms = now_ms - claim->rejected_ms;
    if (waited_ms < config_int(config, "initial.broker.registration.timeout.ms") || quorum->runtime->failed)
        return;

    /* The session of a process that has died may last longer than the timeout. The next start must be free.
     */
    log_event(
        &quorum->runtime->logger, LOG_ERROR, "broker",
        "shutting down because the broker could not register within initial.broker.registration.timeout.ms: "
        "another active broker has the same node.id",
        "error=%s waited_ms=%lld", kafka_error_name(error), (long long)waited_ms);
    quorum->runtime->failed = true;
}

/* ---- opening and closing ---- */

static enum err id_claim_prepare(struct quorum *quorum, struct buf *why)
{
    struct id_claim *claim = &quorum->safety->claim;
    (void)why;

    claim->process_id = quorum->runtime->incarnation;
    claim->timer.fire = on_timer;
    node_peer_init(quorum->node_peers, &claim->leader, REMOTE_CONTROLLER, "cairn-quorum");
    return OK;
}

static enum err id_claim_open(struct quorum *quorum, struct buf *why)
{
    quorum->safety->claim.has_history = quorum->log->end_offset > 0;

    enum err err = safety_refuse_marker(quorum, MARKER, why);
    if (err == ERR_INVALID)
        buf_printf(
            why,
            "this node was refused because node.id %d is in use by another process. Give it its own "
            "node.id and empty log directories. To take the id over, stop the other node, run `cairn broker "
            "release %d`, and delete this file.",
            quorum->runtime->id, quorum->runtime->id);
    return err;
}

static void id_claim_close(struct quorum *quorum)
{
    timer_cancel(&quorum->runtime->timers, &quorum->safety->claim.timer);
    peer_free(&quorum->safety->claim.leader);
}

const struct safety_check ID_CLAIM_CHECK = {
    .marker = MARKER,
    .start[SAFETY_PREPARE] = id_claim_prepare,
    .start[SAFETY_OPEN] = id_claim_open,
    .close = id_claim_close,
    .describe_fetch = describe_fetch,
    .on_response = on_response,
    .on_accepted = on_accepted,
};
