"""`cairn broker remove` and `maintenance`, `topic set-replication`, and `rebalance` beside the balancer."""
import contextlib
import json
import os
import pty
import re
import subprocess
import threading

import pytest

from support.clients import Writer, check_complete
from support.cluster import CAIRN, PATIENT, Cluster, OneController, wait_for
from support.decommission import lose
from support.joining import join
from support.rebalancing import SLOW, begin, fill, homes, interrupt, outcome, throttles  # noqa: F401

SETTINGS = {"num_io_threads": 2, "balancer_disk_max_load": 1, **PATIENT, **SLOW}
THROTTLE = "balancer.throttle.bytes.per.second"
with_three_voters = pytest.mark.parametrize("cluster_class", [Cluster])


@pytest.fixture
def cluster_class():
    return OneController


def status(cluster):
    return cluster.ask("rebalance", "--status")


def broker(cluster, number):
    return next((row for row in status(cluster)["brokers"] if row["broker"] == number), None)


def crawl(cluster):
    """A partition that fill() has written then takes minutes."""
    cluster.cairn("config", "set", THROTTLE + "=1024", "--all-brokers")


def hurry(cluster):
    cluster.cairn("config", "unset", THROTTLE, "--all-brokers")


def leaders(cluster, topic):
    return [row["leader"] for row in cluster.ask("topic", "describe", topic)]


@contextlib.contextmanager
def load(cluster, topic, partitions):
    """Writes meanwhile, and checks afterwards that nothing is lost."""
    writer, enough = Writer(cluster, topic), threading.Event()

    def write():
        number = 0
        while not enough.wait(0.005):
            number += 1
            writer.write(b"%d" % number, partition=number % partitions)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        enough.set()
        thread.join()
    check_complete(cluster, topic, writer, partitions)


def test_a_broker_is_drained_under_load_and_is_safe_to_stop(clusters):
    cluster = clusters(nodes=4, **SETTINGS)
    cluster.create("t", partitions=8, replicas=3)
    with load(cluster, "t", 8):
        assert "safe to stop" in cluster.cairn("broker", "remove", 1)
        cluster.create("new", partitions=8, replicas=3)
        assert all(sorted(replicas) == [2, 3, 4] for replicas in homes(cluster, "t") + homes(cluster, "new"))

        (row,) = cluster.ask("broker", "remove", 1)
        assert (row["broker"], row["state"], row["is_safe_to_stop"], row["replicas_left"]) == (1, "safe_to_stop", True, 0)
        assert cluster.nodes[1].stop() == 0


@pytest.mark.parametrize("is_running", [True, False])
def test_a_removed_broker_is_unregistered_once_it_has_stopped(clusters, is_running):
    cluster = clusters(**{**SETTINGS, "broker_session_timeout_ms": 6000}, min_insync_replicas=1)
    cluster.place("t", "1:2,3:1")
    writer = fill(cluster, "t", 2, kilobytes=100)
    if not is_running:
        lose(cluster, 1)
    cluster.cairn("broker", "remove", 1)
    if is_running:
        assert broker(cluster, 1)["removal"] == "safe_to_stop"
        assert cluster.nodes[1].stop() == 0

    wait_for(lambda: not broker(cluster, 1), "the broker to be unregistered")
    assert cluster.ask("broker", "remove", 1)[0]["state"] == "unregistered"
    assert [sorted(replicas) for replicas in homes(cluster, "t")] == [[2, 3], [2, 3]]
    check_complete(cluster, "t", writer, 2)


def test_what_cannot_be_done_is_refused_and_changes_nothing(clusters):
    cluster = clusters(**SETTINGS)
    cluster.place("t", "1:2:3")
    assert "cannot remove broker 1" in cluster.cairn("broker", "remove", 1, status=1)
    assert "cannot remove broker 9" in cluster.cairn("broker", "remove", 9, status=1)
    assert "maintenance of broker 9" in cluster.cairn("broker", "maintenance", 9, status=1)
    assert "replication factor of t" in cluster.cairn("topic", "set-replication", "t", 4, status=1)
    assert "min.insync.replicas" in cluster.cairn("topic", "set-replication", "t", 1, status=1)
    assert "UNKNOWN_TOPIC" in cluster.cairn("topic", "set-replication", "none", 2, status=1)

    assert homes(cluster, "t") == [[1, 2, 3]]
    assert {row["removal"] for row in status(cluster)["brokers"]} == {"not_removing"}


@pytest.mark.parametrize("line", [
    "broker remove", "broker remove one", "broker remove 1 2", "broker remove 4294967297", "broker maintenance 1 --for soon",
    "broker maintenance 1 --for 8d", "broker maintenance 1 --for 0s", "broker maintenance 1 --end --force",
    "broker maintenance 1 --end --for 1h", "topic set-replication t", "topic set-replication t 0", "topic set-replication t 13",
    "topic set-replication a/b 2"])
def test_wrong_arguments_are_rejected_before_connecting(clusters, line):
    clusters(nodes=1, start=False).cairn(*line.split(), status=2)


def test_a_voter_is_drained_but_is_not_safe_to_stop(clusters, begin):  # noqa: F811
    cluster = clusters(nodes=2, **SETTINGS)
    cluster.place("t", "2")
    fill(cluster, "t", 1)
    crawl(cluster)
    command = begin(cluster, "broker", "remove", 2, "-o", "json")
    assert "cairn quorum remove 2" in command.said

    hurry(cluster)
    code, said = outcome(command)
    assert code == 1 and "cairn quorum remove 2" in said.splitlines()[-1]
    (row,) = json.load(command.stdout)
    assert (row["state"], row["is_safe_to_stop"]) == ("still_voter", False)
    assert homes(cluster, "t") == [[1]]


@with_three_voters
def test_a_voter_is_safe_to_stop_once_it_has_left_the_quorum(clusters):
    cluster = clusters(**SETTINGS)
    cluster.create("t", partitions=3, replicas=2)
    number = next(node.id for node in cluster.nodes.values() if node is not cluster.controller())
    cluster.cairn("broker", "remove", number, status=1)
    cluster.cairn("quorum", "remove", number)
    assert "safe to stop" in cluster.cairn("broker", "remove", number)


def test_a_removal_is_interrupted_repeated_and_cancelled(clusters, begin):  # noqa: F811
    cluster = clusters(**SETTINGS)
    cluster.place("t", "1:2,2:1")
    writer = fill(cluster, "t", 2)
    crawl(cluster)
    interrupt(begin(cluster, "broker", "remove", 1))

    seen = wait_for(lambda: (now := status(cluster))["running"] == 2 and now["bytes_left"] and now, "both moves")
    assert (seen["state"], seen["is_enabled"], seen["throttle_bytes"]) == ("moving", False, 1024)
    assert [(move["reason"], move["from"], move["to"]) for move in seen["moves"]] == [("remove", [1], [3])] * 2
    text = cluster.cairn("rebalance", "--status")
    assert "State: moving" in text and "2 moves are running" in text and "being removed" in text

    again = begin(cluster, "broker", "remove", 1)
    assert cluster.ask("broker", "remove", 1, "--cancel")[0]["state"] == "not_removing"
    code, said = outcome(again)
    assert code == 1 and "cancelled by another command" in said and re.search(r"2 replicas left, [1-9][0-9.]* .iB to copy", said)
    wait_for(lambda: homes(cluster, "t") == [[1, 2], [2, 1]], "the former replicas")
    cluster.cairn("broker", "remove", 1, "--cancel")
    cluster.create("wide", replicas=3)
    check_complete(cluster, "t", writer, 2)


def test_a_terminal_gets_a_progress_bar(clusters):
    cluster = clusters(**SETTINGS)
    cluster.place("t", "1:2")
    fill(cluster, "t", 1)
    crawl(cluster)
    screen, terminal = pty.openpty()
    with subprocess.Popen([CAIRN, "broker", "remove", "1", "--bootstrap-server", cluster.bootstrap],
                          stdout=subprocess.DEVNULL, stderr=terminal) as process:
        os.close(terminal)
        shown = b""
        while b"--]   0% 1 replicas left" not in shown:
            shown += os.read(screen, 1000)
        hurry(cluster)
        with contextlib.suppress(OSError):  # That is how a terminal ends.
            while os.read(screen, 1000):
                pass
    os.close(screen)
    assert process.returncode == 0


def test_a_removal_that_stays_stalled_ends_the_command_and_stays_in_force(clusters, begin):  # noqa: F811
    cluster = clusters(nodes=4, min_insync_replicas=1, **SETTINGS)
    cluster.place("t", "1")
    writer = fill(cluster, "t", 1)
    crawl(cluster)
    command = begin(cluster, "broker", "remove", 1, "-o", "json")
    lose(cluster, 1)
    code, said = outcome(command)
    assert code == 1 and "stalled with 1 replicas left" in said and "the removal stays in force" in said
    assert json.load(command.stdout)[0]["stall_cause"] == "no_leader"
    assert "Remedy: " in cluster.cairn("rebalance", "--status")

    cluster.nodes[1].start()
    hurry(cluster)
    wait_for(lambda: broker(cluster, 1)["removal"] == "safe_to_stop", "the removal to go on by itself")
    check_complete(cluster, "t", writer)


def test_a_partition_is_drained_after_a_crash_of_its_only_replica(clusters):
    """Its leader is marked as recovering until the ISR grows, which here only the move can bring about."""
    cluster = clusters(nodes=2, **SETTINGS)
    cluster.place("t", "1")
    writer = fill(cluster, "t", 1, kilobytes=100)
    lose(cluster, 1)
    cluster.nodes[1].start()
    cluster.wait_ready()
    wait_for(lambda: cluster.partition("t")["leader"] == 1, "the election")
    cluster.cairn("broker", "remove", 1)
    check_complete(cluster, "t", writer)


@with_three_voters
def test_a_removal_survives_the_loss_of_the_controller_that_the_command_asks(clusters, begin):  # noqa: F811
    cluster = clusters(**SETTINGS)
    join(cluster, 4)
    controller = cluster.controller()
    one, other = (number for number in (1, 2, 3) if number != controller.id)
    cluster.place("t", "4:%d,%d:4" % (one, other))
    writer = fill(cluster, "t", 2)
    crawl(cluster)

    command = begin(type("Bootstrap", (), {"bootstrap": controller.address}), "broker", "remove", 4)
    wait_for(lambda: status(cluster)["running"] == 2, "both moves")
    controller.kill()
    assert cluster.controller() is not controller
    controller.start()
    hurry(cluster)
    assert outcome(command)[0] == 0
    assert all(4 not in replicas and len(replicas) == 2 for replicas in homes(cluster, "t"))
    check_complete(cluster, "t", writer, 2)


@with_three_voters
def test_a_rolling_restart_through_maintenance_moves_and_loses_nothing(clusters):
    cluster = clusters(**SETTINGS)
    cluster.create("t", partitions=6)
    before = homes(cluster, "t")
    with load(cluster, "t", 6):
        for node in cluster.nodes.values():
            wait_for(lambda node=node: cluster.run("broker", "maintenance", node.id).returncode == 0, "a safe moment")
            wait_for(lambda node=node: node.id not in leaders(cluster, "t"), "the brokers to know the new leaders")
            assert node.stop() == 0
            node.start()
            cluster.wait_ready()
            assert not broker(cluster, node.id)["is_in_maintenance"]
    assert homes(cluster, "t") == before


def test_a_maintenance_is_refused_if_a_partition_or_the_quorum_needs_the_broker(clusters):
    cluster = clusters(**SETTINGS)
    assert "quorum" in cluster.cairn("broker", "maintenance", 3, status=1)
    cluster.place("t", "1:2:3,2:3:1")

    (row,) = cluster.ask("broker", "maintenance", 1, "--for", "10m")
    assert row["is_in_maintenance"] and row["is_safe_to_stop"] and row["leaders"] == 0 and 0 < row["repairs_held_ms"] <= 600000
    assert leaders(cluster, "t") == [2, 2]
    assert "in maintenance, repairs held for" in cluster.cairn("rebalance", "--status")
    assert "min.insync.replicas" in cluster.cairn("broker", "maintenance", 2, status=1)
    assert "is not safe" in cluster.cairn("broker", "maintenance", 2, "--force")
    assert leaders(cluster, "t") == [3, 3]

    cluster.cairn("broker", "maintenance", 2, "--end")
    assert cluster.ask("broker", "maintenance", 1, "--end") == [
        {"broker": 1, "is_in_maintenance": False, "is_safe_to_stop": False, "repairs_held_ms": 0, "leaders": 1}]
    assert leaders(cluster, "t") == [1, 2]


def test_a_rebalance_leaves_a_broker_in_maintenance_alone(clusters):
    cluster = clusters(min_insync_replicas=1, **SETTINGS)
    cluster.place("t", "1:2")
    cluster.cairn("broker", "maintenance", 1)
    cluster.cairn("rebalance", "--execute", "--repair-only")
    assert cluster.nodes[1].stop() == 0
    assert "maintenance" in cluster.cairn("rebalance", "--execute", "--repair-only")
    assert homes(cluster, "t") == [[1, 2]]


def test_the_replication_factor_is_raised_and_lowered_under_load(clusters):
    cluster = clusters(min_insync_replicas=1, **SETTINGS)
    cluster.create("t", partitions=6, replicas=1)
    with load(cluster, "t", 6):
        assert cluster.cairn("topic", "set-replication", "t", 3) == "Topic t has replication factor 3.\n"
        assert all(len(row["isr"]) == 3 for row in cluster.ask("topic", "describe", "t"))
        for _ in range(2):
            (row,) = cluster.ask("topic", "set-replication", "t", 2)
            assert (row["topic"], row["replication_factor"], row["state"], row["partitions_left"]) == ("t", 2, "done", 0)
            assert [len(replicas) for replicas in homes(cluster, "t")] == [2] * 6


def test_a_replication_change_that_is_undone_or_cancelled_fails(clusters, begin):  # noqa: F811
    cluster = clusters(min_insync_replicas=1, **SETTINGS)
    cluster.place("t", "1")
    writer = fill(cluster, "t", 1)
    crawl(cluster)

    for undo in ("topic", "set-replication", "t", 1), ("rebalance", "--cancel"):
        command = begin(cluster, "topic", "set-replication", "t", 2, "-o", "json")
        assert status(cluster)["replications"] == [{"topic": "t", "replication_factor": 2, "partitions_left": 1}]
        cluster.cairn(*undo)
        code, said = outcome(command)
        assert code == 1 and "another command" in said and json.load(command.stdout)[0]["state"] == "cancelled"
        assert homes(cluster, "t") == [[1]]
    check_complete(cluster, "t", writer)


def test_cancel_stops_all_moves_and_pauses_the_balancer_until_resume(clusters, begin):  # noqa: F811
    cluster = clusters(min_insync_replicas=1, **SETTINGS)
    assert status(cluster)["state"] == "off" and "is off" in cluster.run("rebalance", "--resume").stderr
    cluster.place("t", "1")
    cluster.place("by-hand", "2")
    fill(cluster, "t", 1)
    fill(cluster, "by-hand", 1)
    crawl(cluster)
    cluster.cairn("config", "set", "follower.replication.throttled.replicas=*", "--topic", "by-hand")
    cluster.cairn("config", "set", "follower.replication.throttled.rate=1000", "--broker", 3)
    cluster.move("by-hand", 3)
    interrupt(begin(cluster, "broker", "remove", 1))
    wait_for(lambda: {move["reason"] for move in status(cluster)["moves"]} == {"manual", "remove"}, "both moves")
    cluster.cairn("config", "set", "balancer.enable=true", "--all-brokers")

    done = cluster.run("rebalance", "--cancel", "-o", "json")
    assert done.returncode == 0 and json.loads(done.stdout) == [{"topic": "t", "partition": 0}, {"topic": "by-hand", "partition": 0}]
    assert "Cancelled the removal of broker 1" in done.stderr and "cairn rebalance --resume" in done.stderr
    assert "Cancelled 1 manual reassignments" in done.stderr
    assert (homes(cluster, "t"), homes(cluster, "by-hand")) == ([[1]], [[2]])
    assert status(cluster)["state"] == "paused" and "cairn rebalance --resume" in cluster.cairn("rebalance", "--status")

    (row,) = cluster.ask("rebalance", "--resume")
    assert row["is_enabled"] and not row["is_paused"]


def test_execute_neither_awaits_nor_cancels_nor_throttles_the_balancers_moves(clusters, begin):  # noqa: F811
    cluster = clusters(nodes=4, min_insync_replicas=1, **SETTINGS)
    cluster.place("t", "1")
    cluster.place("uneven", ",".join(["4"] * 9))
    fill(cluster, "t", 1)
    crawl(cluster)
    interrupt(begin(cluster, "broker", "remove", 1))
    (move,) = wait_for(lambda: status(cluster)["moves"], "the move")
    (target,) = move["to"]

    cluster.cairn("rebalance", "--execute", "--throttle", 100000000)
    assert {home for (home,) in homes(cluster, "uneven")} == {2, 3, 4}
    assert "the balancer is moving it" in cluster.cairn("rebalance", "--execute", "--exclude-broker", target, status=1)
    assert "1 replicas are still on excluded brokers" in cluster.cairn("rebalance", "--execute", "--exclude-broker", 1, status=1)
    assert [(row["topic"], row["reason"], row["to"]) for row in status(cluster)["moves"]] == [("t", "remove", [target])]
    assert not throttles(cluster, "t", "uneven")


def test_a_user_who_may_only_describe_the_cluster_sees_the_status_and_changes_nothing(clusters):
    login = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="n" password="p" user_n="p";'
    cluster = clusters(nodes=1, authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                       super_users="User:n", allow_everyone_if_no_acl_found="true", sasl_enabled_mechanisms="PLAIN",
                       listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
                       sasl_mechanism_controller_protocol="PLAIN", listener_name_controller_plain_sasl_jaas_config=login, **SETTINGS)
    cluster.create("t")
    cluster.cairn("acl", "add", "ANONYMOUS", "describe", "cluster-action", "--cluster")
    for line in ("broker remove 1", "broker remove 1 --cancel", "broker maintenance 1 --force", "broker maintenance 1 --end",
                 "topic set-replication t 1", "rebalance --resume", "rebalance --cancel"):
        assert "CLUSTER_AUTHORIZATION_FAILED" in cluster.cairn(*line.split(), status=1), line
    assert not broker(cluster, 1)["is_in_maintenance"]
