/* java_tls.c - see java_tls.h. */
#include "broker/shell/java_tls.h"

#include "broker/shell/lookup.h"
#include "common/encoding.h"
#include "common/java_options.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <unistd.h>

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

/* An error is only for an option by which Kafka would reject a certificate. Others get this warning. */
static void warn_unapplied(struct tls *tls, const char *option, struct str detail)
{
    buf_printf(&tls->warnings, "%sthe JVM option -D%s is not enforced: %.*s", tls->warnings.size ? "; " : "",
               option, STR_ARG(detail));
}

/* ---- the file of security properties ---- */

struct security_review {
    struct tls *tls;
    struct buf refused, unapplied;
};

/* Is this entry of a disabledAlgorithms property something that Cairn rejects anyway? */
static bool is_always_disabled(struct str entry)
{
    const char *known = "SSLv2Hello,SSLv2,SSLv3,TLSv1,TLSv1.1,DTLSv1.0,RC4,DES,DESede,3DES_EDE_CBC,anon,NULL,"
                        "ECDH,MD2,MD5,MD5withRSA,SHA1 jdkCA & usage TLSServer,EC keySize < 224,"
                        "SHA1 usage SignedJAR & denyAfter 2019-01-01,RSA keySize < 1024,DSA keySize < 1024,"
                        "DH keySize < 1024,RSA keySize < 2048,DSA keySize < 2048,DH keySize < 2048";

    for (struct str item; list_next(&known, &item);)
        if (item.size == entry.size && strncasecmp(item.data, entry.data, (size_t)item.size) == 0)
            return true;
    return false;
}

/* Versions, ciphers and key exchanges are not in certificates. OpenSSL rejects SHA-1 in them. The
 * included curves are a default of the JDK. */
static bool may_reject_certificates(struct str entry)
{
    const char *others =
        "TLS,SSL,DTLS,DH,DiffieHellman,ECDH,AES,DES,RC2,RC4,ChaCha20,Hmac,SHA1,rsa_pkcs1_sha1,"
        "ecdsa_sha1,dsa_sha1,include jdk.disabled.namedCurves";

    for (struct str start; list_next(&others, &start);)
        if (start.size <= entry.size && strncasecmp(start.data, entry.data, (size_t)start.size) == 0)
            return false;
    return true;
}

static enum err check_security_property(void *context, struct str name, struct str value)
{
    struct security_review *review = context;
    bool has_algorithms =
        str_is(name, "jdk.tls.disabledAlgorithms") || str_is(name, "jdk.certpath.disabledAlgorithms");
    bool includes = str_is(name, "include");

    /* The policies that distrust public CAs are on in every JDK, so a file that names them adds nothing. */
    if (!has_algorithms && !includes && !str_is(name, "jdk.security.caDistrustPolicies"))
        return OK;

    char *list = mem_copy_str(value);
    struct str entry;
    for (const char *at = list; !review->refused.size && list_next(&at, &entry);) {
        if (is_always_disabled(entry))
            continue;

        if (tls_verifies_peer(review->tls) &&
            (includes || (has_algorithms && may_reject_certificates(entry))))
            buf_printf(&review->refused, "Cairn cannot enforce '%.*s' in %.*s", STR_ARG(entry),
                       STR_ARG(name));
        else
            buf_printf(&review->unapplied, "%s%.*s", review->unapplied.size ? ", " : "", STR_ARG(entry));
    }

    mem_free(list);
    return review->refused.size ? ERR_INVALID : OK;
}

static enum err check_security_file(struct tls *tls, struct buf *why)
{
    const char *path = java_property(SECURITY_FILE);
    if (!path || !*path)
        return OK;

    path += *path == '=';
    if (strncmp(path, "file:", strlen("file:")) == 0)
        path += strlen("file:");

    /* Java skips a file that does not exist. It may find one by a URL or a ${property}. */
    bool is_absent = !strpbrk(path, ":%$") && access(path, F_OK) != 0 && errno == ENOENT;
    bool is_needed = tls_verifies_peer(tls) && !is_absent && strcmp(path, "/dev/null") != 0;
    struct security_review review = {.tls = tls};
    struct buf text = {0};
    enum err err = is_needed ? ERR_INVALID : OK;

    struct buf *problem = is_needed ? &review.refused : &review.unapplied;
    if (lookup_world.read(path, &text, problem) && !encoding_check(buf_text(&text), problem))
        err = properties_parse(buf_text(&text), check_security_property, &review);
    if (err)
        buf_printf(why, "the JVM option -D" SECURITY_FILE "=%s: %.*s; " USE_CONFIGS, path,
                   STR_ARG(buf_text(&review.refused)));
    else if (review.unapplied.size)
        warn_unapplied(tls, SECURITY_FILE, buf_text(&review.unapplied));

    buf_free(&text);
    buf_free(&review.refused);
    buf_free(&review.unapplied);
    return err;
}

/* ---- system properties ---- */

static enum err reject_if_set(const char *name, const char *advice, struct buf *why)
{
    if (str_empty(str_of(java_property(name))))
        return OK;

    buf_printf(why, "the JVM option -D%s restricts TLS in a way that Cairn cannot enforce; %s", name, advice);
    return ERR_INVALID;
}

/* As in Java, a name that is unknown is skipped. */
static enum err apply_groups(struct tls *tls, struct buf *why)
{
    const char *option = "jdk.tls.namedGroups", *at = java_property(option);
    char accepted[OPTION_NAME_MAX] = "", longer[2 * OPTION_NAME_MAX];

    for (struct str item; list_next(&at, &item);) {
        (void)snprintf(longer, sizeof longer, "%s%s%.*s", accepted, *accepted ? ":" : "", STR_ARG(item));
        if (SSL_CTX_set1_groups_list(tls->context, longer) == 1)
            text_join(accepted, sizeof accepted, str_of(longer), "");
    }

    ERR_clear_error();
    return *accepted ? OK : reject_if_set(option, "add a group such as x25519 or secp256r1", why);
}

const char *java_tls_cipher_suites(enum tls_side side)
{
    const char *suites =
        java_property(side == TLS_SERVER ? "jdk.tls.server.cipherSuites" : "jdk.tls.client.cipherSuites");
    return suites && *suites ? suites : NULL;
}

enum err java_tls_apply_options(struct tls *tls, struct buf *why)
{
    const char *revocation = "com.sun.net.ssl.checkRevocation";
    const char *schemes =
        tls->side == TLS_SERVER ? "jdk.tls.server.SignatureSchemes" : "jdk.tls.client.SignatureSchemes";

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

    if (tls_verifies_peer(tls) && reject_if_set(schemes, USE_CONFIGS, why))
        return ERR_INVALID;
    if (!str_empty(str_of(java_property(schemes))))
        warn_unapplied(tls, schemes, str_of(java_property(schemes)));

    enum err err = apply_groups(tls, why);
    return err ? err : check_security_file(tls, why);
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
