"""Disks on which everything works, only slowly."""
import os
import time

import pytest

from bad_disk import break_disk, failing_disks
from clients import Writer, check_complete
from cluster import PATIENT, wait_for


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
    writer = Writer(cluster, "t")

    def has(members):
        for _ in range(100):
            writer.write(b"%f" % time.monotonic())
            time.sleep(0.002)
        writer.write(b"%f" % time.monotonic())
        return len(cluster.partition("t")["isr"]) == members

    wait_for(lambda: has(2), "it to be missed")
    break_disk(slow.disks[0], "tardy 400")
    start(slow)
    wait_for(lambda: has(3), "it to be in sync")
    check_complete(cluster, "t", writer)
