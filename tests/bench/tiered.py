"""make bench W=tiered: what tiered storage costs, as ratios within one run. The store is SeaweedFS on the same cores.

    W=tiered-read        a consumer of remote records, against curl downloading the same objects
    W=tiered-produce     a producer's p99 with uploads, against the same load without them
    W=tiered-memory      a node's peak memory with large segments and many readers, against a node without a store
    W=tiered-segments    start-up and metadata changes with 100,000 remote segments in a directory, against few;
                         then W=tiered-small
    W=tiered-small       a consumer of 288 small segments in a mock of S3 with 30 ms latency, against release 1.0.0
    PROFILE=1            also says where the time of the remote read goes
"""
import contextlib
import os
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator

import machine
import small_segments
from support.cluster import GUARD_S, Cluster, wait_for
from support.schemas import call
from support.seaweed import BUCKET, Seaweed, install  # noqa: F401
from support.tiered_tools import remote_metrics
from workloads import QUEUE, READ_MUCH, Meter, load, restarted_ms, result_of, start_load

ROUNDS, DOWNLOADS, PARTITIONS = 3, 8, 4
TIERED = {"remote_storage_enable": "true", "local_retention_ms": 1}
SETTINGS = {"auto.create.topics.enable": "false", "log.retention.check.interval.ms": 300, "log.segment.delete.delay.ms": 0}


@contextlib.contextmanager
def one_node(**settings: object) -> Iterator[Cluster]:
    cluster = Cluster(1, **{**SETTINGS, **settings})
    try:
        yield cluster.start()
    finally:
        cluster.close()


def show(what: str, value: float, unit: str, aim: str = "", reached: bool = False) -> None:
    verdict = aim and ("reached: " if reached else "MISSED: ") + aim
    print(f"{what:<58}{value:10.2f} {unit:<6}{verdict}", flush=True)


def fill(cluster: Cluster, topic: str, partitions: int, records: int, **config: object) -> None:
    cluster.create(topic, partitions=partitions, **config)
    load("produce", cluster, topic, records, 1024, 0, acks=1, batch_size=1000000, linger_ms=50, **QUEUE)


def offload(cluster: Cluster, topic: str) -> None:
    """Until no record of the topic is local."""
    def offsets(which: str) -> str:
        return cluster.cairn("kafka-get-offsets", "--topic", topic, "--time", which)

    cluster.cairn("config", "set", *(f"{name.replace('_', '.')}={value}" for name, value in TIERED.items()), "--topic", topic)
    wait_for(lambda: time.sleep(0.2) or offsets("earliest-local") == offsets("latest"), "the upload of " + topic)


def settle(s3: Seaweed) -> None:
    """For some seconds after its start it creates volumes, and uploads may stall."""
    with contextlib.closing(s3.client()) as client:
        for _ in range(20):
            assert client.request("PUT", "warm", body=bytes(1 << 20))[0] == 200


def curl(s3: Seaweed, keys: list[str]) -> list[str]:
    words = ["curl", "--parallel", "--parallel-max", str(DOWNLOADS), "--parallel-immediate", "--no-progress-meter"]
    for key in keys:
        headers = s3.client().signed_headers("GET", f"/{BUCKET}/{key}")
        words += ["--fail", "--noproxy", "*", "-o", os.devnull, "-w", "%{size_download}\n",
                  *(word for item in headers.items() for word in ("-H", ": ".join(item))), f"http://{s3.address}/{BUCKET}/{key}", "--next"]
    return words[:-1]


def download_mb_s(s3: Seaweed) -> float:
    sizes = {key: size for key, size in s3.client().list().items() if key.endswith(".log")}
    command, begin = curl(s3, list(sizes)), time.monotonic()
    done = subprocess.run(command, stdout=subprocess.PIPE, check=True)
    seconds = time.monotonic() - begin
    assert sum(map(int, done.stdout.split())) == sum(sizes.values())
    return sum(sizes.values()) / 1e6 / seconds


def read(s3: Seaweed) -> None:
    records = 500000

    def consume() -> float:
        return load("consume", cluster, "t", records, **READ_MUCH)["mb_s"]

    with one_node(**s3.settings()) as cluster:
        fill(cluster, "t", PARTITIONS, records)
        local = max(consume() for _ in range(2))
        settle(s3)
        offload(cluster, "t")
        os.sync()
        download_mb_s(s3)
        meter, pairs, server_s = Meter(cluster), [], [0.0, 0.0]
        for _ in range(ROUNDS):
            pairs.append([])
            for at, run in enumerate((lambda: download_mb_s(s3), consume)):
                server_s[at] -= time.clock_gettime(~s3.process.pid << 3 | 2)  # Its CPU time, as in Meter.
                pairs[-1].append(run())
                server_s[at] += time.clock_gettime(~s3.process.pid << 3 | 2)
        cpu_s = meter.used_cpu_s()
        fetched = remote_metrics(cluster.nodes[1])["remotefetchbytes_total"]
        assert fetched >= 0.95 * ROUNDS * records * 1024, "the records did not come from the store"
        ratio = statistics.median(remote / plain for plain, remote in pairs)
        show("the consumer, from the page cache", local, "MB/s")
        show(f"curl, {DOWNLOADS} objects at a time", statistics.median(plain for plain, _ in pairs), "MB/s")
        show("the consumer, from the store", statistics.median(remote for _, remote in pairs), "MB/s")
        show("  the broker's CPU time", cpu_s / (ROUNDS * records * 1024 / 1e9), "s/GB")
        show("  the server's CPU time, against that for curl", server_s[1] / server_s[0], "times")
        show("  a request", fetched / 1e6 / remote_metrics(cluster.nodes[1])["remotefetchrequests_total"], "MB")
        show("  bytes downloaded, against those consumed", fetched / (ROUNDS * records * 1024), "times")
        show("  against curl", ratio, "times", "at least 0.7", ratio >= 0.7)
        if os.environ.get("PROFILE") and machine.Profile.is_possible():
            samples, begin = machine.Profile(), time.monotonic()
            consume()
            end = time.monotonic()
            samples.end()
            print(samples.tell((begin, end)))


def produce(s3: Seaweed) -> None:
    rate, seconds = 10000, 3

    def p99_ms(topic: str) -> float:
        return load("produce", cluster, topic, rate * seconds, 1024, rate, acks="all", linger_ms=5)["p99_ms"]

    settle(s3)
    # A real store has cores of its own. Without this, most of the difference is the time that SeaweedFS takes.
    for thread in os.listdir(f"/proc/{s3.process.pid}/task"):
        os.sched_setscheduler(int(thread), os.SCHED_IDLE, os.sched_param(0))
    with one_node(**s3.settings(), log_segment_bytes=8 << 20) as cluster:
        cluster.create("plain", retention_bytes=64 << 20)
        cluster.create("tiered", remote_storage_enable="true", local_retention_bytes=64 << 20)
        pairs = []
        for _ in range(ROUNDS + 2):
            pairs.append((p99_ms("plain"), p99_ms("tiered")))
            wait_for(lambda: not remote_metrics(cluster.nodes[1])["remotecopylagsegments"], "the uploads")
        assert remote_metrics(cluster.nodes[1])["remotecopybytes_total"] > 0.7 * len(pairs) * rate * seconds * 1024
        ratios = sorted(tiered / plain for plain, tiered in pairs)
        show("p99 at 10 MB/s, not tiered", statistics.median(plain for plain, _ in pairs), "ms")
        show("p99 at 10 MB/s, tiered", statistics.median(tiered for _, tiered in pairs), "ms")
        ratio = statistics.median(ratios)
        show(f"  against not tiered ({ratios[0]:.2f} to {ratios[-1]:.2f})", ratio, "times", "at most 1.2", ratio <= 1.2)


def memory(s3: Seaweed) -> None:
    large, wide, partitions, readers = 400000, 128000, 32, 8

    def read_both() -> float:
        load("consume", cluster, "large", large, **READ_MUCH)
        for reader in [start_load("consume", cluster, "wide", wide) for _ in range(readers)]:
            result_of(reader)
        return Meter(cluster).memory_mb("VmHWM")

    with one_node() as cluster:
        fill(cluster, "large", 1, large)
        fill(cluster, "wide", partitions, wide)
        cluster.nodes[1].stop()
        cluster.start()
        before = read_both()
        cluster.nodes[1].stop()
        settle(s3)
        cluster.settings.update(s3.settings(), **{"remote.log.segment.bytes": 1 << 30})
        cluster.start()
        for topic in "large", "wide":
            offload(cluster, topic)
        assert max(s3.client().list().values()) > large * 1024
        show("peak memory without a store", before, "MB")
        show("  more after uploading a segment of 400 MB", Meter(cluster).memory_mb("VmHWM") - before, "MB")
        begin, growth = time.monotonic(), read_both() - before
        show(f"  more after {readers} readers of {partitions} partitions (%.0f s)" % (time.monotonic() - begin), growth, "MB",
             "at most 64", growth <= 64)


def change_ms(cluster: Cluster, number: int) -> float:
    """Creates a topic and deletes it."""
    node, name, begin = cluster.nodes[1], f"change{number}", time.monotonic()
    topic = {"name": name, "num_partitions": 1, "replication_factor": 1}
    assert call(node, "create_topics", 4, topics=[topic], timeout_ms=GUARD_S * 1000)["topics"][0]["error_code"] == 0
    assert call(node, "delete_topics", 3, topic_names=[name], timeout_ms=GUARD_S * 1000)["responses"][0]["error_code"] == 0
    return (time.monotonic() - begin) * 1000


def segments() -> None:
    """Each batch is a remote segment. The store is in memory, as 200,000 objects are written."""
    count, partitions, clusters = 100000, 64, []
    with contextlib.ExitStack() as stack:
        store = stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-store-", dir="/dev/shm"))
        for size in 1 << 30, 128:
            cluster = stack.enter_context(one_node(
                remote_log_storage_system_enable="true", remote_log_storage_url="file://" + store, remote_log_segment_bytes=size,
                remote_log_manager_copier_thread_pool_size=8, remote_log_index_page_segments=16))
            cluster.create("t", partitions=partitions)
            load("produce", cluster, "t", count, 100, 0, acks=1, batch_num_messages=1, sticky_partitioning_linger_ms=0, **QUEUE)
            offload(cluster, "t")
            clusters.append(cluster)
        few, many = (remote_metrics(cluster.nodes[1])["remotelogmetadatacount"] for cluster in clusters)
        assert few <= partitions and many >= count
        os.sync()
        for what, rounds, measure in (("creating and deleting a topic", 101, change_ms),
                                      ("start-up", 9, lambda cluster, _: restarted_ms(cluster, lambda node: node.stop())),
                                      ("start-up after kill -9", 9, lambda cluster, _: restarted_ms(cluster, lambda node: node.kill()))):
            base, large = map(statistics.median, zip(*([measure(one, n) for one in clusters] for n in range(rounds)), strict=True))
            show(f"{what}, {few} segments", base, "ms")
            show(f"  with {many:,} (%.2f ms)" % large, large / base, "times", "at most 2", large <= 2 * base)


def small() -> None:
    old, new = small_segments.compare(ROUNDS)
    for name, result in (small_segments.BASELINE, old), ("this build", new):
        show(f"{small_segments.SEGMENTS} segments at {small_segments.LATENCY_MS} ms, {name}", result.seconds, "s")
        show(f"  requests, up to {result.overlap} at a time", result.requests, "")
    ratio = old.seconds / new.seconds
    show(f"  speed against {small_segments.BASELINE}", ratio, "times", "at least 10", ratio >= 10)


def with_store(*cases: Callable[[Seaweed], None]) -> None:
    with Seaweed() as s3:
        for case in cases:
            case(s3)


TABLES = {"tiered": lambda: (with_store(read, memory, produce), segments(), small()),
          "tiered-segments": lambda: (segments(), small()), "tiered-small": small,
          "tiered-read": lambda: with_store(read), "tiered-memory": lambda: with_store(memory),
          "tiered-produce": lambda: with_store(produce)}
