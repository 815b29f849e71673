"""`cairn connection list` and `close`, their routes, and the end of a removed user's connections."""
import contextlib
import json
import os
import resource
import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import confluent_kafka
import pytest

from support.audit import authors
from support.bad_disk import break_disk, failing_disks, mend_disk
from support.checked_api import CheckedApi
from support.clients import Writer, produce_frame, set_quota
from support.cluster import CAIRN, GUARD_S, PATIENT, Cluster, Node, wait_for
from support.data_loops import FOUR_LOOPS, connected
from support.http_api import SASL_PORT, Api, allow, basic, password_of, set_password, start_secured, wait_for_login
from support.listener_tools import Connection
from support.raw_requests import batch_of

MECHANISM = "SCRAM-SHA-256"


@pytest.fixture(scope="module", name="shared")
def shared_cluster() -> Iterator[Cluster]:
    cluster = Cluster(3, environment=FOUR_LOOPS, audit_log_enable="true", offsets_topic_num_partitions=1,
                      delegation_token_secret_key="secret", connection_failed_authentication_max_rate=100000, **PATIENT)
    try:
        yield start_secured(cluster, ("admin", "alice"))
    finally:
        cluster.end(failed=False)


def login(cluster: Cluster, user: str) -> dict[str, Any]:
    return {"bootstrap.servers": f"{cluster.nodes[1].host}:{SASL_PORT}", "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": MECHANISM, "sasl.username": user, "sasl.password": password_of(user)}


def add_user(cluster: Cluster, user: str) -> None:
    set_password(cluster, user, password_of(user))
    for node in cluster.nodes.values():
        wait_for_login(node, user, password_of(user))


def checked(node: Node, user: str) -> CheckedApi:
    return CheckedApi(node, basic(user, password_of(user)))


def listed(cluster: Cluster, *options: Any) -> Any:
    return cluster.ask("connection", "list", *options)


@contextlib.contextmanager
def named(node: Node, client_id: str) -> Iterator[socket.socket]:
    """A connection that has sent ApiVersions."""
    header = bytes([0, 18, 0, 0, 0, 0, 0, 1, 0, len(client_id)]) + client_id.encode()
    with socket.create_connection((node.host, node.port), GUARD_S) as connection:
        connection.sendall(len(header).to_bytes(4) + header)
        connection.recv(int.from_bytes(connection.recv(4, socket.MSG_WAITALL)), socket.MSG_WAITALL)
        yield connection


def test_a_producer_and_a_consumer_appear_with_what_they_do(shared: Cluster) -> None:
    shared.create("orders")
    assert set_quota(shared, [("client-id", "till")], "producer_byte_rate", 10000) == 0
    producer = confluent_kafka.Producer({**login(shared, "admin"), "client.id": "till"})
    consumer = confluent_kafka.Consumer({**login(shared, "admin"), "client.id": "books", "group.id": "billing",
                                         "client.rack": "east", "auto.offset.reset": "earliest"})
    producer.produce("orders", bytes(120000))
    assert producer.flush(GUARD_S) == 0
    consumer.subscribe(["orders"])
    wait_for(lambda: consumer.poll(0.1), "the record")

    reader, writer = sorted(listed(shared, "--topic", "orders"), key=lambda row: row["client_id"])
    assert {"user": "admin", "client_id": "till", "mechanism": MECHANISM, "listener": "SASL_PLAINTEXT", "written": ["orders"], "read": [],
            "acks": -1, "batches": 1, "broker": shared.leader("orders").id, "close_reason": None}.items() <= writer.items()
    assert writer["software"].startswith("confluent-kafka") and writer["throttled_ms"] > 0
    assert 120000 < writer["produced"] == reader["fetched"] < 120100
    assert (reader["read"], reader["rack"]) == (["orders"], "east")
    assert {row["client_id"] for row in listed(shared, "--group", "billing")} == {"books"}

    till, = listed(shared, "--by", "user", "--client-id", "till")
    assert (till["user"], till["produced"]) == ("admin", writer["produced"])
    by_http = checked(shared.nodes[2], "admin").get("/v1/connections?topic=orders")
    assert {row["id"] for row in by_http["connections"]} == {reader["id"], writer["id"]} and not by_http["problems"]
    assert "till" in shared.cairn("connection", "list") and "east" in shared.cairn("connection", "list", reader["id"])

    consumer.close()
    warning = shared.run("topic", "delete", "orders").stderr
    assert "till (admin from" in warning and "books (admin from" in warning


def test_closing_by_id_and_by_filter(shared: Cluster) -> None:
    one, two, _ = shared.nodes.values()
    api = checked(one, "admin")
    with named(one, "noisy") as first, named(two, "noisy") as second, named(two, "calm"):
        row, = listed(shared, "--client-id", "noisy", "--broker", 1, "--address", "127.0.0.0/8", "--listener", "plaintext")
        assert row["port"] == first.getsockname()[1]
        assert listed(shared, "--client-id", "noisy", "--address", "10.0.0.0/8") == []
        assert api.post("/v1/connections/close", {"clientId": "noisy", "dryRun": True})["matched"] == 2

        assert "Closed 1 connection. Clients reconnect" in shared.cairn("connection", "close", row["id"])
        assert first.recv(1) == b""
        assert api.post("/v1/connections/close", {"clientId": "noisy"})["matched"] == 1
        assert second.recv(1) == b""
        assert len(listed(shared, "--client-id", "calm")) == 1

    assert listed(shared, "--client-id", "noisy") == []
    assert [row["close_reason"] for row in listed(shared, "--client-id", "noisy", "--closed")] == ["closed by an operator"] * 2
    wait_for(lambda: authors(shared, "connections closed", count=1, filter="client-id=noisy") == ["admin"], "the audit line")


def test_nodes_and_the_caller_are_never_closed(shared: Cluster) -> None:
    shared.create("copied", partitions=3)
    clients = {row["id"] for row in listed(shared)}
    followers = wait_for(lambda: listed(shared, "--nodes", "--topic", "copied"), "followers")
    assert not clients & {row["id"] for row in followers}

    shared.cairn("connection", "close", "--address", "0.0.0.0/0", "--yes")
    closed = [row for row in listed(shared, "--nodes", "--closed") if row["close_reason"] == "closed by an operator"]
    assert {row["id"] for row in closed} <= {row["id"] for row in listed(shared, "--closed")}
    assert not {row["id"] for row in closed} & {row["id"] for row in followers}


def test_wrong_arguments_close_nothing(shared: Cluster) -> None:
    api = checked(shared.nodes[1], "admin")
    assert "needs a filter" in shared.cairn("connection", "close", "--yes", status=2)
    assert "subnet" in shared.cairn("connection", "close", "--address", "*", status=2)
    assert "--by must be" in shared.cairn("connection", "list", "--by", "topic", status=2)
    for body in {}, {"dryRun": False}, {"usr": "alice"}, {"address": "10.0.0.0/99"}:
        assert api.error("POST", "/v1/connections/close", body) == (400, "INVALID_REQUEST")

    connection = Connection(shared.nodes[1], shared.nodes[1].port)
    with connection.socket:
        for junk in b"", b"\xff" * 40, bytes([255, 255, 255, 255, 1, 0, 0, 0, 0, 0, 1, 0, 0]):
            assert connection.call("close_connections", 0, filter=junk)["error_code"] == 42


def test_rights_hide_topics(shared: Cluster) -> None:
    api = checked(shared.nodes[1], "alice")
    assert api.error("GET", "/v1/connections")[0] == 403
    shared.create("secret")
    writer = Writer(shared, "secret", **{"client.id": "spy"})
    writer.write(b"x")
    writer.finish()

    def topics(query: str) -> list[str] | None:
        response = api.request("GET", "/v1/connections?closed=true&" + query)
        rows = response.json["connections"] if response.status == 200 else []
        return [topic["name"] for row in rows for topic in row["topics"]] if rows else None

    allow(shared, "alice", "Describe", "--cluster")
    wait_for(lambda: topics("clientId=spy") == [], "the connection without its topic")
    assert topics("topic=secret") is None
    assert api.error("POST", "/v1/connections/close", {"clientId": "spy"})[0] == 403
    allow(shared, "alice", "Describe", "--topic", "secret")
    wait_for(lambda: topics("topic=secret") == ["secret"], "the topic")


def test_errors_and_failed_logins_are_shown(shared: Cluster) -> None:
    shared.create("forbidden")
    denied = confluent_kafka.Producer({**login(shared, "alice"), "client.id": "denied"})
    denied.list_topics("forbidden", GUARD_S)
    assert ("TOPIC_AUTHORIZATION_FAILED", "metadata") in {(row["last_error"], row["last_error_api"]) for row in listed(shared, "--client-id", "denied")}

    stranger = confluent_kafka.Producer(login(shared, "retired"))
    row, *_ = wait_for(lambda: [stranger.poll(0)] and [row for row in listed(shared, "--user", "retired", "--closed") if row["closed"]], "a failure")
    assert row["close_reason"] == "authentication failed"


def test_no_record_of_a_removed_user_is_appended(shared: Cluster) -> None:
    add_user(shared, "leaver")
    shared.create("journal", partitions=6)
    allow(shared, "leaver", "Write", "--topic", "journal")
    run_as(shared, "admin", "token", "create", "--owner", "leaver")
    producer = confluent_kafka.Producer({**login(shared, "leaver"), "linger.ms": 0, "acks": 1, "reconnect.backoff.max.ms": 100,
                                         "message.timeout.ms": 1000, "sticky.partitioning.linger.ms": 0, "log_level": 0})
    done = threading.Event()

    def write() -> None:
        while not done.wait(0.002):
            producer.produce("journal", b"x")
            producer.poll(0)

    def rows() -> Any:
        return listed(shared, "--user", "leaver", "--closed")

    thread = threading.Thread(target=write)
    thread.start()
    try:
        wait_for(lambda: len({row["broker"] for row in rows() if row["batches"]}) == 3, "records on all brokers")
        removal = run_as(shared, "admin", "user", "remove", "leaver")
        before = rows()
        ends = log_bytes(shared, "journal")
        wait_for(lambda: len(rows()) >= len(before) + 6, "attempts to log in again")
    finally:
        done.set()
        thread.join()

    assert "delegation token" in removal
    assert {row["close_reason"] for row in before if row["batches"]} == {"its user was removed"}
    assert log_bytes(shared, "journal") == ends


def log_bytes(cluster: Cluster, topic: str) -> list[int]:
    """What the leaders have appended, committed or not."""
    return [sum(path.stat().st_size for path in Path(cluster.leader(topic, index).disks[0], f"{topic}-{index}").glob("*.log"))
            for index in range(6)]


def run_as(cluster: Cluster, user: str, *words: str) -> str:
    """Returns the warnings of a command that succeeds."""
    path = Path(cluster.directory, user + ".properties")
    path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={MECHANISM}\nsasl.jaas.config=org.apache.kafka.common.security."
                    f'scram.ScramLoginModule required username="{user}" password="{password_of(user)}";\n')
    return subprocess.run([CAIRN, *words, "--bootstrap-server", f"{cluster.nodes[1].host}:{SASL_PORT}", "--command-config", path],
                          check=True, timeout=GUARD_S, capture_output=True, text=True).stderr


@pytest.mark.parametrize("front_end", ["kafka-configs", "http"])
def test_any_removal_ends_connections_and_logins_under_way(shared: Cluster, front_end: str) -> None:
    user = "by-" + front_end
    add_user(shared, user)
    client = confluent_kafka.Producer({**login(shared, user), "log_level": 0})
    client.list_topics(timeout=GUARD_S)
    halfway = Connection(shared.nodes[2], SASL_PORT)
    halfway.call("sasl_handshake", 1, mechanism=MECHANISM)
    assert halfway.call("sasl_authenticate", 0, auth_bytes=f"n,,n={user},r=nonce".encode())["error_code"] == 0

    if front_end == "http":
        Api(shared.nodes[1]).login("admin").delete("/v1/users/" + user)
    else:
        shared.cairn("kafka-configs", "--alter", "--entity-type", "users", "--entity-name", user, "--delete-config", MECHANISM)

    with halfway.socket:
        assert halfway.socket.recv(1) == b""
    wait_for(lambda: "its user was removed" in {row["close_reason"] for row in listed(shared, "--user", user, "--closed")}, "the close")
    assert "login timed out" not in json.dumps(listed(shared, "--closed"))


def test_one_credential_of_two_closes_nothing_and_users_can_remove_themselves(shared: Cluster) -> None:
    for user in "self", "web":
        set_password(shared, user, password_of(user), "SCRAM-SHA-512")
        allow(shared, user, "Alter", "--cluster")
        add_user(shared, user)
    client = confluent_kafka.Producer({**login(shared, "self"), "log_level": 0})
    client.list_topics(timeout=GUARD_S)

    shared.cairn("user", "remove", "self", "--mechanism", "SCRAM-SHA-512")
    assert "its user was removed" not in json.dumps(listed(shared, "--user", "self", "--closed"))
    run_as(shared, "self", "user", "remove", "self")
    Api(shared.nodes[1]).login("web").delete("/v1/users/web")
    wait_for(lambda: not {"self", "web"} & {row["user"] for row in shared.ask("user", "list")}, "both to be gone")


def test_probes_push_out_no_client_and_a_large_list_is_cut(clusters: Any) -> None:
    cluster = clusters(nodes=1, environment=FOUR_LOOPS)
    node = cluster.nodes[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.ExitStack() as stack:
        for number in range(2500):
            stack.enter_context(named(node, f"many-{number % 2}"))
        done = cluster.run("connection", "list", "-o", "json")
        assert len({row["id"] for row in json.loads(done.stdout)}) == 1000 and "busiest 1000 of 2500" in done.stderr
        assert [row["connections"] for row in listed(cluster, "--by", "client-id")] == [1250, 1250]
        assert cluster.ask("connection", "close", "--client-id", "many-0") == [{"closed": 1250}]

    def counts() -> dict[str | None, int]:
        return {row["client_id"]: row["connections"] for row in listed(cluster, "--by", "client-id", "--closed")}

    wait_for(lambda: not listed(cluster), "all to be closed")
    for _ in range(1200):
        socket.create_connection((node.host, node.port), GUARD_S).close()
    wait_for(lambda: counts().get(None) == 100, "the last probes")
    assert 900 < counts()["many-1"] <= 1000


def test_a_stalled_loop_and_a_dead_broker_are_named(clusters: Any, tmp_path: Path) -> None:
    cluster = clusters(environment={**FOUR_LOOPS, **failing_disks(str(tmp_path))}, admin_access="full", **PATIENT)
    cluster.place("slow", "1")
    directory = os.path.join(cluster.nodes[1].disks[0], "slow-0")
    cluster.cairn("produce", "slow", text="first\n")

    break_disk(directory, "write")
    with connected(cluster.nodes[1]) as (send, _):
        try:
            send(produce_frame("slow", [(0, batch_of(b"x", 0))], 1))
            wait_for(lambda: os.path.exists(directory + ".fault.waits"), "the write to hang")
            assert "broker 1 has a stalled event loop" in cluster.cairn("connection", "list", status=1)
        finally:
            mend_disk(directory)
    wait_for(lambda: cluster.run("connection", "list").returncode == 0, "a complete list")

    cluster.nodes[3].kill()
    assert "incomplete: broker 3" in cluster.cairn("connection", "list", status=1)
    assert [problem["broker"] for problem in CheckedApi(cluster.nodes[1]).get("/v1/connections")["problems"]] == [3]
    assert cluster.run("connection", "list", "--broker", 2).returncode == 0
    assert "broker 7 is not in this cluster" in cluster.cairn("connection", "list", "--broker", 7, status=1)

    wait_for(lambda: "down or fenced" in cluster.cairn("connection", "list", status=1), "the fencing")
    set_password(cluster, "bob", "secret")
    removal = cluster.run("user", "remove", "bob")
    assert removal.returncode == 0 and "may still be connected: broker 3" in removal.stderr
