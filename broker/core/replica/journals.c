/* journals.c - the journals of the log directories, from the start to the end; see journaling.h. */
#include "broker/core/replica/journals.h"

#include "broker/base/metadata/levels.h"
#include "common/bugs.h"

/* A small disk is left to the records. */
static int64_t capacity_of(const struct replicas *replicas, const struct log_dir *dir)
{
    int64_t capacity = config_int(replicas->settings->config, "log.journal.bytes") - JOURNAL_BLOCK;
    int64_t total, free_bytes;
    if (!dir->disk->ops->space(dir->disk, dir->path, &total, &free_bytes) && total / 32 < capacity)
        capacity = total / 32;

    return capacity > JOURNAL_CAPACITY_MIN ? capacity / JOURNAL_BLOCK * JOURNAL_BLOCK : JOURNAL_CAPACITY_MIN;
}

/* Without its stamp the controller takes the directory for a new one, whose replicas are blank. */
static enum err distrust(const struct replicas *replicas, struct log_dir *dir)
{
    char path[SEGMENT_PATH_MAX];
    log_event(replicas->logger, LOG_ERROR, "replica",
              "the journal is corrupt or missing, so the replicas in this log directory may lack their last "
              "records. They are blank until they have caught up with another replica; if there is none, "
              "`cairn doctor` says what to do. A corrupt file is kept as journal.corrupt; check the disk",
              "dir=%s", dir->path);
    if (has_bug(BUG_ROT_TRUSTED))
        return OK;

    dir->stamp = (struct dir_stamp){0};
    log_dir_path(dir, DIR_STAMP_FILE, path);
    enum err err = dir->disk->ops->remove(dir->disk, path);
    return err && err != ERR_MISSING ? err : dir->disk->ops->sync_dir(dir->disk, dir->path);
}

enum err journals_open(struct replicas *replicas, struct log_dir *dir)
{
    if (!dir->disk->ops->sync_all)
        return OK;

    struct dir_journal *self = mem_zalloc(sizeof *self);
    struct journal *journal = &self->journal;
    self->replicas = replicas;
    journal->dir = dir;
    journal->file_number = 1;
    journal->capacity = capacity_of(replicas, dir);
    replicas->env->ops->random(replicas->env, &journal->salt, sizeof journal->salt);
    dir->journal = self;

    /* A round that was under way at a controlled shutdown can leave a file, all of which is flushed. */
    enum err err = dir->clean ? journal_remove(dir) : journal_read(dir->disk, dir->path, &self->left);
    journal->is_corrupt = self->left.is_corrupt;
    journal->is_left = self->left.file || journal->is_corrupt;
    journal->has_file = journal->is_left;
    self->awaits_replay = journal->is_left;
    return !err && journal->is_corrupt ? distrust(replicas, dir) : err;
}

int64_t journals_durable_end(const struct replicas *replicas, struct journal_key key, int64_t end)
{
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        const struct dir_journal *journal = replicas->dirs.items[i]->journal;
        if (journal)
            end = journal_durable_end(&journal->left, key, end);
    }
    return end;
}

/* NULL: no journal has entries of that partition. */
static const struct dir_journal *find_latest(const struct replicas *replicas, struct journal_key key)
{
    const struct dir_journal *latest = NULL;
    uint64_t latest_run = 0;

    for (size_t i = 0; i < replicas->dirs.count; i++) {
        const struct dir_journal *journal = replicas->dirs.items[i]->journal;
        uint64_t run = journal ? journal_latest_run(&journal->left, key) : 0;
        if (run > latest_run) {
            latest = journal;
            latest_run = run;
        }
    }
    return latest;
}

static enum err replay_one(const struct dir_journal *journal, const struct log_dir *dir,
                           struct journal_key key, struct plog *log)
{
    enum err err = journal_replay(&journal->left, key, log);

    /* The retirement of another directory's journal does not sync this disk. */
    return err || journal == dir->journal ? err : plog_flush_now(log, true);
}

/*
 * A partition's directory may have been moved by hand since the crash, so any journal may have its records.
 * The latest run comes first, since an earlier one may have records that were truncated.
 */
enum err journals_replay(const struct replicas *replicas, const struct log_dir *dir, struct journal_key key,
                         struct plog *log, bool *is_complete)
{
    int64_t end = log->end_offset;
    const struct dir_journal *latest = find_latest(replicas, key);
    enum err err = latest ? replay_one(latest, dir, key, log) : OK;
    *is_complete = !dir->journal || !dir->journal->left.is_corrupt || has_bug(BUG_ROT_TRUSTED);

    for (size_t i = 0; i < replicas->dirs.count && !err; i++) {
        const struct dir_journal *journal = replicas->dirs.items[i]->journal;
        if (!journal || !journal_latest_run(&journal->left, key))
            continue;

        *is_complete &= journal == dir->journal || !journal->left.is_corrupt;
        if (journal != latest)
            err = replay_one(journal, dir, key, log);
    }

    if (!err && log->end_offset > end)
        log_event(log->logger, LOG_INFO, "replica", "recovered records from the journal",
                  "dir=%s from=%lld to=%lld", log->dir, (long long)end, (long long)log->end_offset);
    return err;
}

/* ---- the speed of the disks ---- */

void journals_note_sync(const struct log_dir *dir, struct env *env, int loop, int64_t began_ns)
{
    enum { SLOW_FLUSH_US = 1000000 };
    int64_t duration_us = (env_now_ns(env) - began_ns) / 1000;
    if (!dir->journal)
        return;

    sync_times_note(&dir->journal->syncs, loop, duration_us, env_now(env));
    if (duration_us >= SLOW_FLUSH_US)
        traffic_count(&dir->journal->replicas->slow_flushes, 1);
}

static void review_speed(struct dir_journal *self)
{
    struct replicas *replicas = self->replicas;
    const char *path = self->journal.dir->path;
    bool was_slow = self->syncs.speed == DISK_SLOW;
    if (sync_times_sample(&self->syncs, env_now(replicas->env), replicas->lag_ms))
        replicas->speed_changes++;

    if (!was_slow && self->syncs.speed == DISK_SLOW)
        log_event(replicas->logger, LOG_WARN, "replica",
                  "syncs stay slow, so the replicas in this log directory leave each ISR that has enough "
                  "faster ones; check the disk",
                  "dir=%s ms=%lld", path, (long long)self->syncs.slow_sample_ms);
    else if (was_slow && self->syncs.speed != DISK_SLOW)
        log_event(replicas->logger, LOG_INFO, "replica",
                  "no recent sync was slow, so the replicas in this log directory may rejoin their ISRs",
                  "dir=%s", path);

    if (self->journal.failure == ERR_UNSUPPORTED && !self->is_unsupported) {
        self->is_unsupported = true;
        log_event(replicas->logger, LOG_WARN, "replica",
                  "this file system cannot have a journal, so each partition syncs its own files, which is "
                  "slower; use ext4 or XFS",
                  "dir=%s", path);
    }
}

/* ---- retiring ---- */

static void retire_work(struct job *job)
{
    struct dir_journal *self = container_of(job, struct dir_journal, retirement);
    self->retirement_err = journal_retire(&self->journal);
}

static void retire_done(struct job *job)
{
    struct dir_journal *self = container_of(job, struct dir_journal, retirement);
    self->is_retiring = false;
    self->is_bypassed = false;
    if (self->retirement_err == ERR_IO)
        replicas_dir_failed(self->replicas, self->journal.dir, ERR_IO);
}

static void prepare_work(struct job *job)
{
    struct dir_journal *self = container_of(job, struct dir_journal, retirement);
    self->retirement_err = journal_prepare_retirement(&self->journal);
}

static void submit_retirement(struct job *job)
{
    struct dir_journal *self = container_of(job, struct dir_journal, retirement);
    if (self->retirement_err || self->journal.dir->is_final) {
        retire_done(job);
        return;
    }

    *job = (struct job){.work = retire_work, .done = retire_done, .lane = &self->journal, .is_serial = true};
    self->replicas->env->ops->submit(self->replicas->env, job);
}

/* To remove a large file can take long, so appends are flushed in their own logs meanwhile. */
static void end_preparation(struct job *job)
{
    container_of(job, struct dir_journal, retirement)->is_bypassed = true;
    submit_retirement(job);
}

/* Rounds wait for a retirement, so most of its syncing is done before it, while they go on. */
static void retire(struct dir_journal *self, bool is_in_use)
{
    if (self->is_retiring || !self->journal.has_file)
        return;

    self->is_retiring = true;
    self->retirement_err = OK;
    self->retirement = (struct job){.work = prepare_work, .done = end_preparation, .lane = &self->left};
    if (is_in_use)
        self->replicas->env->ops->submit(self->replicas->env, &self->retirement);
    else
        submit_retirement(&self->retirement);
}

/*
 * A log that is not open may get its replay later: when there is room or a descriptor, or when an operator
 * has put its directory back. A corrupt log keeps its entries until it is replaced. Only the metadata shows
 * that a replica is missing.
 */
static bool is_replay_due(const struct dir_journal *self)
{
    struct str key;
    void *run;
    if (!self->replicas->settled)
        return true;

    for (size_t at = 0; map_next_key(&self->left.runs, &at, &key, &run);) {
        const struct partition *partition = map_get_str(&self->replicas->partitions, key);
        bool waits = partition && partition->waiting && !partition->is_new && !partition->dir->failed;
        if (waits || (partition && (partition->assignment.is_absent || partition->damaged)))
            return true;
    }
    return false;
}

bool journals_await_replay(const struct log_dir *dir)
{
    return dir->journal && dir->journal->awaits_replay;
}

static bool is_erasure_due(struct dir_journal *self)
{
    int64_t now = env_now(self->replicas->env);
    if (self->erasable_file != self->journal.file_number) {
        self->erase_ms = 0;
        return false;
    }

    if (!self->erase_ms)
        self->erase_ms =
            now + 1 + span_of(broker_setting_int(self->replicas->settings, "log.segment.delete.delay.ms"));
    return now >= self->erase_ms;
}

void journals_review(struct replicas *replicas)
{
    bool is_allowed = image_feature(replicas->settings->image, CAIRN_FEATURE) >= CAIRN_JOURNAL;

    for (size_t i = 0; i < replicas->dirs.count; i++) {
        const struct log_dir *dir = replicas->dirs.items[i];
        struct dir_journal *self = dir->journal;
        if (self && !dir->failed)
            review_speed(self);
        if (!self || dir->failed || dir->is_final || (self->awaits_replay && is_replay_due(self)))
            continue;

        /* A retirement that fails is tried again. */
        if (self->awaits_replay)
            self->left_file = self->journal.file_number;
        if (self->left_file == self->journal.file_number || !is_allowed)
            retire(self, false);
        else if (is_erasure_due(self))
            retire(self, true);

        journal_contents_free(&self->left);
        self->awaits_replay = false;
        self->is_usable = is_allowed;
    }
}

/* ---- memory ---- */

static void free_buffers(struct journal_queue *queue)
{
    buf_free(&queue->entries);
    buf_free(&queue->write.entries);
    buf_free(&queue->write.scratch);
}

void journals_trim(struct replicas *replicas, int loop)
{
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        const struct dir_journal *self = replicas->dirs.items[i]->journal;
        struct journal_queue *queue = self ? self->queues[loop] : NULL;
        if (!queue)
            continue;

        if (!queue->was_used && !queue->is_writing && queue->entries.size == 0)
            free_buffers(queue);
        queue->was_used = false;
    }
}

void journals_free(struct replicas *replicas)
{
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        struct dir_journal *self = replicas->dirs.items[i]->journal;
        if (!self)
            continue;

        for (size_t loop = 0; loop < countof(self->queues); loop++) {
            if (self->queues[loop])
                free_buffers(self->queues[loop]);
            mem_free(self->queues[loop]);
        }
        journal_contents_free(&self->left);
        journal_close(&self->journal);
        sync_times_free(&self->syncs);
        mem_free(self);
        replicas->dirs.items[i]->journal = NULL;
    }
}
