/* oidc_parts.h - what the files of oidc.h share. */
#ifndef BROKER_HTTP_OIDC_PARTS_H
#define BROKER_HTTP_OIDC_PARTS_H

#include "broker/base/sasl/groups_claim.h"
#include "broker/base/sasl/oauth_cache.h"
#include "broker/front/http/oidc.h"

#define OIDC_PREFIX "admin.oidc."

enum { OIDC_REQUIRED_CLAIMS_MAX = 16 };

struct oidc_claim {
    const char *name; /* As it is configured. NULL: it is not. */
    struct strimzi_claim path;
    const char *value; /* Of a required claim. */
};

struct oidc_settings {
    const char *issuer; /* NULL: single sign-on is off. */
    const char *client_id, *scope, *prefix, *redirect_uri;
    const char *client_secret; /* NULL: the client is public. */
    int64_t clock_skew_ms;
    struct oidc_claim user, groups, required[OIDC_REQUIRED_CLAIMS_MAX];
    int required_count;
};

struct oidc {
    struct runtime *runtime;
    const struct oauth_ops *ops;
    struct arena arena;
    struct oidc_settings settings;
    struct map stores;               /* The options ssl.* for the provider's certificate. */
    struct oauth_endpoint *endpoint; /* For the requests of exchanges, which each name their URL. */
    struct oauth_cache *discovery;   /* Its value is a JSON object. */

    /* These are NULL until a discovery document has been accepted. */
    struct json_t *document; /* The last such. */
    struct oauth_cache *keys;

    struct buf document_problem; /* Why the latest document was not accepted. Empty: it was. */
    int exchange_count;          /* Each keeps this struct alive. */
    bool is_closed;
};

/* ---- oidc_settings.c ---- */

/* The texts live in `arena`. */
NODISCARD enum err oidc_settings_read(const struct config *config, struct arena *arena,
                                      struct oidc_settings *settings, struct buf *why);
bool oidc_url_is_secure(const char *url); /* Is it https, or http on loopback? NULL is neither. */

/* ---- oidc_provider.c ---- */

const char *oidc_member(const struct json_t *object, const char *name); /* NULL: it is no string. */
void oidc_put_nonce(struct buf *out, const char *verifier);
void oidc_put_logout_url(const struct oidc *oidc, const char *id_token, struct buf *out);
/* Appends NAME=VALUE to a form or a query, after an ampersand if it needs one. */
void oidc_put_parameter(struct buf *out, const char *name, const char *value);
void oidc_release(struct oidc *oidc); /* An exchange has ended. */

/* ---- oidc_claims.c ---- */

struct oidc_claims {
    struct json_t *id_token;
    struct json_t *user_info; /* NULL: it was not asked. */
};

/* Checks a token whose signature is valid. `*claims` is set, for the caller to release, unless it fails. */
NODISCARD enum err oidc_claims_check_token(const struct oidc *oidc, const struct jwt *jwt,
                                           const char *verifier, struct json_t **claims, struct buf *why);
/* Does the ID token have all claims that the settings name? An overage marker counts as the groups. */
bool oidc_claims_are_complete(const struct oidc_settings *settings, const struct json_t *id_token);
/* Sets the outcome's user and groups, or its reason. */
NODISCARD enum err oidc_claims_identify(const struct oidc_settings *settings,
                                        const struct oidc_claims *claims, struct oidc_outcome *outcome);

#endif
