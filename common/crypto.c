/* crypto.c - see crypto.h. */
#include "common/crypto.h"

#include <limits.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static const EVP_MD *kind_of(enum digest digest)
{
    return digest == DIGEST_SHA256 ? EVP_sha256() : EVP_sha512();
}

size_t digest_size(enum digest digest)
{
    return digest == DIGEST_SHA256 ? 32 : 64;
}

void digest_of(enum digest digest, const void *data, size_t size, uint8_t out[DIGEST_MAX])
{
    verify(EVP_Digest(data, size, out, NULL, kind_of(digest), NULL) == 1);
}

void digest_with(enum digest digest, const void *key, size_t key_size, const void *data, size_t size,
                 uint8_t out[DIGEST_MAX])
{
    verify(HMAC(kind_of(digest), key, (int)key_size, data, size, out, NULL) != NULL);
}

void digest_slowly(enum digest digest, struct str password, const void *salt, size_t salt_size, int rounds,
                   uint8_t out[DIGEST_MAX])
{
    verify(rounds > 0 &&
           PKCS5_PBKDF2_HMAC(password.data ? password.data : "", password.size > 0 ? password.size : 0, salt,
                             (int)salt_size, rounds, kind_of(digest), (int)digest_size(digest), out) == 1);
}

void ed25519_public_key(const uint8_t secret[ED25519_KEY_SIZE], uint8_t public_key[ED25519_KEY_SIZE])
{
    size_t size = ED25519_KEY_SIZE;
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret, ED25519_KEY_SIZE);

    verify(key && EVP_PKEY_get_raw_public_key(key, public_key, &size) == 1);
    EVP_PKEY_free(key);
}

void ed25519_sign(const uint8_t secret[ED25519_KEY_SIZE], const struct buf *message,
                  uint8_t signature[ED25519_SIGNATURE_SIZE])
{
    size_t size = ED25519_SIGNATURE_SIZE;
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret, ED25519_KEY_SIZE);
    EVP_MD_CTX *context = EVP_MD_CTX_new();

    verify(key && context && EVP_DigestSignInit(context, NULL, NULL, NULL, key) == 1);
    verify(EVP_DigestSign(context, signature, &size, message->data, message->size) == 1);
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
}

bool ed25519_is_valid(const uint8_t public_key[ED25519_KEY_SIZE], const struct buf *message,
                      const uint8_t signature[ED25519_SIGNATURE_SIZE])
{
    EVP_PKEY *key = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, public_key, ED25519_KEY_SIZE);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool valid =
        key && context && EVP_DigestVerifyInit(context, NULL, NULL, NULL, key) == 1 &&
        EVP_DigestVerify(context, signature, ED25519_SIGNATURE_SIZE, message->data, message->size) == 1;

    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    ERR_clear_error(); /* TLS on this thread would take an error for its own. */
    return valid;
}

static bool run_aead(const uint8_t key[AEAD_KEY_SIZE], struct aead_message *message, bool encrypts)
{
    static const uint8_t nonce[12];
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    uint8_t rest[EVP_MAX_BLOCK_LENGTH];
    int size;
    verify(context && message->size <= INT_MAX && message->clear_size <= INT_MAX);

    verify(EVP_CipherInit_ex(context, EVP_aes_256_gcm(), NULL, key, nonce, encrypts) == 1);
    verify(EVP_CipherUpdate(context, NULL, &size, message->clear, (int)message->clear_size) == 1);
    if (message->size)
        verify(EVP_CipherUpdate(context, message->data, &size, message->data, (int)message->size) == 1);

    if (!encrypts)
        verify(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, AEAD_TAG_SIZE, message->tag) == 1);
    bool is_valid = EVP_CipherFinal_ex(context, rest, &size) == 1;
    if (encrypts)
        verify(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, AEAD_TAG_SIZE, message->tag) == 1);

    EVP_CIPHER_CTX_free(context);
    ERR_clear_error();
    return is_valid;
}

void aead_encrypt(const uint8_t key[AEAD_KEY_SIZE], struct aead_message *message)
{
    verify(run_aead(key, message, true));
}

bool aead_decrypt(const uint8_t key[AEAD_KEY_SIZE], struct aead_message *message)
{
    return run_aead(key, message, false);
}

bool secret_eq(const void *a, const void *b, size_t size)
{
    return CRYPTO_memcmp(a, b, size) == 0;
}

bool secret_is(struct str given, const char *wanted)
{
    uint8_t a[DIGEST_MAX], b[DIGEST_MAX];
    digest_of(DIGEST_SHA256, given.data, given.size > 0 ? (size_t)given.size : 0, a);
    digest_of(DIGEST_SHA256, wanted, strlen(wanted), b);
    return secret_eq(a, b, digest_size(DIGEST_SHA256));
}

void buf_put_base64(struct buf *buf, const void *data, size_t size)
{
    const uint8_t *at = data;
    for (; size > 0; at += 3) {
        size_t part = size < 3 ? size : 3;
        uint32_t bits =
            (uint32_t)at[0] << 16 | (part > 1 ? (uint32_t)at[1] << 8 : 0) | (part > 2 ? at[2] : 0);
        char text[4] = {digits[bits >> 18], digits[bits >> 12 & 63], part > 1 ? digits[bits >> 6 & 63] : '=',
                        part > 2 ? digits[bits & 63] : '='};
        buf_put(buf, text, sizeof text);
        size -= part;
    }
}

bool base64_read(struct str text, void *data, size_t cap, size_t *size)
{
    uint32_t bits = 0;
    int32_t end = text.size;
    while (end > 0 && text.size - end < 2 && text.data[end - 1] == '=')
        end--;
    *size = 0;
    if (text.size < 0 || text.size % 4 != 0)
        return false;
    for (int32_t i = 0; i < end; i++) {
        const char *digit = text.data[i] ? strchr(digits, text.data[i]) : NULL;
        if (!digit)
            return false;
        bits = bits << 6 | (uint32_t)(digit - digits);
        if (i % 4 == 0)
            continue;
        if (*size == cap)
            return false;
        ((uint8_t *)data)[(*size)++] = (uint8_t)(bits >> (6 - i % 4 * 2));
    }
    return true;
}
