"""A copy of a cluster's disks has the same tables as the original, and must change none of their files."""
import pathlib
import shutil
import signal
import time

import pytest
from kafka import KafkaProducer
from support.cluster import wait_for
from support.restoring import write
from support.tables import path_of, published_rows, start_table, switch, table_settings, tables, wait_for_rows

DELETE_RESTORED = "remote.log.storage.delete.restored.enable=true"
NO_NONCE = "0" * 16


@pytest.fixture
def original(clusters, tmp_path):
    return clusters(1, **table_settings(tmp_path))


def copy_of(clusters, original, tmp_path):
    copy = clusters(1, start=False, **table_settings(tmp_path))
    shutil.copytree(original.nodes[1].disks[0], copy.nodes[1].disks[0])
    return copy


def snapshot_of(clusters, original, tmp_path):
    node = original.nodes[1]
    node.signal(signal.SIGSTOP)
    wait_for(lambda: pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().split()[2] == "T", "the node to pause")
    copy = copy_of(clusters, original, tmp_path)
    node.signal(signal.SIGCONT)
    return copy


def claims(tmp_path):
    """A name with a tilde is that of an unfinished write."""
    return {path.name for path in tmp_path.glob("tables/_claims/*/*") if "~" not in path.name}


def lost_claims(tmp_path):
    return [path for path in tmp_path.glob(f"tables/_claims/*/*-{NO_NONCE}-*") if path.is_file() and "~" not in path.name]


def wait_for_claims(tmp_path, count):
    seen = claims(tmp_path)
    total = len(seen) + count
    wait_for(lambda: seen.update(claims(tmp_path)) or len(seen) >= total, f"{count} more claims")


def files_of(table):
    return sorted(path for path in path_of(table["location"]).rglob("*") if path.is_file())


def wait_for_status(cluster, table, status):
    wait_for(lambda: [one["status"] for one in tables(cluster) if one["id"] == table["id"]] == status, f"the status {status}")


def drop_at_once(cluster, *options):
    cluster.cairn("table", "drop", "t", *options)
    cluster.cairn("cluster", "confirm-store")


def test_a_copy_does_not_drop_an_idle_table_of_the_running_original(clusters, original, tmp_path):
    table = start_table(original)
    switch(original, "t", "false")
    files = files_of(table)
    copy = snapshot_of(clusters, original, tmp_path).start()

    # The first drop may come before the copy has noticed the original, or be the one that is cancelled.
    copy.run("table", "drop", "t")
    copy.run("cluster", "confirm-store")
    wait_for(lambda: "another copy of the cluster has claimed the tables" in copy.nodes[1].log(), "the warning")
    copy.run("table", "drop", "t")
    copy.run("cluster", "confirm-store")
    wait_for(lambda: "another copy of the cluster still uses the store" in copy.nodes[1].log(), "the drop to be cancelled")
    wait_for_status(copy, table, ["before-restore"])
    assert files_of(table) == files

    switch(original, "t", "true")
    write(original, "t", ["more"])
    assert wait_for_rows(original, "t", 4)["id"] == table["id"] and len(tables(original)) == 1


def test_a_copy_commits_nothing_to_a_table_of_the_running_original(clusters, original, tmp_path):
    table = start_table(original)
    original.cairn("config", "set", "--topic", "t", "iceberg.commit.interval.ms=3600000")
    write(original, "t", ["waiting"])
    copy = snapshot_of(clusters, original, tmp_path).start()

    wait_for_status(copy, table, ["before-restore"])
    assert wait_for_rows(copy, "t", 4)["id"] != table["id"]
    original.cairn("config", "set", "--topic", "t", "iceberg.commit.interval.ms=100")
    write(original, "t", ["more"])
    assert wait_for_rows(original, "t", 5)["id"] == table["id"]


def test_another_broker_renews_the_claim_if_the_first_has_a_wrong_store(clusters, tmp_path):
    cluster = clusters(3, **table_settings(tmp_path))
    start_table(cluster)
    cluster.nodes[1].stop()
    cluster.nodes[1].start(iceberg_url=f"file://{tmp_path}/tabels")
    cluster.wait_in_sync("t")

    wait_for_claims(tmp_path, 5)
    assert not list(tmp_path.glob("tabels/*"))


def test_a_copy_that_has_started_first_does_not_drop_a_table_that_the_original_has_had(clusters, original, tmp_path):
    table = start_table(original)
    original.nodes[1].stop()
    copy = copy_of(clusters, original, tmp_path).start()
    wait_for_claims(tmp_path, 2)
    files = files_of(table)

    wait_for_status(original.start(), table, ["before-restore"])
    wait_for(lambda: "has left its tables to another copy" in original.run("doctor").stdout, "the finding")
    wait_for(lambda: lost_claims(tmp_path), "the lost claim")

    switch(copy, "t", "false")
    drop_at_once(copy)
    wait_for_status(copy, table, ["before-restore"])
    assert files_of(table) == files


def test_the_retention_of_a_copy_that_has_started_first_deletes_no_file(clusters, original, tmp_path):
    original.create("t", iceberg_enable="true", iceberg_snapshot_retention_ms=1000)
    producer = KafkaProducer(bootstrap_servers=original.bootstrap)
    producer.send("t", b"old", timestamp_ms=int(time.time() - 2 * 3600) * 1000).get()
    producer.close()
    table = wait_for_rows(original, "t", 1)
    original.nodes[1].stop()
    copy = copy_of(clusters, original, tmp_path).start()
    wait_for_claims(tmp_path, 2)
    data_file, = path_of(table["location"]).rglob("*.parquet")

    wait_for_status(original.start(), table, ["before-restore"])
    lost, = wait_for(lambda: lost_claims(tmp_path), "the lost claim")
    original.nodes[1].stop()
    copy.cairn("cluster", "confirm-store")
    copy.cairn("config", "set", "--topic", "t", "iceberg.retention.ms=3600000")
    wait_for(lambda: tables(copy)[0]["rows"] == 0, "the row to expire")
    wait_for(lambda: lost.name in copy.run("doctor").stdout, "the finding")
    files = {path for path in files_of(table) if "~" not in path.name}
    wait_for_claims(tmp_path, 4)
    assert data_file in files and files <= set(files_of(table))

    lost.unlink()
    wait_for(lambda: not data_file.exists(), "the expired file to go")
    wait_for(lambda: "another copy" not in copy.run("doctor").stdout, "the finding to go")


def test_a_lost_claim_is_written_after_a_crash_and_only_once(clusters, original, tmp_path):
    table = start_table(original)
    switch(original, "t", "false")
    wait_for_claims(tmp_path, 1)
    original.nodes[1].stop()
    generation, number, _, period = max(claims(tmp_path)).split("-")
    folder, = tmp_path.glob("tables/_claims/*")
    copy_of(clusters, original, tmp_path).start()
    wait_for_claims(tmp_path, 3)

    # The original's metadata has the store's last claim, or the next one.
    blockers = [folder / f"{generation}-{int(number, 16) + ahead:016x}-{NO_NONCE}-{period}" for ahead in (0, 1)]
    for blocker in blockers:
        (blocker / "inner").mkdir(parents=True)
    wait_for_status(original.start(), table, ["before-restore"])
    wait_for(lambda: "claim on its tables" in original.run("doctor").stdout, "the finding")
    original.nodes[1].kill()
    for blocker in blockers:
        shutil.rmtree(blocker)

    original.start()
    lost, = wait_for(lambda: lost_claims(tmp_path), "the lost claim")
    wait_for(lambda: "recorded in the store" in original.nodes[1].log(), "the controller to forget it")
    original.nodes[1].stop()
    lost.unlink()
    original.start()
    wait_for_claims(tmp_path, 3)
    assert not lost_claims(tmp_path)


def test_a_copy_that_was_dropping_a_table_leaves_it_to_a_later_claim(clusters, original, tmp_path):
    table = start_table(original)
    switch(original, "t", "false")
    original.nodes[1].stop()
    copy = copy_of(clusters, original, tmp_path)
    files = files_of(table)

    # The copy cannot see the store until the original has made its claims, and has stopped.
    copy.nodes[1].start(iceberg_url=f"file://{tmp_path}/elsewhere")
    copy.wait_ready()
    drop_at_once(copy)
    copy.nodes[1].stop()
    original.start()
    wait_for_claims(tmp_path, 2)
    original.nodes[1].stop()

    wait_for_status(copy.start(), table, ["before-restore"])
    assert files_of(table) == files


def test_a_cluster_from_old_disks_begins_a_new_table_and_drops_the_old_one_if_told_to(clusters, original, tmp_path):
    old = start_table(original, iceberg_snapshot_retention_ms=1000)
    original.cairn("config", "set", "--all-brokers", DELETE_RESTORED)
    copy = snapshot_of(clusters, original, tmp_path)
    write(original, "t", ["more"])
    wait_for_rows(original, "t", 4)
    wait_for_claims(tmp_path, 2)
    original.nodes[1].stop()
    files = files_of(old)

    wait_for_status(copy.start(), old, ["before-restore"])
    new = wait_for_rows(copy, "t", 3)
    assert new["id"] != old["id"] and published_rows(old) == 4 and files_of(old) == files

    # The config of tiered storage does not count, and the wait begins with the drop.
    assert "Several tables" in copy.cairn("table", "drop", "t", status=1)
    copy.cairn("cluster", "confirm-store")
    copy.cairn("table", "drop", "t", "--id", old["id"])
    wait_for_status(copy, old, [])
    wait_for_claims(tmp_path, 12)
    assert files_of(old) == files

    copy.cairn("cluster", "confirm-store")
    wait_for(lambda: "deleted the files of a dropped table" in copy.nodes[1].log(), "the files to go")
    assert not files_of(old) and published_rows(new) == 3


def test_a_cluster_keeps_its_tables_through_restarts_and_leaves_one_claim(clusters, tmp_path):
    cluster = clusters(3, **table_settings(tmp_path))
    kept, dropped = start_table(cluster), start_table(cluster, "dropped")
    switch(cluster, "dropped", "false")
    cluster.nodes[1].kill()
    wait_for_claims(tmp_path, 2)

    for number in 2, 3:
        cluster.nodes[number].kill()
    cluster.start().cairn("table", "drop", "dropped")
    wait_for_status(cluster, dropped, [])
    assert not files_of(dropped) and [table["id"] for table in tables(cluster)] == [kept["id"]]
    wait_for(lambda: len(claims(tmp_path)) == 1, "the earlier claims to go")


def test_doctor_reports_a_claim_that_is_not_renewed(original, tmp_path):
    start_table(original)
    switch(original, "t", "false")
    (tmp_path / "tables").rename(tmp_path / "away")
    wait_for(lambda: "cannot renew the cluster's claim" in original.run("doctor").stdout, "the finding")

    (tmp_path / "away").rename(tmp_path / "tables")
    wait_for(lambda: "claim" not in original.run("doctor").stdout, "the finding to go")
