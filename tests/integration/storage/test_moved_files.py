"""Files of a stopped node can be moved between its disks: a partition's directory, and the metadata log."""
import json
import pathlib
import shutil
import subprocess

import pytest
from support.blank_replicas import start
from support.cluster import CAIRN, GUARD_S, wait_for

EARLY, LATE = ["one", "two", "three"], ["four", "five"]
METADATA = "__cluster_metadata-0"


def write(cluster, values):
    cluster.cairn("produce", "t", text="".join(value + "\n" for value in values))


def read(cluster):
    cluster.leader("t")
    return cluster.cairn("consume", "t", "--until-end").split()


def with_topic(clusters, nodes, disks=2):
    cluster = clusters(nodes, disks=disks, num_io_threads=8)
    cluster.create("t")
    write(cluster, EARLY)
    cluster.wait_in_sync("t")
    return cluster


def stop(cluster):
    for node in cluster.nodes.values():
        assert node.stop() == 0


def restart(cluster):
    for node in cluster.nodes.values():
        node.start()
    cluster.wait_ready()


def assert_healthy(cluster, values):
    assert read(cluster) == values
    cluster.wait_in_sync("t")
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to pass")


def home_of(node):
    found, = (pathlib.Path(disk, "t-0") for disk in node.disks if pathlib.Path(disk, "t-0").exists())
    return found


def other_disk(node):
    return pathlib.Path(next(disk for disk in node.disks if disk != str(home_of(node).parent)))


def add_disk(node):
    disk = pathlib.Path(node.directory, "added")
    disk.mkdir()
    node.disks.append(str(disk))
    return disk


def move(node):
    shutil.move(home_of(node), other_disk(node))


def copy(node):
    shutil.copytree(home_of(node), other_disk(node) / "t-0")


def move_to_new_disk(node):
    shutil.move(home_of(node), add_disk(node))


def retire_disk(node):
    old, new = home_of(node).parent, other_disk(node)
    for directory in old.glob("*-[0-9]*"):
        shutil.move(directory, new)
    node.disks = [str(new)]


@pytest.mark.parametrize("change", [move, copy, move_to_new_disk, retire_disk])
@pytest.mark.parametrize("nodes", [1, 3])
def test_a_partition_serves_from_another_log_directory(clusters, nodes, change):
    cluster = with_topic(clusters, nodes)
    stop(cluster)
    for node in cluster.nodes.values():
        change(node)
    restart(cluster)
    assert_healthy(cluster, EARLY)

    write(cluster, LATE)
    for node in cluster.nodes.values():
        node.kill()
    restart(cluster)
    assert read(cluster) == EARLY + LATE


def in_two_directories(clusters):
    """A stopped node whose topic has a segment for each of its records."""
    cluster = clusters(1, disks=2, num_io_threads=8)
    cluster.create("t", segment_ms=1)
    for number, value in enumerate(EARLY):
        cluster.cairn("produce", "t", "--timestamp", f"+{number + 1}s", text=value + "\n")
    stop(cluster)

    node = cluster.nodes[1]
    source, target = home_of(node), other_disk(node) / "t-0"
    copy(node)
    assert len(list(target.glob("*.log"))) == len(EARLY)
    return cluster, {"source": source, "target": target}


@pytest.mark.parametrize("missing", [["*0.log"], ["*1.log"], ["*2.log"], ["*1.*"], ["*0.*", "segments-*", "leader-epoch*"]], ids=str)
@pytest.mark.parametrize("side", ["source", "target"])
def test_after_an_interrupted_move_the_whole_copy_serves(clusters, side, missing):
    cluster, copies = in_two_directories(clusters)
    for path in {path for pattern in missing for path in copies[side].glob(pattern)}:
        path.unlink()

    restart(cluster)
    write(cluster, LATE)
    assert read(cluster) == EARLY + LATE


def test_of_two_incomplete_copies_none_is_deleted(clusters):
    cluster, copies = in_two_directories(clusters)
    for offset, directory in enumerate(copies.values()):
        (directory / f"{offset:020}.log").unlink()

    restart(cluster)
    assert "lost" in subprocess.check_output([CAIRN, "set-aside", "list", *cluster.nodes[1].disks], text=True)


def test_a_copy_that_was_made_by_hand_is_not_deleted(clusters):
    cluster, _ = in_two_directories(clusters)
    restart(cluster)

    stray, = (path for disk in cluster.nodes[1].disks for path in pathlib.Path(disk).glob("t-0.*"))
    assert stray.name.endswith("-stray") and len(list(stray.glob("*.log"))) == len(EARLY)
    assert_healthy(cluster, EARLY)


def test_a_partition_can_be_moved_after_a_crash(clusters):
    cluster = with_topic(clusters, 1)
    cluster.nodes[1].kill()
    move(cluster.nodes[1])
    restart(cluster)
    assert read(cluster) == EARLY


def delete_before(cluster, tmp_path, offset):
    plan = tmp_path / "delete.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": offset}]}))
    cluster.cairn("kafka-delete-records", "--offset-json-file", plan)


def crash(cluster):
    for node in cluster.nodes.values():
        node.kill()


def markers(node):
    return [int(path.stem) for path in home_of(node).glob("*.start")]


def test_deleted_records_stay_deleted_in_the_other_directory(clusters, tmp_path):
    cluster = with_topic(clusters, 1)
    delete_before(cluster, tmp_path, 2)

    for _ in range(2):
        stop(cluster)
        move(cluster.nodes[1])
        restart(cluster)
        assert read(cluster) == EARLY[2:]


@pytest.mark.parametrize("nodes, end, change", [(1, crash, move), (3, crash, move), (1, crash, move_to_new_disk),
                                                (1, stop, retire_disk), (3, stop, retire_disk)])
def test_deleted_records_stay_deleted_without_the_old_checkpoint(clusters, tmp_path, nodes, end, change):
    cluster = with_topic(clusters, nodes)
    for offset in (1, 2):
        delete_before(cluster, tmp_path, offset)

    end(cluster)
    for node in cluster.nodes.values():
        assert markers(node) == [2]
        change(node)
    restart(cluster)
    assert read(cluster) == EARLY[2:]


@pytest.mark.parametrize("disks", [1, 2])
def test_deleted_records_stay_deleted_when_no_directory_knows_the_log(clusters, tmp_path, disks):
    cluster = with_topic(clusters, 1, disks=disks)
    node = cluster.nodes[1]
    delete_before(cluster, tmp_path, 2)
    crash(cluster)

    new = pathlib.Path(node.directory, "new")
    new.mkdir()
    for disk in node.disks:
        for directory in pathlib.Path(disk).glob("*-[0-9]*"):
            shutil.move(directory, new)
    node.disks = [str(new)]

    assert_offline(cluster)
    cluster.accept_loss("t")
    assert read(cluster) == EARLY[2:]


@pytest.mark.parametrize("deleted", [0, 1])
@pytest.mark.parametrize("end, change", [(stop, move), (crash, move), (stop, retire_disk)])
def test_the_checkpoint_of_an_earlier_topic_deletes_no_records(clusters, tmp_path, end, change, deleted):
    cluster = with_topic(clusters, 1)
    node = cluster.nodes[1]
    delete_before(cluster, tmp_path, 3)
    stop(cluster)
    outdated = {path.name: path.read_bytes() for path in home_of(node).parent.glob("*-offset-checkpoint")}

    restart(cluster)
    cluster.cairn("topic", "delete", "t")
    cluster.create("t")
    write(cluster, LATE)
    delete_before(cluster, tmp_path, deleted)
    end(cluster)

    for name, content in outdated.items():
        (other_disk(node) / name).write_bytes(content)
    change(node)
    if change is retire_disk:  # The outdated directory does not know where the log should end.
        assert_offline(cluster)
        cluster.accept_loss("t")
    else:
        restart(cluster)
    assert read(cluster) == LATE[deleted:]


@pytest.mark.parametrize("left", [None, 1, 3])
def test_a_start_corrects_the_marker_that_an_earlier_release_has_left(clusters, tmp_path, left):
    cluster = with_topic(clusters, 1)
    node = cluster.nodes[1]
    delete_before(cluster, tmp_path, 2)
    stop(cluster)

    (home_of(node) / f"{2:020}.start").unlink()
    if left:
        (home_of(node) / f"{left:020}.start").touch()
    restart(cluster)
    assert read(cluster) == EARLY[2:]
    wait_for(lambda: markers(node) == [2], "the marker")


def with_older_copy(clusters, tmp_path):
    """Stopped, with the partition's directory as `true` and an earlier copy of it as `old` in tmp_path."""
    cluster = with_topic(clusters, 1)
    node = cluster.nodes[1]
    stop(cluster)
    shutil.copytree(home_of(node), tmp_path / "old")
    restart(cluster)
    write(cluster, LATE)
    stop(cluster)

    home, other = home_of(node), other_disk(node)
    shutil.move(home, tmp_path / "true")
    return cluster, home, other


def assert_offline(cluster):
    start(cluster.nodes[1])
    wait_for(lambda: cluster.run("topic", "describe", "t").returncode == 0, "the metadata")
    assert cluster.run("doctor").returncode == 1
    assert cluster.partition("t")["leader"] == -1


def test_an_older_copy_in_the_other_directory_does_not_lead(clusters, tmp_path):
    cluster, home, other = with_older_copy(clusters, tmp_path)
    shutil.move(tmp_path / "old", other / "t-0")
    for _ in range(2):
        assert_offline(cluster)
        stop(cluster)

    shutil.rmtree(other / "t-0")
    shutil.move(tmp_path / "true", home)
    restart(cluster)
    assert read(cluster) == EARLY + LATE


@pytest.mark.parametrize("is_retired", [False, True])
def test_an_older_copy_leads_only_when_the_loss_is_accepted(clusters, tmp_path, is_retired):
    cluster, home, other = with_older_copy(clusters, tmp_path)
    shutil.move(tmp_path / "old", other / "t-0")
    if is_retired:
        for directory in home.parent.glob("*-[0-9]*"):
            shutil.move(directory, other)
        cluster.nodes[1].disks = [str(other)]

    assert_offline(cluster)
    cluster.accept_loss("t")
    assert read(cluster) == EARLY


def test_a_moved_partition_is_preferred_to_an_older_copy_in_its_place(clusters, tmp_path):
    cluster, home, _ = with_older_copy(clusters, tmp_path)
    shutil.move(tmp_path / "old", home)
    shutil.move(tmp_path / "true", add_disk(cluster.nodes[1]) / "t-0")
    restart(cluster)
    assert read(cluster) == EARLY + LATE


def voters(cluster):
    return sorted(row["node"] for row in cluster.quorum() if row["role"] != "observer")


@pytest.mark.parametrize("target", ["empty", "with meta.properties", "second log directory"])
@pytest.mark.parametrize("nodes", [1, 3])
def test_the_voters_keep_their_votes_when_the_metadata_moves_and_returns(clusters, nodes, target):
    cluster = with_topic(clusters, nodes)
    places = {node: pathlib.Path(node.disks[1] if target == "second log directory" else f"{node.directory}/metadata")
              for node in cluster.nodes.values()}
    stop(cluster)
    for node, place in places.items():
        place.mkdir(exist_ok=True)
        shutil.move(f"{node.disks[0]}/{METADATA}", place)
        if target == "with meta.properties":
            shutil.copy(f"{node.disks[0]}/meta.properties", place)

    for _ in range(2):
        for node, place in places.items():
            node.start(metadata_log_dir=place)
        cluster.wait_ready()
        assert_healthy(cluster, EARLY)
        assert voters(cluster) == list(cluster.nodes)
        stop(cluster)

    for node, place in places.items():
        shutil.move(place / METADATA, node.disks[0])
    restart(cluster)
    assert_healthy(cluster, EARLY)
    assert voters(cluster) == list(cluster.nodes)


@pytest.mark.parametrize("is_copied", [False, True])
def test_a_voter_does_not_start_while_its_metadata_is_still_in_a_log_directory(clusters, is_copied):
    cluster = with_topic(clusters, 1, disks=1)
    node = cluster.nodes[1]
    old, place = pathlib.Path(node.disks[0], METADATA), pathlib.Path(node.directory, "metadata")
    stop(cluster)
    if is_copied:
        shutil.copytree(old, place / METADATA)

    assert node.start(metadata_log_dir=place).process.wait(GUARD_S) == 1
    assert ("the metadata log is in both" if is_copied else f"or set metadata.log.dir={node.disks[0]}") in node.log()

    if is_copied:
        shutil.rmtree(old)
    else:
        shutil.move(old, place)
        assert node.start().process.wait(GUARD_S) == 1
        assert "If you have moved it, set metadata.log.dir" in node.log()
    node.start(metadata_log_dir=place)
    cluster.wait_ready()
    assert_healthy(cluster, EARLY)
