/* import_walk.c - which files of a log directory are carried; see import.h. It keeps nothing for each file.
 */
#include "broker/tools/cli/migrate/import.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>

bool import_is_checkpoint(const char *name)
{
    static const char *const names[] = {
        "recovery-point-offset-checkpoint", "log-start-offset-checkpoint", "replication-offset-checkpoint",
        "cleaner-offset-checkpoint",        CLEAN_SHUTDOWN_FILE,           NULL};
    return str_is_among(str_of(name), names);
}

/* TOPIC-N, or the copy TOPIC-N.ID-future, which may be all that is left when a move was nearly done. */
bool import_is_partition(const char *name)
{
    const char *dash = strrchr(name, '-');
    bool numbered = dash && dash > name && dash[1] && !dash[1 + strspn(dash + 1, "0123456789")];
    return (numbered && strcmp(name, METADATA_PARTITION) != 0) || text_ends_with(name, "-future");
}

/* Kafka was about to delete it, or the import makes its own. */
static bool is_worthless(const char *name)
{
    static const char *const names[] = {".",
                                        "..",
                                        ".lock",
                                        ".cairn-export",
                                        "meta.properties",
                                        "bootstrap.checkpoint",
                                        "lost+found",
                                        "remote-log-index-cache",
                                        METADATA_PARTITION,
                                        NULL};
    return str_is_among(str_of(name), names) || text_ends_with(name, "-delete") ||
           text_ends_with(name, ".deleted") || text_ends_with(name, ".tmp");
}

/* A walk of `partition`, or with NULL of the log directory itself. */
struct level {
    const char *partition;
    DIR *entries;
    char path[PATH_MAX];
    char name[PATH_MAX]; /* Of the current entry, relative to the log directory. */
    struct stat found;
    enum import_entry kind;
    bool failed;
};

static void level_open(struct import *import, const struct import_dir *dir, struct level *level)
{
    snprintf(level->path, sizeof level->path, "%s/%s", dir->source, level->partition ? level->partition : "");
    level->entries = opendir(level->path);
    /* A dry run may read beside a running Kafka, which deletes files. */
    if (!level->entries && !(errno == ENOENT && import->dry_run))
        level->failed = !import_failed(import, "list", level->path);
}

/* false: there are no more entries, or `failed` is set. The directory is closed then. */
static bool level_next(struct import *import, const struct import_dir *dir, struct level *level)
{
    while (level->entries && !level->failed) {
        errno = 0;
        const struct dirent *entry = readdir(level->entries);
        if (!entry) {
            level->failed = errno != 0 && !import_failed(import, "list", level->path);
            break;
        }
        const char *name = entry->d_name;
        if (is_worthless(name) ||
            (import->direction->skips && import->direction->skips(import, dir, level->partition, name)))
            continue;
        snprintf(level->name, sizeof level->name, "%s%s%s", level->partition ? level->partition : "",
                 level->partition ? "/" : "", name);
        if (fstatat(dirfd(level->entries), name, &level->found, 0) != 0) {
            if (errno != ENOENT || !import->dry_run)
                level->failed = !import_failed(
                    import, "read", arena_printf(&import->arena, "%s/%s", dir->source, level->name).data);
            continue;
        }
        bool is_file = S_ISREG(level->found.st_mode) && (level->partition || import_is_checkpoint(name));
        bool is_partition = S_ISDIR(level->found.st_mode) && !level->partition && import_is_partition(name);
        level->kind = is_file ? ENTRY_FILE : is_partition ? ENTRY_PARTITION : ENTRY_LEFT;
        return true;
    }
    if (level->entries)
        closedir(level->entries);
    return false;
}

bool import_walk(struct import *import, struct import_dir *dir, import_visitor *visit)
{
    struct level top = {0}, inner;
    if (!dir->has_data)
        return true;
    level_open(import, dir, &top);
    while (level_next(import, dir, &top)) {
        top.failed = !visit(import, dir, top.kind, top.name, &top.found);
        if (top.failed || top.kind != ENTRY_PARTITION)
            continue;
        inner.partition = top.name;
        inner.failed = false;
        level_open(import, dir, &inner);
        while (level_next(import, dir, &inner))
            inner.failed = !visit(import, dir, inner.kind, inner.name, &inner.found);
        top.failed = inner.failed;
    }
    return !top.failed;
}
