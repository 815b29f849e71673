"""A node comes back with less than it had, and nothing on its disk says so."""
import os
import shutil
import signal

import pytest

from support.clients import Writer, check_complete
from support.cluster import wait_for

RECORDS = 100


def write(writer, name):
    for i in range(RECORDS):
        writer.write("%s-%d" % (name, i))
    writer.finish()


def back_up(cluster, node, running):
    if running:
        node.signal(signal.SIGSTOP)  # As a snapshot of its file system would be.
        os.waitpid(node.process.pid, os.WUNTRACED)
    else:
        assert node.stop() == 0
    shutil.copytree(node.disks[0], node.disks[0] + ".backup")
    if running:
        node.signal(signal.SIGCONT)
    else:
        node.start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")


def harm_disk(node, harm):
    if harm == "directory":
        shutil.rmtree(node.disks[0] + "/t-0")
    else:
        shutil.rmtree(node.disks[0])
        os.rename(node.disks[0] + ".backup", node.disks[0])


def noted_watermark(node):
    path = node.disks[0] + "/replication-offset-checkpoint"
    if not os.path.exists(path):
        return 0
    with open(path) as file:
        return next((int(line.split()[2]) for line in file if line.startswith("t 0 ")), 0)


def start(nodes):
    served = [node.log().count("RECOVERY to RUNNING") for node in nodes]
    for node in nodes:
        node.start()
    for node, count in zip(nodes, served):
        wait_for(lambda: node.log().count("RECOVERY to RUNNING") > count, "node %d to serve again" % node.id)


def elect_if_blank(cluster, node):
    """Nobody knows what only a blank replica had. A copy with the last reported stamp is compared as after a crash."""
    def is_blank():
        return "broker %d has blank replicas" % node.id in cluster.run("doctor").stdout

    wait_for(lambda: cluster.partition("t")["leader"] > 0 or is_blank(), "a leader or a finding")
    cluster.accept_loss("t")


@pytest.mark.parametrize("min_isr", [2, 1])
@pytest.mark.parametrize("harm", ["directory", "backup_of_running", "backup_of_stopped"])
def test_who_comes_back_last_and_with_less_does_not_lead(clusters, harm, min_isr):
    """After a crash of all it is the last one that is known to have had everything."""
    cluster = clusters(replica_high_watermark_checkpoint_interval_ms=100 if min_isr == 1 else 1 << 30)
    cluster.create("t", replicas=min_isr + 1, min_insync_replicas=min_isr)
    first, *_, last = (cluster.nodes[id] for id in cluster.partition("t")["replicas"])
    others = [node for node in cluster.nodes.values() if node is not last]
    writer = Writer(cluster, "t")
    write(writer, "before")
    back_up(cluster, last, running=harm != "backup_of_stopped")
    write(writer, "after")
    cluster.wait_in_sync("t")
    if min_isr == 1:  # Then the other one may have missed something, and it takes a proof that this one has.
        wait_for(lambda: noted_watermark(first) == 2 * RECORDS, "a checkpoint")
    first.kill()
    wait_for(lambda: first.id not in cluster.partition("t")["isr"], "the first one to be missed")
    for node in cluster.nodes.values():
        if node is not first:
            node.kill()
    harm_disk(last, harm)
    start(others)
    start([last])
    if min_isr == 1:
        elect_if_blank(cluster, last)
    cluster.wait_in_sync("t")
    check_complete(cluster, "t", writer)


@pytest.mark.parametrize("harm", ["backup_of_running", "backup_of_stopped"])
def test_who_was_stopped_last_and_is_restored_does_not_lead(clusters, harm):
    cluster = clusters(replica_high_watermark_checkpoint_interval_ms=100)
    cluster.create("t", min_insync_replicas=1)
    *others, last = cluster.nodes.values()
    writer = Writer(cluster, "t")
    write(writer, "before")
    back_up(cluster, last, running=harm != "backup_of_stopped")
    write(writer, "after")
    wait_for(lambda: all(noted_watermark(node) == 2 * RECORDS for node in others), "checkpoints")
    for node in cluster.nodes.values():
        assert node.stop() == 0
    harm_disk(last, harm)
    start(others)
    start([last])
    elect_if_blank(cluster, last)
    cluster.wait_in_sync("t")
    check_complete(cluster, "t", writer)
