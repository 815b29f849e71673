"""A copy of the disks that runs while the original is stopped deletes none of its objects for a while."""
import pathlib
import shutil
import time

import pytest
from support import backup_reading
from support.acls import AUTHORIZER
from support.clients import delete_records
from support.cluster import wait_for
from support.restoring import checkpoints, wait_for_cut
from support.tiered_tools import EARLIEST, TieredCluster, base_of, wait_claims

URL = "remote.log.storage.url"
DELAY = "remote.move.delete.delay.ms"
NOTE = "all brokers have rebooted or moved"
HOUR_MS = 3600000


@pytest.fixture
def cluster_class():
    return lambda nodes, **settings: TieredCluster(nodes, **{"num_io_threads": 3, **settings})


def filled(cluster, **config):
    cluster.tiered("t", **config)
    cluster.fill("t")
    cluster.wait_offloaded("t")
    return cluster


def cold_copy(clusters, original, **settings):
    assert original.nodes[1].stop() == 0
    copy = clusters(1, start=False, **settings)
    copy.store, copy.settings[URL] = original.store, original.settings[URL]
    shutil.copytree(original.nodes[1].disks[0], copy.nodes[1].disks[0])
    return copy.start()


def move_disk(node):
    """The path and the addresses stay, as on a clone of the machine."""
    disk = node.disks[0]
    shutil.move(disk, f"{disk}.old")
    shutil.copytree(f"{disk}.old", disk)
    shutil.rmtree(f"{disk}.old")


def is_held(cluster):
    return NOTE in cluster.run("doctor").stderr


def existing(paths):
    return [path for path in paths if path.exists()]


def wait_sweeps(cluster):
    """Until the objects of a topic that is the cluster's own have gone, and the sweep for orphans has been due."""
    cluster.tiered("own")
    cluster.fill("own")
    cluster.wait_offloaded("own")
    objects = cluster.objects("own", "*")

    cluster.cairn("topic", "delete", "own", "--permanent")
    wait_for(lambda: not existing(objects), "the objects of the copy's own topic to go")
    wait_claims(cluster.store, 24)


def disable_and_enable(cluster):
    cluster.configure("t", remote_log_delete_on_disable="true", remote_storage_enable="false")
    cluster.configure("t", remote_storage_enable="true")
    cluster.fill("t")


MISTAKES = {
    "retention.ms": lambda cluster: cluster.configure("t", retention_ms=1),
    "retention.bytes": lambda cluster: cluster.configure("t", retention_bytes=0, local_retention_bytes=0),
    "default": lambda cluster: cluster.cairn("config", "set", "log.retention.ms=1", "--all-brokers"),
    "delete_records": lambda cluster: delete_records(cluster.nodes[1], "t", 300),
    "delete_topic": lambda cluster: cluster.cairn("topic", "delete", "t", "--permanent"),
    "disable": disable_and_enable,
}


@pytest.mark.parametrize("mistake", MISTAKES)
def test_the_original_reads_all_after_a_mistake_on_its_copy(clusters, mistake):
    original = filled(clusters(1))
    records, objects = original.records("t"), original.objects("t", "*")
    copy = cold_copy(clusters, original)

    MISTAKES[mistake](copy)
    wait_for(lambda: copy.run("doctor").returncode == 0, "doctor to pass")
    assert is_held(copy)

    copy.nodes[1].kill()
    wait_sweeps(copy.start())
    copy.nodes[1].stop()
    assert existing(objects) == objects
    assert original.start().records("t") == records


@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_confirmation_frees_the_objects(clusters, mistake):
    original = filled(clusters(1))
    objects = original.objects("t", "*")
    copy = cold_copy(clusters, original)
    MISTAKES[mistake](copy)
    wait_for(lambda: is_held(copy), "the hold")

    assert "is confirmed" in copy.cairn("cluster", "confirm-store")
    wait_for(lambda: not existing(objects), "the objects to go")
    assert not is_held(copy)
    assert "No objects wait" in copy.run("cluster", "confirm-store").stderr


@pytest.mark.parametrize("mistake", ["retention.bytes", "delete_topic"])
def test_the_objects_go_by_themselves_though_the_node_keeps_moving(clusters, mistake):
    cluster = filled(clusters(1, remote_move_delete_delay_ms=5000))
    objects = cluster.objects("t", "*")

    def move():
        assert cluster.nodes[1].stop() == 0
        move_disk(cluster.nodes[1])
        cluster.start()

    moved = time.monotonic()
    move()
    MISTAKES[mistake](cluster)
    wait_for(lambda: mistake == "delete_topic" or cluster.offset("t", EARLIEST) == 300, "retention")

    def are_gone_after_a_move():
        move()
        wait_claims(cluster.store, 4)
        return not existing(objects)

    wait_for(are_gone_after_a_move, "the objects to go")
    assert time.monotonic() - moved >= 5


def test_a_shorter_retention_in_the_file_of_the_copy_is_held(clusters):
    original = filled(clusters(1))
    objects = original.objects("t", "*")
    copy = cold_copy(clusters, original, log_retention_ms=1)

    wait_for(lambda: copy.offset("t", EARLIEST) == 300 and is_held(copy), "the hold")
    wait_sweeps(copy)
    assert existing(objects) == objects


def test_segments_from_after_the_hold_are_deleted(clusters):
    original = filled(clusters(1))
    objects = original.objects("t", "*")
    copy = cold_copy(clusters, original)
    assert delete_records(copy.nodes[1], "t", 100) == (0, 100)

    copy.fill("t")
    copy.wait_offloaded("t", 500)
    assert max(map(base_of, copy.objects("t"))) >= 300
    assert delete_records(copy.nodes[1], "t", 600) == (0, 600)
    wait_for(lambda: copy.objects("t", "*") == objects, "the later segments to go")


@pytest.mark.parametrize("deletes", [False, True])
def test_an_upload_that_the_copy_does_not_know_stays(clusters, deletes):
    """As if the original had made it after a snapshot, and had crashed before its next claim."""
    original = filled(clusters(1))
    last = original.objects("t")[-1]
    unknown = last.with_name(f"{300:020}{last.name[20:]}")
    copy = cold_copy(clusters, original)
    shutil.copy(last, unknown)

    if deletes:
        assert delete_records(copy.nodes[1], "t", 100) == (0, 100)
        copy.fill("t")
        copy.wait_offloaded("t", 500)
        assert delete_records(copy.nodes[1], "t", 600) == (0, 600)
    wait_sweeps(copy)
    assert unknown.exists()

    copy.cairn("cluster", "confirm-store")
    wait_for(lambda: not unknown.exists(), "the orphan to go")


def test_a_copy_without_the_backup_leaves_the_backup_of_the_original(clusters):
    settings = {"remote_backup_delete_delay_ms": 0}
    original = clusters(1, remote_backup_enable="true", **settings)
    original.create("t")
    original.fill("t")
    wait_for_cut(original.nodes[1])
    objects = original.objects("t", "*")
    copy = cold_copy(clusters, original, remote_backup_enable="true", **settings)
    earlier = checkpoints(copy.store, "*")

    copy.cairn("topic", "delete", "t", "--permanent")
    wait_for(lambda: is_held(copy), "the hold")
    wait_sweeps(copy)
    assert objects and existing(objects) == objects and set(earlier) & set(checkpoints(copy.store, "*"))

    original.settings["remote.backup.delete.delay.ms"] = HOUR_MS
    assert len(backup_reading.read(original, "t")) == 300

    copy.cairn("cluster", "confirm-store")
    wait_for(lambda: not existing(objects), "the backup of the deleted topic to go")


def test_the_retention_of_a_copy_leaves_the_backup_of_the_original(clusters):
    settings = {"remote_backup_enable": "true", "remote_backup_delete_delay_ms": 0, "log_retention_check_interval_ms": 100}
    original = clusters(1, **settings)
    original.create("t")
    original.fill("t")
    wait_for_cut(original.nodes[1])
    objects = original.objects("t", "*")
    copy = cold_copy(clusters, original, **settings)

    copy.configure("t", retention_ms=1)
    wait_for(lambda: copy.offset("t", EARLIEST) == 300, "retention")
    wait_sweeps(copy)
    assert objects and existing(objects) == objects and copy.run("doctor").returncode == 0

    copy.cairn("config", "set", "--all-brokers", f"{DELAY}=1000")
    wait_for(lambda: not existing(objects), "the backup of the expired records to go")


def test_a_backup_that_the_file_of_the_copy_disables_stays(clusters):
    original = clusters(1, remote_backup_enable="true", remote_backup_delete_delay_ms=0)
    original.create("t")
    original.fill("t")
    wait_for_cut(original.nodes[1])
    objects = original.objects("t", "*")
    copy = cold_copy(clusters, original, remote_backup_enable="false", remote_backup_delete_delay_ms=0)

    wait_sweeps(copy)
    assert objects and existing(objects) == objects


@pytest.mark.parametrize("at_once", [False, True])
def test_objects_wait_only_if_all_brokers_move_at_once(clusters, at_once):
    cluster = filled(clusters(3))
    objects = cluster.objects("t", "*")

    for nodes in [list(cluster.nodes.values())] if at_once else [[node] for node in cluster.nodes.values()]:
        for node in nodes:
            node.stop()
            move_disk(node)
        for node in nodes:
            node.start()
        cluster.wait_ready()
        cluster.wait_in_sync("t")

    cluster.configure("t", retention_ms=1)
    if at_once:
        wait_for(lambda: is_held(cluster), "the hold")
        wait_claims(cluster.store, 8)
        assert existing(objects) == objects
        cluster.cairn("cluster", "confirm-store")
    wait_for(lambda: not existing(objects), "the objects to go")


def test_a_copy_that_is_unpacked_into_the_same_directory_counts_as_a_move(clusters, tmp_path):
    cluster = filled(clusters(1))
    objects, disk = cluster.objects("t", "*"), pathlib.Path(cluster.nodes[1].disks[0])
    assert cluster.nodes[1].stop() == 0
    for path in list(disk.iterdir()):
        shutil.move(path, tmp_path / path.name)
    shutil.copytree(tmp_path, disk, dirs_exist_ok=True)

    cluster.start().cairn("topic", "delete", "t", "--permanent")
    wait_sweeps(cluster)
    assert is_held(cluster) and existing(objects) == objects


def test_a_restart_in_place_holds_nothing(clusters):
    cluster = filled(clusters(1))
    objects = cluster.objects("t", "*")
    cluster.nodes[1].kill()

    cluster.start().configure("t", retention_ms=1)
    wait_for(lambda: not existing(objects), "the objects to go")


def test_a_user_needs_the_right_to_confirm(clusters):
    settings = {**AUTHORIZER, "allow_everyone_if_no_acl_found": "true"}
    copy = cold_copy(clusters, filled(clusters(1, **settings)), **settings)

    copy.cairn("acl", "add", "ANONYMOUS", "all", "--cluster")
    copy.cairn("acl", "add", "ANONYMOUS", "alter", "--cluster", "--deny")
    assert "authoriz" in copy.cairn("cluster", "confirm-store", status=1).lower()
    assert is_held(copy)


def test_the_level_is_lowered_and_raised_without_a_confirmation(clusters):
    cluster = cold_copy(clusters, filled(clusters(1)))
    objects = cluster.objects("t")
    cluster.cairn("kafka-features", "downgrade", "--feature", "cairn.version=7")

    cluster.configure("t", retention_ms=1)
    wait_for(lambda: not existing(objects), "the objects to go")
    assert cluster.run("doctor").returncode == 0

    cluster.cairn("kafka-features", "upgrade", "--feature", "cairn.version=8")
    wait_sweeps(cluster)
    assert cluster.run("doctor").returncode == 0 and not is_held(cluster)
