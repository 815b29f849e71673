"""Brokers that say where they stand (broker.rack)."""
import pytest

from support.clients import Writer, kcat
from support.cluster import PATIENT, wait_for
from support.metrics import parse, total

RACKS = {1: "east", 2: "east", 3: "west"}


@pytest.fixture
def racked(clusters):
    cluster = clusters(start=False, replica_selector_class="org.apache.kafka.common.replica.RackAwareReplicaSelector", **PATIENT)
    for node in cluster.nodes.values():
        node.start(broker_rack=RACKS[node.id])
    cluster.wait_ready()
    return cluster


def racks_of(cluster, topic):
    return {tuple(sorted(RACKS[number] for number in row["replicas"])) for row in cluster.ask("topic", "describe", topic)}


def test_replicas_stand_in_different_racks(racked):
    racked.create("new", partitions=12, replicas=2)
    assert racks_of(racked, "new") == {("east", "west")}
    racked.cairn("kafka-topics", "--create", "--topic", "old", "--replica-assignment", "1:2,2:1,1:2")
    racked.cairn("rebalance", "--execute")
    assert racks_of(racked, "old") == racks_of(racked, "new") == {("east", "west")}


def test_partitions_that_are_added_stand_in_different_racks_though_the_first_does_not(racked):
    racked.place("t", "1:2")
    racked.cairn("kafka-topics", "--alter", "--topic", "t", "--partitions", 13)
    added = wait_for(lambda: racked.ask("topic", "describe", "t")[1:], "the new partitions")
    assert [{RACKS[number] for number in row["replicas"]} for row in added] == [{"east", "west"}] * 12
    assert sorted(row["replicas"][0] for row in added) == [1] * 4 + [2] * 4 + [3] * 4


def test_a_consumer_reads_in_his_own_rack(racked):
    racked.cairn("kafka-topics", "--create", "--topic", "near", "--replica-assignment", "1:2:3")
    writer = Writer(racked, "near")
    writer.write("x" * 10000)
    writer.finish()

    def sent(number):
        return total(parse(racked.nodes[number].get("/metrics")), "kafka_server_brokertopicmetrics_bytesout_total", topic="near")

    assert kcat(racked, "-C", "-t", "near", "-c", 1, "-q", "-X", "client.rack=west") == "x" * 10000 + "\n"
    wait_for(lambda: sent(3) >= 10000, "the follower to have sent it")
    assert sent(1) == sent(2) == 0


def test_new_partitions_get_all_living_brokers_before_one_that_is_away(clusters):
    cluster = clusters(nodes=5)
    for number in 1, 2:
        assert cluster.nodes[number].stop() == 0
    cluster.create("t", partitions=10, replicas=4)
    assert all({3, 4, 5} < set(row["replicas"]) for row in cluster.ask("topic", "describe", "t"))
