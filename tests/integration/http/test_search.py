"""Searches in logs of every kind, and `cairn consume --contains`. tests/unit/http/search_test.c has the rules."""
import os
import pathlib
import subprocess

import pytest
from support import tiered_tools
from support.clients import Writer, kcat, set_quota
from support.cluster import CAIRN, GUARD_S, wait_for
from support.corruption import batches, damage
from support.http_records import create, path, read_pages, values


@pytest.fixture(scope="module")
def shared(request):
    yield from tiered_tools.shared(request, **{"admin.access": "full", "num.io.threads": 2, "log.cleaner.backoff.ms": 50})


def searched(cluster, topic, **query):
    """[(offset, value)]; both orders must agree."""
    oldest, newest = ([(record["offset"], record["value"]) for record in read_pages(cluster, topic, order=order, **query)]
                      for order in ("oldest", "newest"))
    assert oldest == newest[::-1]
    return oldest


def requests(cluster):
    """How many SearchRecords the node has served."""
    return sum(int(line.split()[-1]) for line in cluster.nodes[1].get("/metrics").splitlines()
               if "searchrecords" in line.lower().replace("_", "") and ("_count{" in line or "_total{" in line))


@pytest.fixture(scope="module")
def million(shared):
    api = create(shared, "million", 3)
    kcat(shared, "-P", "-t", "million", "-X", "queue.buffering.max.messages=1000000",
         text="".join(f"record {n}.\n" for n in range(1000000)))
    return api


def test_one_call_finds_one_record_among_a_million(million):
    for start in ("earliest", "latest"):
        page = million.get(path("million", contains=" 543210.", from_=start, timeoutMs=60000))
        assert (values(page), page["next"], page["progress"]["scannedRecords"]) == (["record 543210."], None, 1000000)


def test_a_search_of_evicted_segments_finds_the_same(shared, million):
    for segment in pathlib.Path(shared.nodes[1].disks[0]).glob("million-*/*.log"):
        with segment.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    assert sorted(values(million.get(path("million", contains="99999.", timeoutMs=60000)))) == sorted(
        f"record {n}." for n in range(99999, 1000000, 100000))


def test_remote_segments_are_searched_without_aborted_transactions(shared):
    shared.tiered("tiered")
    writer, kept = Writer(shared, "tiered", transactional_id="searched", batch_num_messages=10,
                          transaction_timeout_ms=GUARD_S * 1000), []
    writer.producer.init_transactions(GUARD_S)
    writer.producer.list_topics("tiered", GUARD_S)
    for number in range(6):
        writer.producer.begin_transaction()
        for index in range(70):
            writer.write(f"{number} {index:0100d}")
        written = [(offset, value.decode()) for _, offset, value in writer.finish()[-70:]]
        kept += written if number % 2 else []
        (writer.producer.commit_transaction if number % 2 else writer.producer.abort_transaction)(GUARD_S)
    shared.wait_offloaded("tiered")
    assert searched(shared, "tiered", limit=33) == kept
    assert searched(shared, "tiered", contains="0042") == [row for row in kept if "0042" in row[1]]
    assert len(searched(shared, "tiered", contains="0042", isolation="read_uncommitted")) == 6
    assert shared.cairn("consume", "tiered", "--until-end", "--contains", "0042", "--format", "%S ") == "102 " * 3


def test_gaps_from_compaction_are_passed_in_both_directions(shared):
    api = create(shared, "compacted", cleanup_policy="compact", segment_bytes=2000, min_cleanable_dirty_ratio=0)
    for number in range(30):
        api.post(path("compacted"), {"records": [{"key": f"{number}" if number % 10 == 3 and index == 5 else f"k{index}",
                                                  "value": f"{number}:{index}" + "." * 40} for index in range(20)]})
    wait_for(lambda: len(read_pages(shared, "compacted", limit=1000)) <= 43, "compaction")
    found = searched(shared, "compacted", limit=2)
    assert found == [(offset, value.decode()) for offset, value in shared.records("compacted")]
    assert [offset for offset, _ in found[:3]] == [65, 265, 465]


def test_a_corrupt_batch_is_never_shown(shared):
    api = create(shared, "damaged")
    for number in range(9):
        api.post(path("damaged"), {"records": [{"value": f"{number}{index}"} for index in range(2)]})
    segment = os.path.join(shared.nodes[1].disks[0], "damaged-0", "0" * 20 + ".log")
    damage(segment, batches(segment)[5] - 2)
    for order, intact in (("oldest", range(8)), ("newest", range(17, 9, -1))):
        page = api.get(path("damaged", order=order))
        assert ([record["offset"] for record in page["records"]], page["progress"]["unavailablePartitions"]) == (list(intact), [0])
        assert api.request("GET", path("damaged", cursor=page["next"])).code == "CORRUPT_MESSAGE"


def test_the_results_count_for_the_consumer_byte_rate(shared):
    api, client = create(shared, "limited"), [("client-id", "cairn-http")]
    api.post(path("limited"), {"records": [{"value": "x" * 1000}] * 100})
    assert set_quota(shared, client, "consumer_byte_rate", 2000) == 0
    try:
        page = wait_for(lambda: (page := api.get(path("limited", timeoutMs=100)))["next"] and page, "the quota")
        assert 0 < len(page["records"]) < 50
    finally:
        assert set_quota(shared, client, "consumer_byte_rate", None) == 0


def test_consume_prints_the_same_whichever_side_filters(shared):
    api = create(shared, "mixed", 2)
    api.post(path("mixed"), {"records": [
        {"partition": n % 2, "key": f"key{n}", "value": {"base64": "/w=="} if n % 3 else f"value{n * 7}",
         "headers": {f"name{n * 3}": f"header{n * 11}", "null": None}} for n in range(200)]})
    command = ("consume", "mixed", "--until-end", "-o", "json")
    everything, before = shared.cairn(*command).splitlines(), requests(shared)
    by_group = shared.cairn(*command, "--contains", "21", "--group", "filtering").splitlines()
    assert requests(shared) == before
    by_broker = shared.cairn(*command, "--contains", "21").splitlines()
    assert requests(shared) > before
    expected = [line for line in everything if "21" in line[line.index('"key"'):]]
    assert sorted(by_broker) == sorted(by_group) == sorted(expected)
    assert 5 < len(expected) < 50
    assert shared.cairn("consume", "mixed", "--contains", "key1", "--partition", 1, "--from", 3, "--count", 2,
                        "--format", "%k ") == "key11 key13 "


def test_consume_goes_on_with_new_records(shared):
    api = create(shared, "followed")
    api.post(path("followed"), {"records": [{"value": "old match"}, {"value": "old"}]})
    with subprocess.Popen([CAIRN, "consume", "followed", "--contains", "match", "--count", "2", "--bootstrap-server",
                           shared.bootstrap], stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout.readline() == "old match\n"
            api.post(path("followed"), {"records": [{"value": "new"}, {"value": "new match"}]})
            assert (process.stdout.read(), process.wait(GUARD_S)) == ("new match\n", 0)
        finally:
            process.kill()


def test_consume_fetches_a_record_that_a_search_would_truncate(shared):
    api = create(shared, "headers")
    writer = Writer(shared, "headers", enable_idempotence=False)
    writer.producer.list_topics("headers", GUARD_S)
    for count in (1, 10001, 2):
        writer.write("match", headers=[("h", "")] * count)
    writer.finish()
    assert [record.get("headerCount") for record in api.get(path("headers"))["records"]] == [None, 10001, None]
    printed = shared.cairn("consume", "headers", "--contains", "match", "--until-end", "--format", "%h\n")
    assert [line.count("=") for line in printed.splitlines()] == [1, 10001, 2]
