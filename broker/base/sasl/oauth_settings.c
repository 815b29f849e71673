/* oauth_settings.c - see oauth.h. */
#include "broker/base/sasl/jaas.h"
#include "broker/base/sasl/oauth.h"
#include "common/logger.h"
#include "common/oauth.h"

#include <stdlib.h>

static const char *copy_trimmed(const char *text, struct arena *arena)
{
    struct str trimmed = str_trim(str_of(text));
    return str_empty(trimmed) ? NULL : arena_printf(arena, "%.*s", STR_ARG(trimmed)).data;
}

const char *oauth_setting(const struct sasl_provider_args *args, const char *name, struct arena *arena)
{
    return copy_trimmed(args->setting(args, name), arena);
}

const char *oauth_option(const struct sasl_provider_args *args, const char *name, struct arena *arena)
{
    return copy_trimmed(args->jaas ? jaas_option(args->jaas, name) : NULL, arena);
}

int64_t oauth_number(const struct sasl_provider_args *args, const char *name, int64_t fallback)
{
    const char *text = args->setting(args, name);
    int64_t number = text ? strtoll(text, NULL, 10) : -1;
    return number < 0 ? fallback : number;
}

bool oauth_class_is(const char *class, const char *name)
{
    struct str rest = str_of(class);
    if (!str_take_prefix(&rest, OAUTH_PACKAGE))
        return false;
    str_take_prefix(&rest, "secured.");
    return str_is(rest, name);
}

const char *oauth_class_advice(const char *key, const char *value)
{
    if (!strstr(key, "oauthbearer.") && !strstr(value, "oauth"))
        return NULL;

    if (text_ends_with(key, "sasl.login.callback.handler.class"))
        return "set it to " OAUTH_PACKAGE
               "OAuthBearerLoginCallbackHandler. For this node's own logins, set " OAUTH_TOKEN_URL
               ", and clientId and clientSecret in sasl.jaas.config";
    if (!text_ends_with(key, "sasl.server.callback.handler.class"))
        return NULL;
    if (strstr(value, "OverPlain"))
        return "OAuth over PLAIN is not supported, so move its clients to OAUTHBEARER, and take PLAIN out of "
               "the listener's sasl.enabled.mechanisms together with its keys";
    return OAUTH_VALIDATOR_ADVICE;
}

bool oauth_option_is_read(struct str name)
{
    return str_is(name, "clientId") || str_is(name, "clientSecret") || str_is(name, "scope") ||
           oauth_option_is_store(name) || str_take_prefix(&name, "extension_") ||
           str_take_prefix(&name, "unsecuredLogin") || str_take_prefix(&name, "unsecuredValidator");
}

void oauth_warn_of_options(const struct sasl_provider_args *args)
{
    struct str name;
    const char *value;
    for (size_t at = 0; args->jaas && map_next_key(&args->jaas->options, &at, &name, &value);)
        if (args->logger && !oauth_option_is_read(name))
            log_event(args->logger, LOG_WARN, "config",
                      "an option of OAuthBearerLoginModule in sasl.jaas.config has no effect", "option=%.*s",
                      STR_ARG(name));
}

static bool has_local_option(struct str line, bool for_strimzi)
{
    struct buf ignored = {0};
    struct jaas jaas;
    bool has = false;
    if (!jaas_parse(line, &jaas, &ignored)) {
        has = strcmp(jaas.module, JAAS_OAUTH_MODULE) == 0 &&
              (jaas_option(&jaas, "ssl.truststore.location") || jaas_option(&jaas, "ssl.keystore.location") ||
               (for_strimzi && strimzi_options_are_local(&jaas.options)));
        jaas_free(&jaas);
    }
    buf_free(&ignored);
    return has;
}

bool oauth_config_is_local(struct str key, struct str value, bool for_strimzi)
{
    if (str_empty(key) || str_empty(value))
        return false;
    char *name = mem_copy_str(key), *text = mem_copy_str(value);
    /* A JAAS config is trimmed of control characters before it is used, so it is here too. */
    bool is_local =
        (strstr(name, "sasl.oauthbearer.") &&
         (text_ends_with(name, ".url") || text_ends_with(name, ".file"))) ||
        (text_ends_with(name, "sasl.server.callback.handler.class") &&
         strstr(text, "OAuthBearerUnsecured")) ||
        (text_ends_with(name, "sasl.jaas.config") && has_local_option(str_trim(str_of(text)), for_strimzi));
    mem_free(name);
    mem_free(text);
    return is_local;
}
