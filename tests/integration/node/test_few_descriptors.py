"""Brokers with many more partitions than file descriptors."""
import glob
import os
import socket

from support.bad_disk import break_disk, failing_disks
from support.clients import Writer, check_complete, dropped, kcat
from support.cluster import CAIRN, GUARD_S, wait_for

PARTITIONS = 300


def limited(properties):
    return ["prlimit", "--nofile=128", CAIRN, "server", properties]


def write_to_all(writer, rounds):
    for number in range(rounds * PARTITIONS):
        writer.write("%0200d" % number, partition=number % PARTITIONS)


def has_no_errors(cluster):
    return not [line for node in cluster.nodes.values() for line in node.log().splitlines()
                if "level=error" in line or "too many open files" in line]


def test_a_cluster_serves_elects_and_restarts(clusters):
    cluster = clusters(start=False)
    for node in cluster.nodes.values():
        node.command = limited
    cluster.start()
    cluster.create("t", partitions=PARTITIONS)
    cluster.wait_in_sync("t")
    writer = Writer(cluster, "t")
    write_to_all(writer, 2)
    controller = cluster.controller()
    controller.kill()  # The others have to write their votes.
    cluster.create("after", replicas=2)
    controller.start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    check_complete(cluster, "t", writer, PARTITIONS)
    assert has_no_errors(cluster)


def test_segments_roll_are_flushed_and_deleted(clusters):
    cluster = clusters(nodes=1, start=False, log_segment_delete_delay_ms=0, auto_create_topics_enable="false")
    node = cluster.nodes[1]
    node.command = limited
    cluster.start()
    cluster.create("t", partitions=PARTITIONS, segment_bytes=300, flush_messages=1)
    writer = Writer(cluster, "t", batch_num_messages=1)
    write_to_all(writer, 2)
    writer.finish()
    clients = [socket.create_connection((node.host, node.port), GUARD_S) for _ in range(30)]
    check_complete(cluster, "t", writer, PARTITIONS)
    assert dropped(node, "crowd") == 0, "idle files give way to clients"
    for client in clients:
        client.close()
    assert len(glob.glob(node.disks[0] + "/t-*/*.log")) == 2 * PARTITIONS
    assert node.stop() == 0
    assert os.path.exists(node.disks[0] + "/.kafka_cleanshutdown")
    cluster.start()
    check_complete(cluster, "t", writer, PARTITIONS)
    cluster.cairn("topic", "delete", "t")
    wait_for(lambda: not glob.glob(node.disks[0] + "/t-*"), "the partitions to be deleted")
    assert has_no_errors(cluster)


def test_records_are_copied_where_sendfile_fails(clusters, tmp_path):
    cluster = clusters(nodes=2, environment=failing_disks(tmp_path))
    for node in cluster.nodes.values():
        break_disk(node.disks[0], "no-sendfile")
    cluster.create("t", min_insync_replicas=2)
    text = "".join("%d %s\n" % (number, "x" * 5000) for number in range(2000))
    kcat(cluster, "-P", "-t", "t", text=text)
    assert kcat(cluster, "-C", "-t", "t", "-e", "-q") == text
    assert has_no_errors(cluster)
