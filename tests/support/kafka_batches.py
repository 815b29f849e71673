"""Test helpers for record batches in Kafka's log directories."""
import struct

from support.wire_numbers import crc32c, varint

TIME = 4_000_000_000_000  # Not old enough for any retention.


def batch(base, last, records, control=False):
    """`records` is {offset: (key, value)}; the timestamp of each is TIME + offset."""
    body = b""
    for offset, fields in records.items():
        record = b"\0" + varint(offset - base) * 2 + b"".join(varint(len(field)) + field for field in fields) + b"\0"
        body += varint(len(record)) + record
    body = struct.pack(">hiqqqhii", 32 * control, last - base, TIME + base, TIME + last, -1, -1, -1, len(records)) + body
    return struct.pack(">qiibI", base, len(body) + 9, 0, 2, crc32c(body)) + body
