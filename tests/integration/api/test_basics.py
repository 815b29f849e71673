"""Three brokers, stock clients: what a user does in the first hour."""
import base64
import json
import signal
import socket
import struct

import kafka

from support.clients import PATIENTLY, Writer, ask, check_complete, delete_records, describe_from, kcat, produce, read_all, text
from support.cluster import BROKER_PORT, GUARD_S, PATIENT, wait_for

WORDS = "/usr/share/dict/words"
UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER, INVALID_TOPIC_EXCEPTION = 3, 6, 17
FETCH_SESSION_ID_NOT_FOUND, UNSUPPORTED_COMPRESSION_TYPE, INVALID_RECORD = 70, 76, 87


def words(count):
    with open(WORDS) as file:
        return [line.rstrip("\n") for line in file][:count]


def test_text_goes_through_kcat_line_by_line(clusters):
    cluster = clusters(**PATIENT)
    cluster.create("words", partitions=6)
    lines = words(10000)
    kcat(cluster, "-P", "-t", "words", "-X", "acks=all", "-z", "lz4", text="\n".join(lines) + "\n")
    out = kcat(cluster, "-C", "-t", "words", "-e", "-q", "-f", "%p %o %s\n").splitlines()
    assert sorted(line.split(" ", 2)[2] for line in out) == sorted(lines)
    order = {word: number for number, word in enumerate(lines)}
    last = {}
    for line in out:
        partition, offset, word = line.split(" ", 2)
        assert last.get(partition, (-1, -1)) < (int(offset), order[word])
        last[partition] = (int(offset), order[word])


def test_kafka_python_writes_and_reads(cluster):
    cluster.create("t", partitions=2)
    producer = kafka.KafkaProducer(bootstrap_servers=cluster.bootstrap.split(","), acks="all", compression_type="gzip", retries=100, **PATIENTLY)
    sent = [producer.send("t", b"v%d" % i, key=b"k%d" % i, headers=[("h", b"x")]).get(GUARD_S) for i in range(50)]
    producer.close()
    consumer = kafka.KafkaConsumer(bootstrap_servers=cluster.bootstrap.split(","), auto_offset_reset="earliest", **PATIENTLY)
    parts = [kafka.TopicPartition("t", p) for p in (0, 1)]
    consumer.assign(parts)
    got = {}
    while len(got) < len(sent):
        for part, records in consumer.poll(1000).items():
            for record in records:
                assert record.headers == [("h", b"x")]
                got[(part.partition, record.offset)] = record.value
    assert got == {(m.partition, m.offset): b"v%d" % i for i, m in enumerate(sent)}
    ends = consumer.end_offsets(parts)
    assert sum(ends.values()) == 50
    consumer.close()


def test_a_topic_that_is_asked_for_comes_into_being(cluster):
    kcat(cluster, "-P", "-t", "new", text="hello\n")
    assert kcat(cluster, "-C", "-t", "new", "-e", "-q") == "hello\n"


def test_a_clean_stop_is_quick_and_loses_nothing(cluster):
    cluster.create("t", partitions=3)
    writer = Writer(cluster, "t")
    for i in range(2000):
        writer.write(b"%d" % i)
        if i == 1000:
            assert cluster.nodes[2].stop() == 0
    check_complete(cluster, "t", writer, 3)
    cluster.nodes[2].start()
    cluster.wait_in_sync("t")


def test_all_nodes_crash_and_nothing_is_lost(cluster):
    cluster.create("t", partitions=3)
    writer = Writer(cluster, "t")
    for i in range(3000):
        writer.write(b"%d" % i)
    writer.finish()
    for node in cluster.nodes.values():
        node.signal(signal.SIGKILL)
    for node in cluster.nodes.values():
        node.process.wait()
        node.start()
    cluster.wait_ready()
    check_complete(cluster, "t", writer, 3)


def test_the_leader_then_the_controller_are_killed_under_load(cluster):
    cluster.create("t", partitions=6)
    writer = Writer(cluster, "t")
    for i in range(30000):
        writer.write(b"%d" % i)
        if i == 8000:
            victim = cluster.leader("t")
            victim.kill()
        if i == 16000:
            victim.start()
            cluster.wait_in_sync("t")
        if i == 20000:
            cluster.controller().kill()
    check_complete(cluster, "t", writer, 6)


def test_garbage_harms_nobody(cluster):
    cluster.create("t")
    host = cluster.nodes[1].host
    for data in (b"GET / HTTP/1.1\r\n\r\n", b"\0" * 64, b"\xff" * 64, struct.pack(">i", 100 << 20) + b"x",
                 struct.pack(">ihhih", 10, 3, 99, 1, -1), struct.pack(">ihhihi", 14, 3, 9, 1, -1, 2**31 - 1)):
        for port in (9092, 9093):
            with socket.create_connection((host, port)) as peer:
                peer.sendall(data)
                peer.settimeout(0.2)
                try:
                    peer.recv(100)
                except socket.timeout:
                    pass
                except ConnectionError:
                    pass
    kcat(cluster, "-P", "-t", "t", text="still here\n")
    assert read_all(cluster, "t")[0] == [(0, b"still here")]


def test_who_ends_a_fetch_session_is_not_kept_waiting(clusters):
    cluster = clusters(nodes=1)
    made, = json.loads(cluster.cairn("topic", "create", "t", "-o", "json"))
    topic = base64.urlsafe_b64decode(made["id"] + "==")

    def fetch(session, epoch, wait_ms, topics=()):
        """Version 13, the first one with topic ids; arrays are as long as their first byte says, less one."""
        parts = b"".join(topic + b"\2" + struct.pack(">iiqiqi", 0, -1, 0, -1, -1, 1 << 20) + bytes(2) for topic in topics)
        frame = struct.pack(">hhihx", 1, 13, 7, -1) + struct.pack(">iiiibii", -1, wait_ms, 1, 1 << 20, 0, session, epoch)
        frame += bytes([len(topics) + 1]) + parts + b"\1\1\0"
        connection.sendall(struct.pack(">i", len(frame)) + frame)

    def hear():
        """(error code, session)"""
        answer = answers.read(struct.unpack(">i", answers.read(4))[0])
        return struct.unpack_from(">hi", answer, 9)

    with socket.create_connection((cluster.nodes[1].host, BROKER_PORT), GUARD_S) as connection:
        answers = connection.makefile("rb")
        fetch(0, 0, 0, [topic])
        error, session = hear()
        assert error == 0 and session > 0
        fetch(session, 1, GUARD_S * 2000)  # There is nothing to read.
        fetch(session, -1, 0)
        assert hear() == (0, session)
        assert hear() == (0, 0)
        fetch(session, 2, 0)
        assert hear() == (FETCH_SESSION_ID_NOT_FOUND, 0)


def test_a_directory_has_one_master(cluster):
    node = cluster.nodes[1]
    first = node.process
    node.start()
    assert node.process.wait(GUARD_S) == 1
    assert "in use by another process" in node.log()
    node.process = first
    wait_for(lambda: cluster.ask("cluster", "describe"), "the cluster")


def test_cursors_that_point_nowhere(cluster):
    """A client may send any number as the place to go on from."""
    cluster.create("t", partitions=3)
    node = cluster.nodes[1]
    for partition, error in (0, 0), (2, 0), (3, 0), (2**31 - 1, 0), (-1, 42), (-2**31, 42):
        for limit in 2000, 1, 0, -1:
            assert describe_from(node, ["t"], "t", partition, limit) == error, (partition, limit)
    assert describe_from(node, ["t"], "s", 0) == 42
    assert node.process.poll() is None


def test_who_asks_the_wrong_broker_is_told_the_right_one(clusters):
    """Also by a broker that has no replica (KIP-951)."""
    cluster = clusters(**PATIENT)
    made, = json.loads(cluster.cairn("topic", "create", "t", "--replication-factor", 1, "-o", "json"))
    topic = base64.urlsafe_b64decode(made["id"] + "==")
    leader = cluster.leader("t")
    other = next(node for node in cluster.nodes.values() if node is not leader)
    fetch = b"\0" + struct.pack(">iiibii", 0, 0, 1 << 20, 0, 0, -1) + b"\2" + topic + b"\2"
    fetch += struct.pack(">iiqiqi", 0, -1, 0, -1, -1, 1 << 20) + bytes(2) + b"\1\1\0"
    answer = ask(other, 1, 16, fetch)
    assert struct.pack(">ih", 0, NOT_LEADER_OR_FOLLOWER) in answer
    assert leader.host.encode() + struct.pack(">i", BROKER_PORT) in answer
    assert delete_records(other, "t", 0)[0] == NOT_LEADER_OR_FOLLOWER
    assert delete_records(leader, "t", 0, partition=1)[0] == UNKNOWN_TOPIC_OR_PARTITION


def test_a_broker_on_all_addresses_names_the_one_that_was_reached(clusters):
    """A coordinator at 127.0.0.1 is of no use to a client on another machine."""
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1].start_everywhere()
    cluster.wait_ready()

    def coordinator():
        """FindCoordinator: (host, port)"""
        answer = ask(node, 10, 0, text("g"))
        error, size = struct.unpack_from(">h4xh", answer)
        return error == 0 and (answer[8:8 + size].decode(), *struct.unpack_from(">i", answer, 8 + size))

    assert wait_for(coordinator, "the coordinator") == (node.host, node.port)


def test_brokers_on_all_addresses_find_each_other_by_the_name_of_the_machine(clusters):
    cluster = clusters(nodes=2, start=False)
    for node in cluster.nodes.values():
        node.start_everywhere()
    cluster.wait_ready()
    name = socket.getaddrinfo(socket.gethostname(), None, flags=socket.AI_CANONNAME)[0][3]
    hosts = {row["broker"]: row["host"] for row in cluster.ask("cluster", "describe")}
    assert name in hosts.values() and set(hosts.values()) <= {name, *(node.host for node in cluster.nodes.values())}
    cluster.create("t", replicas=2)
    cluster.wait_in_sync("t")


def test_a_batch_from_the_middle_of_a_log_is_not_taken_as_new(clusters):
    cluster = clusters(**PATIENT)
    cluster.create("t")
    for value in ("first", "second"):
        kcat(cluster, "-P", "-t", "t", "-z", "zstd", text=value * 100 + "\n")
    leader = cluster.leader("t")
    with open(leader.disks[0] + "/t-0/00000000000000000000.log", "rb") as file:
        log = file.read()
    end = 12 + struct.unpack_from(">i", log, 8)[0]
    assert produce(leader, "t", log[end:], 8) == INVALID_RECORD
    # Nor is a compression that whoever speaks such old versions cannot read.
    assert produce(leader, "t", log[:end], 6) == UNSUPPORTED_COMPRESSION_TYPE
    assert produce(leader, "t", log[:end], 8, acks=-1) == 0
    assert read_all(cluster, "t")[0][2] == (2, b"first" * 100)


def test_an_idempotent_producer_goes_on_when_its_topic_was_made_anew(cluster):
    cluster.create("t")
    writer = Writer(cluster, "t")
    for life in range(2):
        for number in range(10):
            writer.write(b"%d.%d" % (life, number))
        writer.finish()
        if life == 0:
            cluster.cairn("topic", "delete", "t")
            made = cluster.run("topic", "create", "t")  # Or the writer has just made it, by asking for it.
            assert made.returncode == 0 or "TOPIC_ALREADY_EXISTS" in made.stderr, made.stderr
    assert read_all(cluster, "t")[0] == [(number, b"1.%d" % number) for number in range(10)]


def test_a_name_that_no_topic_can_have_is_no_passing_error(cluster):
    """Metadata: one topic, by name"""
    answer = ask(cluster.nodes[1], 3, 0, struct.pack(">i", 1) + text("usable as a file name"))
    assert answer.endswith(struct.pack(">ih", 1, INVALID_TOPIC_EXCEPTION) + text("usable as a file name") + struct.pack(">i", 0))
