"""max.decompressed.message.bytes in Produce, compaction and searches by time."""
import gzip
import struct
import time

import pytest
from clients import lines_of
from cluster import wait_for
from schemas import call
from tiered_tools import LATEST, MAX_TIMESTAMP, remote_metrics, shared
from validation_tools import produce_request
from wire_numbers import crc32c, varint

LIMIT, INVALID_RECORD, OTHER_FIELDS = "max.decompressed.message.bytes", 87, 8


@pytest.fixture(scope="module")
def cluster(request):
    yield from shared(request, log_cleaner_backoff_ms=20)


def batch(*sizes, compressed=True, key=b"k"):
    """Records whose bodies have these sizes, from 100 bytes to 1 MB, a millisecond apart."""
    records = b""
    for index, size in enumerate(sizes):
        length = size - OTHER_FIELDS - (size > 8200)
        body = b"\0" + varint(index) + varint(index) + varint(1) + key + varint(length) + b"x" * length + b"\0"
        assert len(body) == size
        records += varint(size) + body

    now = int(time.time() * 1000)
    rest = struct.pack(">hiqqqhii", compressed, len(sizes) - 1, now, now + len(sizes) - 1, -1, -1, -1, len(sizes))
    rest += gzip.compress(records) if compressed else records
    return struct.pack(">qiibI", 0, len(rest) + 9, 0, 2, crc32c(rest)) + rest


def send(cluster, topic, records):
    return call(cluster.nodes[1], "produce", 9, **produce_request(topic, records))["topics"][0]["partitions"][0]


def error_of(cluster, topic, *sizes, **how):
    return send(cluster, topic, batch(*sizes, **how))["error_code"]


@pytest.mark.parametrize("limit", [500, 200000])
def test_the_limit_is_on_each_record_of_a_compressed_batch(cluster, limit):
    """The smaller records are within one window of decompressed bytes, and the larger ones span many."""
    topic = f"produced{limit}"
    cluster.create(topic, **{LIMIT: limit})
    assert cluster.offset(topic, LATEST) == 0
    assert error_of(cluster, topic, limit, limit, limit) == 0
    assert error_of(cluster, topic, limit + 1, compressed=False) == 0

    answer = send(cluster, topic, batch(100, limit + 1, 100))
    assert answer["error_code"] == INVALID_RECORD and LIMIT in answer["error_message"]
    assert cluster.offset(topic, LATEST) == 4


def test_the_brokers_config_is_the_default(cluster):
    cluster.create("default")
    cluster.create("own", **{LIMIT: 1000})
    assert cluster.offset("own", LATEST) == 0 and error_of(cluster, "default", 1000) == 0

    cluster.cairn("config", "set", LIMIT + "=999", "--all-brokers")
    try:
        wait_for(lambda: error_of(cluster, "default", 1000) == INVALID_RECORD, "the new default")
        assert error_of(cluster, "own", 1000) == 0
    finally:
        cluster.cairn("config", "unset", LIMIT, "--all-brokers")
    wait_for(lambda: error_of(cluster, "default", 1000) == 0, "the old default")


@pytest.mark.parametrize("value", [0, 2147483640])
def test_a_value_outside_of_kafkas_range_is_rejected(cluster, value):
    done = cluster.run("topic", "create", "never", "--config", f"{LIMIT}={value}")
    assert done.returncode and LIMIT in done.stderr


@pytest.mark.parametrize("is_remote", [False, True])
def test_a_search_by_time_fails_until_the_limit_is_raised_again(cluster, is_remote):
    topic = f"searched{is_remote}"
    (cluster.tiered if is_remote else cluster.create)(topic)
    assert cluster.offset(topic, LATEST) == 0 and error_of(cluster, topic, 100, 1000) == 0
    if is_remote:
        cluster.fill(topic, first_ms=int(time.time() * 1000) - 3600000)
        cluster.wait_offloaded(topic, 2)

    for limit, expected in (999, [(INVALID_RECORD, -1)] * 2), (1000, [(0, 0), (0, 1)]):
        cluster.configure(topic, **{LIMIT: limit})

        def answers():
            return [(answer["error_code"], answer["offset"]) for answer in (cluster.list_offset(topic, at) for at in (1, MAX_TIMESTAMP))]

        wait_for(lambda expected=expected: answers() == expected, f"the searches under {limit}")
        assert len(cluster.records(topic)) == cluster.offset(topic, LATEST)
    assert "corrupt" not in cluster.nodes[1].log() and not remote_metrics(cluster.nodes[1])["remotefetcherrors_total"]


def test_compaction_stops_until_the_limit_is_raised_again(cluster):
    cluster.create("compacted", segment_bytes=100, min_cleanable_dirty_ratio=0)
    assert cluster.offset("compacted", LATEST) == 0
    for key in b"a", b"a", b"b":
        assert error_of(cluster, "compacted", 1000, key=key) == 0

    cluster.configure("compacted", cleanup_policy="compact", **{LIMIT: 999})
    wait_for(lambda: "a record is larger than " + LIMIT in cluster.nodes[1].log(), "compaction to fail")
    assert lines_of(cluster, "compacted", "%o") == ["0", "1", "2"]

    cluster.configure("compacted", **{LIMIT: 1000})
    wait_for(lambda: lines_of(cluster, "compacted", "%o") == ["1", "2"], "compaction")
