"""The console and what it is made of."""
import json
import shutil
import subprocess

import pytest

from clients import kcat
from cluster import ADMIN_PORT, PATIENT, wait_for

HOSTILE = '<img src=x onerror=alert(1)>"\\'


def look(node, path="/v1/cluster"):
    return json.loads(node.get(path))


def test_every_node_tells_the_whole_story(clusters):
    cluster = clusters(**PATIENT)
    cluster.create("t", partitions=6)
    kcat(cluster, "-P", "-t", "t", text="x\n" * 60)
    cluster.cairn("consume", "t", "--group", HOSTILE, "--count", 10)
    cluster.wait_in_sync("t")
    for node in cluster.nodes.values():
        seen = look(node)
        assert seen["self"]["id"] == node.id and seen["controller"] == cluster.controller().id
        assert sorted(broker["id"] for broker in seen["brokers"] if broker["alive"]) == [1, 2, 3]
        assert sum(broker["leads"] for broker in seen["brokers"]) == seen["partitions"] == 56
        assert seen["topics"][0]["name"] == "t" and seen["topics"][0]["partitions"] == 6
        assert seen["underReplicated"] == seen["offline"] == 0
        topic = look(node, "/v1/topic?name=t")
        assert sum(partition["end"] for partition in topic["partitions"]) <= 60
        # A broker that does not say in time where its partitions end is left out.
        group = wait_for(lambda: next((group for group in look(node, "/v1/groups")["groups"] if group["lag"] == 50), None), "the lag")
        assert (group["id"], group["members"]) == (HOSTILE, 0)
        assert "joined" in group["rebalances"][-1]["reason"]
    node.get("/v1/topic?name=nobody", 404)

    dead = cluster.leader("t")
    dead.kill()
    alive = next(node for node in cluster.nodes.values() if node is not dead)
    wait_for(lambda: look(alive)["underReplicated"] == 56, "the console to miss a broker")
    seen = look(alive)
    assert [broker["missing"] for broker in seen["brokers"] if not broker["alive"]] == [56]
    events = [(event["type"], event["from"], event["to"]) for event in seen["events"]]
    assert ("fenced", -1, dead.id) in events and ("isr-left", -1, dead.id) in events
    moved = next(event for event in seen["events"] if event["type"] == "leader" and event["from"] == dead.id)
    assert moved["count"] > 1 and moved["subject"]
    assert len(look(alive, "/v1/groups")["groups"]) <= 1  # Nobody waits for the dead.


@pytest.mark.skipif(not shutil.which("chromium"), reason="there is no browser")
def test_a_browser_shows_it(clusters, tmp_path):
    cluster = clusters(nodes=1)
    cluster.create("t")
    kcat(cluster, "-P", "-t", "t", text="x\n")
    cluster.cairn("consume", "t", "--group", HOSTILE, "--count", 1)
    page = subprocess.run(
        ["chromium", "--headless", "--no-sandbox", "--disable-gpu", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--user-data-dir=%s" % tmp_path, "--virtual-time-budget=5000",
         "--dump-dom", "http://%s:%d/#topic%%20t" % (cluster.nodes[1].host, ADMIN_PORT)],
        capture_output=True, text=True, timeout=170).stdout
    assert "All is well: 1 broker" in page
    assert "&lt;img src=x" in page and "<img" not in page
