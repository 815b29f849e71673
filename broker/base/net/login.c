/* login.c - see login.h. */
#include "broker/base/net/login.h"

#include "broker/base/net/peer.h"
#include "broker/base/sasl/jaas.h"
#include "broker/base/sasl/providers.h"
#include "messages.h"

#include <ctype.h>
#include <strings.h>

enum { LOGIN_MS = 10000, NONCE_SIZE = 24 };

enum err login_new(enum sasl_mechanism mechanism, struct str text, struct login **out, struct buf *why)
{
    struct jaas jaas;
    verify(!sasl_has_provider(mechanism));
    enum err err = jaas_parse(text, &jaas, why);
    if (err)
        return err;
    const char *user = jaas_option(&jaas, "username"), *password = jaas_option(&jaas, "password");
    if (password && !*password) {
        buf_printf(why, "sasl.jaas.config: an empty password cannot log in; set one");
        err = ERR_INVALID;
    } else if (user && password) {
        struct login *login = mem_zalloc(sizeof *login);
        login->mechanism = mechanism;
        login->user = mem_copy_text(user, strlen(user));
        login->password = mem_copy_text(password, strlen(password));
        const char *token = jaas_option(&jaas, "tokenauth");
        login->by_token = token && strcasecmp(token, "true") == 0;
        *out = login;
    } else {
        buf_printf(why, "sasl.jaas.config: username or password is missing");
        err = ERR_INVALID;
    }
    jaas_free(&jaas);
    return err;
}

static struct login *with_provider(enum sasl_mechanism mechanism, struct sasl_provider *provider)
{
    struct login *login = mem_zalloc(sizeof *login);
    const char *user = provider->user ? provider->user : "";
    login->mechanism = mechanism;
    login->user = mem_copy_text(user, strlen(user));
    login->provider = provider;
    return login;
}

/* Names the key under which a node's file usually has it. */
static enum err report_missing_jaas(const struct sasl_setup *setup, struct buf *why)
{
    char own[OPTION_NAME_MAX], key[OPTION_NAME_MAX];
    text_join(own, sizeof own, str_of(sasl_names[setup->mechanism]), ".sasl.jaas.config");
    for (char *at = own; *at; at++)
        *at = (char)tolower((unsigned char)*at);

    listener_option_name(setup->listener, own, key);
    buf_printf(why, "%s is not set, so the username or password is missing", key);
    return ERR_INVALID;
}

enum err login_open(const struct sasl_setup *setup, struct login **login, struct buf *why)
{
    if (!sasl_has_provider(setup->mechanism)) {
        const char *jaas = sasl_config(setup, "sasl.jaas.config");
        if (!jaas && setup->listener)
            return report_missing_jaas(setup, why);
        return login_new(setup->mechanism, str_of(jaas ? jaas : ""), login, why);
    }
    struct sasl_provider *provider = NULL;
    enum err err = sasl_client_open(setup, &provider, why);
    if (!err)
        *login = with_provider(setup->mechanism, provider);
    return err;
}

struct login *login_share(const struct login *login)
{
    struct login *shared = with_provider(login->mechanism, login->provider);
    shared->borrows_provider = true;
    return shared;
}

void login_free(struct login *login)
{
    if (!login)
        return;
    if (login->provider && !login->borrows_provider)
        login->provider->close(login->provider);
    mem_free(login->user);
    mem_free(login->password);
    mem_free(login);
}

static void refuse(struct peer *peer, struct str why)
{
    if (peer->login->on_refused)
        peer->login->on_refused(peer->login, peer, why);
    peer_give_up(peer);
}

static void on_answer(void *context, enum err err, void *body, struct arena *arena);

static void send_token(struct peer *peer, struct buf *token)
{
    const struct call call = {on_answer, peer, API_SASL_AUTHENTICATE, peer->authenticate_version, LOGIN_MS};
    struct sasl_authenticate_request request = {
        .auth_bytes = {token->data ? token->data : (const uint8_t *)"", (int32_t)token->size}};
    peer_greet(peer, &call, &request);
    buf_free(token);
}

static void on_step(void *owner, const struct sasl_step *step)
{
    struct peer *peer = owner;
    struct buf token = {0};
    peer->awaits_provider = false;
    if (peer->broken)
        return;
    if (step->outcome == SASL_FAILED) {
        refuse(peer, step->reason);
    } else if (step->outcome == SASL_DONE && step->token.size <= 0) {
        peer_greeted(peer, peer->session_ms);
    } else {
        peer->exchange_done = step->outcome == SASL_DONE;
        if (step->token.size > 0)
            buf_put(&token, step->token.data, (size_t)step->token.size);
        send_token(peer, &token);
    }
}

static void begin_exchange(struct peer *peer)
{
    struct sasl_provider *provider = peer->login->provider;
    verify(!peer->exchange);
    peer->exchange = provider->begin(provider, peer->env, peer->host);
    peer->exchange->on_step = on_step;
    peer->exchange->owner = peer;
    peer->exchange_done = false;
    peer->awaits_provider = true;
    peer->exchange->step(peer->exchange, STR(""));
}

static void send_first(struct peer *peer)
{
    struct login *login = peer->login;
    struct str user = str_of(login->user);
    struct buf token = {0};
    if (login->mechanism == SASL_PLAIN) {
        buf_put_u8(&token, 0);
        buf_put(&token, user.data, (size_t)user.size + 1);
        buf_put(&token, login->password, strlen(login->password));
    } else {
        uint8_t random[NONCE_SIZE];
        struct buf nonce = {0};
        peer->env->ops->random(peer->env, random, sizeof random);
        buf_put_base64(&nonce, random, sizeof random);
        peer->scram = mem_zalloc(sizeof *peer->scram);
        peer->scram->digest = sasl_digest(login->mechanism);
        peer->scram->by_token = login->by_token;
        scram_say_first(peer->scram, user, (struct str){(char *)nonce.data, (int32_t)nonce.size}, &token);
        buf_free(&nonce);
    }
    send_token(peer, &token);
}

static void on_answer(void *context, enum err err, void *body, struct arena *arena)
{
    struct peer *peer = context;
    const struct sasl_authenticate_response *response = body;
    (void)arena;
    if (err) /* The connection is gone, and whoever waits has heard of it. */
        return;
    if (response->error_code) {
        refuse(peer,
               response->error_message.size > 0 ? response->error_message : STR("the server gave no reason"));
        return;
    }
    struct str answer = {(const char *)response->auth_bytes.data, response->auth_bytes.size};
    if (peer->exchange && !peer->exchange_done) {
        peer->session_ms = response->session_lifetime_ms;
        peer->exchange->step(peer->exchange, str_empty(answer) ? STR("") : answer);
        return;
    }
    if (peer->scram && !peer->scram->proved) {
        struct buf token = {0};
        if (scram_say_last(peer->scram, str_of(peer->login->password), &peer->login->memory, answer, &token))
            send_token(peer, &token);
        else
            refuse(peer, STR("the server sent an invalid SCRAM message"));
        return;
    }
    if (peer->scram && !scram_is_genuine(peer->scram, answer))
        refuse(peer, STR("the server's SCRAM signature is invalid"));
    else
        peer_greeted(peer, response->session_lifetime_ms);
}

static void on_handshake(void *context, enum err err, void *body, struct arena *arena)
{
    struct peer *peer = context;
    const struct sasl_handshake_response *response = body;
    (void)arena;
    if (!err && response->error_code)
        refuse(peer, STR("the server has not enabled this SASL mechanism"));
    else if (!err && peer->login->provider)
        begin_exchange(peer);
    else if (!err)
        send_first(peer);
}

void login_begin(struct peer *peer)
{
    const struct call call = {on_handshake, peer, API_SASL_HANDSHAKE, 1, LOGIN_MS};
    struct sasl_handshake_request request = {str_of(sasl_names[peer->login->mechanism])};
    peer->awaits_provider = false;
    peer_greet(peer, &call, &request);
}
