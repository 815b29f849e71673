"""Moving in: MirrorMaker copies a topic of Apache Kafka, and where its readers are, while they all work."""
import os

import pytest
from confluent_kafka import Consumer

from jvm import java
from referee import KafkaCluster
from support.clients import Writer, read_all
from support.cluster import wait_for

PARTITIONS, GROUP = 3, "shop"
MIRROR = {
    "clusters": "old, new",
    "old->new.enabled": "true",
    "new->old.enabled": "false",
    "topics": "orders",
    "groups": GROUP,
    # Topics and groups keep their names.
    "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
    "new.exactly.once.source.support": "enabled",
    "dedicated.mode.enable.internal.rest": "true",
    "sync.group.offsets.enabled": "true",
    "sync.group.offsets.interval.seconds": 1,
    "emit.checkpoints.interval.seconds": 1,
    "refresh.topics.interval.seconds": 1,
    "refresh.groups.interval.seconds": 1,
    "offset.lag.max": 0,
    "offset.flush.interval.ms": 200,
    "offset-syncs.topic.replication.factor": 1,
    "heartbeats.topic.replication.factor": 1,
    "replication.factor": 3,
    **{"old.%s.storage.replication.factor" % kind: 1 for kind in ("config", "offset", "status")},
}


@pytest.fixture
def old_home():
    cluster = KafkaCluster(1, offsets_topic_replication_factor=1).start()
    yield cluster
    cluster.end(False)


class Shop:
    """A member of the group that can stop anywhere and go on elsewhere."""

    def __init__(self):
        self.seen = [[] for _ in range(PARTITIONS)]

    def read(self, cluster, enough):
        """Until it has seen enough, which it commits."""
        consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": GROUP, "auto.offset.reset": "earliest", "enable.auto.commit": False})
        consumer.subscribe(["orders"])

        def is_done():
            for message in consumer.consume(500, 0.5):
                assert not message.error(), message.error()
                self.seen[message.partition()].append(message.value())
            return enough()

        wait_for(is_done, "records")
        consumer.commit(asynchronous=False)
        consumer.close()


def test_a_topic_moves_in_with_its_readers(cluster, old_home, tmp_path):
    old_home.create("orders", partitions=PARTITIONS)
    writer, shop = Writer(old_home, "orders"), Shop()

    def write(first, end):
        for i in range(first, end):
            writer.write(b"%d" % i, partition=i % PARTITIONS)
        writer.producer.flush()

    write(0, 3000)
    shop.read(old_home, lambda: min(map(len, shop.seen)) > 300)
    path = os.path.join(tmp_path, "mirror.properties")
    places = {"listeners": "http://%s:8083" % cluster.nodes[1].host, "old.bootstrap.servers": old_home.bootstrap, "new.bootstrap.servers": cluster.bootstrap}
    with open(path, "w") as file:
        file.writelines("%s=%s\n" % item for item in {**MIRROR, **places}.items())
    mirror = java("org.apache.kafka.connect.mirror.MirrorMaker", path)
    try:
        wait_for(lambda: "orders" in cluster.cairn("topic", "list"), "the topic in its new home")
        write(3000, 6000)
        shop.read(old_home, lambda: min(map(len, shop.seen)) > 1200)
        write(6000, 9000)
        written = {p: [b"%d" % i for i in range(p, 9000, PARTITIONS)] for p in range(PARTITIONS)}

        def found():
            records = read_all(cluster, "orders", PARTITIONS, isolation_level="read_committed")
            return {p: [value for _, value in records[p]] for p in records}

        wait_for(lambda: found() == written, "all records in their new home")

        def moved():
            """MirrorMaker remembers some places, and takes the nearest one before the right one."""
            rows = cluster.ask("group", "describe", GROUP) if GROUP in cluster.cairn("group", "list") else []
            return [row["partition"] for row in rows if row["committed"] > 0] == list(range(PARTITIONS))

        wait_for(moved, "the group in its new home")
    finally:
        mirror.kill()
        mirror.wait()
    before, shop = shop, Shop()
    shop.read(cluster, lambda: all(seen and seen[-1] == written[p][-1] for p, seen in enumerate(shop.seen)))
    for partition, seen in enumerate(shop.seen):
        first = written[partition].index(seen[0])
        assert seen == written[partition][first:] and 0 < first <= len(before.seen[partition])
