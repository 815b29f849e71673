/* peers.c - see peers.h. */
#include "broker/core/cluster/peers.h"

#include "broker/base/net/conn.h"
#include "broker/base/net/local_call.h"
#include "broker/base/net/login.h"
#include "broker/base/sasl/providers.h"
#include "messages.h"

#include <stdio.h>

/* ---- logging in to other nodes ---- */

const char *mechanism_setting(const struct config *config, const char *listener,
                              enum sasl_mechanism mechanism, const char *name)
{
    return sasl_config(&(struct sasl_setup){.config = config, .listener = listener, .mechanism = mechanism},
                       name);
}

static void on_refused(struct login *login, const struct peer *peer, struct str why)
{
    struct peers *peers = login->owner;
    if (server_may_complain(peers->server))
        log_event(&peers->runtime->logger, LOG_WARN, "net",
                  "SASL login to another node failed; check sasl.jaas.config",
                  "host=%s:%d user=\"%s\" reason=\"%.*s\"", peer->host, peer->port, login->user,
                  STR_ARG(why));
}

/* To brokers or to controllers. */
static enum err open_login(struct peers *peers, enum remote remote, struct buf *why)
{
    const struct way *way = &peers->view->listeners.ways[remote];
    const char *name = remote == REMOTE_BROKER ? "sasl.mechanism.inter.broker.protocol"
                                               : "sasl.mechanism.controller.protocol";
    const char *wanted = config_text(peers->runtime->config, name);
    int mechanism = sasl_find_any_case(str_of(wanted));
    if (way->security < SECURITY_SASL_PLAINTEXT)
        return OK;
    if (mechanism < 0) {
        buf_printf(why, "%s: unsupported SASL mechanism %s; use " SASL_NAMES_TEXT, name, wanted);
        return ERR_UNSUPPORTED;
    }
    struct runtime *runtime = peers->runtime;
    const struct sasl_setup setup = {runtime->env,    &runtime->timers, &runtime->logger,
                                     runtime->config, way->listener,    (enum sasl_mechanism)mechanism};
    enum err err = OK;
    if (peers->control && sasl_has_provider(mechanism))
        peers->logins[remote] = login_share(peers->control->logins[remote]);
    else
        err = login_open(&setup, &peers->logins[remote], why);
    if (err) {
        buf_printf(why, " (for this node's own login to other nodes on listener %s; %s is %s)", way->listener,
                   name, wanted);
        return err;
    }
    peers->logins[remote]->owner = peers;
    peers->logins[remote]->on_refused = on_refused;
    return OK;
}

void node_peer_init(struct peers *peers, struct peer *peer, enum remote remote, const char *client_id)
{
    peer_init(peer, peers->runtime->env, &peers->runtime->timers, &peers->server->scratch, "", 0, client_id);
    peer->remote = remote;
    peer->login = peers->logins[remote];
    peer->sender.id = ++peers->last_sender;
}

enum err peers_open(struct peers *peers, struct buf *why)
{
    enum err err = OK;
    for (int i = 0; i < REMOTE_KINDS && !err; i++)
        err = open_login(peers, (enum remote)i, why);
    return err;
}

void peers_close(struct peers *peers)
{
    for (int i = 0; i < REMOTE_KINDS; i++)
        login_free(peers->logins[i]);
}

/* ---- other brokers ---- */

void peer_to_broker(struct peers *peers, struct peer *peer, int32_t id)
{
    const struct meta_broker *broker = image_broker(peers->view->image, id);
    const char *listener = peers->view->listeners.list[peers->view->listeners.inter_broker].name;
    for (int32_t i = 0; broker && i < broker->endpoint_count; i++)
        if (str_is(broker->endpoints[i].listener, listener)) {
            char host[HOST_MAX];
            snprintf(host, sizeof host, "%.*s", STR_ARG(broker->endpoints[i].host));
            peer_move(peer, host, broker->endpoints[i].port);
        }
}

/*
 * Markers have a connection of their own. Answers come in order, and AddPartitionsToTxn waits until the last
 * transaction has its markers: behind that question theirs would never come. Requests for dead-letter
 * topics have one too, since they wait for replication or for the controller. So has CommitMirrorOffsets,
 * which waits for requests to share coordinators.
 */
void ask_broker(void *context, int32_t id, const struct call *call, const void *request)
{
    struct peers *peers = context;
    int loop =
        id == peers->runtime->id ? peers->server->route_own_call(peers->server, call->key, request) : -1;
    if (loop >= 0) {
        local_call(peers->server, &(struct local_target){.loop = loop}, call, request);
        return;
    }

    int64_t line = 2 * (int64_t)id + (call->key == API_WRITE_TXN_MARKERS);
    if (call->key == API_PRODUCE || call->key == API_CREATE_TOPICS)
        line += INT64_C(1) << 40;
    if (call->key == API_COMMIT_MIRROR_OFFSETS)
        line += INT64_C(1) << 41;
    if (call->key == API_LIST_OFFSETS &&
        peers->control) /* It would take the connection to the control loop. */
        line += INT64_C(1) << 42;
    struct peer *peer = map_get_int(&peers->colleagues, line);
    if (!peer) {
        peer = mem_zalloc(sizeof *peer);
        node_peer_init(peers, peer, REMOTE_BROKER, "cairn-broker");
        map_put_int(&peers->colleagues, line, peer);
    }
    peer_to_broker(peers, peer, id);
    peer_call(peer, call, request);
}

void colleagues_free(struct peers *peers)
{
    struct peer *peer;
    for (size_t at = 0; map_next(&peers->colleagues, &at, &peer);) {
        peer_free(peer);
        mem_free(peer);
    }
    map_free(&peers->colleagues);
}
