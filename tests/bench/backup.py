"""make bench W=backup: what the continuous backup costs. Three brokers, replication factor 3, records of 1 KiB.

cost: a producer writes MEGABYTES with acks=all to a new cluster: without a store, and with a backup in a directory, in
SeaweedFS, and in the tests' mock of S3, which verifies CRC-32C.
CPU time is the three processes' own, from the first record until a restore would have the last.

idle: the uploads of a plain and a compacted topic in ten upload intervals without a write.

compacted: the size of a topic's objects against that of its leader's log, while its keys are overwritten in turn.

restore: `cairn restore` on the three nodes, with a fifth of MEGABYTES and with ten times that.

read: the time and the peak memory of `cairn backup read`, with the same two sizes. With MEGABYTES below 200 or so,
the small partitions do not fill the buffer of one download, so that the memory differs.

    ROWS=REGEX       only the parts whose name matches
    PAIRS=3          how often the cost, the restores and the reads are measured; figures are medians
    MEGABYTES=500
"""
import contextlib
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator

from intervals import judge, select_rows
from support.backup_tools import topic_id, wait_for_backup
from support.clients import Writer, describe_dirs
from support.cluster import CAIRN, Cluster, Node, wait_for
from support.restoring import lose, restore
from support.s3_mock import S3Mock
from support.seaweed import Seaweed
from support.tiered_tools import remote_metrics
from tiered import settle
from workloads import QUEUE, Meter, check_stored, load

CPU_PERCENT_MAX, MEMORY_MB_MAX, SIZE_RATIO_MAX, RESTORE_RATIO_MAX = 30, 64, 3, 12
READ_RATIO_MAX, READ_MEMORY_RATIO_MAX = 12, 1.1
PARTITIONS, RECORD_BYTES, INTERVAL_MS, IDLE_INTERVALS = 3, 1024, 2000, 10
BATCHES = {"16 KB": 16384, "1 MB": 1000000}  # The defaults of Java's producer and of librdkafka.
SETTINGS = {"auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false", "log.segment.delete.delay.ms": 0,
            "socket.send.buffer.bytes": -1, "socket.receive.buffer.bytes": -1, "replica.socket.receive.buffer.bytes": -1}

# A partition of 8 GiB at the default configs, with sizes divided by 1,024 and times by 750: 4.8 s are an hour.
KEYS, HOUR_S, COMPACTIONS = 8192, 4.8, 5
SCALED = {"remote.log.upload.interval.ms": 400, "log.cleaner.backoff.ms": 20, "log.segment.bytes": 1 << 20}
# The minutes in which each key is written once, and those of the delete delay.
OVERWRITES = [(120, 60), (15, 60), (15, 15), (15, 5), (15, 0)]

Settings = dict[str, object]
Store = Callable[[], contextlib.AbstractContextManager[Settings]]


def show(what: str, value: str) -> None:
    print(f"{'':9}{what}: {value}", flush=True)


def megabytes() -> float:
    return float(os.environ.get("MEGABYTES") or 500)


def pairs() -> int:
    return int(os.environ.get("PAIRS") or 3)


# ---- clusters and stores ----

@contextlib.contextmanager
def directory_store() -> Iterator[Settings]:
    with tempfile.TemporaryDirectory(prefix="cairn-store-") as path:
        yield {"remote.log.storage.system.enable": "true", "remote.log.storage.url": "file://" + path}


@contextlib.contextmanager
def verifying_store() -> Iterator[Settings]:
    with S3Mock() as s3:
        s3.page_size = 1000
        yield s3.settings()


@contextlib.contextmanager
def both_stores() -> Iterator[dict[str, Store]]:
    with Seaweed() as s3:
        settle(s3)
        yield {"directory": directory_store, "S3": lambda: contextlib.nullcontext(s3.settings(prefix=uuid.uuid4().hex))}


@contextlib.contextmanager
def three_brokers(store: Store | None, **more: object) -> Iterator[Cluster]:
    with contextlib.ExitStack() as stack:
        settings: Settings = dict(SETTINGS)
        if store:
            settings |= {**stack.enter_context(store()), "remote.backup.enable": "true", "remote.log.upload.interval.ms": INTERVAL_MS}
        yield stack.enter_context(contextlib.closing(Cluster(3, **{**settings, **more}))).start()


def objects_of(cluster: Cluster, topic: str) -> Callable[[], dict[str, int]]:
    """Returns a function that lists the sizes of the topic's objects in a directory store."""
    root, name = pathlib.Path(cluster.settings["remote.log.storage.url"].removeprefix("file://")), topic_id(cluster, topic)

    def sizes() -> dict[str, int]:
        while True:
            with contextlib.suppress(FileNotFoundError):  # Then the listing was not of one moment.
                return {str(path): path.stat().st_size for path in root.glob(f"*/*/{name}/*/*")}

    return sizes


def metric_sum(cluster: Cluster, name: str) -> int:
    return sum(remote_metrics(node)[name] for node in cluster.nodes.values())


def local_bytes(node: Node, topic: str, partitions: int = 1) -> int:
    return sum(size for index in range(partitions) for size, _, _ in describe_dirs(node, topic, index).values())


def fill(cluster: Cluster, records: int, batch_bytes: int) -> None:
    load("produce", cluster, "t", records, RECORD_BYTES, 0, acks="all", batch_size=batch_bytes, linger_ms=5,
         enable_idempotence="true", sticky_partitioning_linger_ms=0, **QUEUE)


def records_in(size_mb: float) -> int:
    return int(size_mb * 1e6 / RECORD_BYTES)


# ---- CPU time and memory ----

def measure_cost(store: Store | None, batch_bytes: int) -> dict[str, float]:
    records = records_in(megabytes())
    os.sync()
    with three_brokers(store) as cluster:
        cluster.create("t", PARTITIONS)
        cluster.wait_in_sync("t")
        meter = Meter(cluster)
        fill(cluster, records, batch_bytes)
        if store:
            wait_for_backup(cluster)  # It asks the store, which takes none of the brokers' time.

        figures = {"cpu": meter.used_cpu_s() / (records * RECORD_BYTES / 1e9), "memory": meter.memory_mb("VmHWM")}
        check_stored(cluster, "t", records + 1)
        if store:
            assert metric_sum(cluster, "remotecopybytes_total") >= local_bytes(cluster.nodes[1], "t", PARTITIONS)
            if errors := metric_sum(cluster, "remotecopyerrors_total"):
                show("uploads that failed and were repeated", str(errors))
        return figures


def cost() -> None:
    with both_stores() as stores:
        stores["S3 with CRC-32C"] = verifying_store
        cases: list[tuple[str, Store | None]] = [("none", None), *stores.items()]
        for batch, batch_bytes in BATCHES.items():
            rounds = []
            for number in range(pairs()):
                order = cases[number % len(cases):] + cases[:number % len(cases)]
                rounds.append({name: measure_cost(store, batch_bytes) for name, store in order})

            print(f"batches of {batch}")
            for name, _ in cases:
                times = ", ".join(f"{one[name]['cpu']:.2f}" for one in rounds)
                show(f"store {name}", f"{times} CPU s/GB; peak memory {max(one[name]['memory'] for one in rounds):.0f} MB")
            for name in stores:
                ratio = statistics.median(one[name]["cpu"] / one["none"]["cpu"] for one in rounds)
                judge(f"{name}, added CPU time per GB in %", round(100 * (ratio - 1), 1), most=CPU_PERCENT_MAX)
                added_mb = max(one[name]["memory"] - one["none"]["memory"] for one in rounds)
                judge(f"{name}, added peak memory of a broker in MB, in the worst round", round(added_mb, 1), most=MEMORY_MB_MAX)


# ---- what the store gets ----

class Overwriter:
    """Writes the keys of a new compacted topic in turn."""

    def __init__(self, cluster: Cluster, topic: str) -> None:
        cluster.create(topic, cleanup_policy="compact")
        self.leader, self.topic, self.written = cluster.leader(topic), topic, 0
        self.writer, self.objects = Writer(cluster, topic, linger_ms=5), objects_of(cluster, topic)

    def write_until(self, count: int) -> None:
        for number in range(self.written, count):
            self.writer.write(bytes(RECORD_BYTES), key=str(number % KEYS))
        self.written = max(self.written, count)
        self.writer.acknowledged.clear()

    def finish(self) -> None:
        self.writer.finish()
        del self.writer  # Or it would report the end of the cluster.

    def compactions(self) -> int:
        return int(self.leader.log().count(f'compacted a partition" topic={self.topic} '))

    def size_ratio(self) -> float:
        return sum(self.objects().values()) / local_bytes(self.leader, self.topic)


def idle() -> None:
    interval_s = SCALED["remote.log.upload.interval.ms"] / 1000
    with three_brokers(directory_store, **SCALED) as cluster:
        cluster.create("t", PARTITIONS)
        fill(cluster, KEYS, BATCHES["16 KB"])
        table, plain_objects = Overwriter(cluster, "table"), objects_of(cluster, "t")
        table.write_until(3 * KEYS)
        table.finish()
        wait_for(table.compactions, "a compaction")
        wait_for_backup(cluster)
        time.sleep(3 * HOUR_S)  # The last compaction is uploaded when the delete delay of the one before has passed.

        before, requests = {**plain_objects(), **table.objects()}, metric_sum(cluster, "remotecopyrequests_total")
        assert plain_objects() and table.objects() and requests
        time.sleep(IDLE_INTERVALS * interval_s)
        wait_for_backup(cluster)

        print(f"two idle topics, in {IDLE_INTERVALS} upload intervals")
        judge("uploads", metric_sum(cluster, "remotecopyrequests_total") - requests, most=0)
        judge("new objects", len({**plain_objects(), **table.objects()}.keys() - before.keys()), most=0)


def sample_sizes(table: Overwriter, overwrite_s: float) -> list[float]:
    """From the first compaction on, for at least COMPACTIONS more of them and as many hours."""
    ratios: list[float] = []
    begin = first = time.monotonic()
    while table.compactions() <= COMPACTIONS or time.monotonic() < first + COMPACTIONS * HOUR_S:
        due = int(KEYS * (1 + (time.monotonic() - begin) / overwrite_s))
        table.write_until(min(due, table.written + KEYS // 8))
        if table.compactions():
            ratios.append(table.size_ratio())
        else:
            first = time.monotonic()
        time.sleep(0.02)

    table.finish()
    hours = (time.monotonic() - begin) / HOUR_S / (table.written / KEYS - 1)
    print(f"a compacted topic that is overwritten in {60 * hours:.0f} minutes: {len(ratios)} samples, {table.compactions()} compactions")
    return ratios


def compacted() -> None:
    for minutes, delay_minutes in OVERWRITES:
        delay_ms = round(1000 * HOUR_S * delay_minutes / 60)
        with three_brokers(directory_store, **SCALED, remote_backup_delete_delay_ms=delay_ms) as cluster:
            ratios = sample_sizes(Overwriter(cluster, "table"), HOUR_S * minutes / 60)
            wait_for_backup(cluster)

        show("delete delay", f"{delay_minutes} minutes")
        judge("objects against the local size, median", statistics.median(ratios), most=SIZE_RATIO_MAX)
        judge("objects against the local size, peak", max(ratios), most=SIZE_RATIO_MAX)


# ---- restoring ----

def lost_clusters(stack: contextlib.ExitStack, store: Store) -> dict[int, Cluster]:
    """Two clusters of which only the backup is left, by their number of records."""
    small, clusters = records_in(megabytes() / 5), {}
    for records in small, 10 * small:
        cluster = clusters[records] = stack.enter_context(three_brokers(store))
        cluster.create("t", PARTITIONS)
        fill(cluster, records, BATCHES["1 MB"])
        wait_for_backup(cluster)
        lose(cluster)
    return clusters


def restore_seconds(cluster: Cluster) -> float:
    """Of a cluster that is stopped. The first node makes a plan, and the others follow one after another."""
    for node in cluster.nodes.values():
        shutil.rmtree(node.disks[0], ignore_errors=True)
    os.sync()

    begin = time.monotonic()
    for node in cluster.nodes.values():
        assert not restore(node, *["--new"] * (node.id == 1))["missing"]
    return time.monotonic() - begin


def restoring() -> None:
    with both_stores() as stores:
        for name, store in stores.items():
            with contextlib.ExitStack() as stack:
                clusters = lost_clusters(stack, store)
                rounds = [[restore_seconds(cluster) for cluster in clusters.values()] for _ in range(pairs())]
                for records, cluster in clusters.items():
                    check_stored(cluster.start(), "t", records + 1)

            print(f"restore from store {name}")
            for records, times in zip(clusters, zip(*rounds, strict=True), strict=True):
                show(f"{records * RECORD_BYTES / 1e6:.0f} MB", ", ".join(f"{seconds:.2f}" for seconds in times) + " s")
            judge("10 times the data, times as long", statistics.median(large / few for few, large in rounds), most=RESTORE_RATIO_MAX)


# ---- reading ----

def measure_read(cluster: Cluster, records: int) -> tuple[float, float]:
    """Returns the seconds and the peak memory in MB.

    The peak that wait4() reports would include this process, which the command is forked from. So it is read from /proc
    while the command waits to write to the pipe, which holds far less than a chunk's records.
    """
    begin, printed, peak_kb = time.monotonic(), 0, 0
    with subprocess.Popen([CAIRN, "backup", "read", cluster.nodes[1].configure()[-1], "t", "--format", "%s\\n"], stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, bufsize=0) as process, open(f"/proc/{process.pid}/status", "rb", buffering=0) as status:
        assert process.stdout and process.stderr
        while data := process.stdout.read(1 << 20):
            printed += len(data)
            if found := re.search(rb"VmHWM:\s*(\d+)", os.pread(status.fileno(), 4096, 0)):
                peak_kb = int(found[1])
        assert process.wait() == 0, process.stderr.read()

    assert printed >= records * RECORD_BYTES and peak_kb
    return time.monotonic() - begin, peak_kb / 1000


def reading() -> None:
    with both_stores() as stores:
        for name, store in stores.items():
            with contextlib.ExitStack() as stack:
                clusters = lost_clusters(stack, store)
                os.sync()
                rounds = [[measure_read(cluster, records) for records, cluster in clusters.items()] for _ in range(pairs())]

            print(f"backup read from store {name}")
            for records, runs in zip(clusters, zip(*rounds, strict=True), strict=True):
                show(f"{records * RECORD_BYTES / 1e6:.0f} MB", ", ".join(f"{seconds:.2f} s in {peak:.1f} MB" for seconds, peak in runs))
            judge("10 times the data, times as long", statistics.median(large[0] / few[0] for few, large in rounds), most=READ_RATIO_MAX)
            judge("10 times the data, times the peak memory", statistics.median(large[1] / few[1] for few, large in rounds),
                  most=READ_MEMORY_RATIO_MAX)


def main() -> None:
    for part in select_rows({"cost": cost, "idle": idle, "compacted": compacted, "restore": restoring, "read": reading}, __doc__).values():
        part()
