"""Three controllers that are no brokers, and two brokers that are no controllers."""
import json
import struct

import pytest

from support.clients import ask, packed
from support.cluster import CONTROLLER_PORT, GUARD_S, PATIENT, Cluster, Node, wait_for
from support.writing import writing

CONTROLLERS, BROKERS = (1, 2, 3), (4, 5)


class OneRoleNode(Node):
    def __init__(self, cluster, node_id):
        super().__init__(cluster, node_id)
        if node_id in CONTROLLERS:
            self.port = CONTROLLER_PORT

    def configure(self, **settings):
        role, listener = ("controller", "CONTROLLER://") if self.id in CONTROLLERS else ("broker", "PLAINTEXT://")
        voters = ",".join("%d@%s" % (number, self.cluster.nodes[number].address) for number in CONTROLLERS)
        return super().configure(process_roles=role, listeners=listener + self.address, controller_listener_names="CONTROLLER",
                                 controller_quorum_voters=voters, default_replication_factor=len(BROKERS), **settings)


class Apart(Cluster):
    node_class = OneRoleNode

    @property
    def bootstrap(self):
        return ",".join(self.nodes[number].address for number in BROKERS)

    def wait_ready(self):
        for node in self.nodes.values():
            wait_for(node.answers, "node %d to listen" % node.id)
        self.cairn("ready", "--wait", GUARD_S, "--brokers", len(BROKERS))


@pytest.fixture
def cluster_class():
    return Apart


@pytest.mark.parametrize("crash", [False, True])
def test_brokers_go_on_while_all_controllers_are_started_anew(clusters, crash):
    cluster = clusters(nodes=5, **PATIENT)
    cluster.create("t", partitions=4)
    before, left = cluster.ask("topic", "describe", "t"), set(CONTROLLERS)
    with writing(cluster, "t", 4) as writer:
        while left:
            active = cluster.controller()
            node = active if active.id in left else cluster.nodes[min(left)]
            left.remove(node.id)
            if crash:
                node.kill()
            else:
                assert node.stop() == 0
            # This needs the vote of who was started last.
            topic = "without-%d" % node.id
            wait_for(lambda: cluster.run("kafka-topics", "--create", "--if-not-exists", "--topic", topic).returncode == 0, "a decision")
            count = len(writer.acknowledged)
            wait_for(lambda: len(writer.acknowledged) > count + 50, "records to be taken meanwhile")
            node.start()
            cluster.wait_ready()
    assert cluster.ask("topic", "describe", "t") == before, "no leader has changed, not even for a moment"
    wait_for(lambda: {"without-%d" % number for number in CONTROLLERS} <= set(cluster.cairn("kafka-topics", "--list").split()), "all topics")


def register(active, node, feature, most):
    """ControllerRegistration in the name of `node`; yields the error code."""
    listener = packed("CONTROLLER") + packed(node.host) + struct.pack(">Hh", node.port, 0) + b"\0"
    body = b"\0" + struct.pack(">i16s?", node.id, b"an older version", False) + packed([listener])
    body += packed([packed(feature) + struct.pack(">hh", 0, most) + b"\0"]) + b"\0"
    return struct.unpack_from(">h", ask(active, 70, 0, body), 5)[0]


def test_a_controller_of_an_older_version_holds_a_feature_back(clusters):
    cluster = clusters(nodes=5, **PATIENT)

    def change(way, level):
        return cluster.run("kafka-features", way, "--feature", "transaction.version=%d" % level)

    def is_refused():
        done = change("upgrade", 2)
        assert done.returncode == 1, done.stdout
        return "Controller %d only supports versions 0-1" % old.id in done.stdout + done.stderr

    wait_for(lambda: change("downgrade", 0).returncode == 0, "the lowest level")
    wait_for(lambda: change("upgrade", 1).returncode == 0, "all controllers to say which features they have")
    old = cluster.nodes[cluster.controller().id % 3 + 1]
    assert old.stop() == 0  # Or it would put right what is said in its name.
    wait_for(lambda: register(cluster.controller(), old, "transaction.version", 1) == 0, "the registration")
    wait_for(is_refused, "the reason")
    for number in set(CONTROLLERS) - {old.id}:  # It stands in the metadata, not in the memory of who heard it.
        cluster.nodes[number].kill()
        cluster.nodes[number].start()
    wait_for(is_refused, "the next controller to give the same reason")
    old.start()
    wait_for(lambda: change("upgrade", 2).returncode == 0, "its new version to be known")


def test_doctor_names_the_controllers_that_are_down(clusters):
    cluster = clusters(nodes=5, admin_access="full", **PATIENT)
    cluster.create("t")
    survivor = cluster.controller()
    dead = [cluster.nodes[number] for number in CONTROLLERS if number != survivor.id]
    for node in dead:
        node.kill()

    # For some seconds the survivor still takes itself for the leader.
    done = wait_for(lambda: (run := cluster.run("doctor", "-o", "json")) and "controller" in run.stdout and run, "a finding")
    wait_for(lambda: "is down" in cluster.nodes[4].get("/readyz", None), "the check of the voters")
    for findings in json.loads(done.stdout), json.loads(cluster.nodes[4].get("/v1/doctor"))["findings"]:
        finding, = (finding["finding"] for finding in findings if "quorum has no leader" in finding["finding"])
        assert all(f"controller {node.id} at {node.address} is down" in finding for node in dead)
        assert f"controller {survivor.id} at {survivor.address} is running" in finding
        assert "could not be checked" not in str(findings)
