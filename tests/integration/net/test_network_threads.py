"""Connections that other threads look after behave like all others."""
import os
import socket
import struct

import pytest

from support.clients import Writer, check_complete
from support.cluster import GUARD_S, wait_for
from support.data_loops import loop_threads

MEGABYTE = 1000 * 1000


def threads(node):
    """By name of the system: those that have used their own stack at all."""
    return len(os.listdir("/proc/%d/task" % node.process.pid))


@pytest.fixture
def node(clusters):
    cluster = clusters(nodes=1, num_network_threads=2, message_max_bytes=20 * MEGABYTE)
    return cluster.nodes[1]


def fetch(topic):
    """All of partition 0, by hand."""
    body = struct.pack(">iiiib", -1, 0, 1, 100 * MEGABYTE, 0) + struct.pack(">ih", 1, len(topic)) + topic.encode()
    body += struct.pack(">iiqi", 1, 0, 0, 100 * MEGABYTE)
    return struct.pack(">ihhih", len(body) + 10, 1, 4, 7, -1) + body


def test_small_and_huge_records_both_ways(node):
    cluster = node.cluster
    cluster.create("both", partitions=3)
    writer = Writer(cluster, "both", message_max_bytes=15 * MEGABYTE)
    for number in range(3000):
        writer.write(b"%d" % number, partition=number % 3)
    for partition in range(3):
        writer.write(b"x" * 10 * MEGABYTE, partition=partition)
    check_complete(cluster, "both", writer, 3)
    assert threads(node) >= 3


def test_a_reader_that_stops_listening_gets_all_in_the_end(node):
    cluster = node.cluster
    cluster.create("slow")
    writer = Writer(cluster, "slow", batch_size=MEGABYTE, linger_ms=50)
    for _ in range(50000):
        writer.write(os.urandom(1000))
    writer.finish()
    size = os.path.getsize(os.path.join(node.disks[0], "slow-0", "00000000000000000000.log"))
    with socket.create_connection((node.host, node.port), GUARD_S) as reader, \
            socket.create_connection((node.host, node.port), GUARD_S) as leaver:
        leaver.sendall(fetch("slow"))
        reader.sendall(fetch("slow"))
        assert leaver.recv(MEGABYTE)  # It goes in the middle of its answer.
        leaver.close()
        length = struct.unpack(">i", reader.recv(4, socket.MSG_WAITALL))[0]
        assert length > size
        left = length
        while left:
            part = reader.recv(min(left, MEGABYTE))
            assert part, "the broker hung up %d bytes before the end" % left
            left -= len(part)


def test_a_reader_keeps_a_segment_that_is_deleted_under_him(node):
    cluster = node.cluster
    cluster.create("brief", segment_bytes=20 * MEGABYTE, file_delete_delay_ms=0)
    writer = Writer(cluster, "brief", batch_size=MEGABYTE, linger_ms=50)
    for _ in range(25000):
        writer.write(os.urandom(1000))
    writer.finish()
    path = os.path.join(node.disks[0], "brief-0", "00000000000000000000.log")
    with open(path, "rb") as file:
        segment = file.read()
    with socket.create_connection((node.host, node.port), GUARD_S) as reader:
        reader.sendall(fetch("brief"))
        length = struct.unpack(">i", reader.recv(4, socket.MSG_WAITALL))[0]
        plan = os.path.join(cluster.directory, "plan.json")
        with open(plan, "w") as out:
            out.write('{"version": 1, "partitions": [{"topic": "brief", "partition": 0, "offset": 25000}]}')
        cluster.cairn("kafka-delete-records", "--offset-json-file", plan)
        wait_for(lambda: not os.path.exists(path) and not os.path.exists(path + ".deleted"), "the segment to be removed")
        assert reader.makefile("rb").read(length).endswith(segment)


def test_there_are_as_many_data_loops_as_the_broker_or_a_listener_asks_for(node):
    cluster = node.cluster
    cluster.create("t")
    for setting, number, whom in (("num.network.threads", 6, ["--broker", 1]),
                                  ("listener.name.plaintext.num.network.threads", 7, ["--all-brokers"]),
                                  ("listener.name.plaintext.num.network.threads", 9, ["--broker", 1])):
        cluster.cairn("config", "set", "%s=%d" % (setting, number), *whom)
        wait_for(lambda: len(loop_threads(node)) >= number, "more data loops")
        assert len(loop_threads(node)) == number
