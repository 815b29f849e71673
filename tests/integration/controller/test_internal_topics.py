"""Internal topics that were created while a broker was late."""
import struct

from support.clients import ask, text
from support.cluster import wait_for

TOPICS = "__consumer_offsets", "__transaction_state", "__share_group_state"
SMALL = {"cluster_id": "Y2Fpcm4tbGF0ZS1ub2RlMQ", "offsets_topic_num_partitions": 4,
         "transaction_state_log_num_partitions": 4, "share_coordinator_state_topic_num_partitions": 4}


def brokers_known_to(node):
    return struct.unpack_from(">i", ask(node, 3, 1, struct.pack(">i", 0)))[0]


def start_without_third(clusters, **settings):
    """Returns the cluster once its internal topics are there."""
    cluster = clusters(start=False, **SMALL, **settings)
    first = cluster.nodes[1].start()
    second = cluster.nodes[2].start()
    wait_for(lambda: first.answers() and second.answers(), "two brokers")
    wait_for(lambda: brokers_known_to(first) == 2, "the first broker to know the second")

    def exists(topic):
        ask(first, 3, 4, struct.pack(">i", 1) + text(topic) + b"\1")  # Metadata, which may create it.
        return cluster.run("topic", "describe", topic).returncode == 0

    for topic in TOPICS:
        wait_for(lambda topic=topic: exists(topic), topic)
    return cluster


def sizes(cluster, topic, column="replicas"):
    return {len(row[column]) for row in cluster.ask("topic", "describe", topic)}


def wait_grown(cluster, topic):
    wait_for(lambda: sizes(cluster, topic, "isr") == {3}, "three in-sync replicas of " + topic)


def test_they_grow_when_it_joins(clusters):
    cluster = start_without_third(clusters)
    assert [sizes(cluster, topic) for topic in TOPICS] == [{2}] * 3
    cluster.nodes[3].start()
    for topic in TOPICS:
        wait_grown(cluster, topic)
    assert "level=error" not in cluster.nodes[1].log()


def test_a_configured_factor_is_kept(clusters):
    cluster = start_without_third(clusters, offsets_topic_replication_factor=1)
    cluster.nodes[3].start()
    wait_grown(cluster, "__transaction_state")
    assert sizes(cluster, "__consumer_offsets") == {1}
