"""A mock of S3 that delays, holds and counts the downloads of segments, and a topic of small segments in it."""
import contextlib
import threading
import time
from collections.abc import Container, Iterator
from typing import NamedTuple

from support.clients import Writer
from support.cluster import GUARD_S, PATIENT, Cluster, wait_for
from support.mirror_tools import ask_leader
from support.s3_mock import QUICK, S3, S3Handler, S3Mock, isolated
from support.tiered_tools import LOCAL


class Download(NamedTuple):
    base: int  # The segment's base offset.
    ending: str
    size: int


class SlowHandler(S3Handler):
    def get(self, key: str, query: dict, body: bytes) -> tuple:
        response = super().get(key, query, body)
        name, _, ending = key.rpartition("/")[2].partition(".")
        if ending in ("log", "index"):
            self.server.delay(Download(int(name[:20]), ending, len(response[1])))
        return response


class SlowS3(S3Mock):
    def __init__(self) -> None:
        super().__init__()
        self.RequestHandlerClass = SlowHandler
        self.page_size, self.latency_s = 1000, 0.0
        self.changed = threading.Condition()
        self.held_bases: Container[int] = ()
        self.running: list[Download] = []
        self.reset_counts()

    def reset_counts(self) -> None:
        self.downloads: list[Download] = []
        self.overlap = 0  # The most downloads that have run at the same time.

    def delay(self, download: Download) -> None:
        with self.changed:
            self.downloads.append(download)
            self.running.append(download)
            self.overlap = max(self.overlap, len(self.running))

        time.sleep(self.latency_s)
        with self.changed:
            self.changed.wait_for(lambda: download.base not in self.held_bases)
            self.running.remove(download)

    @contextlib.contextmanager
    def holding(self, bases: Container[int]) -> Iterator[None]:
        """Downloads of the segments with these base offsets get no response meanwhile."""
        self.held_bases = bases
        try:
            yield
        finally:
            with self.changed:
                self.held_bases = ()
                self.changed.notify_all()

    def held(self) -> list[Download]:
        with self.changed:
            return [download for download in self.running if download.base in self.held_bases]

    def connect(self, cluster: Cluster) -> None:
        """Makes this the store of a cluster that has not started. Each batch becomes a remote segment."""
        cluster.environment.update(isolated(cluster.directory))
        cluster.settings.update({**self.settings(), **QUICK, "remote.log.segment.bytes": 128, S3 + "timeout.ms": GUARD_S * 1000})
        cluster.settings.update({name.replace("_", "."): value for name, value in PATIENT.items()})


def write_segments(cluster: Cluster, topic: str, count: int, size: int) -> list[tuple[int, bytes]]:
    """Creates a topic with so many remote segments of one record, and no local records. Returns offsets and values."""
    cluster.create(topic)
    writer = Writer(cluster, topic, batch_num_messages=1)
    writer.producer.list_topics(topic, GUARD_S)
    for number in range(count):
        writer.write(f"{number:0{size}d}")
    records = [(offset, value) for _, offset, value in writer.finish()]

    cluster.cairn("config", "set", "remote.storage.enable=true", "local.retention.ms=1", "--topic", topic)
    wait_for(lambda: ask_leader(cluster, "list_offsets", 11, topic, 0, {"replica_id": -1}, timestamp=LOCAL)["offset"] == count,
             "the upload of " + topic)
    return records
