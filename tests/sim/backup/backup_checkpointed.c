/*
 * backup_checkpointed.c - V15: the group offsets in the brokers' checkpoints; see backup.h.
 *
 *   V15 a checkpoint has each group's last offsets from before its time, or later ones, and none of an
 * aborted transaction. A restore that has to use them takes none that is older than the last checkpoint
 * before the cut, and none that a transaction has committed after the cut
 */
#include "broker/core/replica/ownership.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"

struct claim { /* What offsets of one partition of __consumer_offsets have to be. */
    const char *source;
    struct place place;
    int64_t due_ms;          /* They lack no commit from before this time. */
    int64_t transactions_ms; /* They have none that a transaction has written after this time. */
    const struct cut *cut;   /* They are limited to its topics and ends. NULL: they are not. */
};

/* A coordinator's state is ahead of what is committed, and may never be. Here all of this epoch's is. */
static bool has_committed_all(const struct world *world, struct place place, int32_t leader_epoch)
{
    const struct topic *topic = image_topic_by_id(brokers_image(world), place.topic_id);
    const struct meta_partition *state = topic_partition(topic, place.index);
    const struct node *node =
        state && state->leader > 0 ? broker_node(&world->machines[state->leader]) : NULL;
    const struct partition *partition =
        node ? replicas_peek(&node->replicas, place.topic_id, place.index) : NULL;

    return partition && partition->log && partition->role == PARTITION_LEADER &&
           partition->state.leader_epoch == leader_epoch &&
           partition->isr.high_watermark == partition->log->end_offset;
}

static int64_t offset_of(const struct claim *claim, const struct noted_commit *commit, struct place place)
{
    if (commit->offset < 0 || !uuid_eq(commit->topic_id, place.topic_id))
        return -1;
    if (!claim->cut)
        return commit->offset;

    const struct cut_partition *known = cut_partition_of(claim->cut, place.topic_id, place.index);
    int64_t end = known ? known->end : 0;
    return commit->offset < end ? commit->offset : end;
}

static bool is_allowed(const struct world *world, const struct claim *claim,
                       const struct noted_commits *commits, struct place place, int64_t found)
{
    const struct history *history = map_get(&world->truth->partitions, &claim->place, sizeof claim->place);
    const struct noted_log *noted = backup_log_of(world, claim->place);

    for (size_t i = commits->all.count; i-- > 0;) {
        const struct noted_commit *commit = &commits->all.items[i];
        const struct noted_batch *batch = &noted->batches.items[commit->batch];
        bool is_transactional = batch->producer_id >= 0;
        if (history->batches.items[commit->batch].fate != FATE_COMMITTED ||
            (is_transactional && batch->at_ms > claim->transactions_ms))
            continue;

        if (offset_of(claim, commit, place) == found)
            return true;
        if ((is_transactional ? noted->batches.items[batch->marker].at_ms : batch->at_ms) < claim->due_ms)
            return false;
    }
    return found == -1;
}

static void check_claim(struct restoring *self, const struct claim *claim,
                        const struct checkpoint_groups *groups)
{
    const struct world *world = self->world;
    const struct image *image = brokers_image(world);
    const struct noted_log *noted = backup_log_of(world, claim->place);
    struct map found = {0};

    for (size_t i = 0; i < groups->offsets.count; i++) {
        struct checkpoint_offset *offset = &groups->offsets.items[i];
        const struct topic *topic = image_topic_by_id(image, offset->topic_id);
        if (!topic)
            continue;

        struct str name = backup_commits_name(&self->arena, offset->group, topic->id, offset->index);
        if (!map_get_str(&noted->commits, name))
            world_fail(world, "V15", "%s has \"%.*s\", which was never committed", claim->source,
                       STR_ARG(name));
        map_put_str(&found, name, offset);
    }

    const struct noted_commits *commits;
    struct str name;
    for (size_t at = 0; map_next_key(&noted->commits, &at, &name, &commits);) {
        const struct topic *topic = image_topic_by_id(image, commits->topic_id);
        const struct checkpoint_offset *offset = map_get_str(&found, name);
        if (!topic ||
            (claim->cut &&
             !topic_partition(image_topic_by_id(claim->cut->settings.image, topic->id), commits->index)))
            continue;

        int64_t value = offset ? offset->offset : -1;
        if (!is_allowed(world, claim, commits, (struct place){topic->id, commits->index}, value))
            world_fail(world, "V15", "%s has %lld for \"%.*s\", which is not its offset at %lld or later",
                       claim->source, (long long)value, STR_ARG(name), (long long)claim->due_ms);
    }
    map_free(&found);
}

static int64_t due_ms_of(const struct world *world, const struct checkpoint_stamp *stamp)
{
    int64_t ms = stamp->confirmed_ms < stamp->written_ms ? stamp->confirmed_ms : stamp->written_ms;
    return ms - world->plan.skew_ms;
}

/* Returns the due time of the last one before the cut, of those that it could check; 0: there is none. */
static int64_t check_checkpoints(struct restoring *self, struct place place)
{
    const struct world *world = self->world;
    const struct checkpoint_set *set = self->cut->set;
    int64_t last_due_ms = 0;

    for (size_t i = 0; i < set->checkpoints.count; i++) {
        const struct tier_checkpoint *checkpoint = &set->checkpoints.items[i].content;
        for (size_t g = 0; g < checkpoint->groups.count; g++) {
            const struct checkpoint_groups *groups = &checkpoint->groups.items[g];
            if (groups->index != place.index ||
                excused(!has_committed_all(world, place, groups->leader_epoch),
                        "V15: a checkpoint may have offsets that are not committed"))
                continue;

            struct claim claim = {"a checkpoint", place, due_ms_of(world, &checkpoint->stamp), INT64_MAX,
                                  NULL};
            check_claim(self, &claim, groups);
            if (checkpoint->stamp.written_ms < self->cut->cut_ms && claim.due_ms > last_due_ms)
                last_due_ms = claim.due_ms;
        }
    }
    return last_due_ms;
}

/* The restore chooses again, as if no partition of __consumer_offsets had a backup that fits the cut. */
static void choose_without_backup(struct restoring *self, struct restore_draft *draft, struct uuid topic_id)
{
    struct cut_partition *known;
    for (int32_t i = 0; (known = cut_partition_of(self->cut, topic_id, i)); i++)
        known->is_doubtful = true;

    if (!restore_groups_choose(self->restore, draft))
        world_fail(self->world, "V1", "a restore cannot choose the group offsets of the checkpoints");
}

void backup_check_checkpointed(struct restoring *self, struct restore_draft *draft)
{
    const struct world *world = self->world;
    const struct topic *topic = image_topic(self->cut->settings.image, STR(BACKUP_OFFSETS_TOPIC));
    size_t next = draft->plan.locals.groups.count;
    if (!topic)
        return;

    choose_without_backup(self, draft, topic->id);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct checkpoint_groups *chosen = &(struct checkpoint_groups){0};
        if (next < draft->plan.locals.groups.count && draft->plan.locals.groups.items[next].index == i)
            chosen = &draft->plan.locals.groups.items[next++];

        struct claim claim = {
            .source = "a restore from checkpoints", .place = {topic->id, i}, .cut = self->cut};
        claim.due_ms = check_checkpoints(self, claim.place);
        claim.transactions_ms = backup_latest_time_of(world, self->cut->cut_ms) + world->plan.skew_ms;
        if (claim.due_ms)
            check_claim(self, &claim, chosen);
    }
}
