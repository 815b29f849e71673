/* config_file.h - reading a properties file that a user names. */
#ifndef BROKER_SHELL_CONFIG_FILE_H
#define BROKER_SHELL_CONFIG_FILE_H

#include "common/buf.h"
#include "common/err.h"

/*
 * Appends the file's bytes, at most 16 MiB, to the empty `text`. It may be a pipe, as in `<(envsubst <
 * FILE)`. On an error, also if it is not text, `why` gets the path, the cause and the cure.
 */
NODISCARD enum err config_file_read(const char *path, struct buf *text, struct buf *why);

#endif
