"""Kafka's contract for tiered topics, on one node with the directory store."""
import json
import pathlib
import re

import pytest
from support.clients import Writer, delete_records, describe_dirs
from support.cluster import GUARD_S, ROOT, wait_for
from support.mirror_tools import Mirror, fetched, header, split, stored
from support.tiered_tools import (EARLIEST, INVALID_CONFIG, LATEST, LOCAL, MAX_TIMESTAMP, OUT_OF_RANGE, PENDING, TIERED, base_of,
                                  remote_metrics, shared)
from support.tiered_topics import HOUR_MS, ON, creation, now_ms
from support.wire_numbers import crc32c


@pytest.fixture(scope="module")
def cluster(request):
    yield from shared(request)


@pytest.mark.parametrize("configs, message", [
    ({"cleanup.policy": "compact,delete"},
     "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list."),
    ({"retention.ms": 5, "local.retention.ms": 6},
     "Invalid value 6 for configuration local.retention.ms: Value must not be more than retention.ms property value: 5"),
    ({"retention.bytes": 5, "local.retention.bytes": -1},
     "Invalid value -1 for configuration local.retention.bytes: Value must not be -1 as retention.bytes value is set as 5."),
    ({"local.retention.ms": -3}, "Invalid value -3 for configuration local.retention.ms: Value must be at least -2"),
    ({"remote.log.copy.disable": "true", "local.retention.bytes": 5},
     ("When `remote.log.copy.disable` is set to true, the `local.retention.bytes` and `retention.bytes` must be set to the "
      "identical value because there will be no more logs copied to the remote storage.")),
])
def test_configs_are_rejected_with_kafkas_code_and_words(cluster, configs, message):
    assert creation(cluster, {**ON, **configs}) == (INVALID_CONFIG, message)


def test_configs_that_kafka_accepts(cluster):
    for configs in ({"cleanup.policy": ""}, {"retention.ms": -1, "local.retention.ms": -1}, {"retention.ms": 5, "local.retention.ms": 5},
                    {"remote.log.copy.disable": "true"}, {"remote.storage.enable": "false", "retention.ms": 5, "local.retention.ms": 6}):
        assert creation(cluster, {**ON, **configs})[0] == 0, configs


def test_a_cluster_without_a_store_rejects_tiered_topics(clusters):
    code, message = creation(clusters(nodes=1), ON)
    assert code == INVALID_CONFIG and message.startswith("Tiered Storage functionality is disabled in the broker.")


def test_a_consumer_reads_across_both_tiers(cluster):
    node = cluster.nodes[1]
    cluster.tiered("both")
    writer = cluster.fill("both")
    local = cluster.wait_offloaded("both")
    assert local < 300
    cluster.check_complete("both", writer)
    assert b"".join(path.read_bytes() for path in cluster.objects("both")) == b"".join(fetched(cluster, "both"))
    for offset in 0, local - 1, local:
        answer = cluster.fetch("both", offset)
        first = header(answer["records"])
        assert first.offset <= offset < first.next_offset
        assert (answer["log_start_offset"], answer["high_watermark"], answer["last_stable_offset"]) == (0, 300, 300)
    # As in Kafka, DescribeLogDirs counts the local tier.
    wait_for(lambda: describe_dirs(node, "both")[node.disks[0]][0] == sum(map(len, stored(node, "both") or ())) < 15000, "the local size")
    sizes = [path.stat().st_size for path in cluster.objects("both")]
    figures = remote_metrics(node, "both")
    assert figures["remotelogsizebytes"] == figures["remotecopybytes_total"] == sum(sizes)
    assert figures["remotelogmetadatacount"] == figures["remotecopyrequests_total"] == len(sizes)
    assert figures["remotecopylagbytes"] == figures["remotecopylagsegments"] == figures["remotefetcherrors_total"] == 0
    assert figures["remotefetchbytes_total"] >= 100 * local and figures["remotefetchrequests_total"] > 0
    assert len(figures) == 16 and all(remote_metrics(node)[name] >= value for name, value in figures.items())
    row, = json.loads(node.get("/v1/topic?name=both"))["partitions"]
    assert (row["start"], row["remote_bytes"]) == (0, sum(sizes)) and row["local_start"] >= local
    assert "need the present level" in cluster.run("kafka-features", "downgrade", "--feature", "cairn.version=3").stdout


def test_read_committed_skips_an_abort_whose_marker_is_in_a_later_segment(cluster):
    cluster.tiered("txn")
    writer = Writer(cluster, "txn", transactional_id="txn", transaction_timeout_ms=GUARD_S * 1000)
    writer.producer.init_transactions(GUARD_S)
    writer.producer.begin_transaction()
    writer.write("aborted")
    writer.finish()
    cluster.fill("txn")
    cluster.wait_passes()
    assert cluster.offset("txn", TIERED) == -1, "nothing after the last stable offset is uploaded"
    writer.producer.abort_transaction(GUARD_S)
    writer.producer.begin_transaction()
    writer.write("committed")
    writer.producer.commit_transaction(GUARD_S)
    wait_for(lambda: cluster.offset("txn", LATEST) == 304, "both markers")
    cluster.wait_offloaded("txn")
    values = [value for _, value in cluster.records("txn", isolation_level="read_committed")]
    assert values == [b"%0100d" % number for number in range(300)] + [b"committed"]
    assert cluster.records("txn", isolation_level="read_uncommitted")[0] == (0, b"aborted")


def test_local_retention_by_time_empties_the_local_log(cluster):
    cluster.tiered("brief", local_retention_bytes=-2, local_retention_ms=HOUR_MS)
    cluster.fill("brief", first_ms=now_ms() - 2 * HOUR_MS)
    cluster.fill("brief")
    assert 200 <= cluster.wait_offloaded("brief") <= 300
    cluster.configure("brief", local_retention_ms=1)
    cluster.wait_offloaded("brief", 600)
    assert [offset for offset, _ in cluster.records("brief")] == list(range(600))


@pytest.mark.parametrize("limit, value", [("retention_ms", HOUR_MS), ("retention_bytes", 35000)])
def test_total_retention_deletes_remote_segments(cluster, limit, value):
    node = cluster.nodes[1]
    cluster.tiered(limit, file_delete_delay_ms=0)
    cluster.fill(limit, first_ms=now_ms() - 2 * HOUR_MS)
    cluster.wait_offloaded(limit)
    cluster.fill(limit)
    cluster.wait_offloaded(limit, 500)
    paths = cluster.objects(limit)
    sizes = [path.stat().st_size for path in paths]
    # By size, a segment goes only if the limit is still reached without it.
    start = 300 if limit == "retention_ms" else max(base_of(path) for at, path in enumerate(paths) if sum(sizes[at:]) >= value)
    cluster.configure(limit, **{limit: value})
    wait_for(lambda: base_of(cluster.objects(limit)[0]) == base_of(cluster.objects(limit, "index")[0]) == start, "the objects to go")
    assert cluster.offset(limit, EARLIEST) == start > 0
    assert cluster.fetch(limit, start - 1)["error_code"] == OUT_OF_RANGE
    assert [offset for offset, _ in cluster.records(limit)] == list(range(start, 600))
    wait_for(lambda: remote_metrics(node, limit)["remotedeleterequests_total"], "the deletion to be counted")
    assert remote_metrics(node, limit)["remotedeletelagsegments"] == 0


def test_uploads_stop_and_tiering_is_disabled_and_enabled_again(cluster):
    cluster.tiered("switch")
    cluster.fill("switch")
    cluster.wait_offloaded("switch")
    cluster.configure("switch", remote_log_copy_disable="true", local_retention_bytes=-2)
    cluster.fill("switch")
    cluster.wait_passes()
    local = cluster.offset("switch", LOCAL)
    assert cluster.offset("switch", TIERED) == 299 and len(cluster.records("switch")) == 600
    said = cluster.cairn("config", "set", "remote.storage.enable=false", "--topic", "switch", status=1)
    assert "It is invalid to disable remote storage without deleting remote data." in said
    cluster.configure("switch", remote_storage_enable="false", remote_log_delete_on_disable="true")
    wait_for(lambda: not cluster.objects("switch", "*"), "the objects to go")
    assert [cluster.offset("switch", which) for which in (EARLIEST, LOCAL, TIERED, PENDING)] == [local, local, -1, -1]
    cluster.configure("switch", remote_storage_enable="true", remote_log_copy_disable="false", local_retention_bytes=1)
    cluster.wait_offloaded("switch", 500)
    assert [offset for offset, _ in cluster.records("switch")] == list(range(local, 600))


def test_list_offsets_finds_offsets_and_leader_epochs_in_both_tiers(cluster):
    first_ms = now_ms() - HOUR_MS

    def found(timestamp):
        answer = cluster.list_offset("times", timestamp)
        assert answer["error_code"] == 0
        return answer["offset"], answer["leader_epoch"], answer["timestamp"]

    cluster.tiered("times", remote_log_copy_disable="true", local_retention_bytes=-2)
    cluster.fill("times", first_ms=first_ms + 1000)
    old = cluster.partition("times")["epoch"]
    assert [found(which) for which in (LOCAL, TIERED, PENDING)] == [(0, old, -1), (-1, -1, -1), (0, old, -1)]
    cluster.restart()
    new = cluster.partition("times")["epoch"]
    assert new > old
    cluster.fill("times", first_ms=first_ms)
    cluster.configure("times", remote_log_copy_disable="false", local_retention_bytes=1)
    local = cluster.wait_offloaded("times", 500)
    assert found(EARLIEST) == (0, old, -1)
    assert found(LOCAL)[0] >= local and found(LOCAL)[1:] == (new, -1)
    assert [found(TIERED), found(PENDING)] == [(599, new, -1), (600, new, -1)]
    assert found(MAX_TIMESTAMP) == (299, old, first_ms + 1299)
    for number in 0, 1, 155, 299:
        assert found(first_ms + 1000 + number) == (number, old, first_ms + 1000 + number)
    assert found(0) == (0, old, first_ms + 1000) and found(first_ms + 1300) == (-1, -1, -1)
    assert cluster.cairn("kafka-get-offsets", "--topic", "times", "--time", "latest-tiered") == "times:0:599\n"
    cluster.restart()
    wait_for(lambda: found(EARLIEST) == (0, old, -1), "the epoch from the store")
    assert delete_records(cluster.nodes[1], "times", 305) == (0, 305)
    wait_for(lambda: found(EARLIEST) == (305, new, -1), "the epoch of the new start")
    assert found(0) == (305, new, first_ms + 5) and found(first_ms + 295) == (595, new, first_ms + 295)


def test_offset_0_keeps_a_leader_epoch_above_0_in_the_store(cluster):
    cluster.tiered("late")
    cluster.restart()
    cluster.fill("late")
    epoch = header(cluster.fetch("late", 0)["records"]).epoch
    assert epoch > 0

    cluster.restart()  # With a second epoch, the local log forgets the first.
    cluster.fill("late")
    cluster.wait_offloaded("late", 500)

    cluster.restart()
    wait_for(lambda: cluster.list_offset("late", EARLIEST)["leader_epoch"] >= 0, "the epoch from the store")
    assert cluster.list_offset("late", EARLIEST)["leader_epoch"] == epoch


def test_deleting_a_topic_deletes_its_objects(cluster):
    cluster.tiered("doomed")
    cluster.fill("doomed")
    cluster.wait_uploaded("doomed")
    topic_id = cluster.topic_id("doomed")
    assert cluster.objects_of_id(topic_id, "*")
    cluster.cairn("topic", "delete", "doomed", "--permanent")
    wait_for(lambda: not cluster.objects_of_id(topic_id, "*"), "the objects to go")


def test_a_share_group_begins_in_the_store(cluster):
    cluster.tiered("queue")
    cluster.fill("queue")
    cluster.wait_offloaded("queue")
    cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", "takers")
    lines = cluster.cairn("kafka-console-share-consumer", "--topic", "queue", "--group", "takers", "--max-messages", 300).split()
    assert sorted(map(int, lines)) == list(range(300))


@pytest.mark.parametrize("kind", ["copy", "fetch"])
def test_a_quota_holds_transfers_back_until_it_is_lifted(cluster, kind):
    """A transfer begins while the quota is not exceeded, so with one byte a second there is one."""
    topic, setting = "quota-" + kind, f"remote.log.manager.{kind}.max.bytes.per.second"
    cluster.tiered(topic)
    cluster.cairn("config", "set", setting + "=1", "--all-brokers")
    writer = cluster.fill(topic)
    if kind == "copy":
        wait_for(lambda: cluster.offset(topic, TIERED) >= 0, "the first upload")
        cluster.check_complete(topic, writer)
        figures = remote_metrics(cluster.nodes[1], topic)
        assert figures["remotecopyrequests_total"] == 1 and figures["remotecopylagsegments"] >= 2 and figures["remotecopylagbytes"] > 15000
    else:
        cluster.wait_offloaded(topic)
        assert cluster.fetch(topic, 0)["records"] and cluster.fetch(topic, 299)["records"]
        answer = cluster.fetch(topic, 150, max_wait_ms=200)
        assert (answer["error_code"], answer["records"]) == (0, b"")
    cluster.cairn("config", "unset", setting, "--all-brokers")
    cluster.wait_offloaded(topic)
    cluster.check_complete(topic, writer)


@pytest.fixture
def target(request):
    yield from shared(request)


def test_a_mirror_copies_from_and_into_a_tiered_topic(cluster, target):
    cluster.tiered("mirrored")
    cluster.fill("mirrored")
    cluster.wait_offloaded("mirrored")
    mirror = Mirror(target, "m", cluster.bootstrap, "--topics", "mirrored")
    mirror.wait_for("mirrored", "the records", lambda row: row["end"] == 300)
    assert not [row for row in target.ask("config", "list", "--topic", "mirrored") if re.match(r"remote|local", row["name"])]
    target.configure("mirrored", remote_storage_enable="true", local_retention_bytes=2)
    cluster.configure("mirrored", max_message_bytes=54321)
    wait_for(lambda: "54321" in target.cairn("config", "list", "--topic", "mirrored"), "configs to be copied")
    cluster.fill("mirrored")
    mirror.wait_for("mirrored", "the records", lambda row: row["end"] == 600)
    target.wait_offloaded("mirrored", 500)
    assert fetched(target, "mirrored") == fetched(cluster, "mirrored")
    mirror.run("verify")
    assert delete_records(cluster.nodes[1], "mirrored", 100) == (0, 100)
    wait_for(lambda: target.offset("mirrored", EARLIEST) == 100, "the start to follow")


def test_the_metadata_log_is_cut_sooner_once_a_topic_is_tiered(target):
    node = target.nodes[1]
    target.create("t")
    for number in range(24):  # Over 512 KiB of records that replace each other.
        target.configure("t", leader_replication_throttled_replicas=",".join(f"{partition}:{number}" for partition in range(10000, 13500)))
    assert "wrote a metadata snapshot" not in node.log()
    target.tiered("tiered")
    wait_for(lambda: "wrote a metadata snapshot" in node.log(), "a snapshot")


def documented_layout():
    """{structure: [(field, type)]}, from the tables under "The index object"."""
    section = pathlib.Path(ROOT, "docs/reference/formats.md").read_text().split("### The index object")[1].split("\n## ")[0]
    layout, name = {}, None
    for structure, field, kind in re.findall(r"^\| (\w*) ?\| `(\w+)` \| ([\w ]+) \|", section, re.MULTILINE):
        name = structure or name
        layout.setdefault(name, []).append((field, kind))
    return layout


def decode(layout, kind, data):
    """Takes one value of that type from the front of the bytearray."""
    if kind.startswith("list of "):
        return [decode(layout, kind.split()[-1], data) for _ in range(decode(layout, "uint32", data))]
    if kind in layout:
        return {field: decode(layout, inner, data) for field, inner in layout[kind]}
    size = int(re.fullmatch(r"u?int(\d+)", kind)[1]) // 8
    assert len(data) >= size
    value = int.from_bytes(data[:size], "big", signed=kind[0] == "i")
    del data[:size]
    return value


def test_the_objects_are_as_the_docs_say(cluster):
    cluster.tiered("format")
    writer = Writer(cluster, "format", transactional_id="format", transaction_timeout_ms=GUARD_S * 1000)
    writer.producer.init_transactions(GUARD_S)
    writer.producer.begin_transaction()
    writer.write("aborted")
    writer.finish()
    cluster.fill("format", 600)
    writer.producer.abort_transaction(GUARD_S)
    wait_for(lambda: cluster.offset("format", LATEST) == 602, "the marker")
    cluster.wait_uploaded("format")
    layout, known, bytes_before = documented_layout(), [], 0
    for path in cluster.objects("format", "index"):
        rest, records = bytearray(path.read_bytes()), path.with_suffix(".log").read_bytes()
        index = decode(layout, "index", rest)
        own, batches = index["segments"][-1], split(records)
        assert (index["magic"].to_bytes(4, "big"), index["version"]) == (b"CRIX", 1)
        assert (index["producers_size"], index["producers_crc"]) == (len(rest), crc32c(rest))
        assert path.parts[-4] == f"{own['generation']:016x}" and path.stem == "{base:020d}-{leader_epoch:010d}-{id:016x}".format(**own)
        assert (own["sequence"], own["size"], own["bytes_before"]) == (len(known) + 1, len(records), bytes_before)
        assert (own["end"], own["last_epoch"]) == header(batches[-1])[1:3] and own["stable_end"] == (602 if own["end"] == 602 else 0)
        assert own["max_timestamp"] == max(chunk["max_timestamp"] for chunk in index["chunks"]) <= own["uploaded_ms"] <= now_ms()
        for chunk in index["chunks"]:
            part, records = records[:chunk["size"]], records[chunk["size"]:]
            assert (chunk["crc"], chunk["end"]) == (crc32c(part), header(split(part)[-1]).next_offset)
        assert not records and index["epochs"] == [{"epoch": own["last_epoch"], "start": 0}]
        assert [(txn["first_offset"], txn["last_offset"], txn["stable_offset"]) for txn in index["aborted"]] == [(0, 601, 602)]
        assert index["seals"] == (len(index["segments"]) == 2) and index["segments"][:-1] == known[len(known) - index["seals"]:]
        pages = [{"last": last, "base": first["base"], "max_timestamp": max(first["max_timestamp"], last["max_timestamp"])}
                 for first, last in zip(known[::2], known[1::2], strict=False)]
        assert index["pages"] == (pages if index["seals"] else pages[-1:])
        size = path.stat().st_size - len(rest)
        known.append({**own, "index_size": size, "index_crc": crc32c(path.read_bytes()[:size])})
        bytes_before += own["size"]
    assert len(known) > 6
