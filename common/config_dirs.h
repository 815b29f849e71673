/*
 * config_dirs.h - which directories a node's configs name for its data.
 *
 * Unlike in Kafka there is no default, because Kafka's is in /tmp, which a reboot may empty.
 */
#ifndef COMMON_CONFIG_DIRS_H
#define COMMON_CONFIG_DIRS_H

#include "common/config.h"

#define KAFKA_DEFAULT_LOG_DIR "/tmp/kafka-logs"

#define NO_LOG_DIRS_TEXT                                                                                     \
    "log.dirs is not set. Set it to a directory on a persistent disk, such as /var/lib/cairn. If this node " \
    "has run without it, its data is in " KAFKA_DEFAULT_LOG_DIR ": first move that there, or set "           \
    "log.dirs=" KAFKA_DEFAULT_LOG_DIR

/* A list: log.dirs, or log.dir, or the metadata.log.dir of a node that is no broker. NULL: there is none. */
const char *config_log_dirs(const struct config *config);

#endif
