/*
 * options_inert.c - settings that Kafka's files and tools have and that change nothing here; see config.h.
 *
 * They are accepted, so that such a file works as it is, and named in the log. One that gets an effect moves
 * to options.c together with the code that reads it.
 */
#include "common/config.h"

#define OPENSSL_WAY "Cairn uses OpenSSL, not Java's TLS implementation."
#define NO_PROVIDER OPENSSL_WAY " With TLS, a custom value stops the start."
#define NO_CLASS "Cairn cannot load Java classes, so a custom one stops the start."
#define OAUTH_ONLY NO_CLASS " Only the built-in classes for OAUTHBEARER have an effect."
#define NO_ASSERTION "A node gets its token with a client secret or from a file, not with an assertion."
#define NO_REMOTE "Tiered storage is built in, and does not need this."
#define NO_WARMUP "No warm-up tasks are assigned."
#define FIXED "This is not configurable in Cairn."
#define NO_PURGATORY "There is no purgatory to purge: a delayed request is removed when it completes."
#define NO_LINGER "Records are appended without a linger time."
#define NO_BUFFERS "The coordinators do not cache buffers."
#define ON_LOOPS "The coordinators run on the data loops; see num.io.threads."

#define ROW(name_, type_, scope_, value_, doc_)                                              \
    {                                                                                        \
        .name = name_, .type = OPTION_##type_, .scope = scope_, .value = value_, .doc = doc_ \
    }
#define INERT(name, type, value, doc) ROW(name, type, OPTION_INERT, value, doc)
#define DYNAMIC(name, type, value, doc) ROW(name, type, OPTION_INERT_DYNAMIC, value, doc)

/* clang-format off */
const struct option inert_options[] = {
    DYNAMIC("background.threads", INT, "10", "Sizes Kafka's background thread pool. Cairn manages its background threads itself."),
    INERT("queued.max.requests", INT, "500", "There is no request queue: requests are handled as they are read. See queued.max.request.bytes."),
    INERT("replication.quota.window.num", INT, "11", "The throttle applies continuously, not to an average over several windows."),
    INERT("alter.log.dirs.replication.quota.window.num", INT, "11", "The throttle applies continuously, not to an average over several windows."),
    INERT("socket.send.buffer.bytes", INT, "102400", "The kernel sizes socket buffers automatically."),
    INERT("socket.receive.buffer.bytes", INT, "102400", "The kernel sizes socket buffers automatically."),
    INERT("replica.socket.receive.buffer.bytes", INT, "65536", "The kernel sizes socket buffers automatically."),
    INERT("log.flush.offset.checkpoint.interval.ms", INT, "60000", "Checkpoints follow replica.high.watermark.checkpoint.interval.ms."),
    INERT("log.flush.start.offset.checkpoint.interval.ms", INT, "60000", "Checkpoints follow replica.high.watermark.checkpoint.interval.ms."),
    INERT("controller.quorum.append.linger.ms", INT, "25", NO_LINGER),
    INERT("metadata.max.retention.ms", LONG, "604800000", "Old segments of the metadata log are deleted after a snapshot."),
    INERT("metadata.max.idle.interval.ms", INT, "500", "No no-op records are written to the metadata log."),
    INERT("request.timeout.ms", INT, "30000", FIXED),
    INERT("fetch.purgatory.purge.interval.requests", INT, "1000", NO_PURGATORY),
    INERT("producer.purgatory.purge.interval.requests", INT, "1000", NO_PURGATORY),
    INERT("offsets.load.buffer.size", INT, "5242880", FIXED),
    INERT("offsets.commit.timeout.ms", INT, "5000", FIXED),
    INERT("transaction.abort.timed.out.transaction.cleanup.interval.ms", INT, "10000", "A transaction is aborted as soon as it times out, not by a periodic check."),
    INERT("transaction.state.log.load.buffer.size", INT, "5242880", FIXED),
    INERT("group.coordinator.rebalance.protocols", LIST, "classic,consumer", "All supported group protocols are always enabled."),
    INERT("controlled.shutdown.max.retries", INT, "3", "Applies only to the controlled shutdown of Kafka with ZooKeeper."),
    INERT("controlled.shutdown.retry.backoff.ms", LONG, "5000", "Applies only to the controlled shutdown of Kafka with ZooKeeper."),
    INERT("inter.broker.protocol.version", STRING, NULL, "Nodes negotiate their protocol versions automatically."),
    INERT("log.message.format.version", STRING, NULL, "Only message format v2 is supported."),
    INERT("log.message.downconversion.enable", BOOLEAN, "true", "Only message format v2 is supported."),
    DYNAMIC("metric.reporters", LIST, NULL, "Cairn cannot load Java classes."),
    INERT("auto.include.jmx.reporter", BOOLEAN, "true", "There is no JMX. Metrics are served for Prometheus; see admin.listeners."),
    INERT("group.coordinator.threads", INT, "1", ON_LOOPS),
    INERT("group.coordinator.background.threads", INT, "2", "Regular expression subscriptions are resolved on the shared background threads."),
    DYNAMIC("group.coordinator.cached.buffer.max.bytes", INT, "1048588", NO_BUFFERS),
    INERT("group.consumer.assignor.offload.enable", BOOLEAN, "true", "Assignments are always computed on the group's data loop."),
    INERT("group.share.assignor.offload.enable", BOOLEAN, "true", "Assignments are always computed on the group's data loop."),
    INERT("group.streams.assignor.offload.enable", BOOLEAN, "true", "Assignments are always computed on the group's data loop."),
    INERT("group.consumer.regex.refresh.interval.ms", INT, "600000", "Regular expression subscriptions are refreshed when topics change."),
    INERT("group.coordinator.append.linger.ms", INT, "10", NO_LINGER),
    INERT("control.plane.listener.name", STRING, NULL, "KRaft has no control plane listener; see controller.listener.names."),
    INERT("early.start.listeners", LIST, NULL, "Each listener opens when the node is able to serve it."),
    INERT("eligible.leader.replicas.enable", BOOLEAN, "false", "Eligible leader replicas (ELR) are always enabled."),
    INERT("controller.socket.timeout.ms", INT, "30000", FIXED),
    INERT("replica.fetch.backoff.ms", INT, "1000", FIXED),
    INERT("delete.records.purgatory.purge.interval.requests", INT, "1", NO_PURGATORY),
    INERT("broker.id.generation.enable", BOOLEAN, "true", "Node IDs are not generated; see node.id."),
    INERT("reserved.broker.max.id", INT, "1000", "Node IDs are not generated; see node.id."),
    INERT("num.replica.alter.log.dirs.threads", INT, NULL, FIXED),
    INERT("socket.connection.setup.timeout.max.ms", LONG, "30000", "The connection setup timeout does not grow; see socket.connection.setup.timeout.ms."),
    INERT("create.topic.policy.class.name", CLASS, NULL, NO_CLASS),
    INERT("alter.config.policy.class.name", CLASS, NULL, NO_CLASS),
    INERT("client.quota.callback.class", CLASS, NULL, NO_CLASS),
    INERT("kafka.metrics.reporters", LIST, NULL, "Cairn cannot load Java classes."),
    INERT("kafka.metrics.polling.interval.secs", INT, "10", "Cairn cannot load Java classes."),
    INERT("metrics.num.samples", INT, "2", "Applies only to Kafka's Java metrics."),
    INERT("metrics.sample.window.ms", LONG, "30000", "Applies only to Kafka's Java metrics."),
    INERT("metrics.recording.level", STRING, "INFO", "Applies only to Kafka's Java metrics."),

    INERT("unstable.api.versions.enable", BOOLEAN, "false", "All supported versions are always enabled."),
    INERT("unstable.feature.versions.enable", BOOLEAN, "false", "All supported versions are always enabled."),
    INERT("log.dir.failure.timeout.ms", LONG, "30000", "A failed log directory is reported as soon as the controller is reachable."),
    INERT("metadata.log.max.snapshot.interval.ms", LONG, "3600000", "Metadata snapshots are taken by size only; see metadata.log.max.record.bytes.between.snapshots."),
    INERT("add.partitions.to.txn.retry.backoff.ms", INT, "20", FIXED),
    INERT("add.partitions.to.txn.retry.backoff.max.ms", INT, "100", FIXED),
    INERT("group.share.assignors", LIST, "simple", "Share groups always use the built-in assignor."),
    INERT("group.streams.topology.description.plugin.class", CLASS, NULL, "Cairn cannot load Java classes. The group coordinator keeps topology descriptions in memory."),

    /* Kafka does not document these, but files for tests have them. */
    INERT("controller.performance.sample.period.ms", LONG, "60000", "Applies only to Kafka's controller performance logging."),
    INERT("controller.performance.always.log.threshold.ms", LONG, "2000", "Applies only to Kafka's controller performance logging."),
    INERT("server.max.startup.time.ms", LONG, "9223372036854775807", "Startup has no time limit."),
    INERT("internal.metadata.log.segment.bytes", INT, NULL, "See metadata.log.segment.bytes."),
    INERT("internal.metadata.max.batch.size.in.bytes", INT, "8388608", "Metadata batches have a fixed size limit."),
    INERT("internal.metadata.delete.delay.millis", LONG, "60000", "Old segments of the metadata log are deleted after a snapshot."),
    INERT("unclean.leader.election.interval.ms", LONG, "300000", "An unclean leader election is held as soon as it is enabled and possible."),
    INERT("log.initial.task.delay.ms", LONG, "30000", "Log maintenance starts without an initial delay."),
    INERT("producer.id.expiration.check.interval.ms", INT, "600000", "Each partition is checked for expired producer IDs about once a minute."),
    INERT("group.share.initialize.retry.interval.ms", INT, "30000", FIXED),
    INERT("group.streams.max.warmup.replicas", INT, "20", NO_WARMUP),
    INERT("group.streams.num.warmup.replicas", INT, "2", NO_WARMUP),
    INERT("share.coordinator.state.topic.prune.interval.ms", INT, "300000", FIXED),
    INERT("share.coordinator.cold.partition.snapshot.interval.ms", INT, "300000", FIXED),
    INERT("remote.log.index.file.cache.ttl.ms", LONG, "900000", NO_REMOTE),
    INERT("remote.log.manager.task.retry.jitter", DOUBLE, "0.2", NO_REMOTE),

    /* Who relies on these must not find the doors open. */
    {.name = "transaction.two.phase.commit.enable", .type = OPTION_BOOLEAN, .scope = OPTION_INERT, .value = "false", .doc = "Two-phase commit (KIP-939) is not supported, so true stops the start.",
     .refused = "two-phase commit is not supported, so transactions would still time out; remove this config to run without it"},
    {.name = "group.share.dlq.manager.class.name", .type = OPTION_STRING, .scope = OPTION_INERT,
     .value = "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", .doc = NO_CLASS,
     .refused = "Cairn cannot load Java classes, so dead-letter records would not reach this one; remove this config to use the default"},
    {.name = "group.share.persister.class.name", .type = OPTION_STRING, .scope = OPTION_INERT,
     .value = "org.apache.kafka.server.share.persister.DefaultStatePersister", .doc = NO_CLASS,
     .refused = "Cairn cannot load Java classes, so share groups would not find the state stored by this persister; remove this config to use the default"},

    /* TLS. */
    INERT("ssl.provider", STRING, NULL, NO_PROVIDER),
    INERT("ssl.keymanager.algorithm", STRING, "SunX509", NO_PROVIDER),
    INERT("ssl.trustmanager.algorithm", STRING, "PKIX", NO_PROVIDER),
    INERT("ssl.secure.random.implementation", STRING, NULL, OPENSSL_WAY),
    INERT("ssl.engine.factory.class", CLASS, NULL, NO_CLASS),
    INERT("security.providers", STRING, NULL, NO_CLASS),
    INERT("principal.builder.class", CLASS, NULL, NO_CLASS),

    /* SASL. */
    INERT("sasl.server.callback.handler.class", CLASS, NULL, OAUTH_ONLY),
    INERT("sasl.client.callback.handler.class", CLASS, NULL, NO_CLASS),
    INERT("sasl.login.callback.handler.class", CLASS, NULL, OAUTH_ONLY),
    INERT("sasl.login.class", CLASS, NULL, NO_CLASS),
    INERT("sasl.kerberos.kinit.cmd", STRING, "/usr/bin/kinit", "Tickets are renewed through the Kerberos library; no command is run."),
    INERT("sasl.oauthbearer.assertion.algorithm", STRING, "RS256", NO_ASSERTION),
    INERT("sasl.oauthbearer.assertion.claim.aud", STRING, NULL, NO_ASSERTION),
    INERT("sasl.oauthbearer.assertion.claim.exp.seconds", INT, "300", NO_ASSERTION),
    INERT("sasl.oauthbearer.assertion.claim.iss", STRING, NULL, NO_ASSERTION),
    INERT("sasl.oauthbearer.assertion.claim.jti.include", BOOLEAN, "false", NO_ASSERTION),
    INERT("sasl.oauthbearer.assertion.claim.nbf.seconds", INT, "60", NO_ASSERTION),
    INERT("sasl.oauthbearer.assertion.claim.sub", STRING, NULL, NO_ASSERTION),
    INERT("sasl.oauthbearer.assertion.file", STRING, NULL, NO_ASSERTION),
    INERT("sasl.oauthbearer.assertion.private.key.file", STRING, NULL, NO_ASSERTION),
    INERT("sasl.oauthbearer.assertion.private.key.passphrase", PASSWORD, NULL, NO_ASSERTION),
    INERT("sasl.oauthbearer.assertion.template.file", STRING, NULL, NO_ASSERTION),

    /* Share groups. */
    DYNAMIC("share.coordinator.cached.buffer.max.bytes", INT, "1048588", NO_BUFFERS),
    INERT("share.fetch.purgatory.purge.interval.requests", INT, "1000", NO_PURGATORY),
    INERT("share.coordinator.threads", INT, "1", ON_LOOPS),
    INERT("share.coordinator.load.buffer.size", INT, "5242880", FIXED),
    INERT("share.coordinator.append.linger.ms", INT, "-1", NO_LINGER),
    INERT("share.coordinator.write.timeout.ms", INT, "5000", "Share state writes have no timeout: they complete when committed or when leadership moves."),

    /* Remote storage cannot be switched on. */
    INERT("remote.log.metadata.manager.impl.prefix", STRING, "rlmm.config.", NO_REMOTE),
    INERT("remote.log.storage.manager.class.path", STRING, NULL, NO_REMOTE),
    INERT("remote.log.metadata.manager.class.name", STRING, NULL, NO_REMOTE),
    INERT("remote.log.metadata.manager.class.path", STRING, NULL, NO_REMOTE),
    INERT("remote.log.metadata.manager.listener.name", STRING, NULL, NO_REMOTE),
    INERT("remote.log.metadata.custom.metadata.max.bytes", INT, "128", NO_REMOTE),
    DYNAMIC("remote.log.index.file.cache.total.size.bytes", LONG, "1073741824", NO_REMOTE),
    INERT("remote.log.manager.thread.pool.size", INT, "10", NO_REMOTE),
    DYNAMIC("remote.log.manager.expiration.thread.pool.size", INT, "-1", NO_REMOTE),
    DYNAMIC("remote.log.manager.follower.thread.pool.size", INT, "2", NO_REMOTE),
    INERT("remote.log.reader.max.pending.tasks", INT, "100", NO_REMOTE),
    INERT("remote.log.manager.copy.quota.window.num", INT, "11", NO_REMOTE),
    INERT("remote.log.manager.copy.quota.window.size.seconds", INT, "1", NO_REMOTE),
    INERT("remote.log.manager.fetch.quota.window.num", INT, "11", NO_REMOTE),
    INERT("remote.log.manager.fetch.quota.window.size.seconds", INT, "1", NO_REMOTE),
    DYNAMIC("remote.fetch.max.wait.ms", INT, "500", NO_REMOTE),
};
/* clang-format on */

const size_t inert_option_count = countof(inert_options);
