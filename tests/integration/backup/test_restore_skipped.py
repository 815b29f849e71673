"""A broker that starts without the `cairn restore` that it needs costs no record."""
import json
import pathlib
import re
import shutil

import pytest
from support.backup_tools import backup_settings, holding, lose_and_restore, segments_in, wait_for_backup
from support.bad_clock import SkewedCluster
from support.cluster import GUARD_S, OneController, wait_for
from support.restoring import lose, refusal, restore, run, values_of, wait_for_cut, write
from support.tiered_tools import wait_claims
from support.validation_tools import ask, avro, register, start_registry

VALUES, HOUR_S = ["one", "two"], 3600
REJECTED, SERVING = "its directories were not restored", "The broker has been unfenced"


def lost_cluster(clusters, store, assignment, *config, nodes=3, **settings):
    cluster = clusters(nodes, **backup_settings(store, **settings))
    cluster.place("events", assignment, "min.insync.replicas=1", *config)
    write(cluster, "events", VALUES)
    wait_for_backup(cluster)
    lose(cluster)
    return cluster


def start(node):
    """With an empty log file."""
    pathlib.Path(node.directory, "log").unlink()
    return node.start()


def outcome(node):
    return wait_for(lambda: re.search(f"{REJECTED}|{SERVING}", node.log()), "the controller's response")[0]


def start_restored(cluster, *ids):
    """Returns the generation."""
    generation, = {restore(cluster.nodes[node_id])["generation"] for node_id in ids}
    for node in [start(cluster.nodes[node_id]) for node_id in ids]:
        assert outcome(node) == SERVING
    return generation


def empty(node):
    assert node.stop() == 0
    for disk in node.disks:
        shutil.rmtree(disk)


@pytest.mark.parametrize("disks", [1, 2])
def test_the_only_replica_has_to_be_restored(clusters, tmp_path, disks):
    cluster = lost_cluster(clusters, tmp_path, "3", disks=disks)
    skipped = cluster.nodes[3]
    generation = start_restored(cluster, 1, 2)

    assert outcome(start(skipped)) == REJECTED
    assert "broker=3 topic=events partition=0" in cluster.nodes[1].log() + cluster.nodes[2].log()
    assert cluster.partition("events")["leader"] == -1 and cluster.run("doctor").returncode == 1

    empty(skipped)
    assert restore(skipped)["generation"] == generation
    assert outcome(start(skipped)) == SERVING
    assert values_of(cluster, "events") == VALUES


def test_deleting_the_topic_lets_the_broker_register(clusters, tmp_path):
    cluster = lost_cluster(clusters, tmp_path, "3")
    start_restored(cluster, 1, 2)
    assert outcome(start(cluster.nodes[3])) == REJECTED

    cluster.cairn("topic", "delete", "events", "--permanent")
    wait_for(lambda: SERVING in cluster.nodes[3].log(), "the broker to serve")


def test_with_other_replicas_the_broker_copies_theirs(clusters, tmp_path):
    cluster = clusters(**backup_settings(tmp_path))
    cluster.place("events", "3:1", "min.insync.replicas=1")
    cluster.place("scratch", "3", "remote.backup.enable=false")
    write(cluster, "events", VALUES)
    wait_for_backup(cluster)
    lose(cluster)

    start_restored(cluster, 1, 2)
    assert outcome(start(cluster.nodes[3])) == SERVING
    cluster.wait_in_sync("events")
    assert values_of(cluster, "events") == VALUES


@pytest.mark.parametrize("unclean", ["false", "true"])
def test_an_empty_replica_waits_for_the_last_one(clusters, tmp_path, unclean):
    cluster = lost_cluster(clusters, tmp_path, "4:5", f"unclean.leader.election.enable={unclean}", nodes=5)
    start_restored(cluster, 1, 2, 3)

    assert outcome(start(cluster.nodes[4])) == SERVING
    assert outcome(start(cluster.nodes[5])) == REJECTED

    empty(cluster.nodes[5])
    start_restored(cluster, 5)
    cluster.wait_in_sync("events")
    assert values_of(cluster, "events") == VALUES


def test_a_restored_broker_that_crashed_before_it_registered_is_accepted(clusters, tmp_path):
    cluster = lost_cluster(clusters, tmp_path, "3")
    early = cluster.nodes[3]
    restore(early)
    start(early)
    wait_for(lambda: "subsystem=raft" in early.log(), "the node to look for its quorum")
    early.kill()

    start_restored(cluster, 1, 2)
    assert outcome(start(early)) == SERVING
    assert values_of(cluster, "events") == VALUES


def test_directories_that_were_lost_before_their_first_start_can_be_restored_again(clusters, tmp_path):
    cluster = lost_cluster(clusters, tmp_path, "3")
    unlucky = cluster.nodes[3]
    generation = restore(unlucky)["generation"]
    shutil.rmtree(unlucky.disks[0])
    start_restored(cluster, 1, 2)

    used = wait_for(lambda: re.search(r"delete the object (\S+)", refusal(unlucky)), "a checkpoint")[1]
    (tmp_path / used).unlink()
    assert start_restored(cluster, 3) == generation
    assert values_of(cluster, "events") == VALUES

    wait_for_backup(cluster, "--from", generation)
    empty(unlucky)
    assert "start it with empty directories and no restore" in refusal(unlucky)


@pytest.mark.parametrize("cluster_class", [SkewedCluster])
def test_a_running_cluster_keeps_its_plan_for_a_late_broker(clusters, tmp_path):
    cluster = lost_cluster(clusters, tmp_path, "3")
    late = cluster.nodes[3]
    generation = start_restored(cluster, 1, 2)

    cluster.turn_all(2 * HOUR_S)
    wait_for(lambda: json.loads(run(late, "--dry-run", "-o", "json").stdout)[0]["generation"] != generation, "an outdated plan")
    assert start_restored(cluster, 3) == generation
    assert values_of(cluster, "events") == VALUES


def test_the_source_keeps_its_objects_for_a_late_broker(clusters, tmp_path):
    cluster = lost_cluster(clusters, tmp_path, "1:3")
    inherited = set(segments_in(tmp_path))
    start_restored(cluster, 1, 2)

    cluster.cairn("config", "set", "remote.log.storage.delete.restored.enable=true", "--all-brokers")
    wait_claims(tmp_path, 32)  # Longer than the source's lease and the delete delay together.
    assert inherited <= set(segments_in(tmp_path))

    start_restored(cluster, 3)
    wait_for(lambda: not inherited & set(segments_in(tmp_path)), "the source's objects to go")
    assert values_of(cluster, "events") == VALUES


def test_a_disk_from_before_the_restore_is_rejected_and_keeps_its_logs(clusters, tmp_path):
    """It is not the disk with the metadata log, by which the node might notice it itself."""
    cluster = clusters(disks=2, **backup_settings(tmp_path))
    survivor = cluster.nodes[3]
    for topic in "events", "others":
        cluster.create(topic)
        write(cluster, topic, VALUES)
        cluster.wait_in_sync(topic)
    wait_for_backup(cluster)
    survivor.kill()
    kept = pathlib.Path(shutil.copytree(survivor.disks[1], survivor.directory + "/kept"))
    lose(cluster)
    start_restored(cluster, 1, 2)

    disk = kept.rename(survivor.disks[1])
    assert outcome(start(survivor)) == REJECTED
    assert "from before the restore" in cluster.nodes[1].log() + cluster.nodes[2].log()
    assert holding(disk.glob("*/*.log"), VALUES[1])

    empty(survivor)
    start_restored(cluster, 3)
    cluster.wait_in_sync("events")


@pytest.mark.parametrize("others", [[], ["typo"]], ids=["left_out", "mistyped"])
def test_the_first_start_needs_all_restored_directories(clusters, tmp_path, others):
    cluster = lost_cluster(clusters, tmp_path, "1", nodes=1, disks=2)
    node = cluster.nodes[1]
    wrong = ",".join([node.disks[0], *(f"{node.directory}/{name}" for name in others)])
    restore(node)

    for _ in range(2):
        assert node.start(log_dirs=wrong).process.wait(GUARD_S) != 0
    assert node.log().count("only 1 of the 2 directories") == 2
    assert values_of(cluster.start(), "events") == VALUES

    assert node.stop() == 0
    node.start(log_dirs=wrong)
    cluster.wait_ready()


# ---- the controller has survived ----

def replace_disks(cluster):
    """Of brokers 1 and 2."""
    wait_for_cut(cluster.nodes[1])
    nodes = cluster.nodes[1], cluster.nodes[2]
    for node in nodes:
        node.kill()
    for node in nodes:
        pathlib.Path(node.disks[0]).rename(node.disks[0] + ".away")
        assert outcome(start(node)) == SERVING


@pytest.fixture(params=[0, 1], ids=["isr", "eligible"])
def surviving(request, clusters, tmp_path):
    """With higher replication factors, _schemas and the internal topics would grow onto broker 3."""
    cluster = clusters(**backup_settings(tmp_path, remote_backup_delete_delay_ms=0, offsets_topic_replication_factor=2,
                                         transaction_state_log_replication_factor=2))
    if not request.param:
        cluster.cairn("kafka-features", "disable", "--feature", "eligible.leader.replicas.version")
    for topic, config in {"events": [], "unused": [], "scratch": ["remote.backup.enable=false"]}.items():
        cluster.place(topic, "1:2", *config)
    cluster.place("tiered", "1:2", "remote.storage.enable=true")
    for topic in "events", "scratch", "tiered":
        write(cluster, topic, VALUES)
    wait_for_backup(cluster)
    return cluster


@pytest.mark.parametrize("cluster_class", [OneController])
def test_empty_brokers_do_not_empty_the_backup(surviving, tmp_path):
    start_registry(surviving, "1:2")
    register(surviving.nodes[1], "orders", avro("Order"))
    replace_disks(surviving)

    wait_claims(tmp_path, 12)  # Many rounds of checkpoints, each of which may replace an earlier one.
    assert [surviving.partition(topic)["leader"] for topic in ("events", "unused", "scratch", "tiered", "_schemas")] == [-1] * 5
    assert "broker 1 has blank replicas" in surviving.run("doctor").stdout

    assert lose_and_restore(surviving)["missing"] == []
    assert values_of(surviving, "events") == VALUES
    assert ask(surviving.nodes[1], "GET", "/subjects") == ["orders"]


@pytest.mark.parametrize("cluster_class", [OneController])
def test_an_unclean_election_accepts_the_loss(surviving):
    replace_disks(surviving)

    surviving.cairn("kafka-leader-election", "--election-type", "unclean", "--topic", "events", "--partition", 0)
    surviving.wait_in_sync("events")
    write(surviving, "events", ["new"])
    assert values_of(surviving, "events") == ["new"]


@pytest.mark.parametrize("cluster_class", [OneController])
def test_disks_that_were_not_mounted_bring_their_records_back(surviving):
    surviving.place("__transaction_state", "1:2,1:2,1:2")
    replace_disks(surviving)
    assert surviving.partition("__transaction_state")["leader"] == -1

    for node in surviving.nodes[1], surviving.nodes[2]:
        empty(node)
        pathlib.Path(node.disks[0] + ".away").rename(node.disks[0])
        assert outcome(start(node)) == SERVING

    surviving.wait_in_sync("events")
    assert values_of(surviving, "events") == VALUES


@pytest.mark.parametrize("returns", [False, True])
def test_one_new_disk_of_two_does_not_empty_the_backup(clusters, tmp_path, returns):
    cluster = clusters(1, disks=2, **backup_settings(tmp_path, remote_backup_delete_delay_ms=0))
    node, topics = cluster.nodes[1], {"events", "others"}
    for topic in topics:
        cluster.create(topic)
        write(cluster, topic, VALUES)
    wait_for_backup(cluster)
    node.kill()
    lost, = (topic for topic in topics if pathlib.Path(node.disks[1], topic + "-0").exists())
    away = pathlib.Path(node.disks[1]).rename(node.disks[1] + ".away")

    assert values_of(cluster.start(), *topics - {lost}) == VALUES
    wait_claims(tmp_path, 12)
    assert cluster.partition(lost)["leader"] == -1 and f"broker=1 like={lost}-0" in node.log()

    if returns:
        assert node.stop() == 0
        shutil.rmtree(node.disks[1])
        away.rename(node.disks[1])
        cluster.start()
    else:
        lose_and_restore(cluster)
    assert values_of(cluster, lost) == VALUES


def test_schemas_and_tiered_topics_wait_for_one_disk_of_two(clusters, tmp_path):
    cluster = clusters(1, disks=2, **backup_settings(tmp_path))
    node, topics = cluster.nodes[1], ("_schemas", "tiered")
    start_registry(cluster, "1")
    register(node, "orders", avro("Order"))
    cluster.create("tiered", remote_storage_enable="true")
    write(cluster, "tiered", VALUES)
    cluster.create("events")
    wait_for_cut(node)
    assert node.stop() == 0

    for topic in topics:
        shutil.rmtree(*pathlib.Path(node.directory).glob(f"data*/{topic}-0"))
    shutil.rmtree(node.disks[1])

    assert cluster.start().leader("events")
    assert [cluster.partition(topic)["leader"] for topic in topics] == [-1, -1]
    assert "broker 1 has blank replicas" in cluster.run("doctor").stdout
