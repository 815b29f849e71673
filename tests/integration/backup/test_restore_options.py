"""Drills, the options of a restore, and what it asks, warns of and prints."""
import datetime
import json
import pathlib
import shutil
import subprocess

import pytest
from support.backup_tools import backup_settings, holding, produce, records_of, segments_in, wait_for_backup
from support.backup_waits import wait_for_status
from support.cluster import wait_for
from support.restoring import TIERED, lose, refusal, preview, restore, run

ORIGINAL = ["0 0 k original"]


def backed_up(clusters, store, nodes=1, **config):
    cluster = clusters(nodes, **backup_settings(store))
    cluster.create("orders", **config)
    produce(cluster, "orders", [("k", "original")])
    wait_for_backup(cluster)
    return cluster


def contents(store):
    return {path: path.stat().st_mtime_ns for path in store.rglob("*")}


def test_a_file_without_the_voters_restores_no_second_cluster(clusters, tmp_path):
    cluster = backed_up(clusters, tmp_path, 3)
    lose(cluster)
    cluster.settings["controller.quorum.voters"] = ""
    assert "has no controller.quorum.voters" in refusal(cluster.nodes[1])
    assert restore(cluster.nodes[1], "--brokers", "1")["cut_ms"]


# ---- drills ----

def test_a_drill_writes_nothing_to_the_store(clusters, tmp_path):
    original = backed_up(clusters, tmp_path, 3)
    original.create("events", **TIERED)
    produce(original, "events", [("k", "original")])
    cluster_id = wait_for_backup(original)["cluster_id"]
    lose(original)
    before = contents(tmp_path)

    drill = clusters(3, start=False, **backup_settings(tmp_path, remote_backup_delete_delay_ms=0))
    drill_id, = {restore(node, "--drill")["cluster_id"] for node in drill.nodes.values()}
    assert drill_id != cluster_id
    assert records_of(drill.start(), "orders") == records_of(drill, "events") == ORIGINAL

    produce(drill, "orders", [("k", "drill")])
    drill.cairn("topic", "delete", "events")
    wait_for(lambda: drill.run("doctor").returncode == 0, "a healthy drill")
    assert "drill" in drill.run("backup", "status").stdout
    assert [node.stop() for node in drill.nodes.values()] == [0, 0, 0]
    assert contents(tmp_path) == before


def test_a_drill_beside_a_running_original_shares_its_plan_in_a_directory(clusters, tmp_path):
    store = tmp_path / "store"
    original = backed_up(clusters, store, 3)
    drill = clusters(3, start=False, **backup_settings(store))
    for node in drill.nodes.values():
        restore(node, "--drill", "--plan", tmp_path / "plan")
        wait_for_status(original)

    assert records_of(drill.start(), "orders") == ORIGINAL
    assert not (store / "restores").exists()


def test_a_drill_with_the_originals_addresses_does_not_join_it(clusters, tmp_path):
    original = backed_up(clusters, tmp_path, 3)
    node, *others = original.nodes.values()
    assert node.stop() == 0
    shutil.rmtree(node.disks[0])
    assert "is running at" in refusal(node, "--drill")

    assert [other.stop() for other in others] == [0, 0]
    restore(node, "--drill")
    for other in others:
        other.start()
    wait_for(lambda: all(other.answers() for other in others), "the original")

    node.start()
    wait_for(lambda: "cluster id" in node.log().rpartition("this cluster is a drill")[2] or node.process.poll() is not None, "the rejection")
    assert not node.answers() and all(other.answers() for other in others)


def test_a_drill_does_not_advertise_an_address_of_the_original(clusters, tmp_path):
    original = backed_up(clusters, tmp_path)
    node = clusters(1, start=False, **backup_settings(tmp_path)).nodes[1]
    copied = f"advertised.listeners=PLAINTEXT://{original.nodes[1].address}"
    assert "an address of the original" in refusal(node, "--drill", "--override", copied)


# ---- choices ----

def test_a_plan_that_its_source_has_outlived_is_not_joined(clusters, tmp_path):
    cluster = backed_up(clusters, tmp_path / "store", 3)
    first, second, third = cluster.nodes.values()
    assert [node.stop() for node in cluster.nodes.values()] == [0, 0, 0]
    restore(first, "--override", f"log.dirs={tmp_path}/abandoned")
    produce(cluster.start(), "orders", [("k", "later")])
    wait_for_status(cluster)
    lose(cluster)

    assert "--keep-plan" in refusal(second)
    assert len({restore(node, "--new")["generation"] for node in (second, third, first)}) == 1
    assert records_of(cluster.start(), "orders") == [*ORIGINAL, "0 1 k later"]


def test_a_restore_asks_whether_a_cluster_on_other_addresses_was_a_test(clusters, tmp_path):
    original = backed_up(clusters, tmp_path)
    lose(original)
    other = clusters(1, start=False, **backup_settings(tmp_path))
    first = restore(other.nodes[1])
    produce(other.start(), "orders", [("k", "test")])
    wait_for_status(other)
    wait_for_status(other)
    lose(other)

    assert f"began as a copy of {first['source_generation']}" in refusal(original.nodes[1])
    assert restore(other.nodes[1], "--dry-run")["source_generation"] == first["generation"]
    restore(original.nodes[1], "--from", first["source_generation"])
    assert records_of(original.start(), "orders") == ORIGINAL


def test_a_generation_from_after_the_time_is_not_called_replaced(clusters, tmp_path):
    store = tmp_path / "store"
    cluster = backed_up(clusters, store)
    lose(cluster)
    before = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds")
    copy = restore(cluster.nodes[1])["generation"]
    produce(cluster.start(), "orders", [("k", "later")])
    wait_for_status(cluster)
    wait_for_status(cluster)
    lose(cluster)
    lose(backed_up(clusters, tmp_path / "unrelated"))
    shutil.copytree(tmp_path / "unrelated", store, dirs_exist_ok=True)

    listing = refusal(clusters(1, start=False, **backup_settings(store)).nodes[1], "--at", before)
    line, = (line for line in listing.splitlines() if f"--from {copy}" in line)
    assert line.endswith("began after the time of --at")


def test_a_restore_asks_whether_to_keep_a_plan_that_the_store_has_passed(clusters, tmp_path):
    original = backed_up(clusters, tmp_path)
    node = clusters(3, start=False, **backup_settings(tmp_path)).nodes[1]
    first = restore(node, "--brokers", "1,2,3")["generation"]
    wait_for_status(original)

    asked = refusal(node)
    assert "--keep-plan: the plan that node 1 made" in asked and "--new: " in asked
    assert restore(node, "--keep-plan")["generation"] == first
    assert "has another --topic-config" in refusal(node, "--keep-plan", "--topic-config", "orders:retention.ms=-1")
    assert restore(node, "--new", "--brokers", "1,2,3")["generation"] != first


def test_an_ignored_topic_does_not_hold_the_cut_back(clusters, tmp_path):
    cluster = backed_up(clusters, tmp_path, 3)
    cluster.place("clicks", "3")
    produce(cluster, "clicks", [("k", "original")])
    wait_for_backup(cluster)
    cluster.nodes[3].kill()

    def gain_ms():
        ignoring = preview(cluster.nodes[1], "--ignore-topic", "clicks")["cut_ms"]
        return ignoring - preview(cluster.nodes[1])["cut_ms"]

    wait_for(lambda: gain_ms() > 1000, "a later cut without the topic")
    lose(cluster)
    assert "has no topic cliks" in refusal(cluster.nodes[1], "--ignore-topic", "cliks")
    for node in cluster.nodes.values():
        assert any("clicks is named by --ignore-topic" in note for note in restore(node, "--ignore-topic", "clicks")["differences"])
    assert records_of(cluster.start(), "clicks") == ORIGINAL


# ---- retention ----

@pytest.mark.parametrize("key, value", [("retention.ms", 600000), ("retention.bytes", 10)])
def test_a_restore_warns_of_retention_and_changes_it(clusters, tmp_path, key, value):
    cluster = backed_up(clusters, tmp_path, **{key: value})
    node = cluster.nodes[1]
    lose(cluster)

    warning, = restore(node)["warnings"]
    assert warning.endswith(f"--topic-config orders:{key}=-1")
    assert restore(node, "--topic-config", f"orders:{key}=-1")["warnings"] == []
    assert f"{key}=-1" in cluster.start().cairn("kafka-topics", "--describe", "--topic", "orders")


def test_a_wrong_topic_config_is_refused(clusters, tmp_path):
    cluster = backed_up(clusters, tmp_path)
    node = cluster.nodes[1]
    lose(cluster)

    for change, error in [("order:retention.ms=1", "has no topic order"), ("orders:retention=1", "is no topic config"),
                          ("orders:retention.ms=week", "week"), ("orders:remote.backup.enable=false", "cannot change")]:
        assert error in refusal(node, "--topic-config", change)
    assert run(node, "--topic-config", "retention.ms=1").returncode == 2
    assert not (tmp_path / "restores").exists()


# ---- the node ----

def test_the_printed_command_has_the_overrides_and_no_secret(clusters, tmp_path):
    cluster = backed_up(clusters, tmp_path)
    lose(cluster)
    overrides = ["--override", "super.users=User:o'hara;User:$HOME x", "--override", "ssl.key.password=hidden"]
    printed = run(cluster.nodes[1], *overrides).stdout
    assert "hidden" not in printed

    script = ["/bin/sh", "-c", 'cairn() { printf "%s\\n" "$@"; }\n' + printed.splitlines()[-1]]
    assert subprocess.run(script, capture_output=True, env={}, check=False).stdout == b""
    assert subprocess.check_output(script, env={"SSL_KEY_PASSWORD": "hidden"}, text=True).splitlines()[2:] == overrides


def test_a_repeated_restore_keeps_what_it_has_downloaded(clusters, tmp_path):
    cluster = backed_up(clusters, tmp_path)
    node = cluster.nodes[1]
    produce(cluster, "orders", [("k", "later")])
    wait_for_backup(cluster)
    lose(cluster)
    (first,), (second,) = (holding(segments_in(tmp_path), text) for text in ("original", "later"))
    content = second.read_bytes()

    second.write_bytes(bytes(len(content)))
    assert second.name in refusal(node)
    second.write_bytes(content)
    first.unlink()

    restore(node)
    assert records_of(cluster.start(), "orders") == [*ORIGINAL, "0 1 k later"]


def test_partitions_are_spread_over_the_disks_by_their_size(clusters, tmp_path):
    cluster = clusters(1, disks=2, **backup_settings(tmp_path))
    for name, count in [("a-large", 30), ("b", 1), ("c", 1), ("d-large", 30)]:
        cluster.create(name)
        produce(cluster, name, [("k", "x" * 100000)] * count)
    wait_for_backup(cluster)
    lose(cluster)

    restore(cluster.nodes[1])
    assert [len(list(pathlib.Path(disk).glob("*-large-0"))) for disk in cluster.nodes[1].disks] == [1, 1]


def test_a_controller_gets_no_replicas(clusters, tmp_path):
    cluster = backed_up(clusters, tmp_path)
    lose(cluster)
    done = run(cluster.nodes[1], "-o", "json", "--override", "process.roles=controller")
    assert "--brokers" in json.loads(done.stdout)[0]["refusals"][0]
