/*
 * dead_letters.h - whether a topic can take a share group's dead letters (KIP-1191).
 *
 * The writer, the controller that sets the config, and `doctor` ask the same rules. Each result is a clause
 * about the topic, such as "it does not exist", or NULL if the topic passes.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_DEAD_LETTERS_H
#define BROKER_METADATA_DEAD_LETTERS_H

#include "broker/base/metadata/settings.h"

#define DLQ_TOPIC_NAME "errors.deadletterqueue.topic.name"
#define DLQ_TOPIC_ENABLE "errors.deadletterqueue.group.enable"

enum { SHARE_VERSION_DLQ = 2 };

/* Why no broker may write dead letters to it now. A missing topic passes if the broker may create it. */
const char *dead_letter_topic_refusal(const struct settings *settings, struct str name);

/* Why it is not to be relied on. A mirrored topic passes: a standby needs it only after its promotion. */
const char *dead_letter_topic_fault(const struct settings *settings, struct str name);

#endif
