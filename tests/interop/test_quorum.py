"""Controllers are added and removed by Kafka's own tool (KIP-853)."""
import os
import shutil

import pytest

from support.cluster import CONTROLLER_PORT, Node, wait_for
from transcript import RECORD, TOOLS, Transcript

pytestmark = pytest.mark.skipif(RECORD, reason="a Kafka quorum that was formatted with a list of voters cannot change")

QUORUM = "kafka-metadata-quorum"
NAMED = {"controller_listener_names": "CONTROLLER"}  # The tool reads the controller's own file and insists on this.


@pytest.fixture
def on(jvm, cluster):
    return Transcript(jvm, cluster)


def directory_id(node):
    with open(os.path.join(node.disks[0], "meta.properties")) as file:
        return next(line.split("=", 1)[1].strip() for line in file if line.startswith("directory.id="))


def add(on, node, *options, status=0):
    return on.ask(QUORUM, "--command-config", os.path.join(node.directory, "server.properties"), "add-controller", *options, status=status)


def remove(on, node, directory, status=0):
    return on.ask(QUORUM, "remove-controller", "--controller-id", node.id, "--controller-directory-id", directory, status=status)


def followers(cluster):
    return {row["node"]: row["role"] for row in cluster.quorum()}


def test_a_controller_is_added_and_another_removed(on, cluster):
    servers = ",".join("%s:%d" % (node.host, CONTROLLER_PORT) for node in cluster.nodes.values())
    fourth = cluster.nodes[4] = Node(cluster, 4)
    fourth.start(controller_quorum_voters="", controller_quorum_bootstrap_servers=servers, **NAMED)
    wait_for(lambda: followers(cluster).get(4) == "observer", "the fourth to follow")
    assert add(on, fourth, "--dry-run").startswith("DRY RUN of adding controller 4")
    said = add(on, fourth)
    assert said.startswith("Added controller 4 with directory id %s and endpoints: CONTROLLER://%s:%d"
                           % (directory_id(fourth), fourth.host, CONTROLLER_PORT)), said
    add(on, fourth, status=1)  # It is there already.
    first = cluster.nodes[1]
    remove(on, first, directory_id(fourth), status=1)  # Not its directory.
    assert "KRaft controller 1 " in remove(on, first, directory_id(first))
    wait_for(lambda: followers(cluster).get(1) == "observer", "the first to watch only")
    status = on.ask(QUORUM, "describe", "--status")
    assert '"id": 4' in status and "CONTROLLER://%s:%d" % (fourth.host, CONTROLLER_PORT) in status, status


def test_a_lost_disk_is_replaced(on, cluster):
    victim = next(node for node in cluster.nodes.values() if node is not cluster.controller())
    before = directory_id(victim)
    victim.kill()
    shutil.rmtree(victim.disks[0])
    victim.start(**NAMED)
    cluster.wait_ready()
    remove(on, victim, before)
    wait_for(lambda: followers(cluster).get(victim.id) == "observer", "it to follow")
    add(on, victim)
    assert sorted(followers(cluster).values()) == ["leader", "voter", "voter"]


def test_controllers_change_their_log_levels(on, cluster):
    """By their own listener, and whether they lead or not."""
    servers = ",".join("%s:%d" % (node.host, CONTROLLER_PORT) for node in cluster.nodes.values())
    for number in cluster.nodes:
        loggers = ["--bootstrap-controller", servers, "--entity-type", "broker-loggers", "--entity-name", number]
        on.jvm.run(TOOLS["kafka-configs"], *loggers, "--alter", "--add-config", "raft=DEBUG")
        assert "raft=DEBUG" in on.jvm.run(TOOLS["kafka-configs"], *loggers, "--describe")
