"""What `cairn import` finds out before Kafka is down: old message formats, and configs that stop the node."""
import json
import struct
from pathlib import Path

import pytest
from kafka.record import MemoryRecordsBuilder
from support.clients import read_all
from support.cluster import wait_for
from support.imported import new_dir, run_import, start_imported, unpack
from support.kafka_batches import TIME, batch


@pytest.fixture
def node(request):
    cluster = unpack("killed")
    cluster.environment["KAFKA_NUM_IO_THREADS"] = "4"
    yield cluster.nodes[1]
    cluster.end(getattr(request.node, "failed", False))


def old(first, end, magic=1):
    """One compressed message, whose offset is that of the last message in it."""
    builder = MemoryRecordsBuilder(magic, 1, 100000)
    for offset in range(first, end):
        builder.append(TIME, None, b"%d" % offset)
    builder.close()
    return struct.pack(">q", end - 1) + bytes(builder.buffer())[8:]


def new(first, end):
    return batch(first, end - 1, {offset: (b"key", b"%d" % offset) for offset in range(first, end)})


def write_segments(directory, segments):
    for path in directory.glob("0*"):
        path.unlink()
    for base, content in segments.items():
        (directory / f"{base:020}.log").write_bytes(content)


def replace_log(node, segments, start):
    write_segments(Path(node.disks[1], "plain-0"), segments)
    Path(node.disks[1], "log-start-offset-checkpoint").write_text(f"0\n1\nplain 0 {start}\n")


@pytest.mark.parametrize("magic", [0, 1])
@pytest.mark.parametrize("start", [0, 7])
def test_old_messages_after_new_batches_are_refused(node, magic, start):
    replace_log(node, {0: new(0, 2), 2: new(2, 4) + old(4, 8, magic) + new(8, 12)}, start)

    said = run_import(node, "--dry-run", status=1)
    assert f"plain-0/{2:020}.log has messages of format v0 or v1" in said
    assert "before offset 8" in said


@pytest.mark.parametrize(("segments", "start"), [
    ({0: old(0, 4, 0) + new(4, 12)}, 4),
    ({0: new(0, 2) + old(2, 4) + new(4, 8), 8: new(8, 12)}, 6),
    ({0: old(0, 2), 2: new(2, 4) + old(4, 8), 8: new(8, 12)}, 8),
    ({0: old(0, 12)}, 12),
], ids=["front", "inside", "segments", "all"])
def test_deleted_old_messages_are_left_out(node, segments, start):
    replace_log(node, segments, start)
    for _ in range(2):
        assert "they are deleted, and are not carried" in run_import(node, "--to", new_dir(node))

    start_imported(node).cluster.wait_ready()
    node.cluster.cairn("produce", "plain", "--partition", 0, text="12\n")
    assert read_all(node.cluster, "plain", 3)[0] == [(offset, b"%d" % offset) for offset in range(start, 13)]
    assert "corrupt records" not in node.log()


@pytest.mark.parametrize("ending", ["kill", "stop"])
def test_startup_does_not_truncate_old_messages(clusters, ending):
    cluster = clusters(nodes=1, num_io_threads=4)
    node, content = cluster.nodes[1], new(0, 4) + old(4, 8) + new(8, 12)
    cluster.create("mixed")
    cluster.cairn("produce", "mixed", text="replaced\n")
    getattr(node, ending)()
    directory = Path(node.disks[0], "mixed-0")
    write_segments(directory, {0: content})

    node.start()
    wait_for(lambda: "format v0 or v1" in node.log(), "the log to be refused")
    wait_for(node.answers, "the node to start")
    wait_for(lambda: cluster.partition("mixed")["leader"] == -1, "the partition to be offline")
    assert (directory / f"{0:020}.log").read_bytes() == content


def test_the_dry_run_names_what_it_did_not_examine(node):
    replace_log(node, {0: new(0, 4) + b"\xff" * 100}, 0)

    skipped = "\n".join(json.loads(run_import(node, "--dry-run", "-o", "json"))[0]["not_examined"])
    assert f"plain-0/{0:020}.log from byte {len(new(0, 4))} on" in skipped
    assert "checksums of records" in skipped
    assert "free space" in skipped
    assert "free space" not in run_import(node, "--dry-run", "--to", new_dir(node))


@pytest.mark.parametrize(("configs", "reason"), [
    ({"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL:SSL,CONTROLLER:PLAINTEXT",
      "ssl.keystore.location": "/nonexistent/broker.jks"}, "/nonexistent/broker.jks"),
    ({"sasl.enabled.mechanisms": "DIGEST-MD5"}, "sasl.enabled.mechanisms"),
    ({"admin.listeners": "gopher://localhost:70"}, "admin.listeners"),
    ({"remote.log.storage.system.enable": "true", "remote.log.storage.url": "ftp://a"}, "remote.log.storage.url"),
    ({"cluster.id": "A" * 22}, "cluster.id"),
], ids=["keystore", "mechanism", "admin", "store", "cluster"])
def test_the_dry_run_refuses_configs_that_stop_the_node(node, configs, reason):
    node.configure(**configs)
    assert reason in run_import(node, "--dry-run", status=1).split("cairn: ", 1)[1]


def test_an_unused_storage_plugin_is_disabled(node):
    node.configure(remote_log_storage_system_enable="true", remote_log_storage_manager_class_name="org.example.Hdfs")

    assert "remote.log.storage.system.enable becomes false" in run_import(node, "--to", new_dir(node))
    start_imported(node).cluster.wait_ready()
    assert "plain" in node.cluster.cairn("topic", "list")
