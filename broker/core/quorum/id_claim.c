/* id_claim.c - see id_claim.h. */
#include "broker/core/quorum/id_claim.h"

#include "broker/core/cluster/identity.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/quorum/committed_batch.h"
#include "broker/core/quorum/other_restore.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/quorum/recovered.h"
#include "broker/core/quorum/second_cluster.h"
#include "protocol/kafka_error.h"

#include <stdio.h>

enum { CALL_TIMEOUT_MS = 2000, CALL_AGAIN_MS = 100, WAITING_LOGGED_MS = 10000 };

struct id_claim {
    struct quorum *quorum;
    struct uuid process_id; /* Unlike the incarnation id, it stays when the broker registers again. */
    bool has_history;       /* The metadata log had records when the process started. */
    bool is_accepted;
    struct peer leader;  /* A second connection to the quorum leader. */
    struct timer timer;  /* For the next call on that connection. */
    int64_t rejected_ms; /* Since when registrations are rejected as duplicates, plus one; 0: they are not. */
    int64_t log_again_ms; /* When to log that the leader lets this process wait; 0: it does not. */
};

static void marker_path(const struct quorum *quorum, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/id-in-use", quorum->dir);
}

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

struct fetch_request_caller id_claim_describe(const struct quorum *quorum, struct arena *arena)
{
    const struct runtime *runtime = quorum->runtime;
    const struct listener *listener = main_listener(quorum);
    struct fetch_request_caller caller = {
        .node_id = runtime->id,
        .process_id = quorum->claim->process_id,
        .incarnation_id = runtime->incarnation,
        .address = id_claim_address(str_of(node_host(quorum->view, listener)), listener->advertised_port,
                                    arena_alloc(arena, CLAIM_ADDRESS_MAX)),
        .is_broker = runtime->roles.broker,
        .is_controller = runtime->roles.controller,
        .has_history = quorum->claim->has_history,
        .was_accepted = quorum->claim->is_accepted,
        .voter_id = -1,
        .voter_address = STR("")};

    for (size_t i = 0; i < quorum->log_dirs->dirs.count && uuid_is_zero(caller.log_dir_id); i++)
        if (!quorum->log_dirs->dirs.items[i]->failed)
            caller.log_dir_id = quorum->log_dirs->dirs.items[i]->id;
    return caller;
}

void id_claim_sign(const struct quorum *quorum, const struct quorum_peer *to, struct fetch_request *request,
                   struct arena *arena)
{
    wire_array(arena, &request->callers, fetch_request_caller, 1);
    request->callers.items[0] = id_claim_describe(quorum, arena);
    committed_batch_describe(quorum, &request->callers.items[0]);
    request->restored_generation = other_restore_own(quorum);
    recovered_describe(quorum, request, arena);
    second_cluster_describe(quorum, to, &request->callers.items[0], arena);
}

/* ---- calling ---- */

static void on_called(void *context, enum err err, void *body, struct arena *arena)
{
    (void)arena;
    if (!err)
        id_claim_on_response(context, body);
}

static void send_call(struct quorum *quorum, struct peer *peer, const struct quorum_peer *to)
{
    if (peer_asked_ms(peer) != INT64_MAX)
        return;

    struct arena arena = {0};
    struct fetch_request_partition partition = {.current_leader_epoch = -1,
                                                .fetch_offset = quorum->log->end_offset,
                                                .last_fetched_epoch = -1,
                                                .replica_directory_id = quorum->raft.config.directory};
    struct fetch_request_topic topic = {.topic_id = METADATA_TOPIC_ID, .partitions = {&partition, 1}};
    struct fetch_request request = {.cluster_id = str_of(node_cluster_id(quorum->log_dirs)),
                                    .replica_state = {-1, -1},
                                    .session_epoch = -1,
                                    .topics = {&topic, 1}};
    id_claim_sign(quorum, to, &request, &arena);

    int64_t timeout_ms = CALL_TIMEOUT_MS + 2 * quorum->raft.disk_ms;
    peer_call(peer, &(struct call){on_called, quorum, API_FETCH, 18, timeout_ms}, &request);
    arena_free(&arena);
}

void id_claim_call(struct quorum *quorum, struct quorum_peer *to)
{
    send_call(quorum, &to->peer, to);
}

void id_claim_call_leader(struct quorum *quorum)
{
    const struct quorum_server *leader = quorum_server_of(quorum, quorum->raft.durable.leader_id);
    if (quorum->raft.role != RAFT_FOLLOWER || !leader)
        return;

    peer_move(&quorum->claim->leader, leader->host, leader->port);
    send_call(quorum, &quorum->claim->leader, NULL);
}

static void on_timer(struct timer *timer)
{
    struct id_claim *claim = container_of(timer, struct id_claim, timer);
    if (raft_known_leader(&claim->quorum->raft) < 0)
        send_call(claim->quorum, &claim->leader, NULL);
}

static void call_again_soon(struct quorum *quorum)
{
    struct id_claim *claim = quorum->claim;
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
            peer_asked_ms(&quorum->claim->leader) != INT64_MAX)
            continue;

        char host[HOST_MAX];
        text_join(host, sizeof host, leader->host, "");
        peer_move(&quorum->claim->leader, host, leader->port);
        call_again_soon(quorum);
    }
}

/* ---- the leader's verdict ---- */

static void give_up(struct quorum *quorum)
{
    char path[SEGMENT_PATH_MAX];
    marker_path(quorum, path);
    enum err err = plog_write_safely(quorum->runtime->env->disk, path, "\n", 1);

    const char *reason = quorum->runtime->roles.broker ? "another active broker has the same node.id"
                                                       : "another controller has the same node.id";
    log_event(
        &quorum->runtime->logger, LOG_ERROR, "broker",
        "shutting down because this node.id is in use by another process. Give this node its own node.id "
        "and empty log directories. To take the id over, stop the other node, run `cairn broker release "
        "ID`, and delete the marker file",
        "error=%s reason=\"%s\" marker=%s written=%d", kafka_error_name(KE_DUPLICATE_BROKER_REGISTRATION),
        reason, path, !err);
    quorum->runtime->failed = true;
}

static void on_told_to_wait(struct quorum *quorum)
{
    struct id_claim *claim = quorum->claim;
    int64_t now_ms = env_now(quorum->runtime->env);
    if (claim->leader.port && raft_known_leader(&quorum->raft) < 0)
        call_again_soon(quorum);

    if (!claim->log_again_ms)
        claim->log_again_ms = now_ms + CALL_TIMEOUT_MS;
    if (now_ms < claim->log_again_ms)
        return;

    claim->log_again_ms = now_ms + WAITING_LOGGED_MS;
    log_event(&quorum->runtime->logger, LOG_INFO, "raft",
              "waiting while the quorum leader checks that no other process has this node.id", "node_id=%d",
              quorum->runtime->id);
}

void id_claim_on_response(struct quorum *quorum, const struct fetch_response *response)
{
    other_restore_on_response(quorum, response);
    if (response->is_outdated)
        recovered_on_told(quorum);
    if (quorum->runtime->failed ||
        (quorum->raft.role == RAFT_LEADER && response->error_code != SECOND_CLUSTER_ERROR))
        return;

    /* An old voter of release 1.2.0 passes on what a recovered quorum has told it. */
    if (response->error_code == SECOND_CLUSTER_ERROR && image_recovery(quorum->view->image).ms)
        return;

    if (response->error_code == KE_DUPLICATE_BROKER_REGISTRATION)
        give_up(quorum);
    else if (response->error_code == SECOND_CLUSTER_ERROR)
        second_cluster_on_told(quorum);
    else if (response->error_code == COMMITTED_BATCH_ERROR)
        committed_batch_on_told(quorum);
    else if (response->error_code == KE_REQUEST_TIMED_OUT)
        on_told_to_wait(quorum);
    else if (!response->error_code && !quorum->claim->is_accepted)
        look_for_leader_with_own_id(quorum, response);
}

void id_claim_on_accepted(struct quorum *quorum)
{
    quorum->claim->is_accepted = true;
    quorum->claim->log_again_ms = 0;
}

bool id_claim_is_accepted(const struct quorum *quorum)
{
    return quorum->claim->is_accepted;
}

/* A leader of an older release accepts every fetch, and only rejects the registration. */
void id_claim_on_registration(struct quorum *quorum, int16_t error)
{
    struct id_claim *claim = quorum->claim;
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

void id_claim_init(struct quorum *quorum)
{
    struct id_claim *claim = mem_zalloc(sizeof *claim);
    claim->quorum = quorum;
    claim->process_id = quorum->runtime->incarnation;
    claim->timer.fire = on_timer;
    node_peer_init(quorum->node_peers, &claim->leader, REMOTE_CONTROLLER, "cairn-quorum");
    quorum->claim = claim;
}

void id_claim_free(struct quorum *quorum)
{
    if (!quorum->claim)
        return;

    timer_cancel(&quorum->runtime->timers, &quorum->claim->timer);
    peer_free(&quorum->claim->leader);
    mem_free(quorum->claim);
    quorum->claim = NULL;
}

enum err id_claim_open(struct quorum *quorum, struct buf *why)
{
    char path[SEGMENT_PATH_MAX];
    struct buf marker = {0};
    marker_path(quorum, path);
    enum err err = plog_read_file(quorum->runtime->env->disk, path, &marker);
    buf_free(&marker);

    quorum->claim->has_history = quorum->log->end_offset > 0;
    if (err == ERR_MISSING)
        return OK;

    if (err) {
        buf_printf(why, "%s: cannot check whether this file exists (%s).", path, err_text(err));
        return err;
    }
    buf_printf(
        why,
        "%s: this node was refused because node.id %d is in use by another process. Give it its own "
        "node.id and empty log directories. To take the id over, stop the other node, run `cairn broker "
        "release %d`, and delete this file.",
        path, quorum->runtime->id, quorum->runtime->id);
    return ERR_INVALID;
}
