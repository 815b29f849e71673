/*
 * keystore_pkcs12.c - reads PKCS12 stores; see keystore.h.
 *
 * WHY NOT PKCS12_parse(). It yields only the first key, needs one password for the store and its keys, and
 * cannot read a truststore without its password. Java can do all three.
 */
#include "broker/shell/keystore.h"

#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>

enum { NESTING_MAX = 4, CHAIN_MAX = 16 };

struct reader {
    const struct keystore_source *source;
    struct keystore *store;
    const char *password; /* PKCS12 has two empty passwords: NULL and "". */
    VEC(EVP_PKEY *) keys;
};

static enum err read_key(struct reader *reader, const PKCS12_SAFEBAG *bag, struct buf *why)
{
    const char *key_password = reader->source->key_password;
    const X509_SIG *encrypted = PKCS12_SAFEBAG_get0_pkcs8(bag);
    EVP_PKEY *key = encrypted ? keystore_decrypt_key(encrypted, reader->password)
                              : EVP_PKCS82PKEY(PKCS12_SAFEBAG_get0_p8inf(bag));
    if (!key && encrypted && key_password)
        key = keystore_decrypt_key(encrypted, key_password);
    if (!key) {
        buf_printf(why,
                   "a private key cannot be decrypted with %s; set ssl.key.password to the key's password",
                   key_password ? "ssl.key.password" : "ssl.keystore.password");
        return ERR_INVALID;
    }
    vec_push(&reader->keys, key);
    return OK;
}

static enum err read_bags(struct reader *reader, const STACK_OF(PKCS12_SAFEBAG) * bags, int depth,
                          struct buf *why)
{
    enum err err = OK;
    for (int i = 0; i < sk_PKCS12_SAFEBAG_num(bags) && !err; i++) {
        const PKCS12_SAFEBAG *bag = sk_PKCS12_SAFEBAG_value(bags, i);
        int kind = PKCS12_SAFEBAG_get_nid(bag);
        X509 *certificate = kind == NID_certBag ? PKCS12_SAFEBAG_get1_cert(bag) : NULL;
        if (certificate)
            vec_push(&reader->store->certificates, certificate);
        else if ((kind == NID_keyBag || kind == NID_pkcs8ShroudedKeyBag) && !reader->source->trust)
            err = read_key(reader, bag, why);
        else if (kind == NID_safeContentsBag && depth < NESTING_MAX)
            err = read_bags(reader, PKCS12_SAFEBAG_get0_safes(bag), depth + 1, why);
    }
    return err;
}

static enum err report_password(const struct keystore_source *source, struct buf *why)
{
    if (source->password)
        buf_printf(why, "this PKCS12 file cannot be opened: ssl.%s.password is wrong, or the file is damaged",
                   keystore_kind(source));
    else
        buf_printf(why, "this PKCS12 file needs a password; set ssl.%s.password", keystore_kind(source));
    return ERR_INVALID;
}

static enum err read_safe(struct reader *reader, PKCS7 *safe, struct buf *why)
{
    bool encrypted = PKCS7_type_is_encrypted(safe), has_legacy = true;
    if (!encrypted && !PKCS7_type_is_data(safe))
        return OK;
    STACK_OF(PKCS12_SAFEBAG) *bags =
        encrypted ? PKCS12_unpack_p7encdata(safe, reader->password, -1) : PKCS12_unpack_p7data(safe);
    if (!bags && encrypted) {
        has_legacy = keystore_load_legacy_ciphers();
        bags = PKCS12_unpack_p7encdata(safe, reader->password, -1);
    }
    if (!bags) {
        enum err err = report_password(reader->source, why);
        if (!has_legacy)
            buf_printf(why,
                       "; a file from Java 8 or OpenSSL 1 also needs OpenSSL's module legacy.so, which is "
                       "not installed");
        return err;
    }
    enum err err = read_bags(reader, bags, 0, why);
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    return err;
}

/* NULL: `certificate` is self-signed, or the store lacks its issuer. */
static X509 *find_issuer(const struct keystore *store, const struct keystore_entry *entry, X509 *certificate)
{
    if (X509_self_signed(certificate, 0) == 1)
        return NULL;
    for (size_t i = 0; i < store->certificates.count; i++) {
        X509 *issuer = store->certificates.items[i];
        bool in_chain = false;
        for (int k = 0; k < sk_X509_num(entry->chain); k++)
            in_chain |= X509_cmp(sk_X509_value(entry->chain, k), issuer) == 0;
        if (!in_chain && X509_check_issued(issuer, certificate) == X509_V_OK)
            return issuer;
    }
    return NULL;
}

/* The file lists certificates in any order. A key without a certificate is of no use, and is dropped. */
static void add_entry_take(struct keystore *store, EVP_PKEY *key)
{
    X509 *next = NULL;
    for (size_t i = 0; i < store->certificates.count && !next; i++)
        if (X509_check_private_key(store->certificates.items[i], key) == 1)
            next = store->certificates.items[i];
    if (!next) {
        EVP_PKEY_free(key);
        return;
    }
    struct keystore_entry *entry = keystore_add_entry_take(store, key);
    for (; next && sk_X509_num(entry->chain) < CHAIN_MAX; next = find_issuer(store, entry, next))
        keystore_extend_chain(entry, next);
}

/* Java skips this check for a truststore without a password. */
static bool is_intact(struct reader *reader, PKCS12 *file)
{
    if (!PKCS12_mac_present(file) || PKCS12_verify_mac(file, reader->password, -1) == 1)
        return true;
    if (reader->source->password)
        return false;
    reader->password = NULL;
    return PKCS12_verify_mac(file, NULL, 0) == 1 || reader->source->trust;
}

enum err keystore_read_pkcs12(const struct keystore_source *source, struct keystore *store, struct buf *why)
{
    struct reader reader = {
        .source = source, .store = store, .password = source->password ? source->password : ""};
    const unsigned char *at = source->data.data;
    PKCS12 *file = d2i_PKCS12(NULL, &at, source->data.size);
    STACK_OF(PKCS7) *safes = file && is_intact(&reader, file) ? PKCS12_unpack_authsafes(file) : NULL;
    enum err err = safes ? OK : report_password(source, why);
    for (int i = 0; i < sk_PKCS7_num(safes) && !err; i++)
        err = read_safe(&reader, sk_PKCS7_value(safes, i), why);
    for (size_t i = 0; i < reader.keys.count; i++)
        add_entry_take(store, reader.keys.items[i]);
    vec_free(&reader.keys);
    sk_PKCS7_pop_free(safes, PKCS7_free);
    PKCS12_free(file);
    return err;
}
