/* dynamic_configs.c - see dynamic_configs.h. */
#include "broker/base/metadata/dynamic_configs.h"

#include "common/crc32c.h"

#include <stdio.h>
#include <strings.h>

/* Kafka accepts these for one broker. */
static const char *const per_broker[] = {"cordoned.log.dirs",
                                         "listeners",
                                         "listener.security.protocol.map",
                                         "principal.builder.class",
                                         "sasl.enabled.mechanisms",
                                         "sasl.jaas.config",
                                         "sasl.kerberos.kinit.cmd",
                                         "sasl.kerberos.min.time.before.relogin",
                                         "sasl.kerberos.principal.to.local.rules",
                                         "sasl.kerberos.service.name",
                                         "sasl.kerberos.ticket.renew.jitter",
                                         "sasl.kerberos.ticket.renew.window.factor",
                                         "sasl.login.refresh.buffer.seconds",
                                         "sasl.login.refresh.min.period.seconds",
                                         "sasl.login.refresh.window.factor",
                                         "sasl.login.refresh.window.jitter",
                                         "sasl.mechanism.inter.broker.protocol",
                                         "ssl.cipher.suites",
                                         "ssl.client.auth",
                                         "ssl.enabled.protocols",
                                         "ssl.endpoint.identification.algorithm",
                                         "ssl.engine.factory.class",
                                         "ssl.keymanager.algorithm",
                                         "ssl.protocol",
                                         "ssl.provider",
                                         "ssl.secure.random.implementation",
                                         "ssl.trustmanager.algorithm",
                                         NULL};

/* Kafka accepts these for all brokers too, most because it does not know them. */
static const char *const cluster_wide[] = {"auto.include.jmx.reporter",
                                           "broker.id.generation.enable",
                                           "config.providers",
                                           "control.plane.listener.name",
                                           "controlled.shutdown.max.retries",
                                           "controlled.shutdown.retry.backoff.ms",
                                           "eligible.leader.replicas.enable",
                                           "group.consumer.assignor.offload.enable",
                                           "group.share.assignor.offload.enable",
                                           "group.streams.assignor.offload.enable",
                                           "inter.broker.protocol.version",
                                           "leader.imbalance.per.broker.percentage",
                                           "log.message.downconversion.enable",
                                           "log.message.format.version",
                                           "reserved.broker.max.id",
                                           NULL};

/* The only ones that can have a listener prefix in the defaults for all brokers. */
static const char *const cluster_wide_of_listener[] = {"max.connections", "max.connection.creation.rate",
                                                       "num.network.threads", NULL};

/* These can be set for one SASL mechanism: listener.name.LISTENER.MECHANISM.NAME. */
static const char *const of_mechanism[] = {"connections.max.reauth.ms",
                                           "sasl.client.callback.handler.class",
                                           "sasl.jaas.config",
                                           "sasl.login.callback.handler.class",
                                           "sasl.login.class",
                                           "sasl.server.callback.handler.class",
                                           NULL};

/* Those without a listener prefix that a listener of Kafka's reads. It ignores a general sasl.jaas.config. */
const char *const dynamic_marked_keys[] = {"listeners",
                                           "listener.security.protocol.map",
                                           "sasl.enabled.mechanisms",
                                           "sasl.kerberos.principal.to.local.rules",
                                           "sasl.kerberos.service.name",
                                           "ssl.cipher.suites",
                                           "ssl.client.auth",
                                           "ssl.enabled.protocols",
                                           NULL};

/* Null: there is no dot. */
static struct str after_dot(struct str text)
{
    const char *dot = text.size > 0 ? memchr(text.data, '.', (size_t)text.size) : NULL;
    return dot ? (struct str){dot + 1, (int32_t)(text.data + text.size - dot - 1)} : STR_NULL;
}

/* NAME of listener.name.LISTENER.NAME. Null: the key has no such prefix. */
static struct str without_listener(struct str key)
{
    const struct str prefix = STR(LISTENER_PREFIX);
    if (key.size < prefix.size || memcmp(key.data, prefix.data, (size_t)prefix.size) != 0)
        return STR_NULL;
    return after_dot((struct str){key.data + prefix.size, key.size - prefix.size});
}

static enum dynamic_effect effect_of_stored(const struct option *option)
{
    if (option && strcmp(option->name, "num.recovery.threads.per.data.dir") == 0)
        return DYNAMIC_STATIC_ONLY; /* Logs are opened before the metadata is loaded. */
    return !option                           ? DYNAMIC_UNKNOWN
           : option->scope == OPTION_DYNAMIC ? DYNAMIC_APPLIED
           : option_is_inert(option)         ? DYNAMIC_INERT
                                             : DYNAMIC_STATIC_ONLY;
}

struct dynamic_config dynamic_config_of(struct str key)
{
    const struct option *option = broker_option(key);
    struct str name = without_listener(key);
    if (name.size >= 0) {
        struct str general = str_is_among(after_dot(name), of_mechanism) ? after_dot(name) : name;
        return (struct dynamic_config){.effect = effect_of_stored(option),
                                       .option = option ? option : broker_option(general),
                                       .per_broker = !str_is_among(name, cluster_wide_of_listener)};
    }
    bool of_one = str_is_among(key, per_broker);
    bool read_only = option ? !option_is_dynamic(option) && !of_one && !str_is_among(key, cluster_wide)
                            : str_is(key, "broker.id");
    return (struct dynamic_config){.effect = read_only ? DYNAMIC_READ_ONLY : effect_of_stored(option),
                                   .option = option,
                                   .per_broker = of_one};
}

bool dynamic_needs_mark(struct str key)
{
    return str_is_among(key, dynamic_marked_keys);
}

bool dynamic_is_mark(struct str key)
{
    const struct str prefix = STR(DYNAMIC_MARK_PREFIX);
    return key.size > prefix.size && memcmp(key.data, prefix.data, (size_t)prefix.size) == 0;
}

bool dynamic_defines_listeners(struct str key)
{
    return str_is(key, "listeners") || str_is(key, "listener.security.protocol.map");
}

bool dynamic_has_listener_prefix(struct str key)
{
    return without_listener(key).size >= 0;
}

/* ---- marks ---- */

void listener_mark_put(struct buf *mark, const char *value)
{
    buf_printf(mark, "%08x", (unsigned)crc32c(0, value, strlen(value)));
}

static const char *mark_of(const struct map *own, const char *key)
{
    char name[OPTION_NAME_MAX];
    snprintf(name, sizeof name, DYNAMIC_MARK_PREFIX "%s", key);
    return own ? map_get_str(own, str_of(name)) : NULL;
}

const char *listener_marked_value(const struct map *own, const char *key)
{
    const char *mark = mark_of(own, key), *value = mark ? map_get_str(own, str_of(key)) : NULL;
    struct buf expected = {0};
    if (!value)
        return NULL;
    listener_mark_put(&expected, value);
    bool matches = strncmp(mark, (const char *)expected.data, expected.size) == 0;
    buf_free(&expected);
    return matches ? value : NULL;
}

const char *listener_intended_value(const struct map *own, const char *key)
{
    const char *mark = mark_of(own, key);
    bool is_suspended = mark && strcmp(mark, DYNAMIC_MARK_SUSPENDED) == 0;

    return is_suspended ? map_get_str(own, str_of(key)) : listener_marked_value(own, key);
}

const char *listeners_marked_as_added(const struct map *own)
{
    const char *mark = mark_of(own, "listeners");
    return mark ? strchr(mark, ',') : NULL;
}

bool listener_key_is_of(const char *listener, struct str key)
{
    char prefix[OPTION_NAME_MAX];
    listener_option_name(listener, "", prefix);
    size_t size = strlen(prefix);
    return key.size > (int32_t)size && strncasecmp(key.data, prefix, size) == 0;
}

bool listener_key_is_of_added(const struct map *own, struct str key)
{
    struct str item;
    for (const char *at = listeners_marked_as_added(own); list_next(&at, &item);) {
        char name[OPTION_NAME_MAX];
        snprintf(name, sizeof name, "%.*s", STR_ARG(item));
        if (listener_key_is_of(name, key))
            return true;
    }
    return false;
}

bool listener_is_listed(const char *list, const char *name)
{
    size_t size = strlen(name);
    for (struct str item; list_next(&list, &item);)
        if ((size_t)item.size >= size && strncasecmp(item.data, name, size) == 0 &&
            ((size_t)item.size == size || item.data[size] == ':' || item.data[size] == ' '))
            return true;
    return false;
}
