"""What was acknowledged under the default configs survives a power cut of all nodes. `make drill W=power` does more."""
import pytest
from confluent_kafka import Consumer, TopicPartition
from support.clients import Writer, check_complete, committed_offsets, read_committed
from support.cluster import GUARD_S, wait_for
from support.power_cuts import PowerCluster, why_unavailable
from support.txns import producer_of


@pytest.fixture
def cluster_class():
    if reason := why_unavailable("ext4"):
        pytest.skip(reason)
    return PowerCluster


def test_records_offsets_and_a_transaction_survive(clusters):
    cluster = clusters(num_io_threads=3)
    for topic in "plain", "transactional":
        cluster.create(topic, 4)
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "readers"})
    committed_offsets(consumer, [TopicPartition("plain", 0)])

    producer, values = producer_of(cluster, "shop"), [b"%d" % index for index in range(4)]
    producer.begin_transaction()
    for index, value in enumerate(values):
        producer.produce("transactional", value, partition=index)
    producer.commit_transaction(GUARD_S)

    writer = Writer(cluster, "plain")
    for number in range(100):
        writer.write(b"%d" % number * (400000 if number == 50 else 1), partition=number % 4)
    writer.finish()
    consumer.commit(offsets=[TopicPartition("plain", 0, 7)], asynchronous=False)

    cluster.cut_power(cluster.running())
    for node in cluster.nodes.values():
        node.start()
    cluster.wait_ready()
    cluster.wait_in_sync("plain")

    check_complete(cluster, "plain", writer, 4)
    assert read_committed(cluster, "transactional", 4, 4) == values
    assert committed_offsets(consumer, [TopicPartition("plain", 0)])[0].offset == 7
    consumer.close()
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to pass")
