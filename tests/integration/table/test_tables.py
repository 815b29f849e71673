"""A topic's Iceberg table through failures and an operator's commands. tests/interop reads the rows with real readers."""
import json
import pathlib
import shutil
import subprocess

import pytest
from support.backup_tools import backup_settings, delete_records
from support.cluster import GUARD_S, wait_for
from support.http_api import Api
from support.registry_tools import Registry
from support.restoring import TIERED, lose, refusal, restore, values_of, wait_for_cut, write
from support.tables import (
    ENABLED,
    describe,
    path_of,
    published_rows,
    start_table,
    switch,
    table_settings,
    tables,
    wait_for_problem,
    wait_for_rows,
)
from support.txns import producer_of


@pytest.fixture
def single(clusters, tmp_path):
    return clusters(1, auto_create_topics_enable="false", **table_settings(tmp_path))


def test_earlier_records_and_new_partitions_are_copied_and_aborted_ones_are_not(single):
    single.create("t", 2)
    write(single, "t", ["a", "b"])
    producer = producer_of(single, "writer")
    for end in producer.abort_transaction, producer.commit_transaction:
        producer.begin_transaction()
        producer.produce("t", "c", partition=1)
        producer.flush(GUARD_S)
        end(GUARD_S)

    switch(single, "t", "true")
    assert published_rows(wait_for_rows(single, "t", 3)) == 3

    single.cairn("kafka-topics", "--alter", "--topic", "t", "--partitions", 3)
    single.cairn("produce", "t", "--partition", 2, text="d\n")
    assert wait_for_rows(single, "t", 4)["gaps"] == 0


def test_each_new_leader_goes_on_with_the_table(clusters, tmp_path):
    cluster = clusters(3, **table_settings(tmp_path))
    first = start_table(cluster, partitions=3)

    for turn in range(1, 4):
        write(cluster, "t", ["before"])
        leader = cluster.leader("t")
        leader.kill()
        write(cluster, "t", ["after"])
        table = wait_for_rows(cluster, "t", 3 + 2 * turn)
        assert (table["id"], table["gaps"], published_rows(table)) == (first["id"], 0, 3 + 2 * turn)

        leader.start()
        cluster.wait_in_sync("t")


def avro(*fields):
    return json.dumps({"type": "record", "name": "T", "fields": fields})


RENAMES = {"t.avsc": [avro({"name": "old", "type": "int"}), avro({"name": "new", "type": "long", "aliases": ["old"]})],
           "t.proto": [f'syntax = "proto3"; message T {{ {field} = 1; }}' for field in ("int32 old", "int64 new")]}


@pytest.mark.parametrize("versions", [(1, 2, 1), (2, 1, 2)], ids=str)
@pytest.mark.parametrize("file", RENAMES)
def test_the_newest_schema_names_a_column_in_any_order_of_records(clusters, tmp_path, file, versions):
    cluster = clusters(1, start=False, **table_settings(tmp_path))
    cluster.nodes[1].start(schema_registry_listeners=f"http://{cluster.nodes[1].host}:8081")
    cluster.wait_ready()
    cluster.create("t", **ENABLED)
    for text in RENAMES[file]:
        (tmp_path / file).write_text(text)
        wait_for(lambda: cluster.run("schema", "register", "t-value", tmp_path / file).returncode == 0, "the registry")

    for rows, version in enumerate(versions, 1):
        value = json.dumps({"old" if version == 1 else "new": 7})
        cluster.cairn("produce", "t", "--value-subject", "t-value", "--value-version", version, text=value)
        table = wait_for_rows(cluster, "t", rows)

    assert table["columns"][-2:] == [{"name": "_error", "type": "string"}, {"name": "new", "type": "long"}]


def test_every_report_says_where_the_older_values_of_a_field_are(clusters, tmp_path):
    cluster = clusters(1, start=False, admin_access="full", **table_settings(tmp_path))
    cluster.nodes[1].start(schema_registry_listeners=f"http://{cluster.nodes[1].host}:8081")
    cluster.wait_ready()
    cluster.create("t", **ENABLED)
    registry, names = Registry(cluster.nodes[1].host), ["a", "b", "c", "d", "e"]
    registry.wait_ready()
    registry.ok("PUT", "/config", {"compatibility": "NONE"})
    for rows, (kind, value) in enumerate([("long", 7), ("boolean", True)], 1):
        registry.register("t-value", json.dumps({"type": "record", "name": "R", "fields": [{"name": name, "type": kind} for name in names]}))
        cluster.cairn("produce", "t", "--value-subject", "t-value", text=json.dumps(dict.fromkeys(names, value)))
        notes = wait_for_rows(cluster, "t", rows)["notes"]

    assert sorted(note.split()[2] for note in notes) == names
    assert "Note: " + notes[-1] in cluster.cairn("table", "describe", "t")
    doctor = cluster.run("doctor")
    assert doctor.returncode == 0 and "table t: " + notes[0] in doctor.stderr

    api = Api(cluster.nodes[1])
    assert api.get("/v1/tables/t")["tables"][0]["notes"] == notes
    assert api.get("/v1/tables")["tables"][0]["notes"] == [*notes[:3], "Notes that are not shown here: 2."]


def test_small_files_are_merged_and_then_deleted(single):
    table = start_table(single, count=1, iceberg_snapshot_retention_ms=1000)
    for rows in range(2, 62):
        write(single, "t", ["x"])
        wait_for(lambda rows=rows: tables(single)[0]["rows"] == rows, "a commit")

    wait_for(lambda: len(list(path_of(table["location"]).glob("data/*"))) == tables(single)[0]["files"] <= 2, "the merge and its sweep")
    assert published_rows(table) == 61


def test_a_store_that_fails_delays_only_the_table(single, tmp_path):
    start_table(single)
    store, away = tmp_path / "tables", tmp_path / "away"
    store.rename(away)
    write(single, "t", ["during"])

    wait_for(lambda: "table t is not written" in single.run("doctor").stdout, "the finding")
    assert 'cairn_table_failing{topic="t"} 1' in single.nodes[1].get("/metrics")
    assert values_of(single, "t")[-1] == "during" and tables(single)[0]["lag_ms"] > 0

    assert not store.exists()
    away.rename(store)
    assert published_rows(wait_for_rows(single, "t", 4)) == 4
    assert "table t" not in single.run("doctor").stdout


def test_records_that_are_deleted_before_the_table_has_them_are_a_gap(single):
    start_table(single)
    switch(single, "t", "false")
    wait_for(lambda: tables(single)[0]["status"] == "disabled", "the config")
    write(single, "t", ["lost", "lost", "kept"])
    delete_records(single, "t", 5)

    switch(single, "t", "true")
    gap, = wait_for_rows(single, "t", 4)["gap_ranges"]
    assert (gap["partition"], gap["first"], gap["last"], gap["reason"]) == (0, 3, 4, "deleted")
    assert "table t has 1 gap" in single.run("doctor").stdout
    assert 'cairn_table_last_gap_timestamp_seconds{topic="t"} 0\n' not in single.nodes[1].get("/metrics")


def test_a_damaged_state_stops_the_table_until_it_is_back(single):
    table = start_table(single)
    single.nodes[1].stop()
    state = max(path_of(table["location"]).glob("state/*.state"))
    intact = state.read_bytes()
    state.write_bytes(intact[:10] + bytes([intact[10] ^ 1]) + intact[11:])

    single.start()
    write(single, "t", ["more"])
    wait_for_problem(single, "t", "is damaged")
    state.write_bytes(intact)
    assert published_rows(wait_for_rows(single, "t", 4)) == 4


def test_a_table_whose_files_were_removed_is_not_continued(single):
    shutil.rmtree(path_of(start_table(single)["location"]))
    write(single, "t", ["more"])
    wait_for_problem(single, "t", "lacks the object")
    assert tables(single)[0]["rows"] == 3


@pytest.mark.parametrize("mistake", ["typo", "unmounted"])
def test_a_broker_with_the_wrong_store_begins_and_drops_no_table(single, tmp_path, mistake):
    old = start_table(single)
    switch(single, "t", "false")
    single.nodes[1].stop()
    store, wrong = tmp_path / "tables", tmp_path / ("tabels" if mistake == "typo" else "tables")
    store.rename(tmp_path / "away")
    wrong.mkdir()
    single.nodes[1].start(iceberg_url=f"file://{wrong}")
    single.wait_ready()

    single.create("new", **ENABLED)
    wait_for(lambda: "table new is not written" in single.run("doctor").stdout, "the finding")
    assert ("broker 1 has another iceberg.url" in single.run("doctor").stdout) == (mistake == "typo")
    single.cairn("config", "set", "--topic", "new", "iceberg.enable=false")
    single.cairn("table", "drop", "t")
    wait_for(lambda: tables(single, "t")[0]["problem"] not in (None, "the broker that writes it has not reported"), "the drop to fail")
    assert not list(wrong.iterdir())

    single.nodes[1].stop()
    wrong.rmdir()
    (tmp_path / "away").rename(store)
    single.start()
    wait_for(lambda: not tables(single, "t"), "the drop")
    assert not list(path_of(old["location"]).rglob("*.parquet"))


def test_a_cluster_moves_to_another_store_by_forgetting_its_tables(single, tmp_path):
    old = start_table(single)
    single.nodes[1].stop()
    single.nodes[1].start(iceberg_url=f"file://{tmp_path}/other")
    single.wait_ready()
    wait_for_problem(single, "t", "--keep-files")

    switch(single, "t", "false")
    single.cairn("table", "drop", "t", "--keep-files")
    switch(single, "t", "true")
    assert "/other/" in wait_for_rows(single, "t", 3)["location"] and published_rows(old) == 3


def test_a_table_outlasts_its_topic_and_returns_with_it(single):
    first = start_table(single)
    single.cairn("topic", "delete", "t")
    assert "can still be undeleted" in single.cairn("table", "drop", "t", status=1)
    assert first["metadata"] in describe(single, "t")["duckdb"]

    second = start_table(single, count=1)
    assert second["location"] != first["location"] and published_rows(first) == 3
    assert "Give the id" in single.cairn("table", "drop", "t", status=1)

    single.cairn("topic", "undelete", "t", "--as", "u")
    write(single, "u", ["more"])
    assert wait_for_rows(single, "u", 4)["id"] == first["id"]


def test_a_drop_deletes_the_files_of_one_table_that_is_not_in_use(single):
    dropped, other = start_table(single), start_table(single, "t2")
    assert "in use" in single.cairn("table", "drop", "t", status=1)
    assert "no such table" in single.cairn("table", "drop", "t", "--id", other["id"], status=1)

    switch(single, "t", "false")
    single.cairn("table", "drop", "t")
    wait_for(lambda: not tables(single, "t"), "the drop")
    assert not [path for path in path_of(dropped["location"]).rglob("*") if path.is_file()]
    assert published_rows(other) == 3 and len(values_of(single, "t")) == 3
    assert "no such table" in single.cairn("table", "drop", "t", status=1)

    switch(single, "t", "true")
    assert wait_for_rows(single, "t", 3)["id"] != dropped["id"]


def test_tiered_records_of_many_leader_epochs_are_copied_in_one_commit(clusters, tmp_path):
    cluster = clusters(1, **{**backup_settings(tmp_path / "remote"), **table_settings(tmp_path)})
    cluster.create("t", **TIERED, segment_ms=100, local_retention_ms=1)
    for epoch in range(5):
        write(cluster, "t", [f"epoch {epoch}"])
        cluster.nodes[1].stop()
        cluster.start()
    write(cluster, "t", ["last"])
    wait_for(lambda: min(int(path.stem) for path in pathlib.Path(cluster.nodes[1].disks[0]).glob("t-0/*.log")) >= 5,
             "the local segments to go")

    switch(cluster, "t", "true")
    table = wait_for_rows(cluster, "t", 6)
    assert table["files"] == 1 and table["gaps"] == 0


def test_tiered_records_are_copied_and_a_restore_begins_a_new_table(clusters, tmp_path):
    cluster = clusters(1, **{**backup_settings(tmp_path / "remote"), **table_settings(tmp_path)})
    old = start_table(cluster, **TIERED)
    wait_for_cut(cluster.nodes[1])
    lose(cluster)

    assert "less than an hour" in refusal(cluster.nodes[1], "--new", "--topic-config", "t:iceberg.retention.ms=1")
    assert "begins a new Iceberg table" in str(restore(cluster.nodes[1], "--new")["differences"])
    cluster.start()
    new = wait_for_rows(cluster, "t", 3)
    assert new["id"] != old["id"] and (published_rows(old), published_rows(new)) == (3, 3)
    cluster.cairn("table", "drop", "t", "--id", old["id"])
    assert "stay in the store" in cluster.run("doctor").stderr and published_rows(old) == 3


def test_only_a_shorter_retention_of_a_table_gets_a_warning(clusters, tmp_path):
    cluster = clusters(1, **table_settings(tmp_path))
    start_table(cluster)
    cluster.create("plain")

    def warns(topic, hours):
        ms = max(int(hours * 3600000), -1)
        printed = cluster.run("config", "set", "--topic", topic, f"iceberg.retention.ms={ms}").stderr
        return f"the rows that are older than {hours} hours" in printed

    assert [warns("t", hours) for hours in (3, 3, 4, 2, 0.5, -1, 5)] == [True, False, False, True, False, False, True]
    assert not warns("plain", 1)


@pytest.mark.parametrize("topic, config, complaint", [
    ("t", "iceberg.retention.ms=7", "less than an hour"), ("t", "iceberg.commit.interval.ms=1", "100"),
    ("t", "iceberg.enable=yes", "true"), ("__transaction_state", "iceberg.enable=true", "internal topic")])
def test_a_wrong_config_is_refused(single, topic, config, complaint):
    single.create(topic)
    assert complaint in single.cairn("config", "set", "--topic", topic, config, status=1)
    assert tables(single) == []


def test_a_cluster_without_a_store_refuses_a_table(clusters):
    cluster = clusters(1)
    assert "Set iceberg.url on all nodes" in cluster.cairn("topic", "create", "t", "--config", "iceberg.enable=true", status=1)


@pytest.mark.parametrize("directory, complaint", [
    ("remote/tables", "must neither contain remote.log.storage.url"), ("link/tables", "must neither contain"),
    ("parent", "must neither contain"), ("lake#1", "without # and ?")])
def test_a_store_that_shows_the_remote_one_or_that_readers_cannot_name_is_refused(clusters, tmp_path, directory, complaint):
    (tmp_path / "remote").mkdir()
    (tmp_path / "link").symlink_to(tmp_path / "remote")
    (tmp_path / "parent").symlink_to(tmp_path)
    node = clusters(1, start=False, **backup_settings(tmp_path / "remote"), iceberg_url=f"file://{tmp_path}/{directory}").nodes[1]

    refused = subprocess.run(node.configure(), capture_output=True, text=True, timeout=GUARD_S, check=False)
    assert refused.returncode != 0 and complaint in refused.stderr


def test_the_level_stays_while_there_is_a_table(single):
    start_table(single)
    refused = single.run("kafka-features", "downgrade", "--feature", "cairn.version=7")
    assert refused.returncode == 1 and "tables or deleted topics are kept" in refused.stdout


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_no_table_is_failing_after_a_restart(clusters, tmp_path, end):
    cluster = clusters(min_insync_replicas=1, **table_settings(tmp_path))
    cluster.place("t", "1,2", "iceberg.enable=true")
    write(cluster, "t", ["a"])
    wait_for_rows(cluster, "t", 1)

    def check_healthy():
        cluster.wait_ready()
        wait_for(lambda: all(row["leader"] > 0 for row in cluster.ask("topic", "describe", "t")), "the leaders")
        wait_for(lambda: tables(cluster)[0]["lag_ms"] is not None, "the report of the writer")
        assert tables(cluster)[0]["problem"] is None
        assert 'cairn_table_failing{topic="t"} 0' in cluster.nodes[1].get("/metrics")
        assert "table t" not in cluster.run("doctor").stdout

    # While the only replica of a partition is away the table does fail, and its next attempt is seconds away.
    getattr(cluster.nodes[2], end)()
    wait_for_problem(cluster, "t", "cannot read partition 1")
    cluster.nodes[2].start()
    check_healthy()

    for node in cluster.nodes.values():
        getattr(node, end)()
    cluster.start()
    check_healthy()
