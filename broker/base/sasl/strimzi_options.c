/* strimzi_options.c - see strimzi.h. */
#include "broker/base/sasl/jaas.h"
#include "broker/base/sasl/oauth.h"
#include "broker/base/sasl/strimzi.h"
#include "common/config.h"
#include "common/logger.h"

#define FOR_INTROSPECTION "Strimzi reads it only for token introspection"
#define FOR_LOGINS "it is for getting a token, not for checking one"
#define FOR_AUTHORIZERS "only custom authorizers read groups, and ACLs name users"
#define FOR_JAVA "Cairn uses OpenSSL"
#define FOR_RETRIES "a failed fetch of the JWKS is always tried again"

enum { TYPOS_MAX = 2 };

enum treatment {
    HONOURED,
    HONOURED_LOCAL, /* It names a URL or a file, or says whom to trust, so no request may set it. */
    NO_EFFECT,
    REFUSED,
};

static const struct row {
    const char *name; /* With a dot at its end, it is a prefix. */
    enum treatment treatment;
    const char *reason;
} rows[] = {
    {STRIMZI_JWKS_URL, HONOURED_LOCAL, NULL},
    {"oauth.server.bearer.token.location", HONOURED_LOCAL, NULL},
    {"oauth.ssl.truststore.location", HONOURED_LOCAL, NULL},
    {"oauth.ssl.truststore.certificates", HONOURED_LOCAL, NULL},
    {"oauth.ssl.endpoint.identification.algorithm", HONOURED_LOCAL, NULL},
    {"oauth.ssl.truststore.password", HONOURED, NULL},
    {"oauth.ssl.truststore.type", HONOURED, NULL},
    {"oauth.jwks.refresh.seconds", HONOURED, NULL},
    {"oauth.jwks.expiry.seconds", HONOURED, NULL},
    {"oauth.jwks.refresh.min.pause.seconds", HONOURED, NULL},
    {"oauth.jwks.ignore.key.use", HONOURED, NULL},
    {"oauth.valid.issuer.uri", HONOURED, NULL},
    {"oauth.check.issuer", HONOURED, NULL},
    {"oauth.check.audience", HONOURED, NULL},
    {"oauth.check.access.token.type", HONOURED, NULL},
    {"oauth.validation.skip.type.check", HONOURED, NULL},
    {"oauth.access.token.is.jwt", HONOURED, NULL},
    {"oauth.tokens.not.jwt", HONOURED, NULL},
    {"oauth.client.id", HONOURED, NULL},
    {"oauth.client.secret", HONOURED, NULL},
    {"oauth.server.bearer.token", HONOURED, NULL},
    {"oauth.username.claim", HONOURED, NULL},
    {"oauth.username.prefix", HONOURED, NULL},
    {"oauth.fallback.username.claim", HONOURED, NULL},
    {"oauth.fallback.username.prefix", HONOURED, NULL},
    {"oauth.force.jsonpath.username.extraction", HONOURED, NULL},
    {"oauth.connect.timeout.seconds", HONOURED, NULL},
    {"oauth.read.timeout.seconds", HONOURED, NULL},
    {"oauth.include.accept.header", HONOURED, NULL},
    {"oauth.fail.fast", HONOURED, NULL},
    {"oauth.config.id", NO_EFFECT, "each listener has a validator of its own"},
    {"oauth.enable.metrics", NO_EFFECT, "Cairn does not have Strimzi's metrics"},
    {"oauth.groups.claim", NO_EFFECT, FOR_AUTHORIZERS},
    {"oauth.groups.claim.delimiter", NO_EFFECT, FOR_AUTHORIZERS},
    {"oauth.http.retries", NO_EFFECT, FOR_RETRIES},
    {"oauth.http.retry.pause.millis", NO_EFFECT, FOR_RETRIES},
    {"oauth.userinfo.endpoint.uri", NO_EFFECT, FOR_INTROSPECTION},
    {"oauth.valid.token.type", NO_EFFECT, FOR_INTROSPECTION},
    {"oauth.introspection.token.param.name", NO_EFFECT, FOR_INTROSPECTION},
    {"oauth.ssl.secure.random.implementation", NO_EFFECT, FOR_JAVA},
    {"oauth.crypto.provider.bouncycastle", NO_EFFECT, FOR_JAVA},
    {"oauth.crypto.provider.bouncycastle.position", NO_EFFECT, FOR_JAVA},
    {"oauth.token.endpoint.uri", NO_EFFECT, FOR_LOGINS},
    {"oauth.scope", NO_EFFECT, FOR_LOGINS},
    {"oauth.audience", NO_EFFECT, FOR_LOGINS},
    {"oauth.client.credentials.grant.type", NO_EFFECT, FOR_LOGINS},
    {"oauth.access.token", NO_EFFECT, FOR_LOGINS},
    {"oauth.access.token.location", NO_EFFECT, FOR_LOGINS},
    {"oauth.refresh.token", NO_EFFECT, FOR_LOGINS},
    {"oauth.refresh.token.location", NO_EFFECT, FOR_LOGINS},
    {"oauth.max.token.expiry.seconds", NO_EFFECT, FOR_LOGINS},
    {"oauth.password.grant.username", NO_EFFECT, FOR_LOGINS},
    {"oauth.password.grant.password", NO_EFFECT, FOR_LOGINS},
    {"oauth.client.assertion", NO_EFFECT, FOR_LOGINS},
    {"oauth.client.assertion.location", NO_EFFECT, FOR_LOGINS},
    {"oauth.client.assertion.type", NO_EFFECT, FOR_LOGINS},
    {"oauth.sasl.extension.", NO_EFFECT, FOR_LOGINS},
    {"oauth.introspection.endpoint.uri", REFUSED,
     "Cairn does not send tokens to the identity provider. Have it issue signed JWTs with a short lifetime, "
     "since a revoked one is accepted until it expires, and replace the option with " STRIMZI_JWKS_URL},
    {"oauth.custom.claim.check", REFUSED,
     "Cairn does not evaluate JSONPath filters, and would admit the clients that this one keeps out. Have "
     "the "
     "identity provider give an audience only to the clients that pass it, and replace the option with "
     "oauth.check.audience=true and oauth.client.id=AUDIENCE"},
};

bool strimzi_is_validator(const char *class)
{
    return str_is(str_trim(str_of(class)), STRIMZI_VALIDATOR);
}

static const struct row *find_row(struct str name)
{
    for (const struct row *row = rows; row < rows + countof(rows); row++)
        if (text_ends_with(row->name, ".") ? str_take_prefix(&name, row->name) : str_is(name, row->name))
            return row;
    return NULL;
}

static struct guess guess_option(struct str name)
{
    struct guess guess = {0};
    char text[OPTION_NAME_MAX];

    text_join(text, sizeof text, name, "");
    for (size_t i = 0; i < countof(rows); i++)
        guess_try(&guess, text, rows[i].name);
    return guess;
}

static enum err check_name(struct str name, const char *origin, struct buf *why)
{
    const struct row *row = find_row(name);
    if (row ? row->treatment != REFUSED : oauth_option_is_read(name))
        return OK;

    if (row) {
        buf_printf(why, "the option %s in %s is not supported: %s", row->name, origin, row->reason);
        return ERR_INVALID;
    }

    const char *meant = guess_option(name).best;
    char text[OPTION_NAME_MAX];
    text_join(text, sizeof text, name, "");
    buf_printf(why, "the option ");
    jwt_quote(why, text);
    buf_printf(why, " in %s is not one of Strimzi's validator, so a check may be missing; correct its name",
               origin);
    if (meant)
        buf_printf(why, " (did you mean %s?)", meant);
    return ERR_INVALID;
}

static enum err check_names(const struct map *options, struct buf *why)
{
    struct str name;
    const char *value;

    for (size_t at = 0; map_next_key(options, &at, &name, &value);)
        if (check_name(name, "sasl.jaas.config", why))
            return ERR_INVALID;
    return OK;
}

enum err strimzi_options_check_config(struct str key, struct str value, struct buf *why)
{
    struct buf ignored = {0};
    struct jaas jaas;
    char text[OPTION_NAME_MAX];

    text_join(text, sizeof text, key, "");
    bool is_jaas = text_ends_with(text, "sasl.jaas.config") && !str_empty(value) &&
                   !jaas_parse(str_trim(value), &jaas, &ignored);
    buf_free(&ignored);
    if (!is_jaas)
        return OK;

    bool is_strimzis = false;
    struct str name;
    const char *option;
    for (size_t at = 0; map_next_key(&jaas.options, &at, &name, &option);)
        is_strimzis |= strcmp(jaas.module, JAAS_OAUTH_MODULE) == 0 && str_take_prefix(&name, "oauth.");

    enum err err = is_strimzis ? check_names(&jaas.options, why) : OK;
    jaas_free(&jaas);
    return err;
}

bool strimzi_options_are_local(const struct map *options)
{
    for (size_t i = 0; i < countof(rows); i++)
        if (rows[i].treatment == HONOURED_LOCAL && map_get_str(options, str_of(rows[i].name)))
            return true;
    return false;
}

/* Other programs set variables too, such as OAUTH_SERVICE_HOST. An unknown one counts only if it is a typo.
 */
static enum err check_overrides(const struct map *options, struct buf *why)
{
    struct str name;
    const char *value;

    for (size_t at = 0; map_next_key(options, &at, &name, &value);) {
        struct guess guess = guess_option(name);
        bool is_typo =
            guess.best && guess.away <= TYPOS_MAX && find_row(str_of(guess.best))->treatment != NO_EFFECT;
        bool is_meant = find_row(name) || is_typo;
        if (is_meant && check_name(name, "a variable OAUTH_* or a system property", why))
            return ERR_INVALID;
    }
    return OK;
}

static void log_unused(const struct sasl_provider_args *args, struct str name, enum log_level level,
                       const char *reason)
{
    if (args->logger)
        log_event(args->logger, level, "config", "an option has no effect on Strimzi's validator",
                  "listener=%s option=\"%.*s\" reason=\"%s\"", args->listener, STR_ARG(name), reason);
}

void strimzi_options_log_unused(const struct sasl_provider_args *args, const struct map *options)
{
    static const char *const kafkas[] = {
        OAUTH_JWKS_URL, "sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.expected.audience",
        "sasl.oauthbearer.allow.unverified.issuer", "sasl.oauthbearer.allow.unverified.audience"};
    struct str name;
    const char *value;

    for (size_t at = 0; map_next_key(options, &at, &name, &value);) {
        const struct row *row = find_row(name);
        if (row && row->treatment == NO_EFFECT)
            log_unused(args, name, LOG_INFO, row->reason);
        else if (!row && oauth_option_is_read(name))
            log_unused(args, name, LOG_INFO, "only Kafka's own classes read it");
        else if (!row)
            log_unused(args, name, LOG_WARN,
                       "a variable or system property sets it, but Strimzi has no such option");
    }

    for (size_t i = 0; i < countof(kafkas); i++)
        if (args->setting(args, kafkas[i]))
            log_unused(args, str_of(kafkas[i]), LOG_WARN,
                       "only Kafka's validator reads it; use the options oauth.*");
}

enum err strimzi_options_collect(const struct sasl_provider_args *args, struct arena *arena,
                                 struct map *options, struct buf *why)
{
    const struct oauth_ops *ops = args->env->ops->oauth;
    struct str name;
    const char *value;

    if ((ops && ops->read_overrides(arena, options, why)) || check_overrides(options, why) ||
        (args->jaas && check_names(&args->jaas->options, why)))
        return ERR_INVALID;

    for (size_t at = 0; args->jaas && map_next_key(&args->jaas->options, &at, &name, &value);) {
        const char *override = map_get_str(options, name);
        if (!override)
            map_put_str(options, name, (void *)(uintptr_t)arena_printf(arena, "%s", value).data);
        else if (strcmp(override, value) != 0)
            log_unused(args, name, LOG_WARN,
                       "a variable or system property overrides the value in sasl.jaas.config");
    }

    return OK;
}
