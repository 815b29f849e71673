/* tls_keys.c - loads the keystore and the truststore that the configs name into a TLS context; see tls.h. */
#include "broker/shell/tls_parts.h"

#include "broker/shell/java_tls.h"
#include "broker/shell/keystore.h"
#include "broker/shell/shell.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

enum { STORE_SIZE_MAX = 16 * 1024 * 1024 };

/* The configs of one keystore or truststore. */
struct store_configs {
    struct keystore_source source;
    const char *location, *type;
    const char *pem_key, *pem_certificates; /* Given inline. They count before `location`. */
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
        return "the peer does not use TLS";
    return reason ? reason : code ? "unknown error" : "the peer closed the connection";
}

static struct store_configs store_configs_of(const struct config *config, const char *listener, bool trust)
{
    struct store_configs store = {.source.trust = trust};
    store.location =
        tls_setting(config, listener, trust ? "ssl.truststore.location" : "ssl.keystore.location");
    store.type = tls_setting(config, listener, trust ? "ssl.truststore.type" : "ssl.keystore.type");
    store.type = store.type ? store.type : "JKS";
    store.source.password =
        tls_setting(config, listener, trust ? "ssl.truststore.password" : "ssl.keystore.password");
    store.pem_certificates = tls_setting(
        config, listener, trust ? "ssl.truststore.certificates" : "ssl.keystore.certificate.chain");
    if (!trust) {
        store.source.key_password = tls_setting(config, listener, "ssl.key.password");
        store.pem_key = tls_setting(config, listener, "ssl.keystore.key");
    }
    return store;
}

static bool is_inline(const struct store_configs *configs)
{
    return configs->pem_certificates && (configs->source.trust || configs->pem_key);
}

/* Starts an error message with the place that it is about. */
static enum err report(const struct store_configs *configs, const struct buf *cause, struct buf *why)
{
    if (!is_inline(configs))
        buf_printf(why, "%s (ssl.%s.location): ", configs->location, keystore_kind(&configs->source));
    else
        buf_printf(why, "%s: ",
                   configs->source.trust ? "ssl.truststore.certificates"
                                         : "ssl.keystore.key and ssl.keystore.certificate.chain");
    buf_put(why, cause->data, cause->size);
    return ERR_INVALID;
}

/* ---- reading a store ---- */

static struct bytes bytes_of_text(const char *text)
{
    return (struct bytes){(const uint8_t *)text, (int32_t)strlen(text)};
}

/* Java's JCEKS type also opens JKS files. */
static bool is_supported(const char *type, enum keystore_format format)
{
    return strcasecmp(type, "JKS") == 0 || strcasecmp(type, "PKCS12") == 0 || strcasecmp(type, "PEM") == 0 ||
           (strcasecmp(type, "JCEKS") == 0 && format == KEYSTORE_JKS);
}

static enum err report_type(const struct store_configs *configs, const char *type, struct buf *cause)
{
    buf_printf(cause,
               "stores of type %s are not supported, only JKS, PKCS12 and PEM. Convert it with `keytool "
               "-importkeystore -srckeystore %s -srcstoretype %s -destkeystore %s.p12 -deststoretype PKCS12` "
               "and set ssl.%s.type=PKCS12",
               type, configs->location, type, configs->location, keystore_kind(&configs->source));
    return ERR_INVALID;
}

static enum err report_format(const struct store_configs *configs, struct bytes data, struct buf *cause)
{
    const unsigned char *at = data.data;
    X509 *certificate = data.size > 0 ? d2i_X509(NULL, &at, data.size) : NULL;
    bool utf16 = data.size >= 2 && (get_be16(data.data) == 0xfffe || get_be16(data.data) == 0xfeff);
    if (data.size == 0)
        buf_printf(cause, "the file is empty; it must be a JKS, PKCS12 or PEM store");
    else if (certificate)
        buf_printf(cause,
                   "the file is one DER certificate, not a store; convert it to PEM with `openssl x509 "
                   "-inform DER -in %s`",
                   configs->location);
    else if (utf16)
        buf_printf(cause, "the file is UTF-16 text; convert it with `iconv -f UTF-16 -t UTF-8`");
    else
        buf_printf(cause, "the file is not a JKS, PKCS12 or PEM store, or it is truncated; copy it again in "
                          "binary mode, and decode it if it is base64");
    X509_free(certificate);
    return ERR_INVALID;
}

static enum err parse_file(const struct store_configs *configs, struct bytes data, struct keystore *store,
                           struct buf *cause)
{
    struct keystore_source source = configs->source;
    enum keystore_format format = keystore_format_of(data);
    source.data = data;
    if (!is_supported(configs->type, format))
        return report_type(configs, configs->type, cause);
    switch (format) {
    case KEYSTORE_JKS: return keystore_read_jks(&source, store, cause);
    case KEYSTORE_PKCS12: return keystore_read_pkcs12(&source, store, cause);
    case KEYSTORE_PEM: return keystore_read_pem(&source, data, store, cause);
    case KEYSTORE_JCEKS: return report_type(configs, "JCEKS", cause);
    case KEYSTORE_UNKNOWN: break;
    }
    return report_format(configs, data, cause);
}

static enum err read_store(const struct store_configs *configs, struct keystore *store, struct buf *why)
{
    struct buf file = {0}, cause = {0};
    struct stat about;
    enum err err;
    if (is_inline(configs)) {
        struct keystore_source source = configs->source;
        source.data = bytes_of_text(source.trust ? "" : configs->pem_key);
        err = keystore_read_pem(&source, bytes_of_text(configs->pem_certificates), store, &cause);
    } else if (stat(configs->location, &about) == 0 &&
               (!S_ISREG(about.st_mode) || about.st_size > STORE_SIZE_MAX)) {
        /* A client may have named it: a pipe would block the node for ever. */
        buf_printf(&cause, "not a regular file, or larger than 16 MiB");
        err = ERR_INVALID;
    } else {
        err = shell_read_text(configs->location, &file, why);
        if (err)
            buf_printf(why, " (ssl.%s.location)", keystore_kind(&configs->source));
        else
            err = parse_file(configs, (struct bytes){file.data, (int32_t)file.size}, store, &cause);
    }
    if (cause.size)
        err = report(configs, &cause, why);
    ERR_clear_error();
    buf_free(&file);
    buf_free(&cause);
    return err;
}

/* ---- the keystore ---- */

/* Explains why OpenSSL has just rejected `certificate`. */
static enum err report_certificate(X509 *certificate, struct buf *cause)
{
    int reason = ERR_GET_REASON(ERR_peek_last_error());
    const EVP_PKEY *key = X509_get0_pubkey(certificate);
    buf_printf(cause, "the certificate of ");
    tls_put_name(cause, certificate);
    if (key && (reason == SSL_R_EE_KEY_TOO_SMALL || reason == SSL_R_CA_KEY_TOO_SMALL))
        buf_printf(cause,
                   " has a %d-bit %s key, which is too weak; issue a new certificate with an RSA key of "
                   "at least 2048 bits or an EC key of at least 256 bits",
                   EVP_PKEY_get_bits(key), EVP_PKEY_get0_type_name(key));
    else if (reason == SSL_R_CA_MD_TOO_WEAK)
        buf_printf(cause,
                   " is signed with %s, which is too weak (SHA-1 and MD5 are not accepted); have it signed "
                   "again with SHA-256 (openssl -sha256, keytool -sigalg SHA256withRSA)",
                   OBJ_nid2ln(X509_get_signature_nid(certificate)));
    else
        buf_printf(cause, " cannot be used for TLS: %s; issue a new certificate with an RSA or EC key",
                   tls_reason());
    ERR_clear_error();
    return ERR_INVALID;
}

static enum err use_entry(SSL_CTX *context, const struct keystore_entry *entry, struct buf *cause)
{
    X509 *own = sk_X509_value(entry->chain, 0);
    if (X509_check_private_key(own, entry->key) != 1) {
        buf_printf(cause, "the private key does not match the certificate of ");
        tls_put_name(cause, own);
        buf_printf(cause,
                   "; use the key that the certificate was issued for, and put that certificate before "
                   "those of its issuers");
        ERR_clear_error();
        return ERR_INVALID;
    }
    if (SSL_CTX_use_certificate(context, own) != 1 || SSL_CTX_use_PrivateKey(context, entry->key) != 1)
        return report_certificate(own, cause);
    SSL_CTX_clear_chain_certs(context);
    for (int i = 1; i < sk_X509_num(entry->chain); i++)
        if (SSL_CTX_add1_chain_cert(context, sk_X509_value(entry->chain, i)) != 1)
            return report_certificate(sk_X509_value(entry->chain, i), cause);
    return OK;
}

/* Higher is better: meant for this side of TLS, then valid today, then strong, then not a CA's own key. */
static int rank_of(const struct keystore_entry *entry, enum tls_side side)
{
    X509 *own = sk_X509_value(entry->chain, 0);
    bool fits = X509_get_extended_key_usage(own) & (side == TLS_SERVER ? XKU_SSL_SERVER : XKU_SSL_CLIENT);
    bool valid = X509_cmp_current_time(X509_get0_notBefore(own)) < 0 &&
                 X509_cmp_current_time(X509_get0_notAfter(own)) > 0;
    bool strong = EVP_PKEY_get_security_bits(entry->key) >= 112;
    return fits * 8 + valid * 4 + strong * 2 + (X509_self_signed(own, 0) != 1);
}

/*
 * OpenSSL holds one key for each algorithm, and picks one that the peer supports. Going backwards leaves the
 * first of the best entries in place for each algorithm.
 */
static enum err use_best_entries(struct tls *tls, const struct keystore *store, struct buf *cause)
{
    int best = 0;
    enum err err = OK;
    if (store->entries.count == 0) {
        buf_printf(cause,
                   "the keystore has no private key with a certificate; check that it is not the truststore");
        return ERR_INVALID;
    }
    for (size_t i = 0; i < store->entries.count; i++) {
        int rank = rank_of(&store->entries.items[i], tls->side);
        best = rank > best ? rank : best;
    }
    for (size_t i = store->entries.count; i > 0 && !err; i--)
        if (rank_of(&store->entries.items[i - 1], tls->side) == best)
            err = use_entry(tls->context, &store->entries.items[i - 1], cause);
    return err;
}

static enum err load_keystore(const struct config *config, const char *listener, struct tls *tls,
                              struct buf *why)
{
    struct store_configs configs = store_configs_of(config, listener, false);
    struct keystore store = {0};
    struct buf cause = {0};
    if (!is_inline(&configs) && !configs.location) {
        if (tls->side == TLS_CLIENT && !configs.pem_key && !configs.pem_certificates)
            return OK;
        buf_printf(why,
                   "%s%sneeds a key and a certificate: ssl.keystore.location, or ssl.keystore.key and "
                   "ssl.keystore.certificate.chain",
                   listener ? listener : "", listener ? " " : "");
        return ERR_INVALID;
    }
    enum err err = read_store(&configs, &store, why);
    /* A Java client takes a keystore without a key, and then presents no certificate. */
    bool optional = tls->side == TLS_CLIENT && store.entries.count == 0;
    if (!err && !optional && use_best_entries(tls, &store, &cause))
        err = report(&configs, &cause, why);
    keystore_free(&store);
    buf_free(&cause);
    return err;
}

/* ---- the truststore ---- */

static enum err use_truststore(struct store_configs configs, struct tls *tls, struct buf *why)
{
    struct keystore store = {0};
    struct buf cause = {0};
    enum err err = read_store(&configs, &store, why);
    X509_STORE *trusted = SSL_CTX_get_cert_store(tls->context);
    for (size_t i = 0; i < store.certificates.count && !err; i++) {
        /* Parses its extensions, which the handshakes of several loops would otherwise do at the same time.
         */
        X509_check_purpose(store.certificates.items[i], -1, 0);
        X509_STORE_add_cert(trusted, store.certificates.items[i]);
        if (tls->side == TLS_SERVER) /* Clients choose one of their certificates by it. */
            SSL_CTX_add_client_CA(tls->context, store.certificates.items[i]);
    }
    /* As in Java, each of them is a trust anchor, also an intermediate CA. */
    X509_STORE_set_flags(trusted, X509_V_FLAG_PARTIAL_CHAIN);
    if (store.is_empty_in_java)
        buf_printf(&tls->warnings,
                   "%s%s: all its certificates are trusted, though Java would skip them; create the "
                   "truststore with `keytool -importcert`",
                   tls->warnings.size ? "; " : "", configs.location);
    if (!err && store.certificates.count == 0) {
        buf_printf(&cause,
                   "the truststore has no certificate; add the CA certificate with `keytool -importcert`");
        err = report(&configs, &cause, why);
    }
    keystore_free(&store);
    buf_free(&cause);
    return err;
}

/* Java uses its own CAs if the file is missing. That would let more clients in, so here it is an error. */
static enum err use_java_truststore(struct tls *tls, struct buf *why)
{
    const char *type = java_property(JAVA_TRUSTSTORE "Type"),
               *password = java_property(JAVA_TRUSTSTORE "Password");
    const struct store_configs configs = {
        .source = {.trust = true, .password = password && *password ? password : NULL},
        .location = java_property(JAVA_TRUSTSTORE),
        .type = type && *type ? type : "PKCS12"};
    size_t before = why->size;
    enum err err = ERR_INVALID;

    if (str_empty(str_of(configs.location)) || strcmp(configs.location, "NONE") == 0)
        buf_printf(why, "the truststore is not a file");
    else
        err = use_truststore(configs, tls, why);

    /* A listener that asks for no certificate can do with trusting none. */
    if (!tls_verifies_peer(tls)) {
        why->size = before;
        return OK;
    }

    if (err)
        buf_printf(why,
                   "; this is the store of the JVM option -D" JAVA_TRUSTSTORE ", with trustStorePassword "
                   "and trustStoreType: correct those, or set ssl.truststore.location");
    return err;
}

/* A type such as PKCS11 needs no file. */
static bool names_java_truststore(void)
{
    const char *type = java_property(JAVA_TRUSTSTORE "Type");
    return java_property(JAVA_TRUSTSTORE) || (type && *type && !is_supported(type, KEYSTORE_JKS));
}

static bool is_set_for_listener(const struct config *config, const char *listener, const char *name)
{
    char own[OPTION_NAME_MAX];

    listener_option_name(listener ? listener : "", name, own);
    return !str_empty(str_of(config_given(config, own)));
}

static enum err load_truststore(const struct config *config, const char *listener, struct tls *tls,
                                struct buf *why)
{
    const char *location = "ssl.truststore.location", *certificates = "ssl.truststore.certificates";
    struct store_configs configs = store_configs_of(config, listener, true);

    if (is_set_for_listener(config, listener, location) &&
        !is_set_for_listener(config, listener, certificates))
        configs.pem_certificates = NULL;

    tls->has_truststore = true;
    if (is_inline(&configs) || configs.location)
        return use_truststore(configs, tls, why);
    if (names_java_truststore())
        return use_java_truststore(tls, why);

    /* An empty value may come from a variable that was not set. Kafka does not start with it. */
    const char *empty = config_listener_text(config, listener, location) ? location : certificates;
    bool checks_clients = tls->side == TLS_SERVER && tls_verifies_peer(tls);
    if (checks_clients && config_listener_text(config, listener, empty)) {
        buf_printf(why, "%s is empty, so no client's certificate would be trusted; give it a value", empty);
        return ERR_INVALID;
    }

    /* Anybody can get a certificate from a public CA, so such a one is no login. */
    tls->has_truststore = false;
    if (checks_clients)
        buf_printf(&tls->warnings,
                   "%sssl.client.auth has no truststore, so no client's certificate is trusted; set "
                   "ssl.truststore.location",
                   tls->warnings.size ? "; " : "");
    else
        SSL_CTX_set_default_verify_paths(tls->context);
    return OK;
}

enum err tls_read_keys(const struct config *config, const char *listener, struct tls *tls, struct buf *why)
{
    enum err err = load_keystore(config, listener, tls, why);
    return err ? err : load_truststore(config, listener, tls, why);
}
