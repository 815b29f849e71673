/* cut_shares.c - see cut_shares.h. */
#include "broker/services/restore/cut_shares.h"

#include "broker/coordinators/share/ledger.h"
#include "common/minmax.h"
#include "protocol/list_offsets.h"

#include <stdlib.h>

struct shares_version { /* One partition of __share_group_state in one checkpoint. */
    const struct checkpoint_groups *shares;
    const struct checkpoint_stamp *stamp;
};

typedef VEC(struct shares_version) version_list;

struct share_history { /* Of one group in one partition, since the checkpoint that stands for the cut. */
    int64_t lowest;
    bool was_listed;  /* That checkpoint has it. */
    bool had_read;    /* That checkpoint has a start offset for it. */
    bool has_configs; /* The restored metadata is from after its first read. */
};

static void lower_to(int64_t *number, int64_t most)
{
    *number = min_of(most, *number);
}

/* Renewals show that the content was still the same at a later time. */
static int64_t current_until(const struct checkpoint_stamp *stamp)
{
    return max_of(stamp->confirmed_ms, stamp->written_ms);
}

/* ---- what the checkpoints say of the groups ---- */

static int compare_versions(const void *a, const void *b)
{
    const struct shares_version *first = a;
    const struct shares_version *second = b;
    if (first->shares->leader_epoch != second->shares->leader_epoch)
        return first->shares->leader_epoch > second->shares->leader_epoch ? -1 : 1;
    return (first->stamp->written_ms < second->stamp->written_ms) -
           (first->stamp->written_ms > second->stamp->written_ms);
}

/* The newest comes first. */
static version_list list_versions(const struct checkpoint_set *set, int32_t index)
{
    version_list versions = {0};

    for (size_t c = 0; c < set->checkpoints.count; c++) {
        const struct tier_checkpoint *state = &set->checkpoints.items[c].content;
        for (size_t i = 0; i < state->shares.count; i++)
            if (state->shares.items[i].index == index)
                vec_push(&versions, ((struct shares_version){&state->shares.items[i], &state->stamp}));
    }

    if (versions.count)
        qsort(versions.items, versions.count, sizeof *versions.items, compare_versions);
    return versions;
}

static void take_version(struct cut_shares *self, const struct shares_version *version, bool stands_for_cut)
{
    const struct cut *cut = self->cut;
    bool has_configs = version->stamp->metadata_offset <= cut->stamp.metadata_offset ||
                       version->stamp->written_ms + cut_margin(cut) < cut->stamp.confirmed_ms;
    uint8_t key[SHARE_KEY_MAX];

    for (size_t i = 0; i < version->shares->offsets.count; i++) {
        const struct checkpoint_offset *offset = &version->shares->offsets.items[i];
        size_t size = share_map_key((struct share_id){offset->group, offset->topic_id, offset->index}, key);
        struct share_history *history = map_get(&self->histories, key, size);
        if (!history) {
            history = arena_zalloc(&self->arena, sizeof *history);
            history->lowest = offset->offset;
            map_put(&self->histories, key, size, history);
        }

        history->was_listed |= stands_for_cut;
        if (offset->offset < 0)
            continue;

        lower_to(&history->lowest, offset->offset);
        history->had_read |= stands_for_cut;
        history->has_configs |= has_configs;
    }
}

/*
 * The time of the broker's last state before the cut; 0: it has none that counts. Those from before the
 * backup may have been written without share groups, and those of its first two rounds before its
 * coordinators loaded.
 */
static int64_t last_state_ms(const struct cut *cut, int32_t broker_id)
{
    int64_t since_ms = image_backup_since_ms(cut->settings.image);
    int64_t first_ms = INT64_MAX;
    int64_t last_ms = 0;

    for (size_t i = 0; i < cut->set->checkpoints.count; i++) {
        const struct loaded_checkpoint *loaded = &cut->set->checkpoints.items[i];
        if (loaded->name.broker_id != broker_id || loaded->content.kind != CHECKPOINT_STATE)
            continue;

        lower_to(&first_ms, loaded->content.stamp.written_ms);
        if (!last_ms && loaded->content.stamp.written_ms < cut->cut_ms)
            last_ms = current_until(&loaded->content.stamp);
    }

    bool counts = since_ms && last_ms > since_ms && last_ms - first_ms >= cut->stamp.interval_ms / 2;
    return counts ? last_ms : 0;
}

static int64_t earliest_last_state_ms(const struct cut *cut)
{
    int64_t earliest_ms = cut->cut_ms;

    for (size_t i = 0; i < cut->set->writers.count; i++)
        lower_to(&earliest_ms, last_state_ms(cut, cut->set->writers.items[i]));
    return earliest_ms;
}

/* A restore to a time has the groups of the checkpoints just before and after it, also for a deleted topic.
 */
static const struct checkpoint_groups *join_versions(struct cut_shares *self,
                                                     const struct shares_version *versions, size_t count)
{
    struct checkpoint_groups *joined = arena_zalloc(&self->arena, sizeof *joined);
    size_t most = versions[0].shares->offsets.count + versions[count - 1].shares->offsets.count;
    struct map seen = {0};
    uint8_t key[SHARE_KEY_MAX];
    joined->offsets.items = arena_alloc(&self->arena, (most + 1) * sizeof *joined->offsets.items);
    verify(count <= 2);

    for (size_t v = 0; v < count; v++)
        for (size_t i = 0; i < versions[v].shares->offsets.count; i++) {
            const struct checkpoint_offset *offset = &versions[v].shares->offsets.items[i];
            size_t size =
                share_map_key((struct share_id){offset->group, offset->topic_id, offset->index}, key);
            if (!map_put(&seen, key, size, joined))
                joined->offsets.items[joined->offsets.count++] = *offset;
        }

    map_free(&seen);
    return joined;
}

static void take_state_partition(struct cut_shares *self, int32_t index)
{
    const struct cut *cut = self->cut;
    version_list versions = list_versions(cut->set, index);
    size_t last = 0;
    if (!versions.count)
        return;

    while (last + 1 < versions.count && versions.items[last].stamp->written_ms >= cut->cut_ms)
        last++;

    /* If every broker has a state from before the cut, and none has this partition, it is new. */
    const struct shares_version *oldest = &versions.items[last];
    bool is_late = oldest->stamp->written_ms >= cut->cut_ms;
    int64_t absent_ms = is_late ? earliest_last_state_ms(cut) : 0;
    size_t first = 0;
    if (cut->is_past && last > 0)
        first = is_late ? last : last - 1;
    for (size_t i = first; i <= last; i++)
        take_version(self, &versions.items[i], i == last && !absent_ms);

    if (is_late && !absent_ms && oldest->shares->offsets.count && oldest->stamp->written_ms > self->late_ms)
        self->late_ms = oldest->stamp->written_ms;
    lower_to(&self->unread_ms, absent_ms ? absent_ms : current_until(oldest->stamp));
    self->newest[index] = cut->is_past ? join_versions(self, &versions.items[first], last + 1 - first)
                                       : versions.items[0].shares;
    vec_free(&versions);
}

/* ---- what they say of the partitions ---- */

static void note_uploaded(struct cut_shares *self, struct partition_key key, int64_t offset)
{
    int64_t *end = map_get(&self->uploaded, &key, sizeof key);
    if (!end) {
        end = arena_zalloc(&self->arena, sizeof *end);
        map_put(&self->uploaded, &key, sizeof key, end);
    }
    *end = max_of(offset, *end);
}

static void take_uploads(struct cut_shares *self, const struct tier_checkpoint *state)
{
    for (size_t i = 0; i < state->backups.count; i++) {
        const struct checkpoint_backup *entry = &state->backups.items[i];
        note_uploaded(self, (struct partition_key){entry->topic_id, entry->index},
                      backup_stable_end(&entry->state));
    }

    for (size_t i = 0; i < state->partitions.count; i++) {
        const struct checkpoint_partition *entry = &state->partitions.items[i];
        note_uploaded(self, (struct partition_key){entry->topic_id, entry->index},
                      entry->state.head.stable_end);
    }
}

void cut_shares_init(struct cut_shares *self, const struct cut *cut, int32_t partition_count)
{
    *self = (struct cut_shares){.cut = cut, .unread_ms = INT64_MAX};
    self->newest = arena_zalloc(&self->arena, (size_t)partition_count * sizeof(void *));
    for (int32_t index = 0; index < partition_count; index++)
        take_state_partition(self, index);

    for (size_t i = 0; self->histories.count && i < cut->set->checkpoints.count; i++) {
        const struct tier_checkpoint *state = &cut->set->checkpoints.items[i].content;
        if (state->stamp.written_ms <= self->unread_ms - cut_margin(cut))
            take_uploads(self, state);
    }
}

void cut_shares_free(struct cut_shares *self)
{
    map_free(&self->histories);
    map_free(&self->uploaded);
    arena_free(&self->arena);
}

/* ---- the start offsets ---- */

static const struct share_history *history_of(const struct cut_shares *self,
                                              const struct checkpoint_offset *offset, int32_t index)
{
    uint8_t key[SHARE_KEY_MAX];
    size_t size = share_map_key((struct share_id){offset->group, offset->topic_id, index}, key);
    return map_get(&self->histories, key, size);
}

/* A partition that is added to one of the group's topics is read from its start, whatever the config says. */
static bool began_at_latest(const struct cut_shares *self, const struct checkpoint_offset *offset,
                            const struct share_history *history)
{
    const struct share_history *first = history_of(self, offset, 0);
    if (!history->has_configs || (first && first->was_listed && !history->was_listed))
        return false;

    const char *reset = group_setting(&self->cut->settings, offset->group, "share.auto.offset.reset");
    int64_t back_ms;
    return share_reset_parse(reset, &back_ms) && back_ms == OFFSET_LATEST;
}

struct cut_share_start cut_shares_start(const struct cut_shares *self, const struct checkpoint_offset *offset)
{
    const struct cut_partition *known = cut_partition_of(self->cut, offset->topic_id, offset->index);
    const struct share_history *history = history_of(self, offset, offset->index);
    struct cut_share_start start = {.offset = history->lowest};

    lower_to(&start.offset, known ? known->end : 0);
    if (!known || history->had_read)
        return start;

    const struct partition_key key = {offset->topic_id, offset->index};
    const int64_t *uploaded = map_get(&self->uploaded, &key, sizeof key);
    int64_t first = known->start;
    if (uploaded && *uploaded > first && began_at_latest(self, offset, history))
        first = *uploaded;

    start.is_estimate = first < start.offset;
    lower_to(&start.offset, first);
    return start;
}
