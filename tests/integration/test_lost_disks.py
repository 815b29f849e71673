"""Disks that cannot be read, or are not there any more."""
import concurrent.futures
import os
import struct

import pytest
from kafka.protocol.fetch import FetchResponse

from bad_disk import break_disk, mend_disk
from clients import Writer, ask, check_complete, kcat, text
from cluster import PATIENT, wait_for
from test_disks import layer, write_to_all  # noqa: F401


def begin(clusters, layer, replicas):
    """On the first node "t" has the second disk to itself."""
    cluster = clusters(disks=2, environment=layer, log_scrub_interval_ms=-1, **PATIENT)
    cluster.place("other", "1", "min.insync.replicas=1")
    cluster.place("t", replicas, "segment.bytes=10000")
    writer = Writer(cluster, "t", batch_num_messages=20)
    write_to_all(writer, 1, 2000, "before")
    writer.finish()
    assert os.path.isdir(cluster.nodes[1].disks[1] + "/t-0")
    return cluster, cluster.nodes[1], writer


def forget_all(cluster, node):
    assert node.stop() == 0
    node.start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    cluster.cairn("kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")
    wait_for(lambda: cluster.leader("t") is node, "it to lead again")


@pytest.mark.parametrize("indexed", [False, True])
def test_a_consumer_waits_alone_for_a_read_that_hangs(clusters, layer, indexed):
    cluster, node, writer = begin(clusters, layer, "1:2:3")
    forget_all(cluster, node)
    if indexed:
        check_complete(cluster, "t", writer)
    break_disk(node.disks[1], "cold")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            reader = pool.submit(kcat, cluster, "-C", "-t", "t", "-o", 300, "-e", "-q")
            wait_for(lambda: os.path.exists(node.disks[1] + ".fault.waits"), "the read")
            other = Writer(cluster, "other")
            other.write("meanwhile")
            check_complete(cluster, "other", other)
            assert not reader.done()
        finally:
            mend_disk(node.disks[1])
        assert reader.result().split() == ["before-%d" % number for number in range(300, 2000)]


def test_an_answer_that_has_waited_for_the_disk_keeps_its_order(clusters):
    """Sarama forgets the first part of a topic that stands in it twice."""
    cluster = clusters(nodes=1)
    for topic in "ab":
        cluster.create(topic, partitions=2, segment_bytes=10000)
        writer = Writer(cluster, topic, batch_num_messages=20)
        write_to_all(writer, 1, 2000, "old")
        writer.finish()
    assert cluster.nodes[1].stop() == 0
    cluster.start()
    topics = b"".join(text(topic) + struct.pack(">iiqiiqi", 2, 0, 0, 1000, 1, 0, 1000) for topic in "ab")
    answer = FetchResponse[4].decode(ask(cluster.nodes[1], 1, 4, struct.pack(">iiiibi", -1, 0, 1, 10000, 0, 2) + topics))
    assert [(topic, [part[0] for part in parts]) for topic, parts in answer.topics] == [("a", [0, 1]), ("b", [0, 1])]


def test_a_consumer_gets_from_another_replica_what_cannot_be_read(clusters, layer):
    cluster, node, writer = begin(clusters, layer, "1:2:3")
    forget_all(cluster, node)
    break_disk(node.disks[1], "unreadable")
    assert len(kcat(cluster, "-C", "-t", "t", "-c", 2000, "-q").split()) == 2000
    assert "a data directory failed" in node.log()
    check_complete(cluster, "t", writer)


@pytest.mark.parametrize("replicas", ["1:2:3", "2:1:3"])
def test_a_disk_that_is_unmounted_has_failed(clusters, layer, replicas):
    cluster, node, writer = begin(clusters, layer, replicas)
    os.rename(node.disks[1], node.disks[1] + ".away")
    os.mkdir(node.disks[1])
    write_to_all(writer, 1, 2000, "after")
    wait_for(lambda: cluster.partition("t")["offline"] == [1], "its replica to be offline")
    check_complete(cluster, "t", writer)
