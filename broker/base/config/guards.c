/* guards.c - see guards.h. */
#include "broker/base/config/guards.h"

#include "broker/base/sasl/oauth.h"

#include <ctype.h>
#include <stdlib.h>

/* ---- guards that name Java code ---- */

#define SECURITY "org.apache.kafka.common.security."
#define OAUTH_CLASSES(name) SECURITY "oauthbearer." name "," SECURITY "oauthbearer.secured." name
#define NO_LOGINS \
    "remove the key, and create the users with `cairn user` (SCRAM) or in sasl.jaas.config (PLAIN)"
#define OWN_LOGIN "remove the key, and put this node's username and password into sasl.jaas.config"
#define OPENSSL "remove the key to use OpenSSL with ssl.keystore.location and ssl.truststore.location"

static const struct java_guard {
    const char *name;
    const char *built_in; /* A list of the values whose behaviour Cairn has. */
    const char *cure;
    bool tls_only; /* Kafka looks at it only for TLS. */
} java_guards[] = {
    {"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
     "set it to org.apache.kafka.metadata.authorizer.StandardAuthorizer, and write the rules as ACLs", false},
    {"create.topic.policy.class.name", "",
     "remove the key, and limit topics with topic.policy.*, and who creates them with ACLs", false},
    {"alter.config.policy.class.name", "",
     "remove the key to run without the policy, and limit who alters configs with ACLs", false},
    {"client.quota.callback.class", "", "remove the key, and set the quotas with kafka-configs", false},
    {"principal.builder.class",
     SECURITY "authenticator.DefaultKafkaPrincipalBuilder," STRIMZI_PRINCIPAL_BUILDER,
     "remove the key, map certificates to users with ssl.principal.mapping.rules, and check the names in "
     "your ACLs",
     false},
    {"sasl.server.callback.handler.class",
     SECURITY "plain.internals.PlainServerCallbackHandler," SECURITY
              "scram.internals.ScramServerCallbackHandler," SECURITY
              "authenticator.SaslServerCallbackHandler," OAUTH_CLASSES(
                  "OAuthBearerValidatorCallbackHandler") "," STRIMZI_VALIDATOR,
     NO_LOGINS, false},
    {"sasl.client.callback.handler.class",
     SECURITY "authenticator.SaslClientCallbackHandler," SECURITY "kerberos.KerberosClientCallbackHandler",
     OWN_LOGIN, false},
    {"sasl.login.callback.handler.class",
     SECURITY "authenticator.AbstractLogin$DefaultLoginCallbackHandler," OAUTH_CLASSES(
         "OAuthBearerLoginCallbackHandler"),
     OWN_LOGIN, false},
    {"sasl.login.class", SECURITY "authenticator.DefaultLogin," SECURITY "kerberos.KerberosLogin", OWN_LOGIN,
     false},
    {"security.providers", "", OPENSSL, false},
    {"ssl.engine.factory.class", SECURITY "ssl.DefaultSslEngineFactory", OPENSSL, false},
    {"ssl.provider", "SunJSSE", OPENSSL, true},
    {"ssl.keymanager.algorithm", "SunX509,NewSunX509,PKIX,IbmX509", OPENSSL, true},
    {"ssl.trustmanager.algorithm", "PKIX,SunPKIX,SunX509,X509,X.509,IbmX509,IbmPKIX", OPENSSL, true},
};

static const struct java_guard *find_java_guard(const char *name)
{
    for (size_t i = 0; i < countof(java_guards); i++)
        if (strcmp(name, java_guards[i].name) == 0)
            return &java_guards[i];
    return NULL;
}

static bool is_built_in(const struct java_guard *guard, const char *value)
{
    struct str item;
    for (const char *at = guard->built_in; list_next(&at, &item);)
        if (guard->tls_only ? str_is_any_case(item, value) : str_is(item, value))
            return true;
    return !*value;
}

static bool mentions(const char *text, const char *word)
{
    for (; text && *text; text++)
        if (strncasecmp(text, word, strlen(word)) == 0)
            return true;
    return false;
}

/* Errs on the side of yes: a protocol map may name listeners of other nodes. */
static bool may_use_tls(const struct config *config)
{
    return mentions(config_text(config, "listeners"), "SSL") ||
           mentions(config_text(config, "controller.listener.names"), "SSL") ||
           mentions(config_text(config, "listener.security.protocol.map"), "SSL");
}

void guard_explain_java(const char *cure, struct buf *reason)
{
    buf_printf(
        reason,
        "Java classes cannot be loaded, so the node would run without the class that this key names; %s",
        cure);
}

bool guard_needs_java(const struct config *config, const char *name, const char *value, struct buf *reason)
{
    const struct java_guard *guard = find_java_guard(name);
    if (!guard || is_built_in(guard, value) || (guard->tls_only && !may_use_tls(config)))
        return false;

    const char *cure = oauth_class_advice(name, value);
    guard_explain_java(cure ? cure : guard->cure, reason);
    return true;
}

/* ---- guards that Cairn has ---- */

static const struct native_guard {
    const char *name;
    const char *open; /* The value that restricts nothing. */
} native_guards[] = {
    {"allow.everyone.if.no.acl.found", "true"},
    {"config.providers", ""}, /* Without it a password is the text ${...}. */
    {"connections.max.reauth.ms", "0"},
    {"inter.broker.listener.name", "PLAINTEXT"},
    {"listener.security.protocol.map", ""},
    {"listeners", ""},
    {"sasl.kerberos.principal.to.local.rules", "DEFAULT"},
    {"sasl.oauthbearer.expected.audience", ""},
    {"sasl.oauthbearer.expected.issuer", ""},
    {"sasl.oauthbearer.groups.claim.name", "none"},
    {"sasl.oauthbearer.sub.claim.name", "sub"},
    {"security.inter.broker.protocol", "PLAINTEXT"},
    {"ssl.cipher.suites", ""},
    {"ssl.client.auth", "none"},
    {"ssl.enabled.protocols", ""},
    {"ssl.endpoint.identification.algorithm", ""},
    {"ssl.principal.mapping.rules", "DEFAULT"},
    {"ssl.truststore.certificates", ""}, /* Without them a wider store may apply. */
    {"ssl.truststore.location", ""},
};

/* GSSAPI, the default, lets nobody in without a keytab. */
static bool has_other_mechanism(const char *in_force, const char *wanted)
{
    for (struct str item; list_next(&in_force, &item);) {
        char name[OPTION_NAME_MAX];
        text_join(name, sizeof name, item, "");
        if (!str_is(item, "GSSAPI") && !mentions(wanted, name))
            return true;
    }
    return false;
}

bool guard_is_lost(const char *name, const char *wanted, const char *in_force)
{
    if (!*wanted || (in_force && strcasecmp(wanted, in_force) == 0))
        return false;
    const struct java_guard *java = find_java_guard(name);
    if (java)
        return !is_built_in(java, wanted) || strcmp(name, "authorizer.class.name") == 0;
    if (strcmp(name, "listeners") == 0 || strcmp(name, "listener.security.protocol.map") == 0)
        return mentions(wanted, "SSL") || mentions(wanted, "SASL");
    if (strcmp(name, "sasl.enabled.mechanisms") == 0)
        return has_other_mechanism(in_force, wanted);
    if (strcmp(name, "ssl.client.auth") == 0 && strcasecmp(wanted, "false") == 0)
        return false;
    for (size_t i = 0; i < countof(native_guards); i++)
        if (strcmp(name, native_guards[i].name) == 0)
            return strcasecmp(wanted, native_guards[i].open) != 0;
    return false;
}

/* ---- misspellings ---- */

/* Only the letters and digits, in lower case: case, separators, quotes and invisible characters do not count.
 */
static void fold(const char *name, char out[OPTION_NAME_MAX])
{
    size_t size = 0;
    for (; *name && size + 1 < OPTION_NAME_MAX; name++)
        if ((uint8_t)*name < 0x80 && isalnum((unsigned char)*name))
            out[size++] = (char)tolower((unsigned char)*name);
    out[size] = '\0';
}

static const char *skip_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : text;
}

/* Keys that are often cut short or drawn out: authorizer.class, ssl.client.authentication. */
static bool shares_stem(const char *folded, const char *name)
{
    char own[OPTION_NAME_MAX];
    if (!find_java_guard(name) && strcmp(name, "ssl.client.auth") != 0 && !mentions(name, "allow.everyone"))
        return false;
    fold(name, own);
    size_t size = strlen(folded), own_size = strlen(own);
    return size < own_size ? 2 * size >= own_size && size >= 10 && strncmp(folded, own, size) == 0
                           : size <= own_size + 10 && strncmp(folded, own, own_size) == 0;
}

/* The config that `folded` is a typo of. NULL: none. */
static const struct option *closest_option(const char *folded)
{
    size_t size = strlen(folded);
    /* Only a candidate that is closer than `away` replaces `best`. */
    struct guess guess = {.best = "", .away = size < 12 ? 2 : size < 20 ? 3 : 4};
    const struct option *option, *closest = NULL, *same_stem = NULL;
    char own[OPTION_NAME_MAX];
    for (size_t i = 0; (option = broker_option_at(i)); i++) {
        size_t away = guess.away, dotted = strlen(option->name);
        if (!same_stem && size >= 10 && *folded == *option->name && shares_stem(folded, option->name))
            same_stem = option;
        if (dotted + away <= size || dotted * 2 / 3 >= size + away) /* At most a third of a name is dots. */
            continue;
        fold(option->name, own);
        guess_try(&guess, folded, own);
        closest = guess.away < away ? option : closest;
    }
    return closest ? closest : same_stem;
}

/* A guard under a wrong prefix: listeners.name.NAME.ssl.client.auth, or Bitnami's tls.NAME.client.auth. */
static const struct option *misprefixed_option(const char *name, const char *folded)
{
    if (strncmp(folded, "tls", 3) == 0 && text_ends_with(folded, "clientauth"))
        return broker_option(STR("ssl.client.auth"));
    char first[OPTION_NAME_MAX];
    text_join(first, sizeof first, (struct str){name, (int32_t)strcspn(name, ".")}, "");
    if (strncmp(folded, "listener", 8) != 0 && edit_distance(first, "listener") > 2)
        return NULL;
    for (const char *dot = strchr(name, '.'); dot; dot = strchr(dot + 1, '.')) {
        const struct option *option = broker_option(str_of(dot + 1));
        if (option)
            return option;
    }
    return NULL;
}

/* config.providers.NAME.param.allowed.path: the provider would read any file. */
static bool is_provider_limit(const struct config *config, const char *name)
{
    const char *rest = skip_prefix(name, "config.providers.");
    struct str provider;
    for (const char *at = config_text(config, "config.providers"); rest != name && list_next(&at, &provider);)
        if (strncmp(rest, provider.data, (size_t)provider.size) == 0 && rest[provider.size] == '.' &&
            (mentions(rest + provider.size, "allow") || mentions(rest + provider.size, "paths") ||
             mentions(rest + provider.size, "pattern")))
            return true;
    return false;
}

/* The value of `meant` for the listener that the key `name` mentions, or else the general one. */
static const char *value_for_mentioned(const struct config *config, const char *name, const char *meant)
{
    const char *at = config_text(config, "listener.security.protocol.map");

    for (struct str item; list_next(&at, &item);) {
        char listener[OPTION_NAME_MAX], text[OPTION_NAME_MAX] = ".";
        text_join(listener, sizeof listener, item, "");

        /* A SASL_SSL listener does not inherit ssl.client.auth (KIP-684). */
        bool inherits = strcmp(meant, "ssl.client.auth") != 0 || !mentions(listener, "SASL_SSL");
        listener[strcspn(listener, ": \t")] = '\0';
        text_join(text + 1, sizeof text - 1, str_of(listener), ".");
        text_join(text + strlen(text), sizeof text - strlen(text), str_of(meant), "");
        if (!mentions(name, text))
            continue;

        listener_option_name(listener, meant, text);
        return inherits ? config_listener_text(config, listener, meant) : config_given(config, text);
    }
    return config_text(config, meant);
}

static bool uses_strimzi(const struct config *config)
{
    struct str key;
    const char *value;

    for (size_t at = 0; map_next_key(&config->values, &at, &key, &value);)
        if (strimzi_is_validator(value))
            return true;
    return false;
}

bool guard_is_stray_oauth(const struct config *config, const char *listener, const char *name,
                          const char *value, struct buf *reason)
{
    static const char *const checks[] = {"oauth.check.", "oauth.valid.", "oauth.custom.", "oauth.username."};
    static const char *const claims[] = {"sasl.oauthbearer.expected.issuer",
                                         "sasl.oauthbearer.expected.audience"};

    for (size_t i = 0; i < countof(checks); i++)
        if (*value && skip_prefix(name, checks[i]) != name && uses_strimzi(config)) {
            buf_printf(reason, "Strimzi's validator would run without this option; move it into the "
                               "listener's oauthbearer.sasl.jaas.config");
            return true;
        }

    bool is_of_oauth = skip_prefix(skip_prefix(name, "oauth."), "sasl.") != name;
    for (size_t i = 0; is_of_oauth && i < countof(claims); i++)
        if (text_ends_with(name, strstr(claims[i], ".expected.")) &&
            guard_is_lost(claims[i], value, config_listener_text(config, listener, claims[i]))) {
            buf_printf(reason,
                       "unknown key that looks like a check of tokens, which the node would run without; did "
                       "you mean %s? Correct the key, or remove it",
                       claims[i]);
            return true;
        }
    return false;
}

bool guard_is_misspelt(const struct config *config, const char *name, const char *value, struct buf *reason)
{
    if (*value && is_provider_limit(config, name)) {
        option_explain_unknown(name, reason);
        buf_printf(reason, "; correct the key, or remove it to run the provider without a limit");
        return true;
    }
    char all[OPTION_NAME_MAX] = "";
    fold(name, all);
    const char *folded = skip_prefix(skip_prefix(all, "kafka"), "cfg");
    const struct option *meant = closest_option(folded);
    bool misprefixed = !meant;
    meant = meant ? meant : misprefixed_option(name, folded);
    if (!meant)
        return guard_is_stray_oauth(config, NULL, name, value, reason);
    if (!guard_is_lost(meant->name, value,
                       meant->per_listener ? value_for_mentioned(config, name, meant->name)
                                           : config_text(config, meant->name)))
        return false;
    buf_printf(reason, "unknown key that looks like a security config, which the node would run without; ");
    if (option_is_inert(meant))
        buf_printf(reason, "Java classes cannot be loaded under any spelling, so remove it");
    else
        buf_printf(reason, "did you mean %s%s? Correct the key, or remove it",
                   misprefixed && meant->per_listener ? LISTENER_PREFIX "NAME." : "", meant->name);
    return true;
}

/* ---- misspelt configs that keep records ---- */

/* The milliseconds in one unit of the config `name`. 0: it is no retention time. */
static int64_t retention_unit_ms(const struct topic_option *retention, const char *name)
{
    for (size_t i = 0; i < countof(retention->older); i++)
        if (strcmp(name, retention->older[i]) == 0)
            return retention->older_unit[i];
    return strcmp(name, retention->broker_name) == 0;
}

static bool keeps_more(const struct config *config, const char *name, const char *value)
{
    bool deletes = mentions(config_text(config, "log.cleanup.policy"), "delete");
    if (strcmp(name, "log.cleanup.policy") == 0)
        return deletes && strcasecmp(value, "compact") == 0;
    if (strcmp(name, "remote.backup.enable") == 0)
        return strcasecmp(value, "true") == 0 && !config_given(config, name);

    const struct topic_option *retention = topic_option(STR("retention.ms"));
    int64_t unit_ms = retention_unit_ms(retention, name);
    if (!deletes || unit_ms == 0)
        return false;

    char number[NUMBER_TEXT];
    long long in_force_ms = strtoll(config_topic_default(config, retention, number), NULL, 10);
    long long wanted = strtoll(value, NULL, 10);
    return in_force_ms >= 0 && (wanted < 0 || wanted > in_force_ms / unit_ms);
}

bool guard_is_misspelt_retention(const struct config *config, const char *name, const char *value,
                                 struct buf *reason)
{
    char folded[OPTION_NAME_MAX] = "", prefixed[OPTION_NAME_MAX];
    fold(name, folded);
    const char *rest = skip_prefix(skip_prefix(folded, "kafka"), "cfg");
    const struct option *meant = closest_option(rest);

    /* A topic's configs have the same names without "log.". */
    text_join(prefixed, sizeof prefixed, STR("log"), rest);
    meant = meant ? meant : closest_option(prefixed);
    if (!meant || !keeps_more(config, meant->name, value))
        return false;

    buf_printf(reason,
               "unknown key that looks like a config that keeps records, which the node would run without; "
               "did you mean %s? Correct the key, or remove it",
               meant->name);
    return true;
}
