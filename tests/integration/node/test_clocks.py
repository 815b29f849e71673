"""The wall clock of a node leaps (bad_clock.c says how)."""
import pytest

from support.bad_clock import SkewedCluster
from support.clients import metric, read_all
from support.cluster import PATIENT, wait_for

HOUR_S = 3600


@pytest.fixture
def cluster_class():
    return SkewedCluster


def test_a_clock_that_leaps_ahead_is_doubted_and_deletes_nothing(clusters):
    cluster = clusters(nodes=1, log_retention_check_interval_ms=50, **PATIENT)
    node = cluster.nodes[1]
    for topic, hours in ("kept", 48), ("brief", 1):
        cluster.create(topic, retention_ms=hours * HOUR_S * 1000)
        cluster.cairn("produce", topic, text="a\n")
    cluster.turn(node, 2 * HOUR_S)
    cluster.create("witness", retention_ms=1)
    cluster.cairn("produce", "witness", text="a\n")
    wait_for(lambda: not read_all(cluster, "witness")[0], "retention after a small leap")
    assert read_all(cluster, "brief")[0] == [(0, b"a")]
    assert metric(node, "cairn_clock_doubted") == 0

    cluster.turn(node, 1000 * HOUR_S)
    assert metric(node, "cairn_clock_doubted") == 1
    wait_for(lambda: "the system clock jumped ahead" in node.log(), "retention to have its turn")
    assert read_all(cluster, "kept")[0] == [(0, b"a")]
    assert metric(node, "cairn_clock_doubted") == 1
    cluster.turn(node, 0)
    assert metric(node, "cairn_clock_doubted") == 0
