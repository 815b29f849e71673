/*
 * file_cache.h - a bounded number of file descriptors for any number of open files.
 *
 * WHY. A broker can have more partitions than `ulimit -n`. Storage code holds a handle for as long as it
 * likes; the descriptor behind it is closed when it is the least recently used of too many, and opened again
 * by its path on the next use.
 *
 * A handle behaves like a descriptor all the same, as long as names change through file_cache_rename() and
 * file_cache_remove(): it follows a rename of its file or of the file's own directory, and it keeps a file
 * that is removed or replaced. A path that leads to another inode is never used.
 *
 * LIMITS. Files of the metadata log keep their descriptors. Other files get `open_max`, and `high_max` more
 * of the numbers from `high_fd` on, which clients do not get and other nodes need too. Only a file that a
 * system call is using exceeds that. Removed files keep at most half of `open_max`; beyond that, reading or
 * writing one can fail with ENOENT. A few spare descriptors serve the metadata log and handles that exist
 * already when all others are taken.
 *
 * INVARIANTS (file_cache_check). A handle is in an idle list if and only if it has a descriptor that may be
 * closed and nobody uses it. The counts are those of the handles.
 *
 * THREAD: any. No system call that can wait for a disk is made under the cache's mutex.
 */
#ifndef BROKER_SHELL_FILE_CACHE_H
#define BROKER_SHELL_FILE_CACHE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct file_cache_limits {
    int open_max;
    int high_fd, high_max;
};

struct cached_file;

/* The limits for a process that may have `fds` descriptors, of which clients get those below `client_fds`. */
struct file_cache_limits file_cache_limits_for(int fds, int client_fds);
/* Before the first file is opened. Without it every handle keeps its descriptor. */
void file_cache_start(struct file_cache_limits limits);

/* As open(2), with O_CLOEXEC. NULL: see errno. */
struct cached_file *file_cache_open(const char *path, int flags);
void file_cache_close(struct cached_file *file);
bool file_cache_is_removed(struct cached_file *file); /* Of the metadata log's files it is not known. */

/* Its descriptor, valid until file_cache_release(). -1: see errno, and there is nothing to release. */
int file_cache_acquire(struct cached_file *file);
void file_cache_release(struct cached_file *file); /* Keeps errno. */

/* As fdatasync(2). It also reports a write error that the closing of an earlier descriptor has reported. */
int file_cache_sync(struct cached_file *file);
/* As fstat(2); it needs no free descriptor. */
struct stat;
int file_cache_stat(struct cached_file *file, struct stat *status);

int file_cache_rename(const char *from, const char *to); /* As rename(2). */
int file_cache_remove(const char *path);                 /* As remove(3). */

/* As open(2), for a descriptor that the caller closes at once. Idle files make room for it. */
int file_cache_open_briefly(const char *path, int flags);
void file_cache_refill(void); /* Such a descriptor is closed again: it may have been a spare one. */
/* After EMFILE or ENFILE for `path`: has a descriptor been closed, so that another try makes sense? */
bool file_cache_make_room(const char *path);

/*
 * For a client's socket with a number from `high_fd` on: an idle file gives up a lower one, and `fd` is
 * closed. Returns `fd` itself when files are down to a quarter of `open_max`.
 */
int file_cache_yield_to(int fd);

int file_cache_check(void); /* Verifies the invariants; returns how many descriptors the limits count. */

/* ---- send_file.c ---- */

/* As sendfile(2): how many bytes were sent, 0 at the end of the file, or -1 with errno. */
ssize_t send_file(int socket, struct cached_file *file, int64_t pos, size_t size);

#endif
