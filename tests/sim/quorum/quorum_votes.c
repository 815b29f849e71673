/*
 * quorum_votes.c - epochs, votes and elections (R1, R2, R8, R13); see quorum.h.
 *
 *   R2  a directory's epoch and vote are durable before they take effect, and are never taken back
 *   R8  no node starts an epoch while a majority is in contact with a leader; a leader without a majority
 *       steps down; observers do not vote
 *   R13 a replacement disk does not vote until a voter set names it; a node of another cluster is rejected
 *       with that reason and leaves no trace, also on an empty disk with a cluster.id; one without that id
 *       cannot detect it, but ignores requests for another directory
 */
#include "tests/sim/quorum/quorum.h"

#include "tests/sim/excuses.h"

enum { FETCH_WAIT_MS_MAX = 500 }; /* A fetch that waits counts again when it is answered. */

struct oath *quorum_votes_oath(struct quorum_truth *truth, int machine, struct uuid directory)
{
    struct oath *oath = map_get(&truth->oaths, &directory, sizeof directory);
    if (!oath) {
        oath = mem_alloc(sizeof *oath);
        *oath = (struct oath){.machine = machine, .voted_id = -1};
        map_put(&truth->oaths, &directory, sizeof directory, oath);
    }
    return oath;
}

/* R1: also of a leader who was never seen as one, everybody has heard the same. */
static void check_leader(const struct sight *sight)
{
    const struct raft_durable *now = &sight->raft->durable;
    if (now->leader_id < 0)
        return;
    while (sight->truth->leaders.count <= (size_t)now->epoch)
        vec_push(&sight->truth->leaders, 0);
    int32_t *leader = &sight->truth->leaders.items[now->epoch];
    if (*leader && *leader != now->leader_id)
        world_fail(sight->world, "R1", "%s takes n%d for the leader of epoch %d, and that is n%d",
                   sight->machine->host, now->leader_id, now->epoch, *leader);
    *leader = now->leader_id;
}

/* ---- what a directory has promised ---- */

/* R13: a disk that came in the place of another has not its promises, and no vote until the log names it. */
static void check_right(const struct sight *sight, const struct oath *own)
{
    const struct oath *other;
    if (sight->machine->number > sight->world->plan.controllers)
        world_fail(sight->world, "R8", "%s votes, and is no controller", sight->machine->host);
    for (size_t at = 0; !own->named && map_next(&sight->truth->oaths, &at, &other);)
        if (other != own && other->machine == own->machine && other->epoch > 0)
            world_fail(sight->world, "R13", "%s votes in epoch %d with a disk that the quorum never took in",
                       sight->machine->host, sight->raft->durable.epoch);
}

/* R2. What a node could not write down yet it tells nobody; check_election() sees to that. */
static void check_oath(const struct sight *sight)
{
    const struct raft *raft = sight->raft;
    const struct raft_durable *now = &raft->durable;
    const char *host = sight->machine->host;
    struct seat self = {sight->machine->number, raft->config.directory};
    struct oath *oath = quorum_votes_oath(sight->truth, self.id, self.directory);
    if (now->epoch < oath->epoch)
        world_fail(sight->world, "R2", "%s has gone back from epoch %d to %d", host, oath->epoch, now->epoch);
    if (now->epoch == oath->epoch && oath->voted_id >= 0 && now->voted_id != oath->voted_id)
        world_fail(sight->world, "R2", "%s has voted for %d in epoch %d, and now says %d", host,
                   oath->voted_id, now->epoch, now->voted_id);
    if (raft->save || (now->epoch == oath->epoch && now->voted_id == oath->voted_id))
        return;
    if (now->voted_id >= 0)
        check_right(sight, oath);
    const struct inode *dir = quorum_platter(sight, self);
    int64_t epoch = quorum_platter_says(dir, "leaderEpoch"), voted_id = quorum_platter_says(dir, "votedId");
    if (epoch != now->epoch || voted_id != now->voted_id)
        world_fail(sight->world, "R2", "%s is in epoch %d with a vote for %d; its platter says %lld and %lld",
                   host, now->epoch, now->voted_id, (long long)epoch, (long long)voted_id);
    oath->epoch = now->epoch;
    oath->voted_id = now->voted_id;
}

/* R2: the votes that made a leader are on their platters, unless the voters have gone on to a later epoch. */
static void check_election(const struct sight *sight)
{
    struct seats seats;
    size_t votes = 0;
    int32_t epoch = sight->raft->durable.epoch;
    vote_calls_check_majority(sight, epoch, false);
    quorum_voters_of(sight, &seats);
    for (size_t i = 0; i < seats.count; i++) {
        const struct inode *dir = quorum_platter(sight, seats.list[i]);
        int64_t theirs = quorum_platter_says(dir, "leaderEpoch");
        votes += theirs > epoch ||
                 (theirs == epoch && quorum_platter_says(dir, "votedId") == sight->machine->number);
    }
    if (votes <= seats.count / 2 &&
        !excused(seats.count == 1, "R2: the only voter may lead before its vote is durable"))
        world_fail(sight->world, "R2",
                   "%s leads in epoch %d, and %zu of %zu voters have a vote for it on disk",
                   sight->machine->host, epoch, votes, seats.count);
}

/* ---- R8: who is heard stays, and who hears nobody goes ---- */

static int64_t in_world_us(const struct sight *sight, int64_t own_ms)
{
    return own_ms * 1000 + sight->machine->born_us;
}

/* Could it have been without a leader at some moment of this turn, and until when can it not? */
static void note_hearing(const struct sight *sight, bool changed)
{
    const struct raft *raft = sight->raft;
    struct last_turn *last = sight->last;
    if (changed || sight->world->now_us >= last->led_until_us || raft->gone_until_ms != last->gone_until_ms)
        last->unled_us = sight->world->now_us;
    last->led_until_us = raft->role == RAFT_LEADER ? INT64_MAX : 0;
    if (raft->role == RAFT_FOLLOWER && raft->heard_ms != INT64_MIN) {
        int64_t until_ms = raft->heard_ms + sight->world->plan.leader_ms;
        last->led_until_us = in_world_us(sight, until_ms < raft->deadline_ms ? until_ms : raft->deadline_ms);
    }
}

/* The answer to a question of an earlier round may still come, and counts. */
static void note_asking(const struct sight *sight)
{
    int64_t oldest_ms = process_now_ms(sight->machine->process);
    for (size_t i = 0; i < sight->quorum->peers.count; i++) {
        int64_t asked_ms = peer_asked_ms(&sight->quorum->peers.items[i]->peer);
        oldest_ms = asked_ms < oldest_ms ? asked_ms : oldest_ms;
    }
    sight->last->asked_us = in_world_us(sight, oldest_ms);
}

/* It has begun an epoch: so a majority was without a leader at some time since it has asked them. */
static void check_candidate(const struct sight *sight)
{
    const struct raft *raft = sight->raft;
    int64_t now_us = sight->world->now_us;
    int64_t since_us = sight->last->asked_us ? sight->last->asked_us : now_us;
    size_t willing = 0;
    vote_calls_check_majority(sight, raft->durable.epoch - 1, true);
    for (size_t i = 0; i < raft->voters.count; i++) {
        const struct last_turn *voter = &sight->truth->last[raft->voters.items[i].id];
        willing += voter == sight->last || now_us >= voter->led_until_us || voter->unled_us >= since_us;
    }
    if (willing <= raft->voters.count / 2)
        world_fail(sight->world, "R8", "%s begins epoch %d, though %zu of %zu voters hear a leader",
                   sight->machine->host, raft->durable.epoch, raft->voters.count - willing,
                   raft->voters.count);
}

void quorum_votes_time_writes(const struct sight *sight)
{
    struct last_turn *last = sight->last;
    int64_t now_ms = process_now_ms(sight->machine->process) + 1;
    if (last->writing_ms && now_ms - last->writing_ms > last->slowest_write_ms)
        last->slowest_write_ms = now_ms - last->writing_ms;

    if (!sight->quorum->writer.write)
        last->writing_ms = 0;
    else if (!last->writing_ms)
        last->writing_ms = now_ms;
}

static size_t count_heard(const struct sight *sight, int64_t within_ms)
{
    const struct raft *raft = sight->raft;
    int64_t now_ms = process_now_ms(sight->machine->process);
    size_t present = 0;
    for (size_t i = 0; i < raft->voters.count; i++)
        present += raft->voters.items[i].id == sight->machine->number ||
                   (now_ms - raft->voters.items[i].fetched_ms <= within_ms &&
                    sight->machine->heard_us[raft->voters.items[i].id] >=
                        in_world_us(sight, now_ms - within_ms - FETCH_WAIT_MS_MAX));
    return present;
}

/*
 * It waits one and a half fetch time-outs and looks four times in one. While it was halted does not count. It
 * also allows for three writes of quorum-state on the other voters, by the time that its own took.
 */
static void check_following(const struct sight *sight)
{
    const struct raft *raft = sight->raft;
    struct last_turn *last = sight->last;
    int64_t now_ms = process_now_ms(sight->machine->process),
            most_ms = 2 * (int64_t)sight->world->plan.leader_ms;
    if (last->role != RAFT_LEADER ||
        excused(now_ms - last->deadline_ms > sight->world->plan.leader_ms / 8, "R8: a leader was paused"))
        last->awake_ms = now_ms;
    if (now_ms - last->awake_ms <= most_ms)
        return;

    size_t present = count_heard(sight, most_ms);
    if (present <= raft->voters.count / 2 &&
        !excused(count_heard(sight, most_ms + 3 * last->slowest_write_ms) > raft->voters.count / 2,
                 "R8: a leader whose disk is slow waits longer for its followers"))
        world_fail(sight->world, "R8", "%s goes on leading, and has heard %zu of %zu voters in %lld ms",
                   sight->machine->host, present, raft->voters.count, (long long)most_ms);
}

void quorum_votes_watch(const struct sight *sight)
{
    const struct raft *raft = sight->raft;
    const struct last_turn *last = sight->last;
    const struct raft_durable *now = &raft->durable, *before = &last->durable;
    bool changed = !last->seen || raft->role != last->role || now->epoch != before->epoch ||
                   now->leader_id != before->leader_id || now->voted_id != before->voted_id;
    if (changed || last->unsaved) {
        check_leader(sight);
        check_oath(sight);
    }
    if (last->seen && now->epoch > before->epoch && now->voted_id == sight->machine->number)
        check_candidate(sight);
    if (changed && raft->role == RAFT_PROSPECTIVE && last->role != RAFT_PROSPECTIVE)
        note_asking(sight);
    if (changed && raft->role == RAFT_LEADER)
        check_election(sight);
    if (raft->role == RAFT_LEADER)
        check_following(sight);
    note_hearing(sight, changed);
}
