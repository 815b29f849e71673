/* journal_file.c - see journal_file.h. */
#define _GNU_SOURCE
#include "broker/shell/journal_file.h"

#include "broker/shell/dir_tasks.h"
#include "broker/shell/file_cache.h"
#include "broker/shell/shell.h"
#include "common/mem.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

struct journal_file {
    struct file file;
    int fd;
    pthread_mutex_t sync_lock;
    bool has_sync_failed;
    char dir[]; /* That it is in. */
};

static int fd_of(struct file *file)
{
    return container_of(file, struct journal_file, file)->fd;
}

/* A device with larger blocks refuses a direct write, and then the page cache has to serve. */
static enum err write_blocks(struct file *file, int64_t pos, const void *data, size_t size)
{
    int fd = fd_of(file);
    for (size_t done = 0; done < size;) {
        ssize_t part = pwrite(fd, (const char *)data + done, size - done, pos + (int64_t)done);
        if (part >= 0)
            done += (size_t)part;
        else if (errno == EINVAL && (fcntl(fd, F_GETFL) & O_DIRECT) && fcntl(fd, F_SETFL, 0) == 0)
            continue;
        else if (errno != EINTR)
            return shell_file_error(errno);
    }
    return OK;
}

static enum err sync_nothing(struct file *file)
{
    (void)file;
    return OK;
}

/* Linux reports a write error once for each descriptor, so of two syncs at once only one would fail. */
static enum err sync_file_system(struct file *file)
{
    struct journal_file *self = container_of(file, struct journal_file, file);
    dir_tasks_await_below(self->dir); /* A new segment may still lack its name. */

    pthread_mutex_lock(&self->sync_lock);
    bool has_failed = self->has_sync_failed || syncfs(self->fd) != 0;
    self->has_sync_failed = has_failed;
    pthread_mutex_unlock(&self->sync_lock);

    return has_failed ? ERR_IO : OK;
}

static void close_file(struct file *file)
{
    struct journal_file *self = container_of(file, struct journal_file, file);
    pthread_mutex_destroy(&self->sync_lock);
    close(self->fd);
    mem_free(self);
}

/* FUSE and most network file systems return from syncfs(2) before the data is on a disk. */
static bool can_sync_all(int fd)
{
    static const uint32_t types[] = {
        0xef53,     /* ext4 */
        0x58465342, /* XFS */
        0x9123683e, /* Btrfs */
        0xf2f52010, /* F2FS */
        0x2fc12fc1, /* ZFS */
        0x794c7630, /* overlayfs */
        0x01021994, /* tmpfs */
    };
    struct statfs status;
    if (fstatfs(fd, &status))
        return false;

    for (size_t i = 0; i < countof(types); i++)
        if ((uint32_t)status.f_type == types[i])
            return true;
    return false;
}

enum err journal_file_open(const char *path, struct file **file)
{
    static const struct file_ops ops = {
        .write = write_blocks, .sync = sync_nothing, .sync_all = sync_file_system, .close = close_file};

    int fd = file_cache_open_briefly(path, O_WRONLY | O_CREAT | O_TRUNC | O_DSYNC);
    if (fd < 0)
        return shell_file_error(errno);
    if (!can_sync_all(fd)) {
        close(fd);
        return ERR_UNSUPPORTED;
    }

    (void)fcntl(fd, F_SETFL, O_DIRECT);
    size_t dir_size = (size_t)(strrchr(path, '/') - path);
    struct journal_file *opened = mem_alloc(sizeof *opened + dir_size + 1);
    *opened = (struct journal_file){.file = {.ops = &ops, .refs = 1}, .fd = fd};
    memcpy(opened->dir, path, dir_size);
    opened->dir[dir_size] = 0;
    pthread_mutex_init(&opened->sync_lock, NULL);
    *file = &opened->file;
    return OK;
}
