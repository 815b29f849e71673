/* voter_checks.c - see voter_checks.h. */
#include "broker/core/quorum/voter_checks.h"

#include "broker/core/cluster/identity.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/quorum/quorum.h"
#include "messages.h"
#include "protocol/kafka_error.h"

enum { FIRST_MS = 1000, AGAIN_MS = 1000, TIMEOUT_MS = 2000 };
enum { CONTROLLER_ENDPOINTS = 2, DESCRIBE_CLUSTER_VERSION = 2 };

#define RUNNING "is running"

struct voter_check {
    struct peer peer;
    const struct quorum *quorum;
    int32_t id; /* -1: a bootstrap server that has not said who it is. */
    bool is_asked;
    struct buf state; /* Words that follow its name. Empty until the first request has ended. */
};

struct voter_checks { /* They exist while no leader is known. */
    VEC(struct voter_check *) list;
    bool has_begun; /* The voters have been asked. */
    int64_t due_ms;
};

const char *voter_checks_own_refusal(const struct quorum *quorum)
{
    const struct raft *raft = &quorum->raft;
    if (quorum->writer.complained_ms)
        return "it cannot write its quorum-state file; check its disk";
    if (raft->durable.lost_disk)
        return "its metadata directory is not the one that the quorum knows; mount its former volume";
    if (raft->durable.lost_vote)
        return "it has lost its quorum-state file, and must first hear from all other voters";
    if (raft->durable.lost_records)
        return "it has lost metadata that it had confirmed, and must first catch up with a leader";
    if (raft_lacks_committed(raft))
        return "its log lacks committed metadata, so it waits for a voter that has that";
    if (raft_is_voter(raft) && raft->role != RAFT_FORMING && !safety_status(quorum).is_blocked)
        return NULL;
    if (quorum->log->end_offset == 0)
        return "its metadata directory is empty; mount its volume, or for a new cluster start all voters";
    return "by its own metadata it is not a voter, or was one with another disk";
}

/* ---- asking ---- */

static const char *failure_of(const struct peer *peer, enum err err)
{
    if (peer->refused && peer->gone)
        return "is down (connection refused)";
    if (peer->refused)
        return "is unreachable (no connection)";
    if (err == ERR_TIMEOUT)
        return "does not respond (request timed out)";
    return "closes the connection (check TLS and SASL of the controller listeners)";
}

static void put_refusal(struct buf *out, struct str refusal)
{
    if (str_empty(refusal))
        buf_printf(out, RUNNING);
    else
        buf_printf(out, RUNNING ", but withholds its vote (%.*s)", STR_ARG(refusal));
}

/* A controller names its last leader until it has given that up. */
static bool has_leader(const struct describe_cluster_response *response)
{
    return response->controller_id >= 0 && str_empty(response->quorum_problem) &&
           str_empty(response->vote_refusal);
}

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct voter_check *check = context;
    const struct describe_cluster_response *response = body;
    const char *cluster_id = node_cluster_id(check->quorum->log_dirs);
    (void)arena;
    check->is_asked = false;
    check->state.size = 0;

    if (err)
        buf_printf(&check->state, "%s", failure_of(&check->peer, err));
    else if (response->error_code)
        buf_printf(&check->state, "rejects this node (%s)", kafka_error_name(response->error_code));
    else if (cluster_id && *cluster_id && !str_empty(response->cluster_id) &&
             !str_is(response->cluster_id, cluster_id))
        buf_printf(&check->state, RUNNING ", but has another cluster id");
    else if (has_leader(response))
        buf_printf(&check->state, RUNNING ", and takes controller %d for the leader",
                   response->controller_id);
    else
        put_refusal(&check->state, response->vote_refusal);
}

/* A node that knows no voters has only the controllers of its config. */
static bool is_checked(struct quorum *quorum, const struct quorum_peer *peer)
{
    return peer->id != quorum->runtime->id &&
           (quorum->raft.voters.count == 0 || raft_voter_of(&quorum->raft, peer->id));
}

static void add_checks(struct quorum *quorum)
{
    for (size_t i = 0; i < quorum->peers.count; i++) {
        const struct quorum_peer *peer = quorum->peers.items[i];
        if (!is_checked(quorum, peer) || !peer->place.port)
            continue;

        struct voter_check *check = mem_zalloc(sizeof *check);
        check->quorum = quorum;
        check->id = peer->id;
        node_peer_init(quorum->node_peers, &check->peer, REMOTE_CONTROLLER, "cairn-quorum");
        peer_move(&check->peer, peer->place.host, peer->place.port);
        vec_push(&quorum->voter_checks->list, check);
    }
}

static void ask(struct quorum *quorum, struct voter_check *check)
{
    const struct quorum_server *place = check->id >= 0 ? quorum_server_of(quorum, check->id) : NULL;
    if (place && place->port)
        peer_move(&check->peer, place->host, place->port);

    check->is_asked = true;
    peer_call(&check->peer,
              &(struct call){on_response, check, API_DESCRIBE_CLUSTER, DESCRIBE_CLUSTER_VERSION, TIMEOUT_MS},
              &(struct describe_cluster_request){.endpoint_type = CONTROLLER_ENDPOINTS});
}

/* Raft's timers make the loop come here often enough. */
void voter_checks_settle(struct quorum *quorum)
{
    if (raft_known_leader(&quorum->raft) >= 0) {
        voter_checks_free(quorum);
        return;
    }

    int64_t now_ms = env_now(quorum->runtime->env);
    if (!quorum->voter_checks)
        quorum->voter_checks =
            mem_copy(&(struct voter_checks){.due_ms = now_ms + FIRST_MS}, sizeof(struct voter_checks));

    struct voter_checks *checks = quorum->voter_checks;
    if (now_ms < checks->due_ms)
        return;

    checks->due_ms = now_ms + AGAIN_MS;
    checks->has_begun = true;
    if (checks->list.count == 0)
        add_checks(quorum);
    for (size_t i = 0; i < checks->list.count; i++)
        if (!checks->list.items[i]->is_asked)
            ask(quorum, checks->list.items[i]);
}

void voter_checks_free(struct quorum *quorum)
{
    struct voter_checks *checks = quorum->voter_checks;
    if (!checks)
        return;

    for (size_t i = 0; i < checks->list.count; i++) {
        peer_free(&checks->list.items[i]->peer);
        buf_free(&checks->list.items[i]->state);
        mem_free(checks->list.items[i]);
    }
    vec_free(&checks->list);
    mem_free(checks);
    quorum->voter_checks = NULL;
}

/* ---- the result ---- */

static bool is_complete(const struct quorum *quorum)
{
    const struct voter_checks *checks = quorum->voter_checks;
    if (!checks || !checks->has_begun || raft_known_leader(&quorum->raft) >= 0)
        return false;

    for (size_t i = 0; i < checks->list.count; i++)
        if (checks->list.items[i]->state.size == 0)
            return false;
    return true;
}

static void put_check(struct buf *out, const struct voter_check *check, bool with_address)
{
    if (check->id >= 0)
        buf_printf(out, "; controller %d", check->id);
    else
        buf_printf(out, "; a controller");

    if (with_address)
        buf_printf(out, " at %s:%d", check->peer.host, check->peer.port);
    buf_printf(out, " %.*s", (int)check->state.size, (const char *)check->state.data);
}

struct str voter_checks_describe(const struct quorum *quorum, bool with_addresses, struct arena *arena)
{
    size_t voters = quorum->raft.voters.count;
    struct buf text = {0};
    if (!is_complete(quorum))
        return STR_NULL;

    if (voters > 0)
        buf_printf(&text, "an election needs %zu of %zu voters", voters / 2 + 1, voters);
    else
        buf_printf(&text, "node %d does not know the voters yet", quorum->runtime->id);

    for (size_t i = 0; i < quorum->voter_checks->list.count; i++)
        put_check(&text, quorum->voter_checks->list.items[i], with_addresses);
    if (quorum->runtime->roles.controller) {
        buf_printf(&text, "; controller %d ", quorum->runtime->id);
        put_refusal(&text, str_of(voter_checks_own_refusal(quorum)));
    }

    struct str copy = arena_printf(arena, "%.*s", (int)text.size, (const char *)text.data);
    buf_free(&text);
    return copy;
}
