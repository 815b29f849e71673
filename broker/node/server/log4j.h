/*
 * log4j.h - how much is told, as the variables of the JVM's images say it: by Log4j's levels, and for
 * Kafka's packages.
 */
#ifndef BROKER_SERVER_LOG4J_H
#define BROKER_SERVER_LOG4J_H

#include "common/logger.h"
#include "common/str.h"

bool log4j_level_parse(struct str text, enum log_level *level);
/* "NAME=LEVEL,..." or NULL. What has no effect is named in the log, and stops no start. */
void log4j_set_loggers(struct logger *logger, const char *list);

#endif
