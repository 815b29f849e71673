"""Brokers that are drained, lost or small: no partition is stranded, and no disk is filled."""
import json
import os
import signal

import pytest

from support.bad_disk import break_disk
from support.clients import Writer, check_complete, metric
from support.cluster import OneController
from support.decommission import SETTINGS, lose
from support.disks import layer, partitions_on  # noqa: F401


@pytest.fixture
def cluster_class():
    return OneController


def brokers_of(cluster, topic):
    return {broker for row in cluster.ask("topic", "describe", topic) for broker in row["replicas"]}


def unregister(cluster, number):
    return cluster.run("kafka-cluster", "unregister", "--id", number)


@pytest.mark.parametrize("running", [True, False])
def test_a_drained_broker_is_cordoned_until_it_is_unregistered(clusters, running):
    cluster = clusters(**SETTINGS)
    cluster.place("old", "1:2,3:1")
    if not running:
        lose(cluster, 1)
    assert "Broker 1 is cordoned" in cluster.cairn("rebalance", "--exclude-broker", 1, "--execute")
    cluster.create("new", partitions=9, replicas=2)
    assert brokers_of(cluster, "old") == brokers_of(cluster, "new") == {2, 3}
    assert "not cordoned" in cluster.cairn("topic", "create", "wide", "--replication-factor", 3, status=1)

    if running:
        assert cluster.nodes[1].stop() == 0
    assert unregister(cluster, 1).returncode == 0
    cluster.nodes[1].start()
    cluster.wait_ready()
    cluster.create("wide", replicas=3)


def test_a_drain_that_cannot_succeed_changes_nothing(clusters):
    cluster = clusters(nodes=2, **SETTINGS)
    cluster.place("t", "1:2")
    cluster.cairn("rebalance", "--exclude-broker", 1, "--execute", status=1)
    cluster.create("next", replicas=2)


def test_the_last_replica_keeps_its_broker_registered(clusters):
    cluster = clusters(**SETTINGS)
    cluster.place("t", "1:2")
    lose(cluster, 1)
    assert unregister(cluster, 1).returncode == 0
    cluster.nodes[2].signal(signal.SIGSTOP)
    cluster.move("t", 2, 3)  # Broker 3 has nobody to copy from.
    lose(cluster, 2)
    refused = unregister(cluster, 2)
    assert refused.returncode == 1 and "only replica of 1 partitions" in refused.stdout + refused.stderr
    cluster.cairn("topic", "delete", "t")
    assert unregister(cluster, 2).returncode == 1
    cluster.cairn("topic", "delete", "t", "--permanent")
    assert unregister(cluster, 2).returncode == 0


@pytest.mark.parametrize("state", ["fenced", "unregistered"])
def test_replicas_of_a_lost_broker_are_reported_and_moved(clusters, state):
    cluster = clusters(**SETTINGS)
    cluster.place("t", "1:2,2:1,3:1")
    cluster.place("wide", "1:2:3")
    cluster.cairn("produce", "t", text="kept\n")
    lose(cluster, 1)
    if state == "unregistered":
        assert unregister(cluster, 1).returncode == 0
    name = "cairn_replicas_on_%s_brokers" % state
    assert metric(cluster.nodes[3], name) == 4
    finding, = [row for row in json.loads(cluster.run("doctor", "-o", "json").stdout) if "4 partitions" in row["finding"]]
    assert finding["cure"].endswith("add a broker, as the others are too few to take its replicas")

    complaint = cluster.cairn("rebalance", "--execute", status=1)
    assert "wide-0" in complaint and "under-replicated" in complaint
    assert brokers_of(cluster, "t") == {2, 3} and metric(cluster.nodes[3], name) == 1
    assert cluster.cairn("consume", "t", "--until-end") == "kept\n"


def test_a_move_to_a_dead_broker_is_planned_again(clusters):
    cluster = clusters(**SETTINGS)
    cluster.place("t", "1")
    cluster.cairn("produce", "t", text="kept\n")
    cluster.nodes[2].signal(signal.SIGSTOP)
    cluster.move("t", 2)
    lose(cluster, 2)
    cluster.cairn("rebalance", "--exclude-broker", 1, "--execute")
    assert brokers_of(cluster, "t") == {3} and cluster.cairn("consume", "t", "--until-end") == "kept\n"


@pytest.mark.parametrize("sizes, fits", [([11], False), ([14], True), ([2, 14], True), ([5, 10], True), ([4, 7], False)])
def test_a_drain_fills_no_disk(clusters, layer, sizes, fits):  # noqa: F811
    """Twenty partitions of half a MiB go to a broker with disks of these sizes in MiB."""
    cluster = clusters(nodes=2, start=False, disks=len(sizes), environment=layer, **SETTINGS)
    small = cluster.nodes[1]
    os.makedirs(small.directory)
    for disk, size in zip(small.disks, sizes, strict=True):
        break_disk(disk, "bounded %d" % size)
    cluster.start().place("t", ",".join(["2"] * 20))
    writer = Writer(cluster, "t")
    for partition in range(20):
        writer.write(b"%0524288d" % partition, partition=partition)
    writer.finish()

    said = cluster.cairn("rebalance", "--exclude-broker", 2, "--execute", status=0 if fits else 1)
    assert fits or "lacks disk space" in said
    assert brokers_of(cluster, "t") == {1 if fits else 2}
    assert all(len(partitions_on(disk, "t")) / 2 <= 0.85 * size for disk, size in zip(small.disks, sizes, strict=True))
    check_complete(cluster, "t", writer, 20)
