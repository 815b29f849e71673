/*
 * voters.c - who belongs to the quorum, as its own log says, and how that changes (KIP-853).
 *
 * A set of voters is a control record of the metadata log. It counts from the moment it is written, committed
 * or not, and one that is cut off again gives way to the one before it (thesis 4.1). Only one voter comes or
 * goes at a time: then two majorities always share a node, whichever of the two sets each of them goes by.
 */
#include "broker/core/cluster/identity.h"
#include "broker/core/quorum/quorum.h"
#include "common/bugs.h"
#include "messages.h"
#include "protocol/kafka_error.h"
#include "protocol/record_iter.h"

#include <stdio.h>

enum { CAUGHT_UP_RECORDS = 1000, CAUGHT_UP_MS = 5000, PROBE_MS = 2000 };

/* ---- sets, as the log has them ---- */

static void set_place(struct quorum_server *place, int32_t id, struct str host, int port)
{
    place->id = id;
    place->port = port;
    snprintf(place->host, sizeof place->host, "%.*s", STR_ARG(host));
}

static void add_voter(struct voter_set *set, int32_t id, struct uuid directory, struct str host, int port)
{
    set->voters[set->count] = (struct raft_voter){.id = id, .directory = directory};
    set_place(&set->places[set->count++], id, host, port);
}

static void take_set(struct quorum *quorum, int64_t offset, const struct voters_record *record)
{
    if (offset < 0) /* It stands in a snapshot, which takes the place of the log with all its sets. */
        quorum->voter_sets.count = 0;
    struct voter_set *set = vec_add(&quorum->voter_sets);
    set->offset = offset;
    for (int32_t i = 0; i < record->voters.count && set->count < QUORUM_SERVERS_MAX; i++) {
        const struct voters_record_voter *voter = &record->voters.items[i];
        bool placed = voter->endpoints.count > 0;
        add_voter(set, voter->voter_id, voter->voter_directory_id,
                  placed ? voter->endpoints.items[0].host : STR_NULL,
                  placed ? voter->endpoints.items[0].port : 0);
    }
}

static void apply_last(struct quorum *quorum)
{
    if (quorum->voter_sets.count == 0)
        return;
    const struct voter_set *set = &vec_last(&quorum->voter_sets);
    for (size_t i = 0; i < set->count; i++)
        quorum_learn(quorum, set->voters[i].id, str_of(set->places[i].host), set->places[i].port);
    raft_set_voters(&quorum->raft, set->voters, set->count, env_now(quorum->runtime->env));
}

/* The set that counts now, to be changed. */
static struct voter_set last_set(struct quorum *quorum)
{
    if (quorum->voter_sets.count)
        return vec_last(&quorum->voter_sets);
    struct voter_set set = {0};
    for (size_t i = 0; i < quorum->raft.voters.count; i++) {
        const struct raft_voter *voter = &quorum->raft.voters.items[i];
        const struct quorum_server *server = quorum_server_of(quorum, voter->id);
        add_voter(&set, voter->id, voter->directory, server ? str_of(server->host) : STR_NULL,
                  server ? server->port : 0);
    }
    return set;
}

int voters_index(const struct voter_set *set, int32_t id)
{
    for (size_t i = 0; i < set->count; i++)
        if (set->voters[i].id == id)
            return (int)i;
    return -1;
}

bool voters_have(const struct quorum *quorum, int32_t id)
{
    return quorum->voter_sets.count && voters_index(&vec_last(&quorum->voter_sets), id) >= 0;
}

bool quorum_same_place(const struct quorum_server *a, const struct quorum_server *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

/* Others have to find it there: see quorum_learn(). */
static bool is_place(struct str host, int port)
{
    return port > 0 && !str_empty(host) && host.size < HOST_MAX;
}

void voters_look_elsewhere(struct quorum *quorum, struct quorum_peer *peer)
{
    const struct quorum_server *now = quorum_server_of(quorum, peer->id);
    const struct quorum_server *next = &peer->given;
    const struct voter_set *set = quorum->voter_sets.count ? &vec_last(&quorum->voter_sets) : NULL;
    int index = set ? voters_index(set, peer->id) : -1;
    if (now && index >= 0 && quorum_same_place(now, next))
        next = &set->places[index];
    if (now && next->port)
        quorum_learn(quorum, peer->id, str_of(next->host), next->port);
}

void voters_note(struct quorum *quorum, const struct record_batch *batch, int64_t offset)
{
    struct record_iter iter;
    struct record record;
    bool found = false;
    if (!(batch->attributes & BATCH_CONTROL))
        return;
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record)) {
        struct arena arena = {0};
        void *voters;
        struct cursor in =
            cursor_of(record.value.data, record.value.size > 0 ? (size_t)record.value.size : 0);
        if (record.key.size == 4 && get_be16(record.key.data + 2) == CONTROL_VOTERS &&
            !wire_decode(&voters_record_message, 0, &in, &arena, &voters)) {
            take_set(quorum, offset, voters);
            found = true;
        }
        arena_free(&arena);
    }
    record_iter_free(&iter);
    if (found) {
        apply_last(quorum);
        safety_call(on_voters, quorum, offset, batch);
    }
}

void voters_cut(struct quorum *quorum, int64_t end)
{
    bool cut = false;
    while (quorum->voter_sets.count > 1 && vec_last(&quorum->voter_sets).offset >= end) {
        quorum->voter_sets.count--;
        cut = true;
    }
    if (cut)
        apply_last(quorum);
}

/* At the start: the snapshot's set is known, the log may have later ones. */
enum err voters_scan(struct quorum *quorum)
{
    struct buf bytes = {0};
    int64_t next = quorum->log->start_offset;
    enum err err = OK;
    while (!err && next < quorum->log->end_offset && !has_bug(BUG_VOTERS_UNREAD)) {
        struct plog_want want = {next, quorum->log->end_offset, 1024 * 1024, .whole_batch = true};
        struct record_batch batch;
        int64_t before = next;
        bytes.size = 0;
        err = plog_read_into(quorum->log, &want, &bytes);
        for (size_t at = 0; !err && at < bytes.size && !batch_view(bytes.data + at, bytes.size - at, &batch);
             at += (size_t)batch.size) {
            voters_note(quorum, &batch, batch.base_offset);
            next = batch_next_offset(&batch);
        }
        if (!err && next == before)
            err = ERR_CORRUPT;
    }
    buf_free(&bytes);
    apply_last(quorum);
    return err;
}

/* ---- writing them ---- */

static void add_record(struct quorum *quorum, struct batch_writer *writer, const struct voter_set *set)
{
    struct arena arena = {0};
    struct voters_record *record = wire_new(&arena, voters_record);
    wire_array(&arena, &record->voters, voters_record_voter, (int32_t)set->count);
    for (size_t i = 0; i < set->count; i++) {
        struct voters_record_voter *voter = &record->voters.items[i];
        const struct quorum_server *place = &set->places[i];
        voter->voter_id = set->voters[i].id;
        voter->voter_directory_id = set->voters[i].directory;
        voter->kraft_version_feature.max_supported_version = KRAFT_VERSION;
        wire_array(&arena, &voter->endpoints, voters_record_endpoint, place->port != 0);
        if (place->port)
            voter->endpoints.items[0] = (struct voters_record_endpoint){
                STR("CONTROLLER"), str_of(place->host), (uint16_t)place->port};
    }
    quorum_add_control(quorum, writer, CONTROL_VOTERS, &voters_record_message, record);
    arena_free(&arena);
}

void voters_add_first(struct quorum *quorum, struct batch_writer *writer)
{
    struct voter_set set = last_set(quorum);
    add_record(quorum, writer, &set);
}

void voters_add_record(struct quorum *quorum, struct batch_writer *writer, int64_t below)
{
    const struct voter_set *set = NULL;
    for (size_t i = 0; i < quorum->voter_sets.count && quorum->voter_sets.items[i].offset < below; i++)
        set = &quorum->voter_sets.items[i];
    if (set)
        add_record(quorum, writer, set);
}

/* It counts from now on. Yields its record's end. */
static int64_t append_set(struct quorum *quorum, const struct voter_set *set)
{
    struct batch_writer writer = {0};
    add_record(quorum, &writer, set);
    quorum_append_control(quorum, &writer);
    buf_free(&writer.records);
    return quorum->log->end_offset;
}

/* ---- AddRaftVoter, RemoveRaftVoter ---- */

struct change {
    struct quorum_wait wait; /* First. */
    struct request *request;
};

void voters_reply(struct request *request, int16_t error, const char *why)
{
    struct add_raft_voter_response *response = wire_new(&request->arena, add_raft_voter_response);
    _Static_assert(sizeof(struct add_raft_voter_response) == sizeof(struct remove_raft_voter_response),
                   "alike");
    response->error_code = error;
    response->error_message = str_of(why);
    request_reply(request, response);
}

static void on_changed(struct quorum_wait *wait, bool committed)
{
    struct change *change = (struct change *)(void *)wait;
    if (committed)
        voters_reply(change->request, KE_NONE, NULL);
    else
        request_abort(change->request);
}

void voters_change(struct quorum *quorum, struct request *request, const struct voter_set *set, bool wait)
{
    struct change *change = arena_zalloc(&request->arena, sizeof *change);
    change->wait.done = on_changed;
    change->request = request;
    int64_t end = append_set(quorum, set);
    log_event(&quorum->runtime->logger, LOG_INFO, "raft", "changing the voter set of the metadata quorum",
              "voters=%zu offset=%lld", set->count, (long long)end);
    if (wait)
        quorum_wait_for(quorum, &change->wait, end, 0);
    else
        voters_reply(request, KE_NONE, NULL);
}

/* NULL: the set may change now. */
static const char *not_now(const struct quorum *quorum, struct str cluster_id, int16_t *error)
{
    const struct raft *raft = &quorum->raft;
    *error = KE_INCONSISTENT_CLUSTER_ID;
    if (cluster_id.size >= 0 && quorum->view->image->cluster_id &&
        !str_is(cluster_id, quorum->view->image->cluster_id))
        return "The cluster id in the request does not match the id of this cluster.";
    *error = KE_NOT_LEADER_OR_FOLLOWER;
    if (!quorum_still_leads(quorum))
        return "This controller is no longer the quorum leader.";
    *error = KE_REQUEST_TIMED_OUT;
    if (raft->high_watermark <= raft->epoch_start)
        return "The quorum leader was just elected and has not committed a record in its epoch yet. Try "
               "again.";
    if (quorum->voter_sets.count && vec_last(&quorum->voter_sets).offset >= raft->high_watermark)
        return "Another voter change is still in progress. Try again.";
    *error = KE_NONE;
    return NULL;
}

/* NULL: nothing speaks against it. */
static const char *not_to_add(struct quorum *quorum, const struct add_raft_voter_request *body,
                              int16_t *error)
{
    const struct raft *raft = &quorum->raft;
    const char *why = not_now(quorum, body->cluster_id, error);
    if (why)
        return why;
    *error = KE_DUPLICATE_VOTER;
    if (raft_voter_of(&quorum->raft, body->voter_id))
        return "This node is already a voter. If it lost its disk, remove the old voter first.";
    *error = KE_INVALID_REQUEST;
    if (body->listeners.count == 0 || body->voter_id < 0 || uuid_is_zero(body->voter_directory_id) ||
        !is_place(body->listeners.items[0].host, body->listeners.items[0].port))
        return "A voter needs a node id, a directory id and a listener with a host and port.";
    if (last_set(quorum).count + 1 >= QUORUM_SERVERS_MAX)
        return "The quorum already has the maximum number of voters.";
    /* With a voter that lacks much the quorum might have to wait for it (thesis 4.2.1). */
    *error = KE_REQUEST_TIMED_OUT;
    for (size_t i = 0; i < raft->observers.count; i++) {
        const struct raft_voter *joiner = &raft->observers.items[i];
        if (joiner->id == body->voter_id && uuid_eq(joiner->directory, body->voter_directory_id) &&
            joiner->end_offset + CAUGHT_UP_RECORDS >= quorum->log->end_offset &&
            env_now(quorum->runtime->env) - joiner->fetched_ms <= CAUGHT_UP_MS)
            return NULL;
    }
    return "The node is not an observer of the quorum with this directory id, or has not caught up with the "
           "leader.";
}

static bool takes_votes(const struct api_versions_response *response)
{
    for (int32_t i = 0; i < response->api_keys.count; i++)
        if (response->api_keys.items[i].api_key == API_VOTE)
            return true;
    return false;
}

static void on_probed(void *context, enum err err, void *response, struct arena *arena)
{
    struct request *request = context;
    struct quorum *quorum = request->context;
    const struct add_raft_voter_request *body = request->body;
    int16_t error = KE_REQUEST_TIMED_OUT;
    (void)arena;
    if (err || !takes_votes(response)) {
        log_event(&quorum->runtime->logger, LOG_WARN, "raft",
                  "cannot add a voter: no controller responds at its address", "voter=%d host=%s port=%d",
                  body->voter_id, quorum->probe.host, quorum->probe.port);
        voters_reply(
            request, error,
            "No controller responds at this address. A voter must have controller in process.roles.");
        return;
    }
    const char *why = not_to_add(quorum, body, &error);
    if (why) {
        voters_reply(request, error, why);
        return;
    }
    if (!request->conn && !request->envelope) { /* Its client has disconnected, and could not be named. */
        request_abort(request);
        return;
    }
    audit_request(request, AUDIT_CHANGE, "voter added", "voter=%d host=%.*s port=%d", body->voter_id,
                  STR_ARG(audit_text(body->listeners.items[0].host)), body->listeners.items[0].port);
    struct voter_set next = last_set(quorum);
    add_voter(&next, body->voter_id, body->voter_directory_id, body->listeners.items[0].host,
              body->listeners.items[0].port);
    voters_change(quorum, request, &next, body->ack_when_committed);
}

/* Every node fetches. But one that cannot be asked for its vote makes the next election harder, or hopeless.
 */
void quorum_on_add_voter(struct quorum *quorum, struct request *request)
{
    const struct add_raft_voter_request *body = request->body;
    struct quorum_server place;
    int16_t error;
    const char *why = not_to_add(quorum, body, &error);
    if (why || peer_asked_ms(&quorum->probe) != INT64_MAX) {
        voters_reply(request, error, why ? why : "Another voter change is still in progress. Try again.");
        return;
    }
    set_place(&place, body->voter_id, body->listeners.items[0].host, body->listeners.items[0].port);
    peer_move(&quorum->probe, place.host, place.port);
    request->context = quorum;
    peer_call(&quorum->probe, &(struct call){on_probed, request, API_API_VERSIONS, 0, PROBE_MS},
              &(struct api_versions_request){0});
}

const char *voters_without(struct quorum *quorum, const struct request *request, struct voter_set *next,
                           int16_t *error)
{
    const struct remove_raft_voter_request *body = request->body;
    const struct voter_set now = last_set(quorum);
    const char *why = not_now(quorum, body->cluster_id, error);
    if (why)
        return why;

    *next = (struct voter_set){0};
    for (size_t i = 0; i < now.count; i++)
        if (now.voters[i].id != body->voter_id || !uuid_eq(now.voters[i].directory, body->voter_directory_id))
            add_voter(next, now.voters[i].id, now.voters[i].directory, str_of(now.places[i].host),
                      now.places[i].port);
    if (next->count == now.count) {
        *error = KE_VOTER_NOT_FOUND;
        return "No voter has this node id and directory id. Both must match.";
    }
    if (next->count == 0) {
        *error = KE_INVALID_REQUEST;
        return "The last voter cannot be removed.";
    }

    for (size_t i = 0; has_bug(BUG_VOTER_SWAPPED) && i < quorum->raft.observers.count; i++) {
        const struct raft_voter *heir = &quorum->raft.observers.items[i];
        if (heir->id == body->voter_id)
            add_voter(next, heir->id, heir->directory, STR_NULL, 0);
    }
    return NULL;
}

/* ---- UpdateRaftVoter: a voter listens elsewhere by now ---- */

/* Of requests that name an epoch only its leader may take notice. */
static int16_t check_epoch(const struct raft *raft, int32_t epoch)
{
    if (epoch != raft->durable.epoch)
        return epoch < raft->durable.epoch ? KE_FENCED_LEADER_EPOCH : KE_UNKNOWN_LEADER_EPOCH;
    return raft->role == RAFT_LEADER ? KE_NONE : KE_NOT_LEADER_OR_FOLLOWER;
}

static int16_t update_voter(struct quorum *quorum, const struct update_raft_voter_request *body)
{
    int16_t error = check_epoch(&quorum->raft, body->current_leader_epoch);
    if (error || not_now(quorum, body->cluster_id, &error))
        return error;
    struct voter_set next = last_set(quorum);
    int index = voters_index(&next, body->voter_id);
    if (body->listeners.count == 0 ||
        !is_place(body->listeners.items[0].host, body->listeners.items[0].port) ||
        body->kraft_version_feature.min_supported_version > KRAFT_VERSION ||
        body->kraft_version_feature.max_supported_version < KRAFT_VERSION)
        return KE_INVALID_REQUEST;
    if (index < 0 || !uuid_eq(next.voters[index].directory, body->voter_directory_id))
        return KE_VOTER_NOT_FOUND;
    struct quorum_server place;
    set_place(&place, body->voter_id, body->listeners.items[0].host, body->listeners.items[0].port);
    if (quorum_same_place(&place, &next.places[index]))
        return KE_NONE;
    log_event(&quorum->runtime->logger, LOG_INFO, "raft", "updating the address of a voter",
              "voter=%d host=%s port=%d", place.id, place.host, place.port);
    next.places[index] = place;
    append_set(quorum, &next);
    return KE_NONE;
}

void quorum_on_update_voter(struct quorum *quorum, struct request *request)
{
    const struct update_raft_voter_request *body = request->body;
    struct update_raft_voter_response *response = wire_new(&request->arena, update_raft_voter_response);
    int32_t leader_id = raft_known_leader(&quorum->raft);
    const struct quorum_server *leader = quorum_server_of(quorum, leader_id);
    if (node_is_stranger(quorum->log_dirs, body->cluster_id,
                         request)) { /* It might follow the leader that is named. */
        response->error_code = KE_INCONSISTENT_CLUSTER_ID;
        request_reply(request, response);
        return;
    }
    response->error_code = update_voter(quorum, body);
    response->current_leader.leader_id = leader_id;
    response->current_leader.leader_epoch = quorum->raft.durable.epoch;
    if (leader) {
        response->current_leader.host = str_of(leader->host);
        response->current_leader.port = leader->port;
    }
    request_reply(request, response);
}

/* ---- what the leader changes by itself ---- */

/* A voter that was absent when the quorum formed has come, and has a directory now; or the leader has moved.
 */
void voters_complete(struct quorum *quorum)
{
    const struct raft *raft = &quorum->raft;
    int16_t error;
    bool news = false;
    if (raft->role != RAFT_LEADER || quorum->voter_sets.count == 0)
        return;
    struct voter_set *set = &vec_last(&quorum->voter_sets);
    for (size_t i = 0; i < set->count && i < raft->voters.count; i++) {
        bool self = set->voters[i].id == quorum->runtime->id && quorum->place_known;
        news |= uuid_is_zero(set->voters[i].directory) && !uuid_is_zero(raft->voters.items[i].directory);
        news |= self && !quorum_same_place(&set->places[i], quorum_server_of(quorum, quorum->runtime->id));
    }
    if (!news || not_now(quorum, STR_NULL, &error))
        return;
    struct voter_set next = *set;
    for (size_t i = 0; i < next.count && i < raft->voters.count; i++) {
        next.voters[i].directory = raft->voters.items[i].directory;
        if (next.voters[i].id == quorum->runtime->id && quorum->place_known)
            next.places[i] = *quorum_server_of(quorum, quorum->runtime->id);
    }
    append_set(quorum, &next);
}

/* What is committed is never cut, and so the one before it never counts again. */
static void forget_old_sets(struct quorum *quorum)
{
    const struct image *image = quorum->view->image;
    while (image && quorum->voter_sets.count > 1 && quorum->voter_sets.items[1].offset < image->next_offset)
        vec_remove(&quorum->voter_sets, 0);
}

/* A leader that was voted out of its own quorum stays until that is committed (thesis 4.2.2). */
void voters_settle(struct quorum *quorum)
{
    struct raft *raft = &quorum->raft;
    forget_old_sets(quorum);
    if (!raft->leaving || !quorum->voter_sets.count ||
        vec_last(&quorum->voter_sets).offset >= raft->high_watermark)
        return;
    raft->leaving = false;
    raft_resign(raft, env_now(quorum->runtime->env));
}
