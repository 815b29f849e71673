"""`cairn mirror` with Apache Kafka as the source: the current release under load and faults, and the oldest one."""
import concurrent.futures
import itertools
import os
import subprocess
import threading

import confluent_kafka
import pytest

from jvm import BUILT, FLAGS, NEW
from only_long import ONLY_LONG
from programs import Java
from referee import KafkaCluster, KafkaNode
from support.clients import Writer, kcat, read_all
from support.cluster import CONTROLLER_PORT, GUARD_S, Cluster, Node, wait_for
from support.mirror_tools import Mirror, fetched, leader, offsets
from support.schemas import call

pytestmark = ONLY_LONG
PARTITIONS, KEYS, GROUP = 3, 50, "readers"
TOPICS = {"plain": {}, "transactional": {},
          "compacted": {"cleanup.policy": "compact", "segment.ms": "500", "min.cleanable.dirty.ratio": "0.01"}}
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
SASL_PORT, ZOOKEEPER_PORT = 9094, 2181


def each_partition(*topics):
    return itertools.product(topics, range(PARTITIONS))


class Load:
    """Writes to all topics until it is stopped. Every third transaction is aborted."""

    def __init__(self, source):
        self.plain = Writer(source, "plain", compression_type="lz4")
        self.compacted = Writer(source, "compacted")
        self.transactional = confluent_kafka.Producer({"bootstrap.servers": source.bootstrap, "transactional.id": "writer"})
        self.committed, self.rounds, self.stopping = [], 0, threading.Event()
        self.done = concurrent.futures.ThreadPoolExecutor(1).submit(self._run)

    def _run(self):
        self.transactional.init_transactions(GUARD_S)
        while not self.stopping.wait(0.05):
            values = [b"%d-%d" % (self.rounds, number) for number in range(30)]
            self.transactional.begin_transaction()
            for number, value in enumerate(values):
                self.plain.write(value, partition=number % PARTITIONS)
                self.compacted.write(value, key=b"%d" % ((self.rounds + number) % KEYS))
                self.transactional.produce("transactional", value, partition=number % PARTITIONS)
            self.transactional.flush(GUARD_S)
            if self.rounds % 3 == 2:
                self.transactional.abort_transaction(GUARD_S)
            else:
                self.transactional.commit_transaction(GUARD_S)
                self.committed += values
            self.rounds += 1

    def go_on(self, rounds=20):
        goal = self.rounds + rounds
        wait_for(lambda: self.rounds >= goal or self.done.done() and self.done.result(), "the producers")

    def stop(self):
        self.stopping.set()
        self.done.result(GUARD_S)
        self.plain.finish()
        self.compacted.finish()


@pytest.fixture
def load_on():
    loads = []
    yield lambda source: loads.append(Load(source)) or loads[-1]
    for load in loads:
        load.stopping.set()


def read_as_group(begin, cluster, enough):
    """(partition, offset, value) of all that a Java member reads from `plain` and commits."""
    def records():
        lines = [line.split() for line in member.out.rpartition("\n")[0].splitlines() if line.startswith("read ")]
        return [(int(partition), int(offset), value.encode()) for _, partition, offset, value in lines]

    member = begin(Java(NEW, "Member", []), cluster.bootstrap, GROUP, "plain")
    member.wait_for(lambda: enough(records()), "records")
    member.stop()
    member.wait(None)
    assert "#" not in member.out, "a commit failed"
    return records()


def wait_until_followed(source, target):
    for topic, partition in each_partition(*TOPICS):
        end = offsets(source, topic, partition)[1]
        wait_for(lambda place=(topic, partition), end=end: offsets(target, *place)[1] >= end, "the mirror to catch up")


def compacted_lines(cluster):
    return kcat(cluster, "-C", "-t", "compacted", "-e", "-q", "-X", "fetch.wait.max.ms=1", "-f", "%k %p %o %s\n").splitlines()


def latest_by_key(cluster):
    return dict(line.split(" ", 1) for line in compacted_lines(cluster))


def check_records(source, target, load):
    for place in each_partition(*TOPICS):
        assert offsets(target, *place)[1] == offsets(source, *place)[1]
    for place in each_partition("plain", "transactional"):
        assert fetched(target, *place) == fetched(source, *place)
    found = read_all(target, "transactional", PARTITIONS, isolation_level="read_committed")
    assert sorted(value for records in found.values() for _, value in records) == sorted(load.committed)
    # Each side compacts at its own pace.
    found = read_all(target, "compacted", PARTITIONS)
    assert {(partition, *record) for partition in found for record in found[partition]} <= set(load.compacted.acknowledged)
    assert latest_by_key(target) == latest_by_key(source) and len(latest_by_key(target)) == KEYS


def move_in(begin, source, target, load, mirror_options, faults):
    def is_compacted():
        return len(compacted_lines(source)) < len(load.compacted.acknowledged) * 0.8

    load.go_on()
    wait_for(is_compacted, "compaction at the source")
    mirror = Mirror(target, "old", *mirror_options, metadata_max_age_ms=500, topic_config_sync_ms=1000, consumer_offset_sync_ms=500)
    wait_until_followed(source, target)
    faults()
    before = read_as_group(begin, source, lambda records: len({partition for partition, *_ in records}) == PARTITIONS)
    load.go_on()
    load.stop()
    wait_for(lambda: not (problems := mirror.describe()["problems"]) or print(problems), "the mirror to have no problem")
    mirror.run("promote")
    assert all(not row["notes"] for row in mirror.partitions().values()), mirror.partitions()
    check_records(source, target, load)
    writer = Writer(target, "plain")
    for partition in range(PARTITIONS):
        writer.write(b"own", partition=partition)
    written = sorted(load.plain.acknowledged + writer.finish())
    after = read_as_group(begin, target, lambda records: sum(value == b"own" for *_, value in records) == PARTITIONS)
    assert len(after) > PARTITIONS and sorted(before + after) == written


def create_topics(source):
    def created():
        topics = [{"name": name, "num_partitions": PARTITIONS, "replication_factor": len(source.nodes),
                   "configs": [{"name": key, "value": value} for key, value in configs.items()]} for name, configs in TOPICS.items()]
        answers = call(source.nodes[1], "create_topics", 3, topics=topics, timeout_ms=GUARD_S * 1000)["topics"]
        return all(answer["error_code"] in (0, 36) for answer in answers)  # 36: TOPIC_ALREADY_EXISTS

    wait_for(created, "the topics")


def source_settings(replicas):
    return {"offsets.topic.num.partitions": 3, "offsets.topic.replication.factor": replicas, "transaction.state.log.num.partitions": 3,
            "transaction.state.log.replication.factor": replicas, "transaction.state.log.min.isr": 1, "log.cleaner.backoff.ms": 200,
            "auto.create.topics.enable": "false"}


# ---- Kafka 4.4 ----

class GuardedNode(KafkaNode):
    """The test itself comes by PLAINTEXT as a super user, the mirror by SASL."""

    def configure(self, **settings):
        places = ("PLAINTEXT", self.port), ("SASL", SASL_PORT), ("CONTROLLER", CONTROLLER_PORT)
        return super().configure(
            listeners=",".join("%s://%s:%d" % (name, self.host, port) for name, port in places), sasl_enabled_mechanisms="SCRAM-SHA-512",
            authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer", super_users="User:ANONYMOUS",
            listener_security_protocol_map="PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            **{"listener.name.sasl.scram-sha-512.sasl.jaas.config": SCRAM + ";"}, **settings)


class GuardedKafka(KafkaCluster):
    node_class = GuardedNode


@pytest.fixture
def kafka(request):
    source = GuardedKafka(3, **source_settings(3), initial_broker_registration_timeout_ms=GUARD_S * 1000)
    try:
        with concurrent.futures.ThreadPoolExecutor() as pool:  # Each formats its disk first.
            list(pool.map(GuardedNode.start, source.nodes.values()))
        source.wait_ready()
        yield source
    finally:
        source.end(getattr(request.node, "failed", False))


def test_a_mirror_follows_kafka_under_load_while_nodes_are_killed(begin, kafka, clusters, load_on, tmp_path):
    target = clusters(auto_create_topics_enable="false", super_users="User:ANONYMOUS",
                      authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer")
    create_topics(kafka)
    kafka.cairn("user", "add", "mirror", "--mechanism", "SCRAM-SHA-512", text="secret\n")
    for rights in (("--topic", "*", "--operation", "Read", "--operation", "DescribeConfigs"), ("--group", "*", "--operation", "Describe"),
                   ("--cluster", "--operation", "Describe")):  # As docs/data/mirroring.md lists them.
        kafka.cairn("kafka-acls", "--add", "--allow-principal", "User:mirror", *rights)
    config = tmp_path / "source.properties"
    config.write_text('security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=%s username="mirror" password="secret";\n' % SCRAM)
    load = load_on(kafka)

    def faults():
        # The first is the only bootstrap server, and the second also copies the group offsets.
        victims = kafka.nodes[1], target.nodes[1]
        for cluster, victim in zip((kafka, target), victims, strict=True):
            assert any(leader(cluster, *place)[0] is victim for place in each_partition(*TOPICS))
            victim.kill()
        load.go_on()
        wait_until_followed(kafka, target)
        for victim in victims:
            victim.start()
        for cluster in kafka, target:
            cluster.wait_ready()
            for topic in TOPICS:
                cluster.wait_in_sync(topic)
            cluster.cairn("kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")

    move_in(begin, kafka, target, load, ("%s:%d" % (kafka.nodes[1].host, SASL_PORT), "--source-config", config), faults)
    assert "User:mirror" in target.cairn("kafka-acls", "--list", "--topic", "*")


# ---- Kafka 2.1 ----

OLD_JAVA = ["java", *FLAGS, "-cp", os.path.join(BUILT, "kafka21", "*")]


class OldNode(Node):
    def configure(self, **_):
        os.makedirs(self.directory, exist_ok=True)
        properties = {"broker.id": self.id, "listeners": "PLAINTEXT://" + self.address, "log.dirs": self.disks[0],
                      "zookeeper.connect": "%s:%d" % (self.host, ZOOKEEPER_PORT), "zookeeper.connection.timeout.ms": GUARD_S * 1000,
                      "group.initial.rebalance.delay.ms": 0, "log.cleaner.dedupe.buffer.size": 4 << 20, **self.cluster.settings}
        path = os.path.join(self.directory, "server.properties")
        with open(path, "w") as file:
            file.writelines("%s=%s\n" % item for item in properties.items())
        return [*OLD_JAVA, "kafka.Kafka", path]


class OldKafka(Cluster):
    node_class = OldNode


@pytest.fixture
def old_kafka(request, tmp_path):
    source = OldKafka(1, **source_settings(1))
    node, config = source.nodes[1], tmp_path / "zookeeper.properties"
    config.write_text("dataDir=%s\nclientPortAddress=%s\nclientPort=%d\nadmin.enableServer=false\n" % (tmp_path, node.host, ZOOKEEPER_PORT))
    with subprocess.Popen([*OLD_JAVA, "org.apache.zookeeper.server.ZooKeeperServerMain", config]) as zookeeper:
        try:
            wait_for(node.start().answers, "Kafka 2.1")
            yield source
        finally:
            source.end(getattr(request.node, "failed", False))
            zookeeper.kill()


def test_a_mirror_follows_kafka_2_1(begin, old_kafka, clusters, load_on):
    target = clusters(auto_create_topics_enable="false")
    create_topics(old_kafka)
    load = load_on(old_kafka)

    def faults():
        """New leaders compare their logs with the source's."""
        target.nodes[1].kill()
        load.go_on()
        wait_until_followed(old_kafka, target)
        target.nodes[1].start()
        target.wait_ready()

    move_in(begin, old_kafka, target, load, (old_kafka.bootstrap,), faults)
