"""Who may use the HTTP API: admin.access, logins, sessions, ACLs, other sites, and ActAs."""
from __future__ import annotations

import base64
import contextlib
import gzip
import http.client
import json
import socket
import struct
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from support.cluster import ADMIN_PORT, CONTROLLER_PORT, GUARD_S, Cluster, Node, wait_for
from support.http_api import (SASL_PORT, Api, Response, allow, basic, password_of, set_password, start_secured, start_secured_node,
                              wait_for_login)
from support.http_audit import audit_lines
from support.raw_http import converse
from support.tls import Certificates

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required "
OAUTH = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ;"
UNSECURED = "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
GUARDED = ["/v1/cluster", "/v1/topic?name=open", "/v1/groups", "/v1/topics", "/v1/openapi.json", "/v1/nothing"]
ACT_AS, CLUSTER_AUTHORIZATION_FAILED = 31006, 31


def origin_of(node: Node) -> str:
    return f"http://{node.host}:{ADMIN_PORT}"


def topics_of(api: Api) -> list[str]:
    return [topic["name"] for topic in api.get("/v1/topics?internal=false")["topics"]]


@pytest.fixture(scope="module")
def secured() -> Iterator[Cluster]:
    """alice may describe the topic "open" and the group "readers"; bob may do nothing."""
    cluster = Cluster(nodes=2)
    cluster.settings.update({"listener.name.sasl_plaintext.plain.sasl.jaas.config": PLAIN + 'user_carol="c";',
                             "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config": OAUTH,
                             "listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class": UNSECURED})
    try:
        start_secured(cluster, audit_log_enable="true", admin_allowed_hosts="kafka.example.com",
                      connection_failed_authentication_delay_ms=1, offsets_topic_num_partitions=1,
                      offsets_topic_replication_factor=1, broker_hang_timeout_ms=0,
                      sasl_enabled_mechanisms="PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER")
        for topic in "open", "secret":
            cluster.create(topic)
        allow(cluster, "alice", "Describe", "--group", "readers")
        allow(cluster, "alice", "Read", "--topic", "open")
        for node in cluster.nodes.values():
            alice = Api(node).login("alice")
            wait_for(lambda alice=alice: topics_of(alice) == ["open"], "the ACLs")
        yield cluster
    finally:
        cluster.end(False)


@pytest.fixture(scope="module")
def open_node() -> Iterator[Node]:
    cluster = Cluster(nodes=1, admin_access="full")
    yield cluster.start().nodes[1]
    cluster.end(False)


# ---- admin.access ----

def test_without_full_access_a_node_shows_its_status_to_its_users_and_nothing_else(clusters: Any) -> None:
    cluster = start_secured(clusters(nodes=2, start=False, num_io_threads=3), admin_access="read-only")
    for name in "open", "secret":
        cluster.create(name)
    cluster.cairn("kafka-acls", "--add", "--allow-principal", "User:alice", "--operation", "Describe", "--topic", "open")
    one, two = cluster.nodes.values()

    assert {Api(one).request("GET", path).status for path in GUARDED} == {401}
    assert {Api(one).request("GET", path).status for path in ("/", "/livez", "/readyz", "/metrics")} == {200}
    assert Api(one).get("/v1/session") == {"access": "read-only", "loginRequired": True, "principal": None,
                                           "methods": ["password"], "node": 1, "consoles": []}

    alice, admin = Api(one).login("alice").at(two), Api(one, basic("admin", password_of("admin")))
    wait_for(lambda: [topic["name"] for topic in alice.get("/v1/cluster")["topics"]] == ["open"], "the ACL")
    assert alice.request("GET", "/v1/topic?name=secret").status == 404
    assert admin.get("/v1/topic?name=secret")["name"] == "secret"
    assert admin.request("GET", "/v1/cluster", headers={"Origin": "http://other.example"}).code == "CROSS_SITE_REQUEST"
    for method, path in ("GET", "/v1/topics/open/configs"), ("DELETE", "/v1/topics/open"):
        assert admin.call(method, path, status=403)["error"]["code"] == "READ_ONLY"


def test_without_full_access_or_logins_loopback_needs_a_known_host(clusters: Any) -> None:
    cluster = clusters(nodes=1, admin_allowed_hosts="a.example", admin_advertised_url="https://ops.example/kafka")
    cluster.create("t")
    api = Api(cluster.nodes[1])

    for path in "/", "/v1/cluster", "/v1/groups", "/v1/topic?name=t", "/v1/session", "/metrics":
        assert api.request("GET", path, headers={"Host": "pages.example"}).code == "HOST_NOT_ALLOWED", path
    assert "Host" in api.request("GET", "/iceberg/v1/config", headers={"Host": "pages.example"}).json["error"]["message"]
    for host in "a.example", "ops.example", "localhost:19644":
        assert api.request("GET", "/kafka/v1/topic?name=t", headers={"Host": host}).json["name"] == "t"
    assert api.get("/v1/session")["loginRequired"] is False


def test_without_authentication_calls_run_as_anonymous(open_node: Node) -> None:
    api = Api(open_node)
    session = api.get("/v1/session")
    assert (session["access"], session["loginRequired"], session["principal"]) == ("full", False, "User:ANONYMOUS")
    api.post("/v1/topics", {"name": "made"}, 201)
    assert api.post("/v1/session", status=409)["error"]["code"] == "SECURITY_DISABLED"
    assert "admin.access=full" not in open_node.log()


def test_a_login_is_required_when_only_another_broker_has_authentication(clusters: Any) -> None:
    cluster = clusters(nodes=2, start=False, admin_access="full", sasl_enabled_mechanisms="SCRAM-SHA-256")
    cluster.nodes[1].start()
    start_secured_node(cluster.nodes[2])
    cluster.wait_ready()
    api = Api(cluster.nodes[1])
    wait_for(lambda: api.get("/v1/session")["loginRequired"], "node 1 to hear of the other listener")
    api.get("/v1/topics", 401)


@pytest.mark.parametrize("setting", ["admin.advertised.url=http://a.example/path?query", "admin.advertised.url=a.example",
                                     "admin.advertised.url=http://a;script-src", "admin.allowed.hosts=*.example"])
def test_a_malformed_setting_stops_the_start(clusters: Any, setting: str) -> None:
    name, value = setting.split("=")
    command = clusters(nodes=1, start=False).nodes[1].configure(**{name: value})
    done = subprocess.run(command, capture_output=True, text=True, timeout=GUARD_S, check=False)
    assert done.returncode == 1 and f"{name}: '{value}' is not" in done.stderr


@pytest.mark.parametrize(("settings", "warning"), [
    ({}, "admin.access=full without authentication"),
    ({"listener_security_protocol_map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "inter_broker_listener_name": "PLAINTEXT",
      "sasl_enabled_mechanisms": "PLAIN", "sasl_mechanism_inter_broker_protocol": "PLAIN",
      "sasl_jaas_config": PLAIN + 'username="a" password="a" user_a="a";'}, "admin.access=full without TLS")])
def test_an_exposed_listener_is_warned_of(clusters: Any, settings: dict[str, str], warning: str) -> None:
    """No machine has this address, so the node ends when it has logged its warnings."""
    node = clusters(nodes=1, start=False).nodes[1]
    command = node.configure(admin_listeners="http://192.0.2.1:9644", admin_access="full", **settings)
    done = subprocess.run(command, capture_output=True, text=True, timeout=GUARD_S, check=False)
    assert warning in done.stdout and "cannot listen on 192.0.2.1" in done.stderr


# ---- logins ----

def test_only_probes_metrics_and_the_page_need_no_login(secured: Cluster) -> None:
    api = Api(secured.nodes[1])
    for path in GUARDED:
        response = api.request("GET", path)
        assert (response.status, response.code) == (401, "LOGIN_REQUIRED"), path
        assert response.headers.get_all("WWW-Authenticate") == ['Bearer realm="cairn"']
    api.post("/v1/topics", {"name": "intruder"}, 401)
    for path in "/livez", "/readyz", "/v1/ready", "/v1/status/ready", "/metrics", "/":
        assert api.request("GET", path).status == 200, path
    session = api.get("/v1/session")
    assert (session["loginRequired"], session["principal"], session["methods"]) == (True, None, ["password", "bearer"])


def test_a_password_of_scram_or_plain_gives_a_token_for_every_node(secured: Cluster) -> None:
    one, two = secured.nodes.values()
    set_password(secured, "dora", "d:ä", "SCRAM-SHA-512")
    for node in one, two:
        wait_for_login(node, "dora", "d:ä")
    for user, password in ("alice", password_of("alice")), ("carol", "c"), ("dora", "d:ä"):
        assert Api(one, basic(user, password)).get("/v1/session")["principal"] == "User:" + user
        assert Api(one).login(user, password).at(two).get("/v1/session")["principal"] == "User:" + user


def test_a_failed_login_is_audited_and_does_not_reveal_the_user(secured: Cluster) -> None:
    node = secured.nodes[2]
    attempts = [("alice", "wrong"), ("carol", "wrong"), ("nobody", "wrong"), ("alice", ""), ("a\0b", "x"), ("x" * 5000, "x")]
    responses = [Api(node).request("POST", "/v1/session", {"username": user, "password": password})
                 for user, password in attempts]
    assert {(response.status, response.body) for response in responses} == {(401, responses[0].body)}
    failed = {line["principal"] for line in audit_lines(node) if line.get("listener") == "ADMIN"}
    assert {"User:alice", "User:carol", "User:nobody"} <= failed
    assert "wrong" not in node.log()
    for body in [], {"username": "alice"}, {"username": 1, "password": "x"}, b"{":
        Api(node).post("/v1/session", body, 400)
    for header in "Basic !", "Basic YQ==", "Bearer", "Bearer a b", "Digest x":
        Api(node, header).get("/v1/topics", 401)


def test_a_changed_token_is_rejected(secured: Cluster) -> None:
    node = secured.nodes[1]
    prefix, claims, signature = Api(node).login("alice").headers["Authorization"].split(".")
    fields = base64.b64decode(claims)
    later = fields[:1] + struct.pack(">q", 1 << 60) + fields[9:]
    for forged in fields.replace(b"alice", b"admin"), later, b"\x03" + fields[1:], fields[:9]:
        Api(node, f"{prefix}.{base64.b64encode(forged).decode()}.{signature}").get("/v1/topics", 401)
    Api(node, f"{prefix}.{claims}.").get("/v1/topics", 401)


def test_a_session_ends_with_its_credential(secured: Cluster) -> None:
    one, two = secured.nodes.values()

    def log_in(password: str) -> Api:
        set_password(secured, "erin", password)
        for node in one, two:
            wait_for_login(node, "erin", password)
        return Api(one).login("erin", password)

    first, second = log_in("first"), log_in("second")
    for node in one, two:
        first.at(node).get("/v1/topics", 401)
        second.at(node).get("/v1/topics")
    tail = second.events("/v1/topics/open/records/tail")
    allow(secured, "erin", "Read", "--topic", "open")
    wait_for(lambda: all(topics_of(second.at(node)) == ["open"] for node in (one, two)), "the ACL")
    next(tail)
    renewed = second.post("/v1/session")
    assert "Bearer " + renewed["token"] == second.headers["Authorization"], "a token must not extend itself"
    secured.cairn("kafka-configs", "--alter", "--entity-type", "users", "--entity-name", "erin",
                  "--delete-config", "SCRAM-SHA-256")
    wait_for(lambda: second.request("GET", "/v1/topics").status == 401, "the session to end")
    secured.cairn("produce", "open", text="after the end\n")
    with contextlib.suppress(http.client.IncompleteRead):
        assert "after the end" not in str(list(tail))


def unsecured_jwt(user: str, expires_s: float) -> str:
    parts = {"alg": "none"}, {"sub": user, "iat": time.time() - 60, "exp": expires_s}
    return "".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in parts)


def test_an_oauth_token_logs_in_until_it_expires(secured: Cluster) -> None:
    node = secured.nodes[1]
    expires_s = int(time.time()) + 600
    api = Api(node, "Bearer " + unsecured_jwt("alice", expires_s))
    assert topics_of(api) == ["open"]
    assert api.post("/v1/session")["expiresMs"] == expires_s * 1000
    Api(node, "Bearer " + unsecured_jwt("alice", time.time() - 1)).get("/v1/topics", 401)


def test_guessing_is_limited_and_sessions_expire(clusters: Any) -> None:
    cluster = clusters(nodes=1, start=False, admin_access="full", admin_session_timeout_ms=1,
                       connection_failed_authentication_max_rate=1, connection_failed_authentication_delay_ms=0,
                       sasl_enabled_mechanisms="PLAIN")
    cluster.settings["listener.name.sasl_plaintext.plain.sasl.jaas.config"] = PLAIN + 'user_carol="c";'
    node = cluster.nodes[1]
    start_secured_node(node)
    cluster.wait_ready()
    session = Api(node).login("carol", "c")
    wait_for(lambda: session.request("GET", "/v1/topics").status == 401, "the session to expire")

    def rejects_the_right_password() -> bool:
        Api(node, basic("carol", "guess")).request("GET", "/v1/topics")
        return Api(node, basic("carol", "c")).request("GET", "/v1/topics").status == 429

    wait_for(rejects_the_right_password, "the limit")


def test_a_client_certificate_is_a_login(clusters: Any, tmp_path: Path) -> None:
    cluster = clusters(nodes=1, start=False, admin_access="full", authorizer_class_name=AUTHORIZER,
                       super_users="User:ANONYMOUS;User:alice")
    node = cluster.nodes[1]
    certificates = Certificates(tmp_path, cluster)
    certificates.make("--user", "bob", "--host", node.host)
    node.start(admin_listeners=f"https://{node.host}:{ADMIN_PORT}", ssl_keystore_location=certificates["server.pem"],
               ssl_truststore_location=certificates["ca.crt"], ssl_client_auth="requested",
               ssl_principal_mapping_rules="RULE:CN=(alice)/$1/")
    cluster.wait_ready()

    def client(user: str | None) -> Api:
        return Api(node, tls=certificates.context(user))

    alice = client("alice")
    session = alice.get("/v1/session")
    assert (session["principal"], session["methods"]) == ("User:alice", ["certificate"])
    alice.post("/v1/topics", {"name": "t", "configs": {}}, 201)
    for stranger in client(None), client("bob"):
        stranger.get("/v1/topics", 401)
        assert stranger.request("GET", "/livez").status == 200
    for origin in "https://other.example", origin_of(node):
        assert alice.request("DELETE", "/v1/topics/t", headers={"Origin": origin}).code == "CROSS_SITE_REQUEST"


# ---- ACLs ----

def test_the_released_routes_show_what_the_principal_may_describe(secured: Cluster) -> None:
    for group in "readers", "others":
        secured.cairn("kafka-consumer-groups", "--group", group, "--reset-offsets", "--to-earliest", "--topic", "open",
                      "--topic", "secret", "--execute")
    admin, alice, bob = (Api(secured.nodes[1]).login(user) for user in ("admin", "alice", "bob"))
    assert b"secret" in admin.request("GET", "/v1/cluster").body
    seen = alice.request("GET", "/v1/cluster")
    assert b"secret" not in seen.body and (seen.json["topicCount"], seen.json["partitions"]) == (1, 1)
    assert "open" in [event["subject"] for event in seen.json["events"]]
    assert bob.get("/v1/cluster")["topics"] == []
    assert alice.get("/v1/topic?name=open")["name"] == "open"
    hidden, missing = (alice.request("GET", "/v1/topic?name=" + name) for name in ("secret", "missing"))
    assert (hidden.status, hidden.body) == (404, missing.body)
    wait_for(lambda: admin.get("/v1/groups")["groupCount"] == 2, "both groups")
    [group] = alice.get("/v1/groups")["groups"]
    assert (group["id"], group["partitionCount"], group["partitions"][0]["topic"]) == ("readers", 1, "open")
    assert bob.get("/v1/groups") == {"groupCount": 0, "groups": []}


def act_as(connection: socket.socket, user: str) -> int | None:
    """The error code. None: the broker has closed the connection."""
    texts = b"".join(bytes([len(text) + 1]) + text.encode() for text in (user, "127.0.0.1"))
    request = struct.pack(">hhih", ACT_AS, 0, 1, -1) + b"\0" + texts + b"\0"
    connection.sendall(struct.pack(">i", len(request)) + request)
    if not (size := connection.recv(4, socket.MSG_WAITALL)):
        return None
    return int(struct.unpack_from(">h", connection.recv(struct.unpack(">i", size)[0], socket.MSG_WAITALL), 5)[0])


def test_act_as_is_refused_to_a_client_on_every_listener(clusters: Any) -> None:
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1]
    node.start(listeners=f"PLAINTEXT://{node.address},OTHER://{node.host}:9094,CONTROLLER://{node.host}:{CONTROLLER_PORT}",
               listener_security_protocol_map="PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT,CONTROLLER:PLAINTEXT")
    cluster.wait_ready()
    with socket.create_connection((node.host, node.port), GUARD_S) as connection:
        assert [act_as(connection, "alice"), act_as(connection, "admin")] == [CLUSTER_AUTHORIZATION_FAILED] * 2
    with socket.create_connection((node.host, 9094), GUARD_S) as connection:
        assert act_as(connection, "alice") == CLUSTER_AUTHORIZATION_FAILED


def sasl_plain(node: Node, user: str, password: str) -> socket.socket:
    connection = socket.create_connection((node.host, SASL_PORT), GUARD_S)
    token = f"\0{user}\0{password}".encode()
    for request in (struct.pack(">hhihh", 17, 1, 1, -1, 5) + b"PLAIN",
                    struct.pack(">hhihi", 36, 0, 2, -1, len(token)) + token):
        connection.sendall(struct.pack(">i", len(request)) + request)
        size = struct.unpack(">i", connection.recv(4, socket.MSG_WAITALL))[0]
        assert connection.recv(size, socket.MSG_WAITALL)[4:6] == b"\0\0"
    return connection


def in_one_session(node: Node, send: Callable[[], Any]) -> Any:
    """The result of `send`. None means a lost connection: it is sent again, if a SASL session has expired."""
    def attempt() -> list[Any]:
        before = node.log().count("the SASL session has expired")
        result = send()
        assert result is not None or node.log().count("the SASL session has expired") > before
        return [] if result is None else [result]

    return wait_for(attempt, "a request within its session")[0]


def test_a_call_has_the_rights_of_its_user_and_never_those_of_the_node(clusters: Any) -> None:
    cluster = clusters(nodes=1, start=False, admin_access="full", authorizer_class_name=AUTHORIZER,
                       super_users="User:ANONYMOUS;User:node", sasl_enabled_mechanisms="PLAIN", log_level="debug",
                       security_inter_broker_protocol="SASL_PLAINTEXT", sasl_mechanism_inter_broker_protocol="PLAIN",
                       connections_max_reauth_ms=300, audit_log_enable="true")
    cluster.settings["listener.name.sasl_plaintext.plain.sasl.jaas.config"] = (
        PLAIN + 'username="node" password="n" user_node="n" user_carol="c";')
    node = cluster.nodes[1]
    start_secured_node(node)
    cluster.wait_ready()
    cluster.create("t")

    def act_as_node() -> int | None:
        with sasl_plain(node, "carol", "c") as connection:
            return act_as(connection, "node")

    def call(api: Api, method: str, path: str, body: Any = None) -> Response:
        def send() -> Response | None:
            response = api.request(method, path, body)
            return None if response.status == 503 else response

        return in_one_session(node, send)

    assert in_one_session(node, act_as_node) == CLUSTER_AUTHORIZATION_FAILED
    carol = Api(node).login("carol", "c")

    def is_denied_across_a_reauthentication(before: int) -> bool:
        response = call(carol, "POST", "/v1/topics", {"name": "mine"})
        assert (response.status, response.code) == (403, "TOPIC_AUTHORIZATION_FAILED")
        assert call(carol, "GET", "/v1/acls").status == 403
        return sum("re-authentication succeeded" in line and "carol" in line for line in node.log().splitlines()) > before

    wait_for(lambda: is_denied_across_a_reauthentication(0), "the node to re-authenticate")
    assert is_denied_across_a_reauthentication(0)
    assert {line["principal"] for line in audit_lines(node) if "operation" in line} == {"User:carol"}
    assert call(Api(node).login("node", "n"), "GET", "/v1/acls").status == 200


def test_a_call_keeps_its_user_when_a_broker_restarts(secured: Cluster) -> None:
    one, two = secured.nodes.values()
    admin, bob = Api(one).login("admin"), Api(one).login("bob")
    path = "/v1/brokers/2/configs"
    admin.get(path)
    bob.get(path, 403)
    two.kill()
    start_secured_node(two)

    def is_back() -> bool:
        assert bob.request("GET", path).status in (403, 404, 503, 504)
        return admin.request("GET", path).status == 200

    wait_for(is_back, "broker 2")
    secured.wait_ready()
    bob.get(path, 403)
    assert bob.at(two).get("/v1/session")["principal"] == "User:bob"


# ---- other sites ----

@pytest.mark.parametrize("headers", [
    {"Origin": "http://other.example"}, {"Origin": "null"}, {"Origin": "http://{host}:1"},
    {"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"},
    {"Origin": "https://{host}:9644", "Sec-Fetch-Site": "cross-site"}])
def test_another_site_is_rejected(open_node: Node, headers: dict[str, str]) -> None:
    api = Api(open_node)
    headers = {name: value.format(host=open_node.host) for name, value in headers.items()}
    for method, body in ("GET", None), ("POST", {"name": "forged"}), ("OPTIONS", None):
        response = api.request(method, "/v1/topics", body, headers)
        assert (response.status, response.code) == (403, "CROSS_SITE_REQUEST")
        assert "Access-Control-Allow-Origin" not in response.headers
    assert api.request("GET", "/", headers=headers).status == 200
    assert "forged" not in topics_of(api)


def test_a_form_is_rejected_and_the_own_page_is_not(open_node: Node) -> None:
    api = Api(open_node)
    for content_type in "text/plain", "application/x-www-form-urlencoded", "text/plain; application/json":
        assert api.request("POST", "/v1/topics", {"name": "form"}, {"Content-Type": content_type}).status == 415
    own = {"Origin": origin_of(open_node), "Sec-Fetch-Site": "same-origin", "Content-Type": "application/json; charset=utf-8"}
    assert api.request("POST", "/v1/topics", {"name": "form"}, own).status == 201


def test_an_unknown_host_gets_only_the_probes_verdict(secured: Cluster) -> None:
    api = Api(secured.nodes[1]).login("admin")
    for host in "rebound.example", "localhost.example:9644", "127.0.0.1.example", "kafka.example.com@a", "":
        for path in "/", "/v1/session", "/v1/cluster", "/v1/topics", "/metrics":
            assert api.request("GET", path, headers={"Host": host}).code == "HOST_NOT_ALLOWED", host
        for path in "/livez", "/readyz", "/readyz?verbose":
            response = api.request("GET", path, headers={"Host": host})
            assert (response.status, response.body) == (200, b"ok\n")
    for host in "localhost:1", "[::1]:9644", "10.1.2.3", "KAFKA.example.com:443":
        assert api.request("GET", "/v1/cluster", headers={"Host": host}).status == 200, host


def test_a_page_goes_on_at_another_node_when_its_own_is_killed(clusters: Any) -> None:
    cluster = clusters(nodes=2, start=False, admin_access="full")
    one, two = cluster.nodes.values()
    one.start(admin_advertised_url="https://One.example:443/")
    two.start()
    cluster.wait_ready()
    wait_for(lambda: Api(one).get("/v1/session")["consoles"] == [{"node": 2, "url": origin_of(two)}], "the other console")
    assert Api(one).request("GET", "/").headers["Content-Security-Policy"].endswith("connect-src 'self' " + origin_of(two))
    # Node 2 has had no HTTP request. It asks node 1 because it was asked.
    wait_for(lambda: has_described(one), "node 2 to ask")
    one.kill()
    page = {"Origin": "https://one.example", "Sec-Fetch-Site": "cross-site"}
    preflight = Api(two).request("OPTIONS", "/v1/topics", headers={**page, "Access-Control-Request-Method": "POST"})
    assert (preflight.status, preflight.headers["Access-Control-Allow-Origin"]) == (204, page["Origin"])
    assert "Authorization" in preflight.headers["Access-Control-Allow-Headers"]
    response = Api(two).request("GET", "/v1/session", headers=page)
    assert response.headers["Access-Control-Allow-Origin"] == page["Origin"]
    assert response.json["consoles"] == [{"node": 1, "url": page["Origin"]}]
    assert Api(two).request("GET", "/v1/session", headers={"Origin": "http://one.example"}).status == 403


def has_described(node: Node) -> bool:
    return any("DescribeNode" in line and not line.endswith(" 0") for line in node.get("/metrics").splitlines())


# ---- the transport ----

def test_every_response_has_the_security_headers(open_node: Node) -> None:
    for path in "/", "/livez", "/v1/topics", "/nothing", "/" + "x" * 9000:
        headers = Api(open_node).request("GET", path).headers
        policy = headers["Content-Security-Policy"]
        assert "default-src 'none'" in policy and "frame-ancestors 'none'" in policy and "unsafe" not in policy
        assert (headers["X-Content-Type-Options"], headers["X-Frame-Options"]) == ("nosniff", "DENY")
        assert headers["Referrer-Policy"] == "same-origin"
        assert path != "/" or "require-trusted-types-for 'script'" in policy


def test_the_files_of_the_console_are_compressed_and_cached(open_node: Node) -> None:
    api = Api(open_node)
    plain, packed = api.request("GET", "/icon.svg"), api.request("GET", "/icon.svg", headers={"Accept-Encoding": "br, gzip"})
    assert b"<svg" in plain.body and "Content-Encoding" not in plain.headers
    assert packed.headers["Content-Encoding"] == "gzip" and gzip.decompress(packed.body) == plain.body
    again = api.request("GET", "/icon.svg", headers={"If-None-Match": packed.headers["ETag"]})
    assert (again.status, again.body) == (304, b"")


POST = b"POST /v1/topics HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"


def test_bodies_come_in_any_framing_and_may_be_pipelined(open_node: Node) -> None:
    requests = (POST + b'Content-Length: 13\r\n\r\n{"name":"p1"}'
                + POST + b'Transfer-Encoding: chunked\r\n\r\n8\r\n{"name":\r\n5\r\n"p2"}\r\n0\r\n\r\n'
                + b"GET http://localhost/livez HTTP/1.1\r\nHost: a\r\n\r\nGET /livez HTTP/1.0\r\n\r\n")
    answer = converse(open_node, requests)
    assert (answer.count(b"HTTP/1.1 201 "), answer.count(b"HTTP/1.1 200 ")) == (2, 2)
    with socket.create_connection((open_node.host, ADMIN_PORT), GUARD_S) as connection:
        connection.sendall(POST + b"Content-Length: 13\r\nExpect: 100-continue\r\n\r\n")
        assert connection.recv(25, socket.MSG_WAITALL) == b"HTTP/1.1 100 Continue\r\n\r\n"
        connection.sendall(b'{"name":"p3"}')
        assert connection.recv(12, socket.MSG_WAITALL) == b"HTTP/1.1 201"


def bytes_in_transit(node: Node) -> int:
    """What the kernel holds of the open HTTP connections of `node`, at both of their ends."""
    address = f"{socket.inet_aton(node.host)[::-1].hex()}:{ADMIN_PORT:04x}".upper()
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    return sum(int(size, 16) for row in rows if address in row[1:3] and row[3] == "01" for size in row[4].split(":"))


def test_bodies_are_limited_each_and_together(open_node: Node) -> None:
    api, most = Api(open_node), 4 << 20
    assert api.request("POST", "/v1/topics", b" " * most).status == 400
    assert api.request("POST", "/v1/topics", b" " * (most + 1)).status == 413
    unfinished = [socket.create_connection((open_node.host, ADMIN_PORT), GUARD_S) for _ in range(8)]
    for connection in unfinished:
        connection.sendall(POST + b"Content-Length: %d\r\n\r\n" % most + b" " * (most - 1000))
    # While they are still being read, the next body could get one of them rejected in its place.
    wait_for(lambda: bytes_in_transit(open_node) == 0, "the node to read them")
    wait_for(lambda: api.request("POST", "/v1/topics", b" " * 100000).status == 503, "the limit of all bodies")
    api.post("/v1/topics", {"name": "small"}, 201)
    for connection in unfinished:
        connection.close()
    wait_for(lambda: api.request("POST", "/v1/topics", b" " * most).status == 400, "their memory")


def test_a_body_has_a_limited_number_of_values(open_node: Node) -> None:
    api = Api(open_node)
    api.post("/v1/topics", {"name": "values"}, 201)
    path = "/v1/topics/values/records"
    assert api.post(path, {"records": [{"value": '\\"\\'}] + [{}] * 130000}, 413)["error"]["code"] == "MESSAGE_TOO_LARGE"
    api.post(path, {"value": '"' + "[{," * 130000})
    api.post(path, {"records": [{"key": "k", "value": "v", "headers": [{"name": "n", "value": "v"}] * 5}] * 10000})


def test_get_and_delete_do_not_ignore_a_body(open_node: Node) -> None:
    api = Api(open_node)
    api.post("/v1/topics", {"name": "kept"}, 201)
    api.delete("/v1/topics/kept", {"dryRun": True}, 400)
    api.call("GET", "/v1/topics", {"limit": 1}, 400)
    api.post("/v1/topics", {"name": "kept"}, 409)


def test_streams_leave_room_for_probes_and_end_with_their_clients(open_node: Node) -> None:
    api = Api(open_node)
    api.post("/v1/topics", {"name": "tailed"}, 201)
    wait_for(lambda: api.request("GET", "/v1/topics/tailed/records").status == 200, "a leader")
    tails = [api.send("GET", "/v1/topics/tailed/records/tail") for _ in range(64)]
    responses = [tail.getresponse() for tail in tails]
    assert {response.status for response in responses} == {200}
    api.get("/v1/topics", 429)
    crowd = [socket.create_connection((open_node.host, ADMIN_PORT), GUARD_S) for _ in range(100)]
    assert open_node.get("/livez") == "ok\n"
    open_node.cluster.cairn("produce", "tailed", text="still here\n")
    assert any(b"still here" in line for line in responses[0])
    for each in *responses, *tails, *crowd:
        each.close()
    wait_for(lambda: api.request("GET", "/v1/topics").status == 200, "the calls to end")
