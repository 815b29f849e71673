"""Records over HTTP as exact JSON lines, and those of __consumer_offsets decoded."""
from __future__ import annotations

import json
import struct
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from confluent_kafka import Consumer, Producer
from support.clients import heartbeat, packed, produce, text
from support.cluster import GUARD_S, PATIENT, Cluster, wait_for
from support.http_api import Api, allow, start_secured
from support.mock_source import batch

OFFSETS = "/v1/topics/__consumer_offsets/records"


@pytest.fixture(scope="module")
def shared(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    cluster = Cluster(1, admin_access="full", offsets_topic_num_partitions=1, group_initial_rebalance_delay_ms=0, **PATIENT)
    failed = request.session.testsfailed
    try:
        yield cluster.start()
    finally:
        cluster.end(request.session.testsfailed > failed)


def lines(api: Api, topic: str, query: str = "") -> list[str | None]:
    found: list[str | None] = []
    cursor = ""
    while cursor is not None:
        page = api.get(f"/v1/topics/{topic}/records/export?limit=2&cursor={cursor}&{query}")
        found += [record["line"] for record in page["records"]]
        cursor = page["next"]
    return found


def test_lines_are_those_of_cairn_consume(shared: Cluster) -> None:
    api, binary = Api(shared.nodes[1]), {"base64": "/wDAgA=="}
    headers = [{"name": "h", "value": "["}, {"name": "h", "value": binary}, {"name": "", "value": None}]
    shared.create("exact", message_timestamp_after_max_ms=2**63 - 1)
    api.post("/v1/topics/exact/records", {"records": [
        {"key": "", "value": 'é\u202e\n\x00"\\', "headers": headers}, {"key": binary, "value": None}, {"value": "x" * 200000}]})
    assert produce(shared.nodes[1], "exact", batch([b"late"], timestamp=2**53 + 1), 7) == 0

    found = lines(api, "exact")
    assert found == shared.cairn("consume", "exact", "--until-end", "-o", "json").splitlines()
    assert '"timestamp":9007199254740993,' in str(found[3])
    assert lines(api, "exact", "contains=late") == found[3:]
    assert lines(api, "exact", "from=latest") == found[::-1]


def test_a_header_name_may_be_binary(shared: Cluster) -> None:
    api = Api(shared.nodes[1])
    shared.create("names")
    api.post("/v1/topics/names/records", {"headers": [{"name": {"base64": "/w=="}, "value": "v"}]})
    assert json.loads(str(lines(api, "names")[0]))["headers"] == [{"name_base64": "/w==", "value": "v"}]

    for name in (None, 1, {}, {"base64": "?"}):
        api.post("/v1/topics/names/records", {"headers": [{"name": name}]}, 400)


def test_a_truncated_record_has_no_line(shared: Cluster) -> None:
    api, long = Api(shared.nodes[1]), "x" * 11
    shared.create("cut")
    records = [{"key": long}, {"value": long}, {"headers": {long: ""}}, {"headers": {"h": long}}, {"value": long[1:]}]
    api.post("/v1/topics/cut/records", {"records": records})
    assert [line is None for line in lines(api, "cut", "maxFieldBytes=10")] == [True, True, True, True, False]


def test_an_export_needs_read(clusters: Callable[..., Cluster]) -> None:
    cluster = start_secured(clusters(1, start=False), users=("alice",))
    cluster.create("t")
    alice = Api(cluster.nodes[1]).login("alice")
    assert alice.get("/v1/topics/t/records/export", 403)["error"]["code"] == "TOPIC_AUTHORIZATION_FAILED"

    allow(cluster, "alice", "Read", "--topic", "t")
    wait_for(lambda: alice.request("GET", "/v1/topics/t/records/export").status == 200, "the ACL")


def consume_one(cluster: Cluster, topic: str, group: str) -> None:
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group,
                         "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    consumer.commit(consumer.poll(GUARD_S), asynchronous=False)
    consumer.close()


def decoded_values(api: Api, group: str, kind: str) -> list[Any]:
    records = [record["decoded"] for record in api.get(f"{OFFSETS}?decode=true&contains={group}")["records"]]
    return [record["value"] and json.loads(record["value"]) for record in records if record["type"] == kind]


def test_commits_groups_and_tombstones_are_decoded_on_request(shared: Cluster) -> None:
    api = Api(shared.nodes[1])
    shared.cairn("produce", "read", text="a\n")
    consume_one(shared, "read", "billing")
    shared.cairn("kafka-consumer-groups", "--delete", "--group", "billing")

    commits = decoded_values(api, "billing", "offset_commit")
    assert (commits[0]["offset"], commits[-1]) == (1, None)
    members = [member for value in decoded_values(api, "billing", "group_metadata") if value for member in value["members"]]
    assert members[0]["subscription"]["topics"] == ["read"]
    assert members[0]["assignment"]["assignedPartitions"] == [{"topic": "read", "partitions": [0]}]

    asked = api.get(f"{OFFSETS}?decode=true&contains=billing")["records"]
    _, event = next(api.events(f"{OFFSETS}/tail?from=earliest&decode=true&contains=billing"))
    assert event["records"][0] == asked[0]
    keys = [record.pop("decoded")["key"] for record in asked]
    assert '{"group":"billing","topic":"read","partition":0}' in keys
    assert api.get(f"{OFFSETS}?contains=billing")["records"] == asked
    assert api.get("/v1/topics/read/records?decode=true") == api.get("/v1/topics/read/records")
    api.get(f"{OFFSETS}?decode=yes", 400)


def test_records_of_the_consumer_protocol_are_decoded(shared: Cluster) -> None:
    api = Api(shared.nodes[1])
    shared.create("new")
    shared.cairn("consume", "new", "--group", "first", "--until-end")  # This loads the coordinator.
    assert heartbeat(shared.nodes[1], "modern", "member", 0, names=[packed("new")]) == 0
    assert decoded_values(api, "modern", "consumer_group_member_metadata")[0]["subscribedTopicNames"] == ["new"]
    assert decoded_values(api, "modern", "consumer_group_metadata")[0]["epoch"] > 0


def test_a_record_that_does_not_decode_says_why(shared: Cluster) -> None:
    key = struct.pack(">h", 1) + text("odd") + text("t") + bytes(4)
    records = [
        (b"\x01", b"odd", "the key is too short to hold a record type"),
        (b"\x00\x63odd", b"", "the key has record type 99, which this broker does not know"),
        (key[:-1], b"", "the key is not a valid key of offset_commit"),
        (key, b"\x00\x09", "the value has version 9 of offset_commit, which this broker does not know"),
        (key, b"\x00\x03\x00", "the value is not a valid value of offset_commit"),
        (key, b"", "the value is not a valid value of offset_commit"),
        (key, bytes(101), "only 100 of the value's 101 bytes were read"),
        (key + bytes(100), b"", "only 100 of the key's 114 bytes were read"),
    ]
    shared.cairn("kafka-topics", "--create", "--if-not-exists", "--topic", "__consumer_offsets", "--partitions", 1)
    producer = Producer({"bootstrap.servers": shared.bootstrap, "client.id": "__admin_client"})
    for record_key, value, _ in records:
        producer.produce("__consumer_offsets", key=record_key, value=value)
    assert producer.flush(GUARD_S) == 0

    found = Api(shared.nodes[1]).get(f"{OFFSETS}?decode=true&contains=odd&maxFieldBytes=100")["records"]
    assert [record["decodeError"] for record in found] == [reason for _, _, reason in records]
    assert not any("decoded" in record for record in found)
