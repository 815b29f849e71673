"""Test helpers for data loops and their connections."""
import contextlib
import pathlib
import socket
import struct

from support.clients import text
from support.cluster import BROKER_PORT, GUARD_S

LOOPS = 4
FOUR_LOOPS = {"KAFKA_NUM_IO_THREADS": str(LOOPS), "KAFKA_NUM_NETWORK_THREADS": "1"}
FETCH, LIST_OFFSETS, METADATA = 1, 2, 3


def loop_threads(node):
    names = []
    for path in pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/comm"):
        with contextlib.suppress(OSError):
            names.append(path.read_text().strip())
    return [name for name in names if name.startswith("cairn-loop-")]


def by_loop(node, name):
    prefix = name + '{loop="'
    rows = [line.removeprefix(prefix).split('"} ') for line in node.get("/metrics").splitlines() if line.startswith(prefix)]
    return {loop: float(value) for loop, value in rows}


def frame(key, version, body):
    return struct.pack(">ihhih", len(body) + 10, key, version, 7, -1) + body


def fetch_frame(topic, offsets, wait_ms=0, max_bytes=1 << 20, min_bytes=1, partition_bytes=1 << 20):
    body = struct.pack(">iiiib", -1, wait_ms, min_bytes, max_bytes, 0) + struct.pack(">i", 1) + text(topic) + struct.pack(">i", len(offsets))
    return frame(FETCH, 4, body + b"".join(struct.pack(">iqi", index, offset, partition_bytes) for index, offset in offsets.items()))


def fetched(response, topic):
    """{partition: (error, high watermark, records)}"""
    at = 12 + len(text(topic))
    count, = struct.unpack_from(">i", response, at)
    at += 4
    parts = {}
    for _ in range(count):
        index, error, watermark, _, _, size = struct.unpack_from(">ihqqii", response, at)
        at += 30
        parts[index] = error, watermark, response[at:at + max(size, 0)]
        at += max(size, 0)
    return parts


def produced(response, topic):
    """[(partition, error, base offset)]"""
    at = 8 + len(text(topic))
    count, = struct.unpack_from(">i", response, at)
    return [struct.unpack_from(">ihq", response, at + 4 + 30 * i) for i in range(count)]


@contextlib.contextmanager
def connected(node):
    """Yields functions that send bytes and read the next response."""
    with socket.create_connection((node.host, node.port), GUARD_S) as connection, connection.makefile("rb") as responses:
        yield connection.sendall, lambda: responses.read(struct.unpack(">i", responses.read(4))[0])


def connections_to(leader):
    address = f"{socket.inet_aton(leader.host)[::-1].hex()}:{BROKER_PORT:04x}".upper()
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
    return sum(row[1] == address and row[3] == "01" for row in rows)
