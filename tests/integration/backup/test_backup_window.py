"""The store keeps what was deleted for remote.backup.delete.delay.ms, also of tiered topics and if it was not uploaded yet."""
import pathlib
import re
import time

import pytest
from support.backup_reading import EARLY, EARLY_VALUES, HOUR_MS, moment, read, refusal, run
from support.backup_status import status_of
from support.backup_tools import (COMPACTED, backup_settings, delete_records, holding, lose_and_restore, produce, segments_in, start_of,
                                  wait_for_backup)
from support.backup_waits import wait_for_status
from support.bad_disk import break_disk
from support.checked_api import CheckedApi
from support.clients import Writer
from support.cluster import wait_for
from support.disks import layer  # noqa: F401
from support.restoring import TIERED, settings, values_of, wait_for_cut

KINDS = {"backed-up": {}, "tiered": TIERED}
SLOW_UPLOADS_MS = 3000


def start(clusters, store, nodes=1, interval_ms=200, **more):
    cluster = clusters(nodes, **backup_settings(store, interval_ms, **{"remote_backup_delete_delay_ms": HOUR_MS, **more}))
    wait_for(lambda: status_of(cluster)["since_ms"], "the backup to begin")
    return cluster


def expire(cluster, end, config="retention.ms=7"):
    cluster.cairn("config", "set", "--topic", "t", config)
    wait_for(lambda: start_of(cluster, "t") >= end, "retention")


def break_store(store):
    away = store.rename(store.with_name("away"))
    store.write_text("a file, so that no directory is made here")
    return away


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("mistake", ["retention.ms=7", "retention.bytes=0", "DeleteRecords"])
def test_a_deletion_waits_for_the_upload(clusters, tmp_path, kind, mistake):
    cluster = start(clusters, tmp_path, interval_ms=SLOW_UPLOADS_MS)
    cluster.create("t", **KINDS[kind])
    produce(cluster, "t", EARLY[:5])
    wait_for_cut(cluster.nodes[1])

    produce(cluster, "t", EARLY[5:])
    before = moment()
    if mistake == "DeleteRecords":
        assert delete_records(cluster, "t", len(EARLY)).returncode == 0
    else:
        expire(cluster, len(EARLY), mistake)
    wait_for_cut(cluster.nodes[1])

    assert values_of(cluster, "t") == []
    assert read(cluster, "t", "--at", before) == read(cluster, "t") == EARLY_VALUES
    assert "no longer continues the backup" not in cluster.nodes[1].log()


def test_a_compaction_of_tombstones_waits_for_the_upload(clusters, tmp_path):
    def is_compacted():
        produce(cluster, "t", [("filler", "x")])
        return set(values_of(cluster, "t")) == {"x"}

    cluster = start(clusters, tmp_path, interval_ms=SLOW_UPLOADS_MS)
    cluster.create("t", **COMPACTED)
    wait_for_cut(cluster.nodes[1])
    produce(cluster, "t", EARLY)
    before = moment()
    produce(cluster, "t", [(key, None) for key in dict(EARLY)])
    wait_for(is_compacted, "the compaction")
    wait_for_cut(cluster.nodes[1])

    assert read(cluster, "t", "--at", before) == EARLY_VALUES


def test_retention_that_waits_keeps_up_with_a_producer(clusters, tmp_path):
    """Each record has expired when the next one comes, so the active segment always has some that are not uploaded."""
    cluster = start(clusters, tmp_path, interval_ms=SLOW_UPLOADS_MS)
    cluster.create("t", retention_ms=HOUR_MS, segment_ms=1000 * HOUR_MS)
    writer = Writer(cluster, "t", linger_ms=0)

    def has_expired():
        writer.write("old", timestamp=int(time.time() * 1000) - 2 * HOUR_MS)
        writer.producer.flush()
        return start_of(cluster, "t") > 0

    wait_for(has_expired, "retention")
    writer.finish()
    wait_for_cut(cluster.nodes[1])
    assert len(read(cluster, "t")) == len(writer.acknowledged)


@pytest.mark.parametrize("kind", KINDS)
def test_an_outage_of_the_store_only_delays_delete_records_and_the_read_names_the_loss(clusters, tmp_path, kind):
    store = tmp_path / "store"
    cluster = start(clusters, store, remote_log_manager_task_retry_backoff_max_ms=200)
    cluster.create("t", **KINDS[kind])
    produce(cluster, "t", EARLY)
    wait_for_cut(cluster.nodes[1])
    uploaded = moment()

    # This delay is far above 16 intervals, so renewals are soon pruned. A new topic makes a checkpoint that stays.
    cluster.create("other")
    wait_for_cut(cluster.nodes[1])

    away = break_store(store)
    produce(cluster, "t", [("k", "lost"), ("k", "lost")])
    lost = moment()
    assert delete_records(cluster, "t", len(EARLY) + 1).returncode == 0
    assert delete_records(cluster, "t", len(EARLY) + 2).returncode == 0
    store.unlink()
    away.rename(store)
    wait_for_cut(cluster.nodes[1])

    assert read(cluster, "t", "--at", uploaded) == EARLY_VALUES
    assert re.search("deleted before (its|their) upload", refusal(cluster, "t", "--at", lost))


def assert_incomplete(cluster, at, values, *missing):
    """A read and a restore both name what is missing, and give the rest only on request."""
    assert "MISSING" in refusal(cluster, "t", "--at", at)

    done = run(cluster, "t", "--at", at, "--allow-incomplete")
    assert (done.returncode, done.stdout.split()) == (0, values), done.stderr

    report = lose_and_restore(cluster, "--at", at, "--allow-incomplete")
    produce(cluster, "t", [("k", "new")])
    assert values_of(cluster, "t") == [*values, "new"]
    assert all(text in done.stderr and text in "".join(report["missing"]) for text in missing), (done.stderr, report)


@pytest.mark.parametrize("stops", [False, True])
@pytest.mark.parametrize("later", [[], ["kept"]])
def test_tiered_records_that_were_never_uploaded_cost_no_earlier_ones(clusters, tmp_path, later, stops):
    store = tmp_path / "store"
    cluster = start(clusters, store, remote_log_manager_task_retry_backoff_max_ms=200)
    cluster.create("t", **TIERED)
    produce(cluster, "t", EARLY)
    wait_for_cut(cluster.nodes[1])

    away = break_store(store)
    produce(cluster, "t", [("k", "lost"), ("k", "lost")])
    produce(cluster, "t", [("k", value) for value in later])
    at = moment()
    assert delete_records(cluster, "t", len(EARLY) + 2).returncode == 0
    store.unlink()
    away.rename(store)
    if stops:
        cluster.nodes[1].stop()
    else:
        wait_for_cut(cluster.nodes[1])

    newest = run(cluster, "t")
    assert newest.stdout.split() == (later or EARLY_VALUES)
    assert ("t-0 begins at offset 22" in newest.stderr) == bool(later), newest.stderr

    assert_incomplete(cluster, at, EARLY_VALUES + later, "offsets 20 to 21 of t-0", "A transaction that reaches into them")


@pytest.mark.parametrize(("lost", "ending"), [((1, 3), ".log"), ((1, 3), ".index"), ((0, 2), ".log")])
def test_lost_objects_of_deleted_tiered_records_cost_no_other_ones(clusters, tmp_path, lost, ending):
    """The records are deleted before their upload ends, so the first checkpoint after the time lists none of them."""
    store = tmp_path / "store"
    cluster = start(clusters, store, interval_ms=SLOW_UPLOADS_MS)
    cluster.create("t", segment_bytes=1024, **TIERED)
    wait_for_cut(cluster.nodes[1])

    values = [f"value-{number}:" + "x" * 600 for number in range(5)]
    for value in values:
        produce(cluster, "t", [("k", value)])
    at = moment()
    assert delete_records(cluster, "t", len(values)).returncode == 0
    wait_for_cut(cluster.nodes[1])

    for number in lost:
        path, = holding(segments_in(store), values[number])
        path.with_suffix(ending).unlink()

    rest = [value for number, value in enumerate(values) if number not in lost]
    assert_incomplete(cluster, at, rest, *(f"offsets {number} to {number} of t-0" for number in lost))


@pytest.mark.parametrize("kind", KINDS)
def test_retention_waits_out_an_outage_of_the_store(clusters, tmp_path, kind):
    store = tmp_path / "store"
    cluster = start(clusters, store, remote_log_manager_task_retry_backoff_max_ms=200)
    cluster.create("t", **KINDS[kind])
    produce(cluster, "t", EARLY[:5])
    wait_for_cut(cluster.nodes[1])

    away = break_store(store)
    produce(cluster, "t", EARLY[5:])
    before = moment()
    cluster.cairn("config", "set", "--topic", "t", "retention.ms=7")
    time.sleep(7)  # DeleteRecords would have given up by now.
    assert start_of(cluster, "t") <= 5

    store.unlink()
    away.rename(store)
    wait_for(lambda: start_of(cluster, "t") == len(EARLY), "retention")
    wait_for_cut(cluster.nodes[1])
    assert read(cluster, "t", "--at", before) == EARLY_VALUES


def test_a_full_disk_ends_the_wait_of_retention(clusters, tmp_path, layer):  # noqa: F811
    cluster = clusters(1, environment=layer, **backup_settings(tmp_path, remote_log_manager_copy_max_bytes_per_second=1))
    node = cluster.nodes[1]
    cluster.create("t")
    produce(cluster, "t", [("k", "uses-up-the-quota" * 1000)])
    wait_for(lambda: holding(segments_in(tmp_path), "uses-up-the-quota"), "the first upload")

    produce(cluster, "t", [("k", "waits")])
    begun = time.monotonic()
    cluster.cairn("config", "set", "--topic", "t", "retention.ms=7")
    wait_for(pathlib.Path(node.disks[0], f"t-0/{2:020d}.log").exists, "retention to close the segment")
    assert start_of(cluster, "t") < 2

    break_disk(node.disks[0], "little")
    wait_for(lambda: start_of(cluster, "t") == 2, "retention")
    assert time.monotonic() - begun < 60 and not holding(segments_in(tmp_path), "waits")
    assert "t-0 at offsets 1 to 1 without waiting for the backup" in cluster.run("doctor").stdout


def test_segments_that_expire_one_by_one_are_read_as_of_each_time(clusters, tmp_path):
    """Each upload begins a new list, and most of them are in no checkpoint."""
    cluster = start(clusters, tmp_path, interval_ms=1000)
    cluster.create("t", segment_bytes=1024, **TIERED)
    written, history = [], []

    for step in range(12):
        values = [f"{step:02d}.{number}:" + "x" * 600 for number in range(3)]
        for value in values:
            produce(cluster, "t", [("k", value)])
        written += values
        history.append((moment(), values, len(written)))
        assert delete_records(cluster, "t", len(written) - step % 2).returncode == 0
    wait_for_cut(cluster.nodes[1])

    assert read(cluster, "t") == written
    for at, values, end in history:
        found = read(cluster, "t", "--at", at)
        assert found[-3:] == values and found == written[end - len(found):end]

    after = moment()
    wait_for_cut(cluster.nodes[1])
    assert read(cluster, "t", "--at", after) == written[-1:]

    cluster.nodes[1].kill()
    path, = holding(segments_in(tmp_path), written[0])
    path.unlink()
    assert path.name in refusal(cluster, "t", "--at", history[0][0])


def test_expired_objects_outlast_a_new_leader_and_go_when_the_delay_is_lowered(clusters, tmp_path):
    cluster = start(clusters, tmp_path, nodes=3)
    cluster.place("t", "2:3")
    cluster.cairn("config", "set", "--topic", "t", "remote.storage.enable=true")
    produce(cluster, "t", EARLY)
    wait_for_cut(cluster.nodes[1])
    before = moment()
    expire(cluster, len(EARLY))

    # The new leader's sweep shows itself by an upload that the old one has left.
    expired, = holding(segments_in(tmp_path), EARLY_VALUES[0])
    cluster.nodes[2].kill()
    orphan = expired.with_name(f"{len(EARLY):020d}" + expired.name[20:])
    orphan.write_text("never committed")
    wait_for(lambda: not orphan.exists(), "the sweep")
    wait_for_cut(cluster.nodes[1])
    assert read(cluster, "t", "--at", before) == EARLY_VALUES

    cluster.cairn("config", "set", "--all-brokers", "remote.backup.delete.delay.ms=0")
    wait_for(lambda: not expired.exists(), "the deletion")
    assert "the window" in refusal(cluster, "t", "--at", before)


def test_expired_objects_of_an_idle_partition_go_after_the_delay(clusters, tmp_path):
    cluster = start(clusters, tmp_path, remote_backup_delete_delay_ms=4000, num_io_threads=2)
    cluster.create("t", **TIERED)
    produce(cluster, "t", EARLY)
    wait_for_cut(cluster.nodes[1])

    begun = time.monotonic()
    expire(cluster, len(EARLY))
    wait_for(lambda: not holding(segments_in(tmp_path), EARLY_VALUES[0]), "the deletion")
    assert time.monotonic() - begun >= 4

    done = run(cluster, "t")
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")


@pytest.mark.parametrize("options", [[], ["--permanent"]])
def test_a_deleted_tiered_topic_is_read_with_its_expired_records(clusters, tmp_path, options):
    cluster = start(clusters, tmp_path)
    cluster.create("other")
    cluster.create("t", **TIERED)
    produce(cluster, "t", EARLY)
    before = moment()
    expire(cluster, len(EARLY))
    wait_for_cut(cluster.nodes[1])

    cluster.cairn("topic", "delete", "t", *options)
    wait_for_backup(cluster)
    assert read(cluster, "t", "--at", before) == read(cluster, "t") == EARLY_VALUES


def test_without_a_backup_a_tiered_topic_has_no_window(clusters, tmp_path):
    cluster = clusters(1, **settings(tmp_path, remote_backup_delete_delay_ms=HOUR_MS))
    cluster.create("t", **TIERED)
    produce(cluster, "t", EARLY)
    wait_for_cut(cluster.nodes[1])
    before = moment()

    expire(cluster, len(EARLY))
    wait_for(lambda: not segments_in(tmp_path), "the deletion")
    wait_for_cut(cluster.nodes[1])
    assert "Only a cluster with a backup" in refusal(cluster, "t", "--at", before)
    assert status_of(cluster)["window_ms"] is None and "window" not in cluster.run("backup", "status").stdout


def test_the_status_shows_a_window_whose_ends_can_be_read(clusters, tmp_path):
    cluster = start(clusters, tmp_path, admin_access="full")
    cluster.create("t")
    moment()
    produce(cluster, "t", EARLY)
    wait_for_status(cluster)

    status = status_of(cluster)
    assert (status["window_ms"], status["window_start_ms"], status["window_end_ms"]) == (HOUR_MS, status["since_ms"], status["point_ms"])
    assert read(cluster, "t", "--at", f"@{status['window_start_ms']}") == []
    assert read(cluster, "t", "--at", f"@{status['window_end_ms']}") == EARLY_VALUES
    answer = CheckedApi(cluster.nodes[1]).get("/v1/backup")
    assert (answer["windowMs"], answer["windowStartMs"], answer["windowEndMs"]) == (HOUR_MS, status["since_ms"], answer["pointMs"])

    line = r"Undo window +(\S+Z) to (\S+Z); deleted records stay for 1h"
    for at in wait_for(lambda: re.search(line, cluster.cairn("backup", "status")), "a window of a second").groups():
        assert run(cluster, "t", "--at", at).returncode == 0

    cluster.cairn("config", "set", "--all-brokers", "remote.backup.delete.delay.ms=0")
    wait_for(lambda: re.search("Undo window +empty", cluster.cairn("backup", "status")), "the new delay")
    assert status_of(cluster)["window_start_ms"] is None
