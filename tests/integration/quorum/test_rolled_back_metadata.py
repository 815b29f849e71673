"""A controller's volume is rolled back, and the quorum has lost committed metadata."""
import pathlib
import shutil
import signal

import pytest

from support.blank_replicas import hide, put_back
from support.cluster import GUARD_S, PATIENT, OneController, wait_for

SETTINGS = {"num_io_threads": 3, **PATIENT}
UNVERIFIED_VOTE = {"controller_quorum_unverified_vote_enable": "true"}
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
    default_copy(rolled).unlink()  # The whole machine has gone back.
    rolled.start(**UNVERIFIED_VOTE)
    behind.start()
    wait_for(rolled.answers, "a quorum without the newer metadata")
    assert_exits(witness)
    wait_for(lambda: "node 2 has committed metadata that the quorum lacks" in cluster.run("doctor").stdout, "the finding")

    for node in rolled, behind:
        node.kill()
    put_back(rolled.disks[0])
    default_copy(rolled).unlink()
    rolled.start(**UNVERIFIED_VOTE)
    witness.start()
    wait_for(lambda: rolled.answers() and witness.answers(), "a quorum with the newer metadata")
    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end") == "one\n"


def wait_for_copy(metadata, path):
    original = pathlib.Path(metadata, "__cluster_metadata-0/committed-batch")
    wait_for(lambda: path.exists() and path.read_text().splitlines()[:1] == original.read_text().splitlines(), "the copy of committed-batch")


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


def start_unmarked(*nodes):
    for node in nodes:
        node.start()


def default_copy(node):
    return wait_for(lambda: list(pathlib.Path(node.cluster.directory).glob(f"state/cairn/node-{node.id}-*")), "the default copy")[0]


@pytest.mark.parametrize("start, copy_of", [(start_marked, copy_beside_marker), (start_unmarked, default_copy)], ids=["marker", "default"])
def test_a_rolled_back_voter_forms_no_quorum_with_a_lagging_one(clusters, start, copy_of):
    cluster = clusters(start=False, **SETTINGS)
    rolled, current, behind = cluster.nodes.values()
    start(rolled, current, behind)
    cluster.wait_ready()
    copy_running(rolled, rolled.disks[0])
    assert behind.stop() == 0
    cluster.place("t", "2:1")
    cluster.cairn("produce", "t", text="one\n")
    wait_for_copy(rolled.disks[0], copy_of(rolled))
    current.kill()
    rolled.kill()

    roll_back(rolled.disks[0])
    start(rolled, behind)
    wait_for(lambda: "this controller's metadata log is an older copy" in rolled.log(), "the reason for the wait")
    assert not rolled.answers() and not behind.answers()

    start(current)
    cluster.wait_ready()
    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end") == "one\n"


@pytest.mark.parametrize("start, copy_of, is_kept", [(start_marked, copy_beside_marker, True), (start_unmarked, default_copy, False)],
                         ids=["restored_machine", "new_container"])
def test_a_voter_without_a_current_copy_waits_for_both_others(clusters, start, copy_of, is_kept):
    cluster = clusters(start=False, **SETTINGS)
    rolled, current, behind = cluster.nodes.values()
    start(rolled, current, behind)
    cluster.wait_ready()
    wait_for_copy(rolled.disks[0], copy_of(rolled))
    path = copy_of(rolled)
    old = path.read_bytes()
    copy_running(rolled, rolled.disks[0])
    assert behind.stop() == 0
    cluster.place("t", "2:1")
    cluster.cairn("produce", "t", text="one\n")
    current.kill()
    rolled.kill()

    roll_back(rolled.disks[0])
    path.rename(path.with_name("newer"))
    if is_kept:
        path.write_bytes(old)
    start(behind)
    for starts in 1, 2:
        start(rolled)
        wait_for(lambda count=starts: rolled.log().count("waits to compare its log") >= count, "the reason for the wait")
        assert not rolled.answers() and not behind.answers()
        rolled.kill()

    start(rolled, current)
    cluster.wait_ready()
    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end") == "one\n"


def test_an_unverified_voter_compares_its_log_with_a_voter_that_was_replaced_since(clusters):
    cluster = clusters(controller_quorum_auto_join_enable="true", **SETTINGS)
    replaced, rolled, behind = cluster.nodes.values()
    path = default_copy(rolled)
    copy_running(rolled, rolled.disks[0])
    replaced.kill()
    hide(replaced.disks[0])
    replaced.start()
    wait_for(lambda: cluster.run("doctor").returncode == 0 and replaced.answers(), "the replacement")
    assert behind.stop() == 0
    cluster.place("t", "1:2")
    cluster.cairn("produce", "t", text="one\n")
    rolled.kill()
    replaced.kill()

    roll_back(rolled.disks[0])
    path.unlink()
    cluster.start()
    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end") == "one\n"


def test_unverified_voters_do_not_wait_for_one_with_an_empty_disk(clusters):
    cluster = clusters(**SETTINGS)
    nodes = list(cluster.nodes.values())
    cluster.create("t")
    for node in nodes:
        path = default_copy(node)
        node.kill()
        path.unlink()

    hide(nodes[2].disks[0])
    start_unmarked(*nodes)
    wait_for(lambda: nodes[0].answers() and nodes[1].answers(), "a quorum of two")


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


@pytest.mark.parametrize("new_machines", [0, 1, 2])
def test_all_voters_are_restored_without_touching_their_default_copies(clusters, new_machines):
    cluster = clusters(**SETTINGS)
    nodes = list(cluster.nodes.values())
    for node in nodes:
        copy_stopped(node, node.disks[0])
    cluster.start()
    cluster.create("later", partitions=50)
    cluster.create("last")
    for node in nodes:
        wait_for_copy(node.disks[0], default_copy(node))
    for node in nodes:
        node.kill()
        roll_back(node.disks[0])
    for node in nodes[:new_machines]:
        default_copy(node).unlink()

    cluster.start()
    assert "later" not in cluster.cairn("topic", "list") and "lacks committed records" in nodes[-1].log()

    # The copies have gone back too, so a majority is enough for the next start.
    cluster.create("restored")
    for node in nodes:
        wait_for_copy(node.disks[0], default_copy(node))
    for node in nodes:
        node.kill()
    start_unmarked(*nodes[1:])
    wait_for(nodes[-1].answers, "a quorum of two")


@pytest.mark.parametrize("count", [1, 3])
def test_doctor_fails_after_a_rollback_of_all_nodes_until_it_is_confirmed(clusters, count):
    cluster = clusters(count, **SETTINGS)
    nodes = list(cluster.nodes.values())
    for node in nodes:
        copy_stopped(node, node.disks[0])
    cluster.start()
    cluster.create("later", partitions=50, replicas=count)
    assert "older copy" not in cluster.run("doctor").stdout
    for node in nodes:
        assert node.stop() == 0
        roll_back(node.disks[0])

    cluster.start()
    wait_for(lambda: "older copy of its metadata" in cluster.run("doctor").stdout, "doctor to name the rollback")
    assert cluster.run("doctor").returncode == 1
    cluster.cairn("cluster", "confirm-recovery")

    for node in nodes:
        assert node.stop() == 0
    cluster.start()
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to pass")


def test_a_voter_without_a_place_for_the_default_copy_says_so(clusters):
    cluster = clusters(environment={"XDG_STATE_HOME": "/dev/null"}, **SETTINGS)
    cluster.create("t")
    wait_for(lambda: "would not notice a rollback" in cluster.nodes[1].log(), "the warning")
