/*
 * rollback.c - when a voter whose log has gone back stops waiting for the records that it has lost.
 *
 * WHY. While its log ends before `committed_end`, it is no candidate and votes for no log that does. But an
 * operator may restore all voters from one backup. With `may_roll_back` it therefore gives the records up
 * once every other voter has shown a log without them, or a leader that was elected without its vote has.
 *
 * Voters show their logs by pre-votes, which change no epoch. One that waits sends them too, and ignores the
 * responses. A voter with another directory shows nothing, since the true one may return.
 */
#include "raft/raft.h"

#include "common/bugs.h"
#include "common/check.h"

bool raft_lacks_committed(const struct raft *raft)
{
    return raft_last_offset(raft) < raft->committed_end;
}

void raft_accept_rollback(struct raft *raft)
{
    if (raft->may_roll_back)
        raft->committed_end = 0;
}

void raft_show_log(struct raft *raft)
{
    verify(raft_lacks_committed(raft) || raft->is_unverified);
    verify(raft->role == RAFT_UNATTACHED);

    for (size_t i = 0; i < raft->voters.count; i++)
        if (raft->voters.items[i].id != raft->config.node_id)
            raft_send(raft, &raft->voters.items[i], RAFT_VOTE, true);
}

void raft_on_log_shown(struct raft *raft, int32_t id, int64_t end_offset)
{
    struct raft_voter *voter = raft_voter_of(raft, id);
    verify(voter);
    voter->lacks_committed = end_offset < raft->committed_end;

    for (size_t i = 0; i < raft->voters.count && !has_bug(BUG_ROLLBACK_BY_ONE); i++)
        if (raft->voters.items[i].id != raft->config.node_id && !raft->voters.items[i].lacks_committed)
            return;
    raft_accept_rollback(raft);
}
