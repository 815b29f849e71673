"""What no stock client would send: the answer that it gets, and that nothing comes of it."""
import gzip
import socket
import struct
import time

from support.clients import ask, produce, read_all
from support.cluster import GUARD_S
from support.wire_numbers import crc32c, varint

CORRUPT_MESSAGE, UNSUPPORTED_VERSION, INVALID_RECORD = 2, 35, 87
METADATA, API_VERSIONS, GZIP = 3, 18, 1


def record(delta, value=b"v"):
    body = b"\0\0" + varint(delta) + varint(-1) + varint(len(value)) + value + b"\0"
    return varint(len(body)) + body


def batch(records, count, last_delta=None, magic=2, codec=0):
    now = int(time.time() * 1000)
    rest = struct.pack(">hiqqqhii", codec, count - 1 if last_delta is None else last_delta, now, now, -1, -1, -1, count) + records
    return struct.pack(">qiibI", 0, len(rest) + 9, 0, magic, crc32c(rest)) + rest


def test_a_batch_that_is_wrong_leaves_the_log_as_it_was(clusters):
    cluster = clusters(nodes=1)
    cluster.create("t")
    node, two = cluster.leader("t"), record(0) + record(1)
    good = batch(two, 2)
    wrong = {"checksum": (good[:-2] + b"w\0", CORRUPT_MESSAGE),
             "cut short": (good[:-1], CORRUPT_MESSAGE),
             "fewer than it says": (batch(two, 3), INVALID_RECORD),
             "more than it says": (batch(two, 1), INVALID_RECORD),
             "none": (batch(b"", 0), INVALID_RECORD),
             "one offset twice": (batch(record(0) * 2, 2), INVALID_RECORD),
             "reaches into the next": (batch(two, 2, last_delta=0), INVALID_RECORD),
             "leaves a gap": (batch(two, 2, last_delta=5), INVALID_RECORD),
             "magic 0": (batch(two, 2, magic=0), INVALID_RECORD),
             "magic 1": (batch(two, 2, magic=1), INVALID_RECORD),
             "packed, and fewer": (batch(gzip.compress(two), 3, codec=GZIP), INVALID_RECORD),
             "bomb": (batch(gzip.compress(record(0, bytes(129 << 20))), 1, codec=GZIP), INVALID_RECORD)}
    assert produce(node, "t", good, 8) == 0
    assert {name: produce(node, "t", data, 8) for name, (data, _) in wrong.items()} == {name: error for name, (_, error) in wrong.items()}
    assert produce(node, "t", batch(gzip.compress(two), 2, codec=GZIP), 8) == 0
    assert read_all(cluster, "t")[0] == [(offset, b"v") for offset in range(4)]


def is_answered(connection, body, key=METADATA, version=12):
    """Or the node has hung up."""
    frame = struct.pack(">hhihb", key, version, 7, -1, 0) + body
    connection.sendall(struct.pack(">i", len(frame)) + frame)
    size = connection.recv(4, socket.MSG_WAITALL)
    return bool(size and connection.makefile("rb").read(*struct.unpack(">i", size)))


def test_a_request_that_is_malformed_costs_its_own_connection(clusters):
    node = clusters(nodes=1).nodes[1]
    fields = b"\1\0\0"  # No topics, and two flags; tags follow.
    good = fields + b"\2\5\0\6\0"
    wrong = {"cut short": [fields[:2]],
             "endless number": [b"\x80" * 11 + good],
             "two billion topics": [b"\xff\xff\xff\xff\7" + good[1:]],
             "a tag twice": [fields + b"\2\5\0\5\0"],
             "a tag longer than the request": [fields + b"\1\5\x7f"],
             "over 10,000 tags": [fields + varint(5001) + b"".join(varint(tag) + b"\0" for tag in range(10002))],  # varint() doubles.
             "unknown request": [good, 999, 0],
             "unknown version": [good, METADATA, 99]}
    with socket.create_connection((node.host, node.port), GUARD_S) as bystander:
        for name, request in wrong.items():
            with socket.create_connection((node.host, node.port), GUARD_S) as connection:
                assert not is_answered(connection, *request), name
            assert is_answered(bystander, good), name


def test_a_client_from_the_future_is_told_how_to_ask_for_versions(clusters):
    """KIP-511: the answer is of version 0."""
    node = clusters(nodes=1).nodes[1]
    body = b"\0\2a\0021\0"
    answer = ask(node, API_VERSIONS, 99, body + b"unheard of")
    newest = {key: last for key, _, last in struct.iter_unpack(">hhh", answer[6:])}
    assert struct.unpack_from(">hi", answer) == (UNSUPPORTED_VERSION, len(newest))
    assert newest[API_VERSIONS] >= 3 and ask(node, API_VERSIONS, 3, body)[:2] == bytes(2)
    with socket.create_connection((node.host, node.port), GUARD_S) as connection:
        assert is_answered(connection, b"", API_VERSIONS, 99) and is_answered(connection, body[1:], API_VERSIONS, 3)
