"""What topics get where nothing sets default.replication.factor and min.insync.replicas."""
from support.clients import kcat
from support.cluster import CONTROLLER_PORT, GUARD_S, wait_for
from support.http_api import Api

UNSET = {"default_replication_factor": "", "min_insync_replicas": "", "num_io_threads": 3, "admin_access": "full"}


def start_node(cluster, number):
    """Node 1 is the only voter, so the others can come and go."""
    first, node = cluster.nodes[1], cluster.nodes[number]
    role = {} if node is first else {"process_roles": "broker", "listeners": "PLAINTEXT://" + node.address}
    node.start(controller_quorum_voters=f"1@{first.host}:{CONTROLLER_PORT}", **role)
    wait_for(node.answers, f"node {number}")
    cluster.cairn("ready", "--wait", GUARD_S, "--brokers", number)


def started(clusters, count):
    cluster = clusters(start=False, **UNSET)
    for number in range(1, count + 1):
        start_node(cluster, number)
    return cluster


def factors(cluster, topic):
    return [len(row["replicas"]) for row in cluster.ask("topic", "describe", topic)]


def wait_for_factor(cluster, topic, factor):
    wait_for(lambda: {len(row["isr"]) for row in cluster.ask("topic", "describe", topic)} == {factor}, f"{topic} to grow")


def min_isr(cluster, topic):
    text = cluster.cairn("kafka-configs", "--describe", "--all", "--topic", topic)
    return int(text.split(" min.insync.replicas=")[1].split()[0])


def write(cluster, topic, seconds=GUARD_S):
    return cluster.run("produce", topic, "--acks", "all", "--timeout", seconds, text="x\n")


def test_topics_grow_with_the_cluster_unless_their_factor_was_chosen(clusters):
    cluster = started(clusters, 1)
    cluster.create("plain", partitions=2)
    kcat(cluster, "-P", "-t", "auto", text="x\n")
    cluster.create("one", replicas=1)
    cluster.create("settled")
    cluster.cairn("topic", "set-replication", "settled", 1)
    assert min_isr(cluster, "plain") == 1
    cluster.cairn("doctor")

    start_node(cluster, 2)
    wait_for_factor(cluster, "plain", 2)
    cluster.create("shrunk")
    cluster.move("shrunk", 1)
    cluster.cairn("kafka-topics", "--alter", "--topic", "plain", "--partitions", 3)
    assert min_isr(cluster, "plain") == 1

    cluster.nodes[1].stop()
    start_node(cluster, 1)
    start_node(cluster, 3)
    for topic in "plain", "auto":
        wait_for_factor(cluster, topic, 3)
    assert factors(cluster, "plain") == [3] * 3
    assert [factors(cluster, topic) for topic in ("one", "settled", "shrunk")] == [[1]] * 3
    wait_for(lambda: min_isr(cluster, "plain") == 2, "the end of a move")
    assert min_isr(cluster, "one") == 1
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor")


def test_three_replicas_need_two_in_sync_and_two_need_one(clusters):
    cluster = started(clusters, 3)
    cluster.place("two", "1:2")
    cluster.nodes[3].stop()
    cluster.create("three")
    assert factors(cluster, "three") == [3]
    assert write(cluster, "three").returncode == 0

    cluster.nodes[2].stop()
    assert write(cluster, "two").returncode == 0
    assert "NOT_ENOUGH_REPLICAS" in write(cluster, "three", 1).stderr
    assert cluster.partition("three")["eligible"] == [2]
    assert "1 partition is under min ISR, for example three-0" in cluster.run("doctor").stdout

    # Beside an older release, all nodes go by its default.
    cluster.cairn("kafka-features", "downgrade", "--feature", "cairn.version=8")
    assert write(cluster, "three").returncode == 0
    assert min_isr(cluster, "three") == 1
    cluster.cairn("kafka-features", "upgrade", "--feature", "cairn.version=9")
    wait_for(lambda: min_isr(cluster, "three") == 2, "the new default")


def test_a_partition_takes_writes_while_it_gets_replicas(clusters):
    cluster = started(clusters, 3)
    cluster.place("t", "1")
    for number in 2, 3:
        cluster.nodes[number].stop()
    Api(cluster.nodes[1]).post("/v1/reassignments", {"partitions": [{"topic": "t", "partition": 0, "replicas": [1, 2, 3]}]})
    wait_for(lambda: factors(cluster, "t") == [3], "the move")
    assert write(cluster, "t").returncode == 0
    assert "under min ISR" not in cluster.run("doctor").stdout


def test_doctor_notes_a_single_replica_under_a_higher_minimum(clusters):
    cluster = started(clusters, 2)
    cluster.create("t", replicas=1)
    assert "one replica" not in cluster.run("doctor").stderr
    cluster.cairn("config", "set", "min.insync.replicas=2", "--topic", "t")
    wait_for(lambda: "1 partition has one replica although" in cluster.run("doctor").stderr, "a note")
    cluster.cairn("doctor")
