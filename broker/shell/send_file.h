/* send_file.h - part of a file to a socket: by sendfile(), or by a copy where the file system has none. */
#ifndef BROKER_SHELL_SEND_FILE_H
#define BROKER_SHELL_SEND_FILE_H

#include "broker/shell/file_cache.h"

#include <stdint.h>
#include <sys/types.h>

/* As sendfile(2): how many bytes were sent, 0 at the end of the file, or -1 with errno. */
ssize_t send_file(int socket, struct cached_file *file, int64_t pos, size_t size);

#endif
