"""Memory runs out under living brokers."""
import contextlib
import http.client
import itertools
import mmap
import os
import random
import re
import socket
import struct
import subprocess
import threading

import confluent_kafka
import pytest

from support.clients import Writer, check_complete, move_replica, read_committed
from support.cluster import CAIRN, GUARD_S, ROOT, wait_for

ROUNDS = int(os.environ.get("ROUNDS", 6))  # How many allocations fail.
STRIDE = int(os.environ.get("STRIDE", 100))  # One in so many places fails; 1: each, which takes minutes.
SIZE = 8 * (5 + 65536)
has_own_heap = pytest.mark.skipif("/asan/" in CAIRN or "/tsan/" in CAIRN, reason="a sanitizer brings its own allocation")


class Memory:
    """Allocations of a node that fail when they are told to (bad_memory.c says how)."""

    def __init__(self, directory):
        library, control = os.path.join(directory, "bad_memory.so"), os.path.join(directory, "control")
        source = os.path.join(ROOT, "tests/support/bad_memory.c")
        subprocess.run(["gcc", "-O1", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-o", library, source], check=True)
        with open(control, "w+b") as file:
            file.write(bytes(SIZE))
            file.flush()
            self.numbers = mmap.mmap(file.fileno(), SIZE)
        self.environment = {"LD_PRELOAD": library, "BAD_MEMORY": control}

    def fail(self, at=0, largest=0, stride=0):
        self.numbers[:32] = struct.pack("=QQQQ", 0, at, largest, stride)

    def failed_places(self):
        return struct.unpack_from("=Q", self.numbers, 32)[0]

    def has_failed(self):
        count, at, _ = struct.unpack_from("=QQQ", self.numbers)
        return count >= at


@pytest.fixture
def memory(tmp_path):
    return Memory(str(tmp_path))


@has_own_heap
def test_who_runs_out_of_memory_ends_and_loses_nothing(clusters, memory):
    cluster = clusters(nodes=1, environment=memory.environment)
    node = cluster.nodes[1]
    cluster.create("t", partitions=2, segment_bytes=2000)
    writer = Writer(cluster, "t", batch_num_messages=5, reconnect_backoff_max_ms=500)
    ends = 0
    for turn in range(ROUNDS):
        memory.fail(at=random.Random(turn).randrange(1, 5000))
        written = 0
        while not memory.has_failed() and node.process.poll() is None:
            if len(writer.producer) < 50:  # Or there would be much to be written afterwards.
                writer.write("%d-%d" % (turn, written), partition=written % 2)
                written += 1
            else:
                writer.producer.poll(0.01)
        memory.fail()
        status = node.stop()  # It can do without what it did not get, or it is on its way out.
        ends += status != 0
        assert status in (0, 1) and node.log().count("out of memory") == ends
        node.start()
        cluster.wait_ready()
    assert ends
    check_complete(cluster, "t", writer, 2)


@has_own_heap
def test_a_request_without_memory_costs_its_own_connection(clusters, memory):
    cluster = clusters(nodes=1, environment=memory.environment)
    node = cluster.nodes[1]
    cluster.create("t")
    writer = Writer(cluster, "t")
    writer.write("before")
    writer.finish()
    memory.fail(largest=1 << 20)
    size = 8 << 20
    with socket.create_connection((node.host, node.port), GUARD_S) as greedy:
        try:
            greedy.sendall(struct.pack(">i", size) + bytes(size))
            assert greedy.recv(1) == b"", "the broker answers"
        except ConnectionError:
            pass
    assert "not enough memory for its request" in node.log()
    writer.write("after")
    check_complete(cluster, "t", writer)


class Supervisor(threading.Thread):
    """Starts a node again whenever it has ended for want of memory. Any other end is noted."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.node, self.ends, self.wrong = node, 0, []

    def run(self):
        seen = len(self.node.log()) if self.node.process else 0
        while len(self.wrong) < 20 and (status := self.node.start().process.wait()) != 0:
            self.ends += 1
            said = self.node.log()[seen:]  # Another thread may have had the last word.
            seen += len(said)
            if status != 1 or not re.search("^cairn: .*memory", said, re.M):
                self.wrong.append((status, said[-300:]))

    def ends_it(self):
        """Only one that has answered: before that the signal would kill it."""
        process = self.node.process
        with contextlib.suppress(OSError, http.client.HTTPException):
            self.node.get("/livez", None)
            process.terminate()
        self.join(0.5)
        return not self.is_alive()

    def finish(self, memory):
        wait_for(self.ends_it, "a stop in good order")
        print("%d places have failed, and the node has ended %d times" % (memory.failed_places(), self.ends))
        assert self.ends and not self.wrong
        memory.fail()


def insist(action):
    def once():
        try:
            return action() or True
        except confluent_kafka.KafkaException as error:
            assert not error.args[0].fatal() and not error.args[0].txn_requires_abort(), error
        except (OSError, http.client.HTTPException):
            pass
    return wait_for(once, "the node to get through it")


@has_own_heap
def test_each_place_that_allocates_fails_once(clusters, memory):
    """From the first start to the last stop: a topic, records, a transaction, a group, the metrics."""
    cluster = clusters(nodes=1, start=False, environment=memory.environment, offsets_topic_num_partitions=1,
                       transaction_state_log_num_partitions=1, create_topics="t:2:1,txn:1:1")
    node, swift = cluster.nodes[1], {"reconnect.backoff.ms": 10, "reconnect.backoff.max.ms": 20, "retry.backoff.ms": 10, "log_level": 0}
    memory.fail(stride=STRIDE)
    supervisor = Supervisor(node)
    supervisor.start()
    insist(lambda: node.get("/livez"))
    writer = Writer(cluster, "t", batch_num_messages=5, compression_codec="zstd", reconnect_backoff_max_ms=100)
    for number in range(300):
        writer.write("%0200d" % number, partition=number % 2)
    writer.finish()
    client = {"bootstrap.servers": cluster.bootstrap, **swift}
    producer = confluent_kafka.Producer({**client, "transactional.id": "x", "transaction.timeout.ms": 900000})
    insist(lambda: producer.init_transactions(5))
    producer.begin_transaction()
    producer.produce("txn", "whole")
    insist(lambda: producer.commit_transaction(GUARD_S))
    consumer = confluent_kafka.Consumer({**client, "group.id": "g", "auto.offset.reset": "earliest", "session.timeout.ms": 6000})
    consumer.subscribe(["t"])
    wait_for(lambda: (record := consumer.poll(0.1)) is not None and not record.error(), "a record")
    consumer.close()
    insist(lambda: node.get("/metrics"))
    supervisor.finish(memory)
    node.start()
    cluster.wait_ready()
    check_complete(cluster, "t", writer, 2)
    assert read_committed(cluster, "txn", 1) == [b"whole"]


@has_own_heap
def test_each_place_that_allocates_fails_once_in_one_of_three(clusters, memory):
    """It is behind and needs a snapshot, follows, moves its replica to another disk, leads, and is needed for an election."""
    cluster = clusters(disks=2, metadata_log_max_record_bytes_between_snapshots=2000)
    cluster.place("t", "3:1:2", "segment.bytes=5000")
    *others, node = cluster.nodes.values()
    writer, numbers = Writer(cluster, "t", batch_num_messages=5, reconnect_backoff_max_ms=100), itertools.count(10 ** 9)
    supervisor = Supervisor(node)

    def write_after(condition, what):
        def asks():
            assert not supervisor.wrong
            with contextlib.suppress(AssertionError, OSError, struct.error):  # It has ended instead of answering.
                return condition()

        wait_for(asks, what)
        for _ in range(100):
            writer.write("%0200d" % next(numbers))
        writer.finish()

    def decide():
        return cluster.run("config", "set", "retention.ms=%d" % next(numbers), "--topic", "t").returncode == 0

    def segments(of):
        return sorted(name for name in os.listdir(of.disks[0] + "/__cluster_metadata-0") if name.endswith(".log"))

    def leads():
        cluster.run("kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")
        return cluster.leader("t") is node

    wait_for(lambda: any(os.path.exists(disk + "/t-0") for disk in node.disks), "its replica")
    assert node.stop() == 0
    free, = (disk for disk in node.disks if not os.path.exists(disk + "/t-0"))
    wait_for(decide, "a decision that it has missed")
    newest = max(segments(other)[-1] for other in others)
    write_after(lambda: decide() and all(segments(other)[0] > newest for other in others), "that to be in snapshots only")
    cluster.environment = memory.environment
    memory.fail(stride=STRIDE)
    supervisor.start()
    write_after(lambda: len(cluster.partition("t")["isr"]) == 3, "it to catch up")
    write_after(lambda: move_replica(node, "t", free) == 0 and os.path.exists(free + "/t-0"), "the move")
    write_after(leads, "it to lead")
    gone = max(others, key=lambda other: other is cluster.controller())
    gone.kill()
    write_after(decide, "the two to decide")
    supervisor.finish(memory)
    gone.start()
    node.start()
    cluster.wait_ready()
    write_after(leads, "it to serve what it has")
    check_complete(cluster, "t", writer)
