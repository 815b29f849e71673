"""make bench W=tables: what Iceberg tables cost a broker. SCALE=0.1 makes every size a tenth; ROWS=help lists the parts.

cpu       A node copies a million clicks, of 140 bytes in Avro, to a new table in a directory. All of its CPU time
          counts, also that of serving its own fetches. The peer is `cairn consume --decode`, without the broker's time.
upserts   The same for two million clicks with keys, to a table of appends and to one of upserts, with the rewriting that
          follows. The keys are all new, or nine in ten are updates of a random earlier one.
commit    What a commit of 1,000 changes to random keys costs a node whose table has one million keys, and ten million.
          It is the mean of 64 commits with their upkeep, and includes taking and fetching the records.
memory    The peak of a node whose tables have 100 records each, but for two: one copies a backlog while the other
          merges 60 files. Then the same with ten times the records in those two, and with ten times the tables.
delay     From a record's acknowledgement, just after a commit, until a metadata.json has it.
p99       5,000 records a second with acks=all, to a topic without a table, with one, and with one whose store is down.
idle      M1's idle nodes, with iceberg.url and without a table.

Figures are medians of PAIRS runs that take turns. PROFILE=1 says where the writer's CPU time goes.
"""
import contextlib
import itertools
import json
import os
import random
import resource
import statistics
import struct
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from confluent_kafka import Producer
from intervals import judge, profile, select_rows
from support.cluster import CAIRN, GUARD_S, Cluster, wait_for
from support.registry_tools import RegistryCluster
from support.s3_mock import BUCKET, S3Mock, error_body
from support.schemas import call
from support.tables import published_rows, wait_for_problem, wait_for_rows
from workloads import Meter, load, wait_idle

SCALE = float(os.environ.get("SCALE") or 1)
RATE_MIN, MEMORY_MIB_MAX, DELAY_S_MAX, P99_MAX, IDLE_MB_MAX = 500000, 256, 5, 1.1, 8
RECORD_SIZE, CLICKS, MERGED_FILES = 140, max(10, round(50000 * SCALE)), 60
UPSERT_RATE_MIN, COMMIT_GROWTH_MAX, COMMIT_CHANGES = 0.5, 3, 1000
SEPARATOR, KEY_SEPARATOR = b"~~~~~~", b"^^^^^^"
PLAIN_JSON = "JSON without a schema"

FIELDS = {"user": "long", "time_ms": "long", "session": "string", "page": "string", "country": "string", "price": "double",
          "quantity": "int", "is_new": "boolean", "referrer": "string"}
Click = dict[str, Any]


def pairs(default: int) -> int:
    return int(os.environ.get("PAIRS") or default)


# ---- records ----

def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def scalar(value: Any, put_integer: Callable[[int], bytes]) -> bytes:
    if isinstance(value, str):
        return put_integer(len(value)) + value.encode()
    if isinstance(value, float):
        return struct.pack("<d", value)
    return bytes([value]) if isinstance(value, bool) else put_integer(value)


def as_avro(click: Click) -> bytes:
    return b"".join(scalar(value, lambda number: varint(2 * number)) for value in click.values())


def as_protobuf(click: Click) -> bytes:
    wire_types = {str: 2, float: 1, int: 0, bool: 0}
    return b"\0" + b"".join(varint(number << 3 | wire_types[type(value)]) + scalar(value, varint)
                            for number, value in enumerate(click.values(), 1))


def as_json(click: Click) -> bytes:
    return json.dumps(click, separators=(",", ":")).encode()


def schema_of(form: str) -> str:
    if form == "AVRO":
        return json.dumps({"type": "record", "name": "Click", "fields": [{"name": name, "type": kind} for name, kind in FIELDS.items()]})
    if form == "JSON":
        kinds = {"long": "integer", "int": "integer", "double": "number"}
        return json.dumps({"type": "object", "properties": {name: {"type": kinds.get(kind, kind)} for name, kind in FIELDS.items()}})

    kinds = {"long": "int64", "int": "int32", "boolean": "bool"}
    fields = "".join(f"{kinds.get(kind, kind)} {name} = {number};" for number, (name, kind) in enumerate(FIELDS.items(), 1))
    return f'syntax = "proto3"; message Click {{{fields}}}'


ENCODERS = {"AVRO": as_avro, "PROTOBUF": as_protobuf, "JSON": as_json, PLAIN_JSON: as_json}


def clicks(count: int) -> Iterator[Click]:
    rng = random.Random(1)
    words = ["".join(rng.choices("etaoinshrdlucmfwyp", k=rng.randint(3, 9))) for _ in range(2000)]

    for number in range(count):
        click: Click = {"user": rng.randrange(10**7), "time_ms": 1800000000000 + 3 * number, "session": f"{rng.getrandbits(64):016x}",
                        "page": "/shop/" + "/".join(rng.choices(words, k=3)), "country": rng.choice(["DE", "US", "BR", "IN", "JP"]),
                        "price": rng.randrange(10**5) / 100, "quantity": rng.randint(1, 9), "is_new": rng.random() < 0.1, "referrer": ""}

        # The referrer's length takes a second byte from 64 on.
        room = RECORD_SIZE - len(b"\0\0\0\0\1" + as_avro(click))
        click["referrer"] = f"https://www.{rng.choice(words[:50])}.example/search?q={rng.choice(words)}".ljust(room, "+")[:room - (room > 64)]
        yield click


def click_values(cluster: Cluster, form: str, count: int) -> list[bytes]:
    prefix = b"" if form == PLAIN_JSON else struct.pack(">bi", 0, cluster.nodes[1].registry.register(f"{form}-value", schema_of(form), form))
    return [prefix + ENCODERS[form](click) for click in clicks(count)]


def write_keyed(cluster: Cluster, topic: str, numbers: Iterable[int], values: list[bytes]) -> None:
    """Each number makes a key. The values take turns."""
    with tempfile.NamedTemporaryFile(prefix="cairn-clicks-") as file:
        tails = itertools.cycle([KEY_SEPARATOR + value + SEPARATOR for value in values])
        file.writelines(b"user-%d%b" % pair for pair in zip(numbers, tails, strict=False))
        file.flush()
        subprocess.run(["kcat", "-b", cluster.bootstrap, "-P", "-t", topic, "-D", SEPARATOR.decode(), "-K", KEY_SEPARATOR.decode(),
                        "-X", "linger.ms=50", "-l", file.name], check=True, timeout=GUARD_S)


@contextlib.contextmanager
def click_writer(cluster: Cluster, form: str, count: int) -> Iterator[Callable[[str], None]]:
    """Yields a function that writes `count` clicks to a topic."""
    def write(topic: str) -> None:
        subprocess.run(["kcat", "-b", cluster.bootstrap, "-P", "-t", topic, "-D", SEPARATOR.decode(), "-l", file.name],
                       check=True, timeout=GUARD_S)

    with tempfile.NamedTemporaryFile(prefix="cairn-clicks-") as file:
        file.writelines(value + SEPARATOR for value in click_values(cluster, form, count))
        file.flush()
        yield write


# ---- tables ----

@contextlib.contextmanager
def started(nodes: int = 1, system: type[Cluster] = RegistryCluster, **settings: Any) -> Iterator[Cluster]:
    with contextlib.closing(system(nodes, auto_create_topics_enable="false", **settings)) as cluster:
        cluster.settings.setdefault("iceberg.url", f"file://{cluster.directory}/tables")
        yield cluster.start()


def switch(cluster: Cluster, topic: str, is_on: bool) -> None:
    cluster.cairn("config", "set", "--topic", topic, f"iceberg.enable={str(is_on).lower()}")


def figure_of(cluster: Cluster, topic: str, name: str) -> int:
    """It starts no process, so that waiting costs the node and the machine little."""
    return sum(table[name] for table in call(cluster.nodes[1], "describe_tables", 0, name=topic)["tables"])


def wait_copied(cluster: Cluster, topic: str, rows: int) -> None:
    wait_for(lambda: figure_of(cluster, topic, "rows") == rows, f"{rows} rows in the table {topic}")


# ---- CPU time ----

def wait_for_upkeep(cluster: Cluster) -> None:
    """No figure says that a table has no more files to rewrite, so this waits until the node is all but idle."""
    def is_idle() -> bool:
        meter = Meter(cluster)
        time.sleep(1)
        return bool(meter.used_cpu_s() < 0.01)

    wait_for(is_idle, "the node to be idle")


def copy_cpu_s(cluster: Cluster, topic: str, count: int, has_columns: bool = True) -> tuple[float, float]:
    """The node's CPU time for a new table of `count` rows, and the table's bytes for each."""
    meter = Meter(cluster)
    switch(cluster, topic, True)
    wait_copied(cluster, topic, count)
    wait_for_upkeep(cluster)
    cpu_s, size = meter.used_cpu_s(), figure_of(cluster, topic, "bytes")

    assert ({column["name"] for column in wait_for_rows(cluster, topic, count)["columns"]} >= set(FIELDS)) == has_columns
    switch(cluster, topic, False)
    cluster.cairn("table", "drop", topic, "--yes")
    wait_for(lambda: not cluster.ask("table", "list"), "the table to be dropped")
    return cpu_s, size / count


def decode_cpu_s(cluster: Cluster, topic: str, count: int) -> float:
    def children_s() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    with tempfile.TemporaryFile() as lines:
        before = children_s()
        done = subprocess.run([CAIRN, "consume", topic, "--until-end", "--decode", "--bootstrap-server", cluster.bootstrap],
                              stdout=lines, stderr=subprocess.PIPE, check=True, timeout=GUARD_S)
        cpu_s = children_s() - before

        lines.seek(0)
        assert not done.stderr, done.stderr[:1000]
        assert sum(b"referrer" in line for line in lines) == count
    return cpu_s


def measure_format(form: str, rounds: int) -> float:
    count, has_columns = rounds * CLICKS, form != PLAIN_JSON
    with started() as cluster, click_writer(cluster, form, CLICKS) as write:
        cluster.create("clicks", 4)
        for _ in range(rounds):
            write("clicks")

        runs = [(*copy_cpu_s(cluster, "clicks", count, has_columns), decode_cpu_s(cluster, "clicks", count)) for _ in range(pairs(3))]
        ours, size, theirs = map(statistics.median, zip(*runs, strict=True))
        print(f"{'':9}{form}: {count / ours:,.0f} records per CPU second, to {size:.0f} bytes each; "
              f"consume --decode: {count / theirs:,.0f}", flush=True)

        if os.environ.get("PROFILE") == "1":
            print(f"{'':9}{profile(copy_cpu_s, cluster, 'clicks', count, has_columns)()}")
    return count / ours


def measure_cpu() -> None:
    rate = measure_format("AVRO", 20)
    for form in "PROTOBUF", "JSON", PLAIN_JSON:
        measure_format(form, 10)
    judge("thousand Avro records per CPU second", rate / 1000, least=RATE_MIN // 1000)


# ---- upserts ----

def key_numbers(count: int, period: int) -> Iterator[int]:
    """One key in each `period` is new. So is the last one, by which the table's rows say when it has all."""
    rng = random.Random(1)
    for index in range(count):
        newest = (index + 1) // period
        yield newest if (index + 1) % period == 0 else rng.randint(1, max(1, newest))


def measure_upserts() -> None:
    count = 40 * CLICKS
    for label, period in ("all keys new", 1), ("nine in ten updates", 10):
        with started(iceberg_commit_interval_ms=1000) as cluster:
            values, rows = click_values(cluster, "AVRO", CLICKS), {"appends": count, "upserts": count // period}
            for topic in rows:
                cluster.create(topic, iceberg_upsert=str(topic == "upserts").lower())
                write_keyed(cluster, topic, key_numbers(count, period), values)

            runs = [[copy_cpu_s(cluster, *table)[0] for table in rows.items()] for _ in range(pairs(3))]
            appends_s, upserts_s = map(statistics.median, zip(*runs, strict=True))
            judge(f"{label}: {count / upserts_s:,.0f} upserts and {count / appends_s:,.0f} appends per CPU second, "
                  f"in {Meter(cluster).memory_mb('VmHWM'):.0f} MiB; ratio", appends_s / upserts_s, least=UPSERT_RATE_MIN)

            if os.environ.get("PROFILE") == "1":
                print(f"{'':9}{profile(copy_cpu_s, cluster, 'upserts', rows['upserts'])()}")


def used_by(cluster: Cluster) -> dict[str, float]:
    """The bytes are those of read and write calls, also where the page cache has them."""
    with open(f"/proc/{cluster.nodes[1].process.pid}/io") as file:
        counters = {name: int(number) for name, number in (line.split(":") for line in file)}
    return {"CPU ms": 1000 * Meter(cluster).cpu_s(), "kB read": counters["rchar"] / 1000, "kB written": counters["wchar"] / 1000}


def commit_costs(keys: int) -> dict[str, float]:
    commits, rng = max(8, round(64 * SCALE)), random.Random(1)
    with started(iceberg_commit_interval_ms=200) as cluster:
        values = click_values(cluster, "AVRO", CLICKS)
        cluster.create("t", iceberg_upsert="true")
        write_keyed(cluster, "t", range(keys), values)
        switch(cluster, "t", True)
        table = wait_for_rows(cluster, "t", keys)
        wait_for_upkeep(cluster)

        # A commit's changes are one batch, and its last key is new.
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "linger.ms": GUARD_S * 1000, "batch.num.messages": COMMIT_CHANGES})
        before = used_by(cluster)
        for rows in range(keys + 1, keys + commits + 1):
            for number in [*rng.sample(range(keys), COMMIT_CHANGES - 1), rows]:
                producer.produce("t", rng.choice(values), b"user-%d" % number)
            assert producer.flush(GUARD_S) == 0
            wait_for(lambda rows=rows: published_rows(table) == rows, "the commit")

        del producer
        wait_for_upkeep(cluster)
        costs = {name: (used - before[name]) / commits for name, used in used_by(cluster).items()}
        print(f"{'':9}{Meter(cluster).memory_mb('VmHWM'):.0f} MiB at the peak with {keys:,} keys, also while they were copied", flush=True)
        return costs


def measure_commit() -> None:
    keys = max(COMMIT_CHANGES, round(10**6 * SCALE))
    few, many = commit_costs(keys), commit_costs(10 * keys)
    for name in few:
        judge(f"{name} for a commit: {few[name]:,.1f} with {keys:,} keys, {many[name]:,.1f} with ten times as many; ratio",
              many[name] / few[name], most=COMMIT_GROWTH_MAX)


# ---- memory ----

def fill_small_tables(cluster: Cluster, count: int) -> None:
    rows, topics = 100, [f"small{number}" for number in range(count)]
    configs = [{"name": "iceberg.enable", "value": "true"}, {"name": "iceberg.commit.interval.ms", "value": "2000"}]
    response = call(cluster.nodes[1], "create_topics", 5, timeout_ms=GUARD_S * 1000,
                    topics=[{"name": topic, "num_partitions": 1, "replication_factor": 1, "configs": configs} for topic in topics])
    assert not any(topic["error_code"] for topic in response["topics"]), response

    values = click_values(cluster, "AVRO", rows)
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "queue.buffering.max.messages": rows * count})
    for topic in topics:
        for value in values:
            producer.produce(topic, value)
    assert producer.flush(GUARD_S) == 0

    for topic in topics:
        wait_copied(cluster, topic, rows)


def peak_mib(tables: int, clicks_in_file: int) -> float:
    with started() as cluster, click_writer(cluster, "AVRO", clicks_in_file) as write:
        fill_small_tables(cluster, tables - 2)
        for topic in "backlog", "merged":
            cluster.create(topic, iceberg_commit_interval_ms=100)
        for _ in range(MERGED_FILES):
            write("backlog")

        # The table is off while a file's records are written, so that they come in one commit.
        for number in range(1, MERGED_FILES + 1):
            switch(cluster, "merged", False)
            write("merged")
            if number == MERGED_FILES:
                switch(cluster, "backlog", True)
            switch(cluster, "merged", True)
            wait_copied(cluster, "merged", number * clicks_in_file)

        wait_for(lambda: figure_of(cluster, "merged", "files") < MERGED_FILES, "a merge")
        wait_copied(cluster, "backlog", MERGED_FILES * clicks_in_file)
        return float(Meter(cluster).memory_mb("VmHWM"))


def measure_memory() -> None:
    tables = max(3, round(100 * SCALE))
    for table_count, clicks_in_file in (tables, CLICKS // 10), (tables, CLICKS), (10 * tables, CLICKS // 10):
        judge(f"MiB at the peak with {table_count:,} tables, two with {MERGED_FILES * clicks_in_file:,} records",
              peak_mib(table_count, clicks_in_file), most=MEMORY_MIB_MAX)


# ---- times ----

def measure_delay() -> None:
    interval_s, delays = 2, []
    with started() as cluster:
        cluster.create("t", iceberg_enable="true", iceberg_commit_interval_ms=1000 * interval_s)
        table = wait_for_rows(cluster, "t", 0)

        for rows in range(1, pairs(5) + 1):
            cluster.cairn("produce", "t", text="click\n")
            begin = time.monotonic()
            wait_for(lambda rows=rows: published_rows(table) == rows, "the record to be published")
            delays.append(time.monotonic() - begin)

    judge(f"seconds until a record is visible, at worst, with an interval of {interval_s} s", max(delays), most=interval_s + DELAY_S_MAX)


def p99_ms(cluster: Cluster, count: int, rate: int) -> float:
    schema_id = cluster.nodes[1].registry.register("t-value", '"bytes"')
    return float(load("produce", cluster, "t", count, RECORD_SIZE, rate, schema_id=schema_id, acks="all", linger_ms=0,
                      socket_nagle_disable="true")["p99_ms"])


def measure_p99() -> None:
    rate, count = 5000, max(100, round(10000 * SCALE))
    with contextlib.ExitStack() as stack:
        store = stack.enter_context(S3Mock())
        in_s3 = {name: value for name, value in store.settings().items() if ".s3." in name} | {"iceberg.url": f"s3://{BUCKET}/tables"}
        clusters = {"no table": stack.enter_context(started()), "a table": stack.enter_context(started()),
                    "a table whose store is down": stack.enter_context(started(**in_s3))}
        _, written, blocked = clusters.values()

        for label, cluster in clusters.items():
            cluster.create("t", iceberg_enable=str(label != "no table").lower(), iceberg_commit_interval_ms=1000)
        wait_for(lambda: figure_of(blocked, "t", "sequence"), "the first commit")
        store.responses = dict.fromkeys(("put", "get", "list"), (503, error_body("ServiceUnavailable")))

        runs: dict[str, list[float]] = {label: [] for label in clusters}
        for pair in range(pairs(31)):
            for label in list(clusters)[::1 if pair % 2 else -1]:
                runs[label].append(p99_ms(clusters[label], count, rate))

        wait_copied(written, "t", pairs(31) * (count + 1))
        wait_for_problem(blocked, "t", "503")

    without = runs.pop("no table")
    for label, figures in runs.items():
        ratios = sorted(ours / theirs for ours, theirs in zip(figures, without, strict=True))
        judge(f"Produce p99 with {label}, {statistics.median(figures):.2f} against {statistics.median(without):.2f} ms; "
              f"ratio ({ratios[0]:.2f} to {ratios[-1]:.2f})", statistics.median(ratios), most=P99_MAX)


def measure_idle() -> None:
    with started(3, Cluster) as cluster:
        cluster.create("t", partitions=100, replicas=3)
        wait_idle(cluster)
        judge("MB of the largest of three idle nodes without a table", Meter(cluster).memory_mb(), most=IDLE_MB_MAX)


def main() -> None:
    parts = {"cpu": measure_cpu, "upserts": measure_upserts, "commit": measure_commit, "memory": measure_memory,
             "delay": measure_delay, "p99": measure_p99, "idle": measure_idle}
    for name in select_rows(parts, __doc__):
        print(name, flush=True)
        parts[name]()
