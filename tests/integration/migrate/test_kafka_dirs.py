"""Directories that Apache Kafka wrote or still uses, and those that the metadata does not know: none is harmed."""
import base64
import fcntl
import os
import re
import shutil
import signal
import struct
import subprocess
from pathlib import Path

import pytest

from support.clients import ask, delete_records, describe_dirs, kcat, move_replica, read_all, text
from support.cluster import CAIRN, GUARD_S, OneController, wait_for
from support.kafka_batches import TIME, batch


def keyed(base, last, *offsets):
    return batch(base, last, {offset: (b"k%d" % (offset % 20), b"%d" % offset) for offset in offsets})


def place(directory, files):
    directory.mkdir(parents=True, exist_ok=True)
    for name, data in files.items():
        (directory / name).write_bytes(data)


def contents(*directories):
    return {path: path.is_file() and path.read_bytes() for top in directories for path in Path(top).rglob("*") if path.name != ".lock"}


def refusal(node, **settings):
    done = subprocess.run(node.configure(**settings), capture_output=True, text=True, timeout=GUARD_S, check=False)
    assert done.returncode == 1, done
    return done.stderr


# ---- compacted logs ----

SEGMENTS = {0: b"", 5: keyed(7, 9, 8) + keyed(12, 13), 20: b"", 30: keyed(30, 31, 30, 31) + keyed(35, 35, 35), 40: keyed(48, 48, 48), 60: b""}
OFFSETS = [8, 30, 31, 35, 48]
FOREIGN = {"notes.cleaned": b"a", "copy.tmp": b"b", "x.swap": b"c", "a-file-with-24-chars.log": b"d"}


def place_compacted(directory):
    """With an interrupted swap of segments 30 and 33, and other leftovers of Kafka's cleaner."""
    for path in directory.iterdir():
        if path.name != "partition.metadata":
            path.unlink()
    files = {"%020d.log" % base: data for base, data in SEGMENTS.items()}
    files["%020d.log.swap" % 30] = files.pop("%020d.log" % 30)
    place(directory, {**files, **FOREIGN, "leader-epoch-checkpoint": b"0\n1\n0 0\n", "%020d.log.deleted" % 30: keyed(30, 32, 32),
                      "%020d.log" % 33: keyed(33, 35, 33, 35), "%020d.log.cleaned" % 40: b"half",
                      "%020d.index" % 60: bytes(4096), "%020d.timeindex" % 60: bytes(4092)})


def offsets(cluster, topic="t"):
    return [offset for offset, _ in read_all(cluster, topic)[0]]


def offset_at(node, timestamp):
    answer = ask(node, 2, 1, struct.pack(">ii", -1, 1) + text("t") + struct.pack(">iiq", 1, 0, timestamp))
    error, _, offset = struct.unpack(">hqq", answer[-18:])
    assert error == 0
    return offset


@pytest.mark.parametrize("clean", [True, False], ids=["clean", "crashed"])
def test_a_log_that_kafka_compacted_is_served_replicated_moved_and_compacted(clusters, clean):
    cluster = clusters(nodes=2, disks=2, log_cleaner_backoff_ms=100)
    node = cluster.nodes[1]
    cluster.place("t", "1", "cleanup.policy=delete")
    (home,) = wait_for(lambda: describe_dirs(node, "t"), "the replica")
    assert node.stop() == 0
    replica = Path(home, "t-0")
    place_compacted(replica)
    if not clean:
        Path(home, ".kafka_cleanshutdown").unlink()
    node.start()
    cluster.wait_ready()
    assert offsets(cluster) == OFFSETS
    assert kcat(cluster, "-C", "-t", "t", "-e", "-q", "-o", 16, "-f", "%o ") == "30 31 35 48 "
    assert [offset_at(node, time) for time in (-2, -1, TIME + 9, TIME + 36, TIME + 49)] == [0, 60, 30, 48, -1]
    cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", "g")
    shared = cluster.cairn("kafka-console-share-consumer", "--topic", "t", "--group", "g", "--max-messages", len(OFFSETS))
    assert sorted(map(int, shared.split())) == OFFSETS
    assert all((replica / ("%020d.log" % base)).read_bytes() == data for base, data in SEGMENTS.items())
    assert all((replica / name).read_bytes() == data for name, data in FOREIGN.items())

    node.kill()
    node.start()
    cluster.wait_ready()
    cluster.move("t", 1, 2)
    wait_for(lambda: len(cluster.partition("t")["isr"]) == 2, "the follower")
    if clean:
        (other,) = set(node.disks) - {home}
        assert move_replica(node, "t", other) == 0
        wait_for(lambda: list(describe_dirs(node, "t")) == [other], "the move")
    assert offsets(cluster) == OFFSETS
    cluster.cairn("config", "set", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "--topic", "t")
    if not clean:  # A move leaves one segment, which is the active one.
        wait_for(lambda: offsets(cluster) == OFFSETS[1:], "compaction")
        cluster.cairn("config", "set", "cleanup.policy=delete", "--topic", "t")
        assert wait_for(lambda: delete_records(node, "t", 38)[0] == 0, "the deletion") and offsets(cluster) == [48]
    cluster.move("t", 2)
    wait_for(lambda: cluster.partition("t")["replicas"] == [2], "the follower to take over")
    kcat(cluster, "-P", "-t", "t", "-k", "new", text="new\n")
    assert offsets(cluster)[-2:] == [48, 60]
    assert not re.search("damage|corrupt(?!; rebuilding indexes)|torn|incomplete write", node.log() + cluster.nodes[2].log())


# ---- strays ----

def topic_id_file(topic_id=None):
    return b"version: 0\ntopic_id: " + (topic_id or base64.urlsafe_b64encode(b"\1" + os.urandom(15))[:22])


def strays(disk):
    """{the name that it had: its first segment}"""
    found = {re.fullmatch(r"(.*-\d+)\.[0-9a-f]{32}-stray", path.name)[1]: path for path in Path(disk).glob("*-stray")}
    return {name: (path / ("%020d.log" % 0)).read_bytes() for name, path in found.items()}


def test_unknown_replicas_are_kept_as_strays(clusters):
    cluster = clusters(nodes=1, log_segment_delete_delay_ms=0)
    node = cluster.nodes[1]
    disk, first = Path(node.disks[0]), "%020d.log" % 0
    for topic in "other-id", "no-id", "known", "deleted":
        cluster.create(topic)
    for topic in "known", "deleted":
        cluster.cairn("produce", topic, text="one\n")
    backup = shutil.copytree(disk / "deleted-0", Path(node.directory, "backup"))
    cluster.cairn("topic", "delete", "deleted")
    wait_for(lambda: not list(disk.glob("deleted-0*")), "a deleted topic to free its disk")
    assert node.stop() == 0

    shutil.move(backup, disk / "deleted-0")
    for copy in "a-copy-0", "z-copy-0", "known-7":
        shutil.copytree(disk / "known-0", disk / copy)
    expected = {name: (disk / name / first).read_bytes() for name in ("deleted-0", "a-copy-0", "z-copy-0", "known-7")}
    for name in "other-id-0", "no-id-0":
        shutil.rmtree(disk / name)
    for name in "other-id-0", "no-id-0", "unknown-3", "unknown-no-id-0", "L" * 249 + "-12", "moving-0.%s-future" % ("a" * 32):
        data = batch(0, 0, {0: (b"", name.encode())})
        place(disk / name, {first: data, **({} if "no-id" in name else {"partition.metadata": topic_id_file()})})
        expected[name.split(".")[0].replace("L" * 249, "L" * 213)] = data
    place(disk / ("gone-0.%s-delete" % ("b" * 32)), {first: keyed(0, 0, 0)})
    for name in "do.not-delete", "backup-2026", "known-00":
        place(disk / name, {"file": b"mine"})
    (disk / "a-file-1").write_text("mine")
    for _ in range(2):
        node.start()
        cluster.wait_ready()
        cluster.accept_loss("other-id", "no-id")
        cluster.create("last")
        cluster.cairn("produce", "last", text="x\n")
        cluster.cairn("topic", "delete", "last")
        wait_for(lambda: not list(disk.glob("last-0*")) + list(disk.glob("gone-0*")), "all deletions")
        assert strays(disk) == expected
        assert [offsets(cluster, topic) for topic in ("known", "other-id", "no-id")] == [[0], [], []]
        assert node.stop() == 0
    assert len(re.findall("level=warn.*found a stray replica.*remove it once", node.log())) == len(expected)
    assert all((disk / name).read_text() == "mine" for name in ("do.not-delete/file", "backup-2026/file", "known-00/file", "a-file-1"))


@pytest.mark.parametrize("cluster_class", [OneController])
def test_what_was_deleted_or_reassigned_while_a_broker_was_down_frees_its_disk(clusters):
    cluster = clusters(nodes=2, log_segment_delete_delay_ms=0)
    node = cluster.nodes[1]
    for topic in "deleted", "moved", "again":
        cluster.place(topic, "1:2")
        cluster.cairn("produce", topic, text="one\n")
    assert node.stop() == 0
    for topic in "deleted", "again":
        cluster.cairn("topic", "delete", topic, "--permanent")
    cluster.place("again", "2:1")
    cluster.move("moved", 2)
    wait_for(lambda: cluster.partition("moved")["replicas"] == [2], "the reassignment")
    node.start()
    cluster.wait_ready()
    wait_for(lambda: [path.name for path in Path(node.disks[0]).glob("[a-z]*-0*")] == ["again-0"], "the deletions")
    assert "stray" not in node.log()


@pytest.mark.parametrize("cluster_class", [OneController])
@pytest.mark.parametrize("running", [True, False], ids=["paused", "stopped"])
def test_a_topic_that_a_snapshot_lacks_is_deleted_only_by_a_running_broker(clusters, running):
    cluster = clusters(nodes=2, log_segment_delete_delay_ms=0, metadata_log_max_record_bytes_between_snapshots=3000)
    node, controller = cluster.nodes.values()

    def snapshots():
        return set(Path(controller.disks[0]).glob("__cluster_metadata-0/*.checkpoint"))

    cluster.place("t", "1:2")
    cluster.cairn("produce", "t", text="one\n")
    if running:
        node.signal(signal.SIGSTOP)
    else:
        assert node.stop() == 0
    wait_for(lambda: cluster.partition("t")["isr"] == [2], "the broker to be fenced")
    cluster.cairn("topic", "delete", "t", "--permanent")
    for filler in "ab":
        before = snapshots()
        cluster.place(filler, ",".join("2" * 100))
        wait_for(lambda before=before: snapshots() - before, "a snapshot")
    if running:
        node.signal(signal.SIGCONT)
    else:
        node.start()
    cluster.wait_ready()
    disk = Path(node.disks[0])
    wait_for(lambda: not (disk / "t-0").exists() and not list(disk.glob("*-delete")), "the replica to be put away")
    assert list(strays(disk)) == ([] if running else ["t-0"])


# ---- locks ----

LOCKS = {"kafka": fcntl.lockf, "earlier cairn": fcntl.flock}


@pytest.mark.parametrize("kind", LOCKS)
def test_locks_are_seen_both_ways(clusters, kind):
    cluster = clusters(nodes=1, disks=2, start=False)
    node = cluster.nodes[1]
    cluster.settings["metadata.log.dir"] = node.directory + "/metadata"
    directories = [*node.disks, node.directory + "/metadata"]
    for directory in directories:
        os.makedirs(directory, exist_ok=True)
        with open(directory + "/.lock", "a") as lock:
            LOCKS[kind](lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            assert directory + " is in use by another process" in refusal(node)
            done = subprocess.run([CAIRN, "kafka-storage", "format", "-t", "abc", "-c", node.configure()[-1]], capture_output=True, text=True, check=False)
            assert done.returncode == 1 and directory + " is in use by another process" in done.stdout + done.stderr
        assert contents(*directories) == {}
    cluster.start()
    for directory in directories:
        with open(directory + "/.lock", "a") as lock, pytest.raises(BlockingIOError):
            LOCKS[kind](lock, fcntl.LOCK_EX | fcntl.LOCK_NB)


# ---- metadata ----

FEATURE = batch(1, 1, {1: (b"", b"\1\x0c\0\x11metadata.version\0\x15\0")})
CONTROL = batch(0, 0, {0: (b"\0\0\0\2", bytes(9))}, control=True)
METADATA = {
    "log": {"%020d.log" % 0: CONTROL + FEATURE},
    "later segment": {"%020d.log" % 0: CONTROL, "%020d.log" % 1: FEATURE},
    "only control records": {"%020d.log" % 0: CONTROL, "partition.metadata": topic_id_file(b"A" * 21 + b"Q")},
    "snapshot": {"%020d-%010d.checkpoint" % (9, 1): CONTROL + FEATURE},
    "static quorum": {"quorum-state": b'{"clusterId":"","leaderId":1,"leaderEpoch":1,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1}],"data_version":0}'},
    "dynamic quorum": {"quorum-state": b'{"leaderId":1,"leaderEpoch":1,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}'},
}


@pytest.mark.parametrize("kind", METADATA)
def test_kafkas_metadata_is_refused_before_anything_is_written(clusters, kind):
    node = clusters(nodes=1, disks=2, start=False).nodes[1]
    directories = [*node.disks, node.directory + "/metadata"]
    broker = {"process_roles": "broker", "listeners": "PLAINTEXT://" + node.address, "controller_listener_names": "CONTROLLER",
              "controller_quorum_voters": "2@%s:9093" % node.host}
    for directory in directories:
        place(Path(directory), {".kafka_cleanshutdown": b'{"version":0,"brokerEpoch":5}'})
    for directory in directories:
        log = Path(directory, "__cluster_metadata-0")
        place(log, METADATA[kind])
        before = contents(*directories)
        for roles in {}, broker:
            said = refusal(node, metadata_log_dir=directories[-1], **roles)
            assert "Apache Kafka" in said and str(log) in said and "empty directories" in said
            assert contents(*directories) == before
        shutil.rmtree(log)


def test_own_metadata_on_which_kafka_was_started_is_not_called_kafkas(clusters):
    cluster = clusters(nodes=1)
    node = cluster.nodes[1]
    cluster.create("t")
    assert node.stop() == 0
    log = Path(node.disks[0], "__cluster_metadata-0")
    place(log, {**METADATA["static quorum"], "partition.metadata": topic_id_file(b"A" * 21 + b"Q")})
    said = refusal(node)
    assert "quorum-state was written by Apache Kafka" in said and "remove that file" in said
    (log / "quorum-state").unlink()
    cluster.start()
    assert cluster.partition("t")["replicas"] == [1]


def test_a_damaged_bootstrap_checkpoint_is_reported(clusters):
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1]
    subprocess.run([CAIRN, "kafka-storage", "format", "-t", "abc", "-c", node.configure()[-1], "-S", "SCRAM-SHA-256=[name=alice,password=a]"],
                   capture_output=True, check=True)
    path = Path(node.disks[0], "bootstrap.checkpoint")
    path.write_bytes(path.read_bytes().replace(b"alice", b"alicf"))
    cluster.start()
    assert "bootstrap.checkpoint is corrupt" in node.log()


# ---- __transaction_state ----

def test_only_an_empty_transaction_is_written_with_null_partitions(clusters):
    """Earlier versions wrote null for a completed one too, and that still loads."""
    cluster = clusters(nodes=1, transaction_state_log_num_partitions=1)
    node = cluster.nodes[1]
    cluster.create("t")
    kcat(cluster, "-P", "-t", "t", "-X", "transactional.id=new", text="one\n")
    log = Path(node.disks[0], "__transaction_state-0")

    def written():
        dump = subprocess.run([CAIRN, "kafka-dump-log", "--transaction-log-decoder", "--files", log / ("%020d.log" % 0)],
                              capture_output=True, text=True, check=True).stdout
        found = re.findall(r'"transactionStatus":"(\w+)","transactionPartitions":(null|\[\]|\[\{)', dump)
        return found and found[-1][0] == "CompleteCommit" and found

    records = wait_for(written, "the commit")
    end = len(records)
    while records.count(("Ongoing", "[{")) > 1:  # The record of a slow transaction is repeated with its age.
        records.remove(("Ongoing", "[{"))
    assert records == [("Empty", "null"), ("Ongoing", "[{"), ("PrepareCommit", "[{"), ("CompleteCommit", "[]")]
    assert node.stop() == 0
    old = struct.pack(">hqhibiqq", 0, 77, 3, 60000, 4, -1, TIME, TIME)
    place(log, {"%020d.log" % end: batch(end, end, {end: (b"\0\0" + text("old"), old)})})
    node.start()
    cluster.wait_ready()
    assert re.search(r"old\s+77\s+3\s+CompleteCommit", cluster.cairn("kafka-transactions", "describe", "--transactional-id", "old"))
