/* journaling.c - see journaling.h. */
#include "broker/core/replica/journals.h"

#include "broker/core/replica/ownership.h"
#include "common/bugs.h"
#include "common/minmax.h"

/* To write this much of a partition twice costs more than to sync its segment. */
enum { LARGE_BYTES = 256 << 10 };
enum { RETRY_MS = 1000 };

void journaling_check(const struct replicas *replicas)
{
    const struct partition *partition;
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);) {
        const struct journal_run *run = &partition->journal_run;
        verify(run->start <= run->written);
        verify(run->written <= run->end);
        if (partition->log && partition->durable && !partition->is_touched)
            verify(partition->flushed_end <= partition->log->end_offset);
    }
}

bool journaling_is_pending(const struct partition *partition)
{
    return partition->journal_run.written < partition->journal_run.end;
}

static bool run_counts(const struct partition *partition)
{
    const struct journal_run *run = &partition->journal_run;
    return run->number && run->cuts == partition->log->cuts &&
           (run->start <= partition->log->recovery_point || has_bug(BUG_GAP_JOURNALED));
}

bool journaling_covers(const struct partition *partition)
{
    return run_counts(partition) && partition->journal_run.end == partition->log->end_offset;
}

int8_t journaling_disk_speed(const struct partition *partition)
{
    const struct dir_journal *journal = partition->dir->journal;
    return (int8_t)(partition->durable && journal ? journal->syncs.speed : DISK_FAST);
}

void journaling_erase_before(struct partition *partition, int64_t offset)
{
    const struct journal_copies *copies = &partition->journal_copies;
    if (copies->journal && offset > copies->first_offset &&
        copies->file_number == copies->journal->journal.file_number)
        copies->journal->erasable_file = copies->file_number;
}

void journaling_begin_log(struct partition *partition)
{
    journaling_erase_before(partition, INT64_MAX);
    partition->journal_copies = (struct journal_copies){0};
    partition->journal_run = (struct journal_run){.cuts = partition->log->cuts};
    partition->flushed_end = partition->log->recovery_point;
}

/* A truncation ends the run, and what was flushed beyond the recovery point counts no more. */
static void note_truncation(struct partition *partition)
{
    struct journal_run *run = &partition->journal_run;
    const struct plog *log = partition->log;
    if (run->cuts == log->cuts)
        return;

    *run =
        (struct journal_run){.cuts = log->cuts, .has_stale_entries = run->number || run->has_stale_entries};
    partition->flushed_end = log->recovery_point;
}

void journaling_advance(struct partition *partition)
{
    note_truncation(partition);

    int64_t end = partition->log->recovery_point;
    if (run_counts(partition) && partition->journal_run.written > end)
        end = partition->journal_run.written;
    if (end > partition->flushed_end)
        partition->flushed_end = end;
}

void journaling_note_sync(struct partition *partition)
{
    struct journal_run *run = &partition->journal_run;
    int64_t bytes = min_of(run->new_bytes, 4 * LARGE_BYTES);
    run->mean_bytes += (bytes - run->mean_bytes) / 4;
    run->new_bytes = 0;
}

/* ---- the background sync ---- */

struct sync_job {
    struct job job;
    struct dir_journal *journal;
    struct journal_sync sync;
    enum err err;
};

static void sync_work(struct job *job)
{
    struct sync_job *self = container_of(job, struct sync_job, job);
    self->err = journal_sync(&self->journal->journal, &self->sync);
}

static void sync_done(struct job *job)
{
    struct sync_job *self = container_of(job, struct sync_job, job);
    if (self->err == ERR_IO)
        replicas_dir_failed(self->journal->replicas, self->journal->journal.dir, ERR_IO);
    mem_free(self);
}

static struct env *env_of(const struct journal_queue *queue)
{
    const struct replicas *replicas = queue->journal->replicas;
    return queue->loop == CONTROL_LOOP ? replicas->env : replicas->loops->at[queue->loop]->env;
}

static void begin_sync(struct journal_queue *queue)
{
    struct sync_job *job = mem_alloc(sizeof *job);
    *job = (struct sync_job){.job = {.work = sync_work, .done = sync_done, .lane = &queue->journal->left},
                             .journal = queue->journal,
                             .sync = queue->write.sync};

    queue->write.sync.file = NULL;
    env_of(queue)->ops->submit(env_of(queue), &job->job);
}

/* ---- writing ---- */

static void write_work(struct job *job)
{
    struct journal_queue *queue = container_of(job, struct journal_queue, job);
    journal_complete(&queue->journal->journal, &queue->write);
}

static void write_done(struct job *job);

static void begin_write(struct journal_queue *queue)
{
    if (queue->is_writing || queue->entries.size == 0)
        return;

    struct buf empty = queue->write.entries;
    queue->write.entries = queue->entries;
    queue->entries = empty;
    queue->is_writing = queue->was_used = true;

    struct journal *journal = &queue->journal->journal;
    queue->job = (struct job){.work = write_work, .done = write_done, .lane = journal, .is_serial = true};
    queue->began_ns = env_now_ns(env_of(queue));
    journal_hand_in(journal, &queue->write);
    env_of(queue)->ops->submit(env_of(queue), &queue->job);
}

static void note_copies(const struct journal_queue *queue, struct partition *partition, int64_t offset)
{
    struct journal_copies *copies = &partition->journal_copies;
    bool is_same_file = copies->journal == queue->journal && copies->file_number == queue->write.file_number;
    if (!is_same_file || offset < copies->first_offset)
        *copies = (struct journal_copies){queue->journal, queue->write.file_number, offset};
}

static void take_result(const struct journal_queue *queue, const struct journal_entry *entry, int64_t now)
{
    struct replicas *replicas = queue->journal->replicas;
    struct partition *partition = replicas_peek(replicas, entry->key.topic_id, entry->key.index);
    if (!partition && queue->write.file_number == queue->journal->journal.file_number)
        queue->journal->erasable_file = queue->write.file_number;
    if (!partition || partition->loop != queue->loop || !partition->log ||
        partition->journal_run.number != entry->run)
        return;

    if (entry->size > 0)
        note_copies(queue, partition, entry->start_offset);

    /* A failed write leaves a gap, so the entries behind it have to wait for a flush too. */
    struct journal_run *run = &partition->journal_run;
    if (queue->write.err)
        run->start = run->written = run->end;
    else if (entry->end_offset > run->written)
        run->written = entry->end_offset;
    run->waits_since_ms = now;
    if (run->end == partition->log->end_offset)
        run->new_bytes = 0;

    if (queue->write.err == ERR_IO)
        partition_fail_dir(partition, ERR_IO);
    journaling_advance(partition);
    partition_touch(partition);
    if (replicas->on_flushed)
        replicas->on_flushed(replicas, partition);
}

static void write_done(struct job *job)
{
    struct journal_queue *queue = container_of(job, struct journal_queue, job);
    int64_t now = env_now(env_of(queue));
    verify(queue->is_writing);
    verify(queue->write.is_done);
    if (!queue->write.err)
        journals_note_sync(queue->journal->journal.dir, env_of(queue), queue->loop, queue->began_ns);

    struct journal_entry entry;
    for (size_t at = 0; journal_entry_next(&queue->write.entries, &at, &entry);)
        take_result(queue, &entry, now);

    if (queue->write.err == ERR_IO)
        replicas_dir_failed(queue->journal->replicas, queue->journal->journal.dir, ERR_IO);
    if (queue->write.err)
        queue->retry_ms = now + RETRY_MS;
    if (queue->write.sync.file)
        begin_sync(queue);

    queue->write.entries.size = 0;
    queue->is_writing = false;
    begin_write(queue);
}

/* ---- queueing ---- */

/* A replay needs the log's directory with its topic id, and cannot repeat a truncation. */
static bool may_replay_into(const struct partition *partition)
{
    const struct plog *log = partition->log;
    bool has_directory = log->was_flushed || (partition->created && partition->assignment.is_durable);
    return (has_directory || has_bug(BUG_HOMELESS_JOURNALED)) &&
           (log->unflushed_cut == INT64_MAX || has_bug(BUG_CUT_JOURNALED));
}

/* A partition's directory may be a link to another file system, which the journal does not sync. */
static bool is_beside_journal(const struct partition *partition)
{
    struct disk *disk = partition->dir->disk;
    return !disk->ops->device ||
           disk->ops->device(disk, partition->log->dir) == disk->ops->device(disk, partition->dir->path);
}

/* NULL: the journal cannot take an append of `size` bytes now. */
static struct journal_queue *find_queue(const struct partition *partition, size_t size, int64_t now_ms)
{
    struct dir_journal *journal = partition->dir->journal;
    bool is_available = journal && journal->is_usable && !journal->is_bypassed && !journal->journal.failure;
    if (!is_available || !may_replay_into(partition))
        return NULL;

    if (!partition->journal_run.number && !is_beside_journal(partition))
        return NULL;

    struct journal_queue *queue = journal->queues[partition->loop];
    if (!queue) {
        queue = journal->queues[partition->loop] = mem_alloc(sizeof *queue);
        *queue = (struct journal_queue){.journal = journal, .loop = partition->loop};
    }

    bool fits = queue->entries.size + JOURNAL_ENTRY_HEADER + size <= journal_write_max(&journal->journal);
    return fits && now_ms >= queue->retry_ms ? queue : NULL;
}

/* The log has just grown by the entry, of which the caller sets the start offset and the batches. */
static void add_entry(struct journal_queue *queue, struct partition *partition, struct journal_entry *entry,
                      int64_t now_ms)
{
    struct journal_run *run = &partition->journal_run;
    const struct plog *log = partition->log;
    bool follows_gap = !run->number || run->end != entry->start_offset;
    if (!run->number)
        run->number = __atomic_add_fetch(&partition->replicas->journal_runs, 1, __ATOMIC_RELAXED);
    if (follows_gap)
        run->start = run->written = run->end = entry->start_offset;
    if (!journaling_is_pending(partition))
        run->waits_since_ms = now_ms;
    run->end = log->end_offset;
    run->has_stale_entries = false;

    entry->key = (struct journal_key){partition->topic_id, partition->index};
    entry->run = run->number;
    entry->end_offset = log->end_offset;
    entry->previous_epoch = epochs_at(&log->epochs, entry->start_offset - 1);
    journal_entry_put(&queue->entries, entry);
}

enum err journaling_append(struct partition *partition, const uint8_t *data, size_t size, int64_t now_ms)
{
    int64_t start_offset = partition->log->end_offset;
    enum err err = plog_append(partition->log, data, size, now_ms);
    if (err || !partition->durable)
        return err;

    struct journal_run *run = &partition->journal_run;
    note_truncation(partition);
    run->new_bytes += (int64_t)size;
    bool is_large = run->new_bytes >= LARGE_BYTES || run->mean_bytes >= LARGE_BYTES / 2;
    if (is_large)
        return OK;

    struct journal_queue *queue = find_queue(partition, size, now_ms);
    struct journal_entry entry = {.start_offset = start_offset, .batches = data, .size = (uint32_t)size};
    if (queue)
        add_entry(queue, partition, &entry, now_ms);
    return OK;
}

/* Without a later run, a replay would bring truncated records back. */
static void void_stale_entries(struct partition *partition)
{
    int64_t now = env_now(partition_env(partition));
    struct journal_queue *queue = find_queue(partition, 0, now);
    if (queue)
        add_entry(queue, partition, &(struct journal_entry){.start_offset = partition->log->end_offset}, now);
}

void journaling_settle(struct partition *partition)
{
    journaling_advance(partition);
    if (partition->journal_run.has_stale_entries)
        void_stale_entries(partition);

    struct dir_journal *journal = partition->dir->journal;
    if (journal && journal->queues[partition->loop])
        begin_write(journal->queues[partition->loop]);
}
