"""`cairn rebalance`: brokers come and go while clients write, and each ends with its share."""
import os
import signal
import subprocess
import threading

from support.clients import Writer, check_complete
from support.cluster import CAIRN, PATIENT
from support.joining import join

THROTTLES = {"leader.replication.throttled.replicas", "follower.replication.throttled.replicas",
             "leader.replication.throttled.rate", "follower.replication.throttled.rate"}


def held(cluster, topics):
    """How many replicas each broker has, and how many partitions it leads."""
    rows = cluster.ask("topic", "describe", *topics)
    assert all(row["leader"] == row["replicas"][0] and len(set(row["replicas"])) == 3 for row in rows), rows
    return ({number: sum(number in row["replicas"] for row in rows) for number in cluster.nodes},
            {number: sum(row["leader"] == number for row in rows) for number in cluster.nodes})


def throttled(cluster, topics):
    owners = [("--topic", topic) for topic in topics] + [("--broker", number) for number in cluster.nodes]
    return {row["name"] for owner in owners for row in cluster.ask("config", "list", *owner)} & THROTTLES


def test_a_broker_joins_and_another_goes_under_load(clusters):
    cluster = clusters(**PATIENT)
    topics = ["a", "b"]
    for topic in topics:
        cluster.create(topic, partitions=6)
    writers = [Writer(cluster, topic) for topic in topics]
    enough = threading.Event()

    def load():
        for number in range(10 ** 9):
            for writer in writers:
                writer.write(b"%d" % number + b"." * 1000)
            if enough.wait(0.0005):
                return

    thread = threading.Thread(target=load)
    thread.start()
    try:
        join(cluster, 4)
        before = cluster.ask("topic", "describe")
        plan = cluster.ask("rebalance", "--dry-run")
        assert sum(len(move["to"]) for move in plan["moves"]) == 9 and {broker for move in plan["moves"] for broker in move["to"]} == {4}
        assert [(broker["broker"], broker["replicas"], broker["replicas_then"]) for broker in plan["brokers"]] == [
            (1, 12, 9), (2, 12, 9), (3, 12, 9), (4, 0, 9)]
        assert [row["replicas"] for row in cluster.ask("topic", "describe")] == [row["replicas"] for row in before]

        cluster.cairn("rebalance", "--execute", "--throttle", 100000000)
        assert held(cluster, topics) == (dict.fromkeys(range(1, 5), 9), dict.fromkeys(range(1, 5), 3))
        assert not throttled(cluster, topics)
        assert cluster.ask("rebalance")["moves"] == []

        said = cluster.cairn("rebalance", "--execute", "--exclude-broker", 1)
        assert "leaves" in said and "9 replicas to move" in said
        assert held(cluster, topics) == ({1: 0, 2: 12, 3: 12, 4: 12}, {1: 0, 2: 4, 3: 4, 4: 4})
        assert "already has a replica of it" in cluster.cairn("rebalance", "--exclude-broker", 1, "--exclude-broker", 2, status=1)
    finally:
        enough.set()
        thread.join()
    for topic, writer in zip(topics, writers):
        check_complete(cluster, topic, writer, 6)


def test_who_wants_a_broker_emptied_hears_that_it_was_called_off(clusters):
    cluster = clusters(replica_fetch_max_bytes=100000, replica_fetch_response_max_bytes=100000)
    cluster.cairn("kafka-topics", "--create", "--topic", "t", "--replica-assignment", "3")
    cluster.cairn("produce", "t", text=("." * 1000 + "\n") * 3000)
    command = [CAIRN, "rebalance", "--exclude-broker", "3", "--execute", "--throttle", "1000", "--bootstrap-server", cluster.bootstrap]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
        assert "continues if this command exits" in process.stderr.readline()
        cluster.cairn("rebalance", "--cancel")
        assert "still on excluded brokers" in process.stderr.read()
    assert process.returncode == 1


def test_what_was_interrupted_goes_on_or_back(clusters):
    cluster = clusters(replica_fetch_max_bytes=100000, replica_fetch_response_max_bytes=100000)
    cluster.create("t", partitions=4)
    writer = Writer(cluster, "t")
    for number in range(4000):
        writer.write(b"%d" % number + b"." * 1000, partition=number % 4)
    writer.finish()
    join(cluster, 4)

    def begin():
        """So slowly that a partition takes minutes."""
        command = [CAIRN, "rebalance", "--execute", "--throttle", "1000", "--bootstrap-server", cluster.bootstrap]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
            assert "continues if this command exits" in process.stderr.readline()
            process.send_signal(signal.SIGINT)
        assert "adding: 4." in cluster.cairn("kafka-reassign-partitions", "--list")
        assert throttled(cluster, ["t"]) == THROTTLES

    begin()
    assert {row["topic"] for row in cluster.ask("rebalance", "--cancel")} == {"t"}
    assert held(cluster, ["t"])[0] == {1: 4, 2: 4, 3: 4, 4: 0}
    assert not throttled(cluster, ["t"])
    assert cluster.cairn("rebalance", "--cancel") == "No partition reassignment is in progress.\n"

    begin()
    cluster.cairn("rebalance", "--execute", "--throttle", 100000000)
    assert held(cluster, ["t"])[0] == {1: 3, 2: 3, 3: 3, 4: 3}
    assert not throttled(cluster, ["t"])
    check_complete(cluster, "t", writer, 4)


def test_of_unequal_partitions_the_smallest_move(clusters):
    """Any three of six would do. The smallest are neither the first, nor the last, nor every other one."""
    cluster = clusters(nodes=1, **PATIENT)
    cluster.create("t", partitions=6)
    writer = Writer(cluster, "t")
    for partition, kilobytes in enumerate([500, 10, 30, 700, 20, 600]):
        writer.write(b"." * kilobytes * 1000, partition=partition)
    writer.finish()
    join(cluster, 2)
    smallest = {partition: os.path.getsize("%s/t-%d/%020d.log" % (cluster.nodes[1].disks[0], partition, 0)) for partition in (1, 2, 4)}
    assert {move["partition"]: move["bytes"] for move in cluster.ask("rebalance", "--dry-run")["moves"]} == smallest
    cluster.cairn("rebalance", "--execute")
    assert [row["replicas"] for row in cluster.ask("topic", "describe", "t")] == [[1], [2], [2], [1], [2], [1]]
    check_complete(cluster, "t", writer, 6)


def test_brokers_with_as_many_replicas_are_balanced_by_bytes(clusters):
    """Up to 64 MiB from the average is balance: with three brokers, that is 96 MiB on one and nothing on the others."""
    cluster = clusters(**PATIENT)
    cluster.place("t", "1,1,2,2,3,3", "min.insync.replicas=1")
    writer = Writer(cluster, "t")

    def fill(partition, megabytes):
        for _ in range(2 * megabytes):
            writer.write(b"." * (1 << 19), partition=partition)
        writer.finish()

    fill(0, 85)
    fill(1, 9)
    assert cluster.ask("rebalance", "--dry-run")["moves"] == []
    fill(1, 4)
    cluster.cairn("rebalance", "--execute")
    homes = [row["replicas"] for row in cluster.ask("topic", "describe", "t")]
    assert homes[0] == [1] and homes[1] != [1], "the smaller one is enough"
    assert sorted(homes) == [[1], [1], [2], [2], [3], [3]]
    assert cluster.ask("rebalance", "--dry-run")["moves"] == []
    check_complete(cluster, "t", writer, 6)


def test_a_broker_is_not_called_empty_while_it_has_a_topic_that_the_user_cannot_see(clusters):
    login = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="n" password="p" user_n="p";'
    cluster = clusters(authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer", super_users="User:n",
                       allow_everyone_if_no_acl_found="true", listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
                       sasl_enabled_mechanisms="PLAIN", sasl_mechanism_controller_protocol="PLAIN",
                       listener_name_controller_plain_sasl_jaas_config=login, **PATIENT)
    cluster.place("secret", "3")
    cluster.cairn("produce", "secret", text="a\n")
    cluster.cairn("acl", "add", "alice", "read", "--topic", "secret")
    assert "leaves out topics that you are not authorized" in cluster.run("rebalance", "--repair-only").stderr
    assert "1 of them belong to topics that you are not authorized to describe" in cluster.cairn("rebalance", "--execute", "--exclude-broker", 3, status=1)


def test_partitions_that_are_added_during_a_move_have_no_more_replicas_for_it(clusters):
    cluster = clusters(nodes=1, **PATIENT)
    join(cluster, 2)
    cluster.place("t", "1")
    cluster.nodes[2].signal(signal.SIGSTOP)
    cluster.move("t", 2)
    cluster.cairn("topic", "add-partitions", "t")
    assert [len(row["replicas"]) for row in cluster.ask("topic", "describe", "t")] == [2, 1]
    cluster.nodes[2].signal(signal.SIGCONT)
