/* recover_probe.c - asks the other controllers who leads, with the node's own keys and login; see recover.h.
 */
#include "broker/tools/cli/recover/recover.h"

#include "broker/core/cluster/peers.h"
#include "broker/core/quorum/quorum.h"
#include "broker/node/server/keys.h"

enum { ROUND_MS = 250, TIMEOUT_MS = 2000 };

/* The parts of a node that a connection to a controller needs. Keys cannot be freed, so all of it stays. */
static struct {
    struct shell shell;
    struct runtime runtime;
    struct cluster_view view;
    struct server server;
    struct peers peers;
    struct keys *keys;
    struct peer others[2 * QUORUM_SERVERS_MAX];
    int count;

    /* Of the current round: */
    int awaited, responses;
    int32_t leader_id, leader_epoch;
} probe;

static enum err open_probe(const struct recover *run, struct buf *why)
{
    shell_init(&probe.shell);
    probe.peers = (struct peers){.runtime = &probe.runtime, .view = &probe.view, .server = &probe.server};
    probe.peers.last_sender = runtime_init(&probe.runtime, &probe.shell.env, &run->node.config);
    probe.runtime.logger.env = NULL;
    view_init(&probe.view, &probe.runtime);
    server_init(&probe.server, &probe.shell.env, &probe.runtime.timers, &probe.runtime.logger,
                &(struct conn_limits){0});

    enum err err = view_read_config(&probe.view, why);
    if (!err)
        err = keys_open(&probe.shell, &run->node.config, &probe.keys, why);
    return err ? err : peers_open(&probe.peers, why);
}

static void add_server(const struct quorum_server *server)
{
    if (server->id == probe.runtime.id || !server->port)
        return;
    node_peer_init(&probe.peers, &probe.others[probe.count], REMOTE_CONTROLLER, "cairn-recover");
    peer_move(&probe.others[probe.count++], server->host, server->port);
}

static void on_reply(void *context, enum err err, void *body, struct arena *arena)
{
    const struct fetch_response *response = body;
    (void)context;
    (void)arena;
    probe.awaited--;
    if (err || response->topics.count != 1 || response->topics.items[0].partitions.count != 1)
        return;

    const struct fetch_response_partition *partition = response->topics.items[0].partitions.items;
    probe.responses++;
    if (partition->current_leader.leader_id < 0)
        return;

    probe.leader_id = partition->current_leader.leader_id;
    probe.leader_epoch = partition->current_leader.leader_epoch;
}

/* A fetch without a replica id and an epoch changes nothing in a quorum. */
static void ask_all(const char *cluster_id)
{
    struct fetch_request_partition partition = {.current_leader_epoch = -1, .last_fetched_epoch = -1};
    struct fetch_request_topic topic = {.topic_id = METADATA_TOPIC_ID, .partitions = {&partition, 1}};
    struct fetch_request request = {
        .cluster_id = str_of(cluster_id), .replica_state = {-1, -1}, .topics = {&topic, 1}};
    int64_t end_ms = env_now(&probe.shell.env) + ROUND_MS;

    probe.awaited = probe.count;
    probe.responses = 0;
    probe.leader_id = -1;
    for (int i = 0; i < probe.count; i++)
        peer_call(&probe.others[i], &(struct call){on_reply, NULL, API_FETCH, 18, TIMEOUT_MS}, &request);

    while (probe.awaited > 0 || (probe.responses > 0 && env_now(&probe.shell.env) < end_ms)) {
        int64_t next_ms = timers_next(&probe.runtime.timers);
        shell_turn(&probe.shell, probe.awaited > 0 || next_ms < end_ms ? next_ms : end_ms);
        timers_fire(&probe.runtime.timers, env_now(&probe.shell.env));
    }
}

bool recover_probe(struct recover *run)
{
    struct quorum_server servers[QUORUM_SERVERS_MAX] = {0};
    struct buf why = {0};
    int count = 0;
    if (open_probe(run, &why) || quorum_servers_parse(&run->node.config, servers, &count, &why)) {
        findings_refuse(&run->node.findings, "%.*s", BUF_ARG(why));
        buf_free(&why);
        return false;
    }

    if (run->node.roles.controller) {
        const struct listener *own = &probe.view.listeners.list[probe.view.listeners.controller];
        run->voter = (struct quorum_server){.id = run->node.node_id, .port = own->advertised_port};
        snprintf(run->voter.host, sizeof run->voter.host, "%s", node_host(&probe.view, own));
    }
    if (run->is_repeated)
        return true;

    for (size_t i = 0; i < run->former.count; i++)
        add_server(&run->former.items[i]);
    for (int i = 0; i < count; i++)
        add_server(&servers[i]);

    /* By then a majority has held its election, and a leader without one has resigned. */
    int64_t end_ms =
        env_now(&probe.shell.env) + 2 * config_int(&run->node.config, "controller.quorum.fetch.timeout.ms");
    do
        ask_all(run->node.cluster_id);
    while (probe.responses > 0 && env_now(&probe.shell.env) < end_ms);

    bool is_recovered = (int64_t)probe.leader_epoch - run->state.image->epoch > RECOVERY_EPOCH_GAP / 2;
    if (probe.leader_id < 0 || (run->joins && is_recovered))
        return true;

    if (run->joins)
        findings_refuse(&run->node.findings,
                        "node %d leads this node's own quorum, so there is no recovered one to join. Start "
                        "this node",
                        probe.leader_id);
    else
        findings_refuse(
            &run->node.findings,
            "the quorum is not lost: node %d leads it. Start this node. If it refuses because the "
            "quorum was recovered, add --join",
            probe.leader_id);
    return false;
}
