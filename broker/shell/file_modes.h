/*
 * file_modes.h - who may read the files that Cairn writes: their owner, and nobody else by default.
 *
 * The operator shares a directory by giving its group access, and either taking that of other users or
 * setting the setgid bit, as Kubernetes' fsGroup does. What is created in it is then open to the group too,
 * within the umask, except for files with credentials. Nothing is ever open to all users.
 *
 * The path decides, so that a node and every command agree, and a temporary file is like the final one.
 */
#ifndef BROKER_SHELL_FILE_MODES_H
#define BROKER_SHELL_FILE_MODES_H

#include "common/env.h"

#include <sys/types.h>

mode_t file_mode_for(const char *path);
mode_t file_mode_for_dir(const char *path);

/*
 * Creates a data directory or a store, or closes an existing one that is open to all users. Of a directory
 * that this user cannot change, it closes the entries instead. Only a failure to create it is an error.
 */
NODISCARD enum err file_modes_make_private_dir(struct disk *disk, const char *path);

#endif
