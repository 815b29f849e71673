/* arrivals.c - see arrivals.h. */
#include "broker/core/replica/arrivals.h"

#include "broker/core/replica/replicas.h"
#include "common/minmax.h"

#include <stdio.h>

/* The offset up to which the directory's last process is known to have had the log; -1: it names none. */
static int64_t checkpointed_end(const struct log_dir *dir, const char *name)
{
    int64_t flushed = log_dir_offset(dir, CHECKPOINT_RECOVERY, name, -1);
    int64_t committed = log_dir_offset(dir, CHECKPOINT_WATERMARK, name, -1);
    return dir->clean && committed > flushed ? committed : flushed;
}

static bool is_gone_from(const struct log_dir *dir, const char *name)
{
    char path[SEGMENT_PATH_MAX];
    log_dir_path(dir, name, path);
    return path_is_gone(dir->disk, path);
}

/* Other checkpoints may be of an earlier topic with that name, and must not decide where the log starts. */
static bool has_just_left(const struct log_dir *origin, const struct log_dir *dir, const char *name)
{
    bool is_of_last_process = origin->clean && (dir->is_new || origin->broker_epoch == dir->broker_epoch);
    return is_of_last_process && is_gone_from(origin, name);
}

/* Then the entries of `dir` are outdated, and the log does without them. */
static bool was_elsewhere_since(const struct replicas *replicas, const struct log_dir *dir, const char *name)
{
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        const struct log_dir *other = replicas->dirs.items[i];
        bool is_as_recent = other->stamp.stamp >> STAMP_EPOCH_SHIFT >= dir->stamp.stamp >> STAMP_EPOCH_SHIFT;
        if (other != dir && is_as_recent && checkpointed_end(other, name) >= 0 && is_gone_from(other, name))
            return true;
    }
    return false;
}

enum arrival arrivals_examine(const struct replicas *replicas, struct log_dir *dir, const char *name)
{
    if (was_elsewhere_since(replicas, dir, name))
        log_dir_forget(dir, name);

    bool lists_all_logs = dir->clean || dir->is_new;
    if (!lists_all_logs || checkpointed_end(dir, name) >= 0)
        return ARRIVAL_NONE;

    for (size_t i = 0; i < replicas->dirs.count; i++) {
        const struct log_dir *origin = replicas->dirs.items[i];
        if (checkpointed_end(origin, name) < 0)
            continue;

        if (has_just_left(origin, dir, name))
            log_dir_copy_offsets(dir, origin, name);
        return ARRIVAL_FROM_DIR;
    }
    return ARRIVAL_UNKNOWN;
}

bool arrivals_has_foreign_offsets(const struct log_dir *dir, const char *name, struct uuid topic_id)
{
    return checkpoint_is_of_other_topic(&dir->offsets[CHECKPOINT_START], name, topic_id);
}

enum arrival arrivals_drop_foreign_offsets(const struct replicas *replicas, struct log_dir *dir,
                                           const char *name, struct uuid topic_id)
{
    log_dir_forget(dir, name);
    enum arrival arrival = arrivals_examine(replicas, dir, name);

    /* Those that it has just taken from another directory may be foreign too. */
    if (arrivals_has_foreign_offsets(dir, name, topic_id))
        log_dir_forget(dir, name);
    return arrival;
}

static const struct log_dir *find_recorded_dir(const struct partition *partition)
{
    const struct replicas *replicas = partition->replicas;
    struct replica_directory recorded = replica_directory_of(&partition->state, replicas->node_id);

    for (size_t i = 0; i < replicas->dirs.count; i++) {
        const struct log_dir *dir = replicas->dirs.items[i];
        if (!dir->failed && directory_may_be(recorded, assignment_number_of(replicas, dir)))
            return dir;
    }
    return NULL;
}

/* During a move the metadata names several directories, and the log may be in the one that is absent. */
static bool are_recorded_dirs_here(const struct partition *partition)
{
    const struct replicas *replicas = partition->replicas;
    struct replica_directory recorded = replica_directory_of(&partition->state, replicas->node_id);
    int count = 0;

    for (size_t i = 0; i < replicas->dirs.count; i++) {
        const struct log_dir *dir = replicas->dirs.items[i];
        count += !dir->failed && directory_may_be(recorded, assignment_number_of(replicas, dir));
    }
    return count > recorded.last - recorded.first;
}

/* -1: no directory knows. */
static int64_t end_in_absent_dir(const struct replicas *replicas, const char *name)
{
    intptr_t most = 0;
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        intptr_t end_plus_one = (intptr_t)map_get_str(&replicas->dirs.items[i]->ends_elsewhere, str_of(name));
        most = max_of(end_plus_one, most);
    }
    return most - 1;
}

bool arrivals_accept(const struct partition *partition)
{
    if (!partition->log)
        return false;

    /* Only an operator can have elected it, and has accepted what it lacks. */
    if (partition->state.leader == partition->replicas->node_id)
        return true;

    char name[PARTITION_NAME];
    snprintf(name, sizeof name, "%s-%d", partition->home, partition->index);
    const struct log_dir *recorded = are_recorded_dirs_here(partition) ? find_recorded_dir(partition) : NULL;
    int64_t end = recorded ? checkpointed_end(recorded, name) : end_in_absent_dir(partition->replicas, name);
    if (!recorded && (end < 0 || partition->assignment.arrival != ARRIVAL_UNKNOWN))
        return false;

    /* A log that an earlier process has found too short stays blank when those checkpoints are gone. */
    if (end < 0)
        return !ids_has(&partition->state.blank, partition->replicas->node_id);
    return partition_figures(partition).end_offset >= end;
}

enum err arrivals_save_ends(const struct replicas *replicas, const struct log_dir *dir)
{
    VEC(struct checkpoint_entry) ends = {0};
    const struct partition *partition;
    if (replicas->dirs.count == 1)
        return OK;

    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);)
        if (partition->dir != dir && partition->log)
            vec_push(&ends, ((struct checkpoint_entry){partition->home, partition->index,
                                                       partition_figures(partition).end_offset, UUID_ZERO}));

    enum err err = log_dir_save_ends_elsewhere(dir, ends.items, ends.count);
    vec_free(&ends);
    return err == ERR_FULL ? OK : err;
}
