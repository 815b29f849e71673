/*
 * keystore_pkcs12.c - reads PKCS12 stores; see keystore.h.
 *
 * WHY NOT PKCS12_parse(). It yields only the first key, needs one password for the store and its keys, and
 * cannot read a truststore without its password. Java can do all three.
 *
 * TRUST. Java trusts the certificates that have its trustedKeyUsage attribute, and each key's own
 * certificate. The others only complete chains. A file with neither a key nor that attribute, as `openssl
 * pkcs12 -nokeys` writes it, is of no use to Java and can only be meant as a list of CAs, so all of it is
 * trusted.
 */
#include "broker/shell/keystore.h"

#include "common/arena.h"

#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>

#define TRUSTED_KEY_USAGE "2.16.840.1.113894.746875.1.1"

enum { NESTING_MAX = 4, CHAIN_MAX = 16 };

/* The attributes of a key or a certificate. The id and the alias are null if it lacks them. */
struct label {
    struct str key_id, alias;
    bool marked; /* It has the attribute trustedKeyUsage. */
    bool of_key;
};

struct reader {
    const struct keystore_source *source;
    struct keystore *store;
    const char *password; /* PKCS12 has two empty passwords: NULL and "". */
    VEC(EVP_PKEY *) keys;
    struct arena arena;
    VEC(struct label) key_labels, certificate_labels; /* The second has the order of store->certificates. */
};

static struct str read_attribute(struct reader *reader, const PKCS12_SAFEBAG *bag, int nid, int type)
{
    const ASN1_TYPE *attribute = PKCS12_SAFEBAG_get0_attr(bag, nid);
    if (!attribute || attribute->type != type)
        return STR_NULL;

    const ASN1_STRING *value = attribute->value.asn1_string;
    return arena_str(&reader->arena,
                     (struct str){(const char *)ASN1_STRING_get0_data(value), ASN1_STRING_length(value)});
}

static struct label read_label(struct reader *reader, const PKCS12_SAFEBAG *bag)
{
    ASN1_OBJECT *usage = OBJ_txt2obj(TRUSTED_KEY_USAGE, 1);
    mem_require(usage != NULL);

    struct label label = {.key_id = read_attribute(reader, bag, NID_localKeyID, V_ASN1_OCTET_STRING),
                          .alias = read_attribute(reader, bag, NID_friendlyName, V_ASN1_BMPSTRING),
                          .marked = X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), usage, -1) >= 0};
    ASN1_OBJECT_free(usage);
    return label;
}

/* The id counts more than the alias. An only key without an id has the first certificate. */
static void find_own_certificate(struct reader *reader, const struct label *key)
{
    struct label *own = NULL;
    int best = 0;

    for (size_t i = 0; i < reader->certificate_labels.count; i++) {
        struct label *label = &reader->certificate_labels.items[i];
        bool is_first = i == 0 && reader->key_labels.count == 1 && label->key_id.size < 0;
        bool same_id = key->key_id.size < 0 ? is_first : str_eq(key->key_id, label->key_id);
        int rank = 2 * same_id + (key->alias.size > 0 && str_eq(key->alias, label->alias));

        if (!label->marked && rank > best) {
            own = label;
            best = rank;
        }
    }

    if (own)
        own->of_key = true;
}

static void keep_trusted(struct reader *reader)
{
    struct keystore *store = reader->store;
    size_t kept = 0;

    store->is_empty_in_java = reader->key_labels.count == 0;
    for (size_t i = 0; i < reader->certificate_labels.count; i++)
        store->is_empty_in_java &= !reader->certificate_labels.items[i].marked;
    if (store->is_empty_in_java)
        return;

    for (size_t i = 0; i < reader->key_labels.count; i++)
        find_own_certificate(reader, &reader->key_labels.items[i]);

    for (size_t i = 0; i < reader->certificate_labels.count; i++) {
        const struct label *label = &reader->certificate_labels.items[i];
        if (label->marked || label->of_key)
            store->certificates.items[kept++] = store->certificates.items[i];
        else
            X509_free(store->certificates.items[i]);
    }
    store->certificates.count = kept;
}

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
        bool is_key = kind == NID_keyBag || kind == NID_pkcs8ShroudedKeyBag;
        if (certificate)
            vec_push(&reader->certificate_labels, read_label(reader, bag));
        else if (is_key)
            vec_push(&reader->key_labels, read_label(reader, bag));

        if (certificate)
            vec_push(&reader->store->certificates, certificate);
        else if (is_key && !reader->source->trust)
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
    if (source->trust)
        keep_trusted(&reader);
    vec_free(&reader.key_labels);
    vec_free(&reader.certificate_labels);
    arena_free(&reader.arena);
    vec_free(&reader.keys);
    sk_PKCS7_pop_free(safes, PKCS7_free);
    PKCS12_free(file);
    return err;
}
