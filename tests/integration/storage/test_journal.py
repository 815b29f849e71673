"""The journal of a log directory. A segment that is cut short after `kill -9` stands for a power cut."""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import time

import pytest

from support.clients import Writer, check_complete, delete_records, kcat, move_replica, read_all
from support.cluster import GUARD_S, ROOT, wait_for
from support.corruption import batches, damage, read
from support.disks import home_of
from support.exporting import config_of, export_all, run_export, target_of
from support.power_failure import checkpointed
from support.reimport import import_and_start

LOOPS = {"num_io_threads": 4}
PARTITIONS = 4
BLOCK = 4096


def journals(node):
    return sorted(path for disk in node.disks for path in pathlib.Path(disk).glob("journal*"))


def segment_of(node, partition):
    return pathlib.Path(home_of(node, "t", partition), f"t-{partition}", f"{0:020}.log")


def write(cluster, name="record", rounds=10):
    """Each round has a record for each partition, and is acknowledged before the next."""
    writer = Writer(cluster, "t")
    for number in range(rounds):
        for partition in range(PARTITIONS):
            writer.write(f"{name}-{number}-{partition}", partition=partition)
        writer.finish()
    return writer


def cut_power(node, keeps=b""):
    """Each segment loses the records that the journal has, and keeps a part of the first one.

    The batch with the value `keeps` is flushed, with all before it.
    """
    node.kill()
    journaled = b"".join(path.read_bytes() for path in journals(node))
    lost = 0
    for partition in range(PARTITIONS):
        path = segment_of(node, partition)
        data, pos = path.read_bytes(), 0
        while pos < len(data):
            batch = data[pos:pos + 12 + int.from_bytes(data[pos + 8:pos + 12], "big")]
            if batch in journaled and pos >= data.find(keeps):
                break
            pos += len(batch)
        os.truncate(path, min(pos + 20, len(data)))
        lost += len(data) - pos
    assert lost > 0
    for disk in node.disks:
        pathlib.Path(disk, "recovery-point-offset-checkpoint").unlink(missing_ok=True)


def start_with_records(clusters, nodes=1, **settings):
    cluster = clusters(nodes, **LOOPS, **settings)
    cluster.create("t", PARTITIONS)
    return cluster, cluster.nodes[1], write(cluster)


def crash_and_move(clusters):
    """Partition 1 is moved by hand. So is partition 0, back to a directory whose journal has its first records."""
    cluster, node, writer = start_with_records(clusters, disks=2)

    def other_disk(partition):
        return next(disk for disk in node.disks if disk != home_of(node, "t", partition))

    first = home_of(node, "t")
    assert move_replica(node, "t", other_disk(0)) == 0
    wait_for(lambda: not os.path.exists(os.path.join(first, "t-0")), "the move")
    writer.acknowledged += write(cluster, "later").acknowledged

    cut_power(node, keeps=b"record-9-0")
    for partition in 0, 1:
        shutil.move(segment_of(node, partition).parent, other_disk(partition))
    return cluster, node, writer


def start_again(node):
    node.start()
    node.cluster.wait_ready()


def corrupt_journal(node):
    with open(pathlib.Path(node.disks[0], "journal"), "r+b") as file:
        file.seek(BLOCK + 60)
        file.write(b"corrupt")


def test_the_journal_is_there_from_the_first_append_until_a_controlled_shutdown(clusters):
    cluster = clusters(1, **LOOPS)
    node = cluster.nodes[1]
    cluster.create("t", PARTITIONS)
    assert journals(node) == []

    writer = write(cluster)
    journal, = journals(node)
    before = journal.stat()
    assert before.st_mode == segment_of(node, 0).stat().st_mode
    time.sleep(1.5)  # Regular work is due once a second.
    assert journal.stat().st_mtime_ns == before.st_mtime_ns

    assert node.stop() == 0
    assert journals(node) == []
    start_again(node)
    check_complete(cluster, "t", writer, PARTITIONS)
    assert journals(node) == []


def test_records_return_also_to_a_partition_that_was_moved_by_hand(clusters):
    cluster, node, writer = crash_and_move(clusters)
    start_again(node)
    check_complete(cluster, "t", writer, PARTITIONS)
    assert "recovered records from the journal" in node.log()
    wait_for(lambda: journals(node) == [], "the replayed journals to be removed")


def test_an_export_has_the_records_of_the_journals(clusters):
    cluster, node, writer = crash_and_move(clusters)
    export_all(cluster)
    assert list(pathlib.Path(target_of(node)).rglob("journal*")) == []
    import_and_start(cluster)
    check_complete(cluster, "t", writer, PARTITIONS)


def test_a_recreated_topic_gets_no_old_record(clusters):
    cluster, node, _ = start_with_records(clusters)
    cluster.cairn("kafka-topics", "--delete", "--topic", "t")
    cluster.create("t", PARTITIONS)
    writer = Writer(cluster, "t")
    writer.write("new", partition=0)
    writer.finish()

    node.kill()
    assert b"record-9" in pathlib.Path(node.disks[0], "journal").read_bytes()
    start_again(node)
    assert read_all(cluster, "t", PARTITIONS) == {0: [(0, b"new")], 1: [], 2: [], 3: []}


def test_a_corrupt_journal_is_kept_and_its_replicas_fetch_again(clusters):
    cluster, node, writer = start_with_records(clusters, 3)
    whole = [segment_of(node, partition).read_bytes() for partition in range(PARTITIONS)]
    cut_power(node)
    corrupt_journal(node)

    start_again(node)
    cluster.wait_in_sync("t")
    check_complete(cluster, "t", writer, PARTITIONS)
    assert [segment_of(node, partition).read_bytes() for partition in range(PARTITIONS)] == whole
    assert "the journal is corrupt" in node.log()
    wait_for(pathlib.Path(node.disks[0], "journal.corrupt").exists, "the journal to be kept")


def remove_journal(node):
    pathlib.Path(node.disks[0], "journal").unlink()


@pytest.mark.parametrize("mistake", [corrupt_journal, remove_journal])
def test_a_replica_whose_journal_is_damaged_leaves_the_lead_to_the_one_that_has_all(clusters, mistake):
    cluster = clusters(3, min_insync_replicas=1, **LOOPS)
    cluster.place("t", ",".join(["1:2"] * PARTITIONS))
    wait_for(lambda: write(cluster, "first", 1) and journals(cluster.nodes[1]), "the journal")
    writer = write(cluster)
    for node in cluster.nodes.values():
        node.process.send_signal(signal.SIGSTOP)
    cut_power(cluster.nodes[1])
    for node_id in 2, 3:
        cluster.nodes[node_id].kill()
    mistake(cluster.nodes[1])

    for node_id in 1, 3:
        cluster.nodes[node_id].start()
    wait_for(lambda: "blank" in cluster.run("doctor").stdout, "doctor to name the blank replicas")
    assert cluster.partition("t")["leader"] in (None, -1)

    cluster.nodes[2].start()
    cluster.wait_ready()
    cluster.accept_loss("t")
    cluster.wait_in_sync("t")
    found = read_all(cluster, "t", PARTITIONS)
    assert all((offset, record) in found[partition] for partition, offset, record in writer.acknowledged)


def test_the_journal_waits_for_a_partition_whose_directory_is_missing(clusters):
    cluster, node, writer = start_with_records(clusters)
    cut_power(node)
    home, away = segment_of(node, 0).parent, pathlib.Path(node.directory, "away")
    home.rename(away)

    node.start()
    wait_for(lambda: "blank" in cluster.run("doctor").stdout, "doctor to name the blank replica")
    assert node.stop() == 0

    away.rename(home)
    start_again(node)
    check_complete(cluster, "t", writer, PARTITIONS)
    wait_for(lambda: not journals(node), "the journal to go")


@pytest.mark.parametrize("deletion", ["topic", "records"])
def test_deleted_records_leave_the_journal(clusters, deletion):
    cluster, node, _ = start_with_records(clusters, log_segment_delete_delay_ms=0)
    cluster.create("other")
    writer = Writer(cluster, "other")

    def has_copies():
        writer.write("goes on")
        writer.finish()
        with contextlib.suppress(FileNotFoundError):
            return b"record-9-0" in pathlib.Path(node.disks[0], "journal").read_bytes()
        return False

    assert has_copies()
    if deletion == "topic":
        cluster.cairn("topic", "delete", "t", "--permanent")
    else:
        delete_records(node, "t", 10)
    wait_for(lambda: not has_copies(), "the erasure")
    check_complete(cluster, "other", writer)


def test_an_export_refuses_a_corrupt_journal(clusters):
    _, node, _ = start_with_records(clusters)
    node.kill()
    corrupt_journal(node)
    assert "journal is corrupt" in run_export(config_of(node), "--to", target_of(node), status=1)


def crash_with_damage(clusters, **settings):
    """The eleventh of 61 records is damaged. Each has taken a block of the journal."""
    cluster = clusters(1, replica_high_watermark_checkpoint_interval_ms=100, **LOOPS, **settings)
    node = cluster.nodes[1]
    cluster.create("t", PARTITIONS)
    writer = write(cluster, rounds=60)

    # A background sync may release all but the journal's last write, so that one goes to the damaged partition.
    writer.write("record-last", partition=0)
    writer.finish()
    wait_for(lambda: checkpointed(node, "t-0") == 61, "the checkpoint")

    node.kill()
    segment = segment_of(node, 0)
    damage(segment, batches(segment)[10] + 70)
    pathlib.Path(node.disks[0], "recovery-point-offset-checkpoint").unlink()
    return cluster, node, writer


def test_damage_in_records_that_the_journal_has_is_repaired(clusters):
    cluster, node, writer = crash_with_damage(clusters)
    start_again(node)
    check_complete(cluster, "t", writer, PARTITIONS)


def test_damage_in_records_that_the_journal_no_longer_has_is_not_truncated(clusters):
    cluster, node, _ = crash_with_damage(clusters, log_journal_bytes=16 * BLOCK)
    damaged = read(segment_of(node, 0))
    assert "t-0 is corrupt" in run_export(config_of(node), "--to", target_of(node), status=1)

    for count, end in enumerate([node.kill, node.stop, node.kill], 1):
        node.start()
        wait_for(lambda count=count: node.log().count("RECOVERY to RUNNING") > count, "the start")
        wait_for(lambda: cluster.partition("t")["offline"] == [1], "the replica to be offline")
        end()
        assert read(segment_of(node, 0)) == damaged
        assert b"record-last" in pathlib.Path(node.disks[0], "journal").read_bytes()


def test_the_first_consumer_after_a_crash_reads_all_acknowledged_records(clusters, tmp_path):
    cluster = clusters(1, **LOOPS)
    cluster.create("t", 60)
    cluster.cairn("produce", "t", "--key-separator", ":", text="".join(f"{number}:v\n" for number in range(600)))
    cluster.nodes[1].kill()

    library = tmp_path / "slow_syncs.so"
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, os.path.join(ROOT, "tests/support/slow_syncs.c")], check=True)
    cluster.environment = {"LD_PRELOAD": str(library), "SYNC_DELAY_US": "10000", "ASAN_OPTIONS": "verify_asan_link_order=0"}
    start_again(cluster.nodes[1])
    assert kcat(cluster, "-C", "-e", "-q", "-t", "t").split() == ["v"] * 600


@pytest.mark.parametrize("loops", [1, 8])
def test_below_the_minimum_isr_no_consumer_is_told_an_end_before_acknowledged_records(clusters, loops):
    cluster = clusters(3, num_io_threads=loops, replica_high_watermark_checkpoint_interval_ms=3600_000)
    cluster.create("t", PARTITIONS, min_insync_replicas=3)
    acknowledged = len(write(cluster).acknowledged)
    for node in cluster.nodes.values():
        node.kill()
    for node_id in 1, 2:
        cluster.nodes[node_id].start()
    wait_for(lambda: all(cluster.nodes[node_id].answers() for node_id in (1, 2)), "two nodes")
    wait_for(lambda: all(cluster.partition("t", index)["leader"] in (1, 2) for index in range(PARTITIONS)), "leaders")

    with subprocess.Popen(["kcat", "-b", cluster.nodes[1].address, "-C", "-e", "-q", "-t", "t"], stdout=subprocess.PIPE) as consumer:
        try:
            with pytest.raises(subprocess.TimeoutExpired):
                consumer.wait(2)
            cluster.cairn("config", "set", "--topic", "t", "min.insync.replicas=1")
            assert len(consumer.communicate(timeout=GUARD_S)[0].split()) == acknowledged
        finally:
            consumer.kill()


def test_below_level_9_each_log_is_flushed(clusters):
    cluster, node, _ = start_with_records(clusters, log_flush_offset_checkpoint_interval_ms=100)
    assert journals(node)
    cluster.cairn("kafka-features", "downgrade", "--feature", "cairn.version=8")
    wait_for(lambda: journals(node) == [], "the journal to be removed")

    write(cluster, "later", 2)
    assert journals(node) == []
    wait_for(lambda: checkpointed(node, "t-0", "recovery-point-offset-checkpoint") == 12, "the recovery point")
