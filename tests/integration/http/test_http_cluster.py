"""The HTTP API for brokers, the quorum, groups, mirrors, tiered storage, doctor and failovers."""
from __future__ import annotations

import json
import re
import signal
import struct
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from support.checked_api import CheckedApi
from support.clients import Writer, text
from support.cluster import GUARD_S, PATIENT, Cluster, Node, wait_for
from support.http_api import Api, allow, basic, password_of, start_secured
from support.mirror_tools import Mirror
from support.schemas import call
from support.share_client import ACCEPT, ShareConsumer, set_group
from support.tiered_tools import TieredCluster

FULL = {"admin.access": "full", "offsets.topic.num.partitions": 3}
HOUR_MS = 3600000
TRANSIT_MS = 250  # A busy node may read the last message of another after its death.


def user(cluster: Cluster, name: str, node: int = 1) -> CheckedApi:
    return CheckedApi(cluster.nodes[node], Api(cluster.nodes[node], basic(name, password_of(name))).login(name).headers["Authorization"])


def now_ms() -> int:
    return int(time.time() * 1000)


def coordinator(cluster: Cluster, group: str) -> Node:
    def find() -> Node | None:
        found, = call(cluster.nodes[1], "find_coordinator", 4, coordinator_keys=[group])["coordinators"]
        node = cluster.nodes.get(found["node_id"])
        return node if node and not call(node, "describe_groups", 4, groups=[group])["groups"][0]["error_code"] else None

    node: Node = wait_for(find, "the coordinator of " + group)
    return node


def commit(cluster: Cluster, group: str, **offsets: list[int]) -> None:
    topics = [{"name": topic, "partitions": [{"partition_index": index, "committed_offset": offset} for index, offset in enumerate(its)]}
              for topic, its in offsets.items()]
    response = call(coordinator(cluster, group), "offset_commit", 7, group_id=group, topics=topics)
    assert not any(row["error_code"] for topic in response["topics"] for row in topic["partitions"]), response


def join_classic(cluster: Cluster, group: str, **partitions: list[int]) -> str:
    """A member that assigns these to itself, and stays for five minutes."""
    node = coordinator(cluster, group)
    joined = call(node, "join_group", 3, group_id=group, session_timeout_ms=300000, rebalance_timeout_ms=1000, protocol_type="consumer",
                  protocols=[{"name": "range", "metadata": struct.pack(">hii", 0, 0, -1)}])
    assignment = struct.pack(">hi", 0, len(partitions)) + b"".join(
        text(topic) + struct.pack(f">{len(its) + 1}i", len(its), *its) for topic, its in partitions.items()) + struct.pack(">i", -1)
    synced = call(node, "sync_group", 2, group_id=group, generation_id=joined["generation_id"], member_id=joined["member_id"],
                  assignments=[{"member_id": joined["member_id"], "assignment": assignment}])
    assert not synced["error_code"], (joined, synced)
    return str(joined["member_id"])


@pytest.fixture(scope="module", name="shared")
def shared_cluster() -> Iterator[Cluster]:
    """Each partition of `orders` has 10 records, a minute apart from an hour ago on. `secret` has one."""
    cluster = Cluster(3, **FULL, **PATIENT, share_coordinator_state_topic_num_partitions=1)
    try:
        start_secured(cluster)
        cluster.create("orders", partitions=2)
        cluster.create("secret")
        cluster.first_ms = now_ms() - HOUR_MS
        writer = Writer(cluster, "orders", enable_idempotence=False, max_in_flight=1)
        writer.producer.list_topics("orders", GUARD_S)
        for number in range(20):
            writer.write("x" * 100, partition=number % 2, timestamp=cluster.first_ms + number // 2 * 60000)
        writer.finish()
        cluster.cairn("produce", "secret", text="one\n")
        yield cluster
    finally:
        cluster.end(failed=False)


def test_a_group_has_members_lag_and_rebalances(shared: Cluster) -> None:
    commit(shared, "billing/1", orders=[4, 10])
    member = join_classic(shared, "billing/1", orders=[1, 0, 0, 7], missing=[0])
    before = now_ms()
    group = user(shared, "admin", 2).get("/v1/groups/billing%2F1")
    assert (group["id"], group["type"], group["state"], group["assignor"], group["lag"]) == ("billing/1", "classic", "Stable", "range", 6)
    assert [(row["partition"], row["committedOffset"], row["endOffset"], row["lag"], row["members"]) for row in group["partitions"]] == [
        (0, 4, 10, 6, [member]), (1, 10, 10, 0, [member])]
    written_ms = shared.first_ms + 4 * 60000
    assert before - written_ms - 1 <= group["lagSeconds"] * 1000 <= now_ms() - written_ms + 1
    assert [row["lagSeconds"] for row in group["partitions"]] == [group["lagSeconds"], 0]
    assert [(row["id"], row["assignment"], row["lag"], row["lagSeconds"]) for row in group["members"]] == [
        (member, [{"topic": "orders", "partitions": [0, 1]}], 6, group["lagSeconds"])]
    assert member in group["rebalances"][0]["reason"]

    api = user(shared, "admin", 3)
    active = 409, "NON_EMPTY_GROUP"
    assert api.error("DELETE", "/v1/groups/billing%2F1") == active
    for dry_run in True, False:
        assert api.error("POST", "/v1/groups/billing%2F1/reset-offsets", {"to": "latest", "dryRun": dry_run}) == active
    found = api.get("/v1/doctor")["findings"]
    assert any(row["finding"].startswith("group billing/1 has a lag of 56 minutes in orders-0") for row in found)
    assert found == json.loads(shared.run("doctor", "-o", "json").stdout)


def test_groups_of_the_other_types(shared: Cluster) -> None:
    api = user(shared, "admin")
    commit(shared, "type-consumer", orders=[9, 8])
    joined = call(coordinator(shared, "type-consumer"), "consumer_group_heartbeat", 1, group_id="type-consumer", member_id="A" * 22,
                  rebalance_timeout_ms=1000, subscribed_topic_names=["orders"], topic_partitions=[])
    assert not joined["error_code"], joined
    topology = {"epoch": 0, "subtopologies": [{"subtopology_id": "0", "source_topics": ["orders"]}]}
    set_group(shared, "type-streams", streams_initial_rebalance_delay_ms=0)
    joined = call(coordinator(shared, "type-streams"), "streams_group_heartbeat", 0, group_id="type-streams", member_id="B" * 22,
                  rebalance_timeout_ms=1000, topology=topology, process_id="p", active_tasks=[], standby_tasks=[], warmup_tasks=[])
    assert not joined["error_code"], joined
    set_group(shared, "type-share", share_auto_offset_reset="earliest")
    # A join is answered without partitions if their state is not initialized within 3 s.
    wait_for(lambda: call(coordinator(shared, "type-share"), "share_group_heartbeat", 1, group_id="type-share", member_id="A" * 22,
                          subscribed_topic_names=["orders"])["assignment"]["topic_partitions"], "the assignment")
    consumer = ShareConsumer(shared, "orders", group="type-share")
    consumer.acknowledge(dict.fromkeys(consumer.acquire(3), ACCEPT))
    consumer.close()

    for kind, lag in ("consumer", 3), ("streams", None), ("share", 7):
        group = api.get("/v1/groups/type-" + kind)
        assert (group["type"], group["lag"]) == (kind, lag)
        assert [row["assignment"] for row in group["members"]] == [[{"topic": "orders", "partitions": [0, 1]}]]
        assert api.error("POST", f"/v1/groups/type-{kind}/reset-offsets", {"to": "latest"}) == (409, "NON_EMPTY_GROUP")
    listed = api.get("/v1/consumer-groups?contains=TYPE-&topic=orders")["groups"]
    assert [(row["type"], row["members"], row["lag"]) for row in listed] == [("consumer", 1, 3), ("share", 1, 7), ("streams", 1, None)]

    call(coordinator(shared, "type-share"), "share_group_heartbeat", 1, group_id="type-share", member_id="A" * 22, member_epoch=-1)
    api.post("/v1/groups/type-share/reset-offsets", {"to": "offset", "value": 8, "topic": "orders"})
    assert [row["committedOffset"] for row in api.get("/v1/groups/type-share")["partitions"]] == [8, 8]


def test_the_list_is_filtered_sorted_and_paged(shared: Cluster) -> None:
    api = user(shared, "admin", 3)
    names = [f"page-{number:03}" for number in range(330)]  # More than one request to a coordinator holds.
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: commit(shared, names[number], **({"secret": [0]} if number == 7 else {"orders": [number % 11]})),
                      range(len(names))))

    def ids(query: str) -> tuple[int, list[str]]:
        page = api.get("/v1/consumer-groups?contains=page-&" + query)
        return page["total"], [row["id"][5:] for row in page["groups"]]

    assert ids("offset=98&limit=3") == (330, ["098", "099", "100"])
    assert ids("offset=330") == (330, [])
    assert ids("sort=-lag&offset=1&limit=2") == (330, ["011", "022"])
    assert ids("topic=secret") == (1, ["007"])
    assert ids("topic=orders&offset=6&limit=2") == (329, ["006", "008"])
    everything = api.get("/v1/consumer-groups?contains=page-&limit=1000")["groups"]
    assert [row["lag"] for row in everything] == [1 if number == 7 else 10 - number % 11 for number in range(330)]
    for query in "limit=0", "sort=size", "offset=-1", "page=2":
        assert api.error("GET", "/v1/consumer-groups?" + query) == (400, "INVALID_REQUEST")


def test_offsets_are_previewed_reset_and_deleted(shared: Cluster) -> None:
    api = user(shared, "admin")
    path = "/v1/groups/idle/reset-offsets"
    commit(shared, "idle", orders=[4, 6])

    def reset(**body: Any) -> list[tuple[int, int]]:
        return [(row["oldOffset"], row["newOffset"]) for row in api.post(path, body)["partitions"]]

    for to, value, expected in [("earliest", None, (0, 0)), ("latest", None, (10, 10)), ("offset", 5, (5, 5)), ("offset", 99, (10, 10)),
                                ("shift", -5, (0, 1)), ("shift", 2**63 - 1, (10, 10)), ("shift", -2**63, (0, 0)),
                                ("timestamp", shared.first_ms + 60001, (2, 2)), ("timestamp", now_ms(), (10, 10))]:
        assert reset(to=to, value=value, dryRun=True) == list(zip((4, 6), expected, strict=True)), to
    assert reset(to="shift", value=1, topic="orders", partitions=[1, 1]) == [(6, 7)]
    assert [row["committed"] for row in shared.ask("group", "describe", "idle")] == [4, 7]

    for body in [None, {}, {"to": "end"}, {"to": "offset"}, {"to": "offset", "value": -1}, {"to": "latest", "value": 1},
                 {"to": "latest", "partitions": [0]}, {"to": "latest", "topic": "orders", "partitions": []}, {"to": "latest", "dry": True}]:
        assert api.error("POST", path, body or b"{}") == (400, "INVALID_REQUEST"), body
    for body in {"topic": "missing"}, {"topic": "orders", "partitions": [2]}:
        assert api.error("POST", path, {"to": "latest", **body}) == (404, "UNKNOWN_TOPIC_OR_PARTITION")
    assert api.error("POST", path, {"to": "shift", "value": 1, "topic": "secret"}) == (409, "NO_OFFSET_FOR_PARTITION")

    api.delete("/v1/groups/idle", status=204)
    assert reset(to="latest", topic="orders", dryRun=True) == [(None, 10), (None, 10)]
    for request in ("GET", "/v1/groups/idle"), ("DELETE", "/v1/groups/idle"), ("POST", path, {"to": "latest"}):
        assert api.error(*request) == (404, "GROUP_ID_NOT_FOUND")
    assert reset(to="offset", value=3, topic="orders") == [(None, 3), (None, 3)]
    assert api.get("/v1/groups/idle")["lag"] == 14


def test_a_group_is_served_while_other_types_are_disabled(clusters: Callable[..., Cluster]) -> None:
    cluster = clusters(1, **FULL)
    api = CheckedApi(cluster.nodes[1])
    cluster.create("orders")
    commit(cluster, "plain", orders=[0])
    for feature in "streams.version", "share.version", "group.version":
        cluster.cairn("kafka-features", "disable", "--feature", feature)
        assert api.get("/v1/groups/plain")["type"] == "classic"
        assert api.post("/v1/groups/plain/reset-offsets", {"to": "latest"})["partitions"][0]["newOffset"] == 0
        assert api.error("GET", "/v1/groups/missing") == (404, "GROUP_ID_NOT_FOUND")


def grant(cluster: Cluster, name: str, operation: str, *resource: str) -> None:
    """Waits until all brokers have the ACL."""
    def counts() -> set[int]:
        return {sum(len(row["acls"]) for row in call(node, "describe_acls", 1, resource_type_filter=1, resource_name_filter=None, pattern_type_filter=1,
                                                     principal_filter=None, host_filter=None, operation=1, permission_type=1)["resources"])
                for node in cluster.nodes.values()}

    allow(cluster, name, operation, *resource)
    wait_for(lambda: len(counts()) == 1, "the ACL")


def test_a_principal_sees_only_its_groups_and_topics(shared: Cluster) -> None:
    for group in "mine", "theirs", "busy":
        commit(shared, group, orders=[4, 6], secret=[0])
    join_classic(shared, "busy", orders=[0], secret=[0])
    alice = user(shared, "alice", 2)
    for path in "overview", "brokers/1", "brokers/9", "quorum", "mirrors", "tiered-storage", "backup", "doctor", "events", "failovers":
        assert alice.error("GET", "/v1/" + path) == (403, "CLUSTER_AUTHORIZATION_FAILED")
    assert [(row["id"], row["state"], row["version"], row["listeners"], row["leaders"]) for row in alice.get("/v1/brokers")["brokers"]] == [
        (number, "up", None, [], None) for number in (1, 2, 3)]
    assert alice.get("/v1/consumer-groups")["groups"] == []

    grant(shared, "alice", "Describe", "--group", "mine", "--group", "busy", "--topic", "orders")
    assert [(row["id"], row["topics"], row["lag"]) for row in alice.get("/v1/consumer-groups")["groups"]] == [
        ("busy", ["orders"], 10), ("mine", ["orders"], 10)]
    assert alice.get("/v1/consumer-groups?topic=secret")["total"] == 0
    busy = alice.get("/v1/groups/busy")
    assert "secret" not in json.dumps(busy) and (busy["lag"], busy["lagSeconds"]) == (10, None)
    not_on_group, not_on_topic = (403, "GROUP_AUTHORIZATION_FAILED"), (403, "TOPIC_AUTHORIZATION_FAILED")
    for request in ("GET", "/v1/groups/theirs"), ("GET", "/v1/groups/missing"), ("DELETE", "/v1/groups/mine"):
        assert alice.error(*request) == not_on_group
    path = "/v1/groups/mine/reset-offsets"
    assert len(alice.post(path, {"to": "latest", "dryRun": True})["partitions"]) == 2
    for topic in "secret", "missing":
        assert alice.error("POST", path, {"to": "latest", "topic": topic, "dryRun": True}) == not_on_topic
    assert alice.error("POST", path, {"to": "latest"}) == not_on_group
    grant(shared, "alice", "Read", "--group", "mine")
    assert alice.error("POST", path, {"to": "latest"}) == not_on_topic
    grant(shared, "alice", "Read", "--topic", "orders")
    assert alice.get("/v1/groups/mine")["lagSeconds"] > 3000
    alice.post(path, {"to": "latest"})
    assert [row["committedOffset"] for row in user(shared, "admin").get("/v1/groups/mine")["partitions"]] == [10, 10, 0]

    grant(shared, "bob", "Describe", "--cluster")
    bob = user(shared, "bob")
    assert "orders" in json.dumps(user(shared, "admin").get("/v1/events"))
    for path in "events", "doctor", "consumer-groups":
        assert not re.search("orders|secret|busy", json.dumps(bob.get("/v1/" + path)))


def test_the_overview_the_brokers_and_the_quorum(shared: Cluster) -> None:
    api = user(shared, "admin", 2)
    filled_ms = shared.first_ms + HOUR_MS

    def history() -> list[dict[str, Any]]:
        samples = api.get("/v1/overview")["history"]
        return samples if sum(row["recordsInPerSec"] for row in samples if row["produceP99Ms"] and row["atMs"] >= filled_ms) else []

    assert all(0 < row["produceP50Ms"] <= row["produceP99Ms"] for row in wait_for(history, "a sample") if row["produceP99Ms"])
    overview, brokers, quorum = api.get("/v1/overview"), api.get("/v1/brokers")["brokers"], api.get("/v1/quorum")
    assert (overview["health"], overview["brokersUp"], overview["offline"]) == ("healthy", 3, 0)
    assert overview["controller"] == quorum["leader"] == shared.controller().id
    assert [row["id"] for row in quorum["voters"]] == [1, 2, 3]
    assert [row["id"] for row in brokers if row["activeController"]] == [quorum["leader"]]
    assert sum(row["leaders"] for row in brokers) == overview["partitions"]
    for row in brokers:
        own = json.loads(Api(shared.nodes[row["id"]], api.headers["Authorization"]).request("GET", "/v1/cluster").body)["self"]
        assert (row["version"], row["bytesIn"]) == (own["version"], own["bytesIn"])
        assert row["memoryBytes"] > 0 and row["connections"] > 0 and row["logDirs"][0]["usableBytes"] > 0
    assert "produce" in [row["name"] for row in api.get(f"/v1/brokers/{shared.leader('orders').id}")["requests"]]
    assert api.error("GET", "/v1/brokers/9") == (404, "BROKER_ID_NOT_REGISTERED")
    assert api.error("GET", "/v1/brokers/x") == (400, "INVALID_REQUEST")


def test_a_broker_that_hangs_has_nulls(shared: Cluster) -> None:
    hung = next(node for node in shared.nodes.values() if node is not shared.controller())
    api = user(shared, "admin", shared.controller().id)
    hung.signal(signal.SIGSTOP)
    try:
        brokers = api.get("/v1/brokers")["brokers"]
    finally:
        hung.signal(signal.SIGCONT)
    assert [(row["id"], row["version"], row["memoryBytes"]) for row in brokers if not row["responding"]] == [(hung.id, None, None)]


def latest_failover(nodes: list[Node], condition: Callable[[dict[str, Any]], Any]) -> dict[str, Any]:
    """Once all of the nodes give the same history."""
    def agreed() -> dict[str, Any] | None:
        first, *others = (CheckedApi(node).get("/v1/failovers")["failovers"] for node in nodes)
        return first[0] if first and condition(first[0]) and all(other == first for other in others) else None

    failover: dict[str, Any] = wait_for(agreed, "the failover")
    return failover


def test_killed_nodes_and_a_controlled_shutdown(clusters: Callable[..., Cluster], time_limit: Callable[..., None]) -> None:
    cluster = clusters(**FULL, **PATIENT)
    victim = cluster.controller()
    one, other = survivors = [node for node in cluster.nodes.values() if node is not victim]
    v, a, b = victim.id, one.id, other.id
    cluster.place("t", f"{v}:{a}:{b},{v}:{a}:{b},{v}:{b}:{a},{a}:{v}:{b}")
    cluster.cairn("produce", "t", text="one\n")
    api = CheckedApi(one)
    assert api.get("/v1/failovers")["failovers"] == []
    assert api.error("GET", "/v1/groups/g") == (404, "GROUP_ID_NOT_FOUND") and api.get("/v1/overview")["topics"] == 1

    victim.kill()
    dead_ms = now_ms()
    failure = latest_failover(survivors, lambda row: row["fencedMs"])
    assert (failure["node"], failure["kind"], failure["partitions"], failure["followed"], failure["offline"]) == (v, "failure", 3, 1, 0)
    assert {row["broker"]: row["partitions"] for row in failure["takeovers"]} == {a: 2, b: 1}
    assert failure["election"]["leader"] == cluster.controller().id
    assert failure["lastAliveMs"] <= failure["fencedMs"] <= failure["recoveredMs"] <= now_ms()
    time_limit("last sign of life after a kill", (failure["lastAliveMs"] - dead_ms) / 1000, TRANSIT_MS / 1000)
    assert failure["waitedAtMostMs"] == failure["recoveredMs"] - failure["lastAliveMs"]
    assert (api.get("/v1/overview")["health"], api.get(f"/v1/brokers/{v}")["state"]) == ("degraded", "fenced")
    assert f"Broker {a} took over 2 partitions (first: t-0) from broker {v}" in [row["message"] for row in api.get("/v1/events")["events"]]
    assert f"broker {v} is down" in [row["finding"] for row in api.get("/v1/doctor")["findings"]]

    victim.start()
    cluster.wait_ready()
    assert {**latest_failover([victim, *survivors], lambda row: row["returnedMs"]), "returnedMs": None} == failure
    cluster.wait_in_sync("t")
    leaving = cluster.controller()
    cluster.place("single", str(leaving.id))
    assert leaving.stop() == 0
    staying = [node for node in cluster.nodes.values() if node is not leaving]
    shutdown = latest_failover(staying, lambda row: row["node"] == leaving.id and row["fencedMs"])
    assert (shutdown["kind"], shutdown["offline"], shutdown["recoveredMs"], shutdown["waitedAtMostMs"]) == ("shutdown", 1, None, None)
    assert shutdown["election"]["leader"] == cluster.controller().id
    assert len(CheckedApi(staying[0]).get("/v1/failovers")["failovers"]) == 2
    leaving.start()
    returned = latest_failover(staying, lambda row: row["recoveredMs"])
    assert returned["offline"] == 0 and {"broker": leaving.id, "partitions": 1, "atMs": returned["recoveredMs"]} in returned["takeovers"]

    cluster.wait_in_sync("t")
    follower = next(node for node in cluster.nodes.values() if node is not cluster.controller() and node is not leaving)
    alive_ms = now_ms()
    follower.kill()
    dead_ms = now_ms()
    failure = latest_failover([node for node in cluster.nodes.values() if node is not follower], lambda row: row["node"] == follower.id and not row["returnedMs"])
    assert failure["election"] is None and failure["lastAliveMs"] <= failure["fencedMs"] and alive_ms <= failure["fencedMs"]
    time_limit("last sign of life after a kill", (failure["lastAliveMs"] - dead_ms) / 1000, TRANSIT_MS / 1000)


def test_mirrors_and_tiered_storage(shared: Cluster) -> None:
    cluster = TieredCluster(**FULL)
    try:
        api = CheckedApi(cluster.start().nodes[1])
        assert api.get("/v1/mirrors")["mirrors"] == [] and not user(shared, "admin").get("/v1/tiered-storage")["enabled"]
        cluster.tiered("cold")
        cluster.fill("cold")
        cluster.wait_offloaded("cold")
        storage = api.get("/v1/tiered-storage")
        topic, = storage["topics"]
        assert (storage["enabled"], topic["name"], topic["partitions"], topic["remoteSegments"]) == (True, "cold", 1, len(cluster.objects("cold")))
        assert topic["remoteBytes"] > 30000 > topic["localBytes"]

        Mirror(cluster, "m", shared.bootstrap, "--topics", "orders")

        def partitions() -> list[tuple[int, int]]:
            return [(row["endOffset"], row["lagRecords"]) for mirror in api.get("/v1/mirrors")["mirrors"]
                    for topic in mirror["topics"] for row in topic["partitions"]]

        wait_for(lambda: partitions() == [(10, 0), (10, 0)], "the copy")
    finally:
        cluster.end(failed=False)


@pytest.mark.parametrize("survivor_leads", [True, False])
def test_a_failure_without_a_quorum_lasts_as_long_as_the_outage(clusters: Callable[..., Cluster], survivor_leads: bool) -> None:
    cluster = clusters(**FULL, **PATIENT)
    cluster.place("t", "1:2:3,2:3:1,3:1:2")
    leader = cluster.controller()
    first, follower = (node for node in cluster.nodes.values() if node is not leader)
    survivor, second = (leader, follower) if survivor_leads else (follower, leader)
    api = CheckedApi(survivor)

    first.kill()
    latest_failover([survivor, second], lambda row: row["recoveredMs"])
    second.kill()
    dead_ms = now_ms()
    ongoing, = wait_for(lambda: api.get("/v1/failovers")["outages"], "the outage")
    assert ongoing["endMs"] is None and not Api(survivor).get("/v1/session")["hasController"]

    down_ms = now_ms() - dead_ms
    first.start()
    second.start()
    cluster.wait_ready()
    failure = latest_failover([survivor], lambda row: row["node"] == second.id and row["recoveredMs"])
    outage, = api.get("/v1/failovers")["outages"]
    assert min(failure["waitedAtMostMs"], outage["endMs"] - outage["beginMs"]) >= down_ms - TRANSIT_MS
