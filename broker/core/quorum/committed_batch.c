/* committed_batch.c - see committed_batch.h. */
#include "broker/core/quorum/committed_batch.h"

#include "broker/core/cluster/dirs.h"
#include "broker/core/quorum/committed_copies.h"
#include "broker/core/quorum/quorum.h"
#include "common/crc32c.h"

#include <stdio.h>
#include <stdlib.h>

enum { SYNC_DELAY_MS = 200, DECIMAL = 10 };

struct committed_batch {
    struct quorum *quorum;
    struct batch_mark last;
    struct committed_copies *copies;
    bool is_unsaved;
    struct file *file;
    struct timer timer; /* For the next sync. */
    int32_t refused_id; /* As the leader; -1: none. */
};

struct sync_job {
    struct job job;
    struct file *file;
};

/* ---- the file ---- */

static void locate(const struct quorum *quorum, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/" COMMITTED_BATCH_FILE, quorum->dir);
}

/* Every line has the same length, so that it replaces the last one in place. It ends with its own CRC. */
void batch_mark_format(struct batch_mark mark, struct uuid directory, char line[static BATCH_MARK_LINE_SIZE])
{
    size_t size = (size_t)snprintf(line, BATCH_MARK_LINE_SIZE, "%020llu %010u ",
                                   (unsigned long long)mark.offset, mark.crc);
    uint32_t seed = crc32c(0, &directory, sizeof directory);
    snprintf(line + size, BATCH_MARK_LINE_SIZE - size, "%010u\n", crc32c(seed, line, size));
}

struct batch_mark batch_mark_parse(struct str text, struct uuid directory)
{
    char line[BATCH_MARK_LINE_SIZE] = "", expected[BATCH_MARK_LINE_SIZE], *end;
    struct batch_mark mark, none = {.offset = -1};
    if (text.size != BATCH_MARK_LINE_SIZE - 1)
        return none;

    memcpy(line, text.data, BATCH_MARK_LINE_SIZE - 1);
    mark.offset = strtoll(line, &end, DECIMAL);
    mark.crc = (uint32_t)strtoul(end, NULL, DECIMAL);

    batch_mark_format(mark, directory, expected);
    return mark.offset >= 0 && mark.offset < INT64_MAX && strcmp(line, expected) == 0 ? mark : none;
}

/* Only the first line counts. In a copy that release 1.2.0 wrote, another one follows. */
struct batch_mark batch_mark_read(struct disk *disk, const char *path, struct uuid directory)
{
    enum { SIZE = BATCH_MARK_LINE_SIZE - 1 };
    struct batch_mark mark = {.offset = -1};
    struct buf text = {0};

    if (plog_read_file(disk, path, &text) == OK && text.size >= SIZE)
        mark = batch_mark_parse((struct str){(char *)text.data, SIZE}, directory);
    buf_free(&text);
    return mark;
}

/* A failure of this disk shows at the next flush of the metadata log. */
static void sync_work(struct job *base)
{
    struct file *file = container_of(base, struct sync_job, job)->file;
    file->ops->sync(file);
}

static void sync_done(struct job *base)
{
    struct sync_job *job = container_of(base, struct sync_job, job);
    file_unref(job->file);
    mem_free(job);
}

static void on_timer(struct timer *timer)
{
    struct committed_batch *mark = container_of(timer, struct committed_batch, timer);
    struct runtime *runtime = mark->quorum->runtime;
    if (mark->file->refs > 1) { /* The last job is still running. */
        timer_set(&runtime->timers, timer, env_now(runtime->env) + SYNC_DELAY_MS);
        return;
    }

    struct sync_job *job = mem_alloc(sizeof *job);
    *job = (struct sync_job){{.work = sync_work, .done = sync_done, .lane = mark}, file_ref(mark->file)};
    runtime->env->ops->submit(runtime->env, &job->job);
}

static enum err take_copy(struct quorum *quorum, struct buf *why)
{
    struct committed_batch *mark = quorum->committed_batch;
    const char *path;
    struct batch_mark copy = committed_copies_latest(mark->copies, &path);
    if (copy.offset < quorum->log->end_offset)
        return OK;

    if (quorum->raft.voters.count == 1 && raft_is_voter(&quorum->raft)) {
        buf_printf(
            why,
            "%s: the metadata log is an older copy. It ends at offset %lld, and %s shows that offset %lld "
            "was committed. Put the newer volume back. To go on without the later topics, configs and "
            "ACLs, delete that file.",
            quorum->dir, (long long)quorum->log->end_offset, path, (long long)copy.offset);
        return ERR_CORRUPT;
    }

    log_event(&quorum->runtime->logger, LOG_WARN, "raft",
              "the metadata log lacks committed records. This controller votes only for one that has them",
              "end_offset=%lld committed_offset=%lld known_from=%s", (long long)quorum->log->end_offset,
              (long long)copy.offset, path);
    quorum->raft.committed_end = copy.offset + 1;
    if (copy.offset > mark->last.offset)
        mark->last = copy;
    return OK;
}

enum err committed_batch_open(struct quorum *quorum, struct buf *why)
{
    char path[SEGMENT_PATH_MAX];
    locate(quorum, path);

    quorum->committed_batch = mem_alloc(sizeof *quorum->committed_batch);
    *quorum->committed_batch = (struct committed_batch){
        .quorum = quorum,
        .last = batch_mark_read(quorum->runtime->env->disk, path, quorum->log_dirs->metadata_dir->quorum_id),
        .copies = committed_copies_open(quorum),
        .refused_id = -1,
        .timer.fire = on_timer};
    return take_copy(quorum, why);
}

void committed_batch_free(struct quorum *quorum)
{
    struct committed_batch *mark = quorum->committed_batch;
    if (!mark)
        return;

    timer_cancel(&quorum->runtime->timers, &mark->timer);
    committed_copies_free(mark->copies);
    file_unref(mark->file);
    mem_free(mark);
    quorum->committed_batch = NULL;
}

/* ---- every node ---- */

void committed_batch_on_applied(struct quorum *quorum, const struct record_batch *batch)
{
    struct committed_batch *mark = quorum->committed_batch;
    if (batch->base_offset <= mark->last.offset)
        return;

    mark->last = (struct batch_mark){batch->base_offset, batch->crc};
    mark->is_unsaved = true;
}

/* After an error it is tried again with the next batch. */
void committed_batch_save(struct quorum *quorum)
{
    struct committed_batch *mark = quorum->committed_batch;
    struct runtime *runtime = quorum->runtime;
    struct disk *disk = runtime->env->disk;
    char path[SEGMENT_PATH_MAX], line[BATCH_MARK_LINE_SIZE];

    /* A batch can be committed before this node has flushed it, and a power failure is no rollback. */
    if (mark->last.offset < quorum->raft.flushed_offset)
        committed_copies_save(mark->copies, mark->last);
    if (!mark->is_unsaved)
        return;

    mark->is_unsaved = false;
    locate(quorum, path);
    if (!mark->file && disk->ops->open(disk, path, FILE_CREATE, &mark->file))
        return;

    batch_mark_format(mark->last, quorum->log_dirs->metadata_dir->quorum_id, line);
    if (mark->file->ops->write(mark->file, 0, line, BATCH_MARK_LINE_SIZE - 1) == OK &&
        !timer_is_set(&mark->timer))
        timer_set(&runtime->timers, &mark->timer, env_now(runtime->env) + SYNC_DELAY_MS);
}

void committed_batch_describe(const struct quorum *quorum, struct fetch_request_caller *caller)
{
    caller->committed_offset = quorum->committed_batch->last.offset;
    caller->committed_crc = (int32_t)quorum->committed_batch->last.crc;
}

void committed_batch_on_told(struct quorum *quorum)
{
    log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
              "shutting down: the quorum leader's log diverges from metadata that this node has already "
              "committed. A controller's volume was rolled back. Keep this node's directories, and see "
              "docs/operate/operations.md, \"A controller was rolled back\"",
              "offset=%lld", (long long)quorum->committed_batch->last.offset);
    quorum->runtime->failed = true;
}

/* ---- the leader ---- */

/* A batch that is in a snapshot, or cannot be read, is not compared. The log's epochs still are. */
static bool lacks_batch(struct plog *log, int64_t offset, uint32_t crc)
{
    if (offset < log->start_offset || offset >= log->end_offset)
        return offset >= log->end_offset;

    struct plog_want want = {offset, log->end_offset, 1, .whole_batch = true};
    struct buf bytes = {0};
    struct record_batch batch;
    bool is_read = plog_read_into(log, &want, &bytes) == OK &&
                   batch_view(bytes.data, bytes.size, &batch) == OK && batch_crc_ok(&batch);
    bool differs = is_read && batch.crc != crc;

    buf_free(&bytes);
    return differs;
}

/* A leader that has been deposed may lack committed records, so only one of the caller's epoch is asked. */
int16_t committed_batch_on_fetch(struct quorum *quorum, const struct request *request)
{
    const struct fetch_request *asked = request->body;
    int32_t epoch = asked->topics.items[0].partitions.items[0].current_leader_epoch;
    if (quorum->raft.role != RAFT_LEADER || asked->callers.count < 1 || epoch != quorum->raft.durable.epoch ||
        request->conn->compared_epoch == epoch)
        return KE_NONE;

    const struct fetch_request_caller *caller = &asked->callers.items[0];
    if (!lacks_batch(quorum->log, caller->committed_offset, (uint32_t)caller->committed_crc)) {
        request->conn->compared_epoch = epoch;
        if (quorum->committed_batch->refused_id == caller->node_id)
            quorum->committed_batch->refused_id = -1;
        return KE_NONE;
    }

    quorum->committed_batch->refused_id = caller->node_id;
    log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
              "a node has committed metadata that this quorum leader lacks, and shuts down. Check whether a "
              "controller's volume was rolled back",
              "node_id=%d offset=%lld", caller->node_id, (long long)caller->committed_offset);
    return COMMITTED_BATCH_ERROR;
}

int32_t committed_batch_refused_id(const struct quorum *quorum)
{
    return quorum->raft.role == RAFT_LEADER ? quorum->committed_batch->refused_id : -1;
}
