/*
 * static_openssl.c - what a statically linked OpenSSL expects from Debian's files and may not find.
 *
 * WHY. The module legacy.so, which decrypts keystores from Java 8 and OpenSSL 1, needs the shared libcrypto.
 * The ciphers themselves are in the static library, so they are registered directly. And other distributions
 * keep their CA certificates in other places. Only the self-contained binary links this file, and the linker
 * sends the calls here (--wrap in deploy/dist/dist.mk).
 */
#define OPENSSL_SUPPRESS_DEPRECATED /* EVP_CIPHER_meth_dup */
#include "common/check.h"

#include <openssl/provider.h>
#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

OSSL_PROVIDER *__real_OSSL_PROVIDER_try_load(OSSL_LIB_CTX *library, const char *name, int retain_fallbacks);
int __real_SSL_CTX_set_default_verify_paths(SSL_CTX *context);

/* PBES1 (RFC 8018, 6.1): the key and the IV are the two halves of the first 16 bytes of an iterated hash. */
static int pbes1_init(EVP_CIPHER_CTX *context, const char *password, int password_size, ASN1_TYPE *encoded,
                      const EVP_CIPHER *cipher, const EVP_MD *digest, int encrypt)
{
    enum { KEY_SIZE = 8 };
    PBEPARAM *parameters = ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(PBEPARAM), encoded);
    long rounds = parameters ? ASN1_INTEGER_get(parameters->iter) : 0;
    EVP_MD_CTX *hashing = EVP_MD_CTX_new();
    unsigned char hash[EVP_MAX_MD_SIZE];
    unsigned hash_size = 0;
    bool ok = rounds > 0 && hashing && password_size >= 0 && EVP_DigestInit_ex(hashing, digest, NULL) &&
              EVP_DigestUpdate(hashing, password, (size_t)password_size) &&
              EVP_DigestUpdate(hashing, parameters->salt->data, (size_t)parameters->salt->length) &&
              EVP_DigestFinal_ex(hashing, hash, &hash_size);
    for (long round = 1; ok && round < rounds; round++)
        ok = EVP_DigestInit_ex(hashing, digest, NULL) && EVP_DigestUpdate(hashing, hash, hash_size) &&
             EVP_DigestFinal_ex(hashing, hash, &hash_size);
    ok = ok && EVP_CipherInit_ex(context, cipher, NULL, hash, hash + KEY_SIZE, encrypt);
    OPENSSL_cleanse(hash, sizeof hash);
    EVP_MD_CTX_free(hashing);
    PBEPARAM_free(parameters);
    return ok;
}

/* OpenSSL runs a copy of a cipher without a provider, and finds it by name when no provider has that cipher.
 */
static bool register_legacy_ciphers(void)
{
    const EVP_CIPHER *ciphers[] = {EVP_rc2_40_cbc(), EVP_rc2_64_cbc(), EVP_rc2_cbc(),  EVP_rc4_40(),
                                   EVP_rc4(),        EVP_des_cbc(),    EVP_desx_cbc(), EVP_bf_cbc(),
                                   EVP_cast5_cbc(),  EVP_seed_cbc()};
    static const struct {
        int scheme, cipher, digest;
    } schemes[] = {
        {NID_pbeWithMD5AndDES_CBC, NID_des_cbc, NID_md5},
        {NID_pbeWithMD5AndRC2_CBC, NID_rc2_64_cbc, NID_md5},
        {NID_pbeWithSHA1AndDES_CBC, NID_des_cbc, NID_sha1},
        {NID_pbeWithSHA1AndRC2_CBC, NID_rc2_64_cbc, NID_sha1},
    };
    /* First the originals, or they would replace the copies later. */
    bool ok = OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_CIPHERS, NULL);
    for (size_t i = 0; ok && i < countof(ciphers); i++)
        ok = EVP_add_cipher(EVP_CIPHER_meth_dup(ciphers[i]));
    for (size_t i = 0; ok && i < countof(schemes); i++)
        ok = EVP_PBE_alg_add_type(EVP_PBE_TYPE_OUTER, schemes[i].scheme, schemes[i].cipher, schemes[i].digest,
                                  pbes1_init);
    return ok;
}

/* For "legacy" the result is the built-in provider without algorithms: the caller only tests it for NULL. */
OSSL_PROVIDER *__wrap_OSSL_PROVIDER_try_load(OSSL_LIB_CTX *library, const char *name, int retain_fallbacks)
{
    if (strcmp(name, "legacy") != 0)
        return __real_OSSL_PROVIDER_try_load(library, name, retain_fallbacks);
    return register_legacy_ciphers() ? __real_OSSL_PROVIDER_try_load(library, "null", retain_fallbacks)
                                     : NULL;
}

int __wrap_SSL_CTX_set_default_verify_paths(SSL_CTX *context)
{
    static const char *const bundles[] = {
        "/etc/pki/tls/certs/ca-bundle.crt",   /* RHEL, Fedora, Amazon Linux */
        "/etc/ssl/certs/ca-certificates.crt", /* Arch, and images without Debian's package openssl */
        "/etc/ssl/ca-bundle.pem",             /* SUSE */
    };
    bool chosen = getenv(X509_get_default_cert_file_env()) || getenv(X509_get_default_cert_dir_env());
    if (!chosen && access(X509_get_default_cert_dir(), F_OK) != 0)
        for (size_t i = 0; i < countof(bundles); i++)
            if (access(bundles[i], R_OK) == 0)
                return SSL_CTX_load_verify_file(context, bundles[i]);
    return __real_SSL_CTX_set_default_verify_paths(context);
}
