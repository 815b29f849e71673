/*
 * last_write.h - each thread's copy of the last small write that it made.
 *
 * WHY. Followers and waiting consumers read a batch right after its append, on the same thread. The copy
 * saves each of them a system call.
 *
 * A copy is valid while the thread and the file name each other. So it ends with the thread's next write,
 * with any thread's change through the same handle, and with the handle. It also ends with the loop's
 * iteration, so that a later reader, such as a verification, sees what the file has.
 *
 * THREAD: any.
 */
#ifndef BROKER_SHELL_LAST_WRITE_H
#define BROKER_SHELL_LAST_WRITE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { LAST_WRITE_BYTES_MAX = 2048 };

/* Part of a file's handle. It starts as zeros. */
struct last_write {
    const struct write_copy *copy;
};

void last_write_forget(struct last_write *file); /* Call it before the file changes. */
void last_write_keep(struct last_write *file, int64_t pos, const void *data, size_t size);
void last_write_expire(void); /* At the end of each iteration. */

/* Returns false unless this thread's copy has all of these bytes. */
bool last_write_read(const struct last_write *file, int64_t pos, void *data, size_t size);

#endif
