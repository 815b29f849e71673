"""A controller's volume is rolled back, and the quorum has lost committed metadata."""
import pathlib
import shutil
import signal

import pytest

from support.bad_disk import break_disk, failing_disks, mend_disk
from support.blank_replicas import hide, put_back
from support.cluster import GUARD_S, PATIENT, OneController, wait_for

SETTINGS = {"num_io_threads": 3, **PATIENT}
DIVERGES = "log diverges from metadata that this node has already committed"


def copy_stopped(node, path):
    assert node.stop() == 0
    shutil.copytree(path, f"{path}.copy")


def copy_running(node, path):
    node.signal(signal.SIGSTOP)
    shutil.copytree(path, f"{path}.copy")
    node.signal(signal.SIGCONT)


def roll_back(path):
    hide(path)
    pathlib.Path(f"{path}.copy").rename(path)


def assert_exits(node, reason=DIVERGES):
    said = node.log().count(reason)
    assert node.start().process.wait(GUARD_S) != 0
    assert node.log().count(reason) == said + 1


@pytest.mark.parametrize("cluster_class", [OneController])
@pytest.mark.parametrize("changes", [0, 40], ids=["shorter_log", "longer_log"])
def test_a_broker_does_not_follow_a_controller_that_was_rolled_back(clusters, changes):
    cluster = clusters(2, **SETTINGS)
    broker, controller = cluster.nodes.values()
    copy_stopped(controller, controller.disks[0])
    controller.start()
    cluster.wait_ready()
    cluster.place("t", "1")
    cluster.cairn("produce", "t", text="one\n")
    broker.kill()

    assert controller.stop() == 0
    roll_back(controller.disks[0])
    controller.start()
    wait_for(controller.answers, "the controller")
    for number in range(changes):
        cluster.cairn("config", "set", f"log.segment.bytes={2000000 + number}", "--all-brokers")
    assert_exits(broker)
    assert_exits(broker)
    done = cluster.run("doctor")
    assert done.returncode == 1 and "node 1 has committed metadata that the quorum lacks" in done.stdout

    controller.kill()
    put_back(controller.disks[0])
    cluster.start()
    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end") == "one\n"


def test_a_voter_does_not_truncate_committed_metadata_after_a_crash(clusters):
    cluster = clusters(**SETTINGS)
    rolled, witness, behind = cluster.nodes.values()
    copy_stopped(rolled, rolled.disks[0])
    rolled.start()
    cluster.wait_ready()
    assert behind.stop() == 0
    cluster.place("t", "2:1")
    cluster.cairn("produce", "t", text="one\n")
    witness.kill()
    rolled.kill()

    roll_back(rolled.disks[0])
    rolled.start()  # It has no file outside its volume, so this looks like a reboot.
    behind.start()
    wait_for(rolled.answers, "a quorum without the newer metadata")
    assert_exits(witness)
    wait_for(lambda: "node 2 has committed metadata that the quorum lacks" in cluster.run("doctor").stdout, "the finding")

    for node in rolled, behind:
        node.kill()
    put_back(rolled.disks[0])
    rolled.start()
    witness.start()
    wait_for(lambda: rolled.answers() and witness.answers(), "a quorum with the newer metadata")
    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end") == "one\n"


def wait_for_copy(metadata, path):
    original = pathlib.Path(metadata, "__cluster_metadata-0/committed-batch")
    wait_for(lambda: path.exists() and path.read_text() == original.read_text(), "the copy of committed-batch")


@pytest.mark.parametrize("is_running", [False, True], ids=["of_stopped", "of_running"])
def test_an_only_voter_does_not_start_with_metadata_that_is_older_than_its_log_directory(clusters, tmp_path, is_running):
    metadata = tmp_path / "metadata"
    cluster = clusters(1, metadata_log_dir=metadata, **SETTINGS)
    node = cluster.nodes[1]
    if is_running:
        copy_running(node, metadata)
    else:
        copy_stopped(node, metadata)
        cluster.start()
    cluster.create("t")
    cluster.cairn("produce", "t", text="one\n")
    wait_for_copy(metadata, pathlib.Path(node.disks[0], "committed-batch"))

    node.kill()
    roll_back(metadata)
    assert_exits(node, "the metadata log is an older copy")

    put_back(metadata)
    cluster.start()
    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end") == "one\n"


def test_a_log_directory_that_is_newer_than_the_metadata_is_left_alone(clusters, tmp_path):
    metadata = tmp_path / "metadata"
    cluster = clusters(1, metadata_log_dir=metadata, **SETTINGS)
    node = cluster.nodes[1]
    copy_stopped(node, metadata)
    cluster.start()
    cluster.create("t")
    cluster.cairn("produce", "t", text="one\n")

    assert node.stop() == 0
    roll_back(metadata)
    pathlib.Path(node.disks[0], "committed-batch").unlink()
    node.start()
    wait_for(lambda: "a log directory is newer than the metadata" in node.log(), "the rejection")
    assert not node.answers()

    node.kill()
    put_back(metadata)
    cluster.start()
    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end") == "one\n"


def start_marked(*nodes):
    for node in nodes:
        node.start(controller_quorum_formation_marker_file=f"{node.directory}/marker")


def copy_beside_marker(node):
    return pathlib.Path(node.directory, "marker.committed-batch")


@pytest.mark.parametrize("more", ["", f"{0:020} {0:010} {0:010}\n"], ids=["one_line", "two_lines_as_of_1_2_0"])
def test_a_rolled_back_voter_forms_no_quorum_with_a_lagging_one(clusters, more):
    cluster = clusters(start=False, **SETTINGS)
    rolled, current, behind = cluster.nodes.values()
    start_marked(rolled, current, behind)
    cluster.wait_ready()
    copy_running(rolled, rolled.disks[0])
    assert behind.stop() == 0
    cluster.place("t", "2:1")
    cluster.cairn("produce", "t", text="one\n")
    wait_for_copy(rolled.disks[0], copy_beside_marker(rolled))
    current.kill()
    rolled.kill()

    roll_back(rolled.disks[0])
    copy_beside_marker(rolled).write_text(copy_beside_marker(rolled).read_text() + more)
    start_marked(rolled, behind)
    wait_for(lambda: "this controller's metadata log is an older copy" in rolled.log(), "the reason for the wait")
    assert not rolled.answers() and not behind.answers()

    start_marked(current)
    cluster.wait_ready()
    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end") == "one\n"


def test_a_copy_names_no_batch_that_a_power_failure_could_take(clusters, tmp_path):
    cluster = clusters(start=False, environment=failing_disks(tmp_path), **SETTINGS)
    start_marked(*cluster.nodes.values())
    cluster.wait_ready()
    leader = cluster.controller()
    applied = pathlib.Path(leader.disks[0], "__cluster_metadata-0/committed-batch")

    def offset_in(path):
        return int(path.read_text().split()[0])

    # The two followers commit without the leader's flush. Only the first change can be in one that has begun.
    break_disk(leader.disks[0], "hang")
    offsets = []
    for number in range(3):
        cluster.cairn("config", "set", f"log.segment.bytes={2000000 + number}", "--all-brokers")
        offsets.append(offset_in(applied))
    assert offset_in(copy_beside_marker(leader)) < offsets[1] < offsets[2]

    mend_disk(leader.disks[0])
    wait_for_copy(leader.disks[0], copy_beside_marker(leader))


def test_a_whole_volume_is_restored_only_after_the_file_beside_the_marker_is_deleted(clusters):
    cluster = clusters(1, start=False, **SETTINGS)
    node = cluster.nodes[1]
    start_marked(node)
    cluster.wait_ready()
    copy_stopped(node, node.disks[0])
    start_marked(node)
    cluster.wait_ready()
    cluster.create("later")
    assert node.stop() == 0

    roll_back(node.disks[0])
    start_marked(node)
    assert node.process.wait(GUARD_S) != 0 and f"{copy_beside_marker(node)} shows that" in node.log()

    copy_beside_marker(node).unlink()
    start_marked(node)
    cluster.wait_ready()
    assert "later" not in cluster.cairn("topic", "list")
