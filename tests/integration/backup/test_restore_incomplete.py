"""`cairn restore` from a store that lacks an object, and from a cluster that ended before a regular checkpoint."""
import os
import shutil
import threading

import confluent_kafka
import pytest
from confluent_kafka import TopicPartition
from support.clients import committed_offsets
from support.cluster import GUARD_S, wait_for
from support.restoring import accept, checkpoints, incomplete, lose, offsets_of, restore, run, values_of, wait_for_cut, write
from support.s3_mock import isolated
from support.tiered_tools import LATEST, TieredCluster, base_of

HOUR_MS = 3600000


@pytest.fixture
def cluster_class():
    return lambda nodes, **settings: TieredCluster(nodes, num_io_threads=3, **settings)


@pytest.fixture(scope="module")
def source():
    """A stopped cluster with 600 records in pages of two segments."""
    cluster = TieredCluster().start()
    try:
        cluster.tiered("events")
        cluster.fill("events", 600)
        cluster.wait_offloaded("events")
        assert cluster.nodes[1].stop() == 0
        yield cluster
    finally:
        cluster.close()


@pytest.fixture
def target(clusters, source):
    cluster = clusters(1, start=False)
    shutil.copytree(source.store, cluster.store)
    return cluster


def check_goes_on(cluster, offsets):
    """The records are there, also after the restored cluster has moved them to the store."""
    expected = [(offset, b"%0100d" % offset) for offset in offsets]
    assert cluster.start().records("events") == expected
    end = cluster.offset("events", LATEST)
    cluster.fill("events", 200)
    cluster.wait_offloaded("events", end)
    assert cluster.records("events")[:-200] == expected


@pytest.mark.parametrize("ending, number, size", [("log", 0, None), ("log", 2, None), ("log", 3, 100), ("log", -1, 100), ("index", 2, 0),
                                                  ("index", 3, None), ("index", -1, None), ("index", -1, -3)])
def test_one_lost_object_costs_no_other_records(target, ending, number, size):
    paths = target.objects_of_id("*", ending)
    path, ends = paths[number], [*map(base_of, paths[1:]), 600]
    lost = range(base_of(path), ends[number]) if ending == "log" else ()
    if size is None:
        path.unlink()
    else:
        os.truncate(path, size % path.stat().st_size)

    missing, = incomplete(target.nodes[1], "--dry-run")["missing"]
    for _ in range(2):  # The first must not leave data that the second takes for a restore.
        failed = run(target.nodes[1], "--once")
        assert failed.returncode == 1 and missing in failed.stderr and "cairn server" not in failed.stdout
    done = accept(failed)
    assert done.returncode == 0 and path.name in missing and missing in done.stderr and "INCOMPLETE" in done.stdout
    check_goes_on(target, [offset for offset in range(600) if offset not in lost])


def test_after_gaps_downloads_nothing(target):
    lost, after = target.objects_of_id("*", "log")[2:4]
    lost.unlink()
    report = incomplete(target.nodes[1], "--after-gaps")
    assert report["local_bytes"] == 0 and f"begins at offset {base_of(after)} " in report["missing"][0]
    check_goes_on(target, range(base_of(after), 600))


def test_a_generation_without_checkpoints_is_reported(target):
    generation = target.objects_of_id("*", "log")[0].parents[2]
    shutil.copytree(generation, generation.with_name("f" * 16), ignore=shutil.ignore_patterns("checkpoints"))

    missing, = incomplete(target.nodes[1], "--dry-run")["missing"]
    assert "f" * 16 + "/ has segments but no intact metadata checkpoint" in missing
    assert restore(target.nodes[1], "--dry-run", "--from", generation.name)["missing"] == []


def test_a_dry_run_names_what_it_has_not_examined(target):
    report = restore(target.nodes[1], "--dry-run")
    contents, directories = report["not_examined"]
    assert report["missing"] == [] and "name and size" in contents and "directories" in directories
    assert contents in run(target.nodes[1], "--dry-run").stdout


def transactional(cluster):
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "writer", "retry.backoff.ms": 10})
    producer.init_transactions(GUARD_S)
    return producer


def commit(producer, value, *topics):
    producer.begin_transaction()
    for topic in topics:
        producer.produce(topic, value)
    producer.commit_transaction(GUARD_S)


def test_a_transaction_in_a_lost_newest_segment_is_aborted_everywhere(clusters):
    cluster = clusters(1, remote_log_upload_interval_ms=1000)
    node, topics = cluster.nodes[1], ("debit", "credit")
    for topic in topics:
        cluster.tiered(topic)
    producer = transactional(cluster)
    for value in "first", "second":
        commit(producer, value, *topics)
        wait_for_cut(node)
    newest = cluster.objects("credit")[-1]
    lose(cluster)

    newest.unlink()
    assert incomplete(node)["aborted_transactions"] == 1
    cluster.start()
    assert [values_of(cluster, topic) for topic in topics] == [["first"], ["first"]]


def test_what_has_left_the_disk_is_restored_without_a_regular_checkpoint(clusters):
    cluster = clusters(1, remote_log_upload_interval_ms=HOUR_MS)
    for topic in "early", "late":
        cluster.tiered(topic, local_retention_ms=1)
        for count in 1, 2:
            write(cluster, topic, [topic])
            cluster.wait_offloaded(topic, count)
    lose(cluster)

    newest = checkpoints(cluster.store, "metadata")[-1]
    os.rename(newest, newest + ".away")
    assert "no metadata checkpoint has partitions 0 to 0" in run(cluster.nodes[1], "--dry-run").stderr
    os.rename(newest + ".away", newest)

    assert restore(cluster.nodes[1])["missing"] == []
    cluster.start()
    assert values_of(cluster, "early") == ["early"] * 2 and values_of(cluster, "late") == ["late"] * 2


@pytest.mark.parametrize("nodes, at_once", [(1, True), (3, True), (3, False)])
def test_a_controlled_shutdown_writes_a_checkpoint(clusters, nodes, at_once):
    cluster = clusters(nodes, remote_log_upload_interval_ms=HOUR_MS)
    cluster.tiered("events", local_retention_ms=1)
    write(cluster, "events", ["one"])
    cluster.wait_offloaded("events", 1)
    if nodes == 1:  # With several clocks, the cut has a margin.
        commit(transactional(cluster), "two", "events")
    else:
        write(cluster, "events", ["two"])
    cluster.wait_uploaded("events")
    cluster.create("last")
    reader = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "readers"})
    committed_offsets(reader, [TopicPartition("events", 0)])
    reader.commit(offsets=[TopicPartition("events", 0, 1)], asynchronous=False)
    reader.close()

    before = set(checkpoints(cluster.store, "metadata"))
    for node in cluster.nodes.values():
        node.process.terminate()
        assert at_once or node.process.wait(GUARD_S) == 0
    assert all(node.process.wait(GUARD_S) == 0 for node in cluster.nodes.values())
    assert len({os.path.dirname(path) for path in set(checkpoints(cluster.store, "metadata")) - before}) == nodes
    lose(cluster)

    assert all(restore(node)["empty_topics"] == ["last"] for node in cluster.nodes.values())
    assert values_of(cluster.start(), "events") == ["one", "two"] and offsets_of(cluster, "readers", ("events", 0)) == [1]


def test_a_store_that_hangs_does_not_hold_up_a_shutdown(s3, clusters, tmp_path):
    cluster = clusters(1, start=False, environment=isolated(tmp_path), remote_log_storage_s3_timeout_ms=600000)
    cluster.settings.update(s3.settings())
    cluster.start().tiered("events")
    wait_for(lambda: any(key.endswith(".metadata") for key in list(s3.objects)), "a checkpoint")

    release = threading.Event()
    s3.on_put = lambda key: release.wait()
    try:
        assert cluster.nodes[1].stop() == 0
    finally:
        release.set()
    assert "without a final checkpoint" in cluster.nodes[1].log()
