"""`cairn import` of running clusters of Apache Kafka, while Java clients stay connected (java/Importing.java)."""
import glob
import os
import re
import subprocess

import pytest

from jvm import BUILT, FLAGS
from kafka_data import PARTITIONS, fill_new_groups, fill_security, fill_topics, fill_transactions, small, write
from only_long import ONLY_LONG
from referee import KafkaCluster, KafkaNode
from support.cluster import GUARD_S, wait_for
from support.exporting import run_export, target_of
from support.imported import (CONFIGS, USERS, Brokers, as_user, checksum, listeners, login, new_dir, records, run_import,
                              start_imported, state)
from transcript import TOOLS

pytestmark = ONLY_LONG
LIVE = {"live": 3, "live-txn": 1}  # The topics of Importing.java, and their partitions.


class CombinedNode(KafkaNode):
    def configure(self, **settings):
        return super().configure(**{**CONFIGS, **listeners(self), **settings})


class Kafka37Node(CombinedNode):
    def command(self, properties):
        java = ["java", *FLAGS, "-cp", ":".join(sorted(glob.glob(os.path.join(BUILT, "kafka37", "*.jar"))))]
        if not os.path.exists(self.disks[0]):
            subprocess.run([*java, "kafka.tools.StorageTool", "format", "--cluster-id", self.cluster.id, "--config", properties],
                           check=True, stdout=subprocess.DEVNULL)
        return [*java, "kafka.Kafka", properties]


@pytest.fixture
def cluster_class(request):
    return type("Kafka", (Brokers, KafkaCluster), {"node_class": request.param})


class Clients:
    """An idempotent producer, a transactional one, and a consumer for each group protocol."""

    def __init__(self, jvm, cluster, *protocols):
        self.cluster = cluster
        self.program = jvm.start("Importing", "stay", cluster.bootstrap, *protocols, text=None)

    def do(self, line):
        """Returns once more records have been produced and consumed too."""
        self.program.write(line + "\n")
        self.program.wait_for(lambda: line in self.program.out.splitlines(), line)

    def end(self):
        """The consumers have checked what they got; this checks what is stored."""
        self.program.write_end()
        count = int(self.program.wait().split()[-1])
        assert [(partition, offset, int(value)) for partition, offset, _, value in records(self.cluster, "live")] == \
            sorted((number % 3, number // 3, number) for number in range(count))


def stop_kafka(cluster):
    """The last combined node has no quorum for its controlled shutdown, so it is killed."""
    nodes = list(cluster.nodes.values())
    for node in nodes[:-1] or nodes:
        node.stop()
    if len(nodes) > 1:
        nodes[-1].kill()


def check_carried(cluster, before, token):
    for topic in "plain", "compacted", "txn", "__consumer_offsets":
        cluster.wait_in_sync(topic)
    assert state(cluster) == before
    assert "plain" in as_user(cluster, "alice", "topic", "list").stdout
    assert "TOPIC_AUTHORIZATION_FAILED" in as_user(cluster, "bob", "consume", "plain", "--count", "1").stderr
    assert "plain" in login(cluster, token["token"], token["password"], "SCRAM-SHA-512", "topic", "list", token=True).stdout


def committed(cluster):
    return [value for *_, value in records(cluster, "live-txn", "read_committed")]


@pytest.mark.parametrize("cluster_class", [CombinedNode], indirect=True)
def test_three_nodes_are_imported_and_exported_while_clients_stay_connected(jvm, clusters):
    cluster = clusters(3, **small(3))
    nodes, plan = cluster.nodes.values(), os.path.join(cluster.directory, "plan")
    fill_topics(cluster)
    token = fill_security(cluster)
    fill_new_groups(cluster, jvm.run)
    producer = fill_transactions(cluster, 900000)
    for name, count in LIVE.items():
        cluster.create(name, count)
    clients = Clients(jvm, cluster, "classic", "consumer")
    clients.do("begin on Kafka")
    before = state(cluster)
    assert "Kafka is running" in run_import(cluster.nodes[1], "--plan", plan, status=1)

    stop_kafka(cluster)
    sources = [node.disks[0] for node in nodes]
    unchanged = checksum(*sources)
    for node in nodes:
        run_import(node, "--plan", plan)
    for node in nodes:
        run_import(node, "--plan", plan, "--to", new_dir(node))
    for node in nodes:
        start_imported(node)
    cluster.wait_ready()
    check_carried(cluster, before, token)
    assert committed(cluster) == []
    clients.do("commit on Cairn")
    wait_for(lambda: committed(cluster) == ["begin on Kafka", "commit on Cairn"], "the commit")
    producer.commit_transaction(GUARD_S)
    wait_for(lambda: len(records(cluster, "txn", "read_committed")) == 8, "the commit")
    clients.do("begin on Cairn")
    before = state(cluster)

    for node in nodes:
        assert node.stop() == 0
    assert checksum(*sources) == unchanged
    for node in nodes:
        run_export(os.path.join(new_dir(node), "server.properties"), "--plan", plan + "-back")
    for node in nodes:
        run_export(os.path.join(new_dir(node), "server.properties"), "--plan", plan + "-back", "--to", target_of(node))
    for node in nodes:
        node.launch(node.command(os.path.join(target_of(node), "server.properties")))
    cluster.wait_ready()
    check_carried(cluster, before, token)
    clients.do("commit on Kafka")
    wait_for(lambda: committed(cluster)[2:] == ["begin on Cairn", "commit on Kafka"], "the commit")
    clients.end()


@pytest.mark.parametrize("cluster_class", [Kafka37Node], indirect=True)
def test_kafka_3_7_is_imported(jvm, clusters):
    """With Kafka's own tools: Cairn's commands send API versions that Kafka 3.7 does not have."""
    cluster = clusters(1, start=False, **{key: value for key, value in small(1).items() if not key.startswith("share")})
    node = cluster.nodes[1].start()

    def tool(name, *arguments):
        return jvm.run(TOOLS[name], "--bootstrap-server", cluster.bootstrap, *arguments)

    def described():
        text = "".join(tool(*command) for command in (
            ["kafka-acls", "--list"], ["kafka-configs", "--describe", "--entity-type", "users"],
            ["kafka-configs", "--describe", "--topic", "compacted"], ["kafka-consumer-groups", "--describe", "--group", "readers"]))
        return (sorted(re.sub(r"synonyms=.*", "", text).split()), re.findall(r"TopicId: (\S+)", tool("kafka-topics", "--describe", "--topic", "plain")),
                records(cluster, "plain"), records(cluster, "txn"), records(cluster, "txn", "read_committed"))

    wait_for(node.answers, "Kafka")
    for name, count in {**PARTITIONS, **LIVE}.items():
        tool("kafka-topics", "--create", "--topic", name, "--partitions", count, *["--config", "cleanup.policy=compact"] * (name == "compacted"))
    tool("kafka-configs", "--alter", "--topic", "plain", "--add-config", "message.downconversion.enable=false")
    for config in "%s=[password=%s]" % USERS["alice"], "producer_byte_rate=1000000":
        tool("kafka-configs", "--alter", "--user", "alice", "--add-config", config)
    tool("kafka-acls", "--add", "--allow-principal", "User:alice", "--operation", "Describe", "--topic", "plain")
    write(cluster, "plain", ["plain %d" % n for n in range(30)])
    tool("kafka-console-consumer", "--topic", "plain", "--group", "readers", "--from-beginning", "--max-messages", 30)
    producer = fill_transactions(cluster, 900000)
    clients = Clients(jvm, cluster, "classic")
    clients.do("begin on Kafka")
    before = described()
    assert {"User:alice,", "producer_byte_rate=1000000.0", "cleanup.policy=compact", "readers"} <= {word.replace("(principal=", "") for word in before[0]}

    stop_kafka(cluster)
    unchanged = checksum(node.disks[0])
    said = run_import(node, "--to", new_dir(node))
    assert "the defaults of Kafka 4" in said and "message.downconversion.enable of topic plain is not carried" in said
    start_imported(node)
    cluster.wait_ready()
    assert described() == before
    assert "plain" in as_user(cluster, "alice", "topic", "list").stdout
    clients.do("commit on Cairn")
    cluster.cairn("kafka-features", "upgrade", "--release-version", "4.3")
    clients.do("begin after the upgrade")
    clients.do("commit after the upgrade")
    wait_for(lambda: len(committed(cluster)) == 4, "the commits")
    producer.abort_transaction(GUARD_S)
    clients.end()
    assert node.stop() == 0
    assert checksum(node.disks[0]) == unchanged

    node.start()  # The way back: Kafka has what it had.
    wait_for(node.answers, "Kafka")
    assert described() == before
