/* tls_context.c - how TLS is spoken, by the settings ssl.*; see tls.h. */
#include "broker/shell/tls_parts.h"

#include "broker/shell/java_tls.h"
#include "broker/shell/tls_expiry.h"
#include "common/timers.h"

static bool make_context(struct tls *tls)
{
    bool server = tls->side == TLS_SERVER;
    tls->context = SSL_CTX_new(server ? TLS_server_method() : TLS_client_method());
    if (!tls->context)
        return false;
    SSL_CTX_set_mode(tls->context, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_options(tls->context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
    SSL_CTX_set_read_ahead(tls->context, 1);                          /* A record with its head at once. */
    SSL_CTX_set_session_cache_mode(tls->context, SSL_SESS_CACHE_OFF); /* Tickets do without. */
    return !server || (SSL_CTX_set_session_id_context(tls->context, (const unsigned char *)"cairn", 5) == 1 &&
                       tls_expiry_limit_tickets(tls->context));
}

enum err tls_check_client_auth(const char *value, struct buf *why)
{
    if (!value || !*value || strcasecmp(value, "none") == 0 || strcasecmp(value, "requested") == 0 ||
        strcasecmp(value, "required") == 0)
        return OK;
    buf_printf(why, "ssl.client.auth: '%s' is not one of none|requested|required", value);
    return ERR_INVALID;
}

static enum err read_client_auth(const struct config *config, struct tls *tls, struct buf *why)
{
    /* Where SASL asks for a name, the general setting is not meant (KIP-684). */
    char own[OPTION_NAME_MAX];
    listener_option_name(tls->listener ? tls->listener : "", "ssl.client.auth", own);
    const char *auth = tls->owner.on_peer ? tls_setting(config, tls->listener, "ssl.client.auth")
                                          : config_given(config, own);
    int mode = SSL_VERIFY_NONE;
    if (auth && strcasecmp(auth, "required") == 0)
        mode = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    else if (auth && strcasecmp(auth, "requested") == 0)
        mode = SSL_VERIFY_PEER;
    SSL_CTX_set_verify(tls->context, mode, NULL);
    return tls_check_client_auth(auth, why);
}

/* Java also has LDAP and LDAPS, which check the same names. `none` is librdkafka's word for empty. */
static enum err read_server_auth(const struct config *config, struct tls *tls, struct buf *why)
{
    const char *check = tls_setting(config, tls->listener, "ssl.endpoint.identification.algorithm");
    SSL_CTX_set_verify(tls->context, SSL_VERIFY_PEER, NULL);
    tls->check_host = check && strcasecmp(check, "none") != 0;
    if (!tls->check_host || strcasecmp(check, "https") == 0 || strcasecmp(check, "ldap") == 0 ||
        strcasecmp(check, "ldaps") == 0)
        return OK;
    buf_printf(why,
               "ssl.endpoint.identification.algorithm: '%s' is unknown; set https to verify the server's "
               "host name, or leave it empty to disable verification",
               check);
    return ERR_INVALID;
}

/* OpenSSL calls this for each certificate, and for the peer's own last. */
static int verify_chain(int is_valid, X509_STORE_CTX *chain)
{
    struct tls *tls = X509_STORE_get_ex_data(X509_STORE_CTX_get0_store(chain), 0);
    if (!is_valid || X509_STORE_CTX_get_error_depth(chain) > 0)
        return is_valid;

    pthread_mutex_lock(&tls->lock);
    bool trusts_nobody = tls->trusts_nobody;
    pthread_mutex_unlock(&tls->lock);

    int error = trusts_nobody ? X509_V_ERR_CERT_UNTRUSTED : java_tls_check_chain(chain, tls->side);
    X509_STORE_CTX_set_error(chain, error);
    return error == X509_V_OK;
}

void tls_trust_nobody(struct tls *tls)
{
    pthread_mutex_lock(&tls->lock);
    tls->trusts_nobody = true;
    pthread_mutex_unlock(&tls->lock);
}

static enum err check_truststore_stays(const struct tls *tls, const struct tls *fresh, struct buf *why)
{
    if (!tls->has_truststore || fresh->has_truststore || !tls_verifies_peer(fresh))
        return OK;

    buf_printf(why, "without a truststore no client's certificate would be trusted; set "
                    "ssl.truststore.location to another store instead of deleting it");
    return ERR_INVALID;
}

enum err tls_load(struct tls *tls, const struct config *config, bool as_heir, struct buf *why)
{
    struct tls fresh = *tls;
    tls_forget(tls);
    if (!make_context(&fresh)) {
        buf_printf(why, "OpenSSL: %s", tls_reason());
        return ERR_UNSUPPORTED;
    }
    fresh.warnings = (struct buf){0};
    enum err err = tls->side == TLS_SERVER ? read_client_auth(config, &fresh, why)
                                           : read_server_auth(config, &fresh, why);
    if (!err)
        err = java_tls_apply_options(&fresh, why);
    if (!err)
        err = tls_read_protocols(config, &fresh, why);
    if (!err)
        err = tls_read_keys(config, tls->listener, &fresh, why);
    if (!err && as_heir)
        err = check_truststore_stays(tls, &fresh, why);
    if (!err && as_heir)
        err = tls_check_heir(config, tls, fresh.context, why);
    if (err) {
        if (tls->listener)
            buf_printf(why, " (listener %s)", tls->listener);
        SSL_CTX_free(fresh.context);
        buf_free(&fresh.warnings);
        return err;
    }
    mem_require(X509_STORE_set_ex_data(SSL_CTX_get_cert_store(fresh.context), 0, tls) == 1);
    SSL_CTX_set_verify(fresh.context, SSL_CTX_get_verify_mode(fresh.context), verify_chain);
    tls->next = fresh.context;
    tls->next_has_truststore = fresh.has_truststore;
    tls->check_host = fresh.check_host;
    buf_free(&tls->warnings);
    tls->warnings = fresh.warnings;
    return OK;
}

struct str tls_warnings(const struct tls *tls)
{
    return (struct str){(const char *)tls->warnings.data, (int32_t)tls->warnings.size};
}

void tls_renew(struct tls *tls)
{
    verify(tls->next != NULL);
    SSL_CTX *old = tls->context;
    pthread_mutex_lock(&tls->lock);
    tls->context = tls->next;
    tls->has_truststore = tls->next_has_truststore;
    tls->trusts_nobody = false;
    pthread_mutex_unlock(&tls->lock);
    tls->next = NULL;
    SSL_CTX_free(old); /* Connections that stand hold it. */
}

void tls_forget(struct tls *tls)
{
    SSL_CTX_free(tls->next);
    tls->next = NULL;
}

enum err tls_open(const struct config *config, const char *listener, enum tls_side side,
                  const struct tls_owner *owner, struct tls **out, struct buf *why)
{
    struct tls *tls = mem_zalloc(sizeof *tls);
    pthread_mutex_init(&tls->lock, NULL);
    tls->owner = *owner;
    tls->side = side;
    tls->listener = listener ? mem_copy_text(listener, strlen(listener)) : NULL;
    tls->setup_ms = span_of(config_int(config, "socket.connection.setup.timeout.ms"));
    tls->bio = tls_make_bio();
    enum err err = tls_load(tls, config, false, why);
    if (err) {
        tls_free(tls);
        return err;
    }
    tls_renew(tls);
    *out = tls;
    return OK;
}

void tls_free(struct tls *tls)
{
    if (!tls)
        return;
    tls_forget(tls);
    SSL_CTX_free(tls->context);
    BIO_meth_free(tls->bio);
    buf_free(&tls->warnings);
    mem_free(tls->listener);
    mem_free(tls);
}

void tls_set_context(struct tls *tls, void *context)
{
    tls->owner.context = context;
}

void tls_skip_verification(struct tls *tls)
{
    verify(tls->side == TLS_CLIENT);
    SSL_CTX_set_verify(tls->context, SSL_VERIFY_NONE, NULL);
}
