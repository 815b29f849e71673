/* quorum_rpc.c - raft's messages as Kafka's requests, both ways; see quorum.h. */
#include "broker/core/cluster/identity.h"
#include "broker/core/quorum/quorum.h"
#include "common/bugs.h"
#include "messages.h"
#include "protocol/kafka_error.h"

static int16_t error_of(enum raft_verdict verdict)
{
    switch (verdict) {
    case RAFT_FENCED: return KE_FENCED_LEADER_EPOCH;
    case RAFT_UNKNOWN_EPOCH: return KE_UNKNOWN_LEADER_EPOCH;
    case RAFT_NOT_LEADER: return KE_NOT_LEADER_OR_FOLLOWER;
    case RAFT_NOT_VOTER: return KE_INVALID_VOTER_KEY;
    default: return KE_NONE;
    }
}

/* ---- sending ---- */

enum { INTRODUCE_TIMEOUT_MS = 2000 };

static void on_introduced(void *context, enum err err, void *body, struct arena *arena)
{
    struct quorum *quorum = context;
    (void)arena;
    if (!err)
        safety_call(on_response, quorum, body);
}

void quorum_introduce(struct quorum *quorum, struct peer *peer, const struct quorum_peer *to)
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
                                    .topics = {&topic, 1},
                                    .restored_generation = (int64_t)quorum->log_dirs->restored_generation};
    wire_array(&arena, &request.callers, fetch_request_caller, 1);
    safety_call(describe_fetch, quorum, &(struct safety_fetch){to, &request, &arena});

    int64_t timeout_ms = INTRODUCE_TIMEOUT_MS + 2 * quorum->raft.disk_ms;
    peer_call(peer, &(struct call){on_introduced, quorum, API_FETCH, 18, timeout_ms}, &request);
    arena_free(&arena);
}

struct sent {
    struct quorum *quorum;
    struct raft_message message;
};

static void look_for_strangers(const struct sent *sent, int16_t error)
{
    if (error != KE_INCONSISTENT_CLUSTER_ID) /* When the quorum closes, some peers are gone already. */
        return;
    struct quorum_peer *peer = quorum_peer_of(sent->quorum, sent->message.to);
    if (!peer)
        return;
    quorum_introduce(sent->quorum, &peer->peer, peer);
    node_turned_away(sent->quorum->log_dirs, &peer->peer);
}

/* A fetch says more about its sender than a Vote or BeginQuorumEpoch request does. */
static void introduce_itself(const struct sent *sent)
{
    struct quorum_peer *peer = quorum_peer_of(sent->quorum, sent->message.to);
    if (peer)
        quorum_introduce(sent->quorum, &peer->peer, peer);
}

/* It may lead a second cluster with the same id. If it leads this one, it sends BeginQuorumEpoch itself. */
static bool leads_with_other_disk(const struct sent *sent, int16_t error, int32_t leader_id)
{
    return error == KE_INVALID_VOTER_KEY && leader_id == sent->message.to &&
           !uuid_is_zero(sent->message.to_directory);
}

static void on_vote_reply(void *context, enum err err, void *response, struct arena *arena)
{
    struct sent *sent = context;
    struct raft *raft = &sent->quorum->raft;
    const struct vote_response *vote = response;
    int64_t now = env_now(sent->quorum->runtime->env);
    bool granted = false; /* Nor by one who cannot be asked: there is no use in waiting for it. */
    (void)arena;
    if (!err)
        raft_on_response(raft, sent->message.to);
    if (!err && sent->message.to == raft->silent_id)
        raft->silent_id = -1; /* He is back. */
    if (!err && vote->topics.count == 1 && vote->topics.items[0].partitions.count == 1) {
        const struct vote_response_partition *partition = &vote->topics.items[0].partitions.items[0];
        bool mistaken = has_bug(BUG_MESSENGER_LEADS) && partition->leader_id >= 0;
        if (!leads_with_other_disk(sent, partition->error_code, partition->leader_id) ||
            raft->durable.lost_vote || raft_last_offset(raft) == 0)
            raft_on_epoch(raft, now, partition->leader_epoch,
                          mistaken ? sent->message.to : partition->leader_id);
        raft_on_recalled(raft, sent->message.to);
        if (partition->error_code == KE_INVALID_VOTER_KEY || partition->leader_id == raft->config.node_id)
            introduce_itself(sent);
        granted = partition->vote_granted || (has_bug(BUG_REFUSAL_COUNTS) && sent->message.pre_vote);
    }
    raft_on_vote_reply(raft, now, sent->message.to, sent->message.epoch, granted, sent->message.pre_vote);
    look_for_strangers(sent, err ? KE_NONE : vote->error_code);
    mem_free(sent);
}

static void on_begin_reply(void *context, enum err err, void *response, struct arena *arena)
{
    struct sent *sent = context;
    const struct begin_quorum_epoch_response *begin = response;
    (void)arena;
    if (!err && begin->topics.count == 1 && begin->topics.items[0].partitions.count == 1) {
        const struct begin_quorum_epoch_response_partition *partition =
            &begin->topics.items[0].partitions.items[0];
        if (partition->error_code == KE_INVALID_VOTER_KEY)
            introduce_itself(sent);
        if (partition->error_code == KE_NONE)
            raft_on_begin_reply(&sent->quorum->raft, sent->message.to, sent->message.epoch);
        else if (!leads_with_other_disk(sent, partition->error_code, partition->leader_id))
            raft_on_epoch(&sent->quorum->raft, env_now(sent->quorum->runtime->env), partition->leader_epoch,
                          partition->leader_id);
    }
    look_for_strangers(sent, err ? KE_NONE : begin->error_code);
    mem_free(sent);
}

static void on_end_reply(void *context, enum err err, void *response, struct arena *arena)
{
    (void)err;
    (void)response;
    (void)arena;
    mem_free(context);
}

static void call(struct quorum *quorum, const struct raft_message *message, int16_t key, int16_t version,
                 void (*on_reply)(void *, enum err, void *, struct arena *), const void *request)
{
    struct quorum_peer *peer = quorum_peer_of(quorum, message->to);
    if (!peer)
        return;
    struct sent *sent = mem_alloc(sizeof *sent);
    *sent = (struct sent){quorum, *message};
    peer_call(&peer->peer,
              &(struct call){.on_reply = on_reply,
                             .context = sent,
                             .key = key,
                             .version = version,
                             .timeout_ms =
                                 config_int(quorum->runtime->config, "controller.quorum.request.timeout.ms") +
                                 2 * quorum->raft.disk_ms},
              request);
}

static void send_vote(struct quorum *quorum, const struct raft_message *message, struct arena *arena)
{
    struct vote_request *request = wire_new(arena, vote_request);
    request->cluster_id = str_of(node_cluster_id(quorum->log_dirs));
    request->restored_generation = (int64_t)quorum->log_dirs->restored_generation;
    request->voter_id = message->to;
    wire_array(arena, &request->topics, vote_request_topic, 1);
    request->topics.items[0].topic_name = STR(METADATA_TOPIC);
    wire_array(arena, &request->topics.items[0].partitions, vote_request_partition, 1);
    request->topics.items[0].partitions.items[0] =
        (struct vote_request_partition){.replica_epoch = message->epoch,
                                        .replica_id = quorum->runtime->id,
                                        .replica_directory_id = quorum->raft.config.directory,
                                        .voter_directory_id = message->to_directory,
                                        .last_offset_epoch = message->last_epoch,
                                        .last_offset = message->last_offset,
                                        .pre_vote = message->pre_vote};
    call(quorum, message, API_VOTE, 2, on_vote_reply, request);
}

static void send_begin(struct quorum *quorum, const struct raft_message *message, struct arena *arena)
{
    const struct quorum_server *self = quorum_server_of(quorum, quorum->runtime->id);
    struct begin_quorum_epoch_request *request = wire_new(arena, begin_quorum_epoch_request);
    request->cluster_id = str_of(node_cluster_id(quorum->log_dirs));
    request->restored_generation = (int64_t)quorum->log_dirs->restored_generation;
    request->voter_id = message->to;
    wire_array(arena, &request->topics, begin_quorum_epoch_request_topic, 1);
    request->topics.items[0].topic_name = STR(METADATA_TOPIC);
    wire_array(arena, &request->topics.items[0].partitions, begin_quorum_epoch_request_partition, 1);
    request->topics.items[0].partitions.items[0] =
        (struct begin_quorum_epoch_request_partition){.voter_directory_id = message->to_directory,
                                                      .leader_id = quorum->runtime->id,
                                                      .leader_epoch = message->epoch};
    wire_array(arena, &request->leader_endpoints, begin_quorum_epoch_request_leader_endpoint, 1);
    request->leader_endpoints.items[0] = (struct begin_quorum_epoch_request_leader_endpoint){
        STR("CONTROLLER"), str_of(self->host), (uint16_t)self->port};
    call(quorum, message, API_BEGIN_QUORUM_EPOCH, 1, on_begin_reply, request);
}

/* The voter with the longest log stands first: it can win at once. */
static void send_end(struct quorum *quorum, const struct raft_message *message, struct arena *arena)
{
    const struct raft *raft = &quorum->raft;
    struct end_quorum_epoch_request *request = wire_new(arena, end_quorum_epoch_request);
    request->cluster_id = str_of(node_cluster_id(quorum->log_dirs));
    request->restored_generation = (int64_t)quorum->log_dirs->restored_generation;
    wire_array(arena, &request->topics, end_quorum_epoch_request_topic, 1);
    request->topics.items[0].topic_name = STR(METADATA_TOPIC);
    wire_array(arena, &request->topics.items[0].partitions, end_quorum_epoch_request_partition, 1);
    struct end_quorum_epoch_request_partition *partition = &request->topics.items[0].partitions.items[0];
    partition->leader_id = quorum->runtime->id;
    partition->leader_epoch = message->epoch;
    wire_array(arena, &partition->preferred_candidates, end_quorum_epoch_request_preferred_candidate,
               (int32_t)raft->voters.count);
    int32_t count = 0;
    for (size_t i = 0; i < raft->voters.count; i++) {
        const struct raft_voter *voter = &raft->voters.items[i];
        int32_t at = count;
        if (voter->id == quorum->runtime->id)
            continue;
        for (; at > 0; at--) {
            const struct raft_voter *before = NULL;
            for (size_t j = 0; j < raft->voters.count; j++)
                if (raft->voters.items[j].id == partition->preferred_candidates.items[at - 1].candidate_id)
                    before = &raft->voters.items[j];
            if (before->end_offset >= voter->end_offset)
                break;
            partition->preferred_candidates.items[at] = partition->preferred_candidates.items[at - 1];
        }
        partition->preferred_candidates.items[at] =
            (struct end_quorum_epoch_request_preferred_candidate){voter->id, voter->directory};
        count++;
    }
    partition->preferred_candidates.count = count;
    call(quorum, message, API_END_QUORUM_EPOCH, 1, on_end_reply, request);
}

void quorum_send_all(struct quorum *quorum)
{
    struct arena arena = {0};
    for (size_t i = 0; i < quorum->raft.outbox.count; i++) {
        const struct raft_message message = quorum->raft.outbox.items[i];
        switch (message.type) {
        case RAFT_VOTE: send_vote(quorum, &message, &arena); break;
        case RAFT_BEGIN: send_begin(quorum, &message, &arena); break;
        case RAFT_END: send_end(quorum, &message, &arena); break;
        }
    }
    quorum->raft.outbox.count = 0;
    arena_free(&arena);
}

/* ---- answering ---- */

void quorum_on_vote(struct quorum *quorum, struct request *request)
{
    const struct vote_request *asked = request->body;
    struct vote_response *response = wire_new(&request->arena, vote_response);
    struct raft *raft = &quorum->raft;
    bool is_valid = asked->topics.count == 1 && asked->topics.items[0].partitions.count == 1;
    if (is_valid && safety_verdict(quorum, SAFETY_SCREEN_VOTE, request) == SAFETY_ANSWERED)
        return;

    int16_t error = KE_INCONSISTENT_CLUSTER_ID;
    if (!node_is_stranger(quorum->log_dirs, asked->cluster_id, request) || has_bug(BUG_STRANGER_ELECTED))
        error = safety_verdict(quorum, SAFETY_ADMIT_VOTE, request);
    if (error && error != SAFETY_NO_VOTE) {
        response->error_code = error;
    } else if (!is_valid) {
        response->error_code = KE_INVALID_REQUEST;
    } else {
        const struct vote_request_partition *from = &asked->topics.items[0].partitions.items[0];
        struct raft_vote vote = {.id = from->replica_id,
                                 .directory = from->replica_directory_id,
                                 .to_directory = from->voter_directory_id,
                                 .pre_vote = from->pre_vote,
                                 .epoch = from->replica_epoch,
                                 .last_epoch = from->last_offset_epoch,
                                 .last_offset = from->last_offset};
        bool granted = false, is_ignored = error == SAFETY_NO_VOTE;
        enum raft_verdict verdict =
            is_ignored ? RAFT_OK : raft_on_vote(raft, env_now(quorum->runtime->env), &vote, &granted);
        wire_array(&request->arena, &response->topics, vote_response_topic, 1);
        response->topics.items[0].topic_name = STR(METADATA_TOPIC);
        wire_array(&request->arena, &response->topics.items[0].partitions, vote_response_partition, 1);
        response->topics.items[0].partitions.items[0] =
            (struct vote_response_partition){.error_code = error_of(verdict),
                                             .leader_id = raft_known_leader(raft),
                                             .leader_epoch = raft->durable.epoch,
                                             .vote_granted = granted};
    }
    state_writer_reply(quorum, request, response);
}

/*
 * A node that belongs to no cluster yet may be called by the one that its machine has left, and would then
 * ask that leader in the place of its own voter with this number, and join him.
 */
static bool may_be_stranger(const struct quorum *quorum, struct uuid to_directory)
{
    return !node_cluster_id(quorum->log_dirs) && !uuid_is_zero(to_directory) &&
           !uuid_eq(to_directory, quorum->raft.config.directory);
}

void quorum_on_begin(struct quorum *quorum, struct request *request)
{
    const struct begin_quorum_epoch_request *asked = request->body;
    struct begin_quorum_epoch_response *response = wire_new(&request->arena, begin_quorum_epoch_response);
    struct raft *raft = &quorum->raft;
    bool is_valid = asked->topics.count == 1 && asked->topics.items[0].partitions.count == 1;
    if (is_valid && safety_verdict(quorum, SAFETY_SCREEN_BEGIN, request) == SAFETY_ANSWERED)
        return;

    int16_t error = KE_INCONSISTENT_CLUSTER_ID;
    if (!node_is_stranger(quorum->log_dirs, asked->cluster_id, request))
        error = safety_verdict(quorum, SAFETY_ADMIT_BEGIN, request);
    if (error) {
        response->error_code = error;
    } else if (!is_valid) {
        response->error_code = KE_INVALID_REQUEST;
    } else {
        const struct begin_quorum_epoch_request_partition *from = &asked->topics.items[0].partitions.items[0];
        bool doubtful = may_be_stranger(quorum, from->voter_directory_id) && !has_bug(BUG_STRANGER_SOUGHT);
        for (int32_t i = 0; !doubtful && i < asked->leader_endpoints.count; i++)
            quorum_learn(quorum, from->leader_id, asked->leader_endpoints.items[i].host,
                         asked->leader_endpoints.items[i].port);
        enum raft_verdict verdict = raft_on_begin(raft, env_now(quorum->runtime->env), from->leader_id,
                                                  from->leader_epoch, from->voter_directory_id);
        log_event(&quorum->runtime->logger, LOG_DEBUG, "raft",
                  "received BeginQuorumEpoch from a quorum leader", "leader=%d epoch=%d verdict=%d role=%s",
                  from->leader_id, from->leader_epoch, verdict, raft_role_name(raft->role));
        wire_array(&request->arena, &response->topics, begin_quorum_epoch_response_topic, 1);
        response->topics.items[0].topic_name = STR(METADATA_TOPIC);
        wire_array(&request->arena, &response->topics.items[0].partitions,
                   begin_quorum_epoch_response_partition, 1);
        response->topics.items[0].partitions.items[0] =
            (struct begin_quorum_epoch_response_partition){.error_code = error_of(verdict),
                                                           .leader_id = raft->durable.leader_id,
                                                           .leader_epoch = raft->durable.epoch};
    }
    state_writer_reply(quorum, request, response);
}

void quorum_on_end(struct quorum *quorum, struct request *request)
{
    const struct end_quorum_epoch_request *asked = request->body;
    struct end_quorum_epoch_response *response = wire_new(&request->arena, end_quorum_epoch_response);
    struct raft *raft = &quorum->raft;
    int16_t error = KE_INCONSISTENT_CLUSTER_ID;
    if (!node_is_stranger(quorum->log_dirs, asked->cluster_id, request))
        error = safety_verdict(quorum, SAFETY_ADMIT_END, request);
    if (error) {
        response->error_code = error;
    } else if (asked->topics.count != 1 || asked->topics.items[0].partitions.count != 1) {
        response->error_code = KE_INVALID_REQUEST;
    } else {
        const struct end_quorum_epoch_request_partition *from = &asked->topics.items[0].partitions.items[0];
        int32_t rank = from->preferred_candidates.count;
        for (int32_t i = 0; i < from->preferred_candidates.count; i++)
            if (from->preferred_candidates.items[i].candidate_id == quorum->runtime->id)
                rank = i;
        enum raft_verdict verdict =
            raft_on_end(raft, env_now(quorum->runtime->env), from->leader_id, from->leader_epoch, rank);
        if (verdict == RAFT_OK)
            quorum->hooks.on_resigned(quorum->hooks.owner, from->leader_id);
        wire_array(&request->arena, &response->topics, end_quorum_epoch_response_topic, 1);
        response->topics.items[0].topic_name = STR(METADATA_TOPIC);
        wire_array(&request->arena, &response->topics.items[0].partitions,
                   end_quorum_epoch_response_partition, 1);
        response->topics.items[0].partitions.items[0] =
            (struct end_quorum_epoch_response_partition){.error_code = error_of(verdict),
                                                         .leader_id = raft->durable.leader_id,
                                                         .leader_epoch = raft->durable.epoch};
    }
    request_reply(request, response);
}

/* ---- DescribeQuorum ---- */

static void describe_replica(const struct quorum *quorum, const struct raft_voter *from,
                             struct describe_quorum_response_current_voter *to)
{
    int64_t shift = env_wall(quorum->runtime->env) - env_now(quorum->runtime->env);
    bool self = from->id == quorum->runtime->id;
    *to = (struct describe_quorum_response_current_voter){
        .replica_id = from->id,
        .replica_directory_id = from->directory,
        .log_end_offset = self ? quorum->log->end_offset : from->end_offset,
        .last_fetch_timestamp = self ? env_wall(quorum->runtime->env) : from->fetched_ms + shift,
        .last_caught_up_timestamp = self                     ? env_wall(quorum->runtime->env)
                                    : from->caught_up_ms < 0 ? -1
                                                             : from->caught_up_ms + shift};
}

const char *quorum_own_rack(const struct quorum *quorum)
{
    const char *rack = config_given(quorum->runtime->config, "broker.rack");
    return rack ? rack : "";
}

static struct str rack_of_voter(const struct quorum *quorum, int32_t id)
{
    const char *rack = id == quorum->runtime->id ? quorum_own_rack(quorum) : map_get_int(&quorum->racks, id);
    return rack && *rack ? str_of(rack) : STR_NULL;
}

static void describe_nodes(struct quorum *quorum, struct arena *arena,
                           struct describe_quorum_response *response)
{
    wire_array(arena, &response->nodes, describe_quorum_response_node, (int32_t)quorum->raft.voters.count);
    response->nodes.count = 0;
    for (size_t i = 0; i < quorum->raft.voters.count; i++) {
        const struct quorum_server *server = quorum_server_of(quorum, quorum->raft.voters.items[i].id);
        if (!server) /* An older version has taken in voters without a place. */
            continue;
        struct describe_quorum_response_node *out = &response->nodes.items[response->nodes.count++];
        out->node_id = server->id;
        out->rack = arena_str(arena, rack_of_voter(quorum, server->id));
        wire_array(arena, &out->listeners, describe_quorum_response_listener, 1);
        out->listeners.items[0] = (struct describe_quorum_response_listener){
            STR("CONTROLLER"), str_of(server->host), (uint16_t)server->port};
    }
}

void quorum_on_describe(struct quorum *quorum, struct request *request)
{
    struct arena *arena = &request->arena;
    const struct raft *raft = &quorum->raft;
    const struct describe_quorum_request *asked = request->body;
    struct describe_quorum_response *response = wire_new(arena, describe_quorum_response);
    bool right = asked->topics.count == 1 && str_is(asked->topics.items[0].topic_name, METADATA_TOPIC) &&
                 asked->topics.items[0].partitions.count == 1 &&
                 asked->topics.items[0].partitions.items[0].partition_index == 0;
    response->error_code = right ? KE_NONE : KE_UNKNOWN_TOPIC_OR_PARTITION;
    if (right) {
        wire_array(arena, &response->topics, describe_quorum_response_topic, 1);
        response->topics.items[0].topic_name = STR(METADATA_TOPIC);
        wire_array(arena, &response->topics.items[0].partitions, describe_quorum_response_partition, 1);
        struct describe_quorum_response_partition *partition = &response->topics.items[0].partitions.items[0];
        partition->leader_id = raft->durable.leader_id;
        partition->leader_epoch = raft->durable.epoch;
        partition->high_watermark = raft->high_watermark;
        if (raft->role != RAFT_LEADER) {
            partition->error_code = KE_NOT_LEADER_OR_FOLLOWER;
        } else {
            wire_array(arena, &partition->current_voters, describe_quorum_response_current_voter,
                       (int32_t)raft->voters.count);
            for (size_t i = 0; i < raft->voters.count; i++)
                describe_replica(quorum, &raft->voters.items[i], &partition->current_voters.items[i]);
            wire_array(arena, &partition->observers, describe_quorum_response_observer,
                       (int32_t)raft->observers.count);
            for (size_t i = 0; i < raft->observers.count; i++) {
                struct describe_quorum_response_current_voter same;
                describe_replica(quorum, &raft->observers.items[i], &same);
                memcpy(&partition->observers.items[i], &same, sizeof same);
            }
            describe_nodes(quorum, arena, response);
        }
    }
    request_reply(request, response);
}
