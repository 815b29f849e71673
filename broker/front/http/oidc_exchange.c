/*
 * oidc_exchange.c - turns the code of a login into a user; see oidc.h.
 *
 *     token request --> ID token's signature --> its claims --> UserInfo request --> outcome
 *                       (may wait for keys)                     (only for a missing claim)
 *
 * INVARIANTS. An exchange has either a running job, or waits for keys. It cannot be cancelled, so that a
 * client that leaves still counts against the limits of login.h.
 */
#include "broker/base/sasl/jwt_keys.h"
#include "broker/base/sasl/oauth_message.h"
#include "broker/core/cluster/runtime.h"
#include "broker/front/http/oidc_parts.h"

#include <jansson.h>

/* A token may come while a fetch runs that began before its key existed. */
enum { KEY_WAITS_MAX = 2 };

struct exchange {
    struct oidc *oidc;
    oidc_done *done;
    void *owner;
    struct arena arena;
    const char *code, *verifier;

    /* These belong to the job while it runs. */
    struct job job;
    struct oauth_request request;
    enum err err;
    struct buf why;

    const char *asked; /* The endpoint of the request, for messages. */
    void (*on_response)(struct exchange *exchange, json_t *response);
    json_t *tokens; /* The token endpoint's response. */
    struct oauth_waiter waiter;
    int key_waits;
    struct oidc_claims claims;
    struct oidc_outcome outcome;
};

void oidc_outcome_free(struct oidc_outcome *outcome)
{
    buf_free(&outcome->reason);
    buf_free(&outcome->user);
    buf_free(&outcome->logout_url);
    json_decref(outcome->group_names);
    *outcome = (struct oidc_outcome){0};
}

/* `reason` is appended to the outcome's. */
static void conclude(struct exchange *exchange, enum oidc_verdict verdict, const char *reason)
{
    struct oidc *oidc = exchange->oidc;
    exchange->outcome.verdict = verdict;
    buf_printf(&exchange->outcome.reason, "%s", reason);
    verify((verdict == OIDC_ACCEPTED) == (exchange->outcome.reason.size == 0));
    verify(!exchange->waiter.cache);
    exchange->done(exchange->owner, &exchange->outcome);

    json_decref(exchange->tokens);
    json_decref(exchange->claims.id_token);
    json_decref(exchange->claims.user_info);
    buf_free(&exchange->request.body);
    buf_free(&exchange->why);
    arena_free(&exchange->arena);
    mem_free(exchange);
    oidc_release(oidc);
}

static const char *keep(struct exchange *exchange, const char *text)
{
    return arena_printf(&exchange->arena, "%s", text).data;
}

/* ---- a request to the provider ---- */

static void run_request(struct job *job)
{
    struct exchange *exchange = container_of(job, struct exchange, job);
    const struct oidc *oidc = exchange->oidc;
    exchange->err = oidc->ops->request(oidc->endpoint, &exchange->request, &exchange->why);
}

/* Some providers repeat what they were sent, and such a text is left out. */
static void put_error(struct exchange *exchange, const json_t *response, const char *name)
{
    const char *text = oidc_member(response, name);
    const char *secrets[] = {exchange->code, exchange->verifier, exchange->oidc->settings.client_secret,
                             oidc_member(exchange->tokens, "access_token")};
    if (!text)
        return;

    for (size_t i = 0; i < countof(secrets); i++)
        if (secrets[i] && strstr(text, secrets[i]))
            return;

    buf_printf(&exchange->outcome.reason, ", %s ", name);
    jwt_quote(&exchange->outcome.reason, text);
}

static void report_status(struct exchange *exchange)
{
    struct buf *reason = &exchange->outcome.reason;
    struct str body = buf_text(&exchange->request.body);
    int status = exchange->request.status;
    bool is_refusal = status / 100 == 4 && status != 408 && status != 429;

    buf_printf(reason, "the identity provider's %s has %s, with HTTP status %d", exchange->asked,
               is_refusal ? "refused the login" : "failed", status);

    json_t *response = json_loadb(body.data, (size_t)body.size, 0, NULL);
    put_error(exchange, response, "error");
    put_error(exchange, response, "error_description");
    bool blames_client = str_is(str_of(oidc_member(response, "error")), "invalid_client");
    json_decref(response);

    conclude(exchange, is_refusal ? OIDC_REFUSED : OIDC_UNAVAILABLE,
             blames_client ? "; check admin.oidc.client.id and admin.oidc.client.secret" : "");
}

static void on_answered(struct job *job)
{
    struct exchange *exchange = container_of(job, struct exchange, job);
    struct buf *reason = &exchange->outcome.reason;
    const struct buf *body = &exchange->request.body;

    if (exchange->oidc->is_closed) {
        conclude(exchange, OIDC_UNAVAILABLE, "the node is stopping");
    } else if (exchange->err) {
        buf_printf(reason, "cannot reach the identity provider's %s: %.*s", exchange->asked,
                   STR_ARG(buf_text(&exchange->why)));
        conclude(exchange, OIDC_UNAVAILABLE, "");
    } else if (exchange->request.status != 200) {
        report_status(exchange);
    } else {
        exchange->on_response(exchange,
                              json_loadb((const char *)body->data, body->size, JSON_REJECT_DUPLICATES, NULL));
    }
}

/* The request's form and authorization are set. `endpoint` is a member of the discovery document. */
static void ask(struct exchange *exchange, const char *endpoint,
                void (*on_response)(struct exchange *exchange, json_t *response))
{
    struct env *env = exchange->oidc->runtime->env;

    exchange->asked = endpoint;
    exchange->on_response = on_response;
    exchange->request.url = keep(exchange, oidc_member(exchange->oidc->document, endpoint));
    exchange->job = (struct job){.work = run_request, .done = on_answered, .lane = exchange->oidc};
    env->ops->submit(env, &exchange->job);
}

/* ---- the user ---- */

static void identify(struct exchange *exchange)
{
    struct oidc_outcome *outcome = &exchange->outcome;
    if (oidc_claims_identify(&exchange->oidc->settings, &exchange->claims, outcome)) {
        conclude(exchange, OIDC_REFUSED, "");
        return;
    }

    oidc_put_logout_url(exchange->oidc, oidc_member(exchange->tokens, "id_token"), &outcome->logout_url);
    conclude(exchange, OIDC_ACCEPTED, "");
}

static void on_user_info(struct exchange *exchange, json_t *response)
{
    exchange->claims.user_info = response;

    if (!json_is_object(response))
        conclude(exchange, OIDC_REFUSED,
                 "the response of UserInfo is not a JSON object; turn off its signing or encryption");
    else if (!json_equal(json_object_get(response, "sub"), json_object_get(exchange->claims.id_token, "sub")))
        conclude(exchange, OIDC_REFUSED, "UserInfo describes another subject (sub) than the ID token");
    else
        identify(exchange);
}

/* A login must not go on without an answer: it could lack a group that has a DENY. */
static void complete_claims(struct exchange *exchange)
{
    const struct oidc *oidc = exchange->oidc;
    const char *token = oidc_member(exchange->tokens, "access_token");

    if (oidc_claims_are_complete(&oidc->settings, exchange->claims.id_token) ||
        !oidc_member(oidc->document, "userinfo_endpoint")) {
        identify(exchange);
    } else if (!token || !*token || strpbrk(token, " \t\r\n")) {
        conclude(exchange, OIDC_REFUSED,
                 "the identity provider has sent no access token to ask UserInfo with");
    } else {
        buf_free(&exchange->request.body);
        exchange->request =
            (struct oauth_request){.authorization = arena_printf(&exchange->arena, "Bearer %s", token).data};
        ask(exchange, "userinfo_endpoint", on_user_info);
    }
}

/* ---- the ID token ---- */

/* ERR_MISSING: its key is not known. */
static enum err validate(struct exchange *exchange)
{
    struct buf *why = &exchange->outcome.reason;
    struct jwt jwt;
    if (jwt_parse(str_of(oidc_member(exchange->tokens, "id_token")), &jwt, why))
        return ERR_INVALID;

    enum err err = jwt_keys_verify(oauth_cache_value(exchange->oidc->keys), &jwt, why);
    if (!err)
        err = oidc_claims_check_token(exchange->oidc, &jwt, exchange->verifier, &exchange->claims.id_token,
                                      why);
    jwt_free(&jwt);
    return err;
}

static void check_token(struct exchange *exchange)
{
    struct oauth_cache *keys = exchange->oidc->keys;
    enum err err = validate(exchange);
    bool lacks_key = err == ERR_MISSING;

    if (lacks_key && exchange->key_waits++ < KEY_WAITS_MAX && oauth_cache_wait(keys, &exchange->waiter))
        exchange->outcome.reason.size = 0;
    else if (lacks_key && (oauth_cache_is_fetching(keys) || !str_empty(oauth_cache_problem(keys))))
        conclude(exchange, OIDC_UNAVAILABLE, ", and the identity provider's keys cannot be fetched");
    else if (err)
        conclude(exchange, OIDC_REFUSED, "");
    else
        complete_claims(exchange);
}

static void on_keys(struct oauth_waiter *waiter)
{
    struct exchange *exchange = container_of(waiter, struct exchange, waiter);

    if (exchange->oidc->is_closed)
        conclude(exchange, OIDC_UNAVAILABLE, "the node is stopping");
    else
        check_token(exchange);
}

static void on_tokens(struct exchange *exchange, json_t *response)
{
    exchange->tokens = response;

    if (oidc_member(response, "id_token"))
        check_token(exchange);
    else
        conclude(exchange, OIDC_REFUSED,
                 "the identity provider has sent no ID token; allow the scope openid");
}

/* ---- the code ---- */

static bool offers_method(const json_t *document, const char *method)
{
    const json_t *methods = json_object_get(document, "token_endpoint_auth_methods_supported");

    for (size_t i = 0; i < json_array_size(methods); i++)
        if (str_is(str_of(json_string_value(json_array_get(methods, i))), method))
            return true;
    return false;
}

/* RFC 6749, 2.3.1. */
static void authenticate_client(struct exchange *exchange, struct buf *form)
{
    const struct oidc_settings *settings = &exchange->oidc->settings;
    const json_t *document = exchange->oidc->document;
    bool needs_post =
        offers_method(document, "client_secret_post") && !offers_method(document, "client_secret_basic");

    if (!settings->client_secret || needs_post) {
        oidc_put_parameter(form, "client_id", settings->client_id);
        if (settings->client_secret)
            oidc_put_parameter(form, "client_secret", settings->client_secret);
        return;
    }

    struct buf pair = {0}, encoded = {0};
    oauth_form_put_value(&pair, settings->client_id);
    buf_put_u8(&pair, ':');
    oauth_form_put_value(&pair, settings->client_secret);
    buf_put_base64(&encoded, pair.data, pair.size);
    exchange->request.authorization =
        arena_printf(&exchange->arena, "Basic %.*s", STR_ARG(buf_text(&encoded))).data;
    buf_free(&pair);
    buf_free(&encoded);
}

static void request_tokens(struct exchange *exchange)
{
    struct buf form = {0};

    oidc_put_parameter(&form, "grant_type", "authorization_code");
    oidc_put_parameter(&form, "code", exchange->code);
    oidc_put_parameter(&form, "code_verifier", exchange->verifier);
    oidc_put_parameter(&form, "redirect_uri", exchange->oidc->settings.redirect_uri);
    authenticate_client(exchange, &form);

    exchange->request.form = arena_printf(&exchange->arena, "%.*s", STR_ARG(buf_text(&form))).data;
    buf_free(&form);
    ask(exchange, "token_endpoint", on_tokens);
}

void oidc_redeem(struct oidc *oidc, const struct oidc_code *code, oidc_done *done, void *owner)
{
    verify(!oidc_problem(oidc));
    verify(!oidc->is_closed);

    struct exchange *exchange = mem_alloc(sizeof *exchange);
    *exchange = (struct exchange){.oidc = oidc, .done = done, .owner = owner, .waiter.resume = on_keys};
    exchange->code = keep(exchange, code->code);
    exchange->verifier = keep(exchange, code->verifier);
    oidc->exchange_count++;

    /* RFC 9207, 2.4: the code of another provider must not reach this one. */
    bool expects_issuer =
        json_is_true(json_object_get(oidc->document, "authorization_response_iss_parameter_supported"));
    if (code->issuer && strcmp(code->issuer, oidc->settings.issuer) != 0)
        conclude(exchange, OIDC_REFUSED, "the response's issuer (iss) is not admin.oidc.issuer");
    else if (!code->issuer && expects_issuer)
        conclude(exchange, OIDC_REFUSED,
                 "the response names no issuer (iss), although the provider always does");
    else
        request_tokens(exchange);
}
