"""Disks on which everything works, only slowly."""
import glob
import os
import threading
import time

import pytest

from support.bad_disk import break_disk, failing_disks, mend_disk
from support.clients import Writer, check_complete, delete_records, metric
from support.cluster import PATIENT, wait_for


@pytest.fixture
def apart(clusters, tmp_path):
    """Clusters whose nodes have their metadata on a disk of its own."""
    def begin(**settings):
        cluster = clusters(start=False, environment=failing_disks(str(tmp_path)), **settings)
        for node in cluster.nodes.values():
            start(node)
        cluster.wait_ready()
        return cluster
    return begin


def metadata_disk(node):
    return os.path.join(node.directory, "metadata")


def start(node):
    node.start(metadata_log_dir=metadata_disk(node))


def test_a_slower_follower_gets_back_in_sync_while_writing_goes_on(apart):
    cluster = apart(**PATIENT)
    cluster.create("t", flush_messages=1)
    slow = next(node for node in cluster.nodes.values() if node is not cluster.leader("t"))
    slow.stop()
    writer, enough = Writer(cluster, "t"), threading.Event()

    def write():
        while not enough.wait(0.002):
            writer.write(b"%d" % time.monotonic_ns())

    writing = threading.Thread(target=write)
    writing.start()
    try:
        wait_for(lambda: len(cluster.partition("t")["isr"]) == 2 and writer.acknowledged, "it to be missed")
        break_disk(slow.disks[0], "tardy 200")
        start(slow)
        cluster.wait_in_sync("t")
    finally:
        enough.set()
        writing.join()
    check_complete(cluster, "t", writer)


def test_slow_flushes_are_counted(apart):
    cluster = apart(nodes=1, **PATIENT)
    cluster.create("t", flush_messages=1)
    node, writer = cluster.nodes[1], Writer(cluster, "t")
    break_disk(node.disks[0], "tardy 1100")
    writer.write(b"x")
    writer.finish()
    assert metric(node, "cairn_log_slow_flushes_total") > 0


@pytest.mark.parametrize("leads", [False, True])
def test_a_slow_disk_for_metadata_halts_nobody(apart, leads):
    """A session of 8 s would end in the two syncs of a small file."""
    cluster = apart(broker_hang_timeout_ms=0, broker_session_timeout_ms=8000, broker_heartbeat_interval_ms=200,
                    controller_quorum_fetch_timeout_ms=60000 if leads else 4000)
    cluster.create("t")
    leader = cluster.controller()
    slow = leader if leads else next(node for node in cluster.nodes.values() if node is not leader)
    break_disk(metadata_disk(slow), "tardy 5000")
    end = time.monotonic() + 16  # Every 5 s a node notes how much of the metadata is on its disk.
    while time.monotonic() < end:
        cluster.cairn("config", "set", "retention.ms=%d" % time.time_ns(), "--topic", "t")
        time.sleep(1)
    assert not any("Fencing broker" in node.log() for node in cluster.nodes.values())


def test_a_leader_is_elected_when_all_disks_are_slow(apart):
    cluster = apart(**PATIENT)
    cluster.create("t")
    leader = cluster.controller()
    for node in cluster.nodes.values():
        break_disk(metadata_disk(node), "tardy 1000")
    leader.kill()
    del cluster.nodes[leader.id]
    wait_for(lambda: cluster.run("config", "set", "retention.ms=5", "--topic", "t").returncode == 0, "a decision")


def test_a_leader_whose_disk_does_not_answer_is_replaced(apart):
    cluster = apart(controller_quorum_fetch_timeout_ms=1000, **PATIENT)
    cluster.create("t")

    def reigns():
        return {node: node.log().count("Becoming the active controller") for node in cluster.nodes.values()}

    before, leader = reigns(), cluster.controller()
    break_disk(metadata_disk(leader), "hang")
    cluster.run("config", "set", "retention.ms=5", "--topic", "t")
    wait_for(lambda: any(count > before[node] for node, count in reigns().items() if node is not leader), "another leader")


def test_others_lead_what_waits_for_a_disk_that_does_not_answer(apart):
    cluster = apart(replica_lag_time_max_ms=3000, **PATIENT)
    cluster.create("t", flush_messages=1)
    writer = Writer(cluster, "t")
    writer.write(b"before")
    writer.finish()
    cluster.wait_in_sync("t")
    break_disk(cluster.leader("t").disks[0], "hang")
    writer.write(b"after")
    check_complete(cluster, "t", writer)


def check_service(cluster):
    """It decides, syncs and is read."""
    cluster.create("new", flush_messages=1)
    writer = Writer(cluster, "new")
    writer.write(b"x")
    check_complete(cluster, "new", writer)


@pytest.mark.parametrize("what", ["topic", "records"])
def test_files_that_take_long_to_go_halt_nobody(apart, what):
    """There are more of them than a disk has threads."""
    cluster = apart(nodes=1, log_segment_delete_delay_ms=0, log_retention_check_interval_ms=100, auto_create_topics_enable="false", **PATIENT)
    node, disk, partitions = cluster.nodes[1], cluster.nodes[1].disks[0], 20
    cluster.create("old", partitions=partitions)
    writer = Writer(cluster, "old")
    for partition in range(partitions):
        writer.write(b"x", partition=partition)
    writer.finish()

    def left():
        return glob.glob("%s/old-*/%020d.log*" % (disk, 0))

    break_disk(disk, "remove")
    if what == "topic":
        cluster.cairn("topic", "delete", "old", "--permanent")
    else:
        assert all(delete_records(node, "old", -1, partition) == (0, 1) for partition in range(partitions))
    wait_for(lambda: os.path.exists(disk + ".fault.waits"), "a removal to begin")
    check_service(cluster)
    assert left()

    # The journal has copies of the deleted records, so within two seconds it is to go as well.
    writer = Writer(cluster, "new")
    for _ in range(10):
        time.sleep(0.3)
        writer.write(b"y")
        writer.finish()

    mend_disk(disk)
    wait_for(lambda: not left(), "the files to go")


@pytest.mark.parametrize("crash", [False, True])
def test_old_metadata_that_takes_long_to_go_halts_nobody(apart, crash):
    cluster = apart(nodes=1, metadata_log_max_record_bytes_between_snapshots=500, **PATIENT)
    node, disk = cluster.nodes[1], metadata_disk(cluster.nodes[1])
    cluster.create("t")

    def snapshots():
        cluster.cairn("config", "set", "retention.ms=%d" % time.time_ns(), "--topic", "t")
        return node.log().count("wrote a metadata snapshot")

    break_disk(disk, "remove")
    before = snapshots()
    wait_for(lambda: snapshots() > before + 8 and os.path.exists(disk + ".fault.waits"), "snapshots to go on")
    check_service(cluster)
    old = glob.glob(disk + "/*/*.deleted")
    assert {"log", "checkpoint"} <= {path.split(".")[-2] for path in old}
    if crash:
        node.kill()
    mend_disk(disk)
    if crash:
        start(node)
        cluster.wait_ready()
    wait_for(lambda: snapshots() and not any(map(os.path.exists, old)), "the files to go")
