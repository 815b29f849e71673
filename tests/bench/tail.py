"""make bench W=tail: the latency of a small producer and its consumer beside each neighbour of neighbours.py.

Three nodes take 100 records of 100 bytes a second with acks=all. Times count from when a record was due. One system
runs at a time, on a new cluster that has first taken 30,000 requests and 10 s of the bulk producer, so that a JVM is
warm. Elections and fencings are counted in Cairn's logs. LOOPS is 1,4 and DURATION 20 by default.
"""
import collections
import contextlib
import json
import os
import statistics

from charts import write_chart
from intervals import Options, judge, select_rows
from neighbours import NEIGHBOURS, bulk_producer
from referee import SwiftKafkaCluster
from support.cluster import GUARD_S, Cluster
from workloads import start_load

KAFKA, TOPIC, RATE, RECORD_BYTES = "Kafka", "small", 100, 100
WARM_UP_S, WARM_UP_RATE, CLIENT_START_S = 10, 3000, 3
KAFKA_RATIO_MAX, BUSY_RATIO_MAX, BUSY_MS_MAX, REPAIR_RATIO_MAX = 0.5, 5, 20, 2
PARTS = {"p50": "p50_ms", "p99": "p99_ms", "p99.9": "p999_ms", "max": "max_ms"}
FAILOVERS = "Becoming the active controller", "Fencing broker"
CLIENT = {"p:acks": "all", "p:linger.ms": 0, "p:batch.num.messages": 1, "c:fetch.wait.max.ms": 500, "socket.nagle.disable": "true"}
SETTINGS = {"auto.create.topics.enable": "false", "log.retention.check.interval.ms": 1000, "log.segment.delete.delay.ms": 1000,
            "log.cleaner.backoff.ms": 500, "socket.send.buffer.bytes": -1, "socket.receive.buffer.bytes": -1,
            "replica.socket.receive.buffer.bytes": -1}


def new_cluster(loops):
    if not loops:
        return SwiftKafkaCluster(3, **SETTINGS)

    cluster = Cluster(3, num_io_threads=loops, remote_log_storage_system_enable="true", remote_log_upload_interval_ms=2000, **SETTINGS)
    os.mkdir(cluster.directory + "/store")
    cluster.settings["remote.log.storage.url"] = f"file://{cluster.directory}/store"
    return cluster


def count_failovers(cluster):
    return sum(node.log().count(line) for node in cluster.nodes.values() for line in FAILOVERS)


def measure(cluster, neighbour, seconds, rate):
    os.sync()
    before = count_failovers(cluster)
    with neighbour(cluster, seconds + CLIENT_START_S):
        client = start_load("both", cluster, TOPIC, int(rate * seconds), RECORD_BYTES, rate, 1, **CLIENT)
        try:
            output = client.communicate(timeout=seconds + GUARD_S)[0]
        finally:
            client.kill()
        assert client.returncode == 0, output

    sides = zip(("ack", "read"), map(json.loads, output.splitlines()), strict=True)
    figures = {f"{side} {part}": times[key] for side, times in sides for part, key in PARTS.items()}
    return {**figures, "failovers": count_failovers(cluster) - before}


def measure_system(loops, rows, seconds):
    """Yields each row's name and figures. Without loops it is Kafka."""
    with contextlib.closing(new_cluster(loops)) as cluster:
        cluster.start().place(TOPIC, "1:2:3")
        measure(cluster, bulk_producer, WARM_UP_S, WARM_UP_RATE)
        for name, neighbour in rows.items():
            yield name, measure(cluster, neighbour, seconds, RATE)


def median_of(runs, figure="ack p99"):
    return statistics.median(run[figure] for run in runs)


def print_table(runs, rows, systems):
    columns = [f"{side} {part}" for side in ("ack", "read") for part in PARTS]
    print(f"  {'ms':26}" + "".join(f"{column:>11}" for column in columns))
    for name in rows:
        for system in systems:
            print(f"  {name:16}{system:10}" + "".join(f"{median_of(runs[name, system], column):11.2f}" for column in columns))


def judge_system(runs, rows, system):
    for name in rows:
        for figure in ("ack p99", "read p99") if (name, KAFKA) in runs else ():
            ratios = (ours[figure] / theirs[figure] for ours, theirs in zip(runs[name, system], runs[name, KAFKA], strict=True))
            judge(f"{system}, {name}, {figure} against Kafka's", statistics.median(ratios), most=KAFKA_RATIO_MAX)

    if "quiet" in rows and "busy disk" in rows:
        most = max(BUSY_MS_MAX, round(BUSY_RATIO_MAX * median_of(runs["quiet", system]), 2))
        judge(f"{system}, busy disk, ack p99 in ms", median_of(runs["busy disk", system]), most=most)
    if "quiet" in rows and "repair" in rows:
        ratio = median_of(runs["repair", system]) / median_of(runs["quiet", system])
        judge(f"{system}, repair, ack p99 against the quiet one", ratio, most=REPAIR_RATIO_MAX)
    judge(f"{system}, elections and fencings", sum(run["failovers"] for name in rows for run in runs[name, system]), most=0)


def main():
    options = Options(loops="1,4", seconds=20)
    rows = select_rows(NEIGHBOURS, __doc__)
    systems = {**options.loops, **({KAFKA: None} if options.peer else {})}
    print(options, flush=True)

    runs = collections.defaultdict(list)
    for pair in range(options.pairs):
        for system in list(systems)[::-1 if pair % 2 else 1]:
            for name, figures in measure_system(systems[system], rows, options.seconds):
                runs[name, system].append(figures)
                print(f"  pair {pair + 1}, {system}, {name}: ack p99 {figures['ack p99']:.2f} ms", flush=True)

    print_table(runs, rows, systems)
    write_chart("tail", "Produce p99 in ms, beside each neighbour",
                {name: {system if system == KAFKA else "Cairn, " + system: median_of(runs[name, system]) for system in systems}
                 for name in rows})
    for system in options.loops:
        judge_system(runs, rows, system)
