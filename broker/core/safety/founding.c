/*
 * founding.c - keeps a controller with an empty metadata log from forming a second cluster beside its own.
 *
 * WHY. The config of a cluster's first node often names no other controller. After the loss of its disk,
 * nothing on that node tells a replacement from a first start. Only the other nodes know. So they keep
 * calling the controllers that they cannot reach, and an empty controller listens before it forms a quorum.
 *
 *   LISTENING --controller.quorum.formation.wait.ms without a call--> FREE: it may form a quorum
 *   LISTENING, FREE --a node that has metadata calls before the first election--> CALLED: it may not
 *   CALLED --a leader calls it by its node id--> it follows that leader as an observer
 *   MEMBER: the process started with an epoch on disk, or the wait is 0
 *
 * An empty controller begins as CALLED if formation_marker.c says that its cluster exists.
 *
 * A call can come too late. If the caller proves that its cluster is the older one, second_cluster.c stops
 * the new one. Without that proof, a node that has formed a quorum of one in this process stops while its
 * cluster has no topic and no other broker. Any other cluster only reports the call.
 *
 * INVARIANTS: founding_check().
 */
#include "broker/core/cluster/identity.h"
#include "broker/core/controller/controller.h"
#include "broker/core/safety/safety.h"
#include "common/bugs.h"
#include "messages.h"

enum { STEP_MS = 50, SLOW_CALL_STEPS = 10, CONFLICT_MS = 30000 };

static bool knows_other_voters(const struct quorum *quorum)
{
    const struct raft *raft = &quorum->raft;
    return raft->voters.count > 1 || (raft->voters.count && raft->voters.items[0].id != quorum->runtime->id);
}

static bool is_only_voter(const struct quorum *quorum)
{
    return quorum->raft.voters.count && !knows_other_voters(quorum);
}

static const char *sender_of(const struct request *request)
{
    return request->conn ? request->conn->peer : "gone";
}

static void set_state(struct quorum *quorum, enum founding_state state)
{
    quorum->safety->founding.state = state;
    raft_hold_formation(&quorum->raft, state == FOUNDING_LISTENING || state == FOUNDING_CALLED,
                        env_now(quorum->runtime->env));
}

/* ---- calling ---- */

/* A bootstrap server has no id. It needs no call if it is this node or a voter. */
static bool is_duplicate(const struct quorum *quorum, const struct quorum_peer *peer)
{
    for (size_t i = 0; peer->id < 0 && i < quorum->peers.count; i++)
        if (quorum->peers.items[i]->id >= 0 &&
            quorum_same_place(&quorum->peers.items[i]->place, &peer->place))
            return true;
    return false;
}

static bool needs_call(const struct quorum *quorum, const struct quorum_peer *peer)
{
    return peer->id != quorum->runtime->id && !peer->peer.connected && !is_duplicate(quorum, peer);
}

/* Followers leave it to their leader. An observer without a leader sends its own fetches to all. */
static bool has_to_call(const struct quorum *quorum)
{
    const struct raft *raft = &quorum->raft;
    if (raft->role == RAFT_FOLLOWER || !raft_is_voter(raft) || quorum->log->end_offset == 0)
        return false;

    for (size_t i = 0; i < quorum->peers.count; i++)
        if (needs_call(quorum, quorum->peers.items[i]))
            return true;
    return false;
}

static void call_peer(struct quorum *quorum, struct quorum_peer *peer)
{
    quorum_introduce(quorum, &peer->peer, peer);

    /* The next process at that address needs a BeginQuorumEpoch to find the leader. */
    struct raft_voter *voter = raft_voter_of(&quorum->raft, peer->id);
    if (voter)
        voter->begun = false;
}

/* A machine that refuses connections may start a node at any moment. Other failures cost more to repeat. */
static void call_unreachable(struct quorum *quorum)
{
    bool calls_all = quorum->safety->founding.rounds++ % SLOW_CALL_STEPS == 0;
    for (size_t i = 0; i < quorum->peers.count; i++) {
        struct quorum_peer *peer = quorum->peers.items[i];
        bool is_due = calls_all || peer->peer.gone || !peer->peer.refused;
        if (is_due && needs_call(quorum, peer) && peer_asked_ms(&peer->peer) == INT64_MAX)
            call_peer(quorum, peer);
    }
}

static void on_timer(struct timer *timer)
{
    struct quorum *quorum = container_of(timer, struct safety, founding.timer)->quorum;
    struct founding *founding = &quorum->safety->founding;
    if (founding->state == FOUNDING_LISTENING) {
        founding->wait_left_ms -= STEP_MS;
        if (founding->wait_left_ms <= 0)
            set_state(quorum, FOUNDING_FREE);
    }

    if (has_to_call(quorum))
        call_unreachable(quorum);
}

static void end_turn(struct quorum *quorum)
{
    struct founding *founding = &quorum->safety->founding;
    formation_marker_settle(quorum);
    if (!timer_is_set(&founding->timer) && (founding->state == FOUNDING_LISTENING || has_to_call(quorum)))
        timer_set(&quorum->runtime->timers, &founding->timer, env_now(quorum->runtime->env) + STEP_MS);
}

/* ---- being called in time ---- */

static void note_call(struct quorum *quorum, const struct request *request)
{
    enum founding_state state = quorum->safety->founding.state;
    if (quorum->raft.durable.epoch > 0 || state == FOUNDING_MEMBER || state == FOUNDING_CALLED)
        return;

    set_state(quorum, FOUNDING_CALLED);
    log_event(&quorum->runtime->logger, is_only_voter(quorum) ? LOG_WARN : LOG_INFO, "raft",
              "not forming a new cluster: a node of an existing cluster has contacted this controller",
              "peer=%s", sender_of(request));
}

/* The config leads to no other node, so the caller is the only way into the cluster. */
static void join(struct quorum *quorum, const struct begin_quorum_epoch_request *asked)
{
    const struct begin_quorum_epoch_request_partition *from = &asked->topics.items[0].partitions.items[0];
    struct raft *raft = &quorum->raft;
    int64_t now = env_now(quorum->runtime->env);
    if (asked->leader_endpoints.count < 1 || from->leader_id < 0 || from->leader_id == quorum->runtime->id)
        return;

    if (raft->role == RAFT_FORMING) {
        log_event(&quorum->runtime->logger, LOG_INFO, "raft",
                  "joining the cluster that has this node as a voter with another directory id",
                  "leader=%d epoch=%d", from->leader_id, from->leader_epoch);
        raft_on_epoch(raft, now, from->leader_epoch, -1);
    }
    verify(!raft_is_voter(raft));

    quorum_learn(quorum, from->leader_id, asked->leader_endpoints.items[0].host,
                 asked->leader_endpoints.items[0].port);
    raft_on_epoch(raft, now, from->leader_epoch, from->leader_id);
}

/* ---- being called too late ---- */

static bool leads_alone(const struct quorum *quorum)
{
    return quorum->raft.role == RAFT_LEADER && is_only_voter(quorum);
}

static bool has_conflict(const struct quorum *quorum)
{
    return env_now(quorum->runtime->env) < quorum->safety->founding.conflict_until_ms;
}

static void note_conflict(struct quorum *quorum, const struct request *request)
{
    if (!has_conflict(quorum))
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
                  "a node with other cluster metadata takes this node for one of its controllers. If this "
                  "node has lost its disk, it is running a second cluster; run `cairn doctor`",
                  "peer=%s", sender_of(request));
    quorum->safety->founding.conflict_until_ms = env_now(quorum->runtime->env) + CONFLICT_MS;
}

/* The marker keeps a supervisor from restarting the second cluster. */
static void stop_if_unused(struct quorum *quorum)
{
    const struct image *image = quorum->controller ? quorum->controller->image : quorum->view->image;
    size_t own = image_broker(image, quorum->runtime->id) != NULL;
    if (quorum->safety->founding.state != FOUNDING_FREE || image->topics.count || image->brokers.count > own)
        return;

    char path[SEGMENT_PATH_MAX];
    bool is_written = safety_write_marker(quorum, SECOND_CLUSTER_FILE, path);
    log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
              "shutting down because this node has formed a new cluster but is a voter of an existing one. "
              "Empty its log directories, list all controllers in controller.quorum.voters or "
              "controller.quorum.bootstrap.servers, and start it",
              "marker=%s written=%d", path, is_written);
    quorum->runtime->failed = true;
}

/* ---- requests ---- */

/* Returns whether the request is for a voter that had this node's id and address, and another disk. */
static bool note_voter_call(struct quorum *quorum, const struct request *request, int32_t voter_id,
                            struct uuid directory)
{
    if (uuid_eq(directory, quorum->raft.config.directory))
        return false;

    note_call(quorum, request);
    bool is_for_old_disk = voter_id == quorum->runtime->id && !uuid_is_zero(directory);
    if (is_for_old_disk && leads_alone(quorum)) {
        note_conflict(quorum, request);
        stop_if_unused(quorum);
    }
    return is_for_old_disk;
}

/* If this node has another's id, it would lead a quorum whose followers look for it at the other's address.
 */
static void note_other_id(struct quorum *quorum, const struct request *request, int32_t voter_id)
{
    struct raft *raft = &quorum->raft;
    if (raft->role != RAFT_FORMING || !raft->config.consent || voter_id == quorum->runtime->id ||
        !raft_voter_of(raft, voter_id))
        return;

    raft->config.consent = false;
    log_event(
        &quorum->runtime->logger, LOG_WARN, "raft",
        "another controller expects a different node.id at this address, so this one waits for all voters. "
        "Check node.id here, and controller.quorum.voters there",
        "expected_id=%d peer=%s", voter_id, sender_of(request));
}

static int16_t on_vote(struct quorum *quorum, struct request *request)
{
    const struct vote_request *asked = request->body;
    const struct vote_request_partition *from = &asked->topics.items[0].partitions.items[0];
    note_other_id(quorum, request, asked->voter_id);
    if (from->last_offset > 0 || has_bug(BUG_EMPTY_CALLER_COUNTS))
        note_voter_call(quorum, request, asked->voter_id, from->voter_directory_id);
    return KE_NONE;
}

/* A candidate without records would form a new cluster. */
static int16_t admit_vote(struct quorum *quorum, struct request *request)
{
    const struct vote_request *asked = request->body;
    bool is_empty = asked->topics.count == 1 && asked->topics.items[0].partitions.count == 1 &&
                    asked->topics.items[0].partitions.items[0].last_offset == 0;
    return is_empty && quorum->safety->founding.is_forbidden ? SAFETY_NO_VOTE : KE_NONE;
}

static int16_t on_begin(struct quorum *quorum, struct request *request)
{
    const struct begin_quorum_epoch_request *asked = request->body;
    const struct begin_quorum_epoch_request_partition *from = &asked->topics.items[0].partitions.items[0];
    if (from->leader_epoch <= 0 ||
        !note_voter_call(quorum, request, asked->voter_id, from->voter_directory_id))
        return KE_NONE;

    bool has_no_vote = quorum->raft.role == RAFT_FORMING || quorum->raft.durable.lost_disk;
    if (has_no_vote && is_only_voter(quorum) && !safety_is_other_cluster(quorum, asked->cluster_id))
        join(quorum, asked);
    return KE_NONE;
}

int16_t founding_on_fetch(struct quorum *quorum, struct request *request)
{
    const struct fetch_request *asked = request->body;
    const struct fetch_request_partition *from = &asked->topics.items[0].partitions.items[0];
    if (from->fetch_offset <= 0)
        return KE_NONE;

    note_call(quorum, request);
    if (!leads_alone(quorum))
        return KE_NONE;

    /* In the first epoch, this process has written every record that a follower can have. */
    bool wrote_all = quorum->safety->founding.state == FOUNDING_FREE && quorum->raft.durable.epoch == 1;
    bool is_ahead = from->last_fetched_epoch > 1 || from->fetch_offset > quorum->log->end_offset;
    bool is_other_log = wrote_all && is_ahead;
    if (is_other_log || safety_is_other_cluster(quorum, asked->cluster_id))
        note_conflict(quorum, request);
    if (!is_other_log)
        return KE_NONE;

    node_is_stranger(quorum->log_dirs, asked->cluster_id, request); /* It logs another cluster id. */
    return KE_INCONSISTENT_CLUSTER_ID;
}

/* ---- state ---- */

static void describe_status(const struct quorum *quorum, struct safety_status *status)
{
    status->has_conflict = has_conflict(quorum);
    status->config_is_outdated = quorum->names_only_itself && knows_other_voters(quorum);
    if (quorum->safety->founding.state != FOUNDING_CALLED || quorum->raft.durable.epoch != 0)
        return;

    status->is_blocked = true;
    if (quorum->safety->founding.is_forbidden) {
        status->blocked_problem =
            "no leader of the metadata quorum is known; this empty controller forms no cluster, because "
            "one has been formed before. Check that its data volume is mounted";
        status->blocked_advice =
            "the metadata quorum has no known leader, and this empty controller forms no new cluster "
            "because one has been formed before. Mount its data volume, or start the other controllers. "
            "If most of them are lost, or it was the only one, see `cairn help quorum recover`. "
            "Only for a new cluster, delete controller.quorum.formation.marker.file and remove "
            "controller.quorum.formation.enable=false";
    } else {
        status->blocked_problem =
            "no leader of the metadata quorum is known; this empty controller waits for the existing "
            "cluster that has contacted it";
        status->blocked_advice =
            "the metadata quorum has no known leader, and this empty controller forms no new cluster "
            "because an existing one has contacted it. To join that cluster, use its cluster id and list "
            "its controllers in controller.quorum.voters or controller.quorum.bootstrap.servers. If it "
            "has lost a majority of them, or its only one, see `cairn help quorum recover`. To form a "
            "new cluster all the same, stop the nodes of the existing one and restart this node";
    }
}

static enum err founding_open(struct quorum *quorum, struct buf *why)
{
    enum err err = safety_refuse_marker(quorum, SECOND_CLUSTER_FILE, why);
    if (err == ERR_INVALID)
        buf_printf(
            why,
            "this node formed a new cluster, but is a voter of an existing one. To join that, empty "
            "its log directories and list all controllers in controller.quorum.voters or "
            "controller.quorum.bootstrap.servers. If its own volume was not mounted, mount that. To keep the "
            "new cluster, stop the nodes of the existing one and delete this file.");
    if (!err)
        err = formation_marker_open(quorum, why);
    if (err)
        return err;

    struct founding *founding = &quorum->safety->founding;
    founding->timer.fire = on_timer;
    founding->wait_left_ms = config_int(quorum->runtime->config, "controller.quorum.formation.wait.ms");
    if (founding->is_forbidden)
        set_state(quorum, FOUNDING_CALLED);
    else if (quorum->raft.durable.epoch == 0 && quorum->log->end_offset == 0 &&
             raft_is_voter(&quorum->raft) && founding->wait_left_ms > 0)
        set_state(quorum, FOUNDING_LISTENING);
    return OK;
}

static void founding_close(struct quorum *quorum)
{
    timer_cancel(&quorum->runtime->timers, &quorum->safety->founding.timer);
}

static void founding_check(const struct quorum *quorum)
{
    enum founding_state state = quorum->safety->founding.state;
    const struct raft *raft = &quorum->raft;
    verify(raft->formation_held == (state == FOUNDING_LISTENING || state == FOUNDING_CALLED));
    verify(implies(raft->formation_held && raft->role == RAFT_LEADER, raft->durable.epoch > 1));
}

const struct safety_check FOUNDING_CHECK = {
    .start[SAFETY_OPEN] = founding_open,
    .close = founding_close,
    .on_request = {[SAFETY_SCREEN_FETCH] = founding_on_fetch,
                   [SAFETY_SCREEN_VOTE] = on_vote,
                   [SAFETY_ADMIT_VOTE] = admit_vote,
                   [SAFETY_SCREEN_BEGIN] = on_begin},
    .end_turn = end_turn,
    .status = describe_status,
    .findings = formation_marker_findings,
    .invariants = founding_check,
};
