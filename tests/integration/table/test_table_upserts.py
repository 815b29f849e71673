"""Upserts, JSON and changing types on running brokers. tests/interop reads such tables with real readers."""
import json
import random
import time

import pytest

from support.cluster import wait_for
from support.registry_tools import RegistryCluster
from support.tables import ENABLED, describe, path_of, table_settings, tables, wait_for_rows

UPSERTS = {**ENABLED, "iceberg_upsert": "true"}


@pytest.fixture
def cluster_class():
    return RegistryCluster


@pytest.fixture
def single(clusters, tmp_path):
    cluster = clusters(1, num_io_threads=4, **table_settings(tmp_path))
    cluster.registry.wait_ready()
    return cluster


def send(cluster, topic, *records):
    cluster.cairn("produce", topic, "--input", "json", text="".join(json.dumps(record) + "\n" for record in records))


def register(cluster, tmp_path, subject, name, schema, *options):
    (tmp_path / name).write_text(json.dumps(schema))
    cluster.cairn("schema", "register", subject, tmp_path / name, *options)


def own_columns(table):
    return {column["name"]: column["type"] for column in table["columns"][9:]}


def summary_of(table):
    metadata = json.loads(path_of(table["metadata"]).read_text())
    return metadata["snapshots"][-1]["summary"]


def wait_for_live_rows(cluster, topic, count):
    """The count may fall, so markers are written last, whose columns show that the table has all before them."""
    partitions = len(cluster.ask("topic", "describe", topic))
    send(cluster, topic, *({"key": json.dumps({f"marker_{n}": 1}), "value": "m", "partition": n} for n in range(partitions)))

    def described():
        table = tables(cluster, topic) and describe(cluster, topic)
        is_there = table and sum("marker" in column["name"] for column in table["columns"]) == partitions
        return table if is_there else None

    table = wait_for(described, "the markers")
    assert table["rows"] == count + partitions


def test_each_key_has_one_row_through_kills_of_the_writer(clusters, tmp_path):
    cluster, rng, keys = clusters(num_io_threads=4, **table_settings(tmp_path)), random.Random(1), set()
    cluster.create("t", 3, **UPSERTS)

    for _ in range(3):
        changes = [(f"k{rng.randrange(300)}", rng.random() < 0.7) for _ in range(1000)]
        send(cluster, "t", *({"key": key, "value": "v" if has_value else None} for key, has_value in changes))
        for key, has_value in changes:
            (keys.add if has_value else keys.discard)(key)

        writer = cluster.leader("t")
        writer.kill()
        writer.start()
        cluster.wait_ready()

    wait_for_live_rows(cluster, "t", len(keys))


def test_a_key_that_changes_its_partition_keeps_its_later_record(single):
    single.create("t", 2)
    send(single, "t", {"key": "gone", "value": None, "partition": 0, "timestamp": 2000},
         {"key": "gone", "value": "old", "partition": 1, "timestamp": 1000},
         {"key": "kept", "value": "new", "partition": 0, "timestamp": 2000},
         {"key": "kept", "value": None, "partition": 1, "timestamp": 1000},
         {"key": "also", "value": "new", "partition": 0, "timestamp": 2000},
         {"key": "also", "value": None, "partition": 1, "timestamp": 1000})
    single.cairn("config", "set", "--topic", "t", "iceberg.enable=true", "iceberg.upsert=true")

    wait_for_live_rows(single, "t", 2)


def test_a_deleted_key_stays_deleted_when_an_older_record_comes_late(single):
    single.create("t", partitions=2, **UPSERTS)
    now = int(time.time() * 1000)
    send(single, "t", {"key": "kept", "value": "1", "partition": 0},
         {"key": "gone", "value": None, "partition": 0, "timestamp": now})
    wait_for_rows(single, "t", 1)

    send(single, "t", {"key": "gone", "value": "stale", "partition": 1, "timestamp": now - 1000})
    wait_for_live_rows(single, "t", 1)


def test_a_disabled_table_misses_no_tombstone(clusters, tmp_path):
    cluster = clusters(1, log_cleaner_backoff_ms=100, **table_settings(tmp_path))
    cluster.registry.wait_ready()
    cluster.create("t", **UPSERTS, cleanup_policy="compact", delete_retention_ms=0, max_compaction_lag_ms=200)
    send(cluster, "t", {"key": "kept", "value": "1"}, {"key": "gone", "value": "1"})
    wait_for_rows(cluster, "t", 2)

    cluster.cairn("config", "set", "--topic", "t", "iceberg.enable=false")
    wait_for(lambda: describe(cluster, "t")["status"] == "disabled", "the disabled table")
    send(cluster, "t", {"key": "gone", "value": None})

    # The first compaction gives the tombstone its horizon, and a later one would remove it.
    for n in range(4):
        send(cluster, "t", {"key": "other", "value": f"old {n}"}, {"key": "other", "value": "new"})
        wait_for(lambda n=n: f"old {n}" not in cluster.cairn("consume", "t", "--until-end"), "a compaction")

    cluster.cairn("config", "set", "--topic", "t", "iceberg.enable=true")
    wait_for_live_rows(cluster, "t", 2)


def test_a_file_of_mostly_replaced_rows_is_rewritten(single):
    single.create("t", **UPSERTS)
    send(single, "t", *({"key": str(n % 5), "value": str(n)} for n in range(100)))

    def is_rewritten():
        table = tables(single, "t") and describe(single, "t")
        return table and table["rows"] == 5 and path_of(table["metadata"]).exists() and summary_of(table)["total-records"] == "5"

    wait_for(is_rewritten, "the rewrite")


def test_json_gets_columns_once_its_subject_has_a_schema(single, tmp_path):
    single.create("t", **ENABLED)
    single.cairn("produce", "t", text='{"n": 1}\n')
    assert own_columns(wait_for_rows(single, "t", 1)) == {}

    register(single, tmp_path, "t-value", "t.json", {"properties": {"n": {"type": "integer"}}}, "--type", "json")
    single.cairn("produce", "t", text='{"n": 2}\n')
    table = wait_for_rows(single, "t", 2)
    assert own_columns(table) == {"n": "long"}
    assert ["from before the first schema" in note for note in table["notes"]] == [True]


def test_a_value_is_not_decoded_by_the_schema_of_another_topic(single, tmp_path):
    schema = {"type": "record", "name": "R", "fields": [{"name": "n", "type": "long"}]}
    single.create("other")
    single.create("t", **ENABLED)
    register(single, tmp_path, "other-value", "r.avsc", schema)
    single.cairn("produce", "t", "--value-subject", "other-value", text='{"n": 1}\n')
    assert own_columns(wait_for_rows(single, "t", 1)) == {}

    register(single, tmp_path, "t-value", "r.avsc", schema)
    single.cairn("produce", "t", "--value-subject", "other-value", text='{"n": 2}\n')
    assert own_columns(wait_for_rows(single, "t", 2)) == {"n": "long"}


def test_a_larger_scale_ends_in_one_column(single, tmp_path):
    single.create("t", **ENABLED)

    for rows, (precision, scale) in enumerate([(10, 2), (12, 3)], 1):
        amount = {"type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale}
        register(single, tmp_path, "t-value", "r.avsc", {"type": "record", "name": "R", "fields": [{"name": "amount", "type": amount}]})
        single.cairn("produce", "t", "--value-subject", "t-value", text='{"amount": 1.25}\n')
        assert own_columns(wait_for_rows(single, "t", rows)) == {"amount": f"decimal({precision}, {scale})"}
