"""Kafka's command-line tools against three brokers: they print what they print on Apache Kafka (transcript.py)."""
import json
import os
import re
import struct
import subprocess
import threading
import time

import pytest

from jvm import java
from support.clients import Writer, kcat, read_all
from support.cluster import CAIRN, GUARD_S, wait_for
from support.interop_tools import file_of
from transcript import RECORD, TOOLS, Transcript


def create(on, topic, assignment="1:2:3", **config):
    options = [word for name, value in config.items() for word in ("--config", "%s=%s" % (name.replace("_", "."), value))]
    on.ask("kafka-topics", "--create", "--topic", topic, "--replica-assignment", assignment, *options)


def test_topics(on):
    topics = ["kafka-topics", "--create", "--topic"]
    on.tool(*topics, "a", "--replica-assignment", "1:2:3,2:3:1,3:1:2", "--config", "retention.ms=86400000")
    on.tool(*topics, "a", "--partitions", 1)
    on.tool(*topics, "a", "--if-not-exists")
    on.tool(*topics, "many", "--replication-factor", 4)
    on.tool(*topics, "odd", "--config", "retention.ms=soon")
    on.tool(*topics, "odd", "--config", "no.such.thing=1")
    on.tool(*topics, "not/legal")
    on.tool(*topics, "b.c", "--replica-assignment", "2:1")
    on.tool(*topics, "b_c", "--replica-assignment", "2:1")
    on.tool("kafka-topics", "--describe", "--topic", "a")
    on.tool("kafka-topics", "--describe", "--under-replicated-partitions")
    on.tool("kafka-topics", "--describe", "--topics-with-overrides")
    on.tool("kafka-topics", "--alter", "--topic", "b.c", "--partitions", 2, "--replica-assignment", "2:1,1:2")
    on.tool("kafka-topics", "--alter", "--topic", "a", "--partitions", 2)
    on.tool("kafka-topics", "--alter", "--topic", "a", "--partitions", 3)
    on.tool("kafka-topics", "--describe", "--topic", "b.c")
    on.tool("kafka-topics", "--list")
    on.tool("kafka-topics", "--delete", "--topic", "a")
    on.tool("kafka-topics", "--delete", "--topic", "a")
    on.tool("kafka-topics", "--describe", "--topic", "a")
    on.tool("kafka-topics", "--delete", "--topic", "b.c")
    on.tool("kafka-topics", "--list", "--exclude-internal")
    on.check("topics")


def test_topic_configs(on):
    create(on, "configs")
    topic = ["--entity-type", "topics", "--entity-name", "configs"]
    for change in (["--add-config", "retention.ms=1000,cleanup.policy=[compact,delete]"], ["--delete-config", "retention.ms"],
                   ["--add-config", "no.such.thing=1"], ["--add-config", "cleanup.policy=burn"], ["--delete-config", "retention.ms"]):
        on.tool("kafka-configs", "--alter", *topic, *change)
        on.tool("kafka-configs", "--describe", *topic)
    on.tool("kafka-configs", "--describe", *topic, "--all", sort=True)
    on.tool("kafka-configs", "--describe", "--entity-type", "topics", "--entity-name", "none")
    on.check("topic-configs")


def test_broker_configs(on):
    first, default = ["--entity-type", "brokers", "--entity-name", 1], ["--entity-type", "brokers", "--entity-default"]
    on.tool("kafka-configs", "--alter", *first, "--add-config", "log.retention.ms=2000")
    on.tool("kafka-configs", "--alter", *default, "--add-config", "log.retention.ms=3000")
    on.tool("kafka-configs", "--alter", *first, "--add-config", "process.roles=none")
    on.tool("kafka-configs", "--describe", *first)
    on.tool("kafka-configs", "--describe", *default)
    on.tool("kafka-configs", "--alter", *first, "--delete-config", "log.retention.ms")
    on.tool("kafka-configs", "--alter", *default, "--delete-config", "log.retention.ms")
    on.tool("kafka-configs", "--describe", *first)
    on.check("broker-configs")


def test_console(on):
    """Records with keys, headers and times go in and come out."""
    create(on, "console", "1:2:3,2:3:1")
    on.tool("kafka-console-producer", "--topic", "console", "--reader-property", "parse.key=true", "--reader-property", "key.separator=:",
            "--reader-property", "parse.headers=true", text="h:1,i:2\tk:one\nh:3\tk:two\nh:4\tl:three\n")
    show = [word for what in ("key", "headers", "partition", "offset") for word in ("--formatter-property", "print.%s=true" % what)]
    on.tool("kafka-console-consumer", "--topic", "console", "--from-beginning", "--max-messages", 3, *show)
    on.tool("kafka-console-consumer", "--topic", "console", "--partition", 1, "--offset", "earliest", "--timeout-ms", 1000)
    on.ask("kafka-console-producer", "--topic", "console", "--reader-property", "parse.key=true", "--reader-property", "key.separator=:",
           text="k:later\n")
    for time in (-1, -2, -3, -4, -5, 0):
        on.tool("kafka-get-offsets", "--topic", "console", "--time", time)
    on.tool("kafka-get-offsets", "--topic-partitions", "console:1,none:0")
    on.check("console")


def test_console_settings(on):
    create(on, "fractions")
    writer = Writer(on.cluster, "fractions")
    for number in 0.1, -2, 1e7, 1.5e-5, float("nan"):
        writer.write(struct.pack(">d", number), key=struct.pack(">f", number))
    writer.finish()
    read = ["kafka-console-consumer", "--topic", "fractions", "--from-beginning", "--formatter-property", "print.key=true",
            "--key-deserializer", "org.apache.kafka.common.serialization.FloatDeserializer",
            "--value-deserializer", "org.apache.kafka.common.serialization.DoubleDeserializer"]
    for protocol in "classic", "consumer":
        for count, commits in (2, "true"), (1, "false"), (3, "true"):
            on.tool(*read, "--group", "fractions", "--max-messages", count, "--command-property", "group.protocol=" + protocol,
                    "--command-property", "enable.auto.commit=" + commits)
        assert ["fractions", protocol.title(), "consumer"] in map(str.split, on.ask("kafka-groups", "--list").splitlines())
        on.ask("kafka-consumer-groups", "--delete", "--group", "fractions")
    on.check("console-settings")


def test_client_metrics(on):
    metrics = "kafka-client-metrics"
    on.tool(metrics, "--list")
    on.tool(metrics, "--alter", "--name", "slow", "--metrics", "org.apache.kafka.producer.,org.apache.kafka.consumer.coordinator.rebalance.latency.max",
            "--interval", 60000, "--match", "client_id=app-.*,client_software_name=apache-kafka-java")
    on.tool(metrics, "--alter", "--name", "all", "--metrics", "*")
    on.tool(metrics, "--alter", "--name", "bad", "--interval", 5)
    on.tool(metrics, "--alter", "--name", "bad", "--match", "nobody=x")
    on.tool(metrics, "--alter", "--name", "bad", "--match", "client_id=(")
    on.tool(metrics, "--list", sort=True)
    on.tool(metrics, "--describe", "--name", "slow", sort=True)
    on.tool(metrics, "--describe", "--name", "none")
    on.tool(metrics, "--describe", sort=True)
    on.tool("kafka-configs", "--describe", "--entity-type", "client-metrics", "--entity-name", "all")
    on.tool("kafka-configs", "--alter", "--entity-type", "client-metrics", "--entity-name", "all", "--add-config", "interval.ms=1000")
    on.tool("kafka-configs", "--alter", "--entity-type", "client-metrics", "--entity-name", "all", "--add-config", "made.up=1")
    on.tool("kafka-configs", "--describe", "--entity-type", "client-metrics", sort=True)
    on.tool(metrics, "--delete", "--name", "slow")
    on.tool(metrics, "--delete", "--name", "slow")
    on.tool(metrics, "--list")
    on.check("client-metrics")


@pytest.mark.skipif(RECORD, reason="the loggers are Cairn's own")
def test_log_levels_change_in_a_running_broker(on):
    loggers = ["kafka-configs", "--entity-type", "broker-loggers", "--entity-name", 2]
    node = on.cluster.nodes[2]

    def levels():
        return dict(re.findall(r"^ *(\S+)=([A-Z]+) ", on.ask(*loggers, "--describe"), re.MULTILINE))

    assert levels()["raft"] == levels()["root"] == "INFO" and "level=debug" not in node.log()
    on.ask(*loggers, "--alter", "--add-config", "raft=DEBUG,storage=ERROR")
    assert (levels()["raft"], levels()["storage"], levels()["replica"]) == ("DEBUG", "ERROR", "INFO")
    on.ask(*loggers, "--alter", "--delete-config", "raft")
    on.ask(*loggers, "--alter", "--add-config", "root=WARN")
    assert (levels()["raft"], levels()["storage"], levels()["replica"]) == ("WARN", "ERROR", "WARN")
    for wrong in "made.up=INFO", "raft=LOUD":
        on.ask(*loggers, "--alter", "--add-config", wrong, status=1)
    on.ask(*loggers, "--alter", "--add-config", "root=INFO")
    on.ask(*loggers, "--alter", "--delete-config", "storage")
    assert set(levels().values()) == {"INFO"}


def test_descriptions_come_in_pages(on):
    for topic in "page-a", "page-b", "page-c":
        create(on, topic, "1:2:3,2:3:1,3:1:2")
    describe = ["kafka-topics", "--describe", "--topic", "page-.*"]
    whole = on.ask(*describe)
    assert whole.count("Partition: ") == 9
    for limit in 1, 2, 3, 7, 9:
        assert on.ask(*describe, "--partition-size-limit-per-response", limit) == whole


def test_records_are_deleted(on):
    create(on, "old", "1:2:3,2:3:1")
    for partition in 0, 1:
        kcat(on.cluster, "-P", "-t", "old", "-p", partition, "-X", "acks=all", text="x\n" * 20)
    path = file_of(on, "old.json", {"partitions": [{"topic": "old", "partition": 0, "offset": 5}, {"topic": "old", "partition": 1, "offset": -1}],
                                    "version": 1})
    on.tool("kafka-delete-records", "--offset-json-file", path, sort=True)
    on.tool("kafka-get-offsets", "--topic", "old", "--time", "earliest")
    path = file_of(on, "old.json", {"partitions": [{"topic": "old", "partition": 0, "offset": 5000}], "version": 1})
    on.tool("kafka-delete-records", "--offset-json-file", path)
    on.check("delete-records")


def test_partitions_move(on):
    create(on, "moving", "1:2,2:1")
    kcat(on.cluster, "-P", "-t", "moving", "-X", "acks=all", text="x\n" * 100)
    plan = file_of(on, "plan.json", {"version": 1, "partitions": [{"topic": "moving", "partition": 0, "replicas": [3, 1]},
                                                                  {"topic": "moving", "partition": 1, "replicas": [2, 3]}]})
    on.tool("kafka-reassign-partitions", "--reassignment-json-file", plan, "--execute")
    wait_for(lambda: "still in progress" not in on.ask("kafka-reassign-partitions", "--reassignment-json-file", plan, "--verify", "--preserve-throttles"),
             "the move")
    on.tool("kafka-reassign-partitions", "--reassignment-json-file", plan, "--verify")
    on.tool("kafka-reassign-partitions", "--list")
    on.tool("kafka-reassign-partitions", "--reassignment-json-file", plan, "--cancel")
    wrong = file_of(on, "wrong.json", {"version": 1, "partitions": [{"topic": "moving", "partition": 0, "replicas": [3, 9]}]})
    on.tool("kafka-reassign-partitions", "--reassignment-json-file", wrong, "--execute")
    on.tool("kafka-topics", "--describe", "--topic", "moving")
    on.check("reassign-partitions")


def test_a_throttled_move_keeps_to_its_rate(on):
    """The tool sets the throttles, and takes them away when it sees that all is done."""
    megabyte = 1000 * 1000
    create(on, "heavy", "1,2")
    # Java avoids a slow broker, whose partition might then be small enough to move with its first fetch.
    on.ask("kafka-producer-perf-test", "--topic", "heavy", "--num-records", 20000, "--record-size", 1000, "--throughput", -1,
           "--command-property", "partitioner.adaptive.partitioning.enable=false")
    plan = file_of(on, "heavy.json", {"version": 1, "partitions": [{"topic": "heavy", "partition": 0, "replicas": [3]},
                                                                   {"topic": "heavy", "partition": 1, "replicas": [3]}]})
    move = ["kafka-reassign-partitions", "--reassignment-json-file", plan]
    on.tool(*move, "--execute", "--throttle", 20000)  # It would take a quarter of an hour.
    on.tool("kafka-configs", "--describe", "--entity-type", "brokers", "--entity-name", 3, sort=True)
    on.tool("kafka-configs", "--describe", "--entity-type", "topics", "--entity-name", "heavy", sort=True)
    begin = time.monotonic()
    on.tool(*move, "--execute", "--throttle", 4 * megabyte, "--additional")  # Changes the rate.
    assert "follower.replication.throttled.replicas=0:3,1:3 " in on.ask("kafka-configs", "--describe", "--entity-type", "topics", "--entity-name", "heavy")
    wait_for(lambda: "still in progress" not in on.ask(*move, "--verify", "--preserve-throttles"), "the move")
    took = time.monotonic() - begin
    assert took > 2, took
    on.tool(*move, "--verify")
    on.tool("kafka-configs", "--describe", "--entity-type", "brokers", "--entity-name", 3)
    on.tool("kafka-configs", "--describe", "--entity-type", "topics", "--entity-name", "heavy")
    on.check("throttled-move")


def test_quotas(on):
    clients, users = ["--entity-type", "clients", "--entity-name", "c"], ["--entity-type", "users", "--entity-name", "u"]
    default, ip = ["--entity-type", "clients", "--entity-default"], ["--entity-type", "ips", "--entity-name", "10.0.0.1"]
    for entity, change in ((clients, "producer_byte_rate=1000,consumer_byte_rate=2000.5"), (users, "request_percentage=50"), (default, "controller_mutation_rate=5"),
                           ([*users, *clients], "producer_byte_rate=7"), (ip, "connection_creation_rate=9"),
                           (ip, "producer_byte_rate=9"), (clients, "connection_creation_rate=9"), (clients, "no_such_rate=9"), (clients, "producer_byte_rate=-1")):
        on.tool("kafka-configs", "--alter", *entity, "--add-config", change)
        on.tool("kafka-configs", "--describe", *entity)
    on.tool("kafka-configs", "--describe", "--entity-type", "clients", sort=True)
    for entity, key in (clients, "producer_byte_rate,consumer_byte_rate"), (users, "request_percentage"), (default, "controller_mutation_rate"), ([*users, *clients], "producer_byte_rate"), (ip, "connection_creation_rate"):
        on.tool("kafka-configs", "--alter", *entity, "--delete-config", key)
    on.tool("kafka-configs", "--describe", "--entity-type", "clients")
    on.check("quotas")


def test_leaders_are_elected(on):
    create(on, "led", "1:2:3,2:3:1")
    on.tool("kafka-leader-election", "--election-type", "preferred", "--topic", "led", "--partition", 0)
    on.tool("kafka-leader-election", "--election-type", "unclean", "--topic", "led", "--partition", 1)
    on.tool("kafka-leader-election", "--election-type", "preferred", "--topic", "none", "--partition", 1)
    on.check("leader-election")


def test_log_dirs(on):
    create(on, "sized", "1:2:3")
    on.ask("kafka-console-producer", "--topic", "sized", text="one\n")
    on.tool("kafka-log-dirs", "--describe", "--topic-list", "sized")
    on.tool("kafka-log-dirs", "--describe", "--topic-list", "none", "--broker-list", "1")
    on.check("log-dirs")


def test_the_cluster_describes_itself(on):
    on.tool("kafka-cluster", "cluster-id")
    on.tool("kafka-cluster", "list-endpoints")
    on.tool("kafka-cluster", "unregister", "--id", 9)
    on.tool("kafka-cluster", "unregister-controller", "--id", 9)
    on.tool("kafka-features", "upgrade", "--feature", "transaction.version=9")
    on.tool("kafka-features", "downgrade", "--feature", "transaction.version=1", "--dry-run")
    on.check("cluster")
    levels = dict(re.findall(r"Feature: (\S+).*FinalizedVersionLevel: (\S+)", on.ask("kafka-features", "describe")))
    assert levels["transaction.version"] == "2" and levels["metadata.version"] == "4.4-IV2", levels
    status = dict(line.split(":", 1) for line in on.ask("kafka-metadata-quorum", "describe", "--status").splitlines())
    assert [voter["id"] for voter in json.loads(status["CurrentVoters"])] == [1, 2, 3] and int(status["MaxFollowerLag"]) >= 0
    rows = [line.split() for line in on.ask("kafka-metadata-quorum", "describe", "--replication").splitlines()]
    assert sorted(row[0] for row in rows[1:]) == ["1", "2", "3"] and sorted(row[-1] for row in rows[1:]) == ["Follower", "Follower", "Leader"]


def name_ids(on):
    """Ids are drawn by lot. Those that stand on the nodes' disks get names, so a wrong one still shows."""
    for node in on.cluster.nodes.values():
        with open(os.path.join(node.disks[0], "meta.properties")) as file:
            ids = dict(re.findall(r"(?m)^(\w+)\.id=(.+)$", file.read()))
        on.lines = [line.replace(ids["cluster"], "CLUSTER").replace(ids["directory"], "DIRECTORY%d" % node.id) for line in on.lines]


def test_the_quorum_describes_itself(on):
    def all_are_heard():
        """A leader that is new says -1 of those who have not fetched from it yet."""
        on.lines = []
        numbers = [r"(?<=^LeaderId: )[123]$", *(r"(?<=^%s: )\d+$" % name for name in ("LeaderEpoch", "HighWatermark", "MaxFollowerLag", "MaxFollowerLagTimeMs"))]
        said = on.tool("kafka-metadata-quorum", "describe", "--status", hide=numbers)
        said += on.tool("kafka-metadata-quorum", "describe", "--replication")
        return not re.search(r"\s-\d+\s", said)

    wait_for(all_are_heard, "a leader who has heard of all")
    name_ids(on)
    # Any may lead, so a row loses the number of its node, unless it has another's directory.
    rows = [(r"^([123]) DIRECTORY\1 \d+ \d+ ", "# DIRECTORY# # # "), (r"^[123] (A{22}) \d+ \d+ ", r"# \1 # # ")]
    for pattern, instead in rows:
        on.lines = [re.sub(pattern, instead, line) for line in on.lines]
    on.check("metadata-quorum")


def test_versions_of_apis(on):
    on.tool("kafka-broker-api-versions")
    # Kafka's tool takes the brokers in any order.
    on.lines[1:] = "".join(sorted(re.split(r"(?m)^(?=host\d)", "\n".join(on.lines[1:]) + "\n"))).splitlines()
    on.check("broker-api-versions")
    assert [on.plain(line) for line in on.ask("kafka-cluster", "api-versions").splitlines()] == on.lines[1:]


def test_storage_is_described(on):
    """The directory of a running node, one that is empty, and one that is not there."""
    empty = os.path.join(on.cluster.directory, "empty")
    os.mkdir(empty)
    for directory in on.cluster.nodes[1].disks[0], empty, os.path.join(on.cluster.directory, "none"):
        path = file_of(on, "info.properties", "node.id=1\nprocess.roles=broker,controller\ncontroller.listener.names=CONTROLLER\n"
                       "listeners=PLAINTEXT://:1,CONTROLLER://:2\ncontroller.quorum.voters=1@localhost:2\nlog.dirs=%s\n" % directory)
        on.tool("kafka-storage", "info", "--config", path, bootstrap=False)
    name_ids(on)
    on.check("storage")


def test_features(jvm, cluster):
    on = Transcript(jvm, cluster)
    hide = [r"(?<=Epoch: )\d+", r"(?<=Local controller )\d"]

    def change(how, *arguments):
        words = [word for argument in arguments for word in (("--feature", argument) if argument[0] != "-" else (argument,))]
        on.tool("kafka-features", how, *words, hide=hide)

    def describe():
        on.tool("kafka-features", "describe", hide=hide)

    on.ask("kafka-features", "upgrade", "--feature", "kraft.version=1")  # Kafka starts a quorum with a fixed list of voters at 0.
    describe()
    for level in 33, 32, 31, 30, 25, 7, 6, 34, 0:
        change("downgrade", "metadata.version=%d" % level, "--dry-run")
    change("downgrade", "metadata.version=25", "--dry-run", "--unsafe")
    change("upgrade", "metadata.version=32", "--dry-run")
    change("upgrade", "metadata.version=33", "--dry-run")
    change("downgrade", "transaction.version=1")
    change("downgrade", "transaction.version=2")
    describe()
    change("upgrade", "transaction.version=2")
    change("upgrade", "transaction.version=3", "--dry-run")
    change("upgrade", "transaction.version=2", "group.version=9")
    change("downgrade", "transaction.version=1", "group.version=9")
    for feature in "transaction.version", "group.version", "eligible.leader.replicas.version", "kraft.version", "metadata.version", "made.up":
        change("disable", feature, "--dry-run")
        change("disable", feature)
    change("upgrade", "made.up=1", "--dry-run")
    describe()
    change("upgrade", "transaction.version=2", "group.version=1", "eligible.leader.replicas.version=1")
    describe()
    on.check("features")


@pytest.mark.skipif(RECORD, reason="needs no referee")
def test_a_cluster_begins_with_the_levels_of_its_format(jvm, clusters):
    cluster = clusters(start=False)
    on = Transcript(jvm, cluster)
    for node in cluster.nodes.values():
        os.makedirs(node.directory)
        path = os.path.join(node.directory, "format.properties")
        with open(path, "w") as file:
            file.write("node.id=%d\nprocess.roles=broker,controller\ncontroller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://:1,CONTROLLER://:2\n"
                       "controller.quorum.voters=1@a:1,2@b:1,3@c:1\nlog.dirs=%s\n" % (node.id, node.disks[0]))
        on.ask("kafka-storage", "format", "--cluster-id", "AAAAAAAAAAAAAAAAAAAAAQ", "--release-version", "4.0-IV3", "--config", path, bootstrap=False)
    cluster.start()

    def levels():
        return dict(re.findall(r"Feature: (\S+).*FinalizedVersionLevel: (\S+)", on.ask("kafka-features", "describe")))

    first = {"metadata.version": "4.0-IV3", "kraft.version": "1", "transaction.version": "2", "group.version": "1", "eligible.leader.replicas.version": "0",
             "share.version": "0", "streams.version": "0", "cairn.version": "9"}
    assert levels() == first
    cluster.cairn("config", "set", "cordoned.log.dirs=*", "--broker", 1, status=1)
    on.ask("kafka-features", "upgrade", "--feature", "metadata.version=30", "--feature", "eligible.leader.replicas.version=1")
    assert levels() == {**first, "metadata.version": "4.3-IV0", "eligible.leader.replicas.version": "1"}
    cluster.cairn("config", "set", "cordoned.log.dirs=*", "--broker", 1)

    create(on, "t")
    on.ask("kafka-features", "disable", "--feature", "group.version")
    consumer = on.start("kafka-console-consumer", "--topic", "t", "--consumer-property", "group.protocol=consumer")
    consumer.wait(None)
    assert "UnsupportedVersionException" in consumer.err, consumer.err


def test_groups(on):
    create(on, "read", "1:2:3")
    groups, coordinator = ["kafka-consumer-groups", "--group", "readers"], [r"host\d:9092 \(\d\)"]
    kcat(on.cluster, "-P", "-t", "read", "-X", "acks=all", text="x\n" * 10)
    # Ours is a member by the newer protocol, which the tools describe in other words.
    on.ask("kafka-console-consumer", "--topic", "read", "--group", "readers", "--from-beginning", "--max-messages", 10, stock=True)
    on.tool(*groups, "--describe")
    on.tool(*groups, "--describe", "--state", hide=coordinator)
    on.tool(*groups, "--describe", "--members")
    for reset in (["--to-earliest"], ["--to-latest"], ["--to-offset", 4], ["--shift-by", -2], ["--to-current"], ["--to-offset", 90],
                  ["--by-duration", "PT0S"], ["--to-datetime", "2020-01-01T00:00:00.000"]):
        on.tool(*groups, "--reset-offsets", "--topic", "read", *reset, "--execute")
    on.tool(*groups, "--reset-offsets", "--all-topics", "--to-earliest", "--export", "--dry-run")
    # What it reads it does not commit, or the lag would change after a while.
    consumer = on.start("kafka-console-consumer", "--topic", "read", "--group", "readers", "--command-property", "enable.auto.commit=false", stock=True)
    wait_for(lambda: "Stable" in on.ask(*groups, "--describe", "--state"), "a member")
    on.tool(*groups, "--describe")
    on.tool(*groups, "--describe", "--members", "--verbose")
    on.tool(*groups, "--describe", "--state", hide=coordinator)
    on.tool(*groups, "--reset-offsets", "--topic", "read", "--to-earliest", "--execute")
    on.tool(*groups, "--delete")
    on.tool(*groups, "--delete-offsets", "--topic", "read")
    on.tool("kafka-consumer-groups", "--list", "--state")
    on.tool("kafka-groups", "--list")
    consumer.stop()
    consumer.wait()
    on.tool("kafka-consumer-groups", "--list", "--state", "Empty")
    on.tool(*groups, "--delete-offsets", "--topic", "read")
    on.tool(*groups, "--describe")
    on.tool(*groups, "--delete")
    on.tool(*groups, "--describe")
    on.tool(*groups, "--delete")
    on.tool("kafka-groups", "--list")
    on.check("groups")


def test_transactions(on):
    create(on, "txn", "1:2:3")
    transactions, moving = "kafka-transactions", [r"^\d+(?= \d+ -?\d+ \d+ TIME)", r"(?<=^txn )\d \d+", r"^\d txn \d+", r"(?<=TIME )\d+(?= txn)"]
    open_one = on.jvm.start("Clients", "open", on.cluster.bootstrap, "txn", 15 * 60 * 1000)
    open_one.wait_for(lambda: "open" in open_one.out, "an open transaction")
    on.tool(transactions, "list", hide=moving)
    for pattern in "t.*", "x", "":
        on.tool(transactions, "list", "--transactional-id-pattern", pattern, hide=moving)
    on.tool(transactions, "list", "--transactional-id-pattern", "(", hide=[r"(?<=sent to broker )\d"])
    on.tool(transactions, "list", "--duration-filter", 3600000, hide=moving)
    on.tool(transactions, "describe", "--transactional-id", "txn", hide=moving)
    on.tool(transactions, "describe", "--transactional-id", "none")
    on.tool(transactions, "describe-producers", "--topic", "txn", "--partition", 0, hide=moving)
    on.tool(transactions, "find-hanging", "--topic", "txn", "--max-transaction-timeout", 15)
    on.tool(transactions, "abort", "--topic", "txn", "--partition", 0, "--start-offset", 0)
    on.tool(transactions, "describe-producers", "--topic", "txn", "--partition", 0, hide=moving)
    on.tool(transactions, "forceTerminateTransaction", "--transactionalId", "txn")
    on.tool(transactions, "describe", "--transactional-id", "txn", hide=moving)
    open_one.stop()
    open_one.wait(None)
    on.check("transactions")


def test_a_hanging_transaction_is_found_and_ended(jvm, cluster, tools):
    """What its coordinator knew is gone, so nobody else would ever end it, and readers of committed data wait behind it."""
    on = Transcript(jvm, cluster, tools == "ours")
    create(on, "txn", "1:2:3")
    open_one = jvm.start("Clients", "open", cluster.bootstrap, "txn", 15 * 60 * 1000)
    open_one.wait_for(lambda: "open" in open_one.out, "an open transaction")
    kcat(cluster, "-P", "-t", "txn", "-X", "acks=all", text="behind\n")
    transactions = "kafka-transactions"
    find = [transactions, "find-hanging", "--topic", "txn", "--max-transaction-timeout", 0]
    on.tool(*find)
    on.ask("kafka-topics", "--delete", "--topic", "__transaction_state")
    wait_for(lambda: "Ongoing" not in on.ask(transactions, "list"), "the coordinator to forget it")
    on.tool(*find, hide=[r"(?<=^txn 0 )\d+", r"(?<=TIME )\d+$"])
    assert not read_all(cluster, "txn", isolation_level="read_committed")[0]
    on.tool(transactions, "abort", "--topic", "txn", "--partition", 0, "--start-offset", 0)
    on.tool(*find)
    assert [value for _, value in read_all(cluster, "txn", isolation_level="read_committed")[0]] == [b"behind"]
    open_one.stop()
    open_one.wait(None)
    on.check("hanging-transaction")


def test_segments_are_read_by_dump_log(on):
    create(on, "dumped", "1:2:3")
    on.ask("kafka-console-producer", "--topic", "dumped", "--reader-property", "parse.key=true", "--reader-property", "key.separator=:",
           text="k:one\nk:two\n")
    on.jvm.run("Clients", "commit", on.cluster.bootstrap, "dumped")
    wait_for(lambda: on.ask("kafka-get-offsets", "--topic", "dumped").strip() == "dumped:0:4", "the marker")
    segment = os.path.join(on.cluster.nodes[1].directory, "data/dumped-0/00000000000000000000")
    # Epochs begin above those of topics that were deleted before, by which old clients know that this is another one.
    numbers = [r"(?<=%s: )\d+" % name for name in ("producerId", "crc", "partitionLeaderEpoch", "coordinatorEpoch")]
    on.tool("kafka-dump-log", "--files", segment + ".log", "--print-data-log", bootstrap=False, hide=numbers)
    create(on, "rolled", "1:2:3", segment_bytes=1 << 20)
    on.ask("kafka-producer-perf-test", "--topic", "rolled", "--num-records", 2000, "--record-size", 1000, "--throughput", -1)
    segment = segment.replace("dumped", "rolled")
    for index in ".index", ".timeindex":
        on.tool("kafka-dump-log", "--files", segment + index, "--verify-index-only", bootstrap=False)
    on.check("dump-log")


def test_load_generators(on):
    create(on, "load", "1:2:3,2:3:1,3:1:2")
    load = ["kafka-producer-perf-test", "--topic", "load", "--record-size", 100, "--throughput", -1, "--reporting-interval", 1000000]
    said = on.ask(*load, "--num-records", 20000)
    assert said.startswith("20000 records sent, "), said
    said = on.ask(*load, "--num-records", 2000, "--transactional-id", "perf", "--transaction-duration-ms", 50)
    assert said.startswith("2000 records sent, "), said
    said = on.ask("kafka-consumer-perf-test", "--topic", "load", "--num-records", 22000, "--hide-header", "--timeout", GUARD_S * 1000)
    assert int(said.split(", ")[4]) == 22000, said
    said = on.ask("kafka-e2e-latency", "--topic", "load", "--num-records", 200, "--producer-acks", "all", "--record-size", 100)
    assert [line.split(" ")[0] for line in said.splitlines()[1:]] == ["Avg", "Percentiles:"], said


def test_what_load_generators_print(on):
    """All but times and rates."""
    create(on, "measured")
    write = ["kafka-producer-perf-test", "--topic", "measured", "--num-records", 100, "--throughput", 1000, "--reporting-interval", 1000000]
    for how in (["--record-size", 1000], ["--payload-monotonic", "--warmup-records", 40],
                ["--payload-file", file_of(on, "payloads", "ab;cd;ef"), "--payload-delimiter", ";"]):
        on.tool(*write, *how, hide=[r"[\d.]+(?= records/sec| MB/sec| ms)"])
    read = ["kafka-consumer-perf-test", "--topic", "measured", "--timeout", GUARD_S * 1000]
    measured = [r"\d{4}-\d\d-\d\d( \d\d:\d\d:\d\d:\d{3})?", r"[^ ]+(?=, 300,)", r"(?<=, 300, )([^ ]+, ){4}[^ ]+$"]
    on.tool(*read, "--num-records", 300, hide=measured)
    on.tool(*read, "--messages", 300, "--hide-header", "--date-format", "yyyy-MM-dd", hide=measured)
    on.tool(*read, "--num-records", 300, "--show-detailed-stats", "--reporting-interval", 1000000)
    on.tool("kafka-e2e-latency", "--topic", "measured", "--num-records", 20, "--producer-acks", "all", "--record-size", 100,
            hide=[r"(?<=^0 )[\d.]+$", r"\d+\.\d{4}(?= ms)", r"(?<== )\d+"])
    on.check("load-generators")


def test_replica_verification(on):
    create(on, "verified")
    on.ask("kafka-console-producer", "--topic", "verified", text="a\nb\nc\n")
    name, words = "kafka-replica-verification", ["--broker-list", on.cluster.bootstrap, "--topics-include", "verif.*", "--time", "-2",
                                                 "--max-wait-ms", "50", "--report-interval-ms", "100"]
    # Its threads go on when its main() has ended, so it needs a JVM of its own.
    process = subprocess.Popen([CAIRN, name, *words], stdout=subprocess.PIPE, text=True) if on.ours else java(TOOLS[name], *words)
    guard, lines = threading.Timer(GUARD_S, process.kill), []
    guard.start()
    try:
        while lines[-1:] != ["max lag is 0 for partition verified-0 at offset 3 among 1 partitions"]:
            line = re.fullmatch(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}: (.*)\n", process.stdout.readline())
            assert line, lines[-3:]
            lines.append(line[1])
    finally:
        guard.cancel()
        process.kill()
        process.wait()
    assert [line for line in lines if not line.startswith("max lag is ")] == ["verification process is started"]
    # How many reports come before it has caught up is a matter of time.
    on.lines = [on.plain("$ " + " ".join([name, *words])), *(line for line in lines[:-1] if not line.startswith("max lag is ")), lines[-1]]
    on.check("replica-verification")
