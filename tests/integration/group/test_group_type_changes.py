"""Each type of group is described by a request of its own. A group that changes its type between two of them exists."""
import pytest
from support.clients import commit, heartbeat, packed
from support.cluster import PATIENT, wait_for
from support.http_api import Api
from support.relay import Relay
from support.schemas import call

LEAVE_EPOCH = -1


@pytest.fixture
def relay(clusters):
    """In front of node 1, the coordinator of the group "g", which is an empty classic group with an offset."""
    cluster = clusters(nodes=2, start=False, admin_access="full", **PATIENT)
    with Relay(cluster.nodes[1]) as relay:
        cluster.nodes[1].start(advertised_listeners=relay.listener)
        cluster.nodes[2].start()
        cluster.wait_ready()
        cluster.place("__consumer_offsets", "1", "cleanup.policy=compact")
        cluster.place("t", "2")
        wait_for(lambda: commit(relay.node, "g", "", -1, "t") == 0, "the first commit")
        yield relay


def join_as_consumer(node):
    assert heartbeat(node, "g", "member", 0, [packed("t")]) == 0


def become_classic(node):
    assert heartbeat(node, "g", "member", LEAVE_EPOCH) == 0
    assert call(node, "join_group", 3, group_id="g", session_timeout_ms=60000, rebalance_timeout_ms=60000,
                protocol_type="test", protocols=[{"name": "range"}])["error_code"] == 0


def test_kafka_consumer_groups_finds_a_group_that_becomes_a_consumer_group(relay):
    relay.before("describe_groups", lambda: join_as_consumer(relay.node))
    output = relay.node.cluster.cairn("kafka-consumer-groups", "--describe", "--group", "g", "--state")
    assert output.split()[-3:] == ["uniform", "Stable", "1"]


def test_group_describe_finds_a_group_that_becomes_a_consumer_group(relay):
    relay.before("describe_groups", lambda: join_as_consumer(relay.node))
    assert [(row["committed"], row["member"]) for row in relay.node.cluster.ask("group", "describe", "g")] == [(5, "member")]


def test_the_http_api_finds_a_group_that_becomes_a_classic_group(relay):
    join_as_consumer(relay.node)
    relay.before("consumer_group_describe", lambda: become_classic(relay.node))
    group = Api(relay.node.cluster.nodes[2]).get("/v1/groups/g")
    assert (group["type"], len(group["members"])) == ("classic", 1)
