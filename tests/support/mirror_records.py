"""Test helpers for the records that a mirror copies."""

import pytest

from support.clients import read_all
from support.cluster import GUARD_S, PATIENT, wait_for
from support.mirror_tools import ask_leader, header, leader, offsets, stored
from support.mock_source import MockSource, batch
from support.schemas import call

SETTINGS = {**PATIENT, "auto_create_topics_enable": "false", "auto_leader_rebalance_enable": "false",
            "offsets_topic_num_partitions": 1, "transaction_state_log_num_partitions": 1}


def shared(request, cluster):
    failures = request.session.testsfailed
    try:
        yield cluster.start()
    finally:
        cluster.end(request.session.testsfailed > failures)


@pytest.fixture
def mock():
    server = MockSource()
    yield server
    server.close()


def send(cluster, topic, data):
    """(error code, offset)"""
    answer = ask_leader(cluster, "produce", 8, topic, request={"acks": -1, "timeout_ms": GUARD_S * 1000}, records=data)
    return answer["error_code"], answer["base_offset"]


def write(cluster, topic, *values, **how):
    """One batch; returns its offset."""
    error, offset = send(cluster, topic, batch(values, **how))
    assert error == 0
    return offset


def wait_for_copy(target, topic, batches):
    """Every replica has exactly these bytes, and consumers get them."""
    wait_for(lambda: all(stored(node, topic) == batches for node in target.nodes.values()), "the source's batches on all replicas")
    wait_for(lambda: offsets(target, topic)[1] == header(batches[-1]).next_offset, "the high watermark")


def restart(cluster, topic, *nodes):
    for node in nodes:
        node.kill()
    for node in nodes:
        node.start()
    cluster.wait_ready()
    cluster.wait_in_sync(topic)


def change_leader(cluster, topic):
    old = leader(cluster, topic)[0]
    replicas = cluster.partition(topic)["replicas"]
    cluster.move(topic, *sorted(replicas, key=lambda number: number == old.id))

    def elected():
        call(old, "elect_leaders", 1, topic_partitions=[{"topic": topic, "partitions": [0]}])
        return leader(cluster, topic)[0] is not old

    wait_for(elected, "another leader")


def read_committed(cluster, topic):
    return [value for _, value in read_all(cluster, topic, isolation_level="read_committed", fetch_wait_max_ms=10)[0]]


COMPACTED = {"cleanup.policy": "compact", "min.compaction.lag.ms": str(10 ** 12)}  # The copy stays as it arrived.
