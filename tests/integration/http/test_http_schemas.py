"""The schema registry through the HTTP API: subjects, and records that are decoded, searched and encoded by schemas."""
from __future__ import annotations

import base64
import json
import random
import struct
from collections.abc import Iterator
from typing import Any

import pytest
from support.cluster import PATIENT, wait_for
from support.http_api import Api, allow, start_secured
from support.registry_tools import REGISTRY_PORT, RegistryCluster

BIG = 2**53 + 1
ORDER = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "note", "type": "string"}]}
PROTO = 'syntax = "proto3"; message First { string a = 1; } message Second { uint64 n = 1; }'


@pytest.fixture(scope="module")
def shared(request: pytest.FixtureRequest) -> Iterator[RegistryCluster]:
    cluster = RegistryCluster(2, **PATIENT)
    failed = request.session.testsfailed
    try:
        start_secured(cluster, users=("admin", "alice"), audit_log_enable="true")
        yield cluster
    finally:
        cluster.end(request.session.testsfailed > failed)


@pytest.fixture(scope="module")
def api(shared: RegistryCluster) -> Api:
    return Api(shared.nodes[1]).login("admin")


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def framed(schema_id: int, payload: bytes) -> bytes:
    return struct.pack(">bi", 0, schema_id) + payload


def order(number: int, note: str) -> bytes:
    return varint(2 * number) + varint(2 * len(note.encode())) + note.encode()


def order_json(number: int, note: str) -> str:
    return f'{{"id":{number},"note":"{note}"}}'


def binary(data: bytes) -> dict[str, str]:
    return {"base64": base64.b64encode(data).decode()}


def register(api: Api, subject: str, schema: Any, **more: Any) -> int:
    text = schema if isinstance(schema, str) else json.dumps(schema)
    return int(api.post(f"/v1/subjects/{subject}/versions", {"schema": text, **more})["id"])


def create(api: Api, topic: str, partitions: int = 1) -> str:
    api.post("/v1/topics", {"name": topic, "partitions": partitions, "configs": {"max.message.bytes": "4000000"}}, 201)
    return f"/v1/topics/{topic}/records"


def read_all(api: Api, path: str) -> list[dict[str, Any]]:
    records: list[dict[str, Any]] = []
    cursor = ""
    while cursor is not None:
        page = api.get(f"{path}&cursor={cursor}")
        records += page["records"]
        cursor = page["next"]
    return records


def without_decoded(records: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [{name: value for name, value in record.items() if name not in ("decodedKey", "decodedValue")} for record in records]


def error(api: Api, method: str, path: str, body: Any = None) -> tuple[int, str]:
    response = api.request(method, path, body)
    return response.status, response.code


def test_each_record_names_the_subject_of_another_context(api: Api) -> None:
    path = create(api, "moved")
    schema_id = register(api, ":.other:moved-value", ORDER)
    api.post(path, {"records": [{"value": binary(framed(schema_id, order(number, "a")))} for number in (1, 2)]})

    records = api.get(path + "?schemas=true")["records"]
    assert [record["decodedValue"]["contextSubject"] for record in records] == [":.other:moved-value"] * 2


def test_json_is_encoded_and_decoded_with_exact_numbers(shared: RegistryCluster, api: Api) -> None:
    path = create(api, "exact")
    key_id, avro_id = register(api, "exact-key", '"string"'), register(api, "exact-value", ORDER)
    proto_id = register(api, "exact.proto", PROTO, type="PROTOBUF")
    json_id = register(api, "exact.json", {"type": "object"}, type="JSON")
    huge = '{"n":123456789012345678901234567890,"f":0.1}'
    api.post(path + "?keySubject=exact-key&valueSubject=exact-value",
             {"records": [{"key": '"a"', "value": order_json(BIG, "é")}, {"key": '"a"', "value": None}]})
    api.post(path + "?valueSubject=exact.proto&valueMessage=Second&valueVersion=1", {"key": "plain", "value": f'{{"n":{2**64 - 1}}}'})
    api.post(path + "?valueSubject=exact.json", {"value": huge})

    other = api.at(shared.nodes[2])
    avro, tombstone, proto, document = records = other.get(path + "?schemas=true")["records"]
    assert (avro["key"], avro["value"]) == (binary(framed(key_id, b"\x02a")), binary(framed(avro_id, order(BIG, "é"))))
    assert avro["decodedKey"] == tombstone["decodedKey"] == {"schemaId": key_id, "schemaType": "AVRO", "json": '"a"'}
    assert avro["decodedValue"] == {"schemaId": avro_id, "schemaType": "AVRO", "json": order_json(BIG, "é")}
    assert tombstone["value"] is None and "decodedValue" not in tombstone
    assert proto["value"] == binary(framed(proto_id, b"\x02\x02\x08" + varint(2**64 - 1))) and "decodedKey" not in proto
    assert int(json.loads(proto["decodedValue"]["json"])["n"]) == 2**64 - 1
    assert proto["decodedValue"]["message"] == "Second"
    assert document["decodedValue"] == {"schemaId": json_id, "schemaType": "JSON", "json": huge}

    assert other.get(path)["records"] == without_decoded(records)
    exported = other.get(path + "/export?schemas=true")["records"]
    assert exported[0]["decodedValue"] == avro["decodedValue"]
    assert other.get(path + "/export")["records"] == without_decoded(exported)


def test_nothing_is_written_unless_every_record_fits(api: Api) -> None:
    path = create(api, "unfit")
    register(api, "unfit-value", ORDER)
    records = [{"value": order_json(1, "")}, {"value": '{"id":"one","note":""}'}]
    failure = api.post(path + "?valueSubject=unfit-value", {"records": records}, 400)["error"]
    assert failure["code"] == "INVALID_RECORD" and "the value of record 2" in failure["message"]

    assert error(api, "POST", path + "?valueSubject=missing", records[0]) == (404, "SUBJECT_NOT_FOUND")
    assert error(api, "POST", path + "?valueSubject=unfit-value&valueVersion=9", records[0]) == (404, "VERSION_NOT_FOUND")
    assert error(api, "POST", path + "?valueSubject=unfit-value&valueMessage=M", records[0]) == (400, "INVALID_RECORD")
    assert error(api, "POST", path + "?valueVersion=1", records[0]) == (400, "INVALID_REQUEST")
    assert api.get(path)["records"] == []


def test_a_record_that_does_not_decode_is_raw_with_the_reason(api: Api) -> None:
    path = create(api, "broken")
    schema_id = register(api, "broken-value", ORDER)
    guid = bytes.fromhex(api.get("/v1/subjects/broken-value/versions/1")["guid"].replace("-", ""))
    api.post(path, {"records": [
        {"value": binary(framed(schema_id, order(1, "abc")[:-1]))}, {"value": binary(framed(999999, b""))}, {"value": "text"},
        {"value": binary(order(2, "header")), "headers": {"__value_schema_id": binary(b"\x01" + guid)}}]})

    cut, unknown, text, by_header = records = api.get(path + "?schemas=true")["records"]
    assert set(cut["decodedValue"]) == {"schemaId", "error"} and cut["decodedValue"]["schemaId"] == schema_id
    assert "Schema 999999 not found" in unknown["decodedValue"]["error"]
    assert "decodedValue" not in text
    assert by_header["decodedValue"]["json"] == order_json(2, "header")
    assert api.get(path)["records"] == without_decoded(records)


def test_a_search_of_decoded_text_finds_each_match_once(api: Api) -> None:
    path = create(api, "searched", partitions=5)
    register(api, "searched-key", '"string"')
    register(api, "searched-value", ORDER)
    chance = random.Random(1)
    # Some records are longer than what a search fetches at first, and have their match at the end.
    notes = [chance.choices(["", "x" * 3000, "x" * 200000], [200, 10, 1])[0] + chance.choice(["red", "green", "blue"]) for _ in range(600)]
    records = [{"key": f'"k{number % 50}"', "value": order_json(number, note), "timestamp": 1000 + number} for number, note in enumerate(notes)]
    api.post(path + "?keySubject=searched-key&valueSubject=searched-value", {"records": records})

    def found(query: str) -> list[int]:
        return [record["timestamp"] - 1000 for record in read_all(api, f"{path}?schemas=true&match=decoded&maxFieldBytes=40&{query}")]

    red = [number for number, note in enumerate(notes) if note.endswith("red")]
    assert found("contains=red%22}&limit=37") == red
    assert found("contains=red%22}&limit=37&from=latest") == red[::-1]
    assert sorted(found("contains=red%22}&timeoutMs=1")) == red
    assert found("contains=%22id%22:599,") == [599]
    assert found("key=k7") == found("key=%22k7%22") == list(range(7, 600, 50))
    assert read_all(api, path + "?schemas=true&contains=%22id%22") == []
    assert error(api, "GET", path + "?match=decoded") == (400, "INVALID_REQUEST")

    progress = api.get(path + "?schemas=true&match=decoded&contains=red%22}&limit=3")["progress"]
    assert progress["scannedRecords"] + progress["remainingRecords"] == 600


def test_a_client_may_leave_while_its_records_are_decoded_or_encoded(api: Api) -> None:
    path = create(api, "left")
    register(api, "left-value", {"type": "array", "items": "int"})
    body = {"records": [{"value": json.dumps([0] * 2000)}] * 60}
    api.post(path + "?valueSubject=left-value", body)

    # The requests in between vary how far a call has come when its client leaves.
    for pause in range(8):
        calls = [api.send("GET", path + "?schemas=true&match=decoded&contains=1"), api.send("POST", path + "?valueSubject=left-value", body)]
        for _ in range(pause):
            api.get("/v1/subjects?topic=left")
        for call in calls:
            call.close()
    assert json.loads(api.get(path + "?schemas=true&limit=1")["records"][0]["decodedValue"]["json"]) == [0] * 2000


def test_a_long_field_is_decoded_whole_and_then_truncated(api: Api) -> None:
    path = create(api, "long")
    schema_id = register(api, "long-value", ORDER)
    note = "é" * 500000
    api.post(path, {"value": binary(framed(schema_id, order(1, note))), "headers": [{"name": "h" * 30, "value": "v" * 2000}] * 40})

    for size in (19, 5000):
        records = read_all(api, f"{path}?schemas=true&timeoutMs=1&maxFieldBytes={size}")
        whole = order_json(1, note).encode()
        assert records[0]["decodedValue"]["json"] == whole[:size].decode(errors="ignore")
        assert records[0]["decodedValue"]["jsonSize"] == len(whole)
        assert without_decoded(records) == api.get(f"{path}?maxFieldBytes={size}")["records"]


def test_a_tail_decodes_by_a_schema_that_is_newer_than_the_tail(api: Api) -> None:
    path = create(api, "tailed")
    events = api.events(path + "/tail?schemas=true&match=decoded&contains=%22id%22:2&limit=1")
    assert next(events)[1]["records"] == []

    register(api, "tailed-value", {**ORDER, "name": "Tailed"})
    api.post(path + "?valueSubject=tailed-value", {"records": [{"value": order_json(number, "")} for number in (1, 2, 3)]})
    assert [record["decodedValue"]["json"] for _, page in events for record in page["records"]] == [order_json(2, "")]


def test_subjects_are_registered_listed_checked_and_deleted(api: Api) -> None:
    references = [{"name": "Order", "subject": "a/b", "version": 1}]
    first = {"type": "record", "name": "Box", "fields": [{"name": "order", "type": "Order"}]}
    second, third = ({**first, "fields": [*first["fields"], {"name": "size", "type": "int", **more}]} for more in ({"default": 0}, {}))
    register(api, "a%2Fb", ORDER)
    register(api, "box-eu-value", '"int"')
    register(api, "box-value", first, references=references)

    def body(schema: Any, **more: Any) -> dict[str, Any]:
        return {"schema": json.dumps(schema), "references": references, **more}

    verdict = api.post("/v1/subjects/box-value/compatibility", body(third))
    assert not verdict["compatible"] and "size" in verdict["messages"][0]
    assert api.post("/v1/subjects/box-value/compatibility", body(second, version=1)) == {"compatible": True, "messages": []}
    assert api.post("/v1/subjects/new/compatibility", body(third))["compatible"]
    assert error(api, "POST", "/v1/subjects/box-value/versions", body(third)) == (409, "INCOMPATIBLE_SCHEMA")
    assert error(api, "POST", "/v1/subjects/box-value/versions", {"schema": "{"}) == (400, "INVALID_SCHEMA")
    assert error(api, "POST", "/v1/subjects/box-value/versions", body(second, type="XML")) == (400, "INVALID_REQUEST")
    registered = api.post("/v1/subjects/box-value/versions", body(second))

    assert api.get("/v1/subjects/box-value") == {"name": "box-value", "versions": [1, 2], "compatibility": "BACKWARD", "mode": "READWRITE"}
    latest = api.get("/v1/subjects/box-value/versions/latest")
    assert (json.loads(latest["schema"]), latest["references"]) == (second, references)
    assert registered == {"id": latest["id"], "version": 2}
    assert api.get("/v1/subjects?topic=box&latest=true") == {
        "subjects": [{"name": "box-value", "latest": {**registered, "type": "AVRO"}}], "total": 1}
    assert api.get("/v1/subjects?contains=BOX&offset=1&limit=1") == {"subjects": [{"name": "box-value"}], "total": 2}
    assert api.get(f"/v1/subjects?schemaId={latest['id']}")["subjects"] == [{"name": "box-value", "version": 2}]

    assert error(api, "DELETE", "/v1/subjects/a%2Fb") == (409, "REFERENCE_EXISTS")
    assert error(api, "DELETE", "/v1/subjects/box-value?permanent=true") == (409, "NOT_SOFT_DELETED")
    assert api.delete("/v1/subjects/box-value/versions/2") == {"versions": [2]}
    assert error(api, "GET", "/v1/subjects/box-value/versions/2") == (404, "VERSION_NOT_FOUND")
    assert api.delete("/v1/subjects/box-value") == {"versions": [1]}
    assert error(api, "GET", "/v1/subjects/box-value") == (404, "SUBJECT_NOT_FOUND")


def test_the_registry_authorizes_and_audits_the_caller(shared: RegistryCluster, api: Api) -> None:
    path = create(api, "mine")
    register(api, "mine-value", '"float"')
    register(api, "secret-value", {**ORDER, "name": "Secret"})
    api.post(path + "?valueSubject=secret-value", {"value": order_json(1, "")})
    for operation in ("Read", "Write"):
        allow(shared, "alice", operation, "--topic", "mine")
    alice = api.login("alice")
    wait_for(lambda: alice.request("POST", path + "?valueSubject=mine-value", {"value": "1.5"}).status == 200, "the ACLs")

    assert alice.get("/v1/subjects")["subjects"] == [{"name": "mine-value"}]
    assert [record["decodedValue"].get("json") for record in alice.get(path + "?schemas=true")["records"]] == [None, "1.5"]
    for method, target, body in (("GET", "/v1/subjects/secret-value/versions/1", None), ("DELETE", "/v1/subjects/secret-value", None),
                                 ("POST", "/v1/subjects/secret-value/versions", {"schema": '"int"'}),
                                 ("POST", path + "?valueSubject=secret-value", {"value": order_json(2, "")})):
        assert error(alice, method, target, body) == (403, "SUBJECT_AUTHORIZATION_FAILED")

    def is_audited() -> bool:
        return any("User:admin" in line and "secret-value" in line and "RegisterSchema" in line for line in api.node.log().splitlines())

    wait_for(is_audited, "the audit line")


def test_a_search_of_decoded_text_fails_while_the_registry_does(clusters: Any) -> None:
    cluster = clusters(nodes=1, admin_access="full", start=False)
    node = cluster.nodes[1]
    node.start(schema_registry_listeners=f"http://{node.host}:{REGISTRY_PORT}")
    cluster.wait_ready()
    api = Api(node)
    create(api, "_schemas", partitions=2)  # A registry cannot serve such a topic.
    path = create(api, "t")
    api.post(path, {"value": binary(framed(1, order(1, "")))})

    assert error(api, "GET", path + "?schemas=true&match=decoded&contains=id") == (503, "SCHEMA_REGISTRY_NOT_AVAILABLE")
    assert "_schemas" in api.get(path + "?schemas=true")["records"][0]["decodedValue"]["error"]


def test_without_a_registry_the_answer_says_so_and_records_are_raw(clusters: Any) -> None:
    api = Api(clusters(nodes=1, admin_access="full").nodes[1])
    path = create(api, "t")
    for method, target, body in (("GET", "/v1/subjects", None), ("GET", "/v1/subjects/s", None), ("DELETE", "/v1/subjects/s", None),
                                 ("POST", "/v1/subjects/s/versions", {"schema": '"int"'}), ("POST", path + "?keySubject=s", {"key": "1"})):
        assert error(api, method, target, body) == (409, "NO_SCHEMA_REGISTRY")

    api.post(path, {"records": [{"value": binary(framed(number, b"needle"))} for number in range(5000)]})
    records = read_all(api, path + "?schemas=true&match=decoded&contains=needle&limit=10000")
    assert len(records) == 5000 and "no schema registry" in records[-1]["decodedValue"]["error"]
    assert "_schemas" not in [topic["name"] for topic in api.get("/v1/topics?internal=true")["topics"]]
