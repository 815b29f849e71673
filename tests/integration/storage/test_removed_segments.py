"""Segments that an operator removes from one stopped broker pass neither for retention nor for compaction."""
import json
import pathlib
import re

import pytest

from support.backup_tools import backup_settings, wait_for_backup
from support.blank_replicas import start
from support.cluster import PATIENT, wait_for
from support.segments import settle_replicas

SETTINGS = {"num_io_threads": 3, "replica_high_watermark_checkpoint_interval_ms": 100, **PATIENT}
VALUES = [f"{number}-" + "x" * 6000 for number in range(12)]


def fill(cluster, replicas, *configs):
    cluster.place("t", replicas, "segment.bytes=20000", *configs)
    for number, value in enumerate(VALUES):
        cluster.cairn("produce", "t", "--key-separator", ":", text=f"{number}:{value}\n")
    settle_replicas(cluster, "t")
    checkpoint = pathlib.Path(cluster.nodes[1].disks[0], "replication-offset-checkpoint")
    wait_for(lambda: checkpoint.exists() and f"t 0 {len(VALUES)}" in checkpoint.read_text(), "the checkpoint")


def segments(node):
    return sorted(pathlib.Path(node.disks[0], "t-0").glob("*.log"))


def remove_segment(node, index):
    segment = segments(node)[index]
    return {path: (path.read_bytes(), path.unlink())[0] for path in list(segment.parent.glob(segment.stem + ".*"))}


def delete_before(cluster, directory, offset):
    plan = directory / "delete.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": offset}]}))
    cluster.cairn("kafka-delete-records", "--offset-json-file", plan)


def has_all(node, first=0):
    try:
        stored = b"".join(path.read_bytes() for path in segments(node))
    except FileNotFoundError:
        return False
    return all(value.encode() in stored for value in VALUES[first:])


@pytest.mark.parametrize("index, policy, is_killed", [(0, "delete", False), (0, "delete", True), (0, "compact", False), (1, "compact", False)])
def test_they_are_copied_back_from_another_replica(clusters, index, policy, is_killed):
    cluster = clusters(**SETTINGS)
    node = cluster.nodes[1]
    fill(cluster, "1:2:3", "cleanup.policy=" + policy)
    if is_killed:
        points = pathlib.Path(node.disks[0], "recovery-point-offset-checkpoint")
        wait_for(lambda: points.exists() and re.search(r"^t 0 [1-9]", points.read_text(), re.M), "the first segment's flush")
        node.kill()
    else:
        assert node.stop() == 0

    remove_segment(node, index)
    start(node)
    cluster.wait_in_sync("t")
    cluster.run("topic", "elect-leaders")

    wait_for(lambda: all(map(has_all, cluster.nodes.values())), "every replica to have every record")
    assert cluster.cairn("consume", "t", "--until-end").split() == VALUES


def forget_checkpoints(node):
    """As if it had crashed before it wrote any."""
    for path in pathlib.Path(node.disks[0]).glob("*-offset-checkpoint"):
        path.unlink()


@pytest.mark.parametrize("index", [0, 1, -1])
def test_they_are_copied_back_after_a_crash_amid_deletions(clusters, tmp_path, index):
    cluster = clusters(**SETTINGS)
    node = cluster.nodes[1]
    fill(cluster, "1:2:3")
    first = int(segments(node)[1].stem)
    delete_before(cluster, tmp_path, first)
    wait_for(lambda: int(segments(node)[0].stem) == first, "the first segment to be renamed")
    node.kill()
    assert list(segments(node)[0].parent.glob("*.log.deleted"))

    forget_checkpoints(node)
    remove_segment(node, index)
    start(node)
    wait_for(lambda: cluster.run("topic", "elect-leaders") and cluster.leader("t") is node, "node 1 to lead")
    wait_for(lambda: all(has_all(one, first) for one in cluster.nodes.values()), "every replica to have every record")
    assert cluster.cairn("consume", "t", "--until-end").split() == VALUES[first:]


@pytest.mark.parametrize("index, is_put_back, is_journaled",
                         [(1, True, True), (-1, True, True), (-1, False, True), (-1, False, False)])
def test_a_sole_replica_does_not_take_them_for_a_power_failure(clusters, index, is_put_back, is_journaled):
    cluster = clusters(1, **SETTINGS)
    node = cluster.nodes[1]
    fill(cluster, "1", f"write.caching={str(not is_journaled).lower()}")
    node.kill()
    forget_checkpoints(node)
    first_lost = int(segments(node)[index].stem)
    files = remove_segment(node, index)

    for starts in 1, 2:
        start(node)
        assert node.log().count("log segments were removed") >= starts and cluster.run("doctor").returncode == 1
        assert node.stop() == 0

    for path in files if is_put_back else ():
        path.write_bytes(files[path])
    start(node)
    if not is_put_back:
        cluster.accept_loss("t")
    assert cluster.leader("t")
    expected = VALUES if is_put_back or is_journaled else VALUES[:first_lost]
    assert cluster.cairn("consume", "t", "--until-end").split() == expected


def test_the_segments_after_them_stay_if_nothing_is_known_to_be_flushed(clusters):
    cluster = clusters(1, **SETTINGS)
    node = cluster.nodes[1]
    fill(cluster, "1")
    node.kill()
    pathlib.Path(node.disks[0], "recovery-point-offset-checkpoint").unlink(missing_ok=True)
    first_left = int(segments(node)[1].stem)

    remove_segment(node, 0)
    start(node)
    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end").split() == VALUES[first_left:]


@pytest.mark.parametrize("deleted_later", [0, 10])
def test_a_sole_replica_serves_its_first_segments_again_when_they_are_put_back(clusters, tmp_path, deleted_later):
    cluster = clusters(1, **SETTINGS)
    node, files = cluster.nodes[1], {}
    fill(cluster, "1")
    delete_before(cluster, tmp_path, 1)
    for _ in range(2):
        assert node.stop() == 0
        files.update(remove_segment(node, 0))
        start(node)
        assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end").split() == VALUES[int(segments(node)[0].stem):]
    delete_before(cluster, tmp_path, deleted_later)

    assert node.stop() == 0
    for path, content in files.items():
        path.write_bytes(content)
    for _ in range(2):
        start(node)
        assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end").split() == VALUES[deleted_later or 1:]
        node.kill()


@pytest.mark.parametrize("has_backup", [False, True], ids=["only_the_log", "backup"])
def test_a_sole_replica_reports_a_first_segment_that_was_not_meant_to_go(clusters, tmp_path, has_backup):
    cluster = clusters(1, **{**(backup_settings(tmp_path) if has_backup else {}), **SETTINGS})
    node = cluster.nodes[1]
    fill(cluster, "1")
    if has_backup:
        wait_for_backup(cluster)
    node.kill()
    forget_checkpoints(node)
    if has_backup:
        remove_segment(node, 0)
    else:
        segments(node)[0].unlink()

    start(node)
    wait_for(lambda: "corrupt" in cluster.run("doctor").stdout, "doctor to report it")
    assert cluster.ask("topic", "offsets", "t")[0]["earliest"] == 0


def test_a_lost_checkpoint_does_not_make_deleted_segments_count_as_removed(clusters):
    cluster = clusters(1, log_retention_check_interval_ms=100, **SETTINGS)
    node = cluster.nodes[1]
    fill(cluster, "1")
    cluster.cairn("config", "set", "file.delete.delay.ms=0", "retention.bytes=30000", "--topic", "t")
    wait_for(lambda: not list(pathlib.Path(node.disks[0], "t-0").glob("0" * 20 + ".*")), "retention")

    node.kill()
    start(node)
    assert node.stop() == 0
    pathlib.Path(node.disks[0], "log-start-offset-checkpoint").unlink()
    start(node)
    assert "segments are missing" not in node.log()


@pytest.mark.parametrize("is_put_back", [False, True])
def test_a_sole_replica_reports_a_hole_until_its_segments_are_put_back_or_given_up(clusters, tmp_path, is_put_back):
    cluster = clusters(1, **SETTINGS)
    node = cluster.nodes[1]
    fill(cluster, "1", "cleanup.policy=compact,delete")
    assert node.stop() == 0
    first_left = int(segments(node)[2].stem)
    files = remove_segment(node, 1)

    for _ in range(2):
        node.kill()
        start(node)
        wait_for(lambda: "corrupt" in cluster.run("doctor").stdout, "doctor to report them")

    if is_put_back:
        assert node.stop() == 0
        for path, content in files.items():
            path.write_bytes(content)
        start(node)
    else:
        delete_before(cluster, tmp_path, first_left)
    wait_for(lambda: cluster.run("doctor").returncode == 0, "a healthy cluster")
    assert cluster.cairn("consume", "t", "--until-end").split() == VALUES[0 if is_put_back else first_left:]


def test_a_sole_replica_takes_its_first_segments_back_one_at_a_time(clusters):
    cluster = clusters(1, **SETTINGS)
    node = cluster.nodes[1]
    fill(cluster, "1")
    assert node.stop() == 0
    first, second = remove_segment(node, 0), remove_segment(node, 0)

    for files, offset in ({}, 6), (second, 3), (first, 0):
        for path, content in files.items():
            path.write_bytes(content)
        start(node)
        assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end").split() == VALUES[offset:]
        assert node.stop() == 0
