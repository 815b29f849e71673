"""A tiered topic on one node whose store is gone, hangs or returns wrong bytes, or whose local segments are damaged."""
import os
import pathlib
import subprocess

import pytest
from support.clients import delete_records
from support.cluster import GUARD_S, wait_for
from support.mirror_tools import header
from support.schemas import call
from support.tiered_tools import EARLIEST, LOCAL, OUT_OF_RANGE, STORAGE_ERROR, TIMED_OUT, base_of, remote_metrics, shared


@pytest.fixture(scope="module")
def cluster(request):
    yield from shared(request)


def flipped(data):
    middle = len(data) // 2
    return data[:middle] + bytes([data[middle] ^ 1]) + data[middle + 1:]


def fetch_both(cluster, old, live):
    """One fetch for offset 0 of two topics; yields both answers."""
    topics = [{"topic": topic, "partitions": [{"partition_max_bytes": 1 << 20}]} for topic in (old, live)]
    response = call(cluster.nodes[1], "fetch", 11, max_wait_ms=GUARD_S * 2000, min_bytes=1, topics=topics)
    answers = {topic["topic"]: topic["partitions"][0] for topic in response["topics"]}
    return answers[old], answers[live]


@pytest.mark.parametrize("ending", ["log", "index"])
@pytest.mark.parametrize("fault", ["flipped", "cut", "missing"])
def test_a_bad_object_is_a_retriable_error_until_it_is_back(cluster, fault, ending):
    topic = f"{fault}-{ending}"
    cluster.tiered(topic)
    writer = cluster.fill(topic)
    cluster.wait_offloaded(topic)
    path = cluster.objects(topic, ending)[0]
    good = path.read_bytes()
    if fault == "missing":
        path.unlink()
    else:
        path.write_bytes(good[:20] if fault == "cut" else flipped(good[:100]) + good[100:])
    answer = cluster.fetch(topic, 0)
    assert (answer["error_code"], answer["records"]) == (STORAGE_ERROR, b"")
    assert cluster.list_offset(topic, 0)["error_code"] == STORAGE_ERROR
    assert cluster.offset(topic, EARLIEST) == 0 and remote_metrics(cluster.nodes[1], topic)["remotefetcherrors_total"] == 2
    later = base_of(cluster.objects(topic)[2])
    assert header(cluster.fetch(topic, later)["records"]).offset == later
    path.write_bytes(good)
    wait_for(lambda: cluster.fetch(topic, 0)["error_code"] == 0, "the next download")
    cluster.check_complete(topic, writer)


def test_without_the_store_only_readers_of_old_records_wait(cluster):
    node = cluster.nodes[1]
    cluster.tiered("gone")
    cluster.fill("gone")
    cluster.wait_offloaded("gone")
    cluster.tiered("live")
    with cluster.store_gone():
        reader = subprocess.Popen(["kcat", "-b", cluster.bootstrap, "-C", "-q", "-t", "gone", "-o", "0", "-c", "600", "-f", "%o\n",
                                   "-X", "auto.offset.reset=error", "-X", "fetch.error.backoff.ms=20"], stdout=subprocess.PIPE, text=True)
        try:
            wait_for(lambda: remote_metrics(node, "gone")["remotefetcherrors_total"], "the consumer to fail")
            cluster.fill("gone")
            cluster.check_complete("live", cluster.fill("live"))
            old, live = wait_for(lambda: (both := fetch_both(cluster, "gone", "live"))[0]["error_code"] and both, "an error")
            assert (old["error_code"], live["error_code"]) == (STORAGE_ERROR, 0) and live["records"]
            wait_for(lambda: remote_metrics(node, "gone")["remotecopyerrors_total"] > 1, "uploads to fail")
            assert cluster.offset("gone", LOCAL) <= 300 and cluster.offset("live", LOCAL) == 0
            assert remote_metrics(node, "live")["remotecopylagsegments"] >= 3
        except BaseException:
            reader.kill()
            raise
    try:
        assert reader.communicate(timeout=GUARD_S)[0].split() == [str(offset) for offset in range(600)]
    finally:
        reader.kill()
    cluster.wait_offloaded("live")


def test_an_empty_mount_point_is_not_taken_for_the_store(cluster):
    node = cluster.nodes[1]
    cluster.tiered("mounted")
    writer = cluster.fill("mounted")
    cluster.wait_offloaded("mounted")
    assert node.stop() == 0
    with cluster.store_gone():
        cluster.store.mkdir()
        cluster.start().tiered("unmounted")
        later = cluster.fill("unmounted")
        wait_for(lambda: remote_metrics(node, "unmounted")["remotecopyerrors_total"] > 1, "uploads to fail")
        assert "lacks the file cairn~store" in node.log() and cluster.offset("unmounted", LOCAL) == 0
        cluster.store.rmdir()  # Fails unless it is empty.
    cluster.wait_offloaded("unmounted")
    cluster.check_complete("mounted", writer)
    cluster.check_complete("unmounted", later)


def test_a_store_that_hangs_holds_up_nobody_else(cluster):
    """Opening a FIFO blocks until it has a writer."""
    cluster.tiered("hung")
    writer = cluster.fill("hung")
    cluster.wait_offloaded("hung")
    cluster.create("beside")
    cluster.fill("beside", 1)
    path = cluster.objects("hung")[0]
    good = path.rename(pathlib.Path(cluster.directory, "good"))
    os.mkfifo(path)
    try:
        old, live = fetch_both(cluster, "hung", "beside")
        assert (old["error_code"], old["records"]) == (0, b"") and live["records"]
        answer = cluster.list_offset("hung", 0, timeout_ms=100)
        assert (answer["error_code"], answer["offset"]) == (TIMED_OUT, -1)
    finally:
        release = os.open(path, os.O_RDWR)
        good.replace(path)
        os.close(release)
    cluster.check_complete("hung", writer)


def test_delete_records_within_the_store_needs_no_store_and_survives_a_crash(cluster):
    node = cluster.nodes[1]
    cluster.tiered("cut", file_delete_delay_ms=0)
    cluster.fill("cut")
    cluster.wait_offloaded("cut")
    assert delete_records(node, "cut", 5) == (0, 5)
    assert cluster.records("cut")[0][0] == 5
    kept = [path for path in cluster.objects("cut") if base_of(path) <= 155][-1]
    with cluster.store_gone():
        assert delete_records(node, "cut", 155) == (0, 155)
        assert cluster.fetch("cut", 154)["error_code"] == OUT_OF_RANGE
    node.kill()
    cluster.start()
    assert cluster.offset("cut", EARLIEST) == cluster.fetch("cut", 155)["log_start_offset"] == 155
    assert [offset for offset, _ in cluster.records("cut")] == list(range(155, 300))
    wait_for(lambda: cluster.objects("cut")[0] == kept, "the objects before it to go")
    assert delete_records(node, "cut", -1) == (0, 300)
    wait_for(lambda: not cluster.objects("cut", "*"), "all objects to go")
    cluster.fill("cut")
    cluster.wait_offloaded("cut", 500)
    assert [offset for offset, _ in cluster.records("cut")] == list(range(300, 600))


def test_a_damaged_local_segment_is_read_from_the_store(cluster):
    node = cluster.nodes[1]
    cluster.tiered("damaged", local_retention_bytes=-2)
    writer = cluster.fill("damaged")
    cluster.wait_uploaded("damaged")
    assert node.stop() == 0  # Records that this process has just written are sent unchecked.
    segments = sorted(pathlib.Path(node.disks[0], "damaged-0").glob("*.log"))
    segments[1].write_bytes(flipped(segments[1].read_bytes()))
    cluster.start()
    cluster.check_complete("damaged", writer)
    assert cluster.offset("damaged", LOCAL) == base_of(segments[2])
    assert "dropped a corrupt local segment" in node.log()
