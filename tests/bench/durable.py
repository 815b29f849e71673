"""make bench W=durable: what it costs to sync before each acknowledgement. Three nodes, three replicas, acks=all.

Cairn at its defaults, Cairn with log.write.caching=true, and Apache Kafka at its defaults, which does not sync.
Each cluster is started once, and they take turns. A turn has its own topics, which it deletes, and ends with a sync.
intervals.py has the options that this table shares with others; LOOPS is 1 and DURATION 2 by default.

    SYNC_DELAY_MS=2    each sync of a broker takes this much longer, as on a cloud volume
    CACHING=none       without Cairn's column for caching
    WARM=20            seconds of each row's load that Kafka gets first; twice that for txn, commit and share
"""
import collections
import contextlib
import dataclasses
import glob
import itertools
import mmap
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

from intervals import CLIENTS, Options, Sample, client_process, judge, print_table, profile, select_rows
from machine import Theft, read
from referee import SwiftKafkaCluster
from scaling import median, percent, ratio
from scaling_run import CACHING, GENERATOR, RECORDS, SETTINGS
from support.cluster import ROOT, Cluster, wait_for
from workloads import Meter, load

Run = Callable[[float], dict[str, Any]]
Figures = dict[str, float]

KAFKA, NODES = "Kafka, no syncs", 3
SLOW_SYNCS = os.path.join(ROOT, "build", "release", "slow_syncs.so")
BLOCK_BYTES, PROBED_BLOCKS, WARM_MEMORY_BYTES = 4096, 300, 2 << 30
PIECE_BYTES, PROBED_PIECES = 4 << 20, 128
TURN_WARM_UP_S, WARM_UP_RATE, COUNT_PAUSE_S = 0.5, 4000, 0.1
IDLE_STEP_S, IDLE_STEPS_MAX, IDLE_CORES = 0.2, 25, 0.15
KAFKA_RATE_MIN, CACHING_RATE_MIN, KAFKA_P99_MAX, JOURNAL_WRITES_MAX = 2, 0.7, 0.5, 2
COLUMNS = {"MB/s": 0, "units/s": 0, "p50-ms": 3, "p99-ms": 3, "CPU-s/GB": 2, "broker-us": 1, "JIT%": 0}
LEGEND = """\
one journal write     median time of 4 KiB with O_DIRECT and O_DSYNC over a written block, at the row's rate, plus SYNC_DELAY_MS
CPU-s/GB, broker-us   CPU time of the three nodes per GB, and per unit in microseconds; Kafka's is without JIT%
JIT%                  share of Kafka's CPU time in its JIT compilers; if it is large, raise WARM"""

_turns = itertools.count()


@dataclasses.dataclass(frozen=True)
class Row:
    about: str
    workload: str  # It is "produce" for generator.c, "latency" for load.c, or a workload of clients.c.
    partitions: int = 4
    clients: int = 8  # Of the generator, these are the connections to each broker.
    batch: str = "16k"
    in_flight: int = 5
    rate: int = 0
    keeps_topic: bool = False  # A system has all its runs in one turn, because the topic takes long to create.


ROWS = {
    "1m-3": Row("batches of 1 MB to 3 partitions, 24 in flight", "produce", 3, clients=4, batch="1m", in_flight=2),
    "16k-3": Row("batches of 16 KB to 3 partitions, 240 in flight", "produce", 3, clients=16),
    "16k-300": Row("batches of 16 KB to 300 partitions, 10 in a request, 1,500 in flight", "produce", 300, clients=10),
    "latency-100": Row("100 records of 1 KiB a second to one partition", "latency", 1, rate=100),
    "latency-2000": Row("2,000 records of 1 KiB a second to 100 partitions", "latency", 100, rate=2000),
    "txn": Row("transactions of 4 partitions and a group offset, 24 clients; the latency is that of EndTxn", "txn", clients=24),
    "commit": Row("offset commits of one partition, 48 groups", "commit", clients=48),
    "share": Row("records produced, share-fetched and acknowledged, 40 at a time in 4 partitions, 24 groups", "share", clients=24),
    "16k-3000": Row("batches of 16 KB to 3,000 partitions, 50 in a request, 3,000 in flight", "produce", 3000,
                    clients=20, in_flight=1, keeps_topic=True),
}


# ---- the machine ----

def journal_write_ms(rate: int) -> float:
    """The median time of a synced direct write over a block that was written before.

    A disk that has been idle takes longer, so the writes come at the row's rate, if it has one.
    """
    with tempfile.NamedTemporaryFile(prefix="cairn-journal-") as file, mmap.mmap(-1, BLOCK_BYTES) as block:
        file.write(os.urandom(PROBED_BLOCKS * BLOCK_BYTES))
        file.flush()
        os.sync()

        block.write(os.urandom(BLOCK_BYTES))
        times_ms = []
        with open(os.open(file.name, os.O_WRONLY | os.O_DIRECT | os.O_DSYNC), "wb", buffering=0) as direct:
            for _ in range(PROBED_BLOCKS):
                if rate:
                    time.sleep(1 / rate)
                begin = time.perf_counter()
                direct.write(block)
                times_ms.append((time.perf_counter() - begin) * 1000)
    return statistics.median(times_ms)


def disk_mb_per_s() -> float:
    """The three replicas share this rate, and those in a journal are written twice."""
    with tempfile.NamedTemporaryFile(prefix="cairn-disk-") as file, mmap.mmap(-1, PIECE_BYTES) as piece:
        piece.write(os.urandom(PIECE_BYTES))
        with open(os.open(file.name, os.O_WRONLY | os.O_DIRECT | os.O_DSYNC), "wb", buffering=0) as direct:
            begin = time.perf_counter()
            written = sum(direct.write(piece) for _ in range(PROBED_PIECES))
            return written / 1e6 / (time.perf_counter() - begin)


def warm_memory() -> None:
    """A virtual machine returns idle memory to its host, and would otherwise fetch it back while a broker writes."""
    mmap.mmap(-1, WARM_MEMORY_BYTES, flags=mmap.MAP_PRIVATE | mmap.MAP_POPULATE).close()


def settle(cluster: Cluster) -> None:
    """Keeps a cluster's remaining work out of the next run. One with thousands of partitions may never be idle."""
    os.sync()
    for _ in range(IDLE_STEPS_MAX):
        meter = Meter(cluster)
        time.sleep(IDLE_STEP_S)
        if meter.used_cpu_s() < IDLE_CORES * IDLE_STEP_S:
            return


# ---- clusters and their load ----

def start_clusters(stack: contextlib.ExitStack, options: Options, delay_ms: float) -> dict[str, Cluster]:
    environment = {"LD_PRELOAD": SLOW_SYNCS, "SYNC_DELAY_US": str(round(delay_ms * 1000))} if delay_ms else {}

    clusters = {}
    for label, loops in options.loops.items():
        clusters[f"default, {label}"] = Cluster(NODES, environment=environment, num_io_threads=loops, **SETTINGS)
        if os.environ.get("CACHING") != "none":
            clusters[f"caching, {label}"] = Cluster(NODES, environment=environment, num_io_threads=loops, **CACHING)
    if options.peer:
        clusters[KAFKA] = SwiftKafkaCluster(NODES, environment=environment, **SETTINGS)
    for cluster in clusters.values():
        stack.callback(cluster.close)

    for label, cluster in clusters.items():
        cluster.start()
        is_preloaded = "slow_syncs.so" in read(f"/proc/{cluster.nodes[1].process.pid}/maps")
        assert is_preloaded or not delay_ms, f"{label}: SYNC_DELAY_MS needs a dynamically linked binary and {SLOW_SYNCS}"
        settle(cluster)
    return clusters


def create_topic(cluster: Cluster, topic: str, leaders: list[int]) -> None:
    """`leaders` has a number for each partition, which picks its leader."""
    cluster.place(topic, ",".join(":".join(str(1 + (leader + step) % NODES) for step in range(NODES)) for leader in leaders))


def count_replicas(cluster: Cluster, name: str) -> int:
    """It counts directories, also those that are being deleted. Its pause leaves the cores to the brokers."""
    time.sleep(COUNT_PAUSE_S)
    return len(glob.glob(os.path.join(cluster.directory, "*", "data", name + "-*")))


def generator_command(cluster: Cluster, row: Row, topic: str) -> list[str]:
    """A broker's connections divide its partitions among them, or share the only one."""
    command = [GENERATOR, "-a", "-1", "-r", str(RECORDS[row.batch]), "-i", str(row.in_flight), topic]
    for index, node in enumerate(cluster.nodes.values()):
        led = range(index, row.partitions, NODES)
        command += [f"{node.address}/{','.join(map(str, led[client % len(led)::row.clients]))}" for client in range(row.clients)]
    return command


def paced(cluster: Cluster, topic: str, rate: int) -> Run:
    """Each record is sent at once, to a random partition, and its time counts from when it was due."""
    def run(seconds: float) -> dict[str, Any]:
        result = load("produce", cluster, topic, max(1, round(rate * seconds)), 1024, rate, acks="all", linger_ms=0,
                      sticky_partitioning_linger_ms=0, socket_nagle_disable="true", enable_sparse_connections="false")
        return {"units": result["records"], **{name: result[name] for name in ("seconds", "p50_ms", "p99_ms")}}
    return run


@contextlib.contextmanager
def turn(cluster: Cluster, row: Row, warm_s: float) -> Iterator[Run]:
    """Creates topics, warms up, and yields a function that applies the row's load. The clients verify their work."""
    name = f"{row.workload}.{next(_turns)}"
    if row.workload in ("produce", "latency"):
        topics = {name: list(range(row.partitions))}
    else:
        topics = {f"{name}-{client}": [client] * row.partitions for client in range(row.clients)}
    for topic, leaders in topics.items():
        create_topic(cluster, topic, leaders)
    for client in range(row.clients if row.workload == "share" else 0):
        cluster.cairn("kafka-configs", "--alter", "--group", f"{name}-group-{client}", "--add-config", "share.auto.offset.reset=earliest")

    try:
        replicas = NODES * sum(map(len, topics.values()))
        wait_for(lambda: count_replicas(cluster, name) == replicas, f"the replicas of {name}")
        if row.workload == "latency":
            paced(cluster, name, WARM_UP_RATE)(warm_s)
            yield paced(cluster, name, row.rate)
        else:
            is_generator = row.workload == "produce"
            command = generator_command(cluster, row, name) if is_generator else [CLIENTS, name, str(row.clients), cluster.bootstrap]
            with client_process(command) as run:
                run(warm_s)
                yield run

        for topic in topics:
            shrunk = [partition for partition in cluster.ask("topic", "describe", topic) if len(partition["isr"]) < NODES]
            assert not shrunk, f"a replica left the ISR, which made acks=all cheaper: {shrunk[0]}"
    finally:
        cluster.cairn("kafka-topics", "--delete", "--topic", f"{name}(-.*)?")
        wait_for(lambda: not count_replicas(cluster, name), f"the deletion of {name}")
        settle(cluster)


# ---- measuring ----

def measure(cluster: Cluster, row: Row, run: Run, seconds: float) -> Figures:
    settle(cluster)
    if row.workload == "produce":
        warm_memory()

    sample = Sample().measure(cluster, run, 2 * seconds if row.rate else seconds)
    counts, threads = sample.counts, sample.threads
    jit_s = sum(cpu_s for name, cpu_s in threads.items() if "Compiler" in name)
    cpu_s = threads.total() - jit_s

    if row.workload == "produce":
        figures = {"MB/s": counts["bytes"] / 1e6 / counts["seconds"], "CPU-s/GB": cpu_s / counts["bytes"] * 1e9}
    else:
        figures = {"p50-ms": counts["p50_ms"], "p99-ms": counts["p99_ms"]} if row.rate else sample.figures()
        figures["broker-us"] = cpu_s / counts["units"] * 1e6
    if isinstance(cluster, SwiftKafkaCluster):
        figures["JIT%"] = percent(threads, jit_s)
    return figures


def measure_row(row: Row, clusters: dict[str, Cluster], options: Options, warm_s: float) -> dict[str, list[Figures]]:
    """Prints the table, and returns each system's figures for each run. The order of the turns is A B C C B A."""
    runs: dict[str, list[Figures]] = collections.defaultdict(list)
    rounds, runs_per_turn = (1, options.pairs) if row.keeps_topic else (options.pairs, 1)
    first_warm_s = warm_s if row.workload in ("produce", "latency") else 2 * warm_s
    theft, profiles = Theft(), {}

    for number in range(rounds):
        for label in list(clusters)[::-1 if number % 2 else 1]:
            try:
                with turn(clusters[label], row, first_warm_s if label == KAFKA and not number else TURN_WARM_UP_S) as run:
                    runs[label] += [measure(clusters[label], row, run, options.seconds) for _ in range(runs_per_turn)]
                    if options.profile and label != KAFKA and number == rounds - 1:
                        profiles[label] = profile(run, options.seconds)
            except AssertionError as error:
                raise AssertionError(f"{label}: {str(error)[-2000:]}") from error

    print_table({name: decimals for name, decimals in COLUMNS.items() if any(name in each[0] for each in runs.values())}, runs, theft)
    for label, tell in profiles.items():
        print(f"  profile with {label}: {tell()}")
    return runs


def verdicts_of(row: Row, runs: dict[str, list[Figures]], loops: str, write_ms: float) -> Iterator[bool]:
    """Prints the ratios of the default, and yields a verdict for each limit whose systems were measured."""
    ours, caching, kafka = runs[f"default, {loops}"], runs.get(f"caching, {loops}"), runs.get(KAFKA)
    for label, theirs in (("caching", caching), ("Kafka", kafka)):
        if theirs:
            print(f"  {loops}, default against {label}: " + ", ".join(f"{name} {ratio(ours, theirs, name):.2f}" for name in COLUMNS if name in ours[0]))

    if row.rate:
        if caching:
            extra_ms = median(ours, "p50-ms") - median(caching, "p50-ms")
            yield judge(f"{loops}, p50 above caching, in journal writes", extra_ms / write_ms, most=JOURNAL_WRITES_MAX)
        if kafka:
            yield judge(f"{loops}, p99 against Kafka", ratio(ours, kafka, "p99-ms"), most=KAFKA_P99_MAX)
        return

    rate = "MB/s" if row.workload == "produce" else "units/s"
    if caching:
        yield judge(f"{loops}, rate against caching", ratio(ours, caching, rate), least=CACHING_RATE_MIN)
    if kafka:
        yield judge(f"{loops}, rate against Kafka", ratio(ours, kafka, rate), least=KAFKA_RATE_MIN)


def main() -> None:
    rows, options = select_rows(ROWS, __doc__), Options(loops="1", seconds=2)
    warm_s, delay_ms = float(os.environ.get("WARM") or 20), float(os.environ.get("SYNC_DELAY_MS") or 0)
    print(f"{options}, WARM={warm_s}, SYNC_DELAY_MS={delay_ms}\n{LEGEND}", flush=True)

    verdicts, failed = [], []
    with contextlib.ExitStack() as stack:
        clusters = start_clusters(stack, options, delay_ms)
        for name, row in rows.items():
            print(f"\n{name}: {row.about}", flush=True)
            begin = time.monotonic()
            try:
                write_ms = journal_write_ms(row.rate) + delay_ms
                print(f"  one journal write: {write_ms:.3f} ms", flush=True)
                if row.workload == "produce":
                    print(f"  the disk writes {disk_mb_per_s():.0f} MB/s", flush=True)
                runs = measure_row(row, clusters, options, warm_s)
                verdicts += [verdict for loops in options.loops for verdict in verdicts_of(row, runs, loops, write_ms)]
            except (AssertionError, OSError, subprocess.TimeoutExpired) as error:
                failed.append(name)
                print(f"  FAILED: {error}")
            print(f"  took {time.monotonic() - begin:.0f} s", flush=True)

    print(f"\n{sum(verdicts)} of {len(verdicts)} limits are met")
    if failed:
        sys.exit("not measured: " + ", ".join(failed))
