/* config_review.c - see config_review.h. */
#include "broker/base/config/config_review.h"

#include "broker/base/config/guards.h"
#include "broker/base/config/listener_keys.h"
#include "broker/base/metadata/balancing.h"
#include "broker/base/sasl/strimzi.h"
#include "common/store_config.h"

#define REPLICA_PACKAGE "org.apache.kafka.common.replica."

/* Kafka accepts a principal of any type, though its own principal builder creates only users. */
static bool has_only_users(const char *principals)
{
    for (const char *at = principals; *(at += strspn(at, "; \t\r\n")); at += strcspn(at, ";"))
        if (strncmp(at, "User:", 5) != 0 || !at[5] || at[5] == ';')
            return false;
    return true;
}

/* Keys that Cairn reads, though not with every value that Kafka accepts. */
static enum config_verdict review_value(const char *name, const char *value, struct buf *reason)
{
    if (strcmp(name, "replica.selector.class") == 0 && *value && !strstr(value, "RackAware")) {
        buf_printf(reason,
                   "Cairn cannot load Java classes, so consumers read from leaders; only " REPLICA_PACKAGE
                   "RackAwareReplicaSelector is built in");
        return CONFIG_IGNORED;
    }
    if (strcmp(name, "super.users") == 0 && !has_only_users(value)) {
        buf_printf(reason,
                   "an entry that is not of the form User:NAME matches no client; separate entries with "
                   "semicolons");
        return CONFIG_ADJUSTED;
    }
    return CONFIG_IN_FORCE;
}

static enum config_verdict review_known(const struct config *config, const char *name, const char *value,
                                        struct buf *reason)
{
    const struct option *option = broker_option(str_of(name));
    const char *note = map_get_str(&config->adjusted, str_of(name));
    if (strncmp(name, LISTENER_PREFIX, strlen(LISTENER_PREFIX)) == 0)
        return listener_key_review(config, name, value, reason);
    if (!option || option_is_retired(name)) {
        option_explain_unknown(name, reason);
        return CONFIG_IGNORED;
    }
    if (guard_needs_java(config, name, value, reason))
        return CONFIG_REJECTED;
    if (note) {
        buf_printf(reason, "%s", note);
        return CONFIG_ADJUSTED;
    }
    if (store_config_ignores(config, name, reason) || balancer_config_ignores(config, name, reason))
        return CONFIG_IGNORED;
    if (text_ends_with(name, ".callback.handler.class") &&
        (strstr(value, ".oauthbearer.") || strimzi_is_validator(value)))
        return CONFIG_IN_FORCE;
    return option_is_inert(option) ? CONFIG_NO_EFFECT : review_value(name, value, reason);
}

static enum config_verdict review_unknown(const struct config *config, const char *name, const char *value,
                                          struct buf *reason)
{
    if (guard_is_misspelt(config, name, value, reason))
        return CONFIG_REJECTED;
    if (store_config_is_inert(name))
        return CONFIG_NO_EFFECT;
    if (!store_config_ignores(config, name, reason))
        option_explain_unknown(name, reason);
    return CONFIG_IGNORED;
}

bool config_key_may_be_secret(const char *name, const char *value)
{
    enum { WORD_MAX = 32 };
    bool has_value = value[strspn(value, "=")] != '\0';
    return strchr(name, '"') || (!strchr(name, '.') && (!has_value || strlen(name) > WORD_MAX));
}

static bool may_be_secret(const char *name, const char *value, const char *origin)
{
    return (strchr(name, '"') || strstr(origin, ", line ")) && config_key_may_be_secret(name, value);
}

/* Bytes that a terminal would hide or obey are shown as \xNN. */
static const char *printable(struct arena *arena, struct str name)
{
    struct buf out = {0};
    for (int32_t i = 0; i < name.size && i < OPTION_NAME_MAX; i++) {
        uint8_t byte = (uint8_t)name.data[i];
        buf_printf(&out, byte < ' ' || byte > '~' ? "\\x%02x" : "%c", byte);
    }
    const char *text =
        out.size ? arena_str(arena, (struct str){(char *)out.data, (int32_t)out.size}).data : "";
    buf_free(&out);
    return text;
}

/* An empty value is valid in Kafka, but often comes from a variable that was not set. */
static bool is_empty_check(const char *name, const char *value)
{
    return !*value &&
           (text_ends_with(name, "ssl.client.auth") || strstr(name, "sasl.oauthbearer.expected.") ||
            strcmp(name, "admin.oidc.required.claims") == 0);
}

/* If it returns true, it has replaced `reason`. A stored dynamic config is not checked: it stops no node. */
static bool drops_records(const struct config *config, const char *name, const char *value,
                          struct buf *reason)
{
    struct buf own = {0};
    if (!guard_is_misspelt_retention(config, name, value, &own))
        return false;

    buf_free(reason);
    *reason = own;
    return true;
}

static void review_keys(struct config_review *review, const struct config *config, bool known)
{
    struct buf reason = {0};
    struct str key;
    const char *value;
    for (size_t at = 0; map_next_key(known ? &config->values : &config->unknown, &at, &key, &value);) {
        char *name = mem_copy_text(key.data, (size_t)key.size);
        struct config_finding finding = {.origin = config_origin(config, key)};
        reason.size = 0;
        finding.verdict = (known ? review_known : review_unknown)(config, name, value, &reason);
        if (!known && finding.verdict == CONFIG_IGNORED && drops_records(config, name, value, &reason))
            finding.verdict = CONFIG_REJECTED;
        if (finding.verdict == CONFIG_IN_FORCE && is_empty_check(name, value)) {
            finding.verdict = CONFIG_ADJUSTED;
            buf_printf(&reason,
                       "the value is empty, so it checks nothing; give it a value, or remove the key");
        }
        if (finding.verdict == CONFIG_IGNORED && may_be_secret(name, value, finding.origin)) {
            key = STR("(not shown)");
            reason.size = 0;
            buf_printf(&reason,
                       "the line is not KEY=VALUE; to continue a value, end the line before it with a "
                       "backslash");
        }
        if (finding.verdict != CONFIG_IN_FORCE) {
            buf_put_u8(&reason, 0);
            finding.name = printable(&review->arena, key);
            finding.reason = arena_str(&review->arena, str_of((char *)reason.data)).data;
            vec_push(&review->findings, finding);
        }
        mem_free(name);
    }
    buf_free(&reason);
}

bool config_review_rejects(const struct config *config, struct str key, struct str value, struct buf *why)
{
    struct arena arena = {0};
    struct buf text = {0}, reason = {0};
    const char *name = arena_printf(&arena, "%.*s", STR_ARG(key)).data;
    bool known = broker_option(key) || strncmp(name, LISTENER_PREFIX, strlen(LISTENER_PREFIX)) == 0;

    option_normalize(NULL, value, &text, NULL);
    buf_put_u8(&text, 0);
    bool rejected =
        (known ? review_known : review_unknown)(config, name, (char *)text.data, &reason) == CONFIG_REJECTED;
    if (rejected)
        buf_printf(why, "%s: %.*s", printable(&arena, key), (int)reason.size, (char *)reason.data);

    buf_free(&text);
    buf_free(&reason);
    arena_free(&arena);
    return rejected;
}

void config_review_init(struct config_review *review, const struct config *config)
{
    *review = (struct config_review){0};
    review_keys(review, config, false);
    review_keys(review, config, true);
}

void config_review_deinit(struct config_review *review)
{
    vec_free(&review->findings);
    arena_free(&review->arena);
}
