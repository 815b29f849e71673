/*
 * import_target.c - the new directories: where they may be, and the order of writes; see import.h.
 *
 * A directory is written to only if it is empty, or if its marker shows that an import of the same node
 * filled it and no node has been started on it since. The marker is also the lock against a second import.
 */
#define _GNU_SOURCE
#include "broker/tools/cli/migrate/import.h"

#include "broker/core/quorum/quorum.h"
#include "broker/shell/file_modes.h"
#include "broker/shell/shell.h"
#include "broker/tools/cli/table.h"
#include "storage/log_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { SPARE_BYTES = 8 << 20 }; /* For the node's first start. */

bool import_failed(struct import *import, const char *verb, const char *path)
{
    findings_refuse(&import->findings, "cannot %s %s: %s. Fix that, then run the %s again", verb, path,
                    strerror(errno), import->direction->command);
    return false;
}

static const char *join(struct import *import, const char *dir, const char *name)
{
    return arena_printf(&import->arena, "%s/%s", dir, name).data;
}

/* ---- paths ---- */

static const char *parent_of(struct arena *arena, const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash && slash > path ? arena_printf(arena, "%.*s", (int)(slash - path), path).data : "/";
}

const char *import_resolve(struct arena *arena, const char *path)
{
    char real[PATH_MAX];
    const char *done = *path != '/' && realpath(".", real) ? arena_str(arena, str_of(real)).data : "/";
    for (const char *at = path; *(at += strspn(at, "/"));) {
        struct str part = {at, (int32_t)strcspn(at, "/")};
        at += part.size;
        if (str_is(part, ".."))
            done = parent_of(arena, done);
        else if (!str_is(part, "."))
            done = arena_printf(arena, "%s/%.*s", done[1] ? done : "", STR_ARG(part)).data;
        if (realpath(done, real))
            done = arena_str(arena, str_of(real)).data;
    }
    return done;
}

/* By name, and by inode for the sake of bind mounts. Both are resolved. */
static bool is_within(struct arena *arena, const char *path, const char *dir)
{
    struct stat outer, found;
    bool exists = stat(dir, &outer) == 0;
    for (;; path = parent_of(arena, path)) {
        if (strcmp(path, dir) == 0 || (exists && stat(path, &found) == 0 && found.st_dev == outer.st_dev &&
                                       found.st_ino == outer.st_ino))
            return true;
        if (!path[1])
            return false;
    }
}

static const char *existing_part(struct arena *arena, const char *path)
{
    while (path[1] && access(path, F_OK) != 0)
        path = parent_of(arena, path);
    return path;
}

bool import_target_is_outside(struct import *import, const char *path)
{
    for (size_t i = 0; i < import->dirs.count; i++) {
        const char *source = import->dirs.items[i].source;
        if (!is_within(&import->arena, path, source))
            continue;
        findings_refuse(&import->findings,
                        "%s is, or is inside, %s's directory %s, which the %s never changes. "
                        "Choose a directory beside it",
                        path, import->direction->source, source, import->direction->command);
        return false;
    }
    return true;
}

/* ---- checks ---- */

static const char *marker_name(struct import *import)
{
    return arena_printf(&import->arena, ".cairn-%s", import->direction->command).data;
}

static const char *marker_text(struct import *import)
{
    return arena_printf(&import->arena, "cluster.id=%s\nnode.id=%d\n", import->cluster_id, import->node_id)
        .data;
}

/* A node creates .lock before it changes anything in a log directory, and leaves it there. */
bool import_target_was_started_on(struct import *import, const char *dir)
{
    return access(join(import, dir, ".lock"), F_OK) == 0 ||
           access(join(import, dir, METADATA_PARTITION "/quorum-flushed"), F_OK) == 0;
}

/* The server.properties of an earlier run may name directories that this run does not use. */
static bool names_used_dir(struct import *import)
{
    static const char *const keys[] = {"log.dirs", "log.dir", "metadata.log.dir"};
    const char *path = join(import, import->new_dir, "server.properties");
    struct buf text = {0};
    struct draft draft = {0};
    struct str item;
    bool used = false;
    if (!plog_read_file(&shell_disk, path, &text))
        draft_add_file(&draft, path, (struct str){(char *)text.data, (int32_t)text.size});
    for (size_t i = 0; i < countof(keys); i++) {
        const struct draft_line *line = draft_last(&draft, str_of(keys[i]));
        for (const char *at = line ? line->value.data : ""; list_next(&at, &item);)
            used |= import->direction->was_started_on(import, arena_str(&import->arena, item).data);
    }
    draft_free(&draft);
    buf_free(&text);
    return used;
}

static const char *content_fault(struct import *import, const char *dir, DIR *entries)
{
    struct buf marker = {0};
    bool marked = !plog_read_file(&shell_disk, join(import, dir, marker_name(import)), &marker);
    bool ours =
        marked && str_is((struct str){(char *)marker.data, (int32_t)marker.size}, marker_text(import));
    bool foreign = marked && !ours && marker.size > 0, empty = true;
    bool started = ours && (import->direction->was_started_on(import, dir) ||
                            (dir == import->new_dir && names_used_dir(import)));
    buf_free(&marker);
    for (const struct dirent *entry; (entry = readdir(entries));) {
        const char *name = entry->d_name;
        if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, marker_name(import)) == 0 ||
            strcmp(name, "lost+found") == 0)
            continue;
        empty = false;
        started |= ours && dir == import->new_dir &&
                   import->direction->was_started_on(import, join(import, dir, name));
    }
    return foreign ? arena_printf(&import->arena,
                                  "holds the %s of another node or cluster. Choose an empty directory",
                                  import->direction->command)
                         .data
           : started
               ? arena_printf(&import->arena,
                              "has been used by %s since it was %sed, and another %s would destroy what was "
                              "written there. Choose an empty directory, or delete this one",
                              import->direction->target, import->direction->command,
                              import->direction->command)
                     .data
           : ours || empty ? NULL
                           : "is not empty. Choose an empty directory, or one that does not exist";
}

static bool check_dir(struct import *import, const char *dir)
{
    if (!import_target_is_outside(import, dir))
        return false;
    const char *fault = NULL, *existing = existing_part(&import->arena, dir);
    DIR *entries = opendir(dir);
    if (!entries && errno != ENOENT)
        return import_failed(import, "use the directory", dir);
    if (entries) {
        fault = content_fault(import, dir, entries);
        closedir(entries);
    }
    if (strchr(dir, ',') || strlen(dir) > IMPORT_DIR_MAX ||
        properties_trim(str_of(dir)).size != str_of(dir).size)
        fault = "cannot be named in log.dirs: it has a comma, ends with a space, or is too long. Choose "
                "another path";
    if (fault)
        findings_refuse(&import->findings, "%s %s", dir, fault);
    return !fault && (access(existing, W_OK) == 0 || import_failed(import, "write to", existing));
}

static void apply_mappings(struct import *import)
{
    const char *mapping;
    for (int at = 0; (mapping = arg_next(import->args, "--log-dir", &at));) {
        const char *to = strchr(mapping, '=') + 1;
        const char *from =
            import_config_find(import, "--log-dir", (struct str){mapping, (int32_t)(to - 1 - mapping)});
        bool known = false;
        for (size_t i = 0; from && i < import->dirs.count; i++)
            if (strcmp(import->dirs.items[i].source, import_resolve(&import->arena, from)) == 0) {
                import->dirs.items[i].target = import_resolve(&import->arena, to);
                known = true;
            }
        if (from && !known)
            findings_refuse(&import->findings, "--log-dir: %s is not in log.dirs or metadata.log.dir", from);
    }
}

/* Replicas that Kafka spread over several disks would share one. */
static void check_disks(struct import *import, const struct import_dir *dir, const struct import_dir *other)
{
    struct stat a, b;
    if (stat(dir->source, &a) != 0 || stat(other->source, &b) != 0 || a.st_dev == b.st_dev)
        return;
    if (stat(existing_part(&import->arena, dir->target), &a) == 0 &&
        stat(existing_part(&import->arena, other->target), &b) == 0 && a.st_dev == b.st_dev)
        findings_differ(&import->findings,
                        "%s and %s are on two file systems, and their copies on one. To keep them "
                        "apart, add --log-dir %s=DIR",
                        other->source, dir->source, dir->source);
}

void import_target_place(struct import *import)
{
    struct arena *arena = &import->arena;
    size_t data_count = 0, refusals = import->findings.refusals.count;
    for (size_t i = 0; i < import->dirs.count; i++)
        data_count += import->dirs.items[i].has_data;
    for (size_t i = 0; i < import->dirs.count; i++) {
        struct import_dir *dir = &import->dirs.items[i];
        const char *name = !dir->has_data    ? "metadata"
                           : data_count == 1 ? "data"
                                             : arena_printf(arena, "data-%zu", i + 1).data;
        dir->target = join(import, import->new_dir, name);
        dir->target = import->has_target ? import_resolve(arena, dir->target) : dir->target;
    }
    apply_mappings(import);
    bool good = import->has_target && check_dir(import, import->new_dir);
    for (size_t i = 0; good && i < import->dirs.count; i++) {
        const struct import_dir *dir = &import->dirs.items[i];
        bool overlaps = is_within(arena, import->new_dir, dir->target);
        for (const struct import_dir *other = import->dirs.items; other < dir; other++)
            overlaps |=
                is_within(arena, dir->target, other->target) || is_within(arena, other->target, dir->target);
        if (overlaps)
            findings_refuse(&import->findings,
                            "--log-dir: %s overlaps with another new directory. Give each a path of its own",
                            dir->target);
        good = !overlaps && check_dir(import, dir->target);
        if (good && i > 0)
            check_disks(import, dir, dir - 1);
    }
    import->targets_are_valid = good && import->findings.refusals.count == refusals;
}

void import_target_check_space(struct import *import)
{
    struct map needs = {0}; /* Device -> the bytes of the directories so far. */
    bool fits = true;
    for (size_t i = 0; import->targets_are_valid && fits && i < import->dirs.count; i++) {
        const struct import_dir *dir = &import->dirs.items[i];
        const char *existing = existing_part(&import->arena, dir->target);
        struct statvfs space;
        struct stat found;
        char needed_text[SIZE_TEXT], free_text[SIZE_TEXT];
        if (statvfs(existing, &space) != 0 || stat(existing, &found) != 0 || space.f_blocks == 0)
            continue;
        int64_t *needed = map_get_int(&needs, (int64_t)found.st_dev),
                available = (int64_t)(space.f_bavail * space.f_frsize);
        if (!needed)
            map_put_int(&needs, (int64_t)found.st_dev, needed = arena_zalloc(&import->arena, sizeof *needed));
        bool clones = dir->sample && import_copy_can_clone(dir->sample, existing);
        *needed += (clones ? 0 : dir->needed_bytes) + dir->name_count * (int64_t)space.f_frsize +
                   SPARE_BYTES + (dir->has_metadata ? (int64_t)import->plan.snapshot.size : 0);
        fits = *needed <= available;
        if (!fits)
            findings_refuse(
                &import->findings,
                "not enough free space for %s: the copy needs %s, and its file system has %s. Free some, or "
                "choose another disk with --to or --log-dir",
                dir->target, size_print(*needed, needed_text), size_print(available, free_text));
    }
    map_free(&needs);
}

/* ---- writes ---- */

static bool report(struct import *import, enum err err, const char *path)
{
    if (err)
        findings_refuse(&import->findings, "cannot write %s: %s. Fix that, then run the %s again", path,
                        err_text(err), import->direction->command);
    return !err;
}

static bool write_file(struct import *import, const char *path, const struct buf *bytes)
{
    return report(import, plog_write_safely(&shell_disk, path, bytes->data, bytes->size), path);
}

/* The descriptor stays open for the lock. */
static bool claim(struct import *import, const char *dir)
{
    const char *path = join(import, dir, marker_name(import)), *text = marker_text(import);
    if (file_modes_make_private_dir(&shell_disk, dir))
        return import_failed(import, "create", dir);
    int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        findings_refuse(&import->findings, "another %s is writing to %s. Wait for it to end",
                        import->direction->command, dir);
        return false;
    }
    if (fd >= 0 && !check_dir(import, dir)) /* Another import may have come and gone since the first check. */
        return false;
    if (fd < 0 || pwrite(fd, text, strlen(text), 0) != (ssize_t)strlen(text) || fsync(fd) != 0)
        return import_failed(import, "write", path);
    return report(import, plog_sync_parent(&shell_disk, path), dir);
}

static bool is_identity(const void *context, const char *name)
{
    (void)context;
    return strcmp(name, "meta.properties") == 0 || strcmp(name, METADATA_PARTITION) == 0;
}

/* Where `file` is to be kept: a name that is free. If an interrupted run has moved it, the last that is
 * taken. */
static const char *previous_name(struct import *import, const char *file)
{
    const char *name = arena_printf(&import->arena, "%s.previous", file).data, *taken = name;
    struct stat found;
    for (int number = 2; lstat(name, &found) == 0; number++) {
        taken = name;
        name = arena_printf(&import->arena, "%s.previous.%d", file, number).data;
    }
    return lstat(file, &found) == 0 ? name : taken;
}

/* First makes an earlier import unusable. Its server.properties is kept, as the operator may have edited it.
 */
static bool begin(struct import *import, const char *file, const char **previous)
{
    bool good = claim(import, import->new_dir);
    for (size_t i = 0; good && i < import->dirs.count; i++)
        good = claim(import, import->dirs.items[i].target);
    *previous = previous_name(import, file);
    if (good && rename(file, *previous) != 0 && errno != ENOENT)
        return import_failed(import, "rename", file);
    good = good && report(import, plog_sync_parent(&shell_disk, file), import->new_dir);
    for (size_t i = 0; good && i < import->dirs.count; i++) {
        const char *dir = import->dirs.items[i].target;
        good = import_remove_entries(import, dir, is_identity, NULL) &&
               report(import, shell_disk.ops->sync_dir(&shell_disk, dir), dir);
    }
    return good;
}

/* The node starts in an epoch in which it has not voted, and after all of Kafka's. */
static bool write_metadata(struct import *import, const char *target)
{
    const struct import_plan *plan = &import->plan;
    const char *dir = join(import, target, METADATA_PARTITION);
    const char *name =
        arena_printf(&import->arena, "%020lld-%010d.checkpoint", (long long)plan->offset, plan->epoch).data;
    struct raft raft = {.durable = {.epoch = plan->quorum_epoch + 1, .leader_id = -1, .voted_id = -1}};
    for (int32_t i = 0; i < plan->voter_count; i++)
        vec_push(&raft.voters, ((struct raft_voter){.id = plan->voters[i]}));
    struct buf state = quorum_state_text(&raft, raft.flushed_offset);
    bool good = report(import, shell_disk.ops->make_dir(&shell_disk, dir), dir) &&
                write_file(import, join(import, dir, name), &plan->snapshot) &&
                write_file(import, join(import, dir, "quorum-state"), &state);
    buf_free(&state);
    vec_free(&raft.voters);
    return good;
}

static bool sync_disk(struct import *import, const char *dir)
{
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool good = (fd >= 0 && syncfs(fd) == 0) || import_failed(import, "sync", dir);
    if (fd >= 0)
        close(fd);
    return good;
}

static bool write_identity(struct import *import, const struct import_dir *dir)
{
    struct log_dir identity = {.disk = &shell_disk,
                               .path = mem_copy_str(str_of(dir->target)),
                               .id = dir->id,
                               .cluster_id = mem_copy_str(str_of(import->cluster_id)),
                               .node_id = import->node_id};
    bool good = report(import, log_dir_save(&identity), join(import, dir->target, "meta.properties"));
    mem_free(identity.path);
    mem_free(identity.cluster_id);
    return good;
}

static void drop_if_same(struct import *import, const char *previous)
{
    struct buf text = {0};
    if (!plog_read_file(&shell_disk, previous, &text)) {
        if (text.size == import->new_text.size && memcmp(text.data, import->new_text.data, text.size) == 0)
            unlink(previous);
        else
            findings_differ(&import->findings,
                            "the server.properties of the earlier %s differs; it is kept as %s",
                            import->direction->command, previous);
    }
    buf_free(&text);
}

bool import_target_complete(struct import *import)
{
    const struct import_dir *dirs = import->dirs.items;
    bool good = true;
    for (size_t i = 0; good && i < import->dirs.count; i++)
        good = !dirs[i].has_metadata || write_metadata(import, dirs[i].target);
    for (size_t i = 0; good && i < import->dirs.count; i++)
        good = write_identity(import, &dirs[i]);
    return good;
}

bool import_target_write(struct import *import)
{
    verify(import->findings.refusals.count == 0);
    verify(import->plan.offset > 0);
    const char *file = join(import, import->new_dir, "server.properties");
    const char *previous;
    struct import_dir *dirs = import->dirs.items;
    bool good = begin(import, file, &previous);
    for (size_t i = 0; good && i < import->dirs.count; i++)
        good = import_copy_dir(import, &dirs[i]);
    for (size_t i = 0; good && i < import->dirs.count; i++)
        good = sync_disk(import, dirs[i].target);
    good = good && import_source_is_unchanged(import) && import->direction->complete(import);
    if (good)
        drop_if_same(import, previous);
    return good && write_file(import, file, &import->new_text);
}
