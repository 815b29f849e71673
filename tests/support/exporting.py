"""A cluster with some of everything, and what has to be true of it after `cairn export`."""
import glob
import hashlib
import json
import os
import subprocess

import confluent_kafka
from support.clients import kcat, lines_of
from support.cluster import CAIRN, GUARD_S, wait_for
from support.sasl import doors
from support.tokens import STANDARD, Person, holder

TOPICS = ("plain", "compacted", "txn")
# No log.initial.task.delay.ms=0: Kafka schedules retention before it creates its log cleaner, and logs an error if they overlap.
SECURED = {"authorizer_class_name": STANDARD, "super_users": "User:ANONYMOUS", "delegation_token_secret_key": "secret",
           "sasl_enabled_mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512", "offsets_topic_num_partitions": 3,
           "transaction_state_log_num_partitions": 2, "share_coordinator_state_topic_num_partitions": 2,
           "log_cleaner_backoff_ms": 50, "log_cleaner_dedupe_buffer_size": 4 << 20}


def start(cluster):
    for node in cluster.nodes.values():
        node.start(listeners=doors(node))
    cluster.wait_ready()


def start_at(cluster, release):
    """One node, with the feature levels of that release of Kafka."""
    node = cluster.nodes[1]
    command = node.configure()
    subprocess.run([CAIRN, "kafka-storage", "format", "-c", config_of(node), "-t", "q1Sh-9_ISia_zwGINzRvyQ", "-r", release],
                   check=True, stdout=subprocess.DEVNULL, timeout=GUARD_S)
    node.launch(command)
    cluster.wait_ready()
    return cluster


def run_export(*arguments, status=0, environment=()):
    done = subprocess.run([CAIRN, "export", *map(str, arguments)], capture_output=True, text=True, timeout=GUARD_S,
                          env={**os.environ, **dict(environment)})
    assert done.returncode == status, done
    return done.stderr if status else done.stdout


def config_of(node):
    return os.path.join(node.directory, "server.properties")


def target_of(node):
    return os.path.join(node.directory, "kafka")


def properties_of(directory):
    with open(os.path.join(directory, "server.properties")) as file:
        return dict(line.rstrip("\n").split("=", 1) for line in file if not line.startswith("#"))


def kafka_configs():
    with open(os.path.join(os.path.dirname(__file__), "kafka_configs.txt")) as file:
        return {line.strip() for line in file if not line.startswith("#")}


def checksums(*directories):
    """Of every file and directory below them, with the times of their last change."""
    found = {}
    for directory in directories:
        for parent, _, names in os.walk(directory):
            found[parent] = os.stat(parent).st_mtime_ns
            for path in (os.path.join(parent, name) for name in names):
                with open(path, "rb") as file:
                    found[path] = hashlib.sha256(file.read()).hexdigest(), os.stat(path).st_mtime_ns
    return found


def export_all(cluster, controllers=None):
    """Exports each of the stopped nodes, and checks that their directories stay as they are."""
    nodes = list(cluster.nodes.values())
    disks = [disk for node in nodes for disk in node.disks]
    before, plan = checksums(*disks), []
    if len(nodes) > 1:
        plan = ["--plan", os.path.join(cluster.directory, "plan")]
        for node in controllers or nodes:
            run_export(config_of(node), *plan)
    reports = [json.loads(run_export(config_of(node), "--to", target_of(node), *plan, "-o", "json"))[0] for node in nodes]
    assert checksums(*disks) == before
    return reports


def lines(cluster, topic, form, **settings):
    return lines_of(cluster, topic, form, fetch_wait_max_ms=5, **settings)


def compacted(cluster):
    return cluster.cairn("consume", "compacted", "--until-end", "--format", "%k %o %s\\n").splitlines()


def records_of(cluster, topic):
    """Of the compacted topic the last of each key: every replica compacts at a time of its own."""
    if topic == "compacted":
        return {line.split()[0]: line for line in compacted(cluster)}
    return sorted(lines(cluster, topic, "%p %o %T %s", isolation_level="read_uncommitted"))


def committed(cluster, count):
    """A commit shows a moment after it is answered."""
    def values():
        found = lines(cluster, "txn", "%s", isolation_level="read_committed")
        return len(found) >= count and found

    return wait_for(values, "%d committed records" % count)


def describe(cluster):
    """What must be the same on both sides. Leaders, epochs and the ISR change with every restart."""
    def quotas(kind):
        return sorted(cluster.cairn("kafka-configs", "--describe", "--entity-type", kind).splitlines())

    return {
        "cluster": cluster.cairn("kafka-cluster", "cluster-id"),
        "topics": [[word for word in line.split("\t") if word.startswith(("Topic", "Partition", "Replica"))]
                   for topic in TOPICS for line in cluster.cairn("kafka-topics", "--describe", "--topic", topic).splitlines()],
        "configs": cluster.cairn("kafka-configs", "--describe", "--entity-type", "topics", "--entity-name", "plain"),
        "group configs": cluster.cairn("kafka-configs", "--describe", "--entity-type", "groups", "--entity-name", "queue"),
        "records": {topic: records_of(cluster, topic) for topic in TOPICS},
        "offsets": [(row["topic"], row["partition"], row["committed"]) for row in cluster.ask("group", "describe", "readers")],
        "acls": sorted(map(str, cluster.ask("acl", "list"))),
        "users": cluster.ask("user", "list"),
        "quotas": [quotas(kind) for kind in ("clients", "ips")] + [sorted(set(",".join(quotas("users")).replace(" ", ",").split(",")))],
    }


class Contents:
    """Fills a cluster that was started by start(), and leaves one transaction open."""

    def __init__(self, cluster, path):
        self.cluster, self.path = cluster, path
        self.write_records()
        self.secure()
        self.producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "open", "log_level": 0,
                                                  "transaction.timeout.ms": 600000, "reconnect.backoff.max.ms": 200})
        self.producer.list_topics("txn", GUARD_S)
        self.producer.init_transactions(GUARD_S)
        for value, end in ("committed", self.producer.commit_transaction), ("aborted", self.producer.abort_transaction), ("open", None):
            self.producer.begin_transaction()
            self.producer.produce("txn", value)
            assert self.producer.flush(GUARD_S) == 0
            if end:
                end(GUARD_S)
        self.before = describe(cluster)

    def write_records(self):
        cluster = self.cluster
        cluster.create("plain", 2, retention_ms=-1, segment_bytes=1 << 20)
        cluster.create("compacted", cleanup_policy="compact", segment_bytes=200, min_cleanable_dirty_ratio=0.01)
        cluster.create("txn")
        for partition, codec in enumerate(("none", "zstd")):
            kcat(cluster, "-P", "-t", "plain", "-p", partition, "-z", codec, "-X", "enable.idempotence=true", "-X", "batch.num.messages=50",
                 text="".join("%d%s\n" % (i, "." * 1000) for i in range(1500)))
        kcat(cluster, "-P", "-t", "compacted", "-K", ":", "-X", "acks=all", "-X", "batch.num.messages=1",
             text="first:kept\n" + "".join("%d:%d\n" % (i % 3, i) for i in range(30)))
        wait_for(lambda: len(compacted(cluster)) < 10, "compaction")
        plan = self.path / "delete.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "plain", "partition": 0, "offset": 7}]}))
        cluster.cairn("kafka-delete-records", "--offset-json-file", plan)
        cluster.cairn("group", "reset-offsets", "readers", "--topic", "plain", "--to", 123, "--execute")
        cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", "queue")

    def secure(self):
        cluster = self.cluster
        cluster.cairn("user", "add", "alice", "--mechanism", "SCRAM-SHA-512", text="wonder\n")
        cluster.cairn("acl", "add", "alice", "describe", "--topic", "pl", "--prefix")
        cluster.cairn("acl", "add", "bob", "read", "--group", "readers", "--host", "10.0.0.1", "--deny")
        for entity, quota in (("--user alice --client app", "producer_byte_rate=1000000"), ("--user-defaults", "consumer_byte_rate=1000000000"),
                              ("--client app", "request_percentage=150.5"), ("--ip 10.0.0.2", "connection_creation_rate=9")):
            cluster.cairn("kafka-configs", "--alter", *entity.split(), "--add-config", quota)
        self.alice = Person(cluster, self.path, "alice", "wonder", "SCRAM-SHA-512")
        wait_for(lambda: self.alice.run("topic", "list").returncode == 0, "alice to be known")
        self.token = self.alice.rows("token", "create", "--renewer", "bob")[0]

    def check(self):
        """Of the nodes that have taken the place of the exported ones."""
        cluster = self.cluster
        for topic in TOPICS:
            cluster.wait_in_sync(topic)
        for what, found in describe(cluster).items():
            assert found == self.before[what], "%s: %.2000s, not %.2000s" % (what, found, self.before[what])
        for person in self.alice, holder(cluster, self.path, self.token):
            assert [row["topic"] for row in person.rows("topic", "list")] == ["plain"]
        assert committed(cluster, 1) == ["committed"]
        self.producer.produce("txn", "open, too")
        self.producer.commit_transaction(GUARD_S)
        assert committed(cluster, 3) == ["committed", "open", "open, too"]
        cluster.create("new")
        kcat(cluster, "-P", "-t", "new", "-X", "enable.idempotence=true", text="a\n")
        assert lines(cluster, "new", "%s") == ["a"]
        assert self.producer_ids("new").isdisjoint(self.producer_ids("txn") | self.producer_ids("plain"))

    def producer_ids(self, topic):
        rows = self.cluster.cairn("kafka-transactions", "describe-producers", "--topic", topic, "--partition", 0).splitlines()[1:]
        assert rows
        return {row.split()[0] for row in rows}


def log_files(directory, partition):
    return sorted(glob.glob(os.path.join(directory, "**", partition, "*.log"), recursive=True))
