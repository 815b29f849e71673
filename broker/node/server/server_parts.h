/* server_parts.h - the parts of `cairn server` that only the files of this folder call. */
#ifndef BROKER_SERVER_SERVER_PARTS_H
#define BROKER_SERVER_SERVER_PARTS_H

#include "broker/base/net/admission.h"
#include "broker/core/cluster/dirs.h"
#include "broker/shell/shell.h"
#include "common/logger.h"

/* ---- exit.c ---- */

_Noreturn void server_exit(int status);

/* ---- hosts.c ---- */

struct hosts;

struct hosts *hosts_new(struct shell *shell, struct admission *admission);
void hosts_settle(struct hosts *hosts); /* At the end of each turn: has the setting changed? */

/* ---- log4j.c ---- */

bool log4j_level_parse(struct str text, enum log_level *level);
/* "NAME=LEVEL,..." or NULL. What has no effect is named in the log, and stops no start. */
void log4j_set_loggers(struct logger *logger, const char *list);

/* ---- private_files.c ---- */

/* Gives Cairn's own files the modes of shell/file_modes.h: an older release or a copy may have left others.
 */
void private_files_restrict(const struct log_dirs *log_dirs);
/* The operator's files get only a warning. `config_path` NULL: the node has no config file. */
void private_files_log_warnings(const struct runtime *runtime, const char *config_path);

#endif
