"""What controllers do about brokers that go and come back."""
import itertools
import os

import pytest

from support.clients import Writer, read_all
from support.cluster import CONTROLLER_PORT, PATIENT, Node, wait_for
from support.writing import writing


@pytest.fixture
def ruled(clusters):
    """Node 1 is the only controller, so brokers 2 and 3 can both be away."""
    def start(**settings):
        cluster = clusters(nodes=1, min_insync_replicas=1, **PATIENT, **settings)
        cluster.settings["controller.quorum.voters"] = "1@%s:%d" % (cluster.nodes[1].host, CONTROLLER_PORT)
        for number in 2, 3:
            cluster.nodes[number] = Node(cluster, number)
            start_broker(cluster.nodes[number])
        cluster.wait_ready()
        return cluster
    return start


def start_broker(node):
    node.start(process_roles="broker", listeners="PLAINTEXT://" + node.address, controller_listener_names="CONTROLLER")


def create_on_brokers(cluster, topic, *options):
    cluster.cairn("kafka-topics", "--create", "--topic", topic, "--replica-assignment", "2:3", *options)


def wait_led_by(cluster, topic, number):
    wait_for(lambda: cluster.partition(topic)["leader"] == number, "%d to lead %s" % (number, topic))


def test_the_preferred_leader_gets_its_lead_back_by_itself(ruled):
    def goes_and_returns(cluster):
        assert cluster.nodes[2].stop() == 0
        wait_led_by(cluster, "t", 3)
        start_broker(cluster.nodes[2])
        cluster.wait_in_sync("t")

    off = ruled(leader_imbalance_check_interval_seconds=1, auto_leader_rebalance_enable="false")
    create_on_brokers(off, "t")
    goes_and_returns(off)
    on = ruled(leader_imbalance_check_interval_seconds=1)
    create_on_brokers(on, "t")
    with writing(on, "t"):
        goes_and_returns(on)
        wait_led_by(on, "t", 2)
    assert off.partition("t")["leader"] == 3, "it has had more time than the other one"


def test_a_replica_that_lacks_records_leads_only_where_that_is_allowed(ruled):
    cluster = ruled()
    ahead, behind = cluster.nodes[2], cluster.nodes[3]
    allowed = "unclean.leader.election.enable=true"
    topics = {"never": [], "later": [], "always": ["--config", allowed]}

    def write(topic, value):
        writer = Writer(cluster, topic)
        writer.write(value)
        writer.finish()

    for topic, options in topics.items():
        create_on_brokers(cluster, topic, *options)
        write(topic, "both")
    assert behind.stop() == 0
    for topic in topics:
        write(topic, "one")
    assert ahead.stop() == 0
    start_broker(behind)
    wait_led_by(cluster, "always", 3)
    write("always", "new")
    assert cluster.partition("later")["leader"] == -1
    cluster.cairn("config", "set", allowed, "--topic", "later")
    wait_led_by(cluster, "later", 3)
    write("later", "new")
    assert cluster.partition("never")["leader"] == -1
    assert cluster.nodes[1].log().count("UNCLEAN leader election: committed records may be lost") == 2
    # Who comes back gives up what only he had.
    start_broker(ahead)
    for topic in topics:
        cluster.wait_in_sync(topic)
    assert behind.stop() == 0
    for topic in topics:
        wait_led_by(cluster, topic, 2)
        assert read_all(cluster, topic)[0] == [(0, b"both"), (1, b"one" if topic == "never" else b"new")]


def test_a_node_returns_by_a_snapshot_while_clients_write(clusters):
    cluster = clusters(metadata_log_max_record_bytes_between_snapshots=2000, **PATIENT)
    cluster.create("t", partitions=3)
    cluster.create("gone")
    *others, late = cluster.nodes.values()
    times = itertools.count(10 ** 9)

    def snapshots(node, what="wrote a metadata snapshot"):
        return node.log().count(what)

    def is_left_behind():
        cluster.cairn("config", "set", "retention.ms=%d" % next(times), "--topic", "t")
        return all(snapshots(node) >= written[node] + 3 for node in others)

    with writing(cluster, "t", 3):
        assert late.stop() == 0
        cluster.cairn("kafka-topics", "--delete", "--topic", "gone")
        cluster.cairn("kafka-topics", "--create", "--topic", "new", "--replica-assignment", "1:2:3")
        written = {node: snapshots(node) for node in others}
        wait_for(is_left_behind, "three more snapshots")
        taken = snapshots(late, "loaded a metadata snapshot fetched from the quorum leader")
        late.start()
        cluster.wait_ready()
        assert snapshots(late, "loaded a metadata snapshot fetched from the quorum leader") > taken
        for topic in "t", "new":
            cluster.wait_in_sync(topic)
        wait_for(lambda: "gone-0" not in os.listdir(late.disks[0]), "it to delete what was deleted")
        assert others[0].stop() == 0  # Now nothing is decided or acknowledged without it.


def test_a_broker_that_was_stopped_is_unregistered_and_may_come_again(ruled):
    cluster = ruled()
    create_on_brokers(cluster, "t")

    def registered():
        lines = cluster.cairn("kafka-cluster", "list-endpoints", "--include-fenced-brokers").splitlines()[1:]
        return {int(line.split()[0]): line.split()[4] for line in lines}

    with writing(cluster, "t"):
        assert cluster.nodes[2].stop() == 0
        wait_for(lambda: registered()[2] == "fenced", "it to be missed")
        create_on_brokers(cluster, "before")
        assert cluster.cairn("kafka-cluster", "unregister", "--id", 2) == "Broker 2 is no longer registered.\n"
        wait_for(lambda: registered() == {1: "unfenced", 3: "unfenced"}, "it to be forgotten")
        done = cluster.run("kafka-topics", "--create", "--topic", "after", "--replica-assignment", "2:3")
        assert done.returncode == 1 and "includes broker 2, but no such broker is registered." in done.stdout
        start_broker(cluster.nodes[2])
        cluster.wait_in_sync("t")
        wait_for(lambda: registered().get(2) == "unfenced", "it to be known again")
