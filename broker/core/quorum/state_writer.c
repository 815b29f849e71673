/* state_writer.c - see state_writer.h. */
#include "broker/core/quorum/state_writer.h"

#include "broker/core/cluster/dirs.h"
#include "broker/core/quorum/quorum.h"
#include "common/bugs.h"
#include "common/marks.h"

enum { RENEWAL_MS = 5000, RETRY_MS = 100, COMPLAINT_MS = 10000 };
enum { HELD_MAX = 64 };

struct state_write {
    struct job job;
    struct quorum *quorum;
    struct disk *disk;
    const char *dir;
    char path[SEGMENT_PATH_MAX];
    struct buf text;
    int64_t flushed;
    bool is_awaited, is_for_truncation;
    bool is_reported; /* As stalled. Only the control loop uses it. */
    enum err err;
};

static int64_t now_ms(const struct quorum *quorum)
{
    return env_now(quorum->runtime->env);
}

static bool is_due(const struct quorum *quorum)
{
    return quorum->raft.save || quorum->writer.truncation == TRUNCATION_DUE;
}

bool state_writer_is_awaited(const struct quorum *quorum)
{
    return quorum->writer.write && is_due(quorum);
}

bool state_writer_hangs(const struct quorum *quorum)
{
    int64_t waited_ms = now_ms(quorum) - quorum->writer.begun_ms;
    if (!state_writer_is_awaited(quorum) ||
        waited_ms < config_int(quorum->runtime->config, "broker.session.timeout.ms"))
        return false;

    struct state_write *write = quorum->writer.write;
    if (!write->is_reported)
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
                  "a write of quorum-state is stalled; stopping heartbeats so that other replicas take over. "
                  "Check the disk",
                  "file=%s ms=%lld", write->path, (long long)waited_ms);
    write->is_reported = true;
    return true;
}

/* ---- responses ---- */

static void release_held(struct quorum *quorum, void (*end)(struct request *request))
{
    struct state_writer *writer = &quorum->writer;
    for (size_t i = 0; i < writer->held.count; i++)
        end(writer->held.items[i]);
    vec_free(&writer->held);
}

void state_writer_reply(struct quorum *quorum, struct request *request, const void *response)
{
    if (quorum->runtime->failed || (quorum->raft.save && quorum->writer.held.count == HELD_MAX)) {
        request_abort(request);
    } else if (quorum->raft.save) {
        request_prepare(request, response);
        vec_push(&quorum->writer.held, request);
    } else {
        request_reply(request, response);
    }
}

/* ---- one write ---- */

static void write_files(struct job *job)
{
    struct state_write *write = container_of(job, struct state_write, job);
    if (write->is_for_truncation)
        write->err = quorum_forget_flushed(write->disk, write->dir);
    if (!write->err)
        write->err = plog_write_safely(write->disk, write->path, write->text.data, write->text.size);
}

static bool is_current(const struct state_write *write)
{
    struct buf text = quorum_state_text(&write->quorum->raft, write->flushed);
    bool is_same = text.size == write->text.size && memcmp(text.data, write->text.data, text.size) == 0;
    buf_free(&text);
    return is_same;
}

static void take_success(struct quorum *quorum, const struct state_write *write)
{
    struct state_writer *writer = &quorum->writer;
    quorum->saved_flush = write->flushed;
    writer->complained_ms = 0;
    if (is_due(quorum) || write->is_awaited)
        raft_on_saved(&quorum->raft, writer->ended_ms - writer->begun_ms);
    if (write->is_for_truncation)
        writer->truncation = TRUNCATION_ALLOWED;

    mark_if(quorum->raft.save && !is_current(write), "",
            "Raft's state changes while quorum-state is written");
    if (quorum->raft.save && is_current(write)) {
        quorum->raft.save = false;
        release_held(quorum, request_send);
    }
}

static void take_failure(struct quorum *quorum, const struct state_write *write)
{
    struct state_writer *writer = &quorum->writer;
    if (write->is_for_truncation)
        writer->truncation = TRUNCATION_NONE;

    if (!err_may_pass(write->err)) {
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, write->err);
        return;
    }

    /* A file that only says too little of the flushes is still true. */
    if (!write->is_awaited)
        return;

    if (write->is_for_truncation)
        quorum_pause_fetching(quorum);
    if (writer->complained_ms && writer->ended_ms - writer->complained_ms < COMPLAINT_MS)
        return;

    writer->complained_ms = writer->ended_ms + 1;
    log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
              "cannot write quorum-state; this node will not vote or lead until it can",
              "file=%s error=\"%s\"", write->path, err_text(write->err));
}

static enum err end_write(struct quorum *quorum)
{
    struct state_write *write = quorum->writer.write;
    enum err err = write->err;
    quorum->writer.write = NULL;
    quorum->writer.ended_ms = now_ms(quorum);

    if (err)
        take_failure(quorum, write);
    else
        take_success(quorum, write);

    buf_free(&write->text);
    mem_free(write);
    return err;
}

static void on_written(struct job *job)
{
    end_write(container_of(job, struct state_write, job)->quorum);
}

static struct job *begin_write(struct quorum *quorum)
{
    struct state_writer *writer = &quorum->writer;
    int64_t flushed = quorum->raft.flushed_offset;
    verify(!writer->write);
    if (writer->truncation != TRUNCATION_NONE && writer->truncation_offset < flushed)
        flushed = writer->truncation_offset;

    struct state_write *write = mem_alloc(sizeof *write);
    *write = (struct state_write){.job = {.work = write_files, .done = on_written, .lane = writer},
                                  .quorum = quorum,
                                  .disk = quorum->runtime->env->disk,
                                  .dir = quorum->dir,
                                  .text = quorum_state_text(&quorum->raft, flushed),
                                  .flushed = flushed,
                                  .is_awaited = is_due(quorum),
                                  .is_for_truncation = writer->truncation == TRUNCATION_DUE};
    quorum_state_path(quorum, write->path);

    writer->write = write;
    writer->begun_ms = now_ms(quorum);
    return &write->job;
}

enum err state_writer_save_now(struct quorum *quorum)
{
    write_files(begin_write(quorum));
    return end_write(quorum);
}

/* ---- when to write ---- */

static bool is_renewal_due(const struct quorum *quorum)
{
    const struct raft *raft = &quorum->raft;
    return raft->flushed_offset != quorum->saved_flush && raft->role != RAFT_FORMING &&
           quorum->writer.truncation == TRUNCATION_NONE &&
           now_ms(quorum) - quorum->writer.ended_ms >= RENEWAL_MS;
}

/* A leader that cannot write lets another voter lead. */
static void pause_after_failure(struct quorum *quorum)
{
    struct raft *raft = &quorum->raft;
    if (raft->save && raft_majority(raft) > 1)
        raft_resign(raft, now_ms(quorum));

    raft->outbox.count = 0;
    release_held(quorum, request_abort);
    if (!quorum->runtime->failed)
        timer_set(&quorum->runtime->timers, &quorum->timer, quorum->writer.ended_ms + RETRY_MS);
}

bool state_writer_settle(struct quorum *quorum)
{
    const struct state_writer *writer = &quorum->writer;
    struct env *env = quorum->runtime->env;
    bool has_just_failed = writer->complained_ms && now_ms(quorum) - writer->ended_ms < RETRY_MS;

    if (is_due(quorum) && (quorum->runtime->failed || (has_just_failed && !writer->write))) {
        pause_after_failure(quorum);
        return false;
    }
    if (quorum->runtime->failed)
        return false;

    if (!writer->write && is_due(quorum) && has_bug(BUG_LOOP_SAVES_VOTES))
        return state_writer_save_now(quorum) == OK;
    if (!writer->write && (is_due(quorum) || is_renewal_due(quorum)))
        env->ops->submit(env, begin_write(quorum));
    return !is_due(quorum);
}

/* ---- truncations ---- */

bool state_writer_allows_truncation(struct quorum *quorum, int64_t offset)
{
    struct state_writer *writer = &quorum->writer;
    verify(!quorum->flushing); /* It would write quorum-flushed again. */
    if (writer->truncation == TRUNCATION_ALLOWED && writer->truncation_offset <= offset)
        return true;

    if (writer->truncation != TRUNCATION_DUE) {
        writer->truncation = TRUNCATION_DUE;
        writer->truncation_offset = offset;
    }
    return false;
}

void state_writer_end_truncation(struct quorum *quorum)
{
    verify(quorum->writer.truncation != TRUNCATION_DUE);
    quorum->writer.truncation = TRUNCATION_NONE;
}

enum err state_writer_lower_now(struct quorum *quorum, int64_t offset)
{
    enum err err = OK;
    if (!state_writer_allows_truncation(quorum, offset)) {
        quorum->writer.truncation_offset = offset;
        err = state_writer_save_now(quorum);
    }

    state_writer_end_truncation(quorum);
    if (!err && offset < quorum->raft.flushed_offset)
        raft_on_flushed(&quorum->raft, offset);
    return err;
}

void state_writer_free(struct quorum *quorum)
{
    release_held(quorum, request_abort);
}

void state_writer_check(const struct quorum *quorum)
{
    const struct state_writer *writer = &quorum->writer;
    verify(writer->held.count <= HELD_MAX);
    verify(implies(writer->held.count > 0, quorum->raft.save || has_bug(BUG_VOTE_FORGOTTEN)));
    verify(implies(writer->truncation != TRUNCATION_NONE, !quorum->flushing));
}
