/*
 * restore_target.c - the node's directories; see restore.h.
 *
 * A directory is written to only if it is empty, or if its marker (cluster/restored.h) shows that a restore
 * filled it and no node has run on it since. The marker is also the lock against a second restore.
 */
#define _GNU_SOURCE
#include "broker/base/metadata/restored_brokers.h"
#include "broker/core/cluster/restored.h"
#include "broker/node/server/server.h"
#include "broker/shell/file_modes.h"
#include "broker/shell/shell.h"
#include "broker/tools/cli/restore/restore.h"
#include "common/config_dirs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

/* While a restore is not complete, this file says for what the partitions beside it were downloaded. */
#define PROGRESS_FILE ".cairn-restore-progress"

struct target {
    struct import_dir *dir;
    int marker; /* Its descriptor. */
};

static const char *join(struct restore_command *restore, const char *dir, const char *name)
{
    return arena_printf(&restore->node.arena, "%s/%s", dir, name).data;
}

/* ---- checks ---- */

static void add_dir(struct import *node, struct str path, bool has_data, bool has_metadata)
{
    const char *target = import_resolve(&node->arena, arena_str(&node->arena, path).data);
    struct import_dir *dir = NULL;
    for (size_t i = 0; i < node->dirs.count; i++)
        dir = strcmp(node->dirs.items[i].target, target) == 0 ? &node->dirs.items[i] : dir;
    dir = dir ? dir : vec_add(&node->dirs);
    dir->source = dir->target = target;
    dir->has_data |= has_data;
    dir->has_metadata |= has_metadata;
    if (strlen(target) > IMPORT_DIR_MAX)
        findings_refuse(&node->findings, "the path is longer than %d bytes: %s", IMPORT_DIR_MAX, target);
}

static bool is_content(const void *context, const char *name)
{
    (void)context;
    return strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && strcmp(name, "lost+found") != 0 &&
           strcmp(name, RESTORE_MARKER) != 0 && strcmp(name, ".lock") != 0;
}

static bool check_dir(struct restore_command *restore, const struct import_dir *dir)
{
    struct import *node = &restore->node;
    struct stat marker;
    bool empty = true;
    DIR *entries = opendir(dir->target);
    if (!entries)
        return errno == ENOENT || import_failed(node, "use the directory", dir->target);
    for (const struct dirent *entry; (entry = readdir(entries));)
        empty &= !is_content(NULL, entry->d_name);
    closedir(entries);
    bool unused = stat(join(restore, dir->target, RESTORE_MARKER), &marker) == 0 &&
                  (marker.st_size == 0 || !import_target_was_started_on(node, dir->target));
    if (!empty && !unused)
        findings_refuse(
            &node->findings,
            "%s is not empty, and a restore never overwrites a node's data. Move its content away, or "
            "name other directories in log.dirs and metadata.log.dir",
            dir->target);
    return empty || unused;
}

bool restore_target_check(struct restore_command *restore)
{
    struct import *node = &restore->node;
    const char *list = config_log_dirs(&node->config);
    const char *apart = config_given(&node->config, "metadata.log.dir");
    struct str item;
    for (const char *at = list; list_next(&at, &item);)
        add_dir(node, item, true, !apart && node->dirs.count == 0);
    if (node->dirs.count == 0)
        findings_refuse(&node->findings, list ? "log.dirs names no directory" : NO_LOG_DIRS_TEXT);
    if (apart)
        add_dir(node, str_of(apart), false, true);
    /* A dry run shows what the store has, also on a node that is running. */
    for (size_t i = 0; !node->dry_run && i < node->dirs.count && !node->findings.refusals.count; i++)
        if (import_source_check_lock(node, &node->dirs.items[i]))
            check_dir(restore, &node->dirs.items[i]);
    return node->findings.refusals.count == 0;
}

/* ---- the directories ---- */

static bool is_not_downloaded(const void *context, const char *name)
{
    bool is_partition = import_is_partition(name) && strcmp(name, METADATA_PARTITION) != 0;
    return is_content(context, name) && !is_partition && strcmp(name, PROGRESS_FILE) != 0;
}

/* Downloads are not synced one by one, so they are kept only until the machine reboots. */
static bool clear(struct restore_command *restore, const char *dir)
{
    struct import *node = &restore->node;
    const char *path = join(restore, dir, PROGRESS_FILE);
    uint32_t identity = file_identity(&shell_disk, join(restore, dir, RESTORE_MARKER));
    struct buf wanted = {0}, found = {0};

    buf_printf(&wanted, "%016llx %d %08x\n", (unsigned long long)restore->core.plan.generation, node->node_id,
               identity);
    for (size_t i = 0; i < node->dirs.count; i++)
        buf_printf(&wanted, "%d %s\n", node->dirs.items[i].has_data, node->dirs.items[i].target);

    bool resumes = identity && !plog_read_file(&shell_disk, path, &found) && found.size == wanted.size &&
                   memcmp(found.data, wanted.data, found.size) == 0;
    bool good = resumes || unlink(path) == 0 || errno == ENOENT || import_failed(node, "delete", path);
    good = good && import_remove_entries(node, dir, resumes ? is_not_downloaded : is_content, NULL);
    if (good && !resumes)
        good = restore_check_write(&restore->core,
                                   plog_write_file(&shell_disk, path, wanted.data, wanted.size, NULL), path);

    buf_free(&wanted);
    buf_free(&found);
    return good;
}

/* Until the end the marker is empty, and no node starts on the directory. */
static bool claim(struct restore_command *restore, struct target *target)
{
    struct import *node = &restore->node;
    const char *dir = target->dir->target, *path = join(restore, dir, RESTORE_MARKER);
    if (file_modes_make_private_dir(&shell_disk, dir))
        return import_failed(node, "create", dir);
    if (!import_source_check_lock(node, target->dir) || !check_dir(restore, target->dir))
        return false;
    target->marker = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
    if (target->marker >= 0 && flock(target->marker, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        findings_refuse(&node->findings, "another restore is writing to %s. Wait for it to end", dir);
        return false;
    }
    if (target->marker < 0 || ftruncate(target->marker, 0) != 0 || fsync(target->marker) != 0)
        return import_failed(node, "write", path);
    return restore_check_write(&restore->core, plog_sync_parent(&shell_disk, path), dir) &&
           clear(restore, dir);
}

/* The quorum knows a voter by the directory of its metadata. */
static void choose_id(const struct restore_command *restore, struct import_dir *dir, size_t number)
{
    dir->id = restored_directory_id(restore->core.plan.generation, restore->node.node_id, number,
                                    dir->has_metadata);
}

static bool write_directory_list(struct restore_command *restore, const struct target *target)
{
    const char *path = join(restore, target->dir->target, RESTORE_DIRECTORIES);
    struct buf text = {0};

    buf_printf(&text, "%zu\n", restore->node.dirs.count);
    for (size_t i = 0; i < restore->node.dirs.count; i++)
        buf_printf(&text, "%s\n", restore->node.dirs.items[i].target);

    enum err err = plog_write_file(&shell_disk, path, text.data, text.size, NULL);
    buf_free(&text);
    return restore_check_write(&restore->core, err, path);
}

static bool finish(struct restore_command *restore, const struct target *target)
{
    char text[NUMBER_TEXT];
    int size = snprintf(text, sizeof text, "%016llx\n", (unsigned long long)restore->core.plan.generation);
    return (unlink(join(restore, target->dir->target, PROGRESS_FILE)) == 0 && syncfs(target->marker) == 0 &&
            pwrite(target->marker, text, (size_t)size, 0) == size && fsync(target->marker) == 0) ||
           import_failed(&restore->node, "write", join(restore, target->dir->target, RESTORE_MARKER));
}

/* ---- the logs ---- */

static bool write_logs(struct restore_command *restore)
{
    VEC(const char *) dirs = {0};
    for (size_t i = 0; i < restore->node.dirs.count; i++)
        if (restore->node.dirs.items[i].has_data)
            vec_push(&dirs, restore->node.dirs.items[i].target);

    bool good = restore_logs_write(&restore->core, &shell_disk, dirs.items, dirs.count);
    vec_free(&dirs);
    return good;
}

bool restore_target_write(struct restore_command *restore)
{
    struct import *node = &restore->node;
    size_t count = node->dirs.count;
    struct target *targets = arena_zalloc(&node->arena, count * sizeof *targets);
    bool good = true;
    for (size_t i = 0; i < count; i++) {
        targets[i] = (struct target){.dir = &node->dirs.items[i], .marker = -1};
        choose_id(restore, targets[i].dir, i);
        good = good && claim(restore, &targets[i]);
    }
    good = good && (!node->roles.broker || write_logs(restore)) && restore_plan_mark_used(restore);
    node->cluster_id = restore->core.plan.metadata.image->cluster_id;
    node->plan = restore->core.plan.metadata; /* Borrowed. */
    good = good && import_target_complete(node);
    node->plan = (struct import_plan){0};
    for (size_t i = 0; i < count; i++) {
        good = good && write_directory_list(restore, &targets[i]) && finish(restore, &targets[i]);
        if (targets[i].marker >= 0)
            close(targets[i].marker);
    }
    return good;
}
