/* plog_rename.c - see plog_rename.h. */
#include "storage/plog_rename.h"

#include "storage/plog_changes.h"

void path_follow_rename(char **path, const char *from, const char *to)
{
    size_t size = strlen(from);
    if (strncmp(*path, from, size) != 0 || (*path)[size] != '/')
        return;

    char renamed[SEGMENT_PATH_MAX];
    size = text_join(renamed, sizeof renamed, str_of(to), *path + size);
    mem_free(*path);
    *path = mem_copy_text(renamed, size);
}

static enum err rename_dir(struct plog_change *change)
{
    return change->disk->ops->rename(change->disk, change->path, change->new_path);
}

void plog_rename(struct plog *log, const char *path)
{
    char *old_path = log->dir;
    verify(!plog_changes_are_pending(log));
    verify(strcmp(old_path, path) != 0);

    for (size_t i = 0; i < log->segments.count; i++)
        path_follow_rename(&log->segments.items[i]->path, old_path, path);
    for (size_t i = 0; i < log->garbage.count; i++)
        path_follow_rename(&log->garbage.items[i], old_path, path);

    /* The next flush waits for the rename and syncs the name, also the one of a shutdown. */
    log->dir = mem_copy_text(path, strlen(path));
    log->is_new = true;
    plog_change_later(log, &(struct plog_change){.work = rename_dir,
                                                 .failure = CHANGE_FINAL,
                                                 .complaint = "cannot rename the directory of a replica",
                                                 .path = old_path,
                                                 .new_path = path});
    mem_free(old_path);
}
