/* committed_batch.c - see committed_batch.h. */
#include "broker/core/cluster/dirs.h"
#include "broker/core/safety/committed_copies.h"
#include "broker/core/safety/safety.h"
#include "common/bugs.h"
#include "common/crc32c.h"

#include <stdio.h>
#include <stdlib.h>

enum { SYNC_DELAY_MS = 200, DECIMAL = 10 };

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
    struct runtime *runtime = container_of(mark, struct safety, committed_batch)->quorum->runtime;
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
    struct committed_batch *mark = &quorum->safety->committed_batch;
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

static enum err committed_batch_open(struct quorum *quorum, struct buf *why)
{
    char path[SEGMENT_PATH_MAX];
    locate(quorum, path);

    quorum->safety->committed_batch = (struct committed_batch){
        .last = batch_mark_read(quorum->runtime->env->disk, path, quorum->log_dirs->metadata_dir->quorum_id),
        .copies = committed_copies_open(quorum),
        .refused_id = -1,
        .timer.fire = on_timer};
    return take_copy(quorum, why);
}

static void committed_batch_close(struct quorum *quorum)
{
    struct committed_batch *mark = &quorum->safety->committed_batch;
    if (!mark->copies)
        return;

    timer_cancel(&quorum->runtime->timers, &mark->timer);
    committed_copies_free(mark->copies);
    file_unref(mark->file);
}

/* ---- every node ---- */

static void on_applied(struct quorum *quorum, const struct record_batch *batch)
{
    struct committed_batch *mark = &quorum->safety->committed_batch;
    if (batch->base_offset <= mark->last.offset)
        return;

    mark->last = (struct batch_mark){batch->base_offset, batch->crc};
    mark->is_unsaved = true;
}

/* After an error it is tried again with the next batch. */
static void save(struct quorum *quorum)
{
    struct committed_batch *mark = &quorum->safety->committed_batch;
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

static void describe_fetch(const struct quorum *quorum, const struct safety_fetch *fetch)
{
    fetch->request->callers.items[0].committed_offset = quorum->safety->committed_batch.last.offset;
    fetch->request->callers.items[0].committed_crc = (int32_t)quorum->safety->committed_batch.last.crc;
}

static void on_response(struct quorum *quorum, const struct fetch_response *response)
{
    if (response->error_code != COMMITTED_BATCH_ERROR || quorum->runtime->failed ||
        quorum->raft.role == RAFT_LEADER)
        return;

    log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
              "shutting down: the quorum leader's log diverges from metadata that this node has already "
              "committed. A controller's volume was rolled back. Keep this node's directories, and see "
              "docs/operate/recovery.md, \"A controller was rolled back\"",
              "offset=%lld", (long long)quorum->safety->committed_batch.last.offset);
    quorum->runtime->failed = true;
}

/* ---- the leader ---- */

/* A batch that is in a snapshot, or cannot be read, is not compared. The log's epochs still are. */
static bool lacks_batch(struct plog *log, int64_t offset, uint32_t crc)
{
    if (offset < log->start_offset || offset >= log->end_offset)
        return offset >= log->end_offset || (has_bug(BUG_SNAPSHOT_LACKS) && offset >= 0);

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
static int16_t on_fetch(struct quorum *quorum, struct request *request)
{
    const struct fetch_request *asked = request->body;
    int32_t epoch = asked->topics.items[0].partitions.items[0].current_leader_epoch;
    if (quorum->raft.role != RAFT_LEADER || asked->callers.count < 1 || epoch != quorum->raft.durable.epoch ||
        request->conn->compared_epoch == epoch)
        return KE_NONE;

    const struct fetch_request_caller *caller = &asked->callers.items[0];
    if (!lacks_batch(quorum->log, caller->committed_offset, (uint32_t)caller->committed_crc)) {
        request->conn->compared_epoch = epoch;
        if (quorum->safety->committed_batch.refused_id == caller->node_id)
            quorum->safety->committed_batch.refused_id = -1;
        return KE_NONE;
    }

    quorum->safety->committed_batch.refused_id = caller->node_id;
    log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
              "a node has committed metadata that this quorum leader lacks, and shuts down. Check whether a "
              "controller's volume was rolled back",
              "node_id=%d offset=%lld", caller->node_id, (long long)caller->committed_offset);
    return COMMITTED_BATCH_ERROR;
}

static void describe_rollback(struct quorum *quorum, const struct safety_report *report)
{
    int32_t id = quorum->safety->committed_batch.refused_id;
    if (quorum->raft.role == RAFT_LEADER && id >= 0)
        report->add_finding(
            report->arena, report->response,
            arena_printf(report->arena,
                         "node %d has committed metadata that the quorum lacks, and has shut down", id),
            STR("A controller's volume was rolled back. Newer topics, configs and ACLs are not in force."),
            arena_printf(report->arena,
                         "keep the directories of node %d, and see \"A controller was rolled back\" in "
                         "docs/operate/recovery.md",
                         id));
}

const struct safety_check COMMITTED_BATCH_CHECK = {
    .start[SAFETY_OPEN] = committed_batch_open,
    .close = committed_batch_close,
    .on_request[SAFETY_ADMIT_FETCH] = on_fetch,
    .describe_fetch = describe_fetch,
    .on_response = on_response,
    .on_applied = on_applied,
    .after_applying = save,
    .findings = describe_rollback,
};
