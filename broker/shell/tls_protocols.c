/*
 * tls_protocols.c - which TLS versions and cipher suites are enabled; see tls.h.
 *
 * As in Java, a version is enabled when ssl.enabled.protocols lists it and at least one enabled cipher suite
 * belongs to it. Versions before TLS 1.2 may be listed and are never used.
 */
#include "broker/shell/tls_parts.h"

#include "broker/shell/java_tls.h"

#include <openssl/err.h>
#include <stdio.h>

enum { TLS12 = 1, TLS13 = 2, BOTH = TLS12 | TLS13 };

static bool is_one_of(struct str name, const char *list)
{
    struct str item;
    while (name.size > 0 && list_next(&list, &item))
        if (name.size == item.size && strncasecmp(name.data, item.data, (size_t)name.size) == 0)
            return true;
    return false;
}

static void warn(struct tls *tls, const char *config, struct str item, const char *problem)
{
    buf_printf(&tls->warnings, "%s%s: %.*s %s", tls->warnings.size ? "; " : "", config, STR_ARG(item),
               problem);
}

static enum err read_versions(const struct config *config, struct tls *tls, int *versions, struct buf *why)
{
    const char *at = tls_setting(config, tls->listener, "ssl.enabled.protocols");
    struct str item;
    *versions = at ? 0 : BOTH;
    while (at && list_next(&at, &item)) {
        if (str_is_any_case(item, "TLSv1.2")) {
            *versions |= TLS12;
        } else if (str_is_any_case(item, "TLSv1.3")) {
            *versions |= TLS13;
        } else if (is_one_of(item, "SSLv2Hello,SSLv3,TLSv1,TLSv1.1")) {
            warn(tls, "ssl.enabled.protocols", item, "is insecure and stays disabled");
        } else {
            buf_printf(why,
                       "ssl.enabled.protocols: '%.*s' is not a TLS version; list TLSv1.2, TLSv1.3 or both",
                       STR_ARG(item));
            return ERR_INVALID;
        }
    }
    if (*versions)
        return OK;
    buf_printf(why, "ssl.enabled.protocols: versions before TLS 1.2 are disabled; add TLSv1.2 or TLSv1.3");
    return ERR_INVALID;
}

/* Java's ssl.protocol selects a client's default cipher suites, and so its highest version. Servers ignore
 * it. */
static int default_versions(const struct config *config, struct tls *tls, int enabled)
{
    struct str protocol = str_of(tls_setting(config, tls->listener, "ssl.protocol"));
    bool older = is_one_of(protocol, "SSLv3,TLSv1,TLSv1.1,TLSv1.2");
    if (!older && protocol.size > 0 && !is_one_of(protocol, "TLSv1.3,TLS,SSL,Default"))
        warn(tls, "ssl.protocol", protocol, "is unknown, so TLSv1.3 is used");
    return older && tls->side == TLS_CLIENT && (enabled & TLS12) ? TLS12 : BOTH;
}

/* Takes the standard names, as Java does, and OpenSSL's cipher strings. */
static void add_suite(struct tls *tls, struct str item, struct buf *tls12, struct buf *tls13)
{
    char name[128];
    snprintf(name, sizeof name, "%.*s", STR_ARG(item));
    if (strcmp(name, "TLS_EMPTY_RENEGOTIATION_INFO_SCSV") == 0) /* A signal that OpenSSL sends by itself. */
        return;
    const char *known = OPENSSL_cipher_name(name);
    bool is_known = strcmp(known, "(NONE)") != 0;
    if (!is_known && !strchr(name, ':') && (strncmp(name, "TLS_", 4) == 0 || strncmp(name, "SSL_", 4) == 0)) {
        warn(tls, "ssl.cipher.suites", item, "is not supported and stays disabled");
        return;
    }
    struct buf *list = strncmp(name, "TLS_", 4) == 0 && !strstr(name, "_WITH_") ? tls13 : tls12;
    buf_printf(list, "%s%.*s", list->size ? ":" : "", STR_ARG(is_known ? str_of(known) : item));
}

/* Yields the versions that have at least one suite. */
static int enable_suites(struct tls *tls, const char *list)
{
    struct buf tls12 = {0}, tls13 = {0};
    struct str item;
    int versions = 0;
    while (list_next(&list, &item))
        add_suite(tls, item, &tls12, &tls13);
    buf_put_u8(&tls12, 0);
    buf_put_u8(&tls13, 0);
    if (SSL_CTX_set_ciphersuites(tls->context, (char *)tls13.data) == 1 && tls13.size > 1)
        versions |= TLS13;
    if (tls12.size > 1 && SSL_CTX_set_cipher_list(tls->context, (char *)tls12.data) == 1)
        versions |= TLS12;
    ERR_clear_error();
    /* As in Java, the server's order decides, and DHE suites need no parameters from the operator. */
    SSL_CTX_set_options(tls->context, SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_dh_auto(tls->context, 1);
    buf_free(&tls12);
    buf_free(&tls13);
    return versions;
}

enum err tls_read_protocols(const struct config *config, struct tls *tls, struct buf *why)
{
    const char *own = tls_setting(config, tls->listener, "ssl.cipher.suites");
    const char *suites = own ? own : java_tls_cipher_suites(tls->side);
    int enabled;
    enum err err = read_versions(config, tls, &enabled, why);
    if (err)
        return err;
    int versions = enabled & (suites ? enable_suites(tls, suites) : default_versions(config, tls, enabled));
    if (!versions) {
        buf_printf(why, "%s has no supported suite for a version in ssl.enabled.protocols; add %s",
                   own ? "ssl.cipher.suites" : "the JVM option -Djdk.tls.*.cipherSuites",
                   enabled & TLS13 ? "one such as TLS_AES_256_GCM_SHA384"
                                   : "one such as TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, or enable TLSv1.3");
        return ERR_INVALID;
    }
    verify(SSL_CTX_set_min_proto_version(tls->context, versions & TLS12 ? TLS1_2_VERSION : TLS1_3_VERSION) ==
           1);
    verify(SSL_CTX_set_max_proto_version(tls->context, versions & TLS13 ? TLS1_3_VERSION : TLS1_2_VERSION) ==
           1);
    return OK;
}
