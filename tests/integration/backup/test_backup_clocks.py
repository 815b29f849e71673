"""The backup restores correctly after a clock was ahead (broker/core/replica/cut_clock.h)."""
import json
import os
import re
import shutil
import signal
import time

import pytest
from confluent_kafka import Producer

from support.backup_status import status_of
from support.backup_tools import Counter, backup_settings, holding, lose_and_restore, segments_in, wait_for_backup
from support.bad_clock import SkewedCluster
from support.cluster import GUARD_S, PATIENT, wait_for
from support.restoring import checkpoints, lose, preview, restore, values_of, write

HOUR_S = 3600
MONTH_S = 30 * 24 * HOUR_S


@pytest.fixture
def cluster_class():
    return SkewedCluster


def wait_for_rounds(cluster, store):
    """Counts checkpoints, as their times are what is being tested."""
    seen = set(checkpoints(store, "*"))
    wanted = len(seen) + 40 * len(cluster.nodes)
    wait_for(lambda: seen.update(checkpoints(store, "*")) or len(seen) >= wanted, "more checkpoints")


@pytest.mark.parametrize("nodes, wrong, seconds, restarts", [
    (1, "all", 2 * HOUR_S, False), (1, "all", 600, True), (1, "all", MONTH_S, False), (1, "all", MONTH_S, True),
    (3, "one", 2 * HOUR_S, False), (3, "all", 2 * HOUR_S, False), (3, "all", 2 * HOUR_S, True), (3, "all", MONTH_S, False)])
def test_what_is_written_after_the_correction_is_restored(clusters, tmp_path, nodes, wrong, seconds, restarts):
    cluster = clusters(nodes, **{**backup_settings(tmp_path, 400), **PATIENT})
    cluster.place("idle", "1")
    counter = Counter(cluster)
    wait_for_backup(cluster)

    if wrong == "one":
        cluster.turn(cluster.nodes[1], seconds)
    else:
        cluster.turn_all(seconds)
    wait_for_rounds(cluster, tmp_path)
    if wrong == "one":
        assert wait_for_backup(cluster)["cut_ms"] <= time.time() * 1000

    for node in cluster.nodes.values() if restarts else ():
        node.kill()
    cluster.turn_all(0)
    if restarts:
        cluster.start()

    write(cluster, "idle", ["afterwards"])
    counter.start()
    wait_for(lambda: counter.done >= 10 and holding(segments_in(tmp_path), "afterwards"), "uploads")
    decided_ms = max(int(line) for line in cluster.cairn("consume", "__consumer_offsets", "--until-end", "--format", "%T\n").split())
    wait_for(lambda: preview(cluster.nodes[1], "--new")["cut_ms"] > decided_ms, "a later cut")
    wait_for(lambda: cluster.run("backup", "status").returncode == cluster.doctor().returncode == 0, "a current backup")

    counter.stop()
    lose_and_restore(cluster)
    assert values_of(cluster, "idle") == ["afterwards"]
    assert counter.check_restored() >= 9


@pytest.mark.parametrize("nodes", [1, 3])
def test_after_a_downtime_the_backup_goes_by_the_clocks(clusters, tmp_path, nodes):
    cluster = clusters(nodes, **{**backup_settings(tmp_path, 400), **PATIENT})
    cluster.create("t")
    wait_for_backup(cluster)
    for node in cluster.nodes.values():
        node.kill()

    cluster.turn_all(MONTH_S)
    cluster.start()
    write(cluster, "t", ["meanwhile"])
    wait_for_rounds(cluster, tmp_path)
    wait_for(lambda: cluster.run("backup", "status").returncode == cluster.doctor().returncode == 0, "a current backup")
    assert restore(cluster.nodes[1], "--dry-run", "--new")["cut_ms"] > (time.time() + MONTH_S - HOUR_S) * 1000

    cluster.turn_all(0)
    lose_and_restore(cluster)
    assert values_of(cluster, "t") == ["meanwhile"]


def states_in_metrics(cluster):
    return {state for node in cluster.nodes.values()
            for state in re.findall(r'^cairn_backup_state{state="(\w+)"} 1$', node.get("/metrics"), re.MULTILINE)}


def backup_findings(cluster):
    return [row["finding"] for row in json.loads(cluster.run("doctor", "-o", "json").stdout) if "backup" in row["finding"]]


def with_waiting_records(clusters, store, nodes):
    """A backup at the default interval, so that the last records are not uploaded for minutes."""
    cluster = clusters(nodes, **{**backup_settings(store, 300000), **PATIENT, "num_io_threads": 3})
    cluster.create("plain")
    cluster.create("tiered", remote_storage_enable="true")
    wait_for(lambda: status_of(cluster)["limit"], "the first examination")
    for value in "first", "last":
        write(cluster, "plain", [value])
        write(cluster, "tiered", [value])
    return cluster


@pytest.mark.parametrize("nodes, event", [(3, "stop"), (3, "kill"), (1, "kill"), (3, "step")])
def test_after_a_gap_the_backup_is_current_at_once(clusters, tmp_path, nodes, event):
    cluster = with_waiting_records(clusters, tmp_path, nodes)
    for node in cluster.nodes.values() if event != "step" else ():
        getattr(node, event)()
    cluster.turn_all(MONTH_S)
    if event != "step":
        cluster.start()
        assert states_in_metrics(cluster) <= {"starting", "current"}

    assert not backup_findings(cluster)
    started = time.monotonic()
    if event == "step":  # Until the nodes have noticed the step, the backup is current by the time before it.
        wait_for(lambda: preview(cluster.nodes[1], "--new")["cut_ms"] > (time.time() + HOUR_S) * 1000, "a cut after the step")
    wait_for(lambda: status_of(cluster)["state"] == "current", "a current backup")
    assert time.monotonic() - started < 30, "a regular round comes after 75 s"
    assert restore(cluster.nodes[1], "--dry-run", "--new")["cut_ms"] > (time.time() + MONTH_S - HOUR_S) * 1000
    assert len(holding(segments_in(tmp_path), "last")) >= 2


def test_records_that_are_committed_after_the_first_upload_of_a_gap_do_not_wait(clusters, tmp_path):
    """A stopped follower keeps the high watermark below the log's end, where an election leaves it for a moment."""
    cluster = clusters(3, **{**backup_settings(tmp_path, 300000), **PATIENT, "num_io_threads": 3})
    leader = cluster.controller()
    follower = cluster.nodes[max(cluster.nodes.keys() - {leader.id})]
    cluster.place("plain", f"{leader.id}:{follower.id}")
    cluster.place("tiered", f"{leader.id}:{follower.id}", "remote.storage.enable=true")
    wait_for(lambda: status_of(cluster)["limit"], "the first examination")
    for value in "first", "committed":
        write(cluster, "plain", [value])
        write(cluster, "tiered", [value])

    producer = Producer({"bootstrap.servers": leader.address, "acks": 1, "log_level": 0})
    producer.list_topics()
    follower.signal(signal.SIGSTOP)
    producer.produce("plain", "last")
    producer.produce("tiered", "last")
    assert producer.flush(GUARD_S) == 0

    cluster.turn_all(MONTH_S)
    wait_for(lambda: len(holding(segments_in(tmp_path), "committed")) == 2, "the first uploads")
    assert not holding(segments_in(tmp_path), "last")

    follower.signal(signal.SIGCONT)
    wait_for(lambda: len(holding(segments_in(tmp_path), "last")) == 2, "the next uploads")
    wait_for(lambda: status_of(cluster)["state"] == "current", "a current backup")


def test_a_store_that_fails_after_a_downtime_is_reported(clusters, tmp_path):
    store = tmp_path / "store"
    cluster = with_waiting_records(clusters, store, 1)
    cluster.nodes[1].kill()
    store.rename(tmp_path / "away")
    store.write_text("a file, so that no directory is made here")
    cluster.turn_all(MONTH_S)
    cluster.start()

    status = status_of(cluster)
    assert status["state"] == "not_examined" and "cannot use the remote store" in status["problem"]
    assert backup_findings(cluster) and states_in_metrics(cluster) == {"not_examined"}


@pytest.mark.parametrize("seconds", [MONTH_S, -MONTH_S, HOUR_S, -HOUR_S])
def test_one_wrong_clock_is_no_finding_about_the_backup(clusters, tmp_path, seconds):
    cluster = clusters(3, **{**backup_settings(tmp_path, 400), **PATIENT, "num_io_threads": 3})
    cluster.create("t")
    wait_for(lambda: states_in_metrics(cluster) == {"current"}, "a current backup")

    cluster.turn(cluster.nodes[1], seconds)
    wait_for(lambda: "the clock of node 1 is" in cluster.run("doctor").stdout, "the finding about the clock")

    assert not backup_findings(cluster)
    assert status_of(cluster)["state"] == "current" and states_in_metrics(cluster) == {"current"}


def test_checkpoints_go_although_holds_follow_one_another(clusters, tmp_path):
    cluster = clusters(1, **{**backup_settings(tmp_path), **PATIENT, "remote_backup_delete_delay_ms": 100, "num_io_threads": 3})
    node, disk = cluster.nodes[1], cluster.nodes[1].disks[0]
    cluster.create("t")
    write(cluster, "t", ["one"])
    wait_for_backup(cluster)
    runs = []

    for hours in range(0, 100, 20):
        node.stop()
        runs.append(set(checkpoints(tmp_path, "*")).difference(*runs))
        shutil.move(disk, f"{disk}.{hours}")
        shutil.copytree(f"{disk}.{hours}", disk)
        cluster.turn_all(hours * HOUR_S)
        cluster.start()
        wait_for_rounds(cluster, tmp_path)
        assert "all brokers have rebooted or moved" in cluster.run("doctor").stderr
        assert all(os.path.exists(path) for run in runs[-2:] for path in run)

    # A few old states stay for a number of rounds, whether or not there is a hold.
    wait_for(lambda: not [path for path in runs[0] if os.path.exists(path) and not path.endswith(".state")], "the first checkpoints to go")


@pytest.mark.parametrize("tiered", ["false", "true"])
def test_markers_expire_after_clocks_that_were_far_ahead_are_corrected(clusters, tmp_path, tiered):
    cluster = clusters(1, **{**backup_settings(tmp_path, 400), **PATIENT, "log_retention_check_interval_ms": 50, "num_io_threads": 3})
    cluster.create("t", retention_ms=500, segment_ms=100, remote_storage_enable=tiered)
    cluster.turn_all(120 * MONTH_S)
    wait_for_rounds(cluster, tmp_path)
    cluster.turn_all(0)
    wait_for(lambda: "the clocks were set back" in cluster.run("doctor").stderr, "the note")

    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "billing"})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce("t", "a")
    producer.commit_transaction()
    wait_for(lambda: cluster.ask("topic", "offsets", "t")[0]["earliest"] == 2, "the record and its marker to expire")


def restore_ahead(cluster, monkeypatch):
    lose(cluster)
    with monkeypatch.context() as patch:
        for name, value in {**cluster.environment, "BAD_CLOCK_SECONDS": str(MONTH_S)}.items():
            patch.setenv(name, value)
        for node in cluster.nodes.values():
            restore(node)


@pytest.mark.parametrize("nodes", [1, 3])
def test_restored_nodes_compare_their_clocks_with_their_backup(clusters, tmp_path, monkeypatch, nodes):
    cluster = clusters(nodes, **{**backup_settings(tmp_path), **PATIENT, "log_retention_check_interval_ms": 50})
    cluster.create("kept")
    write(cluster, "kept", ["one"])
    cluster.cairn("consume", "kept", "--group", "g", "--until-end")
    wait_for_backup(cluster)

    # Only the command's clock is wrong.
    restore_ahead(cluster, monkeypatch)
    cluster.start()
    assert wait_for_backup(cluster)["cut_ms"] <= time.time() * 1000
    assert cluster.cairn("consume", "kept", "--group", "g", "--until-end") == ""

    for _ in range(2):
        restore_ahead(cluster, monkeypatch)
        for node in cluster.nodes.values():
            cluster.boot(node, MONTH_S)
        wait_for(lambda: "stepped ahead, for up to 30 days" in cluster.run("doctor").stderr, "the note")
        wait_for_rounds(cluster, tmp_path)
        assert values_of(cluster, "kept") == ["one"]
