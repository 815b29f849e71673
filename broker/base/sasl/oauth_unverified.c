/*
 * oauth_unverified.c - sasl.oauthbearer.allow.unverified.audience and .issuer; see oauth.h.
 *
 * Kafka 4.4 does not start without an expected audience and issuer, unless these configs are true. So it is
 * here for the issuer. Without an audience a node does start, as it then accepts only tokens that have none.
 */
#include "broker/base/sasl/jwt.h"
#include "broker/base/sasl/oauth.h"
#include "common/logger.h"

#include <strings.h>

struct claim {
    const char *expected, *allow; /* The names of its configs. */
    const char *if_allowed;
    const char *if_unset; /* NULL: not set is as false. */
};

static const struct claim audience = {
    .expected = "sasl.oauthbearer.expected.audience",
    .allow = "sasl.oauthbearer.allow.unverified.audience",
    .if_allowed = "OAUTHBEARER accepts tokens for any audience, also those issued for other services",
    .if_unset = "OAUTHBEARER has no expected audience, so it accepts only tokens without one; set "
                "sasl.oauthbearer.expected.audience, or sasl.oauthbearer.allow.unverified.audience=true to "
                "accept any"};

static const struct claim issuer = {
    .expected = "sasl.oauthbearer.expected.issuer",
    .allow = "sasl.oauthbearer.allow.unverified.issuer",
    .if_allowed = "OAUTHBEARER accepts tokens of any issuer that a key of the JWKS has signed"};

enum permission { PERMISSION_UNSET, PERMISSION_GIVEN, PERMISSION_DENIED };

static enum permission review_claim(const struct sasl_provider_args *args, struct arena *arena,
                                    const struct claim *claim, struct buf *why)
{
    const char *allow = oauth_setting(args, claim->allow, arena);
    if (allow ? strcasecmp(allow, "true") != 0 : !claim->if_unset) {
        buf_printf(
            why, "%s is not set; set it to the value in the provider's tokens, or set %s=true to accept any",
            claim->expected, claim->allow);
        return PERMISSION_DENIED;
    }

    if (args->logger)
        log_event(args->logger, LOG_WARN, "config", allow ? claim->if_allowed : claim->if_unset,
                  "listener=%s", args->listener);
    return allow ? PERMISSION_GIVEN : PERMISSION_UNSET;
}

enum err oauth_review_unverified(const struct sasl_provider_args *args, struct arena *arena,
                                 struct jwt_rules *rules, struct buf *why)
{
    if (!rules->audiences) {
        enum permission permission = review_claim(args, arena, &audience, why);
        if (permission == PERMISSION_DENIED)
            return ERR_INVALID;
        rules->any_audience = permission == PERMISSION_GIVEN;
    }

    if (!rules->issuer && review_claim(args, arena, &issuer, why) == PERMISSION_DENIED)
        return ERR_INVALID;
    return OK;
}
