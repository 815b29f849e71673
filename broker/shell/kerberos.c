/* kerberos.c - identities and GSS-API security contexts; see kerberos.h. */
#include "broker/shell/kerberos_parts.h"

#include <ctype.h>

struct kerberos_context {
    const struct kerberos_library *lib;
    gss_ctx_id_t handle;
    char *server; /* Of a client: the server's principal. */
};

struct status {
    OM_uint32 major, minor;
};

/* ---- identities ---- */

static void close_identity(struct kerberos_identity *identity)
{
    kerberos_tickets_unref(identity->lib, identity->tickets);
    pthread_mutex_destroy(&identity->lock);
    pthread_mutex_destroy(&identity->login_lock);
    buf_free(&identity->failure);
    mem_free(identity->principal);
    mem_free(identity->keytab);
    mem_free(identity->ticket_cache);
    mem_free(identity);
}

static enum err open_identity(const struct kerberos_settings *settings, struct kerberos_identity **out,
                              struct buf *why)
{
    const struct kerberos_library *lib = kerberos_load(why);
    if (!lib)
        return ERR_UNSUPPORTED;
    verify(settings->use_keytab ? settings->principal != NULL : settings->use_ticket_cache);
    struct kerberos_identity *identity = mem_alloc(sizeof *identity);
    *identity = (struct kerberos_identity){.lib = lib,
                                           .accepts = settings->accepts,
                                           .use_keytab = settings->use_keytab,
                                           .use_ticket_cache = settings->use_ticket_cache,
                                           .principal = mem_copy_str(str_of(settings->principal)),
                                           .keytab = mem_copy_str(str_of(settings->keytab)),
                                           .ticket_cache = mem_copy_str(str_of(settings->ticket_cache))};
    pthread_mutex_init(&identity->lock, NULL);
    pthread_mutex_init(&identity->login_lock, NULL);
    enum err err =
        settings->accepts || !settings->use_ticket_cache ? kerberos_check_keytab(identity, why) : OK;
    if (err)
        close_identity(identity);
    else
        *out = identity;
    return err;
}

/* ---- what both sides need ---- */

static gss_buffer_desc buffer_of(const void *data, size_t size)
{
    return (gss_buffer_desc){size, (void *)(uintptr_t)data};
}

static void take_buffer(const struct kerberos_library *lib, gss_buffer_desc *buffer, struct buf *out)
{
    OM_uint32 ignored;
    if (buffer->length)
        buf_put(out, buffer->value, buffer->length);
    lib->gss_release_buffer(&ignored, buffer);
}

/* As a principal, which the library takes as it is. It would look up a host-based service name in DNS. */
static bool import_name(const struct kerberos_library *lib, const char *principal, gss_name_t *name,
                        struct status *status)
{
    gss_buffer_desc text = buffer_of(principal, strlen(principal));
    status->major = lib->gss_import_name(&status->minor, &text, lib->principal_name_type, name);
    return !GSS_ERROR(status->major);
}

/* ---- servers ---- */

static void put_default_realm(const struct kerberos_library *lib, struct buf *out)
{
    krb5_context krb5;
    char *realm;
    if (lib->krb5_init_context(&krb5))
        return;
    if (!lib->krb5_get_default_realm(krb5, &realm)) {
        buf_printf(out, "%s", realm);
        lib->krb5_free_default_realm(krb5, realm);
    }
    lib->krb5_free_context(krb5);
}

/* The keytab is read for each ticket, so that a new key in it is used at once. */
static enum err choose_key(const struct kerberos_identity *identity, const struct buf *token,
                           struct kerberos_keys *keys, struct buf *why)
{
    struct kerberos_key_id ticket;
    size_t start = why->size;

    buf_printf(why, "cannot accept the Kerberos ticket as %s: ", identity->principal);
    if (!kerberos_ticket_read_key_id((struct str){(const char *)token->data, (int32_t)token->size},
                                     &ticket)) {
        buf_printf(why, "the client's token is malformed, or is not of Kerberos V5");
        return ERR_INVALID;
    }

    enum err err = kerberos_keys_open(identity, &ticket, keys, why);
    if (!err)
        why->size = start;
    return err;
}

static bool acquire_key(const struct kerberos_identity *identity, const char *keytab, gss_cred_id_t *key,
                        struct status *status)
{
    const struct kerberos_library *lib = identity->lib;
    gss_key_value_element_desc elements[2];
    gss_key_value_set_desc store = {0, elements};
    gss_name_t name = GSS_C_NO_NAME;
    OM_uint32 ignored;
    if (keytab)
        elements[store.count++] = (gss_key_value_element_desc){"keytab", keytab};
    if (lib->replay_cache[0])
        elements[store.count++] = (gss_key_value_element_desc){"rcache", lib->replay_cache};
    if (import_name(lib, identity->principal, &name, status))
        status->major =
            lib->gss_acquire_cred_from(&status->minor, name, GSS_C_INDEFINITE, lib->mechanisms, GSS_C_ACCEPT,
                                       store.count ? &store : NULL, key, NULL, NULL);
    lib->gss_release_name(&ignored, &name);
    return !GSS_ERROR(status->major);
}

/* If `keytab` is NULL, the library uses its default one. */
static struct status accept_with(const struct kerberos_identity *identity, const char *keytab,
                                 struct kerberos_context *context, struct kerberos_round *round)
{
    const struct kerberos_library *lib = identity->lib;
    gss_buffer_desc input = buffer_of(round->input.data, round->input.size);
    gss_buffer_desc output = GSS_C_EMPTY_BUFFER, peer_text = GSS_C_EMPTY_BUFFER;
    gss_cred_id_t key = GSS_C_NO_CREDENTIAL;
    gss_name_t peer = GSS_C_NO_NAME;
    struct status status;
    OM_uint32 ignored;

    if (acquire_key(identity, keytab, &key, &status))
        status.major = lib->gss_accept_sec_context(&status.minor, &context->handle, key, &input, NULL, &peer,
                                                   NULL, &output, NULL, NULL, NULL);
    if (status.major == GSS_S_COMPLETE)
        status.major = lib->gss_display_name(&status.minor, peer, &peer_text, NULL);
    round->established = status.major == GSS_S_COMPLETE;

    round->output.size = 0;
    take_buffer(lib, &output, &round->output);
    take_buffer(lib, &peer_text, &round->peer);
    lib->gss_release_name(&ignored, &peer);
    lib->gss_release_cred(&ignored, &key);
    return status;
}

static enum err accept_round(const struct kerberos_identity *identity, struct kerberos_context *context,
                             struct kerberos_round *round, struct buf *why)
{
    const struct kerberos_library *lib = identity->lib;
    size_t start = why->size;
    struct kerberos_keys keys;

    if (choose_key(identity, &round->input, &keys, why))
        return ERR_INVALID;

    struct status status = accept_with(identity, keys.name, context, round);
    bool good = round->established || status.major == GSS_S_CONTINUE_NEEDED;
    if (!good) {
        buf_printf(why, "cannot accept the Kerberos ticket as %s with kvno %u of the keytab %s",
                   identity->principal, (unsigned)keys.version, kerberos_keytab_name(identity));
        kerberos_put_status(lib, status.major, status.minor, why);
    }
    if (!good && keys.has_alternatives && context->handle == GSS_C_NO_CONTEXT)
        good = accept_with(identity, identity->keytab, context, round).major == GSS_S_COMPLETE;

    if (round->established) {
        why->size = start;
        put_default_realm(lib, &round->default_realm);
    }
    kerberos_keys_close(lib, &keys);
    return good ? OK : ERR_INVALID;
}

/* ---- clients ---- */

/* SERVICE/HOST in the realm that [domain_realm] gives the host, or else in the default realm, as in Java. */
static char *name_server(const struct kerberos_library *lib, const struct kerberos_round *round,
                         const char *own_realm, struct buf *why)
{
    krb5_context krb5 = kerberos_start(lib, why);
    if (!krb5)
        return NULL;
    size_t size = strlen(round->host);
    char *host = mem_copy_text(round->host, size - text_ends_with(round->host, "."));
    for (char *at = host; *at; at++)
        *at = (char)tolower((unsigned char)*at);
    char **mapped = NULL, *default_realm = NULL, *text = NULL;
    const char *realm = own_realm;
    if (!lib->krb5_get_host_realm(krb5, host, &mapped) && mapped[0] && *mapped[0])
        realm = mapped[0];
    else if (!lib->krb5_get_default_realm(krb5, &default_realm))
        realm = default_realm;
    krb5_principal principal = NULL;
    mem_require(!lib->krb5_build_principal(krb5, &principal, (unsigned)strlen(realm), realm, round->service,
                                           host, (char *)NULL) &&
                !lib->krb5_unparse_name(krb5, principal, &text));
    char *name = mem_copy_str(str_of(text));
    lib->krb5_free_unparsed_name(krb5, text);
    lib->krb5_free_principal(krb5, principal);
    lib->krb5_free_default_realm(krb5, default_realm);
    lib->krb5_free_host_realm(krb5, mapped);
    lib->krb5_free_context(krb5);
    mem_free(host);
    return name;
}

/* `tickets` is NULL after the first round. */
static enum err initiate_round(struct kerberos_context *context, const struct kerberos_tickets *tickets,
                               struct kerberos_round *round, struct buf *why)
{
    const struct kerberos_library *lib = context->lib;
    gss_buffer_desc input = buffer_of(round->input.data, round->input.size), output = GSS_C_EMPTY_BUFFER;
    gss_cred_id_t credential = GSS_C_NO_CREDENTIAL;
    gss_name_t server = GSS_C_NO_NAME;
    struct status status;
    if (import_name(lib, context->server, &server, &status) && tickets) {
        /* Without the empty keytab, the library could replace the tickets by those of a default keytab. */
        gss_key_value_element_desc elements[] = {{"ccache", tickets->cache_name},
                                                 {"client_keytab", "MEMORY:"}};
        const gss_key_value_set_desc store = {countof(elements), elements};
        status.major =
            lib->gss_acquire_cred_from(&status.minor, GSS_C_NO_NAME, GSS_C_INDEFINITE, lib->mechanisms,
                                       GSS_C_INITIATE, &store, &credential, NULL, NULL);
    }
    if (!GSS_ERROR(status.major))
        status.major =
            lib->gss_init_sec_context(&status.minor, credential, &context->handle, server, lib->mechanism,
                                      GSS_C_MUTUAL_FLAG | GSS_C_SEQUENCE_FLAG | GSS_C_INTEG_FLAG, 0, NULL,
                                      &input, NULL, &output, NULL, NULL);
    round->established = status.major == GSS_S_COMPLETE;
    bool good = round->established || status.major == GSS_S_CONTINUE_NEEDED;
    if (!good) {
        buf_printf(why, tickets ? "cannot get a Kerberos ticket for %s" : "the server did not prove to be %s",
                   context->server);
        kerberos_put_status(lib, status.major, status.minor, why);
    }
    take_buffer(lib, &output, &round->output);
    lib->gss_release_name(&status.minor, &server);
    lib->gss_release_cred(&status.minor, &credential);
    return good ? OK : ERR_INVALID;
}

static enum err initiate_first(struct kerberos_identity *identity, struct kerberos_context *context,
                               struct kerberos_round *round, struct buf *why)
{
    struct kerberos_tickets *tickets = kerberos_tickets_get(identity, why);
    if (tickets)
        context->server = name_server(identity->lib, round, tickets->realm, why);
    enum err err = tickets && context->server ? initiate_round(context, tickets, round, why) : ERR_INVALID;
    kerberos_tickets_unref(identity->lib, tickets);
    return err;
}

/* ---- contexts ---- */

static enum err establish(struct kerberos_identity *identity, struct kerberos_context **context,
                          struct kerberos_round *round, struct buf *why)
{
    bool first = !*context;
    if (first) {
        *context = mem_zalloc(sizeof **context);
        (*context)->lib = identity->lib;
    }
    kerberos_call_begin();
    enum err err = identity->accepts ? accept_round(identity, *context, round, why)
                   : first           ? initiate_first(identity, *context, round, why)
                                     : initiate_round(*context, NULL, round, why);
    kerberos_call_end();
    return err;
}

static enum err take_message(const struct kerberos_library *lib, struct status status,
                             gss_buffer_desc *message, struct buf *out, struct buf *why)
{
    if (status.major != GSS_S_COMPLETE) {
        buf_printf(why, "the negotiation of the GSSAPI security layer failed");
        kerberos_put_status(lib, status.major, status.minor, why);
    }
    take_buffer(lib, message, out);
    return status.major == GSS_S_COMPLETE ? OK : ERR_INVALID;
}

static enum err wrap(struct kerberos_context *context, struct str message, struct buf *out, struct buf *why)
{
    gss_buffer_desc input = buffer_of(message.data, (size_t)message.size), output = GSS_C_EMPTY_BUFFER;
    struct status status;
    status.major =
        context->lib->gss_wrap(&status.minor, context->handle, 0, GSS_C_QOP_DEFAULT, &input, NULL, &output);
    return take_message(context->lib, status, &output, out, why);
}

static enum err unwrap(struct kerberos_context *context, struct str token, struct buf *out, struct buf *why)
{
    /* Some versions of the library change their input. */
    size_t size = token.size > 0 ? (size_t)token.size : 0;
    gss_buffer_desc input = {size, mem_copy_text(size ? token.data : "", size)}, output = GSS_C_EMPTY_BUFFER;
    struct status status;
    status.major = context->lib->gss_unwrap(&status.minor, context->handle, &input, &output, NULL, NULL);
    mem_free(input.value);
    return take_message(context->lib, status, &output, out, why);
}

static void end(struct kerberos_context *context)
{
    OM_uint32 ignored;
    if (!context)
        return;
    if (context->handle != GSS_C_NO_CONTEXT)
        context->lib->gss_delete_sec_context(&ignored, &context->handle, GSS_C_NO_BUFFER);
    mem_free(context->server);
    mem_free(context);
}

const struct kerberos_ops shell_kerberos = {.open = open_identity,
                                            .close = close_identity,
                                            .check_keytab = kerberos_check_keytab,
                                            .log_in = kerberos_log_in,
                                            .establish = establish,
                                            .wrap = wrap,
                                            .unwrap = unwrap,
                                            .end = end};
