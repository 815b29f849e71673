/*
 * quorum_seek.c - finding the quorum again when all its members that this node knows are gone.
 *
 * WHY. A controller that was down while the voters were replaced still takes the old ones for the quorum, and
 * itself for one of them. It asks them for votes, and nobody answers. But its metadata names brokers and its
 * configuration bootstrap servers, and each of them knows who leads. So whoever has not heard of a leader for
 * a while asks around. What it is told is hearsay: it counts for nothing until the leader itself has
 * answered.
 */
#include "broker/core/cluster/identity.h"
#include "broker/core/quorum/quorum.h"
#include "messages.h"
#include "protocol/kafka_error.h"
#include "protocol/record_iter.h"

#include <stdio.h>

enum { SEEK_AFTER_MS = 3000, SEEK_AGAIN_MS = 250, TIMEOUT_MS = 2000, PIECE_BYTES = 1024 * 1024 };

static struct fetch_response *tell_leader(struct quorum *quorum, struct arena *arena)
{
    const struct raft *raft = &quorum->raft;
    int32_t leader_id = raft_known_leader(raft);
    const struct quorum_server *leader = quorum_server_of(quorum, leader_id);
    struct fetch_response *response = wire_new(arena, fetch_response);
    wire_array(arena, &response->topics, fetch_response_topic, 1);
    response->topics.items[0].topic_id = METADATA_TOPIC_ID;
    wire_array(arena, &response->topics.items[0].partitions, fetch_response_partition, 1);
    struct fetch_response_partition *partition = &response->topics.items[0].partitions.items[0];
    partition->error_code = KE_NOT_LEADER_OR_FOLLOWER;
    partition->high_watermark = partition->log_start_offset = -1;
    partition->current_leader.leader_id = leader_id;
    partition->current_leader.leader_epoch = raft->durable.epoch;
    partition->records.size = 0;
    if (leader) {
        wire_array(arena, &response->node_endpoints, fetch_response_node_endpoint, 1);
        response->node_endpoints.items[0] =
            (struct fetch_response_node_endpoint){leader->id, str_of(leader->host), leader->port, STR_NULL};
    }
    return response;
}

void quorum_on_seek(struct quorum *quorum, struct request *request)
{
    const struct fetch_request *asked = request->body;
    if (safety_verdict(quorum, SAFETY_SCREEN_SEEK, request) == SAFETY_ANSWERED)
        return;

    struct fetch_response *response = tell_leader(quorum, &request->arena);
    if (node_is_stranger(quorum->log_dirs, asked->cluster_id, request)) {
        response->topics.count = response->node_endpoints.count = 0;
        response->error_code = KE_INCONSISTENT_CLUSTER_ID;
    }
    request_reply(request, response);
}

static void on_told(void *context, enum err err, void *body, struct arena *arena)
{
    struct quorum *quorum = context;
    const struct fetch_response *response = body;
    (void)arena;
    if (!err)
        safety_call(on_seek_response, quorum, response);
    if (err || response->error_code || response->topics.count != 1 ||
        response->topics.items[0].partitions.count != 1 || raft_known_leader(&quorum->raft) >= 0)
        return;
    const struct fetch_response_partition *partition = &response->topics.items[0].partitions.items[0];
    if (partition->current_leader.leader_id < 0)
        return;
    for (int32_t i = 0; i < response->node_endpoints.count; i++)
        quorum_learn(quorum, response->node_endpoints.items[i].node_id,
                     response->node_endpoints.items[i].host, response->node_endpoints.items[i].port);
    raft_on_epoch(&quorum->raft, env_now(quorum->runtime->env), partition->current_leader.leader_epoch,
                  partition->current_leader.leader_id);
}

/* ---- whom to ask ---- */

/* Who is no broker itself has no listener for them, and nothing to log in with. */
static bool is_open(const struct quorum *quorum, const struct endpoint *endpoint)
{
    int own = quorum->view->listeners.inter_broker;
    return endpoint->host.size < HOST_MAX &&
           (own >= 0 ? str_is(endpoint->listener, quorum->view->listeners.list[own].name)
                     : endpoint->security == SECURITY_PLAINTEXT);
}

static void note_broker(struct quorum *quorum, const struct meta_broker *broker)
{
    struct quorum_server *place = NULL;
    if (broker->id == quorum->runtime->id)
        return;
    for (size_t i = 0; i < quorum->brokers.count; i++)
        if (quorum->brokers.items[i].id == broker->id)
            place = &quorum->brokers.items[i];
    for (int32_t i = 0; i < broker->endpoint_count; i++) {
        const struct endpoint *endpoint = &broker->endpoints[i];
        if (!is_open(quorum, endpoint))
            continue;
        place = place ? place : vec_add(&quorum->brokers);
        place->id = broker->id;
        place->port = endpoint->port;
        snprintf(place->host, sizeof place->host, "%.*s", STR_ARG(endpoint->host));
        return;
    }
}

static enum err note_batch(struct quorum *quorum, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    struct arena arena = {0};
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && !(batch->attributes & BATCH_CONTROL) && record_next(&iter, &record)) {
        struct meta_record change;
        err = meta_decode(record.value.data, record.value.size > 0 ? (size_t)record.value.size : 0, &arena,
                          &change);
        if (!err && change.type == META_BROKER)
            note_broker(quorum, &change.broker);
        arena_free(&arena);
    }
    record_iter_free(&iter);
    return err;
}

/* Nobody has said yet how much of the log is committed. To find somebody who does, all of it is good enough.
 */
static void note_brokers(struct quorum *quorum)
{
    struct buf bytes = {0};
    struct image_broker *broker;
    int64_t next = quorum->view->image->next_offset;
    enum err err = OK;
    quorum->brokers.count = 0;
    for (size_t at = 0; map_next(&quorum->view->image->brokers, &at, &broker);)
        note_broker(quorum, &broker->info);
    for (int64_t before = -1; !err && next < quorum->log->end_offset && next != before;) {
        struct plog_want want = {next, quorum->log->end_offset, PIECE_BYTES, .whole_batch = true};
        struct record_batch batch;
        before = next;
        bytes.size = 0;
        err = plog_read_into(quorum->log, &want, &bytes);
        for (size_t at = 0; !err && at < bytes.size && !batch_view(bytes.data + at, bytes.size - at, &batch);
             at += (size_t)batch.size) {
            err = note_batch(quorum, &batch);
            next = batch_next_offset(&batch);
        }
    }
    buf_free(&bytes);
}

static void ask(struct quorum *quorum, struct peer *peer, int32_t replica_id)
{
    struct arena arena = {0};
    struct fetch_request *request = wire_new(&arena, fetch_request);
    request->cluster_id = str_of(node_cluster_id(quorum->log_dirs));
    request->restored_generation = (int64_t)quorum->log_dirs->restored_generation;
    request->replica_state.replica_id = replica_id;
    wire_array(&arena, &request->topics, fetch_request_topic, 1);
    request->topics.items[0].topic_id = METADATA_TOPIC_ID;
    wire_array(&arena, &request->topics.items[0].partitions, fetch_request_partition, 1);
    struct fetch_request_partition *partition = &request->topics.items[0].partitions.items[0];
    partition->current_leader_epoch = quorum->raft.durable.epoch; /* A leader may be behind it. */
    partition->last_fetched_epoch = -1;
    peer_call(peer,
              &(struct call){.on_reply = on_told,
                             .context = quorum,
                             .key = API_FETCH,
                             .version = 18,
                             .timeout_ms = TIMEOUT_MS},
              request);
    arena_free(&arena);
}

void quorum_seek(struct quorum *quorum)
{
    const struct raft *raft = &quorum->raft;
    int64_t now = env_now(quorum->runtime->env);
    if (raft->role == RAFT_FORMING || raft_known_leader(raft) >= 0 || quorum->seek_ms == 0) {
        quorum->seek_ms = now + SEEK_AFTER_MS;
        quorum->next_told = 0;
        return;
    }
    if (now < quorum->seek_ms || peer_asked_ms(&quorum->guide) != INT64_MAX)
        return;
    quorum->seek_ms = now + SEEK_AGAIN_MS;
    if (quorum->next_told == 0)
        note_brokers(quorum);
    size_t number = quorum->next_told++;
    if (number < quorum->peers.count) {
        struct quorum_peer *peer = quorum->peers.items[number];
        if (peer->id !=
            quorum->runtime->id) /* As nobody: if it leads, it would count on what is asked for. */
            ask(quorum, &peer->peer, -1);
    } else if (number < quorum->peers.count + quorum->brokers.count) {
        const struct quorum_server *broker = &quorum->brokers.items[number - quorum->peers.count];
        peer_move(&quorum->guide, broker->host, broker->port);
        ask(quorum, &quorum->guide, quorum->runtime->id);
    } else {
        quorum->next_told = 0;
    }
}
