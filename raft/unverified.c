/*
 * unverified.c - how a voter takes part in an election while it cannot show that its log is its latest one.
 *
 * WHY. A machine that is restored from a snapshot looks like one that has rebooted. Its voter may have
 * confirmed records that it no longer has, and with a lagging voter it could elect a leader without them.
 *
 * Such a voter is UNVERIFIED until it leads or has caught up with a leader. It supports a log, its own or a
 * candidate's, only if enough other voters have shown one that is no better. Enough are so many that every
 * majority has one of them: both others of three voters, and three of five.
 *
 * Voters show their logs by pre-votes, as in rollback.c. One that cannot vote, as with an empty disk, shows
 * it by its fetches. The directory does not matter: a voter may have been replaced since the snapshot.
 */
#include "raft/raft.h"

#include "common/bugs.h"
#include "common/check.h"

static bool is_no_better(struct raft_log_end log, struct raft_log_end than)
{
    return log.epoch != than.epoch ? log.epoch < than.epoch : log.offset <= than.offset;
}

bool raft_may_support(const struct raft *raft, struct raft_log_end log)
{
    if (!raft->is_unverified || raft->voters.count <= 1 || has_bug(BUG_UNVERIFIED_VOTES))
        return true;

    size_t count = 0;
    for (size_t i = 0; i < raft->voters.count; i++) {
        const struct raft_voter *voter = &raft->voters.items[i];
        count += voter->id != raft->config.node_id && voter->has_shown && is_no_better(voter->shown, log);
    }

    verify(raft->role != RAFT_LEADER);
    return count > raft->voters.count - raft_majority(raft);
}

void raft_note_log(struct raft *raft, int32_t id, struct raft_log_end log)
{
    struct raft_voter *voter = raft_voter_of(raft, id);
    if (!voter || !raft->is_unverified)
        return;

    voter->has_shown = true;
    voter->shown = log;
}
