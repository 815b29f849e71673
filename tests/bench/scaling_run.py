"""One measurement of `make bench W=scaling`: fresh clusters, the generator, and the CPU time of each broker thread.

The brokers cache writes, so the disk stays out of it.
Consumers read the same cached records again and again. Producers write in short intervals,
each to a new topic that is deleted before a segment rolls or the kernel writes it back. Each interval thus reuses the
memory of the one before. That matters on a virtual machine that returns idle memory to its host: the first write to
such a page costs several times as much, and counts as the broker's CPU time.
"""
import collections
import contextlib
import dataclasses
import functools
import glob
import json
import os
import subprocess
import time

from machine import read
from support.cluster import BROKER_PORT, CAIRN, CONTROLLER_PORT, GUARD_S, PATIENT, ROOT, Cluster, wait_for

GENERATOR = os.path.join(ROOT, "build", "release", "generator")
CLIENTS, TLS_PORT = 8, 9094
RECORDS = {"1k": 1, "16k": 15, "1m": 960}  # Records of 1 KiB in a batch of this size.
MEMORY_WARM_UP_S, WARM_UP_S, CONNECTION_WARM_UP_S, INTERVAL_S = 1.5, 0.2, 0.05, 0.34
INTERVAL_MB_MAX = {1: 1000, 3: 500}  # By replication factor. Less than a segment, and 1.5 GB of page cache at most.
FETCHED_BYTES, FETCHED_BATCHES_MAX = 192 << 20, 4096  # Of the topic; of one partition.
SETTINGS = {"auto.create.topics.enable": "false", "socket.send.buffer.bytes": -1, "socket.receive.buffer.bytes": -1,
            "replica.socket.receive.buffer.bytes": -1, "log.segment.delete.delay.ms": 0, "deleted.topic.retention.ms": 0,
            **PATIENT}
CACHING = {**SETTINGS, "log.write.caching": "true"}


@dataclasses.dataclass(frozen=True)
class Load:
    """Each of the CLIENTS clients has a connection to every leader. The layout says what its requests there name:

    own   one partition that no other client uses; each broker leads CLIENTS partitions
    all   all CLIENTS partitions that the broker leads
    one   the topic's only partition
    """
    api: str
    batch: str
    replicas: int = 1
    tls: bool = False
    layout: str = "own"

    @property
    def name(self):
        return f"{self.api}-{self.batch}-rf{self.replicas}-{'tls' if self.tls else 'plain'}-{self.layout}"

    @property
    def partitions(self):
        return 1 if self.layout == "one" else CLIENTS * self.replicas


@dataclasses.dataclass(frozen=True)
class Setup:
    """num.io.threads, and the CPUs that the brokers and the generator may use (empty: all)."""
    label: str
    loops: int
    broker_cpus: tuple = ()
    generator_cpus: tuple = ()


@dataclasses.dataclass
class Sample:
    """Sums over the measured intervals."""
    brokers: list  # For each broker, {thread name: CPU seconds}. The main thread is "control".
    seconds: float = 0
    requests: int = 0
    gigabytes: float = 0
    generator_cpu_s: float = 0


def pinned(cpus, command):
    return ["taskset", "-c", ",".join(map(str, cpus)), *command] if cpus else command


def keys_file(cluster, name):
    return os.path.join(cluster.directory, "keys", name)


def enable_tls(cluster):
    """For clients and for replication. The PLAINTEXT listener remains for creating the topic."""
    hosts = [word for node in cluster.nodes.values() for word in ("--host", node.host)]
    subprocess.run([CAIRN, "certs", "dev", "--dir", keys_file(cluster, ""), *hosts], check=True, stdout=subprocess.DEVNULL)
    cluster.settings.update({
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
        "inter.broker.listener.name": "SSL",
        "ssl.keystore.type": "PEM", "ssl.keystore.location": keys_file(cluster, "server.pem"),
        "ssl.truststore.type": "PEM", "ssl.truststore.location": keys_file(cluster, "ca.crt")})


def start_brokers(cluster, load, setup):
    cluster.settings["num.io.threads"] = setup.loops
    ports = {"PLAINTEXT": BROKER_PORT, "CONTROLLER": CONTROLLER_PORT}
    if load.tls:
        enable_tls(cluster)
        ports["SSL"] = TLS_PORT
    for node in cluster.nodes.values():
        listeners = ",".join(f"{name}://{node.host}:{port}" for name, port in ports.items())
        node.launch(pinned(setup.broker_cpus, node.configure(listeners=listeners)))
    cluster.wait_ready()


def create_topic(cluster, load, topic):
    """Broker 1 + p % brokers leads partition p."""
    cluster.place(topic, ",".join(":".join(str(1 + (partition + replica) % load.replicas) for replica in range(load.replicas))
                                  for partition in range(load.partitions)))


def delete_topic(cluster, topic):
    cluster.cairn("kafka-topics", "--delete", "--topic", topic)
    wait_for(lambda: not glob.glob(os.path.join(cluster.directory, "*", "data", topic + "-*")), f"the deletion of {topic}")


def connections(cluster, load):
    """The generator's arguments: one ADDRESS/PARTITIONS for each client and leader."""
    arguments = []
    for client in range(CLIENTS):
        for index, node in enumerate(cluster.nodes.values()):
            led = range(index, load.partitions, load.replicas)
            if led:
                named = [led[client]] if load.layout == "own" else led
                arguments.append(f"{node.host}:{TLS_PORT if load.tls else BROKER_PORT}/{','.join(map(str, named))}")
    return arguments


@contextlib.contextmanager
def generator(cluster, load, topic, cpus=(), options=()):
    """Yields a function that applies the load for some seconds and returns the generator's counts."""
    command = [GENERATOR, *options, "-r", str(RECORDS[load.batch]), "-a", "-1" if load.replicas > 1 else "1"]
    command += ["-f", "-i", "1"] if load.api == "fetch" else []  # A Kafka consumer has one fetch in flight per broker.
    command += ["-c", keys_file(cluster, "ca.crt")] if load.tls else []
    process = subprocess.Popen(pinned(cpus, [*command, topic, *connections(cluster, load)]), text=True, bufsize=1,
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def run(seconds):
        with contextlib.suppress(BrokenPipeError):
            process.stdin.write(f"{round(seconds * 1000)}\n")
        line = process.stdout.readline()
        assert line, process.stderr.read().strip()
        return json.loads(line)

    try:
        yield run
        errors = process.communicate(timeout=GUARD_S)[1]  # It checks the end offsets when its input ends.
        assert process.returncode == 0, errors.strip()
    finally:
        process.kill()
        process.wait()


def fill(cluster, load, topic):
    """Writes what the consumers read again and again; it stays in the page cache."""
    batches = min(FETCHED_BATCHES_MAX, FETCHED_BYTES // (load.partitions * RECORDS[load.batch] * 1024))
    writers = CLIENTS if load.layout == "one" else 1  # Of each partition.
    producers = dataclasses.replace(load, api="produce", tls=False, layout="one" if load.layout == "one" else "own")
    with generator(cluster, producers, topic, options=("-n", str(batches // writers))) as run:
        run(GUARD_S)


def thread_name(pid, tid):
    """Only the data loops have names of their own; the others are told apart by their ids."""
    if tid == pid:
        return "control"
    name = read(f"/proc/{pid}/task/{tid}/comm").strip()
    return name if name.startswith("cairn-loop-") else f"{name}/{tid}"


def thread_times(pid):
    """{thread name: CPU seconds}. "exited" is the part of the process's time that no live thread accounts for."""
    times = collections.Counter()
    for tid in map(int, os.listdir(f"/proc/{pid}/task")):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            times[thread_name(pid, tid)] = int(read(f"/proc/{pid}/task/{tid}/schedstat").split()[0]) / 1e9
    assert times["control"], "/proc/PID/task/*/schedstat shows no CPU time: the kernel needs CONFIG_SCHED_INFO"
    times["exited"] = time.clock_gettime(~pid << 3 | 2) - times.total()  # The clock that clock_getcpuclockid() returns.
    return times


def measure_interval(cluster, sample, seconds, run):
    pids = [node.process.pid for node in cluster.nodes.values()]
    before = [thread_times(pid) for pid in pids]
    counts = run(seconds)
    for threads, pid, times in zip(sample.brokers, pids, before, strict=True):
        threads.update(thread_times(pid) - times)
    assert counts["requests"], "the warm-up used up the interval's data; lower CONNECTION_WARM_UP_S"
    sample.seconds += counts["seconds"]
    sample.requests += counts["requests"]
    sample.gigabytes += counts["bytes"] / 1e9
    sample.generator_cpu_s += counts["cpu_s"]


def check_replicas(cluster, load, topic):
    """With a smaller ISR, acks=all would have been cheaper than the row claims."""
    for partition in cluster.ask("topic", "describe", topic):
        assert len(partition["isr"]) == load.replicas, f"a replica left the ISR during the run: {partition}"


def write_topic(cluster, load, setup, topic, warm_up_s, measure_with=None):
    create_topic(cluster, load, topic)
    with generator(cluster, load, topic, setup.generator_cpus, ("-m", str(INTERVAL_MB_MAX[load.replicas]))) as run:
        run(warm_up_s)
        if measure_with:
            measure_with(run)
    check_replicas(cluster, load, topic)
    delete_topic(cluster, topic)


def in_turns(samples, seconds):
    """Yields the setups in the order A B B A A B, until each has been measured for `seconds`."""
    order = list(samples)
    while any(sample.seconds < seconds for sample in samples.values()):
        yield from order
        order.reverse()


def measure_producers(clusters, load, samples, seconds):
    """The first cluster's warm-up also warms the memory for the others."""
    for index, (setup, cluster) in enumerate(clusters.items()):
        write_topic(cluster, load, setup, "warm", WARM_UP_S if index else MEMORY_WARM_UP_S)
    for number, setup in enumerate(in_turns(samples, seconds)):
        interval = functools.partial(measure_interval, clusters[setup], samples[setup], min(INTERVAL_S, seconds))
        write_topic(clusters[setup], load, setup, f"t{number}", CONNECTION_WARM_UP_S, interval)


def measure_consumers(clusters, load, samples, seconds):
    with contextlib.ExitStack() as stack:
        runs = {}
        for setup, cluster in clusters.items():
            create_topic(cluster, load, "t")
            fill(cluster, load, "t")
            runs[setup] = stack.enter_context(generator(cluster, load, "t", setup.generator_cpus))
            runs[setup](WARM_UP_S)
        for setup in in_turns(samples, seconds):
            measure_interval(clusters[setup], samples[setup], min(INTERVAL_S, seconds), runs[setup])


def measure(load, setups, seconds):
    """{setup: Sample}. Each setup has a cluster of its own. They take turns, so a machine whose speed drifts affects all alike."""
    with contextlib.ExitStack() as stack:
        clusters = {setup: stack.enter_context(contextlib.closing(Cluster(load.replicas, **CACHING))) for setup in setups}
        samples = {setup: Sample([collections.Counter() for _ in range(load.replicas)]) for setup in setups}
        for setup, cluster in clusters.items():
            start_brokers(cluster, load, setup)
        (measure_consumers if load.api == "fetch" else measure_producers)(clusters, load, samples, seconds)
        return samples
