"""make bench W=apps: transactions, share groups, commits, logins and an ordinary application, beside Apache Kafka.

Each system is one node that is started once. They take turns, so a machine whose speed drifts affects all alike.
The clients are clients.c and App.java. A row's figures appear only after they have verified its work.
intervals.py has the options that this table shares with others; LOOPS is 1,4,16 and DURATION 1.5 by default.

    WARM=60       seconds of each row's load that Kafka and the Java client get first (default 32; 8 with PEER=none)
"""
import collections
import contextlib
import dataclasses
import functools
import os
import re
import subprocess
import sys
import tempfile

from intervals import CLIENTS, Options, Sample, client_process, judge, loops_label, print_table, profile, select_rows, take_turns
from jvm import QUIET, class_path
from machine import Theft
from referee import SwiftKafkaCluster
from scaling import busiest_percent, median, percent, ratio
from support.cluster import BROKER_PORT, CAIRN, CONTROLLER_PORT, PATIENT, ROOT, Cluster

KAFKA = "Kafka"
APP_CLASSES = os.path.join(ROOT, "build", "bench", "classes")
PORTS = {"PLAINTEXT": BROKER_PORT, "CONTROLLER": CONTROLLER_PORT, "SSL": 9094, "SASL_SSL": 9095}
USER, PASSWORD = "bench", "bench-secret"  # clients_login.c has the same.
SETTINGS = {
    "auto.create.topics.enable": "false", "offsets.topic.replication.factor": 1,
    "transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1,
    "share.coordinator.state.topic.replication.factor": 1, "share.coordinator.state.topic.min.isr": 1,
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL",
    "ssl.keystore.type": "PEM", "sasl.enabled.mechanisms": "SCRAM-SHA-256", **PATIENT}
JAAS = {"listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;"}

FIRST_STEP_S, CAIRN_WARM_UP_S, WARM_UP_PARTS = 0.001, 0.5, 7
DRIFT_PERCENT_MAX, JIT_PERCENT_MAX = 10, 10  # Within these, Kafka has levelled off.
RATE_FRACTION_MIN = 0.9
CONTROL_PERCENT_MAX, BUSIEST_PERCENT_MAX, MANY_LOOPS_CPU_MAX = 15, 40, 1.5
COLUMNS = {"units/s": 0, "p50-ms": 2, "p99-ms": 2, "broker-us": 1, "client-us": 1, "cores": 2, "control%": 1, "busiest%": 1,
           "switches": 2, "retries": 3, "pauses": 0}
LEGEND = """\
broker-us, client-us  CPU time per unit, in microseconds; Kafka's is without its JIT compiler threads
cores                 cores that broker and client kept busy together; few at full speed mean that something waits
control%, busiest%    share of the broker's CPU time in its control thread and in its busiest thread
switches, retries     the broker's context switches, and the requests that the client had to repeat, per unit
pauses                pauses of all loops in a run; /metrics is scraped once under load, and around each interval"""


@dataclasses.dataclass(frozen=True)
class Row:
    about: str
    clients: int = 8  # Each has a topic of its own.
    partitions: int = 4
    listener: str = "PLAINTEXT"
    rate: int = 0  # With 0 the clients run at full speed.
    rate_ratio_min: float = 0  # This limit and the next are multiples of Kafka's figure; 0 means that there is none.
    cpu_ratio_max: float = 0
    limits_threads: bool = True


ROWS = {
    "txn": Row("transactions of 4 partitions and a group offset, 8 clients; the latency is that of EndTxn",
               rate_ratio_min=3, cpu_ratio_max=0.25),
    "share": Row("records produced, share-fetched and acknowledged, 40 at a time in 4 partitions, 8 groups",
                 rate_ratio_min=3, cpu_ratio_max=0.25),
    "commit": Row("offset commits of one partition, 16 groups", clients=16, rate_ratio_min=3, cpu_ratio_max=0.25),
    "login": Row("connections with a TLS handshake, ApiVersions, SCRAM-SHA-256 and Metadata, 8 clients",
                 listener="SASL_SSL", cpu_ratio_max=0.5),
    "app": Row("keyed lz4 records, 5,000 a second, from a Java producer to three groups; 100 partitions, TLS",
               clients=1, partitions=100, listener="SSL", rate=5000, cpu_ratio_max=0.5),
    "waiting": Row("single records, 200 a second, to a waiting librdkafka consumer of 64 partitions",
                   clients=1, partitions=64, rate=200, limits_threads=False),
}


# ---- brokers and clients ----

def start_clusters(stack, options, keys):
    """{label: cluster}, with Kafka first. Kafka keeps its default numbers of threads."""
    clusters = {KAFKA: SwiftKafkaCluster(1, **SETTINGS)} if options.peer else {}
    clusters.update({label: Cluster(1, num_io_threads=count, **SETTINGS) for label, count in options.loops.items()})
    for cluster in clusters.values():
        stack.callback(cluster.close)

    hosts = [word for cluster in clusters.values() for word in ("--host", cluster.nodes[1].host)]
    subprocess.run([CAIRN, "certs", "dev", "--dir", keys, *hosts], check=True, stdout=subprocess.DEVNULL)

    for cluster in clusters.values():
        node = cluster.nodes[1]
        cluster.settings.update(JAAS)  # The constructor would turn the underscore in its name into a dot.
        node.start(listeners=",".join(f"{name}://{node.host}:{port}" for name, port in PORTS.items()),
                   ssl_keystore_location=os.path.join(keys, "server.pem"))

    for cluster in clusters.values():
        cluster.wait_ready()
        cluster.cairn("user", "add", USER, "--mechanism", "SCRAM-SHA-256", text=PASSWORD + "\n")
    return clusters


def create_topics(cluster, name):
    for client in range(ROWS[name].clients):
        if name == "share":
            cluster.cairn("kafka-configs", "--alter", "--group", f"share-group-{client}",
                          "--add-config", "share.auto.offset.reset=earliest")
        cluster.create(f"{name}-{client}", partitions=ROWS[name].partitions)


def start_clients(stack, name, clusters, ca_file):
    """Yields (label, function that runs an interval). Each starts late, or its session could expire during Kafka's warm-up."""
    row = ROWS[name]
    if name == "app":
        java = stack.enter_context(client_process(["java", *QUIET, "-cp", f"{APP_CLASSES}:{class_path(hosted=False)}", "App", ca_file]))

    for label, cluster in clusters.items():
        address = f"{cluster.nodes[1].host}:{PORTS[row.listener]}"
        if name == "app":
            yield label, functools.partial(java, address=address)
        else:
            yield label, stack.enter_context(client_process([CLIENTS, name, str(row.clients), address, ca_file]))


# ---- measuring ----

def warm_up(name, cluster, run, seconds):
    """Returns a Sample for each part. The waiting consumer runs at full speed, so that the JIT compiler sees enough calls."""
    rate = 0 if name == "waiting" else ROWS[name].rate
    run(FIRST_STEP_S, rate)
    return [Sample().measure(cluster, run, seconds / WARM_UP_PARTS, rate) for _ in range(WARM_UP_PARTS)]


def count_pauses(node):
    counts = re.findall(r"^cairn_loop_pauses_total\{.*\} (\S+)$", node.get("/metrics"), re.MULTILINE)
    assert counts, "/metrics has no cairn_loop_pauses_total"
    return sum(map(float, counts))


def measure_interval(row, clusters, clients, label, sample, seconds):
    cluster, run = clusters[label], clients[label]
    if label == KAFKA:
        sample.measure(cluster, run, seconds, row.rate)
        return

    node = cluster.nodes[1]
    scrape = None if sample.counts else functools.partial(node.get, "/metrics")
    pauses = count_pauses(node)
    sample.measure(cluster, run, seconds, row.rate, halfway=scrape)
    sample.counts["pauses"] += count_pauses(node) - pauses


def figures_of(label, sample):
    figures = sample.figures()
    figures["cores"] = (sample.threads.total() + sample.counts["cpu_s"]) / sample.counts["seconds"]
    figures["busiest%"] = busiest_percent(sample.threads)
    if "retries" in sample.counts:
        figures["retries"] = sample.counts["retries"] / sample.counts["units"]

    if label == KAFKA:
        figures["JIT%"] = percent(sample.threads, sum(cpu_s for name, cpu_s in sample.threads.items() if "Compiler" in name))
        figures["broker-us"] *= 1 - figures["JIT%"] / 100
    else:
        figures["control%"] = percent(sample.threads, sample.threads["control"])
        figures["pauses"] = sample.counts["pauses"]
    return figures


# ---- output ----

def print_threads(label, samples):
    threads = sum((sample.threads for sample in samples), collections.Counter())
    shares = {name: percent(threads, cpu_s) for name, cpu_s in threads.items()}
    loops = sorted((name for name in shares if name.startswith("cairn-loop-")), key=lambda name: (len(name), name))

    words = [f"control {shares.pop('control', 0):.1f}"]
    if loops:
        words.append("loops " + " ".join(f"{shares.pop(name):.1f}" for name in loops))
    print(f"  threads with {label}, %: {', '.join(words)}, others {sum(shares.values()):.1f}")


def print_warm_up(samples, measured):
    parts = [figures_of(KAFKA, sample) for sample in samples]
    for column in ("units/s", "broker-us", "JIT%"):
        before, after = (" ".join(f"{run[column]:.0f}" for run in runs) for runs in (parts, measured))
        print(f"  Kafka's {column} during the warm-up: {before}; measured: {after}")

    rate, cpu = (100 * median(parts[-2:], column) / median(parts[-4:-2], column) - 100 for column in ("units/s", "broker-us"))
    jit = median(measured, "JIT%")
    is_level = max(abs(rate), abs(cpu)) <= DRIFT_PERCENT_MAX and jit <= JIT_PERCENT_MAX
    print(f"  Kafka had {'levelled off' if is_level else 'NOT levelled off (raise WARM)'}: rate {rate:+.0f} % and CPU per unit "
          f"{cpu:+.0f} % in the last two parts against the two before; JIT compilers {jit:.0f} % of its measured CPU time")


def verdicts_of(row, runs):
    """Yields a verdict for each limit whose systems were measured."""
    one, four, sixteen = (runs.get(loops_label(count)) for count in (1, 4, 16))
    ours = {label: figures for label, figures in runs.items() if label != KAFKA}

    if four and row.limits_threads:
        yield judge("4 loops, control%", median(four, "control%"), most=CONTROL_PERCENT_MAX)
        yield judge("4 loops, busiest%", median(four, "busiest%"), most=BUSIEST_PERCENT_MAX)
    yield judge("pauses in all runs", sum(run["pauses"] for figures in ours.values() for run in figures), most=0)
    if one and sixteen:
        yield judge("16 loops, CPU per unit against 1 loop", ratio(sixteen, one, "broker-us"), most=MANY_LOOPS_CPU_MAX)

    if KAFKA not in runs:
        return
    for label, figures in ours.items():
        if row.rate_ratio_min:
            yield judge(f"{label}, rate against Kafka", ratio(figures, runs[KAFKA], "units/s"), least=row.rate_ratio_min)
        if row.cpu_ratio_max:
            yield judge(f"{label}, CPU per unit against Kafka", ratio(figures, runs[KAFKA], "broker-us"), most=row.cpu_ratio_max)


def compare(name, clusters, ca_file, options, warm_s):
    """Measures and prints a row, and returns its verdicts."""
    row, clients, warm_ups = ROWS[name], {}, {}
    for cluster in clusters.values():
        create_topics(cluster, name)

    with contextlib.ExitStack() as stack:
        for label, run in start_clients(stack, name, clusters, ca_file):
            has_cold_jvm = label == KAFKA or (name == "app" and not clients)
            warm_ups[label] = warm_up(name, clusters[label], run, warm_s if has_cold_jvm else min(warm_s, CAIRN_WARM_UP_S))
            clients[label] = run

        theft = Theft()
        samples = take_turns(clusters, options, functools.partial(measure_interval, row, clusters, clients))
        profiles = {label: profile(clients[label], min(options.seconds, 3), row.rate) for label in options.loops if options.profile}

    runs = {label: [figures_of(label, sample) for sample in samples[label]] for label in clusters}
    print_table(COLUMNS, runs, theft)
    for label in options.loops:
        print_threads(label, samples[label])
    for label, tell in profiles.items():
        print(f"  profile with {label}: {tell()}")
    for label, figures in runs.items():
        if median(figures, "units/s") < RATE_FRACTION_MIN * row.rate:
            print(f"  unreliable: {label} or its client did not keep up with {row.rate} a second")
    if options.peer:
        print_warm_up(warm_ups[KAFKA], runs[KAFKA])
    return list(verdicts_of(row, runs))


def main():
    rows, options = select_rows(ROWS, __doc__), Options(loops="1,4,16", seconds=1.5)
    warm_s = float(os.environ.get("WARM") or (32 if options.peer else 8))
    print(f"{options}, WARM={warm_s}\n{LEGEND}", flush=True)

    verdicts, failed = [], []
    with contextlib.ExitStack() as stack:
        keys = stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-keys-"))
        clusters = start_clusters(stack, options, keys)
        for name, row in rows.items():
            print(f"\n{name}: {row.about}", flush=True)
            try:
                verdicts += compare(name, clusters, os.path.join(keys, "ca.crt"), options, warm_s)
            except (AssertionError, OSError, subprocess.TimeoutExpired) as error:
                failed.append(name)
                print(f"  FAILED: {error}")

    print(f"\n{sum(verdicts)} of {len(verdicts)} limits are met; `make instructions` compares one loop with its baseline")
    if failed:
        sys.exit("not measured: " + ", ".join(failed))
