/*
 * jwt_keys.h - an identity provider's public keys (a JWKS document), and the signatures made with them.
 *
 * The algorithms are RS, PS and ES with 256, 384 and 512 bits, and EdDSA. Only the document supplies keys: a
 * key or a URL in a token's header (jwk, jku, x5c, x5u) is ignored.
 *
 * PURE. A key set does not change once it is parsed. SPEC: RFC 7517, RFC 7518, RFC 8037, RFC 8725.
 */
#ifndef BROKER_SASL_JWT_KEYS_H
#define BROKER_SASL_JWT_KEYS_H

#include "broker/base/sasl/jwt.h"

enum { JWT_KEYS_SIZE_MAX = 1024 * 1024, JWT_KEYS_COUNT_MAX = 1000 };

struct jwt_keys;

/* Keys that cannot verify a signature are no error; a token that names one is told why. */
NODISCARD enum err jwt_keys_parse(struct str document, struct jwt_keys **keys, struct buf *why);
void jwt_keys_free(struct jwt_keys *keys);                 /* NULL is fine. */
size_t jwt_keys_usable_count(const struct jwt_keys *keys); /* 0 for NULL. */

/* `keys` may be NULL. ERR_MISSING: no key fits the token, and a newer document may have one. */
NODISCARD enum err jwt_keys_verify(const struct jwt_keys *keys, const struct jwt *jwt, struct buf *why);

/* The same two by Strimzi's rules: an RSA or EC key counts if its "use" is "sig", and only its id selects it.
 */
size_t jwt_keys_strimzi_count(const struct jwt_keys *keys, bool ignores_use);
NODISCARD enum err jwt_keys_strimzi_verify(const struct jwt_keys *keys, const struct jwt *jwt,
                                           bool ignores_use, struct buf *why);

#endif
