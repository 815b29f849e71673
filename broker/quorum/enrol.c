/*
 * enrol.c - how controllers get into controller/roster.h, and out of it.
 *
 * A controller registers when the metadata lacks something of it, or has it wrong. Of a voter with one
 * listener that is a broker too all is known anyway, so the usual cluster writes nothing for this.
 *
 * Nobody has to unregister one. Who has no vote and has stopped fetching is struck off; if that was a
 * mistake, he sees it and registers again.
 */
#include "broker/controller/roster.h"
#include "broker/node/node.h"

enum { LOOK_MS = 100, AGAIN_MS = 1000, REFUSED_AGAIN_MS = 10000, CALL_TIMEOUT_MS = 4000 };
enum { VAIN_TRIES = 5, VAIN_AGAIN_MS = 30000 };

/* Only the metadata tells whether it is done: a leader of an older version agrees, and keeps no listeners. */
static void on_registered(void *context, enum err err, void *body, struct arena *arena)
{
    struct node *node = context;
    const struct controller_registration_response *response = body;
    bool refused = !err && response->error_code && response->error_code != KE_NOT_CONTROLLER;
    (void)arena;
    if (refused)
        log_event(&node->logger, LOG_WARN, "controller", "the active controller refuses to register this one",
                  "error=%s", kafka_error_name(response->error_code));
    int64_t now = env_now(node->env);
    if (!err && !response->error_code) {
        node->enrol.in_a_row = now - node->enrol.agreed_ms < 2 * VAIN_AGAIN_MS ? node->enrol.in_a_row + 1 : 1;
        node->enrol.agreed_ms = now;
    }
    bool in_vain = !err && !response->error_code && node->enrol.in_a_row >= VAIN_TRIES &&
                   roster_has(node->image, node->id);
    if (in_vain)
        log_event(&node->logger, LOG_WARN, "controller",
                  "this controller has to register again and again: has another one the same node.id?",
                  "times=%d", node->enrol.in_a_row);
    node->enrol.ask_ms = now + (in_vain ? VAIN_AGAIN_MS : refused ? REFUSED_AGAIN_MS : AGAIN_MS);
}

static bool has_to_register(struct node *node, const struct controller_registration_request *request)
{
    if (!node->roles.broker && !features_are_registered(node->image, node->id))
        return true;
    if (roster_has(node->image, node->id)) /* Also one that is a mere broker by now: it names no listener. */
        return !roster_agrees(node->image, request);
    return node->roles.controller &&
           (request->listeners.count > 1 || !raft_voter_of(&node->quorum.raft, node->id));
}

static void register_if_needed(struct node *node)
{
    struct controller_registration_request_listener listeners[LISTENERS_MAX];
    struct controller_registration_request_feature ranges[FEATURES_MAX];
    struct controller_registration_request request = {.controller_id = node->id,
                                                      .incarnation_id = node->incarnation,
                                                      .listeners = {listeners, 0},
                                                      .features = {ranges, (int32_t)feature_count}};
    for (int i = 0; node->roles.controller && i < node->listeners.count; i++) {
        const struct listener *listener = &node->listeners.list[i];
        if (listener->controller)
            listeners[request.listeners.count++] = (struct controller_registration_request_listener){
                str_of(listener->name), str_of(node_host(node, listener)),
                (uint16_t)listener->advertised_port, (int16_t)listener->security};
    }
    if (!has_to_register(node, &request))
        return;
    for (size_t i = 0; i < feature_count; i++)
        ranges[i] = (struct controller_registration_request_feature){str_of(features[i].name),
                                                                     features[i].min, features[i].max};
    node->enrol.ask_ms = INT64_MAX;
    channel_call(node, &(struct call){on_registered, node, API_CONTROLLER_REGISTRATION, 0, CALL_TIMEOUT_MS},
                 &request);
}

static bool is_gone(struct node *node, int32_t id, int64_t now)
{
    struct raft *raft = &node->quorum.raft;
    int64_t heard_ms = node->enrol.listening_ms;
    if (id == node->id || raft_voter_of(raft, id))
        return false;
    for (size_t i = 0; i < raft->observers.count; i++)
        if (raft->observers.items[i].id == id && raft->observers.items[i].fetched_ms > heard_ms)
            heard_ms = raft->observers.items[i].fetched_ms;
    return now - heard_ms > node->controller->session_ms && now - heard_ms > raft->config.fetch_ms;
}

static void strike_one(struct node *node, int64_t now)
{
    const struct raft *raft = &node->quorum.raft;
    int32_t id;
    int64_t end;
    /* A new leader knows no observers, and who has just lost his vote is none before he fetches again. */
    if (node->enrol.epoch != raft->durable.epoch || node->enrol.voter_count != raft->voters.count) {
        node->enrol.epoch = raft->durable.epoch;
        node->enrol.voter_count = raft->voters.count;
        node->enrol.listening_ms = now;
    }
    for (size_t at = 0; roster_next(node->controller->image, &at, &id);)
        if (is_gone(node, id, now)) {
            node->controller->wall_ms = env_wall(node->env);
            roster_strike(node->controller, id);
            quorum_append_decided(&node->quorum, &end);
            return;
        }
}

void enrol_settle(struct node *node)
{
    int64_t now = env_now(node->env);
    if (now < node->enrol.look_ms || node->state == NODE_LEAVING || node->state == NODE_STOPPED ||
        !node->image->cluster_id || !quorum_is_fresh(&node->quorum))
        return;
    node->enrol.look_ms = now + LOOK_MS;
    if (now >= node->enrol.ask_ms)
        register_if_needed(node);
    if (node->controller && quorum_still_leads(&node->quorum))
        strike_one(node, now);
}
