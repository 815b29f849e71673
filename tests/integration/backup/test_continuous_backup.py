"""The backup of topics that are not tiered, and `cairn restore` from it, on the directory store."""
import pathlib
import re
import shutil
import subprocess

import pytest
from support.backup_compaction import compact_away, local_segments
from support.backup_tools import (COMPACTED, Counter, backup_settings, delete_records, halt_while_current, holding,
                                  lose_and_restore, notes_of, produce, records_of, segments_in, start_of, wait_for_backup)
from support.backup_waits import wait_for_status
from support.cluster import GUARD_S, wait_for
from support.restoring import incomplete, lose, refusal, restore, run, settings


def test_all_topics_come_back_at_their_offsets(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path))
    for topic, config in {"plain": {}, "table": COMPACTED, "purged": {}, "emptied": {}, "empty": {},
                          "scratch": {"remote_backup_enable": "false"}}.items():
        cluster.create(topic, **config)
    for topic in ("plain", "purged", "emptied", "scratch"):
        produce(cluster, topic, [("k", f"{topic}{number}") for number in range(100)])
    produce(cluster, "table", [("a", "outdated"), ("b", "1"), ("a", "2")])
    assert delete_records(cluster, "purged", 37).returncode == 0
    assert delete_records(cluster, "emptied", 100).returncode == 0
    compact_away(cluster, "table", "outdated")
    wait_for_backup(cluster)
    wait_for_backup(cluster)
    before = {topic: records_of(cluster, topic) for topic in ("plain", "purged", "emptied", "empty")}
    halt_while_current(cluster)

    report = lose_and_restore(cluster)

    assert (report["backed_up_topics"], report["empty_topics"], notes_of(report)) == (5, ["scratch"], [])
    assert {topic: records_of(cluster, topic) for topic in before} == before
    assert {"0 1 b 1", "0 2 a 2"} <= set(records_of(cluster, "table"))
    assert [start_of(cluster, topic) for topic in ("plain", "table", "purged", "emptied")] == [0, 0, 37, 100]
    assert records_of(cluster, "scratch") == [] and not holding(segments_in(tmp_path), "scratch")
    produce(cluster, "emptied", [("k", "next")])
    assert records_of(cluster, "emptied") == ["0 100 k next"]


@pytest.mark.parametrize("nodes", [1, 3])
def test_exactly_once_holds_across_a_restore(clusters, tmp_path, nodes):
    interval_ms = 600
    cluster = clusters(nodes, **backup_settings(tmp_path, interval_ms, remote_backup_delete_delay_ms=0,
                                                offsets_topic_segment_bytes=4096))
    counter = Counter(cluster)
    counter.start()
    wait_for(lambda: counter.done > 100, "transactions")
    done = counter.done
    wait_for_backup(cluster)
    wait_for(lambda: re.search("compacted a partition.*topic=counts", cluster.nodes[1].log()), "compaction")
    counter.stop()
    halt_while_current(cluster)

    report = lose_and_restore(cluster)

    assert done <= counter.check_restored() <= counter.done + 1
    assert notes_of(report) == []


def test_a_deleted_key_leaves_the_store(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, remote_backup_delete_delay_ms=200))
    cluster.create("users", **COMPACTED)
    produce(cluster, "users", [("erased-key", "personal-data"), ("kept", "value")])
    wait_for(lambda: holding(segments_in(tmp_path), "personal-data"), "the upload")

    produce(cluster, "users", [("erased-key", None)])
    compact_away(cluster, "users", "erased-key")
    wait_for(lambda: not holding(segments_in(tmp_path), "erased-key"), "the key to leave the store")

    wait_for_backup(cluster)
    halt_while_current(cluster)
    assert notes_of(lose_and_restore(cluster)) == []
    assert [line for line in records_of(cluster, "users") if "filler" not in line] == ["0 1 kept value"]


def test_expired_records_leave_the_store_and_an_idle_topic_uploads_nothing(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, remote_backup_delete_delay_ms=0))
    cluster.create("idle")
    cluster.create("brief")
    produce(cluster, "idle", [("k", "stays")])
    produce(cluster, "brief", [("k", "expires")])
    wait_for_backup(cluster)
    stays, = holding(segments_in(tmp_path), "stays")
    assert holding(segments_in(tmp_path), "expires")

    cluster.cairn("config", "set", "retention.ms=1", "--topic", "brief")

    wait_for(lambda: segments_in(tmp_path) == [stays], "the expired objects to be deleted")
    wait_for_backup(cluster)
    assert segments_in(tmp_path) == [stays]


def test_delete_records_that_waited_for_the_upload_survives_a_crash(clusters, tmp_path):
    store = tmp_path / "store"
    cluster = clusters(1, **backup_settings(store), replica_high_watermark_checkpoint_interval_ms=3600000)
    cluster.create("queue")
    wait_for_backup(cluster)
    store.rename(tmp_path / "away")
    store.write_text("a file, so that no directory is made here")

    produce(cluster, "queue", [("k", "old"), ("k", "new")])
    assert delete_records(cluster, "queue", 1).returncode == 0
    cluster.nodes[1].kill()
    cluster.start()
    assert start_of(cluster, "queue") == 1


def test_an_outage_of_the_store_only_delays_compaction_and_delete_records(clusters, tmp_path):
    store = tmp_path / "store"
    cluster = clusters(1, **backup_settings(store, remote_log_manager_task_retry_backoff_max_ms=200))
    cluster.create("table", **COMPACTED)
    cluster.create("queue")
    produce(cluster, "table", [("gone", "first-value"), ("kept", "1")])
    wait_for_backup(cluster)
    wait_for_backup(cluster)

    away = store.rename(tmp_path / "away")
    store.write_text("a file, so that no directory is made here")
    produce(cluster, "table", [("gone", None)])
    produce(cluster, "queue", [("k", "old"), ("k", "new")])
    assert delete_records(cluster, "queue", 1).returncode == 0 and start_of(cluster, "queue") == 1
    compact_away(cluster, "table", "gone")
    store.unlink()
    away.rename(store)

    wait_for_backup(cluster)
    assert "no longer continues the backup" in cluster.nodes[1].log()
    halt_while_current(cluster)
    assert notes_of(lose_and_restore(cluster)) == []
    assert [line for line in records_of(cluster, "table") if "filler" not in line] == ["0 1 kept 1"]
    assert records_of(cluster, "queue") == ["0 1 k new"]


def test_a_lost_object_is_uploaded_again(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, remote_log_manager_task_retry_backoff_ms=20))
    cluster.create("orders")
    produce(cluster, "orders", [("k", "first")])
    wait_for_backup(cluster)
    produce(cluster, "orders", [("k", "second")])
    wait_for_backup(cluster)

    holding(segments_in(tmp_path), "first")[0].unlink()
    assert any("orders-0" in note for note in incomplete(cluster.nodes[1], "--dry-run")["missing"])
    assert cluster.nodes[1].stop() == 0
    cluster.start()

    wait_for_backup(cluster)
    assert lose_and_restore(cluster)["missing"] == []
    assert records_of(cluster, "orders") == ["0 0 k first", "0 1 k second"]


def test_records_that_the_partition_has_lost_stay_in_the_store(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, remote_backup_delete_delay_ms=0))
    cluster.create("orders")
    cluster.create("brief")
    produce(cluster, "orders", [("k", "only-copy"), ("k", "too")])
    wait_for_backup(cluster)
    cluster.nodes[1].kill()
    for segment in local_segments(cluster, "orders"):
        segment.write_bytes(b"")
    for name in ("journal", ".journal-in-use", "recovery-point-offset-checkpoint", "replication-offset-checkpoint"):
        pathlib.Path(cluster.nodes[1].disks[0], name).unlink(missing_ok=True)

    cluster.start()
    produce(cluster, "orders", [("k", "after")])
    for round_ in range(2):  # Each takes as long as deleting a replaced backup does.
        produce(cluster, "brief", [("k", "passing")])
        wait_for_status(cluster)
        assert delete_records(cluster, "brief", round_ + 1).returncode == 0
        wait_for(lambda: not holding(segments_in(tmp_path), "passing"), "a deletion")

    assert "has lost records that its backup has" in cluster.nodes[1].log()
    assert holding(segments_in(tmp_path), "only-copy")
    assert "orders-0 has lost records that only the remote store has" in cluster.run("doctor").stdout
    assert "orders-0 has lost records" in lose_and_restore(cluster, "--allow-incomplete")["missing"][0]
    assert records_of(cluster, "orders") == ["0 0 k after"]


def test_a_restored_cluster_needs_nothing_of_its_source(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path))
    cluster.create("table", **COMPACTED)
    produce(cluster, "table", [("a", "outdated"), ("b", "1"), ("a", "2")])
    compact_away(cluster, "table", "outdated")
    wait_for_backup(cluster)
    first = lose_and_restore(cluster)
    produce(cluster, "table", [("c", "3")])
    wait_for_backup(cluster)

    halt_while_current(cluster)
    lose(cluster)
    shutil.rmtree(*tmp_path.glob("*/" + first["source_generation"]))
    second = restore(cluster.nodes[1])
    cluster.start()

    assert second["source_generation"] == first["generation"] and notes_of(second) == []
    assert {tuple(line.split()[2:]) for line in records_of(cluster, "table")} >= {("a", "2"), ("b", "1"), ("c", "3")}


def test_one_topic_can_have_a_backup_and_switching_it_off_deletes_it(clusters, tmp_path):
    cluster = clusters(1, **settings(tmp_path))
    cluster.create("other")
    cluster.create("chosen")
    produce(cluster, "other", [("k", "unwanted")])
    produce(cluster, "chosen", [("k", "wanted")])

    cluster.cairn("config", "set", "remote.backup.enable=true", "--topic", "chosen")
    assert wait_for_backup(cluster)["empty_topics"] == ["other"]
    assert len(holding(segments_in(tmp_path), "wanted")) == 1
    assert "need the present level" in cluster.run("kafka-features", "downgrade", "--feature", "cairn.version=6").stdout

    cluster.cairn("config", "set", "remote.backup.enable=false", "--topic", "chosen")
    wait_for(lambda: not segments_in(tmp_path), "the objects to be deleted")
    assert records_of(cluster, "chosen") == ["0 0 k wanted"]


def test_one_broker_without_the_config_does_not_end_the_backup(clusters, tmp_path):
    cluster = clusters(3, **backup_settings(tmp_path))
    cluster.place("orders", "3:1")
    produce(cluster, "orders", [("k", "first")])
    wait_for_backup(cluster)

    assert cluster.nodes[3].stop() == 0
    cluster.nodes[3].start(remote_backup_enable="false")
    cluster.wait_ready()
    cluster.wait_in_sync("orders")
    cluster.run("kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")
    wait_for(lambda: cluster.leader("orders").id == 3, "the preferred leader")
    produce(cluster, "orders", [("k", "second")])
    wait_for_backup(cluster)

    lose_and_restore(cluster)
    assert records_of(cluster, "orders") == ["0 0 k first", "0 1 k second"]


def test_only_false_ends_the_backup_and_a_missing_line_does_not(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path))
    node = cluster.nodes[1]
    cluster.create("orders")
    produce(cluster, "orders", [("k", "first")])
    wait_for_backup(cluster)

    del cluster.settings["remote.backup.enable"]
    assert node.stop() == 0
    cluster.start()
    wait_for(lambda: "remote.backup.enable=true is gone, and the backup goes on" in node.log(), "a warning")
    produce(cluster, "orders", [("k", "second")])
    wait_for_backup(cluster)
    assert holding(segments_in(tmp_path), "first") and holding(segments_in(tmp_path), "second")

    cluster.cairn("config", "set", "remote.backup.enable=false", "--all-brokers")
    wait_for(lambda: not segments_in(tmp_path), "the objects to be deleted")


def test_a_restored_cluster_deletes_its_source_only_after_its_own_upload(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, remote_backup_delete_delay_ms=0))
    cluster.create("large")
    produce(cluster, "large", [("k", "x" * 100000)] * 40)
    wait_for_backup(cluster)
    lose(cluster)
    report = restore(cluster.nodes[1])
    source = segments_in(tmp_path, report["source_generation"])
    cluster.settings.update({"remote.log.storage.delete.restored.enable": "true",
                             "remote.log.manager.copy.max.bytes.per.second": 500000})
    cluster.start()

    def has_own():
        is_whole = all(path.exists() for path in source)
        copied = sum(path.stat().st_size for path in segments_in(tmp_path, report["generation"]))
        assert is_whole or copied >= 4000000
        return not segments_in(tmp_path, report["source_generation"])

    wait_for(has_own, "the source to be deleted")


def test_a_topic_goes_from_the_backup_to_tiered_storage_and_back(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path))
    cluster.create("anchor")
    cluster.create("orders")
    expected = []
    for configs in ([], ["remote.storage.enable=true"], ["remote.storage.enable=false", "remote.log.delete.on.disable=true"]):
        earlier = set(segments_in(tmp_path))
        if configs:
            cluster.cairn("config", "set", *configs, "--topic", "orders")
        produce(cluster, "orders", [("k", "v")])
        expected.append(f"0 {len(expected)} k v")
        wait_for_backup(cluster)
        wait_for(lambda earlier=earlier: not earlier & set(segments_in(tmp_path)), "the former objects to be deleted")

    halt_while_current(cluster)
    assert notes_of(lose_and_restore(cluster)) == []
    assert records_of(cluster, "orders") == expected


def test_acls_are_not_restored_without_an_authorizer(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, super_users="User:ANONYMOUS",
                                            authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
    cluster.create("private")
    cluster.cairn("acl", "add", "alice", "read", "--topic", "private")
    wait_for_backup(cluster)
    lose(cluster)
    cluster.settings["authorizer.class.name"] = ""

    assert "set authorizer.class.name" in refusal(cluster.nodes[1])
    allowed = run(cluster.nodes[1], "--allow-weaker-security")
    assert allowed.returncode == 0 and "warning: the cluster has ACLs" in allowed.stderr


def test_a_backup_without_a_store_is_refused(clusters):
    cluster = clusters(1)
    assert "needs a remote store" in cluster.cairn("topic", "create", "t", "--config", "remote.backup.enable=true", status=1)
    cluster.cairn("config", "set", "remote.backup.enable=true", "--broker", 1)
    wait_for(lambda: "remote.backup.enable=true has no effect" in cluster.nodes[1].log(), "a warning")

    assert cluster.nodes[1].stop() == 0
    done = subprocess.run(cluster.nodes[1].configure(remote_backup_enable="true"), capture_output=True, text=True, timeout=GUARD_S)
    assert done.returncode != 0 and "a backup needs a remote store" in done.stderr
