"""make bench: Cairn, and Apache Kafka beside it, measured by the same client on the same machine.

Each workload runs on a cluster of its own, in pairs whose order alternates, one system at a time. What counts
is the median of the pairs' ratios; absolute figures depend on the machine. Records are counted in every run,
so a figure without its work cannot appear. Where an aim is missed and `perf` works, Cairn runs once more under it,
and the report says where the time went.

    W=P1,L1     some workloads only        PAIRS=3     how often each is measured
    PEER=none   Cairn alone                build/bench/ has results.csv and report.html
    W=growth    what partitions, connections, readers and old records cost, from few to many (growth.py)
    W=breadth   each command, HTTP route and request at ten times its input, and beside unrelated things (breadth/)
    W=stall     creating and deleting 10,000 topics and 30,000 partitions beside a producer (stall.py)
    W=mirror    a mirror beside MirrorMaker 2, both copying from Apache Kafka (mirror.py)
    W=tiered    reading, uploading, memory and 100,000 segments with tiered storage (tiered.py)
    W=search    a search through 1 GB beside `kcat | grep`, and a producer's p99 meanwhile (search.py)
    W=registry  the schema registry's look-ups, loading, validation and memory (registry.py)
    W=heal      the bytes that a repair copies, a producer's p99 meanwhile, and the CPU time of planning (heal.py)
    W=large     the metadata of 100 brokers with 100,000 and 1,000,000 partitions, without a network (large.py)
    W=backup    the CPU time, memory and room in the store that the backup takes, and the time of a restore (backup.py)
    W=undelete  the time of an undelete of 100 partitions, with some data and with ten times as much (undelete.py)
    W=tables    the CPU time, memory and delay of Iceberg tables, and a producer's p99 beside one (iceberg.py)
    W=queues    back-off and delayed delivery with three clients: an outage, rates, lateness and failovers (queues.py)
    W=connections  the longest iteration of each event loop while 10,000 connections are listed (connections.py)
    W=limits    the limits on wall time of the integration tests (limits.py)
    W=scaling   each thread's share of the CPU time, and one core against two (scaling.py); also W=threads, W=shards
    W=apps      transactions, share groups, commits, logins and a Java application, at 1, 4 and 16 loops (apps.py)
    W=latency   an acks=all write to three replicas beside a bare relay, with its system calls (latency.py)
    W=tail      a small producer's and consumer's p99 beside a busy disk, bulk traffic, a repair and others (tail.py)
    W=append    batches of 1 MB beside a minimal program that only receives and appends (append.py)
    W=durable   what syncing before each acknowledgement costs, beside write caching and Apache Kafka (durable.py)
"""
import contextlib
import csv
import os
import statistics
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "interop")]

import append  # noqa: E402
import apps  # noqa: E402
import backup  # noqa: E402
import charts  # noqa: E402
import connections  # noqa: E402
import durable  # noqa: E402
import growth  # noqa: E402
import heal  # noqa: E402
import iceberg  # noqa: E402
import importing  # noqa: E402
import large  # noqa: E402
import latency  # noqa: E402
import limits  # noqa: E402
import machine  # noqa: E402
import mirror  # noqa: E402
import queues  # noqa: E402
import registry  # noqa: E402
import scaling  # noqa: E402
import search  # noqa: E402
import stall  # noqa: E402
import tail  # noqa: E402
import tiered  # noqa: E402
import undelete  # noqa: E402
from breadth import run as breadth  # noqa: E402
from report import CACHING_MODE, MODE, write_report  # noqa: E402
from support.cluster import ROOT, Cluster  # noqa: E402
from targets import aim_text, verdict  # noqa: E402
from workloads import WORKLOADS, wait_ready  # noqa: E402

OUT = os.path.join(ROOT, "build", "bench")
COLUMNS = ("workload", "figure", "cairn", "kafka", "ratio", "least", "most", "aim", "reached", "stolen %", "profile")
# These leave the disk out: they are about threads, or compare with a program that does not sync.
CACHING_TABLES = ("scaling", "threads", "shards", "latency", "append")
# For both systems. Fixed buffers would slow Apache Kafka down, and old segments have to go soon: see FLOWING.
SETTINGS = {"auto.create.topics.enable": "false", "socket.send.buffer.bytes": -1, "socket.receive.buffer.bytes": -1,
            "replica.socket.receive.buffer.bytes": -1, "log.retention.check.interval.ms": 300,
            "log.segment.delete.delay.ms": 0}


@contextlib.contextmanager
def started(system, workload):
    cluster = system(workload.nodes, **SETTINGS)
    try:
        if workload.prepare:
            workload.prepare(cluster)
        os.sync()  # What the last run has left to write is not this one's work.
        commands = {node: node.configure() for node in cluster.nodes.values()}  # Kafka's disks are formatted here.
        begin = time.monotonic()
        for node, command in commands.items():
            node.launch(command)
        wait_ready(cluster)
        cluster.started_ms = (time.monotonic() - begin) * 1000
        cluster.start_window, cluster.window = (begin, time.monotonic()), None
        yield cluster
    finally:
        cluster.close()


def measure(system, workload):
    with started(system, workload) as cluster:
        return workload.run(cluster)


def profile(workload):
    samples = machine.Profile()
    try:
        with started(Cluster, workload) as cluster:
            begin = time.monotonic()
            workload.run(cluster)
            end = time.monotonic()
    finally:
        samples.end()
    return samples.tell(cluster.window or (begin, end))


def measure_pairs(systems, workload, pairs):
    runs = {system: [] for system in systems}
    for pair in range(pairs):
        for system in list(systems)[:: 1 if pair % 2 == 0 else -1]:
            if system == "cairn" or not workload.alone:
                runs[system].append(measure(systems[system], workload))
    return runs


def compare(name, runs):
    """One line for each figure: both medians, and the median, least and greatest of the pairs' ratios."""
    rows = []
    for figure in runs["cairn"][0]:
        ours = [run[figure] for run in runs["cairn"]]
        row = {"workload": name, "about": WORKLOADS[name].about, "figure": figure, "cairn": statistics.median(ours),
               "high": figure.endswith("/s")}
        if runs.get("kafka"):
            theirs = [run[figure] for run in runs["kafka"]]
            ratios = sorted(a / b for a, b in zip(ours, theirs) if b)
            row.update(kafka=statistics.median(theirs))
            if ratios:
                row.update(ratio=statistics.median(ratios), least=ratios[0], most=ratios[-1])
        row.update(aim=aim_text(row), reached=verdict(row))
        rows.append(row)
    return rows


def show(row):
    text = "%-4s %-28s %10.2f" % (row["workload"], row["figure"], row["cairn"])
    if "ratio" in row:
        text += "   Kafka %10.2f   ratio %7.3f (%.3f to %.3f)" % (row["kafka"], row["ratio"], row["least"], row["most"])
    if row["aim"]:
        text += "   %s: %s" % ("reached" if row["reached"] else "MISSED", row["aim"])
    print(text, flush=True)


def keep(rows, pairs):
    with open(os.path.join(OUT, "results.csv"), "w", newline="") as file:
        table = csv.DictWriter(file, COLUMNS, extrasaction="ignore")
        table.writeheader()
        table.writerows(rows)
    write_report(os.path.join(OUT, "report.html"), rows, pairs)
    charts.write_throughput(rows)


def main():
    if os.environ.get("W") in (*tiered.TABLES, "backup"):
        tiered.install()  # While the package registry can be reached.
    machine.enter_room()
    wanted = [name for name in os.environ.get("W", "").split(",") if name] or list(WORKLOADS)
    pairs, peer = int(os.environ.get("PAIRS") or 1), os.environ.get("PEER") or "kafka"
    os.makedirs(OUT, exist_ok=True)
    print(machine.describe(), flush=True)
    if wanted != ["durable"]:
        print(CACHING_MODE if wanted[0] in CACHING_TABLES else MODE, flush=True)
    tables = {"growth": growth.main, "scaling": scaling.main, "threads": scaling.main, "shards": scaling.main}
    tables.update(stall.TABLES, mirror=mirror.main, search=search.main, limits=limits.main, registry=registry.main)
    tables.update(apps=apps.main, latency=latency.main, append=append.main, heal=heal.main, backup=backup.main)
    tables["import"] = importing.main
    tables["tables"] = iceberg.main
    tables["connections"] = connections.main
    tables["durable"] = durable.main
    tables["breadth"] = breadth.main
    tables.update(tiered.TABLES, large=large.main, tail=tail.main, undelete=undelete.main, queues=queues.main)
    if len(wanted) == 1 and wanted[0] in tables:
        tables[wanted[0]]()
        return
    systems = {"cairn": Cluster}
    if peer == "kafka":
        from referee import SwiftKafkaCluster
        systems["kafka"] = SwiftKafkaCluster
    rows, failed, can_profile = [], [], machine.Profile.is_possible()
    for name in wanted:
        try:
            theft = machine.Theft()
            found = compare(name, measure_pairs(systems, WORKLOADS[name], pairs))
            notes = {"stolen %": round(theft.percent(), 1)}
            for row in found:
                show(row)
            if can_profile and any(row["reached"] is False for row in found):
                notes["profile"] = profile(WORKLOADS[name])
                print("     " + notes["profile"], flush=True)
        except Exception as error:  # One that fails spoils no hour of others.
            failed.append(name)
            print("%-4s FAILED: %s" % (name, str(error)[:1000]), flush=True)
            continue
        rows += [{**row, **notes} for row in found]
        keep(rows, pairs)
    promised = [row["reached"] for row in rows if row["reached"] is not None]
    print("%d of %d aims reached; build/bench/report.html" % (sum(promised), len(promised)))
    if failed:
        sys.exit("not measured: " + ", ".join(failed))


if __name__ == "__main__":
    main()
