/* locks.c - one process for each log directory; see locks.h. */
#define _GNU_SOURCE
#include "broker/shell/locks.h"

#include "broker/shell/file_modes.h"
#include "broker/shell/shell.h"
#include "common/config_dirs.h"
#include "storage/segment.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* Often somebody else made it: root, or the user of another image. */
static bool may_use(const char *dir, struct buf *why)
{
    char known[SEGMENT_PATH_MAX];
    snprintf(known, sizeof known, "%s/meta.properties", dir);
    if ((access(dir, R_OK | W_OK | X_OK) == 0 || errno != EACCES) &&
        (access(known, R_OK | W_OK) == 0 || errno != EACCES))
        return true;
    buf_printf(
        why,
        "%s: permission denied. The directory must belong to the user that runs cairn: chown -R %u:%u %s",
        dir, (unsigned)geteuid(), (unsigned)getegid(), dir);
    return false;
}

static bool is_conflict(int error)
{
    return error == EAGAIN || error == EACCES;
}

/* It belongs to the open file (OFD): a process loses a POSIX lock when it closes any of its descriptors. */
static bool take_fcntl_lock(int fd)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (fcntl(fd, F_OFD_SETLK, &whole) == 0)
        return true;
    return errno == EINVAL && fcntl(fd, F_SETLK, &whole) == 0; /* The kernel has no OFD locks. */
}

/*
 * Kafka takes an fcntl lock and earlier versions of Cairn a flock. On a local file system neither kind sees
 * the other. On SMB both are byte-range locks since Linux 5.5 (flock(2)), so they conflict even on one
 * descriptor, and one of them keeps out both kinds. false: errno says why not.
 */
static bool take_both_kinds(int fd)
{
    if (flock(fd, LOCK_EX | LOCK_NB) != 0)
        return false;
    if (take_fcntl_lock(fd))
        return true;

    /* A conflict that remains without the flock is with another process. */
    if (!is_conflict(errno) || flock(fd, LOCK_UN) != 0 || !take_fcntl_lock(fd))
        return false;

    /* On a local file system the other process has just exited, and the flock is still needed. */
    return flock(fd, LOCK_EX | LOCK_NB) == 0 || is_conflict(errno);
}

static bool take_locks(int fd, const char *dir, const char *path, struct buf *why)
{
    struct stat held, named;
    bool failed = !take_both_kinds(fd);
    if (failed && !is_conflict(errno)) {
        buf_printf(why, "cannot lock %s: %s. Use a file system that supports locks", path, strerror(errno));
        return false;
    }
    /* Kafka removes the file when it exits, and its next process locks a new one. */
    if (!failed && !fstat(fd, &held) && !stat(path, &named) && held.st_ino == named.st_ino)
        return true;
    buf_printf(why,
               "%s is in use by another process: a Cairn node or Apache Kafka holds its .lock. Stop that "
               "process, or give each node directories of its own",
               dir);
    return false;
}

/* Two processes on one directory would ruin it. The lock goes with the process, and names it. */
bool lock_dir(const char *dir, struct buf *why)
{
    char path[SEGMENT_PATH_MAX], pid[32];
    snprintf(path, sizeof path, "%s/.lock", dir);
    enum err err = file_modes_make_private_dir(&shell_disk, dir);
    if (err == ERR_IO && errno == EACCES) {
        buf_printf(why,
                   "%s: cannot create the directory: permission denied. Create it for the user that runs "
                   "cairn, or change log.dirs",
                   dir);
        return false;
    }
    if (!err && !may_use(dir, why))
        return false;
    int fd = err ? -1 : open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0666);
    if (err == ERR_IO || (fd < 0 && !err && (errno == EIO || errno == EROFS)))
        return true; /* The disk has failed. The node will find the same, and can live without some of them.
                      */
    if (fd < 0) {
        buf_printf(why, "%s: %s", err ? dir : path, strerror(errno));
        return false;
    }
    if (!take_locks(fd, dir, path, why)) {
        close(fd);
        return false;
    }
    int size = snprintf(pid, sizeof pid, "%d\n", (int)getpid());
    bool is_named = ftruncate(fd, 0) == 0 && pwrite(fd, pid, (size_t)size, 0) == size;
    (void)is_named; /* On a full disk it is not, and holds all the same. */
    return true;    /* The descriptor stays open for life. */
}

/* The first of a list that is this directory, however they are spelled; null: none. */
static struct str find_dir(const char *list, const char *dir)
{
    struct stat wanted, found;
    struct str item;
    bool is_there = stat(dir, &wanted) == 0;
    while (list_next(&list, &item)) {
        char path[SEGMENT_PATH_MAX];
        snprintf(path, sizeof path, "%.*s", STR_ARG(item));
        if (strcmp(path, dir) == 0 || (is_there && stat(path, &found) == 0 && found.st_dev == wanted.st_dev &&
                                       found.st_ino == wanted.st_ino))
            return item;
    }
    return STR_NULL;
}

enum err lock_dirs(struct config *config, struct buf *why)
{
    const char *list = config_log_dirs(config), *metadata = config_given(config, "metadata.log.dir");
    if (!list) {
        buf_printf(why, NO_LOG_DIRS_TEXT);
        return ERR_INVALID;
    }

    struct str item;
    for (const char *at = list; list_next(&at, &item);) {
        char dir[SEGMENT_PATH_MAX];
        snprintf(dir, sizeof dir, "%.*s", STR_ARG(item));
        struct str first = find_dir(list, dir);
        if (first.data != item.data) {
            buf_printf(why, "log.dirs: %.*s and %s are the same directory; list it only once", STR_ARG(first),
                       dir);
            return ERR_INVALID;
        }
        if (!lock_dir(dir, why))
            return ERR_INVALID;
    }
    item = metadata ? find_dir(list, metadata) : STR_NULL;
    if (item.data) /* The node knows directories by their names alone. */
        return config_set(config, STR("metadata.log.dir"), item, why);
    return metadata && !lock_dir(metadata, why) ? ERR_INVALID : OK;
}
