"""A controller that has lost its disk, and whose config names no other one, forms no second cluster."""
import glob
import os
import shutil
import signal
import subprocess

import pytest

from clients import metric
from cluster import CAIRN, CONTROLLER_PORT, GUARD_S, Node, wait_for

CLUSTER_ID, OTHER_ID = "b3JpZ2luYWwtY2x1c3RlcQ", "YW5vdGhlci1jbHVzdGVyLQ"
# Long enough for a stalled machine. A node that is contacted does not wait for its end.
LISTEN = {"controller_quorum_formation_wait_ms": GUARD_S * 1000}


def address(node):
    return "%s:%d" % (node.host, CONTROLLER_PORT)


def discover(*nodes):
    return {"controller_quorum_voters": "", "controller_quorum_bootstrap_servers": ",".join(map(address, nodes))}


def alone(node):
    return {"controller_quorum_voters": "1@" + address(node)}


def voters(cluster):
    return {row["node"] for row in cluster.quorum() if row["role"] != "observer"}


def add_voter(cluster, node):
    wait_for(lambda: cluster.run("quorum", "add", "%d@%s" % (node.id, address(node))).returncode == 0, "the new voter")


def remove_first_voter(cluster):
    wait_for(lambda: cluster.run("quorum", "remove", 1).returncode == 0 or voters(cluster) == {2, 3}, "the removal")


def grow(clusters, controllers=True, **settings):
    """From one node to three, each with a replica of the record "kept"."""
    cluster = clusters(nodes=1, num_io_threads=3, **settings)
    for number in 2, 3:
        node = cluster.nodes[number] = Node(cluster, number)
        roles = {} if controllers else {"process_roles": "broker", "listeners": "PLAINTEXT://" + node.address}
        node.start(**discover(cluster.nodes[1]), **roles)
        cluster.wait_ready()
        if controllers:
            add_voter(cluster, node)
    cluster.place("t", "2:3:1")
    cluster.cairn("produce", "t", text="kept\n")
    return cluster, cluster.nodes[1]


def erase(node, crash=True):
    if crash:
        node.kill()
    else:
        assert node.stop() == 0
    shutil.rmtree(node.disks[0])
    os.truncate(node.directory + "/log", 0)


def format_standalone(node, cluster_id):
    properties = node.configure(**discover(node))[-1]
    subprocess.run([CAIRN, "kafka-storage", "format", "--standalone", "-t", cluster_id, "-c", properties], check=True)


def run_at(node, *words):
    return subprocess.run([CAIRN, *words, "--bootstrap-server", node.address], capture_output=True, text=True, timeout=GUARD_S)


def check_member(cluster, node):
    wait_for(node.answers, "it to serve clients")
    cluster.wait_in_sync("t")
    assert run_at(node, "consume", "t", "--until-end").stdout == "kept\n"


def check_waiting(node):
    wait_for(lambda: "not forming a new cluster" in node.log(), "the others to contact it")
    assert "waits for the existing cluster" in node.get("/readyz", 503)
    assert metric(node, "cairn_quorum_conflict") == 1 and not node.answers()


@pytest.mark.parametrize("config, crash, settings", [
    (alone, False, {}), (alone, True, {"cluster_id": CLUSTER_ID}), (discover, True, {})])
def test_it_joins_and_becomes_a_voter_again(clusters, config, crash, settings):
    cluster, first = grow(clusters, **settings)
    erase(first, crash)
    first.start(**config(first), **LISTEN)
    check_member(cluster, first)

    remove_first_voter(cluster)
    add_voter(cluster, first)
    cluster.nodes[2].kill()
    wait_for(lambda: cluster.run("config", "set", "retention.ms=-1", "--topic", "t").returncode == 0, "a majority with node 1")


def test_formatted_standalone_it_joins_only_under_the_same_cluster_id(clusters):
    cluster, first = grow(clusters, cluster_id=CLUSTER_ID)
    del cluster.settings["cluster.id"]
    erase(first)
    format_standalone(first, OTHER_ID)
    check_waiting(first.start(**discover(first), **LISTEN))

    erase(first)
    format_standalone(first, CLUSTER_ID)
    check_member(cluster, first.start(**discover(first), **LISTEN))
    first.kill()
    check_member(cluster, first.start(**discover(first)))


def test_removed_from_the_voters_it_waits_for_a_config_that_names_them(clusters):
    cluster, first = grow(clusters)
    erase(first)
    remove_first_voter(cluster)
    check_waiting(first.start(**alone(first), **LISTEN))
    assert first.stop() == 0
    check_member(cluster, first.start(**discover(*cluster.nodes.values())))


def test_it_waits_beside_a_survivor_without_a_majority(clusters):
    cluster, first = grow(clusters)
    erase(cluster.nodes[2])
    erase(first)
    wait_for(lambda: "no leader" in cluster.nodes[3].get("/readyz", None), "the quorum to be lost")
    cluster.nodes[2].start(**discover(first))
    check_waiting(first.start(**alone(first), **LISTEN))


@pytest.mark.parametrize("settings", [{}, {"cluster_id": CLUSTER_ID}])
def test_the_only_controller_waits_beside_its_brokers(clusters, settings):
    cluster, first = grow(clusters, controllers=False, **settings)
    erase(first)
    check_waiting(first.start(**alone(first), **LISTEN))
    for broker in cluster.nodes[2], cluster.nodes[3]:
        segment, = glob.glob(broker.disks[0] + "/t-0/*.log")
        with open(segment, "rb") as file:
            assert b"kept" in file.read() and broker.answers()


def start_unnoticed(cluster, first, *commands):
    """The others are frozen until it has formed a cluster and run the commands."""
    others = cluster.nodes[2], cluster.nodes[3]
    for node in others:
        node.signal(signal.SIGSTOP)
    erase(first)
    wait_for(first.start(**alone(first)).answers, "a second cluster")
    for command in commands:
        assert run_at(first, *command.split()).returncode == 0
    for node in others:
        node.signal(signal.SIGCONT)


def test_an_unused_second_cluster_stops_and_stays_down(clusters):
    cluster, first = grow(clusters)
    start_unnoticed(cluster, first)
    assert first.process.wait(GUARD_S) == 1 and "is a voter of an existing one" in first.log()
    assert first.start(**alone(first)).process.wait(GUARD_S) == 1 and "empty its log directories" in first.log()
    shutil.rmtree(first.disks[0])
    check_member(cluster, first.start(**discover(*cluster.nodes.values())))


def test_brokers_keep_their_registration_when_a_second_cluster_rejects_their_heartbeats(clusters):
    cluster, first = grow(clusters, cluster_id=CLUSTER_ID, broker_heartbeat_interval_ms=20, broker_session_timeout_ms=GUARD_S * 1000)
    start_unnoticed(cluster, first, "topic create new --replication-factor 1")
    others = cluster.nodes[2], cluster.nodes[3]
    wait_for(lambda: any("Becoming the active controller" in node.log() for node in others), "an election")
    assert not any("registering again" in node.log() for node in others)
    assert run_at(cluster.nodes[2], "consume", "t", "--until-end").stdout == "kept\n"


@pytest.mark.parametrize("controllers", [True, False])
def test_a_cluster_in_use_is_reported_and_not_stopped(clusters, controllers):
    cluster, first = grow(clusters, controllers, cluster_id=CLUSTER_ID)
    start_unnoticed(cluster, first, "topic create new --replication-factor 1")
    wait_for(lambda: "another cluster take node 1" in run_at(first, "doctor").stdout, "the finding")
    assert metric(first, "cairn_quorum_conflict") == 1
    assert run_at(first, "topic", "describe", "new").returncode == 0
    assert run_at(cluster.nodes[2], "consume", "t", "--until-end").stdout == "kept\n"


def test_doctor_names_the_config_until_it_is_changed(clusters):
    cluster, first = grow(clusters)
    done = cluster.run("doctor")
    assert done.returncode == 1 and done.stdout.count("names no other controller") == 1 and "controller 1 names" in done.stdout
    assert [metric(node, "cairn_quorum_config_outdated") for node in cluster.nodes.values()] == [1, 0, 0]
    assert "controller: the config names no other" in first.get("/readyz", None)

    assert first.stop() == 0
    check_member(cluster, first.start(**discover(*cluster.nodes.values())))
    wait_for(lambda: cluster.run("doctor").returncode == 0, "a healthy cluster")
