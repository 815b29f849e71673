/* config_values.c - which names and values the configs of each type of resource can have. */
#include "broker/core/controller/controller.h"

#include "broker/base/metadata/balancing.h"
#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/share_waits.h"
#include "broker/base/metadata/tables.h"
#include "broker/base/sasl/oauth.h"
#include "broker/base/telemetry/subscriptions.h"
#include "broker/core/controller/config_lists.h"
#include "common/providers.h"

#include <stdio.h>
#include <stdlib.h>

/* Removed in Kafka 4, but tools of older versions still send them. */
static const char *const retired[] = {"message.format.version", "message.downconversion.enable",
                                      "message.timestamp.difference.max.ms"};

bool topic_config_is_retired(struct str key)
{
    for (size_t i = 0; i < countof(retired); i++)
        if (str_is(key, retired[i]))
            return true;
    return false;
}

void controller_tell_retired(struct controller *controller, struct str topic, struct str key)
{
    for (size_t i = 0; i < countof(retired); i++)
        if (str_is(key, retired[i]) && !(controller->retired_told & 1u << i)) {
            controller->retired_told |= 1u << i;
            log_event(controller->logger, LOG_WARN, "controller",
                      "ignoring a topic config that was removed in Kafka 4", "setting=%s topic=%.*s",
                      retired[i], STR_ARG(topic));
        }
}

int64_t config_number(struct str value)
{
    char *text = mem_copy_str(str_empty(value) ? STR("0") : value);
    int64_t number = strtoll(text, NULL, 10);
    mem_free(text);
    return number;
}

int16_t controller_check_topic_config(struct str key, struct str value, struct buf *why)
{
    const struct topic_option *option = topic_option(key);
    if (topic_config_is_retired(key))
        return KE_NONE;
    if (!option) {
        buf_printf(why, "Unknown topic config name: %.*s", STR_ARG(key));
        return KE_INVALID_CONFIG;
    }
    if (value.size < 0) {
        buf_printf(why, "Null value not supported for topic configs: %.*s", STR_ARG(key));
        return KE_INVALID_CONFIG;
    }
    if (!option_check(&option->option, value, why) || !config_list_check(&option->option, value, why))
        return KE_INVALID_CONFIG;

    int64_t ms = str_is(key, TABLE_RETENTION) ? config_number(value) : -1;
    if (ms >= 0 && ms < TABLE_RETENTION_MS_MIN) {
        buf_printf(why,
                   TABLE_RETENTION ": %lld is less than an hour. Give milliseconds, or -1 to keep all rows.",
                   (long long)ms);
        return KE_INVALID_CONFIG;
    }
    return KE_NONE;
}

static int16_t check_group_config(const struct config *config, struct str key, struct str value,
                                  struct buf *why)
{
    static const struct {
        const char *name, *min, *max;
    } limits[] = {{"consumer.session.timeout.ms", "group.consumer.min.session.timeout.ms",
                   "group.consumer.max.session.timeout.ms"},
                  {"consumer.heartbeat.interval.ms", "group.consumer.min.heartbeat.interval.ms",
                   "group.consumer.max.heartbeat.interval.ms"},
                  {"consumer.assignment.interval.ms", "group.consumer.min.assignment.interval.ms",
                   "group.consumer.max.assignment.interval.ms"},
                  {"share.session.timeout.ms", "group.share.min.session.timeout.ms",
                   "group.share.max.session.timeout.ms"},
                  {"share.heartbeat.interval.ms", "group.share.min.heartbeat.interval.ms",
                   "group.share.max.heartbeat.interval.ms"},
                  {"share.assignment.interval.ms", "group.share.min.assignment.interval.ms",
                   "group.share.max.assignment.interval.ms"},
                  {"streams.session.timeout.ms", "group.streams.min.session.timeout.ms",
                   "group.streams.max.session.timeout.ms"},
                  {"streams.heartbeat.interval.ms", "group.streams.min.heartbeat.interval.ms",
                   "group.streams.max.heartbeat.interval.ms"},
                  {"streams.assignment.interval.ms", "group.streams.min.assignment.interval.ms",
                   "group.streams.max.assignment.interval.ms"},
                  {"streams.num.standby.replicas", NULL, "group.streams.max.standby.replicas"},
                  {"streams.num.warmup.replicas", NULL, "group.streams.max.warmup.replicas"},
                  {"streams.task.offset.interval.ms", "group.streams.min.task.offset.interval.ms", NULL},
                  {"share.record.lock.duration.ms", "group.share.min.record.lock.duration.ms",
                   "group.share.max.record.lock.duration.ms"},
                  {"share.delivery.count.limit", "group.share.min.delivery.count.limit",
                   "group.share.max.delivery.count.limit"},
                  {"share.partition.max.record.locks", "group.share.min.partition.max.record.locks",
                   "group.share.max.partition.max.record.locks"}};
    const struct topic_option *option = group_option(key);
    if (!option)
        buf_printf(why, "Unknown group config name: %.*s", STR_ARG(key));
    if (!option || !option_check(&option->option, value, why) ||
        !config_list_check(&option->option, value, why))
        return KE_INVALID_CONFIG;
    if (str_is(key, "errors.deadletterqueue.topic.name") && value.size >= 2 && !memcmp(value.data, "__", 2)) {
        buf_printf(why, "errors.deadletterqueue.topic.name: DLQ topic name must not start with '__'");
        return KE_INVALID_CONFIG;
    }
    char text[64];
    snprintf(text, sizeof text, "%.*s", STR_ARG(value));
    int64_t number = strtoll(text, NULL, 10);
    if (str_is(key, "share.auto.offset.reset") && !share_reset_parse(text, &number)) {
        buf_printf(why,
                   "Invalid value %s for configuration share.auto.offset.reset: Invalid value `%s` for "
                   "configuration share.auto.offset.reset. The value must be either 'earliest', 'latest' or "
                   "of the format 'by_duration:<PnDTnHnMn.nS>'.",
                   text, text);
        return KE_INVALID_CONFIG;
    }
    for (size_t i = 0; i < countof(limits); i++) {
        if (!str_is(key, limits[i].name))
            continue;
        const char *broken = NULL;
        if (limits[i].min && number < config_int(config, limits[i].min))
            broken = limits[i].min;
        else if (limits[i].max && number > config_int(config, limits[i].max))
            broken = limits[i].max;
        if (!broken)
            continue;
        buf_printf(why, "%s: %lld is outside the limit set by %s, which is %lld", limits[i].name,
                   (long long)number, broken, (long long)config_int(config, broken));
        return KE_INVALID_CONFIG;
    }
    return KE_NONE;
}

static int32_t level_of_group_config(struct str key)
{
    if (str_is(key, SHARE_MEMBER_RECORDS))
        return CAIRN_JOURNAL;
    return is_share_wait_config(key) ? CAIRN_NODE_CHECKS : 0;
}

static bool has_upper_case(struct str text)
{
    for (int32_t i = 0; i < text.size; i++)
        if (text.data[i] >= 'A' && text.data[i] <= 'Z')
            return true;
    return false;
}

/* Rejects what would be accepted without effect, or would stop groups for weeks. */
static bool check_dynamic_value(const struct controller *controller, const struct option *option,
                                struct str key, struct str value, struct buf *why)
{
    if (has_upper_case(key)) {
        buf_printf(why, "%.*s: the config name, including its listener prefix, must be in lower case.",
                   STR_ARG(key));
        return false;
    }
    if (!option_check(option, value, why) ||
        (str_is(key, "log.retention.ms") && !retention_check(value, why)))
        return false;
    if (!text_ends_with(option->name, ".assignment.interval.ms"))
        return true;
    struct str own = str_of(option->name + strlen("group."));
    return !group_option(own) || !check_group_config(controller->settings.config, own, value, why);
}

static void explain_class(struct str key, struct str value, struct buf *why)
{
    char name[OPTION_NAME_MAX], class[OPTION_NAME_MAX];
    text_join(name, sizeof name, key, "");
    text_join(class, sizeof class, value, "");

    /* A handler for the node's own login is never a dynamic config, so no other one can be advised. */
    const char *advice = strstr(name, "sasl.server.") ? oauth_class_advice(name, class) : NULL;
    buf_printf(why, "%s: Cairn cannot load Java classes, so this one would not be enforced", name);
    if (advice)
        buf_printf(why, "; %s", advice);
    else
        buf_printf(why, ". Leave the config unset.");
}

/* A value that is only stored needs the right type. A class would decide who gets in, so it must not be
 * ignored. */
static bool check_stored_value(const struct option *option, struct str key, struct str value, struct buf *why)
{
    if (option->type == OPTION_CLASS && value.size > 0 &&
        !str_is(value, "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder") &&
        !str_is(value, "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory") &&
        !str_is(value, "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler") &&
        !str_is(value, STRIMZI_VALIDATOR) && !str_is(value, STRIMZI_PRINCIPAL_BUILDER)) {
        explain_class(key, value, why);
        return false;
    }
    struct option plain = {.name = option->name, .type = option->type};
    if (strcmp(option->name, "ssl.client.auth") == 0)
        plain.choices = "none|requested|required";
    return option_check(&plain, value, why);
}

/* NULL: the key can be set. `name`: of the broker; empty: all of them. */
static const char *broker_key_fault(const struct dynamic_config *config, struct str name, struct str key)
{
    if (config->effect == DYNAMIC_READ_ONLY)
        return "Cannot update these configs dynamically";
    if (config->effect == DYNAMIC_APPLIED && strncmp(config->option->name, "ssl.", 4) == 0 &&
        !option_is_key(key))
        return "These security configs can be dynamically updated only per-listener using the listener "
               "prefix";
    if (config->per_broker && str_empty(name))
        return "Cannot update these configs at default cluster level, broker id must be specified";
    if (is_balancer_config(key) && !str_empty(name))
        return "The balancer's configs apply to the whole cluster; set them for all brokers";
    if (str_empty(key) || key.size >= OPTION_NAME_MAX || str_has_nul(key))
        return "A config name must be 1 to 255 bytes long and contain no NUL character";
    return NULL;
}

/* Kafka reports an invalid broker config as INVALID_REQUEST, not as INVALID_CONFIG (KAFKA-13609). */
static int16_t check_broker_config(const struct controller *controller, struct str name, struct str key,
                                   struct str value, struct buf *why)
{
    struct dynamic_config config = dynamic_config_of(key);
    const char *fault = broker_key_fault(&config, name, key);
    if (fault) {
        buf_printf(why, "%s: %.*s", fault, STR_ARG(key));
        return KE_INVALID_REQUEST;
    }
    if (strimzi_options_check_config(key, value, why))
        return KE_INVALID_REQUEST;
    if (oauth_config_is_local(key, value, true)) {
        buf_printf(why, "%.*s: " OAUTH_LOCAL_ONLY, STR_ARG(key));
        return KE_INVALID_REQUEST;
    }
    if (providers_are_meant(config_text(controller->settings.config, "config.providers"), value)) {
        buf_printf(why, "%.*s: " PROVIDERS_TOO_LATE, STR_ARG(key));
        return KE_INVALID_CONFIG;
    }
    if (!config.option)
        return KE_NONE;
    bool good = option_is_dynamic(config.option)
                    ? check_dynamic_value(controller, config.option, key, value, why)
                    : check_stored_value(config.option, key, value, why);
    return good && config_list_check(config.option, value, why) ? KE_NONE : KE_INVALID_REQUEST;
}

/* Which clients a subscription means. */
static bool check_match(struct str value, struct buf *why)
{
    char *text = mem_copy_text(value.data, (size_t)value.size);
    struct client_match match;
    bool good = client_match_parse(text, &match, why);
    if (good)
        client_match_free(&match);
    mem_free(text);
    return good;
}

static int16_t check_metrics_config(struct str key, struct str value, struct buf *why)
{
    const struct option *option = metrics_option(key);
    if (!option) {
        buf_printf(why, "Unknown client metrics configuration: %.*s", STR_ARG(key));
        return KE_INVALID_REQUEST;
    }
    if (value.size >= 0 && !option_check(option, value, why)) {
        if (str_is(key, "interval.ms") && value.size > 0 && value.data[0] >= '0' && value.data[0] <= '9') {
            why->size = 0;
            buf_printf(
                why, "Invalid value %.*s for interval.ms, interval must be between 100 and 3600000 (1 hour)",
                STR_ARG(value));
        }
        return KE_INVALID_REQUEST;
    }
    if (!config_list_check(option, value, why))
        return KE_INVALID_CONFIG;
    return !str_is(key, "match") || value.size < 0 || check_match(value, why) ? KE_NONE : KE_INVALID_CONFIG;
}

int16_t config_value_check(const struct controller *controller, int32_t type, struct str name, struct str key,
                           struct str value, struct buf *why)
{
    if (value.size > INT16_MAX) { /* A list can grow beyond what messages carry. */
        buf_printf(why, "%.*s: the value would be %d bytes long; the maximum is %d", STR_ARG(key), value.size,
                   INT16_MAX);
        return KE_INVALID_CONFIG;
    }
    if (str_has_nul(value)) {
        buf_printf(why, "%.*s: the value must not contain a NUL character", STR_ARG(key));
        return KE_INVALID_CONFIG;
    }
    if (type == RESOURCE_GROUP &&
        image_feature(controller->image, CAIRN_FEATURE) < level_of_group_config(key)) {
        buf_printf(why, "%.*s needs " CAIRN_FEATURE " %d. Upgrade all nodes first.", STR_ARG(key),
                   level_of_group_config(key));
        return KE_INVALID_CONFIG;
    }
    switch (type) {
    case RESOURCE_TOPIC: return controller_check_topic_config(key, value, why);
    case RESOURCE_GROUP: return check_group_config(controller->settings.config, key, value, why);
    case RESOURCE_CLIENT_METRICS: return check_metrics_config(key, value, why);
    default: return check_broker_config(controller, name, key, value, why);
    }
}
