"""The HTTP API for topics, configs, reassignments, ACLs, users and quotas, on three nodes with ACLs."""
import functools
import json
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

from support.cluster import GUARD_S, PATIENT, Cluster, wait_for
from support.http_api import SASL_PORT, Api, start_secured

INVALID = 400, "INVALID_REQUEST"
UNKNOWN = 404, "UNKNOWN_TOPIC_OR_PARTITION"
NOT_ON_TOPIC = 403, "TOPIC_AUTHORIZATION_FAILED"
NOT_ON_CLUSTER = 403, "CLUSTER_AUTHORIZATION_FAILED"


@pytest.fixture(scope="module", name="shared")
def shared_cluster() -> Iterator[Cluster]:
    cluster = Cluster(3, audit_log_enable="true", ssl_key_password="hidden-password", **PATIENT)
    try:
        yield start_secured(cluster, ("admin", "eve"))
    finally:
        cluster.end(failed=False)


@functools.cache
def roots(cluster: Cluster) -> list[Api]:
    """The super user at each node."""
    first = Api(cluster.nodes[1]).login("admin")
    return [first.at(node) for node in cluster.nodes.values()]


def error(client: Api, method: str, path: str, body: Any = None) -> tuple[int, str]:
    response = client.request(method, path, body)
    assert response.status >= 400 and response.json["error"]["message"], f"{method} {path}: {response.body!r}"
    return response.status, response.code


def create(client: Api, name: str, **more: Any) -> None:
    client.call("POST", "/v1/topics", {"name": name, **more}, 201)
    wait_for(lambda: client.request("GET", f"/v1/topics/{name}").json.get("records") == 0, "the leaders of " + name)


def configs(client: Api, path: str) -> dict[str, Any]:
    return {config["name"]: config for config in client.get(path + "/configs")["configs"]}


def allow(client: Api, operation: str, name: str, kind: str = "TOPIC") -> None:
    acl = {"resourceType": kind, "resourceName": name, "principal": "User:eve", "operation": operation}
    client.call("POST", "/v1/acls", {"acls": [acl]}, 201)


def test_a_topic_is_changed_and_read_at_any_node(shared: Cluster) -> None:
    one, two, three = roots(shared)
    assert one.call("POST", "/v1/topics", {"name": "life", "partitions": 2, "dryRun": True}, 201)["partitions"] == 2
    assert error(one, "GET", "/v1/topics/life") == UNKNOWN
    create(one, "life", partitions=2, configs={"retention.ms": "3600000"})
    assert error(two, "POST", "/v1/topics", {"name": "life"}) == (409, "TOPIC_ALREADY_EXISTS")
    assert two.call("POST", "/v1/topics/life/partitions", {"count": 3}) == {"name": "life", "partitions": 3}
    assert error(two, "POST", "/v1/topics/life/partitions", {"count": 2}) == (400, "INVALID_PARTITIONS")
    shared.cairn("produce", "life", "--partition", 1, text="a\nb\nc\nd\n")
    for client in one, two, three:
        topic = client.get("/v1/topics/life")
        assert (topic["partitionCount"], topic["replicationFactor"], topic["records"]) == (3, 3, 4)
        written = topic["partitions"][1]
        assert (written["startOffset"], written["lastStableOffset"], written["endOffset"]) == (0, 4, 4)
        assert sorted(replica["broker"] for replica in written["replicas"] if replica["bytes"] > 0) == [1, 2, 3]
        assert topic["bytes"] == 3 * written["replicas"][0]["bytes"]
    assert [row["partition"] for row in one.get("/v1/topics/life?offset=1&limit=1")["partitions"]] == [1]
    producers = three.get("/v1/topics/life/producers")
    assert [(row["partition"], row["lastSequence"]) for row in producers["producers"]] == [(1, 3)]

    deleted = three.call("POST", "/v1/topics/life/delete-records", {"offset": 3})["partitions"]
    assert [row["startOffset"] for row in deleted] == [None, 3, None]
    assert deleted[0]["error"]["code"] == "OFFSET_OUT_OF_RANGE"
    assert error(one, "POST", "/v1/topics/life/delete-records", {"offset": 9}) == (400, "OFFSET_OUT_OF_RANGE")
    assert error(one, "POST", "/v1/topics/life/delete-records", {"offset": 0, "partitions": [3]}) == UNKNOWN
    assert one.get("/v1/topics?contains=life")["topics"][0]["records"] == 1
    two.call("DELETE", "/v1/topics/life", status=204)
    assert error(two, "DELETE", "/v1/topics/life") == UNKNOWN


def test_the_list_is_filtered_sorted_and_paged(shared: Cluster) -> None:
    root = roots(shared)[1]
    for name, partitions in ("Page-b", 3), ("Page-a", 2), ("Page-c", 1):
        create(root, name, partitions=partitions)
    shared.cairn("produce", "Page-c", text="x\n")

    def names(query: str) -> str:
        page = root.get("/v1/topics?contains=pAGE-&" + query)
        assert page["total"] == 3
        return "".join(topic["name"][-1] for topic in page["topics"])

    assert [names("sort=" + order) for order in ("name", "-name", "partitions", "-partitions", "-bytes", "health")] == [
        "abc", "cba", "cab", "bac", "cab", "abc"]
    assert [names(query) for query in ("offset=1&limit=1", "offset=3", "sort=bytes&offset=2")] == ["b", "", "c"]


def test_configs(shared: Cluster) -> None:
    one, two, three = roots(shared)
    create(one, "tuned", configs={"retention.ms": "3600000"})
    retention = configs(one, "/v1/topics/tuned")["retention.ms"]
    assert (retention["value"], retention["default"], retention["source"]) == ("3600000", "604800000", "DYNAMIC_TOPIC_CONFIG")
    assert retention["doc"]
    for path, name, source in (("/v1/topics/tuned", "retention.bytes", "TOPIC"), ("/v1/brokers/3", "log.retention.bytes", "BROKER"),
                               ("/v1/brokers/default", "log.roll.ms", "DEFAULT_BROKER"),
                               ("/v1/groups/a%2Fb", "consumer.session.timeout.ms", "GROUP")):
        before = configs(two, path).get(name)
        assert error(one, "PATCH", path + "/configs", {"configs": {name: "many"}})[0] == 400
        one.call("PATCH", path + "/configs", {"configs": {name: "50000"}, "dryRun": True}, 204)
        assert configs(two, path).get(name) == before
        one.call("PATCH", path + "/configs", {"configs": {name: "50000"}}, 204)
        after = configs(two, path)[name]
        assert (after["value"], after["source"]) == ("50000", f"DYNAMIC_{source}_CONFIG")
        assert not before or after["default"] == before["value"]
        three.call("PATCH", path + "/configs", {"configs": {name: None}}, 204)
        assert configs(two, path).get(name) == before
    broker = configs(one, "/v1/brokers/2")
    assert broker["node.id"]["value"] == "2" and broker["node.id"]["readOnly"]
    assert broker["ssl.key.password"]["sensitive"] and "hidden-password" not in json.dumps(broker)
    assert error(one, "GET", "/v1/brokers/9/configs") == (404, "BROKER_ID_NOT_REGISTERED")


def test_users_get_passwords_that_kafka_clients_can_use(shared: Cluster) -> None:
    one, two, _ = roots(shared)
    password = "s3cret-\u00e9"

    def credentials() -> list[Any]:
        return [user["credentials"] for user in two.get("/v1/users")["users"] if user["name"] == "ann"]

    assert one.call("PUT", "/v1/users/ann", {"password": password, "iterations": 5000}, 204) is None
    assert credentials() == [[
        {"mechanism": "SCRAM-SHA-256", "iterations": 5000}, {"mechanism": "SCRAM-SHA-512", "iterations": 5000}]]
    for mechanism in "SCRAM-SHA-256", "SCRAM-SHA-512":
        subprocess.run(["kcat", "-L", "-b", f"{two.node.host}:{SASL_PORT}", "-m", str(GUARD_S),
                        "-Xsecurity.protocol=SASL_PLAINTEXT", "-Xsasl.username=ann", f"-Xsasl.password={password}",
                        f"-Xsasl.mechanism={mechanism}"], check=True, capture_output=True)
    two.call("DELETE", "/v1/users/ann?mechanism=SCRAM-SHA-256", status=204)
    assert credentials() == [[{"mechanism": "SCRAM-SHA-512", "iterations": 5000}]]
    two.call("DELETE", "/v1/users/ann", status=204)
    assert error(two, "DELETE", "/v1/users/ann") == (404, "RESOURCE_NOT_FOUND")
    assert not any("s3cret" in node.log() for node in shared.nodes.values())


def test_quotas(shared: Cluster) -> None:
    one, two, _ = roots(shared)
    entity = {"user": "ann", "clientId": None}
    one.call("PATCH", "/v1/quotas", {"entity": entity, "values": {"producer_byte_rate": 1024, "request_percentage": 2.5}}, 204)
    one.call("PATCH", "/v1/quotas", {"entity": entity, "values": {"producer_byte_rate": None}}, 204)
    assert two.get("/v1/quotas") == {"unreachable": [], "quotas": [{
        "entity": entity, "values": {"request_percentage": 2.5}, "use": {"request_percentage": {"total": 0, "busiestBroker": 0, "throttled": 0}}}]}
    assert error(one, "PATCH", "/v1/quotas", {"entity": entity, "values": {"connection_creation_rate": 1}}) == INVALID


def test_a_throttled_principal_gets_429_and_not_a_timeout(shared: Cluster) -> None:
    root = roots(shared)[0]
    root.call("PUT", "/v1/users/greedy", {"password": "greedy"}, 204)
    greedy = Api(root.node).login("greedy", "greedy")
    acl = {"resourceType": "TOPIC", "resourceName": "greedy", "patternType": "PREFIXED", "principal": "User:greedy",
           "operation": "CREATE"}
    root.call("POST", "/v1/acls", {"acls": [acl]}, 201)
    root.call("PATCH", "/v1/quotas", {"entity": {"user": "greedy"}, "values": {"controller_mutation_rate": 0.01}}, 204)
    greedy.call("POST", "/v1/topics", {"name": "greedy1", "partitions": 4}, 201)
    assert error(greedy, "POST", "/v1/topics", {"name": "greedy2"}) == (429, "THROTTLING_QUOTA_EXCEEDED")
    root.call("PATCH", "/v1/quotas", {"entity": {"user": "greedy"}, "values": {"controller_mutation_rate": None}}, 204)
    root.call("DELETE", "/v1/users/greedy", status=204)


def test_acls(shared: Cluster) -> None:
    one, two, _ = roots(shared)
    acl = {"resourceType": "GROUP", "resourceName": "pay", "patternType": "PREFIXED", "principal": "User:ann", "host": "*",
           "operation": "READ", "permission": "DENY"}
    assert error(one, "POST", "/v1/acls", {"acls": [acl, {**acl, "principal": "ann"}]}) == INVALID
    assert one.get("/v1/acls?principal=User:ann") == {"acls": []}
    assert one.call("POST", "/v1/acls", {"acls": [acl]}, 201) == {"acls": [acl]}
    assert two.get("/v1/acls?patternType=MATCH&resourceName=payments") == {"acls": [acl]}
    for too_wide in "", "?principle=User:ann", "?resourceType=GROUP&name=other":
        assert error(two, "DELETE", "/v1/acls" + too_wide) == INVALID
    assert two.call("DELETE", "/v1/acls?principal=User:ann") == {"acls": [acl]}
    assert one.get("/v1/acls?principal=User:ann") == {"acls": []}


def test_a_principal_may_do_what_its_acls_allow(shared: Cluster) -> None:
    root, eve = roots(shared)[0], Api(shared.nodes[2]).login("eve")
    create(root, "secret")
    for name in "secret", "absent":
        for method, path, body in (("GET", "", None), ("DELETE", "", None), ("GET", "/producers", None),
                                   ("GET", "/configs", None), ("PATCH", "/configs", {"configs": {"retention.ms": "1"}}),
                                   ("POST", "/partitions", {"count": 2}), ("POST", "/delete-records", {"offset": 0})):
            assert error(eve, method, f"/v1/topics/{name}{path}", body) == NOT_ON_TOPIC
        assert error(eve, "POST", "/v1/topics", {"name": name}) == NOT_ON_TOPIC
        move = {"partitions": [{"topic": name, "partition": 0, "replicas": [1]}], "dryRun": True}
        assert error(eve, "POST", "/v1/reassignments", move) == NOT_ON_CLUSTER
        assert error(eve, "DELETE", "/v1/reassignments?topic=" + name) == NOT_ON_CLUSTER
        assert error(eve, "POST", f"/v1/topics/{name}/elect-leaders") == NOT_ON_CLUSTER
    acl = {"resourceType": "TOPIC", "resourceName": "*", "principal": "User:eve", "operation": "ALL"}
    for method, path, change in (
            ("GET", "/acls", None), ("POST", "/acls", {"acls": [acl]}), ("DELETE", "/acls?host=*", None),
            ("GET", "/users", None), ("PUT", "/users/admin", {"password": "x"}), ("DELETE", "/users/admin", None),
            ("GET", "/quotas", None), ("PATCH", "/quotas", {"entity": {"user": "a"}, "values": {"request_percentage": 1}}),
            ("GET", "/reassignments", None), ("GET", "/brokers/1/configs", None), ("GET", "/brokers/9/configs", None),
            ("PATCH", "/brokers/default/configs", {"configs": {"log.roll.ms": "1"}})):
        assert error(eve, method, "/v1" + path, change) == NOT_ON_CLUSTER
    assert error(eve, "GET", "/v1/groups/g/configs") == (403, "GROUP_AUTHORIZATION_FAILED")
    assert eve.get("/v1/topics?internal=true") == {"total": 0, "topics": []}

    allow(root, "DESCRIBE", "secret")
    assert [(row["name"], row["records"], row["bytes"]) for row in eve.get("/v1/topics")["topics"]] == [("secret", 0, None)]
    assert error(eve, "GET", "/v1/topics/secret/producers") == NOT_ON_TOPIC
    assert error(eve, "DELETE", "/v1/topics/secret") == NOT_ON_TOPIC
    allow(root, "DESCRIBE", "kafka-cluster", "CLUSTER")
    assert eve.get("/v1/topics/secret")["bytes"] == 0
    allow(root, "ALTER_CONFIGS", "secret")
    eve.call("PATCH", "/v1/topics/secret/configs", {"configs": {"retention.ms": "7777777"}}, 204)
    assert any("User:eve" in line and "7777777" in line for node in shared.nodes.values() for line in node.log().splitlines())


@pytest.mark.parametrize("method, path, body", [
    ("GET", "/topics?limit=0", None), ("GET", "/topics?sort=age", None), ("GET", "/brokers/x/configs", None),
    ("POST", "/topics", None), ("POST", "/topics", {"name": "a", "partition": 3}), ("POST", "/topics", {"name": "a" * 40000}),
    ("POST", "/topics", {"name": "a", "configs": {"retention.ms": 5}}), ("POST", "/topics/a/partitions", {}),
    ("POST", "/topics/a/elect-leaders", {"type": "any"}), ("PATCH", "/topics/a/configs", {"configs": []}),
    ("POST", "/reassignments", {"partitions": [7]}), ("DELETE", "/reassignments", None), ("GET", "/acls?operation=FLY", None),
    ("POST", "/acls", {"acls": []}), ("PUT", "/users/a", {"password": "x", "iterations": 1}),
    ("DELETE", "/users/a?mechanisms=SCRAM-SHA-256", None), ("PATCH", "/quotas", {"entity": {"user": "a"}, "values": {}}),
])
def test_bad_input_is_rejected(shared: Cluster, method: str, path: str, body: Any) -> None:
    assert error(roots(shared)[0], method, "/v1" + path, body) == INVALID


def test_a_change_rejects_a_dry_run_or_a_filter_that_it_would_ignore(shared: Cluster) -> None:
    root = roots(shared)[0]
    create(root, "kept")
    root.post("/v1/topics/kept/records", {"value": "x"})
    acl = {"resourceType": "TOPIC", "resourceName": "kept", "principal": "User:kept", "operation": "READ"}
    for path in "/topics/kept", "/groups/kept", "/users/kept", "/acls?principal=User:kept", "/reassignments?topic=kept":
        assert error(root, "DELETE", "/v1" + path, {"dryRun": True}) == INVALID, path
        assert error(root, "DELETE", "/v1" + path + ("&" if "?" in path else "?") + "dryRun=true") == INVALID, path
    for method, path, body in (
            ("POST", "/topics", {"name": "unborn"}), ("POST", "/topics/kept/partitions", {"count": 2}),
            ("POST", "/topics/kept/delete-records", {"offset": -1}), ("POST", "/topics/kept/elect-leaders", None),
            ("POST", "/topics/kept/records", {"value": "y"}), ("PATCH", "/topics/kept/configs", {"configs": {"retention.ms": "1"}}),
            ("POST", "/groups/kept/reset-offsets", {"to": "latest", "topic": "kept"}), ("POST", "/acls", {"acls": [acl]}),
            ("POST", "/reassignments", {"partitions": [{"topic": "kept", "partition": 0, "replicas": [1]}]}),
            ("PUT", "/users/kept", {"password": "x"}),
            ("PATCH", "/quotas", {"entity": {"user": "kept"}, "values": {"request_percentage": 1}})):
        assert error(root, method, f"/v1{path}?dryRun=true", body) == INVALID, path
    assert root.get("/v1/topics/kept")["records"] == 1


def test_a_limit_or_a_cleanup_policy_is_not_a_lack_of_rights(shared: Cluster) -> None:
    root = roots(shared)[0]
    create(root, "compacted", configs={"cleanup.policy": "compact"})
    for path, body in (("", {"name": "huge", "partitions": 1000000}), ("/compacted/partitions", {"count": 1000000}),
                       ("/compacted/delete-records", {"offset": 0})):
        assert error(root, "POST", "/v1/topics" + path, body) == (400, "POLICY_VIOLATION")


def test_reassignments_and_a_broker_that_is_down(clusters: Any) -> None:
    cluster = start_secured(clusters(start=False, **PATIENT), ("admin",))
    one, two, _ = roots(cluster)
    cluster.place("moved", "1")
    cluster.place("lost", "3")

    def move(*replicas: int, **more: bool) -> dict[str, Any]:
        return {"partitions": [{"topic": "moved", "partition": 0, "replicas": replicas}], **more}

    def partition() -> Any:
        return one.get("/v1/topics/moved")["partitions"][0]

    assert one.call("POST", "/v1/reassignments", move(2, dryRun=True))["partitions"] == [
        {"topic": "moved", "partition": 0, "current": [1], "replicas": [2], "adding": [2], "removing": [1], "warnings": [], "error": None}]
    assert partition()["isr"] == [1]
    for wrong in move(2, 2), move(9):
        assert error(one, "POST", "/v1/reassignments", wrong) == (400, "INVALID_REPLICA_ASSIGNMENT")
    two.call("POST", "/v1/reassignments", move(2, 1))
    wait_for(lambda: len(partition()["isr"]) == 2, "the new replica")
    for elected in True, False:
        assert one.call("POST", "/v1/topics/moved/elect-leaders")["partitions"] == [
            {"partition": 0, "elected": elected, "error": None}]
    assert partition()["leader"] == 2

    cluster.nodes[3].kill()
    wait_for(lambda: one.get("/v1/topics/lost")["offline"], "broker 3 to be fenced")
    assert [(row["name"], row["records"], row["bytes"]) for row in two.get("/v1/topics?sort=health")["topics"]] == [
        ("lost", None, None), ("moved", 0, 0)]
    assert one.get("/v1/topics/lost/producers") == {"producers": [], "unavailablePartitions": [0]}
    assert error(one, "POST", "/v1/topics/lost/delete-records", {"offset": 0}) == (503, "LEADER_NOT_AVAILABLE")
    one.call("POST", "/v1/reassignments", move(2, 3))
    assert two.get("/v1/reassignments")["reassignments"] == [
        {"topic": "moved", "partition": 0, "replicas": [2, 3, 1], "adding": [3], "removing": [1]}]
    assert two.call("DELETE", "/v1/reassignments?topic=moved")["partitions"] == [{"topic": "moved", "partition": 0, "error": None}]
    assert error(two, "DELETE", "/v1/reassignments?topic=moved") == (404, "NO_REASSIGNMENT_IN_PROGRESS")


def test_every_path_of_the_openapi_file_is_served(shared: Cluster) -> None:
    """tests/unit/http/openapi_test.c compares the other paths with the route tables."""
    document = roots(shared)[2].get("/v1/openapi.json")
    paths = [path for path, methods in document["paths"].items()
             if methods.get("get", {}).get("tags") in (["node"], ["status"], ["session"])]
    assert {"/metrics", "/v1/cluster", "/v1/session"} <= set(paths)
    create(roots(shared)[2], "listed")
    for path in paths:
        assert roots(shared)[2].request("GET", path + "?name=listed").status == 200, path
