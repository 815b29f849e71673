"""Retention waits for tables and share groups, deleted topics do not age, and quiet topics are compacted.

backup/test_backup_window.py has the wait for the backup.
"""
import pathlib
import time

import pytest
from support import clients, histories
from support.backup_tools import produce, start_of
from support.bad_disk import break_disk
from support.cluster import wait_for
from support.disks import layer  # noqa: F401
from support.mirror_sync import mirror, rows
from support.restoring import TIERED, settings, values_of
from support.share_client import ACCEPT, RELEASE, ShareConsumer, set_group
from support.tables import ENABLED, table_settings, wait_for_rows

HOUR_MS = 3600_000
QUICK = {"log_retention_check_interval_ms": 100, "log_cleaner_backoff_ms": 50, "num_io_threads": 3,
         "share_coordinator_state_topic_num_partitions": 1, "offsets_topic_num_partitions": 1}
KINDS = {"by time": {"retention_ms": 1}, "by size": {"retention_bytes": 0}, "tiered": {**TIERED, "retention_ms": 1}}
RECORDS = [("k", "a"), ("k", "b")]


def start(clusters, tmp_path, nodes=1, **more):
    return clusters(nodes, **{**settings(tmp_path / "remote"), **table_settings(tmp_path), **QUICK, **more})


def configure(cluster, *configs):
    cluster.cairn("config", "set", "--topic", "t", *configs)


def let_retention_run(cluster, **configs):
    """Until it has emptied a topic like "t" that has no reader, twice."""
    if "probe" not in cluster.cairn("topic", "list"):
        cluster.create("probe", **configs)
    for _ in range(2):
        end = start_of(cluster, "probe") + 1
        produce(cluster, "probe", [("k", "v")])
        wait_for(lambda end=end: start_of(cluster, "probe") == end, "retention")


def files_have(cluster, text):
    def has(path):
        try:
            return text in path.read_bytes()
        except FileNotFoundError:
            return False
    return [any(map(has, pathlib.Path(node.disks[0]).glob("t-0/*.log"))) for node in cluster.nodes.values()]


def stall_table(cluster, **configs):
    cluster.create("t", **ENABLED, **configs)
    produce(cluster, "t", [("first", "v")])
    wait_for_rows(cluster, "t", 1)
    configure(cluster, f"iceberg.commit.interval.ms={HOUR_MS}")


def subscribe(cluster, **configs):
    set_group(cluster, share_auto_offset_reset="earliest", **configs)
    worker = ShareConsumer(cluster, "t")
    wait_for(lambda: not worker.poll() and worker.connection, "a fetch")
    return worker


@pytest.mark.parametrize("kind", KINDS)
def test_a_table_gets_every_record(clusters, tmp_path, kind):
    cluster = start(clusters, tmp_path)
    stall_table(cluster, **KINDS[kind])
    produce(cluster, "t", RECORDS)
    let_retention_run(cluster, **KINDS[kind])
    assert start_of(cluster, "t") <= 1

    configure(cluster, "iceberg.commit.interval.ms=100")
    assert wait_for_rows(cluster, "t", 3)["gaps"] == 0
    wait_for(lambda: start_of(cluster, "t") == 3, "retention")


def test_compaction_waits_for_a_table_until_it_is_disabled(clusters, tmp_path):
    compacted = {"cleanup_policy": "compact", "max_compaction_lag_ms": 100}
    cluster = start(clusters, tmp_path)
    stall_table(cluster, **compacted)
    cluster.create("probe", **compacted)
    for topic in "t", "probe", "probe":
        produce(cluster, topic, RECORDS)
        wait_for(lambda: "a" not in values_of(cluster, "probe"), "the compaction")
    assert values_of(cluster, "t") == ["v", "a", "b"]

    configure(cluster, "iceberg.enable=false")
    wait_for(lambda: values_of(cluster, "t") == ["v", "b"], "the compaction")


def test_a_full_disk_ends_the_wait_and_doctor_says_what_it_took(clusters, tmp_path, layer):  # noqa: F811
    cluster = start(clusters, tmp_path, environment=layer)
    stall_table(cluster, retention_ms=1)
    produce(cluster, "t", RECORDS)
    let_retention_run(cluster, retention_ms=1)

    break_disk(cluster.nodes[1].disks[0], "little")
    wait_for(lambda: start_of(cluster, "t") == 3, "retention")
    assert "t-0 at offsets 1 to 2 without waiting for the table" in cluster.run("doctor").stdout
    assert 'topic=t partition=0 first=1 last=2 awaited="the table"' in cluster.nodes[1].log()


@pytest.mark.parametrize("kind", KINDS)
def test_a_delayed_job_stays_without_a_worker_until_it_is_done(clusters, tmp_path, kind):
    cluster = start(clusters, tmp_path)
    cluster.create("t", **KINDS[kind])
    subscribe(cluster, share_delivery_delay_ms=HOUR_MS).leave()
    produce(cluster, "t", RECORDS)
    cluster.nodes[1].stop()
    cluster.start()
    let_retention_run(cluster, **KINDS[kind])

    set_group(cluster, share_delivery_delay_ms=0)
    worker = ShareConsumer(cluster, "t")
    worker.acknowledge(dict.fromkeys(worker.acquire(2), ACCEPT))
    wait_for(lambda: start_of(cluster, "t") == 2, "retention")


@pytest.mark.parametrize("kind", KINDS)
def test_a_delayed_job_stays_in_a_partition_that_was_added_without_a_worker(clusters, tmp_path, kind):
    cluster = start(clusters, tmp_path)
    cluster.create("t", **KINDS[kind])
    subscribe(cluster, share_delivery_delay_ms=HOUR_MS).leave()
    set_group(cluster, share_auto_offset_reset="latest")
    cluster.cairn("topic", "add-partitions", "t")
    produce(cluster, "t", RECORDS, partition=1)
    let_retention_run(cluster, **KINDS[kind])
    assert start_of(cluster, "t", partition=1) == 0

    set_group(cluster, share_delivery_delay_ms=0)
    worker = ShareConsumer(cluster, "t", partition=1)
    worker.acknowledge(dict.fromkeys(worker.acquire(2), ACCEPT))
    wait_for(lambda: start_of(cluster, "t", partition=1) == 2, "retention")


def test_retention_does_not_wait_in_any_partition_of_a_topic_that_the_group_does_not_read(clusters, tmp_path):
    cluster = start(clusters, tmp_path)
    cluster.create("t")
    subscribe(cluster, share_delivery_delay_ms=HOUR_MS).leave()
    cluster.create("other", partitions=2, retention_ms=1)
    produce(cluster, "other", RECORDS, partition=1)
    wait_for(lambda: start_of(cluster, "other", partition=1) == 2, "retention")


def test_a_job_in_its_back_off_stays_on_every_replica(clusters, tmp_path):
    cluster = start(clusters, tmp_path, nodes=3)
    cluster.create("t", retention_ms=1)
    worker = subscribe(cluster, share_retry_backoff_ms=HOUR_MS)
    produce(cluster, "t", [("k", "the job")])
    worker.acknowledge(dict.fromkeys(worker.acquire(1), RELEASE))
    let_retention_run(cluster, retention_ms=1)
    assert files_have(cluster, b"the job") == [True] * 3


def test_a_group_that_has_only_subscribed_is_awaited_for_a_limited_time(clusters, tmp_path):
    cluster = start(clusters, tmp_path, group_share_min_record_lock_duration_ms=1000)
    cluster.create("t", retention_ms=1000)
    set_group(cluster, share_auto_offset_reset="earliest", share_delivery_delay_ms=2000, share_record_lock_duration_ms=1000)
    worker = ShareConsumer(cluster, "t")
    wait_for(lambda: worker._connect() or worker.connection, "the subscription")
    worker.leave()

    begun = time.monotonic()
    produce(cluster, "t", RECORDS)
    wait_for(lambda: start_of(cluster, "t") == 2, "retention")
    assert time.monotonic() - begun >= 4


@pytest.mark.parametrize("configs", [{}, TIERED], ids=["local", "tiered"])
def test_a_deleted_topic_does_not_age(clusters, tmp_path, configs):
    cluster = start(clusters, tmp_path)
    cluster.create("t", **configs, retention_ms=HOUR_MS)
    begun = time.monotonic()
    produce(cluster, "t", RECORDS)
    deleted_s = 0
    for _ in range(2):
        cluster.cairn("topic", "delete", "t")
        since = time.monotonic()
        time.sleep(3)
        deleted_s += time.monotonic() - since
        cluster.cairn("topic", "undelete", "t")
    cluster.nodes[1].stop()
    cluster.start()

    retention_s = time.monotonic() - begun - deleted_s + 2
    configure(cluster, f"retention.ms={int(retention_s * 1000)}")
    wait_for(lambda: start_of(cluster, "t") == 2, "retention")
    assert time.monotonic() - begun >= retention_s + deleted_s

    configure(cluster, "retention.ms=1")
    produce(cluster, "t", RECORDS)
    wait_for(lambda: start_of(cluster, "t") == 4, "retention")


def test_the_promoted_mirror_of_an_undeleted_topic_has_not_aged_either(clusters, tmp_path):
    source, target = start(clusters, tmp_path / "source"), start(clusters, tmp_path / "target")
    source.create("t")
    begun = time.monotonic()
    produce(source, "t", RECORDS)
    source.cairn("topic", "delete", "t")
    time.sleep(4)
    source.cairn("topic", "undelete", "t")
    mirror(target, source, "t")
    wait_for(lambda: [row["end"] for row in rows(target, "t")] == [2], "the records")
    target.cairn("mirror", "promote", "m")

    retention_s = time.monotonic() - begun - 2
    configure(target, f"retention.ms={int(retention_s * 1000)}")
    wait_for(lambda: start_of(target, "t") == 2, "retention")
    assert time.monotonic() - begun >= retention_s + 4


@pytest.mark.parametrize(("nodes", "policy", "last"), [(3, "compact", None), (1, "compact,delete", "new")])
def test_a_quiet_topic_is_compacted_on_every_replica_after_a_restart(clusters, tmp_path, nodes, policy, last):
    cluster = start(clusters, tmp_path, nodes)
    cluster.create("t", cleanup_policy=policy)
    produce(cluster, "t", [("k", "old value"), ("k", last)])
    for node in cluster.nodes.values():
        node.stop()
    cluster.start()

    assert files_have(cluster, b"old value") == [True] * nodes
    cluster.cairn("config", "set", "--all-brokers", "log.cleaner.max.compaction.lag.ms=100")
    wait_for(lambda: not any(files_have(cluster, b"old value")), "the compaction")


@pytest.mark.parametrize("timestamp", [-1, 0])
def test_records_without_a_timestamp_are_compacted_within_the_lag(clusters, tmp_path, timestamp):
    cluster = start(clusters, tmp_path)
    cluster.create("t", cleanup_policy="compact", min_cleanable_dirty_ratio=1)
    records = histories.batch(((b"k", b"old value"), (b"k", None)), timestamp=timestamp)
    assert clients.produce(cluster.nodes[1], "t", records, 3) == 0

    assert files_have(cluster, b"old value") == [True]
    configure(cluster, "max.compaction.lag.ms=100")
    wait_for(lambda: not any(files_have(cluster, b"old value")), "the compaction")
