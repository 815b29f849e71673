"""A copy of the disks that runs while the original is stopped deletes no rows until the operator confirms it."""
import shutil
import time

import pytest
from kafka import KafkaProducer
from support.cluster import wait_for
from support.restoring import write
from support.tables import path_of, published_rows, start_table, switch, table_settings, tables, wait_for_rows

HOUR = "iceberg.retention.ms=3600000"


def cold_copy(clusters, original, tmp_path):
    copy = clusters(1, start=False, **table_settings(tmp_path))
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
    return sorted(path_of(table["location"]).rglob("*.parquet"))


def drop_and_wait(cluster, table):
    cluster.cairn("table", "drop", table["table"])
    wait_for(lambda: not tables(cluster, table["table"]), "the table to go")
    assert not data_files(table)


def test_a_copy_drops_no_table_of_the_stopped_original(clusters, tmp_path):
    original = clusters(1, **table_settings(tmp_path))
    table = start_table(original)
    files = data_files(table)
    original.nodes[1].stop()
    copy = cold_copy(clusters, original, tmp_path)

    switch(copy, "t", "false")
    assert f"cairn table confirm t --id {table['id']}" in copy.cairn("table", "drop", "t", status=1)

    # A table that the copy has begun is its own, and it has the claim by then.
    own = start_table(copy, "own")
    switch(copy, "own", "false")
    drop_and_wait(copy, own)
    assert "cairn table confirm" in copy.cairn("table", "drop", "t", status=1)

    copy.nodes[1].kill()
    assert "cairn table confirm" in copy.start().cairn("table", "drop", "t", status=1)
    copy.cairn("table", "drop", "t", "--keep-files")
    assert data_files(table) == files and published_rows(table) == 3


def test_a_copy_takes_a_shorter_retention_only_for_a_confirmed_table(clusters, tmp_path):
    original = clusters(1, **table_settings(tmp_path))
    start_table(original, "other")
    original.create("t", iceberg_enable="true", iceberg_snapshot_retention_ms=1000)
    write_old_record(original, "t")
    old_file, = data_files(wait_for_rows(original, "t", 1))
    original.nodes[1].stop()
    copy = cold_copy(clusters, original, tmp_path)

    assert "cairn table confirm t" in copy.cairn("config", "set", "--topic", "t", HOUR, status=1)
    write(copy, "t", ["new"])
    wait_for_rows(copy, "t", 2)
    assert old_file.exists()

    copy.cairn("table", "confirm", "t")
    copy.cairn("config", "set", "--topic", "t", HOUR)
    wait_for(lambda: not old_file.exists(), "the expired file to go")
    assert "cairn table confirm other" in copy.cairn("config", "set", "--topic", "other", HOUR, status=1)


def test_a_copy_enables_a_table_with_a_retention_only_once_it_is_confirmed(clusters, tmp_path):
    original = clusters(1, **table_settings(tmp_path))
    start_table(original, "keeping")
    start_table(original, "t", iceberg_retention_ms=3600000)
    for topic in "keeping", "t":
        switch(original, topic, "false")
    original.nodes[1].stop()
    copy = cold_copy(clusters, original, tmp_path)

    switch(copy, "keeping", "true")
    assert "cairn table confirm t" in copy.cairn("config", "set", "--topic", "t", "iceberg.enable=true", status=1)
    copy.cairn("table", "confirm", "t")
    switch(copy, "t", "true")
    wait_for_rows(copy, "t", 3)


def test_a_copy_that_undeletes_a_topic_expires_no_rows_until_it_is_confirmed(clusters, tmp_path):
    original = clusters(1, **table_settings(tmp_path))
    original.create("t", iceberg_enable="true")
    write_old_record(original, "t")
    table = wait_for_rows(original, "t", 1)

    # Without its store the original cannot apply the retention before the topic is deleted.
    (tmp_path / "tables").rename(tmp_path / "away")
    original.cairn("config", "set", "--topic", "t", HOUR)
    original.cairn("topic", "delete", "t")
    original.nodes[1].stop()
    (tmp_path / "away").rename(tmp_path / "tables")
    copy = cold_copy(clusters, original, tmp_path)

    copy.cairn("topic", "undelete", "t")
    for rows in 2, 3:
        write(copy, "t", ["new"])
        wait_for(lambda rows=rows: published_rows(table) == rows, f"{rows} rows")
    assert "suspended until: cairn table confirm t" in tables(copy)[0]["problem"]
    assert "the retention of table t is suspended" in copy.run("doctor").stdout

    copy.cairn("table", "confirm", "t")
    wait_for(lambda: published_rows(table) == 2, "the old row to expire")
    assert "suspended" not in copy.run("doctor").stdout


def test_a_confirmation_does_not_hold_in_a_later_copy(clusters, tmp_path):
    cluster = clusters(1, **table_settings(tmp_path))
    table = start_table(cluster)
    switch(cluster, "t", "false")
    cluster.cairn("table", "confirm", "t")
    cluster.nodes[1].stop()
    move_disk(cluster.nodes[1])

    assert "cairn table confirm" in cluster.start().cairn("table", "drop", "t", status=1)
    assert "no such table" in cluster.cairn("table", "confirm", "tt", status=1)
    cluster.cairn("table", "confirm", "t", "--id", table["id"])
    cluster.nodes[1].kill()
    drop_and_wait(cluster.start(), table)


@pytest.mark.parametrize("at_once", [False, True])
def test_brokers_that_move_need_a_confirmation_only_if_all_do_at_once(clusters, tmp_path, at_once):
    cluster = clusters(3, **table_settings(tmp_path))
    table = start_table(cluster)
    switch(cluster, "t", "false")

    for nodes in [list(cluster.nodes.values())] if at_once else [[node] for node in cluster.nodes.values()]:
        for node in nodes:
            node.stop()
            move_disk(node)
        for node in nodes:
            node.start()
        cluster.wait_ready()
        cluster.wait_in_sync("t")

    if at_once:
        assert "cairn table confirm" in cluster.cairn("table", "drop", "t", status=1)
        cluster.cairn("table", "confirm", "t")
    drop_and_wait(cluster, table)
