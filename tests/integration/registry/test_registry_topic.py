"""Who owns _schemas, what the registry makes of another's, and the SchemaRegistry request."""
import json
import re

import pytest
from confluent_kafka import Producer

from support.cluster import GUARD_S, PATIENT, Cluster, wait_for
from support.http_api import password_of, start_secured
from support.registry_requests import Tunnel, record
from support.registry_tools import REGISTRY_PORT, RegistryCluster
from support.schemas import call

TOPIC = "_schemas"
MANAGED = "schema.registry.managed"
POLICY_VIOLATION, CLUSTER_AUTHORIZATION_FAILED, UNKNOWN_TOPIC = 44, 31, 3


def remove_topic(cluster):
    if TOPIC in cluster.cairn("topic", "list"):
        cluster.cairn("config", "unset", MANAGED, "--topic", TOPIC)
        cluster.cairn("topic", "delete", TOPIC)


def run_cluster():
    cluster = RegistryCluster(2, transaction_state_log_num_partitions=1, transaction_state_log_min_isr=1, **PATIENT)
    try:
        yield cluster.start()
    finally:
        cluster.end(failed=False)


@pytest.fixture(scope="module", name="shared")
def shared_cluster():
    yield from run_cluster()


@pytest.fixture(name="unused")
def cluster_that_skips_no_ids():
    yield from run_cluster()


@pytest.fixture(name="cluster")
def cluster_without_the_topic(shared):
    remove_topic(shared)
    return shared


def tunnels(cluster):
    return [Tunnel(node) for node in cluster.nodes.values()]


def level(cluster):
    return int(re.search(r"cairn.version.*FinalizedVersionLevel: (\d+)", cluster.cairn("kafka-features", "describe"))[1])


def write(producer, subject, version, schema_id):
    key = {"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}
    value = {"subject": subject, "version": version, "id": schema_id, "schema": record(schema_id), "deleted": False}
    producer.produce(TOPIC, json.dumps(value), json.dumps(key))
    assert producer.flush(GUARD_S) == 0


def test_the_first_change_creates_a_topic_that_nobody_else_changes(unused):
    cluster = unused
    one, other = tunnels(cluster)
    assert one.ok("GET", "/subjects") == []
    topics = call(cluster.nodes[1], "metadata", 4, topics=[{"name": TOPIC}], allow_auto_topic_creation=True)["topics"]
    assert topics[0]["error_code"] == UNKNOWN_TOPIC

    assert [one.register("a", record(1)), other.register("a", record(2))] == [1, 2]
    assert one.ok("GET", "/subjects/a/versions") == other.ok("GET", "/subjects/a/versions") == [1, 2]
    assert sorted(cluster.partition(TOPIC)["replicas"]) == [1, 2]
    assert level(cluster) == 9

    assert "only the built-in schema registry writes" in cluster.cairn("produce", TOPIC, "--key-separator", ":", text="k:v\n", status=1)
    assert MANAGED in cluster.cairn("topic", "delete", TOPIC, status=1)
    for config in "cleanup.policy=delete,compact", "unclean.leader.election.enable=true":
        assert MANAGED in cluster.cairn("config", "set", config, "--topic", TOPIC, status=1)
    assert MANAGED in cluster.cairn("config", "unset", "cleanup.policy", "--topic", TOPIC, status=1)
    replaced = call(cluster.nodes[1], "alter_configs", 0, resources=[
        {"resource_type": 2, "resource_name": TOPIC, "configs": [{"name": "min.insync.replicas", "value": "2"}]}])
    assert "retention could delete schemas" in replaced["responses"][0]["error_message"]
    replaced = call(cluster.nodes[1], "alter_configs", 0, resources=[
        {"resource_type": 2, "resource_name": TOPIC, "configs": [{"name": "cleanup.policy", "value": "compact"}]}])
    assert "keeps flush.messages=1" in replaced["responses"][0]["error_message"]

    grown = call(cluster.nodes[1], "create_partitions", 0, topics=[{"name": TOPIC, "count": 2, "assignments": None}])
    assert "one partition" in grown["results"][0]["error_message"]
    cut = call(cluster.leader(TOPIC), "delete_records", 0, topics=[{"name": TOPIC, "partitions": [{"offset": 1}]}])
    assert cut["topics"][0]["partitions"][0]["error_code"] == POLICY_VIOLATION
    lowered = cluster.run("kafka-features", "downgrade", "--feature", "cairn.version=4")
    assert lowered.returncode == 1 and "schema registry" in lowered.stdout + lowered.stderr


def test_the_config_is_only_for_this_topic(cluster):
    assert "only valid for the topic _schemas" in cluster.cairn(
        "topic", "create", "other", "--config", MANAGED + "=true", "--config", "cleanup.policy=compact", status=1)


def test_a_topic_that_is_created_again_starts_empty(cluster):
    old = tunnels(cluster)[0].register("old", record("old"))
    remove_topic(cluster)

    assert [tunnel.ok("GET", "/subjects") for tunnel in tunnels(cluster)] == [[], []]
    new = tunnels(cluster)[1].register("new", record("new"))
    assert new > old
    assert [tunnel.ok("GET", f"/schemas/ids/{new}")["schema"] for tunnel in tunnels(cluster)] == [record("new")] * 2
    assert [tunnel.call("GET", f"/schemas/ids/{old}").status for tunnel in tunnels(cluster)] == [404] * 2


def test_the_topic_of_another_registry_is_read_only_until_it_is_taken_over(unused):
    cluster = unused
    cluster.create(TOPIC, cleanup_policy="compact")
    plain = Producer({"bootstrap.servers": cluster.bootstrap, "compression.type": "zstd"})
    write(plain, "a", 1, 10)
    plain.produce(TOPIC, "no JSON", "no key of a registry")
    assert plain.flush(GUARD_S) == 0

    transactional = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "other"})
    transactional.init_transactions(GUARD_S)
    for schema_id, end in (11, transactional.abort_transaction), (12, transactional.commit_transaction):
        transactional.begin_transaction()
        write(transactional, f"s{schema_id}", 1, schema_id)
        end(GUARD_S)

    for tunnel in tunnels(cluster):
        wait_for(lambda tunnel=tunnel: tunnel.call("GET", "/schemas/ids/12").status == 200, "the commit's marker")
        assert tunnel.ok("GET", "/subjects") == ["a", "s12"]
        refusal = tunnel.call("POST", "/subjects/a/versions", {"schema": record("next")}).body
        assert refusal["error_code"] == 42205

    cluster.cairn(*re.search(r"`cairn (.*)`", refusal["message"])[1].split())
    first, second = (tunnel.register("a", record(f"by {tunnel.host}")) for tunnel in tunnels(cluster))
    assert first > 12 + 100000 and second == first + 1


def test_a_takeover_forgets_what_the_log_has_lost(cluster):
    cluster.create(TOPIC)
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    for schema_id in 1, 2:
        write(producer, f"s{schema_id}", 1, schema_id)
    assert producer.flush(GUARD_S) == 0
    assert [tunnel.ok("GET", "/subjects") for tunnel in tunnels(cluster)] == [["s1", "s2"]] * 2

    cut = call(cluster.leader(TOPIC), "delete_records", 0, timeout_ms=GUARD_S * 1000,
               topics=[{"name": TOPIC, "partitions": [{"offset": 1}]}])
    assert cut["topics"][0]["partitions"][0]["error_code"] == 0
    cluster.cairn("config", "set", MANAGED + "=true", "cleanup.policy=compact", "--topic", TOPIC)
    assert [tunnel.ok("GET", "/subjects") for tunnel in tunnels(cluster)] == [["s2"]] * 2


def test_a_topic_whose_start_was_deleted_is_read_from_there(cluster):
    cluster.create(TOPIC, partitions=2)
    for tunnel in tunnels(cluster):
        assert "has 2 partitions" in tunnel.call("GET", "/subjects").body["message"]
    assert "one partition" in cluster.cairn("config", "set", MANAGED + "=true", "cleanup.policy=compact", "--topic", TOPIC,
                                            status=1)
    remove_topic(cluster)

    cluster.create(TOPIC)
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    for schema_id in 1, 2:
        write(producer, f"s{schema_id}", 1, schema_id)
    cut = call(cluster.leader(TOPIC), "delete_records", 0, topics=[{"name": TOPIC, "partitions": [{"offset": 1}]}],
               timeout_ms=GUARD_S * 1000)
    assert cut["topics"][0]["partitions"][0]["error_code"] == 0

    for node in cluster.nodes.values():
        node.kill()
    cluster.start()
    assert [tunnel.wait_ready().ok("GET", "/subjects") for tunnel in tunnels(cluster)] == [["s2"], ["s2"]]


def test_a_broker_without_the_listener_serves_only_a_managed_topic():
    cluster = Cluster(2, offsets_topic_replication_factor=1, **PATIENT)
    try:
        first, second = cluster.nodes.values()
        first.start(schema_registry_listeners=f"http://{first.host}:{REGISTRY_PORT}")
        second.start()
        cluster.wait_ready()

        refusal = Tunnel(second).call("POST", "/subjects/a/versions", {"schema": record(1)})
        assert refusal.status == 501 and "schema.registry.listeners" in refusal.body["message"]
        assert TOPIC not in cluster.cairn("topic", "describe")

        assert [Tunnel(first).register("a", record(1)), Tunnel(second).register("a", record(2))] == [1, 2]
    finally:
        cluster.end(failed=False)


def test_acls_apply_and_changes_are_audited():
    users = " ".join(f'user_{user}="{password_of(user)}"' for user in ("admin", "eve"))
    cluster = RegistryCluster(2, audit_log_enable="true", **PATIENT)
    try:
        start_secured(cluster, (), sasl_enabled_mechanisms="PLAIN",
                      sasl_jaas_config=f"org.apache.kafka.common.security.plain.PlainLoginModule required {users};")
        cluster.cairn("acl", "add", "eve", "all", "--topic", "mine")

        for number, node in enumerate(cluster.nodes.values()):
            eve = Tunnel(node, "eve")
            assert eve.register("mine-value", record(number)) == eve.register("mine-value", record(number)) == number + 1
            assert eve.call("POST", "/subjects/theirs-value/versions", {"schema": record(0)}).status == 403
            forwarded = eve.send(method="DELETE", target="/subjects/mine-value", body=b"", forwarded=True)
            assert forwarded["error_code"] == CLUSTER_AUTHORIZATION_FAILED

        def events(node):
            lines = [json.loads(line) for line in node.log().rpartition("\n")[0].splitlines() if '"principal":"User:eve"' in line
                     and '"subsystem":"audit"' in line]
            return sorted((line["msg"], line.get("subject") or line["resource"]) for line in lines)

        for node in cluster.nodes.values():
            wait_for(lambda node=node: len(events(node)) >= 3, "the audit lines")
            assert events(node) == [("authorization denied", "kafka-cluster"), ("authorization denied", "theirs"),
                                    ("schema registry changed", "mine-value")]
    finally:
        cluster.end(failed=False)
