/*
 * quorum_state.c - the file quorum-state: Kafka's fields, and the voters' directories; see quorum.h.
 *
 * It also says up to where the log was flushed, so that damage below is not taken for the torn end of a
 * write: others may count on those records. But it is written only now and then. What was flushed since
 * stands in quorum-flushed, which is never synced. A process that is killed leaves it in the page cache, and
 * there is no torn end then; a power failure takes it back to what was true earlier, and the ends of writes
 * with it.
 */
#include "broker/core/cluster/dirs.h"
#include "broker/core/quorum/quorum.h"
#include "common/crc32c.h"

#include <stdio.h>
#include <stdlib.h>

/* Of all before it. With one wrong bit a digit is another one, and a node would vote twice in an epoch. */
#define CHECKSUM ",\"crc\":"

struct buf quorum_state_text(const struct raft *raft, int64_t flushed)
{
    char id[UUID_TEXT];
    struct buf text = {0};
    buf_printf(&text,
               "{\"leaderId\":%d,\"leaderEpoch\":%d,\"votedId\":%d,\"votedDirectoryId\":\"%s\","
               "\"lostDisk\":%d,\"lostRecords\":%d,\"lostVote\":%d,\"flushed\":%lld,\"voters\":[",
               raft->durable.leader_id, raft->durable.epoch, raft->durable.voted_id,
               uuid_print(raft->durable.voted_directory, id), raft->durable.lost_disk,
               raft->durable.lost_records, raft->durable.lost_vote, (long long)flushed);
    for (size_t i = 0; i < raft->voters.count; i++)
        buf_printf(&text, "%s{\"id\":%d,\"directory\":\"%s\"}", i ? "," : "", raft->voters.items[i].id,
                   uuid_print(raft->voters.items[i].directory, id));
    buf_printf(&text, "],\"data_version\":1");
    buf_printf(&text, CHECKSUM "%u}", crc32c(0, text.data, text.size));
    return text;
}

void quorum_state_path(const struct quorum *quorum, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/quorum-state", quorum->dir);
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
    quorum_state_path(quorum, path);
    struct buf bytes = {0};
    enum err err = plog_read_file(quorum->runtime->env->disk, path, &bytes);
    buf_put_u8(&bytes, 0);
    if (!err)
        err = read_state(quorum, (char *)bytes.data, durable);
    buf_free(&bytes);
    return err;
}

struct uuid quorum_state_own_directory(const struct quorum *quorum)
{
    char path[SEGMENT_PATH_MAX], entry[sizeof "{\"id\":2147483647,\"directory\":\""];
    quorum_state_path(quorum, path);
    snprintf(entry, sizeof entry, "{\"id\":%d,\"directory\":\"", quorum->runtime->id);

    struct buf bytes = {0};
    enum err err = plog_read_file(quorum->runtime->env->disk, path, &bytes);
    buf_put_u8(&bytes, 0);

    struct uuid directory = err ? UUID_ZERO : read_id(field((char *)bytes.data, entry));
    buf_free(&bytes);
    return directory;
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
enum err quorum_forget_flushed(struct disk *disk, const char *dir)
{
    char path[SEGMENT_PATH_MAX];
    note_path(dir, path);
    enum err err = disk->ops->remove(disk, path);
    return err && err != ERR_MISSING ? err : disk->ops->sync_dir(disk, dir);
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
