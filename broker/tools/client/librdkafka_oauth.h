/* librdkafka_oauth.h - librdkafka's keys for OAUTHBEARER, as those of Kafka's Java clients; see librdkafka.h.
 */
#ifndef BROKER_CLIENT_LIBRDKAFKA_OAUTH_H
#define BROKER_CLIENT_LIBRDKAFKA_OAUTH_H

#include "broker/tools/client/librdkafka.h"

bool librdkafka_oauth_knows(const char *name);
/* Fills in sasl.jaas.config, if `config` has none and such keys are set. */
NODISCARD enum err librdkafka_apply_oauth(const struct librdkafka_keys *keys, struct config *config,
                                          struct buf *why);

#endif
