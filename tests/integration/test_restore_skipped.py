"""A broker that starts in a restored cluster without `cairn restore` costs no record."""
import json
import pathlib
import re
import shutil

import pytest
from backup_tools import backup_settings, wait_for_backup
from bad_clock import SkewedCluster
from cluster import wait_for
from test_restore import lose, refusal, restore, run, values_of, write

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

    cluster.cairn("topic", "delete", "events")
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

    cluster.turn(cluster.nodes[1], 2 * HOUR_S)
    wait_for(lambda: json.loads(run(late, "--dry-run", "-o", "json").stdout)[0]["generation"] != generation, "an outdated plan")
    assert start_restored(cluster, 3) == generation
    assert values_of(cluster, "events") == VALUES
