"""A controller that has lost its disk, and whose config names no other one, forms no second cluster."""
import glob
import os
import shutil
import signal
import subprocess

import pytest

from support.clients import metric
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, Node, wait_for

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
    check_stopped(first, **alone(first))


@pytest.mark.parametrize("controllers", [True, False])
@pytest.mark.parametrize("settings", [{}, {"cluster_id": CLUSTER_ID}])
def test_a_second_cluster_in_use_stops_and_keeps_its_records(clusters, controllers, settings):
    cluster, first = grow(clusters, controllers, **settings)
    start_unnoticed(cluster, first, "topic create new --replication-factor 1")
    check_stopped(first, **alone(first))
    assert glob.glob(first.disks[0] + "/new-0/*.log")
    assert run_at(cluster.nodes[2], "consume", "t", "--until-end").stdout == "kept\n"


def check_stopped(node, **config):
    assert node.process.wait(GUARD_S) == 1 and "this is a second cluster" in node.log()
    assert node.start(**config).process.wait(GUARD_S) == 1 and "empty its log directories" in node.log()
    node.process = None


def start_broker(cluster, number, voters):
    node = Node(cluster, number)
    cluster.nodes[number] = node
    node.config = {"process_roles": "broker", "listeners": "PLAINTEXT://" + node.address, "controller_quorum_voters": voters}
    return node.start(**node.config)


def test_all_nodes_of_a_restarted_second_cluster_stop_and_none_of_the_first(clusters):
    cluster = clusters(num_io_threads=3)
    controllers = list(cluster.nodes.values())
    config = {"controller_quorum_voters": ",".join("%d@%s" % (node.id, address(node)) for node in controllers)}

    def start_controllers():
        for node in controllers:
            node.start(**config)
        wait_for(lambda: all(node.answers() for node in controllers), "the controllers")

    old = start_broker(cluster, 4, config["controller_quorum_voters"])
    cluster.wait_ready()
    cluster.place("t", "4:1")
    cluster.cairn("produce", "t", text="kept\n")
    for node in cluster.nodes.values():
        node.kill()
    for node in controllers:
        os.rename(node.disks[0], node.disks[0] + ".volume")

    start_controllers()
    new = start_broker(cluster, 5, config["controller_quorum_voters"])
    wait_for(new.answers, "a broker of the second cluster")
    for node in controllers:
        node.kill()
    start_controllers()
    assert run_at(controllers[0], "topic", "create", "new").returncode == 0

    old.start(**old.config)
    assert new.process.wait(GUARD_S) == 1 and "this is a second cluster" in new.log()
    for node in controllers:
        check_stopped(node, **config)
        shutil.rmtree(node.disks[0])
        os.rename(node.disks[0] + ".volume", node.disks[0])

    start_controllers()
    new.start(**new.config)
    wait_for(lambda: "a controller has a different cluster id" in new.log(), "the younger node to call")
    check_member(cluster, old)
    assert all(node.answers() for node in controllers)
    new.kill()


def test_an_older_node_with_a_wrong_address_stops_no_cluster(clusters):
    older = clusters(nodes=1)
    stray = start_broker(older, 2, "1@" + address(older.nodes[1]))
    older.wait_ready()
    for node in older.nodes.values():
        node.kill()

    cluster = clusters(nodes=1)
    cluster.create("t")
    stray.start(**{**stray.config, **alone(cluster.nodes[1])})
    wait_for(lambda: "another cluster take node 1" in cluster.run("doctor").stdout, "the finding")
    assert metric(cluster.nodes[1], "cairn_quorum_conflict") == 1
    cluster.cairn("produce", "t", text="still acknowledged\n")


@pytest.mark.parametrize("nodes", [1, 3])
def test_the_marker_keeps_empty_volumes_from_forming_a_cluster(clusters, nodes):
    cluster = clusters(nodes=nodes, start=False, cluster_id=CLUSTER_ID, controller_quorum_formation_wait_ms=0)

    def start_all():
        for node in cluster.nodes.values():
            node.start(controller_quorum_formation_marker_file=node.directory + "/marker")

    start_all()
    cluster.wait_ready()
    cluster.cairn("produce", "t", text="kept\n")
    for node in cluster.nodes.values():
        assert node.stop() == 0
        os.rename(node.disks[0], node.disks[0] + ".volume")

    start_all()
    for node in cluster.nodes.values():
        wait_for(lambda node=node: "forms no new cluster because one has been formed" in node.log(), "it to wait for seconds")
        assert "data volume is mounted" in node.get("/readyz", 503) and not node.answers()
    for node in cluster.nodes.values():
        node.kill()
        shutil.rmtree(node.disks[0])
        os.rename(node.disks[0] + ".volume", node.disks[0])

    start_all()
    check_member(cluster, cluster.nodes[1])


def test_a_node_with_a_marker_gives_no_vote_to_an_empty_node_without_one(clusters):
    cluster = clusters(start=False, cluster_id=CLUSTER_ID)
    other, hidden, new = cluster.nodes.values()

    def start(*nodes):
        for node in nodes:
            node.start(controller_quorum_formation_marker_file=node.directory + "/marker")

    start(other, hidden)
    wait_for(lambda: other.answers() and hidden.answers(), "a majority to form the cluster")
    cluster.create("t", replicas=2)
    cluster.cairn("produce", "t", text="kept\n")
    other.kill()
    hidden.kill()
    os.rename(hidden.disks[0], hidden.disks[0] + ".volume")

    start(hidden, new)
    wait_for(lambda: "role=leader" in new.log() or new.log().count("has no known leader") > 1, "the new node to try for seconds")
    assert "role=leader" not in new.log()

    hidden.kill()
    shutil.rmtree(hidden.disks[0])
    os.rename(hidden.disks[0] + ".volume", hidden.disks[0])
    start(other, hidden)
    cluster.wait_ready()
    assert cluster.cairn("consume", "t", "--until-end") == "kept\n"


def test_a_node_with_anothers_id_does_not_lead_a_new_cluster(clusters):
    cluster = clusters(start=False, cluster_id=CLUSTER_ID)
    wrong, *others = cluster.nodes.values()
    wrong.start(node_id=2)
    wait_for(lambda: "has no known leader" in wrong.log(), "it to be content with a majority")
    for node in others:
        node.start()
    wait_for(lambda: all(node.answers() for node in others), "the others to form the cluster")
    assert "expects a different node.id at this address" in wrong.log()

    wrong.kill()
    shutil.rmtree(wrong.disks[0])
    wrong.start()
    cluster.wait_ready()


def test_with_formation_off_an_empty_controller_only_joins(clusters):
    cluster = clusters(controller_quorum_auto_join_enable="true")
    node = cluster.nodes[3]
    erase(node)
    wait_for(node.start(controller_quorum_formation_enable="false").answers, "it to join")
    wait_for(lambda: node.get("/readyz", None) == "ok\n", "it to vote")

    lone = clusters(nodes=1, start=False).nodes[1].start(controller_quorum_formation_enable="false")
    wait_for(lambda: "forms no new cluster because one has been formed" in lone.log(), "it to wait for seconds")
    assert not lone.answers()


def test_doctor_names_a_marker_that_cannot_be_written(clusters, tmp_path):
    cluster = clusters(nodes=1, controller_quorum_formation_marker_file=tmp_path / "missing/marker")
    done = cluster.run("doctor")
    assert done.returncode == 1 and "cannot write controller.quorum.formation.marker.file" in done.stdout

    (tmp_path / "missing").mkdir()
    wait_for(lambda: cluster.run("doctor").returncode == 0, "the next attempt")
    assert (tmp_path / "missing/marker").read_text() == cluster.ask("cluster", "describe")[0]["cluster"] + "\n"


def test_doctor_names_the_config_until_it_is_changed(clusters):
    cluster, first = grow(clusters, min_insync_replicas=1)
    done = cluster.run("doctor")
    assert done.returncode == 1 and done.stdout.count("names no other controller") == 1 and "controller 1 names" in done.stdout
    assert [metric(node, "cairn_quorum_config_outdated") for node in cluster.nodes.values()] == [1, 0, 0]
    assert "controller: the config names no other" in first.get("/readyz", None)

    assert first.stop() == 0
    check_member(cluster, first.start(**discover(*cluster.nodes.values())))
    wait_for(lambda: cluster.run("doctor").returncode == 0, "a healthy cluster")
