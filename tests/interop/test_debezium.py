"""From PostgreSQL through Debezium and Kafka Connect to an upsert table, whose writer is killed again and again."""
import contextlib
import datetime
import decimal
import json
import os
import random
import time

import pytest

from jvm import BUILT
from only_long import ONLY_LONG
from support.clients import kcat
from support.cluster import Cluster, wait_for
from support.interop_connect import Worker
from support.postgres import DATABASE, PORT, USER, Postgres
from support.table_failovers import SMALL_INTERNAL_TOPICS
from support.table_readers import QUICK_TABLES, Table, differences, instant
from support.tables import path_of

pytestmark = ONLY_LONG

TOPIC = "shop.public.customers"
CHANGES, KILLS, FIRST_ROWS, TRANSACTION_CHANGES = 100000, 10, 1000, 100
ERASED_ID, ERASED_NAME = 0, "Erika Mustermann"

JSON_CONVERTER = "org.apache.kafka.connect.json.JsonConverter"
WORKER = {"key.converter": JSON_CONVERTER, "value.converter": JSON_CONVERTER, "plugin.path": os.path.join(BUILT, "debezium"),
          "exactly.once.source.support": "disabled", "offset.storage.partitions": 1, "status.storage.partitions": 1,
          "producer.compression.type": "lz4", "producer.batch.size": 500000}

CREATE = """CREATE TABLE customers (id bigint PRIMARY KEY, change integer NOT NULL, name text, balance numeric(10,2), born date,
                                    seen timestamp, paid timestamptz, score numeric);"""
PARSERS = {"id": int, "change": int, "name": str, "balance": decimal.Decimal, "born": datetime.date.fromisoformat,
           "seen": datetime.datetime.fromisoformat, "paid": datetime.datetime.fromisoformat, "score": decimal.Decimal, "is_member": bool}


class Changes:
    """Random statements, each of which changes one row. The column `change` has the number of a row's last one."""

    def __init__(self):
        self.random, self.count, self.ids = random.Random(1), 0, []
        self.digits, self.scale, self.has_members = 10, 2, False

    def number(self, digits, scale):
        limit = 10**self.random.randint(1, digits)
        return f"{self.random.randrange(1 - limit, limit)}e-{scale}"

    def values(self):
        rng = self.random
        moment = instant(rng.randrange(-2 * 10**15, 4 * 10**15))
        values = {"name": "'" + "".join(rng.choices('abc "\\\u00e9\U0001f600', k=rng.randint(0, 12))) + "'",
                  "balance": self.number(self.digits, self.scale), "born": f"'{moment.date()}'", "seen": f"'{moment.replace(tzinfo=None)}'",
                  "paid": f"'{moment}'", "score": self.number(45, rng.randint(0, 20))}
        if self.has_members:
            values["is_member"] = rng.choice(["true", "false"])
        return {name: "NULL" if rng.random() < 0.1 else value for name, value in values.items()}

    def insert(self):
        self.count += 1
        self.ids.append(self.count)
        values = {"id": str(self.count), "change": str(self.count), **self.values()}
        return f"INSERT INTO customers ({','.join(values)}) VALUES ({','.join(values.values())});"

    def next(self):
        choice, index = self.random.random(), self.random.randrange(len(self.ids))
        if choice < 0.3:
            return self.insert()

        self.count += 1
        if choice < 0.5:
            return f"DELETE FROM customers WHERE id = {self.ids.pop(index)};"
        changed = "".join(f", {name} = {value}" for name, value in self.random.sample(list(self.values().items()), 2))
        return f"UPDATE customers SET change = {self.count}{changed} WHERE id = {self.ids[index]};"

    def transactions(self, count):
        return "".join("BEGIN;\n" + "\n".join(self.next() for _ in range(TRANSACTION_CHANGES)) + "COMMIT;\n"
                       for _ in range(count // TRANSACTION_CHANGES))

    def add_column(self):
        self.has_members = True
        return "ALTER TABLE customers ADD is_member boolean;"

    def widen_column(self):
        self.digits, self.scale = 12, 3
        return "ALTER TABLE customers ALTER balance TYPE numeric(12,3);"


class Pipeline:
    def __init__(self, postgres, cluster, worker, duckdb):
        self.postgres, self.cluster, self.worker, self.duckdb = postgres, cluster, worker, duckdb
        self.table, self.changes = Table(cluster, TOPIC), Changes()

    def start(self):
        """The first rows come by Debezium's snapshot. The manual has the topic's and the connector's configs."""
        self.postgres.run(CREATE + f"INSERT INTO customers (id, change, name) VALUES ({ERASED_ID}, 0, '{ERASED_NAME}');"
                          + "\n".join(self.changes.insert() for _ in range(FIRST_ROWS)))
        self.cluster.create(TOPIC, 3, cleanup_policy="compact", iceberg_enable="true", iceberg_envelope="debezium",
                            max_compaction_lag_ms=10000, message_timestamp_after_max_ms=1000, file_delete_delay_ms=0)
        self.worker.create("shop", connector_class="io.debezium.connector.postgresql.PostgresConnector", plugin_name="pgoutput",
                           topic_prefix="shop", database_hostname=self.postgres.host, database_port=PORT, database_user=USER,
                           database_password=self.postgres.password, database_dbname=DATABASE)
        self.wait_for(lambda: self.table.row_count() == FIRST_ROWS + 1, "Debezium's snapshot")

    def wait_for(self, condition, what):
        def is_met():
            status = self.worker.ask("/connectors/shop/status") or {"tasks": []}
            assert all(task["state"] != "FAILED" for task in status["tasks"]), status
            return condition() or time.sleep(0.2)

        wait_for(is_met, what)

    def newest_change(self):
        return self.duckdb.query(self.table, None, "max(change) AS newest")[0]["newest"] if self.table.load() else 0

    def change_and_kill(self, alteration):
        """The writer is killed when the table has the first of these changes, while the others are on their way."""
        before, half = self.changes.count, CHANGES // KILLS // 2
        self.postgres.run(f"UPDATE customers SET change = change + 1 WHERE id = {ERASED_ID};"
                          + self.changes.transactions(half) + alteration() + self.changes.transactions(half))
        self.wait_for(lambda: self.newest_change() > before, "the table to go on")

        writer = self.cluster.leader(TOPIC)
        writer.kill()
        writer.start()
        self.cluster.wait_ready()
        self.cluster.wait_in_sync(TOPIC)

    def wait_for_all(self):
        checksum = "count(*) || ' ' || sum(change) AS checksum"
        [expected] = self.postgres.run(f"SELECT {checksum} FROM customers")
        self.wait_for(lambda: self.table.load() and self.duckdb.query(self.table, None, checksum) == [{"checksum": expected}], "all changes")

    def files_with(self, text):
        """It searches all columns of all Parquet files, also of those that no snapshot has."""
        folder = path_of(self.table.load()["metadata"]["location"])
        return self.duckdb.ask({"lines": f"""SELECT DISTINCT filename FROM read_parquet('{folder}/**/*.parquet', union_by_name = true,
                                             filename = true) AS t WHERE contains(t::VARCHAR, '{text}')"""})


@pytest.fixture(scope="module")
def pipeline(tmp_path_factory, table_readers):
    cluster = Cluster(iceberg_url=tmp_path_factory.mktemp("tables").as_uri(), log_cleaner_backoff_ms=1000, log_segment_delete_delay_ms=0,
                      **QUICK_TABLES, **SMALL_INTERNAL_TOPICS)
    is_done = False
    with contextlib.ExitStack() as stack:
        stack.callback(lambda: cluster.end(not is_done))
        postgres = stack.enter_context(contextlib.closing(Postgres())).start()
        worker = Worker(cluster.start(), 1, WORKER)
        stack.callback(worker.kill)

        pipeline = Pipeline(postgres, cluster, worker, table_readers["duckdb"])
        pipeline.start()
        for kill in range(KILLS):
            pipeline.change_and_kill({3: pipeline.changes.add_column, 6: pipeline.changes.widen_column}.get(kill, str))
        pipeline.wait_for_all()

        is_done = True
        yield pipeline


def test_the_table_equals_the_databases(pipeline):
    expected = {}
    for line in pipeline.postgres.run("SELECT json_strip_nulls(row_to_json(customers)) FROM customers"):
        row = {name: PARSERS[name](value) for name, value in json.loads(line, parse_int=str, parse_float=str).items()}
        expected[row["id"]] = row

    rows = pipeline.duckdb.rows(pipeline.table)
    found = {row["id"]: {name: value for name, value in row.items() if not name.startswith("_")} for row in rows}

    # A numeric without a scale is text, and Debezium drops its trailing zeros.
    for row in found.values():
        row.update({"score": decimal.Decimal(row["score"])} if "score" in row else {})

    assert len(rows) == len(expected)
    assert list(differences(found, expected, "customers"))[:5] == []
    assert [row for row in rows if "_error" in row or row["_key_id"] != row["id"]][:5] == []

    assert {field["name"] for field in pipeline.table.fields() if not field["name"].startswith("_")} == set(PARSERS)
    assert pipeline.table.describe()["gaps"] == 0


def test_a_deleted_name_is_in_no_file_after_the_deadline(pipeline):
    def tombstone_ms():
        lines = kcat(pipeline.cluster, "-C", "-t", TOPIC, "-o", "-1", "-e", "-q", "-f", "%T %S %k\n").splitlines()
        records = (line.split(" ", 2) for line in lines)
        return next((int(ms) for ms, size, key in records if size == "-1" and json.loads(key)["payload"] == {"id": ERASED_ID}), None)

    assert len(pipeline.files_with(ERASED_NAME)) > 1
    pipeline.cluster.cairn("config", "set", "--topic", TOPIC, "iceberg.snapshot.retention.ms=2000")
    pipeline.postgres.run(f"DELETE FROM customers WHERE id = {ERASED_ID}")

    deadline_ms = wait_for(tombstone_ms, "the tombstone") + pipeline.table.describe()["erasure_ms"]
    time.sleep(max(0, deadline_ms / 1000 - time.time()))
    assert pipeline.files_with(ERASED_NAME) == []
    pipeline.wait_for_all()
