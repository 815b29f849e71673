/* plog_resume.c - an empty log that continues remote segments; see plog_resume() in plog.h. */
#include "storage/plog.h"

enum err plog_resume(struct plog *log, const struct epochs *epochs, const struct buf *snapshot)
{
    int64_t offset = log->end_offset;
    verify(log->start_offset == offset);
    char path[SEGMENT_PATH_MAX];
    struct producers producers = {0};
    enum err err = producers_load(&producers, snapshot->data, snapshot->size);
    plog_snapshot_path(log, offset, path);
    struct file *file = NULL;
    if (!err)
        err = plog_write_file(log->disk, path, snapshot->data, snapshot->size, &file);
    if (err) {
        producers_clear(&producers);
        return err;
    }
    vec_push(&log->dirty, file);
    producers_clear(&log->producers);
    log->producers = producers;
    log->producers.from = offset;
    for (size_t i = 0; i < epochs->list.count; i++)
        epochs_note(&log->epochs, epochs->list.items[i].epoch, epochs->list.items[i].offset);
    plog_save_epochs(log);
    plog_check(log);
    return OK;
}
