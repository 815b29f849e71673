/* plog_changes.c - see plog_changes.h. */
#include "storage/plog_changes.h"

#include "common/bugs.h"

struct queued_change {
    struct disk_task task;
    struct plog_change change;
    struct plog_changes *changes;
    struct queued_change *next_ended;
    size_t size; /* Its share of CHANGES_BYTES_MAX. */
};

/* The log, its pending changes and its flushes each hold a reference. */
struct plog_changes {
    /* These are atomic. */
    int refs;
    struct queued_change *ended; /* The latest one first. */
    uint32_t failures;           /* Of changes that are not optional. */
    enum err last_failure;
    bool is_broken; /* A final change has failed. */

    /* These belong to the log's thread. */
    uint32_t collected_failures;
    size_t pending_size;
};

static void free_change(struct queued_change *queued)
{
    struct plog_change *change = &queued->change;
    vec_free_with_items(&change->garbage);
    buf_free(&change->bytes);
    file_unref(change->file);
    mem_free(queued);
}

static struct plog_changes *changes_ref(struct plog_changes *changes)
{
    __atomic_add_fetch(&changes->refs, 1, __ATOMIC_RELAXED);
    return changes;
}

void plog_changes_unref(struct plog_changes *changes)
{
    if (!changes || __atomic_sub_fetch(&changes->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;

    while (changes->ended) {
        struct queued_change *queued = changes->ended;
        changes->ended = queued->next_ended;
        free_change(queued);
    }
    mem_free(changes);
}

/* ---- on any thread ---- */

static void note_failure(struct plog_changes *changes, const struct plog_change *change)
{
    if (change->failure == CHANGE_FINAL)
        __atomic_store_n(&changes->is_broken, true, __ATOMIC_RELAXED);

    __atomic_store_n(&changes->last_failure, change->err, __ATOMIC_RELAXED);
    __atomic_add_fetch(&changes->failures, 1, __ATOMIC_RELEASE);
}

static void run_change(struct disk_task *task)
{
    struct queued_change *queued = container_of(task, struct queued_change, task);
    struct plog_changes *changes = queued->changes;
    struct plog_change *change = &queued->change;

    if (__atomic_load_n(&changes->is_broken, __ATOMIC_RELAXED)) {
        change->err = ERR_IO;
        change->complaint = NULL;
    } else {
        change->err = change->work(change);
    }

    if (change->failure == CHANGE_FINAL)
        change->err = plog_halfway(change->err);
    if (change->err && change->failure != CHANGE_OPTIONAL)
        note_failure(changes, change);
    buf_free(&change->bytes);

    queued->next_ended = __atomic_load_n(&changes->ended, __ATOMIC_RELAXED);
    while (!__atomic_compare_exchange_n(&changes->ended, &queued->next_ended, queued, true, __ATOMIC_RELEASE,
                                        __ATOMIC_RELAXED))
        continue;
    plog_changes_unref(changes);
}

enum err change_replace_file(struct plog_change *change)
{
    return plog_write_file(change->disk, change->path, change->bytes.data, change->bytes.size, NULL);
}

enum err change_write_file(struct plog_change *change)
{
    struct file *file;
    enum err err = change->disk->ops->open(change->disk, change->path, FILE_CREATE, &file);
    if (err)
        return err;

    err = file->ops->write(file, 0, change->bytes.data, change->bytes.size);
    if (!err)
        err = file->ops->truncate(file, (int64_t)change->bytes.size);
    file_unref(file);
    return err;
}

enum err change_set_aside(struct plog_change *change, const char *path)
{
    char new_path[SEGMENT_PATH_MAX + sizeof ".deleted"];
    size_t size = text_join(new_path, sizeof new_path, str_of(path), ".deleted");

    enum err err = change->disk->ops->rename(change->disk, path, new_path);
    if (!err)
        vec_push(&change->garbage, mem_copy_text(new_path, size));
    return err == ERR_MISSING ? OK : err;
}

static enum err set_path_aside(struct plog_change *change)
{
    return change_set_aside(change, change->path);
}

enum err plog_changes_await(const struct plog_flush *flush)
{
    struct plog_changes *changes = flush->changes;
    if (!changes)
        return OK;

    disk_finish(flush->disk, flush->dir);
    if (__atomic_load_n(&changes->failures, __ATOMIC_ACQUIRE) == flush->known_failures)
        return OK;
    return __atomic_load_n(&changes->last_failure, __ATOMIC_RELAXED);
}

/* ---- on the log's thread ---- */

static void take_result(struct plog *log, struct plog_change *change)
{
    for (size_t i = 0; i < change->garbage.count; i++)
        vec_push(&log->garbage, change->garbage.items[i]);
    log->names_unsynced |= change->garbage.count > 0;
    change->garbage.count = 0;

    if (change->err && change->complaint)
        log_event(log->logger, LOG_ERROR, "storage", change->complaint, "file=%s error=\"%s\"", change->path,
                  err_text(change->err));

    if (change->err && change->failure != CHANGE_OPTIONAL) {
        log->changes->collected_failures++;
        log->behind = err_worse(log->behind, change->err);
    }

    if (change->done)
        change->done(log, change);
}

void plog_collect_changes(struct plog *log)
{
    struct plog_changes *changes = log->changes;
    if (!changes || !changes->pending_size)
        return;

    struct queued_change *latest = __atomic_exchange_n(&changes->ended, NULL, __ATOMIC_ACQUIRE);
    struct queued_change *oldest = NULL;
    while (latest) {
        struct queued_change *queued = latest;
        latest = queued->next_ended;
        queued->next_ended = oldest;
        oldest = queued;
    }

    while (oldest) {
        struct queued_change *queued = oldest;
        oldest = queued->next_ended;
        verify(changes->pending_size >= queued->size);
        changes->pending_size -= queued->size;
        take_result(log, &queued->change);
        free_change(queued);
    }
}

bool plog_changes_are_pending(const struct plog *log)
{
    return log->changes && log->changes->pending_size > 0;
}

bool plog_has_changes(struct plog *log)
{
    plog_collect_changes(log);
    return plog_changes_are_pending(log);
}

static void wait_for_changes(struct plog *log)
{
    if (!plog_has_changes(log))
        return;

    disk_finish(log->disk, log->dir);
    plog_collect_changes(log);
    verify(log->changes->pending_size == 0);
}

bool plog_changes_are_broken(const struct plog *log)
{
    return log->changes && __atomic_load_n(&log->changes->is_broken, __ATOMIC_RELAXED);
}

enum err plog_finish_changes(struct plog *log)
{
    wait_for_changes(log);
    return plog_changes_are_broken(log) ? ERR_IO : OK;
}

/* The texts follow the struct, in the same allocation. */
static struct queued_change *copy_change(const struct plog_change *change)
{
    size_t path_size = strlen(change->path) + 1;
    size_t new_path_size = change->new_path ? strlen(change->new_path) + 1 : 0;
    size_t size = sizeof(struct queued_change) + path_size + new_path_size;

    struct queued_change *queued = mem_alloc(size);
    char *texts = (char *)(queued + 1);
    *queued = (struct queued_change){.task.run = run_change, .change = *change};
    queued->size = size + change->bytes.size;
    queued->change.path = memcpy(texts, change->path, path_size);
    if (change->new_path)
        queued->change.new_path = memcpy(texts + path_size, change->new_path, new_path_size);
    return queued;
}

void plog_change_later(struct plog *log, const struct plog_change *change)
{
    verify(change->work);
    verify(change->garbage.count == 0);
    if (!log->changes)
        log->changes = changes_ref(mem_zalloc(sizeof *log->changes));
    if (log->changes->pending_size > CHANGES_BYTES_MAX)
        wait_for_changes(log);

    struct queued_change *queued = copy_change(change);
    queued->change.disk = log->disk;
    queued->changes = changes_ref(log->changes);
    log->changes->pending_size += queued->size;

    if (has_bug(BUG_LOOP_CHANGES_FILES))
        run_change(&queued->task);
    else
        disk_defer(log->disk, log->dir, &queued->task);
    plog_collect_changes(log);
}

void plog_set_aside_later(struct plog *log, const char *path, enum change_failure failure)
{
    log->names_unsynced = true;
    plog_change_later(log, &(struct plog_change){.work = set_path_aside,
                                                 .failure = failure,
                                                 .complaint = "cannot rename a file for deletion",
                                                 .path = path});
}

void plog_changes_join_flush(struct plog *log, struct plog_flush *flush)
{
    if (!log->changes)
        return;

    flush->changes = changes_ref(log->changes);
    flush->known_failures = log->changes->collected_failures;
}
