/*
 * crypto.h - hashes, signatures, and what passwords need: libcrypto behind a few plain functions.
 */
#ifndef COMMON_CRYPTO_H
#define COMMON_CRYPTO_H

#include "common/buf.h"

enum digest { DIGEST_SHA256, DIGEST_SHA512 };
enum { DIGEST_MAX = 64 };

size_t digest_size(enum digest digest);
void digest_of(enum digest digest, const void *data, size_t size, uint8_t out[DIGEST_MAX]);
/* With a key: HMAC. */
void digest_with(enum digest digest, const void *key, size_t key_size, const void *data, size_t size,
                 uint8_t out[DIGEST_MAX]);
/* PBKDF2: takes as long as `rounds` calls of the one above. */
void digest_slowly(enum digest digest, struct str password, const void *salt, size_t salt_size, int rounds,
                   uint8_t out[DIGEST_MAX]);

/* RFC 8032. Any bytes are a secret, and signing needs no randomness. */
enum { ED25519_KEY_SIZE = 32, ED25519_SIGNATURE_SIZE = 64 };
void ed25519_public_key(const uint8_t secret[ED25519_KEY_SIZE], uint8_t public_key[ED25519_KEY_SIZE]);
void ed25519_sign(const uint8_t secret[ED25519_KEY_SIZE], const struct buf *message,
                  uint8_t signature[ED25519_SIGNATURE_SIZE]);
bool ed25519_is_valid(const uint8_t public_key[ED25519_KEY_SIZE], const struct buf *message,
                      const uint8_t signature[ED25519_SIGNATURE_SIZE]);

/* AES-256-GCM, in place. The nonce is fixed, so a key must never encrypt two different messages. */
enum { AEAD_KEY_SIZE = 32, AEAD_TAG_SIZE = 16 };
struct aead_message {
    const uint8_t *clear; /* It is only authenticated. */
    size_t clear_size;
    uint8_t *data;
    size_t size; /* At most INT_MAX. */
    uint8_t tag[AEAD_TAG_SIZE];
};
void aead_encrypt(const uint8_t key[AEAD_KEY_SIZE], struct aead_message *message);
/* false: the key is another, or a byte was changed. `data` is then of no use. */
NODISCARD bool aead_decrypt(const uint8_t key[AEAD_KEY_SIZE], struct aead_message *message);

/* How long it takes does not tell where they differ. */
bool secret_eq(const void *a, const void *b, size_t size);
bool secret_is(struct str given, const char *wanted); /* Nor how long the wanted one is. */

void buf_put_base64(struct buf *buf, const void *data, size_t size);
/* false: it is not base64, or more than `cap` bytes. */
bool base64_read(struct str text, void *data, size_t cap, size_t *size);

#endif
