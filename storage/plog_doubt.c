/*
 * plog_doubt.c - what a sync has left that was begun and never seen to succeed.
 *
 * When the kernel cannot write a page it says so once, and takes the page for clean from then on. Another
 * process reads there what the disk never got, its own syncs succeed, and the records go with the power. So
 * before it syncs a log notes in NAME-N/.syncing up to where, and takes that back once all of it is on the
 * platter. The note stays when the sync fails, and when the process is killed while it hangs.
 *
 * The note itself is never synced. It lives in the same cache as the pages that it is about, and goes with
 * them. Nor has anything to be written when a disk fails: it was there before.
 *
 * Who finds a note writes the same bytes again, so that the next sync has to bring them to the disk. That
 * keeps records which no other replica has. Most of those who were killed leave none, and then nothing is to
 * be done.
 */
#include "storage/plog.h"

#include <stdio.h>

enum { PIECE = 1 << 20 };

static const char note_name[] = ".syncing";

enum err plog_doubt_begin(struct plog_flush *flush, struct file **note)
{
    char path[SEGMENT_PATH_MAX];
    uint8_t end[8];
    *note = NULL;
    snprintf(path, sizeof path, "%s/%s", flush->dir, note_name);
    enum err err = flush->disk->ops->open(flush->disk, path, FILE_CREATE, note);
    put_be64(end, (uint64_t)flush->written_end + 1);
    return err ? err : (*note)->ops->write(*note, 0, end, sizeof end);
}

void plog_doubt_end(struct file *note, enum err err)
{
    static const uint8_t none[8];
    if (!err && note->ops->write(note, 0, none, sizeof none))
        return; /* Then it stays, which costs the next start some time. */
}

enum err plog_doubt_read(struct plog *log)
{
    char path[SEGMENT_PATH_MAX];
    struct buf bytes = {0};
    snprintf(path, sizeof path, "%s/%s", log->dir, note_name);
    enum err err = plog_read_file(log->disk, path, &bytes);
    log->doubt = !err && bytes.size == 8 ? (int64_t)get_be64(bytes.data) : 0;
    buf_free(&bytes);
    return err == ERR_MISSING ? OK : err;
}

enum err plog_write_again(struct file *file, int64_t from, int64_t end)
{
    struct buf bytes = {0};
    enum err err = OK;
    size_t got = 1;
    for (int64_t pos = from; !err && pos < end && got; pos += (int64_t)got) {
        size_t size = end - pos < PIECE ? (size_t)(end - pos) : PIECE;
        buf_reserve(&bytes, size);
        err = file->ops->read(file, pos, bytes.data, size, &got);
        if (!err)
            err = file->ops->write(file, pos, bytes.data, got);
    }
    buf_free(&bytes);
    return err;
}

enum err plog_sync_again(struct plog *log, const char *path)
{
    struct file *file;
    enum err err = log->disk->ops->open(log->disk, path, 0, &file);
    if (err)
        return err == ERR_MISSING ? OK : err;
    vec_push(&log->dirty, file);
    return log->doubt ? plog_write_again(file, 0, file->ops->size(file)) : OK;
}

enum err plog_clear_doubt(struct plog *log, struct segment *segment, int64_t recovery_point)
{
    int64_t pos = 0;
    int32_t size;
    struct file *file;
    /* Later segments were not part of it. One that was empty then may have been filled before its turn came.
     */
    if ((uint64_t)segment->base >= (uint64_t)log->doubt)
        return OK;
    enum err err =
        recovery_point > segment->base ? plog_locate(log, segment, recovery_point, &pos, &size) : OK;
    if (err)
        return err == ERR_RANGE ? OK : err;
    err = segment_file(segment, false, &file);
    if (!err)
        log_event(log->logger, LOG_INFO, "storage",
                  "an earlier fsync was not confirmed; rewriting the unflushed records", "dir=%s bytes=%lld",
                  log->dir, (long long)(segment->size - pos));
    return err ? err : plog_write_again(file, pos, segment->size);
}
