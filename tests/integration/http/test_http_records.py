"""The routes that read, search, tail and produce records."""
import base64
import random
import socket

import pytest
from support.clients import Writer, kcat
from support.cluster import ADMIN_PORT, GUARD_S, PATIENT, Cluster, wait_for
from support.http_api import Api, allow, start_secured
from support.http_records import create, path, read_pages, values


@pytest.fixture(scope="module")
def shared(request):
    cluster, failed = Cluster(3, admin_access="full", **PATIENT), request.session.testsfailed
    try:
        yield cluster.start()
    finally:
        cluster.end(request.session.testsfailed > failed)


def test_a_record_comes_back_as_it_was_produced(shared):
    api = create(shared, "shapes")
    binary, text = {"base64": base64.b64encode(b"\xff\x00\x01").decode()}, '<script>"é\u202e\n\x1b[0m'
    first = {"key": "k", "value": text, "timestamp": 5,
             "headers": [{"name": "h", "value": "1"}, {"name": "h", "value": binary}, {"name": "", "value": None}]}
    assert api.post(path("shapes"), first) == {"partition": 0, "offset": 0, "records": [{"partition": 0, "offset": 0}]}
    others = [{"key": binary, "value": None}, {"value": "", "headers": {"a": "b"}}, {"value": "\x00\x01"}, {"value": "é" * 40000}]
    assert [row["offset"] for row in api.post(path("shapes"), {"records": others})["records"]] == [1, 2, 3, 4]
    page = api.get(path("shapes"))
    assert page["records"][0] == {"partition": 0, "offset": 0, **first}
    assert [(row["key"], row["value"], row["headers"]) for row in page["records"][1:4]] == [
        (binary, None, []), (None, "", [{"name": "a", "value": "b"}]), (None, {"base64": "AAE="}, [])]
    assert (page["records"][4]["value"], page["records"][4]["valueSize"], page["next"]) == ("é" * 32768, 80000, None)
    assert values(api.get(path("shapes", from_=4, maxFieldBytes=5))) == ["éé"]
    assert values(api.get(path("shapes", from_=4, maxFieldBytes=80000))) == ["é" * 40000]
    assert kcat(shared, "-C", "-t", "shapes", "-c", 1, "-f", "%k %T %s") == "k 5 " + text


def test_keys_go_to_the_partitions_of_the_java_producer(shared):
    api, keys = create(shared, "keys", 7), [f"key-{'x' * (n % 5)}{n}" for n in range(40)]
    writer = Writer(shared, "keys", partitioner="murmur2", enable_idempotence=False)
    writer.producer.list_topics("keys", GUARD_S)
    for key in keys:
        writer.write(key, key=key)
    expected = {value.decode(): partition for partition, _, value in writer.finish()}
    produced = api.post(path("keys"), {"records": [{"key": key} for key in keys]})["records"]
    assert [row["partition"] for row in produced] == [expected[key] for key in keys]
    assert api.post(path("keys", partition=3), {"key": "a"})["partition"] == 3
    assert api.post(path("keys", partition=3), {"key": "a", "partition": 4})["partition"] == 4


def test_pages_merge_the_partitions_by_time(shared):
    api, rng = create(shared, "pages", 5), random.Random(1)
    records = [{"partition": rng.choice((0, 0, 0, 0, 1, 2, 4)), "timestamp": 1767225600000 + n, "key": f"k{n % 7}",
                "value": str(n), "headers": {"third": str(n % 3)}} for n in range(600)]
    api.post(path("pages"), {"records": records})

    def found(**query):
        return [int(record["value"]) for record in read_pages(shared, "pages", **query)]

    in_first = [n for n, record in enumerate(records) if record["partition"] == 0]
    assert found(limit=47) == found(limit=10000, from_="earliest") == list(range(600))
    assert found(limit=47, from_="latest") == found(order="newest") == list(range(599, -1, -1))
    assert found(from_="@1767225600590") == found(from_="2026-01-01T01:00:00.590+01:00") == list(range(590, 600))
    assert found(from_="@1767225600003", order="newest") == [2, 1, 0]
    assert found(from_="2100-01-01") == found(from_=100000) == found(partition=3) == []
    assert found(partition=0, from_=300, limit=9) == in_first[300:]
    assert found(partition=0, from_=3, order="newest") == in_first[3::-1]
    assert found(contains="59", limit=2) == [n for n in range(600) if "59" in str(n)]
    assert found(key="k3", header="third=1", from_="latest", limit=5) == [n for n in range(599, -1, -1) if n % 21 == 10]
    assert (found(key="k"), len(found(header="third")), len(found(contains="hir"))) == ([], 600, 600)
    assert sorted(found(timeoutMs=1, limit=200)) == list(range(600))
    progress = api.get(path("pages", limit=10))["progress"]
    assert (progress["scannedRecords"], progress["remainingRecords"], progress["unavailablePartitions"]) == (10, 590, [])


def test_a_cursor_leads_through_more_partitions_than_it_holds(clusters):
    cluster = clusters(1, admin_access="full")
    api = create(cluster, "wide", 520)
    api.post(path("wide"), {"records": [{"partition": n, "value": str(n)} for n in range(520)]})
    assert sorted(int(record["value"]) for record in read_pages(cluster, "wide", limit=300)) == list(range(520))
    assert take(api.events(path("wide", "/tail", from_="earliest", contains="519")), 1) == (["519"], None)


def test_bad_input_is_rejected_and_writes_nothing(shared):
    api = create(shared, "strict", 2, max_message_bytes=1000)
    for query in ({"from": "yesterday"}, {"limit": 0}, {"partition": -1}, {"cursor": "AAAA"}, {"order": "up"},
                  {"isolation": "1"}, {"contains": "x" * 4097}):
        assert api.get(path("strict", **query), 400)["error"]["message"].startswith(next(iter(query)))
    for body in ({}, {"value": {"a": 1}}, {"value": 1}, {"key": {"base64": "?"}}, {"vaule": "x"}, {"records": []},
                 {"records": [{"value": "good"}, 1]}, {"headers": [{"value": "x"}]}, {"headers": "x"}, {"timestamp": -1}):
        api.post(path("strict"), body, 400)
    api.get(path("strict", partition=2), 404)
    api.get(path("missing"), 404)
    api.post(path("missing"), {"value": "x"}, 404)
    api.post(path("strict"), {"records": [{"value": "x"}, {"partition": 2}]}, 404)
    api.post(path("strict"), {"value": "x" * 2000}, 413)
    assert values(api.get(path("strict"))) == []
    partly = api.post(path("strict"), {"records": [{"partition": 0, "value": "x" * 2000}, {"partition": 1}, {"partition": 1}]}, 207)
    assert partly["records"][:2] == [{"partition": 0, "offset": None, "error": "MESSAGE_TOO_LARGE"}, {"partition": 1, "offset": 0}]
    cursor = api.get(path("strict", limit=1, from_="latest"))["next"]
    api.get(path("strict", "/tail", cursor=cursor), 400)
    create(shared, "other", 2).get(path("other", cursor=cursor), 409)


def test_records_beyond_one_batch_are_split_and_keep_their_order(shared):
    api, sent = create(shared, "split", 2), [f"{n:05}" + "x" * 145 for n in range(10000)]
    places = api.post(path("split", partition=1), {"records": [{"value": value} for value in sent]})["records"]
    assert places == [{"partition": 1, "offset": n} for n in range(10000)]
    assert [record["value"] for record in read_pages(shared, "split", limit=5000)] == sent


def test_a_failed_batch_ends_its_partition_and_no_other(shared):
    api = create(shared, "rounds", 3, max_message_bytes=1000, cleanup_policy="compact")
    records = [{"partition": n % 3, "key": str(n), "value": "x" * 400} for n in range(18)]
    del records[7]["key"]  # The topic refuses the second batch of partition 1.
    records[14]["value"] *= 3  # No batch holds this record of partition 2.

    places = api.post(path("rounds"), {"records": records}, 207)["records"]
    assert [place["offset"] for place in places[0::3]] == list(range(6))
    assert [place.get("error") or place["offset"] for place in places[1::3]] == [0, 1] + ["INVALID_RECORD"] * 4
    assert [place.get("error") for place in places[2::3]] == ["MESSAGE_TOO_LARGE"] * 6
    assert sorted(int(record["key"]) for record in read_pages(shared, "rounds")) == [0, 1, 3, 4, 6, 9, 12, 15]
    assert "record 2 takes" in api.post(path("rounds"), {"records": [records[2], records[14]]}, 413)["error"]["message"]


def take(events, count):
    """The next values of a tail, and its cursor after them."""
    found = []
    while len(found) < count:
        name, page = next(events)
        assert name == "records", page
        found += values(page)
    return found, page["next"]


def test_a_tail_survives_a_failover_and_resumes_at_another_node(clusters):
    cluster = clusters(admin_access="full", **PATIENT)
    create(cluster, "live")
    leader = cluster.leader("live")
    api, other = (Api(node) for node in cluster.nodes.values() if node is not leader)
    api.post(path("live"), {"value": "old match"})
    events = api.events(path("live", "/tail", contains="match"))
    assert next(events)[1]["records"] == []
    api.post(path("live"), {"records": [{"value": "match 1"}, {"value": "other"}]})
    found, cursor = take(events, 1)
    assert found == ["match 1"]
    leader.kill()
    api.post(path("live"), {"value": "match 2"})
    assert take(events, 1)[0] == ["match 2"]
    assert [value for _, page in other.events(path("live", "/tail", cursor=cursor, limit=1)) for value in values(page)] == ["match 2"]


def test_a_tail_follows_new_partitions_and_ends_with_its_topic(shared):
    api = create(shared, "growing")
    events = api.events(path("growing", "/tail"))
    next(events)
    shared.cairn("topic", "add-partitions", "growing")
    wait_for(lambda: api.request("POST", path("growing", partition=1), {"value": "new"}).status != 404, "the partition")
    assert take(events, 1)[0] == ["new"]
    assert [name for name, _ in api.events(path("growing", "/tail", timeoutMs=1))] == ["records"]
    shared.cairn("topic", "delete", "growing")
    assert list(events)[-1][1]["error"]["code"] == "UNKNOWN_TOPIC_OR_PARTITION"


def test_a_tail_waits_for_a_client_that_does_not_read(clusters):
    """It is larger than what the server buffers for a stream."""
    cluster = clusters(1, admin_access="full")
    api, count = create(cluster, "large"), 36
    with socket.create_connection((api.node.host, ADMIN_PORT), GUARD_S) as slow:
        query = path("large", "/tail", from_="earliest", maxFieldBytes=1 << 20, limit=count)
        slow.sendall(f"GET {query} HTTP/1.1\r\nHost: {api.node.host}:{ADMIN_PORT}\r\nConnection: close\r\n\r\n".encode())
        writer = Writer(cluster, "large", compression_type="zstd", enable_idempotence=False)
        writer.producer.list_topics("large", GUARD_S)
        for _ in range(count):
            writer.write(bytes(900000))
        writer.finish()
        assert len(take(api.events(query), count)[0]) == count
        assert b"".join(iter(lambda: slow.recv(1 << 20), b"")).count(b'"offset":') == count


def test_partitions_without_a_leader_are_named_and_tried_again(clusters):
    cluster = clusters(admin_access="full", **PATIENT)
    cluster.place("split", "1,2")
    api = Api(cluster.nodes[3])
    wait_for(lambda: api.request("GET", path("split")).status == 200, "the topic")
    api.post(path("split"), {"records": [{"partition": n, "value": str(n)} for n in (0, 1)]})
    assert cluster.nodes[2].stop() == 0
    page = api.get(path("split", timeoutMs=500))
    assert (values(page), page["progress"]["unavailablePartitions"]) == (["0"], [1])
    assert "partition 1" in api.get(path("split", cursor=page["next"], timeoutMs=200), 503)["error"]["message"]
    cluster.nodes[2].start()
    cluster.wait_ready()
    assert values(api.get(path("split", cursor=page["next"]))) == ["1"]


def test_a_tail_that_begins_without_a_leader_skips_nothing(clusters):
    cluster = clusters(admin_access="full", **PATIENT)
    cluster.place("late", "2")
    api = Api(cluster.nodes[3])
    wait_for(lambda: api.request("GET", path("late")).status == 200, "the topic")
    api.post(path("late"), {"value": "old"})
    assert cluster.nodes[2].stop() == 0
    (_, first), = api.events(path("late", "/tail", timeoutMs=1))
    assert first["progress"]["unavailablePartitions"] == [0]
    cluster.nodes[2].start()
    cluster.wait_ready()
    api.post(path("late"), {"value": "new"})
    events = api.events(path("late", "/tail", cursor=first["next"]))
    assert values(next(page for _, page in events if page["records"] or not any(page["progress"].values()))) == ["new"]


def test_records_need_read_and_write_and_a_tail_ends_without_them(clusters):
    cluster = start_secured(clusters(1, start=False), users=("admin", "alice"))
    cluster.create("secret")
    admin, alice = (Api(cluster.nodes[1]).login(user) for user in ("admin", "alice"))
    admin.post(path("secret"), {"value": "one"})
    Api(cluster.nodes[1]).get(path("secret"), 401)
    allow(cluster, "alice", "Describe", "--topic", "secret")
    for topic in ("secret", "missing"):
        alice.get(path(topic), 403)
        alice.get(path(topic, "/tail"), 403)
    allow(cluster, "alice", "Read", "--topic", "secret")
    wait_for(lambda: alice.request("GET", path("secret")).status == 200, "the ACL")
    alice.post(path("secret"), {"value": "two"}, 403)
    events = alice.events(path("secret", "/tail", from_="earliest"))
    assert take(events, 1)[0] == ["one"]
    cluster.cairn("kafka-acls", "--remove", "--force", "--allow-principal", "User:alice", "--operation", "Read", "--topic", "secret")
    name, last = list(events)[-1]
    assert (name, last["error"]["code"]) == ("error", "TOPIC_AUTHORIZATION_FAILED")
