"""Descriptors run out under living brokers."""
import os
import resource
import socket

from clients import Writer, check_complete, kcat
from cluster import CAIRN, GUARD_S, wait_for


def crowd(node, count):
    """Connections that are there, and say nothing."""
    return [socket.create_connection((node.host, node.port), GUARD_S) for _ in range(count)]


def leave(connections):
    for connection in connections:
        connection.close()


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
    wait_for(lambda: "there are no descriptors left" in node.log(), "the broker to turn somebody away")
    assert open_files(node) < 90, "a quarter is not for clients"
    for i in range(5):  # Replicas of it, too.
        cluster.create("u%d" % i)
        cluster.wait_in_sync("u%d" % i)
    leave(visitors)
    wait_for(lambda: open_files(node) < 60, "the crowd to be gone")
    wait_for(lambda: node.get("/readyz", None) == "ok\n", "it to be ready")
    check_complete(cluster, "t", writer)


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
    wait_for(lambda: "cannot write down what this node promises" in node.log() or node.process.poll(), "an election")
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


def test_a_broker_ends_in_order_with_few_descriptors_to_spare(clusters):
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
    assert node.stop() == 0
    assert os.path.exists(os.path.join(node.disks[0], ".kafka_cleanshutdown")), node.log()[-500:]
