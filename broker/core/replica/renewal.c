/*
 * renewal.c - a replica whose log is no good is fetched anew, or goes on with what is left; see replicas.h.
 *
 * WHY SO WARILY. That the metadata names a leader does not say that he lives, nor that his records are any
 * better. So an empty log never stands where a complete one is counted on, and the old one is kept aside
 * until another replica has shown that it is not needed (aside.h).
 */
#include "broker/core/replica/replicas.h"

#include "broker/base/metadata/directories.h"
#include "broker/core/replica/aside.h"
#include "common/bugs.h"

#include <stdio.h>

/*
 * One that can be read goes only when enough others have its records; and at the beginning of a leader's
 * epoch, as in the middle of one he would go on believing that it has what it had.
 */
static bool is_given_up(const struct partition *partition, bool new_epoch)
{
    return partition->damaged || (new_epoch && partition_is_worthless(partition) &&
                                  partition->state.isr.count >= partition->isr.min);
}

/* By the metadata, this broker has no records of the partition yet. */
static bool is_taken_for_empty(const struct partition *partition, const struct meta_partition *state)
{
    int32_t id = partition->replicas->node_id;
    bool is_blank = ids_has(&state->blank, id) && !assignment_is_in_place(partition);
    return ids_has(&state->adding, id) || (is_blank && !has_bug(BUG_OLD_DISK_TRUSTED));
}

static bool replaces_log(const struct partition *partition)
{
    const struct replicas *replicas = partition->replicas;
    for (size_t i = 0; i < replicas->asides.list.count; i++) {
        const struct aside_manifest *old = &replicas->asides.list.items[i]->manifest;
        if (old->state == ASIDE_REPLACED && old->partition == partition->index &&
            uuid_eq(old->topic_id, partition->topic_id))
            return true;
    }
    return false;
}

/* Its log has begun empty, and has not been in sync since. */
static bool is_first_copy(const struct partition *partition)
{
    const struct meta_partition *state = &partition->state;
    int32_t self = partition->replicas->node_id;
    return is_taken_for_empty(partition, state) || replica_directory_of(state, self).is_filling ||
           (!meta_counts_on(state, self) && replaces_log(partition));
}

/*
 * Records that the metadata does not expect here were moved away and back unseen, or are on a disk that
 * returned after its replacement was in sync. Compaction elsewhere has not waited for them (clean_filter.h).
 * Nor has it for a first copy, which may have values from one leader whose tombstones the next has removed.
 */
static void note_outdated(struct partition *partition, const struct meta_partition *before, bool new_epoch)
{
    int32_t self = partition->replicas->node_id;
    bool became_blank = ids_has(&partition->state.blank, self) && !ids_has(&before->blank, self);
    bool is_unexpected = is_taken_for_empty(partition, &partition->state) &&
                         (became_blank || (new_epoch && !is_taken_for_empty(partition, before)));
    if (!is_first_copy(partition))
        partition->outdated = false;
    else if (is_unexpected || before->leader != partition->state.leader)
        partition->outdated = partition->log && partition->log->end_offset > 0;
}

bool partition_must_renew(const struct partition *partition)
{
    const struct settings *settings = partition->replicas->settings;
    return partition->outdated && partition->log &&
           topic_setting_has(settings, str_of(partition->topic), "cleanup.policy", "compact");
}

enum renewal { RENEW_NOT, RENEW_CORRUPT, RENEW_REASSIGNED, RENEW_OLD_DISK };

static const char *const renewal_messages[] = {
    [RENEW_CORRUPT] = "fetching a corrupt replica again from the leader",
    [RENEW_REASSIGNED] =
        "fetching a compacted replica again from the start, because it is being reassigned to this broker",
    [RENEW_OLD_DISK] = "fetching a compacted replica again from the start, because this broker's disk was "
                       "replaced and its log may have missed tombstones",
};

static void start_over(struct partition *partition, enum renewal why)
{
    char name[PARTITION_NAME];
    struct replicas *replicas = partition->replicas;
    snprintf(name, sizeof name, "%s-%d", partition->home, partition->index);
    aside_replace_log(partition, false);
    partition->number = ++replicas->next_number; /* As in partition_change_dir(). */
    partition->flushing = false;
    partition->outdated = false;
    log_event(replicas->logger, LOG_WARN, "replica", renewal_messages[why],
              "topic=%s partition=%d leader=%d kept_meanwhile=%s", partition->topic, partition->index,
              partition->state.leader, partition->former ? partition->former : "-");
    replicas_note_gone(replicas, name);
    partition_begin_log(partition, true);
}

static enum renewal find_renewal(const struct partition *partition, bool new_epoch)
{
    const struct meta_partition *state = &partition->state;
    int32_t self = partition->replicas->node_id;
    bool is_outdated = new_epoch && partition_must_renew(partition);

    /* The controller elects no blank replica, even if it is one of the last that were eligible. */
    if (ids_has(&state->blank, self) && partition_must_renew(partition) &&
        (new_epoch || is_taken_for_empty(partition, state)))
        return RENEW_OLD_DISK;
    if (meta_counts_on(state, self) && !has_bug(BUG_DAMAGED_COUNTS))
        return RENEW_NOT;
    if (is_given_up(partition, new_epoch))
        return RENEW_CORRUPT;
    if (!is_outdated)
        return RENEW_NOT;
    return ids_has(&state->adding, self) ? RENEW_REASSIGNED : RENEW_CORRUPT;
}

bool partition_renew(struct partition *partition, const struct meta_partition *before)
{
    const struct meta_partition *state = &partition->state;
    bool new_epoch = before->leader != state->leader || before->leader_epoch != state->leader_epoch;
    note_outdated(partition, before, new_epoch);
    if (partition->role != PARTITION_FOLLOWER || ids_has(&state->offline, state->leader))
        return false;

    enum renewal why = find_renewal(partition, new_epoch);
    if (why != RENEW_NOT)
        start_over(partition, why);
    return why != RENEW_NOT;
}

/* As with any cut, the checkpoint comes down first. */
void partition_salvage(struct partition *partition)
{
    char name[PARTITION_NAME], path[SEGMENT_PATH_MAX];
    snprintf(name, sizeof name, "%s-%d", partition->home, partition->index);
    snprintf(path, sizeof path, "%s/%s", partition->dir->path, name);
    map_remove_str(&partition->dir->offsets[CHECKPOINT_RECOVERY], str_of(name));
    map_remove_str(&partition->dir->offsets[CHECKPOINT_WATERMARK], str_of(name));
    replicas_checkpoint(partition->replicas);
    if (partition->dir->points_unsaved || partition->dir->failed || aside_open_corrupt(partition, name, path))
        return;
    log_event(partition->replicas->logger, LOG_WARN, "replica",
              "recovered a corrupt log up to the corruption; continuing from that offset",
              "topic=%s partition=%d end=%lld", partition->topic, partition->index,
              (long long)partition->log->end_offset);
}

/* No blank replica is elected while this one may have records, so this one has to be electable. */
static bool are_others_blank(const struct meta_partition *state, int32_t self)
{
    for (int32_t i = 0; i < state->replicas.count; i++)
        if (state->replicas.ids[i] != self && !ids_has(&state->blank, state->replicas.ids[i]))
            return false;
    return true;
}

bool partition_is_unreadable(const struct partition *partition)
{
    const struct meta_partition *state = &partition->state;
    int32_t self = partition->replicas->node_id;
    return !partition->log && partition->damaged && !partition->dir->failed &&
           (meta_counts_on(state, self) || are_others_blank(state, self));
}

bool partition_damage_is_news(const struct partition *partition)
{
    const struct meta_partition *state = &partition->state;
    const struct image *image = partition->replicas->settings->image;
    int32_t self = partition->replicas->node_id;
    if (!partition_is_unreadable(partition))
        return meta_damaged(state) == self;
    /* So an operator chooses among several by stopping the others. */
    return !state->damaged ||
           (image_broker_alive(image, self) && !image_broker_alive(image, meta_damaged(state)));
}
