"""Committed records are never erased to agree with another node: a replica sets them aside."""

import glob
import json
import os
import re
import shutil
import signal
import subprocess
import time

import pytest

from support.bad_disk import break_disk, failing_disks, mend_disk
from support.clients import Writer, delete_records, metric, read_all
from support.cluster import CAIRN, PATIENT, OneController, wait_for
from support.restoring import settings as store_settings

NO_CHECKPOINTS = {"replica_high_watermark_checkpoint_interval_ms": 3600000}


@pytest.fixture
def cluster_class():
    return OneController


def local(*words):
    return subprocess.run([CAIRN, *words], capture_output=True, text=True, check=False)


def write(cluster, name, count, size=0, **settings):
    writer = Writer(cluster, "t", batch_num_messages=1, **settings)
    for number in range(count):
        writer.write("<%s%d>" % (name, number) + "x" * size, key="%s%d" % (name, number))
    assert len(writer.finish()) == count


def named(name, count):
    return ["%s%d" % (name, number) for number in range(count)]


def set_aside(node):
    done = local("set-aside", "list", node.disks[0], "-o", "json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def dumped(entry):
    done = local("kafka-dump-log", "--print-data-log", "--files", entry["files"])
    assert done.returncode == 0, done.stderr
    return re.findall(r"payload: <(\w+)>", done.stdout)


def count(node, state):
    return metric(node, 'cairn_log_set_aside_directories{state="%s"}' % state)


def wait_healthy(cluster):
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to succeed")


def wait_reported(cluster, text):
    wait_for(lambda: text in cluster.run("doctor").stdout, "doctor to print: " + text)
    assert cluster.run("doctor").returncode == 1


def begin(clusters, *config, shared=10, **settings):
    """Broker 1 leads and broker 2 follows."""
    cluster = clusters(**PATIENT, **settings)
    cluster.place("t", "1:2", "min.insync.replicas=1", *config)
    write(cluster, "shared", shared)
    return cluster, cluster.nodes[1], cluster.nodes[2]


def lose_records(cluster, end="stop", lost=20, size=0):
    """Broker 1 acknowledges records alone, and broker 2 is elected without them."""
    first, second, _ = cluster.nodes.values()
    assert second.stop() == 0
    wait_for(lambda: cluster.partition("t")["isr"] == [1], "the follower to leave the ISR")
    write(cluster, "lost", lost, size)

    getattr(first, end)()
    second.start()
    words = "kafka-leader-election", "--election-type", "unclean", "--topic", "t", "--partition", 0
    wait_for(lambda: cluster.run(*words) and cluster.partition("t")["leader"] == 2, "the unclean election")


def rejoin(cluster, node):
    node.start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")


@pytest.mark.parametrize("end, loops, shared", [("stop", 1, 10), ("kill", 4, 10), ("kill", 1, 0)])
def test_records_that_an_unclean_election_loses_are_kept_and_reported(clusters, end, loops, shared):
    cluster, first, _ = begin(clusters, shared=shared, num_io_threads=loops, admin_access="full", **NO_CHECKPOINTS)
    lose_records(cluster, end)
    write(cluster, "new", 5)
    rejoin(cluster, first)

    (entry,) = set_aside(first)
    assert (entry["state"], entry["first_offset"], entry["end_offset"]) == ("lost", shared, shared + 20)
    assert dumped(entry) == named("lost", 20)
    assert len(read_all(cluster, "t")[0]) == shared + 5
    finding = "broker 1 has set aside offsets %d-%d of t-0 in %s" % (shared, shared + 19, entry["path"])
    wait_reported(cluster, finding)
    assert finding in cluster.nodes[3].get("/v1/doctor")

    first.kill()
    rejoin(cluster, first)
    wait_reported(cluster, finding)
    assert set_aside(first) == [entry] and count(first, "lost") == 1

    assert local("set-aside", "remove", entry["path"]).returncode == 0
    wait_healthy(cluster)
    assert count(first, "lost") == 0 and not os.path.exists(entry["path"])


def test_a_replica_that_was_reassigned_after_an_unclean_election_keeps_its_records(clusters):
    cluster, first, _ = begin(clusters)
    lose_records(cluster)
    cluster.move("t", 2, 3)
    wait_for(lambda: cluster.partition("t")["replicas"] == [2, 3], "the reassignment")

    first.start()
    wait_reported(cluster, "broker 1 has set aside offsets 0-29 of t-0")

    cluster.move("t", 3)
    wait_for(lambda: not glob.glob(cluster.nodes[2].disks[0] + "/t-0"), "the replica in sync to be deleted")
    assert set_aside(cluster.nodes[2]) == []


def test_a_compacted_log_that_is_fetched_again_after_a_crash_of_all_is_not_lost(clusters):
    cluster = clusters(4, **PATIENT)
    cluster.place("t", "1:2:3", "cleanup.policy=compact")
    cluster.cairn("produce", "t", "--key-separator", ":", text="key:one\n")
    node = cluster.nodes[1]
    for each in cluster.nodes.values():
        each.kill()

    os.rename(node.disks[0], node.directory + "/true")
    cluster.start()
    cluster.wait_in_sync("t")
    assert node.stop() == 0
    shutil.rmtree(node.disks[0])
    os.rename(node.directory + "/true", node.disks[0])

    rejoin(cluster, node)
    wait_for(lambda: "deleted the former log of a replica" in node.log(), "the comparison")
    assert set_aside(node) == []


def test_complete_segments_are_linked_and_not_copied(clusters):
    cluster, first, _ = begin(clusters, "segment.bytes=1048576")
    lose_records(cluster, lost=50, size=100000)
    inodes = {os.stat(path).st_ino for path in glob.glob(first.disks[0] + "/t-0/*.log")}
    rejoin(cluster, first)

    (entry,) = set_aside(first)
    assert dumped(entry) == named("lost", 50)
    linked = [os.stat(path).st_ino in inodes for path in entry["files"].split(",")]
    assert len(linked) >= 5 and all(linked[1:-1]) and not linked[0]


def test_an_uncommitted_tail_is_kept_and_doctor_succeeds(clusters):
    cluster, first, second = begin(clusters, replica_lag_time_max_ms=600000, replica_fetch_wait_max_ms=50)
    second.signal(signal.SIGSTOP)
    write(cluster, "tail", 40, size=500000, acks=1, enable_idempotence=False)  # More than the sockets hold.
    first.kill()
    second.signal(signal.SIGCONT)
    wait_for(lambda: cluster.partition("t")["leader"] == 2, "the failover")
    rejoin(cluster, first)

    (entry,) = set_aside(first)
    assert entry["state"] == "uncommitted" and dumped(entry)[-1] == "tail39"
    assert (count(first, "uncommitted"), count(first, "lost")) == (1, 0)
    wait_healthy(cluster)


@pytest.mark.parametrize("is_unclean", [False, True])
def test_the_leaders_log_start_offset_proves_a_deletion_only_in_the_same_history(clusters, is_unclean):
    cluster, first, second = begin(clusters)
    if is_unclean:
        lose_records(cluster)
    else:
        assert first.stop() == 0
    write(cluster, "new", 50)
    delete_records(second, "t", 55)
    rejoin(cluster, first)

    kept = [dumped(entry) for entry in set_aside(first)]
    assert kept == ([named("shared", 10) + named("lost", 20)] if is_unclean else [])
    assert count(first, "lost") == is_unclean


def test_a_replica_does_not_truncate_what_it_cannot_keep(clusters, tmp_path):
    cluster, first, _ = begin(clusters, environment=failing_disks(str(tmp_path)))
    lose_records(cluster, size=100000)
    segment = first.disks[0] + "/t-0/%020d.log" % 0
    size = os.path.getsize(segment)
    break_disk(first.disks[0], "little")
    first.start()

    wait_reported(cluster, "broker 1 cannot set aside offsets 10-29 of t-0")
    assert os.path.getsize(segment) == size and metric(first, "cairn_log_set_aside_blocked_replicas") == 1

    mend_disk(first.disks[0])
    cluster.wait_in_sync("t")
    assert [dumped(entry) for entry in set_aside(first)] == [named("lost", 20)]
    assert metric(first, "cairn_log_set_aside_blocked_replicas") == 0


def test_they_stay_while_the_broker_cannot_know_whether_the_retention_was_raised(clusters):
    retention_s = 12
    cluster, first, _ = begin(clusters)
    lose_records(cluster)
    begun = time.monotonic()
    rejoin(cluster, first)
    (entry,) = set_aside(first)

    cluster.cairn("config", "set", "retention.ms=%d" % ((time.monotonic() - begun + retention_s) * 1000), "--topic", "t")
    cluster.nodes[3].kill()
    time.sleep(time.monotonic() - begun + 1.5 * retention_s)
    assert set_aside(first) == [entry]

    cluster.nodes[3].start()
    wait_for(lambda: not glob.glob(first.disks[0] + "/t-0.*"), "the directory to be deleted")


def test_they_are_deleted_when_the_retention_has_passed_but_not_in_a_compacted_topic(clusters):
    cluster, first, _ = begin(clusters, "cleanup.policy=compact", "retention.ms=1")
    lose_records(cluster)
    rejoin(cluster, first)
    (entry,) = set_aside(first)

    # The broker notices a removed directory in the same review that applies retention.
    for _ in range(2):
        assert first.stop() == 0
        witness = first.disks[0] + "/t-0.%032d-stray" % 0
        os.mkdir(witness)
        with open(witness + "/set-aside.properties", "w") as file:
            file.write("corrupt")
        rejoin(cluster, first)
        wait_reported(cluster, "cannot read its set-aside.properties")
        shutil.rmtree(witness)
        wait_for(lambda: count(first, "lost") == 1, "the broker to notice")
    assert set_aside(first) == [entry]

    cluster.cairn("config", "set", "cleanup.policy=delete", "--topic", "t")
    wait_for(lambda: not glob.glob(first.disks[0] + "/t-0.*"), "the directory to be deleted")
    wait_healthy(cluster)


@pytest.mark.parametrize("is_running", [True, False])
def test_they_outlive_a_reassignment_and_are_deleted_with_their_topic(clusters, is_running):
    cluster, first, _ = begin(clusters)
    lose_records(cluster)
    rejoin(cluster, first)
    (entry,) = set_aside(first)

    cluster.move("t", 2, 3)
    wait_for(lambda: not os.path.exists(first.disks[0] + "/t-0"), "the replica to leave")
    wait_reported(cluster, entry["path"])

    if not is_running:
        assert first.stop() == 0
    cluster.cairn("topic", "delete", "t", "--permanent")
    if not is_running:
        first.start()
    wait_for(lambda: not os.path.exists(entry["path"]), "the directory to be deleted")
    wait_healthy(cluster)


def test_the_command_removes_nothing_else(tmp_path):
    for name in "t-0", "t-0.%032d-stray" % 0:
        (tmp_path / name).mkdir()
        (tmp_path / name / "0.log").write_text("records")
        done = local("set-aside", "remove", str(tmp_path / name))
        assert done.returncode == 1 and "was not removed" in done.stderr
        assert (tmp_path / name / "0.log").exists()


def test_tiered_records_that_the_store_has_are_not_set_aside_after_an_unclean_election(clusters, tmp_path):
    cluster = clusters(4, **store_settings(tmp_path, log_retention_check_interval_ms=50, log_initial_task_delay_ms=0))
    behind, *others, _ = cluster.nodes.values()
    cluster.place("t", "1:2:3", "remote.storage.enable=true")
    cluster.cairn("produce", "t", text="0\n")
    assert behind.stop() == 0

    cluster.cairn("config", "set", "local.retention.ms=1", "--topic", "t")
    for end in 2, 3:
        cluster.cairn("produce", "t", text=f"{end - 1}\n")
        wait_for(lambda end=end: cluster.cairn("kafka-get-offsets", "--topic", "t", "--time", "earliest-local").strip() == f"t:0:{end}",
                 "the local records to go")
    for node in others:
        node.kill()
    for node in *others, behind:
        node.start()

    cluster.wait_ready()
    cluster.wait_in_sync("t")
    assert cluster.cairn("consume", "t", "--until-end") == "0\n1\n2\n"
    assert not glob.glob(behind.disks[0] + "/*-stray")
