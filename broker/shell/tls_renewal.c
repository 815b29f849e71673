/*
 * tls_renewal.c - how long certificates hold, and whether a new one may take the place of an old one; see
 * tls.h.
 *
 * WHY. A wrong file would lock clients out, or the other nodes, and those who could mend it as well. So a new
 * certificate has to speak for the same names, as with Kafka; and nodes have to believe what they show one
 * another.
 */
#include "broker/shell/tls_parts.h"

#include <openssl/x509v3.h>
#include <time.h>

static int64_t ms_of(const ASN1_TIME *time)
{
    struct tm parts;
    return ASN1_TIME_to_tm(time, &parts) == 1 ? (int64_t)timegm(&parts) * 1000 : 0;
}

static void narrow(const X509 *certificate, int64_t *begin_ms, int64_t *end_ms)
{
    int64_t begin = ms_of(X509_get0_notBefore(certificate)), end = ms_of(X509_get0_notAfter(certificate));
    *begin_ms = begin > *begin_ms ? begin : *begin_ms;
    *end_ms = end < *end_ms ? end : *end_ms;
}

bool tls_times(const struct tls *tls, int64_t *begin_ms, int64_t *end_ms)
{
    const X509 *own = SSL_CTX_get0_certificate(tls->context);
    STACK_OF(X509) *chain = NULL;
    *begin_ms = INT64_MIN;
    *end_ms = INT64_MAX;
    if (!own)
        return false;
    narrow(own, begin_ms, end_ms);
    SSL_CTX_get0_chain_certs(tls->context, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++)
        narrow(sk_X509_value(chain, i), begin_ms, end_ms);
    return true;
}

bool tls_peer_times(struct socket *socket, int64_t *begin_ms, int64_t *end_ms)
{
    const SSL *session = tls_session(socket);
    STACK_OF(X509) *chain = session ? SSL_get_peer_cert_chain(session) : NULL;
    *end_ms = INT64_MAX;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        const X509 *one = sk_X509_value(chain, i);
        int64_t end = ms_of(X509_get0_notAfter(one));
        if (end < *end_ms)
            *begin_ms = ms_of(X509_get0_notBefore(one));
        *end_ms = end < *end_ms ? end : *end_ms;
    }
    return sk_X509_num(chain) > 0;
}

/* ---- heirs ---- */

static bool has_place(const GENERAL_NAMES *places, GENERAL_NAME *wanted)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(places); i++)
        if (GENERAL_NAME_cmp(sk_GENERAL_NAME_value(places, i), wanted) == 0)
            return true;
    return false;
}

/* Hosts and addresses: the new one may have more of them, and none less. */
static bool has_same_places(X509 *old, X509 *next)
{
    GENERAL_NAMES *before = X509_get_ext_d2i(old, NID_subject_alt_name, NULL, NULL);
    GENERAL_NAMES *after = X509_get_ext_d2i(next, NID_subject_alt_name, NULL, NULL);
    bool same = true;
    for (int i = 0; i < sk_GENERAL_NAME_num(before) && same; i++)
        same = has_place(after, sk_GENERAL_NAME_value(before, i));
    GENERAL_NAMES_free(before);
    GENERAL_NAMES_free(after);
    return same;
}

static void complain(X509 *old, X509 *next, struct buf *why)
{
    buf_printf(why, "the distinguished name of the new certificate is ");
    tls_put_name(why, next);
    buf_printf(why, " but that of the current one is ");
    tls_put_name(why, old);
    buf_printf(why, "; set ssl.allow.dn.changes=true to allow the change");
}

/* Would somebody with these trusted certificates believe whoever shows the keys of `context`? */
static bool is_believed(SSL_CTX *context, SSL_CTX *by, const char **why)
{
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    STACK_OF(X509) *chain = NULL;
    SSL_CTX_get0_chain_certs(context, &chain);
    verify(check && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(by), SSL_CTX_get0_certificate(context),
                                        chain) == 1);
    bool good = X509_verify_cert(check) == 1;
    *why = X509_verify_cert_error_string(X509_STORE_CTX_get_error(check));
    X509_STORE_CTX_free(check);
    return good;
}

enum err tls_check_heir(const struct config *config, const struct tls *tls, SSL_CTX *next, struct buf *why)
{
    X509 *old = SSL_CTX_get0_certificate(tls->context), *own = SSL_CTX_get0_certificate(next);
    const char *reason;
    if (!old || !own)
        return OK;
    if (!config_bool(config, "ssl.allow.dn.changes") &&
        X509_NAME_cmp(X509_get_subject_name(old), X509_get_subject_name(own)) != 0) {
        complain(old, own, why);
        return ERR_INVALID;
    }
    if (!config_bool(config, "ssl.allow.san.changes") && !has_same_places(old, own)) {
        buf_printf(why, "the new certificate lacks a subject alternative name (SAN) of the current one; set "
                        "ssl.allow.san.changes=true to allow the change");
        return ERR_INVALID;
    }
    /* What this node shows to others, which trust the same as it does, and may do so a while longer. */
    if (tls->side == TLS_CLIENT &&
        (!is_believed(next, next, &reason) || !is_believed(next, tls->context, &reason))) {
        buf_printf(why, "other nodes would not trust the new certificate: %s", reason);
        return ERR_INVALID;
    }
    return OK;
}
