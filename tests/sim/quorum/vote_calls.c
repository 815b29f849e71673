/*
 * vote_calls.c - elections as the Vote requests and responses show them (R2, R15); see quorum.h.
 *
 *   R15 a node starts an epoch only after it has received a majority of pre-votes, and leads only after a
 *       majority of votes
 */
#include "tests/sim/calls.h"
#include "tests/sim/excuses.h"
#include "tests/sim/quorum/quorum.h"

struct ballot {
    int32_t candidate, epoch, is_pre_vote;
};

/* Returns a bit for each voter whose grant has reached the candidate. */
static uint64_t grants_of(const struct quorum_truth *truth, struct ballot ballot)
{
    return (uintptr_t)map_get(&truth->grants, &ballot, sizeof ballot);
}

static void check_durable(struct world *world, int32_t voter, const struct vote_request_partition *asked)
{
    const struct machine *candidate = &world->machines[asked->replica_id];
    const struct sight sight = {.world = world, .quorum = &broker_node(candidate)->quorum};

    /* Without a directory id it is not known which of two disks has voted. */
    if (excused(uuid_is_zero(asked->voter_directory_id) && world->machines[voter].other_disk.root,
                "R2: either of two disks may have voted"))
        return;

    const struct inode *dir = quorum_platter(&sight, (struct seat){voter, asked->voter_directory_id});
    int64_t epoch = quorum_platter_says(dir, "leaderEpoch");
    bool has_vote = epoch == asked->replica_epoch && quorum_platter_says(dir, "votedId") == asked->replica_id;
    if (epoch <= asked->replica_epoch && !has_vote)
        world_fail(world, "R2", "n%d grants %s its vote in epoch %d, and its disk does not have that vote",
                   voter, candidate->host, asked->replica_epoch);
}

void vote_calls_check(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct vote_request *request = call->request;
    const struct vote_response *response = body;
    (void)arena;
    if (response->topics.count == 0 || !response->topics.items[0].partitions.items[0].vote_granted)
        return;

    const struct vote_request_partition *asked = &request->topics.items[0].partitions.items[0];
    if (!asked->pre_vote)
        check_durable(call->world, request->voter_id, asked);

    struct quorum_truth *truth = call->world->truth->quorum;
    struct ballot ballot = {call->from, asked->replica_epoch, asked->pre_vote};
    uint64_t grants = grants_of(truth, ballot) | (uint64_t)1 << request->voter_id;
    map_put(&truth->grants, &ballot, sizeof ballot, (void *)(uintptr_t)grants);
}

void vote_calls_check_majority(const struct sight *sight, int32_t epoch, bool is_pre_vote)
{
    int32_t self = sight->machine->number;
    uint64_t grants = grants_of(sight->truth, (struct ballot){self, epoch, is_pre_vote});
    struct seats seats;
    size_t count = 0;

    quorum_voters_of(sight, &seats);
    for (size_t i = 0; i < seats.count; i++)
        count += seats.list[i].id == self || (grants >> seats.list[i].id & 1);

    if (count <= seats.count / 2)
        world_fail(sight->world, "R15", "%s goes on with %zu of %zu %s of epoch %d", sight->machine->host,
                   count, seats.count, is_pre_vote ? "pre-votes" : "votes", epoch);
}
