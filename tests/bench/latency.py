"""make bench W=latency: an acks=all write to three replicas, 100 a second, beside a bare relay of the same hops.

The same client (clients.c) sends one record of 100 bytes at a time to each system. The relay is three processes of
baseline.c: client to leader, leader to both followers, both back, leader to client. "relay with files" also appends
in each process; the limit refers to the one that does not. System calls are counted in a separate interval.
intervals.py has the options; LOOPS is 1,8 and DURATION 2.5 by default.
"""
import collections
import contextlib
import functools
import time

import syscalls
from intervals import CLIENTS, Options, appended_bytes, baseline, client_process, judge, print_table, profile, select_rows, take_turns
from machine import Theft
from scaling import ratio
from scaling_run import CACHING
from support.cluster import Cluster

RELAY, RELAY_WITH_FILES, TOPIC = "relay", "relay with files", "write-0"
RATE, REPLICAS, BATCH_BYTES = 100, 3, 170
WARM_UP_S, COUNTED_S, MEDIAN_RATIO_MAX = 0.3, 1, 1.5
COLUMNS = {"units/s": 0, "p50-ms": 3, "p99-ms": 3, "broker-us": 0, "client-us": 0, "wake-ups": 1, "switches": 1}
LEGEND = """\
broker-us, client-us  CPU time per write of the three nodes and of the client, in microseconds
wake-ups, switches    voluntary and all context switches of the three nodes, per write
"""


def start_cairn(stack, loops):
    """With min.insync.replicas=3, a write fails unless all replicas have it."""
    cluster = stack.enter_context(contextlib.closing(Cluster(REPLICAS, num_io_threads=loops, **CACHING))).start()
    cluster.place(TOPIC, "1:2:3", f"min.insync.replicas={REPLICAS}")
    cluster.wait_in_sync(TOPIC)
    return cluster


def describe_calls(calls, divisor):
    names = [f"{name} {count / divisor:.2f}" for name, count in calls.most_common() if count / divisor >= 0.05]
    return f"{calls.total() / divisor:5.1f}  {', '.join(names)}"


def count_calls(cluster, run, idle_s):
    """Yields lines of text. Heartbeats and timers are part of the counts, so an idle interval shows how many those are."""
    pids = [node.process.pid for node in cluster.nodes.values()]
    (counts, busy), (_, idle) = syscalls.count(pids, functools.partial(run, COUNTED_S, RATE), functools.partial(time.sleep, idle_s))
    writes = counts["units"]

    places = collections.defaultdict(collections.Counter)
    for (pid, is_main, name), count in busy.items():
        places[pid != pids[0], not is_main][name] += count

    background = f", of which idle nodes also make {idle.total() / idle_s * counts['seconds'] / writes:.1f}" if idle_s else ""
    yield f"{busy.total() / writes:.1f}{background}"
    for (is_follower, is_other), calls in sorted(places.items()):
        node, nodes = ("each follower", REPLICAS - 1) if is_follower else ("leader", 1)
        place = f"{node}, {'other threads' if is_other else 'main thread'}"
        yield f"{place:30}{describe_calls(calls, writes * nodes)}"


def check_files(cluster, writes):
    sizes = {appended_bytes(node) for node in cluster.nodes.values()}
    assert len(sizes) == 1 and min(sizes) >= writes * BATCH_BYTES, f"the relay's files have {sizes} bytes after {writes} writes"


def main():
    options = Options(loops="1,8", seconds=2.5)
    rows = select_rows(options.loops, __doc__)
    print(f"{options}\n{LEGEND}", flush=True)

    with contextlib.ExitStack() as stack:
        clusters = {label: stack.enter_context(baseline(REPLICAS, appends=label == RELAY_WITH_FILES))
                    for label in (RELAY, RELAY_WITH_FILES) if options.peer}
        clusters.update({label: start_cairn(stack, loops) for label, loops in rows.items()})
        clients = {label: stack.enter_context(client_process([CLIENTS, "write", "1", cluster.nodes[1].address]))
                   for label, cluster in clusters.items()}
        for run in clients.values():
            run(WARM_UP_S, 10 * RATE)

        theft = Theft()
        samples = take_turns(clusters, options, lambda label, sample, seconds: sample.measure(clusters[label], clients[label], seconds, RATE))
        if options.peer:
            check_files(clusters[RELAY_WITH_FILES], sum(sample.counts["units"] for sample in samples[RELAY_WITH_FILES]))

        counted = [label for label in clusters if label != RELAY_WITH_FILES] if syscalls.can_count() else []
        calls = {label: list(count_calls(clusters[label], clients[label], COUNTED_S if label in rows else 0)) for label in counted}
        profiles = {label: profile(clients[label], options.seconds, RATE) for label in rows if options.profile}

    runs = {label: [sample.figures() for sample in samples[label]] for label in clusters}
    print_table(COLUMNS, runs, theft)
    for label, lines in calls.items():
        print(f"  system calls per write, {label}: " + "\n    ".join(lines))
    if not calls:
        print(f"  system calls are not counted, because perf cannot read {syscalls.EVENT} here")
    for label, tell in profiles.items():
        print(f"  profile with {label}: {tell()}")

    if options.peer:
        for label in rows:
            judge(f"{label}, median against the relay", ratio(runs[label], runs[RELAY], "p50-ms"), most=MEDIAN_RATIO_MAX)
