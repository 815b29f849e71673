/*
 * hang.c - giving up a leader whose process hangs, before the fetch timeout has passed.
 *
 * WHY. The fetch timeout has to allow for slow and lossy links. A follower that has shown the link to be good
 * (broker/core/quorum/leader_probe.c) need not wait for it. It starts a pre-vote, which succeeds only if a
 * majority has given up the leader too, so one follower's mistake changes no epoch.
 *
 *     following --raft_on_leader_hung()--> suspecting --raft_on_response(), or time is up--> following
 *
 * While it suspects the leader, a node ignores others that still name that leader: they may be a little
 * later, or of a version that waits for the whole fetch timeout.
 *
 * PURE. OWNER: struct raft.
 */
#include "raft/raft.h"

#include "common/check.h"
#include "common/minmax.h"

/* The largest delay that is remembered, and how long it takes to halve: 90 s until it has no effect. */
enum { DELAY_MS_MAX = 500, DELAY_HALF_LIFE_MS = 30000 };

static int64_t recent_delay_ms(const struct raft_hang *hang, int64_t now_ms)
{
    int64_t halvings = (now_ms - hang->delayed_ms) / DELAY_HALF_LIFE_MS;
    return halvings < 16 ? hang->delay_ms >> halvings : 0;
}

void raft_note_delay(struct raft *raft, int64_t now_ms, int64_t delay_ms)
{
    if (delay_ms > DELAY_MS_MAX)
        delay_ms = DELAY_MS_MAX;
    if (delay_ms < recent_delay_ms(&raft->hang, now_ms))
        return;
    raft->hang.delay_ms = delay_ms;
    raft->hang.delayed_ms = now_ms;
}

int64_t raft_probe_interval_ms(const struct raft *raft, int64_t now_ms)
{
    int64_t delay_ms = recent_delay_ms(&raft->hang, now_ms);
    if (raft->disk_ms > delay_ms) /* The leader's disk may be no faster. */
        delay_ms = raft->disk_ms;
    return max_of(delay_ms, RAFT_PROBE_INTERVAL_MS);
}

void raft_on_leader_hung(struct raft *raft, int64_t now_ms, int64_t since_ms)
{
    verify(raft->role == RAFT_FOLLOWER);
    verify(since_ms <= now_ms);
    raft->hang.leader_id = raft->silent_id = raft->durable.leader_id;
    raft->hang.epoch = raft->durable.epoch;
    raft->hang.until_ms =
        now_ms + raft->config.fetch_ms; /* By then every voter's fetch timeout has passed. */
    raft->silent_ms = since_ms;
    raft->heard_ms = INT64_MIN;
    if (raft_is_voter(raft) || raft->leaving)
        raft_campaign(raft, now_ms, true);
    else
        raft_become(raft, RAFT_UNATTACHED, raft->durable.epoch, -1, now_ms);
}

void raft_on_response(struct raft *raft, int32_t from)
{
    if (from == raft->hang.leader_id)
        raft->hang.until_ms = 0;
}

bool raft_suspects(const struct raft *raft, int64_t now_ms, int32_t epoch, int32_t id)
{
    return id == raft->hang.leader_id && epoch == raft->hang.epoch && now_ms < raft->hang.until_ms;
}
