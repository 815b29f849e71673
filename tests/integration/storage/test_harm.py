"""Files of a replica are harmed while its node is stopped, and then it leads."""
import glob
import os
import re
import shutil
from pathlib import Path

import pytest

from support.clients import Writer, ask, check_complete, delete_records, read_all
from support.cluster import GUARD_S, PATIENT, wait_for
from support.corruption import batches, fill, read


def list_wrong_epoch(replica):
    with open(replica + "/leader-epoch-checkpoint", "w") as file:
        file.write("0\n1\n9 0\n")


def flip_topic_id(replica):
    """To another one that could be."""
    data = bytearray(read(replica + "/partition.metadata"))
    at = data.index(b"topic_id: ") + 15
    data[at] = ord("B" if data[at] == ord("C") else "C")
    with open(replica + "/partition.metadata", "wb") as file:
        file.write(data)


BY_HAND = {"directory": shutil.rmtree,
           "id": lambda replica: os.remove(replica + "/partition.metadata"),
           "segment": lambda replica: [os.remove(path) for path in sorted(glob.glob(replica + "/*.log"))[-2:]],
           "wrong id": flip_topic_id,
           "epoch": list_wrong_epoch}


@pytest.mark.parametrize("harm", BY_HAND)
def test_what_was_harmed_while_all_were_stopped_is_not_copied_to_the_others(cluster, harm):
    cluster.create("t", segment_bytes=20000, min_insync_replicas=2)
    writer = fill(cluster, "t")
    first, second, last = cluster.nodes.values()
    for node in first, second, last:
        assert node.stop() == 0
    BY_HAND[harm](last.disks[0] + "/t-0")
    first.start()
    last.start()
    wait_for(lambda: last.log().count("RECOVERY to RUNNING") == 2, "the one who led to serve again")
    second.start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    check_complete(cluster, "t", writer)
    told = "partition.metadata is corrupt" if harm == "wrong id" else "fetching a corrupt replica again"
    assert told in last.log() or harm in ("directory", "id")  # These two are blank, and have no log to report.


def zero_sector(one, _):
    with open(one, "r+b") as file:
        file.seek(batches(one)[3] // 512 * 512)
        file.write(bytes(512))


def swap(one, other):
    for source, target in (one, one + "~"), (other, one), (one + "~", other):
        os.rename(source, target)


TO_SEGMENTS = {"zeros": zero_sector, "cut": lambda one, _: os.truncate(one, batches(one)[3]), "emptied": lambda one, _: os.truncate(one, 0), "swap": swap,
               "missing": lambda one, other: (os.remove(one), os.remove(other)),
               "first missing": lambda one, _: os.remove(os.path.dirname(one) + "/%020d.log" % 0)}


@pytest.mark.parametrize("policy", ["delete", "compact"])
@pytest.mark.parametrize("harm", TO_SEGMENTS)
def test_a_consumer_gets_all_though_old_segments_of_its_leader_were_harmed(clusters, harm, policy):
    """Nobody scrubs before it comes."""
    cluster = clusters(log_scrub_interval_ms=-1, log_cleaner_backoff_ms=100, **PATIENT)
    cluster.create("t", segment_bytes=20000, cleanup_policy=policy, min_cleanable_dirty_ratio=0)
    writer = Writer(cluster, "t", batch_size=2000)
    for i in range(3000):
        writer.write("%06d " % i * 5, key=str(i))
    writer.finish()
    victim = cluster.leader("t")
    paths = sorted(glob.glob(victim.disks[0] + "/t-0/*.log"))
    wait_for(lambda: policy == "delete" or not glob.glob(paths[3][:-3] + "snapshot"), "compaction to have been there")
    assert victim.stop() == 0
    TO_SEGMENTS[harm](*sorted(glob.glob(victim.disks[0] + "/t-0/*.log"))[1:3])
    victim.start(log_cleaner_enable="false")
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    cluster.cairn("kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")
    wait_for(lambda: cluster.leader("t") is victim, "it to lead again")
    check_complete(cluster, "t", writer)
    wait_for(lambda: re.search("repaired corrupt records|fetching a corrupt replica again", victim.log()), "it to be mended")
    cluster.wait_in_sync("t")


def test_a_first_segment_that_is_missing_after_a_crash_comes_back(clusters):
    cluster = clusters(replica_high_watermark_checkpoint_interval_ms=100, **PATIENT)
    cluster.create("t", segment_bytes=20000, flush_messages=1)
    writer = fill(cluster, "t")
    victim = cluster.leader("t")
    points = victim.disks[0] + "/recovery-point-offset-checkpoint"
    last_base = int(Path(max(glob.glob(victim.disks[0] + "/t-0/*.log"))).stem)

    # The last batches may be durable in the journal alone, and then stay beyond the recovery point.
    def has_closed_segments():
        found = os.path.exists(points) and re.search(rb"\nt 0 (\d+)\n", read(points))
        return found and int(found[1]) >= last_base > 0

    wait_for(has_closed_segments, "the checkpoint")
    victim.kill()
    os.remove(victim.disks[0] + "/t-0/%020d.log" % 0)
    victim.start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    cluster.cairn("kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")
    wait_for(lambda: cluster.leader("t") is victim, "it to lead again")
    check_complete(cluster, "t", writer)


def test_records_whose_id_has_rotted_without_a_copy_are_not_deleted(clusters):
    cluster = clusters(nodes=1)
    cluster.create("t")
    fill(cluster, "t")
    node = cluster.nodes[1]
    assert node.stop() == 0
    path = node.disks[0] + "/t-0/partition.metadata"
    os.truncate(path, read(path).index(b"\ncopy"))  # As Kafka writes it.
    flip_topic_id(os.path.dirname(path))
    node.start()
    cluster.wait_ready()
    assert os.path.getsize(glob.glob(node.disks[0] + "/t-0.*-stray/*.log")[0]) > 100000


@pytest.mark.parametrize("ending", ["log", "*"])
def test_the_only_replica_goes_on_without_its_first_segment(clusters, ending):
    cluster = clusters(nodes=1)
    cluster.create("t", segment_bytes=20000)
    writer = fill(cluster, "t")
    node = cluster.nodes[1]
    assert node.stop() == 0
    first, second = sorted(glob.glob(node.disks[0] + "/t-0/*.log"))[:2]
    start = int(os.path.basename(second)[:20])
    for path in glob.glob(first[:-3] + ending):
        os.remove(path)
    cluster.start()
    assert ("kafka-delete-records" in node.log()) == (ending == "log")
    if ending == "log":
        cluster.cairn("topic", "offsets", "t")
        delete_records(node, "t", start)
    assert read_all(cluster, "t")[0] == [(offset, value) for _, offset, value in writer.finish()[start:]]


# By whether a node starts without them: it does not guess who it is, or how it has voted.
CUT = {"__cluster_metadata-0/*.checkpoint": True, "__cluster_metadata-0/*.log": True, "*-offset-checkpoint": True,
       "__cluster_metadata-0/quorum-state": False, "meta.properties": False}


@pytest.mark.parametrize("files", CUT)
def test_a_node_whose_own_files_are_cut_short_mends_them_or_says_so(clusters, files):
    cluster = clusters(metadata_log_max_record_bytes_between_snapshots=1000, **PATIENT)
    cluster.place("t", "1:2:3", "segment.bytes=20000")
    node, writer, names = cluster.nodes[1], fill(cluster, "t"), []
    for part in 0.9, 0.5, 0.1, 0:
        names.append("cut-%s" % part)
        cluster.create(names[-1], partitions=10)
        wait_for(lambda: glob.glob(node.disks[0] + "/" + files), "such a file")
        assert node.stop() == 0
        whole, said = {path: read(path) for path in glob.glob(node.disks[0] + "/" + files)}, len(node.log())
        for path, data in whole.items():
            os.truncate(path, int(len(data) * part))
        if not CUT[files]:
            assert node.start().process.wait(GUARD_S) == 1 and files in node.log()[said:], part
            for path, data in whole.items():
                Path(path).write_bytes(data)
        node.start()
        cluster.wait_ready()
        cluster.wait_in_sync("t")
        cluster.cairn("kafka-leader-election", "--election-type", "preferred", "--topic", "t", "--partition", 0)
        wait_for(lambda: cluster.leader("t") is node, "it to lead again")
        check_complete(cluster, "t", writer)
        known = ask(node, 3, 0, bytes(4))  # Metadata of all topics.
        assert all(name.encode() in known for name in names)
