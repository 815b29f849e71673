/*
 * tls_keys.c - keys and certificates from PEM texts, PEM files and PKCS#12 files; see tls.h.
 *
 * What a file holds decides how it is read, not ssl.keystore.type: keytool writes PKCS#12 into files named
 * *.jks, and has done so since Java 9.
 */
#include "broker/shell/tls_parts.h"

#include "broker/shell/shell.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <stdio.h>
#include <sys/stat.h>

/* One key store or trust store, as the settings have it. */
struct store {
    const char *name; /* "keystore" or "truststore" */
    const char *listener, *location, *password;
    struct buf text;
};

const char *tls_setting(const struct config *config, const char *listener, const char *name)
{
    const char *value = config_listener_text(config, listener, name);
    return value && *value ? value : NULL;
}

const char *tls_reason(void)
{
    unsigned long code = ERR_peek_last_error();
    const char *reason = code ? ERR_reason_error_string(code) : NULL;
    ERR_clear_error();
    if (ERR_GET_LIB(code) == ERR_LIB_SSL && ERR_GET_REASON(code) == SSL_R_WRONG_VERSION_NUMBER)
        return "the other side does not speak TLS";
    return reason ? reason : code ? "unknown error" : "the other side hung up";
}

static bool is_pem(const struct buf *text)
{
    return text->data && strstr((const char *)text->data, "-----BEGIN ") != NULL;
}

static enum err read_store(const struct config *config, const char *listener, struct store *store,
                           struct buf *why)
{
    static const uint8_t jks[] = {0xfe, 0xed, 0xfe, 0xed}, jceks[] = {0xce, 0xce, 0xce, 0xce};
    char name[40];
    snprintf(name, sizeof name, "ssl.%s.location", store->name);
    store->listener = listener;
    store->location = tls_setting(config, listener, name);
    snprintf(name, sizeof name, "ssl.%s.password", store->name);
    store->password = tls_setting(config, listener, name);
    if (!store->location)
        return OK;
    struct buf *text = &store->text;
    struct stat about; /* A client may have named it: a pipe would hold the node for ever. */
    if (stat(store->location, &about) == 0 && (!S_ISREG(about.st_mode) || about.st_size > 16 * 1024 * 1024)) {
        buf_printf(why, "%s: it is no plain file of at most 16 MiB", store->location);
        return ERR_INVALID;
    }
    enum err err = shell_read_text(store->location, text, why);
    if (err) {
        buf_printf(why, " (ssl.%s.location)", store->name);
        buf_free(text);
        return err;
    }
    if (text->size > 4 && (memcmp(text->data, jks, 4) == 0 || memcmp(text->data, jceks, 4) == 0)) {
        buf_printf(
            why,
            "%s is a Java key store of the old kind, which only Java can read. This makes a PKCS#12 file "
            "of it: keytool -importkeystore -srckeystore %s -destkeystore %s.p12 -deststoretype PKCS12",
            store->location, store->location, store->location);
        buf_free(text);
        return ERR_UNSUPPORTED;
    }
    buf_put_u8(text, 0); /* For who searches in it. */
    text->size--;
    return OK;
}

static enum err complain(const struct store *store, const char *what, struct buf *why)
{
    buf_printf(why, "%s: %s: %s (ssl.%s.location)", store->location, what, tls_reason(), store->name);
    return ERR_INVALID;
}

/* ---- what the stores hold ---- */

/* A listener's own certificate, and those that lead from it to one that others trust. */
struct identity {
    X509 *certificate;
    EVP_PKEY *key;
    STACK_OF(X509) * chain;
};

/* None if one is damaged: those behind it would be missed. */
static STACK_OF(X509) * read_pem_certificates(const char *text)
{
    STACK_OF(X509) *list = sk_X509_new_null();
    BIO *bio = BIO_new_mem_buf(text, -1);
    X509 *certificate;
    while ((certificate = PEM_read_bio_X509(bio, NULL, NULL, (void *)(uintptr_t) "")))
        sk_X509_push(list, certificate);
    while (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE && sk_X509_num(list) > 0)
        X509_free(sk_X509_pop(list));
    ERR_clear_error();
    BIO_free(bio);
    return list;
}

/* Without a password OpenSSL would ask for one at the terminal. */
static EVP_PKEY *read_pem_key(const char *text, const char *password)
{
    BIO *bio = BIO_new_mem_buf(text, -1);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, NULL, (void *)(uintptr_t)(password ? password : ""));
    BIO_free(bio);
    return key;
}

static void free_identity(struct identity *identity)
{
    X509_free(identity->certificate);
    EVP_PKEY_free(identity->key);
    sk_X509_pop_free(identity->chain, X509_free);
}

static bool parse_pkcs12(const struct store *store, struct identity *identity)
{
    BIO *bio = BIO_new_mem_buf(store->text.data, (int)store->text.size);
    PKCS12 *file = d2i_PKCS12_bio(bio, NULL);
    bool good = file && PKCS12_parse(file, store->password ? store->password : "", &identity->key,
                                     &identity->certificate, &identity->chain) == 1;
    PKCS12_free(file);
    BIO_free(bio);
    return good;
}

/* Java 8 and older protected their files in ways that OpenSSL keeps apart. */
static bool read_pkcs12(const struct store *store, struct identity *identity)
{
    return parse_pkcs12(store, identity) ||
           (OSSL_PROVIDER_try_load(NULL, "legacy", 1) && parse_pkcs12(store, identity));
}

/* Takes the identity over. */
static enum err use_identity(struct identity *identity, struct tls *tls, const char *from, struct buf *why)
{
    bool good =
        SSL_CTX_use_certificate(tls->context, identity->certificate) == 1 &&
        SSL_CTX_use_PrivateKey(tls->context, identity->key) == 1 &&
        SSL_CTX_check_private_key(tls->context) == 1; /* One of another kind is taken, and stands alone. */
    for (int i = 0; good && i < sk_X509_num(identity->chain); i++)
        good = SSL_CTX_add1_chain_cert(tls->context, sk_X509_value(identity->chain, i)) == 1;
    if (!good)
        buf_printf(why, "%s: %s", from, tls_reason());
    free_identity(identity);
    return good ? OK : ERR_INVALID;
}

static enum err use_pem(const char *certificates, const char *key, const char *password, struct tls *tls,
                        const char *from, struct buf *why)
{
    struct identity identity = {.key = read_pem_key(key, password)};
    if (!identity.key) {
        buf_printf(why, "%s: no private key can be read%s: %s", from,
                   strstr(key, "ENCRYPTED") ? " with ssl.key.password" : "", tls_reason());
        return ERR_INVALID;
    }
    identity.chain = read_pem_certificates(certificates);
    identity.certificate = sk_X509_shift(identity.chain);
    if (!identity.certificate) {
        buf_printf(why, "%s: there is no certificate in it, or a damaged one", from);
        free_identity(&identity);
        return ERR_INVALID;
    }
    return use_identity(&identity, tls, from, why);
}

static enum err read_identity(const struct config *config, const char *listener, struct tls *tls,
                              struct buf *why)
{
    const char *key = tls_setting(config, listener, "ssl.keystore.key");
    const char *chain = tls_setting(config, listener, "ssl.keystore.certificate.chain");
    const char *key_password = tls_setting(config, listener, "ssl.key.password");
    struct store store = {.name = "keystore"};
    struct identity identity = {0};
    if (key && chain)
        return use_pem(chain, key, key_password, tls, "ssl.keystore.key", why);
    enum err err = read_store(config, listener, &store, why);
    if (err)
        return err;
    if (!store.location) {
        if (tls->side == TLS_CLIENT && !key && !chain)
            return OK;
        buf_printf(why,
                   "%s%sneeds a key and a certificate: ssl.keystore.location, or ssl.keystore.key and "
                   "ssl.keystore.certificate.chain",
                   listener ? listener : "", listener ? " " : "");
        return ERR_INVALID;
    }
    if (is_pem(&store.text)) {
        const char *text = (char *)store.text.data;
        err = use_pem(text, text, key_password, tls, store.location, why);
    } else if (!read_pkcs12(&store, &identity)) {
        err = complain(&store, "it cannot be read with ssl.keystore.password", why);
    } else if (!identity.key || !identity.certificate) {
        err = complain(&store, "there is no key with a certificate in it", why);
        free_identity(&identity);
    } else {
        err = use_identity(&identity, tls, store.location, why);
    }
    buf_free(&store.text);
    return err;
}

/* Whom to believe. */
static enum err read_trust(const struct config *config, const char *listener, struct tls *tls,
                           struct buf *why)
{
    const char *given = tls_setting(config, listener, "ssl.truststore.certificates");
    struct store store = {.name = "truststore"};
    struct identity found = {0};
    enum err err = given ? OK : read_store(config, listener, &store, why);
    if (err)
        return err;
    if (!given && !store.location) {
        SSL_CTX_set_default_verify_paths(tls->context); /* Those that this machine trusts. */
        return OK;
    }
    if (given || is_pem(&store.text))
        found.chain = read_pem_certificates(given ? given : (char *)store.text.data);
    else if (!read_pkcs12(&store, &found))
        err = complain(&store, "it cannot be read with ssl.truststore.password", why);
    X509_STORE *trusted = SSL_CTX_get_cert_store(tls->context);
    for (int i = 0; i < sk_X509_num(found.chain); i++) {
        X509 *certificate = sk_X509_value(found.chain, i);
        X509_STORE_add_cert(trusted, certificate);
        if (tls->side == TLS_SERVER) /* Clients choose one of their certificates by it. */
            SSL_CTX_add_client_CA(tls->context, certificate);
    }
    if (found.certificate)
        X509_STORE_add_cert(trusted, found.certificate);
    /* As with Java, each of them counts, be it one that another one vouches for. */
    X509_STORE_set_flags(trusted, X509_V_FLAG_PARTIAL_CHAIN);
    bool any = sk_X509_num(found.chain) > 0 || found.certificate;
    free_identity(&found);
    buf_free(&store.text);
    if (any || err)
        return err;
    buf_printf(why, "%s: there is no certificate in it, or a damaged one",
               given ? "ssl.truststore.certificates" : store.location);
    return ERR_INVALID;
}

enum err tls_read_keys(const struct config *config, const char *listener, struct tls *tls, struct buf *why)
{
    enum err err = read_identity(config, listener, tls, why);
    return err ? err : read_trust(config, listener, tls, why);
}
