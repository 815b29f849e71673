"""`make bench W=import`: how the time and memory of `cairn import` grow with partitions and data.

The source is the killed node of tests/support/kafka_dirs/, with topics added to its metadata log and its first log directory.
"""
import json
import os
import re
import statistics
import subprocess
import time
from pathlib import Path

from machine import read
from support.cluster import CAIRN
from support.imported import append, new_dir, topic_records, unpack

PER_TOPIC = 50
SIZES = [(0, 0), (500, 100), (5000, 1000), (500, 1000)]  # Partitions, MB.


def add_partitions(node, count, megabytes):
    """Each has the six files of a replica with one segment. The import does not parse records, so these are random bytes."""
    segment = b"\xff" * 32 + os.urandom(megabytes * 10 ** 6 // max(count, 1))
    files = {"partition.metadata": bytes(43), "leader-epoch-checkpoint": bytes(8), "%020d.log" % 0: segment, "%020d.snapshot" % 1: bytes(56),
             "%020d.index" % 0: bytes(len(segment) // 512), "%020d.timeindex" % 0: bytes(len(segment) // 341)}
    for first in range(0, count, PER_TOPIC):
        append(node, *topic_records("t%d" % first, *((index, [1]) for index in range(PER_TOPIC))))
        for index in range(PER_TOPIC):
            directory = Path(node.disks[0], "t%d-%d" % (first, index))
            directory.mkdir()
            for name, content in files.items():
                (directory / name).write_bytes(content)


def run(node, target):
    """Seconds, seconds of CPU, peak resident KB, and whether it used reflinks. The time includes the import's final sync."""
    os.sync()
    began, peak = time.monotonic(), 0
    process = subprocess.Popen([CAIRN, "import", Path(node.directory, "server.properties"), "--to", target, "-o", "json"], stdout=subprocess.PIPE)
    while True:  # The peak in wait4()'s result would be that of this program, from before exec().
        peak = max([peak, *map(int, re.findall(r"VmHWM:\s*(\d+)", read("/proc/%d/status" % process.pid)))])
        ended, process.returncode, usage = os.wait4(process.pid, os.WNOHANG)
        if ended:
            break
        time.sleep(0.005)
    seconds, report = time.monotonic() - began, json.load(process.stdout)[0]
    assert process.returncode == 0 and not report["refusals"], report
    return seconds, usage.ru_utime + usage.ru_stime, peak, report["cloned_bytes"] > 0


def measure(node, partitions, megabytes, runs):
    add_partitions(node, partitions, megabytes)
    results = [run(node, new_dir(node) + str(number)) for number in range(runs)]
    return [statistics.median(column) for column in zip(*results, strict=True)]


def main():
    runs, rows, clusters = int(os.environ.get("PAIRS") or 1), [], []
    print("%10s %6s %8s %8s %8s %18s  %s" % ("partitions", "MB", "seconds", "CPU s", "peak KB", "bytes a partition", "by"))
    try:
        for partitions, megabytes in SIZES:
            clusters.append(unpack("killed"))
            seconds, cpu, peak, cloned = measure(clusters[-1].nodes[1], partitions, megabytes, runs)
            rows.append((seconds, cpu, peak))
            each = "%d" % ((peak - rows[0][2]) * 1024 / partitions) if partitions else "-"
            print("%10d %6d %8.2f %8.2f %8d %18s  %s" % (partitions, megabytes, seconds, cpu, peak, each, "reflink" if cloned else "copy"), flush=True)
        print("10 times the partitions and data: %.1f times the time (aim: at most 12), %.1f times the CPU time" % (rows[2][0] / rows[1][0], rows[2][1] / rows[1][1]), flush=True)
    finally:  # Not earlier: ext4 is slow to create files while it has inodes that were just freed.
        for cluster in clusters:
            cluster.close()
