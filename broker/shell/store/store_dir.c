/*
 * store_dir.c - a directory as the object store: one file for each key.
 *
 * A put writes KEY~RANDOM, syncs it, renames it, and syncs the directories above. No key has a '~', so a list
 * never shows such a file. In a process that has changed the store, it removes those whose writer's lock is
 * gone. Several processes share the directory, and each removes subdirectories that become empty. The root is
 * never created again once the store is open: if it is gone, as when a mount is, that is an error and not an
 * empty store.
 *
 * THE MARKER is a file in the root, which tells the store from an empty mount point. A broker creates it with
 * its first object, unless the cluster has segments already. From then on a root without it counts as gone.
 * A probe does not create it, as that may run before the broker has the metadata.
 *
 * FOREIGN ENTRIES. File systems and other programs add entries such as lost+found and .snapshot. A list never
 * opens one whose name no key has. Any other that it cannot read is an error if Cairn's objects may be there,
 * because a restore would otherwise take an older generation for the newest.
 */
#define _GNU_SOURCE
#include "broker/shell/store/store.h"

#include "broker/shell/file_cache.h"
#include "broker/shell/file_modes.h"
#include "broker/shell/shell.h"
#include "common/sort.h"
#include "common/vec.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#define MARKER "cairn~store"

enum {
    CREATE_TRIES = 16,
    FIRST_BATCH = 2048,
    BATCH_GROWTH = 8,
    ABANDONED_SECONDS = 3600,
    GENERATION_SIZE = 16
};
enum { EXT4_TYPE = 0xef53, XFS_TYPE = 0x58465342 }; /* Of statfs(2). */

struct dir_store {
    struct shell_store base; /* First. */
    char *url;
    const char *root; /* In `url`. */
    size_t root_size;
    bool creates;
    bool needs_marker; /* Atomic. */
    bool has_written;  /* Atomic. A restore or a drill only reads. */
};

static struct dir_store *dir_of(struct store *store)
{
    return (struct dir_store *)(void *)store;
}

static void path_of(const struct dir_store *dir, const char *key, char path[PATH_MAX])
{
    verify(snprintf(path, PATH_MAX, "%s/%s", dir->root, key) < PATH_MAX);
}

static bool has_directory(const struct dir_store *dir)
{
    struct stat status;
    return stat(dir->root, &status) == 0 && S_ISDIR(status.st_mode);
}

static bool needs_marker(const struct dir_store *dir)
{
    return __atomic_load_n(&dir->needs_marker, __ATOMIC_ACQUIRE);
}

static void dir_expect_used(struct store *store)
{
    __atomic_store_n(&dir_of(store)->needs_marker, true, __ATOMIC_RELEASE);
}

/* Sets errno if so. */
static bool lacks_marker(const struct dir_store *dir)
{
    char path[PATH_MAX];
    path_of(dir, MARKER, path);
    return needs_marker(dir) && access(path, F_OK) != 0;
}

static bool has_root(const struct dir_store *dir)
{
    return has_directory(dir) && !lacks_marker(dir);
}

static bool is_absent(int error)
{
    return error == ENOENT || error == ENOTDIR;
}

/* Reports errno. */
static enum err fail(const struct dir_store *dir, const char *action, const char *path, struct buf *why)
{
    int error = errno;
    if (is_absent(error) && !has_directory(dir)) {
        buf_printf(why, "the directory %s of the remote store does not exist; create or mount it", dir->root);
        return ERR_IO;
    }
    if (is_absent(error) && lacks_marker(dir)) {
        buf_printf(why,
                   "the directory %s lacks the file " MARKER ", so it is not the remote store that this "
                   "cluster has used; mount that. If the objects are there, create the file",
                   dir->root);
        return ERR_IO;
    }
    buf_printf(why, "cannot %s %s: %s", action, path, strerror(error));
    return error == ENOSPC || error == EDQUOT   ? ERR_FULL
           : error == EMFILE || error == ENFILE ? ERR_SCARCE
           : is_absent(error)                   ? ERR_MISSING
                                                : ERR_IO;
}

static int close_briefly_opened(int fd)
{
    int status = close(fd), error = errno;
    file_cache_refill();
    errno = error;
    return status;
}

/* Cuts off the last part. false: the root is reached. */
static bool go_up(const struct dir_store *dir, char *path)
{
    *strrchr(path, '/') = '\0';
    return strlen(path) > dir->root_size;
}

/* ---- put ---- */

/* Another process may remove a directory between two steps, as long as it is empty. */
static int create_file(const struct dir_store *dir, char *path)
{
    for (int tries = 1;; tries++) {
        int fd = file_cache_open_briefly(path, O_WRONLY | O_CREAT | O_EXCL);
        if (fd >= 0 || errno != ENOENT || tries == CREATE_TRIES)
            return fd;
        for (char *slash = path + dir->root_size; (slash = strchr(slash + 1, '/'));) {
            *slash = '\0';
            bool failed = mkdir(path, file_mode_for_dir(path)) && errno != EEXIST && errno != ENOENT;
            *slash = '/';
            if (failed)
                return -1;
        }
    }
}

struct writing {
    const struct dir_store *dir;
    const char *path;
    int fd;
    struct buf *why;
    bool is_direct;
};

/*
 * Filling the page cache is most of an upload's CPU time, and displaces the local logs. On a network file
 * system, though, each direct write would wait for the server's disk.
 */
static void bypass_page_cache(struct writing *writing)
{
    struct statfs status;
    bool is_local =
        fstatfs(writing->fd, &status) == 0 && (status.f_type == EXT4_TYPE || status.f_type == XFS_TYPE);
    writing->is_direct = is_local && fcntl(writing->fd, F_SETFL, O_DIRECT) == 0;
}

static enum err write_piece(void *context, const void *data, size_t size)
{
    struct writing *writing = context;
    for (size_t done = 0; done < size;) {
        ssize_t part = write(writing->fd, (const char *)data + done, size - done);
        bool is_unaligned = part < 0 && errno == EINVAL && writing->is_direct; /* As the last piece is. */
        if (is_unaligned && fcntl(writing->fd, F_SETFL, 0) == 0)
            writing->is_direct = false;
        else if (part < 0 && errno != EINTR)
            return fail(writing->dir, "write", writing->path, writing->why);
        done += part > 0 ? (size_t)part : 0;
    }
    return OK;
}

/* All of them: whoever created one may not have synced its parent yet. */
static enum err sync_parents(const struct dir_store *dir, char *path, struct buf *why)
{
    for (bool more = true; more;) {
        more = go_up(dir, path);
        if (shell_disk.ops->sync_dir(&shell_disk, path))
            return fail(dir, "sync", path, why);
    }
    return OK;
}

static void remove_empty_parents(const struct dir_store *dir, char *path)
{
    while (go_up(dir, path) && rmdir(path) == 0) {
    }
}

/* The put that follows syncs the root. */
static enum err check_marker(struct store *store, const char *key, struct buf *why)
{
    const struct dir_store *dir = dir_of(store);
    char path[PATH_MAX];
    path_of(dir, MARKER, path);
    if (dir->creates && !needs_marker(dir) && !strstr(key, STORE_PROBE_PART)) {
        int fd = file_cache_open_briefly(path, O_WRONLY | O_CREAT);
        if (fd < 0 || close_briefly_opened(fd))
            return fail(dir, "create", path, why);
        dir_expect_used(store);
    }
    return lacks_marker(dir) ? fail(dir, "find", path, why) : OK;
}

static enum err dir_put(struct store *store, const char *key, const struct store_body *body, struct buf *why)
{
    const struct dir_store *dir = dir_of(store);
    char path[PATH_MAX], temporary[PATH_MAX + 32];
    unsigned long long random = 0;
    verify(getrandom(&random, sizeof random, 0) == sizeof random);
    enum err err = check_marker(store, key, why);
    if (err)
        return err;
    __atomic_store_n(&dir_of(store)->has_written, true, __ATOMIC_RELAXED);
    store_before_upload(&dir->base);
    path_of(dir, key, path);
    snprintf(temporary, sizeof temporary, "%s~%016llx", path, random);
    struct writing writing = {dir, path, create_file(dir, temporary), why, false};
    if (writing.fd < 0)
        return fail(dir, "create", path, why);
    (void)flock(writing.fd, LOCK_EX); /* Without locks, is_abandoned() goes by the file's age. */
    if (!body->data && body->size >= STORE_PIECE_BYTES)
        bypass_page_cache(&writing);
    err = store_body_scan(body, write_piece, &writing, why);
    if (!err && fdatasync(writing.fd))
        err = fail(dir, "sync", path, why);
    if (!err) /* The mount may have gone just before the file was created. */
        err = check_marker(store, key, why);
    if (!err && rename(temporary, path))
        err = fail(dir, "create", path, why);
    if (close_briefly_opened(writing.fd) && !err)
        err = fail(dir, "write", path, why);
    if (!err)
        return sync_parents(dir, path, why);
    unlink(temporary);
    remove_empty_parents(dir, path);
    return err;
}

/* ---- get ---- */

static enum err dir_get(struct store *store, const char *key, int64_t pos, const struct iovec *parts,
                        int count, struct buf *why)
{
    const struct dir_store *dir = dir_of(store);
    char path[PATH_MAX];
    path_of(dir, key, path);
    int fd = file_cache_open_briefly(path, O_RDONLY);
    if (fd < 0)
        return fail(dir, "read", path, why);
    enum err err = OK;
    for (int i = 0; i < count; i++)
        for (size_t done = 0; done < parts[i].iov_len && !err;) {
            ssize_t got = pread(fd, (char *)parts[i].iov_base + done, parts[i].iov_len - done, pos);
            if (got > 0) {
                done += (size_t)got;
                pos += got;
            } else if (got == 0) {
                buf_printf(why, "%s is too short: it has no byte %lld", path, (long long)pos);
                err = ERR_RANGE;
            } else if (errno != EINTR) {
                err = fail(dir, "read", path, why);
            }
        }
    close_briefly_opened(fd);
    return err;
}

/* ---- list ---- */

struct listing {
    const struct dir_store *dir;
    const char *prefix, *after;
    bool (*each)(void *context, const struct store_object *object);
    void *context;
    struct buf *why;
    bool ended;
};

/* The first entries of a directory above `floor`, as keys. That of a subdirectory ends with '/'. */
struct batch {
    VEC(char *) keys;
    size_t limit;
    const char *floor;
    const char *ceiling; /* One of `keys`: entries above it were left out. NULL: none were. */
};

static void batch_trim(struct batch *batch, size_t count)
{
    if (batch->keys.count > 1 && count)
        qsort(batch->keys.items, batch->keys.count, sizeof(char *), sort_by_text);
    if (batch->keys.count > count)
        batch->ceiling = count ? batch->keys.items[count - 1] : NULL;
    while (batch->keys.count > count)
        mem_free(batch->keys.items[--batch->keys.count]);
}

static bool is_wanted(const struct listing *listing, const struct batch *batch, const char *key, size_t size)
{
    if (strncmp(key, listing->prefix, strlen(listing->prefix)) != 0 || strcmp(key, batch->floor) <= 0 ||
        (batch->ceiling && strcmp(key, batch->ceiling) > 0))
        return false;
    return key[size - 1] == '/' ? strncmp(key, listing->after, size) >= 0 : strcmp(key, listing->after) > 0;
}

static bool is_unlocked(const char *path)
{
    int fd = file_cache_open_briefly(path, O_RDONLY);
    if (fd < 0)
        return false;

    bool has_lock = flock(fd, LOCK_SH | LOCK_NB) == 0;
    close_briefly_opened(fd);
    return has_lock;
}

/*
 * A writer holds a lock from before its first byte until the rename. Without that evidence the age counts:
 * the directory's time shows the file system's clock, in case this machine's is ahead.
 */
static bool is_abandoned(const struct dir_store *store, const char *base, int fd, const char *name)
{
    char key[STORE_KEY_MAX + NAME_MAX], path[PATH_MAX];
    struct stat file, dir;
    if (fstatat(fd, name, &file, 0) != 0 || fstat(fd, &dir) != 0)
        return false;

    text_join(key, sizeof key, str_of(base), name);
    path_of(store, key, path);
    if (file.st_size > 0 && is_unlocked(path))
        return true;
    return file.st_mtime < time(NULL) - ABANDONED_SECONDS && file.st_mtime < dir.st_mtime - ABANDONED_SECONDS;
}

static void take_entry(const struct listing *listing, struct batch *batch, const char *base, int fd,
                       const struct dirent *entry)
{
    char key[STORE_KEY_MAX];
    struct stat status;
    const char *name = entry->d_name, *tilde = strchr(name, '~');
    bool may_remove = __atomic_load_n(&listing->dir->has_written, __ATOMIC_RELAXED);
    if (may_remove && tilde && strlen(tilde) == 17 && is_abandoned(listing->dir, base, fd, name))
        unlinkat(fd, name, 0);
    if (name[0] == '.' || name[strspn(name, STORE_KEY_CHARACTERS)])
        return;
    bool is_dir = entry->d_type == DT_DIR ||
                  (entry->d_type != DT_REG && fstatat(fd, name, &status, 0) == 0 && S_ISDIR(status.st_mode));
    size_t size = text_join(key, sizeof key, str_of(base), name);
    if (size + 2 > sizeof key)
        return;
    size += text_join(key + size, sizeof key - size, STR(""), is_dir ? "/" : "");
    if (!is_wanted(listing, batch, key, size))
        return;
    vec_push(&batch->keys, mem_copy_text(key, size));
    if (batch->keys.count == 2 * batch->limit)
        batch_trim(batch, batch->limit);
}

/* Keys begin with CLUSTER_ID/GENERATION/, CLUSTER_ID/probe/ or restores/HASH/, which have no dot. */
static bool fits_layout(const char *key)
{
    const char *rest = key + strcspn(key, "/.");
    if (*rest == '.')
        return false;
    if (!*rest || !rest[1] || strncmp(rest, STORE_PROBE_PART, strlen(STORE_PROBE_PART)) == 0)
        return true;

    size_t size = strcspn(rest + 1, "/");
    return size == GENERATION_SIZE && strspn(rest + 1, "0123456789abcdef") == size;
}

/* Judges errno for an entry that cannot be read. What the caller names by its prefix is never foreign. */
static enum err judge_unreadable(const struct listing *listing, const char *path)
{
    const char *key = path + listing->dir->root_size + 1;
    bool is_foreign = fits_layout(listing->prefix) && !fits_layout(key);
    if (is_foreign || (is_absent(errno) && has_root(listing->dir)))
        return OK;

    return fail(listing->dir, "list", path, listing->why);
}

static enum err read_batch(const struct listing *listing, const char *base, struct batch *batch)
{
    char path[PATH_MAX];
    path_of(listing->dir, base, path);
    int fd = file_cache_open_briefly(path, O_RDONLY | O_DIRECTORY);
    if (fd < 0)
        return judge_unreadable(listing, path);
    DIR *stream = fdopendir(fd);
    verify(stream != NULL);
    for (const struct dirent *entry; errno = 0, (entry = readdir(stream));)
        take_entry(listing, batch, base, fd, entry);
    enum err err = errno && !is_absent(errno) ? judge_unreadable(listing, path) : OK;
    closedir(stream);
    file_cache_refill();
    batch_trim(batch, batch->limit);
    return err;
}

static enum err report_file(struct listing *listing, const char *key)
{
    char path[PATH_MAX];
    struct stat status;
    path_of(listing->dir, key, path);
    if (stat(path, &status))
        return judge_unreadable(listing, path);
    listing->ended = !listing->each(listing->context, &(struct store_object){key, status.st_size});
    return OK;
}

/* Most callers want only the first keys, so only those are kept and sorted. Its depth is that of a key. */
static enum err list_dir(struct listing *listing, const char *base) /* NOLINT(misc-no-recursion) */
{
    char floor[STORE_KEY_MAX] = "";
    struct batch batch = {.limit = FIRST_BATCH, .floor = floor};
    enum err err = OK;
    for (bool more = true; more && !err && !listing->ended; batch.limit *= BATCH_GROWTH) {
        err = read_batch(listing, base, &batch);
        for (size_t i = 0; i < batch.keys.count && !err && !listing->ended; i++) {
            const char *key = batch.keys.items[i];
            err = text_ends_with(key, "/") ? list_dir(listing, key) : report_file(listing, key);
        }
        more = batch.ceiling != NULL;
        text_join(floor, sizeof floor, str_of(batch.ceiling), "");
        batch_trim(&batch, 0);
    }
    vec_free(&batch.keys);
    return err;
}

static enum err dir_list(struct store *store, const char *prefix, const char *after,
                         bool (*each)(void *context, const struct store_object *object), void *context,
                         struct buf *why)
{
    struct listing listing = {dir_of(store), prefix, after, each, context, why, false};
    char base[STORE_KEY_MAX];
    const char *slash = strrchr(prefix, '/');
    text_join(base, sizeof base, (struct str){prefix, slash ? (int32_t)(slash + 1 - prefix) : 0}, "");
    return list_dir(&listing, base);
}

/* ---- the rest ---- */

/* A removal is not synced: an object that comes back after a crash is an orphan like any other. */
static enum err dir_remove(struct store *store, const char *const *keys, size_t count, struct buf *why)
{
    const struct dir_store *dir = dir_of(store);
    char path[PATH_MAX];
    __atomic_store_n(&dir_of(store)->has_written, true, __ATOMIC_RELAXED);
    for (size_t i = 0; i < count; i++) {
        path_of(dir, keys[i], path);
        if (unlink(path) && !(is_absent(errno) && has_root(dir)))
            return fail(dir, "delete", path, why);
        remove_empty_parents(dir, path);
    }
    return OK;
}

static void dir_close(struct shell_store *store)
{
    mem_free(dir_of(&store->store)->url);
    mem_free(store);
}

struct shell_store *store_dir_open(const char *path, bool create)
{
    static const struct store_ops ops = {dir_put, dir_get, dir_list, dir_remove, dir_expect_used};
    struct dir_store *dir = mem_zalloc(sizeof *dir);
    struct buf url = {0};
    size_t size = strlen(path);
    while (size > 1 && path[size - 1] == '/')
        size--;
    buf_printf(&url, "file://%.*s%c", (int)size, path, '\0');
    dir->url = (char *)url.data;
    dir->root = dir->url + strlen("file://");
    dir->root_size = size;
    dir->creates = create;
    dir->base = (struct shell_store){.store = {&ops, dir->url}, .close = dir_close};
    /* If this fails, every call says so: the node starts all the same. */
    bool is_new = create && !has_root(dir);
    if (create && file_modes_make_private_dir(&shell_disk, dir->root) == OK && is_new)
        (void)!shell_disk.ops->sync_all(&shell_disk, dir->root);
    return &dir->base;
}
