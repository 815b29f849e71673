"""What the tests of `cairn import` share: the configs of the Kafka clusters that they import, and how they compare two clusters."""
import hashlib
import json
import os
import struct
import subprocess
import tarfile
from pathlib import Path

import confluent_kafka

from support.clients import packed
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, Cluster, Node, wait_for
from support.kafka_batches import batch

SASL_PORT = 9094
USERS = {"alice": ("SCRAM-SHA-256", "alice's secret"), "bob": ("SCRAM-SHA-512", "bob's secret")}
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
CENTURY_MS = 100 * 365 * 86400 * 1000
# Nothing expires, so directories that Kafka wrote long ago give the same results.
CONFIGS = {
    "controller.listener.names": "CONTROLLER",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
    "listener.name.sasl.scram-sha-256.sasl.jaas.config": SCRAM + ";",
    "listener.name.sasl.scram-sha-512.sasl.jaas.config": SCRAM + ";",
    "delegation.token.secret.key": "the key of all tokens",
    "delegation.token.max.lifetime.ms": CENTURY_MS,
    "delegation.token.expiry.time.ms": CENTURY_MS,
    "log.retention.ms": -1,
    "offsets.retention.minutes": CENTURY_MS // 60000,
    "auto.create.topics.enable": "false",
}


def listeners(node, roles="broker,controller"):
    of_broker = ["PLAINTEXT://" + node.address, "SASL://%s:%d" % (node.host, SASL_PORT)]
    of_controller = ["CONTROLLER://%s:%d" % (node.host, CONTROLLER_PORT)]
    return {"process.roles": roles, "listeners": ",".join(of_broker * ("broker" in roles) + of_controller * ("controller" in roles))}


class Alone:
    """One node with a dynamic quorum, two log directories and a metadata directory. To be mixed into a node class."""

    def configure(self, **settings):
        return super().configure(**{**CONFIGS, **listeners(self), "controller.quorum.voters": "",
                                    "controller.quorum.bootstrap.servers": "%s:%d" % (self.host, CONTROLLER_PORT),
                                    "metadata.log.dir": os.path.join(self.directory, "metadata"), **settings})


class Mixed:
    """Four nodes with a static quorum: two combined, a controller and a broker."""

    ROLES = {1: "broker,controller", 2: "broker,controller", 3: "controller", 4: "broker"}

    def configure(self, **settings):
        voters = ",".join("%d@%s:%d" % (n, self.cluster.nodes[n].host, CONTROLLER_PORT) for n in (1, 2, 3))
        return super().configure(**{**CONFIGS, **listeners(self, self.ROLES[self.id]), "controller.quorum.voters": voters, **settings})


class Brokers:
    """For a cluster class: clients and readiness leave out a node that is only a controller."""

    @property
    def brokers(self):
        return [node for node in self.nodes.values() if "broker" in getattr(node, "ROLES", {}).get(node.id, "broker")]

    @property
    def bootstrap(self):
        return ",".join(node.address for node in self.brokers)

    def wait_ready(self):
        for node in self.brokers:
            wait_for(node.answers, "node %d to accept connections" % node.id)
        self.cairn("ready", "--wait", GUARD_S, "--brokers", len(self.brokers))


def login(cluster, user, password, mechanism, *command, token=False):
    """Runs a command over the SASL listener."""
    path = os.path.join(cluster.directory, "client.properties")
    with open(path, "w") as file:
        file.write('security.protocol=SASL_PLAINTEXT\nsasl.mechanism=%s\nsasl.jaas.config=%s username="%s" password="%s"%s;\n'
                   % (mechanism, SCRAM, user, password, " tokenauth=true" * token))
    return subprocess.run([CAIRN, *command, "--bootstrap-server", "%s:%d" % (cluster.nodes[1].host, SASL_PORT), "--command-config", path],
                          capture_output=True, text=True, timeout=GUARD_S)


def as_user(cluster, user, *command):
    return login(cluster, user, USERS[user][1], USERS[user][0], *command)


def records(cluster, topic, isolation="read_uncommitted"):
    """[partition, offset, key, value] up to the end, or up to the last stable offset."""
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "unused", "enable.auto.commit": False,
                                         "isolation.level": isolation, "enable.partition.eof": True, "fetch.wait.max.ms": 10})
    left = set(consumer.list_topics(topic, GUARD_S).topics[topic].partitions)
    consumer.assign([confluent_kafka.TopicPartition(topic, number, confluent_kafka.OFFSET_BEGINNING) for number in left])
    found = []
    while left:
        record = consumer.poll(GUARD_S)
        assert record is not None, "no end of %s" % topic
        if not record.error():
            found.append([record.partition(), record.offset(), (record.key() or b"").decode(), record.value().decode()])
        elif record.error().code() == confluent_kafka.KafkaError._PARTITION_EOF:
            left.discard(record.partition())
    consumer.close()
    return sorted(found)


def state(cluster, topics=("plain", "compacted", "txn")):
    """What a client sees of a cluster that kafka_data.fill() has filled, and that an import must not change."""
    def lines(*command):
        return sorted(line.strip() for line in cluster.cairn(*command).splitlines() if line.strip())

    def configs(kind, *entity):
        words = cluster.cairn("kafka-configs", "--describe", "--entity-type", kind, *entity).replace(",", " ").split()
        return sorted(word for word in words if "=" in word and ":" not in word and not word.startswith(("synonyms", "sensitive")))

    described = cluster.cairn("kafka-topics", "--describe").split()
    return json.loads(json.dumps({
        "cluster id": lines("kafka-cluster", "cluster-id"),
        "topic ids": sorted((described[i - 1], described[i + 1]) for i, word in enumerate(described) if word == "TopicId:"),
        "replicas": sorted((row["topic"], row["partition"], row["replicas"]) for name in topics for row in cluster.ask("topic", "describe", name)),
        "records": {name: records(cluster, name) for name in topics},
        "committed records": records(cluster, "txn", "read_committed"),
        "topic configs": configs("topics", "--entity-name", "compacted"),
        "broker configs": configs("brokers", "--entity-default"),
        "quotas": [configs("users"), configs("clients", "--entity-default"), configs("ips")],
        "acls": sorted(map(json.dumps, cluster.ask("acl", "list"))),
        "offsets": sorted(line.split()[:4] for line in lines("kafka-consumer-groups", "--describe", "--group", "readers") if line.startswith("readers")),
    }))


def checksum(*directories):
    """Of the names, modes, modification times and bytes of everything in them."""
    digest = hashlib.sha256()
    for top in directories:
        for parent, _, files in sorted(os.walk(top)):
            for path in [parent] + [os.path.join(parent, name) for name in sorted(files)]:
                found = os.stat(path)
                digest.update(repr((path, found.st_mode, found.st_mtime_ns, found.st_ctime_ns)).encode())
                if path != parent:
                    with open(path, "rb") as file:
                        digest.update(file.read())
    return digest.hexdigest()


def run_import(node, *options, status=0, **how):
    """`cairn import` with the node's server.properties. Returns all that it printed."""
    done = subprocess.run([CAIRN, "import", os.path.join(node.directory, "server.properties"), *map(str, options)],
                          capture_output=True, text=True, timeout=GUARD_S, **how)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def new_dir(node):
    return os.path.join(node.directory, "cairn")


def start_imported(node):
    return node.launch([CAIRN, "server", os.path.join(new_dir(node), "server.properties")])


def unpack(name):
    """A stopped Kafka cluster of kafka_dirs/, with a server.properties for each node."""
    mixin, nodes, disks = (Alone, 1, 2) if name == "killed" else (Mixed, 4, 1)
    cluster = type("Imported", (Brokers, Cluster), {"node_class": type("ImportedNode", (mixin, Node), {})})(nodes, disks)
    with tarfile.open(Path(__file__).parent / "kafka_dirs" / (name + ".tar.xz")) as tar:
        tar.extractall(cluster.directory)
    cluster.expected = json.loads(Path(cluster.directory, "expected.json").read_text())
    for node in cluster.nodes.values():
        node.configure()
        Path(node.directory, "log").touch()
        node.sources = [path for path in Path(node.directory).iterdir() if path.is_dir()]
        node.metadata = next(Path(node.directory).glob("*/__cluster_metadata-0"))
    return cluster


def append(node, *values, new_epoch=None):
    """Adds one batch to the end of Kafka's metadata log, in `new_epoch` or that of the last batch."""
    segment = max(node.metadata.glob("*.log"))
    data, at = segment.read_bytes(), 0
    while at < len(data):
        base, size, epoch, delta = struct.unpack_from(">qii7xi", data, at)
        at += 12 + size
    first = base + delta + 1
    more = batch(first, first + len(values) - 1, {first + i: (b"", value) for i, value in enumerate(values)})
    segment.write_bytes(data + more[:12] + struct.pack(">i", new_epoch or epoch) + more[16:])


def topic_records(name, *partitions):
    """`partitions` are (index, replicas)."""
    def ids(numbers):
        return packed([struct.pack(">i", number) for number in numbers])

    topic_id = name.encode().ljust(16)
    return [b"\1\2\0" + packed(name) + topic_id + b"\0",
            *(b"\1\3\0" + struct.pack(">i", index) + topic_id + ids(replicas) * 2 + ids([]) * 2 + struct.pack(">iii", 1, 7, 0) + b"\0"
              for index, replicas in partitions)]
