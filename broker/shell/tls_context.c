/* tls_context.c - how TLS is spoken, by the settings ssl.*; see tls.h. */
#include "broker/shell/tls_parts.h"

#include "common/timers.h"

#include <stdio.h>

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
    return !server || SSL_CTX_set_session_id_context(tls->context, (const unsigned char *)"cairn", 5) == 1;
}

static enum err read_protocols(const struct config *config, const char *listener, struct tls *tls,
                               struct buf *why)
{
    int least = 0, most = 0;
    struct str item;
    const char *at = tls_setting(config, listener, "ssl.enabled.protocols");
    while (list_next(&at, &item)) {
        int version = str_is(item, "TLSv1.3") ? TLS1_3_VERSION : TLS1_2_VERSION;
        least = !least || version < least ? version : least;
        most = version > most ? version : most;
    }
    if (SSL_CTX_set_min_proto_version(tls->context, least) == 1 &&
        SSL_CTX_set_max_proto_version(tls->context, most) == 1)
        return OK;
    buf_printf(why, "ssl.enabled.protocols: %s", tls_reason());
    return ERR_INVALID;
}

/* Names are those of the standard, as Java has them; OpenSSL has names of its own for those of TLS 1.2. */
static enum err read_ciphers(const struct config *config, const char *listener, struct tls *tls,
                             struct buf *why)
{
    struct buf newer = {0}, older = {0};
    struct str item;
    const char *at = tls_setting(config, listener, "ssl.cipher.suites");
    enum err err = OK;
    if (!at)
        return OK;
    while (!err && list_next(&at, &item)) {
        char name[80];
        snprintf(name, sizeof name, "%.*s", STR_ARG(item));
        const char *known = OPENSSL_cipher_name(name);
        bool is_newer = strncmp(name, "TLS_", 4) == 0 && !strstr(name, "_WITH_");
        struct buf *list = is_newer ? &newer : &older;
        buf_printf(list, "%s%s", list->size ? ":" : "",
                   !is_newer && strcmp(known, "(NONE)") != 0 ? known : name);
    }
    buf_put_u8(&newer, 0);
    buf_put_u8(&older, 0);
    /* An empty list of one kind means none of them. */
    if (SSL_CTX_set_ciphersuites(tls->context, (char *)newer.data) != 1 ||
        (older.size > 1 && SSL_CTX_set_cipher_list(tls->context, (char *)older.data) != 1)) {
        buf_printf(why, "ssl.cipher.suites: %s", tls_reason());
        err = ERR_INVALID;
    }
    if (older.size == 1)
        SSL_CTX_set_min_proto_version(tls->context, TLS1_3_VERSION);
    buf_free(&newer);
    buf_free(&older);
    return err;
}

static void read_client_auth(const struct config *config, const char *listener, struct tls *tls)
{
    /* Where SASL asks for a name, the general setting is not meant (KIP-684). */
    char own[OPTION_NAME_MAX];
    listener_option_name(listener ? listener : "", "ssl.client.auth", own);
    const char *auth =
        tls->owner.on_peer ? tls_setting(config, listener, "ssl.client.auth") : config_given(config, own);
    const char *check = tls_setting(config, listener, "ssl.endpoint.identification.algorithm");
    int mode = SSL_VERIFY_PEER;
    if (tls->side == TLS_SERVER)
        mode = auth && strcmp(auth, "required") == 0    ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT
               : auth && strcmp(auth, "requested") == 0 ? SSL_VERIFY_PEER
                                                        : SSL_VERIFY_NONE;
    SSL_CTX_set_verify(tls->context, mode, NULL);
    tls->check_host = check != NULL;
}

enum err tls_load(struct tls *tls, const struct config *config, bool as_heir, struct buf *why)
{
    struct tls fresh = *tls;
    tls_forget(tls);
    if (!make_context(&fresh)) {
        buf_printf(why, "OpenSSL: %s", tls_reason());
        return ERR_UNSUPPORTED;
    }
    read_client_auth(config, tls->listener, &fresh);
    enum err err = read_protocols(config, tls->listener, &fresh, why);
    if (!err)
        err = read_ciphers(config, tls->listener, &fresh, why);
    if (!err)
        err = tls_read_keys(config, tls->listener, &fresh, why);
    if (!err && as_heir)
        err = tls_check_heir(config, tls, fresh.context, why);
    if (err) {
        SSL_CTX_free(fresh.context);
        return err;
    }
    tls->next = fresh.context;
    tls->check_host = fresh.check_host;
    return OK;
}

void tls_renew(struct tls *tls)
{
    verify(tls->next != NULL);
    SSL_CTX *old = tls->context;
    pthread_mutex_lock(&tls->lock);
    tls->context = tls->next;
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
    mem_free(tls->listener);
    mem_free(tls);
}

void tls_skip_verification(struct tls *tls)
{
    verify(tls->side == TLS_CLIENT);
    SSL_CTX_set_verify(tls->context, SSL_VERIFY_NONE, NULL);
}
