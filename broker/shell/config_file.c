/* config_file.c - see config_file.h. */
#define _GNU_SOURCE
#include "broker/shell/config_file.h"

#include "common/encoding.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum { FILE_SIZE_MAX = 16 * 1024 * 1024, CHUNK_SIZE = 16 * 1024 };

/* Returns 0 or an errno. */
static int read_all(int fd, struct buf *text)
{
    while (text->size <= FILE_SIZE_MAX) {
        buf_reserve(text, CHUNK_SIZE);
        ssize_t size = read(fd, text->data + text->size, CHUNK_SIZE);
        if (size == 0)
            return 0;
        if (size < 0 && errno != EINTR)
            return errno;
        text->size += size > 0 ? (size_t)size : 0;
    }
    return EFBIG;
}

static const char *cure_for(int error)
{
    switch (error) {
    case EISDIR: return "; name the properties file in it (Docker mounts a missing file as a directory)";
    case EFBIG: return "; a properties file has at most 16 MiB, so check the path";
    case EACCES: return "; make it readable for the user that runs cairn";
    case ENOENT: return "; check the path";
    default: return "";
    }
}

enum err config_file_read(const char *path, struct buf *text, struct buf *why)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int error = fd < 0 ? errno : read_all(fd, text);
    if (fd >= 0)
        close(fd);
    if (error) {
        buf_printf(why, "%s: %s%s", path, strerror(error), cure_for(error));
        return ERR_IO;
    }
    struct buf cause = {0};
    enum err err = encoding_check((struct str){(const char *)text->data, (int32_t)text->size}, &cause);
    if (err)
        buf_printf(why, "%s: %.*s", path, (int)cause.size, (char *)cause.data);
    buf_free(&cause);
    return err;
}
