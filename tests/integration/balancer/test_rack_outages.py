"""Six brokers in three racks, of which one is away: what is placed meanwhile, and what the balancer does."""
import collections
import re

import pytest

from support.clients import Writer, check_complete, kcat
from support.cluster import BROKER_PORT, CONTROLLER_PORT, GUARD_S, Cluster, Node, wait_for
from support.schemas import call

RACKS = {1: "a", 2: "b", 3: "c", 4: "a", 5: "b", 6: "c"}
VOTERS = 1, 2, 3
RACK_THRESHOLD = "balancer.heal.rack.failure.threshold.ms"
BALANCING = {"balancer_enable": "true", "balancer_heal_broker_failure_threshold_ms": 1000, "balancer_disk_max_load": 1}


class RackedNode(Node):
    def configure(self, **settings):
        voters = ",".join(f"{number}@{self.cluster.nodes[number].host}:{CONTROLLER_PORT}" for number in VOTERS)
        roles = {} if self.id in VOTERS else {"process_roles": "broker",
                                              "listeners": f"PLAINTEXT://{self.host}:{BROKER_PORT}"}
        return super().configure(broker_rack=RACKS[self.id], controller_quorum_voters=voters, **roles, **settings)


class RackedCluster(Cluster):
    node_class = RackedNode

    def rack(self, name):
        return [node for node in self.nodes.values() if RACKS[node.id] == name]

    def rows(self, topic):
        """Broker 2 is never stopped."""
        return call(self.nodes[2], "metadata", 12, topics=[{"name": topic}])["topics"][0]["partitions"]

    def count_in(self, name, topic, field="replica_nodes"):
        return sum(RACKS[number] == name for row in self.rows(topic) for number in row[field])

    def status(self):
        return wait_for(lambda: (status := call(self.nodes[2], "describe_balancer", 0))["is_current"] and status,
                        "a current plan")

    def kill_rack(self, name):
        lost = {node.id for node in self.rack(name)}
        for node in self.rack(name):
            node.kill()
        wait_for(lambda: not lost & {row["node_id"] for row in call(self.nodes[2], "metadata", 12, topics=[])["brokers"]},
                 "the rack to be fenced")

    def start_rack(self, name):
        for node in self.rack(name):
            node.start()
        self.wait_ready()


@pytest.fixture
def cluster_class():
    return RackedCluster


def spans_all_racks(cluster, topic, count):
    racks = [sorted(RACKS[number] for number in row["replica_nodes"]) for row in cluster.rows(topic)]
    return racks == [["a", "b", "c"]] * count


def write(cluster, topic, writer=None):
    writer = writer or Writer(cluster, topic)
    for number in range(24):
        writer.write(b"%d-%d" % (len(writer.acknowledged), number), partition=number % 12)
    writer.finish()
    return writer


def test_partitions_that_are_created_while_a_rack_is_down_survive_the_loss_of_another(clusters):
    cluster = clusters(nodes=6, offsets_topic_num_partitions=6)
    cluster.kill_rack("c")
    cluster.create("t", partitions=6)
    cluster.cairn("kafka-topics", "--alter", "--topic", "t", "--partitions", 12)
    wait_for(lambda: len(cluster.rows("t")) == 12, "the new partitions")
    writer = write(cluster, "t")
    kcat(cluster, "-G", "g", "-o", "beginning", "-c", 1, "-q", "t")

    for topic, count in ("t", 12), ("__consumer_offsets", 6):
        assert spans_all_racks(cluster, topic, count)
        assert cluster.count_in("c", topic, "isr_nodes") == 0
    replicas = collections.Counter(number for row in cluster.rows("t") for number in row["replica_nodes"])
    assert replicas[3] == replicas[6] == 6

    cluster.start_rack("c")
    for topic in "t", "__consumer_offsets":
        cluster.wait_in_sync(topic)
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to pass")
    for node in cluster.nodes.values():
        assert not [line for line in node.log().splitlines() if "blank" in line or "UNCLEAN" in line or "lost" in line]

    cluster.kill_rack("a")
    assert [len(row["isr_nodes"]) for row in cluster.rows("t")] == [2] * 12
    check_complete(cluster, "t", write(cluster, "t", writer), partitions=12)


def test_a_rack_in_maintenance_gets_followers_and_no_leaders(clusters):
    cluster = clusters(nodes=6)
    for node in cluster.rack("c"):
        cluster.cairn("broker", "maintenance", node.id, "--force")
    cluster.create("t", partitions=12)
    wait_for(lambda: cluster.rows("t"), "the topic")
    assert spans_all_racks(cluster, "t", 12)
    assert {RACKS[row["leader_id"]] for row in cluster.rows("t")} == {"a", "b"}


def test_the_balancer_waits_for_a_rack_and_gives_it_its_leaders_back(clusters):
    cluster = clusters(nodes=6, **BALANCING)
    cluster.create("t", partitions=12)
    writer = write(cluster, "t")
    cluster.kill_rack("c")
    wait_for(lambda: {(stall["cause"], stall["partition_count"]) for stall in cluster.status()["stalls"]}
             == {("waiting_for_rack", 6)}, "the repairs to wait")
    report = cluster.run("doctor").stderr
    assert "rack c is down" in report and re.search(r"replicas of broker 3 in 2[34]\d minutes", report)
    assert spans_all_racks(cluster, "t", 12)

    cluster.cairn("config", "set", f"{RACK_THRESHOLD}=1000", "--all-brokers")
    wait_for(lambda: cluster.count_in("c", "t") == 0, "the repair")

    cluster.start_rack("c")
    wait_for(lambda: spans_all_racks(cluster, "t", 12), "the replicas to return")
    wait_for(lambda: collections.Counter(row["replica_nodes"][0] for row in cluster.rows("t")) == dict.fromkeys(RACKS, 2),
             "even preferred leaders")
    wait_for(lambda: {3, 6} <= {row["leader_id"] for row in cluster.rows("t")}, "the rack to lead")
    check_complete(cluster, "t", writer, partitions=12)


def test_a_growing_topic_keeps_a_place_for_a_rack_that_is_down(clusters):
    cluster = clusters(nodes=6, start=False, default_replication_factor="", min_insync_replicas="")
    for number in VOTERS:
        cluster.nodes[number].start()
    cluster.cairn("ready", "--wait", GUARD_S, "--brokers", 3)
    wait_for(lambda: re.search(r"cairn.version.*FinalizedVersionLevel: 9", cluster.cairn("kafka-features", "describe")),
             "the level")

    cordon = "kafka-configs", "--alter", "--broker", 3
    cluster.cairn(*cordon, "--add-config", "cordoned.log.dirs=*")
    cluster.create("t", partitions=6)
    cluster.create("without_spare", partitions=6, min_insync_replicas=2)

    # While the default is set, nothing grows.
    default = "kafka-configs", "--alter", "--broker-defaults"
    cluster.cairn(*default, "--add-config", "default.replication.factor=3")
    cluster.cairn(*cordon, "--delete-config", "cordoned.log.dirs")
    wait_for(lambda: cluster.run("topic", "create", "three").returncode == 0, "the cordon to end")
    cluster.nodes[3].kill()
    wait_for(lambda: len(call(cluster.nodes[2], "metadata", 12, topics=[])["brokers"]) == 2, "the fencing")
    cluster.cairn(*default, "--delete-config", "default.replication.factor")

    cluster.nodes[4].start()
    wait_for(lambda: cluster.count_in("a", "without_spare", "isr_nodes") == 12, "the topic that cannot wait to grow")
    assert cluster.count_in("a", "t") == 6

    cluster.nodes[3].start()
    wait_for(lambda: spans_all_racks(cluster, "t", 6), "the other topic to grow")
