/*
 * enrol.c - how controllers get into controller/roster.h, and out of it.
 *
 * A controller registers when the metadata lacks something of it, or has it wrong. Of a voter with one
 * listener that is a broker too all is known anyway, so the usual cluster writes nothing for this.
 *
 * Nobody has to unregister one. Who has no vote and has stopped fetching is struck off; if that was a
 * mistake, he sees it and registers again.
 */
#include "broker/base/metadata/signers.h"
#include "broker/core/cluster/config_reports.h"
#include "broker/core/controller/roster.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/replicas.h"

enum { LOOK_MS = 100, AGAIN_MS = 1000, REFUSED_AGAIN_MS = 10000, CALL_TIMEOUT_MS = 4000 };
enum { VAIN_TRIES = 5, VAIN_AGAIN_MS = 30000 };

/* Only the metadata tells whether it is done: a leader of an older version agrees, and keeps no listeners. */
static void on_registered(void *context, enum err err, void *body, struct arena *arena)
{
    struct quorum *quorum = context;
    const struct controller_registration_response *response = body;
    bool refused = !err && response->error_code && response->error_code != KE_NOT_CONTROLLER;
    (void)arena;
    if (refused)
        log_event(&quorum->runtime->logger, LOG_WARN, "controller",
                  "the active controller rejected the registration of this controller", "error=%s",
                  kafka_error_name(response->error_code));
    int64_t now = env_now(quorum->runtime->env);
    if (!err && !response->error_code) {
        quorum->enrol.in_a_row =
            now - quorum->enrol.agreed_ms < 2 * VAIN_AGAIN_MS ? quorum->enrol.in_a_row + 1 : 1;
        quorum->enrol.agreed_ms = now;
    }
    bool in_vain = !err && !response->error_code && quorum->enrol.in_a_row >= VAIN_TRIES &&
                   roster_has(quorum->view->image, quorum->runtime->id);
    if (in_vain)
        log_event(&quorum->runtime->logger, LOG_WARN, "controller",
                  "this controller's registration keeps being overwritten; check whether another controller "
                  "has the same node.id",
                  "times=%d", quorum->enrol.in_a_row);
    quorum->enrol.ask_ms = now + (in_vain ? VAIN_AGAIN_MS : refused ? REFUSED_AGAIN_MS : AGAIN_MS);
}

/* A leader of an older release agrees and lists no key, so it is asked only once a minute. */
static bool has_to_announce_key(const struct quorum *quorum)
{
    const struct runtime *runtime = quorum->runtime;
    bool is_due =
        quorum->enrol.in_a_row == 0 || env_now(runtime->env) - quorum->enrol.agreed_ms >= 2 * VAIN_AGAIN_MS;

    return is_due && !runtime->roles.broker && incarnation_has_key(runtime->incarnation) &&
           signer_end_ms(quorum->view->image, (struct node_signer){runtime->id, runtime->incarnation}) !=
               SIGNER_CURRENT;
}

static bool has_to_register(struct quorum *quorum, const struct controller_registration_request *request)
{
    if (has_to_announce_key(quorum) ||
        (!quorum->runtime->roles.broker && config_reports_is_due(quorum->view)))
        return true;
    if (!quorum->runtime->roles.broker && !features_are_registered(quorum->view->image, quorum->runtime->id))
        return true;
    if (roster_has(quorum->view->image,
                   quorum->runtime->id)) /* Also one that is a mere broker by now: it names no listener. */
        return !roster_agrees(quorum->view->image, request);
    return quorum->runtime->roles.controller &&
           (request->listeners.count > 1 || !raft_voter_of(&quorum->raft, quorum->runtime->id));
}

static void register_if_needed(struct quorum *quorum)
{
    struct controller_registration_request_listener listeners[LISTENERS_MAX];
    struct controller_registration_request_feature ranges[FEATURES_MAX];
    struct controller_registration_request request = {.controller_id = quorum->runtime->id,
                                                      .incarnation_id = quorum->runtime->incarnation,
                                                      .listeners = {listeners, 0},
                                                      .features = {ranges, (int32_t)feature_count}};
    for (int i = 0; quorum->runtime->roles.controller && i < quorum->view->listeners.count; i++) {
        const struct listener *listener = &quorum->view->listeners.list[i];
        if (listener->controller)
            listeners[request.listeners.count++] = (struct controller_registration_request_listener){
                str_of(listener->name), str_of(node_host(quorum->view, listener)),
                (uint16_t)listener->advertised_port, (int16_t)listener->security};
    }
    if (!has_to_register(quorum, &request))
        return;
    for (size_t i = 0; i < feature_count; i++)
        ranges[i] = (struct controller_registration_request_feature){str_of(features[i].name),
                                                                     features[i].min, features[i].max};
    struct arena arena = {0};
    if (!quorum->runtime->roles.broker)
        config_reports_put_controller(quorum->view, &arena, &request);
    quorum->enrol.ask_ms = INT64_MAX;
    channel_call(quorum,
                 &(struct call){on_registered, quorum, API_CONTROLLER_REGISTRATION, 0, CALL_TIMEOUT_MS},
                 &request);
    arena_free(&arena);
}

static bool is_gone(struct quorum *quorum, int32_t id, int64_t now)
{
    struct raft *raft = &quorum->raft;
    int64_t heard_ms = quorum->enrol.listening_ms;
    if (id == quorum->runtime->id || raft_voter_of(raft, id))
        return false;
    for (size_t i = 0; i < raft->observers.count; i++)
        if (raft->observers.items[i].id == id && raft->observers.items[i].fetched_ms > heard_ms)
            heard_ms = raft->observers.items[i].fetched_ms;
    return now - heard_ms > quorum->controller->session_ms && now - heard_ms > raft->config.fetch_ms;
}

static void strike_one(struct quorum *quorum, int64_t now)
{
    const struct raft *raft = &quorum->raft;
    int32_t id;
    int64_t end;
    /* A new leader knows no observers, and who has just lost his vote is none before he fetches again. */
    if (quorum->enrol.epoch != raft->durable.epoch || quorum->enrol.voter_count != raft->voters.count) {
        quorum->enrol.epoch = raft->durable.epoch;
        quorum->enrol.voter_count = raft->voters.count;
        quorum->enrol.listening_ms = now;
    }
    for (size_t at = 0; roster_next(quorum->controller->image, &at, &id);)
        if (is_gone(quorum, id, now)) {
            quorum_brief_time(quorum);
            log_event(&quorum->runtime->logger, LOG_INFO, "controller",
                      "unregistered a controller that is not a voter and is no longer reachable",
                      "controller=%d", id);
            roster_strike(quorum->controller, id);
            quorum_append_decided(quorum, &end);
            return;
        }
}

void enrol_settle(struct quorum *quorum)
{
    int64_t now = env_now(quorum->runtime->env);
    if (now < quorum->enrol.look_ms || quorum->runtime->state == NODE_LEAVING ||
        quorum->runtime->state == NODE_STOPPED || !quorum->view->image->cluster_id ||
        !quorum_is_fresh(quorum))
        return;
    quorum->enrol.look_ms = now + LOOK_MS;
    if (now >= quorum->enrol.ask_ms)
        register_if_needed(quorum);
    if (quorum->controller && quorum_still_leads(quorum))
        strike_one(quorum, now);
}
