"""A node that hangs: its connections stay open, and whoever waits for an answer waits for ever."""
import signal
import time

import pytest

from support.clients import Writer, check_complete, kcat, metric, produce, read_all
from support.cluster import GUARD_S, PATIENT, OneController, wait_for
from support.keepalive import spell

PARTITIONS = 3
LISTENS = "0A"
NOT_LEADER_OR_FOLLOWER = 6


def write_to_all(writer, value):
    """Until each partition has taken something that was written after this call."""
    before = len(writer.acknowledged)

    def taken():
        for partition in range(PARTITIONS):
            writer.write(value, partition=partition)
        new = {partition for partition, _, found in writer.acknowledged[before:] if found == value}
        return len(new) == PARTITIONS

    wait_for(taken, "all partitions to take records")


@pytest.mark.parametrize("controller", [False, True])
def test_others_take_over_long_before_a_session_is_over(clusters, controller):
    cluster = clusters(broker_session_timeout_ms=GUARD_S * 1000)
    cluster.create("t", partitions=PARTITIONS)
    leader = cluster.controller()
    if not controller:
        leader = next(node for node in cluster.nodes.values() if node is not leader)
    others = [node for node in cluster.nodes.values() if node is not leader]
    # What is under way to a node that hangs is the client's to give up.
    writer = Writer(cluster, "t", socket_timeout_ms=1000)
    write_to_all(writer, b"before")
    assert writer.producer.flush(GUARD_S) == 0
    leader.signal(signal.SIGSTOP)

    # After a timeout, librdkafka 2.0 can send a queued batch ahead of the retries, and then gives up.
    for partition in range(PARTITIONS):
        writer.write(b"meanwhile", partition=partition)
    assert writer.producer.flush(GUARD_S) == 0
    assert sum(value == b"meanwhile" for _, _, value in writer.acknowledged) == PARTITIONS
    told = "".join(node.log() for node in others)
    assert 'msg="Fencing broker" broker=%d reason="it is unresponsive: ' % leader.id in told, told
    leader.signal(signal.SIGCONT)
    cluster.wait_in_sync("t")
    check_complete(cluster, "t", writer, PARTITIONS)


@pytest.mark.parametrize("cluster_class", [OneController])
def test_who_is_silent_is_asked_many_times(clusters):
    """Questions can get lost. His kernel keeps the connection of each for him, even one that was given up."""
    cluster = clusters(nodes=2, broker_hang_timeout_ms=6000, broker_session_timeout_ms=GUARD_S * 1000)
    silent = cluster.nodes[1]
    silent.signal(signal.SIGSTOP)

    def backlog():
        with open("/proc/net/tcp") as file:
            door, = (row for row in map(str.split, file) if row[1] == spell(silent.host, silent.port) and row[3] == LISTENS)
        return int(door[4].partition(":")[2], 16)

    wait_for(lambda: "it is unresponsive: " in cluster.nodes[2].log(), "the verdict")
    assert backlog() >= 5


def test_a_leader_that_is_left_alone_sends_writers_elsewhere(clusters):
    cluster = clusters(broker_session_timeout_ms=1000, broker_heartbeat_interval_ms=200)
    cluster.create("t")
    kcat(cluster, "-P", "-t", "t", text="something\n")
    leader = cluster.leader("t")
    with open(leader.disks[0] + "/t-0/00000000000000000000.log", "rb") as file:
        batch = file.read()
    others = [node for node in cluster.nodes.values() if node is not leader]
    for node in others:
        node.signal(signal.SIGSTOP)
    for _ in range(2):  # One that waits, and one that need not.
        assert produce(leader, "t", batch, 8, acks=-1) == NOT_LEADER_OR_FOLLOWER
    for node in others:
        node.signal(signal.SIGCONT)
    cluster.wait_in_sync("t")
    kcat(cluster, "-P", "-t", "t", text="more\n")


def test_a_command_passes_over_a_first_server_that_hangs(cluster, time_limit):
    cluster.create("t")
    first = next(node for node in cluster.nodes.values() if node is not cluster.controller())
    cluster.nodes = {first.id: first, **cluster.nodes}
    first.signal(signal.SIGSTOP)
    begun = time.monotonic()
    assert "t" in cluster.cairn("topic", "list").split()
    time_limit("a command whose first server hangs", time.monotonic() - begun, 30)  # The timeout of a request.


@pytest.mark.parametrize("cluster_class", [OneController])
def test_what_only_a_leader_has_acknowledged_is_counted_when_it_is_lost(clusters):
    cluster = clusters(replica_lag_time_max_ms=GUARD_S * 1000, **PATIENT)
    cluster.place("t", "1:2")
    leader, follower, _ = cluster.nodes.values()
    kcat(cluster, "-P", "-t", "t", text="safe\n")
    with open(leader.disks[0] + "/t-0/00000000000000000000.log", "rb") as file:
        batch = file.read()
    follower.signal(signal.SIGSTOP)
    assert [produce(leader, "t", batch, 8, acks=1) for _ in range(10)] == [0] * 10
    leader.kill()
    follower.signal(signal.SIGCONT)
    wait_for(lambda: cluster.leader("t") is follower, "the other one to lead")
    leader.start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    lost = 11 - len(read_all(cluster, "t")[0])  # A fetch that was waiting has taken some along.
    assert 0 < lost <= 10 and metric(leader, "cairn_log_truncated_records_total") == lost
