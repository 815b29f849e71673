/* raft.c - the states and the ways between them; see raft.h. */
#include "raft/raft.h"

#include "common/bugs.h"
#include "common/check.h"

const char *raft_role_name(enum raft_role role)
{
    static const char *const names[] = {"forming",     "unattached", "follower",
                                        "prospective", "candidate",  "leader"};
    return names[role];
}

void raft_check(const struct raft *raft)
{
    verify(implies(raft->role == RAFT_LEADER, raft->durable.leader_id == raft->config.node_id));
    verify(implies(raft->role == RAFT_FOLLOWER,
                   raft->durable.leader_id >= 0 && raft->durable.leader_id != raft->config.node_id));
    verify(implies(raft->role == RAFT_CANDIDATE, raft->durable.voted_id == raft->config.node_id));
    verify(raft->high_watermark <= *raft->config.log.end_offset);
}

int32_t raft_known_leader(const struct raft *raft)
{
    return raft->role == RAFT_FOLLOWER && raft->heard_ms == INT64_MIN ? -1 : raft->durable.leader_id;
}

int64_t raft_last_offset(const struct raft *raft)
{
    return *raft->config.log.end_offset;
}

int32_t raft_last_epoch(const struct raft *raft)
{
    int32_t epoch = epochs_last(raft->config.log.epochs);
    if (epoch >= 0)
        return epoch;
    /* A log that only begins where the snapshot ends has no record to tell it. */
    return *raft->config.log.start_offset > 0 ? *raft->config.log.start_epoch : 0;
}

struct raft_voter *raft_voter_of(struct raft *raft, int32_t id)
{
    for (size_t i = 0; i < raft->voters.count; i++)
        if (raft->voters.items[i].id == id)
            return &raft->voters.items[i];
    return NULL;
}

bool raft_has_forgotten(const struct raft *raft)
{
    return raft->durable.lost_vote || (raft->durable.lost_records && !has_bug(BUG_FORGETFUL_VOTE));
}

bool raft_lacks_committed(const struct raft *raft)
{
    return raft_last_offset(raft) < raft->committed_end;
}

bool raft_is_voter(const struct raft *raft)
{
    for (size_t i = 0; i < raft->voters.count; i++) {
        const struct raft_voter *voter = &raft->voters.items[i];
        if (voter->id == raft->config.node_id)
            return !raft->durable.lost_disk && !raft_has_forgotten(raft) &&
                   (uuid_is_zero(voter->directory) || uuid_eq(voter->directory, raft->config.directory));
    }
    return false;
}

/* What is known of it, as a voter or as an observer with the same directory. */
static struct raft_voter known_as(struct raft *raft, const struct raft_voter *wanted, int64_t now_ms)
{
    struct raft_voter *voter = raft_voter_of(raft, wanted->id);
    if (voter && (uuid_eq(voter->directory, wanted->directory) || uuid_is_zero(voter->directory))) {
        struct raft_voter known = *voter;
        known.directory = wanted->directory;
        return known;
    }
    for (size_t i = 0; i < raft->observers.count; i++)
        if (raft->observers.items[i].id == wanted->id &&
            uuid_eq(raft->observers.items[i].directory, wanted->directory))
            return raft->observers.items[i];
    return (struct raft_voter){.id = wanted->id,
                               .directory = wanted->directory,
                               .end_offset = -1,
                               .fetched_ms = now_ms,
                               .caught_up_ms = -1};
}

void raft_set_voters(struct raft *raft, const struct raft_voter *voters, size_t count, int64_t now_ms)
{
    struct raft next = {0};
    bool counted = raft_is_voter(raft) || raft->leaving;
    for (size_t i = 0; i < count; i++) {
        vec_push(&next.voters, known_as(raft, &voters[i], now_ms));
        if (voters[i].id == raft->config.node_id && uuid_eq(voters[i].directory, raft->config.directory) &&
            raft->durable.lost_disk) {
            raft->durable.lost_disk = false; /* It was taken in again, under this very directory. */
            raft->save = true;
        }
    }
    vec_free(&raft->voters);
    memcpy(&raft->voters, &next.voters, sizeof raft->voters);
    /* Where another disk has its number, that it was voted out is committed: one change comes at a time. */
    raft->leaving = counted && !raft_voter_of(raft, raft->config.node_id);
    size_t kept = 0;
    for (size_t i = 0; i < raft->observers.count; i++)
        if (!raft_voter_of(raft, raft->observers.items[i].id))
            raft->observers.items[kept++] = raft->observers.items[i];
    raft->observers.count = kept;
}

static int64_t random_ms(struct raft *raft, int32_t limit)
{
    return (int64_t)prng_below(&raft->prng, (uint64_t)limit + 1);
}

void raft_init(struct raft *raft, const struct raft_config *config, const struct raft_durable *durable,
               const struct raft_voter *voters, size_t voter_count, int64_t now_ms)
{
    *raft = (struct raft){.config = *config,
                          .prng = {config->seed},
                          .durable = {.leader_id = -1, .voted_id = -1},
                          .high_watermark = -1,
                          .heard_ms = INT64_MIN,
                          .silent_id = -1,
                          .flushed_offset = *config->log.end_offset};
    for (size_t i = 0; i < voter_count; i++)
        vec_push(&raft->voters, voters[i]);
    int32_t last_epoch = raft_last_epoch(raft);
    if (durable || last_epoch > 0) {
        if (durable)
            raft->durable = *durable;
        /* Whoever led may lead still, but this node has to hear it first. An epoch that has records is no new
         * one, even if what this node wrote down about it has been lost. */
        int32_t epoch = last_epoch > raft->durable.epoch ? last_epoch : raft->durable.epoch;
        raft_become(raft, RAFT_UNATTACHED, epoch, -1, now_ms);
        raft->deadline_ms = now_ms + random_ms(raft, 20);
    } else {
        raft->role = RAFT_FORMING;
        raft->deadline_ms = raft->forming_ms = now_ms;
    }
}

void raft_free(struct raft *raft)
{
    vec_free(&raft->voters);
    vec_free(&raft->observers);
    vec_free(&raft->outbox);
}

void raft_send(struct raft *raft, const struct raft_voter *to, enum raft_message_type type, bool pre_vote)
{
    vec_push(&raft->outbox, ((struct raft_message){.type = type,
                                                   .to = to->id,
                                                   .to_directory = to->directory,
                                                   .pre_vote = pre_vote,
                                                   .epoch = raft->durable.epoch,
                                                   .last_epoch = raft_last_epoch(raft),
                                                   .last_offset = raft_last_offset(raft)}));
}

void raft_become(struct raft *raft, enum raft_role role, int32_t epoch, int32_t leader_id, int64_t now_ms)
{
    verify(epoch >= raft->durable.epoch);
    if (epoch > raft->durable.epoch) {
        raft->durable.epoch = epoch;
        raft->durable.voted_id = -1;
        raft->durable.voted_directory = UUID_ZERO;
        raft->save = true;
    }
    if (raft->durable.leader_id != leader_id) {
        raft->durable.leader_id = leader_id;
        raft->save = true;
    }
    raft->role = role;
    raft->slept = false;
    raft->observers.count = 0;
    if (role == RAFT_FOLLOWER) {
        /* From hearsay: it counts as heard once it has spoken itself, or nodes could keep a dead leader alive
         * by telling each other of him. */
        raft->heard_ms = has_bug(BUG_HEARSAY_COUNTS) ? now_ms : INT64_MIN;
        raft->failed_elections = 0;
        raft->silent_id = -1;
        raft->deadline_ms = now_ms + raft->config.fetch_ms;
    } else if (role == RAFT_PROSPECTIVE) {
        raft->deadline_ms = now_ms + raft->config.election_ms / 10 + random_ms(raft, 100);
    } else {
        raft->deadline_ms = now_ms + raft->config.election_ms + random_ms(raft, raft->config.election_ms);
    }
}

/*
 * A voter that may not be a candidate sends pre-votes and ignores the votes. The responses name the leader,
 * and a voter of release 1.2.0 may not vote until it has seen this log's end.
 */
static void look_for_leader(struct raft *raft, int64_t now_ms)
{
    raft_become(raft, RAFT_UNATTACHED, raft->durable.epoch, -1, now_ms);

    for (size_t i = 0; i < raft->voters.count; i++)
        if (raft->voters.items[i].id != raft->config.node_id)
            raft_send(raft, &raft->voters.items[i], RAFT_VOTE, true);
}

/* Asks all voters, itself first. A pre-vote leaves the epoch alone, so it can do no harm (KIP-996). */
void raft_campaign(struct raft *raft, int64_t now_ms, bool pre_vote)
{
    verify(raft_is_voter(raft) || raft->leaving);
    if (!pre_vote && raft->durable.epoch == INT32_MAX)
        return; /* No quorum counts so far: a peer has made it up. */
    if (!pre_vote && raft->durable.epoch == 0 && raft->formation_held)
        return;
    if (raft_lacks_committed(raft)) {
        look_for_leader(raft, now_ms);
        return;
    }
    if (pre_vote) {
        raft_become(raft, RAFT_PROSPECTIVE, raft->durable.epoch, -1, now_ms);
    } else {
        raft_become(raft, RAFT_CANDIDATE, raft->durable.epoch + 1, -1, now_ms);
        raft->durable.voted_id = raft->config.node_id;
        raft->durable.voted_directory = raft->config.directory;
        raft->save = true;
    }
    for (size_t i = 0; i < raft->voters.count; i++) {
        struct raft_voter *voter = &raft->voters.items[i];
        voter->granted = voter->refused = false;
        if (voter->id != raft->config.node_id)
            raft_send(raft, voter, RAFT_VOTE, pre_vote);
    }
    raft_on_vote_reply(raft, now_ms, raft->config.node_id, raft->durable.epoch, true, pre_vote);
}

/* The leader that this node follows has resigned, or his process has ended. */
static bool has_left(const struct raft *raft)
{
    return raft->durable.leader_id == raft->gone_id && raft->durable.epoch == raft->gone_epoch;
}

void raft_tick(struct raft *raft, int64_t now_ms)
{
    if (now_ms < raft->deadline_ms)
        return;
    switch (raft->role) {
    case RAFT_FORMING: raft_forming_tick(raft, now_ms); return;
    case RAFT_LEADER: raft_lead_tick(raft, now_ms); return;
    default: break;
    }
    bool gone = has_left(raft);
    if (raft->role == RAFT_FOLLOWER && !gone && !raft->slept && raft_is_late(raft, now_ms)) {
        /* It did not listen. If the leader was halted too, as on one machine, he has only now spoken again.
         */
        raft->slept = true;
        raft->deadline_ms = now_ms + raft->config.fetch_ms;
        return;
    }
    if (raft->role == RAFT_FOLLOWER && !gone) {
        raft->silent_id = raft->durable.leader_id;
        raft->silent_ms = now_ms - raft->config.fetch_ms;
    }
    raft->heard_ms = INT64_MIN;
    /* Thesis 4.2.2: if nobody else has the record that votes this node out, nobody else can win. */
    if (raft_is_voter(raft) || raft->leaving)
        raft_campaign(raft, now_ms, true);
    else
        raft_become(raft, RAFT_UNATTACHED, raft->durable.epoch, -1, now_ms);
}

static bool is_gone(const struct raft *raft, int64_t now_ms, int32_t epoch, int32_t leader_id)
{
    return leader_id == raft->gone_id && epoch == raft->gone_epoch && now_ms < raft->gone_until_ms;
}

void raft_on_epoch(struct raft *raft, int64_t now_ms, int32_t epoch, int32_t leader_id)
{
    if (leader_id < 0)
        leader_id = -1; /* No other would be read again from the disk. */
    if (leader_id == raft->config.node_id)
        leader_id = -1; /* A memory of an earlier life: only a vote of today makes a leader. */
    if (raft->role == RAFT_FORMING) {
        if (epoch > 0 && !raft->durable.lost_disk) {
            /* There is a quorum, and it has not counted on this directory. */
            raft->durable.lost_disk = raft_voter_of(raft, raft->config.node_id) != NULL;
            raft_become(raft, RAFT_UNATTACHED, epoch, -1, now_ms);
        }
        return;
    }
    if (epoch < raft->durable.epoch)
        return;
    if (is_gone(raft, now_ms, epoch, leader_id) || raft_suspects(raft, now_ms, epoch, leader_id))
        leader_id = -1;
    if (epoch > raft->durable.epoch)
        raft_become(raft, leader_id >= 0 ? RAFT_FOLLOWER : RAFT_UNATTACHED, epoch, leader_id, now_ms);
    else if (leader_id >= 0 && raft->role != RAFT_LEADER && raft->durable.leader_id < 0)
        raft_become(raft, RAFT_FOLLOWER, epoch, leader_id, now_ms);
}

/* One of the quorum names this very directory: it was counted in, whatever this node missed. */
void raft_count_in(struct raft *raft, struct uuid directory)
{
    if (!uuid_eq(directory, raft->config.directory) ||
        (raft->role != RAFT_FORMING && !raft->durable.lost_disk))
        return;
    raft->durable.lost_disk = false;
    if (raft->role == RAFT_FORMING)
        raft->role = RAFT_UNATTACHED;
    raft->save = true;
    /* Whom else it heard while it looked for the others may have lost its disk since the quorum formed, and
     * must not be counted in by this one. The log tells, once there is any. */
    for (size_t i = 0; i < raft->voters.count && raft_last_offset(raft) == 0; i++)
        if (raft->voters.items[i].id != raft->config.node_id)
            raft->voters.items[i].directory = UUID_ZERO;
}

enum raft_verdict raft_on_begin(struct raft *raft, int64_t now_ms, int32_t leader_id, int32_t epoch,
                                struct uuid to_directory)
{
    if (!uuid_is_zero(to_directory) && !uuid_eq(to_directory, raft->config.directory))
        return RAFT_NOT_VOTER;
    raft_count_in(raft, to_directory);
    if (epoch < raft->durable.epoch)
        return RAFT_FENCED;
    raft_on_response(raft, leader_id);
    raft_on_epoch(raft, now_ms, epoch, leader_id);
    if (raft->role == RAFT_FOLLOWER && raft->durable.leader_id == leader_id &&
        !is_gone(raft, now_ms, epoch, leader_id))
        raft->heard_ms = now_ms;
    return RAFT_OK;
}

/* The best successor moves at once, the others give it time: two candidates could split the votes. */
static void follow_on(struct raft *raft, int64_t now_ms, int32_t rank)
{
    enum { STEP_MS = 25 };
    raft->gone_id = raft->durable.leader_id;
    raft->gone_epoch = raft->durable.epoch;
    raft->gone_until_ms = now_ms + raft->config.election_ms;
    raft->heard_ms = INT64_MIN;
    raft->deadline_ms = now_ms + (int64_t)rank * STEP_MS;
}

enum raft_verdict raft_on_end(struct raft *raft, int64_t now_ms, int32_t leader_id, int32_t epoch,
                              int32_t rank)
{
    if (epoch < raft->durable.epoch)
        return RAFT_FENCED;
    if (epoch == raft->durable.epoch && raft->role == RAFT_FOLLOWER && raft->durable.leader_id == leader_id)
        follow_on(raft, now_ms, rank);
    return RAFT_OK;
}

void raft_excuse_leader(struct raft *raft, int64_t at_ms)
{
    if (raft->role == RAFT_FOLLOWER && !has_left(raft) && raft->deadline_ms < at_ms + raft->config.fetch_ms)
        raft->deadline_ms = at_ms + raft->config.fetch_ms;
}

void raft_on_saved(struct raft *raft, int64_t took_ms)
{
    enum { MOST_MS = 5000 }; /* More is no measure of the others: this disk hung, or the process. */
    raft->disk_ms = took_ms < MOST_MS ? took_ms : MOST_MS;
    /* Its own time, and the other's: twice, if he becomes the leader. */
    if (raft->role != RAFT_LEADER && raft->role != RAFT_FORMING && !has_left(raft))
        raft->deadline_ms += 3 * raft->disk_ms;
}

void raft_on_leader_gone(struct raft *raft, int64_t now_ms, int32_t leader_id)
{
    if (raft->role != RAFT_FOLLOWER || raft->durable.leader_id != leader_id ||
        is_gone(raft, now_ms, raft->durable.epoch, leader_id))
        return;
    /* Everybody sees the same voters, so the ranks differ without a word. */
    int32_t rank = 0;
    for (size_t i = 0; i < raft->voters.count; i++) {
        int32_t id = raft->voters.items[i].id;
        rank += id != leader_id && id < raft->config.node_id;
    }
    follow_on(raft, now_ms, rank);
}
