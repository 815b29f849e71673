/* keystore.c - what the readers of all store formats share; see keystore.h. */
#include "broker/shell/keystore.h"

#include <openssl/pkcs12.h>
#include <openssl/provider.h>

static bool is_pkcs12(struct bytes data)
{
    const unsigned char *at = data.data;
    PKCS12 *file = d2i_PKCS12(NULL, &at, data.size);
    bool parsed = file != NULL;
    PKCS12_free(file);
    return parsed;
}

enum keystore_format keystore_format_of(struct bytes data)
{
    if (data.size < 4)
        return KEYSTORE_UNKNOWN;
    if (get_be32(data.data) == 0xfeedfeed)
        return KEYSTORE_JKS;
    if (get_be32(data.data) == 0xcececece)
        return KEYSTORE_JCEKS;
    if (is_pkcs12(data))
        return KEYSTORE_PKCS12;
    return str_find(str_of_bytes(data), "-BEGIN") >= 0 ? KEYSTORE_PEM : KEYSTORE_UNKNOWN;
}

void keystore_free(struct keystore *store)
{
    for (size_t i = 0; i < store->entries.count; i++) {
        EVP_PKEY_free(store->entries.items[i].key);
        sk_X509_pop_free(store->entries.items[i].chain, X509_free);
    }
    for (size_t i = 0; i < store->certificates.count; i++)
        X509_free(store->certificates.items[i]);
    vec_free(&store->entries);
    vec_free(&store->certificates);
}

const char *keystore_kind(const struct keystore_source *source)
{
    return source->trust ? "truststore" : "keystore";
}

struct keystore_entry *keystore_add_entry_take(struct keystore *store, EVP_PKEY *key)
{
    struct keystore_entry *entry = vec_add(&store->entries);
    entry->key = key;
    entry->chain = sk_X509_new_null();
    mem_require(entry->chain != NULL);
    return entry;
}

void keystore_extend_chain(struct keystore_entry *entry, X509 *certificate)
{
    mem_require(X509_add_cert(entry->chain, certificate, X509_ADD_FLAG_UP_REF) == 1);
}

static OSSL_PROVIDER *legacy; /* It stays loaded until the process exits. */

static void load_legacy(void)
{
    legacy = OSSL_PROVIDER_try_load(NULL, "legacy", 1);
}

/* On demand only: the module costs memory. */
bool keystore_load_legacy_ciphers(void)
{
    static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;
    return CRYPTO_THREAD_run_once(&once, load_legacy) && legacy;
}

EVP_PKEY *keystore_decrypt_key(const X509_SIG *encrypted, const char *password)
{
    PKCS8_PRIV_KEY_INFO *info = PKCS8_decrypt(encrypted, password, password ? (int)strlen(password) : 0);
    if (!info && keystore_load_legacy_ciphers())
        info = PKCS8_decrypt(encrypted, password, password ? (int)strlen(password) : 0);
    EVP_PKEY *key = info ? EVP_PKCS82PKEY(info) : NULL;
    PKCS8_PRIV_KEY_INFO_free(info);
    return key;
}
