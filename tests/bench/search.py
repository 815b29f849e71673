"""make bench W=search: a search in the broker beside `kcat | grep`, and what a producer notices meanwhile.

One node has a topic of MEGABYTES (1000) in 4 partitions, in the page cache: uncompressed JSON records of about
1 KB, of which a few have the text that is searched for. Every search has to find exactly those.

Speed: the HTTP API and `cairn consume --contains` against `kcat | grep -F`. kcat runs with its defaults and with a
larger queue, and the faster one counts. Latency: a producer writes 2,000 records of 1 KiB a second with acks=all
to another topic, with searches running back to back, and without. Both are medians of pairs that take turns.
"""
import json
import os
import random
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable

from support.cluster import CAIRN, GUARD_S, Cluster
from support.http_api import Api
from workloads import Meter, load

NEEDLE, PARTITIONS, FILE_MB = "order-7f3a9c21", 4, 25
SPEED_MIN, P99_MAX = 5, 1.2
SPEED_PAIRS, LATENCY_PAIRS, RATE, LATENCY_S = 3, 9, 2000, 2
KCAT_SETTINGS = ("", "-X queued.min.messages=1000000 -X queued.max.messages.kbytes=262144 -X fetch.message.max.bytes=8000000")


def fill(cluster: Cluster, megabytes: int) -> int:
    """Returns how many records have the needle."""
    rng = random.Random(1)
    words = ["".join(rng.choices("etaoinshrdlucmfwyp", k=rng.randint(2, 9))) for _ in range(5000)]
    rounds = max(1, megabytes // FILE_MB)
    cluster.create("searched", PARTITIONS)
    with tempfile.NamedTemporaryFile("w", prefix="cairn-search-") as file:
        size, has_needle = 0, False
        while size < FILE_MB * 10**6:
            is_needle = not has_needle and size > FILE_MB * 10**6 // 2
            has_needle |= is_needle
            record = {"id": NEEDLE if is_needle else f"order-{rng.getrandbits(32):08x}", "amount": rng.randrange(10**6),
                      "note": " ".join(rng.choices(words, k=145))}
            size += file.write(json.dumps(record) + "\n")
        file.flush()
        for number in range(rounds):
            subprocess.run(["kcat", "-b", cluster.bootstrap, "-P", "-t", "searched", "-p", str(number % PARTITIONS), "-l", file.name],
                           check=True, timeout=GUARD_S)
    os.sync()
    return rounds


def search_http(cluster: Cluster) -> int:
    found, cursor = 0, ""
    while cursor is not None:
        page = Api(cluster.nodes[1]).get(f"/v1/topics/searched/records?contains={NEEDLE}&limit=10000&cursor={cursor}")
        found, cursor = found + len(page["records"]), page["next"]
    return found


def count_lines(command: str) -> int:
    return subprocess.run(command, shell=True, stdout=subprocess.PIPE, check=True, timeout=GUARD_S).stdout.count(b"\n")


def seconds(search: Callable[[], int], expected: int) -> float:
    begin = time.monotonic()
    found = search()
    assert found == expected, f"found {found} records of {expected}"
    return time.monotonic() - begin


def measure_speed(cluster: Cluster, expected: int) -> None:
    def grep(settings: str) -> float:
        command = f"kcat -b {cluster.bootstrap} -C -t searched -e -q -X fetch.wait.max.ms=10 {settings} | LC_ALL=C grep -F {NEEDLE}"
        return seconds(lambda: count_lines(command), expected)

    consume = f"{CAIRN} consume searched --until-end --contains {NEEDLE} --bootstrap-server {cluster.bootstrap}"
    ways = {"GET /v1/topics/TOPIC/records": lambda: search_http(cluster), "cairn consume --contains": lambda: count_lines(consume)}
    settings = min(KCAT_SETTINGS, key=grep)
    theirs, ours, cpu = [], {name: [] for name in ways}, []
    for _ in range(SPEED_PAIRS):
        theirs.append(grep(settings))
        for name, way in ways.items():
            meter = Meter(cluster)
            ours[name].append(seconds(way, expected))
            cpu.append(meter.used_cpu_s())
    for name, times in ours.items():
        ratio = statistics.median(their / our for their, our in zip(theirs, times, strict=True))
        print(f"{name}: {statistics.median(times):.2f} s; kcat | grep: {statistics.median(theirs):.2f} s; {ratio:.1f} times as fast; "
              f"{'reached' if ratio >= SPEED_MIN else 'MISSED'}: at least {SPEED_MIN}", flush=True)
    print(f"The broker's CPU time for one search: {statistics.median(cpu):.2f} s", flush=True)


def p99_ms(cluster: Cluster, expected: int, searching: bool, search_s: list[float]) -> float:
    stop, failures = threading.Event(), []

    def keep_searching() -> None:
        try:
            while searching and not stop.is_set():
                search_s.append(seconds(lambda: search_http(cluster), expected))
        except (AssertionError, OSError) as error:
            failures.append(error)

    thread = threading.Thread(target=keep_searching)
    thread.start()
    try:
        result = load("produce", cluster, "live", RATE * LATENCY_S, 1024, RATE, acks="all", linger_ms=0, socket_nagle_disable="true")
    finally:
        stop.set()
        thread.join()
    assert not failures, failures
    return float(result["p99_ms"])


def measure_latency(cluster: Cluster, expected: int) -> None:
    cluster.create("live")
    runs: dict[bool, list[float]] = {False: [], True: []}
    search_s: list[float] = []
    for pair in range(int(os.environ.get("PAIRS") or LATENCY_PAIRS)):
        for searching in (pair % 2 == 0, pair % 2 == 1):
            runs[searching].append(p99_ms(cluster, expected, searching, search_s))
    ratios = sorted(busy / quiet for busy, quiet in zip(runs[True], runs[False], strict=True))
    ratio = statistics.median(ratios)
    print(f"Produce p99 during searches: {statistics.median(runs[True]):.2f} ms; without: {statistics.median(runs[False]):.2f} ms; "
          f"ratio {ratio:.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f}); {'reached' if ratio <= P99_MAX else 'MISSED'}: at most {P99_MAX}")
    print(f"Meanwhile {len(search_s)} searches took {statistics.median(search_s):.2f} s each")


def main() -> None:
    cluster = Cluster(1, admin_access="full")
    try:
        expected = fill(cluster.start(), int(os.environ.get("MEGABYTES") or 1000))
        print(f"{expected * FILE_MB} MB in {PARTITIONS} partitions; {expected} records match", flush=True)
        measure_speed(cluster, expected)
        measure_latency(cluster, expected)
    finally:
        cluster.close()
