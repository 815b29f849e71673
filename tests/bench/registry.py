"""make bench W=registry: what the schema registry costs a broker. SCALE=0.1 makes every size a tenth.

Look-ups: the CPU time of GET /schemas/ids/N over 1,000 connections that take turns, against that of GET /livez.
Loading: a restart with 100,000 versions in _schemas against one with 10,000, until the last version is served.
Validation: the CPU time per GB of P1s with confluent.value.schema.validation, against the same without.
Memory: M1's idle nodes, which have no listener. Ratios are medians of PAIRS runs that take turns.
"""
import contextlib
import json
import os
import resource
import socket
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator

from support.cluster import ADMIN_PORT, GUARD_S, Cluster
from support.registry_tools import REGISTRY_PORT, RegistryCluster
from workloads import FLOWING, QUEUE, Meter, check_stored, load, wait_idle, wait_ready

SCALE, PAIRS = float(os.environ.get("SCALE") or 1), int(os.environ.get("PAIRS") or 5)
LOOKUP_MAX, LOADING_MAX, VALIDATION_MAX, IDLE_MB_MAX = 2, 12, 1.10, 8
CONNECTIONS, AT_ONCE, REQUESTS, SCHEMAS = 1000, 10, 20000, 100
VERSIONS, VERSIONS_PER_SUBJECT, RECORDS, RECORD_SIZE = 100000, 10, 500000, 1024


def scaled(count: int, unit: int = 1) -> int:
    return max(1, round(count * SCALE / unit)) * unit


def judge(text: str, value: float, most: float) -> None:
    print(f"{text}; {'reached' if value <= most else 'MISSED'}: at most {most:g}", flush=True)


def compare(what: str, unit: str, most: float, measure: Callable[[bool], float]) -> None:
    """measure(True) is the case in question, and measure(False) what it is compared with."""
    runs: dict[bool, list[float]] = {False: [], True: []}
    for pair in range(PAIRS):
        for case in (pair % 2 == 0, pair % 2 == 1):
            runs[case].append(measure(case))

    ratios = sorted(one / other for one, other in zip(runs[True], runs[False], strict=True))
    ratio = statistics.median(ratios)
    judge(f"{what}: {statistics.median(runs[True]):.2f} against {statistics.median(runs[False]):.2f} {unit}; "
          f"ratio {ratio:.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f})", ratio, most)


@contextlib.contextmanager
def started(cluster: Cluster) -> Iterator[Cluster]:
    try:
        yield cluster.start()
    finally:
        cluster.close()


def avro(name: str, more_fields: int = 0) -> str:
    """About 500 bytes."""
    fields = [{"name": f"field_{number}", "type": ["null", "string"], "default": None} for number in range(5 + more_fields)]
    return json.dumps({"type": "record", "name": name, "namespace": "com.example", "fields": fields}, separators=(",", ":"))


# ---- look-ups ----

def read_response(connection: socket.socket, ending: bytes) -> None:
    received = b""
    while not received.endswith(ending):
        more = connection.recv(65536)
        received += more
        assert more and b"HTTP/1.1 200".startswith(received[:12]), received


def request_us(cluster: Cluster, connections: list[socket.socket], paths: list[str], ending: bytes) -> float:
    count = scaled(REQUESTS, AT_ONCE)
    requests = [f"GET {path} HTTP/1.1\r\nHost: {cluster.nodes[1].host}\r\n\r\n".encode() for path in paths]
    meter = Meter(cluster)

    for first in range(0, count, AT_ONCE):
        for number in range(first, first + AT_ONCE):
            connections[number % len(connections)].sendall(requests[number % len(requests)])
        for number in range(first, first + AT_ONCE):
            read_response(connections[number % len(connections)], ending)
    return float(meter.used_cpu_s()) * 1e6 / count


def measure_lookups() -> None:
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))

    with started(RegistryCluster(1)) as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[1]
        paths = [f"/schemas/ids/{node.registry.register(f's{number}', avro(f'R{number}', 5))}" for number in range(SCHEMAS)]
        clients, probes = ([stack.enter_context(socket.create_connection((node.host, port), GUARD_S)) for _ in range(count)]
                           for port, count in ((REGISTRY_PORT, CONNECTIONS), (ADMIN_PORT, AT_ONCE)))

        # A connection without a first request is closed after ten seconds.
        for connection in clients:
            connection.sendall(f"GET {paths[0]} HTTP/1.1\r\nHost: {node.host}\r\n\r\n".encode())
            read_response(connection, b'"}')
        request_us(cluster, probes, ["/livez"], b"ok\n")

        compare(f"A look-up by id with {CONNECTIONS:,} connections, against /livez", "µs of CPU", LOOKUP_MAX,
                lambda is_lookup: request_us(cluster, clients, paths, b'"}') if is_lookup else request_us(cluster, probes, ["/livez"], b"ok\n"))


# ---- loading ----

def fill_schemas(cluster: Cluster, count: int) -> None:
    """Writes _schemas as Confluent's registry does, and hands it to the built-in one."""
    lines = []
    for number in range(count):
        subject, version = f"s{number // VERSIONS_PER_SUBJECT}-value", number % VERSIONS_PER_SUBJECT + 1
        key = {"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}
        value = {"subject": subject, "version": version, "id": number + 1, "deleted": False,
                 "schema": avro(f"R{number // VERSIONS_PER_SUBJECT}", version)}
        lines.append(f"{json.dumps(key, separators=(',', ':'))}\t{json.dumps(value, separators=(',', ':'))}\n")

    cluster.create("_schemas", replicas=1, cleanup_policy="compact")
    subprocess.run(["kcat", "-b", cluster.bootstrap, "-P", "-t", "_schemas", "-K", "\t"], input="".join(lines), text=True,
                   check=True, timeout=GUARD_S)
    cluster.cairn("config", "set", "schema.registry.managed=true", "--topic", "_schemas")


def restart(cluster: Cluster, count: int) -> tuple[float, float]:
    """The milliseconds until the last version is served, and the MB that the node has then."""
    node = cluster.nodes[1]
    node.stop()
    begin = time.monotonic()
    node.start()

    while True:
        assert time.monotonic() < begin + GUARD_S and node.process.poll() is None, node.log()[-1000:]
        with contextlib.suppress(ConnectionError):
            if node.registry.call("GET", f"/schemas/ids/{count}").status == 200:
                break
        time.sleep(0.002)
    figures = (time.monotonic() - begin) * 1000, Meter(cluster).memory_mb()

    assert len(node.registry.ok("GET", "/subjects")) == count // VERSIONS_PER_SUBJECT
    wait_ready(cluster)
    return figures


def measure_loading() -> None:
    many = scaled(VERSIONS, 10 * VERSIONS_PER_SUBJECT)
    medians = []
    for count in VERSIONS_PER_SUBJECT, many // 10, many:
        with started(RegistryCluster(1)) as cluster:
            fill_schemas(cluster, count)
            runs = [restart(cluster, count) for _ in range(PAIRS)]
            medians.append([statistics.median(figures) for figures in zip(*runs, strict=True)])

    for index, (what, unit) in enumerate((("Time", "ms"), ("Memory", "MB"))):
        base, small, large = (figures[index] for figures in medians)
        beyond = f"{(large - base) / (small - base):.1f}" if small > base else "not measurable"
        judge(f"{what} of a start with {many:,} versions, against {many // 10:,}: {large:.1f} against {small:.1f} {unit}; "
              f"ratio {large / small:.1f} ({beyond} beyond the {base:.1f} {unit} of one subject)", large / small, LOADING_MAX)


# ---- validation ----

def measure_validation() -> None:
    count = scaled(RECORDS)
    with started(RegistryCluster(1, log_retention_check_interval_ms=300, log_segment_delete_delay_ms=0)) as cluster:
        for topic in "plain", "validated":
            schema_id = cluster.nodes[1].registry.register(topic + "-value", avro("R"))
            cluster.create(topic, replicas=1, **FLOWING, confluent_value_schema_validation=str(topic == "validated").lower())
        assert cluster.run("produce", "validated", text="no schema\n").returncode == 1

        def cpu_s_per_gb(validates: bool) -> float:
            meter = Meter(cluster)
            load("produce", cluster, "validated" if validates else "plain", count, RECORD_SIZE, 0, schema_id=schema_id, acks=1,
                 batch_size=16384, linger_ms=5, **QUEUE)
            return float(meter.used_cpu_s()) / (count * RECORD_SIZE / 1e9)

        for validates in False, True:
            cpu_s_per_gb(validates)
        compare("P1s with validation, against without", "CPU-s/GB", VALIDATION_MAX, cpu_s_per_gb)
        for topic in "plain", "validated":
            check_stored(cluster, topic, (PAIRS + 1) * (count + 1))


def measure_idle_memory() -> None:
    with started(Cluster(3)) as cluster:
        cluster.create("t", partitions=100, replicas=3)
        wait_idle(cluster)
        size = Meter(cluster).memory_mb()
    judge(f"The largest of three idle nodes without the listener, 100 partitions: {size:.2f} MB", size, IDLE_MB_MAX)


def main() -> None:
    measure_lookups()
    measure_loading()
    measure_validation()
    measure_idle_memory()
