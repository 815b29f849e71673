"""`cairn doctor` calls healthy only what it has examined, and a restart is no problem."""
import json
import socket
import struct

import pytest
from kafka.record.default_records import DefaultRecordBatchBuilder

from support.clients import ask, kcat, metric, text
from support.cluster import CONTROLLER_PORT, GUARD_S, PATIENT, wait_for
from support.txns import producer_of

SETTINGS = {"num_io_threads": 3, "admin_access": "full", "offsets_topic_num_partitions": 3,
            "transaction_state_log_num_partitions": 3, **PATIENT}
UNVERIFIED = {"transaction_partition_verification_enable": "false"}
LATE = "kafka_server_replicamanager_partitionswithlatetransactionscount"


def findings(cluster):
    return json.loads(cluster.run("doctor", "-o", "json").stdout)


def write_without_coordinator(node, topic):
    builder = DefaultRecordBatchBuilder(2, 0, True, 4711, 3, 0, 1000)
    builder.append(0, None, None, b"never committed", [])
    batch = bytes(builder.build())
    request = text("nobody") + struct.pack(">hii", -1, GUARD_S * 1000, 1) + text(topic) + struct.pack(">iii", 1, 0, len(batch)) + batch
    wait_for(lambda: struct.unpack_from(">h", ask(node, 0, 7, request), 12 + len(text(topic))) == (0,), "the append")


def committed(cluster, topic):
    return kcat(cluster, "-C", "-t", topic, "-e", "-q", "-X", "isolation.level=read_committed").split()


def test_a_hanging_transaction_is_told_from_a_slow_one_and_cured(clusters):
    cluster = clusters(**SETTINGS, **UNVERIFIED)
    cluster.place("slow", "1:2:3")
    cluster.place("stuck", "2:3:1")
    producer = producer_of(cluster, "slow", transaction_timeout_ms=GUARD_S * 4000)
    producer.begin_transaction()
    producer.produce("slow", "patient")
    producer.flush(GUARD_S)
    write_without_coordinator(cluster.nodes[2], "stuck")
    cluster.cairn("produce", "stuck", text="blocked\n")

    finding, = wait_for(lambda: findings(cluster), "the finding")
    assert finding["finding"] == "stuck-0 has a hanging transaction of producer 4711 at offset 0"
    wait_for(lambda: json.loads(cluster.nodes[3].get("/v1/doctor"))["findings"] == [finding], "the same over HTTP")
    assert metric(cluster.nodes[2], "cairn_transaction_idle_seconds") >= 1 and committed(cluster, "stuck") == []

    cluster.cairn(*finding["cure"].split()[1:])
    assert committed(cluster, "stuck") == ["blocked"]
    wait_for(lambda: not findings(cluster), "the finding to go")
    producer.commit_transaction(GUARD_S)


def test_a_hanging_transaction_is_late_also_after_a_restart(clusters):
    cluster = clusters(nodes=1, transaction_max_timeout_ms=500, **SETTINGS, **UNVERIFIED)
    node = cluster.nodes[1]
    cluster.create("t")
    write_without_coordinator(node, "t")
    assert node.stop() == 0
    cluster.start()
    wait_for(lambda: metric(node, LATE) == 1, "the metric")
    cure, = wait_for(lambda: [row["cure"] for row in findings(cluster) if "hanging" in row["finding"]], "the finding")
    cluster.cairn(*cure.split()[1:])
    wait_for(lambda: metric(node, LATE) == 0, "the metric to fall")


def test_no_transaction_is_called_hanging_while_its_coordinator_is_down(clusters):
    cluster = clusters(transaction_state_log_replication_factor=1, **SETTINGS)
    cluster.place("__transaction_state", "3,3,3", "cleanup.policy=compact", "min.insync.replicas=1")
    cluster.place("t", "1:2")
    producer = producer_of(cluster, "x", transaction_timeout_ms=GUARD_S * 4000)
    producer.begin_transaction()
    producer.produce("t", "open")
    producer.flush(GUARD_S)
    assert cluster.nodes[3].stop() == 0
    wait_for(lambda: "Not checked: 1 open transactions on broker 1" in cluster.run("doctor").stdout, "the gap to be named")
    assert "txn abort" not in cluster.run("doctor").stdout


@pytest.mark.parametrize("nodes, steps", [(1, [[1]]), (3, [[1], [2], [3]]), (3, [[1, 2, 3]])], ids=["one", "rolling", "all"])
def test_a_restart_is_no_problem(clusters, nodes, steps):
    cluster = clusters(nodes=nodes, auto_leader_rebalance_enable="false", **SETTINGS)
    cluster.create("t", partitions=6)
    cluster.cairn("produce", "t", text="a\n")
    cluster.cairn("consume", "t", "--group", "g", "--until-end")
    for step in steps:
        for number in step:
            cluster.nodes[number].process.terminate()
        assert [cluster.nodes[number].process.wait(GUARD_S) for number in step] == [0] * len(step)
        for number in step:
            cluster.nodes[number].start()
        cluster.wait_ready()
        cluster.wait_in_sync("t")
        assert cluster.cairn("doctor") == "No problems found in %d brokers and 2 topics.\n" % nodes


def test_denied_checks_are_findings(clusters):
    cluster = clusters(nodes=1, authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                       allow_everyone_if_no_acl_found="true", **PATIENT)
    cluster.create("secret")
    cluster.cairn("acl", "add", "alice", "read", "--topic", "secret")
    assert [row["finding"] for row in findings(cluster)] == ["1 topic could not be checked: TOPIC_AUTHORIZATION_FAILED"]
    cluster.cairn("acl", "add", "ANONYMOUS", "describe", "--topic", "secret")
    assert [row["finding"] for row in findings(cluster)] == [
        "min.insync.replicas of 1 topic could not be checked: TOPIC_AUTHORIZATION_FAILED"]


def test_a_dedicated_controller_is_named_as_not_checked(clusters):
    cluster = clusters(nodes=2, start=False, **SETTINGS)
    broker, controller = cluster.nodes.values()
    address = "%s:%d" % (controller.host, CONTROLLER_PORT)
    cluster.settings["controller.quorum.voters"] = "2@" + address
    controller.start(process_roles="controller", listeners="CONTROLLER://" + address)
    wait_for(broker.start(process_roles="broker", listeners="PLAINTEXT://" + broker.address).answers, "the broker")
    wait_for(lambda: broker.get("/readyz", status=None).startswith("ok"), "the broker to be unfenced")

    gap, = json.loads(broker.get("/v1/doctor"))["unchecked"]
    assert "controller 2" in gap
    assert cluster.cairn("doctor").endswith("but not everything was checked.\nNot checked: %s\n" % gap)


def test_a_store_that_has_not_responded_is_not_healthy(start_isolated, s3):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        node = start_isolated({**s3.settings(), "remote.log.storage.s3.endpoint": "http://127.0.0.1:%d" % silent.getsockname()[1]})
        node.cluster.wait_ready()
        assert "store: " in node.get("/readyz")
        assert any("remote store" in row["finding"] for row in findings(node.cluster))
