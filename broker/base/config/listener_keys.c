/* listener_keys.c - see listener_keys.h. */
#include "broker/base/config/listener_keys.h"

#include "broker/base/config/guards.h"
#include "broker/base/sasl/oauth.h"
#include "broker/base/sasl/providers.h"

#include <ctype.h>

enum { WORD_MAX = 64, NOT_CLOSE = 3 };

static const char *const mechanisms[] = {"plain", "scram-sha-256", "scram-sha-512", "oauthbearer", "gssapi"};

struct listener_key {
    char listener[WORD_MAX]; /* In lower case, as it must be written. Empty: none is close. */
    size_t distance;         /* From what is written to that; 0: it is the same. */
    const char *rest;        /* After the listener. */
    const char *mechanism;   /* As it must be written. NULL: there is none. */
    bool mechanism_misspelt;
    const char *name; /* After the mechanism. */
};

/* ---- the parts of a key ---- */

/* In lower case, and with dots for the underscores and dashes that a variable's name loses. */
static void fold(struct str word, char out[WORD_MAX])
{
    size_t size = text_join(out, WORD_MAX, word, "");
    for (size_t i = 0; i < size; i++)
        out[i] = (char)(out[i] == '_' || out[i] == '-' ? '.' : tolower((unsigned char)out[i]));
}

/* 0: `text` starts with `word` and a dot; 1: but for case and separators; 2: but for a typo; or NOT_CLOSE. */
static size_t match_word(const char *text, const char *word, const char **rest)
{
    char wanted[WORD_MAX], written[WORD_MAX];
    size_t best = NOT_CLOSE;
    fold(str_of(word), wanted);
    for (const char *dot = strchr(text, '.'); dot && dot - text < WORD_MAX; dot = strchr(dot + 1, '.')) {
        struct str start = {text, (int32_t)(dot - text)};
        fold(start, written);
        size_t typos = edit_distance(written, wanted);
        size_t distance = str_is(start, word)                      ? 0
                          : typos == 0                             ? 1
                          : typos <= (strlen(word) < 10 ? 1U : 2U) ? 2
                                                                   : NOT_CLOSE;
        if (distance < best) {
            best = distance;
            *rest = dot + 1;
        }
    }
    size_t size = strlen(word);
    if (best < NOT_CLOSE || strncasecmp(text, word, size) != 0 || !text[size])
        return best;
    /* The dot itself is missing or mistyped. */
    *rest = broker_option(str_of(text + size)) ? text + size : text + size + 1;
    return broker_option(str_of(*rest)) ? 2 : NOT_CLOSE;
}

/* Tries the names in a list of NAME, NAME://HOST:PORT or NAME:PROTOCOL. */
static void match_listeners(const char *list, const char *text, struct listener_key *key)
{
    for (struct str item; list_next(&list, &item);) {
        char name[WORD_MAX];
        const char *rest = NULL;
        text_join(name, sizeof name, item, "");
        name[strcspn(name, ": \t")] = '\0';
        for (char *at = name; *at; at++)
            *at = (char)tolower((unsigned char)*at);
        size_t distance = match_word(text, name, &rest);
        /* Of SASL and SASL.PLAINTEXT the longer one is meant, however exact the shorter one is. */
        bool longer =
            distance <= 1 && key->distance <= 1 && rest > key->rest && !broker_option(str_of(key->rest));
        if (!longer && distance >= key->distance)
            continue;
        memcpy(key->listener, name, sizeof name);
        key->distance = distance;
        key->rest = rest;
    }
}

static void match_mechanism(struct listener_key *key)
{
    size_t best = NOT_CLOSE;
    key->name = key->rest;
    for (size_t i = 0; i < countof(mechanisms); i++) {
        const char *rest = NULL;
        size_t distance = match_word(key->rest, mechanisms[i], &rest);
        if (distance >= best)
            continue;
        best = distance;
        key->mechanism = mechanisms[i];
        key->mechanism_misspelt = distance > 0;
        key->name = rest;
    }
}

static bool is_for_other_nodes(const struct config *config, const char *text)
{
    struct listener_key key = {.distance = NOT_CLOSE};
    match_listeners(config_text(config, "listener.security.protocol.map"), text, &key);
    return key.distance == 0;
}

/* ---- what the parts mean ---- */

static enum sasl_mechanism mechanism_of(const struct listener_key *key)
{
    return (enum sasl_mechanism)sasl_find_any_case(str_of(key->mechanism));
}

static bool is_per_mechanism(const struct listener_key *key, const char *name)
{
    return key->mechanism && sasl_config_is_per_mechanism(mechanism_of(key), name);
}

static bool has_provider(const struct listener_key *key)
{
    return key->mechanism && sasl_has_provider(mechanism_of(key));
}

static bool is_plugin_or_client_key(const char *name)
{
    return text_starts_with(name, "confluent.") || text_starts_with(name, "oauth.") ||
           text_starts_with(name, "strimzi.") || strcmp(name, "sasl.mechanism") == 0 ||
           strcmp(name, "security.protocol") == 0 || option_is_retired(name);
}

/* Suggests the spelling of `key` that has an effect, if there is one. */
static void put_hint(const struct listener_key *key, struct buf *reason)
{
    struct guess guess = {0};
    const struct option *option;
    for (size_t i = 0; (option = broker_option_at(i)); i++)
        guess_try_option(&guess, key->name, option);
    const char *name = guess_hint(&guess, key->name);
    if (!name)
        return;
    bool mechanism = is_per_mechanism(key, name);
    buf_printf(reason, "; did you mean ");
    if (broker_option(str_of(name))->per_listener)
        buf_printf(reason, LISTENER_PREFIX "%s.%s%s", key->listener, mechanism ? key->mechanism : "",
                   mechanism ? "." : "");
    buf_printf(reason, "%s?", name);
}

static enum config_verdict reject(struct buf *reason)
{
    buf_printf(reason, "%s The listener may be less protected than intended: correct the key, or remove it",
               reason->size && reason->data[reason->size - 1] == '?' ? "" : ".");
    return CONFIG_REJECTED;
}

static bool is_lost(const struct config *config, const struct listener_key *key, const char *value)
{
    char own[OPTION_NAME_MAX];
    const struct option *option = broker_option(str_of(key->name));
    if (!option)
        return *value && !is_plugin_or_client_key(key->name);
    listener_option_name(key->listener, option->name, own);
    /* A SASL_SSL listener does not inherit ssl.client.auth (KIP-684). */
    const char *in_force = strcmp(option->name, "ssl.client.auth") == 0 ? config_given(config, own)
                           : option->per_listener ? config_listener_text(config, key->listener, option->name)
                                                  : config_text(config, option->name);
    return guard_is_lost(option->name, value, in_force);
}

/* A mechanism's provider knows which of Kafka's own classes it has, and stays off with any other. */
static bool needs_java(const struct config *config, const struct listener_key *key, const char *value,
                       struct buf *reason)
{
    if (has_provider(key) && text_starts_with(value, "org.apache.kafka."))
        return false;

    size_t start = reason->size;
    const char *cure = oauth_class_advice(key->rest, value);
    bool is_misplaced =
        cure && strimzi_is_validator(value) && key->mechanism && mechanism_of(key) != SASL_OAUTHBEARER;
    if (!is_misplaced && !guard_needs_java(config, key->name, value, reason))
        return false;

    if (cure) {
        reason->size = start;
        guard_explain_java(cure, reason);
    }
    return true;
}

/* config_set() has not checked the value if the listener's name has a dot. It may come from a provider. */
static enum config_verdict review_value(const struct option *option, const char *value, struct buf *reason)
{
    struct buf quoted = {0};
    bool valid = !*value || option_check(option, str_of(value), &quoted);
    buf_free(&quoted);
    if (!valid)
        buf_printf(reason, "invalid value; see `cairn config explain %s`", option->name);
    return valid ? CONFIG_IN_FORCE : CONFIG_REJECTED;
}

static enum config_verdict review_of_own_listener(const struct config *config, const struct listener_key *key,
                                                  const char *value, struct buf *reason)
{
    const struct option *option = broker_option(str_of(key->name));
    bool of_provider = option && has_provider(key) && !key->mechanism_misspelt;
    if (of_provider && is_per_mechanism(key, key->name) &&
        (!option_is_inert(option) || text_ends_with(key->name, ".class")))
        return review_value(option, value, reason);
    if (option && option_is_inert(option))
        return CONFIG_NO_EFFECT;
    if (option && option->per_listener && !key->mechanism_misspelt &&
        (!key->mechanism || is_per_mechanism(key, key->name)))
        return review_value(option, value, reason);
    if (!option && is_plugin_or_client_key(key->name)) {
        if (guard_is_stray_oauth(config, key->listener, key->name, value, reason))
            return CONFIG_REJECTED;
        option_explain_unknown(key->name, reason);
        return CONFIG_IGNORED;
    }
    buf_printf(reason, !option                   ? "unknown listener config"
                       : key->mechanism_misspelt ? "unknown SASL mechanism"
                       : option->per_listener    ? "this config cannot be set per SASL mechanism"
                                                 : "this config cannot be set per listener");
    put_hint(key, reason);
    /* For PLAIN the JAAS config lists who may log in; for SCRAM it is only this node's own login. */
    bool users = key->mechanism_misspelt && key->mechanism == mechanisms[0] && *value;
    return users || is_lost(config, key, value) ? reject(reason) : CONFIG_IGNORED;
}

static enum config_verdict review_of_no_listener(const struct config *config, const char *text,
                                                 const char *value, struct buf *reason)
{
    for (const char *rest = text; rest; rest = strchr(rest, '.') ? strchr(rest, '.') + 1 : NULL) {
        struct listener_key key = {.rest = rest};
        match_mechanism(&key);
        if (!broker_option(str_of(key.name)))
            continue;
        if (needs_java(config, &key, value, reason))
            return CONFIG_REJECTED;
        if (rest == text && guard_is_lost(key.name, value, config_text(config, key.name))) {
            buf_printf(reason, "the listener name is missing; write " LISTENER_PREFIX "NAME.CONFIG");
            return reject(reason);
        }
        break;
    }
    buf_printf(reason, "this node has no listener of that name; see listeners");
    return CONFIG_IGNORED;
}

static struct listener_key match_own_listeners(const struct config *config, const char *text)
{
    struct listener_key parts = {.distance = NOT_CLOSE};
    match_listeners(config_text(config, "listeners"), text, &parts);
    match_listeners(config_text(config, "controller.listener.names"), text, &parts);
    match_listeners(config_given(config, "admin.listeners") ? "admin" : "", text, &parts);
    match_listeners(config_given(config, "schema.registry.listeners") ? "registry" : "", text, &parts);
    return parts;
}

void listener_key_interpret(const struct config *config, const char *key,
                            struct listener_key_meaning *meaning)
{
    struct listener_key parts = match_own_listeners(config, key + strlen(LISTENER_PREFIX));

    *meaning = (struct listener_key_meaning){.distance = parts.distance};
    if (parts.distance == NOT_CLOSE)
        return;

    match_mechanism(&parts);
    meaning->has_listener = true;
    meaning->option = broker_option(str_of(parts.name));
}

bool listener_key_resembles(const char *key, const char *listener, const struct listener_key_meaning *meaning)
{
    struct listener_key parts = {.distance = NOT_CLOSE};

    match_listeners(listener, key + strlen(LISTENER_PREFIX), &parts);
    return parts.distance <= meaning->distance;
}

enum config_verdict listener_key_review(const struct config *config, const char *key, const char *value,
                                        struct buf *reason)
{
    const char *text = key + strlen(LISTENER_PREFIX);
    struct listener_key parts = match_own_listeners(config, text);
    if (parts.distance > 1 && is_for_other_nodes(config, text))
        return CONFIG_NO_EFFECT;
    if (parts.distance == NOT_CLOSE)
        return review_of_no_listener(config, text, value, reason);
    match_mechanism(&parts);
    if (needs_java(config, &parts, value, reason))
        return CONFIG_REJECTED;
    if (parts.distance == 0)
        return review_of_own_listener(config, &parts, value, reason);
    buf_printf(reason, parts.distance == 1
                           ? "the listener must be spelt as in listeners, in lower case (in a "
                             "variable, __ is an underscore and ___ a dash)"
                           : "this node has no listener of that name");
    put_hint(&parts, reason);
    return is_lost(config, &parts, value) ? reject(reason) : CONFIG_IGNORED;
}
