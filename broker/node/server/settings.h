/*
 * settings.h - where a node's configs come from: its file, its environment and its command line.
 *
 * The later wins: the image's own file, the user's file, variables, --override. See docs/start/containers.md.
 */
#ifndef BROKER_SERVER_SETTINGS_H
#define BROKER_SERVER_SETTINGS_H

#include "common/config.h"
#include "common/logger.h"

/* `argv` holds the arguments of `cairn server`. On an error `why` says what is wrong, and where. */
enum err read_settings(struct config *config, int argc, char **argv, struct buf *why);
/* Logs what read_settings() ignored or had to decide. */
void settings_log_warnings(const struct logger *logger);
/* Whether read_settings() found `listeners` anywhere but among the image's defaults. */
bool settings_has_own_listeners(void);

/* The configs of a node that is running with the file `path` and with this process's variables. */
NODISCARD enum err settings_of_running_node(struct config *config, const char *path, struct buf *why);

#endif
