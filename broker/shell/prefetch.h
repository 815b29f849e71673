/*
 * prefetch.h - reads segment files into the page cache on background threads.
 *
 * WHY. A consumer that reads old records alternates with the disk: the disk is idle while the consumer
 * processes a response, and the consumer is idle while the disk reads the next one. So when a range of a file
 * is sent after a page cache miss, the same number of bytes after it is read in the background. That goes on
 * while the reader stays within what was prefetched, and ends at the end of the file.
 *
 * LIMITS. A file is prefetched at most one fetch, and at most PREFETCH_BYTES_MAX, ahead of its reader. It has
 * at most two jobs at a time. Of several readers of one file, the last one that missed the cache is followed.
 *
 * OWNER: the open file. THREAD: any; a race can only cause a redundant or a missing prefetch.
 */
#ifndef BROKER_SHELL_PREFETCH_H
#define BROKER_SHELL_PREFETCH_H

#include "common/env.h"

#include <stdatomic.h>

enum { PREFETCH_BYTES_MIN = 256 << 10, PREFETCH_BYTES_MAX = 32 << 20 };

struct job_pool;

struct prefetch {
    _Atomic int64_t pos, end; /* The reader's last position, and the end of what was prefetched for it. */
    atomic_int job_count;
    atomic_bool missed; /* A probe has found a page of the file missing from the page cache. */
};

struct prefetch *shell_file_prefetch(struct file *file); /* In files.c. */

/* Call before `size` bytes at `pos` are sent, on the thread of the loop that owns `pool`. Does not block. */
void prefetch_on_send(struct job_pool *pool, struct file *file, int64_t pos, size_t size);

/* Blocks until the range is in the page cache. Returns 0 or an errno: ENODATA if the file is shorter. */
int prefetch_range(struct file *file, int64_t pos, size_t size);

#endif
