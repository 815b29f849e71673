/* proposals.c - see proposals.h. */
#include "tests/sim/replica/proposals.h"

#include "tests/sim/controller/decisions.h"
#include "tests/sim/excuses.h"
#include "tests/sim/replica/fetch_offsets.h"

struct proposal_key {
    struct place place;
    int32_t partition_epoch, replica;
};

static intptr_t open_proposals(const struct world *world, struct proposal_key key)
{
    return (intptr_t)map_get(&world->truth->proposals, &key, sizeof key);
}

static void count_proposal(const struct world *world, struct uuid topic_id,
                           const struct alter_partition_request_partition *sent, int change)
{
    for (int32_t i = 0; i < sent->new_isr_with_epochs.count; i++) {
        struct proposal_key key = {{topic_id, sent->partition_index},
                                   sent->partition_epoch,
                                   sent->new_isr_with_epochs.items[i].broker_id};
        intptr_t count = open_proposals(world, key) + change;

        verify(count >= 0);
        if (count)
            map_put(&world->truth->proposals, &key, sizeof key, (void *)count);
        else
            map_remove(&world->truth->proposals, &key, sizeof key);
    }
}

static void check_joiner(const struct machine *leader, struct place place,
                         const struct alter_partition_request_partition *sent, int32_t member)
{
    int32_t id = sent->new_isr_with_epochs.items[member].broker_id;
    const struct world *world = leader->world;
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    const struct meta_partition *state = decisions_partition(world, place);
    if (history && history->topic == world->plan.lossy_topic)
        return; /* Its history has ended: see rare/last_losses.c. */
    if (!history || !state || state->partition_epoch != sent->partition_epoch || ids_has(&state->isr, id))
        return;

    /* A mirror's cut can raise the high watermark above all followers: see mirror.h. */
    int64_t fetched = fetch_offsets_highest_of(world, place, sent->leader_epoch, id,
                                               sent->new_isr_with_epochs.items[member].broker_epoch);
    if (fetched < history->end && !excused(history->mirrored, "P6: the partition is mirrored"))
        world_fail(world, "P6", "%s: %s proposes n%d, which has fetched %lld of %lld committed records",
                   history->name, leader->host, id, (long long)fetched, (long long)history->end);
}

static void note_proposal(const struct machine *leader, struct uuid topic_id,
                          const struct alter_partition_request_partition *sent)
{
    for (int32_t i = 0; i < sent->new_isr_with_epochs.count; i++)
        check_joiner(leader, (struct place){topic_id, sent->partition_index}, sent, i);
    count_proposal(leader->world, topic_id, sent, 1);
}

void proposals_on_request(const struct machine *leader, const struct alter_partition_request *request)
{
    for (int32_t t = 0; t < request->topics.count; t++)
        for (int32_t p = 0; p < request->topics.items[t].partitions.count; p++)
            note_proposal(leader, request->topics.items[t].topic_id,
                          &request->topics.items[t].partitions.items[p]);
}

void proposals_on_response(const struct world *world, const struct alter_partition_request *request,
                           const struct alter_partition_response *response)
{
    for (int32_t t = 0; !response->error_code && t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct alter_partition_request_partition *sent =
                &request->topics.items[t].partitions.items[p];
            int16_t error = response->topics.items[t].partitions.items[p].error_code;
            if (error == KE_INELIGIBLE_REPLICA || error == KE_INVALID_REQUEST)
                count_proposal(world, request->topics.items[t].topic_id, sent, -1);
        }
}

bool proposals_include(const struct world *world, const struct meta_partition *state, int32_t id)
{
    struct proposal_key key = {{state->topic_id, state->index}, state->partition_epoch, id};
    return open_proposals(world, key) > 0;
}
