/* backlog.c - see backlog.h. */
#include "broker/core/replica/replicas.h"

#include "broker/core/replica/strays.h"
#include "storage/partition_metadata.h"

#include <stdio.h>

/* A slice ends after SLICE_NS, but a small topic is not split because the thread was preempted. */
enum { SLICE_NS = 3 * 1000 * 1000, SLICE_MIN = 8, SLICE_MAX = 1000 };
enum { JOB_MAX = 64 }; /* Replicas. The loop takes them over in one iteration. */

struct backlog_entry {
    struct list link;
    int64_t offset; /* Of the metadata batch that caused it. */
    int64_t added_ms;
    bool is_deletion;
    bool has_waited;          /* For a checkpoint without its name. */
    struct partition_key key; /* Of a creation. */
    uint32_t rank;            /* Likewise: see ownership.h. */
    char *name;               /* TOPIC-N. A creation gets this and `dir` when it joins the job. */
    struct log_dir *dir;
    struct plog *log; /* That the job is to close, or has opened. */
    char *new_path;   /* Of a deletion in the job; NULL: its log directory has failed. */
    bool changed;     /* The job has created or renamed the directory. */
};

struct backlog_job {
    struct job job;
    struct replicas *replicas;
    VEC(struct log_dir *) dirs; /* That had not failed. work() reads only their `disk` and `path`. */
    size_t count;
    struct backlog_entry *entries[JOB_MAX]; /* All creations, or all deletions. */
};

static void start_job(struct replicas *replicas);

bool slice_take(struct slice *slice, const struct replicas *replicas)
{
    int64_t now_ns = env_now_ns(replicas->env);
    if (slice->count == 0)
        slice->start_ns = now_ns;
    if (slice->count >= replicas->backlog.slice_max ||
        (slice->count >= SLICE_MIN && now_ns - slice->start_ns >= SLICE_NS))
        return false;
    slice->count++;
    return true;
}

/* ---- the queue ---- */

static struct backlog_entry *first_queued(const struct backlog *backlog)
{
    return list_empty(&backlog->queue) ? NULL : container_of(backlog->queue.next, struct backlog_entry, link);
}

static const struct backlog_entry *oldest(const struct backlog *backlog)
{
    return backlog->job ? backlog->job->entries[0] : first_queued(backlog);
}

bool backlog_admit(struct replicas *replicas, bool is_urgent)
{
    struct backlog *backlog = &replicas->backlog;
    if (!replicas->settled)
        return true;
    if (!timer_is_set(&backlog->timer))
        timer_set(replicas->timers, &backlog->timer, env_now(replicas->env));
    return is_urgent && !oldest(backlog) && slice_take(&backlog->slice, replicas);
}

static struct backlog_entry *add_entry(struct replicas *replicas)
{
    struct backlog_entry *entry = mem_zalloc(sizeof *entry);
    verify(replicas->settled);
    entry->offset = replicas->settings->image->next_offset;
    entry->added_ms = env_now(replicas->env);
    list_push(&replicas->backlog.queue, &entry->link);
    return entry;
}

void backlog_add_creation(struct replicas *replicas, struct uuid topic_id, int32_t index, uint32_t rank)
{
    verify(!replicas_find(replicas, topic_id, index));
    if (backlog_has_creation(replicas, topic_id, index))
        return;
    struct backlog_entry *entry = add_entry(replicas);
    entry->key = (struct partition_key){topic_id, index};
    entry->rank = rank;
    map_put(&replicas->backlog.creations, &entry->key, sizeof entry->key, entry);
}

void backlog_add_deletion(struct replicas *replicas, struct log_dir *dir, const char *name, struct plog *log)
{
    struct backlog_entry *entry = add_entry(replicas);
    entry->is_deletion = true;
    entry->name = mem_copy_text(name, strlen(name));
    renames_hold(replicas, name);
    entry->dir = dir;
    entry->log = log;
}

static void forget_creation(struct backlog *backlog, const struct backlog_entry *entry)
{
    const struct backlog_entry *removed = map_remove(&backlog->creations, &entry->key, sizeof entry->key);
    verify(removed == entry);
    if (backlog->creations.count == 0)
        map_free(&backlog->creations);
}

static void entry_free(struct replicas *replicas, struct backlog_entry *entry)
{
    if (entry->name)
        renames_release(replicas, entry->name);
    list_unlink(&entry->link);
    if (entry->log)
        plog_close(entry->log);
    mem_free(entry->name);
    mem_free(entry->new_path);
    mem_free(entry);
}

/* ---- on the background thread ---- */

static void skip_name(void *context, const char *name)
{
    (void)context;
    (void)name;
}

static void create_files(const struct backlog_job *job, struct backlog_entry *entry)
{
    char path[SEGMENT_PATH_MAX];
    struct disk *disk = entry->dir->disk;
    for (size_t i = 0; i < job->dirs.count; i++) {
        const struct log_dir *dir = job->dirs.items[i];
        log_dir_path(dir, entry->name, path);
        if (dir->disk->ops->list(dir->disk, path, skip_name, NULL) != ERR_MISSING)
            return;
    }
    log_dir_path(entry->dir, entry->name, path);
    entry->changed = disk->ops->make_dir(disk, path) == OK;
    if (entry->changed && !partition_metadata_write(disk, path, entry->key.id))
        entry->log = replica_open_new_log(disk, path);
}

static void delete_files(struct backlog_entry *entry)
{
    char path[SEGMENT_PATH_MAX];
    struct disk *disk = entry->dir->disk;
    if (entry->log)
        plog_close(entry->log);
    entry->log = NULL;
    log_dir_path(entry->dir, entry->name, path);
    entry->changed = entry->new_path && disk->ops->rename(disk, path, entry->new_path) == OK;
}

static void work(struct job *base)
{
    struct backlog_job *job = container_of(base, struct backlog_job, job);
    for (size_t i = 0; i < job->count; i++)
        if (job->entries[i]->is_deletion)
            delete_files(job->entries[i]);
        else
            create_files(job, job->entries[i]);
}

/* ---- after the job ---- */

static void end_deletion(struct replicas *replicas, struct backlog_entry *entry)
{
    if (entry->changed)
        replicas_remove_later(replicas, entry->new_path,
                              broker_setting_int(replicas->settings, "log.segment.delete.delay.ms"));
    else if (!entry->dir->failed)
        replicas_set_aside(replicas, entry->dir, entry->name, false);
    entry_free(replicas, entry);
}

static void end_creation(struct replicas *replicas, struct backlog_entry *entry)
{
    const struct topic *topic = replicas_assigned_topic(replicas, entry->key.id, entry->key.index);
    forget_creation(&replicas->backlog, entry);
    entry->dir->partition_count--;
    if (topic) {
        renames_release(replicas, entry->name);
        mem_free(entry->name);
        entry->name = NULL;
        replicas_create_in(replicas, entry->dir, topic, entry->key.index, entry->rank, entry->log);
        entry->log = NULL;
    } else if (entry->changed) { /* To the front: a replica of the same name may be waiting. */
        entry->is_deletion = true;
        entry->changed = false;
        list_push(replicas->backlog.queue.next, &entry->link);
        return;
    }
    entry_free(replicas, entry);
}

static void done(struct job *base)
{
    struct backlog_job *job = container_of(base, struct backlog_job, job);
    struct replicas *replicas = job->replicas;
    verify(replicas->backlog.job == job);
    if (loops_defer_job(replicas->loops, ALL_LOOPS, base))
        return;
    replicas->backlog.job = NULL;
    for (size_t i = 0; i < job->count; i++)
        if (job->entries[i]->is_deletion)
            end_deletion(replicas, job->entries[i]);
        else
            end_creation(replicas, job->entries[i]);
    vec_free(&job->dirs);
    mem_free(job);
    start_job(replicas);
}

/* ---- before the job ---- */

static void begin_deletion(struct replicas *replicas, struct backlog_entry *entry)
{
    char path[SEGMENT_PATH_MAX];
    if (entry->dir->failed)
        return;
    strays_path(replicas, entry->dir, entry->name, "delete", path);
    entry->new_path = mem_copy_text(path, strlen(path));
}

static void name_creation(const struct replicas *replicas, const struct topic *topic, int32_t index,
                          char name[PARTITION_NAME])
{
    snprintf(name, PARTITION_NAME, "%s-%d",
             renames_choose_home(replicas, str_of(topic->name), topic->id, index).text, index);
}

/* false: it is no work for the job, and has been dealt with. */
static bool begin_creation(struct replicas *replicas, struct backlog_entry *entry)
{
    char name[PARTITION_NAME];
    const struct topic *topic = replicas_assigned_topic(replicas, entry->key.id, entry->key.index);
    struct log_dir *dir = topic ? replicas_choose_dir(replicas, topic->name, entry->key.index) : NULL;
    if (!dir)
        return false;
    name_creation(replicas, topic, entry->key.index, name);
    if (dir->ballast == BALLAST_DROPPED || replicas_forget_name(replicas, dir, name)) {
        replicas_create_in(replicas, dir, topic, entry->key.index, entry->rank, NULL);
        return false;
    }
    entry->name = mem_copy_text(name, strlen(name));
    renames_hold(replicas, name);
    entry->dir = dir;
    dir->partition_count++; /* So that the next one may go to another directory. */
    return true;
}

static void on_checkpoint(struct checkpoint_wait *wait, enum err err)
{
    struct replicas *replicas = container_of(wait, struct replicas, backlog.checkpoint);
    struct backlog_entry *entry = first_queued(&replicas->backlog);

    /* Then the creation writes the checkpoints itself, and reports what it finds. */
    if (err && entry)
        entry->has_waited = true;
    start_job(replicas);
}

/* An older replica's offsets must leave the checkpoints first: see replicas_note_gone(). */
static bool awaits_checkpoint(struct replicas *replicas, const struct backlog_entry *entry)
{
    char name[PARTITION_NAME];
    const struct topic *topic = replicas_assigned_topic(replicas, entry->key.id, entry->key.index);
    struct log_dir *dir = topic ? replicas_choose_dir(replicas, topic->name, entry->key.index) : NULL;
    if (!dir || entry->has_waited)
        return false;

    name_creation(replicas, topic, entry->key.index, name);
    if (replicas_name_is_free(replicas, dir, name))
        return false;

    checkpoint_await(replicas, dir, &replicas->backlog.checkpoint);
    return true;
}

static void fill(struct backlog_job *job)
{
    struct replicas *replicas = job->replicas;
    struct backlog *backlog = &replicas->backlog;
    size_t count_max = backlog->slice_max < JOB_MAX ? (size_t)backlog->slice_max : JOB_MAX;
    list_each_safe(&backlog->queue, link) {
        struct backlog_entry *entry = container_of(link, struct backlog_entry, link);
        if (job->count == count_max || (job->count && entry->is_deletion != job->entries[0]->is_deletion))
            return;
        if (!entry->is_deletion && awaits_checkpoint(replicas, entry))
            return;
        list_unlink(link);
        if (entry->is_deletion) {
            begin_deletion(replicas, entry);
        } else if (!begin_creation(replicas, entry)) {
            forget_creation(backlog, entry);
            entry_free(replicas, entry);
            continue;
        }
        job->entries[job->count++] = entry;
    }
}

static void start_job(struct replicas *replicas)
{
    if (list_empty(&replicas->backlog.queue) || replicas->backlog.job || replicas->backlog.stopping ||
        checkpoint_is_awaited(&replicas->backlog.checkpoint))
        return;
    if (loops_defer_timer(replicas->loops, ALL_LOOPS, &replicas->backlog.timer))
        return;
    struct backlog_job *job = mem_zalloc(sizeof *job);
    job->job = (struct job){.work = work, .done = done, .lane = &replicas->backlog};
    job->replicas = replicas;
    fill(job);
    if (job->count == 0) {
        mem_free(job);
        return;
    }
    for (size_t i = 0; i < replicas->dirs.count; i++)
        if (!replicas->dirs.items[i]->failed)
            vec_push(&job->dirs, replicas->dirs.items[i]);
    replicas->backlog.job = job;
    replicas->env->ops->submit(replicas->env, &job->job);
}

static void on_timer(struct timer *timer)
{
    struct replicas *replicas = container_of(timer, struct replicas, backlog.timer);
    replicas->backlog.slice = (struct slice){0};
    start_job(replicas);
}

/* ---- the whole ---- */

void backlog_init(struct replicas *replicas)
{
    replicas->backlog =
        (struct backlog){.timer.fire = on_timer, .checkpoint.done = on_checkpoint, .slice_max = SLICE_MAX};
    list_init(&replicas->backlog.queue);
}

void backlog_free(struct replicas *replicas)
{
    verify(!replicas->backlog.job);
    timer_cancel(replicas->timers, &replicas->backlog.timer);
    list_unlink(&replicas->backlog.checkpoint.link);
    list_each_safe(&replicas->backlog.queue, link)
        entry_free(replicas, container_of(link, struct backlog_entry, link));
    map_free(&replicas->backlog.creations);
}

void backlog_finish_deletions(struct replicas *replicas)
{
    replicas->backlog.stopping = true;
    list_each_safe(&replicas->backlog.queue, link) {
        struct backlog_entry *entry = container_of(link, struct backlog_entry, link);
        if (entry->is_deletion)
            end_deletion(replicas, entry);
    }
}

bool backlog_is_creating(const struct replicas *replicas)
{
    return replicas->backlog.job && !replicas->backlog.job->entries[0]->is_deletion;
}

bool backlog_has_work_below(const struct replicas *replicas, int64_t offset)
{
    const struct backlog_entry *entry = oldest(&replicas->backlog);
    return entry && entry->offset < offset && !replicas->backlog.stopping;
}

int64_t backlog_oldest_ms(const struct replicas *replicas)
{
    const struct backlog_entry *entry = oldest(&replicas->backlog);
    return entry && !replicas->backlog.stopping ? entry->added_ms : INT64_MIN;
}

bool backlog_has_creation(const struct replicas *replicas, struct uuid topic_id, int32_t index)
{
    struct partition_key key = {topic_id, index};
    return map_get(&replicas->backlog.creations, &key, sizeof key) != NULL;
}

void backlog_check(const struct replicas *replicas)
{
    const struct backlog *backlog = &replicas->backlog;
    const struct backlog_entry *entry;
    size_t creations = backlog_is_creating(replicas) ? backlog->job->count : 0;
    list_each(&backlog->queue, link)
        creations += !container_of(link, struct backlog_entry, link)->is_deletion;
    verify(creations == backlog->creations.count);
    for (size_t at = 0; map_next(&backlog->creations, &at, &entry);)
        verify(!replicas_find(replicas, entry->key.id, entry->key.index));
    verify(implies(oldest(backlog) != NULL, replicas->settled));
    verify(list_empty(&backlog->queue) || backlog->job || backlog->stopping ||
           timer_is_set(&backlog->timer) || checkpoint_is_awaited(&backlog->checkpoint));
    checkpoint_waits_check(replicas);
}
