/*
 * aside_corrupt.c - the intact segments after a corruption, when such a log is elected; see aside.h.
 *
 * Only the recovery that removes them finds out which they are. So all segments but the first get a second
 * name before it, and those that the log still has lose that name afterwards.
 */
#include "broker/core/replica/aside.h"
#include "broker/core/replica/strays.h"

#include <stdio.h>

struct listing {
    struct aside_copy copy;
    const char *path;
    bool has_first;
    enum err err;
};

static void note_segment(void *context, const char *name)
{
    struct listing *self = context;
    struct disk *disk = self->copy.disk;
    struct aside_part part = {.base = segment_name_offset(name), .is_linked = disk->ops->link != NULL};
    char path[SEGMENT_PATH_MAX];
    struct file *file = NULL;
    if (self->err || part.base < 0 || !text_ends_with(name, ".log"))
        return;

    snprintf(path, sizeof path, "%s/%s", self->path, name);
    self->err = disk->ops->open(disk, path, FILE_READ_ONLY, &file);
    if (!self->err)
        part.end_pos = file->ops->size(file);
    file_unref(file);

    if (self->has_first && part.end_pos > 1) { /* A single byte stands for a missing segment. */
        part.path = mem_copy_str(str_of(path));
        vec_push(&self->copy.parts, part);
    }
    self->has_first = true;
}

static enum err keep_all(struct partition *partition, const char *name, struct aside_copy *copy)
{
    struct replicas *replicas = partition->replicas;
    strays_path(replicas, partition->dir, name, "delete", copy->draft);
    strays_path(replicas, partition->dir, name, "stray", copy->path);
    snprintf(copy->manifest.directory, sizeof copy->manifest.directory, "%s", strrchr(copy->path, '/') + 1);
    copy->manifest.state = ASIDE_LOST;

    enum err err = aside_copy_work(copy);
    if (!err)
        return OK;

    log_event(replicas->logger, LOG_ERROR, "replica",
              "cannot set aside the later segments of a corrupt log, which stays offline; check the disk's "
              "free space",
              "dir=%s error=\"%s\"", copy->path, err_text(err));
    replicas_remove_later(replicas, copy->draft, 0);
    return err;
}

/* The journal may have brought back all records up to the end of the last segment. */
static bool reaches_end_of(struct plog *log, const struct aside_part *last)
{
    struct segment *active = plog_active(log);
    int64_t pos;
    int32_t size;
    if (last->base < active->base || last->base >= log->end_offset)
        return false;

    return !plog_locate(log, active, last->base, &pos, &size) && active->size - pos >= last->end_pos;
}

/* If the log has not opened, all of them stay. */
static void keep_only_removed(struct partition *partition, struct aside_copy *copy)
{
    int64_t last_base = partition->log ? plog_active(partition->log)->base : -1;
    char path[SEGMENT_PATH_MAX + NUMBER_TEXT + sizeof ".log"];
    size_t first = 0;

    const struct aside_part *last = &copy->parts.items[copy->parts.count - 1];
    if (partition->log && reaches_end_of(partition->log, last))
        last_base = last->base;

    for (; first < copy->parts.count && copy->parts.items[first].base <= last_base; first++) {
        snprintf(path, sizeof path, "%s/%020lld.log", copy->path, (long long)copy->parts.items[first].base);
        copy->disk->ops->remove(copy->disk, path);
    }
    if (first == copy->parts.count) {
        aside_delete_dir(partition->replicas, partition->dir, copy->path, &copy->manifest);
        return;
    }

    copy->manifest.first_offset = copy->parts.items[first].base;
    aside_add(partition->replicas, partition->dir, copy->path, &copy->manifest)->is_unsaved = true;
}

enum err aside_open_corrupt(struct partition *partition, const char *name, char *path)
{
    struct disk *disk = partition->dir->disk;
    struct listing self = {.copy = {.disk = disk, .manifest = aside_describe_closed(partition, name, path)},
                           .path = path};

    /* Without an epoch it never passes for a repetition of an earlier directory. */
    self.copy.manifest.last_epoch = -1;
    enum err err = disk->ops->list(disk, path, note_segment, &self);
    err = err ? err : self.err;
    if (!err && self.copy.parts.count)
        err = keep_all(partition, name, &self.copy);
    bool has_kept = !err && self.copy.parts.count;

    err = err ? err : segment_range_remove(disk, path);
    err = err ? err : partition_open_log(partition);
    if (has_kept)
        keep_only_removed(partition, &self.copy);

    aside_copy_free(&self.copy);
    return err;
}
