"""More than one replica of a partition is damaged: what is left of each is worth something."""
import glob
import os
import shutil
import signal

import pytest

from support.bad_disk import break_disk, failing_disks, mend_disk
from support.clients import Writer, check_complete, move_replica, read_all
from support.cluster import PATIENT, OneController, wait_for
from support.corruption import batches, damage, read
from support.power_failure import checkpointed, drop_journal, flushing


@pytest.fixture
def cluster_class():
    return OneController


def fill(cluster, count):
    writer = Writer(cluster, "t", batch_num_messages=1)
    for number in range(count):
        writer.write("%0200d" % number, key=str(number))
    writer.finish()
    return writer


def segment(node):
    return node.disks[0] + "/t-0/%020d.log" % 0


def strays(node):
    return glob.glob(node.directory + "/*/t-0.*-stray/*.log")


def crash_with_damage(node, offset):
    node.kill()
    drop_journal(node)
    damage(segment(node), batches(segment(node))[offset] + 100)


def begin(clusters, replicas="1:2", **settings):
    """The replicas know that a hundred records are committed, and on their disks."""
    cluster = clusters(replica_high_watermark_checkpoint_interval_ms=100, **PATIENT, **settings)
    cluster.place("t", replicas)
    writer = fill(cluster, 100)
    wait_for(lambda: all(flushing(cluster, "t")[:2]), "the markers")
    wait_for(lambda: all(checkpointed(cluster.nodes[number], "t-0") == 100 for number in (1, 2)), "the checkpoints")
    return cluster, writer


def elect(cluster):
    words = "kafka-leader-election", "--election-type", "unclean", "--topic", "t", "--partition", 0
    wait_for(lambda: cluster.run(*words).returncode == 0, "the election")


@pytest.mark.parametrize("seems_alive, unclean, elr", [(True, "false", True), (False, "false", True), (False, "true", True), (True, "false", False)])
def test_when_all_are_damaged_an_operator_saves_what_stands_in_front(clusters, seems_alive, unclean, elr):
    cluster, writer = begin(clusters)
    if not elr:
        cluster.cairn("kafka-features", "downgrade", "--feature", "eligible.leader.replicas.version=0")
    leader, follower, _ = cluster.nodes.values()
    leader.signal(signal.SIGSTOP)
    crash_with_damage(follower, 80)
    wait_for(lambda: cluster.partition("t")["isr"] == [1], "the follower to be missed")
    if seems_alive:  # As a machine does that is switched off.
        follower.start()
        wait_for(lambda: "fetching a corrupt replica again" in follower.log(), "the follower to trust in it")
    crash_with_damage(leader, 90)
    leader.start()
    wait_for(lambda: leader.log().count("RECOVERY to RUNNING") == 2 and 1 in cluster.partition("t")["offline"], "it to tell of its damage")
    if not seems_alive:
        follower.start()
    wait_for(lambda: follower.log().count("RECOVERY to RUNNING") == 2, "both to be back")
    assert cluster.partition("t")["leader"] < 0
    cluster.cairn("config", "set", "unclean.leader.election.enable=" + unclean, "--topic", "t")
    elect(cluster)
    cluster.wait_in_sync("t")
    assert read_all(cluster, "t")[0] == [(offset, value) for _, offset, value in writer.finish()[:90]]
    wait_for(lambda: "that the partition has lost" in follower.log(), "the follower to keep the rest")
    assert [len(batches(path)) for path in strays(follower)] == [100]


def test_an_operator_chooses_what_to_save_and_the_other_log_is_kept_though_writing_goes_on(clusters):
    cluster, _ = begin(clusters)
    first, second, _ = cluster.nodes.values()
    for node, offset in (second, 10), (first, 95):
        crash_with_damage(node, offset)
        wait_for(lambda: node.id not in cluster.partition("t")["isr"], "it to be missed")
    for node in first, second:
        node.start()
        wait_for(lambda: node.log().count("RECOVERY to RUNNING") == 2, "it to be back")
    assert first.stop() == 0
    elect(cluster)
    cluster.cairn("config", "set", "min.insync.replicas=1", "--topic", "t")
    assert fill(cluster, 100).finish()[0][1] == 10
    first.start()
    wait_for(lambda: "that the partition has lost" in first.log(), "it to keep its log")
    assert [len(batches(path)) for path in strays(first)] == [100]
    assert "broker 1 has set aside offsets from 0 on of t-0" in cluster.run("doctor").stdout


def test_a_damaged_log_goes_when_it_is_replaced(clusters):
    cluster, writer = begin(clusters)
    follower = cluster.nodes[2]
    crash_with_damage(follower, 80)
    follower.start()
    wait_for(lambda: "fetching a corrupt replica again" in follower.log() and not strays(follower), "its old log to go")
    assert read(segment(follower)) == read(segment(cluster.nodes[1]))


def test_on_a_full_disk_a_damaged_log_goes_first_if_two_others_are_in_sync(clusters, tmp_path):
    cluster, _ = begin(clusters, "1:2:3", environment=failing_disks(str(tmp_path)))
    follower = cluster.nodes[2]
    crash_with_damage(follower, 80)
    break_disk(follower.disks[0], "little")
    follower.start()
    wait_for(lambda: "fetching a corrupt replica again" in follower.log() and not strays(follower), "its old log to go")
    assert 2 not in cluster.partition("t")["isr"]
    mend_disk(follower.disks[0])
    cluster.wait_in_sync("t")
    assert read(segment(follower)) == read(segment(cluster.nodes[1]))


def test_replicas_of_a_compacted_topic_mend_each_other(clusters):
    cluster = clusters(log_scrub_interval_ms=200, **PATIENT)
    cluster.place("t", "1:2", "cleanup.policy=compact", "min.insync.replicas=1")
    writer = fill(cluster, 200)
    good = read(segment(cluster.nodes[1]))
    for number in 1, 2:
        damage(segment(cluster.nodes[number]), 12288 * number, 512)
    wait_for(lambda: all(read(segment(cluster.nodes[number])) == good for number in (1, 2)), "both to be good")
    check_complete(cluster, "t", writer)


def test_the_logs_of_a_disk_that_was_not_mounted_once_are_not_deleted(clusters):
    cluster = clusters(nodes=1, disks=2)
    node = cluster.nodes[1]
    cluster.create("t")
    fill(cluster, 100)
    move_replica(node, "t", node.disks[1])
    wait_for(lambda: not os.path.exists(segment(node)), "the move")
    assert node.stop() == 0
    os.rename(node.disks[1], cluster.directory + "/away")
    cluster.start().accept_loss("t")
    fill(cluster, 1)
    assert node.stop() == 0
    shutil.rmtree(node.disks[1])
    os.rename(cluster.directory + "/away", node.disks[1])
    cluster.start()
    assert [len(batches(path)) for path in strays(node)] == [100]
