/* lead.c - what a leader owes its followers, and when its records are safe; see raft.h. */
#include "raft/raft.h"

#include "common/bugs.h"
#include "common/check.h"

static struct raft_voter *find_replica(struct raft *raft, const struct raft_fetch *fetch)
{
    struct raft_voter *voter = raft_voter_of(raft, fetch->id);
    if (voter && uuid_is_zero(voter->directory))
        voter->directory = fetch->directory; /* It was absent when the quorum formed. */
    if (voter && uuid_eq(voter->directory, fetch->directory))
        return voter;
    struct raft_voter newcomer = {.id = fetch->id, .directory = fetch->directory, .caught_up_ms = -1};
    for (size_t i = 0; i < raft->observers.count; i++) {
        struct raft_voter *observer = &raft->observers.items[i];
        if (observer->id != fetch->id)
            continue;
        if (!uuid_eq(observer->directory, fetch->directory)) /* This one has nothing of what the last had. */
            *observer = newcomer;
        return observer;
    }
    enum { OBSERVERS_MAX = 10000 };
    if (fetch->id < 0 || raft->observers.count >= OBSERVERS_MAX)
        return NULL;
    vec_push(&raft->observers, newcomer);
    return &vec_last(&raft->observers);
}

/*
 * Thesis 3.6.2: the largest offset that a majority has on disk, once that covers a record of this
 * epoch. An older record alone could still be overwritten, however many nodes hold it.
 */
static void advance(struct raft *raft)
{
    int64_t best = -1;
    for (size_t i = 0; i < raft->voters.count; i++) {
        int64_t offset = raft->voters.items[i].end_offset;
        size_t holders = 0;
        for (size_t j = 0; j < raft->voters.count; j++)
            holders += raft->voters.items[j].end_offset >= offset;
        if (holders + has_bug(BUG_MINORITY_COMMITS) >= raft_majority(raft) && offset > best)
            best = offset;
    }
    if (best > raft->epoch_start && best > raft->high_watermark)
        raft->high_watermark = best;
}

void raft_on_flushed(struct raft *raft, int64_t offset)
{
    verify(offset <= raft_last_offset(raft));
    raft->flushed_offset = offset;
    if (raft->role != RAFT_LEADER)
        return;
    struct raft_voter *self = raft_voter_of(raft, raft->config.node_id);
    if (self) /* Or it was voted out, and leads until that is committed. */
        self->end_offset = offset;
    advance(raft);
}

void raft_on_fetch(struct raft *raft, int64_t now_ms, const struct raft_fetch *fetch,
                   struct raft_fetch_answer *answer)
{
    *answer = (struct raft_fetch_answer){0};
    if (fetch->epoch >= 0 && fetch->epoch != raft->durable.epoch) {
        answer->verdict = fetch->epoch < raft->durable.epoch ? RAFT_FENCED : RAFT_UNKNOWN_EPOCH;
        return;
    }
    if (raft->role != RAFT_LEADER) {
        answer->verdict = RAFT_NOT_LEADER;
        return;
    }
    int64_t start = *raft->config.log.start_offset, end = raft_last_offset(raft);
    int32_t start_epoch = *raft->config.log.start_epoch;
    bool tells = start > 0 && fetch->last_epoch >= 0; /* Which epoch its last record is of. */
    /*
     * KIP-630: also when it ends where the log begins, but with another record; and when its last epoch is
     * older than what the log begins with, which no longer knows where that one has ended.
     */
    if (fetch->offset < start || (tells && fetch->last_epoch < start_epoch) ||
        (tells && fetch->offset == start && fetch->last_epoch != start_epoch)) {
        answer->snapshot = true;
    } else if (fetch->offset > start && fetch->last_epoch >= 0) {
        /* KIP-595: compare the ends of the follower's last epoch. */
        struct epoch_start common = epochs_end_of(raft->config.log.epochs, fetch->last_epoch, end);
        bool differs = common.epoch != fetch->last_epoch || common.offset < fetch->offset;
        if (has_bug(BUG_LENGTHS_COMPARED) ? fetch->offset > end : differs) {
            answer->diverged = true;
            /* Elected in this very turn, the leader has no record of an epoch as late as the follower's yet.
             */
            answer->common = common.epoch < 0 ? (struct epoch_start){raft_last_epoch(raft), end} : common;
        }
    }
    /* Who names no epoch asks around, and follows nobody yet. He may know of a later one than this leader. */
    struct raft_voter *replica = fetch->epoch < 0 ? NULL : find_replica(raft, fetch);
    if (!replica)
        return;
    replica->fetched_ms = now_ms;
    if (answer->diverged || answer->snapshot || fetch->offset > end)
        return;
    replica->end_offset = fetch->offset;
    if (fetch->offset == end)
        replica->caught_up_ms = now_ms;
    advance(raft);
}

void raft_on_fetched(struct raft *raft, int64_t now_ms, int32_t leader_id, int64_t high_watermark)
{
    if (raft->role != RAFT_FOLLOWER || raft->durable.leader_id != leader_id)
        return;
    raft->heard_ms = now_ms;
    raft->slept = false;
    raft->deadline_ms = now_ms + raft->config.fetch_ms;
    int64_t end = raft_last_offset(raft);
    int64_t safe = high_watermark < end ? high_watermark : end;
    if (safe > raft->high_watermark)
        raft->high_watermark = safe;
}

/* Brokers are taken away without a word to the quorum. After five minutes, as with Kafka. */
static void forget_observers(struct raft *raft, int64_t now_ms)
{
    enum { OBSERVER_MS = 5 * 60 * 1000 };
    size_t kept = 0;
    for (size_t i = 0; i < raft->observers.count; i++)
        if (now_ms - raft->observers.items[i].fetched_ms < OBSERVER_MS)
            raft->observers.items[kept++] = raft->observers.items[i];
    raft->observers.count = kept;
}

/*
 * Check-quorum: a leader that a majority has left must not believe that it decides (KAFKA-15489). The time in
 * which it did nothing itself says nothing about the others: they get a fetch time-out to speak again.
 */
void raft_lead_tick(struct raft *raft, int64_t now_ms)
{
    int64_t late = raft_is_late(raft, now_ms) ? now_ms - raft->deadline_ms : 0;
    int64_t patience = (int64_t)raft->config.fetch_ms * 3 / 2 + late + 3 * raft->disk_ms;
    size_t present = 0;
    forget_observers(raft, now_ms);
    for (size_t i = 0; i < raft->voters.count; i++) {
        struct raft_voter *voter = &raft->voters.items[i];
        bool self = voter->id == raft->config.node_id;
        bool silent = !self && now_ms - voter->fetched_ms >= patience;
        present += !silent;
        if (!self && !voter->begun)
            raft_send(raft, voter, RAFT_BEGIN, false);
        /* It may have gone on to an epoch of its own. Only when it is asked it can tell, and be followed. */
        voter->begun &= !silent;
    }
    if (present < (has_bug(BUG_LONELY_LEADER) ? 1 : raft_majority(raft)))
        raft_become(raft, RAFT_UNATTACHED, raft->durable.epoch, -1, now_ms);
    else
        raft->deadline_ms = now_ms + (late ? raft->config.fetch_ms : raft->config.fetch_ms / 4);
}

void raft_on_begin_reply(struct raft *raft, int32_t from, int32_t epoch)
{
    struct raft_voter *voter = raft_voter_of(raft, from);
    if (voter && raft->role == RAFT_LEADER && epoch == raft->durable.epoch)
        voter->begun = true;
}

void raft_resign(struct raft *raft, int64_t now_ms)
{
    if (raft->role != RAFT_LEADER)
        return;
    for (size_t i = 0; i < raft->voters.count; i++)
        if (raft->voters.items[i].id != raft->config.node_id)
            raft_send(raft, &raft->voters.items[i], RAFT_END, false);
    raft_become(raft, RAFT_UNATTACHED, raft->durable.epoch, -1, now_ms);
}
