/* metadata_barrier.c - see metadata_barrier.h. */
#include "broker/services/registry/metadata_barrier.h"

#include "broker/core/cluster/peers.h"
#include "broker/core/quorum/quorum.h"
#include "messages.h"

enum { RETRY_MS = 100, TIMEOUT_MS = 5000 };

struct voter_report {
    int32_t epoch;      /* -1: the voter has not answered. */
    int64_t end_offset; /* Of its log; -1: it does not lead. */
};

struct voter_link {
    struct peer peer;
    int32_t id;
    bool is_calling;
    uint64_t number; /* Of the barrier for which the voter was last asked. */
    int64_t retry_ms;
    struct voter_report report;
};

static const struct voter_report NO_REPORT = {-1, -1};

static struct voter_report read_report(const struct describe_quorum_response *response, int32_t id)
{
    if (response->error_code || response->topics.count != 1 ||
        response->topics.items[0].partitions.count != 1)
        return NO_REPORT;

    const struct describe_quorum_response_partition *partition = response->topics.items[0].partitions.items;
    struct voter_report report = {partition->leader_epoch, -1};
    for (int32_t i = 0; !partition->error_code && i < partition->current_voters.count; i++)
        if (partition->leader_id == id && partition->current_voters.items[i].replica_id == id)
            report.end_offset = partition->current_voters.items[i].log_end_offset;
    return report;
}

static void on_described(void *context, enum err err, void *response, struct arena *arena)
{
    struct voter_link *link = context;
    (void)arena;

    link->is_calling = false;
    link->retry_ms = env_now(link->peer.env) + RETRY_MS;
    if (!err)
        link->report = read_report(response, link->id);
}

static void ask(struct metadata_barrier *barrier, struct voter_link *link)
{
    const struct quorum_server *server = quorum_server_of(barrier->quorum, link->id);
    struct describe_quorum_request_partition partition = {0};
    struct describe_quorum_request_topic topic = {STR(METADATA_TOPIC), {&partition, 1}};

    if (link->number != barrier->number)
        link->report = NO_REPORT;
    link->number = barrier->number;
    link->retry_ms = env_now(link->peer.env) + RETRY_MS;
    if (!server || !server->port)
        return;

    peer_move(&link->peer, server->host, server->port);
    link->is_calling = true;
    peer_call(&link->peer, &(struct call){on_described, link, API_DESCRIBE_QUORUM, 0, TIMEOUT_MS},
              &(struct describe_quorum_request){.topics = {&topic, 1}});
}

static struct voter_link *link_to(struct metadata_barrier *barrier, int32_t id)
{
    for (size_t i = 0; i < barrier->links.count; i++)
        if (barrier->links.items[i]->id == id)
            return barrier->links.items[i];

    struct voter_link *link = mem_zalloc(sizeof *link);
    node_peer_init(barrier->quorum->node_peers, &link->peer, REMOTE_CONTROLLER, "cairn-registry");
    link->id = id;
    vec_push(&barrier->links, link);
    return link;
}

static void link_free(struct voter_link *link)
{
    peer_free(&link->peer);
    mem_free(link);
}

static struct voter_report report_of(struct metadata_barrier *barrier, int32_t id)
{
    const struct quorum *quorum = barrier->quorum;

    if (id == quorum->runtime->id)
        return (struct voter_report){quorum->raft.durable.epoch,
                                     quorum->raft.role == RAFT_LEADER ? quorum->log->end_offset : -1};

    const struct voter_link *link = link_to(barrier, id);
    return link->number == barrier->number ? link->report : NO_REPORT;
}

static void look_for_majority(struct metadata_barrier *barrier)
{
    const struct raft *raft = &barrier->quorum->raft;
    struct voter_report leader = NO_REPORT;
    size_t agreeing = 0;

    for (size_t i = 0; i < raft->voters.count; i++) {
        struct voter_report report = report_of(barrier, raft->voters.items[i].id);
        if (report.end_offset >= 0 && report.epoch > leader.epoch)
            leader = report;
    }

    for (size_t i = 0; i < raft->voters.count; i++) {
        int32_t epoch = report_of(barrier, raft->voters.items[i].id).epoch;
        agreeing += epoch >= 0 && epoch <= leader.epoch;
    }

    if (agreeing >= raft_majority(raft)) {
        barrier->end_offset = leader.end_offset;
        barrier->epoch = leader.epoch;
    }
}

static void ask_voters(struct metadata_barrier *barrier, int64_t *retry_ms)
{
    const struct quorum *quorum = barrier->quorum;
    int64_t now = env_now(quorum->runtime->env);

    for (size_t i = 0; i < quorum->raft.voters.count; i++) {
        int32_t id = quorum->raft.voters.items[i].id;
        struct voter_link *link = id == quorum->runtime->id ? NULL : link_to(barrier, id);
        if (!link || link->is_calling)
            continue;

        if (link->number != barrier->number || now >= link->retry_ms)
            ask(barrier, link);
        if (!link->is_calling && link->retry_ms < *retry_ms)
            *retry_ms = link->retry_ms;
    }
}

void metadata_barrier_begin(struct metadata_barrier *barrier)
{
    barrier->number++;
    barrier->end_offset = -1;

    for (size_t i = barrier->links.count; i-- > 0;)
        if (!raft_voter_of(&barrier->quorum->raft, barrier->links.items[i]->id)) {
            link_free(barrier->links.items[i]);
            vec_remove(&barrier->links, i);
        }
}

bool metadata_barrier_poll(struct metadata_barrier *barrier, int64_t *retry_ms)
{
    const struct image *image = barrier->quorum->view->image;
    verify(barrier->number > 0);
    *retry_ms = INT64_MAX;

    if (barrier->end_offset < 0)
        look_for_majority(barrier);
    if (barrier->end_offset < 0) {
        ask_voters(barrier, retry_ms);
        return false;
    }

    /* The end of that log may never commit. A record of a later epoch comes after all of it that did. */
    return image->next_offset >= barrier->end_offset || image->epoch > barrier->epoch;
}

void metadata_barrier_free(struct metadata_barrier *barrier)
{
    for (size_t i = 0; i < barrier->links.count; i++)
        link_free(barrier->links.items[i]);
    vec_free(&barrier->links);
}
