/*
 * recall.c - how a voter that has its log, but not its epoch and its vote, gets to vote again.
 *
 * WHY. It may have voted in an epoch of which its log has no record. A second vote there could elect a second
 * leader, and what it confirmed to the leader of an earlier epoch could be committed behind the back of the
 * first. To hear a leader is not enough, as he may be just that earlier one; nor is a majority, as the
 * candidate may be the only other node that knows. But the candidate does know: he wrote the epoch down
 * before he asked. So this node neither votes nor confirms until every other voter has told its epoch, and
 * takes its vote in the latest one for spent.
 *
 * It asks by pre-votes, which change nobody's epoch. Who has forgotten as much answers with the epoch of its
 * log, and that will do: its candidacy has ended with its process. So all may lose their state at once.
 */
#include "raft/raft.h"

enum { RECALL_MS = 250 };

static bool is_awaited(const struct raft *raft, const struct raft_voter *voter)
{
    return voter->id != raft->config.node_id && !voter->recalled;
}

static void ask_awaited(struct raft *raft, int64_t now_ms)
{
    if (now_ms < raft->recall_ms)
        return;
    raft->recall_ms = now_ms + RECALL_MS;
    for (size_t i = 0; i < raft->voters.count; i++)
        if (is_awaited(raft, &raft->voters.items[i]))
            raft_send(raft, &raft->voters.items[i], RAFT_VOTE, true);
}

bool raft_recall(struct raft *raft, int64_t now_ms)
{
    if (!raft->durable.lost_vote)
        return false;
    for (size_t i = 0; i < raft->voters.count; i++) {
        if (is_awaited(raft, &raft->voters.items[i])) {
            ask_awaited(raft, now_ms);
            return false;
        }
    }
    raft->durable.lost_vote = false;
    raft->durable.voted_id = raft->config.node_id;
    raft->durable.voted_directory = raft->config.directory;
    raft->save = true;
    return true;
}

void raft_on_recalled(struct raft *raft, int32_t from)
{
    struct raft_voter *voter = raft_voter_of(raft, from);
    if (voter)
        voter->recalled = true;
}
