"""A store that has room for checkpoints, but not for the next segment."""
import json
import os
import pathlib
import shutil
import signal
import subprocess
import time

import pytest
from support.backup_tools import backup_settings, delete_records, produce, segments_in, start_of
from support.cluster import wait_for
from support.restoring import TIERED, lose, restore, values_of

ON_SMALL_DISK = "unshare", "--map-root-user", "--mount", "sh", "-c", 'mount -t tmpfs -o size=8m none "$0" && exec "$@"'
LARGE = "x" * 900000


def start_on_small_store(clusters, store):
    """Returns the cluster, and the store as its node sees it."""
    if subprocess.run([*ON_SMALL_DISK, store, "true"], capture_output=True, check=False).returncode:
        pytest.skip("this user cannot have a mount namespace")

    cluster = clusters(1, start=False, num_io_threads=3, log_initial_task_delay_ms=0, remote_log_manager_task_interval_ms=100,
                       **backup_settings(store, 400, remote_backup_delete_delay_ms=1000))
    node = cluster.nodes[1]
    node.launch([*ON_SMALL_DISK, store, *node.configure()])
    cluster.wait_ready()
    return cluster, pathlib.Path(f"/proc/{node.process.pid}/root{store}")


def wait_for_point(cluster):
    now_ms = time.time() * 1000
    wait_for(lambda: (json.loads(cluster.run("backup", "status", "-o", "json").stdout)[0]["point_ms"] or 0) > now_ms, "a restorable point")


def fill(cluster, store, blocked, **configs):
    """`old` gets four uploaded records. Another program then leaves 800 KB, and an upload of `blocked` fails."""
    cluster.create("old", **configs)
    cluster.create("other")
    for _ in range(4):
        produce(cluster, "old", [("k", LARGE)])
    wait_for_point(cluster)

    (store / "filler").write_bytes(bytes(shutil.disk_usage(store).free - 800000))
    produce(cluster, blocked, [("k", LARGE)])
    wait_for(lambda: "No space" in cluster.nodes[1].log(), "a failed upload")


def stored_bytes(store):
    return shutil.disk_usage(store).used - os.path.getsize(store / "filler")


@pytest.mark.parametrize("blocked, lowered, configs", [
    ("old", "retention.ms=1000", {}),
    ("other", "retention.ms=1000", {}),
    ("old", "retention.bytes=1", {"segment_bytes": 1048576}),
    ("old", "retention.ms=1000", {"cleanup_policy": "compact,delete"}),
    ("old", "retention.ms=1000", TIERED),
    ("other", "retention.ms=1000", TIERED)])
def test_a_lower_retention_frees_it(clusters, tmp_path_factory, blocked, lowered, configs):
    cluster, store = start_on_small_store(clusters, tmp_path_factory.mktemp("store"))
    fill(cluster, store, blocked, **configs)

    cluster.cairn("config", "set", "--topic", "old", lowered)
    wait_for(lambda: stored_bytes(store) < 3000000, "free space")
    produce(cluster, "other", [("k", "last")])
    wait_for_point(cluster)


def test_what_is_left_is_restored_at_the_old_cut(clusters, tmp_path_factory):
    """Only expired records go. Those of a DeleteRecords after the cut stay, as it may result from an aborted transaction."""
    directory, copy = tmp_path_factory.mktemp("store"), tmp_path_factory.mktemp("copy")
    cluster, store = start_on_small_store(clusters, directory)
    for topic in "expired", "purged":
        cluster.create(topic)
        produce(cluster, topic, [("k", topic)])
    fill(cluster, store, "other")
    count = len(segments_in(store))

    assert delete_records(cluster, "purged", 1).returncode == 0 and start_of(cluster, "purged") == 1
    cluster.cairn("config", "set", "--topic", "expired", "retention.ms=1000")
    wait_for(lambda: len(segments_in(store)) < count, "a deletion")
    cluster.nodes[1].signal(signal.SIGSTOP)
    shutil.copytree(store, copy, dirs_exist_ok=True)
    lose(cluster)

    cluster.settings["remote.log.storage.url"] = f"file://{copy}"
    assert restore(cluster.nodes[1])["missing"] == []
    assert [values_of(cluster.start(), "expired"), values_of(cluster, "purged")] == [[], ["purged"]]
