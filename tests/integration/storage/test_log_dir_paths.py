"""How DescribeLogDirs and AlterReplicaLogDirs name directories and partitions."""
import json
import os

import pytest

from support.clients import describe_dirs, move_replica
from support.cluster import wait_for
from support.disks import partitions_on
from support.schemas import call

UNKNOWN_TOPIC_OR_PARTITION, INVALID_REPLICA_ASSIGNMENT, LOG_DIR_NOT_FOUND = 3, 39, 57


def start_with(clusters, monkeypatch, log_dirs):
    """Returns the cluster, its node, and the directory in which that runs."""
    cluster = clusters(1, start=False, log_dirs=log_dirs)
    monkeypatch.chdir(cluster.directory)
    return cluster.start(), cluster.nodes[1], os.getcwd()


def listed(node, topics=()):
    return call(node, "describe_log_dirs", 4, topics=topics)["results"]


def test_directories_are_reported_as_kafka_spells_them_and_found_in_any_spelling(clusters, monkeypatch):
    cluster, node, here = start_with(clusters, monkeypatch, "a,b//,./c,a/../d")
    reported = [f"{here}/a", f"{here}/b", f"{here}/./c", f"{here}/a/../d"]
    assert [one["log_dir"] for one in listed(node)] == reported

    cluster.create("t")
    spellings = [(path, number) for number, path in enumerate(reported)]
    for path, number in [*spellings, ("a", 0), (f"{here}/c/", 2), (f"{here}//a/../b", 1), (f"{here}/d", 3)]:
        assert move_replica(node, "t", path) == 0, path
        wait_for(lambda number=number: list(describe_dirs(node, "t")) == [reported[number]], "the move to " + path)
    for path in "", "/", "/a", here, f"{here}/a/b", f"{here}/../a", "/../..":
        assert move_replica(node, "t", path) == LOG_DIR_NOT_FOUND, path


@pytest.mark.parametrize("is_absolute", [False, True])
def test_a_cordon_takes_either_path(clusters, monkeypatch, is_absolute):
    cluster, node, here = start_with(clusters, monkeypatch, "a,b")
    cluster.cairn("config", "set", "cordoned.log.dirs=" + (f"{here}/b" if is_absolute else "b"), "--broker", 1)
    wait_for(lambda: move_replica(node, "none", f"{here}/b") == INVALID_REPLICA_ASSIGNMENT, "the cordon")


def test_a_reassignment_is_verified_by_the_absolute_path(clusters, monkeypatch, tmp_path):
    cluster, _, here = start_with(clusters, monkeypatch, "a,b")
    cluster.create("t", partitions=2)
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [
        {"topic": "t", "partition": number, "replicas": [1], "log_dirs": [f"{here}/b"]} for number in (1, 0)]}))

    def run(action):
        return cluster.cairn("kafka-reassign-partitions", action, "--reassignment-json-file", plan)

    run("--execute")
    wait_for(lambda: run("--verify").count("completed successfully") == 2, "the moves")


def test_a_partition_that_is_created_later_begins_in_the_directory_that_was_named(clusters):
    cluster = clusters(1, disks=2)
    node = cluster.nodes[1]
    for partition in range(4):
        assert move_replica(node, "t", node.disks[1], partition) == UNKNOWN_TOPIC_OR_PARTITION

    cluster.create("t", partitions=4)
    wait_for(lambda: len(partitions_on(node.disks[1], "t")) == 4, "the replicas")


def test_only_the_partitions_that_are_named_are_described_and_each_once(clusters):
    cluster = clusters(1)
    cluster.create("t", partitions=4)
    cluster.create("u")
    named = [{"topic": "t", "partitions": [3, 1, 3, 9]}, {"topic": "none", "partitions": [0]}, {"topic": "t", "partitions": [1]}]

    def described(topics):
        directory, = listed(cluster.nodes[1], topics)
        return [(topic["name"], one["partition_index"]) for topic in directory["topics"] for one in topic["partitions"]]

    wait_for(lambda: {("t", 3), ("u", 0)} <= set(described(None)), "the replicas")
    assert described(named) == [("t", 1), ("t", 3)]
    assert described([]) == []
