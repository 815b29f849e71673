"""make bench W=append: batches of 1 MB to one node, beside a minimal program that only receives and appends.

generator.c writes with acks=1 on eight connections, each to its own partition; the minimal program is baseline.c.
Both systems write to the page cache in short intervals, each to new files; scaling_run.py says why.
intervals.py has the options; LOOPS is 1,4 and DURATION 1.3 by default.
"""
import collections
import contextlib
import functools
import itertools

from intervals import Options, appended_bytes, baseline, judge, print_table, profile, select_rows
from machine import Theft
from scaling import figures_of, ratio
from scaling_run import (CACHING, CONNECTION_WARM_UP_S, INTERVAL_MB_MAX, INTERVAL_S, MEMORY_WARM_UP_S, Load, Sample,
                         create_topic, delete_topic, generator, in_turns, measure_interval)
from support.cluster import Cluster

MINIMAL, LOAD, CPU_RATIO_MAX = "minimal program", Load("produce", "1m"), 1.25
LIMIT = ("-m", str(INTERVAL_MB_MAX[1]))
COLUMNS = {"MB/s": 0, "CPU-s/GB": 3, "gen-s/GB": 3, "busiest%": 1}
LEGEND = """\
CPU-s/GB, gen-s/GB    CPU seconds of the receiver, and of the generator, per GB
busiest%              share of the receiver's CPU time in its busiest thread
"""


@contextlib.contextmanager
def cairn_interval(cluster, numbers):
    """Yields the cluster and the generator's function. The generator checks the end offsets."""
    topic = f"t{next(numbers)}"
    create_topic(cluster, LOAD, topic)
    with generator(cluster, LOAD, topic, options=LIMIT) as run:
        run(CONNECTION_WARM_UP_S)
        yield cluster, run
    delete_topic(cluster, topic)


@contextlib.contextmanager
def minimal_interval():
    """Yields the same for a new process of the minimal program, and checks the size of its files."""
    sent = collections.Counter()
    with baseline(1, appends=True) as cluster, generator(cluster, LOAD, "t", options=LIMIT) as run:
        def run_and_count(seconds):
            counts = run(seconds)
            sent.update(counts)
            return counts

        run_and_count(CONNECTION_WARM_UP_S)
        yield cluster, run_and_count

        stored = appended_bytes(cluster.nodes[1])
        assert stored == sent["bytes"], f"the minimal program stored {stored} of {sent['bytes']} bytes"


def measure(systems, seconds):
    """Returns each system's figures for one run."""
    samples = {label: Sample([collections.Counter()]) for label in systems}
    for label in in_turns(samples, seconds):
        with systems[label]() as (cluster, run):
            measure_interval(cluster, samples[label], min(INTERVAL_S, seconds), run)
    return {label: figures_of(LOAD, sample) for label, sample in samples.items()}


def profile_interval(interval):
    with interval() as (_, run):
        return profile(run, INTERVAL_S)


def main():
    options = Options(loops="1,4", seconds=1.3)
    rows = select_rows(options.loops, __doc__)
    print(f"{options}\n{LEGEND}", flush=True)

    with contextlib.ExitStack() as stack:
        systems = {MINIMAL: minimal_interval} if options.peer else {}
        for label, loops in rows.items():
            cluster = stack.enter_context(contextlib.closing(Cluster(1, num_io_threads=loops, **CACHING))).start()
            systems[label] = functools.partial(cairn_interval, cluster, itertools.count())

        for interval in systems.values():
            with interval() as (_, run):
                run(min(MEMORY_WARM_UP_S, options.seconds))

        theft = Theft()
        pairs = [measure(systems, options.seconds) for _ in range(options.pairs)]
        profiles = {label: profile_interval(interval) for label, interval in systems.items() if options.profile}

    runs = {label: [pair[label] for pair in pairs] for label in systems}
    print_table(COLUMNS, runs, theft)
    for label, tell in profiles.items():
        print(f"  profile of {label}: {tell()}")

    if options.peer:
        for label in rows:
            judge(f"{label}, CPU per GB against the minimal program", ratio(runs[label], runs[MINIMAL], "CPU-s/GB"), most=CPU_RATIO_MAX)
