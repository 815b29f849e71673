/*
 * quorum_state.c - the file quorum-state: Kafka's fields, and the voters' directories; see quorum.h.
 *
 * It also says up to where the log was flushed, so that damage below is not taken for the torn end of a
 * write: others may count on those records. But it is written only now and then. What was flushed since
 * stands in quorum-flushed, which is never synced. A process that is killed leaves it in the page cache, and
 * there is no torn end then; a power failure takes it back to what was true earlier, and the ends of writes
 * with it.
 */
#include "broker/cluster/dirs.h"
#include "broker/quorum/quorum.h"
#include "common/crc32c.h"

#include <stdio.h>
#include <stdlib.h>

enum { STATE_EVERY_MS = 5000, SAVE_AGAIN_MS = 100, COMPLAIN_MS = 10000 };

/* Of all before it. With one wrong bit a digit is another one, and a node would vote twice in an epoch. */
#define CHECKSUM ",\"crc\":"

static void complain(struct quorum *quorum, enum err err)
{
    int64_t now = env_now(quorum->runtime->env);
    if (quorum->unsaved_ms && now - quorum->unsaved_ms < COMPLAIN_MS)
        return;
    quorum->unsaved_ms = now;
    log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
              "cannot write quorum-state; this node will not vote or lead until it can",
              "file=%s/quorum-state error=\"%s\"", quorum->dir, err_text(err));
}

struct buf quorum_state_text(const struct raft *raft)
{
    char id[UUID_TEXT];
    struct buf text = {0};
    buf_printf(&text,
               "{\"leaderId\":%d,\"leaderEpoch\":%d,\"votedId\":%d,\"votedDirectoryId\":\"%s\","
               "\"lostDisk\":%d,\"lostRecords\":%d,\"lostVote\":%d,\"flushed\":%lld,\"voters\":[",
               raft->durable.leader_id, raft->durable.epoch, raft->durable.voted_id,
               uuid_print(raft->durable.voted_directory, id), raft->durable.lost_disk,
               raft->durable.lost_records, raft->durable.lost_vote, (long long)raft->flushed_offset);
    for (size_t i = 0; i < raft->voters.count; i++)
        buf_printf(&text, "%s{\"id\":%d,\"directory\":\"%s\"}", i ? "," : "", raft->voters.items[i].id,
                   uuid_print(raft->voters.items[i].directory, id));
    buf_printf(&text, "],\"data_version\":1");
    buf_printf(&text, CHECKSUM "%u}", crc32c(0, text.data, text.size));
    return text;
}

static void state_path(const struct quorum *quorum, const char *ending, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/quorum-state%s", quorum->dir, ending);
}

/* Afterwards the background thread has either renamed its older copy already, or will not find it. */
static enum err cancel_renewal(const struct quorum *quorum)
{
    char path[SEGMENT_PATH_MAX];
    struct disk *disk = quorum->runtime->env->disk;
    if (!quorum->renewing)
        return OK;

    state_path(quorum, ".next", path);
    enum err err = disk->ops->remove(disk, path);
    return err == ERR_MISSING ? OK : err;
}

enum err quorum_save_state(struct quorum *quorum)
{
    struct raft *raft = &quorum->raft;
    char path[SEGMENT_PATH_MAX];
    struct buf text = quorum_state_text(raft);
    int64_t begun_ms = env_now(quorum->runtime->env);
    state_path(quorum, "", path);
    quorum->saves++;
    enum err err = cancel_renewal(quorum);
    if (!err)
        err = plog_write_safely(quorum->runtime->env->disk, path, text.data, text.size);
    buf_free(&text);
    quorum->saved_ms = env_now(quorum->runtime->env);
    if (err_may_pass(err) && !raft->save && raft->flushed_offset >= quorum->saved_flush)
        return OK; /* The old one is still true. */
    if (err_may_pass(err))
        complain(quorum, err);
    else if (err)
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, err);
    if (err)
        return err;
    quorum->saved_flush = raft->flushed_offset;
    quorum->unsaved_ms = 0;
    raft_on_saved(raft, quorum->saved_ms - begun_ms);
    quorum->raft.save = false;
    return OK;
}

/* Nothing waits for a higher `flushed`, so one job writes the file and a second one renames it. */
struct renewal {
    struct job job; /* First. */
    struct quorum *quorum;
    struct disk *disk;
    char path[SEGMENT_PATH_MAX], final_path[SEGMENT_PATH_MAX];
    struct buf text;
    int64_t flushed;
    uint64_t saves; /* When it began. */
    enum err err;
};

static void renewal_work(struct job *job)
{
    struct renewal *renewal = (struct renewal *)(void *)job;
    renewal->err = plog_write_safely(renewal->disk, renewal->path, renewal->text.data, renewal->text.size);
}

static void renewal_rename(struct job *job)
{
    struct renewal *renewal = container_of(job, struct renewal, job);
    enum err err = renewal->disk->ops->rename(renewal->disk, renewal->path, renewal->final_path);
    renewal->err = err == ERR_MISSING ? OK : err;
}

static void renewal_done(struct job *job)
{
    struct renewal *renewal = (struct renewal *)(void *)job;
    struct quorum *quorum = renewal->quorum;
    enum err err = renewal->err;
    bool is_current =
        renewal->saves == quorum->saves && !quorum->runtime->failed && !quorum->runtime->closing;
    if (!err && job->work == renewal_work && is_current) {
        /* From here on the file may claim this much, so a truncation below it has to write the file. */
        quorum->saved_flush = renewal->flushed;
        quorum->saved_ms = env_now(quorum->runtime->env);
        job->work = renewal_rename;
        quorum->runtime->env->ops->submit(quorum->runtime->env, job);
        return;
    }

    quorum->renewing = false;
    if (err && !err_may_pass(err)) /* Otherwise the old one is still true. */
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, err);
    buf_free(&renewal->text);
    mem_free(renewal);
}

static void renew_if_due(struct quorum *quorum)
{
    const struct raft *raft = &quorum->raft;
    struct env *env = quorum->runtime->env;
    if (raft->flushed_offset == quorum->saved_flush || raft->role == RAFT_FORMING || quorum->renewing ||
        quorum->runtime->failed || env_now(env) - quorum->saved_ms < STATE_EVERY_MS)
        return;
    struct renewal *renewal = mem_alloc(sizeof *renewal);
    *renewal = (struct renewal){.job = {.work = renewal_work, .done = renewal_done, .lane = quorum},
                                .quorum = quorum,
                                .disk = env->disk,
                                .text = quorum_state_text(raft),
                                .flushed = raft->flushed_offset,
                                .saves = quorum->saves};
    state_path(quorum, ".next", renewal->path);
    state_path(quorum, "", renewal->final_path);
    quorum->renewing = true;
    quorum->saved_ms = env_now(env);
    env->ops->submit(env, &renewal->job);
}

bool quorum_keeps_its_word(struct quorum *quorum)
{
    struct raft *raft = &quorum->raft;
    int64_t now = env_now(quorum->runtime->env);
    bool pauses = quorum->unsaved_ms && now - quorum->saved_ms < SAVE_AGAIN_MS;
    if (!raft->save)
        renew_if_due(quorum);
    if (!raft->save || (!pauses && !quorum_save_state(quorum)))
        return !quorum->runtime->failed;
    if (raft_majority(raft) > 1)
        raft_resign(raft, now);
    raft->outbox.count = 0;
    if (!quorum->runtime->failed)
        timer_set(&quorum->runtime->timers, &quorum->timer, now + SAVE_AGAIN_MS);
    return false;
}

/* What follows `name`; NULL: it is not there. */
static const char *field(const char *text, const char *name)
{
    const char *at = strstr(text, name);
    return at ? at + strlen(name) : NULL;
}

static bool read_number(const char *at, int64_t least, int64_t most, int64_t *number)
{
    char *end = NULL;
    *number = at ? strtoll(at, &end, 10) : 0;
    return end != at && (*end == ',' || *end == '}') && *number >= least && *number <= most;
}

static struct uuid read_id(const char *at)
{
    struct uuid id;
    return at && uuid_parse((struct str){at, (int32_t)strnlen(at, UUID_TEXT - 1)}, &id) ? id : UUID_ZERO;
}

/* One that is cut short has lost its checksum, and perhaps that this node must not vote. */
static bool is_whole(const char *text)
{
    int64_t depth = 0;
    for (; *text; text++)
        depth += (*text == '{') - (*text == '}');
    return depth == 0;
}

/* Kafka's own file lacks the last ones. */
static enum err read_state(struct quorum *quorum, const char *text, struct raft_durable *durable)
{
    int64_t leader, epoch, voted, lost, flushed, sum;
    const char *end = strstr(text, CHECKSUM);
    if (!is_whole(text))
        return ERR_CORRUPT;
    if (end && (!read_number(field(end, CHECKSUM), 0, UINT32_MAX, &sum) ||
                sum != crc32c(0, text, (size_t)(end - text))))
        return ERR_CORRUPT;
    for (const char *at = text; (at = field(at, "{\"id\":"));) {
        int32_t id = (int32_t)strtol(at, NULL, 10);
        struct raft_voter *voter = raft_voter_of(&quorum->raft, id);
        quorum->has_others |= id != quorum->runtime->id;
        if (voter)
            voter->directory = read_id(field(at, "\"directory\":\""));
    }
    if (!read_number(field(text, "\"leaderId\":"), -1, INT32_MAX, &leader) ||
        !read_number(field(text, "\"leaderEpoch\":"), 0, INT32_MAX, &epoch) ||
        !read_number(field(text, "\"votedId\":"), -1, INT32_MAX, &voted))
        return ERR_CORRUPT;
    *durable = (struct raft_durable){.leader_id = (int32_t)leader,
                                     .epoch = (int32_t)epoch,
                                     .voted_id = (int32_t)voted,
                                     .voted_directory = read_id(field(text, "\"votedDirectoryId\":\""))};
    durable->lost_disk = read_number(field(text, "\"lostDisk\":"), 0, 1, &lost) && lost;
    durable->lost_records = read_number(field(text, "\"lostRecords\":"), 0, 1, &lost) && lost;
    durable->lost_vote = read_number(field(text, "\"lostVote\":"), 0, 1, &lost) && lost;
    if (read_number(field(text, "\"flushed\":"), 0, INT64_MAX, &flushed))
        quorum->saved_flush = flushed;
    return OK;
}

enum err quorum_load_state(struct quorum *quorum, struct raft_durable *durable)
{
    char path[SEGMENT_PATH_MAX];
    state_path(quorum, "", path);
    struct buf bytes = {0};
    enum err err = plog_read_file(quorum->runtime->env->disk, path, &bytes);
    buf_put_u8(&bytes, 0);
    if (!err)
        err = read_state(quorum, (char *)bytes.data, durable);
    buf_free(&bytes);
    return err;
}

/* ---- quorum-flushed: an offset and its checksum ---- */

enum { NOTE_SIZE = 12 };

static void note_path(const char *dir, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/quorum-flushed", dir);
}

void quorum_note_flushed(struct disk *disk, const char *dir, int64_t offset)
{
    char path[SEGMENT_PATH_MAX];
    uint8_t note[NOTE_SIZE];
    struct file *file = NULL;
    note_path(dir, path);
    put_be64(note, (uint64_t)offset);
    put_be32(note + 8, crc32c(0, note, 8));
    enum err err = disk->ops->open(disk, path, FILE_CREATE, &file);
    if (!err) /* If this fails it says less, or nothing: its checksum would be wrong. */
        err = file->ops->write(file, 0, note, sizeof note);
    file_unref(file);
}

int64_t quorum_flushed(const struct quorum *quorum)
{
    char path[SEGMENT_PATH_MAX];
    struct buf note = {0};
    int64_t offset = quorum->saved_flush;
    note_path(quorum->dir, path);
    if (!plog_read_file(quorum->runtime->env->disk, path, &note) && note.size == NOTE_SIZE &&
        get_be32(note.data + 8) == crc32c(0, note.data, 8) && (int64_t)get_be64(note.data) > offset)
        offset = (int64_t)get_be64(note.data);
    buf_free(&note);
    return offset;
}

/* Before the log is cut, or the next start would miss what was never there. */
static enum err forget_note(const struct quorum *quorum)
{
    char path[SEGMENT_PATH_MAX];
    struct disk *disk = quorum->runtime->env->disk;
    note_path(quorum->dir, path);
    enum err err = disk->ops->remove(disk, path);
    return err && err != ERR_MISSING ? err : disk->ops->sync_dir(disk, quorum->dir);
}

enum err quorum_lower_flushed(struct quorum *quorum, int64_t offset)
{
    verify(!quorum->flushing); /* It would write the note again. */
    quorum->saves++;           /* What a helper is writing may claim more. */
    enum err err = forget_note(quorum);
    if (err || offset >= quorum->saved_flush)
        return err;
    if (offset < quorum->raft.flushed_offset)
        raft_on_flushed(&quorum->raft, offset);
    return quorum_save_state(quorum);
}

void node_note_vote(struct quorum *quorum)
{
    struct log_dir *dir = quorum->log_dirs->metadata_dir;
    if (dir->of_voter || quorum->log->end_offset == 0 || !raft_is_voter(&quorum->raft))
        return;
    dir->of_voter = true;
    enum err err = dir->cluster_id ? log_dir_save(dir) : OK; /* Otherwise with that, in a moment. */
    if (err == ERR_IO)
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, err);
    else if (err)
        log_event(&quorum->runtime->logger, LOG_WARN, "raft",
                  "cannot record in meta.properties that this directory belongs to a voter",
                  "dir=%s error=\"%s\"", dir->path, err_text(err));
}
