"""Consumers of many remote partitions with a small cache: each is served, and little is downloaded twice."""
import time

import pytest
from support.clients import Writer
from support.cluster import GUARD_S, wait_for
from support.mirror_tools import ask_leader, header, split
from support.schemas import call
from support.tiered_tools import LOCAL, remote_metrics, shared

PARTITIONS, RECORDS, CHUNK = 24, 48, 1 << 16
CACHE = 16 * CHUNK
SLOW_S = 2.5  # A consumer's own pace: for so long its chunks look like those of one that has gone.


@pytest.fixture(scope="module")
def filled(request):
    """Each partition of `t` has six chunks in three remote segments or more, and no local records."""
    settings = {"num.io.threads": 4, "remote.log.chunk.bytes": CHUNK, "remote.log.segment.bytes": 2 * CHUNK,
                "remote.log.reader.cache.bytes": CACHE}
    for cluster in shared(request, **settings):
        cluster.create("t", partitions=PARTITIONS)
        writer = Writer(cluster, "t", batch_num_messages=1)
        for number in range(PARTITIONS * RECORDS):
            writer.write(f"{number:08000d}", partition=number % PARTITIONS)
        writer.finish()
        cluster.configure("t", remote_storage_enable="true", local_retention_ms=1)
        wait_for(lambda cluster=cluster: all(local_start(cluster, index) == RECORDS for index in range(PARTITIONS)), "the uploads")
        yield cluster


@pytest.fixture
def cluster(filled):
    """With an empty cache."""
    filled.restart()
    return filled


def local_start(cluster, index):
    return ask_leader(cluster, "list_offsets", 11, "t", index, {"replica_id": -1}, timestamp=LOCAL)["offset"]


def downloaded(cluster):
    return remote_metrics(cluster.nodes[1], "t")["remotefetchbytes_total"]


class Reader:
    """A read_committed consumer. With max_wait_ms=0 it is like one that always has local records too."""

    def __init__(self, cluster, partitions, partition_max_bytes=CHUNK, **request):
        self.node, self.request, self.partition_max_bytes = cluster.nodes[1], request, partition_max_bytes
        self.positions, self.bytes = dict.fromkeys(partitions, 0), 0

    def poll(self):
        wanted = [{"partition": index, "fetch_offset": offset, "partition_max_bytes": self.partition_max_bytes}
                  for index, offset in self.positions.items()]
        response = call(self.node, "fetch", 11, min_bytes=1, isolation_level=1, topics=[{"topic": "t", "partitions": wanted}], **self.request)
        for row in (row for topic in response["topics"] for row in topic["partitions"]):
            assert row["error_code"] == 0
            for batch in split(row["records"]):
                assert header(batch).offset == self.positions[row["partition_index"]]
                self.positions[row["partition_index"]] += 1
                self.bytes += len(batch)

    def read_until(self, offset):
        deadline = time.monotonic() + GUARD_S
        while min(self.positions.values()) < offset:
            assert time.monotonic() < deadline
            self.poll()


@pytest.mark.parametrize("limits", [{}, {"max_bytes": CHUNK}, {"partition_max_bytes": CHUNK // 4}], ids=["whole", "response", "partition"])
def test_a_slow_consumer_of_more_partitions_than_fit_downloads_each_byte_once(cluster, limits):
    reader = Reader(cluster, range(PARTITIONS), max_wait_ms=500, **limits)
    for _ in range(2):
        reader.poll()
        time.sleep(SLOW_S)
        assert downloaded(cluster) <= reader.bytes + CACHE + 4 * CHUNK
    reader.read_until(RECORDS)
    assert downloaded(cluster) <= 1.15 * reader.bytes


@pytest.mark.parametrize(("limit", "batches"), [(1, 1), (20000, 2)])
def test_a_remote_fetch_keeps_to_partition_max_bytes(cluster, limit, batches):
    reader = Reader(cluster, [0], partition_max_bytes=limit, max_wait_ms=500)
    reader.read_until(1)
    assert reader.positions == {0: batches}


def test_one_fetch_brings_a_chunk_that_stays_beside_a_fast_consumer(cluster):
    slow = Reader(cluster, [0], max_wait_ms=0)
    slow.poll()
    wait_for(lambda: downloaded(cluster), "the indexes and the chunk, without another fetch")
    time.sleep(SLOW_S)
    Reader(cluster, range(1, PARTITIONS), max_wait_ms=500).read_until(RECORDS)
    slow.poll()
    assert slow.bytes > 0


def test_the_chunks_of_a_consumer_that_has_gone_make_room(cluster):
    Reader(cluster, range(1, PARTITIONS), max_wait_ms=0).poll()
    wait_for(lambda: downloaded(cluster) >= CACHE, "a full cache")
    Reader(cluster, [0], max_wait_ms=500).read_until(RECORDS)


def test_a_share_consumer_downloads_each_byte_once(cluster):
    cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", "g")
    lines = cluster.cairn("kafka-console-share-consumer", "--topic", "t", "--group", "g", "--max-messages", PARTITIONS * RECORDS,
                          "--command-property", "max.poll.records=3").split()
    assert len(set(lines)) == PARTITIONS * RECORDS
    assert downloaded(cluster) <= 1.15 * remote_metrics(cluster.nodes[1], "t")["remotelogsizebytes"]


def test_a_share_group_finds_its_start_by_duration_in_the_store(cluster):
    cluster.cairn("config", "set", "share.auto.offset.reset=by_duration:P1D", "--group", "recent")
    lines = cluster.cairn("kafka-console-share-consumer", "--topic", "t", "--group", "recent", "--max-messages", PARTITIONS * RECORDS).split()
    assert len(set(lines)) == PARTITIONS * RECORDS


def test_partitions_take_turns_under_the_fetch_quota(cluster):
    setting = "remote.log.manager.fetch.max.bytes.per.second"
    cluster.cairn("config", "set", f"{setting}={3 * CHUNK}", "--all-brokers")
    reader = Reader(cluster, range(8), max_wait_ms=500)
    reader.read_until(1)
    cluster.cairn("config", "unset", setting, "--all-brokers")
    assert max(reader.positions.values()) <= RECORDS * 2 // 3
