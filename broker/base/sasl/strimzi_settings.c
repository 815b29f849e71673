/* strimzi_settings.c - see strimzi.h. The defaults are Strimzi's. */
#include "broker/base/sasl/oauth_message.h"
#include "broker/base/sasl/strimzi.h"
#include "common/crypto.h"
#include "common/logger.h"
#include "common/minmax.h"

#include <stdlib.h>

#define TRUSTSTORE "oauth.ssl.truststore."
#define HOST_CHECK "oauth.ssl.endpoint.identification.algorithm"

enum { REFRESH_S = 300, EXPIRY_S = 360, PAUSE_S = 1, TIMEOUT_S = 60 };
enum { MS_PER_S = 1000, PAUSE_MS_MIN = 100, BACKOFF_MS_MAX = 10000 };

/* After an error the reading goes on, and only the first error is reported. */
struct reader {
    struct map options;
    struct arena *arena;
    struct buf *why;
    bool failed;
};

/* ---- values ---- */

static void fail(struct reader *reader, const char *name, const char *problem)
{
    if (!reader->failed)
        buf_printf(reader->why, "the option %s of Strimzi's validator %s", name, problem);
    reader->failed = true;
}

static const char *value_of(const struct reader *reader, const char *name)
{
    return map_get_str(&reader->options, str_of(name));
}

/* An empty value is often a variable that was not set, and must not turn a check off. */
static const char *read_text(struct reader *reader, const char *name)
{
    const char *value = value_of(reader, name);
    if (value && !*value)
        fail(reader, name, "is empty; give it a value");
    return value;
}

static bool read_flag(struct reader *reader, const char *name, bool fallback)
{
    static const char *const words[] = {"false", "true", "no", "yes", "n", "y", "0", "1"};
    const char *value = value_of(reader, name);
    if (!value)
        return fallback;

    for (size_t i = 0; i < countof(words); i++)
        if (str_is_any_case(str_of(value), words[i]))
            return i % 2 == 1;

    fail(reader, name, "must be true or false");
    return fallback;
}

/* It is true by default, and an older option says the opposite. */
static bool read_renamed_flag(struct reader *reader, const char *name, const char *older)
{
    if (value_of(reader, name) && value_of(reader, older))
        fail(reader, older, arena_printf(reader->arena, "is replaced by %s; set only that", name).data);
    return read_flag(reader, name, !read_flag(reader, older, false));
}

static int64_t read_ms(struct reader *reader, const char *name, int64_t fallback_s)
{
    const char *value = value_of(reader, name);
    if (!value)
        return fallback_s * MS_PER_S;

    char *end;
    int64_t seconds = strtoll(value, &end, 10);
    if (end != value && !*end && seconds >= INT32_MIN && seconds <= INT32_MAX)
        return seconds * MS_PER_S;

    fail(reader, name, "must be a whole number of seconds");
    return 0;
}

static int64_t read_timeout_ms(struct reader *reader, const char *name)
{
    int64_t ms = read_ms(reader, name, TIMEOUT_S);
    return ms > 0 ? ms : (int64_t)TIMEOUT_S * MS_PER_S;
}

/* ---- tokens ---- */

static void read_claim(struct reader *reader, const char *stem, struct strimzi_claim *claim)
{
    const char *name = arena_printf(reader->arena, "%s.claim", stem).data;
    const char *prefix = arena_printf(reader->arena, "%s.prefix", stem).data;
    bool is_path = read_flag(reader, "oauth.force.jsonpath.username.extraction", false);

    if (!strimzi_claim_parse(value_of(reader, name), is_path, reader->arena, claim))
        fail(reader, name,
             "must be a claim's name, or a path such as ['user'].['name'] without wildcards, filters or "
             "functions; have the identity provider put the whole name into one claim");

    claim->prefix = value_of(reader, prefix);
    if (claim->prefix && claim->step_count == 0)
        fail(reader, prefix, arena_printf(reader->arena, "needs %s; set that too", name).data);
}

static void read_rules(struct reader *reader, struct strimzi_rules *rules)
{
    if (!read_renamed_flag(reader, "oauth.access.token.is.jwt", "oauth.tokens.not.jwt"))
        fail(reader, "oauth.access.token.is.jwt",
             "must be true, and oauth.tokens.not.jwt false; have the identity provider issue signed JWTs");
    rules->checks_type =
        read_renamed_flag(reader, "oauth.check.access.token.type", "oauth.validation.skip.type.check");

    /* An issuer that is set is checked, whatever the flag says. */
    rules->issuer = read_text(reader, "oauth.valid.issuer.uri");
    if (read_flag(reader, "oauth.check.issuer", true) && !rules->issuer)
        fail(reader, "oauth.valid.issuer.uri", "is not set; set it to the claim iss of the tokens");

    if (read_flag(reader, "oauth.check.audience", false)) {
        rules->audience = read_text(reader, "oauth.client.id");
        if (!rules->audience)
            fail(reader, "oauth.check.audience", "needs oauth.client.id; set that to the tokens' audience");
    }

    read_claim(reader, "oauth.username", &rules->user);
    read_claim(reader, "oauth.fallback.username", &rules->fallback);
    if (rules->user.step_count == 0 && rules->fallback.step_count > 0)
        fail(reader, "oauth.fallback.username.claim", "needs oauth.username.claim; set that too");
    if (rules->user.step_count == 0)
        rules->user = (struct strimzi_claim){.steps = {{.name = "sub"}}, .step_count = 1};
}

/* ---- the key server ---- */

static void read_schedule(struct reader *reader, struct strimzi_settings *settings)
{
    int64_t pause_ms = read_ms(reader, "oauth.jwks.refresh.min.pause.seconds", PAUSE_S);
    settings->refresh_ms = read_ms(reader, "oauth.jwks.refresh.seconds", REFRESH_S);
    settings->expiry_ms = read_ms(reader, "oauth.jwks.expiry.seconds", EXPIRY_S);

    if (pause_ms < 0)
        fail(reader, "oauth.jwks.refresh.min.pause.seconds", "must not be negative");
    if (settings->refresh_ms <= 0)
        fail(reader, "oauth.jwks.refresh.seconds", "must be positive");
    if (settings->refresh_ms < pause_ms)
        settings->refresh_ms = pause_ms;
    if (settings->expiry_ms <= settings->refresh_ms)
        fail(reader, "oauth.jwks.expiry.seconds",
             "must be above oauth.jwks.refresh.seconds and oauth.jwks.refresh.min.pause.seconds; set it 60 "
             "higher than both");

    struct oauth_cache_settings *cache = &settings->cache;
    cache->demand_interval_ms = cache->backoff_ms = pause_ms > 0 ? pause_ms : PAUSE_MS_MIN;
    cache->backoff_max_ms = max_of(pause_ms, BACKOFF_MS_MAX);
}

static void read_credentials(struct reader *reader, struct oauth_cache_settings *cache)
{
    const char *id = value_of(reader, "oauth.client.id"), *secret = value_of(reader, "oauth.client.secret");
    const char *token = read_text(reader, "oauth.server.bearer.token");
    cache->endpoint.token_path = read_text(reader, "oauth.server.bearer.token.location");

    if (token && !oauth_message_is_token(str_of(token)))
        fail(reader, "oauth.server.bearer.token", "has a character that no bearer token has; correct it");

    if (token) {
        cache->authorization = arena_printf(reader->arena, "Bearer %s", token).data;
    } else if (id && secret) {
        struct str pair = arena_printf(reader->arena, "%s:%s", id, secret);
        struct buf encoded = {0};
        buf_put_base64(&encoded, pair.data, (size_t)pair.size);
        cache->authorization =
            arena_printf(reader->arena, "Basic %.*s", (int)encoded.size, (char *)encoded.data).data;
        buf_free(&encoded);
    }
}

static void put_store_option(struct map *stores, struct str name, const char *value)
{
    if (value)
        map_put_str(stores, name, (void *)(uintptr_t)value);
}

static void read_truststore(struct reader *reader, struct map *stores)
{
    const char *type = read_text(reader, TRUSTSTORE "type");
    const char *location = read_text(reader, TRUSTSTORE "location");
    const char *certificates = read_text(reader, TRUSTSTORE "certificates");
    bool is_pem = str_is_any_case(str_of(type), "PEM");

    if (certificates && !is_pem)
        fail(reader, TRUSTSTORE "certificates", "needs " TRUSTSTORE "type=PEM; set that too");
    if (!certificates && !location)
        return;

    put_store_option(stores, STR("ssl.truststore.type"), type);
    put_store_option(stores, STR("ssl.truststore.certificates"), certificates);
    if (!certificates)
        put_store_option(stores, STR("ssl.truststore.location"), location);
    if (!is_pem)
        put_store_option(stores, STR("ssl.truststore.password"), value_of(reader, TRUSTSTORE "password"));
}

static void read_endpoint(struct reader *reader, struct strimzi_settings *settings)
{
    const char *url = read_text(reader, STRIMZI_JWKS_URL), *host_check = value_of(reader, HOST_CHECK);
    bool is_https = url && strncasecmp(url, "https://", strlen("https://")) == 0;

    if (!url || oauth_url_is_file(url))
        fail(reader, STRIMZI_JWKS_URL,
             "must be set in sasl.jaas.config, to the identity provider's jwks_uri");

    read_truststore(reader, &settings->stores);
    if (settings->stores.count > 0 && !is_https)
        fail(reader, STRIMZI_JWKS_URL, "must be an https URL, since " TRUSTSTORE "* is set");

    settings->cache.endpoint = (struct oauth_endpoint_settings){
        .url = url,
        .options = &settings->stores,
        .connect_timeout_ms = read_timeout_ms(reader, "oauth.connect.timeout.seconds"),
        .read_timeout_ms = read_timeout_ms(reader, "oauth.read.timeout.seconds"),
        .is_strimzi = true,
        .accepts_any_host = host_check && !*host_check,
        .omits_accept = !read_flag(reader, "oauth.include.accept.header", true)};
    read_credentials(reader, &settings->cache);
}

enum err strimzi_settings_read(const struct sasl_provider_args *args, struct arena *arena,
                               struct strimzi_settings *settings, struct buf *why)
{
    struct reader reader = {.arena = arena, .why = why};
    *settings = (struct strimzi_settings){0};
    reader.failed = strimzi_options_collect(args, arena, &reader.options, why) != OK;

    read_endpoint(&reader, settings);
    read_schedule(&reader, settings);
    read_rules(&reader, &settings->rules);
    settings->ignores_key_use = read_flag(&reader, "oauth.jwks.ignore.key.use", false);
    settings->fails_fast = read_flag(&reader, "oauth.fail.fast", true);

    if (!reader.failed)
        strimzi_options_log_unused(args, &reader.options);
    map_free(&reader.options);

    if (settings->cache.endpoint.accepts_any_host && args->logger)
        log_event(args->logger, LOG_WARN, "config",
                  "the key server's host name is not verified, so any holder of a trusted certificate can "
                  "supply keys; set " HOST_CHECK " to https",
                  "listener=%s", args->listener);
    return reader.failed ? ERR_INVALID : OK;
}
