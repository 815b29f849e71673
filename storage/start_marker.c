/*
 * start_marker.c - the empty file `OFFSET.start`, whose name is a log start offset within a segment.
 *
 * WHY. The checkpoint of the log start offsets stays behind when an operator moves a partition's directory,
 * and the deleted records of its first segment would return. The marker moves with them, and cannot be taken
 * for that of another topic. It counts only if the checkpoint has no entry, since Kafka and earlier releases
 * do not keep it up to date. A rename needs no free space, and retention of whole segments leaves it alone.
 *
 * INVARIANTS. A log has at most one marker, which is never above its log start offset.
 */
#include "storage/plog_changes.h"

#include <stdio.h>

#define ENDING ".start"

static const char *locate(const char *dir, int64_t offset, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/%020lld" ENDING, dir, (long long)offset);
    return path;
}

int64_t start_marker_parse(const char *name)
{
    int64_t offset = segment_name_offset(name);
    return offset > 0 && strcmp(strchr(name, '.'), ENDING) == 0 ? offset : 0;
}

/* There are several after the files of an older copy were put back. */
void start_marker_take(struct plog *log, const char *name)
{
    char path[SEGMENT_PATH_MAX];
    int64_t found = start_marker_parse(name), lower = found;
    if (found > log->marked_start) {
        lower = log->marked_start;
        log->marked_start = found;
    }

    if (lower)
        plog_set_aside(log, locate(log->dir, lower, path));
}

static void find_marker(void *context, const char *name)
{
    int64_t offset = start_marker_parse(name);
    if (offset)
        *(int64_t *)context = offset;
}

/* After a change that has failed, the file has another name than the log expects, or is missing. */
static enum err remove_marker(struct plog_change *change)
{
    struct disk *disk = change->disk;
    char path[SEGMENT_PATH_MAX];
    enum err err = disk->ops->remove(disk, locate(change->path, change->first, path));
    if (err != ERR_MISSING)
        return err;

    int64_t found = 0;
    err = disk->ops->list(disk, change->path, find_marker, &found);
    return err || !found ? err : disk->ops->remove(disk, locate(change->path, found, path));
}

static enum err advance_marker(struct plog_change *change)
{
    struct disk *disk = change->disk;
    char from[SEGMENT_PATH_MAX], to[SEGMENT_PATH_MAX];
    locate(change->path, change->last, to);
    if (change->first && !disk->ops->rename(disk, locate(change->path, change->first, from), to))
        return OK;

    struct file *file = NULL;
    enum err err = change->first ? remove_marker(change) : OK;
    if (!err)
        err = disk->ops->open(disk, to, FILE_CREATE, &file);
    file_unref(file);
    return err;
}

static void submit(struct plog *log, struct plog_change change)
{
    change.path = log->dir;
    change.first = log->marked_start;
    log->marked_start = change.last;
    log->names_unsynced = true;
    plog_change_later(log, &change);
}

void start_marker_save(struct plog *log)
{
    /* A marker that is too high would delete the records that follow. */
    if (log->marked_start > log->start_offset)
        submit(log, (struct plog_change){.work = remove_marker,
                                         .failure = CHANGE_FINAL,
                                         .complaint = "cannot remove the marker of a log start offset"});

    /* A failure is tolerated, since deleting records has to work on a full disk. */
    bool starts_within_segment = log->start_offset > log->segments.items[0]->base;
    if (log->keeps_range && starts_within_segment && log->marked_start < log->start_offset)
        submit(log, (struct plog_change){.work = advance_marker, .last = log->start_offset});

    verify(log->marked_start <= log->start_offset);
}
