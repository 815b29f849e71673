/*
 * oauth_client.c - the client's side of OAUTHBEARER; see oauth.h.
 *
 * One token serves all loops. It belongs to the loop that opened the provider, and an exchange on another
 * loop gets its first message from there by a posted job.
 *
 *     NEW --step--> SENT --empty response--> DONE
 *                        --error challenge--> REJECTED, which acknowledges it and asks for a new token
 */
#include "broker/base/sasl/jaas.h"
#include "broker/base/sasl/jwt.h"
#include "broker/base/sasl/oauth.h"
#include "broker/base/sasl/oauth_cache.h"
#include "broker/base/sasl/oauth_message.h"
#include "common/crypto.h"
#include "common/minmax.h"

#include <stdlib.h>

#define HANDLER_CONFIG "sasl.login.callback.handler.class"
#define UNSECURED_HANDLER "internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler"
#define CREDENTIALS "sasl.oauthbearer.client.credentials."

enum { REFRESH_MS_MIN = 1000, REJECTION_INTERVAL_MS = 10000, TIMEOUT_MS = 10000 };

struct token {
    struct buf text;
    int64_t issued_ms, expires_ms; /* Since 1970. */
};

struct oauth_client {
    struct sasl_provider provider;
    struct env *env;
    int refs; /* The provider's own, and one for each token_request. Atomic. */
    bool is_closed;
    struct arena arena;
    struct buf extensions;
    struct oauth_cache *cache; /* NULL: tokens are unsecured, */
    struct map options;        /* and are written from these. */
    double window_factor, window_jitter;
    int64_t min_period_ms, buffer_ms;
    int64_t next_rejection_ms; /* Until then a rejection causes no fetch. */
};

struct exchange {
    struct sasl_exchange base;
    struct oauth_client *client;
    struct env *env;
    enum { NEW, SENT, REJECTED } state;
    struct token_request *request; /* While it waits for one. */
};

struct token_request {
    struct job job;
    struct oauth_waiter waiter;
    struct oauth_client *client;
    struct env *from;
    struct exchange *exchange; /* Only the loop `from` uses it. NULL: it is closed. */
    bool failed;
    struct buf result; /* The message, or why there is none. */
};

static void release(struct oauth_client *client)
{
    if (__atomic_sub_fetch(&client->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    map_free(&client->options);
    buf_free(&client->extensions);
    arena_free(&client->arena);
    mem_free(client);
}

/* ---- tokens ---- */

static void free_token(void *value)
{
    struct token *token = value;
    buf_free(&token->text);
    mem_free(token);
}

static enum err parse_token(struct str text, int64_t now_ms, void **value, struct buf *why)
{
    int64_t issued_ms = 0, expires_ms = 0;
    enum err err = jwt_read_lifetime(text, &issued_ms, &expires_ms, why);
    if (err)
        return err;
    if (expires_ms <= now_ms || !oauth_message_is_token(text)) {
        buf_printf(why, expires_ms <= now_ms ? "the token has expired by this machine's clock"
                                             : "the token has a character that OAUTHBEARER does not allow");
        return ERR_INVALID;
    }
    struct token *token = *value = mem_alloc(sizeof *token);
    *token = (struct token){.issued_ms = issued_ms ? issued_ms : now_ms, .expires_ms = expires_ms};
    buf_put(&token->text, text.data, (size_t)text.size);
    return OK;
}

static enum err parse_response(struct str body, int64_t now_ms, void **value, struct buf *why)
{
    struct buf text = {0};
    enum err err = oauth_response_read_token(body, &text, why);
    if (!err)
        err = parse_token(buf_text(&text), now_ms, value, why);
    buf_free(&text);
    return err;
}

/* Kafka's schedule: after a share of the lifetime, within the minimum period and the buffer if both fit. */
static int64_t refresh_after_ms(void *owner, const void *value)
{
    const struct oauth_client *client = owner;
    const struct token *token = value;
    int64_t now_ms = env_wall(client->env), left_ms = token->expires_ms - now_ms;
    uint16_t random = 0;
    client->env->ops->random(client->env, &random, sizeof random);
    double share = client->window_factor + client->window_jitter * random / UINT16_MAX;
    int64_t after_ms =
        token->issued_ms + (int64_t)((double)(token->expires_ms - token->issued_ms) * share) - now_ms;
    if (client->min_period_ms + client->buffer_ms > left_ms)
        after_ms = (int64_t)((double)left_ms * share);
    else if (after_ms > left_ms - client->buffer_ms)
        after_ms = left_ms - client->buffer_ms;
    else if (after_ms < client->min_period_ms)
        after_ms = client->min_period_ms;
    return max_of(after_ms, REFRESH_MS_MIN);
}

#define TOKEN_KIND(parse)                                                                      \
    {                                                                                          \
        OAUTH_TOKEN_URL, "cannot get an OAuth token for this node's login; it is tried again", \
            "got an OAuth token after a failure", parse, free_token, refresh_after_ms          \
    }
static const struct oauth_kind endpoint_kind = TOKEN_KIND(parse_response),
                               file_kind = TOKEN_KIND(parse_token);

/* ---- requests for the token ---- */

static void free_request(struct token_request *request)
{
    release(request->client);
    buf_free(&request->result);
    mem_free(request);
}

static void run_on(struct env *from, struct env *to, struct job *job, void (*done)(struct job *job))
{
    job->done = done;
    if (from == to)
        done(job);
    else
        from->ops->post(from, to, job);
}

/* On the exchange's loop. */
static void on_result(struct job *job)
{
    struct token_request *request = container_of(job, struct token_request, job);
    struct exchange *exchange = request->exchange;
    struct sasl_step step = {.outcome = request->failed ? SASL_FAILED : SASL_CONTINUE};
    *(request->failed ? &step.reason : &step.token) = buf_text(&request->result);
    if (exchange) {
        exchange->request = NULL;
        exchange->base.on_step(exchange->base.owner, &step);
    }
    free_request(request);
}

static const struct token *valid_token(const struct oauth_client *client)
{
    const struct token *token = oauth_cache_value(client->cache);
    return token && token->expires_ms > env_wall(client->env) ? token : NULL;
}

static void respond(struct oauth_waiter *waiter)
{
    struct token_request *request = container_of(waiter, struct token_request, waiter);
    struct oauth_client *client = request->client;
    struct buf unsecured = {0};
    if (client->is_closed) {
        free_request(request);
        return;
    }
    const struct token *token = client->cache ? valid_token(client) : NULL;
    if (!client->cache)
        request->failed =
            oauth_unsecured_token(&client->options, env_wall(client->env), &unsecured, &request->result);
    if (client->cache && !token) {
        struct str problem = oauth_cache_problem(client->cache);
        request->failed = true;
        buf_printf(&request->result, "cannot get an OAuth token: %.*s",
                   STR_ARG(str_empty(problem) ? STR("it expired as it arrived") : problem));
    }
    if (!request->failed)
        oauth_message_put(&request->result, buf_text(token ? &token->text : &unsecured), &client->extensions);
    buf_free(&unsecured);
    run_on(client->env, request->from, &request->job, on_result);
}

static void on_request(struct job *job)
{
    struct token_request *request = container_of(job, struct token_request, job);
    struct oauth_client *client = request->client;
    request->waiter.resume = respond;
    if (client->is_closed || !client->cache || valid_token(client) ||
        !oauth_cache_wait(client->cache, &request->waiter))
        respond(&request->waiter);
}

/* The key that signed the token may have been withdrawn. */
static void on_rejection(struct job *job)
{
    struct token_request *request = container_of(job, struct token_request, job);
    struct oauth_client *client = request->client;
    if (!client->is_closed && client->cache && env_now(client->env) >= client->next_rejection_ms) {
        client->next_rejection_ms = env_now(client->env) + REJECTION_INTERVAL_MS;
        oauth_cache_demand(client->cache);
    }
    free_request(request);
}

static struct token_request *new_request(const struct exchange *exchange)
{
    struct token_request *request = mem_alloc(sizeof *request);
    *request = (struct token_request){.client = exchange->client, .from = exchange->env};
    __atomic_add_fetch(&exchange->client->refs, 1, __ATOMIC_RELAXED);
    return request;
}

/* ---- an exchange ---- */

static void step(struct sasl_exchange *base, struct str token)
{
    struct exchange *exchange = container_of(base, struct exchange, base);
    struct env *home = exchange->client->env;
    verify(!exchange->request);
    if (exchange->state == NEW) {
        exchange->state = SENT;
        exchange->request = new_request(exchange);
        exchange->request->exchange = exchange;
        run_on(exchange->env, home, &exchange->request->job, on_request);
    } else if (exchange->state == REJECTED) {
        base->on_step(base->owner, &(struct sasl_step){.outcome = SASL_FAILED,
                                                       .reason = STR("the server rejected the token")});
    } else if (str_empty(token)) {
        base->on_step(base->owner, &(struct sasl_step){.outcome = SASL_DONE});
    } else {
        exchange->state = REJECTED;
        run_on(exchange->env, home, &new_request(exchange)->job, on_rejection);
        base->on_step(base->owner, &(struct sasl_step){.outcome = SASL_CONTINUE, .token = STR("\001")});
    }
}

static void close_exchange(struct sasl_exchange *base)
{
    struct exchange *exchange = container_of(base, struct exchange, base);
    if (exchange->request)
        exchange->request->exchange = NULL;
    mem_free(exchange);
}

static struct sasl_exchange *begin(struct sasl_provider *provider, struct env *env, const char *host)
{
    struct exchange *exchange = mem_alloc(sizeof *exchange);
    (void)host;
    *exchange = (struct exchange){.base = {.step = step, .close = close_exchange},
                                  .client = container_of(provider, struct oauth_client, provider),
                                  .env = env};
    return &exchange->base;
}

/* ---- opening ---- */

static void put_value(struct buf *out, const char *text, bool encodes)
{
    if (encodes)
        oauth_form_put_value(out, text);
    else
        buf_printf(out, "%s", text);
}

static const char *config_or_option(const struct sasl_provider_args *args, const char *config,
                                    const char *option, struct arena *arena)
{
    const char *value = oauth_setting(args, config, arena);
    return value ? value : oauth_option(args, option, arena);
}

static enum err read_credentials(const struct sasl_provider_args *args, struct oauth_client *client,
                                 struct oauth_cache_settings *settings, struct buf *why)
{
    struct arena *arena = &client->arena;
    const char *id = config_or_option(args, CREDENTIALS "client.id", "clientId", arena);
    const char *secret = config_or_option(args, CREDENTIALS "client.secret", "clientSecret", arena);
    const char *scope = config_or_option(args, "sasl.oauthbearer.scope", "scope", arena);
    bool encodes = str_is_any_case(str_of(args->setting(args, "sasl.oauthbearer.header.urlencode")), "true");
    struct buf plain = {0}, text = {0};
    if (!id || !secret) {
        buf_printf(
            why,
            "the token endpoint needs a client id and secret: set " CREDENTIALS "client.id and " CREDENTIALS
            "client.secret, or clientId and clientSecret in sasl.jaas.config. Assertions are not supported");
        return ERR_INVALID;
    }
    client->provider.user = id;
    put_value(&plain, id, encodes);
    buf_put_u8(&plain, ':');
    put_value(&plain, secret, encodes);
    buf_put_base64(&text, plain.data, plain.size);
    settings->authorization = arena_printf(arena, "Basic %.*s", STR_ARG(buf_text(&text))).data;
    text.size = 0;
    buf_printf(&text, "grant_type=client_credentials%s", scope ? "&scope=" : "");
    put_value(&text, scope ? scope : "", encodes);
    settings->form = arena_printf(arena, "%.*s", STR_ARG(buf_text(&text))).data;
    buf_free(&plain);
    buf_free(&text);
    return OK;
}

static double fraction(const struct sasl_provider_args *args, const char *name)
{
    const char *text = args->setting(args, name);
    return text ? strtod(text, NULL) : 0;
}

static enum err read_schedule(const struct sasl_provider_args *args, struct oauth_client *client,
                              struct buf *why)
{
    client->window_factor = fraction(args, "sasl.login.refresh.window.factor");
    client->window_jitter = fraction(args, "sasl.login.refresh.window.jitter");
    client->min_period_ms = 1000 * oauth_number(args, "sasl.login.refresh.min.period.seconds", 0);
    client->buffer_ms = 1000 * oauth_number(args, "sasl.login.refresh.buffer.seconds", 0);
    if (client->window_factor >= 0.5 && client->window_factor <= 1 && client->window_jitter >= 0 &&
        client->window_jitter <= 0.25)
        return OK;
    buf_printf(why, "sasl.login.refresh.window.factor must be from 0.5 to 1, and "
                    "sasl.login.refresh.window.jitter from 0 to 0.25");
    return ERR_INVALID;
}

static enum err check_classes(const struct sasl_provider_args *args, bool is_file, struct arena *arena,
                              struct buf *why)
{
    const char *retriever = oauth_setting(args, "sasl.oauthbearer.jwt.retriever.class", arena);
    const char *fitting = is_file ? "FileJwtRetriever" : "ClientCredentialsJwtRetriever";
    const char *validator = oauth_setting(args, "sasl.oauthbearer.jwt.validator.class", arena);
    if (validator && !oauth_class_is(validator, "DefaultJwtValidator") &&
        !oauth_class_is(validator, "ClientJwtValidator") &&
        !oauth_class_is(validator, "BrokerJwtValidator")) {
        buf_printf(why,
                   "sasl.oauthbearer.jwt.validator.class names a class that Cairn does not have; remove it");
        return ERR_INVALID;
    }
    if (!retriever || oauth_class_is(retriever, "DefaultJwtRetriever") || oauth_class_is(retriever, fitting))
        return OK;
    buf_printf(why,
               "sasl.oauthbearer.jwt.retriever.class must be " OAUTH_PACKAGE
               "DefaultJwtRetriever or %s for this "
               "URL; a token comes from client credentials or from a file",
               fitting);
    return ERR_INVALID;
}

static int64_t timeout_of(const struct sasl_provider_args *args, const char *name)
{
    int64_t ms = oauth_number(args, name, 0);
    return ms > 0 ? ms : TIMEOUT_MS;
}

static enum err open_endpoint(const struct sasl_provider_args *args, const char *url,
                              struct oauth_client *client, struct buf *why)
{
    bool is_file = oauth_url_is_file(url);
    struct oauth_cache_settings settings = {
        .kind = is_file ? &file_kind : &endpoint_kind,
        .owner = client,
        .endpoint = {.url = url,
                     .options = args->jaas ? &args->jaas->options : NULL,
                     .connect_timeout_ms = timeout_of(args, "sasl.login.connect.timeout.ms"),
                     .read_timeout_ms = timeout_of(args, "sasl.login.read.timeout.ms")},
        .backoff_ms = oauth_number(args, "sasl.login.retry.backoff.ms", 0),
        .backoff_max_ms = oauth_number(args, "sasl.login.retry.backoff.max.ms", 0),
        .demand_interval_ms = REFRESH_MS_MIN,
        .retry_ms = oauth_number(args, "sasl.login.retry.backoff.max.ms", 0),
        .wait_ms_max = FOR_EVER_MS};
    client->provider.user = "(token file)";
    if (check_classes(args, is_file, &client->arena, why) || read_schedule(args, client, why) ||
        (!is_file && read_credentials(args, client, &settings, why)))
        return ERR_INVALID;
    return oauth_cache_open(args, &settings, &client->cache, why);
}

static enum err open_unsecured(const struct sasl_provider_args *args, struct oauth_client *client,
                               struct buf *why)
{
    struct arena *arena = &client->arena;
    const char *claim = oauth_option(args, "unsecuredLoginPrincipalClaimName", arena), *value;
    struct str option = arena_printf(arena, "unsecuredLoginStringClaim_%s", claim ? claim : "sub"), name;
    struct buf token = {0};
    client->provider.user = oauth_option(args, option.data, arena);
    if (!client->provider.user) {
        buf_printf(why, "sasl.jaas.config needs the option %s, the user of the unsecured token", option.data);
        return ERR_INVALID;
    }
    for (size_t at = 0; map_next_key(&args->jaas->options, &at, &name, &value);)
        map_put_str(&client->options, name, (void *)(uintptr_t)arena_printf(arena, "%s", value).data);
    enum err err = oauth_unsecured_token(&client->options, env_wall(client->env), &token, why);
    buf_free(&token);
    return err;
}

static enum err read_extensions(const struct sasl_provider_args *args, const char *prefix,
                                struct buf *extensions, struct buf *why)
{
    struct str name;
    const char *value;
    for (size_t at = 0; args->jaas && map_next_key(&args->jaas->options, &at, &name, &value);)
        if (str_take_prefix(&name, prefix) && !oauth_message_put_extension(extensions, name, str_of(value))) {
            buf_printf(why,
                       "sasl.jaas.config: a SASL extension (%sNAME) needs a name of letters other than "
                       "\"auth\", and a value of printable ASCII",
                       prefix);
            return ERR_INVALID;
        }
    return OK;
}

static void close_client(struct sasl_provider *provider)
{
    struct oauth_client *client = container_of(provider, struct oauth_client, provider);
    client->is_closed = true;
    oauth_cache_close(client->cache);
    release(client);
}

enum err oauth_client_open(const struct sasl_provider_args *args, struct sasl_provider **provider,
                           struct buf *why)
{
    struct oauth_client *client = mem_alloc(sizeof *client);
    *client = (struct oauth_client){
        .provider = {.begin = begin, .close = close_client}, .env = args->env, .refs = 1};
    const char *handler = oauth_setting(args, HANDLER_CONFIG, &client->arena);
    const char *url = oauth_setting(args, OAUTH_TOKEN_URL, &client->arena);
    bool is_unsecured = oauth_class_is(handler, UNSECURED_HANDLER);
    enum err err = ERR_INVALID;
    if (is_unsecured)
        err = open_unsecured(args, client, why);
    else if (handler && !oauth_class_is(handler, "OAuthBearerLoginCallbackHandler"))
        buf_printf(why, HANDLER_CONFIG " names a class that Cairn does not have; set it to " OAUTH_PACKAGE
                                       "OAuthBearerLoginCallbackHandler");
    else if (!url)
        buf_printf(why, OAUTH_TOKEN_URL " is not set; set it to the identity provider's token endpoint. For "
                                        "unsecured tokens in development, set " HANDLER_CONFIG
                                        "=" OAUTH_PACKAGE UNSECURED_HANDLER);
    else
        err = open_endpoint(args, url, client, why);
    if (!err)
        err = read_extensions(args, is_unsecured ? "unsecuredLoginExtension_" : "extension_",
                              &client->extensions, why);
    if (err) {
        close_client(&client->provider);
        return err;
    }
    *provider = &client->provider;
    return OK;
}
