/* login.c - see login.h. */
#include "broker/net/login.h"

#include "broker/net/peer.h"
#include "broker/sasl/jaas.h"
#include "messages.h"

#include <strings.h>

enum { LOGIN_MS = 10000, NONCE_SIZE = 24 };

enum err login_new(enum sasl_mechanism mechanism, struct str text, struct login **out, struct buf *why)
{
    struct jaas jaas;
    enum err err = jaas_parse(text, &jaas, why);
    if (err)
        return err;
    const char *user = jaas_option(&jaas, "username"), *password = jaas_option(&jaas, "password");
    if (user && password) {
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

void login_free(struct login *login)
{
    if (!login)
        return;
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
    else if (!err)
        send_first(peer);
}

void login_begin(struct peer *peer)
{
    const struct call call = {on_handshake, peer, API_SASL_HANDSHAKE, 1, LOGIN_MS};
    struct sasl_handshake_request request = {str_of(sasl_names[peer->login->mechanism])};
    peer_greet(peer, &call, &request);
}
