/*
 * final_gap.c - with `lost-tails`, a compacted source's log ends in a gap when its producers have stopped.
 *
 *   L2  a copy passes that gap only for a promotion, and only once it has the last batch before it
 */
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/rare/rare.h"

/*
 * As if a last transaction had been aborted, and compaction had removed it with its marker (KAFKA-17076). A
 * mirror recognises such a gap only after a batch.
 */
void final_gap_add(struct world *world, struct source_partition *partition)
{
    const struct source_batch *last = partition->log.count ? vec_last(&partition->log) : NULL;
    bool has_last = last && !last->removed && last->next > partition->start;
    if (!has_last || source_stable_offset(partition) < partition->end || partition->history > 1)
        return;

    /* That takes 5 s on one loop, and some plans change the number of loops more often than that, for ever.
     */
    if (world->plan.loops > 1 && world->plan.uneven_loops)
        return;

    partition->final_gap = partition->end;
    partition->end += 1 + (int64_t)rare_draw(world, SOURCE_RECORDS);
    partition->cleaned_end = partition->end;
    world_say(world, "--- source: %s-%d has no batches from %lld to its end at %lld", partition->topic->name,
              partition->index, (long long)partition->final_gap, (long long)partition->end);
    rare_exercise(world, WITH_LOST_TAILS);
}

void final_gap_check(const struct world *world, const struct source_partition *source, int64_t end,
                     const struct mirrored_topic *topic)
{
    /* A forced promotion writes at any offset. */
    if (!source->final_gap || end <= source->final_gap || source->topic->forced)
        return;

    bool is_promoted = topic->promoting || topic->detached_epoch || topic->promoted_epoch;
    int64_t copied_end = mirror_extent(world, source).highest_end;
    if (!is_promoted || copied_end < source->final_gap)
        world_fail(world, "L2", "%s-%d: a copy goes from %lld past the source's last batch, %s a promotion",
                   source->topic->name, source->index, (long long)copied_end,
                   is_promoted ? "during" : "without");
}
