/* shared_memory.c - see shared_memory.h. */
#include "broker/shell/shared_memory.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { PATH_TEXT = 64 };

static const char *path_of(struct uuid name, char path[PATH_TEXT])
{
    char text[UUID_TEXT];
    (void)snprintf(path, PATH_TEXT, "/dev/shm/cairn-%u-%s", (unsigned)geteuid(), uuid_print(name, text));
    return path;
}

/* Any user may create files there. A file on a disk would outlive a reboot, with any of its contents. */
static bool is_usable(int fd, struct stat *status)
{
    struct statfs system;
    if (fstat(fd, status) != 0 || fstatfs(fd, &system) != 0 || system.f_type != TMPFS_MAGIC)
        return false;

    return S_ISREG(status->st_mode) && status->st_uid == geteuid() && status->st_nlink == 1 &&
           (status->st_mode & (S_IRWXG | S_IRWXO)) == 0 && status->st_size <= KEPT_MEMORY_SIZE_MAX;
}

/* The mapping keeps the lock after the descriptor is closed. */
static void *map_locked(int fd)
{
    if (flock(fd, LOCK_EX | LOCK_NB) != 0)
        return NULL;

    void *data = mmap(NULL, KEPT_MEMORY_SIZE_MAX, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    return data == MAP_FAILED ? NULL : data;
}

/* Pages are allocated ahead, since a store to a missing one in a full file system would be a SIGBUS. */
static bool grow_file(int fd, size_t size, struct kept_memory *memory)
{
    struct stat status;
    if (!is_usable(fd, &status) || (size_t)status.st_size < memory->size)
        return false;

    if ((size_t)status.st_size > size)
        size = (size_t)status.st_size;
    if (posix_fallocate(fd, 0, (off_t)size) != 0)
        return false;

    void *data = memory->data ? memory->data : map_locked(fd);
    if (data)
        *memory = (struct kept_memory){data, size};
    return data != NULL;
}

static bool grow(struct env *env, struct uuid name, size_t size, struct kept_memory *memory)
{
    (void)env;
    char path[PATH_TEXT];
    if (size > KEPT_MEMORY_SIZE_MAX)
        return false;

    int flags = O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | (memory->data ? 0 : O_CREAT);
    int fd = open(path_of(name, path), flags, S_IRUSR | S_IWUSR);
    if (fd < 0)
        return false;

    bool has_grown = grow_file(fd, size, memory);
    close(fd);
    return has_grown;
}

static void remove_file(struct env *env, struct uuid name)
{
    (void)env;
    char path[PATH_TEXT];
    (void)unlink(path_of(name, path));
}

const struct kept_memory_ops shared_memory_ops = {grow, remove_file};
