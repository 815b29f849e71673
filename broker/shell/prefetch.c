/* prefetch.c - see prefetch.h. */
#define _GNU_SOURCE
#include "broker/shell/prefetch.h"

#include "broker/shell/file_cache.h"
#include "broker/shell/shell.h"
#include "common/mem.h"
#include "common/minmax.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PAGE = 4096, JOBS_MAX = 2 };

struct prefetch_job {
    struct job job; /* First. */
    struct file *file;
    int64_t pos;
    size_t size;
};

/*
 * Sending to /dev/null copies nothing, and the kernel treats it as a sequential read, for which it allocates
 * large folios. readahead(2) allocates single pages, which cost more to read and to send. Returns how many
 * bytes are in the page cache.
 */
static size_t send_to_null(int fd, int64_t pos, size_t size)
{
    int null = open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (null < 0)
        return 0;
    struct stat status;
    off_t offset = pos;
    bool is_device = fstat(null, &status) == 0 && S_ISCHR(status.st_mode);
    ssize_t sent = is_device ? sendfile(null, fd, &offset, size) : 0;
    close(null);
    return sent > 0 ? (size_t)sent : 0;
}

/* Reads one byte of each page, and the last byte. */
static int touch_pages(int fd, int64_t pos, int64_t last)
{
    for (int64_t at = pos; at < last + PAGE; at += PAGE) {
        char byte;
        ssize_t got = pread(fd, &byte, 1, min_of(at, last));
        if (got != 1)
            return got < 0 ? errno : ENODATA;
    }
    return 0;
}

int prefetch_range(struct file *file, int64_t pos, size_t size)
{
    verify(size > 0);
    int fd = file_cache_acquire(shell_file_cached(file));
    if (fd < 0)
        return errno;
    size_t done = send_to_null(fd, pos, size);
    if (done < size)
        readahead(fd, pos + (int64_t)done, size - done);
    int error = touch_pages(fd, pos + (int64_t)done, pos + (int64_t)size - 1);
    file_cache_release(shell_file_cached(file));
    return error;
}

/* An error is left to the reader, which gets it when it reaches that range. */
static void work(struct job *job)
{
    struct prefetch_job *self = (struct prefetch_job *)(void *)job;
    prefetch_range(self->file, self->pos, self->size);
}

static void on_done(struct job *job)
{
    struct prefetch_job *self = (struct prefetch_job *)(void *)job;
    int running = atomic_fetch_sub(&shell_file_prefetch(self->file)->job_count, 1);
    verify(running > 0);
    file_unref(self->file);
    mem_free(self);
}

void prefetch_on_send(struct job_pool *pool, struct file *file, int64_t pos, size_t size)
{
    struct prefetch *prefetch = shell_file_prefetch(file);
    int64_t prefetched_end = prefetch->end;
    bool continues = pos >= prefetch->pos && pos < prefetched_end;
    bool missed = prefetch->missed && atomic_exchange(&prefetch->missed, false);
    if (!continues && !missed)
        return;
    int64_t from = continues ? prefetched_end : pos;
    int64_t end = pos + (size < PREFETCH_BYTES_MAX / 2 ? 2 * (int64_t)size : PREFETCH_BYTES_MAX);
    struct stat status;
    if (end - from < PREFETCH_BYTES_MIN || prefetch->job_count >= JOBS_MAX ||
        file_cache_stat(shell_file_cached(file), &status))
        return;
    end = min_of(end, status.st_size);
    if (end - from < PREFETCH_BYTES_MIN)
        return;
    prefetch->pos = pos;
    prefetch->end = end;
    prefetch->job_count++;
    /* One queue for each device, apart from the reads that a response is waiting for. */
    const void *lane = (const void *)~(uintptr_t)status.st_dev; /* NOLINT(performance-no-int-to-ptr) */
    struct prefetch_job *self = mem_alloc(sizeof *self);
    *self = (struct prefetch_job){.job = {.work = work, .done = on_done, .lane = lane},
                                  .file = file_ref(file),
                                  .pos = from,
                                  .size = (size_t)(end - from)};
    job_pool_submit(pool, &self->job);
}
