/*
 * renewal.c - a replica whose log is no good is fetched anew, or goes on with what is left; see replicas.h.
 *
 * WHY SO WARILY. That the metadata names a leader does not say that he lives, nor that his records are any
 * better. So an empty log never stands where a complete one is counted on, and the old one is kept aside
 * until another replica has shown that it is not needed.
 */
#include "broker/replica/replicas.h"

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

/* Was it moved away and back unseen? Then compaction elsewhere has not waited for it (clean_filter.h). */
static bool may_lack_deletions(const struct partition *partition, const struct meta_partition *before)
{
    const struct replicas *replicas = partition->replicas;
    return ids_has(&partition->state.adding, replicas->node_id) &&
           !ids_has(&before->adding, replicas->node_id) && partition->log && partition->log->end_offset > 0 &&
           topic_setting_has(replicas->settings, str_of(partition->topic), "cleanup.policy", "compact");
}

static void keep_former(struct partition *partition, const char *name, int64_t watermark)
{
    char path[SEGMENT_PATH_MAX];
    if (replicas_rename_aside(partition->replicas, partition->dir, name, "stray", path))
        return;
    mem_free(partition->former);
    partition->former = mem_copy_text(path, strlen(path));
    partition->former_watermark = watermark;
    partition->former_epoch =
        plog_listed_epoch(partition->dir->disk, partition->replicas->logger, path, watermark - 1);
}

static void start_over(struct partition *partition, bool damaged)
{
    char name[PARTITION_NAME];
    struct replicas *replicas = partition->replicas;
    snprintf(name, sizeof name, "%s-%d", partition->topic, partition->index);
    int64_t watermark = partition->log ? partition->isr.high_watermark
                                       : log_dir_offset(partition->dir, CHECKPOINT_WATERMARK, name, 0);
    partition_close_log(partition);
    partition->number = ++replicas->next_number; /* As in partition_change_dir(). */
    partition->flushing = false;
    if (damaged)
        keep_former(partition, name, watermark);
    else
        replicas_set_aside(replicas, partition->dir, name, false);
    log_event(replicas->logger, LOG_WARN, "replica",
              damaged ? "fetching a corrupt replica again from the leader"
                      : "fetching a compacted replica again from the start, because it is being reassigned "
                        "to this broker",
              "topic=%s partition=%d leader=%d kept_meanwhile=%s", partition->topic, partition->index,
              partition->state.leader, partition->former ? partition->former : "-");
    replicas_note_gone(replicas, name);
    partition_begin_log(partition, true);
}

bool partition_renew(struct partition *partition, const struct meta_partition *before)
{
    const struct meta_partition *state = &partition->state;
    bool new_epoch = before->leader != state->leader || before->leader_epoch != state->leader_epoch;
    if (partition->role != PARTITION_FOLLOWER || ids_has(&state->offline, state->leader) ||
        (meta_counts_on(state, partition->replicas->node_id) && !has_bug(BUG_DAMAGED_COUNTS)))
        return false;
    bool damaged = is_given_up(partition, new_epoch);
    if (!damaged && !(new_epoch && may_lack_deletions(partition, before)))
        return false;
    start_over(partition, damaged);
    return true;
}

/* The last committed record of the former log is not in this one, or a later leader's stands in its place. */
static bool has_lost_former(const struct partition *partition)
{
    const struct plog *log = partition->log;
    return log->end_offset < partition->former_watermark ||
           (partition->former_epoch >= 0 &&
            epochs_at(&log->epochs, partition->former_watermark - 1) > partition->former_epoch);
}

void partition_judge_former(struct partition *partition)
{
    const struct id_list *isr = &partition->state.isr;
    bool in_sync = ids_has(isr, partition->replicas->node_id);
    if (!in_sync &&
        !(partition->dir->full && isr->count >= 2)) /* Without room for both, two others must do. */
        return;
    if (in_sync && has_lost_former(partition))
        log_event(
            partition->replicas->logger, LOG_ERROR, "replica",
            "keeping the log of a corrupt replica: it has committed records that the partition has lost",
            "dir=%s", partition->former);
    else
        replicas_remove_later(partition->replicas, partition->former, 0);
    mem_free(partition->former);
    partition->former = NULL;
}

/* As with any cut, the checkpoint comes down first. */
void partition_salvage(struct partition *partition)
{
    char name[PARTITION_NAME];
    snprintf(name, sizeof name, "%s-%d", partition->topic, partition->index);
    map_remove_str(&partition->dir->offsets[CHECKPOINT_RECOVERY], str_of(name));
    replicas_checkpoint(partition->replicas, true);
    if (partition->dir->points_unsaved || partition->dir->failed || partition_open_log(partition))
        return;
    log_event(partition->replicas->logger, LOG_WARN, "replica",
              "recovered a corrupt log up to the corruption; continuing from that offset",
              "topic=%s partition=%d end=%lld", partition->topic, partition->index,
              (long long)partition->log->end_offset);
}

bool partition_is_unreadable(const struct partition *partition)
{
    const struct meta_partition *state = &partition->state;
    return !partition->log && partition->damaged && !partition->dir->failed &&
           (state->replicas.count == 1 || meta_counts_on(state, partition->replicas->node_id));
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
