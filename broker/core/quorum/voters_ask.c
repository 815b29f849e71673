/* voters_ask.c - what a controller that follows asks of the leader by itself: a vote, or to note where it
 * listens. */
#include "broker/core/quorum/quorum.h"
#include "messages.h"
#include "protocol/kafka_error.h"

enum { ASK_AGAIN_MS = 2000 };

static void note_answer(struct quorum *quorum, enum err err, int16_t error, struct str why)
{
    quorum->asking = false;
    quorum->left &= err || error != KE_VOTER_NOT_FOUND || !raft_is_voter(&quorum->raft);
    if (error == KE_REQUEST_TIMED_OUT) /* The question may have held up others on its connection. */
        quorum->ask_ms = env_now(quorum->runtime->env) + ASK_AGAIN_MS;
    if (!err && error && error != KE_REQUEST_TIMED_OUT)
        log_event(&quorum->runtime->logger, LOG_WARN, "raft", "the quorum leader rejected a voter change",
                  "error=%s reason=\"%.*s\"", kafka_error_name(error), STR_ARG(why));
}

static void on_joined(void *context, enum err err, void *body, struct arena *arena)
{
    const struct add_raft_voter_response *response = body;
    (void)arena;
    note_answer(context, err, err ? KE_NONE : response->error_code, err ? STR("") : response->error_message);
}

static void on_updated(void *context, enum err err, void *body, struct arena *arena)
{
    const struct update_raft_voter_response *response = body;
    (void)arena;
    note_answer(context, err, err ? KE_NONE : response->error_code, STR(""));
}

static void ask(struct quorum *quorum, int16_t key, const void *request)
{
    quorum->asking = true;
    quorum->ask_ms = env_now(quorum->runtime->env) + ASK_AGAIN_MS;
    channel_call(quorum,
                 &(struct call){key == API_UPDATE_RAFT_VOTER ? on_updated : on_joined, quorum, key, 0,
                                ASK_AGAIN_MS * 5},
                 request);
}

/* controller.quorum.auto.join.enable (KIP-1186) */
static void ask_to_join(struct quorum *quorum, struct arena *arena)
{
    const struct listener *listener = &quorum->view->listeners.list[quorum->view->listeners.controller];
    struct add_raft_voter_request *request = wire_new(arena, add_raft_voter_request);
    request->cluster_id = str_of(quorum->view->image->cluster_id);
    request->voter_id = quorum->runtime->id;
    request->voter_directory_id = quorum->raft.config.directory;
    wire_array(arena, &request->listeners, add_raft_voter_request_listener, 1);
    request->listeners.items[0] = (struct add_raft_voter_request_listener){
        str_of(listener->name), str_of(node_host(quorum->view, listener)),
        (uint16_t)listener->advertised_port};
    ask(quorum, API_ADD_RAFT_VOTER, request);
}

/* The directory that this node lost is still counted: it can never vote again. */
static void ask_to_leave(struct quorum *quorum, struct uuid directory, struct arena *arena)
{
    struct remove_raft_voter_request *request = wire_new(arena, remove_raft_voter_request);
    request->cluster_id = str_of(quorum->view->image->cluster_id);
    request->voter_id = quorum->runtime->id;
    request->voter_directory_id = directory;
    quorum->left = true;
    ask(quorum, API_REMOVE_RAFT_VOTER, request);
}

static void ask_to_note_place(struct quorum *quorum, const struct quorum_server *place, struct arena *arena)
{
    struct update_raft_voter_request *request = wire_new(arena, update_raft_voter_request);
    request->cluster_id = str_of(quorum->view->image->cluster_id);
    request->current_leader_epoch = quorum->raft.durable.epoch;
    request->voter_id = quorum->runtime->id;
    request->voter_directory_id = quorum->raft.config.directory;
    request->kraft_version_feature.max_supported_version = KRAFT_VERSION;
    wire_array(arena, &request->listeners, update_raft_voter_request_listener, 1);
    request->listeners.items[0] = (struct update_raft_voter_request_listener){
        STR("CONTROLLER"), str_of(place->host), (uint16_t)place->port};
    ask(quorum, API_UPDATE_RAFT_VOTER, request);
}

/* Only the log can tell: a founder that is a moment late looks the same until it has that. */
static bool is_other_disk(const struct quorum *quorum, const struct raft_voter *known)
{
    return !uuid_is_zero(known->directory) && !uuid_eq(known->directory, quorum->raft.config.directory);
}

/* All seems well to an operator, but the quorum bears one failure less than he thinks. */
static void tell_of_lost_disk(struct quorum *quorum, const struct raft_voter *known)
{
    struct uuid own = quorum->raft.config.directory;
    char known_text[UUID_TEXT], own_text[UUID_TEXT];
    if (quorum->told_of_disk || !is_other_disk(quorum, known))
        return;
    quorum->told_of_disk = true;
    log_event(&quorum->runtime->logger, LOG_WARN, "raft",
              "this voter has a new directory id (its disk was replaced or erased), so it is only an "
              "observer; `cairn doctor` prints the commands that make it a voter again, or set "
              "controller.quorum.auto.join.enable",
              "dir=%s directory_id=%s known_as=%s", quorum->dir, uuid_print(own, own_text),
              uuid_print(known->directory, known_text));
}

const char *voters_vote_problem(const struct quorum *quorum)
{
    const struct raft *raft = &quorum->raft;
    if (!quorum->runtime->roles.controller || raft->role == RAFT_LEADER)
        return NULL;

    const struct voter_set *set = quorum->voter_sets.count ? &vec_last(&quorum->voter_sets) : NULL;
    int index = set ? voters_index(set, quorum->runtime->id) : -1;
    if (index >= 0 && is_other_disk(quorum, &set->voters[index]))
        return "the quorum counts on the vote of this node's former disk; `cairn doctor` prints the commands "
               "that replace the voter, or wait for controller.quorum.auto.join.enable to do so";
    if (index >= 0 && !raft_is_voter(raft))
        return "this voter has lost metadata or its quorum-state file, and cannot vote yet";
    if (quorum->has_voted && !quorum->left)
        return NULL;

    /* The voter set that this node knows may be outdated, or not committed. */
    if (!set || !quorum->is_accepted || quorum->log->end_offset < quorum->told_watermark || index >= 0)
        return "this controller is still catching up with the metadata log";
    if (config_bool(quorum->runtime->config, "controller.quorum.auto.join.enable"))
        return "this controller has not joined the voters yet (controller.quorum.auto.join.enable)";
    return NULL;
}

void voters_ask(struct quorum *quorum)
{
    enum { LOOK_MS = 100 };
    struct raft *raft = &quorum->raft;
    /* Not before it has all of the log: its removal may be in what is still to come. */
    if (!quorum->has_voted && quorum->runtime->roles.controller && quorum->is_accepted &&
        quorum->log->end_offset >= quorum->told_watermark)
        quorum->has_voted = raft_is_voter(raft) && quorum->voter_sets.count &&
                            vec_last(&quorum->voter_sets).offset < raft->high_watermark;
    if (!quorum->runtime->roles.controller || raft->role != RAFT_FOLLOWER || quorum->asking ||
        !quorum->is_accepted || env_now(quorum->runtime->env) < quorum->ask_ms)
        return;
    struct arena arena = {0};
    const struct voter_set *set = quorum->voter_sets.count ? &vec_last(&quorum->voter_sets) : NULL;
    int index = set ? voters_index(set, quorum->runtime->id) : -1;
    if (index >= 0)
        tell_of_lost_disk(quorum, &set->voters[index]);
    if (raft_is_voter(raft)) {
        const struct quorum_server *own = quorum_server_of(quorum, quorum->runtime->id);
        if (index >= 0 && uuid_eq(set->voters[index].directory, raft->config.directory) &&
            quorum->place_known && !quorum_same_place(own, &set->places[index]))
            ask_to_note_place(quorum, own, &arena);
        else if (quorum->has_voted) /* All is well, which need not be seen again with each request. */
            quorum->ask_ms = env_now(quorum->runtime->env) + LOOK_MS;
    } else if (!raft->durable.lost_records && !raft->durable.lost_vote &&
               config_bool(quorum->runtime->config, "controller.quorum.auto.join.enable")) {
        const struct raft_voter *before = raft_voter_of(raft, quorum->runtime->id);
        bool may_join = quorum->left || !quorum->has_voted; /* Or it would undo what an operator has done. */
        if (before && is_other_disk(quorum, before)) {
            ask_to_leave(quorum, before->directory, &arena);
        } else if (!before && may_join) {
            quorum->left = quorum->has_voted = false;
            ask_to_join(quorum, &arena);
        }
    }
    arena_free(&arena);
}
