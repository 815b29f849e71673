/* other_restore.c - see other_restore.h. */
#include "broker/core/quorum/other_restore.h"

#include "broker/core/cluster/identity.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/cluster/restored.h"
#include "broker/core/quorum/quorum.h"
#include "protocol/kafka_error.h"

int64_t other_restore_own(const struct quorum *quorum)
{
    return (int64_t)quorum->log_dirs->restored_generation;
}

/* A node that has applied no metadata yet, as after a restart without a snapshot, is not a restored one. */
static bool differs(const struct quorum *quorum, uint64_t generation)
{
    const struct image *image = quorum->view->image;
    bool has_metadata = image->cluster_id || (quorum->log->start_offset == 0 && quorum->log->end_offset > 0);
    return has_metadata && restored_differs(generation, image);
}

bool other_restore_rejects(struct quorum *quorum, const struct request *request, int64_t generation)
{
    if (!differs(quorum, (uint64_t)generation))
        return false;

    if (server_may_complain(quorum->node_peers->server))
        log_event(&quorum->runtime->logger, LOG_WARN, "raft",
                  "rejected a node that was restored separately from this cluster",
                  "peer=%s its_generation=%016llx", request->conn ? request->conn->peer : "gone",
                  (unsigned long long)generation);
    return true;
}

bool other_restore_on_fetch(struct quorum *quorum, struct request *request)
{
    const struct fetch_request *asked = request->body;
    const char *cluster_id = node_cluster_id(quorum->log_dirs);
    bool has_other_id = cluster_id && !str_is(asked->cluster_id, cluster_id);
    if (has_other_id || !other_restore_rejects(quorum, request, asked->restored_generation))
        return false;

    struct fetch_response *response = wire_new(&request->arena, fetch_response);
    response->error_code = KE_INCONSISTENT_CLUSTER_ID;
    response->is_other_restore = true;
    response->has_leader = raft_known_leader(&quorum->raft) >= 0;
    request_reply(request, response);
    return true;
}

void other_restore_on_response(struct quorum *quorum, const struct fetch_response *response)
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
              config_origin(config, str_of(key)), (unsigned long long)other_restore_own(quorum));
    buf_free(&text);
    quorum->runtime->failed = exits;
}
