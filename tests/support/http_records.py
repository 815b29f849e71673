"""Test helpers for records in the HTTP API."""
import random
from urllib.parse import urlencode

from support.cluster import wait_for
from support.http_api import Api


def path(topic, tail="", **query):
    return f"/v1/topics/{topic}/records{tail}?" + urlencode({name.rstrip("_"): value for name, value in query.items()})


def create(cluster, topic, *arguments, **config):
    """Returns a client of node 1 when all nodes know the topic."""
    cluster.create(topic, *arguments, **config)
    for node in cluster.nodes.values():
        wait_for(lambda node=node: Api(node).request("GET", path(topic)).status == 200, "the topic")
    return Api(cluster.nodes[1])


def values(page):
    return [record["value"] for record in page["records"]]


def read_pages(cluster, topic, **query):
    """Each page from another node."""
    records, nodes, cursor = [], list(cluster.nodes.values()), ""
    while cursor is not None:
        page = Api(random.choice(nodes)).get(path(topic, cursor=cursor, **query))
        assert len(page["records"]) <= query.get("limit", 100)
        records += page["records"]
        cursor = page["next"]
    assert page["progress"]["remainingRecords"] == 0
    return records
