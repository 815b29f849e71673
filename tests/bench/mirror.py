"""make bench W=mirror: a mirror beside MirrorMaker 2. Both copy the same topic of one Apache Kafka node into Cairn.

The topic is written before either begins. Only the second half of each copy is measured, so that start-up and most
of the JVM's compiling are left out. "CPU-s/GB" counts the processes that a way needs beside the source: the Cairn
nodes, and MirrorMaker's JVM. What the source spends meanwhile is shown apart.
"""
import contextlib
import os
import subprocess
import time
import types

from jvm import class_path
from referee import SwiftKafkaCluster, SwiftKafkaNode
from support.cluster import GUARD_S, Cluster
from support.mirror_tools import leader
from support.schemas import call
from workloads import QUEUE, Meter, check_stored, load

TOPIC, PARTITIONS, RECORDS, RECORD_BYTES, BATCH_BYTES = "t", 6, 2000000, 1024, 65536
SPEED_RATIO_MIN, CPU_RATIO_MAX, NODE_MB_MAX = 3, 0.2, 64
COLUMNS = "MB/s", "CPU-s/GB", "of it Cairn", "source CPU-s/GB", "node peak MB", "JVM peak MB"
SETTINGS = {"auto.create.topics.enable": "false", "socket.send.buffer.bytes": -1, "socket.receive.buffer.bytes": -1,
            "replica.socket.receive.buffer.bytes": -1, "offsets.topic.num.partitions": 1}
# Tuned for throughput: a task for each core, large fetches and batches, few offset syncs, at least once.
MIRROR_MAKER = {
    "clusters": "old, new", "old->new.enabled": "true", "topics": TOPIC, "tasks.max": min(PARTITIONS, os.cpu_count()),
    "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
    "emit.heartbeats.enabled": "false", "plugin.discovery": "service_load", "offset.lag.max": 100000,
    "old.consumer.max.poll.records": 5000, "old.consumer.max.partition.fetch.bytes": 4 << 20, "old.consumer.receive.buffer.bytes": -1,
    "new.producer.batch.size": 512 << 10, "new.producer.linger.ms": 20, "new.producer.buffer.memory": 64 << 20,
    "new.producer.max.request.size": 4 << 20, "new.producer.send.buffer.bytes": -1,
    "replication.factor": 1, "offset.storage.partitions": 1, "status.storage.partitions": 1,
    **{kind + ".topic.replication.factor": 1 for kind in ("offset-syncs", "heartbeats", "checkpoints")},
    **{kind + ".storage.replication.factor": 1 for kind in ("config", "offset", "status")},
}


def fill(source):
    source.create(TOPIC, PARTITIONS)
    load("produce", source, TOPIC, RECORDS, RECORD_BYTES, 0, acks=1, batch_size=BATCH_BYTES, linger_ms=50,
         sticky_partitioning_linger_ms=0, **QUEUE)
    check_stored(source, TOPIC, RECORDS + 1)


def wait_for_records(target, count):
    """(how many the target has committed, when), as soon as they are that many."""
    leaders = [leader(target, TOPIC, partition)[0] for partition in range(PARTITIONS)]
    end = time.monotonic() + 5 * GUARD_S
    while True:
        answers = [call(node, "list_offsets", 1, replica_id=-1, topics=[{"name": TOPIC, "partitions": [
            {"partition_index": partition, "timestamp": -1} for partition in range(PARTITIONS) if leaders[partition] is node]}])
            for node in set(leaders)]
        rows = [row for answer in answers for row in answer["topics"][0]["partitions"]]
        if any(row["error_code"] for row in rows):  # A broker that waits for a saturated disk can lose its partitions.
            leaders = [leader(target, TOPIC, partition)[0] for partition in range(PARTITIONS)]
        stored = sum(max(0, row["offset"]) for row in rows)
        if stored >= count:
            return stored, time.monotonic()
        assert time.monotonic() < end, "%d of %d records were copied" % (stored, count)
        time.sleep(0.02)


def measure(source, target, jvm=None):
    first, begin = wait_for_records(target, RECORDS // 2)
    meters = Meter(target), Meter(types.SimpleNamespace(nodes={1: types.SimpleNamespace(process=jvm)})), Meter(source)
    last, end = wait_for_records(target, RECORDS + 1)
    gigabytes = (last - first) * RECORD_BYTES / 1e9
    nodes, maker, origin = (meter.used_cpu_s() / gigabytes for meter in meters)
    check_stored(target, TOPIC, RECORDS + 1)
    return dict(zip(COLUMNS, (gigabytes * 1000 / (end - begin), nodes + maker, nodes, origin, meters[0].memory_mb("VmHWM"),
                              meters[1].memory_mb("VmHWM") if jvm else 0), strict=True))


def by_mirror(source, target):
    target.cairn("mirror", "create", "old", "--source", source.bootstrap, "--topics", TOPIC, "--wait", 0)
    return measure(source, target)


def by_mirror_maker(source, target):
    path = os.path.join(target.directory, "mm2.properties")
    places = {"old.bootstrap.servers": source.bootstrap, "new.bootstrap.servers": target.bootstrap}
    with open(path, "w") as file:
        file.writelines("%s=%s\n" % item for item in {**MIRROR_MAKER, **places}.items())
    command = ["java", *SwiftKafkaNode.flags, "-cp", class_path(hosted=False), "org.apache.kafka.connect.mirror.MirrorMaker", path]
    with open(os.path.join(target.directory, "mm2.log"), "w") as log, subprocess.Popen(command, stdout=log, stderr=log) as jvm:
        try:
            return measure(source, target, jvm)
        finally:
            jvm.kill()


def run(name, way, source, nodes):
    with contextlib.closing(Cluster(nodes, **SETTINGS)) as target:
        os.sync()  # What the last run has left to write is not this one's work.
        figures = way(source, target.start())
    print("%-28s" % name + "".join("%17.2f" % figure for figure in figures.values()), flush=True)
    return figures


def main():
    with contextlib.closing(SwiftKafkaCluster(1, **SETTINGS, offsets_topic_replication_factor=1)) as source:
        fill(source.start())
        print("%-28s" % "" + "".join("%17s" % column for column in COLUMNS), flush=True)
        ours = run("mirror, 1 node", by_mirror, source, 1)
        theirs = run("MirrorMaker 2, 1 node", by_mirror_maker, source, 1)
        replicated = run("mirror, 3 nodes, 3 replicas", by_mirror, source, 3)
    speed, cpu = (ours[column] / theirs[column] for column in COLUMNS[:2])
    memory = max(one["node peak MB"] for one in (ours, replicated))
    for text, reached in (("%.1f times MirrorMaker's throughput (aim: at least %d)" % (speed, SPEED_RATIO_MIN), speed >= SPEED_RATIO_MIN),
                          ("%.2f of its CPU time (aim: at most %g)" % (cpu, CPU_RATIO_MAX), cpu <= CPU_RATIO_MAX),
                          ("%.0f MB a node (aim: under %d)" % (memory, NODE_MB_MAX), memory < NODE_MB_MAX)):
        print("%s: %s" % ("reached" if reached else "MISSED", text))
