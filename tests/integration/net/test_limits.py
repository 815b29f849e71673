"""Greedy and broken clients cost the others nothing."""
import glob
import io
import os
import signal
import socket
import struct
import subprocess
import time

import pytest

from support.clients import Writer, check_complete, dropped, kcat, produce_frame, read_all, set_quota, text
from support.cluster import CAIRN, GUARD_S, wait_for
from support.raw_requests import API_VERSIONS, GZIP, MEGABYTE, Peer, batch_of

ALL_SETTINGS = struct.pack(">ihhihibh1si??", 24, 32, 3, 1, -1, 1, 4, 1, b"1", -1, True, True)  # Answered at great length.
ALL_TOPICS = struct.pack(">ihhihi???", 17, 3, 8, 1, -1, -1, False, False, False)
measures_memory = pytest.mark.skipif("/asan/" in CAIRN, reason="AddressSanitizer holds on to what was freed")


def memory(node):
    with open("/proc/%d/status" % node.process.pid) as file:
        return next(int(line.split()[1]) * 1024 for line in file if line.startswith("VmRSS"))


@pytest.fixture
def node(clusters):
    """One that has a listener for clients and another for brokers."""
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1]
    places = ["%s://%s:%d" % (name, node.host, port) for name, port in (("PLAINTEXT", 9092), ("INSIDE", 9094), ("CONTROLLER", 9093))]
    node.start(listeners=",".join(places), listener_security_protocol_map="INSIDE:PLAINTEXT,PLAINTEXT:PLAINTEXT",
               inter_broker_listener_name="INSIDE")
    cluster.wait_ready()
    return node


def set_limits(node, *settings):
    """By the way that is reserved for brokers."""
    node.cluster.cairn("config", "set", *settings, "--broker", 1)


def test_who_comes_when_all_places_are_taken_waits(node):
    set_limits(node, "max.connections=3")
    inside = [Peer(node) for _ in range(3)]
    assert all(peer.asks().is_answered() for peer in inside)
    outside = Peer(node).asks()
    assert outside.is_answered(0.3) is None
    inside[1].socket.close()
    assert outside.is_answered()
    # For a broker whoever was silent for the longest time leaves.
    assert Peer(node, 9094).asks().is_answered()
    assert inside[0].is_answered() is False
    assert inside[2].asks().is_answered() and outside.asks().is_answered()


def test_a_listener_has_limits_of_its_own(node):
    set_limits(node, "listener.name.inside.max.connections=1")
    first = Peer(node, 9094).asks()
    assert first.is_answered()
    second = Peer(node, 9094).asks()
    assert second.is_answered(0.3) is None
    assert Peer(node).asks().is_answered()
    first.socket.close()
    assert second.is_answered()


def test_an_address_has_only_so_many_connections(node):
    set_limits(node, "max.connections.per.ip=2", "max.connections.per.ip.overrides=127.0.0.8:1")
    for source, most in ("127.0.0.7", 2), ("127.0.0.8", 1):
        peers = [Peer(node, source=source).asks() for _ in range(most)]
        assert all(peer.is_answered() for peer in peers)
        assert Peer(node, source=source).asks().is_answered() is False
    assert "too many connections from this address" in node.log()


def test_connections_come_at_a_rate(node):
    set_limits(node, "max.connection.creation.rate=2")
    begin = time.monotonic()
    peers = [Peer(node).asks() for _ in range(25)]  # 20 can be saved up.
    assert all(peer.is_answered() for peer in peers)
    assert time.monotonic() - begin > 1.5


def test_a_rate_of_no_connections_shuts_nobody_out(node):
    set_limits(node, "max.connection.creation.rate=0")
    assert all(Peer(node).asks().is_answered() for _ in range(13))  # 10 can be saved up.


def test_an_address_that_connects_too_often_is_held_up(node):
    assert set_quota(node.cluster, [("ip", "127.0.0.7")], "connection_creation_rate", 1) == 0
    assert all(Peer(node, source="127.0.0.7").asks().is_answered() for _ in range(10))
    wait_for(lambda: not Peer(node, source="127.0.0.7").asks().is_answered(), "it to be too often")
    assert Peer(node, source="127.0.0.8").asks().is_answered()


def test_idle_connections_are_closed(clusters):
    node = clusters(nodes=1, connections_max_idle_ms=700).nodes[1]
    asked, idle, busy = time.monotonic(), Peer(node), Peer(node)
    idle.socket.sendall(API_VERSIONS[:-1])  # Half a question does not count.
    while idle.is_answered(0.2) is None:
        before, asked = asked, time.monotonic()
        if not busy.asks().is_answered():
            assert time.monotonic() - before > 0.69, "it was not idle"
            busy = Peer(node)  # This test slept itself.
    assert idle.is_answered() is False
    assert dropped(node, "idle") > 0


def test_what_is_not_kafka_is_named_in_the_log_and_does_not_fill_it(clusters):
    node = clusters(nodes=1).nodes[1]
    noises = {b"GET / HTTP/1.1\r\n\r\n": "received an HTTP request on a Kafka listener",
              b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03": "received a TLS handshake on a listener without TLS",
              b"\x7f\xff\xff\xff....": "invalid request size"}
    for noise, line in noises.items():
        def is_named():
            peer = Peer(node).pushes(noise)
            assert peer.is_answered() in (True, False)  # It does not wait for 2 GiB.
            return line in node.log()
        wait_for(is_named, "the line")
    begin = time.monotonic()
    for _ in range(300):
        Peer(node).pushes(next(iter(noises)))
    assert node.log().count("subsystem=net") < 30 + time.monotonic() - begin, "one line a second"
    wait_for(lambda: dropped(node, "garbage") >= 303, "all of them to be counted")


def test_bytes_may_come_one_by_one(clusters):
    node = clusters(nodes=1).nodes[1]
    peers = [Peer(node) for _ in range(20)]
    for byte in API_VERSIONS:
        for peer in peers:
            peer.socket.sendall(bytes([byte]))
    assert all(peer.is_answered() for peer in peers)


@measures_memory
def test_who_asks_and_never_reads_gets_little_memory(clusters):
    node = clusters(nodes=1).nodes[1]
    greedy = [Peer(node).pushes(ALL_SETTINGS * 3000) for _ in range(5)]  # That asks for half a gigabyte.
    assert Peer(node).asks().is_answered()
    assert memory(node) < 200 * MEGABYTE
    assert all(peer.is_answered() for peer in greedy)


@measures_memory
def test_who_asks_where_everything_is_and_never_reads_gets_little_memory(clusters):
    """Such answers are made at the end of a turn, when many such questions may have come."""
    cluster = clusters(nodes=1)
    node = cluster.nodes[1]
    for number in range(4):  # A command gives up after half a minute, and disks are slow.
        cluster.create("t%d" % number, partitions=500)
    before = memory(node)
    greedy = [Peer(node) for _ in range(50)]
    for peer in greedy:
        peer.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)  # Or the kernel would take most of it.
        peer.pushes(ALL_TOPICS * 128)  # All of them ask for more than 400 MB.
    assert Peer(node).asks().is_answered()
    assert memory(node) - before < 100 * MEGABYTE or "/tsan/" in CAIRN  # Its shadow memory multiplies each allocation.
    slow = Peer(node).pushes(ALL_TOPICS * 128)
    slow.socket.settimeout(GUARD_S)
    with slow.socket.makefile("rb") as stream:
        for _ in range(128):
            size, = struct.unpack(">i", stream.read(4))
            assert len(stream.read(size)) == size > 2000


@measures_memory
def test_half_requests_do_not_use_up_the_memory(clusters):
    """They are really sent, so only a budget for all of them helps."""
    node = clusters(nodes=1, queued_max_request_bytes=20 * MEGABYTE).nodes[1]
    half = struct.pack(">i", 90 * MEGABYTE) + bytes(15 * MEGABYTE)
    greedy = [Peer(node).pushes(half) for _ in range(12)]
    assert Peer(node).asks().is_answered()
    assert memory(node) < 100 * MEGABYTE

    def has_enough():
        for peer in greedy:
            peer.pushes(peer.rest, 0)
        return "closing a stalled connection: request memory is low" in node.log()

    wait_for(has_enough, "the broker to have enough")
    wait_for(lambda: any(peer.is_answered(0.1) is False for peer in greedy), "somebody to go")


def produce(topic, records, acks):
    return produce_frame(topic, [(0, records)], acks)


@pytest.mark.parametrize("acks", [-1, 1, 0])
def test_what_takes_long_to_unpack_keeps_its_place(clusters, acks):
    """Requests that need a helper and others that do not, all at once over one connection."""
    cluster = clusters(nodes=1)
    cluster.create("t")
    cluster.create("plain", compression_type="uncompressed")
    values = [b"%d" % i * (MEGABYTE // 3 if i % 2 == 0 else 1) for i in range(8)]
    batches = [batch_of(value, GZIP if i % 4 else 0) for i, value in enumerate(values, 1)]
    for topic in "t", "plain":
        peer = Peer(cluster.nodes[1])
        peer.socket.sendall(b"".join(produce(topic, records, acks) for records in batches))
        assert not acks or all(peer.is_answered() for _ in values)
        found = wait_for(lambda: len(read_all(cluster, topic)[0]) == 8 and read_all(cluster, topic)[0], "all of them")
        assert [value for _, value in found] == values


@pytest.mark.parametrize("key", [77, 90], ids=["members", "offsets"])
def test_a_share_group_is_not_described_half_a_million_times(node, key):
    cluster = node.cluster
    cluster.create("t", partitions=100)
    kcat(cluster, "-P", "-t", "t", "-p", 0, text="one\n")
    reader = subprocess.Popen([CAIRN, "kafka-console-share-consumer", "--bootstrap-server", node.address, "--topic", "t", "--group", "g"],
                              stdout=subprocess.DEVNULL)
    try:
        wait_for(lambda: len(cluster.run("kafka-share-groups", "--describe", "--group", "g").stdout.splitlines()) > 100, "its offsets")
        wait_for(lambda: "100" in cluster.run("kafka-share-groups", "--describe", "--group", "g", "--members").stdout.split(), "its assignment")
        groups = b"\x02g" * 500000 + b"\0" if key == 77 else b"\x02g\0\0" * 500000
        body = b"\xa1\xc2\x1e" + groups + b"\0"  # 500,001 as the length of a compact array.
        head = struct.pack(">hhihb", key, 1 if key == 77 else 0, 7, -1, 0)
        greedy = Peer(node).pushes(struct.pack(">i", len(head + body)) + head + body, GUARD_S)
        assert greedy.is_answered() is False
        assert "its response would be too large" in node.log()
        assert Peer(node).asks().is_answered()
    finally:
        reader.kill()
        reader.wait()


def test_records_that_wait_for_followers_take_no_memory(clusters):
    cluster = clusters(nodes=3)
    cluster.create("t")
    leader = cluster.leader("t")
    followers = [node for node in cluster.nodes.values() if node is not leader]
    # A Metadata request between them would hold up the later Produce requests until the earlier ones are answered.
    # With an interval of an hour, librdkafka sends one every second.
    writer = Writer(cluster, "t", enable_idempotence=False, acks="all", topic_metadata_refresh_interval_ms=600000)
    writer.write("first")
    writer.finish()
    before = memory(leader)
    for node in followers:
        node.signal(signal.SIGSTOP)
    for _ in range(50):
        writer.write(bytes(MEGABYTE * 9 // 10))
    wait_for(lambda: sum(map(os.path.getsize, glob.glob(leader.disks[0] + "/t-0/*.log"))) > 45 * MEGABYTE, "all to be appended")
    assert memory(leader) - before < 20 * MEGABYTE or "/asan/" in CAIRN or "/tsan/" in CAIRN
    for node in followers:
        node.signal(signal.SIGCONT)
    assert len(writer.finish()) == 51


def test_no_topic_takes_the_directory_of_the_quorum(clusters):
    """Once it did, and the metadata of the whole cluster was gone."""
    cluster = clusters(nodes=3, auto_create_topics_enable="true")
    cluster.create("t")
    kcat(cluster, "-P", "-t", "t", text="one\n")
    done = cluster.run("topic", "create", "__cluster_metadata")
    assert done.returncode and "is prohibited" in done.stderr
    subprocess.run(["kcat", "-b", cluster.bootstrap, "-P", "-t", "__cluster_metadata", "-X", "message.timeout.ms=1000"],
                   input=b"two\n", timeout=GUARD_S)
    for node in cluster.nodes.values():
        node.kill()
    for node in cluster.nodes.values():
        node.start()
    cluster.wait_ready()
    assert read_all(cluster, "t") == {0: [(0, b"one")]}


def test_the_largest_request_is_as_large_as_it_was_set(clusters):
    node = clusters(nodes=1, socket_request_max_bytes=5000).nodes[1]
    for size in 5000, 5001:
        frame = struct.pack(">i", size) + API_VERSIONS[4:].ljust(size, b"\0")
        assert Peer(node).pushes(frame).is_answered() is (size == 5000)


def test_each_address_without_a_rate_of_its_own_has_the_default(node):
    def comes_in(source):
        """How many of a crowd."""
        peers = [Peer(node, source=source).asks() for _ in range(40)]
        return sum(peer.is_answered() for peer in peers)

    assert comes_in("127.0.0.7") == 40
    assert set_quota(node.cluster, [("ip", "127.0.0.9")], "connection_creation_rate", 1000) == 0
    assert set_quota(node.cluster, [("ip", None)], "connection_creation_rate", 1) == 0
    wait_for(lambda: comes_in("127.0.0.7") < 40, "it to be too often")
    assert comes_in("127.0.0.8") >= 10, "so many can be saved up"
    assert comes_in("127.0.0.9") == 40


def test_who_sends_a_request_by_drops_has_to_go(node):
    """It takes half a minute, which no setting changes."""
    node.cluster.create("t")
    writer = Writer(node.cluster, "t")
    request = struct.pack(">i", 40 * MEGABYTE) + API_VERSIONS[4:].ljust(40 * MEGABYTE, b"\0")
    unsent = io.BytesIO(request)
    begin = time.monotonic()
    steady = Peer(node).pushes(unsent.read(100), GUARD_S)  # He takes longer, but at the pace of a real line.
    slow = Peer(node).pushes(request[:100], GUARD_S)

    def has_gone():
        steady.socket.sendall(unsent.read(20000))
        writer.write("served")
        writer.finish()
        return slow.pushes(b"\0").is_answered(0.2) is False

    wait_for(has_gone, "the slow one to go")
    assert time.monotonic() - begin > 29
    assert steady.pushes(unsent.read(), GUARD_S).is_answered()
    assert dropped(node, "slow") == 1 and "timed out waiting for the rest of a request" in node.log()
    check_complete(node.cluster, "t", writer)


def test_who_does_not_take_his_answers_has_to_go_when_others_need_the_memory(clusters):
    cluster = clusters(nodes=1, queued_max_request_bytes=MEGABYTE)
    node = cluster.nodes[1]
    cluster.create("t")
    writer, modest, deaf = Writer(cluster, "t"), Peer(node), []

    def has_enough():
        if len(deaf) < 10:
            deaf.append(Peer(node))
            deaf[-1].socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)  # Or the kernel would take most of it.
            deaf[-1].pushes(ALL_SETTINGS * 300, GUARD_S)
        writer.write("served")
        writer.finish()
        return dropped(node, "memory")

    def is_cut_off(peer):
        """Without reading, which would be a move."""
        return len(peer.pushes(API_VERSIONS, GUARD_S).rest) > 0

    wait_for(has_enough, "the broker to have enough")
    wait_for(lambda: any(map(is_cut_off, deaf)), "one of them to go")
    assert "closing a stalled connection: request memory is low" in node.log()
    assert modest.asks().is_answered()
    check_complete(cluster, "t", writer)


def test_the_general_limit_is_a_synonym_of_a_listeners_own(clusters):
    cluster = clusters(nodes=1)
    own = "listener.name.plaintext.max.connections=400"
    cluster.cairn("config", "set", "max.connections=500", own, "--broker", 1)
    assert ("synonyms={DYNAMIC_BROKER_CONFIG:%s, DYNAMIC_BROKER_CONFIG:max.connections=500, DEFAULT_CONFIG:max.connections=2147483647}" % own
            in cluster.cairn("kafka-configs", "--describe", "--broker", 1))
