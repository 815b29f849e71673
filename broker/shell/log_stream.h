/*
 * log_stream.h - writes lines to stdout without waiting for its reader, be it a socket, pipe or terminal.
 *
 * Other processes may share stdout, so it is not left in non-blocking mode.
 *
 * OWNER: log_output.c. THREAD: one at a time.
 */
#ifndef BROKER_SHELL_LOG_STREAM_H
#define BROKER_SHELL_LOG_STREAM_H

#include <stdbool.h>
#include <sys/types.h>

enum log_stream_type {
    LOG_STREAM_UNOPENED,
    LOG_STREAM_FILE,
    LOG_STREAM_SOCKET,
    LOG_STREAM_REOPENED, /* A pipe or terminal with a non-blocking descriptor of this process's own. */
    LOG_STREAM_SHARED,   /* Any other. It is non-blocking only during a write. */
};

struct log_stream { /* It begins as all zero. */
    enum log_stream_type type;
    int fd;
    size_t written;  /* How much of an unfinished line has been written. */
    off_t file_size; /* The size of the file after that part. */
    bool failed;     /* The last write met an error, and not just a slow reader. */
};

/* false: the line is not complete yet, and the next call must pass the same one. */
bool log_stream_write(struct log_stream *stream, const char *line, size_t size);

/* After an incomplete write, waits until another attempt may succeed, for `ms` at most. */
void log_stream_wait(const struct log_stream *stream, int ms);

/* For the last lines of a process: enlarges a pipe or socket, or takes an unfinished line out of a file. */
void log_stream_make_room(struct log_stream *stream);

#endif
