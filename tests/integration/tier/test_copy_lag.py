"""remote.copy.lag.ms and remote.copy.lag.bytes delay the uploads of a tiered topic (KIP-1241)."""
import time

import pytest
from support.cluster import wait_for
from support.restoring import TIERED, lose, restore, settings, values_of, wait_for_cut, write
from support.tiered_tools import INVALID_CONFIG, LATEST, PENDING, shared
from support.tiered_topics import HOUR_MS, ON, creation, now_ms

KEPT = {"local_retention_bytes": -1, "retention_ms": -1}


@pytest.fixture(scope="module")
def cluster(request):
    yield from shared(request)


def uploaded(cluster, topic):
    """The number of uploaded records, once the broker has had its chance to upload more."""
    cluster.wait_passes()
    return max(cluster.offset(topic, PENDING), 0)


def test_a_segment_waits_until_its_latest_record_is_old_enough(cluster):
    cluster.tiered("by-time", remote_copy_lag_ms=HOUR_MS, **KEPT)
    cluster.fill("by-time", first_ms=now_ms() - 2 * HOUR_MS)
    cluster.fill("by-time")
    wait_for(lambda: cluster.offset("by-time", PENDING) > 200, "the old segments")
    assert uploaded(cluster, "by-time") <= 300

    cluster.configure("by-time", remote_copy_lag_ms=0)
    cluster.wait_uploaded("by-time")


def test_the_active_segment_of_a_quiet_partition_follows_after_the_lag(cluster):
    cluster.tiered("quiet", remote_copy_lag_ms=1500, **KEPT)
    written = time.time()
    cluster.fill("quiet", 10)
    cluster.wait_uploaded("quiet")
    assert time.time() - written >= 1.49


def test_a_segment_waits_until_enough_bytes_follow_it(cluster):
    """A segment has 80 or 90 records of about 115 bytes."""
    cluster.tiered("by-size", remote_copy_lag_ms=-1, remote_copy_lag_bytes=40000, **KEPT)
    cluster.fill("by-size")
    assert uploaded(cluster, "by-size") == 0

    cluster.fill("by-size")
    wait_for(lambda: cluster.offset("by-size", PENDING) > 150, "the first segments")
    assert cluster.offset("by-size", LATEST) - uploaded(cluster, "by-size") >= 40000 // 120


def test_minus_one_stands_for_the_local_retention_and_no_record_is_lost(cluster):
    cluster.tiered("derived", remote_copy_lag_ms=-1, local_retention_bytes=40000, retention_ms=-1)
    writer = cluster.fill("derived", 700)
    wait_for(lambda: cluster.offset("derived", PENDING) > 250, "the first segments")
    assert 700 - uploaded(cluster, "derived") >= 40000 // 120
    cluster.check_complete("derived", writer)


def test_a_lag_of_zero_bytes_ends_the_delay(cluster):
    cluster.tiered("at-once", remote_copy_lag_ms=HOUR_MS, remote_copy_lag_bytes=0, **KEPT)
    cluster.fill("at-once")
    cluster.wait_uploaded("at-once")


def test_the_brokers_config_is_the_default(cluster):
    cluster.cairn("config", "set", f"log.remote.copy.lag.ms={HOUR_MS}", "--all-brokers")
    try:
        cluster.tiered("default", **KEPT)
        cluster.tiered("own", remote_copy_lag_ms=0, **KEPT)
        for topic in "default", "own":
            cluster.fill(topic)
        cluster.wait_uploaded("own")
        assert cluster.offset("default", PENDING) <= 0
    finally:
        cluster.cairn("config", "unset", "log.remote.copy.lag.ms", "--all-brokers")
    cluster.wait_uploaded("default")


@pytest.mark.parametrize("unit", ["ms", "bytes"])
def test_a_lag_must_not_exceed_the_local_retention(cluster, unit):
    lag, local, total = f"remote.copy.lag.{unit}", f"local.retention.{unit}", f"retention.{unit}"
    message = f"Invalid value 6 for configuration {lag}: Value must not exceed {local} (effective value: 5)"
    for configs in {total: 5}, {total: 9, local: 5}:
        assert creation(cluster, {**ON, **configs, lag: 6}) == (INVALID_CONFIG, message)
        assert creation(cluster, {**ON, **configs, lag: 5})[0] == creation(cluster, {**configs, lag: 6})[0] == 0
    assert creation(cluster, {**ON, total: -1, lag: 1 << 60})[0] == 0
    assert creation(cluster, {**ON, lag: -2})[0] == INVALID_CONFIG

    done = cluster.run("config", "set", f"log.{lag}=6", f"log.{local}=5", "--all-brokers")
    assert done.returncode and f"log.{lag}: Value must not exceed log.{local} (effective value: 5)" in done.stderr


def test_a_topic_that_is_backed_up_does_not_wait(cluster):
    cluster.tiered("backed-up", remote_copy_lag_ms=HOUR_MS, **KEPT)
    cluster.fill("backed-up")
    assert uploaded(cluster, "backed-up") == 0

    cluster.configure("backed-up", remote_backup_enable="true")
    cluster.wait_uploaded("backed-up")


def test_a_delayed_topic_does_not_hold_back_the_cut_of_a_restore(clusters, tmp_path):
    cluster = clusters(nodes=1, **settings(tmp_path / "store"))
    node = cluster.nodes[1]
    cluster.create("prompt", **TIERED)
    cluster.create("delayed", **TIERED, remote_copy_lag_ms=HOUR_MS)
    for topic in "prompt", "delayed":
        write(cluster, topic, ["a"])
    wait_for_cut(node)

    lose(cluster)
    assert any(note.startswith("topic delayed delays its uploads") for note in restore(node)["differences"])
    cluster.start()
    assert values_of(cluster, "prompt") == ["a"] and values_of(cluster, "delayed") == []
