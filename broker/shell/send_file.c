/* send_file.c - part of a file to a socket: by sendfile(), or by a copy where the file system has none. */
#include "broker/shell/file_cache.h"

#include "common/minmax.h"

#include <errno.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <unistd.h>

enum { COPY_BYTES = 64 * 1024 };

/* What the socket does not take is read again by the next call. */
static ssize_t copy(int socket, int fd, int64_t pos, size_t size)
{
    char chunk[COPY_BYTES];
    size_t done = 0;
    while (done < size) {
        size_t wanted = min_of(size - done, sizeof chunk);
        ssize_t got = pread(fd, chunk, wanted, pos + (int64_t)done);
        ssize_t sent = got > 0 ? send(socket, chunk, (size_t)got, MSG_NOSIGNAL) : got;
        if (sent <= 0)
            return done ? (ssize_t)done : sent;
        done += (size_t)sent;
        if (sent < got)
            break;
    }
    return (ssize_t)done;
}

ssize_t send_file(int socket, struct cached_file *file, int64_t pos, size_t size)
{
    off_t offset = pos;
    int fd = file_cache_acquire(file);
    if (fd < 0)
        return -1;
    ssize_t sent = sendfile(socket, fd, &offset, size);
    /* Some FUSE and network file systems cannot, and a sandbox may not let it. */
    if (sent < 0 && (errno == EINVAL || errno == ENOSYS || errno == EOPNOTSUPP || errno == EPERM))
        sent = copy(socket, fd, pos, size);
    file_cache_release(file);
    return sent;
}
