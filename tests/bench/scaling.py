"""make bench W=scaling: how a broker's CPU time is spread over its threads, and what that allows on more cores.

    ROWS=REGEX    only the rows whose name matches, such as ROWS=produce-16k-rf1-plain-own; ROWS=help lists them
    CAIRN=FILE    measure this binary, and build none
    PAIRS=3       runs of each row and setup, in alternating order; figures are medians (default 1)
    DURATION=5    seconds that a run is measured, after its warm-up (default 1)

A row is named API-BATCH-REPLICAS-SECURITY-LAYOUT; scaling_run.Load describes the layouts. Eight clients (generator.c)
run against num.io.threads=1 and 4. The rows that start with "cores-" compare one core with two instead.
"""
import os
import re
import statistics
import sys

from machine import Theft
from scaling_run import CLIENTS, Load, Setup, measure
from support.cluster import CAIRN

LOOPS = (Setup("1 loop", 1), Setup("4 loops", 4))
BUSIEST_PERCENT_MAX, CONTROL_PERCENT_MAX, CPU_RATIO_MAX = 35, 5, 1.25  # With 4 loops.
STOLEN_PERCENT_MAX = 3
BOUND_CORES = (8, 16, 64)
COLUMNS = {"MB/s": 0, "kreq/s": 1, "CPU-s/GB": 3, "gen-s/GB": 3, "busiest%": 1, "control%": 1, "ser-s/GB": 3,
           "ser-s/Mreq": 2, **{f"bound{cores}": 1 for cores in BOUND_CORES}}  # With their decimals.
LEGEND = f"""\
{CLIENTS} clients, each connected to every leader. Producers have 5 requests in flight, consumers 1. rf3 is 3 brokers and acks=all.
own: each broker leads {CLIENTS} partitions, one for each client. all: each request names all {CLIENTS}. one: a single partition.
CPU-s/GB, gen-s/GB    CPU seconds of all brokers, and of the generator, per GB that clients wrote or read
busiest%, control%    share of a broker's CPU time in its busiest thread and in its main thread; the worst broker's
ser-s/GB, ser-s/Mreq  CPU seconds of all main threads per GB and per million client requests
boundN                Amdahl's upper bound on the speed-up with N cores, given enough partitions and connections. The
                      serial share is control%, or busiest% for a single partition. It ignores memory, disks and network.
"""

APIS = ("produce", "fetch")
LOOP_LOADS = [
    *(Load(api, batch, replicas, tls) for api in APIS for replicas in (1, 3) for tls in (False, True)
      for batch in (("16k", "1m") if tls else ("1k", "16k", "1m"))),
    *(Load(api, "16k", replicas, layout=layout) for layout in ("all", "one")
      for api, replicas in (("produce", 1), ("produce", 3), ("fetch", 1))),
    Load("produce", "1m", layout="one"),
    Load("fetch", "1m", layout="all"),
]
CORE_LOADS = [Load("produce", "16k"), Load("produce", "1m"), Load("produce", "1m", tls=True), Load("fetch", "16k")]


def core_setups():
    """On two cores the generator has none to itself beside a broker on both, so one core is measured both ways."""
    cpus = tuple(sorted(os.sched_getaffinity(0)))
    assert len(cpus) > 1, "comparing one core with two needs two cores"
    if len(cpus) > 2:
        return Setup("1 core", 1, cpus[:1], cpus[2:]), Setup("2 cores", 2, cpus[:2], cpus[2:])
    return (Setup("1 core, shared", 1, cpus[:1], cpus[:1]), Setup("1 core", 1, cpus[:1], cpus[1:]),
            Setup("2 cores, shared", 2, cpus, cpus))


def percent(threads, cpu_s):
    return 100 * cpu_s / sum(threads.values())


def busiest_percent(threads):
    return percent(threads, max(threads.values()))


def figures_of(load, sample):
    control_s = sum(threads["control"] for threads in sample.brokers)
    figures = {
        "MB/s": sample.gigabytes * 1000 / sample.seconds,
        "kreq/s": sample.requests / 1000 / sample.seconds,
        "CPU-s/GB": sum(sum(threads.values()) for threads in sample.brokers) / sample.gigabytes,
        "gen-s/GB": sample.generator_cpu_s / sample.gigabytes,
        "busiest%": max(map(busiest_percent, sample.brokers)),
        "control%": max(percent(threads, threads["control"]) for threads in sample.brokers),
        "ser-s/GB": control_s / sample.gigabytes,
        "ser-s/Mreq": control_s / sample.requests * 1e6,
    }
    serial = figures["busiest%" if load.layout == "one" else "control%"] / 100
    return {**figures, **{f"bound{cores}": 1 / (serial + (1 - serial) / cores) for cores in BOUND_CORES}}


def thread_shares(samples):
    """Of the worst broker, in the run where its busiest thread had the median share."""
    worst = sorted((max(sample.brokers, key=busiest_percent) for sample in samples), key=busiest_percent)
    threads = worst[len(worst) // 2]
    shares = {name: percent(threads, cpu_s) for name, cpu_s in threads.items()}
    shown = {name: share for name, share in shares.items() if name == "control" or share >= 1 or "loop" in name}
    words = [f"{name} {shown[name]:.1f}" for name in sorted(shown, key=lambda name: (name != "control", name))]
    if len(shown) < len(shares):
        words.append(f"{len(shares) - len(shown)} more {max(0, 100 - sum(shown.values())):.1f}")
    return "threads, %: " + ", ".join(words)


def median(runs, column):
    return statistics.median(run[column] for run in runs)


def ratio(runs, base_runs, column):
    """The median of the pairs' ratios."""
    return statistics.median(run[column] / base[column] for run, base in zip(runs, base_runs, strict=True))


def measure_row(load, setups, pairs, seconds):
    """Prints a line for each setup. Returns, for each setup, the figures of each run."""
    samples, theft = {setup: [] for setup in setups}, Theft()
    for pair in range(pairs):
        for setup, sample in measure(load, setups[::-1] if pair % 2 else setups, seconds).items():
            samples[setup].append(sample)
    runs = [[figures_of(load, sample) for sample in samples[setup]] for setup in setups]
    for setup, figures in zip(setups, runs, strict=True):
        print(f"  {setup.label:16}" + "".join(f"{median(figures, name):{len(name) + 2}.{decimals}f}"
                                              for name, decimals in COLUMNS.items()))
    print("  " + thread_shares(samples[setups[-1]]))
    if (stolen := theft.percent()) > STOLEN_PERCENT_MAX:
        print(f"  unreliable: the host took {stolen:.0f} % of this machine's CPU time; run the row again")
    return runs


def compare_loops(load, pairs, seconds):
    """Returns whether the row is within the limits. One partition is one loop's work, so its share has no limit."""
    one, four = measure_row(load, LOOPS, pairs, seconds)
    checks = [("control%", median(four, "control%"), CONTROL_PERCENT_MAX),
              ("CPU-s/GB ratio", ratio(four, one, "CPU-s/GB"), CPU_RATIO_MAX)]
    if load.layout != "one":
        checks.insert(0, ("busiest%", median(four, "busiest%"), BUSIEST_PERCENT_MAX))
    print("  limits: " + "; ".join(f"{name} {value:.2f} " + (f"<= {limit} ok" if value <= limit else f"> {limit} MISSED")
                                   for name, value, limit in checks))
    return all(value <= limit for _, value, limit in checks)


def compare_cores(load, pairs, seconds):
    """These rows have no limits."""
    setups = core_setups()
    *ones, two = measure_row(load, setups, pairs, seconds)
    print("  throughput of 2 cores: " + "; ".join(f"{ratio(two, one, 'MB/s'):.2f}x that of {setup.label}"
                                                  for setup, one in zip(setups[:-1], ones, strict=True)))


def matching_rows(rows, pattern):
    try:
        selected = {name: row for name, row in rows.items() if re.search(pattern, name)}
    except re.error as error:
        sys.exit(f"ROWS={pattern} is not a regular expression: {error}")
    return selected or sys.exit(f"ROWS={pattern} matches no row; ROWS=help lists them")


def select_rows(pattern):
    rows = {load.name: (compare_loops, load) for load in LOOP_LOADS}
    rows.update({"cores-" + load.name: (compare_cores, load) for load in CORE_LOADS})
    if pattern == "help":
        print(__doc__, *rows, sep="\n")
        sys.exit(0)
    return matching_rows(rows, pattern)


def main():
    rows = select_rows(os.environ.get("ROWS", ""))
    pairs, seconds = int(os.environ.get("PAIRS") or 1), float(os.environ.get("DURATION") or 1)
    print(f"{os.path.relpath(CAIRN)}, PAIRS={pairs}, DURATION={seconds}\n{LEGEND}", end="")
    if any(name.startswith("cores-") for name in rows):
        print(f"{'N cores':22}taskset and num.io.threads=N for the broker; shared: the generator runs on the same cores")
    verdicts, failed = [], []
    for name, (compare, load) in rows.items():
        print(f"\n{name}\n{'':18}" + "".join(f"  {column}" for column in COLUMNS), flush=True)
        try:
            verdicts.append(compare(load, pairs, seconds))
        except AssertionError as error:
            failed.append(name)
            print(f"  FAILED: {str(error)[:1000]}")
    judged = [verdict for verdict in verdicts if verdict is not None]
    if judged:
        print(f"\n{sum(judged)} of {len(judged)} rows are within the limits")
    if failed:
        sys.exit("not measured: " + ", ".join(failed))
