"""Descriptors run out under living brokers."""
import glob
import os
import resource
import socket
import struct
import time

import pytest
from kafka.record.memory_records import MemoryRecordsBuilder

from support.clients import Writer, check_complete, dropped, kcat, produce
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, wait_for


def crowd(node, count, port=None):
    """Connections that are there, and say nothing."""
    return [socket.create_connection((node.host, port or node.port), GUARD_S) for _ in range(count)]


def leave(connections):
    for connection in connections:
        connection.close()


def is_heard_as_node(connection):
    """Replica 9 fetches nothing."""
    frame = struct.pack(">hhihiiiibi", 1, 4, 7, -1, 9, 0, 0, 0, 0, 0)
    connection.sendall(struct.pack(">i", len(frame)) + frame)
    return connection.recv(1000) != b""


def open_files(node):
    return len(os.listdir("/proc/%d/fd" % node.process.pid))


def test_a_crowd_leaves_descriptors_for_files_and_brokers(clusters):
    cluster = clusters(start=False)
    node = cluster.nodes[1]
    node.command = lambda properties: ["prlimit", "--nofile=100", CAIRN, "server", properties]
    cluster.start()
    cluster.create("t")
    writer = Writer(cluster, "t")
    writer.write("before")
    visitors = crowd(node, 200)
    wait_for(lambda: "too many open files" in node.log(), "the broker to turn somebody away")
    assert open_files(node) < 90, "a quarter is not for clients"
    for i in range(5):  # Replicas of it, too.
        cluster.create("u%d" % i)
        cluster.wait_in_sync("u%d" % i)
    leave(visitors)
    wait_for(lambda: open_files(node) < 60, "the crowd to be gone")
    wait_for(lambda: node.get("/readyz", None) == "ok\n", "it to be ready")
    check_complete(cluster, "t", writer)


@pytest.mark.parametrize("files, settings", [(200, {}), (1000, {"listener_name_controller_max_connections": 0})])
def test_a_crowd_at_the_door_of_controllers_keeps_nobody_out(clusters, files, settings):
    """Of two voters both are needed."""
    cluster = clusters(nodes=2, start=False, **settings)
    node, other = cluster.nodes.values()
    node.command = lambda properties: ["prlimit", "--nofile=%d" % files, CAIRN, "server", properties]
    cluster.start()
    follower, = crowd(node, 1, CONTROLLER_PORT)
    assert is_heard_as_node(follower)
    visitors = crowd(node, 300, CONTROLLER_PORT)
    wait_for(lambda: dropped(node, "crowd") >= 260, "the first of them to be sent away")
    assert is_heard_as_node(follower)
    other.kill()
    other.start()
    cluster.wait_ready()
    cluster.create("t")
    writer = Writer(cluster, "t")
    writer.write("x")
    check_complete(cluster, "t", writer)
    leave(visitors)


def test_the_door_of_controllers_has_a_rate_and_never_closes(clusters):
    begin = time.monotonic()
    node = clusters(nodes=1, listener_name_controller_max_connection_creation_rate=0).nodes[1]
    for _ in range(200):
        with crowd(node, 1, CONTROLLER_PORT)[0] as connection:
            assert is_heard_as_node(connection)
    assert time.monotonic() - begin > 2, "16 a second, and those of ten seconds at once"


def test_a_voter_outlives_a_time_without_descriptors(clusters):
    """None is left for the file that says whom it has voted for, and there is an election."""
    cluster = clusters()
    cluster.create("t", partitions=3, segment_bytes=2000)
    writer = Writer(cluster, "t", batch_num_messages=10)
    leader = cluster.controller()
    node = next(other for other in cluster.nodes.values() if other is not leader)
    _, most = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (3, most))
    for i in range(300):
        writer.write(str(i), partition=i % 3)
    leader.kill()
    wait_for(lambda: "cannot write quorum-state" in node.log() or node.process.poll(), "an election")
    assert node.process.poll() is None
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (most, most))
    leader.start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    check_complete(cluster, "t", writer, 3)


def test_a_broker_starts_with_more_replicas_than_descriptors(clusters):
    cluster = clusters(nodes=1, disks=2)
    cluster.create("t", partitions=200)
    writer = Writer(cluster, "t")
    for partition in range(200):
        writer.write("x", partition=partition)
    node = cluster.nodes[1]
    writer.finish()
    node.stop()
    node.command = lambda properties: ["prlimit", "--nofile=100", CAIRN, "server", properties]
    node.start()
    cluster.wait_ready()
    assert "level=error" not in node.log()
    assert [kcat(cluster, "-C", "-t", "t", "-p", partition, "-e", "-q") for partition in (0, 199)] == ["x\n"] * 2


@pytest.mark.parametrize("at_last", [300, 200])  # None is left, as when all new logs are being flushed.
def test_a_broker_ends_in_order_with_few_descriptors_to_spare(clusters, at_last):
    """Each log has five files to write then."""
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1]
    node.command = lambda properties: ["prlimit", "--nofile=300", CAIRN, "server", properties]
    cluster.start()
    cluster.create("t", partitions=200)
    writer = Writer(cluster, "t")
    for partition in range(200):
        writer.write("x", partition=partition)
    writer.finish()
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (at_last, 300))
    assert node.stop() == 0
    assert os.path.exists(os.path.join(node.disks[0], ".kafka_cleanshutdown")), node.log()[-500:]


@pytest.mark.parametrize("timestamp", [-1, 1])
def test_retention_needs_no_descriptor_for_each_segment(clusters, timestamp):
    cluster = clusters(nodes=1, log_retention_ms=-1, log_retention_check_interval_ms=100, log_scrub_interval_ms=-1)
    node = cluster.nodes[1]
    for topic, when in ("t", timestamp), ("witness", 1):
        cluster.create(topic, segment_bytes=100)
        builder = MemoryRecordsBuilder(2, 0, 100)
        builder.append(when, None, b"x")
        builder.close()
        assert all(produce(node, topic, bytes(builder.buffer()), 7) == 0 for _ in range(200))
    assert node.stop() == 0
    cluster.start()
    counts = [open_files(node)]

    def is_done():
        counts.append(open_files(node))
        return len(glob.glob(node.disks[0] + "/*-0/*.log")) <= 3 + (199 if timestamp < 0 else 0)

    cluster.cairn("config", "set", "log.retention.ms=86400000", "--broker", 1)
    wait_for(is_done, "retention")
    assert max(counts) < counts[0] + 100
