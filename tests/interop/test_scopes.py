"""Where each setting can be changed, its type and whether it is a secret: as in Kafka, or otherwise for a reason.

Kafka's side is what its classes say; ours is what a broker answers and allows.
"""
import io
import struct

import pytest
from kafka.protocol.types import Array, Boolean, Int8, Int16, Int32, Schema, String

from jvm import java
from support.clients import ask, text
from support.cluster import GUARD_S
from transcript import RECORD

pytestmark = pytest.mark.skipif(RECORD, reason="needs no referee")

TOPIC, BROKER = 2, 4
TYPES = "UNKNOWN BOOLEAN STRING INT SHORT LONG DOUBLE LIST CLASS PASSWORD".split()
TEXT = String("utf-8")
DESCRIBED = Schema(("throttle", Int32), ("results", Array(
    ("error", Int16), ("message", TEXT), ("type", Int8), ("name", TEXT), ("configs", Array(
        ("name", TEXT), ("value", TEXT), ("read_only", Boolean), ("source", Int8), ("sensitive", Boolean),
        ("synonyms", Int32), ("type", Int8), ("documentation", TEXT))))))

# Of what, how it is in Kafka, how it is here, and which settings.
DIFFERENCES = [
    # They are read for each new topic: nothing needs a restart.
    ("broker", "read-only", "cluster-wide", "num.partitions default.replication.factor"),
    # Undocumented, for segments below a megabyte. Here segment.bytes can be that small.
    ("topic", "there", "absent", "internal.segment.bytes"),
]


def describe(node, kind, name):
    answer = ask(node, 32, 3, struct.pack(">ib", 1, kind) + text(name) + struct.pack(">i??", -1, False, False))
    (error, _, _, _, configs), = DESCRIBED.decode(io.BytesIO(answer))[1]
    assert error == 0
    return configs


def objection(node, broker, key, value):
    """Only asks. The scope is looked at before the value, so that need not be a good one."""
    change = struct.pack(">i", 1) + text(key) + b"\0" + text(value or "")
    answer = ask(node, 44, 0, struct.pack(">ib", 1, BROKER) + text(broker) + change + b"\1")
    return TEXT.decode(io.BytesIO(answer[10:])) or ""


def scope(node, key, value):
    said = objection(node, "", key, value)
    if "only per-listener" in said:
        return scope(node, "listener.name.plaintext." + key, value)
    assert "Unknown" not in said
    if "broker id must be specified" in said:
        assert "Cannot update" not in objection(node, "1", key, value)
        return "per-broker"
    return "read-only" if "Cannot update" in said else "cluster-wide"


def settings_of(node):
    for name, value, read_only, _, sensitive, _, kind, _ in describe(node, BROKER, "1"):
        where = scope(node, name, value)
        assert read_only == (where == "read-only"), name
        yield ("broker", name), (where, TYPES[kind], str(sensitive).lower())
    for name, _, read_only, _, sensitive, _, kind, _ in describe(node, TOPIC, "t"):
        yield ("topic", name), ("read-only" if read_only else "per-topic", TYPES[kind], str(sensitive).lower())


def test_scope_type_and_secrecy_of_each_setting(clusters):
    theirs = [line.split() for line in java("Scopes").communicate(timeout=GUARD_S)[0].splitlines()]
    assert len(theirs) > 330 and {row[2] for row in theirs} == {"read-only", "per-broker", "cluster-wide", "per-topic"}
    cluster = clusters(nodes=1)
    cluster.create("t")
    ours = dict(settings_of(cluster.nodes[1]))
    found = set()
    for of, name, *facts in theirs:
        pairs = zip(facts, ours[of, name]) if (of, name) in ours else [("there", "absent")]
        found |= {(of, name, there, here) for there, here in pairs if there != here}
    assert found == {(of, name, there, here) for of, there, here, names in DIFFERENCES for name in names.split()}
