"""`cairn`, the kafka-* commands, the HTTP API and the status routes give the same description of a group."""
from __future__ import annotations

import re
import struct
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from support.clients import text
from support.cluster import PATIENT, Cluster, Node, wait_for
from support.http_api import Api
from support.schemas import call
from support.share_client import ACCEPT, ShareConsumer, set_group
from support.tiered_tools import TieredCluster

MEMBER = "A" * 22
SESSION_MS = 600000
SETTINGS = {"admin.access": "full", "num.io.threads": 3, "offsets.topic.num.partitions": 2,
            "share.coordinator.state.topic.num.partitions": 1, "group.streams.initial.rebalance.delay.ms": 0,
            **{f"group.{kind}.{key}": SESSION_MS for kind in ("consumer", "share", "streams")
               for key in ("session.timeout.ms", "max.session.timeout.ms")}}


@pytest.fixture(scope="module", name="shared")
def shared_cluster() -> Iterator[Cluster]:
    """Each of the two partitions of `t` has 10 records."""
    cluster = Cluster(2, **SETTINGS, **PATIENT)
    try:
        for node in cluster.nodes.values():
            node.start()
        cluster.wait_ready()
        cluster.create("t", partitions=2)
        for partition in 0, 1:
            cluster.cairn("produce", "t", "--partition", partition, text="record\n" * 10)
        yield cluster
    finally:
        cluster.end(failed=False)


def coordinator(cluster: Cluster, group: str) -> Node:
    def find() -> Node | None:
        found, = call(cluster.nodes[1], "find_coordinator", 4, coordinator_keys=[group])["coordinators"]
        node = cluster.nodes.get(found["node_id"])
        return node if node and not call(node, "describe_groups", 4, groups=[group])["groups"][0]["error_code"] else None

    node: Node = wait_for(find, "the coordinator of " + group)
    return node


def commit(node: Node, group: str, offset: int) -> None:
    """In partition 0."""
    topics = [{"name": "t", "partitions": [{"partition_index": 0, "committed_offset": offset}]}]
    assert not call(node, "offset_commit", 7, group_id=group, topics=topics)["topics"][0]["partitions"][0]["error_code"]


def join_classic(node: Node, group: str) -> Any:
    joined = call(node, "join_group", 3, group_id=group, session_timeout_ms=SESSION_MS, rebalance_timeout_ms=SESSION_MS,
                  protocol_type="consumer", protocols=[{"name": "range", "metadata": struct.pack(">hii", 0, 0, -1)}])
    assignment = struct.pack(">hi", 0, 1) + text("t") + struct.pack(">4i", 2, 1, 0, -1)
    return call(node, "sync_group", 2, group_id=group, generation_id=joined["generation_id"], member_id=joined["member_id"],
                assignments=[{"member_id": joined["member_id"], "assignment": assignment}])


def join_consumer(node: Node, group: str) -> Any:
    return call(node, "consumer_group_heartbeat", 1, group_id=group, member_id=MEMBER, rebalance_timeout_ms=SESSION_MS,
                subscribed_topic_names=["t"], topic_partitions=[])


def join_streams(node: Node, group: str) -> Any:
    topology = {"epoch": 0, "subtopologies": [{"subtopology_id": "0", "source_topics": ["t"]}]}
    return call(node, "streams_group_heartbeat", 0, group_id=group, member_id=MEMBER, rebalance_timeout_ms=SESSION_MS,
                topology=topology, process_id="p", active_tasks=[], standby_tasks=[], warmup_tasks=[])


def columns(rows: list[dict[str, Any]], *keys: str) -> list[tuple[Any, ...]]:
    return [tuple(row[key] for key in keys) for row in rows]


def kafka_rows(cluster: Cluster, command: str, group: str) -> list[dict[str, str]]:
    head, *rows = (line.split() for line in cluster.cairn(command, "--describe", "--group", group).splitlines() if line)
    return [dict(zip(head, row, strict=False)) for row in rows]


def summary(node: Node, group: str, members: int) -> Any:
    """The entry in /v1/groups. A node answers from its last survey for a second, and leaves out a late broker."""
    def find() -> Any:
        return next((row for row in Api(node).get("/v1/groups")["groups"] if (row["id"], row["members"]) == (group, members)
                     and row["partitions"] and all(partition["end"] >= 0 for partition in row["partitions"])), None)

    return wait_for(find, f"the partitions of {group} in /v1/groups")


def metrics(node: Node, group: str) -> list[tuple[str, str]]:
    return re.findall(rf'^kafka_consumergroup_(\w+){{consumergroup="{group}".*}} (\d+)$', node.get("/metrics"), re.M)


@pytest.mark.parametrize("join", [join_classic, join_consumer, join_streams])
def test_an_assigned_partition_without_a_commit_has_unknown_lag(shared: Cluster, join: Callable[[Node, str], Any]) -> None:
    group = join.__name__
    node = coordinator(shared, group)
    commit(node, group, 4)
    assert not join(node, group)["error_code"]

    rows = shared.ask("group", "describe", group)
    assert columns(rows, "committed", "end", "lag") == [(4, 10, 6), (-1, 10, None)]
    assert rows[0]["lag_s"] >= 0 and rows[1]["lag_s"] is None
    if join is not join_streams:
        assert columns(kafka_rows(shared, "kafka-consumer-groups", group), "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG") == [
            ("4", "10", "6"), ("-", "10", "-")]

    detail = Api(node).get("/v1/groups/" + group)
    assert columns(detail["partitions"], "committedOffset", "endOffset", "lag") == [(4, 10, 6), (None, 10, None)]
    assert [row["members"] for row in detail["partitions"]] == [[row["member"]] for row in rows]

    listed, = Api(node).get("/v1/consumer-groups?contains=" + group)["groups"]
    brief = summary(node, group, members=1)
    assert detail["lag"] == listed["lag"] == brief["lag"] == 6
    assert columns(brief["partitions"], "partition", "offset", "end", "lag") == [(0, 4, 10, 6)]

    expected = [("current_offset", "4"), ("lag", "6"), ("current_offset_sum", "4"), ("lag_sum", "6"), ("members", "1")]
    wait_for(lambda: metrics(node, group) == expected, "the metrics of " + group)


def test_a_share_group_has_the_same_lag_everywhere(shared: Cluster) -> None:
    node = coordinator(shared, "queue")
    set_group(shared, "queue", share_auto_offset_reset="earliest")
    wait_for(lambda: call(node, "share_group_heartbeat", 1, group_id="queue", member_id=MEMBER,
                          subscribed_topic_names=["t"])["assignment"]["topic_partitions"], "the assignment")
    consumer = ShareConsumer(shared, "t", group="queue")
    assert consumer.acquire(5) == [0, 1, 2, 3, 4]
    consumer.acknowledge(dict.fromkeys([0, 1, 4], ACCEPT))  # So the lag is less than the end minus the start.
    consumer.close()

    detail = Api(node).get("/v1/groups/queue")
    assert columns(detail["partitions"], "committedOffset", "endOffset", "lag") == [(2, 10, 7), (None, 10, None)]
    assert columns(shared.ask("group", "describe", "queue"), "committed", "end", "lag") == [(2, 10, 7), (-1, 10, None)]
    assert columns(kafka_rows(shared, "kafka-share-groups", "queue"), "START-OFFSET", "LAG") == [("2", "7"), ("-", "-")]
    assert columns(Api(node).get("/v1/consumer-groups?contains=queue")["groups"], "lag") == [(7,)]
    for any_node in shared.nodes.values():
        brief = summary(any_node, "queue", members=1)
        assert (brief["type"], brief["lag"], brief["partitionCount"]) == ("share", 7, 2)
        assert columns(brief["partitions"], "offset", "end", "lag") == [(2, 10, 7), (-1, 10, -1)]
    assert wait_for(lambda: metrics(node, "queue"), "its metrics") == [("members", "1")]

    call(node, "share_group_heartbeat", 1, group_id="queue", member_id=MEMBER, member_epoch=-1)
    assert columns(Api(node).get("/v1/groups/queue")["partitions"], "partition", "lag") == [(0, 7)]
    assert columns(summary(node, "queue", members=0)["partitions"], "partition", "lag") == [(0, 7)]
    assert columns(shared.ask("group", "describe", "queue"), "partition", "lag") == [(0, 7)]
    assert columns(kafka_rows(shared, "kafka-share-groups", "queue"), "PARTITION", "LAG") == [("0", "7"), ("1", "-")]


def test_a_classic_group_is_described_while_the_other_types_are_disabled(clusters: Callable[..., Cluster]) -> None:
    cluster = clusters(1, **SETTINGS)
    cluster.create("t")
    commit(coordinator(cluster, "g"), "g", 0)
    for feature in "streams.version", "share.version", "group.version":
        cluster.cairn("kafka-features", "disable", "--feature", feature)

    assert columns(cluster.ask("group", "describe", "g"), "committed", "lag") == [(0, 0)]
    assert columns(kafka_rows(cluster, "kafka-consumer-groups", "g"), "CURRENT-OFFSET", "LAG") == [("0", "0")]
    assert columns(Api(cluster.nodes[1]).get("/v1/groups/g")["partitions"], "committedOffset", "lag") == [(0, 0)]


@pytest.mark.parametrize("cluster_class", [TieredCluster])
def test_the_age_of_a_remote_record_is_read_or_unknown(clusters):
    cluster = clusters(1, **SETTINGS)
    cluster.tiered("t")
    cluster.fill("t", first_ms=int(time.time() - 3600) * 1000)
    cluster.wait_offloaded("t")
    commit(coordinator(cluster, "g"), "g", 5)

    with cluster.store_gone():
        assert columns(cluster.ask("group", "describe", "g"), "lag", "lag_s") == [(295, None)]

    known, = wait_for(lambda: [row for row in cluster.ask("group", "describe", "g") if row["lag_s"] is not None], "the age")
    assert known["lag_s"] >= 3599
