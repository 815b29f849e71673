/* files.c - files and directories of Linux; see common/env.h. */
#define _GNU_SOURCE
#include "broker/shell/shell.h"

#include "broker/shell/dir_tasks.h"
#include "broker/shell/file_cache.h"
#include "broker/shell/file_jobs.h"
#include "broker/shell/file_modes.h"
#include "broker/shell/journal_file.h"
#include "broker/shell/last_write.h"
#include "broker/shell/lookup.h"
#include "broker/shell/prefetch.h"
#include "common/mem.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#ifndef RWF_NOWAIT /* musl before 1.2.5. The kernel takes the position as a low and a high word. */
#define RWF_NOWAIT 8
#define preadv2(fd, parts, count, pos, flags) \
    syscall(SYS_preadv2, fd, parts, count, (long)(pos), (long)((pos) >> 32), flags)
#endif

struct shell_file {
    struct file file; /* First. */
    struct cached_file *cached;
    struct prefetch prefetch;
    struct last_write last_write;
};

static enum err kind_of(int error)
{
    switch (error) {
    case ENOENT:
    case ENOTDIR: return ERR_MISSING;
    case ENOSPC:
    case EDQUOT: return ERR_FULL;
    case EMFILE:
    case ENFILE:
    case ENOMEM: return ERR_SCARCE;
    case EEXIST:
    case ENOTEMPTY: return ERR_EXISTS;
    default: return ERR_IO;
    }
}

enum err shell_file_error(int error)
{
    enum err err = kind_of(error);
    if (err == ERR_FULL)
        __atomic_add_fetch(&shell_disk.denials, 1, __ATOMIC_RELAXED);
    return err;
}

struct cached_file *shell_file_cached(struct file *file)
{
    return ((struct shell_file *)(void *)file)->cached;
}

struct prefetch *shell_file_prefetch(struct file *file)
{
    return &((struct shell_file *)(void *)file)->prefetch;
}

static struct last_write *last_write_of(struct file *file)
{
    return &((struct shell_file *)(void *)file)->last_write;
}

static int acquire(struct file *file)
{
    return file_cache_acquire(shell_file_cached(file));
}

static void release(struct file *file)
{
    file_cache_release(shell_file_cached(file));
}

static enum err read_fd(int fd, int64_t pos, void *data, size_t size, size_t *got)
{
    *got = 0;
    while (*got < size) {
        ssize_t part = pread(fd, (char *)data + *got, size - *got, pos + (int64_t)*got);
        if (part == 0)
            break;
        if (part < 0 && errno != EINTR)
            return shell_file_error(errno);
        if (part > 0)
            *got += (size_t)part;
    }
    return OK;
}

static enum err file_read(struct file *file, int64_t pos, void *data, size_t size, size_t *got)
{
    int fd = acquire(file);
    *got = 0;
    if (fd < 0)
        return shell_file_error(errno);
    enum err err = read_fd(fd, pos, data, size, got);
    release(file);
    return err;
}

static enum err file_write(struct file *file, int64_t pos, const void *data, size_t size)
{
    int fd = acquire(file);
    if (fd < 0)
        return shell_file_error(errno);
    enum err err = OK;
    last_write_forget(last_write_of(file));
    for (size_t done = 0; done < size && !err;) {
        ssize_t part = pwrite(fd, (const char *)data + done, size - done, pos + (int64_t)done);
        if (part < 0 && errno != EINTR)
            err = shell_file_error(errno);
        if (part > 0)
            done += (size_t)part;
    }
    if (!err)
        last_write_keep(last_write_of(file), pos, data, size);
    release(file);
    if (!err)
        file_jobs_on_write(file, pos, size);
    return err;
}

static enum err file_truncate(struct file *file, int64_t size)
{
    int fd = acquire(file);
    if (fd < 0)
        return shell_file_error(errno);
    last_write_forget(last_write_of(file));
    enum err err = ftruncate(fd, size) ? shell_file_error(errno) : OK;
    release(file);
    return err;
}

static enum err file_sync(struct file *file)
{
    if (file_cache_sync(shell_file_cached(file)) == 0)
        return OK;
    return kind_of(errno) == ERR_SCARCE ? ERR_SCARCE : ERR_IO;
}

static int64_t file_size(struct file *file)
{
    struct stat status;
    return file_cache_stat(shell_file_cached(file), &status) ? 0 : status.st_size;
}

static int64_t file_changed_ms(struct file *file)
{
    struct stat status;
    return file_cache_stat(shell_file_cached(file), &status)
               ? INT64_MAX
               : status.st_mtim.tv_sec * 1000 + status.st_mtim.tv_nsec / 1000000;
}

static void file_close(struct file *file)
{
    file_jobs_close(shell_file_cached(file));
    mem_free(file);
}

static ssize_t read_without_waiting(struct file *file, int64_t pos, void *data, size_t size)
{
    struct iovec part = {data, size};
    int fd = acquire(file);
    if (fd < 0)
        return -1;
    ssize_t got = preadv2(fd, &part, 1, pos, RWF_NOWAIT);
    release(file);
    return got;
}

static bool file_peek(struct file *file, int64_t pos, void *data, size_t size)
{
    shell_give_way();
    return last_write_read(last_write_of(file), pos, data, size) ||
           read_without_waiting(file, pos, data, size) == (ssize_t)size;
}

static bool file_is_cold(struct file *file, int64_t pos)
{
    char byte;
    bool cold = read_without_waiting(file, pos, &byte, 1) < 0 && errno == EAGAIN;
    if (cold)
        shell_file_prefetch(file)->missed = true;
    return cold;
}

static void file_reserve(struct file *file, int64_t pos, int64_t size)
{
    int fd = acquire(file);
    if (fd < 0)
        return;
    fallocate(fd, FALLOC_FL_KEEP_SIZE, pos, size);
    release(file);
}

enum { PASSING_PAGES = 64 };

/*
 * Which pages from `pos` on are in memory. A read that must not wait cannot tell: it sends for them all the
 * same, and a quick disk has brought them before it looks again. false: this file system does not say.
 */
static bool find_resident(int fd, int64_t pos, size_t size, unsigned char resident[PASSING_PAGES])
{
    void *map = mmap(NULL, size, PROT_READ, MAP_SHARED, fd, pos);
    if (map == MAP_FAILED)
        return false;
    bool told = mincore(map, size, resident) == 0;
    munmap(map, size);
    return told;
}

static void forget_new(int fd, int64_t pos, int64_t page, const unsigned char *resident, int count)
{
    for (int first = 0, end; first < count; first = end + 1) {
        for (end = first; end < count && !(resident[end] & 1);)
            end++;
        if (end > first)
            posix_fadvise(fd, pos + first * page, (end - first) * page, POSIX_FADV_DONTNEED);
    }
}

/* A piece at a time. What of it is in memory stays there, and the rest is read and forgotten again. */
static enum err passing_read(struct file *file, int64_t pos, void *data, size_t size, size_t *got)
{
    const int64_t page = sysconf(_SC_PAGESIZE);
    enum err err = OK;
    bool more = true;
    int fd = acquire(file);
    *got = 0;
    if (fd < 0)
        return shell_file_error(errno);
    posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM); /* Or the kernel reads ahead, and what it brings in stays. */
    while (*got < size && more && !err) {
        unsigned char resident[PASSING_PAGES];
        int64_t at = pos + (int64_t)*got, before = at % page;
        size_t most = (size_t)(PASSING_PAGES * page - before);
        size_t piece = size - *got < most ? size - *got : most, read;
        bool told = find_resident(fd, at - before, piece + (size_t)before, resident);
        err = read_fd(fd, at, (char *)data + *got, piece, &read);
        if (told)
            forget_new(fd, at - before, page, resident, (int)((before + (int64_t)read + page - 1) / page));
        *got += read;
        more = read == piece;
    }
    release(file);
    return err;
}

static bool is_all_resident(int fd, int64_t pos, int64_t end, int64_t page)
{
    unsigned char resident[PASSING_PAGES];
    for (int64_t size; pos < end; pos += size) {
        size = end - pos < PASSING_PAGES * page ? end - pos : PASSING_PAGES * page;
        if (!find_resident(fd, pos, (size_t)size, resident))
            return false;
        for (int64_t i = 0; i * page < size; i++)
            if (!(resident[i] & 1))
                return false;
    }
    return true;
}

/*
 * A page that somebody has read ahead makes the kernel read the next ones, even in a passing file. They count
 * as having been there, and a long read would cache the whole file that way. O_DIRECT ends that chain.
 */
static enum err direct_read(struct file *file, int64_t pos, void *data, size_t size, size_t *got)
{
    const int64_t page = sysconf(_SC_PAGESIZE), before = pos % page;
    int64_t end = pos + (int64_t)size, file_end = file_size(file);
    end = end < file_end ? end : file_end;
    int fd = end > pos ? acquire(file) : -1;
    if (fd < 0)
        return passing_read(file, pos, data, size, got);
    bool is_read = false;
    if (!is_all_resident(fd, pos - before, end, page) && fcntl(fd, F_SETFL, O_DIRECT) == 0) {
        size_t whole = (size_t)((end - pos + before + page - 1) / page * page);
        char *memory = mem_alloc(whole + (size_t)page),
             *aligned = memory + (-(uintptr_t)memory % (size_t)page);
        is_read = pread(fd, aligned, whole, pos - before) >= before + end - pos;
        *got = is_read ? (size_t)(end - pos) : 0;
        memcpy(data, aligned + before, *got);
        mem_free(memory);
        fcntl(fd, F_SETFL, 0);
    }
    release(file);
    return is_read ? OK : passing_read(file, pos, data, size, got);
}

static const struct file_ops file_ops = {file_read,    file_write,      file_truncate, file_sync,
                                         file_size,    file_changed_ms, file_close,    file_peek,
                                         file_reserve, file_is_cold,    NULL,          NULL};
static const struct file_ops passing_ops = {passing_read, file_write,      file_truncate, file_sync,
                                            file_size,    file_changed_ms, file_close,    file_peek,
                                            file_reserve, file_is_cold,    NULL,          NULL};
static const struct file_ops direct_ops = {direct_read,  file_write,      file_truncate, file_sync,
                                           file_size,    file_changed_ms, file_close,    file_peek,
                                           file_reserve, file_is_cold,    NULL,          NULL};

static enum err disk_open(struct disk *disk, const char *path, int flags, struct file **file)
{
    (void)disk;
    dir_tasks_await(path);
    if (flags & FILE_JOURNAL)
        return journal_file_open(path, file);
    int mode = (flags & FILE_READ_ONLY ? O_RDONLY : O_RDWR) | (flags & FILE_CREATE ? O_CREAT : 0);
    struct cached_file *cached = file_cache_open(path, mode);
    if (!cached)
        return shell_file_error(errno);
    int fd = flags & FILE_FRESH ? file_cache_acquire(cached) : -1;
    if (fd >= 0) {
        posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
        file_cache_release(cached);
    }
    struct shell_file *opened = mem_zalloc(sizeof *opened);
    const struct file_ops *ops = flags & FILE_DIRECT    ? &direct_ops
                                 : flags & FILE_PASSING ? &passing_ops
                                                        : &file_ops;
    opened->file = (struct file){.ops = ops, .refs = 1};
    opened->cached = cached;
    *file = &opened->file;
    return OK;
}

static enum err disk_rename(struct disk *disk, const char *from, const char *to)
{
    (void)disk;
    dir_tasks_await(from);
    dir_tasks_await(to);
    return file_jobs_rename(from, to) ? shell_file_error(errno) : OK;
}

/* A file system without hard links fails in many ways, and a copy shows whether the disk is to blame. */
static enum err disk_link(struct disk *disk, const char *from, const char *to)
{
    (void)disk;
    dir_tasks_await(from);
    dir_tasks_await(to);
    return link(from, to) ? ERR_UNSUPPORTED : OK;
}

static enum err disk_remove(struct disk *disk, const char *path)
{
    (void)disk;
    dir_tasks_await(path);
    return file_cache_remove(path) ? shell_file_error(errno) : OK;
}

static enum err disk_make_dir(struct disk *disk, const char *path)
{
    char part[4096];
    (void)disk;
    dir_tasks_await(path);
    snprintf(part, sizeof part, "%s", path);
    if (mkdir(part, file_mode_for_dir(part)) == 0 || errno == EEXIST)
        return OK;
    if (errno != ENOENT)
        return shell_file_error(errno);
    for (char *slash = strchr(part + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(part, 0755) && errno != EEXIST)
            return shell_file_error(errno);
        *slash = '/';
    }
    return mkdir(part, file_mode_for_dir(part)) && errno != EEXIST ? shell_file_error(errno) : OK;
}

static enum err disk_sync_dir(struct disk *disk, const char *path)
{
    (void)disk;
    dir_tasks_await(path);
    int fd = file_cache_open_briefly(path, O_RDONLY | O_DIRECTORY);
    if (fd < 0)
        return shell_file_error(errno);
    int status = fsync(fd);
    close(fd);
    file_cache_refill();
    return status ? ERR_IO : OK;
}

static int no_dots(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

static int by_bytes(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static enum err disk_list(struct disk *disk, const char *path, void (*each)(void *context, const char *name),
                          void *context)
{
    struct dirent **names;
    (void)disk;
    dir_tasks_await(path);
    int count = scandir(path, &names, no_dots, by_bytes);
    while (count < 0 && (errno == EMFILE || errno == ENFILE) && file_cache_make_room(path))
        count = scandir(path, &names, no_dots, by_bytes);
    file_cache_refill();
    if (count < 0)
        return shell_file_error(errno);
    for (int i = 0; i < count; i++) {
        each(context, names[i]->d_name);
        free(names[i]);
    }
    free(names);
    return OK;
}

/* The last ones are for what is no record. Some file systems always say that they have none: a try tells. */
static bool lacks_inodes(const char *path, const struct statvfs *status)
{
    enum { RESERVE = 256 };
    if (status->f_favail >= RESERVE || status->f_favail >= status->f_files / 20)
        return false;
    if (status->f_favail > 0)
        return true;
    int fd = open(path, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    if (fd >= 0)
        close(fd);
    return fd < 0 && errno == ENOSPC;
}

static enum err disk_space(struct disk *disk, const char *path, int64_t *total, int64_t *free_bytes)
{
    struct statvfs status;
    (void)disk;
    if (statvfs(path, &status))
        return shell_file_error(errno);
    if (status.f_blocks == 0) { /* It has no limit, or does not tell: ramfs, some of FUSE. */
        *total = *free_bytes = (int64_t)1 << 50;
        return OK;
    }
    *total = (int64_t)(status.f_blocks * status.f_frsize);
    *free_bytes = lacks_inodes(path, &status) ? 0 : (int64_t)(status.f_bavail * status.f_frsize);
    return OK;
}

static enum err disk_inodes(struct disk *disk, const char *path, int64_t *total, int64_t *free_inodes)
{
    struct statvfs status;
    (void)disk;
    if (statvfs(path, &status))
        return shell_file_error(errno);

    bool always_says_none = status.f_favail == 0 && !lacks_inodes(path, &status);
    if (status.f_files == 0 || status.f_files > INT64_MAX || always_says_none)
        return ERR_UNSUPPORTED;

    *total = (int64_t)status.f_files;
    *free_inodes = (int64_t)status.f_favail;
    return OK;
}

static int64_t disk_device(struct disk *disk, const char *path)
{
    struct stat status;
    (void)disk;
    return stat(path, &status) ? 0 : (int64_t)status.st_dev;
}

static enum err disk_sync_all(struct disk *disk, const char *path)
{
    (void)disk;
    dir_tasks_await_below(path);
    int fd = file_cache_open_briefly(path, O_RDONLY | O_DIRECTORY);
    if (fd < 0)
        return shell_file_error(errno);
    enum err err = syncfs(fd) ? ERR_IO : OK;
    close(fd);
    return err;
}

static enum err disk_hold(struct disk *disk, const char *path, int64_t size)
{
    (void)disk;
    int fd = file_cache_open_briefly(path, O_WRONLY | O_CREAT);
    if (fd < 0)
        return kind_of(errno);
    int error = fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, size) ? errno : 0;
    close(fd);
    return !error                                                     ? OK
           : error == EOPNOTSUPP || error == ENOSYS || error == EFBIG ? ERR_UNSUPPORTED
                                                                      : kind_of(error);
}

static bool disk_lacks(struct disk *disk, const char *path)
{
    (void)disk;
    return access(path, F_OK) && kind_of(errno) == ERR_MISSING;
}

static void disk_defer_task(struct disk *disk, const char *dir, struct disk_task *task)
{
    (void)disk;
    dir_tasks_add(file_jobs_pool(), dir, task);
}

static void disk_finish_tasks(struct disk *disk, const char *dir)
{
    (void)disk;
    dir_tasks_await(dir);
}

static const struct disk_ops disk_ops = {disk_open,       disk_rename,       disk_remove, disk_make_dir,
                                         disk_sync_dir,   disk_list,         disk_space,  disk_sync_all,
                                         disk_hold,       disk_lacks,        disk_device, disk_link,
                                         disk_defer_task, disk_finish_tasks, disk_inodes};
struct disk shell_disk = {.ops = &disk_ops, .may_wait = true};

/* ---- small files that are read at once ---- */

enum err shell_read_text(const char *path, struct buf *text, struct buf *why)
{
    struct file *file;
    enum err err = shell_disk.ops->open(&shell_disk, path, FILE_READ_ONLY, &file);
    if (!err) {
        size_t size = (size_t)file->ops->size(file);
        buf_reserve(text, size + 1);
        err = file->ops->read(file, 0, text->data, size, &text->size);
        file_unref(file);
    }
    if (err)
        buf_printf(why, "%s: %s", path, err == ERR_IO ? strerror(errno) : err_text(err));
    return err;
}

enum err shell_read_config(struct config *config, const char *path, struct buf *why)
{
    struct draft draft = {0};
    enum err err = lookup_draft_file(&draft, path, why);
    if (!err)
        err = providers_settle(&draft, &lookup_world, config, why);
    draft_free(&draft);
    return err;
}
