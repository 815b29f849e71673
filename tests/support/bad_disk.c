/*
 * bad_disk.c - a layer below a process that makes chosen directories fail, while it runs.
 *
 * A directory fails as long as a file beside it, DIR.fault, has one of these words in it:
 *   eio    reading goes on, whatever writes or syncs fails
 *   sync   only syncing of records fails
 *   journal  only writes to the journal fail
 *   all-files  only syncfs() fails
 *   hang   syncing does not end before the word is gone
 *   remove a file that is there does not go before the word is gone; DIR.fault.waits shows that it began
 *   write  no write ends before the word is gone; DIR.fault.waits shows one
 *   tardy N  each sync takes N ms
 *   full   there is no room: files do not grow, and none is made. The bytes that still fit are written
 *   little less than a megabyte is free, as the disk says when it is asked; writing goes on
 *   bounded N  the disk has N MiB, less what the directory really takes
 *   quota N    the same, but the disk does not say so when it is asked
 *   inodes the disk says that it has few of them left
 *   zero   the disk says that it has no size, as ramfs does
 *   cold   nothing is in memory, and no read ends before the word is gone; DIR.fault.waits shows one
 *   unreadable  nothing is in memory, and reading fails
 *   mute   only sending a file fails
 *   no-sendfile  sendfile() answers EINVAL, as on some FUSE and network file systems
 *
 * A write to a descriptor with O_DSYNC, which is the journal's, counts as a sync of records.
 *
 * With BUSY_LOOPS=DIR in the environment, "tardy N" for DIR makes each iteration of a data loop take N ms.
 *
 * Usage: LD_PRELOAD=bad_disk.so cairn server ...
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static __thread char word[16];       /* What fault_at() has read last... */
static __thread char name[PATH_MAX]; /* ...and of which directory. */

/* The first letter of what is wrong with the directory that `path` lies in; 0: nothing. */
static char fault_at(const char *path)
{
    if (snprintf(name, sizeof name, "%s", path) >= (int)sizeof name)
        return 0;
    for (char *slash = name + strlen(name); slash && slash > name; slash = strrchr(name, '/')) {
        memset(word, 0, sizeof word);
        *slash = '\0';
        size_t size = strlen(name);
        if (size + 7 > sizeof name)
            return 0;
        memcpy(name + size, ".fault", 7);
        int fd = REAL(open)(name, O_RDONLY | O_CLOEXEC);
        name[size] = '\0';
        if (fd < 0)
            continue;
        ssize_t got = read(fd, word, sizeof word - 1);
        close(fd);
        return got > 0 ? word[0] : 0;
    }
    return 0;
}

/* Empty: it has none. */
static void path_of(int fd, char path[PATH_MAX])
{
    char link[64];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t size = readlink(link, path, PATH_MAX - 1);
    path[size > 0 ? size : 0] = '\0';
}

static char fault_of(int fd)
{
    char path[PATH_MAX];
    path_of(fd, path);
    return fault_at(path);
}

static int fail(int error)
{
    errno = error;
    return -1;
}

static __thread size_t taken;

static int add_up(const char *path, const struct stat *status, int kind)
{
    (void)path;
    taken += kind == FTW_F ? (size_t)status->st_blocks * 512 : 0;
    return 0;
}

/* Of the directory that fault_at() has found bounded, in bytes. */
static size_t bound(void)
{
    return (size_t)atoi(strchr(word, ' ')) << 20;
}

static size_t room(void)
{
    taken = 0;
    ftw(name, add_up, 4);
    return taken < bound() ? bound() - taken : 0;
}

/* Why this file cannot reach up to `end`; 0: it can. */
static int denial(char fault, int fd, off_t end)
{
    struct stat status;
    if ((fault != 'b' && fault != 'q') || fstat(fd, &status) || end - status.st_blocks * 512 <= (off_t)room())
        return 0;
    return fault == 'b' ? ENOSPC : EDQUOT;
}

int fallocate(int fd, int mode, off_t pos, off_t size)
{
    char fault = fault_of(fd);
    int error = fault == 'e' ? EIO : fault == 'f' ? ENOSPC : denial(fault, fd, pos + size);
    return error ? fail(error) : REAL(fallocate)(fd, mode, pos, size);
}

ssize_t sendfile(int to, int fd, off_t *pos, size_t size)
{
    char fault = fault_of(fd);
    return fault == 'm' ? fail(EIO) : fault == 'n' ? fail(EINVAL) : REAL(sendfile)(to, fd, pos, size);
}

int open(const char *path, int flags, ...)
{
    va_list arguments;
    va_start(arguments, flags);
    mode_t mode = flags & O_CREAT ? va_arg(arguments, mode_t) : 0;
    va_end(arguments);
    char fault = flags & O_CREAT ? fault_at(path) : 0;
    if (fault == 'e')
        return fail(EIO);
    if (fault == 'f' && access(path, F_OK))
        return fail(ENOSPC);
    return REAL(open)(path, flags, mode);
}

ssize_t pread(int fd, void *data, size_t size, off_t pos)
{
    char fault, sign[PATH_MAX + 16];
    while ((fault = fault_of(fd)) == 'c') {
        snprintf(sign, sizeof sign, "%s.fault.waits", name);
        REAL(mkdir)(sign, 0700);
        usleep(10000);
    }
    return fault == 'u' ? fail(EIO) : REAL(pread)(fd, data, size, pos);
}

ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t pos, int flags)
{
    char fault = fault_of(fd);
    return fault == 'c' || fault == 'u' ? fail(EAGAIN) : REAL(preadv2)(fd, parts, count, pos, flags);
}

static int sync_fails(int fd);

ssize_t pwrite(int fd, const void *data, size_t size, off_t pos)
{
    struct stat status;
    char fault, sign[PATH_MAX + 16];
    while ((fault = fault_of(fd)) == 'w') {
        snprintf(sign, sizeof sign, "%s.fault.waits", name);
        REAL(mkdir)(sign, 0700);
        usleep(10000);
    }
    if (fault == 'e')
        return fail(EIO);
    if (fault && (fcntl(fd, F_GETFL) & O_DSYNC) && (fault == 'j' || fault == 's' || sync_fails(fd)))
        return fail(EIO);
    if (fault == 'f' && fstat(fd, &status) == 0 && pos + (off_t)size > status.st_size) {
        static __thread int part; /* Every other time a part of it fits. */
        if ((part = !part) && size > 1)
            return REAL(pwrite)(fd, data, size / 2, pos);
        return fail(ENOSPC);
    }
    int error = denial(fault, fd, pos + (off_t)size);
    return error ? fail(error) : REAL(pwrite)(fd, data, size, pos);
}

int ftruncate(int fd, off_t size)
{
    return fault_of(fd) == 'e' ? fail(EIO) : REAL(ftruncate)(fd, size);
}

int rename(const char *from, const char *to)
{
    return fault_at(from) == 'e' ? fail(EIO) : REAL(rename)(from, to);
}

int remove(const char *path)
{
    char sign[PATH_MAX + 16];
    while (fault_at(path) == 'r' && access(path, F_OK) == 0) {
        snprintf(sign, sizeof sign, "%s.fault.waits", name);
        REAL(mkdir)(sign, 0700);
        usleep(10000);
    }
    return fault_at(path) == 'e' ? fail(EIO) : REAL(remove)(path);
}

int mkdir(const char *path, mode_t mode)
{
    char fault = access(path, F_OK) ? fault_at(path) : 0;
    return fault == 'e' ? fail(EIO) : fault == 'f' ? fail(ENOSPC) : REAL(mkdir)(path, mode);
}

int statvfs(const char *path, struct statvfs *status)
{
    char below[PATH_MAX];
    int result = REAL(statvfs)(path, status);
    snprintf(below, sizeof below, "%s/x", path);
    char fault = fault_at(below);
    if (fault == 'b') {
        status->f_blocks = bound() / status->f_frsize;
        status->f_bavail = room() / status->f_frsize;
    }
    if (fault == 'i') {
        status->f_files = 100000;
        status->f_favail = 10;
    }
    if (fault == 'z')
        status->f_blocks = status->f_bavail = 0;
    if (fault == 'l')
        status->f_bavail = (1 << 20) / status->f_frsize - 1;
    return result;
}

static int sync_fails(int fd)
{
    char path[PATH_MAX];
    path_of(fd, path);
    char fault;
    while ((fault = fault_at(path)) == 'h')
        usleep(10000);
    if (fault == 't')
        usleep(1000 * (unsigned)atoi(word + strlen("tardy")));
    const char *kind = strrchr(path, '.');
    return fault == 'e' || (fault == 's' && kind && strcmp(kind, ".log") == 0);
}

int fdatasync(int fd)
{
    return sync_fails(fd) ? fail(EIO) : REAL(fdatasync)(fd);
}

int fsync(int fd)
{
    return sync_fails(fd) ? fail(EIO) : REAL(fsync)(fd);
}

int syncfs(int fd)
{
    return sync_fails(fd) || fault_of(fd) == 'a' ? fail(EIO) : REAL(syncfs)(fd);
}

int epoll_wait(int fd, struct epoll_event *events, int most, int timeout)
{
    int count = REAL(epoll_wait)(fd, events, most, timeout);
    const char *directory = getenv("BUSY_LOOPS");
    char thread[16];
    if (count >= 0 && directory && prctl(PR_GET_NAME, thread) == 0 && strstr(thread, "cairn-loop-") &&
        fault_at(directory) == 't')
        usleep((useconds_t)strtol(word + strlen("tardy"), NULL, 10) * 1000);
    return count;
}
