"""Routine work pauses no data loop, and a node goes on while one of them hangs in a write."""
import contextlib
import os
import pathlib
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.bad_disk import break_disk, failing_disks, mend_disk
from support.clients import delete_records, describe_dirs, metric, produce, produce_frame, read_committed
from support.cluster import GUARD_S, PATIENT, RARE_STAMPS, OneController, wait_for
from support.data_loops import FOUR_LOOPS, LOOPS, METADATA, by_loop, connected, fetch_frame, fetched, frame
from support.mirror_tools import Mirror
from support.open_txns import open_transaction
from support.raw_requests import batch_of
from support.schemas import call
from support.share_client import ACCEPT, ShareConsumer, set_group
from support.tiered_tools import EARLIEST, LATEST, LOCAL, SMALL

BUSY_TIMERS = {"log_retention_check_interval_ms": 50, "log_cleaner_backoff_ms": 50, "log_segment_delete_delay_ms": 0,
               "replica_high_watermark_checkpoint_interval_ms": 100, "log_scrub_interval_ms": -1}


@pytest.fixture
def begin(clusters, tmp_path):
    return lambda **settings: clusters(environment={**FOUR_LOOPS, **failing_disks(str(tmp_path))}, **settings)


def append(node, topic, size=1, acks=1):
    assert produce(node, topic, batch_of(bytes(size), 0), 7, acks) == 0


def list_offset(node, topic, timestamp):
    topics = [{"name": topic, "partitions": [{"timestamp": timestamp, "current_leader_epoch": -1}]}]
    found = call(node, "list_offsets", 8, replica_id=-1, topics=topics)["topics"][0]["partitions"][0]
    assert found["error_code"] == 0
    return found["offset"]


def leaders(node):
    return {topic["name"]: topic["partitions"][0]["leader_id"] for topic in call(node, "metadata", 0, topics=[])["topics"]}


def refuses_metadata(node):
    with socket.create_connection((node.host, node.port), GUARD_S) as connection:
        connection.sendall(frame(METADATA, 0, bytes(4)))
        return connection.recv(1) == b""


def stalled_seconds(node):
    return max(by_loop(node, "cairn_loop_stalled_seconds").values())


def wait_checkpointed(node, topic, offset):
    path = pathlib.Path(node.disks[0], "replication-offset-checkpoint")
    wait_for(lambda: path.exists() and f"{topic} 0 {offset}\n" in path.read_text(), "a checkpoint")


@contextlib.contextmanager
def hanging(node, topic, write):
    """`write` hangs on the topic's first partition. Yields a function that runs others in the background too."""
    directory = os.path.join(node.disks[0], topic + "-0")
    break_disk(directory, "write")
    with ThreadPoolExecutor(8) as pool:
        futures = [pool.submit(write)]
        try:
            wait_for(lambda: os.path.exists(directory + ".fault.waits"), "the write to hang")
            yield lambda *work: futures.append(pool.submit(*work)) or futures[-1]
        finally:
            mend_disk(directory)
    for future in futures:
        future.result()


@pytest.mark.parametrize("loops", [1, 4])
def test_a_checkpoint_that_hangs_stops_no_broker(clusters, tmp_path, loops):
    cluster = clusters(nodes=1, environment=failing_disks(str(tmp_path)), num_io_threads=loops, **BUSY_TIMERS, **PATIENT)
    node = cluster.nodes[1]
    cluster.create("t")
    draft = os.path.join(node.disks[0], "replication-offset-checkpoint.next")
    break_disk(draft, "write")
    append(node, "t", acks=-1)
    wait_for(lambda: os.path.exists(draft + ".fault.waits"), "the checkpoint to hang")

    with ThreadPoolExecutor(1) as pool:
        deletion = pool.submit(delete_records, node, "t", 1)
        wait_for(lambda: list_offset(node, "t", EARLIEST) == 1, "the log to begin later")
        cluster.create("other")
        append(node, "t")
        assert not deletion.done(), "its offset is in no checkpoint"

        mend_disk(draft)
        assert deletion.result() == (0, 1)
    wait_checkpointed(node, "t", 2)
    node.kill()
    cluster.start()
    assert list_offset(node, "t", EARLIEST) == 1


@pytest.mark.parametrize("caching", ["false", "true"])
def test_routine_work_pauses_no_loop(begin, caching):
    """The journal is so small that its space is reused."""
    cluster = begin(nodes=1, log_write_caching=caching, log_journal_bytes=65536, **BUSY_TIMERS, **PATIENT, **RARE_STAMPS)
    node = cluster.nodes[1]
    cluster.create("t", partitions=LOOPS)
    cluster.create("brief", segment_bytes=2000, retention_bytes=1)
    cluster.create("table", cleanup_policy="compact")
    wait_for(lambda: metric(node, "kafka_server_assignmentsmanager_queuedreplicatodirassignments") == 0, "the directories to be recorded")
    pauses, seconds = by_loop(node, "cairn_loop_pauses_total"), by_loop(node, "cairn_loop_pause_seconds_total")
    assert pauses["1"] > 0 and seconds["1"] > 0, "creating a topic takes a pause"

    size = len(batch_of(bytes(1), 0))
    for count in range(1, 21):
        append(node, "brief", 1500)
        append(node, "t")
        assert [list_offset(node, "t", timestamp) for timestamp in (LATEST, EARLIEST, 1)] == [count, 0, 0]
        assert describe_dirs(node, "t")[node.disks[0]][0] == count * size
        assert metric(node, 'kafka_log_log_logendoffset{topic="t",partition="0"}') == count
        with connected(node) as (send, receive):
            send(fetch_frame("t", dict.fromkeys(range(LOOPS), 0)))
            assert fetched(receive(), "t")[0][:2] == (0, count)
        node.get("/readyz")
    wait_checkpointed(node, "t", 20)
    wait_for(lambda: list_offset(node, "brief", EARLIEST) >= 19, "retention")
    wait_for(lambda: not list(pathlib.Path(node.disks[0]).glob("brief-0/*.deleted")), "old segments to be removed")
    assert by_loop(node, "cairn_loop_pauses_total") == pauses


def test_tiered_and_mirrored_topics_with_nothing_due_pause_no_loop(begin, tmp_path):
    source = begin(nodes=1, **PATIENT)
    source.create("copied")
    cluster = begin(nodes=1, remote_log_storage_system_enable="true", remote_log_storage_url=f"file://{tmp_path}/store",
                    remote_log_manager_task_interval_ms=50, **BUSY_TIMERS, **PATIENT)
    node = cluster.nodes[1]
    cluster.create("tiered", remote_storage_enable="true")
    Mirror(cluster, "old", source.bootstrap).wait_for_state("copied", "MIRRORING")

    def round_has_no_pause():
        """The first upload and the first sweep do take some."""
        pauses = by_loop(node, "cairn_loop_pauses_total")
        for writer, topic in (source.nodes[1], "copied"), (node, "tiered"):
            append(writer, topic)
            wait_checkpointed(node, topic, list_offset(writer, topic, LATEST))
        assert metric(node, 'cairn_mirror_partitions{mirror="old"}') == 1
        return by_loop(node, "cairn_loop_pauses_total") == pauses

    wait_for(round_has_no_pause, "two checkpoints and scrapes without a pause")
    wait_for(lambda: 'cairn_mirror_lag_records{mirror="old",topic="copied"} 0' in node.get("/metrics"), "the published lag")


def test_other_loops_and_the_control_loop_work_while_a_write_hangs(begin, tmp_path):
    cluster = begin(nodes=1, **{**SMALL, **BUSY_TIMERS}, remote_log_storage_url=f"file://{tmp_path}/store", offsets_topic_num_partitions=1,
                    transaction_state_log_num_partitions=1, share_coordinator_state_topic_num_partitions=1)
    node = cluster.nodes[1]
    cluster.create("slow", remote_storage_enable="true")
    cluster.create("brief", segment_bytes=2000, retention_bytes=1)
    cluster.create("jobs")
    # Partitions go to the loops in turn, so the three coordinators get other loops than "slow".
    cluster.create("table", partitions=LOOPS + 2, cleanup_policy="compact", segment_bytes=2000)
    consumers = {topic: ShareConsumer(cluster, topic, group=topic) for topic in ("slow", "jobs")}
    for group in consumers:
        set_group(cluster, group, share_auto_offset_reset="earliest")
    append(node, "slow")
    assert consumers["slow"].acquire(1) == [0]
    transaction = open_transaction(cluster, "jobs")

    with hanging(node, "slow", lambda: append(node, "slow")) as meanwhile:
        creation = meanwhile(cluster.run, "topic", "create", "late")
        deletion = meanwhile(delete_records, node, "slow", 1)
        wait_for(lambda: stalled_seconds(node) >= 2, "the stall to show")
        assert sum(by_loop(node, "cairn_loop_pause_timeouts_total").values()) > 0

        acknowledgement = meanwhile(consumers["slow"].acknowledge, {0: ACCEPT})
        assert consumers["jobs"].acquire(1) == [0]
        transaction.commit_transaction(GUARD_S)
        wait_for(lambda: list_offset(node, "jobs", LATEST) == 2, "the marker")
        for _ in range(3):
            append(node, "brief", 1500)
        wait_checkpointed(node, "brief", 3)

        assert [list_offset(node, "slow", timestamp) for timestamp in (LOCAL, LATEST)] == [0, 1]
        assert describe_dirs(node, "slow")[node.disks[0]][0] > 0
        assert leaders(node)["slow"] == 1
        assert "stalled" in node.get("/readyz")
        doctor = cluster.run("doctor")
        assert doctor.returncode == 1 and "stalled" in doctor.stdout
        assert not deletion.done() and not acknowledgement.done()

    assert consumers["slow"].acquire(1) == [1]
    assert creation.result().returncode == 0 and deletion.result() == (0, 1)
    wait_for(lambda: "late" in leaders(node), "the new topic")
    wait_for(lambda: list_offset(node, "brief", EARLIEST) >= 2, "retention")
    wait_for(lambda: stalled_seconds(node) == 0, "the stall to end")
    for consumer in consumers.values():
        consumer.close()


def test_a_commit_that_hangs_stops_only_the_groups_of_its_loop(begin):
    cluster = begin(nodes=1, offsets_topic_num_partitions=LOOPS, **PATIENT)
    cluster.create("t")
    node, groups = cluster.nodes[1], list("defg")  # They hash to the partitions 0 to 3.
    loading, not_coordinator = 14, 16

    def commits(group):
        topics = [{"name": "t", "partitions": [{"committed_offset": 1}]}]
        return call(node, "offset_commit", 8, group_id=group, topics=topics)["topics"][0]["partitions"][0]["error_code"] == 0

    call(node, "find_coordinator", 4, coordinator_keys=groups)
    wait_for(lambda: all(map(commits, groups)), "the coordinators")
    with hanging(node, "__consumer_offsets", lambda: commits("d")):
        wait_for(lambda: stalled_seconds(node) >= 3, "the stall to show")
        assert list(map(commits, groups)) == [False, True, True, True]
        assert [one["error_code"] for one in call(node, "describe_groups", 5, groups=groups)["groups"]] == [not_coordinator, 0, 0, 0]
        assert call(node, "list_groups", 4)["error_code"] == loading
        doctor = cluster.run("doctor")
        assert doctor.returncode == 1 and "stalled" in doctor.stdout
    wait_for(lambda: len(call(node, "list_groups", 4)["groups"]) == len(groups), "all groups")


def test_a_marker_that_hangs_stops_only_its_loop(begin):
    cluster = begin(nodes=1, transaction_state_log_num_partitions=1, **PATIENT)
    node = cluster.nodes[1]
    cluster.create("slow")
    cluster.create("other")
    transaction = open_transaction(cluster, "slow")
    with hanging(node, "slow", lambda: transaction.commit_transaction(GUARD_S)):
        wait_for(lambda: stalled_seconds(node) > 0, "the stall to show")
        append(node, "other")
        assert list_offset(node, "slow", LATEST) == 1
    assert len(read_committed(cluster, "slow", 1)) == 1


def test_a_node_exits_without_a_loop_that_hangs_and_keeps_its_records(begin):
    cluster = begin(nodes=1, **PATIENT)
    node = cluster.nodes[1]
    cluster.create("slow")
    append(node, "slow")
    with connected(node) as (send, _), hanging(node, "slow", lambda: send(produce_frame("slow", [(0, batch_of(b"x", 0))], 1))):
        node.stop()
    assert "without waiting for a stalled event loop" in node.log()
    node.start()
    cluster.wait_ready()
    assert len(read_committed(cluster, "slow", 1)) == 1


@pytest.mark.parametrize("is_controller", [True, False])
def test_a_broker_fails_over_only_when_its_loop_has_hung_for_a_session(begin, is_controller):
    session_s = 4
    cluster = begin(broker_session_timeout_ms=session_s * 1000, broker_heartbeat_interval_ms=200, broker_hang_timeout_ms=0,
                    controller_quorum_fetch_timeout_ms=GUARD_S * 1000)
    controller = cluster.controller()
    node = next(node for node in cluster.nodes.values() if (node is controller) == is_controller)
    others = [other for other in cluster.nodes.values() if other is not node]
    for topic in "slow", "other":
        cluster.place(topic, ":".join(str(each.id) for each in [node, *others]))
        append(node, topic, acks=-1)
    epoch, begun = metric(node, "kafka_server_raftmetrics_current_epoch"), time.monotonic()

    with hanging(node, "slow", lambda: produce(node, "slow", batch_of(b"x", 0), 7)):
        wait_for(lambda: stalled_seconds(node) > 0, "the stall to show")
        append(node, "other", acks=-1)
        wait_for(lambda: leaders(others[0])["slow"] == others[0].id, "another leader")
        assert time.monotonic() - begun > session_s and "stopping heartbeats" in node.log()
        append(others[0], "slow", acks=-1)
        node.get("/readyz", status=503)
        wait_for(lambda: refuses_metadata(node), "clients to be sent elsewhere")

    cluster.wait_in_sync("slow")
    assert {metric(each, "kafka_server_raftmetrics_current_epoch") for each in cluster.nodes.values()} == {epoch}


@pytest.fixture
def busy(request, tmp_path):
    """A broker whose data loops are late for every pause, and its controller."""
    failures, directory = request.session.testsfailed, str(tmp_path / "loops")
    cluster = OneController(2, environment={**FOUR_LOOPS, **failing_disks(str(tmp_path)), "BUSY_LOOPS": directory},
                            metadata_log_max_record_bytes_between_snapshots=3000, broker_heartbeat_interval_ms=200)
    try:
        cluster.start().place("t", ",".join(["1:2"] * LOOPS), "min.insync.replicas=1")
        append(cluster.nodes[1], "t")
        break_disk(directory, "tardy 40")
        yield cluster, *cluster.nodes.values()
    finally:
        cluster.end(request.session.testsfailed > failures)


def test_a_broker_with_busy_loops_registers_again(busy):
    cluster, node, _ = busy
    cluster.cairn("kafka-cluster", "unregister", "--id", node.id)
    wait_for(lambda: node.log().count("Successfully registered") == 2, "the registration")
    cluster.wait_in_sync("t")


def test_a_broker_with_busy_loops_installs_a_snapshot(busy):
    cluster, node, controller = busy
    node.signal(signal.SIGSTOP)
    wait_for(lambda: leaders(controller)["t"] == controller.id, "the broker to be fenced")
    for topic in "abc":
        written = controller.log().count("wrote a metadata snapshot")
        cluster.place(topic, ",".join("2" * 100))
        wait_for(lambda written=written: controller.log().count("wrote a metadata snapshot") > written, "a snapshot")
    node.signal(signal.SIGCONT)
    wait_for(lambda: "loaded a metadata snapshot fetched" in node.log(), "the snapshot to be installed")
    cluster.wait_in_sync("t")
