/*
 * plog_txn_index.c - writing the list of a segment's aborted transactions; see plog.h.
 *
 * An event loop only appends to a .txnindex that is open. A background thread creates, opens or rewrites it
 * (plog_changes.h), and the last of those changes leaves the file open for the loop.
 */
#include "storage/plog.h"

#include "storage/plog_changes.h"

static void mark_dirty(struct plog *log, struct file *file)
{
    for (size_t i = 0; i < log->dirty.count; i++)
        if (log->dirty.items[i] == file)
            return;
    vec_push(&log->dirty, file_ref(file));
}

/* `first` is the segment's base, and `last` the position of the bytes. The file ends with them. */
static enum err write_entries(struct plog_change *change)
{
    struct file *file;
    enum err err = change->disk->ops->open(change->disk, change->path, FILE_CREATE, &file);
    if (err)
        return err;

    change->file = file;
    err = file->ops->write(file, change->last, change->bytes.data, change->bytes.size);
    return err ? err : file->ops->truncate(file, change->last + (int64_t)change->bytes.size);
}

static void on_written(struct plog *log, struct plog_change *change)
{
    /* The segment may have been deleted or compacted since, and its file with it. */
    struct segment *segment = log->segments.items[plog_segment_at(log, change->first)];
    if (segment->base != change->first || segment->aborted_writes == 0)
        return;

    segment->aborted_writes--;
    segment->aborted_unsaved |= change->err != OK;
    if (segment->aborted_writes > 0 || segment->aborted_unsaved)
        return;

    mark_dirty(log, change->file);
    if (segment == plog_active(log))
        segment->aborted_file = file_ref(change->file);
}

static void write_later(struct plog *log, struct segment *segment, size_t from_index)
{
    char path[SEGMENT_PATH_MAX];
    struct plog_change change = {.work = write_entries,
                                 .done = on_written,
                                 .failure = CHANGE_REPEATED,
                                 .path = path,
                                 .first = segment->base};
    segment_path(segment, ".txnindex", path);
    change.last = segment_put_aborted_from(segment, from_index, &change.bytes);

    file_unref(segment->aborted_file);
    segment->aborted_file = NULL;
    segment->aborted_writes++;
    plog_change_later(log, &change);
}

void plog_save_aborted(struct plog *log, struct segment *segment)
{
    segment->aborted_unsaved = false;
    write_later(log, segment, 0);
}

static void append_last(struct plog *log, struct segment *segment)
{
    struct file *file = segment->aborted_file;
    struct buf bytes = {0};
    int64_t pos = segment_put_aborted_from(segment, segment->aborted.count - 1, &bytes);
    enum err err = file->ops->write(file, pos, bytes.data, bytes.size);
    buf_free(&bytes);

    segment->aborted_unsaved = err != OK;
    log->behind = err_worse(log->behind, err);
    if (!err)
        mark_dirty(log, file);
}

void plog_note_aborted(struct plog *log, struct segment *segment, const struct ended_txn *ended)
{
    enum err err = segment_load_aborted(segment);
    if (err) {
        log_event(log->logger, LOG_ERROR, "storage", "cannot read the transaction index",
                  "dir=%s error=\"%s\"", log->dir, err_text(err));
        log->behind = err;
        return;
    }

    plog_collect_changes(log);
    vec_push(&segment->aborted, ((struct aborted_txn){ended->producer_id, ended->first_offset,
                                                      ended->last_offset, ended->stable_offset}));

    /* After a failed write, the whole list is written when the log catches up. */
    if (segment->aborted_unsaved)
        return;

    if (segment->aborted_file)
        append_last(log, segment);
    else
        write_later(log, segment, segment->aborted.count - 1);
}

enum err plog_cut_aborted(struct plog *log, struct segment *segment, int64_t end)
{
    enum err err = segment_load_aborted(segment);
    size_t before = segment->aborted.count;
    while (!err && segment->aborted.count && vec_last(&segment->aborted).last_offset >= end)
        segment->aborted.count--;

    if (segment->aborted.count != before)
        plog_save_aborted(log, segment);
    return err;
}
