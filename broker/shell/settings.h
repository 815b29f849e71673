/* settings.h - where a node's configs come from: its file, its environment and its command line. */
#ifndef BROKER_SHELL_SETTINGS_H
#define BROKER_SHELL_SETTINGS_H

#include "common/config.h"

/* `argv` holds the arguments of `cairn server`. On an error `why` says what is wrong, and where. */
enum err read_settings(struct config *config, int argc, char **argv, struct buf *why);

#endif
