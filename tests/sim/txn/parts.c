/* parts.c - the parts of a transaction of porter.c: what they say, and what the checkers learn of them. */
#include "tests/sim/txn/porter_state.h"

static struct world *world_of(const struct porter *porter)
{
    return porter->member->client.process.world;
}

static struct holding *find_holding(const struct porter *porter, const struct part *part)
{
    struct lane *lane = feed_find(&porter->member->client, part->from.topic_id, part->from.index);
    struct holding *holding = (struct holding *)(void *)lane;
    return lane && holding->owned ? holding : NULL;
}

/* What the member has lost and got again it reads from the last commit on: the next one must not count. */
bool parts_are_outdated(const struct porter *porter)
{
    for (size_t i = 0; i < porter->count; i++) {
        const struct holding *holding = find_holding(porter, &porter->parts[i]);
        if (holding && holding->turn != porter->parts[i].turn)
            return true;
    }
    return false;
}

bool parts_have_lost_input(const struct porter *porter)
{
    const struct world *world = world_of(porter);

    for (size_t i = 0; i < porter->count; i++)
        if (truth_is_deleted(world, porter->parts[i].from) ||
            truth_has_changed(world, porter->parts[i].topic, porter->begun_us))
            return true;
    return false;
}

void parts_settle_commits(struct porter *porter, enum outcome outcome)
{
    for (size_t i = 0; i < porter->count; i++) {
        const struct part *part = &porter->parts[i];
        struct holding *holding = find_holding(porter, part);
        if (part->commit)
            shares_committed(world_of(porter), &porter->name, part->from, part->commit, outcome);
        if (holding && outcome == COMMIT_DONE && holding->turn == part->turn)
            holding->committed = part->next;
    }
    porter->count = 0;
}

const char *porter_output_topic(const struct porter *porter)
{
    return plan_topic(world_of(porter)->plan.topics - 1);
}

void parts_note_written(struct porter *porter, int64_t offset)
{
    const struct world *world = world_of(porter);
    struct part *part = &porter->parts[porter->at];
    struct place output = {porter->output, part->output};
    const struct committed *batch = truth_batch(world, output, offset);
    bool is_there = batch && batch->base == offset && batch->producer_id == porter->producer_id;

    part->copy = (struct written_copy){part->first, part->next, output, offset,
                                       !is_there && truth_has_changed(world, porter_output_topic(porter), 0)};
    porter->sequences[part->output]++;
}

void parts_put_copy(const struct porter *porter, const struct part *part, struct buf *out)
{
    struct copied copied = {.from = part->from};
    struct batch_writer batch = {0};
    put_be64(copied.first, (uint64_t)part->first);
    put_be64(copied.next, (uint64_t)part->next);
    batch_add(&batch, &(struct record_data){.timestamp = world_wall_ms(world_of(porter)),
                                            .key = {(const uint8_t *)&copied.from, sizeof copied.from},
                                            .value = {(const uint8_t *)&copied, sizeof copied}});
    batch_finish(
        &batch,
        &(struct batch_meta){.attributes = (int16_t)(BATCH_TRANSACTIONAL | world_of(porter)->plan.codec),
                             .producer_id = porter->producer_id,
                             .producer_epoch = porter->epoch,
                             .base_sequence = porter->sequences[part->output]},
        out);
    buf_free(&batch.records);
}
