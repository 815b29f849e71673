"""DuckDB, PyIceberg, Polars, ClickHouse and Spark behind one interface. The last three need LONG=1.

    table = Table(cluster, "orders").wait_for_rows(100)
    table_reader.check(table, rows, "amount > 5")     # With this fixture, a test runs once with each reader.

A row or a struct is a dict without its null members, a map is a Map, and NaN is the string "NaN".
"""
import datetime
import decimal
import json
import os
import pathlib
import re
import select
import subprocess

import pytest

from support.cluster import ADMIN_PORT, GUARD_S, ROOT, wait_for
from support.old_java import java_17
from support.s3_mock import isolated

INSTALLED, SOURCES = pathlib.Path(ROOT, "build/interop/tables"), pathlib.Path(ROOT, "tests/interop/tables")
IS_LONG = bool(os.environ.get("LONG"))
READERS = ["duckdb", "pyiceberg", *(["polars", "clickhouse", "spark"] if IS_LONG else [])]
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
QUICK_TABLES = {"admin.access": "full", "iceberg.commit.interval.ms": 100}
OPENED = ["java.nio", "sun.nio.ch", "java.lang", "java.lang.invoke", "java.util", "sun.util.calendar"]


class Map(dict):
    """It is not equal to a struct with the same members."""

    __hash__ = None

    def __eq__(self, other):
        return isinstance(other, Map) and dict(self) == dict(other)

    def __ne__(self, other):
        return not self == other


class ReaderError(Exception):
    pass


def real(value):
    return value if value == value else "NaN"


def instant(micros):
    return EPOCH + datetime.timedelta(microseconds=micros)


def struct(members):
    return {name: value for name, value in members.items() if value is not None}


DECODERS = {
    "plain": lambda data: data,
    "real": lambda data: real(float(data)),
    "decimal": decimal.Decimal,
    "bytes": bytes.fromhex,
    "date": lambda days: EPOCH.date() + datetime.timedelta(days),
    "instant": instant,
    "local": lambda micros: instant(micros).replace(tzinfo=None),
    "list": lambda items: [decode(*item) for item in items],
    "map": lambda pairs: Map((decode(*key), decode(*item)) for key, item in pairs),
    "struct": lambda members: struct({name: decode(*member) for name, member in members.items()}),
}


def decode(kind, data):
    if kind == "error":
        raise ReaderError(data)
    return DECODERS[kind](data)


def place_of(row):
    return row["_kafka_partition"], row["_offset"]


def differences(found, expected, path):
    """Ellipsis stands for a member that is missing."""
    if type(found) is type(expected) and isinstance(found, dict):
        for name in found.keys() | expected.keys():
            yield from differences(found.get(name, ...), expected.get(name, ...), f"{path}.{name}")
    elif isinstance(found, list) and isinstance(expected, list) and len(found) == len(expected):
        for index, items in enumerate(zip(found, expected, strict=True)):
            yield from differences(*items, f"{path}[{index}]")
    elif not expected == found:  # noqa: SIM201
        yield f"{path} is {found!r}, not {expected!r}"


class Table:
    """`s3` has the address and the keys of a store on S3, and `azure` is a connection string."""

    def __init__(self, cluster, name, s3=None, azure=None):
        self.cluster, self.name, self.s3, self.azure = cluster, name, s3, azure
        self.node = cluster.nodes[1]
        self.catalog = f"http://{self.node.host}:{ADMIN_PORT}/iceberg"

    def has_object(self, url):
        return os.path.exists(url.removeprefix("file://"))

    def describe(self):
        """Empty while no broker can tell."""
        done = self.cluster.run("table", "describe", self.name, "-o", "json")
        return json.loads(done.stdout)[0] if done.returncode == 0 else {}

    def load(self):
        """The catalog's answer, which is empty while it has no such table."""
        answer = json.loads(self.node.get("/iceberg/v1/namespaces/topics/tables/" + self.name, None))
        assert "metadata" in answer or answer["error"]["code"] in (404, 503), answer
        return answer if "metadata" in answer else {}

    def snapshots(self):
        return self.load().get("metadata", {}).get("snapshots", [])

    def row_count(self):
        snapshots = self.snapshots()
        summary = snapshots[-1]["summary"] if snapshots else {}
        return int(summary.get("total-records", 0)) - int(summary.get("total-position-deletes", 0))

    def fields(self):
        return self.load()["metadata"]["schemas"][-1]["fields"]

    def wait_for_rows(self, count):
        """Until the catalog has so many. Readers without a catalog see them a moment later."""
        wait_for(lambda: self.load() and self.row_count() >= count, f"{count} rows in the table {self.name}")
        return self


class Reader:
    def __init__(self, name, home):
        self.name, self.log = name, home / "log"
        variables = {"AWS_EC2_METADATA_DISABLED": "true", "SPARK_LOCAL_IP": "127.0.0.1", "SPARK_LOCAL_HOSTNAME": "localhost",
                     "PYTHONPATH": f"{INSTALLED}/python:{INSTALLED}/long:{INSTALLED}/azure", "PYTHONPYCACHEPREFIX": f"{ROOT}/build/pycache",
                     "PATH": os.environ["PATH"], "TZ": "UTC", "LANG": "C.UTF-8", "TMPDIR": str(home)}
        environment = {name: value for name, value in isolated(home, **variables).items() if value}

        with open(self.log, "w") as log:
            self.process = subprocess.Popen(self.command(home), cwd=home, env=environment, text=True,
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)

    def command(self, _home):
        return ["/usr/bin/python3", SOURCES / "python_reader.py", self.name]

    def close(self):
        self.process.kill()
        self.process.communicate()

    def ask(self, request):
        print(json.dumps(request), file=self.process.stdin, flush=True)
        if not select.select([self.process.stdout], [], [], GUARD_S * 2)[0]:
            self.process.kill()

        line = self.process.stdout.readline()
        assert line, f"{self.name} has ended: {self.log.read_text()[-3000:]}"
        return decode(*json.loads(line))

    def query(self, table, condition, columns="*"):
        return self.ask({"catalog": table.catalog, "table": table.name, "filter": condition, "columns": columns,
                         "s3": table.s3, "azure": table.azure})

    def count(self, table):
        """By the reader's own way to count, which may look only at the metadata."""
        [row] = self.query(table, None, "count(*)")
        [count] = row.values()
        return count

    def rows(self, table, condition=None):
        """In the order of partitions and offsets. `condition` is as simple as "amount > 5"."""
        return sorted(self.query(table, condition), key=place_of)

    def paste(self, lines):
        """The rows that the last of these lines gives."""
        return sorted(self.ask({"lines": lines}), key=place_of)

    def view(self, _table, rows):
        """The rows without the differences that this reader cannot show."""
        return rows

    def check(self, table, expected, condition=None):
        found, expected = self.view(table, self.rows(table, condition)), self.view(table, expected)
        assert [place_of(row) for row in found] == [place_of(row) for row in expected], (table.name, condition)
        wrong = list(differences(found, expected, table.name))
        if wrong:
            pytest.fail("\n".join([f"{len(wrong)} differences with the filter {condition}:", *wrong[:5]]))


class PyIceberg(Reader):
    def view(self, table, rows):
        kind = {"type": "struct", "fields": table.fields()}
        return [in_pyiceberg(row, kind) for row in rows]


def in_pyiceberg(value, kind):
    """A null list or map of structs comes as an empty one, unless its file lacks the column."""
    if isinstance(kind, str):
        return value
    if kind["type"] == "struct":
        return value and struct({field["name"]: in_pyiceberg(value.get(field["name"]), field["type"]) for field in kind["fields"]})

    items = kind.get("element") or kind["value"]
    if not value:
        return None if isinstance(items, dict) and items["type"] == "struct" else value
    if kind["type"] == "list":
        return [in_pyiceberg(item, items) for item in value]
    return Map((key, in_pyiceberg(item, items)) for key, item in value.items())


class Spark(Reader):
    def command(self, home):
        """The Hadoop client of Spark 4.1 fails on Java 25, and Iceberg has no runtime for a later Spark."""
        return [java_17(), "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", f"-Djava.io.tmpdir={home}",
                *(f"--add-opens=java.base/{package}=ALL-UNNAMED" for package in OPENED),
                "-Dio.netty.tryReflectionSetAccessible=true", "-cp", f"{INSTALLED}/spark/*", SOURCES / "SparkReader.java"]

    def query(self, table, condition, columns="*"):
        return self.ask(["SET spark.sql.catalog.cairn=org.apache.iceberg.spark.SparkCatalog", "SET spark.sql.catalog.cairn.type=rest",
                         "SET spark.sql.catalog.cairn.uri=" + table.catalog,
                         f"SELECT {columns} FROM cairn.topics.`{table.name}` WHERE {condition or 'true'}"])

    def paste(self, lines):
        """The line that reads by path is Scala and Python alike, so its call is made from Java."""
        load = re.fullmatch(r'spark\.read\.format\("iceberg"\)\.load\((".*")\)\.show\(\)', lines)
        words = ["load", json.loads(load[1])] if load else [line.removesuffix(";") for line in lines.splitlines()]
        return sorted(self.ask(words), key=place_of)


class ClickHouse(Reader):
    def query(self, table, condition, columns="*"):
        """It takes the newest metadata file, which is written after the commit."""
        def newest_file():
            url = table.load()["metadata-location"]
            return table.has_object(url) and url

        location = wait_for(newest_file, "the metadata file").rpartition("/metadata/")[0]
        return self.ask({"location": location, "filter": condition, "columns": columns, "s3": table.s3, "azure": table.azure})

    def view(self, table, rows):
        kind = {"type": "struct", "fields": table.fields()}
        return [in_clickhouse(row, kind) for row in rows]


def in_clickhouse(value, kind):
    """Its strings are bytes, its timestamps all have a zone, and its arrays, maps and tuples are never null."""
    if isinstance(kind, str):
        if kind == "timestamp" and value:
            return value.replace(tzinfo=datetime.UTC)
        return value.encode() if isinstance(value, str) and kind == "string" else value
    if kind["type"] == "list":
        return [in_clickhouse(item, kind["element"]) for item in value or []]
    if kind["type"] == "map":
        return Map((in_clickhouse(key, "string"), in_clickhouse(item, kind["value"])) for key, item in (value or {}).items())
    return struct({field["name"]: in_clickhouse((value or {}).get(field["name"]), field["type"]) for field in kind["fields"]})


class Readers(dict):
    """The readers by name. Each starts when it is first needed."""

    def __init__(self, home):
        super().__init__()
        self.home = home

    def __missing__(self, name):
        (self.home / name).mkdir()
        self[name] = {"pyiceberg": PyIceberg, "spark": Spark, "clickhouse": ClickHouse}.get(name, Reader)(name, self.home / name)
        return self[name]

    def close(self):
        for reader in self.values():
            reader.close()
