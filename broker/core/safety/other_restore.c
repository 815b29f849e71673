/*
 * other_restore.c - a restored node contacts the original cluster, or the result of another restore.
 *
 * WHY. They all have one cluster id and the same node ids. A file that still names the original's voters
 * would let the node take part in that quorum's elections, and pass for the original's node with its id.
 *
 * So each request of a restored node names its restore (cluster/restored.h), and a node of another cluster
 * rejects it before Raft sees it. The sender exits if that quorum has a leader and its own has had none.
 * Otherwise it goes on, since the other may be a single node that was left out of the restore.
 *
 * THREAD: the control loop.
 */
#include "broker/core/cluster/identity.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/cluster/restored.h"
#include "broker/core/safety/safety.h"
#include "common/bugs.h"
#include "protocol/kafka_error.h"

/* A node that has applied no metadata yet, as after a restart without a snapshot, is not a restored one. */
static bool differs(const struct quorum *quorum, uint64_t generation)
{
    const struct image *image = quorum->view->image;
    bool has_metadata = image->cluster_id || (quorum->log->start_offset == 0 && quorum->log->end_offset > 0);
    return has_metadata && restored_differs(generation, image) && !has_bug(BUG_OTHER_RESTORE_JOINS);
}

static int16_t judge(struct quorum *quorum, const struct request *request, int64_t generation)
{
    if (!differs(quorum, (uint64_t)generation))
        return KE_NONE;

    if (server_may_complain(quorum->node_peers->server))
        log_event(&quorum->runtime->logger, LOG_WARN, "raft",
                  "rejected a node that was restored separately from this cluster",
                  "peer=%s its_generation=%016llx", request->conn ? request->conn->peer : "gone",
                  (unsigned long long)generation);
    return KE_INCONSISTENT_CLUSTER_ID;
}

static int16_t on_election(struct quorum *quorum, struct request *request)
{
    const struct vote_request *vote = request->body;
    const struct begin_quorum_epoch_request *begin = request->body;
    const struct end_quorum_epoch_request *end = request->body;

    if (request->key == API_VOTE)
        return judge(quorum, request, vote->restored_generation);
    return judge(quorum, request,
                 request->key == API_BEGIN_QUORUM_EPOCH ? begin->restored_generation
                                                        : end->restored_generation);
}

static int16_t on_fetch(struct quorum *quorum, struct request *request)
{
    const struct fetch_request *asked = request->body;
    const char *cluster_id = node_cluster_id(quorum->log_dirs);
    bool has_other_id = cluster_id && !str_is(asked->cluster_id, cluster_id);
    if (has_other_id || !judge(quorum, request, asked->restored_generation))
        return KE_NONE;

    struct fetch_response *response = wire_new(&request->arena, fetch_response);
    response->error_code = KE_INCONSISTENT_CLUSTER_ID;
    response->is_other_restore = true;
    response->has_leader = raft_known_leader(&quorum->raft) >= 0;
    request_reply(request, response);
    return SAFETY_ANSWERED;
}

static void on_response(struct quorum *quorum, const struct fetch_response *response)
{
    const struct config *config = quorum->runtime->config;
    if (!response->is_other_restore || quorum->runtime->failed)
        return;

    bool is_alone = !quorum->has_had_leader && raft_known_leader(&quorum->raft) < 0;
    bool exits = is_alone && response->has_leader;
    if (!exits && !server_may_complain(quorum->node_peers->server))
        return;

    const char *key = config_given(config, "controller.quorum.voters")
                          ? "controller.quorum.voters"
                          : "controller.quorum.bootstrap.servers";
    struct buf text = {0};
    buf_printf(
        &text,
        "%sthis node was restored separately from the cluster that %s names. If that is the original, "
        "set the config to the controllers that `cairn restore` was given. If this node is to join that "
        "cluster, empty its directories and start it like a node whose disk was replaced",
        exits ? "shutting down because " : "", key);
    log_event(&quorum->runtime->logger, exits ? LOG_ERROR : LOG_WARN, "raft", (const char *)text.data,
              "value=%s origin=\"%s\" generation=%016llx", config_text(config, key),
              config_origin(config, str_of(key)), (unsigned long long)quorum->log_dirs->restored_generation);
    buf_free(&text);
    quorum->runtime->failed = exits;
}

const struct safety_check OTHER_RESTORE_CHECK = {
    .on_request = {[SAFETY_SCREEN_FETCH] = on_fetch,
                   [SAFETY_SCREEN_SEEK] = on_fetch,
                   [SAFETY_ADMIT_VOTE] = on_election,
                   [SAFETY_ADMIT_BEGIN] = on_election,
                   [SAFETY_ADMIT_END] = on_election},
    .on_response = on_response,
    .on_seek_response = on_response,
};
