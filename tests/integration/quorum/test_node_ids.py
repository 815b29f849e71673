"""A node id has one owner, and the quorum counts only votes that can be given."""
import os
import shutil
import signal
import subprocess

import pytest

from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, PATIENT, OneController, wait_for

SETTINGS = {"num_io_threads": 3, **PATIENT}
AUTO_JOIN = {"controller_quorum_auto_join_enable": "true"}
MARKER = "/__cluster_metadata-0/id-in-use"


def address(node):
    return "%s:%d" % (node.host, CONTROLLER_PORT)


def voters(cluster):
    return {row["node"]: (row["directory"], row["address"]) for row in cluster.quorum() if row["role"] != "observer"}


def followers(cluster):
    leader = cluster.controller()
    return [node for node in cluster.nodes.values() if node is not leader]


def findings(cluster):
    return cluster.run("doctor").stdout


def wait_healthy(cluster):
    wait_for(lambda: cluster.run("doctor").returncode == 0, "a healthy cluster")


@pytest.fixture
def machines():
    """Makes another machine with the id of a node, and with a copy of its disk if asked."""
    made = []

    def make(node, copy=False):
        other = type(node)(node.cluster, node.id)
        other.directory = "%s-%d" % (node.directory, len(made))
        other.disks = [other.directory + "/data"]
        if copy:
            node.signal(signal.SIGSTOP)
            shutil.copytree(node.disks[0], other.disks[0])
            node.signal(signal.SIGCONT)
        made.append(other)
        return other

    yield make
    for node in made:
        if node.process and node.process.poll() is None:
            node.kill()


@pytest.fixture
def brokers():
    """Node 3 is the only controller."""
    cluster = OneController(3, num_io_threads=3)
    yield cluster.start()
    cluster.close()


def check_refused(node):
    assert node.process.wait(GUARD_S) == 1 and "is in use by another process" in node.log()
    assert "Successfully registered" not in node.log()


@pytest.mark.parametrize("copy", [False, True])
def test_a_refused_broker_stays_out_until_the_id_is_handed_over(brokers, machines, copy):
    owner = brokers.nodes[1]
    twin = machines(owner, copy).start()
    check_refused(twin)
    wait_for(lambda: "node.id 1, at %s, was refused" % twin.address in findings(brokers), "the finding")

    assert owner.stop() == 0
    check_refused(twin.start())
    os.remove(twin.disks[0] + MARKER)
    check_refused(twin.start())
    wait_for(owner.start().answers, "the owner")

    assert owner.stop() == 0
    assert brokers.ask("broker", "release", 1) == [{"broker": 1, "is_changed": True}]
    os.remove(twin.disks[0] + MARKER)
    wait_for(twin.start().answers, "the new owner")
    wait_healthy(brokers)
    assert brokers.ask("broker", "release", 1) == [{"broker": 1, "is_changed": False}]


def test_a_clone_that_advertises_the_owners_address_does_not_lock_the_owner_out(brokers, machines):
    owner = brokers.nodes[1]
    config = {"advertised_listeners": "PLAINTEXT://" + owner.address}
    twin = machines(owner, copy=True).start(**config)
    check_refused(twin)

    owner.kill()
    check_refused(twin.start(**config))
    wait_for(owner.start().answers, "the owner")
    assert "was refused" in findings(brokers)


def test_a_registration_that_stays_rejected_ends_at_the_timeout(machines):
    """The hung owner sends no fetches, so nothing proves that it runs. But its session has not ended."""
    cluster = OneController(2, **SETTINGS, initial_broker_registration_timeout_ms=500).start()
    try:
        owner = cluster.nodes[1]
        owner.signal(signal.SIGSTOP)
        config = {"advertised_listeners": "PLAINTEXT://" + owner.address}
        twin = machines(owner).start(**config)
        assert twin.process.wait(GUARD_S) == 1 and "initial.broker.registration.timeout.ms" in twin.log()

        owner.kill()
        wait_for(twin.start(**config).answers, "the successor")
    finally:
        cluster.close()


def test_a_corrected_node_id_clears_the_finding(brokers, machines):
    twin = machines(brokers.nodes[1]).start()
    check_refused(twin)
    shutil.rmtree(twin.disks[0])
    wait_for(twin.start(node_id=4).answers, "the new broker")
    wait_healthy(brokers)


def test_a_replaced_machine_that_first_boots_during_a_restart_waits_for_the_owner(machines):
    cluster = OneController(2, **SETTINGS).start()
    try:
        old = cluster.nodes[1]
        old.kill()
        new = machines(old).start()
        wait_for(new.answers, "the replacement")

        assert new.stop() == 0
        os.truncate(old.directory + "/log", 0)
        old.start()
        wait_for(lambda: "waiting while the quorum leader checks" in old.log(), "it to wait")
        wait_for(new.start().answers, "the replacement")
        check_refused(old)
    finally:
        cluster.close()


def test_a_broker_that_wakes_after_it_was_replaced_gives_up(brokers, machines):
    old = brokers.nodes[1]
    old.signal(signal.SIGSTOP)
    new = machines(old).start()
    wait_for(new.answers, "the replacement")

    old.signal(signal.SIGCONT)
    assert old.process.wait(GUARD_S) == 1 and "is in use by another process" in old.log()
    assert new.answers()


@pytest.mark.parametrize("of_leader, copy, listed, roles", [
    (False, False, False, "broker,controller"), (False, True, False, "broker,controller"),
    (True, False, True, "broker,controller"), (True, True, False, "broker,controller"),
    (False, True, True, "controller"), (True, False, False, "controller")])
def test_a_second_controller_with_a_voters_id_changes_no_voter(clusters, machines, of_leader, copy, listed, roles):
    cluster = clusters(**SETTINGS, **AUTO_JOIN)
    before = wait_for(lambda: voters(cluster), "the voters")
    twin = machines(cluster.controller() if of_leader else followers(cluster)[0], copy)

    config = {"process_roles": roles}
    if roles == "controller":
        config["listeners"] = "CONTROLLER://" + address(twin)
    if not listed:
        config.update(controller_quorum_voters="",
                      controller_quorum_bootstrap_servers=",".join(map(address, cluster.nodes.values())))
    check_refused(twin.start(**config))

    assert wait_for(lambda: voters(cluster), "the voters") == before
    assert not any("changing the voter set" in node.log() or "updating the address" in node.log()
                   for node in cluster.nodes.values())
    wait_for(lambda: "node.id %d, at %s" % (twin.id, twin.host) in findings(cluster), "the finding")
    cluster.cairn("broker", "release", twin.id)
    wait_healthy(cluster)


def test_a_removed_broker_that_starts_again_gets_no_replicas_until_it_is_asked_back(brokers):
    node = brokers.nodes[1]

    def remove():
        brokers.cairn("broker", "remove", 1)
        assert node.stop() == 0
        wait_for(lambda: 1 not in [row["broker"] for row in brokers.ask("cluster", "describe")], "it to be unregistered")

    def is_used(topic):
        brokers.create(topic, partitions=6, replicas=1)
        found = any(1 in row["replicas"] for row in brokers.ask("topic", "describe", topic))
        brokers.cairn("topic", "delete", topic)
        return found

    remove()
    wait_for(node.start().answers, "the removed broker")
    assert not is_used("a")
    brokers.cairn("broker", "remove", 1, "--cancel")
    assert is_used("b")

    remove()
    shutil.rmtree(node.disks[0])
    wait_for(node.start().answers, "a new broker with that id")
    assert is_used("c")


def replace(node):
    node.kill()
    shutil.rmtree(node.disks[0])
    wait_for(node.start().answers, "the empty node")


def is_ready(node):
    return subprocess.run([CAIRN, "ready", "--self", "--bootstrap-server", node.address], capture_output=True).returncode == 0


def test_a_replacement_is_reported_until_it_is_finished(clusters):
    cluster = clusters(**SETTINGS)
    node = followers(cluster)[0]
    replace(node)
    assert "former disk" in node.get("/readyz", 503) and not is_ready(node)

    cluster.cairn("quorum", "remove", node.id)
    wait_for(lambda: "replacement of controller %d is unfinished" % node.id in findings(cluster), "the finding")
    cluster.cairn("quorum", "add", "%d@%s" % (node.id, address(node)))
    wait_for(lambda: node.get("/readyz", None) == "ok\n" and is_ready(node), "it to be ready")
    wait_healthy(cluster)

    cluster.cairn("quorum", "remove", node.id)
    wait_healthy(cluster)


def test_with_auto_join_a_replaced_controller_is_ready_only_as_a_voter(clusters):
    cluster = clusters(**SETTINGS, **AUTO_JOIN)
    node = followers(cluster)[0]
    old = voters(cluster)[node.id]
    replace(node)
    wait_for(lambda: node.get("/readyz", None) == "ok\n", "it to be ready")
    assert voters(cluster).get(node.id, old) != old


@pytest.mark.parametrize("absence", ["killed", "stopped", "hung", "in maintenance"])
def test_no_voter_is_removed_while_another_is_absent(clusters, absence):
    cluster = clusters(**SETTINGS, controller_quorum_fetch_timeout_ms=GUARD_S * 1000)
    leader = cluster.controller()
    absent, needed = followers(cluster)
    directory = voters(cluster)[needed.id][0]

    def run(*words):
        return subprocess.run([CAIRN, words[0], *(("--bootstrap-server", leader.address) if "-" in words[0] else ()), *map(str, words[1:])],
                              env={**os.environ, "CAIRN_BOOTSTRAP": leader.address}, capture_output=True, text=True, timeout=GUARD_S)

    {"killed": absent.kill, "stopped": absent.stop, "hung": lambda: absent.signal(signal.SIGSTOP),
     "in maintenance": lambda: cluster.cairn("broker", "maintenance", absent.id)}[absence]()
    for done in (run("quorum", "remove", needed.id),
                 run("kafka-metadata-quorum", "remove-controller", "--controller-id", needed.id, "--controller-directory-id", directory)):
        assert done.returncode == 1 and "reachable majority: node %d" % absent.id in done.stdout + done.stderr

    assert run("quorum", "remove", absent.id).returncode == 0
