"""A log is compacted while one of its replicas, or one of its producers, is away for long."""
import confluent_kafka

from clients import Writer
from cluster import GUARD_S, PATIENT, wait_for
from test_log import QUICK, read_keyed, state_of, wait_compacted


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
    cluster = begin(clusters, "3:1:2")
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "x"})
    producer.init_transactions(GUARD_S)
    write(cluster, "deleted", "a")
    producer.begin_transaction()
    producer.produce("t", "b", "aborted")
    assert producer.flush(GUARD_S) == 0
    assert cluster.nodes[3].stop() == 0
    write(cluster, "deleted", None)
    producer.abort_transaction(GUARD_S)
    producer.begin_transaction()
    for _ in range(12):  # More batches than are remembered of a producer.
        producer.produce("t", "c", "committed")
        assert producer.flush(GUARD_S) == 0
    producer.commit_transaction(GUARD_S)
    compact(cluster, 1, 2)
    cluster.nodes[3].start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    cluster.cairn("kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")
    wait_for(lambda: cluster.leader("t").id == 3, "it to lead again")
    compact(cluster, 3)  # And now the tombstone goes.
    assert state_of(read_keyed(cluster, "t", isolation_level="read_committed")) == {"committed": "c", "fill": "x" * 2000}


def test_a_producer_that_was_forgotten_goes_on_with_a_new_replica(clusters):
    cluster = begin(clusters, "1", log_retention_check_interval_ms=20)
    sleeper = Writer(cluster, "t")
    for key in "kept", "replaced":
        sleeper.write("old", key=key, timestamp=1700000000000)
        sleeper.finish()
    cluster.cairn("config", "set", "producer.id.expiration.ms=1", "--broker", 1)
    producers = "kafka-transactions", "describe-producers", "--topic", "t", "--partition", 0
    wait_for(lambda: len(cluster.cairn(*producers).splitlines()) == 1, "it to be forgotten")
    write(cluster, "replaced", "new")
    compact(cluster, 1)
    cluster.move("t", 2)
    wait_for(lambda: cluster.leader("t").id == 2, "the move")
    for number in "123":
        sleeper.write(number, key=number)
    sleeper.finish()
    assert [value for _, key, value in read_keyed(cluster, "t") if key != "fill"] == ["old", "new", "1", "2", "3"]
