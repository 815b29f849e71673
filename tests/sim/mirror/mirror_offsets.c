/*
 * mirror_offsets.c - see mirror_offsets.h.
 *
 *   L6  a group's offset here is one that it committed at the source, or a lower one without an epoch; it is
 *       never beyond the copied records, is the source's last after a planned promotion, and does not
 *       replace a commit of a group that has moved
 */
#include "tests/sim/mirror/mirror_offsets.h"

#include "tests/sim/excuses.h"
#include "tests/sim/mirror/mirror.h"

#include <stdlib.h>

/* ---- the source ---- */

/* Commits are numbered from 1; 0: that side has no acknowledged one. */
static size_t last_commit(const struct source_partition *partition, bool here)
{
    for (size_t number = partition->commits.count; number > 0; number--) {
        const struct source_commit *commit = &partition->commits.items[number - 1];
        if (commit->here == here && commit->acknowledged)
            return number;
    }
    return 0;
}

/* It mostly reads on, and is sometimes reset. After a forced promotion it still runs. */
void mirror_offsets_step(struct world *world, struct source_partition *partition)
{
    if (!plan_has(&world->plan, WITH_MIRRORED_OFFSETS) || partition->group_stopped ||
        partition->topic->stopped || world->quiet || world_draw(world, 4))
        return;

    int64_t stable = source_stable_offset(partition);
    int64_t offset = world_draw(world, 8) ? stable : world_between(world, partition->start, stable);
    size_t last = last_commit(partition, false);
    if (last && partition->commits.items[last - 1].offset == offset)
        return;

    vec_push(&partition->commits,
             ((struct source_commit){.offset = offset, .epoch = partition->epoch, .acknowledged = true}));
    partition->group_stopped = world_draw(world, 8) == 0;
    world_say(world, "source: commit %zu of %s-%d is %lld%s", partition->commits.count,
              partition->topic->name, partition->index, (long long)offset,
              partition->group_stopped ? ", the last one" : "");
}

void mirror_offsets_respond(const struct world *world, struct arena *arena,
                            struct offset_fetch_response *response)
{
    wire_array(arena, &response->topics, offset_fetch_response_topic, world->source->topic_count);
    for (int t = 0; t < world->source->topic_count; t++) {
        const struct source_topic *topic = &world->source->topics[t];
        struct offset_fetch_response_topic *told = &response->topics.items[t];

        told->name = str_of(topic->name);
        wire_array(arena, &told->partitions, offset_fetch_response_partition, topic->partition_count);
        told->partitions.count = 0;
        for (int32_t p = 0; p < topic->partition_count; p++) {
            size_t number = last_commit(&topic->partitions[p], false);
            if (!number)
                continue;

            const struct source_commit *commit = &topic->partitions[p].commits.items[number - 1];
            told->partitions.items[told->partitions.count++] = (struct offset_fetch_response_partition){
                p, commit->offset, commit->epoch, arena_printf(arena, "%zu", number), KE_NONE};
        }
    }
}

/* ---- this cluster ---- */

struct str mirror_offsets_commit(struct source_partition *partition, int64_t offset, struct arena *arena)
{
    vec_push(&partition->commits, ((struct source_commit){.offset = offset, .epoch = -1, .here = true}));
    partition->commit_in_flight = partition->commits.count - 1;
    return arena_printf(arena, "%zu", partition->commits.count);
}

/* Each judge yields what is wrong, or NULL. A commit whose response was lost may arrive at any time. */
static const char *judge_own(const struct world *world, const struct source_partition *partition,
                             size_t number, int64_t offset)
{
    const struct source_commit *commit = &partition->commits.items[number - 1];

    if (commit->acknowledged && number < last_commit(partition, true))
        return "has lost a commit that was made here";
    if (offset > commit->offset ||
        (offset < commit->offset && !excused(mirror_extent(world, partition).was_cut,
                                             "L6: the mirror has once truncated the partition")))
        return "has another offset than it committed here";
    return NULL;
}

static const char *judge_copy(const struct world *world, const struct source_partition *partition,
                              size_t number, const struct offset_fetch_response_partition *told,
                              bool promoted)
{
    struct mirror_extent extent = mirror_extent(world, partition);
    size_t last = last_commit(partition, false);
    int64_t offset = told->committed_offset;

    if (last_commit(partition, true))
        return "has the source's offset in place of one that it committed here";
    if (promoted && !partition->topic->forced && last) {
        int64_t left_at = partition->commits.items[last - 1].offset;
        if (offset != (left_at < partition->end ? left_at : partition->end))
            return "does not go on where it stopped before a planned promotion";
    }
    if (!number)
        return offset < 0 ? NULL : "has an offset that it never committed";

    /* Until its records are here, the group has the end of the copy, without an epoch. */
    const struct source_commit *commit = &partition->commits.items[number - 1];
    if (offset > commit->offset)
        return "skips records that it has not read at the source";
    if (told->committed_leader_epoch >= 0 &&
        (offset != commit->offset || told->committed_leader_epoch != commit->epoch))
        return "has an offset or an epoch that it never committed";
    if (offset > extent.highest_end || (promoted && offset > extent.own_start))
        return "is beyond the copied records, and skips those that are produced here";
    return NULL;
}

bool mirror_offsets_check(struct world *world, const struct source_partition *partition,
                          const struct offset_fetch_response_partition *told, bool promoted)
{
    char text[24] = "";
    if (told->metadata.size > 0)
        text_join(text, sizeof text, told->metadata, "");
    size_t number = strtoul(text, NULL, 10);
    const char *problem;

    if (number > partition->commits.count)
        problem = "has metadata that it never committed";
    else if (number && partition->commits.items[number - 1].here)
        problem = judge_own(world, partition, number, told->committed_offset);
    else
        problem = judge_copy(world, partition, number, told, promoted);
    if (problem)
        world_fail(world, "L6", "%s-%d: the group %s (offset %lld, commit %zu)", partition->topic->name,
                   partition->index, problem, (long long)told->committed_offset, number);

    if (!number)
        return promoted;

    const struct source_commit *commit = &partition->commits.items[number - 1];
    if (!commit->here)
        world_exercise(world, WITH_MIRRORED_OFFSETS);
    return promoted || commit->here ||
           (partition->group_stopped && number == last_commit(partition, false) &&
            told->committed_offset == commit->offset);
}
