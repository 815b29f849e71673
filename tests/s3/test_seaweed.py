"""Tiered storage against a real S3 server behind a proxy that injects faults: make test-s3

MEGABYTES=256 makes the large test shorter.
"""
import contextlib
import os
import pathlib
import random
import struct
import time

import confluent_kafka
import pytest

from support import restoring
from support.cluster import GUARD_S, wait_for
from support.fault_proxy import FAULTS, FaultProxy
from support.s3_mock import S3, first_probe, isolated
from support.seaweed import PREFIX, Seaweed, install

MB = 1 << 20
TOTAL = int(os.environ.get("MEGABYTES", 2048)) * MB
PARTITIONS, LOCAL, RECORD, PER_TRANSACTION, KILLS = 2, 64 * MB, 64 * 1024, 64, 6
NOISE = random.Random(1).randbytes(2 * RECORD)


@pytest.fixture(scope="module")
def seaweed():
    if not install():
        pytest.skip("needs micromamba, for SeaweedFS from conda-forge")
    with Seaweed() as server:
        yield server


def value_of(number):
    return struct.pack(">q", number) + NOISE[number % RECORD:][:RECORD - 8]


def kill_leader(cluster, partition):
    node = cluster.leader("t", partition)
    node.kill()
    node.start()


class Load:
    """Transactions across all partitions, of which every fifth is aborted."""

    def __init__(self, cluster):
        self.producer = confluent_kafka.Producer({
            "bootstrap.servers": cluster.bootstrap, "transactional.id": "load", "transaction.timeout.ms": GUARD_S * 1000,
            "topic.metadata.refresh.interval.ms": 1000, "reconnect.backoff.max.ms": 500, "log_level": 0})
        self.producer.init_transactions(GUARD_S)
        self.written, self.acknowledged, self.committed = 0, {}, set()

    def on_delivery(self, error, message):
        if not error:
            self.acknowledged[message.partition(), message.offset()] = struct.unpack_from(">q", message.value())[0]

    def transact(self, meanwhile=lambda: None):
        numbers = range(self.written, self.written + PER_TRANSACTION)
        self.written = numbers.stop
        self.producer.begin_transaction()
        for number in numbers:
            self.producer.produce("t", value_of(number), partition=number % PARTITIONS, on_delivery=self.on_delivery)
        meanwhile()
        assert self.producer.flush(GUARD_S) == 0
        if numbers.start // PER_TRANSACTION % 5 == 3:
            self.producer.abort_transaction(GUARD_S)
        else:
            self.producer.commit_transaction(GUARD_S)
            self.committed.update(numbers)


def read(cluster, isolation, count):
    """{(partition, offset): number} from offset 0 to the end. A leader is killed a third of the way through."""
    cluster.cairn("topic", "offsets", "t")
    consumer = confluent_kafka.Consumer({
        "bootstrap.servers": cluster.bootstrap, "group.id": "unused", "enable.auto.commit": False, "check.crcs": True,
        "isolation.level": isolation, "enable.partition.eof": True, "auto.offset.reset": "error", "log_level": 0,
        "queued.min.messages": 10**6, "queued.max.messages.kbytes": 256 * 1024, "max.partition.fetch.bytes": 4 * MB})
    consumer.assign([confluent_kafka.TopicPartition("t", partition, 0) for partition in range(PARTITIONS)])
    records, last, ended = {}, [-1] * PARTITIONS, set()
    with contextlib.closing(consumer):
        while len(ended) < PARTITIONS or len(records) < count:
            message = consumer.poll(GUARD_S)
            assert message is not None, f"nothing after offsets {last}"
            if message.error():
                assert message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF, message.error()
                ended.add(message.partition())
                continue
            partition, [number] = message.partition(), struct.unpack_from(">q", message.value())
            assert message.value() == value_of(number) and message.offset() > last[partition]
            last[partition] = message.offset()
            records[partition, message.offset()] = number
            if len(records) == count // 3:
                kill_leader(cluster, 0)
    return records


def disk_usage(node):
    """Of the whole log directory, with the metadata log and the internal topics. The journal has a limit of its own."""
    total = 0
    for path in pathlib.Path(node.disks[0]).rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            total += 0 if path.name == "journal" else path.stat().st_size
    return total


def largest_disk(cluster):
    time.sleep(0.2)  # Walking the directories would take a core.
    return max(map(disk_usage, cluster.nodes.values()))


def test_all_is_read_back_after_killed_leaders_and_a_faulty_store(seaweed, clusters, tmp_path):
    with FaultProxy(seaweed.address, rate=0.08) as proxy:
        cluster = clusters(environment=isolated(tmp_path), **seaweed.settings(proxy.address), **{S3 + "timeout.ms": 3000},
                           log_retention_check_interval_ms=1000, log_segment_delete_delay_ms=0)
        cluster.create("t", PARTITIONS, remote_storage_enable="true", local_retention_bytes=LOCAL // PARTITIONS, segment_bytes=8 * MB)
        load = Load(cluster)
        for kill in range(KILLS):
            while load.written * RECORD < TOTAL * (kill + 1) // KILLS:
                load.transact()
            cluster.wait_in_sync("t")
            load.transact(lambda partition=kill % PARTITIONS: kill_leader(cluster, partition))
        assert sorted(load.acknowledged.values()) == list(range(load.written))

        cluster.wait_in_sync("t")
        for bound in range(TOTAL, 2 * LOCAL, -LOCAL):  # In steps, since a wait is only a guard against hangs.
            wait_for(lambda bound=bound: largest_disk(cluster) <= bound, "local disks to shrink")
        wait_for(lambda: largest_disk(cluster) <= 2 * LOCAL, "local disks to shrink")
        remote = sum(size for key, size in seaweed.client().list(PREFIX).items() if key.endswith(".log"))
        assert remote >= TOTAL - 2 * LOCAL

        assert read(cluster, "read_uncommitted", load.written) == load.acknowledged
        cluster.wait_in_sync("t")
        committed = {place: number for place, number in load.acknowledged.items() if number in load.committed}
        assert read(cluster, "read_committed", len(committed)) == committed
        local = [disk_usage(node) // MB for node in cluster.nodes.values()]
        assert max(local) <= 2 * LOCAL // MB
        assert set(proxy.injected) == set(FAULTS)
        print(f"\nwrote {load.written * RECORD // MB} MiB; the bucket has {remote // MB} MiB, the nodes {local} MiB; "
              f"requests {dict(proxy.requests)}; faults {dict(proxy.injected)}")

        cluster.cairn("topic", "delete", "t", "--permanent")
        wait_for(lambda: not any(key.endswith((".log", ".index")) for key in seaweed.client().list(PREFIX)), "the objects to go")


@pytest.mark.parametrize("name, cause", [("access.key.id", "does not know the access key id"),
                                         ("secret.access.key", "the secret access key from the broker's configs is wrong")])
def test_a_wrong_key_is_named(seaweed, start_isolated, name, cause):
    assert cause in first_probe(start_isolated({**seaweed.settings(), S3 + name: "wrong"}))


def test_a_prefix_that_needs_encoding_is_signed_correctly(seaweed, start_isolated):
    assert first_probe(start_isolated({**seaweed.settings(), "remote.log.storage.url": "s3://bucket/a b+c=$&\\u00e9"})) is None


def test_a_cluster_is_restored_from_the_bucket_twice(seaweed, clusters, tmp_path):
    """The second restore has to find the later of two generations."""
    cluster = clusters(nodes=1, environment=isolated(tmp_path), remote_log_upload_interval_ms=400,
                       **{**seaweed.settings(), "remote.log.storage.url": "s3://bucket/restored"})
    cluster.create("t", remote_storage_enable="true")
    values = []
    for value in "first", "second":
        values.append(value)
        restoring.write(cluster, "t", [value])
        restoring.wait_for_cut(cluster.nodes[1])
        restoring.lose(cluster)
        restoring.restore(cluster.nodes[1])
        cluster.start()
        assert restoring.values_of(cluster, "t") == values
