"""What the levels 31 to 33 of metadata.version, those of Kafka 4.4, change."""
import os
import subprocess

from support.cluster import CAIRN, GUARD_S, PATIENT, wait_for
from support.feature_levels import INVALID_REPLICA_ASSIGNMENT, UNSUPPORTED_VERSION, levels
from support.http_api import Api
from support.schemas import call


def start_at_4_3(cluster):
    for node in cluster.nodes.values():
        os.makedirs(node.directory)
        path = os.path.join(node.directory, "format.properties")
        with open(path, "w") as file:
            file.write("node.id=%d\nprocess.roles=broker,controller\ncontroller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://:1,CONTROLLER://:2\n"
                       "controller.quorum.voters=1@a:1,2@b:1,3@c:1\nlog.dirs=%s\n" % (node.id, node.disks[0]))
        subprocess.run([CAIRN, "kafka-storage", "format", "--cluster-id", "AAAAAAAAAAAAAAAAAAAAAQ", "--release-version", "4.3", "--config", path],
                       check=True, capture_output=True, timeout=GUARD_S)
    return cluster.start()


def change(cluster, how, level):
    return cluster.run("kafka-features", how, "--feature", "metadata.version=%d" % level).returncode == 0


def test_a_new_cluster_has_the_levels_of_kafka_4_4(clusters):
    assert levels(clusters(1)) == ("4.4-IV2", "2")


def test_only_level_31_can_be_taken_back(clusters):
    cluster = start_at_4_3(clusters(start=False, **PATIENT))
    assert levels(cluster) == ("4.3-IV0", "1")
    assert change(cluster, "upgrade", 31) and change(cluster, "downgrade", 30)
    assert change(cluster, "upgrade", 32) and not change(cluster, "downgrade", 31)
    for node in cluster.nodes.values():
        assert call(node, "unregister_controller", 0, controller_id=9)["error_code"] == UNSUPPORTED_VERSION
    assert "needs metadata.version 4.4-IV2" in subprocess.run(
        [CAIRN, "kafka-cluster", "unregister-controller", "--id", "9", "--bootstrap-controller", node.host + ":9093"],
        capture_output=True, text=True, timeout=GUARD_S, check=False).stderr

    cluster.cairn("kafka-features", "upgrade", "--release-version", "4.4")
    assert levels(cluster) == ("4.4-IV2", "2") and not change(cluster, "downgrade", 32) and not change(cluster, "upgrade", 34)


def test_a_cordoned_broker_gets_no_manual_assignment_from_level_31_on(clusters):
    cluster = start_at_4_3(clusters(start=False, admin_access="full", **PATIENT))
    node = cluster.nodes[1]
    cluster.place("kept", "3:1")
    cluster.cairn("config", "set", "cordoned.log.dirs=*", "--broker", 3)

    def move(topic, *replicas):
        response = call(node, "alter_partition_reassignments", 0, topics=[{"name": topic, "partitions": [{"replicas": replicas}]}])
        return response["responses"][0]["partitions"][0]["error_code"]

    def assign_to_3(name):
        cluster.place(name, "1")
        created = call(node, "create_topics", 7, timeout_ms=9000, topics=[
            {"name": name + "-new", "num_partitions": -1, "replication_factor": -1, "assignments": [{"broker_ids": [3]}]}])
        grown = call(node, "create_partitions", 3, timeout_ms=9000, topics=[{"name": name, "count": 2, "assignments": [{"broker_ids": [3]}]}])
        plan = {"partitions": [{"topic": name, "partition": 0, "replicas": [1, 3]}], "dryRun": True}
        status = Api(node).request("POST", "/v1/reassignments", plan).status
        return created["topics"][0]["error_code"], grown["results"][0]["error_code"], move(name, 1, 3), status

    assert assign_to_3("before") == (0, 0, 0, 200)
    assert change(cluster, "upgrade", 31)
    assert assign_to_3("after") == (*[INVALID_REPLICA_ASSIGNMENT] * 3, 400)
    assert "all its log directories are cordoned" in str(cluster.run("kafka-topics", "--create", "--topic", "x", "--replica-assignment", 3))
    assert move("kept", 3, 2) == 0

    cluster.cairn("config", "unset", "cordoned.log.dirs", "--broker", 3)
    wait_for(lambda: move("after", 1, 3) == 0, "the cordon to end")
