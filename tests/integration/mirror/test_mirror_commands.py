"""`cairn mirror` between two Cairn clusters, and what doctor and /metrics show of a mirror."""
import glob
import json
import re
import socket
import struct
import subprocess
import threading

import pytest

from support.clients import delete_records
from support.cluster import CAIRN, GUARD_S, PATIENT, OneController, own_address, wait_for
from support.mirror_commands import describe, lines, wait_copied
from support.schemas import call
from support.wire_numbers import crc32c

RESOURCE_NOT_FOUND = 91
QUICK = ("--config", "metadata.max.age.ms=100")


def series(node):
    return {name: float(value) for name, value in re.findall(r"^cairn_mirror_(\S+) (\S+)$", node.get("/metrics"), re.M)}


def findings(cluster):
    return [row for row in json.loads(cluster.run("doctor", "-o", "json").stdout) if row["finding"].startswith("mirror")]


def alter_record(cluster, topic, old, new):
    """Changes a value in the first partition's file, and gives its batch the right checksum."""
    (path,) = glob.glob("%s/%s-0/*.log" % (cluster.nodes[1].disks[0], topic))
    with open(path, "r+b") as file:
        data, pos = bytearray(file.read().replace(old, new)), 0
        while pos < len(data) and (size := struct.unpack_from(">i", data, pos + 8)[0]):
            struct.pack_into(">I", data, pos + 17, crc32c(bytes(data[pos + 21:pos + 12 + size])))
            pos += 12 + size
        file.seek(0)
        file.write(data)


@pytest.fixture
def pair(clusters):
    """Mirror m has copied topic `orders`, with 100 records in partition 0 and none in partition 1."""
    source, target = clusters(nodes=1), clusters(nodes=1)
    source.create("orders", partitions=2)
    source.create("other")
    source.cairn("produce", "orders", "--partition", 0, "--compression", "none", text=lines(0, 100))
    created = target.cairn("mirror", "create", "m", "--source", source.bootstrap, "--topics", "ord.*", "--wait", GUARD_S, *QUICK)
    assert created.startswith("Created mirror m: 1 topic of cluster ")
    wait_copied(target, 100, 0)
    return source, target


def test_from_create_to_delete(pair):
    source, target = pair
    (row,) = target.ask("mirror", "list")
    assert row == {"name": "m", "state": "MIRRORING", "source": source.bootstrap, "topics": 1, "partitions": 2, "failed": 0,
                   "unknown": 0, "lag": 0, "lag_seconds": 0, "problems": 0}
    assert re.search(r"^orders +0 +MIRRORING +1 +100 +100 +0 +0$", target.cairn("mirror", "describe"), re.M)
    assert "still mirrored" in target.cairn("mirror", "delete", "m", status=1)

    assert target.ask("mirror", "pause", "m") == [{"name": "m", "state": "PAUSED"}]
    source.cairn("produce", "orders", "--partition", 0, text=lines(100, 130))
    wait_for(lambda: describe(target)["partitions"][0]["lag"] == 30, "the lag")
    shown = series(target.nodes[1])
    assert shown['lag_records{mirror="m",topic="orders"}'] == 30 and shown['lag_seconds{mirror="m",topic="orders"}'] > 0
    assert shown['state{mirror="m",state="PAUSED"}'] == 1 and shown['state{mirror="m",state="MIRRORING"}'] == 0
    assert shown['partitions{mirror="m"}'] == 2 and shown['copied_bytes_total{mirror="m"}'] > len(lines(0, 100))
    assert target.ask("mirror", "verify", "m")[0] == {
        "topic": "orders", "partition": 0, "result": "equal", "from": 0, "to": 100, "records": 100, "only_here": 0,
        "only_source": 0, "not_copied": 30}
    assert "paused" in target.cairn("mirror", "promote", "m", status=1)

    target.cairn("mirror", "resume", "m")
    assert target.ask("mirror", "promote", "m") == [
        {"topic": "orders", "state": "STOPPED", "partitions": 2, "with_missing_records": 0, "with_aborted_transactions": 0}]
    target.cairn("produce", "orders", "--partition", 0, text=lines(130, 140))
    assert target.cairn("consume", "orders", "--until-end") == lines(0, 140)
    assert [(row["result"], row["to"]) for row in target.ask("mirror", "verify", "m", "orders")] == [("equal", 130), ("equal", 0)]
    assert findings(target) == []
    target.cairn("mirror", "delete", "m")
    assert target.ask("mirror", "list") == [] and series(target.nodes[1]) == {}


def test_alter_sets_and_removes_settings(pair):
    _, target = pair
    target.cairn("mirror", "alter", "m", "--throttle", 500000, "--unset", "mirror.topics.include")
    configs = describe(target)["configs"]
    assert configs["mirror.replication.throttled.rate"] == "500000" and "mirror.topics.include" not in configs
    wait_copied(target, 100, 0, 0)
    for words, status, complaint in [
        (["alter", "m"], 2, "nothing to change"),
        (["alter", "m", "--config", "linger.ms=1"], 1, "no setting linger.ms; `cairn mirror explain`"),
        (["explain", "linger.ms"], 1, "no setting linger.ms"),
        (["alter", "m", "--config", "acl.sync.ms"], 2, "KEY=VALUE"),
        (["alter", "m", "--topics", "("], 1, "not a regular expression"),
        (["alter", "m", "--throttle", "1MB"], 1, "must be a number"),
        (["alter", "m", "--unset", "bootstrap.servers"], 1, "must name a broker"),
        (["create", "n"], 2, "--source HOST:PORT is required"),
        (["create", "m", "--source", pair[0].bootstrap], 1, "already exists"),
        (["promote", "m", "nope"], 1, "has no topic 'nope'"),
        (["verify", "m", "nope"], 1, "no topic of this name"),
        *(([word, "n"], 1, "no mirror of this name") for word in ("describe", "pause", "resume", "verify", "promote", "delete")),
    ]:
        assert complaint in target.cairn("mirror", *words, status=status)
    assert describe(target)["configs"] == configs
    assert call(target.nodes[1], "describe_mirrors", 0, name="n")["error_code"] == RESOURCE_NOT_FOUND


def test_verify_names_the_first_difference(pair):
    source, target = pair
    alter_record(source, "orders", b"record-0042", b"RECORD-0042")
    done = target.run("mirror", "verify", "m", "-o", "json")
    assert (done.returncode, done.stderr) == (1, "cairn: orders-0 differs at offset 42: the records differ\n")
    assert [(row["result"], row["records"]) for row in json.loads(done.stdout)] == [("different", 42), ("equal", 0)]


def test_verify_goes_through_many_chunks_from_the_later_start(pair):
    source, target = pair
    for codec in "none", "zstd":
        source.cairn("produce", "orders", "--partition", 1, "--compression", codec, text=("x" * 999 + "\n") * 2500)
    wait_copied(target, 100, 5000)
    target.cairn("mirror", "pause", "m")
    delete_records(source.nodes[1], "orders", 7, partition=1)
    row = target.ask("mirror", "verify", "m")[1]
    assert (row["result"], row["from"], row["to"], row["records"]) == ("equal", 7, 5000, 4993)


def test_verify_counts_what_compaction_left_on_one_side(clusters):
    source, target = clusters(nodes=1, log_cleaner_backoff_ms=50), clusters(nodes=1)
    source.create("keys", cleanup_policy="compact", min_compaction_lag_ms=3600000, min_cleanable_dirty_ratio=0)
    source.cairn("produce", "keys", "--key-separator", "=", text="".join("%d=%d\n" % (n % 5, n) for n in range(50)))
    target.cairn("mirror", "create", "m", "--source", source.bootstrap, "--wait", GUARD_S)
    wait_copied(target, 50)
    target.cairn("mirror", "pause", "m")
    source.cairn("config", "set", "min.compaction.lag.ms=0", "segment.ms=1", "--topic", "keys")

    def is_compacted():
        source.cairn("produce", "keys", "--key-separator", "=", text="last=x\n")
        return source.cairn("consume", "keys", "--count", 1) == "45\n"

    wait_for(is_compacted, "compaction at the source")
    (row,) = target.ask("mirror", "verify", "m")
    assert (row["result"], row["records"], row["only_here"], row["only_source"]) == ("equal", 5, 45, 0)


def test_a_failed_partition_is_shown_everywhere(pair):
    source, target = pair
    source.cairn("topic", "delete", "orders")
    source.create("orders", partitions=2)
    wait_for(lambda: target.ask("mirror", "list")[0]["failed"] == 2, "both partitions to fail")
    assert re.search(r"^orders-0: .*created again", target.cairn("mirror", "describe", "m"), re.M)
    assert series(target.nodes[1])['failed_partitions{mirror="m"}'] == 2
    assert any("2 failed partitions" in row["finding"] and "cairn mirror resume m" in row["cure"] for row in findings(target))
    assert "differs at offset 0: the topic was deleted and created again" in target.cairn("mirror", "verify", "m", status=1)
    target.cairn("mirror", "delete", "m", "--force")
    target.cairn("produce", "orders", "--partition", 0, text=lines(100, 101))
    assert target.cairn("consume", "orders", "--until-end") == lines(0, 101)


def test_a_promotion_outlasts_the_command_and_force_reports_the_loss(pair):
    source, target = pair
    target.cairn("mirror", "pause", "m")
    source.cairn("produce", "orders", "--partition", 0, text=lines(100, 130))
    wait_for(lambda: describe(target)["partitions"][0]["lag"] == 30, "the lag")
    source.nodes[1].kill()
    target.cairn("mirror", "resume", "m")
    assert "nothing was promoted" in target.cairn("mirror", "promote", "m", "--timeout", 0, status=1)
    complaint = target.cairn("mirror", "promote", "m", "orders", "--timeout", 0, status=1)
    assert "timed out waiting for " in complaint and "the promotion goes on" in complaint
    wait_for(lambda: describe(target)["partitions"][0]["state"] == "STOPPING", "the state")
    assert "cannot compare orders-0 from offset 0 on" in target.cairn("mirror", "verify", "m", "--timeout", 0, status=1)
    done = target.run("mirror", "promote", "m", "--force")
    assert done.returncode == 0 and "orders-0: offsets 100-129 are missing" in done.stderr, done.stderr
    assert [note["kind"] for note in describe(target)["partitions"][0]["notes"]] == ["missing"]


def test_a_source_that_cannot_be_reached_is_a_warning(clusters):
    target, nobody = clusters(nodes=1), own_address() + ":9092"
    done = target.run("mirror", "create", "m", "--source", nobody, "--wait", GUARD_S)
    assert done.returncode == 0 and "warning: " in done.stderr and nobody + " cannot be reached" in done.stderr
    assert target.ask("mirror", "list")[0]["lag"] is None
    assert nobody in findings(target)[0]["finding"]
    assert series(target.nodes[1])['problems{mirror="m"}'] >= 1


@pytest.mark.parametrize("cluster_class", [OneController])
def test_describe_merges_brokers_and_does_not_guess(clusters):
    source, target = clusters(nodes=1), clusters(nodes=2, default_replication_factor=1, num_io_threads=3, **PATIENT)
    source.create("orders", partitions=2)
    source.cairn("produce", "orders", "--partition", 0, text=lines(0, 3))
    target.cairn("mirror", "create", "m", "--source", source.bootstrap, "--wait", GUARD_S)
    wait_copied(target, 3, 0)
    leaders = [row["leader"] for row in describe(target)["partitions"]]
    assert sorted(leaders) == [1, 2]
    assert [row["result"] for row in target.ask("mirror", "verify", "m")] == ["equal", "equal"]
    target.nodes[1].kill()
    lost = describe(target)["partitions"][leaders.index(1)]
    assert (lost["state"], lost["lag"], lost["lag_seconds"], lost["end"]) == ("UNKNOWN", None, None, None)
    (row,) = target.ask("mirror", "list")
    assert (row["unknown"], row["lag"]) == (1, None)


def test_a_cluster_without_mirrors_gets_no_private_request():
    keys = []

    def serve(listener):
        """Knows ApiVersions 0 alone, and says so as Kafka does."""
        connection, _ = listener.accept()
        with connection, connection.makefile("rb") as stream:
            while size := stream.read(4):
                key, version, number = struct.unpack_from(">hhi", stream.read(struct.unpack(">i", size)[0]))
                keys.append(key)
                connection.sendall(struct.pack(">iihihhh", 16, number, 35 if version else 0, 1, 18, 0, 0))

    with socket.create_server((own_address(), 0)) as listener:
        thread = threading.Thread(target=serve, args=[listener], daemon=True)
        thread.start()
        done = subprocess.run([CAIRN, "mirror", "list", "--bootstrap-server", "%s:%d" % listener.getsockname()],
                              capture_output=True, text=True, timeout=GUARD_S)
        thread.join(GUARD_S)
    assert done.returncode == 1 and "does not support mirrors" in done.stderr and set(keys) == {18}
