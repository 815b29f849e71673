/* topics.h - the rules for topics that `cairn` and the HTTP API share. PURE. */
#ifndef BROKER_OPERATIONS_TOPICS_H
#define BROKER_OPERATIONS_TOPICS_H

#include "common/buf.h"

/*
 * Why neither this topic nor its records should be deleted, or NULL. The HTTP API refuses, and `cairn`
 * warns. DeleteTopics and `kafka-topics` do neither, as in Kafka.
 */
const char *topic_deletion_objection(struct str topic);

#endif
