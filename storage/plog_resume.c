/* plog_resume.c - what a log takes from the remote segments that it continues; see plog.h. */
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

enum err plog_learn_producers(struct plog *log, int64_t offset, const struct buf *snapshot)
{
    verify(offset >= log->start_offset && offset <= log->end_offset);
    char path[SEGMENT_PATH_MAX];
    struct file *file = NULL;
    plog_snapshot_path(log, offset, path);
    enum err err = plog_write_file(log->disk, path, snapshot->data, snapshot->size, &file);
    if (err)
        return err;
    vec_push(&log->dirty, file);
    struct producers producers = {.ends_known = true};
    err = plog_replay_producers(log, log->end_offset, INT64_MAX, &producers);
    if (err || producers.unknown_before) {
        producers_clear(&producers);
        return err ? err : ERR_CORRUPT;
    }
    producers.ends_known = false;
    for (size_t i = 0; i < log->producers.unreplicated.count; i++)
        vec_push(&producers.unreplicated, log->producers.unreplicated.items[i]);
    producers_clear(&log->producers);
    log->producers = producers;
    return OK;
}
