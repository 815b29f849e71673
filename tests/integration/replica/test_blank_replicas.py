"""A replica is known by its log directory: one that is missing, swapped or rolled back costs no record."""
import json
import pathlib
import re
import shutil
import signal
import time

import pytest
from support.blank_replicas import hide, put_back, start
from support.cluster import OneController, wait_for

EARLY, LATE = ["one", "two"], ["three", "four", "five"]


@pytest.fixture
def cluster_class():
    return OneController


def write(cluster, values, topic="t"):
    cluster.cairn("produce", topic, text="".join(value + "\n" for value in values))


def read(cluster, topic="t"):
    cluster.leader(topic)
    return cluster.cairn("consume", topic, "--until-end").split()


def replica_dir(node):
    found, = pathlib.Path(node.directory).glob("data*/t-0")
    return found


def findings(cluster):
    done = cluster.run("doctor", "-o", "json")
    assert done.returncode == 1, done.stdout
    return " ".join(row["finding"] for row in json.loads(done.stdout))


def assert_offline(cluster, cause):
    state = wait_for(lambda: re.search(cause, findings(cluster)) and cluster.partition("t"), "doctor to name the cause")
    assert (state["leader"], state["isr"]) == (-1, [])


def level(cluster):
    return int(re.search(r"cairn.version.*FinalizedVersionLevel: (\d+)", cluster.cairn("kafka-features", "describe"))[1])


@pytest.mark.parametrize("eligible", [0, 1])
@pytest.mark.parametrize("disks", [1, 2])
def test_volumes_that_miss_a_start_and_return_in_turn_keep_their_records(clusters, disks, eligible):
    cluster = clusters(disks=disks)
    if not eligible:
        cluster.cairn("kafka-features", "disable", "--feature", "eligible.leader.replicas.version")
    cluster.place("t", "1:2", "min.insync.replicas=1", "unclean.leader.election.enable=true")
    write(cluster, EARLY)
    cluster.wait_in_sync("t")
    nodes = cluster.nodes[1], cluster.nodes[2]
    volumes = [replica_dir(node).parent for node in nodes]

    for node in nodes:
        node.kill()
    for volume in volumes:
        hide(volume)
    start(*nodes)
    assert_offline(cluster, "the log directory .* is missing")

    for node, volume in zip(nodes, volumes, strict=True):
        assert node.stop() == 0
        put_back(volume)
        start(node)
    cluster.wait_in_sync("t")
    assert read(cluster) == EARLY


def test_a_removed_partition_directory_can_be_put_back(clusters):
    cluster = clusters(2)
    node = cluster.nodes[1]
    cluster.place("t", "1")
    write(cluster, EARLY)
    assert node.stop() == 0

    kept = replica_dir(node).rename(f"{node.directory}/kept")
    for _ in range(2):
        start(node)
        assert_offline(cluster, "their directories are missing")
        node.kill()

    kept.rename(f"{node.disks[0]}/t-0")
    start(node)
    assert read(cluster) == EARLY


@pytest.mark.parametrize("disks", [1, 2])
def test_a_replica_that_never_had_a_log_is_created_once_all_volumes_are_back(clusters, disks):
    cluster = clusters(2, disks=disks, broker_hang_timeout_ms=0, broker_session_timeout_ms=600000)
    node = cluster.nodes[1]
    node.signal(signal.SIGSTOP)
    cluster.place("t", "1")
    node.kill()

    hide(node.disks[-1])
    start(node)
    assert_offline(cluster, "is missing")

    assert node.stop() == 0
    put_back(node.disks[-1])
    start(node)
    write(cluster, EARLY)
    assert read(cluster) == EARLY


def test_a_log_whose_segment_files_are_removed_after_a_crash_stays_offline(clusters):
    cluster = clusters(2, replica_high_watermark_checkpoint_interval_ms=100, log_write_caching="true")
    node = cluster.nodes[1]
    cluster.place("t", "1")
    write(cluster, EARLY)
    checkpoint = pathlib.Path(node.disks[0], "replication-offset-checkpoint")
    wait_for(lambda: checkpoint.exists() and "t 0 2" in checkpoint.read_text(), "the high watermark's checkpoint")
    node.kill()

    segment, = replica_dir(node).glob("*.log")
    segment.unlink()
    for _ in range(2):
        node.kill()
        start(node)
        assert_offline(cluster, "corrupt")

    done = cluster.run("topic", "elect-leaders", "--unclean", "t")
    assert (done.returncode, done.stderr) == (0, "")
    write(cluster, LATE)
    assert read(cluster) == LATE


def test_a_former_log_without_segment_files_is_not_kept(clusters):
    cluster = clusters(replica_high_watermark_checkpoint_interval_ms=100)
    emptied, intact, controller = cluster.nodes.values()
    cluster.place("t", "1:2", "min.insync.replicas=2")
    write(cluster, EARLY)
    checkpoint = pathlib.Path(emptied.disks[0], "replication-offset-checkpoint")
    wait_for(lambda: checkpoint.exists() and "t 0 2" in checkpoint.read_text(), "the high watermark's checkpoint")
    for node in controller, emptied, intact:
        node.kill()

    for name in "*.log", "leader-epoch-checkpoint":
        for path in replica_dir(emptied).glob(name):
            path.unlink()
    cluster.start()
    cluster.wait_in_sync("t")
    assert read(cluster) == EARLY

    wait_for(lambda: "the former log of a replica" in emptied.log(), "the comparison")
    assert not list(pathlib.Path(emptied.disks[0]).glob("t-0.*-stray"))
    assert "set aside" not in cluster.run("doctor").stdout


def snapshot(node, is_running):
    if is_running:
        node.signal(signal.SIGSTOP)
    else:
        assert node.stop() == 0
    shutil.copytree(node.disks[0], f"{node.directory}/snapshot")
    if is_running:
        node.signal(signal.SIGCONT)
    else:
        start(node)


def roll_back(node):
    assert node.stop() == 0
    hide(node.disks[0])
    pathlib.Path(node.directory, "snapshot").rename(node.disks[0])
    start(node)


@pytest.fixture(params=[False, True], ids=["of_stopped", "of_running"])
def rolled_back(request, clusters):
    cluster = clusters(2)
    cluster.place("t", "1")
    write(cluster, EARLY)
    snapshot(cluster.nodes[1], request.param)
    write(cluster, LATE)
    roll_back(cluster.nodes[1])
    assert_offline(cluster, "is not the copy that the broker used last")
    return cluster


def test_the_true_volume_is_recognized_after_its_older_copy(rolled_back):
    node = rolled_back.nodes[1]
    assert node.stop() == 0
    put_back(node.disks[0])
    start(node)
    assert read(rolled_back) == EARLY + LATE


def stamp_records(cluster):
    segments = pathlib.Path(cluster.nodes[2].disks[0]).glob("__cluster_metadata-0/*.log")
    identity = re.search(r"directory.id=(\S+)", pathlib.Path(cluster.nodes[1].disks[0], "meta.properties").read_text())[1]
    return sum(segment.read_bytes().count(identity.encode() + b" ") for segment in segments)


def test_a_snapshot_from_seconds_before_a_crash_is_recognized(clusters):
    cluster = clusters(2, broker_heartbeat_interval_ms=200)
    node = cluster.nodes[1]
    cluster.place("t", "1")
    write(cluster, EARLY)
    snapshot(node, True)

    # The first two records may have stamps from before the snapshot.
    recorded, began = stamp_records(cluster), time.monotonic()
    wait_for(lambda: write(cluster, LATE) or stamp_records(cluster) >= recorded + 3, "the controller to record stamps")
    assert time.monotonic() - began < 15

    node.kill()
    hide(node.disks[0])
    pathlib.Path(node.directory, "snapshot").rename(node.disks[0])
    start(node)
    assert_offline(cluster, "is not the copy that the broker used last")
    assert "elect the best one: cairn topic elect-leaders --unclean" in cluster.run("doctor").stdout


def test_accepting_the_loss_says_what_is_lost(rolled_back):
    assert "name the topics" in rolled_back.cairn("topic", "elect-leaders", "--unclean", status=2)
    row, = rolled_back.ask("topic", "elect-leaders", "--unclean", "t", "--partition", 0)
    assert row == {"topic": "t", "partition": 0, "result": "Broker 1 leads. Any records from offset 2 on are lost."}

    write(rolled_back, ["new"])
    assert read(rolled_back) == [*EARLY, "new"]
    assert "nothing was elected" in rolled_back.run("topic", "elect-leaders", "--unclean", "--all").stderr

    rolled_back.nodes[1].kill()
    start(rolled_back.nodes[1])
    assert read(rolled_back) == [*EARLY, "new"]


def test_the_best_log_is_elected_although_it_is_blank_and_not_the_first(clusters):
    cluster = clusters()
    empty, older = cluster.nodes[1], cluster.nodes[2]
    cluster.place("t", "1:2", "min.insync.replicas=1")
    write(cluster, EARLY)
    snapshot(older, False)
    cluster.wait_in_sync("t")
    write(cluster, LATE)

    assert empty.stop() == 0
    roll_back(older)
    assert "another replica may have the records" in cluster.cairn("topic", "elect-leaders", "--unclean", "t", status=1)
    hide(empty.disks[0])
    start(empty)

    assert "Broker 2 leads" in cluster.cairn("topic", "elect-leaders", "--unclean", "t")
    cluster.wait_in_sync("t")
    assert read(cluster) == EARLY


def test_a_replica_that_was_moved_between_disks_is_known_in_its_new_one(clusters):
    cluster = clusters(2, disks=2)
    node = cluster.nodes[1]
    cluster.place("t", "1")
    write(cluster, EARLY)
    source = replica_dir(node).parent
    target, = set(node.disks) - {str(source)}

    plan = pathlib.Path(cluster.directory, "plan.json")
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1], "log_dirs": [target]}]}))
    cluster.cairn("kafka-reassign-partitions", "--execute", "--reassignment-json-file", plan)
    wait_for(lambda: not (source / "t-0").exists(), "the move")
    node.kill()

    shutil.rmtree(source)
    start(node)
    assert read(cluster) == EARLY


def test_the_level_stays_lowered_for_a_rollback_and_protects_again_once_raised(clusters):
    cluster = clusters(2)
    node = cluster.nodes[1]
    cluster.place("t", "1")
    write(cluster, EARLY)
    assert level(cluster) == 9

    cluster.cairn("kafka-features", "downgrade", "--feature", "cairn.version=7")
    for one in cluster.nodes.values():
        assert one.stop() == 0
        start(one)
    assert level(cluster) == 7

    cluster.cairn("kafka-features", "upgrade", "--feature", "cairn.version=8")
    write(cluster, LATE)
    assert node.stop() == 0
    hide(node.disks[0])
    start(node)
    assert_offline(cluster, "is missing")

    assert node.stop() == 0
    put_back(node.disks[0])
    start(node)
    assert read(cluster) == EARLY + LATE
