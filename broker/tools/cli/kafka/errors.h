/*
 * errors.h - Kafka's errors as its Java tools print them: by the name of their exception.
 */
#ifndef BROKER_CLI_KAFKA_ERRORS_H
#define BROKER_CLI_KAFKA_ERRORS_H

#include "common/arena.h"

/* "org.apache.kafka.common.errors.GroupIdNotFoundException: MESSAGE"; without a message, the error's name. */
struct str exception_text(struct arena *arena, int16_t error, struct str message);

#endif
