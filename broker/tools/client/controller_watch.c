/* controller_watch.c - see controller_watch.h. */
#include "broker/tools/client/controller_watch.h"

#include "broker/base/metadata/image.h"
#include "common/minmax.h"

enum { PROBE_PAUSE_MS = 500, PROBE_TIMEOUT_MS = 2000, PROBES_MAX = 8, CREDIT_MS_MAX = 3000 };

struct probe {
    struct controller_watch *watch;
    struct peer *origin; /* Of client->peers; NULL for the broker that has the request. */
    struct peer peer;    /* The second connection to it. */
    struct timer timer;
    int64_t sent_ms;
    bool has_leader;
};

struct controller_watch {
    struct client *client;
    struct probe probes[PROBES_MAX]; /* The first one is of the broker that has the request. */
    size_t count;
    int64_t leaderless_since_ms; /* INT64_MAX: WAITING. */
    /* Bootstrap servers that hang may be the missing voters: time spent on them counts, until a leader is
     * seen. */
    int64_t credit_ms;
};

bool quorum_is_leaderless(const struct describe_quorum_response *response)
{
    if (response->topics.count != 1 || response->topics.items[0].partitions.count != 1)
        return false;
    const struct describe_quorum_response_partition *partition = response->topics.items[0].partitions.items;
    return partition->error_code == KE_NOT_LEADER_OR_FOLLOWER && partition->leader_id < 0;
}

static void send_probe(struct timer *timer);

static struct probe *add_probe(struct controller_watch *watch, const struct peer *to)
{
    struct client *client = watch->client;
    verify(watch->count < PROBES_MAX);
    struct probe *probe = &watch->probes[watch->count++];
    *probe = (struct probe){.watch = watch, .timer.fire = send_probe};
    peer_init(&probe->peer, &client->shell.env, &client->timers, &client->scratch, to->host, to->port,
              client->name);
    probe->peer.login = client->login;
    timer_set(&client->timers, &probe->timer, client_now(client) + PROBE_PAUSE_MS);
    return probe;
}

static bool is_probed(const struct controller_watch *watch, const struct peer *peer)
{
    for (size_t i = 0; i < watch->count; i++)
        if (watch->probes[i].peer.port == peer->port && strcmp(watch->probes[i].peer.host, peer->host) == 0)
            return true;
    return false;
}

/* The broker that has the request may be the only one that is cut off from the quorum. */
static void probe_others(struct controller_watch *watch)
{
    for (size_t i = 0; i < watch->client->peers.count && watch->count < PROBES_MAX; i++) {
        struct peer *peer = watch->client->peers.items[i];
        if (!is_probed(watch, peer))
            add_probe(watch, peer)->origin = peer;
    }
}

static void on_probe_answered(void *context, enum err err, void *response, struct arena *arena)
{
    struct probe *probe = context;
    struct controller_watch *watch = probe->watch;
    bool leaderless = !err && quorum_is_leaderless(response);
    (void)arena;
    probe->has_leader = !err && !leaderless;
    timer_set(&watch->client->timers, &probe->timer,
              client_now(watch->client) + (probe->has_leader ? PROBE_PAUSE_MS : LOOK_MS));
    if (probe->origin)
        return;
    if (probe->has_leader)
        watch->credit_ms = 0;
    if (!leaderless) {
        watch->leaderless_since_ms = INT64_MAX;
    } else if (watch->leaderless_since_ms == INT64_MAX) {
        watch->leaderless_since_ms = probe->sent_ms - watch->credit_ms;
        probe_others(watch);
    }
}

static void send_probe(struct timer *timer)
{
    struct probe *probe = container_of(timer, struct probe, timer);
    struct describe_quorum_request_partition partition = {0};
    struct describe_quorum_request_topic topic = {.topic_name = STR(METADATA_TOPIC),
                                                  .partitions = {&partition, 1}};
    probe->sent_ms = client_now(probe->watch->client);
    peer_call(&probe->peer,
              &(struct call){on_probe_answered, probe, API_DESCRIBE_QUORUM, 0, PROBE_TIMEOUT_MS},
              &(struct describe_quorum_request){.topics = {&topic, 1}});
}

struct controller_watch *controller_watch_new(struct client *client, const struct peer *asked)
{
    struct controller_watch *watch = mem_zalloc(sizeof *watch);
    watch->client = client;
    watch->leaderless_since_ms = INT64_MAX;
    watch->credit_ms = min_of(client->skipped_ms, CREDIT_MS_MAX);
    add_probe(watch, asked);
    return watch;
}

void controller_watch_free(struct controller_watch *watch)
{
    for (size_t i = 0; i < watch->count; i++) {
        peer_free(&watch->probes[i].peer); /* Fails a pending probe, which sets the timer. */
        timer_cancel(&watch->client->timers, &watch->probes[i].timer);
    }
    mem_free(watch);
}

bool controller_watch_expired(const struct controller_watch *watch)
{
    return client_now(watch->client) - NO_CONTROLLER_MS >= watch->leaderless_since_ms;
}

struct peer *controller_watch_other_route(const struct controller_watch *watch)
{
    for (size_t i = 1; i < watch->count; i++)
        if (watch->probes[i].has_leader)
            return watch->probes[i].origin;
    return NULL;
}
