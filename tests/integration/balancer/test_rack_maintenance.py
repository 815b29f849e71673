"""`cairn broker maintenance --rack`, and its HTTP routes."""
import pytest

from support.checked_api import CheckedApi
from support.cluster import PATIENT


@pytest.fixture
def start(clusters):
    def start_in(racks):
        cluster = clusters(nodes=len(racks), start=False, num_io_threads=1, admin_access="full", **PATIENT)
        for node, rack in zip(cluster.nodes.values(), racks, strict=True):
            node.start(broker_rack=rack)
        cluster.wait_ready()
        return cluster
    return start_in


def marked(cluster):
    return [row["broker"] for row in cluster.ask("rebalance", "--status")["brokers"] if row["is_in_maintenance"]]


def test_the_brokers_of_a_rack_are_checked_together_and_all_or_none_are_marked(start):
    cluster = start("abcac")
    cluster.place("spread", "3:1:2,5:4:2")
    cluster.place("crowded", "3:5:1")
    refusal = cluster.cairn("broker", "maintenance", "--rack", "c", status=1)
    assert "Stopping rack c would take 1 partitions below" in refusal and "crowded-0" in refusal
    assert "`cairn rebalance --execute`" in refusal
    assert marked(cluster) == []

    rows = cluster.ask("broker", "maintenance", "--rack", "c", "--force")
    assert [(row["broker"], row["is_in_maintenance"], row["is_safe_to_stop"], row["leaders"]) for row in rows] == [
        (3, True, False, 0), (5, True, False, 0)]

    cluster.cairn("topic", "delete", "crowded", "--permanent")
    assert cluster.cairn("broker", "maintenance", "--rack", "c").count("It is safe to stop") == 2
    assert "Stopping rack b would cost the metadata quorum" in cluster.cairn("broker", "maintenance", "--rack", "b", status=1)
    assert marked(cluster) == [3, 5]

    assert cluster.cairn("broker", "maintenance", "--rack", "c", "--end").count("has ended") == 2
    assert marked(cluster) == []
    assert [row["leader"] for row in cluster.ask("topic", "describe", "spread")] == [3, 5]


def test_a_rack_with_most_voters_is_refused_and_so_are_mistakes(start):
    cluster = start("aab")
    api = CheckedApi(cluster.nodes[3])
    assert "metadata quorum" in api.put("/v1/racks/a/maintenance", status=409)["error"]["message"]
    assert api.error("PUT", "/v1/racks/z/maintenance") == (404, "BROKER_ID_NOT_REGISTERED")
    assert "No broker is registered in that rack" in cluster.cairn("broker", "maintenance", "--rack", "z", status=1)
    for words in (), (1, "--rack", "a"), ("--rack", ""):
        cluster.cairn("broker", "maintenance", *words, status=2)
    assert marked(cluster) == []

    api.put("/v1/racks/b/maintenance", {"durationMs": 600000})
    assert marked(cluster) == [3]
    assert api.delete("/v1/racks/b/maintenance")["warning"] is None
    assert "No broker" in api.delete("/v1/racks/b/maintenance")["warning"]
    assert marked(cluster) == []
