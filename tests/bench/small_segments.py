"""A slowly written topic's day in a store with latency, read by this build and by a released one; see tiered.py."""
import os
import statistics
import subprocess
import time
from typing import NamedTuple

from support.clients import kcat
from support.cluster import CAIRN, ROOT, Cluster, Node
from support.slow_s3 import SlowS3, write_segments

BASELINE = "95c57730"
SEGMENTS, RECORD_BYTES, LATENCY_MS = 288, 120, 30


class Result(NamedTuple):
    seconds: float
    requests: int
    overlap: int


class ChosenNode(Node):
    binary = CAIRN

    def command(self, properties: str) -> list[str]:
        return [self.binary, "server", properties]


class ChosenCluster(Cluster):
    node_class = ChosenNode


def baseline_binary() -> str:
    """It is built without optimization, which matters little while it waits for the store."""
    subprocess.run([os.path.join(ROOT, "tests/upgrade.sh"), BASELINE], env={**os.environ, "BUILD_ONLY": "1", "OTHER": "", "SLICE": "1"},
                   check=True)
    return os.path.join(ROOT, "build/released", BASELINE, "build/release/cairn")


def read_cold(cluster: Cluster, s3: SlowS3, records: list[tuple[int, bytes]]) -> Result:
    cluster.nodes[1].stop()
    cluster.start()
    s3.reset_counts()

    begin = time.monotonic()
    lines = kcat(cluster, "-C", "-t", "t", "-p", "0", "-o", "0", "-c", str(SEGMENTS), "-q", "-f", "%o %s\n").splitlines()
    seconds = time.monotonic() - begin

    assert lines == [f"{offset} {value.decode()}" for offset, value in records]
    assert len({download.base for download in s3.downloads if download.ending == "log"}) == SEGMENTS
    return Result(seconds, len(s3.downloads), s3.overlap)


def measure(binary: str, rounds: int) -> Result:
    cluster = ChosenCluster(1)
    cluster.nodes[1].binary = binary
    with SlowS3() as s3:
        try:
            s3.connect(cluster)
            records = write_segments(cluster.start(), "t", SEGMENTS, RECORD_BYTES)
            s3.latency_s = LATENCY_MS / 1000
            return statistics.median_high(read_cold(cluster, s3, records) for _ in range(rounds))
        finally:
            cluster.close()


def compare(rounds: int) -> tuple[Result, Result]:
    """The median rounds of the baseline and of this build, each with its default configs for reading."""
    return measure(baseline_binary(), rounds), measure(CAIRN, rounds)
