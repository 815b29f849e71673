/*
 * formation.c - how empty directories become a quorum without a format step.
 *
 * WHY NOT SIMPLY VOTE. A voter that lost its disk has forgotten its promises; if it voted, a record
 * that a majority held could vanish. An empty directory therefore has no vote until it has heard every
 * configured voter and all are as empty as itself: then there is nothing that could be forgotten.
 * Each node asks the others by a pre-vote in epoch 0, which carries its directory id and its empty
 * log. An answer from a later epoch means that a quorum exists: the node then only watches, unless
 * a leader or a candidate calls it by its own directory id (raft_count_in).
 *
 * CONSENT. An operator who gives the cluster's id, as he does to Kafka, says that this may be a new cluster.
 * Then a majority begins when the others have had their time. Whoever comes later is in the set of voters
 * without a directory; it votes once the leader has written down the one with which it came (voters.c).
 */
#include "raft/raft.h"

enum { PROBE_MS = 50, STEP_MS = 30, CONSENT_MS = 5000 };

/* The first in the list stands at once; the rest give it time. */
static void stand_in_turn(struct raft *raft, int64_t now_ms)
{
    size_t rank = 0;
    while (rank < raft->voters.count && raft->voters.items[rank].id != raft->config.node_id)
        rank++;
    raft->deadline_ms = now_ms + (int64_t)rank * STEP_MS;
}

static void form_if_complete(struct raft *raft, int64_t now_ms)
{
    size_t ready = 0;
    for (size_t i = 0; i < raft->voters.count; i++)
        ready += raft->voters.items[i].ready;
    bool late = raft->config.consent && now_ms >= raft->forming_ms + CONSENT_MS;
    if (ready < (late ? raft_majority(raft) : raft->voters.count))
        return;
    if (raft->formation_held && raft->voters.count == 1)
        return; /* Nothing is written, so that it can start again with a config that names the others. */
    raft->save = true;
    raft_become(raft, RAFT_UNATTACHED, 0, -1, now_ms);
    stand_in_turn(raft,
                  now_ms); /* The others may still wait for a word of this node, and a pre-vote is one. */
}

void raft_hold_formation(struct raft *raft, bool held, int64_t now_ms)
{
    raft->formation_held = held;
    if (!held && raft->durable.epoch == 0)
        stand_in_turn(raft, now_ms);
}

void raft_forming_heard(struct raft *raft, int64_t now_ms, const struct raft_vote *vote)
{
    struct raft_voter *voter = raft_voter_of(raft, vote->id);
    /* In a later epoch somebody has voted already, and that may have been this node with its last disk. */
    if (!voter || vote->epoch != 0 || vote->last_offset != 0 || !raft_voter_of(raft, raft->config.node_id))
        return;
    voter->directory = vote->directory;
    voter->ready = true;
    form_if_complete(raft, now_ms);
}

void raft_forming_tick(struct raft *raft, int64_t now_ms)
{
    struct raft_voter *self = raft_voter_of(raft, raft->config.node_id);
    if (!self) { /* Never to be a voter: it looks for the leader. */
        raft_become(raft, RAFT_UNATTACHED, 0, -1, now_ms);
        return;
    }
    self->directory = raft->config.directory;
    self->ready = true;
    for (size_t i = 0; i < raft->voters.count; i++)
        if (raft->voters.items[i].id != raft->config.node_id)
            raft_send(raft, &raft->voters.items[i], RAFT_VOTE, true);
    raft->deadline_ms = now_ms + PROBE_MS;
    form_if_complete(raft, now_ms);
}
