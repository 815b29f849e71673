/* vote.c - asking for votes and giving them; see raft.h. */
#include "raft/raft.h"

#include "common/backoff.h"
#include "common/bugs.h"
#include "common/minmax.h"

/* Thesis 3.6.1: a candidate must have all that could have been committed. */
static bool has_enough(const struct raft *raft, const struct raft_vote *vote)
{
    int32_t last_epoch = raft_last_epoch(raft);
    if (has_bug(BUG_SHORT_LOG_WINS))
        return true;
    if (vote->last_offset < raft->committed_end)
        return false;
    return vote->last_epoch != last_epoch ? vote->last_epoch > last_epoch
                                          : vote->last_offset >= raft_last_offset(raft);
}

static bool may_stand(struct raft *raft, const struct raft_vote *vote)
{
    const struct raft_voter *voter = raft_voter_of(raft, vote->id);
    return voter && (uuid_is_zero(voter->directory) || uuid_eq(voter->directory, vote->directory));
}

/*
 * Followers have heard their leader last at the same time, so they ask at the same time. If both went on,
 * each would vote for himself. So who has said yes gives the other a moment; of two that ask, the one with
 * less, or else with the higher number. Only once in an epoch: the other may hear no answers. And never in
 * epoch 0, where he may only look who is there (formation.c).
 */
static void give_way(struct raft *raft, int64_t now_ms, const struct raft_vote *vote)
{
    bool level = vote->last_epoch == raft_last_epoch(raft) && vote->last_offset == raft_last_offset(raft);
    bool asks = raft->role == RAFT_PROSPECTIVE;
    int64_t until_ms = now_ms + raft->config.election_ms / 2;
    if (raft->durable.epoch <= raft->yielded_epoch || (asks && level && vote->id > raft->config.node_id))
        return;
    raft->yielded_epoch = raft->durable.epoch;
    if (asks)
        raft_become(raft, RAFT_UNATTACHED, raft->durable.epoch, -1, now_ms);
    if (asks || raft->deadline_ms < until_ms)
        raft->deadline_ms = until_ms;
}

enum raft_verdict raft_on_vote(struct raft *raft, int64_t now_ms, const struct raft_vote *vote, bool *granted)
{
    *granted = false;
    if (vote->id < 0)
        return RAFT_NOT_VOTER;
    if (vote->epoch > 0) /* Only a quorum that has formed gets that far. */
        raft_count_in(raft, vote->to_directory);
    if (raft->role == RAFT_FORMING) {
        raft_forming_heard(raft, now_ms, vote);
        if (raft->role == RAFT_FORMING)
            return RAFT_OK;
    }
    /*
     * Thesis 4.1: the log says who may lead, not the voters that this node knows. Whoever names it by its
     * directory has that from a record of the quorum, and the one that lets him stand, or lets this node
     * vote, may not have come here. Together they may be all that is left of a majority.
     */
    bool named = !uuid_is_zero(vote->to_directory) &&
                 (has_bug(BUG_ANY_DISK_VOTES) || uuid_eq(vote->to_directory, raft->config.directory));
    if (raft_has_forgotten(raft) ||
        (!named && (!uuid_is_zero(vote->to_directory) || !raft_is_voter(raft) || !may_stand(raft, vote))))
        return RAFT_NOT_VOTER;
    if (vote->epoch < raft->durable.epoch)
        return RAFT_FENCED;

    /* Whoever hears a leader keeps it: a node that comes back from a cut link deposes nobody (R8). */
    bool led = raft->role == RAFT_LEADER || (raft->role == RAFT_FOLLOWER && raft->heard_ms != INT64_MIN &&
                                             now_ms - raft->heard_ms < raft->config.fetch_ms);
    if (vote->pre_vote) {
        *granted =
            (has_bug(BUG_FICKLE_FOLLOWER) ? raft->role != RAFT_LEADER : !led) && has_enough(raft, vote);
        if (*granted)
            give_way(raft, now_ms, vote);
        return RAFT_OK;
    }
    if (vote->epoch > raft->durable.epoch)
        raft_become(raft, RAFT_UNATTACHED, vote->epoch, -1, now_ms);
    if (raft->durable.voted_id == vote->id && uuid_eq(raft->durable.voted_directory, vote->directory)) {
        *granted = true;
    } else if (raft->durable.voted_id < 0 && raft->durable.leader_id < 0 && has_enough(raft, vote) &&
               (raft->role == RAFT_UNATTACHED || raft->role == RAFT_PROSPECTIVE)) {
        raft_become(raft, RAFT_UNATTACHED, vote->epoch, -1, now_ms);
        raft->durable.voted_id = vote->id;
        raft->durable.voted_directory = vote->directory;
        *granted = true;
        raft->save = !has_bug(BUG_VOTE_FORGOTTEN);
    }
    return RAFT_OK;
}

static void lead(struct raft *raft, int64_t now_ms)
{
    raft_become(raft, RAFT_LEADER, raft->durable.epoch, raft->config.node_id, now_ms);
    raft->epoch_start = raft_last_offset(raft);
    raft->failed_elections = 0;
    for (size_t i = 0; i < raft->voters.count; i++) {
        struct raft_voter *voter = &raft->voters.items[i];
        bool self = voter->id == raft->config.node_id;
        if (self &&
            uuid_is_zero(voter->directory)) /* The founder did not know it. Others tell by fetching. */
            voter->directory = raft->config.directory;
        voter->end_offset = self ? raft->flushed_offset : -1;
        voter->fetched_ms = now_ms;
        voter->caught_up_ms = -1;
        voter->begun = false;
    }
    raft->deadline_ms = now_ms; /* Makes itself known at once. */
}

/* Waits longer after each failure, or two nodes could spoil each other's elections for ever. */
static void stand_back(struct raft *raft, int64_t now_ms)
{
    enum { FIRST_MS = 50 };
    int64_t limit = backoff_doubled_ms(min_of(raft->failed_elections, 10), FIRST_MS, raft->config.backoff_ms);
    raft->failed_elections++;
    raft_become(raft, RAFT_UNATTACHED, raft->durable.epoch, -1, now_ms);
    raft->deadline_ms = now_ms + 1 + (int64_t)prng_below(&raft->prng, (uint64_t)limit + 1);
}

void raft_on_vote_reply(struct raft *raft, int64_t now_ms, int32_t from, int32_t epoch, bool granted,
                        bool pre_vote)
{
    if (raft->role != (pre_vote ? RAFT_PROSPECTIVE : RAFT_CANDIDATE) || epoch != raft->durable.epoch)
        return;
    struct raft_voter *voter = raft_voter_of(raft, from);
    if (!voter)
        return;
    voter->granted = granted;
    voter->refused = !granted;
    size_t yes = 0, no = 0;
    for (size_t i = 0; i < raft->voters.count; i++) {
        yes += raft->voters.items[i].granted;
        no += raft->voters.items[i].refused;
    }
    bool awaits_all = has_bug(BUG_RESTART_AWAITS_ALL) && epoch > 0 && raft->high_watermark < 0;
    if (yes >= (awaits_all ? raft->voters.count : raft_majority(raft))) {
        if (pre_vote)
            raft_campaign(raft, now_ms, false);
        else
            lead(raft, now_ms);
    } else if (no > raft->voters.count - raft_majority(raft)) {
        stand_back(raft, now_ms);
    }
}

void raft_on_caught_up(struct raft *raft)
{
    raft->save |= raft->durable.lost_records;
    raft->durable.lost_records = false;
}
