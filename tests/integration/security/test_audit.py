"""The audit log: failed logins, denied requests, and changes of ACLs, users and configs."""
import json
import re
import socket
import subprocess

from support.clients import text
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, PATIENT, own_address, wait_for
from support.listener_tools import Connection
from support.sasl import FAILED, PLAIN, Talk, token
from support.tls import Certificates

TOPIC_AUTHORIZATION_FAILED = 29
SETTINGS = {"audit_log_enable": "true", "log_level": "error", "sasl_enabled_mechanisms": "PLAIN",
            "sasl_jaas_config": PLAIN + 'user_root="root" user_eve="eve";', "super_users": "User:ANONYMOUS;User:root",
            "authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "connection_failed_authentication_delay_ms": 0}


def start(clusters, tmp_path, nodes=1, **settings):
    given = {name: value for name, value in {**SETTINGS, **settings}.items() if value is not None}
    cluster = clusters(nodes=nodes, start=False, **given)
    keystore = Certificates(tmp_path, cluster)["server.pem"]
    for node in cluster.nodes.values():
        node.start(ssl_keystore_location=keystore,
                   listeners=f"PLAINTEXT://{node.address},SASL_PLAINTEXT://{node.host}:9094,"
                             f"SSL://{node.host}:9095,CONTROLLER://{node.host}:{CONTROLLER_PORT}")
    cluster.wait_ready()
    return cluster


def events(node, message=None):
    complete = node.log().rpartition("\n")[0]  # A read may see a part of the line that is being written.
    lines = [json.loads(line) for line in complete.splitlines() if '"subsystem":"audit"' in line]
    assert all(re.fullmatch(r"\d{4}-\d\d-\d\dT[\d:.]{12}Z", line["time"]) for line in lines)
    return [line for line in lines if message in (None, line["msg"])]


def rows(node, *keys):
    return [tuple(event.get(key) for key in keys) for event in events(node)]


def run_as(user, node, tmp_path, *arguments, stdin=None):
    path = tmp_path / f"{user}.properties"
    path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username={user}\nsasl.password={user}\n")
    return subprocess.run([CAIRN, *arguments, "--bootstrap-server", f"{node.host}:9094", "--command-config", path],
                          input=stdin, capture_output=True, text=True, timeout=GUARD_S, check=False)


def fail_login(node, user, source=""):
    talk = Talk(node, source)
    assert talk.error(17, 1, text("PLAIN")) == 0
    assert talk.error(*token(b"\0" + user + b"\0wrong-password")) == FAILED


def test_failed_logins_are_logged_and_names_stay_text(clusters, tmp_path):
    node, source = start(clusters, tmp_path).nodes[1], own_address()
    fail_login(node, b'mallory","msg":"x\n\xff', source)
    fail_login(node, b"x" * 5000, source)
    assert run_as("root", node, tmp_path, "topic", "list").returncode == 0
    with socket.create_connection((node.host, 9095), GUARD_S, (source, 0)) as connection:
        connection.sendall(b"\x16\x03\x01\x00\x04\x01\x00\x00\x00")
        wait_for(lambda: len(events(node)) == 3, "the failed handshake")
    assert rows(node, "msg", "principal", "address", "listener", "mechanism") == [
        ("authentication failed", 'User:mallory","msg":"x??', source, "SASL_PLAINTEXT", "PLAIN"),
        ("authentication failed", "User:" + "x" * 250, source, "SASL_PLAINTEXT", "PLAIN"),
        ("authentication failed", "User:ANONYMOUS", source, "SSL", "SSL")]
    assert "wrong-password" not in node.log()


def test_denied_requests_are_logged(clusters, tmp_path):
    cluster = start(clusters, tmp_path, num_io_threads=2)
    node = cluster.nodes[1]
    cluster.create("orders")
    assert run_as("eve", node, tmp_path, "topic", "list").returncode == 0
    assert events(node) == []
    assert run_as("eve", node, tmp_path, "topic", "delete", "orders").returncode == 1
    cluster.cairn("acl", "add", "eve", "describe", "--topic", "orders")
    assert run_as("eve", node, tmp_path, "produce", "orders", stdin="a\n").returncode == 1
    assert run_as("eve", node, tmp_path, "acl", "list").returncode == 1
    denied = events(node, "authorization denied")
    assert {(event["principal"], event["address"][:4]) for event in denied} == {("User:eve", "127.")}
    assert {(event["request"], event["operation"], event["resource"]) for event in denied} >= {
        ("delete_topics", "DESCRIBE", "orders"), ("describe_acls", "DESCRIBE", "kafka-cluster")}
    cluster.cairn("acl", "add", "eve", "write", "--topic", "other")
    assert run_as("eve", node, tmp_path, "produce", "orders", stdin="a\n").returncode == 1
    assert {("init_producer_id", "IDEMPOTENT_WRITE"), ("produce", "WRITE")} <= set(rows(node, "request", "operation"))


def test_a_group_description_that_is_denied_for_its_topics_is_logged(clusters, tmp_path):
    cluster = start(clusters, tmp_path, offsets_topic_num_partitions=1, share_coordinator_state_topic_num_partitions=1)
    node = cluster.nodes[1]
    cluster.create("orders")
    root, eve = Connection(node, node.port), Connection(node, 9094)
    assert eve.logs_in("eve", "eve")
    wait_for(lambda: root.call("find_coordinator", 0, key="any")["error_code"] == 0, "the coordinator")
    for kind, own in ("consumer", {"rebalance_timeout_ms": 60000, "topic_partitions": []}), ("share", {}):
        cluster.cairn("acl", "add", "eve", "describe", "--group", kind)

        def is_denied(kind=kind, own=own):
            root.call(kind + "_group_heartbeat", 1, group_id=kind, member_id="A" * 22, subscribed_topic_names=["orders"], **own)
            return eve.call(kind + "_group_describe", 1, group_ids=[kind])["groups"][0]["error_code"] == TOPIC_AUTHORIZATION_FAILED

        wait_for(is_denied, "an assignment")
    for topics in None, [{"topic_name": "named", "partitions": [0]}]:
        eve.call("describe_share_group_offsets", 0, groups=[{"group_id": "share", "topics": topics}])
    assert [(event["request"], event["resource"]) for event in events(node, "authorization denied") if event["resource_type"] == "TOPIC"] == [
        ("consumer_group_describe", "orders"), ("share_group_describe", "orders"), ("describe_share_group_offsets", "named")]


def test_the_controller_logs_changes_with_the_principal_of_the_client(clusters, tmp_path):
    cluster = start(clusters, tmp_path, nodes=3, controller_quorum_fetch_timeout_ms=30000, **PATIENT)
    cluster.create("orders")
    controller = cluster.controller()
    broker = next(node for node in cluster.nodes.values() if node is not controller)
    alter = ["kafka-configs", "--alter", "--entity-type"]
    for command in (["acl", "add", "eve", "read", "--topic", "orders"], ["acl", "remove", "eve", "read", "--topic", "orders"],
                    ["user", "add", "bob"], ["user", "remove", "bob"],
                    [*alter, "topics", "--entity-name", "orders", "--add-config", "retention.ms=5000"],
                    [*alter, "topics", "--entity-name", "orders", "--delete-config", "retention.ms"],
                    [*alter, "users", "--entity-name", "eve", "--add-config", "producer_byte_rate=1024"],
                    [*alter, "brokers", "--entity-name", str(broker.id), "--add-config",
                     "listener.name.ssl.ssl.truststore.password=topsecret"],
                    [*alter, "broker-loggers", "--entity-name", str(broker.id), "--add-config", "raft=WARN"]):
        done = run_as("root", broker, tmp_path, *command, stdin="topsecret\n")
        assert done.returncode == 0, done.stderr
    assert rows(controller, "msg", "resource_type", "resource", "value") == [
        ("ACL created", "TOPIC", "orders", None), ("ACL deleted", "TOPIC", "orders", None),
        ("SCRAM credential set", None, None, None), ("SCRAM credential deleted", None, None, None),
        ("config set", "TOPIC", "orders", "5000"), ("config deleted", "TOPIC", "orders", None),
        ("config set", "QUOTA", "user=eve", "1024"), ("config set", "BROKER", str(broker.id), "[hidden]")]
    assert rows(controller, "acl_principal", "operation", "permission")[0] == ("User:eve", "READ", "ALLOW")
    assert rows(controller, "user")[2] == ("bob",)
    assert rows(broker, "msg", "resource_type", "config", "value") == [("config set", "BROKER_LOGGER", "raft", "WARN")]
    for node in (controller, broker):
        assert {(principal, address[:4]) for principal, address in rows(node, "principal", "address")} == {("User:root", "127.")}
        assert "topsecret" not in node.log()


def test_a_flood_is_counted_and_does_not_hide_changes(clusters, tmp_path):
    cluster = start(clusters, tmp_path, audit_log_max_rate=1, connection_failed_authentication_max_rate=100000)
    node, attempts = cluster.nodes[1], 400
    for _ in range(attempts):
        fail_login(node, b"mallory")
    cluster.cairn("acl", "add", "eve", "read", "--topic", "orders")
    wait_for(lambda: sum(int(event.get("count", 1)) for event in events(node)) > attempts, "the last count")
    logged, dropped = len(events(node, "authentication failed")), events(node, "events dropped")
    assert 100 <= logged < attempts
    assert {event["kind"] for event in dropped} == {"authentication"}
    assert logged + sum(int(event["count"]) for event in dropped) == attempts
    assert len(events(node, "ACL created")) == 1


def test_it_is_off_by_default(clusters, tmp_path):
    cluster = start(clusters, tmp_path, audit_log_enable=None)
    fail_login(cluster.nodes[1], b"mallory")
    cluster.cairn("acl", "add", "eve", "read", "--topic", "orders")
    assert events(cluster.nodes[1]) == []


def test_a_denied_search_for_a_coordinator_is_not_retried(clusters, tmp_path):
    node = start(clusters, tmp_path).nodes[1]
    for command in (["group", "describe", "g"], ["kafka-consumer-groups", "--describe", "--group", "g"],
                    ["kafka-transactions", "describe", "--transactional-id", "t"]):
        result = run_as("eve", node, tmp_path, *command)
        assert "authorization" in (result.stdout + result.stderr).lower()

    fail_login(node, b"last")
    wait_for(lambda: events(node, "authentication failed"), "the last event")
    assert len(events(node)) == 4
