"""The REST catalog, /v1/tables, and the rights on tables."""
import json
import urllib.parse

from support.audit import authors
from support.checked_api import CheckedApi
from support.cluster import wait_for
from support.http_api import SASL_PORT, Api, allow, basic, password_of, set_password, start_secured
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


def post_form(api, **form):
    return api.request("POST", TOKENS, urllib.parse.urlencode(form).encode(), {"Content-Type": "application/x-www-form-urlencoded"})


def log_in(node, user, password):
    return post_form(Api(node), grant_type="client_credentials", client_id=user, client_secret=password)


def catalog_error(response):
    error = response.json["error"]
    assert error["code"] == response.status and error["message"]
    return response.status, error["type"]


def oauth_error(response):
    assert response.json["error_description"]
    return response.status, response.json["error"]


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

    api = Api(cluster.nodes[1])
    for method, path in ("GET", TABLES + "/t"), ("POST", "/iceberg/v1/tables/rename"):
        assert catalog_error(api.request(method, path)) == (403, "ForbiddenException")
    assert oauth_error(log_in(cluster.nodes[1], "alice", "secret")) == (403, "unauthorized_client")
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


def test_every_error_has_the_form_of_the_specification(clusters, tmp_path):
    cluster = start_secured(clusters(1, start=False, **table_settings(tmp_path)), users=("alice",))
    node = cluster.nodes[1]
    alice = Api(node).login("alice")

    assert catalog_error(Api(node).request("GET", TABLES)) == (401, "NotAuthorizedException")
    assert catalog_error(alice.request("GET", TABLES, headers={"Host": "pages.example"})) == (403, "ForbiddenException")
    for method, path, expected in (
            ("GET", TABLES + "/%zz", (400, "BadRequestException")), ("GET", TABLES + "/t", (403, "ForbiddenException")),
            ("GET", "/iceberg", (404, "NotFoundException")), ("GET", "/iceberg/v1/namespaces/topics/views", (404, "NotFoundException")),
            ("GET", "/iceberg/v1/namespaces?parent=topic", (404, "NoSuchNamespaceException")),
            ("GET", "/iceberg/v1/namespaces?parent=topics%1Fmore", (404, "NoSuchNamespaceException")),
            ("DELETE", TABLES + "/t", (405, "UnsupportedOperationException"))):
        assert catalog_error(alice.request(method, path)) == expected, path
    assert alice.get("/iceberg/v1/namespaces?parent=topics") == {"namespaces": []}
    assert alice.request("GET", "/icebergs").code == "NOT_FOUND"

    assert oauth_error(Api(node).request("GET", TOKENS)) == (405, "invalid_request")
    assert oauth_error(post_form(Api(node), scope="catalog")) == (400, "invalid_request")
    assert oauth_error(post_form(Api(node), grant_type="password")) == (400, "unsupported_grant_type")
    assert oauth_error(log_in(node, "alice", "wrong")) == (401, "invalid_client")


def test_only_the_present_password_renews_a_token(clusters, tmp_path):
    cluster = start_secured(clusters(1, start=False, **table_settings(tmp_path)), users=("alice",))
    node = cluster.nodes[1]
    token = log_in(node, "alice", password_of("alice")).json["access_token"]
    with_token, with_password = Api(node, "Bearer " + token), Api(node, basic("alice", password_of("alice")))

    def exchange(api, subject=token):
        return post_form(api, grant_type="urn:ietf:params:oauth:grant-type:token-exchange", subject_token=subject)

    assert with_token.get("/iceberg/v1/config")["overrides"] == {"token-exchange-enabled": "false"}
    assert oauth_error(exchange(with_token)) == (400, "invalid_grant")
    assert oauth_error(exchange(with_password, "a token of another issuer")) == (400, "invalid_request")
    renewed = Api(node, "Bearer " + exchange(with_password).json["access_token"])
    assert listed(renewed) == []

    set_password(cluster, "alice", "another")
    wait_for(lambda: renewed.request("GET", TABLES).status == 401, "the end of the session")
    assert oauth_error(exchange(with_password)) == (401, "invalid_client")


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
