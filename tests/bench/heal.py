"""make bench W=heal: what the balancer's repair copies, what producers notice of it, and what planning costs.

repair: three nodes run throughout. In each pair a fourth broker gets one replica of each partition of a topic of
MEGABYTES (1000), and is killed. A producer writes 2,000 records of 1 KiB a second with acks=all to a topic on the
three nodes: while nothing moves, and during the repair at the default throttle. The copied bytes are what the kernel
counts as received on the three nodes' connections to brokers, less that count for the producer's records alone.

planning: planning.c, with 10,000 and with 100,000 partitions.

    ROWS=REGEX    only the part whose name matches
    PAIRS=5       the number of repairs, and of runs of each plan; figures are medians
"""
import collections
import contextlib
import json
import os
import pathlib
import re
import statistics
import subprocess
import time

from intervals import judge, select_rows
from support.cluster import BROKER_PORT, GUARD_S, ROOT, Cluster, Node, wait_for
from support.schemas import call
from workloads import load

PLANNING = os.path.join(ROOT, "build", "release", "planning")
BYTES_RATIO_MAX, P99_RATIO_MAX, CPU_RATIO_MAX, CALL_MS_MAX = 1.1, 2, 15, 20
SURVIVORS, VICTIM, PARTITIONS = (1, 2, 3), 4, 30
RATE, RECORD_BYTES = 2000, 1024
MEASURED_SHARE = 0.8  # Of the shortest time that the throttle allows for the repair.
FEW, MANY = 10000, 100000
CALLS = "balancer_begin_plan", "balancer_take_plan", "balancer_tick", "balancer_on_heartbeat"
SETTINGS = {"auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false", "log.segment.delete.delay.ms": 0,
            "balancer.heal.broker.failure.threshold.ms": 1000, "balancer.disk.max.load": 1}
# Each survivor lacks a third of the partitions, and leads another third.
ASSIGNMENT = [[SURVIVORS[index % 3], SURVIVORS[(index + 1) % 3], VICTIM] for index in range(PARTITIONS)]
Figures = dict[str, float]


def print_row(label: str, cells: list[str]) -> None:
    print(f"  {label:24}" + "".join(f"{cell:>14}" for cell in cells), flush=True)


def median_of(runs: list[Figures], name: str) -> float:
    return statistics.median(run[name] for run in runs)


# ---- a repair ----

def received_bytes(cluster: Cluster) -> collections.Counter[str]:
    """For each connection that one of the three nodes has opened to a broker."""
    pids = {node.process.pid for node in cluster.nodes.values()}
    text = subprocess.check_output(["ss", "-tinpHO", "state", "established", f"dport = :{BROKER_PORT}"], text=True)
    found = re.findall(r"(\S+ +\S+) +users:.*?pid=(\d+).*?bytes_received:(\d+)", text)
    return collections.Counter({" ".join(ends.split()): int(count) for ends, pid, count in found if int(pid) in pids})


def stored_bytes(node: Node) -> int:
    return sum(path.stat().st_size for path in pathlib.Path(node.disks[0]).glob("stored-*[0-9]/*.log"))


def status(cluster: Cluster) -> dict:
    response: dict = call(cluster.nodes[1], "describe_balancer", 0, moves_max=0)
    assert not response["error_code"], response["error_message"]
    return response


def is_whole(cluster: Cluster, with_victim: bool) -> bool:
    rows = cluster.ask("topic", "describe", "stored")
    return all(len(row["replicas"]) == len(row["isr"]) == 3 and (VICTIM in row["replicas"]) == with_victim for row in rows)


def start_victim(cluster: Cluster, victim: Node) -> None:
    victim.start(process_roles="broker", listeners="PLAINTEXT://" + victim.address)
    wait_for(victim.answers, "the fourth broker to listen")
    cluster.cairn("ready", "--wait", GUARD_S, "--brokers", len(SURVIVORS) + 1)


def refill_victim(cluster: Cluster, victim: Node) -> None:
    start_victim(cluster, victim)
    plan = pathlib.Path(cluster.directory, "plan.json")
    moves = [{"topic": "stored", "partition": index, "replicas": replicas} for index, replicas in enumerate(ASSIGNMENT)]
    plan.write_text(json.dumps({"version": 1, "partitions": moves}))
    cluster.cairn("kafka-reassign-partitions", "--execute", "--reassignment-json-file", plan)


def p99_ms(cluster: Cluster, count: int) -> float:
    return float(load("produce", cluster, "live", count, RECORD_BYTES, RATE, acks="all", linger_ms=0,
                      sticky_partitioning_linger_ms=0, socket_nagle_disable="true")["p99_ms"])


def measure_quiet(cluster: Cluster, count: int) -> Figures:
    os.sync()
    before = received_bytes(cluster)
    return {"quiet": p99_ms(cluster, count), "live": (received_bytes(cluster) - before).total()}


def measure_repair(cluster: Cluster, count: int) -> Figures:
    os.sync()
    before = received_bytes(cluster)
    cluster.cairn("config", "set", "balancer.enable=true", "--all-brokers")
    wait_for(lambda: status(cluster)["running_count"], "the repair to begin")
    begin, busy = time.monotonic(), p99_ms(cluster, count)
    assert not is_whole(cluster, with_victim=False), "the repair ended before the producer did; raise MEGABYTES"

    wait_for(lambda: is_whole(cluster, with_victim=False), "the repair to end")
    figures = {"busy": busy, "seconds": time.monotonic() - begin, "received": (received_bytes(cluster) - before).total()}
    cluster.cairn("config", "set", "balancer.enable=false", "--all-brokers")
    return figures


def measure_pair(cluster: Cluster, victim: Node, is_quiet_first: bool) -> Figures:
    wait_for(lambda: is_whole(cluster, with_victim=True), "the fourth broker to have its replicas")
    lost = stored_bytes(victim)
    victim.kill()
    wait_for(lambda: all(VICTIM not in row["isr"] for row in cluster.ask("topic", "describe", "stored")), "it to be fenced")

    count = int(RATE * MEASURED_SHARE * lost / len(SURVIVORS) / status(cluster)["throttle_bytes"])
    figures: Figures = {}
    for measure in (measure_quiet, measure_repair)[::1 if is_quiet_first else -1]:
        figures.update(measure(cluster, count))

    copied = figures["received"] - figures["live"]
    assert copied >= 0.99 * lost, f"only {copied} of {lost} bytes were counted, so a connection was closed"
    return {"lost MB": lost / 1e6, "copied/lost": copied / lost, "MB/s a target": copied / 1e6 / len(SURVIVORS) / figures["seconds"],
            "quiet p99 ms": figures["quiet"], "repair p99 ms": figures["busy"], "ratio": figures["busy"] / figures["quiet"]}


def repair(pairs: int) -> None:
    runs: list[Figures] = []
    with contextlib.closing(Cluster(len(SURVIVORS), **SETTINGS)) as cluster, contextlib.ExitStack() as stack:
        cluster.start().create("live", partitions=len(SURVIVORS))
        victim = Node(cluster, VICTIM)
        stack.callback(lambda: victim.process and victim.kill())
        start_victim(cluster, victim)

        cluster.place("stored", ",".join(":".join(map(str, replicas)) for replicas in ASSIGNMENT))
        records = int(os.environ.get("MEGABYTES") or 1000) * 10**6 // RECORD_BYTES
        load("produce", cluster, "stored", records, RECORD_BYTES, 0, acks="all", linger_ms=20, sticky_partitioning_linger_ms=0)
        p99_ms(cluster, RATE)

        for pair in range(pairs):
            if pair:
                refill_victim(cluster, victim)
            runs.append(measure_pair(cluster, victim, is_quiet_first=pair % 2 == 0))
            if not pair:
                print_row("repair", list(runs[0]))
            print_row(f"pair {pair + 1}", [f"{value:.3f}" for value in runs[-1].values()])

    print_row("median", [f"{median_of(runs, name):.3f}" for name in runs[0]])
    judge("bytes copied against bytes lost, in the worst pair", max(run["copied/lost"] for run in runs), most=BYTES_RATIO_MAX)
    judge("p99 during the repair against the quiet one", median_of(runs, "ratio"), most=P99_RATIO_MAX)


# ---- planning ----

def plan(case: str, partitions: int) -> Figures:
    figures: Figures = json.loads(subprocess.check_output([PLANNING, case, str(partitions)], timeout=GUARD_S))
    return figures


def planning(pairs: int) -> None:
    print_row("planning, CPU ms", ["moves", "plan_run", *(name.removeprefix("balancer_") for name in CALLS)])
    for case in "repair", "grow":
        runs = [{count: plan(case, count) for count in (FEW, MANY)} for _ in range(pairs)]
        few, many = ([run[count] for run in runs] for count in (FEW, MANY))
        for count, figures in (FEW, few), (MANY, many):
            times = [f"{median_of(figures, name):.2f}" for name in ("plan_run", *CALLS)]
            print_row(f"{case}, {count:,}", [f"{median_of(figures, 'moves'):.0f}", *times])

        ratio = statistics.median(run[MANY]["plan_run"] / run[FEW]["plan_run"] for run in runs)
        judge(f"{case}, CPU for {MANY:,} partitions against {FEW:,}", ratio, most=CPU_RATIO_MAX)
        judge(f"{case}, longest call on the control loop in ms", max(median_of(many, name) for name in CALLS), most=CALL_MS_MAX)


def main() -> None:
    for part in select_rows({"repair": repair, "planning": planning}, __doc__).values():
        part(int(os.environ.get("PAIRS") or 5))
