"""The REST catalog, /v1/tables, and the rights on tables."""
import json
import urllib.parse

from support.audit import authors
from support.checked_api import CheckedApi
from support.cluster import wait_for
from support.http_api import SASL_PORT, Api, allow, password_of, start_secured
from support.listener_tools import Connection
from support.restoring import write
from support.tables import path_of, table_settings, tables, wait_for_rows

TABLES, TOKENS = "/iceberg/v1/namespaces/topics/tables", "/iceberg/v1/oauth/tokens"
TOPIC_DENIED = 29


def start_table(cluster, topic):
    cluster.create(topic, iceberg_enable="true")
    write(cluster, topic, ["a"])
    return wait_for_rows(cluster, topic, 1)


def listed(api):
    return [identifier["name"] for identifier in api.get(TABLES, 200)["identifiers"]]


def log_in(node, user, password):
    form = urllib.parse.urlencode({"grant_type": "client_credentials", "client_id": user, "client_secret": password})
    return Api(node).request("POST", TOKENS, form.encode(), {"Content-Type": "application/x-www-form-urlencoded"})


def test_every_broker_serves_the_latest_commit(clusters, tmp_path):
    cluster = clusters(3, admin_access="full", **table_settings(tmp_path))
    table = start_table(cluster, "t")

    for api in map(CheckedApi, cluster.nodes.values()):
        wait_for(lambda api=api: api.request("GET", TABLES + "/t").json.get("metadata-location") == table["metadata"], "the commit")
        assert api.get(TABLES + "/t", 200)["metadata"] == json.loads(path_of(table["metadata"]).read_text())
        assert listed(api) == ["t"]

        summary, = api.get("/v1/tables", 200)["tables"]
        assert (summary["rows"], summary["problem"], summary["writer"]) == (1, None, cluster.leader("t").id)
        assert api.get("/v1/tables/t")["tables"][0]["columns"] == table["columns"]


def test_the_catalog_changes_nothing_and_names_what_it_lacks(clusters, tmp_path):
    cluster = clusters(1, admin_access="full", **table_settings(tmp_path))
    api = Api(cluster.nodes[1])
    start_table(cluster, "t")
    cluster.create("plain")

    assert all(endpoint.startswith("GET ") for endpoint in api.get("/iceberg/v1/config", 200)["endpoints"])
    for method, path in ("DELETE", TABLES + "/t"), ("POST", TABLES + "/t"), ("POST", TABLES):
        assert api.request(method, path, {}).status == 405
    assert api.get("/iceberg/v1/namespaces/other/tables", 404)["error"]["type"] == "NoSuchNamespaceException"

    cluster.cairn("topic", "delete", "t")
    for name in "t", "plain", "absent", urllib.parse.quote("t+" + tables(cluster)[0]["id"]):
        assert api.get(f"{TABLES}/{name}", 404)["error"]["type"] == "NoSuchTableException"
    assert listed(api) == []


def test_a_read_only_node_has_no_catalog(clusters, tmp_path):
    cluster = clusters(1, **table_settings(tmp_path))
    table = start_table(cluster, "t")

    assert Api(cluster.nodes[1]).request("GET", TABLES + "/t").status == 403
    assert table["metadata"] in table["duckdb"]


def test_the_catalog_needs_a_login_and_read(clusters, tmp_path):
    cluster = start_secured(clusters(1, start=False, **table_settings(tmp_path)), users=("alice",))
    node = cluster.nodes[1]
    start_table(cluster, "t")
    for path in TABLES, TABLES + "/t", "/iceberg/v1/config", "/v1/tables":
        Api(node).get(path, 401)
    assert log_in(node, "alice", "wrong").status == 401

    alice = Api(node, "Bearer " + log_in(node, "alice", password_of("alice")).json["access_token"])
    assert alice.get("/v1/tables", 200)["tables"] == []
    allow(cluster, "alice", "Describe", "--topic", "t")
    wait_for(lambda: alice.get("/v1/tables", 200)["tables"], "the ACL")
    assert listed(alice) == []
    assert alice.get(TABLES + "/t", 403) == alice.get(TABLES + "/absent", 403)

    allow(cluster, "alice", "Read", "--topic", "t")
    wait_for(lambda: listed(alice) == ["t"], "the ACL")
    alice.get(TABLES + "/t", 200)


def test_enabling_needs_read_and_dropping_needs_delete(clusters, tmp_path):
    plain = f'org.apache.kafka.common.security.plain.PlainLoginModule required user_eve="{password_of("eve")}";'
    cluster = start_secured(clusters(1, start=False, audit_log_enable="true", **table_settings(tmp_path)), (),
                            sasl_enabled_mechanisms="PLAIN", sasl_jaas_config=plain)
    eve = Connection(cluster.nodes[1], SASL_PORT)
    assert eve.logs_in("eve", password_of("eve"))

    def switch(value):
        resource = {"resource_type": 2, "resource_name": "t", "configs": [{"name": "iceberg.enable", "value": value}]}
        return eve.call("incremental_alter_configs", 1, resources=[resource])["responses"][0]["error_code"]

    def create():
        topic = {"name": "t", "num_partitions": 1, "replication_factor": 1, "configs": [{"name": "iceberg.enable", "value": "true"}]}
        return eve.call("create_topics", 7, topics=[topic], timeout_ms=1000)["topics"][0]["error_code"]

    for operation in "Create", "AlterConfigs":
        allow(cluster, "eve", operation, "--topic", "t")
    assert create() == TOPIC_DENIED
    cluster.create("t")
    assert switch("true") == TOPIC_DENIED and tables(cluster) == []

    allow(cluster, "eve", "Read", "--topic", "t")
    assert switch("true") == switch("false") == 0
    assert eve.call("drop_table", 0, name="t")["error_code"] == TOPIC_DENIED

    allow(cluster, "eve", "Delete", "--topic", "t")
    assert "no confirmation" in eve.call("drop_table", 0, name="t", only_confirms=True)["error_message"]
    assert len(tables(cluster)) == 1
    assert eve.call("drop_table", 0, name="t")["error_code"] == 0
    assert authors(cluster, "table dropped", resource="t") == ["eve"]
