"""Fills a cluster of Apache Kafka with everything that `cairn import` carries.

As a program it writes tests/support/kafka_dirs/ again, after `make interop-built`:

    PYTHONPATH=tests /usr/bin/python3 tests/interop/kafka_data.py
"""
import glob
import json
import os
import subprocess
import tarfile

import confluent_kafka

from jvm import FLAGS, class_path
from referee import KafkaCluster, KafkaNode
from support.cluster import GUARD_S, ROOT, wait_for
from support.imported import USERS, Alone, Brokers, Mixed, as_user, records, state

PARTITIONS = {"plain": 3, "txn": 2, "compacted": 1}


def small(replicas):
    """Internal topics with partition counts of their own, and a metadata snapshot after every few records."""
    return {"offsets.topic.num.partitions": 3, "offsets.topic.replication.factor": replicas,
            "transaction.state.log.num.partitions": 2, "transaction.state.log.replication.factor": replicas,
            "transaction.state.log.min.isr": 1, "share.coordinator.state.topic.num.partitions": 2,
            "share.coordinator.state.topic.replication.factor": replicas, "share.coordinator.state.topic.min.isr": 1,
            "log.index.size.max.bytes": 4096, "log.cleaner.backoff.ms": 200, "log.initial.task.delay.ms": 0,
            "log.flush.start.offset.checkpoint.interval.ms": 200, "metadata.log.max.record.bytes.between.snapshots": 4096}


def change(cluster, *command, text=None):
    """Kafka's brokers learn of a change a moment after it is acknowledged, so the next one may fail at first."""
    wait_for(lambda: cluster.run(*command, text=text).returncode == 0, "Kafka to accept %s" % (command,))


def write(cluster, topic, values, key=None, producer=None):
    if producer is None:
        producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
    count = PARTITIONS[topic]
    wait_for(lambda: len(producer.list_topics(topic, GUARD_S).topics[topic].partitions) == count, "the partitions of " + topic)
    for number, value in enumerate(values):
        producer.produce(topic, value, key, partition=number % count)
    assert producer.flush(GUARD_S) == 0


def fill_topics(cluster):
    cluster.create("deleted", retention_ms=1234)
    change(cluster, "topic", "delete", "deleted")
    cluster.create("plain", 2)
    change(cluster, "topic", "add-partitions", "plain")
    cluster.create("txn", 2)
    cluster.create("compacted", cleanup_policy="compact", segment_ms=100, min_cleanable_dirty_ratio=0.01, max_message_bytes=5000)
    change(cluster, "config", "unset", "max.message.bytes", "--topic", "compacted")
    write(cluster, "plain", ["plain %d" % n for n in range(30)])
    path = os.path.join(cluster.directory, "delete.json")
    with open(path, "w") as file:
        json.dump({"version": 1, "partitions": [{"topic": "plain", "partition": 1, "offset": 4}]}, file)
    change(cluster, "kafka-delete-records", "--offset-json-file", path)

    def compacted():
        write(cluster, "compacted", ["old", "new"], "key")
        return records(cluster, "compacted")[0][1] > 0

    wait_for(compacted, "compaction")
    change(cluster, "config", "set", "min.compaction.lag.ms=%d" % 10 ** 15, "--topic", "compacted")
    change(cluster, "consume", "plain", "--group", "readers", "--until-end")
    write(cluster, "plain", ["unread %d" % n for n in range(3)])


def fill_security(cluster):
    """Returns a delegation token of alice."""
    for user, (mechanism, password) in {**USERS, "deleted": ("SCRAM-SHA-256", "x")}.items():
        change(cluster, "user", "add", user, "--mechanism", mechanism, text=password + "\n")
    change(cluster, "user", "remove", "deleted", "--mechanism", "SCRAM-SHA-256")
    change(cluster, "acl", "add", "alice", "read", "describe", "--topic", "pl", "--prefix")
    change(cluster, "acl", "add", "bob", "all", "--topic", "plain", "--topic", "txn")
    change(cluster, "acl", "add", "bob", "read", "--topic", "plain", "--deny")
    change(cluster, "acl", "remove", "bob", "all", "--topic", "txn")
    for entity, config in ((["--entity-type", "users", "--entity-name", "alice"], "producer_byte_rate=1000000,request_percentage=150.5"),
                           (["--entity-type", "clients", "--entity-default"], "consumer_byte_rate=900000000"),
                           (["--entity-type", "ips", "--entity-name", "192.0.2.1"], "connection_creation_rate=7"),
                           (["--entity-type", "brokers", "--entity-default"], "message.max.bytes=2000000")):
        change(cluster, "kafka-configs", "--alter", *entity, "--add-config", config)
    create = "token", "create", "--renewer", "bob", "-o", "json"
    return json.loads(wait_for(lambda: as_user(cluster, "alice", *create).stdout, "a token"))[0]


def fill_transactions(cluster, timeout_ms):
    """A committed and an aborted transaction. Returns the producer, with a third one open."""
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "writer", "transaction.timeout.ms": timeout_ms})
    producer.init_transactions(GUARD_S)
    for name, end in ("committed", producer.commit_transaction), ("aborted", producer.abort_transaction), ("open", None):
        producer.begin_transaction()
        write(cluster, "txn", ["%s %d" % (name, n) for n in range(4)], producer=producer)
        if end:
            end(GUARD_S)
    return producer


def fill_new_groups(cluster, jvm_command):
    """Kafka 4: a consumer group that subscribes by a pattern, and a share group that has read all of `plain`."""
    change(cluster, "config", "set", "share.auto.offset.reset=earliest", "--group", "sharers")
    change(cluster, "kafka-console-share-consumer", "--topic", "plain", "--group", "sharers", "--max-messages", len(records(cluster, "plain")))
    jvm_command("Importing", "pattern", cluster.bootstrap)


# ---- the directories of tests/integration/migrate/test_import.py ----


class AloneNode(Alone, KafkaNode):
    def command(self, properties):
        if not os.path.exists(self.disks[0]):
            subprocess.run(["java", *FLAGS, "-cp", class_path(hosted=False), "kafka.tools.StorageTool", "format", "--standalone",
                            "--cluster-id", self.cluster.id, "--config", properties], check=True, stdout=subprocess.DEVNULL)
        return super().command(properties)


class MixedNode(Mixed, KafkaNode):
    pass


def without_metadata_indexes(member):
    """They take 10 MB each after a crash, and the import does not read them."""
    return None if "__cluster_metadata" in member.name and member.name.endswith("index") else member


def save(name, node_class, nodes, disks, stop):
    cluster = type("Kafka", (Brokers, KafkaCluster), {"node_class": node_class})(nodes, disks, **small(min(nodes, 3)))
    try:
        cluster.start()
        fill_topics(cluster)
        token = fill_security(cluster)
        fill_new_groups(cluster, lambda *words: subprocess.run(["java", *FLAGS, "-cp", class_path(hosted=False), *words], check=True))
        producer = fill_transactions(cluster, 40000)
        with open(os.path.join(cluster.directory, "expected.json"), "w") as file:
            json.dump({"token": token, "state": state(cluster)}, file)
        stop(cluster.nodes)
        del producer
        with tarfile.open(os.path.join(ROOT, "tests", "support", "kafka_dirs", name + ".tar.xz"), "w:xz") as tar:
            for pattern in "expected.json", "*/data*", "*/metadata":
                for path in sorted(glob.glob(os.path.join(cluster.directory, pattern))):
                    tar.add(path, os.path.relpath(path, cluster.directory), filter=without_metadata_indexes)
    finally:
        cluster.close()


if __name__ == "__main__":
    save("killed", AloneNode, 1, 2, lambda nodes: nodes[1].kill())
    save("stopped", MixedNode, 4, 1, lambda nodes: [nodes[number].stop() for number in (4, 1, 2, 3)])
