/*
 * aside_copies.c - a truncation waits until its records are set aside; see aside.h.
 *
 * A partition has at most one task. Its copy stays unreported until the log has changed. If the truncation is
 * no longer wanted, as after another election, the log still has the records and the copy is deleted.
 */
#include "broker/core/replica/aside.h"

#include "broker/core/replica/aside_rule.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/strays.h"
#include "broker/core/replica/tiered.h"
#include "common/bugs.h"
#include "common/minmax.h"

#include <stdio.h>

enum { RETRY_MS = 1000, ABANDON_MS = 60000 };

static struct partition_key key_of(const struct aside_task *task)
{
    return (struct partition_key){task->copy.manifest.topic_id, task->copy.manifest.partition};
}

static struct aside_task *find_task(const struct partition *partition)
{
    struct partition_key key = {partition->topic_id, partition->index};
    return map_get(&partition->replicas->asides.tasks, &key, sizeof key);
}

static void free_task(struct aside_task *task)
{
    aside_copy_free(&task->copy);
    mem_free(task);
}

/* ---- the end of a task ---- */

/* Is it still the log that was copied, with all of those records? `partition` may be NULL. */
static bool is_untruncated(const struct aside_task *task, const struct partition *partition)
{
    return partition && partition->log && partition->number == task->partition_number &&
           partition->log->cuts == task->cuts;
}

static void end_task(struct aside_task *task, const struct partition *partition)
{
    struct replicas *replicas = task->replicas;
    const struct aside_copy *copy = &task->copy;
    struct partition_key key = key_of(task);
    verify(!task->is_running);
    map_remove(&replicas->asides.tasks, &key, sizeof key);

    bool is_needless = task->is_deleted || is_untruncated(task, partition);
    if (!task->failure &&
        !(is_needless && aside_delete_dir(replicas, task->dir, copy->path, &copy->manifest)))
        aside_add(replicas, task->dir, copy->path, &copy->manifest);
    free_task(task);
}

void aside_note_truncation(struct partition *partition)
{
    struct aside_task *task = find_task(partition);
    if (task && !task->is_running)
        end_task(task, partition);
}

void aside_review_tasks(struct replicas *replicas)
{
    struct aside_task *task;
    for (size_t at = 0; map_next(&replicas->asides.tasks, &at, &task);) {
        struct partition_key key = key_of(task);
        const struct partition *partition = replicas_peek(replicas, key.id, key.index);
        if (task->is_running || !partition_try_pause(partition))
            continue;

        if (!is_untruncated(task, partition) || env_now(replicas->env) - task->asked_ms >= ABANDON_MS)
            end_task(task, partition);
    }
}

/* A job that is still running frees its task when it ends. */
void aside_free_tasks(struct replicas *replicas)
{
    struct aside_task *task;
    for (size_t at = 0; map_next(&replicas->asides.tasks, &at, &task);) {
        task->replicas = NULL;
        if (!task->is_running)
            free_task(task);
    }
    map_free(&replicas->asides.tasks);
}

/* ---- the copy ---- */

static void note_failure(struct aside_task *task, enum err err)
{
    struct replicas *replicas = task->replicas;
    const struct aside_manifest *manifest = &task->copy.manifest;
    if (err != task->failure)
        log_event(replicas->logger, LOG_ERROR, "replica",
                  "cannot set records aside; the replica neither truncates nor replicates until it can",
                  "topic=%s partition=%d dir=%s bytes=%lld error=\"%s\"", manifest->topic,
                  manifest->partition, task->dir->path, (long long)task->copy.copied_size, err_text(err));
    task->failure = err;
    task->retry_ms = env_now(replicas->env) + RETRY_MS;
}

static void copy_work(struct job *job)
{
    struct aside_task *task = container_of(job, struct aside_task, job);
    task->result = aside_copy_work(&task->copy);
}

static void copy_done(struct job *job)
{
    struct aside_task *task = container_of(job, struct aside_task, job);
    struct replicas *replicas = task->replicas;
    if (!replicas) {
        free_task(task);
        return;
    }

    task->is_running = false;
    task->asked_ms = env_now(replicas->env);
    replicas->asides.copying_size -= task->copy.copied_size;
    if (!task->result) {
        task->failure = OK;
        return;
    }

    /* The directory has its final name if only the last sync failed. */
    if (aside_delete_dir(replicas, task->dir, task->copy.path, &task->copy.manifest))
        replicas_remove_later(replicas, task->copy.draft, 0);
    note_failure(task, task->result);
    if (task->result == ERR_IO)
        replicas_dir_failed(replicas, task->dir, ERR_IO);
}

/* The draft is named like a deleted replica, so the next start removes what a crash leaves of it. */
static void start_copy(struct aside_task *task, struct partition *partition,
                       const struct aside_manifest *manifest)
{
    struct replicas *replicas = partition->replicas;
    struct aside_copy *copy = &task->copy;
    char name[PARTITION_NAME];
    aside_copy_free(copy);
    *copy = (struct aside_copy){.disk = partition->dir->disk, .manifest = *manifest};
    snprintf(name, sizeof name, "%s-%d", partition->home, partition->index);
    strays_path(replicas, partition->dir, name, "delete", copy->draft);
    strays_path(replicas, partition->dir, name, "stray", copy->path);
    snprintf(copy->manifest.directory, sizeof copy->manifest.directory, "%s", strrchr(copy->path, '/') + 1);

    task->dir = partition->dir;
    task->partition_number = partition->number;
    task->cuts = partition->log->cuts;
    task->swaps = partition->log->swaps;

    enum err err = aside_copy_plan(copy, partition->log);
    if (!err)
        err = log_dir_lend_room(task->dir, replicas->asides.copying_size + copy->copied_size);
    if (err) {
        note_failure(task, err);
        if (err == ERR_IO)
            partition_fail_dir(partition, err);
        return;
    }

    task->is_running = true;
    replicas->asides.copying_size += copy->copied_size;
    task->job = (struct job){.work = copy_work, .done = copy_done, .lane = &replicas->asides};
    replicas->env->ops->submit(replicas->env, &task->job);
}

/* ---- the decision ---- */

static bool has_copied(const struct aside_task *task, const struct partition *partition,
                       const struct aside_manifest *wanted)
{
    const struct aside_manifest *copied = &task->copy.manifest;
    return is_untruncated(task, partition) && partition->log->swaps == task->swaps &&
           copied->first_offset <= wanted->first_offset && copied->end_offset == wanted->end_offset &&
           copied->state == wanted->state;
}

static bool is_set_aside(struct partition *partition, const struct aside_manifest *wanted)
{
    struct replicas *replicas = partition->replicas;
    struct aside_task *task = find_task(partition);
    int64_t now = env_now(replicas->env);
    if (task && task->is_running)
        return false;

    if (task && !task->failure) {
        if (has_copied(task, partition, wanted))
            return true;
        end_task(task, partition);
        task = NULL;
    }

    if (!task) {
        struct partition_key key = {partition->topic_id, partition->index};
        task = mem_zalloc(sizeof *task);
        task->replicas = replicas;
        map_put(&replicas->asides.tasks, &key, sizeof key, task);
    }

    task->asked_ms = now;
    if (now >= task->retry_ms)
        start_copy(task, partition, wanted);
    return false;
}

static bool may_have_gaps(const struct partition *partition)
{
    const struct plog *log = partition->log;
    return log->config.compact || log->config.promoted_epoch > 0 || partition->mirror.phase != PHASE_LOCAL;
}

static bool allows(struct partition *partition, int64_t offset, bool is_passed)
{
    static const enum aside_state states[] = {[VERDICT_UNCOMMITTED] = ASIDE_UNCOMMITTED,
                                              [VERDICT_COMPARE] = ASIDE_REPLACED,
                                              [VERDICT_LOST] = ASIDE_LOST};
    const struct plog *log = partition->log;
    const struct meta_partition *state = &partition->state;
    bool is_follower = partition->role == PARTITION_FOLLOWER;
    verify(!loops_on_data_loop(partition->replicas->loops));

    struct aside_manifest wanted = aside_describe(partition, max_of(offset, log->start_offset));
    enum aside_verdict verdict = aside_judge_truncation(
        &(struct aside_facts){.first_offset = wanted.first_offset,
                              .end_offset = wanted.end_offset,
                              .high_watermark = wanted.high_watermark,
                              .first_epoch = epochs_at(&log->epochs, wanted.first_offset),
                              .last_epoch = wanted.last_epoch,
                              .unclean_epoch = state->unclean_epoch,
                              .is_in_sync = is_follower && ids_has(&state->isr, partition->replicas->node_id),
                              .has_appended = log->last_append_ms != 0,
                              .may_have_gaps = is_follower && may_have_gaps(partition),
                              .is_passed = is_passed});
    if (verdict == VERDICT_ERASE)
        return true;

    wanted.state = states[verdict];
    return is_set_aside(partition, &wanted);
}

bool aside_allows_truncation(struct partition *partition, int64_t offset)
{
    return has_bug(BUG_COMMITTED_ERASED) || allows(partition, offset, false);
}

/* The last remote segment ends in the epoch of this log's last record, and not before that record. */
static bool is_in_store(const struct partition *partition)
{
    const struct plog *log = partition->log;
    const struct remote_segment *head = partition->tier ? &partition->tier->state.head : NULL;
    return head && head->end >= log->end_offset && head->last_epoch >= 0 &&
           head->last_epoch == epochs_at(&log->epochs, log->end_offset - 1);
}

bool aside_allows_restart(struct partition *partition)
{
    return is_in_store(partition) || allows(partition, partition->log->start_offset, true);
}
