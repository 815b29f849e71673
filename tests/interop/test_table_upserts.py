"""Readers of an upsert table get the latest row of each key, and its manifests say what the files have."""
import pytest

from support.cluster import wait_for
from support.tables import path_of
from table_topics import TIME_MS, UpsertTopic, record

ORDER = record(amount="long", city="string")
KEYS = 100
FILTERS = {"amount < 50": ("amount", lambda amount: amount < 50), "amount >= 1000": ("amount", lambda amount: amount >= 1000),
           "city = 'c1'": ("city", lambda city: city == "c1")}


def key_of(number):
    return b'{"id":%d}' % number


def put(topic, numbers, version):
    for number in numbers:
        topic.put(key_of(number), ORDER, {"amount": 1000 * version + number, "city": f"c{(number + version) % 3}"}, _key_id=number)


def summary_of(topic):
    return topic.table.snapshots()[-1]["summary"]


def with_deletes(cluster, name):
    """Each commit deletes less than a third of the one before, so the first data file gets three delete files."""
    topic = UpsertTopic(cluster, name)
    put(topic, range(KEYS), 0)
    topic.commit()

    put(topic, range(0, 60, 3), 1)
    put(topic, [3], 2)
    for number in 1, 4, 6, KEYS:
        topic.delete(key_of(number))
    topic.commit()

    put(topic, [1, 7, 10, 13, KEYS - 1], 3)
    topic.commit()
    topic.delete(key_of(16))
    topic.commit()

    assert (summary_of(topic)["total-delete-files"], summary_of(topic)["operation"]) == ("4", "overwrite")
    return topic


@pytest.fixture(scope="module")
def deleted(table_node):
    return with_deletes(table_node, "deleted")


@pytest.fixture(scope="module")
def rewritten(table_node):
    """The last snapshot has replaced the first data file and dropped its delete files."""
    topic = with_deletes(table_node, "rewritten")
    put(topic, range(60, 95), 4)
    topic.commit()
    wait_for(lambda: summary_of(topic)["operation"] == "replace", "the file to be rewritten")
    return topic


def test_updates_and_tombstones_delete_rows(deleted, table_reader):
    deleted.check_queries(table_reader, FILTERS)
    table_reader.check(deleted.table, [], "amount = 3")


def test_a_rewrite_keeps_the_rows(rewritten, table_reader):
    rewritten.check_queries(table_reader, FILTERS)


@pytest.fixture(scope="module")
def moved(table_node):
    """Some keys go on in the second partition, which also has records that are older than the rows."""
    topic = UpsertTopic(table_node, "moved", partitions=2)
    put(topic, range(20), 0)
    topic.commit()

    topic.partition, topic.time_ms = 1, TIME_MS - 1
    topic.send(key_of(0), b"outdated")
    topic.send(key_of(1), None)

    topic.time_ms = TIME_MS + 1
    put(topic, [2, 3, 4], 1)
    topic.delete(key_of(5))
    topic.commit()

    topic.partition, topic.time_ms = 0, TIME_MS
    topic.send(key_of(2), b"outdated")
    topic.send(key_of(3), None)
    return topic.commit()


def test_a_key_that_changes_its_partition_has_one_row(moved, table_reader):
    moved.check_queries(table_reader, FILTERS)


@pytest.fixture(scope="module")
def emptied(table_node):
    topic = UpsertTopic(table_node, "emptied")
    put(topic, range(3), 0)
    topic.wait()

    for number in range(3):
        topic.delete(key_of(number))
    topic.wait()
    wait_for(lambda: summary_of(topic)["total-data-files"] == "0", "the file to be dropped")
    return topic


def test_a_table_whose_keys_are_all_deleted_is_empty(emptied, table_reader):
    emptied.check_queries(table_reader, {})


# ---- manifests ----

DATA, DELETES = 0, 1
DELETED = 2


def inspect(table_readers, topic, expression):
    return table_readers["pyiceberg"].ask({"lines": f"""
import pyarrow, pyarrow.parquet
from pyiceberg.catalog import load_catalog
table = load_catalog("cairn", uri="{topic.table.catalog}").load_table(("topics", "{topic.name}"))
print({expression})"""})


def test_manifests_have_the_sizes_of_files_and_columns(deleted, table_readers):
    files = inspect(table_readers, deleted, "table.inspect.files()")
    ids = {field["name"]: field["id"] for field in deleted.table.fields()}
    assert sorted(file["content"] for file in files) == [DATA] * 4 + [DELETES] * 4
    assert sum(file["record_count"] * (1 if file["content"] == DATA else -1) for file in files) == len(deleted.rows)

    for file in files:
        path = path_of(file["file_path"])
        assert file["file_size_in_bytes"] == path.stat().st_size
        if file["content"] == DELETES:
            continue

        chunks = inspect(table_readers, deleted, f"""pyarrow.table({{"chunk": [
            {{name: chunk[name] for name in ("path_in_schema", "total_compressed_size")}}
            for group in pyarrow.parquet.read_metadata("{path}").to_dict()["row_groups"] for chunk in group["columns"]]}})""")
        sizes = {row["chunk"]["path_in_schema"]: row["chunk"]["total_compressed_size"] for row in chunks}
        assert sum(file["column_sizes"].values()) == sum(sizes.values())
        assert all(file["column_sizes"][ids[name]] == sizes[name] for name in ("_offset", "amount", "city"))


def test_manifests_have_the_entries_of_the_files_that_a_snapshot_removes(rewritten, table_readers):
    *_, before, last = rewritten.table.snapshots()
    entries = inspect(table_readers, rewritten, "table.inspect.entries()")
    removed = [entry for entry in entries if entry["status"] == DELETED]

    def paths_of(snapshot):
        return {file["file_path"] for file in inspect(table_readers, rewritten, f"table.inspect.files({snapshot['snapshot-id']})")}

    assert {entry["data_file"]["file_path"] for entry in removed} == paths_of(before) - paths_of(last)
    assert {entry["data_file"]["content"] for entry in removed} == {DATA, DELETES}
    assert {entry["snapshot_id"] for entry in removed} == {last["snapshot-id"]}
    assert all(entry["sequence_number"] < last["sequence-number"] for entry in removed)
