"""Tiered partitions go on after remote objects or local logs are lost, and free their disks without the store."""
import json
import pathlib
import re
import shutil
import subprocess
import time

import pytest
from support.clients import Writer, delete_records
from support.cluster import CAIRN, GUARD_S, wait_for
from support.mirror_tools import ask_leader, header, offsets, stored
from support.tiered_tools import EARLIEST, LATEST, PENDING, STORAGE_ERROR, base_of, remote_metrics, shared

HOUR_MS = 3600000
OFFSET_NOT_AVAILABLE = 78


@pytest.fixture
def cluster(request):
    yield from shared(request, **{"num.io.threads": 4, "remote.log.index.page.segments": 3})


@pytest.fixture
def trio(request):
    yield from shared(request, nodes=3, **{"num.io.threads": 4})


def now_ms():
    return int(time.time() * 1000)


def gauge(cluster, name):
    return int(re.search(rf"^cairn_remote_{name}_partitions (\d+)$", cluster.nodes[1].get("/metrics"), re.M)[1])


def offloaded(cluster, topic, count=600, **how):
    cluster.tiered(topic, local_retention_ms=1)
    writer = cluster.fill(topic, count, **how)
    cluster.wait_offloaded(topic, count)
    return writer


def test_a_lost_newest_index_hides_only_its_segment_and_may_come_back(cluster):
    writer = offloaded(cluster, "t")
    *older, newest = cluster.objects("t", "index")
    content = newest.read_bytes()
    newest.unlink()
    cluster.restart()
    writer.acknowledged += cluster.fill("t", 600).acknowledged
    cluster.wait_offloaded("t", 1200)
    for base in [*map(base_of, older), 600]:
        assert header(cluster.fetch("t", base)["records"]).offset == base
    assert cluster.fetch("t", base_of(newest))["error_code"] == STORAGE_ERROR
    assert cluster.offset("t", 0) == cluster.offset("t", EARLIEST) == 0

    wait_for(lambda: gauge(cluster, "lost_segment") == 1, "the loss to show")
    newest.write_bytes(content)
    wait_for(lambda: gauge(cluster, "lost_segment") == 0, "the index to be found again")
    cluster.check_complete("t", writer)


def test_retention_passes_lost_indexes_and_keeps_what_has_not_expired(cluster):
    limits = {"time": {"retention_ms": HOUR_MS}, "size": {}}
    for topic in limits:
        offloaded(cluster, topic, first_ms=now_ms() - 2 * HOUR_MS)
        old = cluster.objects(topic, "index")
        cluster.fill(topic)
        cluster.wait_offloaded(topic, 900)
        old[1].unlink()
        old[2].unlink()
        old[5].write_bytes(bytes(old[5].stat().st_size))
    limits["size"]["retention_bytes"] = sum(path.stat().st_size for path in cluster.objects("size") if base_of(path) >= 600)
    for topic, limit in limits.items():
        cluster.configure(topic, **limit)
    for topic in limits:
        wait_for(lambda topic=topic: base_of(cluster.objects(topic, "*")[0]) == 600, "the old objects to go")
        assert [offset for offset, _ in cluster.records(topic)] == list(range(600, 900))


def test_the_cure_that_doctor_gives_for_a_lost_segment_works(cluster):
    offloaded(cluster, "t")
    lost, following = cluster.objects("t")[2:4]
    lost.unlink()
    assert cluster.fetch("t", base_of(lost))["error_code"] == STORAGE_ERROR
    cure = wait_for(lambda: re.search(r'\{"partitions".*\}', cluster.run("doctor").stdout), "the finding")[0]
    assert json.loads(cure)["partitions"] == [{"topic": "t", "partition": 0, "offset": base_of(following)}]
    plan = pathlib.Path(cluster.directory, "cure.json")
    plan.write_text(cure)
    cluster.cairn("kafka-delete-records", "--offset-json-file", plan)
    assert "remote" not in cluster.run("doctor").stdout and gauge(cluster, "lost_segment") == 0
    assert [offset for offset, _ in cluster.records("t")] == list(range(base_of(following), 600))


def test_consume_says_why_it_waits_for_a_lost_segment(cluster):
    offloaded(cluster, "t")
    cluster.objects("t")[0].unlink()
    command = ["timeout", str(GUARD_S), CAIRN, "consume", "t", "--until-end", "--bootstrap-server", cluster.bootstrap]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as consumer:
        said = consumer.stderr.readline()
        consumer.terminate()
    assert "t-0: the broker cannot read offset 0" in said


def test_an_index_that_cannot_be_read_is_stuck_and_not_lost(cluster):
    """Reading a directory is an I/O error."""
    offloaded(cluster, "t", first_ms=now_ms() - 2 * HOUR_MS)
    newest = cluster.objects("t", "index")[-1]
    content = newest.read_bytes()
    newest.unlink()
    newest.mkdir()
    cluster.restart()
    cluster.fill("t", 10)
    cluster.configure("t", retention_ms=HOUR_MS)
    wait_for(lambda: gauge(cluster, "upload_stuck") == gauge(cluster, "retention_stuck") == 1, "both to show")
    report = cluster.run("doctor").stdout
    assert "uploads to the remote store are stuck: partition t-0" in report and "retention in the remote store is stuck" in report
    assert (gauge(cluster, "lost_segment"), cluster.offset("t", EARLIEST), cluster.offset("t", PENDING)) == (0, 0, 600)

    newest.rmdir()
    newest.write_bytes(content)
    cluster.wait_uploaded("t")
    wait_for(lambda: cluster.offset("t", EARLIEST) == 600, "retention")
    assert gauge(cluster, "upload_stuck") == gauge(cluster, "retention_stuck") == 0


def test_deleted_and_expired_records_leave_the_disk_without_the_store(cluster):
    node, old_ms = cluster.nodes[1], now_ms() - 2 * HOUR_MS
    topics = {"kept": now_ms(), "deleted": old_ms, "time": old_ms, "size": old_ms}
    for topic, first_ms in topics.items():
        offloaded(cluster, topic, 200, first_ms=first_ms)
    with cluster.store_gone():
        for topic in topics:
            cluster.fill(topic, first_ms=old_ms)
        cluster.configure("kept", retention_ms=HOUR_MS)
        cluster.configure("time", retention_ms=HOUR_MS)
        cluster.configure("size", retention_bytes=10000)
        assert delete_records(node, "deleted", -1) == (0, 500)
        wait_for(lambda: stored(node, "deleted") == stored(node, "time") == [], "empty logs")
        wait_for(lambda: 10000 <= sum(map(len, stored(node, "size") or ())) < 20000, "a short log")
        assert (cluster.offset("time", EARLIEST), cluster.offset("kept", EARLIEST)) == (500, 0)
    assert len(cluster.records("kept")) == 500
    wait_for(lambda: not cluster.objects("time", "*") + cluster.objects("deleted", "*"), "the objects to go")


def test_future_timestamps_keep_records_in_the_store_and_not_on_the_disk(cluster):
    writer = offloaded(cluster, "t", first_ms=now_ms() + HOUR_MS // 2)
    cluster.configure("t", retention_ms=1)
    cluster.wait_passes()
    cluster.check_complete("t", writer)


def test_partitions_take_turns_under_the_copy_quota(cluster):
    topics = ["a", "b", "c"]
    cluster.cairn("config", "set", "remote.log.manager.copy.max.bytes.per.second=1", "--all-brokers")
    for topic in topics:
        cluster.tiered(topic)
        cluster.fill(topic, 1500)
    cluster.cairn("config", "set", "remote.log.manager.copy.max.bytes.per.second=30000", "--all-brokers")
    wait_for(lambda: all(remote_metrics(cluster.nodes[1], topic)["remotelogmetadatacount"] >= 3 for topic in topics), "uploads")
    order = [topic for _, topic in sorted((path.stat().st_mtime_ns, topic) for topic in topics for path in cluster.objects(topic))]
    assert set(order[:7]) == set(topics)


def test_an_epoch_that_ended_in_the_store_keeps_its_end_offset(cluster):
    """A later offset would hide from a consumer that an unclean election has replaced what it read."""
    def end_of(epoch):
        answer = ask_leader(cluster, "offset_for_leader_epoch", 3, "t", request={"replica_id": -1}, leader_epoch=epoch)
        assert answer["error_code"] in (0, OFFSET_NOT_AVAILABLE)
        return answer["error_code"] == 0 and (answer["leader_epoch"], answer["end_offset"])

    offloaded(cluster, "t", 300)
    ends = []
    for end in (300, 600, 900):
        ends.append((cluster.list_offset("t", LATEST)["leader_epoch"], end))
        cluster.restart()
        cluster.fill("t", 300)
        cluster.wait_offloaded("t", end + 300)

    for epoch, end in ends:
        assert wait_for(lambda epoch=epoch: end_of(epoch), "the search in the store") == (epoch, end)


def begin_transaction(cluster, topic, name):
    writer = Writer(cluster, topic, transactional_id=f"{topic}-{name}", transaction_timeout_ms=GUARD_S * 4000)
    writer.producer.init_transactions(GUARD_S)
    writer.producer.list_topics(topic, GUARD_S)
    writer.producer.begin_transaction()
    writer.write(name)
    writer.finish()
    return writer.producer


@pytest.mark.parametrize("loss", ["disk", "tail", "index"])
def test_uploaded_transactions_get_their_lost_markers_again(trio, loss):
    """An open transaction keeps the markers of two earlier ones out of the store."""
    node = trio.nodes[3]
    trio.place("t", "3", "remote.storage.enable=true", "min.insync.replicas=1")
    committed, aborted, _open = (begin_transaction(trio, "t", name) for name in ("committed", "aborted", "open"))
    committed.commit_transaction(GUARD_S)
    aborted.abort_transaction(GUARD_S)
    wait_for(lambda: trio.offset("t", PENDING) == 2, "the upload")
    assert node.stop() == 0
    home = pathlib.Path(node.disks[0], "t-0")
    if loss == "tail":
        (home / f"{0:020d}.log").write_bytes(b"".join(stored(node, "t")[:2]))
    else:
        shutil.rmtree(home)
    if loss == "index":
        trio.objects("t", "index")[-1].unlink()
    node.start()
    trio.wait_ready()
    wait_for(lambda: "Success" in trio.run("kafka-leader-election", "--election-type", "unclean", "--topic", "t", "--partition", 0).stdout,
             "the unclean election")

    (_, offset, value), = trio.fill("t", 1).acknowledged
    trio.wait_uploaded("t")
    assert offsets(trio, "t", isolation_level=1) == (0, trio.offset("t", LATEST))
    if loss == "index":
        assert offset == 2 and delete_records(node, "t", 2) == (0, 2)
    else:
        assert trio.records("t", isolation_level="read_committed") == [(0, b"committed"), (4, value)]
