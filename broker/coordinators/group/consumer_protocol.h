/*
 * consumer_protocol.h - what consumers of a classic group tell each other through its coordinator.
 *
 * Each is a version and a message. A version from the future begins like the last one that we know.
 */
#ifndef BROKER_GROUP_CONSUMER_PROTOCOL_H
#define BROKER_GROUP_CONSUMER_PROTOCOL_H

#include "messages.h"

/* NULL: it cannot be read. What they yield points into `bytes`. */
const struct consumer_protocol_subscription *consumer_subscription_read(struct bytes bytes,
                                                                        struct arena *arena);
const struct consumer_protocol_assignment *consumer_assignment_read(struct bytes bytes, struct arena *arena);

#endif
