"""What clients say of themselves (KIP-714), by hand: the clients at hand here are too old for it."""
import socket
import struct
import zlib

import pytest

from support.cluster import GUARD_S, wait_for
from support.metrics import parse, total

GET, PUSH = 71, 72
NONE, INVALID_RECORD, THROTTLED, UNKNOWN_SUBSCRIPTION = 0, 87, 89, 117
ZERO = bytes(16)


def field(number, data):
    """Of protobuf: a text or a message that is shorter than 128 bytes twice over."""
    size = bytes([len(data) & 127 | 128, len(data) >> 7]) if len(data) > 127 else bytes([len(data)])
    return bytes([number << 3 | 2]) + size + data


def gauge(name, value, **labels):
    attributes = b"".join(field(7, field(1, label.encode()) + field(2, field(1, text.encode()))) for label, text in labels.items())
    return field(2, field(1, name.encode()) + field(5, field(1, b"\x21" + struct.pack("<d", value) + attributes)))


def payload(*metrics):
    return field(1, field(2, b"".join(metrics)))


class Teller:
    """A client that does nothing else."""

    def __init__(self, node, name):
        self.name, self.id = name, ZERO
        self.connection = socket.create_connection((node.host, node.port), GUARD_S)
        self.answers = self.connection.makefile("rb")
        self.ask(18, 3, b"\x07my-app\x041.2\0")

    def ask(self, key, version, body):
        frame = struct.pack(">hhih", key, version, 7, len(self.name)) + self.name.encode() + b"\0" + body
        self.connection.sendall(struct.pack(">i", len(frame)) + frame)
        return self.answers.read(struct.unpack(">i", self.answers.read(4))[0])[4:]

    def get(self):
        """The error, and the names that are wanted."""
        answer = self.ask(GET, 0, self.id + b"\0")
        error, instance, self.subscription, codecs = struct.unpack_from(">h16sib", answer, 5)
        assert error or codecs == 5 and answer[28:32] == b"\x04\x03\x01\x02"
        if error:
            return error, None
        self.id = instance
        self.interval_ms, most, delta, count = struct.unpack_from(">ii?b", answer, 32)
        assert most == 1 << 20 and not delta
        names, at = [], 42
        for _ in range(count - 1):
            names.append(answer[at + 1:at + answer[at]].decode())
            at += answer[at]
        return error, names

    def push(self, metrics, compression=0, terminating=False):
        assert len(metrics) < 1 << 14
        size = len(metrics) + 1
        body = self.id + struct.pack(">i?b", self.subscription, terminating, compression)
        return struct.unpack_from(">h", self.ask(PUSH, 0, body + bytes([size & 127 | 128, size >> 7]) + metrics + b"\0"), 5)[0]

    def close(self):
        self.answers.close()
        self.connection.close()


@pytest.fixture
def tellers():
    made = []

    def make(node, name):
        made.append(Teller(node, name))
        return made[-1]

    yield make
    for teller in made:
        teller.close()


def subscribe(cluster, name, **settings):
    cluster.cairn("kafka-client-metrics", "--alter", "--name", name,
                  *[word for setting, value in settings.items() for word in ("--" + setting, value)])


def test_what_clients_tell_is_shown(cluster, tellers):
    lag = "org.apache.kafka.consumer.fetch.manager.records.lag.max"
    first, second = tellers(cluster.nodes[1], "one"), tellers(cluster.nodes[2], "two")
    assert first.get() == (NONE, []) and first.interval_ms == 300000
    assert cluster.ask("clients") == []
    subscribe(cluster, "all", metrics="*", interval=60000, match="client_source_address=127.*,client_software_name=my-app")
    subscribe(cluster, "others", metrics="x.", match="client_source_port=1")
    for teller in (first, second):
        assert wait_for(lambda: teller.get()[1], "the subscription") == ["*"]
    assert first.push(payload(gauge(lag, 70), gauge(lag, 12.5, topic="t", partition="0"))) == NONE
    assert second.push(zlib.compress(payload(gauge("my.own", 5)), wbits=31), compression=1) == NONE
    (one, two), (row_1, row_2) = cluster.ask("clients"), cluster.cairn("clients").splitlines()[1:]
    assert (one["client"], one["software"], one["version"], one["address"], one["broker"], one["lag"]) == ("one", "my-app", "1.2", "127.0.0.1", 1, 70)
    assert one["metrics"] == {lag.replace(".", "_"): 70, lag.replace(".", "_") + '{partition="0",topic="t"}': 12.5}
    assert two["client"] == "two" and two["broker"] == 2 and two["lag"] is None and two["metrics"] == {"client_my_own": 5}
    assert row_1.split()[:5] == ["one", "my-app", "1.2", "127.0.0.1", "1"] and row_2.split()[0] == "two"
    metrics = parse(cluster.nodes[1].get("/metrics"))
    assert total(metrics, lag.replace(".", "_"), client_id="one", client_instance_id=one["instance"], topic="t") == 12.5
    assert total(metrics, "kafka_server_client_metrics_instance_count") == 1
    first.close()
    wait_for(lambda: [client["client"] for client in cluster.ask("clients")] == ["two"], "the one that left to be forgotten")


def test_a_change_is_heard_and_nonsense_is_refused(clusters, tellers):
    cluster = clusters(nodes=1)
    teller = tellers(cluster.nodes[1], "one")
    subscribe(cluster, "a", metrics="a.", interval=3600000)
    assert wait_for(lambda: teller.get()[1], "the subscription") == ["a."]
    assert teller.push(payload(gauge("a.b", 1))) == NONE
    assert teller.push(payload(gauge("a.b", 2))) == THROTTLED
    assert teller.get()[0] == THROTTLED
    subscribe(cluster, "a", metrics="b.")
    assert wait_for(lambda: teller.push(payload(gauge("a.b", 3))) == UNKNOWN_SUBSCRIPTION, "the change")
    assert teller.get() == (NONE, ["b."])
    assert teller.push(b"nonsense") == INVALID_RECORD
    assert teller.push(payload(gauge("b.c", 4)), terminating=True) == NONE
    assert cluster.ask("clients")[0]["metrics"] == {"client_b_c": 4}
