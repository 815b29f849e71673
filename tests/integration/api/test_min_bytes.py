"""fetch.min.bytes goes by what the partitions have, not by what fits into the response."""
import time

import pytest
from support.cluster import GUARD_S, PATIENT, Cluster, wait_for
from support.histories import SETTINGS, batch
from support.mirror_tools import ask_leader
from support.schemas import call
from support.share_client import ShareConsumer, set_group

PARTITIONS, FOREVER_MS, MANY_BYTES = 6, GUARD_S * 2000, 1 << 20
BATCH = batch(((b"k", bytes(1000)),))
SIZE = len(BATCH)


@pytest.fixture(scope="module", params=[1, 4], ids=["one loop", "four loops"])
def filled(request):
    """Each partition has three batches. In the topic "rolled", each batch has a segment of its own."""
    cluster = Cluster(1, **{**SETTINGS, **PATIENT, "num.io.threads": request.param}).start()
    for topic, segment_bytes in ("t", MANY_BYTES), ("rolled", SIZE + 1):
        cluster.create(topic, partitions=PARTITIONS, segment_bytes=segment_bytes, retention_ms=-1)
        for partition in list(range(PARTITIONS)) * 3:
            answer = ask_leader(cluster, "produce", 7, topic, partition, {"acks": -1, "timeout_ms": FOREVER_MS}, records=BATCH)
            assert answer["error_code"] == 0
    yield cluster
    cluster.end(False)


def fetched_bytes(cluster, topic, offsets, partition_bytes, **request):
    partitions = [{"partition": index, "fetch_offset": offset, "partition_max_bytes": partition_bytes} for index, offset in enumerate(offsets)]
    response = call(cluster.nodes[1], "fetch", 11, topics=[{"topic": topic, "partitions": partitions}], **request)
    return sum(len(one["records"]) for one in response["topics"][0]["partitions"])


@pytest.mark.parametrize("offsets, partition_bytes, counted", [
    ([0] * PARTITIONS, 500, 500 * PARTITIONS),
    ([0, 3, 2, 3, 1, 3], 700, 2100),
    ([0, 1, 2, 3], 2500, 2500 + 3 * SIZE),
    ([0, 0], 100, SIZE),
], ids=["large batches", "some are at their end", "uneven backlogs", "the first batch alone"])
def test_each_backlog_counts_up_to_the_partitions_limit(filled, offsets, partition_bytes, counted):
    assert fetched_bytes(filled, "t", offsets, partition_bytes, min_bytes=counted, max_wait_ms=FOREVER_MS) >= SIZE

    began = time.monotonic()
    fetched_bytes(filled, "t", offsets, partition_bytes, min_bytes=counted + 1, max_wait_ms=200)
    assert time.monotonic() - began > 0.15


def test_a_backlog_counts_when_the_response_has_no_room_for_it(filled):
    assert fetched_bytes(filled, "t", [2] * PARTITIONS, MANY_BYTES, max_bytes=SIZE + 10, min_bytes=3 * SIZE, max_wait_ms=FOREVER_MS) == SIZE


def test_a_partition_in_an_older_segment_ends_the_wait(filled):
    assert fetched_bytes(filled, "rolled", [2, 0], 100, min_bytes=MANY_BYTES, max_wait_ms=FOREVER_MS) == SIZE


@pytest.mark.parametrize("topic, limits", [("rolled", {"min_bytes": MANY_BYTES}), ("t", {"min_bytes": 400, "max_bytes": 500})])
def test_share_fetch(filled, topic, limits):
    set_group(filled, topic, share_auto_offset_reset="earliest")
    consumer = ShareConsumer(filled, topic, group=topic)
    assert consumer.acquire(1) == [0]
    assert wait_for(lambda: consumer.poll(1, max_wait_ms=FOREVER_MS, **limits), "the next record") == [1]
    consumer.close()
