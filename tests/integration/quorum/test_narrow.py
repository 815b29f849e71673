"""A node that is behind catches up with the metadata over a line on which that takes longer than any time-out."""
import signal
import socket
import struct
import threading
import time

import pytest

from support.clients import ask, text
from support.cluster import CONTROLLER_PORT, PATIENT, wait_for

LINE_PORT, BYTES_A_SECOND = 9094, 20000


class Line:
    """Leads to the controller of a node. When it is narrow, each connection brings BYTES_A_SECOND of his answers."""

    narrow = False

    def __init__(self, node):
        self.node, self.door = node, socket.create_server((node.host, LINE_PORT))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            try:
                near, _ = self.door.accept()
            except OSError:
                return
            threading.Thread(target=self.join, args=(near,), daemon=True).start()

    def join(self, near):
        with near, socket.socket() as far:
            if far.connect_ex((self.node.host, CONTROLLER_PORT)) == 0:
                threading.Thread(target=self.carry, args=(near, far, False), daemon=True).start()
                self.carry(far, near, True)

    def carry(self, source, sink, answers):
        try:
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(2500):
                time.sleep(len(data) / BYTES_A_SECOND if answers and self.narrow else 0)
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass

    def close(self):
        self.door.shutdown(socket.SHUT_RDWR)
        self.door.close()


@pytest.fixture
def lined(clusters):
    lines = []

    def begin(**settings):
        cluster = clusters(start=False, **PATIENT, **settings)
        nodes = cluster.nodes.values()
        cluster.settings["controller.quorum.voters"] = ",".join("%d@%s:%d" % (n.id, n.host, LINE_PORT) for n in nodes)
        lines.extend(map(Line, nodes))
        for node in nodes:
            start(node)
        cluster.wait_ready()
        return cluster, lines

    yield begin
    for line in lines:
        line.close()


def start(node):
    node.start(advertised_listeners="PLAINTEXT://%s,CONTROLLER://%s:%d" % (node.address, node.host, LINE_PORT))


def fill(cluster, topic, size):
    """One batch of metadata of about that size."""
    replicas = ",".join(["100:1"] * (size // 12))
    cluster.create(topic, replicas=1, leader_replication_throttled_replicas=replicas, follower_replication_throttled_replicas=replicas)


def followers(cluster):
    leader = cluster.controller()
    return [node for node in cluster.nodes.values() if node is not leader]


def comes_back(node, lines):
    before = node.log().count("from RECOVERY to RUNNING")
    for line in lines:
        line.narrow = True
    start(node)
    wait_for(lambda: node.log().count("from RECOVERY to RUNNING") > before, "it to be in service")


@pytest.mark.parametrize("snapshot", [False, True])
def test_a_voter_catches_up_whom_the_majority_needs(lined, snapshot):
    cluster, lines = lined(metadata_log_max_record_bytes_between_snapshots=10000 if snapshot else 20000000)
    late, other = followers(cluster)
    late.stop()
    for number in range(14):
        fill(cluster, "t%d" % number, 8000)
    other.kill()
    comes_back(late, lines)
    assert ("loaded a metadata snapshot fetched from the quorum leader" in late.log()) == snapshot


def test_one_batch_takes_longer_than_the_fetch_time_out(lined):
    cluster, lines = lined()
    late, _ = followers(cluster)
    late.stop()
    fill(cluster, "t", 64000)
    comes_back(late, lines)


def test_who_has_only_a_part_of_the_news_denies_no_topic(lined):
    """librdkafka drops the records of a topic that is said to be unknown."""
    cluster, lines = lined(controller_quorum_fetch_max_bytes=4000)
    late, _ = followers(cluster)
    late.signal(signal.SIGSTOP)
    del cluster.nodes[late.id]  # No command waits for it.
    try:
        for number in range(3):
            fill(cluster, "t%d" % number, 8000)
    finally:
        cluster.nodes[late.id] = late
    time.sleep(2)  # For 1.5 s what a node has heard counts as news.
    for line in lines:
        line.narrow = True
    late.signal(signal.SIGCONT)

    def knows():
        answer = ask(late, 3, 4, struct.pack(">i", 1) + text("t2") + b"\0")
        end = answer.rindex(text("t2"))
        assert answer[end - 2:end] != struct.pack(">h", 3)
        return answer[end - 2:end] == b"\0\0"

    wait_for(knows, "it to know the last topic")
