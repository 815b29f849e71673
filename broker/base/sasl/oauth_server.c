/*
 * oauth_server.c - the server's side of OAUTHBEARER; see oauth.h.
 *
 * An exchange is one step. It waits only if the token names a key that the cache lacks, or if a JWKS file is
 * due to be read again. The client gets Kafka's errors, which do not say why a token is invalid; the log
 * does. Only a valid token's client learns what is wrong with its groups.
 * A token whose key is unknown is invalid only if the last fetch has ended and has succeeded.
 */
#include "broker/base/sasl/groups_claim.h"
#include "broker/base/sasl/jaas.h"
#include "broker/base/sasl/jwt_keys.h"
#include "broker/base/sasl/oauth.h"
#include "broker/base/sasl/oauth_cache.h"
#include "broker/base/sasl/oauth_message.h"
#include "broker/base/sasl/strimzi.h"
#include "common/config.h"
#include "common/logger.h"

#include <jansson.h>
#include <stdlib.h>

#define HANDLER_CONFIG "sasl.server.callback.handler.class"
#define SIGNED_HANDLER "OAuthBearerValidatorCallbackHandler"
#define UNSECURED_HANDLER "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"

enum {
    UNKNOWN_KEY_INTERVAL_MS = 10000, /* Between two requests that unknown key ids cause. */
    FILE_INTERVAL_MS = 1000,
    FIRST_BACKOFF_MS_MAX = 1000,
    WAIT_MS_MAX = 3000,
    TIMEOUT_MS = 20000,
};

struct oauth_server {
    struct sasl_provider provider; /* First. */
    struct arena arena;
    struct jwt_rules rules;
    struct oauth_cache *keys;         /* NULL: tokens are unsecured. */
    struct strimzi_settings *strimzi; /* NULL: the validator is one of Kafka's, and `rules` apply. */
    struct strimzi_claim groups_claim;
    bool is_file;
    int64_t refresh_ms;
    const struct logger *logger;
};

struct exchange {
    struct sasl_exchange base;
    struct oauth_server *server;
    struct env *env;
    struct oauth_waiter waiter;
    bool came_during_fetch; /* That fetch may have begun before the token's key existed. */
    char *token, *authorization_id;
    struct user_group_list groups;
    bool has_bad_groups;
};

/* NULL: no fetch has succeeded, or the keys are older than oauth.jwks.expiry.seconds. */
static const struct jwt_keys *current_keys(const struct oauth_server *server)
{
    bool have_expired = server->strimzi && oauth_cache_age_ms(server->keys) >= server->strimzi->expiry_ms;
    return have_expired ? NULL : oauth_cache_value(server->keys);
}

static bool has_usable_key(const struct oauth_server *server, const struct jwt_keys *keys)
{
    if (server->strimzi)
        return jwt_keys_strimzi_count(keys, server->strimzi->ignores_key_use) > 0;
    return jwt_keys_usable_count(keys) > 0;
}

/* ---- an exchange ---- */

static void put_challenge(struct buf *out, const struct jwt_rules *rules, const struct jwt_identity *identity)
{
    if (!identity->lacks_scope) {
        buf_printf(out, "{\"status\":\"invalid_token\"}");
        return;
    }
    const char *separator = "";
    buf_printf(out, "{\"status\":\"insufficient_scope\", \"scope\":\"[");
    for (const char *at = rules->required_scope; *(at += strspn(at, " ")); separator = ", ") {
        int size = (int)strcspn(at, " ");
        buf_printf(out, "%s%.*s", separator, size, at);
        at += size;
    }
    buf_printf(out, "]\"}");
}

/* `reason` is empty if the token is valid. The exchange may be freed when this returns. */
static void conclude(struct exchange *exchange, const struct jwt_identity *identity, struct str reason)
{
    const char *wanted = exchange->authorization_id;
    struct sasl_step step = {.outcome = SASL_FAILED, .user = str_of(identity->principal), .reason = reason};
    struct buf message = {0};
    if (exchange->has_bad_groups) {
        buf_printf(&message, "Authentication failed: %.*s", STR_ARG(reason));
        step.has_bad_groups = true;
    } else if (!str_empty(reason)) {
        put_challenge(&message, &exchange->server->rules, identity);
        step.token = buf_text(&message);
    } else if (*wanted && strcmp(wanted, identity->principal) != 0) {
        buf_printf(
            &message,
            "Authentication failed: Client requested an authorization id (%.*s) that is different from "
            "the token's principal name (%s)",
            JWT_PRINCIPAL_SIZE_MAX, wanted, identity->principal);
        step.reason = STR("the authorization id is not the token's principal");
    } else {
        step.outcome = SASL_DONE;
        step.expires_ms = identity->expires_ms;
        step.groups = user_groups_of(&exchange->groups);
    }
    step.message = buf_text(&message);
    exchange->base.on_step(exchange->base.owner, &step);
    buf_free(&message);
}

static enum err read_groups(struct exchange *exchange, const struct jwt *jwt, struct buf *why)
{
    json_t *claims = jwt_read_claims(jwt, why);
    verify(claims); /* The validator has read them. */

    enum err err = groups_claim_read(claims, &exchange->server->groups_claim, &exchange->groups, why);
    json_decref(claims);
    exchange->has_bad_groups = err == ERR_INVALID;
    return exchange->has_bad_groups ? ERR_INVALID : OK;
}

static enum err validate(struct exchange *exchange, struct jwt_identity *identity, struct buf *why)
{
    const struct oauth_server *server = exchange->server;
    int64_t now_ms = env_login_wall(exchange->env);
    struct jwt jwt;
    enum err err = jwt_parse(str_of(exchange->token), &jwt, why);
    if (err)
        return err;
    if (!server->keys) {
        err = jwt_check_unsecured(&jwt, &server->rules, now_ms, identity, why);
    } else if (server->strimzi) {
        err = jwt_keys_strimzi_verify(current_keys(server), &jwt, server->strimzi->ignores_key_use, why);
        if (!err)
            err = strimzi_claims_check(&jwt, &server->strimzi->rules, now_ms, identity, why);
    } else if (!(err = jwt_keys_verify(current_keys(server), &jwt, why))) {
        err = jwt_check_claims(&jwt, &server->rules, now_ms, identity, why);
    }
    if (!err && server->provider.reads_groups)
        err = read_groups(exchange, &jwt, why);
    jwt_free(&jwt);
    return err;
}

/* The exchange may be freed when this returns. */
static void report_unavailable(struct exchange *exchange)
{
    struct str problem = oauth_cache_problem(exchange->server->keys);
    struct buf why = {0};

    if (str_empty(problem))
        buf_printf(&why, "the token's key is not known yet, and the JWKS is still being fetched");
    else
        buf_printf(&why, "the token's key is not known, and the JWKS cannot be fetched: %.*s",
                   STR_ARG(problem));

    exchange->base.on_step(exchange->base.owner,
                           &(struct sasl_step){.outcome = SASL_UNAVAILABLE, .reason = buf_text(&why)});
    buf_free(&why);
}

static bool keys_are_settled(const struct oauth_server *server)
{
    return current_keys(server) && !oauth_cache_is_fetching(server->keys) &&
           str_empty(oauth_cache_problem(server->keys));
}

static void decide(struct exchange *exchange, bool may_wait)
{
    struct oauth_cache *keys = exchange->server->keys;
    struct jwt_identity identity = {0};
    struct buf why = {0};
    enum err err = validate(exchange, &identity, &why);
    verify((err != OK) == (why.size > 0));
    if (err == ERR_MISSING && may_wait && oauth_cache_wait(keys, &exchange->waiter)) {
        buf_free(&why);
        return;
    }

    if (err == ERR_MISSING && !keys_are_settled(exchange->server))
        report_unavailable(exchange);
    else
        conclude(exchange, &identity, buf_text(&why));
    buf_free(&why);
}

static void on_keys(struct oauth_waiter *waiter)
{
    struct exchange *exchange = container_of(waiter, struct exchange, waiter);
    bool may_wait = exchange->came_during_fetch && keys_are_settled(exchange->server);

    exchange->came_during_fetch = false;
    decide(exchange, may_wait);
}

static void step(struct sasl_exchange *base, struct str text)
{
    struct exchange *exchange = container_of(base, struct exchange, base);
    const struct oauth_server *server = exchange->server;
    struct oauth_message message;
    struct buf why = {0};
    verify(!exchange->token);
    if (oauth_message_parse(text, &message, &why)) {
        base->on_step(base->owner, &(struct sasl_step){
                                       .outcome = SASL_FAILED,
                                       .message = STR("Authentication failed during authentication due to "
                                                      "invalid credentials with SASL mechanism OAUTHBEARER"),
                                       .reason = buf_text(&why)});
        buf_free(&why);
        return;
    }
    exchange->token = mem_copy_str(message.token);
    exchange->authorization_id =
        mem_copy_str(str_empty(message.authorization_id) ? STR("") : message.authorization_id);
    exchange->came_during_fetch = server->keys && oauth_cache_is_fetching(server->keys);
    /* A key that was removed from a file stops working at once, as in Kafka. */
    bool is_stale = server->is_file && oauth_cache_age_ms(server->keys) >= FILE_INTERVAL_MS;
    if (!is_stale || !oauth_cache_wait(server->keys, &exchange->waiter))
        decide(exchange, true);
}

static void close_exchange(struct sasl_exchange *base)
{
    struct exchange *exchange = container_of(base, struct exchange, base);
    oauth_waiter_cancel(&exchange->waiter);
    mem_free(exchange->token);
    mem_free(exchange->authorization_id);
    mem_free(exchange);
}

static struct sasl_exchange *begin(struct sasl_provider *provider, struct env *env, const char *host)
{
    struct exchange *exchange = mem_alloc(sizeof *exchange);
    (void)host;
    *exchange = (struct exchange){.base = {.step = step, .close = close_exchange},
                                  .server = container_of(provider, struct oauth_server, provider),
                                  .env = env,
                                  .waiter = {.resume = on_keys}};
    return &exchange->base;
}

/* ---- keys ---- */

static int64_t refresh_after_ms(void *owner, const void *value)
{
    struct oauth_server *server = owner;
    if (!has_usable_key(server, value) && server->logger) {
        log_event(server->logger, LOG_WARN, "net",
                  "the JWKS has no usable signing key, so no OAUTHBEARER token is accepted", "check=%s",
                  server->strimzi ? STRIMZI_JWKS_URL ",oauth.jwks.ignore.key.use" : OAUTH_JWKS_URL);
        server->logger = NULL; /* Once is enough: each rejected token is logged with its reason. */
    }
    return server->refresh_ms;
}

#define KEY_KIND(url_config)                                                                          \
    {                                                                                                 \
        url_config,                                                                                   \
            "cannot fetch the JWKS, and will try again; until then only tokens of known keys can be " \
            "checked",                                                                                \
            "fetched the JWKS after a failure", oauth_keys_parse, oauth_keys_free, refresh_after_ms   \
    }
static const struct oauth_kind key_kind = KEY_KIND(OAUTH_JWKS_URL),
                               strimzi_key_kind = KEY_KIND(STRIMZI_JWKS_URL);

/* Probes need no login, so the URL and the error are only in the log. */
static bool check_health(const struct sasl_provider *provider, struct buf *problem)
{
    const struct oauth_server *server = (const struct oauth_server *)(const void *)provider;
    if (!server->keys)
        return true;

    const struct jwt_keys *keys = current_keys(server);
    bool is_failing = !str_empty(oauth_cache_problem(server->keys));
    if (!keys)
        buf_printf(problem, "cannot check tokens: the JWKS %s",
                   is_failing ? "cannot be fetched (see the log)" : "is still being fetched");
    else if (!has_usable_key(server, keys))
        buf_printf(problem, "accepts no token: the JWKS has no usable signing key");
    else if (is_failing)
        buf_printf(problem, "uses the keys that it knows: the JWKS cannot be fetched (see the log)");

    /* Keys expire on all nodes at once, so only the lack of the first ones makes a node unready. */
    return oauth_cache_value(server->keys) || (server->strimzi && !server->strimzi->fails_fast);
}

static bool has_keys(const struct sasl_provider *provider)
{
    const struct oauth_server *server = (const struct oauth_server *)(const void *)provider;
    if (!server->keys)
        return true;

    const struct jwt_keys *keys = current_keys(server);
    return keys && has_usable_key(server, keys);
}

/* ---- opening ---- */

static enum err open_keys(const struct sasl_provider_args *args, const char *url, struct oauth_server *server,
                          struct buf *why)
{
    server->is_file = oauth_url_is_file(url);
    server->refresh_ms = oauth_number(args, "sasl.oauthbearer.jwks.endpoint.refresh.ms", 0);
    if (server->refresh_ms == 0) {
        buf_printf(why, "sasl.oauthbearer.jwks.endpoint.refresh.ms must be positive");
        return ERR_INVALID;
    }
    const struct oauth_cache_settings settings = {
        .kind = &key_kind,
        .owner = server,
        .endpoint = {.url = url,
                     .options = args->jaas ? &args->jaas->options : NULL,
                     .connect_timeout_ms = TIMEOUT_MS,
                     .read_timeout_ms = TIMEOUT_MS},
        .backoff_ms = oauth_number(args, "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", 0),
        .backoff_max_ms = oauth_number(args, "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", 0),
        .first_backoff_max_ms = FIRST_BACKOFF_MS_MAX,
        .demand_interval_ms = server->is_file ? FILE_INTERVAL_MS : UNKNOWN_KEY_INTERVAL_MS,
        .wait_ms_max = WAIT_MS_MAX};
    enum err err = oauth_cache_open(args, &settings, &server->keys, why);
    if (!err && server->is_file)
        return oauth_cache_load(server->keys, why);
    if (!err)
        oauth_cache_start(server->keys);
    return err;
}

/* Without the URL, or with ClientJwtValidator, Kafka accepts any signature. */
static enum err open_signed(const struct sasl_provider_args *args, struct oauth_server *server,
                            struct buf *why)
{
    struct arena *arena = &server->arena;
    const char *url = oauth_setting(args, OAUTH_JWKS_URL, arena);
    const char *validator = oauth_setting(args, "sasl.oauthbearer.jwt.validator.class", arena);
    server->rules = (struct jwt_rules){
        .principal_claim = oauth_setting(args, "sasl.oauthbearer.sub.claim.name", arena),
        .scope_claim = oauth_setting(args, "sasl.oauthbearer.scope.claim.name", arena),
        .clock_skew_ms = 1000 * oauth_number(args, "sasl.oauthbearer.clock.skew.seconds", 0),
        .issuer = oauth_setting(args, "sasl.oauthbearer.expected.issuer", arena),
        .audiences = oauth_setting(args, "sasl.oauthbearer.expected.audience", arena)};
    if (validator && !oauth_class_is(validator, "DefaultJwtValidator") &&
        !oauth_class_is(validator, "BrokerJwtValidator"))
        buf_printf(why, "sasl.oauthbearer.jwt.validator.class must be " OAUTH_PACKAGE
                        "DefaultJwtValidator or BrokerJwtValidator; remove it");
    else if (!url)
        buf_printf(why, OAUTH_JWKS_URL " is not set; set it to the identity provider's jwks_uri");
    else if (!server->rules.principal_claim || !server->rules.scope_claim)
        buf_printf(why,
                   "sasl.oauthbearer.sub.claim.name and sasl.oauthbearer.scope.claim.name must not be empty");
    else if (oauth_review_unverified(args, arena, &server->rules, why))
        return ERR_MISSING;
    else if (!open_keys(args, url, server, why))
        return OK;
    return ERR_INVALID;
}

static enum err open_strimzi(const struct sasl_provider_args *args, struct oauth_server *server,
                             struct buf *why)
{
    struct strimzi_settings *settings = server->strimzi = arena_alloc(&server->arena, sizeof *settings);
    enum err err = strimzi_settings_read(args, &server->arena, settings, why);

    server->refresh_ms = settings->refresh_ms;
    settings->cache.kind = &strimzi_key_kind;
    settings->cache.owner = server;
    settings->cache.first_backoff_max_ms = FIRST_BACKOFF_MS_MAX;
    settings->cache.wait_ms_max = WAIT_MS_MAX;

    if (!err)
        err = oauth_cache_open(args, &settings->cache, &server->keys, why);
    if (!err)
        oauth_cache_start(server->keys);
    map_free(&settings->stores);
    return err;
}

static enum err open_unsecured(const struct sasl_provider_args *args, struct oauth_server *server,
                               struct buf *why)
{
    struct arena *arena = &server->arena;
    const char *principal = oauth_option(args, "unsecuredValidatorPrincipalClaimName", arena);
    const char *scope = oauth_option(args, "unsecuredValidatorScopeClaimName", arena);
    const char *skew = oauth_option(args, "unsecuredValidatorAllowableClockSkewMs", arena);
    if (skew && (skew[strspn(skew, "0123456789")] || strlen(skew) > 10)) {
        buf_printf(
            why, "sasl.jaas.config: unsecuredValidatorAllowableClockSkewMs must be a number of milliseconds");
        return ERR_INVALID;
    }
    server->rules =
        (struct jwt_rules){.principal_claim = principal ? principal : "sub",
                           .scope_claim = scope ? scope : "scope",
                           .clock_skew_ms = skew ? strtoll(skew, NULL, 10) : 0,
                           .required_scope = oauth_option(args, "unsecuredValidatorRequiredScope", arena)};
    if (args->logger)
        log_event(
            args->logger, LOG_WARN, "config",
            "OAUTHBEARER accepts unsecured tokens, so any client can log in as any user; use this only for "
            "development, and change " HANDLER_CONFIG,
            "listener=%s", args->listener);
    return OK;
}

/* Without both checks, a token that another tenant or application has asked for could name any group. */
static enum err open_groups(const struct sasl_provider_args *args, struct oauth_server *server,
                            struct buf *why)
{
    const char *text = oauth_setting(args, OAUTH_GROUPS_CLAIM, &server->arena);
    const struct strimzi_rules *strimzi = server->strimzi ? &server->strimzi->rules : NULL;
    bool checks_both =
        strimzi ? strimzi->issuer && strimzi->audience : server->rules.issuer && server->rules.audiences;
    /* A node that merely lacks the line may have lost it, and is refused; see metadata/client_auth.h. */
    if (!text || str_is_any_case(str_of(text), "none"))
        return OK;

    if (!checks_both) {
        buf_printf(why, OAUTH_GROUPS_CLAIM " needs signed tokens with a known issuer and audience; set %s",
                   strimzi ? "oauth.valid.issuer.uri, oauth.client.id and oauth.check.audience=true"
                           : "sasl.oauthbearer.expected.issuer and sasl.oauthbearer.expected.audience");
        return ERR_INVALID;
    }

    server->provider.reads_groups = true;
    return groups_claim_parse(OAUTH_GROUPS_CLAIM, text, &server->arena, &server->groups_claim, why);
}

/* The console's ID tokens are in browsers' histories, as a part of the URL that logs out. */
static enum err refuse_console_audience(const struct sasl_provider_args *args, struct oauth_server *server,
                                        struct buf *why)
{
    struct str client = str_of(oauth_setting(args, "admin.oidc.client.id", &server->arena));
    const char *audiences = server->strimzi ? server->strimzi->rules.audience : server->rules.audiences;
    if (str_empty(client) || !audiences || !list_has(audiences, client))
        return OK;

    buf_printf(why, "the expected audience is admin.oidc.client.id, so the console's ID tokens would log in "
                    "here; give the console a client of its own at the identity provider");
    return ERR_INVALID;
}

static void close_server(struct sasl_provider *provider)
{
    struct oauth_server *server = container_of(provider, struct oauth_server, provider);
    oauth_cache_close(server->keys);
    arena_free(&server->arena);
    mem_free(server);
}

enum err oauth_server_open(const struct sasl_provider_args *args, struct sasl_provider **provider,
                           struct buf *why)
{
    struct oauth_server *server = mem_alloc(sizeof *server);
    *server = (struct oauth_server){.provider = {.begin = begin,
                                                 .close = close_server,
                                                 .check_health = check_health,
                                                 .has_keys = has_keys},
                                    .logger = args->logger};
    const char *handler = oauth_setting(args, HANDLER_CONFIG, &server->arena);
    enum err err = ERR_INVALID;
    if (oauth_class_is(handler, SIGNED_HANDLER))
        err = open_signed(args, server, why);
    else if (oauth_class_is(handler, UNSECURED_HANDLER))
        err = open_unsecured(args, server, why);
    else if (strimzi_is_validator(handler))
        err = open_strimzi(args, server, why);
    else
        buf_printf(why, "%s; " OAUTH_VALIDATOR_ADVICE,
                   handler ? HANDLER_CONFIG " names a class that Cairn does not have for OAUTHBEARER"
                           : HANDLER_CONFIG " is not set, and Kafka's default lets any client log in");
    if (!err)
        err = open_groups(args, server, why);
    if (!err)
        err = refuse_console_audience(args, server, why);
    if (err) {
        close_server(&server->provider);
        return err;
    }
    if (!server->strimzi)
        oauth_warn_of_options(args);
    *provider = &server->provider;
    return OK;
}
