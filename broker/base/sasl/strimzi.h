/*
 * strimzi.h - Strimzi's validator for OAUTHBEARER: its options, and its rules for a token's claims.
 *
 *     strimzi_options.c   the table of all options, and where their values come from
 *     strimzi_settings.c  what the honoured options mean
 *     strimzi_claims.c    the verdict on a token whose signature is valid
 *
 * WHY. A listener that was written for Strimzi must admit the same clients under the same names. So an option
 * is honoured, or has no effect on who logs in, or is an error. oauth_server.c fetches the keys.
 *
 * PURE. No message repeats an option's value. SPEC: strimzi-kafka-oauth, JWTSignatureValidator.
 */
#ifndef BROKER_SASL_STRIMZI_H
#define BROKER_SASL_STRIMZI_H

#include "broker/base/sasl/jwt.h"
#include "broker/base/sasl/oauth_cache.h"
#include "common/arena.h"

#define STRIMZI_PACKAGE "io.strimzi.kafka.oauth."
#define STRIMZI_VALIDATOR STRIMZI_PACKAGE "server.JaasServerOauthValidatorCallbackHandler"
#define STRIMZI_PRINCIPAL_BUILDER STRIMZI_PACKAGE "server.OAuthKafkaPrincipalBuilder"
#define STRIMZI_JWKS_URL "oauth.jwks.endpoint.uri"

enum { STRIMZI_PATH_DEPTH_MAX = 16 };

/* Where a token has a user's name, or its groups. */
struct strimzi_claim {
    struct strimzi_step {
        const char *name; /* NULL: the step is the element `index` of an array. */
        int32_t index;
    } steps[STRIMZI_PATH_DEPTH_MAX];
    int step_count; /* 0: the claim is not configured. */
    bool is_path;
    const char *prefix; /* May be NULL. */
};

struct strimzi_rules {
    const char *issuer, *audience; /* NULL: it is not checked. */
    bool checks_type;
    struct strimzi_claim user, fallback;
};

struct strimzi_settings {
    struct strimzi_rules rules;
    struct oauth_cache_settings cache; /* It has the endpoint, the credentials and the pauses. */
    struct map stores;                 /* The options ssl.* of that endpoint. */
    int64_t refresh_ms, expiry_ms;
    bool ignores_key_use, fails_fast;
};

/* ---- strimzi_options.c ---- */

bool strimzi_is_validator(const char *class); /* NULL is fine. */
/* Of a dynamic config. It is an error if it is a JAAS config for Strimzi with a refused or unknown option. */
NODISCARD enum err strimzi_options_check_config(struct str key, struct str value, struct buf *why);
/* Must one of these options come from the node's own files? See oauth_config_is_local(). */
bool strimzi_options_are_local(const struct map *options);
/* The JAAS options, overridden by variables and system properties. The caller frees the map in any case. */
NODISCARD enum err strimzi_options_collect(const struct sasl_provider_args *args, struct arena *arena,
                                           struct map *options, struct buf *why);
void strimzi_options_log_unused(const struct sasl_provider_args *args, const struct map *options);

/* ---- strimzi_settings.c ---- */

/* The texts live in `arena`. The caller frees settings->stores, also after an error. */
NODISCARD enum err strimzi_settings_read(const struct sasl_provider_args *args, struct arena *arena,
                                         struct strimzi_settings *settings, struct buf *why);

/* ---- strimzi_claims.c ---- */

/* Reads a claim's name, or a JSONPath of names and indexes. false: it is a path with anything else. */
bool strimzi_claim_parse(const char *text, bool is_path, struct arena *arena, struct strimzi_claim *claim);
/* NULL: the claims have nothing there. */
const struct json_t *strimzi_claim_find(const struct json_t *claims, const struct strimzi_claim *claim);
/* `now_ms` is since 1970. */
NODISCARD enum err strimzi_claims_check(const struct jwt *jwt, const struct strimzi_rules *rules,
                                        int64_t now_ms, struct jwt_identity *identity, struct buf *why);

#endif
