"""A restore or a read of a backup fails if it would lack something, and prints the command that accepts that."""
import os
import pathlib
import shutil

import pytest
from support import backup_reading
from support.backup_reading import HOUR_MS, moment
from support.backup_tools import backup_settings, holding, produce, segments_in, wait_for_backup
from support.cluster import Cluster, wait_for
from support.restoring import TIERED, accept, checkpoints, refusal, preview, restore, run, values_of

TOPICS = {"plain": {}, "tiered": TIERED}


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    """The store of a lost cluster with a segment for each record, and a time after the third."""
    store = tmp_path_factory.mktemp("store")
    cluster = Cluster(1, num_io_threads=3, **backup_settings(store, remote_backup_delete_delay_ms=HOUR_MS)).start()
    try:
        cluster.create("excluded", remote_backup_enable="false")
        for topic, configs in TOPICS.items():
            cluster.create(topic, **configs)
        for number in range(4):
            at = moment()
            for topic in TOPICS:
                produce(cluster, topic, [("k", f"{topic}-{number}")])
            wait_for_backup(cluster)
        assert cluster.nodes[1].stop() == 0
    finally:
        cluster.close()
    return store, at


@pytest.fixture
def target(clusters, source, tmp_path):
    shutil.copytree(source[0], tmp_path, dirs_exist_ok=True)
    return clusters(1, start=False, num_io_threads=3, **backup_settings(tmp_path, remote_backup_delete_delay_ms=HOUR_MS))


def accepted(failed):
    done = accept(failed)
    assert done.returncode == 0, done.stderr
    return done


def test_a_topic_that_was_excluded_is_no_gap(target):
    assert restore(target.nodes[1])["empty_topics"] == ["excluded"]


@pytest.mark.parametrize("topic", TOPICS)
def test_as_of_a_time(target, source, tmp_path, topic):
    lost, = holding(segments_in(tmp_path), f"{topic}-1")
    lost.unlink()
    rest = [f"{topic}-0", f"{topic}-2"]

    failed = backup_reading.run(target, topic, "--at", source[1])
    assert lost.name in failed.stderr and not failed.stdout and accepted(failed).stdout.split() == rest

    failed = run(target.nodes[1], "--at", source[1])
    assert lost.name in failed.stderr and lost.name in accepted(failed).stderr
    assert values_of(target.start(), topic) == rest


def test_a_corrupt_segment_is_skipped_on_request(target, tmp_path):
    path, = holding(segments_in(tmp_path), "plain-2")
    path.write_bytes(path.read_bytes().replace(b"plain-2", b"plain-9"))

    assert accepted(backup_reading.run(target, "plain")).stdout.split() == ["plain-0", "plain-1", "plain-3"]
    failed = run(target.nodes[1])
    assert path.name in failed.stderr and "plain-0 with offset 2" in accepted(failed).stderr
    assert values_of(target.start(), "plain") == ["plain-0", "plain-1"]  # The last backup that is whole.


@pytest.mark.parametrize("ending, harm", [("state", "damaged"), ("metadata", "damaged"), ("metadata", "absent")])
def test_the_newest_checkpoint(target, tmp_path, ending, harm):
    path = pathlib.Path(checkpoints(tmp_path, ending)[-1])
    if harm == "absent":
        path.unlink()
    else:
        os.truncate(path, path.stat().st_size - 1)

    failed = backup_reading.run(target, "plain")
    assert harm in failed.stderr and len(accepted(failed).stdout.split()) == 4

    failed = run(target.nodes[1], "--override", "remote.backup.encryption.key=none")
    assert harm in failed.stderr and "key=none" not in failed.stderr
    accepted(run(target.nodes[1]))


def test_a_partition_whose_uploads_have_not_caught_up(clusters, tmp_path):
    cluster = clusters(1, num_io_threads=3, remote_log_segment_bytes=65536, remote_log_manager_copy_max_bytes_per_second=1000,
                       **backup_settings(tmp_path, remote_backup_enable="false"))
    cluster.create("t")
    for _ in range(8):
        produce(cluster, "t", [("k", "x" * 100000)])
    cluster.cairn("config", "set", "--topic", "t", "remote.backup.enable=true")
    wait_for(lambda: checkpoints(tmp_path, "state"), "a checkpoint")

    for failed in run(cluster.nodes[1], "--dry-run"), backup_reading.run(cluster, "t"):
        assert "uploads of t-0" in failed.stderr
        accepted(failed)


def test_a_topic_that_has_just_become_tiered_is_whole_by_its_former_backup(clusters, tmp_path):
    cluster = clusters(1, num_io_threads=3, remote_log_segment_bytes=65536, **backup_settings(tmp_path, remote_backup_delete_delay_ms=HOUR_MS))
    node = cluster.nodes[1]
    cluster.create("t")
    for number in range(8):
        produce(cluster, "t", [("k", f"record-{number}-" + "x" * 100000)])
    wait_for_backup(cluster)
    wait_for(lambda: cluster.run("backup", "status").returncode == 0, "a restorable point")

    cluster.cairn("config", "set", "--all-brokers", "remote.log.manager.copy.max.bytes.per.second=1000")
    cluster.cairn("config", "set", "--topic", "t", "remote.storage.enable=true")
    wait_for(lambda: preview(node)["tiered_topics"], "a checkpoint")
    assert len(backup_reading.read(cluster, "t")) == 8

    node.kill()
    holding(segments_in(tmp_path), "record-7-")[0].unlink()
    assert "an object of t-0 with offset 7" in refusal(node, "--dry-run")
