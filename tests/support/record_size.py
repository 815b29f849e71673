"""Test helpers for batches with large records."""
import gzip
import struct
import time

from support.schemas import call
from support.validation_tools import produce_request
from support.wire_numbers import crc32c, varint

LIMIT, INVALID_RECORD, OTHER_FIELDS = "max.decompressed.message.bytes", 87, 8


def batch(*sizes, compressed=True, key=b"k"):
    """Records whose bodies have these sizes, from 100 bytes to 1 MB, a millisecond apart."""
    records = b""
    for index, size in enumerate(sizes):
        length = size - OTHER_FIELDS - (size > 8200)
        body = b"\0" + varint(index) + varint(index) + varint(1) + key + varint(length) + b"x" * length + b"\0"
        assert len(body) == size
        records += varint(size) + body

    now = int(time.time() * 1000)
    rest = struct.pack(">hiqqqhii", compressed, len(sizes) - 1, now, now + len(sizes) - 1, -1, -1, -1, len(sizes))
    rest += gzip.compress(records) if compressed else records
    return struct.pack(">qiibI", 0, len(rest) + 9, 0, 2, crc32c(rest)) + rest


def send(cluster, topic, records):
    return call(cluster.nodes[1], "produce", 9, **produce_request(topic, records))["topics"][0]["partitions"][0]
