/* freshness.c - for how long this node's metadata counts as up to date; see quorum.h. */
#include "broker/core/quorum/quorum.h"

enum { FRESH_MS = 3 * FETCH_WAIT_MS };

/*
 * An idle follower's last answered fetch is up to two waits old. A broker that has been silent for
 * broker.hang.timeout.ms may be fenced, and from then on metadata changes do not wait for it.
 */
static int64_t follower_fresh_ms(const struct quorum *quorum)
{
    int64_t hang_ms = config_int(quorum->runtime->config, "broker.hang.timeout.ms");
    int64_t early_ms = leader_probe_early_ms(quorum, leader_probe_fetch_wait_ms(quorum));
    return hang_ms > 2 * FETCH_WAIT_MS && hang_ms < FRESH_MS ? hang_ms - early_ms : FRESH_MS;
}

int64_t quorum_fresh_until_ms(const struct quorum *quorum)
{
    const struct raft *raft = &quorum->raft;
    if (raft->role != RAFT_LEADER) { /* What it has heard in this turn is not in its image before the end. */
        bool has_all = raft->role == RAFT_FOLLOWER &&
                       quorum->view->image->next_offset >= raft->high_watermark &&
                       quorum->view->image->next_offset >= quorum->told_watermark;
        return has_all ? quorum->fresh_ms + follower_fresh_ms(quorum) : INT64_MIN;
    }
    if (quorum->unapplied_ms)
        return INT64_MIN;
    /* Voters that probe may have elected another leader sooner. */
    int64_t span_ms = leader_probe_is_enabled(quorum) ? LEADER_PROBE_SILENCE_MS : FRESH_MS,
            until_ms = INT64_MIN;
    for (size_t i = 0; i < raft->voters.count; i++) { /* Until a majority has not fetched for that long. */
        bool self = raft->voters.items[i].id == quorum->runtime->id;
        int64_t since = self ? FOR_EVER_MS : raft->voters.items[i].fetched_ms;
        size_t present = 0;
        for (size_t k = 0; k < raft->voters.count; k++)
            present +=
                raft->voters.items[k].id == quorum->runtime->id || raft->voters.items[k].fetched_ms >= since;
        if (present >= raft_majority(raft) && since + span_ms >= until_ms)
            until_ms = since + span_ms + 1;
    }
    return until_ms;
}

bool quorum_is_fresh(const struct quorum *quorum)
{
    return env_now(quorum->runtime->env) < quorum_fresh_until_ms(quorum);
}
