/*
 * file_modes.h - which of the files that Cairn writes may hold credentials, and are for their owner alone.
 *
 * The path decides, so that a node and every command agree, and a temporary file is like the final one.
 */
#ifndef BROKER_SHELL_FILE_MODES_H
#define BROKER_SHELL_FILE_MODES_H

#include "broker/metadata/image.h"

#include <sys/types.h>

static inline bool path_holds_credentials(const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash ? slash : path;
    bool is_metadata = strstr(path, "/" METADATA_TOPIC "-0") || strstr(name, "bootstrap.checkpoint");
    bool is_checkpoint = strstr(path, "/checkpoints/") && strstr(name, ".metadata");

    return is_metadata || is_checkpoint || strstr(name, ".plan") || strstr(name, "server.properties");
}

static inline mode_t file_mode_for(const char *path)
{
    return path_holds_credentials(path) ? 0600 : 0644;
}

#endif
