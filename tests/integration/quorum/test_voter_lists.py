"""One file lacks controller.quorum.voters at the first start, so that node is a quorum of one."""
import os
import shutil
import subprocess

import pytest

from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, wait_for

ALONE = {"controller_quorum_voters": ""}


def run_at(node, *words, text=None):
    return subprocess.run([CAIRN, *words, "--bootstrap-server", node.address], input=text, capture_output=True, text=True,
                          timeout=GUARD_S, check=True).stdout


def serve(nodes, record=None, **settings):
    for node in nodes:
        node.start(**settings)
    for node in nodes:
        wait_for(node.answers, f"node {node.id}")
    if record:
        run_at(nodes[0], "topic", "create", "t", "--replication-factor", "1")
        run_at(nodes[0], "produce", "t", text=record)


def kill(nodes):
    for node in nodes:
        node.kill()


def assert_stop_as_second_cluster(nodes):
    for node in nodes:
        assert node.process.wait(GUARD_S) != 0
        assert "this is a second cluster" in node.log()
        assert "rolled back" not in node.log()


@pytest.fixture
def parts(clusters):
    cluster = clusters(start=False, cluster_id="MkU3OEVBNTcwNTJENDM2Qg", min_insync_replicas=1)
    lacking, *others = cluster.nodes.values()
    return cluster, lacking, others


def test_doctor_names_the_listed_controllers_until_they_vote(parts):
    cluster, lacking, others = parts
    serve([lacking], **ALONE)
    serve(others)

    # A broker answers before it is unfenced, and doctor asks only those that are.
    wait_for(lambda: " is down" not in cluster.run("doctor").stdout, "all brokers to be unfenced")
    done = cluster.run("doctor")
    assert done.returncode == 1
    for node in others:
        assert f"controller {node.id} is in its controller.quorum.voters, but is not a voter" in done.stdout

    assert lacking.stop() == 0
    serve([lacking])
    for node in others:
        voter = f"{node.id}@{node.host}:{CONTROLLER_PORT}"
        wait_for(lambda voter=voter: cluster.run("quorum", "add", voter).returncode == 0, "the new voter")
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to succeed")


@pytest.mark.parametrize("restarts, settings", [(0, ALONE), (3, {})])
def test_a_newer_majority_stops_and_keeps_its_records(parts, restarts, settings):
    cluster, lacking, others = parts
    serve([lacking], "first\n", **ALONE)
    lacking.kill()
    serve(others, "second\n")
    for _ in range(restarts):
        kill(others)
        serve(others)

    serve([lacking], **settings)
    assert_stop_as_second_cluster(others)
    assert run_at(lacking, "consume", "t", "--until-end") == "first\n"
    assert "formed a second cluster" in cluster.run("doctor").stdout

    lacking.kill()
    for node in others:
        os.remove(node.disks[0] + "/__cluster_metadata-0/second-cluster")
    serve(others)
    assert run_at(others[0], "consume", "t", "--until-end") == "second\n"


@pytest.mark.parametrize("is_older", [False, True])
def test_a_newer_or_unused_quorum_of_one_stops_and_can_join(parts, is_older):
    cluster, lacking, others = parts
    if is_older:
        serve([lacking], **ALONE)
        lacking.kill()
    serve(others, "kept\n")

    if is_older:
        lacking.start(**ALONE)
    else:
        kill(others)
        serve([lacking], "other\n", **ALONE)
        serve(others)
    assert_stop_as_second_cluster([lacking])

    shutil.rmtree(lacking.disks[0])
    serve([lacking])
    assert run_at(lacking, "consume", "t", "--until-end") == "kept\n"
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to succeed")
