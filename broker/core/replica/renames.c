/* renames.c - see renames.h. */
#include "broker/core/replica/replicas.h"

#include "broker/core/replica/aside.h"
#include "broker/core/replica/ownership.h"
#include "common/marks.h"
#include "storage/plog_changes.h"
#include "storage/plog_rename.h"

#include <stdio.h>

enum { BATCH_MAX = 256, RETRY_MS = 1000, POLL_MS = 5, POLLS_MAX = 200, FLUSH_DELAY_MS = 4 * POLL_MS };

enum batch_state { BATCH_NOTING, BATCH_RENAMING, BATCH_SYNCING };

struct rename_entry {
    struct partition_key key;
    uint64_t first_number;
    char *other_home; /* It is held. Until the rename it is the new name, and then the old one. */
    char *path;       /* Of the directory after the rename; NULL: that has not begun. */
};

struct rename_batch {
    struct job job;
    struct checkpoint_wait checkpoint;
    struct replicas *replicas;
    struct log_dir *dir;
    enum batch_state state;
    int polls;
    enum err err; /* Of the job. */
    size_t count;
    struct rename_entry entries[BATCH_MAX];
};

struct dir_name {
    char text[PARTITION_NAME];
};

static struct dir_name dir_name_of(const char *home, int32_t index)
{
    struct dir_name name;
    (void)snprintf(name.text, sizeof name.text, "%s-%d", home, index);
    return name;
}

static void wake_after(struct replicas *replicas, int64_t ms)
{
    timer_set(replicas->timers, &replicas->renames.timer, env_now(replicas->env) + ms);
}

/* ---- held names ---- */

static intptr_t holders_of(const struct replicas *replicas, const char *name)
{
    return (intptr_t)map_get_str(&replicas->renames.held, str_of(name));
}

static void set_holders(struct replicas *replicas, const char *name, intptr_t count)
{
    struct map *held = &replicas->renames.held;
    verify(count >= 0);

    if (count > 0)
        map_put_str(held, str_of(name), (void *)count); /* NOLINT(performance-no-int-to-ptr) */
    else
        map_remove_str(held, str_of(name));
    if (held->count == 0)
        map_free(held);
}

void renames_hold(struct replicas *replicas, const char *name)
{
    set_holders(replicas, name, holders_of(replicas, name) + 1);
}

void renames_release(struct replicas *replicas, const char *name)
{
    set_holders(replicas, name, holders_of(replicas, name) - 1);
}

struct reserved_name renames_choose_home(const struct replicas *replicas, struct str topic, struct uuid id,
                                         int32_t index)
{
    struct reserved_name home;
    text_join(home.text, sizeof home.text, topic, "");

    bool is_held =
        replicas->renames.held.count > 0 && holders_of(replicas, dir_name_of(home.text, index).text);
    mark_if(is_held, "undelete", "a new replica finds the name of its directory held");
    return is_held ? reserved_name_of(topic, id) : home;
}

/* ---- the two names of a replica ---- */

static bool is_due(const struct partition *partition)
{
    return strcmp(partition->home, partition->topic) != 0;
}

void renames_leave(struct partition *partition)
{
    struct partition_key key = {partition->topic_id, partition->index};
    if (!is_due(partition))
        return;

    map_remove(&partition->replicas->renames.due, &key, sizeof key);
    renames_release(partition->replicas, dir_name_of(partition->home, partition->index).text);
}

/* `field` is one of the two names. */
static void set_name(struct partition *partition, char **field, struct str name)
{
    struct replicas *replicas = partition->replicas;
    struct partition_key key = {partition->topic_id, partition->index};

    renames_leave(partition);
    mem_free(*field);
    *field = mem_copy_str(name);
    if (!is_due(partition))
        return;

    map_put(&replicas->renames.due, &key, sizeof key, partition);
    renames_hold(replicas, dir_name_of(partition->home, partition->index).text);
    if (!replicas->renames.batch)
        wake_after(replicas, 0);
}

void renames_set_home(struct partition *partition, struct str home)
{
    verify(!partition->log);
    if (!str_is(home, partition->home))
        set_name(partition, &partition->home, home);
}

static void take_topic_name(struct partition *partition, const struct topic *topic)
{
    struct replicas *replicas = partition->replicas;
    if (strcmp(partition->topic, topic->name) == 0)
        return;

    /* A move between log directories that a start has found goes on under the new name. */
    struct log_dir *wanted =
        map_remove_str(&replicas->wanted_dirs, str_of(dir_name_of(partition->topic, partition->index).text));
    if (wanted && !replicas->settled)
        replicas_want_dir(replicas, dir_name_of(topic->name, partition->index).text, wanted);

    traffic_leave(&replicas->traffics, str_of(partition->topic));
    partition->traffic = traffic_join(&replicas->traffics, str_of(topic->name));
    set_name(partition, &partition->topic, str_of(topic->name));

    /* A consumer that waits for records learns of the deletion at once. */
    list_each_safe(&partition->watches, link) {
        struct partition_watch *watch = container_of(link, struct partition_watch, link);
        watch->moved(watch, true);
    }
}

void replicas_topic_renamed(struct replicas *replicas, const struct topic *topic)
{
    replicas_pause_all(replicas);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct partition *partition = replicas_peek(replicas, topic->id, i);
        if (partition)
            take_topic_name(partition, topic);
    }
}

void renames_start(struct replicas *replicas)
{
    struct partition *partition;

    for (size_t at = 0; map_next(&replicas->partitions, &at, (void *)&partition);) {
        const struct topic *topic = image_topic_by_id(replicas->settings->image, partition->topic_id);
        if (!topic)
            continue;

        mark_if(strcmp(partition->topic, topic->name) != 0, "undelete",
                "a start finds a replica under another name than its topic's");
        take_topic_name(partition, topic);
    }
}

/* A start would take a name without a directory in the last checkpoints for a lost replica. */
const char *partition_other_home(const struct partition *partition)
{
    return partition->dir->is_final ? NULL : partition->other_home;
}

/* ---- the end of a batch ---- */

static struct partition *partition_of(const struct rename_batch *batch, const struct rename_entry *entry)
{
    struct partition *partition = replicas_peek(batch->replicas, entry->key.id, entry->key.index);
    return partition && partition->first_number == entry->first_number ? partition : NULL;
}

/* Returns whether any directory was renamed. */
static bool free_batch(struct rename_batch *batch)
{
    struct replicas *replicas = batch->replicas;
    bool has_renamed = false;
    verify(replicas->renames.batch == batch);

    for (size_t i = 0; i < batch->count; i++) {
        struct rename_entry *entry = &batch->entries[i];
        struct partition *partition = partition_of(batch, entry);
        struct dir_name name = dir_name_of(entry->other_home, entry->key.index);
        if (partition)
            partition->other_home = NULL;

        replicas_note_gone(replicas, name.text);
        renames_release(replicas, name.text);
        has_renamed |= entry->path != NULL;
        mem_free(entry->other_home);
        mem_free(entry->path);
    }

    list_unlink(&batch->checkpoint.link);
    replicas->renames.batch = NULL;
    mem_free(batch);
    return has_renamed;
}

static void end_batch(struct rename_batch *batch)
{
    struct replicas *replicas = batch->replicas;
    bool has_renamed = free_batch(batch);

    if (replicas->renames.due.count > 0)
        wake_after(replicas, has_renamed ? 0 : RETRY_MS);
    else
        map_free(&replicas->renames.due);
}

/* ---- SYNCING ---- */

static void sync_work(struct job *job)
{
    struct rename_batch *batch = container_of(job, struct rename_batch, job);
    struct disk *disk = batch->dir->disk;

    for (size_t i = 0; i < batch->count; i++)
        if (batch->entries[i].path)
            disk_finish(disk, batch->entries[i].path);
    batch->err = disk->ops->sync_dir(disk, batch->dir->path);
}

/* A failed rename must fail its log directory before the old name leaves the checkpoints. */
static bool has_failed(const struct rename_batch *batch)
{
    bool failed = batch->err && !err_may_pass(batch->err);

    for (size_t i = 0; i < batch->count; i++) {
        struct partition *partition = partition_of(batch, &batch->entries[i]);
        if (partition && partition->log && partition->dir == batch->dir && batch->entries[i].path)
            failed |= plog_changes_are_broken(partition->log);
    }
    return failed;
}

static void sync_done(struct job *job)
{
    struct rename_batch *batch = container_of(job, struct rename_batch, job);
    struct replicas *replicas = batch->replicas;
    verify(batch->state == BATCH_SYNCING);
    if (loops_defer_job(replicas->loops, ALL_LOOPS, job))
        return;

    if (has_failed(batch))
        replicas_dir_failed(replicas, batch->dir, ERR_IO);
    if (batch->err && !batch->dir->failed) {
        batch->state = BATCH_RENAMING;
        wake_after(replicas, RETRY_MS);
        return;
    }
    end_batch(batch);
}

/* ---- RENAMING ---- */

/* These take long, so such a replica waits for a later batch. */
static bool can_be_renamed(const struct partition *partition)
{
    return partition->log && !partition->compaction && !partition->dir->failed && !partition->dir->full &&
           !partition->dir->is_final;
}

static bool uses_path(struct partition *partition)
{
    struct partition_key key = {partition->topic_id, partition->index};
    const struct aside_task *aside = map_get(&partition->replicas->asides.tasks, &key, sizeof key);
    bool is_reading = false;

    for (int kind = 0; kind < WARMTH_KINDS; kind++)
        is_reading |= partition->warmth[kind].at_work;
    return is_reading || partition->flushing || (aside && aside->is_running) ||
           plog_has_changes(partition->log);
}

/* What the last process has checkpointed is needed if the log has to be opened again. */
static void move_old_offsets(struct log_dir *dir, const char *from, const char *to)
{
    log_dir_forget(dir, to);
    for (enum checkpoint which = 0; which < CHECKPOINT_COUNT; which++) {
        void *offset = map_remove_str(&dir->offsets[which], str_of(from));
        if (offset)
            map_put_str(&dir->offsets[which], str_of(to), offset);
    }
}

static void rename_replica(struct partition *partition, struct rename_entry *entry)
{
    struct replicas *replicas = partition->replicas;
    struct dir_name from = dir_name_of(partition->home, partition->index);
    struct dir_name to = dir_name_of(entry->other_home, partition->index);
    char path[SEGMENT_PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", partition->dir->path, to.text);

    scrubbing_stop_reading(partition);
    for (size_t i = 0; i < replicas->garbage.count; i++)
        path_follow_rename(&replicas->garbage.items[i].path, partition->log->dir, path);
    plog_rename(partition->log, path);
    move_old_offsets(partition->dir, from.text, to.text);

    char *new_home = entry->other_home;
    partition->other_home = entry->other_home = mem_copy_str(str_of(partition->home));
    entry->path = mem_copy_str(str_of(path));
    renames_hold(replicas, from.text);
    set_name(partition, &partition->home, str_of(new_home));
    renames_release(replicas, to.text);
    mem_free(new_home);

    /* The result of a job that had the old path does not count. */
    partition->number = ++replicas->next_number;
    partition->flush_ms = 0;
    assignment_review(partition);
    partition_touch(partition);
}

static bool is_wanted(const struct rename_batch *batch, const struct partition *partition)
{
    bool has_right_name = strcmp(partition->other_home, partition->topic) == 0 ||
                          topic_name_is_reserved(str_of(partition->other_home));
    return partition->dir == batch->dir && is_due(partition) && has_right_name && can_be_renamed(partition);
}

static void rename_all(struct rename_batch *batch)
{
    struct replicas *replicas = batch->replicas;
    bool has_to_wait = false;
    verify(batch->state == BATCH_RENAMING);

    for (size_t i = 0; i < batch->count; i++) {
        struct partition *partition = partition_of(batch, &batch->entries[i]);
        if (batch->entries[i].path || !partition || !is_wanted(batch, partition))
            continue;
        if (!uses_path(partition)) {
            rename_replica(partition, &batch->entries[i]);
            continue;
        }

        /* Under load one flush would follow the other. */
        mark_reached("undelete", "the rename of a directory waits for a job that has its path");
        partition->flush_ms = env_now(replicas->env) + FLUSH_DELAY_MS;
        has_to_wait = true;
    }

    if (has_to_wait && ++batch->polls < POLLS_MAX) {
        wake_after(replicas, POLL_MS);
        return;
    }

    batch->state = BATCH_SYNCING;
    batch->job = (struct job){.work = sync_work, .done = sync_done, .lane = &replicas->renames};
    replicas->env->ops->submit(replicas->env, &batch->job);
}

/* ---- NOTING ---- */

static void on_noted(struct checkpoint_wait *wait, enum err err)
{
    struct rename_batch *batch = container_of(wait, struct rename_batch, checkpoint);
    verify(batch->state == BATCH_NOTING);

    if (err) {
        end_batch(batch);
        return;
    }
    batch->state = BATCH_RENAMING;
    wake_after(batch->replicas, 0);
}

/* Its topic's name, or else its reserved one, so that two replicas can exchange their names. false: neither.
 */
static bool choose_target(struct partition *partition, struct reserved_name *target)
{
    struct replicas *replicas = partition->replicas;
    *target = renames_choose_home(replicas, str_of(partition->topic), partition->topic_id, partition->index);

    struct dir_name name = dir_name_of(target->text, partition->index);
    return !holders_of(replicas, name.text) && partition_make_way(partition, name.text) == OK;
}

static void add_entry(struct rename_batch *batch, struct partition *partition, const char *target)
{
    struct rename_entry *entry = &batch->entries[batch->count++];
    verify(!partition->other_home);

    *entry = (struct rename_entry){.key = {partition->topic_id, partition->index},
                                   .first_number = partition->first_number,
                                   .other_home = mem_copy_str(str_of(target))};
    partition->other_home = entry->other_home;
    renames_hold(batch->replicas, dir_name_of(target, partition->index).text);
    batch->dir = partition->dir;
}

static void begin_batch(struct replicas *replicas)
{
    struct rename_batch *batch = replicas->renames.batch = mem_zalloc(sizeof *batch);
    struct partition *partition;
    struct reserved_name target;
    batch->replicas = replicas;
    batch->checkpoint.done = on_noted;

    for (size_t at = 0;
         batch->count < BATCH_MAX && map_next(&replicas->renames.due, &at, (void *)&partition);)
        if (replicas->settled && (!batch->dir || batch->dir == partition->dir) && can_be_renamed(partition) &&
            choose_target(partition, &target))
            add_entry(batch, partition, target.text);

    if (batch->count > 0)
        checkpoint_await(replicas, batch->dir, &batch->checkpoint);
    else
        end_batch(batch);
}

static void on_timer(struct timer *timer)
{
    struct replicas *replicas = container_of(timer, struct replicas, renames.timer);
    struct rename_batch *batch = replicas->renames.batch;
    if (replicas->backlog.stopping || loops_defer_timer(replicas->loops, ALL_LOOPS, timer))
        return;

    if (!batch)
        begin_batch(replicas);
    else if (batch->state == BATCH_RENAMING)
        rename_all(batch);
}

/* ---- the whole ---- */

void renames_init(struct replicas *replicas)
{
    replicas->renames = (struct renames){.timer.fire = on_timer};
}

void renames_free(struct replicas *replicas)
{
    struct renames *renames = &replicas->renames;

    if (renames->batch) {
        verify(renames->batch->state != BATCH_SYNCING);
        free_batch(renames->batch);
    }
    timer_cancel(replicas->timers, &renames->timer);
    map_free(&renames->due);
    map_free(&renames->held);
}

void renames_check(const struct replicas *replicas)
{
    const struct renames *renames = &replicas->renames;
    const struct partition *partition;

    for (size_t at = 0; map_next(&renames->due, &at, (void *)&partition);) {
        verify(is_due(partition));
        verify(holders_of(replicas, dir_name_of(partition->home, partition->index).text) > 0);
    }
    verify(renames->due.count == 0 || renames->batch || timer_is_set(&renames->timer) ||
           replicas->backlog.stopping);
    verify(!renames->batch || renames->batch->state != BATCH_NOTING ||
           checkpoint_is_awaited(&renames->batch->checkpoint));
}
