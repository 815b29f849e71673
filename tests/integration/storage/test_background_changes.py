"""A broker with one event loop goes on serving while a file of another partition, or of the quorum, hangs."""
import contextlib
import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.bad_disk import break_disk, failing_disks, mend_disk
from support.clients import Writer, check_complete, delete_records, metric, produce
from support.cluster import PATIENT, wait_for
from support.open_txns import open_transaction
from support.raw_requests import batch_of


@pytest.fixture
def begin(clusters, tmp_path):
    return lambda **settings: clusters(environment=failing_disks(str(tmp_path)), num_io_threads=1, **{**PATIENT, **settings})


@contextlib.contextmanager
def hanging(path):
    """Yields a function that waits until a write to `path` hangs."""
    break_disk(path, "write")
    try:
        yield lambda: wait_for(lambda: os.path.exists(path + ".fault.waits"), "the write to hang")
    finally:
        mend_disk(path)


def assert_serves(node, topic):
    assert produce(node, topic, batch_of(b"x", 0), 7) == 0


def test_the_creation_of_a_replica(begin):
    cluster = begin(nodes=1)
    node = cluster.nodes[1]
    cluster.create("t")
    with ThreadPoolExecutor(1) as pool, hanging(os.path.join(node.disks[0], "new-0")) as wait_until_it_hangs:
        creation = pool.submit(cluster.create, "new")
        wait_until_it_hangs()
        assert_serves(node, "t")

    creation.result()
    assert_serves(node, "new")


def test_the_first_abort_in_a_segment(begin):
    cluster = begin(nodes=1)
    node = cluster.nodes[1]
    cluster.create("t")
    producer = open_transaction(cluster, "t")
    index = os.path.join(node.disks[0], "t-0", "%020d.txnindex" % 0)
    with hanging(index) as wait_until_it_hangs:
        producer.abort_transaction()
        wait_until_it_hangs()
        assert_serves(node, "t")

    wait_for(lambda: os.path.getsize(index) == 34, "the entry")


def test_a_vote(begin):
    cluster = begin()
    controller = cluster.controller()
    slow = next(node for node in cluster.nodes.values() if node is not controller)
    cluster.place("t", str(slow.id), "min.insync.replicas=1")
    with hanging(os.path.join(slow.disks[0], "__cluster_metadata-0", "quorum-state.tmp")) as wait_until_it_hangs:
        controller.kill()
        wait_until_it_hangs()
        assert_serves(slow, "t")

    controller.start()
    cluster.wait_ready()
    cluster.create("after")
    writer = Writer(cluster, "after")
    writer.write(b"x")
    check_complete(cluster, "after", writer)


def test_a_broker_that_cannot_store_its_epoch_for_a_session_is_fenced(begin):
    cluster = begin(broker_session_timeout_ms=3000, broker_heartbeat_interval_ms=200)
    controller = cluster.controller()
    slow = next(node for node in cluster.nodes.values() if node is not controller)
    with hanging(os.path.join(slow.disks[0], "__cluster_metadata-0", "quorum-state.tmp")):
        controller.kill()
        controller.start()
        wait_for(lambda: any(f"broker={slow.id}" in line for node in cluster.nodes.values()
                             for line in node.log().splitlines() if "Fencing broker" in line), "the broker to be fenced")
        wait_for(lambda: "a write of quorum-state is stalled" in slow.log(), "the reason")


def test_a_follower_takes_a_new_start_while_its_roll_waits(begin):
    """Its first roll after a crash waits for a flush. Without write caching, so would its return to the ISR."""
    cluster = begin()
    cluster.place("t", "1:2:3", "write.caching=true")
    leader, follower = cluster.nodes[1], cluster.nodes[2]
    assert produce(leader, "t", batch_of(b"x", 0), 7, -1) == 0
    follower.kill()
    wait_for(lambda: 2 not in cluster.partition("t")["isr"], "the follower to be missed")
    assert delete_records(leader, "t", 1) == (0, 1)

    with hanging(os.path.join(follower.disks[0], "t-0", ".syncing")):
        follower.start()
        cluster.wait_in_sync("t")
        wait_for(lambda: metric(follower, 'kafka_log_log_logstartoffset{topic="t",partition="0"}') == 1, "its start to move")

    wait_for(lambda: os.path.exists(os.path.join(follower.disks[0], "t-0", "%020d.log" % 1)), "the roll")
