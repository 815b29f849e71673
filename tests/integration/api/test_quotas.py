"""Who uses more than he may is slowed down, and nobody else."""
import itertools
import os
import struct
import time

import confluent_kafka
import pytest

from support.clients import Writer, describe_dirs, move_replica, produce_frame, set_quota, text
from support.cluster import GUARD_S, wait_for
from support.pipelining import converse
from support.raw_requests import batch_of
from support.sasl import PLAIN, doors, settings_of


def write_as_told(cluster, client_id):
    """2.6 MB, piece by piece. Yields how long it took, and the longest pause that a broker asked for; both in seconds."""
    pauses = [0]
    writer = Writer(cluster, "t", client_id=client_id, batch_num_messages=1, max_in_flight=1, on_throttle=lambda event: pauses.append(event.throttle_time))
    begin = time.monotonic()
    for _ in range(26):
        writer.write(b"x" * 100000)
    writer.finish()
    return time.monotonic() - begin, max(pauses)


def test_a_producer_keeps_to_its_rate(cluster):
    cluster.create("t", partitions=1)
    assert set_quota(cluster, [("client-id", "slow")], "producer_byte_rate", 2e5) == 0
    assert set_quota(cluster, [("client-id", "slow")], "no_such_quota", 1) == 42
    # Ten seconds' worth can be saved up; what comes on top takes its time.
    took, pause = write_as_told(cluster, "slow")
    assert took > 2 and (pause > 0 or took > 3), "only who is that slow by himself does not have to pause"
    assert set_quota(cluster, [("client-id", "slow")], "producer_byte_rate", None) == 0
    assert write_as_told(cluster, "slow")[1] == 0


def test_a_consumer_that_had_too_much_gets_nothing_and_pauses(clusters):
    """KIP-219: the answer comes at once, and nothing is read until the time that it names is over."""
    cluster = clusters(nodes=1, quota_window_num=2)
    cluster.create("t")
    write_megabytes(cluster, 2)
    assert set_quota(cluster, [("client-id", None)], "consumer_byte_rate", 1000000) == 0
    fetch = 1, 4, struct.pack(">iiiib", -1, 30000, 1, 10000000, 0) + struct.pack(">i", 1) + text("t") + struct.pack(">iiqi", 1, 0, 0, 10000000)
    answers = converse(cluster.nodes[1], *[fetch] * GUARD_S)
    assert len(next(answers)[0]) > 900000 and len(next(answers)[0]) > 900000

    # A slow machine earns more bytes meanwhile. timing_test.c checks which response is empty, and the pause.
    empty = next(answer for answer, _ in answers if len(answer) <= 900000)
    later, then = next(answers)
    throttle_ms, = struct.unpack(">i", empty[:4])
    assert len(empty) < 100 and 0 < throttle_ms < 1100 and len(later) > 900000
    assert then > (throttle_ms - 1) / 1000  # The node's clock counts whole milliseconds.


def test_a_consumer_does_not_wait_for_more_than_its_quota_allows(clusters):
    cluster = clusters(nodes=1)
    cluster.create("t")
    write_megabytes(cluster, 1)
    fetch = 1, 4, struct.pack(">iiiibi", -1, 2000 * GUARD_S, 500000, 10000000, 0, 1) + text("t") + struct.pack(">iiqi", 1, 0, 0, 10000000)
    for client, rate, least, most in (None, 12345, 50000, 150000), ("greedy", 2 ** 63 - 1, 1000000, 1100000):
        assert set_quota(cluster, [("client-id", client)], "consumer_byte_rate", rate) == 0
        (answer, _), = converse(cluster.nodes[1], fetch)
        assert least < len(answer) < most


def test_time_has_a_quota(clusters):
    cluster = clusters(nodes=1, quota_window_num=2)
    assert set_quota(cluster, [("user", None)], "request_percentage", 0.1) == 0
    configs = 32, 1, struct.pack(">ib", 1, 4) + text("1") + struct.pack(">i?", -1, True)
    times = [struct.unpack(">i", answer[:4])[0] for answer, _ in converse(cluster.nodes[1], *[configs] * 30)]
    assert times[0] == 0 and 0 < max(times) <= 1000


def test_the_nudges_of_a_node_do_not_wait_for_the_debts_of_clients(clusters):
    """They are one user where nobody logs in. If each paused for its second, they would outlast the guard."""
    cluster = clusters(nodes=1, quota_window_num=2)
    assert set_quota(cluster, [("user", None)], "request_percentage", 0.000001) == 0
    configs = 32, 1, struct.pack(">ib", 1, 4) + text("1") + struct.pack(">i?", -1, True)
    begin = time.monotonic()
    list(converse(cluster.nodes[1], configs))
    list(converse(cluster.nodes[1], *[(18, 32767, b"\0")] * 2))
    assert time.monotonic() - begin > 0.9
    sender = b"\1\xb4\x7e\x10" + struct.pack(">qq", 1, 0)  # The tag of net/senders.h.
    for answer, then in converse(cluster.nodes[1], *[(18, 32767, sender)] * (2 * GUARD_S)):
        assert answer[:2] == b"\0\x23" and then < GUARD_S


def test_the_time_that_helpers_take_to_unpack_counts(clusters):
    cluster = clusters(nodes=1, quota_window_num=2)
    cluster.create("t")
    assert set_quota(cluster, [("user", None)], "request_percentage", 0.1) == 0
    (answer, _), = converse(cluster.nodes[1], (0, 7, produce_frame("t", [(0, batch_of(bytes(90 << 20), 1))], 1)[14:]))
    assert answer[15:17] == b"\0\0" and struct.unpack(">i", answer[-4:])[0] > 0


def test_partitions_that_come_and_go_have_a_quota(clusters):
    """KIP-599: what exceeds it is refused to clients that understand, and older ones just pause."""
    cluster = clusters(controller_quota_window_num=1)
    assert set_quota(cluster, [("client-id", "greedy")], "controller_mutation_rate", 2) == 0

    def create(name):
        topic = bytes([len(name) + 1]) + name.encode() + struct.pack(">ih", 5, 1) + b"\1\1\0"
        (answer, _), = converse(cluster.nodes[2], (19, 6, b"\0\2" + topic + struct.pack(">i?", 10000, False) + b"\0"))
        at = 1 + 4 + 2 + len(name)
        return struct.unpack(">i", answer[1:5])[0], struct.unpack(">h", answer[at:at + 2])[0]

    begin = time.monotonic()
    throttle_ms, error = create("first")
    assert error == 0 and 1498 - (time.monotonic() - begin) * 1000 <= throttle_ms <= 1501  # See also timing_test.c.
    names = ("more%d" % number for number in itertools.count())

    def refused():
        """The next one, unless it took so long to ask for it that the debt was paid: then there is a new one."""
        name = next(names)
        throttle_ms, error = create(name)
        assert error in (0, 89) and 0 < throttle_ms <= 1501
        return error and name

    name = wait_for(refused, "a refusal")
    wait_for(lambda: create(name)[1] == 0, "the quota")


def write_megabytes(cluster, count):
    writer = Writer(cluster, "t", batch_size=100000)
    for _ in range(count * 20):
        writer.write(os.urandom(50000))
    writer.finish()


@pytest.mark.parametrize("side", ["leader", "follower"])
def test_a_replica_that_lags_is_copied_at_the_throttled_rate(cluster, side):
    cluster.create("t")
    cluster.wait_in_sync("t")
    late = next(node for node in cluster.nodes.values() if node is not cluster.leader("t"))
    late.stop()
    write_megabytes(cluster, 6)
    cluster.cairn("config", "set", side + ".replication.throttled.replicas=0:1,0:2,0:3", "--topic", "t")
    cluster.cairn("config", "set", side + ".replication.throttled.rate=2000000", "--all-brokers")
    begin = time.monotonic()
    late.start()
    cluster.wait_in_sync("t")
    assert time.monotonic() - begin > 1.4  # A second's worth is saved up, and the last piece may be early.
    # Whoever is in sync is not held back, or he would not stay so. Otherwise this would take an hour.
    cluster.cairn("config", "set", side + ".replication.throttled.rate=1000", "--all-brokers")
    write_megabytes(cluster, 6)


def test_a_replica_moves_to_another_disk_at_the_throttled_rate(clusters):
    cluster = clusters(nodes=1, disks=2)
    node = cluster.nodes[1]
    cluster.create("t")
    write_megabytes(cluster, 6)
    rate = "replica.alter.log.dirs.io.max.bytes.per.second"
    cluster.cairn("config", "set", rate + "=1000", "--broker", 1)
    home, = describe_dirs(node, "t")
    other = next(disk for disk in node.disks if disk != home)
    assert move_replica(node, "t", other) == 0
    wait_for(lambda: describe_dirs(node, "t")[other][0] > 0, "the first piece")
    begin = time.monotonic()
    cluster.cairn("config", "set", rate + "=2000000", "--broker", 1)
    wait_for(lambda: list(describe_dirs(node, "t")) == [other], "the move")
    assert time.monotonic() - begin > 1.4


@pytest.mark.parametrize("loops", ["1", "4"])
def test_throttled_partitions_take_turns(clusters, loops):
    cluster = clusters(environment={"KAFKA_NUM_IO_THREADS": loops}, replica_fetch_response_max_bytes=10000, min_insync_replicas=1)
    cluster.cairn("kafka-topics", "--create", "--topic", "t", "--replica-assignment", ",".join(["1:2"] * 6))
    late = cluster.nodes[2]
    late.stop()
    writer = Writer(cluster, "t", acks=1, enable_idempotence=False, batch_num_messages=1)
    for number in range(6 * 30):
        writer.write(bytes(10000), partition=number % 6)
    writer.finish()
    cluster.cairn("config", "set", "follower.replication.throttled.replicas=*", "--topic", "t")
    cluster.cairn("config", "set", "follower.replication.throttled.rate=100000", "--all-brokers")
    late.start()

    def sizes():
        return [os.path.getsize("%s/t-%d/%020d.log" % (late.disks[0], partition, 0)) for partition in range(6)]

    wait_for(lambda: sum(sizes()) > 6 * 70000, "seven batches for each")
    assert min(sizes()) > 40000


def test_the_quota_that_names_a_user_most_closely_is_his(clusters):
    cluster = clusters(nodes=1, start=False, sasl_enabled_mechanisms="PLAIN")
    cluster.settings["listener.name.sasl_plaintext.plain.sasl.jaas.config"] = PLAIN + 'user_alice="x" user_bob="x" user_carol="x";'
    cluster.nodes[1].start(listeners=doors(cluster.nodes[1]))
    cluster.wait_ready()
    cluster.create("t")

    def pause(user, client_id):
        """In hours, after 360 kB: it tells the rate, however slow this machine is. Nobody sits it out."""
        pauses = [0]
        writer = Writer(cluster, "t", client_id=client_id, on_throttle=lambda event: pauses.append(event.throttle_time),
                        **settings_of(cluster, user, "x"))
        writer.write(bytes(360000))
        writer.finish()
        return round(max(pauses) / 3600)

    assert set_quota(cluster, [("user", "alice")], "producer_byte_rate", 20) == 0
    assert set_quota(cluster, [("user", "alice"), ("client-id", "special")], "producer_byte_rate", 50) == 0
    assert pause("bob", "special") == 0
    assert set_quota(cluster, [("user", None)], "producer_byte_rate", 5) == 0
    assert pause("alice", "one") == 5
    assert pause("alice", "special") == 2
    assert pause("alice", "another") == 10, "her other clients share one quota"
    assert pause("bob", "special") == 20
    assert pause("carol", "special") == 20, "each user has the default for himself"


def test_librdkafka_hears_that_it_has_read_too_much(clusters):
    cluster = clusters(nodes=1)
    cluster.create("t")
    cluster.cairn("produce", "t", text="." * 360000 + "\n")
    assert set_quota(cluster, [("client-id", "slow")], "consumer_byte_rate", 50) == 0
    for client_id, hours in ("slow", 2), ("other", 0):
        pauses = [0]
        consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g", "enable.auto.commit": False,
                                             "client.id": client_id, "enable.partition.eof": True,
                                             "throttle_cb": lambda event: pauses.append(event.throttle_time)})
        consumer.assign([confluent_kafka.TopicPartition("t", 0, 0)])
        assert len(wait_for(lambda: consumer.poll(0.1), "the record").value()) == 360000
        wait_for(lambda: consumer.poll(0.1) is not None or max(pauses), "the next answer: the end, or a pause")
        consumer.close()
        assert round(max(pauses) / 3600) == hours


def test_librdkafka_hears_that_it_has_taken_too_much_time(clusters):
    cluster = clusters(nodes=1, quota_window_num=2)
    cluster.create("t")
    slow, other = [], []
    writers = [Writer(cluster, "t", client_id=client_id, on_throttle=events.append, topic_metadata_refresh_interval_ms=GUARD_S * 1000)
               for client_id, events in (("slow", slow), ("other", other))]

    def is_throttled():
        for writer in writers:
            writer.write("x")
            writer.finish()
        return slow

    assert not is_throttled()
    assert set_quota(cluster, [("client-id", "slow")], "request_percentage", 0.0001) == 0
    wait_for(is_throttled, "a pause")
    assert 0 < slow[0].throttle_time <= 1 and not other
