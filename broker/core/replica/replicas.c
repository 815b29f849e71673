/* replicas.c - which replicas there are, and their roles, as the metadata has it; see replicas.h. */
#include "broker/core/replica/replicas.h"

#include "broker/base/metadata/min_isr.h"
#include "broker/base/metadata/recovery.h"
#include "broker/core/replica/aside.h"
#include "broker/core/replica/backed_up.h"
#include "broker/core/replica/mirrored.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/strays.h"
#include "broker/core/replica/tiered.h"
#include "broker/core/replica/whole_image.h"
#include "common/bugs.h"

#include <stdio.h>

struct partition *replicas_find(const struct replicas *replicas, struct uuid topic_id, int32_t index)
{
    struct partition *partition = replicas_peek(replicas, topic_id, index);
    if (partition && partition->loop != CONTROL_LOOP)
        partition_pause(partition);
    return partition;
}

struct partition *replicas_find_named(const struct replicas *replicas, struct str topic, int32_t index)
{
    const struct topic *found = image_topic(replicas->settings->image, topic);
    return found ? replicas_find(replicas, found->id, index) : NULL;
}

struct partition *replicas_find_any(const struct replicas *replicas, struct str topic, int32_t index)
{
    const struct topic *found = image_any_topic(replicas->settings->image, topic);
    return found ? replicas_find(replicas, found->id, index) : NULL;
}

const struct topic *replicas_assigned_topic(const struct replicas *replicas, struct uuid topic_id,
                                            int32_t index)
{
    const struct topic *topic = image_topic_by_id(replicas->settings->image, topic_id);
    return topic && index >= 0 && index < topic->partition_count &&
                   ids_has(&topic->partitions[index].replicas, replicas->node_id)
               ? topic
               : NULL;
}

void replicas_free(struct replicas *replicas)
{
    struct partition *partition;
    replicas->on_role = NULL;
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);)
        partition_close(partition);
    journals_free(replicas);
    backlog_free(replicas);
    renames_free(replicas);
    retention_wait_free_groups(replicas);
    checkpoint_waits_free(replicas);
    assignments_free(replicas);
    replicas_stop_jobs(replicas);
    map_free(&replicas->partitions);
    map_free(&replicas->wanted_dirs);
    map_free(&replicas->futures);
    map_free(&replicas->gone);
    map_free(&replicas->missing);
    strays_free(replicas);
    aside_free(replicas);
    map_free(&replicas->traffics.topics);
}

/* ---- roles ---- */

/*
 * Somebody has removed its directory. If it led with an empty log, the others would empty theirs. So it is
 * opened in its old place, where the checkpoint says what it lacks: it is damaged, and fetched anew.
 */
static struct partition *create_missing(struct replicas *replicas, const struct topic *topic, int32_t index)
{
    char name[PARTITION_NAME];
    snprintf(name, sizeof name, "%s-%d", topic->name, index);
    struct log_dir *dir = map_remove_str(&replicas->missing, str_of(name));
    if (!dir)
        return NULL;
    struct partition *partition = partition_add(replicas, dir, str_of(topic->name), topic->id, index);
    partition_begin_log(partition, false);
    partition->damaged = !partition->log && !partition->waiting && !dir->failed;
    return partition;
}

static struct str home_of(const struct plog *log)
{
    const char *name = strrchr(log->dir, '/') + 1;
    return (struct str){name, (int32_t)(strrchr(name, '-') - name)};
}

static struct partition *create_empty(struct replicas *replicas, struct log_dir *dir,
                                      const struct topic *topic, int32_t index, struct plog *log)
{
    struct partition *partition = partition_add(replicas, dir, str_of(topic->name), topic->id, index);
    partition->replaced = ids_has(&topic->partitions[index].offline, replicas->node_id);
    if (log) /* The topic may have been renamed while the log was created. */
        renames_set_home(partition, home_of(log));
    if (log)
        partition->created = partition_take_log(partition, (struct opened_log){.log = log}) == OK;
    else
        partition_begin_log(partition, true);
    return partition;
}

static struct partition *create(struct replicas *replicas, const struct topic *topic, int32_t index)
{
    struct log_dir *dir = replicas_choose_dir(replicas, topic->name, index),
                   *failed = replicas_failed_dir(replicas);
    /* What is missing after a start may lie where nobody can look: an empty log must not take its place. */
    const struct meta_partition *state = &topic->partitions[index];
    /* One that is only on its way here has nothing to lose, and its move would never end. */
    bool coming = ids_has(&state->adding, replicas->node_id) && !meta_counts_on(state, replicas->node_id);
    if (failed && !replicas->settled && !coming)
        return partition_add(replicas, failed, str_of(topic->name), topic->id, index);
    if (!dir)
        return NULL;
    struct partition *partition = assignment_add_absent(replicas, topic, index);
    if (!partition)
        partition = create_missing(replicas, topic, index);
    return partition ? partition : create_empty(replicas, dir, topic, index, NULL);
}

/*
 * After a recovery of the quorum no other replica may be left that could lead. Its high watermark may lag,
 * and would hide acknowledged records and group offsets until min.insync.replicas are back.
 */
static bool is_last_survivor(const struct partition *partition)
{
    const struct meta_partition *state = &partition->state;
    const struct plog *log = partition->log;

    return state->unclean_epoch > 0 && state->isr.count == 1 && state->eligible.count == 0 &&
           epochs_at(&log->epochs, log->end_offset - 1) < state->unclean_epoch &&
           image_recovery(partition->replicas->settings->image).ms > 0;
}

void partition_lead(struct partition *partition)
{
    struct replicas *replicas = partition->replicas;
    bool new_epoch = partition->role != PARTITION_LEADER || partition->isr.self != replicas->node_id ||
                     partition->isr.epoch_start < 0;
    partition->role = PARTITION_LEADER;
    if (new_epoch && partition->log) {
        if (has_bug(BUG_LEADER_CUTS) && plog_cut_end(partition->log, partition->isr.high_watermark))
            return;
        if (has_bug(BUG_UNCLEAN_EMPTIES) && partition->state.recovering && partition_begin_at(partition, 0))
            return;
        partition->isr.epoch_start = partition->log->end_offset;
        partition->old_watermark = 0;
        if (is_last_survivor(partition))
            partition->isr.high_watermark = partition->log->end_offset;
        if (partition->mirror.phase != PHASE_COPYING)
            plog_begin_epoch(partition->log, partition->state.leader_epoch);
    }
    isr_set(&partition->isr, &partition->state, replicas->node_id, new_epoch, env_now(replicas->env));
}

static void take_state(struct partition *partition, const struct meta_partition *state, uint32_t rank,
                       const struct replica_defaults *defaults)
{
    struct replicas *replicas = partition->replicas;
    if (partition->state.partition_epoch > state->partition_epoch) {
        if (!partition->configured)
            partition_configure_with(partition, defaults);
        return;
    }
    if (!partition->ranked) {
        partition->rank = rank;
        partition->ranked = true;
        partition_place(partition);
    }
    bool same_leader =
        partition->state.leader == state->leader && partition->state.leader_epoch == state->leader_epoch;
    bool known = same_leader && partition->state.partition_epoch == state->partition_epoch;
    const struct meta_partition before = partition->state;
    bool moved_in = partition->moves_in;
    partition->state = *state;
    partition->isr.min = min_isr_of(partition->isr.min_config, state);
    if (!same_leader)
        checkpoint_drop_limits(partition);
    if (!known)
        partition->retry_ms = 0; /* An ISR change may have been refused for lack of this state. */
    bool renewed = assignment_take_state(partition);
    moving_take_state(partition);
    mirrored_take_phase(partition);
    if (known && partition->role == PARTITION_LEADER) {
        /* A snapshot tells it again. What this leader has proposed since may have been accepted, and counts.
         */
    } else if (state->leader == replicas->node_id) {
        if (!same_leader && partition->role == PARTITION_LEADER)
            partition->role = PARTITION_IDLE; /* A new epoch starts from scratch. */
        if (partition->damaged && ids_has(&state->offline, replicas->node_id))
            partition_salvage(partition);
        partition->outdated = false;
        partition_lead(partition);
    } else {
        partition->role = state->leader >= 0 ? PARTITION_FOLLOWER : PARTITION_IDLE;
        partition->isr.epoch_start = -1;
        renewed |= partition_renew(partition, &before);
    }
    tiered_take_state(partition);
    backed_up_refresh(partition);
    if (partition->configured) /* A change of settings is a record of its own. */
        partition_touch(partition);
    else
        partition_configure_with(partition, defaults);
    bool is_offline = !partition->log && !partition->assignment.is_absent;
    replicas->offline_changed |= ids_has(&state->offline, replicas->node_id) != is_offline ||
                                 partition_damage_is_news(partition) ||
                                 (is_offline && state->leader == replicas->node_id);
    assignment_review(partition);
    replicas->logs_untold |= !known && meta_needs_logs(state);
    if (!same_leader || renewed || moved_in != partition->moves_in)
        partition_tell_role(partition);
}

void replicas_create_in(struct replicas *replicas, struct log_dir *dir, const struct topic *topic,
                        int32_t index, uint32_t rank, struct plog *log)
{
    verify(replicas->settled);
    verify(!replicas_find(replicas, topic->id, index));
    struct partition *partition = create_empty(replicas, dir, topic, index, log);
    take_state(partition, &topic->partitions[index], rank, NULL);
    /* AlterReplicaLogDirs may have arrived since `dir` was chosen. */
    struct log_dir *wanted = replicas_wanted_dir(replicas, topic->name, index);
    if (wanted && wanted != dir && partition->log && !dir->failed)
        partition_start_move(partition, wanted);
}

/*
 * An internal topic is not split, however long its first replicas took. FindCoordinator names this broker at
 * once, and some clients report the NOT_COORDINATOR that they would get for a missing partition.
 */
static bool completes_internal_topic(const struct replicas *replicas, const struct topic *topic,
                                     int32_t index)
{
    if (!topic_is_internal(str_of(topic->name)) || index >= replicas->backlog.slice_max ||
        backlog_has_work_below(replicas, INT64_MAX))
        return false;
    while (index-- > 0) {
        const struct partition *earlier = replicas_peek(replicas, topic->id, index);
        if (earlier)
            return earlier->number == replicas->next_number; /* It is the latest replica. */
    }
    return false;
}

void replicas_apply_update(struct replicas *replicas, const struct replica_update *update,
                           const struct replica_defaults *defaults)
{
    const struct meta_partition *state = update->state;
    struct partition *partition = update->partition;
    uint32_t rank = update->rank;
    if (!ids_has(&state->replicas, replicas->node_id) ||
        (has_bug(BUG_REMOVED_EARLY) && ids_has(&state->removing, replicas->node_id))) {
        if (partition)
            aside_remove_replica(partition, aside_is_current(replicas, &partition->state), false);
        return;
    }
    if (partition) {
        take_state(partition, state, rank, defaults);
        return;
    }

    const struct topic *topic = image_topic_by_id(replicas->settings->image, state->topic_id);
    bool is_absent = directory_is_recorded(replica_directory_of(state, replicas->node_id)) &&
                     !backlog_has_creation(replicas, state->topic_id, state->index);
    bool is_internal = topic_is_internal(str_of(topic->name));
    if (is_absent || backlog_admit(replicas, is_internal) ||
        completes_internal_topic(replicas, topic, state->index))
        partition = create(replicas, topic, state->index);
    else
        backlog_add_creation(replicas, state->topic_id, state->index, rank);
    if (partition)
        take_state(partition, state, rank, defaults);
}

void replicas_update(struct replicas *replicas, const struct meta_partition *state)
{
    struct replica_update update = {.state = state,
                                    .partition = replicas_find(replicas, state->topic_id, state->index)};
    update.rank = replicas_draw_rank(replicas, state);
    replicas_pause_all(replicas);
    replicas_apply_update(replicas, &update, NULL);
}

void replicas_topic_gone(struct replicas *replicas, const struct topic *topic)
{
    replicas_return_ranks(replicas, topic);
    aside_topic_deleted(replicas, topic->id);
    for (int32_t i = has_bug(BUG_REPLICA_SURVIVES); i < topic->partition_count; i++) {
        struct partition *partition = replicas_find(replicas, topic->id, i);
        if (partition)
            partition_remove(partition);
    }
}

void replicas_broker_back(struct replicas *replicas, int32_t id)
{
    struct partition *partition;
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);)
        if (partition->role == PARTITION_LEADER && ids_has(&partition->state.replicas, id) &&
            !ids_has(&partition->state.isr, id))
            partition_touch(partition);
}

void replicas_settle(struct replicas *replicas)
{
    while (!list_empty(&replicas->touched)) {
        struct list *link = replicas->touched.next;
        struct partition *partition = container_of(link, struct partition, touched);
        list_unlink(link);
        partition->is_touched = false;
        replicas->checkpoint_due = true;
        partition_settle(partition);
    }
    if (loops_exist(replicas->loops))
        replicas_settle_paused(replicas);
    if (!list_empty(&replicas->isr_queue) && replicas->on_isr)
        replicas->on_isr(replicas);
    if (replicas->offline_changed && replicas->on_offline)
        replicas->on_offline(replicas);
}

void replicas_dir_failed(struct replicas *replicas, struct log_dir *dir, enum err err)
{
    if (dir->failed || replicas_defer_dir_failure(replicas, dir, err))
        return;
    replicas_pause_all(replicas);
    dir->failed = true;
    if (replicas->on_dir_failed)
        replicas->on_dir_failed(replicas, dir, err);
    struct partition *partition;
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);)
        if (partition->dir == dir)
            partition_touch(partition); /* Its log is closed when the turn ends: callers may be using it. */
}
