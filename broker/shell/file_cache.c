/* file_cache.c - see file_cache.h. */
#define _GNU_SOURCE
#include "broker/shell/file_cache.h"

#include "broker/base/metadata/image.h"
#include "broker/shell/file_modes.h"
#include "common/list.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/minmax.h"
#include "common/vec.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SPARES = 4, ROOM_TRIES = 8 };
enum range { RANGE_LOW, RANGE_HIGH, RANGES }; /* Of descriptor numbers. */

struct cached_file {
    struct list idle;    /* In cache.idle. */
    struct list sibling; /* In the list of its directory, while it has a path. */
    char *path;          /* NULL: it cannot be opened again. */
    int flags, fd;       /* The latter -1: it has none at the moment. */
    int users;
    bool pinned;      /* It keeps its descriptor, and no limit counts that. */
    bool is_removed;  /* Nothing of it has to reach the disk. */
    bool is_opening;  /* For the first time, so its inode is not known. */
    bool is_closed;   /* By its owner; the last user frees it. */
    bool write_error; /* close() has reported one. */
    int closing;      /* Calls of close() that are in progress. */
    unsigned renames; /* How often its path has changed. */
    dev_t device;
    ino_t inode;
};

/* A rename or a removal whose system call is in progress. */
struct change {
    struct list link;
    const char *from; /* NULL: a removal. */
    const char *gone; /* What this path leads to loses its name. */
};

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t settled; /* A change or a close() has ended. */
    bool started;
    struct file_cache_limits limits;
    struct list idle[RANGES]; /* The least recently used first. */
    int counts[RANGES];       /* Descriptors of handles that are not pinned. */
    int removed_count;        /* Handles that are pinned because their file is removed. */
    struct map directories;   /* Path -> struct list of the handles in it. */
    struct list changes;
    int spares[SPARES], spare_count;
} cache = {.mutex = PTHREAD_MUTEX_INITIALIZER, .settled = PTHREAD_COND_INITIALIZER};

static void lock(void)
{
    pthread_mutex_lock(&cache.mutex);
}

static void unlock(void)
{
    pthread_mutex_unlock(&cache.mutex);
}

/* ---- paths; all under the mutex ---- */

static bool is_metadata(const char *path)
{
    return strstr(path, "/" METADATA_TOPIC "-0/") || text_ends_with(path, "/" METADATA_TOPIC "-0");
}

static void set_path(struct cached_file *file, const char *path)
{
    if (file->path) {
        struct list *siblings = map_get_str(&cache.directories, path_directory(file->path));
        list_unlink(&file->sibling);
        if (list_empty(siblings))
            mem_free(map_remove_str(&cache.directories, path_directory(file->path)));
        mem_free(file->path);
    }
    file->path = path ? mem_copy_text(path, strlen(path)) : NULL;
    if (!path)
        return;
    struct list *siblings = map_get_str(&cache.directories, path_directory(path));
    if (!siblings) {
        siblings = mem_alloc(sizeof *siblings);
        list_init(siblings);
        map_put_str(&cache.directories, path_directory(path), siblings);
    }
    list_push(siblings, &file->sibling);
}

/* Is `path` that of `name`, or of a file in the directory `name`? */
static bool is_at(const char *path, const char *name)
{
    return name && (strcmp(path, name) == 0 || str_is(path_directory(path), name));
}

static bool is_changing(const char *path)
{
    list_each(&cache.changes, link) {
        const struct change *change = container_of(link, struct change, link);
        if (is_at(path, change->from) || is_at(path, change->gone))
            return true;
    }
    return false;
}

typedef VEC(struct cached_file *) file_list;

/* The handles for which is_at(path, name) holds. */
static file_list find_at(const char *name)
{
    file_list found = {0};
    const struct str directories[] = {path_directory(name), str_of(name)};
    for (size_t i = 0; i < countof(directories); i++) {
        struct list *siblings = map_get_str(&cache.directories, directories[i]);
        for (struct list *link = siblings ? siblings->next : NULL; link != siblings; link = link->next) {
            struct cached_file *file = container_of(link, struct cached_file, sibling);
            if (is_at(file->path, name))
                vec_push(&found, file);
        }
    }
    return found;
}

/* ---- descriptors; all under the mutex, which some give up for a moment ---- */

static enum range range_of(int fd)
{
    return fd >= cache.limits.high_fd ? RANGE_HIGH : RANGE_LOW;
}

static void use(struct cached_file *file)
{
    file->users++;
    list_unlink(&file->idle);
}

static void take_fd(struct cached_file *file, int fd)
{
    verify(file->fd < 0);
    verify(file->users > 0);
    file->fd = fd;
    cache.counts[range_of(fd)] += !file->pinned;
}

static void pin(struct cached_file *file)
{
    verify(file->users > 0);
    if (file->fd >= 0 && !file->pinned)
        cache.counts[range_of(file->fd)]--;
    file->pinned = true;
}

static void refill_spares(void)
{
    while (cache.started && cache.spare_count < SPARES) {
        int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
        if (fd < 0)
            return;
        cache.spares[cache.spare_count++] = fd;
    }
}

/* NFS reports a failed write at close(), and never again. */
static void close_fd(struct cached_file *file)
{
    int fd = file->fd;
    verify(fd >= 0);
    verify(file->users == 0);
    list_unlink(&file->idle);
    cache.counts[range_of(fd)] -= !file->pinned;
    file->fd = -1;
    file->closing++;
    unlock();
    bool failed = close(fd) && errno != EINTR;
    lock();
    file->write_error |= failed;
    file->closing--;
    pthread_cond_broadcast(&cache.settled);
}

static void free_if_unused(struct cached_file *file)
{
    if (!file->is_closed || file->users || file->closing)
        return;
    if (file->fd >= 0)
        close_fd(file);
    cache.removed_count -= file->is_removed && file->pinned;
    mem_free(file);
    refill_spares();
}

static void evict(struct cached_file *file)
{
    close_fd(file);
    free_if_unused(file);
}

static void trim(void)
{
    const int most[RANGES] = {cache.limits.open_max, cache.limits.high_max};
    for (int range = 0; range < RANGES; range++)
        while (cache.counts[range] > most[range] && !list_empty(&cache.idle[range])) {
            evict(container_of(cache.idle[range].next, struct cached_file, idle));
            refill_spares();
        }
}

static void unuse(struct cached_file *file)
{
    verify(file->users > 0);
    if (--file->users == 0 && file->fd >= 0 && !file->pinned)
        list_push(&cache.idle[range_of(file->fd)], &file->idle);
    free_if_unused(file);
    trim();
}

/* The limit can be lowered from outside, and to close a number beyond it makes no room. */
static bool make_room(bool with_spares)
{
    struct rlimit limit = {.rlim_cur = INT_MAX};
    getrlimit(RLIMIT_NOFILE, &limit);
    for (int range = RANGE_HIGH; range >= RANGE_LOW; range--)
        list_each(&cache.idle[range], link) {
            struct cached_file *file = container_of(link, struct cached_file, idle);
            if ((rlim_t)file->fd < limit.rlim_cur) {
                evict(file);
                return true;
            }
        }
    if (!with_spares || cache.spare_count == 0)
        return false;
    close(cache.spares[--cache.spare_count]);
    return true;
}

/* ---- opening ---- */

static bool make_room_now(bool with_spares)
{
    int error = errno;
    lock();
    bool made = cache.started && make_room(with_spares);
    unlock();
    errno = error;
    return made;
}

bool file_cache_make_room(const char *path)
{
    return make_room_now(is_metadata(path));
}

/* Another thread may take the number that was freed. */
static int open_fd(const char *path, int flags, bool with_spares)
{
    for (int tries = 0;; tries++) {
        int fd = open(path, flags | O_CLOEXEC, flags & O_CREAT ? file_mode_for(path) : 0);
        if (fd >= 0 || (errno != EMFILE && errno != ENFILE) || tries == ROOM_TRIES ||
            !make_room_now(with_spares))
            return fd;
    }
}

int file_cache_open_briefly(const char *path, int flags)
{
    return open_fd(path, flags, is_metadata(path));
}

int file_cache_yield_to(int fd)
{
    lock();
    while (range_of(fd) == RANGE_HIGH && cache.counts[RANGE_LOW] > cache.limits.open_max / 4 &&
           !list_empty(&cache.idle[RANGE_LOW])) {
        evict(container_of(cache.idle[RANGE_LOW].next, struct cached_file, idle));
        int lower = fcntl(fd, F_DUPFD_CLOEXEC, 0); /* Another thread may have been faster. */
        if (lower < 0)
            break;
        close(max_of(lower, fd));
        fd = min_of(lower, fd);
    }
    unlock();
    return fd;
}

void file_cache_refill(void)
{
    int error = errno;
    lock();
    refill_spares();
    unlock();
    errno = error;
}

/*
 * The handle gets its path before the system call. If that name changes meanwhile, nobody can tell which file
 * was opened: then it loses the path and keeps its descriptor.
 */
struct cached_file *file_cache_open(const char *path, int flags)
{
    struct cached_file *file = mem_alloc(sizeof *file);
    *file = (struct cached_file){.flags = flags & ~O_CREAT, .fd = -1, .users = 1, .is_opening = true};
    lock();
    file->pinned = !cache.started || is_metadata(path) || is_changing(path);
    if (!file->pinned)
        set_path(file, path);
    unlock();
    struct stat status = {0};
    int fd = open_fd(path, flags, is_metadata(path)), error = errno;
    bool is_known = fd >= 0 && fstat(fd, &status) == 0;
    lock();
    file->is_opening = false;
    file->is_closed = fd < 0;
    file->device = status.st_dev;
    file->inode = status.st_ino;
    if (!is_known) {
        pin(file);
        set_path(file, NULL);
    }
    if (fd >= 0)
        take_fd(file, fd);
    unuse(file);
    unlock();
    errno = error;
    return fd < 0 ? NULL : file;
}

void file_cache_close(struct cached_file *file)
{
    lock();
    verify(!file->is_closed);
    file->is_closed = true;
    set_path(file, NULL);
    free_if_unused(file);
    unlock();
}

bool file_cache_is_removed(struct cached_file *file)
{
    lock();
    bool is_removed = file->is_removed;
    unlock();
    return is_removed;
}

/* Under the mutex. Opens its path, or with `status` only looks at it. Returns errno, or 0. */
static int try_path(struct cached_file *file, const char *path, struct stat *status)
{
    struct stat own = {0};
    struct stat *found = status ? status : &own;
    unlock();
    int fd = status ? -1 : open_fd(path, file->flags, true);
    int error = (status ? stat(path, found) : fd < 0 || fstat(fd, found)) ? errno : 0;
    if (!error && (found->st_dev != file->device || found->st_ino != file->inode))
        error = ENOENT;
    lock();
    if (fd >= 0 && !error && file->fd < 0) {
        take_fd(file, fd);
    } else if (fd >= 0) {
        unlock();
        close(fd);
        lock();
    }
    return error;
}

/* The same for a handle in use, which may be renamed meanwhile. Nothing is done if it has a descriptor. */
static int follow_path(struct cached_file *file, struct stat *status)
{
    char path[PATH_MAX];
    while (file->fd < 0) {
        if (!file->path)
            return ENOENT;
        (void)snprintf(path, sizeof path, "%s", file->path);
        unsigned renames = file->renames;
        int error = try_path(file, path, status);
        while (error == ENOENT && file->fd < 0 && file->path && file->renames == renames &&
               is_changing(file->path))
            pthread_cond_wait(&cache.settled, &cache.mutex);
        if (error != ENOENT || file->renames == renames)
            return file->fd < 0 ? error : 0;
    }
    return 0;
}

/* ---- using ---- */

int file_cache_acquire(struct cached_file *file)
{
    lock();
    use(file);
    int error = file->fd < 0 ? follow_path(file, NULL) : 0, fd = file->fd;
    if (fd < 0) {
        unuse(file);
        errno = error;
    }
    unlock();
    return fd;
}

void file_cache_release(struct cached_file *file)
{
    int error = errno;
    lock();
    unuse(file);
    unlock();
    errno = error;
}

int file_cache_sync(struct cached_file *file)
{
    int fd = file_cache_acquire(file);
    int error = fd < 0 ? errno : fdatasync(fd) ? EIO : 0;
    if (fd >= 0)
        file_cache_release(file);
    lock();
    while (file->closing)
        pthread_cond_wait(&cache.settled, &cache.mutex);
    error = file->write_error ? EIO : fd < 0 && file->is_removed ? 0 : error;
    unlock();
    errno = error;
    return error ? -1 : 0;
}

int file_cache_stat(struct cached_file *file, struct stat *status)
{
    lock();
    use(file);
    int error = follow_path(file, status), fd = file->fd;
    unlock();
    if (fd >= 0)
        error = fstat(fd, status) ? errno : 0;
    file_cache_release(file);
    errno = error;
    return error ? -1 : 0;
}

/* ---- names that change; under the mutex ---- */

static void unname_opening(const char *name)
{
    file_list found = find_at(name);
    for (size_t i = 0; i < found.count; i++)
        if (found.items[i]->is_opening) {
            pin(found.items[i]);
            set_path(found.items[i], NULL);
        }
    vec_free(&found);
}

/* The handles of a file that is about to lose its name, in use and with a descriptor if one can be had. */
static file_list hold_at(const char *name)
{
    file_list found = find_at(name);
    size_t count = 0;
    for (size_t i = 0; i < found.count; i++)
        if (strcmp(found.items[i]->path, name) == 0) { /* A directory with files in it does not go. */
            use(found.items[i]);
            found.items[count++] = found.items[i];
        }
    found.count = count;
    for (size_t i = 0; i < found.count; i++)
        if (found.items[i]->fd < 0)
            (void)try_path(found.items[i], name, NULL);
    return found;
}

static void note_removed(struct cached_file *file)
{
    set_path(file, NULL);
    if (file->is_removed)
        return;
    if (file->fd >= 0 && cache.removed_count < cache.limits.open_max / 2)
        pin(file);
    file->is_removed = true;
    cache.removed_count += file->pinned;
}

static void note_renamed(const char *from, const char *to)
{
    file_list found = find_at(from);
    for (size_t i = 0; i < found.count; i++) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof path, "%s%s", to, found.items[i]->path + strlen(from));
        set_path(found.items[i], path);
        found.items[i]->renames++;
    }
    vec_free(&found);
}

static int change_name(const char *from, const char *gone)
{
    struct change change = {.from = from, .gone = gone};
    if (!cache.started || (from && strcmp(from, gone) == 0))
        return from ? rename(from, gone) : remove(gone);
    lock();
    list_push(&cache.changes, &change.link);
    unname_opening(gone);
    if (from)
        unname_opening(from);
    file_list held = hold_at(gone);
    unlock();
    int result = from ? rename(from, gone) : remove(gone), error = errno;
    lock();
    for (size_t i = 0; i < held.count && result == 0; i++)
        note_removed(held.items[i]);
    if (from && result == 0)
        note_renamed(from, gone);
    list_unlink(&change.link);
    pthread_cond_broadcast(&cache.settled);
    for (size_t i = 0; i < held.count; i++)
        unuse(held.items[i]);
    unlock();
    vec_free(&held);
    errno = error;
    return result;
}

int file_cache_rename(const char *from, const char *to)
{
    return change_name(from, to);
}

int file_cache_remove(const char *path)
{
    return change_name(NULL, path);
}

/* ---- the whole ---- */

struct file_cache_limits file_cache_limits_for(int fds, int client_fds)
{
    return (struct file_cache_limits){
        .open_max = fds / 2, .high_fd = client_fds, .high_max = (fds - client_fds) / 4};
}

void file_cache_start(struct file_cache_limits limits)
{
    verify(!cache.started);
    cache.limits = limits;
    for (int range = 0; range < RANGES; range++)
        list_init(&cache.idle[range]);
    list_init(&cache.changes);
    cache.started = true;
    refill_spares();
}

int file_cache_check(void)
{
    int named[RANGES] = {0}, total = 0;
    struct list *siblings;
    lock();
    for (size_t at = 0; map_next(&cache.directories, &at, &siblings);) {
        verify(!list_empty(siblings));
        list_each(siblings, link) {
            const struct cached_file *file = container_of(link, struct cached_file, sibling);
            verify(!file->pinned);
            verify((file->idle.next != NULL) == (file->fd >= 0 && file->users == 0));
            named[range_of(file->fd)] += file->fd >= 0;
        }
    }
    for (int range = 0; range < RANGES; range++) {
        verify(named[range] <= cache.counts[range]); /* The others are of removed files. */
        total += cache.counts[range];
    }
    verify(cache.removed_count >= 0);
    unlock();
    return total;
}
