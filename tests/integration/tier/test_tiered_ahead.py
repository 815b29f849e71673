"""Reading ahead across remote segments: the downloads overlap, none is repeated, and they keep to the limits."""
import pytest
from support.clients import read_all
from support.cluster import GUARD_S, Cluster, wait_for
from support.mirror_tools import ask_leader, header, split
from support.slow_s3 import SlowS3, write_segments
from support.tiered_tools import STORAGE_ERROR, remote_metrics

SEGMENTS, RECORD_BYTES = 150, 8000
LAST_OF_PAGE = 63  # The index of this segment lists the earlier ones.
THREADS, AHEAD_THREADS, WINDOW_SEGMENTS = 32, 24, 48
LARGE_CACHE, SMALL_CACHE = 32 << 20, 256 << 10


class Topic:
    """Each offset is a remote segment."""

    def __init__(self, cluster, s3):
        self.cluster, self.s3, self.node = cluster, s3, cluster.nodes[1]
        self.records = write_segments(cluster, "t", SEGMENTS, RECORD_BYTES)

    def restart(self, cache_bytes):
        assert self.node.stop() == 0
        self.s3.reset_counts()
        self.node.start(remote_log_reader_cache_bytes=cache_bytes)
        self.cluster.wait_ready()

    def fetch(self, offset):
        return ask_leader(self.cluster, "fetch", 11, "t", 0, {"max_wait_ms": GUARD_S * 500, "min_bytes": 1}, fetch_offset=offset,
                          partition_max_bytes=1 << 20)

    def read(self, offset):
        batch, = split(self.fetch(offset)["records"])
        assert header(batch).offset == offset and self.records[offset][1] in batch
        return len(batch)

    def check_complete(self):
        assert read_all(self.cluster, "t", fetch_wait_max_ms=10)[0] == self.records

    def chunks(self):
        return sorted(download for download in self.s3.downloads if download.ending == "log")

    def chunk_bases(self):
        return [chunk.base for chunk in self.chunks()]


@pytest.fixture(scope="module")
def topic(request):
    cluster, failed = Cluster(1), request.session.testsfailed
    with SlowS3() as s3:
        try:
            s3.connect(cluster)
            yield Topic(cluster.start(), s3)
        finally:
            cluster.end(request.session.testsfailed > failed)


def test_small_segments_are_downloaded_in_parallel_and_once(topic):
    topic.restart(LARGE_CACHE)
    with topic.s3.holding(range(1, LAST_OF_PAGE)):
        wait_for(lambda: topic.read(0) and len(topic.s3.held()) >= AHEAD_THREADS, "parallel downloads")
        topic.read(SEGMENTS - 1)  # Reading ahead leaves threads for other consumers.
        assert sorted(download.base for download in topic.s3.held()) == list(range(1, AHEAD_THREADS + 1))

    # The window stops before the last segment, whose chunk has been read and may have left the cache.
    for offset in range(1, SEGMENTS - 1 - WINDOW_SEGMENTS):
        topic.read(offset)
    assert len(set(topic.chunks())) == len(topic.chunks())
    assert topic.s3.overlap <= THREADS


def test_a_consumer_gets_all_records_with_two_requests_a_segment(topic):
    topic.restart(LARGE_CACHE)
    topic.check_complete()

    assert topic.chunk_bases() == list(range(SEGMENTS))
    assert remote_metrics(topic.node, "t")["remotefetchrequests_total"] == 2 * SEGMENTS


def test_one_fetch_reads_few_segments_ahead_and_more_fill_the_window(topic):
    topic.restart(LARGE_CACHE)
    topic.read(30)
    wait_for(lambda: len(topic.chunks()) >= 6, "the chunks to follow their indexes without another fetch")
    assert topic.chunk_bases() == [*range(30, 35), LAST_OF_PAGE]  # The index of the last one was cached.

    wait_for(lambda: topic.read(30) and len(topic.chunks()) > WINDOW_SEGMENTS, "the window to reach into the next index page")
    for _ in range(5):
        topic.read(30)
    assert topic.chunk_bases() == list(range(30, 31 + WINDOW_SEGMENTS))


def test_unread_chunks_fit_into_half_of_the_cache(topic):
    topic.restart(SMALL_CACHE)
    wait_for(lambda: topic.read(0) and len(topic.chunks()) > 10, "reading ahead")

    for offset in range(SEGMENTS):
        topic.read(offset)
        assert sum(chunk.size for chunk in topic.chunks() if chunk.base > offset) <= SMALL_CACHE // 2


def test_indexes_count_against_the_cache_while_they_are_downloaded(topic):
    topic.restart(SMALL_CACHE)
    positions = 35, 49  # Together their windows have over 100 KB of indexes.
    with topic.s3.holding(set(range(positions[0], LAST_OF_PAGE)) - set(positions)):
        for offset in positions * 10:
            topic.read(offset)
        wait_for(lambda: len(topic.s3.held()) > len(positions), "parallel downloads")
        assert sum(download.size for download in topic.s3.held()) <= SMALL_CACHE // 4

    topic.check_complete()


@pytest.mark.parametrize("ending", [".log", ".index"])
def test_a_lost_object_ahead_fails_only_the_read_of_its_segment(topic, ending):
    topic.restart(LARGE_CACHE)
    key = sorted(key for key in list(topic.s3.objects) if key.endswith(ending))[10]
    lost = topic.s3.objects.pop(key)
    try:
        for offset in range(10):
            topic.read(offset)
        assert topic.fetch(10)["error_code"] == STORAGE_ERROR
        topic.read(11)
    finally:
        topic.s3.objects[key] = lost

    topic.check_complete()
