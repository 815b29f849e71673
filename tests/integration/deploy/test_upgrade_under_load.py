"""Three nodes of the release in OTHER are upgraded by docs/operate/upgrading.md while clients go on writing.

tests/upgrade.sh runs this test with each release. Without OTHER, the nodes restart on the same binary.
"""
import re
import subprocess
import threading

import pytest
from confluent_kafka import Producer
from support.backup_tools import Counter
from support.clients import Writer, check_complete
from support.cluster import CAIRN, GUARD_S, Cluster, wait_for
from support.released import OTHER, ReleasedNode

PARTITIONS = 6
WRITES_BETWEEN_STEPS = 100 if OTHER else 10  # `make test` has only a few seconds for it.


class ReleasedCluster(Cluster):
    node_class = ReleasedNode


@pytest.fixture
def cluster_class():
    return ReleasedCluster


class Load(threading.Thread):
    """An idempotent producer for each topic, and transactions that commit a group's offsets."""

    def __init__(self, cluster, topics):
        super().__init__(daemon=True)
        self.writers = [Writer(cluster, topic) for topic in topics]
        self.counter = Counter(cluster, inputs=100_000)
        self.ending = threading.Event()

        # If the call times out while the group's coordinator moves, librdkafka fails the whole transaction.
        self.counter.call_timeout_s = GUARD_S

    def run(self):
        self.counter.start()
        number = 0
        while not self.ending.wait(0.002):
            number += 1
            for writer in self.writers:
                writer.write(f"{number:0200}", partition=number % PARTITIONS)

    def progress(self):
        return [self.counter.done, *(len(writer.acknowledged) for writer in self.writers)]

    def wait_for_more(self):
        wanted = [count + WRITES_BETWEEN_STEPS for count in self.progress()]
        wait_for(lambda: all(count >= least for count, least in zip(self.progress(), wanted, strict=True)), "all clients to go on")

    def stop(self):
        self.ending.set()
        self.join(GUARD_S)
        self.counter.stop()
        self.counter.join(GUARD_S)


def store_settings(store):
    """As much as the release has: tiered storage from 1.0.0 on, and the backup from 1.1.0 on."""
    commands = subprocess.run([ReleasedNode.binary, "help"], capture_output=True, text=True, check=False).stdout
    settings = {}
    if re.search(r"^\s+restore\s", commands, re.MULTILINE):
        settings = {"remote.log.storage.system.enable": "true", "remote.log.storage.url": f"file://{store}",
                    "remote.log.upload.interval.ms": 1000, "log.retention.check.interval.ms": 500}
    if re.search(r"^\s+backup\s", commands, re.MULTILINE):
        settings["remote.backup.enable"] = "true"
    return settings


def wait_healthy(cluster):
    cluster.wait_ready()
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to find no problem")


def test_clients_lose_nothing_in_an_upgrade_and_a_crash_of_all_nodes_after_it(clusters, tmp_path):
    settings = store_settings(tmp_path)
    cluster = clusters(3, num_io_threads=8, **settings)
    topics = {"plain": {}}
    if settings:
        topics["tiered"] = {"remote_storage_enable": "true", "local_retention_ms": 1000, "segment_bytes": 1 << 20}
    for topic, config in topics.items():
        cluster.create(topic, PARTITIONS, **config)

    load = Load(cluster, topics)
    load.start()
    try:
        for node in cluster.nodes.values():
            load.wait_for_more()
            assert node.stop() == 0
            node.binary = CAIRN
            node.start()
            wait_healthy(cluster)

        wait_for(lambda: re.search(r"cairn.version.*FinalizedVersionLevel: 9", cluster.cairn("kafka-features", "describe")), "the level")
        load.wait_for_more()
        for node in cluster.nodes.values():
            node.kill()
        cluster.start()
        load.wait_for_more()
    finally:
        load.stop()

    # A new producer aborts the transaction that the counter may have left open.
    Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "counter"}).init_transactions(GUARD_S)
    wait_healthy(cluster)
    for writer in load.writers:
        check_complete(cluster, writer.topic, writer, PARTITIONS)
    assert load.counter.check_restored() >= load.counter.done
