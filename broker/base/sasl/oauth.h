/*
 * oauth.h - SASL/OAUTHBEARER: both providers (provider.h), and what their files share.
 *
 *     oauth_server.c     checks tokens, with the keys of a JWKS endpoint
 *     oauth_client.c     logs in, with a token from a token endpoint
 *     oauth_unsecured.c  writes unsecured tokens
 *     oauth_settings.c   reads configs and JAAS options
 *     oauth_unverified.c decides what holds without an expected issuer or audience
 *     oauth_cache.c      keeps keys and tokens fresh
 *     groups_claim.h     reads a token's groups
 *     strimzi.h          Strimzi's validator
 *     oauth_message.c, jwt.c, jwt_keys.c   the formats
 *
 * SPEC: RFC 7628, KIP-255, KIP-768.
 */
#ifndef BROKER_SASL_OAUTH_H
#define BROKER_SASL_OAUTH_H

#include "broker/base/sasl/provider.h"
#include "broker/base/sasl/strimzi.h"
#include "common/arena.h"
#include "common/map.h"

#define OAUTH_PACKAGE "org.apache.kafka.common.security.oauthbearer."
#define OAUTH_JWKS_URL "sasl.oauthbearer.jwks.endpoint.url"
#define OAUTH_TOKEN_URL "sasl.oauthbearer.token.endpoint.url"
#define OAUTH_VALIDATOR_ADVICE                                                                \
    "set listener.name.NAME.oauthbearer.sasl.server.callback.handler.class to " OAUTH_PACKAGE \
    "OAuthBearerValidatorCallbackHandler with " OAUTH_JWKS_URL ", or to " STRIMZI_VALIDATOR   \
    " with the JAAS option " STRIMZI_JWKS_URL

sasl_provider_open oauth_server_open, oauth_client_open;

/* ---- oauth_settings.c ---- */

/* Trimmed copies. NULL: it is not set, or blank. */
const char *oauth_setting(const struct sasl_provider_args *args, const char *name, struct arena *arena);
const char *oauth_option(const struct sasl_provider_args *args, const char *name, struct arena *arena);
/* A config that is not set, or negative, counts as `fallback`. */
int64_t oauth_number(const struct sasl_provider_args *args, const char *name, int64_t fallback);
/* Is it this class of OAUTH_PACKAGE, or of its subpackage "secured" as before Kafka 3.4? */
bool oauth_class_is(const char *class, const char *name);
/* What to do about an OAuth callback handler that Cairn lacks. NULL: the config is about something else. */
const char *oauth_class_advice(const char *key, const char *value);
bool oauth_option_is_read(struct str name); /* Does either provider read this JAAS option? */
void oauth_warn_of_options(const struct sasl_provider_args *args); /* Logs the others. */

/*
 * Must this broker config come from the node's own files, never from a request? It must if it names a URL or
 * a file that OAUTHBEARER reads, or turns on unsecured tokens. `for_strimzi`: that validator may read it.
 */
bool oauth_config_is_local(struct str key, struct str value, bool for_strimzi);
#define OAUTH_LOCAL_ONLY                                                                                 \
    "the URLs and files of OAUTHBEARER, and its unsecured tokens, cannot be dynamic configs; set it in " \
    "server.properties"

/* ---- oauth_unverified.c ---- */

struct jwt_rules;

/*
 * Applies sasl.oauthbearer.allow.unverified.* where `rules` have no issuer or no audiences, and logs a
 * warning for each. ERR_INVALID: such a config is false, or the issuer's is not set.
 */
NODISCARD enum err oauth_review_unverified(const struct sasl_provider_args *args, struct arena *arena,
                                           struct jwt_rules *rules, struct buf *why);

/* ---- oauth_unsecured.c ---- */

/* Appends a token from the JAAS options unsecuredLogin*, issued at `now_ms` since 1970. */
NODISCARD enum err oauth_unsecured_token(const struct map *options, int64_t now_ms, struct buf *token,
                                         struct buf *why);

#endif
