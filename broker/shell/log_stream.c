/* log_stream.c - see log_stream.h. */
#define _GNU_SOURCE
#include "broker/shell/log_stream.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* Opening the master side of a pseudo-terminal again would create another terminal. */
static bool can_reopen(mode_t mode)
{
    unsigned number;
    return S_ISFIFO(mode) || (isatty(STDOUT_FILENO) && ioctl(STDOUT_FILENO, TIOCGPTN, &number) != 0);
}

static void open_stream(struct log_stream *stream)
{
    struct stat status;
    *stream = (struct log_stream){.type = LOG_STREAM_SHARED, .fd = STDOUT_FILENO};
    if (fstat(STDOUT_FILENO, &status) != 0)
        return;

    if (S_ISREG(status.st_mode)) {
        stream->type = LOG_STREAM_FILE;
    } else if (S_ISSOCK(status.st_mode)) {
        stream->type = LOG_STREAM_SOCKET;
    } else if (can_reopen(status.st_mode)) {
        int fd = open("/proc/self/fd/1", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
        if (fd >= 0)
            *stream = (struct log_stream){.type = LOG_STREAM_REOPENED, .fd = fd};
    }
}

static ssize_t write_some(const struct log_stream *stream, const char *data, size_t size)
{
    if (stream->type == LOG_STREAM_SOCKET)
        return send(stream->fd, data, size, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (stream->type != LOG_STREAM_SHARED)
        return write(stream->fd, data, size);

    int flags = fcntl(stream->fd, F_GETFL);
    if (flags < 0 || fcntl(stream->fd, F_SETFL, flags | O_NONBLOCK) != 0)
        return -1;

    ssize_t written = write(stream->fd, data, size);
    int error = errno;
    fcntl(stream->fd, F_SETFL, flags);
    errno = error;
    return written;
}

static off_t file_size(const struct log_stream *stream)
{
    struct stat status;
    return stream->type == LOG_STREAM_FILE && fstat(stream->fd, &status) == 0 ? status.st_size : 0;
}

bool log_stream_write(struct log_stream *stream, const char *line, size_t size)
{
    if (stream->type == LOG_STREAM_UNOPENED)
        open_stream(stream);

    /* A file that was truncated to free its disk has lost the first part of the line. */
    if (stream->written && file_size(stream) < stream->file_size)
        stream->written = 0;

    while (stream->written < size) {
        ssize_t written = write_some(stream, line + stream->written, size - stream->written);
        if (written <= 0) {
            stream->failed = written == 0 || (errno != EAGAIN && errno != EINTR);
            stream->file_size = file_size(stream);
            return false;
        }
        stream->written += (size_t)written;
    }

    stream->written = 0;
    stream->failed = false;
    return true;
}

void log_stream_wait(const struct log_stream *stream, int ms)
{
    /* No event announces the end of an error such as a full disk. */
    struct pollfd out = {.fd = stream->failed ? -1 : stream->fd, .events = POLLOUT};
    poll(&out, 1, ms);
}

void log_stream_make_room(struct log_stream *stream)
{
    enum { MORE_BYTES = 64 * 1024 };

    if (stream->type == LOG_STREAM_FILE) {
        off_t line_start = stream->file_size - (off_t)stream->written;
        bool ends_file = stream->written && file_size(stream) == stream->file_size;
        if (ends_file && ftruncate(stream->fd, line_start) == 0) {
            lseek(stream->fd, line_start, SEEK_SET);
            stream->written = 0;
        }
    } else if (stream->type == LOG_STREAM_SOCKET) {
        int size = 0;
        socklen_t length = sizeof size;
        getsockopt(stream->fd, SOL_SOCKET, SO_SNDBUF, &size, &length);
        size = size / 2 + MORE_BYTES; /* Linux doubles the value that is set. */
        setsockopt(stream->fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof size);
    } else {
        fcntl(stream->fd, F_SETPIPE_SZ, fcntl(stream->fd, F_GETPIPE_SZ) + MORE_BYTES);
    }
}
