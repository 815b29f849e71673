/*
 * jaas.h - names and passwords from a line as Java's login modules have it (sasl.jaas.config):
 *
 *     org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_c="d";
 *
 * Of JAAS there is what Kafka's login modules need: one module, and texts for its options.
 *
 * PURE. Errors never repeat what stands there.
 */
#ifndef BROKER_SASL_JAAS_H
#define BROKER_SASL_JAAS_H

#include "common/buf.h"
#include "common/err.h"
#include "common/map.h"

#define JAAS_PLAIN_MODULE "org.apache.kafka.common.security.plain.PlainLoginModule"
#define JAAS_SCRAM_MODULE "org.apache.kafka.common.security.scram.ScramLoginModule"
#define JAAS_OAUTH_MODULE "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
#define JAAS_KERBEROS_MODULE "com.sun.security.auth.module.Krb5LoginModule"

struct jaas {
    const char *module; /* One of the four above. */
    struct map options; /* Name -> char *. */
};

/* ERR_INVALID: `why` says what is wrong; nothing has to be freed then. */
NODISCARD enum err jaas_parse(struct str text, struct jaas *jaas, struct buf *why);
const char *jaas_option(const struct jaas *jaas, const char *name); /* NULL: it is not there. */
void jaas_free(struct jaas *jaas);
/* Appends a blank and "NAME"="VALUE", escaped so that jaas_parse() returns them unchanged. */
void jaas_put_option(struct buf *out, struct str name, struct str value);

/* The tokens, which a JAAS file has as well. */
const char *jaas_skip(const char *at); /* White space and comments. */
/* A quoted string or a plain word, with a NUL behind it. Returns its end; NULL: there is neither. */
const char *jaas_read_word(const char *at, struct buf *word);
/* Which of the four modules a class is, whatever its package. NULL: none. */
const char *jaas_known_module(const char *class);
bool jaas_is_flag(const char *word); /* "required" and the like. */

#endif
