"""The HTTP API's routes that list, undelete and permanently delete topics."""
import time

import pytest

from support.checked_api import CheckedApi
from support.cluster import wait_for
from support.http_api import Api, allow, start_secured
from support.undeleting import RETENTION

LIST, UNDELETE, PERMANENTLY = "/v1/deleted-topics", "/v1/deleted-topics/t/undelete", "/v1/topics/t?permanent=true"


@pytest.fixture
def api(clusters):
    return CheckedApi(clusters(1, admin_access="full").nodes[1])


def create(api, value, **configs):
    """Returns the id of a new topic `t` with one record."""
    api.post("/v1/topics", {"name": "t", "partitions": 1, "configs": configs}, 201)
    wait_for(lambda: api.request("GET", "/v1/topics/t").status == 200, "the topic")
    api.post("/v1/topics/t/records", {"value": value}, 200)
    return api.get("/v1/topics/t", 200)["id"]


def create_deleted(api, value, **configs):
    topic_id = create(api, value, **configs)
    api.delete("/v1/topics/t", status=204)
    return topic_id


def values(api, topic):
    return [record["value"] for record in api.get(f"/v1/topics/{topic}/records", 200)["records"]]


def deleted_ids(api):
    return [topic["id"] for topic in api.get(LIST)["topics"]]


def test_a_topic_is_listed_and_undeleted_at_any_node(clusters):
    apis = [CheckedApi(node) for node in clusters(admin_access="full").nodes.values()]
    topic_id = create(apis[0], "kept")

    for api in apis:
        begin_ms = time.time() * 1000
        api.delete("/v1/topics/t?permanent=false", status=204)
        listed = api.get(LIST)
        topic, = listed["topics"]
        assert (listed["retentionMs"], listed["fullDisk"]) == (86400000, None)
        assert (topic["name"], topic["id"], topic["partitions"], topic["offline"]) == ("t", topic_id, 1, 0)
        assert topic["user"] == "ANONYMOUS" and abs(topic["deletedMs"] - begin_ms) < 60000
        assert topic["expiresMs"] == topic["deletedMs"] + 86400000

        undeleted = api.post(UNDELETE)
        assert (undeleted["name"], undeleted["id"], undeleted["partitions"], undeleted["replacedId"]) == ("t", topic_id, 1, None)
        assert values(api, "t") == ["kept"] and deleted_ids(api) == []
        assert api.error("POST", UNDELETE) == (404, "UNKNOWN_TOPIC_OR_PARTITION")


def test_one_of_several_returns_under_another_name_or_in_place_of_a_newer_one(api):
    first, second, newest = create_deleted(api, "first"), create_deleted(api, "second"), create(api, "newest")
    assert api.error("POST", UNDELETE, {}) == (409, "DUPLICATE_RESOURCE")
    assert api.error("POST", UNDELETE, {"id": first}) == (409, "TOPIC_ALREADY_EXISTS")

    renamed = api.post(UNDELETE, {"id": first, "newName": "old"})
    assert renamed["name"] == "old" and "Restart" in " ".join(renamed["warnings"])
    assert api.post(UNDELETE, {"id": second, "replace": True})["replacedId"] == newest
    assert (values(api, "old"), values(api, "t"), deleted_ids(api)) == (["first"], ["second"], [newest])


def test_a_retention_is_raised_by_the_undelete(api):
    create_deleted(api, "kept", **{"retention.ms": "3600000"})

    assert api.error("POST", UNDELETE, {"configs": {"retention.ms": "1"}}) == (400, "INVALID_CONFIG")
    assert api.post(UNDELETE, {"configs": {"retention.ms": "-1"}})["warnings"] == []
    assert values(api, "t") == ["kept"]


def test_an_id_deletes_only_a_deleted_topic_permanently(api):
    old, in_use = create_deleted(api, "old"), create(api, "in use")
    assert api.error("DELETE", PERMANENTLY) == (409, "DUPLICATE_RESOURCE")
    assert api.error("DELETE", f"{PERMANENTLY}&id={in_use}") == (404, "UNKNOWN_TOPIC_ID")

    api.delete(f"{PERMANENTLY}&id={old}", status=204)
    assert api.error("DELETE", f"{PERMANENTLY}&id={old}") == (404, "UNKNOWN_TOPIC_ID")
    for query in "permanent=true&id=", "permanent=true&id=" + "A" * 22, "permanent=true&id=x", "id=", "id=" + "A" * 22, "permanent=yes", "permanently=true":
        assert api.error("DELETE", "/v1/topics/t?" + query) == (400, "INVALID_REQUEST"), query
    assert (values(api, "t"), deleted_ids(api)) == (["in use"], [])

    api.delete(PERMANENTLY, status=204)
    assert api.error("GET", "/v1/topics/t")[0] == 404 and deleted_ids(api) == []
    assert api.error("DELETE", "/v1/topics/__consumer_offsets?permanent=true") == (400, "INVALID_TOPIC_EXCEPTION")


def test_wrong_input_changes_nothing(api):
    topic_id = create_deleted(api, "kept")
    for body in ({"id": ""}, {"id": 7}, {"id": "A" * 22}, {"newName": 1}, {"newName": ""}, {"newName": "a b"}, {"replace": "yes"},
                 {"as": "u"}, {"configs": []}, {"configs": {"retention.ms": 5}}, {"configs": {"retention.ms": None}},
                 {"configs": {"retention.ms": "soon"}}, {"configs": {"segment.ms": "1000"}}):
        assert api.error("POST", UNDELETE, body)[0] == 400, body

    assert api.error("POST", UNDELETE + "?dryRun=true") == (400, "INVALID_REQUEST")
    assert deleted_ids(api) == [topic_id]


def test_a_cluster_that_keeps_none_says_so(clusters):
    api = CheckedApi(clusters(1, admin_access="full", **{RETENTION: 0}).nodes[1])
    create_deleted(api, "gone")

    assert api.get(LIST) == {"retentionMs": 0, "fullDisk": None, "topics": []}
    assert RETENTION in api.post(UNDELETE, status=404)["error"]["message"]


def test_a_read_only_node_has_none_of_the_routes(clusters):
    api = CheckedApi(clusters(1).nodes[1])
    for method, path in ("GET", LIST), ("POST", UNDELETE), ("DELETE", PERMANENTLY):
        assert api.error(method, path) == (403, "READ_ONLY")


def test_the_routes_run_with_the_rights_of_the_caller(clusters):
    cluster = start_secured(clusters(1, start=False), users=("admin", "alice"))
    admin, alice = (Api(cluster.nodes[1]).login(user) for user in ("admin", "alice"))
    create_deleted(admin, "secret")

    assert deleted_ids(alice) == []
    for method, path in ("POST", UNDELETE), ("DELETE", PERMANENTLY):
        Api(cluster.nodes[1]).call(method, path, status=401)
        assert alice.call(method, path, status=403)["error"]["code"] == "TOPIC_AUTHORIZATION_FAILED"

    for operation in "Delete", "Read", "Create":
        allow(cluster, "alice", operation, "--topic", "t")
    assert deleted_ids(alice) == []
    assert "time of its deletion" in alice.post(UNDELETE, status=403)["error"]["message"]

    admin.post(UNDELETE)
    cluster.cairn("acl", "remove", "alice", "read", "--topic", "t", "--deny")
    admin.delete("/v1/topics/t", status=204)
    assert [topic["user"] for topic in alice.get(LIST)["topics"]] == ["admin"]
    assert alice.post(UNDELETE, {"newName": "mine"}, 403)["error"]["code"] == "CLUSTER_AUTHORIZATION_FAILED"
    assert alice.post(UNDELETE)["name"] == "t"
