"""Each request that destroys data or changes who gets in has an audit line that names its client."""
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from support.audit import authors
from support.cluster import CONTROLLER_PORT, PATIENT, ROOT, Cluster, wait_for
from support.http_api import SASL_PORT, Api, password_of, start_secured
from support.listener_tools import Connection

# test_audit.py checks the lines for ACLs, users and configs, test_roster.py that for controllers, and this file the others.
AUDITED = """create_acls delete_acls alter_user_scram_credentials alter_configs incremental_alter_configs
    alter_client_quotas create_delegation_token renew_delegation_token expire_delegation_token delete_topics
    delete_records delete_groups offset_delete alter_share_group_offsets delete_share_group_offsets write_txn_markers
    elect_leaders update_features unregister_broker add_raft_voter remove_raft_voter alter_mirror schema_registry
    alter_balancer alter_deleted_topic drop_table unregister_controller close_connections"""
READING = """fetch metadata offset_fetch find_coordinator api_versions offset_for_leader_epoch search_records
    verify_mirror get_telemetry_subscriptions"""
KEEPING_ALL_DATA = "create_topics create_partitions alter_partition_reassignments alter_replica_log_dirs"
OF_APPLICATIONS = """produce offset_commit join_group leave_group sync_group sasl_handshake sasl_authenticate
    init_producer_id add_partitions_to_txn add_offsets_to_txn end_txn txn_offset_commit share_fetch share_acknowledge
    push_telemetry streams_group_topology_description_update"""
OF_NODES = """vote begin_quorum_epoch end_quorum_epoch alter_partition envelope fetch_snapshot broker_registration
    controller_registration allocate_producer_ids update_raft_voter assign_replicas_to_dirs act_as update_tier
    initialize_share_group_state read_share_group_state write_share_group_state delete_share_group_state
    read_share_group_state_summary commit_mirror_offsets update_mirror update_table"""
INTERNAL = "__consumer_offsets", "__transaction_state", "__share_group_state"


def test_each_request_is_audited_or_has_a_reason_not_to_be() -> None:
    served = re.findall(r"row\(api_(\w+)", Path(ROOT, "broker/front/api/requests.h").read_text().lower())
    listed = f"{AUDITED} {READING} {KEEPING_ALL_DATA} {OF_APPLICATIONS} {OF_NODES}".split()
    assert sorted(name for name in served if not re.search("describe|^list_|heartbeat$", name)) == sorted(listed)

    held = re.findall(r"case api_(\w+)", Path(ROOT, "broker/front/api/audit_wait.c").read_text().lower())
    assert set(AUDITED.split()) - set(held) == {"elect_leaders", "add_raft_voter", "remove_raft_voter", "write_txn_markers"}


@pytest.fixture(scope="module", name="shared")
def shared_cluster() -> Iterator[Cluster]:
    users = " ".join(f'user_{user}="{password_of(user)}"' for user in ("admin", "eve"))
    cluster = Cluster(1, audit_log_enable="true", log_level="error", num_io_threads=3, offsets_topic_num_partitions=1,
                      share_coordinator_state_topic_num_partitions=1, delegation_token_secret_key="secret", **PATIENT)
    try:
        start_secured(cluster, ("admin", "eve"), sasl_enabled_mechanisms="PLAIN,SCRAM-SHA-512",
                      sasl_jaas_config=f"org.apache.kafka.common.security.plain.PlainLoginModule required {users};").create("orders")
        wait_for(lambda: ask(cluster, "find_coordinator", 0, key="any")["error_code"] == 0, "the coordinator")
        yield cluster
    finally:
        cluster.end(failed=False)


def ask(cluster: Cluster, api: str, version: int, user: str = "admin", **request: Any) -> Any:
    connection = Connection(cluster.nodes[1], SASL_PORT)
    with connection.socket:
        assert connection.logs_in(user, password_of(user))
        return connection.call(api, version, **request)


def commit(cluster: Cluster, group: str) -> None:
    def is_committed() -> bool:
        response = ask(cluster, "offset_commit", 2, group_id=group, topics=[{"name": "orders", "partitions": [{}]}])
        return not response["topics"][0]["partitions"][0]["error_code"]

    wait_for(is_committed, "the commit")


def test_deleting_records_and_topics(shared: Cluster) -> None:
    for topic in "by-name", "by-id", "by-http":
        shared.create(topic)
        shared.cairn("produce", topic, text="a\nb\n")
    topic_id = ask(shared, "metadata", 12, topics=[{"name": "by-id"}])["topics"][0]["topic_id"]

    for user in "eve", "admin":
        for offset in 99, -1:
            ask(shared, "delete_records", 2, user, topics=[{"name": "by-name", "partitions": [{"offset": offset}]}])
        ask(shared, "delete_topics", 1, user, topic_names=["by-name", "absent"])
        ask(shared, "delete_topics", 6, user, topics=[{"name": None, "topic_id": topic_id}])
        client = Api(shared.nodes[1]).login(user)
        client.request("POST", "/v1/topics/by-http/delete-records", {"offset": 2})
        client.request("DELETE", "/v1/topics/by-http")

    for topic, denials in ("by-name", 3), ("by-id", 1), ("by-http", 2):
        assert authors(shared, "topic deleted", resource=topic) == ["admin"]
        assert authors(shared, "authorization denied", resource=topic) == ["eve"] * denials
    assert authors(shared, "records deleted") == authors(shared, "records deleted", partition=0, offset=2) == ["admin"] * 2
    assert authors(shared, "topic deleted", resource="absent") == []


def test_deleting_offsets_and_a_group_over_http(shared: Cluster) -> None:
    commit(shared, "billing")
    for user in "eve", "admin":
        ask(shared, "offset_delete", 0, user, group_id="billing", topics=[{"name": "orders", "partitions": [{}]}])
        commit(shared, "billing")
        Api(shared.nodes[1]).login(user).request("DELETE", "/v1/groups/billing")

    assert authors(shared, "authorization denied", resource="billing") == ["eve"] * 2
    assert authors(shared, "offset deleted", resource="billing", topic="orders", partition=0) == ["admin"]
    assert authors(shared, "group deleted", resource="billing", group_type="classic") == ["admin"]


@pytest.mark.parametrize("kind", ["consumer", "share", "streams"])
def test_deleting_a_group_of_each_type(shared: Cluster, kind: str) -> None:
    def heartbeat(**more: Any) -> bool:
        return not ask(shared, f"{kind}_group_heartbeat", int(kind != "streams"), group_id=kind, member_id="A" * 22, **more)["error_code"]

    def delete(user: str) -> bool:
        return not ask(shared, "delete_groups", 2, user, groups_names=[kind])["results"][0]["error_code"]

    topology = {"subtopologies": [{"subtopology_id": "0", "source_topics": ["orders"]}]}
    wait_for(lambda: heartbeat(subscribed_topic_names=["orders"], rebalance_timeout_ms=60000, topic_partitions=[], process_id="p",
                               topology=topology, active_tasks=[], standby_tasks=[], warmup_tasks=[]), "the member")
    assert not delete("admin")
    assert heartbeat(member_epoch=-1)
    assert not delete("eve")
    wait_for(lambda: delete("admin"), "the deletion")

    assert authors(shared, "authorization denied", resource=kind, operation="DELETE") == ["eve"]
    assert authors(shared, "group deleted", resource=kind, group_type=kind) == ["admin"]


def test_the_offsets_of_a_share_group(shared: Cluster) -> None:
    def change(api: str) -> None:
        topics = [{"topic_name": "orders", "partitions": [{"start_offset": 0}]}]
        wait_for(lambda: not ask(shared, api, 0, group_id="queue", topics=topics)["error_code"], api)

    change("alter_share_group_offsets")
    change("delete_share_group_offsets")
    assert authors(shared, "offset reset", resource="queue", topic="orders", offset=0) == ["admin"]
    assert authors(shared, "offset deleted", resource="queue", topic="orders") == ["admin"]


def test_tokens_and_transaction_markers(shared: Cluster) -> None:
    hmac = ask(shared, "create_delegation_token", 1, max_lifetime_ms=-1)["hmac"]
    ask(shared, "renew_delegation_token", 1, hmac=hmac, renew_period_ms=900000)
    ask(shared, "expire_delegation_token", 1, hmac=hmac, expiry_time_period_ms=-1)
    assert authors(shared, "delegation token set") == ["admin"] * 2
    assert authors(shared, "delegation token deleted") == ["admin"]

    ask(shared, "write_txn_markers", 1, markers=[{"producer_id": 7, "topics": [{"name": "orders", "partition_indexes": [0]}]}])
    assert authors(shared, "transaction marker requested", resource="orders", producer_id=7, result="ABORT") == ["admin"]


def test_mirrors(shared: Cluster, clusters: Callable[..., Cluster]) -> None:
    shared.cairn("mirror", "create", "copy", "--source", clusters(nodes=1).bootstrap)
    for action in "pause", "resume", "delete":
        shared.cairn("mirror", action, "copy")
    for event in "created", "paused", "resumed", "deleted":
        assert authors(shared, f"mirror {event}", resource="copy") == ["ANONYMOUS"]


def test_the_balancers_commands(clusters: Callable[..., Cluster]) -> None:
    cluster = clusters(audit_log_enable="true", num_io_threads=2, min_insync_replicas=1, balancer_disk_max_load=1, **PATIENT)
    cluster.cairn("broker", "remove", 1, status=1)  # It is a voter.
    for line in "remove 1 --cancel", "maintenance 2 --force", "maintenance 2 --end":
        cluster.cairn("broker", *line.split())
    cluster.create("t", replicas=1)
    cluster.cairn("topic", "set-replication", "t", 2)
    cluster.cairn("config", "set", "balancer.enable=true", "--all-brokers")
    for option in "--cancel", "--status", "--resume":
        cluster.cairn("rebalance", option)

    for event, broker in ("removal started", 1), ("removal cancelled", 1), ("maintenance started", 2), ("maintenance ended", 2):
        assert authors(cluster, f"broker {event}", broker=broker) == ["ANONYMOUS"]
    assert authors(cluster, "replication factor set", resource="t", value=2) == ["ANONYMOUS"]
    assert authors(cluster, "balancer moves cancelled") == authors(cluster, "balancer resumed") == ["ANONYMOUS"]


def test_voters_features_elections_and_brokers(clusters: Callable[..., Cluster]) -> None:
    cluster = clusters(audit_log_enable="true", num_io_threads=2, min_insync_replicas=1, **PATIENT)
    controller = cluster.controller()
    one, other = (node for node in cluster.nodes.values() if node is not controller)
    wait_for(lambda: cluster.run("quorum", "remove", one.id).returncode == 0, "the removal")
    wait_for(lambda: cluster.run("quorum", "add", f"{one.id}@{one.host}:{CONTROLLER_PORT}").returncode == 0, "the voter")
    cluster.cairn("kafka-features", "disable", "--feature", "share.version")

    cluster.place("risky", f"{one.id}:{other.id}")
    assert other.stop() == 0
    wait_for(lambda: cluster.partition("risky")["isr"] == [one.id], "the ISR to shrink")
    one.kill()
    other.start()
    wait_for(other.answers, "the stale replica")
    elect = "kafka-leader-election", "--election-type", "unclean", "--topic", "risky", "--partition", 0
    wait_for(lambda: cluster.run(*elect) and cluster.partition("risky")["leader"] == other.id, "the election")
    cluster.cairn("kafka-cluster", "unregister", "--id", one.id)

    assert authors(cluster, "voter removed", voter=one.id) == authors(cluster, "voter added", host=one.host) == ["ANONYMOUS"]
    assert authors(cluster, "feature level set", feature="share.version", value=0) == ["ANONYMOUS"]
    assert authors(cluster, "unclean leader elected", resource="risky", leader=other.id) == ["ANONYMOUS"]
    assert authors(cluster, "broker unregistered", broker=one.id) == ["ANONYMOUS"]


@pytest.mark.parametrize("topic", INTERNAL)
def test_an_internal_topic_is_not_deleted_by_accident(shared: Cluster, topic: str) -> None:
    admin, eve = (Api(shared.nodes[1]).login(user) for user in ("admin", "eve"))
    for method, path, body in ("DELETE", topic.replace("_", "%5F"), None), ("POST", f"{topic}/delete-records", {"offset": -1}):
        assert "internal topic" in admin.call(method, f"/v1/topics/{path}", body, 400)["error"]["message"]
        eve.call(method, f"/v1/topics/{path}", body, 403)

    assert authors(shared, "authorization denied", resource=topic) == ["eve"] * 2
    assert authors(shared, "topic deleted", resource=topic) == []


def test_an_internal_topic_can_be_deleted_on_purpose(clusters: Callable[..., Cluster]) -> None:
    cluster = clusters(nodes=1, audit_log_enable="true")
    for command in ("topic", "delete"), ("kafka-topics", "--delete", "--topic"):
        cluster.create("__transaction_state")
        done = cluster.run(*command, "__transaction_state")
        assert (done.returncode, "internal topic" in done.stderr) == (0, command[0] == "topic")
    assert authors(cluster, "topic deleted", resource="__transaction_state") == ["ANONYMOUS"] * 2
