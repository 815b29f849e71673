/*
 * librdkafka.h - the keys by which librdkafka and kcat connect, as those of Kafka's Java clients.
 *
 * WHY. One file often serves both kinds of client. Where it says the same thing in both ways, Java's key
 * wins.
 */
#ifndef BROKER_CLIENT_LIBRDKAFKA_H
#define BROKER_CLIENT_LIBRDKAFKA_H

#include "common/config.h"

struct librdkafka_keys { /* All zero at first. */
    struct map values;   /* Name -> char *. */
};

bool librdkafka_knows(const char *name);
void librdkafka_take(struct librdkafka_keys *keys, const char *name, const char *value);
void librdkafka_free(struct librdkafka_keys *keys);

/* Fills in the trust store and the key store, where `config` has none. */
NODISCARD enum err librdkafka_apply_tls(const struct librdkafka_keys *keys, struct config *config,
                                        struct buf *why);
/* Whether enable.ssl.certificate.verification leaves the broker's certificate unchecked. */
bool librdkafka_trusts_all(const struct librdkafka_keys *keys);
/* Fills in sasl.jaas.config, if `config` has none. */
NODISCARD enum err librdkafka_apply_sasl(const struct librdkafka_keys *keys, struct config *config,
                                         struct buf *why);
/* The same for GSSAPI, if a Kerberos config is set: from the keytab, or else from the default ticket cache.
 */
NODISCARD enum err librdkafka_apply_kerberos(const struct librdkafka_keys *keys, struct config *config,
                                             struct buf *why);
const char *librdkafka_mechanism(const struct librdkafka_keys *keys); /* NULL: none is given. */

/* ---- librdkafka_oauth.c ---- */

bool librdkafka_oauth_knows(const char *name);
/* Fills in sasl.jaas.config, if `config` has none and such keys are set. */
NODISCARD enum err librdkafka_apply_oauth(const struct librdkafka_keys *keys, struct config *config,
                                          struct buf *why);

#endif
