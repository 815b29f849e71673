"""A copy of the disks that runs while the original is stopped deletes no file of its tables for a while."""
import glob
import json
import shutil
import time

import pytest
from kafka import KafkaProducer
from support.cluster import wait_for
from support.restoring import write
from support.tables import path_of, published_rows, start_table, switch, table_settings, tables, wait_for_rows

HOUR = "iceberg.retention.ms=3600000"
NOTE = "all brokers have rebooted or moved"


def cold_copy(clusters, original, tmp_path):
    copy = clusters(1, start=False, num_io_threads=3, **table_settings(tmp_path))
    shutil.copytree(original.nodes[1].disks[0], copy.nodes[1].disks[0])
    return copy.start()


def move_disk(node):
    """The path and the addresses stay, as on a clone of the machine."""
    disk = node.disks[0]
    shutil.move(disk, f"{disk}.old")
    shutil.copytree(f"{disk}.old", disk)
    shutil.rmtree(f"{disk}.old")


def write_old_record(cluster, topic):
    producer = KafkaProducer(bootstrap_servers=cluster.bootstrap)
    producer.send(topic, b"old", timestamp_ms=int(time.time() - 2 * 3600) * 1000).get()
    producer.close()


def data_files(table):
    """Unlike Path.rglob(), this passes over a folder that a drop removes meanwhile."""
    folder = path_of(table["location"])
    return sorted(folder / name for name in glob.glob("**/*.parquet", root_dir=folder, recursive=True))


def snapshots(table):
    newest = max((path_of(table["location"]) / "metadata").glob("*.metadata.json"))
    return json.loads(newest.read_text())["snapshots"]


def drop(cluster, table):
    switch(cluster, table["table"], "false")
    cluster.cairn("table", "drop", table["table"])
    wait_for(lambda: not tables(cluster, table["table"]), "the table to go")


def drop_own_table(cluster):
    """A table from after the move is not held, and its drop shows that the cluster has the claim."""
    own = start_table(cluster, "own")
    drop(cluster, own)
    assert not data_files(own)


def test_a_copy_drops_no_table_of_the_stopped_original(clusters, tmp_path):
    original = clusters(1, **table_settings(tmp_path))
    table = start_table(original)
    files = data_files(table)
    original.nodes[1].stop()
    copy = cold_copy(clusters, original, tmp_path)

    drop(copy, table)
    copy.nodes[1].kill()
    drop_own_table(copy.start())
    assert data_files(table) == files and published_rows(table) == 3
    assert NOTE in wait_for(lambda: (done := copy.run("doctor")).returncode == 0 and done.stderr, "doctor to pass")

    # The name is free meanwhile.
    switch(copy, "t", "true")
    drop(copy, wait_for_rows(copy, "t", 3))
    assert data_files(table) == files

    copy.cairn("cluster", "confirm-store")
    wait_for(lambda: not data_files(table), "the files to go")


def test_a_waiting_drop_can_keep_the_files(clusters, tmp_path):
    original = clusters(1, **table_settings(tmp_path))
    table = start_table(original)
    original.nodes[1].stop()
    copy = cold_copy(clusters, original, tmp_path)

    drop(copy, table)
    copy.cairn("table", "drop", "t", "--id", table["id"], "--keep-files")
    copy.cairn("cluster", "confirm-store")
    drop_own_table(copy)
    assert data_files(table) and published_rows(table) == 3


def test_a_shorter_retention_applies_at_once_and_its_files_go_after_the_wait(clusters, tmp_path):
    original = clusters(1, **table_settings(tmp_path))
    original.create("t", iceberg_enable="true", iceberg_snapshot_retention_ms=1000)
    write_old_record(original, "t")
    table = wait_for_rows(original, "t", 1)
    old_file, = data_files(table)
    original.nodes[1].stop()
    copy = cold_copy(clusters, original, tmp_path)

    copy.cairn("config", "set", "--topic", "t", HOUR)
    wait_for(lambda: tables(copy)[0]["rows"] == 0, "the row to expire")
    write(copy, "t", ["new"])
    wait_for(lambda: len(snapshots(table)) == 1 and tables(copy)[0]["rows"] == 1, "the earlier snapshots to expire")
    drop_own_table(copy)
    assert old_file.exists()

    copy.cairn("config", "set", "--all-brokers", "remote.move.delete.delay.ms=1000")
    wait_for(lambda: not old_file.exists(), "the expired file to go")
    assert NOTE not in copy.run("doctor").stderr


@pytest.mark.parametrize("at_once", [False, True])
def test_files_wait_only_if_all_brokers_move_at_once(clusters, tmp_path, at_once):
    cluster = clusters(3, **table_settings(tmp_path))
    table = start_table(cluster)

    for nodes in [list(cluster.nodes.values())] if at_once else [[node] for node in cluster.nodes.values()]:
        for node in nodes:
            node.stop()
            move_disk(node)
        for node in nodes:
            node.start()
        cluster.wait_ready()
        cluster.wait_in_sync("t")

    drop(cluster, table)
    drop_own_table(cluster)
    assert bool(data_files(table)) == at_once
