/*
 * options_unknown.c - keys that a broker does not read, and what to write instead; see config.h.
 *
 * A suggestion names only a key that has an effect.
 */
#include "common/config.h"

#include <ctype.h>

struct foreign_key {
    const char *name;    /* With a dot at its end: all keys that start so. */
    const char *instead; /* NULL: nothing. */
};

/* Read by older versions of Kafka. Some also have a row in options_inert.c, for the tools that set them. */
static const struct foreign_key retired_keys[] = {
    {"advertised.host.name", "advertised.listeners"},
    {"advertised.port", "advertised.listeners"},
    {"auto.include.jmx.reporter", NULL},
    {"broker.id.generation.enable", "node.id"},
    {"control.plane.listener.name", "controller.listener.names"},
    {"controlled.shutdown.max.retries", NULL},
    {"controlled.shutdown.retry.backoff.ms", NULL},
    {"delegation.token.master.key", "delegation.token.secret.key"},
    {"eligible.leader.replicas.enable", NULL},
    {"group.coordinator.new.enable", NULL},
    {"group.share.enable", NULL},
    {"host.name", "listeners"},
    {"inter.broker.protocol.version", NULL},
    {"log.message.downconversion.enable", NULL},
    {"log.message.format.version", NULL},
    {"log.message.timestamp.difference.max.ms", "log.message.timestamp.before.max.ms"},
    {"metadata.log.segment.min.bytes", "metadata.log.segment.bytes"},
    {"offsets.commit.required.acks", NULL},
    {"password.encoder.", NULL},
    {"port", "listeners"},
    {"quota.consumer.default", NULL},
    {"quota.producer.default", NULL},
    {"reserved.broker.max.id", "node.id"},
    {"zookeeper.", NULL},
};

/* Read by producers, consumers and admin clients. */
static const struct foreign_key client_keys[] = {
    {"acks", NULL},
    {"auto.offset.reset", NULL},
    {"batch.size", NULL},
    {"bootstrap.servers", NULL},
    {"buffer.memory", NULL},
    {"client.id", NULL},
    {"consumer.", NULL},
    {"enable.auto.commit", NULL},
    {"enable.idempotence", NULL},
    {"fetch.message.max.bytes", NULL},
    {"group.id", NULL},
    {"linger.ms", NULL},
    {"max.partition.fetch.bytes", NULL},
    {"max.poll.interval.ms", NULL},
    {"max.poll.records", NULL},
    {"max.request.size", "message.max.bytes"},
    {"producer.", NULL},
    {"sasl.mechanism", "sasl.enabled.mechanisms"},
    {"security.protocol", "listener.security.protocol.map"},
    {"session.timeout.ms", NULL},
};

/* Read by the start scripts of container images. */
static const struct foreign_key image_keys[] = {
    {"certificate.password", "ssl.keystore.password"},
    {"client.passwords", "sasl.jaas.config"},
    {"client.users", "sasl.jaas.config"},
    {"controller.password", "sasl.jaas.config"},
    {"controller.user", "sasl.jaas.config"},
    {"inter.broker.password", "sasl.jaas.config"},
    {"inter.broker.user", "sasl.jaas.config"},
    {"ssl.key.credentials", "ssl.key.password"},
    {"ssl.keystore.credentials", "ssl.keystore.password"},
    {"ssl.keystore.filename", "ssl.keystore.location"},
    {"ssl.truststore.credentials", "ssl.truststore.password"},
    {"ssl.truststore.filename", "ssl.truststore.location"},
    {"tls.type", "ssl.keystore.type"},
};

/* Read by Java plug-ins. */
static const struct foreign_key plugin_keys[] = {
    {"client.quota.callback.", NULL},
    {"confluent.", NULL},
    {"cruise.control.", NULL},
    {"kafka.csv.", NULL},
    {"metrics.jmx.", NULL},
    {"oauth.", NULL},
    {"rlmm.config.", NULL},
    {"rsm.config.", NULL},
    {"strimzi.", NULL},
};

static const struct foreign_key *find_key(const struct foreign_key *keys, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        size_t size = strlen(keys[i].name);
        if (strncmp(name, keys[i].name, size) == 0 && (!name[size] || keys[i].name[size - 1] == '.'))
            return &keys[i];
    }
    return NULL;
}

bool option_is_retired(const char *name)
{
    return find_key(retired_keys, countof(retired_keys), name);
}

/* Also for a key that is written like a variable: KAFKA_LOG_DIRS. */
static const char *closest_key(const char *name)
{
    char dotted[OPTION_NAME_MAX];
    size_t size = text_join(dotted, sizeof dotted, str_of(name), "");
    for (size_t i = 0; i < size; i++)
        dotted[i] = (char)(dotted[i] == '_' ? '.' : tolower((unsigned char)dotted[i]));
    name = dotted + (strncmp(dotted, "kafka.cfg.", 10) == 0 ? 10 : strncmp(dotted, "kafka.", 6) == 0 ? 6 : 0);
    const struct topic_option *of_topics = topic_option(str_of(name));
    if (of_topics && of_topics->broker_name && !option_is_inert(&of_topics->option))
        return of_topics->broker_name;
    struct guess guess = {0};
    const struct option *option;
    for (size_t i = 0; (option = broker_option_at(i)); i++)
        guess_try_option(&guess, name, option);
    return guess_hint(&guess, name);
}

void option_explain_unknown(const char *name, struct buf *why)
{
    const struct foreign_key *key = NULL;
    const char *reason = "unknown config";
    if (strncmp(name, "config.providers.", 17) == 0) {
        buf_printf(why,
                   "unknown config provider parameter. A provider listed in config.providers takes .class, "
                   "and .param.allowed.paths (files) or .param.allowlist.pattern (environment variables)");
        return;
    }
    if (strncmp(name, "zookeeper.", 10) == 0) {
        buf_printf(why, "Cairn does not use ZooKeeper; list the KRaft controllers in "
                        "controller.quorum.voters=1@HOST:9093,...");
        return;
    }
    if ((key = find_key(retired_keys, countof(retired_keys), name)))
        reason = "this config was removed from Kafka";
    else if ((key = find_key(client_keys, countof(client_keys), name)))
        reason = "this is a client config, not a broker config";
    else if ((key = find_key(image_keys, countof(image_keys), name)))
        reason = "this is a variable of a container image's start script, not a broker config";
    else if ((key = find_key(plugin_keys, countof(plugin_keys), name)))
        reason = "this is a config of a Java plug-in, which Cairn cannot load";
    const char *hint = key ? key->instead : closest_key(name);
    buf_printf(why, "%s", reason);
    if (hint)
        buf_printf(why, "; did you mean %s?", hint);
}
