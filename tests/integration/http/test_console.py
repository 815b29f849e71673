"""The console and what it is made of."""
import gzip
import json
import pathlib
import urllib.request

from support.clients import kcat
from support.cluster import ADMIN_PORT, PATIENT, ROOT, wait_for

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


def test_the_binary_holds_all_files_of_the_console_in_200_kb(clusters):
    """What they do in a browser is tested by `make test-console`."""
    node = clusters(nodes=1).nodes[1]
    folder = pathlib.Path(ROOT, "broker/front/console")
    files = [path for path in folder.rglob("*.*") if path.suffix not in (".sh", ".md")]
    assert folder / "main.js" in files
    size = 0
    for path in files:
        url = "http://%s:%d/%s" % (node.host, ADMIN_PORT, path.relative_to(folder))
        request = urllib.request.Request(url, headers={"Accept-Encoding": "gzip"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
            compressed = response.read()
        assert gzip.decompress(compressed) == path.read_bytes(), path
        size += len(compressed)
    assert size <= 200_000
