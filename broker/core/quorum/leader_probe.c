/* leader_probe.c - probes a quorum leader whose fetch response is overdue; see leader_probe.h. */
#include "broker/core/quorum/leader_probe.h"

#include "broker/core/quorum/quorum.h"
#include "common/check.h"
#include "common/minmax.h"

/* Observers can be hundreds and depose nobody: they wait as long, with fewer probes. */
enum { PROBES = 8, OBSERVER_PROBES = 2 };
enum { HANG_TIMEOUT_DEFAULT_MS = 1200 };

_Static_assert(FETCH_WAIT_SHORT_MS + PROBES * RAFT_PROBE_INTERVAL_MS == LEADER_PROBE_SILENCE_MS,
               "the wait of a fetch, and then all probes");

/*
 * An operator who has set the fetch timeout, or has given brokers longer to hang, has said how long a node
 * may stall. With fewer than three voters no majority is left to elect another leader.
 */
bool leader_probe_is_enabled(const struct quorum *quorum)
{
    const struct config *config = quorum->runtime->config;
    int64_t hang_ms = config_int(config, "broker.hang.timeout.ms");
    return quorum->raft.voters.count >= 3 && hang_ms > 0 && hang_ms <= HANG_TIMEOUT_DEFAULT_MS &&
           !config_given(config, "controller.quorum.fetch.timeout.ms");
}

int32_t leader_probe_fetch_wait_ms(const struct quorum *quorum)
{
    if (raft_is_voter(&quorum->raft) && leader_probe_is_enabled(quorum))
        return FETCH_WAIT_SHORT_MS;
    int32_t most_ms = quorum->raft.config.fetch_ms / 2; /* Or an idle leader would look like a lost one. */
    return min_of(most_ms, FETCH_WAIT_MS);
}

int64_t leader_probe_early_ms(const struct quorum *quorum, int32_t wait_ms)
{
    bool early = wait_ms == FETCH_WAIT_SHORT_MS && leader_probe_is_enabled(quorum) &&
                 !config_given(quorum->runtime->config, "broker.hang.timeout.ms");
    return early ? FETCH_WAIT_MS - FETCH_WAIT_SHORT_MS : 0;
}

/* NULL: there is nothing to conclude, as the fetch has not been sent to a leader that this node follows. */
static const struct peer *asked_leader(struct quorum *quorum)
{
    const struct raft *raft = &quorum->raft;
    if (raft->role != RAFT_FOLLOWER || raft->heard_ms == INT64_MIN ||
        raft->durable.epoch != quorum->seen_epoch)
        return NULL;
    const struct quorum_peer *leader = quorum_peer_of(quorum, raft->durable.leader_id);
    return leader && leader->peer.connected && leader->peer.greeting == PEER_GREETED ? &leader->peer : NULL;
}

static void schedule_next(struct quorum *quorum, int64_t after_ms)
{
    struct leader_probe *probe = &quorum->leader_probe;
    int64_t now_ms = env_now(quorum->runtime->env);
    int intervals = raft_is_voter(&quorum->raft) || probe->accepted ? 1 : PROBES - OBSERVER_PROBES + 1;
    int64_t due_ms = after_ms + intervals * raft_probe_interval_ms(&quorum->raft, now_ms);
    probe->due_ms = max_of(due_ms, now_ms);
    timer_set(&quorum->runtime->timers, &probe->timer, probe->due_ms);
}

static void begin_count(struct quorum *quorum, int64_t from_ms)
{
    quorum->leader_probe.accepted = 0;
    quorum->leader_probe.counting_ms = env_now(quorum->runtime->env);
    schedule_next(quorum, from_ms);
}

static void give_up_leader(struct quorum *quorum, int64_t now_ms)
{
    int64_t asked_ms = quorum->leader_probe.asked_ms;
    log_event(
        &quorum->runtime->logger, LOG_WARN, "raft",
        "the quorum leader accepts connections but does not respond to a fetch; looking for a new leader. "
        "If it was only busy, set controller.quorum.fetch.timeout.ms to wait that long instead",
        "leader=%d epoch=%d ms=%lld", quorum->raft.durable.leader_id, quorum->raft.durable.epoch,
        (long long)(now_ms - asked_ms));
    raft_on_leader_hung(&quorum->raft, now_ms, asked_ms);
}

static void on_connected(struct socket *socket, int events)
{
    struct quorum *quorum = socket->owner;
    struct leader_probe *probe = &quorum->leader_probe;
    verify(socket == probe->socket);
    leader_probe_stop(quorum);
    const struct peer *leader = asked_leader(quorum);
    if (!leader || (events & SOCKET_FAILED))
        return;
    int64_t now_ms = env_now(quorum->runtime->env), delay_ms = now_ms - probe->due_ms;
    bool late = delay_ms > 2 * raft_probe_interval_ms(&quorum->raft, now_ms);
    bool arriving = leader->arriving_ms > probe->counting_ms;
    raft_note_delay(&quorum->raft, now_ms, delay_ms);
    if (late || arriving)
        begin_count(quorum, now_ms);
    else if (++probe->accepted < (raft_is_voter(&quorum->raft) ? PROBES : OBSERVER_PROBES))
        schedule_next(quorum, probe->due_ms);
    else
        give_up_leader(quorum, now_ms);
}

static void on_probe_due(struct timer *timer)
{
    struct quorum *quorum = container_of(timer, struct quorum, leader_probe.timer);
    struct leader_probe *probe = &quorum->leader_probe;
    struct env *env = quorum->runtime->env;
    verify(quorum->fetching != NULL);
    verify(probe->socket == NULL);
    const struct peer *leader = asked_leader(quorum);
    if (!leader)
        return;
    probe->socket = env->ops->connect(env, leader->host, leader->port, REMOTE_PORT);
    probe->socket->owner = quorum;
    probe->socket->ready = on_connected;
    probe->socket->ops->want(probe->socket, SOCKET_WRITE);
}

void leader_probe_start(struct quorum *quorum, int32_t wait_ms)
{
    struct leader_probe *probe = &quorum->leader_probe;
    verify(probe->socket == NULL);
    verify(!timer_is_set(&probe->timer));
    if (quorum->raft.role != RAFT_FOLLOWER || !leader_probe_is_enabled(quorum))
        return;
    probe->timer.fire = on_probe_due;
    probe->asked_ms = env_now(quorum->runtime->env);
    begin_count(quorum, probe->asked_ms + wait_ms);
}

void leader_probe_stop(struct quorum *quorum)
{
    struct leader_probe *probe = &quorum->leader_probe;
    timer_cancel(&quorum->runtime->timers, &probe->timer);
    if (probe->socket)
        probe->socket->ops->close(probe->socket);
    probe->socket = NULL;
}
