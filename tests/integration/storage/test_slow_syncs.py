"""Durable writes on a disk whose syncs are slow or fail. The metadata is on that disk too, as by default."""
import contextlib
import os
import threading
import time

import pytest

from support import metrics
from support.bad_disk import break_disk, failing_disks, mend_disk, used_bytes
from support.clients import Writer, produce, read_all
from support.cluster import PATIENT, wait_for
from support.raw_requests import batch_of

LAG_MS = 8000
SLOW = "tardy 1100"


@pytest.fixture
def start(clusters, tmp_path):
    """Yields a cluster in which broker 1 leads topic t, and every log directory has its journal."""
    def begin(**settings):
        cluster = clusters(environment=failing_disks(str(tmp_path)), num_io_threads=3, **settings)
        cluster.place("t", ":".join(map(str, cluster.nodes)))

        def have_journals():
            write(cluster, b"first")
            return all(value(node, "cairn_log_journal_writes_total") for node in cluster.nodes.values())

        wait_for(have_journals, "the journals")
        return cluster
    return begin


def value(node, name, **labels):
    return metrics.total(metrics.parse(node.get("/metrics")), name, **labels)


def write(cluster, record, topic="t"):
    writer = Writer(cluster, topic)
    writer.write(record)
    writer.finish()


def check_kept(cluster, topic, writer):
    acknowledged = [(offset, record) for _, offset, record in writer.finish()]
    assert [found for found in read_all(cluster, topic)[0] if found[1] != b"first"] == acknowledged


@contextlib.contextmanager
def writing(cluster):
    writer, enough = Writer(cluster, "t"), threading.Event()

    def run():
        while not enough.wait(0.05):
            writer.write(b"%d" % time.monotonic_ns())

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield writer
    finally:
        enough.set()
        thread.join()
    check_kept(cluster, "t", writer)


def topic_on_second_disk(cluster):
    """Broker 1 has its metadata on the first disk, and would exit without it."""
    node, disk = cluster.nodes[1], cluster.nodes[1].disks[1]
    cluster.place("u", ":".join(map(str, cluster.nodes)))
    topic = "t" if os.path.isdir(disk + "/t-0") else "u"
    wait_for(lambda: write(cluster, b"first", topic) or value(node, "cairn_log_journal_writes_total", path=disk), "its journal")
    return topic


def isr(cluster):
    return set(cluster.partition("t")["isr"])


def count(cluster, text):
    return sum(node.log().count(text) for node in cluster.nodes.values())


def changes(cluster):
    epochs = [value(node, "kafka_server_raftmetrics_current_epoch") for node in cluster.nodes.values()]
    return epochs, count(cluster, "Fencing broker"), count(cluster, "Shrinking ISR"), cluster.partition("t")


def test_a_sole_replica_answers_acks_1_at_once_and_a_reader_to_the_end_gets_the_record(start):
    cluster = start(nodes=1)
    node = cluster.nodes[1]
    break_disk(node.disks[0], "tardy 400")

    writes = value(node, "cairn_log_journal_writes_total")
    assert produce(node, "t", batch_of(b"last", 0), 7, 1) == 0
    assert value(node, "cairn_log_journal_writes_total") == writes
    assert cluster.cairn("consume", "t", "--until-end").splitlines()[-1] == "last"


@pytest.mark.parametrize("is_controller", [True, False])
def test_slow_syncs_cause_no_election(start, is_controller):
    cluster = start()
    controller = cluster.controller()
    others = [node for node in cluster.nodes.values() if node is not controller]
    before = changes(cluster)

    with writing(cluster):
        for delay_ms in (4000, 200):
            for node in [controller] if is_controller else others:
                break_disk(node.disks[0], "tardy %d" % delay_ms)
            cluster.cairn("config", "set", "retention.ms=%d" % time.time_ns(), "--topic", "t")
            time.sleep(delay_ms / 1000 + 1)
    assert changes(cluster) == before


@pytest.mark.parametrize("slow_id", [1, 2], ids=["leader", "follower"])
def test_a_disk_that_stays_slow_leaves_the_isr_until_it_recovers(start, slow_id):
    cluster = start(replica_lag_time_max_ms=LAG_MS)
    slow, others = cluster.nodes[slow_id], set(cluster.nodes) - {slow_id}

    with writing(cluster) as writer:
        break_disk(slow.disks[0], SLOW)
        wait_for(lambda: isr(cluster) == others, "the slow replica to leave")
        assert "syncs stay slow" in slow.log()
        acknowledged = len(writer.acknowledged)
        wait_for(lambda: len(writer.acknowledged) > acknowledged + 60, "writes to go on")

    # It now catches up with an idle partition, which is no reason to come back.
    time.sleep(3)
    assert count(cluster, "Expanding ISR") == 0
    mend_disk(slow.disks[0])
    cluster.wait_in_sync("t")
    assert count(cluster, "Fencing broker") == 0


@pytest.mark.parametrize("slow_ids, min_isr", [((1, 2, 3), 1), ((1, 2), 2)])
def test_slow_disks_stay_without_enough_faster_ones(start, slow_ids, min_isr):
    cluster = start(replica_lag_time_max_ms=LAG_MS, min_insync_replicas=min_isr)
    before = changes(cluster)

    with writing(cluster):
        for number in slow_ids:
            break_disk(cluster.nodes[number].disks[0], SLOW)
        wait_for(lambda: count(cluster, "syncs stay slow") == len(slow_ids), "the disks to be slow")
        time.sleep(4)
    assert changes(cluster) == before


def test_followers_that_lag_stay_while_all_disks_are_slow(start):
    cluster = start(replica_lag_time_max_ms=LAG_MS, replica_fetch_max_bytes=1000)
    before, writer = changes(cluster), Writer(cluster, "t", enable_idempotence=False, acks=1, batch_num_messages=1)
    for node in cluster.nodes.values():
        break_disk(node.disks[0], SLOW)

    # A follower gets one of these for each sync.
    for _ in range(12):
        writer.write(b"x" * 1000)
    writer.finish()
    write(cluster, b"last")
    assert changes(cluster) == before


@pytest.mark.parametrize("fault", ["journal", "all-files"])
def test_a_failed_sync_fails_the_log_directory_for_good(start, fault):
    cluster = start(disks=2, log_journal_bytes=1 << 20, **PATIENT)
    leader = cluster.nodes[1]
    topic = topic_on_second_disk(cluster)
    writer = Writer(cluster, topic)

    def has_failed():
        writer.write(b"x" * 50000)
        writer.finish()
        return value(leader, "kafka_log_logmanager_offlinelogdirectorycount")

    break_disk(leader.disks[1], fault)
    wait_for(has_failed, "the log directory to fail")
    mend_disk(leader.disks[1])
    assert has_failed()
    assert set(cluster.partition(topic)["isr"]) == {2, 3}
    check_kept(cluster, topic, writer)


def test_a_record_whose_journal_write_fails_is_not_acknowledged(start):
    cluster = start(nodes=1, disks=2, **PATIENT)
    writer = Writer(cluster, topic_on_second_disk(cluster), message_timeout_ms=2000)
    break_disk(cluster.nodes[1].disks[1], "journal")
    writer.write(b"x")
    writer.producer.flush()
    assert writer.failed and not writer.acknowledged


def test_a_journal_without_room_does_not_fail_the_log_directory(start):
    cluster = start(nodes=1, **PATIENT)
    node, writer = cluster.nodes[1], Writer(cluster, "t")

    # The records fit, and the journal's next megabyte does not.
    with open(node.disks[0] + "/filler", "wb") as filler:
        filler.write(b"x" * (2**20 - used_bytes(node.disks[0]) % 2**20 + 2**19))
    break_disk(node.disks[0], "quota %d" % (used_bytes(node.disks[0]) // 2**20 + 1))

    def is_full():
        if writer.producer.flush(0.1) == 0:
            writer.write(b"x")
        return "a disk is full" in node.log()

    wait_for(is_full, "the disk to be full")
    mend_disk(node.disks[0])
    check_kept(cluster, "t", writer)

    writes = value(node, "cairn_log_journal_writes_total")
    wait_for(lambda: write(cluster, b"last") or value(node, "cairn_log_journal_writes_total") > writes, "the journal")
    assert value(node, "kafka_log_logmanager_offlinelogdirectorycount") == 0


def test_metrics_and_doctor_show_a_slow_disk(start):
    cluster = start(nodes=1, **PATIENT)
    node = cluster.nodes[1]
    disk = node.disks[0]
    assert value(node, "cairn_log_journal_written_bytes_total", path=disk) >= 4096

    break_disk(disk, "tardy 2000")
    write(cluster, b"first")
    break_disk(disk, "tardy 10")
    assert value(node, "cairn_log_slow_flushes_total") >= 1
    assert value(node, "cairn_log_sync_seconds_sum", path=disk) >= 2

    with writing(cluster):
        time.sleep(2)
        assert "is slow" not in cluster.run("doctor").stdout
        break_disk(disk, "tardy 200")
        wait_for(lambda: "is slow" in cluster.run("doctor").stdout, "the finding")
        report = " ".join(cluster.run("doctor").stdout.split())

    assert "log directory %s on broker 1 is slow: recent syncs took " % disk in report
    assert "write.caching=true" in report
    assert value(node, "cairn_log_sync_seconds", path=disk, quantile="0.95") >= 0.17
