"""What apps.py, latency.py, append.py and durable.py share: options, clients that run in intervals, and the output.

    ROWS=REGEX    only the rows whose name matches; ROWS=help lists them
    LOOPS=1,4     the values of num.io.threads
    PAIRS=3       runs of each system, in turns; figures are medians (default 1)
    DURATION=5    seconds that a run is measured
    PEER=none     Cairn alone
    CAIRN=FILE    measure this binary, and build none
    PROFILE=1     one more interval under perf, and where its time went
"""
import collections
import contextlib
import dataclasses
import glob
import json
import math
import os
import re
import subprocess
import sys
import tempfile
import time

from machine import Profile, read
from scaling import STOLEN_PERCENT_MAX, matching_rows, median
from scaling_run import thread_times
from support.cluster import CAIRN, GUARD_S, ROOT, Cluster, wait_for

CLIENTS, BASELINE = (os.path.join(ROOT, "build", "release", name) for name in ("clients", "baseline"))
OPTIONS_HELP = __doc__.partition("\n\n")[2]
INTERVAL_S_MAX = 1
SETTLE_S = 1.5  # New partitions keep the background threads busy for about a second.


class Options:
    def __init__(self, loops, seconds):
        counts = map(int, (os.environ.get("LOOPS") or loops).split(","))
        self.loops = {loops_label(count): count for count in counts}
        self.pairs = int(os.environ.get("PAIRS") or 1)
        self.seconds = float(os.environ.get("DURATION") or seconds)
        self.peer = os.environ.get("PEER") != "none"

        self.profile = os.environ.get("PROFILE") == "1"
        if self.profile and not Profile.is_possible():
            print("PROFILE=1 is ignored, because perf does not work here")
            self.profile = False

    def __str__(self):
        return f"{os.path.relpath(CAIRN)}, PAIRS={self.pairs}, DURATION={self.seconds}"


def loops_label(count):
    return "1 loop" if count == 1 else f"{count} loops"


def select_rows(rows, about, options=OPTIONS_HELP):
    pattern = os.environ.get("ROWS", "")
    if pattern == "help":
        print(about, options, *rows, sep="\n")
        sys.exit(0)

    return matching_rows(rows, pattern)


# ---- processes ----

@contextlib.contextmanager
def client_process(command):
    """Yields a function that runs one interval of clients.c, generator.c or App.java. The end of the block verifies their work."""
    with tempfile.NamedTemporaryFile(prefix="cairn-clients-") as errors:
        process = subprocess.Popen(command, text=True, bufsize=1, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)

        def run(seconds, rate=0, address="", halfway=None):
            with contextlib.suppress(BrokenPipeError):
                process.stdin.write(f"{math.ceil(seconds * 1000)} {rate} {address}\n")
            if halfway:
                time.sleep(seconds / 2)
                halfway()

            line = process.stdout.readline()
            assert line, read(errors.name)[-2000:]
            return json.loads(line)

        try:
            yield run
            process.communicate(timeout=GUARD_S)
            assert process.returncode == 0, read(errors.name)[-2000:]
        finally:
            process.kill()
            process.wait()


@contextlib.contextmanager
def baseline(nodes, appends):
    """Yields a cluster of baseline.c, whose first node is the leader."""
    with contextlib.closing(Cluster(nodes)) as cluster:
        leader, *followers = cluster.nodes.values()
        for node in (*followers, leader):
            options = ["-d", node.directory] if appends else []
            hosts = [follower.host for follower in followers if node is leader]
            os.makedirs(node.directory)
            node.launch([BASELINE, *options, node.host, *hosts])
            wait_for(node.answers, "the baseline program to listen")
        yield cluster


def appended_bytes(node):
    return sum(map(os.path.getsize, glob.glob(os.path.join(node.directory, "*.log"))))


# ---- measuring ----

def context_switches(pid):
    """{(thread, "voluntary" or "nonvoluntary"): count}. Each voluntary switch is followed by a wake-up."""
    counts = collections.Counter()
    for path in glob.glob(f"/proc/{pid}/task/*/status"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            counts.update({(path, kind): int(count) for kind, count in re.findall(r"(\w+)_ctxt_switches:\s*(\d+)", read(path))})
    return counts


@dataclasses.dataclass
class Sample:
    """Sums over the intervals of one run, and over the brokers of its cluster."""
    threads: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    switches: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    counts: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    latencies_us: list = dataclasses.field(default_factory=list)

    def measure(self, cluster, run, *arguments, **options):
        pids = [node.process.pid for node in cluster.nodes.values()]
        before = [(pid, context_switches(pid), thread_times(pid)) for pid in pids]
        counts = run(*arguments, **options)

        for pid, switches, times in before:
            self.threads.update(thread_times(pid) - times)
            for (_, kind), count in (context_switches(pid) - switches).items():
                self.switches[kind] += count
        self.latencies_us += counts.pop("latencies_us", [])
        self.counts.update(counts)
        return self

    def figures(self):
        units, latencies_us = self.counts["units"], sorted(self.latencies_us)
        return {"units/s": units / self.counts["seconds"],
                "p50-ms": latencies_us[len(latencies_us) // 2] / 1000,
                "p99-ms": latencies_us[len(latencies_us) * 99 // 100] / 1000,
                "broker-us": self.threads.total() / units * 1e6,
                "client-us": self.counts["cpu_s"] / units * 1e6,
                "switches": self.switches.total() / units,
                "wake-ups": self.switches["voluntary"] / units}


def take_turns(labels, options, measure):
    """Calls measure(label, sample, seconds) in the order A B B A. Returns {label: a Sample for each run}."""
    time.sleep(SETTLE_S)

    samples = {label: [Sample() for _ in range(options.pairs)] for label in labels}
    order, turns = list(labels), math.ceil(options.seconds / INTERVAL_S_MAX)
    for pair in range(options.pairs):
        for _ in range(turns):
            for label in order:
                measure(label, samples[label][pair], options.seconds / turns)
            order.reverse()
    return samples


def profile(run, *arguments):
    """Returns a function that says where the time of run(*arguments) went. Reading the samples takes seconds."""
    samples = Profile()
    try:
        begin = time.monotonic()
        run(*arguments)
        window = (begin, time.monotonic())
    finally:
        samples.end()
    return lambda: samples.tell(window)


# ---- output ----

def print_table(columns, runs, theft):
    """`columns` has the decimals of each figure, and `runs` has each system's figures for each run."""
    print(" " * 18 + "".join(f"{name:>10}" for name in columns))
    for label, figures in runs.items():
        cells = [f"{median(figures, name):.{decimals}f}" if name in figures[0] else "-" for name, decimals in columns.items()]
        print(f"  {label:16}" + "".join(f"{cell:>10}" for cell in cells))

    if (stolen := theft.percent()) > STOLEN_PERCENT_MAX:
        print(f"  unreliable: the host took {stolen:.0f} % of this machine's CPU time; run it again")


def judge(what, value, most=None, least=None):
    """Prints and returns whether the value is within its limit."""
    if least is None:
        reached, limit = value <= most, f"at most {most}"
    else:
        reached, limit = value >= least, f"at least {least}"

    print(f"  {'ok' if reached else 'MISSED':7}{what}: {round(value, 3):g} ({limit})", flush=True)
    return reached
