"""max.decompressed.message.bytes in Produce, compaction and searches by time."""
import time

import pytest
from support.clients import lines_of
from support.cluster import wait_for
from support.record_size import INVALID_RECORD, LIMIT, batch, send
from support.tiered_tools import LATEST, MAX_TIMESTAMP, remote_metrics, shared


@pytest.fixture(scope="module")
def cluster(request):
    yield from shared(request, log_cleaner_backoff_ms=20)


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
