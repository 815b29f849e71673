"""What the tests of Iceberg tables share."""
import json
import pathlib

from support.cluster import wait_for
from support.restoring import write

QUICK_MS = 100
ENABLED = {"iceberg_enable": "true"}


def table_settings(directory, **more):
    return {"iceberg_url": f"file://{directory}/tables", "iceberg_commit_interval_ms": QUICK_MS,
            "offsets_topic_num_partitions": 1, "transaction_state_log_num_partitions": 1, **more}


def tables(cluster, name=None):
    return [table for table in cluster.ask("table", "list") if name in (None, table["table"])]


def describe(cluster, name, *more):
    return cluster.ask("table", "describe", name, *more)[0]


def wait_for_rows(cluster, name, count):
    """Returns the description of the topic's present table."""
    def described():
        table = next(iter(tables(cluster, name)), None)
        assert not table or table["status"] != "active" or table["rows"] <= count, table
        if not table or (table["status"], table["rows"], table["problem"]) != ("active", count, None):
            return None

        table = describe(cluster, name)
        return table if table["columns"] and path_of(table["metadata"]).exists() else None

    return wait_for(described, f"{count} rows in the table {name}")


def start_table(cluster, topic="t", count=3, **configs):
    cluster.create(topic, **ENABLED, **configs)
    write(cluster, topic, [str(number) for number in range(count)])
    return wait_for_rows(cluster, topic, count)


def switch(cluster, topic, value):
    cluster.cairn("config", "set", "--topic", topic, f"iceberg.enable={value}")


def wait_for_problem(cluster, name, words):
    return wait_for(lambda: words in (tables(cluster, name)[0]["problem"] or ""), f"the problem {words!r}")


def path_of(url):
    return pathlib.Path(url.removeprefix("file://"))


def published_rows(table):
    """What a reader without the catalog would find."""
    metadata = json.loads(max((path_of(table["location"]) / "metadata").glob("*.metadata.json")).read_text())
    current, = (snapshot for snapshot in metadata["snapshots"] if snapshot["snapshot-id"] == metadata["current-snapshot-id"])
    return int(current["summary"]["total-records"]) - int(current["summary"].get("total-position-deletes", 0))
