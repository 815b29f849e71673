"""What `make bench` measures: each workload takes a fresh cluster and yields {figure: value}.

The end of a figure's name tells its unit; those that end in "/s" are better when they are high, all others when
they are low. The client is librdkafka (load.c), the same for both systems.
"""
import glob
import json
import os
import selectors
import signal
import socket
import statistics
import struct
import subprocess
import time

from jvm import QUIET, class_path
from support.cluster import CAIRN, GUARD_S, ROOT, wait_for

LOAD, CROWD = (os.path.join(ROOT, "build", "release", name) for name in ("load", "crowd"))
QUEUE = {"queue.buffering.max.kbytes": 1000000}
# Many virtual machines give memory back to their host when it was free for a second or two, and fetch it again when
# a file grows: that makes writing ten times dearer, whoever writes. A log that ends behind as it grows in front, as it
# does on every broker that has run for some weeks, uses the same memory again and again.
FLOWING = {"retention_bytes": 256 << 20, "segment_bytes": 64 << 20}


def process_cpu_s(pid):
    # The clock of another process, as clock_getcpuclockid() names it: /proc counts in hundredths of a second.
    return time.clock_gettime(~pid << 3 | 2)


class Meter:
    """Processor time and memory of all brokers."""

    def __init__(self, cluster):
        self.pids = [node.process.pid for node in cluster.nodes.values() if node.process]
        self.cluster, self.begin, self.start_cpu = cluster, time.monotonic(), self.cpu_s()

    def cpu_s(self):
        return sum(map(process_cpu_s, self.pids))

    def used_cpu_s(self):
        self.cluster.window = (self.begin, time.monotonic())  # What a profile is to be about.
        return self.cpu_s() - self.start_cpu

    def memory_mb(self, field="VmRSS"):
        """Of the largest one."""
        sizes = []
        for pid in self.pids:
            with open("/proc/%d/status" % pid) as file:
                sizes += [int(line.split()[1]) / 1024 for line in file if line.startswith(field + ":")]
        return max(sizes)


def start_load(mode, cluster, topic, *arguments, **settings):
    options = {name.replace("_", "."): value for name, value in settings.items()}
    command = [LOAD, mode, getattr(cluster, "way", None) or cluster.bootstrap, topic, *map(str, arguments)]
    command += ["%s=%s" % item for item in {**getattr(cluster, "client", {}), **options}.items()]
    return subprocess.Popen(command, stdout=subprocess.PIPE, text=True)


def result_of(process):
    out = process.communicate(timeout=900)[0]
    assert process.returncode == 0, " ".join(process.args) + "\n" + out
    return json.loads(out)


def load(*arguments, **settings):
    return result_of(start_load(*arguments, **settings))


def check_stored(cluster, topic, records):
    """Each `load produce` writes one more than it counts. With acks=1 the end is told a moment after the last word."""
    def stored():
        return sum(int(line.rpartition(":")[2]) for line in cluster.cairn("kafka-get-offsets", "--topic", topic).split())
    wait_for(lambda: stored() >= records, "%d records in %s" % (records, topic))
    assert stored() == records, "%s has %d records, and %d were written" % (topic, stored(), records)


# ---- writing ----

def produce(cluster, batch, count, size=1024, partitions=1, replicas=1, acks="1", config=None, **settings):
    """As much as is measured comes before it, so that a JVM is warm."""
    cluster.create("t", partitions=partitions, replicas=replicas, **FLOWING, **(config or {}))
    options = {"acks": acks, "batch_size": batch, "linger_ms": 5, **QUEUE, **settings}
    load("produce", cluster, "t", count, size, 0, **options)
    meter = Meter(cluster)
    result = load("produce", cluster, "t", count, size, 0, **options)
    figures = {"MB/s": result["mb_s"], "CPU-s/GB": meter.used_cpu_s() / (count * size / 1e9), "peak RSS MB": meter.memory_mb("VmHWM")}
    check_stored(cluster, "t", 2 * (count + 1))
    return figures


def p1_large(cluster):
    """1 KiB records, batches of 1 MB, acks=1, one replica"""
    return produce(cluster, 1000000, 2000000)


def p1_small(cluster):
    """1 KiB records, batches of 16 KB, acks=1, one replica"""
    return produce(cluster, 16384, 500000)


def p1_tiny(cluster):
    """100 B records, batches of 1 MB, acks=1, one replica"""
    return produce(cluster, 1000000, 5000000, size=100)


def p1_fat(cluster):
    """10 KiB records, batches of 64 KB, acks=1, one replica"""
    return produce(cluster, 65536, 100000, size=10240)


def p2(cluster):
    """1 KiB records over 1,000 partitions, acks=1, one replica"""
    return produce(cluster, 65536, 500000, partitions=1000)


def p3_large(cluster):
    """1 KiB records, batches of 1 MB, acks=all, three replicas"""
    return produce(cluster, 1000000, 1000000, partitions=3, replicas=3, acks="all")


def p3_small(cluster):
    """1 KiB records, batches of 16 KB, acks=all, three replicas"""
    return produce(cluster, 16384, 200000, partitions=3, replicas=3, acks="all")


def p3_wide(cluster):
    """1 KiB records over 48 partitions, batches of 16 KB, acks=all, three replicas"""
    return produce(cluster, 16384, 200000, partitions=48, replicas=3, acks="all")


def p4(cluster):
    """1 KiB records, batches of 1 MB that the client packs with lz4"""
    return produce(cluster, 1000000, 1000000, compression_codec="lz4")


def p4_small(cluster):
    """1 KiB records, batches of 4 KB that the client packs with zstd"""
    return produce(cluster, 4096, 100000, compression_codec="zstd")


def p5(cluster):
    """writing and reading through TLS, 1 KiB records, batches of 1 MB"""
    figures = produce(cluster, 1000000, 1000000)
    fill(cluster, "kept", 1000000)
    meter = Meter(cluster)
    result = load("consume", cluster, "kept", 1000000, **READ_MUCH)
    return {**figures, "read MB/s": result["mb_s"], "read CPU-s/GB": meter.used_cpu_s() / 1.024}


def p7(cluster):
    """each batch synced to the disk before its acknowledgement, 16 partitions"""
    return produce(cluster, 16384, 100000, partitions=16, acks="all", config={"flush_messages": 1})


def p8(cluster):
    """50 producers, 48 partitions, batches of a millisecond"""
    cluster.create("t", partitions=48, replicas=1)
    options = {"acks": 1, "linger_ms": 1, "sticky_partitioning_linger_ms": 0}
    load("produce", cluster, "t", 500000, 1024, 0, **options, **QUEUE)
    meter, begin = Meter(cluster), time.monotonic()
    results = [result_of(one) for one in [start_load("produce", cluster, "t", 10000, 1024, 0, **options) for _ in range(50)]]
    seconds = time.monotonic() - begin
    return {"MB/s": 50 * 10000 * 1024 / 1e6 / seconds, "CPU-s/GB": meter.used_cpu_s() / 0.512,
            "ack p99 ms": max(result["p99_ms"] for result in results)}


def p6(cluster):
    """transactions of 100 records, acks=all, three replicas"""
    cluster.create("t", partitions=3, replicas=3)
    settings = {"transactional_id": "bench", "linger_ms": 0}
    load("commit", cluster, "t", 500, 100, 100, **settings)
    result = load("commit", cluster, "t", 500, 100, 100, **settings)
    return {"transactions/s": result["records_s"], "commit p50 ms": result["p50_ms"], "commit p99 ms": result["p99_ms"]}


def java_tool(name, cluster, *arguments):
    command = ["java", "-Xmx1g", *QUIET, "-cp", class_path(hosted=False), "org.apache.kafka.tools." + name,
               "--bootstrap-server", cluster.bootstrap, *map(str, arguments)]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=900).stdout.splitlines()[-1]


def j1(cluster):
    """kafka-producer-perf-test and kafka-consumer-perf-test: 1 KiB records, batches of 64 KB, one replica"""
    count, gigabytes = 1000000, 1.024
    fill(cluster, "warm", count, **FLOWING)
    cluster.create("t", replicas=1)
    meter = Meter(cluster)
    said = java_tool("ProducerPerformance", cluster, "--topic", "t", "--num-records", count, "--record-size", 1024,
                     "--throughput", -1, "--command-property", "acks=1", "batch.size=65536", "linger.ms=5")
    assert said.startswith("%d records sent" % count), said
    figures = {"MB/s": float(said.split()[3]) * 1024 / 1e6, "CPU-s/GB": meter.used_cpu_s() / gigabytes}
    meter = Meter(cluster)
    said = java_tool("ConsumerPerformance", cluster, "--topic", "t", "--num-records", count, "--timeout", 60000).split(", ")
    assert int(said[4]) == count, said
    return {**figures, "read MB/s": float(said[-1]) * 1024 / 1e6, "read CPU-s/GB": meter.used_cpu_s() / gigabytes}


def e1(cluster):
    """20 MB/s for SOAK_SECONDS (40), acks=all, three replicas, old segments going: the last quarter against the second"""
    rate, seconds = 20000, int(os.environ.get("SOAK_SECONDS") or 40)
    cluster.create("t", partitions=3, replicas=3, retention_bytes=32 << 20, segment_bytes=16 << 20)
    quarters = [(load("produce", cluster, "t", rate * seconds // 4, 1024, rate, acks="all", linger_ms=5)["p99_ms"],
                 Meter(cluster).memory_mb()) for _ in range(4)]
    return {"early ack p99 ms": quarters[1][0], "late ack p99 ms": quarters[3][0],
            "early RSS MB": quarters[1][1], "late RSS MB": quarters[3][1]}


# ---- reading ----

def fill(cluster, topic, records, **config):
    cluster.create(topic, replicas=1, **config)
    load("produce", cluster, topic, records, 1024, 0, acks=1, batch_size=1000000, linger_ms=5, **QUEUE)
    check_stored(cluster, topic, records + 1)


READ_MUCH = {"fetch_message_max_bytes": 10000000, "queued_max_messages_kbytes": 1000000}


def c1(cluster):
    """reading 2 GB from the page cache"""
    fill(cluster, "t", 2000000)
    return read_warm(cluster)


def c1_old(cluster):
    """the same after a restart: Cairn checks old records before it sends them"""
    fill(cluster, "t", 2000000)
    restarted_ms(cluster, lambda node: node.stop())
    return read_warm(cluster)


def read_warm(cluster):
    load("consume", cluster, "t", 2000000, **READ_MUCH)
    meter = Meter(cluster)
    result = load("consume", cluster, "t", 2000000, **READ_MUCH)
    return {"MB/s": result["mb_s"], "CPU-s/GB": meter.used_cpu_s() / 2.048}


def c2(cluster):
    """reading 2 GB from the disk while others write 1,000 records a second"""
    fill(cluster, "t", 2000000)
    cluster.create("live", replicas=1)
    os.sync()
    for path in glob.glob(os.path.join(cluster.nodes[1].disks[0], "t-0", "*.log")):
        with open(path, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    writer = start_load("produce", cluster, "live", 10000, 1024, 1000, acks=1, linger_ms=0)
    result = load("consume", cluster, "t", 2000000, **READ_MUCH)
    return {"MB/s": result["mb_s"], "ack p99 ms": result_of(writer)["p99_ms"]}


# ---- waiting ----

def latency(cluster, replicas, acks, rate):
    cluster.create("t", replicas=replicas)
    load("produce", cluster, "t", rate * 5, 1024, rate, acks=acks, linger_ms=0)
    result = load("produce", cluster, "t", rate * 10, 1024, rate, acks=acks, linger_ms=0)
    travel = load("travel", cluster, "t", rate * 5, 1024, rate, 1, **{"p:linger.ms": 0, "p:acks": acks, "c:fetch.wait.max.ms": 500})
    return {**{"ack %s ms" % part: result[part + "_ms"] for part in ("p50", "p99", "p999")},
            **{"end to end %s ms" % part: travel[part + "_ms"] for part in ("p50", "p99")}}


def l1_one(cluster):
    """1,000 records a second, acks=1, one replica"""
    return latency(cluster, 1, "1", 1000)


def l1_all(cluster):
    """300 records a second, acks=all, three replicas"""
    return latency(cluster, 3, "all", 300)


def l1_fast(cluster):
    """20,000 records a second on one connection, each sent at once, acks=all, three replicas"""
    cluster.create("t", replicas=3)
    result = load("produce", cluster, "t", 200000, 100, 20000, acks="all", linger_ms=0)
    return {"ack p50 ms": result["p50_ms"], "ack p99 ms": result["p99_ms"]}


def l2(cluster):
    """1,000 records a second to 100 consumers of one partition"""
    cluster.create("t", replicas=1)
    settings = {"p:linger.ms": 0, "p:acks": 1, "c:fetch.wait.max.ms": 500}
    load("travel", cluster, "t", 3000, 1024, 1000, 100, **settings)
    meter = Meter(cluster)
    result = load("travel", cluster, "t", 5000, 1024, 1000, 100, **settings)
    return {"end to end p50 ms": result["p50_ms"], "end to end p99 ms": result["p99_ms"], "CPU-s": meter.used_cpu_s()}


# ---- being there ----

def wait_idle(cluster, rests=False):
    """What the creation of topics leaves to do, new files to sync above all, is not idleness.

    Some never rest: they are idle when a second has cost about as much as the one before it, and those before that.
    So does each second of a long row of syncs: of who is known to rest that is not believed. One quiet second
    may be the one before the syncs begin.
    """
    costs = []

    def is_idle():
        meter = Meter(cluster)
        time.sleep(1)
        costs.append(meter.used_cpu_s())
        return (len(costs) > 1 and max(costs[-2:]) < 0.01) or (not rests and len(costs) > 10 and costs[-1] > 0.9 * min(costs[:-3]))
    wait_for(is_idle, "an idle cluster")


def idle_percent(cluster, seconds=10):
    meter = Meter(cluster)
    time.sleep(seconds)
    return meter.used_cpu_s() * 100 / seconds


def idle(cluster):
    """three nodes start, and have nothing to do with 100 partitions, then with 1,000"""
    cluster.create("t", partitions=100, replicas=3)
    wait_idle(cluster)
    figures = {"ready ms": cluster.started_ms, "idle CPU % of a core": idle_percent(cluster), "idle RSS MB": Meter(cluster).memory_mb()}
    cluster.create("more", partitions=900, replicas=3)
    wait_idle(cluster)
    return {**figures, "1,000: idle CPU % of a core": idle_percent(cluster)}


def many_partitions(cluster):
    """10,000 partitions on one node"""
    begin = time.monotonic()
    for topic in "t0", "t1":  # Apache Kafka makes no more than 10,000 records at once.
        cluster.create(topic, partitions=5000, replicas=1)
        wait_for(lambda: cluster.run("topic", "describe", topic).returncode == 0, "the topic")  # Kafka tells of it later.
        check_stored(cluster, topic, 0)
    figures = {"made in ms": (time.monotonic() - begin) * 1000}
    wait_idle(cluster)
    figures.update({"RSS MB": Meter(cluster).memory_mb(), "idle CPU % of a core": idle_percent(cluster)})
    return {**figures, "restart ms": restarted_ms(cluster, lambda node: node.stop())}


class Visitors:
    """Connections that have asked for the versions, and say nothing more."""

    HELLO = struct.pack(">ihhih", 10, 18, 0, 1, -1)

    def __init__(self, node, count):
        self.open = []
        waiting = selectors.DefaultSelector()
        for _ in range(count):
            one = socket.create_connection((node.host, node.port), GUARD_S)
            one.sendall(self.HELLO)
            waiting.register(one, selectors.EVENT_READ)
            self.open.append(one)
            while len(waiting.get_map()) > 100:
                self._hear(waiting)
        while waiting.get_map():
            self._hear(waiting)

    @staticmethod
    def _hear(waiting):
        for key, _ in waiting.select(GUARD_S):
            assert key.fileobj.recv(65536), "the broker hung up"
            waiting.unregister(key.fileobj)

    def close(self):
        for one in self.open:
            one.close()


def visitors(cluster):
    """10,000 connections that say nothing"""
    Visitors(cluster.nodes[1], 100).close()
    meter = Meter(cluster)
    before = meter.memory_mb()
    guests = Visitors(cluster.nodes[1], 10000)
    figures = {"RSS KB each": (meter.memory_mb() - before) * 1024 / 10000, "idle CPU % of a core": idle_percent(cluster, 5)}
    guests.close()
    return figures


def wait_ready(cluster):
    """As cluster.wait_ready(), which looks too seldom for who is ready within milliseconds."""
    begin = time.monotonic()
    while not all(node.answers() for node in cluster.nodes.values()) and time.monotonic() < begin + 1:
        time.sleep(0.001)
    cluster.wait_ready()


def start(cluster):
    """from exec to the first answer: an empty node, then with 1,000 partitions"""
    figures = {"empty ms": cluster.started_ms}
    cluster.create("t", partitions=1000, replicas=1)
    figures["1,000 partitions ms"] = restarted_ms(cluster, lambda node: node.stop())
    cluster.window = cluster.start_window  # The first aim is the hard one.
    return figures


def restarted_ms(cluster, end):
    node = cluster.nodes[1]
    end(node)
    begin = time.monotonic()
    node.start()
    wait_ready(cluster)
    cluster.window = (begin, time.monotonic())
    return (time.monotonic() - begin) * 1000


def recovery(cluster):
    """kill -9 with 4 GB in one partition, until it can be written again"""
    fill(cluster, "t", 4000000)
    cluster.nodes[1].kill()
    begin = time.monotonic()
    cluster.nodes[1].start()
    wait_ready(cluster)  # A client that is refused looks again after a second only.
    load("produce", cluster, "t", 1, 100, 0, acks=1)
    cluster.window = (begin, time.monotonic())
    return {"back after ms": (time.monotonic() - begin) * 1000}


# ---- failing ----

def gap(cluster, strike, **more):
    """The longest time without acknowledgements, 1,000 records a second."""
    cluster.create("t", replicas=3)
    settings = {"acks": "all", "linger.ms": 0, "topic.metadata.refresh.interval.ms": 500, "retry.backoff.ms": 20,
                "enable.idempotence": "true", **more}
    producer = start_load("produce", cluster, "t", 25000, 100, 1000, **settings)
    time.sleep(4)  # Steady by then.
    strike(cluster)
    return {"gap ms": result_of(producer)["max_ms"]}


def f1(cluster):
    """kill -9 of a leader, 1,000 records a second, acks=all"""
    return gap(cluster, lambda cluster: cluster.leader("t").kill())


def f1_usual(cluster):
    """kill -9 of a leader, ten times, a client with default settings that knows all brokers"""
    return usual_gaps(cluster, lambda leader, controller: leader != controller)


def f1_both(cluster):
    """the same with a leader that is the active controller, too"""
    return usual_gaps(cluster, lambda leader, controller: leader == controller)


def usual_gaps(cluster, is_meant):
    def victim():
        controller = cluster.controller()
        return next((node for node in map(cluster.leader, ["t"] * 6, range(6)) if is_meant(node, controller)), None)
    gaps = []
    cluster.create("t", partitions=6, replicas=3)
    for _ in range(10):
        node = wait_for(victim, "a leader to kill")
        producer = start_load("produce", cluster, "t", 3000, 100, 1000, acks="all")
        time.sleep(1.5)  # It has met all leaders by then.
        node.kill()
        gaps.append(result_of(producer)["max_ms"])
        node.start()
        cluster.wait_ready()
        cluster.wait_in_sync("t")
    return {"gap p50 ms": statistics.median(gaps), "gap worst ms": max(gaps)}


def f1_hang(cluster):
    """a leader hangs (SIGSTOP), 1,000 records a second, acks=all, a client that waits for half a second at most"""
    # What the hung leader was sent is sent again only when the client gives up: after a minute by default.
    return gap(cluster, lambda cluster: cluster.leader("t").signal(signal.SIGSTOP), socket_timeout_ms=500)


def without_controller(cluster, strike):
    """Whoever asks may be sent to the victim: he tries again after half a second."""
    cluster.create("before", replicas=3)
    victim = cluster.controller()
    others = ",".join(node.address for node in cluster.nodes.values() if node != victim)
    strike(victim)
    begin = time.monotonic()
    command = ["timeout", "0.5", CAIRN, "topic", "create", "after", "--replication-factor", "1", "--bootstrap-server", others]

    def is_made():
        done = subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        return done.returncode == 0 or "already exists" in done.stderr
    wait_for(is_made, "a controller")
    return {"gap ms": (time.monotonic() - begin) * 1000}


def f2(cluster):
    """kill -9 of the active controller, until a topic can be made"""
    return without_controller(cluster, lambda node: node.kill())


def f2_hang(cluster):
    """the active controller hangs (SIGSTOP), until a topic can be made"""
    return without_controller(cluster, lambda node: node.signal(signal.SIGSTOP))


def f3(cluster):
    """each of three nodes is stopped and started, 1,000 records a second, acks=all"""
    def roll(cluster):
        for node in cluster.nodes.values():
            node.stop()
            node.start()
            cluster.wait_ready()
            cluster.wait_in_sync("t")
    return gap(cluster, roll)


def groups(cluster):
    """consumer groups of the classic protocol: 100 members that meet, then 1,000 groups of five that stay"""
    cluster.create("t", replicas=3)
    figures = {}
    for name, count, members, seconds in (("100 members settle ms", 1, 100, 0), ("1,000 groups settle ms", 1000, 5, 10)):
        meter = Meter(cluster)
        command = [CROWD, cluster.bootstrap, "t", str(count), str(members), str(seconds)]
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=300)
        assert done.returncode == 0, done.stdout
        figures[name] = json.loads(done.stdout.splitlines()[0])["settled_ms"]
    figures["CPU-s for it and 10 s of heartbeats"] = meter.used_cpu_s()
    figures["RSS MB with 1,000 groups"] = meter.memory_mb()
    return figures


# ---- what they run on ----

def with_tls(cluster):
    """A listener of one node that speaks TLS, with keys of its own."""
    node, keys = cluster.nodes[1], os.path.join(cluster.directory, "keys")
    subprocess.run([CAIRN, "certs", "dev", "--dir", keys, "--host", node.host], check=True, stdout=subprocess.DEVNULL)
    places = ("PLAINTEXT://%s:9092" % node.host, "SSL://%s:9094" % node.host, "CONTROLLER://%s:9093" % node.host)
    cluster.settings.update({"listeners": ",".join(places), "ssl.keystore.type": "PEM",
                             "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
                             "ssl.keystore.location": os.path.join(keys, "server.pem")})
    cluster.way = node.host + ":9094"
    cluster.client = {"security.protocol": "ssl", "ssl.ca.location": os.path.join(keys, "ca.crt")}


def with_groups(cluster):
    """Alone, Apache Kafka has no coordinator otherwise."""
    cluster.settings["offsets.topic.replication.factor"] = 1


def with_usual_cleaning(cluster):
    """Three looks for old segments a second are for logs that flow."""
    del cluster.settings["log.retention.check.interval.ms"]


class Workload:
    def __init__(self, run, nodes=1, alone=False, prepare=None):
        self.run, self.about, self.nodes = run, run.__doc__, nodes
        self.alone = alone    # Apache Kafka would need minutes for it.
        self.prepare = prepare


WORKLOADS = {
    "S1": Workload(start),
    "M1": Workload(idle, 3, prepare=with_usual_cleaning),
    "N1": Workload(visitors),
    "N2": Workload(many_partitions, prepare=with_usual_cleaning),
    "P1": Workload(p1_large),
    "P1s": Workload(p1_small),
    "P1t": Workload(p1_tiny),
    "P1f": Workload(p1_fat),
    "P2": Workload(p2),
    "P3": Workload(p3_large, 3),
    "P3s": Workload(p3_small, 3),
    "P3w": Workload(p3_wide, 3),
    "P4": Workload(p4),
    "P4z": Workload(p4_small),
    "P5": Workload(p5, prepare=with_tls),
    "P6": Workload(p6, 3),
    "P7": Workload(p7),
    "P8": Workload(p8),
    "J1": Workload(j1, prepare=with_groups),
    "E1": Workload(e1, 3),
    "C1": Workload(c1),
    "C1o": Workload(c1_old),
    "C2": Workload(c2),
    "L1": Workload(l1_one),
    "L1r": Workload(l1_all, 3),
    "L1f": Workload(l1_fast, 3, alone=True),
    "L2": Workload(l2),
    "G1": Workload(groups, 3),
    "R1": Workload(recovery),
    "F1": Workload(f1, 3),
    "F1u": Workload(f1_usual, 3),
    "F1b": Workload(f1_both, 3),
    "F1h": Workload(f1_hang, 3),
    "F2": Workload(f2, 3),
    "F2h": Workload(f2_hang, 3),
    "F3": Workload(f3, 3),
}
