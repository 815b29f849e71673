/*
 * jwt.h - JSON Web Tokens in compact form: their parts, their header and their claims.
 *
 * A server calls jwt_parse(), then jwt_keys_verify(), and only then reads the claims. The rules are those of
 * Kafka's BrokerJwtValidator and OAuthBearerUnsecuredValidatorCallbackHandler.
 *
 * PURE. `why` may quote a claim, shortened and escaped, but never the token. SPEC: RFC 7515, RFC 7519.
 */
#ifndef BROKER_SASL_JWT_H
#define BROKER_SASL_JWT_H

#include "common/buf.h"
#include "common/err.h"

struct json_t;

enum { JWT_SIZE_MAX = 64 * 1024, JWT_PRINCIPAL_SIZE_MAX = 1024 };

struct jwt {
    struct str signed_part, payload; /* Encoded; borrowed from the token. */
    struct buf signature;
    struct json_t *header;
    const char *algorithm, *key_id; /* Of the header. The key id may be NULL. */
};

/* Checks the size, the structure and the header. After an error nothing has to be freed. */
NODISCARD enum err jwt_parse(struct str token, struct jwt *jwt, struct buf *why);
void jwt_free(struct jwt *jwt);
/* The payload, which the caller releases. NULL: it is malformed. */
struct json_t *jwt_read_claims(const struct jwt *jwt, struct buf *why);

struct jwt_rules {
    const char *principal_claim, *scope_claim;
    int64_t clock_skew_ms;
    const char *issuer;         /* Signed tokens. NULL: any. */
    const char *audiences;      /* Signed tokens; separated by commas. NULL: a token must have none. */
    bool any_audience;          /* Signed tokens: the claim is not looked at. */
    const char *required_scope; /* Unsecured tokens; separated by spaces. May be NULL. */
};

struct jwt_identity {
    char principal[JWT_PRINCIPAL_SIZE_MAX + 1]; /* Also set after an error, if the token has one. */
    int64_t expires_ms;                         /* Since 1970. */
    bool lacks_scope;                           /* The error is that a required scope is missing. */
};

/* The claims of a token whose signature has been verified. `now_ms` is since 1970. */
NODISCARD enum err jwt_check_claims(const struct jwt *jwt, const struct jwt_rules *rules, int64_t now_ms,
                                    struct jwt_identity *identity, struct buf *why);
/* A token with the algorithm "none", which proves nothing. */
NODISCARD enum err jwt_check_unsecured(const struct jwt *jwt, const struct jwt_rules *rules, int64_t now_ms,
                                       struct jwt_identity *identity, struct buf *why);
/* For a client, which verifies nothing. `issued_ms` is 0 if the token has no "iat". */
NODISCARD enum err jwt_read_lifetime(struct str token, int64_t *issued_ms, int64_t *expires_ms,
                                     struct buf *why);

/* Appends the bytes of base64url text, which may be padded. false: it is not base64url. */
bool jwt_decode(struct str text, struct buf *out);
void jwt_encode(struct buf *out, const void *data, size_t size);
/* Appends the start of somebody else's text, escaped and in quotes. */
void jwt_quote(struct buf *out, const char *text);

#endif
