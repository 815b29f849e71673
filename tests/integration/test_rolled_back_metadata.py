"""A controller's volume is rolled back, and the quorum has lost committed metadata."""
import pathlib
import shutil

import pytest

from cluster import GUARD_S, PATIENT, OneController, wait_for
from test_blank_replicas import hide, put_back

SETTINGS = {"num_io_threads": 3, **PATIENT}
DIVERGES = "log diverges from metadata that this node has already committed"


def copy_stopped(node, path):
    assert node.stop() == 0
    shutil.copytree(path, f"{path}.copy")


def roll_back(path):
    hide(path)
    pathlib.Path(f"{path}.copy").rename(path)


def assert_exits(node):
    said = node.log().count(DIVERGES)
    assert node.start().process.wait(GUARD_S) != 0
    assert node.log().count(DIVERGES) == said + 1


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
    for node in rolled, behind:
        node.start()
    wait_for(rolled.answers, "a quorum without the newer metadata")
    assert_exits(witness)
    wait_for(lambda: "node 2 has committed metadata that the quorum lacks" in cluster.run("doctor").stdout, "the finding")

    for node in rolled, behind:
        node.kill()
    put_back(rolled.disks[0])
    for node in rolled, witness:
        node.start()
    wait_for(lambda: rolled.answers() and witness.answers(), "a quorum with the newer metadata")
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
    node.start()
    wait_for(lambda: "a log directory is newer than the metadata" in node.log(), "the rejection")
    assert not node.answers()

    node.kill()
    put_back(metadata)
    cluster.start()
    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end") == "one\n"
