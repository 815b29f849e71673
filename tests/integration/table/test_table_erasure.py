"""The modes of a table, and the deadline by which a deleted key's values are in no file."""
import ctypes
import pathlib
import re
import subprocess
import time

import confluent_kafka
import pytest
from support.backup_tools import backup_settings
from support.checked_api import CheckedApi
from support.cluster import CAIRN, GUARD_S, wait_for
from support.tables import ENABLED, describe, start_table, table_settings, tables, wait_for_rows

ZSTD_FRAME = re.escape(b"\x28\xb5\x2f\xfd")
ERASED, KEPT = b"Erika Mustermann, " * 20, b"John Doe, " * 20
UPSERTS = {**ENABLED, "iceberg_upsert": "true", "cleanup_policy": "compact"}
SHORT_WAITS = {"max_compaction_lag_ms": 1000, "message_timestamp_after_max_ms": 1000, "iceberg_snapshot_retention_ms": 1000}

zstd = ctypes.CDLL("libzstd.so.1")
zstd.ZSTD_findFrameCompressedSize.restype = zstd.ZSTD_decompress.restype = ctypes.c_ssize_t
page = ctypes.create_string_buffer(1 << 20)


def decoded(data):
    """The bytes, and each zstd frame in them: a Parquet page, or the records of a batch."""
    yield data
    for found in re.finditer(ZSTD_FRAME, data):
        rest = data[found.start():]
        size = zstd.ZSTD_findFrameCompressedSize(rest, ctypes.c_size_t(len(rest)))
        if size > 0:
            yield ctypes.string_at(page, max(0, zstd.ZSTD_decompress(page, ctypes.c_size_t(len(page)), rest, ctypes.c_size_t(size))))


def files_with(value, directory):
    def has_value(path):
        try:
            return any(value in part for part in decoded(path.read_bytes()))
        except (FileNotFoundError, IsADirectoryError):
            return False
    return [str(path) for path in pathlib.Path(directory).rglob("*") if has_value(path)]


def send(cluster, *records):
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "compression.type": "zstd"})
    for key, value in records:
        producer.produce("t", value, key)
    assert producer.flush(GUARD_S) == 0


@pytest.mark.parametrize(("nodes", "is_busy"), [(1, False), (3, True)])
def test_a_deleted_value_is_in_no_file_at_the_deadline(clusters, tmp_path, nodes, is_busy):
    cluster = clusters(nodes, **{**backup_settings(tmp_path / "remote"), **table_settings(tmp_path)},
                       remote_backup_delete_delay_ms=1000, log_segment_delete_delay_ms=500)
    places = [tmp_path / "remote", tmp_path / "tables", *(node.disks[0] for node in cluster.nodes.values())]
    cluster.create("t", **UPSERTS, **SHORT_WAITS)
    send(cluster, ("erika", ERASED), ("john", KEPT))
    limit_s = wait_for_rows(cluster, "t", 2)["erasure_ms"] / 1000
    wait_for(lambda: all(files_with(ERASED, place) for place in places), "the value in all places")

    send(cluster, ("erika", None))
    deadline = time.monotonic() + limit_s
    while time.monotonic() < deadline and any(files_with(ERASED, place) for place in places):
        if is_busy:
            send(cluster, ("other", b"news"))
        time.sleep(0.2)

    assert [path for place in places for path in files_with(ERASED, place)] == []
    assert all(files_with(KEPT, place) for place in places)


def test_describe_gives_the_deadline_or_what_it_lacks(clusters, tmp_path):
    cluster = clusters(1, admin_access="full", **table_settings(tmp_path))
    cluster.create("t", **UPSERTS)

    def shown():
        table, (listed,) = describe(cluster, "t"), CheckedApi(cluster.nodes[1]).get("/v1/tables", 200)["tables"]
        assert [listed[key] for key in ("mode", "erasureMs", "erasureObstacle")] == [
            table[key] for key in ("mode", "erasure_ms", "erasure_obstacle")]
        return table["mode"], table["erasure_ms"], cluster.cairn("table", "describe", "t")

    mode, limit_ms, text = shown()
    assert (mode, limit_ms) == ("upsert", None) and "no deadline, because max.compaction.lag.ms has no limit" in text

    cluster.cairn("config", "set", "--topic", "t", "max.compaction.lag.ms=86400000", "iceberg.commit.interval.ms=60000")
    mode, limit_ms, text = shown()
    assert limit_ms == 90_145_000 and "within 1d1h2m25s of a tombstone" in text


def test_a_refused_change_of_the_mode_prints_the_commands_that_make_it(clusters, tmp_path):
    cluster = clusters(1, **table_settings(tmp_path))
    old = start_table(cluster, iceberg_retention_ms=3600_000)
    assert old["mode"] == "append"

    refusal = cluster.cairn("config", "set", "--topic", "t", "iceberg.envelope=debezium", "iceberg.retention.ms=-1", status=1)
    commands = refusal.split("`")[1]
    subprocess.run(["sh", "-c", f'cairn() {{ "$0" "$@" --bootstrap-server {cluster.bootstrap}; }}; {commands}', CAIRN],
                   stdin=subprocess.DEVNULL, timeout=GUARD_S, check=True)

    wait_for(lambda: [table["status"] for table in tables(cluster)] == ["active"], "the drop")
    new = describe(cluster, "t")
    assert new["id"] != old["id"] and new["mode"] == "debezium"
