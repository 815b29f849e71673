/* private_files.h - files with credentials that other users can read when a node starts. */
#ifndef BROKER_SERVER_PRIVATE_FILES_H
#define BROKER_SERVER_PRIVATE_FILES_H

#include "broker/core/cluster/dirs.h"

/* Gives Cairn's own files the modes of shell/file_modes.h: an older release or a copy may have left others.
 */
void private_files_restrict(const struct log_dirs *log_dirs);
/* The operator's files get only a warning. `config_path` NULL: the node has no config file. */
void private_files_log_warnings(const struct runtime *runtime, const char *config_path);

#endif
