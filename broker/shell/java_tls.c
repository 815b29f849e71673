/* java_tls.c - see java_tls.h. */
#include "broker/shell/java_tls.h"

#include "broker/shell/lookup.h"
#include "common/java_options.h"

#include <openssl/x509v3.h>

#define SECURITY_FILE "java.security.properties"
#define USE_CONFIGS \
    "remove it, and restrict TLS with ssl.enabled.protocols, ssl.cipher.suites and the truststore"

enum { CHAIN_LENGTH_DEFAULT = 10 };

extern char **environ;

static struct arena arena;
static struct java_options options = {.world = &lookup_world, .arena = &arena};

static void read_options(void)
{
    java_options_read(&options, environ);
}

static const struct java_options *process_options(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, read_options);
    return &options;
}

const char *java_property(const char *name)
{
    return map_get_str(&process_options()->properties, str_of(name));
}

static bool is_true(const char *name)
{
    return str_is_any_case(str_of(java_property(name)), "true");
}

/* ---- the file of security properties ---- */

/* Is this entry of a disabledAlgorithms property something that Cairn rejects anyway? */
static bool is_always_disabled(struct str entry)
{
    const char *known = "SSLv2Hello,SSLv2,SSLv3,TLSv1,TLSv1.1,DTLSv1.0,RC4,DES,DESede,3DES_EDE_CBC,anon,NULL,"
                        "ECDH,MD2,MD5,MD5withRSA,SHA1 jdkCA & usage TLSServer,EC keySize < 224,"
                        "SHA1 usage SignedJAR & denyAfter 2019-01-01,RSA keySize < 1024,DSA keySize < 1024,"
                        "DH keySize < 1024,RSA keySize < 2048,DSA keySize < 2048,DH keySize < 2048";

    for (struct str item; list_next(&known, &item);)
        if (str_eq(item, entry))
            return true;
    return false;
}

static enum err check_security_property(void *why, struct str name, struct str value)
{
    if (!str_is(name, "jdk.tls.disabledAlgorithms") && !str_is(name, "jdk.certpath.disabledAlgorithms") &&
        !str_is(name, "jdk.security.caDistrustPolicies") && !str_is(name, "include"))
        return OK;

    char *list = mem_copy_str(value);
    struct str entry;
    enum err err = OK;
    for (const char *at = list; !err && list_next(&at, &entry);)
        if (!is_always_disabled(entry)) {
            buf_printf(why, "Cairn cannot enforce '%.*s' in %.*s", STR_ARG(entry), STR_ARG(name));
            err = ERR_INVALID;
        }

    mem_free(list);
    return err;
}

static enum err check_security_file(struct buf *why)
{
    const char *path = java_property(SECURITY_FILE);
    if (!path || !*path)
        return OK;

    path += *path == '=';
    if (strncmp(path, "file:", strlen("file:")) == 0)
        path += strlen("file:");

    struct buf text = {0}, cause = {0};
    bool good = lookup_world.read(path, &text, &cause) &&
                !properties_parse((struct str){(char *)text.data, (int32_t)text.size},
                                  check_security_property, &cause);
    if (!good)
        buf_printf(why, "the JVM option -D" SECURITY_FILE "=%s: %.*s; " USE_CONFIGS, path, (int)cause.size,
                   cause.size ? (char *)cause.data : "");

    buf_free(&text);
    buf_free(&cause);
    return good ? OK : ERR_INVALID;
}

/* ---- system properties ---- */

static enum err reject_if_set(const char *name, const char *advice, struct buf *why)
{
    if (str_empty(str_of(java_property(name))))
        return OK;

    buf_printf(why, "the JVM option -D%s restricts TLS in a way that Cairn cannot enforce; %s", name, advice);
    return ERR_INVALID;
}

enum err java_tls_check_options(const struct config *config, const struct tls *tls, struct buf *why)
{
    const char *revocation = "com.sun.net.ssl.checkRevocation";
    bool server = tls->side == TLS_SERVER;

    if (process_options()->unreadable && tls_verifies_peer(tls)) {
        buf_printf(
            why,
            "the file of JVM options %s cannot be read, and it may name a truststore; restore the file, "
            "or remove it from KAFKA_OPTS or the variable that names it",
            process_options()->unreadable);
        return ERR_INVALID;
    }
    if (is_true(revocation) && tls_verifies_peer(tls))
        return reject_if_set(
            revocation,
            "it checks neither CRLs nor OCSP, so deny the principals of revoked certificates "
            "with ACLs or replace their CA, and then remove the option",
            why);

    enum err err = reject_if_set("jdk.tls.namedGroups", USE_CONFIGS, why);
    if (!err)
        err = reject_if_set(server ? "jdk.tls.server.SignatureSchemes" : "jdk.tls.client.SignatureSchemes",
                            USE_CONFIGS, why);
    if (!err && !tls_setting(config, tls->listener, "ssl.cipher.suites"))
        err = reject_if_set(server ? "jdk.tls.server.cipherSuites" : "jdk.tls.client.cipherSuites",
                            "remove it, and list the suites in ssl.cipher.suites", why);
    return err ? err : check_security_file(why);
}

/* ---- chains ---- */

static int32_t chain_length_max(enum tls_side side)
{
    const char *own = side == TLS_SERVER ? "jdk.tls.server.maxInboundCertificateChainLength"
                                         : "jdk.tls.client.maxInboundCertificateChainLength";
    int32_t length;

    if (item_number(str_of(java_property(own)), &length) ||
        item_number(str_of(java_property("jdk.tls.maxCertificateChainLength")), &length))
        return length;
    return CHAIN_LENGTH_DEFAULT;
}

int java_tls_check_chain(X509_STORE_CTX *verified, enum tls_side side)
{
    STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(verified);
    X509 *peer = sk_X509_value(chain, 0), *anchor = sk_X509_value(chain, sk_X509_num(chain) - 1);

    if (sk_X509_num(X509_STORE_CTX_get0_untrusted(verified)) > chain_length_max(side))
        return X509_V_ERR_CERT_CHAIN_TOO_LONG;

    /* Java asks nothing more of a certificate that is itself in the truststore. */
    if (X509_STORE_CTX_get_num_untrusted(verified) == 0 || peer == anchor)
        return X509_V_OK;

    if (side == TLS_SERVER && !(X509_get_key_usage(peer) & KU_DIGITAL_SIGNATURE))
        return X509_V_ERR_KEYUSAGE_NO_DIGITAL_SIGNATURE;

    bool may_issue = X509_get_extension_flags(anchor) & (EXFLAG_CA | EXFLAG_V1);
    return may_issue || is_true("jdk.security.allowNonCaAnchor") ? X509_V_OK : X509_V_ERR_INVALID_CA;
}
