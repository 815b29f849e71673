"""make bench W=stall: what creating and deleting many partitions costs three nodes, and what clients notice.

Each case runs with a tenth of its partitions and then with all, in requests of 2,000 partitions with three replicas.
Meanwhile a busy loop takes one core, and a producer writes to another topic, which has a leader on every node.
A phase ends when every node has created, or renamed for deletion, every replica directory.

    W=stall-topics        only the 10,000 topics of one partition
    W=stall-partitions    only the 30,000 partitions, in topics of 2,000
"""
import contextlib
import multiprocessing
import os
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from multiprocessing.connection import Connection

import confluent_kafka
from confluent_kafka.admin import AdminClient, NewTopic
from support.cluster import GUARD_S, Cluster
from workloads import Meter

BATCH, NODES, RECORDS_S = 2000, 3, 200
CPU_RATIO_MAX, P99_MS_MAX = 12, 100
CASES = {"topics": (10000, 1), "partitions": (30000, BATCH)}  # Partitions in all, and in each topic.
COLUMNS = ("seconds", "CPU s", "user CPU s", "fenced", "elections", "p99 ms", "max ms")
Figures = dict[str, float]


@contextlib.contextmanager
def one_core_taken() -> Iterator[None]:
    process = subprocess.Popen([sys.executable, "-c", "import os\nparent = os.getppid()\nwhile os.getppid() == parent: pass"])
    try:
        os.sched_setaffinity(process.pid, {max(os.sched_getaffinity(0))})
        yield
    finally:
        process.kill()
        process.wait()


def produce(bootstrap: str, pipe: Connection) -> None:
    """Writes until the pipe is readable, then sends the latencies, counted from when each record was due."""
    producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap, "acks": "all", "linger.ms": 0})
    latencies_ms: list[float] = []
    for partition in range(NODES):
        producer.produce("live", b"first", partition=partition)
    producer.flush(GUARD_S)
    pipe.send("connected")
    due, sent = time.monotonic(), 0
    while not pipe.poll():
        def on_delivery(error: object, _: object, due: float = due) -> None:
            if not error:
                latencies_ms.append((time.monotonic() - due) * 1000)
        producer.produce("live", b"x" * 1024, partition=sent % NODES, on_delivery=on_delivery)
        due, sent = due + 1 / RECORDS_S, sent + 1
        while (left := due - time.monotonic()) > 0:
            producer.poll(max(left, 0.001))
    producer.flush(GUARD_S)
    pipe.send((sent, sorted(latencies_ms)))


def count_events(cluster: Cluster) -> tuple[int, int]:
    """Fencings so far, and the quorum's epoch, which each election raises."""
    text = "".join(node.log() for node in cluster.nodes.values())
    return text.count("Fencing broker"), max(map(int, re.findall(r"metadata quorum.* epoch=(\d+)", text)))


def user_cpu_s(meter: Meter) -> float:
    ticks = 0
    for pid in meter.pids:
        with open("/proc/%d/stat" % pid) as file:
            ticks += int(file.read().rpartition(")")[2].split()[11])
    return ticks / os.sysconf("SC_CLK_TCK")


def wait_for_directories(cluster: Cluster, count: int) -> None:
    end = time.monotonic() + GUARD_S
    for node in cluster.nodes.values():
        while sum(name.startswith("many_") and not name.endswith("-delete") for name in os.listdir(node.disks[0])) != count:
            assert time.monotonic() < end, "node %d does not reach %d replicas" % (node.id, count)
            time.sleep(0.1)


def measure(cluster: Cluster, request: Callable[[list], dict], batches: list[list], replicas_after: int) -> Figures:
    context = multiprocessing.get_context("spawn")  # librdkafka's threads do not survive a fork.
    pipe, other_end = context.Pipe()
    producer = context.Process(target=produce, args=(cluster.bootstrap, other_end), daemon=True)
    producer.start()
    other_end.close()
    pipe.recv()
    before, meter = count_events(cluster), Meter(cluster)
    user_s = user_cpu_s(meter)
    for batch in batches:
        for future in request(batch).values():
            future.result()
    wait_for_directories(cluster, replicas_after)
    costs = (time.monotonic() - meter.begin, meter.used_cpu_s(), user_cpu_s(meter) - user_s)
    pipe.send("stop")
    sent, latencies_ms = pipe.recv()
    producer.join()
    assert len(latencies_ms) == sent, "%d of %d records were acknowledged" % (len(latencies_ms), sent)
    events = [now - then for now, then in zip(count_events(cluster), before, strict=True)]
    return dict(zip(COLUMNS, (*costs, *events, latencies_ms[sent * 99 // 100], latencies_ms[-1]), strict=True))


def run(cluster: Cluster, partitions: int, per_topic: int) -> dict[str, Figures]:
    cluster.start()
    cluster.create("live", partitions=NODES, replicas=NODES)
    # The underscore makes the controller look for names that collide.
    topics = [NewTopic("many_%d" % first, min(per_topic, partitions - first), NODES) for first in range(0, partitions, per_topic)]
    step = BATCH // per_topic
    batches = [topics[first:first + step] for first in range(0, len(topics), step)]
    names = [[topic.topic for topic in batch] for batch in batches]
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    admin.list_topics(timeout=GUARD_S)
    with one_core_taken():
        return {"create": measure(cluster, lambda batch: admin.create_topics(batch, operation_timeout=60), batches, partitions),
                "delete": measure(cluster, lambda batch: admin.delete_topics(batch, operation_timeout=60), names, 0)}


def judge(few: Figures, many: Figures) -> str:
    ratio = many["CPU s"] / few["CPU s"]
    calm = not any(one["fenced"] or one["elections"] or one["p99 ms"] >= P99_MS_MAX for one in (few, many))
    return "%.1f times the CPU; %s: at most %d times, nobody fenced, no election, p99 under %d ms" % (
        ratio, "reached" if calm and ratio <= CPU_RATIO_MAX else "MISSED", CPU_RATIO_MAX, P99_MS_MAX)


def case(name: str) -> None:
    total, per_topic = CASES[name]
    print("\n%-18s" % name + "".join("%12s" % column for column in COLUMNS))
    results = []
    # Files are removed at the end only: ext4 without a journal searches past recently freed inodes for each new one.
    with contextlib.ExitStack() as stack:
        for partitions in total // 10, total:
            cluster = Cluster(NODES, auto_create_topics_enable="false")
            stack.callback(cluster.close)
            results.append(run(cluster, partitions, per_topic))
            cluster.close(keep=True)
            for phase, figures in results[-1].items():
                print("%-8s%10s" % (phase, format(partitions, ",")) + "%12.2f%12.2f%12.2f%12d%12d%12.1f%12.1f" % (*figures.values(),), flush=True)
        for phase in results[0]:
            print("%s: %s" % (phase, judge(results[0][phase], results[1][phase])), flush=True)


TABLES = {"stall": lambda: [case(name) for name in CASES], "stall-topics": lambda: case("topics"),
          "stall-partitions": lambda: case("partitions")}
