"""What readers get of the batches that compaction has left without records."""
import pathlib
import random
import struct

import pytest
from support.clients import kcat, lines_of
from support.cluster import GUARD_S, PATIENT, wait_for
from support.histories import CONTROL, SETTINGS, TRANSACTIONAL, History, batch, is_empty_marker
from support.mirror_tools import ask_leader, header, split, stored
from support.schemas import call
from support.share_client import ACCEPT, ShareConsumer, set_group
from support.tiered_tools import TieredCluster

CORRUPT_MESSAGE = 2
RECORD, EMPTY = batch(((b"k", b"v"),)), batch((), (7, 0, 0))
MARKER = batch((), (8, 0, -1), TRANSACTIONAL | CONTROL)
STRIDE = 3  # From one planted batch's offset to the next.


@pytest.fixture
def cluster_class():
    return TieredCluster


def plant(cluster, segments):
    """Gives node 1 a topic with these lists of batches. Returns the offsets of the records, and the end offset."""
    node = cluster.nodes[1]
    cluster.place("t", "1", "retention.ms=-1")
    cluster.cairn("topic", "offsets", "t")
    assert node.stop() == 0
    directory = pathlib.Path(node.disks[0], "t-0")
    for path in directory.glob("0*"):
        path.unlink()

    offsets, end = [], 0
    for batches in [*segments, []]:
        with open(directory / f"{end:020}.log", "wb") as file:
            for data in batches:
                end += STRIDE
                file.write(struct.pack(">q", end - 1) + data[8:])
                offsets += [end - 1] * header(data).count
    (directory / "leader-epoch-checkpoint").write_text("0\n1\n0 0\n")
    node.start()
    cluster.wait_ready()
    return offsets, end


def random_segments(seed):
    """With a long row of segments without records, and a tail without records."""
    draws = random.Random(seed)
    weights = [draws.choice([0, 0, 1, 4]) for _ in range(12)] + [0] * 20 + [4, 0, 0]
    segments = [draws.choices([RECORD, EMPTY, MARKER], [weight, 3, 1], k=draws.randint(1, 12)) for weight in weights]
    return [*segments, [MARKER if seed % 2 else EMPTY]]


def fetch(node, offset, max_bytes=1 << 20, isolation=0):
    topics = [{"topic": "t", "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": max_bytes}]}]
    response = call(node, "fetch", 11, topics=topics, isolation_level=isolation, min_bytes=1, max_wait_ms=GUARD_S * 2000)
    return response["topics"][0]["partitions"][0]


def walk(node, offset, end, max_bytes=1 << 20, isolation=0):
    """The offsets of the batches with records. It checks each response on the way to `end`."""
    found = []
    while offset < end:
        batches = wait_for(lambda offset=offset: split(fetch(node, offset, max_bytes, isolation)["records"] or b""), "batches")
        assert header(batches[0]).count or header(batches[0]).next_offset == end
        assert not any(map(is_empty_marker, batches))
        found += [header(one).offset for one in batches if header(one).count]
        offset = header(batches[-1]).next_offset
    assert offset == end
    return found


def check_fetches(node, offsets, end):
    for max_bytes, isolation, start in (1, 0, 0), (200, 1, 0), (1 << 20, 1, 0), (1 << 20, 0, end // 2), (1, 1, end - 1):
        assert walk(node, start, end, max_bytes, isolation) == [offset for offset in offsets if offset >= start]


def check_readers(cluster, offsets, end):
    check_fetches(cluster.nodes[1], offsets, end)
    assert list(map(int, lines_of(cluster, "t", "%o", check_crcs="true", fetch_wait_max_ms=10))) == offsets
    assert list(map(int, cluster.cairn("consume", "t", "--until-end", "--format", "%o\n").split())) == offsets

    set_group(cluster, share_auto_offset_reset="earliest")
    consumer = ShareConsumer(cluster, "t")
    for offset in offsets:
        assert consumer.acquire(1) == [offset]
        consumer.acknowledge({offset: ACCEPT})
    consumer.close()


@pytest.mark.parametrize("seed", [1, 2])
def test_consumers_skip_what_a_follower_copies(clusters, seed):
    cluster = clusters(nodes=2, **SETTINGS)
    offsets, end = plant(cluster, random_segments(seed))
    check_readers(cluster, offsets, end)

    cluster.move("t", 1, 2)
    wait_for(lambda: fetch(cluster.nodes[2], 0)["high_watermark"] == end, "the follower")
    assert stored(cluster.nodes[2], "t") == stored(cluster.nodes[1], "t")
    check_fetches(cluster.nodes[2], offsets, end)


@pytest.mark.parametrize("checked", ["old", "none"])
def test_empty_markers_are_found_after_a_restart(clusters, checked):
    cluster = clusters(nodes=1, log_scrub_on_read=checked, log_cleaner_enable="false", **SETTINGS)
    offsets, end = plant(cluster, [[RECORD] * 200 + [MARKER] + [RECORD] * 200])
    cluster.configure("t", cleanup_policy="compact")
    assert walk(cluster.nodes[1], 0, end) == offsets
    cluster.restart()
    assert walk(cluster.nodes[1], 0, end) == offsets

    sent = [line for line in cluster.nodes[1].get("/metrics").splitlines() if "metrics_bytesout" in line and 'topic="t"' in line]
    assert [int(line.split()[-1]) for line in sent] == [400 * len(RECORD)]


def test_an_empty_data_batch_at_the_end_is_sent_as_it_is_stored(clusters):
    cluster = clusters(nodes=1, **SETTINGS)
    _, end = plant(cluster, [[RECORD, EMPTY]])
    assert fetch(cluster.nodes[1], end - 1)["records"] == stored(cluster.nodes[1], "t")[-1]


def test_remote_segments(clusters):
    cluster = clusters(nodes=1, **SETTINGS)
    offsets, end = plant(cluster, random_segments(3))
    cluster.configure("t", remote_storage_enable="true", local_retention_ms=1)
    cluster.wait_offloaded("t", end)
    check_readers(cluster, offsets, end)


def test_a_run_that_takes_several_reads(clusters):
    cluster = clusters(nodes=1, **SETTINGS)
    check_readers(cluster, *plant(cluster, [[RECORD] + [EMPTY] * 15_000 + [RECORD] + [MARKER] * 15_000]))


def test_a_mirror_reaches_the_end(clusters):
    source, copy = clusters(nodes=1, **SETTINGS), clusters(nodes=1, **SETTINGS)
    offsets, end = plant(source, random_segments(5))
    copy.cairn("mirror", "create", "m", "--source", source.bootstrap, "--topics", "t")
    wait_for(lambda: ask_leader(copy, "list_offsets", 5, "t", request={"replica_id": -1}, timestamp=-1)["offset"] == end, "the copy")
    check_fetches(copy.nodes[1], offsets, end)
    copy.cairn("mirror", "verify", "m")

    copy.restart()
    kcat(source, "-P", "-t", "t", text="later\n")
    assert walk(copy.nodes[1], end, end + 1) == [end]


@pytest.mark.parametrize("at", [7, 26], ids=["base offset", "last offset delta"])
def test_a_corrupt_empty_batch_hides_no_records(clusters, at):
    cluster = clusters(nodes=1, **SETTINGS)
    offsets, end = plant(cluster, [[EMPTY] * 3 + [RECORD] * 30])
    node = cluster.nodes[1]
    assert walk(node, 0, end) == offsets

    with open(pathlib.Path(node.disks[0], "t-0", f"{0:020}.log"), "r+b") as file:
        file.seek(2 * len(EMPTY) + at)
        file.write(bytes([40]))
    answer = fetch(node, 0)
    assert (answer["error_code"], answer["records"]) == (CORRUPT_MESSAGE, b"")


@pytest.mark.parametrize("seed", [1, 2])
def test_the_cleaner_leaves_no_empty_marker(clusters, seed):
    cluster = clusters(nodes=2, **SETTINGS, **PATIENT)
    history = History(cluster, "t", seed, segment_bytes=4000)
    for steps in 150, 20, 0, 0:
        history.run(steps)
        history.compact()
        for node in cluster.nodes.values():
            assert not any(map(is_empty_marker, wait_for(lambda node=node: stored(node, "t"), "the segments")))
        rows = [line.split() for line in lines_of(cluster, "t", "%o %k %s", fetch_wait_max_ms=10)]
        assert [(int(row[0]), *row[1:]) for row in rows if len(row) == 3] == history.expected(committed=True)
