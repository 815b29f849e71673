/* export_configs.c - see export_configs.h. */
#include "broker/tools/cli/migrate/export_configs.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/balancing.h"
#include "broker/base/metadata/delete_protection.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/rules.h"
#include "broker/base/metadata/share_waits.h"
#include "broker/base/metadata/tables.h"
#include "broker/base/metadata/validation.h"
#include "common/config.h"
#include "common/store_config.h"

#include <stdio.h>
#include <stdlib.h>

enum { LEVEL_LAST_OF_4_3 = 30 };

/* Broker configs that Cairn knows and Kafka 4.4 does not read: Cairn's own, and those of other releases. */
static const char *const not_in_kafka[] = {
    "admin.listeners",
    "admin.session.timeout.ms",
    "admin.access",
    "admin.advertised.url",
    "admin.allowed.hosts",
    "audit.log.enable",
    "audit.log.max.rate",
    "auto.include.jmx.reporter",
    "broker.hang.timeout.ms",
    "broker.id.generation.enable",
    "broker.rack.required",
    "clock.confirmed.ms",
    "cluster.id",
    "connection.failed.authentication.max.rate",
    "control.plane.listener.name",
    "controlled.shutdown.max.retries",
    "controlled.shutdown.retry.backoff.ms",
    "controller.quorum.formation.enable",
    "controller.quorum.formation.marker.file",
    "controller.quorum.formation.wait.ms",
    "create.topics",
    "eligible.leader.replicas.enable",
    "inter.broker.protocol.version",
    "leader.imbalance.per.broker.percentage",
    "log.format",
    "log.journal.bytes",
    "log.level",
    "log.message.downconversion.enable",
    "log.message.format.version",
    "log.scrub.bytes.per.second",
    "log.scrub.interval.ms",
    "log.scrub.on.read",
    "metrics.partition.level",
    "reserved.broker.max.id",
    "sasl.oauthbearer.groups.claim.name",
    "sasl.oauthbearer.header.urlencode",
    "schema.compatibility.level",
    "schema.registry.allowed.hosts",
    "schema.registry.listeners",
    "schema.registry.max.connections",
};

/* Configs of brokers, topics and groups that came with Kafka 4.4. A prefix such as "group." is left off. */
static const char *const since_4_4[] = {
    "assignor.offload.enable",
    "group.share.dlq.manager.class.name",
    "group.streams.assignors",
    "group.streams.max.warmup.replicas",
    "group.streams.min.task.offset.interval.ms",
    "group.streams.topology.description.plugin.class",
    "max.decompressed.message.bytes",
    "remote.copy.lag.bytes",
    "remote.copy.lag.ms",
    "sasl.oauthbearer.allow.unverified.audience",
    "sasl.oauthbearer.allow.unverified.issuer",
    "streams.acceptable.recovery.lag",
    "streams.assignor.name",
    "streams.num.warmup.replicas",
    "streams.rack.aware.assignment.tags",
    "streams.task.offset.interval.ms",
};

struct minimum {
    const char *key;
    int64_t value;
};

/* Where Cairn accepts lower values than Kafka does, mostly because the config has no effect in Cairn. */
static const struct minimum broker_minimums[] = {
    {"add.partitions.to.txn.retry.backoff.max.ms", 0},
    {"add.partitions.to.txn.retry.backoff.ms", 1},
    {"alter.log.dirs.replication.quota.window.num", 1},
    {"background.threads", 1},
    {"controller.performance.always.log.threshold.ms", 0},
    {"controller.performance.sample.period.ms", 100},
    {"controller.quorum.append.linger.ms", 0},
    {"group.consumer.regex.refresh.interval.ms", 10000},
    {"group.coordinator.append.linger.ms", -1},
    {"group.coordinator.background.threads", 1},
    {"group.coordinator.cached.buffer.max.bytes", 524288},
    {"group.coordinator.threads", 1},
    {"group.share.initialize.retry.interval.ms", 1},
    {"group.streams.max.warmup.replicas", 0},
    {"group.streams.num.warmup.replicas", 0},
    {"kafka.metrics.polling.interval.secs", 1},
    {"log.dir.failure.timeout.ms", 1},
    {"log.flush.offset.checkpoint.interval.ms", 0},
    {"log.flush.start.offset.checkpoint.interval.ms", 0},
    {"log.initial.task.delay.ms", 0},
    {"log.local.retention.bytes", -2},
    {"log.local.retention.ms", -2},
    {"metadata.log.max.snapshot.interval.ms", 0},
    {"metadata.max.idle.interval.ms", 0},
    {"metrics.num.samples", 1},
    {"metrics.sample.window.ms", 1},
    {"num.replica.fetchers", 1},
    {"offsets.commit.timeout.ms", 1},
    {"offsets.load.buffer.size", 1},
    {"producer.id.expiration.check.interval.ms", 1},
    {"queued.max.requests", 1},
    {"replica.fetch.backoff.ms", 0},
    {"replication.quota.window.num", 1},
    {"server.max.startup.time.ms", 0},
    {"share.coordinator.append.linger.ms", -1},
    {"share.coordinator.cached.buffer.max.bytes", 524288},
    {"share.coordinator.cold.partition.snapshot.interval.ms", 1},
    {"share.coordinator.load.buffer.size", 1},
    {"share.coordinator.state.topic.prune.interval.ms", 1},
    {"share.coordinator.threads", 1},
    {"share.coordinator.write.timeout.ms", 1},
    {"transaction.abort.timed.out.transaction.cleanup.interval.ms", 1},
    {"transaction.state.log.load.buffer.size", 1},
    {"unclean.leader.election.interval.ms", 1},
    {NULL, 0},
};

static const struct minimum topic_minimums[] = {
    {"local.retention.bytes", -2},
    {"local.retention.ms", -2},
    {"segment.bytes", 1048576},
    {NULL, 0},
};

static bool is_below(const struct minimum *minimums, const char *key, int64_t number)
{
    for (; minimums->key; minimums++)
        if (strcmp(minimums->key, key) == 0)
            return number < minimums->value;
    return false;
}

static const char *key_fault(const char *key)
{
    for (size_t i = 0; i < countof(not_in_kafka); i++)
        if (strcmp(key, not_in_kafka[i]) == 0)
            return "Kafka has no such config";
    if (text_starts_with(key, "admin.oidc.") || text_starts_with(key, "topic.policy."))
        return "Kafka has no such config";
    /* No topic is tiered, or the export is refused. Kafka would check these all the same. */
    if (strncmp(key, "remote.", 7) == 0 && broker_option(str_of(key)))
        return "it has no effect without tiered storage";
    if (is_balancer_config(str_of(key)))
        return "Kafka has no balancer";
    if (strncmp(key, STORE_AIVEN, strlen(STORE_AIVEN)) == 0)
        return "it belongs to a tiered storage plug-in";
    return NULL;
}

bool export_is_for_4_4(const struct image *image)
{
    return image_feature(image, "metadata.version") > LEVEL_LAST_OF_4_3;
}

const char *export_release(const struct image *image)
{
    return export_is_for_4_4(image) ? "4.4" : "4.3";
}

static const char *fault_in_4_3(const char *key)
{
    if (strncmp(key, "errors.deadletterqueue.", strlen("errors.deadletterqueue.")) == 0)
        return "Kafka 4.3 has no dead-letter topics";
    for (size_t i = 0; i < countof(since_4_4); i++)
        if (text_ends_with(key, since_4_4[i]))
            return "Kafka 4.3 has no such config";
    return NULL;
}

const char *export_config_fault(const struct image *image, int32_t type, const char *key, struct str *value)
{
    char text[NUMBER_TEXT], *end;
    if (!export_is_for_4_4(image) && fault_in_4_3(key))
        return fault_in_4_3(key);
    if (type == RESOURCE_TOPIC && is_validation_config(str_of(key)))
        return "Kafka does not validate schema ids, so it accepts any record";
    if (type == RESOURCE_TOPIC && strcmp(key, REGISTRY_MANAGED) == 0)
        return "Kafka has no schema registry. The topic keeps its records, and Confluent's registry can "
               "serve them";
    if (type == RESOURCE_TOPIC && strcmp(key, DELETE_PROTECTION) == 0)
        return "Kafka cannot protect one topic from deletion";
    if (type == RESOURCE_GROUP && is_share_wait_config(str_of(key)))
        return "Kafka has no back-off and no delay, so it delivers waiting records at once";
    if (type == RESOURCE_GROUP && strcmp(key, SHARE_MEMBER_RECORDS) == 0)
        return "Kafka leaves it to the client how many records a member holds";
    if (is_table_config(key))
        return "Kafka writes no tables; the files of existing ones stay";
    if (strcmp(key, DELETED_RETENTION) == 0)
        return "Kafka cannot undelete a topic";
    if (strcmp(key, WRITE_CACHING) == 0 || strcmp(key, LOG_WRITE_CACHING) == 0)
        return "Kafka caches writes, unless a topic has flush.messages=1";
    if (strcmp(key, BACKUP_ENABLE) == 0)
        return "Kafka has no backup";
    if (type != RESOURCE_BROKER && type != RESOURCE_TOPIC)
        return NULL;
    if (type == RESOURCE_BROKER && key_fault(key))
        return key_fault(key);
    if (strcmp(key, "compression.type") == 0 && str_is(*value, "none"))
        *value = STR("uncompressed");
    snprintf(text, sizeof text, "%.*s", STR_ARG(*value));
    int64_t number = strtoll(text, &end, 10);
    bool is_refused = is_below(type == RESOURCE_TOPIC ? topic_minimums : broker_minimums, key, number) ||
                      (strcmp(key, "compression.gzip.level") == 0 && number == 0);
    return end != text && is_refused ? "the value is outside Kafka's range" : NULL;
}
