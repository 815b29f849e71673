"""Whose backup `cairn backup verify` checks, and what stays in the store when a backup ends."""
import json
import pathlib
import subprocess
import time

import pytest
from support.backup_tools import backup_settings, holding, lose_and_restore, produce, records_of, segments_in, topic_id, wait_for_backup
from support.backup_waits import wait_for_status
from support.cluster import CAIRN, GUARD_S, wait_for
from support.restoring import checkpoints, lose, restore, settings


@pytest.fixture
def single(clusters, tmp_path):
    cluster = clusters(1, **settings(tmp_path, remote_backup_delete_delay_ms=3600000))
    cluster.create("orders", remote_backup_enable="true")
    produce(cluster, "orders", [("k", "original")])
    wait_for_backup(cluster)
    return cluster


def faults(cluster, *more):
    """What keeps `cairn backup verify` from passing, as one text."""
    done = subprocess.run([CAIRN, "backup", "verify", cluster.nodes[1].configure()[-1], "-o", "json", *more],
                          capture_output=True, text=True, timeout=GUARD_S, check=False)
    report, = json.loads(done.stdout)
    text = "\n".join(report["problems"] + report["not_examined"])
    assert done.returncode == bool(text), done.stdout
    return text


def wait_for_rounds(store, count):
    def newest():
        return max(int(pathlib.Path(path).name.split("-")[0]) for path in checkpoints(store, "*"))

    first = newest()
    wait_for(lambda: newest() >= first + count, "more checkpoints")


def test_verify_fails_on_a_backup_that_was_switched_off_and_its_objects_stay(single, tmp_path):
    assert faults(single) == ""
    single.cairn("config", "set", "--topic", "orders", "remote.backup.enable=false")
    wait_for(lambda: "switched off" in faults(single), "the problem")

    wait_for_rounds(tmp_path, 10)
    assert holding(segments_in(tmp_path), "original")


def test_verify_does_not_pass_on_the_backup_of_another_cluster(single, clusters, tmp_path):
    other = clusters(1, **settings(tmp_path))
    assert "with this node of cluster" in faults(other)
    assert faults(other, "--from", wait_for_backup(single)["source_generation"]) == ""


def test_verify_does_not_pass_a_restored_node_on_the_backup_of_its_source(single):
    lose(single)
    restore(single.nodes[1])
    assert "with this node of cluster" in faults(single)

    single.start()
    wait_for(lambda: faults(single) == "", "its own backup")


def test_verify_fails_on_an_old_backup(single):
    assert single.nodes[1].stop() == 0
    assert faults(single, "--max-age", "1h") == ""
    wait_for(lambda: "more than --max-age" in faults(single, "--max-age", "1s"), "the backup to age")

    created = pathlib.Path(single.nodes[1].disks[0], "later-0/partition.metadata")
    created.parent.mkdir()
    created.touch()
    wait_for(lambda: "such as later-0" in faults(single), "the topic that the store lacks")


def test_a_topic_that_has_become_tiered_keeps_its_backup_until_it_is_uploaded(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, remote_backup_delete_delay_ms=0))
    cluster.create("orders")
    produce(cluster, "orders", [("k", "original")])
    wait_for_backup(cluster)
    cluster.cairn("config", "set", "--topic", "orders", "remote.storage.enable=true", "remote.log.copy.disable=true")
    wait_for_rounds(tmp_path, 120)  # A new leader looks for orphans after 5 s.

    assert lose_and_restore(cluster)["missing"] == []
    assert records_of(cluster, "orders") == ["0 0 k original"]


def test_the_cut_waits_for_a_topic_that_is_becoming_tiered(single, tmp_path):
    produce(single, "orders", [("k", "x" * 100000)] * 40)
    wait_for_status(single)
    single.cairn("config", "set", "--all-brokers", "remote.log.manager.copy.max.bytes.per.second=1000")
    single.cairn("config", "set", "--topic", "orders", "remote.storage.enable=true")
    switched_ms = time.time() * 1000
    wait_for_rounds(tmp_path, 30)

    assert 0 < lose_and_restore(single)["cut_ms"] < switched_ms
    assert len(records_of(single, "orders")) == 41


def test_a_former_backup_is_deleted_once_the_tiered_topic_is_uploaded(single, tmp_path):
    former, = holding(segments_in(tmp_path), "original")
    assert single.nodes[1].stop() == 0
    single.settings = {**single.settings, "remote.backup.delete.delay.ms": 0}
    single.start().cairn("config", "set", "--topic", "orders", "remote.storage.enable=true")

    wait_for(lambda: not former.exists(), "the deletion")
    lose_and_restore(single)
    assert records_of(single, "orders") == ["0 0 k original"]


def test_doctor_names_the_objects_of_a_deleted_topic_while_no_checkpoint_is_written(single, tmp_path):
    single.create("large", remote_backup_enable="true")
    large = topic_id(single, "large")
    wait_for_status(single)
    folder, = tmp_path.glob("*/*/checkpoints")

    def block():
        folder.rename(folder.with_name(f"moved-{time.time_ns()}"))
        folder.touch()
        return folder.is_file()

    wait_for(block, "a file in the place of the checkpoints")
    single.cairn("topic", "delete", "large")
    wait_for(lambda: f"--permanent --id {large}" in single.run("doctor").stdout, "the finding on the kept topic")
    single.cairn("topic", "delete", "large", "--permanent", "--id", large)
    wait_for(lambda: f"delete all objects under file://{folder.parent}/{large}/" in single.run("doctor").stdout, "the finding")
