"""Records are deleted and compacted while a replica, or a producer, is away."""
import pathlib
import shutil
import signal
import struct
import time

import confluent_kafka
import pytest

from support.clients import Writer, ask, delete_records, packed, read_all, read_committed
from support.cluster import GUARD_S, PATIENT, OneController, wait_for
from support.compaction import QUICK, read_keyed, state_of, wait_compacted


@pytest.fixture
def cluster_class():
    return OneController


def let_lead(cluster, number):
    """The preferred one, which has been away."""
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    cluster.cairn("kafka-leader-election", "--election-type", "preferred", "--topic", "t", "--partition", 0)
    wait_for(lambda: cluster.leader("t").id == number, "it to lead again")


def begin(clusters, replicas, **settings):
    cluster = clusters(**QUICK, **PATIENT, **settings)
    cluster.place("t", replicas, "cleanup.policy=compact", "segment.bytes=3000", "delete.retention.ms=0", "min.insync.replicas=1")
    return cluster


def write(cluster, key, value):
    writer = Writer(cluster, "t", enable_idempotence=False)
    writer.write(value, key=key)
    return writer.finish()[0][1]


def compact(cluster, *nodes):
    """Each time takes one thing: the records, then the time of what has ended them, then that."""
    write(cluster, "fill", "x" * 2000)
    for _ in range(4):
        wait_compacted(cluster, "t", write(cluster, "fill", "x" * 2000), [cluster.nodes[node] for node in nodes])


def test_a_replica_that_comes_back_hears_what_was_deleted_and_aborted(clusters):
    cluster = begin(clusters, "1:2:3")
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "x"})
    producer.init_transactions(GUARD_S)
    write(cluster, "deleted", "a")
    producer.begin_transaction()
    producer.produce("t", "b", "aborted")
    assert producer.flush(GUARD_S) == 0
    assert cluster.nodes[1].stop() == 0
    write(cluster, "deleted", None)
    producer.abort_transaction(GUARD_S)
    producer.begin_transaction()
    for _ in range(12):  # More batches than are remembered of a producer.
        producer.produce("t", "c", "committed")
        assert producer.flush(GUARD_S) == 0
    producer.commit_transaction(GUARD_S)
    compact(cluster, 2, 3)
    cluster.nodes[1].start()
    let_lead(cluster, 1)
    compact(cluster, 1)  # And now the tombstone goes.
    assert state_of(read_keyed(cluster, "t", isolation_level="read_committed")) == {"committed": "c", "fill": "x" * 2000}


def test_a_producer_that_was_forgotten_goes_on_with_a_new_replica(clusters):
    cluster = begin(clusters, "1", log_retention_check_interval_ms=20)
    sleeper = Writer(cluster, "t")
    for key in "kept", "replaced":
        sleeper.write("old", key=key, timestamp=1700000000000)
        sleeper.finish()
    cluster.cairn("config", "set", "producer.id.expiration.ms=1", "--all-brokers")
    producers = "kafka-transactions", "describe-producers", "--topic", "t", "--partition", 0
    wait_for(lambda: len(cluster.cairn(*producers).splitlines()) == 1, "it to be forgotten")
    cluster.cairn("config", "unset", "producer.id.expiration.ms", "--all-brokers")
    write(cluster, "replaced", "new")
    compact(cluster, 1)
    cluster.move("t", 2)
    wait_for(lambda: cluster.leader("t").id == 2, "the move")
    for number in "123":
        sleeper.write(number, key=number)
    sleeper.finish()
    assert [value for _, key, value in read_keyed(cluster, "t") if key != "fill"] == ["old", "new", "1", "2", "3"]


def test_a_replica_that_was_moved_away_and_back_unseen_hears_what_was_deleted(clusters):
    cluster = begin(clusters, "1:2")
    write(cluster, "deleted", "a")
    assert cluster.nodes[1].stop() == 0
    cluster.move("t", 2)
    write(cluster, "deleted", None)
    compact(cluster, 2)
    back = packed([struct.pack(">ibiib", 0, 3, 1, 2, 0)])  # Kafka's command takes no broker that is down.
    ask(cluster.nodes[3], 45, 0, struct.pack(">bi", 0, 9000) + packed([packed("t") + back + b"\0"]) + b"\0")
    cluster.nodes[1].start()
    let_lead(cluster, 1)
    assert list(state_of(read_keyed(cluster, "t"))) == ["fill"]


def test_a_replaced_disk_that_returns_brings_no_deleted_key_back(clusters):
    cluster = begin(clusters, "1:2")
    node = cluster.nodes[1]
    disk = pathlib.Path(node.disks[0])
    write(cluster, "deleted", "a")
    assert node.stop() == 0
    old = disk.rename(disk.with_name("old"))
    node.start()
    let_lead(cluster, 1)
    write(cluster, "deleted", None)
    compact(cluster, 1, 2)
    assert [key for _, key, _ in read_keyed(cluster, "t") if key != "fill"] == []

    assert node.stop() == 0
    shutil.rmtree(disk)
    old.rename(disk)
    node.start()
    let_lead(cluster, 1)
    assert list(state_of(read_keyed(cluster, "t"))) == ["fill"]


def test_a_broker_deletes_nothing_by_settings_that_it_has_from_before_a_pause(clusters):
    cluster = clusters(start=False)
    sleeper, _, controller = cluster.nodes.values()
    for node in cluster.nodes.values():  # The others do not come to it, however slow this test is.
        node.start(log_retention_check_interval_ms=100 if node is sleeper else 3600000)
    cluster.wait_ready()
    cluster.place("t", "1:2:3", "retention.ms=15000")
    cluster.cairn("produce", "t", text="a\n")
    expires = time.monotonic() + 15
    sleeper.signal(signal.SIGSTOP)
    wait_for(lambda: cluster.leader("t") is not sleeper, "another one to lead")
    cluster.cairn("config", "set", "retention.ms=-1", "--topic", "t")
    time.sleep(max(0, expires - time.monotonic()))
    controller.signal(signal.SIGSTOP)
    sleeper.signal(signal.SIGCONT)
    time.sleep(1)  # Ten chances to delete it.
    controller.signal(signal.SIGCONT)
    let_lead(cluster, 1)
    assert read_all(cluster, "t")[0] == [(0, b"a")]


def test_a_transaction_does_not_stay_open_where_its_end_was_missed_and_deleted(clusters):
    cluster = clusters(transaction_state_log_num_partitions=1, transaction_state_log_min_isr=1, **PATIENT)
    first, second = cluster.nodes[1], cluster.nodes[2]
    cluster.place("t", "1:2", "min.insync.replicas=2")
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "x", "transaction.timeout.ms": 600000})
    producer.init_transactions(GUARD_S)
    producer.begin_transaction()
    producer.produce("t", "a")
    assert producer.flush(GUARD_S) == 0
    assert second.stop() == 0
    cluster.cairn("produce", "t", "--acks", 1, text="in the place of the marker\n")
    assert first.stop() == 0
    second.start()
    wait_for(lambda: cluster.partition("t")["leader"] == 2, "the other one to lead")
    cluster.cairn("config", "set", "min.insync.replicas=1", "--topic", "t")
    producer.commit_transaction(GUARD_S)
    read_committed(cluster, "t", 1)
    assert delete_records(second, "t", -1) == (0, 2)
    assert second.stop() == 0  # Its next epoch is the first of which it knows.
    second.start()
    cluster.cairn("produce", "t", text="b\n")
    assert delete_records(second, "t", 2) == (0, 2)
    first.start()
    for _ in "as it has caught up", "by its files":
        let_lead(cluster, 1)
        assert read_all(cluster, "t", isolation_level="read_committed")[0] == [(2, b"b")]
        first.kill()
        first.start()


def test_what_followers_have_deleted_stays_so_after_a_crash(clusters):
    cluster = clusters(replica_high_watermark_checkpoint_interval_ms=GUARD_S * 1000, **PATIENT)
    cluster.place("t", "1:2")
    cluster.cairn("produce", "t", text="a\nb\nc\n")
    assert delete_records(cluster.nodes[1], "t", 2) == (0, 2)
    for number in 2, 1:
        cluster.nodes[number].kill()
    cluster.cairn("config", "set", "unclean.leader.election.enable=true", "min.insync.replicas=1", "--topic", "t")
    cluster.nodes[2].start()
    wait_for(lambda: cluster.partition("t")["leader"] == 2, "the follower to lead")
    assert read_all(cluster, "t")[0] == [(2, b"c")]
