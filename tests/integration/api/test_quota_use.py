"""`cairn quota`, and the use of quotas in it, in the HTTP API and in the metrics."""
import json
import signal
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from support.cluster import BROKER_PORT, PATIENT, Cluster, Node
from support.http_api import SASL_PORT, Api, start_secured
from support.listener_tools import Connection
from support.raw_requests import batch_of

Clusters = Callable[..., Cluster]
BATCH = batch_of(b"x" * 10000, 0)
HEADERS_MAX = 100  # What a Produce request has besides its batch.
USERS_MAX = 1000


def produce(connection: Connection, partition: int = 0) -> int:
    """Returns the pause that the broker asks for."""
    response = connection.call("produce", 3, acks=-1, timeout_ms=30000,
                               topics=[{"name": "t", "partitions": [{"index": partition, "records": BATCH}]}])
    assert response["topics"][0]["partitions"][0]["error_code"] == 0
    return int(response["throttle_time_ms"])


def metrics(node: Node) -> dict[str, float]:
    lines = [line.rsplit(" ", 1) for line in node.get("/metrics").splitlines() if line.startswith(("cairn_user_", "cairn_quota_"))]
    assert len(dict(lines)) == len(lines)
    return {name: float(value) for name, value in lines}


def listed(cluster: Cluster, *columns: str) -> list[tuple[Any, ...]]:
    return [tuple(row[name] for name in columns) for row in cluster.ask("quota", "list")]


def start_with_users(clusters: Clusters, count: int) -> Cluster:
    users = " ".join(f'user_u{number}="secret"' for number in range(count))
    cluster = start_secured(clusters(1, start=False, num_io_threads=8, quota_window_num=2), (), sasl_enabled_mechanisms="PLAIN",
                            allow_everyone_if_no_acl_found="true",
                            sasl_jaas_config=f"org.apache.kafka.common.security.plain.PlainLoginModule required {users};")
    cluster.create("t", partitions=8)
    return cluster


def log_in(cluster: Cluster, user: str) -> Connection:
    connection = Connection(cluster.nodes[1], SASL_PORT)
    assert connection.logs_in(user, "secret")
    return connection


def test_set_list_and_delete(clusters: Clusters) -> None:
    cluster = clusters(1)
    odd = 'a"\\\x1b[2J<b>'
    cluster.cairn("quota", "set", "producer_byte_rate=2048", "controller_mutation_rate=0.5", "--user", odd, "--default-client-id")
    cluster.cairn("quota", "set", "connection_creation_rate=1000", "--ip", "10.0.0.1")
    assert listed(cluster, "user", "client_id", "ip", "quota", "limit", "use") == [
        (odd, "", None, "producer_byte_rate", 2048, 0), (odd, "", None, "controller_mutation_rate", 0.5, None),
        (None, None, "10.0.0.1", "connection_creation_rate", 1000, 0)]
    text = cluster.cairn("quota", "list")
    assert all(word in text for word in ("<default>", "unknown", "KiB"))
    assert "\x1b" not in text

    for wrong in (["producer_byte_rate=1"], ["producer_byte_rate=1x", "--user", "a"], ["producer_byte_rate", "--user", "a"],
                  ["producer_byte_rate=1", "--user", "a", "--default-user"], ["--user", "a"]):
        cluster.cairn("quota", "set", *wrong, status=2)
    assert "Unknown quota key" in cluster.cairn("quota", "set", "speed=1", "--user", "a", status=1)
    assert "no such quota" in cluster.cairn("quota", "delete", "--user", odd, status=1)
    assert "no such quota" in cluster.cairn("quota", "delete", "request_percentage", "--ip", "10.0.0.1", status=1)

    cluster.cairn("quota", "delete", "producer_byte_rate", "--user", odd, "--default-client-id")
    cluster.cairn("quota", "delete", "--ip", "10.0.0.1")
    assert listed(cluster, "quota") == [("controller_mutation_rate",)]

    cluster.cairn("quota", "set", "producer_byte_rate=1", "--user", "User:bob", "--client-id", "User:c")
    assert ("bob", "User:c") in listed(cluster, "user", "client_id")
    cluster.cairn("quota", "delete", "--user", "User:bob", "--client-id", "User:c")
    assert listed(cluster, "quota") == [("controller_mutation_rate",)]


def test_eight_loops_count_each_user_and_quota(clusters: Clusters) -> None:
    cluster = start_with_users(clusters, 2)
    node = cluster.nodes[1]

    def write(partition: int) -> None:
        connection = log_in(cluster, "u0")
        assert not any(produce(connection, partition) for _ in range(50))

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(write, range(8)))
    fetched = log_in(cluster, "u1").call("fetch", 4, replica_id=-1, max_bytes=10**6, topics=[
        {"topic": "t", "partitions": [{"partition_max_bytes": 10**6}]}])["topics"][0]["partitions"][0]["records"]
    seen = metrics(node)
    request_size = seen['cairn_user_produce_bytes_total{user="u0"}'] / 400
    assert request_size.is_integer()
    assert 0 < request_size - len(BATCH) < HEADERS_MAX
    assert seen['cairn_user_fetch_bytes_total{user="u1"}'] == len(fetched) == 50 * len(BATCH)

    cluster.cairn("quota", "set", "producer_byte_rate=8000", "request_percentage=1000", "--user", "u1")
    pause_ms = produce(log_in(cluster, "u1"))
    (use, throttled), (time_use, _) = listed(cluster, "use", "throttled")
    seen = metrics(node)
    assert pause_ms > 0
    assert request_size / 15 <= use <= request_size / 10
    assert pause_ms / 15100 <= throttled <= pause_ms / 9900
    assert 0 < time_use < 100
    assert seen['cairn_quota_used_total{quota="producer_byte_rate",user="u1"}'] == request_size
    assert seen['cairn_quota_limit{quota="producer_byte_rate",user="u1"}'] == 8000
    for name in ('cairn_user_throttle_seconds_total{user="u1"}', 'cairn_quota_throttle_seconds_total{quota="producer_byte_rate",user="u1"}'):
        assert seen[name] == pytest.approx(pause_ms / 1000, abs=0.05)
    assert seen['cairn_user_throttle_seconds_total{user="u0"}'] == 0


def test_fetches_and_connections_count_for_their_quotas(clusters: Clusters) -> None:
    cluster = start_with_users(clusters, 1)
    connection = log_in(cluster, "u0")
    produce(connection)
    cluster.cairn("quota", "set", "consumer_byte_rate=1000", "--user", "u0")
    cluster.cairn("quota", "set", "connection_creation_rate=1000", "--default-ip")

    topics = [{"topic": "t", "partitions": [{"partition_max_bytes": 10**6}]}]
    _, pause_ms = (connection.call("fetch", 4, replica_id=-1, max_bytes=10**6, topics=topics)["throttle_time_ms"] for _ in range(2))
    connections = 'cairn_quota_used_total{quota="connection_creation_rate",default_ip="true"}'
    before = metrics(cluster.nodes[1]).get(connections, 0)  # The broker connects to itself for its first report.
    log_in(cluster, "u0")
    seen = metrics(cluster.nodes[1])
    assert pause_ms > 0
    assert seen['cairn_quota_used_total{quota="consumer_byte_rate",user="u0"}'] == len(BATCH)
    assert seen['cairn_quota_throttle_seconds_total{quota="consumer_byte_rate",user="u0"}'] == pytest.approx(pause_ms / 1000, abs=0.05)
    assert seen[connections] == before + 1


def test_labels_are_bounded(clusters: Clusters) -> None:
    cluster = start_with_users(clusters, USERS_MAX + 5)
    cluster.cairn("quota", "set", "producer_byte_rate=1000000", "--default-user", "--default-client-id")
    for number in range(USERS_MAX + 5):
        connection = log_in(cluster, f"u{number}")
        produce(connection)
        connection.socket.close()

    seen = metrics(cluster.nodes[1])
    size = seen['cairn_user_produce_bytes_total{user="u0"}']
    assert sum(name.startswith("cairn_user_produce_bytes_total{user=") for name in seen) == USERS_MAX
    assert seen['cairn_user_produce_bytes_total{overflow="true"}'] == 5 * size
    assert {name: value for name, value in seen.items() if name.startswith("cairn_quota_used")} == {
        'cairn_quota_used_total{quota="producer_byte_rate",default_user="true",default_client_id="true"}': (USERS_MAX + 5) * size}


def test_use_is_summed_and_a_silent_broker_is_named(clusters: Clusters) -> None:
    cluster = clusters(3, admin_access="full", **PATIENT)
    silent = next(node for node in reversed(cluster.nodes.values()) if node.id != cluster.controller())
    first, second = (node for node in cluster.nodes.values() if node is not silent)
    cluster.place("t", f"{first.id},{second.id}")
    cluster.cairn("quota", "set", "producer_byte_rate=1000000", "consumer_byte_rate=1000000", "--default-user")
    produce(Connection(first, BROKER_PORT), 0)
    produce(Connection(second, BROKER_PORT), 1)

    (total, busiest), unused = listed(cluster, "use", "busiest_broker")
    assert 1.6 < total / busiest < 2.001  # Each broker averages over 10 to 15 s.
    assert unused == (0, 0)

    silent.signal(signal.SIGSTOP)
    try:
        produce(Connection(first, BROKER_PORT), 0)
        answer = Api(first).get("/v1/quotas")
        done = cluster.run("quota", "list", "-o", "json")
    finally:
        silent.signal(signal.SIGCONT)

    use = answer["quotas"][0]["use"]
    assert answer["unreachable"] == [silent.id]
    assert use["producer_byte_rate"]["total"] > 0
    assert use["consumer_byte_rate"] == {"total": None, "busiestBroker": None, "throttled": None}
    assert done.returncode == 1
    assert f"broker {silent.id} has not reported" in done.stderr
    assert json.loads(done.stdout)[1]["use"] is None
