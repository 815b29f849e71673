"""`cairn backup verify` on the directory store."""
import json
import os
import pathlib
import shutil
import signal
import subprocess
import threading

import pytest
from support.backup_compaction import compact_away
from support.backup_keys import FIRST, KEY
from support.backup_tools import COMPACTED, backup_settings, delete_records, holding, produce, segments_in, wait_for_backup
from support.cluster import CAIRN, GUARD_S, Cluster, free_port, wait_for
from support.s3_mock import S3, S3Error, isolated


def command(node, store, *more):
    return [CAIRN, "backup", "verify", node.configure()[-1], "--override", f"remote.log.storage.url=file://{store}", *more]


def run(node, store, *more, env=None):
    return subprocess.run(command(node, store, *more), capture_output=True, text=True, timeout=GUARD_S, check=False, env=env)


def verify(node, store, *more, env=None):
    done = run(node, store, "-o", "json", *more, env=env)
    report, = json.loads(done.stdout)
    assert done.returncode == (0 if report["result"] == "intact" else 1), done.stderr
    return report


def contents(store):
    return {path: path.read_bytes() for path in store.rglob("*") if path.is_file()}


def flip(path, position):
    data = bytearray(path.read_bytes())
    data[position] ^= 1
    path.write_bytes(data)


def faults(report):
    return [(row["state"], row["key"], row["topic"], row["first_offset"], row["last_offset"]) for row in report["objects"]]


def key(store, path):
    return str(path.relative_to(store))


def copy_stopped(cluster, store, to):
    cluster.nodes[1].kill()
    return pathlib.Path(shutil.copytree(store, to))


@pytest.fixture(scope="module")
def lost(tmp_path_factory):
    """A stopped node and its store. Each topic has the segments TOPIC-0 to TOPIC-2, of two records each."""
    store = tmp_path_factory.mktemp("store")
    cluster = Cluster(nodes=1, **backup_settings(store))
    try:
        cluster.start()
        cluster.create("orders")
        cluster.create("tiered", remote_storage_enable="true")
        cluster.create("scratch", remote_backup_enable="false")
        for number in range(3):
            for topic in "orders", "tiered":
                cluster.cairn("produce", topic, text=f"{topic}-{number}\n" * 2)
            wait_for_backup(cluster)
        cluster.cairn("consume", "orders", "--group", "the-readers", "--count", 2)
        wait_for_backup(cluster)
        assert cluster.nodes[1].stop() == 0
        yield cluster.nodes[1], store
    finally:
        cluster.close()


@pytest.fixture
def node(lost):
    return lost[0]


@pytest.fixture
def store(lost, tmp_path):
    return pathlib.Path(shutil.copytree(lost[1], tmp_path / "store"))


def segment(store, text):
    path, = holding(segments_in(store), text)
    return path


def test_an_intact_backup_is_read_whole_and_not_changed(node, store):
    before = contents(store)

    report = verify(node, store)

    logs = segments_in(store)
    assert (report["result"], report["segments"], report["bytes"]) == ("intact", len(logs), sum(log.stat().st_size for log in logs))
    assert (report["topics"], report["excluded_topics"], report["plans"]) == (2, ["scratch"], 1)
    done = run(node, store)
    assert done.stdout.endswith("The backup is intact: all that a restore needs was read and checked.\n")
    assert f"{len(logs)} of {len(logs)} segments" in done.stderr
    assert contents(store) == before


def test_every_damaged_object_is_named(node, store):
    flipped, cut_short = segment(store, "orders-0"), segment(store, "tiered-1")
    index, snapshot = segment(store, "orders-1").with_suffix(".index"), segment(store, "tiered-0").with_suffix(".index")
    flip(flipped, -1)
    flip(index, 20)
    flip(snapshot, -1)
    cut_short.write_bytes(cut_short.read_bytes()[:-1])

    report = verify(node, store)

    assert report["result"] == "damaged" and sorted(faults(report)) == sorted([
        ("damaged", key(store, flipped), "orders", 0, 1), ("damaged", key(store, index), "orders", 2, 3),
        ("damaged", key(store, snapshot), "tiered", 0, 1), ("damaged", key(store, cut_short), "tiered", 2, 3)])
    assert f"DAMAGED {key(store, flipped)}\n    topic orders, partition 0, offsets 0 to 1\n" in run(node, store).stdout


def test_the_batches_are_checked_without_their_index(node, store):
    log, whole = segment(store, "tiered-1"), segment(store, "tiered-2")
    flip(log, -1)
    for index in log.with_suffix(".index"), segment(store, "orders-2").with_suffix(".index"):
        flip(index, 20)

    errors = {row["key"]: row["error"] for row in verify(node, store)["objects"]}

    assert len(errors) == 3 and errors[key(store, log)].endswith("fails its CRC") and key(store, whole) not in errors


@pytest.mark.parametrize("topic", ["orders", "tiered"])
@pytest.mark.parametrize(("number", "ending"), [(0, ".log"), (1, ".log"), (2, ".log"), (2, ".index")])
def test_a_missing_object_is_named(node, store, topic, number, ending):
    path = segment(store, f"{topic}-{number}").with_suffix(ending)
    path.unlink()

    report = verify(node, store)

    assert (report["result"], faults(report)) == ("damaged", [("missing", key(store, path), topic, 2 * number, 2 * number + 1)])


def test_the_group_offsets_are_read(node, store):
    path = holding(segments_in(store), "the-readers")[0]
    flip(path, -1)

    assert [fault[:3] for fault in faults(verify(node, store))] == [("damaged", key(store, path), "__consumer_offsets")]


def test_a_damaged_checkpoint_is_named(node, store):
    newest = max(store.rglob("*.state"))
    flip(newest, -1)

    assert faults(verify(node, store)) == [("damaged", key(store, newest), None, None, None)]


def verify_on_s3(node, home, settings):
    overrides = [word for name, value in settings.items() for word in ("--override", f"{name}={value}")]
    return verify(node, "/unused", *overrides, env={**os.environ, **isolated(home)})


def test_an_error_of_the_store_is_neither_damage_nor_success(node, store, s3, tmp_path):
    denied = key(store, segment(store, "orders-1"))

    class Objects(dict):
        def get(self, name):
            if name.endswith(denied):
                raise S3Error(403, "AccessDenied")
            return super().get(name)

    s3.objects = {"cairn/" + key(store, path): data for path, data in contents(store).items()}
    assert verify_on_s3(node, tmp_path, s3.settings())["result"] == "intact"
    s3.objects = Objects(s3.objects)

    report = verify_on_s3(node, tmp_path, s3.settings())

    assert (report["result"], report["objects"], report["segments"]) == ("not_examined", [], len(segments_in(store)) - 1)
    assert report["not_examined"][0].startswith(f"{denied} of orders-0: ") and set(s3.operations()) == {"get", "list"}


def test_a_store_that_cannot_be_reached_or_has_no_backup(node, store, s3, tmp_path):
    closed = {S3 + "endpoint": f"http://127.0.0.1:{free_port()}", S3 + "timeout.ms": 1000}
    report = verify_on_s3(node, tmp_path, {**s3.settings(), **closed})
    assert (report["result"], report["objects"], report["cut_ms"]) == ("not_examined", [], None)
    assert report["not_examined"][0].startswith("cannot use s3://bucket/cairn")

    (tmp_path / "empty").mkdir()
    assert "has no intact metadata checkpoint" in run(node, tmp_path / "empty").stderr
    assert "matches cluster.id and --from" in verify(node, store, "--from", "0" * 16)["not_examined"][0]


def test_encrypted_checkpoints_need_their_key(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, remote_backup_encryption_key=FIRST))
    cluster.create("orders")
    wait_for_backup(cluster)
    cluster.nodes[1].kill()
    assert verify(cluster.nodes[1], tmp_path)["result"] == "intact"

    del cluster.settings[KEY]
    report = verify(cluster.nodes[1], tmp_path)

    assert (report["result"], report["objects"]) == ("not_examined", []) and KEY in report["not_examined"][0]


def test_a_first_upload_that_has_not_ended_is_incomplete(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path / "store", remote_log_manager_copy_max_bytes_per_second=1))
    cluster.create("large", remote_backup_enable="false")
    cluster.create("first")
    produce(cluster, "first", [("k", "uses up the quota" * 1000)])
    produce(cluster, "large", [("k", "v")])
    wait_for(lambda: segments_in(tmp_path / "store"), "an upload")
    cluster.cairn("config", "unset", "remote.backup.enable", "--topic", "large")

    report = wait_for(lambda: (found := verify(cluster.nodes[1], tmp_path / "store"))["topics"] == 2 and found, "a checkpoint")

    assert (report["result"], report["objects"]) == ("incomplete", []) and "large-0" in str(report["problems"])


@pytest.mark.parametrize("topic", ["table", "tiered"])
def test_what_the_cluster_has_deleted_meanwhile_is_no_damage(clusters, tmp_path, topic):
    """The check finds earlier checkpoints with later objects, and the later checkpoints arrive while it waits."""
    live = tmp_path / "live"
    cluster = clusters(1, **backup_settings(live, remote_backup_delete_delay_ms=0))
    cluster.create("table", **COMPACTED)
    cluster.create("tiered", remote_storage_enable="true")
    produce(cluster, topic, [("k", "outdated")])
    wait_for_backup(cluster)
    store = copy_stopped(cluster, live, tmp_path / "store")

    cluster.start()
    produce(cluster, topic, [("k", "new")])
    if topic == "table":
        compact_away(cluster, topic, "outdated")
    else:
        wait_for_backup(cluster)
        assert delete_records(cluster, topic, 1).returncode == 0
    wait_for(lambda: not holding(segments_in(live), "outdated"), "the deletion")
    wait_for_backup(cluster)
    cluster.nodes[1].kill()
    segment(store, "outdated").unlink()

    with subprocess.Popen(command(cluster.nodes[1], store, "-o", "json"), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as check:
        assert any("Waiting for later checkpoints" in line for line in check.stderr)
        check.send_signal(signal.SIGSTOP)
        shutil.copytree(live, store, dirs_exist_ok=True)
        check.send_signal(signal.SIGCONT)
        report, = json.loads(check.stdout.read())

    assert (report["result"], check.returncode) == ("intact", 0), report
    assert (report["plans"], report["deleted_meanwhile"]) == ((2, 0) if topic == "table" else (1, 1))


def test_a_running_cluster_under_compaction(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, remote_backup_delete_delay_ms=2000))
    node = cluster.nodes[1]
    cluster.create("table", **COMPACTED)
    cluster.create("tiered", remote_storage_enable="true")
    produce(cluster, "tiered", [("k", "tiered-value")])
    produce(cluster, "table", [("k", "outdated")])
    wait_for_backup(cluster)
    stop = threading.Event()

    def write():
        while not stop.is_set():
            produce(cluster, "table", [("k", "value")] * 20)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        results = []
        wait_for(lambda: results.append(verify(node, tmp_path)) or not holding(segments_in(tmp_path), "outdated"), "a deletion")
        assert {report["result"] for report in results} == {"intact"}, results

        lost_object = segment(tmp_path, "tiered-value")
        lost_object.unlink()
        report = verify(node, tmp_path)
    finally:
        stop.set()
        writer.join()

    assert faults(report) == [("missing", key(tmp_path, lost_object), "tiered", 0, 0)] and report["plans"] > 1
