"""make drill W=soak: four brokers that lead a full life for SECONDS, while all but one of them die again and again.

Records are written, read by a group, committed in transactions, compacted and aged; topics come and go, replicas move.
The first node is never killed. What it uses is printed every minute, and in the end it may not need more than it
did when half of the time was over. Nothing that was acknowledged may be lost, doubled or out of order.
"""
import json
import os
import random
import statistics
import sys
import time
import types

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, ".."))

import faults  # noqa: E402
import loads  # noqa: E402
from support.clients import Writer, check_complete, read_all  # noqa: E402
from support.cluster import Cluster, wait_for  # noqa: E402

FAULTS = ("kill", "pause", "tear", "wipe")
NODES, MB = 4, 1 << 20
GROWTH = 1.1  # Of memory and descriptors in the second half. A leak of a byte in each request is more.


class Steady(loads.Repeated):
    """Something that is done RATE times a second."""

    RATE = 100

    def __init__(self, cluster):
        self.cluster, self.count = cluster, 0
        self.begin()
        super().__init__()

    def work(self):
        if self.step(self.count):
            self.succeeded()
        self.count += 1
        time.sleep(1 / self.RATE)


class Writing(Steady):
    """Goes on when each partition has acknowledged a record."""

    keeps = False  # What was acknowledged, in the memory of this program.

    def begin(self):
        self.cluster.create(self.topic, replicas=3, **self.config)
        self.writer, self.seen, self.heard = Writer(self.cluster, self.topic), 0, set()

    def step(self, count):
        self.write(count)
        before, self.seen = self.seen, len(self.writer.acknowledged)
        self.heard.update(partition for partition, _, _ in self.writer.acknowledged[before:])
        grown = len(self.heard) == self.config.get("partitions", 1)
        if grown:
            self.heard.clear()
        if not self.keeps:
            del self.writer.acknowledged[:]
            self.seen = 0
        return grown


class Numbers(Writing):
    """What is written once and kept."""

    topic, config, keeps = "kept", {"partitions": loads.PARTITIONS}, True

    def write(self, count):
        self.writer.write(b"%d" % count, partition=count % loads.PARTITIONS)

    def finish(self):
        self.stop()
        check_complete(self.cluster, self.topic, self.writer, loads.PARTITIONS)
        return {"acknowledged": self.count, "lost": 0, "duplicated": 0, "reordered": 0}


class Readers(loads.Group):
    source = Numbers

    def work(self):
        super().work()
        time.sleep(0.05)


class Commits(loads.Transactions):
    def work(self):
        super().work()
        time.sleep(0.05)


class Table(Writing):
    """A compacted topic: only the last value of each key counts, and the log stays small."""

    topic, KEYS, LIMIT_MB = "table", 1000, 24
    config = {"cleanup_policy": "compact", "segment_bytes": MB, "min_cleanable_dirty_ratio": 0.1}

    def begin(self):
        super().begin()
        self.values = {}

    def write(self, count):
        key = b"%d" % random.randrange(self.KEYS)
        self.values[key] = b"%s=%d" % (key, count)
        self.writer.write(self.values[key].ljust(500), key=key)

    def finish(self):
        self.stop()
        self.writer.finish()
        found = {}
        for _, value in read_all(self.cluster, self.topic)[0]:
            found[value.partition(b"=")[0]] = value.rstrip()
        assert found == self.values, "the compacted topic has other values than were written"


class Aged(Writing):
    """A topic of which only the last megabytes are kept."""

    topic, LIMIT_MB = "aged", 12
    config = {"retention_bytes": 4 * MB, "segment_bytes": MB}

    def write(self, count):
        self.writer.write(os.urandom(1000))

    def finish(self):
        self.stop()
        self.writer.finish()


class Churn(Steady):
    """Topics that are made, written, read and deleted."""

    RATE = 1

    def begin(self):
        pass

    def step(self, count):
        topic = "passing-%d" % count
        self.cluster.create(topic, partitions=4, replicas=3)
        writer = Writer(self.cluster, topic)
        for number in range(100):
            writer.write(b"%d" % number)
        # kcat puts its first question to one node only, also when that dies over it and stays away.
        safely = types.SimpleNamespace(bootstrap=self.cluster.spared.address, cairn=self.cluster.cairn)
        check_complete(safely, topic, writer, 4)
        self.cluster.cairn("topic", "delete", topic)
        return True

    finish = loads.Repeated.stop


class Moves(Steady):
    """Replicas that are taken to other brokers, one partition at a time."""

    RATE = 0.2

    def begin(self):
        self.path = os.path.join(self.cluster.directory, "plan")

    def step(self, count):
        place = {"topic": Numbers.topic, "partition": count % loads.PARTITIONS,
                 "replicas": random.sample(sorted(self.cluster.nodes), 3)}
        with open(self.path, "w") as file:
            json.dump({"version": 1, "partitions": [place]}, file)
        command = ("kafka-reassign-partitions", "--reassignment-json-file", self.path)
        wait_for(lambda: self.cluster.run(*command, "--execute").returncode == 0, "a move to begin")
        wait_for(lambda: "is completed" in self.cluster.run(*command, "--verify").stdout, "a move to end")
        return True

    finish = loads.Repeated.stop


def log_mb(node, topic):
    directory = os.path.join(node.disks[0], topic + "-0")
    return sum(entry.stat().st_size for entry in os.scandir(directory)) / MB if os.path.isdir(directory) else 0


def usage(node):
    """Memory in MB, descriptors, threads."""
    place = "/proc/%d/" % node.process.pid
    with open(place + "status") as file:
        fields = dict(line.split(":", 1) for line in file)
    return int(fields["VmRSS"].split()[0]) / 1024, len(os.listdir(place + "fd")), int(fields["Threads"])


def is_flat(samples):
    """The last quarter beside the one before the middle, by medians: it breathes while topics come and go."""
    quarter = len(samples) // 4
    before, after = samples[quarter: 2 * quarter], samples[-quarter:]
    return all(statistics.median(b) <= GROWTH * statistics.median(a) + 1 for a, b in zip(zip(*before), zip(*after)))


def live(cluster, all_loads, seconds):
    """Yields what the first node used, second by second."""
    witness, samples, struck = cluster.nodes[1], [], dict.fromkeys(FAULTS, 0)
    begin = shown = time.monotonic()
    print("%6s%9s%9s%9s%8s%10s%10s  %s" % ("MINUTE", "GAP MS", "RSS MB", "FILES", "THREADS", "TABLE MB", "AGED MB", "FAULTS SO FAR"))
    while time.monotonic() < begin + seconds:
        name = random.choice(FAULTS)
        mend = faults.FAULTS[name].strike(cluster, all_loads[0])
        gaps = [load.mark() for load in all_loads if not isinstance(load, Moves)]  # They may wait for a node that is down.
        mend()
        cluster.wait_ready()
        wait_for(lambda: faults.is_whole(cluster), "the cluster to be whole again")
        struck[name] += 1
        for _ in range(5):
            samples.append(usage(witness))
            time.sleep(1)
        if time.monotonic() >= shown + 60:
            shown += 60
            row = (shown - begin) / 60, max(gaps), *samples[-1], log_mb(witness, Table.topic), log_mb(witness, Aged.topic)
            print("%6d%9d%9.1f%9d%8d%10.1f%10.1f  %s" % (*row, " ".join("%s:%d" % item for item in struck.items())), flush=True)
    return samples


def main():
    seconds = int(os.environ.get("SECONDS") or 3600)
    cluster = Cluster(NODES, controller_quorum_auto_join_enable="true", log_retention_check_interval_ms=10000,
                      log_cleaner_backoff_ms=5000, log_segment_delete_delay_ms=5000)
    cluster.spared = cluster.nodes[1]
    good = False
    try:
        cluster.start()
        all_loads = [make(cluster) for make in (Readers, Commits, Table, Aged, Churn, Moves)]
        samples = live(cluster, all_loads, seconds)
        results = [load.finish() for load in reversed(all_loads)]
        for totals in filter(None, results):
            print(" ".join("%s: %d" % item for item in totals.items()))
            assert not totals["lost"] + totals["duplicated"] + totals["reordered"]
        for load in (Table, Aged):
            for node in cluster.nodes.values():
                wait_for(lambda: log_mb(node, load.topic) < load.LIMIT_MB, "the log of %s to become small" % load.topic)
        assert is_flat(samples), "the first node needs more and more"
        good = True
        print("Nothing lost, and the first node needs no more than before.")
    finally:
        cluster.close(keep=not good)
        if not good:
            print("Logs and data are in %s" % cluster.directory, file=sys.stderr)


if __name__ == "__main__":
    main()
