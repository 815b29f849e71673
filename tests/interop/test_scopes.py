"""Where each setting can be changed, its type and whether it is a secret: as in Kafka, or otherwise for a reason.

Kafka's side is what its classes say; ours is what a broker answers and allows.
"""
import io
import struct

import pytest
from kafka.protocol.types import Array, Boolean, Int8, Int16, Int32, Schema, String

from clients import ask, text
from cluster import GUARD_S
from jvm import java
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
    # Seen on a running Kafka 4.3. It refuses to remove a listener that is advertised, or to change a listener's protocol.
    # Another port is stored, and the old one serves until a restart. A new listener opens at once but is not registered
    # until a restart: Metadata names no broker there, so a producer delivers nothing.
    ("broker", "per-broker", "read-only", "listeners listener.security.protocol.map"),
    # Seen there too: they are stored, and listeners that stand admit whom they did, and as they did. The first four count
    # after a restart, and those of TLS for a new listener. Under the prefix of one that stands none counted even then.
    ("broker", "per-broker", "read-only", """ssl.cipher.suites ssl.client.auth ssl.enabled.protocols sasl.enabled.mechanisms
        sasl.jaas.config"""),
    # Stored as well. They are for calls to other brokers, and by Kafka's source nothing that runs reads them again: only a
    # fetcher thread that happens to begin later has them before a restart.
    ("broker", "per-broker", "read-only", "ssl.endpoint.identification.algorithm sasl.mechanism.inter.broker.protocol"),
    # Of Java, Kerberos and OAuth, so without effect. Who changes how a broker is protected must not hear that it worked.
    ("broker", "per-broker", "read-only", """principal.builder.class ssl.engine.factory.class ssl.keymanager.algorithm
        ssl.protocol ssl.provider ssl.secure.random.implementation ssl.trustmanager.algorithm sasl.kerberos.kinit.cmd
        sasl.kerberos.min.time.before.relogin sasl.kerberos.principal.to.local.rules sasl.kerberos.service.name
        sasl.kerberos.ticket.renew.jitter sasl.kerberos.ticket.renew.window.factor sasl.login.refresh.buffer.seconds
        sasl.login.refresh.min.period.seconds sasl.login.refresh.window.factor sasl.login.refresh.window.jitter"""),
    # They are read for each new topic: nothing needs a restart.
    ("broker", "read-only", "cluster-wide", "num.partitions default.replication.factor"),
    # It is taken as another name of node.id, and described as that.
    ("broker", "there", "absent", "broker.id"),
    # No client shall make a node read files or variables.
    ("broker", "cluster-wide", "read-only", "config.providers"),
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
